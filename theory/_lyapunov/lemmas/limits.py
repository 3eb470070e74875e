"""The limits on the step size, from the coefficients that must be small.

A *need* says that a product is at most another, such as  24 gamma^3 L^2/delta^2 <= gamma/8.  It has an *order*: here
gamma L must be below a multiple of delta.  An order that follows from one other, or from a geometric mean of two, gets
no limit of its own.  Each limit then gets the least simple divisor with which all needs are met.
"""

import itertools
import math
from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from fractions import Fraction
from functools import lru_cache
from operator import ge, truediv
from typing import NamedTuple

from verify_rates.theory._lyapunov.lemmas.lines import Term
from verify_rates.theory._lyapunov.lemmas.scalars import REMEMBERED, NoLemmas, Powers, Product, nice

MIXTURES = [Fraction(k, 12) for k in (6, 4, 8, 3, 9)]  # the weights of geometric means that are tried
LARGEST_ROOT = 6
PARTS = 4  # of an even share of a budget; an uneven share is a whole number of these
MOST_ORDERS = 8
LARGEST_DIVISOR = 10**9  # it includes that of a tie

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


@lru_cache(REMEMBERED)
def order_of(ratio: Product) -> Order:
    """That with which a product is at most a constant.  It has a positive power of gamma L."""
    return tuple(Fraction(-power, ratio.powers[0]) for power in ratio.powers[2:])


def power_of(order: Order) -> int:
    """The least power of a limit that has no root."""
    return math.lcm(*(exponent.denominator for exponent in order))


@lru_cache(REMEMBERED)
def _mixtures(first: Order, second: Order, needed: Order) -> list[Fraction]:
    """The weights of the first order with which a geometric mean of the two is as strict as needed."""
    rows = list(zip(first, second, needed, strict=True))
    if any(max(a, b) < own for a, b, own in rows):
        return []
    return [w for w in MIXTURES if all(b + w * (a - b) >= own for a, b, own in rows if min(a, b) < own)]


def _ways(orders: Sequence[Order], ratio: Product) -> Iterator[Way]:
    """The ways in which limits of these orders bound a product: by one of them if possible, and else by two."""
    power, needed = Fraction(ratio.powers[0]), order_of(ratio)
    ways = [{k: power} for k, order in enumerate(orders) if all(map(ge, order, needed))]
    for j, k in () if ways else itertools.combinations(range(len(orders)), 2):
        ways += [{j: w * power, k: (1 - w) * power} for w in _mixtures(orders[j], orders[k], needed)]
    return (way for way in ways if _root(orders, way) <= LARGEST_ROOT)


def _root(orders: Sequence[Order], way: Way) -> int:
    return math.lcm(*((exponent / power_of(orders[k])).denominator for k, exponent in way.items()))


class Limits:
    """gamma L is at most the shares to the powers of each order, over its divisor."""

    def __init__(self, needs: Iterable[Need]) -> None:
        largest: dict[Powers, Fraction] = {}
        for size, powers, _ in (need.ratio for need in needs):
            largest[powers] = max(size, largest.get(powers, size))
        ratios = [Product(size, powers) for powers, size in largest.items() if powers[0]]
        if not ratios:
            raise NoLemmas("nothing limits the step size")
        orders = sorted({order_of(ratio) for ratio in ratios}, key=lambda order: (sum(order), order))
        self.orders = [one for one in orders if not any(other != one and all(map(ge, other, one)) for other in orders)]
        if len(self.orders) > MOST_ORDERS or not all(next(_ways(self.orders, ratio), None) for ratio in ratios):
            raise NoLemmas("the step size would need too many limits")
        for order in list(self.orders):
            others = [other for other in self.orders if other != order]
            if all(next(_ways(others, ratio), None) for ratio in ratios):
                self.orders = others
        self.divisors = [Fraction(1)] * len(self.orders)
        for ratio in sorted(ratios, key=self._freedom):
            way = self.way(ratio) or {}
            while not self._is_small(ratio.size, way):
                if max(self.divisors) > LARGEST_DIVISOR:
                    raise NoLemmas("the limit on the step size would have a useless constant")
                least = min(way, key=self.divisors.__getitem__)
                self.divisors[least] = Fraction(math.ceil(nice(self.divisors[least] + 1)))

    def _freedom(self, ratio: Product) -> int:
        """The number of limits that might take this product, with repetitions."""
        return sum(map(len, _ways(self.orders, ratio)))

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

    def rebalanced(self, needs: Sequence[Need]) -> list[Need]:
        """Split each budget anew among the needs that share it, in proportion to what they use under these limits."""
        sharing: dict[tuple[object, ...], list[Need]] = defaultdict(list)
        for need in needs:
            sharing[need.term, need.large.powers, need.large.vanishing].append(need)
        balanced = []
        for group in sharing.values():
            ways = (self.way(need.ratio) or {} for need in group)
            divisors = (math.prod(self.divisors[k] ** e for k, e in way.items()) for way in ways)
            used = [need.small.size / divisor for need, divisor in zip(group, divisors, strict=True)]
            parts = [1] * len(group)
            while sum(parts) < PARTS * len(group):
                loads = list(map(truediv, used, parts))
                parts[loads.index(max(loads))] += 1
            unit = sum((need.large.size for need in group), Fraction(0)) / sum(parts)
            for need, count in zip(group, parts, strict=True):
                balanced.append(need._replace(large=need.large._replace(size=count * unit)))
        return balanced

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
