"""Weights of V that are polynomials, written exactly.  A long one gets a name, and a row of its own."""

from collections.abc import Iterable, Mapping, Sequence
from fractions import Fraction

from verify_rates.theory._typeset.numbers import exactly
from verify_rates.theory._typeset.sums import equation, times

MOST_COEFFICIENTS = 120  # of all weights; more would fill a page
LONGEST_NUMBER = 40  # characters
LEAST_NUMBER = Fraction(1, 10**7)  # a smaller one is what the solver has left of 0
Polynomial = Mapping[tuple[int, ...], Fraction]


def has_residue(numbers: Iterable[Fraction]) -> bool:
    """Whether one is too small to mean anything.  The exact proof needs it, so a page cannot just leave it out."""
    return any(0 < abs(number) < LEAST_NUMBER for number in numbers)


class NamedWeights:
    """Collects the rows that define them.  ``variables`` are their names in LaTeX."""

    def __init__(self, variables: Sequence[str]) -> None:
        self.variables = variables
        self.used: set[int] = set()
        self.rows: list[str] = []
        self._numbers: list[str] = []
        self._count = 0
        self._has_residue = False

    @property
    def fit(self) -> bool:
        """Whether a page should show them."""
        are_short = all(len(one) <= LONGEST_NUMBER for one in self._numbers)
        return len(self._numbers) <= MOST_COEFFICIENTS and are_short and not self._has_residue

    def note(self, numbers: Iterable[Fraction]) -> None:
        """These belong to the weights too."""
        self._has_residue |= has_residue(numbers)

    def _term(self, exponents: Sequence[int], coefficient: Fraction) -> str:
        powers = [(k, power) for k, power in enumerate(exponents) if power]
        self.used.update(k for k, _ in powers)
        self._numbers.append(exactly(coefficient))
        product = " ".join(self.variables[k] + f"^{{{power}}}" * (power != 1) for k, power in powers)
        return times(exactly(coefficient), product) if product else exactly(coefficient)

    def name(self, polynomial: Polynomial) -> str:
        """A new one."""
        self._count += 1
        self.note(polynomial.values())
        name = f"w_{{{self._count}}}"
        self.rows += equation(name, self.terms(polynomial))
        return name

    def terms(self, polynomial: Polynomial) -> list[str]:
        """Its terms in LaTeX, by rising degree."""
        return [self._term(exponents, polynomial[exponents]) for exponents in sorted(polynomial, key=_by_degree)]

    @property
    def coefficients(self) -> int:
        """How many have been written."""
        return len(self._numbers)


def _by_degree(exponents: tuple[int, ...]) -> tuple[int, tuple[int, ...]]:
    return sum(exponents), exponents[::-1]
