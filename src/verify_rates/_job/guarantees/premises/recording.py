"""A world for one step of the user's own code, which notes what the step asks, gets and draws.

The compressor, the graph, the samples and the queues are those of the runs.  Gradients, proximal points and stale
models are random vectors.  That costs no pass over the data, and no symmetry of a problem can hide a difference.
"""

from collections.abc import Sequence
from dataclasses import dataclass, field, fields
from typing import NamedTuple, cast

import numpy as np

from verify_rates.solvers._engine.arrays import ArrayWorld, world_of
from verify_rates.solvers._engine.plan import Plan
from verify_rates.solvers._inputs.problem_kinds import has_terms
from verify_rates.solvers.oracle import Oracle
from verify_rates.solvers.words import of_each_worker

FUNCTIONS = ("full_grad", "prox")  # their results follow from their arguments


class Call(NamedTuple):
    """``name`` is that of the function or the operator, and ``numbers`` are further arguments."""

    word: str
    name: str
    numbers: tuple[float, ...]
    argument: np.ndarray
    result: np.ndarray


class Sample(NamedTuple):
    p: float
    is_drawn: np.ndarray  # (n, 1)


class _Sizes(NamedTuple):
    """All that a step may know of the problem."""

    name: str
    n: int
    d: int
    worker_weights: np.ndarray | None


@dataclass
class RecordingWorld(ArrayWorld):
    """``unit`` is the size of a point, and ``probability`` that of the step's shared coins."""

    unit: float = 1.0
    is_noisy: bool = False
    ages: int = 0
    own_function: str = "f"
    rng: np.random.Generator = field(default_factory=lambda: np.random.default_rng(0))
    calls: list[Call] = field(default_factory=list)
    samples: list[Sample] = field(default_factory=list)
    probability: float = 1.0

    def __post_init__(self) -> None:
        self.x_star, self.slope = self.rng.uniform(-1, 1, (2, self.problem.d))

    @classmethod
    def of(cls, plan: Plan, d: int, *, unit: float, is_noisy: bool) -> RecordingWorld:
        problem, usual = plan.problem, world_of(plan, (0, 0))
        parts = {one.name: getattr(usual, one.name) for one in fields(ArrayWorld) if one.init}
        sizes = _Sizes(problem.name, problem.n, d, getattr(problem, "worker_weights", None))
        own_function = problem.first if has_terms(problem) else "f"
        parts |= {"problem": cast(Oracle, sizes), "reads": None, "own_function": own_function}
        return cls(**parts, unit=unit, is_noisy=is_noisy, ages=plan.ages.tau if plan.ages else 0)

    def begin(self, t: int) -> None:
        self.t, self.calls, self.samples, self.probability = t, [], [], 1.0

    def draw(self, shape: tuple[int, ...], size: float = 1.0) -> np.ndarray:
        return self.rng.uniform(-size, size, shape)

    def _noted(
        self, word: str, v: np.ndarray, result: np.ndarray, name: str = "", numbers: Sequence[float] = ()
    ) -> np.ndarray:
        call = Call(word, name, tuple(numbers), np.array(v), np.array(result))
        equal = (one for one in self.calls if one[:3] == call[:3] and np.array_equal(one.argument, v))
        self.calls.append(next(equal, call) if word in FUNCTIONS else call)
        return self.calls[-1].result.copy()

    @property
    def _rows(self) -> tuple[int, int]:
        return self.problem.n, self.problem.d

    def grad(self, x: np.ndarray) -> np.ndarray:
        return self._noted("grad", x, self.draw(self._rows)) if self.is_noisy and not self.exact else self.full_grad(x)

    def full_grad(self, x: np.ndarray) -> np.ndarray:
        return self._noted("full_grad", x, self.draw(self._rows), self.own_function)

    def grad_pair(self, x: np.ndarray, y: np.ndarray) -> tuple[np.ndarray, np.ndarray]:
        return self.grad(x), self._noted("same_grad", y, self.draw(self._rows)) if self.is_noisy else self.full_grad(y)

    def grad_of(self, x: np.ndarray, of: str) -> np.ndarray:
        is_each = of == self.own_function or of_each_worker(of) or x.ndim == 2
        g = self._noted("full_grad", x, self.draw(self._rows if is_each else x.shape), of)
        return g.mean(axis=0) if g.ndim > x.ndim and not of_each_worker(of) else g

    def prox(self, v: np.ndarray, gamma: float) -> np.ndarray:
        return self.prox_of(v, gamma, "", 0.0)

    def prox_of(self, v: np.ndarray, gamma: float, of: str, error: float) -> np.ndarray:
        return self._noted("prox", v, self.draw(v.shape, self.unit), of or self.own_function, [gamma])

    def stale(self, x: np.ndarray) -> np.ndarray:
        return self._noted("stale", x, self.draw(self._rows, self.unit)) if self.ages else self.spread(x)

    def compress(self, v: np.ndarray) -> np.ndarray:
        return self._noted("compress" if v.ndim == 2 else "compress_shared", v, super().compress(v))

    def masked(self, v: np.ndarray) -> np.ndarray:
        """The scripts leave the masked mean out, and the checker shows that nothing notices it."""
        deviations = v - self.consensus(v)
        return self._noted("masked", deviations, super().masked(deviations))

    def outside(self, m: np.ndarray, v: np.ndarray) -> np.ndarray:
        return self._noted("operate", v, super().outside(m, v), "share")

    def operate(self, v: np.ndarray, name: str, more: Sequence[np.ndarray], numbers: Sequence[float]) -> np.ndarray:
        return self._noted("operate", v, super().operate(v, name, more, numbers), name, numbers)

    def delay(self, q: np.ndarray, v: np.ndarray) -> tuple[np.ndarray, np.ndarray]:
        queue, arrived = super().delay(q, v)
        return queue, self._noted("delay", v, arrived)

    def chance(self, p: float) -> bool:
        """The coin is fair, so that a few steps show a rare outcome too."""
        heads = bool(self.rng.random() < (0.5 if 0 < p < 1 else p))
        self.probability *= p if heads else 1 - p
        return heads

    def each(self, p: float, a: np.ndarray, b: np.ndarray) -> np.ndarray:
        heads = super().each(p, np.ones((self.problem.n, 1)), np.zeros((self.problem.n, 1)))
        self._note_sample(p, heads)
        return np.where(heads, a, b)

    def sample(self, v: np.ndarray, p: float) -> np.ndarray:
        is_first, sampled = self.taking_part is None, super().sample(v, p)
        if is_first:
            self._note_sample(p, cast(np.ndarray, self.taking_part))
        return sampled

    def _note_sample(self, p: float, is_drawn: np.ndarray) -> None:
        if 0 < p < 1:
            self.samples.append(Sample(p, is_drawn.astype(float)))

    def optimum(self) -> np.ndarray:
        return self.x_star.copy()

    def gap(self, x: np.ndarray) -> float:
        """A linear function shows just as well at which point a measure asks."""
        return float(self.slope @ x)
