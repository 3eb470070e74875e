"""Format the sentences, numbers and formulas of claims as Markdown."""

import inspect
import math
import re
import unicodedata
from collections.abc import Callable, Collection
from functools import cache

import sympy as sp

from verify_rates.checks.reports._paper_letters import own_letters, paper_names
from verify_rates.errors import UsageError
from verify_rates.solvers.method import methods
from verify_rates.theory._notation.claim_parser import STANDARD, parse
from verify_rates.theory._notation.functions import NamedSequence
from verify_rates.theory._notation.paper_notation import NAME, ROUNDS, Texts, renamings
from verify_rates.theory._notation.symbols import _as_typed
from verify_rates.theory._notation.table import LETTERS
from verify_rates.theory.claims import CONTRACTION, Claim

DIGITS = 4  # significant digits of a number on a page
LARGE = 1e7  # whole numbers from here on are written with a power of ten
Replacement = str | Callable[[re.Match[str]], str]

_LETTERS = (
    *(
        "alpha",
        "beta",
        "gamma",
        "delta",
        "eps",
        "zeta",
        "eta",
        "theta",
        "kappa",
        "lam",
        "lambda",
        "mu",
        "nu",
        "xi",
        "pi",
        "rho",
    ),
    *("sigma", "tau", "phi", "chi", "psi", "omega", "Theta", "Delta"),
)
_UNICODE = {"eps": "epsilon", "lam": "lamda", "lambda": "lamda"}
_GREEK = {
    name: unicodedata.lookup(f"greek {'capital' if name.istitle() else 'small'} letter {_UNICODE.get(name, name)}")
    for name in _LETTERS
}
_SUPERSCRIPTS = str.maketrans("0123456789", "⁰¹²³⁴⁵⁶⁷⁸⁹")
_CODE = re.compile(r"``(.+?)``|`(.+?)`")
_LONG = re.compile(r"\d+\.\d{4,}(?:e[+-]?\d+)?|\d+\.\d+e[+-]?\d+")


def number(value: float | None) -> str:
    """A number with few digits, as ``0.3333`` or ``1.2e-07``.

    >>> number(1 / 3), number(2.0), number(1.23456e-7), number(math.inf)
    ('0.3333', '2', '1.235e-07', '∞')
    """
    if value is None:
        return ""
    if not math.isfinite(value):
        return "?" if math.isnan(value) else ("∞" if value > 0 else "-∞")
    return f"{value:.{DIGITS}g}" if abs(value) < 10**DIGITS or abs(value) >= LARGE else f"{value:.0f}"


def prose(text: str) -> str:
    """A sentence as Markdown, with Greek letters, powers and products.  Characters of markup are escaped.

    >>> prose("at most 2*gamma**2*L^(2K)*||e||^2 <= x*, for theta_k in ``a_b``")
    'at most 2·γ²·L^(2K)·‖e‖² ≤ x⋆, for θ\\\\_k in `a_b`'
    """
    parts, at = [], 0
    for found in _CODE.finditer(text):
        parts += [_plain(text[at : found.start()]), f"`{found[1] or found[2]}`"]
        at = found.end()
    return "".join([*parts, _plain(text[at:])])


def as_written(name: str) -> str:
    """A name in Markdown, without Greek letters, so that it can be typed again."""
    return re.sub(r"[\\`*_<>\[\]|#]", lambda sign: "\\" + sign[0], name)


def sentence(text: str) -> str:
    """Prose that begins with a capital, where it begins with a word."""
    made = prose(text)
    return made[:1].upper() + made[1:] if re.match(r"[a-z]{2,}(?=[\s,:])(?! =)|a ", made) else made


def cell(text: str) -> str:
    """A sentence for a table cell.  Bars are escaped, because they would split the cell."""
    return re.sub(r"`[^`]*`", lambda m: m[0].replace("|", r"\|"), sentence(text))


def folded(summary: str, text: str) -> str:
    """Markdown that a reader opens with a click."""
    return f"<details><summary>{summary}</summary>\n\n{text}\n\n</details>"


def formula_block(claim: Claim) -> str:
    """The bound of a claim as a displayed formula."""
    return f"```math\n\\begin{{gathered}}\n{formula(claim)}\n\\end{{gathered}}\n```"


def _plain(text: str) -> str:
    text = _LONG.sub(lambda m: number(float(m[0])), text)
    for pattern, put in _rules():
        text = pattern.sub(put, text)
    return text


@cache
def _rules() -> list[tuple[re.Pattern[str], Replacement]]:
    names = "|".join(sorted(_GREEK, key=len, reverse=True))
    found: list[tuple[str, Replacement]] = [
        (r"\*\*", "^"),
        (r"\bsqrt\(", "√("),
        (r"\b(Max|Min)\(", lambda m: m[1].lower() + "("),
        (r"\bAbs\(([^()]*)\)", lambda m: f"|{m[1]}|"),
        (r"\b([A-Z]{2,}(?:_[A-Z0-9]+)+)\b", lambda m: m[1].lower().replace("_", " ")),  # the name of a formula
        (rf"(?<![A-Za-z])({names})(2(?!\d)|\d*)(?![A-Za-z])", lambda m: _GREEK[m[1]] + ("²" if m[2] == "2" else m[2])),
        (r"√\((\w+)\)", lambda m: f"√{m[1]}"),
        (r"\^(\d+)(?!\w|\.\d)", lambda m: m[1].translate(_SUPERSCRIPTS)),
        (r"\b([xfy])\*(?=\|\||[^\w(\[√]|$)", lambda m: f"{m[1]}⋆"),  # the optimum
        (r"(?<=[\w)\]²³'])\*(?=[\w(\[√|])", "·"),
        (r"==", "="),
        (r"\|\|", "‖"),
        (r"<=", "≤"),
        (r">=", "≥"),
        (r"!=", "≠"),
        (r"->", "→"),
        (r"[*_|~\[\]\\]", lambda m: "\\" + m[0]),
        (r"<", "&lt;"),
    ]
    return [(re.compile(pattern), put) for pattern, put in found]


# --- formulas ---------------------------------------------------------------------------------------------------------

_TEX = {
    **{
        "F0": "F_0",
        "R2": "R^2",
        "G0": "G_0",
        "E0": "E_0",
        "V0": "V_0",
        "G2": "G^2",
        "Delta2": r"\Delta^2",
        "eps": r"\varepsilon",
    },
    **{"sigma2": r"\sigma^2", "zeta2": r"\zeta^2", "sigma2_star": r"\sigma_\star^2", "zeta2_star": r"\zeta_\star^2"},
    **{
        "sigma2_sup": r"\sigma_{\sup}^2",
        "zeta2_sup": r"\zeta_{\sup}^2",
        "lam": r"\lambda",
        "lam_2": r"\lambda_2",
        "lam_m": r"\lambda_m",
    },
    **{"L_max": r"L_{\max}", "mu_min": r"\mu_{\min}", "T_comp": r"T_{\mathrm{comp}}", "T_tx": r"T_{\mathrm{tx}}"},
    **{"lat": r"\mathrm{lat}", "bw": r"\mathrm{bw}", "size": r"\mathrm{size}"},
}
_IN_SENTENCES = {  # how the assumptions write our letters
    **{"L": "L", "mu": "μ", "delta": "δ", "omega": "ω"},
    **{"sigma2": "σ²", "Delta2": "Δ²", "zeta2_sup": "ζ²", "zeta2_star": "ζ⋆²"},
}
KEEP_THEIR_MEANING = ("gamma", "H", "tau", "L", "mu", "n", "sampled")  # also as parameters of a method
_MEASURES = {
    "function_gap": r"f(\bar x_t)-f^\star",
    "grad_norm": r"\|\nabla f(\bar x_t)\|^2",
    "distance": r"\|\bar x_t-x^\star\|^2",
    "pair_distance": r"\|x_t-y_t\|^2",
}


def tex(expr: sp.Basic) -> str:
    """A SymPy expression as TeX that GitHub shows."""
    names = {s: "{" + _TEX[s.name] + "}" for s in expr.free_symbols if s.name in _TEX}
    return sp.latex(expr, symbol_names=names, fold_short_frac=False)


def _named(name: str) -> str:
    return _TEX.get(name, sp.latex(sp.Symbol(name)))


def measured(claim: Claim) -> str:
    """The left side of a bound as TeX."""
    name = claim.measure if isinstance(claim.measure, str) else claim.measure.__name__
    spaced = re.sub(r"[^A-Za-z0-9]", r"\\ ", name)
    at_t = _MEASURES.get(name, rf"\mathrm{{{spaced}}}_t")
    expected = rf"\mathbb{{E}}\left[{at_t}\right]" if claim.setting.noise or claim.setting.compressor else at_t
    return {
        "last": expected.replace("_t", "_N"),
        "run": expected.replace("_t", r"_{0..N}"),
        "best": rf"\min_{{t\le N}}{expected}",
        "mean": rf"\frac1N\sum_{{t<N}}{expected}",
        "mean_of_rounds": rf"\mathrm{{mean}}_{{t<N,\ t\text{{ begins a round}}}}{expected}",
        "average_iterate": expected.replace(r"\bar x_t", r"\bar x_{\mathrm{avg}}").replace("_t", r"_{\mathrm{avg}}"),
    }[claim.take]


def formula(claim: Claim) -> str:
    """A bound with its definitions as TeX lines."""
    relation = {"<=": r"\le", ">=": r"\ge", "==": "="}[claim.relation]
    lines = [f"{measured(claim)} {relation} {tex(parse(claim.bound))}"]
    own = {name: text for name, text in claim.lets.items() if name != text}
    return "\n".join([*lines, *(rf"\\ {_named(name)} = {tex(parse(text))}" for name, text in own.items())])


def formula_rows(claim: Claim) -> list[str]:
    """The same as rows of ``aligned``; none if the claim's bound is no formula."""
    if not claim.bound or claim.check or claim.not_checkable:
        return []
    relation = {"<=": r"\le", ">=": r"\ge", "==": "="}[claim.relation]
    left = r"\text{factor per round}" if claim.measure == CONTRACTION else measured(claim)
    bound, lets, _ = as_typed(claim)
    left = re.sub(r"(?:(?<=[_ <.])|(?<=frac1))N\b", lambda _: _steps_in(claim), left)
    try:
        rows = [f"{left} &{relation} {typeset(claim, bound)}"]
        rows += [f"{_named(name)} &= {typeset(claim, text)}" for name, text in lets.items() if name != text]
    except UsageError:
        return []
    return rows


def as_typed(claim: Claim) -> Texts:
    """The claim's formulas in the letters of its paper."""
    own = own_letters(claim)
    return Texts(claim.bound, claim.lets, claim.when) if own is None else own.typed


def typeset(claim: Claim, text: str) -> str:
    """One of those formulas as TeX."""
    own = own_letters(claim)
    of_the_method = set(NAME.findall(text)).difference(STANDARD)
    return tex(_as_typed(text, of_the_method if own is None else {*own, *own.typed.lets, *of_the_method}))


def renamed_in(claim: Claim) -> dict[str, str]:
    """Our letters that have another name in those formulas."""
    return renamings(own_letters(claim) or {})


def in_own_letters(claim: Claim, text: str) -> str:
    """A sentence about the standard constants, in the letters of those formulas."""
    signs = {sign: ours for ours, sign in _IN_SENTENCES.items()}
    names = paper_names(claim)

    def renamed(found: re.Match[str]) -> str:
        name = names.get(signs[found[0]])
        return found[0] if name is None else prose(name).replace("\\", "")

    return re.sub(rf"(?<!\w)({'|'.join(signs)})(?!\w)", renamed, text)


def _steps_in(claim: Claim) -> str:
    """The paper's letter for the number of steps."""
    own: dict[str, str] = own_letters(claim) or {}
    names = [_named(name) for name, meaning in own.items() if meaning.strip() == "N"]
    rounds = [name for name, meaning in own.items() if meaning.replace(" ", "") == ROUNDS]
    if rounds and not names:
        return f"{{{_named(renamings(own).get('H', 'H'))} {_named(rounds[0])}}}"
    if names or "N" in own:
        return "{" + next(iter(names), r"N_{\mathrm{steps}}") + "}"
    return "N"


def letters_as_typed(claim: Claim) -> list[tuple[str, str]]:
    """The letters of those formulas with their meanings."""
    own = own_letters(claim)
    if own is None:
        return letters_used([claim])
    rows = []
    for name in dict.fromkeys([*own, *sorted(own.typed.names & LETTERS.keys() - own.typed.lets.keys())]):
        ours = own.get(name, name).strip()
        rows.append((_named(name), _explained(name, ours, _own_parameters([claim]))))
    return rows


def _own_parameters(claims: list[Claim]) -> set[str]:
    """The parameters of users' methods that only share their names with standard letters."""
    own = [method for claim in claims if (method := methods().get(claim.method)) and not method.program.ours]
    return {name for method in own for name in method.hyper._fields}.difference(KEEP_THEIR_MEANING)


def _explained(name: str, ours: str, parameters: Collection[str]) -> str:
    """What a paper's letter means, if ``ours`` is its formula in our letters."""
    if ours in LETTERS and ours not in parameters:
        return _meaning(ours) if ours == name else f"{_meaning(ours)} (our {ours})"
    if ours.isidentifier():
        return "a parameter of the method"
    if ours.replace(" ", "") == ROUNDS:
        return "rounds"
    root = re.fullmatch(r"sqrt\((\w+)\)", ours)
    if root and root[1] in LETTERS:
        return f"the root of the {_meaning(root[1])}"
    return f"our {ours}"


def _meaning(letter: str) -> str:
    return "steps" if letter == "N" else LETTERS[letter].meaning


def letters_used(claims: list[Claim]) -> list[tuple[str, str]]:
    """The letters and sequences of the bounds with their meanings, as TeX and text."""
    letters: set[str] = set()
    sequences: dict[str, sp.Function] = {}
    for claim in claims:
        exprs = [parse(text) for text in (claim.bound, *claim.lets.values())]
        defined = {k for k in claim.lets if k not in ("gamma", "eta")}
        letters |= {s.name for expr in exprs for s in expr.free_symbols} - defined
        sequences |= {f.func.__name__: f for expr in exprs for f in expr.atoms(NamedSequence)}
    parameters = _own_parameters(claims)
    known = [(_named(k), _explained(k, k, parameters)) for k in LETTERS if k in letters and k != "t"]
    return known + [
        (sp.latex(f.func), (inspect.getdoc(f.func) or "").rstrip(".")) for _, f in sorted(sequences.items())
    ]
