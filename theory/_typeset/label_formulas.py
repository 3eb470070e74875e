r"""The formulas in a user's label for a figure, such as ``EF21$^+$``, and which of them LaTeX may be given.

A formula is passed on only if it is well formed and has nothing but known symbols.  So it compiles without a package,
and no label can run a command.
"""

import re
from collections.abc import Callable, Collection

from verify_rates.solvers._tracing.latex import GREEK

FORMULA = re.compile(r"(?<!\\)(\$.*?(?<!\\)\$)")  # as Matplotlib finds them
SYMBOLS = (
    "varepsilon varphi vartheta ell infty nabla partial prime star ast dagger circ top cdot times pm "
    "le leq ge geq ne neq ll gg approx sim propto to rightarrow in | { } %"
)
# The part that each command plays in the grammar of `is_safe`.
ROLES = {
    **dict.fromkeys([*GREEK, *SYMBOLS.split()], "s"),
    **dict.fromkeys(["log", "ln", "exp", "min", "max", ",", ";", "!", " "], "t"),
    **dict.fromkeys(["mathrm", "mathbf", "mathit", "mathsf", "mathtt", "mathcal"], "F"),
    **dict.fromkeys(["hat", "bar", "tilde", "vec", "dot", "overline", "widehat", "widetilde"], "A"),
    "sqrt": "R",
    "frac": "Q",
}
_TOKEN = re.compile(r"\\[A-Za-z]+|\\.|[^ ]", re.DOTALL)
_SIGN = re.compile(r"[A-Za-z0-9+\-=/()\[\],.:;!|<>*]")
_TERMS = re.compile(r"(?!.*(?:\^s(?:_s)?\^|_s(?:\^s)?_))(?:[st]|[\^_]s)*")  # with no two scripts of one kind


def _role_of(token: str) -> str:
    if token.startswith("\\"):
        return ROLES.get(token[1:], "?")
    if token in "^_{}":
        return token
    return "^s" if token == "'" else "s" if _SIGN.fullmatch(token) else "?"


def is_safe(formula: str) -> bool:
    r"""Return whether LaTeX can take what stands between a label's dollars.

    The tokens are reduced to symbols ``s``, which may be a script, and other terms ``t``.  A font ``F`` or a pair of
    braces gives a symbol.  An accent ``A``, a root ``R`` and a quotient ``Q`` give a term.

    >>> is_safe(r"\gamma_t = 1/\sqrt{t}"), is_safe(r"\input{x}"), is_safe("a^b^c")
    (True, False, False)
    """
    if re.search(r"\\sqrt *\[", formula):  # its bracket would open an option
        return False
    roles, before = "".join(map(_role_of, _TOKEN.findall(formula))), ""
    while roles != before:
        before = roles
        roles = re.sub(r"\{([^{}]*)\}", lambda group: "s" if _TERMS.fullmatch(group[1]) else group[0], roles)
        roles = re.sub("[AR]s|Qss", "t", roles.replace("Fs", "s"))
    return bool(roles and _TERMS.fullmatch(roles))


def find_formulas(label: str) -> list[str]:
    """Return the safe ones, with their dollars."""
    return [formula for formula in FORMULA.findall(label) if is_safe(formula[1:-1])]


def escape_around(text: str, formulas: Collection[str], escape: Callable[[str], str]) -> str:
    """Escape all of a text but these formulas."""
    if not formulas:
        return escape(text)
    pieces = re.split(f"({'|'.join(map(re.escape, formulas))})", text)
    return "".join(piece if piece in formulas else escape(piece) for piece in pieces)
