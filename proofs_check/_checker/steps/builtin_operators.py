"""The built-in operators as the independent checker knows them.  ``scripts/of_operators.py`` proves these inequalities.

An operator gives u for the argument v; r is the smaller side of v as a matrix, and d the dimension.

    sign, normalise, polar      u maximises <v, u> over the unit ball of the max, the Euclidean or the spectral norm
    on_ball, on_box             the projection on the unit ball, or on [-1, 1]^d
    rescale low 1               the length is moved into [low, 1]
    orthogonalise rows eps      M (M'M + eps I)^(-1/2)
    newton_schulz rows          Muon's five steps
    robust_mean kappa           any shared u with |u - mean v|^2 <= kappa mean |v - mean v|^2
    share                       every entry of v times any number in [0, 1]
    norm_threshold c            any u with |u - v|^2 <= c, such as v if |v|^2 >= c, and else 0
    vote                        sign(mean(sign(v)))
    add_noise std               v plus a draw with the mean 0 and the variance d std^2
    running_spread theta        sqrt(theta v^2 + theta (1 - theta) y^2), entry by entry
    adam_quotient eps most      entries with the signs of v, from min(1, |v|/(sqrt(a^2 + z^2) + eps)) up to most
    corrected_quotient eps most     the same with (a^2 + z^2)/|a| in the place of the root
    fading_quotient eps most        the same with the lesser of that and sqrt((a^2 + z^2)/(1 - k^2))
    ones                        1 in every entry

A quotient may have four more numbers, which say what it stands for.
``adam_quotient.py`` derives the first two from these.
"""

import enum
import math
from collections.abc import Callable, Iterator, Sequence
from fractions import Fraction
from typing import NamedTuple

from verify_rates.proofs_check._checker.algebra.vectors import ZERO, Number, Vector, added, deviation_of, mean_of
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

Term = tuple[Number, Vector, Vector]
Inequality = tuple[Number, list[Term]]  # the constant plus the products is at least 0


def less(u: Vector, v: Vector) -> Vector:
    """u - v."""
    return added((1, u), (-1, v))


class Slots(NamedTuple):
    """The vectors of a call.  ``best`` is the result of the maximiser with which it is compared."""

    arguments: Sequence[Vector]
    u: Vector
    hidden: Sequence[Vector] = ()
    best: Vector = ZERO

    @property
    def v(self) -> Vector:
        """The first argument."""
        return self.arguments[0]


def _none(*_: Slots) -> list[Inequality]:
    return []


class Known(NamedTuple):
    """An operator with its numbers.

    Attributes
    ----------
    each, pair : its inequalities for one use, and for two.  A proof names them by their numbers in these lists.
    hidden : the number of further vectors that exist for each use, and that the inequalities speak of.
    repeats : equal arguments give equal results.
    pools : all workers get one result.
    clips : it is a projection, so :func:`with_noise` holds for it.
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
    """The sum of the squares of these vectors is at most the limit."""
    return limit, [(-1, v, v) for v in vectors]


def _not_negative(*terms: Term) -> Inequality:
    """The sum of the products ``c <u, v>`` is at least 0."""
    return 0, list(terms)


def _maximiser(radius2: Number, softness: int = 0, norm: tuple[str, Number] | None = None) -> Known:
    """u maximises ``<v, u> - softness |u|^2/2`` over a symmetric convex set, in which ``|u|^2 <= radius2``.

    With the softness 1, u is the projection of v.  In both cases ``v - softness u`` is normal to the set at u.  The set
    holds 0, the result u' of any other use, and -u'.  So

        0 <= <v - softness u, u>,    0 <= <v - softness u, u - u'>,    0 <= <v - softness u, u + u'>.
    """

    def normal(a: Slots) -> Vector:
        return added((1, a.v), (-softness, a.u))

    def each(a: Slots) -> list[Inequality]:
        return [_at_most(radius2, a.u), _not_negative((1, normal(a), a.u))]

    def pair(a: Slots, b: Slots) -> list[Inequality]:
        return [_not_negative((1, normal(a), a.u), (sign, normal(a), b.u)) for sign in (-1, 1)]

    return Known(each, pair, ball=(norm, 1) if norm else None, clips=bool(softness))


def with_noise(u: Vector, centre: Vector, image: Vector, variance: Fraction) -> Iterator[Inequality]:
    """``share <c, P(c)> <= <c, P(c + noise)> + bias^2/(4 (1 - share))``, on average over a noise with the mean 0.

    P is a projection, u is P(c + noise), and the image is P(c).  Each cut in (0, 1) gives one such inequality, with
    ``bias = variance/(4 (1 - cut))`` and ``share = cut - bias``, if that is positive.
    """
    for cut in (Fraction(k, 8) for k in range(1, 8)):
        bias = variance / (4 * (1 - cut))
        share = cut - bias
        if share > 0:
            yield bias**2 / (4 * (1 - share)), [(1, centre, u), (-share, centre, image)]


def with_any_noise(u: Vector, centre: Vector, image: Vector, variance: Fraction) -> Inequality:
    """``<c, P(c)>/2 <= <c, P(c + noise)> + 2 variance^2``.  It holds for every variance."""
    return BIAS * variance * variance, [(1, centre, u), (-KEPT, centre, image)]


def _rescale(_: Callable[[], int], low: Fraction, high: Fraction) -> Known:
    """u has the direction of v, and its length moved into [low, high].  A hidden z has ``|z|^2 = |u|^2 - low^2``.

    For one use, |z|^2 is at most ``high^2 - low^2``, ``|u|^2`` and ``<v, u>``.  For two uses,

        2 <v, u'> - |z'|^2 <= 2 <v, u> - |z|^2,    and the same with -u'.
    """
    _need(0 < low < high, "rescale needs 0 < low < high")

    def each(a: Slots) -> list[Inequality]:
        (z,) = a.hidden
        return [
            _at_most(high**2 - low**2, z),
            (low**2, [(1, z, z), (-1, a.u, a.u)]),
            _not_negative((1, a.u, a.u), (-1, z, z)),
            _not_negative((1, a.v, a.u), (-1, z, z)),
        ]

    def pair(a: Slots, b: Slots) -> list[Inequality]:
        (z,), (other_z,) = a.hidden, b.hidden
        hidden: list[Term] = [(-1, z, z), (1, other_z, other_z)]
        return [_not_negative((2, a.v, a.u), (2 * sign, a.v, b.u), *hidden) for sign in (-1, 1)]

    return Known(each, pair, hidden=1)


def _rank(d: int, rows: Fraction) -> Fraction:
    """The smaller side of a matrix with d entries."""
    _need(rows >= 1 and rows.denominator == 1 and d % rows == 0, "the rows of a matrix must divide the dimension")
    return min(rows, d / rows)


def _near_polar(rows: Fraction, most: Number, rank: Fraction, share: Number, slack: Number) -> Known:
    """u has the singular vectors of v, and singular values from 0 to ``most``.  With the polar factor P of v,

    |u|^2 <= most^2 rank,    0 <= <v, u>,    share <v, P> <= <v, u> + slack.
    """

    def each(a: Slots) -> list[Inequality]:
        aligned: Term = (1, a.v, a.u)
        return [
            _at_most(most**2 * rank, a.u),
            _not_negative(aligned),
            (slack, [aligned, (-share, a.v, a.best)]),
        ]

    return Known(each, compared=lambda a: (("polar", rows), a.v), ball=(("spectral", rows), most))


def _orthogonalise(d: Callable[[], int], rows: Fraction, eps: Fraction) -> Known:
    """A singular value s becomes ``s/sqrt(s^2 + eps)``.  So it loses at most ``BEND sqrt(eps)`` of ``<v, P>``."""
    _need(eps > 0, "orthogonalise needs a positive eps")
    scaled_root = math.isqrt(math.ceil(eps * ROOT_SCALE**2) - 1) + 1  # rounded up
    rank = _rank(d(), rows)
    return _near_polar(rows, 1, rank, 1, BEND * rank * Fraction(scaled_root, ROOT_SCALE))


def _newton_schulz(d: Callable[[], int], rows: Fraction) -> Known:
    """Five quintic steps take every singular value that is not tiny into [QUINTIC_LEAST, QUINTIC_MOST]."""
    rank = _rank(d(), rows)
    loss = QUINTIC_LOSS * rank
    return _near_polar(rows, QUINTIC_MOST, rank, QUINTIC_LEAST - loss, loss * QUINTIC_TINY)


def _within_spread(kappa: Number, v: Vector, error: Vector) -> Inequality:
    """``|error|^2 <= kappa |deviation of v|^2``."""
    spread = deviation_of(v)
    return _not_negative((kappa, spread, spread), (-1, error, error))


def _robust_mean(_: Callable[[], int], kappa: Fraction) -> Known:
    """u is any shared vector with ``|u - mean v|^2 <= kappa |deviation of v|^2``.  An attacker picks it."""
    _need(kappa >= 0, "kappa is negative")

    def each(a: Slots) -> list[Inequality]:
        return [_within_spread(kappa, a.v, less(a.u, mean_of(a.v)))]

    return Known(each, repeats=False, pools=True, centred=True)


def _share(_: Callable[[], int]) -> Known:
    """Each entry of u is c v for a c in [0, 1] that an attacker picks.  So ``<u, v - u> = sum c (1 - c) v^2 >= 0``."""
    return Known(lambda a: [_not_negative((1, a.u, less(a.v, a.u)))], repeats=False)


def _vote(d: Callable[[], int]) -> Known:
    """The majority of the signs is the sign of a median m of the workers' vectors, entry by entry.

    The hidden vector is ``m - mean v``.  A median lies within one standard deviation of the mean.  So

        |u|^2 <= d,    |m - mean v|^2 <= |deviation of v|^2,    <m, sign(m)> <= <m, u>.
    """

    def median(a: Slots) -> Vector:
        return added((1, mean_of(a.v)), (1, a.hidden[0]))

    def each(a: Slots) -> list[Inequality]:
        return [
            _at_most(d(), a.u),
            _within_spread(1, a.v, a.hidden[0]),
            _not_negative((1, median(a), less(a.u, a.best))),
        ]

    return Known(each, hidden=1, compared=lambda a: (("sign",), median(a)), pools=True, ball=(("max", 0), 1))


def _norm_threshold(_: Callable[[], int], c: Fraction) -> Known:
    """``|u - v|^2 <= c``."""
    _need(c >= 0, "a threshold is not negative")
    return Known(lambda a: [_at_most(c, less(a.u, a.v))], repeats=False)


def _add_noise(d: Callable[[], int], std: Fraction) -> Known:
    """u - v is a draw with the mean 0, and ``|u - v|^2 <= d std^2``."""
    return Known(lambda a: [_at_most(d() * std**2, less(a.u, a.v))], mean=(1, 1))


def _running_spread(_: Callable[[], int], theta: Fraction) -> Known:
    """For the arguments z and y, ``|u|^2 <= theta |z|^2 + theta (1 - theta) |y|^2``."""
    _need(0 < theta < 1, "theta lies between 0 and 1")

    def each(a: Slots) -> list[Inequality]:
        z, y = a.arguments
        return [_not_negative((theta, z, z), (theta * (1 - theta), y, y), (-1, a.u, a.u))]

    return Known(each, arguments=2)


def _quotient(
    d: int, eps: Fraction, most: Fraction, *written: Fraction, is_corrected: bool, fades: bool = False
) -> Known:
    """Adam's quotient u of the momentum m, the running mean a and the running spread z.  Write s for sign(m).

    Its entries have the signs of m, and are at most ``most``.  They fall short of 1 only as far as the denominator
    exceeds |m|, which the *lag* a - m, the spread and eps bound:

        |u|^2 <= d most^2,    0 <= <m, u>,    <m, s> <= <m, u> + |lag|_1 + bend |z|_1 + d eps.

    The first two hidden vectors are the signs of the lag and of z, which turn the 1-norms into products.
    The next two are the direction of (lag, z) in each entry.  With it, each tangent t gives

        (2 t - t^2) <m, s> <= <m, u> + t^2 (|(lag, z)|_1 + d eps).

    A fading quotient has the clock k as its fourth argument, and its tangents have the further term
    ``|k| (|lag|_1 + bend |z|_1)``.  Its last two hidden vectors are |k| times the first two.
    """
    _need(eps >= 0 and most >= 1, "a quotient needs eps >= 0 and most >= 1")
    bend = CORRECTED_BEND if is_corrected else BEND

    def tangents(a: Slots) -> Iterator[Inequality]:
        m, mean, z = a.arguments[:3]
        lag = less(mean, m)
        along_lag, along_z, *early = a.hidden[2:]
        yield _at_most(d, along_lag, along_z)
        for t in TANGENTS:
            errors: list[Term] = [(t * t, along_lag, lag), (t * t, along_z, z)]
            errors += zip((1, bend), early, (lag, z), strict=False)
            yield t * t * d * eps, [(1, m, a.u), (t * t - 2 * t, m, a.best), *errors]
        for v in early:
            clock = a.arguments[3]
            yield _not_negative((1, clock, clock), (-1, v, v))

    def each(a: Slots) -> list[Inequality]:
        m, mean, z = a.arguments[:3]
        sign_of_lag, sign_of_z, *more = a.hidden
        shortfall: list[Term] = [(1, m, less(a.u, a.best)), (bend, sign_of_z, z), (1, sign_of_lag, less(mean, m))]
        inequalities = [
            _at_most(d * most**2, a.u),
            _not_negative((1, m, a.u)),
            _at_most(d, sign_of_lag),
            _at_most(d, sign_of_z),
            (d * eps, shortfall),
        ]
        return [*inequalities, *tangents(a)] if more else inequalities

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
    "share": _share,
    "norm_threshold": _norm_threshold,
    "vote": _vote,
    "add_noise": _add_noise,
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
    "share": Grows.ALIKE,
}


def growth_of(name: object) -> Grows:
    """How the operator scales.  Refused for one that no theorem may have."""
    _need(name in IN_LETTERS, f"with parameters, an operator is one of {', '.join(IN_LETTERS)}")
    return IN_LETTERS[str(name)]
