"""How the two kinds of workers of a problem differ: the factors in a claim's ``mean(L_i)``, ``Max(zeta_i)`` and so on.

``theory/_notation/worker_constants.py`` says which standard letter each factor multiplies.
The steeper kind gets all of L, and
the flatter one all of mu.  So the workers' constants stay valid if a claim declares a larger L or a smaller mu.
"""

import functools
import math
from collections.abc import Collection
from dataclasses import replace
from typing import NamedTuple

import numpy as np
from numpy import ndarray

from verify_rates.checks._base.pieces.assumption_constants import GAP, functions_of, polynomial, supremum
from verify_rates.checks._base.pieces.functions import MIDDLE, Pieces
from verify_rates.checks._base.pieces.world import Number
from verify_rates.theory._notation.worker_constants import FACTORS, OF_HESSIANS, SHARE
from verify_rates.theory._paper_assumptions import WEIGHT_LETTERS
from verify_rates.theory._quadratic.parabolas import Parabolas
from verify_rates.theory.claims import Claim

SMOOTH = ("smooth", "smooth_strongly_convex", "smooth_lojasiewicz", "quadratic")  # their L bounds the curvature


class Kinds(NamedTuple):
    """``first`` of the n workers have the first function."""

    functions: Pieces
    first: int
    n: int
    is_smooth: bool

    @np.errstate(all="ignore")
    def letters(self, names: Collection[str]) -> dict[str, Number]:
        """Those of the weights, the share and the factors.  One is infinite if the problem has no such constant."""
        weights = self._pair("w_i")
        w2 = self.first * weights[0] ** 2 + (self.n - self.first) * weights[1] ** 2
        letters = {SHARE: self.first / self.n, "w2": w2, "w_max": weights.max(axis=0), "w_min": weights.min(axis=0)}
        pairs = {letter: self._pair(letter) for letter in {FACTORS[name][0] for name in names if name in FACTORS}}
        return {
            name: pairs[FACTORS[name][0]][FACTORS[name][1] - 1] if name in FACTORS else letters[name] for name in names
        }

    def _pair(self, letter: str) -> ndarray:
        """A kind without workers repeats the other."""
        return self._of_both(letter)[[0, int(self.first < self.n)]]

    def _of_both(self, letter: str) -> ndarray:
        functions = self.functions
        curvatures, shares = functions.curvatures, np.array([functions.share, 1 - functions.share])
        match letter:
            case "w_i":
                return shares / np.array([[self.first], [self.n - self.first]])
            case "L_i":
                steepest = abs(curvatures).max(axis=(1, 2))
                return _ratio(steepest, steepest.max(axis=0) * self.is_smooth)
            case "mu_i":
                flattest = curvatures.min(axis=(1, 2))
                return _ratio(flattest, flattest.min(axis=0))
            case "zeta_i":
                return _ratio(shares[::-1], shares * (self.first < self.n))
            case "zeta_star_i":
                return _ratio((functions.slopes**2).sum(axis=1), functions.zeta2_star)
            case "gap_i":
                return np.array([_gap(functions, kind) for kind in (0, 1)])
        is_quadratic = (curvatures == curvatures[:, [MIDDLE]]).all(axis=(0, 1, 2))
        apart = abs(curvatures - functions.mean_curvatures).max(axis=(1, 2)) * np.any(
            curvatures[0] != curvatures[1], axis=(0, 1)
        )
        return np.where(is_quadratic, apart * (letter == "similarity_i"), math.inf)


def _ratio(part: ndarray, whole: ndarray) -> ndarray:
    return np.where(whole > 0, part / whole, 1.0)


def _gap(functions: Pieces, kind: int) -> ndarray:
    """How far a worker's function lies above its least value at x*."""
    alone = replace(functions, share=np.full_like(functions.share, 1 - kind))
    zero = np.zeros_like(functions.anchors)
    linear = functions.slopes[kind] * np.array([functions.anchors, zero + 1, zero])
    return supremum([-polynomial(GAP, alone), -linear], functions)


def is_smooth(claim: Claim) -> bool:
    return claim.setting.terms[0].kind in SMOOTH


def speaks_of_hessians(claim: Claim) -> bool:
    """Only quadratics have Hessians at every point."""
    return any(FACTORS[name][0] in OF_HESSIANS for name in claim.exact_letters if name in FACTORS)


@functools.lru_cache(maxsize=1024)
def letters_of_parabolas(problem: Parabolas, names: frozenset[str], is_smooth: bool) -> dict[str, float]:
    if names.issubset(WEIGHT_LETTERS):
        return dict.fromkeys(names, 1 / problem.n)
    kinds = Kinds(functions_of(problem), problem.sizes[0], problem.n, is_smooth)
    return {name: float(np.ravel(value)[0]) for name, value in kinds.letters(names).items()}
