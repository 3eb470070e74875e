"""The part of the HTML report on a theorem that is written as a function."""

from collections.abc import Sequence
from html import escape

from verify_rates._pages.markup import embedded
from verify_rates.checks._theorem_functions.answer import COMPARE, Answer, describe_evidence, write_sizes
from verify_rates.checks._theorem_functions.execution.values import write_choices
from verify_rates.checks._theorem_functions.review import write_review
from verify_rates.checks.reports._statements import StatementResult
from verify_rates.checks.reports.report import HTML_COLOURS, SYMBOLS


def write_overview(answer: Answer, results: Sequence[StatementResult]) -> str:
    """Return the paragraph for a review, the function with a verdict beside each statement, and the assumptions."""
    rows = []
    for listing in answer.listings:
        for number, line in enumerate(listing.text.splitlines(), start=listing.first_line):
            here = [
                r for r in results if (r._finding.statement.file, r._finding.statement.line) == (listing.file, number)
            ]
            verdicts = "<br>".join(map(_write_verdict, here))
            rows.append(f"<tr><td>{verdicts}</td><td>{number}</td><td><code>{escape(line)}</code></td></tr>")
    assumed = "".join(f"<li><code>{escape(text)}</code></li>" for text in answer.assumptions)
    paragraphs = "".join(f"<p>{escape(text)}</p>" for text in write_review(answer))
    review = f"<h2>For the review</h2>{paragraphs}" if paragraphs else ""
    return (
        f"{review}<h2>The function <code>{escape(answer.theorem.name)}</code></h2>"
        f"<div class=wide><table class=listing>{''.join(rows)}</table></div>"
        f"<h3>Assumptions, as typed</h3><ul>{assumed}</ul><p>{COMPARE}</p>"
        f"<p>{escape(' '.join(answer.list_caveats()))}</p>"
    )


def _write_verdict(result: StatementResult) -> str:
    verdict = result.verdict
    return f'<b style="--colour:{HTML_COLOURS[verdict]}">{SYMBOLS[verdict][0]} {verdict.value}</b>'


def write_statement(result: StatementResult) -> str:
    """Return the evidence on one statement."""
    finding = result._finding
    facts = {"Finding": [result.message], **describe_evidence(finding)}
    if facts.get("Larger") and finding.larger_violation:
        facts["Its case"] = ["; ".join(write_choices(finding.larger_violation.values))]
    if not result.looks_false:
        facts |= {"Cases": [f"{finding.cases:,}"], "Largest sizes": [write_sizes(finding.largest)]}
    rows = [
        f"<dt>{label}</dt><dd>{'<br>'.join(map(escape, texts))}</dd>" for label, texts in facts.items() if any(texts)
    ]
    picture = (
        embedded(result.plot(), "Left side over right side. O(...) means that this stays bounded.")
        if finding.growth
        else ""
    )
    return f"<dl>{''.join(rows)}</dl>{picture}"
