"""The order of the seconds that a bound needs to reach eps, as text and as LaTeX.

The order is the largest of some products of powers.  The steps of gradient descent (the "unit") stand in front, and the
terms are grouped into "regimes" by their cost: computing, latency or bandwidth.  V abbreviates the noise and Z^2 the
heterogeneity, both relative to eps.  Further sentences say from where on a cost outweighs the computation
(``borders``), and which local steps H, delay tau and share delta reach the order (``rule``).  The link is "hidden" if a
step lasts about as long as its computation.
"""

import re
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from functools import cached_property

from verify_rates.theory._lyapunov.state_theorem.monomials import Monomial, factor
from verify_rates.theory._symbolic.assumptions.sentences import listed
from verify_rates.theory._time_complexity.monomials import ONE, bounds_on, needed
from verify_rates.theory._time_complexity.order import COSTS, EPS, SECONDS, Order, Rule
from verify_rates.theory._typeset.text import Block, Display, NewParagraph, Paragraph, Verbatim

TERMS_IN_A_ROW = 4
COMPUTE = factor(COSTS["compute"])
SCALES = {"distance": factor("L") * factor("mu"), "function_gap": factor("L")}  # of a squared gradient over eps


@dataclass(frozen=True)
class Wording:
    """``plain`` is the order at H = 1, where that has fewer terms.  ``order`` is then the best for H >= 2."""

    order: Order
    plain: Order | None

    @cached_property
    def _short(self) -> dict[str, tuple[str, int]]:
        """The letters that are abbreviated, each with its abbreviation and the power of that."""
        letters = sorted(letter.name for letter in self.order.law.bound.free_symbols)
        short = {"sigma2": ("V", 1)} if "sigma2" in letters else {}
        return short | dict.fromkeys([name for name in letters if name.startswith("zeta2")][:1], ("Z", 2))

    @cached_property
    def _scale(self) -> Monomial:
        law = self.order.law
        scale = SCALES.get(law.measure, ONE)
        return EPS * (scale if set(scale.powers) <= set(law.letters) else ONE)

    def _shortened(self, term: Monomial) -> Monomial:
        for name, (letter, power) in self._short.items():
            term *= (factor(letter, power) * self._scale / factor(name)) ** term.power(name)
        return term

    def _terms(self, terms: Sequence[Monomial]) -> list[Monomial]:
        return sorted((self._shortened(term / self.order.unit) for term in terms), key=_simplest)

    @cached_property
    def _regimes(self) -> dict[str, list[Monomial]]:
        return {name: self._terms(terms) for name, terms in self.order.regimes().items() if terms}

    def formula(self, latex: bool = False) -> str:
        """O(...), with the abbreviations."""
        return self._of_order(
            _extreme("max", [term for terms in self._regimes.values() for term in terms], latex), latex
        )

    def _of_order(self, largest: str, latex: bool) -> str:
        unit = "" if self.order.unit == ONE else _written(self.order.unit, latex) + " "
        if latex:
            return (r"\tilde O" if self.order.has_logarithm else "O") + rf"\Bigl({unit}{largest}\Bigr)"
        return f"O({unit}{largest})"

    def abbreviations(self, latex: bool = False) -> dict[str, str]:
        """V, Z and N."""
        meant = {factor(*short).text(): factor(name) / self._scale for name, short in self._short.items()}
        texts = {name: _written(value, latex) for name, value in meant.items()}
        if any(re.search(r"\bN\b", border) for border in self.borders().values()):
            texts["N"] = _extreme("max", self._of_compute, latex)
        return texts

    @cached_property
    def _of_compute(self) -> list[Monomial]:
        return [term / COMPUTE for term in self._regimes.get("compute", [])]

    def borders(self, latex: bool = False) -> dict[str, str]:
        """For the latency and the bandwidth: the cost from which on its terms exceed those of the computation.

        A term with both counts for neither, since the other cost alone can make it large.
        """
        if not self._of_compute:
            return {}
        steps = factor("N") if len(self._of_compute) > 1 else self._of_compute[0]
        known = [term / steps for term in self._of_compute] + [self._shortened(one) for one in self.order.known]
        borders = {}
        for name, other in (("latency", "bandwidth"), ("bandwidth", "latency")):
            if terms := [term for term in self._regimes.get(name, []) if not term.power(COSTS[other])]:
                small = [term / (steps * COMPUTE) for term in terms]
                _, least = bounds_on(COSTS[name], needed(small, known))
                if [term / factor(COSTS[name]) for term in terms] == self._of_compute:  # both costs count alike
                    least = [COMPUTE]
                ratio = _extreme("min", sorted((one / COMPUTE for one in least), key=_simplest), latex)
                cost = _written(factor(COSTS[name]) / COMPUTE, latex)
                borders[name] = rf"{cost} \ge {ratio}" if latex else f"{cost} >= {ratio}"
        return borders

    @cached_property
    def is_hidden(self) -> bool:
        """Whether the settings that hide the link have the best order."""
        return self.order.hiding is not None and self.order.is_reached_by(self.order.hiding)

    def _texts(self, rule: Rule, latex: bool) -> dict[str, str]:
        texts = {}
        for name, terms in rule.items():
            in_units = [self._shortened(term * self.order.unit ** term.power(SECONDS)) for term in terms]
            in_units = [term * (factor("M") / factor(SECONDS)) ** term.power(SECONDS) for term in in_units]
            texts[name] = _extreme("min" if name == "delta" else "max", sorted(in_units, key=_simplest), latex)
        return texts

    def rule(self, latex: bool = False) -> dict[str, str]:
        """Settings with the best order.  M stands for the maximum in the order."""
        return self._texts(self.order.hiding if self.is_hidden and self.order.hiding else self.order.mildest, latex)

    def meanings(self) -> dict[str, str]:
        """Of the costs."""
        sending = "of transfers in a round" + ", divided by the share that is sent" * (
            "delta" in self.order.law.settings
        )
        return dict(zip(COSTS.values(), ("for a gradient", "of latency in a round", sending), strict=True))

    def _sentences(self, latex: bool) -> Iterator[str]:
        """All that follows the order."""

        def math(text: str) -> str:
            return f"${text}$" if latex else text

        def equal(texts: dict[str, str]) -> str:
            names = {name: _written(factor(name), latex) if name.isalpha() else name for name in texts}
            return listed([math(f"{names[name]} = {text}") for name, text in texts.items()])

        at_most = r"\le" if latex else "<="
        if abbreviations := self.abbreviations(latex):
            yield f"we write {equal(abbreviations)}"
        if self.order.law.unbiased:
            share = _written(factor("delta"), latex)
            yield f"a message keeps the share {math(f'{share} = ' + _written(factor('1 + omega', -1), latex))}"
        if self.order.unit.power("eps"):
            yield f"it is for {math(f'{_written(EPS, latex)} {at_most} {_written(self.order.unit * EPS, latex)}')}"
        if self.order.provisos:
            provisos = listed([math(_written(self._shortened(one), latex)) for one in self.order.provisos])
            yield f"it needs {provisos} below a small constant"
        for name, border in self.borders(latex).items():
            yield f"the {name} outweighs the computation if {math(border)}"
        if latex and self.order.law.settings:  # a terminal gives each setting a line
            hidden = "; so the link is hidden, up to a constant" if self.is_hidden else ""
            yield f"the order is reached by {equal(self.rule(latex))}{hidden}"
        if self.order.law.settings and self.order.hiding and not self.is_hidden:
            yield f"hiding the link by {equal(self._texts(self.order.hiding, latex))} does not always reach it"
        if self.plain:
            terms = (term for terms in Wording(self.plain, None)._regimes.values() for term in terms)
            others = listed([math(_written(term, latex)) for term in terms])
            yield f"with {math('H = 1')}, which may be far faster, the terms are {others}"
        if self.order.has_cost_of_compression:
            uncompressed = math(f"{_written(factor('delta'), latex)} = 1")
            yield f"with {uncompressed} some terms of the bound vanish, so that may be far faster than this order"

    def _chosen(self, latex: bool) -> str:
        texts = {name: _written(factor(name), latex) for name in ("gamma", *self.order.law.settings)}
        if self.plain:
            texts["H"] = r"H \ge 2" if latex else "H >= 2"
        if self.order.has_cost_of_compression:
            texts["delta"] = r"\delta \le 1/2" if latex else "delta <= 1/2"
        return listed([f"${text}$" if latex else text for text in texts.values()])

    def lines(self) -> Iterator[str]:
        """For a terminal."""
        law = self.order.law
        logarithm = ", up to a logarithm" * self.order.has_logarithm
        yield f"in seconds, with the best {self._chosen(latex=False)}{logarithm} (the bound is {law.standing}):"
        yield f"{self._of_order('M', latex=False)} seconds reach eps, where M is the largest of these terms:"
        for name, terms in self._regimes.items():
            yield f"  {name + ':':11}{', '.join(term.text() for term in terms)}"
        if law.settings:
            hidden = ", which hide the link up to a constant" if self.is_hidden else ""
            yield f"the order is reached by these settings{hidden}:"
            yield from (f"  {name} = {text}" for name, text in self.rule().items())
        yield from self._sentences(latex=False)

    def blocks(self) -> Iterator[Block]:
        """For a paper."""
        law = self.order.law
        costs = listed([f"${factor(name).latex()}$ seconds {meaning}" for name, meaning in self.meanings().items()])
        yield NewParagraph(
            f"Suppose that the network has {costs}. With the best {self._chosen(latex=True)}, the bound for ",
            Verbatim(law.method.name),
            " (",
            Verbatim(law.standing),
            rf") reaches $\epsilon$ in ${self._of_order('M', latex=True)}$ seconds. ",
            "Here $M$ is the largest of these terms:",
        )
        yield Display(list(self._rows()))
        yield Paragraph(" ".join(f"{text[0].upper()}{text[1:]}." for text in self._sentences(latex=True)))

    def _rows(self) -> Iterator[str]:
        for name, terms in self._regimes.items():
            for first in range(0, len(terms), TERMS_IN_A_ROW):
                label = "" if first else rf"\text{{{name}:}}\quad"
                row = (_written(term, latex=True) for term in terms[first : first + TERMS_IN_A_ROW])
                yield f"{label} &" + r",\quad ".join(row)


def _simplest(term: Monomial) -> tuple[int, float, str]:
    return len(term.powers), sum(abs(float(power)) for power in term.powers.values()), term.text()


def _written(term: Monomial, latex: bool) -> str:
    """On a page, a plain V is the Lyapunov function."""
    return term.latex().replace(r"\mathtt{V}", r"\mathcal{V}") if latex else term.text()


def _extreme(which: str, terms: Sequence[Monomial], latex: bool) -> str:
    texts = ", ".join(_written(term, latex) for term in terms)
    if len(terms) == 1:
        return texts
    return rf"\{which}\bigl\{{{texts}\bigr\}}" if latex else f"{which}({texts})"
