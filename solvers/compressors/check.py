"""Does a compressor keep the class that it declares?  Random and adversarial vectors,
with a sound test for random compressors.
"""

import math
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from typing import Any

import numpy as np

from verify_rates._support.plain_data import Plain
from verify_rates.errors import Unsupported, UsageError, whole
from verify_rates.solvers._user_errors import repeats, shown
from verify_rates.solvers.compressors import get_compressor
from verify_rates.solvers.compressors._precision import Precision
from verify_rates.solvers.compressors._rounding import precision_of_compressor
from verify_rates.solvers.compressors._wrapped_compressor import wrap_compressor
from verify_rates.solvers.oracle import Compressor

LEVEL = 1e-6  # probability of accusing a compressor that keeps its word, all tests of one call together
ROUNDING = 1e-12  # relative: squared norms of up to 1e4 terms lose less than 1e4 * 2^-53
PILOT_DRAWS = 64  # draws that guide the search; the test itself uses fresh ones
TEST_DRAWS = 4096  # draws of the test at the worst vector found
STEPS = 200  # proposals of one ascent; a compressor without draws gets ten times as many
BETS = np.array([0.5**j for j in range(1, 11)])  # shares of the largest bet; a mixture, so no tuning
_GLANCE = 16  # draws that a proposal of the ascent must survive, before it gets its pilot
_BIAS_BATCH, _MOST_BIAS_DRAWS = 128, 2**17
_SUSPECT = 2.0  # standard errors; the test of a bias draws on only while its sample is so far off


@dataclass(frozen=True)
class Violation(Plain):
    """A declared constant that a vector contradicts.

    Attributes
    ----------
    constant : "delta", "omega", "Delta2", "unbiased", "bits", "kernel" or "shape".
    declared, measured : what is promised and what was found.  For delta, omega and Delta2, ``measured`` is the mean
        squared error divided by the one that the constant allows.
    vector : (d,) the witness.
    sentence : what is wrong; ``str`` adds the vector's numbers.
    """

    constant: str
    declared: float
    measured: float
    vector: np.ndarray
    sentence: str

    def __str__(self) -> str:
        return f"{self.sentence.rstrip('.')} at v = {shown(self.vector)}."


def check_compressor(
    compressor: Any, d: int, rng: np.random.Generator | None = None, kernel: bool = True
) -> list[Violation]:
    """Look for vectors on which a compressor breaks what it declares; an empty list when none was found.

    Mathematics: per constant, ascent on the ratio of error to bound from random vectors, spikes, equal entries, ties,
    decaying entries and extreme scales, then a test at the worst vector on fresh draws.  A compressor that leaves its
    generator untouched is judged on one value.  Else "the mean ratio is at most 1" is rejected only where a mixture of
    the martingales ``prod_t (1 + lam (r_t - 1))`` exceeds 1/level (Ville's inequality: valid for any non-negative
    ratio, however heavy its tail).  Unbiasedness: another such martingale, along the vector and along the bias seen in
    a pilot, valid under the declared omega.  A compressor that computes in float32, float16 or bfloat16 is tested
    within the range and the rounding of that format.

    Guarantee: a correct compressor is rejected with probability below 1e-6.  A wrong one may pass.

    Parameters
    ----------
    compressor : a text such as ``topk(k=3)``, a function under :func:`verify_rates.compressor`, or an object by the
        protocol of :mod:`verify_rates.solvers.oracle`.
    d : the dimension of the vectors.
    rng : source of all vectors and draws; by default seed 0.
    kernel : also compare the compiled version, where there is one, with the array version.

    Returns
    -------
    A list of ``Violation`` records, each with the ``constant``, its ``declared`` and ``measured`` value, and the
    ``vector`` that shows it.  It is empty if none was found.

    Raises
    ------
    UsageError where the compressor declares no constant, fails, returns another shape or NaN, or gives two answers for
    one vector and one state of the generator.

    Examples
    --------
    >>> import verify_rates as vr
    >>> vr.check_compressor("topk(k=3)", d=10)
    []
    """
    d = whole(d, "d", 1)
    if isinstance(compressor, type) or not hasattr(compressor, "constants"):
        compressor = get_compressor(compressor, d)
    compressor = wrap_compressor(compressor)
    return _violations(compressor, d, precision_of_compressor(compressor, d), rng, kernel=kernel)


def _violations(
    compressor: Compressor, d: int, precision: Precision, rng: np.random.Generator | None = None, *, kernel: bool
) -> list[Violation]:
    rng = rng or np.random.default_rng(0)
    constants = compressor.constants(d)
    if not constants:
        raise UsageError(f"{compressor.name} declares none of delta, omega, Delta2.")
    trial = _Trial(compressor, d, rng, precision)
    starts = [precision.within_range(v) for v in _vectors(d, rng)]
    for v in starts:
        repeats(
            f"compressor {compressor.name}", *(compressor(v[None].copy(), [np.random.default_rng(1)]) for _ in range(2))
        )
    found = _structure(trial, starts)
    if found:
        return found  # errors of wrong shape or NaN have no constant to be measured
    level = LEVEL / (len(constants) + 1)
    for key, value in constants.items():
        found += _worst(trial, key, value, starts, level)
    if "omega" in constants:
        found += _bias(trial, constants["omega"], starts, level)
    return found + (_kernel(trial, starts) if kernel else [])


@dataclass
class _Trial:
    compressor: Any
    d: int
    rng: np.random.Generator
    precision: Precision
    random: bool = False

    def __post_init__(self) -> None:
        first = self.draws(self.precision.within_range(np.arange(1.0, self.d + 1)), 8)
        self.random |= bool((first != first[0]).any())

    def draws(self, v: np.ndarray, times: int) -> np.ndarray:
        """(times, d): independent compressions of v."""
        before = self.rng.bit_generator.state
        messages = np.asarray(self.compressor(np.tile(v, (times, 1)), [self.rng] * times), float)
        self.random |= self.rng.bit_generator.state != before  # it may draw for some vectors only, as rounding does
        return messages

    def rounding(self, norm2: float, error2: float) -> float:
        """How far its format may move a message, given the squared lengths of the vector and of the error."""
        return self.precision.rtol * (math.sqrt(norm2) + math.sqrt(error2))

    def ratios(self, key: str, value: float, v: np.ndarray, times: int) -> np.ndarray:
        """Squared error over its bound per draw; 0/0 is 0.  Computed at unit size, so that squares stay in range."""
        unit = float(np.max(np.abs(v))) or 1.0
        error = np.sum(((self.draws(v, times) - v) / unit) ** 2, axis=1)
        norm2 = float(np.sum((v / unit) ** 2))
        bound = {"delta": (1 - value) * norm2, "omega": value * norm2, "Delta2": value / unit / unit}[key]
        slack = ROUNDING * norm2  # the error of the subtraction, also where the bound is 0
        slack += self.rounding(norm2, bound) * (2 * math.sqrt(bound) + self.rounding(norm2, bound))
        return error / (bound * (1 + ROUNDING) + slack) if bound + slack > 0 else np.where(error > 0, np.inf, 0.0)


def _vectors(d: int, rng: np.random.Generator) -> Iterator[np.ndarray]:
    spike, equal = np.zeros(d), np.ones(d)
    spike[rng.integers(d)] = 1.0
    signs = rng.choice([-1.0, 1.0], d)
    yield from (np.zeros(d), spike, -spike, equal, signs, rng.integers(-2, 3, d).astype(float), rng.normal(size=d))
    yield from (
        0.5 ** np.arange(d),
        signs * np.arange(1.0, d + 1),
        equal + 1e-9 * rng.normal(size=d),
        rng.standard_cauchy(d),
    )
    half = signs * (np.arange(d) < (d + 1) // 2)
    yield from (half, 1e-3 * equal + spike)
    for scale in (1e-150, 1e-8, 1e-2, 10.0, 1e8, 1e150):
        yield scale * rng.normal(size=d)
        yield scale * signs


def _structure(trial: _Trial, starts: list[np.ndarray]) -> list[Violation]:
    name, bits = trial.compressor.name, trial.compressor.bits(trial.d)
    for v in starts:
        m = trial.draws(v, 2)
        if m.shape != (2, trial.d) or not np.isfinite(m).all():
            what = f"shape {m.shape[1:]}" if m.shape != (2, trial.d) else "entries that are not finite"
            return [
                Violation(
                    "shape",
                    trial.d,
                    math.nan,
                    v,
                    f"{name} returns {what} for a finite vector of d = {trial.d} entries.",
                )
            ]
        sent = trial.compressor.message_bits(m[0])
        if not (sent >= 0 and (bits is None or sent == bits)):
            said = "at least 0" if bits is None else f"{bits:g}"
            return [
                Violation(
                    "bits", bits or 0.0, sent, v, f"{name} counts {sent:g} bits for a message where it declares {said}."
                )
            ]
    return []


def _worst(trial: _Trial, key: str, value: float, starts: list[np.ndarray], level: float) -> list[Violation]:
    def score(v: np.ndarray, draws: int = PILOT_DRAWS) -> float:
        return float(np.mean(trial.ratios(key, value, v, draws if trial.random else 1)))

    scores = [score(v) for v in starts]
    candidates = [_ascend(trial, starts[i], scores[i], score) for i in np.argsort(scores)[::-1][:3]]
    level /= len(candidates)
    for v in candidates:
        ratios = trial.ratios(key, value, v, TEST_DRAWS if trial.random else 1)
        if _mean_above_one(ratios, level) if trial.random else ratios[0] > 1.0:
            measured = float(np.mean(ratios))
            bound = {"delta": "(1 - delta) ||v||^2", "omega": "omega ||v||^2", "Delta2": "Delta2"}[key]
            sentence = (
                f"{trial.compressor.name} declares {key} = {value:g}, "
                f"but its squared error is {measured:.6g} times {bound}."
            )
            return [Violation(key, value, measured, v, sentence)]
    return []


def _ascend(trial: _Trial, v: np.ndarray, best: float, score: Any) -> np.ndarray:
    """Random ascent: one entry anew, a copied entry, a rescaled vector, or noise; whatever is better is kept."""
    rng, d = trial.rng, trial.d
    for _ in range(STEPS if trial.random else 10 * STEPS):
        w, i, j = v.copy(), rng.integers(d), rng.integers(d)
        size = float(np.max(np.abs(v))) or 1.0
        move = rng.integers(4)
        if move == 0:
            w[i] = rng.choice([0.0, 1.0, -1.0, rng.normal()]) * size
        elif move == 1:
            w[i] = w[j]
        elif move == 2:
            w = w * np.exp(rng.normal() * 10.0 ** rng.uniform(-4, 0))
        else:
            w = w + 0.1 * size * rng.normal(size=d)
        w = trial.precision.within_range(w)
        if trial.random and score(w, _GLANCE) <= best:
            continue
        new = score(w)
        if new > best:
            v, best = w, new
    return v


def _mean_above_one(ratios: np.ndarray, level: float) -> bool:
    """Is the mean of non-negative draws above 1, at that level?"""
    if not np.isfinite(ratios).all():  # an error where none is allowed
        return True
    growth = np.cumsum(np.log1p(np.outer(BETS, ratios - 1.0)), axis=1)  # log of each martingale, (bets, draws)
    top = np.max(growth, axis=0)
    mixture = top + np.log(np.mean(np.exp(growth - top), axis=0))
    return bool(np.max(mixture) > -math.log(level))


def _bias(trial: _Trial, omega: float, starts: list[np.ndarray], level: float) -> list[Violation]:
    for v in filter(np.any, starts):
        if bias := _proved_bias(trial, omega, v, level / len(starts)):
            sentence = (
                f"{trial.compressor.name} declares omega, so it must be unbiased, "
                f"but E C(v) is off by {bias:.3g} ||v||."
            )
            return [Violation("unbiased", 0.0, bias, v, sentence)]
    return []


def _proved_bias(trial: _Trial, omega: float, v: np.ndarray, level: float) -> float:
    """Return the bias at v over ||v|| if fresh draws prove one, and else 0.  A pilot chooses the directions."""
    unit = float(np.abs(v).max())
    norm = unit * float(np.linalg.norm(v / unit))

    def draw_errors() -> np.ndarray:
        return (trial.draws(v, _BIAS_BATCH) - v) / norm

    pilot = draw_errors()
    drift, rounding = pilot.mean(axis=0), ROUNDING + trial.rounding(1.0, omega)
    length = float(np.linalg.norm(drift))
    if length <= rounding:
        return 0.0
    if not trial.random:
        return length

    # A variance that is declared too low must not look like a bias.
    variance = max((math.sqrt(omega) + rounding) ** 2, float(pilot.var(axis=0).sum()))
    outwards = math.copysign(1, drift @ v) * v / norm  # a wrong factor shows here, long before the pilot points at it
    for direction in (drift / length, outwards):
        if bias := _bet_on_bias(draw_errors, direction, variance, rounding, level / 2):
            return bias
    return 0.0


def _bet_on_bias(
    draw_errors: Callable[[], np.ndarray], direction: np.ndarray, variance: float, rounding: float, level: float
) -> float:
    """Return the mean error along a direction once it is proved to exceed the rounding r, and else 0.

    If E e <= r and E e^2 <= V, then (1 + c e)^2/(1 + 2 c r + c^2 V) has a mean of at most 1 for each stake c >= 0.  So
    the product of these factors reaches 1/level with a probability of at most the level.  With a bias b, the best stake
    is about b/(V + var e), and earlier draws estimate it.  The logarithm then gains about c b with each draw.
    """
    errors, evidence, needed = draw_errors() @ direction, 0.0, -math.log(level)
    while evidence < needed:
        excess = errors.mean() - rounding
        stake = excess / (variance + errors.var())
        is_suspect = excess > _SUSPECT * errors.std() / math.sqrt(len(errors))
        is_within_reach = evidence + stake * excess * (_MOST_BIAS_DRAWS - len(errors)) > needed
        if not (is_suspect and is_within_reach):
            return 0.0
        fresh = draw_errors() @ direction
        with np.errstate(divide="ignore"):  # a bet may lose everything
            evidence += np.log((1 + stake * fresh) ** 2 / (1 + 2 * stake * rounding + stake**2 * variance)).sum()
        errors = np.append(errors, fresh)
    return float(errors.mean())


def _kernel(trial: _Trial, starts: list[np.ndarray]) -> list[Violation]:
    """The compiled version equals the array version on the same draws."""
    try:
        kernel, params = trial.compressor.compiled()
    except Unsupported:
        return []
    for v in starts:
        seed = int(trial.rng.integers(2**32))
        m = np.asarray(trial.compressor(v[None].copy(), [np.random.default_rng(seed)]))[0]
        out = np.empty(trial.d)
        bits = kernel(v.copy(), params, np.random.default_rng(seed), out)
        off = float(np.max(np.abs(out - m)))
        name = trial.compressor.name
        if off > max(ROUNDING, trial.precision.rtol) * float(np.max(np.abs(v))):
            return [
                Violation("kernel", 0.0, off, v, f"the compiled {name} differs from its array version by {off:.3g}.")
            ]
        if bits != trial.compressor.message_bits(m):
            return [
                Violation(
                    "bits", trial.compressor.message_bits(m), bits, v, f"the compiled {name} counts {bits:g} bits."
                )
            ]
    return []
