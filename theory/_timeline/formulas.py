"""The closed form of the time per step, derived from any small graph of tasks that wait for each other.

An edge (a ``Way``) has a time, which is a sum of costs such as the latency, and "tokens": the rounds that it spans.
The time of a round, or "pace", is the largest ratio of time to tokens over all cycles.  As a function of the costs it
is a maximum of linear forms, such as ``max(T_comp, T_tx, (T_comp + T_tx + lat)/3)``.

``pace`` finds these forms.  With few costs, it computes the slowest cycle at the corners of the regions of the known
forms, until no new one appears.  With many, it lists all cycles.  ``expression`` and ``text`` write the result.
"""

import itertools
from collections.abc import Callable, Iterable, Sequence
from fractions import Fraction
from typing import Any, NamedTuple

import numpy as np

from verify_rates._support.lazy_imports import later
from verify_rates.theory._timeline.tasks.cycles import cycle_ratio

with later():
    import networkx as nx
    import sympy as sp
    from scipy.optimize import linprog
    from scipy.spatial import HalfspaceIntersection

Form = tuple[Fraction, ...]  # how often every cost occurs in a sum of costs

MOST_NAMES = 6  # with more costs, finding the corners is too slow
MOST_CYCLES, MOST_TASKS = 2000, 200  # limits for graphs with more costs, whose cycles are enumerated
RTOL = 1e-9  # above rounding, far below the distance of two sums with small whole numbers


class Way(NamedTuple):
    """An edge with tokens.  Its time from start to start is the largest of its sums of costs."""

    source: int
    target: int
    tokens: int
    sums: Sequence[Form]


def expression(forms: Iterable[Form], names: Sequence[str], steps: int = 1) -> Any:
    """The maximum of the sums divided by ``steps``, as a SymPy expression.

    >>> expression([(Fraction(1), Fraction(3, 2))], ["lat", "T_tx"])
    3*T_tx/2 + lat
    """
    symbols = [sp.Symbol(name, nonnegative=True) for name in names]
    return sp.Max(
        *(sum(sp.Rational(v) * s for v, s in zip(form, symbols, strict=True)) / sp.Integer(steps) for form in forms)
    )


def pace(count: int, ways: Sequence[Way]) -> list[Form] | None:
    """The sums of costs whose maximum is the largest cycle ratio.  None if the graph is too large.

    >>> pace(1, [Way(0, 0, 1, [(Fraction(1), Fraction(0))]), Way(0, 0, 2, [(Fraction(1), Fraction(1))])])
    [(Fraction(1, 2), Fraction(1, 2)), (Fraction(1, 1), Fraction(0, 1))]
    """
    k = len(ways[0].sums[0])
    if k > MOST_NAMES:
        return _listed(count, ways)
    most = max(len(way.sums) for way in ways)
    table = np.array([[way.sums[min(a, len(way.sums) - 1)] for a in range(most)] for way in ways], dtype=float)
    source, target, tokens, _ = zip(*ways, strict=True)

    def active(costs: np.ndarray) -> Form:
        each = table @ costs
        found, best = cycle_ratio(count, source, target, each.max(axis=1), tokens), each.argmax(axis=1)
        return _ratio([ways[e].sums[int(best[e])] for e in found.edges], sum(tokens[e] for e in found.edges))

    return _largest(active, k)


def _ratio(sums: Iterable[Form], tokens: int) -> Form:
    return tuple(sum(column, Fraction(0)) / tokens for column in zip(*sums, strict=True))


def _largest(active: Callable[[np.ndarray], Form], k: int) -> list[Form]:
    """Write a convex, piecewise linear function of k costs as a maximum of sums.

    ``active(costs)`` returns a sum that attains the function at these costs. Each known sum is the largest in one
    region. If it equals the function at the corners of its region, convexity makes them equal in the whole region.
    """
    known = {active(np.full(k, 1 / k))}
    while True:
        forms = np.array(sorted(known), dtype=float)
        new = set()
        for costs in corners(forms):
            found = active(costs)
            if np.array(found, dtype=float) @ costs > (forms @ costs).max() + RTOL * forms.max():
                new.add(found)
        if not new:
            return _kept(known)
        known |= new


def corners(forms: Any) -> np.ndarray:
    """Costs with sum 1 at the corners of the regions in which one of the sums is the largest: (corners, costs)."""
    rows = np.array(forms, dtype=float)
    k, top = rows.shape[1], float(rows.max()) or 1.0
    if k == 1 or len(rows) == 1:
        return np.eye(k)[::-1]
    rows = rows / top
    # the unknowns are all costs but the last, and a height above all sums and below 2
    above = np.column_stack([rows[:, :-1] - rows[:, -1:], -np.ones(len(rows)), rows[:, -1]])
    least = np.column_stack([-np.eye(k - 1), np.zeros((k - 1, 2))])
    ends = np.array([[*np.ones(k - 1), 0, -1], [*np.zeros(k - 1), 1, -2]])
    found = HalfspaceIntersection(np.vstack([above, least, ends]), np.r_[np.full(k - 1, 1 / k), 1.5]).intersections
    costs = found[found[:, -1] < 1.25, :-1]
    costs = np.unique(np.maximum(np.column_stack([costs, 1 - costs.sum(axis=1)]), 0.0).round(12), axis=0)
    return costs


def _kept(forms: Iterable[Form]) -> list[Form]:
    """Drop each sum that never exceeds some convex combination of the others."""
    listed = sorted(set(forms))
    return [listed[i] for i in undominated(np.array(listed, dtype=float))]


def _listed(count: int, ways: Sequence[Way]) -> list[Form] | None:
    """:func:`pace` by enumeration of the simple cycles.  None for more than 2000 cycles or 200 nodes."""
    if count > MOST_TASKS:
        return None
    if (cycles := simple_cycles(count, [way[:2] for way in ways])) is None:
        return None
    found = [[ways[edge] for edge in cycle] for cycle in cycles]
    return _kept(
        _ratio(sums, sum(w.tokens for w in cycle))
        for cycle in found
        for sums in itertools.product(*(w.sums for w in cycle))
    )


def simple_cycles(count: int, edges: Sequence[tuple[int, int]]) -> list[list[int]] | None:
    """The numbers of the edges of every simple cycle among so many nodes; None if there are too many."""
    graph = nx.DiGraph()
    for number, (source, target) in enumerate(edges, count):  # as nodes of their own, parallel edges stay apart
        graph.add_edges_from([(source, number), (number, target)])
    cycles = list(itertools.islice(nx.simple_cycles(graph), MOST_CYCLES + 1))
    if len(cycles) > MOST_CYCLES:
        return None
    return [sorted(node - count for node in cycle if node >= count) for cycle in cycles]


def undominated(rows: np.ndarray) -> list[int]:
    """Rows that exceed every convex combination of the other ones for some non-negative costs."""
    kept = list(range(len(rows)))
    for i in range(len(rows)):
        others = [j for j in kept if j != i]
        if others and _covered(rows[i], rows[others]):
            kept.remove(i)
    return kept


def _covered(row: np.ndarray, others: np.ndarray) -> bool:
    n = len(others)
    out = linprog(np.zeros(n), A_ub=-others.T, b_ub=-row, A_eq=np.ones((1, n)), b_eq=[1.0], method="highs")
    return out.status == 0


def text(forms: Sequence[Form], names: Sequence[str], steps: int) -> str:
    """:func:`expression` as text.  A single sum is written without SymPy, which is slow to import.

    >>> text([(Fraction(1), Fraction(3))], ["lat", "T_tx"], 2)
    '3*T_tx/2 + lat/2'
    """
    if len(forms) > 1 or not any(forms[0]):
        return str(expression(forms, names, steps))
    terms = [(name, times / steps) for name, times in sorted(zip(names, forms[0], strict=True)) if times]
    return " + ".join(
        f"{k.numerator}*{name}/{k.denominator}".removeprefix("1*").removesuffix("/1") for name, k in terms
    )
