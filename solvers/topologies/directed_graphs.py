"""Directed graphs.  ``gossip`` averages what a worker hears, and ``push`` splits what it sends."""

from collections.abc import Callable
from dataclasses import dataclass
from functools import cached_property
from typing import NoReturn

import networkx as nx
import numpy as np

from verify_rates.errors import Unsupported, UsageError, whole
from verify_rates.solvers._specs import split_spec
from verify_rates.solvers.topologies._weights import adds_up_to_one, edge_weights
from verify_rates.solvers.topologies.fixed_graphs import arguments


@dataclass(frozen=True, eq=False)
class Directed:
    """A strongly connected graph in which an edge (i, j) lets i send to j.  Every worker also keeps a share."""

    name: str
    links: nx.DiGraph

    def __post_init__(self) -> None:
        if not len(self.links) or set(self.links) != set(range(len(self.links))):
            raise UsageError("the workers of a graph must be numbered 0..n-1.")
        if not nx.is_strongly_connected(self.links):
            raise UsageError(f"in the directed topology {self.name}, some worker cannot reach another one.")

    @property
    def n(self) -> int:
        return len(self.links)

    @cached_property
    def _hears(self) -> np.ndarray:
        """(n, n): whether worker i gets the vector of j."""
        return (nx.to_numpy_array(self.links, range(self.n), weight=None).T != 0) | np.eye(self.n, dtype=bool)

    @cached_property
    def weights(self) -> np.ndarray:
        """Those of the edges, or equal ones if they have none."""
        W = edge_weights(self.links)
        if W is None:
            return self._hears
        is_positive = W.min() >= 0 and W.sum(axis=0).all() and W.sum(axis=1).all()
        if not (is_positive and (adds_up_to_one(W, 0) or adds_up_to_one(W, 1))):
            raise UsageError(
                "the weights of a directed graph, with its self-loops, must add up to 1 at every receiver or at every "
                "sender; scale them, or remove them for equal ones."
            )
        return W

    @cached_property
    def members(self) -> np.ndarray:
        """(1, n, n): the matrix of ``gossip``, whose rows add up to 1."""
        return (self.weights / self.weights.sum(axis=1, keepdims=True))[None]

    @cached_property
    def pushes(self) -> np.ndarray:
        """(1, n, n): the matrix of ``push``, whose columns add up to 1."""
        return (self.weights / self.weights.sum(axis=0, keepdims=True))[None]

    @cached_property
    def graph(self) -> nx.DiGraph:
        """``graph[i]`` holds the other workers that i hears."""
        return nx.from_numpy_array(self._hears & ~np.eye(self.n, dtype=bool), create_using=nx.DiGraph)

    @property
    def degrees(self) -> np.ndarray:
        """(n,): to how many others every worker sends."""
        return self._hears.sum(axis=0) - 1

    @property
    def mean_degree(self) -> float:
        return float(self.degrees.mean())

    @property
    def spectrum(self) -> NoReturn:
        raise Unsupported(
            f"an exact analysis on the directed topology {self.name}: its matrices are not symmetric; "
            "rate, simulate, timeline and traffic take it"
        )

    W = rho = spectrum

    def __str__(self) -> str:
        return f"{self.name}, n = {self.n}, directed"


def directed_ring(n: int, chords: int = 0, seed: int = 0) -> Directed:
    """Worker i sends to i + 1.  So many further links are drawn at random, which unbalances the graph."""
    links = nx.cycle_graph(n, nx.DiGraph)
    missing = np.argwhere(nx.to_numpy_array(links) + np.eye(n) == 0)
    if not 0 <= chords <= len(missing):
        raise UsageError(f"chords of directed_ring must lie between 0 and {len(missing)}, not {chords}.")
    drawn = np.random.default_rng(whole(seed, "seed", 0)).choice(len(missing), chords, replace=False)
    links.add_edges_from(missing[drawn].tolist())
    return Directed(f"directed_ring(chords={chords}, seed={seed})", links)


DIRECTED: dict[str, Callable[..., Directed]] = {"directed_ring": directed_ring}


def directed(spec: str | nx.DiGraph, n: int | None, mixing: str | None) -> Directed:
    """The directed topology of a text or a graph."""
    if mixing is not None:
        raise UsageError("a directed topology has equal weights, or those of its edges; leave mixing out.")
    if not isinstance(spec, str):
        return Directed("custom", spec.copy())
    name = split_spec(spec, "topology")[0]
    if n is None:
        raise UsageError(f"topology {name} needs the number of workers n.")
    return DIRECTED[name](n, **arguments(DIRECTED[name], spec, None))
