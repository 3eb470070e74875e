"""A long round, split into a *head* of a few steps, a *run* of equal local steps, and a *tail* of a few steps.

A proof treats the head and the tail step by step.  Of the run it knows one step of one worker, so that step must take
exactly one gradient, and must not communicate.  Local SGD with H = 40 has no head, a run of 39 steps
``x - gamma*grad(x)``, and a tail of one step that also averages.

A *place* is one vector of the method's state, and a ``Script`` is a step written as linear combinations of places and
gradients.  A place is *moving* if a local step changes it, as it does the model.  It is *still* if the step only reads
it, as it does a control variate.

``PhasedRound.runs`` groups equal steps, and ``phases`` picks the longest group and tests that it is local.  ``check``
refuses what the proof of ``long_program.py`` does not cover.  ``moving`` and ``still`` sort the places.
"""

import itertools
from collections.abc import Hashable, Sequence
from dataclasses import dataclass
from functools import cached_property
from typing import ClassVar, NamedTuple

from verify_rates.errors import Unsupported
from verify_rates.solvers._step_inspection import _kind_of_step
from verify_rates.theory._lyapunov.proof.rate_program import Take
from verify_rates.theory._lyapunov.rounds.combinations import RateKind, require_covered, require_round, require_words
from verify_rates.theory._lyapunov.rounds.round_scripts import _Branch
from verify_rates.theory._lyapunov.rounds.scripted_round import MAX_STEPS, ScriptedRound
from verify_rates.theory._symbolic.scripts.script import (
    GRADIENTS,
    Oracle,
    Script,
    Word,
    means,
    substituted,
)
from verify_rates.theory._symbolic.vectors.algebra import ONE, ZERO, Vec, echelon
from verify_rates.theory._symbolic.vectors.records import State

MAX_LONG_STEPS = 10_000  # of a round; each is traced
MAX_OTHER_STEPS = 8  # of a round, outside its run
LEAD_STEPS = 2  # of the run are taken one by one, since the storage's vectors are dependent before them


class Phases(NamedTuple):
    """The steps of a round: the head, ``repeats`` times the local step, and the tail."""

    head: list[Script]
    local: Script
    repeats: int
    tail: list[Script]


@dataclass(frozen=True)
class PhasedRound(ScriptedRound):
    """A round with a long run of local steps."""

    max_steps: ClassVar[int] = MAX_LONG_STEPS
    max_delay = MAX_STEPS
    may_sum = False

    @cached_property
    def _by_kind(self) -> dict[Hashable, list[_Branch]]:
        return {}

    def _branches(self, t: int) -> list[_Branch]:
        kind = _kind_of_step(self.method, self.question.hyper, t)
        if kind not in self._by_kind:
            self._by_kind[kind] = super()._branches(t)
        return self._by_kind[kind]

    @cached_property
    def runs(self) -> list[tuple[Script, int]]:
        """The steps, each with the number of times that it is repeated."""
        runs = [list(run) for _, run in itertools.groupby(self.steps, lambda step: step.key)]
        return [(run[0], len(run)) for run in runs]

    @cached_property
    def phases(self) -> Phases:
        """The longest run of equal steps, and the steps around it.  Unsupported if it is not a run of local steps."""
        lengths = [count for _, count in self.runs]
        count = max(lengths)
        first = sum(lengths[: lengths.index(count)])
        local = self.steps[first]
        if self.period - count > MAX_OTHER_STEPS or count <= LEAD_STEPS:
            raise self.refusal(f"all but {MAX_OTHER_STEPS} steps must be equal and follow each other")
        if len(local.calls) != 1 or local.calls[0].word not in GRADIENTS:
            raise self.refusal("each local step must take one gradient, and neither compress nor gossip")
        moving = {k for k, v in enumerate(local.vectors, 1) if v.mean != {k: ONE}}
        shared = {0} | {k for k, v in enumerate(self._writer().places, 1) if v.shared}
        if moving & shared:
            raise self.refusal("the local steps must not change a shared field, as a delay of steps does")
        for v in (local.calls[0].argument, *local.vectors):
            if any(v.mean.get(k) != v.dev.get(k) for k in {*v.mean, *v.dev} - shared):
                raise self.refusal("the local steps must not communicate")
        return Phases(self.steps[:first], local, count, self.steps[first + count :])

    def check(self, take: Take) -> None:
        """Unsupported unless a chain of storages covers the question."""
        require_covered(RateKind.LONG, self.question, take)
        require_round(RateKind.LONG, self)
        if not self.is_plain:
            raise self.refusal("mu must be below L")
        _ = self.phases, self.measure  # they refuse words
        require_words(RateKind.LONG, [Word.OPERATE] * bool(self.operators))  # those of the measure too

    def state_at(self, x: Vec) -> State:
        """The method's state with a shared vector in every place."""
        return self._state([x if v.shared else means(x) for v in self._writer().places])

    def refusal(self, why: str) -> Unsupported:
        """Why the round cannot be treated as a long one."""
        return Unsupported(
            f"{self.question.method.name} has no rate with {self.period} steps a round: in so long a round, {why}. "
            f"{RateKind.LONG.instead}"
        )

    @property
    def noisy(self) -> bool:
        """Whether the local steps draw."""
        return self.phases.local.calls[0].word is Word.GRAD

    @cached_property
    def moving(self) -> list[int]:
        """The places that a local step changes."""
        return [k for k, v in enumerate(self.phases.local.vectors) if v.mean != {k + 1: ONE}]

    @cached_property
    def still(self) -> list[int]:
        """The places that a local step reads and does not change."""
        local = self.phases.local
        vectors = [local.calls[0].argument, *(local.vectors[k] for k in self.moving)]
        return [k for k in range(len(self.names)) if k not in self.moving and any(k + 1 in v.mean for v in vectors)]

    @cached_property
    def run_ends_anywhere(self) -> bool:
        """Whether gradients can steer the moving places to any state, as a chain of storages allows.

        If not, the run keeps a relation between them.  The chain forgets it, and so covers states that no run reaches.
        """
        rows = {k: self.phases.local.vectors[k].mean for k in self.moving if k in self.heard}
        gradient = len(self.names) + 1
        response = {k: row.get(gradient, ZERO) for k, row in rows.items()}
        responses = []
        for _ in range(min(len(rows), self.phases.repeats)):
            responses.append({k: c for k, c in response.items() if c})
            response = {k: sum((row.get(j + 1, ZERO) * response[j] for j in rows), ZERO) for k, row in rows.items()}
        return len(echelon(responses)) == len(rows)

    def asked(self, origin: Vec, places: Sequence[Vec]) -> Vec:
        """Where a local step from this state takes its gradient."""
        return substituted(self.phases.local.calls[0].argument, [origin, *places])

    def run(self, origin: Vec, places: Sequence[Vec], answer: Oracle) -> list[Vec]:
        """The places after a round with a short run.  It serves to guess the virtual model."""
        head, local, _, tail = self.phases
        for step in (*head, *[local] * LEAD_STEPS, *tail):
            places = step.run(origin, places, answer)
        return list(places)
