"""The bound for fragments on their own clocks, which ``fragments.md`` proves, and runs against it.

It is applied to ``streaming_diloco`` with SGD inside.  Its constants come from impulses through that step function, in
doubles.  The independent checker sees neither the proof nor the constants.
"""

import itertools
from collections.abc import Callable, Iterator, Mapping
from typing import NamedTuple

import numpy as np
from numpy import ndarray

from verify_rates.errors import Unsupported
from verify_rates.solvers.method import _BuiltIn, get_method

METHOD = _BuiltIn("streaming_diloco")
FADED = 1e-10  # an impulse response counts as 0 once a whole round of it is this small
MOST_ROUNDS = 2000  # of an impulse response
ROUNDING = 1e-20  # of a squared gradient that is 0 in exact arithmetic
WORKERS, INSTANCES, DRAWS, ROUNDS = 4, 12, 4, 150  # of the runs

Hyper = Mapping[str, float]
Gradient = Callable[[ndarray, int], ndarray]


class FragmentBound(NamedTuple):
    """For ``gamma L <= limit``, and T steps in whole rounds, the mean of ``E||grad f||^2`` is at most

    ``start F0/(gamma T) + noise gamma L sigma2/n + gamma^2 L^2 (lag sigma2/n + drift sigma2 + spread zeta2_sup)``.
    """

    limit: float
    start: float
    noise: float
    lag: float
    drift: float
    spread: float

    def floor(self, gamma_L: float, sigma2: ndarray, zeta2: ndarray, n: int) -> ndarray:
        """The terms that do not fall with T."""
        second_order = self.lag * sigma2 / n + self.drift * sigma2 + self.spread * zeta2
        return self.noise * gamma_L * sigma2 / n + gamma_L**2 * second_order


class _Instances:
    """A world whose vectors are arrays (instances, workers or 1, entries), with one entry in each fragment."""

    def __init__(self, gradient: Gradient) -> None:
        self.gradient = gradient
        self.t = 0

    def grad(self, x: ndarray) -> ndarray:
        return self.gradient(x, self.t)

    def mean(self, v: ndarray) -> ndarray:
        return v.mean(axis=1, keepdims=True)

    def spread(self, v: ndarray) -> ndarray:
        return v

    def part(self, v: ndarray, k: int, count: int) -> ndarray:
        return v * (np.arange(count) == k)

    def delay(self, q: tuple[ndarray, ...], v: ndarray) -> tuple[tuple[ndarray, ...], ndarray]:
        arrived, *under_way = *q, v
        return tuple(under_way), arrived


def _rounds(hyper: Hyper, gamma: float, x: ndarray, gradient: Gradient) -> Iterator[ndarray]:
    """For each round, the workers' models before each of its steps."""
    method = get_method(METHOD)
    h = method.hypers(gamma=gamma, adam=0, **hyper)
    w, y = _Instances(gradient), x[:, :1]
    s = method.state(x=x, y=y, u=0 * y, m=0, v=0, q=(0 * y,) * h.tau)
    while True:
        models = []
        for _ in range(h.H):
            models.append(s.x)
            s = method.step(s, w, h, w.t)
            w.t += 1
        yield np.array(models)


def _responses(hyper: Hyper) -> Iterator[tuple[ndarray, ndarray]]:
    """For each round, the mean model and a deviation from it, as (step of the round, time of the impulse, fragment).

    An impulse is a mean gradient of 1 with a deviation of 1.  The first round differs, so two rounds have impulses.
    """
    times = np.arange(2 * int(hyper["H"]))
    pulse = np.array([[2.0], [0.0]])

    def gradient(x: ndarray, t: int) -> ndarray:
        return (times == t)[:, None, None] * pulse

    for x in _rounds(hyper, 1.0, np.zeros((len(times), 2, int(hyper["parts"]))), gradient):
        yield (x[:, :, 0] + x[:, :, 1]) / 2, (x[:, :, 0] - x[:, :, 1]) / 2


def _gains(hyper: Hyper) -> tuple[ndarray, int]:
    """How far each impulse moves the mean model in the end, and the number of rounds until it has."""
    pairs = itertools.pairwise(itertools.islice(_responses(hyper), 2, MOST_ROUNDS))
    for rounds, ((earlier, _), (mean, deviation)) in enumerate(pairs, 4):
        if max(abs(mean - earlier[0]).max(), abs(deviation).max()) < FADED:
            return -mean[-1], rounds
    raise Unsupported(f"a bound for fragments if an impulse has not faded after {MOST_ROUNDS} rounds")


def _kernels(hyper: Hyper, gains: ndarray, rounds: int) -> Iterator[ndarray]:
    """Bounds on |K| and |J|, as (K or J, step, time of the impulse, fragment), for each distance in rounds."""
    H = int(hyper["H"])
    round_of_impulse = np.arange(2 * H)[:, None] // H
    signed = (
        np.array([mean + gains * (round_of_impulse < r), deviation])
        for r, (mean, deviation) in enumerate(itertools.islice(_responses(hyper), rounds))
    )
    for now, later in itertools.pairwise(signed):
        yield np.maximum(abs(now[:, :, :H]), abs(later[:, :, H:]))


def fragment_bound(hyper: Hyper) -> FragmentBound:
    """The bound for these values of H, parts, tau, keep, alpha and beta."""
    H = int(hyper["H"])
    if not (1 <= hyper["parts"] <= H and hyper["tau"] <= H):
        raise Unsupported("a bound for fragments unless parts and tau are at most H")
    gains, rounds = _gains(hyper)
    rows = columns = squares = np.zeros(())
    for kernel in _kernels(hyper, gains, rounds):
        rows = rows + kernel.sum(axis=2)
        columns = columns + kernel.sum(axis=1)
        squares = squares + (kernel**2).sum(axis=1)
    a, b = (rows.max(axis=1) * columns.max(axis=1)).max(axis=1)  # Schur's test
    a2, b2 = squares.max(axis=(1, 2))

    by_round = gains.reshape(2, H, -1)
    totals = by_round.sum(axis=1)
    if totals.min() <= 0:
        raise Unsupported("a bound for fragments unless every round moves each of them against its gradients")
    c = totals.min() / H
    r = ((by_round**2).sum(axis=1) / totals).max() / c
    limit = 1 / max(2 * totals.max(), (8 * (a + b)) ** 0.5, (16 * r * a) ** 0.5)
    return FragmentBound(limit, 12 / c, 12 * abs(gains).max() ** 2 / c, 32 * r * a2, 32 * r * b2, 64 * r * b)


def share_reached(hyper: Hyper, bound: FragmentBound, L: float, seed: int) -> float:
    """The largest share of the bound that runs with the longest step reach, after any number of rounds.

    The Hessians couple all fragments, and some functions are not convex.  The instances have noise, unequal workers
    and a far start, alone and together.  Each is averaged over a few draws.
    """
    rng, H, d = np.random.default_rng(seed), int(hyper["H"]), int(hyper["parts"])

    def for_each_draw(array: ndarray) -> ndarray:
        return np.repeat(array, DRAWS, axis=0)

    turn = for_each_draw(np.linalg.qr(rng.normal(size=(INSTANCES, d, d)))[0])
    curve = for_each_draw(rng.choice([0.05, 0.5, 1], (INSTANCES, 1, d)))
    wave = (1 - curve) * for_each_draw(rng.integers(2, size=(INSTANCES, 1, 1)))
    kinds = for_each_draw(1 + np.arange(INSTANCES) % 7)[:, None, None]
    sigma, zeta, far = (kinds >> bit & 1 for bit in range(3))
    slopes = zeta * np.resize([1, -1], (WORKERS, 1)) / d**0.5
    x0 = far * for_each_draw(rng.normal(size=(INSTANCES, 1, d))) / L
    z0 = L * x0 @ turn
    F0 = (curve * z0**2 / 2 + wave * (1 - np.cos(z0))).sum(axis=(1, 2)) / L

    def slope(x: ndarray) -> ndarray:
        z = L * x @ turn
        return (curve * z + wave * np.sin(z)) @ turn.transpose(0, 2, 1)

    def gradient(x: ndarray, t: int) -> ndarray:
        return slope(x) + slopes + sigma * (2 * rng.integers(2, size=x.shape) - 1) / d**0.5

    gamma = bound.limit / L
    floor = bound.floor(bound.limit, sigma.ravel(), zeta.ravel(), WORKERS)
    rounds = _rounds(hyper, gamma, np.repeat(x0, WORKERS, axis=1), gradient)
    total, reached = np.zeros(len(x0)), []
    for k, x in enumerate(itertools.islice(rounds, ROUNDS), 1):
        total += (slope(x.mean(axis=2, keepdims=True)) ** 2).sum(axis=(0, 2, 3))
        shares = total / (bound.start * F0 / gamma + (floor + ROUNDING) * k * H)
        reached.append(shares.reshape(INSTANCES, DRAWS).mean(axis=1))
    return float(np.max(reached))
