"""The text of a paper's page, as Markdown."""

import inspect
import re
from collections import Counter
from collections.abc import Iterable, Mapping, Sequence
from types import ModuleType
from typing import Any

from verify_rates._browse.listing import paper_methods
from verify_rates._pages import claim_markdown as words
from verify_rates._pages import evidence as evidence
from verify_rates._pages.claim_markdown import folded as folded
from verify_rates._pages.claim_markdown import prose
from verify_rates._pages.experiment.map import verdict_with_map
from verify_rates._pages.experiment.section import section as experiment_section
from verify_rates._pages.methods import method_section
from verify_rates._pages.proved_bounds import floors, our_bound
from verify_rates._support.lists import join_with_and
from verify_rates.checks._base.verdicts import Verdict
from verify_rates.checks.reports._attribution import amounts_to, is_ours, premises_met, standing, verdict_words
from verify_rates.checks.reports.report import SYMBOLS
from verify_rates.checks.reports.result import Result
from verify_rates.proofs_check.lean.library import PROVED
from verify_rates.solvers.method import methods
from verify_rates.theory.claims import ORIGINS, OWN, Claim, Optimiser, Paper, collect

Results = Mapping[str, Result]

_FROM = {"paper (secondary)": "paper, at second hand"}
_ORDERS = (
    "A bound with an unknown constant states only an order. Its formula and its conditions are our reading, and need "
    "not stand like this in its source."
)
MODEL_JUDGED = "The reading of the paper, and so the list of its premises, is model-judged."


def shown_claims(module: ModuleType, results: Results) -> list[Claim]:
    """Return a paper's claims without our own failed guesses, which say nothing about it."""
    return [c for c in collect(module) if not (c.expect == "fails" and is_ours(results[c.id]))]


def paper_page(slug: str, module: Any, results: Results, suite: str, picture: str | None) -> str:
    """The page of one paper.

    Parameters
    ----------
    slug, module : of the file of claims.
    results : the result of every claim in it, by id.
    suite : with which they were found.
    picture : what the figure shows; None where there is no figure.
    """
    about = shown_claims(module, results)
    known = {c.id: c for c in collect(module)}
    experiment = getattr(module, "EXPERIMENT", None)
    of_runs = [
        prose(getattr(module, "SUMMARY", "")),
        experiment_section(slug, experiment) if experiment else "",
        optimiser_text(slug, module.PAPER.optimiser) if module.PAPER.optimiser else "",
    ]
    of_claims = [
        _what_holds(slug, module.PAPER, about, results, suite),
        _refuted(about, results, known),
        _claims(about, results, _letters(module)),
        f"![{slug}: observed values and bounds]({slug}.png)\n\n{picture} The numbers are in [{slug}.json]({slug}.json)."
        if picture
        else "",
        *_assumptions(about),
        _bounds(about),
        *_methods(slug, list(known.values()), module),
        _checks(about, results),
    ]
    body = [*of_runs, *of_claims]
    if experiment and experiment.map:  # such a page is too long to be read from its top
        body = [
            verdict_with_map(slug, experiment.map),
            folded("The method, the map's numbers, and the races against its baselines", _joined(of_runs)),
            folded("Our theorem, the claims and the step", _joined(of_claims)),
        ]
    return _joined([f"# {prose(module.PAPER.title)}", _head(module.PAPER), *body]) + "\n"


def _joined(parts: Iterable[str]) -> str:
    return "\n\n".join(part.strip() for part in parts if part.strip())


def _head(paper: Paper) -> str:
    told = "; ".join(t for t in (cited(paper), prose(paper.kind)) if t)
    return f"{told}.\n\nNothing is checked here: {prose(paper.reason)}." if paper.reason else f"{told}."


def _what_holds(slug: str, paper: Paper, about: Sequence[Claim], results: Results, suite: str) -> str:
    if paper.reason:
        return ""
    kinds = {
        "From the paper, its code or a description of it": [c for c in about if ORIGINS[c.provenance] != OWN],
        "Derived or recalled by us": [c for c in about if ORIGINS[c.provenance] == OWN],
    }
    lines = [f"- {kind}: {found}." for kind, claims in kinds.items() if (found := counts(claims, results))]
    checked = [f"These are the verdicts on the [claims](#claims), by the {suite} suite of checks:", "\n".join(lines)]
    parts = [our_bound(paper.optimiser), floors(slug, about) if paper.optimiser else "", *(checked if lines else [])]
    return "\n\n".join(["## What holds", *filter(None, parts)]) if any(parts) else ""


def cited(paper: Paper) -> str:
    """The citation of a paper.  An arXiv number becomes a link."""
    found = re.fullmatch(r"arXiv (\d+\.\d+)", paper.where)
    return f"[arXiv:{found[1]}](https://arxiv.org/abs/{found[1]})" if found else prose(paper.where)


def counts(about: Iterable[Claim], results: Results) -> str:
    """How many claims have which verdict.  Guesses of our own that failed are left out."""
    found = Counter(results[c.id].verdict for c in about if not is_ours(results[c.id]))
    return ", ".join(f"{found[v]} {_said_of(found[v], v)}" for v in Verdict if found[v])


def _said_of(count: int, verdict: Verdict) -> str:
    return "hold" if verdict.value == "holds" and count > 1 else verdict.value


def _letters(module: Any) -> str:
    """The explanation of letters in the docstring of a paper's file, if there is one."""
    doc = re.sub(r"\s+", " ", (inspect.getdoc(module) or "").partition("\n\n")[0])
    _, _, rest = doc.partition(". ") if "arXiv" in doc.split(". ")[0] or "(" in doc.split(". ")[0] else ("", "", "")
    return prose(rest.strip())


# --- methods, or why there is no step function ------------------------------------------------------------------------


def _methods(slug: str, about: Sequence[Claim], module: Any) -> list[str]:
    known = methods()
    used = paper_methods(slug, list(about))
    own = [known[name] for name in used if known[name].paper == slug]
    told = [method_section(m) for m in own]
    others = [f"`{name}` ([{known[name].paper}]({known[name].paper}.md))" for name in used if known[name].paper != slug]
    if others:
        told.append(f"The claims are{' also' if own else ''} about {', '.join(others)}, described there.")
    _, _, simulator = (inspect.getdoc(module) or "").partition("\n\n")
    if simulator and about:
        told.append("\n\n".join([_WITH if used or module.PAPER.optimiser else _WITHOUT, _model(simulator)]))
    return [f"## {'Methods' if len(own) > 1 else 'Method'}", *told] if told else []


def optimiser_text(slug: str, optimiser: Optimiser) -> str:
    """How the paper's optimiser is run, and how ours differs."""
    values = ", ".join(f"{name}={value:g}" for name, value in optimiser.hyper.items())
    named = f"`{optimiser.method}({values})`" if values else f"`{optimiser.method}`"
    home = methods()[optimiser.method].paper
    if home and home != slug:
        named += f" ([{home}]({home}.md))"
    parts = {"compressor": optimiser.compressor, "topology": optimiser.topology, "problem": optimiser.problem}
    given = [f"the {name} `{value}`" for name, value in parts.items() if value]
    given += [f"{optimiser.workers} workers"] if optimiser.workers else []
    with_given = f", with {join_with_and(given)}" if given else ""
    sentences = [f"With its usual values, the paper's optimiser runs as {named}{with_given}."]
    if optimiser.chosen:
        whole = {"workers": "the number of workers", "compressor": "the compressor's parameter"}
        ours = [f"`{name}`" if name in optimiser.hyper else whole.get(name, f"the {name}") for name in optimiser.chosen]
        sentences.append(f"We chose {join_with_and(ours)} ourselves.")
    return " ".join([*sentences, prose(optimiser.differs)]).strip()


_WITHOUT = (
    "There is no step function here. The paper describes a protocol, a schedule, a cost or a procedure."
    " The claims are checked on these models:"
)
_WITH = "Some claims are not about a step function. They are checked on this model:"


def _model(doc: str) -> str:
    return "\n".join(f"> {line}".rstrip() for line in prose(re.sub(r"(?<!\n)\n(?!\n)", " ", doc)).splitlines())


# --- claims -----------------------------------------------------------------------------------------------------------


def anchor(claim: Claim) -> str:
    """The link target of a claim.  Use it once on a page."""
    return f'<a id="{claim.id}"></a>`{claim.id}`'


def link(claim: Claim, page: str = "") -> str:
    """A link to a claim's place."""
    return f"[`{claim.id}`]({page}#{claim.id})"


def verdict(result: Result) -> str:
    """The verdict with its symbol.  An unexpected verdict is marked."""
    mark = SYMBOLS[result.verdict][0]
    name = f"**{result.verdict.value}**" if standing(result) and not is_ours(result) else verdict_words(result)
    return f"{mark} {name}{'' if result.as_expected else ' (NOT as the record says)'}"


def origin(c: Claim) -> str:
    """The kind of a claim's source, and the source itself."""
    kind = _FROM.get(c.provenance, c.provenance)
    return prose(c.source) if c.provenance in re.findall(r"\w+", c.source) else f"{kind}: {prose(c.source)}"


def _claims(about: Sequence[Claim], results: Results, notation: str) -> str:
    if not about:
        return notation
    return "\n\n".join(filter(None, ["## Claims", notation, _table(about, results), _LEGEND]))


def _table(about: Sequence[Claim], results: Results) -> str:
    lines = [
        "| claim | statement | from | verdict | measured/bound |",
        "| --- | --- | --- | --- | --- |",
    ]
    for c in sorted(about, key=lambda c: ORIGINS[c.provenance] == OWN):
        r = results[c.id]
        why = prose(c.not_checkable) if c.not_checkable else evidence.basis(r)
        why += f"; [{r.proof}](../../{PROVED[c.id].file})" if r.proof else ""
        printed = f"; it says: *{prose(c.printed)}*" if c.printed else ""
        lines.append(
            f"| {anchor(c)} | {prose(c.statement)} | {origin(c)}{printed} | {verdict(r)}: "
            f"{why} | {evidence.closeness(r)} |"
        )
    return "\n".join(lines)


_LEGEND = (
    "*Certified*: proved in fractions at every checked parameter. *Holds*: the exact value stays within the bound "
    "there. *Consistent*: no run and no search beat the bound. *Refuted*: a concrete instance does. "
    "*Measured/bound* is the largest observed value over the bound (for lower bounds the bound over the smallest); "
    "it is left empty where nothing is compared with a positive bound."
)


def repair(claim: Claim, known: Mapping[str, Claim]) -> Claim | None:
    """The repaired version of a refuted claim, or None.

    It is ``ID.repaired`` for the claim's id or a prefix of it, or the claim that its erratum names.
    Otherwise it is a derived bound with the same measure and conditions.
    """
    stem = claim.id
    while "." in stem:
        found = known.get(f"{stem}.repaired")
        if found is not None and found.id != claim.id:
            return found
        stem = stem.rpartition(".")[0]
    if claim.erratum and claim.erratum.repaired in known:
        return known[claim.erratum.repaired]
    own = [c for c in known.values() if c.provenance == "derived" and c.expect == "holds" and c.bound and claim.bound]
    return next((c for c in own if _about(c) == _about(claim)), None)


def _about(c: Claim) -> tuple[Any, ...]:
    return c.method, c.measure, c.take, dict(c.lets), c.when, c.setting


_LEANS = re.compile(r"(The same|Its|It|That|They|These|So|Those)\b")


def context(claim: Claim, known: Mapping[str, Claim]) -> str:
    """If a statement refers to its parent claim, quote the parent in brackets."""
    base = known.get(claim.id.rpartition(".")[0])
    if base is None or not _LEANS.match(claim.statement):
        return ""
    return f" \\[{base.id.partition('.')[2]}: {prose(base.statement)}\\]"


def _refuted(about: Sequence[Claim], results: Results, known: Mapping[str, Claim]) -> str:
    found = [_refutation(c, results, known) for c in about if standing(results[c.id])]
    return "\n\n".join(["## Refuted", *found]) if found else ""


def _refutation(c: Claim, results: Results, known: Mapping[str, Claim]) -> str:
    lines = [
        f"### {words.as_written(c.id)}",
        f"> {prose(c.statement)}{context(c, known)} ({origin(c)})",
        f"**What is wrong.** {evidence.witness(results[c.id])} {prose(amounts_to(results[c.id]))}".rstrip(),
    ]
    if premises := premises_met(results[c.id]):
        lines.append(f"**Premises checked on the witness.** {prose('; '.join(premises))}. {MODEL_JUDGED}")
    mended = repair(c, known)
    if mended is not None:
        lines.append(f"**Repaired** ({link(mended)}, {results[mended.id].verdict.value}): {prose(mended.statement)}")
    write, run = f"`verify-rates check {c.id} --witness-dir .`", f"`verify-rates replay {c.id}.json`"
    lines.append(f"**Replay.** {write} writes the witness, {run} runs it again.")
    return "\n\n".join(lines)


def _assumptions(about: Sequence[Claim]) -> list[str]:
    by_text: dict[str, list[Claim]] = {}
    for c in about:
        if c.bound:
            by_text.setdefault(evidence.assumptions(c.setting), []).append(c)
    if not by_text:
        return []
    lines = [f"- {', '.join(map(link, group))}: {text}." for text, group in by_text.items()]
    return [
        "## Assumptions",
        "\n".join(lines),
        *(["The other statements name their own."] if any(not c.bound for c in about) else []),
    ]


def _bound(c: Claim) -> str:
    under = f", where {' and '.join(prose(w) for w in c.when)}" if c.when else ""
    return f"{link(c)}{under}:\n\n{words.formula_block(c)}"


def _bounds(about: Sequence[Claim]) -> str:
    stated = [c for c in about if c.bound]
    if not stated:
        return ""
    meanings = [f"${tex}$ {prose(meaning)}" for tex, meaning in words.letters_used(stated)]
    orders = [_ORDERS] if any(c.unknown_constants and ORIGINS[c.provenance] != OWN for c in stated) else []
    return "\n\n".join(["## Bounds", *orders, *map(_bound, stated), f"Notation: {'; '.join(meanings)}."])


def _checks(about: Sequence[Claim], results: Results) -> str:
    rows = [(c, words.cell(evidence.method_of_check(c.check))) for c in about if c.check and c.id in results]
    if not rows:
        return ""
    lines = ["## How the claims are checked", "", "| claim | what is computed |", "| --- | --- |"]
    return "\n".join([*lines, *(f"| {link(c)} | {how} |" for c, how in rows)])
