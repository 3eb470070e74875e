"""Write a theorem or a claim as text and as LaTeX, in the form that a comparison stores."""

from contextlib import suppress

import sympy as sp

from verify_rates._job.compare.answer.result import Statement
from verify_rates._job.pricing.number_formats import format_condition
from verify_rates._job.tuning.question.error_measures import describe_error
from verify_rates.errors import Unsupported
from verify_rates.theory._lyapunov.prove_theorem.statement import symbol
from verify_rates.theory._time_complexity.answer import InSeconds
from verify_rates.theory._time_complexity.law import Law, renamed
from verify_rates.theory._time_complexity.step_price import StepPricer

LATEX = {"sigma2": r"{\sigma^2}", "zeta2_star": r"{\zeta_\star^2}", "zeta2_sup": r"{\zeta^2}"}
OBVIOUS_CONDITIONS = {"0 < delta", "delta <= 1", "0 < mu", "mu > 0", "mu <= L", "1 <= n", "1 <= H", "0 <= -1 + 1/delta"}
MEANS = {"mean": " over the starts of the rounds", "mean_of_steps": " over the steps"}


def state_bound(formula: Law, network: StepPricer | None) -> Statement:
    """Write the bound as text and as LaTeX; with a network, also its order in seconds for sparse messages."""
    seconds = order = remarks = ""
    if network is not None:
        in_seconds = InSeconds(formula, network)
        seconds = str(in_seconds)
        with suppress(Unsupported):
            order, remarks = in_seconds.formula_in_latex, in_seconds.latex().blocks[-1].latex()
    bound, bound_latex = (_write_bound(formula, latex) for latex in (False, True))
    region, region_latex = (_write_conditions(formula, latex) for latex in (False, True))
    quantity = describe_error(formula.measure, formula.take) + MEANS.get(formula.take, "")
    if formula.unbiased:
        compressor = "unbiased"
    else:
        compressor = "contractive" if "delta" in formula.settings else ""
    return Statement(quantity, compressor, bound, region, seconds, bound_latex, region_latex, order, remarks)


def _write(expression: sp.Basic, latex: bool) -> str:
    names = {free: LATEX[str(free)] for free in expression.free_symbols if str(free) in LATEX}
    return sp.latex(expression, symbol_names=names) if latex else str(expression)


def _insert_server_step(formula: Law, expression: sp.Expr) -> sp.Basic:
    """Put the value of the server's step size into an expression of the theorem.

    If the result is the bound in use, the theorem can be printed as it is stated, since the conditions give that value.
    """
    name = formula.theorem.server_step if formula.theorem else ""
    return renamed(expression, {name: formula.hyper[name]} if name in formula.hyper else {})


def _write_bound(formula: Law, latex: bool) -> str:
    """Write the right side of the bound.  The terms that fall with the rounds k come first."""
    if formula.theorem and formula.bound == _insert_server_step(formula, formula.theorem.expression):
        return " + ".join(formula.theorem.bound.terms(latex))
    terms = sorted(sp.Add.make_args(formula.bound), key=lambda term: (not term.has(symbol("k")), str(term)))
    bound = " + ".join(_write(term, latex) for term in terms)
    if formula.has_constants:
        return bound
    return rf"O\Bigl({bound}\Bigr)" if latex else f"O({bound})"


def _write_conditions(formula: Law, latex: bool) -> list[str]:
    """Write the limit of the step size, and the conditions that do not go without saying."""
    if formula.theorem and formula.limit == _insert_server_step(formula, formula.theorem.limit):
        limit = formula.theorem.bound.limit(latex)
    else:
        limit = _write(formula.limit, latex)

    conditions = [condition for condition in formula.conditions if str(condition) not in OBVIOUS_CONDITIONS]
    if formula.first != 1:  # the bound holds only from some round on
        first_rounds = [first for first in sp.Max.make_args(formula.first) if first != 1]
        conditions += [sp.Ge(sp.Symbol("k"), first, evaluate=False) for first in first_rounds]
    conditions += [sp.Eq(sp.Symbol(name), value, evaluate=False) for name, value in formula.hyper.items()]

    if latex:
        relation = "=" if formula.sets_step else r"\le"
        return [rf"\gamma {relation} {limit}", *(_write(condition, latex) for condition in conditions)]
    relation = "=" if formula.sets_step else "<="
    return [f"gamma {relation} {limit}", *map(format_condition, conditions)]
