"""Exact errors of a step with coins: sampled workers, an unbiased compressor, or draws of its own.

The second moments on two halves of the workers follow a linear map.  It is far larger than the matrix of the step,
so there are fewer shapes, and the noise shares its block of coordinates with the heterogeneity.
"""

import math
from dataclasses import replace
from functools import cached_property, partial, reduce

import numpy as np
from scipy.linalg import block_diag, null_space

from verify_rates.errors import Unsupported
from verify_rates.solvers._sampling import samples_means
from verify_rates.theory._quadratic.lower_bounds.question import LowerBoundQuestion, Stretch
from verify_rates.theory._quadratic.parabolas import Parabolas, Run
from verify_rates.theory._quadratic.recursion import Recursion, doubled
from verify_rates.theory._quadratic.two_group_moments import HalvesMoments, _Halves

MOST_COORDINATES = 12  # of the state, with those of every worker counted three times
GENERIC = ((1 / math.pi, 1.0), (1 / math.e**2, math.log(2)))  # step sizes and curvatures without a coincidence
ZERO = 1e-10  # among numbers near 1, what is smaller is a rounding error


class Coins:
    """A method with coins, on parabolas.  The compressor sends a message with the probability delta."""

    def __init__(self, question: LowerBoundQuestion) -> None:
        self.question = question
        method, hyper, family, sampled = question.method, question.hyper, question.family, question.sampled
        recursion = Recursion(method, hyper)
        if len(recursion.coordinates) + 2 * len(recursion.deviations) > MOST_COORDINATES:
            raise Unsupported(f"{method.name} keeps too many vectors for an explicit worst case with random draws.")
        self.sampled_means = bool(sampled and samples_means(method, hyper, sampled, family.n))
        curvatures = [(family.flat, family.flat), (family.L, family.L)]
        if family.zeta2 and not family.is_bounded_everywhere:
            curvatures.append((family.L, family.mu))
        self.problems = [self._problem(high, low) for high, low in curvatures]
        question.round(partial(self._moments(hyper.gamma, self.problems[0])._map, hyper))  # it refuses unlike rounds

    def _problem(self, high: float, low: float) -> Parabolas:
        family = self.question.family
        problem = Parabolas(
            n=family.n,
            high=high,
            low=low,
            sigma2=family.sigma2,
            zeta2_star=family.zeta2,
            sent=family.delta,
            scale=1 / family.delta if self.question.unbiased else 1.0,
            mixing=self.question.mixing,
        )
        return replace(problem, x0=math.sqrt(family.start(problem.slope(1.0))))

    def _moments(self, gamma: float, problem: Parabolas) -> HalvesMoments:
        """Of one round."""
        question = self.question
        run = Run(
            question.method,
            question.hyper._replace(gamma=float(gamma)),
            problem,
            question.period,
            question.measure,
            take="mean" if question.take == "mean_of_steps" else "last",
            delta=question.family.delta,
            sampled=question.sampled,
            sampled_means=self.sampled_means,
        )
        return HalvesMoments(run)

    @cached_property
    def _cleaning(self) -> np.ndarray:
        """The projection of the moments that sets to 0 what the method keeps at 0, such as the sum of its corrections.

        It changes nothing in exact arithmetic.  Without it, rounding errors would pile up in that sum.
        """
        unit = replace(self.problems[0], x0=1.0, sigma2=1.0, zeta2_star=float(self.question.family.zeta2 > 0))
        share = 1.0 if unit.alike else 0.5
        generic = [self._moments(gamma, replace(unit, high=lam, low=lam * share)) for gamma, lam in GENERIC]
        rounds, layout, start = [_round(one) for one in generic], generic[0].layout, generic[0].start()
        means = np.flatnonzero(layout.left == 0)  # the products with the constant 1
        changes = [(round - np.eye(len(round)))[np.ix_(means, means)] for round in rounds]
        kept = null_space(np.column_stack([*changes, start[means], np.eye(len(means), 1)]).T, rcond=ZERO)
        kept[abs(kept) < ZERO] = 0
        rows = np.eye(layout.size) - block_diag(kept @ kept.T, np.zeros((layout.size - len(means),) * 2))
        cleaning = block_diag(_Halves(generic[0]).product(rows[layout.left], rows[layout.right]), 1)
        later = np.linalg.matrix_power(rounds[1] @ rounds[0], len(means)) @ start
        is_kept_surely = abs(cleaning @ later - later).max() <= ZERO * abs(later).max()  # and not only on average
        return cleaning if is_kept_surely else np.eye(len(start))

    def runs(self, gammas: np.ndarray) -> _Runs:
        moments = [[self._moments(gamma, problem) for gamma in gammas] for problem in self.problems]
        rounds = self._cleaning @ np.array([[_round(one) for one in row] for row in moments])
        return _Runs(rounds, [row[0] for row in moments], self.question.take)


def _joined(first: Stretch, second: Stretch) -> Stretch:
    return (second[0] @ first[0],)


def _round(moments: HalvesMoments) -> np.ndarray:
    stretches = (stretch for rounds in moments.rounds for stretch in rounds.stretches * rounds.count)
    parts: list[Stretch] = [doubled(_joined, (step,), count) for step, count in stretches]
    return reduce(_joined, parts)[0]


class _Runs:
    """See :class:`.question.Runs`.  The last entry of the moments adds up the errors."""

    joined = staticmethod(_joined)

    def __init__(self, round: np.ndarray, of_shapes: list[HalvesMoments], take: str) -> None:
        measures = np.array([one.measure for one in of_shapes])[:, None]
        constant, *_, total = np.eye(round.shape[-1])
        if take == "mean":
            round[..., -1, :] = measures + total
        self.rounds: tuple[Stretch, Stretch] = (round,), (round,)
        self.row = (measures if take == "last" else np.zeros_like(measures) + total)[..., None, :]
        is_without_constant = np.append(of_shapes[0].layout.left > 0, False)
        self.starts = np.array([[np.column_stack([one.start() * is_without_constant, constant])] for one in of_shapes])

    def errors(self, stretch: Stretch) -> np.ndarray:
        return np.moveaxis((self.row @ stretch[0] @ self.starts)[..., 0, :], -1, 0)
