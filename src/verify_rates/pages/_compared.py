"""The comparison on a paper's page: its figure, what that shows, and its numbers."""

from __future__ import annotations

import math
import re
import shlex
from collections.abc import Iterator, Sequence
from dataclasses import replace
from pathlib import Path
from types import ModuleType

from verify_rates._compare.answer.comparison import Comparison
from verify_rates._compare.answer.result import Basis, Point, Study
from verify_rates._compare.answer.text import by_problem, upper_edge
from verify_rates._compare.words import duration, value_in_words
from verify_rates.errors import UsageError
from verify_rates.pages._sentences import problem_of, what_it_shows
from verify_rates.pages._stored import BASELINE, ON_THE_PAGE, OUR_BOUND, PAGE, PAPERS_BOUND, questions_of, stored
from verify_rates.pages.words import folded, prose
from verify_rates.theory._compared import Asked
from verify_rates.theory.claims import Claim, collect
from verify_rates.theory.sources import Reading

DPI = 130
OWN_BOUNDS = {  # how a bound of the paper must have been read, its name in the legend, and its source in a sentence
    Reading.PAPER: ("The paper's bound", "as its authors state it ({source})"),
    Reading.SECOND_HAND: ("The paper's bound, at second hand", "from {source}; we have not read the paper's text"),
}
ORDER_ALONE = (
    "We know only its order. We have set its constants to 1 and filled in its step size and conditions, as the claim "
    "says. So the height of that line is ours, and says nothing for or against the paper."
)
ROWS = {Basis.ORDER: "order, with constants of 1", Basis.CLAIM: "claimed"}
NO_TEXT = "we have no formula from its text, or from a description of it"


def kept_comparison(slug: str, module: ModuleType) -> Comparison | None:
    """All that the page's figure shows, as one comparison.  None if the paper declares none."""
    results = stored(slug, questions_of(module))
    if not results:
        return None
    groups = by_problem(results[PAGE].studies)
    for part in (part for part in (BASELINE, OUR_BOUND) if part in results):
        for group, study in zip(groups, results[part].studies, strict=True):
            if part == OUR_BOUND and study.method == group[0].method:
                group[0] = study
            else:
                group.insert(1 if part == BASELINE else len(group), replace(study, method=f"{part} {study.method}"))
    for group in groups:
        titles = getattr(module, "TITLES", None) or _short_titles(group)
        group[:] = [replace(study, title=title) for study, title in zip(group, titles, strict=True)]
    if PAPERS_BOUND in results:
        (claimed,) = results[PAPERS_BOUND].studies
        title, _ = OWN_BOUNDS[papers_bound(module).cited.read]
        for group in groups:
            group.append(_bound_alone(claimed, group[0], title))
    return replace(results[PAGE], studies=[study for group in groups for study in group])


def papers_bound(module: ModuleType) -> Claim:
    """The claim that is drawn as the paper's.  One that we recall or derive is refused."""
    (claim,) = (one for one in collect(module) if one.id == module.PAPERS_BOUND["claim"])
    if claim.cited.read not in OWN_BOUNDS:
        raise UsageError(f"{claim.id} is not from the paper or a description of it, so it is not the paper's bound.")
    return claim


def short_title(study: Study) -> str:
    """Without its parameters."""
    return study.title.partition(" (")[0]


def _short_titles(group: Sequence[Study]) -> list[str]:
    """Only the parameters that tell namesakes apart are named."""
    options = [re.findall(r"\w+=[^,()]+", study.method) for study in group]
    titles = []
    for study, own in zip(group, options, strict=True):
        namesakes = [
            each for other, each in zip(group, options, strict=True) if short_title(other) == short_title(study)
        ]
        telling = [
            option.removeprefix("compressor=") for option in own if any(option not in each for each in namesakes)
        ]
        titles.append(f"{short_title(study)} ({', '.join(telling)})" if telling else short_title(study))
    return titles


def _bound_alone(claimed: Study, beside: Study, title: str) -> Study:
    """The claim's seconds without its runs; nothing at all beside another problem."""
    unknown = [Point(point.value, math.nan, math.nan, math.nan, {}, math.nan) for point in beside.points]
    kind = claimed.basis, claimed.origin
    empty = Study(PAPERS_BOUND, beside.problem, beside.convex, beside.accuracy, *kind, unknown, title=title)
    if claimed.problem != beside.problem:
        return empty
    points = [replace(point, bound=own.bound) for point, own in zip(unknown, claimed.points, strict=True)]
    tested = replace(empty, outcome=claimed.outcome, objections=claimed.objections)
    return replace(tested, points=points, bound_accuracy=claimed.bound_accuracy)


def draw_comparison(result: Comparison, path: Path) -> None:
    result.plot().savefig(path, dpi=DPI)


def figure_name(slug: str) -> str:
    return f"{slug}.seconds.png"


def section(slug: str, module: ModuleType) -> str:
    """As Markdown; empty if the paper declares no comparison."""
    result = kept_comparison(slug, module)
    if result is None:
        return ""
    questions = questions_of(module)
    commands = "\n".join(command(questions[part]) for part in ON_THE_PAGE if part in questions)
    numbers = [*(_table(result, group) for group in by_problem(result.studies)), f"```text\n{commands}\n```"]
    parts = [
        f"## Against {prose(result.studies[1].title)}",
        f"![{slug}: seconds to an accuracy, as measured, as predicted and in the worst case]({figure_name(slug)})",
        prose(what_it_shows(result, _with_our_bound(result))),
        _about_the_bounds(module, result),
        _how_it_ran(questions[PAGE], result),
        prose(getattr(module, "REMARK", "")),
        "\n".join(f"- {prose(note)}." for note in dict.fromkeys(_notes(result))),
        folded("The numbers, and how to get them again", "\n\n".join(numbers)),
    ]
    return "\n\n".join(filter(None, parts))


def _with_our_bound(result: Comparison) -> list[Study]:
    """The variant on each problem, or else the paper's method."""
    groups = by_problem(result.studies)
    return [next((study for study in group if study.method.startswith(OUR_BOUND)), group[0]) for group in groups]


def _about_the_bounds(module: ModuleType, result: Comparison) -> str:
    has_ours = any(math.isfinite(p.bound) for study in result.studies if not study.is_claim for p in study.points)
    ours = "The solid lines in the grey strip are bounds of our own. " * has_ours
    if not hasattr(module, PAPERS_BOUND):
        return f"{ours}No bound of the paper is drawn: {prose(getattr(module, 'NOT_DRAWN', NO_TEXT))}."
    claim = papers_bound(module)
    _, how = OWN_BOUNDS[claim.cited.read]
    source = prose(how.format(source=claim.source))
    sentence = f"{ours}The dashed line is the paper's bound [`{claim.id}`](#{claim.id}), {source}."
    return f"{sentence} {ORDER_ALONE}" if claim.unknown_constants else sentence


def _how_it_ran(asked: Asked, result: Comparison) -> str:
    if "problem" not in asked:
        data = "The samples are sorted by class before they are dealt, so the workers differ much. "
    else:
        data = "Every worker has all samples. " * ("shards=copies" in str(asked["problem"]))
    return (
        f"{data}The method runs as `{result.studies[0].method}`. Its step size is tuned for each network, and so are "
        "the local steps, the delay and the share that is sent, unless they are given there. "
        "All methods keep the given batch, and a baseline with a larger one may be much faster on a slow link. "
        "The problems are small, and predict no training of a large model. "
        "[The manual](../compare.md) explains how the times are found."
    )


def _notes(result: Comparison) -> Iterator[str]:
    for study in result.studies:
        where = f"On {problem_of(study)}, {study.title}"
        for remark in study.remarks:
            is_general = all(remark in other.remarks for other in result.studies if other.method == study.method)
            yield remark if is_general else f"On {problem_of(study)}: {remark}"
        if study.shortfall:
            yield f"{where} has no measured time: {study.shortfall}"
        if math.isfinite(study.least_promised):
            yield f"{where} has a bound with a floor, at {100 * study.least_promised:.2g} % of the first error"
        yield from (f"{where} contradicts its bound: {objection}" for objection in study.objections)


def _table(result: Comparison, group: Sequence[Study]) -> str:
    networks = [value_in_words(result.axis, value) for value in result.values]
    lines = [f"| method | time | {' | '.join(networks)} |", "| --- | --- |" + " ---: |" * len(networks)]
    for study in group:
        rows = {
            "measured": [point.tuned for point in study.points],
            "predicted": [point.predicted for point in study.points],
            ROWS.get(study.basis, "our bound"): [upper_edge(point) for point in study.points],
        }
        for name, seconds in rows.items():
            if not all(map(math.isnan, seconds)):
                lines.append(f"| {prose(study.title)} | {name} | {' | '.join(map(duration, seconds))} |")
    return f"On {problem_of(group[0])}, until {group[0].accuracy}:\n\n" + "\n".join(lines)


def command(asked: Asked) -> str:
    """The same call on the command line."""
    words = ["verify-rates", "compare"]
    for name, given in asked.items():
        option = name.replace("_", "-")
        if isinstance(given, bool):
            words += [] if given else [f"--no-{option}"]
            continue
        for value in given if isinstance(given, list | tuple) else [given]:
            words += [str(value)] if name == "methods" else [f"--{option}", str(value)]
    return shlex.join(words)
