"""How the best choice of a plan changes with bandwidth, latency and compute time.

The number of steps does not depend on the network. The time of a step is the largest cycle ratio, and each cycle's time
is linear in the compute time, the latency and 1 / bandwidth. So every known cycle gives a lower bound on all networks.
At each point, the choice with the best bound is solved exactly, until the best one is already exact.
"""

from __future__ import annotations

import math
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from pathlib import Path
from typing import TYPE_CHECKING

import numpy as np

from verify_rates._support import views
from verify_rates.errors import Unsupported, UsageError
from verify_rates.theory._choose.choice import UNREACHED, Choice, Choices, carried, graphs_of
from verify_rates.theory._letters import units
from verify_rates.theory._letters.told import Told
from verify_rates.theory._timeline.graph import EventGraph
from verify_rates.theory._timeline.line import TimeLine

if TYPE_CHECKING:
    from matplotlib.figure import Figure

Values = float | str | Sequence[float | str] | None  # of one axis
Cube = list[list[list[float]]]  # by compute time, latency and bandwidth
AXES = ("compute", "latency", "bandwidth")
UNITS = {"compute": "s", "latency": "s", "bandwidth": "bit/s"}
SPAN, POINTS = 30.0, 13  # by default each of latency and bandwidth goes from a 30th to 30 times its value
MOST_TASKS = 500  # in a round; a map solves hundreds of graphs and needs a few seconds for each hundred tasks
LEAST_LATENCY = 1e-3  # the middle of the latency axis if the plan's latency is 0


@dataclass(frozen=True)
class Sensitivity(Told):
    """The best choice at every point of compute time, latency and bandwidth.

    Attributes
    ----------
    axes : values in s, s and bit/s of compute, latency and bandwidth.
    best : per hyper-parameter, nested lists (compute, latency, bandwidth).
    seconds : to accuracy at the best choice there.
    limit : what limits its pace there: "compute", "link" or "feedback loop".
    regret : how much longer the plan's own optimum takes there, relative.
    gain : the time of the synchronous, uncompressed choice over that of the best;
        None where the plan's grid has no such point.
    """

    method: str
    claim: str
    target: float
    network: dict[str, float]
    optimum: dict[str, float]
    axes: dict[str, list[float]]
    best: dict[str, Cube]
    seconds: Cube
    limit: list[list[list[str]]]
    regret: Cube
    gain: Cube | None

    def __str__(self) -> str:
        kinds = {k: sorted(set(np.ravel(v).tolist())) for k, v in self.best.items()}
        shown = "; ".join(
            f"{k} from {v[0]:g} to {v[-1]:g}" if len(v) > 1 else f"{k} = {v[0]:g} everywhere" for k, v in kinds.items()
        )
        regret = np.array(self.regret)
        at = {
            k: self.axes[k][int(i)]
            for k, i in zip(AXES, np.unravel_index(int(regret.argmax()), regret.shape), strict=True)
        }
        where = ", ".join(f"{k} {v:g} {UNITS[k]}" for k, v in at.items())
        spans = ", ".join(f"{k} {v[0]:g} to {v[-1]:g} {UNITS[k]}" for k, v in self.axes.items() if len(v) > 1)
        lines = [
            f"best: {shown or 'nothing to choose'}",
            f"{self.method}, {self.claim} at {self.target:g}, over {spans}",
        ]
        lines.append(f"the plan's own choice takes {regret.max():.2%} longer than the best at worst ({where})")
        if self.gain is not None:
            gain = np.array(self.gain)
            lines.append(
                f"the best is {gain.min():.4g} to {gain.max():.4g} times as fast as the synchronous, "
                "uncompressed choice"
            )
        return "\n".join(lines)

    def plot(self, path: str | Path | None = None) -> Figure:
        """Maps of the best choice and its seconds, one row for each compute time; also written to ``path`` if given."""
        return views.figure(self, path)


def _linear(line: TimeLine) -> EventGraph:
    """The event graph with one task for each transfer, so that its times are linear in the costs."""
    q = line.question.by_transfers()
    if len(q.tasks) > MOST_TASKS:
        raise Unsupported(
            f"a map of a plan whose averages take {len(q.tasks)} transfers; "
            "plan with fewer workers or another collective"
        )
    return EventGraph(q.tasks, q.costs)


class _Paces:
    """Seconds per step of every choice at every network:
    bounds from the cycles known so far, exact where it was solved.
    """

    def __init__(self, plan: Choices, choices: Sequence[Choice], networks: np.ndarray) -> None:
        self.choices, self.networks = choices, networks
        line_of = graphs_of(plan.method, plan.network, carried(plan.collective, plan.letters))
        self.lines = [line_of(c.hyper) for c in choices]
        graphs = {id(line): _linear(line) for line in {id(line): line for line in self.lines}.values()}
        self.graphs = [graphs[id(line)] for line in self.lines]
        self.alike: dict[int, list[int]] = {}
        for i, line in enumerate(self.lines):
            self.alike.setdefault(id(line), []).append(i)
        self.basis = [self._basis(i) for i in range(len(choices))]
        self.lower = np.zeros((len(choices), len(networks)))
        self.exact = np.zeros_like(self.lower, dtype=bool)
        self.limits: dict[tuple[int, int], str] = {}

    def _graph(self, i: int, compute: float, latency: float, bandwidth: float) -> EventGraph:
        costs = self.graphs[i].costs
        sent = self.choices[i].bytes_share * costs.dense_bits
        costs = replace(
            costs,
            compute=(compute,) * len(costs.compute),
            latency=latency,
            bandwidth=bandwidth,
            message_bits=sent,
            sums_grow=True,
        )
        return replace(self.graphs[i], costs=costs)

    def _basis(self, i: int) -> np.ndarray:
        """A (5, E) array with each edge's gradients, latencies, bits, fixed seconds within a node, and tokens."""
        edges = [
            self._graph(i, *unit).edges()
            for unit in ((1.0, 0.0, math.inf), (0.0, 1.0, math.inf), (0.0, 0.0, 1.0), (0.0, 0.0, math.inf))
        ]
        *parts, rest = np.array([[e[2] for e in each] for each in edges], dtype=float)
        return np.array([*(part - rest for part in parts), rest, [e[3] for e in edges[0]]])

    def solve(self, i: int, k: int) -> float:
        """The exact pace; its cycle bounds the paces of all choices with the same graph, everywhere."""
        compute, latency, inverse, _ = self.networks[k]
        graph = self._graph(i, compute, latency, 1 / inverse)
        found = graph.pace()
        for j in self.alike[id(self.lines[i])]:
            *times, tokens = self.basis[j][:, found.edges].sum(axis=1)
            bound = self.networks @ np.array(times) / tokens / self.lines[j].steps_per_round
            self.lower[j] = np.where(self.exact[j], self.lower[j], np.maximum(self.lower[j], bound))
        self.lower[i, k], self.exact[i, k] = found.ratio / self.lines[i].steps_per_round, True
        self.limits[i, k] = graph.words(found)[0]
        return float(self.lower[i, k])

    def best(self, k: int, steps: np.ndarray) -> int:
        """The fastest choice on network k.  The first one wins a tie."""
        while True:
            i = int(np.argmin(steps * self.lower[:, k]))
            if self.exact[i, k]:
                return i
            self.solve(i, k)


def sensitivity(
    plan: Choices, *, compute: Values = None, latency: Values = None, bandwidth: Values = None
) -> Sensitivity:
    """The best choice of a plan's grid (and its optimum) at other networks; the rest as in the plan.

    Guarantee: exact over the grid at every point.

    Parameters
    ----------
    compute, latency, bandwidth : values, as numbers or with units;
        by default latency and bandwidth go from a 30th to 30 times theirs.

    Errors: UsageError for bad values.

    >>> from verify_rates.theory._choose.planner import plan
    >>> made = plan(compute="200ms", latency="1s", bandwidth="100Mbit/s", d=12_500_000, target=1e-2,
    ...             over={"tau": (0, 1, 2, 4)},
    ...             letters={"n": 10, "L": 1, "F0": 1, "sigma2": 0.1, "zeta2_sup": 0.1})
    >>> sensitivity(made, latency=["1ms", "10s"], bandwidth=["10Gbit/s"]).best["tau"]
    [[[0.0], [4.0]]]
    """
    given = {"compute": compute, "latency": latency, "bandwidth": bandwidth}
    axes = {name: _values(name, given[name], plan.network, all(v is None for v in given.values())) for name in AXES}
    shape = tuple(len(v) for v in axes.values())
    points = np.stack([m.ravel() for m in np.meshgrid(*axes.values(), indexing="ij")], axis=1)
    networks = np.column_stack([points[:, :2], 1 / points[:, 2], np.ones(len(points))])
    choices = [plan.optimum, *(c for c in plan.table if c.steps < UNREACHED)]
    steps = np.array([c.steps for c in choices])
    paces = _Paces(plan, choices, networks)
    best = [paces.best(k, steps) for k in range(len(networks))]
    seconds = np.array([steps[i] * paces.lower[i, k] for k, i in enumerate(best)])
    plain = next((i for i, c in enumerate(choices) if c.hyper == _plain(c.hyper)), None)

    def times(i: int) -> np.ndarray:
        return np.array([steps[i] * paces.solve(i, k) for k in range(len(networks))])

    return Sensitivity(
        method=plan.method,
        claim=plan.claim,
        target=plan.target,
        network=plan.network,
        optimum=plan.optimum.hyper,
        axes={k: v.tolist() for k, v in axes.items()},
        best={k: np.reshape([float(choices[i].hyper[k]) for i in best], shape).tolist() for k in plan.grid},
        seconds=seconds.reshape(shape).tolist(),
        limit=np.reshape([paces.limits[i, k] for k, i in enumerate(best)], shape).tolist(),
        regret=(times(0) / seconds - 1).reshape(shape).tolist(),
        gain=None if plain is None else (times(plain) / seconds).reshape(shape).tolist(),
    )


def _plain(hyper: Mapping[str, float]) -> dict[str, float]:
    """Synchronous and uncompressed."""
    return {k: {"tau": 0, "H": 1, "delta": 1.0}[k] for k in hyper}


def _values(name: str, values: Values, network: Mapping[str, float], spread: bool) -> np.ndarray:
    """The values of one axis in SI units: those given, or the plan's, or a span about the plan's."""
    here = network[name]
    if values is None:
        if not spread or name == "compute":
            return np.array([here])
        middle = here or LEAST_LATENCY
        return np.geomspace(middle / SPAN, middle * SPAN, POINTS)
    read = units.bits_per_second if name == "bandwidth" else units.seconds
    listed = [values] if isinstance(values, (str, int, float)) else list(values)
    made = np.array([read(v, f"a {name}") for v in listed])
    if not len(made) or (np.diff(made) <= 0).any():
        raise UsageError(f"the values of {name} must be at least one, and increase.")
    return made
