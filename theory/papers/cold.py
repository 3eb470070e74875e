"""COLD (arXiv 2105.06697).  We reconstruct it as NIDS with innovation compression.
We write gamma for a, eta for c and c for xi.
"""

import itertools
import math
import warnings
from fractions import Fraction
from functools import lru_cache
from typing import Any

from verify_rates._support.lazy_imports import later
from verify_rates.theory._experiment import (
    BANDWIDTH,
    DISTANCE,
    Asked,
    Contender,
    PaperExperiment,
    Race,
    Varied,
)
from verify_rates.theory.claims import UNIT_CONVEX, Bounded, Claim, Optimiser, Paper, claim, product
from verify_rates.theory.sources import Reading, Source

with later():
    import cvxpy as cp
    import numpy as np

    from verify_rates.problems import get_problem
    from verify_rates.solvers._engine import arrays
    from verify_rates.solvers._engine.arrays import state_of, world_of
    from verify_rates.solvers._engine.run import make_plan, simulate
    from verify_rates.solvers.topologies import get_topology
    from verify_rates.theory._notation.numbers import exact, number
    from verify_rates.theory._quadratic.transfer import quadratic
    from verify_rates.theory._timeline.traffic import traffic
    from verify_rates.theory.protocols.evidence import Found, relative, trace


PAPER = Paper(
    "Innovation Compression for Communication-Efficient Distributed Optimization With Linear Convergence (COLD)",
    "arXiv 2105.06697",
    rows=("000-9",),
    kind="convergence",
    optimiser=Optimiser(
        "cold",
        {"eta": 0.1},
        compressor="topk:25%",
        topology="ring",
        chosen=("eta", "compressor", "topology"),
        differs="Ours is NIDS with a compressed innovation, a reconstruction without the paper's pseudo-code, so "
        "the estimate may enter elsewhere.",
        bounded=Bounded(
            hyper={"gamma": 1, "eta": 0.05},
            assumptions=UNIT_CONVEX | {"compressor": {"delta": 0.9}, "mixing": 0.5},
            variant="The bound is for a compressor that loses at most a tenth of the squared norm.",
        ),
    ),
)
SUMMARY = (
    "COLD is a gossip method for compressed messages. A node compresses only the difference between its new vector "
    "and what its neighbours already know, and this difference shrinks as the method converges."
)
_ON_A_RING: Asked = {"problem": "logistic(lam=0.01, shards=label)", **DISTANCE, "workers": 8, "topology": "ring"}
_WEIGHTS = "eta=[0.05, 0.1, 0.2, 0.5, 1]"
_COLD = Contender("COLD", f"cold({_WEIGHTS}, compressor=topk:25%)")
_NO_BATCH = "The gradients are exact, so there is no batch to choose."
EXPERIMENT = PaperExperiment(
    headline=(
        "Gossip that compresses only the innovation converges linearly on strongly convex problems, and needs fewer "
        "bits than uncompressed gossip."
    ),
    needs="exact gradients, a high accuracy and a narrow link",
    own_task="a strongly convex problem",
    races=(
        Race(
            "logistic regression with exact gradients",
            {**_ON_A_RING, "target": 1e-6},
            BANDWIDTH,
            method=_COLD,
            baseline=Contender("NIDS", "nids"),
            switched_off=Contender("COLD without compression", f"cold({_WEIGHTS}, compressor=identity)"),
            why_one_batch=_NO_BATCH,
        ),
        Race(
            "the same task, against compressed gossip",
            {**_ON_A_RING, "target": "{target}", "bandwidth": "100Mbit/s"},
            Varied("target", (1e-2, 1e-3, 1e-4), at=1e-4, label="accuracy"),
            method=_COLD,
            baseline=Contender("CHOCO-SGD", f"choco_sgd({_WEIGHTS}, compressor=topk:25%)"),
            why_one_batch=_NO_BATCH,
        ),
    ),
    setting=(
        "Eight nodes on a ring hold data that are sorted by label, and every method gossips on this ring. We lack the "
        "paper's experiments, so the baselines are our choice. NIDS is the uncompressed method on which our "
        "reconstruction builds, and CHOCO-SGD compresses alike but has no dual variable. COLD and CHOCO-SGD tune the "
        "weight of a mixing over the same list. The error is that of the nodes' mean, so single nodes may be further "
        "from the minimiser."
    ),
    hindsight=(
        "We kept a quarter of the entries after runs with a tenth had diverged on another data set. We added the "
        "weight 1 to the list after both baselines with such a weight had chosen its end."
    ),
    finding=(
        "The effect appears. As the accuracy tightens, COLD keeps a long step, while CHOCO-SGD must shorten its step "
        "and falls far behind. The gain over uncompressed gossip is modest: with its indices, a message is still "
        "almost half as long as a whole vector, and COLD needs more steps. Most of that gain vanishes if the "
        "uncompressed method may tune the weight of its mixing too."
    ),
    not_drawn="the abstract promises a linear rate, and we lack its factor and its step size",
)

RATES = ({"rate": (1, 2), "eps": (1, 2)}, {"rate": (1, 3), "eps": (1, 2)}, {"rate": (9, 10), "eps": (1, 1000)})

TENTHS = [(k, 10) for k in range(1, 10)]
STEPS = 80
ROUNDS = 300
SIZE = dict(n=8, d=20)  # the ring and the dimension of the paper's file
HALF = Fraction(1, 2)  # largest error of the one-bit quantiser on [-1, 1]
NO_OVERLOAD = "(c - 1/2)*s"  # cold.3: the largest move of y in a step.  The scale s shrinks by the factor c.
TOP_K = "k*(32 + ceiling(log(d)/log(2)))"  # cold.5
TOTAL = "log(1/eps)/log(1/rho)"
MARGIN = 1e-9  # the margin of a normalised LMI; far above the rounding of 5 x 5 matrices with entries of order 1
BISECTED = 1e-4  # width at which the bisection of the LMI rate stops; its upper end is the rate
SMALLEST = 1e-16  # V relative to its start; below this, x - x* is only rounding error
FOLLOWED = 40  # steps of a random start
EIGEN_RTOL = 1e-7  # a double eigenvalue moves by the root of the rounding, about 2e-8
MACHINE = 1e-24  # for squared distances, so 1e-12 for distances; x* is known to about 1e-14
LONG = 300.0  # steps of a reference run times eta
SPECTRUM_DIGITS = 12  # eigenvalues of W are equal if this many digits agree


@claim(
    "cold.2",
    "Without compression and at eta = 1/2 the models follow NIDS: "
    "x_(t+2) = (I+W)/2*(2*x_(t+1) - x_t - gamma*(g_(t+1) - g_t)).",
    method="cold",
    grid=product(problem=("quadratic", "nonconvex_logistic"), topology=("ring", "star(mixing=best)"), gamma=(0.3, 1.0)),
    domain={"gamma": (0.01, 1.0)},
)
def nids_recurrence(problem: str, topology: str, gamma: float) -> Found:
    """Compare a run without compression at eta = 1/2 with the recurrence of NIDS and with a run of ``nids``."""
    made, states, gradients = trace(
        "cold", problem, {"gamma": gamma, "eta": 0.5}, STEPS, compressor="identity", topology=topology
    )
    _, plain, _ = trace("nids", problem, {"gamma": gamma}, STEPS, topology=topology)
    W, x, g = get_topology(topology, made.n).W, [s.x for s in states], [seen[0] for seen in gradients]
    half = (np.eye(made.n) + W) / 2
    off = [x[t + 2] - half @ (2 * x[t + 1] - x[t] - gamma * (g[t + 1] - g[t])) for t in range(STEPS - 1)]
    off += [a - b.x for a, b in zip(x, plain, strict=True)]
    return Found.identity(relative(off, x))


# --- cold.3: the one-bit quantiser with a shrinking scale -------------------------------------------------------------


def one_bit(u: Any) -> Any:
    """+1/2 where u >= 0, else -1/2."""
    return HALF if u >= 0 else -HALF


@claim(
    "cold.3",
    "Take one-bit Dyna-COLD with xi > 1/2. Once |y-v| <= s holds, "
    "it stays true if y moves by at most (xi-1/2)*s per step. Larger moves do not keep it true.",
    method="cold",
    kind="property",
    grid=product(xi=((51, 100), (3, 4), (99, 100), (199, 200))),
    domain={"xi": [(k, 200) for k in range(101, 301)]},
)
def no_overload(xi: tuple[int, int]) -> Found:
    """Follow one entry u = (y-v)/s in fractions.  It must stay in [-1, 1] if y moves by at most (xi-1/2)s.

    The next u is ``(u - C(u) + move)/xi``.  This is piecewise linear in (u, move),
    so it is enough to test the vertices.
    The left limit at 0 is a vertex too.  ``beyond`` is a move that is larger by a millionth.
    It takes u out of [-1, 1].
    """
    factor = Fraction(*xi)
    most = exact(NO_OVERLOAD, {"c": factor, "s": 1})
    pieces = [(Fraction(1), HALF), (Fraction(0), HALF), (Fraction(0), -HALF), (Fraction(-1), -HALF)]
    reached = max(abs((u - sent + sign * most) / factor) for u, sent in pieces for sign in (1, -1))
    beyond = max(
        abs((u - sent + sign * (most + Fraction(1, 10**6))) / factor) for u, sent in pieces for sign in (1, -1)
    )
    wrong = (reached != 1) + (beyond <= 1) + any(one_bit(u) not in (HALF, -HALF) for u, _ in pieces)
    return Found.count(wrong, 3, proves=True)


def dynamic_run(
    eta: float, xi: float, scale: float, steps: int, seed: int
) -> tuple[Any, list[Any], list[float], list[float]]:
    """``(problem, states, max|u| of every step, max|y_{k+1} - y_k|/s_k)`` of Dyna-COLD with one bit on a ring."""

    class OneBit(arrays.ArrayWorld):
        def compress(self, v):
            inputs.append(v)
            return np.where(v >= 0, 0.5, -0.5)

    problem = get_problem("quadratic", **SIZE, L=1.0, mu=0.1, common=False, zeta2_star=1.0, seed=seed)
    hyper = {"gamma": 1.0, "eta": eta, "s": [scale * xi**t for t in range(steps)]}
    plan = make_plan("cold", problem, hyper, steps, compressor="identity", topology="ring")
    world = world_of(plan, (seed, 0))
    inputs: list[np.ndarray] = []
    world.__class__ = OneBit
    states, ys = [state_of(plan, plan.start())], []
    for t in range(steps):
        world.t = t
        states.append(plan.method.step(states[-1], world, plan.hyper(t), t))
        ys.append(states[-2].v + plan.hyper(t)._asdict()["s"] * inputs[-1])
    moves = [float(np.max(np.abs(b - a))) / (scale * xi**t) for t, (a, b) in enumerate(itertools.pairwise(ys))]
    return problem, states, [float(np.max(np.abs(u))) for u in inputs], moves


@claim(
    "cold.3.runs",
    "On our ring of quadratics, one-bit Dyna-COLD stays within 10*s_0*xi^t of x* at the end, for (eta, xi) ="
    " (0.05, 0.995), (0.1, 0.99), (0.2, 0.98) and (0.4, 0.98).",
    method="cold",
    kind="property",
    grid=(
        *product(eta=0.05, xi=0.995, scale=5, seed=(0, 1), overload=False),
        *product(eta=0.1, xi=0.99, scale=5, seed=(0, 1), overload=False),
        *product(eta=(0.2, 0.4), xi=0.98, scale=(1, 5), seed=0, overload=True),
    ),
    domain={"seed": (0, 1000000)},
)
def dynamic_rate(eta: float, xi: float, scale: float, seed: int, overload: bool) -> Found:
    """Run the method.  The distance to x* must fall like the scale, and u must stay in [-1,
    1] where the claim says so.
    """
    steps = math.ceil(math.log(1e-7) / math.log(xi))
    problem, states, inputs, moves = dynamic_run(eta, xi, scale, steps, seed)
    away = float(np.max(np.abs(states[-1].x - problem.constants.x_star))) / (scale * xi**steps)
    wrong = (away > 10) + (not overload and max(inputs) > 1)
    meets = [u <= 1 and move <= xi - 0.5 for u, move in zip(inputs, moves, strict=False)]
    wrong += sum(met and later > 1 for met, later in zip(meets, inputs[1:], strict=False))
    message = (
        f"max|u| = {max(inputs):.3g}, last distance over scale {away:.3g}, "
        f"condition met in {sum(meets)} of {len(meets)} steps"
    )
    return Found.exact(wrong, 0.0, message=message)


# --- cold.4: rates ----------------------------------------------------------------------------------------------------


@lru_cache(maxsize=32)
def _quadratic(n: int, d: int, common: bool, seed: int) -> Any:
    return get_problem("quadratic", n=n, d=d, L=1.0, mu=0.2, common=common, zeta2_star=1.0, seed=seed)


class Affine:
    """One step of ``cold`` on quadratics as ``z -> A z + b`` on z = (x, v, e) with mean e = 0.
    ``compress`` is any linear map.
    """

    def __init__(self, problem: Any, topology: str, gamma: float, eta: float) -> None:
        class Linear(arrays.ArrayWorld):
            def compress(self, v):
                return v * affine.mask

        affine, self.problem = self, problem
        self.mask: Any = 1.0
        self.plan = make_plan(
            "cold", problem, {"gamma": gamma, "eta": eta}, 1, compressor="identity", topology=topology
        )
        self.world = world_of(self.plan, (0, 0))
        self.world.__class__ = Linear
        n, d = problem.n, problem.d
        centred = np.kron(np.linalg.svd(np.eye(n) - 1.0 / n)[0][:, : n - 1], np.eye(d))
        self.basis = np.block(
            [[np.eye(2 * n * d), np.zeros((2 * n * d, n * d - d))], [np.zeros((n * d, 2 * n * d)), centred]]
        )

    def step(self, z: np.ndarray) -> np.ndarray:
        """The step function itself."""
        state = self.plan.method.state(*(self.basis @ z).reshape(3, self.problem.n, self.problem.d))
        made = self.plan.method.step(state, self.world, self.plan.hyper(0), 0)
        return self.basis.T @ np.concatenate([np.ravel(v) for v in made])

    def matrices(self) -> tuple[np.ndarray, np.ndarray]:
        size = self.basis.shape[1]
        b = self.step(np.zeros(size))
        return np.stack([self.step(row) - b for row in np.eye(size)], axis=1), b


@claim(
    "cold.4.spectral",
    "On quadratics without compression the rate is the spectral radius of the matrix of (x, e).",
    method="cold",
    grid=product(common=(True, False), gamma=(0.5, 1.0), eta=(0.05, 0.5), topology=("ring", "complete"), seed=0),
    domain={"gamma": (0.05, 1.0), "eta": (0.01, 0.5)},
)
def spectral_rate(common: bool, gamma: float, eta: float, topology: str, seed: int) -> Found:
    """Without compression: the spectral radius of the matrix of (x, v, e) is the rate.

    From a random start, the step function must follow ``z -> A z + b``.
    With a common Hessian, the largest radius of the symbolic modes must equal the radius of A.
    """
    problem = _quadratic(4, 3, common, seed)
    affine = Affine(problem, topology, gamma, eta)
    A, b = affine.matrices()
    fixed, start = np.linalg.solve(np.eye(len(A)) - A, b), np.random.default_rng(seed).normal(size=len(A))
    z, off = fixed + start, []
    for t in range(1, FOLLOWED + 1):
        z = affine.step(z)
        off.append(z - fixed - np.linalg.matrix_power(A, t) @ start)
    residual, rate = relative(off, [fixed, start]), float(np.max(np.abs(np.linalg.eigvals(A))))
    if common:
        reading = quadratic("cold", {"gamma": gamma, "eta": eta})
        spectrum, W = problem.modes(np.zeros(problem.d))[0], get_topology(topology, problem.n)
        dev = [reading.spectral_radius(float(lam), "dev", lam_W=float(w)) for lam in spectrum for w in W.spectrum[:-1]]
        modes = max([*dev, *(abs(1 - gamma * float(lam)) for lam in spectrum)])  # on the mean e is 0
        residual = max(residual, abs(modes - rate))
    return Found.exact(residual, EIGEN_RTOL, message=f"rate {rate:.8f}, residual {residual:.1e}")


@claim(
    "cold.4.moments",
    "With rand-k, E||z_t - z*||^2 is the trace of E[A (x) A]^t applied to the start, "
    "where A is the matrix of a step under one draw.",
    method="cold",
    grid=(*product(k=1, gamma=(0.5, 1.0), eta=(0.1, 0.3), seed=(0, 1)), *product(k=2, gamma=0.5, eta=0.3, seed=0)),
    domain={"k": (1, 2), "gamma": (0.05, 1.0), "eta": (0.01, 0.5)},
)
def second_moments(k: int, gamma: float, eta: float, seed: int) -> Found:
    """Compare the second-moment operator with the step function, over all draws of rand-k in four steps."""
    problem = _quadratic(2, 2, False, seed)
    affine = Affine(problem, "complete", gamma, eta)
    masks = [
        np.array(m, float).reshape(2, 2) for m in itertools.product((0, 1), repeat=4) if sum(m[:2]) == sum(m[2:]) == k
    ]
    affine.mask = 1.0
    A, b = affine.matrices()
    fixed = np.linalg.solve(np.eye(len(A)) - A, b)  # the same for every mask, because y = v there and nothing is sent
    start = np.random.default_rng(seed).normal(size=len(A))
    operator = np.zeros((len(A) ** 2, len(A) ** 2))
    for affine.mask in masks:
        made = affine.matrices()[0]
        operator = operator + np.kron(made, made) / len(masks)
    total, depth = 0.0, 4
    for chosen in itertools.product(masks, repeat=depth):
        z = fixed + start
        for affine.mask in chosen:
            z = affine.step(z)
        total += float(np.sum((z - fixed) ** 2)) / len(masks) ** depth
    said = float(np.trace((np.linalg.matrix_power(operator, depth) @ np.kron(start, start)).reshape(len(A), -1)))
    rate = float(np.max(np.abs(np.linalg.eigvals(operator))))
    return Found.identity(abs(said - total) / total, f"squared distances shrink by {rate:.6f} a step")


def lmi_rate(
    spectrum: tuple[float, ...], mu: float, L: float, q: float, gamma: float, eta: float
) -> tuple[float, dict[float, np.ndarray]]:
    """cold.4 with a contractive compressor: ``(rho, P by eigenvalue of W)`` such that
    ``V = sum_w z_w' P_w z_w`` shrinks by rho a step.

    On an eigenvector of W with eigenvalue w, the step is linear in z = (x, v, e),
    the gradient g and the message error r.
    All are measured from the fixed point.
    Two inequalities hold for the sum over the eigenvectors: ``q|y-v|^2 >= |r|^2`` and ``(g - mu x)(L x - g) >= 0``.
    For a given rho, the solver maximises the smallest margin of the matrix inequalities.
    We compute that margin again from the solution, so an inaccurate solution cannot pass.
    """
    rho, margin, taus = cp.Parameter(nonneg=True), cp.Variable(), cp.Variable(2, nonneg=True)
    blocks: dict[float, Any] = {}
    size: Any = 0.0
    constraints: list[Any] = [margin <= 1]
    for w in spectrum:
        to, keep, first, second = _mode(w, mu, L, q, gamma, eta)
        P = cp.Variable((len(keep), len(keep)), symmetric=True)
        blocks[w] = (P, to, keep, first, second)
        size = size + cp.trace(P)
        inequality = to.T @ P @ to - rho * (keep.T @ P @ keep) + taus[0] * first + taus[1] * second
        constraints += [inequality << -margin * np.eye(len(first)), P >> margin * np.eye(len(keep))]
    problem = cp.Problem(cp.Maximize(margin), [*constraints, size == len(spectrum)])

    def margin_at(value: float) -> float:
        rho.value = value
        try:
            with warnings.catch_warnings():
                warnings.simplefilter("ignore")  # an inaccurate solve shows in the margin below
                problem.solve(solver=cp.CLARABEL)
        except cp.SolverError:
            return -math.inf
        weights: Any = taus.value
        if weights is None or min(weights) < 0:
            return -math.inf
        found = []
        for P, to, keep, first, second in blocks.values():
            left = to.T @ P.value @ to - value * keep.T @ P.value @ keep + weights[0] * first + weights[1] * second
            found += [-np.linalg.eigvalsh(left)[-1], np.linalg.eigvalsh(P.value)[0]]
        return float(min(found))

    low, high = (1 - gamma * mu) ** 2, 1.0
    if margin_at(high) <= MARGIN:
        return math.inf, {}
    best = {w: blocks[w][0].value for w in spectrum}
    while high - low > BISECTED:
        middle = (low + high) / 2
        if margin_at(middle) > MARGIN:
            high, best = middle, {w: blocks[w][0].value for w in spectrum}
        else:
            low = middle
    return high, best


def _mode(w: float, mu: float, L: float, q: float, gamma: float, eta: float) -> tuple[np.ndarray, ...]:
    """On one eigenvector: ``(next state, state, multiplier of the message, of the gradient)`` in (x, v, e, g, r);
    no e at w = 1.
    """
    x, v, e, g, r = np.eye(5)
    y = x - gamma * g - e
    p = eta * (1 - w) * (y + r)
    to, keep = np.stack([y - p, y + r, e + p]), np.stack([x, v, e])
    first = q * np.outer(y - v, y - v) - np.outer(r, r)
    second = np.outer(g - mu * x, L * x - g)
    second = (second + second.T) / 2
    if w < 1:
        return to, keep, first, second
    cut = [0, 1, 3, 4]
    return to[:2, cut], keep[:2, cut], first[np.ix_(cut, cut)], second[np.ix_(cut, cut)]


@claim(
    "cold.4",
    "With a contractive compressor, a solution (rho, P) of the matrix inequality gives V = sum_w z_w' P_w z_w"
    " with V_(t+1) <= rho*V_t in every step of a run.",
    method="cold",
    grid=tuple(
        {"k": k, "d": 20, "n": 8, "topology": "ring", "gamma": gamma, "eta": eta, "seed": seed}
        for k, gamma, eta in ((20, 1.0, 0.5), (18, 1.0, 0.5), (15, 1.0, 0.2), (10, 1.0, 0.05), (10, 0.5, 0.02))
        for seed in (0, 1)
    ),
    kind="bound",
    domain={"seed": (0, 1000000), "k": (10, 20), "gamma": (0.3, 1.0), "eta": (0.01, 0.5)},
)
def lyapunov_rate(k: int, d: int, n: int, topology: str, gamma: float, eta: float, seed: int) -> Found:
    """Run with top-k.  Compare the largest one-step ratio of the LMI's Lyapunov function with the LMI's rate."""
    problem, W = _quadratic(n, d, False, seed), get_topology(topology, n)
    rho, P = _lmi(
        tuple(sorted({round(float(w), SPECTRUM_DIGITS) for w in W.spectrum})), 0.2, 1.0, 1 - k / d, gamma, eta
    )
    if not P:
        return Found.exact(math.nan, 1.0, message="the matrix inequality has no solution")
    values, U = np.linalg.eigh(W.W)
    nearest = [min(P, key=lambda w: abs(w - value)) for value in values]
    star = np.broadcast_to(problem.constants.x_star, (n, d))
    rest = np.stack([star, star, -gamma * problem.grads(star)])
    plan = make_plan(
        "cold", problem, {"gamma": gamma, "eta": eta}, ROUNDS, compressor=f"topk(k={k})", topology=topology
    )
    world, state, along = world_of(plan, (seed, 0)), state_of(plan, plan.start()), []
    for t in range(ROUNDS + 1):
        modes = np.einsum("ji,fjd->ifd", U, np.stack(list(state)) - rest)
        along.append(
            sum(float(np.sum(z[: len(P[w])] * (P[w] @ z[: len(P[w])]))) for z, w in zip(modes, nearest, strict=True))
        )
        state = plan.method.step(state, world, plan.hyper(t), t)
    ratios = [b / a for a, b in itertools.pairwise(along) if b > SMALLEST * along[0]]
    measured = max(ratios)
    mean = (along[len(ratios)] / along[0]) ** (1 / len(ratios))
    return Found.exact(measured, rho, message=f"LMI {rho:.6f}, largest ratio {measured:.6f}, mean {mean:.6f}")


@lru_cache(maxsize=32)
def _lmi(*given: Any) -> tuple[float, dict[float, np.ndarray]]:
    return lmi_rate(*given)


@claim(
    "cold.5",
    "An agent sends deg*k*(32 + ceil(log2 d)) bits a step with top-k.",
    method="cold",
    grid=product(d=(20, 128), k=(1, 5), topology=("ring", "star", "matcha8")),
    when=("k <= d",),
    domain={"d": (1, 5000), "k": (1, 5000)},
)
def bits(d: int, k: int, topology: str) -> Found:
    """Count the bits that an agent sends in the step function, and compare with deg times the formula."""
    measured = traffic("cold", d=d, n=8, compressor=f"topk(k={k})", topology=topology).up_per_step
    assert measured is not None
    said = float(get_topology(topology, 8).degrees.mean()) * number(TOP_K, {"k": k, "d": d})
    return Found.exact(measured, said, "==", proves=True, message=f"{measured:.10g} bits")


@claim(
    "cold.5.total",
    "Reaching rate^N <= eps takes log(1/eps)/log(1/rate) messages.",
    grid=tuple({**p, "whole": False} for p in RATES),
    expect="fails",
    domain={"rate": TENTHS, "eps": [*TENTHS, (1, 8), (1, 1000), (729, 1000)]},
)
@claim(
    "cold.5.total.repaired",
    "For 0 < rate < 1 and 0 < eps <= 1, reaching rate^N <= eps takes ceil(log(1/eps)/log(1/rate)) messages.",
    grid=tuple({**p, "whole": True} for p in RATES),
    domain={"rate": TENTHS, "eps": [*TENTHS, (1, 1), (1, 8), (1, 1000), (729, 1000)]},
)
def total_bits(rate: tuple[int, int], eps: tuple[int, int], whole: bool) -> Found:
    """Count the messages until rate^N <= eps in fractions, and compare with the formula.
    ``whole`` rounds the formula up.
    """
    factor, target, count, reached = Fraction(*rate), Fraction(*eps), 0, Fraction(1)
    while reached > target:
        count, reached = count + 1, reached * factor
    said = number(f"ceiling({TOTAL})" if whole else TOTAL, {"eps": target, "rho": factor})
    told = f"the number of messages needed is {count}, the formula says {said:.6g}"
    return Found.exact(count, said, "==", proves=True, message=told)


# --- reference numbers ------------------------------------------------------------------------------------------------


@claim(
    "cold.reference",
    "Top-k on a ring of 8 quadratics with d = 20 and gamma = 1/L converges linearly to machine precision.",
    method="cold",
    kind="table",
    grid=tuple({"k": k, "eta": eta, "seed": 0} for k, eta in ((10, 0.5), (5, 0.3), (2, 0.1), (1, 0.05))),
    source="reference numbers of the paper's file",
    domain={"seed": (0, 1000000)},
)
def reference(k: int, eta: float, seed: int) -> Found:
    """Run top-k on the ring with gamma = 1/L.  The squared distance to x* must shrink in every window,
    down to rounding error.
    """
    problem, steps = _quadratic(*SIZE.values(), False, seed), math.ceil(LONG / eta)
    options: dict[str, Any] = {
        "compressor": f"topk(k={k})",
        "topology": "ring",
        "every": steps // 10,
        "engine": "numpy",
    }
    run = simulate(
        "cold", problem, {"gamma": 1.0, "eta": eta}, steps=steps, measures=("distance", "consensus_error"), **options
    )
    total = run.values["distance"][0] + run.values["consensus_error"][0]
    spread = total / total[0]
    rate = (float(spread[4]) / float(spread[1])) ** (1 / (run.steps[4] - run.steps[1]))
    reached = float(spread[-1])
    return Found.exact(
        reached, MACHINE, message=f"distance^2 falls to {reached:.1e} of its start, by {rate:.4f} a step"
    )


CLAIMS = [
    Claim(
        "cold.1",
        "With contractive compressors the rate is linear, the same as without compression (arXiv version).",
        method="cold",
        not_checkable=(
            "the paper's constants, its step-size condition and its pseudo-code are not available; "
            "cold.4 is our substitute"
        ),
        source=Source("COLD", "abstract", Reading.PAPER),
        printed="linear rate for delta-contracted compressors; (arXiv version) same rate as uncompressed",
    ),
]
