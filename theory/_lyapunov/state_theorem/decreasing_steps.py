"""The bound for steps that decrease like 1/k, as papers print it.

The checker states it for ``gamma_k = gamma/(1 + k P/c)``, where P is the progress of the first step.  With k0 = c/P,
that is ``gamma k0/(k + k0)``.  So SGD has ``gamma_k = 2/(mu (k + k0))``, and a bound of the order ``1/(k + k0)``.

The progress is 1 - q for the factor q of the theorem for constant steps, and c is the checker's *slowness*.
``decreasing_bound`` multiplies that theorem's start by a power of ``k0/(k + k0)``, and takes a multiple of its floor at
gamma_k.  The checker has accepted both numbers.
"""

from dataclasses import dataclass
from fractions import Fraction

from verify_rates.theory._lyapunov.prove_theorem.statement import STEP_SIZE
from verify_rates.theory._lyapunov.state_theorem.bound import LetterBound
from verify_rates.theory._lyapunov.state_theorem.checker_verdict import Decreasing
from verify_rates.theory._lyapunov.state_theorem.monomials import Monomial, factor

SHIFT = "k0"
ROUND = f"k + {SHIFT}"


@dataclass(frozen=True)
class DecreasingBound:
    """With the ``step`` size in round k, the measure is at most the sum of the ``terms``."""

    shift: Monomial
    step: Monomial
    terms: list[Monomial]

    def sum(self, latex: bool = False) -> str:
        """The bound, as text or LaTeX."""
        return " + ".join(term.latex(True) if latex else term.text(True) for term in self.terms)

    def to_dict(self) -> dict[str, str]:
        """Its formulas as text."""
        return {SHIFT: self.shift.text(), "gamma_k": self.step.text(), "bound": self.sum()}


def decreasing_bound(bound: LetterBound, numbers: Decreasing) -> DecreasingBound:
    """From the bound for a constant step, and the numbers that the checker accepted."""
    assert bound.progress is not None
    shift = Monomial(size=Fraction(numbers.slowness)) / bound.progress
    step = factor(STEP_SIZE) * shift / factor(ROUND)

    def at_step(term: Monomial) -> Monomial:
        power = int(term.power(STEP_SIZE))
        size = Monomial(size=numbers.times * step.size**power)
        return (size * term * (step / factor(STEP_SIZE)) ** power).rounded_up()

    fading = (factor(SHIFT) / factor(ROUND)) ** numbers.power
    return DecreasingBound(shift, step, [*(term * fading for term in bound.start), *map(at_step, bound.floor)])
