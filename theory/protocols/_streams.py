"""Streams, ring collectives and sums of maxima for the cost models.
They work exactly with Fractions and with SymPy symbols.
"""

import itertools
import math
from collections.abc import Callable, Iterable, Iterator, Mapping
from typing import Any

import numpy as np
import sympy as sp

from verify_rates._support.lazy_imports import later
from verify_rates.errors import UsageError, nearest
from verify_rates.theory.protocols._messages import RankClocks, carry

with later():
    from verify_rates.theory._timeline.formulas import undominated


def fifo(jobs: Iterable[tuple[Any, Any]], join: Callable[..., Any] = max, start: Any = 0) -> list[Any]:
    """Return the end time of each job.  One stream runs the jobs in the given order.

    Parameters
    ----------
    jobs : pairs (ready, duration), in the same unit of time.
    join : the maximum; ``sympy.Max`` for symbols.

    >>> fifo([(0, 3), (1, 1), (9, 2)])
    [3, 4, 11]
    """
    ends, now = [], start
    for ready, duration in jobs:
        now = join(now, ready) + duration
        ends.append(now)
    return ends


def affine(base: Any, slope: Any) -> Callable[[Any], Any]:
    """The cost ``base + slope*x`` of x bytes: seconds to start up and seconds per byte.

    >>> affine(1, 2)(3)
    7
    """
    return lambda x: base + slope * x


def ring_all_reduce(
    n: int, size: Any, seconds_per_byte: Any, lat: Any = 0, add: Callable[[Any], Any] | None = None
) -> RankClocks:
    """Simulate a ring all-reduce of ``size`` bytes.  The first n-1 steps add, and the next n-1 steps only copy.

    Parameters
    ----------
    n : workers.
    size : bytes of the vector; every message carries ``size/n``.
    seconds_per_byte : 1/bw of every link.
    lat : seconds per message.
    add : seconds to add a message of that many bytes (by default nothing).

    >>> ring_all_reduce(4, 8, 1).seconds
    12
    """
    net = RankClocks(n, lat, seconds_per_byte, add or (lambda words: 0))
    carry(net, "ring", [[0] * n] * n, lambda values: size // n if isinstance(size, int) and size % n == 0 else size / n)
    return net


def ring_all_gather(n: int, size: Any, seconds_per_byte: Any, lat: Any = 0) -> RankClocks:
    """Simulate a ring all-gather.  Each worker contributes one message of ``size`` bytes.

    >>> ring_all_gather(4, 2, 1).seconds
    6
    """
    net = RankClocks(n, lat, seconds_per_byte)
    carry(net, "ring_all_gather", [[0] * n] * n, lambda values: size)
    return net


def cuts(count: int, groups: int) -> Iterator[tuple[int, ...]]:
    """All ways to cut a row of ``count`` items into ``groups`` consecutive groups,
    as the positions after which it is cut.

    >>> list(cuts(3, 2))
    [(1,), (2,)]
    """
    return itertools.combinations(range(1, count), groups - 1)


def same_maximum(left: Any, right: Any) -> bool:
    """Whether two SymPy expressions of sums and maxima, in non-negative letters, are the same function.

    The answer True is a proof.  Linear programs remove each term that never exceeds another term or
    a mixture of others.
    The remaining terms of both expressions must be equal.
    """
    return _reduced(left) == _reduced(right)


def _reduced(expr: Any) -> set[Any]:
    terms = sorted({sp.expand(t) for t in _terms(expr)}, key=str)
    if len(terms) == 1:
        return set(terms)
    monomials = sorted({m for t in terms for m in t.as_coefficients_dict()}, key=str)
    rows = np.array([[float(t.as_coefficients_dict().get(m, 0)) for m in monomials] for t in terms])
    return {terms[i] for i in undominated(rows)}


def _terms(expr: Any) -> list[Any]:
    """Write an expression as a maximum of linear forms, and return these forms."""
    if isinstance(expr, sp.Max):
        return [t for a in expr.args for t in _terms(a)]
    if isinstance(expr, sp.Add) and expr.has(sp.Max):
        return [sum(parts) for parts in itertools.product(*map(_terms, expr.args))]
    if isinstance(expr, sp.Mul) and expr.has(sp.Max):
        factor, rest = expr.as_coeff_Mul()
        if not factor.is_positive or not isinstance(rest, (sp.Max, sp.Add)):
            raise UsageError(f"{expr} is not a sum of maxima.")
        return [factor * t for t in _terms(rest)]
    return [sp.sympify(expr)]


def positive(value: Any, name: str, *, zero: bool = False) -> Any:
    """Return the number if it is finite and positive, or raise UsageError.  ``zero`` also allows 0."""
    if (
        isinstance(value, bool)
        or not hasattr(value, "__float__")
        or not math.isfinite(value)
        or value < 0
        or (value == 0 and not zero)
    ):
        raise UsageError(f"{name} must be {'at least 0' if zero else 'positive'} and finite, not {value!r}.")
    return value


def choose(value: str, known: Mapping[str, Any], what: str) -> Any:
    """Return the entry of that name.  An unknown name raises UsageError with the nearest names."""
    if value not in known:
        raise nearest(str(value), known, what)
    return known[value]
