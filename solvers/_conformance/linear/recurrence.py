"""Linear steps that were read from code: their points in a run, and the method that takes them.

A step gives each new field as a weighted sum of the old fields, the gradient g and the compressed message c.  It does
so twice: for the workers' mean, and for their deviations from it.  The field x is the model, y is the point of the
gradient, and p is the vector that is compressed.  Further fields begin with u if they are shared, and with v or w if
not.  Gradient descent has the mean ``x <- x - gamma g`` and no deviations.

``Recurrence.departure`` tests the steps against a run of the code, and ``step_function`` makes a method's step of them.
"""

from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass
from fractions import Fraction
from typing import Any, NamedTuple

import numpy as np

from verify_rates.errors import UsageError
from verify_rates.solvers._conformance.linear.steps import LONG_ROUND, Step
from verify_rates.solvers._conformance.loops import Word
from verify_rates.solvers._conformance.runs import Rows, Run
from verify_rates.solvers._conformance.weights import TOLERANCE
from verify_rates.solvers.words import PerWorker, Shared, World, compress, grad, mean, spread

_OF_MANY_STEPS = 100 * TOLERANCE  # relative; every coefficient has its rounding
_OVERFLOW = 1e150  # a run that grows beyond this is not followed


class NoHyper(NamedTuple):
    """The numbers of real code are fixed."""


def _scaled(weight: Fraction, v: PerWorker) -> PerWorker:
    """Arrays need a double.  An exact analysis keeps the fraction."""
    return (float(weight) if hasattr(type(v), "dtype") else weight) * v


def _picked(steps: Sequence[Step], t: int) -> Step:
    """``steps[t]``, by comparisons, which a trace can follow."""
    low, high = 0, len(steps)
    while any(step != steps[low] for step in steps[low:high]):
        middle = (low + high) // 2
        low, high = (low, middle) if t < middle else (middle, high)
    return steps[low]


@dataclass(frozen=True)
class Recurrence:
    """The ``first`` steps, and then the ``cycle`` for ever if there is one.  Every gradient gets ``decay`` times x."""

    first: Sequence[Step]
    cycle: Sequence[Step]
    decay: Fraction = Fraction(0)

    def _at(self, t: int) -> Step:
        return self.first[t] if t < len(self.first) else self.cycle[t % len(self.cycle)]

    def _points(self, answers: np.ndarray, side: int, count: int) -> Rows:
        points, zero = {}, 0 * answers[0]
        s = dict.fromkeys("xy", answers[0])
        for t in range(count):
            s |= {"g": answers[1 + 2 * t] + float(self.decay) * s["y"], "c": answers[2 + 2 * t]}
            updates = self._at(t)[side].items()
            new = {name: sum((float(c) * s.get(k, zero) for k, c in terms.items()), zero) for name, terms in updates}
            points[t, Word.GRAD], points[t, Word.COMPRESS] = s["y"], new.get("p", zero)
            points[t + 1, Word.MODEL] = new["x"]
            s = new
        return points

    @np.errstate(all="ignore")
    def departure(self, run: Run) -> int | None:
        """The gradients after which the code first left these steps; None if it never did."""
        count = run.steps if self.cycle else min(run.steps, len(self.first))
        average = run.answers.mean(axis=1, keepdims=True)
        deviation = run.answers - average
        deviation[0] = 0
        means, deviations = self._points(average, 0, count), self._points(deviation, 1, count)
        keys = [key for key in run.points if key in means]
        theirs = np.array([run.points[key] for key in keys])
        errors = np.abs(theirs - [means[key] + deviations[key] for key in keys])
        is_message = np.array([word is Word.COMPRESS for _, word in keys])
        wrong = np.zeros(len(keys), bool)
        for half in (np.s_[..., ::2], np.s_[..., 1::2]):  # the start is 0 in the first one
            own = np.abs(theirs[half]).max(axis=(1, 2))
            models = np.where(is_message, 0, own)
            least = next(iter(models[models > 0]), 0.0)
            sizes = np.maximum(np.fmax.accumulate(np.maximum(models, least)), own)
            wrong |= ~(errors[half].max(axis=(1, 2)) <= _OF_MANY_STEPS * sizes) & ~(sizes > _OVERFLOW)
        return next((t + (word is Word.COMPRESS) for (t, word), off in zip(keys, wrong, strict=True) if off), None)

    @property
    def models(self) -> tuple[str, ...]:
        """The fields that start at x0; gradients are taken at the last one."""
        steps = [*self.first, *self.cycle]
        return ("x", "y") if any(updates["x"] != updates["y"] for step in steps for updates in step) else ("x",)

    @property
    def _wide(self) -> dict[str, bool]:
        """Whether a field is per worker."""
        steps = [*self.first, *self.cycle]
        apart = any(step.deviations["x"] or step.deviations["y"] for step in steps)
        more = (field for step in steps for updates in step for field in updates if field[0] in "uvw")
        return dict.fromkeys(self.models, apart) | {field: field[0] != "u" for field in more}

    def step_function(self, name: str, source: str) -> tuple[type, Callable[..., Any]]:
        """The class of the state, and the step."""
        first, cycle, decay, wide, point = self.first, self.cycle, self.decay, self._wide, self.models[-1]
        state = NamedTuple("State", [(field, PerWorker if each else Shared) for field, each in wide.items()])  # type: ignore[misc]

        def step(s: NamedTuple, w: World, h: NoHyper, t: int) -> NamedTuple:
            if first and t < len(first):
                now = _picked(first, t)
            elif cycle:
                now = _picked(cycle, t % len(cycle))
            else:
                raise UsageError(f"{name} is known for {len(first)} steps only. {source}")
            means, deviations = {}, {}

            def learn(field: str, v: PerWorker, each: bool) -> None:
                means[field] = mean(w, v) if each else v
                deviations[field] = v - spread(w, means[field]) if each else spread(w, 0 * v)

            def value(field: str, each: bool) -> PerWorker:
                own, terms = now.deviations.get(field, {}), now.means.get(field, {})
                if len(cycle) >= LONG_ROUND:  # the mean of a v is 0, and to take it off would need a message
                    terms = terms | {k: c for k, c in own.items() if k[0] == "v"}
                shared = sum((_scaled(c, means[k]) for k, c in terms.items()), 0 * means["x"])
                return sum((_scaled(c, deviations[k]) for k, c in own.items()), spread(w, shared)) if each else shared

            for field, each in wide.items():
                learn(field, getattr(s, field), each)
            y = getattr(s, point)
            g = grad(w, y)
            learn("g", g + _scaled(decay, y if wide[point] else spread(w, y)) if decay else g, True)
            if "p" in now.means:
                learn("c", compress(w, value("p", True)), True)
            return state(**{field: value(field, each) for field, each in wide.items()})

        step.__doc__ = "\n".join([source, *self._formulas([*wide, "p"])])
        return state, step

    def _formulas(self, fields: Sequence[str]) -> Iterator[str]:
        """One round, in which equal steps share a line."""
        if self.decay:
            yield f"g is the gradient plus {float(self.decay):.6g} {self.models[-1]}"
        steps = self.cycle or self.first[:1]
        starts = [t for t, step in enumerate(steps) if t == 0 or step != steps[t - 1]]
        for t, end in zip(starts, [*starts[1:], len(steps)], strict=True):
            when = f"step {t}" if end == t + 1 else f"steps {t} to {end - 1}"
            for title, updates in zip(("mean", "deviation"), steps[t], strict=True):
                sums = {
                    field: " ".join(f"{float(c):+.6g} {k}" for k, c in updates.get(field, {}).items())
                    for field in fields
                }
                if any(sums.values()):
                    yield f"{when}, {title}: " + "; ".join(f"{field} <- {text}" for field, text in sums.items() if text)
