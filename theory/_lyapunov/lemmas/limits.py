"""The limits on the step size, from the coefficients that must be small.

A *need* says that a product is at most another, such as  24 gamma^3 L^2/delta^2 <= gamma/8.  It has an *order*: here
gamma L must be below a multiple of delta.  An order that follows from one other, or from a geometric mean of two, gets
no limit of its own.  Each limit then gets the least simple divisor with which all needs are met.
"""

from __future__ import annotations

import itertools
import math
from collections.abc import Iterable, Iterator, Sequence
from fractions import Fraction
from typing import NamedTuple

from verify_rates.theory._lyapunov.lemmas.lines import Term
from verify_rates.theory._lyapunov.lemmas.scalars import NoLemmas, Product, nice

MIXTURES = [Fraction(k, 12) for k in (6, 4, 8, 3, 9)]  # the weights of geometric means that are tried
LARGEST_ROOT = 6

Order = tuple[Fraction, ...]  # gamma L is at most the shares to these powers
Way = dict[int, Fraction]  # by the limits, the power of gamma that each takes


class Need(NamedTuple):
    """small <= large, for the coefficients of a term."""

    term: Term
    small: Product
    large: Product

    @property
    def ratio(self) -> Product:
        ratio = self.small.over(self.large)
        assert ratio is not None
        return ratio


def order_of(ratio: Product) -> Order:
    """That with which a product is at most a constant.  It has a positive power of gamma L."""
    return tuple(Fraction(-power, ratio.powers[0]) for power in ratio.powers[2:])


def power_of(order: Order) -> int:
    """The least power of a limit that has no root."""
    return math.lcm(*(exponent.denominator for exponent in order))


def _ways(orders: Sequence[Order], ratio: Product) -> Iterator[Way]:
    """The ways in which limits of these orders bound a product."""
    power, needed = ratio.powers[0], order_of(ratio)
    singles = ({k: Fraction(1)} for k in range(len(orders)))
    pairs = ({j: w, k: 1 - w} for j, k in itertools.combinations(range(len(orders)), 2) for w in MIXTURES)
    for mixture in itertools.chain(singles, pairs):
        means = (sum(w * orders[k][share] for k, w in mixture.items()) for share in range(len(needed)))
        way = {k: w * power for k, w in mixture.items()}
        if all(mean >= own for mean, own in zip(means, needed, strict=True)) and _root(orders, way) <= LARGEST_ROOT:
            yield way


def _root(orders: Sequence[Order], way: Way) -> int:
    return math.lcm(*((exponent / power_of(orders[k])).denominator for k, exponent in way.items()))


class Limits:
    """gamma L is at most the shares to the powers of each order, over its divisor."""

    def __init__(self, needs: Iterable[Need]) -> None:
        ratios = [need.ratio for need in needs if need.ratio.powers[0]]
        if not ratios:
            raise NoLemmas("nothing limits the step size")
        self.orders = sorted({order_of(ratio) for ratio in ratios}, key=lambda order: (sum(order), order))
        for order in list(self.orders):
            others = [other for other in self.orders if other != order]
            if all(next(_ways(others, ratio), None) for ratio in ratios):
                self.orders = others
        self.divisors = [Fraction(1)] * len(self.orders)
        for ratio in sorted(ratios, key=lambda ratio: len(list(_ways(self.orders, ratio)))):
            way = self.way(ratio) or {}
            while not self._is_small(ratio.size, way):
                least = min(way, key=self.divisors.__getitem__)
                self.divisors[least] = Fraction(math.ceil(nice(self.divisors[least] + 1)))

    def _is_small(self, size: Fraction, way: Way) -> bool:
        root = math.lcm(*(exponent.denominator for exponent in way.values()))
        return size**root <= math.prod(self.divisors[k] ** int(exponent * root) for k, exponent in way.items())

    def way(self, ratio: Product) -> Way | None:
        """The best one, or None if the limits do not bound this product."""
        ways = _ways(self.orders, ratio)
        return max(
            ways, key=lambda way: (-len(way), math.prod(self.divisors[k] ** e for k, e in way.items())), default=None
        )

    def largest(self, ratio: Product) -> Fraction | None:
        """A simple number that bounds this product, or None."""
        if (way := self.way(ratio)) is None:
            return None
        size = nice(ratio.size / Fraction(math.floor(math.prod(self.divisors[k] ** e for k, e in way.items()))))
        return size if self._is_small(ratio.size / size, way) else 2 * size

    def written(self, ratio: Product) -> list[int]:
        """The root and the exponents with which the checker sees that a product is at most 1."""
        way = (self.way(ratio) if ratio.powers[0] else None) or {}
        root = _root(self.orders, way)
        return [root, *(int(way.get(k, 0) * root / power_of(order)) for k, order in enumerate(self.orders))]

    def products(self) -> list[tuple[int, Product]]:
        """Each limit as a power of gamma, and what bounds it."""
        products = []
        for order, divisor in zip(self.orders, self.divisors, strict=True):
            power = power_of(order)
            products.append((power, Product(divisor**-power, (0, -power, *(int(e * power) for e in order)))))
        return products

    @property
    def strictness(self) -> tuple[Fraction, Fraction, Fraction]:
        """Smaller is better: the orders first, and then the divisors."""
        sizes = [sum((max(e, e / 2) for e in order), Fraction(0)) for order in self.orders]
        return max(sizes), sum(sizes, Fraction(0)), max(self.divisors)
