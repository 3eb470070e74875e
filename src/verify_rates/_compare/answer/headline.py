"""Write the opening of a short answer: which method is fastest, how often and by how much.

A case is one problem on one network, with a ``Point`` of seconds for each method.  It ends in a win, in a tie, or
undecided if distant times have overlapping intervals.  ``write_headline`` counts these results, as in "Local SGD is
fastest in 5 of 8 cases, by 1.3 to 3.0 times."  It adds two possible causes: how the samples were dealt to the workers,
and what SGD gains from a tuned batch.  The first method is the baseline.

A ``Race`` has all cases of one problem.  A point's ``tuned`` is the seconds of the tuned runs, or the predicted ones if
there are no runs.
"""

from __future__ import annotations

import itertools
import math
from collections import Counter
from collections.abc import Iterator, Sequence
from typing import NamedTuple

from verify_rates._compare.answer.races import Race, Split
from verify_rates._compare.answer.result import Point, Study
from verify_rates._compare.answer.tuned_values import describe_settings, name_as_tuned
from verify_rates._pricing.number_formats import format_number, format_range, format_ratio
from verify_rates._support.lists import join_with_and
from verify_rates._tuning.ranking import TIE, fastest, is_undecided


class Finish(NamedTuple):
    """The result of one case.

    ``first`` has the indices of the methods that come first; none if no method converges.
    """

    first: tuple[int, ...]
    is_undecided: bool

    @classmethod
    def of(cls, points: Sequence[Point]) -> Finish:
        return cls(fastest(points), is_undecided(points))

    @property
    def is_won(self) -> bool:
        return len(self.first) == 1


def write_headline(races: Sequence[Race]) -> list[str]:
    """Return the paragraphs that open the answer.  Only the problems whose runs are not in doubt have winners."""
    asked = [race.as_asked for race in races]
    ranked = [race for race in races if not race.doubts]
    if len(asked[0].studies) < len(races[0].studies):
        answer, *others = write_headline(asked)
        if ranked and len(asked[0].studies) > 1:  # a reference row may be faster, although not clearly
            answer = f"{answer.removesuffix('.')}, apart from the reference rows."
        return [answer, *others, *_describe_references(ranked)]
    if len(ranked) == len(races) or len(races[0].studies) == 1:
        return _describe_results(races)
    if not ranked:
        return ["These runs cannot rank the methods; see the warning below."]
    names = join_with_and([race.name for race in races if race.doubts])
    return [*_describe_results(ranked), f"That leaves out {names}, whose runs cannot rank the methods."]


def _describe_references(races: Sequence[Race]) -> Iterator[str]:
    """Say where a method that was only added is clearly faster than all that were asked for."""
    cases = [pair for race in races for pair in zip(race.cases, race.as_asked.cases, strict=True)]
    leads: dict[str, list[float]] = {}
    for points, asked in cases:
        if (first := fastest(points)) and min(first) >= len(asked) and fastest(asked):
            best = min(first, key=lambda method: points[method].tuned)
            lead = min(asked[method].tuned for method in fastest(asked)) / points[best].tuned
            leads.setdefault(races[0].studies[best].title, []).append(lead)
    for title, own in leads.items():
        where = _count_cases(len(own), len(cases))
        yield f"The reference row '{title}' is another {format_range(own, format_ratio)} times faster{where}."


def _describe_results(races: Sequence[Race]) -> list[str]:
    """Return up to three paragraphs: the answer, the other results, and what explains them."""
    cases = [points for race in races for points in race.cases]
    titles = [study.title for study in races[0].studies]
    is_measured = races[0].studies[0].is_measured
    if not any(map(fastest, cases)):
        return ["No run reaches the target." if is_measured else "No method has a predicted time to the target."]
    if len(titles) == 1:
        return [
            _describe_single_method(titles[0], [point.tuned for (point,) in cases], is_measured),
            *_describe_batch_gain(titles, cases),
        ]
    answer, *others = _describe_finishes(races[0].studies, cases)
    causes = []
    if is_measured:
        has_winner = any(Finish.of(points).is_won for points in cases)
        if not has_winner and (gain := _describe_gain_over_baseline(races, titles)):
            answer, others = gain, [answer, *others]
        others += _name_methods_without_gain(races, titles)
        causes = [*_describe_split(races, titles), *_describe_batch_gain(titles, cases)]
    elif any(study.why_no_prediction for race in races for study in race.studies):
        answer = f"{answer.removesuffix('.')}, among the methods with a prediction."
    others += _describe_settings_of_winners(races[0].studies, cases)
    return [" ".join(sentences) for sentences in ([answer], others, causes) if sentences]


def _describe_settings_of_winners(studies: Sequence[Study], cases: Sequence[Sequence[Point]]) -> Iterator[str]:
    """Yield the settings with which each method wins alone, or else those of the methods that share first place."""
    won = [points for points in cases if Finish.of(points).is_won]
    for method, study in enumerate(studies):
        own = [points[method] for points in won or cases if method in fastest(points)]
        if own and (settings := describe_settings(study, own)):
            yield f"{study.title} {'wins with' if won else 'has'} {settings}."


def _describe_gain_over_baseline(races: Sequence[Race], titles: Sequence[str]) -> str:
    """Say what the methods that most often beat the baseline gain on it.  A tie among them would hide that."""
    gains = {title: [gain for race in races for gain in race.gains(method)] for method, title in enumerate(titles)}
    max_wins = max(map(len, gains.values()))
    leaders = [title for title in titles if len(gains[title]) == max_wins]
    factors = [gain for title in leaders for gain in gains[title]]
    if not factors or not all(map(math.isfinite, factors)):
        return ""
    where = _count_cases(max_wins, sum(len(race.cases) for race in races))
    who = f"{join_with_and(leaders)} {'is' if len(leaders) == 1 else 'are'}"
    return f"{who} {format_range(factors, format_ratio)} times faster than {titles[0]}{where}."


def _describe_single_method(title: str, seconds: Sequence[float], is_measured: bool) -> str:
    converged = list(filter(math.isfinite, seconds))
    needs = "needs" if is_measured else "is predicted to need"
    where = _count_cases(len(converged), len(seconds))
    return f"{title} {needs} {format_range(converged, format_number)} s to the target{where}."


def _count_cases(count: int, total: int) -> str:
    """Return a phrase such as " in 5 of 8 cases"; nothing if there is only one case."""
    if total == 1:
        return ""
    if count == total:
        return " in both cases" if total == 2 else f" in all {total} cases"
    return f" in {count} of {total} cases"


def _describe_finishes(studies: Sequence[Study], cases: Sequence[Sequence[Point]]) -> Iterator[str]:
    """Yield a sentence for each winner, or else for the most frequent tie, and then count the other cases."""
    titles, is_measured = [study.title for study in studies], studies[0].is_measured
    counts = Counter(map(Finish.of, cases))
    converged = [finish for finish, _ in counts.most_common() if finish.first]
    named = [finish for finish in converged if finish.is_won] or converged[:1]
    for index, finish in enumerate(named):
        where = f" in {counts[finish]}" if index else _count_cases(counts[finish], len(cases))
        own_cases = [points for points in cases if Finish.of(points) == finish]
        subject = finish.first[:1] if finish.is_won or not finish.is_undecided else ()
        names = [
            name_as_tuned(studies[method], [points[method] for points in own_cases], opens_sentence=method in subject)
            for method in finish.first
        ]
        if finish.is_won:
            leads = [_lead(points, *finish.first) for points in own_cases]
            margin = f", by {format_range(leads, format_ratio)} times" if all(map(math.isfinite, leads)) else ""
            yield f"{names[0]} {'is' if is_measured else 'is predicted to be'} fastest{where}{margin}."
        elif finish.is_undecided:
            yield f"First place is undecided between {join_with_and(names)}{where}."
        else:
            who = join_with_and(names) if len(names) < len(titles) or len(names) == 2 else f"All {len(names)} methods"
            yield f"{who} {'tie' if is_measured else 'are predicted to tie'} for first place{where}."
    yield from _count_the_rest([finish for finish in counts.elements() if finish not in named], titles)
    if named[0].is_won:
        (winner,) = named[0].first
        rest = [points for points in cases if Finish.of(points) not in named]
        # "The others are ties" could hide that this winner or the baseline has no part in the tie.
        for method in dict.fromkeys([winner, 0]):
            yield from _describe_losses(titles, method, rest)


def _describe_losses(titles: Sequence[str], method: int, rest: Sequence[Sequence[Point]]) -> Iterator[str]:
    """Say how far a method is behind in the cases that have no single winner, and whose tie it has missed."""
    slowdowns, missed = [], set()
    for points in rest:
        finish = Finish.of(points)
        if finish.first and method not in finish.first and not math.isnan(points[method].tuned):
            slowdowns.append(points[method].tuned / min(points[leader].tuned for leader in finish.first))
            missed.add(finish)
    if not slowdowns:
        return
    margin = f"{format_range(slowdowns, format_ratio)} times " if all(map(math.isfinite, slowdowns)) else ""
    loss = f"{titles[method]} is {margin}slower"
    if len(slowdowns) == len(rest):
        yield f"There, {loss}."
        return
    finish, *others = missed
    if not (others or finish.is_undecided):
        loss = f"{join_with_and([titles[leader] for leader in finish.first])} tie, and {loss}"
    yield f"In {len(slowdowns)} of these, {loss}."


def _lead(points: Sequence[Point], winner: int) -> float:
    """Return the second method's time over the winner's; NaN if a method has no time, since it may be the second."""
    others = [point.tuned for index, point in enumerate(points) if index != winner]
    return math.nan if any(map(math.isnan, others)) else min(others) / points[winner].tuned


def _count_the_rest(rest: Sequence[Finish], titles: Sequence[str]) -> Iterator[str]:
    """Count the cases that no sentence has named, as in "Of the rest, 2 are ties and 1 is undecided"."""
    kinds = Counter(_singular_and_plural(finish) for finish in rest)
    parts = [f"{count} {singular if count == 1 else plural}" for (singular, plural), count in kinds.items()]
    if len(set(rest)) == 1 and 0 < len(rest[0].first) < len(titles) and not rest[0].is_undecided:
        names = join_with_and([titles[method] for method in rest[0].first])
        yield f"{names} tie in the other {len(rest) if len(rest) > 1 else 'case'}."
    elif len(parts) > 1:
        yield f"Of the rest, {join_with_and(parts)}."
    elif parts:
        yield f"The other {parts[0].removeprefix('1 ')}."


def _singular_and_plural(finish: Finish) -> tuple[str, str]:
    """Return what is said of one such case, and of several."""
    if not finish.first:
        return "has no time", "have no time"
    return ("is undecided", "are undecided") if finish.is_undecided else ("is a tie", "are ties")


def _describe_split(races: Sequence[Race], titles: Sequence[str]) -> Iterator[str]:
    """Say so if two problems differ in their split of the data alone, and have different winners on some network.

    The workers are alike if the samples were dealt at random, and unlike if they were sorted by label.
    """
    for alike, unlike in itertools.permutations((race for race in races if race.workers), 2):
        if (alike.problem, alike.split, unlike.split) != (unlike.problem, Split.AT_RANDOM, Split.BY_LABEL):
            continue
        winners = zip(map(fastest, alike.cases), map(fastest, unlike.cases), strict=True)
        if any(first and second and set(first).isdisjoint(second) for first, second in winners):
            yield f"The split of the data decides the winner{_describe_largest_change(alike, unlike, titles)}."
            return


def _describe_largest_change(alike: Race, unlike: Race, titles: Sequence[str]) -> str:
    """Return a clause on the method whose largest gain over the baseline depends most on the split."""
    gains = {
        title: [max(race.gains(method), default=1.0) for race in (alike, unlike)] for method, title in enumerate(titles)
    }
    if not all(math.isfinite(gain) for pair in gains.values() for gain in pair):
        return ""
    title = max(gains, key=lambda title: max(gains[title]) / min(gains[title]))
    if min(gains[title]) == max(gains[title]):
        return ""
    with_alike, with_unlike = (
        f"up to {format_ratio(gain)} times" if gain > 1 else "not clearly" for gain in gains[title]
    )
    return f": {title} is {with_alike} faster than {titles[0]} on IID data, and {with_unlike} on non-IID data"


def _name_methods_without_gain(races: Sequence[Race], titles: Sequence[str]) -> Iterator[str]:
    """Name the methods that never beat the baseline, if that has several rivals and never wins alone."""
    cases = [points for race in races for points in race.cases]
    if len(titles) == 2 or any(fastest(points) == (0,) for points in cases):
        return
    idle = []
    for method, title in enumerate(titles[1:], start=1):
        gains_somewhere = any(race.gains(method) for race in races)
        is_unknown_somewhere = any(math.isnan(points[method].tuned) for points in cases)
        if not gains_somewhere and not is_unknown_somewhere:
            idle.append(title)
    if idle:
        yield f"{join_with_and(idle)} {'is' if len(idle) == 1 else 'are'} never clearly faster than {titles[0]}."


def _describe_batch_gain(titles: Sequence[str], cases: Sequence[Sequence[Point]]) -> Iterator[str]:
    """Say what plain SGD gains over its runs at the given batch.  It may take part under another name.

    Only plain SGD has ``at_given_batch``, its seconds with one batch a gradient.  For other methods it is NaN.
    """
    gains = [
        (point.at_given_batch / point.tuned, title)
        for points in cases
        for title, point in zip(titles, points, strict=True)
    ]
    largest_gain, title = max(((gain, title) for gain, title in gains if math.isfinite(gain)), default=(1.0, ""))
    if largest_gain > TIE:
        yield f"Gradient accumulation has made {title} up to {format_ratio(largest_gain)} times faster."
