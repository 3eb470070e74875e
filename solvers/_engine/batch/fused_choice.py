"""Decides whether a batch on a GPU gets fused kernels.

At their first use on a device, the kernels of a job take a few of its steps beside the arrays.  If they differ, or do
not compile, the batch takes the arrays and says so.
"""

import warnings
from collections.abc import Sequence
from functools import partial
from types import ModuleType

import numpy as np

from verify_rates._support.lazy_imports import later
from verify_rates.solvers._engine.batch.array_stepper import ArrayStepper
from verify_rates.solvers._engine.batch.lanes import Stepper
from verify_rates.solvers._engine.batch.records import NewStepper
from verify_rates.solvers._engine.fused.backend import KernelWarning, gpu_of
from verify_rates.solvers._engine.fused.job_data import sizes_of
from verify_rates.solvers._engine.fused.obstacles import obstacle
from verify_rates.solvers._engine.fused.stepper import FusedStepper
from verify_rates.solvers._engine.plan import Plan, Seed

with later():
    from verify_rates.solvers._engine.fused.cuda import Kernel

FEWEST_STEPS = 3  # of the check, beyond the delay
# Relative to the largest entry of the state.  Rounding stays several orders below, and a faulty kernel far above.
TOLERANCES = {np.float64: 1e-9, np.float32: 1e-3}
_LONGEST_DELAY = 8  # that the check waits for
_SEEDS = [(0, trial) for trial in range(3)]  # rounding may change top-k's choice in one, so the median counts

_faults: dict[tuple[int, tuple[Kernel, ...]], str] = {}  # by device and kernels; empty for those that have passed


class _Fused(FusedStepper, Stepper):
    pass


def fused_steppers(plans: Sequence[Plan], cells: int, xp: ModuleType) -> NewStepper | None:
    """Return what makes the steppers for at most so many of these cells; None if they need the arrays."""
    if (gpu := gpu_of(xp)) is None or obstacle(plans):
        return None
    real = xp.asarray(np.zeros(1)).dtype.type
    sizes = sizes_of(plans[0], real).fitted(cells, gpu.most_shared_bytes())
    new_stepper = partial(_Fused, gpu=gpu, sizes=sizes)
    tamest = min(plans, key=lambda plan: getattr(plan.hyper(0), "gamma", 0))  # it amplifies rounding least
    trial = new_stepper([tamest] * sizes.group, _SEEDS)
    steps, kernels = trial.first_steps()
    if (key := (gpu.device(), kernels)) not in _faults:
        steps = min(tamest.steps, max(steps, FEWEST_STEPS + min(tamest.tau, _LONGEST_DELAY)))
        _faults[key] = _fault(trial, tamest, steps, xp, gpu)
    if _faults[key]:
        sentence = f"the GPU's kernels for this job {_faults[key]}, so it takes the slower arrays."
        warnings.warn(sentence, KernelWarning, stacklevel=2)
        return None
    return new_stepper


def _fault(trial: FusedStepper, plan: Plan, steps: int, xp: ModuleType, gpu: ModuleType) -> str:
    try:
        trial.advance(steps)
    except gpu.CompileError:
        return "do not compile"
    distance = np.median([_distance(trial, k, plan, seed, xp) for k, seed in enumerate(_SEEDS)])
    is_close = distance <= TOLERANCES[trial.field(next(iter(plan.shapes))).dtype.type]
    return "" if is_close else f"are off by {distance:.0e} after {steps} steps"


@np.errstate(all="ignore")
def _distance(trial: FusedStepper, k: int, plan: Plan, seed: Seed, xp: ModuleType) -> float:
    """Where the arrays have overflowed, there is nothing to compare."""
    arrays = ArrayStepper([plan], [seed], xp)
    arrays.advance(trial.t)
    pairs = [(trial.field(name)[..., k : k + 1, :, :, :], arrays.field(name)) for name in plan.shapes]
    pairs = [(fused, plain) for fused, plain in pairs if plain.size]
    size = np.max([float(abs(plain).max()) for _, plain in pairs])
    if not np.isfinite(size):
        return 0.0
    return np.max([float(abs(fused - plain).max()) for fused, plain in pairs]) / (size or 1.0)
