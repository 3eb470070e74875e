"""The paragraph for a review.  It speaks to the authors.  A note below it has the formulas that it leaves out."""

import re
from collections.abc import Mapping
from contextlib import suppress
from typing import NamedTuple

from verify_rates._support.lists import join_with_and
from verify_rates._support.screen import paragraphs, wrapped
from verify_rates.checks._theorem_functions import source
from verify_rates.checks._theorem_functions.answer import Answer, explain, list_moving
from verify_rates.checks._theorem_functions.execution.values import write_choices, write_value
from verify_rates.checks._theorem_functions.notation import Notation, Unexplained
from verify_rates.checks._theorem_functions.search.findings import Finding

MOST_WORDS = 150
MOST_NAMED = 3  # further statements, or entries of a sequence
OFFER = "We can share our code, with the algorithm and the full example."
SEE_NOTE = "For the statement and conditions that we tested, see the note below."


class Clause(NamedTuple):
    """A part that is left out if there is no room for it, with the definitions of its names."""

    sentence: str  # to which it belongs
    text: str
    definitions: tuple[str, ...] = ()


def write_details(answer: Answer) -> str:
    return paragraphs([answer.write_details()], *([wrapped(text)] for text in write_review(answer)))


def write_review(answer: Answer) -> list[str]:
    """Return a paragraph of at most 150 words, and its note if it needs one.  There is none if nothing looks false."""
    finding = answer.focus
    if not finding.is_flagged:
        return []
    clauses = [*_list_evidence(finding), *_list_formulas(answer)]
    chosen: list[Clause] = []
    for clause in clauses:
        if clause.text and len(_compose(answer, [*chosen, clause], clauses).split()) <= MOST_WORDS:
            chosen.append(clause)
    paragraph = _compose(answer, chosen, clauses)
    return [paragraph, _write_note(answer)] if _needs_note(chosen, clauses) else [paragraph]


def _needs_note(chosen: list[Clause], clauses: list[Clause]) -> bool:
    """We cannot tell which condition is at fault, so none may be missing."""
    lacks_formula = any(one.sentence in ("statement", "assumption") and one not in chosen for one in clauses)
    return lacks_formula or not any(one.sentence == "statement" for one in chosen)


def _write_note(answer: Answer) -> str:
    statement = answer.focus.statement
    if not answer.listings:
        return "Note: the statement and its conditions are only in our code."
    formula = source.list_statements(answer.listings).get(statement.name, f"see line {statement.line} of that code")
    conditions = "; ".join(answer.assumptions)
    return f"Note, with names that our code defines. {statement.name}: {formula}. Assumed: {conditions}."


def _compose(answer: Answer, chosen: list[Clause], clauses: list[Clause]) -> str:
    def write(sentence: str, opening: str, in_part: str = "") -> str:
        texts = [clause.text for clause in chosen if clause.sentence == sentence]
        is_whole = all(clause in chosen for clause in clauses if clause.sentence == sentence)
        return f"{opening}{'' if is_whole else in_part} {'; '.join(texts)}." if texts else ""

    definitions = dict.fromkeys(text for clause in chosen for text in clause.definitions if text)
    others = [one.statement.name for one in answer.findings if one.is_refuted and one is not answer.focus]
    sentences = [
        _write_verdict(answer),
        write("statement", "We took it to say", in_part=", in part,"),
        write("assumption", "We assumed that", in_part=", among other conditions,"),
        f"Here {'; '.join(definitions)}." if definitions else "",
        write("law", "As a scale s tends to infinity,"),
        write("family", "The ratio of the two sides is"),
        write("case", "Our example has", in_part=", among other values,"),
        f"We also have a counterexample to {join_with_and(others[:MOST_NAMED])}." if others else "",
        SEE_NOTE if _needs_note(chosen, clauses) else "",
        "Does the paper assume more?",
        OFFER,
    ]
    return " ".join(filter(None, sentences))


def _write_verdict(answer: Answer) -> str:
    finding, paper = answer.focus, answer.theorem.source or "the paper"
    name, opening = finding.statement.name, f"We ran numerical tests of {paper}. As we read it,"
    if violation := finding.violation:
        reason = re.sub(r" \(samples refute.*| in line \d+", "", explain(finding))  # these speak of the code
        reason = re.sub(r"(line \d+( of .+)?|the function) does not run", "our code does not run", reason)
        outcome = "is false" if finding.is_refuted else "looks false"
        return f"{opening} {name} {outcome}: {reason} ({violation.evidence.partition(', so ')[0]})."
    if finding.is_formula:
        return f"{opening} {name} does not follow from the explicit bound, though it may still be true."
    return f"{opening} {name} may be false: the constant in its O(...) grew in our runs, but could level off later."


def _list_evidence(finding: Finding) -> list[Clause]:
    if finding.violation:
        return _list_values(finding.violation.values)
    assert finding.growth is not None
    growth, moving = finding.growth, list_moving(finding.growth)
    if finding.is_formula:
        return [Clause("law", growth.law.replace("left/right", "the ratio of the bound to the rate"))]
    numbers = [name for name in moving if "[" not in name and isinstance(growth.values[0][name], (int, float))]
    shown = numbers or moving[:1]
    ratios = ", ".join(f"{constant:.3g}" for constant in growth.constants)
    places = [f"{name} = {', '.join(write_value(case[name]) for case in growth.values)}" for name in shown]
    family = Clause("family", f"{ratios}{'' if growth.is_exact else ' (from samples)'} at {' and '.join(places)}")
    constant = _list_values({name: value for name, value in growth.values[0].items() if name not in moving})
    added = growth.values[-1].keys() - growth.values[0].keys()  # such as the functions of further workers
    return [family, *constant, *(Clause("case", "") for name in (*moving, *added) if name not in shown)]


def _list_values(values: Mapping[str, object]) -> list[Clause]:
    """Delays that are as long as allowed get a formula, and other sequences of integers a list."""
    groups: dict[str, dict[str, object]] = {}
    for name, value in values.items():
        if not name.startswith("the sup in line"):  # it follows from the others
            groups.setdefault(name.partition("[")[0], {})[name] = value
    texts = []
    for stem, group in groups.items():
        entries = [entry for t in range(len(group)) if isinstance(entry := group.get(f"{stem}[{t}]"), int)]
        if len(entries) < len(group) or len(entries) <= MOST_NAMED or len(set(entries)) == 1:
            texts.append("; ".join(write_choices(group)))
        elif entries == [min(t, entries[-1]) for t in range(len(entries))]:
            texts.append(f"{stem}[t] = min(t, {entries[-1]})")
        else:
            texts.append(f"{stem} = {entries}")
    return [Clause("case", text if len(text.split()) <= MOST_WORDS / 3 else "") for text in texts]


def _list_formulas(answer: Answer) -> list[Clause]:
    """Return the assumptions, and then the statement, which the authors know.  What cannot be explained has no text."""
    assumptions, statements = [], []
    for listing in answer.listings:
        for word, call in source.list_words([listing], answer.listings):
            is_statement = source.name_statement(word, call) == answer.focus.statement.name
            if not (is_statement or source.write_assumption(word, call)):
                continue
            notation, text = Notation(listing), ""
            with suppress(Unexplained):
                text = (
                    source.write_statement(word, call, notation.write)
                    if is_statement
                    else notation.write_assumption(word, call)
                )
            definitions = tuple(notation.definitions.values())
            if is_statement:
                statements.append(Clause("statement", text, definitions))
            else:
                assumptions.append(Clause("assumption", text, definitions))
    return list(dict.fromkeys([*assumptions, *statements]))
