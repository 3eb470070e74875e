"""The short answer of a comparison: the winners, one table of seconds, and all caveats.

A ``Sweep`` has the results over one range, of latencies or of bandwidths.  A ``Race`` regroups them for one problem: it
has a ``Study`` for each method, and its ``cases`` have the methods' ``Point`` objects on each network.  The table shows
their ``tuned`` seconds, with a column for each network.
"""

from __future__ import annotations

import math
from collections.abc import Iterator, Sequence

from verify_rates._compare.answer import text
from verify_rates._compare.answer.caveats import list_caveats, name_choices_of_deco
from verify_rates._compare.answer.headline import Finish, write_headline
from verify_rates._compare.answer.notes import describe_setup, qualify_bound
from verify_rates._compare.answer.races import Race, make_races
from verify_rates._compare.answer.result import Basis, Point, Study
from verify_rates._compare.answer.tables import BOUND_LABELS, align_columns, rows_of_study
from verify_rates._compare.answer.text import Sweep
from verify_rates._pricing.number_formats import format_number, format_quantity, format_ratio
from verify_rates._support.lists import counted
from verify_rates._support.screen import COLUMNS, paragraphs, wrapped
from verify_rates._tuning.ranking import TIE
from verify_rates.theory._symbolic.vectors.hints import Hint

FASTEST, TIED, UNDECIDED = "*", "=", "?"
MARKS = {FASTEST: "fastest", TIED: "tied for first", UNDECIDED: "undecided"}
GIGABIT = 1e9
MAX_COLUMNS = 12  # of times
NETWORK_ROWS = {"latency": "latency", "bandwidth": "bandwidth, Gbit/s", "delta": "delta"}


def short_answer(sweeps: Sequence[Sweep], network: str, advice: Sequence[str], with_bounds: bool = False) -> str:
    races = make_races(sweeps)
    closing = write_closing(list_remarks(sweeps, races, network, with_bounds), advice)
    return paragraphs(write_opening(sweeps[0].studies, races), tabulate_seconds(races, with_bounds), closing)


def list_remarks(sweeps: Sequence[Sweep], races: Sequence[Race], network: str, with_bounds: bool = False) -> list[str]:
    studies, in_opening = sweeps[0].studies, list(name_choices_of_deco(races))
    return [
        *(sentence for sentence in list_caveats(sweeps, races) if sentence not in in_opening),
        *name_defaults(studies),
        *explain_open_verdict(studies),
        *dict.fromkeys(_explain_bounds(races) if with_bounds else ()),
        *describe_theory(studies, races),
        f"Wall-clock time is simulated: {network}.",
    ]


def write_closing(remarks: Sequence[str], advice: Sequence[str]) -> list[str]:
    return [*(wrapped(remark, later="  ") for remark in remarks), *advice, f"{Hint.WHOLE_COMPARISON}."]


def write_opening(studies: Sequence[Study], races: Sequence[Race]) -> list[str]:
    """Name the winners.  If a claim was tested or a bound is wrong, the verdict comes before them."""
    winners = [wrapped(paragraph) for paragraph in (*write_headline(races), *name_choices_of_deco(races))]
    if not text.is_verdict_first(studies):
        return winners
    findings = text.list_findings([study for study in studies if text.is_verdict_first([study])])
    return [text.verdict_line(studies), *(wrapped(finding, "  ", "    ") for finding in findings), *winners]


def name_defaults(studies: Sequence[Study]) -> list[str]:
    """Return a paragraph on the compressors and untuned values that no title shows."""
    sentences = dict.fromkeys(f"{note}." for study in studies for note in describe_setup(study, briefly=True))
    return [" ".join(sentences)] if sentences else []


def _explain_bounds(races: Sequence[Race]) -> Iterator[str]:
    for race in races:
        where = f" ({race.name})" if len(races) > 1 else ""
        for study in race.studies:
            if study.bound_accuracy not in ("", study.accuracy):
                yield f"The bound of {study.title} is the time until {study.bound_accuracy}{where}."
            yield from (f"{note}{where}." for note in qualify_bound(study))


def explain_open_verdict(studies: Sequence[Study]) -> Iterator[str]:
    """Say why the verdict is inconclusive, if the opening has not.  That explains the exit code."""
    if text.has_verdict(studies) and text.verdict(studies) == text.INCONCLUSIVE and not text.is_verdict_first(studies):
        yield f"The verdict on the bounds is {text.verdict_line(studies)}."
        yield from text.list_findings([study for study in studies if not study.is_tested])


def describe_theory(studies: Sequence[Study], races: Sequence[Race]) -> Iterator[str]:
    """Say whether the times are only predicted, and whether the bounds have passed their tests."""
    if not studies[0].is_measured:
        yield "The steps are predicted on a quadratic model, and only runs show whether that holds."
    if text.verdict(studies) == text.CONSISTENT and not text.is_verdict_first(studies):
        # The basis RUNS means that a method has no bound.
        has_all = all(study.is_tested and study.basis is not Basis.RUNS for study in studies)
        untested = "" if has_all else ", but some methods have no tested bound"
        yield f"We also proved worst-case bounds, which held in tests on hard functions{untested}."
    yield from warn_of_step_sizes([point for race in races for points in race.cases for point in points])


def warn_of_step_sizes(points: Sequence[Point]) -> Iterator[str]:
    """Warn that a bound's time is for its own step size, if a tuned one is clearly longer."""
    ratios = [point.tuned_gamma / point.gamma for point in points]  # the runs' step size over the bound's
    longest = max(filter(math.isfinite, ratios), default=1.0)
    if longest > TIE:
        times = format_ratio(longest)
        yield f"Worst-case bounds are not about the tuned runs, whose learning rates are up to {times} times larger."


# --- the table --------------------------------------------------------------------------------------------------------


def tabulate_seconds(races: Sequence[Race], with_bounds: bool = False) -> list[str]:
    """Return the table of all problems.  If it is too wide, it takes fewer networks, evenly spread."""
    count = len(races[0].networks)
    for columns in range(min(count, MAX_COLUMNS), 0, -1):
        indices = [round(column * (count - 1) / max(columns - 1, 1)) for column in range(columns)]
        times = [row for race in races for row in rows_of_times(race, indices, with_bounds)]
        rows = align_columns([*rows_of_networks(races[0], indices), *times])
        if max(map(len, rows)) <= COLUMNS:
            break

    # All problems were aligned as one table.  Now their headings go between the rows.
    remaining = iter(rows)
    lines = [next(remaining) for _ in rows_of_networks(races[0], indices)]
    for race in races:
        lines.append(wrapped(heading_of(race)))
        lines += [next(remaining) for _ in rows_of_times(race, indices, with_bounds)]

    legend = legend_of(races, indices)
    if left_out := count - len(indices):
        legend.append(f"the details have {counted(left_out, 'more network')}")
    return lines + ([wrapped("; ".join(legend), "  ")] if legend else [])


def heading_of(race: Race) -> str:
    seconds = "simulated seconds" if race.studies[0].is_measured else "predicted seconds"
    return f"{race.name}: {seconds} until {race.studies[0].accuracy}"


def legend_of(races: Sequence[Race], indices: Sequence[int]) -> list[str]:
    """Return the meanings of the marks that occur on these networks."""
    methods = range(len(races[0].studies))
    used = {_mark(race, race.cases[index], method) for race in races for index in indices for method in methods}
    return [f"{mark} {meaning}" for mark, meaning in MARKS.items() if mark in used]


def rows_of_networks(race: Race, indices: Sequence[int]) -> Iterator[list[str]]:
    """Yield the header: the latency, the bandwidth and delta of the networks with these indices."""
    for name, label in NETWORK_ROWS.items():
        if name in race.networks[0]:
            values = [race.networks[index][name] for index in indices]
            cells = [
                format_number(value / GIGABIT) if name == "bandwidth" else format_quantity(name, value)
                for value in values
            ]
            yield [label, *(f"{cell} " for cell in cells)]


def rows_of_times(race: Race, indices: Sequence[int], with_bounds: bool = False) -> Iterator[list[str]]:
    """Yield a row of seconds for each method.  A single method leaves room for its interval and its tuned settings."""
    cases = [race.cases[index] for index in indices]
    for method, study in enumerate(race.studies):
        own = [points[method] for points in cases]
        if len(race.studies) == 1:
            yield from _rows_of_one_method(study, own)
        else:
            yield [_label(study), *(format_number(case[method].tuned) + _mark(race, case, method) for case in cases)]
        if with_bounds and (label := BOUND_LABELS.get(study.basis)):
            yield [f"  worst case, {label}", *rows_of_study(study, own)[label]]


def _rows_of_one_method(study: Study, points: Sequence[Point]) -> Iterator[list[str]]:
    """Yield the seconds of a single method, their interval, and its tuned settings."""
    has_interval = any(point.tuned_low < point.tuned_high for point in points)
    label = f"{_label(study)}, simulated" if has_interval else _label(study)
    yield [label, *(f"{format_number(point.tuned)} " for point in points)]
    if has_interval:
        yield ["  95 % interval from", *(f"{format_number(point.tuned_low)} " for point in points)]
        yield ["  to", *(f"{format_number(point.tuned_high)} " for point in points)]
    for name, row in rows_of_study(study, points).items():
        if name.startswith("  with "):  # the row of a tuned setting, such as "with H"
            yield [name, *row]


def _label(study: Study) -> str:
    """Return the method's title, cut so that half of the screen stays for the numbers."""
    title = study.title + (" (reference)" if study.facts and study.facts.is_reference else "")
    return title if len(title) <= COLUMNS // 2 else f"{title[: COLUMNS // 2 - 3]}..."


def _mark(race: Race, points: Sequence[Point], method: int) -> str:
    """Return the sign beside a method's time: fastest, tied, undecided, or a space."""
    points = points[: len(race.as_asked.studies)]
    finish = Finish.of(points)
    if race.doubts or len(points) == 1 or method not in finish.first:
        return " "
    if finish.is_won:
        return FASTEST
    return UNDECIDED if finish.is_undecided else TIED
