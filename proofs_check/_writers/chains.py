"""Rational certificates of chained potentials, one link a step: :func:`certify_chain`.

The *link* of step k is ``gain_k + V_(k+1) <= V_k``, where the gain is what the step adds to the measure.  V_0 is tau
times the initial condition and V_N is 0, so the links add up to ``measure <= tau * initial``.  The other potentials V_k
are quadratic in *features* of the state, such as x - x* and gradients, plus function gaps.

``_Traced`` writes each distinct step in exact coordinates.  One solve in more digits, or in doubles for long chains
with compression, proposes the potentials and the multipliers of every link.  They are rounded to fractions,
``Link.settled`` makes the function values cancel, and :mod:`verify_rates.proofs_check.chain_checker` decides.
"""

import contextlib
from collections.abc import Iterator, Mapping
from dataclasses import dataclass, replace
from fractions import Fraction
from functools import cached_property
from typing import Any, NamedTuple

import numpy as np

from verify_rates.errors import Unsupported, UsageError
from verify_rates.proofs_check._writers.coordinates import Tracing, form, vector
from verify_rates.proofs_check._writers.lyapunov import read_features, told
from verify_rates.proofs_check._writers.multipliers import INFLATION, Name, _fraction, _inequalities
from verify_rates.proofs_check._writers.rational_multipliers import Rows, places, rounded
from verify_rates.proofs_check._writers.retracing import (
    UNREADABLE,
    OtherMethod,
    _named_as_in,
    also_in_earlier_readings,
)
from verify_rates.proofs_check._writers.trace import _name, _text, arguments, in_fractions, problems, read_number
from verify_rates.proofs_check.chain_checker import FORMAT, Potential, Step, check_chain
from verify_rates.proofs_check.chain_checker import Features as StepFeatures
from verify_rates.proofs_check.checker import Refused, Sum, seal
from verify_rates.solvers._hyper.client_optimiser import for_client
from verify_rates.solvers._tracing.horizon import within_its_steps
from verify_rates.solvers.compressors._two_way import ONLY_ONE
from verify_rates.solvers.measures import get_measure
from verify_rates.solvers.method import Method, get_method
from verify_rates.solvers.words import UNBIASED
from verify_rates.theory._sdp.precise.chain_solver import solve
from verify_rates.theory._sdp.rows import RowKind, as_row
from verify_rates.theory._symbolic.interpreters.separate_workers import Apart
from verify_rates.theory._symbolic.interpreters.steps import Take, at_exact, field_units
from verify_rates.theory._symbolic.reachable.features import Features
from verify_rates.theory._symbolic.reachable.invariants import Start
from verify_rates.theory._symbolic.vectors.algebra import Form, exact, typed
from verify_rates.theory._symbolic.vectors.records import PlainData, State
from verify_rates.theory._worst_case.links import distinct_steps, initial_measure
from verify_rates.theory._worst_case.potentials import chain_of, chain_question, potential_of
from verify_rates.theory._worst_case.question import WorstCaseQuestion

CLASS = "smooth_strongly_convex"
MAX_STEPS_IN_MORE_DIGITS = 30  # where links have messages; beyond it doubles come first, which are four times as quick
POTENTIAL_BITS = 104  # binary places of the coefficients of potentials
NO_CHAIN = "no chain of potentials was found"
CHECKER_NAMES = {RowKind.INTERPOLATION: "pair", RowKind.COMPRESSOR: "contraction"}

Units = tuple[list[float], list[float], list[float]]  # the sizes of a step's means, deviations and values


class _Proposal(NamedTuple):
    """The factor tau, the potentials between the links, and the multipliers of every link before they are balanced."""

    tau: Fraction
    potentials: list[Potential]
    multipliers: list[dict[Name, Fraction]]


@within_its_steps
def certify_chain(
    method: str | Method, hyper: dict[str, Any], *, steps: int, inflate: Any = INFLATION, **problem: Any
) -> dict[str, Any]:
    """An accepted certificate of a bound after many steps, from chained potentials; its size grows linearly in N.

    Guarantee: what it states holds in exact arithmetic:
    the bound of :func:`verify_rates.potential`, times ``1 + inflate`` at most.

    Parameters
    ----------
    method, hyper, steps, problem : as for :func:`verify_rates.potential`.
    inflate : by how much more is proved, relatively: room for rounding, which the links share.

    Returns
    -------
    The certificate, as a dictionary that can be saved as JSON.  ``verify-rates check-certificate FILE`` checks it
    again.  Its key "rate" is the proved bound, as a fraction.

    Raises
    ------
    Refused where no chain was found or a link has no rational multipliers; UsageError and Unsupported as there.

    Examples
    --------
    >>> from fractions import Fraction
    >>> import verify_rates as vr
    >>> chain = vr.certify_chain("gd", {"gamma": 1}, steps=12, n=1)
    >>> round(float(Fraction(chain["rate"])), 6)  # 1/(4 N + 2)
    0.02
    """
    question = _question_of(method, typed(hyper), steps=steps, **typed(problem))
    room = _fraction("inflate", inflate)
    if room <= 0:
        raise UsageError(f"inflate must be positive, not {inflate}: rounded multipliers need room.")
    traced = _Traced(question, chain_of(question).features)
    distinct, numbers = distinct_steps(traced.in_fractions)
    statements, units = zip(*map(traced.step, distinct), strict=True)
    stated: PlainData = {"format": FORMAT, **traced.common(), "statements": list(statements)}
    distinct_links = [Link(Step(stated, step), sizes) for step, sizes in zip(statements, units, strict=True)]
    links = [distinct_links[number] for number in numbers]
    limit = exact(question.initial_value)
    if question.steps > MAX_STEPS_IN_MORE_DIGITS and links[-1].step.messages and room >= INFLATION:
        with contextlib.suppress(Refused):
            return _sealed(stated, links, numbers, _in_doubles(traced.in_fractions, room), limit)
    return _sealed(stated, links, numbers, in_more_digits(links, room), limit)


def _question_of(method: str | Method, hyper: Mapping[str, object], **problem: Any) -> WorstCaseQuestion:
    """The question of a chain; Unsupported where its certificate has no place for an assumption."""
    question = chain_question(method, hyper, **problem)
    setting = question.setting
    if setting.others:
        raise Unsupported("a certificate of a chain for a sum; use certify, or worst-case with --certificate")
    if setting.functions.name != CLASS or setting.mu == setting.L:
        raise Unsupported(f"a certificate of a chain in {setting.functions.name!r}: it needs {CLASS} with mu < L")
    if setting.downlink:
        raise UsageError(ONLY_ONE)
    if setting.omega is not None:
        raise Unsupported(UNBIASED)
    bounds_gradients = setting.G2 is not None or setting.zeta2_sup is not None
    if setting.random or setting.groups or setting.apart or bounds_gradients or question.start != Start.STANDARD:
        raise Unsupported("a certificate of a chain with an assumption that potential does not take; use certify")
    return question


def in_more_digits(links: list[Link], room: Fraction) -> _Proposal:
    """Solve for the factor, the potentials and the multipliers.  The result is the same on every machine."""
    point = solve([link.part for link in links], float(room) / 4, proof=True)
    if not point.ok:
        raise Refused(NO_CHAIN)
    potentials = []
    for link, weights in zip(links[1:], point.V, strict=True):
        assert link.step.before is not None
        potentials.append(_shaped(link.step.before, [rounded(weight, POTENTIAL_BITS) for weight in weights]))
    by_link = zip(links, point.lam, point.nu, point.S, strict=True)
    multipliers = [link.rows.multipliers(lam, nu, places(S)) for link, lam, nu, S in by_link]
    return _Proposal(Fraction(point.dual) * (1 + room / 2), potentials, multipliers)


def _in_doubles(question: WorstCaseQuestion, room: Fraction) -> _Proposal:
    """Take the potentials from :func:`verify_rates.potential` instead.  Its links keep a margin."""
    chain = potential_of(replace(question, initial_value=1))
    if not chain.multipliers:
        raise Refused(NO_CHAIN)

    def triangle(P: np.ndarray) -> list[list[Fraction]]:
        return [list(map(Fraction, row[: i + 1])) for i, row in enumerate(P.tolist())]

    def for_the_checker(multipliers: dict[str, float]) -> dict[Name, Fraction]:
        positive = {as_row(label): weight for label, weight in multipliers.items() if weight > 0}
        return {(CHECKER_NAMES[row.kind], *row.points): Fraction(weight) for row, weight in positive.items()}

    potentials = [
        Potential(triangle(V.P_mean), triangle(V.P_dev), list(map(Fraction, V.gaps.values()))) for V in chain.potentials
    ]
    return _Proposal(Fraction(chain.upper) * (1 + room / 2), potentials, list(map(for_the_checker, chain.multipliers)))


def _sealed(
    stated: PlainData, links: list[Link], numbers: list[int], proposal: _Proposal, initial_value: Fraction
) -> PlainData:
    """The certificate, accepted by the checker.  ``numbers`` holds the place of every link's statement."""
    potentials = [None, *proposal.potentials, None]
    written_links = []
    for k, link in enumerate(links):
        multipliers = link.settled(proposal.tau, potentials[k], potentials[k + 1], proposal.multipliers[k])
        rows = [[*name, str(weight)] for name, weight in multipliers.items() if weight]
        written_links.append([numbers[k], rows])
    certificate = stated | {
        "potentials": list(map(_written, proposal.potentials)),
        "links": written_links,
        "rate": str(proposal.tau * initial_value),
    }
    certificate["sha256"] = seal(certificate)
    check_chain(certificate)
    return certificate


def _written(potential: Potential) -> list[object]:
    means = [list(map(str, row)) for row in potential.means]
    deviations = [list(map(str, row)) for row in potential.deviations]
    return [means, deviations, list(map(str, potential.gaps))]


class Link:
    """One step's sums, as a part of the program of the whole chain."""

    def __init__(self, step: Step, units: Units) -> None:
        self.step = step
        gain = self._zero()
        gain.form(1, step.gain)
        start = None
        if step.start is not None:
            start = self._zero()
            start.form(1, step.start)
        before = list(self._terms(step.before))
        after = list(self._terms(step.after))
        self.rows = Rows(_inequalities(step), [gain, *([start] if start else []), *before, *after], units)
        self.part = self.rows.part(self.rows.row(gain), start, before, after)

    def _zero(self) -> Sum:
        return Sum(self.step.sizes, self.step.values)

    def _terms(self, features: StepFeatures | None) -> Iterator[Sum]:
        """The term that belongs to each coefficient of a potential."""
        if features is None:
            return
        means, deviations, gaps = features
        count = sum(len(side) * (len(side) + 1) // 2 for side in (means, deviations)) + len(gaps)
        for j in range(count):
            term = self._zero()
            self.step.potential(term, 1, _shaped(features, [Fraction(i == j) for i in range(count)]), features)
            yield term

    def settled(
        self, tau: Fraction, before: Potential | None, after: Potential | None, proposed: Mapping[Name, Fraction]
    ) -> dict[Name, Fraction]:
        """The link's multipliers between two potentials."""
        goal = self._zero()
        if before is None:
            assert self.step.start is not None
            goal.form(tau, self.step.start)
        else:
            self.step.potential(goal, 1, before, self.step.before)
        if after is not None:
            self.step.potential(goal, -1, after, self.step.after)
        goal.form(-1, self.step.gain)
        return self.rows.balanced(goal, {name: proposed.get(name, Fraction(0)) for name in self.rows.rows})


def _shaped(features: StepFeatures, coefficients: list[Fraction]) -> Potential:
    """Coefficients as lower triangles of the matrices of means and of deviations, and weights of the gaps."""
    remaining = iter(coefficients)

    def triangle(order: int) -> list[list[Fraction]]:
        return [[next(remaining) for _ in range(i + 1)] for i in range(order)]

    means, deviations, _ = features
    return Potential(triangle(len(means)), triangle(len(deviations)), list(remaining))


@also_in_earlier_readings
def confirm_chain(made: Mapping[str, Any], method: str | Method | None = None, **problem: Any) -> str:
    """Check a chain, and trace the method again to see that the chain describes it.  Returns the proved sentence.

    Parameters
    ----------
    made : a chain.
    method : by default the one that the chain names.
    problem : measure and initial where they are functions.

    Errors: Refused where the chain proves nothing or is not of that method.
    """
    sentence = check_chain(made)
    try:
        question = _stated_question(made, method, problem)
        traced = _Traced(question, read_features(made["features"], question.method))
        common = _named_as_in(made, traced.common())
        distinct, numbers = distinct_steps(traced.in_fractions)
        statements = [statement for statement, _ in map(traced.step, distinct)]
    except UNREADABLE as error:
        raise Refused(f"the method it names cannot be traced again: {error}") from None
    name = question.method.name
    for field, value in common.items():
        if made[field] != value:
            raise OtherMethod(f"its {field} is not that of {name}")
    if any(statement not in statements for statement in made["statements"]):
        raise OtherMethod(f"its statements is not that of {name}")
    # A stored chain may write equal steps apart.
    if [made["statements"][number] for number, _ in made["links"]] != [statements[number] for number in numbers]:
        raise OtherMethod(f"its links are not the steps of {name}")
    return sentence


def _stated_question(chain: Mapping[str, Any], method: str | Method | None, functions: PlainData) -> WorstCaseQuestion:
    """The question that a chain describes, with the caller's method and measures where they are given."""
    about = chain["about"]
    hyper = {name: read_number(value) for name, value in about["hyper"].items()}
    problem = arguments(chain) | {name: about[name] for name in ("initial", "measure", "take")}
    problem |= {"steps": int(about["steps"]), "initial_value": Fraction(about["initial_value"])}
    return _question_of(for_client(get_method(method or about["method"]), hyper), hyper, **problem | functions)


@dataclass(frozen=True)
class _Traced:
    """The steps of a method in coordinates.  The first starts as a run does, and the others start from any state."""

    question: WorstCaseQuestion
    features: Features

    @cached_property
    def in_fractions(self) -> WorstCaseQuestion:
        """The question with every schedule as a list of fractions."""
        return replace(self.question, hyper=in_fractions(self.question.hyper, self.question.steps))

    def common(self) -> PlainData:
        """The fields that all links share."""
        question = self.in_fractions
        about = {
            "method": question.method.name,
            "hyper": {name: _text(value) for name, value in question.hyper._asdict().items()},
            "steps": str(question.steps),
            "measure": _name(question.measure),
            "initial": _name(question.initial),
            "initial_value": str(exact(question.initial_value)),
            "take": str(question.take),
        }
        return {"about": about, **problems(question.setting), "features": told(self.features)}

    def step(self, t: int) -> tuple[PlainData, Units]:
        """The statement of step t, and the sizes of its unknowns."""
        question = self.in_fractions
        method = question.method
        measure = get_measure(question.measure)
        hyper = at_exact(question.hyper, t)
        is_last = t == question.steps - 1
        world = Tracing(question.setting, True)
        if t:
            state = world.free_start(method, question.hyper, field_units(method, question.hyper, question.setting, 1))
        else:
            state = world.start(method, question.hyper)
        before = self._features_of(state, world) if t else None
        initial = None if t else form(initial_measure(question)(state, world, hyper))
        gain = measure(state, world, hyper) / question.steps if question.take == Take.MEAN else Form()

        state = method.step(state, world, hyper, t)
        if world.restricted:
            raise Unsupported("a certificate of a chain with free, require or part; use certify")
        if world.tosses:
            raise Unsupported(
                "a certificate of a chain with 'chance': both branches of a coin are read for one step only"
            )
        if is_last and question.take == Take.LAST:
            gain = measure(state, world, hyper)
        after = None if is_last else self._features_of(state, world)
        statement = {"before": before, "after": after, "initial": initial, "gain": form(gain)}
        return statement | world.collected(), world.units

    def _features_of(self, state: State, world: Tracing) -> list[object]:
        means, deviations = (
            [vector(v.each[0] if isinstance(v, Apart) else v) for v in side.values()]
            for side in self.features.parts(state, world)
        )
        return [means, deviations, [form(gap) for gap in self.features.gaps(state, world).values()]]
