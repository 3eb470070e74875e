"""The short answer of ``check``: the verdict with its number, the counterexample, and what a pass has not tested."""

import re
from collections.abc import Iterator, Sequence
from typing import NamedTuple

from verify_rates._support.screen import COLUMNS, Table, paragraphs, wrapped
from verify_rates.checks._base.verdicts import PASSES, Verdict
from verify_rates.checks.reports import _notes as notes
from verify_rates.checks.reports._attribution import is_ours
from verify_rates.checks.reports._coverage import blind_spots, essentials
from verify_rates.checks.reports._paper_letters import in_paper_letters
from verify_rates.checks.reports.result import Result

MAX_ROWS = 12  # a longer table has only claims that are inconclusive, or not as expected
INDENT = "  "
NEXT_STEP = "Next, try the theorem as a plain function with @vr.theorem, where you choose what is varied."
_PART_OF_COUNTEREXAMPLE = re.compile(r"(?<=\.) (?=Run |After )")


class Row(NamedTuple):
    """A result, with the cells that the whole table has for it."""

    result: Result
    verdict: str
    ratio: str
    evidence: str


def of_one(row: Row) -> str:
    """All that can change a decision on this claim."""
    result = row.result
    parts = _PART_OF_COUNTEREXAMPLE.split(result.counterexample)
    example = [wrapped(part, INDENT, 2 * INDENT) for part in parts if part]
    rest = [_line(sentence) for sentence in (*_of_the_evidence(row), *_caveats([result], shown=[result]))]
    return paragraphs([_headline(row)], example, rest, gap=bool(example))


def _line(sentence: str) -> str:
    return wrapped(sentence, later=INDENT)


def _headline(row: Row) -> str:
    """It names the source too, if that fits."""
    result, claim = row.result, row.result.claim
    word = result.verdict.value
    verdict = row.verdict.replace(word, word.upper(), 1) if word in row.verdict else row.verdict.upper()
    if result.verdict is Verdict.CONSISTENT and not (result.scope or result.proof):
        verdict += ", not proved"
    with_source = f"{verdict}  {claim.id} ({claim.source}): {_reason(result)}."
    has_source = claim.source not in ("", claim.provenance) and len(with_source) <= COLUMNS
    return with_source if has_source else _line(f"{verdict}  {claim.id}: {_reason(result)}.")


def _reason(result: Result) -> str:
    """What decides the verdict, with its number."""
    if result.verdict not in PASSES:
        has_own_paragraph = notes.is_searched(result) or result.counterexample
        return (notes.headline(result) if has_own_paragraph else notes.finding(result)).rstrip(".")
    if result.scope:
        return in_paper_letters(result.claim, f"proved {result.scope}")
    if result.claim.unknown_constants:
        return notes.headline(result)
    if notes.is_searched(result):
        ratio, _ = notes.closest(result)
        return f"the left side reached {ratio:.3g} times the bound"
    if result.tightness is None:
        return result.verdict.sentence
    return f"the largest measured/bound is {result.tightness:.7g}"


def _of_the_evidence(row: Row) -> Iterator[str]:
    result = row.result
    if result.verdict in PASSES and not notes.is_searched(result):
        yield f"Checked by: {row.evidence}{result.horizon}."
    yield from _qualifications(result)


def _qualifications(result: Result) -> Iterator[str]:
    """In the paper's letters."""
    sentences = [*essentials(result), *blind_spots(result)] if notes.is_searched(result) else []
    return (in_paper_letters(result.claim, sentence) for sentence in (*sentences, result.question) if sentence)


def _caveats(results: Sequence[Result], shown: Sequence[Result]) -> Iterator[str]:
    """Whom a refutation concerns, and how far a pass reaches."""
    attacked = any(result.attack for result in results)
    yield from notes.on_open_step_sizes(results)
    if any(result.verdict is Verdict.INCONCLUSIVE and notes.is_searched(result) for result in results):
        yield NEXT_STEP
    if len(results) <= notes.MOST_EXPLAINED:
        yield from notes.on_attacks(results, notes.MOST_EXPLAINED)
        yield from (f"{result.claim.id} is also {result.proof}." for result in results if result.proof)
    yield from notes.on_refutations(shown)
    yield from notes.on_coverage(results, attacked, is_brief=True)


def of_several(summary: str, rows: Sequence[Row]) -> str:
    """The count of the verdicts, a table, and the findings.  A claim without a row still has its warnings."""
    rows = sorted(rows, key=_urgency)
    results = [row.result for row in rows]
    count = max(MAX_ROWS, sum(map(notes.needs_remark, results)))
    shown, others = results[:count], results[count:]
    table = _table(rows[:count])
    if others:
        table.append(f"... and {notes.counted(len(others), 'more claim')}, as expected")
    explained = [result for result in shown if notes.needs_remark(result) or notes.is_searched(result) or result.scope]
    explained += [result for result in others if result.verdict in PASSES and any(_qualifications(result))]
    findings = [" ".join([f"{result.claim.id}: {_reason(result)}.", *_qualifications(result)]) for result in explained]
    return paragraphs([_line(summary)], table, map(_line, findings), map(_line, _caveats(results, shown)))


def _urgency(row: Row) -> tuple[bool, bool, bool]:
    result = row.result
    return result.as_expected, not notes.needs_remark(result), result.verdict is not Verdict.REFUTED or is_ours(result)


def _table(rows: Sequence[Row]) -> list[str]:
    """Without the evidence, if that makes it too wide."""
    if not rows:
        return []
    header = ("verdict", "claim", "measured/bound", "checked by")
    cells = [(row.verdict, row.result.claim.id, row.ratio, row.evidence) for row in rows]
    lines = str(Table(header, cells)).splitlines()
    if max(map(len, lines)) > COLUMNS:
        return str(Table(header[:-1], [row[:-1] for row in cells])).splitlines()
    return lines
