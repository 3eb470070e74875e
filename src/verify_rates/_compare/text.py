"""A comparison as text: the verdict, a short table, and the details."""

from __future__ import annotations

import math
import textwrap
from collections import Counter
from collections.abc import Iterator, Sequence
from itertools import groupby

from verify_rates._compare.result import Basis, Gap, Growth, Study
from verify_rates._compare.words import counted, settings_in_words, short, value_in_words

CONSISTENT, DISAGREES, INCONCLUSIVE = "consistent", "disagrees", "inconclusive"
WIDTH = 116
BOUNDS = {Basis.THEOREM: "proved", Basis.CLAIM: "claimed", Basis.ORDER: "order", Basis.RATE: "rate"}
_GROWTHS = {
    Growth.AGREES: "agree",
    Growth.STEEPER: "are steeper",
    Growth.FLATTER: "are flatter",
    Growth.UNCLEAR: "are unclear",
}
_UNMEASURED = {
    Growth.SILENT: "its bound promises nothing there",
    Growth.UNREACHED: "no run on the hard function reaches the accuracy there",
}
_ONE = {"agree": "agrees", "are steeper": "is steeper", "are flatter": "is flatter", "are unclear": "is unclear"}


def verdict(studies: Sequence[Study]) -> str:
    if any(study.objections for study in studies):
        return DISAGREES
    is_tested = any(study.is_tested for study in studies)
    return CONSISTENT if is_tested and not any(study.is_doubtful for study in studies) else INCONCLUSIVE


def objections(studies: Sequence[Study]) -> list[str]:
    found = (f"{_bound_name(study)}: {objection}" for study in studies for objection in study.objections)
    return list(dict.fromkeys(found))


def kind(study: Study) -> str:
    return "strongly convex" if study.convex else "nonconvex"


def _bound_name(study: Study) -> str:
    is_claim = study.basis in (Basis.CLAIM, Basis.ORDER)
    return f"{study.method} against {study.origin}" if is_claim else f"{study.method}, {kind(study)}"


# --- the verdict ------------------------------------------------------------------------------------------------------


def head(studies: Sequence[Study]) -> list[str]:
    """The verdict, and what it rests on."""
    return [first_line(studies), *(_wrapped(sentence) for sentence in reasons(studies))]


def first_line(studies: Sequence[Study]) -> str:
    found = verdict(studies)
    if found == DISAGREES:
        return f"disagrees: the runs speak against {counted(sum(bool(s.objections) for s in studies), 'bound')}"
    if any(study.is_doubtful for study in studies):
        return "inconclusive: some runs never reach the accuracy, and the bound's constants are unknown"
    if found == INCONCLUSIVE:
        return "inconclusive: no bound could be held against the runs"
    passed = ["no run lies above its bound"] * any(study.runs_tested for study in studies)
    if any(exponent.is_measured for study in studies for exponent in study.exponents):
        passed.append("no exponent speaks against a bound")
    return f"consistent: {', and '.join(passed)}"


def reasons(studies: Sequence[Study]) -> Iterator[str]:
    """Sentences on what was found, what was tested and what was not."""
    yield from (f"{objection}." for objection in objections(studies))
    if runs := sum(study.runs_tested for study in studies):
        on_data = sum(study.runs_on_data for study in studies)
        where = f"{on_data} on the data, and {runs - on_data} on a hard function"
        yield f"Tested: {counted(runs, 'setting')} at the bounds' own step sizes; {where}."
    growths = Counter(exponent.growth for study in studies for exponent in study.exponents if exponent.is_measured)
    if growths:
        parts = [
            f"{growths[g]} {_ONE[verb] if growths[g] == 1 else verb}" for g, verb in _GROWTHS.items() if growths[g]
        ]
        yield f"Tested: {counted(growths.total(), 'exponent')} of tuned runs on the hard function; {', '.join(parts)}."
    if growths[Growth.FLATTER]:
        yield "A flatter exponent is no fault: the bound is loose there, or another function is harder."
    if growths[Growth.STEEPER]:
        yield "A steeper exponent is evidence from two sizes of a letter, and no counterexample; `check` looks for one."
    yield from _remarks(studies)
    if verdict(studies) == CONSISTENT:
        yield "Not tested: other functions and parameters. This is no proof. Seconds are steps times a modelled pace."


def _remarks(studies: Sequence[Study]) -> Iterator[str]:
    """A remark names its problems unless it holds on all."""
    problems: dict[str, list[str]] = {}
    for study in studies:
        for remark in _limits(study):
            problems.setdefault(remark, []).append(study.problem)
    for remark, where in problems.items():
        is_general = len(where) >= len(by_problem(studies)) or remark.endswith(".")
        yield f"Note: {remark.removesuffix('.')}." if is_general else f"Note, for {' and '.join(where)}: {remark}."


def _limits(study: Study) -> Iterator[str]:
    """Those that end with a full stop are about no problem."""
    name = study.method
    if study.fixed:
        yield f"{name} runs with {', '.join(map(' = '.join, study.fixed.items()))}, as its bound requires"
    if study.basis is Basis.ORDER:
        yield f"{study.origin} has unknown constants, so only its exponents count. The table sets them to 1."
    elif study.basis is Basis.RATE:
        yield f"{name} has `rate` at numbers, and no exponent is tested: {study.origin}"
    elif study.basis is Basis.RUNS:
        yield f"{name} has runs alone, and nothing is tested: {study.origin}"
    if study.unmet:
        yield f"the bound of {name} needs {', '.join(study.unmet)}, so only the hard function tests it"
    elif study.statement and all(math.isinf(point.bound) for point in study.points):
        yield f"the bound of {name} does not promise this accuracy, so only the hard function tests it"
    for growth, reason in _UNMEASURED.items():
        if letters := [exponent.name for exponent in study.exponents if exponent.growth is growth]:
            yield f"no exponent of {name} in {', '.join(letters)} is tested, since {reason}"
    if study.statement and study.statement.compressor == "unbiased":
        yield f"{name} runs with scaled rand-k, since its bound needs an unbiased compressor"
    if any(math.isinf(point.tuned) for point in study.points):
        yield f"{name} does not reach the accuracy in runs, at any step size that was tried"


def _wrapped(sentence: str) -> str:
    return textwrap.fill(sentence, WIDTH, initial_indent="  ", subsequent_indent="    ", break_on_hyphens=False)


# --- the table --------------------------------------------------------------------------------------------------------


def by_problem(studies: Sequence[Study]) -> list[list[Study]]:
    """The studies of each problem.  They follow each other, with the methods in the same order."""
    count = len({study.method for study in studies})
    return [list(studies[start : start + count]) for start in range(0, len(studies), count)]


def table(axis: str, values: Sequence[float], network: str, studies: Sequence[Study]) -> str:
    lines = [*head(studies), "", f"Network: {network}."]
    for group in by_problem(studies):
        lines += ["", title(group), *_aligned(rows(axis, values, group), left=2)]
        lines += [f"  {sentence}" for sentence in gaps(axis, group)]
    return "\n".join(lines)


def title(group: Sequence[Study]) -> str:
    """The problem and the accuracy."""
    usual, _ = Counter(study.accuracy for study in group).most_common(1)[0]
    others = [f";\n  for {study.method}, until {study.accuracy}" for study in group if study.accuracy != usual]
    return f"{group[0].problem}: seconds until {usual}{''.join(others)}"


def rows(axis: str, values: Sequence[float], group: Sequence[Study]) -> list[list[str]]:
    """The cells of one problem's table."""
    cells = [[axis, "", *(value_in_words(axis, value) for value in values)]]
    for study in group:
        bounds = {} if study.basis is Basis.RUNS else {BOUNDS[study.basis]: [p.bound for p in study.points]}
        if sum(math.isfinite(point.at_numbers) for point in study.points) > 1:
            bounds["rate"] = [point.at_numbers for point in study.points]
        curves = bounds | {"tuned runs": [point.tuned for point in study.points]}
        for place, (name, seconds) in enumerate(curves.items()):
            cells.append(["" if place else study.method, name, *map(short, seconds)])
    return cells


def gaps(axis: str, group: Sequence[Study]) -> list[str]:
    """Why the bounds lie above the tuned runs."""
    explained = [(study.method, study.gap) for study in group if study.gap]
    if not explained:
        return []
    where = f"Bound over tuned runs at {'delta ' * (axis == 'delta')}{value_in_words(axis, explained[0][1].value)}:"
    return [where, *_aligned([[method, _product(gap)] for method, gap in explained], left=2)]


def _product(gap: Gap) -> str:
    factors = {"proof": gap.proof, "short step": gap.short_step, "easy data": gap.easy_data}
    product = " x ".join(f"{_two_digits(size)} {cause}" for cause, size in factors.items())
    sharp = f"; with `rate` at numbers the proof costs {gap.at_numbers:.2f}" if math.isfinite(gap.at_numbers) else ""
    return f"{_two_digits(gap.total)} = {product}{sharp}"


def _two_digits(number: float) -> str:
    return short(float(f"{number:.2g}"))


def _aligned(cells: Sequence[Sequence[str]], left: int) -> list[str]:
    """The first ``left`` columns stand left, and the others right."""
    widths = [max(map(len, column)) for column in zip(*cells, strict=True)]
    lines = []
    for row in cells:
        padded = [cell.ljust(widths[k]) if k < left else cell.rjust(widths[k]) for k, cell in enumerate(row)]
        lines.append(f"  {'  '.join(padded)}".rstrip())
    return lines


# --- the details ------------------------------------------------------------------------------------------------------


def details(axis: str, study: Study) -> str:
    lines = [f"{study.method}, {study.problem}"]
    if statement := study.statement:
        lines.append(f"  after k rounds, {statement.quantity} is at most {statement.bound}")
        compressor = [f"the compressor is {statement.compressor}"] if statement.compressor else []
        lines.append(f"  if {', '.join([*statement.region, *compressor])}")
        lines.append(textwrap.indent(statement.seconds, "  "))
    cells = [[axis, "limited by", "settings", "tuned settings", "bound", "rate", "hard", "data", "tuned"]]
    for point in study.points:
        settings = [settings_in_words(each) or "-" for each in (point.settings, point.tuned_settings)]
        seconds = map(short, (point.bound, point.at_numbers, point.hard, point.data, point.tuned))
        cells.append([value_in_words(axis, point.value), point.regime or "-", *settings, *seconds])
    lines += _aligned(cells, left=4)
    cells = [["exponent in", "", "bound", "tuned runs", "95 % of draws"]]
    for e in study.exponents:
        bound = " to ".join(name for name, _ in groupby(map(_exponent, sorted((e.near, e.bound)))))
        cells.append([e.name, e.growth, bound, _exponent(e.measured), f"{_exponent(e.low)} to {_exponent(e.high)}"])
    return "\n".join(lines + (_aligned(cells, left=2) if study.exponents else []))


def _exponent(number: float) -> str:
    return "-" if math.isnan(number) else f"{round(number, 2) + 0.0:.2f}"
