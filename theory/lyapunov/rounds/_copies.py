"""Which fields must start at x_0, so that a round does the same wherever the origin is."""

from __future__ import annotations

import itertools
from collections.abc import Collection

from verify_rates.errors import Unsupported
from verify_rates.theory.lyapunov.rounds.scripted_round import ScriptedRound
from verify_rates.theory.symbolic._scripts._products import NOTHING
from verify_rates.theory.symbolic._scripts.script import COMPRESSIONS, GRADIENTS, SAMPLES, Call
from verify_rates.theory.symbolic.vectors.algebra import ONE, Vec

MOST_COPIES = 3
SHIFT = Vec({0: ONE}, shared=False)
ORIGIN_MATTERS = "the rate of a step or a measure that depends on where the origin is: x* may be anywhere"
DECAY = "weight decay beside steps of bounded length keeps x in a ball, where any gradient may remain"


class OriginMatters(Unsupported):
    """The inequalities of a round read x* itself."""


def about_the_origin(scripted: ScriptedRound) -> str:
    """Why a round that depends on the origin is refused, with the remedy."""
    method = scripted.method
    others = [name for name in method.kinds if name not in method.start]
    for count in range(MOST_COPIES + 1):
        for copies in itertools.combinations(others, count):
            if _moves_along(scripted, {*method.start, *copies}):
                start = tuple(name for name in method.kinds if name in {*method.start, *copies})
                remedy = f"; {' and '.join(copies)} should start at x_0 and not at 0: write start={start} in @vr.method"
                return ORIGIN_MATTERS + remedy * bool(copies)
    if scripted.operators:
        return f"{ORIGIN_MATTERS}; {DECAY}"
    return f"{ORIGIN_MATTERS}; if a field is a copy of the model, name it in start= of @vr.method"


def _moves_along(scripted: ScriptedRound, fields: Collection[str]) -> bool:
    """Whether a shift of these fields and of the functions changes nothing else."""
    misses = []

    def answer(call: Call, v: Vec) -> Vec:
        if call.word in GRADIENTS:
            misses.append(v - SHIFT)
            return NOTHING
        if call.word in (*COMPRESSIONS, *SAMPLES) or call.operator:
            misses.append(v)
        return v

    before = [SHIFT if name in fields else NOTHING for name in scripted.names]
    for after in scripted.ends(SHIFT, before, answer):
        misses += [after[k] - before[k] for k in scripted.heard]
    return not any(v.mean for v in misses)
