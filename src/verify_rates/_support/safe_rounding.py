"""Numbers rounded in the direction that keeps a bound valid.

``u`` is half the spacing of floats at 1, and ``gamma_k = k u / (1 - k u)`` bounds the relative error of k roundings in
any order (Higham, Accuracy and Stability of Numerical Algorithms, 2002, chapter 3).
"""

import math

U = 2.0**-53


def gamma(k: float) -> float:
    """``k u / (1 - k u)``, rounded up: the relative error that k roundings can make."""
    return up(k * U / (1 - k * U))


def up(x: float, roundings: int = 1) -> float:
    """A float that is at least the exact value of which ``x`` is a result after so many roundings.

    >>> up(1.0) > 1.0
    True
    """
    for _ in range(roundings):
        x = math.nextafter(x, math.inf)
    return float(x)


def down(x: float, roundings: int = 1) -> float:
    """The mirror of :func:`up`."""
    return -up(-x, roundings)


def size_of_terms(L: float, value: float) -> float:
    """Estimate the terms of a gradient, whose rounding errors stay where they cancel; 0 if a number is unknown.

    A nonnegative, L-smooth loss l has ``||grad l||^2 <= 2 L l``.

    >>> size_of_terms(2.0, 9.0), size_of_terms(math.inf, 9.0)
    (6.0, 0.0)
    """
    size = math.sqrt(abs(2 * L * value))
    return size if math.isfinite(size) else 0.0
