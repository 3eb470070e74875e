"""Sums of weighted terms, broken into rows that fit a page."""

import math
import re
from collections.abc import Iterable, Sequence

ROW_WIDTH = 72  # signs that a row of a display holds
NORM = "|||"  # of a mean square
SMALL = 0.75  # the width of a sign in a small fraction, or in an index
CAPITAL = 0.5  # by which a capital letter is wider
_UNSEEN = re.compile(r"\\(?:t?frac|bar|hat|left|right|big[lr]|mathrm|mathbb|mathcal|text|,)|[{}_^ ]")
_COMMAND = re.compile(r"\\[A-Za-z]+|\\.")
_WORD = re.compile(r"(?:\([^()+-]{1,20} [+-] [^()+-]{1,20}\)|[^ ])+")  # spaces part words, but not in (1 + B)


def width(formula: str) -> int:
    """About how many signs wide a formula is."""
    return len(_COMMAND.sub("x", _UNSEEN.sub("", formula))) + formula.count(" + ") + formula.count(" - ")


def times(coefficient: str, term: str) -> str:
    """A term with its coefficient, which is left out if it is 1."""
    return {"1": "", "-1": "-"}.get(coefficient, coefficient + r"\,") + term


def signed(terms: Iterable[str]) -> list[str]:
    """The terms of a sum, each but the first with its sign.

    >>> signed(["a", "-b", "c"])
    ['a', '- b', '+ c']
    """
    first, *others = list(terms) or ["0"]
    return [first, *(f"- {term[1:]}" if term.startswith("-") else f"+ {term}" for term in others)]


def total(terms: Iterable[str]) -> str:
    """A sum in one piece."""
    return " ".join(signed(terms))


def _pieces(formula: str) -> list[str]:
    r"""A formula cut before each plus or minus outside all braces.  A short factor stays whole.

    >>> _pieces("3 (1 + B) H (H - 1) - 2 L")
    ['3 (1 + B) H (H - 1)', '- 2 L']
    """
    pieces = [""]
    for word in _WORD.findall(formula):
        if word in ("+", "-") and pieces[-1].count("{") == pieces[-1].count("}"):
            pieces.append("")
        pieces[-1] += f"{word} "
    return [piece.strip() for piece in pieces if piece.strip()]


def equation(left: str, terms: Sequence[str], relation: str = "=") -> list[str]:
    """The rows of ``left = terms``.  Short terms share a row, and a long one is broken."""
    rows = [rf"&{left}", rf"&\quad {relation}"] if width(left) > ROW_WIDTH // 3 else [f"&{left} {relation}"]
    for k, term in enumerate(signed(terms)):
        if k and width(rows[-1]) + width(term) > ROW_WIDTH:
            rows.append(r"&\qquad {}")
        for j, piece in enumerate(_pieces(term)):
            if j and width(rows[-1]) + width(piece) > ROW_WIDTH:
                rows.append(r"&\qquad\qquad {}")
            rows[-1] += f" {piece}"
    return rows


def printed_width(formula: str) -> float:
    """The same more closely, for formulas with many fractions and indices."""
    text = formula.replace(NORM, "||").replace(r"\_", "x").replace(r"\!", "").replace(r"\textstyle", "")
    text = re.sub(r"[_^](\{[^{}]*\}|\\[A-Za-z]+|.)", lambda index: "x" * math.ceil(SMALL * width(index[1])), text)
    text = re.sub(r"\\(?:bar|hat|tilde|overline|widehat)", "", text)
    fraction = r"\\t?frac\{([^{}]*)\}\{([^{}]*)\}"
    text = re.sub(fraction, lambda sides: "x" * math.ceil(SMALL * max(map(width, sides.groups()))), text)
    capitals = sum(map(str.isupper, formula))
    return width(text) + text.count(" + ") + text.count(" - ") + CAPITAL * capitals


def broken(terms: Sequence[str], most: float) -> list[str]:
    """The rows of a sum.  A term is broken only if it is too long for a row of its own."""
    rows = [""]
    for term in signed(terms):
        for piece in _pieces(term) if printed_width(term) > most else [term]:
            if rows[-1] and printed_width(f"{rows[-1]} {piece}") > most:
                rows.append("{}")
            rows[-1] = f"{rows[-1]} {piece}".strip()
    return rows
