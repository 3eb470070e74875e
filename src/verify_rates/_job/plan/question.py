"""Read the question of a plan without a method, give the advice for its network, and prepare its race."""

import math
from collections.abc import Callable, Mapping, Sequence
from dataclasses import replace
from functools import partial
from typing import cast

import numpy as np

from verify_rates._job.plan.decision import Decision, Option, Races
from verify_rates._support.lazy_imports import later
from verify_rates._support.progress import shown
from verify_rates._support.threads import one_thread
from verify_rates.errors import UsageError, nearest, quoted, whole
from verify_rates.problems import get_problem
from verify_rates.solvers._scaled_losses import with_equal_workers
from verify_rates.solvers.method import Method, _BuiltIn
from verify_rates.solvers.oracle import Oracle
from verify_rates.theory._measurements.links import Links
from verify_rates.theory._measurements.nonlinear_links import BY_ROWS, at_own_size
from verify_rates.theory._notation import units
from verify_rates.theory._planning.accumulation import batches
from verify_rates.theory._planning.advice import Advice
from verify_rates.theory._planning.next_step import next_step
from verify_rates.theory._planning.outlook import outlook
from verify_rates.theory._planning.problems import require_plannable
from verify_rates.theory._planning.ranges import listed_values
from verify_rates.theory._planning.step_times import Hardware
from verify_rates.theory._planning.utilisation import Utilisation, utilisation
from verify_rates.theory._timeline.arguments import LinkValue, Size
from verify_rates.theory._timeline.places import count_workers, links_at
from verify_rates.theory._timeline.transports import DIRECT

with later():  # the advice does not wait for the prover
    from verify_rates._job.experiment.record import Experiment
    from verify_rates._job.plan import race

PROBLEM = "logistic(data=breast_cancer, lam=0.001)"
SAMPLES = 569  # of that problem; more workers get a quadratic
OF_CONSTANTS = "hard(mu={mu}, sigma2={sigma2}, zeta2_star={zeta2_star})"  # its L and its D are 1
DEFAULT_MU = 0.1
GRID = {"H": (1, 4, 16, 64, 256), "tau": (0, 1)}
RANGES = {"H": (1, 1024), "tau": (0, 8)}
SPREAD = 10  # by this factor mu and sigma2 may be off
LARGEST_MU = 0.5  # times L, in an easier problem
STAGES = ("racing the methods", "racing on an easier and a harder problem", "done")

Progress = Callable[[int, int, str], None]  # what is done, of how much, and what comes next


def decide(
    *,
    compute: float | str,
    latency: LinkValue | None = None,
    bandwidth: LinkValue | None = None,
    size: Size,
    n: int | None = None,
    target: float = 0.01,
    problem: str | Oracle | None = None,
    over: Mapping[str, Sequence[float]] | None = None,
    collective: str | None = None,
    places: Links | None = None,
    mu: float | None = None,
    sigma2: float | None = None,
    zeta2_star: float | None = None,
    methods: Sequence[str | Method] = (),
    accumulate: int | None = None,
    steps: int = 100_000,
    upgrade: float | str | None = None,
    progress: Progress | None = None,
    early: Callable[[Utilisation], None] | None = None,
    lazy: bool = False,
) -> Decision:
    """Do the work of :func:`verify_rates.plan` without a method."""
    if not (isinstance(target, float) and 0 < target < 1):
        raise UsageError(f"the target is a share of the first squared distance, between 0 and 1, not {quoted(target)}.")
    grid = _grid(over or {})
    problem = _problem_or_quadratic(problem, mu, sigma2, zeta2_star)
    n = count_workers(places, n, problem) if places else n
    n = None if n is None else whole(n, "the number of workers", 2)
    is_large = isinstance(problem, _DefaultProblem) and n is not None and n > SAMPLES
    if is_large and problem == PROBLEM:
        problem = _problem_or_quadratic(None, DEFAULT_MU, None, None)
    # A quadratic has the same constants for any number of workers, and only the races need them all.
    oracle, B = _convex(problem, None if is_large else n), batches(accumulate, sigma2=0)[0]
    network, notes = _network(compute, latency, bandwidth, size, n or oracle.n, collective or DIRECT, places)
    joined = [methods] if isinstance(methods, (str, Method)) else methods
    for method in joined:  # one that cannot join is refused before anything is told
        list(race.list_joining(method, grid["H"]))
    names = places.names if places and isinstance(network.latency, np.ndarray) else ()
    advise = partial(utilisation, may_overlap=any(grid["tau"]), least_batches=B)
    shares, steps = advise(network, grid["H"], places=names), whole(steps, "steps", 1)
    if shares.advice:
        ahead = outlook(network, shares.advice, steps, B)
        if upgrade is not None:
            faster = network.with_upgrade(rate := float(units.bits_per_second(upgrade, "upgrade")))
            upgraded = outlook(faster, cast(Advice, advise(faster, ()).advice), steps, B)
            ahead = replace(ahead, upgrade=rate, upgraded=upgraded)
        shares = replace(shares, outlook=ahead)
    if early:
        early(shares)
    advised = {"H": grid["H"][-1], "tau": 0}
    if advice := shares.advice:
        advised = {"H": advice.batches // B, "tau": int(advice.overlaps)}
        if unlisted := " and ".join(name for name in over or {} if advised[name] not in grid[name]):
            notes.append(f"the advice chooses its own {unlisted}; your values are for the tables.")

    def list_ways() -> dict[str, race.Way]:
        lengths = grid["H"] if "H" in (over or {}) else race.choose_lengths(advised["H"])
        sgd_batches = lengths[-1] if oracle.stochastic and accumulate is None and lengths[-1] > 1 else 0
        ways = race.list_ways(network, lengths, grid["tau"], sgd_batches)
        return ways | {name: way for method in joined for name, way in race.list_joining(method, lengths)}

    inputs = _inputs(oracle, problem, network, names) | {"target": target, "B": B, **grid}
    ending = next_step(network, shares, B, may_overlap=any(grid["tau"]))
    make_problem = partial(_convex, problem, n) if is_large else lambda: oracle
    run = partial(_run_races, make_problem, network, B, target, list_ways, progress or (lambda *_: None))
    decision = Decision(inputs, tuple(notes), shares, ending, run, _shows_methods=not lazy)
    if not lazy:
        decision.options  # noqa: B018  # it runs the races
    return decision


@shown("plan")
@one_thread()
def _run_races(
    make_problem: Callable[[], Oracle],
    network: Hardware,
    B: int,
    target: float,
    list_ways: Callable[[], dict[str, race.Way]],
    tell: Progress,
) -> Races:
    """Exact gradients gain nothing from further batches, but these still take their time."""
    problem = make_problem()
    costs = {name: getattr(network, name) for name in ("compute", "latency", "bandwidth", "size", "collective")}
    costs["compute"] *= 1 if problem.stochastic else B
    task: dict = {"measure": "distance", "target": target, "accumulate": B if problem.stochastic else 1}
    experiment, ways = Experiment(_BuiltIn("gd"), problem, network=costs, **task), list_ways()

    tell(0, 2, STAGES[0])
    first = race.run_race(experiment, ways)
    options = [
        Option.of(one, cast(int, ways[one.setting.typed("method")][1].get("accumulate", B))) for one in first.records
    ]
    if not any(option.run or option.guarantee for option in options):
        raise UsageError(f"no option reaches {target:g}; choose a larger target or an easier problem.")

    tell(1, 2, STAGES[1])
    finalists, others = {name: ways[name] for name in race.choose_finalists(first.records)}, _vary_problem(problem)
    second = race.run_race(experiment, finalists, others) if others and len(finalists) > 1 else None
    tell(2, 2, STAGES[2])

    options.sort(key=lambda option: (option.run or math.inf, option.guarantee or math.inf))
    first = replace(first, findings=["These times are for a convex problem, and not for your model."])
    second = second and replace(second, findings=[f"Here mu and the noise are {SPREAD} times off."], verdict="")
    return Races(tuple(options), first, second)


def _vary_problem(problem: Oracle) -> dict[str, str]:
    """Return problems that are easier and harder than the problem; none if its noise has no bound."""
    given = problem.constants
    noise, zeta2_star = given.sigma2_sup if problem.stochastic else 0, given.zeta2_star
    if zeta2_star is None or given.x_star is None or noise is None or not math.isfinite(noise):
        return {}
    unit = given.L_max**2 * float(np.sum((getattr(problem, "start", 0) - given.x_star) ** 2))
    mu = given.mu_min / given.L_max

    def write(mu: float, noise: float) -> str:
        return OF_CONSTANTS.format(mu=f"{mu:.3g}", sigma2=f"{noise / unit:.3g}", zeta2_star=f"{zeta2_star / unit:.3g}")

    easier_mu = max(mu, min(SPREAD * mu, LARGEST_MU))
    return {"easier": write(easier_mu, noise / SPREAD), "harder": write(mu / SPREAD, SPREAD * noise)}


def _grid(over: Mapping[str, Sequence[float]]) -> dict[str, list[int]]:
    over = listed_values(over)
    for name, values in over.items():
        if name not in GRID:
            raise nearest(name, GRID, "quantity to vary")
        low, high = RANGES[name]
        if not values or any(v not in range(low, high + 1) for v in values):
            raise UsageError(f"{name} must be integers from {low} to {high}, not {list(values)}.")
    return {name: sorted(set(map(int, over.get(name, values)))) for name, values in GRID.items()}


class _DefaultProblem(str):
    """A problem that the user did not name.  It has 2 workers, unless the question has others."""


def _problem_or_quadratic(
    problem: str | Oracle | None, mu: float | None, sigma2: float | None, zeta2_star: float | None
) -> str | Oracle:
    if (mu, sigma2, zeta2_star) == (None, None, None):
        return problem or _DefaultProblem(PROBLEM)
    if problem is not None:
        raise UsageError("a problem has its own mu, sigma2 and zeta2_star; give the problem or the constants.")
    if mu is not None and not (isinstance(mu, (int, float)) and 0 < mu <= 1):
        raise UsageError(f"mu must be above 0 and at most L, which is 1 here, not {quoted(mu)}.")
    return _DefaultProblem(OF_CONSTANTS.format(mu=mu or DEFAULT_MU, sigma2=sigma2 or 0, zeta2_star=zeta2_star or 0))


def _convex(problem: str | Oracle, n: int | None) -> Oracle:
    if n is None and isinstance(problem, _DefaultProblem):
        n = 2
    workers = {} if n is None else {"n": n}
    oracle = with_equal_workers(get_problem(problem, **workers))  # the theorems know no weights
    require_plannable(oracle)
    c = oracle.constants
    if c.x_star is None or not (c.mu_min > 0 and math.isfinite(c.L_max)):
        raise UsageError(
            f"the comparison needs a smooth, strongly convex problem such as {PROBLEM!r}, and {oracle.name} is not one."
        )
    return oracle


def _network(
    compute: float | str,
    latency: LinkValue | None,
    bandwidth: LinkValue | None,
    size: Size,
    n: int,
    collective: str,
    places: Links | None,
) -> tuple[Hardware, list[str]]:
    """The network, and notes on how it was read."""
    link = {name: value for name, value in (("latency", latency), ("bandwidth", bandwidth)) if value is not None}
    notes = []
    if places:
        of_places, note = links_at(places, n, collective, link)
        for name in of_places.keys() & {"latency", "bandwidth"}:
            link[name] = np.array(rows) if isinstance(rows := of_places[name], list) else cast(LinkValue, rows)
        notes += [note] if note else []
    for name in sorted({"latency", "bandwidth"} - link.keys()):
        raise UsageError(f"give the {name}, or places that have it.")
    if at_own_size(link["latency"], link["bandwidth"], lambda: units.size_bytes(size)):
        notes.append(BY_ROWS)
    return Hardware(units.seconds(compute, "compute"), link["latency"], link["bandwidth"], size, n, collective), notes


def _inputs(problem: Oracle, given: str | Oracle, network: Hardware, places: Sequence[str]) -> dict[str, object]:
    constants, (latency, bandwidth) = problem.constants, network.slowest_link
    inputs: dict[str, object] = {
        "compute": network.compute,
        "latency": latency,
        "bandwidth": bandwidth,
        "size": units.size_bytes(network.size),
    }
    inputs |= {"bits": network.bits, "n": network.n, "collective": network.collective}
    inputs |= {
        "problem": str(given) if isinstance(given, str) else problem.name,
        "L": constants.L_max,
        "mu": constants.mu_min,
    }
    inputs |= {"sigma2": constants.sigma2_sup, "zeta2_star": constants.zeta2_star}
    return inputs | {"places": list(places)} if places else inputs
