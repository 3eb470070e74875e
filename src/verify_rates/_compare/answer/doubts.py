"""Find the warnings of a comparison, and among them the doubts: those that put the order of its times in question.

A problem with a doubt keeps its times, but gets no winner and no advice.  Stored comparisons have their warnings only
as text, so a doubt is known by a phrase, which must not change.
"""

from __future__ import annotations

from collections.abc import Iterable

from verify_rates._compare.answer.result import Study
from verify_rates._pricing.number_formats import JUMPED, MEAN_MODEL, TOO_FEW_STEPS
from verify_rates._support.lists import join_with_and

WARNING = "Warning: "  # opens a sentence on a task or a study that belongs in the short answer
DOUBTFUL_RANKING = "so the ranking is doubtful"
DOUBTFUL_TIME = "so its time is doubtful"
DOUBTS = (TOO_FEW_STEPS, JUMPED, DOUBTFUL_RANKING, DOUBTFUL_TIME)


def list_warnings(studies: Iterable[Study]) -> list[str]:
    """Return each warning once, as a sentence."""
    notes = (note for study in studies for note in (*study.task, *study.remarks))
    return list(dict.fromkeys(f"{note}." for note in notes if note.startswith(WARNING)))


def warn_of_mean_model(studies: Iterable[Study]) -> list[str]:
    """Return one sentence on all methods whose workers do not share a model."""
    titles = dict.fromkeys(study.title for study in studies if MEAN_MODEL in " ".join(study.remarks))
    return [f"The error of {join_with_and(titles)} {MEAN_MODEL}."] if titles else []


def list_doubts(studies: Iterable[Study]) -> list[str]:
    return [warning for warning in list_warnings(studies) if any(phrase in warning for phrase in DOUBTS)]
