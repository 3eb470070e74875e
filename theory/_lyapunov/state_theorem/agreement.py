"""A printed theorem is read back, and refused unless it says what the checker accepted.

The wording changes letters and rounds constants, and the checker does not see that.  So the finished text is parsed as
a reader would parse it, and points of its region are tried, with the ends of every range.  At each of them:

1. The certificate's region has a point with the same hyper-parameters and the same constants of the problem.
2. The longest printed step size is the certificate's longest one.
3. The printed bound is at least the accepted bound there, for each source of error alone and for all at once.

The text must also have every clause of the accepted sentence, and no further constant or adversary.  The wording
supplies the point of the certificate, but nothing relies on its being the right one.  This is a test in floating point
on a few points.  It guards the wording, and is no part of the proof.

For example, a text with ``gamma <= 1/L`` is refused if the certificate has ``gamma <= 1/(2 L)``.  ``require_agreement``
parses the text (``text_parser.py``).  ``Agreement.require`` compares the clauses (``_compare_subject``), and at each of
its ``_points`` the region, the constants and the bound.
"""

import itertools
import math
import re
from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from functools import cached_property

from verify_rates.errors import Unsupported
from verify_rates.theory._lyapunov.state_theorem.checker_verdict import (
    CLAUSES,
    PARTS,
    Accepted,
    Assumed,
    evaluate,
    names_in,
)
from verify_rates.theory._lyapunov.state_theorem.text_parser import (
    DECREASING,
    Condition,
    Printed,
    read_theorem,
    value_of,
)
from verify_rates.theory._lyapunov.state_theorem.wording import Wording
from verify_rates.theory._symbolic.assumptions.classes import get_class

ROUNDING = 1e-9  # relative; a formula of some twenty operations in doubles stays far below it
NOTHING = 1e-20  # at H = 1, a term that the text gives as 0 is this small in the certificate
INSIDE = 2.0**-20  # the share of a range that is left out beside an end that it excludes
SMOOTHNESS = (1.0, 3.0, 0.04)
POSITIONS = (1.0, 0.0, 0.3, 0.9, 0.02)  # in a range, from 0 at its low end to 1 at its high end
FAR = 1000  # stands for the high end of a range that has none
ROUNDS = (0, 7, 400)  # after the first k
SOURCES = ("D", "F0", "sigma2", "zeta2_sup", "zeta2_star", "G2", "Delta2")
WHOLE = ("H", "tau", "n", "d")
# Those of these that the text has must be in the sentence.  The others only narrow a theorem, or define its words.
WITH_CONSTANTS: tuple[str, ...] = (
    "pl",
    "zeta2_sup",
    "delta",
    "Delta2",
    "omega",
    "mask",
    "sigma2",
    "any coins",
    "delays",
    "stale",
)
WITH_CONSTANTS += ("growing sigma2", "growing zeta2_sup")
OF_SEVERAL_WORKERS = ("zeta2_sup", "zeta2_star", "mixing")
# The step says these; "functions" is read apart.
IN_THE_RULE = ("functions", "gossip", "push_sum", "tau", "operators", "shares", "asks at x*")

Point = Mapping[str, float]


class Disagreement(Unsupported):
    """The text of a theorem would state something else than its certificate."""


def _need(holds: object, what: str) -> None:
    if not holds:
        raise Disagreement(f"printing this theorem, since its text would change {what}; check-certificate states it")


def _is_close(first: float, second: float) -> bool:
    return math.isclose(first, second, rel_tol=ROUNDING, abs_tol=NOTHING)


def _pattern(template: str) -> re.Pattern[str]:
    """It finds a line that begins with this clause.  v gives way to another letter if a field is called so."""
    escaped = re.sub(r"\bv\b", r"\\w", re.escape(template))
    any_parts = re.sub(r"<\w+>", ".*", escaped)
    return re.compile(rf"^ *{any_parts.replace('@', '([^|]+?)')}(?:$|[;,] )", re.MULTILINE)


@dataclass(frozen=True)
class Agreement:
    """The text of a theorem beside what the checker accepted."""

    printed: Printed
    wording: Wording

    @property
    def said(self) -> Accepted:
        """What the checker accepted."""
        return self.wording.said

    def require(self) -> None:
        """Disagreement unless the two state the same theorem."""
        self._compare_subject()
        points = list(self._points())
        _need(points, "the region")
        for point in points:
            proved = self.wording.in_certificate(point)
            self._compare_region(point, proved)
            self._compare_constants(point, proved)
            self._compare_bound(point, proved)
            self._compare_decreasing_steps(point, proved)

    # --- what is bounded, and under which clauses --------------------------------------------------------------------

    def _compare_subject(self) -> None:
        printed, said = self.printed, self.said
        is_usual = said.is_usual_measure and printed.measure == said.measure
        _need(is_usual or not printed.measure, "the measure")
        _need(printed.steps == said.steps, "the length of a round")
        counts_ends = said.take != "last" and bool(said.lag)
        _need((printed.take, printed.counts_ends) == (said.take, counts_ends), "the rounds that it bounds")
        _need(printed.says(get_class(said.problem["functions"]).meaning), "the class of functions")
        names = {clause.name for clause in said.clauses}
        for name in WITH_CONSTANTS:
            is_printed = _pattern(CLAUSES[name].text).search(printed.text)
            _need(name in names or not is_printed, f"what it assumes of {name}")

    def _compare_terms(self) -> None:
        names = [term["name"] for term in self.said.problem["others"]]
        objective = " + ".join(["f", *names])
        _need(self.printed.says(f"x* minimises {objective}\n"), "the objective")
        if self.printed.measure == "function_gap":
            _need(self.printed.says("[F(x_") and self.printed.says(f"F = {objective}\n"), "the measure")
        for name in names:
            _need(self.printed.says(f"\n  {name}: {get_class('convex').meaning}\n"), f"the class of {name}")

    def _printed_formulas(self, clause: Assumed) -> list[str]:
        """The values that the text gives to the constant of a clause.  Disagreement if it lacks the clause."""
        printed = self.printed
        if clause.name == "whole":
            is_of_workers = clause.formulas == (self.said.problem["n"],)  # "any number of workers" says it
            is_delay = clause.formulas[0] in (self.said.problem.get("tau"), self.said.problem.get("stale"))
            sentence = "tau is a whole number" if is_delay else "and the number n of workers are whole numbers"
            _need(is_of_workers or printed.says(sentence), "which numbers are whole")
            return []
        if clause.name == "minimiser":
            self._compare_terms()
            return []
        if clause.name == "zeta2_star" and "others" in self.said.problem:  # shared terms cancel in it
            are_equal = printed.says("the workers' gradients at x* are equal\n")
            bound = "0" if are_equal else printed.says("mean ||grad f_i(x*) - grad f(x*)||^2 <= @\n")
            _need(bound, f"the assumption that {clause.text}")
            return [str(bound)]
        if clause.formulas == ("0",) and clause.name == "sigma2" and not printed.says("the noise of a gradient"):
            return ["0"]
        if clause.formulas == ("0",) and clause.name == "zeta2_star" and printed.says("all workers share a minimiser"):
            return ["0"]
        template = CLAUSES["coins"].text if clause.name == "own coins" else clause.template
        template = template.replace(PARTS["any matrices"].text, PARTS["one matrix"].text)  # which assumes more
        found = _pattern(template).search(printed.text)
        _need(found, f"the assumption that {clause.text}")
        return ", ".join(found.groups()).split(", ") if found and clause.formulas else []

    @cached_property
    def _constants(self) -> list[tuple[str, str, str]]:
        """For each constant of the problem: its name, its printed formula, and that of the certificate."""
        has_one_worker = self.said.problem["n"] == "1"
        constants = []
        for clause in self.said.clauses:
            if clause.name not in IN_THE_RULE and not (has_one_worker and clause.name in OF_SEVERAL_WORKERS):
                pairs = zip(self._printed_formulas(clause), clause.formulas, strict=False)
                constants += [(clause.name, printed, proved) for printed, proved in pairs]
        constants.append(("n", "n", self.said.problem["n"]))
        if self.said.problem["functions"] != "smooth":
            constants.append(("mu", self.printed.says("and L (mu = @)") or "mu", self.said.problem["mu"]))
        return constants

    # --- points of the printed region --------------------------------------------------------------------------------

    def _points(self) -> Iterator[Point]:
        """All letters go to one position of their ranges, and then each takes another one than its neighbour."""
        for number, (stride, start) in enumerate(itertools.product((0, 1), range(len(POSITIONS)))):
            point = {"L": SMOOTHNESS[number % len(SMOOTHNESS)], "n": self._workers(POSITIONS[start])}
            *ranges, step_size = self.printed.conditions
            for k, one in enumerate(ranges, 1):
                point[one.name] = _within(one, POSITIONS[(start + k * stride) % len(POSITIONS)], point)
            if fade := self.printed.says("W = sum_{j<H} @^j\n"):
                point["W"] = math.fsum(float(value_of(fade, point)) ** j for j in range(int(point["H"])))
            if all(one.holds(point) for one in ranges):
                yield from (point | {"gamma": _within(step_size, position, point)} for position in (1.0, 0.01))

    def _workers(self, position: float) -> float:
        if self.printed.says("any number of workers"):
            return float(round(FAR**position))
        return float(self.printed.says("\n  @ workers, each") or 1)

    # --- the comparisons at one point --------------------------------------------------------------------------------

    def _compare_region(self, point: Point, proved: Point) -> None:
        for name, _, low, highs in self.said.parameters:
            value = proved[name]
            _need(_is_below(evaluate(low.formula, proved), value, low.is_included), f"the range of {name}")
            for high in highs:
                _need(_is_below(value, evaluate(high.formula, proved), high.is_included), f"the range of {name}")
        if (every_H := self.said.every_H) and self.wording.sums_local_steps:
            _need(_is_below(1 - 1 / point["H"], evaluate(every_H.share, proved), True), "the range of H")
            fade = evaluate(every_H.fade, proved)
            count = point["H"] if every_H.count == "H" else math.fsum(fade**j for j in range(int(point["H"])))
            _need(_is_close(proved["gamma"], point["gamma"] * count), "the step size")
        else:
            _need(_is_close(proved["gamma"], point["gamma"]), "the step size")
        if longest := self.printed.conditions[-1].high:
            (step_size,) = (parameter for parameter in self.said.parameters if parameter.name == "gamma")
            share = max(proved["gamma"] / evaluate(high.formula, proved) for high in step_size.highs)
            _need(_is_close(share, point["gamma"] / float(value_of(longest, point))), "the longest step size")

    def _compare_constants(self, point: Point, proved: Point) -> None:
        sources = dict.fromkeys(SOURCES, 0.7)
        hyper = {name: float(value_of(self.printed.hyper.get(name, name), point)) for name in self.said.hyper}
        for name, formula in self.said.hyper.items():
            if not (name == "H" and self.said.every_H):
                _need(_is_close(hyper[name], evaluate(formula, {**proved, "gamma": point["gamma"]})), name)
        for name, printed, formula in self._constants:
            value = float(value_of(printed, {**hyper, **sources, **point}))
            _need(_is_close(value, evaluate(formula, {**sources, **proved})), f"the value of {name}")

    def _compare_bound(self, point: Point, proved: Point) -> None:
        first = math.ceil(float(value_of(self.printed.first, point)))
        _need(first >= evaluate(self.said.first, proved) * (1 - ROUNDING), "the first round")
        used = [name for name in SOURCES if name in names_in(self.printed.bound) | {*self.said.start, *self.said.floor}]
        alone = [{name: 1.0, **({"D": 1.0, "F0": 1.0} if name in ("D", "F0") else {})} for name in used]
        for given in (*alone, dict.fromkeys(SOURCES, 50.0), dict.fromkeys(SOURCES, 1e-6)):
            sources = dict.fromkeys(SOURCES, 0.0) | given
            with_weight = self.wording.in_certificate({**point, **sources}) if self.wording.free_weight else proved
            if self.wording.free_weight:
                self._compare_region(point, with_weight)
            fading, floor = self._accepted_parts(with_weight, sources, proved["gamma"] / point["gamma"])
            factor, skipped = evaluate(self.said.factor, with_weight), evaluate(self.said.skipped, with_weight)
            for k in (first + more for more in ROUNDS):
                accepted = floor + fading * (factor ** (k - skipped) if self.said.take == "last" else 1 / k)
                printed = float(value_of(self.printed.bound, {**point, **sources, "k": k}))
                _need(printed >= accepted or _is_close(printed, accepted), "the bound")

    def _compare_decreasing_steps(self, point: Point, proved: Point) -> None:
        printed, numbers = DECREASING.search(self.printed.text), self.said.decreasing
        _need(bool(printed) == bool(numbers), "what it says of decreasing steps")
        if not (printed and numbers):
            return
        _need(self.printed.says(f"\n  {printed['measure']} <= {self.printed.bound}"), "the measure")
        equations = (tie.removeprefix("h.").partition(" = ") for tie in printed["ties"].split(", so that ")[1:])
        ties = {name: formula for name, _, formula in equations}
        _need(list(ties) == self.said.tied_to_step_size, "the hyper-parameters that change with the step size")
        count = proved["gamma"] / point["gamma"]
        progress = evaluate(f"1 - ({self.said.factor})", proved)
        for k, name in itertools.product(ROUNDS, SOURCES):
            sources = dict.fromkeys(SOURCES, 0.0) | {name: 1.0}
            values = {**point, **sources, "k": k, "k0": float(value_of(printed["shift"], point))}
            share = 1 / (1 + k * progress / numbers.slowness)
            _need(_is_close(float(value_of(printed["step"], values)), share * point["gamma"]), "the decreasing steps")
            for tied, formula in ties.items():
                own = evaluate(self.said.hyper[tied], {**proved, "gamma": share * point["gamma"]})
                _need(_is_close(float(value_of(formula, {**point, "gamma_k": share * point["gamma"]})), own), tied)
            start, _ = self._accepted_parts(proved, sources, count)
            _, floor = self._accepted_parts({**proved, "gamma": share * proved["gamma"]}, sources, count)
            accepted = share**numbers.power * start + numbers.times * floor
            bound = float(value_of(printed["bound"], values))
            _need(bound >= accepted or _is_close(bound, accepted), "the bound for decreasing steps")

    def _accepted_parts(self, proved: Point, sources: Point, count: float) -> tuple[float, float]:
        """The start and the floor of the accepted bound.  A round of local steps averages ``count`` noises."""
        sizes = {**sources, "sigma2": sources["sigma2"] / count, "sigma2^2": sources["sigma2"] ** 2}
        sizes |= {"1": 1.0, "d": proved.get("d", 1.0)}
        start, floor = (
            math.fsum(evaluate(multiple, proved) * sizes[name] for name, multiple in part.items())
            for part in (self.said.start, self.said.floor)
        )
        return start, floor


def _within(condition: Condition, position: float, point: Point) -> float:
    """The value at this position of a printed range.  A count is whole."""
    low = float(value_of(condition.low, point))
    if position == 0 and condition.relations[0] == "<":
        position = INSIDE
    if condition.high is None:
        value = low + FAR**position - 1
        return float(round(value)) if condition.name in WHOLE else value
    high = float(value_of(condition.high, point))
    if condition.relations[-1] == "=" or (position == 1 and condition.relations[-1] == "<="):
        return high
    return low + (high - low) * min(position, 1 - INSIDE)


def _is_below(first: float, second: float, may_be_equal: bool) -> bool:
    """Values that differ by rounding alone count as equal."""
    return may_be_equal if math.isclose(first, second, rel_tol=ROUNDING) else first < second


def require_agreement(text: str, wording: Wording) -> None:
    """Disagreement unless the text, as a user reads it, is the theorem that the checker accepted."""
    try:
        Agreement(read_theorem(text, wording.said.method), wording).require()
    except Disagreement:
        raise
    except (ValueError, ArithmeticError) as error:  # a letter without a meaning, or a pole in the printed region
        _need(False, f"the meaning of a formula ({error})")
