"""Choose which numbers of a question become parameters of the theorem, and over which ranges.

The user's *question* has numbers such as delta = 0.1: the method's hyper-parameters, and the constants of the problem
(its ``setting``).  A number becomes a *parameter* if the theorem is to hold for all its values.  A ``Template`` records
that choice.  Its ``values`` are the formulas that replace the numbers.

A parameter is a function of a normalised value u in (0, 1], whose end near 0 is the hard one: ``delta = u``,
``beta = 1 - u``, ``omega = 1/u - 1`` and ``tau = 1/u``.  It is *viable* if some step size has a proof near both ends.

For example, a momentum fails as ``beta = u``, since the step tends to 0 at u = 1.  So it becomes ``1 - u``.  DIANA's
beta must shrink as omega grows, so it is *tied* to that: ``beta = 1/(1 + omega)``.

``add_parameters`` goes through the numbers in the order of ``Scope``.  For each, it takes the first range or tie that
is viable.  If none is, the number keeps its value.
"""

import enum
import itertools
import logging
import math
from collections.abc import Iterable, Iterator
from contextlib import suppress
from dataclasses import dataclass, field, replace
from fractions import Fraction
from typing import NamedTuple

import sympy as sp

from verify_rates.errors import Unsupported, UsageError
from verify_rates.theory._lyapunov.find_theorem.step_limit import StepSizeSearch
from verify_rates.theory._lyapunov.find_theorem.template import (
    GAMMA,
    NAMES_AFTER,
    NAMES_BEFORE,
    SAMPLED_FRACTION,
    Template,
    Values,
)
from verify_rates.theory._lyapunov.prove_theorem.statement import (
    DOWNLINK_CONSTANTS,
    STEP_SIZE,
    NoProof,
    Parameter,
    Range,
    substituted,
)
from verify_rates.theory._lyapunov.rounds.combinations import RateKind
from verify_rates.theory._lyapunov.rounds.scripted_round import ScriptedRound
from verify_rates.theory._symbolic.assumptions.setting import Setting
from verify_rates.theory._symbolic.assumptions.table import CONSTANTS, GROWTHS
from verify_rates.theory._symbolic.interpreters.steps import at_exact
from verify_rates.theory._symbolic.scripts.script import MIXINGS, Word

MAX_PARAMETERS = 3  # besides the step size, mu and n; already with three, a proof is seldom found in time
DRIFT_FACTOR = "share_of_steps"  # the name of a parameter that is at least 1 - 1/H
# A theorem uses these names, so a hyper-parameter with one of them keeps its value.
RESERVED = (*NAMES_BEFORE, *NAMES_AFTER, "t", "j", "s", "W", "summed", DRIFT_FACTOR, *CONSTANTS, *DOWNLINK_CONSTANTS)
TOO_MANY = "the search had no time for so many parameters at once"
LEFT_TO_LEMMAS = "with so many parameters, only a proof in lemmas can cover all its values"
TIE_POWERS = (1, 2)  # a tied hyper-parameter is a multiple of u or of u^2
_log = logging.getLogger(__name__)


class Scope(enum.IntEnum):
    """Which numbers may become parameters.  Each scope includes those before it."""

    NOTHING = enum.auto()
    MAIN_CONSTANTS = enum.auto()  # those of the compressor and of the mixing matrix
    ALL_CONSTANTS = enum.auto()  # also a delay, a sample, the downlink and the like
    HYPER_PARAMETERS = enum.auto()


class Constant(NamedTuple):
    """A constant of the problem: its parameter, the values that depend on it, and its u in the user's question."""

    parameter: Parameter
    values: Values
    given_u: Fraction


# --- the numbers that could be parameters ----------------------------------------------------------------------------


def _parameter(name: str, printed_as: str) -> Parameter:
    """Return the parameter for a constant in the table of assumptions."""
    return Parameter(printed_as, CONSTANTS[name].range or Range.SHARE)


def _constant(parameter: Parameter, name: str, given: Fraction) -> Constant:
    """Return the constant whose parameter simply replaces the given value of the field ``name``."""
    given_u = Fraction(str(substituted(parameter.normalised, {parameter.name: given})))
    return Constant(parameter, {name: parameter.symbol}, given_u)


def _compressor_constant(setting: Setting, suffix: str = "") -> Iterator[Constant]:
    name = "delta" if setting.omega is None else "omega"
    if (given := CONSTANTS[name].of(setting)) is not None:
        yield _constant(_parameter(name, name + suffix), name + suffix, given)


def _main_constants(template: Template) -> Iterator[Constant]:
    """Yield delta or omega if the step compresses, and the bound s on the mixing matrix's eigenvalues if it gossips."""
    setting = template.question.setting
    operations = ScriptedRound(template.question).words
    if Word.COMPRESS in operations or (Word.COMPRESS_SHARED in operations and not setting.downlink):
        yield from _compressor_constant(setting)
    if setting.consensus or not setting.mixing or operations.isdisjoint(MIXINGS):
        return
    lowest, highest = setting.mixing
    radius = max(abs(lowest), abs(highest))
    if radius < 1:
        s = _parameter("mixing", *CONSTANTS["mixing"].letters)
        is_two_sided = lowest < 0 or not highest
        yield Constant(s, {"mixing": (-s.symbol if is_two_sided else sp.S.Zero, s.symbol)}, 1 - radius)


def _other_constants(template: Template) -> Iterator[Constant]:
    """Yield the delay, the constants of the other assumptions, the sampled fraction, and the downlink's constant."""
    question, setting = template.question, template.question.setting
    round = ScriptedRound(question)
    delay = int(question.hyper._asdict()["tau"]) if round.reads_stale else round.tau
    if delay:
        tau = Parameter("tau", Range.RECIPROCAL)
        yield Constant(tau, {"tau": tau.symbol}, Fraction(1, delay))
    yield from _independent_constants(template, (name for name in CONSTANTS if name not in GROWTHS))
    if setting.sampled:
        yield from _sampled_fraction(template)
    if setting.downlink and Word.COMPRESS_SHARED in round.words:
        yield from _compressor_constant(setting.compressing(shared=True), suffix="_down")
    # GROWTHS are factors such as M in E|noise|^2 <= sigma2 + M |grad f_i|^2.  They come last, since the other prover,
    # which writes a proof in lemmas, can still cover them.
    yield from _independent_constants(template, GROWTHS)


def _independent_constants(template: Template, names: Iterable[str]) -> Iterator[Constant]:
    """Yield those of these constants that are given, and on which nothing else in the question depends."""
    for name in names:
        assumption = CONSTANTS[name]
        if assumption.by_itself and (given := assumption.of(template.question.setting)):
            yield _constant(_parameter(name, template.unused_name(assumption.letters) or name), name, given)


def _sampled_fraction(template: Template) -> Iterator[Constant]:
    """Yield m/n.  If the step samples by itself, its probability must be a hyper-parameter, which becomes m/n too."""
    question = template.question
    fraction = Parameter(SAMPLED_FRACTION)
    given = question.setting.sampled_share
    values = {"n": template.workers.symbol / fraction.symbol}
    if question.setting.sampled_means:
        yield Constant(fraction, values, given)
        return

    taken = {*RESERVED, *template.values}
    for name, value in question.hyper._asdict().items():
        if isinstance(value, int) or name in taken or not math.isclose(value, given):
            continue
        with_probability = {**values, name: fraction.symbol}
        with suppress(Unsupported, UsageError):
            if template.with_parameter(fraction, with_probability).round.participation != 1:
                yield Constant(fraction, with_probability, given)
                return


def free_hypers(template: Template) -> dict[str, Fraction]:
    """Return the hyper-parameters between 0 and 1 that affect the step and are still numbers, with their values."""
    question = template.question
    used: set[str] = set()
    # Each path through the step is a graph of operations.  Collect what its results, branches and conditions read.
    for t in range(question.steps * (1 + ScriptedRound(question).first_rounds)):
        for graph, _ in question.method.program.exact_paths(at_exact(question.hyper, 0), t):
            requirements = [i for i, node in enumerate(graph.nodes) if node.op == Word.REQUIRE]
            for node in (*graph.results, *graph.decisions, *requirements):
                used.update(graph.reads[node])
    used -= {STEP_SIZE, *RESERVED, *template.values}
    return {name: value for name, value in question.hyper._asdict().items() if name in used and 0 < value < 1}


def _other_step_sizes(template: Template) -> list[Parameter]:
    """Return the step sizes that are tied to gamma, and may get a range (0, 1/L] of their own.

    A theorem for every H has none.
    """
    question = template.question
    if STEP_SIZE not in question.hyper._fields or question.setting.summed is not None:
        return []
    tied = (name for name in question.hyper._fields if name in template.values and name not in RESERVED)
    return [Parameter(name) for name in tied if (template.values[name] / GAMMA).is_number]


def with_all_constants(template: Template) -> Template:
    """Return the template in which every constant of the problem is a parameter."""
    for constant in (*_main_constants(template), *_other_constants(template)):
        template = template.with_parameter(constant.parameter, constant.values)
    return template


def candidate_names(template: Template) -> list[str]:
    """Return the names of all numbers that might become parameters."""
    constants = (*_main_constants(template), *_other_constants(template))
    return [*(constant.parameter.name for constant in constants), *free_hypers(template)]


def clashing_names(template: Template) -> list[str]:
    """Return the hyper-parameters that have the name of a parameter of the problem, such as mu or delta."""
    setting = template.question.setting
    # A constant with the unit 1 scales like L, as mu does.  One that is ``by_itself`` can become a parameter as it is.
    taken = {name for name, row in CONSTANTS.items() if (row.unit == 1 or row.by_itself) and row.of(setting)}
    if setting.n != 1:
        taken.add("n")
    if setting.pl:
        taken.update(CONSTANTS["pl"].letters)
    if setting.sampled:
        taken.update((SAMPLED_FRACTION, "sampled"))
    if setting.downlink:
        taken.update(DOWNLINK_CONSTANTS)
    for constant in _main_constants(template):
        taken.update((constant.parameter.name, *constant.values))
    return [name for name in template.question.hyper._fields if name in taken]


def scopes(template: Template) -> list[Scope]:
    """Return the scopes that are worth a try, the widest first."""
    if any(_other_constants(template)):
        return [Scope.HYPER_PARAMETERS, Scope.ALL_CONSTANTS, Scope.MAIN_CONSTANTS]
    return [Scope.HYPER_PARAMETERS, Scope.MAIN_CONSTANTS]


# --- their ranges ----------------------------------------------------------------------------------------------------


@dataclass
class Viability:
    """Tests whether a template has proofs at both ends of its newest parameter's range, and remembers the answers."""

    _obstacles: list[tuple[Template, str]] = field(default_factory=list)

    def _obstacle(self, template: Template) -> str:
        """Return why the template is not viable, or an empty text if it is."""
        for known, why in self._obstacles:
            if known == template:
                return why
        why = ""
        try:
            StepSizeSearch(template).require_both_ends(template.extra_parameters[-1].name)
        except (NoProof, Unsupported) as failure:
            why = str(failure).removesuffix(RateKind.EVERY_TAU.instead).strip()
        _log.debug("%s: %s", dict(template.values), why or "viable")
        self._obstacles.append((template, why))
        return why

    def reject(self, template: Template, why: str) -> None:
        """Record that a viable template got no theorem, so that the next candidate has its turn."""
        self._obstacles.insert(0, (template, why))

    def choose(self, template: Template, name: str, candidates: Iterable[Template]) -> Template:
        """Return the first viable candidate, or else the template with a note on why this number keeps its value."""
        reasons = []
        for candidate in candidates:
            if not (why := self._obstacle(candidate)):
                return candidate
            reasons.append(why)
        return template.with_fixed(name, reasons[0])


def _candidates_for_constant(template: Template, constant: Constant, hypers: dict[str, Fraction]) -> Iterator[Template]:
    """Yield the ways to make a constant a parameter: with the hyper-parameters as they are, and then with ties."""
    parameter = constant.parameter

    def with_ties(names: Iterable[str], power: int, anchor: Fraction) -> Template:
        """Multiply these hyper-parameters by ``(u/anchor)^power``, or by less if they would exceed 1."""
        ties = {}
        for name in names:
            coefficient, earlier_ties = sp.S(template.values.get(name, hypers[name])).as_coeff_Mul()
            ties[name] = min(sp.S.One, coefficient / anchor**power) * earlier_ties * parameter.normalised**power
        return template.with_parameter(parameter, {**constant.values, **ties})

    yield template.with_parameter(parameter, constant.values)
    each_and_all = [*([name] for name in hypers), list(hypers)]
    for power, names in itertools.product(TIE_POWERS, each_and_all):
        yield with_ties(names, power, anchor=constant.given_u)  # the user's own values satisfy this tie
    yield with_ties(hypers, 1, anchor=Fraction(1))  # the most cautious: the user's values are those for u = 1


def _candidates_for_hyper(template: Template, name: str) -> list[Template]:
    """Return the ways to make a hyper-parameter a parameter: as u, like a probability, or as 1 - u, like a momentum."""
    as_u, as_complement = Parameter(name, Range.SHARE), Parameter(name, Range.COMPLEMENT)
    candidates = [template.with_parameter(parameter, {name: parameter.symbol}) for parameter in (as_u, as_complement)]
    # A step that states conditions may be inexact, with this hyper-parameter as its relative error.  An error as long
    # as the step takes away all progress, so the effective step gets the factor 1 - error.
    if template.round.states_conditions:
        candidates.append(replace(candidates[-1], progress_factor=template.progress_factor * as_complement.normalised))
    return candidates


def add_parameters(template: Template, scope: Scope, max_count: int, viability: Viability) -> Template:
    """Return the template with up to ``max_count`` parameters from this scope, and the reasons for the others."""
    hypers = free_hypers(template)

    def add(template: Template, name: str, candidates: Iterable[Template], needs_test: bool = True) -> Template:
        if len(template.extra_parameters) >= max_count:
            return template.with_fixed(name, TOO_MANY)
        return viability.choose(template, name, candidates) if needs_test else next(iter(candidates))

    if scope >= Scope.MAIN_CONSTANTS:
        for constant in _main_constants(template):
            candidates = _candidates_for_constant(template, constant, hypers)
            # Without hyper-parameters there are no ties, and so nothing to choose.
            template = add(template, constant.parameter.name, candidates, needs_test=bool(hypers))

    if scope >= Scope.ALL_CONSTANTS:
        for constant in _other_constants(template):
            is_growth_factor = not constant.values.keys().isdisjoint(GROWTHS)
            would_be_third = len(template.extra_parameters) >= MAX_PARAMETERS - 1  # that takes minutes
            if is_growth_factor and (template.for_lemmas or would_be_third):
                template = template.with_fixed(constant.parameter.name, LEFT_TO_LEMMAS)
                continue
            untied = {name: value for name, value in hypers.items() if name not in constant.values}
            template = add(template, constant.parameter.name, _candidates_for_constant(template, constant, untied))

    if scope is Scope.HYPER_PARAMETERS:
        for name in hypers:
            if name not in template.values:  # it has not been tied to a constant
                template = add(template, name, _candidates_for_hyper(template, name))
        for step in _other_step_sizes(template):
            template = add(template, step.name, [template.with_parameter(step, {step.name: step.symbol})])
    return template
