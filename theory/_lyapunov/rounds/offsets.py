"""What a method holds of the workers' own gradients, when each f_i gains a linear term and their sum stays.

Add <b_i, x> to each f_i, with sum b_i = 0.  Some methods run exactly as before, if their state is shifted by multiples
of b_i.  For example, a local step along g_i - c_i + mean c does not change if the control variate c_i gains b_i too.
So c has the *offset* 1, and the model has 0.  A bound for such a method need not depend on the heterogeneity.

``held_offsets`` shifts the *places* (the vectors of the state) by unknown multiples of b_i, and runs one round.  It
then solves for the multiples with which no place moves, and the argument of no call changes.
"""

from collections.abc import Callable, Sequence

from verify_rates.theory._symbolic.scripts.products import NOTHING
from verify_rates.theory._symbolic.scripts.script import GRADIENTS, OWN, Call, Oracle, Word
from verify_rates.theory._symbolic.vectors.algebra import ONE, Coefficients, Vec, combination

Ends = Callable[[Vec, Sequence[Vec], Oracle], list[list[Vec]]]  # the places after a round, for each outcome


def held_offsets(directions: Sequence[Coefficients], size: int, ends: Ends) -> Coefficients:
    """The multiple of the added slope in each place, so that a round keeps it and no call notices it.

    It is empty if there is none.  The places may move along the directions alone.
    """
    offset = Vec(dev={len(directions): ONE}, shared=False)
    noticed: list[Vec] = []

    def answer(call: Call, v: Vec) -> Vec:
        gradient = offset if call.function == OWN else NOTHING
        noticed.append(v - call.step_size * gradient if call.word is Word.PROX else v)
        noticed.extend(call.more)
        return gradient if call.word in GRADIENTS else NOTHING

    before = [
        Vec(dev={j: direction[k] for j, direction in enumerate(directions) if k in direction}, shared=False)
        for k in range(size)
    ]
    for end in ends(NOTHING, before, answer):
        noticed.extend(new - old for old, new in zip(before, end, strict=True))
    *columns, pull = ({k: v.dev[j] for k, v in enumerate(noticed) if j in v.dev} for j in range(len(directions) + 1))
    shares = combination({k: -c for k, c in pull.items()}, columns) or {}
    held = {k: sum((c * v.dev.get(j, 0) for j, c in shares.items()), 0 * ONE) for k, v in enumerate(before)}
    return {k: c for k, c in held.items() if c}
