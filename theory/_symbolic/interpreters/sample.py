"""A sample of the workers as a random linear map on unknown vectors.  Worst cases and rates both read it so.

Worker i takes part if b_i is 1.  Then ``b_i v_i = p v_i + (Z v)_i``.  For every outcome Z is symmetric, and
``Z^2 = p(1 - p) + (1 - 2p) Z``.  Among m of n workers, two have the covariance ``-p(1 - p)/(n - 1)``.
"""

from collections.abc import Callable, Iterator
from fractions import Fraction
from typing import NamedTuple

from verify_rates.theory._symbolic.interpreters.draw_dependence import Past
from verify_rates.theory._symbolic.vectors.algebra import ONE, Vec, combination

_ZERO = Vec(shared=False)
OF_MEANS, OF_SQUARES, SYMMETRY = IDENTITIES = ("sample mean", "sample square", "sample symmetry")
NewUnknown = Callable[[Vec, bool], Vec]  # from a vector with the same past and size, and whether it has a mean


class Identity(NamedTuple):
    """``sum c E mean_i <u_i, v_i> = 0`` over the terms.  Its name has the numbers of two calls."""

    name: tuple[str, int, int]
    terms: tuple[tuple[Fraction, Vec, Vec], ...]


class _Image(NamedTuple):
    """A call whose argument is independent of the earlier ones.  The mean of its result may still follow from them."""

    call: int
    before: Vec
    after: Vec
    has_new_mean: bool


class SampleMap:
    """Z for one new draw.  ``of`` is the number of workers if the sample has a fixed size, and None for coins."""

    def __init__(self, past: Past, p: Fraction, of: int | None, unknown: NewUnknown) -> None:
        self.past = past
        self.p = p
        self.of = of
        self.unknown = unknown
        self.draw = past.sample(shared=of is not None)
        self._images: list[_Image] = []

    @property
    def precedes_an_argument(self) -> bool:
        """Whether Z was applied to a vector that depends on this sample."""
        return not all(self._follows(image.before) for image in self._images)

    def _follows(self, v: Vec) -> bool:
        return self.past.of(v).own <= self.draw

    def applied(self, call: int, v: Vec) -> tuple[Vec, list[Identity]]:
        """Z v, and the new identities.  It is a part of the draw if v was known before that, and otherwise any vector.

        Z is linear.  If the number of workers is fixed, it maps a shared vector to a deviation.
        """
        earlier = self._images
        shares = combination(_coordinates(v), [_coordinates(image.before) for image in earlier])
        if shares is not None:
            return sum((c * earlier[k].after for k, c in shares.items()), _ZERO), []
        shares = combination(v.dev, [image.before.dev for image in earlier]) if self.of else None
        known = sum((c * earlier[k].after for k, c in (shares or {}).items()), _ZERO)
        rest = v - sum((c * earlier[k].before for k, c in (shares or {}).items()), _ZERO)
        with self.past.sampling(self.draw, centred=self._follows(rest)):
            latest = _Image(call, v, known + self.unknown(rest, shares is None), shares is None)
        earlier.append(latest)
        return latest.after, [identity for other in earlier for identity in self._moments(other, latest)]

    def _of_deviations(self, n: int) -> Fraction:
        """The variance of the mean of Z v, over the squared deviations of v."""
        return self.p * (1 - self.p) / (n - 1)

    def _moments(self, first: _Image, second: _Image) -> Iterator[Identity]:
        (k, u, Zu, _), (m, v, Zv, _) = first, second
        variance = self.p * (1 - self.p)
        of_square = [(ONE, Zu, Zv), (-variance, u, v)]
        if not (self._follows(u) and self._follows(v)):
            of_square.append((2 * self.p - 1, u, Zv))
            if k != m:
                yield Identity((SYMMETRY, k, m), ((ONE, Zu, v), (-ONE, u, Zv)))
        elif self.of and first.has_new_mean and second.has_new_mean:
            of_means = (ONE, Vec(Zu.mean, {}, False), Vec(Zv.mean, {}, False))
            of_deviations = (-self._of_deviations(self.of), Vec({}, u.dev, False), Vec({}, v.dev, False))
            yield Identity((OF_MEANS, k, m), (of_means, of_deviations))
        yield Identity((OF_SQUARES, k, m), tuple(term for term in of_square if term[0]))


def _coordinates(v: Vec) -> dict[tuple[int, int], Fraction]:
    return {(side, k): c for side, part in enumerate(v.sides) for k, c in part.items()}
