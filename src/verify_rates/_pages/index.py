"""The index over all pages, as Markdown: the methods side by side, every paper, and what is false or repaired."""

from collections.abc import Mapping, Sequence
from typing import Any

from verify_rates._browse.listing import paper_methods
from verify_rates._pages import evidence as evidence
from verify_rates._pages.claim_markdown import folded, prose
from verify_rates._pages.experiment.overview import overview
from verify_rates._pages.text import MODEL_JUDGED, Results, cited, context, counts, link, origin, repair, shown_claims
from verify_rates.checks._base.verdicts import Verdict
from verify_rates.checks.reports._attribution import Standing, amounts_to, standing
from verify_rates.theory.claims import Claim

_WHAT = {
    Standing.PUBLISHED: f"We read the paper's own text, and the witness meets every premise. {MODEL_JUDGED}",
    Standing.SUBMITTED: (
        "We read the main text of the submission, and the witness meets every premise. We have read neither its "
        f"appendix nor the final text. {MODEL_JUDGED}"
    ),
    Standing.BESIDE: "These say nothing against the paper itself.",
    Standing.UNCONFIRMED: "The version that was read, or a check of the premises, is missing.",
}


def index_page(papers: Mapping[str, Any], results: Results, folder: str, beside: Sequence[str]) -> str:
    """The index over all pages.

    Parameters
    ----------
    papers : the modules of claims by slug.  They are shown in the order of their titles.
    results : of all claims.
    folder : path from the index to the pages.
    beside : lines about further documents.
    """
    about = {slug: shown_claims(module, results) for slug, module in papers.items()}
    every = [c for claims in about.values() for c in claims]
    home = {c.id: f"{folder}{slug}.md" for slug, claims in about.items() for c in claims}
    slugs = sorted(papers, key=lambda slug: papers[slug].PAPER.title.casefold())
    distributed = [slug for slug in slugs if papers[slug].PAPER.distributed]
    others = [slug for slug in slugs if slug not in distributed]
    parts = [
        "# Papers and errata",
        "Each paper has a page with the verdicts on those of its claims that we have written down. "
        "The pages in the first table also compare a method with a baseline.",
        overview(papers, folder),
        "## All papers",
        f"The claims on these pages have the following verdicts: {counts(every, results)}. "
        "Many of these claims are derived or recalled by us, and each page says which. So a verdict need not be about "
        "the paper's text. It covers the parameter values that its claim lists. "
        "[Published statements that are false](#published-statements-that-are-false) and "
        "[their repairs](#repaired-statements) follow below." + "".join(f" {line}" for line in beside),
        _rows(papers, distributed, about, results, folder),
        "### Papers without a distributed optimisation method",
        "These papers are about schedules, costs or other fields. "
        "Their claims are checked by counting or by event simulation.",
        _rows(papers, others, about, results, folder),
        *_false(every, results, home),
        _mended(every, results, home),
    ]
    return "\n\n".join(filter(None, parts)) + "\n"


def _false(every: Sequence[Claim], results: Results, home: Mapping[str, str]) -> list[str]:
    """The refuted claims, grouped by who is wrong.  The important ones come first."""
    refuted = sorted((c for c in every if results[c.id].verdict is Verdict.REFUTED), key=_lightness)
    known, parts = {c.id: c for c in every}, []
    for kind in _WHAT:
        lines = "\n".join(_headline(c, results, home, known) for c in refuted if standing(results[c.id]) is kind)
        if lines or kind is Standing.PUBLISHED:
            parts += [f"## {kind.value}", _WHAT[kind], lines]
    return parts


def _lightness(c: Claim) -> tuple[bool, ...]:
    """Theorems come before corollaries and lemmas, rates before other statements, and numbers in tables last."""
    return (
        *(word not in f"{c.source} {c.statement[:12]}" for word in ("Theorem", "Corollary", "Lemma")),
        not c.bound,
        c.kind == "table",
    )


def _headline(c: Claim, results: Results, home: Mapping[str, str], known: Mapping[str, Claim]) -> str:
    said = f"{prose(c.statement)}{context(c, known)}"
    meaning = f" {prose(amounts_to(results[c.id]))}" if c.erratum else ""
    return f"- {link(c, home[c.id])} ({origin(c)}): *{said}* **But:** {evidence.witness(results[c.id])}{meaning}"


def _mended(every: Sequence[Claim], results: Results, home: Mapping[str, str]) -> str:
    known = {c.id: c for c in every}
    needed = {repaired.id for c in every if c.expect == "fails" and (repaired := repair(c, known))}
    mended = [c for c in every if c.id in needed]
    lines = "\n".join(f"- {link(c, home[c.id])} ({results[c.id].verdict.value}): {prose(c.statement)}" for c in mended)
    return "\n\n".join(
        ["## Repaired statements", folded(f"{len(mended)} repairs, checked like any other claim", lines)]
    )


def _rows(
    papers: Mapping[str, Any],
    slugs: Sequence[str],
    about: Mapping[str, list[Claim]],
    results: Results,
    folder: str,
) -> str:
    lines = ["| paper | methods | verdicts on the claims of its page |", "| --- | --- | --- |"]
    for slug in slugs:
        paper = papers[slug].PAPER
        named = ", ".join(f"`{m}`" for m in paper_methods(slug, about[slug]))
        found = counts(about[slug], results) if about[slug] else prose(f"nothing to verify: {paper.reason}")
        title = prose(paper.title)
        entry = f"{title} ({cited(paper)})" if paper.reason else f"[{title}]({folder}{slug}.md)"
        lines.append(f"| {entry} | {named} | {found} |")
    return "\n".join(lines)
