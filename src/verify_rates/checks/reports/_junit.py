"""A report as JUnit XML: a claim is a testcase."""

import re
from pathlib import Path
from xml.etree import ElementTree as ET

from verify_rates._support.outputs import save_text
from verify_rates.checks._base.verdicts import Verdict
from verify_rates.checks.reports.report import Report, checked_by, source, tightness
from verify_rates.checks.reports.result import Result

_FORBIDDEN = re.compile("[^\t\n\r\x20-\ud7ff\ue000-\ufffd\U00010000-\U0010ffff]")  # characters that XML 1.0 cannot hold


def _text(value: object) -> str:
    return _FORBIDDEN.sub("?", str(value))


def _element(parent: ET.Element, tag: str, text: str = "", **attributes: object) -> ET.Element:
    element = ET.SubElement(parent, tag, {name: _text(value) for name, value in attributes.items()})
    element.text = _text(text) or None
    return element


def _case(suite: ET.Element, result: Result) -> None:
    claim, verdict = result.claim, result.verdict
    case = _element(suite, "testcase", classname=claim.method or "claims", name=claim.id, time=f"{result.seconds:.3f}")
    sentence = result.message or verdict.sentence
    if not result.as_expected:
        _element(case, "failure", f"expected: {claim.expect}. {claim.statement}", type=verdict.value, message=sentence)
    elif verdict is Verdict.INCONCLUSIVE:
        _element(case, "error", claim.statement, type=verdict.value, message=sentence)
    elif verdict is Verdict.NOT_CHECKABLE:
        _element(case, "skipped", message=claim.not_checkable or sentence)
    lines = (
        claim.statement,
        f"verdict: {verdict.value}",
        f"measured/bound: {tightness(result)}",
        f"checked by: {checked_by(result)}",
        f"source: {source(result)}",
    )
    _element(case, "system-out", "\n".join(lines))


def to_junit(report: Report) -> str:
    """The report as JUnit XML text.

    A claim that is not as expected is a failure, an inconclusive one an error, one that cannot be checked is skipped;
    an internal error, or a claim that cannot be checked as it is written, is an error of its own testcase.

    >>> to_junit(Report([], {})).startswith("<?xml")
    True
    """
    counts = report.counts
    failures = [("internal error", error) for error in report.errors]
    failures += [("wrong claim", mistake) for mistake in report.mistakes]
    unclear = sum(result.as_expected and result.verdict is Verdict.INCONCLUSIVE for result in report.results)
    root = ET.Element("testsuites")
    suite = _element(
        root,
        "testsuite",
        name="verify-rates",
        tests=counts["total"] + len(failures),
        failures=counts["unexpected"],
        errors=unclear + len(failures),
        skipped=counts[Verdict.NOT_CHECKABLE.value],
        time=f"{sum(result.seconds for result in report.results):.3f}",
    )
    for result in report.results:
        _case(suite, result)
    for kind, failure in failures:
        case = _element(suite, "testcase", classname=kind, name=failure.get("claim", "the run"))
        _element(case, "error", failure.get("traceback", ""), type=kind, message=failure.get("message", ""))
    ET.indent(root)
    return '<?xml version="1.0" encoding="UTF-8"?>\n' + ET.tostring(root, encoding="unicode") + "\n"


def save(report: Report, path: str | Path) -> Path:
    """Write the XML; UsageError where the folder does not exist or cannot be written."""
    return save_text(path, to_junit(report))
