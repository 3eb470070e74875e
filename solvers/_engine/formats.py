"""The formats in which a run on large dense data computes, unless its ``dtype`` is given.

Float32 resolves no small gap, but it does resolve an accuracy.  So the format follows from what the job reads, and a
repeated job gets the same one.  A linear model keeps its states in float64, and takes its products in register tiles.
A large network takes float32 throughout, but only where it runs on arrays anyway.
"""

from __future__ import annotations

from dataclasses import replace
from types import ModuleType

from verify_rates.solvers._engine.batched_measures import OF_HELD_OUT, may_be_rough
from verify_rates.solvers._engine.costs import step_work
from verify_rates.solvers._engine.plan import Plan
from verify_rates.solvers._engine.sampled.runs import prefers_arrays
from verify_rates.solvers._losses import held_out_accuracy
from verify_rates.solvers._user_errors import is_own

_FEWEST_PASSES = 0.25  # over the samples, of one seed


def _offers(plan: Plan, name: str) -> bool:
    is_ours = hasattr(type(plan.problem), name) and not is_own(plan.problem) and "grads" not in vars(plan.problem)
    return is_ours and getattr(plan.problem, name)


def _tolerates_float32(plan: Plan) -> bool:
    coarse = OF_HELD_OUT if may_be_rough() else (held_out_accuracy,)
    is_coarse = bool(plan.measures) and all(function in coarse for function in plan.measures.values())
    return is_coarse and not plan.keep_states and "prox" not in plan.words and _offers(plan, "_suits_float32")


def with_products(plan: Plan, engine: str | ModuleType, dtype: object) -> Plan:
    """Return the plan with the format of its products, if it has a faster way than BLAS in float64."""
    if engine not in ("auto", "numpy", "numba") or getattr(dtype, "__name__", str(dtype)) not in ("None", "float64"):
        return plan
    if _offers(plan, "_suits_tiles"):
        passes = plan.steps * step_work(plan, 1).samples / len(vars(plan.problem)["y"])
        is_long = plan.steps > 1 and (passes >= _FEWEST_PASSES or may_be_rough())
        products = "float32" if is_long and dtype is None and _tolerates_float32(plan) else "float64"
        return replace(plan, products=products) if is_long else plan  # a short run would not repay the conversion
    is_on_arrays = engine != "numba" and prefers_arrays(plan)
    return replace(plan, products="float32") if is_on_arrays and dtype is None and _tolerates_float32(plan) else plan
