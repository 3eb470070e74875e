"""Mixing weights as people hold them: in float32, in another library's array, or on the edges of a graph."""

import networkx as nx
import numpy as np

from verify_rates.errors import UsageError

SINGLE_RTOL = 1e-6  # some roundings in float32


def given_matrix(spec: object) -> np.ndarray | None:
    """An array, a tensor or a sparse matrix in float64; None for anything else."""
    dense = spec.toarray() if hasattr(spec, "toarray") else spec
    if not hasattr(dense, "__array__"):
        return None
    try:
        return _without_rounding(np.asarray(dense, dtype=np.float64))
    except TypeError, ValueError, RuntimeError:  # PyTorch raises the last for a tensor that has a gradient
        raise UsageError("a mixing matrix must be an array of plain numbers, on the CPU.") from None


@np.errstate(all="ignore")
def _without_rounding(W: np.ndarray) -> np.ndarray:
    """A mixing matrix that was rounded to float32 becomes symmetric again, with rows that add up to 1."""
    if not (_mixes(W) and np.array_equal(W, W.astype(np.float32))):
        return W
    symmetric = (W + W.T) / 2
    return symmetric + np.diag(1 - symmetric.sum(axis=1))


def adds_up_to_one(W: np.ndarray, axis: int) -> bool:
    return bool(np.all(np.abs(W.sum(axis=axis) - 1) <= SINGLE_RTOL))


def _mixes(W: np.ndarray) -> bool:
    is_square = W.ndim == 2 and W.shape[0] == W.shape[1]
    return is_square and adds_up_to_one(W, 1) and bool(np.all(np.abs(W - W.T) <= SINGLE_RTOL))


def edge_weights(graph: nx.Graph) -> np.ndarray | None:
    """Entry (i, j) is the weight of the edge from j to i.  None if all weights are 1, or the nodes are no workers."""
    weights = [weight for *_, weight in graph.edges(data="weight", default=1)]
    if set(graph) != set(range(len(graph))) or all(weight == 1 for weight in weights):
        return None
    try:
        return np.ascontiguousarray(nx.to_numpy_array(graph, range(len(graph))).T)
    except TypeError, ValueError:  # the weights are no numbers
        return np.full((len(graph), len(graph)), np.nan)


def matrix_on_edges(graph: object) -> np.ndarray | None:
    """The mixing matrix of a graph's weights; None if it has none.  Without self-loops, a node keeps the rest."""
    if not isinstance(graph, nx.Graph) or (W := edge_weights(graph)) is None:
        return None
    if graph.is_directed():  # other weights make it a directed topology
        return _without_rounding(W) if _mixes(W) else None
    rest = 1 - W.sum(axis=1)
    if not W.diagonal().any() and rest.min() > -SINGLE_RTOL:
        W = W + np.diag(np.where(rest > SINGLE_RTOL, rest, 0.0))
    if not _mixes(W):
        raise UsageError(
            "the graph's weights at a node must add up to 1, or to less if it has no self-loops; "
            "scale them, or take get_topology(graph, mixing='metropolis')."
        )
    return _without_rounding(W)
