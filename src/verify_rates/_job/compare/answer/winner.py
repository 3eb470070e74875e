"""Choose the one run that the advice and ``Comparison.experiment`` are about.  Only runs choose it."""

import math
from collections.abc import Sequence

from verify_rates._job.compare.answer.records import RULE, RecordedPoint, list_entries
from verify_rates._job.compare.answer.text import Sweep
from verify_rates._job.race.position import Place
from verify_rates._job.tuning.ranking import fastest, tied


def choose_winner(result: Sweep) -> RecordedPoint | None:
    """Return the first problem's best setting, or a map's baseline that is clearly faster; None if no run arrives.

    A prediction names no winner, so without runs there is one only if nothing competes.
    """
    entries, baselines = (
        [one for one in some if one.study.problem == result.studies[0].problem] for some in list_entries(result)
    )
    if not result.studies[0].is_measured:
        return entries[0] if len(entries) == 1 and math.isfinite(entries[0].point.predicted) else None
    if (best := choose_best_setting(entries, baselines)) is None:
        return None
    rivals = [one for one in _arrived_at(baselines, best.record.setting.case) if one.record.title != RULE]
    rival = min(rivals, key=lambda one: one.point.tuned, default=best)
    return rival if fastest([rival.point, best.point]) == (0,) else best


def choose_best_setting(entries: Sequence[RecordedPoint], baselines: Sequence[RecordedPoint]) -> RecordedPoint | None:
    """Take the network with the largest gain over SGD, and among its tied settings the one nearest to plain SGD.

    Long delays and strong compression lose most if the network or the task is not quite as assumed.
    """
    asked = [one for one in entries if not one.record.is_reference and math.isfinite(one.point.tuned)]

    def merit(entry: RecordedPoint) -> tuple[float, float]:
        sgd = _arrived_at(baselines, entry.record.setting.case)[:1]
        return sgd[0].point.tuned / entry.point.tuned if sgd else 0, -entry.point.tuned

    if not asked:
        return None
    race = _arrived_at(asked, max(asked, key=merit).record.setting.case)
    return min((race[index] for index in tied([one.point for one in race])), key=_distance_from_sgd)


def _arrived_at(entries: Sequence[RecordedPoint], case: Place) -> list[RecordedPoint]:
    return [one for one in entries if one.record.setting.case == case and math.isfinite(one.point.tuned)]


def _distance_from_sgd(entry: RecordedPoint) -> float:
    """Return a product in which twice the delay, twice the local steps and half the entries count alike."""
    setting = entry.record.setting
    cell = {name: setting.number(name) or 0 for name in setting.labels if name not in setting.of_network}
    return (1 + cell.get("tau", 0)) * cell.get("H", 1) / cell.get("delta", 1)
