"""Tune for seconds or bits where the tuned values change what a step costs, as a lazy method's threshold does.

The other searches count steps, and their best run is the start.  From there, this one descends over the learning rate,
the declared values and the grid, and prices each run by its own ledger.  Its runs have one length on all networks, so
the networks share them.
"""

import math
from collections.abc import Iterator
from functools import cache

from verify_rates._job.experiment.costs import Meter
from verify_rates._job.experiment.record import Experiment
from verify_rates._job.experiment.runs import clock_of_runs, run
from verify_rates._job.pricing.settings import Choice
from verify_rates._job.tuning.runs.coordinates import Points
from verify_rates._job.tuning.runs.entrant import Entrant
from verify_rates._job.tuning.runs.measured_runs import Found
from verify_rates._job.tuning.runs.runner import Convergence
from verify_rates._job.tuning.runs.search_space import BETTER, SearchSpace
from verify_rates._job.tuning.runs.step_size_search import Ending
from verify_rates._job.tuning.runs.tuner import Tuner
from verify_rates.solvers._engine.run_cache import keeping_runs

MOST_SLOWDOWN = 8  # a cheaper run may need so many times the fewest steps
RATE_STRIDES = (-1, 1, -0.5, 0.5)  # in log2(gamma)
FINALISTS = 3  # fresh seeds try so many, since the cheapest may diverge late

Trial = tuple[Choice, float]  # with its learning rate


@keeping_runs()
def meter_of(experiment: Experiment) -> Meter:
    """Make the runs, whose ledger tells what their steps cost."""
    history = run(experiment)
    return Meter(history, clock_of_runs(history))


def cheapest(entrant: Entrant, tuner: Tuner, grid: SearchSpace, start: Found) -> Found:
    """Return the run with the fewest seconds, or without a network bits, as fresh seeds have measured it."""
    fewest = start.tuned.convergence.steps
    horizon = min(MOST_SLOWDOWN * fewest, tuner.step_limit(start.choice, has_rival=True))
    runs: dict[Trial, Convergence] = {}

    def cost_of(choice: Choice, found: Convergence) -> float:
        steps, made = math.ceil(found.steps), found.run
        length = {"steps": steps, "every": steps, "seeds": made.seeds, "seed": made.seed}
        experiment = entrant.experiment_at(grid.link, choice, made.gamma, **length)
        return meter_of(experiment).cost(steps).of("bits" if experiment.network is None else "seconds")

    @cache
    def cost(trial: Trial) -> float:
        choice, gamma = trial
        if runs and not entrant.runner.allowance.allows_trial():
            return math.inf
        runs[trial] = entrant.runs_at(choice).fit_to_cost(fewest).run(gamma, horizon, fresh=False)
        return cost_of(choice, runs[trial]) if runs[trial].steps < math.inf else math.inf

    first = start.choice, start.tuned.gamma
    leap = min([first, *_scan(entrant, first)], key=cost)
    best = leap if cost(leap) < BETTER * cost(first) else first
    while cheaper := next((one for one in _near(entrant, grid, best) if cost(one) < BETTER * cost(best)), None):
        best = cheaper

    for choice, gamma in sorted((one for one in runs if cost(one) < BETTER * cost(first)), key=cost)[:FINALISTS]:
        tuned = entrant.runs_at(choice).measure(gamma, runs[choice, gamma].steps)
        if tuned.ending is Ending.REACHED and (tuned := tuner.measure_closely(choice, tuned)).ending is Ending.REACHED:
            return min(start, Found(choice, tuned), key=lambda found: cost_of(found.choice, found.tuned.convergence))
    return start


def _scan(entrant: Entrant, trial: Trial) -> Iterator[Trial]:
    """Yield trials over the whole range of each declared value, since a low threshold silences nobody."""
    choice, gamma = trial
    for name, coordinate in Points(choice, entrant.open_values).coordinates.items():
        for place in coordinate.scanned_places:
            yield from ((choice | {name: coordinate.value_at(place)}, rate) for rate in (gamma, gamma / 2))


def _near(entrant: Entrant, grid: SearchSpace, trial: Trial) -> Iterator[Trial]:
    """Yield the neighbours.  Each also comes at half the learning rate, which more silence may need."""
    (choice, gamma), is_open = trial, entrant.given_rate is None
    yield from ((choice, gamma * 2**stride) for stride in RATE_STRIDES if is_open)
    others = [choice | other for other in grid.neighbours(choice) if grid.seconds_per_step(other) < math.inf]
    for name, coordinate in Points(choice, entrant.open_values).coordinates.items():
        others += [choice | {name: coordinate.value_at(coordinate.of(choice[name]) + move)} for move in (1, -1)]
    for rate in (gamma, gamma / 2) if is_open else (gamma,):
        yield from ((other, rate) for other in others)
