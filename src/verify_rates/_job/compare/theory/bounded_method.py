"""A method as its bound sees it.  What the bound fixes or assumes stays here, and never reaches the measured runs.

A theorem or claim may fix a hyper-parameter, need another compressor, or bound another error than the one that the runs
measure.  So ``BoundedMethod`` has its own ``costs`` of a step and its own search space.  Its ``tester`` evaluates the
bound and tests it by runs, and ``prove`` asks the prover of ``guarantee`` about one choice.

The bound is a ``Law``: a formula for the error after k rounds, with a limit on the step size.  For gradient descent,
it may say that the mean squared gradient is at most ``2 (f(x0) - inf f)/(gamma k)`` if ``gamma <= 1/L``.  A theorem is
such a formula that we have proved, and a claim is one from a paper or from the user.
"""

import math
from collections.abc import Mapping
from contextlib import suppress
from dataclasses import dataclass, field, replace
from functools import cached_property

import numpy as np

from verify_rates._job.compare.theory.bound_tester import BoundTester
from verify_rates._job.compare.theory.promises import Promise
from verify_rates._job.experiment.costs import Cost
from verify_rates._job.experiment.runs import TRIAL_RATE, first_step, setup_of
from verify_rates._job.guarantees.assumptions import Refuted, class_of
from verify_rates._job.guarantees.covered_run import leading_rate
from verify_rates._job.guarantees.forced import constants_within_bounds, narrowest_constants
from verify_rates._job.guarantees.noise_choice import with_pooled_workers
from verify_rates._job.guarantees.premises.gate import require_true_costs, require_true_letters
from verify_rates._job.guarantees.proofs.sparsifiers import with_narrower_class
from verify_rates._job.guarantees.run_rate import forms_to_bound
from verify_rates._job.guarantees.tuned_bound import REFUSALS, Bounds, Effort, tuned_bound
from verify_rates._job.pricing.axes import Link
from verify_rates._job.pricing.costs import Costs
from verify_rates._job.pricing.settings import DELTA, Choice, Settings, batches_of
from verify_rates._job.tuning.question.error_measures import usual_error
from verify_rates._job.tuning.question.plan import CONSTANT
from verify_rates._job.tuning.question.task import Task
from verify_rates._job.tuning.runs.entrant import Entrant
from verify_rates._job.tuning.runs.search_space import SearchSpace
from verify_rates._support.progress import shown
from verify_rates.errors import Unsupported, UsageError, found
from verify_rates.solvers._engine.history import Setup
from verify_rates.solvers._operators.measures import size_of
from verify_rates.theory._lyapunov.job import NONLINEAR_WORDS
from verify_rates.theory._lyapunov.proof.rate_program import Take
from verify_rates.theory._symbolic.assumptions.record import Key
from verify_rates.theory._time_complexity.law import Law


@dataclass(frozen=True)
class BoundedMethod:
    """A method on a task, with its bound for all parameters if it has one.

    Attributes
    ----------
    entrant : the method on its problem, with the compressor that the bound is about.
    hyper : the hyper-parameters at which the bound is taken, such as a momentum beta.
    formula : the theorem or claim for all parameters.
    constants : the symbols of the bound that describe the compressor and the graph.
    origin : the id of the claim, or why there is no bound for all parameters.
    any_delta : a bound must hold for every larger delta too, since the runs change theirs.
    follows_runs : no theorem chooses for its bounds, which are on the error of the runs and at a given learning rate.
    """

    entrant: Entrant
    hyper: Mapping[str, float]
    formula: Law | None = None
    constants: Mapping[str, float] = field(default_factory=dict)
    origin: str = ""
    any_delta: bool = False
    follows_runs: bool = False

    def for_times(self) -> BoundedMethod:
        """Return the bounds that are timed.  A theorem has its own error and learning rate, so it may not serve."""
        entrant, task = self.entrant, self.entrant.task
        has_own_error = task.error and usual_error(task.problem) == "function_gap"
        serves = self.formula and not (has_own_error or entrant.given_rate)
        if serves or entrant.entry.claim_on(task) or self.any_delta:
            return self
        return BoundedMethod(entrant, self.hyper, follows_runs=True)

    @cached_property
    def tester(self) -> BoundTester:
        """The tester of the bound, whose runs measure the error that the bound is about."""
        entrant, task = self.entrant, self.entrant.task
        # `measure` names the error, and `take` the iterates that count: the last one, or the mean over all.
        usual = replace(task, error="").measure  # of its class, whatever the runs measure
        runner = replace(entrant.runner, measure=usual, take="last" if task.convex else "mean", schedule=CONSTANT)
        if self.follows_runs:
            measure = task.measure if task.convex else usual_error(task.problem)
            runner = replace(runner, measure=measure, take="last" if task.convex else "mean_of_steps")
        elif self.formula:
            runner = replace(runner, measure=self._insert_threshold(self.formula.measure), take=self.formula.take)
        elif NONLINEAR_WORDS & entrant.entry.operations and not task.convex:
            # A step that clips or takes signs is bounded in its own measure, such as the l1 norm of the gradient.
            setup = self.setup(entrant.complete(entrant.mildest))
            with suppress(*REFUSALS):
                runner = replace(runner, measure=forms_to_bound(setup, class_of(setup, may_be_convex=False), "")[-1][0])
        return BoundTester(runner, self.formula, self.hyper, self.constants, full_pass=task.full_pass)

    def setup(self, settings: Settings, gamma: float | None = None, task: Task | None = None) -> Setup:
        """Return what a proof is about: the run at this step size, or else at a very short one."""
        entrant = replace(self.entrant, task=task) if task else self.entrant
        setup = setup_of(first_step(entrant.experiment_at(entrant.plan.links[0], settings, gamma or TRIAL_RATE)))
        return replace(setup, options=setup.options | {"delays": "any"}) if entrant.plan.any_delays else setup

    @shown("compare")  # its best answer so far leaves the bar with it
    def prove(self, settings: Settings) -> Promise:
        """Return the bound of ``guarantee``'s search for these values; Unsupported says why it has none."""
        entrant, task = self.entrant, self.entrant.task
        if self.any_delta or (self.formula and not task.convex):  # a theorem's mean may be over the rounds' starts
            return self.prove_for_tester(settings)
        setup = self.setup(settings, entrant.given_rate)
        open_names = [] if entrant.given_rate else ["gamma", *entrant.entry.open_values]
        effort = Effort.FINE_RATES if self.formula else Effort.ROUND_RATES if task.error else Effort.WHOLE_BOUND
        bounds = tuned_bound(setup, entrant.runner.measure_name, task.target, open_names=open_names, effort=effort)
        return _promise_of(setup, bounds, task.target)

    @shown("compare")
    def prove_for_tester(self, settings: Settings, gamma: float | None = None, task: Task | None = None) -> Promise:
        """Return that prover's bound on the tester's error, so that it may stand beside the formula or meet runs."""
        runner, task = self.tester.runner, task or self.entrant.task
        setup, share = self.setup(settings, gamma, task), runner.relative_target(task)
        of_run = with_pooled_workers(class_of(setup, noise_may_grow=True, may_be_convex=task.convex), setup)
        take = Take(found("last" if runner.take == "best" else runner.take, map(str, Take), "take"))
        about = of_run if self.any_delta else with_narrower_class(of_run, setup), (runner.measure_name, take)
        open_names = [] if gamma else ["gamma"]
        bounds = tuned_bound(
            setup,
            runner.measure_name,
            share,
            open_names=open_names,
            last_only=True,
            effort=Effort.FINE_RATES,
            about=about,
        )
        return _promise_of(setup, bounds, share)._replace(form=None)

    def steps_at_rate(self, settings: Settings, gamma: float) -> float:
        """Return the steps of a checked proof for just these values, which may beat the formula; NaN without one."""
        if self.formula and self.formula.has_constants and math.isfinite(gamma):
            with suppress(*REFUSALS):
                promise = self.prove_for_tester(settings, gamma)
                return math.nan if promise.is_unchecked else promise.steps
        return math.nan

    def require_true_constants(self, choice: Choice) -> None:
        """Test what a formula takes from the problem, the compressor and the graph, as ``guarantee`` does."""
        task, setup = self.entrant.task, self.setup(self.complete(choice))
        try:
            class_of(setup)  # its spot checks test what a user has declared
        except Refuted:
            raise
        except REFUSALS:
            pass
        is_testable = not task.is_hard and math.isfinite(task.problem.constants.L_max)
        letters = task.values_at(batches_of(choice)) if is_testable else {}
        of_graph = {"rho": self.constants["s"] ** 2} if "s" in self.constants else {}
        require_true_letters({**letters, **of_graph}, setup, per_worker=True)

    def hard_constants(self, choice: Settings) -> dict[str, float]:
        """Return the constants of a hard function that lies in each class that a bound on this choice may take."""
        task, batches = self.entrant.task, batches_of(choice)
        if self.entrant.entry.claim_on(task):
            return constants_within_bounds(task, batches)
        return narrowest_constants(task, batches, self.setup(self.complete(choice)))

    def _insert_threshold(self, measure: str) -> str:
        """Return the name of the measure with the value of its clipping threshold, if it has one.

        A theorem on clipped SGD bounds ``<g, clip(g, c)>`` for the gradient g, and holds for every threshold c.  A run
        can measure that only for a number.  So with c = 0.5, "grad_clipped.c" becomes "grad_clipped(c=0.5)".
        """
        gradient_norm = size_of(measure)
        if not (gradient_norm and gradient_norm.threshold):
            return measure
        values = {**self.entrant.entry.method.hyper._field_defaults, **self.hyper}
        return f"{measure.partition('.')[0]}(c={values[gradient_norm.threshold]!r})"

    def complete(self, choice: Settings) -> dict[str, float]:
        """Return the choice with the other hyper-parameters, as the user and the bound fix them."""
        if self.formula:
            return self.tester.complete(self.entrant.task.values, choice)
        settings, entry = self.entrant.complete(choice), self.entrant.entry
        if self.follows_runs:  # the search of a bound begins at the defaults
            defaults = entry.method.hyper._field_defaults
            settings |= {name: defaults[name] for name in entry.open_values.keys() & defaults}
        return settings

    @cached_property
    def costs(self) -> Costs:
        """The cost model.  Where the length of a message depends on the data, it charges whole vectors."""
        return self.entrant.costs_with(self.complete)

    def require_true_costs(self, link: Link, choice: Choice) -> bool:
        """Test the seconds and the bits of this choice, as ``guarantee`` does.  Return whether the seconds could be."""
        entrant, settings = self.entrant, self.complete(choice)
        setup = self.setup(settings)
        sends_all = entrant.messages and entrant.messages.is_sparse and settings.get(DELTA, 1) >= 1
        timed = entrant.plan.network.with_exchange(encode=0) if sends_all else entrant.plan.network
        network = timed.arguments(link.latency, link.bandwidth) | {"kept": settings.get(DELTA)}

        def cost_after(steps: float) -> Cost:
            bits = float(self.costs.bits(choice, np.array([steps])).up[0])
            return Cost(steps, math.nan, bits, math.nan if is_random else self.costs.seconds(link, choice, steps))

        is_random = bool(entrant.plan.network.speeds.random)
        try:
            return "seconds" in require_true_costs(setup, network, cost_after)
        except Unsupported, UsageError:  # a step whose bits cannot be counted
            return False

    def search_space(self, link: Link) -> SearchSpace:
        """Return the values of H, tau, delta and the batch that runs may choose, priced by the bound's ``costs``."""
        space = self.entrant.search_space(link)
        # A formula is about one outer learning rate, whichever the runs choose.
        settings = tuple(setting for setting in space.settings if not (self.formula and setting.only_with))
        return replace(space, settings=settings, costs=self.costs)


def _promise_of(setup: Setup, bounds: Bounds, share: float) -> Promise:
    rate, steps = leading_rate(setup, bounds, share)
    if rate is None:
        raise Unsupported(bounds.why)
    if math.isinf(steps):
        return Promise(math.nan, steps, not rate.checked, rate.floor)
    form = rate.statement["measure"], str(rate.statement["take"])
    values = {name: value for name, value in bounds.hyper.items() if name != "gamma"}
    is_narrow = Key.REWRITTEN in rate.statement
    return Promise(float(rate.hyper["gamma"]), steps, not rate.checked, math.nan, is_narrow, form, values)
