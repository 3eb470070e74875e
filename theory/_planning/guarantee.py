"""The guaranteed rounds of a method: :func:`verify_rates.rate` at a tuned step size.

A rate bounds the squared distance after k rounds by ``factor^k start + floor``, on a whole class of functions.  Each
attempt at one solves a semidefinite *program*, and a plan needs dozens of rates, so each gets only a few programs.
Quadratics forecast the factor and the floor from noise.  Every program then shows the *drift*, which is what the class
adds to that floor.  A power law through the last two drifts gives the next step size.

The search is local and only proposes.  The independent checker must accept its best proposal, so every number that is
returned was proved.
"""

from __future__ import annotations

import math
from collections.abc import Callable, Iterator, Mapping
from dataclasses import dataclass, field, replace
from typing import NamedTuple

import numpy as np

from verify_rates.errors import Unsupported, UsageError
from verify_rates.solvers.method import Method
from verify_rates.theory._lyapunov.one_factor import Proposal, proposal_at
from verify_rates.theory._lyapunov.rate_result import Rate
from verify_rates.theory._planning.forecast import Constants, Forecast

MAX_PROGRAMS = 7  # for one guarantee
SHARES = (0.997, 0.9, 0.7, 0.5)  # of the quadratics' progress; after each failure the next one is asked for
WORTH_A_PROGRAM = 0.03  # the share of the rounds that the next step size must promise to save
WORTH_IF_BEATEN = 0.3  # the same if even that step size cannot beat a rival
DRIFT_EXPONENTS = (1.0, 2.0, 3.0)  # least, first and largest guess at how the added floor grows with the step size
FAR_ABOVE = 5  # times the target; from such a floor the search steps down far enough for the least exponent
HELD_BACK = 0.7  # a step size below this share of the quadratics' best one is held back by the class
STEEP = 0.5  # with a smaller factor of a round, the first share is seldom met and saves little
FIRST_FACTOR = 0.25  # of a round; the class seldom keeps up with faster quadratics, so the search goes there by squares
LEAST_FACTOR = 1e-4  # of a round; a smaller one saves nothing
NOT_FOUND = "no Lyapunov function was found, which does not show divergence"
HIGH_FLOOR = "at the learning rates that were tried, the floor of the bound is above the target"
FAR_BEHIND = "its bound promised to be far above the best one, so the search gave up"
STREAMED = "its parts are sets of coordinates, which a class of functions does not describe"
IN_FLIGHT = "a round with a message in flight is solved as a whole, which takes minutes above {} steps"
UNSTABLE = "on a quadratic of the class, no learning rate reaches the target"


class Guarantee(NamedTuple):
    """After ``rounds`` rounds the mean squared distance is at most the target.  Otherwise ``why`` has the reason.

    ``is_held_back`` says that quadratics would bear a much larger step size.
    """

    rounds: int | None = None
    gamma: float | None = None
    why: str = ""
    bound: Rate | None = None
    is_held_back: bool = False

    def rounds_if_alike(self, constants: Constants) -> int | None:
        """The rounds by the same proof if the workers share a minimiser."""
        if self.bound is None or not self.bound.floor_parts:
            return self.rounds
        floor = sum(part for source, part in self.bound.floor_parts.items() if source != "zeta2_star")
        return int(replace(self.bound, floor=floor, offset=0.0).rounds_to(constants.target, constants.D))


class _Trial(NamedTuple):
    gamma: float
    proposal: Proposal
    rounds: float  # inf if the floor is too high
    drift: float  # what the floor has beyond that of the quadratics


def guarantee(
    method: Method | str,
    hyper: Mapping[str, float],
    ahead: Forecast,
    *,
    largest: float = math.inf,
    rival: float = math.inf,
    hopeless: float = math.inf,
    compressor: Mapping[str, float] | None = None,
    mixing: str | None = None,
) -> Guarantee:
    """The fewest rounds that were proved, with step sizes up to ``largest`` in the first trial.

    The search ends sooner if it cannot get below the rounds of ``rival``.  It tries no step size that promises
    more than ``hopeless`` rounds.

    >>> from verify_rates.theory._planning.forecast import forecast
    >>> noisy = Constants(n=16, L=1, mu=0.1, sigma2=1, zeta2_star=0.1, D=1, target=0.01)
    >>> round(guarantee("gd", {}, forecast("gd", {}, noisy)).rounds, -2)
    1200
    """
    c = ahead.constants
    problem = {
        "L": c.L,
        "mu": c.mu,
        "n": c.n,
        "sigma2": c.sigma2,
        "zeta2_star": c.zeta2_star,
        "compressor": compressor and dict(compressor),
        "mixing": mixing,
        "initial_value": c.D,
    }

    def propose(gamma: float, factor: float, rounds: int) -> Proposal | None:
        return proposal_at(method, {**hyper, "gamma": gamma}, problem, factor, rounds)

    try:
        return _Search(ahead, propose).run(largest, rival, hopeless)
    except (Unsupported, UsageError) as refusal:
        return Guarantee(why=f"rate refuses it ({str(refusal).rstrip('.')})")


@dataclass
class _Search:
    ahead: Forecast
    propose: Callable[[float, float, int], Proposal | None]
    trials: list[_Trial] = field(default_factory=list)
    failures: list[float] = field(default_factory=list)  # step sizes without a proof

    def run(self, largest: float, rival: float, hopeless: float) -> Guarantee:
        gamma, rounds = self.ahead.best(min(largest, self.ahead.until(FIRST_FACTOR)))
        if math.isinf(rounds):
            return Guarantee(why=UNSTABLE)
        tried: set[tuple[float, float]] = set()
        for _ in range(MAX_PROGRAMS):
            is_steep = self.ahead.factor(gamma) < STEEP
            attempt = float(f"{gamma:.3g}"), min(self._share, SHARES[int(is_steep)])
            if attempt in tried or rounds > hopeless:
                break
            tried.add(attempt)
            self._try(*attempt, rounds)
            gamma, rounds = self._proposal()
            fewest = min((trial.rounds for trial in self.trials), default=math.inf)
            worth = WORTH_A_PROGRAM if rounds < rival else WORTH_IF_BEATEN
            if math.isinf(rounds) or math.ceil(rounds) >= (1 - worth) * fewest:
                break
        if proved := next(self._proved(), None):
            return proved
        if hopeless < rounds < math.inf:
            return Guarantee(why=FAR_BEHIND)
        has_high_floor = any(math.isinf(trial.rounds) for trial in self.trials)
        return Guarantee(why=HIGH_FLOOR if has_high_floor else NOT_FOUND)

    def _proved(self) -> Iterator[Guarantee]:
        """The trials that pass the check in fractions, the best first."""
        c = self.ahead.constants
        reaching = (trial for trial in self.trials if trial.rounds < math.inf)
        for trial in sorted(reaching, key=lambda trial: trial.rounds):
            bound = trial.proposal.checked()
            if bound.ok and (rounds := bound.rounds_to(c.target, c.D)) < math.inf:
                is_held_back = trial.gamma < HELD_BACK * self.ahead.best(math.inf)[0]
                yield Guarantee(int(rounds), trial.gamma, "", bound, is_held_back)

    @property
    def _share(self) -> float:
        return SHARES[min(len(self.failures), len(SHARES) - 1)]

    def _try(self, gamma: float, share: float, rounds: float) -> None:
        c = self.ahead.constants
        progress = 1 - max(LEAST_FACTOR, self.ahead.factor(gamma) ** share)
        factor = float(f"{1 - float(f'{progress:.4g}'):.14g}")
        proposal = self.propose(gamma, factor, math.ceil(rounds)) if 0 < factor < 1 else None
        if proposal is None:
            self.failures.append(gamma)
            return
        drift = max(0.0, proposal.floor - self.ahead.floor(gamma))
        self.trials.append(_Trial(gamma, proposal, proposal.rounds_to(c.target), drift))

    def _proposal(self) -> tuple[float, float]:
        """The next step size, and the rounds that it promises."""
        if not self.trials:
            return self.ahead.best(min(self.failures) / (1 + len(self.failures)), share=self._share)
        last = self.trials[-1]
        above = [gamma for gamma in self.failures if gamma > last.gamma]
        largest = math.sqrt(last.gamma * min(above, default=math.inf))
        largest = min(largest, self.ahead.until(min(FIRST_FACTOR, self.ahead.factor(last.gamma) ** 2)))
        if self.failures and min(self.failures) <= last.gamma:
            largest = min(self.failures)
        return self.ahead.best(largest, self._drift(), last.proposal.start, self._share)

    def _drift(self) -> np.ndarray:
        """A power law through the last two trials."""
        least, exponent, most = DRIFT_EXPONENTS
        *earlier, last = self.trials
        if last.drift > FAR_ABOVE * self.ahead.constants.target:
            exponent = least
        if earlier and earlier[-1].drift and last.drift and earlier[-1].gamma != last.gamma:
            slope = math.log(last.drift / earlier[-1].drift) / math.log(last.gamma / earlier[-1].gamma)
            exponent = min(most, max(least, slope))
        return last.drift * (self.ahead.step_sizes / last.gamma) ** exponent
