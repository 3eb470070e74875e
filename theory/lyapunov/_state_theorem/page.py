"""The page of a theorem for all parameters: V in letters, and the inequality of one round."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import replace
from decimal import Context
from fractions import Fraction

import sympy as sp

from verify_rates.theory.lyapunov._find_theorem.sketch import Sketch
from verify_rates.theory.lyapunov._prove_theorem.charts import Chart, Cut
from verify_rates.theory.lyapunov._prove_theorem.proof import ChartProof, LetterProof
from verify_rates.theory.lyapunov._prove_theorem.scalars import Scalar, Sym, expression_of, from_laurent, laurent
from verify_rates.theory.lyapunov._prove_theorem.statement import STEP_SIZE, symbol
from verify_rates.theory.lyapunov._state_theorem.bound import LetterBound
from verify_rates.theory.lyapunov._state_theorem.monomials import DIGITS, Monomial, factor, in_latex, monomials_of
from verify_rates.theory.lyapunov._state_theorem.wording import Wording
from verify_rates.theory.lyapunov.readable._lyapunov import lyapunov_blocks
from verify_rates.theory.symbolic.assumptions._sentences import listed
from verify_rates.theory.typeset import _page
from verify_rates.theory.typeset.setting import Setting
from verify_rates.theory.typeset.text import Block, Environment, Paragraph

LEADING = "Each weight is shown by its leading term for short steps, to three digits."


def theorem_of_page(wording: Wording) -> Environment:
    """The theorem or the conjecture."""
    setting = Setting(wording.statement, parameters=wording.open_hypers)
    ties = [f"{in_latex(name)} = {wording.written(tie, latex=True)}" for name, tie in wording.ties().items()]
    if wording.is_weighted:
        ties += [rf"W = \sum_{{j<H}} r^j$ with $r = {wording.written(wording.fade, latex=True)}"]
    *ranges, step = wording.conditions(latex=True)
    region = listed([f"${condition}$" for condition in (*ranges, *ties, step)])
    stated = _page.theorem(
        setting,
        " + ".join(wording.bound.terms(latex=True)),
        region=region if wording.certificate else f"{region}, where $c$ is small enough and $C$ large enough",
        first_round=wording.bound.first_in_latex,
        kind="theorem" if wording.certificate else "conjecture",
    )
    return Environment(stated.kind, [*stated.blocks, *_complexity(wording)])


def _complexity(wording: Wording) -> Iterator[Block]:
    bound = wording.bound
    if bound.rounds:
        accuracy = rf"\ge {bound.least_accuracy(latex=True)}" if bound.lasting else "> 0"
        rounds = f"${bound.complexity(latex=True)}$ {wording.unit}"
        yield Paragraph(rf"With the best step size, {rounds} reach any accuracy $\epsilon {accuracy}$.")


class _Letters:
    """Writes the functions on a chart in the parameters."""

    def __init__(self, chart: Chart, sketch: Sketch) -> None:
        self.chart = chart
        self.variables = [symbol(STEP_SIZE), *(sketch.in_sizes(one.variable) for one in chart.parameters)]
        first = next((k for k, cut in enumerate(chart.cuts) if 0 in cut), len(chart.cuts))
        self._cut(chart.cuts[:first])
        self.variables[0] /= expression_of(replace(chart, cuts=chart.cuts[:first]).limit, self.variables)
        self._cut(chart.cuts[first:])
        self.is_rounded = False

    def _cut(self, cuts: Sequence[Cut]) -> None:
        for i, j in cuts:
            self.variables[i] /= self.variables[j]

    def monomial(self, value: Scalar) -> Monomial:
        (monomial,) = monomials_of(expression_of(value, self.variables), self.chart.parameters)
        return monomial

    def exactly(self, value: Scalar) -> str:
        if not isinstance(value, Sym) or len(value.top) == len(value.bottom) == 1:
            return self.monomial(value).latex()
        expression = sp.factor(expression_of(value, self.variables))
        text = sp.latex(expression, symbol_names={s: in_latex(s.name) for s in expression.free_symbols})
        return f"({text})" if expression.is_Add else text

    def weight(self, value: Scalar) -> str:
        """Notes whether it has left anything out."""
        if not value:
            return "0"
        terms = laurent(value, self.chart.count)
        leading = min(terms, key=lambda exponents: (exponents[0], sum(exponents), exponents))
        monomial = self.monomial(from_laurent({leading: terms[leading]}))
        size = Fraction(Context(DIGITS + 2).divide(*monomial.size.as_integer_ratio()))
        if len(terms) > 1 or size != monomial.size:
            self.is_rounded = True
            size = Fraction(Context(DIGITS).divide(*monomial.size.as_integer_ratio()))
        return Monomial(monomial.powers, size).latex(as_decimal=True)


def _at_unit_smoothness(terms: Sequence[Monomial]) -> str:
    return " + ".join((term * factor("L", -term.power("L"))).latex(as_decimal=True) for term in terms)


def _charges_above(own: ChartProof) -> bool:
    above = own.proof.program.inequalities[0]
    return any(one.letter and own.proof.multipliers[0][one.name] for one in above.conditions)


def _descent(bound: LetterBound, proof: LetterProof, letters: _Letters) -> tuple[_page.Descent, list[Block]]:
    """Where the bound is split among several constants, they get names."""
    own = proof.charts[0]
    start, floor = map(_at_unit_smoothness, (bound.start, bound.floor))
    if bound.progress is None:
        return _page.Descent(start, floor), []
    program = own.proof.program
    descent = _page.Descent(
        start,
        cost=_at_unit_smoothness([term * bound.progress for term in bound.floor]),
        factor=f"1 - {bound.progress.latex()}",
        lag=program.shape.lag,
        first=bound.first - program.shape.lag,
    )
    _, *faster = program.shape.factors
    has_slack = any(map(_charges_above, proof.charts))
    if not (faster or has_slack):
        return descent, []
    parts = ["B_0"] * has_slack + [r"B/(1 - \rho)"] + [r"B'/(1 - \rho')"] * len(faster)
    limits = [" + ".join(["A", "A'"][: 1 + len(faster)]) + rf" \le {start}"]
    limits += [rf"{' + '.join(parts)} \le {floor}"] * bool(floor)
    second = [_page.Faster(f"1 - {letters.exactly(1 - r)}", "A'", "B'" * bool(floor)) for r in faster]
    descent = descent._replace(
        start="A", cost="B" * bool(floor), slack="B_0" * has_slack, faster=next(iter(second), None)
    )
    return descent, [Paragraph(f"The constants below are not negative, with {listed([f'${one}$' for one in limits])}.")]


def proof_of_page(wording: Wording, proof: LetterProof, sketch: Sketch) -> Environment:
    """V in letters, and the inequality of one round."""
    setting = Setting(wording.statement, parameters=wording.open_hypers)
    own = proof.charts[0]
    letters = _Letters(own.chart, sketch)
    program = own.proof.program
    weights = [list(map(letters.weight, function)) for function in own.proof.weights]
    remark = LEADING * letters.is_rounded
    lyapunov = lyapunov_blocks(
        setting, program.round, program.pairs, weights, str, in_vectors=letters.exactly, remark=remark
    )
    opening = "By scaling the functions, assume $L = 1$."
    if len(proof.charts) > 1:
        opening += f" The region is cut into {len(proof.charts)} parts with their own weights; these are the first's."
    descent, limits = _descent(wording.bound, proof, letters)
    return _page.proof(setting, [Paragraph(opening), *lyapunov, *limits], descent)
