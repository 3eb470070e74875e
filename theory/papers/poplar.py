"""Poplar (arXiv 2408.12596) chooses batch sizes for unequal GPUs under ZeRO.

tau is the budget of a micro-step, and gas is the number of micro-steps.
Cm (per_step) is the time of the collective after each.

A curve of a GPU is the list of seconds of one micro-step with 1, 2, ... samples.
Its length is the largest micro-batch that fits.
"""

import itertools
from collections.abc import Iterator, Sequence
from fractions import Fraction
from typing import Any, NamedTuple

from verify_rates._support.lazy_imports import later
from verify_rates.errors import UsageError, whole
from verify_rates.theory.claims import Paper, claim, product
from verify_rates.theory.sources import Reading, Source

with later():
    import numpy as np

    from verify_rates.theory._notation.numbers import exact
    from verify_rates.theory.protocols._messages import RankClocks, carry
    from verify_rates.theory.protocols._streams import positive
    from verify_rates.theory.protocols.evidence import Found, each_case


PAPER = Paper(
    "Poplar: Efficient Scaling of Distributed DNN Training on Heterogeneous GPU Clusters",
    "arXiv 2408.12596",
    rows=("000-12",),
    kind="cost model (batch allocation)",
    distributed=False,
)
RECALLED: dict[str, Any] = {"source": Source("Rajbhandari et al. 2020 (ZeRO), recalled", read=Reading.MEMORY)}
IDLE: dict[str, Any] = {"speeds": (1, 1), "starts": (0, 3), "gbs": 1}

Curve = Sequence[Any]


class MicroBatches(NamedTuple):
    """An iteration has ``steps`` micro-steps and takes ``seconds``.  ``batches`` holds the micro-batch of each GPU."""

    seconds: Any
    steps: int
    batches: tuple[Any, ...]


def sweep(curves: Sequence[Curve], gbs: int, per_step: Any = 0) -> MicroBatches:
    """The best uniform plan of ZeRO-2/3, where all GPUs synchronise after every micro-step (poplar.1).

    The sweep tries every value of the curves as a budget.  Each GPU takes the largest batch within the budget.
    The budget with the least ``steps*(budget + per_step)`` wins.
    The result is optimal among plans with equal micro-steps, even if the curves are not monotone.

    Parameters
    ----------
    curves : seconds of a micro-step of every GPU with 1, 2, ... samples.
    gbs : samples of an iteration.
    per_step : seconds of the collective after each micro-step.

    Errors: UsageError for empty curves, times that are not positive, gbs < 1.

    >>> sweep([[1, 2, 3], [2, 4]], 4)
    MicroBatches(seconds=3, steps=1, batches=(3, 1))
    """
    require_batches(curves, gbs, per_step)
    best: MicroBatches | None = None
    for budget in sorted({t for curve in curves for t in curve}):
        batches = tuple(max((b for b, t in enumerate(curve, 1) if t <= budget), default=0) for curve in curves)
        plan = _plan(curves, gbs, per_step, batches)
        if best is None or plan.seconds < best.seconds:
            best = plan
    assert best is not None
    return best


def _plan(curves: Sequence[Curve], gbs: int, per_step: Any, batches: tuple[int, ...]) -> MicroBatches:
    steps = -(-gbs // sum(batches))
    return MicroBatches(
        steps * (max(c[b - 1] for c, b in zip(curves, batches, strict=True) if b) + per_step), steps, batches
    )


def require_batches(curves: Sequence[Curve], gbs: Any, per_step: Any) -> None:
    whole(gbs, "gbs")
    positive(per_step, "per_step", zero=True)
    if not curves or not all(len(c) for c in curves):
        raise UsageError("every GPU needs a curve with at least one time.")
    for t in itertools.chain(*curves):
        positive(t, "a time")


def proportional(speeds: Sequence[Any], gbs: Any) -> MicroBatches:
    """Split the samples in proportion to speed, as real numbers (poplar.2).
    This is optimal for linear times and enough memory.

    >>> proportional([Fraction(1), Fraction(3)], 8)
    MicroBatches(seconds=Fraction(2, 1), steps=1, batches=(Fraction(2, 1), Fraction(6, 1)))
    """
    for v in speeds:
        positive(v, "a speed")
    total = sum(speeds)
    return MicroBatches(gbs / total, 1, tuple(gbs * v / total for v in speeds))


def gain(speeds: Sequence[Any]) -> Any:
    """Divide the time of equal shares by the time of proportional shares: ``sum(v)/(n*min(v))``.

    >>> gain([Fraction(1), Fraction(3)])
    Fraction(2, 1)
    """
    return sum(speeds) / (len(speeds) * min(speeds))


def equal_finish(speeds: Sequence[Any], starts: Sequence[Any], gbs: Any) -> MicroBatches:
    """Real shares where GPU i takes ``a_i + b/v_i`` seconds if it takes part at all (poplar.3.repaired).

    All GPUs that take part finish at the time lam, where ``sum v_i*max(0, lam - a_i) = gbs``.
    A GPU gets nothing if its start-up a_i is at least lam.

    >>> equal_finish([1, 1], [Fraction(0), Fraction(3)], 1)
    MicroBatches(seconds=Fraction(1, 1), steps=1, batches=(Fraction(1, 1), 0))
    """
    if len(speeds) != len(starts):
        raise UsageError(f"speeds and starts must have the same length, not {len(speeds)} and {len(starts)}.")
    for v, a in zip(speeds, starts, strict=True):
        positive(v, "a speed")
        positive(a, "a start", zero=True)
    order = sorted(range(len(speeds)), key=lambda i: starts[i])
    for count in range(len(order), 0, -1):
        chosen = order[:count]
        level = printed_level([speeds[i] for i in chosen], [starts[i] for i in chosen], positive(gbs, "gbs"))
        if level > starts[chosen[-1]] or count == 1:
            break
    return MicroBatches(
        level, 1, tuple(speeds[i] * (level - starts[i]) if i in chosen else 0 for i in range(len(speeds)))
    )


def printed_level(speeds: Sequence[Any], starts: Sequence[Any], gbs: Any) -> Any:
    """Return the printed lam of poplar.3.  It assumes that all GPUs take part."""
    return (gbs + sum(v * a for v, a in zip(speeds, starts, strict=True))) / sum(speeds)


def memory_bytes(parameters: Any, stage: int, n: int) -> Any:
    """Bytes per GPU of parameters, gradients and Adam's states in mixed precision (poplar.5).

    >>> memory_bytes(1000, 0, 8), memory_bytes(1000, 3, 8)
    (16000, 2000.0)
    """
    kept = {"parameters": 2, "gradients": 2, "states": 12}  # fp16, fp16, fp32 copy with two moments
    shared = {0: (), 1: ("states",), 2: ("states", "gradients"), 3: tuple(kept)}
    if stage not in shared:
        raise UsageError(f"the ZeRO stage is 0, 1, 2 or 3, not {stage!r}.")
    whole(n, "n")
    return sum(parameters * b / n if what in shared[stage] else parameters * b for what, b in kept.items())


def _curves(n: int, longest: int, levels: int) -> Iterator[tuple[Curve, ...]]:
    """All n curves of up to ``longest`` entries with times 1..levels, in any order (also falling ones)."""
    each = [c for size in range(1, longest + 1) for c in itertools.product(range(1, levels + 1), repeat=size)]
    yield from itertools.product(each, repeat=n)


@claim(
    "poplar.1",
    "The sweep over the values of all curves finds the least gas*(max t_i(b_i) "
    "+ Cm) over plans whose micro-steps are alike.",
    kind="property",
    grid=({"n": 1, "longest": 3, "levels": 3}, {"n": 2, "longest": 2, "levels": 3}),
    when=("n*longest <= 6",),
    domain={"n": (1, 3), "longest": (1, 4), "levels": (1, 3), "gbs": (1, 30), "per_step": (0, 20)},
)
def sweep_is_optimal(n: int, longest: int, levels: int, **letters: int) -> Found:
    """Compare the sweep with all uniform plans, on all small instances."""
    wrong = []
    for curves in _curves(n, longest, levels):
        plans = [b for b in itertools.product(*(range(len(c) + 1) for c in curves)) if any(b)]
        for gbs, per_step in each_case(letters, gbs=(1, 3, 4), per_step=(0, 2)):
            wrong.append(
                sweep(curves, gbs, per_step).seconds != min(_plan(curves, gbs, per_step, b).seconds for b in plans)
            )
    return Found.among(wrong, proves=True)


@claim(
    "poplar.1.uneven",
    "No plan with unequal micro-steps is faster than the sweep's.",
    kind="property",
    grid=({"curves": ((1, 2),), "gbs": 3, "per_step": 1},),
    source="our question",
    expect="fails",
    domain={"gbs": (1, 12)},
)
def uneven_steps(curves: Sequence[Curve], gbs: int, per_step: int) -> Found:
    """Compare the sweep with the best plan whose micro-steps may differ.  Dynamic programming finds that plan."""
    choices: dict[int, Any] = {}
    for batches in itertools.product(*(range(len(c) + 1) for c in curves)):
        if any(batches):
            seconds = max(c[b - 1] for c, b in zip(curves, batches, strict=True) if b) + per_step
            choices[sum(batches)] = min(seconds, choices.get(sum(batches), seconds))
    best: list[Any] = [0]
    for done in range(1, gbs + 1):
        best.append(min(best[max(0, done - b)] + seconds for b, seconds in choices.items()))
    found = sweep(curves, gbs, per_step)
    return Found.exact(
        found.seconds,
        best[gbs],
        proves=True,
        message=f"{found.seconds} s with equal micro-steps, {best[gbs]} s without",
    )


@claim(
    "poplar.1.steps",
    "A slower collective never leads to more micro-steps.",
    kind="property",
    grid=({"n": 2, "longest": 2, "levels": 3},),
    when=("n*longest <= 6",),
    domain={"n": (1, 3), "longest": (1, 4), "levels": (1, 3), "gbs": (1, 30)},
)
def steps_fall(n: int, longest: int, levels: int, **letters: int) -> Found:
    """A slower collective never makes the sweep take more micro-steps."""
    wrong = []
    for curves in _curves(n, longest, levels):
        for (gbs,) in each_case(letters, gbs=(3, 5)):
            steps = [sweep(curves, gbs, c).steps for c in (0, 1, 3, 10)]
            wrong.append(steps != sorted(steps, reverse=True))
    return Found.among(wrong, proves=True)


@claim(
    "poplar.2",
    "With linear times and no cap, shares in proportion to speed are optimal and take T = gbs/sum(v)."
    " Equal shares take sum(v)/(n*min(v)) times as long.",
    kind="property",
    grid=({"n": 2, "levels": 4, "pieces": 12}, {"n": 3, "levels": 3, "pieces": 9}),
    domain={"n": (1, 3), "levels": (1, 4), "pieces": (1, 12)},
)
def proportional_is_optimal(n: int, levels: int, pieces: int) -> Found:
    """Compare the proportional shares with all splits into ``pieces`` parts, and with equal shares."""
    wrong = []
    for speeds in itertools.product(range(1, levels + 1), repeat=n):
        v = [Fraction(s) for s in speeds]
        plan, gbs = proportional(v, Fraction(pieces)), Fraction(pieces)
        splits = _splits(n, pieces)
        wrong.append(any(max(B / s for B, s in zip(split, v, strict=True)) < plan.seconds for split in splits))
        wrong.append(
            max(B / s for B, s in zip(plan.batches, v, strict=True)) != plan.seconds or sum(plan.batches) != gbs
        )
        wrong.append(max(gbs / n / s for s in v) != plan.seconds * gain(v) or gain(v) != sum(v) / (n * min(v)))
    return Found.among(wrong, proves=True)


def _splits(n: int, pieces: int) -> list[tuple[int, ...]]:
    return [s for s in itertools.product(range(pieces + 1), repeat=n) if sum(s) == pieces]


def _finish(split: Sequence[Any], speeds: Sequence[Any], starts: Sequence[Any]) -> Any:
    return max(a + B / v for B, v, a in zip(split, speeds, starts, strict=True) if B)


@claim(
    "poplar.3",
    "For affine times a_i + b/v_i, the split B_i = v_i*(lam - a_i) with lam = (gbs + sum v_i*a_i)/sum v_i is optimal.",
    kind="property",
    grid=(IDLE,),
    expect="fails",
    domain={"gbs": (1, 12)},
)
def printed_affine(speeds: Sequence[int], starts: Sequence[int], gbs: int) -> Found:
    """Compare the rule's finishing time with the best whole split."""
    level = printed_level(speeds, [Fraction(a) for a in starts], gbs)
    shares = [v * (level - a) for v, a in zip(speeds, starts, strict=True)]
    best = min(_finish(s, [Fraction(v) for v in speeds], starts) for s in _splits(len(speeds), gbs))
    shown = ", ".join(map(str, shares))
    told = f"the rule's shares {shown} finish after {level} s, a better split after {best} s"
    return Found.exact(level, best, proves=True, message=told)


@claim(
    "poplar.3.repaired",
    "With affine times a_i + b/v_i, the shares B_i = v_i*Max(0, lam - a_i) with sum B_i = gbs are optimal. All"
    " GPUs that take part finish at lam.",
    kind="property",
    grid=({"n": 2, "levels": 3, "pieces": 8}, {"n": 3, "levels": 2, "pieces": 6}),
    domain={"n": (1, 3), "levels": (1, 3), "pieces": (1, 8), "latest": (0, 20)},
)
def affine_is_optimal(n: int, levels: int, pieces: int, latest: int = 4) -> Found:
    """Compare the shares with all splits.  They must not be negative, and they must add up to the batch."""
    wrong = []
    for speeds, starts in itertools.product(
        itertools.product(range(1, levels + 1), repeat=n), itertools.product((0, 1, latest), repeat=n)
    ):
        v, a = [Fraction(s) for s in speeds], [Fraction(s) for s in starts]
        plan = equal_finish(v, a, Fraction(pieces))
        wrong.append(
            min(plan.batches) < 0 or sum(plan.batches) != pieces or _finish(plan.batches, v, a) != plan.seconds
        )
        wrong.append(any(_finish(split, v, a) < plan.seconds for split in _splits(n, pieces)))
    return Found.among(wrong, proves=True)


@claim(
    "poplar.3.proportional",
    "With affine times, the proportional shares gbs*v_i/sum(v) are optimal.",
    kind="property",
    grid=({"speeds": (1, 1), "starts": (0, 1), "gbs": 2},),
    source="the negation is derived",
    expect="fails",
    domain={"gbs": (1, 12)},
)
def proportional_is_not(speeds: Sequence[int], starts: Sequence[int], gbs: int) -> Found:
    """Compare the finishing time of the proportional rule with the best one."""
    v, a = [Fraction(s) for s in speeds], [Fraction(s) for s in starts]
    rule, best = _finish(proportional(v, Fraction(gbs)).batches, v, a), equal_finish(v, a, Fraction(gbs)).seconds
    return Found.exact(rule, best, proves=True, message=f"proportional {rule} s, equal finishing {best} s")


@claim(
    "poplar.4",
    "ZeRO moves at most 2*Psi (stages 0-2) or 3*Psi (stage 3) in a step of one micro-batch. Rings move (n-1)/n of it.",
    kind="property",
    grid=product(stage=(0, 1, 2, 3), n=(2, 4, 12)),
    **RECALLED,
    domain={"n": (1, 32), "parameters": (1, 1000)},
)
def volumes(stage: int, n: int, parameters: int = 12) -> Found:
    """Count the numbers that a GPU sends over rings in a step of one micro-batch."""
    psi = Fraction(parameters)
    net, gather, scatter = RankClocks(n, 0, 0), "ring_all_gather", "ring_reduce_scatter"
    for collective in (["ring"], [scatter, gather], [scatter, gather], [gather, gather, scatter])[stage]:
        carry(net, collective, [[0] * n] * n, lambda values: psi / n)
    moved, said = net.words[0], (3 if stage == 3 else 2) * psi * (n - 1) / n
    return Found.exact(moved, said, "==", proves=True, message=f"{moved} of {said} for {parameters} parameters")


MEMORY = {0: "16*a", 1: "4*a + 12*a/n", 2: "2*a + 14*a/n", 3: "16*a/n"}  # poplar.5, a parameters


def _held_arrays(parameters: int, stage: int, n: int) -> list[np.ndarray]:
    """Build the arrays that the first of n GPUs holds for a step of Adam in mixed precision."""
    weights = np.zeros(parameters, np.float16)
    gradients = np.zeros_like(weights)
    updated = slice(0, None, n if stage >= 1 else 1)  # the entries that this GPU updates
    master = weights[updated].astype(np.float32)
    momentum = gradients[updated].astype(master.dtype)
    squares = np.square(momentum)
    return [
        weights[updated] if stage >= 3 else weights,
        gradients[updated] if stage >= 2 else gradients,
        master,
        momentum,
        squares,
    ]


@claim(
    "poplar.5",
    "With Adam in mixed precision, a GPU holds 16*Psi, 4*Psi + 12*Psi/n, 2*Psi + 14*Psi/n and 16*Psi/n bytes in"
    " stages 0 to 3, if n divides Psi.",
    grid=product(stage=(0, 1, 2, 3), n=(1, 2, 8), parameters=24),
    **RECALLED,
    domain={"n": (1, 64), "parameters": (1, 1000)},
    when=("parameters % n == 0",),
)
def memory(stage: int, n: int, parameters: int = 0) -> Found:
    """Compare the formula with the measured bytes of real arrays, and with :func:`memory_bytes`."""
    parameters = parameters or 3 * n
    added = memory_bytes(Fraction(parameters), stage, n)
    measured = sum(array.nbytes for array in _held_arrays(parameters, stage, n))
    said = exact(MEMORY[stage], {"a": parameters, "n": n})
    return Found.among([measured != said, added != said], proves=True)
