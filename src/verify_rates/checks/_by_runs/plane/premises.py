"""Whether a problem in the plane meets what a claim assumes.

Such a problem has equal workers and a sum of bowls: simple functions or operators with their solution at 0.
``Premises.constants`` computes what it really has, such as R2 and F0.  ``violation`` tests the class of each term, and
these constants against the declared ones.  Under strong convexity, gradients need to be bounded only within the run's
reach, which is its largest distance from 0.
"""

import math
from collections.abc import Iterator
from typing import NamedTuple

import numpy as np

from verify_rates.checks._base.arithmetic import formula
from verify_rates.checks._base.ignored_symbols import free_names, letters_of
from verify_rates.checks._base.pieces.kinds import speaks_of_hessians
from verify_rates.checks._base.plane_functions import Plane
from verify_rates.checks._base.records import Numbers
from verify_rates.checks._base.ties import impossible
from verify_rates.checks._base.verdicts import RTOL_RUN
from verify_rates.checks._by_runs.parabolas import START_LETTER, exact_letters_of
from verify_rates.errors import Unsupported
from verify_rates.theory._quadratic.parabolas import Parabolas
from verify_rates.theory._sums import USUAL
from verify_rates.theory.claims import CONTRACTION, Claim

OF_ONE_VECTOR = (*START_LETTER, "average_gap")  # measures whose expectation follows from a root mean square
ABSENT = ("zeta2", "zeta2_star", "zeta2_sup", "zeta2_affine", "Delta2")
NOISES = ("sigma2", "sigma2_star", "sigma2_sup")


class Class(NamedTuple):
    kind: str
    L: float
    mu: float


class Premises:
    """What a claim assumes of its problem.  Raises Unsupported if runs in the plane cannot test the claim."""

    def __init__(self, claim: Claim) -> None:
        self.claim = claim
        self.terms = claim.setting.terms
        self.of_classes = claim.setting.letters
        self.assumed = letters_of(claim) - free_names(claim) - (self.of_classes - {"G2"})
        unknown = sorted(self.assumed & {"D", "E0", "d", "L", "mu"})  # the last two, if no class has them
        unknown += sorted(self.assumed & claim.own_constants - claim.exact_letters)
        unknown += ["Hessians"] * speaks_of_hessians(claim)
        reasons = {
            "is no upper bound on a measure": claim.relation != "<=" or claim.check or claim.measure == CONTRACTION,
            "reads the whole run": claim.take == "run" or claim.initial == "gap_to_last",
            "has a function outside of its objective": claim.setting.objective is not None,
            "is about blocks of coordinates": any(term.kind == "block_smooth" for term in self.terms),
            f"assumes {' and '.join(unknown)}": unknown,
        }
        for reason, applies in reasons.items():
            if applies:
                raise Unsupported(f"long runs cannot test a claim that {reason}.")

    def classes(self, values: Numbers) -> dict[str, Class]:
        """The class of each term, with its constants."""
        return {
            name: Class(kind, *(float(formula(str(text))(values)) for text in (USUAL | options).values()))
            for name, kind, options in self.terms
        }

    def constants(self, plane: Plane) -> Numbers:
        """The letters that follow from the problem.  The claim may declare larger values."""
        x0 = np.array([plane.x0])
        letters = dict.fromkeys(ABSENT, 0.0) | dict.fromkeys(NOISES, plane.sigma2)
        letters |= {"n": plane.n, "R2": plane.x0**2, "G0": float(abs(plane.first.gradient(x0)[0]) ** 2)}
        letters |= exact_letters_of(self.claim, Parabolas(n=plane.n))
        if math.isfinite(gap := float(plane.gap(x0)[0])):
            letters["F0"] = gap
        if self.claim.setting.noise and "sigma2" not in self.claim.lets:
            letters["sigma"] = math.sqrt(plane.sigma2)
        if isinstance(self.claim.initial, str) and START_LETTER.get(self.claim.initial) in letters:
            letters["V0"] = letters[START_LETTER[self.claim.initial]]
        return letters

    def largest_slope(self, values: Numbers, sigma2: float) -> float:
        """What G2 and M allow for the exact gradients of the first term."""
        of_g2 = math.sqrt(max(values["G2"] - sigma2, 0.0)) if "G2" in self.assumed else math.inf
        return min(of_g2, values["M"] if "M" in self.assumed else math.inf)

    def violation(self, plane: Plane, values: Numbers, reach: float) -> str:
        """An assumption that fails in a run with this reach; empty if there is none."""
        return next((text for text, holds in self._conditions(plane, values, reach) if not holds), impossible(values))

    def _conditions(self, plane: Plane, values: Numbers, reach: float) -> Iterator[tuple[str, bool]]:
        setting, classes, room = self.claim.setting, self.classes(values), 1 + RTOL_RUN
        yield "the problem has other terms", list(classes) == list(plane.terms)
        for name, bowl in plane.terms.items():
            yield f"{name} is not of its class", bowl.is_valid and bowl.belongs_to(*classes[name])
            yield f"the start lies outside of {name}", abs(plane.x0) <= bowl.radius
        yield "the claim is about other workers", setting.n in ("any", plane.n) and values["n"] == plane.n
        yield "the run samples no workers", values.get("sampled", plane.n) == plane.n
        if plane.sigma2:
            yield "the claim is about exact gradients", setting.noise
            yield "the expectation of this measure is not known", self.claim.measure in OF_ONE_VECTOR
            yield "the noise exceeds G2", values.get("G2", math.inf) >= plane.sigma2
        for letter, actual in self.constants(plane).items():
            yield f"the problem exceeds {letter}", actual <= values[letter] * room
            if letter in self.claim.exact_letters:
                yield f"the problem has another {letter}", values[letter] <= actual * room
        first = next(iter(classes.values()))
        steepest = plane.first.steepest(reach if first.mu > 0 else math.inf)  # then it is bounded along a run only
        yield "the gradients are too large", steepest <= self.largest_slope(values, plane.sigma2) * room
        if "kappa" in self.assumed:
            yield "the problem exceeds kappa", values["L"] <= values["kappa"] * values["mu"] * room
        if "L_max" in self.assumed:
            yield "the problem exceeds L_max", values["L_max"] * room >= first.L
        if "mu_min" in self.assumed:
            yield "the problem does not reach mu_min", values["mu_min"] <= first.mu * room
