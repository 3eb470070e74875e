"""Show the predicted times before the runs begin, each as soon as it is known.

The predictions are cached, so the tuning does not wait for them again.

A prediction comes from the problem's quadratic model and needs no run, so the user sees an estimate while the tuning
goes on.  An ``Entrant`` is one method on one problem, and gets a ``Study`` of seconds for each range of networks.
``meanwhile`` prints a line beside the progress bar.
"""

import math
from collections.abc import Sequence

from verify_rates._job.compare.answer.comparison import Comparison
from verify_rates._job.compare.answer.result import Study
from verify_rates._job.compare.answer.text import wrap_item
from verify_rates._job.pricing.number_formats import format_number, format_range
from verify_rates._job.tuning.question.scope import CONSTANT
from verify_rates._job.tuning.runs.entrant import Entrant
from verify_rates._support.lazy_imports import later
from verify_rates._support.progress import is_wanted, meanwhile

with later():
    from verify_rates._job.compare.study import StudyBuilder


class Preview:
    """Shows the predictions for these entrants.

    ``waiting`` has those that the caller must compute, in their order.
    """

    def __init__(self, entrants: Sequence[Entrant]) -> None:
        is_long = len(entrants) > 1 or any(entrant.question.is_large for entrant in entrants)
        shows_progress = is_wanted()
        self.waiting = list(filter(_is_predicted_before_runs, entrants)) if shows_progress and is_long else []
        self._large: dict[int, list[Study]] = {}  # the finished predictions on large problems

    def tell_first(self) -> None:
        """Compute and show the first prediction here.  On a small problem, that is faster than starting a process."""
        if self.waiting and not self.waiting[0].question.is_large:
            _tell_line(StudyBuilder(self.waiting.pop(0)).predict_studies())

    def tell(self, index: int, studies: list[Study]) -> None:
        """Show the prediction for one of the waiting entrants.

        Those on large problems end with their whole table.
        """
        _tell_line(studies)
        if not self.waiting[index].question.is_large:
            return
        self._large[index] = studies
        if len(self._large) == sum(entrant.question.is_large for entrant in self.waiting):
            _tell_table(self.waiting[index], [self._large[finished] for finished in sorted(self._large)])


def summarise_in_a_line(studies: Sequence[Study]) -> str:
    """Write the range of one method's times over all networks; nothing if there are neither runs nor a prediction."""
    first = studies[0]
    if first.why_no_prediction and not first.is_measured:
        return ""
    times = [point.tuned if first.is_measured else point.predicted for study in studies for point in study.points]
    times = list(filter(math.isfinite, times))
    name = f"{first.title} on {first.problem}"
    if not times:
        return (
            f"{name} did not reach the target"
            if first.is_measured
            else f"{name} is predicted not to reach the accuracy"
        )
    if first.is_measured:
        return f"{name} needs {format_range(times, format_number)} s with its first seeds"
    return f"{name} is predicted to need {format_range(times, format_number)} s"


def _is_predicted_before_runs(entrant: Entrant) -> bool:
    """Return whether the entrant has a prediction that is worth showing while its runs are made."""
    scope = entrant.scope
    if scope.is_map:  # the entrants of a map are single rows or cells of its table
        return False
    follows_deco = entrant.control is not None  # a rule chooses its delay and its compression
    return not (scope.predict_only or entrant.question.goal.is_loss or follows_deco) and scope.schedule == CONSTANT


def _tell_line(studies: Sequence[Study]) -> None:
    if line := summarise_in_a_line(studies):
        meanwhile(line)


def tabulate(entrant: Entrant, results: Sequence[list[Study]]) -> str:
    """Return the table of some entrants' studies, each over the axes of this one."""
    result, by_axis = None, zip(*sorted(results, key=lambda studies: studies[0].problem), strict=True)
    for axis, studies in reversed(list(zip(entrant.scope.axes, by_axis, strict=True))):
        result = Comparison(axis.name, axis.values, "", list(studies), result, dict(axis.fixed))
    assert result is not None
    return result._race.write_tables()


def _tell_table(entrant: Entrant, results: Sequence[list[Study]]) -> None:
    """Show the table of all predictions, and how to stop before the runs."""
    reasons = [studies[0].why_no_prediction for studies in results]
    if all(reasons):
        return
    parts = [
        "the runs may take long, so the prediction comes first.",
        tabulate(entrant, results),
        *dict.fromkeys(wrap_item(f"{reason}.") for reason in reasons if reason),
        "The runs begin now. To stop at the prediction, give --predict-only, or predict_only=True in Python",
    ]
    meanwhile("\n\n".join(parts))
