"""OLDSGD (arXiv 2601.01493).  The paper's tau is H, its alpha is gamma; rho is lam^2; T_tx is the paper's T_m."""

from dataclasses import replace
from fractions import Fraction
from typing import Any

from verify_rates._support.lazy_imports import later
from verify_rates.theory._experiment import DISTANCE, LOGISTIC, Contender, PaperExperiment, Race, Varied
from verify_rates.theory.claims import DESCRIBED, Bounded, Claim, Optimiser, Paper, Setting, claim, product

with later():
    import numpy as np
    import sympy as sp

    from verify_rates.problems import get_problem
    from verify_rates.solvers._engine.arrays import world_of
    from verify_rates.solvers._engine.run import make_plan
    from verify_rates.solvers.method import get_method
    from verify_rates.theory._notation.numbers import holds
    from verify_rates.theory._notation.symbols import parse, parse_condition
    from verify_rates.theory._quadratic import letters as symbols
    from verify_rates.theory._quadratic.transfer import quadratic
    from verify_rates.theory.protocols._lines import function, pace_function, pace_of, printed
    from verify_rates.theory.protocols._streams import same_maximum
    from verify_rates.theory.protocols.evidence import Found, each_case, relative, trace


PAPER = Paper(
    "Accelerating Decentralized Optimization via Overlapping Local Steps (OLDSGD)",
    "arXiv 2601.01493",
    rows=("000-6",),
    kind="convergence",
    optimiser=Optimiser(
        "oldsgd",
        {"H": 4},
        topology="ring",
        chosen=("H", "topology"),
        bounded=Bounded(claim="oldsgd.2"),
    ),
)
SUMMARY = (
    "OLDSGD is decentralised SGD with local steps. The nodes exchange the models from the start of a round while they "
    "compute that round's steps."
)
_SORTED = "logistic(data=digits_squares, lam=0.0002, batch=8, shards=label)"
_WAITING = Contender("Local decentralised SGD", "ldsgd")
_SHUFFLED = Race(
    "a logistic regression with shuffled samples",
    {"problem": LOGISTIC, **DISTANCE, "workers": 8, "topology": "ring", "bandwidth": "100Gbit/s"},
    Varied("latency", ("1ms", "40ms", "200ms", "1s"), at="40ms"),
    method=Contender("OLDSGD", "oldsgd"),
    baseline=_WAITING,
    switched_off=_WAITING,
    batches=(1, 2, 4, 8, 16, 32, 64),
)
EXPERIMENT = PaperExperiment(
    headline="OLDSGD needs about as many steps as local decentralised SGD, but hides its exchanges behind them, and "
    "so finishes sooner.",
    needs="exchanges that last about as long as the local steps",
    races=(
        _SHUFFLED,
        replace(
            _SHUFFLED, task="the regression with samples sorted by class", asked={**_SHUFFLED.asked, "problem": _SORTED}
        ),
    ),
    setting="Eight workers gossip on a ring. Both methods get their best number of local steps on each network. The "
    "answers are for an exchange that lasts about five steps. At an equal number of steps, overlap can at most halve "
    "the time.",
    hindsight="We chose that delay after runs with four local steps and sorted samples had shown a gain for an "
    "exchange of eight steps, and a loss for one of about a hundred.",
    finding="The effect appears while an exchange lasts a few steps, on both kinds of data and also at the best "
    "batch. It vanishes for long delays, and on shuffled samples it reverses. With equally long rounds, OLDSGD then "
    "takes a much smaller step size and needs more steps. The probable cause is that mixing old models is stable for "
    "fewer step sizes, as oldsgd.3 shows on quadratics.",
    our_bound=Contender(
        "OLDSGD", "oldsgd(H=4)", {"problem": _SORTED, **DISTANCE, "topology": "ring", "latency": "1ms:1s:4"}
    ),
)
QUADRATIC = {"problem": {"name": "quadratic", "n": 4, "d": 6, "L": 1.0, "mu": 0.05, "zeta2_star": 0.5, "sigma2": 0.5}}
NONCONVEX = {"problem": {"name": "one_minus_cos", "n": 6, "d": 3, "L": 1.0, "omega": 1.5, "shift": 0.7, "sigma2": 0.3}}
LETS = {"s": "sqrt(rho)", "gamma": "c*(1-s)/(4*sqrt(2)*H*L)"}
CONSENSUS = "24*gamma**2*(H*sigma2 + 2*H**2*zeta2_sup)/(1-s)**2"
DECENTRALISED = Setting(functions="smooth", noise=True, per_worker=True)
RUNS = tuple(
    {**p, **q}
    for p in (QUADRATIC, NONCONVEX)
    for q in (
        *product(topology=("ring", "complete"), H=(1, 4), c=1, N=40),
        *product(topology="ring", H=4, c=0.3, N=200),
    )
)

STABLE = {
    "oldsgd": "0 < theta and theta < 1 + lam",
    "ldsgd": "0 < theta and theta < 2",
}  # theta is kappa, lam is lam_min(W)
ROUND = {"oldsgd": "Max(T_comp, T_tx/H)", "ldsgd": "T_comp + T_tx/H"}  # a step, T_tx the whole exchange
SPEED_UP = "(H*T_comp + T_tx)/Max(H*T_comp, T_tx)"
OVERLAP = "H >= T_tx/T_comp"
EXTRA = 2  # how many more vectors OLDSGD keeps than local decentralised SGD
ANY_TIMES = {"H": (1, 12), "T_comp": (1, 9), "T_tx": (0, 120)}
STEPS = 60


@claim(
    "oldsgd.1",
    "With a doubly stochastic mixing matrix the mean model follows xbar - (gamma/n)*sum_i g_i at every step, "
    "as in local SGD.",
    method="oldsgd",
    grid=product(method="oldsgd", problem=("quadratic", "logistic"), H=(1, 3), seed=(0, 1)),
    **DESCRIBED,
    printed="xbar^(t+1) = xbar^t - (alpha/n)*sum_i g_i^t",
    domain={"H": (1, 30), "gamma": (0.001, 0.3)},
)
def average(method: str, problem: str, H: int, seed: int, gamma: float = 0.05) -> Found:
    """The mean model steps along the mean gradient at every step."""
    _, states, gradients = trace(
        method, problem, {"gamma": gamma, "H": H}, STEPS, topology="ring", seed=seed, sigma2=0.5
    )
    mean = [s.x.mean(axis=0) for s in states]
    off = [b - a + gamma * g.mean(axis=0) for a, b, (g,) in zip(mean, mean[1:], gradients, strict=False)]
    return Found.identity(relative(off, mean))


@claim(
    "oldsgd.3",
    "Take homogeneous quadratics, kappa = 1-(1-gamma*lam)^H and a symmetric W. OLDSGD is stable iff 0 < kappa <"
    " 1 + lam_min(W), and local decentralised SGD is stable iff 0 < kappa < 2.",
    method="oldsgd",
    kind="iff",
    grid=product(method=("oldsgd", "ldsgd"), H=(1, 2, 3)),
    domain={"H": (1, 5), "kappa": (-1.0, 3.0), "lam_min": (-1.0, 1.0)},
)
def stability(method: str, H: int, **letters: float) -> Found:
    """Compare a round of the step function on one eigenvector of W with the stated condition, in fractions."""
    z = sp.Symbol("z")
    gamma, lam = (next(iter(parse(name).free_symbols)) for name in ("gamma", "lam"))
    kappa = 1 - (1 - gamma * lam) ** H
    root = symbols.LAM_W - kappa if method == "oldsgd" else symbols.LAM_W * (1 - kappa)
    made = sp.Poly(quadratic(method, {"H": H}).characteristic("dev", z), z)
    wrong = [sp.simplify(made.as_expr() - z ** (made.degree() - 1) * (z - root)) != 0]
    quarters = [Fraction(k, 4) for k in range(-4, 10)]
    for theta, low in each_case(letters, kappa=quarters[2:], lam_min=quarters[:8]):
        roots = [w - theta if method == "oldsgd" else w * (1 - theta) for w in (1, (1 + low) / 2, low)]
        said = holds(parse_condition(STABLE[method]), {"theta": theta, "lam": low})
        wrong.append(all(abs(r) < 1 for r in roots) != said)
    return Found.among(wrong, proves=True)


@claim(
    "oldsgd.4",
    "On quadratics where worker i has the Hessian Q_i and the minimiser c_i, the fixed point solves (I - W +"
    " Kap) x = Kap c. Here Kap_i = I - (I - gamma*Q_i)^H.",
    method="oldsgd",
    grid=product(seed=(0, 1, 2), H=(1, 4)),
    domain={"H": (1, 30), "gamma": (0.01, 1.0), "n": (3, 8)},
)
def fixed_point(seed: int, H: int, gamma: float = 0.3, n: int = 4) -> Found:
    """The solution of ``(I - W + Kap) x = Kap c`` does not move in a round (workers with Hessians of their own)."""
    problem = get_problem("quadratic", n=n, d=3, common=False, zeta2_star=1.0, seed=seed)
    plan = make_plan("oldsgd", problem, {"gamma": gamma, "H": H}, H, topology="ring")
    d = problem.d
    (W,), _ = plan.mixing((seed, 0))
    at_zero = problem.grads(np.zeros(d))
    Q = np.stack([problem.grads(e) - at_zero for e in np.eye(d)], axis=2)  # (n, d, d)
    kap = np.stack([np.eye(d) - np.linalg.matrix_power(np.eye(d) - gamma * q, H) for q in Q])
    A = np.kron(np.eye(n) - W, np.eye(d))
    for i in range(n):
        A[i * d : (i + 1) * d, i * d : (i + 1) * d] += kap[i]
    right = np.concatenate([kap[i] @ np.linalg.solve(Q[i], -at_zero[i]) for i in range(n)])
    x = np.linalg.solve(A, right).reshape(n, d)
    world, s = world_of(plan, (0, 0)), plan.method.state(x=x, b=W @ x, a=np.zeros((n, d)))
    for t in range(H):
        s = plan.method.step(s, world, plan.hyper(t), t)
    return Found.identity(relative([s.x - x], [x]))


@claim(
    "oldsgd.5",
    "A round takes H*T_comp + T_m without overlap, and Max(H*T_comp, T_m) with OLDSGD.",
    method="oldsgd",
    grid=product(method=("oldsgd", "ldsgd"), H=(1, 2, 5)),
    domain={"H": (1, 12)},
)
def seconds(method: str, H: int) -> Found:
    """Read the time line of the step function.  The exchange with the neighbours holds its link."""
    made = pace_of(method, {"H": H}, link="blocking", n=2).subs(sp.Symbol("lat", nonnegative=True), 0)
    return Found.count(int(not same_maximum(made, printed(ROUND[method], H=H))), 1, proves=True)


@claim(
    "oldsgd.5.ratio",
    "The speed-up of a round is (H*T_comp + T_m)/Max(H*T_comp, T_m). It is at most 2, reached iff T_m = H*T_comp.",
    method="oldsgd",
    kind="property",
    grid=product(H=(1, 4)),
    domain=ANY_TIMES,
)
@claim(
    "oldsgd.6",
    "The overlap is full iff H >= T_m/T_comp.",
    method="oldsgd",
    kind="iff",
    grid=product(H=(1, 4)),
    domain=ANY_TIMES,
)
def speed_up(H: int = 2, **letters: int) -> Found:
    """Compare the time lines of both step functions with the stated ratio and the stated condition,
    at small whole times.
    """
    paces, wrong = [pace_function(method, {"H": H}, link="blocking", n=2) for method in ("ldsgd", "oldsgd")], []
    for times in each_case(letters, T_comp=(1, 2, 3), T_tx=range(4 * H + 1)):
        T_comp, T_tx = map(Fraction, times)
        plain, over = (pace(T_comp, T_tx, 0) for pace in paces)
        ratio = function(SPEED_UP, "H T_comp T_tx")(H, T_comp, T_tx)
        hidden = holds(parse_condition(OVERLAP), {"H": H, "T_comp": T_comp, "T_tx": T_tx})
        wrong.append(
            ratio != plain / over or ratio > 2 or (ratio == 2) != (T_tx == H * T_comp) or hidden != (over == T_comp)
        )
    return Found.among(wrong, proves=True)


@claim(
    "oldsgd.7",
    "OLDSGD keeps two vectors more than local decentralised SGD (the models under way and the accumulator).",
    method="oldsgd",
    kind="table",
    covers="numbers",
)
def memory() -> Found:
    """Count the fields in the states of both step functions."""
    more = len(get_method("oldsgd").state._fields) - len(get_method("ldsgd").state._fields)
    return Found.exact(more, EXTRA, "==", proves=True, message=f"{more} more vectors a worker")


ALONG_RUNS: dict[str, Any] = dict(
    method="oldsgd", take="mean", lets=LETS, setting=DECENTRALISED, runs=RUNS, source="derived", when=("c <= 1",)
)
CLAIMS = [
    Claim(
        "oldsgd.2",
        "Nonconvex bound of OLDSGD from the contraction lam of the mixing matrix, "
        "for noise that is independent between workers.",
        measure="grad_norm",
        bound=f"2*F0/(gamma*N) + L*gamma*sigma2/n + L**2*({CONSENSUS})",
        grid=product(L=1, n=4, rho=0.25, H=(1, 2), c=1, N=4, sigma2=1, zeta2_sup=1),
        **ALONG_RUNS,
    ),
    Claim(
        "oldsgd.2.consensus",
        "The consensus error in the proof of oldsgd.2, averaged over the steps."
        " Only runs check it: its mixing matrices may change, and a rate, which covers those, needs a term in 1/N.",
        measure="consensus_error",
        bound=CONSENSUS,
        **ALONG_RUNS,
    ),
]
