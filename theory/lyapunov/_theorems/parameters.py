"""Which numbers of a question become parameters, and over which ranges."""

from __future__ import annotations

import itertools
from collections.abc import Iterable, Iterator
from contextlib import suppress
from fractions import Fraction
from typing import NamedTuple

import sympy as sp

from verify_rates.errors import Unsupported
from verify_rates.theory.lyapunov._letters.statement import STEP_SIZE, NoProof, Parameter, Range
from verify_rates.theory.lyapunov._theorems.monomials import FIRST, LAST
from verify_rates.theory.lyapunov._theorems.sketch import Sketch, Values
from verify_rates.theory.lyapunov._theorems.step_law import Steps
from verify_rates.theory.lyapunov.rounds.scripted_round import ScriptedRound
from verify_rates.theory.symbolic._scripts.script import COMPRESSIONS, MIXINGS
from verify_rates.theory.symbolic.interpreters.steps import at_exact

MAX_OWN = 3  # parameters besides the step size, mu and n
RESERVED = (*FIRST, *LAST, "t", "s", "delta", "omega")  # a theorem uses these names, so such a hyper-parameter stays
TIES = (1, 2)  # a hyper-parameter may follow a constant of the problem by these powers


class Constant(NamedTuple):
    """Of the problem: its parameter, the fields that depend on it, and its share u at the numbers of the question."""

    parameter: Parameter
    values: Values
    share: Fraction


def _constants(sketch: Sketch) -> Iterator[Constant]:
    setting = sketch.question.setting
    words = ScriptedRound(sketch.question).words
    if not words.isdisjoint(COMPRESSIONS):
        if setting.omega is not None:
            omega = Parameter("omega", Range.ODDS)
            yield Constant(omega, {"omega": omega.symbol}, 1 / (1 + setting.omega))
        elif setting.delta is not None:
            delta = Parameter("delta")
            yield Constant(delta, {"delta": delta.symbol}, setting.delta)
    if setting.mixing and not words.isdisjoint(MIXINGS) and max(map(abs, setting.mixing)) < 1:
        s = Parameter("s", Range.COMPLEMENT)
        low = -s.symbol if setting.mixing[0] < 0 or not setting.mixing[1] else sp.S.Zero
        yield Constant(s, {"mixing": (low, s.symbol)}, 1 - max(map(abs, setting.mixing)))


def shared_names(sketch: Sketch) -> list[str]:
    """The hyper-parameters that have the name of a parameter of the problem."""
    setting = sketch.question.setting
    taken = {"L", *["mu"] * bool(setting.mu), *["n"] * (setting.n != 1)}
    for parameter, values, _ in _constants(sketch):
        taken |= {parameter.name, *values}
    return [name for name in sketch.question.hyper._fields if name in taken]


def free_hypers(sketch: Sketch) -> dict[str, Fraction]:
    """Those between 0 and 1 that the step reads."""
    question = sketch.question
    read: set[str] = set()
    for t in range(question.steps):
        for graph, _ in question.method.program.exact_paths(at_exact(question.hyper, 0), t):
            read = read.union(*(graph.reads[i] for i in (*graph.results, *graph.decisions)))
    read -= {STEP_SIZE, *RESERVED}
    return {name: value for name, value in question.hyper._asdict().items() if name in read and 0 < value < 1}


def _first_viable(candidates: Iterable[Sketch]) -> Sketch | None:
    """The first whose newest parameter has proofs at both ends of its range."""
    for candidate in candidates:
        with suppress(NoProof, Unsupported):
            Steps(candidate).require_ends(candidate.own[-1].name)
            return candidate
    return None


def _with_ties(sketch: Sketch, constant: Constant, hypers: dict[str, Fraction]) -> Iterator[Sketch]:
    """The hyper-parameters stay, or else one of them shrinks with the constant, as DIANA's does."""
    parameter, values, share = constant
    yield sketch.with_parameter(parameter, values)
    for power, (name, value) in itertools.product(TIES, hypers.items()):
        earlier = sketch.values.get(name, sp.Rational(value.numerator, value.denominator))
        size, rest = sp.S(earlier).as_coeff_Mul()
        tied = min(sp.S.One, size / share**power) * rest * parameter.share**power
        yield sketch.with_parameter(parameter, {**values, name: tied})


def with_parameters(sketch: Sketch, frees_hypers: bool = True) -> Sketch:
    """The constants of the compressor and of the network come first, and then the hyper-parameters."""
    hypers = free_hypers(sketch)
    for constant in _constants(sketch):
        candidates = _with_ties(sketch, constant, hypers)
        sketch = (_first_viable(candidates) or sketch) if hypers else next(candidates)
    for name in hypers if frees_hypers else ():
        if name not in sketch.values and len(sketch.own) < MAX_OWN:
            parameters = (Parameter(name, kind) for kind in (Range.SHARE, Range.COMPLEMENT))
            sketch = _first_viable(sketch.with_parameter(one, {name: one.symbol}) for one in parameters) or sketch
    return sketch
