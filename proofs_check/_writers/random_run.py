"""Record a run of many random steps in exact coordinates, for the certificate of a worst case.

``Averaging`` extends the ``Tracing`` of ``coordinates.py``, which answers a step's operations (*words*) with numbered
unknown vectors.  Here their products stand for expectations.  A random result is its mean plus a *draw*: a new unknown
with the mean 0, whose *law* is "noise", "compressor", "sample" or "coin".  For example, a noisy gradient is g + z.

This tracing only writes down what is drawn, and in which order things happen.  The checker derives independence.
"""

import math
from fractions import Fraction
from typing import Any, NoReturn

from verify_rates.errors import Unsupported
from verify_rates.proofs_check._writers.coordinates import Tracing, vector
from verify_rates.theory._symbolic.assumptions.setting import Setting
from verify_rates.theory._symbolic.interpreters.mean_square import one_function
from verify_rates.theory._symbolic.interpreters.separate_workers import Apart
from verify_rates.theory._symbolic.vectors.algebra import Vec, exact


class Averaging(Tracing):
    """A :class:`Tracing` with draws."""

    def __init__(self, setting: Setting, centred: bool) -> None:
        if not setting.sampled_means:
            raise Unsupported("a certificate of a worst case whose own samples have a fixed size: rate certifies these")
        self._stepping = self._sampled = False
        self.drawn: list[dict[str, Any]] = []
        super().__init__(setting, centred)
        self.order: list[list[Any]] = [["point", k] for k in range(len(self.points))]
        self.evaluated = 0  # the points of the run and its measures; later ones only serve the proof

    @property
    def drawing(self) -> bool:
        """Whether a step is under way, not a measure."""
        return self._stepping

    @drawing.setter
    def drawing(self, now: bool) -> None:
        self._stepping, self._sampled = now, False

    def _draw(self, law: str, at: Vec, unit: float, shared: bool, **constants: Fraction) -> Vec:
        if not shared and self.setting.n is None:
            self.refuse("each", "what every worker draws for itself leaves a term in 1/n; give the number n of workers")
        z = self.unknown(unit, None if shared else 0)
        self.order.append(["draw", len(self.drawn)])
        self.drawn.append({"law": law, "at": vector(at), "z": vector(z)} | {k: str(v) for k, v in constants.items()})
        return z

    def slope(self, k, apart, most=math.inf):
        if k or apart or not one_function(self.setting):
            return super().slope(k, apart, most)
        return self.unknown(min(float(self.kinds[k].L), most))

    def _store(self, k, x, g):
        self.order.append(["point", len(self.points)])
        return super()._store(k, x, g)

    def _sent(self, k, v, owner):
        count, message = len(self.messages), super()._sent(k, v, owner)
        self.order += [["message", k] for k in range(count, len(self.messages))]
        return message

    def _solve(self, v, a, parts, weights, error):
        if error or not a or len(parts) > 1:
            self.refuse("implicit", "at random points it takes exact proximal steps of one function")
        return super()._solve(v, a, parts, weights, error)

    # --- words -------------------------------------------------------------------------------------------------------

    def grad(self, x):
        g = super().grad(x)
        if not (self.drawing and self.setting.sigma2):
            return g
        return g + Apart([self._draw("noise", self._each(x)[0], float(self.setting.L), False)])

    def mean(self, v):
        mean = super().mean(v)
        if not self.drawing or self.setting.sampled in (None, self.setting.n) or not (u := self._each(v)[0]).dev:
            return mean
        if self._sampled:
            self.refuse("mean", "two means over the same sample are covered for one step only")
        self._sampled = True
        return mean + self._draw("sample", u, self.size(Vec(dev=u.dev)), True)

    def consensus(self, x):
        return super().mean(x)

    def gossip(self, v):
        count, mixed = len(self.mixed), super().gossip(v)
        self.order += [["mixed", k] for k in range(count, len(self.mixed))]
        return mixed

    def compress(self, v):
        if self.setting.omega is None:
            return super().compress(v)
        (u,), shared = self._each(v), not isinstance(v, Apart)
        if not (self.setting.omega and self.size(u)):
            return v
        error = self._draw("compressor", u, self.size(u), shared)
        return v + (error if shared else Apart([error]))

    def each(self, p, a, b):
        (change,), p = self._each(a - b), exact(p)
        expected = p * a + (1 - p) * b
        if p in (0, 1) or not self.size(change):
            return expected
        return expected + Apart([self._draw("coin", change, self.size(change), False, p=p)])

    def sample(self, v, p):
        if self._sampled:
            raise Unsupported("a certificate of a worst case that samples two vectors in a step: rate certifies that")
        self._sampled = True
        return self.each(p, v, 0 * v)

    def chance(self, p):
        if exact(p) not in (0, 1):
            raise Unsupported(
                "a certificate of shared coins over many steps, or with other draws over several: ask for fewer steps"
            )
        return super().chance(p)

    def _random(self, *_: Any, **__: Any) -> NoReturn:
        raise Unsupported(
            "a certificate of several random steps with searches, free vectors, conditions, blocks or linear maps"
        )

    line_search = free = require = require_in = epsilon_subgradient = part = apply = _random

    # --- the statement -----------------------------------------------------------------------------------------------

    def finish(self) -> None:
        """Add the means of the workers' points, where zeta2_sup says something."""
        self.evaluated = len(self.points)
        for k, x, *_ in self.points[: self.evaluated]:
            if k == 0 and self.setting.zeta2_sup is not None:
                self.point(k, Vec(x.mean))

    def collected(self) -> dict[str, Any]:
        limits = {
            name: None if (limit := getattr(self.setting, name)) is None else str(limit) for name in ("G2", "zeta2_sup")
        }
        return super().collected() | {
            "expectation": {"order": self.order, "draws": self.drawn, "evaluated": self.evaluated, **limits}
        }
