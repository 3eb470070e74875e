"""One method on one testbed, over all networks: its runs, their prediction, and its worst case."""

from __future__ import annotations

import math
from collections.abc import Iterator
from dataclasses import replace

import numpy as np

from verify_rates._compare.bounds import statement_of
from verify_rates._compare.lattice import Choice, CountedPaces, Link
from verify_rates._compare.measured import Measured
from verify_rates._compare.plan import Subject, batches_per_gradient
from verify_rates._compare.predicted import Predicted
from verify_rates._compare.question import Axis
from verify_rates._compare.result import CLOSE, Basis, Outcome, Point, Study
from verify_rates._compare.runner import Promise, Runner, error_in_words
from verify_rates._compare.tuning import Ending
from verify_rates._compare.verdict import verdict_on
from verify_rates._compare.words import percent, short, value_in_words
from verify_rates._compare.worst_case import Bound, WorstCase
from verify_rates.solvers.topologies import get_topology
from verify_rates.support._progress import doing


class Studying:
    """The work on one method and one testbed.  All networks are searched first, since each may help the others."""

    def __init__(self, subject: Subject) -> None:
        self.subject = subject
        self.predicted = Predicted(subject)
        self.measured = Measured(subject, self.predicted)
        self.worst_case = WorstCase(subject)
        self._expected: dict[Link, Choice | None] = {}
        self._predicted_steps: dict[Choice, float] = {}
        self._bounds: dict[Link, Bound] = {}

    def results(self, origin: str) -> list[Study]:
        """One for each axis.  ``origin`` is the id of the claim, or why there is no bound for all parameters."""
        links = [link for axis in self.subject.plan.axes for link in axis.links]
        self._run(links)
        if self.subject.plan.worst_case:
            self._bound(links)
        shared = self._with_bound(self._without_bound(), origin, links)
        return [self._on_axis(shared, axis) for axis in self.subject.plan.axes]

    def _doing(self, what: str) -> None:
        doing(f"{self.subject.entry.label} on {self.subject.bed.problem.name}: {what}")

    def _run(self, links: list[Link]) -> None:
        self._doing("the prediction")
        for link in links:
            self.predicted.choice_on(link)
        self._expected = {link: self.subject.lattice(link).best_of(self.predicted.steps) for link in links}
        self._predicted_steps = dict(self.predicted.steps)  # tuning asks for more, which would let runs shape the line
        for link, expected in self._expected.items():
            latency, bandwidth = value_in_words("latency", link.latency), value_in_words("bandwidth", link.bandwidth)
            self._doing(f"runs at {latency} and {bandwidth}")
            self.measured.tune(link, expected)

    def _bound(self, links: list[Link]) -> None:
        self._doing("the worst case")
        self._bounds = {link: self.worst_case.bound_on(link, self.measured.best_on(link)[0]) for link in links}
        for link, bound in self._bounds.items():
            if math.isfinite(bound.promise.steps):
                self.worst_case.search_forced(link, bound)

    # --- what all networks share ---

    def _without_bound(self) -> Study:
        subject, entry = self.subject, self.subject.entry
        of_law = self._fixed_by_law()
        usual = {**entry.method.hyper._field_defaults, **entry.fixed}
        chosen = {"gamma", *(set(entry.counts) - entry.fixed.keys()), *entry.hyper, *of_law}
        return Study(
            method=entry.label,
            title=entry.title,
            problem=subject.bed.name,
            convex=subject.bed.convex,
            accuracy=self._accuracy(subject.runner),
            basis=Basis.RUNS,
            origin="",
            points=[],
            compressor=subject.messages.words if subject.messages else "",
            defaults={name: value for name, value in usual.items() if name not in chosen},
            fixed=of_law,
            why_no_prediction=self.predicted.why_none,
            remarks=list(self._remarks()),
        )

    def _remarks(self) -> Iterator[str]:
        subject, bed, name = self.subject, self.subject.bed, self.subject.entry.title
        if bed.allocates:
            yield "The workers keep the sum of their vectors, so the task is to allocate it: their gradients must agree"
        if bed.is_nudged:
            yield "All runs start at a random point next to 0, since a method cannot leave 0 itself"
        if (batches := batches_per_gradient(subject.entry, bed)) > 1:
            yield f"{name} takes full gradients, and each costs as much as {short(batches)} batches"
        topology = subject.plan.runs_of(subject.entry).get("topology")
        if topology is not None and getattr(get_topology(topology, bed.problem.n), "random", False):
            yield f"A step of {name} takes the mean time of the graphs that it may draw, each with its slowest worker"
        if isinstance(paces := subject.paces_of_runs, CountedPaces) and paces.shares:
            sent = " to ".join(dict.fromkeys(_rounded(pick(paces.shares.values())) for pick in (min, max)))
            yield (
                f"The messages of {name} vary in length, and its runs have sent {sent} of the entries; "
                "its step size is tuned for the fewest steps, and its worst case sends whole vectors"
            )

    def _with_bound(self, study: Study, origin: str, links: list[Link]) -> Study:
        subject, law, worst_case = self.subject, self.subject.law, self.worst_case
        if not subject.plan.worst_case:
            return study
        if law is None and not (worst_case.promised or worst_case.floors):
            return replace(study, origin=f"{origin}; {worst_case.why_no_rate}")
        self._doing("the verdict")
        verdict = verdict_on(subject, worst_case)
        has_floor = not worst_case.promised and any(math.isinf(b.promise.steps) for b in self._bounds.values())
        middle = subject.paces.network(links[len(subject.plan.axes[0].values) // 2])
        is_sparse = subject.messages is None or subject.messages.is_sparse
        return replace(
            study,
            basis=self._basis(),
            origin=origin,
            bound_accuracy=self._accuracy(subject.judge.runner),
            statement=statement_of(law, middle if is_sparse else None) if law else None,
            unmet=worst_case.unmet,
            least_promised=worst_case.least_promised(links[0]) if has_floor else math.nan,
            why_not_forced=worst_case.why_not_forced,
            outcome=verdict.outcome,
            finding=verdict.sentence.rstrip("."),
            evidence=verdict.evidence,
            runs_tested=len(subject.judge.tested),
            objections=[verdict.sentence.rstrip(".")] if verdict.outcome is Outcome.CONTRADICTED else [],
        )

    def _basis(self) -> Basis:
        law = self.subject.law
        if law is None:
            return Basis.RATE
        if not law.has_constants:
            return Basis.ORDER
        return Basis.CLAIM if self.subject.entry.claim_on(self.subject.bed) else Basis.THEOREM

    def _fixed_by_law(self) -> dict[str, str]:
        entry, law = self.subject.entry, self.subject.law
        usual = {**entry.method.hyper._field_defaults, **entry.fixed}
        fixed = {name: law.numbers.get(name, value) for name, value in law.hyper.items()} if law else {}
        return {name: str(value) for name, value in fixed.items() if value != usual.get(name)}

    def _accuracy(self, runner: Runner) -> str:
        share = percent(runner.target(self.subject.bed))
        return f"{error_in_words(runner.measure, runner.take)} is {share} of its start"

    # --- one axis ---

    def _on_axis(self, shared: Study, axis: Axis) -> Study:
        subject = self.subject
        points = [self._point(value, link) for value, link in zip(axis.values, axis.links, strict=True)]
        shortfalls = (self._shortfall(link) for link in axis.links)
        return replace(
            shared,
            points=points,
            line=self._line_of_bound(axis, points),
            predicted_line=[] if self.predicted.why_none else subject.line(axis, self._predicted_steps),
            has_unchecked_rate=self.worst_case.has_unchecked_rate,
            shortfall=next(filter(None, shortfalls), ""),
        )

    def _line_of_bound(self, axis: Axis, points: list[Point]) -> list[tuple[float, float, str]]:
        """Between two networks, it takes the better of their choices."""
        line = []
        for value in axis.between:
            nearest = min(points, key=lambda point: abs(math.log(point.value / value)))
            if value == nearest.value or not math.isfinite(nearest.bound):
                line.append((value, nearest.bound, nearest.regime))
                continue
            link = axis.link_at(value)
            seconds = [steps * self.subject.paces(link, one) for one, steps in self.worst_case.promised.items()]
            line.append((value, min(seconds), nearest.regime))
        return line

    def _shortfall(self, link: Link) -> str:
        """Why the runs have no time; empty if they have one."""
        _, tuned = self.measured.best_on(link)
        level = f"{_rounded(tuned.run.level)} of its start"
        return {
            Ending.REACHED: "",
            Ending.CUT: f"the runs were cut at {tuned.horizon:,.0f} steps, with the error at {level}",
            Ending.STALLS: f"the error stays at {level} for {tuned.horizon:,.0f} steps, at the best step size",
            Ending.FLOOR: f"the error stays at {level}; other step sizes and longer runs do not lower it",
            Ending.DIVERGES: f"the runs diverge at every step size down to {tuned.gamma:.1g}",
        }[tuned.ending]

    # --- one network ---

    def _point(self, value: float, link: Link) -> Point:
        choice, tuned = self.measured.best_on(link)
        pace = self.subject.paces_of_runs(link, choice)
        seconds = math.nan if tuned.ending in (Ending.CUT, Ending.STALLS) else tuned.run.steps * pace
        low, high = np.percentile(tuned.run.draws or [math.nan], [2.5, 97.5]) * pace
        gamma = tuned.gamma if math.isfinite(seconds) else math.nan
        point = Point(value, seconds, float(low), float(high), choice.settings, gamma)
        return self._with_band(self._with_prediction(point, link), link)

    def _with_prediction(self, point: Point, link: Link) -> Point:
        choice = self._expected[link]
        if self.predicted.why_none:
            return point
        if choice is None:
            return replace(point, predicted=math.inf, prediction_failed=math.isfinite(point.tuned))
        pace = self.subject.paces(link, choice)
        seconds = pace * self.predicted.steps[choice]
        is_far_from_best = seconds > CLOSE * point.tuned
        return replace(
            point,
            predicted=seconds,
            predicted_settings=choice.settings,
            predicted_gamma=self.predicted.gammas[choice],
            at_prediction=pace * self.measured.at_prediction(choice),
            prediction_failed=self.measured.has_failed(choice) or is_far_from_best,
        )

    def _with_band(self, point: Point, link: Link) -> Point:
        if link not in self._bounds:
            return point
        subject, worst_case = self.subject, self.worst_case
        choice, promise, regime = self._bounds[link]
        if not math.isfinite(promise.steps):
            return replace(point, bound=promise.steps)
        pace = subject.paces(link, choice)
        point = replace(
            point,
            settings=choice.settings,
            gamma=promise.gamma,
            regime=regime,
            pace=pace,
            bound=pace * promise.steps,
            forced=worst_case.forced_seconds(link, self._bounds[link]),
        )
        if not (subject.plan.rates and subject.law and subject.law.has_constants and math.isfinite(promise.gamma)):
            return point
        settling = subject.bed.settling_steps(promise.gamma, worst_case.eps)
        sharper = worst_case.rate(subject.complete(choice), Promise(promise.gamma, round(min(promise.steps, settling))))
        return replace(point, at_numbers=pace * sharper.steps)


def _rounded(share: float) -> str:
    return percent(float(f"{share:.2g}"))
