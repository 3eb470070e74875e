"""Families of test problems for a claim, on which one term of its bound cannot hide behind another.

A face is such a family.  It switches on some sources of error (the start, noise, heterogeneity, the compressor's
error), and its functions are parabolas of one ``Shape``.  ``faces_of`` lists those that a claim admits.  A point of a
face gives a value to each free parameter: from a range (an axis), or from a list (a choice).  A tie is a parameter that
an equation fixes.

``Face.case`` builds the problem at a point and tests the claim's conditions.  ``measured`` estimates the error, from
exact moments or, on a stepwise face, by running the steps.  Where the claim limits the gradients or their spread,
``fitted`` makes the region in which that matters (a box or a radius) as small as the run allows.  ``estimate`` compares
the error with the bound, and only guides the search.  ``confirm`` is the full check, which alone can refute.
"""

from __future__ import annotations

import enum
import math
import re
from collections.abc import Iterator, Mapping
from dataclasses import replace
from typing import NamedTuple, get_type_hints

import numpy as np

from verify_rates.checks._attacks.faces.axes import AXES, Axis, Scale, axis_of
from verify_rates.checks._attacks.points.arenas import NO_LIMIT, SPREAD, has_heavy_tails, possible_draws
from verify_rates.checks._attacks.points.summands import least_constant, spelt_out, terms_of
from verify_rates.checks._base.allowance import spend
from verify_rates.checks._base.arithmetic import NO_VALUE, ROUNDING, NoLetter, comparisons, formula, is_number, names_in
from verify_rates.checks._base.ignored import free_names, letters_of
from verify_rates.checks._base.loops import require_few_turns, turns_of, weight_of
from verify_rates.checks._base.meanings import without_start
from verify_rates.checks._base.pieces.kinds import speaks_of_hessians
from verify_rates.checks._base.records import Numbers, Values
from verify_rates.checks._base.stated_ranges import unit_of_curvature
from verify_rates.checks._base.ties import impossible
from verify_rates.checks._base.verdicts import RTOL_RUN, Check, State
from verify_rates.checks._by_runs.parabolas import (
    KIND,
    LONG_DELAY,
    Samplings,
    check_parabolas,
    constants_of,
    needs_start,
    negligible,
    own_violation,
    require_parabolas,
    run_of,
)
from verify_rates.checks._by_worst_case.scope import SQUARES
from verify_rates.errors import Unsupported, UsageError
from verify_rates.solvers._sampling import SAMPLING_WORDS
from verify_rates.solvers.method import get_method
from verify_rates.theory._quadratic.halves import Expected, HalvesMoments, estimate
from verify_rates.theory._quadratic.parabolas import Parabolas, Run, TossesCoins, sample, scout
from verify_rates.theory._quadratic.radius import radius_of
from verify_rates.theory.claims import COMPRESSORS, Claim

SOURCES = {"R2": "the start", "sigma2": "noise", "zeta2_star": "heterogeneity", "Delta2": "the compressor's error"}
OF_THE_PROBLEM = {*Parabolas().constants(), "V0", "t"}
OF_THE_SHAPE = ("ratio", "knee", "steepness", "side", "form")  # side: the sign of x0; form: of a compressor or graph
SEARCHED_STEPS, LONGEST_RUN = 256, 40_000  # of runs that are taken step by step: in a climb, and beyond it
DELAYED_STEPS = 2000  # of a run with a long delay, in a climb
SEARCHED_WORKERS = 500  # at a kink, in a climb
SCHEDULED_STEPS = 48  # the most steps of exact moments with a schedule
COIN_TRIALS, COIN_COST = 32, 1e7  # of an estimate in which every worker has to be run
ROOM, NOISY_ROOM = 1.2, 3.0  # a box is so many times as wide as the reach of a run
NO_BOUND = 1e9  # measured/bound where the bound is not positive
LARGEST_VALUE = 1e100
FAILURES = (*NO_VALUE, NoLetter, Unsupported)  # they say that a point has no run
FAULTS = (TypeError, LookupError, AttributeError, ValueError)  # besides those; a search with one vouches for nothing
OUT_OF_RANGE = re.compile(r"math domain|expected a|NaN|empty sequence")

# Work is counted, not timed, so that a search is the same on every machine.
UNIT_SECONDS = 0.0028
LETTERS_WORK = 0.05
MOMENTS_WORK = 0.5
READING_WORK = 0.25
PRODUCT_WORK = 1e-7
SAMPLE_WORK = 1e-5
RADIUS_WORK = 0.1  # of a step


class Shape(enum.StrEnum):
    """Workers with one Hessian hide drift: their mean does not feel how far they are apart.  The others show it."""

    COMMON = "one curvature"
    HALVES = "two curvatures"
    KINK = "a kink"
    ONE_STEEP = "one steep worker"


FUNCTIONS = {
    Shape.COMMON: "quadratics of equal curvature",
    Shape.HALVES: "quadratics that are steeper for half of the workers",
    Shape.ONE_STEEP: "quadratics that are steeper for one worker",
    Shape.KINK: "functions whose curvature jumps at one point",
}


class Estimate(NamedTuple):
    """``ratio`` is measured/bound, or the least constant of an order.  ``term`` is the bound's largest one there."""

    ratio: float = 0.0
    term: str = ""


class Case(NamedTuple):
    """The problem and all letters at a point."""

    problem: Parabolas
    values: Numbers


class Face:
    """A point has a value for each axis and each choice.  The problem and the other letters follow from it."""

    def __init__(self, claim: Claim, sources: tuple[str, ...], shape: Shape) -> None:
        self.claim = claim
        self.sources = sources
        self.shape = shape
        self.method = get_method(claim.method)
        self.hints = get_type_hints(self.method.hyper)
        self.coins = possible_draws(self.method)
        self.used = letters_of(claim)
        self.of_the_workers = (*claim.assume, *claim.exact_letters)
        self.bound = formula(spelt_out(claim.bound))
        self.terms = {text: formula(text) for text in terms_of(claim)}
        self.least_constant = least_constant(claim) if claim.unknown_constants else None
        self.conditions = comparisons(claim.when)
        self.schedules = [name for name, text in claim.lets.items() if "t" in names_in(text)]
        self.needs_start = needs_start(claim)
        self.small_start = bool(without_start(claim))
        self.limits_spread = bool(self.used & SPREAD or claim.assume) and not speaks_of_hessians(claim)
        self.confined = {"G2", "mu"} <= self.used  # such gradients are bounded along a run only
        self.stepwise = shape is Shape.KINK or claim.take == "run" or bool(self.schedules) or self.confined
        free = self._free_names()
        self.ties = self._ties(free)
        self.choices = self._choices(free)
        self.axes = {name: self._axis(name) for name in sorted(free - self.choices.keys())}
        self.most_delayed_steps = DELAYED_STEPS
        self.work = 0.0
        self.samplings: Samplings = {}
        self.forget()

    def forget(self) -> None:
        """Begin a new search.  What is remembered costs no work, and a search must not depend on earlier ones."""
        self.estimates: dict[tuple[float, ...], Estimate] = {}
        self.runs: dict[tuple[object, ...], Expected] = {}
        self.most_steps = SEARCHED_STEPS if self.stepwise else math.inf
        if self._has_crowd and not self.claim.unknown_constants:  # letters that need few workers give a cheap witness
            self.axes["n"] = replace(self.axes["n"], plain=SEARCHED_WORKERS, high=SEARCHED_WORKERS)

    def allow_large_runs(self) -> None:
        """Lift the limits of a search on runs that go step by step."""
        self.most_steps = LONGEST_RUN
        if self._has_crowd:
            self.axes["n"] = replace(self.axes["n"], high=AXES["n"].high)

    @property
    def _has_crowd(self) -> bool:
        return self.shape is Shape.KINK and "n" in self.axes and "n" not in self.claim.domain

    @property
    def name(self) -> str:
        sources = " and ".join(SOURCES[source] for source in self.sources)
        alone = " alone" if len(self.sources) == 1 else ""
        return f"{sources}{alone}, with {self.shape}"

    @property
    def description(self) -> str:
        """Its problems, for a reader."""
        sources = " and ".join(SOURCES[source] for source in self.sources)
        return f"{FUNCTIONS[self.shape]}, where the error comes from {sources} alone"

    # --- the letters ---

    def _of_the_problem(self) -> set[str]:
        """The letters from which the problem is made."""
        names = {"L", "mu", "n", *self.sources} | ({"rho"} & self.used)
        if self.claim.setting.compressor in ("contractive", "unbiased"):
            names.add(COMPRESSORS[self.claim.setting.compressor])
        return names

    def _free_names(self) -> set[str]:
        claim = self.claim
        derived = {*OF_THE_PROBLEM, *claim.lets, *claim.unknown_constants, "kappa", *claim.assume, *claim.exact_letters}
        if claim.setting.noise:
            derived.add("sigma")
        of_the_shape = {Shape.HALVES: {"ratio"}, Shape.KINK: {"knee"}}.get(self.shape, set())
        of_the_shape |= {"sampled"} & {*claim.domain}.union(*claim.grid, *claim.runs) - derived
        return self._of_the_problem() | of_the_shape | ({*self.used, *self.method.hyper._fields, "N"} - derived)

    def _ties(self, free: set[str]) -> dict[str, str]:
        """The letters that a definition or an equality ties to others."""
        definitions = [(name, text) for name, text in self.claim.lets.items() if name in self._of_the_problem()]
        equalities = [text.split(" == ") for text in self.conditions if " == " in text]
        if self.shape is Shape.KINK:  # the estimate for a crowd draws no sample
            equalities.insert(0, ["sampled", "n"])
        if (
            self.coins & SAMPLING_WORDS
            and "p" in self.method.hyper._fields
            and ["p"] not in [e[:1] for e in equalities]
        ):
            equalities.append(["p", "sampled/n"])  # the chance of a worker to be in the sample
        return {name: text for name, text in (*definitions, *equalities) if name in free and names_in(text) <= free}

    def _choices(self, free: set[str]) -> dict[str, list[float]]:
        claim = self.claim
        choices = {name: ends for name, ends in claim.domain.items() if isinstance(ends, list) and name in free}
        if claim.setting.n != "any":
            choices["n"] = [int(claim.setting.n)]
        if self.shape is Shape.KINK and "p" in free and "each" in self.coins:
            choices["p"] = [1.0]  # the workers of a crowd toss no coins of their own
        if "R2" in self.sources:
            choices["side"] = [1, -1]
        if self._of_the_problem() & {"delta", "rho"}:
            choices["form"] = [0, 1, -1]
        return choices

    def _axis(self, name: str) -> Axis:
        axis = axis_of(self.claim, name)
        if name in self.claim.domain:
            return axis
        if name in ("N", "H") and self.stepwise:
            return Axis(1, 1, SEARCHED_STEPS, Scale.WHOLE, stretches=False)
        if name == "mu" and self.shape is not Shape.COMMON:
            return replace(axis, plain=0.25)
        if name == "n" and self.shape is Shape.KINK:
            return replace(axis, low=16, plain=axis.high)
        if name == "n" and (self.shape is Shape.HALVES or self._of_the_problem() & {"zeta2_star", "rho"}):
            return replace(axis, low=2, plain=2)
        return axis

    @property
    def plain(self) -> Numbers:
        """The point with the plainest numbers."""
        first_choices = {name: options[0] for name, options in self.choices.items()}
        return {name: axis.plain for name, axis in self.axes.items()} | first_choices

    def moved(self, point: Numbers, decades: Mapping[str, float], reach: float = 1.0) -> Numbers:
        """The point with some letters multiplied by powers of ten."""
        return point | {name: self.axes[name].moved(point[name], power, reach) for name, power in decades.items()}

    def free_letters(self, point: Numbers) -> Numbers:
        """The point in the units of its own L, with whole rounds, and with the letters that equalities fix."""
        letters = dict(point)
        L = unit_of_curvature(self.claim, point)
        for name, axis in self.axes.items():
            if axis.unit:
                letters[name] *= L**axis.unit
        many_rounds = "N" in self.axes and self.axes["N"].high >= SCHEDULED_STEPS
        if many_rounds and letters["N"] > letters.get("H", math.inf):
            letters["N"] -= letters["N"] % letters["H"]
        for name, text in self.ties.items():
            tied = formula(text)(letters)
            is_whole = name in self.axes and self.axes[name].scale is Scale.WHOLE
            if not (is_whole and math.isclose(tied, letters[name], rel_tol=ROUNDING)):  # doubles lose whole rounds
                letters[name] = round(tied) if is_whole else tied
        return letters

    def _declared(self, letters: Numbers, mu: float) -> Numbers:
        """The letters that the problem does not fix.  L may exceed its curvature, and mu may lie below it."""
        L = letters["L"]
        mu = min(mu, letters["mu"])
        declared = {name: value for name, value in letters.items() if name not in (*OF_THE_SHAPE, *SOURCES, "n")}
        related = {"L_max": L, "mu_min": mu, "kappa": L / mu if mu else math.inf}
        return declared | {"mu": mu} | {name: value for name, value in related.items() if name in self.used}

    # --- the problem ---

    def _problem(self, letters: Numbers, point: Numbers) -> Parabolas:
        L = letters["L"]
        low = letters["mu"] if letters["mu"] > 0 else L * (point["mu"] or 1.0)
        ratio = letters.get("ratio", 1 if self.shape is Shape.COMMON else math.inf)
        problem = Parabolas(
            n=int(letters["n"]),
            high=min(L, low * ratio),
            low=low,
            x0=letters.get("side", 1) * math.sqrt(letters.get("R2", 0.0)),
            sigma2=letters.get("sigma2", 0.0),
            zeta2_star=letters.get("zeta2_star", 0.0),
            kinked=self.shape is Shape.KINK,
            lone=self.shape is Shape.ONE_STEEP,
        )
        if "rho" in letters:
            mixing = math.sqrt(letters["rho"])
            alternates = letters.get("form", 0) < 0 and mixing * (problem.n - 1) <= 1
            problem = replace(problem, mixing=-mixing if alternates else mixing)
        return with_compressor(self._limited(problem), self.claim.setting.compressor, letters)

    def _limited(self, problem: Parabolas) -> Parabolas:
        """The problem with finite G2 and zeta2_sup, if the claim needs them.  Local steps do not leave its limits."""
        limits_spread = self.shape in (Shape.HALVES, Shape.ONE_STEEP) and self.limits_spread
        if not (limits_spread or "G2" in self.used):
            return problem
        push = max(map(abs, problem.offsets())) + math.sqrt(problem.sigma2)
        reach = max(abs(problem.x0), push / problem.low)
        if self.confined:
            problem = replace(problem, radius=reach)
        elif "G2" in self.used:
            return replace(problem, box=reach, outside=0.0)
        return replace(problem, box=reach, outside=problem.low) if limits_spread else problem

    def case(self, point: Numbers, reach: float | None = None) -> Case | None:
        """None if the point lies outside of the claim.  ``reach`` gives another box or radius."""
        self.work += LETTERS_WORK
        try:
            letters = self.free_letters(point)
            problem = self._problem(letters, point)
            problem = problem if reach is None else problem.within(reach)
            values = self._defined(problem, letters)
            if values is None or not self._admits(problem, values):
                return None
        except FAILURES:
            return None
        if problem.kinked:  # a run at a kink starts at x*, so the knee changes no letter
            problem = replace(problem, knee=float(f"{letters['knee'] * _drift(values):.2g}"))
        return Case(problem, values)

    def _defined(self, problem: Parabolas, letters: Numbers) -> Numbers | None:
        """All letters; None if the claim defines a limit that the problem exceeds."""
        values = constants_of(self.claim, problem, letters)
        values |= self._declared(letters, values["mu"]) | {"t": 0}
        for name, text in self.claim.lets.items():
            defined = formula(text)(values)
            if name in SQUARES and defined < values.get(name, 0.0) * (1 - RTOL_RUN):
                return None
            if name == "kappa" and not names_in(text) and defined * values["mu"] < values["L"] * (1 - RTOL_RUN):
                return None
            values[name] = defined
        is_declared = self.claim.only_searched and not self.claim.own_constants.isdisjoint(self.claim.lets)
        return None if is_declared and own_violation(self.claim, problem, values) else values

    def _admits(self, problem: Parabolas, values: Numbers) -> bool:
        is_problem = (problem.n > 1 or problem.alike) and problem.low <= problem.high and not impossible(values)
        is_problem = is_problem and all(math.isfinite(values[name]) for name in self.of_the_workers)
        is_run = values.get("gamma", 1) > 0 and values["N"] >= 1 and values["N"] % 1 == 0
        return is_problem and is_run and all(formula(text)(values) for text in self.conditions)

    def _unmet(self, point: Numbers) -> list[str] | None:
        """The conditions that fail at a point; None if its letters have no values."""
        try:
            letters = self.free_letters(point)
            values = self._defined(self._problem(letters, point), letters)
        except FAILURES:
            return None
        return None if values is None else [text for text in self.conditions if not _holds(text, values)]

    def inside(self, point: Numbers) -> Case:
        """The case at a point that belongs to the claim."""
        case = self.case(point)
        if case is None:
            raise UsageError("the point lies outside of the claim")
        return case

    def run(self, problem: Parabolas, values: Numbers) -> Run:
        """What is run at these letters."""

        def hyper(name: str) -> object:
            if name in self.schedules:
                return lambda t: formula(self.claim.lets[name])(values | {"t": t})
            if self.hints[name] is int and values[name] % 1:
                raise UsageError(f"{name} is no whole number")
            return self.hints[name](values[name])

        require_few_turns(self.method, values)
        hypers = self.method.hyper(*map(hyper, self.method.hyper._fields))
        return run_of(self.claim, problem, hypers, values, self.needs_start, self.samplings)

    # --- estimates ---

    def has_long_delay(self, values: Numbers) -> bool:
        """Whether the delay is too long for exact moments."""
        return "tau" in self.method.hyper._fields and values.get("tau", 0) >= LONG_DELAY

    def measured(self, run: Run) -> Expected:
        """An estimate of the expected measure.  Exact moments take the run to stay inside the problem's box."""
        long_delay = getattr(run.hyper, "tau", 0) >= LONG_DELAY and not (run.problem.is_random or run.sampled)
        if run.steps > (min(self.most_steps, self.most_delayed_steps) if long_delay else self.most_steps):
            return Expected(math.nan, None, math.inf)
        expected = self._stepped(run) if self.stepwise or long_delay else self._from_moments(run)
        if not self.confined:
            return expected
        if run.sampled:  # its radius is not known
            return Expected(math.nan, None, math.inf)
        self.work += RADIUS_WORK * run.steps
        return expected._replace(reach=radius_of(run))

    def _from_moments(self, run: Run) -> Expected:
        self.work += MOMENTS_WORK
        moments = HalvesMoments(run)
        self.work += READING_WORK * moments.readings + PRODUCT_WORK * len(moments.measure) ** 3 * math.log2(run.steps)
        return estimate(moments)

    @np.errstate(all="ignore")
    def _stepped(self, run: Run) -> Expected:
        """Two standard errors less than the mean, so that the search does not climb on chance."""
        try:
            drawn = scout(run)
        except TossesCoins:
            if run.problem.kinked:  # its estimate must not depend on the number of workers
                raise
            if run.take != "run" and run.steps <= SCHEDULED_STEPS:
                return self._from_moments(run)
            drawn = sample(run, COIN_TRIALS, 0, COIN_COST)
        self.work += SAMPLE_WORK * drawn.cost
        standard_error = drawn.values.std(axis=1) / math.sqrt(drawn.values.shape[1])
        means = drawn.values.mean(axis=1) - 2 * standard_error
        return Expected(float(means.min()), drawn.V0, drawn.reach)

    def _expected(self, point: Numbers, case: Case) -> Expected:
        """The estimate for a crowd does not depend on its size."""
        if self.shape is Shape.KINK:
            point = {name: value for name, value in point.items() if name != "n"}
        key = (*point.values(), *self._of_the_run(case))
        if key not in self.runs:
            before = self.work
            self.runs[key] = self.measured(self.run(*case))
            weight = (turns_of if self.stepwise else weight_of)(self.method, case.values)
            self.work += (weight - 1) * (self.work - before)
        return self.runs[key]

    def _of_the_run(self, case: Case) -> list[float]:
        return [case.values[name] for name in (*self.method.hyper._fields, "N")]

    def fitted(self, point: Numbers) -> tuple[Case, Expected] | None:
        """The case and the estimate at a point.  A box and a radius become as small as the run allows."""
        case = self.case(point)
        if case is None:
            return None
        problem = case.problem
        expected = self._expected(point, case)
        limit = min(problem.box, problem.radius)
        if math.isinf(limit):
            return case, expected
        if not math.isfinite(expected.reach):
            return None
        uncertain = not self.stepwise and self.is_random(case)
        room = NOISY_ROOM if uncertain else ROOM
        tight = self.case(point, reach=max(abs(problem.x0), float(f"{room * expected.reach:.2g}")))
        if tight and self._of_the_run(tight) == self._of_the_run(case):
            return tight, expected
        return (case, expected) if expected.reach <= limit else None

    def estimate(self, point: Numbers) -> Estimate:
        """The ratio is 0 where the point says nothing."""
        key = tuple(point[name] for name in (*self.axes, *self.choices))
        if key not in self.estimates:
            before = self.work
            try:
                fitted = self.fitted(point)
                self.estimates[key] = self._estimate(*fitted) if fitted else Estimate()
            except FAILURES as reason:
                raise_if_fault(reason)
                self.work += MOMENTS_WORK
                self.estimates[key] = Estimate()
            spend(UNIT_SECONDS * (self.work - before))
        return self.estimates[key]

    def ratio(self, point: Numbers) -> float:
        return self.estimate(point).ratio

    def _estimate(self, case: Case, expected: Expected) -> Estimate:
        if not 1e3 * negligible(case.problem, case.values["L"]) < expected.value < LARGEST_VALUE:
            return Estimate()
        V0 = math.nan if expected.V0 is None else expected.V0
        if self.small_start and V0 > 1:
            return Estimate()
        values = case.values | {"V0": V0} | dict.fromkeys(self.claim.unknown_constants, 1.0)
        bound = self.bound(values)
        if not math.isfinite(bound):
            return Estimate()
        sizes = {text: term(values) for text, term in self.terms.items()}
        largest = max(sizes, key=sizes.__getitem__) if bound > 0 and sizes else ""
        if self.least_constant:
            return Estimate(self.least_constant(expected.value, values), largest)
        return Estimate(min(expected.value / bound, NO_BOUND) if bound > 0 else NO_BOUND, largest)

    # --- the full check ---

    def is_random(self, case: Case) -> bool:
        """Whether the run may draw.  A method's coins are taken to fall on heads if p = 1."""
        is_sampled = case.values.get("sampled", math.inf) < case.problem.n
        return case.problem.is_random or is_sampled or bool(self.coins and case.values.get("p") != 1)

    def needs_sample(self, point: Numbers) -> bool:
        """Whether the full check has to take the steps one by one."""
        return self.claim.take == "run" or not self.inside(point).problem.linear

    def _problem_and_letters(self, point: Numbers) -> tuple[Parabolas, Numbers]:
        fitted = self.fitted(point)
        problem = (fitted[0] if fitted else self.inside(point)).problem
        return problem, self._letters_beside(problem, point)

    def _letters_beside(self, problem: Parabolas, point: Numbers) -> Numbers:
        """What a witness records besides its problem."""
        declared = self._declared(self.free_letters(point), problem.constants()["mu"])
        return {name: value for name, value in declared.items() if name not in self.claim.lets and math.isfinite(value)}

    def where(self, point: Numbers) -> Values:
        """The free letters and the problem at a point of the claim, as a report shows them."""
        problem, letters = self._problem_and_letters(point)
        return {**letters, "problem": {"name": KIND, **problem.to_dict()}}

    def confirm(self, point: Numbers, seed: int, constant: float = 1.0) -> Check:
        """The full check at a point, with this value for the unknown constants."""
        problem, letters = self._problem_and_letters(point)
        constants = dict.fromkeys(self.claim.unknown_constants, constant)
        return check_parabolas(self.claim, problem, letters | constants, seed=seed)


def raise_if_fault(reason: Exception) -> None:
    """Python says with a ValueError that a number is out of range, and NumPy also that two shapes differ."""
    if type(reason) is ValueError and not OUT_OF_RANGE.search(str(reason)):
        raise reason


def fault_in_words(fault: Exception) -> str:
    return State.FAULT.because(f"{type(fault).__name__}: {fault}")


def _holds(condition: str, values: Numbers) -> bool:
    try:
        return bool(formula(condition)(values))
    except FAILURES:
        return False


def _drift(values: Numbers) -> float:
    """About how far noise takes a worker from the others in a round."""
    step_size = values.get("gamma", 1 / values["L"])
    return abs(step_size) * math.sqrt(values["sigma2"] * min(values.get("H", 1), values["N"]))


def with_compressor(problem: Parabolas, kind: str, letters: Mapping[str, float]) -> Parabolas:
    """The problem with a compressor that attains its class: a coin, a factor, a factor on one side, or a bias."""
    if kind == "absolute":
        return replace(problem, bias=math.sqrt(letters.get("Delta2", 0.0)))
    if kind == "unbiased":
        return replace(problem, sent=1 / (1 + letters["omega"]), scale=1 + letters["omega"])
    if kind and problem.kinked:
        return replace(problem, scale=1 - math.sqrt(1 - letters["delta"]), one_sided=letters["delta"] < 1)
    if kind and letters.get("form"):
        return replace(problem, scale=1 + letters["form"] * math.sqrt(1 - letters["delta"]))
    return replace(problem, sent=float(letters["delta"])) if kind else problem


def faces_of(claim: Claim) -> list[Face]:
    """Each source of error alone and then all together, on the shapes that tell them apart.

    Raises Unsupported if parabolas do not apply.
    """
    _require_letters(claim)
    setting = claim.setting
    alike = has_equal_workers(claim)
    present = {
        "R2": True,
        "sigma2": setting.noise,
        "zeta2_star": not (alike or setting.shared_minimiser),
        "Delta2": setting.compressor == "absolute",
    }
    sources = [source for source in SOURCES if present[source]]
    crowded = setting.n == "any" and setting.compressor != "unbiased"
    return [Face(claim, *face) for face in _faces(sources, alike, crowded)]


def has_equal_workers(claim: Claim) -> bool:
    """Whether the claim has one worker, or says that their gradients do not differ."""
    conditions = comparisons(claim.when)
    return claim.setting.n == 1 or any(f"{name} == 0" in conditions or claim.lets.get(name) == "0" for name in SPREAD)


def _require_plain_points(claim: Claim) -> None:
    hypers = get_method(claim.method).hyper._fields
    listed = [point[name] for point in (*claim.grid, *claim.runs) for name in hypers if name in point]
    if any(not is_number(value) or value >= NO_LIMIT for value in listed):
        raise Unsupported("parabolas cannot test a claim that lists a schedule.")
    if has_heavy_tails(claim):
        raise Unsupported("parabolas have no heavy tails.")


def _require_letters(claim: Claim) -> None:
    require_parabolas(claim)
    _require_plain_points(claim)
    if unknown := sorted((letters_of(claim) - free_names(claim)) & {"M", "D", "E0"}):
        raise Unsupported(f"parabolas do not know {unknown[0]}.")


def _faces(sources: list[str], alike: bool, crowded: bool) -> Iterator[tuple[tuple[str, ...], Shape]]:
    yield from (((source,), Shape.COMMON) for source in sources)
    if "zeta2_star" in sources:
        yield ("zeta2_star",), Shape.HALVES
    if "sigma2" in sources and crowded:
        yield ("sigma2",), Shape.KINK
    if not alike:
        yield from (((source,), Shape.HALVES) for source in sources if source in ("R2", "sigma2"))
    if len(sources) > 1:
        yield tuple(sources), Shape.COMMON
