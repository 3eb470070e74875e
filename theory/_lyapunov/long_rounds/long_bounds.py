"""The bounds  E measure(round k) <= start * q^k + floor  of a long round, and the choice of the proof that gives them.

A short round is solved as a whole, with an unknown gradient for every step (``proof/rate_program.py``).  A long one is
solved by a chain of inequalities for one local step each (``long_program.py``).  ``long_bounds`` chooses:

    up to 8 steps     the whole round
    9 to 32 steps     the chain where it applies, and else the whole round
    more              the chain, or a refusal

``LongBounds`` searches over q as ``proof/rate_choice.py`` does, with the programs and the quadratics of a long round.
"""

import contextlib
from dataclasses import dataclass
from fractions import Fraction
from functools import cached_property

from verify_rates.errors import Unsupported
from verify_rates.theory._lyapunov.long_rounds.long_program import LongProgram, Mesh, Tables
from verify_rates.theory._lyapunov.long_rounds.long_quadratics import LongQuadratics
from verify_rates.theory._lyapunov.long_rounds.long_round import ChainedRound
from verify_rates.theory._lyapunov.proof.rate_choice import Bounds, Goal
from verify_rates.theory._lyapunov.proof.rate_program import ACCURACY, Proof, Shape, Take
from verify_rates.theory._lyapunov.rounds.scripted_round import MAX_STEPS, LongRound
from verify_rates.theory._worst_case.question import WorstCaseQuestion

LONG_FROM = 9  # steps of a round from which the long way is taken where it applies
MESH = Mesh(growth=2, degree=2)
LARGEST_SHARE = 0.9999  # of the progress on quadratics; a solver in doubles finds no room beyond it
FINEST_ACCURACY = 1e-4  # the mesh loses as much


@dataclass(frozen=True)
class LongBounds(Bounds):
    """The bounds on the last state that a chain of storages proves."""

    round: ChainedRound
    starts_in_doubles = False

    @cached_property
    def quadratics(self) -> LongQuadratics:
        """The quadratics of the class.  No bound beats their factor or their floor."""
        return LongQuadratics(self.round)

    @cached_property
    def tables(self) -> Tables:
        """What all factors share."""
        return Tables(self.round)

    def shape(self, factor: Fraction) -> Shape:
        """A lag would need a chain of its own."""
        return super().shape(factor)._replace(lag=0)

    def program(self, shape: Shape) -> LongProgram:
        """The inequalities of a shape."""
        return LongProgram(self.round, shape, tables=self.tables, mesh=MESH)

    def at(self, factor: Fraction, near: Proof | None = None, accuracy: float = ACCURACY) -> Proof | None:
        if factor <= self.quadratics.slowest.factor and self.quadratics.give_lower_ends:
            return None
        return super().at(factor, near, max(accuracy, FINEST_ACCURACY))

    def at_share(self, share: float, near: Proof | None = None, accuracy: float = ACCURACY) -> Proof | None:
        return super().at_share(min(share, LARGEST_SHARE), near, accuracy)

    hastily = at_share  # its solver makes one try in any case


def _checked(question: WorstCaseQuestion, take: Take, goal: Goal, ahead: int) -> LongBounds:
    chained = ChainedRound(question, ahead)
    chained.check(take)
    return LongBounds(chained, take, goal)


def long_bounds(question: WorstCaseQuestion, take: Take, goal: Goal, ahead: int = 0) -> LongBounds | None:
    """The bounds of a long round, or None where the round is treated step by step.  LongRound if neither way works."""
    if question.steps > MAX_STEPS:
        try:
            return _checked(question, take, goal, ahead)
        except Unsupported as why:
            raise LongRound(*why.args) from None
    if question.steps >= LONG_FROM:
        with contextlib.suppress(Unsupported):
            return _checked(question, take, goal, ahead)
    return None
