"""Two sentences that say what the figure of a comparison shows.  They are computed from its result."""

from __future__ import annotations

import math
from collections.abc import Sequence

from verify_rates._compare.answer.comparison import Comparison
from verify_rates._compare.answer.result import CLOSE, Point, Study
from verify_rates._compare.answer.text import by_problem, upper_edge
from verify_rates._compare.answer.winners import TIE
from verify_rates._compare.words import value_in_words
from verify_rates.checks.reports.notes import counted

PROBLEMS = {"logistic": "the logistic loss", "sigmoid": "the sigmoid loss", "embedding": "the embedding table"}
NETWORKS = {"latency": "a latency of", "bandwidth": "a bandwidth of", "delta": "a share of"}


def problem_of(study: Study) -> str:
    name = study.problem.partition(" ")[0]
    return PROBLEMS.get(name, name)


def what_it_shows(result: Comparison, bounded: Sequence[Study]) -> str:
    """The first method is the paper's, and the second is its baseline.  ``bounded`` is it or its variant."""
    groups = by_problem(result.studies)
    races = [f"on {problem_of(group[0])}, {_race(result, *group[:2])}" for group in groups]
    named = f", {groups[0][0].title} is "
    races[1:] = [race.replace(named, ", it is ") if named in races[0] else race for race in races[1:]]
    points = [point for group in groups for point in group[0].points]
    name = "it" if bounded[0] is groups[0][0] else bounded[0].title
    worst_case = _worst_case(name, [point for study in bounded for point in study.points])
    theory = f"{_prediction(groups[0][0].title, points)}, and {worst_case}"
    return " ".join(f"{sentence[0].upper()}{sentence[1:]}." for sentence in ("; ".join(races), theory))


def _race(result: Comparison, own: Study, baseline: Study) -> str:
    """On the fastest and on the slowest network on which both arrive."""
    networks = list(zip(own.points, baseline.points, strict=True))[:: 1 if result.axis == "latency" else -1]
    timed = [(one.value, other.tuned / one.tuned) for one, other in networks if _arrives([one]) and _arrives([other])]
    if not timed:
        return _without_a_race(own, baseline)
    (first, at_first), (last, at_last) = ((value, _speed(ratio)) for value, ratio in (timed[0], timed[-1]))
    start = f"{own.title} is {at_first} {baseline.title}"
    if len(timed) == len(networks) and all(_speed(ratio) == at_first for _, ratio in timed):
        return f"{start} on every network"
    start += f" at {NETWORKS[result.axis]} {value_in_words(result.axis, first)}"
    if first == last:
        return start
    return f"{start} and {at_last.rpartition(' ')[0]} at {value_in_words(result.axis, last)}"


def _without_a_race(own: Study, baseline: Study) -> str:
    arriving = [study for study in (own, baseline) if _arrives(study.points)]
    if not arriving:
        return f"the runs of neither {own.title} nor {baseline.title} reach the accuracy"
    if len(arriving) == 2:
        return f"{own.title} and {baseline.title} reach the accuracy on different networks"
    other = baseline if arriving[0] is own else own
    return f"the runs of {arriving[0].title} reach the accuracy and those of {other.title} do not"


def _arrives(points: Sequence[Point]) -> bool:
    return any(math.isfinite(point.tuned) for point in points)


def _speed(ratio: float) -> str:
    """``ratio`` is the baseline's time over the method's.

    >>> _speed(2.54), _speed(0.5), _speed(1.05)
    ('2.5 times faster than', '2 times slower than', 'about as fast as')
    """
    if 1 / TIE <= ratio <= TIE:
        return "about as fast as"
    return f"{_rough(ratio)} times faster than" if ratio > 1 else f"{_rough(1 / ratio)} times slower than"


def _rough(factor: float) -> str:
    rounded = float(f"{factor:.2g}")
    if rounded >= 1e6:
        return f"10^{round(math.log10(rounded))}"
    return f"{rounded:,.0f}" if rounded >= 10 else f"{rounded:g}"


def _prediction(title: str, points: Sequence[Point]) -> str:
    if all(math.isnan(point.predicted) for point in points):
        return f"the quadratic model has no prediction for {title}"
    ratios = [point.predicted / point.tuned for point in points if _arrives([point])]
    if not ratios:
        is_expected = not any(math.isfinite(point.predicted) for point in points)
        return f"the quadratic model {'predicts' if is_expected else 'does not predict'} this of {title}"
    close = sum(1 / CLOSE <= ratio <= CLOSE for ratio in ratios)
    share = "all" if close == len(ratios) else f"{close or 'none'} of the"
    times = counted(len(ratios), "measured time")
    return f"the quadratic model predicts {share} {times} of {title} within a factor of {CLOSE}"


def _worst_case(name: str, points: Sequence[Point]) -> str:
    if all(math.isnan(point.bound) for point in points):
        return "the figure has no bound of ours for it"
    if not any(math.isfinite(point.bound) for point in points):
        return f"no bound of ours promises this accuracy for {name}"
    ratios = [upper_edge(point) / point.tuned for point in points if math.isfinite(point.bound) and _arrives([point])]
    if not ratios:
        return f"our bound for {name} promises the accuracy only after more steps than were run"
    span = " to ".join(dict.fromkeys(_rough(end(ratios)) for end in (min, max)))
    where = "" if len(ratios) == len(points) else ", where it promises the accuracy"
    return f"our worst-case bound for {name} is {span} times the measured time{where}"
