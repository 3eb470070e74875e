"""Captions: prose with the field's symbols, which reads as plain text and is also written as LaTeX."""

import re
import unicodedata
from collections.abc import Collection, Iterable

from verify_rates.solvers._tracing.latex import GREEK, greek_name
from verify_rates.theory._typeset.label_formulas import FORMULA, escape_around
from verify_rates.theory._typeset.text import text_in_latex

SPELLINGS = {"lr": "gamma", "lam": "lambda"}
SQUARES = {"sigma2": "sigma", "zeta2_star": "zeta"}
SUBSCRIPTS = "₀₁₂₃₄₅₆₇₈₉"
TO_SUBSCRIPTS, FROM_SUBSCRIPTS = str.maketrans("0123456789", SUBSCRIPTS), str.maketrans(SUBSCRIPTS, "0123456789")
_NUMBER = r"-?\d+(?:\.\d+)?(?:e[-+]?\d+)?"
_LETTER = "[A-Za-z\u0391-\u03c9]"
_FUNCTION, _OPERATOR = "sqrt|exp|log|cos|floor", " ?(?:[-+·]|//?) ?"
_VALUE = rf"(?:{_NUMBER}|L_max|round|{_LETTER}(?!\w))"
_TERM = rf"(?:(?:{_FUNCTION})?\({_VALUE}(?:{_OPERATOR}{_VALUE})*\)|{_VALUE})"
_EXPONENT = rf"\^(?:\(({_TERM}(?:{_OPERATOR}{_TERM})*)\)|({_TERM}))"
_ATOM = rf"(?:(?:{_FUNCTION})?\()*{_VALUE}\)*(?:{_EXPONENT}\)*)?"
_SCHEDULE = rf"{_ATOM}(?:{_OPERATOR}{_ATOM})+"  # such as 1/(L + t)
# Only these patterns become formulas.  They hold no backslash and no brace, so a user's text cannot become a command.
_FORMULA = re.compile(
    rf"(?<![\w\\])(?:(?P<letter>{_LETTER})(?:(?P<index>[{SUBSCRIPTS}])|(?P<square>²)|(?= = [-(\d]))"
    rf"(?: = (?P<value>{_SCHEDULE}|{_NUMBER}))?|(?P<power>\d+(?:\.\d+)?e[-+]\d+))(?!\w)"
)


class Caption(str):
    """A caption as plain text."""

    _formulas: Collection[str] = ()  # those of the user's labels, which stand in it with their dollars

    @classmethod
    def of(cls, sentences: Iterable[str], formulas: Collection[str] = ()) -> Caption:
        caption = cls(" ".join(dict.fromkeys(filter(None, sentences))))
        caption._formulas = formulas
        return caption

    def latex(self) -> str:
        r"""The same text for ``\caption{...}``.  It needs no package."""
        return escape_around(self, self._formulas, prose_in_latex)


def symbol_of(name: str) -> str:
    """Write a parameter's name as papers do.

    >>> symbol_of("tau"), symbol_of("beta1"), symbol_of("lam"), symbol_of("warm")
    ('τ', 'β₁', 'λ', 'warm')
    """
    if name in SQUARES:
        return f"{symbol_of(SQUARES[name])}²"
    parts = re.fullmatch(r"([a-z]+)_?(\d?)", SPELLINGS.get(name, name))
    if not parts or parts[1] not in GREEK:
        return name
    letter = unicodedata.lookup(f"greek small letter {parts[1].replace('lambda', 'lamda')}")
    return letter + parts[2].translate(TO_SUBSCRIPTS)


def format_value(value: object) -> str:
    """Write three digits of a number, and of its distance from 1, which decides what a momentum does."""
    if isinstance(value, str):  # a formula
        return re.sub(r"[a-z]\w*", lambda name: symbol_of(name[0]), value).replace("**", "^").replace("*", "·")
    if isinstance(value, list):
        return f"{value[0]:.3g} to {value[-1]:.3g}"
    if not isinstance(value, int | float):
        return str(value)
    if 0.99 < value < 1:
        return f"{1 - float(f'{1 - value:.2g}'):.12g}"
    return f"{value:.0f}" if value % 1 == 0 or abs(value) >= 1000 else f"{value:.3g}"


def equation(name: str, value: object) -> str:
    return f"{symbol_of(name)} = {format_value(value)}"


def with_symbols(text: str) -> str:
    """Write the left side of each equation in a sentence as its symbol."""
    return re.sub(r"\b\w+(?= = )", lambda name: symbol_of(name[0]), text)


def label_as_prose(label: str) -> str:
    r"""Return a figure's label as plain text.  A formula keeps its dollars if it is more than letters and numbers.

    >>> label_as_prose(r"ours, $\tau$ = 2"), label_as_prose("EF21$^+$")
    ('ours, τ = 2', 'EF21$^+$')
    """
    parts = FORMULA.split(label)
    parts[::2] = [text.replace(r"\$", "$") for text in parts[::2]]
    parts[1::2] = map(_formula_as_prose, parts[1::2])
    return "".join(parts)


def _formula_as_prose(formula: str) -> str:
    text = re.sub(r"\\([a-z]+)", lambda one: symbol_of(one[1]) if one[1] in GREEK else one[0], formula[1:-1])
    return formula if re.search(r"[\\{}^_]", text) else re.sub(" *= *", " = ", text)


def prose_in_latex(text: str) -> str:
    r"""Escape a text, and set its equations as formulas.

    >>> print(prose_in_latex("3 % of my_loss, at τ = 1 and λ = 1e-05"))
    3\,\% of my\_loss, at $\tau = 1$ and $\lambda = 10^{-5}$
    """
    pieces, end = [], 0
    for formula in _FORMULA.finditer(text):
        letter = formula["letter"] or ""
        if not letter.isascii() and not greek_name(letter):
            continue
        symbol = letter if letter.isascii() else f"\\{greek_name(letter)}"
        symbol += f"_{formula['index'].translate(FROM_SUBSCRIPTS)}" if formula["index"] else ""
        symbol += "^2" if formula["square"] else ""
        sides = filter(None, [symbol, _value_in_latex(formula["value"] or formula["power"] or "")])
        pieces += [text_in_latex(text[end : formula.start()]), f"${' = '.join(sides)}$"]
        end = formula.end()
    return re.sub(r"(?<=\d) \\%", r"\\,\\%", "".join([*pieces, text_in_latex(text[end:])]))


def _value_in_latex(value: str) -> str:
    if re.fullmatch(_NUMBER, value):
        return number_in_latex(value)
    value = re.sub(_EXPONENT, r"^{\1\2}", value)
    value = re.sub(rf"round|{_FUNCTION}", r"\\mathrm{\g<0>}", value)
    value = re.sub(r"[\d.]+e[-+]?\d+", lambda number: f"({number_in_latex(number[0])})", value)
    value = value.replace("·", r" \cdot ").replace("L_max", r"L_{\max}")
    return "".join(sign if sign.isascii() else f"{text_in_latex(sign).strip('$')} " for sign in value)


def number_in_latex(number: str) -> str:
    mantissa, _, exponent = number.partition("e")
    if not exponent:
        return number
    power = f"10^{{{int(exponent)}}}"
    return power if mantissa == "1" else rf"{mantissa} \cdot {power}"
