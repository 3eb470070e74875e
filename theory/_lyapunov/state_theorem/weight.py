"""From a bound for every free weight r to one without it.

The checker accepts, for example, ``F0/(gamma k) + 4 r + sigma2/(n r)`` for all ``gamma <= r/L``.  The method does not
know r, so any r will do that is at least ``gamma L``.  Take the largest of several candidates: that least value, and
the value at which a falling term of the floor meets the rising one.  Here that is ``(sigma2/n)^0.5/2``.

A term that rises with r is then at most its sum over the candidates.  One that falls is at most its value at any of
them.  This gives ``F0/(gamma k) + 4 gamma L + 4 (sigma2/n)^0.5`` for all gamma.

Such a weight appears in the proof for a step of a fixed length, as that of normalised SGD.  ``candidates`` lists the
values of r, and ``without_weight`` puts them into the bound.
"""

from collections.abc import Iterable, Iterator
from dataclasses import replace
from fractions import Fraction

from verify_rates.errors import Unsupported
from verify_rates.theory._lyapunov.prove_theorem.statement import STEP_SIZE
from verify_rates.theory._lyapunov.state_theorem.bound import LetterBound
from verify_rates.theory._lyapunov.state_theorem.monomials import Monomial, factor


def candidates(bound: LetterBound, name: str) -> list[Monomial]:
    """The weight is the largest of these.  Those of the limits come first."""
    is_linear = all(limit.power(name) == 1 for limit in bound.limits)
    are_positive = all(term.size > 0 for term in (*bound.start, *bound.floor))
    if bound.progress or not (is_linear and are_positive and any(term.power(name) == 1 for term in bound.floor)):
        raise Unsupported(f"a theorem is not printed with this use of {name}; check-certificate states it")
    least = [factor(STEP_SIZE) * factor(name) / limit for limit in bound.limits]
    return least + [_meeting(term, bound, name) for term in bound.floor if term.power(name) < 0]


def _meeting(falling: Monomial, bound: LetterBound, name: str) -> Monomial:
    """About where the term equals the rising one.  Any positive number would be right."""
    ratio = falling / next(term for term in bound.floor if term.power(name) == 1)
    root = Fraction(-1, ratio.power(name))
    return (factor(name) * ratio**root * Monomial(size=Fraction(float(ratio.size) ** float(root)))).rounded_up()


def without_weight(bound: LetterBound, name: str) -> LetterBound:
    """For every step size.  A falling term of the start takes the least weight, since an error may be 0."""
    choices = candidates(bound, name)

    def at(term: Monomial, falls_to: Monomial) -> Iterator[Monomial]:
        power = int(term.power(name))
        for weight in choices if power > 0 else [falls_to]:
            yield term * factor(name, -power) * weight**power * Monomial(size=weight.size**power)

    start = [one for term in bound.start for one in at(term, choices[0])]
    floor: list[Monomial] = []
    for term in bound.floor:
        floor += at(term, _meeting(term, bound, name) if term.power(name) < 0 else choices[0])
    floor.sort(key=lambda term: -term.power(STEP_SIZE))
    return replace(bound, limits=[], start=_merged(start), floor=_merged(floor))


def _merged(terms: Iterable[Monomial]) -> list[Monomial]:
    sizes: dict[frozenset[tuple[str, Fraction | int]], Fraction] = {}
    for term in terms:
        powers = frozenset(term.powers.items())
        sizes[powers] = sizes.get(powers, Fraction(0)) + term.size
    return [Monomial(dict(sorted(powers)), size).rounded_up() for powers, size in sizes.items()]
