"""The worst problem that can be found for given parameters, with the claim's constants as upper limits.

A claim may say that a good step size exists.  To refute it, every step size needs a bad problem of its own, and the
``Adversary`` supplies it.  ``Adversary.worst`` tries a few parabolas, each with one source of error and one curvature,
and the problems of earlier counterexamples.  Each is scaled until one of its constants, such as R2 or sigma2, reaches
its limit.  If none can be run and the bound's constants are known, a short search on small piecewise quadratic problems
takes their place.

The worst problem has the largest ratio: measured/bound or, with unknown constants, the least constant that covers the
run.  A family (``Face``) builds one-dimensional quadratics with one source of error.  With the shape ``HALVES``, half
of the workers have a larger curvature.
"""

import itertools
import math
from collections.abc import Iterator
from contextlib import suppress
from dataclasses import replace
from typing import NamedTuple

from verify_rates.checks._attacks.faces.face import Face, Shape, faces_of
from verify_rates.checks._attacks.growth.needed_constant import TOO_LARGE
from verify_rates.checks._attacks.order_semantics import HETEROGENEITY, NOISE, START
from verify_rates.checks._attacks.points.summands import LARGEST_CONSTANT, least_constant
from verify_rates.checks._attacks.small_problems.search import find_worst_run
from verify_rates.checks._base.arithmetic import (
    NO_VALUE,
    comparisons,
    formula,
    is_number,
    names_in,
    with_known_definitions,
)
from verify_rates.checks._base.ignored_symbols import letters_of
from verify_rates.checks._base.loops import require_few_turns
from verify_rates.checks._base.records import NotApplicable, Numbers
from verify_rates.checks._base.verdicts import Check, Verdict, outcome
from verify_rates.checks._base.work_budget import OutOfWork, spend
from verify_rates.checks._by_runs.parabolas import KIND, check_parabolas, constants_of, values_of_witness
from verify_rates.errors import Unsupported, UsageError
from verify_rates.solvers.method import get_method
from verify_rates.theory._notation.paper_notation import asks_for_whole_rounds
from verify_rates.theory._quadratic.parabolas import Parabolas
from verify_rates.theory.claims import COMPRESSORS, Claim

SQUARES = (*START, "sigma2", "sigma2_star", "sigma2_sup", *HETEROGENEITY, "G2", "Delta2")  # they scale with x^2
SOURCES = {"R2": START, "sigma2": NOISE, "zeta2_star": (*HETEROGENEITY, "G2")}  # and the symbols that limit each
SLOWEST_CURVATURES = (0.5, 0.06, 4)  # the curvature times the sum of the step sizes, where a start is slowest
STEEPER = 4  # one half of the workers has so many times the curvature of the other
ROOM = 2  # a box is so many times as wide as the start or a worker's minimiser
INSIDE = 0.999  # of the limits, against rounding
MOST_WORK = 1200  # for one claim; an exact run counts once for each field of the state
UNIT_SECONDS = 0.005  # beyond what the full check counts
SMALL_SECONDS, SMALL_WORK, MOST_SMALL_STEPS = 0.2, 20, 2048  # of one search on small problems


class Spent(OutOfWork):
    """The adversary has used up its own work."""


class Attempt(NamedTuple):
    """``ratio`` is measured/bound, or the constant that is needed; 0 if no run was possible."""

    ratio: float = 0.0
    check: Check | None = None


class _Template(NamedTuple):
    """A parabola without its size.

    Attributes
    ----------
    slowness : the curvature times gamma*N; 0 stands for the curvature L, and infinity for mu.
    compressor : which of the family's compressors it has.
    side : the sign of a start that is added to a family without one; 0 for none.
    """

    family: Face
    slowness: float
    compressor: float
    side: int


class Adversary:
    """Tries a few parabolas, each with one source of error as large as the constants allow.

    ``claim`` is an ordinary one, in which the values that exist are free.
    """

    def __init__(self, claim: Claim, seed: int) -> None:
        self.claim = claim
        self.seed = seed
        self.conditions = [text for text in comparisons(claim.when) if not asks_for_whole_rounds(text)]
        self.has_whole_rounds = any(map(asks_for_whole_rounds, claim.when)) and "N" not in claim.lets
        self.least_constant = least_constant(claim) if claim.unknown_constants else None
        self.work = 0
        self.work_of_a_run = len(get_method(claim.method).kinds)
        self.problems: list[_Template | Parabolas] = []
        with suppress(Unsupported):
            self.problems += self._list_templates()

    def _list_templates(self) -> Iterator[_Template]:
        for family in faces_of(self.claim):
            if len(family.sources) > 1 or family.stepwise:
                continue
            slowest = SLOWEST_CURVATURES if family.sources == ("R2",) else SLOWEST_CURVATURES[:1]
            slownesses = (0,) if family.shape is Shape.HALVES else (0, math.inf, *slowest)  # halves have set curvatures
            sides = (1, -1) if self.claim.take == "best" and family.sources != ("R2",) else (0,)
            for slowness, compressor, side in itertools.product(slownesses, family.choices.get("form", [0]), sides):
                yield _Template(family, slowness, compressor, side)

    def constants_at(self, chosen: Claim, check: Check) -> Numbers:
        """Return the constants of a run that was made with one choice, so that other choices can be tried there.

        Its problem is remembered, and is tried first from now on.
        """
        point = (check.witness or {}).get("point", check.parameters)
        problem = point.get("problem", {})
        values = {"R2": 1.0, "V0": 1.0, **problem, **point, **check.parameters.get("letters", {})}
        if problem.get("name") == KIND:
            self.problems.insert(0, Parabolas.from_dict(problem))
            values = values_of_witness(chosen, {"point": point})

        claim = self.claim
        used = letters_of(claim)
        names = {*used, *get_method(claim.method).hyper._fields, *claim.setting.letters - {"mu"}, "L", "N", "n"}
        names.add(COMPRESSORS.get(claim.setting.compressor, "n"))
        names |= {source for source, symbols in SOURCES.items() if used.isdisjoint(symbols)}
        names -= {*claim.lets, *claim.exists, *claim.unknown_constants, "t"}

        constants = {name: values[name] for name in sorted(names) if is_number(values.get(name))}
        constants = {name: value for name, value in constants.items() if math.isfinite(value)}
        constants["n"] = values.get("n", 2)
        for name in names.intersection(SQUARES) - names_in(claim.bound):  # a hidden constant may as well be larger
            if self.allows(larger := constants | {name: max(constants.get(name, 0), 1.0)}):
                constants = larger
        return constants

    def with_definitions(self, values: Numbers) -> Numbers:
        """Add the values of the definitions that need no further symbol."""
        return with_known_definitions(self.claim.lets, {**values, "t": 0})

    def allows(self, values: Numbers) -> bool:
        """Whether those conditions hold whose symbols have values."""
        values = self.with_definitions(values)
        if self.has_whole_rounds and int(values.get("N", 0)) % max(int(values.get("H", 1)), 1):  # doubles cannot tell
            return False
        try:
            return all(formula(text)(values) for text in self.conditions if names_in(text) <= values.keys())
        except NO_VALUE:
            return False

    def worst(self, values: Numbers, enough: float = math.inf) -> Attempt:
        """Return the worst run at these values.  A ratio of ``enough`` ends it, and that problem then goes first."""
        symbols = self.with_definitions(values)
        worst = Attempt()
        tried = set()
        for index, entry in enumerate(self.problems):
            problem = self._build_problem(entry, symbols)
            if problem is None or problem in tried:
                continue
            tried.add(problem)
            worst = max(worst, self._run(problem, values, symbols), key=lambda attempt: attempt.ratio)
            if worst.ratio >= enough:
                self.problems.insert(0, self.problems.pop(index))
                break
        if worst.check is None and not self.least_constant and symbols.get("N", math.inf) <= MOST_SMALL_STEPS:
            return self._search_small_problems(values, symbols)
        return worst

    def _search_small_problems(self, values: Numbers, symbols: Numbers) -> Attempt:
        """Search small problems, for a step that parabolas cannot run.  They are too short to show growth."""
        self._spend(SMALL_WORK)
        try:
            check = find_worst_run(self.claim, values, self.seed, SMALL_SECONDS)
        except Unsupported:
            return Attempt()
        if check is None:
            return Attempt()
        ratio = self._ratio(check, symbols)
        if outcome(check) is not Verdict.REFUTED:  # an unconfirmed run must not count as above the bound
            ratio = min(ratio, INSIDE)
        return Attempt(ratio, check)

    def _spend(self, work: int) -> None:
        self.work += work
        spend(UNIT_SECONDS * work)
        if self.work > MOST_WORK:
            raise Spent

    def _run(self, problem: Parabolas, values: Numbers, symbols: Numbers) -> Attempt:
        point = values | dict.fromkeys(self.claim.unknown_constants, TOO_LARGE)
        try:
            require_few_turns(get_method(self.claim.method), symbols)
            check = check_parabolas(self.claim, problem, point, trials=0)
            self._spend(self.work_of_a_run)
            return Attempt(self._ratio(check, constants_of(self.claim, problem, symbols) | symbols), check)
        except NotApplicable, Unsupported, UsageError, ArithmeticError:
            return Attempt()

    def _ratio(self, check: Check, symbols: Numbers) -> float:
        if check.bound is None or not check.lower > 0:
            return 0.0
        if self.least_constant:
            return self.least_constant(check.lower, symbols)
        return min(check.lower / check.bound, LARGEST_CONSTANT) if check.bound > 0 else LARGEST_CONSTANT

    def _build_problem(self, entry: _Template | Parabolas, symbols: Numbers) -> Parabolas | None:
        """Build the problem at these values; None if they admit no such problem."""
        if "N" not in symbols:
            return None
        if isinstance(entry, Parabolas):
            is_linear = math.isinf(entry.radius) and not entry.kinked
            return self._scale_to_limits(entry, symbols) if is_linear and entry.n == symbols["n"] else None
        L, mu = symbols["L"], symbols.get("mu", 0.0)
        # A steeper parabola is solved within the run, and a flatter one has little error to begin with.
        slow = entry.slowness / (symbols["N"] * (symbols.get("gamma") or 1 / L))
        if entry.family.shape is Shape.HALVES:
            curvature = max(mu, L / STEEPER)
        elif not entry.slowness:
            curvature = L
        else:
            curvature = max(mu, 0 if math.isinf(slow) else min(L, float(f"{slow:.2g}")))
        if not curvature or (symbols["n"] == 1 and (entry.family.shape, *entry.family.sources) not in _OF_ONE_WORKER):
            return None

        sizes = {source: float(source in entry.family.sources) for source in (*SOURCES, "Delta2")}
        shape = {"mu": curvature, "form": entry.compressor}
        problem = self._scale_to_limits(entry.family._build_problem(symbols | sizes | shape, shape), symbols)
        if problem and entry.side:  # from x* the first step would be the best
            start = self._scale_to_limits(replace(problem, x0=1.0, sigma2=0.0, zeta2_star=0.0, bias=0.0), symbols)
            problem = start and replace(problem, x0=entry.side * start.x0)
        return problem and self._scale_to_limits(problem.within(ROOM * problem.box), symbols)

    def _scale_to_limits(self, problem: Parabolas, symbols: Numbers) -> Parabolas | None:
        """Scale x until the first constant, such as R2 or sigma2, reaches its limit."""
        actual = constants_of(self.claim, problem, symbols)
        limits = {name: symbols[name] for name in (*SQUARES, *self.claim.assume) if name in symbols}
        if "sigma" in symbols and "sigma2" not in symbols:
            limits["sigma2"] = symbols["sigma"] ** 2
        square = min((limit / actual[name] for name, limit in limits.items() if actual.get(name, 0) > 0), default=1.0)
        if not 0 < square < math.inf:
            return None
        if square != 1:
            square *= INSIDE
        lengths = {name: getattr(problem, name) * math.sqrt(square) for name in ("x0", "box", "bias")}
        return replace(problem, sigma2=problem.sigma2 * square, zeta2_star=problem.zeta2_star * square, **lengths)


_OF_ONE_WORKER = {(Shape.COMMON, source) for source in ("R2", "sigma2", "Delta2")}
