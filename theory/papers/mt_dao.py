"""MT-DAO (arXiv 2510.05361).  The paper's M is n, its eta is gamma;
p_x, p_1, beta_1, omega_1 are p, q, beta, alpha, and u, theta, a
those of a second momentum; b is beta_omega, s is psi_full."""

import itertools
from fractions import Fraction
from typing import Any

from verify_rates._support.lazy_imports import later
from verify_rates.solvers._step_inspection import words_at
from verify_rates.theory._experiment import GRADIENT, SIGMOID, Contender, PaperExperiment, Race, Varied
from verify_rates.theory.claims import DESCRIBED, UNIT_NONCONVEX, Claim, Optimiser, Paper, Setting, claim, product
from verify_rates.theory.protocols._floors import LINE, floor_claim
from verify_rates.theory.protocols._stated_rates import OF_A_RATE, StatedRate
from verify_rates.theory.sources import Reading, Source

with later():
    import numpy as np
    import sympy as sp

    from verify_rates.solvers.method import get_method
    from verify_rates.theory._notation.numbers import number
    from verify_rates.theory._notation.symbols import parse
    from verify_rates.theory._quadratic import forms
    from verify_rates.theory._quadratic.forms import Form
    from verify_rates.theory.protocols._lines import function
    from verify_rates.theory.protocols.evidence import Found, relative, trace


_RATE = StatedRate(
    "mt_dao",
    {"gamma": 0.01, "limit": 4, "eps": 4, "most": 4, "K_x": 2, "K_1": 2, "K_v": 2},
    UNIT_NONCONVEX | {"G2": 9, "d": 2},
    "mean_{j<k} E sum_l min(g_l^2, 4|g_l|)",
    constant=495,
    floor=1.8,
)
_CLIPPING = {"limit": 1, "eps": 1, "most": 1}
_LOCAL_ROOTS = {"limit": 3, "eps": 3, "most": 3, "beta_v": 0, "K_x": 2, "K_1": 2, "K_v": 2}
_OF_THE_LINE = {"functions": "smooth", "n": 3, "d": 1, "zeta2_sup": 2, "G2": 2.5}
_WITH_CLIPPING = StatedRate(
    "mt_dao",
    {"gamma": 0.002, **_CLIPPING},
    _OF_THE_LINE,
    "mean_{j<k} sum_l min(g_l^2, |g_l|)",
    constant=1090,
    offset=3,
    floor=0.67,
)
_WITH_LOCAL_ROOTS = StatedRate(
    "mt_dao",
    {"gamma": 0.002, **_LOCAL_ROOTS},
    _OF_THE_LINE,
    "mean_{j<k} sum_l min(g_l^2, 3|g_l|)",
    constant=1640,
    floor=0.68,
)
PAPER = Paper(
    "MT-DAO: Multi-timescale Distributed Adaptive Optimizers with Local Updates",
    "arXiv 2510.05361",
    rows=("002-12",),
    kind="convergence, schedule",
    optimiser=Optimiser(
        "mt_dao",
        {"beta_1": 0.999, "omega_1": 0.5, "K_x": 32, "K_1": 32, "K_2": 0, "K_v": 32},
        chosen=("omega_1",),
        bounded=_RATE.bounded(
            "mt_dao.rate",
            "The bound is for bounded gradients, rounds of 2 steps, and an eps as large as the clipping "
            "threshold; at the usual eps we have none.",
        ),
    ),
)
SUMMARY = (
    "MT-DAO is an adaptive method with local steps that mixes the gradient with slowly decaying momenta. The models "
    "and each momentum are averaged with periods of their own."
)
_ROUNDS = "beta_v=0.99, K_x={K}, K_1={K}, K_v={K}, K_2=0"
EXPERIMENT = PaperExperiment(
    headline="With a slow momentum, local steps lose nothing against data-parallel Adam, so MT-DAO trains a language "
    "model faster than both that and local Adam.",
    needs="little bandwidth and rounds that outlast the usual momentum",
    races=(
        Race(
            "the small language model",
            {"problem": "language(batch=16)", "budget": 1024},
            Varied("K", (8, 32, 128), at=32, label="number of steps in a round"),
            method=Contender("MT-DAO", f"mt_dao(beta_1=0.99, omega_1=0.9, {_ROUNDS})"),
            baseline=Contender("Adam", "adam(theta=0.99)"),
            switched_off=Contender("Local Adam", f"mt_dao(beta_1=0.9, omega_1=1, {_ROUNDS})"),
            batches=(1, 2, 4, 8, 32),
        ),
    ),
    setting="As in the paper, there are four workers, and the answers are for rounds of 32 steps. In each round, both "
    "local methods average the model, one momentum and the second moment. An average takes as long as four batches. "
    "Our runs have only about 1,000 steps, so the slow momentum has the memory 0.99 instead of 0.999, and so has every "
    "second moment. We do not know the paper's weight of that momentum, and take 0.9. The momenta of the local methods "
    "stay fixed, since they are what tells the two apart, while that of data-parallel Adam is tuned. The paper builds "
    "on ADOPT, a variant of Adam. Its theorem is about MT-DAO-SGDM, which neither clips nor divides by a root.",
    finding="The effect appears at the given batch. With rounds of 32 steps, MT-DAO needs about as many steps as "
    "data-parallel Adam, while local Adam needs far more, and its gap grows with the round. With a larger batch, Adam "
    "recovers most of the time, and stays only slightly behind. With short rounds, MT-DAO needs somewhat fewer steps "
    "than Adam, but the seeds' intervals overlap.",
    papers_bound=Contender(
        "MT-DAO-SGDM",
        "mt_dao_sgdm(beta_1=0.999, omega_1=0.5, p_x=0.03125, p_1=0.03125, p_2=0.03125)",
        {
            "problem": SIGMOID,
            **GRADIENT,
            "workers": 8,
            "bandwidth": "100Mbit/s:100Gbit/s:4",
            "latency": "1ms",
            "claim": "mt_dao.1",
        },
    ),
)
PSI_FULL = "4*(1-p)/p**2*((1-alpha-a) + alpha*(1-beta)*(1-q)/(1-(1-q)*beta) + a*(1-theta)*(1-u)/(1-(1-u)*theta))"
LETS = {
    "b": "alpha*beta/(1-beta) + a*theta/(1-theta)",
    "s": PSI_FULL,
    "gamma": "c/(L*Max(4, 4*b, 2*sqrt(s)))",
    **{"p_x": "p", "p_1": "q", "p_2": "u", "beta_1": "beta", "beta_2": "theta", "omega_1": "alpha", "omega_2": "a"},
}
QUASI = {"p": 0.25, "q": 0.25, "beta": 0.9, "alpha": 0.9, "u": 1.0, "theta": 0.0, "a": 0.0}  # one momentum
TWO = {"p": 0.1, "q": 0.3, "beta": 0.95, "alpha": 0.5, "u": 0.5, "theta": 0.5, "a": 0.3}
PLAIN = {"p": 0.1, "q": 1.0, "beta": 0.0, "alpha": 0.0, "u": 1.0, "theta": 0.0, "a": 0.0}  # local SGD by coins
LIGHT = {**QUASI, "p": 0.5, "q": 0.5, "alpha": 0.1}  # the gradient dominates the direction, and psi ignores that part
SCHEMES = (QUASI, TWO, PLAIN)
QUADRATIC = {"problem": {"name": "quadratic", "n": 4, "d": 6, "L": 1.0, "mu": 0.05, "zeta2_star": 0.5, "sigma2": 0.5}}
NONCONVEX = {"problem": {"name": "one_minus_cos", "n": 3, "d": 3, "L": 1.0, "omega": 1.5, "shift": 0.7, "sigma2": 0.3}}
PERIODS = tuple(
    dict(zip(("K_x", "K_1", "K_2", "K_v"), K, strict=True)) for K in ((1, 1, 1, 1), (4, 2, 3, 6), (5, 5, 1, 2))
)

# p is p_x; (q, beta, alpha) are p_1, beta_1, omega_1 and (u, theta, a) those of the second momentum.
PSI = "4*(1-p)/p**2*(alpha*(1-beta)*(1-q)/(1-(1-q)*beta) + a*(1-theta)*(1-u)/(1-(1-u)*theta))"

DES_LOC = "4*(1-p)/p**2*(1-beta)*(1-q)/(1-(1-q)*beta)"
LOCAL = "4*(1-p)/p**2"
VIRTUAL = "beta/(1-beta)"  # the lead of a momentum of weight 1
HALF_LIFE = "log(1/2)/log(beta)"
VARIANCE = "(1-beta)/(1+beta)*(1-beta**(2*k))*sigma2"
DRIFT, DRIFT_V = "2*s*(1-beta**k)", "2*s**2*(1-beta**k)"  # s the clip level
SHARE = "1/a + 1/b + 1/c + 1/q"  # mt_dao.12: the periods of the models, two momenta and squares
SECONDS = "T_comp + (1/a + 1/b + 1/c + 1/q)*T_tx"  # mt_dao.13, T_tx one all-reduce of d numbers

CONVEX_WEIGHTS = ("alpha >= 0", "a >= 0", "alpha + a <= 1")
ANY_SCHEME = {
    **dict.fromkeys(("p", "q", "u"), (0.01, 1.0)),
    **dict.fromkeys(("beta", "theta"), (0.0, 0.999)),
    **dict.fromkeys(("alpha", "a"), (-0.5, 1.5)),
}
STEPS = 60
GAMMA = 0.3


@claim(
    "mt_dao.2",
    "With one momentum of weight 1, psi = 4*(1-p)/p^2*(1-beta)*(1-q)/(1-(1-q)*beta), as for DES-LOC-SGDM.",
    grid=({"text": "PSI", "said": "DES_LOC", "values": {"alpha": 1, "a": 0}},),
    **DESCRIBED,
    covers="symbols",
    printed="N=1, omega=1 gives exactly the psi of DES-LOC-SGDM",
)
@claim(
    "mt_dao.5.special",
    "Without momentum, psi_full is 4*(1-p)/p^2, as for local SGD with random averaging. With weight 1 it is psi. "
    "With p = 1 it is 0.",
    grid=(
        {"text": "PSI_FULL", "said": "LOCAL", "values": {"alpha": 0, "a": 0}},
        {"text": "PSI_FULL", "said": "DES_LOC", "values": {"alpha": 1, "a": 0}},
        {"text": "PSI_FULL", "said": "0", "values": {"p": 1}},
    ),
    covers="symbols",
)
def special_case(text: str, said: str, values: dict[str, int]) -> Found:
    """Fix some letters of a formula, and compare the result with another formula."""
    formulas = {"PSI": PSI, "PSI_FULL": PSI_FULL, "DES_LOC": DES_LOC, "LOCAL": LOCAL, "0": "0"}
    left, right = (parse(formulas[t]) for t in (text, said))
    left = left.subs({s: values[s.name] for s in left.free_symbols if s.name in values})
    return Found.count(int(sp.simplify(left - right) != 0), 1, proves=True)


# --- consensus, exactly: the deviations on one mode, for every outcome of the coins -----------------------------------

FIELDS = ("x", "u_1", "u_2")


def _hyper(p: float, q: float, u: float, beta: float, theta: float, alpha: float, a: float) -> dict[str, float]:
    return {
        "gamma": GAMMA,
        "p_x": p,
        "p_1": q,
        "beta_1": beta,
        "omega_1": alpha,
        "p_2": u,
        "beta_2": theta,
        "omega_2": a,
    }


def branches(hyper: dict[str, float], lam: float) -> list[tuple[float, np.ndarray, np.ndarray, np.ndarray]]:
    """``(probability, A, b, B)`` of the step function's deviations for every outcome of its three coins."""
    method, found = get_method("mt_dao_sgdm"), []

    class Scripted(forms.QuadraticWorld):
        coins: Any
        weight: float

        def chance(self, p):
            heads = next(self.coins)
            self.weight *= p if heads else 1 - p
            return heads

    for script in itertools.product((True, False), repeat=3):
        world = Scripted(lam)
        world.coins, world.weight = iter(script), 1.0
        state = method.state(**{name: Form({name: 1}, {name: 1}) for name in FIELDS})
        new = method.step(state, world, method.hypers(**hyper), 0)
        rows = [getattr(new, name).dev for name in FIELDS]
        A = np.array([[float(row.get(name, 0)) for name in FIELDS] for row in rows])
        b, B = (np.array([float(row.get(key, 0)) for row in rows]) for key in (forms.OFFSET, "noise[0]"))
        found.append((world.weight, A, b, B))
    return found


@claim(
    "mt_dao.1.psi",
    "Our reading of psi, not the paper's theorem: it bounds the consensus error, sum E D_t <= gamma^2*psi*sum E G_t.",
    method="mt_dao_sgdm",
    grid=({**LIGHT, "text": "PSI", "lam": 0.0, "zeta2": 1.0, "sigma2": 0.0, "steps": 3},),
    source="a reading of the quoted factor",
    expect="fails",
    kind="bound",
    domain={"alpha": (0.0, 1.0), "p": (0.01, 1.0), "steps": (1, 300)},
)
@claim(
    "mt_dao.5",
    "Let the weights omega_j be at least 0, with a sum of at most 1. Then sum E D_t <= gamma^2*psi_full*sum E"
    " G_t, where psi_full = 4*(1-p)/p^2*(1 - sum omega_j + sum omega_j*(1-beta_j)*(1-p_j)/(1-(1-p_j)*beta_j)). D"
    " is the consensus error, and G is the dissimilarity of the gradients.",
    method="mt_dao_sgdm",
    grid=tuple(
        {**scheme, **q} for scheme in SCHEMES for q in product(lam=(0.0, 0.3), zeta2=(0.0, 1.0), sigma2=0.5, steps=300)
    ),
    kind="bound",
    when=(*CONVEX_WEIGHTS, "zeta2 + sigma2 > 0"),
    domain={**ANY_SCHEME, "lam": (-1.0, 3.0), "zeta2": (0.0, 10.0), "sigma2": (0.0, 10.0), "steps": (1, 300)},
)
def consensus(lam: float, zeta2: float, sigma2: float, steps: int, text: str = "PSI_FULL", **letters: float) -> Found:
    """Compare the exact ``sum_t E D_t / (eta^2 sum_t E G_t)`` with a factor, on quadratics of curvature lam."""
    parts = branches(_hyper(**letters), lam)
    P, m = np.zeros((3, 3)), np.zeros(3)  # mean_i E z_i z_i', and E z_i over worker i's own offset
    total = dissimilar = 0.0
    for _ in range(steps):
        dissimilar += lam**2 * P[0, 0] + 2 * lam * zeta2 * m[0] + zeta2 + sigma2
        moments = [
            w
            * (
                A @ P @ A.T
                + zeta2 * (np.outer(A @ m, b) + np.outer(b, A @ m) + np.outer(b, b))
                + sigma2 * np.outer(B, B)
            )
            for w, A, b, B in parts
        ]
        P = np.sum(moments, axis=0)
        m = np.sum([w * (A @ m + b) for w, A, b, _ in parts], axis=0)
        total += P[0, 0]
    value, said = total / (GAMMA**2 * dissimilar), number({"PSI": PSI, "PSI_FULL": PSI_FULL}[text], letters)
    return Found.exact(
        value, said, message=f"consensus error over dissimilarity is {value:.4g}, the factor says {said:.4g}"
    )


@claim(
    "mt_dao.4",
    "Over the coins of one step, E D+ <= (1-p/2)*D + 2*(1-p)/p*gamma^2*E||deviation of the direction||^2. Each"
    " momentum has E||U+||^2 <= (1-p_j)*(beta_j*||U||^2 + (1-beta_j)*G).",
    method="mt_dao_sgdm",
    grid=tuple({**scheme, "seed": seed} for scheme in (*SCHEMES, {**TWO, "alpha": 0.05, "a": 0.9}) for seed in (0, 1)),
    kind="bound",
    when=CONVEX_WEIGHTS,
    domain=ANY_SCHEME,
)
def recursions(seed: int, **letters: float) -> Found:
    """Take one step from random states, in expectation over all coins.
    The largest ratio of a side to its bound counts.
    """
    rng, worst = np.random.default_rng([seed, 4]), 0.0
    lam = float(rng.uniform(0, 1))
    parts = branches(_hyper(**letters), lam)
    p, weights = letters["p"], (1 - letters["alpha"] - letters["a"], letters["alpha"], letters["a"])
    for _ in range(200):
        z, offsets = (
            rng.standard_normal((2, 3)) * 10 ** rng.uniform(-2, 2, (1, 3)),
            rng.standard_normal(2),
        )  # two workers
        z -= z.mean(axis=0)
        offsets -= offsets.mean()
        g = lam * z[:, 0] + offsets
        after = [(w, z @ A.T + np.outer(offsets, b)) for w, A, b, _ in parts]
        expected = {name: sum(w * np.mean(v[:, k] ** 2) for w, v in after) for k, name in enumerate(FIELDS)}
        for k, (beta, coin) in enumerate(((letters["beta"], letters["q"]), (letters["theta"], letters["u"])), start=1):
            said = (1 - coin) * (beta * np.mean(z[:, k] ** 2) + (1 - beta) * np.mean(g**2))
            worst = max(worst, expected[FIELDS[k]] / said if said else 0.0)
        direction = sum(
            w * (np.mean((weights[0] * g + weights[1] * v[:, 1] + weights[2] * v[:, 2]) ** 2)) for w, v in after
        )
        said = (1 - p / 2) * np.mean(z[:, 0] ** 2) + 2 * (1 - p) / p * GAMMA**2 * direction
        worst = max(worst, expected["x"] / said)
    return Found.exact(worst, 1.0, message=f"largest ratio of a side to its bound {worst:.4g}")


# --- identities -------------------------------------------------------------------------------------------------------


@claim(
    "mt_dao.6",
    "The virtual sequence z_t = xbar_t - gamma*sum_j omega_j*beta_j/(1-beta_j)*ubar^j_{t-1} takes plain steps.",
    method="mt_dao_sgdm",
    grid=product(problem=("quadratic", "logistic"), seed=(0, 1), alpha=0.5, a=0.3),
    domain={**ANY_SCHEME, "beta": (0.0, 0.99), "theta": (0.0, 0.99)},
    when=CONVEX_WEIGHTS,
)
def virtual_sequence(
    problem: str, seed: int, p: float = 0.3, beta: float = 0.9, alpha: float = 0.5, **second: float
) -> Found:
    """``z_t = xbar_t - eta*sum_j omega_j*beta_j/(1-beta_j)*ubar^j_{t-1}`` takes plain steps,
    for any times of averaging.
    """
    hyper = _hyper(p=p, beta=beta, alpha=alpha, **{"q": 0.2, "u": 0.6, "theta": 0.5, "a": 0.3} | second) | {
        "gamma": 0.05
    }
    _, states, gradients = trace("mt_dao_sgdm", problem, hyper, STEPS, seed=seed, sigma2=0.5)

    def virtual(s: Any) -> np.ndarray:
        ahead = sum(
            hyper[f"omega_{j}"] * number(VIRTUAL, {"beta": hyper[f"beta_{j}"]}) * getattr(s, f"u_{j}").mean(axis=0)
            for j in (1, 2)
        )
        return s.x.mean(axis=0) - hyper["gamma"] * ahead

    z = [virtual(s) for s in states]
    off = [b - a + hyper["gamma"] * g.mean(axis=0) for a, b, (g,) in zip(z, z[1:], gradients, strict=False)]
    return Found.identity(relative(off, z))


@claim(
    "mt_dao.8",
    "The half-life of a momentum is log(1/2)/log(beta). This is 6.58 at 0.9 and 692.8 at 0.999.",
    kind="table",
    grid=({"beta": 0.9, "printed_value": 6.58, "digits": 2}, {"beta": 0.999, "printed_value": 692.8, "digits": 1}),
    **DESCRIBED,
    covers="numbers",
    printed="halflife(beta) = ln(1/2)/ln(beta)",
)
def half_life(beta: float, printed_value: float, digits: int) -> Found:
    """Check that the weight of a gradient halves in the stated time.  That time must round to the printed number."""
    value = number(HALF_LIFE, {"beta": Fraction(str(beta))})
    wrong = [abs(beta**value - 0.5) > 1e-12, round(value, digits) != printed_value]  # a power in double precision
    return Found.among(wrong)


@claim(
    "mt_dao.9",
    "Given the momentum now, independent gradients of variance sigma2 give it the variance"
    " (1-beta)/(1+beta)*(1-beta^(2K))*sigma2 K steps later.",
    grid=product(k=(1, 2, 5)),
    **DESCRIBED,
    printed="(1-beta)/(1+beta)*(1-beta^(2*K))*sigma2",
    domain={"k": (0, 12)},
)
def variance(k: int) -> Found:
    """Run the recursion of the momentum in symbols, with k independent gradients."""
    said = parse(VARIANCE)
    letters = {s.name: s for s in said.free_symbols}
    beta, total = letters["beta"], sp.Integer(0)
    for _ in range(k):
        total = beta**2 * total + (1 - beta) ** 2 * letters["sigma2"]
    return Found.count(int(sp.simplify(total - said.subs(letters["k"], k)) != 0), 1, proves=True)


@claim(
    "mt_dao.10",
    "With Gaussian gradients that are independent of the momentum, momenta K steps apart share log det(I "
    "+ beta^(2K)*S_U*S_L^-1)/2 nats.",
    grid=product(k=(1, 3), seed=(0, 1)),
    **DESCRIBED,
    domain={"k": (1, 32), "decay": (0.0, 1.0)},
    printed="I = 1/2*log det(Id + beta^(2*K)*Sigma_U*Sigma_L^-1)",
)
def information(k: int, seed: int, decay: float = 0.9) -> Found:
    """Compute the information from the joint covariance of ``U`` and ``beta^K U + noise``, in fractions."""
    rng = np.random.default_rng([seed, 10])
    beta = sp.Rational(str(decay)) ** k

    def covariance() -> Any:
        R = sp.Matrix(2, 2, [int(v) for v in rng.integers(-4, 5, 4)])
        return R * R.T + sp.eye(2)

    U, L = covariance(), covariance()
    V = beta**2 * U + L
    joint = sp.Matrix(sp.BlockMatrix([[U, beta * U], [beta * U, V]]))
    said = (sp.eye(2) + beta**2 * U * L.inv()).det()
    return Found.count(int(sp.simplify(U.det() * V.det() / joint.det() - said) != 0), 1, proves=True)


@claim(
    "mt_dao.11",
    "Let 0 <= beta <= 1, and let the gradients and the momentum lie within rho. In K steps the momentum moves"
    " at most 2*rho*(1-beta^K), and the squares move at most 2*rho^2*(1-beta^K).",
    grid=product(k=(1, 2, 6), squares=(False, True), beta=0.9),
    **DESCRIBED,
    kind="bound",
    domain={"k": (0, 10), "beta": (-1.0, 2.0), "level": (0.0, 10.0)},
    printed="norm_inf(u_(t+K) - u_t) <= 2*rho*(1-beta^K), norm_inf(v_(t+K) - v_t) <= 2*rho^2*(1-beta2^K)",
    when=("0 <= beta <= 1",),
)
def drift(k: int, squares: bool, beta: float | Fraction = 0.9, level: float | Fraction = 2) -> Found:
    """Try all extreme clipped gradients in fractions.  The drift is linear in them, so one of them is the worst."""
    beta, level = Fraction(str(beta)), Fraction(str(level))
    ends = (Fraction(0), level**2) if squares else (-level, level)
    worst = Fraction(0)
    for start, *inputs in itertools.product(ends, repeat=k + 1):
        u = start
        for g in inputs:
            u = beta * u + (1 - beta) * g
        worst = max(worst, abs(u - start))
    said = number(DRIFT_V if squares else DRIFT, {"s": level, "beta": beta, "k": k})
    return Found.exact(worst, said, proves=True, message=f"at most {float(worst):.6g}, the claim says {said:.6g}")


# --- volume and time --------------------------------------------------------------------------------------------------


def averages(K_x: int, K_1: int, K_2: int, K_v: int) -> list[int]:
    """How many vectors the step function averages in each step of a period."""
    method = get_method("mt_dao")
    h = method.hypers(gamma=0.1, K_x=K_x, K_1=K_1, K_2=K_2, K_v=K_v)
    return [words_at(method, h, t).count("mean") for t in range(int(method.rounds(h)))]


@claim(
    "mt_dao.12",
    "The volume relative to DDP is 1/K_x + sum_j 1/K_j + 1/K_v.",
    method="mt_dao",
    kind="table",
    grid=PERIODS,
    **DESCRIBED,
    printed="r = 1/K_x + sum_j 1/K_j + 1/K_v",
    domain={"K_x": (1, 8), "K_1": (1, 8), "K_2": (1, 8), "K_v": (1, 8)},
)
def volume(K_x: int, K_1: int, K_2: int, K_v: int) -> Found:
    """Count the averages of the step function with two momenta.  DDP has one average per step."""
    counts = averages(K_x, K_1, K_2, K_v)
    share, said = sum(counts) / len(counts), number(SHARE, {"a": K_x, "b": K_1, "c": K_2, "q": K_v})
    return Found.exact(share, said, "==", proves=True, message=f"{share:.6g} of DDP")


@claim(
    "mt_dao.12.saving",
    "One momentum and K = 32 save a factor of 10.67.",
    method="mt_dao",
    kind="table",
    grid=({"K": 32, "printed_value": 10.67, "digits": 2},),
    **DESCRIBED,
    covers="numbers",
    printed="N=1, K=32: r = 3/32; reported is about 10x",
)
def saving(K: int, printed_value: float, digits: int) -> Found:
    """Count the averages of the step function with one momentum, and round the saving."""
    one = sum(averages(K, K, K, K)) - 1  # the second momentum is not there
    return Found.count(int(round(K / one, digits) != printed_value), 1, proves=True)


@claim(
    "mt_dao.13",
    "Without overlap, a step takes T_comp + (1/K_x + sum_j 1/K_j + 1/K_v)*T_ar.",
    method="mt_dao",
    grid=PERIODS,
    domain={"K_x": (1, 8), "K_1": (1, 8), "K_2": (1, 8), "K_v": (1, 8), "T_comp": (0, 9), "T_ar": (0, 99)},
)
def seconds(K_x: int, K_1: int, K_2: int, K_v: int, T_comp: int = 3, T_ar: int = 5) -> Found:
    """A period whose steps wait for every average, in whole seconds."""
    counts = averages(K_x, K_1, K_2, K_v)
    took = Fraction(sum(T_comp + count * T_ar for count in counts), len(counts))
    said = function(SECONDS, "T_comp a b c q T_tx")(T_comp, *map(Fraction, (K_x, K_1, K_2, K_v)), T_ar)
    return Found.count(int(took != said), 1, proves=True)


CLAIMS = [
    Claim(
        "mt_dao.1",
        "Theorem 1: the rate is O(1/sqrt(T)). "
        "The coins and the heterogeneity enter terms of second order through beta_omega and psi. "
        "The cap of the step size is not available; we take that of mt_dao.7, and its psi_full.",
        method="mt_dao_sgdm",
        measure="grad_norm",
        take="mean",
        bound="O((L*F0 + sigma2)/sqrt(N) + (L*F0*(b + sqrt(s)) + b**2*sigma2 + s*(sigma2 + zeta2_sup))/N)",
        lets=LETS | {"gamma": "1/(L*Max(4, 4*b, 2*sqrt(s), sqrt(N)))"},
        when=("alpha + a <= 1",),
        setting=Setting(functions="smooth", noise=True, per_worker=True),
        domain={"q": (0.01, 1.0), "u": [1.0], "alpha": (0.0, 1.0), "a": [0.0], "theta": [0.0]},
        **DESCRIBED,
        printed="psi = 4*(1-p_x)/p_x^2*sum_j omega_j*(1-beta_j)*(1-p_j)/(1-(1-p_j)*beta_j)",
    ),
    Claim(
        "mt_dao.3",
        "By analogy with DES-LOC, the step is at most 1/(4*L*beta_omega), and the leading term is 4/sqrt(T)*(F0 "
        "+ L*sigma2/(2*n)).",
        method="mt_dao_sgdm",
        not_checkable="a recalled analogy that gives the leading term only; mt_dao.1 checks the order",
        source=Source("the paper", read=Reading.MEMORY),
    ),
    Claim(
        "mt_dao.7",
        "Nonconvex bound of MT-DAO-SGDM from beta_omega and psi_full.",
        method="mt_dao_sgdm",
        measure="grad_norm",
        take="mean",
        bound=(
            "2*F0/(gamma*N) + gamma*L*sigma2/n + 2*L**2*gamma**2*b**2*sigma2/n + 2*L**2*gamma**2*s*(sigma2 "
            "+ 2*zeta2_sup)"
        ),
        lets=LETS,
        setting=Setting(functions="smooth", noise=True, per_worker=True),
        initial="function_gap",
        grid=tuple({**scheme, "c": 1, "N": 1, "L": 1, "n": 4, "sigma2": 1, "zeta2_sup": 1} for scheme in SCHEMES),
        runs=tuple({**p, **scheme, "c": 1, "N": 150} for p in (QUADRATIC, NONCONVEX) for scheme in SCHEMES),
        source="derived",
        when=("c <= 1", "alpha + a <= 1"),
        domain={"q": (0.01, 1.0), "u": (0.01, 1.0), "alpha": (0.0, 1.0), "a": (0.0, 1.0)},
    ),
]


_FLOORS = [
    floor_claim(
        "mt_dao.floor.clipping",
        "With unequal workers, clipping can leave an error.",
        "mt_dao",
        _CLIPPING,
        LINE,
        0.23,
    ),
    floor_claim(
        "mt_dao.floor.roots",
        "With unequal workers, local roots can leave an error.",
        "mt_dao",
        _LOCAL_ROOTS,
        LINE,
        0.0013,
    ),
]


@claim(
    "mt_dao.rate",
    "Our bound for MT-DAO with its adaptive step, if eps is as large as the clipping threshold; at the usual "
    "eps we have none. Take one momentum, gamma = 0.01, beta_1 = 0.9, omega_1 = 0.5, limit = eps = 4, and average "
    "all fields every 2 steps. The proof clips the root at the limit, which changes nothing. Let k count rounds, and "
    "let g be grad f at the mean model x_j."
    f" {_RATE.text}",
    method="mt_dao",
    **OF_A_RATE,
)
def _rate() -> Found:
    """Prove the bound for the step function itself."""
    return _RATE.found()


@claim(
    "mt_dao.floor.clipping.bound",
    "The instance of mt_dao.floor.clipping keeps a squared gradient of about 0.24, and its run stays within G2."
    " Take its values, with gamma = 0.002. Let g be grad f(x_j)."
    f" {_WITH_CLIPPING.text}",
    method="mt_dao",
    **OF_A_RATE,
)
def _with_clipping() -> Found:
    """Prove the bound with the constants of the instance."""
    return _WITH_CLIPPING.found()


@claim(
    "mt_dao.floor.roots.bound",
    "The instance of mt_dao.floor.roots keeps a squared gradient of about 0.0014, and its run stays within G2. "
    "Take its values, with gamma = 0.002. Let k count rounds, and let g be grad f at the mean model x_j."
    f" {_WITH_LOCAL_ROOTS.text}",
    method="mt_dao",
    **OF_A_RATE,
)
def _with_local_roots() -> Found:
    """Prove the bound with the constants of the instance."""
    return _WITH_LOCAL_ROOTS.found()
