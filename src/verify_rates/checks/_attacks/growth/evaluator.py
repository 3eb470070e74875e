"""How close the run at given parameters comes to a bound, after each number of steps.

The search for a counterexample maximises these ratios: measured/bound or, with unknown constants, the least constant
that covers the run.  It works on one family of problems (a ``Face``): one-dimensional quadratics with only some sources
of error, such as noise alone.  A ``Case`` is one such problem, with the values of all symbols of the claim.

``Evaluator.evaluate`` takes a log point, which gives each parameter as log10(value/plain value), where the plain value
is a simple one such as n = 1.  It builds the problem there, computes the expected errors from the recursion of the
second moments (a ``Curve``), and returns their ``Ratios`` to the bound.

Where the claim needs bounded gradients, the problem is quadratic only inside a box, which is fitted to the run.
``evaluate_precisely`` uses many digits if rounding hides the largest ratio.  A result only guides the search:
``verify_run`` gives one run to the full check, which alone can refute the claim.
"""

import copy
import math
from contextlib import suppress
from dataclasses import dataclass, field, replace
from typing import NamedTuple

import numpy as np

from verify_rates.checks._attacks.faces.face import (
    FAILURES,
    LARGEST_VALUE,
    NO_BOUND,
    NOISY_ROOM,
    OF_THE_SHAPE,
    SOURCES,
    UNIT_SECONDS,
    Case,
    Face,
    raise_if_fault,
)
from verify_rates.checks._attacks.growth.formulas import expand_terms, ratios_to_bound, symbols_used_by
from verify_rates.checks._attacks.growth.needed_constant import TOO_LARGE
from verify_rates.checks._attacks.growth.space import LogPoint, Space
from verify_rates.checks._attacks.points.summands import spelt_out
from verify_rates.checks._base.arrays import Arrays, on_arrays
from verify_rates.checks._base.control import damage
from verify_rates.checks._base.declaration_checks import Broken
from verify_rates.checks._base.loops import weight_of
from verify_rates.checks._base.records import NotApplicable, Numbers, Values
from verify_rates.checks._base.verdicts import Check
from verify_rates.checks._base.work_budget import count, spend
from verify_rates.checks._by_runs.parabolas import FAR_OUT as FLOOR_FACTOR_OF_ORDERS
from verify_rates.checks._by_runs.parabolas import KIND, check_parabolas, negligible
from verify_rates.checks._by_runs.parabolas import TELLING as ROUNDING_MARGIN
from verify_rates.errors import Unsupported, UsageError
from verify_rates.theory._quadratic.curves import Curve, Errors
from verify_rates.theory._quadratic.parabolas import Parabolas, Run
from verify_rates.theory._quadratic.two_group_moments import MAX_READINGS, TooManySteps
from verify_rates.theory.claims import Claim

ROOM = 2.0  # a box is so many times as wide as the reach of a deterministic run: how far it gets from x*
SPARE_DOUBLINGS = 30  # of the rounds, beyond the time that the slowest part of a run should take
MOST_DOUBLINGS, MOST_PRECISE_DOUBLINGS = 90, 200
STILL_RISING = 1.07  # a ratio that gains this factor over the last entries of a run has not settled
OTHER_TERMS = 30  # a climb towards one term counts the others so many times
PRECISE_WORK = 40  # a run with many digits costs so many times as much as one in doubles
READING_SECONDS, PRECISE_READING = 4e-4, 5  # to read the linear map of a further round; its factor with many digits
TRIAL_WORK = 0.04  # of testing the conditions at a point
CUBES_A_UNIT = 2e5  # a linear map of size m costs m**3/CUBES_A_UNIT, where a run with a small one costs 1


class SingleRun(NamedTuple):
    """One run: a point of the family with its N, and its problem."""

    point: Numbers
    problem: Parabolas


@dataclass(frozen=True)
class Ratios:
    """For each of ``steps``, the error over the bound, or the constant that is needed.

    ``fractions`` has a row for each term, with its fraction of the bound.  ``is_blurred`` says that rounding may hide
    more.
    """

    point: Numbers = field(default_factory=dict)
    problem: Parabolas = field(default_factory=Parabolas)
    steps: list[int] = field(default_factory=list)
    ratios: np.ndarray = field(default_factory=lambda: np.zeros(1))
    fractions: np.ndarray = field(default_factory=lambda: np.zeros((0, 1)))
    is_blurred: bool = False
    V0: float = 0.0
    last_error: float = 0.0

    @property
    def ratio(self) -> float:
        return float(self.ratios.max())

    def ratio_to_term(self, term: int, others: float = OTHER_TERMS) -> float:
        """Return the largest ratio if all terms but this one were ``others`` times as large.

        If the term is the fraction f of the bound, then the bound grows by the factor f + others*(1 - f).
        """
        if not self.steps:
            return 0.0
        return float((self.ratios / (others - (others - 1) * self.fractions[term])).max())

    def single_run(self, enough: float = math.inf) -> SingleRun:
        """Return the shortest run whose ratio is ``enough``, or else almost the largest."""
        first = int(np.argmax(self.ratios >= min(enough, 0.999 * self.ratio)))
        return SingleRun(self.point | {"N": self.steps[first]}, self.problem)


class Evaluator:
    """Computes and caches the runs on one family of problems, and compares their errors with the bound.

    ``work`` counts the runs, so that a search is the same on every machine.
    """

    def __init__(self, family: Face, has_safe_box: bool = False) -> None:
        """With ``has_safe_box``, a box is so wide that no noise can carry the run out of it."""
        self.has_safe_box = has_safe_box
        self.description = family.description
        self.sources = family.sources
        # Without the source R2 = |x0 - x*|^2, a run starts at x*.
        # From x* the first step would be the best.  So a bound on the best step gets a start where the run settles.
        starts_at_minimiser = "R2" not in family.sources and not family.stepwise
        settles = family.claim.take == "best" and starts_at_minimiser
        self.family = Face(family.claim, ("R2", *family.sources), family.shape) if settles else family
        self.claim = family.claim
        self.space = Space(self.family, settles, searches_steps=has_safe_box)
        self.terms = expand_terms(family.claim)
        self.definitions_with_n = {
            name: text for name, text in family.claim.lets.items() if "N" in symbols_used_by(family.claim, [text])
        }
        self.results: dict[tuple[object, ...], Ratios] = {}
        self.work = 0.0
        self.refusals: list[str] = []
        self.too_long: dict[tuple[object, ...], tuple[float, str]] = {}  # the shortest refused run, by H, tau, ...
        self.is_long = False  # every run is as long as many digits allow
        self.lacks_long_runs = False  # some run had too many different steps
        self.notices_damage = False  # some run refutes the bound divided by 10*N^3, which is the control of a pass

    @property
    def parameters(self) -> list[str]:
        """The names that a reader thinks of as parameters.  The step size and N follow them."""
        # The sizes of the errors (SOURCES) and the shape of the function only select the problem.
        followers = ("L", "N", self.space.step_size, *SOURCES, *OF_THE_SHAPE)
        has_mu = "mu" in self.family.used and "mu" not in self.family.ties
        return [name for name in self.space.names if name not in followers and (name != "mu" or has_mu)]

    def for_claim(self, claim: Claim) -> Evaluator:
        """Return an evaluator of the same problems for another claim."""
        return Evaluator(Face(claim, self.sources, self.family.shape), self.has_safe_box)

    def is_cut_short(self, result: Ratios) -> bool:
        """Whether a run has ended while its ratio still grew like a power of N, as over a tiny error floor."""
        if self.is_long or not self.space.one_run_for_all_n or len(result.steps) < 3:
            return False
        return bool(result.ratios[-1] == result.ratio > STILL_RISING * result.ratios[-3] > 0)

    def with_long_runs(self) -> Evaluator:
        """Return a copy whose runs go on for as long as many digits allow."""
        longer = copy.copy(self)
        longer.results, longer.is_long = {}, True
        return longer

    def run_of(self, case: Case) -> Run:
        return self.family.run(*case)

    def error_of(self, run: Run, case: Case) -> float:
        """Return the error of any run on this problem.  It is infinite or NaN only after an overflow."""
        errors = Curve(run).errors(case.problem.x0).values
        if np.isnan(errors[-1]) and not (errors > LARGEST_VALUE).any():
            raise Unsupported("rounding hides the error")
        return float(errors[-1])

    def evaluate(self, log_point: LogPoint, precise: bool = False) -> Ratios:
        """Return the ratios at a log point; empty if it lies outside of the claim, or its run cannot be computed."""
        before = self.work + self.family.work
        result = self._evaluate_cached(log_point, precise or self.is_long)
        spend(UNIT_SECONDS * (self.work + self.family.work - before))
        return result

    def _evaluate_cached(self, log_point: LogPoint, precise: bool) -> Ratios:
        """Look up or compute the ratios, and record why a run was refused."""
        trials = self.space.condition_tests
        point = self.space.point(log_point)
        self.work += TRIAL_WORK * (1 + self.space.condition_tests - trials)
        if point is None:
            return Ratios()
        key = (precise, *sorted(point.items()))
        if key not in self.results:
            try:
                with np.errstate(all="ignore"):
                    self.results[key] = self._compute_ratios(log_point, point, precise)
            except FAILURES as reason:
                raise_if_fault(reason)
                self.work += 1
                self.results[key] = Ratios()
                self.refusals.append(str(reason).rstrip("."))
                self.lacks_long_runs |= isinstance(reason, TooManySteps)
        return self.results[key]

    def evaluate_precisely(self, log_point: LogPoint, like: LogPoint | None = None) -> Ratios:
        """Evaluate with many digits if rounding hides the largest ratio.

        If the log point ``like`` has needed none, none are used here either.
        """
        result = self.evaluate(log_point)
        if not result.is_blurred or (like is not None and not self._was_precise(like)):
            return result
        return self.evaluate(log_point, precise=True)

    def _was_precise(self, log_point: LogPoint) -> bool:
        return (True, *sorted((self.space.point(log_point) or {}).items())) in self.results

    def _compute_ratios(self, log_point: LogPoint, point: Numbers, precise: bool) -> Ratios:
        """Compute the exact expected errors at a point, fit the problem to the run, and compare with the bound."""
        family, space = self.family, self.space
        case = family.case(point)
        if case is None:
            return Ratios()
        run = family.run(*case)
        if self.has_safe_box and family.is_random(case._replace(problem=replace(case.problem, sigma2=0.0))):
            return Ratios()  # the safe box allows for noise, but not for coins or sampling

        # No parameter depends on N, so one long run gives the errors of all shorter ones.
        if space.one_run_for_all_n:
            run = replace(run, steps=space.period(point) * 2 ** self._count_doublings(log_point, case, precise))
        curve = self._build_curve(run, precise)
        work = weight_of(family.method, case.values) + curve.size**3 / CUBES_A_UNIT
        self.work += work * (PRECISE_WORK if precise else 1)
        if space.settles:
            point = self._with_settled_start(point, curve)
        errors = curve.errors(point.get("side", 1) * math.sqrt(point.get("R2", 0.0)))

        reach = None
        if math.isfinite(case.problem.box):
            reach = float(f"{self._box_factor(case) * errors.reach:.2g}")
        fitted = family.case(point, reach) if space.settles or reach is not None else case
        # A step size that reads the start or G2 has changed with them, and then these errors are of another run.
        is_same_run = fitted is not None and family._run_parameters(fitted) == family._run_parameters(case)
        if fitted is None or not is_same_run or (family.small_start and errors.V0 > 1):
            return Ratios()
        if not space.one_run_for_all_n:
            errors = errors._replace(steps=errors.steps[-1:], values=errors.values[-1:])
        return self._compare_with_bound(point, fitted, errors)

    def _with_settled_start(self, point: Numbers, curve: Curve) -> Numbers:
        """Start at the distance at which the run later settles.

        A run from afar passes x* once, and as the best step that would hide every error floor.
        """
        start = curve.settled_start()
        R2 = float(f"{start**2:.2g}") / point["L"] ** self.family.axes["R2"].unit
        return point | {"R2": R2, "side": 1 if start > 0 else -1}

    def _build_curve(self, run: Run, precise: bool) -> Curve:
        """Set up the exact errors of a run.  Raises TooManySteps if its steps differ too much for that.

        Such a run is dear to refuse, so no longer one with the same whole-number parameters is begun.
        """
        # Only counts and switches go into the key, and not a step size.
        counts = tuple(value if isinstance(value, int) or value in (0, 1) else None for value in run.hyper)
        least, reason = self.too_long.get(counts, (math.inf, ""))
        if run.steps >= least:
            raise TooManySteps(reason)
        seconds = READING_SECONDS * (PRECISE_READING if precise else 1)
        try:
            curve = Curve(run, precise)
        except TooManySteps as refusal:
            count(seconds * MAX_READINGS)
            self.too_long[counts] = run.steps, str(refusal)
            raise
        count(seconds * (len(curve.tables) - 1))
        return curve

    def _box_factor(self, case: Case) -> float:
        """Return the factor by which a box is wider than the reach of its run."""
        if self.has_safe_box:
            return ROOM * math.sqrt(1 + 2 * case.problem.n * case.values["N"])
        return NOISY_ROOM if self.family.is_random(case) else ROOM

    def adopt_estimates(self) -> None:
        """Copy the runs of a random search on this family into the results, so that the coverage counts them."""
        family = self.family
        for key, estimate in family.estimates.items():
            point = dict(zip((*family.axes, *family.choices), key, strict=True))
            if estimate.ratio and (case := family.case(point)):
                errors = Errors([int(case.values["N"])], np.ones(1), case.values.get("V0", 1.0), 0.0)
                with np.errstate(all="ignore"), suppress(*FAILURES):
                    fractions = self._term_fractions(self._values_at_all_steps(case, errors), 1)
                    self.results[key] = Ratios(point, case.problem, errors.steps, np.array([estimate.ratio]), fractions)

    def forget_above(self, ratio: float) -> None:
        """Drop the estimates that a full check has not confirmed."""
        self.results |= {key: Ratios() for key, result in self.results.items() if result.ratio > ratio}

    def _term_fractions(self, values: Arrays, size: int) -> np.ndarray:
        """Return each term over the sum of all terms, with a row for each term and a column for each N."""
        sizes = np.array([np.full(size, on_arrays(term)(values), float) for term in self.terms]).clip(0)
        return np.nan_to_num(sizes / sizes.sum(axis=0))

    def _count_doublings(self, log_point: LogPoint, case: Case, precise: bool) -> int:
        """Return log2 of the rounds that a run needs to settle, with some to spare."""
        if self.is_long:
            return MOST_PRECISE_DOUBLINGS
        # A round contracts by about gamma*mu*H, and every parameter that lies far out may slow the run down further.
        contraction = abs(case.values.get("gamma", 1.0)) * case.problem.low * case.values.get("H", 1)
        far_out = sum(abs(log_point[name]) for name in self.space.names if name != "H")
        decades = far_out - math.log10(min(contraction, 1.0))
        most = MOST_PRECISE_DOUBLINGS if precise else MOST_DOUBLINGS
        return min(SPARE_DOUBLINGS + round(decades * math.log2(10)), most)

    def _compare_with_bound(self, point: Numbers, case: Case, errors: Errors) -> Ratios:
        """Divide the errors by the bound, at those N where they can be trusted and the conditions hold."""
        values = self._values_at_all_steps(case, errors)
        rounding_error = negligible(case.problem, case.values["L"])
        least = ROUNDING_MARGIN * rounding_error
        if self.claim.unknown_constants:  # they grow where errors are tiny, so smaller errors must count too
            least *= FLOOR_FACTOR_OF_ORDERS
        # A tiny error may be rounding, and a huge one an overflow.
        is_usable = (errors.values > least) & (errors.values < LARGEST_VALUE)
        for condition in self.space.lower_limits_on_n:
            is_usable &= np.asarray(on_arrays(condition)(values), bool)
        ratios = self._ratios(np.where(is_usable, errors.values, 0.0), values)
        fractions = self._term_fractions(values, len(ratios))
        is_blurred = _is_blurred(errors.values, ratios)
        return Ratios(point, case.problem, errors.steps, ratios, fractions, is_blurred, errors.V0, errors.values[-1])

    def _ratios(self, errors: np.ndarray, values: Arrays) -> np.ndarray:
        """Return the ratios of the errors, and note whether one of them passes the control.

        A search that refutes nothing counts only if it would refute a grossly wrong bound: this one divided by
        damage(N) = 10*N^3.  An unknown constant is set to ``TOO_LARGE`` for that, as in a refutation.
        """
        # A term without the unknown constant may cover every run, so the control cannot be read from the ratios.
        if self.claim.unknown_constants and not self.notices_damage:
            constants = dict.fromkeys(self.claim.unknown_constants, TOO_LARGE)
            bound = on_arrays(spelt_out(self.claim.bound))({**values, **constants})
            self.notices_damage = bool(np.any((errors > 0) & (errors * damage(np.asarray(values["N"])) > bound)))
        return ratios_to_bound(self.claim, errors, values)

    def _values_at_all_steps(self, case: Case, errors: Errors) -> Arrays:
        """Return the values of all symbols, with arrays for N and for the definitions that read it."""
        values: Values = case.values | dict.fromkeys(self.claim.unknown_constants, 1.0)
        values["N"] = np.array(errors.steps, float)
        if self.family.needs_start:
            values["V0"] = errors.V0
        for name, text in self.definitions_with_n.items():
            values[name] = on_arrays(text)(values)
        return values


class StepwiseEvaluator(Evaluator):
    """Reads the estimates of a family that has no exact moments, so that its runs are simulated step by step."""

    def __init__(self, family: Face) -> None:
        super().__init__(family)
        self.space = Space(family, settles=False, searches_steps=True)

    def error_of(self, run: Run, case: Case) -> float:
        return self.family._estimate_by_steps(run).value

    def _compute_ratios(self, log_point: LogPoint, point: Numbers, precise: bool) -> Ratios:
        fitted = self.family.fitted(point)
        if fitted is None:
            return Ratios()
        case, expected = fitted
        ratios = np.array([self.family._compare_with_bound(case, expected).ratio])
        return Ratios(point, case.problem, [int(case.values["N"])], ratios, last_error=expected.value)


def _is_blurred(errors: np.ndarray, ratios: np.ndarray) -> bool:
    """Whether the errors end in rounding while the ratio is still rising, or before it has begun."""
    known = np.flatnonzero(~np.isnan(errors))
    if len(known) == len(errors) or ratios.max() >= NO_BOUND:
        return False
    return len(known) < 3 or not ratios.max() or bool(ratios[known[-1]] > 1.02 * ratios[: known[-2]].max())


def _witness_values(family: Face, single_run: SingleRun) -> Numbers:
    """Return the values that a stored counterexample (a witness) records besides its problem."""
    values = family._witness_values(single_run.problem, single_run.point)
    # In a long run, doubles hold no whole rounds, so the exact N is put back.
    if "N" in values and math.isclose(values["N"], single_run.point["N"], rel_tol=1e-12):
        return values | {"N": single_run.point["N"]}
    return values


def witness_point(family: Face, single_run: SingleRun) -> Values:
    """Return the free values and the problem of a run, as a witness has them."""
    return {**_witness_values(family, single_run), "problem": {"name": KIND, **single_run.problem.to_dict()}}


def verify_run(family: Face, single_run: SingleRun, seed: int, constant: float = 1.0) -> tuple[Check | None, str]:
    """Run the full check, with this value for the unknown constants.  Return it, or None and the reason."""
    values = _witness_values(family, single_run) | dict.fromkeys(family.claim.unknown_constants, constant)
    try:
        return check_parabolas(family.claim, single_run.problem, values, seed=seed), ""
    except (NotApplicable, Broken, Unsupported, UsageError) as reason:
        return None, str(reason).rstrip(".")
