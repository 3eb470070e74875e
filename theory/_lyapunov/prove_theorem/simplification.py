"""Make a proof easier to read: no needless terms in the bound, and short monomials as the Lyapunov function's weights.

In the ``Ansatz``, each weight of the Lyapunov function V is a *leading* monomial times a polynomial, and a semidefinite
program has found the coefficients (``numbers``).  Each simplification is a set of linear equations on them.  It is kept
if the program still has a solution, with constants of the bound that are not much larger.  So a weight
``(2.6931 - 0.0412 delta)/gamma`` may become ``2.7/gamma``.

The row ``{c: 1, UNIT: -2}`` is the equation c = 2.  The *measure* is the quantity that the theorem bounds.
"""

from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping
from decimal import ROUND_CEILING

from flint import fmpq

from verify_rates.theory._lyapunov.prove_theorem.ansatz import Ansatz
from verify_rates.theory._lyapunov.prove_theorem.linear_forms import UNIT, Role, Row, Unknown
from verify_rates.theory._lyapunov.prove_theorem.matrices import STATE_ONLY
from verify_rates.theory._lyapunov.prove_theorem.proof import ChartProof, make_chart_proof
from verify_rates.theory._lyapunov.prove_theorem.scalars import Exponents, to_fmpq
from verify_rates.theory._lyapunov.prove_theorem.statement import NoProof
from verify_rates.theory._lyapunov.prove_theorem.system import ABOVE
from verify_rates.theory._typeset.numbers import rounded

NEGLIGIBLE = 0.03  # a constant below this fraction of its guess is tried at 0; the solver never reaches 0 by itself
MAX_COST_GROWTH = 1.3  # by this factor the constants may grow for a simpler V
MARGIN = 1.05  # by this factor the constants are raised before the weights are rounded
MAX_WEIGHTS = 16  # a larger V is not worth the further solves
DIGITS = 2
Numbers = Mapping[Unknown, fmpq]


def simplify_proof(ansatz: Ansatz, numbers: Numbers) -> ChartProof:
    """Return the proof with these coefficients, or a simpler one if there is one."""
    simplifier = _Simplifier(ansatz, numbers)
    if zeros := simplifier.negligible_constants_vanish():
        simplifier.impose(zeros)
    if not simplifier.may_become_readable:
        return simplifier.proof

    # The simplest V is a sum of squares, and bounds the measure without any error term.
    simplest = [*simplifier.weights_are_monomials(only_squares=True), *simplifier.measure_is_bounded_exactly()]
    has_monomials = simplifier.impose(simplest) or simplifier.impose(simplifier.weights_are_monomials())
    if has_monomials and simplifier.impose(simplifier.constants_have_margin()):
        for digits in (DIGITS, DIGITS + 1):
            if simplifier.impose(simplifier.weights_are_rounded(digits)):
                break
    return simplifier.proof


class _Simplifier:
    """The simplest proof so far.  The methods that are named like statements return the equations that say so."""

    def __init__(self, ansatz: Ansatz, numbers: Numbers) -> None:
        self.ansatz = ansatz
        self.system = ansatz.sdp.system
        self.numbers = numbers
        self.proof = make_chart_proof(ansatz, numbers)
        self.max_cost = MAX_COST_GROWTH * self._cost(numbers)
        self.weights = [unknown for unknown in ansatz.leading_monomials if unknown.role is Role.WEIGHT]

    @property
    def may_become_readable(self) -> bool:
        """Whether V is small, and the same in the whole region.  The proof of a bound with given constants stays."""
        form = self.system.form
        is_small = form.features == STATE_ONLY and not form.depends_on_n and len(self.weights) <= MAX_WEIGHTS
        # A region that was cut has a V for each part.  A delay or a directed graph may add a storage term to V.
        has_more_parts = self.system.chart.cuts or self.system.program.round.has_storage
        return bool(self.ansatz.guesses) and is_small and not has_more_parts

    def impose(self, equations: Iterable[Row]) -> bool:
        """Solve again with these equations too.  Keep them and return True if the constants do not grow too much."""
        before = self.ansatz.equations
        self.ansatz.equations = [*before, *equations]
        try:
            numbers = self.ansatz.solve()
        except NoProof:
            numbers = None
        if numbers is None or self._cost(numbers) > self.max_cost:
            self.ansatz.equations = before
            return False
        self.numbers = numbers
        self.proof = make_chart_proof(self.ansatz, numbers)
        return True

    def negligible_constants_vanish(self) -> list[Row]:
        """The constants that seem to tend to 0 are 0."""
        guesses = self.ansatz.guesses.items()
        return [{c: fmpq(1)} for c, guess in guesses if 0 < float(self.numbers[c]) < NEGLIGIBLE * guess]

    def weights_are_monomials(self, only_squares: bool = False) -> Iterator[Row]:
        """Every weight is its leading term.  With ``only_squares``, those of cross terms and negative ones are 0."""
        for weight in self.weights:
            is_dropped = only_squares and not self._is_positive_square(weight)
            for exponents, coefficient in self._coefficients(weight).items():
                if is_dropped or exponents != self.ansatz.leading_monomials[weight]:
                    yield coefficient

    def measure_is_bounded_exactly(self) -> Iterator[Row]:
        """``V >= measure`` holds without a multiple of the noise or of the heterogeneity."""
        errors = self.system.errors.items()
        multipliers = {unknown for (number, _), combination in errors if number == ABOVE for unknown in combination}
        for unknown in self.ansatz.leading_monomials:
            if unknown.function in multipliers:
                yield from self._coefficients(unknown).values()

    def constants_have_margin(self) -> Iterator[Row]:
        """The constants are a little larger than now, so that the next proof lies well inside and bears rounding."""
        for unknown in self.ansatz.guesses:
            value = rounded(MARGIN * float(self.numbers[unknown]), DIGITS, ROUND_CEILING)
            yield {unknown: fmpq(1), UNIT: -to_fmpq(value)}

    def weights_are_rounded(self, digits: int) -> Iterator[Row]:
        """The leading coefficient of each weight is its present value, rounded to these digits."""
        for weight in self.weights:
            coefficient = self._leading_coefficient(weight)
            value = to_fmpq(rounded(self._value(coefficient), digits))
            yield coefficient | {UNIT: coefficient.get(UNIT, 0) - value}

    def _cost(self, numbers: Numbers) -> float:
        return sum(weight * float(numbers[unknown]) for unknown, weight in self.ansatz.costs.items())

    def _coefficients(self, unknown: Unknown) -> dict[Exponents, Row]:
        """Return the coefficient of each monomial in an unknown's polynomial.  After eliminations, it is a sum."""
        coefficients: dict[Exponents, Row] = defaultdict(dict)
        for (term, exponents), c in self.ansatz.polynomials[unknown].items():
            coefficients[exponents][term] = c
        return coefficients

    def _leading_coefficient(self, weight: Unknown) -> Row:
        return self._coefficients(weight)[self.ansatz.leading_monomials[weight]]

    def _value(self, row: Row) -> float:
        return float(sum((c * self.numbers[term] for term, c in row.items()), fmpq(0)))

    def _is_positive_square(self, weight: Unknown) -> bool:
        """Return whether a weight is positive, and multiplies a squared norm or a function value."""
        pairs = self.system.program.pairs  # the inner products in V; the function values follow them
        term = int(weight.key[1])
        is_cross_term = term < len(pairs) and pairs[term][0] != pairs[term][1]
        return not is_cross_term and self._value(self._leading_coefficient(weight)) > 0
