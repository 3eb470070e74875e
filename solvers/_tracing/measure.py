"""A user's measure is traced as a step is, so exact analyses read its graph too.

A measure ``measure(s, w, h)`` gives a number for a state, such as ``||x - x*||^2``.  Its graph is the list of its
operations, and the "world" ``w`` carries them out.  ``TracedMeasure`` wraps the function: a world that computes exactly
gets the graph, and any other calls the function.  ``graphs_of`` lists the graphs for a run.

``gap`` and ``spread`` take a shared vector.  A measure may give them a per-worker one if all workers hold the same, and
``_guarded`` checks that.
"""

import collections
import functools
from collections.abc import Callable, Sequence
from typing import Any, get_args, get_type_hints

from verify_rates._support.signatures import require_arguments
from verify_rates.errors import Unsupported, UsageError
from verify_rates.solvers._tracing.declarations import EITHER, Signature
from verify_rates.solvers._tracing.graph import MEASURED, Graph, Hyper, Node, Path, State, Untraceable, interpret
from verify_rates.solvers._tracing.program import Program, Script
from verify_rates.solvers._tracing.side_effects import _current_line_is_ours
from verify_rates.solvers._tracing.stand_ins import Vector, WrongKind, unboxed
from verify_rates.solvers._tracing.tracer import Tracer
from verify_rates.solvers.words import Kind

OF_SHARED = ("gap", "spread")
MEANT = "a Lyapunov function"  # in place of a line: it takes each worker's gap at that worker's point on purpose

Measure = Callable[[Any, Any, Hyper], Any]  # (s, w, h) -> a number of the world w; s may be a list of states


class _MeasureTracer(Tracer):
    opens_queues = True

    @property
    def delta(self) -> Any:
        return self.scalar("const", value=self.read_delta())

    def signature(self, word: str) -> Signature:
        """Where all workers hold the same vector, its kind does not matter.  _guarded checks that they do."""
        takes, gives = super().signature(word)
        return Signature((EITHER,) if word in (*OF_SHARED, "mean") else takes, gives)

    def _add(self, node: Node, number: object = None) -> int:
        at = super()._add(node, number)
        if node.op == "gap" and _current_line_is_ours():
            self.lines[at] = MEANT
        return at


def _doubts(graph: Graph) -> list[str]:
    """For each use of a word that needs a shared value: the mistake if it gets a per-worker one, else an empty text."""
    return [
        f"{graph.lines[i]}: {op}(w, v) takes a shared value, not a per worker one; mean(w, v) averages."
        if graph.nodes[args[0]].type is Kind.PER_WORKER
        else ""
        for i, (op, args, *_) in enumerate(graph.nodes)
        if op in OF_SHARED
    ]


def _is_common(v: Any, world: Any) -> bool:
    """Whether all workers surely hold the same vector."""
    try:
        deviation = v - world.spread(world.mean(v))
        return not any(getattr(deviation, "value", deviation).key)  # a term in Lean has its vector as its value
    except UsageError, Unsupported, AttributeError:
        return False


def _guarded(world: Any, doubts: list[str], name: str) -> object:
    """The world, but it refuses a per-worker value in place of a shared one if the workers may differ."""
    waiting = iter(doubts)

    class Guarded:
        literal = staticmethod(world.literal)

        def __getattr__(self, word: str) -> Any:
            return functools.partial(self.checked, word) if word in OF_SHARED else getattr(world, word)

        def checked(self, word: str, v: Any) -> Any:
            if (mistake := next(waiting)) and not _is_common(v, world):
                raise UsageError(f"in {name}, {mistake}")
            return getattr(world, word)(v)

    return Guarded()


@functools.lru_cache(maxsize=64)
def _side_by_side(state: Any, count: int) -> tuple[Any, dict[str, Kind]]:
    """One record for the fields of so many states, and their kinds.  For the count 0 it is the state itself."""
    hints = get_type_hints(state, include_extras=True)
    kinds = {name: get_args(hints[name])[1] for name in state._fields}
    if not count:
        return state, kinds
    kinds = {f"{name}_of_{k}": kind for k in range(count) for name, kind in kinds.items()}
    return collections.namedtuple("States", list(kinds)), kinds


class _MeasureProgram(Program):
    """A measure of one state, or with ``count`` of a list of so many."""

    def __init__(self, measure: Measure, state: Any, count: int, delta: Callable[[], float]) -> None:
        record, kinds = _side_by_side(state, count)
        vars(self)["kinds"] = kinds  # a record of several states has no annotations from which to read them
        super().__init__(measure, record)  # type: ignore[arg-type]  # results() calls it
        self.one_state = state
        self.count = count
        self.read_delta = delta

    @property
    def name(self) -> str:
        return f"the measure {getattr(getattr(self.source, 'func', self.source), '__name__', 'given')}"

    def tracer(self, h: Hyper, t: int, script: Script, forced: bool = False) -> Tracer:
        tracer = _MeasureTracer(h, t, script, forced)
        tracer.read_delta = self.read_delta  # type: ignore[method-assign]
        return tracer

    def results(self, s: State, w: Any, h: Hyper, t: int) -> list[Any]:
        size = len(self.one_state._fields)
        states = [self.one_state(*s[k * size : (k + 1) * size]) for k in range(self.count)]
        return [self.source(states or s, w, h)]

    def check_results(self, results: Sequence[Any]) -> None:
        value = unboxed(results[0])
        if type(value) is not Vector or value.kind is not MEASURED:
            raise UsageError(f"{self.name} must return a number made of gap, sqnorm and inner.")

    def readable(self, h: Hyper) -> list[Path]:
        """The paths for an exact analysis.  There are none for a measure that fails; the analysis then reports it."""
        try:
            return self.true_paths(h, 0)
        except Untraceable as reason:
            raise Unsupported(f"an exact analysis cannot read {self.name}: {reason}.") from None
        except WrongKind as error:
            raise UsageError(f"in {self.name}, {error}") from None
        except Exception:
            return []


class TracedMeasure:
    """A user's measure.  A world on exact numbers interprets its graph; any other world calls it."""

    def __init__(self, measure: Measure) -> None:
        self.source: Any = measure
        functools.update_wrapper(self, measure, updated=())

    def __getattr__(self, name: str) -> Any:
        if name == "source":
            raise AttributeError(name)
        return getattr(self.source, name)

    def __eq__(self, other: object) -> bool:
        return self.source == (other.source if isinstance(other, TracedMeasure) else other)

    def __hash__(self) -> int:
        return hash(self.source)

    def __reduce__(self) -> tuple[Any, ...]:
        return TracedMeasure, (self.source,)

    def __call__(self, s: Any, w: Any, h: Hyper, **letters: Any) -> Any:
        if letters:
            return TracedMeasure(functools.partial(self.source, **letters))(s, w, h)
        states = s if isinstance(s, list) else []
        state = type(states[0] if states else s)
        if not (hasattr(type(w), "literal") and hasattr(state, "_fields") and hasattr(h, "_fields")):
            return self.source(s, w, h)
        program = _MeasureProgram(self.source, state, len(states), lambda: float(w.delta))
        paths = program.readable(h)
        if not paths:
            require_arguments("a measure", self.source, "s", "w", "h")
            return self.source(s, w, h)
        fields = program.state(*(value for one in states for value in one)) if states else s
        doubts = ["" if doubt.startswith(MEANT) else doubt for doubt in _doubts(paths[0].graph)]
        return interpret(paths, fields, _guarded(w, doubts, program.name) if any(doubts) else w, h, 0)[0]


def check_measure(measure: Measure, state: Any, h: Hyper, count: int = 0) -> None:
    """Refuse a measure that mixes kinds or that has no graph.  With ``count``, it gets a list of so many states."""
    _MeasureProgram(getattr(measure, "source", measure), state, count, lambda: 0.5).readable(h)


def _exact_paths(measure: Measure, state: type, h: Hyper, delta: Callable[[], float]) -> list[Path]:
    """The graphs of a measure of one state at these hyper-parameters.  There are none if it fails."""
    return _MeasureProgram(getattr(measure, "source", measure), state, 0, delta).readable(h)


def all_graphs(
    measure: Measure, state: type, h: Hyper, delta: float, moving: Sequence[str] = (), count: int = 0
) -> list[Graph]:
    """The graphs of a measure, as :meth:`Program.every` lists those of a step.  Each has one result.

    With ``count``, the measure gets a list of so many states.
    """
    program = _MeasureProgram(getattr(measure, "source", measure), state, count, lambda: delta)
    try:
        return program.every(h, moving)
    except (UsageError, AttributeError, TypeError) as error:  # as for a root of a norm, which a run can take
        raise Untraceable(str(error)) from error


def graphs_of(measure: Measure, state: Any, h: Hyper, delta: float, moving: Sequence[str] = ()) -> list[Graph]:
    """The graphs of a measure of one state, if it gives every word a value of the right kind."""
    graphs = all_graphs(measure, state, h, delta, moving)
    for graph in graphs:
        if any(_doubts(graph)) or any(
            op == "mean" and graph.nodes[args[0]].type is Kind.SHARED for op, args, *_ in graph.nodes
        ):
            raise Untraceable("it passes a value of the wrong kind to an operation")
    return graphs
