"""The formulas of a page as MathML, so that the site needs no script and no network for them."""

import html
import re

from verify_rates._pages import mathml

INLINE = re.compile(r'<span class="arithmatex">\\\((.*?)\\\)</span>', re.DOTALL)
DISPLAY = re.compile(r'<div class="arithmatex">\\\[(.*?)\\\]</div>', re.DOTALL)
ROWS = re.compile(r"\\begin\{(aligned|gathered|align\*?)\}(.*)\\end\{\1\}", re.DOTALL)
STRUCTURE = re.compile(r"\\begin|\\end|\\\\")
UNKNOWN_COMMAND = re.compile(r">(\\[A-Za-z]+)<")


class UnknownCommand(ValueError):
    """A formula has a command that the converter would show as text."""


def typeset(page: str) -> str:
    """The HTML with MathML in the place of each formula that pymdownx.arithmatex has marked."""
    page = INLINE.sub(lambda formula: _checked(mathml.inline(html.unescape(formula[1]))), page)
    return DISPLAY.sub(lambda formula: _checked(_display(html.unescape(formula[1]).strip())), page)


def _display(latex: str) -> str:
    environment = ROWS.fullmatch(latex)
    rows = _rows(environment[2]) if environment else [latex]
    return mathml.aligned(row if "&" in row.partition(r"\begin")[0] else f"&{row}" for row in rows)


def _rows(latex: str) -> list[str]:
    """Split at the line breaks that lie in no inner environment."""
    rows = []
    depth = 0
    start = 0
    for token in STRUCTURE.finditer(latex):
        if token[0] == r"\begin":
            depth += 1
        elif token[0] == r"\end":
            depth -= 1
        elif depth == 0:
            rows.append(latex[start : token.start()])
            start = token.end()
    return [*rows, latex[start:]]


def _checked(markup: str) -> str:
    if command := UNKNOWN_COMMAND.search(markup):
        raise UnknownCommand(f"the command {command[1]} of a formula cannot be typeset")
    return markup
