"""Paragraphs, lists and displays, written as LaTeX for a paper and as Markdown for a notebook."""

import os
import unicodedata
from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass

from verify_rates._support.outputs import write_file
from verify_rates.solvers._tracing.latex import greek_name

PREAMBLE = r"""\documentclass{article}
\usepackage[margin=2.2cm]{geometry}
\usepackage{amsmath,amssymb,amsthm}
\allowdisplaybreaks
\emergencystretch=3em
\newtheorem{theorem}{Theorem}
\newtheorem{conjecture}{Conjecture}
"""
FOR_INPUT = r"""% For \input.  The paper must load amsmath, amssymb and amsthm.
\ifdefined\theorem\else\newtheorem{theorem}{Theorem}\fi
\ifdefined\conjecture\else\newtheorem{conjecture}{Conjecture}\fi
"""
_ESCAPES = {character: f"\\{character}" for character in "&%#{}_"} | {
    "$": r"{\char36}",
    "\\": r"$\backslash$",
    "^": r"\^{}",
    "~": r"\~{}",
    "<": "$<$",
    ">": "$>$",
    "|": "$|$",
    '"': "''",
    "[": "{[}",  # it would open the option of an item, or close that of a theorem
    "]": "{]}",
    "`": "{`}",
}
# All of these are in TeX's oldest fonts, so they need no package.
_LETTERS = dict(zip("øØłŁæÆœŒßıȷ", ["o", "O", "l", "L", "ae", "AE", "oe", "OE", "ss", "i", "j"], strict=True))
_SIGNS = {
    "\N{HYPHEN}": "-",
    "\N{NON-BREAKING HYPHEN}": "-",
    "\N{EN DASH}": "--",
    "\N{EM DASH}": "---",
    "\N{LEFT SINGLE QUOTATION MARK}": "{`}",
    "\N{RIGHT SINGLE QUOTATION MARK}": "'",
    "“": "{``}",
    "”": "''",
    "„": "{,}{,}",
    "…": r"{\dots}",
    "\N{MINUS SIGN}": "$-$",
    "\N{MULTIPLICATION SIGN}": r"$\times$",
    "\N{MICRO SIGN}": r"$\mu$",
    "·": r"$\cdot$",
    "±": r"$\pm$",
    "≤": r"$\le$",
    "≥": r"$\ge$",
    "≈": r"$\approx$",
    "→": r"$\to$",
    "∞": r"$\infty$",
    "°": r"$^\circ$",
    **{raised: f"$^{sign}$" for raised, sign in zip("⁰¹²³⁴⁵⁶⁷⁸⁹⁺⁻", "0123456789+-", strict=True)},
    **{lowered: f"$_{digit}$" for digit, lowered in enumerate("₀₁₂₃₄₅₆₇₈₉")},
    **{letter: f"{{\\{command}}}" for letter, command in _LETTERS.items()},
}
_ACCENTS_ABOVE = dict(
    zip("\u0300\u0301\u0302\u0303\u0304\u0306\u0307\u0308\u030a\u030b\u030c", "`'^~=u.\"rHv", strict=True)
)
# These fonts have no ogonek and no comma below, so the cedilla stands for them.
_ACCENTS_BELOW = dict(zip("\u0323\u0326\u0327\u0328\u0331", "dcccb", strict=True))


class Verbatim(str):
    """Text that must not be read as markup, such as a user's name for a method."""

    __slots__ = ()


def _character_in_latex(character: str) -> str:
    if character.isspace():
        return " "
    if character.isascii() and character.isprintable():
        return _ESCAPES.get(character, character)
    if name := greek_name(character):
        return f"$\\{name}$"
    return _SIGNS.get(character) or _with_accents(character) or f"{{[}}U+{ord(character):04X}{{]}}"


def _with_accents(character: str) -> str:
    """Return a Latin letter with its accents; nothing if TeX cannot set them.  It has room for one on each side."""
    letter, *marks = list(unicodedata.normalize("NFD", character))
    above, below = ([side[mark] for mark in marks if mark in side] for side in (_ACCENTS_ABOVE, _ACCENTS_BELOW))
    is_latin = letter.isascii() and letter.isalpha()
    if not is_latin or len(above) > 1 or len(below) > 1 or len(above + below) < len(marks):
        return ""
    for accent in above + below:
        letter = f"\\{accent}{{{letter}}}"
    return letter


def text_in_latex(text: str) -> str:
    r"""Plain text for any TeX.  A character that TeX lacks is written by its number.

    >>> print(text_in_latex("5 % of my_γ, café"))
    5 \% of my\_$\gamma$, caf\'{e}
    """  # noqa: RUF002
    return "".join(map(_character_in_latex, unicodedata.normalize("NFC", text)))


def text_in_markdown(text: str) -> str:
    """Plain text for a notebook.  A dollar or a backslash stands alone, where no typesetter pairs it with another."""

    def safe(character: str) -> str:
        if character.isalnum() or character in " ,.;:=-+/()'":
            return character
        entity = " " if character.isspace() else f"&#{ord(character)};"
        return f"<span>{entity}</span>" if character in "$\\" else entity

    return "".join(map(safe, text))


class Paragraph:
    """Our own words with formulas between dollars, and :class:`Verbatim` pieces."""

    def __init__(self, *pieces: str) -> None:
        self.pieces = pieces

    def _written(self, escape: Callable[[str], str]) -> str:
        return "".join(escape(piece) if isinstance(piece, Verbatim) else piece for piece in self.pieces)

    def latex(self) -> str:
        return self._written(text_in_latex)

    def markdown(self) -> str:
        return self._written(text_in_markdown)


@dataclass(frozen=True)
class Items:
    """A list.  Without labels, it has bullets."""

    items: Sequence[Paragraph]
    labels: Sequence[str] = ()

    def latex(self) -> str:
        labels = self.labels or [r"$\bullet$"] * len(self.items)  # a small TeX lacks the bullet of text
        rows = (rf"\item[{label}] {item.latex()}" for label, item in zip(labels, self.items, strict=True))
        return "\n".join([r"\begin{itemize}\itemsep0pt", *rows, r"\end{itemize}"])

    def markdown(self) -> str:
        marks = [f"- {label}" for label in self.labels] or ["-"] * len(self.items)
        return "\n".join(f"{mark} {item.markdown()}" for mark, item in zip(marks, self.items, strict=True))


@dataclass(frozen=True)
class Display:
    """Rows of formulas, aligned at ``&``.  In a paper they may run over several pages."""

    rows: Sequence[str]

    def latex(self) -> str:
        return "\\begin{align*}\n" + " \\\\\n".join(self.rows) + "\n\\end{align*}"

    def markdown(self) -> str:
        return "$$\n\\begin{aligned}\n" + " \\\\\n".join(self.rows) + "\n\\end{aligned}\n$$"


@dataclass(frozen=True)
class Justified(Display):
    """Rows with a reason at the margin, or with an empty one.  TeX sets a reason lower if its row is long."""

    reasons: Sequence[str]

    def _with(self, form: str) -> Display:
        pairs = zip(self.rows, self.reasons, strict=True)
        return Display([f"{row} {form.replace('@', reason)}" if reason else row for row, reason in pairs])

    def latex(self) -> str:
        return self._with(r"\tag*{\small(@)}").latex()

    def markdown(self) -> str:
        return self._with(r"&& \text{(@)}").markdown()


@dataclass(frozen=True)
class Environment:
    """A theorem, a conjecture or a proof."""

    kind: str
    blocks: Sequence[Block]

    def latex(self) -> str:
        body = [block.latex() for block in self.blocks]
        return "\n".join([rf"\begin{{{self.kind}}}", *body, rf"\end{{{self.kind}}}"])

    def markdown(self) -> str:
        return f"**{self.kind.capitalize()}.** " + "\n\n".join(block.markdown() for block in self.blocks)


class NewParagraph(Paragraph):
    """A paragraph that does not go on from the display before it."""

    def latex(self) -> str:
        return "\n" + super().latex()


class Heading(Paragraph):
    """A new paragraph whose first words are bold."""

    def __init__(self, title: str, *pieces: str) -> None:
        super().__init__(*pieces)
        self.title = title

    def latex(self) -> str:
        return f"\n\\smallskip\\noindent\\textbf{{{self.title}}} {super().latex()}"

    def markdown(self) -> str:
        return f"**{self.title}** {super().markdown()}"


@dataclass(frozen=True)
class Written:
    """A block that was typeset earlier."""

    in_latex: str
    in_markdown: str

    def latex(self) -> str:
        return self.in_latex

    def markdown(self) -> str:
        return self.in_markdown


Block = Paragraph | Items | Display | Environment | Written


class Latex(str):
    """LaTeX to paste into a paper that loads amsmath, amssymb and amsthm.  A notebook shows it typeset.

    Attributes
    ----------
    blocks : its parts.
    """

    blocks: tuple[Block, ...]
    _preamble = PREAMBLE

    @classmethod
    def of(cls, blocks: Iterable[Block]) -> Latex:
        """The text of these parts."""
        blocks = tuple(blocks)
        text = cls("\n".join(block.latex() for block in blocks) + "\n")
        text.blocks = blocks
        return text

    @property
    def document(self) -> str:
        """The text with a preamble, as a file that pdflatex compiles."""
        return f"{self._preamble}\\begin{{document}}\n{self}\\end{{document}}\n"

    @property
    def markdown(self) -> str:
        """The text as Markdown with formulas between dollars."""
        return "\n\n".join(block.markdown() for block in self.blocks)

    def save(self, path: str | os.PathLike[str], preamble: bool = True) -> None:
        r"""Write :attr:`document`, or with ``preamble=False`` the text alone, for ``\input``."""
        write_file(path, self.document if preamble else FOR_INPUT + self)

    def _repr_markdown_(self) -> str:
        return self.markdown
