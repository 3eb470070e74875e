"""A theorem for all parameters in words: its region, its assumptions and its inequality."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass
from fractions import Fraction
from functools import cached_property

from verify_rates.theory.lyapunov._find_theorem.every_h import DRIFT, is_weighted
from verify_rates.theory.lyapunov._find_theorem.search import Finding
from verify_rates.theory.lyapunov._find_theorem.sketch import SHARE
from verify_rates.theory.lyapunov._prove_theorem.charts import Chart
from verify_rates.theory.lyapunov._prove_theorem.statement import OF_THE_DOWNLINK, STEP_SIZE, Parameter, Range
from verify_rates.theory.lyapunov._state_theorem.bound import LetterBound, printed
from verify_rates.theory.lyapunov._state_theorem.monomials import Monomial, factor
from verify_rates.theory.lyapunov.answers import QUANTITIES
from verify_rates.theory.lyapunov.proof.rate_program import Take
from verify_rates.theory.symbolic.assumptions._record import Key
from verify_rates.theory.symbolic.assumptions.statement import Statement

OF_THE_PROOF_AT_NUMBERS = ("tuned", "target", "D", Key.MEAN_OVER)
RANGES = {  # @ is the parameter, and ? the relation at its closed end
    Range.SHARE: "0 < @ ? 1",
    Range.COMPLEMENT: "0 ? @ < 1",
    Range.ODDS: "0 ? @",
    Range.RECIPROCAL: "1 ? @",
}


@dataclass(frozen=True)
class Wording:
    """``asked`` is the statement of the rate at numbers."""

    asked: Statement
    finding: Finding
    bound: LetterBound

    @property
    def open_hypers(self) -> list[str]:
        """The hyper-parameters that have no number."""
        statement = self.finding.statement
        own = [name for name in statement.values if name in statement.question.hyper._fields]
        return [STEP_SIZE, *own, *["H"] * (statement.question.setting.summed is not None)]

    @cached_property
    def statement(self) -> Statement:
        """The theorem's own."""
        sketch = self.finding.sketch
        question = sketch.question
        own = question.statement
        data = {key: value for key, value in self.asked.data.items() if key not in OF_THE_PROOF_AT_NUMBERS}
        data |= {key: own[key] for key in ("hyper", "compressor", "downlink") if key in own}
        if question.setting.summed is not None:  # the rule then shows both kinds of steps
            data["hyper"] = {**question.statement["hyper"], "H": 2}
        values = self.finding.statement.values
        data |= {key: str(values[key]) for key in ("sampled", "consensus", "pl") if key in values}
        if multiple := question.setting.L_sample:
            data["L_sample"] = "L" if multiple == 1 else f"({multiple} L)"
        if of_server := {field: name for name, field in OF_THE_DOWNLINK.items() if name in values}:
            data["downlink"] = of_server
        if question.setting.mixing is None:
            data["mixing"] = None
        data[Key.STEPS_PER_ROUND] = question.steps
        if isinstance(question.measure, str):
            data["measure"] = question.measure
        parameters = {parameter.name for parameter in self.finding.statement.parameters}
        letters = {"L", *map(str, sketch.letters), *parameters.difference(self.open_hypers), *values.keys() & {"n"}}
        return Statement(data, frozenset(letters))

    def _is_closed(self, name: str) -> bool:
        """Whether the theorem covers the end of a range at which the step may go another way."""
        certificate = self.finding.certificate
        if certificate is None:
            return not Chart(self.finding.statement).tested()
        (entry,) = (one for one in certificate["parameters"] if one["name"] in (name, f"root_{name}"))
        return any(relation == "<=" for relation, _ in (entry["low"], *entry["highs"]))

    def _range(self, parameter: Parameter, latex: bool) -> str:
        name = parameter.name
        text = RANGES[parameter.range].replace("? 1", "? L" if name == "mu" else "? 1")
        text = text.replace("?", (r"\le" if latex else "<=") if self._is_closed(name) else "<")
        return text.replace("@", factor(name).latex() if latex else name)

    def _sizes(self, latex: bool) -> str:
        """Of the sample and of all workers.  The share of the first may have kept its number."""
        sketch = self.finding.sketch
        at_most = r"\le" if latex else "<="
        first = f"1 {at_most} {sketch.workers.name}"
        if sketch.frees_share:
            return f"{first} {at_most if self._is_closed(SHARE) else '<'} n"
        part = Monomial({"n": 1}, sketch.question.setting.sampled_share)
        return f"{first} = {part.latex() if latex else part.text()}"

    def _ends_of_sizes(self) -> str:
        """Whether the theorem covers a sample of all workers."""
        sketch = self.finding.sketch
        size = sketch.workers.name
        whole = f"{size} and the number n of workers are whole numbers"
        if not sketch.frees_share:
            return whole
        if self._is_closed(SHARE):
            return f"{whole}; at {size} = n all take part, and n may be 1"
        return f"{whole}; the step treats {size} = n apart, so ask for that without sampled"

    def region(self, latex: bool = False) -> list[str]:
        """The ranges, and last the limit of the step size.  The assumptions tell those of L and n."""
        sketch = self.finding.sketch
        has_sample = bool(sketch.question.setting.sampled)
        of_workers = (sketch.workers.name, *[SHARE] * has_sample, DRIFT.name)
        ranges = [self._range(one, latex) for one in self.finding.statement.parameters if one.name not in of_workers]
        ranges += [self._sizes(latex)] if has_sample else []
        ranges += [r"1 \le H" if latex else "1 <= H"] * (sketch.question.setting.summed is not None)
        return [*ranges, self._range(Parameter(STEP_SIZE), latex).removesuffix("1") + self.bound.limit(latex)]

    def ties(self) -> dict[str, Monomial]:
        """The hyper-parameters that follow a constant of the problem."""
        statement = self.finding.statement
        names = {"H", *(parameter.name for parameter in statement.parameters)}
        tied = (name for name in self.open_hypers[1:] if name not in names)
        return {name: printed(statement.values[name], self.finding)[0] for name in tied}

    def _quantity(self, index: str) -> str:
        measure = self.statement.data["measure"]
        return "E" * bool(self.statement.draws) + QUANTITIES.get(measure, f"[{measure} at @]").replace("@", index)

    @property
    def inequality(self) -> str:
        """With the measure on the left."""
        left = {
            Take.LAST: self._quantity("k"),
            Take.MEAN: f"mean_{{j<k}} {self._quantity('j')}",
            Take.MEAN_OF_STEPS: f"mean_{{t<{self.statement.steps_per_round}k}} {self._quantity('t')}",
        }
        return f"{left[self.finding.statement.take]} <= {' + '.join(self.bound.terms())}"

    @property
    def unit(self) -> str:
        """What k counts."""
        is_summed = self.finding.sketch.question.setting.summed is not None
        return "steps" if self.statement.steps_per_round == 1 and not is_summed else "rounds"

    def complexity_of(self, bound: LetterBound) -> str:
        """Nothing if a shorter step raises the floor."""
        if not bound.rounds:
            return ""
        accuracy = f"eps >= {bound.least_accuracy()}" if bound.lasting else "eps"
        return f"with the best gamma, {bound.complexity()} {self.unit} reach {accuracy}"

    def assumptions(self) -> Iterator[str]:
        """All that the theorem assumes besides its region, and what its letters mean."""
        statement = self.statement
        question = self.finding.sketch.question
        fixed = {name: _number(value) for name, value in question.hyper._asdict().items()}
        fixed = {name: text for name, text in fixed.items() if name not in self.open_hypers}
        if question.setting.summed is not None and is_weighted(self.finding.sketch):
            yield "W = 1 + r + ... + r^(H-1), where a local step keeps the share r of x"
        fixed |= {name: tie.text() for name, tie in self.ties().items()}
        values = ", ".join(f"{name} = {text}" for name, text in fixed.items())
        yield statement.data["method"] + (f" with {values}" if values else "")
        if self.finding.certificate is None:
            yield "c is some small number and C some large one; neither depends on a parameter"
        steps = statement.steps_per_round if question.setting.summed is None else "H"
        counted = "steps" if steps == 1 else f"rounds of {steps} steps"
        initial = "D = ||x_0 - x*||^2" if statement.has_minimiser else "F0 = f(x_0) - inf f"
        yield f"k counts {counted}, from {self.bound.first} on; x is the mean of the workers' models; {initial}"
        if "tau" in self.open_hypers:
            yield "tau is a whole number"
        if question.setting.sampled:
            yield self._ends_of_sizes()
        yield from (assumption.text for assumption in statement.assumptions)
        if statement.draws:
            yield f"the bound holds {statement.expectation}"


def _number(value: Fraction | int) -> str:
    decimal = f"{float(value):.12g}"
    return decimal if Fraction(decimal) == value else str(value)
