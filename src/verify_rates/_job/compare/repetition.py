"""Give each measured time of a comparison the ``vr.Experiment`` whose runs repeat it."""

import math
from collections.abc import Sequence
from dataclasses import replace
from functools import partial
from typing import cast

from verify_rates._job.compare.answer.result import Pending, Point, Study
from verify_rates._job.experiment.costs import Meter
from verify_rates._job.experiment.explained_times import Explanations
from verify_rates._job.experiment.record import Experiment, with_own_values
from verify_rates._job.experiment.runs import TRIAL_RATE, clock_of_runs, first_step
from verify_rates._job.pricing.axes import Axis, Link
from verify_rates._job.pricing.number_formats import format_settings
from verify_rates._job.pricing.settings import BATCHES, Choice
from verify_rates._job.tuning.cost_search import meter_of
from verify_rates._job.tuning.question.scope import CONSTANT
from verify_rates._job.tuning.runs.entrant import Entrant
from verify_rates._job.tuning.runs.runner import FRESH_SEED_OFFSET
from verify_rates._support.lazy_imports import later
from verify_rates.errors import Unsupported

with later():
    from verify_rates._job.guarantees.job import guarantee


class _PendingExperiment(Pending[Experiment | None]):
    def _recipe(self) -> tuple[object, ...]:
        """It costs no runs, so a copy of the whole comparison keeps it."""
        return type(self), (self.compute, self.unknown)


def with_experiments(study: Study, entrant: Entrant, axis: Axis) -> Study:
    points = [
        replace(point, _experiment=_PendingExperiment(partial(experiment_of, entrant, link, point), None))
        for point, link in zip(study.points, axis.links, strict=True)
    ]
    return replace(study, points=points)


def experiment_of(entrant: Entrant, link: Link, point: Point) -> Experiment:
    _require_repeatable(entrant, has_arrived=math.isfinite(point.tuned))
    runs = {"seeds": point.tuned_seeds, "seed": entrant.question.seed + FRESH_SEED_OFFSET, **point.tuned_run}
    choice = {**point.tuned_settings, BATCHES: point.tuned_batches}  # DeCo's rule reads the batch
    return entrant.experiment_at(link, choice, point.tuned_gamma, **runs)


def _require_repeatable(entrant: Entrant, *, has_arrived: bool = True) -> None:
    scope = entrant.scope
    obstacles = {
        "nothing was run": scope.predict_only,
        "its runs have not reached the target": not has_arrived,
        "its time is interpolated between two schedules of different lengths, so no single run has it": (
            scope.schedule != CONSTANT
        ),
        "it was timed to a value of the loss, and an experiment to a fraction of the first error": scope.budget,
        "it is asynchronous; write one with its buffer as sampled, and a compute time for each worker": (
            entrant.is_asynchronous
        ),
        "a rule changes its delay and its compression during the run, which simulate does not do": entrant.adapts,
    }
    for reason in (reason for reason, applies in obstacles.items() if applies):
        raise Unsupported(f"an experiment that repeats {entrant.label}: {reason}")


def explain_bounds(entrants: Sequence[Entrant], studies: Sequence[Study], axis: Axis) -> Explanations:
    """Return the explanations of ``guarantee``, at the values that each bound has on the middle network."""
    found, has_problems = Explanations(), len({study.problem for study in studies}) > 1
    for entrant, study in zip(entrants, studies, strict=True):
        middle = len(study.points) // 2
        point, name = study.points[middle], f"{study.title} on {study.problem}" if has_problems else study.title
        try:
            if study.is_claim or entrant.control or not math.isfinite(point.bound):
                raise Unsupported("no estimate of the causes, since guarantee has not proved its time")
            choice = {**point.settings, BATCHES: point.batches}
            asked = with_own_values(entrant.experiment_at(axis.links[middle], choice, point.gamma))
            name += f" with {format_settings({**point.settings, 'accumulate': point.batches})}"
            answer = guarantee(asked, covered_run=False)
            if not math.isclose(rate := cast(float, answer.experiment.hyper["gamma"]), point.gamma):
                name += f", for the bound at gamma={rate:.3g} (the table's is at {point.gamma:.3g})"
            found[name] = answer.explain()
        except Unsupported as why:
            found.refusals[name] = str(why)
    return found


def require_timed(entrant: Entrant) -> None:
    """Time one step, so that a network that cannot time the ledger is refused before the tuning."""
    _require_repeatable(entrant)
    meter_of(entrant.experiment_at(entrant.scope.links[0], entrant.mildest, TRIAL_RATE, steps=1)).cost(1)


def meter_of_runs(entrant: Entrant, link: Link, choice: Choice, point: Point) -> Meter:
    """Return what ``guarantee`` would time these tuned runs with.  Plain epochs cost the same in every run."""
    if entrant.has_ledger:
        return meter_of(experiment_of(entrant, link, point))
    history = first_step(entrant.experiment_at(link, choice, point.tuned_gamma))
    return Meter(history, clock_of_runs(history))
