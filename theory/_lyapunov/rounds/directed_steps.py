"""A step on a directed graph, as a proof reads it.  Its state gains fields that the user's method does not have.

Push-sum keeps totals S and weights w, and asks at the ratios X = S/w:

    S+ = C (S + d),        w+ = C w,        from S = x_0 and w = 1.

The weights are the same in every run, so they leave the state.  The *mean total* z enters it.  It moves by the mean of
d, and one call returns X+ - z.  A step may keep the ratios in x and multiply them by the weights, or keep the totals.
A field of totals stands for z, plus what was added since the push; the workers' mean of both is the same.

Every other call of ``gossip`` or ``push`` gets a field for its last result (``_symbolic/scripts/directed_graphs.py``).

``on_directed_graph`` makes both changes.  ``_WorldWithWeights`` does the first while a step runs, and
``_WorldWithMemory`` the second.  ``directed_calls`` says which calls are left, and so which constants a rate needs.
"""

import numbers
from collections import Counter
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from fractions import Fraction
from typing import Annotated, NamedTuple, NoReturn, cast

from verify_rates.errors import Nonlinear, Unsupported
from verify_rates.solvers._tracing.graph import SMOOTH, Graph, Hyper, Path, State, interpret
from verify_rates.solvers._tracing.program import Program
from verify_rates.solvers._tracing.time_dependence import clock_of
from verify_rates.solvers.method import Method
from verify_rates.solvers.words import Kind, World
from verify_rates.theory._symbolic.interpreters.steps import at_exact
from verify_rates.theory._symbolic.scripts.nonlinear_writer import NonlinearWriter
from verify_rates.theory._symbolic.scripts.places import are_shared, names_of, state_of
from verify_rates.theory._symbolic.scripts.products import NOTHING
from verify_rates.theory._symbolic.scripts.script import (
    GRADIENTS,
    ON_DIRECTED_GRAPHS,
    Call,
    Script,
    Word,
    Writer,
    means,
)
from verify_rates.theory._symbolic.vectors.algebra import ONE, Vec, exact, literal
from verify_rates.theory._worst_case.question import WorstCaseQuestion

OF_THE_MEAN = ("distance", "function_gap", "grad_norm")  # these measures read the mean model alone
BEFORE, AFTER = 0, 1  # the push of a step
TOTALS = tuple(Vec({k: ONE}, {k: ONE}, shared=False) for k in (-1, -2))  # at these times; no script has such a register
WEIGHTS = "a field that starts at 0 holds the weights less 1, and every step sets it to push(w, field + 1) - 1"
RATIOS = "it may divide only pushed totals, and only by the weights that were pushed as often"
ONE_PUSH = "every step must push its totals once, with the factor 1, and keep them or set x to their ratios"
LIKE_PUSH_SUM = "; 'verify-rates show push_sum' has such a step"


def _refuse(why: str) -> NoReturn:
    raise Nonlinear(f"the rate of a step that divides by weights: {why}{LIKE_PUSH_SUM}")


class _Rewritten(Program):
    """The step of a method on other fields, for exact worlds.  Its graphs are those of that method."""

    def __init__(
        self, method: Method, state: type, fields: Callable[[dict[str, Vec], Writer, Hyper, int], dict]
    ) -> None:
        super().__init__(method.program, state)
        self.method = method
        self.fields = fields

    def __call__(self, s: State, w: World, h: Hyper, t: int) -> State:
        return self.state(**self.fields(s._asdict(), cast(Writer, w), h, t))

    def exact_paths(self, h: Hyper, t: int, *, compare: bool = True) -> list[Path]:
        return self.method.program.exact_paths(h, t, compare=compare)

    def outlines(self, h: Hyper, t: int) -> list[Path]:
        return self.exact_paths(h, t, compare=False)


def _rewritten(
    method: Method,
    kinds: Mapping[str, Kind],
    start: Collection[str],
    fields: Callable[[dict[str, Vec], Writer, Hyper, int], dict],
) -> Method:
    annotated = [(name, Annotated[object, kind]) for name, kind in kinds.items()]
    state: type = NamedTuple("OnDirectedGraph", annotated)  # type: ignore[misc]  # its fields follow from the method
    return replace(method, step=_Rewritten(method, state, fields), state=state, start=tuple(start))


def _unused(name: str, method: Method) -> str:
    return _unused(f"{name}_", method) if name in method.kinds else name


# --- weights ---------------------------------------------------------------------------------------------------------


@dataclass(frozen=True)
class _Weights:
    """``constant + factor w`` in every entry, for the weights w before or after the step's push."""

    constant: Fraction
    factor: Fraction
    time: int

    def __add__(self, other: object) -> _Weights:
        return replace(self, constant=self.constant + _number(other))

    def __sub__(self, other: object) -> _Weights:
        return self + -_number(other)

    def __mul__(self, other: object) -> _Weights:
        return _Weights(self.constant * _number(other), self.factor * _number(other), self.time)

    def _is_other(self, *_: object) -> NoReturn:
        _refuse(WEIGHTS)

    __radd__ = __add__
    __rmul__ = __mul__
    __rsub__ = __neg__ = __truediv__ = _is_other


def _number(value: object) -> Fraction:
    return exact(value) if isinstance(value, numbers.Real) else _refuse(WEIGHTS)


def _has_totals(value: object) -> bool:
    if isinstance(value, tuple | list):
        return any(map(_has_totals, value))
    return isinstance(value, Vec) and min([0, *value.mean, *value.dev]) < 0


class _WorldWithWeights:
    """The operations of a world, and those of push-sum.  ``ratios`` has them before the push, and then after it."""

    literal = staticmethod(literal)

    def __init__(self, world: Writer, mean_total: Vec, ratios: Vec) -> None:
        self.world = world
        self.mean_total = mean_total
        self.ratios = [ratios]

    def times(self, a: object, b: object) -> Vec:
        weights, v = (a, b) if isinstance(a, _Weights) else (b, a)
        if not (isinstance(weights, _Weights) and isinstance(v, Vec)):
            _refuse("it may multiply only the ratios by their weights")
        if v.key not in [ratios.key for ratios in self.ratios[weights.time :][:1]]:
            _refuse("it may multiply only the ratios by their weights")
        return weights.constant * v + weights.factor * TOTALS[weights.time]

    def divide(self, v: object, weights: object) -> Vec:
        if not isinstance(weights, _Weights) or (weights.constant, weights.factor) != (0, 1):
            _refuse(WEIGHTS)
        if not isinstance(v, Vec) or v.key != TOTALS[weights.time].key:
            _refuse(RATIOS)
        return self.ratios[weights.time]

    def push(self, v: Vec | _Weights) -> Vec | _Weights:
        if isinstance(v, _Weights):
            return replace(v, time=AFTER) if v.time == BEFORE and not v.constant else _refuse(WEIGHTS)
        if not _has_totals(v):
            return self.world.push(v)
        added = v - TOTALS[BEFORE]
        if _has_totals(added) or len(self.ratios) > 1:
            _refuse(ONE_PUSH)
        self.ratios.append(means(self.mean_total) + self.world._result(Call(Word.PUSH_SUM, added)))
        self.mean_total += Vec(added.mean)
        return TOTALS[AFTER]

    def __getattr__(self, word: str) -> Callable[..., object]:
        def on_vectors(*arguments: object) -> object:
            if _has_totals(arguments) or any(isinstance(argument, _Weights) for argument in arguments):
                _refuse(f"{word} may read the ratios, and not the totals or the weights")
            return getattr(self.world, word)(*arguments)

        return on_vectors


def _sources(graph: Graph, node: int, through: Collection[str]) -> Iterator[int]:
    """A node, and the vectors that reach it through these operations."""
    found = {node}
    for i in range(node, -1, -1):
        if i in found:
            yield i
            found.update(a for a in graph.nodes[i].args if graph.is_vector(a) and graph.nodes[i].op in through)


def _fields_of_weights(graphs: Collection[Graph]) -> set[str]:
    """Those that a divisor is made of."""
    divisors = ((graph, node.args[1]) for graph in graphs for node in graph.nodes if node.op == "divide")
    nodes = (
        graph.nodes[i] for graph, divisor in divisors for i in _sources(graph, divisor, (*SMOOTH, "push", "gossip"))
    )
    return {node.value for node in nodes if node.op == "field"}


def _fields_of_totals(method: Method, graphs: Collection[Graph]) -> dict[str, bool]:
    """Those that start at x_0 and are set to a result of push, each with whether a step adds something to that."""
    totals: dict[str, bool] = {}
    for graph in graphs:
        for name, result in zip(method.kinds, graph.results, strict=True):
            if name in method.start and any(graph.nodes[i].op == "push" for i in _sources(graph, result, SMOOTH)):
                totals[name] = totals.get(name, False) or graph.nodes[result].op != "push"
    return totals


def _without_weights(question: WorstCaseQuestion) -> Method:
    """The method with a mean total in the place of its weights; the method itself if it has none."""
    method = question.method
    graphs = list(clock_of(method.program, at_exact(question.hyper, 0)).graphs.values())
    words = {word for graph in graphs for word in graph.words}
    if not {"push", "divide"} <= words or "sqrt" in words:
        return method
    weights, totals = _fields_of_weights(graphs), _fields_of_totals(method, graphs)
    if any(name in method.start or method.kinds[name] is not Kind.PER_WORKER for name in weights):
        _refuse(WEIGHTS)
    if totals and question.measure not in OF_THE_MEAN:
        raise Unsupported("the rate of this measure for a step that keeps its totals; take a measure of the mean model")
    mean_total, ratios = _unused("mean_total", method), _unused("ratios", method) if totals else "x"
    if not totals and ("x" not in method.start or method.kinds["x"] is not Kind.PER_WORKER):
        _refuse(ONE_PUSH)

    def fields(s: dict[str, Vec], w: Writer, h: Hyper, t: int) -> dict:
        world = _WorldWithWeights(w, s[mean_total], s[ratios])
        before: dict[str, object] = {name: s.get(name, _Weights(-ONE, ONE, BEFORE)) for name in method.kinds}
        for name, has_more in totals.items():
            before[name] = TOTALS[BEFORE] + (s[name] - means(s[mean_total]) if has_more else NOTHING)
        results = interpret(method.program.exact_paths(h, t), method.state(**before), world, h, t)
        after = dict(zip(method.kinds, results, strict=True))
        if any(after.pop(name) != _Weights(-ONE, ONE, AFTER) for name in weights):
            _refuse(WEIGHTS)
        if any(isinstance(value, _Weights) for value in after.values()):
            _refuse(WEIGHTS)
        for name in totals:
            after[name] += means(world.mean_total) - TOTALS[AFTER]
        if len(world.ratios) == 1 or _has_totals(list(after.values())):
            _refuse(ONE_PUSH)
        if after.setdefault(ratios, world.ratios[AFTER]).key != world.ratios[AFTER].key:
            _refuse(ONE_PUSH)
        return after | {mean_total: world.mean_total}

    kinds = {name: kind for name, kind in method.kinds.items() if name not in weights}
    kinds |= {ratios: Kind.PER_WORKER, mean_total: Kind.SHARED}
    return _rewritten(method, kinds, dict.fromkeys((*method.start, ratios, mean_total)), fields)


# --- memories --------------------------------------------------------------------------------------------------------


class _WorldWithMemory:
    """The operations of a world, with the two matrices.  ``lasts`` has the last results, by the word and its count."""

    literal = staticmethod(literal)

    def __init__(self, world: Writer, lasts: dict[tuple[Word, int], Vec]) -> None:
        self.world = world
        self.lasts = lasts
        self.counts: Counter[Word] = Counter()

    def gossip(self, v: Vec) -> Vec:
        return self._remembered(Word.PULL, v)

    def push(self, v: Vec) -> Vec:
        return self._remembered(Word.PUSH, v)

    def _remembered(self, word: Word, v: Vec) -> Vec:
        self.counts[word] += 1
        key = word, self.counts[word]
        self.lasts[key] = self.world._result(Call(word, v, more=(self.lasts[key],) if key in self.lasts else ()))
        return self.lasts[key]

    def __getattr__(self, word: str) -> object:
        return getattr(self.world, word)


def _calls(method: Method, question: WorstCaseQuestion, tau: int) -> dict[tuple[Word, int], bool]:
    """The calls of any step, by the word and its count, each with whether its argument moves along with x_0."""
    hyper = at_exact(question.hyper, 0)
    names = names_of(method, tau)
    shift = Vec({0: ONE}, shared=False)
    calls: dict[tuple[Word, int], bool] = {}
    for t in clock_of(question.method.program, hyper).first.values():
        writer = NonlinearWriter(question.setting, are_shared(method, names))
        method.step(state_of(method, names, writer.places), _WorldWithMemory(writer, {}), hyper, t)
        counts: Counter[Word] = Counter()

        def answer(call: Call, v: Vec, counts: Counter[Word] = counts) -> Vec:
            counts[call.word] += 1
            if call.word in ON_DIRECTED_GRAPHS:
                key = call.word, counts[call.word]
                calls[key] = calls.get(key, False) or bool(v.mean)
            return NOTHING if call.word in GRADIENTS else v

        writer.script().run(shift, [shift if name in method.start else NOTHING for name in names], answer)
    return calls


def directed_calls(question: WorstCaseQuestion) -> dict[Word, bool]:
    """The words that the question needs constants for, each with whether some call of it gets a model."""
    calls = _calls(_without_weights(question), question, int(getattr(question.hyper, "tau", 0)))
    return {word: any(is_model for (other, _), is_model in calls.items() if other is word) for word, _ in calls}


def on_directed_graph(question: WorstCaseQuestion, tau: int) -> Method:
    """The method for proofs.  A queue has tau places."""
    if question.measure == "residual":
        raise Unsupported("a rate of the residual on a directed graph; take the distance, the gap or the gradient")
    method = _without_weights(question)
    calls = {key: is_model for key, is_model in _calls(method, question, tau).items() if key[0] is not Word.PUSH_SUM}
    memories = {(word, count): _unused(f"last_{word}_{count}", method) for word, count in calls}

    def fields(s: dict[str, Vec], w: Writer, h: Hyper, t: int) -> dict:
        world = _WorldWithMemory(w, {key: s[name] for key, name in memories.items()})
        after = method.step(method.state(*map(s.get, method.kinds)), world, h, t)
        return after._asdict() | {name: world.lasts[key] for key, name in memories.items()}

    kinds = {**method.kinds, **dict.fromkeys(memories.values(), Kind.PER_WORKER)}
    return _rewritten(method, kinds, (*method.start, *(memories[key] for key in calls if calls[key])), fields)


def without_memory(step: Script) -> Script:
    """The step of a first round.  Its calls remember nothing, so the fading sums begin with the later rounds."""
    calls, vectors = list(step.calls), list(step.vectors)
    for k, call in enumerate(calls):
        if call.word in ON_DIRECTED_GRAPHS and call.more:
            (last,) = call.more
            calls[k], vectors[min(last.mean) - 1] = call._replace(more=()), last
    return step._replace(calls=tuple(calls), vectors=tuple(vectors))


def require_one_mixing_step(steps: Sequence[Script], has_first_rounds: bool) -> None:
    """Unsupported unless every fading sum gains one term in every round."""
    words = [{call.word for call in step.calls} for step in steps]
    if any(Word.PUSH_SUM in own for own in words) and (len(steps) > 1 or has_first_rounds):
        raise Unsupported("the rate of a step that divides by weights, unless all its steps are the same")
    if any(sum(word in own for own in words) > 1 for word in ON_DIRECTED_GRAPHS):
        raise Unsupported("a rate on a directed graph, if several steps of a round call gossip, or several call push")
