"""Linear combinations as text."""

import re
from collections.abc import Iterable, Sequence

Combination = Sequence[tuple[int, str]]  # numbers of vectors, each with its coefficient as the certificate writes it
Vector = Sequence[Combination]  # the mean over the workers, and the deviation from it
Term = tuple[str, str]  # a coefficient and a name

BRACKETS = re.compile(r"\([^()]*\)")


def written_sum(terms: Iterable[Term]) -> str:
    """A sum in Python's notation.

    >>> written_sum([("1", "x"), ("-gamma", "g"), ("-beta + 1", "m"), ("-1/(a + 1)", "v")])
    'x - gamma*g + (-beta + 1)*m - 1/(a + 1)*v'
    """
    text = " ".join(_signed(str(coefficient), name) for coefficient, name in terms)
    return re.sub("^- ", "-", text.removeprefix("+ ")) or "0"


def _signed(coefficient: str, name: str) -> str:
    size = coefficient.removeprefix("-")
    if _is_sum(size):
        return f"+ ({coefficient})*{name}"
    sign = "+" if size == coefficient else "-"
    return f"{sign} {name}" if size == "1" else f"{sign} {size}*{name}"


def _is_sum(formula: str) -> bool:
    while BRACKETS.search(formula):
        formula = BRACKETS.sub("", formula)
    return "+" in formula or "-" in formula


def indented(lines: Iterable[str]) -> list[str]:
    return [f"    {line}" for line in lines]
