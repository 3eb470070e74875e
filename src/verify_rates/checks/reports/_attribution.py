"""Who is shown to be wrong by a refutation.  Every report, page and list takes its words from here."""

from enum import Enum

from verify_rates.checks._base.verdicts import Verdict, outcome
from verify_rates.checks.reports.result import Result
from verify_rates.theory.sources import Reading

RECOLLECTION_FAILS = "our recollection fails"


class Standing(Enum):
    """The kinds of refutation, in the order in which they are shown.  A value is the heading of its list."""

    PUBLISHED = "Published statements that are false"
    SUBMITTED = "False in a submitted version"
    BESIDE = "False in code, docs or descriptions of papers"
    UNCONFIRMED = "Refuted as entered, and not confirmed against the paper"
    RECALLED = "Our recollections that fail"
    OWN = "Our own readings and derivations that are false"

    @property
    def blames_a_paper(self) -> bool:
        return self in (Standing.PUBLISHED, Standing.SUBMITTED)

    @property
    def is_ours(self) -> bool:
        return self in (Standing.RECALLED, Standing.OWN)


_NOT_THE_PAPER = {
    Reading.SECOND_HAND: Standing.BESIDE,
    Reading.CODE: Standing.BESIDE,
    Reading.MEMORY: Standing.RECALLED,
    Reading.DERIVED: Standing.OWN,
}


def standing(result: Result) -> Standing | None:
    """The kind of a refutation, or None for another verdict."""
    if result.verdict is not Verdict.REFUTED:
        return None
    source = result.claim.cited
    if source.read is not Reading.PAPER:
        return _NOT_THE_PAPER[source.read]
    if not premises_met(result):
        return Standing.UNCONFIRMED
    return Standing.SUBMITTED if source.submitted else Standing.PUBLISHED


def premises_met(result: Result) -> list[str]:
    """The premises of the paper, if its own text was read and a witness meets them all.

    Otherwise the list is empty.
    """
    erratum = result.claim.erratum
    for check in result.checks:
        if erratum and check.witness and outcome(check) is Verdict.REFUTED:
            point = check.witness.get("point") or check.witness.get("parameters", {})
            if erratum.stands(result.claim.cited, point):
                return list(erratum.met(point))
    return []


def is_ours(result: Result) -> bool:
    """Whether a reading, question or recollection of our own fails."""
    kind = standing(result)
    return kind is not None and kind.is_ours


def verdict_words(result: Result) -> str:
    """The verdict as people see it.  A statement from memory is never called refuted."""
    return RECOLLECTION_FAILS if standing(result) is Standing.RECALLED else result.verdict.value + result.condition


def amounts_to(result: Result) -> str:
    """What a refutation means for its source, in one or two sentences.  It is "" if there is nothing to add."""
    kind, erratum = standing(result), result.claim.erratum
    if kind is Standing.RECALLED:
        return "This is stated from memory. It says nothing against the paper."
    if kind is Standing.UNCONFIRMED:
        return "To call the paper wrong, record the version that was read and check its premises on the witness."
    if kind is None or erratum is None:
        return ""
    later = " The final text may differ." if kind is Standing.SUBMITTED else ""
    return f"It amounts to {erratum.flaw}. {erratum.repair}{later}"
