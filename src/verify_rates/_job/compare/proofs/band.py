"""Write the proved and the forced times of one method into its study, with the verdict on its bound."""

import math
from collections.abc import Iterator, Mapping
from dataclasses import replace

from verify_rates._job.compare.answer.doubts import warn_of_mean_time, with_notes
from verify_rates._job.compare.answer.old_phrases import facts_of
from verify_rates._job.compare.answer.result import Basis, Gap, Goal, Outcome, Point, Study
from verify_rates._job.compare.proofs.forced import ForcedTimes
from verify_rates._job.compare.proofs.prover import Proved, Prover, times_other_error
from verify_rates._job.compare.proofs.stated import StatedBound, find_stated_bound
from verify_rates._job.compare.proofs.statement import state_bound
from verify_rates._job.compare.proofs.verdict import Verdict, find_verdict
from verify_rates._job.experiment.caveats import Caveat, Kind
from verify_rates._job.guarantees.assumptions import Refuted
from verify_rates._job.pricing.axes import Axis, Link
from verify_rates._job.pricing.number_formats import format_percent
from verify_rates._job.pricing.settings import Choice, batches_of, without_batches
from verify_rates._job.pricing.trace_costs import TraceCosts
from verify_rates._job.tuning.question.error_measures import describe_error, usual_error
from verify_rates._job.tuning.question.scope import CONSTANT
from verify_rates._job.tuning.runs.entrant import Entrant
from verify_rates._support.lists import join_with_and
from verify_rates.errors import Unsupported
from verify_rates.theory._time_complexity.answer import InSeconds

FITTED = "A proved time is that of `guarantee` at the chosen values, whose constants are smaller than the theorem's"
AT_MINIMISER = "A proved time assumes the noise at the minimiser with expected smoothness, and no bounded variance"


class Band:
    """The worst case on all networks.  ``tuned`` has the choices of the runs, and ``bounds`` those of the proofs."""

    def __init__(
        self, entrant: Entrant, tuned: Mapping[Link, Choice], title: str = "", *, any_delta: bool = False
    ) -> None:
        self._scope, self._title = entrant.scope, title or entrant.title
        self._own_messages = entrant.messages
        # Proved steps do not depend on the network.  So the settings are searched at the means of a trace, which is
        # quick, and only the chosen ones are timed along it.
        if recording := self._scope.network.recording:
            entrant = replace(entrant, scope=replace(self._scope, network=replace(self._scope.network, recording=None)))
        claim = entrant.claim
        self.stated: StatedBound | None = None
        try:
            self.stated = find_stated_bound(entrant, [tuned[link] for link in self._scope.axes[0].links])
            entrant, self._origin = self.stated.entrant, claim.id if claim else ""
        except Unsupported as why:
            if claim:
                raise
            self._origin = str(why).rstrip(".")

        # A theorem has its own error and learning rate, so its time may answer another question.
        asks_otherwise = (
            times_other_error(entrant) and usual_error(entrant.problem) == "function_gap"
        ) or entrant.given_rate
        timed = self.stated if claim or any_delta or not asks_otherwise else None
        self._prover = prover = Prover(entrant, timed, any_delta=any_delta)
        self._costs = replace(entrant, scope=self._scope).costs_with(prover.complete) if recording else prover.costs
        self._fault, self._has_untested_seconds = "", False
        try:
            self.bounds = prover.find_fastest(tuned)
            tests = [prover.has_tested_seconds(link, bound.choice) for link, bound in self._reaching.items()]
            self._has_untested_seconds = bool(tests) and bool(recording or not all(tests))
        except Refuted as fault:
            self._fault = str(fault).rstrip(".")
            self.bounds = {link: Proved(choice) for link, choice in tuned.items()}
        self._forced = None if self._scope.is_map or recording else ForcedTimes(prover, self._reaching)

    @property
    def _reaching(self) -> dict[Link, Proved]:
        return {link: bound for link, bound in self.bounds.items() if math.isfinite(bound.steps)}

    def add_verdict(self, study: Study) -> Study:
        """Return the study with the bound's statement, its verdict, and all else that is the same on every network."""
        stated, prover, scope, facts = self.stated, self._prover, self._scope, facts_of(study)
        if fault := self._fault:
            origin = "a premise of its bound is false"
            return replace(study, origin=origin, outcome=Outcome.CONTRADICTED, finding=fault, objections=[fault])
        reaching, least = list(self._reaching.values()), self._find_least_promised()
        if not (reaching or prover.stated) and math.isnan(least):
            facts = replace(facts, caveats=[*facts.caveats, Caveat(Kind.BOUND, f"no bound: {prover.why_none}")])
            if stated is None:
                return replace(study, facts=facts, origin="; ".join(dict.fromkeys([self._origin, prover.why_none])))

        tested = (reaching or list(self.bounds.values()))[0]
        verdict = Verdict(Outcome.UNTESTED, "", {}) if scope.is_map else find_verdict(stated, prover, tested)
        finding = verdict.sentence.rstrip(".")
        aims = sorted({bound.aim or prover.aim for bound in reaching} or {prover.aim})
        accuracies = {f"{describe_error(*aim[:2])} is {format_percent(aim.share)} of its start" for aim in aims}
        study = replace(
            study,
            facts=replace(facts, bound_goals=[Goal.of(*aim) for aim in aims]),
            basis=self._basis,
            origin=self._origin,
            bound_accuracy=" or ".join(sorted(accuracies)),
            unmet=prover.stated.list_unmet() if prover.stated else [],
            least_promised=least,
            has_unchecked_rate=any(bound.rate and not bound.rate.checked for bound in reaching),
            outcome=verdict.outcome,
            finding=finding,
            evidence=verdict.evidence,
            objections=[finding] if verdict.outcome is Outcome.CONTRADICTED else [],
        )
        if stated and not scope.is_map:
            # The order in seconds is stated for the middle network, and only for whole or sparse messages.
            links, messages = scope.axes[0].links, stated.entrant.messages
            has_order = (messages is None or messages.is_sparse) and not scope.network.recording
            network = stated.entrant.costs_with(stated.complete).network(links[len(links) // 2]) if has_order else None
            study = replace(study, statement=state_bound(stated.law, network))
        return with_notes(study, self._list_remarks(), self._warn_of_trace())

    def add_edges(self, study: Study, axis: Axis) -> Study:
        """Return the study with both edges of the band at each network, and with its gap at the middle one."""
        points = [self._add_edges_at(point, link) for point, link in zip(study.points, axis.links, strict=True)]
        gap = None if study.basis is Basis.ORDER else Gap.at(points[len(points) // 2])
        return replace(study, points=points, gap=gap, why_not_forced=self._forced.why_none if self._forced else "")

    @property
    def _basis(self) -> Basis:
        if self.stated is None:
            return Basis.RATE
        if not self.stated.law.has_constants:
            return Basis.ORDER
        return Basis.CLAIM if self.stated.law.claim else Basis.THEOREM

    def _find_least_promised(self) -> float:
        """Return the share of the first error at which the bound levels off, if that is above the target everywhere."""
        prover = self._prover
        if self._reaching or not any(math.isinf(bound.steps) for bound in self.bounds.values()):
            return math.nan
        if prover.stated:
            return prover.stated.floor(prover.space_on(self._scope.links[0])) / prover.first_error
        return min(one.rate.floor for one in prover.tried.values() if one.rate) / prover.first_error

    def _warn_of_trace(self) -> Iterator[str]:
        recording = self._scope.network.recording
        if recording and not recording.is_constant and isinstance(self._costs, TraceCosts):
            limits = [(self._costs.max_simulated_steps(one.choice), one.steps) for one in self._reaching.values()]
            if passed := [limit for limit, steps in limits if limit < steps]:
                yield warn_of_mean_time(f"the bound of {self._title}", f"{min(passed):,}")

    def _list_remarks(self) -> Iterator[str]:
        """Yield sentences on the bound's constants, and on where it is about something else than the runs."""
        if self._has_untested_seconds:
            yield f"The seconds of a step of {self._title} are not tested against a second count"
        if self._scope.schedule != CONSTANT:
            yield "The worst case has the learning rates of its bound, and not the schedule of the runs"
        if self._scope.network.recording:
            yield "On a trace, the proved steps are timed along it, and the worst case has no lower edge"
        rates = [bound.rate for bound in self._reaching.values() if bound.rate]
        if any(rate.statement.get("expected_smoothness") for rate in rates):
            yield AT_MINIMISER
        if rates and self.stated:
            yield FITTED
        if self._prover.stated is None:
            if rates and (names := list(self._prover.entrant.open_values)):
                yield f"The bound of {self._title} need not have the {join_with_and(names)} of its tuned runs"
        elif differences := self._list_differences(self._prover.stated):
            yield f"The bound of {self._title} is taken with {join_with_and(differences)}, which its runs need not have"

    def _list_differences(self, stated: StatedBound) -> list[str]:
        """List the hyper-parameters and the compressor that the law fixes, while the runs may have others."""
        entrant, law = stated.entrant, stated.law
        defaults = entrant.method.hyper._field_defaults
        in_runs = defaults | entrant.complete(entrant.mildest)
        in_bound = defaults | stated.complete({"delta": 1, **entrant.mildest})
        tuned_in_runs = {setting.name for setting in entrant.settings if setting.is_tuned} | set(entrant.open_values)
        differences = [
            f"{name} = {value}"
            for name, value in {**defaults, **stated.hyper, **law.hyper, **law.numbers}.items()
            if name not in {"gamma", *law.settings} and (name in tuned_in_runs or in_runs[name] != in_bound[name])
        ]
        if entrant.messages and entrant.messages != self._own_messages:
            differences.append(entrant.messages.description)
        return differences

    def _add_edges_at(self, point: Point, link: Link) -> Point:
        bound, prover = self.bounds[link], self._prover
        if not math.isfinite(bound.steps):
            return replace(point, bound=bound.steps)
        if math.isinf(point.tuned):  # the search has tried only some values, and the bound shows that others arrive
            point = replace(point, tuned=math.nan)
        choice, seconds = bound.choice | bound.values, self._costs.seconds(link, bound.choice, bound.steps)
        pace = prover.costs.seconds_per_step(link, bound.choice)
        point = replace(
            point,
            settings=without_batches(choice),
            batches=batches_of(choice),
            gamma=bound.gamma,
            pace=pace if math.isclose(seconds, bound.steps * pace) else seconds / bound.steps,
            bound=seconds,
            forced=self._forced.seconds(link, bound) if self._forced else math.nan,
        )
        if (stated := prover.stated) is None:
            return point
        in_seconds = InSeconds(stated.law, prover.costs.network(link, point.batches))
        point = replace(point, regime=in_seconds.regime_at(stated.symbols_at(choice)))
        if self._scope.rates and not self._scope.is_map and stated.law.has_constants and math.isfinite(bound.gamma):
            sharper = prover.prove(choice, bound.gamma)
            if sharper.rate and sharper.rate.checked:
                return replace(point, at_numbers=self._costs.seconds(link, bound.choice, sharper.steps))
        return point
