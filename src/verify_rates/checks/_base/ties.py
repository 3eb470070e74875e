"""Letters that a search must not move apart: two names of one quantity, and a part of a whole."""

from typing import NamedTuple

from verify_rates.checks._base.arithmetic import comparisons, is_number, names_in
from verify_rates.errors import UsageError
from verify_rates.solvers.method import get_method
from verify_rates.theory.claims import Claim, Point

PARTS = {"sampled": "n", "k": "d"}  # the first is at most the second
START = {"V0", "R2", "F0"}
OF_THE_PROBLEM = {"L", "mu", "G2", "zeta2_star", "zeta2_sup", *START}  # a letter that defines one has another meaning


class Twin(NamedTuple):
    """What a letter often means in papers.  A formula that has it beside one of ``partners`` ties it to the run."""

    meaning: str
    partners: tuple[str, ...]


TWINS = {
    "T": Twin("N", ("N",)),
    "R": Twin("N/H", ("N",)),
    "tau": Twin("H", ("H", "N")),
    "H": Twin("1", ("tau", "N", "p")),
    "eta": Twin("gamma", ("gamma",)),
    "B": Twin("1", ("sigma2", "n", "sampled")),
    "m": Twin("n", ("sigma2", "n", "sampled")),
    "sigma": Twin("sqrt(sigma2)", ("sigma2",)),
}


def require_ties(claim: Claim) -> None:
    """UsageError for a letter that no run knows, and that a search would move apart from the one that it means."""
    hyper = get_method(claim.method).hyper._fields
    used = names_in(claim.bound).union(*map(names_in, (*claim.lets.values(), *claim.when)))
    for name in sorted(used & TWINS.keys() - {*claim.lets, *hyper, *claim.domain}):
        meaning, partners = TWINS[name]
        if name == "sigma" and "sigma2" not in used:  # alone it is the noise
            continue
        if not _is_tied(claim, name, {*partners, *(hyper if name in ("eta", "H") else ())}):
            raise UsageError(
                f"claim {claim.id}: nothing ties {name} to the run of {claim.method}, whose steps are N; "
                f"say what it is, as in letters={{'{name}': '{meaning}'}}, or give a free {name} its range in domain."
            )


def _is_tied(claim: Claim, name: str, partners: set[str]) -> bool:
    """Whether the letter defines a partner or a constant of the problem, or a condition compares it with one."""
    followers = {name}
    for defined, text in claim.lets.items():
        if followers & names_in(text):
            followers.add(defined)
    if followers & (partners | OF_THE_PROBLEM):
        return True
    meant = names_in(TWINS[name].meaning) | START
    for comparison in comparisons(claim.when):
        names = names_in(comparison)
        is_equation = " == " in comparison and (len(names) == 1 or names & partners)
        is_limit = len(names) > 1 and names - followers <= meant
        if names & followers and (is_equation or is_limit):
            return True
    return False


def impossible(values: Point) -> str:
    """Why no problem has these letters; empty if there is no such reason."""
    for part, whole in PARTS.items():
        if is_number(values.get(part)) and is_number(values.get(whole)) and values[part] > values[whole]:
            return f"{part} = {values[part]:g} exceeds {whole} = {values[whole]:g}"
    return ""
