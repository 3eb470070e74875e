"""One path through a step, as a typed and immutable list of operations.

A step ``step(s, w, h, t)`` gets the state, a "world" that carries out its operations ("words"), the hyper-parameters
and its number.  A ``Graph`` records one call, with one outcome of each test and coin.  Each ``Node`` names an operation
and the places of its arguments.  So ``s.x - h.gamma*g`` is a node "sub" of a node "field" and a node "mul".

A ``Path`` adds the values of the numbers at one h and t.  ``interpret`` performs the operations in any world, and
``digest`` hashes them.
"""

import hashlib
import math
import operator
from collections.abc import Callable, Iterable, Mapping, Sequence
from contextlib import AbstractContextManager
from contextvars import ContextVar
from dataclasses import dataclass, field
from functools import cached_property
from typing import Any, NamedTuple

from verify_rates._support.calls import while_set
from verify_rates.solvers.words import Kind

# The types of nodes beside the kinds of vectors.  A NUMBER is known before the step;
# a MEASURED one depends on the state.
NUMBER, MEASURED, OTHER = "number", "measured", "other"
TIME = ""  # stands for t among the names of hyper-parameters


def _real_power[Number](base: Number, exponent: object) -> Number | float:
    """A root of a negative number is NaN, as in NumPy and in compiled code.  Python would make it complex."""
    power: Number = operator.pow(base, exponent)
    return math.nan if isinstance(power, complex) else power


COMPARISONS = {"lt": "<", "le": "<=", "eq": "==", "ne": "!=", "ge": ">=", "gt": ">"}
SIGNS = {"add": "+", "sub": "-", "mul": "*", "truediv": "/", "pow": "**", "floordiv": "//", "mod": "%"} | COMPARISONS
# These are computed in a world's own numbers, such as fractions.  All other numbers are computed as in a run.
SMOOTH = {name: getattr(operator, name) for name in ("add", "sub", "mul", "truediv", "neg", "abs")}
SMOOTH["pow"] = _real_power
FUNCTIONS: dict[str, Callable[..., Any]] = {name: getattr(operator, name) for name in SIGNS} | SMOOTH
FUNCTIONS |= {"round": round, "floor": math.floor, "ceil": math.ceil, "trunc": math.trunc}
FUNCTIONS |= {"item": operator.getitem, "tuple": lambda *items: items}
DECISIONS = ("chance", "test", "pin")
_ROOTS_STAY_DOUBLES = ContextVar("roots_stay_doubles", default=False)

Hyper = Any  # a method's own NamedTuple of hyper-parameters
State = Any  # a method's own NamedTuple of fields; each world has vectors of its own type


class Untraceable(TypeError):
    """The function does something that a graph cannot hold.  The message has the reason and the line."""


class Node(NamedTuple):
    """An operation on earlier nodes.

    The leaves are ``field``, ``h``, ``t`` and ``const``.  A decision keeps its outcome in ``value``: ``chance`` is a
    coin, ``test`` is a comparison of numbers, and ``pin`` says that the step took a number's value out of the trace,
    as ``range(h.H)`` does.
    """

    op: str
    args: tuple[int, ...]
    type: Any  # a Kind, NUMBER, MEASURED or OTHER
    value: Any = None


@dataclass(frozen=True)
class Graph:
    """The nodes in the order in which the step made them.  Unused nodes stay: a word may draw, send or assume."""

    nodes: tuple[Node, ...]
    results: tuple[int, ...]
    flaw: str = ""  # why the nodes are not all that the function does
    reports: bool = False  # the function also prints or keeps a log, so a run has to call it
    lines: Mapping[int, str] = field(default_factory=dict, compare=False)  # of words, vectors and decisions
    notes: dict[object, Any] = field(default_factory=dict, compare=False)  # what readers have worked out from the nodes
    tests: int = field(default=0, compare=False)  # that the call made; one that it repeats has only one node

    @cached_property
    def decisions(self) -> tuple[int, ...]:
        """The places of the coins, tests and pins."""
        return tuple(i for i, node in enumerate(self.nodes) if node.op in DECISIONS)

    @cached_property
    def outcomes(self) -> tuple[Any, ...]:
        """How the decisions went."""
        return tuple(self.nodes[i].value for i in self.decisions)

    @cached_property
    def words(self) -> frozenset[str]:
        """All operations, words as well as arithmetic."""
        return frozenset(node.op for node in self.nodes)

    @cached_property
    def has_numbers(self) -> bool:
        """Whether it has numbers as values, which depend on the state or on the worker."""
        return any(isinstance(node.type, Kind) and node.type.is_number for node in self.nodes)

    @cached_property
    def timeless(self) -> bool:
        """Whether nothing reads t."""
        return not any(self.nodes[a].op == "t" for node in self.nodes for a in node.args)

    @cached_property
    def t_only_decides(self) -> bool:
        """Whether t reaches no vector and no coin.  All times that take this path then do the same."""
        deciding = (node.op in ("test", "pin") or (node.type is NUMBER and node.op != "chance") for node in self.nodes)
        return all(decides or TIME not in names for decides, names in zip(deciding, self.reads, strict=True))

    @cached_property
    def reads(self) -> tuple[frozenset[str], ...]:
        """For each node, the hyper-parameters on which it depends; TIME stands for t."""
        names: list[frozenset[str]] = []
        for node in self.nodes:
            own = [TIME] if node.op == "t" else [node.value] if node.op == "h" else []
            names.append(frozenset(own).union(*(names[a] for a in node.args)))
        return tuple(names)

    def is_vector(self, i: int) -> bool:
        """Whether a node is a vector or a queue."""
        return isinstance(self.nodes[i].type, Kind)


class Path(NamedTuple):
    """A graph at one h and t."""

    graph: Graph
    numbers: list[Any]  # for each node of the type NUMBER, its value in a run; None for the others


def on_numbers(node: Node, numbers: Sequence[Any], h: Hyper, t: int) -> Any:
    """The value that a node of the type NUMBER has in a run."""
    op = node.op
    if op == "const":
        return node.value
    if op == "h":
        return getattr(h, node.value)
    if op == "t":
        return t
    function = node.value if op == "ufunc" else FUNCTIONS[op]
    return function(*[numbers[a] for a in node.args])


def path_of(graph: Graph, h: Hyper, t: int) -> Path:
    """The graph with its numbers at this h and t, whatever its tests say there."""
    numbers: list[object] = []
    for node in graph.nodes:
        numbers.append(on_numbers(node, numbers, h, t) if node.type is NUMBER else None)
    return Path(graph, numbers)


def interpret(paths: Sequence[tuple[Graph, list[Any]]], s: State, w: object, h: Hyper, t: int) -> list[Any]:
    """The next fields in the world ``w``.  ``paths`` has a graph for each way in which the coins may fall.

    A world on exact numbers has the function ``literal``, which turns a double of the step into one of its numbers.
    A root is rounded once, and is such a number too.  So the weights ``r`` and ``1 - r`` add up to 1 exactly.
    """
    graph, numbers = paths[0]
    literal = getattr(type(w), "literal", None)
    values: list[Any] = []
    while (i := len(values)) < len(graph.nodes):
        op, args, node_type, attribute = graph.nodes[i]
        operands = [values[a] for a in args]
        if op in SMOOTH:
            if literal and op == "truediv" and type(operands[0]) is type(operands[1]) is int:
                operands[0] = literal(operands[0])  # Python would round the quotient
            value = SMOOTH[op](*operands)
            if literal and op == "pow" and isinstance(value, float) and not _ROOTS_STAY_DOUBLES.get():
                value = literal(value)
        elif op == "field":
            value = getattr(s, attribute)
        elif op == "h":
            value = getattr(h, attribute)
        elif op == "t":
            value = t
        elif node_type is NUMBER:
            value = literal(numbers[i]) if literal and isinstance(numbers[i], float) else numbers[i]
        elif op in ("const", "test", "pin"):
            value = attribute
        elif op in FUNCTIONS:
            value = FUNCTIONS[op](*operands)
        elif op == "dict":
            value = dict(zip(attribute, operands, strict=True))
        else:
            value = getattr(w, op)(*operands)
        if op == "chance":  # the paths agree up to here
            paths = [path for path in paths if path[0].nodes[i].value == bool(value)]
            graph, numbers = paths[0]
        values.append(value)
    return [values[i] for i in graph.results]


def roots_as_doubles() -> AbstractContextManager[None]:
    """Round all arithmetic that follows a root, as the certificates up to version 1.9 did."""
    return while_set(_ROOTS_STAY_DOUBLES, True)


def digest(graphs: Iterable[Graph]) -> str:
    """A hash of what the graphs compute.  Names of variables, helpers, files and comments do not enter it."""
    return hashlib.sha256(repr([(graph.nodes, graph.results) for graph in graphs]).encode()).hexdigest()[:24]
