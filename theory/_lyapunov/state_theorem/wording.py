"""A theorem for all parameters in words: its region, its assumptions and its inequality.

Everything follows from what the checker accepted.  The table of assumptions has the sentences.
"""

import math
import re
from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field, replace
from fractions import Fraction
from functools import cached_property

import sympy as sp

from verify_rates.errors import Unsupported
from verify_rates.solvers._operators.builtin_operators import Polar, RobustMean, Share
from verify_rates.solvers._operators.measures import size_of
from verify_rates.theory._lyapunov.answers import OF_A_SUM, QUANTITIES, steps_in_k_rounds
from verify_rates.theory._lyapunov.proof.rate_program import Take
from verify_rates.theory._lyapunov.prove_theorem.statement import STEP_SIZE, symbol
from verify_rates.theory._lyapunov.rounds.round_question import statement_of
from verify_rates.theory._lyapunov.state_theorem.bound import LetterBound, bound_of
from verify_rates.theory._lyapunov.state_theorem.checker_verdict import Accepted, Data, names_in
from verify_rates.theory._lyapunov.state_theorem.decreasing_steps import SHIFT, DecreasingBound, decreasing_bound
from verify_rates.theory._lyapunov.state_theorem.monomials import ONE, ZERO, Monomial, factor
from verify_rates.theory._lyapunov.state_theorem.region import Interval, Region, relation
from verify_rates.theory._lyapunov.state_theorem.tuning import Tuned, tuned
from verify_rates.theory._lyapunov.state_theorem.weight import candidates, without_weight
from verify_rates.theory._symbolic.assumptions.letters import Letters
from verify_rates.theory._symbolic.assumptions.open_setting import by_arguments, with_letters
from verify_rates.theory._symbolic.assumptions.record import Key
from verify_rates.theory._symbolic.assumptions.statement import Statement
from verify_rates.theory._worst_case.question import WorstCaseQuestion

UNKNOWN_CONSTANTS = "c is some small number and C some large one; neither depends on a parameter"
INDICES = ("j", "t", "eps")
ENDS = "0<j<=k"  # of the rounds, in a mean
COUNTS = ("tau", "H")
SHOWN_STEPS = 2  # of a round, so that the update rule has both kinds of steps


@dataclass(frozen=True)
class Wording:
    """Without a certificate, it is a conjecture.

    ``question`` has the method and the measure at one point of the region.  None of its numbers is printed.
    """

    said: Accepted = field(repr=False)
    question: WorstCaseQuestion = field(repr=False)
    certificate: Data | None = field(default=None, repr=False)

    @cached_property
    def _region(self) -> Region:
        return Region(self.said)

    @cached_property
    def bound(self) -> LetterBound:
        """The limits of the step size and the terms, for the method's own step size and noise."""
        bound = self.proved_bound
        if self.free_weight:
            bound = without_weight(bound, self.free_weight)
        return bound if self.certificate else bound.without_numbers()

    @cached_property
    def proved_bound(self) -> LetterBound:
        """The bound before a free weight is chosen."""
        return bound_of(self._region)

    @property
    def free_weight(self) -> str | None:
        """The second scale, if the method does not know it."""
        formulas = [*self.said.hyper.values(), *(text for text in self.said.problem.values() if isinstance(text, str))]
        return None if any(self.said.scale in names_in(text) for text in formulas) else self.said.scale

    @property
    def parameters(self) -> dict[str, Interval]:
        """The ranges of all letters but L and the step size."""
        scale = None if self.free_weight else self.said.scale
        threshold = {scale: Interval(scale, 1, ZERO, None, has_low=False)} if scale else {}
        dimension = {"d": Interval("d", 0, ONE, None)} if self.said.problem.get("d") == "d" else {}
        return self._region.intervals | threshold | dimension

    @cached_property
    def hyper(self) -> dict[str, sp.Expr]:
        """Each hyper-parameter is a number, its letter, or a formula in other letters."""
        hyper = {name: self._region.formula(text) for name, text in self.said.hyper.items()}
        return hyper | ({"H": symbol("H")} if self.said.every_H else {})

    @cached_property
    def problem(self) -> dict[str, object]:
        """What is assumed, by the names of the arguments of a rate."""
        return by_arguments(self.said.problem, self._region.formula)

    @property
    def open_hypers(self) -> list[str]:
        """The hyper-parameters that have no number."""
        return [name for name, value in self.hyper.items() if value.free_symbols]

    @property
    def open_letters(self) -> set[str]:
        """All that have a range, or follow another letter."""
        return {*self.parameters, *self.open_hypers}

    def written(self, value: sp.Expr, latex: bool = False) -> str:
        """A formula in the letters."""
        terms = sorted(self._region.terms(value), key=lambda term: term.size < 0)
        return " + ".join(map(Monomial.latex if latex else Monomial.text, terms)).replace("+ -", "- ") or "0"

    def _constant(self, formula: str) -> Letters | Fraction:
        value = self._region.formula(formula)
        if not value.free_symbols:
            return Fraction(str(value))
        text, latex = self.written(value), self.written(value, latex=True)
        return Letters.of(f"({text})", f"({latex})") if " " in text else Letters.of(text, latex)

    @cached_property
    def statement(self) -> Statement:
        """The assumptions, with letters in place of numbers."""
        setting, letters = with_letters(self.question.setting, by_arguments(self.said.problem, self._constant))
        question = replace(self.question, setting=setting)
        if self.said.every_H:
            question = replace(question, hyper=question.hyper._replace(H=SHOWN_STEPS))
            letters |= {"H"}
        of_ends: dict[str, object] = {Key.MEAN_OVER: ENDS} if self.said.take == Take.MEAN and self.said.lag else {}
        return Statement(statement_of(question, self.said.take) | self._of_words() | of_ends, letters)

    def _of_words(self) -> dict[str, object]:
        """What operators and stated conditions assume, and where the heterogeneity is bounded."""
        d = self.said.problem.get("d")
        sentences = [f"the dimension is {d}"] * bool(d)
        for name, *numbers in self.said.operators:
            if name == RobustMean.name:
                sentences.append(RobustMean.assumed_for(str(self._constant(*numbers))))
            if name == Share.name:
                sentences.append(Share().assumed)
            if name == Polar.name:
                sentences.append(Polar(int(*numbers), d=int(str(d))).assumed)
        entries = {"operators": sentences, Key.STATED: self.said.states_conditions}
        entries[Key.ONLY_AT_START] = self.said.bounds_heterogeneity_at_start
        return {key: entry for key, entry in entries.items() if entry}

    # --- the region --------------------------------------------------------------------------------------------------

    @property
    def _has_longest_step(self) -> bool:
        (step_size,) = (parameter for parameter in self.said.parameters if parameter.name == STEP_SIZE)
        return all(high.is_included for high in step_size.highs)

    def conditions(self, latex: bool = False) -> list[str]:
        """The ranges, and last the limit of the step size.  The assumptions say that the workers are any number."""
        ranges = [one.written(latex) for one in self.parameters.values() if one != Interval("n", 0, ONE, None)]
        step_size = factor(STEP_SIZE).latex() if latex else STEP_SIZE
        if not self.bound.limits:
            return [*ranges, f"0 < {step_size}"]
        return [*ranges, f"0 < {step_size} {relation(self._has_longest_step, latex)} {self.bound.limit(latex)}"]

    def covers(self, values: Mapping[str, float]) -> bool:
        """Whether these values of L, the step size and all parameters lie in the region of a proved theorem."""
        counts = {"W": sum(self.fade_at(values) ** j for j in range(int(values["H"])))} if self.is_weighted else {}
        longest = min((limit.at({**values, **counts}) for limit in self.bound.limits), default=math.inf)
        is_short = 0 < values[STEP_SIZE] < longest or (self._has_longest_step and values[STEP_SIZE] == longest)
        return is_short and all(interval.covers(values) for interval in self.parameters.values())

    def in_certificate(self, point: Mapping[str, float]) -> dict[str, float]:
        """The values of the certificate's letters, from those of the printed ones.

        A free weight gets the value that the printed bound has chosen.  Sizes that the point lacks are 0 for that.
        """
        letters = self._region.in_certificate(point)
        if self.said.every_H and self.sums_local_steps:
            letters[STEP_SIZE] = point[STEP_SIZE] * point[self.said.every_H.count]
        if self.free_weight:
            choices = candidates(self.proved_bound, self.free_weight)
            sizes = dict.fromkeys((name for one in choices for name in one.powers if name.isidentifier()), 0.0)
            letters[self.free_weight] = max(one.at(sizes | dict(point)) for one in choices)
        return letters

    @property
    def sums_local_steps(self) -> bool:
        """Whether the certificate's gamma is that of a whole round of local steps."""
        return self.said.every_H is not None

    @property
    def share_of_steps(self) -> str | None:
        """The certificate's letter for 1 - 1/H."""
        return self._region.share_of_steps

    @property
    def is_weighted(self) -> bool:
        """Whether local steps have weights, whose sum W counts in place of H."""
        return self.said.every_H is not None and self.said.every_H.count == "W"

    @property
    def fade(self) -> sp.Expr:
        """The ratio r of those weights."""
        assert self.said.every_H is not None
        return self._region.formula(self.said.every_H.fade)

    def fade_as_factor(self, latex: bool = False) -> str:
        """r in print."""
        text = self.written(self.fade, latex)
        is_bracketed = text.startswith("(") and text.endswith(")") and text.count("(") == 1
        return text if text.isalpha() or is_bracketed else f"({text})"

    def fade_at(self, values: Mapping[str, float]) -> float:
        """r at these values."""
        return sum(term.at(values) for term in self._region.terms(self.fade))

    @property
    def server_step(self) -> str:
        """The hyper-parameter that may be any number from 1 on, if there is one."""
        names = (name for name, one in self.parameters.items() if one == Interval(name, 0, ONE, None))
        return next((name for name in names if name in self.hyper and name not in COUNTS), "")

    def ties(self) -> dict[str, sp.Expr]:
        """The hyper-parameters that follow another letter."""
        return {name: self.hyper[name] for name in self.open_hypers if self.hyper[name] != symbol(name)}

    @property
    def counts(self) -> list[str]:
        """The letters that are whole numbers, beside the number of workers."""
        size = self._region.size
        return [name for name in self.parameters if name in (*self._whole_hypers, size)]

    @property
    def _whole_hypers(self) -> list[str]:
        """Without a delay, a method may call any number tau."""
        is_late = not self.said.problem.keys().isdisjoint(("tau", "stale"))
        return [name for name in COUNTS if name in self.parameters and (name != "tau" or is_late)]

    def whole_numbers(self) -> Iterator[str]:
        """The sentences that say so."""
        yield from (f"{name} is a whole number" for name in self._whole_hypers)
        if (size := self._region.size) is None:
            return
        whole = f"{size} and the number n of workers are whole numbers"
        if self.parameters[size].is_tied:
            yield whole
        elif self.parameters[size].has_high:
            yield f"{whole}; at {size} = n all take part, and n may be 1"
        else:
            yield f"{whole}; the step treats {size} = n apart, so ask for that without a sample"

    # --- the inequality ----------------------------------------------------------------------------------------------

    @property
    def steps(self) -> int | str:
        """The number of steps in a round, or the letter H."""
        return "H" if self.said.every_H else self.question.steps

    @property
    def unit(self) -> str:
        """What k counts."""
        return "steps" if self.steps == 1 else "rounds"

    def _quantity(self, index: str) -> str:
        measure = self.statement.data["measure"]
        size = size_of(measure)
        quantities = QUANTITIES | OF_A_SUM if self.statement.is_sum else QUANTITIES
        quantity = size.text.replace("@", "x_@") if size else quantities.get(measure, f"[{measure} at @]")
        return "E" * bool(self.statement.draws) + quantity.replace("@", index)

    @property
    def inequality(self) -> str:
        """The inequality as text, with the measure on the left."""
        left = {
            Take.LAST: self._quantity("k"),
            Take.MEAN: f"mean_{{{self.statement.data.get(Key.MEAN_OVER, 'j<k')}}} {self._quantity('j')}",
            Take.MEAN_OF_STEPS: f"mean_{{t<{steps_in_k_rounds(self.steps)}}} {self._quantity('t')}",
        }
        return f"{left[Take(self.said.take)]} <= {' + '.join(self.bound.terms())}"

    @cached_property
    def decreasing(self) -> DecreasingBound | None:
        """The second bound, for steps that decrease like 1/k."""
        if self.said.decreasing and SHIFT in self.hyper:
            raise Unsupported(f"a formula uses {SHIFT} for decreasing steps; give the method's {SHIFT} another name")
        return self.said.decreasing and decreasing_bound(self.bound, self.said.decreasing)

    def decreasing_ties(self, latex: bool = False) -> dict[str, str]:
        """The hyper-parameters that change with the step size, each with its value in round k."""
        formulas = {name: self.written(self.hyper[name], latex) for name in self.said.tied_to_step_size}
        return {name: re.sub(rf"\b{STEP_SIZE}\b", f"{STEP_SIZE}_k", text) for name, text in formulas.items()}

    @property
    def with_decreasing_steps(self) -> list[str]:
        """The lines that state it."""
        if not (own := self.decreasing):
            return []
        where = f"{self.unit.removesuffix('s')} k = 0, 1, ... takes gamma_k = {own.step.text()} in place of gamma"
        for name, formula in self.decreasing_ties().items():
            where += f", so that {self._hyper_name(name)} = {formula}"
        return [
            f"with decreasing steps, where {where}, and {SHIFT} = {own.shift.text()}:",
            f"{self._quantity('k')} <= {own.sum()}",
        ]

    def complexity_of(self, bound: LetterBound) -> str:
        """Nothing if a shorter step raises the floor."""
        if not bound.rounds:
            return ""
        accuracy = f"eps >= {bound.least_accuracy()}" if bound.lasting else "eps"
        return f"with the best gamma, {bound.complexity()} {self.unit} reach {accuracy}"

    @property
    def with_long_server_step(self) -> str:
        """The complexity that is left then, if that has fewer terms."""
        condition = self.bound.large_enough(self.server_step)
        return condition and f"for {condition}, that is {self.bound.complexity(large=self.server_step)}"

    @property
    def tuned(self) -> Tuned | None:
        """The complexity where a hyper-parameter follows the accuracy too, if that lowers the floor."""
        ranges = (one for one in self.parameters.values() if one.name in self.hyper)
        shares = (one.name for one in ranges if (one.low, one.high) == (ZERO, ONE))
        return next(filter(None, (tuned(self.bound, name) for name in shares)), None)

    @property
    def with_tuned_share(self) -> str:
        """The sentence that states that complexity, or nothing."""
        if not (best := self.tuned):
            return ""
        accuracy = f"eps >= {best.bound.least_accuracy()}" if best.bound.lasting else "eps"
        return f"with the best gamma and {best.name}, {best.complexity()} {self.unit} reach {accuracy}"

    @property
    def given_hypers(self) -> list[str]:
        """Those that are no parameters, with their values.  One with a letter of the theorem is written as h.W."""
        fixed = {name: _number(value) for name, value in self.hyper.items() if not value.free_symbols}
        fixed |= {name: self.written(tie) for name, tie in self.ties().items()}
        return [f"{self._hyper_name(name)} = {text}" for name, text in fixed.items()]

    def _hyper_name(self, name: str) -> str:
        return f"h.{name}" if name in self._letters else name

    @property
    def _letters(self) -> set[str]:
        """The letters that the region, the bound and its complexity use."""
        formulas = [self.bound.expression, *(limit.expression for limit in self.bound.limits)]
        return {*self.parameters, *INDICES, *(one.name for formula in formulas for one in formula.free_symbols)}

    def _lines(self) -> Iterator[str]:
        statement = self.statement
        yield statement.data["method"] + (f" with {', '.join(self.given_hypers)}" if self.given_hypers else "")
        if self.is_weighted:
            yield f"W = sum_{{j<H}} {self.fade_as_factor()}^j"
        if self.certificate is None:
            yield UNKNOWN_CONSTANTS
        counted = "steps" if self.steps == 1 else f"rounds of {self.steps} steps"
        initial = "D = ||x_0 - x*||^2" if statement.has_minimiser else "F0 = f(x_0) - inf f"
        yield f"k counts {counted}, from {self.bound.first} on; {statement.meaning_of_x}; {initial}"
        if statement.is_sum and statement.data["measure"] == "function_gap":
            yield f"F = {' + '.join(statement.objective)}"
        yield from self.whole_numbers()
        yield from (assumption.text for assumption in statement.assumptions)
        if statement.draws:
            yield f"the bound holds {statement.expectation}"

    @property
    def assumptions(self) -> list[str]:
        """All that the theorem assumes besides its region, and what its letters mean."""
        return list(self._lines())


def _number(value: sp.Expr) -> str:
    decimal = f"{float(value):.12g}"
    return decimal if Fraction(decimal) == Fraction(str(value)) else str(value)
