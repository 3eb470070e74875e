"""The notes in the details of a comparison: what was tuned, what was modelled, and what is missing."""

import math
from collections.abc import Iterator, Sequence

from verify_rates._job.compare.answer.result import Basis, Study
from verify_rates._job.compare.answer.text import (
    Sweep,
    group_by_problem,
)
from verify_rates._job.pricing.number_formats import format_number, format_percent
from verify_rates._support.lists import join_with_and


def list_notes(result: Sweep) -> list[str]:
    """Return each note once.  It names its problems, unless it holds for all."""
    problems_by_note: dict[str, dict[str, None]] = {}
    for group in (group for sweep in result.sweeps for group in group_by_problem(sweep.studies)):
        for note in _notes_on_problem(group):
            problems_by_note.setdefault(note, {})[group[0].problem] = None

    lines = list(_general_notes(result.studies))
    for note, problems in problems_by_note.items():
        holds_for_all = len(problems) >= len({study.problem for study in result.studies})
        lines.append(f"{note}." if holds_for_all else f"On {join_with_and(problems)}: {note}.")
    return lines


def _general_notes(studies: Sequence[Study]) -> Iterator[str]:
    """Say how to read intervals and bands if there are any."""
    points = [point for study in studies for point in study.points]
    if any(point.tuned_low < point.tuned_high for point in points):
        yield (
            "A 95 % interval is about the time at the printed values, over fresh seeds. Times tie if they differ by "
            "at most 10 %. If the intervals of more distant times overlap, the order is undecided."
        )
    if any(math.isfinite(point.forced) for point in points):
        yield "The worst case lies between what an explicit function forces and the bound."


def _notes_on_problem(group: Sequence[Study]) -> Iterator[str]:
    """Yield the notes on one problem, and then those on each of its methods."""
    yield from describe_tuning(group)
    yield from describe_setups(group)
    yield from group[0].task  # sentences on the data and the target
    for study in group:
        yield from study.remarks
        yield from (f"On some network, for {study.title}, {point.unpaid}" for point in study.points if point.unpaid)
        yield from _describe_what_is_missing(study)
        yield from qualify_bound(study)


def describe_tuning(group: Sequence[Study]) -> Iterator[str]:
    """Say what tuning has chosen on one problem, and what it has left alone."""
    tunings = [study.tuning for study in group if study.tuning]
    if not tunings:
        return
    batches = max((tuning.batches for tuning in tunings), key=len)
    tuned = ["the learning rate"]
    if len(batches) > 1:
        tuned.append("the gradient accumulation")
    tuned += [f"{name} of {study.title}" for study in group if study.tuning for name in study.tuning.settings]
    schedule = "a constant step" if tunings[0].schedule == "constant" else "a warm-up and a linear decay"
    untuned = [f"the schedule ({schedule})"]
    if len(batches) == 1:
        untuned.append(f"the gradient accumulation ({batches[0]})")
    if any(study.defaults for study in group):
        untuned.append("the defaults below")
    chooser = "tuning" if group[0].is_measured else "the prediction"
    yield f"For each network, {chooser} chose {join_with_and(tuned)}, but not {' or '.join(untuned)}"


def describe_setups(studies: Sequence[Study], briefly: bool = False) -> Iterator[str]:
    """Name the compressors and the untuned values.  ``briefly`` omits a given compressor, and options that are off."""
    titles: dict[str, dict[str, None]] = {}
    for study in studies:
        parts = [study.compressor] if study.compressor and not (briefly and "compressor=" in study.method) else []
        if defaults := [f"{name} = {value:g}" for name, value in study.defaults.items() if value or not briefly]:
            parts.append(f"the {'defaults' if len(defaults) > 1 else 'default'} {', '.join(defaults)}")
        if study.fixed:  # only in results that version 1.0 has stored
            values = ", ".join(f"{name} = {text}" for name, text in study.fixed.items())
            parts.append(f"{values}, as its bound requires")
        if parts:
            titles.setdefault(" and ".join(parts), {})[study.title] = None
    for setup, own in titles.items():
        yield f"{join_with_and(own)} {'uses' if len(own) == 1 else 'use'} {setup}"


def _describe_what_is_missing(study: Study) -> Iterator[str]:
    """Explain each prediction or edge of the band that the method lacks."""
    name = study.title
    if study.why_no_prediction:
        yield study.why_no_prediction
    if study.why_not_forced:
        yield f"The worst case of {name} has no lower edge: {study.why_not_forced}"


def qualify_bound(study: Study, briefly: bool = False) -> Iterator[str]:
    """Say what weakens the method's bound."""
    name = study.title
    if study.basis is Basis.ORDER:  # a claim in O(...), whose id is the `origin`
        yield f"The claim {study.origin} has unknown constants, which the table sets to 1"
    elif study.basis is Basis.RATE and not briefly:  # proved for given numbers; `origin` says why there is no theorem
        yield f"The bound of {name} is `rate` for the chosen parameter values: {study.origin}"
    if study.has_unchecked_rate:
        yield f"The rate of {name} is not independently checked"
    if study.unmet:
        yield f"The bound of {name} needs {', '.join(study.unmet)}, which this problem does not meet"
    elif math.isfinite(study.least_promised):
        least = format_percent(float(format_number(study.least_promised)))
        yield f"The bound of {name} does not promise this accuracy; at best it promises {least} of the first error"
