"""The one use of a flag that a proof can follow: a constant threshold on a norm, which chooses between v and 0.

``where(w, v @ v >= c, b + v, b)`` is ``b + T(v)``, and T loses at most c of the squared norm.  ``with_thresholds``
writes a graph with this operator in place of its numbers.  The two sides may be spelled in any way in which sums and
differences show that they differ by v, as in ``where(w, (g - b) @ (g - b) >= c, g, b)``.
"""

from collections import Counter
from collections.abc import Hashable, Sequence
from dataclasses import replace
from typing import NamedTuple

from verify_rates.solvers._tracing.graph import NUMBER, OTHER, Graph, Hyper, Node, Path, path_of
from verify_rates.solvers.words import Kind

OPERATOR = "norm_threshold"
ONLY_THRESHOLDS = "a flag is covered only if it compares v @ v with a constant, and so chooses between v and 0"
_HOLDS_IF_LEFT_IS_LARGER = {"greater": True, "greater_equal": True, "less": False, "less_equal": False}
_SIGNS = {"add": (1, 1), "sub": (1, -1), "neg": (-1,)}

Sum = frozenset[tuple[Hashable, int]]  # its terms, with their whole factors


class _Threshold(NamedTuple):
    """The places of the vector and of the bar.  The bar ``is_length`` if the flag takes the root of ``v @ v``."""

    vector: int
    bar: int
    is_length: bool
    holds_if_long: bool


def _added(parts: Sequence[Sum], signs: Sequence[int]) -> Sum:
    total = Counter[Hashable]()
    for part, sign in zip(parts, signs, strict=True):
        total.update({term: sign * factor for term, factor in part})
    return frozenset(pair for pair in total.items() if pair[1])


def _sums(graph: Graph) -> list[Sum]:
    """Each node as a sum.  Nodes with equal sums have equal values, whatever the hyper-parameters are."""
    sums: list[Sum] = []
    for i, node in enumerate(graph.nodes):
        parts = tuple(sums[a] for a in node.args)
        if node.op in _SIGNS:
            sums.append(_added(parts, _SIGNS[node.op]))
        elif (node.op, node.value) == ("const", 0) or (node.op == "mul" and not all(parts)):
            sums.append(frozenset())
        else:
            sums.append(frozenset([((node.op, parts) if node.op in ("mul", "truediv", "spread") else i, 1)]))
    return sums


def _threshold(nodes: Sequence[Node], sums: Sequence[Sum], flag: Node) -> _Threshold | None:
    if flag.op != "calculate" or (holds := _HOLDS_IF_LEFT_IS_LARGER.get(nodes[flag.args[0]].value)) is None:
        return None
    _, left, bar = flag.args
    if nodes[left].type is NUMBER:
        left, bar, holds = bar, left, not holds
    norm = nodes[left]
    call = [nodes[a].value if nodes[a].op == "const" else None for a in norm.args]
    if is_length := norm.op == "calculate" and call in (["sqrt", None], ["power", None, 0.5]):
        norm = nodes[norm.args[1]]
    if norm.op != "dot" or sums[norm.args[0]] != sums[norm.args[1]] or nodes[bar].type is not NUMBER:
        return None
    return _Threshold(norm.args[0], bar, is_length, holds)


def _rewritten(graph: Graph) -> Graph | None:
    """A node depends only on those before it, so that the paths of a coin still begin alike."""
    sums, nodes = _sums(graph), list[Node]()
    places: dict[int, int] = {}
    kept: dict[int, int] = {}  # T(v), for each flag

    def add(op: str, args: tuple[int, ...], node_type: object = OTHER, value: object = None) -> int:
        nodes.append(Node(op, args, node_type, value))
        return len(nodes) - 1

    def kept_by(threshold: _Threshold) -> int:
        bar = places[threshold.bar]
        square = add("mul", (bar, bar), NUMBER) if threshold.is_length else bar
        details = add("const", (), value=OPERATOR), add("tuple", ()), add("tuple", (square,))
        return add("operate", (places[threshold.vector], *details), graph.nodes[threshold.vector].type)

    for i, node in enumerate(graph.nodes):
        is_number = isinstance(node.type, Kind) and node.type.is_number
        if is_number and node.op in ("dot", "calculate"):
            continue  # a later node that needs it finds no place
        if is_number or not all(a in places for a in node.args[node.op == "where" :]):
            return None
        if node.op != "where":
            places[i] = add(node.op, tuple(places[a] for a in node.args), node.type, node.value)
            continue
        flag, *sides = node.args
        if not (threshold := _threshold(graph.nodes, sums, graph.nodes[flag])):
            return None
        long, short = sides if threshold.holds_if_long else reversed(sides)
        ways = (op for op in ("add", "sub") if _added([sums[short], sums[threshold.vector]], _SIGNS[op]) == sums[long])
        if not (op := next(ways, "")) or graph.nodes[threshold.vector].type is not node.type:
            return None
        kept[flag] = kept.get(flag) or kept_by(threshold)
        places[i] = add(op, (places[short], kept[flag]), node.type)
    lines = {places[i]: line for i, line in graph.lines.items() if i in places}
    return replace(graph, nodes=tuple(nodes), results=tuple(places[i] for i in graph.results), lines=lines, notes={})


def with_thresholds(path: Path, h: Hyper, t: int) -> Path | None:
    """The same step without numbers as values; None if it has another use for them."""
    if not path.graph.has_numbers:
        return path
    notes = path.graph.notes
    if with_thresholds not in notes:
        notes[with_thresholds] = _rewritten(path.graph)
    graph = notes[with_thresholds]
    return graph and path_of(graph, h, t)
