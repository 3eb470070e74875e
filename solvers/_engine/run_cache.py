"""The runs of a guarantee are kept on disk, with all their bits.  A plain ``simulate`` always runs.

Runs that are too large or too short for a file stay in memory, since each bound asks for them again.
"""

from __future__ import annotations

import base64
import copy
import dataclasses
import io
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from typing import cast

import numpy as np

from verify_rates._support.lazy_imports import later
from verify_rates.solvers._caching.behaviour import numbers_of_built_in
from verify_rates.solvers._engine.costs import seconds_of
from verify_rates.solvers._engine.engine_choice import Notes, Outcome, would_compile
from verify_rates.solvers._engine.plan import Plan, Seed, Trial
from verify_rates.solvers._losses import LOSSES
from verify_rates.solvers.measures import MEASURES

with later():
    from verify_rates.solvers._caching.setup_cache import store_of

LEAST_SECONDS = 0.004  # estimated; a shorter job takes about as long as its key
MOST_NUMBERS = 2**21  # of one file
MOST_HELD_NUMBERS = 2**24  # of all runs in memory
DEAR_STEP_SECONDS = 0.02  # estimated, for a single step with its two records

_Held = dict[tuple[str, str], tuple[Outcome, int]]  # runs with their numbers, by stamp and seeds; the oldest come first
_held: ContextVar[_Held | None] = ContextVar("held", default=None)


@contextmanager
def keeping_runs() -> Iterator[None]:
    """Within this block, runs come from the cache and go into it."""
    outer = _held.get()
    token = _held.set({} if outer is None else outer)
    try:
        yield
    finally:
        _held.reset(token)


def kept_or_run(plan: Plan, seeds: list[Seed], engine: object, dtype: object, run: Callable[[], Outcome]) -> Outcome:
    """Return what ``run`` returns, or has returned for the same job."""
    are_ours = all(function in (MEASURES | LOSSES).values() for function in plan.measures.values())
    if (held := _held.get()) is None or not (are_ours and _pays(plan, len(seeds))):
        return run()
    parts = {field.name: getattr(plan, field.name) for field in dataclasses.fields(plan)}
    parts |= {"measures": list(plan.measures), "track": sorted(plan.track), "running": sorted(plan.running)}
    parts |= {"engine": engine, "dtype": dtype, "compiles": engine == "auto" and would_compile(plan, len(seeds))}
    parts["messages"] = [numbers_of_built_in(link, plan.d) for link in (plan.compressor, plan.downlink)]
    method, problem = parts.pop("method"), parts.pop("problem")
    store = store_of("runs", method, plan.hyper(0), problem, parts)
    numbers = _count_numbers(plan, len(seeds))
    if numbers > MOST_NUMBERS or plan.steps == 1:
        return _held_or_run(held, (store.stamp, repr(seeds)), numbers, run) if store.stamp else run()
    if found := store.find(seeds):
        texts, notes = cast(tuple[list[str], Notes], found)
        return [_trial_from(text) for text in texts], notes
    trials, notes = run()
    if store.stamp:
        store.keep(seeds, [[_as_text(trial) for trial in trials], notes])
    return trials, notes


def _held_or_run(held: _Held, key: tuple[str, str], numbers: int, run: Callable[[], Outcome]) -> Outcome:
    if key not in held:
        while numbers + sum(size for _, size in held.values()) > MOST_HELD_NUMBERS:
            del held[next(iter(held))]
        held[key] = run(), numbers
    return copy.deepcopy(held[key][0])  # its reader may write into it


def _count_numbers(plan: Plan, seeds: int) -> int:
    return seeds * (plan.size + 2 * (len(plan.measures) + 1) * len(plan.records))


def _pays(plan: Plan, seeds: int) -> bool:
    if plan.keep_states or _count_numbers(plan, seeds) > MOST_HELD_NUMBERS:
        return False
    return seconds_of(plan, seeds) > (LEAST_SECONDS if plan.steps > 1 else DEAR_STEP_SECONDS)


def _as_text(trial: Trial) -> str:
    file = io.BytesIO()
    for field in trial:
        np.save(file, field)
    return base64.b64encode(file.getvalue()).decode()


def _trial_from(text: str) -> Trial:
    file = io.BytesIO(base64.b64decode(text))
    return Trial._make(np.load(file) for _ in Trial._fields)
