"""What an answer says about the one of its two theorems that it does not state."""

from __future__ import annotations

from collections.abc import Iterator

from verify_rates.theory._lyapunov.state_theorem.in_lemmas.theorem import TheoremOfLemmas
from verify_rates.theory._lyapunov.state_theorem.wording import Wording
from verify_rates.theory._symbolic.assumptions.sentences import listed


def advantages(of_lemmas: TheoremOfLemmas) -> Iterator[str]:
    """Where the other theorem may serve better.  Nothing if the stated one has all its orders and parameters."""
    names = listed(of_lemmas.freed) if of_lemmas.freed else ""
    if of_lemmas.replaces_first:
        if of_lemmas.has_better_order:
            gain = "is better at the end of a range" if of_lemmas.shortfall.at_ends else "may have smaller constants"
            yield f"a second theorem{names and f' for the given {names}'} has a worse order, but {gain}"
        return
    if names:
        yield f"this bound is for the given {names}; a second theorem covers a range of values, but may be weaker"
    if of_lemmas.has_better_order:
        other = f"{'that' if names else 'a second'} theorem, for gamma <= {of_lemmas.bound.limit()},"
        yield f"{other} has a better order in one place, but neither is better throughout"


def in_full(other: Wording, stated: Wording) -> str:
    """The other theorem, by all in which it differs from the stated one."""
    own = [line for line in other.assumptions[1:] if line not in stated.assumptions]
    changes = f"; for this bound, {'; '.join(own)}" * bool(own)
    return f"also proved for {other.assumptions[0]}, for {listed(other.conditions())}: {other.inequality}{changes}"
