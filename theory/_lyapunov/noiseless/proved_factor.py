"""The factor q in ``V(after a round) <= q V(before)``, proved in fractions by the prover of rates.

No Lyapunov function V beats the slowest quadratic, and often some V attains its factor.  So ``proved_factor`` tries
that first.  If it fails, the search in doubles proposes a factor (``../numerical/verified_contraction.py``),
and its answer stands where the prover fails again.

A proof in fractions needs a little room.  ``_Prover.proved`` raises q by about ``min(1e-9 q, 1e-6 (1 - q))``, which is
all that the proof costs: 0.81 becomes about 0.81 + 8e-10.
"""

from dataclasses import dataclass, replace
from fractions import Fraction
from functools import cached_property

from verify_rates.theory._lyapunov.answers import Status
from verify_rates.theory._lyapunov.noiseless.named_features import NamedBounds, named_bounds
from verify_rates.theory._lyapunov.numerical.descent import bounds_measure
from verify_rates.theory._lyapunov.numerical.programs import Posed, Round
from verify_rates.theory._lyapunov.numerical.verified_contraction import REACHED, Attempt, described, narrowest
from verify_rates.theory._lyapunov.rate_answer import rate_of
from verify_rates.theory._lyapunov.rate_result import Rate
from verify_rates.theory._lyapunov.rounds.rounding import MAX_DIGITS, printed
from verify_rates.theory._notation.result_base import ACCEPTED
from verify_rates.theory._sdp.cone_program import DEFAULT_SOLVER

# A strictly feasible proof needs a slower factor: by this share of the factor, or of the progress if that is less.
ROOM = 1e-9
ROOM_OF_PROGRESS = 1e-6
LEAST_PROGRESS = 1e-7  # 1 - q; doubles cannot resolve the room of a smaller one
IN_FRACTIONS = "the upper bound was checked in fractions"


def proved_factor(one_round: Round, posed: Posed, on_quadratics: float) -> tuple[Attempt, Rate | None]:
    """The ends, and the rate that proves the upper one.  Without a rate they are those of the numerical search."""
    prover = _Prover(one_round, posed)
    why = f"{described(one_round, posed)}; {REACHED}"
    if proved := prover.proved(Attempt(Status.SOLVED, why, posed.control, lower=on_quadratics, upper=on_quadratics)):
        return proved
    numerical = narrowest(one_round, posed, on_quadratics)
    return prover.proved(numerical) or (numerical, None)


@dataclass(frozen=True)
class _Prover:
    """Rates of the distance of x, with a V over the features of a contraction."""

    round: Round
    posed: Posed

    @cached_property
    def bounds(self) -> NamedBounds | None:
        """None if scripts refuse the question.  Long rounds and other solvers are much quicker in doubles."""
        if self.posed.long or self.posed.solver != DEFAULT_SOLVER:
            return None
        return named_bounds(self.round, replace(self.round.question, measure="distance", start="standard"))

    def proved(self, proposal: Attempt) -> tuple[Attempt, Rate] | None:
        """The proposal with a proved factor just above its own, and with a V that keeps its margin."""
        q = proposal.upper
        if not 0 < q < 1 - LEAST_PROGRESS or self.bounds is None:
            return None
        room = min(ROOM * q, ROOM_OF_PROGRESS * (1 - q))
        proof = self.bounds.proved(Fraction(printed(q + room, digits=MAX_DIGITS)))
        if proof is None or proof.floor:
            return None
        P = self.posed.normalised(self.bounds.round.lyapunov(proof))
        if P is None or not bounds_measure(replace(self.posed, control=proposal.control), P):
            return None
        rate = rate_of(self.bounds, self.round.question.hyper._asdict(), [proof])
        if not rate.ok:
            return None
        why = f"{proposal.why}; {IN_FRACTIONS}" + f", and {ACCEPTED}" * rate.checked
        return proposal._replace(why=why, V=self.posed.lyapunov(P), check=None, upper=rate.factor), rate
