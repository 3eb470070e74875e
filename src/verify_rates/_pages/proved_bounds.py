"""The bound that we prove for a paper's optimiser, and the errors that stay, as its page states them."""

import re
from collections.abc import Sequence
from functools import cache

from verify_rates._pages.claim_markdown import folded, formula_block, prose
from verify_rates._support.lazy_imports import later
from verify_rates.theory.claims import Claim, Optimiser, claims

with later():
    from verify_rates.theory._lyapunov.rate import rate
    from verify_rates.theory._lyapunov.stored import stored_theorem


def floors(slug: str, about: Sequence[Claim]) -> str:
    """The claims ``SLUG.floor...``: small instances on which an error stays, each followed by its bound."""
    found = sorted((claim for claim in about if claim.id.startswith(f"{slug}.floor")), key=_instance_first)
    lines = [f"- [`{claim.id}`](#{claim.id}): {prose(claim.statement)}" for claim in found]
    head = "**An error can stay.** These small instances contradict no theorem of the paper that we know."
    return f"{head}\n\n" + "\n".join(lines) if lines else ""


def _instance_first(claim: Claim) -> tuple[str, bool]:
    return re.sub(r"[._]bound$", "", claim.id), claim.id.endswith("bound")


def our_bound(optimiser: Optimiser | None) -> str:
    """As Markdown.  It is obtained again, so the checker has accepted what the page prints."""
    bounded = optimiser and optimiser.bounded
    if not (optimiser and bounded):
        return ""
    if not bounded.kind:
        return f"**We have no bound for this method.** {prose(bounded.reason)}"
    head = f"**We prove a bound {bounded.kind}.** It is our own, and not the paper's. {prose(bounded.variant)}".strip()
    if bounded.claim:
        head += f" It is the claim [`{bounded.claim}`](#{bounded.claim})."
        claim = claims()[bounded.claim]
        if not claim.bound:
            return f"{head}\n\n> {prose(claim.statement)}"
        conditions = f"It needs {' and '.join(map(prose, claim.when))}." if claim.when else ""
        return "\n\n".join(filter(None, [head, formula_block(claim), conditions]))
    lines = _statement(optimiser).splitlines()
    shown = 2  # the bound, and the parameters for which it holds
    assumptions = "\n".join(line.strip() for line in lines[shown:])
    return "\n\n".join([head, _as_text("\n".join(lines[:shown])), folded("What it assumes", _as_text(assumptions))])


def _as_text(text: str) -> str:
    return f"```text\n{text}\n```"


@cache
def _statement(optimiser: Optimiser) -> str:
    bounded = optimiser.bounded
    assert bounded is not None
    if bounded.theorem:
        return stored_theorem(bounded.theorem).statement_text
    return str(rate(bounded.method or optimiser.method, dict(bounded.hyper), **bounded.assumptions))
