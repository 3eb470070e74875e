"""An evolutionary search for the small problems and parameters that come closest to a bound, at about one run length.

It maximises the ratio measured/bound or, if the bound has unknown constants, the least constant that covers the run.
Runs that attain F0/(gamma N) would displace those that are about to beat a noise term.  So the search keeps the best
run of each regime: each largest term of the bound, each kind of start, with and without randomness.

``LocalSearch.iterate`` first lengthens the best of shorter runs, then draws fresh candidates, and then tries neighbours
of the most promising run.  ``shrink`` resets the parameters of a counterexample to plain values while its ratio stays
high.

A candidate gives a value to each parameter of the problem and of the method, and a plain value is a simple one, such as
n = 2.  The candidates of a batch run as one array, so they must agree in the ``shared`` parameters, such as n and d.
Moves are measured in decades, which are powers of ten.  Work is an estimate of seconds that is the same on every
machine.
"""

import itertools
import math
from collections import Counter
from collections.abc import Collection, Iterator
from dataclasses import replace

import numpy as np

from verify_rates.checks._attacks.faces.axes import Axis, Scale
from verify_rates.checks._attacks.faces.climb import STEP_SIZES
from verify_rates.checks._attacks.small_problems.evaluator import Batching, Estimate, Evaluator, Regime
from verify_rates.checks._attacks.small_problems.parameters import (
    Candidate,
    Candidates,
    Parameter,
    round_to_digits,
    stack_candidates,
)
from verify_rates.checks._attacks.small_problems.problems import NOISY, ON_THE_RIDGE, START

CANDIDATES = 256  # that are proposed at once
LONGER = 8  # each length of run is so many times the one before
LENGTHENED = 0.25  # the fraction of the work that goes to lengthening the best shorter runs
EXPLORED = 0.55  # random candidates are drawn until this fraction is used; the rest refines the best ones
EXPLORED_WITHOUT_RUNS = 0.8  # the same while there is nothing to refine
REGIMES = 4  # of the shorter runs, that are lengthened
GAIN = 1.15  # an attempt that raises the ratio by less has stalled
STALL = 1.5  # each stall lowers a regime's priority by this much, so that the others get their turn
STRIDES = (0.03, 0.2, 0.6, 2.0)  # in decades: short ones find a sharp constant, and long ones a wrong power
CHANGED = 3  # parameters of a neighbour, on average
SHARED_CHANGE = 0.35  # the chance that the neighbours get another number of workers, length of a round, or the like
SIMPLER_ROUNDS = 3


class LocalSearch:
    """The best run of each regime, among runs of up to ``most_steps`` steps.

    ``shorter`` is the search of the runs before.  ``stalls`` counts a regime's last attempts that gained nothing.
    """

    def __init__(self, evaluator: Evaluator, most_steps: int, shorter: LocalSearch | None = None) -> None:
        self.evaluator = evaluator
        self.most_steps = most_steps
        self.shorter = shorter
        self.rng = evaluator.rng
        self.parameters = dict(evaluator.space.parameters)
        if "N" in self.parameters:  # it begins where the search before has ended
            least = most_steps // LONGER + (most_steps > LONGER)
            self.parameters["N"] = _narrow_count(self.parameters["N"], least, most_steps, prefers_most=True)
        if "H" in self.parameters:
            self.parameters["H"] = _narrow_count(self.parameters["H"], 1, most_steps, prefers_most=False)
        self.best_runs: dict[Regime, Estimate] = {}
        self.stalls: Counter[Regime] = Counter()

    @property
    def ranked(self) -> list[Estimate]:
        return sorted(self.best_runs.values(), key=lambda best: -best.ratio)

    def forget(self, best: Estimate) -> None:
        self.best_runs.pop(best.regime, None)

    def priority(self, best: Estimate) -> float:
        """Guess the logarithm of the ratio that longer runs may reach, less a penalty for each stall."""
        before = self.shorter.best_runs.get(best.regime) if self.shorter else None
        # Assume that the ratio grows twice more as it did from the shorter runs to these.
        growth = min(max(best.ratio / before.ratio, 1.0), LONGER) if before else LONGER**0.5
        return math.log(best.ratio * growth**2) - STALL * self.stalls[best.regime]

    def _try_candidates(self, parameters: Candidates, parent: Estimate | None = None) -> None:
        """Run the candidates, and keep the best of each regime.  A parent stands in the first column."""
        estimates = self.evaluator.run_batch(parameters, self.most_steps)
        if parent:
            gains = any(one.ratio > GAIN * parent.ratio and one.regime == parent.regime for one in estimates.values())
            self.stalls[parent.regime] = 0 if gains else self.stalls[parent.regime] + 1
        # A random parent is judged anew, so that one lucky sample does not lead the search for ever.
        if parent and parent.is_random and 0 in estimates and estimates[0].parameters == parent.parameters:
            self.forget(parent)
        for estimate in estimates.values():
            if estimate.regime not in self.best_runs or estimate.ratio > self.best_runs[estimate.regime].ratio:
                self.best_runs[estimate.regime] = estimate

    def _draw_candidates(self) -> Iterator[Candidates]:
        """Yield batches of random candidates.  The kinds of start take turns, with and without noise.

        A run starts anywhere, next to x*, or on the ridge between two valleys of a nonconvex function.
        """
        noises = self.parameters[NOISY].options[::-1] if NOISY in self.parameters else (0,)
        kinds = [(start, noise) for start in self.parameters[START].options[::-1] for noise in noises]
        for start, noise in itertools.cycle(kind for kind in kinds if kind != (ON_THE_RIDGE, 0) or len(noises) == 1):
            shared = self.evaluator.space.shared(self.evaluator.common_symbols)
            parameters = {
                name: parameter.draw(self.rng, 1).repeat(CANDIDATES)
                if name in shared
                else parameter.draw(self.rng, CANDIDATES)
                for name, parameter in self.parameters.items()
            }
            chosen = {START: start, NOISY: noise}
            if start == ON_THE_RIDGE:  # a few workers part soonest, and short rounds allow long steps
                chosen |= {name: self.parameters[name].plain for name in ("n", "d", "H") if name in parameters}
            yield parameters | {
                name: np.full(CANDIDATES, float(value)) for name, value in chosen.items() if name in parameters
            }

    def neighbours(self, parent: Candidate, fixed: Collection[str] = (), reach: float = 1.0) -> Candidates:
        """Return random changes of a candidate.  The first is the parent, unless a shared parameter changed."""
        rng, shared = self.rng, self.evaluator.space.shared(self.evaluator.common_symbols)
        movable = [
            name for name, parameter in self.parameters.items() if name not in fixed and len(parameter.options) != 1
        ]
        parameters = {name: np.full(CANDIDATES, value) for name, value in parent.items()}
        strides = reach * rng.choice(STRIDES, CANDIDATES)
        own = [name for name in movable if name not in shared]
        for name in own:
            changes = rng.random(CANDIDATES) < CHANGED * (2 if name in STEP_SIZES else 1) / len(own)
            changes[0] = False
            decades = (strides * rng.standard_normal(CANDIDATES))[changes]
            parameters[name][changes] = self.parameters[name].perturb(parent[name], decades, rng, reach)
        chance = SHARED_CHANGE * (1 if self.evaluator.batching is Batching.ANY else 2)
        if (common := [name for name in movable if name in shared]) and rng.random() < chance:
            name = common[rng.integers(len(common))]
            parameters[name][:] = self.parameters[name].perturb(parent[name], 0.5 * rng.standard_normal(1), rng, reach)
        return parameters

    def _lengthen(self, shorter: Estimate) -> Candidates:
        """Return a run's neighbours with more steps.  Some have a smaller step size, which may reach a lower floor."""
        parameters = self.neighbours(
            shorter.parameters, fixed=self.evaluator.space.shared(self.evaluator.common_symbols)
        )
        if "N" in parameters and not self.parameters["N"].options:
            steps = self.parameters["N"]
            parameters["N"] = steps.from_log(steps.to_log(parameters["N"]) + math.log10(LONGER))
        for name in STEP_SIZES:
            if name in parameters and not self.parameters[name].options:
                step_size = self.parameters[name]
                decades = math.log10(LONGER) * self.rng.choice([0, 0.5, 1], CANDIDATES)
                decades[0] = 0  # the first candidate is the run itself
                parameters[name] = step_size.from_log(step_size.to_log(parameters[name]) - decades, reach=math.inf)
        return parameters

    def iterate(self, work: float) -> Iterator[None]:
        """Use so much work, with a pause after each run.  It ends early if no candidate meets the claim."""
        evaluator, began, fresh = self.evaluator, self.evaluator.work, self._draw_candidates()
        earlier = (
            sorted(self.shorter.best_runs.values(), key=self.shorter.priority, reverse=True) if self.shorter else []
        )
        for best in earlier[:REGIMES]:
            if evaluator.work < began + LENGTHENED * work:
                self._try_candidates(self._lengthen(best))
                yield
        while evaluator.work < began + (EXPLORED if self.best_runs else EXPLORED_WITHOUT_RUNS) * work:
            self._try_candidates(next(fresh))
            yield
        while self.best_runs and evaluator.work < began + work:
            parent = max(self.best_runs.values(), key=self.priority)
            self._try_candidates(self.neighbours(parent.parameters), parent)
            yield

    # --- a simple counterexample ---

    def shrink(self, best: Estimate, min_ratio: float, work: float, plain: Candidate | None = None) -> Estimate:
        """Reset as many parameters to plain values as keep the ratio above ``min_ratio``."""
        evaluator, until = self.evaluator, self.evaluator.work + work
        shared = evaluator.space.shared(evaluator.common_symbols)
        is_shortened = plain is None
        plain = plain or {name: parameter.plain for name, parameter in evaluator.space.parameters.items()}
        # These cannot differ within a batch, so each needs a run of its own.
        for name in (name for name in shared if best.parameters[name] != plain[name]):
            if evaluator.work < until:
                best = self._keep_above([best.parameters | {name: plain[name]}], min_ratio).get(0, best)
        for _ in range(SIMPLER_ROUNDS):
            changes = self._simpler_values(best.parameters, plain, shared, is_shortened)
            if not changes or evaluator.work >= until:
                break
            # Changes that are harmless alone may not be so together: try each, and then ever more of them at once.
            singly = self._keep_above([best.parameters | change for change in changes], min_ratio)
            distinct = {next(iter(changes[k])): changes[k] for k in sorted(singly, reverse=True)}
            together = self._keep_above(
                list(itertools.accumulate(distinct.values(), dict.__or__, initial=best.parameters)), min_ratio
            )
            if len(together) <= 1:
                break
            best = together[max(together)]
        return best

    def _simpler_values(
        self, parameters: Candidate, plain: Candidate, shared: Collection[str], shortens: bool
    ) -> list[Candidate]:
        """List simpler values for each parameter, the boldest first."""
        changes = []
        for name in (name for name in parameters if name not in shared and parameters[name] != plain[name]):
            values = [plain[name]]
            if shortens and name == "N" and not self.parameters[name].options:
                values += [math.ceil(parameters[name] / factor) for factor in (30, 8, 2)]
            elif shortens and not self.parameters[name].options and not self.parameters[name].is_limited:
                values += [float(round_to_digits(np.array(parameters[name]), 1))]
            changes += [{name: value} for value in dict.fromkeys(values) if value != parameters[name]]
        return changes

    def _keep_above(self, candidates: list[Candidate], min_ratio: float) -> dict[int, Estimate]:
        """Run the candidates, and return by index those whose ratio is at least ``min_ratio``."""
        estimates = self.evaluator.run_batch(stack_candidates(candidates), self.most_steps)
        return {column: estimate for column, estimate in estimates.items() if estimate.ratio >= min_ratio}


def _narrow_count(parameter: Parameter, least: int, most: int, prefers_most: bool) -> Parameter:
    """Return a whole-number parameter with a narrower range."""
    axis = parameter.axis
    if parameter.options or axis.scale is not Scale.WHOLE:
        return parameter
    low = max(axis.low, min(least, axis.high))
    high = max(low, min(axis.high, most))
    plain = high if prefers_most else min(axis.plain, high)
    return replace(parameter, axis=Axis(low, plain, high, Scale.WHOLE, stretches=False))
