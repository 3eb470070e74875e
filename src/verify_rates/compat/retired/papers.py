"""Released calculators of papers that no claim uses any more."""

from __future__ import annotations

import itertools
import math
from collections.abc import Callable, Iterable, Mapping, Sequence
from fractions import Fraction
from typing import Any

import numpy as np

from verify_rates._support.lazy_imports import later
from verify_rates.errors import UsageError
from verify_rates.solvers.method import _BuiltIn

with later():
    from scipy.interpolate import PchipInterpolator
    from sklearn.cluster import KMeans

    from verify_rates.solvers._engine import arrays
    from verify_rates.solvers._engine.arrays import state_of, world_of
    from verify_rates.solvers._engine.run import make_plan, simulate
    from verify_rates.solvers.topologies.switching import best_alpha
    from verify_rates.theory.papers import decoupled_diloco, deepcompile, het, matcha, poplar, topk_empirical
    from verify_rates.theory.papers.ab_training import balanced_factors, cut, mean_of, synchronised
    from verify_rates.theory.papers.deepcompile import Op
    from verify_rates.theory.papers.rar_scheduling import Schedule
    from verify_rates.theory.papers.zen import sync_seconds
    from verify_rates.theory.protocols._cluster import (
        Cluster,
        Job,
        bandwidth,
        estimate,
        fewest_servers,
        iteration_slots,
        play,
    )
    from verify_rates.theory.protocols._lines import function
    from verify_rates.theory.protocols._sparse import Support, union
    from verify_rates.theory.protocols._streams import choose, positive
    from verify_rates.theory.protocols.evidence import Found

MEMORY = "2 + 2 + 2 + (4 + 4 + 8 + 12)/n"  # acco.10
BYTES = "16*u + p*(16 + 4*d) + q*(16 + 4*d)"  # het.10: u keys, p rows pulled, q rows pushed, width d
MOST_PLACED = 8
PAPER_WARM_UP = (0.75, 0.9375, 0.984375, 0.996, 0.999)


def train(
    mode: str,
    grads: Sequence[Callable[[np.ndarray], np.ndarray]],
    W: np.ndarray,
    eta: float,
    warm: int,
    P: int,
    D: int,
    periods: int,
    cutoff: float,
) -> tuple[np.ndarray, list[int]]:
    """The protocol with gradient steps: ``(weights, kept rank of every period)``.

    ``warm`` full steps; then periods of P steps: half of the workers train A and half B for P - D steps, averaging
    their gradients within their half, they synchronise, and D full steps follow.
    The rank is cut from the second period on.
    """
    half, ranks = len(grads) // 2, []

    def full(W: np.ndarray, steps: int) -> np.ndarray:
        for _ in range(steps):
            W = W - eta * mean_of([g(W) for g in grads])
        return W

    W = full(W, warm)
    for period in range(periods):
        A, B = balanced_factors(W)
        r = cut(np.linalg.svd(W, compute_uv=False), cutoff) if period else len(B)
        ranks.append(r)
        A, B = A[:, :r], B[:r]
        mine, theirs = A, B
        for _ in range(P - D):
            mine = mine - eta * mean_of([g(mine @ B) for g in grads[:half]]) @ B.T
            theirs = theirs - eta * A.T @ mean_of([g(A @ theirs) for g in grads[half:]])
        others = len(grads) - half
        W = full(synchronised(mode, [mine] * half + [A] * others, [B] * half + [theirs] * others, half), D)
    return W, ranks


def memory(n: int) -> Found:
    """acco.10: the buffers of one worker, allocated; the shard is the n-th part of the parameters."""
    d = 64 * n
    whole = {"parameters": 2, "gradients": 2, "communication buffer": 2}
    shard = {"parameters": 4, "gradients": 4, "two moments": 8, "trial step: parameters and two moments": 12}
    held = sum(np.zeros(d * b, np.uint8).nbytes for b in whole.values())
    held += sum(np.zeros(d // n * b, np.uint8).nbytes for b in shard.values())
    return Found(
        held / d, held / d, float(function(MEMORY, "n")(Fraction(n))), "==", message=f"{held / d:.6g} bytes a parameter"
    )


def link(bandwidth: float, power: float, gain: float, noise: float) -> float:
    """adaptive_dfl.2: bits per second of a link (the capacity of its band)."""
    if min(bandwidth, power, gain, noise) <= 0:
        raise UsageError("bandwidth, power, gain and noise of a link must be positive.")
    return bandwidth * math.log2(1 + power * gain / (noise * bandwidth))


def copo(Y: np.ndarray, K: int, rounds: int = 10, seed: int = 0) -> np.ndarray:
    """Labels (n,) by k-means on the embedding, then reassignment by projected covariances, without log-determinants."""
    u = embed(Y, K)
    labels = KMeans(K, n_init=10, random_state=seed).fit_predict(u)
    for _ in range(rounds):
        labels = distances(u, labels, K).argmin(axis=1)
    return labels


def distances(u: np.ndarray, labels: np.ndarray, K: int) -> np.ndarray:
    """Step 3: ``(u_i - c_a)' S_a^{-1} (u_i - c_a)`` for every point and cluster, ``(n, K)``.

    Errors: UsageError where a cluster has too few points for an invertible covariance.
    """
    out = np.empty((len(u), K))
    for a in range(K):
        own = u[labels == a]
        if len(own) <= u.shape[1]:
            raise UsageError(f"cluster {a} has {len(own)} points, too few for a covariance in {u.shape[1]} dimensions.")
        off = u - own.mean(axis=0)
        covariance = np.cov(own, rowvar=False, bias=True).reshape(u.shape[1], -1)
        out[:, a] = np.sum(off * np.linalg.solve(covariance, off.T).T, axis=1)
    return out


def embed(Y: np.ndarray, K: int) -> np.ndarray:
    """Step 1: rows of ``U*|Lam|^(1/2)`` from the Gram matrix ``(n, n)`` without its diagonal; Y is (n, p)."""
    if not 1 <= K <= len(Y):
        raise UsageError(f"K must be between 1 and the number of points {len(Y)}, not {K!r}.")
    gram = Y @ Y.T
    np.fill_diagonal(gram, 0.0)
    values, vectors = np.linalg.eigh(gram)
    top = np.argsort(values)[::-1][:K]
    return vectors[:, top] * np.sqrt(np.abs(values[top]))


def outer_step(
    x: np.ndarray, memory: np.ndarray, delta: np.ndarray, lr: float, beta: float
) -> tuple[np.ndarray, np.ndarray]:
    """Outer SGD with Nesterov momentum on one fragment; returns the fragment and its memory."""
    memory = beta * memory + delta
    return x - lr * (delta + beta * memory), memory


def printed_saving() -> Found:
    """Data parallel over this method's average, for 8 sites and the default H = 24, beside 198 / 0.84 as printed."""
    size = T_comp = Fraction(1)
    ours = function(decoupled_diloco.DATA_PARALLEL, "size m T_comp")(size, 8, T_comp)
    ours /= function(decoupled_diloco.AVERAGE, "size H T_comp")(size, 24, T_comp)
    said = Fraction(19800, 84)
    return Found(
        float(ours),
        float(ours),
        float(said),
        "==",
        proves=True,
        message=f"the formulas save {ours}x, printed is {float(said):.4g}x",
    )


def token_weight(tokens: float, steps: int) -> float:
    """``tokens*(tokens/steps)``: at equal steps a learner with twice the batch counts four times."""
    if steps < 1 or tokens <= 0:
        raise UsageError("a weight needs at least one step and a positive number of tokens.")
    return tokens * (tokens / steps)


def best_placement(
    ops: Sequence[Op], sizes: Mapping[str, Any], time: deepcompile.Time, device_bytes: Any
) -> tuple[Any, list[Op]]:
    """The least makespan over all earlier places of single gathers in their order,
    within the limit of pass B (at most 8 gathers).
    """
    where = [i for i, op in enumerate(ops) if op.kind == "gather"]
    if len(where) > MOST_PLACED:
        raise UsageError(f"all placements are tried for at most {MOST_PLACED} gathers, not {len(where)}.")
    deepcompile.require_one_gather(ops)
    limit, others = (
        (1 - deepcompile.MARGIN) * positive(device_bytes, "device_bytes"),
        [op for op in ops if op.kind != "gather"],
    )
    own = [i - k for k, i in enumerate(where)]  # how many other operators come before a gather
    best: tuple[Any, list[Op]] | None = None
    for places in itertools.product(*(range(last + 1) for last in own)):
        if list(places) == sorted(places):
            made: list[Op] = []
            for j in range(len(others) + 1):
                made += [ops[i] for i, p in zip(where, places, strict=True) if p == j] + others[j : j + 1]
            done = deepcompile.play(made, sizes, time)
            if (best is None or done.makespan < best[0]) and (places == tuple(own) or max(done.memory) <= limit):
                best = done.makespan, made
    assert best is not None  # the places as they are belong to the choices
    return best


def list_schedule(tasks: Mapping[str, tuple[Iterable[str], Iterable[str], Any]], sizes: Mapping[str, Any]) -> list[Op]:
    """Pass A: gathers in the order that frees their parameters soonest.

    Parameters
    ----------
    tasks : per computation (computations before it, parameters, seconds), in a topological order.
    """
    before = {k: tuple(v[0]) for k, v in tasks.items()}
    uses = {k: tuple(v[1]) for k, v in tasks.items()}
    done: set[str] = set()
    gathered: set[str] = set()
    freed: set[str] = set()
    ops: list[Op] = []

    def needed(p: str) -> list[str]:
        """Computations that are left until p can be released, in order."""
        wanted, stack = set(), [k for k in tasks if p in uses[k]]
        while stack:
            k = stack.pop()
            if k not in done and k not in wanted:
                wanted.add(k)
                stack.extend(before[k])
        return [k for k in tasks if k in wanted]

    def run(names: Iterable[str]) -> None:
        for k in names:
            if k not in done:
                ops.append(Op("compute", uses[k], tasks[k][2]))
                done.add(k)
                over = tuple(p for p in sorted(gathered - freed) if all(j in done for j in tasks if p in uses[j]))
                if over:
                    ops.append(Op("release", over))
                    freed.update(over)

    def ready() -> list[str]:
        return [k for k in tasks if k not in done and set(before[k]) <= done and set(uses[k]) <= gathered]

    while left := [p for p in sizes if p not in gathered and any(p in u for u in uses.values())]:
        costs = {}
        for p in left:
            chain = needed(p)
            others = {q for k in chain for q in uses[k]} - gathered - {p}
            costs[p] = (sum(sizes[q] for q in others), len(others), sum(tasks[k][2] for k in chain))
        chosen = min(left, key=lambda p: costs[p])
        ops.append(Op("gather", (chosen,)))
        gathered.add(chosen)
        if not costs[chosen][0]:
            run(needed(chosen))
        else:
            while names := ready():  # nothing else is waited for
                run(names[:1])
    while names := ready():
        run(names[:1])
    return ops


def offload(peaks: Sequence[Any], states: Sequence[Any], device_bytes: Any) -> list[int]:
    """Pass D, forward: how many optimizer states have been offloaded when each operator starts (in their order)."""
    limit = (1 - deepcompile.MARGIN) * positive(device_bytes, "device_bytes")
    gone, counts = 0, []
    for peak in peaks:
        while gone < len(states) and limit - peak - sum(states[gone:]) < 0:
            gone += 1
        counts.append(gone)
    return counts


def reload(peaks: Sequence[Any], states: Sequence[Any], device_bytes: Any) -> list[int]:
    """Pass D, backward: how many states have been reloaded after each operator, given the peaks of those after it;
    the rest at the end.
    """
    limit = (1 - deepcompile.MARGIN) * positive(device_bytes, "device_bytes")
    back, counts = 0, []
    for i in range(len(peaks)):
        later = max(peaks[i + 1 :], default=0)
        while back < len(states) and limit > later + sum(states[: back + 1]):
            back += 1
        counts.append(back)
    return counts


def code_density(epoch: int, rho: float, epochs: int) -> float:
    """The released warm-up: density at an epoch, ``max(c**(e+1), rho)`` with ``c = rho**(1/(E+1))``."""
    return max(rho ** ((epoch + 1) / (epochs + 1)), rho)


def local_clip(threshold: float, n: int) -> float:
    """The local clipping threshold ``n**(-1/2)*threshold`` of a SUM over n workers; for a mean it is larger by n."""
    return threshold / n**0.5


def paper_density(epoch: int) -> float:
    """The paper's warm-up: 25 %, 6.25 %, ..., and 0.1 % from the fifth epoch on."""
    return 1 - PAPER_WARM_UP[min(epoch, len(PAPER_WARM_UP) - 1)]


def bytes_of(seed: int, width: int) -> Found:
    """het.10: the released messages as arrays of their types, for a random batch of keys under the released rules."""
    rng = np.random.default_rng([seed, 10])
    keys = np.unique(rng.integers(0, 40, 25))
    pulled, pushed = keys[rng.random(len(keys)) < 0.4], keys[rng.random(len(keys)) < 0.3]
    request = np.zeros(len(keys), [("key", "i8"), ("version", "i8")])
    row = [("key", "i8"), ("version", "i8"), ("values", "f4", (width,))]
    total = request.nbytes + np.zeros(len(pulled), row).nbytes + np.zeros(len(pushed), row).nbytes
    said = function(BYTES, "u p q d")(len(keys), len(pulled), len(pushed), width)
    return Found(total, total, float(said), "==", proves=True, message=f"{total} bytes for {len(keys)} keys")


def fresh_at_zero(n: int) -> Found:
    """At s = 0 a read that passes the test has nothing of its own pending, so every write forces a fetch."""
    wrong = cases = 0

    def look(state: het.State, seen: int | None) -> None:
        nonlocal wrong, cases
        if seen is not None:
            cases += 1
            wrong += state[2][0] != 0

    het.explore(n, 0, False, look)
    return Found.count(wrong, cases, proves=True)


def adaptive(H: int, start: float, now: float) -> int:
    """The period ``ceil((F(x_0)/F(x))^(1/3)*H)`` of ADA-LUPA (that it is rounded upwards is our reading)."""
    if not (start > 0 and now > 0):
        raise UsageError(f"the adaptive period needs positive losses, not {start!r} and {now!r}.")
    return math.ceil((start / now) ** (1 / 3) * H * (1 - 1e-12))  # a cube root of a cube is whole up to rounding


def run(problem: Any, gamma: float, H: int, R: int, seed: int = 0) -> tuple[list[int], np.ndarray]:
    """R rounds of ADA-LUPA from 0: ``(periods, models after every round)``; the losses are values of f."""
    x, periods, models = np.zeros(problem.d), [], []
    start = problem.value(x)
    for i in range(R):
        periods.append(adaptive(H, start, problem.value(x)))
        given = {"gamma": gamma, "H": periods[-1]}
        x = simulate(
            _BuiltIn("local_sgd"), problem, given, steps=periods[-1], seed=seed + i, x0=x, engine="numpy"
        ).final["x"][0][0]
        models.append(x)
    return periods, np.array(models)


def schedule(periods: Sequence[int]) -> list[int]:
    """The hyper-parameter H of ``local_sgd``, step by step, with which it averages at the ends of these periods alone.

    A step averages where H divides t + 1: H is t + 1 there and t + 2 elsewhere (so the rounds of the
    history mean nothing).
    """
    ends = set(itertools.accumulate(periods))
    return [t if t in ends else t + 1 for t in range(1, sum(periods) + 1)]


def sampled_run(graph: str, share: float, gamma: float, steps: int, seed: int, trial: int) -> list[float]:
    """``||grad f(mean x_k)||^2`` of one run of ``gossip_sgd`` with a mixing matrix drawn anew in
    every step by the shared generator.
    """
    Ls, p = matcha.decomposed(graph), matcha.activation(graph, share)
    alpha = best_alpha(Ls, p)[0]

    class Sampled(arrays.ArrayWorld):
        def gossip(self, v: np.ndarray) -> np.ndarray:
            on = self.shared.random(len(Ls)) < p
            return v - alpha * sum(b * L for b, L in zip(on, Ls, strict=True)) @ v

    problem = matcha.noisy_quadratic(seed)
    plan = make_plan(_BuiltIn("gossip_sgd"), problem, {"gamma": gamma}, steps, topology=graph)
    world, state, found = world_of(plan, (seed, trial)), state_of(plan, plan.start()), []
    world.__class__ = Sampled
    for t in range(steps):
        found.append(float(np.sum(problem.grads(state.x.mean(axis=0)).mean(axis=0) ** 2)))
        state = plan.method.step(state, world, plan.hyper(t), t)
    return found


def curve(samples: Mapping[int, Any], most: int | None = None) -> list[float]:
    """A GPU's curve from measured (batch, seconds), by monotone cubic interpolation;
    a cubic spline may fall between rising samples.

    Parameters
    ----------
    most : the largest micro-batch that fits; by default the largest measured one.  Nothing is extrapolated.
    """
    at = sorted(samples)
    last = at[-1] if most is None and at else most
    if len(at) < 2 or at[0] != 1 or last is None or not 1 <= last <= at[-1]:
        raise UsageError(
            "a curve needs at least two samples, the first at batch 1 and the last at or beyond the largest batch."
        )
    for b in at:
        positive(samples[b], "a time")
    return [float(t) for t in PchipInterpolator(at, [float(samples[b]) for b in at])(range(1, last + 1))]


def independent(curves: Sequence[poplar.Curve], gbs: int, per_iteration: Any = 0) -> poplar.Plan:
    """The best plan of ZeRO-0/1, where each GPU accumulates by itself:
    samples per GPU, exact by dynamic programming.
    """
    poplar.require_batches(curves, gbs, per_iteration)
    costs = [_alone(curve, gbs) for curve in curves]
    best: dict[int, tuple[Any, tuple[int, ...]]] = {0: (0, ())}
    for cost in costs:
        joined: dict[int, tuple[Any, tuple[int, ...]]] = {}
        for done, (seconds, batches) in best.items():
            for more in range(gbs - done + 1):
                made = (max(seconds, cost[more]), (*batches, more))
                if done + more not in joined or made[0] < joined[done + more][0]:
                    joined[done + more] = made
        best = joined
    seconds, batches = best[gbs]
    return poplar.Plan(seconds + per_iteration, 1, batches)


def _alone(curve: poplar.Curve, most: int) -> list[Any]:
    """Least seconds of 0, 1, ... samples on one GPU, split into micro-batches."""
    cost: list[Any] = [0]
    for B in range(1, most + 1):
        cost.append(min(cost[B - b] + t for b, t in enumerate(curve, 1) if b <= B))
    return cost


def baseline(name: str, jobs: Sequence[Job], cluster: Cluster, seed: int = 0) -> Schedule:
    """Place jobs by "first_fit" (the lowest GPUs that are free earliest), "list" (least loaded GPUs,
    jobs as given) or "random".
    """
    rng = np.random.default_rng([seed, len(jobs)])
    loads: list[Any] = [0 for _ in cluster.home]
    pick: dict[str, Callable[[Job], list[int]]] = {
        "first_fit": lambda job: sorted(range(len(loads)), key=lambda g: (loads[g] > sorted(loads)[job.G - 1], g)),
        "list": lambda job: sorted(range(len(loads)), key=lambda g: (loads[g], g)),
        "random": lambda job: rng.permutation(len(loads)).tolist(),
    }
    chooser = choose(name, pick, "baseline")
    placed = []
    for j, job in enumerate(jobs):
        fewest_servers(job, cluster)
        gpus = tuple(sorted(chooser(job)[: job.G]))
        for g in gpus:
            loads[g] += estimate(job, cluster)
        placed.append((j, gpus))
    return Schedule(play(jobs, cluster, placed)[0], tuple(placed), tuple(loads))


def heard() -> Found:
    """rar_scheduling.8 and .10, as used by the iteration time: k = xi1*p, and xi2 per server."""
    cluster = Cluster((1,) * 8, b_e=Fraction(4), xi1=Fraction(1, 2), xi2=Fraction(1, 8))
    wrong = sum(bandwidth(cluster, 2, p) != Fraction(4) / (Fraction(1, 2) * p) for p in range(2, 7))
    slots = [iteration_slots(Job(1, 1), cluster, used, 0) for used in (1, 2, 5)]
    wrong += [s - 1 for s in slots] != [Fraction(1, 8), Fraction(2, 8), Fraction(5, 8)]
    return Found.count(wrong, 6)


def saves_bytes(d: int, k: int, n: int, value_bytes: int = 4, index_bytes: int = 4) -> bool:
    """Whether top-k sends fewer bytes: ``k/d < 2*value_bytes/(n*(value_bytes + index_bytes))`` for
    n >= 2 (topk_empirical.4).
    """
    topk_empirical.require_sizes(d, k, n, 1)
    return n > 1 and k * n * (value_bytes + index_bytes) < 2 * value_bytes * d


def choice(M: Any, n: int, d: Any, b: Any, gamma: Callable[[int], Any] | None = None, lat: Any = 0) -> str:
    """Which of "bp" and "hc" the runtime chooses."""
    times = sync_seconds(M, n, d, b, gamma, lat)
    return "bp" if times.bp < times.hc else "hc"


def imbalance(sets: Sequence[Support], owner: Sequence[int]) -> tuple[float, float]:
    """(push, pull) imbalance: the most loaded server over the mean, at worst over the workers (zen.9)."""
    n = len(sets)

    def of(s: Support) -> float:
        return n * max(np.bincount([owner[x] for x in s], minlength=n)) / len(s)

    return max(map(of, sets)), of(union(sets))


def released_sync_steps(T: int, scaler: int, clipper: int, freeze: int) -> list[int]:
    """T_u of the released code: every step up to ``freeze``;
    then the gap doubles every ``scaler`` STEPS, up to ``clipper``.
    """
    steps, gap = [], 1
    for t in range(T):
        if t > freeze and (t - freeze) % scaler == 0:
            gap = min(2 * gap, clipper)
        if t < freeze or t % gap == 0:
            steps.append(t)
    return steps
