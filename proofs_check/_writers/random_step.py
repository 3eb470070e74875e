"""Record one random step in exact coordinates, for the certificate of a worst case.

``Expecting`` extends the ``Tracing`` of ``coordinates.py``, which answers a step's operations (*words*) with numbered
unknown vectors.  Gradient noise, or the error of an unbiased compressor, adds a *draw* z with the mean 0.  It is
orthogonal in expectation to every *settled* (not random) vector v, so ``sqnorm`` uses
``E||v + mean_i z_i||^2 = ||v||^2 + E||z||^2 / n``.  A gradient at a random point is refused.  A function value there is
a new unknown, which ``risen`` ties to the value at the settled point and to the variance around it.
"""

from fractions import Fraction
from typing import Any

from verify_rates.proofs_check._writers.coordinates import Tracing
from verify_rates.theory._symbolic.assumptions.setting import Setting
from verify_rates.theory._symbolic.interpreters.separate_workers import Apart
from verify_rates.theory._symbolic.vectors.algebra import Form, Vec, sqnorm


class Expecting(Tracing):
    """One step in expectation.  Every worker draws independently, and a draw has the mean 0 given the past.

    A draw is known by its mean square alone, that of an unknown vector z_k.  In the mean of a vector z_k stands for the
    draw's mean over the workers, whose square is ``|z_k|^2/n``; in the deviation the number ~k stands for the rest.  A
    deviation of a shared vector says which workers took part.
    """

    def __init__(self, setting: Setting, centred: bool) -> None:
        n, b = setting.n, setting.sampled
        self.drawing = False  # a step is under way, not a measure
        self.drawn: dict[int, Fraction] = {}  # of the mean of every draw
        self.share = (
            Fraction(1) if n is None or b in (None, 1) else Fraction(n - b, b * (n - 1))
        )  # variance of a mean over b of n workers
        self.heights: dict[Any, Form] = {}  # values at random points
        super().__init__(setting, centred)

    def draw(self, unit: float, like: Any, size: Form | None) -> Any:
        """Noise of a gradient, or what an unbiased compressor adds to a vector of that mean square."""
        made = self.unknown(unit)
        (k,) = made.mean
        self.draws.append((k, size))
        self.drawn[k] = Fraction(1, self.setting.n or 1) if isinstance(like, Apart) else Fraction(1)
        return Apart([Vec(made.mean, {~k: Fraction(1)})]) if isinstance(like, Apart) else made

    def settled(self, v: Vec, shared: bool) -> Vec:
        """The part of a vector that is not random."""
        return Vec(
            {k: c for k, c in v.mean.items() if k not in self.drawn},
            {k: c for k, c in v.dev.items() if k >= 0 and not shared},
        )

    def random(self, v: Any) -> bool:
        """Whether the vector has a random part."""
        return any(self.settled(u, v is u).key != u.key for u in self._each(v))

    def size(self, v):
        return super().size(Vec(v.mean, {k: c for k, c in v.dev.items() if k >= 0}))

    def point(self, k, x):
        if self.random(x):
            self.refuse("grad", "at a random point; it speaks of one step in expectation")
        return super().point(k, x)

    # --- words -------------------------------------------------------------------------------------------------------

    def grad(self, x):
        g = super().grad(x)
        return g + self.draw(float(self.setting.L), g, None) if self.drawing and self.setting.sigma2 else g

    def mean(self, v):
        return Vec(v.each[0].mean, v.each[0].dev) if self.drawing and self.setting.sampled else super().mean(v)

    def consensus(self, x):
        return super().mean(x) if isinstance(x, Apart) else x

    def spread(self, v):
        return self.refuse("spread", "of a mean over workers drawn at random") if v.dev else super().spread(v)

    def gossip(self, v):
        least, most = self.setting.mixing or (0, 0)
        return self.refuse("gossip", "of random vectors") if self.random(v) and least != most else super().gossip(v)

    def implicit(self, v, a, weights, error=0):
        return self.refuse("prox", "of a random vector") if self.random(v) else super().implicit(v, a, weights, error)

    def compress(self, v):
        omega = self.setting.omega
        if omega is None and self.random(v):
            self.refuse("compress", "of a random vector, unless the compressor is unbiased")
        if omega is None:
            return super().compress(v)
        unit = max(map(self.size, self._each(v)))
        return v + self.draw(unit, v, self.sqnorm(v)) if omega and unit else v

    def gap(self, x):
        if not self.random(x):
            return super().gap(x)
        if isinstance(x, Apart) or self.setting.others:
            self.refuse("gap", "at random points of the workers, or of several functions")
        settled = self.settled(x, True)
        below, at = super().gap(settled), self.point(0, settled)
        if x.key not in self.heights:
            self.heights[x.key] = value = self.number(float(self.setting.L))
            self.risen.append((next(iter(value.f)), self.points.index(at), self.sqnorm(x - settled)))
        return below - at[3] + self.heights[x.key]

    def sqnorm(self, v):
        (u,), share = self._each(v), Fraction(1) if isinstance(v, Apart) else self.share
        settled = self.settled(u, False)
        total = (
            sqnorm(settled)
            if share == 1 or not settled.dev
            else sqnorm(Vec(settled.mean)) + share * sqnorm(Vec(dev=settled.dev))
        )
        for k, weight in self.drawn.items():
            square = weight * u.mean.get(k, 0) ** 2 + share * (1 - weight) * u.dev.get(~k, 0) ** 2
            total = total + square * sqnorm(Vec({k: Fraction(1)}))
        return total
