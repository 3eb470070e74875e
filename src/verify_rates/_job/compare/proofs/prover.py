"""Ask ``guarantee`` for its bounds on one method, and choose the fastest on each network.

It is asked at the values of the runs, and without local steps, delay and compression.  A theorem on the runs' error
suggests further values, and its own time counts if that is shorter.  A claim always keeps its own.
"""

import math
from collections.abc import Iterator, Mapping
from contextlib import suppress
from dataclasses import replace
from functools import cached_property, partial
from typing import NamedTuple

import numpy as np

from verify_rates._job.compare.proofs.stated import StatedBound, constants_at
from verify_rates._job.experiment.costs import Cost
from verify_rates._job.experiment.record import Experiment, choose, with_own_values
from verify_rates._job.experiment.runs import TRIAL_RATE, first_step, setup_of
from verify_rates._job.guarantees.assumptions import Refuted, class_of
from verify_rates._job.guarantees.choices import find_bounds
from verify_rates._job.guarantees.covered_run import leading_rate
from verify_rates._job.guarantees.noise_choice import with_pooled_workers
from verify_rates._job.guarantees.premises.gate import require_true_costs, require_true_letters
from verify_rates._job.guarantees.proofs.sparsifiers import with_narrower_class
from verify_rates._job.guarantees.tuned_bound import REFUSALS, Bounds, Effort, tuned_bound
from verify_rates._job.pricing.axes import Link
from verify_rates._job.pricing.costs import Costs
from verify_rates._job.pricing.settings import BATCHES, DELTA, Choice, Settings, batches_of
from verify_rates._job.tuning.question.error_measures import usual_error
from verify_rates._job.tuning.runs.entrant import Entrant
from verify_rates._job.tuning.runs.runner import Runner
from verify_rates._job.tuning.runs.search_space import SearchSpace
from verify_rates._support.progress import shown
from verify_rates.errors import Unsupported, UsageError, found
from verify_rates.solvers._engine.history import Setup
from verify_rates.theory._lyapunov.proof.rate_program import Take
from verify_rates.theory._lyapunov.rate_result import Rate


class Aim(NamedTuple):
    """The error that a bound is about, and the share of its first value that is to be reached."""

    measure: str
    take: str
    share: float


class Proved(NamedTuple):
    """The steps within which a bound reaches its aim: inf if it stays above, and NaN if there is no bound.

    ``rate`` is that of ``guarantee``, and None for a theorem or a claim.  ``values`` are those that it has chosen.
    """

    choice: Choice
    gamma: float = math.nan
    steps: float = math.nan
    aim: Aim | None = None
    rate: Rate | None = None
    values: Settings = Choice({})


def times_other_error(entrant: Entrant) -> bool:
    """Return whether the runs are timed by another error than that of the theorems for their class."""
    return entrant.question.goal.measure != ("distance" if entrant.is_convex else "grad_norm")


class Prover:
    """``stated`` is the theorem or the claim whose time counts, if there is one.

    With ``any_delta``, a bound must hold for every larger delta too, since the runs change theirs.
    """

    def __init__(self, entrant: Entrant, stated: StatedBound | None, *, any_delta: bool) -> None:
        self.entrant, self.stated, self._any_delta = entrant, stated, any_delta
        self.why_none = "no bound reaches the accuracy"
        self.tried: dict[Choice, Proved] = {}

    @cached_property
    def aim(self) -> Aim:
        """That of the stated bound, or else the error of the runs."""
        if self.stated:
            measure, take = self.stated.measure, self.stated.law.take
        elif self._any_delta:
            measure, take = ("distance", "last") if self.entrant.is_convex else ("grad_norm", "mean")
        else:
            of_runs = self.entrant.runner.measure_name
            measure, take = (
                (of_runs, "last") if self.entrant.is_convex else (usual_error(self.entrant.problem), "mean_of_steps")
            )
        return Aim(measure, take, self._runner_for(measure).relative_target())

    @cached_property
    def first_error(self) -> float:
        return self._runner_for(self.aim.measure).first_error()

    def _runner_for(self, measure: str) -> Runner:
        return replace(self.entrant.runner, question=choose(self.entrant.asked, measure=measure).question)

    def complete(self, choice: Settings) -> dict[str, float]:
        """Return the choice with the values that the user and the stated bound fix.  Tuned ones stay open."""
        if self.stated:
            return self.stated.complete(choice)
        left_open = self.entrant.open_values.keys() & self.entrant.method.hyper._field_defaults.keys()
        return {name: value for name, value in self.entrant.complete(choice).items() if name not in left_open}

    def experiment(self, choice: Settings, gamma: float | None = None) -> Experiment:
        """Return the question for ``guarantee``.  Its learning rate is open, unless this call or the user gives one."""
        gamma = gamma or self.entrant.given_rate
        at_choice = self.entrant.experiment_at(self.entrant.scope.links[0], self.complete(choice), gamma or TRIAL_RATE)
        return with_own_values(at_choice).replace(gamma=gamma)

    def setup(self, choice: Settings, gamma: float | None = None) -> Setup:
        setup = setup_of(first_step(self.experiment(choice, gamma)))
        return replace(setup, options=setup.options | {"delays": "any"}) if self.entrant.scope.any_delays else setup

    @cached_property
    def costs(self) -> Costs:
        """Where the length of a message depends on the data, these charge whole vectors."""
        return self.entrant.costs_with(self.complete)

    def space_on(self, link: Link) -> SearchSpace:
        space = self.entrant.search_space(link)
        # A formula is about one outer learning rate, whichever the runs choose.
        settings = tuple(setting for setting in space.settings if not (self.stated and setting.only_with))
        return replace(space, settings=settings, costs=self.costs)

    def seconds(self, link: Link, proved: Proved) -> float:
        return math.inf if math.isnan(proved.steps) else self.costs.seconds(link, proved.choice, proved.steps)

    def find_fastest(self, tuned: Mapping[Link, Choice]) -> dict[Link, Proved]:
        """The searches are local, so a network may take the bound of another.  Refuted if a premise is false."""
        searched = {link: self._search(self.space_on(link), choice) for link, choice in tuned.items()}
        fastest = {}
        for link, own in searched.items():
            others = (proved for other, proved in searched.items() if other.delta == link.delta)
            fastest[link] = min([own, *others], key=partial(self.seconds, link))
        return fastest

    def _search(self, space: SearchSpace, tuned: Choice) -> Proved:
        if self.stated is None:
            return self._prove_near(space, tuned)
        of_law = self._by_law(space)
        self._require_true_letters(of_law.choice)
        if self.stated.law.claim:
            return of_law
        tuned = Choice({name: tuned[name] for name in space.values})
        if not math.isfinite(of_law.steps):
            return min(of_law, self._prove_near(space, tuned), key=partial(self.seconds, space.link))
        # Short messages call for a long delay, whose proof may be out of reach.  Whole ones need a shorter delay.
        has_deltas = len(space.values.get(DELTA, ())) > 1
        whole = [self._by_law(space.restrict({DELTA: space.mildest[DELTA]})).choice] if has_deltas else []
        proved = self._prove_near(space, of_law.choice, *whole, tuned)
        return min(of_law, proved, key=partial(self.seconds, space.link))

    def _by_law(self, space: SearchSpace) -> Proved:
        assert self.stated is not None
        return Proved(*self.stated.fastest(space, self.aim.share * self.first_error), self.aim)

    def _prove_near(self, space: SearchSpace, choice: Choice, *others: Choice) -> Proved:
        """Return the best bound at these choices, or at the mildest one with its best batch."""
        seconds = partial(self.seconds, space.link)
        # Only a setting that can be turned off has `when_off`: H = 1, tau = 0 or delta = 1.
        mild = self._prove(choice | {one.name: space.mildest[one.name] for one in space.settings if one.when_off})
        best = self._with_best_batch(space, mild)
        if math.isinf(mild.steps):  # it stays above the accuracy, and a harsher choice is no lower
            return best
        if seconds(harsh := self._prove(choice)) < seconds(mild):
            best = min(best, self._with_best_batch(space, harsh), key=seconds)
        for other in others:
            # With no larger batch, a harsher choice needs no fewer steps.
            fewest = (one.steps for one in self._list_milder(space, other) if math.isfinite(one.steps))
            if space.seconds(other, max(fewest, default=1)) < seconds(best):
                best = min(best, self._prove(other), key=seconds)
        return best

    def _list_milder(self, space: SearchSpace, choice: Choice) -> Iterator[Proved]:
        ideas = [one.name for one in space.settings if one.when_off]
        for other, proved in self.tried.items():
            if batches_of(other) >= batches_of(choice) and all(other[name] == space.mildest[name] for name in ideas):
                yield proved

    def _with_best_batch(self, space: SearchSpace, best: Proved) -> Proved:
        """Halve the batch while that gains, or else double it.  If noise keeps the bound too high, take the largest."""
        counts, seconds = space.values.get(BATCHES, []), partial(self.seconds, space.link)
        if counts and math.isinf(best.steps):
            best = min(best, self._prove(best.choice | {BATCHES: counts[-1]}), key=seconds)
        start = batches_of(best.choice)
        for further in ([one for one in reversed(counts) if one < start], [one for one in counts if one > start]):
            for count in further if math.isfinite(best.steps) and batches_of(best.choice) == start else ():
                if seconds(other := self._prove(best.choice | {BATCHES: count})) >= seconds(best):
                    break
                best = other
        return best

    def _prove(self, choice: Choice) -> Proved:
        if choice not in self.tried:
            self.tried[choice] = self.prove(choice)
        return self.tried[choice]

    @shown("compare")  # its best answer so far leaves the bar with it
    def prove(self, choice: Choice, gamma: float | None = None) -> Proved:
        """Return the bound of ``guarantee`` at this choice.  ``why_none`` keeps the reason if it has none."""
        try:
            setup, bounds, share = self._ask(choice, gamma)
        except Refuted:
            raise
        except REFUSALS as why:
            self.why_none = str(why).rstrip(".")
            return Proved(choice)
        rate, steps = leading_rate(setup, bounds, share)
        if rate is None:
            self.why_none = bounds.why.rstrip(".")
            return Proved(choice)
        aim = Aim(rate.statement["measure"], str(rate.statement["take"]), share)
        values = Choice({name: value for name, value in bounds.hyper.items() if name != "gamma"})
        return Proved(choice, float(rate.hyper["gamma"]), steps, aim, rate, values)

    def _ask(self, choice: Choice, gamma: float | None) -> tuple[Setup, Bounds, float]:
        if self.entrant.allocates:
            raise Unsupported("a rate assumes a common minimiser")
        if not (gamma or self._any_delta or (self.stated and not self.entrant.is_convex)):
            trial = first_step(experiment := self.experiment(choice))
            effort = (
                Effort.FINE_RATES
                if self.stated
                else Effort.ROUND_RATES
                if times_other_error(self.entrant)
                else Effort.WHOLE_BOUND
            )
            return setup_of(trial), find_bounds(experiment, trial, effort=effort), self.entrant.question.goal.target
        # This bound stands beside the stated one, so it has the same error, such as a mean over the rounds' starts.
        setup, (measure, take, share) = self.setup(choice, gamma), self.aim
        of_run = with_pooled_workers(class_of(setup, noise_may_grow=True, may_be_convex=self.entrant.is_convex), setup)
        form = measure, Take(found("last" if take == "best" else take, map(str, Take), "take"))
        about = of_run if self._any_delta else with_narrower_class(of_run, setup), form
        names = [] if gamma else ["gamma"]
        bounds = tuned_bound(
            setup, measure, share, open_names=names, last_only=True, effort=Effort.FINE_RATES, about=about
        )
        return setup, bounds, share

    def _require_true_letters(self, choice: Choice) -> None:
        """Test what the stated bound takes from the problem, the compressor and the graph."""
        assert self.stated is not None
        setup, constants = self.setup(choice), self.stated.constants
        try:
            class_of(setup)  # its spot checks test what a user has declared
        except Refuted:
            raise
        except REFUSALS:
            pass
        of_graph = {"rho": constants["s"] ** 2} if "s" in constants else {}
        require_true_letters({**constants_at(self.entrant, choice), **of_graph}, setup, per_worker=True)

    def has_tested_seconds(self, link: Link, choice: Choice) -> bool:
        """Hold the seconds and the bits of this choice against a second count.  Refuted if they differ."""
        entrant, share = self.entrant, self.complete(choice).get(DELTA)
        sends_all = entrant.messages and entrant.messages.is_sparse and (share or 1) >= 1
        timed = entrant.scope.network.with_exchange(encode=0) if sends_all else entrant.scope.network
        network = timed.arguments(link.latency, link.bandwidth) | {"kept": share}

        def cost_after(steps: float) -> Cost:
            bits = float(self.costs.bits(choice, np.array([steps])).up[0])
            seconds = math.nan if timed.speeds.random else self.costs.seconds(link, choice, steps)
            return Cost(steps, math.nan, bits, seconds)

        with suppress(Unsupported, UsageError):  # a step whose bits cannot be counted
            return "seconds" in require_true_costs(self.setup(choice), network, cost_after)
        return False
