"""Formulas as MathML, which browsers typeset without a script or a network."""

import html
import re
from collections.abc import Iterable
from xml.etree import ElementTree

from latex2mathml.converter import convert_to_element


def inline(latex: str) -> str:
    """One formula.  Text in it stays text.

    >>> inline(r"x < \\text{<b>}")
    '<math><mrow><mi>x</mi><mo>&lt;</mo><mtext>&lt;b&gt;</mtext></mrow></math>'
    """
    return f"<math>{_row(latex)}</math>"


def aligned(rows: Iterable[str]) -> str:
    """Formulas below each other.  Each row has one ``&``, at which they are aligned."""
    lines = []
    for row in rows:
        left, _, right = row.partition("&")
        lines.append(f"<mtr><mtd>{_row(left)}</mtd><mtd>{_row(right)}</mtd></mtr>")
    return f'<div class="wide formula"><math><mtable displaystyle="true">{"".join(lines)}</mtable></math></div>'


def sentence(text: str) -> str:
    """Text with formulas between dollar signs."""
    parts = re.split(r"\$(.+?)\$", text)
    return "".join(inline(part) if k % 2 else html.escape(part) for k, part in enumerate(parts))


def _row(latex: str) -> str:
    """The library's own text output does not escape, so its tree is written here."""
    if not latex.strip():
        return ""
    braced = re.sub(r"\\(mathbb|mathcal) (\w)", r"\\\1{\2}", latex)  # only then are they letters of Unicode
    sized = re.sub(r"\\[bB]igg?[lr](?=\\[a-z{}])", "", braced)  # it would keep a command after \bigl as text
    (row,) = convert_to_element(sized)
    for element in row.iter():
        element.text = element.text and html.unescape(element.text)
    return ElementTree.tostring(row, encoding="unicode", short_empty_elements=False)
