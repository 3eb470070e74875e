"""Set the second scale of a theorem whose step clips, normalises or takes signs.

Such a nonlinear *operator* compares lengths with a number, so a problem has a second scale beside L, and the search
sets both to 1.  For clipping (``OnBall``), it is the threshold c.  A step of a fixed length, such as a sign or an
orthogonalised matrix (``Polar``), has none of its own.  So its theorem gets a *free weight* r, as in Young's inequality
``|e| <= r/2 + |e|^2/(2 r)``.  The result is recorded in the ``Template``, which describes the theorem to be sought.

For example, normalised SGD has ``2 F0/(gamma k) + 4 r + sigma2/(n r)`` for every r >= gamma L.  The constants of the
operator make the term in r.  ``state_theorem/weight.py`` then chooses r, which gives the root of sigma2/n.
F0 is f(x_0) - inf f, and the terms without k are the *floor*.
"""

from collections.abc import Iterator, Sequence
from contextlib import suppress
from dataclasses import replace

import sympy as sp

from verify_rates.errors import Unsupported
from verify_rates.solvers._operators.builtin_operators import OnBall, Polar
from verify_rates.solvers._operators.declaration import BuiltIn, Operator
from verify_rates.solvers._operators.measures import at_threshold
from verify_rates.theory._lyapunov.find_theorem.parameters import RESERVED
from verify_rates.theory._lyapunov.find_theorem.step_sizes import tie_step_sizes
from verify_rates.theory._lyapunov.find_theorem.template import Template
from verify_rates.theory._lyapunov.proof.rate_program import Take
from verify_rates.theory._lyapunov.prove_theorem.parametric_round import (
    CLIPPING_BIAS,
    ParametricRound,
    has_fixed_length,
)
from verify_rates.theory._lyapunov.rounds.combinations import RateKind
from verify_rates.theory._lyapunov.rounds.scripted_round import ScriptedRound
from verify_rates.theory._worst_case.question import WorstCaseQuestion

WEIGHT_NAMES = ("r", "q", "weight")  # the first that the method does not use is taken
FLOOR_OVER_WEIGHT = 4  # any number would do: a proof with another one is a proof with this, for another r
FLOOR_OVER_BIAS = 3  # the floor that clipping leaves, over the bias of one step
ONE_THRESHOLD = (
    "it must be one hyper-parameter with a name of its own, such as c, in units of the gradient and as in the measure"
)


def set_scales(template: Template, asked: WorstCaseQuestion) -> Template:
    """Return the template with its second scale, if it needs one, and with step sizes that scale with L.

    ``asked`` is the user's question, before it was scaled to L = 1.  Unsupported is raised if no choice of the scales
    makes the step independent of L.
    """
    round = ScriptedRound(template.question)
    calls = [call for step in (*round.first_steps, *round.all_steps) for call in step.calls]
    # A step may state an inequality of its own, such as the accuracy of an inexact solve.
    if any(call.stated and call.stated.bound for call in calls):
        raise RateKind.LETTERS.refusal("a stated condition with a constant", "only squares and values scale with L")

    operators = [operator for operator, _ in round.operators]
    if operators:
        template = replace(template, question=template.question.assuming(d=_dimension(template, operators)))
    clips = any(isinstance(operator, OnBall) for operator in operators)
    if any(map(has_fixed_length, operators)):
        if clips or template.take is Take.LAST:
            raise RateKind.LETTERS.refusal("a step of a fixed length together with clipping, or for the last state")
        template = _add_free_weight(template, operators)
    elif clips:
        return _set_threshold(template, asked)
    return tie_step_sizes(template, asked.hyper._asdict(), asked.setting.L)


def _dimension(template: Template, operators: Sequence[Operator]) -> int | None:
    """Return the dimension d for the search, or None if no operator depends on it.

    It is set to 1, and returns in the printed theorem.  Only a matrix that is orthogonalised keeps its shape.
    """
    if not any(isinstance(operator, BuiltIn) and operator.norm for operator in operators):
        return None
    if "d" in template.question.hyper._fields:
        raise Unsupported("a formula uses d for the problem; give the method's d another name")
    return template.question.setting.d if any(isinstance(operator, Polar) for operator in operators) else 1


def _add_free_weight(template: Template, operators: Sequence[Operator]) -> Template:
    # An orthogonalised matrix has its rank as its squared length, where a unit vector has 1.
    rank = max((operator.rank for operator in operators if isinstance(operator, Polar)), default=1)
    name = template.unused_name(WEIGHT_NAMES)
    return replace(template, scale=name, operator_floor=sp.Integer(FLOOR_OVER_WEIGHT * rank))


def _set_threshold(template: Template, asked: WorstCaseQuestion) -> Template:
    """Find the hyper-parameter that is the clipping threshold: the one without which the step scales with L."""
    for candidate in _threshold_candidates(template):
        others = {name: value for name, value in asked.hyper._asdict().items() if name != candidate.scale}
        with suppress(Unsupported):
            scaled = tie_step_sizes(candidate, others, asked.setting.L)
            # Where the user's noise is below the threshold, a bias of sigma2^2/c^2 is less than one of sigma2.
            given_bias = ParametricRound(template.question).clipping_bias * asked.setting.sigma2**2
            if 0 < given_bias < CLIPPING_BIAS:
                floor = FLOOR_OVER_BIAS * scaled.to_expression(scaled.round.clipping_bias)
                return replace(scaled, operator_floor=floor)
            return scaled
    raise RateKind.LETTERS.refusal("this threshold", ONE_THRESHOLD)


def _threshold_candidates(template: Template) -> Iterator[Template]:
    """Yield a template for each hyper-parameter, in which that is the second scale and has the value 1."""
    question = template.question
    for name, value in question.hyper._asdict().items():
        if name in ("c", "C") or name not in RESERVED:
            measure = at_threshold(question.measure, name, float(value)) or question.measure
            at_one = replace(question, hyper=question.hyper._replace(**{name: 1}), measure=measure)
            yield replace(template, question=at_one, scale=name)
