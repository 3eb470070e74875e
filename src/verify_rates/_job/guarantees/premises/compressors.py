"""Test the compressors' constants on vectors at which the usual ones lose the most."""

import math
from collections.abc import Iterator, Sequence
from dataclasses import dataclass

import numpy as np

from verify_rates._job.guarantees.premises.certificate import Premises, as_number
from verify_rates._support.calls import until_next_call
from verify_rates._support.lazy_imports import later
from verify_rates.problems._assumed.record import describe_fault
from verify_rates.solvers._engine.history import Setup
from verify_rates.solvers._user_errors import is_own
from verify_rates.solvers.compressors._precision import FLOAT64
from verify_rates.solvers.compressors._two_way import TwoWay
from verify_rates.solvers.oracle import Compressor

with later():
    from verify_rates.solvers.compressors import check

LEVEL = 1e-9  # of one test
RTOL = 1e-9  # of a squared error
PILOT, FIRST_FRESH, MOST_FRESH = 8, 64, 2**15
MOST_ENTRIES = 2**24  # of all fresh draws
STANDARD_ERRORS = 2  # from which the pilot's excess is worth a test
JUST_ABOVE = 1.01


@dataclass(frozen=True)
class _Unshrunk:
    """The compressor of a proof that has moved a share of the real one into the step."""

    compressor: Compressor
    share: float

    def __call__(self, v: np.ndarray, gens: list[np.random.Generator]) -> np.ndarray:
        return self.compressor(v, gens) / self.share


def find_faults(premises: Premises, setup: Setup) -> Iterator[str]:
    given = setup.compressor
    if given is None:
        return
    uplink, downlink = (given.uplink, given.downlink) if isinstance(given, TwoWay) else (given, given)
    links = [(uplink, premises.problem)]
    if premises.problem.get("downlink") or downlink is not uplink:
        links.append((downlink, premises.problem.get("downlink") or premises.problem))
    for compressor, constants in links:
        for name in ("delta", "mask", "omega", "Delta2"):
            if constants.get(name) is not None:
                yield find_fault(compressor, setup.problem.d, name, as_number(constants[name]), premises.share)


def find_fault(compressor: Compressor, d: int, name: str, value: float, share: float = 1.0) -> str:
    """A user's compressor has had the spot checks, so there the bound need only follow from what it declares."""
    if is_own(compressor):
        return _beyond_declared(compressor, d, name, value) if share == 1 else f"{compressor.name} is not rand-k"
    return _measure_fault(compressor, d, name, value, share) or (share == 1) * _beyond_declared(
        compressor, d, name, value
    )


def _beyond_declared(compressor: Compressor, d: int, name: str, value: float) -> str:
    is_share = name in ("delta", "mask")
    declared = compressor.constants(d).get(name, None if name == "mask" else 0.0 if is_share else math.inf)
    if declared is None or (value <= (1 + RTOL) * declared if is_share else value >= (1 - RTOL) * declared):
        return ""
    return describe_fault(name, value, f"{compressor.name} has only {name} = {declared:.6g}")


@until_next_call
def _measure_fault(compressor: Compressor, d: int, name: str, value: float, share: float) -> str:
    trial = check._Trial(_Unshrunk(compressor, share), d, np.random.default_rng(0), FLOAT64)
    for v in _hard_vectors(d, math.sqrt(value / d) if name == "Delta2" and value else 1.0):
        if name == "mask":
            allowed = (1 - value) * d
            lost = _confirm_excess(trial, np.ones(d), allowed, counts_zeros=True)
            return describe_fault(name, value, f"the masks keep about {1 - lost / d:.3g} of the entries") * bool(lost)
        allowed = value if name == "Delta2" else (1 - value if name == "delta" else value) * float(v @ v)
        if error := _confirm_excess(trial, v, allowed):
            fact = f"{compressor.name} has a squared error of about {error:.4g} where that allows {allowed:.4g}"
            return describe_fault(name, value, fact)
    if name == "omega" and (bias := check._proved_bias(trial, value, np.ones(d), LEVEL)):
        return f"the bound assumes an unbiased compressor, but its mean is off by {bias:.3g} ||v||"
    return ""


def _hard_vectors(d: int, unit: float) -> Sequence[np.ndarray]:
    """Sparsifiers lose most of equal entries, and signs of a single one.  Rounding loses most between two levels."""
    spike, mixed = np.eye(1, d)[0], np.random.default_rng(0).standard_normal(d)
    return [unit * v for v in (np.full(d, JUST_ABOVE), np.full(d, 4 / 3), spike, mixed)]


def _confirm_excess(trial: check._Trial, v: np.ndarray, allowed: float, *, counts_zeros: bool = False) -> float:
    """Return the mean squared error if it is proved to exceed what is allowed, and else 0."""

    def draw_errors(count: int) -> np.ndarray:
        messages = trial.draws(v, count)
        return np.sum(messages == 0 if counts_zeros else (messages - v) ** 2, axis=1)

    allowed += RTOL * (allowed + float(v @ v))
    errors, fresh = draw_errors(PILOT), np.zeros(0)
    if not trial.random:
        return float(errors[0]) if errors[0] > allowed else 0.0
    while errors.mean() - STANDARD_ERRORS * errors.std() / math.sqrt(len(errors)) > allowed:
        if len(fresh) >= max(FIRST_FRESH, min(MOST_FRESH, MOST_ENTRIES // len(v))):
            break
        errors = fresh = np.append(fresh, draw_errors(max(FIRST_FRESH, len(fresh))))
        if check._mean_above_one(fresh / allowed, LEVEL):
            return float(fresh.mean())
    return 0.0
