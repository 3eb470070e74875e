"""The prover of rates, with a Lyapunov function V over the named features of a contraction.

The *features* are the vectors whose inner products make up V, such as x - x* and grad f(x).  The prover of rates would
choose its own.  Here it gets those of ``../numerical/programs.py``, so that its proof in fractions gives a V that users
can read and evaluate.  A contraction and a neighbourhood take their numbers from its answer.

``named_bounds`` builds a ``NamedRound``, which keeps a linearly independent set of the features.  ``NamedBounds``
searches for proofs over them, and ``NamedRound.lyapunov`` turns a proof's weights into the matrices of V.
"""

from dataclasses import dataclass, field, replace
from fractions import Fraction
from functools import cached_property
from typing import NamedTuple

import numpy as np

from verify_rates.errors import Unsupported
from verify_rates.solvers.words import of_each_worker
from verify_rates.theory._lyapunov.numerical.programs import Round, named_features
from verify_rates.theory._lyapunov.proof.rate_choice import WIDE_BAND, Bounds
from verify_rates.theory._lyapunov.proof.rate_program import Proof, Shape, Take
from verify_rates.theory._lyapunov.rounds.fixed_point import CentredRound
from verify_rates.theory._symbolic.interpreters.steps import at_exact
from verify_rates.theory._symbolic.reachable.features import Features, Lyapunov, Names
from verify_rates.theory._symbolic.scripts.random_round import coordinates
from verify_rates.theory._symbolic.scripts.script import Call, Script, Word, Writer
from verify_rates.theory._symbolic.vectors.algebra import Form, Vec, echelon, transposed
from verify_rates.theory._worst_case.question import WorstCaseQuestion


class _NameReader(Writer):
    """Features may read the slopes at x*, and the value of one function."""

    def grad_of(self, x: Vec, of: str) -> Vec:
        if x.key != self.optimum().key:
            return super().grad_of(x, of)
        return self._result(Call(Word.FULL_GRAD, x, self._function(of)), not of_each_worker(of))

    def gap_of(self, x: Vec, of: str) -> Form:
        return Form(f=self._result(Call(Word.VALUE, x, self._function(of))).mean)


class _Read(NamedTuple):
    script: Script
    names: Names
    gaps: tuple[str, ...]


@dataclass(frozen=True)
class NamedRound(CentredRound):
    """A round whose V can be handed out as a :class:`Lyapunov`."""

    named: Features = field(kw_only=True)
    may_sum = False

    @cached_property
    def _read(self) -> _Read:
        reader = _NameReader(self.setting, [v.shared for v in self._writer().places])
        state, hyper = self._state(reader.places), at_exact(self.question.hyper, 0)
        parts = self.named.parts(state, reader, hyper)
        gaps = self.named.gaps(state, reader, hyper)
        candidates = [(side, name, v) for side, part in enumerate(parts) for name, v in part.items()]
        world = self.world()
        generic, _ = world.read(reader.script(v for *_, v in candidates), self.any_state(world)[0])
        kept = [candidates[k] for k in echelon(transposed(list(map(coordinates, generic))))]
        means, deviations = (tuple(name for own, name, _ in kept if own == side) for side in range(2))
        return _Read(reader.script([v for *_, v in kept], gaps.values()), (means, deviations), tuple(gaps))

    @cached_property
    def features(self) -> Script:
        return self._read.script

    def lyapunov(self, proof: Proof) -> Lyapunov:
        """V of a proof, in doubles."""
        script, names, gaps = self._read
        pairs = proof.program.pairs
        weights = [float(c) for c in proof.weights[0]]
        P = np.zeros((len(script.vectors),) * 2)
        P[tuple(zip(*pairs, strict=True))] = weights[: len(pairs)]
        P = (P + P.T) / 2
        means = len(names[0])
        of_gaps = dict(zip(gaps, weights[len(pairs) :], strict=True))
        return Lyapunov(replace(self.named, kept=names), *names, P[:means, :means], P[means:, means:], of_gaps)


class NamedBounds(Bounds):
    """Bounds on the last state, from one function that is at least the measure."""

    round: NamedRound

    def shape(self, factor: Fraction) -> Shape:
        return Shape(Take.LAST, (factor,), int(self.round.measure_needs_a_step), WIDE_BAND)

    def shapes(self, factor: Fraction) -> list[Shape]:
        return [self.shape(factor)]


def named_bounds(one_round: Round, question: WorstCaseQuestion) -> NamedBounds | None:
    """The bounds of a question over the features of a round.  None if scripts refuse it, or would count otherwise."""
    features = replace(named_features(one_round, *one_round.begin()), kept=None)
    try:
        bounds = NamedBounds(NamedRound(question, one_matrix=features.mixing, named=features), Take.LAST)
        if one_round.reached.rounds or bounds.round.first_steps:
            return None
        _ = [inequality.equations for inequality in bounds.program(bounds.shape(Fraction(1, 2))).inequalities]
    except Unsupported:
        return None
    return bounds
