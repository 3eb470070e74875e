"""The proof of a theorem for all parameters on its page: the lemmas, the Lyapunov function V, and its descent in a
round.

The search has proved the theorem on *charts*: parts of the region, each with variables between 0 and 1.  The page shows
the first chart, and writes its variables as ratios of the theorem's parameters.  With L = 1 and ``gamma <= delta/4``,
the first is ``lambda_0 = 4 gamma/delta``.  The weights of V are exact.  Each is a monomial in the parameters, times a
polynomial in these ratios.

``proof_of_page`` writes the weights (``_Letters``), V and the lemmas (``../proof_text/``),
and the inequalities that give the bound (``_descent``).  ``multipliers_page.py`` adds their multipliers, where it can.
"""

from collections.abc import Sequence
from dataclasses import replace

import sympy as sp

from verify_rates.theory._lyapunov.find_theorem.template import Template
from verify_rates.theory._lyapunov.proof_text.lemmas import lemmas_of, of_decreasing_steps
from verify_rates.theory._lyapunov.proof_text.lyapunov import Lyapunov
from verify_rates.theory._lyapunov.proof_text.weights import NamedWeights
from verify_rates.theory._lyapunov.prove_theorem.charts import Chart, Cut
from verify_rates.theory._lyapunov.prove_theorem.proof import ChartProof, ParametricProof
from verify_rates.theory._lyapunov.prove_theorem.scalars import (
    RationalFunction,
    Scalar,
    expression_of,
    monomial,
    to_fraction,
    to_laurent,
)
from verify_rates.theory._lyapunov.prove_theorem.statement import STEP_SIZE, substituted, symbol
from verify_rates.theory._lyapunov.state_theorem.bound import of_local_steps
from verify_rates.theory._lyapunov.state_theorem.monomials import ONE, Monomial, factor, in_latex, monomials_of
from verify_rates.theory._lyapunov.state_theorem.multipliers_page import Notation, details_of_proof
from verify_rates.theory._lyapunov.state_theorem.weight import candidates
from verify_rates.theory._lyapunov.state_theorem.wording import Wording
from verify_rates.theory._symbolic.assumptions.sentences import listed
from verify_rates.theory._typeset import page as _page
from verify_rates.theory._typeset.setting import Setting
from verify_rates.theory._typeset.sums import times
from verify_rates.theory._typeset.text import Block, Environment, Paragraph

SHORT_DIGITS = 8  # a number with more gets a name


class _Letters:
    """Writes the functions on a chart in the letters of the theorem, at L = 1."""

    def __init__(self, chart: Chart, template: Template, wording: Wording) -> None:
        self.chart = chart
        self.every_H = wording.said.every_H
        self.share = wording.share_of_steps
        self.variables = [symbol(STEP_SIZE), *(template.with_sample_size(one.variable) for one in chart.parameters)]
        first = next((k for k, cut in enumerate(chart.cuts) if 0 in cut), len(chart.cuts))
        self._cut(chart.cuts[:first])
        self.variables[0] /= expression_of(replace(chart, cuts=chart.cuts[:first]).limit, self.variables)
        self._cut(chart.cuts[first:])
        for parameter, number in chart.binding_limits.items():
            limit = template.with_sample_size(chart.statement.limits[number])
            self.variables[1 + chart.parameters.index(parameter)] = symbol(STEP_SIZE) / limit
        self.ratios = [rf"\lambda_{k}" for k in range(chart.variable_count)]
        self.named = NamedWeights(self.ratios)

    def _cut(self, cuts: Sequence[Cut]) -> None:
        for i, j in cuts:
            self.variables[i] /= self.variables[j]

    def _monomial(self, value: Scalar) -> Monomial:
        (term,) = monomials_of(expression_of(value, self.variables), self.chart.parameters)
        return of_local_steps(term, self.every_H.count, self.share) if self.every_H else term

    def exactly(self, value: Scalar, scale: Monomial = ONE) -> str:
        if not isinstance(value, RationalFunction) or len(value.top) == len(value.bottom) == 1:
            return (self._monomial(value) * scale).latex()
        expression = expression_of(value, self.variables)
        if self.every_H:
            changes = {STEP_SIZE: symbol(STEP_SIZE) * symbol(self.every_H.count), self.share or "": 1 - 1 / symbol("H")}
            expression = substituted(expression, changes)
        expression = sp.factor(expression * scale.expression)
        text = sp.latex(expression, symbol_names={s: in_latex(s.name) for s in expression.free_symbols})
        return f"({text})" if expression.is_Add else text

    def weight(self, value: Scalar) -> str:
        if not value:
            return "0"
        terms = to_laurent(value, self.chart.variable_count)
        if len(terms) == 1:
            term = self._monomial(value)
            self.named.note([term.size])
            return term.latex(as_decimal=term.is_decimal(SHORT_DIGITS))
        least = tuple(map(min, zip(*terms, strict=True)))
        common = self._monomial(monomial(least))
        polynomial = {_less(exponents, least): to_fraction(c) * common.size for exponents, c in terms.items()}
        name = self.named.name(polynomial)
        return name if common**1 == ONE else times(name, (common**1).latex())

    def rows(self, more: Sequence[int]) -> list[str]:
        """Those that define the weights, the ratios that these read, and some more ratios."""
        return [*self.named.rows, *filter(None, [self.definitions(sorted({*self.named.used, *more}))])]

    def definitions(self, used: Sequence[int]) -> str:
        """The row that defines these ratios, or nothing."""
        variables = (monomial(tuple(int(j == k) for j in range(self.chart.variable_count))) for k in used)
        ratios = [f"{self.ratios[k]} = {self.exactly(one)}" for k, one in zip(used, variables, strict=True)]
        return "&" + r", \qquad ".join(ratios) if ratios else ""

    def of_place(self, value: Scalar, place: int) -> str:
        """The proof counts some fields in multiples of H."""
        return self.exactly(value, factor(self.every_H.count, -self.every_H.powers[place]) if self.every_H else ONE)


def _less(exponents: Sequence[int], least: Sequence[int]) -> tuple[int, ...]:
    return tuple(a - b for a, b in zip(exponents, least, strict=True))


def _at_unit_smoothness(terms: Sequence[Monomial], scale: str | None = None) -> str:
    ones = (factor("L", term.power("L")) * factor(scale or "", term.power(scale or "")) for term in terms)
    return " + ".join((term / one).latex(as_decimal=True) for term, one in zip(terms, ones, strict=True))


def _charges_above(own: ChartProof) -> bool:
    above = own.proof.program.inequalities[0]
    return any(one.letter and own.proof.multipliers[0][one.name] for one in above.conditions)


def _not_negative(limits: Sequence[str]) -> list[Block]:
    return [Paragraph(f"The constants below are not negative, with {listed([f'${one}$' for one in limits])}.")]


def _descent(wording: Wording, own: ChartProof, letters: _Letters) -> tuple[_page.Descent, list[Block]]:
    """Where the bound is split among several constants, they get names."""
    bound, said = wording.proved_bound, wording.said
    start, floor = (_at_unit_smoothness(terms, said.scale) for terms in (bound.start, bound.floor))
    has_slack = _charges_above(own)
    if bound.progress is None:
        descent = _page.Descent(start, floor, lag=said.lag, first=said.first_rounds)
        if not has_slack:
            return descent, []
        return descent._replace(start="A", slack="B_0"), _not_negative([rf"A + B_0 \le {start}"])
    descent = _page.Descent(
        start,
        cost=_at_unit_smoothness([term * bound.progress for term in bound.floor], said.scale),
        factor=f"1 - {bound.progress.latex()}",
        lag=said.lag if isinstance(said.lag, int) else bound.first_in_latex,
        first=said.first_rounds,
    )
    _, *faster = own.proof.program.shape.factors
    if not (faster or has_slack):
        return descent, []
    parts = ["B_0"] * has_slack + [r"B/(1 - \rho)"] + [r"B'/(1 - \rho')"] * len(faster)
    limits = [" + ".join(["A", "A'"][: 1 + len(faster)]) + rf" \le {start}"]
    limits += [rf"{' + '.join(parts)} \le {floor}"] * bool(floor)
    second = [_page.Faster(f"1 - {letters.exactly(1 - r)}", "A'", "B'" * bool(floor)) for r in faster]
    descent = descent._replace(
        start="A", cost="B" * bool(floor), slack="B_0" * has_slack, faster=next(iter(second), None)
    )
    return descent, _not_negative(limits)


def _scaling(wording: Wording) -> str:
    """A free weight is chosen first."""
    if not wording.said.scale:
        return "By scaling the functions, assume $L = 1$."
    scale = in_latex(wording.said.scale)
    text = f"By scaling the functions and the lengths, assume $L = {scale} = 1$."
    if not wording.free_weight:
        return text
    bound = wording.proved_bound
    choices = ", ".join(one.latex(as_decimal=True) for one in candidates(bound, wording.free_weight))
    proved = f"We prove the bound ${' + '.join(bound.terms(latex=True))}$ for every ${scale}$"
    chosen = rf"The theorem follows with ${scale} = \max\bigl\{{{choices}\bigr\}}$."
    return rf"{proved} with $\gamma \le {bound.limit(latex=True)}$. {chosen} {text}"


def proof_of_page(wording: Wording, proof: ParametricProof, template: Template) -> Environment:
    """The proof, as it is on the first of the charts that cover the region."""
    setting = Setting(wording.statement, parameters=wording.open_hypers)
    own = proof.charts[0]
    letters = _Letters(own.chart, template, wording)
    program = own.proof.program
    weights = [list(map(letters.weight, function)) for function in own.proof.weights]
    lyapunov = Lyapunov(setting, program.round, program.pairs, weights, letters.exactly, letters.of_place)
    opening = _scaling(wording)
    smaller = sorted({k for cut in own.cuts for k in cut})
    definition = lyapunov.whole(letters.rows(smaller)) if letters.named.fit else []
    if definition:
        part = listed([rf"${letters.ratios[k]} \le 1$" for k in sorted({*smaller, *letters.named.used})])
        opening += f" Here is the part of the region where {part}; the others have their own weights." * bool(smaller)
    elif smaller:
        opening += f" The region is cut into {len(proof.charts)} parts with their own weights."
    storages = len(program.shape.factors) if program.shape.two_storages else 1
    lemmas = lemmas_of(program.round, program.shape, storages, is_for_every_H=bool(wording.said.every_H))
    descent, limits = _descent(wording, own, letters)
    notation = Notation(letters.exactly, letters.of_place, letters.ratios, letters.definitions)
    details = details_of_proof(setting, own, notation) if definition and not wording.said.decreasing else []
    blocks = [Paragraph(opening), *lemmas, *(definition or lyapunov.outline()), *limits]
    page = _page.proof(setting, blocks, descent, details)
    if numbers := wording.said.decreasing:
        more = of_decreasing_steps(numbers.slowness, numbers.growth, numbers.degree, bool(descent.faster))
        return Environment(page.kind, [*page.blocks, more])
    return page
