"""Summarise which methods are fastest, for the details of a comparison.

``summarise`` writes the winners, the settings that did not pay, the quality of the prediction and the worst case.

The functions see one problem at a time.  There are one or two ``sweeps``, over the latency and over the bandwidth.
``groups[s][m].points[k]`` has the seconds of method m on network k of sweep s.  ``tuned`` is the measured time, with
the interval from ``tuned_low`` to ``tuned_high``, and ``predicted`` is that of the problem's quadratic model.
"""

from __future__ import annotations

import itertools
import math
import statistics
from collections.abc import Iterator, Sequence

from verify_rates._compare.answer.doubts import list_doubts
from verify_rates._compare.answer.old_phrases import reduction_of
from verify_rates._compare.answer.result import CLOSE, Basis, Point, Study
from verify_rates._compare.answer.text import (
    Sweep,
    describe_ranges,
    group_by_problem,
    problem_class,
    upper_edge,
    wrap_item,
    write_verdict,
)
from verify_rates._support.lists import counted, join_with_and
from verify_rates._tuning.ranking import TIE, fastest, is_undecided, tied

MAX_PAIRS = 3  # that are named for the worst case


def summarise(sweeps: Sequence[Sweep]) -> str:
    """Write for each problem the fastest method, and what theory says.  A verdict on bounds comes before these."""
    studies, parts = sweeps[0].studies, []
    for groups in zip(*(group_by_problem(sweep.studies) for sweep in sweeps), strict=True):
        networks = points_by_network(sweeps, groups)
        first_study = groups[0][0]
        describe_winners = _describe_winners if first_study.is_measured else _describe_predicted_winners
        sentences = list_doubts(itertools.chain(*groups)) or list(describe_winners(sweeps, groups))
        sentences += _describe_unused_ideas(sweeps, groups)
        sentences += [*_describe_predictions(networks), *_describe_worst_cases(groups[0], networks)]
        parts.append([f"{first_study.problem} ({problem_class(first_study)}):", *map(wrap_item, sentences)])
    if any(study.basis is not Basis.RUNS for study in studies):  # some method has a bound
        parts.insert(0, write_verdict(studies))
    elif any(study.origin for study in studies):  # bounds were asked for, and there is only the reason for none
        parts.append(write_verdict(studies))
    return "\n\n".join(map("\n".join, parts))


def points_by_network(sweeps: Sequence[Sweep], groups: Sequence[Sequence[Study]]) -> list[list[Point]]:
    """Return the points of all methods on each network.  A network that lies in both sweeps counts once."""
    networks = {}
    for sweep, group in zip(sweeps, groups, strict=True):
        for index, value in enumerate(sweep.values):
            network = frozenset({**sweep.fixed, sweep.axis: value}.items())
            networks[network] = [study.points[index] for study in group]
    return list(networks.values())


def count_asked(studies: Sequence[Study]) -> int:
    return sum(not (study.facts and study.facts.is_reference) for study in studies)


def _describe_winners(sweeps: Sequence[Sweep], groups: Sequence[Sequence[Study]]) -> Iterator[str]:
    """Yield a sentence for each set of winners, with the networks on which it wins."""
    groups = [group[: count_asked(group)] for group in groups]
    titles = [study.title for study in groups[0]]
    networks = [zip(*(study.points for study in group), strict=True) for group in groups]
    winners = [[(fastest(points), is_undecided(points)) for points in sweep_networks] for sweep_networks in networks]
    for (indices, undecided), where in describe_ranges(sweeps, winners).items():
        if not indices:
            yield f"No run reaches the accuracy {where}."
        elif undecided:
            rivals = join_with_and([titles[index] for index in indices])
            is_on_trace = any(point.tuned_by_start for study in groups[0] for point in study.points)
            why = "the order depends on the start or the seed" if is_on_trace else "their intervals overlap"
            yield f"First place is undecided between {rivals} {where}: the times differ, but {why}."
        elif len(titles) == 1:
            yield f"{titles[0]} reaches the accuracy {where}."
        elif len(indices) == 1:
            yield f"{titles[indices[0]]} is the fastest {where}."
        elif len(indices) == len(titles):
            yield f"{'Both' if len(titles) == 2 else 'All'} methods tie {where}."
        else:
            yield f"{join_with_and([titles[index] for index in indices])} tie for first place {where}."
    yield from warn_of_early_cuts(sweeps, groups)


def _describe_predicted_winners(sweeps: Sequence[Sweep], groups: Sequence[Sequence[Study]]) -> Iterator[str]:
    """Yield the same sentences for predicted times.  A method without a prediction has not lost."""
    missing = [study.title for study in groups[0] if study.why_no_prediction]
    known = [[study for study in group if not study.why_no_prediction] for group in groups]
    if missing:
        yield f"There is no prediction for {join_with_and(missing)}; the notes say why."
    if not known[0]:
        return
    winners = [[_predicted_fastest(group, index) for index in range(len(group[0].points))] for group in known]
    among = " among the others" if missing else ""
    for titles, where in describe_ranges(sweeps, winners).items():
        if not titles:
            yield f"No method is predicted to reach the accuracy {where}."
        elif len(known[0]) == 1:
            yield f"{titles[0]} is predicted to reach the accuracy {where}."
        elif len(titles) == 1:
            yield f"{titles[0]} is predicted to be the fastest{among} {where}."
        else:
            yield f"{join_with_and(titles)} are predicted to tie for first place{among} {where}."


def _predicted_fastest(group: Sequence[Study], index: int) -> tuple[str, ...]:
    least = min(study.points[index].predicted for study in group)
    return tuple(study.title for study in group if study.points[index].predicted <= TIE * least < math.inf)


def warn_of_early_cuts(sweeps: Sequence[Sweep], groups: Sequence[Sequence[Study]]) -> Iterator[str]:
    """Warn of a method whose runs were cut before any other had converged.

    Runs are cut after a number of steps.  If these steps are cheap, that can happen to the fastest method.
    """
    for studies in zip(*groups, strict=True):
        rows = [list(_mark_early_cuts(study, group)) for study, group in zip(studies, groups, strict=True)]
        if where := describe_ranges(sweeps, rows).get(True):
            yield f"But {studies[0].title} may be faster {where}: its runs were given up before any other had ended."


def _mark_early_cuts(study: Study, group: Sequence[Study]) -> Iterator[bool]:
    """Yield for each network whether the study's runs ended, without a time, before the first method converged.

    Its ``traces`` are the error curves of these runs, so their last entry tells when they were cut.
    """
    for index, point in enumerate(study.points):
        times = [other.points[index].tuned for other in group]
        first = min(filter(math.isfinite, times), default=0)
        yield math.isnan(point.tuned) and bool(study.traces) and study.traces[index].seconds[-1] < first


def _describe_unused_ideas(sweeps: Sequence[Sweep], groups: Sequence[Sequence[Study]]) -> Iterator[str]:
    """Yield a sentence wherever tuning has turned a method's idea off.

    A point's ``unpaid`` has the clause, such as "local steps do not help: the best H is 1".
    """
    for studies in zip(*groups, strict=True):
        rows = [[point.unpaid for point in study.points] for study in studies]
        for unpaid, where in describe_ranges(sweeps, rows).items():
            if unpaid:
                source = "" if studies[0].is_measured else "the prediction says that "
                yield f"For {studies[0].title} {where}, {source}{unpaid}."


def distinct_runs(networks: Sequence[Sequence[Point]]) -> list[Point]:
    """Return a point for each run that tests a prediction.

    A run that is the best on several networks counts once, where it is predicted worst.
    """
    by_run: dict[str, list[Point]] = {}
    for network in networks:
        for method, point in enumerate(network):
            if math.isnan(point.prediction_ratio):
                continue
            # All methods share the runs of SGD.  Only SGD itself has a time at the given batch.
            is_sgd = reduction_of(point)[1] == "plain SGD" or math.isfinite(point.at_given_batch)
            settings = "plain SGD" if is_sgd else (method, point.tuned_settings)
            run = str([settings, point.tuned_batches, f"{point.tuned_gamma:.6g}"])
            by_run.setdefault(run, []).append(point)
    return [max(points, key=_log_error_of_prediction) for points in by_run.values()]


def _log_error_of_prediction(point: Point) -> float:
    return abs(math.log(point.prediction_ratio)) if point.prediction_ratio else math.inf


def count_good_predictions(runs: Sequence[Point]) -> str:
    """Return the start of a sentence that says how many of these runs were predicted well."""
    close = sum(not run.is_mispredicted for run in runs)
    return f"The quadratic model predicts {close} of {counted(len(runs), 'distinct run')} within a factor of {CLOSE}"


def _describe_predictions(networks: Sequence[Sequence[Point]]) -> Iterator[str]:
    """Yield sentences on how well the times were predicted, and on how often the winner was."""
    runs = distinct_runs(networks)
    if not runs:
        return
    sentence = count_good_predictions(runs)
    if 0 < (median := statistics.median(run.prediction_ratio for run in runs)) < math.inf:
        sentence += f"; the median of predicted over simulated is {median:.2f}"
    yield f"{sentence}."
    if any(run.is_mispredicted for run in runs):
        yield "A ! in the table marks each miss. One run can be the best on several networks, and have several marks."

    races = [points for points in networks if len(points) > 1]
    races = [points for points in races if not any(math.isnan(point.predicted) for point in points)]
    if races:
        right = sum(_picks_a_winner(points) for points in races)
        yield f"It picks the fastest method, or one that ties with it, on {right} of {counted(len(races), 'network')}."


def _picks_a_winner(points: Sequence[Point]) -> bool:
    favourite = min(range(len(points)), key=lambda method: points[method].predicted)
    return favourite in tied(points)


def _describe_worst_cases(group: Sequence[Study], networks: Sequence[Sequence[Point]]) -> Iterator[str]:
    """Say which method beats which in the worst case.

    Method a beats b only where its proved time lies clearly below what an explicit function forces on b.
    """
    with_band = [k for k, study in enumerate(group) if any(math.isfinite(point.forced) for point in study.points)]
    # Both bounds must be about the same accuracy, and a claim proves nothing.
    pairs = [
        (a, b)
        for a, b in itertools.permutations(with_band, 2)
        if group[a].bound_accuracy == group[b].bound_accuracy and not group[a].is_claim
    ]
    if not pairs:
        return

    wins = {(a, b): sum(TIE * upper_edge(points[a]) < points[b].forced for points in networks) for a, b in pairs}
    decided = sorted((pair for pair in pairs if wins[pair]), key=lambda pair: -wins[pair])
    if not decided:
        yield "The worst case favours no method, since no proved bound lies clearly below the band of another."
        return
    named = [f"{group[a].title} beats {group[b].title} on {wins[a, b]}" for a, b in decided[:MAX_PAIRS]]
    more = " More pairs have a winner." if len(decided) > MAX_PAIRS else ""
    yield f"In the worst case, of {counted(len(networks), 'network')}, {join_with_and(named)}.{more}"
