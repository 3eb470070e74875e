"""CoCoA (arXiv 1611.02189).  Our formulas write eps for Theta, c for sigma' and b for sigma_max.

K machines divide the columns of a generalised linear model.  Each takes local coordinate steps on the dual.

Every machine has its own columns, and all share ``v = A a``.  The theorems also cover the lasso and the hinge loss,
so the checks work on these columns.  As in the paper, f is (1/tau)-smooth.
"""

import itertools
import math
from collections.abc import Iterator
from dataclasses import dataclass, replace
from typing import Any

from verify_rates._support.lazy_imports import later
from verify_rates.theory._experiment import (
    DISTANCE,
    LATENCY,
    LOGISTIC,
    Contender,
    PaperExperiment,
    Race,
)
from verify_rates.theory.claims import UNIT_CONVEX, Claim, Optimiser, Paper, claim, product
from verify_rates.theory.protocols._restated_steps import EXACT_COCOA
from verify_rates.theory.protocols._stated_rates import OF_A_RATE, StatedRate

with later():
    import numpy as np

    from verify_rates.problems._columns import Columns, instance
    from verify_rates.theory._notation.numbers import number
    from verify_rates.theory._timeline.line import timeline
    from verify_rates.theory.protocols.evidence import Found


_RIDGE = UNIT_CONVEX | {"mu": 0.01}
_RATE = StatedRate(
    "cocoa",
    {"gamma": 0.5, "H": 10, "ridge": 0.01, "divisor": 1},
    _RIDGE,
    "||x_k - x*||^2",
    constant=1.1,
    offset=340,
    factor=0.9803,
)
_EXACT = StatedRate(EXACT_COCOA, {"gamma": 0.01}, _RIDGE, "||x_k - x*||^2", constant=None, offset=3700, factor=0.9802)
PAPER = Paper(
    "CoCoA: A General Framework for Communication-Efficient Distributed Optimization",
    "arXiv 1611.02189",
    rows=("000-7",),
    kind="convergence",
    optimiser=Optimiser(
        "cocoa",
        {"H": 10, "divisor": 1},
        problem="logistic(lam=0.01)",
        chosen=("H", "problem"),
        differs="The released local solver changes one dual variable at a time, while ours moves all at once and "
        "needs smooth losses.",
        bounded=_RATE.bounded("cocoa.rate"),
    ),
)
SUMMARY = (
    "CoCoA splits a convex problem into one subproblem for each machine. The machines solve theirs roughly and on "
    "their own, and exchange one vector in each round."
)
_COCOA = "cocoa(ridge=0.0002)"
EXPERIMENT = PaperExperiment(
    headline=(
        "Machines that solve local subproblems between two exchanges reach an accuracy sooner than minibatch methods "
        "when communication is slow."
    ),
    needs="a convex problem and a high latency",
    own_task="a convex problem",
    races=(
        Race(
            "logistic regression",
            {"problem": LOGISTIC, **DISTANCE, "workers": 8},
            LATENCY,
            method=Contender("CoCoA+", _COCOA),
            baseline=Contender("Minibatch SGD", "gd"),
            switched_off=Contender("CoCoA+ with one local step", "cocoa(ridge=0.0002, H=1)"),
            others=(Contender("CoCoA with averaging", "cocoa(ridge=0.0002, divisor=8)"),),
        ),
    ),
    setting=(
        "Eight machines share the shuffled samples, and the number of local steps is tuned for each latency. One "
        "local step reads all samples of a machine, and is charged as many batches as that takes. So CoCoA has no "
        "batch to tune. The paper's local solver is coordinate ascent, which usually gains more from a pass over the "
        "data than ours."
    ),
    finding=(
        "The effect appears, but most of the gain at the given batch comes from reading all samples between two "
        "exchanges, which SGD can do too. Against SGD with its best batch, a smaller gain remains. Several local "
        "steps pay only at the highest latency, since each one is a whole pass over the data. There, adding the "
        "machines' updates also beats averaging them."
    ),
    our_bound=Contender("CoCoA+", _COCOA, {"problem": LOGISTIC, **DISTANCE, "workers": 8, "latency": "1ms:1s:4"}),
    not_drawn="we know its rates only from memory",
)

STRONGLY_CONVEX = ("ridge", "elastic_net", "ridge_dual")
PARTS = {
    "contraction": (
        "cocoa.2",
        "the suboptimality shrinks by 1 - gamma*(1-Theta)*s a round, s = mu*tau/(mu*tau + sigma_max*sigma')",
    ),
    "gap": ("cocoa.2.gap", "the gap is at most the suboptimality over gamma*(1-Theta)*s"),
    "rounds": ("cocoa.2.rounds", "after log(h0/eps)/(gamma*(1-Theta)*s) rounds the suboptimality is at most eps"),
}
RUNS = (*product(gamma=1.0, safe=(True, False), H=(0, 4)), *product(gamma=0.5, safe=False, H=(0, 4)))

STRONG = "gamma*(1-eps)*mu*tau/(mu*tau + b*c)"  # cocoa.2, with eps for Theta, b for sigma_max and c for sigma'
ROUNDS = "1/(gamma*(1-eps))*((mu*tau + b*c)/(mu*tau))*log(F0/s)"
SWEEPS = 4000  # the most sweeps of coordinate steps for an exact solution
STILL = 1e-15  # the solution is reached when a sweep changes no entry by more than this, relative to the entries
SHARE_RTOL = 1e-9  # a million times the rounding error 1e-15; for suboptimalities of at least a thousandth of the first
DECREASE = 1e-12  # relative to the objective; a smaller decrease of a subproblem has no measurable Theta
LONGEST = 20_000  # rounds


# --- the method -------------------------------------------------------------------------------------------------------


@dataclass(frozen=True)
class Local:
    """A machine's subproblem ``G_k(d) = w'A_k d + sigma'/(2 tau) ||A_k d||^2 + sum g_i(a_i + d_i)``
    (its constant left out).
    """

    made: Columns
    part: tuple[int, ...]
    a: np.ndarray
    w: np.ndarray
    sp: float

    def value(self, d: np.ndarray) -> float:
        A, columns = self.made.A[:, list(self.part)], list(self.part)
        move = A @ d
        a = self.a[columns] + d
        smooth = float(self.w @ move) + self.sp / (2 * self.made.tau) * float(move @ move)
        return smooth + float(np.sum(self.made.mu * a**2 / 2 + self.made.l1 * np.abs(a) - self.made.c[columns] * a))

    def steps(self, order: Iterator[int]) -> np.ndarray:
        """Exact coordinate steps in the given order (places in the part)."""
        d, move, scale = np.zeros(len(self.part)), np.zeros(len(self.w)), self.sp / self.made.tau
        for j in order:
            i = self.part[j]
            x = self.made.A[:, i]
            slope = float(x @ self.w) + scale * (float(x @ move) - self.made.norms2[i] * d[j])
            new = self.made.entry(i, float(self.a[i]), slope, scale * float(self.made.norms2[i])) - float(self.a[i])
            move, d[j] = move + x * (new - d[j]), new
        return d

    def solved(self) -> np.ndarray:
        """The minimiser, by sweeps until nothing moves."""
        if len(self.part) == 1:
            return self.steps(iter([0]))
        d = np.zeros(len(self.part))
        here = self
        for _ in range(SWEEPS):
            # Continue from the last sweep: shift a by d, and update the slope for this shift.
            step = here.steps(iter(range(len(self.part))))
            d = d + step
            if np.max(np.abs(step)) <= STILL * (1 + np.max(np.abs(d))):
                break
            a = self.a.copy()
            a[list(self.part)] += d
            here = replace(self, a=a, w=self.w + self.sp / self.made.tau * (self.made.A[:, list(self.part)] @ d))
        return d


def rounds(made: Columns, gamma: float, sp: float, H: int = 0) -> Iterator[tuple[np.ndarray, float]]:
    """The points a_0 = 0, a_1, ... and the largest Theta among the machines in the round that led there.

    Each machine takes ``H`` coordinate steps in turn.  H = 0 solves every subproblem exactly (Theta = 0).
    """
    a = np.zeros(made.A.shape[1])
    yield a, 0.0
    while True:
        w, new, worst = made.w(made.A @ a), a.copy(), 0.0
        for part in made.parts:
            local = Local(made, part, a, w, sp)
            if H:
                d, best = local.steps(j % len(part) for j in range(H)), local.solved()
                start, least = local.value(np.zeros(len(part))), local.value(best)
                if start - least > DECREASE * (1 + abs(start)):
                    worst = max(worst, (local.value(d) - least) / (start - least))
            else:
                d = local.solved()
            new[list(part)] += gamma * d
        a = new
        yield a, worst


def optimum(made: Columns) -> tuple[np.ndarray, float]:
    """A minimiser and its value, by coordinate steps on all columns at once."""
    N = made.A.shape[1]
    a = Local(made, tuple(range(N)), np.zeros(N), made.w(np.zeros(len(made.b))), 1.0).solved()
    return a, made.primal(a)


def _sp(made: Columns, gamma: float, safe: bool) -> float:
    return gamma * (len(made.parts) if safe else made.least_sigma())


@claim(
    "cocoa.1",
    "Key lemma: for s in [0, 1] a round lowers O_A by at least gamma*(1-Theta)*(s*gap + mu*s*(1-s)/2*||u-a||^2"
    " - sigma'*s^2/(2*tau)*sum_k ||A_k (u-a)_k||^2), if 0 < gamma <= 1 and sigma' is large enough.",
    grid=tuple(
        {"kind": kind, "K": K, "per": per, **run, "seed": 0, "part": 1.0}
        for kind in (*STRONGLY_CONVEX, "box_lasso", "svm_dual")
        for K, per in ((4, 1), (3, 2))
        for run in RUNS
        if per > 1 or run["H"] == 0
    ),
    source="derived and recalled (CoCoA, Lemma 7)",
    kind="bound",
    domain={"K": (1, 6), "per": (1, 3), "H": (0, 6), "gamma": (0.05, 2.0), "part": (0.1, 3.0)},
    when=("gamma <= 1", "part >= 1"),
)
def lemma(kind: str, K: int, per: int, gamma: float, safe: bool, H: int, seed: int, part: float = 1.0) -> Found:
    """Find how far the lemma's right side exceeds the decrease, relative to the first gap.
    Try all rounds and s in [0, 1].

    ``part`` scales sigma'.  Below 1 it is too small.
    """
    made = instance(kind, K, per, 3, seed)
    sp = part * _sp(made, gamma, safe)
    along = list(itertools.islice(rounds(made, gamma, sp, H), 25))
    scale, worst = made.gap(along[0][0]), -math.inf
    for (a, _), (after, theta) in itertools.pairwise(along):
        u, gap = made.dual_point(made.w(made.A @ a)), made.gap(a)
        moved = sum(float(np.sum((made.A[:, list(p)] @ (u - a)[list(p)]) ** 2)) for p in made.parts)
        for s in np.linspace(0.0, 1.0, 41):
            said = (
                s * gap + made.mu * s * (1 - s) / 2 * float(np.sum((u - a) ** 2)) - sp * s**2 / (2 * made.tau) * moved
            )
            worst = max(worst, gamma * (1 - theta) * said - (made.primal(a) - made.primal(after)))
    return Found.identity(worst / scale, f"largest excess {worst / scale:.2e} of the first gap")


def strongly_convex(
    part: str, kind: str, K: int, per: int, gamma: float, safe: bool, H: int, seed: int, factor: float = 1.0
) -> Found:
    """Compare a run with one ``part`` of the theorem: contraction, gap or rounds.

    Theta is the largest of the run.  "rounds" counts until O_A - O_A* is a thousandth of its start.
    """
    made = instance(kind, K, per, 3, seed)
    sp = factor * _sp(made, gamma, safe)
    _, best = optimum(made)
    along, left = [], []
    for a, theta in itertools.islice(rounds(made, gamma, sp, H), LONGEST):
        along.append((a, theta))
        left.append(made.primal(a) - best)
        if left[-1] <= left[0] / 1000:
            break
    theta, h0 = max(t for _, t in along), left[0]
    # Our letter tau is a whole number, but the paper's is real.  So we pass mu*tau as mu.
    values = {
        "gamma": gamma,
        "eps": theta,
        "mu": made.mu * made.tau,
        "tau": 1,
        "b": made.sigma()[0],
        "c": sp,
        "F0": h0,
        "s": h0 / 1000,
    }
    if part == "rounds":
        said = math.ceil(number(ROUNDS, values))
        return Found.exact(
            len(along) - 1, said, message=f"Theta = {theta:.3g}, {len(along) - 1} rounds, the bound says {said}"
        )
    shrink = number(STRONG, values)
    points = zip(along, left, strict=True)
    shares = (
        [made.gap(a) * shrink / h for (a, _), h in points if h > h0 / 1000]
        if part == "gap"
        else [b / a / (1 - shrink) for a, b in itertools.pairwise(left)]
    )
    return Found.exact(max(shares), 1 + SHARE_RTOL, message=f"Theta = {theta:.3g}, a round may keep {1 - shrink:.6g}")


def _needed(made: Columns, gamma: float, sp: float, eps: float) -> tuple[int, int]:
    """cocoa.3: the smallest whole ``(T0, T)`` for Theta = 0."""
    _, best = optimum(made)
    h0, largest = made.primal(np.zeros(made.A.shape[1])) - best, max(abs(made.low), abs(made.high))
    values = {"b": 4 * largest**2 * made.sigma()[1] * sp / made.tau, "c": gamma, "F0": h0, "eps": eps}
    values["a"] = number(T_START, values)
    values["u"] = math.ceil(number(T_FIRST, values))
    return int(values["u"]), math.ceil(number(T_LAST, values))


T_START = "Max(0, ceiling(log(2*F0/b)/c))"
T_FIRST = "a + 2/c*Max(0, 2*b/eps - 1)"
T_LAST = "u + Max(ceiling(1/c), b/(c*eps))"


@claim(
    "cocoa.3",
    "Let f be quadratic, so that the gap is convex, and let the g_i have support in [-L, L]. With b ="
    " 4*L^2*sigma*sigma'/tau and c = gamma*(1-Theta), take t0 >= log(2*h0/b)/c, T0 >= t0 + 2/c*(2*b/eps - 1) and"
    " T >= T0 + Max(1/c, b/(c*eps)), each step at least 0. Then the gap at the mean of the points T0..T-1 is at"
    " most eps.",
    grid=product(
        kind=("box_lasso", "svm_dual"), K=(2, 5), gamma=(0.5, 1.0), safe=(True, False), share=(1.0, 0.1), seed=(0, 1)
    ),
    source="derived and recalled (CoCoA, Theorem 2)",
    kind="bound",
    domain={"K": (1, 6), "share": (0.1, 3.0), "gamma": (0.2, 2.0)},
    when=("gamma <= 1",),
)
def bounded_support(kind: str, K: int, gamma: float, safe: bool, share: float, seed: int) -> Found:
    """Compare the gap at the average of the points T0..T-1 with eps.

    eps is ``share`` of the first gap.  Each machine has one column, so Theta = 0.
    """
    made = instance(kind, K, 1, 2, seed)
    sp = _sp(made, gamma, safe)
    eps = share * made.gap(np.zeros(K))
    first, last = _needed(made, gamma, sp, eps)
    points = [a for a, _ in itertools.islice(rounds(made, gamma, sp), last)]
    found = made.gap(np.mean(points[first:], axis=0))
    return Found.exact(found, eps, message=f"rounds {first} to {last - 1}")


@claim(
    "cocoa.4",
    "On a quadratic subproblem with n columns, H uniformly drawn coordinate steps have Theta <= (1 - c_loc)^H."
    " Here c_loc is the least eigenvalue of its matrix with unit diagonal, divided by n.",
    grid=product(n=(1, 2, 3), H=(1, 2, 5), seed=(0, 1)),
    kind="bound",
    domain={"n": (1, 10), "H": (0, 20)},
)
def local_accuracy(n: int, H: int, seed: int) -> Found:
    """Compute the exact Theta of H uniform coordinate steps on a quadratic subproblem.

    ``c_loc`` is the least eigenvalue of the matrix with unit diagonal over n.
    """
    X = np.random.default_rng([seed, n]).normal(size=(n + 1, n))
    Q = X.T @ X
    scale = np.sqrt(np.diag(Q))
    c_loc = float(np.linalg.eigvalsh(Q / np.outer(scale, scale))[0]) / n
    steps = [np.eye(n) - np.outer(np.eye(n)[i], Q[i] / Q[i, i]) for i in range(n)]
    M: Any = Q
    for _ in range(H):
        M = sum(P.T @ M @ P for P in steps) / n
    root = np.linalg.cholesky(Q)
    inverse = np.linalg.inv(root)
    theta, bound = float(np.linalg.eigvalsh(inverse @ M @ inverse.T)[-1]), max(0.0, 1 - c_loc) ** H
    return Found.exact(theta, bound, proves=True, message=f"Theta = {theta:.6g}, (1-c_loc)^H = {bound:.6g}")


@claim(
    "cocoa.5",
    "A round takes H*max_k T_k + lat + 32*m/bw: H local steps of the slowest machine, and one all-reduce of m numbers.",
    grid=product(
        machines=((1.0, 1.0), (0.2, 0.5, 0.3)), H=(1, 7), m=(10, 1000), latency=(0.0, 0.1), bandwidth=1e5, R=(1, 12)
    ),
    domain={"H": (1, 12), "m": (1, 10000000), "latency": (0.0, 2.0), "R": (1, 100), "bandwidth": (1.0, 1e9)},
)
def round_time(machines: tuple[float, ...], H: int, m: int, latency: float, bandwidth: float, R: int) -> Found:
    """Compare the time line of H local steps and one all-reduce with ``T_local + T_ar``.  Do the same for R rounds."""
    line = timeline("local_sgd", {"H": H}, compute=list(machines), latency=latency, bandwidth=bandwidth, size=4.0 * m)
    measured = R * line.seconds_per_round
    said = R * (H * max(machines) + latency + 32.0 * m / bandwidth)
    return Found.identity(abs(measured - said) / said, f"{measured:.6g} s in {R} rounds")


@claim(
    "cocoa.4.equality",
    "H coordinate steps have the accuracy Theta = (1 - c_loc)^H, read as an equality.",
    relation="==",
    grid=product(n=2, H=(1, 2), seed=0),
    expect="fails",
    domain={"n": (1, 10), "H": (1, 20)},
)
def local_equality(n: int, H: int, seed: int) -> Found:
    """Ask whether the bound on Theta is an equality."""
    return replace(local_accuracy(n, H, seed), relation="==")


CLAIMS = [
    *(
        Claim(
            claim_id,
            f"Strongly convex g_i, gamma <= 1 and a large enough sigma': {statement}.",
            check=strongly_convex,
            when=("gamma <= 1", "factor >= 1"),
            domain={"K": (1, 6), "per": (1, 3), "gamma": (0.1, 2.0), "factor": (0.1, 3.0), "H": [0, 3, 6]},
            grid=tuple(
                {"part": part, "kind": kind, "K": K, "per": 2, **run, "seed": 0, "factor": 1.0}
                for kind in STRONGLY_CONVEX
                for K in (2, 4)
                for run in RUNS[::2]
            ),
            source="derived and recalled (CoCoA, Theorem 3)",
        )
        for part, (claim_id, statement) in PARTS.items()
    ),
]


@claim(
    "cocoa.rate",
    "Our bound for the step function of CoCoA+, on convex smooth losses with ridge = 0.01. A machine takes H = 10 local"
    f" steps with gamma = 0.5, and x_k is the model after k rounds. {_RATE.text}",
    method="cocoa",
    **OF_A_RATE,
)
def _rate() -> Found:
    """Prove the bound for the step function itself."""
    return _RATE.found()


@claim(
    "cocoa.rate.exact",
    "Our bound for a variant: CoCoA+ with exact local solves, on convex smooth losses with ridge = 0.01. The dual"
    f" variables start at 0, and x_k is the model after k rounds. {_EXACT.text}",
    method="cocoa",
    **OF_A_RATE,
)
def _exact() -> Found:
    """With exact solves, a round is a step of dual ascent whose size is the ridge.  Prove the bound for that step."""
    return _EXACT.found()
