"""What a problem, a compressor or an operator does now, as a few numbers from calls at fixed points.

A result may repeat its runs or price its messages long after it was made.  Its step can be recalled from its graphs,
but these parts cannot, so it remembers their numbers and refuses once they differ.

A hash of the code would not do.  It misses a file or an environment variable that the code reads, and it changes with a
harmless log.  The calls miss only a change that shows at none of their points.
"""

import copy
from collections.abc import Callable, Iterable, Iterator
from contextlib import suppress
from dataclasses import dataclass
from typing import Protocol, cast

import numpy as np

from verify_rates._support.calls import public_call, until_next_call
from verify_rates._support.signatures import signature_of
from verify_rates._support.threads import one_thread
from verify_rates.errors import UsageError
from verify_rates.solvers._inputs.problem_kinds import has_terms, terms_in, without_accumulation
from verify_rates.solvers._inputs.wrappers import Wrapper, wrapped
from verify_rates.solvers._operators.declaration import Operator, built, own_fields
from verify_rates.solvers._tracing.graph import Graph
from verify_rates.solvers._tracing.side_effects import PACKAGE
from verify_rates.solvers._user_errors import is_own
from verify_rates.solvers.compressors._two_way import TwoWay
from verify_rates.solvers.oracle import Compressor, Oracle

MOVES = (0.01, 1.0)  # the sizes of the entries of moves from a problem's start, where a gradient is often special
SCALES = (1e-3, 1.0, 1e3)  # of the vectors that a compressor or an operator gets
RTOL = 1e-10  # a library may sum in an order that depends on where an array lies in memory
RTOL_SINGLE = 1e-4  # another processor or number of threads rounds single precision otherwise
CONFIRMING_CALLS = 3

Numbers = tuple[float, ...]


class _LargeModel(Protocol):
    start: np.ndarray

    def _few_gradients(self, x: np.ndarray) -> np.ndarray: ...

    def _sketch_of_clients(self, x: np.ndarray) -> list[float]: ...


@dataclass(frozen=True, eq=False)
class Part:
    """A "problem", a "compressor" or the class of an "operator", in the dimension of a run."""

    role: str
    thing: object
    d: int
    is_brief: bool = False  # a large model gives only a few gradients

    def __eq__(self, other: object) -> bool:
        """A user's object need be neither comparable nor hashable."""
        if not isinstance(other, Part):
            return False
        return self.thing is other.thing and (self.d, self.is_brief) == (other.d, other.is_brief)

    def __hash__(self) -> int:
        return id(self.thing)

    def probe(self) -> Numbers:
        """Return its numbers up to the first call that fails.  A run that meets the fault names it."""
        numbers: list[float] = []
        with suppress(Exception), np.errstate(all="ignore"), one_thread(openmp=not _is_model(self.thing)):
            probe = _probe_briefly if self.is_brief else _PROBES[self.role]
            numbers.extend(probe(_with_own_logs(self.thing), self.d))
        return tuple(numbers)


def _with_own_logs(thing: object) -> object:
    """A user's object may log its calls in a list, which should end with those of their run."""
    if isinstance(thing, Wrapper):
        return wrapped(type(thing), _with_own_logs(thing._given))
    if isinstance(thing, type) or type(thing).__module__.startswith(PACKAGE):
        return thing
    logs = {name: list(value) for name, value in getattr(thing, "__dict__", {}).items() if type(value) is list}
    if logs:
        with suppress(Exception):  # one that cannot be copied is probed itself
            if (twin := copy.copy(thing)) is not thing:
                vars(twin).update(logs)
                return twin
    return thing


_probe_once = until_next_call(Part.probe)


@dataclass(frozen=True)
class Behaviour:
    """The numbers of a part when a result was made."""

    part: Part
    numbers: Numbers
    rtol: float

    def __reduce__(self) -> tuple[type[Behaviour], tuple[Part, Numbers, float]]:
        """A pickle may be read on another processor."""
        return Behaviour, (self.part, self.numbers, RTOL_SINGLE)

    @public_call()
    def has_changed(self) -> bool:
        now = _probe_once(self.part)
        if self._agree(now, self.numbers):
            return False
        # A part with a state or its own generator differs in every call, which shows no edit.
        return all(self._agree(now, self.part.probe()) for _ in range(CONFIRMING_CALLS))

    def require_unchanged(self) -> None:
        if self.has_changed():
            name = getattr(self.part.thing, "name", type(self.part.thing).__name__)
            raise UsageError(
                f"the {self.part.role} {name} has changed since this result was made; "
                "ask again, or read the result before you change a value that it uses."
            )

    def _agree(self, first: Numbers, second: Numbers) -> bool:
        return len(first) == len(second) and np.allclose(first, second, rtol=self.rtol, atol=0, equal_nan=True)


def behaviours_of(problem: Oracle, compressor: object, graphs: Iterable[Graph]) -> tuple[Behaviour, ...]:
    """Return those of the parts of a run that a user wrote.  The ``graphs`` of the step name its operators."""
    named = dict.fromkeys(getattr(node.value, "operator", None) for graph in graphs for node in graph.nodes)
    is_brief = getattr(problem, "_is_large", False)
    parts = [Part("problem", problem, problem.d, is_brief)] if _has_own_code(problem) else []
    parts += [Part("compressor", one, problem.d) for one in _links(compressor) if is_own(one)]
    parts += [Part("operator", kind, problem.d) for kind in named if kind and not kind.__module__.startswith(PACKAGE)]
    if not parts:
        return ()
    with public_call():
        return tuple(Behaviour(one, _probe_once(one), RTOL_SINGLE if _is_model(one.thing) else RTOL) for one in parts)


def numbers_of_built_in(compressor: object, d: int) -> list[Numbers]:
    """Return numbers for a cache's key, which has only the name of a built-in compressor and would miss a patch."""
    return [_probe_once(Part("compressor", one, d)) for one in _links(compressor) if one and not is_own(one)]


def _links(compressor: object) -> list[object]:
    return [compressor.uplink, compressor.downlink] if isinstance(compressor, TwoWay) else [compressor]


def _has_own_code(problem: object) -> bool:
    single = without_accumulation(problem)
    if is_own(problem) or is_own(single):
        return True
    has_own_term = any(term.own for terms in terms_in(single).values() for term in terms)
    return has_own_term or (has_terms(single) and any(map(is_own, vars(single)["problems"])))


def _is_model(thing: object) -> bool:
    """Return whether it is a PyTorch model, for which each value costs a pass over the data."""
    return bool(getattr(thing, "runs_on_arrays", False))


def _probe_problem(problem: Oracle, d: int) -> Iterator[float]:
    generator = np.random.default_rng(0)
    terms = [term for each in terms_in(problem).values() for term in each]
    start = 0 if terms else getattr(problem, "start", 0)  # that of a sum is itself kept from its terms
    for move in MOVES[:1] if _is_model(problem) else MOVES:
        x = start + move * generator.standard_normal(d)
        for term in terms:
            images = [term.gradient and term.gradient(x), term.prox and term.prox(x, 1.0), term.lmo and term.lmo(x)]
            yield from _sketch(image for image in images if image is not None)
        yield from _sketch(problem.grads(x, generator.spawn(problem.n)))
        yield float(problem.value(x))


def _probe_briefly(model: object, d: int) -> Iterator[float]:
    problem = cast(_LargeModel, model)
    x = problem.start + MOVES[0] * np.random.default_rng(0).standard_normal(d)
    yield from _sketch(problem._few_gradients(x))
    yield from problem._sketch_of_clients(x)


def _probe_compressor(compressor: Compressor, d: int) -> Iterator[float]:
    generator = np.random.default_rng(0)
    yield float(compressor.bits(d) or 0)
    yield from map(float, compressor.constants(d).values())
    yield from _sketch(compressor(_vectors(generator, d), generator.spawn(len(SCALES))))


def _probe_operator(kind: type[Operator], d: int) -> Iterator[float]:
    """Its fields come from the step, which is recalled.  So any values will do for them."""
    generator = np.random.default_rng(0)
    values = [1 if field.type in (int, "int") else 0.5 for field in own_fields(kind)]
    operator = built(kind, values, d, np, generator)
    arguments = [_vectors(generator, d) for _ in signature_of(operator.apply).parameters]
    yield from _sketch(np.atleast_2d(operator.apply(*arguments)))


def _vectors(generator: np.random.Generator, d: int) -> np.ndarray:
    return np.array(SCALES)[:, None] * generator.standard_normal((len(SCALES), d))


def _sketch(rows: Iterable[np.ndarray]) -> Iterator[float]:
    """Yield weighted sums of each row's positive and negative entries.  Apart, they cannot cancel."""
    for row in map(np.asarray, rows):
        weights = np.random.default_rng(1).random(len(row))
        yield float(weights @ np.maximum(row, 0))
        yield float(weights @ np.minimum(row, 0))


_PROBES = cast(
    "dict[str, Callable[[object, int], Iterator[float]]]",
    {"problem": _probe_problem, "compressor": _probe_compressor, "operator": _probe_operator},
)
