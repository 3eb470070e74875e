"""One run of the code beside the method's, and the difference that rounding may cause.

Both got the same gradients.  The ``record`` has the code's points (its models, and where it took gradients), and the
``trial`` gives the method's.  The error of a point is ``max |code - method| / max |method|`` over its entries; in 16
bits the 90 % quantile replaces the first maximum.  A point is ``wrong`` if its error exceeds the tolerance.

By default the tolerance is ``max(1e-9, 16 steps u)`` for the unit roundoff u, with a smaller multiple in 16 bits.  If
the error is larger, further runs of the method measure three effects, which are added: rounded hyper-parameters,
magnified rounding, and the small number that guards a division by a norm.
"""

import math
from dataclasses import dataclass, replace
from functools import cached_property
from typing import NamedTuple, get_type_hints

import numpy as np

from verify_rates.solvers._conformance.loops import ROUNDOFF, Key, Points, Record, Word
from verify_rates.solvers._conformance.trials import Jitter, Trial, differences
from verify_rates.solvers.method import Method

LEAST_TOLERANCE = 1e-9  # for doubles, with room for steps that divide by a small step size
SINGLE, DOUBLE = ROUNDOFF["float32"], ROUNDOFF["float64"]
_ROUNDINGS_A_STEP = 16  # that reach an entry of the model, each of at most one unit roundoff
_HALF_ROUNDINGS_A_STEP = 2  # in 16 bits so wide a margin would hide everything
_LEAST_HALF_ROUNDINGS = 24  # one step of Muon has many products
_HALF_QUANTILE = 0.9  # of the entries, which counts in 16 bits; the others may have lost their sign
_MOST_TOLERANCE = 0.25  # beyond it, a run says nothing
_JITTERS = (Jitter(2.0**-50, 1), Jitter(2.0**-50, 2))
_MARGIN = 8  # over what was measured of rounding
_WIDER = 1e3  # the most that other hyper-parameters are taken to widen a tolerance
_JUMP = 1e-3  # a larger change comes from a test in the step, not from rounding


def reals(method: Method, h: NamedTuple) -> list[str]:
    """The hyper-parameters that are constant real numbers."""
    hints = get_type_hints(method.hyper)
    return [name for name, value in h._asdict().items() if hints[name] is float and isinstance(value, float)]


@dataclass(frozen=True)
class Comparison:
    """``roundoff`` is that of the code's number format, and ``given`` is the user's tolerance."""

    trial: Trial
    h: NamedTuple
    record: Record
    roundoff: float
    given: float | None = None

    @cached_property
    def seen(self) -> Points:
        return {key: v for key, v in self.record.points.items() if key.word is not Word.COMPRESS}

    @cached_property
    def wanted(self) -> Points:
        """The method's points, where the code showed its own."""
        points = self.trial.play(self.h)[0]
        return {key: points[key] for key in self.seen if key in points}

    def sizes(self, points: Points, wanted: Points) -> dict[Key, float]:
        """How far each point is off."""
        errors = differences(points, wanted)
        entries = np.abs(list(errors.values()))
        sizes = np.quantile(entries, _HALF_QUANTILE, axis=1) if self.roundoff > SINGLE else entries.max(axis=1)
        return dict(zip(errors, sizes.tolist(), strict=True))

    @cached_property
    def errors(self) -> dict[Key, float]:
        return self.sizes(self.seen, self.wanted)

    @cached_property
    def error(self) -> float:
        return max(self.errors.values())

    def effect(self, trial: Trial, h: NamedTuple) -> float:
        """How far another run of the method is from this one."""
        return max(self.sizes(trial.play(h)[0], self.wanted).values())

    def fits(self, h: NamedTuple) -> bool:
        """Whether the code agrees with the method at other hyper-parameters."""
        other = replace(self, h=h)
        is_hopeless = self.wrong and other.error > _WIDER * self.tolerance  # its own tolerance takes more runs
        return not (is_hopeless or other.wrong)

    @cached_property
    def wrong(self) -> list[Key]:
        """The points that differ, in their order."""
        return [key for key, error in self.errors.items() if error > self.tolerance]

    @cached_property
    def tolerance(self) -> float:
        """Infinite if rounding may hide everything."""
        return self.given or self._of_rounding

    @cached_property
    def resolution(self) -> float:
        """The least difference that shows.  Code may agree more closely than the user asks."""
        return min(self.given, max(self._of_steps, 2 * self.error)) if self.given else self.tolerance

    @property
    def _of_steps(self) -> float:
        steps = len(self.trial.script.gradients)
        if self.roundoff > SINGLE:
            return max(_HALF_ROUNDINGS_A_STEP * steps, _LEAST_HALF_ROUNDINGS) * self.roundoff
        return max(LEAST_TOLERANCE, _ROUNDINGS_A_STEP * steps * self.roundoff)

    @property
    def _of_rounding(self) -> float:
        tolerance = self._of_steps
        if self.error > tolerance:
            tolerance += self._of_hypers() + self._of_cancellation() + self._of_the_guard()
        return tolerance if tolerance <= _MOST_TOLERANCE else math.inf

    def _of_hypers(self) -> float:
        """Libraries keep hyper-parameters in float32 at least."""
        if self.roundoff <= DOUBLE:
            return 0.0
        rounded = 1 - 2 * SINGLE  # the number itself, and a power of it
        changed = (
            self.h._replace(**{name: getattr(self.h, name) * rounded}) for name in reals(self.trial.method, self.h)
        )
        effects = (self.effect(self.trial, h) for h in changed)
        return sum(effect for effect in effects if effect < _JUMP)

    def _of_cancellation(self) -> float:
        """A method may magnify rounding, as when it normalises a difference of two models."""
        effects = (self.effect(replace(self.trial, jitter=jitter), self.h) for jitter in _JITTERS)
        effect = max((effect for effect in effects if effect < _JUMP), default=0.0)
        margin = 1 if self.roundoff > SINGLE else _MARGIN
        return margin * effect / _JITTERS[0].size * self.roundoff

    def _of_the_guard(self) -> float:
        """Every library keeps a norm from being 0 in its own way, and the words have no parameter for it."""
        return 2 * self.effect(replace(self.trial, guarded=False), self.h)
