"""A step's graphs as plain Python functions, so that a run or a time line is as fast as with the user's own function.

A graph lists the operations of one path through the step.  ``_Writer`` makes a line of each, and ``WrittenStep`` calls
the result.  A function serves the steps that pass the same tests on t and the hyper-parameters.  It checks these before
any operation on vectors, since those may draw or send.  If a test goes the other way, it hands over to another
function, which is written when it is first needed.
"""

from collections.abc import Callable, Sequence
from functools import lru_cache
from types import CodeType
from typing import Any

from verify_rates.solvers._tracing.graph import DECISIONS, FUNCTIONS, NUMBER, SIGNS, Graph

MAX_BRANCHES = 256  # functions of one step; later branches call the user's function, which is faster than tracing them
MAX_PINNED_VALUES = 8  # the same for the values of one number that Python takes out of the trace, as math.sqrt(t) does

Step = Callable[[Any, Any, Any, int], Any]  # (s, w, h, t) -> the next state; each world has vectors of its own type
Paths = Callable[[Any, int], Sequence[tuple[Graph, list[Any]]]]  # as Program.paths


class WrittenStep:
    """The step for plain numbers h and t.  Where ``paths`` fails, the user's function ``source`` is called."""

    def __init__(self, paths: Paths, source: Step, state: type) -> None:
        self.paths = paths
        self.source = source
        self.state = state
        self.count = 0
        self.first: Step | None = None

    def __call__(self, s: Any, w: Any, h: Any, t: int) -> Any:
        if self.first is None:
            self.first = self.write(h, t)
        return self.first(s, w, h, t)

    def write(self, h: Any, t: int) -> Step:
        """The function for all steps that go as this one does."""
        self.count += 1
        if self.count > MAX_BRANCHES:
            return self.source
        try:
            graphs = [graph for graph, _ in self.paths(h, t)]
        except Exception:  # the user's function then shows its own error, if it has one
            return self.source
        writer = _Writer(self)
        text = writer.function(graphs)
        exec(_compiled(text), writer.scope)
        return writer.scope["step"]


class _Branches:
    """What follows one test when it has another outcome."""

    def __init__(self, owner: WrittenStep) -> None:
        self.owner = owner
        self.steps: dict[object, Step] = {}

    def step(self, outcome: object, h: Any, t: int) -> Step:
        if outcome not in self.steps:
            if len(self.steps) >= MAX_PINNED_VALUES:
                return self.owner.source
            self.steps[outcome] = self.owner.write(h, t)
        return self.steps[outcome]


@lru_cache(maxsize=1024)
def _compiled(text: str) -> CodeType:
    return compile(text, __file__, "exec")


def _indented(lines: list[str]) -> list[str]:
    return [f"    {line}" for line in lines]


class _Writer:
    """Writes one function.  Constants stand in its scope, so the text holds only our own names and those of fields."""

    def __init__(self, owner: WrittenStep) -> None:
        self.owner = owner
        self.scope: dict[str, Any] = {"State": owner.state, "source": owner.source}
        self.checks: list[str] = []  # the lines that compute and test the numbers

    def function(self, graphs: list[Graph]) -> str:
        body = self._lines(graphs, 0, {})
        checks = ["try:", *_indented([*self.checks, "other = None"]), "except Exception:", "    other = source"]
        checks = ["while True:", *_indented([*checks, "break"]), "if other:", "    return other(s, w, h, t)"]
        return "\n".join(["def step(s, w, h, t):", *_indented([*checks, *body])])

    def _named(self, value: object) -> str:
        name = f"given{len(self.scope)}"
        self.scope[name] = value
        return name

    def _lines(self, graphs: list[Graph], first: int, names: dict[int, str]) -> list[str]:
        """The nodes from ``first`` on.  The graphs agree before it, and they differ only by their coins."""
        graph = graphs[0]
        lines: list[str] = []
        spent = _last_reads(graphs)
        for i in range(first, len(graph.nodes)):
            node = graph.nodes[i]
            if node.op == "chance":
                sides = ([g for g in graphs if g.nodes[i].value is outcome] for outcome in (True, False))
                heads, tails = (self._lines(side, i + 1, dict(names)) for side in sides)
                return [*lines, f"if w.chance({names[node.args[0]]}):", *_indented(heads), *tails]
            if node.op in DECISIONS:
                self._check(node.op, names[node.args[0]], node.value)
            elif node.op == "const":
                names[i] = self._named(node.value)
            elif node.type is NUMBER:
                names[i] = f"number{len(self.checks)}"
                self.checks.append(f"{names[i]} = {self._expression(graph, i, names)}")
            else:
                names[i] = f"v{i}"
                lines.append(f"v{i} = {self._expression(graph, i, names)}")
                lines += [f"del v{a}" for a in spent.get(i, ()) if names.get(a) == f"v{a}"]  # it may be large
        return [*lines, f"return State({', '.join(names[i] for i in graph.results)})"]

    def _check(self, op: str, number: str, expected: object) -> None:
        outcome = f"bool({number})" if op == "test" else number
        differs = f"{'not ' if expected else ''}{number}" if op == "test" else f"{number} != {self._named(expected)}"
        branches = self._named(_Branches(self.owner))
        self.checks += [f"if {differs}:", f"    other = {branches}.step({outcome}, h, t)", "    break"]

    def _expression(self, graph: Graph, i: int, names: dict[int, str]) -> str:
        op, args, _, value = graph.nodes[i]
        operands = [names[a] for a in args]
        listed = ", ".join(operands)
        if op in ("field", "h"):
            return f"{'s' if op == 'field' else 'h'}.{value}"
        if op == "t":
            return "t"
        if op in SIGNS and op != "pow":
            return f" {SIGNS[op]} ".join(operands)
        if op == "dict":
            return f"dict(zip({self._named(value)}, [{listed}]))"
        if op == "ufunc" or op in FUNCTIONS:
            return f"{self._named(value if op == 'ufunc' else FUNCTIONS[op])}({listed})"
        return f"w.{op}({listed})"


def _last_reads(graphs: list[Graph]) -> dict[int, list[int]]:
    """For each node, those that no path reads after it."""
    last: dict[int, int] = {}
    for graph in graphs:
        for i, node in enumerate(graph.nodes):
            last.update((a, max(i, last.get(a, 0))) for a in node.args)
        last.update(dict.fromkeys(graph.results, max(len(g.nodes) for g in graphs)))
    spent: dict[int, list[int]] = {}
    for a, i in last.items():
        spent.setdefault(i, []).append(a)
    return spent
