"""The search for the Lyapunov function V with the least q in ``V(after a round) <= q V(before)``, and its answer.

A candidate is ``V = sum_ij P_ij <phi_i, phi_j> + sum_k p_k (f(x_k) - f*)``.  The *features* phi are the fields of the
state, the mixed fields, and the gradients at the iterates, each less its value at the fixed point.  In a sum of
functions, the gradients and values are those that the next step asks for.  Means and deviations over the workers have
their own P.  For gradient descent with gamma = 1/L, ``V = |x - x*|^2`` gives ``q = (1 - mu/L)^2``.

``best_contraction`` hands a round of many local steps to ``../long_rounds/``,
which proves a *chain* of one inequality for
each step.  Any other round must leave the fixed point in place (``contraction_of``).  ``_narrowest`` takes a lower
bound from quadratics, and an upper bound from ``proved_factor.py``.  The answer carries a :class:`Rate` where the
prover of rates proves the factor in fractions.  Otherwise a worst case in doubles has verified it.
"""

import math
import time
from collections.abc import Iterator
from dataclasses import dataclass, field, fields, replace
from functools import cached_property
from typing import Any, Self

import numpy as np

from verify_rates._support.lazy_imports import later
from verify_rates.theory._lyapunov.answers import LyapunovAnswer, Status
from verify_rates.theory._lyapunov.long_rounds.long_bounds import LongBounds
from verify_rates.theory._lyapunov.long_rounds.long_contraction import LongContraction, long_contraction
from verify_rates.theory._lyapunov.noiseless.proved_factor import proved_factor
from verify_rates.theory._lyapunov.numerical.lower_bounds import slowest_of_quadratics
from verify_rates.theory._lyapunov.numerical.programs import (
    MAX_ROUND_STEPS,
    Round,
    features_of,
    pose,
)
from verify_rates.theory._lyapunov.numerical.verified_contraction import narrowest
from verify_rates.theory._lyapunov.proof.rate_program import Take
from verify_rates.theory._lyapunov.rate_answer import rate_of
from verify_rates.theory._lyapunov.rate_result import Rate
from verify_rates.theory._lyapunov.rounds.rounding import at_least
from verify_rates.theory._notation.result_base import interval
from verify_rates.theory._sdp.verified_bounds import ROUNDING
from verify_rates.theory._symbolic.assumptions.record import Key
from verify_rates.theory._symbolic.assumptions.statement import Statement
from verify_rates.theory._symbolic.interpreters.steps import run
from verify_rates.theory._symbolic.interpreters.worlds import world_of
from verify_rates.theory._symbolic.reachable.features import Lyapunov
from verify_rates.theory._symbolic.reachable.invariants import Reach
from verify_rates.theory._symbolic.vectors.hints import Hint
from verify_rates.theory._typeset.text import Latex
from verify_rates.theory._typeset.theorems import contraction_theorem, require_bound
from verify_rates.theory._worst_case.question import WorstCaseQuestion
from verify_rates.theory._worst_case.result import WorstCase

with later():
    from verify_rates.theory._closed_forms.formula import Ends, Formula, formula_of


ROUGH_ACCURACY = 1e-3  # of a worst case that only has to be finite


@dataclass(frozen=True)
class Contraction(LyapunovAnswer):
    """The best contraction factor of a Lyapunov function per communication round, between two ends.

    If a coin ends the rounds, it is the factor of one step, in expectation.

    Attributes
    ----------
    lower, upper : ``V(after) <= upper V(before)`` on every instance.
        No V over the same features contracts faster than ``lower``.
    rigorous : both ends were verified, as in :class:`WorstCase`.  ``upper`` always is.
    status : "solved" (the factor may be 1 or more, see ``contracts``), "at rest" (one round ends at x*), "no fixed
        point" (a round moves the state away from x*), "no V" (no V has a finite factor), "not verified" (a V was found,
        but not proved), or "failed".
    lyapunov : V as data, and as a measure; None where there is none.
    check : the worst case of one round with V before at most 1 and V after maximised; its instance replays.
    why : what the ends rest on.
    rate : the bound on the distance of x that V proves, with its proof in fractions.
        None if a worst case or a chain verified ``upper``.
    checked : the independent checker has accepted ``upper``.  If not, the text and the plain data say so.
    """

    lower: float
    upper: float
    rigorous: bool
    status: str
    why: str
    lyapunov: Lyapunov | None
    check: WorstCase | None = field(repr=False)
    seconds: float
    statement: dict[str, Any]
    rate: Rate | None = field(default=None, repr=False, compare=False)
    checked: bool = False

    def __float__(self) -> float:
        raise TypeError("a contraction is an interval, not a number: use .upper (proved by .lyapunov) or .lower.")

    @property
    def contracts(self) -> bool:
        """Whether the factor is proved to be below 1."""
        return self.ok and self.upper < 1

    @property
    def _bound_line(self) -> str:
        """The interval of the factor."""
        statement = Statement(self.statement)
        subject = "contraction" if self.upper < 1 else "no contraction is proved: factor"
        expectation = ", in expectation," if statement.draws else ""
        return f"{subject} {statement.period}{expectation} in {interval(self.lower, self.upper)}"

    def _lines(self) -> Iterator[str]:
        yield from self._assumptions()
        yield f"{'verified' if self.rigorous else 'upper bound verified'}: {self.why}"

    def latex(self) -> Latex:
        """The update rule, the assumptions and the factor, as a theorem.  A notebook shows it typeset."""
        require_bound(self.ok, self)
        return Latex.of(contraction_theorem(Statement(self.statement), self.lower, self.upper, self.checked))

    def formula(self, seconds: float | None = None) -> Formula:
        """The factor as a formula, proved in a region or conjectured.  The search gets 30 ``seconds`` of work."""
        require_bound(self.ok, self)
        return formula_of(Statement(self.statement), Ends(self.lower, self.upper), seconds)


def best_contraction(question: WorstCaseQuestion, ahead: int | None, n: int | str, began: float) -> Contraction:
    """By a chain for a long round, and otherwise in fractions where that succeeds.  ``began`` is when it was asked."""
    if search := long_contraction(question, ahead):
        answer = _finished(_of_long_round(search), began, n)
        return ChainedContraction.of(answer, search) if answer.ok else answer
    one_round = Round.of(question, ahead)
    answer = _finished(contraction_of(one_round, in_fractions=True), began, n)
    return _ProvedContraction._without_check(answer, question=question) if answer.rate else answer


def _finished(answer: Contraction, began: float, n: int | str) -> Contraction:
    return replace(answer, seconds=time.perf_counter() - began, statement=answer.statement | {"n": n})


class _CheckedWhenRead(Contraction):
    """A contraction with a proof in fractions.  It needs no ``check``, which is solved only when it is read."""

    question: WorstCaseQuestion

    @classmethod
    def _without_check(cls, answer: Contraction, **more: object) -> Self:
        proved = cls(**vars(answer))
        del vars(proved)["check"]
        vars(proved).update(more)
        return proved

    @cached_property
    def check(self) -> WorstCase | None:
        """The worst case of the whole round; None where the round is too long for it."""
        if self.question.steps > MAX_ROUND_STEPS:
            return None
        return Round.of(self.question).worst_case(initial=self.lyapunov, measure=self.lyapunov)


class _ProvedContraction(_CheckedWhenRead):
    """The view of a rate."""

    def __reduce__(self) -> tuple[type[Contraction], tuple[object, ...]]:
        """If the user's method cannot be pickled, a copy has the check instead of the rate."""
        return Contraction, tuple(None if one.name == "rate" else getattr(self, one.name) for one in fields(self))


class ChainedContraction(_CheckedWhenRead):
    """The contraction of a long round.  A chain of storages proves it, and its ``check`` takes long."""

    search: LongContraction

    @classmethod
    def of(cls, answer: Contraction, search: LongContraction) -> ChainedContraction:
        """The same answer, with its search."""
        return cls._without_check(answer, question=search.question, search=search)

    def to_dict(self) -> dict:
        """Plain data, without the check."""
        answer = {name: value for name, value in vars(self).items() if name not in ("question", "search")}
        unchecked: dict = answer | {"check": None}
        return Contraction(**unchecked).to_dict()


def _of_long_round(search: LongContraction) -> Contraction:
    statement = Round(search.question, Reach([], {}), ahead=0).statement
    lower = search.quadratics.state_factor
    if search.proof is None:
        why = "the search found no V with a finite factor. This proves neither convergence nor divergence."
        if lower > 1:
            why = f"none can contract, because on quadratics the state's square grows by the factor {lower:.6g}."
        return replace(_without_ends(Status.NO_V, why), statement=statement)
    upper = at_least(search.proof.factor)
    rate = rate_of_chain(search)
    if rate and not rate.ok:
        return replace(_without_ends(Status.NOT_VERIFIED, rate.why), statement=statement)
    why = (
        "one inequality for each step of the round proves the upper bound in fractions, and V bounds ||x - x*||^2; "
        "quadratics reach the lower"
    )
    if lower < 1 <= upper:
        why += "; an upper bound above 1 does not show divergence"
    V = search.lyapunov(search.proof)
    return Contraction(lower, upper, True, Status.SOLVED, why, V, None, 0.0, statement, checked=_is_checked(rate))


def rate_of_chain(search: LongContraction) -> Rate | None:
    """The bound on the distance that a chain proves.  None where no certificate can state it."""
    if not (search.proof and search.proof.factor < 1) or search.any_minimisers:
        return None
    return rate_of(LongBounds(search.round, Take.LAST), {}, [search.proof])


def _is_checked(rate: Rate | None) -> bool:
    return rate is not None and rate.checked


def contraction_of(one_round: Round, in_fractions: bool = False) -> Contraction:
    """The contraction of a checked question.  It is verified numerically, unless a proof in fractions is sought."""
    if one_round.reached.rests:
        answer = _with_model(one_round, _narrowest(one_round, in_fractions))
    else:
        answer = _without_ends(Status.NO_FIXED_POINT, moved_from_rest(one_round))
    return replace(answer, statement=one_round.statement | answer.statement)


def _without_ends(status: Status, why: str) -> Contraction:
    return Contraction(-math.inf, math.inf, False, status, why, None, None, seconds=0.0, statement={})


def _with_model(one_round: Round, answer: Contraction) -> Contraction:
    """Say where the rate is not that of the model x.

    In a splitting method V need not contain x, and x may rest beside x*.
    """
    V = answer.lyapunov
    if not answer.ok or V is None or "x" not in one_round.question.method.kinds:
        return answer
    if answer.rate or "x" in V.features.evaluated:
        return answer
    if one_round.worst_case(initial=V, measure="distance", accuracy=ROUGH_ACCURACY).ok:
        return answer
    why = f"{answer.why}; V does not bound the distance of x to x*"
    return replace(answer, why=why, statement=answer.statement | {Key.BOUNDS_X: False})


def _narrowest(one_round: Round, in_fractions: bool) -> Contraction:
    posed = pose(one_round)
    if np.abs(posed.after).max(initial=0.0) <= ROUNDING * np.abs(posed.before).max():
        any_V = posed.lyapunov(np.ones(len(posed.before)))
        why = "one round ends at x* on every instance"
        return Contraction(0.0, 0.0, True, Status.AT_REST, why, any_V, None, 0.0, {"control": posed.control})
    on_quadratics, slowest = slowest_of_quadratics(one_round, hidden=True)
    if in_fractions:
        attempt, rate = proved_factor(one_round, posed, on_quadratics)
    else:
        attempt, rate = narrowest(one_round, posed, on_quadratics), None
    status, why, control, V, check, lower, upper = attempt
    statement: dict[str, object] = {"control": control}
    if slowest and lower == on_quadratics:
        statement["slowest quadratic"] = slowest
    return Contraction(
        lower, upper, math.isfinite(lower), status, why, V, check, 0.0, statement, rate, _is_checked(rate)
    )


def moved_from_rest(asked: Round) -> str:
    """Say which features a round from x* moves."""
    method = asked.question.method
    hyper = asked.question.hyper
    setting = asked.question.setting
    world = world_of(setting)
    at_rest = asked.reached.resting(world, method, hyper)
    end = run(method, hyper, world, at_rest, max(1, int(method.rounds(hyper))))[-1]
    moved = [name for part in features_of(asked).parts(end, world) for name, v in part.items() if v.mean or v.dev]
    why = (
        f"a round that begins at x* can end elsewhere ({', '.join(dict.fromkeys(moved))} need not be 0), so no linear "
        "rate to x* is proved. The method may still converge to a point near x*; "
        "a worst case bounds its error after N steps."
    )
    minimisers_differ = setting.n != 1 and setting.zeta2_star is None
    return f"{why} {Hint.NEIGHBOURHOOD}" if minimisers_differ else why
