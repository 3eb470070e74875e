"""How far below the step limit of quadratics does the proof of Push-Pull end?  L is 1, and mu is 0.1.

    python benchmarks/directed_graphs.py

The proved limit is the longest step that was found to have the factor 1 - gamma theta mu/2, where theta is the mean
product of the Perron vectors.  Beyond the limit of quadratics, some workers with the curvatures mu and L diverge.
"""

import math
from collections.abc import Callable

import networkx as nx
import numpy as np

import verify_rates as vr
from verify_rates.solvers.topologies import get_topology
from verify_rates.solvers.topologies.directed_graphs import Directed

MU = 0.1
HALVINGS = 6  # of the logarithm of the range
FAR_BELOW = 400  # the proved limit is sought down to this share of the other
ROUNDING = 1e-9


def skewed(n: int) -> nx.DiGraph:
    """A path, and a link from every worker back to the first."""
    return nx.DiGraph([*((i, i + 1) for i in range(n - 1)), *((i, 0) for i in range(1, n))])


GRAPHS = {
    "directed ring of 6": get_topology("directed_ring", 6),
    "directed ring of 24": get_topology("directed_ring", 24),
    "ring of 6 with 3 chords": get_topology("directed_ring(chords=3)", 6),
    "ring of 32 with 32 chords": get_topology("directed_ring(chords=32)", 32),
    "path of 12 with links back to its first worker": get_topology(skewed(12)),
}


def largest(works: Callable[[float], bool], low: float, high: float, halvings: int) -> float:
    """The largest number in the range that was seen to work; 0 if none was."""
    best = 0.0
    for _ in range(halvings):
        middle = float(f"{math.sqrt(low * high):.3g}")
        best, low, high = (middle, middle, high) if works(middle) else (best, low, middle)
    return best


def limit_of_quadratics(graph: Directed) -> float:
    (R,), (C,), eye = graph.members, graph.pushes, np.eye(graph.n)
    curvatures = [np.ones(graph.n), *np.random.default_rng(0).choice([MU, 1], (7, graph.n))]

    def radius(gamma: float, h: np.ndarray) -> float:
        step = np.block([[R @ (eye - gamma * np.diag(h)), -gamma * R], [(C - eye) * h, C]])
        return float(np.abs(np.linalg.eigvals(step)).max())

    return largest(lambda gamma: all(radius(gamma, h) < 1 + ROUNDING for h in curvatures), 1e-6, 4, 2 * HALVINGS)


def theta_of(graph: Directed) -> float:
    (R,), (C,) = graph.members, graph.pushes
    u, v = np.linalg.matrix_power(R, 2**20)[0], np.linalg.matrix_power(C, 2**20)[:, 0]
    return float(graph.n * u @ v)


def proved_limit(graph: Directed, most: float) -> float:
    def has_rate(gamma: float) -> bool:
        factor = 1 - float(f"{gamma * theta_of(graph) * MU / 2:.2g}")
        return vr.rate("push_pull", {"gamma": gamma}, mu=MU, mixing=graph, zeta2_star=1, factor=factor, ahead=0).ok

    return largest(has_rate, most / FAR_BELOW, most, HALVINGS)


def main() -> None:
    print("| graph | proved limit | limit of quadratics | ratio |\n| --- | --- | --- | --- |")
    for name, graph in GRAPHS.items():
        most = limit_of_quadratics(graph)
        proved = proved_limit(graph, most)
        print(f"| {name} | {proved:.2g} | {most:.2g} | {most / proved if proved else math.inf:.0f} |", flush=True)


if __name__ == "__main__":
    main()
