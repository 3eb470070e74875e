"""Evidence from adversarial search: the instance of a family that comes closest to a claim's bound, or beats it."""

import math
from dataclasses import replace

import numpy as np

from verify_rates.checks._base.declaration_checks import Broken
from verify_rates.checks._base.letters import bound_of_run
from verify_rates.checks._base.points import steps_of
from verify_rates.checks._base.records import NotApplicable, Values
from verify_rates.checks._base.verdicts import Check, State, no_evidence
from verify_rates.checks._by_runs.runs import broken, check_run, execute, recipe
from verify_rates.errors import UsageError, nearest
from verify_rates.theory.claims import Claim, Point, Setting

Interval = tuple[float, float]

KIND = "search"
# Ranges of what is searched, in logarithms; positions are of size 1 and L is 1, which units allow.
FAMILIES: dict[str, dict[str, Interval]] = {
    "huber": {"c": (1e-3, 1.0)},
    "one_minus_cos": {"omega": (0.1, 10.0)},
}
SHIFT, SIGMA2 = (1e-3, 3.0), (1e-3, 10.0)  # heterogeneity and noise, where the claim allows them
WORKERS = (1, 2, 5)
SCOUTS = 8  # seeds while searching; the best instance is then measured on fresh ones
DIMENSION = 8  # where a compressor has something to choose from
STEPS = 60  # longer runs only approach the stationary state
# Keys of a parameter point that the instance decides.
OF_THE_INSTANCE = {
    *("problem", "x0", "topology", "groups", "n", "d", "L", "mu", "L_max", "mu_min"),
    *("zeta2_star", "zeta2_sup", "sigma2", "sigma2_star", "sigma2_sup", "V0", "R2", "F0", "G0"),
}


def check_family(claim: Claim, family: str, *, seed: int, trials: int, budget: int) -> Check:
    """Search a family of instances for the largest measured/bound, then measure the best one on fresh seeds.

    Half of the budget draws at random, half refines the best found, in the logarithms of the parameters.
    """
    if family not in FAMILIES:
        raise nearest(family, FAMILIES, "instance family")
    rng = np.random.default_rng([seed, 7])
    listed = _points_without_problems(claim)
    best: Values = {}
    best_ratio = -math.inf
    width = 1.0
    for attempt in range(budget):
        refines = bool(best) and attempt >= budget // 2
        if refines:
            point = best | {"problem": _near(claim.setting, best["problem"], width, rng)}
        else:
            point = listed[attempt % len(listed)] | {"problem": _drawn(claim.setting, family, rng)}
        try:
            ratio = _ratio(claim, point, seed)
        except Broken as reason:
            return broken(KIND, claim, point, reason)
        if ratio > best_ratio:
            best, best_ratio = point, ratio
        elif refines:
            width *= 0.9
    if not best:
        return no_evidence(KIND, claim, {"family": family}, State.NOT_APPLICABLE, "no instance applies")
    check = check_run(claim, best, seed=seed + 1, trials=trials, kind=KIND)
    return replace(check, message=f"best of {budget} instances of {family}: {check.message}")


def _points_without_problems(claim: Claim) -> list[Values]:
    distinct = {}
    for listed in claim.runs or claim.grid:
        point = {name: value for name, value in listed.items() if name not in OF_THE_INSTANCE}
        point["N"] = min(steps_of(claim, point), STEPS)
        distinct[repr(sorted(point.items(), key=str))] = point
    if not distinct:
        raise UsageError(
            f"claim {claim.id}: a search takes N and the method's parameters from runs or a grid; give one of them."
        )
    return list(distinct.values())


def _ranges(setting: Setting, family: str, n: int) -> dict[str, Interval]:
    ranges = dict(FAMILIES[family])
    if n > 1 and not setting.shared_minimiser:
        ranges["shift"] = SHIFT
    if setting.noise:
        ranges["sigma2"] = SIGMA2
    return ranges


def _workers(setting: Setting, rng: np.random.Generator) -> int:
    return setting.n if isinstance(setting.n, int) else int(rng.choice(WORKERS))


def _drawn(setting: Setting, family: str, rng: np.random.Generator) -> Values:
    n = _workers(setting, rng)
    problem = {"name": family, "n": n, "d": DIMENSION if setting.compressor else 1, "L": 1.0, "centre": 1.0}
    for name, (low, high) in _ranges(setting, family, n).items():
        problem[name] = float(np.exp(rng.uniform(math.log(low), math.log(high))))
    return problem | {"noise": "two_point"} if setting.noise else problem


def _near(setting: Setting, problem: Point, width: float, rng: np.random.Generator) -> Values:
    _workers(setting, rng)  # every attempt draws them, so that a seed gives the instances of stored reports
    moved = dict(problem)
    for name, (low, high) in _ranges(setting, problem["name"], problem["n"]).items():
        moved[name] = float(np.clip(problem[name] * np.exp(0.3 * width * rng.standard_normal()), low, high))
    return moved


def _ratio(claim: Claim, point: Point, seed: int) -> float:
    """Measured/bound of a few seeds; -inf where the claim says nothing."""
    try:
        plan, values = recipe(claim, point, seed, SCOUTS)
        trials = execute(plan)
        bound = bound_of_run(claim, values, trials["V0"])
    except NotApplicable:
        return -math.inf
    mean = float(np.mean(trials["values"]))
    if bound > 0:
        return mean / bound
    return math.inf if mean > 0 else -math.inf
