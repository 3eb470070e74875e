"""The few settings of a plan that stay near the best guarantee, although nobody knows mu and the noise well.

A guarantee is a proved time to the target.  It is found in three *cases*: at the given constants, and at the easier and
the harder ones of ``other_cases``.  ``nearness`` divides each time by the best one of its case.  ``to_try`` starts from
the recommended setting, and adds at most two, each of which is more than 1.1 times as fast as those before in some
case.
"""

from __future__ import annotations

import math
from collections.abc import Mapping, Sequence
from typing import TypeVar

from verify_rates._support.significant_digits import round_to_digits
from verify_rates.theory._planning.forecast import Constants

MAX_SETTINGS = 3
SPREAD = 10  # by this factor mu and sigma2 may be off
DIGITS = 4  # of the constants that are moved
LARGEST_MU = 0.5  # times L, unless the given one is larger
WORTH_A_TRY = 1.1  # a further setting must be faster by this factor, in one case at least

Key = TypeVar("Key")


def other_cases(given: Constants) -> tuple[Constants, Constants]:
    """An easier class and a harder one.  Where there is little noise, the harder one has enough to matter."""
    larger_mu = max(given.mu, min(SPREAD * given.mu, LARGEST_MU * given.L))
    easier = _with_constants(given, larger_mu, given.sigma2 / SPREAD)
    smaller_mu = given.mu / SPREAD
    noticeable = 2 * given.n * given.L * smaller_mu * given.target  # the floor of SGD at 1/L is then the target
    return easier, _with_constants(given, smaller_mu, SPREAD * max(given.sigma2, noticeable))


def _with_constants(given: Constants, mu: float, sigma2: float) -> Constants:
    return given._replace(mu=round_to_digits(mu, DIGITS), sigma2=round_to_digits(sigma2, DIGITS))


def nearness(seconds: Mapping[Key, Sequence[float]]) -> dict[Key, tuple[float, ...]]:
    """Each time over the least one of its case; inf where there is none.

    >>> nearness({"a": [1, 6], "b": [2, 3]})
    {'a': (1.0, 2.0), 'b': (2.0, 1.0)}
    """
    least = [min(case) for case in zip(*seconds.values(), strict=True)]
    return {
        key: tuple(time / best if time < math.inf else math.inf for time, best in zip(times, least, strict=True))
        for key, times in seconds.items()
    }


def to_try(ratios: Mapping[Key, Sequence[float]]) -> list[Key]:
    """The first setting, and then those that mend the worst case that is left.

    >>> to_try({"middle": [3, 1, 2], "short": [1, 2, 9], "long": [8, 2, 1], "alike": [3, 1.05, 2]})
    ['middle', 'short', 'long']
    """
    chosen = list(ratios)[:1]

    def with_it(key: Key) -> list[float]:
        return [min(case) for case in zip(*(ratios[one] for one in (*chosen, key)), strict=True)]

    def helps(key: Key) -> bool:
        so_far = with_it(chosen[0])
        return any(WORTH_A_TRY * new < old for new, old in zip(with_it(key), so_far, strict=True))

    while len(chosen) < MAX_SETTINGS and (left := [key for key in ratios if helps(key)]):
        chosen.append(min(left, key=lambda key: sorted(with_it(key), reverse=True)))
    return chosen
