"""Write the notes that a reader needs to trust a comparison: what was tuned, what was modelled, and what is missing.

There are one or two ``sweeps``, over the latency and over the bandwidth.  A ``group`` has the studies of all methods on
one problem in one sweep.

A ``Study`` is one method on one problem, with a ``Point`` of seconds for each network.  Its worst case is a band.  The
lower edge (``forced``) is the time that an explicit function needs, and the upper edge is that of a bound.
"""

from __future__ import annotations

import math
from collections.abc import Iterator, Sequence

from verify_rates._compare.answer.asynchrony import describe_asynchrony
from verify_rates._compare.answer.caveats import has_fair_baseline
from verify_rates._compare.answer.result import Basis, Study
from verify_rates._compare.answer.text import (
    Sweep,
    group_by_problem,
    source_of_steps,
    wrap_item,
)
from verify_rates._compare.answer.tuned_values import name_values_at_edges
from verify_rates._experiment.caveats import FAIR_BASELINE
from verify_rates._pricing.number_formats import format_number, format_percent
from verify_rates._support.lists import join_with_and


def write_notes(sweeps: Sequence[Sweep], network: str) -> str:
    return "\n".join(["Notes:", *map(wrap_item, list_notes(sweeps, network))])


def list_notes(sweeps: Sequence[Sweep], network: str) -> list[str]:
    """Return each note once.  It names its problems, unless it holds for all."""
    studies = sweeps[0].studies
    problems_by_note: dict[str, list[str]] = {}
    for groups in zip(*(group_by_problem(sweep.studies) for sweep in sweeps), strict=True):
        for note in dict.fromkeys(_notes_on_problem(groups)):
            problems_by_note.setdefault(note, []).append(groups[0][0].problem)

    lines = list(_general_notes(studies, network))
    for note, problems in problems_by_note.items():
        holds_for_all = len(problems) >= len(group_by_problem(studies))
        lines.append(f"{note}." if holds_for_all else f"On {join_with_and(problems)}: {note}.")
    return lines


def _general_notes(studies: Sequence[Study], network: str) -> Iterator[str]:
    """Say where the numbers come from, and how to read intervals and bands if there are any."""
    points = [point for study in studies for point in study.points]
    yield f"Steps are {source_of_steps(studies[0])}, and their seconds are modelled: {network}."
    if not studies[0].is_measured:
        yield "A prediction is an estimate on the problem's quadratic model. Only runs show whether it holds."
    if any(point.tuned_low < point.tuned_high for point in points):
        yield (
            "A 95 % interval is about the time at the printed values, over fresh seeds. Times tie if they differ by "
            "at most 10 %. If the intervals of more distant times overlap, the order is undecided."
        )
    if any(math.isfinite(point.forced) for point in points):
        yield "The worst case lies between what an explicit function forces and the bound."


def _notes_on_problem(groups: Sequence[Sequence[Study]]) -> Iterator[str]:
    """Yield the notes on one problem, and then those on each of its methods."""
    group = groups[0]
    yield from describe_tuning(group)
    yield from _warn_of_unfair_tuning(groups)
    yield from group[0].task  # sentences on the data and the target
    for study in group:
        yield from describe_setup(study)
        yield from study.remarks
        yield from _describe_what_is_missing(study)
        yield from qualify_bound(study)
    yield from describe_asynchrony([study for studies in groups for study in studies])


def describe_tuning(group: Sequence[Study]) -> Iterator[str]:
    """Say what tuning has chosen on one problem, and what it has left alone."""
    tunings = [study.tuning for study in group if study.tuning]
    if not tunings:
        return
    batches = max((tuning.batches for tuning in tunings), key=len)
    tuned = ["the learning rate"]
    if len(batches) > 1:
        tuned.append("the gradient accumulation steps B")
    tuned += [f"{name} of {study.title}" for study in group if study.tuning for name in study.tuning.settings]
    schedule = "a constant step" if tunings[0].schedule == "constant" else "a warm-up and a linear decay"
    untuned = [f"the schedule ({schedule})"]
    if len(batches) == 1:
        untuned.append(f"the gradient accumulation ({batches[0]})")
    if any(study.defaults for study in group):
        untuned.append("the defaults below")
    chooser = "tuning" if group[0].is_measured else "the prediction"
    yield f"For each network, {chooser} chose {join_with_and(tuned)}, but not {' or '.join(untuned)}"


def _warn_of_unfair_tuning(groups: Sequence[Sequence[Study]]) -> Iterator[str]:
    """Warn if only some methods have momentum, or if a best value lies at the end of its range."""
    with_momentum = [study.title for study in groups[0] if study.tuning and study.tuning.has_momentum]
    if 0 < len(with_momentum) < len(groups[0]):
        only = f"{join_with_and(with_momentum)} {'has' if len(with_momentum) == 1 else 'have'} momentum"
        warning = f"Warning: only {only}, which alone may explain a lead; a fair baseline is {FAIR_BASELINE}"
        yield f"Only {only}" if has_fair_baseline(groups[0]) else warning
    studies = [study for group in groups for study in group]
    ends = [value for study in studies for point in study.points for value in name_values_at_edges(study, point)]
    if ends:
        named = join_with_and(list(dict.fromkeys(ends)))
        yield f"Warning: a wider range may be faster where the best value lies at its end, as for {named}"


def describe_setup(study: Study, briefly: bool = False) -> Iterator[str]:
    """Name the compressor and the untuned values.  ``briefly`` omits a given compressor, and options that are off."""
    parts = [study.compressor] if study.compressor and not (briefly and "compressor=" in study.method) else []
    if defaults := [f"{name} = {value:g}" for name, value in study.defaults.items() if value or not briefly]:
        parts.append(f"the {'defaults' if len(defaults) > 1 else 'default'} {', '.join(defaults)}")
    if study.fixed:  # only in results that version 1.0 has stored
        values = ", ".join(f"{name} = {text}" for name, text in study.fixed.items())
        parts.append(f"{values}, as its bound requires")
    if parts:
        yield f"{study.title} {'runs' if study.is_measured else 'is taken'} with {' and '.join(parts)}"


def _describe_what_is_missing(study: Study) -> Iterator[str]:
    """Explain each time, prediction or edge of the band that the method lacks."""
    name = study.title
    if study.shortfall:
        yield f"{name} does not reach the accuracy on every network: {study.shortfall}"
    if study.why_no_prediction:
        yield study.why_no_prediction
    if study.why_not_forced:
        yield f"The worst case of {name} has no lower edge: {study.why_not_forced}"


def qualify_bound(study: Study) -> Iterator[str]:
    """Say what weakens the method's bound."""
    name = study.title
    if study.basis is Basis.ORDER:  # a claim in O(...), whose id is the `origin`
        yield f"The claim {study.origin} has unknown constants, which the table sets to 1"
    elif study.basis is Basis.RATE:  # proved for given numbers; `origin` says why there is no theorem
        yield f"The bound of {name} is `rate` for the chosen parameter values: {study.origin}"
    if study.has_unchecked_rate:
        yield f"The rate of {name} is not independently checked"
    if study.unmet:
        yield f"The bound of {name} needs {', '.join(study.unmet)}, which this problem does not meet"
    elif math.isfinite(study.least_promised):
        least = format_percent(float(format_number(study.least_promised)))
        yield f"The bound of {name} does not promise this accuracy; at best it promises {least} of the first error"
