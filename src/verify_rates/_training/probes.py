"""Short runs of a step on one parabola, which show what it would do to a training.  This file needs no PyTorch.

An outer step is least stable in a direction that the local steps solve within a round.  If they go the share kappa of
the way, CO2 needs alpha kappa < 1 - beta (the claim co2.5).  A run finds the same for any step, also with Adam inside.
A small learning rate can hide the instability, so a run may go on in spite of it.
"""

import math
from collections.abc import Iterator
from itertools import count, islice
from types import SimpleNamespace
from typing import cast

import numpy as np

from verify_rates._training.coverage import graphs_of, used_names
from verify_rates.solvers._engine.device import DeviceWorld
from verify_rates.solvers._engine.plan import generators
from verify_rates.solvers._tracing.graph import Hyper
from verify_rates.solvers.compressors.common import Identity
from verify_rates.solvers.method import Method, at
from verify_rates.solvers.oracle import Oracle
from verify_rates.solvers.words import Kind

WORKERS = 8  # all alike; a sample of fewer would often be empty
STEPS_TO_SOLVE = 5  # the first local step goes a fifth of the way
LONGEST_ROUND = 20  # steps, which solve the parabola; a longer round would do no more
ROUNDS, LATE_ROUNDS = 40, 8
LARGE_SWING, SMALL_SWING = 1.0, 0.5  # of x in the late rounds, over its start
MILD_OUTER_STEPS = ((0.3, 0.5), (0.3, 0.0), (0.1, 0.0))  # alpha and beta
MILD_FACTORS = (0.25, 0.05)  # for outer settings with other names
PROBE_RATE = 0.01  # stands in for a learning rate of 0, as at the start of a warm-up


def _run(method: Method, h: Hyper, curvature: float, start: float, shift: float = 0.0) -> Iterator[float]:
    """Yield the workers' mean x after each step on curvature x^2/2.  After the first, x alone is shifted."""
    parabola = SimpleNamespace(n=WORKERS, d=1, grads=lambda x, *_: np.full((WORKERS, 1), curvature) * x)
    # This world has no loop that must be compiled first.
    world = DeviceWorld(cast(Oracle, parabola), *generators(WORKERS, 0, 0), Identity(), np.eye(WORKERS)[None])
    shapes = {name: kind.shape(WORKERS, 1, getattr(h, "tau", 0)) for name, kind in method.kinds.items()}
    state = method.state(*(np.full(shape, start if name in method.start else 0.0) for name, shape in shapes.items()))
    for world.t in count():
        with np.errstate(all="ignore"):
            state = world.step(method, state, h)
            x = float(state.x.sum() / state.x.size)
        if world.t == 0:
            state = method.state(**dict(zip(shapes, state, strict=True)) | {"x": state.x + shift})
        yield x


def _with_round(method: Method, h: Hyper, length: int) -> Hyper | None:
    """The same settings with so many local steps; None if no hyper-parameter counts them."""
    for name, value in h._asdict().items():
        if type(value) is int and value == method.rounds(h) and method.rounds(h._replace(**{name: 2 * value})) > value:
            changed = h._replace(**{name: length})
            if length < value and all("delay" in graph.words for graph in graphs_of(method, changed)):
                return changed._replace(tau=math.ceil(h.tau * length / value))  # this delay counts local steps
            return changed
    return None


def _swings(method: Method, h: Hyper, curvature: float, start: float, limit: float = SMALL_SWING) -> bool:
    H = int(method.rounds(h))
    ends = np.array(list(islice(_run(method, h, curvature, start), H - 1, ROUNDS * H, H)))
    is_only_slow = np.all((ends >= 0) & (ends <= start))
    return not is_only_slow and not np.all(np.abs(ends[-LATE_ROUNDS:]) <= limit * start)


def stable_outer_step(method: Method, hyper: Hyper) -> dict[str, float] | None:
    """Return None unless the outer step is unstable.  Else return stable values, or {}."""
    try:
        return _search_outer_step(method, at(hyper, 0))
    except Exception:  # a user's step may need more than one weight, or its own H; that must not stop the training
        return None


def _search_outer_step(method: Method, h: Hyper) -> dict[str, float] | None:
    rate = "lr" if "lr" in h._fields else "gamma"
    if rate not in h._fields or not (long := _with_round(method, h, LONGEST_ROUND)):
        return None
    # The outer settings are those that some steps of a round do not use.
    uses = [used_names(graph) for graph in graphs_of(method, long)]
    outer = [name for name in h._fields if 0 < sum(name in names for names in uses) < len(uses)]
    positive = {rate: getattr(h, rate) or PROBE_RATE}
    h = min(h, long, key=method.rounds)._replace(**positive)
    if method.rounds(h) > LONGEST_ROUND:  # several periods make up this round, and it would take too long
        return None
    curvature = 1 / (STEPS_TO_SOLVE * positive[rate])

    milder = []
    if {"alpha", "beta"} <= set(outer):
        milder += [{"alpha": alpha, "beta": beta} for alpha, beta in MILD_OUTER_STEPS]
    floats = [name for name in outer if type(getattr(h, name)) is float]
    milder += [{name: float(f"{factor * getattr(h, name):.2g}")} for name in floats for factor in MILD_FACTORS]

    # Adam moves by its learning rate whatever the gradient is, so the start must be within its reach.
    start = STEPS_TO_SOLVE * abs(1 - next(_run(method, long._replace(**positive), curvature, start=1.0))) or 1.0
    if not _swings(method, h, curvature, start, LARGE_SWING):
        return None
    return next((new for new in milder if not _swings(method, h._replace(**new), curvature, start)), {})


def keeps_shift(method: Method, hyper: Hyper) -> bool:
    """Whether a shift of x stays, or counts as local progress.  A step with x - x_old takes it for speed."""
    has_outer_model = any(method.kinds[name] is Kind.SHARED for name in method.start)
    if method.kinds["x"] is Kind.PER_WORKER and has_outer_model:
        return True
    run = _run(method, at(hyper, 0), curvature=0.0, start=0.0, shift=1.0)
    try:
        return all(math.isclose(x, 1.0) for x in islice(run, 1, LONGEST_ROUND))
    except Exception:  # as above
        return False
