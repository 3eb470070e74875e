"""Which fields are copies of the model, so that a round does the same wherever the origin is.

A bound in ``||x_0 - x*||`` needs this: shift the functions, the model and its copies by one vector, and the whole run
is shifted by it.  For example, x+ = x - gamma g + beta (x - y) with y+ = x *moves along* only if y is shifted too, so y
is a copy.  With a weight decay, x+ = (1 - wd) x - gamma g, no choice of copies helps.

A copy that starts at 0 begins ``||x_0||`` away from the model.  Only the start of a rate has to pay for that.

``_misses`` runs a round on such a shift, and lists what else changes.  ``copies_in`` finds the fewest fields with which
nothing does.  ``about_the_origin`` words the refusal, with its remedy.
"""

import itertools
from collections.abc import Collection
from fractions import Fraction
from typing import NamedTuple

from verify_rates.errors import Unsupported
from verify_rates.solvers.method import Method
from verify_rates.theory._lyapunov.rounds.scripted_round import ScriptedRound
from verify_rates.theory._symbolic.scripts.products import NOTHING
from verify_rates.theory._symbolic.scripts.script import COMPRESSIONS, GRADIENTS, SAMPLES, Call
from verify_rates.theory._symbolic.vectors.algebra import ONE, Vec

MOST_COPIES = 3
ROUNDING = 1e-14  # no weight decay is this small
SHIFT = Vec({0: ONE}, shared=False)
ORIGIN_MATTERS = "the rate of a step or a measure that depends on where the origin is: x* may be anywhere"
DECAY = "weight decay beside steps of bounded length keeps x in a ball, where any gradient may remain"
PLAIN_DECAY = (
    "the step scales the model, as a weight decay does, so x* is no fixed point. A decay wd beside the gradient is "
    "the plain method on f + wd/2 ||x||^2: leave it out, and add wd to L and to mu"
)
SENDS_MODEL = (
    "the step compresses or samples a multiple of the model, as with a weight decay, so its error grows with ||x*||; "
    "send a difference of models, and count a decay in L and mu"
)
ROUNDED_WEIGHTS = (
    "the weights of the step's points add up to 1 only up to rounding, as if each is rounded by itself; "
    "write a weighted mean of x and z as x + c * (z - x)"
)
FROM_MINIMISER = "let the measure take distances from optimum(w)"
NO_QUEUE_OF_MODELS = "let so long a queue hold gradients or differences, and not the model"
MANY_COPIES = "if a field is a copy of the model, name it in start= of @vr.method"


class OriginMatters(Unsupported):
    """The inequalities of a round read x* itself."""


def copies_in(scripted: ScriptedRound) -> tuple[str, ...]:
    """The fewest fields that start at 0 and must move along with the model.  None need to, or none would help."""
    method = scripted.method
    others = [name for name in method.kinds if name not in method.start]
    choices = (copies for count in range(MOST_COPIES + 1) for copies in itertools.combinations(others, count))
    return next((copies for copies in choices if _moves_along(scripted, {*method.start, *copies})), ())


def start_them_at_the_model(method: Method, copies: Collection[str]) -> str:
    """The remedy."""
    start = tuple(name for name in method.kinds if name in {*method.start, *copies})
    return f"{' and '.join(copies)} should start at x_0 and not at 0: write start={start} in @vr.method"


def about_the_origin(scripted: ScriptedRound) -> str:
    """Why a round that depends on the origin is refused, with the remedy."""
    method = scripted.method
    if copies := copies_in(scripted):
        return f"{ORIGIN_MATTERS}; {start_them_at_the_model(method, copies)}"
    if _moves_along(scripted, method.start):
        return f"{ORIGIN_MATTERS}; {FROM_MINIMISER}" + f", and {NO_QUEUE_OF_MODELS}" * scripted.keeps_sums
    if _misses_by_rounding(scripted):
        return f"{ORIGIN_MATTERS}; {ROUNDED_WEIGHTS}"
    if scripted.operators:
        return f"{ORIGIN_MATTERS}; {DECAY}"
    cause = SENDS_MODEL if any(v.mean for v in _misses(scripted, method.start).of_messages) else PLAIN_DECAY
    return f"{ORIGIN_MATTERS}; {cause}" + f"; {MANY_COPIES}" * (len(method.kinds) - len(method.start) > MOST_COPIES)


class _Misses(NamedTuple):
    """What a shift of some fields and of the functions changes besides."""

    of_messages: list[Vec]
    of_points: list[Vec]


def _moves_along(scripted: ScriptedRound, fields: Collection[str]) -> bool:
    return not any(v.mean for misses in _misses(scripted, fields) for v in misses)


def _misses_by_rounding(scripted: ScriptedRound) -> bool:
    weights = (
        weight for misses in _misses(scripted, scripted.method.start) for v in misses for weight in v.mean.values()
    )
    return all(isinstance(weight, Fraction) and abs(weight) < ROUNDING for weight in weights)


def _misses(scripted: ScriptedRound, fields: Collection[str]) -> _Misses:
    misses = _Misses([], [])

    def answer(call: Call, v: Vec) -> Vec:
        if call.word in GRADIENTS:
            misses.of_points.append(v - SHIFT)
            return NOTHING
        if call.word in (*COMPRESSIONS, *SAMPLES) or call.operator:
            misses.of_messages.append(v)
        return v

    before = [SHIFT if name in fields else NOTHING for name in scripted.names]
    for after in scripted.ends(SHIFT, before, answer):
        misses.of_points.extend(after[k] - before[k] for k in scripted.heard)
    return misses
