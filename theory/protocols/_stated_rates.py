"""A bound of ours for given parameter values, as a claim of a paper.  ``rate`` proves it again at every check."""

import math
from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any

from verify_rates._support.lazy_imports import later
from verify_rates.theory.claims import Bounded
from verify_rates.theory.protocols.evidence import Found

with later():
    from verify_rates.solvers.method import Method
    from verify_rates.theory._lyapunov.rate import rate

OF_A_RATE: dict[str, Any] = {"kind": "table", "covers": "numbers"}  # the record of such a claim
LETTERS = ("L", "mu", "n", "d", "sigma2", "zeta2_star", "zeta2_sup", "G2", "delta", "Delta2")  # the text lists these
NOISY = "Let the noise of the gradients have mean 0, and be independent across workers and steps."
EXACT = "Let all gradients be exact."


@dataclass(frozen=True)
class StatedRate:
    """``left <= (constant F0 + offset)/k + floor``, or ``left <= factor^k (constant D + offset) + floor``.

    Attributes
    ----------
    method, hyper, assumptions : the arguments of ``rate``.
    left : what is bounded, as the claim writes it.
    constant : None if the iterates do not depend on x_0.  The bound is then that for x_0 = x*, where D = 0.
    """

    method: str | Method
    hyper: Mapping[str, float]
    assumptions: Mapping[str, Any]
    left: str
    constant: float | None
    offset: float = 0
    floor: float = 0
    factor: float = 1

    @property
    def text(self) -> str:
        """The assumed constants, what is assumed of the noise, and the bound."""
        given = {"L": 1, **self.assumptions, **self.assumptions.get("compressor", {})}
        values = ", ".join(f"{name} = {given[name]:g}" for name in LETTERS if name in given)
        distance = "F0" if self.factor == 1 else "||x_0 - x*||^2"
        terms = [f"{self.constant:g}*{distance}"] if self.constant else []
        terms += [f"{self.offset:g}"] if self.offset else []
        start = f"({' + '.join(terms)})" if len(terms) > 1 else terms[0]
        right = f"{start}/k" if self.factor == 1 else f"{start}*{self.factor:g}^k"
        right += f" + {self.floor:g}" if self.floor else ""
        curvature = "between mu and L" if "mu" in given else "between -L and L"
        noise = NOISY if "sigma2" in given else EXACT
        assumed = f"Let every f_i have a curvature {curvature}, and {values}. {noise}"
        return f"{assumed} Then {self.left} <= {right} for all k >= 1."

    def found(self) -> Found:
        """The largest ratio of a proved number to the stated one.  A ratio above 1 refutes nothing."""
        proved = rate(self.method, dict(self.hyper), **self.assumptions)
        has_its_form = (proved.factor == 1) == (self.factor == 1) and proved.first_round <= 1
        if not (proved.ok and proved.checked and has_its_form):
            return Found(0.0, math.inf, 1.0, proves=True, message=proved.headline)
        surplus = max(0.0, proved.offset - self.offset)  # the floor may take it over
        pairs = [(proved.floor + surplus, self.floor), (min(proved.offset, self.offset), self.offset)]
        pairs += [] if self.constant is None else [(proved.constant, self.constant)]
        pairs += [] if self.factor == 1 else [(proved.factor, self.factor)]
        share = max(number / stated if stated else math.inf for number, stated in pairs if number)
        return Found(0.0, share, 1.0, proves=True, message=f"the checker accepts {proved.headline}")

    def bounded(self, claim: str, variant: str = "") -> Bounded:
        """As the record of a paper's optimiser."""
        return Bounded(claim=claim, method=self.method, hyper=self.hyper, assumptions=self.assumptions, variant=variant)
