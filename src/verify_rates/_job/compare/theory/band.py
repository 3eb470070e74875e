"""Add the worst case and its verdict to the simulated results of one method on one problem.

On each network the worst case is a band of seconds.  Its lower edge is what an explicit hard function forces.  Its
upper edge is what a bound promises at its own best settings and step size.  That bound is a theorem or claim for all
parameters, or else a rate that is proved for given values.

``worst_case.py`` computes both edges.  ``Band`` writes them into the result: ``add_verdict`` adds the bound's
statement and whether a run contradicts it, and ``add_edges`` adds the seconds on a range of networks.
"""

import math
from collections.abc import Iterator, Mapping
from dataclasses import replace

from verify_rates._job.compare.answer.doubts import warn_of_mean_time, with_notes
from verify_rates._job.compare.answer.old_phrases import facts_of
from verify_rates._job.compare.answer.result import Basis, Goal, Outcome, Point, Study
from verify_rates._job.compare.theory.bounds import find_bound, state_bound
from verify_rates._job.compare.theory.verdict import Verdict, find_verdict
from verify_rates._job.compare.theory.worst_case import WorstCase
from verify_rates._job.experiment.caveats import Caveat, Kind
from verify_rates._job.guarantees.assumptions import noise_at_minimiser
from verify_rates._job.pricing.axes import Axis, Link
from verify_rates._job.pricing.number_formats import format_percent
from verify_rates._job.pricing.settings import Choice, batches_of, without_batches
from verify_rates._job.pricing.trace_costs import TraceCosts
from verify_rates._job.tuning.question.error_measures import describe_error
from verify_rates._job.tuning.question.plan import CONSTANT
from verify_rates._job.tuning.runs.entrant import Entrant
from verify_rates._support.lists import join_with_and
from verify_rates.theory._time_complexity.law import Law

FITTED = (
    "A proved time comes from the prover of `guarantee`, at the chosen values and the problem's own constants. "
    "That gives smaller constants than the theorem states, and may allow a longer step"
)
AT_MINIMISER = (
    "A proved time may assume the noise at the minimiser with expected smoothness, in place of a bounded variance"
)


class Band:
    """The worst case on all networks.  ``tuned`` has the choices of the runs.

    ``_stated`` is the method under the assumptions of its bound.  Its ``formula`` is that bound for all parameters, or
    None if there is none.  The verdict is about that, and the seconds are those of ``_bounded``.
    """

    def __init__(
        self, entrant: Entrant, tuned: Mapping[Link, Choice], title: str = "", *, any_delta: bool = False
    ) -> None:
        self._entrant = entrant
        self._title = title or entrant.entry.title
        self.first_axis = entrant.plan.axes[0]
        # Proved steps do not depend on the network.  So the settings are searched at the means of a trace, which is
        # quick, and only the chosen ones are timed along it.
        recording = entrant.plan.network.recording
        constant = replace(entrant.plan.network, recording=None)
        at_means = replace(entrant, plan=replace(entrant.plan, network=constant)) if recording else entrant
        bounded = find_bound(at_means, [tuned[link] for link in self.first_axis.links])
        self._stated = replace(bounded, any_delta=any_delta)
        self._bounded = self._stated.for_times()
        self._costs = self._bounded.costs
        if recording:
            self._costs = replace(self._bounded.entrant, plan=entrant.plan).costs_with(self._bounded.complete)
        self._has_lower_edge = not (entrant.plan.is_map or recording)
        self._worst_case = WorstCase(self._bounded)
        self._bounds = self._worst_case.find_upper_edges(tuned)
        # All networks are searched before any is read, since each may find a better choice for the others.
        for link, bound in self._bounds.items():
            if math.isfinite(bound.promise.steps) and self._has_lower_edge:
                self._worst_case.search_lower_edge(link, bound)

    @property
    def proved_steps(self) -> float:
        """Those of the bound on the first network."""
        return self._bounds[self.first_axis.links[0]].promise.steps

    def add_verdict(self, study: Study) -> Study:
        """Return the study with the bound's statement, its verdict, and all else that is the same on every network."""
        bounded, formula, worst_case = self._stated, self._stated.formula, self._worst_case
        if fault := worst_case.fault:
            origin = "a premise of its bound is false"
            return replace(study, origin=origin, outcome=Outcome.CONTRADICTED, finding=fault, objections=[fault])
        if self._bounded.follows_runs and not (worst_case.promised or worst_case.floors):
            facts, missing = facts_of(study), Caveat(Kind.BOUND, f"no bound: {worst_case.why_no_rate}")
            study = replace(study, facts=replace(facts, caveats=[*facts.caveats, missing]))
        if formula is None and not (worst_case.promised or worst_case.floors):
            return replace(study, origin="; ".join(dict.fromkeys([bounded.origin, worst_case.why_no_rate])))
        is_map = self._entrant.plan.is_map
        verdict = Verdict(Outcome.UNTESTED, "", {}) if is_map else find_verdict(bounded, worst_case.promised)
        never_accurate = any(math.isinf(bound.promise.steps) for bound in self._bounds.values())
        # Noise or heterogeneity may keep the bound above the accuracy for ever.  Then we report what it does reach.
        has_floor = never_accurate and not worst_case.promised and (self._bounded.formula or worst_case.floors)

        # The order in seconds is stated for the middle network, and only for whole or sparse messages.
        links, messages = self._entrant.plan.axes[0].links, bounded.entrant.messages
        middle = bounded.costs.network(links[len(links) // 2])
        is_on_trace = self._entrant.plan.network.recording is not None
        network = middle if (messages is None or messages.is_sparse) and not is_on_trace else None
        forms = self._list_forms()
        study = with_notes(study, self._remarks(), self._warn_of_trace())
        accuracies = {f"{describe_error(*one[:2])} is {format_percent(one[2])} of its start" for one in forms}
        return replace(
            study,
            facts=replace(facts_of(study), bound_goals=[Goal.of(*form) for form in forms]),
            basis=self._basis(),
            origin=bounded.origin,
            bound_accuracy=" or ".join(sorted(accuracies)),
            statement=state_bound(formula, network) if formula and not is_map else None,
            unmet=worst_case.unmet,
            least_promised=worst_case.best_accuracy(links[0]) if has_floor else math.nan,
            outcome=verdict.outcome,
            finding=verdict.sentence.rstrip("."),
            evidence=verdict.evidence,
            runs_tested=len(bounded.tester.tested),
            objections=[verdict.sentence.rstrip(".")] if verdict.outcome is Outcome.CONTRADICTED else [],
        )

    def add_edges(self, study: Study, axis: Axis) -> Study:
        """Return the study with both edges of the band at each network of the axis."""
        points = [self._add_edges_at(point, link) for point, link in zip(study.points, axis.links, strict=True)]
        study = replace(study, points=points, why_not_forced=self._worst_case.why_not_forced)
        return replace(study, has_unchecked_rate=self._worst_case.has_unchecked_rate)

    def _list_forms(self) -> list[tuple[str, str, float]]:
        """List the measure, the take and the target of each bound.  That of ``guarantee`` may be on a mean."""
        task, runner = self._entrant.task, self._bounded.tester.runner
        forms = {one.promise.form for one in self._bounds.values() if math.isfinite(one.promise.steps)} or {None}
        of_tester = runner.measure_name, runner.take, runner.relative_target(task)
        return sorted((*form, task.target) if form else of_tester for form in forms)

    def _warn_of_trace(self) -> Iterator[str]:
        recording = self._entrant.plan.network.recording
        link_varies = recording and not recording.is_constant
        if link_varies and isinstance(self._costs, TraceCosts) and not self._entrant.entry.adapts:
            limits = [(self._costs.max_simulated_steps(one.choice), one.promise.steps) for one in self._bounds.values()]
            if passed := [limit for limit, steps in limits if limit < steps < math.inf]:
                yield warn_of_mean_time(f"the bound of {self._title}", f"{min(passed):,}")

    def _basis(self) -> Basis:
        """Return the kind of the bound: a rate for given values, a claim in O(...), a full claim, or a theorem."""
        formula = self._stated.formula
        if formula is None:
            return Basis.RATE
        if not formula.has_constants:
            return Basis.ORDER
        return Basis.CLAIM if self._entrant.entry.claim_on(self._entrant.task) else Basis.THEOREM

    def _remarks(self) -> Iterator[str]:
        """Yield sentences on the bound's constants, and on where it is about something else than the runs."""
        if self._worst_case.has_untested_seconds or (
            self._worst_case.promised and self._entrant.plan.network.recording
        ):
            yield f"The seconds of a step of {self._title} are not tested against a second count"
        plan = self._entrant.plan
        if plan.schedule != CONSTANT:
            yield "The worst case has the learning rates of its bound, and not the schedule of the runs"
        if plan.network.recording:
            yield "On a trace, the proved steps are timed along it, and the worst case has no lower edge"
        task = self._entrant.task
        if self._worst_case.has_fitted_constants and task.convex and noise_at_minimiser(task.problem):
            yield AT_MINIMISER
        if self._worst_case.has_fitted_constants and self._stated.formula:
            yield FITTED
        if self._bounded.formula is None:
            if self._worst_case.promised and (names := list(self._entrant.entry.open_values)):
                yield f"The bound of {self._title} need not have the {join_with_and(names)} of its tuned runs"
            return
        if differences := self._differences_from_runs(self._bounded.formula):
            yield f"The bound of {self._title} is taken with {join_with_and(differences)}, which its runs need not have"

    def _differences_from_runs(self, formula: Law) -> list[str]:
        """List the hyper-parameters and the compressor that the formula fixes, while the runs may have others."""
        entrant, entry = self._entrant, self._entrant.entry
        defaults = entry.method.hyper._field_defaults
        # Both sides are read at the choice nearest to plain SGD (`mildest`), with all that each of them fixes.
        in_runs = defaults | entrant.complete(entrant.mildest)
        in_bound = defaults | self._bounded.complete({"delta": 1, **entrant.mildest})
        tuned_in_runs = {setting.name for setting in entry.settings if setting.is_tuned} | set(entry.open_values)
        free_in_bound = {"gamma", *formula.settings}

        stated = {**defaults, **self._bounded.hyper, **formula.hyper, **formula.numbers}
        differences = [
            f"{name} = {value}"
            for name, value in stated.items()
            if name not in free_in_bound and (name in tuned_in_runs or in_runs[name] != in_bound[name])
        ]
        messages = self._bounded.entrant.messages
        if messages and messages != entrant.messages:
            differences.append(messages.description)
        return differences

    def _add_edges_at(self, point: Point, link: Link) -> Point:
        """Return the point with the bound's settings and seconds, and with the lower edge."""
        bounded, worst_case = self._bounded, self._worst_case
        choice, promise, regime = self._bounds[link]
        if not math.isfinite(promise.steps):
            return replace(point, bound=promise.steps)
        if math.isinf(point.tuned):  # the search has tried only some values, and the bound shows that others arrive
            point = replace(point, tuned=math.nan)
        point = replace(
            point,
            settings=without_batches(choice) | dict(promise.values or {}),
            batches=batches_of(choice),
            gamma=promise.gamma,
            regime=regime,
            pace=bounded.costs.seconds_per_step(link, choice),
            bound=self._costs.seconds(link, choice, promise.steps),
            forced=worst_case.lower_edge(link, self._bounds[link]) if self._has_lower_edge else math.nan,
        )
        if promise.steps and not math.isclose(point.bound, promise.steps * point.pace):  # its steps differ in price
            point = replace(point, pace=point.bound / promise.steps)

        if not self._entrant.plan.rates or self._entrant.plan.is_map:
            return point
        sharper = bounded.steps_at_rate(bounded.complete(choice | (promise.values or {})), promise.gamma)
        return replace(point, at_numbers=self._costs.seconds(link, choice, sharper))
