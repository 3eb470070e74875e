"""Runs one method and one piece of real code on the same random gradients.

A ``Bench`` holds the two with their settings.  A ``Case`` says how many steps and workers a run has, and how large its
gradients are.  ``Bench.trial`` draws the "script" of a case: the start and all gradients, which do not depend on the
iterates.  ``Bench.compare`` runs the code on it, and sets its points beside the method's.

``Bench.words`` lists the method's operations, and refuses those whose results the code cannot be given too, such as a
coin.  In a ``lifted`` run PyTorch gives float64 wherever the code asks for less.
"""

from collections.abc import Callable, Sequence
from dataclasses import dataclass, replace
from functools import cached_property
from typing import NamedTuple

import numpy as np

from verify_rates._support.lazy_imports import later
from verify_rates._support.limits import require_memory
from verify_rates.errors import Unsupported, UsageError
from verify_rates.solvers._conformance.adapters import Code, has_model, records, with_clients
from verify_rates.solvers._conformance.comparison.alignment import align_models
from verify_rates.solvers._conformance.comparison.comparison import Comparison
from verify_rates.solvers._conformance.loops import ROUNDOFF, Record, Script, Word
from verify_rates.solvers._conformance.model import Layout, Model
from verify_rates.solvers._conformance.scripted_gradients import mask_of
from verify_rates.solvers._conformance.trials import Trial
from verify_rates.solvers._engine.plan import generators
from verify_rates.solvers._step_inspection import check_kinds
from verify_rates.solvers.method import Method
from verify_rates.solvers.oracle import Compressor, Topology

with later():
    from verify_rates.solvers.topologies import get_topology

SAMPLING = frozenset({"each", "sample"})  # a Flower strategy says whom these draw
_UNMATCHED = frozenset({"chance", "independent_each", "flip", "add_noise", "prox", "prox_of", "grad_of", "implicit"})
_NEEDS = {
    "compress": ("compressor", "topk:5"),
    "masked": ("compressor", "randk:16"),
    "gossip": ("topology", "ring"),
    "push": ("topology", "ring"),
}
_BYTES_AN_ENTRY = 200  # of a script, in all its runs
_BFLOAT16_BITS = 8


class Case(NamedTuple):
    """A script: so many steps of n workers, with gradients of this size.

    ``in_place`` is that of a script.  With ``unequal``, Flower's clients have different numbers of examples.
    """

    steps: int
    n: int
    size: float = 1.0
    in_place: bool = False
    unequal: bool = False


@dataclass(frozen=True)
class Bench:
    """The arguments of ``conforms``, checked.  ``lifted`` is that of a script."""

    code: Code
    method: Method
    h: NamedTuple
    d: int
    compressor: Compressor | None
    topology: str | Topology | None
    dtype: str
    tolerance: float | None
    lifted: bool = False

    @cached_property
    def _trials(self) -> dict[Case, Trial]:
        return {}

    def words(self, h: NamedTuple, steps: int) -> set[str]:
        """The words of the method.  Raise if the code cannot be given the same answers for one of them."""
        words = set(check_kinds(self.method, h, steps))
        unmatched = _UNMATCHED if isinstance(self.code, with_clients) else _UNMATCHED | SAMPLING
        for word in sorted(words & unmatched):
            raise Unsupported(
                f"the comparison with {self.method.name}: code cannot be given the same results of {word}"
            )
        for word, (argument, example) in _NEEDS.items():
            if word in words and getattr(self, argument) is None:
                raise UsageError(f"{self.method.name} uses {word}; give for example {argument}='{example}'.")
        return words

    def trial(self, case: Case) -> Trial:
        """Raise UsageError or Unsupported if there is none, as for a topology that has no such number of workers."""
        if case not in self._trials:
            self._trials[case] = self._trial(case)
        return self._trials[case]

    def _trial(self, case: Case) -> Trial:
        steps, n, d = shape = case.steps, case.n, self.d
        tau = getattr(self.h, "tau", 0)
        job = f"a comparison of {steps} steps, {n} workers and d = {d}"
        require_memory(_BYTES_AN_ENTRY * max(steps, tau) * n * (d + 16), job, "make one smaller")
        messages = self._messages("masked" in self.words(self.h, steps), n)
        rng = np.random.default_rng(0)
        script = Script(np.zeros(d), self._rounded(case.size * rng.normal(size=shape)), messages, self.dtype)
        trial = Trial(self.method, script, self.compressor, self._mixing(n), weighted=case.unequal)
        script = script._replace(
            in_place=case.in_place,
            examples=tuple(8 + 13 * i % 29 for i in range(n)) if case.unequal else None,
            lifted=self.lifted,
        )
        trial = replace(trial, script=script)
        distance = np.abs(list(trial.play(self.h)[0].values())).max()  # a larger start would hide small steps
        x0 = self._rounded((distance if 0 < distance < np.inf else case.size) * rng.uniform(-1, 1, d))
        rows = trial.rows(self.h)
        return replace(trial, script=script._replace(x0=x0, model=Model(Layout.MATRIX, rows) if rows else Model()))

    def _rounded(self, v: np.ndarray) -> np.ndarray:
        """Both sides get numbers that the code's format holds."""
        if self.dtype != "bfloat16":
            return v.astype(self.dtype).astype(float)
        mantissa, exponent = np.frexp(v)
        return np.ldexp(np.round(np.ldexp(mantissa, _BFLOAT16_BITS)), exponent - _BFLOAT16_BITS)

    def _mixing(self, n: int) -> np.ndarray | None:
        if self.topology is None:
            return None
        topology = get_topology(self.topology, n)
        mixing, *others = topology.members[:, None]
        if others or getattr(topology, "pushes", None) is not None:
            raise Unsupported("the comparison on a topology that changes or is directed: give a fixed, undirected one")
        return mixing

    def _messages(self, is_masked: bool, n: int) -> Callable[[np.ndarray, int, int], np.ndarray] | None:
        compressor = self.compressor
        if compressor is None:
            return None
        if is_masked:
            return lambda v, t, i: v * mask_of(compressor, len(v), t)
        return _Messages(compressor, n)

    def compare(self, cases: Sequence[Case]) -> list[Comparison]:
        """Run the code.  Its casts to a coarser format count only if it differs otherwise."""
        trials = [self.trial(case) for case in cases]
        played = records(self.code, [trial.script for trial in trials])
        roundoff = max(ROUNDOFF[self.dtype], *(record.roundoff for record in played))
        comparisons = [self._comparison(*pair, roundoff) for pair in zip(trials, played, strict=True)]
        of_casts = max((ROUNDOFF[name] for record in played for name in record.casts), default=0.0)
        if of_casts > roundoff and not self.lifted and any(comparison.wrong for comparison in comparisons):
            return [self._comparison(*pair, of_casts) for pair in zip(trials, played, strict=True)]
        return comparisons

    def _comparison(self, trial: Trial, record: Record, roundoff: float) -> Comparison:
        """A strategy may weigh its clients by their examples, or take the plain mean."""
        asked = np.zeros(trial.script.gradients.shape[:2], bool)
        for step, word, worker in record.points:
            if word is Word.GRAD:
                asked[step, worker] = True
        trial = replace(trial, asked=asked, script=trial.script._replace(model=record.model))
        comparison = Comparison(trial, self.h, record, roundoff, self.tolerance)
        if trial.weighted and comparison.wrong:
            plain = replace(comparison, trial=replace(trial, weighted=False))
            return comparison if plain.wrong else plain
        # Only a user's loop chooses when it yields.
        return comparison if has_model(self.code) else align_models(comparison)


class _Messages:
    """Every worker draws as it does in the method's run.  A new run begins when a worker's steps start again."""

    def __init__(self, compressor: Compressor, n: int) -> None:
        self.compressor = compressor
        self.n = n
        self.drawing: dict[int, tuple[int, np.random.Generator]] = {}

    def __call__(self, v: np.ndarray, t: int, i: int) -> np.ndarray:
        last, generator = self.drawing.get(i, (t, None))
        if generator is None or t <= last:
            generator = generators(self.n, 0, 0)[0][i]
        self.drawing[i] = t, generator
        return self.compressor(v[None], [generator])[0]
