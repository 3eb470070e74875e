"""Whether the problem of a run lies in the classes that a claim assumes."""

from collections.abc import Iterator
from typing import NamedTuple

from verify_rates._support.plain_data import plain
from verify_rates.checks._base.ignored_symbols import ALWAYS, ROUNDED, free_names, letters_of
from verify_rates.checks._base.records import Numbers
from verify_rates.checks._base.verdicts import RTOL_RUN
from verify_rates.problems._sums.problem import as_term
from verify_rates.problems._sums.terms import Term
from verify_rates.solvers._inputs.problem_kinds import has_terms, terms_in
from verify_rates.solvers.oracle import Oracle
from verify_rates.theory._notation.numbers import number
from verify_rates.theory._notation.table import SYMBOLS
from verify_rates.theory.claims import Claim, Point, Setting

# A problem's constant may be at most, or at least, the claim's value.  Those in both lists must be equal to it.
AT_MOST = (
    *("L", "L_max", "sigma2", "sigma2_star", "sigma2_sup", "zeta2_star", "zeta2_sup", "omega", "Delta2"),
    *("F0", "R2", "G0", "n", "d", "rho"),
)
AT_LEAST = ("mu", "mu_min", "delta", "n", "d")
# A problem may not know these constants.
UNMEASURED = ALWAYS | {"M", "D", "E0", "sigma2", "sigma2_star", "sigma2_sup", "zeta2_star"}


class _Constant(NamedTuple):
    """L or mu of a term: as the setting writes it, and as the problem has it."""

    term: str
    name: str
    text: str
    value: float
    widens: bool  # a larger value gives a larger class


def _terms(setting: Setting, problem: Oracle) -> dict[str, list[Term]]:
    terms = dict(terms_in(problem))
    base = problem.base if has_terms(problem) else problem
    if base:
        terms[next(iter(terms), "f")] = [as_term(base, setting.per_worker)]
    return terms


def _is_one_smooth_function(setting: Setting, problem: Oracle) -> bool:
    """Then the problem's own constants say everything."""
    return setting.functions.isidentifier() and setting.functions.startswith("smooth") and not has_terms(problem)


def other_class(setting: Setting, problem: Oracle) -> str:
    """Why the problem's terms are not those of the setting; empty where they are."""
    if _is_one_smooth_function(setting, problem):
        return ""
    terms = _terms(setting, problem)
    names = [term.name for term in setting.terms]
    if set(terms) != set(names) or next(iter(terms)) != names[0]:
        return f"the claim has the terms {', '.join(names)}, and the problem has {', '.join(terms)}"
    objective = names if setting.objective is None else setting.objective
    if set(getattr(problem, "objective", terms)) != set(objective):
        return "the claim and the problem have different objectives"
    for name, kind, _ in setting.terms:
        for term in terms[name]:
            if not term.within(kind):
                return f"{term.name} is not known to be of the class {kind}"
    return ""


def _constants(setting: Setting, problem: Oracle) -> Iterator[_Constant]:
    terms = {} if _is_one_smooth_function(setting, problem) else _terms(setting, problem)
    for name, kind, options in setting.terms:
        inverse = kind == "negatively_comonotone"  # its constant is 1/L, and a monotone term fits every L
        for term in terms.get(name, ()):
            if inverse and term.within("monotone"):
                continue
            for constant, text in options.items():
                widens = constant == "L" and not inverse
                yield _Constant(name, constant, str(text), getattr(term, constant), widens)


def letters_of_terms(claim: Claim, problem: Oracle) -> Numbers:
    """The values of the letters that stand alone for a constant.  Each is the weakest value among its terms."""
    letters: Numbers = {}
    for constant in _constants(claim.setting, problem):
        letter = constant.text
        if letter in SYMBOLS and letter not in claim.lets:
            weaker = max if constant.widens else min
            letters[letter] = weaker(constant.value, letters.get(letter, constant.value))
    return letters


def other_constant(setting: Setting, problem: Oracle, values: Point) -> str:
    """Which constant of the problem is worse than the setting allows; empty where none is."""
    for term, name, text, value, widens in _constants(setting, problem):
        allowed = number(text, values)
        excess = value - allowed if widens else allowed - value
        if excess > RTOL_RUN * abs(allowed):
            return f"the claim assumes {name} = {allowed:.6g} of {term}, and the problem has {value:.6g}"
    return ""


def _of_terms(claim: Claim) -> set[str]:
    """The letters that ``other_constant`` compares."""
    return set() if claim.setting.functions.isidentifier() else set(claim.setting.letters)


def worse_letter(claim: Claim, actual: Point, values: Point) -> str:
    """Which of the ``actual`` constants is worse than the claim's value; empty where none is."""
    skipped = _of_terms(claim) | (free_names(claim) & {"d", "rho"})
    for sign, letters in ((1, AT_MOST), (-1, AT_LEAST)):
        for letter in letters:
            if letter in skipped or actual.get(letter) is None or isinstance(values[letter], list):
                continue
            tolerance = RTOL_RUN * abs(values[letter]) + (ROUNDED if letter == "rho" else 0)
            if sign * (actual[letter] - values[letter]) > tolerance:
                return f"the claim assumes {letter} = {values[letter]:.6g}, and the problem has {actual[letter]:.6g}"
    return ""


def other_letter(claim: Claim, point: Point, actual: Point, values: Point) -> str:
    """Which letter of the claim may be false of a run; empty where none is.  ``actual`` has the run's own constants.

    Only the author can vouch for a constant that the problem does not know, and only on a problem that the claim lists.
    """
    if reason := worse_letter(claim, actual, values):
        return reason
    assumed = (letters_of(claim) & values.keys()) - free_names(claim) - (_of_terms(claim) - ALWAYS)
    if "kappa" in assumed and values["kappa"] * values["mu"] * (1 + RTOL_RUN) < values["L"]:
        return f"the claim assumes kappa = {values['kappa']:.6g}, and the run has a larger L/mu"
    sigma_is_noise = claim.setting.noise and "sigma2" not in claim.lets
    limits = assumed & (UNMEASURED | {"sigma"} if sigma_is_noise else UNMEASURED)
    unknown = sorted(letter for letter in limits if actual.get(letter) is None and values[letter] is not None)
    if unknown and not any(_agree(run, point, ["problem", *unknown]) for run in claim.runs):
        return f"{unknown[0]} is not known of this problem"
    return ""


def _agree(run: Point, point: Point, keys: list[str]) -> bool:
    return all(plain(run.get(key)) == plain(point.get(key)) for key in keys)
