"""Which limits on the step size the runs have tested.

Runs that stay far from where the bound fails would pass under a wrong limit too.  So a limit counts as tested only if
the bound fails clearly once this limit alone is loosened by the factor ``LOOSER``.

``judge_step_limits`` splits a condition such as ``gamma <= Min(1/L, p/mu)`` into its limits, and loosens each in turn.
It then runs the method at plain parameter values, and at the peaks: the points where the search came closest to the
bound.

The result tells the reader of a pass which limits it vouches for.  An evaluator computes, for one family of test
problems, the ratio measured/bound or the unknown constant that a run needs.  A log point gives each parameter as
log10(value/plain value), where the plain value is a simple one such as n = 1.
"""

import ast
import math
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import replace

from verify_rates.checks._attacks.faces.face import FAILURES, OF_THE_PROBLEM
from verify_rates.checks._attacks.growth.coverage import LOOSER, Limit
from verify_rates.checks._attacks.growth.evaluator import Evaluator
from verify_rates.checks._attacks.growth.formulas import compact, symbols_used_by
from verify_rates.checks._attacks.growth.space import LogPoint
from verify_rates.checks._base.arithmetic import comparisons, formula, tree, truth_of
from verify_rates.checks._base.records import Numbers
from verify_rates.theory.claims import Claim

FAILS = 10  # a bound fails clearly if a run needs so many times the bound, or the constant that the claim needs
LONG_STEPS = (1e1, 1e3, 1e9, 1e30)  # times the step size of a run; an upper limit excludes one of them


def judge_step_limits(
    evaluators: Sequence[Evaluator], peaks: Sequence[tuple[Evaluator, LogPoint]], largest: float
) -> list[Limit]:
    """Return the upper limits on the step size, and whether each is tested.

    ``largest`` is the highest ratio so far.
    """
    # Any one allowed point tells which conditions limit the step size.
    runs = ((evaluator, result) for evaluator in evaluators for result in evaluator.results.values() if result.ratio)
    cases = ((evaluator, evaluator.family.case(result.point)) for evaluator, result in runs)
    found = next(((evaluator, case.values) for evaluator, case in cases if case), None)
    if found is None:
        return []
    first, values = found

    claim, step = first.claim, _find_step_size(first, values)
    conditions = [part for text in comparisons(claim.when) for part in _split_minimum(text)]
    enough = FAILS * (largest if claim.unknown_constants else 1.0)
    limits = []
    for text in dict.fromkeys(conditions):
        if _is_upper_limit(claim, text, step, values):
            looser = _scale_step_size(claim, text, step, 1 / LOOSER)  # gamma <= 1/L becomes 0.1*gamma <= 1/L
            loosened = replace(claim, when=tuple(looser if other == text else other for other in conditions))
            limits.append(Limit(compact(text), is_tested=_bound_fails(loosened, step, peaks, enough)))
    return limits


def _find_step_size(evaluator: Evaluator, values: Numbers) -> str:
    """Return the symbol that the search moves as a step size, or else one of which gamma is a multiple."""
    claim, space = evaluator.claim, evaluator.space
    if space.step_size or "gamma" not in claim.lets:
        return space.step_size or "gamma"
    for name in space.names:
        if name not in (*OF_THE_PROBLEM, *evaluator.family.method.hyper._fields, "N"):
            with suppress(*FAILURES):
                if math.isclose(formula(_scale_step_size(claim, "gamma", name, 2))(values), 2 * values["gamma"]):
                    return name
    return "gamma"


def _bound_fails(loosened: Claim, step: str, peaks: Sequence[tuple[Evaluator, LogPoint]], enough: float) -> bool:
    """Return whether a run that only the loosened claim allows has a ratio above ``enough``."""
    for evaluator in dict.fromkeys(evaluator for evaluator, _ in peaks if step in evaluator.space.names):
        beyond = evaluator.for_claim(loosened)
        for log_point in (evaluator.space.origin, *(peak for owner, peak in peaks if owner is evaluator)):
            # A searched step size is relative to its limit, so 0 is the new limit.  Another symbol is scaled.
            decades = 0.0 if step == evaluator.space.step_size else log_point[step] + math.log10(LOOSER)
            result = beyond.evaluate(log_point | {step: decades})
            # A run counts only if the original claim excludes it; ``case`` then returns None.
            if result.ratio > enough and evaluator.family.case(result.point) is None:
                return True
    return False


def _is_upper_limit(claim: Claim, condition: str, step: str, values: Numbers) -> bool:
    """Return whether a condition that holds at these values fails with a much longer step."""
    if step not in symbols_used_by(claim, [condition]) or " == " in condition:
        return False
    return any(truth_of(_scale_step_size(claim, condition, step, factor), values) is False for factor in LONG_STEPS)


def _scale_step_size(claim: Claim, text: str, step: str, factor: float) -> str:
    """Rewrite a formula with ``factor*step`` for the step size, also where a definition hides it."""

    class ScaleStep(ast.NodeTransformer):
        def visit_Name(self, name: ast.Name) -> ast.expr:
            if name.id == step:
                return ast.BinOp(ast.Constant(factor), ast.Mult(), name)
            if name.id in claim.lets and step in symbols_used_by(claim, [name.id]):
                return rewrite(claim.lets[name.id])
            return name

    def rewrite(part: str) -> ast.expr:
        node: ast.expr = ScaleStep().visit(ast.parse(ast.unparse(tree(part)), mode="eval").body)  # a copy of the tree
        return node

    return ast.unparse(rewrite(text))


def _split_minimum(condition: str) -> list[str]:
    """Return a condition for each argument of a minimum, so that none of them can vouch for another.

    >>> _split_minimum("gamma <= Min(1/L, p/mu)/4"), _split_minimum("1/max(L, n) > gamma")
    (['gamma <= 1 / L / 4', 'gamma <= p / mu / 4'], ['gamma < 1 / L', 'gamma < 1 / n'])
    """
    match tree(condition):
        case ast.Compare(small, [ast.Lt() | ast.LtE() as sign], [large]):
            signs: list[ast.cmpop] = [sign]
        case ast.Compare(large, [ast.Gt() | ast.GtE() as turned], [small]):
            signs = [ast.Lt() if isinstance(turned, ast.Gt) else ast.LtE()]
        case _:
            return [condition]
    arguments = _arguments_of_extreme(large, "Min", "Max")
    return [ast.unparse(ast.Compare(small, signs, [one])) for one in arguments] if len(arguments) > 1 else [condition]


def _arguments_of_extreme(node: ast.expr, extreme: str, opposite: str) -> list[ast.expr]:
    """Write a product of positive factors as one minimum, or maximum, and return its arguments.

    For example, ``Min(a, b)/Max(c, d)`` is the minimum of a/c, a/d, b/c and b/d.
    """
    match node:
        case ast.Call(ast.Name(name), operands) if name == extreme:
            return [one for operand in operands for one in _arguments_of_extreme(operand, extreme, opposite)]
        case ast.BinOp(left, ast.Mult() | ast.Div() as sign, right):
            of_the_right = (extreme, opposite) if isinstance(sign, ast.Mult) else (opposite, extreme)
            rights = _arguments_of_extreme(right, *of_the_right)
            return [ast.BinOp(a, sign, b) for a in _arguments_of_extreme(left, extreme, opposite) for b in rights]
    return [node]
