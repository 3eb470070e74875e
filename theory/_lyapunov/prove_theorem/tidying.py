"""A proof that reads better: without needless terms in the bound, and with a V whose weights are short monomials.

Each wish is a set of linear equations on the coefficients.  It is granted if the program still has a solution, with
constants that are not much larger.  So a weight ``(2.6931 - 0.0412 delta)/gamma`` may become ``2.7/gamma``.

``tidied`` asks in this order: constants that are nearly 0 become 0 (``needless``), each weight of the Lyapunov function
V becomes one monomial (``monomials``), the constants get some room (``roomier``), and the weights get two or three
digits (``rounded``).  Only a small V on an uncut region gets the last three.  ``impose`` tries one wish.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Iterable, Iterator, Mapping
from decimal import ROUND_CEILING, Context
from fractions import Fraction

from flint import fmpq

from verify_rates.theory._lyapunov.prove_theorem.ansatz import Ansatz
from verify_rates.theory._lyapunov.prove_theorem.linear import UNIT, Role, Row, Unknown
from verify_rates.theory._lyapunov.prove_theorem.proof import ChartProof, chart_proof
from verify_rates.theory._lyapunov.prove_theorem.reading import FIELDS
from verify_rates.theory._lyapunov.prove_theorem.scalars import Exponents, rational
from verify_rates.theory._lyapunov.prove_theorem.statement import NoProof

NEEDLESS = 0.03  # a constant below this share of its guess is tried at 0
PRICE = 1.3  # by which the constants may grow for a plainer V
ROOM = 1.05
MOST_WEIGHTS = 16  # of a V that is worth the further solves
DIGITS = 2
Numbers = Mapping[Unknown, fmpq]


class _Tidier:
    """It keeps the last proof that was found, and the equations that led to it."""

    def __init__(self, ansatz: Ansatz, numbers: Numbers) -> None:
        self.ansatz = ansatz
        self.numbers = numbers
        self.proof = chart_proof(ansatz, numbers)
        self.budget = PRICE * self._cost(numbers)
        self.weights = [unknown for unknown in ansatz.orders if unknown.role is Role.WEIGHT]

    def _cost(self, numbers: Numbers) -> float:
        return sum(price * float(numbers[unknown]) for unknown, price in self.ansatz.prices.items())

    def impose(self, equations: Iterable[Row]) -> bool:
        """Whether there is a proof with these too, at a fair price."""
        before = self.ansatz.equations
        self.ansatz.equations = [*before, *equations]
        try:
            numbers = self.ansatz.solve()
        except NoProof:
            numbers = None
        if numbers is None or self._cost(numbers) > self.budget:
            self.ansatz.equations = before
            return False
        self.numbers = numbers
        self.proof = chart_proof(self.ansatz, numbers)
        return True

    def _terms(self, unknown: Unknown) -> dict[Exponents, Row]:
        terms: dict[Exponents, Row] = defaultdict(dict)
        for (term, exponents), c in self.ansatz.polynomials[unknown].items():
            terms[exponents][term] = c
        return terms

    def _value(self, row: Row) -> float:
        return float(sum((c * self.numbers[term] for term, c in row.items()), fmpq(0)))

    def needless(self) -> list[Row]:
        """The constants that seem to tend to 0 are 0."""
        guesses = self.ansatz.guesses.items()
        return [{u: fmpq(1)} for u, guess in guesses if 0 < float(self.numbers[u]) < NEEDLESS * guess]

    def monomials(self, is_kept: Callable[[Unknown], bool]) -> Iterator[Row]:
        """Every weight is its leading term, or 0."""
        for weight in self.weights:
            leading = self.ansatz.orders[weight] if is_kept(weight) else None
            yield from (row for exponents, row in self._terms(weight).items() if exponents != leading)

    def is_square(self, weight: Unknown) -> bool:
        """Whether it is positive, and multiplies a square or a value."""
        pairs = self.ansatz.family.system.program.pairs
        k = int(weight.key[1])
        is_cross = k < len(pairs) and pairs[k][0] != pairs[k][1]
        return not is_cross and self._value(self._terms(weight)[self.ansatz.orders[weight]]) > 0

    def without_slack(self) -> Iterator[Row]:
        """V is at least the measure, whatever the noise is."""
        system = self.ansatz.family.system
        charged = {unknown for (number, _), own in system.charged.items() if number == 0 for unknown in own}
        for unknown in (unknown for unknown in self.ansatz.orders if unknown.whole in charged):
            yield from self._terms(unknown).values()

    def roomier(self) -> Iterator[Row]:
        """The constants are a little larger, so that the next proof lies well inside."""
        for unknown in self.ansatz.guesses:
            value = Context(DIGITS, ROUND_CEILING).create_decimal(ROOM * float(self.numbers[unknown]))
            yield {unknown: fmpq(1), UNIT: -rational(Fraction(value))}

    def rounded(self, digits: int) -> Iterator[Row]:
        """The leading terms have few digits."""
        for weight in self.weights:
            row = self._terms(weight)[self.ansatz.orders[weight]]
            yield row | {UNIT: row.get(UNIT, 0) - rational(Fraction(f"{self._value(row):.{digits}g}"))}


def tidied(ansatz: Ansatz, numbers: Numbers) -> ChartProof:
    """The proof of these numbers, or a plainer one.  That of a given bound stays as it is."""
    tidier = _Tidier(ansatz, numbers)
    if needless := tidier.needless():
        tidier.impose(needless)
    system = ansatz.family.system
    is_small = system.form.reads == FIELDS and not system.form.depends_on_n and len(tidier.weights) <= MOST_WEIGHTS
    if ansatz.guesses and is_small and not (system.chart.cuts or system.program.round.has_storage):
        plainest = [*tidier.monomials(tidier.is_square), *tidier.without_slack()]
        is_plain = tidier.impose(plainest) or tidier.impose(tidier.monomials(lambda _: True))
        if is_plain and tidier.impose(tidier.roomier()) and not tidier.impose(tidier.rounded(DIGITS)):
            tidier.impose(tidier.rounded(DIGITS + 1))
    return tidier.proof
