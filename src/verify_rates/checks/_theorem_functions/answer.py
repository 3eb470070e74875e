"""The verdicts on a theorem's statements, in words."""

import math
from collections import Counter
from collections.abc import Iterator, Mapping
from dataclasses import dataclass

from verify_rates._support.screen import COLUMNS, paragraphs, wrapped
from verify_rates.checks._base.verdicts import MOSTLY_UNTESTED, Verdict
from verify_rates.checks._theorem_functions.execution.trial import Sides
from verify_rates.checks._theorem_functions.execution.values import write_choices, write_value
from verify_rates.checks._theorem_functions.search.confirmation import Violation
from verify_rates.checks._theorem_functions.search.findings import LEAST_RATIO, SAMPLED_EXCESS, WHOLE, Finding, Growth
from verify_rates.checks._theorem_functions.search.runner import OVERFLOW, TOO_DEEP, TOO_SLOW, UNFINISHED_LOOP
from verify_rates.checks._theorem_functions.source import Listing, list_assumptions, list_statements
from verify_rates.checks._theorem_functions.theorem import Theorem

COMPARE = "Compare these with the paper, including its prose: a missing assumption gives a false alarm."
ONLY_THE_DERIVATION = "nothing was run, so the rate may still hold by another proof"
LABEL_WIDTH = 11


def judge(finding: Finding) -> Verdict:
    if finding.is_refuted:
        return Verdict.REFUTED
    return Verdict.INCONCLUSIVE if finding.is_flagged or finding.weakness else Verdict.CONSISTENT


def explain(finding: Finding) -> str:
    """Return the reason of the verdict, as a clause."""
    reached = finding.reach(WHOLE)
    if violation := finding.violation:
        found = _compare(finding, violation.sides)
        return f"{found}, but {violation.doubt}" if violation.doubt else found
    if finding.growth and finding.is_formula:
        return f"it does not follow from the bound on its left: {finding.growth.law}"
    if finding.growth:
        return f"its hidden constant keeps growing as far as we ran, to {finding.growth.constants[-1]:.3g}"
    if finding.weakness:
        return finding.weakness
    number = f"{reached:.3g}" if reached == finding.needed.get(WHOLE, 0) else f"about {reached:.2g} in samples"
    if finding.is_formula:
        return f"left/right stayed bounded in every direction that was tried; the constant must be at least {number}"
    if finding.statement.over is not None:
        return f"no steady growth was found; the constant must be at least {number}{_on_powers(finding)}"
    if not finding.has_positive_bound:
        return f"it held in {finding.cases:,} cases"
    if reached > SAMPLED_EXCESS:
        return f"no excess was confirmed; a few samples gave left/right = {reached:.2g}, which may be chance"
    return f"left/right reached {number}{_on_idle_terms(finding)}"


def _on_powers(finding: Finding) -> str:
    """Runs that match a power show that it cannot be improved.  Worse runs may still exist."""
    terms = {term + 1: ", ".join(finding.list_untested(term)) for term in range(finding.terms)}
    if len(set(terms.values())) == 1:
        return f"; untested powers: {terms[1]}" if terms[1] else ""
    return "; untested powers: " + ", ".join(f"term {term} ({names})" for term, names in terms.items() if names)


def list_untested_powers(finding: Finding) -> list[str]:
    """Return the parameters of an order whose power in some term no family of runs has matched."""
    untested = {name for term in range(finding.terms) for name in finding.list_untested(term)}
    return [] if finding.is_formula or finding.is_flagged else [one for one in finding.parameters if one in untested]


def _on_idle_terms(finding: Finding) -> str:
    """Each term is measured with the others granted in full, so two idle terms may not be dropped together."""
    idle = [str(term + 1) for term in list_idle_terms(finding)]
    if len(idle) > 1:
        return f"; it also held without any one of terms {', '.join(idle)}"
    return f"; term {idle[0]} never mattered in our cases" if idle else ""


def list_idle_terms(finding: Finding) -> list[int]:
    terms = range(finding.terms if finding.statement.over is None else 0)
    return [term for term in terms if finding.terms > 1 and finding.reach(term) < LEAST_RATIO]


def _compare(finding: Finding, sides: Sides) -> str:
    if finding.statement.is_equality:
        return f"the two sides differ by {sides.left:.3g}"
    digits = next(count for count in range(3, 18) if f"{sides.left:.{count}g}" != f"{sides.right:.{count}g}")
    return f"the left side is {sides.left:.{digits}g} where the bound is {sides.right + 0.0:.{digits}g}"


def write_sizes(sizes: Mapping[str, float]) -> str:
    return ", ".join(f"{name} = {value:g}" for name, value in sizes.items())


def list_moving(growth: Growth) -> list[str]:
    """Return the choices that change along a family."""
    first, last = growth.values[0], growth.values[-1]
    return [name for name in first if all(name in one for one in growth.values) and first[name] != last[name]]


def describe_evidence(finding: Finding) -> dict[str, list[str]]:
    """Return the counterexample or the family, as labelled lists of texts."""
    if violation := finding.violation:
        sides = violation.sides
        terms = f" = {' + '.join(f'{term + 0.0:.6g}' for term in sides.terms)}" if len(sides.terms) > 1 else ""
        result = f"{sides.left:.9g} > {sides.right + 0.0:.9g}{terms.replace('+ -', '- ')} ({violation.evidence})"
        return {"Case": write_choices(violation.values), "Result": [result], "Larger": _on_larger(finding, violation)}
    if not (growth := finding.growth):
        if finding.suspicion:
            return {"Case": write_choices(finding.suspicion.values)}
        constant, values = finding.hardest
        return {"Case": write_choices(values), "Constant": [f"about {constant:.3g}"]} if constant else {}
    moving = list_moving(growth)
    constants = ", ".join(f"{constant:.3g}" for constant in growth.constants)
    return {
        "Family": [f"{name} = {' | '.join(write_value(one[name]) for one in growth.values)}" for name in moving],
        "With": write_choices({name: value for name, value in growth.values[0].items() if name not in moving}),
        "Constant": [
            f"at least {constants}" if growth.is_exact else f"about {constants}, from samples",
            ONLY_THE_DERIVATION if finding.is_formula else "these runs cannot tell whether it levels off later",
        ],
    }


def _on_larger(finding: Finding, violation: Violation) -> list[str]:
    if larger := finding.larger_violation:
        is_same = larger.sizes == violation.sizes
        return [] if is_same else [f"at {write_sizes(larger.sizes)}, {_compare(finding, larger.sides)}"]
    if finding.has_tried_larger:
        return ["unknown: a short extra search confirmed no larger counterexample, but one may exist"]
    return []


def write_evidence(finding: Finding) -> str:
    return " ".join(f"{label}: {'; '.join(texts)}." for label, texts in describe_evidence(finding).items() if texts)


@dataclass(frozen=True, eq=False)
class Answer:
    """The findings on one theorem, in the proof's order."""

    theorem: Theorem
    findings: list[Finding]
    dropped: Counter[str]
    listings: list[Listing]
    statements: list[str]  # all that some case has reached, whether or not they were asked for

    @property
    def focus(self) -> Finding:
        """The first statement that fails; else the first that is in doubt; else the last."""
        refuted = [finding for finding in self.findings if finding.is_refuted]
        flagged = [finding for finding in self.findings if finding.is_flagged]
        large = [finding for finding in self.findings if finding.suspicion or finding.has_large_constant]
        weak = [finding for finding in self.findings if finding.weakness]
        return (refuted or flagged or large or weak or self.findings[-1:])[0]

    @property
    def headline(self) -> str:
        verdict, name = judge(self.focus), self.focus.statement.name
        if verdict is Verdict.CONSISTENT:
            doubt = f", but {MOSTLY_UNTESTED}" if any(one.is_mostly_untested for one in self.findings) else ""
            return f"CONSISTENT, not proved{doubt}: no case breaks a tested statement of {self.theorem.name}."
        if verdict is Verdict.REFUTED:
            unbroken = {finding.statement.name for finding in self.findings if not finding.is_flagged}
            if unbroken.issuperset(self.statements[: self.statements.index(name)]):
                return f"REFUTED  {name} is the first statement of {self.theorem.name} that fails."
            return f"REFUTED  {name} of {self.theorem.name} fails, and an earlier statement may fail too."
        if self.focus.is_flagged and self.focus.is_formula:
            state = "does not follow from the bound that it was given"
        elif self.focus.is_flagged:
            state = "looks false, but is not refuted"
        elif self.focus.suspicion:
            state = "has a case against it that could not be settled"
        elif self.focus.has_large_constant:
            state = "needs a very large constant, which O(...) may allow"
        else:
            state = "could not be tested well"
        return f"INCONCLUSIVE  {name} of {self.theorem.name} {state}."

    @property
    def assumptions(self) -> list[str]:
        typed = list_assumptions(self.listings) if self.listings else ["the limits and classes in your function"]
        return typed or ["only that sizes and numbers are positive"]

    def state(self, finding: Finding) -> str:
        """Return the statement as it was typed, or else its name."""
        return list_statements(self.listings).get(finding.statement.name, finding.statement.name)

    def list_caveats(self) -> Iterator[str]:
        """Yield what the search has covered, and what it has not."""
        if self.theorem.fixed:
            yield f"Fixed: {write_sizes(self.theorem.fixed)}."
        if passed := [finding for finding in self.findings if not finding.is_flagged and finding.cases]:
            sizes = {name: min(f.largest.get(name, math.inf) for f in passed) for name in passed[0].largest}
            cases = min(finding.cases for finding in passed)
            yield f"Each unbroken statement ran in at least {cases:,} cases."
            if sizes and not all(finding.is_formula for finding in passed):
                yield f"Largest sizes, not all at once: {write_sizes(sizes)}."
            if any(finding.statement.over is not None and not finding.is_formula for finding in passed):
                yield "A tested power may still be wrong on a harder problem."
            yield from self._on_dropped_cases(cases)
        tested = {finding.statement.name for finding in self.findings}
        stated = dict.fromkeys([*self.statements, *list_statements(self.listings)])
        if others := [name for name in stated if name not in tested]:
            yield f"Not tested: {', '.join(others)}."
        if self.dropped[TOO_SLOW]:
            yield "Some runs were stopped by the clock, so the same seed may give another answer."

    def _on_dropped_cases(self, judged: int) -> Iterator[str]:
        """A few drops need no word if they break an assumption, or exceed the work that a short climb allows."""
        rest = self.dropped.most_common()
        if self.dropped.total() > judged:
            reasons = "; ".join(f"{reason} ({count:,})" for reason, count in rest[:3])
            rest = rest[3:]
            yield f"Most cases were dropped: {reasons}."
        for reason, count in rest:
            may_hide_a_fault = reason in (OVERFLOW, TOO_DEEP) or "undefined" in reason or "not positive" in reason
            if (
                (may_hide_a_fault and count > judged / 20)
                or "infinite left side" in reason
                or UNFINISHED_LOOP in reason
            ):
                yield f"{count:,} cases were dropped: {reason}."

    def write_short(self) -> str:
        return self._lay_out([self.focus])

    def write_details(self) -> str:
        return self._lay_out(self.findings)

    def _lay_out(self, shown: list[Finding]) -> str:
        width = min(30, max(len(finding.statement.name) for finding in self.findings))
        table = [wrapped(explain(f), f"  {judge(f).value:12}  {f.statement.name:{width}}  ") for f in self.findings]
        blocks = []
        for finding in shown:
            if evidence := describe_evidence(finding):
                lines = [_fill(label, texts) for label, texts in evidence.items() if texts]
                blocks.append([f"{finding.statement.name}:", *lines] if len(shown) > 1 else lines)
        assumed = [_fill("Assumed", self.assumptions), COMPARE] if self.focus.is_flagged else []
        return paragraphs([wrapped(self.headline)], table, *blocks, [*assumed, *map(wrapped, self.list_caveats())])


def _fill(label: str, texts: list[str]) -> str:
    """Put the texts beside a label.  Short texts share a line."""
    rows = texts[:1]
    for text in texts[1:]:
        if LABEL_WIDTH + len(f"{rows[-1]}; {text}") <= COLUMNS:
            rows[-1] += f"; {text}"
        else:
            rows.append(text)
    indent = " " * LABEL_WIDTH
    lines = [wrapped(row, indent, f"{indent}  ") for row in rows]
    return f"  {label}".ljust(LABEL_WIDTH) + "\n".join(lines).lstrip()
