"""The theorem of a step that changes with t, and its proof, in LaTeX."""

from __future__ import annotations

from collections.abc import Sequence
from decimal import ROUND_FLOOR
from fractions import Fraction

import sympy as sp

from verify_rates.solvers.traced.latex import parameter_symbol
from verify_rates.theory.lyapunov._schedules.search import ScheduleProof
from verify_rates.theory.symbolic.assumptions._sentences import listed
from verify_rates.theory.symbolic.assumptions.statement import Statement
from verify_rates.theory.typeset import numbers
from verify_rates.theory.typeset._page import SUPPLEMENT, expected, theorem
from verify_rates.theory.typeset.setting import Setting
from verify_rates.theory.typeset.text import Display, Environment, Paragraph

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


def _argument(setting: Setting, proof: ScheduleProof) -> Environment:
    statement = setting.statement
    E = r"\mathbb E\," * bool(statement.draws)
    measure = expected(statement, setting.quantity(setting.data["measure"], setting.after_rounds("k")))
    unit = "steps" if statement.steps_per_round == 1 else f"rounds of {statement.steps_per_round} steps"
    of_state = f"of the state after $k$ {unit}"
    rows = [rf"{E}V_{{k+1}} - B_{{k+1}} \le \rho_k\,({E}V_k - B_k),"]
    if proof.induction.plan.settling:
        names = rf"functions $V_k$ and $W_k$ {of_state}, numbers $B_k, C_k$, and factors $\rho_k, \rho'_k, \rho''_k"
        rows += [rf"{E}W_{{k+1}} - C_{{k+1}} \le \rho'_k\,({E}V_k - B_k) + \rho''_k\,({E}W_k - C_k),"]
        rows += [r"V_0 \le B_0, \qquad W_0 \le C_0,"]
        last, level = "W", "C"
    else:
        names = rf"functions $V_k$ {of_state}, numbers $B_k$, and factors $\rho_k"
        rows += [r"V_0 \le B_0,"]
        last, level = "V", "B"
    rows += [rf"{measure} \le {E}{last}_k."]
    opening = Paragraph(
        rf"There are {names} \ge 0$. All their weights are rational functions of $k$. ",
        SUPPLEMENT,
        r" For all $k \ge 0$,",
    )
    closing = Paragraph(
        rf"By induction, ${E}{last}_k \le {level}_k$ for all $k$, and ${level}_k$ is at most the theorem's right side."
    )
    return Environment("proof", [opening, Display([f"&{row}" for row in rows]), closing])
