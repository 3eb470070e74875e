"""Break the formulas of a page again, for a column of a two-column paper.  Only spaces and line breaks change."""

import itertools
import re
from collections.abc import Iterable, Iterator

from verify_rates.errors import found
from verify_rates.theory._typeset.text import PREAMBLE, Block, Display, Latex, Written

COLUMN_WIDTH = 222  # points; a column of ICML has 235, and the rest allows for the error of ``width_in_points``
SCRIPT = 0.8  # the relative width of an index, or of a small fraction
SMALL_LETTER, FRACTION_MARGIN = 5.5, 3  # points
POINTS = (  # the widths of signs in Computer Modern at 10 pt; the first pattern that matches counts
    (r"\\(?:bar|hat|tilde|overline|widehat|left|right|[bB]ig[lr]|math\w+|text\w*|operatorname|!)|[ &]", 0),
    (r"\\qquad|\\min|\\max|\\[bp]?mod", 20),
    (r" [-+=] |\\(?:le|ge|sum|log|inf|in)|\|\|\|\^2", 13),
    (r"\\quad", 10),
    (r"[A-Zm<+-]|\\[A-Z]\w*|\\nabla|\|\|\|", 8),
    (r"[()]|\\[lr]angle", 4),
    (r"[][|,.ijl]|\\,", 3),
    (r"\d|\\\|", 5),
)
MAX_DEPTH = 3  # of the brackets inside which a row is broken
TWO_COLUMNS = PREAMBLE.replace("{article}", "[twocolumn]{article}").replace("2.2cm", "0.875in,columnsep=0.25in")
OPENING = r"\begingroup\sloppy\allowdisplaybreaks\leftmargini=2.6em"  # the margin holds a label such as (A1)
DISPLAY = re.compile(r"\\begin\{align\*\}\n(.*?)\n\\end\{align\*\}", re.DOTALL)
CONTINUED_ROW = re.compile(r" \\\\\n&(?:\\qquad)* ?\{\}")
TOKEN = re.compile(r"\\[A-Za-z]+|\\.|\|\|\|(?:\^2)?| [-+=] |, |.", re.DOTALL)
GROUPS = {"{": 1, r"\left": 1, r"\begin": 1, "}": -1, r"\right": -1, r"\end": -1}  # TeX cannot break these
BRACKETS = {"(": 1, "[": 1, "|||": 1, r"\langle": 1, ")": -1, "]": -1, "|||^2": -1, r"\rangle": -1}
RELATIONS = (r"\le", r"\ge", " = ")


def at_width(blocks: Iterable[Block], width: str) -> Latex:
    """The text of the blocks for a "page" or a "column"."""
    if found(width, ("column", "page"), "width") == "page":
        return Latex.of(blocks)
    page = Latex.of(blocks)
    text = DISPLAY.sub(lambda display: _narrowed(display[1]).latex(), page)
    text = text.replace(r", \frac", r", \allowbreak\frac")  # TeX breaks no list of limits by itself
    column = Latex.of([Written(f"{OPENING}\n{text}\\par\\endgroup", page.markdown)])
    column._preamble = TWO_COLUMNS
    return column


def width_in_points(formula: str) -> float:
    r"""Estimate the width of a displayed formula.

    >>> width_in_points(r"\frac{2 L}{n} + 1")
    34.0
    """
    tokens = iter(TOKEN.findall(formula))

    def of_item(token: str) -> float:
        if token == "{":
            return sum(map(of_item, itertools.takewhile(lambda inner: inner != "}", tokens)), 0.0)
        if token in ("_", "^"):
            return SCRIPT * of_item(next(tokens, " "))
        if token in (r"\frac", r"\tfrac"):
            sides = [of_item(next(tokens, " ")) for _ in range(2)]
            return FRACTION_MARGIN + max(sides) * (SCRIPT if token == r"\tfrac" else 1)
        return next((size for pattern, size in POINTS if re.fullmatch(pattern, token)), SMALL_LETTER)

    return of_item("{")


def _narrowed(body: str) -> Display:
    """A display that fits keeps its alignment.  Any other is set flush left."""
    rows = body.split(" \\\\\n")
    lefts, _, rights = zip(*(row.partition("&") for row in rows), strict=True)
    width = max(map(width_in_points, lefts)) + max(map(width_in_points, rights))
    if (width <= COLUMN_WIDTH and "&&" not in body) or r"\begin" in body:
        return Display(rows)
    return Display([short for row in CONTINUED_ROW.sub("", body).split(" \\\\\n") for short in _broken(row)])


def _broken(row: str) -> Iterator[str]:
    formulas, tag, reason = row.partition(r" \tag*")
    rows = []
    for formula in re.split(r"(?<=,) (?:\\qquad |&&(?! ))", formulas):  # equations side by side
        first, *pieces = _pieces(re.sub(r"(?<!\\)&", "", formula.replace("&&", r"\quad")))
        rows.append(first)
        for piece in pieces:
            if width_in_points(rows[-1] + piece) > COLUMN_WIDTH:
                rows.append(r"\quad {}")
            rows[-1] += piece
    rows[-1] += tag + reason
    return (f"&{short}" for short in rows)


def _pieces(formula: str, depth: int = 0) -> Iterator[str]:
    """Cut before the signs and relations.  A bracket is cut only if it is too wide for a row."""
    pieces, groups, brackets = [""], 0, 0
    for token in TOKEN.findall(formula):
        is_break = token in (" + ", " - ", r"\quad", *RELATIONS) or (depth and token in (r"\,", r"\cdot", r"\text"))
        is_whole = groups or pieces[-1].endswith("(1")  # a factor such as (1 - beta)
        if (is_break or pieces[-1].endswith(", ")) and not is_whole and brackets < max(depth, 1):
            pieces.append("")
        pieces[-1] += token
        groups += GROUPS.get(token, 0)
        brackets += BRACKETS.get(token, 0)
    for piece in filter(None, pieces):
        is_too_wide = width_in_points(rf"\quad {piece}") > COLUMN_WIDTH
        yield from _pieces(piece, depth + 1) if is_too_wide and depth <= MAX_DEPTH else [piece]
