"""Whether a step sends the weights themselves, or only gradients and changes.

A small update is lost if a weight is rounded to 16 bits, but not if the update itself is.
"""

from __future__ import annotations

from collections.abc import Iterator

from verify_rates.solvers._sampling import _paths
from verify_rates.solvers._tracing.graph import FUNCTIONS, NUMBER, Hyper, Path
from verify_rates.solvers.method import Method

SENDS = {"mean", "gossip", "push", "total", "group_mean", "mean_sent", "gathered", "low_rank_mean", "operate"}
NEW_VECTORS = {"grad", "uneven_grad", "compress"}
LARGE_FACTOR = 0.25  # a weight decay leaves less of the model in a change


def sends_weights(method: Method, hyper: Hyper) -> bool:
    return any(abs(factor) > LARGE_FACTOR for path in _paths(method, hyper) for factor in _sent_factors(method, path))


def _sent_factors(method: Method, path: Path) -> Iterator[float]:
    """Follow the factor of the model in each vector: it is 1 in x, and 0 in ``y - x``."""
    factors: list[float] = []
    for node, number in zip(path.graph.nodes, path.numbers, strict=True):
        of_vectors = [factors[i] for i in node.args if path.graph.nodes[i].type is not NUMBER]
        is_linear = len(of_vectors) == {"add": 2, "sub": 2, "mul": 1, "neg": 1}.get(node.op)
        if node.type is NUMBER:
            factors.append(number)
        elif node.op == "field":
            factors.append(float(node.value in method.start))
        elif is_linear:
            factors.append(FUNCTIONS[node.op](*(factors[i] for i in node.args)))
        else:
            factors.append(0.0 if node.op in NEW_VECTORS else max(of_vectors, key=abs, default=0.0))
        if node.op in SENDS:
            yield factors[-1]
