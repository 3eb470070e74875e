"""The theorem of a step that changes with t, and its proof, in LaTeX.

The proof shows ``E V_(k+1) - B_(k+1) <= rho_k (E V_k - B_k)`` and ``V_0 <= B_0``, for a Lyapunov function V and the
bound B_k.  So ``E V_k <= B_k`` for all k, and V lies above the measure.  ``system.py`` has these inequalities, and
those of a second function W.  ``page_of`` writes the theorem, ``_definitions`` the functions, and ``_argument`` the
induction.
"""

from collections.abc import Sequence
from decimal import ROUND_FLOOR
from fractions import Fraction

import sympy as sp

from verify_rates.solvers._tracing.latex import parameter_symbol
from verify_rates.theory._lyapunov.proof_text.lyapunov import Lyapunov
from verify_rates.theory._lyapunov.proof_text.weights import NamedWeights
from verify_rates.theory._lyapunov.prove_theorem.scalars import Scalar, expression_of, to_fraction, to_laurent
from verify_rates.theory._lyapunov.schedules.search import ScheduleProof
from verify_rates.theory._symbolic.assumptions.sentences import listed
from verify_rates.theory._symbolic.assumptions.statement import Statement
from verify_rates.theory._typeset import numbers
from verify_rates.theory._typeset.page import CHECKED, SUPPLEMENT, expected, theorem
from verify_rates.theory._typeset.setting import Setting
from verify_rates.theory._typeset.text import Block, Display, Environment, Paragraph

Term = tuple[str, str, int]  # a number, the letter that it multiplies, and the power of 1/(k + shift)


def page_of(statement: Statement, proof: ScheduleProof, terms: Sequence[Term]) -> tuple[Environment, Environment]:
    """The theorem and its proof."""
    scripted = proof.induction.round
    first = {name: [float(getattr(scripted.question.hyper, name))] for name in scripted.schedules}
    setting = Setting(Statement({**statement.data, "hyper": statement.data["hyper"] | first}), parameters=first)
    schedules = scripted.schedules.items()
    formulas = [f"${parameter_symbol(name)} = {sp.latex(sp.factor(formula))}$" for name, formula in schedules]
    base = f"k + {numbers.bound(scripted.shift, ROUND_FLOOR)}"

    def written(number: str, letter: str, power: int) -> str:
        top = numbers.bound(Fraction(number)) + rf"\,{letter}" * bool(letter)
        return {0: top, 1: rf"\frac{{{top}}}{{{base}}}"}.get(power, rf"\frac{{{top}}}{{({base})^{power}}}")

    right = " + ".join(written(*term) for term in terms)
    return theorem(setting, right, region=f"{listed(formulas)} in step $t$" if formulas else ""), _argument(
        setting, proof
    )


def _definitions(setting: Setting, proof: ScheduleProof) -> list[Block]:
    """V and W, with their exact weights."""
    scripted = proof.induction.round
    named = NamedWeights(["u"])

    def weight(value: Scalar) -> str:
        polynomial = {exponents: to_fraction(c) for exponents, c in to_laurent(value, 1).items()}
        return named.name(polynomial) if polynomial else "0"

    weights = [list(map(weight, function.weights)) for function in proof.functions]
    pairs = proof.induction.program.pairs
    lyapunov = Lyapunov(setting, scripted, pairs, weights, _in_u, names=("V", "W"))
    shift = numbers.exactly(scripted.shift)
    opening = Paragraph(rf"In round $k$, let $u = \frac{{{shift}}}{{k + {shift}}}$.")
    whole = lyapunov.whole(named.rows) if named.fit else []
    return [opening, *(whole or lyapunov.outline())]


def _in_u(value: Scalar) -> str:
    expression = sp.factor(expression_of(value, [sp.Symbol("u")]))
    return f"({sp.latex(expression)})" if expression.is_Add else sp.latex(expression)


def _factor(proof: ScheduleProof) -> str:
    """Of V in round k."""
    k, shift = sp.Symbol("k"), sp.Rational(*proof.induction.round.shift.as_integer_ratio())
    return sp.latex(sp.factor(expression_of(proof.induction.factor, [shift / (k + shift)])))


def _argument(setting: Setting, proof: ScheduleProof) -> Environment:
    statement = setting.statement
    E = r"\mathbb E\," * bool(statement.draws)
    measure = expected(statement, setting.quantity(setting.data["measure"], setting.after_rounds("k")))
    unit = "steps" if statement.steps_per_round == 1 else f"rounds of {statement.steps_per_round} steps"
    rows = [rf"{E}V_{{k+1}} - B_{{k+1}} \le \rho_k\,({E}V_k - B_k), \qquad \rho_k = {_factor(proof)},"]
    if settling := proof.induction.plan.settling:
        of_V, of_W = numbers.exactly(settling), numbers.exactly(1 - settling)
        rows += [rf"{E}W_{{k+1}} - C_{{k+1}} \le \rho_k\,[{of_V}\,({E}V_k - B_k) + {of_W}\,({E}W_k - C_k)],"]
        rows += [r"V_0 \le B_0, \qquad W_0 \le C_0,"]
        names, last, level = "$V_k$ and $W_k$ for the functions", "W", "C"
    else:
        rows += [r"V_0 \le B_0,"]
        names, last, level = "$V_k$ for $V$", "V", "B"
    rows += [rf"{measure} \le {E}{last}_k."]
    levels = "$B_k$ and $C_k$" if settling else "$B_k$"
    opening = Paragraph(
        f"Write {names} after $k$ {unit}. The certificate has numbers {levels}, and ${level}_k$ is at most the "
        rf"theorem's right side. {CHECKED} {SUPPLEMENT} For all $k \ge 0$,"
    )
    closing = Paragraph(rf"By induction, ${E}{last}_k \le {level}_k$ for all $k$.")
    return Environment("proof", [*_definitions(setting, proof), opening, Display([f"&{row}" for row in rows]), closing])
