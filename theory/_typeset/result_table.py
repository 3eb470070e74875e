"""A table of results that fits one column of a two-column paper, or its page, and needs no package.

Long names are broken into lines.  Columns that do not fit side by side go on in a further block below.
"""

import itertools
import math
import re
import textwrap
from collections.abc import Collection, Iterator, Sequence
from typing import NamedTuple

from verify_rates._support.significant_digits import round_to_digits
from verify_rates.theory._typeset.captions import Caption, prose_in_latex
from verify_rates.theory._typeset.columns import COLUMN_WIDTH
from verify_rates.theory._typeset.label_formulas import escape_around
from verify_rates.theory._typeset.text import Written, text_in_markdown

# In points, for Computer Modern in the size \small, which is wider than the usual Times.
LABEL_WIDTH, HEADER_WIDTH, GAP = 80, 40, 6
WIDTHS = {"column": 230, "page": 480}  # ICML has 235 and 488
NARROW_SIGN, USUAL_SIGN, WIDE_SIGN, WIDEST_SIGN = 3.3, 4.8, 7.3, 9.5
MISSING = "--"
WIDEST_GAP, LINE_SPREAD = 12, 1.1
COMMENT_WIDTH = 100  # characters
BOLD, SCRIPT = 1.1, 0.85  # relative widths


class Cell(NamedTuple):
    """A number as plain text, with its interval."""

    text: str
    interval: str = ""
    is_bold: bool = False


class Row(NamedTuple):
    """Of the text between dollars in its label, only the ``formulas`` are set as such.

    A label is broken if it is wider than ``room``.  A row without cells is the title of those below it.
    """

    label: str
    cells: Sequence[Cell]
    formulas: Collection[str] = ()
    room: float = LABEL_WIDTH


class Head(NamedTuple):
    """A line of the header, with a name for each column.  Equal neighbours share theirs."""

    title: str
    names: Sequence[str]


class Section(NamedTuple):
    """Some rows under one header.  The header has the lines of each column of numbers, under any ``groups``."""

    title: str
    header: Sequence[Sequence[str]]
    rows: Sequence[Row]
    groups: Sequence[Head] = ()

    def list_spans(self, depth: int, shown: range) -> list[list[int]]:
        """Return the columns that share each name of this line of the groups."""
        above = self.groups[: depth + 1]
        return [list(span) for _, span in itertools.groupby(shown, lambda index: [one.names[index] for one in above])]


def format_entry(value: float, *, is_count: bool = False) -> str:
    """Write three digits, or all those of a count below a million."""
    if not math.isfinite(value):
        return MISSING
    if not 100 <= value < 1e6:
        return f"{value:.3g}"
    return f"{value if is_count else round_to_digits(value, 3):,.0f}"


def typeset_table(sections: Sequence[Section], width: float = COLUMN_WIDTH) -> Written:
    """Return a bare ``tabular`` of at most that many points, and the same as Markdown."""
    columns = _columns_that_fit(sections, width)
    lines: list[str] = []
    for section in sections:
        for shown in _fold(section, columns):
            lines += _typeset_block(section, shown, columns)
    gap = min(WIDEST_GAP, GAP + int(max(0, _find_spare_room(sections, columns, width)) / columns))
    spacing = rf"\setlength{{\tabcolsep}}{{{gap / 2:g}pt}}\renewcommand{{\arraystretch}}{{{LINE_SPREAD}}}"
    opening = rf"{{\small{spacing}\begin{{tabular}}{{@{{}}l{'r' * columns}@{{}}}}"
    latex = "\n".join([opening, *lines, r"\hline", r"\end{tabular}}"])
    return Written(latex, "\n\n".join(map(_as_markdown, sections)))


def as_float(table: str, caption: Caption, width: str = "column") -> str:
    name = "table*" if width == "page" else "table"
    lines = [rf"\begin{{{name}}}", rf"\caption{{{caption.latex()}}}", r"\centering", table.rstrip(), rf"\end{{{name}}}"]
    return "\n".join(lines) + "\n"


def as_comment(paragraph: Caption) -> str:
    """Return it for the author to move into the paper's text."""
    lines = textwrap.wrap(paragraph.latex(), COMMENT_WIDTH, break_long_words=False, break_on_hyphens=False)
    return "".join(f"% {line}\n" for line in ["The set-up, for your text:", *lines])


def _width(text: str) -> float:
    def of_sign(sign: str) -> float:
        if sign in " .,:;()[]-fijlrt'":
            return NARROW_SIGN
        if sign in "MW":
            return WIDEST_SIGN
        if not sign.isascii() and "U+" in prose_in_latex(sign):  # it stands as its number
            return len("[U+0000]") * USUAL_SIGN
        return USUAL_SIGN if sign.isdigit() or sign == "/" or (sign.islower() and sign not in "mw") else WIDE_SIGN

    return sum(map(of_sign, text))


def _tie_words(text: str) -> str:
    """Keep an equation on one line, and a number with its unit."""
    return re.sub(r"(?<=\d) (?=\w)", "\0", text.replace(" = ", "\0=\0"))


def _break(text: str, room: float) -> list[str]:
    joined = _tie_words(text)
    for letters in range(min(len(text), int(room / NARROW_SIGN)), 0, -1):
        lines = [line.replace("\0", " ") for line in textwrap.wrap(joined, letters, break_on_hyphens=False)]
        if max(map(_width, lines), default=0) <= room:
            return lines or [""]
    return [text]


def _break_label(row: Row) -> list[str]:
    """A label with a formula is broken only at the spaces outside it."""
    if not any(formula in row.label for formula in row.formulas):
        return _break(row.label, row.room)
    first, *words = escape_around(row.label, row.formulas, lambda text: text.replace(" ", "\0")).split("\0")
    lines = [first]
    for word in words:
        if _width_of_line(longer := f"{lines[-1]} {word}", row) <= row.room:
            lines[-1] = longer
        else:
            lines.append(word)
    return lines


def _width_of_line(line: str, row: Row) -> float:
    """In a formula, a command is about as wide as a letter."""
    for formula in row.formulas:
        line = line.replace(formula, re.sub(r"[${}^_]", "", re.sub(r"\\[A-Za-z]+", "x", formula)))
    return _width(line)


def _break_header(lines: Sequence[str]) -> list[str]:
    return [part for line in lines for part in _break(line, max(HEADER_WIDTH, _longest_word(line)))]


def _longest_word(text: str) -> float:
    return min(LABEL_WIDTH, max((_width(word.replace("\0", " ")) for word in _tie_words(text).split()), default=0))


def _fold(section: Section, columns: int) -> list[range]:
    """Return the columns of each block.  A group stays together if it fits."""
    pieces = [range(len(section.header))]
    for depth in range(len(section.groups)):
        if max(map(len, pieces)) > columns:
            pieces = [range(span[0], span[-1] + 1) for span in section.list_spans(depth, range(len(section.header)))]
    blocks: list[range] = []
    for part in (piece[start : start + columns] for piece in pieces for start in range(0, len(piece), columns)):
        if blocks and part.stop - blocks[-1].start <= columns:
            part = range(blocks.pop().start, part.stop)
        blocks.append(part)
    return blocks


def _list_widths(section: Section, shown: range) -> list[float]:
    widths = {}
    for index in shown:
        cells = [row.cells[index] for row in section.rows if row.cells]
        own = [max((BOLD if cell.is_bold else 1) * _width(cell.text), SCRIPT * _width(cell.interval)) for cell in cells]
        widths[index] = GAP + max(*own, *map(_width, _break_header(section.header[index])))
    for depth, head in enumerate(section.groups):
        for span in section.list_spans(depth, shown):  # TeX widens the last column under a long name
            widths[span[-1]] += max(0, GAP + _width(head.names[span[0]]) - sum(widths[index] for index in span))
    return list(widths.values())


def _find_spare_room(sections: Sequence[Section], columns: int, width: float) -> float:
    titles = [_title_row(one, title) for one in sections for title in (one.title, *(head.title for head in one.groups))]
    rows = [*titles, *(row for section in sections for row in section.rows)]
    of_labels = max(_width_of_line(line, row) for row in rows for line in _break_label(row))
    blocks = [_list_widths(section, shown) for section in sections for shown in _fold(section, columns)]
    return width - of_labels - sum(map(max, itertools.zip_longest(*blocks, fillvalue=0)))


def _columns_that_fit(sections: Sequence[Section], width: float) -> int:
    """Among the numbers that need equally few blocks, the least one fills them most evenly."""
    counts = range(1, max(len(section.header) for section in sections) + 1)
    fitting = [columns for columns in counts if _find_spare_room(sections, columns, width) >= 0] or [1]
    return min(fitting, key=lambda columns: sum(len(_fold(section, columns)) for section in sections))


def _title_row(section: Section, title: str) -> Row:
    return Row(title, (), room=section.rows[-1].room)


def _typeset_block(section: Section, shown: range, columns: int) -> Iterator[str]:
    yield r"\hline"
    for depth, head in enumerate(section.groups):
        names = [(len(span), prose_in_latex(head.names[span[0]])) for span in section.list_spans(depth, shown)]
        spans = (rf"\multicolumn{{{count}}}{{c}}{{{name}}}" for count, name in names)
        yield " & ".join([f"{{{prose_in_latex(head.title)}}}", *spans]) + r" \\[-9pt]"
        # Unlike \cline, these rules leave a gap between two groups.
        yield " & ".join(["", *(rf"\multicolumn{{{count}}}{{c}}{{\hrulefill}}" for count, _ in names)]) + r" \\[-2pt]"
    header = [list(map(prose_in_latex, _break_header(section.header[index]))) for index in shown]
    yield from _typeset_row(_title_row(section, section.title), header)
    for number, row in enumerate(section.rows):
        if not (number and row.cells):
            yield r"\hline"
        if row.cells:
            yield from _typeset_row(row, [_typeset_cell(row.cells[index]) for index in shown])
        else:
            yield rf"\multicolumn{{{columns + 1}}}{{@{{}}l}}{{\emph{{{prose_in_latex(row.label)}}}}} \\"


def _typeset_cell(cell: Cell) -> list[str]:
    text = prose_in_latex(cell.text)
    lines = [rf"\textbf{{\boldmath {text}}}" if cell.is_bold else text]
    return [*lines, rf"\scriptsize {prose_in_latex(cell.interval)}"] if cell.interval else lines


def _typeset_row(row: Row, cells: Sequence[Sequence[str]]) -> Iterator[str]:
    """Braces keep the end of a line from swallowing a star or a bracket."""
    indent = r"\ \ " if row.label.startswith(" ") else ""
    label = [indent + escape_around(line.strip(), row.formulas, prose_in_latex) for line in _break_label(row)]
    columns = [label, *cells]
    for line in range(max(map(len, columns))):
        yield " & ".join(f"{{{column[line]}}}" if line < len(column) else "" for column in columns) + r" \\"


def _as_markdown(section: Section) -> str:
    def write(cell: Cell) -> str:
        text = text_in_markdown(cell.text)
        interval = text_in_markdown(cell.interval).replace("--", "\N{EN DASH}")
        return (f"**{text}**" if cell.is_bold else text) + (f" <sub>{interval}</sub>" if interval else "")

    def write_label(row: Row) -> str:
        label = escape_around(row.label.strip(), row.formulas, text_in_markdown)
        return label.replace(r"\|", r"\Vert ").replace("|", r"\vert ")  # a bar in a formula would end the cell

    heads = [*section.groups, Head(section.title, list(map(", ".join, section.header)))]
    columns = zip(*([head.title, *head.names] for head in heads), strict=True)
    header = [text_in_markdown(", ".join(filter(None, names))) for names in columns]
    empty = [""] * len(section.header)
    rows = [[write_label(row), *(map(write, row.cells) if row.cells else empty)] for row in section.rows]
    rule = ["---", *["---:"] * len(section.header)]
    return "\n".join(f"| {' | '.join(row)} |" for row in (header, rule, *rows))
