"""The second scale of a theorem whose step clips, normalises or takes signs.

Such a step compares lengths with a number, so a problem has two scales, and the search sets both to 1.  For clipping,
the second is the threshold c.  A step of a fixed length has none of its own, so it gets a free weight r.

For example, normalised SGD has ``2 F0/(gamma k) + 4 r + sigma2/(n r)`` for every r >= gamma L.  The constants of the
operator make the term in r.  ``_state_theorem/weight.py`` then chooses r, which gives the root of sigma2/n.
"""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import suppress
from dataclasses import replace

from verify_rates.errors import Unsupported
from verify_rates.solvers._operators.built_in import OnBall
from verify_rates.solvers._operators.declared import BuiltIn
from verify_rates.solvers._operators.measures import at_threshold
from verify_rates.theory.lyapunov._find_theorem.parameters import RESERVED
from verify_rates.theory.lyapunov._find_theorem.sketch import Sketch
from verify_rates.theory.lyapunov._prove_theorem.charts import has_fixed_length
from verify_rates.theory.lyapunov.proof.rate_program import Take
from verify_rates.theory.lyapunov.rounds._combinations import RateKind
from verify_rates.theory.lyapunov.rounds.scripted_round import ScriptedRound

WEIGHTS = ("r", "q", "weight")  # the first name that the method does not use
ONE_THRESHOLD = (
    "it must be one hyper-parameter with a name of its own, such as c, in units of the gradient and as in the measure"
)


def with_scale(sketch: Sketch) -> Sketch:
    """Its threshold and its dimension are 1.  Unsupported for operators that have no theorem."""
    operators = [operator for operator, _ in ScriptedRound(sketch.question).operators]
    is_bounded, clips = any(map(has_fixed_length, operators)), any(isinstance(one, OnBall) for one in operators)
    needs_d = any(isinstance(one, BuiltIn) and one.norm for one in operators)
    if needs_d and "d" in sketch.question.hyper._fields:
        raise Unsupported("a formula uses d for the problem; give the method's d another name")
    if operators:
        sketch = replace(sketch, question=sketch.question.assuming(d=1 if needs_d else None))
    if is_bounded and (clips or sketch.take is Take.LAST):
        raise RateKind.LETTERS.refusal("a step of a fixed length together with clipping, or for the last state")
    if is_bounded:
        return replace(sketch, scale=sketch.unused(WEIGHTS))
    if not clips:
        return sketch
    for candidate in _with_thresholds(sketch):
        with suppress(Unsupported):
            candidate.require_readable()
            return candidate
    raise RateKind.LETTERS.refusal("this threshold", ONE_THRESHOLD)


def _with_thresholds(sketch: Sketch) -> Iterator[Sketch]:
    question = sketch.question
    for name, value in question.hyper._asdict().items():
        if name in ("c", "C") or name not in RESERVED:
            measure = at_threshold(question.measure, name, float(value)) or question.measure
            own = replace(question, hyper=question.hyper._replace(**{name: 1}), measure=measure)
            yield replace(sketch, question=own, scale=name)
