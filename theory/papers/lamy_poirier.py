"""Layered gradient accumulation and modular pipelines (arXiv 2106.02679).
The paper's formulas are not available, so we use ours.

The checks cover makespans, traffic and the best configuration.

A batch has ``n_b*n_mu*b_mu`` sequences.  Each of n_b copies of the model gets n_mu micro-batches of b_mu sequences.
A pipeline puts ``d_l`` layers on n_l devices in contiguous stages.
A modular pipeline puts layer j on device ``j mod n_l``.
Layered accumulation runs a layer on all micro-batches before the next layer.
The standard order takes every micro-batch through all layers of a device.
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
    import sympy as sp

    from verify_rates.theory._notation.numbers import exact
    from verify_rates.theory.protocols._lines import function
    from verify_rates.theory.protocols._streams import fifo, positive, same_maximum
    from verify_rates.theory.protocols.evidence import Found, each_case


PAPER = Paper(
    "Layered gradient accumulation and modular pipeline parallelism: "
    "fast and efficient training of large language models",
    "arXiv 2106.02679",
    rows=("000-10",),
    kind="schedule, cost model",
    distributed=False,
)

HALF = 0.55  # a smaller share rounds to one half


class Step(NamedTuple):
    """One optimiser step, in the unit of the given times."""

    seconds: Any  # until the last gradient is reduced
    compute_end: Any
    checkpoints: int  # the most layer inputs that one device holds


class Configuration(NamedTuple):
    n_b: int
    n_l: int
    n_mu: int
    b_mu: int
    seconds: Any


def forward_seconds(d_l: int, n_l: int, n_mu: int, t: Any, modular: bool) -> Any:
    """Makespan of the forward pass alone (lamy_poirier.1).

    Parameters
    ----------
    d_l, n_l, n_mu : layers, devices of the pipeline (a divisor of d_l), micro-batches.
    t : seconds of one layer on one micro-batch.

    Errors: UsageError unless n_l divides d_l and all are positive.

    >>> forward_seconds(16, 4, 4, 1, modular=False), forward_seconds(16, 4, 4, 1, modular=True)
    (28, 19)
    """
    per = _per_device(d_l, n_l, n_mu)
    return ((per - 1) * max(n_mu, n_l) + n_mu + n_l - 1) * t if modular else (n_mu + n_l - 1) * per * t


def bubble_share(d_l: int, n_l: int, n_mu: int, modular: bool) -> Fraction:
    """Idle time over ideal time of a forward pass (lamy_poirier.2), for every n_mu.

    >>> bubble_share(16, 4, 4, modular=False), bubble_share(16, 4, 4, modular=True)
    (Fraction(3, 4), Fraction(3, 16))
    """
    return (
        Fraction(play(d_l, n_l, n_mu, 1, modular=modular, layered=modular, backward=False).seconds, n_mu * (d_l // n_l))
        - 1
    )


def backward_seconds(d_l: int, n_mu: int, t_b: Any, r: Any, layered: bool, join: Any = max) -> Any:
    """Backward pass and gradient reduction on one device with one communication stream (lamy_poirier.3).

    Parameters
    ----------
    t_b, r : seconds of the backward pass of a layer on one micro-batch, and of the reduction of one layer.

    >>> backward_seconds(4, 8, 1, 3, layered=True), backward_seconds(4, 8, 1, 3, layered=False)
    (35, 41)
    """
    first = n_mu * t_b if layered else (d_l * (n_mu - 1) + 1) * t_b
    return join(d_l * n_mu * t_b + r, first + d_l * r)


def hidden_tokens(flops: Any, bw: Any) -> Any:
    """Return the number of tokens above which the reduction is hidden (lamy_poirier.7).

    The number is per step for layered accumulation, and per micro-batch for standard accumulation.

    Parameters
    ----------
    flops, bw : operations per second, and bytes per second of the device's link in one direction.

    >>> hidden_tokens(312e12, 50e9)
    4160.0
    """
    return 2 * positive(flops, "flops") / (3 * positive(bw, "bw"))


def _per_device(d_l: int, n_l: int, n_mu: int) -> int:
    whole(n_mu, "n_mu")
    if whole(d_l, "d_l") % whole(n_l, "n_l"):
        raise UsageError(f"n_l must divide d_l = {d_l}, not {n_l}.")
    return d_l // n_l


def orders(
    d_l: int, n_l: int, n_mu: int, modular: bool, layered: bool, backward: bool = True
) -> list[list[tuple[int, int]]]:
    """List each device's tasks in order, as (layer, micro-batch).

    The numbers d_l..2*d_l-1 stand for the backward pass, which ends with layer 0.
    """
    per = _per_device(d_l, n_l, n_mu)
    made: list[list[tuple[int, int]]] = []
    for device in range(n_l):
        mine = [j for j in range(d_l) if (j % n_l if modular else j // per) == device]
        passes = [mine, [2 * d_l - 1 - j for j in reversed(mine)]][: 2 if backward else 1]
        made.append([])
        for layers in passes:
            made[-1] += (
                [(j, m) for j in layers for m in range(n_mu)]
                if layered
                else [(j, m) for m in range(n_mu) for j in layers]
            )
    return made


def play(
    d_l: int,
    n_l: int,
    n_mu: int,
    t_f: Any,
    t_b: Any = 0,
    r: Any = 0,
    *,
    modular: bool = False,
    layered: bool = False,
    backward: bool = True,
) -> Step:
    """Simulate a step.  Each device runs its tasks in order.
    A task waits for the previous layer on the same micro-batch.

    Errors: UsageError where the order stands still (a task waits for one that is behind it).

    >>> play(16, 4, 4, 1, modular=True, layered=True, backward=False).seconds
    19
    """
    todo = orders(d_l, n_l, n_mu, modular, layered, backward)
    ends: dict[tuple[int, int], Any] = {}
    free, at, held, most = [t_f * 0] * n_l, [0] * n_l, [0] * n_l, [0] * n_l
    jobs: list[list[tuple[Any, Any]]] = [[] for _ in range(n_l)]
    left = dict.fromkeys(range(d_l, 2 * d_l), n_mu)
    while any(a < len(tasks) for a, tasks in zip(at, todo, strict=True)):
        moved = False
        for device, tasks in enumerate(todo):
            while at[device] < len(tasks) and (
                tasks[at[device]][0] == 0 or (tasks[at[device]][0] - 1, tasks[at[device]][1]) in ends
            ):
                layer, batch = tasks[at[device]]
                began = max(free[device], ends.get((layer - 1, batch), free[device]))
                free[device] = ends[layer, batch] = began + (t_f if layer < d_l else t_b)
                held[device] += 1 if layer < d_l else -1
                most[device] = max(most[device], held[device])
                if layer >= d_l:
                    left[layer] -= 1
                    if not left[layer]:
                        jobs[device].append((free[device], r))
                at[device] += 1
                moved = True
        if not moved:
            raise UsageError("the order stands still: a task waits for one that is behind it on its device.")
    compute = max(free)
    return Step(max([compute, *(fifo(j)[-1] for j in jobs if j)]), compute, max(most))


def configurations(devices: int, batch: int, d_l: int) -> Iterator[tuple[int, int, int, int]]:
    """All (n_b, n_l, n_mu, b_mu) with ``n_b*n_l = devices``, ``n_b*n_mu*b_mu = batch`` and n_l a divisor of d_l."""
    for n_l in (i for i in range(1, d_l + 1) if d_l % i == 0 and devices % i == 0):
        n_b = devices // n_l
        if batch % n_b == 0:
            for n_mu in (i for i in range(1, batch // n_b + 1) if batch // n_b % i == 0):
                yield n_b, n_l, n_mu, batch // n_b // n_mu


def best_configuration(
    devices: int, batch: int, d_l: int, *, start: Any, sequence: Any, reduce: Any, modular: bool, layered: bool
) -> Configuration:
    """Simulate all configurations for these devices and the critical batch, and return the fastest.
    In a tie the first wins.

    Parameters
    ----------
    start, sequence : a layer takes ``start + sequence*b_mu`` seconds on a micro-batch forwards,
        three times that backwards (recomputation).
    reduce : seconds of reducing one layer over many copies; over n_b it is ``reduce*(n_b-1)/n_b``.

    Errors: UsageError where no configuration fits.

    >>> best_configuration(4, 8, 4, start=0, sequence=1, reduce=0, modular=True, layered=True).seconds
    32
    """
    found = []
    for n_b, n_l, n_mu, b_mu in configurations(whole(devices, "devices"), whole(batch, "batch"), whole(d_l, "d_l")):
        t = start + sequence * b_mu
        step = play(
            d_l, n_l, n_mu, t, 3 * t, reduce * (n_b - 1) / n_b if n_b > 1 else 0, modular=modular, layered=layered
        )
        found.append(Configuration(n_b, n_l, n_mu, b_mu, step.seconds))
    if not found:
        raise UsageError(f"no configuration of {devices} devices fits a batch of {batch} and {d_l} layers.")
    return min(found, key=lambda c: c.seconds)


@claim(
    "lamy_poirier.1",
    "The forward makespan is (n_mu+n_l-1)*(d_l/n_l)*t in a contiguous pipeline."
    " It is ((d_l/n_l-1)*Max(n_mu,n_l)+n_mu+n_l-1)*t in a modular pipeline.",
    grid=product(n_l=(1, 2, 4, 8), backward=False),
    domain={"n_l": (1, 16), "per": (1, 6), "n_mu": (1, 24)},
)
@claim(
    "lamy_poirier.1.backward",
    "If the backward pass takes b times as long as the forward pass, the makespans are 1 "
    "+ b times the forward makespans.",
    grid=product(n_l=(1, 2, 4), backward=True),
    domain={"n_l": (1, 16), "per": (1, 6), "n_mu": (1, 24), "b": (0, 5)},
)
def makespans(n_l: int, backward: bool, b: int = 2, **letters: int) -> Found:
    """Compare both formulas with the simulated schedule.  A device has ``per`` layers."""
    wrong = []
    for per, n_mu, modular in each_case(letters, per=(1, 2, 4), n_mu=(1, 2, 3, 4, 8, 16), modular=(False, True)):
        played = play(n_l * per, n_l, n_mu, 1, b, modular=modular, layered=modular, backward=backward).seconds
        wrong.append(played != (1 + b if backward else 1) * forward_seconds(n_l * per, n_l, n_mu, 1, modular))
    return Found.among(wrong, proves=True)


BUBBLES = {False: "(n_l-1)/n_mu", True: "(n_l-1)*n_l/(n_mu*d_l)"}  # lamy_poirier.2


def _printed_bubble(d_l: int, n_l: int, n_mu: int, modular: bool) -> Fraction:
    return exact(
        BUBBLES[modular].replace("n_l", "a").replace("n_mu", "b").replace("d_l", "c"), {"a": n_l, "b": n_mu, "c": d_l}
    )


@claim(
    "lamy_poirier.2",
    "Idle time divided by ideal time is (n_l-1)/n_mu in a contiguous pipeline."
    " It is (n_l-1)*n_l/(n_mu*d_l) in a modular pipeline with n_mu >= n_l.",
    grid=product(n_l=(1, 2, 8), per=(1, 4)),
    domain={"n_l": (1, 12), "per": (1, 6), "n_mu": (1, 32)},
)
def bubbles(n_l: int = 4, per: int = 2, **letters: int) -> Found:
    """Compare the simulated shares with the printed ones.  A modular pipeline needs n_mu >= n_l."""
    wrong = []
    for n_mu, modular in each_case(letters, n_mu=range(1, 2 * n_l + 2), modular=(False, True)):
        if n_mu >= n_l or not modular:
            wrong.append(bubble_share(n_l * per, n_l, n_mu, modular) != _printed_bubble(n_l * per, n_l, n_mu, modular))
    return Found.among(wrong, proves=True)


@claim(
    "lamy_poirier.2.few",
    "The modular bubble has the share (n_l-1)*n_l/(n_mu*d_l) for any number of micro-batches.",
    kind="property",
    relation="==",
    grid=({"d_l": 4, "n_l": 2, "n_mu": 1},),
    source="our question: is n_mu >= n_l needed?",
    expect="fails",
    domain={"n_mu": (1, 8)},
)
def bubble_at(d_l: int, n_l: int, n_mu: int) -> Found:
    """Compare the simulated bubble of a modular pipeline with the printed share."""
    played = (
        Fraction(play(d_l, n_l, n_mu, 1, modular=True, layered=True, backward=False).seconds, n_mu * d_l // n_l) - 1
    )
    said = _printed_bubble(d_l, n_l, n_mu, True)
    told = f"the simulated share of the bubble is {played}, the printed one is {said}"
    return Found.exact(played, said, "==", proves=True, message=told)


@claim(
    "lamy_poirier.3",
    "Backward pass and reduction take Max(d_l*n_mu*t_b + r, first + d_l*r)."
    " Here first = (d_l*(n_mu-1)+1)*t_b in standard order and n_mu*t_b in layered order."
    " With at least two layers, the reduction is hidden iff r <= t_b in standard order, "
    "and iff r <= n_mu*t_b in layered order.",
    grid=product(d_l=(1, 2, 5), n_mu=(1, 3)),
    domain={"d_l": (1, 6), "n_mu": (1, 8), "t_b": (0, 9), "r": (0, 60)},
)
def reductions(d_l: int, n_mu: int, **letters: int) -> Found:
    """Queue the reductions in symbols.  Then play small numbers to see when they are hidden."""
    t, r = sp.symbols("t_b r", nonnegative=True)
    wrong = []
    for layered in (False, True):
        ready = [(i * n_mu if layered else d_l * (n_mu - 1) + i) * t for i in range(1, d_l + 1)]
        end = fifo([(x, r) for x in ready], sp.Max)[-1]
        wrong.append(not same_maximum(end, backward_seconds(d_l, n_mu, t, r, layered, sp.Max)))
        for tb, rr in each_case(letters, t_b=range(1, 4), r=range(13)):
            played = play(d_l, 1, n_mu, 0, tb, rr, layered=layered)
            wrong.append(played.seconds != backward_seconds(d_l, n_mu, tb, rr, layered))
            hidden = played.seconds == played.compute_end + rr  # all but the last reduction
            wrong.append(d_l > 1 and hidden != (rr <= (n_mu if layered else 1) * tb))
    return Found.among(wrong, proves=True)


def layer_runs(layers: Sequence[int]) -> int:
    """Count the runs of tasks that use the same layer.
    Each run needs a gather or a reduction if nothing stays in memory.

    >>> layer_runs([0, 0, 1, 0])
    3
    """
    return 1 + sum(a != b for a, b in itertools.pairwise(layers)) if layers else 0


def traffic(d_l: int, n_mu: int, layered: bool, reuse: bool = False) -> tuple[Fraction, Fraction]:
    """(gathers, reductions) of a step with sharded parameters on one device,
    in units of all parameters (lamy_poirier.4).

    Parameters
    ----------
    reuse : whether a layer may stay where the forward pass turns into the backward pass.

    >>> traffic(4, 8, layered=True), traffic(4, 8, layered=False)
    ((Fraction(2, 1), Fraction(1, 1)), (Fraction(16, 1), Fraction(8, 1)))
    """
    (order,) = orders(d_l, 1, n_mu, False, layered)
    used = [layer if layer < d_l else 2 * d_l - 1 - layer for layer, _ in order]
    forward, backward = used[: d_l * n_mu], used[d_l * n_mu :]
    gathered = layer_runs(used) if reuse else layer_runs(forward) + layer_runs(backward)
    return Fraction(gathered, d_l), Fraction(layer_runs(backward), d_l)


@claim(
    "lamy_poirier.4",
    "Take at least two sharded layers, and let no layer stay after a pass. "
    "The standard order needs 2*n_mu gathers and n_mu reductions. The layered order needs 2 gathers and 1 reduction.",
    grid=({"d_l": 2, "n_mu": 2, "reuse": False}, {"d_l": 5, "n_mu": 4, "reuse": False}),
    domain={"n_mu": (1, 32), "d_l": (1, 32)},
    when=("d_l >= 2",),
)
@claim(
    "lamy_poirier.4.reuse",
    "The standard order needs 2*n_mu gathers and the layered order 2, "
    "even if the layer in use may stay from one pass to the next.",
    kind="property",
    grid=({"d_l": 2, "n_mu": 1, "reuse": True},),
    source="our question",
    expect="fails",
    domain={"d_l": (2, 32), "n_mu": (1, 32)},
)
def sharded_traffic(d_l: int, n_mu: int, reuse: bool) -> Found:
    """Gathers and reductions, counted over the orders."""
    layered, standard = traffic(d_l, n_mu, True, reuse), traffic(d_l, n_mu, False, reuse)
    wrong = (layered != (2, 1)) + (standard != (2 * n_mu, n_mu))
    shown = (
        f"gathers and reductions are {' and '.join(map(str, layered))} layered, "
        f"{' and '.join(map(str, standard))} standard"
    )
    return Found.exact(wrong, 0.0, proves=True, message=shown)


@claim(
    "lamy_poirier.5",
    "Layered accumulation keeps n_mu*d_l layer inputs instead of d_l.",
    grid=product(d_l=(1, 3, 8), n_mu=(1, 4)),
    domain={"d_l": (1, 32), "n_mu": (1, 32)},
)
def checkpoints(d_l: int, n_mu: int) -> Found:
    """Count the most layer inputs in memory, with layered accumulation and with one micro-batch at a time."""
    layered = play(d_l, 1, n_mu, 1, 2, layered=True).checkpoints
    most = play(d_l, 1, 1, 1, 2).checkpoints
    return Found.count((layered != n_mu * d_l) + (most != d_l), 2, proves=True)


INTENSITY = "24*d"  # lamy_poirier.6, with d for d_m


def _layer_operations(x: Any, backward: bool) -> Any:
    """Count the operations of a transformer layer on the symbolic matrix x, from the shapes of its products.

    Like the claim, this counts only products with weights and their gradients.  It leaves out the attention scores.
    """
    products = []

    def linear(given: Any, width: Any) -> Any:
        weights, gradient = sp.MatrixSymbol("W", given.cols, width), sp.MatrixSymbol("G", given.rows, width)
        products.append((given, weights))  # the backward pass recomputes this product
        if backward:
            products.extend([(gradient, weights.T), (given.T, gradient)])
        return given * weights

    query, key, value = (linear(x, x.cols) for _ in range(3))
    attended = linear(query * key.T * value, x.cols)
    linear(linear(attended, 4 * x.cols), x.cols)
    return sum(2 * left.rows * left.cols * right.cols for left, right in products)  # multiply and add


@claim(
    "lamy_poirier.6",
    "An inner device of a modular pipeline does 8*12*d_m^2/(4*d_m) = 24*d_m operations per byte sent, "
    "without attention scores.",
    covers="symbols",
)
def intensity() -> Found:
    """Count the operations and the sent bytes of the middle device in a modular schedule.
    Width and tokens are symbols.
    """
    tokens, d = sp.symbols("tokens d_m", positive=True, integer=True)
    x, d_l = sp.MatrixSymbol("X", tokens, d), 6
    _, tasks, _ = orders(d_l, 3, 2, modular=True, layered=True)
    operations = sum(_layer_operations(x, backward=layer >= d_l) for layer, _ in tasks)
    messages = sum((layer + 1, batch) not in tasks for layer, batch in tasks)  # another device runs the next task
    sent = messages * x.rows * x.cols * 2  # a number has 2 bytes
    return Found.among([sp.simplify(operations / sent - function(INTENSITY, "d")(d)) != 0], proves=True)


@claim(
    "lamy_poirier.7",
    "The reduction is hidden from (2/3)*C/B tokens on. Tokens count per step in layered order, "
    "and otherwise per micro-batch. This is 4,160 tokens at 312 Tflop/s and 50 GB/s.",
    covers="symbols",
)
def data_parallel_threshold() -> Found:
    """Compare 4p bytes at the rate B with 6p operations a token at the rate C, in symbols."""
    p, C, B, tokens = sp.symbols("p C B tokens", positive=True)
    margin = (6 * p * tokens / C - 4 * p / B) / (6 * p / C)
    said = sp.nsimplify(hidden_tokens(Fraction(1), Fraction(1)))
    wrong = (sp.simplify(margin - (tokens - said * C / B)) != 0) + (hidden_tokens(312e12, 50e9) != 4160)
    return Found.count(wrong, 2, proves=True)


@claim(
    "lamy_poirier.half",
    "The two methods together can halve the shortest step (its share rounds to 0.5). "
    "We show it on one cluster of our model; the gain depends on the cluster.",
    kind="property",
    relation=">=",
    grid=({"devices": 16, "batch": 16, "d_l": 128, "start": 0, "reduce": 12},),
    source=Source("abstract of the paper", read=Reading.PAPER),
    covers="numbers",
    printed="two methods that together halve the shortest time",
)
def halved(devices: int, batch: int, d_l: int, start: int, reduce: int) -> Found:
    """Divide the shortest step without the two methods by the shortest step with both.
    Try all configurations, in fractions.
    """
    shortest = [
        best_configuration(
            devices,
            batch,
            d_l,
            start=Fraction(start),
            sequence=Fraction(1),
            reduce=Fraction(reduce),
            modular=on,
            layered=on,
        )
        for on in (False, True)
    ]
    gain = float(shortest[0].seconds / shortest[1].seconds)
    told = f"the shortest step is {gain:.3f} times shorter with both; plans {shortest[0][:4]} and {shortest[1][:4]}"
    return Found.exact(gain, 1 / HALF, ">=", proves=True, message=told)
