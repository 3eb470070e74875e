"""Letters that a search must not move apart: two names of one quantity, and a part of a whole."""

from __future__ import annotations

from typing import NamedTuple

from verify_rates.checks.base.arithmetic import comparisons, is_number, names_in
from verify_rates.errors import UsageError
from verify_rates.solvers.method import get_method
from verify_rates.theory.claims import Claim, Point

PARTS = {"sampled": "n", "k": "d"}  # the first is at most the second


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
    definitions = [names_in(text) | {name} for name, text in claim.lets.items()]
    equations = [names_in(text) for text in comparisons(claim.when) if " == " in text]
    used = names_in(claim.bound).union(*definitions, *map(names_in, claim.when))
    for name in sorted(used & TWINS.keys() - {*claim.lets, *hyper, *claim.domain}):
        meaning, partners = TWINS[name]
        if name == "sigma" and "sigma2" not in used:  # alone it is the noise
            continue
        partners = (*partners, *hyper) if name == "eta" else partners
        defines = any(name in names_in(claim.lets[partner]) for partner in partners if partner in claim.lets)
        equals = any(name in names and (len(names) == 1 or not names.isdisjoint(partners)) for names in equations)
        if not (defines or equals):
            raise UsageError(
                f"claim {claim.id}: nothing ties {name} to the run of {claim.method}, whose steps are N; "
                f"say what it is, as in letters={{'{name}': '{meaning}'}}."
            )


def impossible(values: Point) -> str:
    """Why no problem has these letters; empty if there is no such reason."""
    for part, whole in PARTS.items():
        if is_number(values.get(part)) and is_number(values.get(whole)) and values[part] > values[whole]:
            return f"{part} = {values[part]:g} exceeds {whole} = {values[whole]:g}"
    return ""
