"""Property tests of bounds with Hypothesis: problems of a class, points of a claim,
and assertions that show the shrunk case.
"""

from collections.abc import Callable, Mapping
from contextlib import suppress
from dataclasses import dataclass, field, replace
from functools import cached_property
from pathlib import Path

import numpy as np

from verify_rates._arguments.theorem_files import read_theorem
from verify_rates._support.calls import public_call
from verify_rates._support.extras import optional
from verify_rates._support.views import Printer
from verify_rates.checks._attacks.default_points import on_faces
from verify_rates.checks._attacks.faces.terms import testable_faces
from verify_rates.checks._attacks.growth.comparison_claims import claim_of_theorem
from verify_rates.checks._attacks.points.arenas import Arena, arenas
from verify_rates.checks._attacks.points.domain import Range
from verify_rates.checks._attacks.worst_cases import with_small_steps
from verify_rates.checks._base.records import Values
from verify_rates.checks._base.verdicts import Check, State, Verdict, no_evidence, outcome, shown
from verify_rates.checks._evidence import SUITES, evidence
from verify_rates.errors import Unsupported, UsageError, found, whole
from verify_rates.problems import get_problem
from verify_rates.problems.base import Problem
from verify_rates.solvers.method import Method, get_method
from verify_rates.theory._lyapunov.state_theorem.answer import RateFormula
from verify_rates.theory._lyapunov.state_theorem.attack import ROOM, STEADY, Attack, Trial
from verify_rates.theory._lyapunov.state_theorem.theorem import Theorem
from verify_rates.theory.claims import Claim, claims

optional("hypothesis", "properties")
import hypothesis  # noqa: E402
from hypothesis import strategies as st  # noqa: E402

__all__ = ["Case", "assert_holds", "cases", "for_all", "problems"]
_CLASSES = ("smooth_strongly_convex", "smooth_convex", "smooth")  # each lies within the next


def for_all(
    *strategies: st.SearchStrategy[object], max_examples: int | None = None, **named: st.SearchStrategy[object]
) -> Callable[[Callable[..., None]], Callable[..., None]]:
    """``hypothesis.given`` without its deadline of 0.2 s, which one semidefinite program can pass.

    It also goes on if many cases lie outside a claim's conditions, or are slow to draw.  All other settings stay.

    Parameters
    ----------
    strategies, named : strategies of Hypothesis, one for each argument of the test.
    max_examples : the number of cases; by default that of Hypothesis, which allows no second ``settings`` on a test.

    Returns
    -------
    A decorator for a test, which then runs on many drawn values.

    Examples
    --------
    >>> from hypothesis import strategies as st
    >>> import verify_rates as vr
    >>> from verify_rates import testing
    >>> @testing.for_all(st.sampled_from([1, 2, 3]))
    ... def test_gradient_descent(N):
    ...     assert vr.worst_case("gd", {"gamma": 1}, steps=N, n=1).upper <= 1 / (4 * N)
    >>> test_gradient_descent()
    """
    patient = (hypothesis.HealthCheck.filter_too_much, hypothesis.HealthCheck.too_slow)
    suppressed = [*hypothesis.settings().suppress_health_check, *patient]
    count = hypothesis.settings().max_examples if max_examples is None else whole(max_examples, "max_examples")
    settings = hypothesis.settings(deadline=None, suppress_health_check=suppressed, max_examples=count)
    return lambda test: settings(hypothesis.given(*strategies, **named)(test))


def problems(
    functions: str = "smooth_strongly_convex", *, most_workers: int = 4, heterogeneous: bool = True, noise: bool = False
) -> st.SearchStrategy[Problem]:
    """Small problems whose workers' functions lie in a class.

    ``problem.constants`` has L_max, mu_min, x_star and the others.

    Parameters
    ----------
    functions : "smooth_strongly_convex" (quadratics and logistic losses), "smooth_convex" (also flat quadratics and
        Huber functions) or "smooth" (also cosines).
    most_workers : the largest number of workers.
    heterogeneous : the workers' functions may differ, in their minimisers or only in their curvatures.
    noise : gradients may carry noise.

    Returns
    -------
    A strategy of Hypothesis that draws problems.

    Examples
    --------
    >>> import hypothesis
    >>> from verify_rates import testing
    >>> problem = hypothesis.find(testing.problems("smooth_convex", most_workers=1), lambda problem: True)
    >>> problem.n, problem.constants.convex
    (1, True)
    """
    width = _CLASSES.index(found(functions, _CLASSES, "class of problems"))
    workers = st.integers(1, whole(most_workers, "most_workers"))
    spread = st.just(0.0) | st.floats(0.01, 3) if heterogeneous else st.just(0.0)
    common = {"seed": st.integers(0, 999), "sigma2": st.just(0.0) | st.floats(0.01, 10) if noise else st.just(0.0)}
    L = st.just(1.0) | st.floats(0.1, 10)
    flat = st.just(0.0) if width else st.nothing()
    ratio = st.just(1.0) | st.floats(0.001, 1) | flat
    shards = st.sampled_from(["copies", "label"] if heterogeneous else ["copies"])
    radius = st.just(1.0) | st.floats(0.01, 30)
    # Loading the data imports modules that draw random numbers, and Hypothesis forbids that inside a strategy.
    get_problem("logistic", samples=24)
    families = [
        st.builds(_quadratic, n=workers, d=st.integers(2, 5), L=L, ratio=ratio, spread=spread, radius=radius, **common),
        st.builds(
            get_problem,
            st.just("logistic"),
            n=workers,
            samples=st.just(24),
            lam=st.floats(0.01, 1),
            shards=shards,
            **common,
        ),
    ]
    if heterogeneous and most_workers > 1:
        # Only where mu is far below L do these workers pull in different directions.
        several, small = st.integers(2, most_workers), st.floats(0.001, 0.05) | flat
        families.append(st.builds(_with_own_axes, n=several, L=L, ratio=small, radius=radius, **common))
    if width:
        names = st.sampled_from(("huber", "one_minus_cos")[:width])
        families.append(st.builds(_shifted, names, n=workers, L=L, centre=radius, spread=spread, **common))
    return st.one_of(families)


def _quadratic(n: int, L: float, ratio: float, spread: float, **options: float) -> Problem:
    return get_problem(
        "quadratic", n=n, L=L, mu=ratio * L, zeta2_star=spread if n > 1 else 0.0, rotate=False, **options
    )


def _with_own_axes(n: int, L: float, ratio: float, **options: float) -> Problem:
    """The workers differ, but share their minimiser.  Each has one coordinate of its own."""
    return get_problem("own_axes_quadratic", n=n, d=n + 2, L=L, mu=ratio * L, **options)


def _shifted(name: str, n: int, spread: float, **options: float) -> Problem:
    return get_problem(name, n=n, shift=spread if n > 1 else 0.0, **options)


@dataclass(frozen=True)
class Case:
    """A point of a claim's domain, and the way in which the claim is measured there."""

    claim: str
    by: str
    values: Mapping[str, object]
    arena: Arena | _FarCorners | _CornersOfTheorem = field(repr=False)
    point: dict[str, object] = field(repr=False)

    def __repr__(self) -> str:
        return f"<{self.claim} at {shown(self.values) or 'extreme parameter values'}, by {self.by}>"

    def _repr_pretty_(self, printer: Printer, cycle: bool) -> None:
        """Without this, Hypothesis prints every field of a failing case."""
        printer.text(repr(self))


def cases(
    claim: str | Path | Claim | RateFormula | Theorem, method: str | Method | None = None
) -> st.SearchStrategy[Case]:
    """Points that meet the conditions of a claim, or of a proved theorem.

    They are those that an attack searches.  The first case is a search at extreme parameter values and for each
    source of error, with which ``check`` tests a claim that lists no points.

    Parameters
    ----------
    claim : a claim, its id, a theorem from ``rate(...).formula()``, or the ``.json`` file of its certificate.
    method : for a theorem, a changed step that should still obey it; by default the step that it was proved for.

    Returns
    -------
    A strategy of Hypothesis that draws cases for :func:`assert_holds`.

    Examples
    --------
    >>> import hypothesis
    >>> from verify_rates import testing
    >>> import verify_rates as vr
    >>> claim = vr.Claim("descent", "A short step does not raise the gap.", source="derived", method="gd",
    ...                  measure="function_gap", initial="function_gap", bound="V0", when=("gamma <= 1/L", "N <= 2"),
    ...                  grid=vr.product(L=1, gamma=1, N=1))
    >>> case = hypothesis.find(testing.cases(claim), lambda case: "N" in case.values)
    >>> case.claim, case.values["N"] <= 2
    ('descent', True)
    """
    if not isinstance(claim, str | Claim) or (isinstance(claim, str) and claim.lower().endswith(".json")):
        return _cases_of_theorem(read_theorem(claim), method)
    if method is not None:
        raise UsageError("a claim names its own method; method= is for a theorem from formula().")
    if isinstance(claim, str):
        claim = claims()[found(claim, claims(), "claim")]
    return _cases_of_claim(claim, _FarCorners(claim))


def _cases_of_theorem(theorem: Theorem, method: str | Method | None) -> st.SearchStrategy[Case]:
    method = theorem.method if method is None else get_method(method)
    if set(method.hyper._fields) != set(theorem.hyper):
        raise UsageError(f"{method.name} must have the hyper-parameters of the theorem: {', '.join(theorem.hyper)}.")
    corners = _CornersOfTheorem([replace(attack, method=method) for attack in theorem._attacks(())])
    with suppress(Unsupported, UsageError):  # a claim lacks some assumptions, and reserves some names
        claim = claim_of_theorem(theorem, method)
        return _cases_of_claim(claim, replace(corners, of_claim=_FarCorners(claim)))
    if not corners.applies:
        raise UsageError(f"no case of this theorem can be built for {method.name}; state the bound as a vr.Claim.")
    return st.just(Case(f"{theorem.method.name}.bound", corners.name, {}, corners, {}))


def _cases_of_claim(claim: Claim, corners: _FarCorners | _CornersOfTheorem) -> st.SearchStrategy[Case]:
    name = claim.id
    ways = arenas(claim)
    if not (ways or corners.applies):
        raise UsageError(f"claim {name} has no parameter that could vary; give it a bound, or a domain.")

    def within(arena: Arena) -> st.SearchStrategy[Case]:
        domain = arena.domain
        if claim.chooses_points:  # a condition may move a drawn step size below its usual range
            domain = replace(domain, ranges=with_small_steps(domain.ranges, claim))
        drawn = st.fixed_dictionaries({letter: _values(values) for letter, values in arena.domain.ranges.items()})
        points = drawn.map(lambda point: domain.admitted(point, np.random.default_rng(0))).filter(domain.has)
        return points.map(lambda point: Case(name, arena.name, domain.actual(point), arena, point))

    first = [st.just(Case(name, corners.name, {}, corners, {}))] * corners.applies
    return st.one_of([*first, *map(within, ways)])


class _FarCorners:
    """One case that is a search itself.  It runs once."""

    name = "a search on parabolas"

    def __init__(self, claim: Claim) -> None:
        self.claim = claim

    @property
    def applies(self) -> bool:
        claim = self.claim
        return not (claim.check or claim.not_checkable or claim.free) and bool(testable_faces(claim))

    @cached_property
    def _check(self) -> Check:
        claim = self.claim
        checks = evidence(claim, SUITES["quick"]) if claim.unknown_constants else on_faces(claim, 0)
        return next(iter(checks), no_evidence(self.name, claim, {}, State.NOT_APPLICABLE, "no point was admitted"))

    def scout(self, point: Values) -> Check:
        return self._check

    confirm = scout


@dataclass(frozen=True)
class _CornersOfTheorem:
    """The exact expected error on parabolas at the ends of a theorem's ranges, and then the search of its claim."""

    attacks: list[Attack]
    of_claim: _FarCorners | None = None
    name = _FarCorners.name

    @cached_property
    def _worst(self) -> Trial | None:
        trials = (trial for attack in self.attacks for trial in attack.everywhere())
        return max(trials, key=lambda trial: trial.ratio, default=None)

    @property
    def applies(self) -> bool:
        return bool((self.of_claim and self.of_claim.applies) or self._worst)

    def scout(self, point: Values) -> Check:
        __tracebackhide__ = True
        worst = self._worst
        if worst and worst.ratio > 1 + STEADY:
            factor = f"at least {ROOM}" if worst.ratio > ROOM else f"{worst.ratio:.4g}"  # its peak may come after k
            raise AssertionError(f"the theorem fails on {worst}: the error is {factor} times its bound.")
        if self.of_claim and self.of_claim.applies:
            return self.of_claim.scout(point)
        assert worst is not None
        return Check(self.name, dict(worst.point), 1.0, worst.ratio, np.inf, rtol=STEADY)

    confirm = scout


def _values(values: Range) -> st.SearchStrategy[object]:
    if values.choices:
        return st.sampled_from(values.choices)
    if values.whole:
        return st.integers(int(values.low), int(values.high))
    return st.sampled_from(values.marks) | st.floats(0, 1, exclude_max=True).map(values.at)


@public_call()
def assert_holds(case: Case) -> None:
    """Raise an AssertionError if the claim is refuted at this case.  A case that decides nothing is not counted.

    Parameters
    ----------
    case : a case that :func:`cases` has drawn.

    Returns
    -------
    None, if the claim is not refuted.

    Examples
    --------
    >>> import hypothesis
    >>> from verify_rates import testing
    >>> import verify_rates as vr
    >>> claim = vr.Claim("descent", "A short step does not raise the gap.", source="derived", method="gd",
    ...                  measure="function_gap", initial="function_gap", bound="V0", when=("gamma <= 1/L", "N <= 2"),
    ...                  grid=vr.product(L=1, gamma=1, N=1))
    >>> @hypothesis.settings(max_examples=3, deadline=None, derandomize=True,
    ...                      suppress_health_check=[hypothesis.HealthCheck.too_slow])
    ... @hypothesis.given(testing.cases(claim))
    ... def test_the_claim(case):
    ...     testing.assert_holds(case)
    >>> test_the_claim()
    """
    __tracebackhide__ = True
    check = case.arena.scout(case.point)
    if outcome(check) in (Verdict.REFUTED, Verdict.INCONCLUSIVE):
        check = case.arena.confirm(case.point)
    if outcome(check) is Verdict.REFUTED:
        against = "" if check.bound is None else f": {check.lower:.6g} against the bound {check.bound:.6g}"
        raise AssertionError(f"claim {case.claim} fails at {shown(case.values) or check.where}, by {case.by}{against}.")
    if check.state is State.BROKEN:
        raise UsageError(f"claim {case.claim} cannot be checked as it is written: {check.reason}")
    hypothesis.assume(check.state is State.OK and outcome(check) is not Verdict.INCONCLUSIVE)
