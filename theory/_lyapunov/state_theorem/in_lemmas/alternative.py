"""What an answer says about the one of its two theorems that it does not state."""

from collections.abc import Iterator

from verify_rates.theory._lyapunov.state_theorem.in_lemmas.theorem import TheoremOfLemmas
from verify_rates.theory._lyapunov.state_theorem.wording import Wording
from verify_rates.theory._symbolic.assumptions.sentences import listed


def advantages(of_lemmas: TheoremOfLemmas, *, is_stated: bool) -> Iterator[str]:
    """Where the other theorem may serve better.  Nothing if the stated one has all its orders."""
    if not of_lemmas.has_better_order:
        return
    if is_stated and of_lemmas.replaces_first:
        gain = "is better at the end of a range" if of_lemmas.shortfall.at_ends else "may have smaller constants"
        yield f"a second theorem has a worse order, but {gain}"
    else:
        yield "a second theorem is better for some values, but neither is better throughout"


def about_letters(stated: Wording, other: Wording) -> str:
    """The same for two theorems with their own certificates, of which one has a range where the other has a value."""
    if names := [name for name in other.parameters if name not in stated.parameters]:
        return f"a second theorem covers a range of values of {listed(names)}, but may be weaker"
    names = [name for name in stated.parameters if name not in other.parameters]
    return f"a second theorem, for one value of {listed(names or ['a parameter'])}, may have smaller constants"


def own_assumptions(other: Wording, stated: Wording) -> list[str]:
    """Those of the other theorem that the stated one does not have in the same words."""
    return [line for line in other.assumptions[1:] if line not in stated.assumptions]


def in_full(other: Wording, stated: Wording) -> str:
    """The other theorem, by all in which it differs from the stated one."""
    own = own_assumptions(other, stated)
    changes = f"; for this bound, {'; '.join(own)}" * bool(own)
    return f"also proved for {other.assumptions[0]}, for {listed(other.conditions())}: {other.inequality}{changes}"
