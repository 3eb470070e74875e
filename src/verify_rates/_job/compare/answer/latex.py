"""The theorems of a comparison in LaTeX, under the table of its race.

The text is meant for a paper.  It states the assumptions once, and then each method's bound, its conditions, and the
order of its seconds to the accuracy.  A ``Study`` is one method on one problem, and its ``statement`` has the bound as
finished LaTeX.  That bound is a theorem that we have proved, or a claim that the user has named.  One that runs
contradict has ``objections``, and is left out.
"""

import re
from collections.abc import Iterator, Sequence

from verify_rates._job.compare.answer.result import Basis, Outcome, Statement, Study
from verify_rates._job.compare.answer.text import bound_class, has_verdict
from verify_rates.theory._typeset.captions import Caption
from verify_rates.theory._typeset.sums import ROW_WIDTH, equation, width
from verify_rates.theory._typeset.text import (
    Block,
    Display,
    Items,
    Latex,
    NewParagraph,
    Paragraph,
    Verbatim,
    Written,
    text_in_latex,
    text_in_markdown,
)

ASSUMED = (
    r"Each of the $n$ workers has an $L$-smooth function, which may be $\mu$-strongly convex. "
    r"Its gradients are unbiased and independent given the past, with a variance of at most $\sigma^2$. "
    r"All memories start at 0. Where the workers' models differ, a bound is about their mean."
)
SYMBOLS = {  # each is defined if its pattern occurs in a formula
    r"\\zeta(?!_)": r"The workers' gradients differ from their mean by at most $\zeta^2$ in mean square.",
    r"\\zeta_": r"At the minimiser, the workers' gradients have a mean square of at most $\zeta_\star^2$.",
    "D(?![a-z])": "$D$ is the first squared distance.",
    "F_": "$F_0$ is the first gap.",
    "H": "A round has $H$ steps.",
    r"\\tau": r"An average arrives $\tau$ rounds late.",
    "M": "$M$ is the maximum in an order of seconds.",
}
MIXING = r"Gossip uses one symmetric mixing matrix, whose other eigenvalues lie in $[-s, s]$."
COMPRESSORS = {
    "contractive": r" needs $\mathbb E\|C(v) - v\|^2 \le (1 - \delta) \|v\|^2$ of its compressor.",
    "unbiased": r" needs independent, unbiased compressors with $\mathbb E\|C(v) - v\|^2 \le (1/\delta - 1) \|v\|^2$.",
}
COSTS = (
    r"Here $T_{\mathrm{comp}}$ is the time of a gradient. $T_{\mathrm{lat}}$ and $T_{\mathrm{bw}}$ are the latency and "
    r"the transfers of a round, the latter divided by the share that is sent."
)


def typeset_comparison(table: Latex, caption: Caption, studies: Sequence[Study]) -> Latex:
    """Typeset the table of times with its caption, and then the theorems, if there are any."""
    return Latex.of(
        [
            Written(rf"\begin{{center}}{table}\end{{center}}", table.markdown),
            Written(caption.latex(), text_in_markdown(caption)),
            *_typeset_theorems(studies),
        ]
    )


def _typeset_theorems(studies: Sequence[Study]) -> list[Block]:
    """Typeset, for each class of functions and measure, the bounds of all methods, their step sizes and seconds."""
    groups: dict[tuple[str, str], dict[str, Statement]] = {}
    for study in studies:
        if study.statement and not study.objections:
            groups.setdefault((bound_class(study), study.statement.quantity), {})[_name(study)] = study.statement
    doubts = [doubt for doubt in dict.fromkeys(_describe_doubt(study) for study in studies if study.statement) if doubt]
    if groups or has_verdict(studies):
        doubts += dict.fromkeys(_describe_missing_bound(study) for study in studies if not study.statement)

    formulas = " ".join(
        " ".join([statement.bound_latex, *statement.region_latex, statement.seconds_latex, statement.remarks_latex])
        for group in groups.values()
        for statement in group.values()
    )
    meanings = [meaning for pattern, meaning in SYMBOLS.items() if re.search(pattern, formulas)]
    blocks: list[Block] = [NewParagraph(" ".join([ASSUMED, *meanings]))] if groups else []
    if any(study.assumes_mixing and not study.objections for study in studies):
        blocks.append(Paragraph(MIXING))
    for (functions, quantity), group in groups.items():
        blocks += _typeset_bounds(functions, quantity, group)
        blocks += _typeset_seconds(group)
    return [*blocks, *(NewParagraph(Verbatim(doubt)) for doubt in doubts)]


def _describe_missing_bound(study: Study) -> str:
    reason = study.origin if study.outcome is Outcome.CONTRADICTED and study.basis is Basis.RUNS else ""
    reason = reason or "we have no bound for all its parameters"
    return f"For {bound_class(study)} functions, {study.title} is left out, since {reason}."


def _describe_doubt(study: Study) -> str:
    """Return a sentence on a bound that is contradicted or only claimed; nothing for a theorem that stands."""
    bound = f"The bound of {_name(study)} for {bound_class(study)} functions"
    if study.objections:
        return f"{bound} is left out, since runs contradict it: {study.objections[0]}."
    if not study.is_claim:
        return ""
    if study.outcome is Outcome.CONSISTENT:
        return f"{bound} is as claimed. No run that was tried contradicts it, which is no proof."
    return f"{bound} is as claimed, and its test was inconclusive."


def _name(study: Study) -> str:
    """Return the label of a bound: the method, and for a claim also its id."""
    return study.method if study.basis is Basis.THEOREM else f"{study.method}, claim {study.origin}"


def _typeset_bounds(functions: str, quantity: str, group: dict[str, Statement]) -> Iterator[Block]:
    """Typeset the bounds of all methods on one quantity, their conditions, and what they ask of a compressor."""
    yield NewParagraph(Verbatim(f"For {functions} functions, {quantity} after "), "$k$ rounds is at most")
    yield _align_formulas({name: statement.bound_latex for name, statement in group.items()})
    yield Paragraph("in expectation, under these conditions:")
    # The region is the limit of the step size, with the other conditions.
    yield _align_formulas({name: r",\quad ".join(statement.region_latex) for name, statement in group.items()})
    for name, statement in group.items():
        if statement.compressor:
            yield Paragraph("The bound of ", Verbatim(name), COMPRESSORS[statement.compressor])


def _typeset_seconds(group: dict[str, Statement]) -> Iterator[Block]:
    """Typeset the order in seconds of each method that has one."""
    orders = {name: statement.seconds_latex for name, statement in group.items() if statement.seconds_latex}
    if not orders:
        return
    yield Paragraph(r"With the best step size and settings, the seconds to the accuracy $\epsilon$ are")
    yield _align_formulas(orders)
    yield Paragraph(COSTS)
    yield Items([Paragraph(Verbatim(name), ": ", group[name].remarks_latex) for name in orders])


def _align_formulas(formulas: dict[str, str]) -> Display:
    """Set each formula beside the name of its method.  A long list in a maximum is broken at its commas."""
    rows = []
    for name, formula in formulas.items():
        ends_with_maximum = formula.endswith(r"\bigr\}\Bigr)")
        first, *others = formula.split(", ") if ends_with_maximum else [formula]
        rows += equation(rf"\text{{{text_in_latex(name)}:}}", [first], relation=r"\quad")
        for term in others:
            rows[-1] += ","
            if width(rows[-1]) + width(term) > ROW_WIDTH:
                rows.append(r"&\qquad\qquad")
            rows[-1] += f" {term}"
    return Display(rows)
