"""Tuned seconds with unequal workers against a loop over events: python benchmarks/worker_speeds.py [SPEEDS ...]

The loop shares no code with the toolkit.  It keeps its own clock, so it tests the arrivals and the seconds together.
It runs at the sweep's values, and at the best ones of a grid.  The benchmark fails if the first time lies outside the
sweep's interval, or if the grid is more than 1.25 times faster.
"""

import argparse
import sys
from itertools import product
from typing import NamedTuple

import numpy as np
from independent_loops import number_text, print_row, values_text
from independent_loops_parts.objectives import LogisticByDistance
from sklearn import datasets

import verify_rates as vr

WORKERS, TARGET = 6, 0.05
LATENCY, TRANSFER = 0.005, 0.008  # in seconds; the second is that of 1 MB at 1 Gbit/s
NETWORK = {"latency": LATENCY, "bandwidth": "1Gbit/s", "size": "1MB"}
TRUE_SEEDS, GRID_SEEDS, FINALISTS = 1024, 32, 4
MOST_SECONDS = 8
FAIR_FACTOR = 1.25
CLOCK_ERROR = 0.01  # each side's seconds are a mean over time lines
COLUMNS = ("speeds", "method", "sweep", "its interval", "loop at the sweep's values", "loop at a grid's best", "values")


class Speeds(NamedTuple):
    """Each worker's mean seconds for a batch, and the sigma of their lognormal spread."""

    means: tuple[float, ...]
    sigma: float

    @property
    def compute(self):
        return [f"lognormal(mean={mean}s, sigma={self.sigma})" if self.sigma else mean for mean in self.means]

    def draw(self, rng, seeds, batches):
        factors = rng.lognormal(-(self.sigma**2) / 2, self.sigma, size=(batches, seeds, len(self.means)))
        return factors.sum(axis=0) * self.means


class Rival(NamedTuple):
    name: str
    buffer: int
    H: int

    @property
    def setting(self):
        values = {"H": self.H} if self.H > 1 else {}
        return self.name, values | ({"sampled": self.buffer} if self.buffer < WORKERS else {})

    @property
    def grid(self):
        rates = (0.25, 0.5, 1, 2) if self.H > 1 else (1,)
        return [{"gamma": gamma, "alpha": alpha} for gamma, alpha in product(2.0 ** np.arange(-6, 0.1, 0.5), rates)]


SPEEDS = {
    "stragglers": Speeds((0.01,) * 6, sigma=1),
    "graded": Speeds((0.0101, 0.0113, 0.0131, 0.0149, 0.0173, 0.0199), sigma=0),
    "two_slow": Speeds((0.01,) * 4 + (0.04,) * 2, sigma=0.5),
}
RIVALS = (Rival("fedbuff", 2, H=4), Rival("async_sgd", 1, H=1), Rival("fedavg", WORKERS, H=4))


def make_objective():
    """Logistic regression that tells the third kind of wine from the others, with samples dealt at random."""
    A, y = datasets.load_wine(return_X_y=True)
    objective = LogisticByDistance(A, np.where(y == 2, 1.0, -1.0), n=WORKERS, m=29, lam=0.05, batch=4)
    order = np.random.default_rng(1).permutation(len(objective.y))
    objective.A, objective.y = objective.A[order], objective.y[order]
    return objective


def events(objective, rival, speeds, points, seeds, rng):
    """Yield the mean time and the mean errors after each update of the server.

    A worker trains on the model that it has read, and then uploads.  The server takes the first uploads that end, and
    one latency later these workers begin again.  FedAvg is the case in which the server waits for all of them.
    """
    gamma, alpha = (np.reshape([one.get(name, 1) for one in points], (-1, 1, 1, 1)) for name in ("gamma", "alpha"))
    x = np.zeros((len(points), seeds, 1, len(objective.start)))
    read = np.repeat(x, WORKERS, axis=2)
    ends = speeds.draw(rng, seeds, rival.H) + TRANSFER
    while True:
        has_arrived = np.argsort(np.argsort(ends, axis=1, kind="stable"), axis=1) < rival.buffer
        now = np.max(ends * has_arrived, axis=1, keepdims=True) + LATENCY
        trained = read
        for _ in range(rival.H):
            trained = trained - gamma * objective.gradients(trained, rng)
        x = x + alpha * np.where(has_arrived[..., None], trained - read, 0).sum(axis=2, keepdims=True) / rival.buffer
        read = np.where(has_arrived[..., None], x, read)
        ends = np.where(has_arrived, now + speeds.draw(rng, seeds, rival.H) + TRANSFER, ends)
        yield now.mean(), objective.relative_error(x[:, :, 0]).mean(axis=1)


@np.errstate(all="ignore")  # a grid has points that diverge
def seconds_to_target(objective, rival, speeds, points, seeds, wanted=1):
    """The seconds until the mean error is at the target, and stays there on average for half as many rounds again."""
    times, errors, seconds = [0.0], [np.ones(len(points))], np.full(len(points), np.inf)
    for rounds, (now, error) in enumerate(
        events(objective, rival, speeds, points, seeds, np.random.default_rng(seeds)), 1
    ):
        times.append(now)
        errors.append(error)
        arrival = 2 * rounds // 3
        has_arrived = np.maximum(errors[arrival], np.mean(errors[arrival:], axis=0)) <= TARGET
        seconds[has_arrived & np.isinf(seconds)] = times[arrival]
        if np.isfinite(seconds).sum() >= wanted or now > MOST_SECONDS:
            break
    return seconds


def best_of_grid(objective, rival, speeds):
    rough = seconds_to_target(objective, rival, speeds, rival.grid, GRID_SEEDS, wanted=FINALISTS)
    finalists = [rival.grid[k] for k in np.argsort(rough)[:FINALISTS]]
    return seconds_to_target(objective, rival, speeds, finalists, TRUE_SEEDS).min()


def sweep(objective, speeds, rivals, seeds=None):
    """The toolkit's rows."""
    clients = [(objective.A[rows], objective.y[rows]) for rows in objective.shards]
    problem = vr.get_problem("logistic", data=clients, lam=objective.lam, batch=objective.batch)
    network = NETWORK | {"compute": speeds.compute}
    experiment = vr.Experiment("sgd", problem, network=network, measure="distance", target=TARGET, seeds=seeds)
    methods = {rival.name: rival.setting for rival in rivals}
    return vr.guarantee(experiment, over={"method": methods}, prove=False, jobs=1).to_dict()["rows"]


def tuned_values(row):
    return {name: row[f"tuned_{name}"] for name in ("gamma", "alpha") if row.get(f"tuned_{name}") is not None}


def is_covered(row, seconds):
    return (1 - CLOCK_ERROR) * row["tuned_seconds_low"] <= seconds <= (1 + CLOCK_ERROR) * row["tuned_seconds_high"]


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("speeds", nargs="*", metavar="SPEEDS", help=f"some of {', '.join(SPEEDS)}; by default all")
    names = parser.parse_args().speeds or list(SPEEDS)
    if not set(names) <= set(SPEEDS):
        parser.error(f"the speeds are {', '.join(SPEEDS)}")

    print_row(COLUMNS)
    print_row(["---"] * len(COLUMNS))
    objective, agrees = make_objective(), True
    for name in names:
        for rival, row in zip(RIVALS, sweep(objective, SPEEDS[name], RIVALS), strict=True):
            values = tuned_values(row)
            (true,) = seconds_to_target(objective, rival, SPEEDS[name], [values], TRUE_SEEDS)
            best = best_of_grid(objective, rival, SPEEDS[name])
            agrees &= is_covered(row, true) and true <= FAIR_FACTOR * best
            tuned, low, high = (number_text(row[f"tuned_seconds{end}"], 3) for end in ("", "_low", "_high"))
            loops = [number_text(seconds, 3) for seconds in (true, best)]
            print_row([name, rival.name, tuned, f"{low} to {high}", *loops, values_text(values)])
    return 0 if agrees else 1


if __name__ == "__main__":
    sys.exit(main())
