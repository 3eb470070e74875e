"""What a reader must know to trust a comparison: what was tuned, what was modelled, and what is missing.

A *study* is one method on one problem, a *group* is the studies of one problem, and a *sweep* holds all of them over
one range of networks.  ``sentences_of_notes`` collects the notes of all studies, and says each once.
"""

from __future__ import annotations

import math
from collections.abc import Iterator, Sequence

from verify_rates._compare.answer.asynchrony import on_asynchrony
from verify_rates._compare.answer.caveats import FAIR_BASELINE, has_fair_baseline
from verify_rates._compare.answer.result import Basis, Study
from verify_rates._compare.answer.text import (
    Sweep,
    by_problem,
    source_of_steps,
    wrapped,
)
from verify_rates._compare.words import in_a_row, percent, short


def notes(sweeps: Sequence[Sweep], network: str) -> str:
    return "\n".join(["Notes:", *map(wrapped, sentences_of_notes(sweeps, network))])


def sentences_of_notes(sweeps: Sequence[Sweep], network: str) -> list[str]:
    """What was modelled, what was left at its default, and what is missing.  A note names its problem if it must."""
    studies = sweeps[0].studies
    problems: dict[str, list[str]] = {}
    for groups in zip(*(by_problem(sweep.studies) for sweep in sweeps), strict=True):
        group = groups[0]
        of_methods = (note for study in group for note in _on_the_method(study))
        of_arrivals = on_asynchrony([study for each in groups for study in each])
        of_the_race = [*what_was_tuned(group), *_warnings(groups), *group[0].task]
        for note in dict.fromkeys([*of_the_race, *of_methods, *of_arrivals]):
            problems.setdefault(note, []).append(group[0].problem)
    lines = [f"Steps are {source_of_steps(studies[0])}, and their seconds are modelled: {network}."]
    if not studies[0].is_measured:
        lines.append("A prediction is an estimate on the problem's quadratic model. Only runs show whether it holds.")
    if any(point.tuned_low < point.tuned_high for study in studies for point in study.points):
        lines.append(
            "Intervals have 95 % over fresh seeds. Times tie if they differ by under 10 %, or by under 25 % while "
            "their intervals overlap. If the intervals of more distant times overlap, the order is undecided."
        )
    if any(math.isfinite(point.forced) for study in studies for point in study.points):
        lines.append("The worst case lies between what an explicit function forces and the bound.")
    for note, where in problems.items():
        is_general = len(where) >= len(by_problem(studies))
        lines.append(f"{note}." if is_general else f"On {in_a_row(where)}: {note}.")
    return lines


def what_was_tuned(group: Sequence[Study]) -> Iterator[str]:
    tunings = [study.tuning for study in group if study.tuning]
    if not tunings:
        return
    batches = max((tuning.batches for tuning in tunings), key=len)
    tuned = ["the step size"] + ["the number B of batches in a gradient"] * (len(batches) > 1)
    tuned += [f"{name} of {study.title}" for study in group if study.tuning for name in study.tuning.settings]
    schedule = "a constant step" if tunings[0].schedule == "constant" else "a warm-up and a linear decay"
    untuned = [f"the schedule ({schedule})"]
    if len(batches) == 1:
        untuned.append(f"the number of batches in a gradient ({batches[0]})")
    if any(study.defaults for study in group):
        untuned.append("the defaults below")
    chooser = "tuning" if group[0].is_measured else "the prediction"
    yield f"For each network, {chooser} chose {in_a_row(tuned)}, but not {' or '.join(untuned)}"


def _warnings(groups: Sequence[Sequence[Study]]) -> Iterator[str]:
    with_momentum = [study.title for study in groups[0] if study.tuning and study.tuning.has_momentum]
    if 0 < len(with_momentum) < len(groups[0]):
        only = f"{in_a_row(with_momentum)} {'has' if len(with_momentum) == 1 else 'have'} momentum"
        warning = f"Warning: only {only}, which alone may explain a lead; a fair baseline is {FAIR_BASELINE}"
        yield f"Only {only}" if has_fair_baseline(groups[0]) else warning
    ends = [f"{p.at_ends} of {study.title}" for group in groups for study in group for p in study.points if p.at_ends]
    if ends:
        named = in_a_row(list(dict.fromkeys(ends)))
        yield f"Warning: a wider range may be faster where the best value lies at its end, as for {named}"


def _on_the_method(study: Study) -> list[str]:
    return [*how_it_ran(study), *study.remarks, *_what_is_missing(study)]


def how_it_ran(study: Study) -> Iterator[str]:
    parts = [study.compressor] if study.compressor else []
    if study.defaults:
        values = ", ".join(f"{name} = {value:g}" for name, value in study.defaults.items())
        parts.append(f"the default{'s' * (len(study.defaults) > 1)} {values}")
    if study.fixed:
        parts.append(f"{', '.join(map(' = '.join, study.fixed.items()))}, as its bound requires")
    if parts:
        yield f"{study.title} {'runs' if study.is_measured else 'is taken'} with {' and '.join(parts)}"


def _what_is_missing(study: Study) -> Iterator[str]:
    name = study.title
    if study.shortfall:
        yield f"{name} does not reach the accuracy on every network: {study.shortfall}"
    if study.why_no_prediction:
        yield study.why_no_prediction
    if study.why_not_forced:
        yield f"The worst case of {name} has no lower edge: {study.why_not_forced}"
    if study.basis is Basis.ORDER:
        yield f"The claim {study.origin} has unknown constants, which the table sets to 1"
    elif study.basis is Basis.RATE:
        yield f"The bound of {name} is `rate` for the chosen parameter values: {study.origin}"
    if study.has_unchecked_rate:
        yield f"The rate of {name} is not independently checked"
    if study.unmet:
        yield f"The bound of {name} needs {', '.join(study.unmet)}, which this problem does not meet"
    elif math.isfinite(study.least_promised):
        least = percent(float(short(study.least_promised)))
        yield f"The bound of {name} does not promise this accuracy; at best it promises {least} of the first error"
