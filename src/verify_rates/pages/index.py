"""The index over all pages: what is false, what is repaired, and every paper, as Markdown."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Any

from verify_rates.browse.listing import paper_methods
from verify_rates.checks.base.verdicts import Verdict
from verify_rates.checks.reports.standing import Standing, amounts_to, standing
from verify_rates.pages import evidence as evidence
from verify_rates.pages.text import Results, context, counts, folded, link, origin
from verify_rates.pages.words import prose
from verify_rates.theory.claims import Claim, collect

_WHAT = {
    Standing.PUBLISHED: "We read the paper's own text, and the witness meets every premise.",
    Standing.SUBMITTED: "We read the submission, and the witness meets every premise. We have not read the final text.",
    Standing.BESIDE: "These say nothing against the paper itself.",
    Standing.UNCONFIRMED: "The version that was read, or a check of the premises, is missing.",
    Standing.RECALLED: "We state these from memory. They are no errata: the papers may well say something else.",
    Standing.OWN: "We asked or derived these ourselves. They show which conditions are needed.",
}


def index_page(
    papers: Mapping[str, Any], rows: Sequence[tuple[str, str]], results: Results, folder: str, beside: Sequence[str]
) -> str:
    """The index over all pages.

    Parameters
    ----------
    papers : the modules of claims by slug.
    rows : ``(row of the list, slug)`` of the papers to list.  Each is shown once, in the order of the titles.
    results : of all claims.
    folder : path from the index to the pages.
    beside : lines about further documents.
    """
    about = {slug: list(collect(module)) for slug, module in papers.items()}
    every = [c for claims in about.values() for c in claims]
    home = {c.id: f"{folder}{slug}.md" for slug, claims in about.items() for c in claims}
    slugs = sorted({slug for _, slug in rows}, key=lambda slug: papers[slug].PAPER.title.casefold())
    distributed = [slug for slug in slugs if papers[slug].PAPER.distributed]
    others = [slug for slug in slugs if slug not in distributed]
    return (
        "\n\n".join(
            [
                "# Papers and errata",
                "Each paper has a page with its method, its claims and the evidence for each verdict. "
                "A verdict covers the listed points of its claim.",
                f"The {len(papers)} pages have {len(every)} claims: {counts(every, results)}.",
                "[Published statements that are false](#published-statements-that-are-false), "
                "[repaired statements](#repaired-statements), [all papers](#all-papers)."
                + "".join(f" {line}" for line in beside),
                _false(every, results, home),
                _mended(every, results, home),
                "## All papers",
                _rows(papers, distributed, about, results, folder),
                "### Papers without a distributed optimisation method",
                "These papers are about schedules, costs or other fields. "
                "Their claims are checked by counting or by event simulation.",
                _rows(papers, others, about, results, folder),
            ]
        )
        + "\n"
    )


def _false(every: Sequence[Claim], results: Results, home: Mapping[str, str]) -> str:
    """The refuted claims, grouped by who is wrong.  The important ones come first, and our own are folded away."""
    refuted = sorted((c for c in every if results[c.id].verdict is Verdict.REFUTED), key=_lightness)
    known, parts = {c.id: c for c in every}, []
    for kind, what in _WHAT.items():
        lines = "\n".join(_headline(c, results, home, known) for c in refuted if standing(results[c.id]) is kind)
        count = f"{len(lines.splitlines())} of the {len(refuted)} statements that fail"
        if lines and kind.is_ours:
            parts += [f"## {kind.value}", what, folded(count, lines)]
        elif lines or kind is Standing.PUBLISHED:
            parts += [f"## {kind.value}", f"{count}. {what}", lines]
    return "\n\n".join(filter(None, parts))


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
    stems = {c.id.removesuffix(".repaired") for c in every if c.id.endswith(".repaired")}
    failing = [f"{c.id}." for c in every if c.expect == "fails"]
    needed = {f"{stem}.repaired" for stem in stems if any(name.startswith(f"{stem}.") for name in failing)}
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
    lines = ["| paper | methods | claims | verdicts |", "| --- | --- | --- | --- |"]
    for slug in slugs:
        paper = papers[slug].PAPER
        named = ", ".join(f"`{m}`" for m in paper_methods(slug, about[slug]))
        found = counts(about[slug], results) if about[slug] else prose(f"nothing to verify: {paper.reason}")
        lines.append(f"| [{prose(paper.title)}]({folder}{slug}.md) | {named} | {len(about[slug])} | {found} |")
    return "\n".join(lines)
