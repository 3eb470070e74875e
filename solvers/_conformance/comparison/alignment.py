"""Which of the method's iterates a loop has yielded.

A model is recorded under the number of gradients before it.  But a loop may yield x_k before or after it takes the
gradient there, and a method's step may begin or end with that gradient.  If the two do this differently, all models
of the loop belong to the method's previous step, or all to its next one.  The points of the gradients are never moved,
so a delay or a lost step still shows.
"""

from bisect import bisect_left, bisect_right
from dataclasses import replace

import numpy as np

from verify_rates.solvers._conformance.comparison.comparison import Comparison
from verify_rates.solvers._conformance.loops import Key, Points, Word

_LAST, _NEXT = -1, 0  # the step of a gradient, relative to that of a model
_LATE = "The loop yields each model after the next gradient, so the result of the last step is not compared."
_EARLY = "The loop yields each model before its gradient, with which the method's step ends."


def align_models(comparison: Comparison) -> Comparison:
    """Return the comparison with the loop's models at the steps of the method to which they belong."""
    if not comparison.wrong:
        return comparison
    of_method, states = comparison.trial.play(comparison.h)
    ends = sorted(states)  # the gradients that the method has used after each of its steps
    yields = {key.step for key in comparison.seen if key.word is Word.MODEL}
    yields_late = _are_at_gradients(comparison.seen, _LAST)

    if _are_at_gradients(of_method, _LAST):  # as in EF21
        if yields_late or not _are_at_gradients(comparison.seen, _NEXT):
            return comparison
        following = {t: ends[bisect_right(ends, t)] for t in yields if t < ends[-1]}
        return _move_models(comparison, following, _EARLY)

    previous = {t: ends[max(bisect_left(ends, t) - 1, 0)] for t in yields}
    moved = _move_models(comparison, previous, _LATE)
    # Nesterov's method takes its gradients beside its models.  There only full agreement shows that a yield is late.
    only_models_differ = all(key.word is Word.MODEL for key in comparison.wrong)
    return moved if yields_late or (only_models_differ and not moved.wrong) else comparison


def _are_at_gradients(points: Points, offset: int) -> bool:
    """Return whether all models are exactly the points of their workers' last gradients, or of their next ones."""
    models = {Key(t + offset, Word.GRAD, worker): x for (t, word, worker), x in points.items() if word is Word.MODEL}
    shared = models.keys() & points.keys()
    return bool(shared) and all(np.array_equal(models[key], points[key]) for key in shared)


def _move_models(comparison: Comparison, new_steps: dict[int, int], remark: str) -> Comparison:
    """Give the models their new steps.  One without a new step lies beyond the method's run."""
    record = comparison.record
    points = {}
    for key, point in record.points.items():
        if key.word is not Word.MODEL:
            points[key] = point
        elif key.step in new_steps:
            points[key._replace(step=new_steps[key.step])] = point
    moved = record._replace(points=dict(sorted(points.items())), remarks=(*record.remarks, remark))
    return replace(comparison, record=moved)
