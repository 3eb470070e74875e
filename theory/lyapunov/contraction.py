"""The linear rate of a method, with the Lyapunov function that proves it: :func:`contraction`.

A candidate is ``V = sum_ij P_ij <phi_i, phi_j> + sum_k p_k (f(x_k) - f*)``.  The features phi are the fields of the
state, the mixed fields, and the gradients at the iterates, each less its value at rest.  In a sum, the gradients and
values are those that the next step asks for.  Means and deviations over the workers have their own P.
"""

from __future__ import annotations

import math
import time
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field, replace
from functools import cached_property
from typing import Any

import numpy as np

from verify_rates.solvers.method import Method
from verify_rates.support.later import later
from verify_rates.theory.letters.told import interval
from verify_rates.theory.lyapunov.answers import LyapunovAnswer, Status
from verify_rates.theory.lyapunov.long.long_contraction import LongContraction, long_contraction
from verify_rates.theory.lyapunov.numerical.descent import (
    Candidate,
    best_candidate,
    bounds_measure,
    margin,
    rough_candidate,
)
from verify_rates.theory.lyapunov.numerical.lower_end import from_instance, slowest_of_quadratics
from verify_rates.theory.lyapunov.numerical.programs import (
    CONTROLS,
    MAX_ROUND_STEPS,
    Posed,
    Round,
    features_of,
    pose,
    question_without_noise,
    round_of,
)
from verify_rates.theory.lyapunov.rounds.rounding import at_least
from verify_rates.theory.sdp.verify import ROUNDING
from verify_rates.theory.symbolic.assumptions._record import Key
from verify_rates.theory.symbolic.assumptions.statement import Statement
from verify_rates.theory.symbolic.interpreters.steps import run
from verify_rates.theory.symbolic.interpreters.worlds import world_of
from verify_rates.theory.symbolic.reachable.features import Lyapunov
from verify_rates.theory.symbolic.reachable.reach import Reach
from verify_rates.theory.symbolic.vectors.hints import Hint
from verify_rates.theory.typeset.text import Latex
from verify_rates.theory.typeset.theorems import contraction_theorem, require_bound
from verify_rates.theory.worst_case.result import WorstCase

with later():
    from verify_rates.theory.formulas.formula import Ends, Formula, formula_of

AGREE = 1e-5  # relative distance of the ends that is enough
FIRM_CONTROL = 1e-2  # a last search keeps V this far from singular; it counts only if it meets the quadratics
ROUGH_ACCURACY = 1e-3  # of a worst case that only has to be finite
CLOSEST_LOWER_END = 2e-7  # relative; an instance gives no closer one, and in a long round none closer than AGREE/2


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
        return Latex.of(contraction_theorem(Statement(self.statement), self.lower, self.upper))

    def formula(self, seconds: float | None = None) -> Formula:
        """The factor in letters, proved in a region or conjectured.  The search takes at most 30 CPU ``seconds``."""
        require_bound(self.ok, self)
        return formula_of(Statement(self.statement), Ends(self.lower, self.upper), seconds)


def contraction(
    method: str | Method,
    hyper: dict[str, Any],
    *,
    functions: str | dict[str, Any] = "smooth_strongly_convex",
    L: Any = 1.0,
    mu: Any = 0.0,
    n: int | str = "any",
    compressor: Any = None,
    d: int | None = None,
    mixing: Any = None,
    zeta2_star: Any = 0.0,
    groups: Any = None,
    objective: Sequence[str] | None = None,
    ahead: int | None = None,
    solver: str = "CLARABEL",
) -> Contraction:
    """The fastest contraction that a quadratic-plus-function-value Lyapunov function proves, per communication round.

    Guarantee
    ---------
    ``upper`` is the verified worst case of one round for ``V = found.lyapunov``.  You can repeat it with
    ``worst_case(..., start="reachable", initial=V, measure=V)``.  It covers every run after
    ``statement["reached after rounds"]`` rounds.
    V bounds the squared gradients at the iterates, less those at x*, with the margin ``statement["control"]``.  In a
    sum it bounds the squared distances to x* of the points that a step asks.
    ``lower`` holds for every such V over the same features.
    Above 20 steps a round, a chain of small inequalities proves ``upper`` to about 1e-4, where it applies.  V then
    bounds the squared distance of x, and ``lower`` comes from quadratics alone.

    Parameters
    ----------
    method, hyper, functions, objective, L, mu, n, compressor, d, mixing, solver : as for :func:`worst_case`;
        hyper-parameters are constant.
    ahead : V may also use the gradients and values that so many next steps ask for,
        up to the first compression or coin.
        The default is 1 for a sum and 0 for one function; the limit is 4.  More steps can prove a better rate.
    zeta2_star : 0 (the workers share a minimiser) or None (arbitrary minimisers).
    groups : kinds of workers with their own L, mu and delta, as for :func:`worst_case`;
        V then weighs every kind by itself.

    Errors
    ------
    UsageError on bad input; Unsupported where a word has no quadratic description, for classes without a minimiser and
    for compressors with an absolute error, under which nothing contracts.

    Example
    -------
    >>> found = contraction("gd", {"gamma": 1.0}, L=1.0, mu=0.1, n=1)
    >>> abs(found.upper - 0.81) < 1e-6, found.rigorous
    (True, True)
    """
    began = time.perf_counter()
    problem = {
        "functions": functions,
        "L": L,
        "mu": mu,
        "n": n,
        "compressor": compressor,
        "d": d,
        "mixing": mixing,
        "zeta2_star": zeta2_star,
        "groups": groups,
        "objective": objective,
        "solver": solver,
    }
    question = question_without_noise(method, hyper, problem)
    search = long_contraction(question, ahead)
    answer = _of_long_round(search) if search else contraction_of(Round.of(question, ahead))
    answer = replace(answer, seconds=time.perf_counter() - began, statement=answer.statement | {"n": n})
    return ChainedContraction.of(answer, search) if search and answer.ok else answer


class ChainedContraction(Contraction):
    """The contraction of a long round.  A chain of storages proves it, and ``check`` is solved only when it is read."""

    search: LongContraction

    @classmethod
    def of(cls, answer: Contraction, search: LongContraction) -> ChainedContraction:
        """The same answer, with its search."""
        chained = cls(**vars(answer))
        del vars(chained)["check"]
        vars(chained)["search"] = search
        return chained

    @cached_property
    def check(self) -> WorstCase | None:
        """The worst case of the whole round, which takes long; None where the round is too long for it."""
        question = self.search.question
        if question.steps > MAX_ROUND_STEPS:
            return None
        return Round.of(question).worst_case(initial=self.lyapunov, measure=self.lyapunov)

    def to_dict(self) -> dict:
        """Plain data, without the check."""
        answer = {name: value for name, value in vars(self).items() if name != "search"}
        return Contraction(**answer | {"check": None}).to_dict()


def _of_long_round(search: LongContraction) -> Contraction:
    statement = Round(search.question, Reach([], {}), ahead=0).statement
    lower = search.quadratics.state_factor
    if search.proof is None:
        why = "the search found no V with a finite factor. This proves neither convergence nor divergence."
        if lower > 1:
            why = f"none can contract, because on quadratics the state's square grows by the factor {lower:.6g}."
        return replace(_without_ends(Status.NO_V, why), statement=statement)
    upper = at_least(search.proof.factor)
    why = (
        "a chain of storages proves the upper bound in fractions, and V bounds ||x - x*||^2; quadratics reach the lower"
    )
    if lower < 1 <= upper:
        why += "; an upper bound above 1 does not show divergence"
    return Contraction(lower, upper, True, Status.SOLVED, why, search.lyapunov(search.proof), None, 0.0, statement)


def contraction_of(one_round: Round) -> Contraction:
    """The contraction of a checked question."""
    if one_round.reached.rests:
        answer = _with_model(one_round, _narrowest(one_round))
    else:
        answer = _without_ends(Status.NO_FIXED_POINT, moved_from_rest(one_round))
    return replace(answer, statement=one_round.statement | answer.statement)


def _without_ends(status: Status, why: str, V: Lyapunov | None = None, check: WorstCase | None = None) -> Contraction:
    return Contraction(-math.inf, math.inf, False, status, why, V, check, seconds=0.0, statement={})


def _with_model(one_round: Round, answer: Contraction) -> Contraction:
    """Say where the rate is not that of the model x.

    In a splitting method V need not contain x, and x may rest beside x*.
    """
    V = answer.lyapunov
    if not answer.ok or V is None or "x" not in one_round.question.method.kinds or "x" in V.features.evaluated:
        return answer
    if one_round.worst_case(initial=V, measure="distance", accuracy=ROUGH_ACCURACY).ok:
        return answer
    why = f"{answer.why}; V does not bound the distance of x to x*"
    return replace(answer, why=why, statement=answer.statement | {Key.BOUNDS_X: False})


def _narrowest(one_round: Round) -> Contraction:
    """Try candidates until the ends agree."""
    posed = pose(one_round)
    on_quadratics, slowest = slowest_of_quadratics(one_round, hidden=True)
    if np.abs(posed.after).max(initial=0.0) <= ROUNDING * np.abs(posed.before).max():
        V = posed.lyapunov(np.ones(len(posed.before)))
        at_rest = _without_ends(Status.AT_REST, "one round ends at x* on every instance", V)
        return replace(at_rest, lower=0.0, upper=0.0, rigorous=True, statement={"control": posed.control})
    attempts = []
    for controlled, candidate in _candidates(posed, on_quadratics):
        attempt = _verified(one_round, controlled, candidate, on_quadratics)
        statement: dict[str, object] = {"control": controlled.control}
        if slowest and attempt.lower == on_quadratics:
            statement["slowest quadratic"] = slowest
        attempts.append(replace(attempt, statement=statement))
        if attempt.rigorous and attempt.upper - attempt.lower <= AGREE * attempt.upper:
            break
    return min(attempts, key=_rank)


def _rank(attempt: Contraction) -> tuple[bool, float, float, bool]:
    return not attempt.ok, attempt.upper - attempt.lower, attempt.upper, attempt.check is None


def _candidates(posed: Posed, on_quadratics: float) -> Iterator[tuple[Posed, Candidate | None]]:
    rough = rough_candidate(posed, on_quadratics) if posed.long else None
    if rough:
        yield posed, rough
    for control in CONTROLS:
        controlled = replace(posed, control=control)
        yield controlled, best_candidate(controlled, rough, on_quadratics)
    if on_quadratics > 0:
        firm = replace(posed, control=FIRM_CONTROL)
        candidate = best_candidate(firm, None, on_quadratics)
        if candidate and candidate.rate <= on_quadratics * (1 + AGREE):
            yield firm, candidate


def _verified(one_round: Round, posed: Posed, candidate: Candidate | None, on_quadratics: float) -> Contraction:
    """Verify a candidate, and find the lower bound."""
    if candidate is None:
        return _why_none(posed, on_quadratics)
    V = posed.lyapunov(candidate.P)
    if not bounds_measure(posed, candidate.P):
        why = "the V that was found does not bound the iterates; mostly no V contracts then."
        return _without_ends(Status.NOT_VERIFIED, why, V)
    check = one_round.worst_case(initial=V, measure=V)
    if not check.ok:
        why = f"the V that was found could not be verified: {check.message}"
        return _without_ends(Status.NOT_VERIFIED, why, V, check)
    lower, source = _lower_end(posed, candidate, check.upper, on_quadratics)
    vectors = ", ".join(posed.names[0]) + (" and of the workers' deviations" if posed.names[1] else "")
    why = f"{_workers(one_round, posed)}; Lyapunov function V of {vectors}; {source}"
    solved = _without_ends(Status.SOLVED, why, V, check)
    return replace(solved, lower=lower, upper=check.upper, rigorous=math.isfinite(lower))


def _lower_end(posed: Posed, candidate: Candidate, upper: float, on_quadratics: float) -> tuple[float, str]:
    """The end, and what it rests on."""
    closest = AGREE / 2 if posed.long else CLOSEST_LOWER_END
    has_room = upper - on_quadratics > closest * upper and not posed.conic.mixed
    on_instance = from_instance(posed, candidate.P, upper) if has_room else -math.inf
    if max(on_instance, on_quadratics) == -math.inf:
        return -math.inf, "no lower bound is known"
    if on_instance >= on_quadratics:
        return on_instance, "no V of these vectors beats the lower bound"
    divergence = ", so the method's state diverges on it" if on_quadratics > 1 else ""
    return on_quadratics, f"a quadratic reaches the lower bound{divergence}"


def _workers(one_round: Round, posed: Posed) -> str:
    setting = one_round.setting
    if setting.groups:
        workers = f"groups of {', '.join(str(group.n) for group in setting.groups)} workers"
    else:
        workers = "one worker" if setting.n == 1 else "each worker has its own function, every n >= 2"
    if posed.features.mixing:
        workers += ", one mixing matrix for all rounds, the worst in the range of eigenvalues"
    return workers


def _why_none(posed: Posed, on_quadratics: float) -> Contraction:
    if on_quadratics > 1:
        why = (
            "none can contract, because the method's state diverges on a quadratic, "
            f"where its square grows by the factor {on_quadratics:.6g}."
        )
        return _without_ends(Status.NO_V, why)
    choice = margin(posed, 1.0, posed.squares).solve()
    if not choice.ok and choice.message != "PrimalInfeasible":
        why = f"the solver failed ({choice.message}) in the search for a V; other units or parameters may help."
        return _without_ends(Status.FAILED, why)
    why = "the search found no V with a finite factor. This proves neither convergence nor divergence."
    return _without_ends(Status.NO_V, why)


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


def quick_rate(method: str | Method, hyper: dict[str, Any], **problem: Any) -> float:
    """The factor of :func:`contraction` without verification, for searches; inf if none was found.

    >>> abs(quick_rate("gd", {"gamma": 1.0}, mu=0.1) - 0.81) < 1e-6
    True
    """
    one_round = round_of(method, hyper, **problem)
    candidate = best_candidate(pose(one_round)) if one_round.reached.rests else None
    return candidate.rate if candidate else math.inf
