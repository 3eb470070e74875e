"""The theorem of each kind of answer.  Upper ends are rounded up, and lower ends down."""

from __future__ import annotations

import math
from collections.abc import Iterator
from decimal import ROUND_FLOOR
from fractions import Fraction
from typing import NamedTuple

from verify_rates.errors import UsageError
from verify_rates.solvers.traced.latex import symbol
from verify_rates.theory.symbolic.assumptions.statement import Statement
from verify_rates.theory.typeset import numbers
from verify_rates.theory.typeset.setting import QUANTITIES, Setting, measure_of_ours
from verify_rates.theory.typeset.text import Block, Display, Environment, NewParagraph, Paragraph, Verbatim

NUMERICAL = "The bound was verified in floating point, with allowances for rounding."


class Bound(NamedTuple):
    """``factor^k (constant D + offset) + floor``, or ``(constant D + offset)/k + floor`` for a mean."""

    factor: float | Fraction
    constant: float | Fraction
    offset: float | Fraction
    floor: float | Fraction
    first_round: int = 0
    last_round: float = math.inf


def require_bound(has_bound: bool, answer: object) -> None:
    """UsageError for an answer that states nothing."""
    if not has_bound:
        raise UsageError(f"there is no theorem to write: {str(answer).splitlines()[0].rstrip('.')}.")


def _expectation(statement: Statement) -> list[Block]:
    return [Paragraph(f"The expectation is over {' and '.join(statement.draws)}.")] if statement.draws else []


def _expected(statement: Statement, quantity: str) -> str:
    return rf"\mathbb E\bigl[{quantity}\bigr]" if statement.draws else quantity


def _summand(statement: Statement, quantity: str) -> str:
    return _expected(statement, quantity) if statement.draws else rf"\bigl[{quantity}\bigr]"


# --- rates -----------------------------------------------------------------------------------------------------------


def rate_theorem(statement: Statement, bound: Bound) -> Environment:
    """The inequality for every number of rounds."""
    setting, data = Setting(statement), statement.data
    start = rf"{numbers.bound(bound.constant)}\,D" if bound.constant != 1 else "D"
    if bound.offset:
        start += f" + {numbers.bound(bound.offset)}"
    floor = f" + {numbers.bound(bound.floor)}" if bound.floor else ""
    if data["take"] == "last":
        left = _expected(statement, setting.quantity(data["measure"], setting.after_rounds("k")))
        factor = numbers.factor(bound.factor)
        base = f"({factor})" if r"\cdot" in factor else factor
        right = rf"{base}^k \cdot " + (f"({start})" if bound.offset else start)
    else:
        left = _mean_over_rounds(setting)
        right = rf"\frac{{{start}}}{{k}}"
    last = rf" \le {numbers.bound(bound.last_round, ROUND_FLOOR)}" if math.isfinite(bound.last_round) else ""
    rounds = rf"{bound.first_round} \le k{last}" if last else rf"k \ge {bound.first_round}"
    claim = Paragraph("Let ", *_initial_size(setting), f". Then for all ${rounds}$,")
    inequality = Display([rf"{left} \le {right}{floor}."])
    return Environment("theorem", [*setting.blocks(), claim, inequality, *_expectation(statement)])


def _initial_size(setting: Setting) -> tuple[str, ...]:
    if "D" in setting.data and setting.data["D"] != "||x_0 - x*||^2":
        return "$D$ be ", Verbatim(setting.data["D"])
    if setting.statement.has_minimiser:
        return (f"$D = {setting.quantity('distance', '0')}$",)
    return (rf"$D = f({setting.model('0')}) - \inf f$",)


def _mean_over_rounds(setting: Setting) -> str:
    statement, measure = setting.statement, setting.data["measure"]
    if setting.data["take"] == "mean_of_steps":
        steps = setting.after_rounds("k")
        counted = rf"0 < t \le {steps}" if "mean over" in setting.data else f"t < {steps}"
        return rf"\frac1{{{steps}}} \sum_{{{counted}}} " + _summand(statement, setting.quantity(measure, "t"))
    rounds = setting.data.get("mean over", "j<k").replace("<=", r" \le ")
    summand = _summand(statement, setting.quantity(measure, setting.after_rounds("j")))
    return rf"\frac1k \sum_{{{rounds}}} {summand}"


def contraction_theorem(statement: Statement, lower: float, upper: float) -> list[Block]:
    """That some Lyapunov function falls by a factor."""
    setting = Setting(statement)
    before = f"V^{{{setting.after_rounds('k')}}}"
    after = f"V^{{{setting.after_rounds('k+1')}}}"
    if statement.draws:
        before, after = (_expected(statement, V) for V in (before, after))
    claim = Paragraph(
        r"Then there is a Lyapunov function $V \ge 0$ of the state, which is quadratic in its fields and in gradients, "
        "and linear in function values. Its values $V^t$ along the run satisfy, "
        rf"for all $k \ge {statement.data.get('reached after rounds', 0)}$,"
    )
    inequality = Display([rf"{after} \le {numbers.factor(upper)}\,{before}."])
    beside = [Paragraph(r"$V$ does not bound the distance of $x$ to $x^\star$.")] * ("bounds x" in statement.data)
    theorem = Environment("theorem", [*setting.blocks(), claim, inequality, *_expectation(statement), *beside])
    sharp = f" No function of this form has a factor below ${numbers.factor(lower, ROUND_FLOOR)}$." if lower > 0 else ""
    return [theorem, NewParagraph(NUMERICAL, sharp)]


# --- worst cases -----------------------------------------------------------------------------------------------------


def worst_case_theorem(statement: Statement, lower: float, upper: float) -> list[Block]:
    """The bound after a number of steps, and how sharp it is."""
    setting = Setting(without_initial(statement))
    conditions = list(_initial_conditions(setting, statement))
    claim = Paragraph("If ", *conditions[1:], ", then") if conditions else Paragraph("Then")
    inequality = Display([rf"{_taken(setting)} \le {numbers.bound(upper)}."])
    theorem = Environment("theorem", [*setting.blocks(), claim, inequality, *_expectation(statement)])
    sharp = f" An instance reaches ${numbers.bound(lower, ROUND_FLOOR)}$." if math.isfinite(lower) else ""
    return [theorem, NewParagraph(NUMERICAL, sharp)]


def without_initial(statement: Statement) -> Statement:
    """The statement without its conditions on the first state."""
    return Statement({key: value for key, value in statement.data.items() if key != "initial"})


def _initial_conditions(setting: Setting, statement: Statement) -> Iterator[str]:
    """Each condition, after the word "and"."""
    data = statement.data
    initial = data.get("initial", "none")
    for condition in initial if isinstance(initial, list) else [initial] * (initial != "none"):
        measure, *relation, limit = condition if isinstance(condition, list) else [condition, data["initial_value"]]
        falling = "function_gap" if measure == "gap_to_last" else measure.removesuffix(" falls")
        quantity = setting.quantity(measure, "0")
        if falling != measure:
            first, last = (setting.quantity(falling, str(time)) for time in (0, data["steps"]))
            quantity = f"{first} - {_summand(setting.statement, last)}"
        sign = "=" if relation == ["=="] else r"\le"
        yield " and "
        yield f"${quantity} {sign} {numbers.as_typed(limit)}$"


def _taken(setting: Setting) -> str:
    statement, data = setting.statement, setting.data
    measure, take, steps = data["measure"], data["take"], data["steps"]
    if take == "last":
        return _expected(statement, setting.quantity(measure, str(steps)))
    if take == "run":
        return _expected(statement, rf"{symbol(measure)}(\text{{state}}^0, \dots, \text{{state}}^{{{steps}}})")
    mean = rf"\tfrac1{{{steps}}} \textstyle\sum_{{t<{steps}}} "
    if take == "average_iterate" and measure in QUANTITIES and measure_of_ours(measure):
        return _expected(statement, setting.quantity(measure, "", mean + setting.model("t")))
    if take == "average_iterate":
        return _expected(statement, rf"{symbol(measure)}({mean}\text{{state}}^t)")
    least = rf"\min_{{{int(take == 'best_after')} \le t \le {steps}}} "
    return (mean if take == "mean" else least) + _summand(statement, setting.quantity(measure, "t"))
