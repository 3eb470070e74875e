"""A mask M that all workers share.  Given the past, it keeps every entry with a probability of at least p.

M is linear, so M v_i = M mean(v) + M e_i for the deviations e_i.  A call ["masked", v] gives that.

The second part has the mean 0 over the workers, and E|M e - e|^2 <= (1 - p) E|e|^2.  This is the condition "mask k".
Nothing bounds the first part, so a run leaves it out.  That is right if no call and no measure would notice it, as in
x + mean(M x) - M x.  Between its calls a script is linear, so the masked means move the state along a few directions.
The checker follows these until no round adds a new one.  V then speaks of the state without the masked means.

This is Lemma M of ``_checker/README.md``.  ``_followed`` takes the directions through one round, and
``require_means_unnoticed`` repeats that.
"""

from collections.abc import Iterable, Sequence
from fractions import Fraction

from verify_rates.proofs_check._checker.algebra.vectors import MEAN, Coefficients, Vector, echelon
from verify_rates.proofs_check._checker.steps.scripts import Script
from verify_rates.proofs_check.checker import _need


def _share(v: Vector, direction: Coefficients) -> Fraction:
    """By how much the mean of v moves if the registers move along this direction."""
    return sum((c * direction[k] for k, c in v[MEAN].items() if k in direction), Fraction(0))


def _notices(script: Script, directions: Sequence[Coefficients]) -> bool:
    """Whether an argument of the script, or a square of its forms, moves along one of the directions."""
    return any(_share(v, direction) for v in script.inputs for direction in directions)


def _followed(directions: Iterable[Coefficients], steps: Sequence[Script], measure: Script) -> list[Coefficients]:
    """The directions after these steps.  Refused if a call or the measure notices one on the way."""
    held = list(directions)
    for step in steps:
        for register, call in enumerate(step.calls, 1 + len(step.vectors)):
            if call.word == "masked":
                held.append({register: Fraction(1)})
        _need(not _notices(step, held), "a masked mean reaches a call")
        moved = [{place: _share(v, one) for place, v in enumerate(step.vectors, 1)} for one in held]
        held = list(echelon(moved).values())
        _need(not _notices(measure, held), "a masked mean reaches the measure")
    return held


def require_means_unnoticed(first: Iterable[list[Script]], rounds: Sequence[list[Script]], measure: Script) -> None:
    """Refuse if a masked mean is ever noticed.  ``first`` and ``rounds`` have the steps of every way they can go."""
    held = echelon(one for steps in first for one in _followed([], steps, measure))
    while True:
        ends = [one for steps in rounds for one in _followed(held.values(), steps, measure)]
        wider = echelon([*held.values(), *ends])
        if len(wider) == len(held):
            return
        held = wider
