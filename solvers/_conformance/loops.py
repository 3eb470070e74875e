"""Run real code on scripted gradients, and record where it asks for them.

All code becomes a loop: a generator ``loop(x0, w)`` that calls ``w.grad(x, i)`` for worker i,
and yields its model now and then.
A step is one gradient of every worker.  The answers do not depend on x, so rounding does not grow,
and processes need no callback.
"""

import enum
import logging
from collections.abc import Callable, Iterator, Mapping
from contextlib import closing, contextmanager
from dataclasses import dataclass, field
from typing import Any, NamedTuple

import numpy as np

from verify_rates.errors import UsageError
from verify_rates.solvers._conformance.model import Layout, Model

ROUNDOFF = {"bfloat16": 2.0**-8, "float16": 2.0**-11, "float32": 2.0**-24, "float64": 2.0**-53}
Tensors = Any  # an array of NumPy, PyTorch or JAX, or a list or a dict of them
Code = Any  # an object of one of three libraries, none of which is imported for its types


class Word(enum.IntEnum):
    """What the code shows in a step, in this order."""

    MODEL = 0
    GRAD = 1
    COMPRESS = 2


class Key(NamedTuple):
    step: int
    word: Word
    worker: int


Points = dict[Key, np.ndarray]


class Script(NamedTuple):
    """The start (d,) and the answers (steps, n, d).  ``messages`` gives a worker's message for a vector and a step."""

    x0: np.ndarray
    gradients: np.ndarray
    messages: Callable[[np.ndarray, int, int], np.ndarray] | None = None
    dtype: str = "float64"  # of the tensors that adapters make
    model: Model = Model()
    in_place: bool = False  # whether a PyTorch gradient is written into the tensor of the step before
    examples: tuple[int, ...] | None = None  # of every Flower client, if they are unequal
    lifted: bool = False  # whether PyTorch gives float64 where the code asks for less

    @property
    def array_dtype(self) -> str:
        """NumPy has no bfloat16."""
        return "float32" if self.dtype == "bfloat16" else self.dtype


class Record(NamedTuple):
    """The vectors that the code passed or yielded, and the unit roundoff of the coarsest one.

    ``casts`` are the formats below float64 that the code asked PyTorch for.
    ``end`` is the step of its last yield, which may lie beyond the script.
    """

    points: Points
    roundoff: float
    casts: frozenset[str] = frozenset()
    remarks: tuple[str, ...] = ()
    model: Model = Model()
    end: int = 0


@dataclass
class Workers:
    """The ``w`` of a loop: ``n`` workers in dimension ``d``.

    In a process of its own, ``rank`` is the worker that it plays.
    """

    script: Script
    rank: int | None = None
    points: Points = field(default_factory=dict)
    roundoff: float = ROUNDOFF["float64"]

    def __post_init__(self) -> None:
        self.steps, self.n, self.d = self.script.gradients.shape
        self.done = [0] * self.n
        self.remarks: dict[str, str] = {}

    @property
    def own(self) -> range:
        """The workers that this process plays."""
        return range(self.n) if self.rank is None else range(self.rank, self.rank + 1)

    def tensors(self, x: np.ndarray) -> dict[str, np.ndarray]:
        """A copy of a vector as the named matrices and vectors of a model."""
        return self.script.model.tensors(x.astype(self.script.array_dtype))

    def split(self, x: np.ndarray) -> list[np.ndarray]:
        """Copies of the parts of a vector, which are vectors of unequal sizes."""
        return list(Model(Layout.VECTORS).tensors(x.astype(self.script.array_dtype)).values())

    def remark(self, topic: str, sentence: str) -> None:
        """Keep the first sentence on a topic for the answer."""
        self.remarks.setdefault(topic, sentence)

    def grad(self, x: Tensors, i: int) -> Tensors:
        """Worker i's gradient at x, with the type and the shapes of x."""
        return self._like(x, self._answer(self._vector(x), i))

    def mean_grad(self, x: Tensors) -> Tensors:
        """The mean of the gradients at x over the workers that this process plays, rounded once."""
        point = self._vector(x)
        return self._like(x, np.mean([self._answer(point, i) for i in self.own], axis=0))

    def _answer(self, point: np.ndarray, i: int) -> np.ndarray:
        self._require_own(i)
        t = self.done[i]
        self.done[i] += 1
        self.points[Key(t, Word.GRAD, i)] = point
        return self.script.gradients[t, i] if t < self.steps else np.zeros(self.d)

    def compress(self, v: Tensors, i: int) -> Tensors:
        """Worker i's message for v."""
        self._require_own(i)
        key = Key(self.done[i] - 1, Word.COMPRESS, i)
        if self.script.messages is None or key.step < 0 or key in self.points:
            raise UsageError("w.compress needs a compressor, and a worker may call it once after each gradient.")
        self.points[key] = self._vector(v)
        return self._like(
            v, self.script.messages(self.points[key], key.step, i) if key.step < self.steps else np.zeros(self.d)
        )

    def flat(self, x: Tensors) -> np.ndarray:
        """All entries as one vector of doubles."""
        if isinstance(x, Mapping):
            return self.flat([x[name] for name in self._in_order(x)])
        if isinstance(x, (list, tuple)):
            return np.concatenate([self.flat(part) for part in x])
        self.roundoff = max(self.roundoff, ROUNDOFF.get(str(getattr(x, "dtype", "")).removeprefix("torch."), 0.0))
        try:
            return np.array(x.detach().cpu().double().numpy() if hasattr(x, "detach") else x, dtype=float).ravel()
        except TypeError, ValueError:
            raise UsageError(
                f"a model is an array, a tensor, or a list or a dict of them, not {type(x).__name__}."
            ) from None

    def _in_order(self, x: Mapping[str, Tensors]) -> list[str]:
        """JAX sorts the names of a model."""
        names = self.script.model.shapes(self.d)
        return list(names if names.keys() == x.keys() else x)

    def _like(self, x: Tensors, vector: np.ndarray) -> Tensors:
        if not isinstance(x, Mapping):
            return _like(x, vector)
        names = self._in_order(x)
        return dict(zip(names, _like([x[name] for name in names], vector), strict=True))

    def _vector(self, x: Tensors) -> np.ndarray:
        vector = self.flat(x)
        if vector.size != self.d:
            raise UsageError(
                f"the code passed {vector.size} numbers, but x0 has {self.d}; make the model from x0, or set d."
            )
        return vector

    def _require_own(self, i: int) -> None:
        if i not in self.own:
            raise UsageError(f"there is no worker {i!r} here; use those of w.own, which is {self.own}.")
        if self.done[i] > 10 * self.steps + 1000:
            raise UsageError(
                "the loop asks for ever more gradients; it must yield its model after every step or round."
            )


Loop = Callable[[np.ndarray, Workers], Iterator[Tensors]]


def _like(x: Tensors, vector: np.ndarray) -> Tensors:
    if isinstance(x, (list, tuple)):
        ends = np.cumsum([np.prod(np.shape(part), dtype=int) for part in x])
        return [_like(part, piece) for part, piece in zip(x, np.split(vector, ends[:-1]), strict=True)]
    if hasattr(x, "new_tensor"):
        return x.new_tensor(vector).reshape(x.shape)
    return vector.reshape(np.shape(x)).astype(getattr(x, "dtype", float))


@contextmanager
def silenced(logger: logging.Logger) -> Iterator[None]:
    """Leave out a library's notes and warnings."""
    level = logger.level
    logger.setLevel(logging.ERROR)
    try:
        yield
    finally:
        logger.setLevel(level)


def record(loop: Loop, script: Script, rank: int | None = None) -> Record:
    """Run a loop until every worker has used its gradients."""
    w, before = Workers(script, rank), None
    with closing(loop(script.x0.astype(script.array_dtype), w)) as models:  # type: ignore[type-var]  # it is a generator
        for model in models:
            if w.done == before:
                raise UsageError("the loop yields twice without a gradient; call w.grad(x, i) between two yields.")
            before, entries = list(w.done), w.flat(model)
            if entries.size not in (w.d, w.n * w.d):
                raise UsageError(
                    f"the loop yields {entries.size} numbers; yield one model of {w.d}, or one for each worker."
                )
            rows = entries.reshape(-1, w.d)
            w.points |= {Key(w.done[i], Word.MODEL, i): rows[i % len(rows)] for i in w.own}
            if max(w.done) >= w.steps:
                break
    if (least := min(w.done[i] for i in w.own)) < w.steps:
        raise UsageError(
            f"a worker asked for {least} of {w.steps} gradients; the loop must go on, and use every worker in w.own."
        )
    points = {key: v for key, v in sorted(w.points.items()) if key[:2] <= (w.steps, Word.MODEL)}
    return Record(points, w.roundoff, remarks=tuple(w.remarks.values()), model=script.model, end=max(w.done))
