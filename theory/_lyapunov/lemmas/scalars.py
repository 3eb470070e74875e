"""Coefficients: polynomials in gamma, L and the parameters' *shares*, and in their inverses.

A share u lies in (0, 1], and its end near 0 is the hard one: delta, 1 - s, 1/n or 1/(1 + omega).  A factor 1 - u is
called *vanishing*.  Signs are read from Bernstein's coefficients, for each power of gamma and L by itself.

``up`` and ``down`` round as a paper does: (1 - delta)(1 + 2/delta) goes up to 3 (1 - delta)/delta, and 2 u - u^2 goes
down to u.
"""

import math
from collections import defaultdict
from collections.abc import Iterable, Mapping
from fractions import Fraction
from functools import lru_cache
from operator import add, le, sub
from typing import NamedTuple

COUNT = 9  # of the variables: gamma, L, and as many shares as the checker takes
SHARES = range(2, COUNT)
ELEVATION = 2  # of Bernstein's degrees
REMEMBERED = 1 << 14

Powers = tuple[int, ...]
CONSTANT: Powers = (0,) * COUNT


class NoLemmas(Exception):
    """This attempt has failed, for this reason."""


class Scalar:
    """``terms`` has the coefficient of each monomial, never 0."""

    __slots__ = ("_hash", "terms")

    def __init__(self, terms: Mapping[Powers, Fraction]) -> None:
        self.terms = {powers: c for powers, c in terms.items() if c}
        self._hash: int | None = None

    def __hash__(self) -> int:
        if self._hash is None:
            self._hash = hash(frozenset(self.terms.items()))
        return self._hash

    def __eq__(self, other: object) -> bool:
        return isinstance(other, Scalar) and self.terms == other.terms

    def __bool__(self) -> bool:
        return bool(self.terms)

    def __repr__(self) -> str:
        return f"Scalar({self.terms})"

    def __add__(self, other: Number) -> Scalar:
        terms = dict(self.terms)
        for powers, c in scalar(other).terms.items():
            terms[powers] = terms[powers] + c if powers in terms else c
        return Scalar(terms)

    def __mul__(self, other: Number) -> Scalar:
        factor = scalar(other)
        if factor is ONE or self is ONE:
            return self if factor is ONE else factor
        terms: dict[Powers, Fraction] = {}
        for first, a in self.terms.items():
            for second, b in factor.terms.items():
                powers = tuple(map(add, first, second))
                terms[powers] = terms[powers] + a * b if powers in terms else a * b
        return Scalar(terms)

    def __neg__(self) -> Scalar:
        return Scalar({powers: -c for powers, c in self.terms.items()})

    def __sub__(self, other: Number) -> Scalar:
        return self + -scalar(other)

    def __rsub__(self, other: Number) -> Scalar:
        return -self + other

    __radd__ = __add__
    __rmul__ = __mul__

    def __pow__(self, exponent: int) -> Scalar:
        base = self if exponent >= 0 else ONE / self
        return math.prod([base] * abs(exponent), start=ONE)

    def __truediv__(self, other: Number) -> Scalar:
        if (quotient := self.over(scalar(other))) is None:
            raise NoLemmas("a coefficient is no polynomial in the parameters and their inverses")
        return quotient

    def over(self, divisor: Scalar) -> Scalar | None:
        """The quotient, or None if a rest is left."""
        if not divisor:
            return None
        lead, size = max(divisor.terms.items())
        if divisor.is_monomial:
            return Scalar({tuple(map(sub, powers, lead)): c / size for powers, c in self.terms.items()})
        rest, quotient = self, {}
        least = tuple(map(sub, self.lowest, divisor.lowest))
        while rest:
            top, c = max(rest.terms.items())
            powers = tuple(map(sub, top, lead))
            if not all(map(le, least, powers)):
                return None
            quotient[powers] = c / size
            rest -= divisor * Scalar({powers: c / size})
        return Scalar(quotient)

    @property
    def is_monomial(self) -> bool:
        return len(self.terms) == 1

    @property
    def lowest(self) -> Powers:
        """The least exponent of each variable."""
        return tuple(map(min, zip(*self.terms, strict=True))) or CONSTANT

    def part(self, variable: int, highest: int) -> Scalar:
        """The terms with at most this power of a variable."""
        return Scalar({powers: c for powers, c in self.terms.items() if powers[variable] <= highest})

    @property
    def for_short_steps(self) -> Scalar:
        """What is left of a pure number as gamma tends to 0."""
        return self.part(0, 0)


Number = Scalar | Fraction | int


def scalar(value: Number) -> Scalar:
    """A number as a polynomial."""
    if isinstance(value, Scalar):
        return value
    return ONE if value == 1 else Scalar({CONSTANT: Fraction(value)})


def variable(number: int) -> Scalar:
    """One alone."""
    return Scalar({tuple(int(k == number) for k in range(COUNT)): Fraction(1)})


def total(values: Iterable[Scalar]) -> Scalar:
    """Their sum."""
    return sum(values, ZERO)


ZERO, ONE = Scalar({}), Scalar({CONSTANT: Fraction(1)})
GAMMA, L = variable(0), variable(1)


# --- signs -----------------------------------------------------------------------------------------------------------


def _by_scale(c: Scalar) -> list[Scalar]:
    """The parts with one power of gamma and of L, by rising power."""
    groups: dict[Powers, dict[Powers, Fraction]] = defaultdict(dict)
    for powers, size in c.terms.items():
        groups[powers[:2]][powers] = size
    return [Scalar(groups[scale]) for scale in sorted(groups)]


def _bernstein(c: Scalar) -> tuple[Fraction, Fraction]:
    """The least and the largest coefficient of c over its lowest monomial.  They enclose its values."""
    lowest = c.lowest
    divisor = math.lcm(*(size.denominator for size in c.terms.values()))  # whole numbers are ten times as fast
    table = {tuple(map(sub, powers, lowest)): int(size * divisor) for powers, size in c.terms.items()}
    for k in SHARES:
        if not (degree := max(powers[k] for powers in table)):
            continue
        degree += ELEVATION * (degree > 1)
        raised: dict[Powers, int] = defaultdict(int)
        for powers, whole in table.items():
            for i in range(degree + 1):
                share = math.perm(i, powers[k]) * math.factorial(degree - powers[k])
                raised[*powers[:k], i, *powers[k + 1 :]] += whole * share
        table, divisor = raised, divisor * math.factorial(degree)
    return Fraction(min(table.values()), divisor), Fraction(max(table.values()), divisor)


@lru_cache(REMEMBERED)
def is_at_least_zero(c: Scalar) -> bool:
    """True only if that is so for all parameters."""
    return all(min(part.terms.values()) > 0 or min(_bernstein(part)) >= 0 for part in _by_scale(c))


def absolute(c: Scalar) -> Scalar:
    """NoLemmas if its sign changes."""
    for own in (c, -c):
        if is_at_least_zero(own):
            return own
    raise NoLemmas("a coefficient changes its sign")


# --- sums of products, and rounding ----------------------------------------------------------------------------------


class Product(NamedTuple):
    """A number, times a monomial, times powers of vanishing factors."""

    size: Fraction
    powers: Powers
    vanishing: Powers = CONSTANT

    @property
    def value(self) -> Scalar:
        factors = ((1 - variable(k)) ** power for k, power in enumerate(self.vanishing) if power)
        return math.prod(factors, start=Scalar({self.powers: self.size}))

    def over(self, other: Product) -> Product | None:
        """The quotient.  None if it would divide by a vanishing factor."""
        vanishing = tuple(map(sub, self.vanishing, other.vanishing))
        powers = tuple(map(sub, self.powers, other.powers))
        return Product(self.size / other.size, powers, vanishing) if min(vanishing) >= 0 else None

    def bounds(self, other: Product) -> bool:
        """Whether the other is at most a constant multiple of this one."""
        quotient = other.over(self)
        return quotient is not None and quotient.powers[:2] == (0, 0) and min(quotient.powers) >= 0


def _at_one(c: Scalar, k: int) -> Scalar:
    return total(Scalar({(*powers[:k], 0, *powers[k + 1 :]): size}) for powers, size in c.terms.items())


def without_vanishing(c: Scalar) -> tuple[Scalar, Powers]:
    """c over all its vanishing factors, and their powers."""
    vanishing = list(CONSTANT)
    for k in SHARES:
        while len({powers[k] for powers in c.terms}) > 1 and not _at_one(c, k):
            c /= 1 - variable(k)
            vanishing[k] += 1
    return c, tuple(vanishing)


def _times_vanishing(products: Iterable[Product], vanishing: Powers) -> list[Product]:
    return [one._replace(vanishing=tuple(map(add, one.vanishing, vanishing))) for one in products]


def _by_order(product: Product) -> tuple[object, ...]:
    return product.powers[0], product.size < 0, sum(map(abs, product.powers[2:])), product.powers


@lru_cache(REMEMBERED)
def summands(c: Scalar) -> tuple[Product, ...]:
    """A short way to write c exactly."""
    if len(parts := _by_scale(c)) > 1:
        return tuple(one for part in parts for one in summands(part))
    rest, vanishing = without_vanishing(c)
    best = sorted((Product(size, powers) for powers, size in rest.terms.items()), key=_by_order)
    is_plain = len(best) <= 2 and best[:1] == [Product(Fraction(1), CONSTANT)]  # such as 1 - delta/2
    for k in SHARES if any(one.size < 0 for one in best) and not is_plain else ():
        at_one = _at_one(rest, k)
        if len((rest - at_one).terms) < len(rest.terms) + len(at_one.terms) or len(best) == 2:
            has_shrunk = len(without_vanishing(rest - at_one)[0].terms) < len(rest.terms) >= len(at_one.terms)
            split = [*summands(at_one), *summands(rest - at_one)] if has_shrunk and at_one != rest else best
            best = min(best, split, key=lambda way: (len(way), sum(one.size < 0 for one in way)))
    return tuple(_times_vanishing(best, vanishing))


def nice(size: Fraction) -> Fraction:
    """The next simple fraction, or whole number with two digits, that is at least a positive number."""
    if size < 1:
        return min(Fraction(1, math.floor(1 / size)), Fraction(math.ceil(4 * size), 4))
    if size < 4:
        return Fraction(math.ceil(2 * size), 2)
    unit = 10 ** max(0, len(str(math.floor(size))) - 2)
    return Fraction(math.ceil(size / unit) * unit)


def _nice_below(size: Fraction) -> Fraction:
    if size >= 1:
        return Fraction(math.floor(size))
    return max(1 / Fraction(math.ceil(nice(1 / size))), Fraction(math.floor(4 * size), 4))


def _monomials_above(c: Scalar) -> list[Product]:
    """Each positive term takes up those that it bounds.  Negative ones that are left are dropped."""
    left, above = dict(c.terms), []
    for powers in sorted(c.terms, key=sum):
        if left.get(powers, 0) > 0:
            group = {other: left.pop(other) for other in list(left) if all(map(le, powers, other))}
            above.append(Product(nice(max(_bernstein(Scalar(group)))), powers))
    return above


def _merged(products: Iterable[Product]) -> list[Product]:
    merged: list[Product] = []
    for one in sorted(products, key=lambda one: sum(one.powers) + sum(one.vanishing)):
        k = next((k for k, known in enumerate(merged) if known.bounds(one)), None)
        if k is None:
            merged.append(one)
        else:
            merged[k] = merged[k]._replace(size=merged[k].size + one.size)
    return [one._replace(size=nice(one.size)) for one in merged]


@lru_cache(REMEMBERED)
def above(c: Scalar, keeps_vanishing: bool = True) -> tuple[Product, ...]:
    """Few positive products with simple numbers, whose sum is at least c."""
    products: list[Product] = []
    for part in _by_scale(c):
        rest, vanishing = without_vanishing(part)
        plain = _monomials_above(rest)
        if keeps_vanishing and min(rest.terms.values()) < 0 and all(one.size > 0 for one in summands(rest)):
            merged = _merged(summands(rest))  # one more product is worth a factor such as 1 - delta
            plain = merged if len(merged) <= len(plain) + 1 else plain
        products += _times_vanishing(plain, vanishing) if keeps_vanishing else plain
    return tuple(products)


def up(c: Scalar, keeps_vanishing: bool = True) -> Scalar:
    """Their sum."""
    return total(one.value for one in above(c, keeps_vanishing))


@lru_cache(REMEMBERED)
def down(c: Scalar) -> Scalar:
    """A positive monomial that is at most c, or 0."""
    for powers, size in sorted(c.terms.items(), key=lambda term: sum(term[0])):
        for divisor in (1, 2, 4, 8) if size > 0 else ():
            below = Scalar({powers: _nice_below(size / divisor)})
            if is_at_least_zero(c - below):
                return below
    return ZERO
