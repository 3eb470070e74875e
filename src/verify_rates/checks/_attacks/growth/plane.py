"""Long runs of equal workers on problems in the plane, such as Huber's function or a rotation.

``PlaneFamily`` turns parameter values into a problem of one kind.  The further parameter ``STEEPNESS`` says which one
it is.  ``PlaneEvaluator`` runs the method on it step by step, and returns the ratios at several lengths of the run.
The ratio is measured/bound or, with unknown constants, the least constant that covers the run.  ``plane_evaluators``
makes an evaluator for each kind of problem that the claim admits.

These problems show what quadratics cannot, such as the rate 1/N of gradient descent on convex functions.  The search
for a counterexample maximises the ratio over their parameters.  The base classes, ``Face`` and ``Evaluator``, do the
same for quadratics.
"""

import math
from contextlib import suppress
from dataclasses import replace

import numpy as np

from verify_rates.checks._attacks.faces.axes import WIDE, Axis, axis_of
from verify_rates.checks._attacks.faces.face import (
    LARGEST_VALUE,
    SOURCES,
    UNIT_SECONDS,
    Case,
    Face,
    Shape,
    _require_plain_points,
)
from verify_rates.checks._attacks.growth.bowls import BowlKind, admitted_bowls, build_bowls
from verify_rates.checks._attacks.growth.evaluator import Evaluator, Ratios
from verify_rates.checks._attacks.growth.space import Ends, LogPoint, Space
from verify_rates.checks._attacks.points.summands import spelt_out
from verify_rates.checks._base.arithmetic import NoLetter, formula, names_in
from verify_rates.checks._base.arrays import is_quick_on_arrays, on_arrays
from verify_rates.checks._base.loops import loop_counts, require_few_turns, turns_of, weight_of
from verify_rates.checks._base.plane_functions import Plane
from verify_rates.checks._base.records import Numbers, Values
from verify_rates.checks._base.work_budget import count
from verify_rates.checks._by_runs.parabolas import TELLING
from verify_rates.checks._by_runs.plane.check import STEP_SECONDS, end_of, rounding_of, run_on
from verify_rates.checks._by_runs.plane.premises import ABSENT, NOISES, OF_ONE_VECTOR, Premises
from verify_rates.checks._by_runs.plane.run import at_the_start, stretches
from verify_rates.theory._quadratic.curves import Errors
from verify_rates.theory._quadratic.parabolas import Parabolas, Run
from verify_rates.theory.claims import COMPRESSORS, Claim

STEEPNESS = "steepness"
DERIVED = {*ABSENT, *NOISES, "V0", "F0", "G0", "L_max", "mu_min", "t"}  # symbols that follow from the problem
STEPS_A_UNIT = 5000  # so many steps count as one unit of work
SLOW_STEPS = 100  # the most steps if a formula has to be computed for one step after the other
SHORT_RUN = 10_000  # steps that are allowed for any number of rounds
READ_STEPS = 32  # about so many lengths of a run are compared with the bound
SMALL_COUNTS = {"H": 1.0, "tau": 0.5}  # decades; equal workers do not drift, and a queue makes a step dear


class PlaneFamily(Face):
    """A family of problems in the plane.  The constants of the classes are free, and the problem stays within them.

    The search expects ``Parabolas``.  Here they carry only the workers, the start and the noise; ``plane`` adds the
    functions.
    """

    def __init__(self, claim: Claim, kind: BowlKind, term: int = 0, is_noisy: bool = False) -> None:
        self.kind, self.term, self.is_noisy = kind, term, is_noisy
        self.premises = Premises(claim)
        super().__init__(claim, ("R2", "sigma2") if is_noisy else ("R2",), Shape.COMMON)
        self.stepwise = True
        if "sampled" in self.axes:
            # Unless an equation says otherwise, all workers take part in every round.
            self.ties.setdefault("sampled", "n")

    @property
    def description(self) -> str:
        return f"{self.kind}, where the error comes from {' and '.join(SOURCES[one] for one in self.sources)} alone"

    def _problem_parameters(self) -> set[str]:
        return {"L", "n", *self.sources}

    def _free_names(self) -> set[str]:
        claim = self.claim
        names = {*self.used, *self.premises.of_classes - {"mu"}, *self.method.hyper._fields, "N", STEEPNESS}
        if self.used & {"kappa", "mu_min"}:
            names.add("mu")
        if claim.setting.compressor:
            names.add(COMPRESSORS[claim.setting.compressor])
        if not any("kappa" in names_in(claim.lets.get(name, "0")) for name in ("L", "mu")):
            names.discard("kappa")  # it follows from L and mu
        if claim.setting.noise:
            names.discard("sigma")
        names -= {*DERIVED, *claim.lets, *claim.unknown_constants, *claim.exact_letters}
        return names | self._problem_parameters()

    def _list_choices(self, free: set[str]) -> dict[str, list[float]]:
        choices = super()._list_choices(free)
        del choices["side"]  # these problems are symmetric
        if "n" not in (*self.used, *self.claim.domain, *self.claim.lets):
            choices.setdefault("n", [1])
        return choices

    def _choose_axis(self, name: str) -> Axis:
        axis = WIDE if name == STEEPNESS else axis_of(self.claim, name)
        if name in self.claim.domain:
            return axis
        if name == "mu":
            return replace(axis, plain=0.25)
        if self.is_noisy and name in self.sources:  # both must fit under a bound on the gradients
            return replace(axis, plain=0.1)
        return axis

    def _build_problem(self, parameters: Numbers, point: Numbers) -> Parabolas:
        return Parabolas(n=int(parameters["n"]), x0=math.sqrt(parameters["R2"]), sigma2=parameters.get("sigma2", 0.0))

    def _with_definitions(self, parameters: Numbers) -> Numbers:
        """Add the values of the definitions that do not depend on the problem, and of kappa and the like."""
        values = {"mu": 0.0} | parameters
        for name, text in self.claim.lets.items():
            with suppress(NoLetter):
                values[name] = formula(text)(values)
        L, mu = values["L"], values["mu"]
        related = {"L_max": L, "mu_min": mu, "kappa": L / mu if mu else math.inf}
        return {name: value for name, value in related.items() if name in self.used} | values

    def plane(self, problem: Parabolas, values: Numbers) -> Plane:
        """Build the problem in the plane, with functions inside the claim's classes at these values."""
        slope = self.premises.largest_slope(values, problem.sigma2)
        terms = build_bowls(self.premises.classes(values), self.kind, self.term, values[STEEPNESS], problem.x0, slope)
        return Plane(terms, problem.x0, problem.n, problem.sigma2)

    def _all_values(self, problem: Parabolas, parameters: Numbers) -> Numbers:
        values = self._with_definitions(parameters)
        values = self.premises.constants(self.plane(problem, values)) | values | {"t": 0}
        for name, text in self.claim.lets.items():
            values[name] = formula(text)(values)
        return values

    def where(self, point: Numbers) -> Values:
        """Return the values and the problem at a point, as a counterexample records them."""
        parameters = self._with_definitions(self.free_letters(point))
        not_shown = (STEEPNESS, "n", *SOURCES, *self.claim.lets)
        shown = {name: value for name, value in parameters.items() if name not in not_shown and math.isfinite(value)}
        return {**shown, "problem": self.plane(*self.inside(point)).to_dict()}


class PlaneEvaluator(Evaluator):
    """Evaluates runs in the plane.  All have the number of rounds that was set last, unless the claim decides N.

    If a run does not depend on N, its result also covers the shorter runs, down to a tenth of its length.
    """

    family: PlaneFamily

    def __init__(self, family: PlaneFamily) -> None:
        super().__init__(family)
        self.method = replace(family.method, start=family.method.start)  # or else each run would infer the start anew
        self.one_run_for_all_n = self.space.one_run_for_all_n
        self.space = Space(family, settles=False, searches_steps=True)
        self.sets_rounds = "N" in self.space.names and "N" not in family.claim.domain
        self.is_quick = all(map(is_quick_on_arrays, (spelt_out(family.claim.bound), *family.claim.lets.values())))
        self.most_steps = SHORT_RUN if self.is_quick else SLOW_STEPS
        small_counts = dict.fromkeys(loop_counts(family.method), SMALL_COUNTS["H"]) | SMALL_COUNTS
        for name in small_counts.keys() & self.space.ends.keys():
            self.space.ends[name] = Ends(self.space.ends[name].low, small_counts[name])

    def set_rounds(self, decades: float) -> None:
        """Give all further runs 10**decades rounds."""
        if self.sets_rounds:
            self.space.ends["N"] = Ends(decades, decades)
            self.space.idle.add("N")
        if self.is_quick:
            self.most_steps = max(SHORT_RUN, round(10 ** (decades + 1)))

    def for_claim(self, claim: Claim) -> Evaluator:
        return PlaneEvaluator(PlaneFamily(claim, self.family.kind, self.family.term, self.family.is_noisy))

    def run_of(self, case: Case) -> Run:
        return run_on(self.claim, self.family.plane(*case), case.values)

    def error_of(self, run: Run, case: Case) -> float:
        return float(end_of(run, self.family.plane(*case)).errors[-1])

    def _compute_ratios(self, log_point: LogPoint, point: Numbers, precise: bool) -> Ratios:
        """Run the method, and compare its errors with the bound.  The result is empty if an assumption fails."""
        family = self.family
        case = family.case(point)
        self.work += 1
        if case is None or case.values["N"] > self.most_steps:
            return Ratios()
        require_few_turns(family.method, case.values)
        # A loop inside the step, such as an inner solver, multiplies its cost.
        inner_steps = turns_of(family.method, case.values)
        plane = family.plane(*case)
        run = replace(run_on(self.claim, plane, case.values, family.samplings), method=self.method)
        self.work += run.steps / STEPS_A_UNIT + (weight_of(family.method, case.values) - 1)
        # The claim's allowance pays the real time of a step, of which the work above is only a part.
        count(run.steps * (inner_steps * STEP_SECONDS - UNIT_SECONDS / STEPS_A_UNIT))
        errors = self._run_and_thin_out(run, plane, self.space.period(point))
        if family.premises.violation(plane, case.values, errors.reach) or (family.small_start and errors.V0 > 1):
            return Ratios()

        values = self._values_at_all_steps(case, errors)
        # An error counts only if it is far above what rounding can cause.
        is_usable = errors.values > TELLING * rounding_of(self.claim, run, plane)
        for condition in self.space.lower_limits_on_n if self.one_run_for_all_n else ():
            is_usable &= np.asarray(on_arrays(condition)(values), bool)
        ratios = self._ratios(np.where(is_usable, errors.values, 0.0), values)
        fractions = self._term_fractions(values, len(ratios))
        return Ratios(point, case.problem, errors.steps, ratios, fractions, V0=errors.V0, last_error=errors.values[-1])

    def _run_and_thin_out(self, run: Run, plane: Plane, period: int) -> Errors:
        """Run the method.  Return the last error, and the largest in each of some groups of rounds, to miss no peak."""
        steps: list[int] = []
        values: list[float] = []
        for stretch in stretches(run, plane):
            errors = np.where(stretch.errors < LARGEST_VALUE, stretch.errors, 0.0)
            first = int(stretch.steps[0])
            if self.one_run_for_all_n:
                earliest = max(first, run.steps // 10)
                earliest += -earliest % period  # up to the end of a round
                round_ends = np.arange(earliest - first, len(errors), period)
                width = max(min(run.steps // period // READ_STEPS, len(round_ends)), 1)
                groups = round_ends[: len(round_ends) // width * width].reshape(-1, width)
                peaks = groups[np.arange(len(groups)), errors[groups].argmax(axis=1)]
                steps += (first + peaks).tolist()
                values += errors[peaks].tolist()
        V0 = at_the_start(run.initial, run, plane) if run.initial else 0.0
        return Errors([*steps, run.steps], np.array([*values, errors[-1]]), V0, stretch.reach)


def plane_evaluators(claim: Claim, with_parabolas: bool) -> list[PlaneEvaluator]:
    """Return an evaluator for each kind of problem that the claim's classes admit.  Raises Unsupported."""
    _require_plain_points(claim)
    families = [PlaneFamily(claim, BowlKind.PARABOLA)] if with_parabolas else []
    families += [PlaneFamily(claim, *kind) for kind in admitted_bowls([term.kind for term in claim.setting.terms])]
    # Only on linear problems is the expected error under noise known.
    if claim.setting.noise and claim.measure in OF_ONE_VECTOR:
        linear = [family for family in families if family.kind in (BowlKind.PARABOLA, BowlKind.ROTATION)]
        families += [PlaneFamily(claim, family.kind, family.term, is_noisy=True) for family in linear]
    return [PlaneEvaluator(family) for family in families]
