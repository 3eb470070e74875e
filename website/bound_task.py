"""A small task that meets every assumption of the bound that we prove for a paper's optimiser.

A bound for nonconvex functions gets shifted cosines, and one for strongly convex functions gets quadratics.  The noise
and the differences between the workers are as large as the bound allows.
"""

import math
import re
from collections.abc import Callable, Mapping
from dataclasses import dataclass, replace
from functools import partial

import numpy as np
from bound_variants import VARIANTS, Measure, Variant
from scipy.optimize import brentq

from verify_rates._job.guarantees.assumptions import _down
from verify_rates.errors import Unsupported
from verify_rates.problems.families.quadratic import Quadratic
from verify_rates.problems.families.scalar import OneMinusCos
from verify_rates.solvers._engine.run import simulate
from verify_rates.solvers.compressors import get_compressor
from verify_rates.solvers.method import Method, get_method
from verify_rates.solvers.topologies import get_topology
from verify_rates.theory._lyapunov.proof.rate_program import Take
from verify_rates.theory._lyapunov.rate import rate
from verify_rates.theory._lyapunov.stored import stored_theorem
from verify_rates.theory._time_complexity.claim_law import law_of_claim
from verify_rates.theory._time_complexity.law import MOST_ROUNDS, Law
from verify_rates.theory._time_complexity.theorem_law import law_of_theorem
from verify_rates.theory.claims import Bounded, Optimiser, claims
from verify_rates.theory.protocols._restated_steps import share_distance

WORKERS, DIMENSION = 4, 10  # where neither the bound nor the paper gives them
CONSTANTS = {"L": 1.0, "sigma2": 1.0, "zeta2_sup": 1.0}  # at which a bound for all parameters is drawn
STEP_SHARES = 0.9 ** np.arange(100)  # of its limit on the step size; further conditions may rule out the first ones
RADIUS = 3.0  # the distance of the start from a quadratic's minimiser
SLOPE = 3.0  # the length of the cosines' longest gradient
STEEPER = 10  # multiplies that slope, if the bound would never fall to half of the first error
START_ANGLE = 2.0  # beyond pi/2, so that the runs begin where the cosines are concave
INSIDE = 1 - 1e-9  # keeps a constant below its limit despite rounding
OF_COSINES = {"functions", "sigma2", "zeta2_sup", "G2"}
OF_QUADRATICS = {"mu", "zeta2_star"}
OF_BOTH = {"n", "d", "compressor", "mask", "mixing", "measure"}


@dataclass(frozen=True)
class BoundTask:
    """The arguments of ``simulate``, and the bound on the expectation of these runs.  They all start at 0.

    Attributes
    ----------
    measure, measure_name : what the runs record, and what the bound calls it.
    period : the steps of one of the rounds that the bound counts.
    formula : the bound after k rounds, from k and the ``start``.
    notes : what else a reader must know about the runs.
    """

    title: str
    method: Method
    hyper: Mapping[str, float]
    problem: OneMinusCos | Quadratic
    compressor: str
    topology: str
    measure: Measure
    measure_name: str
    take: Take
    period: int
    formula: Callable[[int, float], float]
    notes: tuple[str, ...]

    @property
    def start(self) -> float:
        """D for quadratics, and F0 for cosines."""
        if isinstance(self.problem, Quadratic):
            return self.problem.radius**2
        return self.problem.value(self.problem.start) - self.problem.constants.f_star[0]

    def bound(self, rounds: int) -> float:
        """After so many rounds."""
        return self.formula(rounds, self.start)

    @property
    def floor(self) -> float:
        """What the bound falls to."""
        return self.bound(int(MOST_ROUNDS))

    @property
    def first_error(self) -> float:
        """The measure at the start."""
        return float(self.run(steps=1, every=1, seeds=1)[0, 0])

    def run(self, *, steps: int, every: int, seeds: int) -> np.ndarray:
        """(seeds, records) the measure at the start, and at each multiple of ``every`` steps."""
        is_of_shares = self.measure is share_distance
        history = simulate(
            self.method,
            self.problem,
            dict(self.hyper),
            steps=steps,
            seeds=seeds,
            compressor=get_compressor(self.compressor, self.problem.d) if self.compressor else None,
            topology=self.topology or None,
            measures=[] if is_of_shares else [self.measure],
            keep_states=is_of_shares,
            every=every,
            engine="auto",
            jobs=1,
        )
        if history.states and isinstance(self.problem, Quadratic):
            return _from_best_shares(self.problem, history.states["x"])
        (values,) = history.values.values()
        return values


def bound_task(optimiser: Optimiser) -> BoundTask:
    """Unsupported if the optimiser has no bound, or if that assumes what no task here is known to meet."""
    bounded = optimiser.bounded
    if not (bounded and bounded.kind):
        raise Unsupported(f"we have no bound for {optimiser.method}")
    variant = VARIANTS.get(bounded.claim or optimiser.method, Variant())
    task = (_of_rate if bounded.assumptions else _of_law)(optimiser, bounded, variant)
    problem = task.problem
    has_bounded_gradients = variant.longest_gradient or "G2" in bounded.assumptions
    if isinstance(problem, Quadratic) or has_bounded_gradients or task.floor <= task.first_error / 2:
        return task
    steeper = _cosines(problem.n, problem.d, STEEPER * SLOPE, bounded.assumptions or CONSTANTS)
    note = f"This bound leaves a large error, so the runs start {STEEPER} times as far away as on most other pages."
    return replace(task, problem=steeper, notes=(*task.notes, note))


def _of_rate(optimiser: Optimiser, bounded: Bounded, variant: Variant) -> BoundTask:
    """For a bound at given values."""
    assumed = bounded.assumptions
    problem = _problem(bounded, variant)
    topology = _ring(problem.n, assumed["mixing"]) if "mixing" in assumed else variant.topology
    proved = rate(bounded.method or optimiser.method, dict(bounded.hyper), **assumed)
    method = get_method(variant.method or bounded.method or optimiser.method)
    hyper = {name: value for name, value in bounded.hyper.items() if name in method.hyper._fields}
    measure = assumed.get("measure", proved.statement["measure"])
    rounded = "The bound is drawn with its constants as they were proved; the claim rounds them up."
    return BoundTask(
        title=method.title or variant.title or method.name,
        method=method,
        hyper=hyper | dict(variant.hyper),
        problem=problem,
        compressor=variant.compressor or _compressor(bounded, problem.d),
        topology=topology,
        measure=variant.measure or measure,
        measure_name=getattr(measure, "__name__", measure),
        take=Take(proved.statement["take"]),
        period=proved.steps_per_round,
        formula=proved.bound,
        notes=(variant.note, rounded if bounded.claim else ""),
    )


def _of_law(optimiser: Optimiser, bounded: Bounded, variant: Variant) -> BoundTask:
    """For a bound for all parameters.  What it leaves open has the optimiser's values."""
    law = law_of_theorem(stored_theorem(bounded.theorem)) if bounded.theorem else law_of_claim(claims()[bounded.claim])
    compressor = optimiser.compressor if "delta" in law.settings else ""
    topology = variant.topology or optimiser.topology
    problem = _cosines(optimiser.workers or WORKERS, _dimension(compressor), SLOPE, CONSTANTS)
    values = {**law.method.hyper._field_defaults, **optimiser.hyper, **CONSTANTS, "n": problem.n}
    if compressor:
        values["delta"] = get_compressor(compressor, problem.d).constants(problem.d)["delta"]
    if topology:
        values["rho"] = get_topology(topology, problem.n).rho
    values["gamma"] = _step_size(law, values)
    is_open = {"gamma", *law.settings, *law.letters}.intersection(law.method.hyper._fields)
    return BoundTask(
        title=law.method.title or law.method.name,
        method=law.method,
        hyper={name: values[name] for name in sorted(is_open)} | law.numbers,
        problem=problem,
        compressor=compressor,
        topology=topology,
        measure=law.measure,
        measure_name=law.measure,
        take=Take(law.take),
        period=int(law.method.rounds(law.method.hypers(**law.hyper_at(values)))),
        formula=lambda k, start: float(law.bound_at(values | {"k": k, "F0": start})),
        notes=(variant.note, "The step size is about half of the largest that the bound allows."),
    )


def _step_size(law: Law, values: Mapping[str, float]) -> float:
    """About half of the largest one, at which some bounds are infinite."""
    for largest in STEP_SHARES * law.limit_at(values):
        half = float(f"{largest / 2:.3g}")
        if all(one.subs({**values, "gamma": gamma}) for one in law.conditions for gamma in (largest, half)):
            return half
    raise Unsupported(f"the bound of {law.method.name} does not cover the optimiser's values")


def _problem(bounded: Bounded, variant: Variant) -> OneMinusCos | Quadratic:
    assumed = bounded.assumptions
    is_nonconvex = assumed.get("functions") == "smooth"
    for name in sorted(assumed.keys() - OF_BOTH - (OF_COSINES if is_nonconvex else OF_QUADRATICS)):
        raise Unsupported(f"no task is known to meet the assumption {name} = {assumed[name]}")
    n, d = assumed.get("n", WORKERS), assumed.get("d", DIMENSION)
    if assumed.get("measure") is share_distance:
        return _costs(n, d, assumed)
    if not is_nonconvex:
        return Quadratic(n=n, d=d, mu=assumed["mu"], zeta2_star=assumed["zeta2_star"], common=False, radius=RADIUS)
    if variant.longest_gradient:
        half = INSIDE * variant.longest_gradient / 2  # for the exact gradient, and for its noise
        scaled = {"sigma2": min(half**2, assumed["sigma2"]), "zeta2_sup": (half / SLOPE) ** 2}
        return replace(_cosines(n, d, half, scaled), noise="two_point", p=0.5)
    return _cosines(n, d, min(SLOPE, INSIDE * math.sqrt(assumed.get("G2", math.inf))), assumed)


def _cosines(n: int, d: int, slope: float, assumed: Mapping[str, float]) -> OneMinusCos:
    """L is 1, and no entry of an exact gradient exceeds ``slope/sqrt(d)``."""
    omega = math.sqrt(d) / slope
    shifted = partial(OneMinusCos, n=n, d=d, omega=omega, centre=START_ANGLE / omega, sigma2=assumed.get("sigma2", 0))
    zeta2 = INSIDE * assumed.get("zeta2_sup", CONSTANTS["zeta2_sup"])

    def excess(shift: float) -> float:
        reached = shifted(shift=shift).constants.zeta2_sup
        assert reached is not None  # cosines have it in closed form
        return reached - zeta2

    return shifted(shift=brentq(excess, 0, math.pi / omega))


def _costs(n: int, d: int, assumed: Mapping[str, float]) -> Quadratic:
    """The assumptions are about their conjugates, whose minimiser is 0.  So the bound has D = 0."""
    costs = Quadratic(n=n, d=d, L=1 / assumed["mu"], mu=1, zeta2_star=1, rotate=False, radius=0)
    return replace(costs, zeta2_star=INSIDE * assumed["zeta2_star"] / float(_from_best_shares(costs, costs.start)))


def _from_best_shares(costs: Quadratic, shares: np.ndarray) -> np.ndarray:
    """The mean squared distance.  The costs have one diagonal Hessian, so their minimisers add up to 0 and are best."""
    slopes = costs.grads(np.zeros(costs.d))
    curvatures = costs.grads(np.ones(costs.d)) - slopes
    return ((shares + slopes / curvatures) ** 2).sum(axis=-1).mean(axis=-1)


def _dimension(compressor: str) -> int:
    """Large enough that a share such as 1% is a whole entry."""
    percent = re.search(r"([\d.]+)%", compressor)
    return max(DIMENSION, math.ceil(100 / float(percent[1]))) if percent else DIMENSION


def _compressor(bounded: Bounded, d: int) -> str:
    """One that loses as much as the bound allows, as far as whole entries can."""
    if "mask" in bounded.assumptions:
        return f"randk(k={math.ceil(bounded.assumptions['mask'] * d)})"
    match bounded.assumptions.get("compressor"):
        case None:
            return ""
        case {"delta": delta}:
            return f"topk(k={math.ceil(delta * d)})"
        case {"Delta2": Delta2}:
            return f"hard_threshold(lam={_down(math.sqrt(Delta2 / d))})"
        case other:
            raise Unsupported(f"no task is known to meet the assumption compressor = {other}")


def _ring(n: int, mixing: float) -> str:
    if get_topology("ring", n).second > mixing:
        raise Unsupported(f"no task is known to meet the assumption mixing = {mixing}")
    return "ring"
