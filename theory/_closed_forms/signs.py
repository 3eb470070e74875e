"""Proofs that a rational function is positive in a region.  They are sufficient, not necessary.

``sign`` factors the function and tests each factor on a *box*, which gives every variable (*letter*) an open interval.
The substitution ``(low + high x)/(1 + x)`` maps x > 0 onto that interval.  If all coefficients then have one sign,
after a multiplication by powers of 1 + x, so has the factor (Pólya).  ``follows`` may also use premises ``p > 0``: one
that is linear in a letter moves an end of its interval.
"""

import math
from collections.abc import Iterator, Mapping, Sequence

from verify_rates.theory._closed_forms.field import LETTERS, ONE, ZERO, Quotient

POLYA_POWER = 6
MAX_SUBSTITUTIONS = 2
MAX_PREMISE_TERMS = 40
MAX_CONCLUSION_TERMS = 400

Box = Mapping[str, tuple[Quotient, Quotient]]  # an open interval for each letter


def _sign_of_polynomial(polynomial: Quotient, box: Box) -> int:
    """Pólya's test: map the box to an orthant, multiply by a power of each 1 + x, and look at the coefficients."""
    used = [letter for letter in LETTERS if polynomial.degree(letter) > 0]
    if not box.keys() >= set(used):
        return 0
    multiplier = ONE
    for letter in used:
        low, high = box[letter]
        x = Quotient.of(letter)
        polynomial = polynomial.put(letter, (low + high * x) / (1 + x))
        multiplier *= (1 + x) ** POLYA_POWER
    signs = {1 if c > 0 else -1 for c in (polynomial.numerator * multiplier.numerator).coeffs()}
    return signs.pop() if len(signs) == 1 else 0


def sign(function: Quotient, box: Box) -> int:
    """1 or -1 if the function provably has that sign in the whole box, and else 0.

    >>> mu = Quotient.of("mu")
    >>> sign(1 - mu + mu**2, {"mu": (ZERO, ONE)}), sign(1 - 2 * mu, {"mu": (ZERO, ONE)})
    (1, 0)
    """
    constant, powers = function.factored()
    of_constant = (constant > 0) - (constant < 0)
    return math.prod((_sign_of_polynomial(p, box) ** abs(power) for p, power in powers), start=of_constant)


def _narrowings(box: Box, premises: Sequence[Quotient]) -> Iterator[tuple[Quotient, str, Quotient]]:
    """A premise that is linear in a letter moves one end of its range.  The new letter runs from 0 to 1."""
    for premise in premises:
        for letter, (low, high) in box.items():
            is_linear = premise.degree(letter) == 1 and not Quotient(premise.denominator).degree(letter)
            direction = sign(premise.slope(letter), box) if is_linear else 0
            if direction:
                first = premise.root(letter) if direction > 0 else low
                last = high if direction > 0 else premise.root(letter)
                yield premise, letter, first + (last - first) * Quotient.of(letter)


def follows(function: Quotient, box: Box, premises: Sequence[Quotient], depth: int = MAX_SUBSTITUTIONS) -> bool:
    """Whether the function is provably positive where, inside the box, all premises are.

    >>> mu = Quotient.of("mu")
    >>> follows(2 - 3 * mu, {"mu": (ZERO, ONE)}, [1 - 2 * mu]), follows(1 - 3 * mu, {"mu": (ZERO, ONE)}, [1 - 2 * mu])
    (True, False)
    """
    if sign(function, box) == 1 or any(not function - premise for premise in premises):
        return True
    if not depth or (depth == MAX_SUBSTITUTIONS and function.size >= MAX_CONCLUSION_TERMS):
        return False
    if depth == MAX_SUBSTITUTIONS:
        premises = [premise for premise in premises if premise.size < MAX_PREMISE_TERMS]
    for used, letter, value in _narrowings(box, premises):
        others = [premise.put(letter, value) for premise in premises if premise is not used]
        if follows(function.put(letter, value), {**box, letter: (ZERO, ONE)}, others, depth - 1):
            return True
    return False
