"""Say whose tuned runs win where, and whether the proofs agree.

Settings are rivals if they have the same network and the same task.  Ties and doubts follow the rules of ``compare``.
"""

from __future__ import annotations

import itertools
import math
from collections.abc import Collection, Iterator, Mapping, Sequence
from typing import NamedTuple

from verify_rates._guarantees.grid import Place, Setting, short_name
from verify_rates._guarantees.result import Guarantees
from verify_rates._guarantees.sweep.remarks import list_untuned_defaults
from verify_rates._guarantees.timing import Timing
from verify_rates._guarantees.verdict import Verdict
from verify_rates._pricing.number_formats import format_range, format_ratio
from verify_rates._support.lists import join_with_and
from verify_rates._tuning.ranking import TIE, fastest, is_undecided

NO_RANKING = "The learning rates are not tuned by runs, so this is no ranking."
BY_DEFAULTS = "Untuned defaults can change this order. Give their values, or vary them too."
SAME_COMPUTE = "Warning: every batch is charged the same time, whatever its size; vary accumulate to charge for it."

Timings = Mapping[str, Timing]


class Rival(NamedTuple):
    """The times of one setting: seconds, or steps without a network.  ``given_up`` is when its runs were cut."""

    name: str
    tuned: float
    tuned_low: float
    tuned_high: float
    tuned_by_start: Sequence[float]
    given_up: float
    proved: float


Races = Mapping[Place, Sequence[Rival]]


def timings_of(answers: Guarantees) -> dict[str, Timing]:
    """Return the times that tables and figures show."""
    return {name: Timing(shown) for name, shown in answers._shown.items()}


def was_tuned(timing: Timing) -> bool:
    """Whether the tuner has made runs, which need not have arrived."""
    return bool(timing.tuned and (timing.tuned.hyper or timing.tuned.least_steps))


def has_only_given_rates(timings: Timings) -> bool:
    return all(one.answer._tuning and one.answer._tuning.has_given_rate for one in timings.values())


def _as_rival(setting: Setting, timing: Timing) -> Rival:
    tuned, shared = timing.tuned, dict(setting.place)
    assert tuned is not None
    return Rival(
        short_name(" ".join(label for name, label in setting.labels.items() if name not in shared)),
        *tuned.on(timing.clock),
        timing.duration(tuned.least_steps) if math.isnan(tuned.steps) else math.inf,
        timing.duration(timing.steps["proved"]),
    )


def describe_winners(answers: Guarantees, timings: Timings) -> list[str]:
    """Return the sentences on the tuned runs, and then those on the proofs.  Without rivals there are none."""
    groups: dict[Place, list[str]] = {}
    for name, setting in answers._settings.items():
        groups.setdefault(setting.place, []).append(name)
    if all(len(names) == 1 for names in groups.values()):
        return []
    if not any(map(was_tuned, timings.values())):
        return [NO_RANKING]

    races, unranked = {}, {}
    for place, names in groups.items():
        if reason := _why_no_winner([timings[name] for name in names]):
            unranked[place] = reason
        else:
            races[place] = [_as_rival(answers._settings[name], timings[name]) for name in names]
    places = _in_order(answers, groups)
    opening = "At the given learning rates" if has_only_given_rates(timings) else "In tuned runs"
    has_seconds = all(timing.clock for timing in timings.values())
    sentences = [f"{opening}, {outcome}." for outcome in _on_runs(races, places, has_seconds=has_seconds)]
    for reason, where in _places_by_value(unranked).items():
        sentences.append(f"No winner is named{_where(where, places, everywhere='')}, since {reason}.")
    if answers.verdict is not Verdict.CONTRADICTED:
        compresses = any(timing.answer.history.settings["compressor"] for timing in timings.values())
        sentences += _on_proofs(races, places, "problem and compressor" if compresses else "problem")
    methods = {name: setting for name, setting in answers._settings.items() if "method" in setting.labels}
    if races and any(list_untuned_defaults(answers[name], one, timings[name]) for name, one in methods.items()):
        sentences.append(BY_DEFAULTS)
    return sentences


def _why_no_winner(rivals: Sequence[Timing]) -> str:
    if len({timing.measure for timing in rivals}) > 1:
        return "the settings are timed by different errors"
    if any(timing.tuned and timing.tuned.doubts for timing in rivals):
        return "a warning below puts the order in doubt"
    if not any(timing.tuned and math.isfinite(timing.tuned.steps) for timing in rivals):
        return "no tuned run reaches the target"
    return ""


def _on_runs(races: Races, places: Sequence[Place], *, has_seconds: bool) -> Iterator[str]:
    outcomes = {place: _outcome(rivals, has_seconds=has_seconds) for place, rivals in races.items()}
    for outcome, where in _places_by_value(outcomes).items():
        leads = [_lead(races[place]) for place in where]
        lead = f", by a factor of {format_range(leads, format_ratio)}" if all(map(math.isfinite, leads)) else ""
        yield f"{outcome}{_where(where, places)}{lead}"


def _outcome(rivals: Sequence[Rival], *, has_seconds: bool) -> str:
    names = [rivals[index].name for index in fastest(rivals)]
    if unknown := _given_up_early(rivals):
        return f"the first place is open between {join_with_and([*names, *unknown])}"
    if is_undecided(rivals):
        return f"the seeds do not decide between {join_with_and(names)}"
    if len(names) > 1:
        return f"{join_with_and(names)} tie{'' if len(names) == len(rivals) else ' for first place'}"
    return f"{names[0]} {'is the fastest' if has_seconds else 'needs the fewest steps'}"


def _given_up_early(rivals: Sequence[Rival]) -> list[str]:
    """Name those whose runs were cut before any other had arrived.  They have not lost."""
    least = min(rival.tuned for rival in rivals if math.isfinite(rival.tuned))
    return [rival.name for rival in rivals if rival.given_up < TIE * least]


def _lead(rivals: Sequence[Rival]) -> float:
    """Return the runner-up's time over the winner's; NaN without a single winner, or if a time is unknown."""
    if len(fastest(rivals)) > 1 or any(math.isnan(rival.tuned) for rival in rivals):
        return math.nan
    first, second, *_ = sorted(rival.tuned for rival in rivals)
    return second / first if first else math.nan


def _on_proofs(races: Races, places: Sequence[Place], worst: str) -> Iterator[str]:
    """Compare the first places of runs and proofs, among the settings that have both times."""
    favoured, is_same = {}, {}
    for place, everyone in races.items():
        rivals = [one for one in everyone if math.isfinite(one.tuned) and math.isfinite(one.proved)]
        if len(rivals) > 1:
            by_runs = [rivals[index].name for index in fastest(rivals)]
            least = min(rival.proved for rival in rivals)
            by_proofs = [rival.name for rival in rivals if rival.proved <= TIE * least]
            is_same[place] = by_runs == by_proofs
            if set(by_runs).isdisjoint(by_proofs):
                favoured[place] = join_with_and(by_proofs)

    is_partial = any(not math.isfinite(one.tuned + one.proved) for rivals in races.values() for one in rivals)
    subject = "Among the settings with both times, the proofs" if is_partial else "The proofs"
    if favoured:
        others = [f"{names}{_where(where, places)}" for names, where in _places_by_value(favoured).items()]
        reason = f"a bound must cover the worst {worst} of its class"
        yield f"{subject} disagree, and favour {' and '.join(others)}, since {reason}."
    elif is_same:
        yield f"{subject} agree on the first place{'' if all(is_same.values()) else ', up to ties'}."
    elif races:
        yield "The proofs give no ranking, since too few settings have both a tuned and a proved time."


def _places_by_value(values: Mapping[Place, str]) -> dict[str, list[Place]]:
    return {value: [place for place in values if values[place] == value] for value in values.values()}


def _in_order(answers: Guarantees, groups: Mapping[Place, Sequence[str]]) -> list[Place]:
    """Sort the places by their numbers, so that a range of them means what it says."""

    def numbers(place: Place) -> list[float]:
        return [answers._settings[groups[place][0]].number(name) or 0 for name, _ in place]

    return sorted(groups, key=numbers)


def _where(some: Collection[Place], places: Sequence[Place], everywhere: str = " throughout") -> str:
    """Name some of the places, as " at latency=10ms to 1s".  Neighbours in the last quantity form a range."""
    if len(some) == len(places):
        return everywhere if len(places) > 1 else ""
    spans = []
    for (fixed, is_meant), stretch in itertools.groupby(places, lambda place: (place[:-1], place in some)):
        if is_meant:
            values = [place[-1][1] for place in stretch]
            is_range = len(values) > 2 and all(value[0].isdigit() for value in values)
            span = f"{values[0]} to {values[-1]}" if is_range else join_with_and(values)
            spans.append(" ".join(f"{name}={value}" for name, value in (*fixed, (places[0][-1][0], span))))
    return f" at {', and at '.join(spans)}"


def warn_of_tuning(answers: Guarantees, timings: Timings) -> list[str]:
    """Return all that could change the order of the tuned times."""
    warnings = []
    for name, timing in timings.items():
        setting, tuning = answers._settings[name], timing.answer._tuning
        subject = short_name(setting.name_of_runs) or "this setting"
        if "batch" in setting.labels and timing.clock:
            warnings.append(SAME_COMPUTE)
        if tuning is None:
            continue
        if tuning.runs.shortfall:
            warnings.append(f"Warning: {subject} has no tuned time: {tuning.runs.shortfall}.")
        elif tuning.has_given_rate and not has_only_given_rates(timings):
            warnings.append(f"Warning: {subject} keeps its given learning rate, also among the tuned runs.")
        warnings += [f"{doubt}." for doubt in tuning.runs.doubts]
    return list(dict.fromkeys(warnings))
