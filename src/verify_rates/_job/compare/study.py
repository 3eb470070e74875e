"""Compute the results of one method on one problem, over all networks: prediction, runs and worst case.

``StudyBuilder.results`` first predicts the best settings on each network from a quadratic model.  It then tunes real
runs, which begin at these.  Last it adds the band of the worst case, from what a hard function forces up to what a
bound promises.  The result is a ``Study`` for each range of networks, with a ``Point`` (seconds) and a ``Trace``
(errors) for each network.
"""

import math
from collections.abc import Callable, Sequence
from dataclasses import replace
from functools import cache
from typing import cast

import numpy as np

from verify_rates._job.compare.answer.doubts import with_notes
from verify_rates._job.compare.answer.result import Arrived, Basis, Facts, Goal, Point, Study, Trace, Tuning
from verify_rates._job.compare.repetition import meter_of_runs, require_timed
from verify_rates._job.compare.task_words import describe_task
from verify_rates._job.experiment.caveats import SHARED_HESSIAN, find_in_data, find_moved_minimiser
from verify_rates._job.experiment.costs import Meter
from verify_rates._job.pricing.axes import Axis, Link
from verify_rates._job.pricing.costs import Costs
from verify_rates._job.pricing.participation import warn_of_rounds
from verify_rates._job.pricing.settings import BATCHES, Choice, batches_of, listed_setting, without_batches
from verify_rates._job.pricing.trace_costs import TraceCosts
from verify_rates._job.race.record import MISS
from verify_rates._job.race.remarks import merge_numbers
from verify_rates._job.race.task import differ_only_by_shifts
from verify_rates._job.tuning.network_search import NetworkSearch
from verify_rates._job.tuning.question.open_question import DELAY
from verify_rates._job.tuning.runs.deco_controller import StaticDeco
from verify_rates._job.tuning.runs.entrant import Entrant
from verify_rates._job.tuning.runs.probes import has_momentum, name_simpler_method
from verify_rates._job.tuning.runs.remarks import (
    describe_runs,
    explain_shortfall,
    find_caveats,
    find_doubts,
    warn_of_runs,
)
from verify_rates._job.tuning.runs.search_space import SearchSpace
from verify_rates._job.tuning.runs.step_size_search import Ending, Tuned
from verify_rates._job.tuning.runs.table_costs import TableCosts
from verify_rates._job.tuning.runs.value_tuner import without_values
from verify_rates._support.lazy_imports import later
from verify_rates._support.lists import join_with_and
from verify_rates._support.progress import doing
from verify_rates._support.significant_digits import round_to_digits
from verify_rates.problems._data.sharded_problem import Sharded
from verify_rates.solvers._engine.history import Setup
from verify_rates.solvers._epochs import has_epochs
from verify_rates.solvers._inputs.problem_kinds import splits_of
from verify_rates.solvers._sampling import share_name
from verify_rates.solvers._words.state import Kind
from verify_rates.solvers._worker_weights import has_weights

with later():
    from verify_rates._job.compare import deco_bound
    from verify_rates._job.compare.proofs.band import Band

DIGITS = 4  # of the numbers in a trace

SEED_WARNING = (
    "Warning: the time to the target loss depends strongly on the seeds, so the ranking is doubtful; "
    "if the loss has stopped falling, lower the budget"
)


class StudyBuilder:
    """The work on one entrant."""

    def __init__(self, entrant: Entrant, on_stage: Callable[[str], None] = doing) -> None:
        self.entrant = entrant
        self._search = NetworkSearch(entrant, on_stage, by_ledger=entrant.has_ledger)
        self.predictor = self._search.predictor
        self._meters: dict[tuple[Link, Choice], Meter] = {}  # of tuned runs whose price follows the run
        self._simpler_method = cache(lambda choice: name_simpler_method(entrant, choice))

    def results(self) -> list[Study]:
        """Predict, tune, add the worst case, and return one study for each axis."""
        scope = self.entrant.scope
        if scope.predict_only:
            return self.predict_studies()

        if self.entrant.has_ledger:
            require_timed(self.entrant)
        self._search.tune()
        chosen = {link: self._search.best_on(space)[0] for link, space in self._search.spaces.items()}
        common = self._add_open_values(self._start_study(list(chosen.values())))
        warnings = list(find_doubts(self.entrant, [self._search.best_on(one) for one in self._search.spaces.values()]))
        if self._search.depends_on_seeds:
            warnings.append(SEED_WARNING)
        common = with_notes(replace(common, doubts=warnings), warnings=warnings)

        if not scope.worst_case or self.entrant.question.goal.is_loss:
            return [self._add_measured_points(common, axis) for axis in scope.axes]
        if reason := self._why_no_bound():
            return [self._add_measured_points(replace(common, origin=reason), axis) for axis in scope.axes]

        self._search.announce("the worst case")
        if isinstance(self.entrant, StaticDeco):
            return [deco_bound.add_bound(self.entrant, self._add_measured_points(common, scope.axes[0]))]
        band = Band(
            self.entrant, {link: self._search.usual_choice_on(one) for link, one in self._search.spaces.items()}
        )
        self._search.announce("the verdict")
        common = band.add_verdict(common)
        return [band.add_edges(self._add_measured_points(common, axis), axis) for axis in scope.axes]

    def _why_no_bound(self) -> str:
        """Say why no theorem can cover these runs; empty if one may."""
        if self.entrant.is_asynchronous:
            return "bounds draw the workers uniformly, but here the first to finish arrive"
        if self.entrant.rule:
            return "the network decides who takes part; guarantee proves a bound where that sample is uniform"
        if self.entrant.control and self.entrant.control.rule:
            return "a bound must cover all that your rule may ever choose, and that is not known"
        if isinstance(self.entrant, StaticDeco) and has_weights(self.entrant.problem):
            return "its bound needs weights=equal"
        if self.entrant.acts_on_tensors:
            return "it acts on each tensor, and a bound is about one matrix"
        if splits_of(self.entrant.problem) > 1:
            return "a bound has the constants of one split of the data, so it needs splits=1"
        if has_epochs(self.entrant.method):
            return "the proofs do not cover the shuffled passes of epochs; a bound needs H in their place"
        return ""

    def predict_studies(self) -> list[Study]:
        """Return one study for each axis, without runs."""
        self._search.predict()
        common = self._start_predicted_study()
        return [self._add_predicted_points(common, axis) for axis in self.entrant.scope.axes]

    # --- what all networks share ---

    def _start_study(self, chosen: list[Choice]) -> Study:
        """Return a study without points, which has all that the networks share.  ``chosen`` has their best choices."""
        entrant = self.entrant
        space = entrant.search_space(entrant.scope.links[0])
        tuned = [setting for setting in space.settings if setting.is_tuned]

        # The notes name each hyper-parameter that nobody has chosen.
        usual = {**entrant.method.hyper._field_defaults, **entrant.fixed}
        named = {"gamma", *(setting.name for setting in tuned), *entrant.hyper, *entrant.derived}
        if has_epochs(entrant.method):
            named.add("H")  # they set it
        if entrant.is_asynchronous:
            named.add(DELAY)  # the time line sets it
        if entrant.rule or entrant.question.sampled:
            named.add(share_name(entrant.method))

        # A list may begin with beta = 0, so momentum is probed at the largest listed values.
        with_lists = entrant.mildest | {name: values[-1] for name, values in entrant.lists.items()}
        tuning = Tuning(
            settings=[setting.label for setting in tuned if setting.name != BATCHES],
            batches=[int(count) for count in space.values.get(BATCHES, ())],
            schedule=entrant.scope.schedule,
            has_momentum=has_momentum(entrant, with_lists),
        )
        problem, caveats = entrant.problem, list(find_caveats(entrant, chosen))
        if entrant.question.sampled and not entrant.question.goal.is_loss:
            hyper, options = entrant.variants[0]._asdict(), entrant.run_options
            hyper |= {name: entrant.question.sampled / problem.n} if (name := share_name(entrant.method)) else {}
            setup = Setup(entrant.method, hyper, problem, None, None, entrant.question.start, options, frozenset())
            caveats += find_moved_minimiser(setup, entrant.question.goal.measure, entrant.question.goal.target)
        if differ_only_by_shifts(problem) and entrant.method.kinds.get("x") is Kind.PER_WORKER:
            caveats.append(SHARED_HESSIAN)
        split = str(problem.shards).replace("homogeneous", "iid") if isinstance(problem, Sharded) else ""
        goal = Goal.of(entrant.runner.measure_name, "last", entrant.runner.relative_target(), entrant.runner.loss)
        study = Study(
            method=entrant.label,
            title=entrant.title,
            problem=entrant.problem_name,
            convex=entrant.is_convex,
            task=describe_task(entrant),
            accuracy=entrant.runner.describe_accuracy(),
            basis=Basis.RUNS,  # no bound so far; the band adds its kind and its origin
            origin="",
            points=[],
            compressor=entrant.messages.description if entrant.messages else "",
            defaults={name: value for name, value in usual.items() if name not in named},
            why_no_prediction=self.predictor.why_none,
            remarks=[*(caveat.text for caveat in caveats), *describe_runs(entrant, chosen)],
            facts=Facts(
                split, entrant.question.goal.is_loss, [*find_in_data(problem), *caveats], entrant.is_reference, goal
            ),
            tuning=tuning,
        )
        return with_notes(study, warnings=warn_of_runs(entrant))

    def _add_open_values(self, study: Study) -> Study:
        """Count the declared values among the tuned ones.  Only runs tune them."""
        entrant, names = self.entrant, list(self.entrant.open_values)
        assert study.tuning is not None
        remarks = list(study.remarks)
        if names and not study.why_no_prediction:
            remarks.append(f"Only the runs of {study.title} search the whole range of {join_with_and(names)}")
        chosen = {self._search.best_on(space)[0] for space in self._search.spaces.values() if names}
        tuning = replace(
            study.tuning,
            settings=list(dict.fromkeys([*study.tuning.settings, *names])),
            has_momentum=study.tuning.has_momentum or any(has_momentum(entrant, choice) for choice in chosen),
        )
        defaults = {name: value for name, value in study.defaults.items() if name not in names}
        return replace(study, tuning=tuning, defaults=defaults, remarks=remarks)

    def _start_predicted_study(self) -> Study:
        """Return such a study for a prediction that no run tests, with its warnings or the reason to withhold it."""
        chosen = [expected[0] for expected in self._search.favourites.values() if expected]
        common = replace(self._start_study(chosen), is_measured=False)
        if reason := self.predictor.why_runs_are_needed(chosen):
            return replace(common, why_no_prediction=reason)
        return with_notes(common, warnings=self.predictor.list_warnings(chosen))

    # --- one axis ---

    def _add_predicted_points(self, common: Study, axis: Axis) -> Study:
        """Return the study with a predicted point for each network of the axis."""
        blanks = [_blank_point(value) for value in axis.values]
        if common.why_no_prediction:
            return replace(common, points=blanks)
        points = []
        for blank, link in zip(blanks, axis.links, strict=True):
            space, expected = self._search.spaces[link], self._search.favourites[link]
            point = self._add_prediction(blank, space)
            points.append(self._add_tuning_remarks(point, space, expected[0]) if expected else point)
        return replace(common, points=points)

    def _add_measured_points(self, common: Study, axis: Axis) -> Study:
        """Return the study with a point, an error curve and the asynchronous updates for each network of the axis."""
        entrant = self.entrant
        spaces = [self._search.spaces[link] for link in axis.links]
        shortfalls = (explain_shortfall(entrant, self._search.best_on(space)[1]) for space in spaces)
        points = [self._make_point(value, space) for value, space in zip(axis.values, spaces, strict=True)]
        misses = [link for link, point in zip(axis.links, points, strict=True) if point.is_mispredicted]
        causes = self.predictor.explain_misses(
            [choice for link in misses for choice in self._search.favourites[link][:1]]
        )
        if entrant.scope.is_map:  # only a map has the predicted times in its short answer, which is where warnings go
            common, causes = with_notes(common, warnings=[f"Warning: the {cause}" for cause in causes]), []
        return replace(
            with_notes(common, [f"The {cause}" for cause in causes], self._warn_of_rounds(spaces)),
            points=points,
            traces=[
                self._make_error_curve(space, *self._search.best_on(space))
                for space in spaces
                if not entrant.scope.is_map
            ],
            arrivals=[self._summarise_updates(space) for space in spaces if entrant.is_asynchronous],
            shortfall=next(filter(None, shortfalls), ""),
        )

    def _warn_of_rounds(self, spaces: list[SearchSpace]) -> list[str]:
        """Say whose data count how much, and what is dropped, on the networks where that is worst."""
        entrant = self.entrant
        if not entrant.follows_table:
            return []
        chosen = [(cast(TableCosts, space.costs), space.link, self._search.best_on(space)[0]) for space in spaces]
        tables = [costs.rounds(one) for costs, link, one in chosen if math.isfinite(costs.seconds_per_step(link, one))]
        worst = sorted(tables, key=lambda one: (one.timing.shares.min(), -one.timing.empty))[:1]
        worst += sorted(tables, key=lambda one: one.timing.dropped)[-1:]
        normalises = has_weights(entrant.problem) and entrant.question.run_options["normalise"] is not False
        clauses = merge_numbers(
            clause for one in worst for clause in warn_of_rounds(one, entrant.problem, normalises=normalises)
        )
        return [f"Warning: in {entrant.title}, {clause}" for clause in dict.fromkeys(clauses.values())]

    # --- one network ---

    def _make_point(self, value: float, space: SearchSpace) -> Point:
        choice, tuned = self._search.best_on(space)
        blank = _blank_point(value)
        point = self._add_runs(blank, space, choice, tuned)
        if (single_batch := self._search.single_batch_space(space)) and not self.entrant.price_follows_run:
            point = replace(point, at_given_batch=_measured_seconds(single_batch, *self._search.best_on(single_batch)))
        if self.entrant.open_values and math.isfinite(point.tuned) and not self.predictor.why_none:
            return replace(self._add_prediction(point, space, [self._predict_beside(choice, space)]), tunes_more=True)
        return self._add_test_of_prediction(self._add_prediction(point, space), space)

    def _add_runs(self, point: Point, space: SearchSpace, choice: Choice, tuned: Tuned) -> Point:
        """Fill in the measured seconds, their interval, and the settings of the tuned runs."""
        convergence = tuned.convergence
        low, high = cast(Costs, space.costs).interval(space.link, choice, convergence.interval)
        point = replace(point, tuned=_measured_seconds(space, choice, tuned), tuned_low=low, tuned_high=high)
        point = replace(point, tuned_settings=without_batches(choice), tuned_batches=batches_of(choice))
        if not math.isfinite(point.tuned):
            return point
        point = replace(
            point, tuned_gamma=tuned.gamma, tuned_steps=float(convergence.steps), tuned_seeds=convergence.run.seeds
        )
        point = replace(point, tuned_run=self._search.tuners[space.link].describe_run(choice, tuned))
        if self.entrant.price_follows_run:
            meter = self._meters[space.link, choice] = meter_of_runs(self.entrant, space.link, choice, point)
            low, seconds, high = (
                meter.cost(steps).of("seconds") for steps in np.insert(convergence.interval, 1, convergence.steps)
            )
            point = replace(point, tuned=seconds, tuned_low=low, tuned_high=high)
        elif isinstance(space.costs, TraceCosts):
            point = replace(point, tuned_by_start=space.costs.seconds_by_start(space.link, choice, convergence.steps))
        return self._add_tuning_remarks(point, space, choice)

    def _add_tuning_remarks(self, point: Point, space: SearchSpace, choice: Choice) -> Point:
        """Note which settings were turned off, and which lie at the edge of their range."""
        ends = {
            setting.label: choice[setting.name]
            for setting in space.settings
            if setting.is_at_edge(choice[setting.name]) and not (setting.only_with and math.isfinite(point.tuned))
        }
        ends |= {
            name: choice[name]
            for name, declared in self.entrant.open_values.items()
            if choice.get(name) in {declared.low, declared.high} - {0, 1}  # nothing lies beyond a share of 0 or 1
        }
        point = replace(point, at_ends=join_with_and(f"{name} = {value:.5g}" for name, value in ends.items()))
        ends = {"accumulate" if name == "B" else name: value for name, value in ends.items()}
        return replace(self._add_unused_ideas(point, space, choice), ends=ends)

    def _add_unused_ideas(self, point: Point, space: SearchSpace, choice: Choice) -> Point:
        """Say which of the method's ideas this choice turns off, as in "local steps do not help: the best H is 1"."""
        turned_off = [setting for setting in space.settings if setting.is_tuned and choice[setting.name] == setting.off]
        if not turned_off:
            return replace(point, unpaid="", turned_off="", reduces_to="")
        values = join_with_and([f"the best {setting.label} is {setting.off:g}" for setting in turned_off])
        simpler = self._simpler_method(Choice(without_batches(choice)))
        reduction = f", which is {simpler}" if simpler else ""
        return replace(
            point,
            unpaid=f"{join_with_and([setting.when_off for setting in turned_off])}: {values}{reduction}",
            turned_off=join_with_and(f"{setting.label} = {setting.off:g}" for setting in turned_off),
            reduces_to=simpler,
        )

    def _predict_beside(self, tuned: Choice, space: SearchSpace) -> Choice:
        """Return the model's own best choice, at the tuned momentum and the like, which it cannot choose."""
        grid = without_values(space)
        values = [listed_setting(name, [value]) for name, value in tuned.items() if name not in grid.values]
        return self.predictor.search_afresh(replace(grid, settings=(*grid.settings, *values)))

    def _add_prediction(self, point: Point, space: SearchSpace, at: Sequence[Choice] = ()) -> Point:
        """Fill in the predicted seconds and settings.  The seconds are inf if the model never converges."""
        if self.predictor.why_none:
            return point
        choices = at or self._search.favourites[space.link]
        if not choices or math.isinf(self.predictor(choice := choices[0]).steps):
            return replace(point, predicted=math.inf)
        gamma, steps = self.predictor(choice)
        return replace(
            point,
            predicted=space.seconds(choice, steps),
            predicted_settings=without_batches(choice),
            predicted_batches=batches_of(choice),
            predicted_gamma=gamma,
        )

    def _add_test_of_prediction(self, point: Point, space: SearchSpace) -> Point:
        """Fill in the measured seconds at the predicted choice, and whether the prediction has failed."""
        if self.predictor.why_none:
            return point
        point = replace(point, tunes_more=bool(self.entrant.open_values))
        if not self._search.favourites[space.link]:
            return replace(point, prediction_failed=math.isfinite(point.tuned) and not point.tunes_more)
        tuner, choice = self._search.tuners[space.link], self._search.favourites[space.link][0]
        is_tuned_run = self._search.best_on(space)[0] == choice and point.tuned_gamma == point.predicted_gamma
        seconds = point.tuned if is_tuned_run else space.seconds(choice, tuner.measure_prediction(choice))
        has_failed = tuner.contradicts_prediction(choice) or _has_missed_faster_runs(point)
        return replace(point, at_prediction=seconds, prediction_failed=has_failed)

    def _summarise_updates(self, space: SearchSpace) -> Arrived:
        choice, _ = self._search.best_on(space)
        rounds = cast(TableCosts, space.costs).rounds(choice)
        server, timing = rounds.server, cast(TableCosts, space.costs).timing(space.link, choice)
        ages = server.tau, timing.mean_age, timing.dropped
        return Arrived(rounds.n, server.rule.quorum, *ages, timing.shares.tolist(), reweighted=rounds.reweights)

    def _make_error_curve(self, space: SearchSpace, choice: Choice, tuned: Tuned) -> Trace:
        """Return the errors of the tuned runs, over steps, bits and seconds."""
        entrant = self.entrant
        steps, errors, *_ = self._search.tuners[space.link].record(choice, tuned)
        bits, seconds = (
            cast(Costs, space.costs).bits(choice, steps),
            np.array([space.seconds(choice, count) for count in steps]),
        )
        if meter := self._meters.get((space.link, choice)):
            bits, seconds = bits._replace(up=meter.convert(steps, "bits")), meter.convert(steps, "seconds")
            bits = bits._replace(down=meter.received(steps)) if meter.has_ledger else bits
        # A range widens with the number of seeds, so every method shows that of its first ones.
        shown = np.vstack([errors[: entrant.seeds], errors.mean(axis=0)])
        return Trace(
            target=entrant.runner.eps(),
            steps=steps.tolist(),
            error=_round_all(errors.mean(axis=0)),
            low=_round_all(shown.min(axis=0)),
            high=_round_all(shown.max(axis=0)),
            sent=_round_all(bits.up),
            received=_round_all(bits.down),
            seconds=_round_all(seconds),
        )


def _blank_point(value: float) -> Point:
    return Point(
        value, tuned=math.nan, tuned_low=math.nan, tuned_high=math.nan, tuned_settings={}, tuned_gamma=math.nan
    )


def _measured_seconds(space: SearchSpace, choice: Choice, tuned: Tuned) -> float:
    """Return the seconds to the accuracy: inf if it is never reached, and NaN if the runs ended too early to tell."""
    return math.nan if tuned.ending in (Ending.CUT, Ending.STALLS) else space.seconds(choice, tuned.convergence.steps)


def _has_missed_faster_runs(point: Point) -> bool:
    return point.predicted > MISS * point.tuned and not point.tunes_more


def _round_all(numbers: np.ndarray) -> list[float]:
    return [round_to_digits(number, DIGITS) for number in numbers]
