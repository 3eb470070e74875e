"""The built-in operators as the independent checker knows them.  ``scripts/of_operators.py`` proves these inequalities.

An operator gives u for the argument v; r is the smaller side of v as a matrix, and d the dimension.

    sign, normalise, polar      u maximises <v, u> over the unit ball of the max, the Euclidean or the spectral norm
    on_ball, on_box             the projection on the unit ball, or on [-1, 1]^d
    rescale low 1               the length is moved into [low, 1]
    orthogonalise rows eps      M (M'M + eps I)^(-1/2)
    newton_schulz rows          Muon's five steps
    robust_mean kappa           any shared u with |u - mean v|^2 <= kappa mean |v - mean v|^2
    within kappa c              any shared u with |u - mean v|^2 <= kappa mean |y|^2 + c
    vote                        sign(mean(sign(v)))
    add_noise std               v plus a draw with the mean 0 and the variance d std^2
    running_spread theta        sqrt(theta v^2 + theta (1 - theta) y^2), entry by entry
    adam_quotient eps most      entries with the signs of v, from min(1, |v|/(sqrt(a^2 + z^2) + eps)) up to most
    corrected_quotient eps most     the same with (a^2 + z^2)/|a| in the place of the root
    fading_quotient eps most        the same with the lesser of that and sqrt((a^2 + z^2)/(1 - k^2))
    ones                        1 in every entry

A quotient may have four more numbers, which say what it stands for.  ``squares.py`` derives the first two from these.
"""

from __future__ import annotations

import enum
import math
from collections import defaultdict
from collections.abc import Callable, Iterator, Sequence
from fractions import Fraction
from typing import NamedTuple

from verify_rates.proofs_check.checker import _need

BEND = Fraction(3003, 10000)
CORRECTED_BEND = Fraction(1, 2)
TANGENTS = (*(Fraction(k, 4) for k in range(1, 5)), *(Fraction(1, 2**k) for k in range(3, 7)))  # any in [0, 1] hold
QUINTIC = (Fraction("3.4445"), Fraction("-4.775"), Fraction("2.0315"))
QUINTIC_MOST = Fraction("1.203")
QUINTIC_LEAST = Fraction("0.68")
QUINTIC_LOSS = Fraction("0.00025")
QUINTIC_TINY = Fraction("1e-7")
KEPT, BIAS = Fraction(1, 2), 2  # of a projection with any noise
QUOTIENTS = ("adam_quotient", "corrected_quotient", "fading_quotient")
ROOT_SCALE = 10**20  # a root is rounded up to a multiple of its inverse

Number = int | Fraction
Vector = tuple[dict[int, Fraction], ...]  # its mean and its deviation
Term = tuple[Number, Vector, Vector]
Inequality = tuple[Number, list[Term]]  # the constant plus the products is at least 0


def linear(*terms: tuple[Number, Vector]) -> Vector:
    """A linear combination."""
    sides: tuple[dict[int, Fraction], ...] = (defaultdict(Fraction), defaultdict(Fraction))
    for factor, v in terms:
        for total, side in zip(sides, v, strict=True):
            for k, c in side.items():
                total[k] += factor * c
    return tuple({k: c for k, c in side.items() if c} for side in sides)


def less(u: Vector, v: Vector) -> Vector:
    """The difference."""
    return linear((1, u), (-1, v))


class Slots(NamedTuple):
    """The vectors of a call.  ``best`` is the result of the maximiser with which it is compared."""

    arguments: Sequence[Vector]
    u: Vector
    hidden: Sequence[Vector] = ()
    best: Vector = ({}, {})

    @property
    def v(self) -> Vector:
        return self.arguments[0]


def _none(*_: Slots) -> list[Inequality]:
    return []


class Known(NamedTuple):
    """An operator with its numbers.

    Attributes
    ----------
    compared : the name and the numbers of a maximiser, and its argument.
    mean : if it draws, the factors of the argument's mean and deviation in the result's mean.
    centred : its unknown is the difference from the mean of the argument.
    ball : a norm with the number of rows, and a bound on the result in it.
    varies : each call may be another function, so no two calls share their result.
    """

    each: Callable[[Slots], list[Inequality]]
    pair: Callable[[Slots, Slots], list[Inequality]] = _none
    arguments: int = 1
    hidden: int = 0
    compared: Callable[[Slots], tuple[tuple[str | Number, ...], Vector]] | None = None
    repeats: bool = True
    pools: bool = False
    mean: tuple[Number, Number] | None = None
    ball: tuple[tuple[str, Number], Number] | None = None
    clips: bool = False
    centred: bool = False
    varies: bool = False


def _at_most(limit: Number, *vectors: Vector) -> Inequality:
    return limit, [(-1, v, v) for v in vectors]


def _maximiser(radius2: Number, softness: int = 0, norm: tuple[str, Number] | None = None) -> Known:
    def normal(a: Slots) -> Vector:
        return linear((1, a.v), (-softness, a.u))

    return Known(
        each=lambda a: [_at_most(radius2, a.u), (0, [(1, normal(a), a.u)])],
        pair=lambda a, b: [(0, [(1, normal(a), a.u), (side, normal(a), b.u)]) for side in (-1, 1)],
        ball=(norm, 1) if norm else None,
        clips=bool(softness),
    )


def with_noise(u: Vector, centre: Vector, image: Vector, variance: Fraction) -> Iterator[Inequality]:
    """Of a projection, on average: u is that of the centre plus a noise, and the image that of the centre."""
    for cut in (Fraction(k, 8) for k in range(1, 8)):
        bias = variance / (4 * (1 - cut))
        if (share := cut - bias) > 0:
            yield bias**2 / (4 * (1 - share)), [(1, centre, u), (-share, centre, image)]


def with_any_noise(u: Vector, centre: Vector, image: Vector, variance: Fraction) -> Inequality:
    """The same for every variance.  Its products do not depend on that."""
    return BIAS * variance * variance, [(1, centre, u), (-KEPT, centre, image)]


def _rescale(_: Callable[[], int], low: Fraction, high: Fraction) -> Known:
    _need(0 < low < high, "rescale needs 0 < low < high")

    def each(a: Slots) -> list[Inequality]:
        (z,) = a.hidden
        above_z: list[Inequality] = [(0, [(1, v, a.u), (-1, z, z)]) for v in (a.u, a.v)]
        return [_at_most(high**2 - low**2, z), (low**2, [(1, z, z), (-1, a.u, a.u)]), *above_z]

    def pair(a: Slots, b: Slots) -> list[Inequality]:
        (z,), (y,) = a.hidden, b.hidden
        return [(0, [(2, a.v, a.u), (2 * side, a.v, b.u), (-1, z, z), (1, y, y)]) for side in (-1, 1)]

    return Known(each, pair, hidden=1)


def _rank(d: int, rows: Fraction) -> Fraction:
    _need(rows >= 1 and rows.denominator == 1 and d % rows == 0, "the rows of a matrix must divide the dimension")
    return min(rows, d / rows)


def _near_polar(rows: Fraction, most: Number, rank: Fraction, share: Number, slack: Number) -> Known:
    """Its singular values are at most ``most``, and ``<v, u>`` is at least a share of the nuclear norm less a slack."""

    def each(a: Slots) -> list[Inequality]:
        aligned: Term = (1, a.v, a.u)
        return [_at_most(most**2 * rank, a.u), (0, [aligned]), (slack, [aligned, (-share, a.v, a.best)])]

    return Known(each, compared=lambda a: (("polar", rows), a.v), ball=(("spectral", rows), most))


def _orthogonalise(d: Callable[[], int], rows: Fraction, eps: Fraction) -> Known:
    _need(eps > 0, "orthogonalise needs a positive eps")
    root = Fraction(math.isqrt(math.ceil(eps * ROOT_SCALE**2) - 1) + 1, ROOT_SCALE)
    rank = _rank(d(), rows)
    return _near_polar(rows, 1, rank, 1, BEND * rank * root)


def _newton_schulz(d: Callable[[], int], rows: Fraction) -> Known:
    rank = _rank(d(), rows)
    loss = QUINTIC_LOSS * rank
    return _near_polar(rows, QUINTIC_MOST, rank, QUINTIC_LEAST - loss, loss * QUINTIC_TINY)


def _within_spread(kappa: Number, v: Vector, error: Vector) -> Inequality:
    spread: Vector = ({}, v[1])
    return 0, [(kappa, spread, spread), (-1, error, error)]


def _robust_mean(_: Callable[[], int], kappa: Fraction) -> Known:
    _need(kappa >= 0, "kappa is negative")

    def each(a: Slots) -> list[Inequality]:
        return [_within_spread(kappa, a.v, less(a.u, (a.v[0], {})))]

    return Known(each, repeats=False, pools=True, centred=True)


def _vote(d: Callable[[], int]) -> Known:
    def median(a: Slots) -> Vector:
        return linear((1, (a.v[0], {})), (1, a.hidden[0]))

    def each(a: Slots) -> list[Inequality]:
        return [_at_most(d(), a.u), _within_spread(1, a.v, a.hidden[0]), (0, [(1, median(a), less(a.u, a.best))])]

    return Known(each, hidden=1, compared=lambda a: (("sign",), median(a)), pools=True, ball=(("max", 0), 1))


def _running_spread(_: Callable[[], int], theta: Fraction) -> Known:
    _need(0 < theta < 1, "theta lies between 0 and 1")

    def each(a: Slots) -> list[Inequality]:
        z, y = a.arguments
        return [(0, [(theta, z, z), (theta * (1 - theta), y, y), (-1, a.u, a.u)])]

    return Known(each, arguments=2)


def _quotient(
    d: int, eps: Fraction, most: Fraction, *written: Fraction, is_corrected: bool, fades: bool = False
) -> Known:
    _need(eps >= 0 and most >= 1, "a quotient needs eps >= 0 and most >= 1")

    def each(a: Slots) -> list[Inequality]:
        m, mean, z = a.arguments[:3]
        of_lag, of_z, *of_both = a.hidden[:4]
        early = a.hidden[4:]  # |k| times the signs of the lag and of z
        lag = less(mean, m)
        bend = CORRECTED_BEND if is_corrected else BEND
        aligned: Inequality = (0, [(1, m, a.u)])
        inequalities = [_at_most(d * most**2, a.u), aligned, _at_most(d, of_lag), _at_most(d, of_z)]
        inequalities.append((d * eps, [(1, m, less(a.u, a.best)), (bend, of_z, z), (1, of_lag, lag)]))
        if not of_both:
            return inequalities
        inequalities.append(_at_most(d, *of_both))
        for t in TANGENTS:
            errors: list[Term] = [(t * t, of_both[0], lag), (t * t, of_both[1], z)]
            errors += zip((1, bend), early, (lag, z), strict=False)
            inequalities.append((t * t * d * eps, [(1, m, a.u), (t * t - 2 * t, m, a.best), *errors]))
        return inequalities + [(0, [(1, a.arguments[3], a.arguments[3]), (-1, v, v)]) for v in early]

    hidden = 6 if fades else 2 if is_corrected else 4
    known = Known(each, arguments=3 + fades, hidden=hidden, compared=lambda a: (("sign",), a.v))
    return known._replace(ball=(("max", 0), most), varies=bool(written))


# Each gets a function that gives the dimension, and then the operator's numbers.
BUILT_IN: dict[str, Callable[..., Known]] = {
    "sign": lambda d: _maximiser(d(), norm=("max", 0)),
    "normalise": lambda d: _maximiser(1),
    "polar": lambda d, rows: _maximiser(_rank(d(), rows), norm=("spectral", rows)),
    "on_ball": lambda d: _maximiser(1, softness=1),
    "on_box": lambda d: _maximiser(d(), softness=1, norm=("max", 0)),
    "rescale": _rescale,
    "orthogonalise": _orthogonalise,
    "newton_schulz": _newton_schulz,
    "robust_mean": _robust_mean,
    "vote": _vote,
    "add_noise": lambda d, std: Known(lambda a: [_at_most(d() * std**2, less(a.u, a.v))], mean=(1, 1)),
    "running_spread": _running_spread,
    "adam_quotient": lambda d, *numbers: _quotient(d(), *numbers, is_corrected=False),
    "corrected_quotient": lambda d, *numbers: _quotient(d(), *numbers, is_corrected=True),
    "fading_quotient": lambda d, *numbers: _quotient(d(), *numbers, is_corrected=True, fades=True),
    "ones": lambda d: Known(lambda a: [_at_most(d(), a.u)]),
}


class Grows(enum.Enum):
    """What a positive multiple of the argument does to the result."""

    NEVER = enum.auto()  # nothing
    ALIKE = enum.auto()  # it gives that multiple
    UP_TO_1 = enum.auto()  # no rule holds, so the argument must have no unit


# Those of theorems for all parameters.  But for polar, their products do not depend on d, and each constant is at most
# d times that of d = 1.
IN_LETTERS = {
    "sign": Grows.NEVER,
    "normalise": Grows.NEVER,
    "vote": Grows.NEVER,
    "polar": Grows.NEVER,
    "on_ball": Grows.UP_TO_1,
    "on_box": Grows.UP_TO_1,
    "robust_mean": Grows.ALIKE,
}


def growth_of(name: object) -> Grows:
    """Refused for an operator that no theorem may have."""
    _need(name in IN_LETTERS, f"with parameters, an operator is one of {', '.join(IN_LETTERS)}")
    return IN_LETTERS[str(name)]
