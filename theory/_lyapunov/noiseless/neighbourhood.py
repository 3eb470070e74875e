"""The search for the smallest neighbourhood of x* that a method reaches where the workers' minimisers differ.

With ``zeta2_star >= mean_i |grad f_i(x*) - grad f(x*)|^2``, it finds a Lyapunov function with ``V >= |x - x*|^2`` and

    V(after a round) <= q V(before) + C zeta2_star,   so that   |x_k - x*|^2 <= q^k V_0 + C zeta2_star/(1 - q).

The *progress* 1 - q is tried at five shares of its value for a shared minimiser, and the least ``C/(1 - q)`` is kept.
If that value is 0.1, the factors are about 0.91, 0.93, 0.95, 0.97 and 0.99.  A method that stays at x* has C = 0.

``in_fractions`` asks the prover of rates.  Where it gives no bound, as for groups of workers, ``neighbourhood_of``
works in doubles: ``_proposals`` finds V, and worst cases verify its descent (``_proved``), scale it above the distance
(``_above_distance``), and bound it at the start (``_at_start``).
"""

import math
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field, replace
from fractions import Fraction
from typing import NamedTuple

import numpy as np

from verify_rates.errors import Unsupported
from verify_rates.solvers.measures import distance
from verify_rates.solvers.words import grad, mean, optimum, spread, sqnorm
from verify_rates.theory._lyapunov.answers import LyapunovAnswer, Status
from verify_rates.theory._lyapunov.noiseless.contraction import Contraction, contraction_of
from verify_rates.theory._lyapunov.noiseless.named_features import NamedBounds, named_bounds
from verify_rates.theory._lyapunov.numerical.programs import Posed, Round, features_of, pose
from verify_rates.theory._lyapunov.proof.rate_choice import FACTOR_DIGITS, LEAST_START_WEIGHT
from verify_rates.theory._lyapunov.proof.rate_program import Proof
from verify_rates.theory._lyapunov.rate_answer import rate_of
from verify_rates.theory._lyapunov.rate_result import Rate
from verify_rates.theory._lyapunov.rounds.rounding import at_least, printed, printed_factor
from verify_rates.theory._notation.result_base import ACCEPTED
from verify_rates.theory._sdp.search import Inequality
from verify_rates.theory._symbolic.assumptions.statement import Statement
from verify_rates.theory._symbolic.interpreters.steps import at_exact
from verify_rates.theory._symbolic.interpreters.world import PepWorld
from verify_rates.theory._symbolic.reachable.features import Lyapunov
from verify_rates.theory._symbolic.vectors.algebra import ONE, ZERO, Form
from verify_rates.theory._symbolic.vectors.records import Hyper, PlainData, State
from verify_rates.theory._worst_case.question import WorstCaseQuestion

PROGRESS_SHARES = (0.9, 0.7, 0.5, 0.3, 0.1)  # 1 - q is tried at these shares of its value for a shared minimiser
PROGRESS_LOSS = 1e-3  # the verified 1 - q is smaller by this share, which covers the error of the search
FLOOR_LOSS = 5e-6  # the share of the least floor that may be spent on a small start
START_ACCURACY = 1e-8  # of that solve
ITSELF = "the method converges to x* itself"
NEARER = "the method may come nearer; with a shared minimiser its factor is {:.7g}"
ONE_MATRIX = "one mixing matrix for all rounds; "


@dataclass(frozen=True)
class Neighbourhood(LyapunovAnswer):
    """After k rounds, ``||x - x*||^2 <= factor^k V_0 + distance``.  V is ``lyapunov``.

    Attributes
    ----------
    status : "solved", "not verified", or "no contraction" (none is proved even with a shared minimiser).
    start : ``V_0 <= start * (||x_0 - x*||^2 + zeta2_star / L^2)``; inf if no such constant was verified.
    rate : the same bound in terms of D, with its proof in fractions; None if it was verified numerically.
    statement : the question.  The count k begins after ``statement["reached after rounds"]`` rounds.
    checked : the independent checker has accepted that rate.  If not, the text and the plain data say so.
    """

    status: str
    why: str
    factor: float = math.inf
    distance: float = math.inf
    lyapunov: Lyapunov | None = None
    start: float = math.inf
    seconds: float = 0.0
    statement: PlainData = field(default_factory=dict)
    rate: Rate | None = field(default=None, repr=False, compare=False)
    checked: bool = False

    def __getstate__(self) -> dict[str, object]:
        """If the user's method cannot be pickled, a copy has no rate."""
        return vars(self) | {"rate": None}

    @property
    def _bound_line(self) -> str:
        """The inequality with its numbers, rounded outwards."""
        expectation = "E" if Statement(self.statement).draws else ""
        return f"{expectation}||x_k - x*||^2 <= {printed_factor(self.factor)}^k V_0 + {printed(self.distance)}"

    def _lines(self) -> Iterator[str]:
        unit = "steps" if Statement(self.statement).counts_steps else "rounds"
        skipped = Statement(self.statement).warm_up_rounds
        yield f"k counts {unit}" + (f" after the first {skipped}" if skipped else "")
        if math.isfinite(self.start):
            yield f"V_0 <= {printed(self.start)} (||x_0 - x*||^2 + zeta2_star/L^2)"
        yield from super()._lines()


def in_fractions(question: WorstCaseQuestion, ahead: int | None) -> Neighbourhood | None:
    """The view of a rate, if the prover finds one."""
    one_round = Round.of(_with_heterogeneity(question, None), ahead)
    _refuse(one_round)
    question = replace(question, measure="distance", initial_value=1.0)
    bounds = named_bounds(one_round, question)
    if bounds is None or bounds.round.starts_beside:
        return None
    proofs: Sequence[Proof | None]
    if one_round.reached.rests:
        proofs, why = bounds.fastest(), ITSELF
    else:
        shared = _with_heterogeneity(question, ZERO)
        at_one_minimiser = named_bounds(Round.of(shared, ahead), shared)
        fastest = at_one_minimiser.fastest() if at_one_minimiser else []
        if not fastest:
            return None
        proofs, why = _by_their_floors(bounds, fastest[0].factor), NEARER.format(float(fastest[0].factor))
    rate = rate_of(bounds, question.hyper._asdict(), proofs, merge_offset=False)
    if not (rate.ok and rate.proof):
        return None
    size = question.setting.zeta2_star or ZERO
    of_heterogeneity = Fraction(rate.offset) * question.setting.L**2 / size if rate.offset else ZERO
    verdict = f", and {ACCEPTED}" * rate.checked
    return Neighbourhood(
        Status.SOLVED,
        ONE_MATRIX * bounds.round.one_matrix + f"{why}; V's inequalities were checked in fractions" + verdict,
        rate.factor,
        rate.floor,
        bounds.round.lyapunov(rate.proof),
        start=max(rate.constant, at_least(of_heterogeneity)),
        statement=one_round.statement | {"zeta2_star": float(size)},
        rate=rate,
        checked=rate.checked,
    )


def _by_their_floors(bounds: NamedBounds, shared_factor: Fraction) -> list[Proof | None]:
    """The bounds at several shares of the progress for a shared minimiser, the least floor first."""
    progresses = (share * (1 - PROGRESS_LOSS) * float(1 - shared_factor) for share in PROGRESS_SHARES)
    factors = (1 - Fraction(f"{progress:.{FACTOR_DIGITS}g}") for progress in progresses)
    start_weight = LEAST_START_WEIGHT * float(bounds.round.setting.zeta2_star or 0) / float(bounds.round.setting.L) ** 2
    proofs = (bounds.program(bounds.shape(factor)).least(start_weight) for factor in factors)
    by_floor = sorted(filter(None, proofs), key=lambda proof: proof.floor)
    if not by_floor:
        return []
    best = by_floor[0]
    return [best.program.least(FLOOR_LOSS * float(best.floor / best.start), START_ACCURACY), *by_floor]


def neighbourhood_of(question: WorstCaseQuestion, ahead: int | None) -> Neighbourhood:
    """The neighbourhood of a checked question, verified numerically.

    Its ``zeta2_star`` may be 0 or None too.  Then ``V_0 <= start * ||x_0 - x*||^2``.
    """
    zeta2_star = question.setting.zeta2_star
    one_round = Round.of(_with_heterogeneity(question, None) if zeta2_star else question, ahead)
    if zeta2_star:
        _refuse(one_round)
    stops_beside = bool(zeta2_star) and not one_round.reached.rests
    linear = contraction_of(Round.of(_with_heterogeneity(question, ZERO), ahead) if stops_beside else one_round)
    if not (linear.contracts and linear.lyapunov):
        answer = _without_contraction(linear, bool(zeta2_star))
    elif stops_beside:
        answer = _proved(one_round, linear.upper)
    else:
        answer = _above_distance(one_round, linear.lyapunov, linear.upper, 0.0, ITSELF)
    if answer.ok and answer.lyapunov:
        at_start = one_round.setting.L**2 if zeta2_star else zeta2_star
        answer = replace(answer, start=_at_start(one_round, answer.lyapunov, at_start))
    if answer.ok and features_of(one_round).mixing:
        answer = replace(answer, why=ONE_MATRIX + answer.why)
    size = float(zeta2_star or 0)
    return replace(answer, distance=size * answer.distance, statement=one_round.statement | {"zeta2_star": size})


def _with_heterogeneity(question: WorstCaseQuestion, zeta2_star: Fraction | None) -> WorstCaseQuestion:
    return replace(question, setting=replace(question.setting, zeta2_star=zeta2_star))


def _without_contraction(linear: Contraction, has_heterogeneity: bool) -> Neighbourhood:
    why = f"{linear.headline} ({linear.why})" if linear.ok else f"{linear.status}: {linear.why}"
    if has_heterogeneity:
        why = f"a neighbourhood needs a rate for a shared minimiser, but {why}"
    return Neighbourhood(Status.NO_CONTRACTION, why)


def _refuse(one_round: Round) -> None:
    method = one_round.question.method
    setting = one_round.setting
    if "x" not in method.kinds:
        raise method.lacks("x")
    if setting.functions.at_minimiser:
        raise Unsupported(
            f"a neighbourhood for the class {setting.functions.name!r}: "
            "it is defined by a minimiser that all workers share"
        )
    if setting.others and not one_round.reached.rests:
        raise Unsupported("a neighbourhood for a sum of functions; a worst case bounds the error after N steps")


def _heterogeneity(states: Sequence[State], w: PepWorld, h: Hyper) -> Form:
    g = grad(w, optimum(w))
    return sqnorm(w, g - spread(w, mean(w, g)))


class _Proposal(NamedTuple):
    """A V, its factor, and the limit ``C/(1 - q)`` that the search promises."""

    limit: float
    factor: float
    V: Lyapunov

    def increase(self, states: Sequence[State], w: PepWorld, h: Hyper) -> Form:
        """``V(after) - q V(before)``."""
        return self.V(states[-1], w, h) - self.factor * self.V(states[0], w, h)


def _proposals(one_round: Round, shared_factor: float) -> Iterator[_Proposal]:
    """The numbers to choose are P and C."""
    posed = pose(one_round, _heterogeneity)
    unit = np.abs(posed.gained).max() or 1.0
    above = _distance_inequality(one_round, posed)
    for share in PROGRESS_SHARES:
        progress = share * (1 - shared_factor)
        terms = np.vstack([(1 - progress) * posed.before - posed.after, posed.gained / unit])
        choice = posed.least_constant([Inequality(posed.conic, terms, 0 * posed.gained), above])
        if choice.ok:
            factor = 1 - (1 - PROGRESS_LOSS) * progress
            yield _Proposal(choice.value / progress, factor, posed.lyapunov(choice.u[:-1]))


def _distance_inequality(one_round: Round, posed: Posed) -> Inequality:
    """``V >= ||x - x*||^2`` in every state."""
    world, state = one_round.begin()
    hyper = at_exact(one_round.question.hyper, 0)
    conic, of_V, of_distance = posed.beside(world, state, hyper, distance(state, world, hyper))
    return Inequality(conic, np.vstack([of_V, 0 * of_distance]), -of_distance)


def _proved(one_round: Round, shared_factor: float) -> Neighbourhood:
    """The bound for zeta2_star = 1.  ``shared_factor`` is the factor for a shared minimiser."""
    setting = replace(one_round.setting, zeta2_star=ONE)
    why = NEARER.format(shared_factor)
    for proposal in sorted(_proposals(one_round, shared_factor), key=lambda proposal: proposal.limit):
        increase = one_round.worst_case(setting=setting, initial="none", measure=proposal.increase, take="run")
        if not (increase.ok and increase.rigorous):
            continue
        limit = max(increase.upper, 0.0) / (1 - proposal.factor)
        answer = _above_distance(one_round, proposal.V, proposal.factor, limit, why)
        if answer.ok:
            return answer
    why = "no V was verified that falls in every round, up to a multiple of zeta2_star."
    return Neighbourhood(Status.NOT_VERIFIED, why)


def _above_distance(one_round: Round, V: Lyapunov, factor: float, limit: float, why: str) -> Neighbourhood:
    """Scale V so that it is at least the squared distance.  Before that, it tends to ``limit``."""
    ratio = one_round.worst_case(initial=V, measure=lambda states, w, h: distance(states[0], w, h), take="run", steps=1)
    if not (ratio.ok and ratio.rigorous):
        return Neighbourhood(Status.NOT_VERIFIED, "V falls, but it does not bound the distance of x to x*.")
    scale = ratio.upper
    gaps = {name: scale * weight for name, weight in V.gaps.items()}
    scaled = replace(V, P_mean=scale * V.P_mean, P_dev=scale * V.P_dev, gaps=gaps)
    return Neighbourhood(Status.SOLVED, why, factor, scale * limit, scaled)


def _at_start(one_round: Round, V: Lyapunov, zeta2_star: Fraction | None) -> float:
    """The largest V where the count begins, for ``||x_0 - x*||^2 <= 1`` and this heterogeneity.

    All three scale alike.
    """
    largest = one_round.largest_at_start(V, setting=replace(one_round.setting, zeta2_star=zeta2_star), start="standard")
    return largest.upper if largest.ok and largest.rigorous else math.inf
