"""Step-ahead error feedback (arXiv 2008.05823); the statements are our own.
In our notation eta is gamma, Delta is F0, P is H.
"""

import itertools
from fractions import Fraction
from typing import Any

from verify_rates._support.lazy_imports import later
from verify_rates.solvers.words import World
from verify_rates.theory._experiment import (
    BANDWIDTH,
    DISTANCE,
    GRADIENT,
    LOGISTIC,
    SIGMOID,
    Asked,
    Contender,
    PaperExperiment,
    Race,
    Varied,
)
from verify_rates.theory.claims import Bounded, Optimiser, Paper, claim, product

with later():
    import numpy as np

    from verify_rates.problems import get_problem
    from verify_rates.solvers._engine.run import simulate
    from verify_rates.solvers.compressors import get_compressor
    from verify_rates.solvers.method import get_method
    from verify_rates.theory._notation.numbers import number
    from verify_rates.theory.protocols._messages import ring_numbers
    from verify_rates.theory.protocols.evidence import Found, relative, trace


PAPER = Paper(
    "Step-Ahead Error Feedback for Distributed Training with Compressed Gradient (SAEF)",
    "arXiv 2008.05823",
    rows=("002-13",),
    kind="convergence (compression)",
    optimiser=Optimiser(
        "saef",
        {"P": 20, "beta": 0.9, "wd": 0.0001},
        compressor="topk:5%",
        bounded=Bounded(
            theorem="saef.nonconvex",
            variant="The bound is for SAEF without momentum, weight decay and the averaging of residuals.",
        ),
    ),
)
SUMMARY = (
    "With error feedback, the model lags behind by what has not been sent yet. In SAEF a worker first applies its own "
    "unsent error, and takes the gradient at that point."
)


def _race(task: str, asked: Asked, varied: Varied, share: str) -> Race:
    """All contenders have the same momentum, and compress alike in both directions."""
    alike = f"beta=0.9, compressor=topk:{share}"
    return Race(
        task,
        asked,
        varied,
        method=Contender("SAEF", f"saef(P=20, {alike})"),
        baseline=Contender("Error feedback", f"saef(alpha=0, P=0, {alike})"),
        switched_off=Contender("SAEF without the step ahead", f"saef(alpha=0, P=20, {alike})"),
        others=(Contender("SAEF without error averaging", f"saef(P=0, {alike})"),),
        batches=(1, 4, 16),
    )


EXPERIMENT = PaperExperiment(
    headline=(
        "Taking the gradient one step ahead, with an occasional average of the errors, trains faster than plain error "
        "feedback."
    ),
    needs="a neural network and strong compression",
    races=(
        _race("the small language model", {"problem": "language(batch=32)"}, BANDWIDTH, "5%"),
        _race(
            "logistic regression",
            {"problem": LOGISTIC, **DISTANCE, "workers": 8, "bandwidth": "100Mbit/s"},
            Varied("share", ("20%", "5%", "1%"), at="5%", label="compression ratio"),
            "{share}",
        ),
    ),
    setting=(
        "The momentum of 0.9, the share of 5 % and the average of the errors in every 20th step come from the paper's "
        "code. That average sends whole vectors, and is paid for. The baseline compresses its downloads too, so no "
        "gain comes from that. It sends the same share, while the paper's code gives it 10 %. Weight decay is left "
        "out, because it would move the minimiser."
    ),
    hindsight=(
        "We chose this baseline and added the language model after runs on logistic regression. There SAEF had beaten "
        "error feedback with uncompressed downloads, but had lost against this baseline."
    ),
    finding="The effect appears in the steps on the language model: the step ahead allows a longer step size and saves "
    "about a quarter of them, and more at a large batch. Only at that batch is the saving beyond the seeds' intervals. "
    "The average of the errors saves few there, and on a narrow link its whole vectors use up the gain. On logistic "
    "regression at the given batch, SAEF saves steps only at the smallest share, and it is slower than plain error "
    "feedback at all but the largest, where they tie. With the best batches, SAEF is faster on both tasks.",
    our_bound=Contender(
        "SAEF without momentum",
        "saef(beta=0, compressor=topk:5%)",
        {"problem": SIGMOID, **GRADIENT, "workers": 8, "bandwidth": "100Mbit/s:100Gbit/s:4", "latency": "1ms"},
    ),
)


STEPS = 100
QUADRATIC: dict[str, Any] = {"name": "quadratic", "d": 12, "L": 1.0, "mu": 0.1, "sigma2": 0.5}
NONCONVEX: dict[str, Any] = {"name": "nonconvex_logistic", "data": "breast_cancer", "lam": 1e-1}
NONCONVEX_BOUND = "2*F0/(gamma*T) + gamma*L*sigma2/n"  # saef.3 without the mismatch, which is measured
RESIDUAL = "4*(1-delta)*gamma**2*G2/delta**2"  # saef.4
AVERAGING = "32*d*2*(n-1)/n/H"  # saef.7, H the averaging period


@claim(
    "saef.1",
    "Top-k is contractive with delta = k/d, the scaled sign with delta = ||v||_1^2/(d*||v||_2^2) >= 1/d.",
    kind="property",
    grid=product(d=(1, 2, 3, 4), size=2),
    domain={"d": (1, 4), "size": (1, 3)},
)
def contraction(d: int, size: int) -> Found:
    """Try both compressors on all whole vectors with entries up to ``size``, in fractions."""
    wrong = cases = 0
    for v in itertools.product(range(-size, size + 1), repeat=d):
        norm2, norm1 = sum(x * x for x in v), sum(map(abs, v))
        if norm2 == 0:
            continue
        lost = sorted(x * x for x in v)
        for k in range(1, d + 1):
            cases += 1
            wrong += sum(lost[: d - k]) > (1 - Fraction(k, d)) * norm2
        delta, scale = Fraction(norm1**2, d * norm2), Fraction(norm1, d)
        cases += 1
        wrong += sum((x - (scale if x >= 0 else -scale)) ** 2 for x in v) > (1 - delta) * norm2 or delta < Fraction(
            1, d
        )
    return Found.count(wrong, cases, proves=True)


def run(
    method: str, problem: dict[str, Any], hyper: dict[str, Any], compressor: str | None, seed: int = 0
) -> tuple[Any, dict[str, np.ndarray]]:
    """The problem, and the states 0..STEPS of one run."""
    made = get_problem(**problem)
    options: dict[str, Any] = {
        "steps": STEPS,
        "every": 1,
        "keep_states": True,
        "compressor": compressor,
        "seed": seed,
        "engine": "numpy",
    }
    history = simulate(method, made, hyper, measures=(), **options)
    assert history.states is not None  # the run was asked to keep its states
    return made, {name: v[0] for name, v in history.states.items()}


def virtual(s: dict[str, np.ndarray]) -> np.ndarray:
    """``y_t = x_t - mean e - s``, (T+1, d)."""
    return s["x"] - s["e"].mean(axis=1) - s["s"]


@claim(
    "saef.2",
    "Without momentum, y = x - mean e - s (the model minus all residuals) moves by exactly -gamma "
    "times the average gradient.",
    method="saef",
    grid=(
        *product(
            method="saef", problem="quadratic", compressor=("topk(k=3)", "scaled_sign"), alpha=(0, 1), P=(0, 5), seed=0
        ),
        *product(method="saef", problem="logistic", compressor="topk(k=3)", alpha=1, P=5, seed=0),
        *product(method="saef_one_way", problem="quadratic", compressor="randk(k=2)", alpha=(0, 1), P=(0, 5), seed=1),
    ),
    domain={"alpha": (0.0, 1.0), "P": (0, 20), "gamma": (0.001, 0.3)},
)
def virtual_iterate(
    method: str, problem: str, compressor: str, alpha: float, P: int, seed: int, gamma: float = 0.1
) -> Found:
    """Removing all residuals from the model leaves a step along the average gradient, exactly."""
    _, states, gradients = trace(
        method, problem, {"gamma": gamma, "alpha": alpha, "P": P}, STEPS, compressor=compressor, seed=seed, sigma2=0.5
    )
    y = virtual({name: np.array([getattr(s, name) for s in states]) for name in ("x", "e", "s")})
    off = [y[t + 1] - y[t] + gamma * g.mean(axis=0) for t, (g,) in enumerate(gradients)]
    return Found.identity(relative(off, list(y)))


def mismatch(s: dict[str, np.ndarray], alpha: float) -> np.ndarray:
    """The mismatch of each step is ``||mean e + s||^2``.  With the step ahead it is
    ``mean ||e_i - mean e||^2 + ||s||^2``.
    """
    mean = s["e"].mean(axis=1)
    if alpha == 0:
        return np.sum((mean + s["s"]) ** 2, axis=1)
    return np.mean(np.sum((s["e"] - mean[:, None]) ** 2, axis=2), axis=1) + np.sum(s["s"] ** 2, axis=1)


@claim(
    "saef.3",
    "Without momentum, for gamma*L <= 1 and L-smooth f_i, the mean squared gradient norm at y is at most"
    " 2*F0/(gamma*T) + gamma*L*sigma2/n + L^2*(mean mismatch). We check exact gradients here.",
    method="saef",
    grid=product(problem=("quadratic", "nonconvex_logistic"), alpha=(0, 1), compressor="topk(k=2)", c=(0.3, 1)),
    kind="bound",
    domain={"c": (0.01, 3.0), "n": (1, 8)},
    when=("c <= 1",),
)
def nonconvex(problem: str, alpha: float, compressor: str, c: float, n: int = 4) -> Found:
    """Run with exact gradients.  L is the smoothness of every worker's function."""
    chosen = (
        {**QUADRATIC, "n": n, "sigma2": 0.0, "zeta2_star": float(n > 1), "common": False}
        if problem == "quadratic"
        else {**NONCONVEX, "n": n}
    )
    made = get_problem(**chosen)
    gamma = c / made.constants.L_max
    made, s = run("saef", chosen, {"gamma": gamma, "alpha": alpha}, compressor)
    y = virtual(s)[:-1]
    found = float(np.mean([np.sum(made.grads(v).mean(axis=0) ** 2) for v in y]))
    F0 = made.value(np.zeros(made.d)) - made.constants.f_star[0]
    values = {"F0": F0, "gamma": gamma, "T": STEPS, "L": made.constants.L_max, "sigma2": 0, "n": made.n}
    bound = number(NONCONVEX_BOUND, values) + made.constants.L_max**2 * float(mismatch(s, alpha)[:-1].mean())
    return Found.exact(found, bound, message=f"measured/bound = {found / bound:.3g}")


class Enumerated(World):
    """The operations of a step on two workers with diagonal quadratics in two dimensions.

    The noise is given.  Both directions use top-1.
    """

    reading = "an enumeration"

    def __init__(self, curvatures: np.ndarray, centres: np.ndarray) -> None:
        self.curvatures, self.centres, self.noise = curvatures, centres, np.zeros((2, 2))

    def grad(self, x):
        return self.curvatures * (x - self.centres) + self.noise

    def mean(self, v):
        return v.mean(axis=0)

    def spread(self, v):
        return np.stack([v, v])

    def compress(self, v):
        rows = v.reshape(-1, 2)
        first = np.abs(rows[:, :1]) >= np.abs(rows[:, 1:])
        return (rows * np.hstack([first, ~first])).reshape(v.shape)


@claim(
    "saef.3.noise",
    "The bound 2*F0/(gamma*T) + gamma*L*sigma2/n + L^2*(mean mismatch) holds with noise that is independent"
    " between workers. We check the exact expectation for two workers with two-point noise.",
    method="saef_one_way",
    grid=product(seed=(0, 1, 2), alpha=(0, 1), T=(1, 4)),
    kind="bound",
    domain={"T": (1, 5), "sigma": (0.0, 100.0)},
)
@claim(
    "saef.3.average",
    "The bound 2*F0/(gamma*T) + gamma*L*sigma2/n "
    "+ L^2*(mean mismatch) holds if L is only the smoothness of the average f.",
    method="saef_one_way",
    grid=(
        {"seed": 13, "alpha": 1, "T": 3, "smoothness": "average"},
        {"seed": 4, "alpha": 1, "T": 4, "smoothness": "average"},
    ),
    source="a reading of saef.3",
    expect="fails",
    kind="bound",
    domain={"T": (1, 5)},
)
def nonconvex_noise(seed: int, alpha: float, T: int, smoothness: str = "each", sigma: float = 0.5) -> Found:
    """Take the exact expectation over the two-point noise of two workers.
    ``smoothness="average"`` takes the L of f.
    """
    rng = np.random.default_rng([seed, 3])
    curvatures = rng.uniform(0.2, 1.0, (2, 2))
    if smoothness == "average":  # opposite curvatures: f is flat where its parts are steep
        curvatures = np.array([[1.0 + 0.05, 3.0], [0.05 - 1.0, -2.9]])
    world = Enumerated(curvatures, rng.normal(size=(2, 2)))
    mean_curvature = curvatures.mean(axis=0)
    L = float(np.abs(mean_curvature if smoothness == "average" else curvatures).max())
    method, gamma = get_method("saef_one_way"), 1 / L if smoothness == "each" else 0.5 / L
    h = method.hypers(gamma=gamma, alpha=alpha)
    centre = (curvatures * world.centres).mean(axis=0) / mean_curvature

    def both(s: Any, t: int) -> np.ndarray:
        """Expected sums over the steps from t on of the squared gradient at y and of the mismatch."""
        if t == T:
            return np.zeros(2)
        fields = {name: getattr(s, name)[None] for name in ("x", "e", "s")}
        here = np.array([np.sum((mean_curvature * (virtual(fields)[0] - centre)) ** 2), mismatch(fields, alpha)[0]])
        for signs in itertools.product((-sigma, sigma), repeat=2):
            world.noise = np.outer(signs, [1.0, 0.0])
            here = here + both(method.step(s, world, h, t), t + 1) / 4
        return here

    found, lag = both(method.state(x=np.zeros(2), e=np.zeros((2, 2)), s=np.zeros(2), m=np.zeros((2, 2))), 0) / T
    values = {"F0": float(mean_curvature @ centre**2) / 2, "gamma": gamma, "T": T, "L": L, "sigma2": sigma**2, "n": 2}
    bound = number(NONCONVEX_BOUND, values) + L**2 * float(lag)
    return Found.exact(found, bound, proves=True, message=f"exact expectation/bound = {found / bound:.3g}")


@claim(
    "saef.4",
    "If E||g_i||^2 <= G2 and there is no momentum, residuals stay below 4*(1-delta)*gamma^2*G2/delta^2.",
    method="saef",
    grid=product(delta=(0.01, 0.1, 0.5, 0.9, 1.0)),
    source="derived; the usual lemma of error feedback",
    kind="bound",
    domain={"delta": (0.0001, 1.0)},
)
def residual_limit(delta: float) -> Found:
    """The supremum over all compressors of the class and all gradients of norm 1.

    The norm obeys ``r <- sqrt(1-delta)*(r + gamma*G)``,
    with equality for a compressor that shrinks along a fixed gradient.
    """
    root = number("sqrt(1-delta)", {"delta": delta})
    value = (root / (1 - root)) ** 2
    return Found.exact(value, number(RESIDUAL, {"delta": delta, "gamma": 1, "G2": 1}), proves=True)


@claim(
    "saef.4.runs",
    "Along runs of EF and SAEF, with both residuals and averaging, ||e_i||^2 <= 4*(1-delta)*gamma^2*G2/delta^2.",
    method="saef",
    grid=product(compressor=("topk(k=1)", "topk(k=6)", "scaled_sign"), alpha=(0, 1), P=(0, 3)),
    kind="bound",
    domain={"alpha": (0.0, 1.0), "P": (0, 20), "gamma": (0.001, 0.3)},
)
def residual(compressor: str, alpha: float, P: int, gamma: float = 0.1) -> Found:
    """Measure the residuals of a run.  G2 is its largest squared gradient norm."""
    made, states, gradients = trace(
        "saef", "quadratic", {"gamma": gamma, "alpha": alpha, "P": P}, STEPS, compressor=compressor, sigma2=0.5
    )
    G2 = max(float(np.max(np.sum(g**2, axis=1))) for (g,) in gradients)
    worst = max(float(np.max(np.sum(s.e**2, axis=1))) for s in states)
    delta = get_compressor(compressor).constants(made.d)["delta"]
    return Found.exact(worst, number(RESIDUAL, {"delta": delta, "gamma": gamma, "G2": G2}))


@claim(
    "saef.5",
    "Without momentum and compression back, y is exactly SGD for any compressor in three cases: one worker; "
    "residuals averaged at every step; quadratic functions with one common Hessian and additive noise.",
    method="saef_one_way",
    grid=product(
        case=("one worker", "averaging", "common Hessian"), compressor=("topk(k=1)", "scaled_sign"), seed=(0, 1)
    ),
    domain={"workers": (2, 12)},
)
def exact_case(case: str, compressor: str, seed: int, workers: int = 4) -> Found:
    """Compare y with a run of plain SGD on the same noise."""
    n, P = {"one worker": (1, 0), "averaging": (workers, 1), "common Hessian": (workers, 0)}[case]
    # A common Hessian alone makes y exact, so the other two cases need other functions.
    problem = (
        {**QUADRATIC, "n": n, "zeta2_star": 1.0} if case == "common Hessian" else {**NONCONVEX, "n": n, "sigma2": 0.5}
    )
    hyper = {"gamma": 0.1, "P": P}
    _, s = run("saef_one_way", problem, hyper, compressor, seed)
    _, sgd = run("gd", problem, {"gamma": 0.1}, None, seed)
    off = [virtual(s) - sgd["x"]]
    if case == "one worker":
        off.append(mismatch(s, 1.0))
    return Found.identity(relative(off, [sgd["x"]]))


@claim(
    "saef.6",
    "In each direction, a round costs k*(32+ceil(log2 d)) bits with top-k, and d+32 bits with the scaled sign.",
    method="saef",
    grid=(
        *product(compressor=("topk(k=1)", "topk(k=2)"), formula="topk", d=(2, 3, 64, 65)),
        *product(compressor="scaled_sign", formula="sign", d=(2, 64)),
    ),
    domain={"d": (2, 130)},
)
def bits(compressor: str, formula: str, d: int) -> Found:
    """Compare the engine's count of bits per round with the formula.  k comes from the compressor's text."""
    history = simulate(
        "saef",
        get_problem("quadratic", n=2, d=d),
        {"gamma": 0.1},
        steps=3,
        every=1,
        compressor=compressor,
        engine="numpy",
    )
    index = next(b for b in itertools.count() if 2**b >= d)
    said = {"topk": getattr(get_compressor(compressor), "k", 0) * (32 + index), "sign": d + 32}[formula]
    return Found.count(int((np.diff(history.bits[0]) != said).sum()), 3, proves=True)


@claim(
    "saef.7",
    "Averaging the residuals by a ring all-reduce every H steps costs 32*d*2*(n-1)/n/H bits a step, "
    "on average over the workers.",
    method="saef",
    kind="table",
    grid=product(n=(2, 3, 8), d=(10, 24), P=(1, 20)),
    domain={"n": (1, 16), "d": (1, 100), "P": (1, 100)},
)
def averaging_bits(n: int, d: int, P: int) -> Found:
    """Carry out the all-reduce, and take the mean over the workers."""
    value = float(32 * ring_numbers(n, d) / P)
    return Found.exact(value, number(AVERAGING, {"n": n, "d": d, "H": P}), "==", proves=True)
