"""Recognise a method whose model learns of f only through Adam's quotient.  On convex functions it has no rate.

The entries of that quotient are bounded.  Start at 0 on the quadratic ``L/2 ||x - x*||^2``, and move x* away.  After
any fixed number k of steps the model is still within a fixed ball, so its error tends to the whole initial one.  A
bound ``c_k D + floor`` for every D thus needs factors c_k that do not tend to 0, unlike ``A q^k`` and ``A/k``.

A solver takes minutes to fail here, since the inequalities are almost feasible.
"""

from verify_rates.solvers._operators.builtin_operators import AdamQuotient
from verify_rates.theory._lyapunov.rounds.scripted_round import ScriptedRound
from verify_rates.theory._symbolic.scripts.script import COMPRESSIONS, MIXINGS, SAMPLES, STATING, Script, Word
from verify_rates.theory._symbolic.vectors.algebra import Vec

KEEP_BOUNDED = (*COMPRESSIONS, *MIXINGS, *SAMPLES, Word.OPERATE, Word.DELAY, Word.STALE)  # none of them asks f


def has_bounded_moves(scripted: ScriptedRound) -> bool:
    """Return whether no gradient reaches the model but through Adam's quotient."""
    steps = [*scripted.first_steps, *scripted.steps]
    if any(call.word in STATING for step in steps for call in step.calls):  # a condition may keep x* near
        return False
    unbounded: set[int] = set()
    while new := set().union(*(_unbounded_after(step, unbounded) for step in steps)) - unbounded:
        unbounded |= new
    return scripted.model not in unbounded


def _unbounded_after(step: Script, places: set[int]) -> set[int]:
    """Return the places of the state that may grow with x* after the step, if these do before it."""
    registers = {1 + place for place in places}  # register 0 is the origin, and the calls follow the places

    def may_grow(vector: Vec) -> bool:
        return any(registers.intersection(side) for side in vector.sides)

    for register, call in enumerate(step.calls, 1 + len(step.vectors)):
        stays_bounded = call.word in KEEP_BOUNDED and not any(map(may_grow, (call.argument, *call.more)))
        if not (stays_bounded or isinstance(call.operator, AdamQuotient)):
            registers.add(register)
    return {place for place, vector in enumerate(step.vectors) if may_grow(vector)}
