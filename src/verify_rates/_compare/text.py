"""A comparison in sentences: the verdict, the winners, how well theory predicted them, and the notes."""

from __future__ import annotations

import itertools
import math
import statistics
import textwrap
from collections.abc import Iterator, Mapping, Sequence
from typing import Protocol

from verify_rates._compare.result import CLOSE, Basis, Outcome, Point, Study
from verify_rates._compare.words import in_a_row, percent, short, value_in_words
from verify_rates.checks.reports.notes import counted

CONSISTENT, DISAGREES, INCONCLUSIVE = "consistent", "disagrees", "inconclusive"
WIDTH = 116
TIE = 1.1  # a method within this factor of the fastest is as fast, since seeds differ that much
MOST_PAIRS = 3  # that are named for the worst case


class Sweep(Protocol):
    """The studies of all problems and methods, over one range of networks."""

    @property
    def axis(self) -> str: ...
    @property
    def values(self) -> Sequence[float]: ...
    @property
    def fixed(self) -> Mapping[str, float]: ...
    @property
    def studies(self) -> Sequence[Study]: ...


def kind(study: Study) -> str:
    return "strongly convex" if study.convex else "nonconvex"


def by_problem(studies: Sequence[Study]) -> list[list[Study]]:
    """The studies of each problem.  They follow each other, with the methods in the same order."""
    count = len({study.method for study in studies})
    return [list(studies[start : start + count]) for start in range(0, len(studies), count)]


def wrapped(sentence: str) -> str:
    """As an item of a list."""
    return textwrap.fill(sentence, WIDTH, initial_indent="  ", subsequent_indent="    ", break_on_hyphens=False)


# --- the verdict ------------------------------------------------------------------------------------------------------


def verdict(studies: Sequence[Study]) -> str:
    """Every claim has its own verdict, and no other method vouches for it."""
    if any(study.objections for study in studies):
        return DISAGREES
    is_tested = any(study.is_tested for study in studies)
    return CONSISTENT if is_tested and not any(study.is_doubtful for study in studies) else INCONCLUSIVE


def objections(studies: Sequence[Study]) -> list[str]:
    found = (f"{_bound_name(study)}: {objection}" for study in studies for objection in study.objections)
    return list(dict.fromkeys(found))


def head(studies: Sequence[Study]) -> list[str]:
    """The verdict, and what it rests on."""
    return [_first_line(studies), *map(wrapped, dict.fromkeys(_findings(studies)))]


def _bound_name(study: Study) -> str:
    return f"{study.method} against {study.origin}" if study.is_claim else f"{study.method}, {kind(study)}"


def _first_line(studies: Sequence[Study]) -> str:
    found = verdict(studies)
    if found == DISAGREES:
        return f"disagrees: runs contradict {counted(len({_bound_name(s) for s in studies if s.objections}), 'bound')}"
    if found == CONSISTENT:
        return "consistent: no run lies above its bound"
    if doubtful := {_bound_name(study) for study in studies if study.is_doubtful}:
        return f"inconclusive: the test of {counted(len(doubtful), 'bound')} is open"
    return "inconclusive: no bound was tested"


def _findings(studies: Sequence[Study]) -> Iterator[str]:
    yield from (f"{objection}." for objection in objections(studies))
    proved = {_bound_name(s) for s in studies if s.outcome is Outcome.CONSISTENT and not s.is_claim}
    for study in studies:
        if study.basis is Basis.RUNS and study.origin:
            yield f"{study.method} has runs alone on {kind(study)} functions: {study.origin}."
        elif study.finding and not study.objections and _bound_name(study) not in proved:
            yield f"{_bound_name(study)}: {study.outcome}; {study.finding}."
    if proved:
        yield f"Runs on hard functions were held against {counted(len(proved), 'proved bound')}; see the details."


# --- the winners ------------------------------------------------------------------------------------------------------


def summary(sweeps: Sequence[Sweep]) -> str:
    """The verdict; then for each problem the fastest method, and what theory says."""
    lines = head(sweeps[0].studies)
    for groups in zip(*(by_problem(sweep.studies) for sweep in sweeps), strict=True):
        networks = [list(points) for group in groups for points in zip(*(s.points for s in group), strict=True)]
        sentences = [*_winners(sweeps, groups), *_predictions(networks), *_worst_cases(groups[0], networks)]
        if sentences:
            lines += ["", f"{groups[0][0].problem} ({kind(groups[0][0])}):", *map(wrapped, sentences)]
    return "\n".join(lines)


def _fastest(seconds: Sequence[float]) -> list[int]:
    """The places of the fastest method and of those that are as fast."""
    least = min((each for each in seconds if math.isfinite(each)), default=math.nan)
    return [place for place, each in enumerate(seconds) if each <= TIE * least]


def _winners(sweeps: Sequence[Sweep], groups: Sequence[Sequence[Study]]) -> Iterator[str]:
    if len(groups[0]) == 1:
        return
    where: dict[tuple[int, ...], list[str]] = {}
    for sweep, group in zip(sweeps, groups, strict=True):
        winners = [tuple(_fastest([study.points[k].tuned for study in group])) for k in range(len(sweep.values))]
        for places, stretch in itertools.groupby(zip(winners, sweep.values, strict=True), key=lambda pair: pair[0]):
            values = [value_in_words(sweep.axis, value) for _, value in stretch]
            span = values[0] if len(values) == 1 else f"{values[0]} to {values[-1]}"
            where.setdefault(places, []).append(
                f"at {'a share' if sweep.axis == 'delta' else 'a ' + sweep.axis} of {span}"
            )
    is_everywhere = len(where) == 1 and len(sweeps[0].values) > 1
    for places, spans in where.items():
        names = in_a_row([groups[0][place].title for place in places])
        wins = "is the fastest" if len(places) == 1 else "are the fastest, within 10 %,"
        if places:
            yield f"{names} {wins} {'on every network' if is_everywhere else in_a_row(spans)}."


def _predictions(networks: Sequence[Sequence[Point]]) -> Iterator[str]:
    points = [point for network in networks for point in network]
    ratios = [point.predicted / point.tuned for point in points if math.isfinite(point.tuned)]
    ratios = [ratio for ratio in ratios if not math.isnan(ratio)]
    if not ratios:
        return
    close = sum(1 / CLOSE <= ratio <= CLOSE for ratio in ratios)
    sentence = f"Theory predicts {close} of {counted(len(ratios), 'measured time')} within a factor of {CLOSE}"
    if math.isfinite(median := statistics.median(ratios)):
        sentence += f"; the median of predicted over measured is {median:.2f}"
    yield f"{sentence}."
    known = [network for network in networks if len(network) > 1 and not any(math.isnan(p.predicted) for p in network)]
    if known:
        named = [min(range(len(network)), key=lambda k: network[k].predicted) for network in known]
        right = sum(k in _fastest([p.tuned for p in network]) for k, network in zip(named, known, strict=True))
        yield f"It picks the fastest method, or one that ties with it, on {right} of {counted(len(known), 'network')}."
    if failed := sum(point.prediction_failed for point in points):
        yield (
            f"The prediction failed in {counted(failed, 'case')}, marked ! below: "
            "runs at the model's own choice differ from it by more than 1.5 times, or tuned runs are twice as fast."
        )


def upper_edge(point: Point) -> float:
    """The bound, or the rate for its parameter values if that is known and sharper."""
    sharper = vars(point)["at_numbers"]
    return sharper if isinstance(sharper, float) and sharper < point.bound else point.bound


def _worst_cases(group: Sequence[Study], networks: Sequence[Sequence[Point]]) -> Iterator[str]:
    """One method beats another only where its proved time lies below what a function forces on the other."""
    with_band = [k for k, study in enumerate(group) if any(math.isfinite(point.forced) for point in study.points)]
    pairs = [
        (a, b) for a, b in itertools.permutations(with_band, 2) if group[a].bound_accuracy == group[b].bound_accuracy
    ]
    pairs = [(a, b) for a, b in pairs if not group[a].is_claim]
    if not pairs:
        return
    wins = {(a, b): sum(upper_edge(network[a]) < network[b].forced for network in networks) for a, b in pairs}
    parted = sorted((pair for pair in pairs if wins[pair]), key=lambda pair: -wins[pair])
    if not parted:
        yield "The worst case favours no method, since no proved bound lies below the band of another."
        return
    named = [f"{group[a].title} beats {group[b].title} on {wins[a, b]}" for a, b in parted[:MOST_PAIRS]]
    more = " More pairs have a winner." if len(parted) > MOST_PAIRS else ""
    yield f"In the worst case, of {counted(len(networks), 'network')}, {in_a_row(named)}.{more}"


# --- the notes --------------------------------------------------------------------------------------------------------


def notes(studies: Sequence[Study], network: str) -> str:
    """What was modelled, what was left at its default, and what is missing.  A note names its problem if it must."""
    problems: dict[str, list[str]] = {}
    for study in studies:
        for note in (*_how_it_ran(study), *_what_is_missing(study)):
            problems.setdefault(note, []).append(study.problem)
    lines = [f"Steps are measured, and their seconds are modelled: {network}."]
    if any(math.isfinite(point.forced) for study in studies for point in study.points):
        lines.append("The worst case lies between what an explicit function forces and the bound.")
    for note, where in problems.items():
        is_general = len(where) >= len(by_problem(studies))
        lines.append(f"{note}." if is_general else f"On {in_a_row(where)}: {note}.")
    return "\n".join(["Notes:", *map(wrapped, lines)])


def _how_it_ran(study: Study) -> Iterator[str]:
    parts = [study.compressor] if study.compressor else []
    if study.defaults:
        values = ", ".join(f"{name} = {value:g}" for name, value in study.defaults.items())
        parts.append(f"the default{'s' * (len(study.defaults) > 1)} {values}")
    if study.fixed:
        parts.append(f"{', '.join(map(' = '.join, study.fixed.items()))}, as its bound requires")
    if parts:
        yield f"{study.title} runs with {' and '.join(parts)}"
    yield from study.remarks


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
