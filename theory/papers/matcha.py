"""MATCHA (arXiv 1905.09435); the paper's m is n, its eta gamma, its K is N; the budget CB is share."""

import itertools
import math
from collections.abc import Mapping, Sequence
from fractions import Fraction
from functools import lru_cache
from typing import Any

from verify_rates._support.lazy_imports import later
from verify_rates.errors import Unsupported, UsageError
from verify_rates.theory._experiment import DISTANCE, Asked, Contender, PaperExperiment, Race, Varied
from verify_rates.theory.claims import Bounded, Claim, Optimiser, Paper, Setting, claim, product
from verify_rates.theory.sources import Reading, Source

with later():
    import cvxpy as cp
    import networkx as nx
    import numpy as np

    from verify_rates.problems import get_problem
    from verify_rates.solvers.topologies import get_topology
    from verify_rates.solvers.topologies.switching import _best_chances, best_alpha, matchings, rho_of, switching
    from verify_rates.solvers.topologies.switching import decomposed as by_matchings
    from verify_rates.theory._lyapunov.rate import rate
    from verify_rates.theory._notation.numbers import number
    from verify_rates.theory.protocols._lines import function, pace_of
    from verify_rates.theory.protocols.evidence import Found


_AT_HALF = "random_matchings(graph=matcha8, p=0.5, optimised=true)"
PAPER = Paper(
    "MATCHA: Speeding Up Decentralized SGD via Matching Decomposition Sampling",
    "arXiv 1905.09435",
    rows=("002-15",),
    kind="convergence, schedule, cost model",
    optimiser=Optimiser(
        "gossip_sgd",
        topology=_AT_HALF,
        workers=8,
        bounded=Bounded(
            claim="matcha.6",
            variant="This claim is for mixing matrices that each contract, and random matchings do so only on average. "
            "The figure's bound is proved for the random matchings themselves.",
        ),
    ),
)
SUMMARY = (
    "MATCHA splits the links of a graph into matchings, within which all pairs can talk at once. Each step of "
    "decentralised SGD uses only a random choice of these matchings."
)


def _on_graph(title: str, topology: str) -> Contender:
    return Contender(title, "gossip_sgd", {"topology": topology})


_SHUFFLED: Asked = {"problem": "logistic(data=digits_squares, lam=0.0002, batch=8)", **DISTANCE, "workers": 8}
EXPERIMENT = PaperExperiment(
    headline="By using the important links often and the others seldom, MATCHA reaches the same loss up to five "
    "times sooner than decentralised SGD on all links.",
    needs="slow links on a graph with unequal degrees",
    races=(
        Race(
            "a logistic regression",
            _SHUFFLED,
            Varied("share", (0.5, 0.25, 0.1, 0.02), at=0.5, label="communication budget"),
            method=_on_graph("MATCHA", "random_matchings(graph=matcha8, p={share}, optimised=true)"),
            baseline=_on_graph("Gossip on all links", "random_matchings(graph=matcha8, p=1)"),
            switched_off=_on_graph("Equal probabilities", "random_matchings(graph=matcha8, p={share})"),
            others=(_on_graph("Periodic gossip", "intermittent(graph=matcha8, p={share}, mixing=best)"),),
            batches=(1, 4, 16, 64),
        ),
    ),
    setting="The graph is the paper's, with eight workers and five matchings, and the samples are shuffled. The "
    "budget is the mean share of the matchings that a step uses. An exchange along one matching takes as long as "
    "four gradients. MATCHA optimises the probability of each matching and the mixing weight. With equal "
    "probabilities, only the weight is optimised. Periodic gossip spends the same budget on steps that use all "
    "links, and draws these steps at random.",
    finding="The effect appears: at half the budget, MATCHA needs as many steps as gossip on all links, and smaller "
    "budgets gain more. A larger batch also saves messages, and so removes much of the gain. The optimised "
    "probabilities gain at most about a tenth over equal ones, probably because workers with shuffled samples need "
    "little mixing. MATCHA is clearly ahead of periodic gossip only at the two smallest budgets.",
    our_bound=Contender(
        "MATCHA",
        "gossip_sgd",
        {**_SHUFFLED, "topology": _AT_HALF, "bandwidth": "100Mbit/s:100Gbit/s:4", "latency": "1ms"},
    ),
    not_drawn="we know its theorem only from memory",
)
GRAPHS = ("matcha8", "ring", "star", "path", "complete")
DECENTRALISED = Setting(functions="smooth", noise=True, per_worker=True)
QUADRATIC = {"problem": {"name": "quadratic", "n": 8, "d": 10, "L": 1.0, "mu": 0.1, "zeta2_star": 1.0, "sigma2": 0.5}}
LOGISTIC = {"problem": {"name": "nonconvex_logistic", "data": "breast_cancer", "n": 8, "lam": 0.1, "sigma2": 0.5}}
TABLE = {
    "p": "activation",
    "lambda_2": "lambda_2 of the mean graph",
    "alpha": "mixing weight",
    "rho": "rho",
    "periodic": "periodic rho",
}
BOUND = (
    "(2*F0/(gamma*N) + gamma*L*sigma2/n)/(1-2*D)"
    " + 2*gamma**2*L**2*rho/(1-sqrt(rho))*(sigma2/(1+sqrt(rho)) + 3*zeta2_sup/(1-sqrt(rho)))/(1-2*D)"
)
LETS = {"gamma": "c/L*Min(1, (1/sqrt(rho)-1)/4)", "D": "6*gamma**2*L**2*rho/(1-sqrt(rho))**2"}

SIZE = 8
RHO_RTOL = 1e-12  # eigenvalues of 8 x 8 matrices with entries of order 1


def graph_of(name: str, n: int = SIZE) -> nx.Graph:
    return get_topology(name, SIZE if name == "matcha8" else n).graph


def laplacian(graph: nx.Graph) -> np.ndarray:
    return nx.laplacian_matrix(graph, nodelist=sorted(graph)).toarray().astype(float)


def enumerated(activations: list[tuple[float, np.ndarray]]) -> float:
    """``||E[W'W] - J||_2`` over weighted mixing matrices."""
    n = len(activations[0][1])
    return _norm(sum(q * W.T @ W for q, W in activations) - np.ones((n, n)) / n)


def _norm(M: np.ndarray) -> float:
    return float(np.abs(np.linalg.eigvalsh(M)).max())


def _equal(measured: float, said: float) -> Found:
    """Two numbers of order 1 that have to agree to the accuracy of eigenvalues."""
    return Found.exact(abs(measured - said), RHO_RTOL, proves=True, message=f"{measured:.10f} and {said:.10f}")


def _vanilla(graph: nx.Graph) -> tuple[float, float, float]:
    eigenvalues = np.linalg.eigvalsh(laplacian(graph))
    low, high = eigenvalues[1], eigenvalues[-1]
    return 2 / (low + high), ((high - low) / (high + low)) ** 2, high


@claim(
    "matcha.1",
    "The Laplacian of a matching satisfies L_j^2 = 2*L_j.",
    grid=product(graph=GRAPHS),
    domain={"n": (3, 24)},
)
def matching_square(graph: str, n: int = SIZE) -> Found:
    """Square each matching's Laplacian in whole numbers.  The matchings must also add up to the graph."""
    made = graph_of(graph, n)
    Ls = matchings(made)
    wrong = sum(not np.array_equal(L @ L, 2 * L) for L in Ls) + (not np.array_equal(sum(Ls), laplacian(made)))
    return Found.count(wrong, len(Ls) + 1, proves=True)


@claim(
    "matcha.2",
    "With independent activations, ||E[W'W] - J|| = ||I - J - 2*alpha*Lbar + alpha^2*(Lbar^2 + 2*Ltil)||, where"
    " Lbar = sum p_j*L_j and Ltil = sum p_j*(1-p_j)*L_j.",
    grid=product(graph=GRAPHS, share=(0.3, 0.5, 1.0), alpha=(0.2, 0.4)),
    source=Source("released code (graph_manager.py)", read=Reading.CODE),
    printed="rho = ||I - J - 2*alpha*Lbar + alpha^2*(Lbar^2 + 2*Ltil)||_2",
    domain={"share": (0.0, 2.0), "alpha": (-1.0, 2.0)},
)
def rho_by_enumeration(graph: str, share: float, alpha: float) -> Found:
    """Compare the formula with the sum over all activations, at unequal probabilities."""
    Ls = matchings(graph_of(graph))
    p = np.minimum(1.0, share * np.linspace(0.5, 1.5, len(Ls)))
    return _equal(rho_of(Ls, p, alpha), enumerated(mixings(Ls, p, alpha)))


@claim(
    "matcha.3",
    "With full communication, the best alpha is 2/(lambda_2+lambda_n) and rho = "
    "((lambda_n-lambda_2)/(lambda_n+lambda_2))^2.",
    grid=product(graph=GRAPHS),
    domain={"n": (3, 12)},
)
def vanilla(graph: str, n: int = SIZE) -> Found:
    """The closed form equals the smallest rho over a fine grid of alpha, and rho at the stated alpha."""
    made = graph_of(graph, n)
    Ls = matchings(made)
    alpha, said, high = _vanilla(made)
    ones = np.ones(len(Ls))
    scanned = min(rho_of(Ls, ones, a) for a in np.linspace(0, 2 / high, 400))
    if scanned < said - RHO_RTOL:
        return Found.exact(
            said - scanned, 0.0, proves=True, message=f"alpha on a grid reaches {scanned:.8f} < {said:.8f}"
        )
    return _equal(rho_of(Ls, ones, alpha), said)


@claim(
    "matcha.4",
    "Periodic averaging with probability CB has rho = 1 - CB*(1 - rho of full communication), "
    "at the alpha of matcha.3.",
    grid=product(graph=GRAPHS, share=(0.1, 0.3, 0.5, 0.6)),
    domain={"share": (0.0, 1.0), "n": (3, 24)},
)
def periodic(graph: str, share: float, n: int = SIZE) -> Found:
    """Activate all matchings together with probability ``share``."""
    made = graph_of(graph, n)
    alpha, rho, _ = _vanilla(made)
    W = np.eye(len(made)) - alpha * laplacian(made)
    return _equal(enumerated([(share, W), (1 - share, np.eye(len(made)))]), 1 - share * (1 - rho))


@claim(
    "matcha.5",
    "Some alpha gives rho <= 1 - lambda_2^2/(lambda_n^2 + 2*||Ltil||). "
    "So rho < 1 for every budget above 0 on a connected graph.",
    kind="property",
    grid=product(graph=GRAPHS, share=(0.1, 0.5, 0.9), seed=(0, 1, 2)),
    source=Source("MATCHA", "Theorem 1 in substance", Reading.MEMORY),
    domain={"share": (0.0, 2.0), "n": (3, 24)},
    when=("share > 0",),
)
def existence(graph: str, share: float, seed: int, n: int = SIZE) -> Found:
    """Compare rho at alpha0 with its bound, for random probabilities with a connected mean graph."""
    Ls = matchings(graph_of(graph, n))
    p = np.minimum(1.0, share * np.random.default_rng([seed, 5]).uniform(0.2, 1.8, len(Ls)))
    eigenvalues = np.linalg.eigvalsh(sum(q * L for q, L in zip(p, Ls, strict=True)))
    noise = _norm(np.sum([q * (1 - q) * L for q, L in zip(p, Ls, strict=True)], axis=0))
    curvature = eigenvalues[-1] ** 2 + 2 * noise
    measured = rho_of(Ls, p, eigenvalues[1] / curvature)
    return Found.exact(measured, 1 - eigenvalues[1] ** 2 / curvature, proves=True)


# matcha.7 and matcha.8: a is t_match, q the sum of the activation probabilities, N the number of iterations.
MATCHING = "lat + size/bw"
EXPECTED = "a*q"
RUNTIME = "N*(T_comp + a*q)"


def _activations(p: list[Fraction]) -> list[tuple[Fraction, int]]:
    """All activations with their probability and the number of matchings that take part."""
    found = []
    for on in itertools.product((0, 1), repeat=len(p)):
        weight = Fraction(1)
        for b, q in zip(on, p, strict=True):
            weight *= q if b else 1 - q
        found.append((weight, sum(on)))
    return found


def _probabilities(M: int, budget: Fraction, seed: int) -> list[Fraction]:
    """Return unequal probabilities, cut off at 1, whose sum is at most ``budget*M``."""
    raw = [Fraction(int(v)) for v in np.random.default_rng([seed, M, 7]).integers(1, 9, M)]
    return [min(Fraction(1), budget * M * v / sum(raw)) for v in raw]


@claim(
    "matcha.7",
    "The mean communication time of an iteration is t_match*sum_j p_j <= CB*M*t_match. "
    "Full communication takes M*t_match. Here t_match = lat + bytes/bw.",
    grid=product(graph=("matcha8", "ring", "star"), budget=(1, 5, 10)),
    domain={"budget": (0, 15), "lat": (0, 9), "size": (0, 9), "bw": (1, 9)},
)
def communication_time(graph: str, budget: int, lat: int = 1, size: int = 3, bw: int = 2) -> Found:
    """Average the time over all activations.  It must equal ``t_match*sum_j p_j`` and fit the budget,
    which is given in tenths.

    One matching is an exchange with one neighbour: its time is that of the step function's time line.
    """
    M, share = len(matchings(graph_of(graph))), Fraction(budget, 10)
    p, t_match = (
        _probabilities(M, share, budget),
        function(MATCHING, "lat size bw")(Fraction(lat), Fraction(size), Fraction(bw)),
    )
    mean = sum(weight * count for weight, count in _activations(p)) * t_match
    wrong = [mean != function(EXPECTED, "a q")(t_match, sum(p)), mean > share * M * t_match]
    wrong.append(sum(w * c for w, c in _activations([Fraction(1)] * M)) * t_match != M * t_match)
    one = pace_of("gossip_sgd", topology="path", n=2)
    wrong.append(
        one.subs({s: {"T_comp": 0, "lat": lat, "T_tx": Fraction(size, bw)}[s.name] for s in one.free_symbols})
        != t_match
    )
    return Found.among(wrong, proves=True)


@claim(
    "matcha.8",
    "A given number K of iterations takes K*(T_comp + t_match*sum_j p_j) on average.",
    grid=product(graph=("matcha8", "ring"), budget=(3, 6), steps=(1, 3)),
    domain={"budget": (0, 10), "steps": (1, 6), "T_comp": (0.0, 9.0), "t_match": (0.0, 9.0)},
)
def runtime(
    graph: str, budget: int, steps: int, T_comp: float | Fraction = 2, t_match: float | Fraction = 2.5
) -> Found:
    """Compute the mean time of ``steps`` iterations from its exact distribution over all activations."""
    p = _probabilities(len(matchings(graph_of(graph))), Fraction(budget, 10), budget)
    T_comp, t_match = Fraction(T_comp), Fraction(t_match)
    distribution = {Fraction(0): Fraction(1)}
    for _ in range(steps):
        later: dict[Fraction, Fraction] = {}
        for (now, chance), (weight, count) in itertools.product(distribution.items(), _activations(p)):
            end = now + T_comp + t_match * count
            later[end] = later.get(end, Fraction(0)) + chance * weight
        distribution = later
    off = sum(t * q for t, q in distribution.items()) - function(RUNTIME, "N T_comp a q")(
        steps, T_comp, t_match, sum(p)
    )
    return Found.count(int(off != 0), 1, proves=True)


SDP_ATOL = 1e-6  # for eigenvalues of order 1; the interior-point solver stops at 1e-8
TABLE_ATOL = 1e-4  # the reference table has five digits, p four
REFERENCE: dict[
    float, tuple[tuple[float, ...], float, float, float, float]
] = {  # share: p, lambda_2, alpha, rho, rho of the periodic rule
    1.0: ((1, 1, 1, 1, 1), 0.67002, 0.28571, 0.65378, 0.65378),
    0.6: ((1, 0, 1, 1, 0), 0.65708, 0.36559, 0.57727, 0.79227),
    0.5: ((0.9837, 0, 0.7581, 0.7581, 0), 0.56120, 0.39643, 0.64398, 0.82689),
    0.3: ((0.5902, 0, 0.4549, 0.4549, 0), 0.33672, 0.51480, 0.77652, 0.89613),
    0.1: ((0.1968, 0, 0.1516, 0.1516, 0), 0.11224, 0.56207, 0.93679, 0.96538),
}


@lru_cache(maxsize=64)
def decomposed(graph: str) -> tuple[np.ndarray, ...]:
    """Return the Laplacians of the graph's matchings.  The graph of the paper's figure uses the authors' matchings."""
    return tuple(by_matchings(graph, SIZE))


def lambda_2(Ls: Sequence[np.ndarray], p: np.ndarray) -> float:
    """The second eigenvalue of the mean Laplacian."""
    return float(np.linalg.eigvalsh(sum(q * L for q, L in zip(p, Ls, strict=True)))[1])


@lru_cache(maxsize=64)
def activation(graph: str, share: float) -> np.ndarray:
    """The probabilities that maximise ``lambda_2(sum p_j L_j)`` with ``sum p_j <= share*M``,
    by the semidefinite program.

    Errors: UsageError for a budget outside (0, 1].

    >>> activation("path", 1.0).round(6)
    array([1., 1.])
    """
    if not 0 < share <= 1:
        raise UsageError(f"a communication budget is a share in (0, 1], not {share!r}.")
    return _best_chances(graph, SIZE, share)


def alpha_sdp(Ls: Sequence[np.ndarray], p: np.ndarray) -> tuple[float, float]:
    """``(alpha, rho)`` by the paper's semidefinite program:
    rho is minimised with beta >= alpha^2 in the place of alpha^2.
    """
    n = len(Ls[0])
    mean = np.sum([q * L for q, L in zip(p, Ls, strict=True)], axis=0)
    spread = sum(q * (1 - q) * L for q, L in zip(p, Ls, strict=True))
    alpha, beta, rho = cp.Variable(), cp.Variable(), cp.Variable()
    left = np.eye(n) - np.ones((n, n)) / n - 2 * alpha * mean + beta * (mean @ mean + 2 * spread)
    cp.Problem(cp.Minimize(rho), [cp.square(alpha) <= beta, left << rho * np.eye(n)]).solve(solver=cp.CLARABEL)
    found: Any = (alpha.value, rho.value)
    return float(found[0]), float(found[1])


def table(share: float, column: str) -> Found:
    """Compare one column of the reference table with our value at a budget.
    For p, take the largest difference of an entry.
    """
    Ls, p = decomposed("matcha8"), activation("matcha8", share)
    said: dict[str, Any] = dict(zip(("p", "lambda_2", "alpha", "rho", "periodic"), REFERENCE[share], strict=True))
    ones = np.ones(len(Ls))
    found: Any = {
        "p": lambda: p,
        "lambda_2": lambda: lambda_2(Ls, p),
        "alpha": lambda: best_alpha(Ls, p)[0],
        "rho": lambda: best_alpha(Ls, p)[1],
        "periodic": lambda: 1 - share * (1 - best_alpha(Ls, ones)[1]),
    }[column]()
    off = float(np.max(np.abs(np.subtract(found, said[column]))))
    return Found.exact(off, TABLE_ATOL, message=f"{column} = {np.round(found, 5)}, the table says {said[column]}")


@claim(
    "matcha.activation",
    "The program finds the largest lambda_2(sum p_j*L_j) with sum p_j <= CB*M: no probabilities on a grid do better.",
    grid=(
        *product(graph=("ring", "path"), share=(0.3, 0.7), parts=20),
        *product(graph="matcha8", share=(0.3, 0.6), parts=5),
    ),
    source=Source("released code (graph_manager.py)", read=Reading.CODE),
    kind="bound",
    domain={"share": (0.05, 1.0)},
    printed="maximise lambda_2(sum_j p_j*L_j) s.t. sum_j p_j <= CB*M, 0 <= p_j <= 1",
)
def activation_by_scan(graph: str, share: float, parts: int) -> Found:
    """Try all probabilities within the budget, in steps of 1/parts.
    None may mix better on average than the program's solution.
    """
    Ls, best = decomposed(graph), -math.inf
    for chosen in itertools.product(range(parts + 1), repeat=len(Ls)):
        if sum(chosen) <= share * len(Ls) * parts:
            best = max(best, lambda_2(Ls, np.array(chosen) / parts))
    value = lambda_2(Ls, activation(graph, share))
    return Found.exact(best, value + SDP_ATOL, message=f"scan {best:.6f}, program {value:.6f}")


@claim(
    "matcha.alpha",
    "The least rho with I - J - 2*alpha*Lbar + beta*(Lbar^2 "
    "+ 2*Ltil) <= rho*I and alpha^2 <= beta is the least rho(alpha).",
    grid=product(graph=GRAPHS, share=(0.2, 0.5, 1.0)),
    source=Source("released code (graph_manager.py)", read=Reading.CODE),
    domain={"share": (0.05, 1.0)},
    printed="minimise rho s.t. alpha^2 <= beta, I - J - 2*alpha*Lbar + beta*(Lbar^2 + 2*Ltil) <= rho*I",
)
def alpha_two_ways(graph: str, share: float) -> Found:
    """Compare the semidefinite program for alpha with a search in one dimension."""
    Ls, p = decomposed(graph), activation(graph, share)
    off = abs(alpha_sdp(Ls, p)[1] - best_alpha(Ls, p)[1])
    return Found.exact(off, SDP_ATOL, message=f"rho differs by {off:.1e}")


# --- matcha.6 where matchings are sampled -----------------------------------------------------------------------------


def mixings(Ls: Sequence[np.ndarray], p: np.ndarray, alpha: float) -> list[tuple[float, np.ndarray]]:
    """All activations with their probabilities and mixing matrices."""
    found = []
    for on in itertools.product((0, 1), repeat=len(Ls)):
        weight = float(np.prod(np.where(on, p, 1 - p)))
        if weight > 0:
            found.append((weight, np.eye(len(Ls[0])) - alpha * sum(b * L for b, L in zip(on, Ls, strict=True))))
    return found


def noisy_quadratic(seed: int, sigma2: float = 0.5, zeta2: float = 1.0) -> Any:
    return get_problem("quadratic", n=SIZE, d=2, L=1.0, mu=0.1, zeta2_star=zeta2, sigma2=sigma2, seed=seed)


def expected_grad_norm(problem: Any, mixed: list[tuple[float, np.ndarray]], gamma: float, steps: int) -> np.ndarray:
    """``E||grad f(mean x_k)||^2``, k = 0..steps-1, of a gradient step and a sampled mixing on a quadratic,
    from exact moments.
    """
    n, d = problem.n, problem.d
    zero = problem.grads(np.zeros((n, d))).ravel()
    H = np.stack([problem.grads(row.reshape(n, d)).ravel() - zero for row in np.eye(n * d)], axis=1)
    step, drift, noise = (
        np.eye(n * d) - gamma * H,
        -gamma * zero,
        gamma**2 * problem.constants.sigma2_sup / d * np.eye(n * d),
    )
    mean = np.kron(np.ones((1, n)) / n, np.eye(d))
    slope, offset = mean @ H @ np.kron(np.ones((n, 1)), np.eye(d)) @ mean, mean @ zero
    wide = [(q, np.kron(W, np.eye(d))) for q, W in mixed]
    m, S, found = np.zeros(n * d), np.zeros((n * d, n * d)), []
    for _ in range(steps):
        found.append(float(np.trace(slope @ S @ slope.T) + 2 * offset @ slope @ m + offset @ offset))
        cross = np.outer(step @ m, drift)
        S, m = step @ S @ step.T + cross + cross.T + np.outer(drift, drift) + noise, step @ m + drift
        S = sum((q * W @ S @ W.T for q, W in wide), np.zeros_like(S))
        m = sum((q * W @ m for q, W in wide), np.zeros_like(m))
    return np.array(found)


@claim(
    "matcha.6.sampled",
    "With sampled matchings the mean squared gradient norm is at most (2*F0/(gamma*N) + gamma*L*sigma2/n +"
    " 2*gamma^2*L^2*rho/(1-s)*(sigma2/(1+s) + 3*zeta2/(1-s)))/(1-2*D). Here s = sqrt(rho), D ="
    " 6*gamma^2*L^2*rho/(1-s)^2 and gamma*L <= min(1, (1/s-1)/4).",
    method="gossip_sgd",
    grid=product(graph=("matcha8", "ring", "star"), share=(0.2, 0.5, 0.8), c=(0.3, 1.0), N=(10, 100), seed=0),
    source=Source("MATCHA", "Theorem 2", Reading.MEMORY),
    kind="bound",
    domain={"share": (0.05, 1.0), "N": (1, 300), "c": (0.01, 2.0), "sigma2": (0.0, 1000.0), "zeta2": (0.0, 1000.0)},
    when=("c <= 1",),
)
def sampled_bound(
    graph: str, share: float, c: float, N: int, seed: int, sigma2: float = 0.5, zeta2: float = 1.0
) -> Found:
    """Compare the bound with the exact mean squared gradient norm on a quadratic, and with a rate for its class."""
    problem, Ls, p = noisy_quadratic(seed, sigma2, zeta2), decomposed(graph), activation(graph, share)
    alpha, rho = best_alpha(Ls, p)
    k = problem.constants
    values: dict[str, Any] = {
        "n": SIZE,
        "L": k.L_max,
        "sigma2": k.sigma2_sup,
        "zeta2_sup": k.zeta2_sup,
        "rho": rho,
        "c": c,
        "N": N,
    }
    values["F0"] = problem.value(np.zeros(problem.d)) - k.f_star[0]
    for name, text in LETS.items():
        values[name] = number(text, values)
    if values["D"] >= 0.5:
        raise UsageError(f"matcha.6 says nothing at c = {c}: D = {values['D']:.3g}.")
    mixed = mixings(Ls, p, alpha)
    measured = float(expected_grad_norm(problem, mixed, values["gamma"], N).mean())
    said = number(BOUND, values)
    message = f"rho = {rho:.5f}, exact expectation {measured:.5g}, bound {said:.5g}"
    proved = _of_the_class(mixed, values)
    if not measured <= proved <= said:
        return Found.exact(measured, said, message=message)
    return Found(measured, proved, said, proves=True, message=f"{message}; a rate proves {proved:.5g} for the class")


def _of_the_class(mixed: list[tuple[float, np.ndarray]], values: Mapping[str, float]) -> float:
    """A bound on the mean squared gradient norm for all functions with these constants; inf if none is found."""
    chances, matrices = zip(*mixed, strict=True)
    try:
        answer = rate(
            "gossip_sgd",
            {"gamma": values["gamma"]},
            functions="smooth",
            mixing=switching(matrices, np.array(chances) / sum(chances)),
            rounds=int(values["N"]),
            initial_value=values["F0"],
            L=values["L"],
            sigma2=values["sigma2"],
            zeta2_sup=values["zeta2_sup"],
        )
    except UsageError, Unsupported:
        return math.inf
    return answer.bound(int(values["N"]))


CLAIMS = [
    Claim(
        "matcha.6",
        "Convergence of decentralised SGD from rho (the paper's Theorem 2, recalled and re-derived).",
        method="gossip_sgd",
        measure="grad_norm",
        take="mean",
        bound=BOUND,
        lets=LETS,
        when=("D < 1/2", "gamma*L <= 1"),
        setting=DECENTRALISED,
        grid=product(L=1, n=4, rho=(0.25, 0.64), c=0.9, N=3, sigma2=1, zeta2_sup=1),
        runs=tuple(
            {**p, **q}
            for p in (QUADRATIC, LOGISTIC)
            for q in product(topology=("matcha8", "ring"), c=(0.3, 1), N=(10, 200))
        ),
        source=Source("MATCHA", "Theorem 2", Reading.MEMORY),
    ),
    *(
        Claim(
            f"matcha.table.{column}",
            f"Reference table of the 8-node graph of the paper's figure: {what} at five budgets, to 1e-4.",
            kind="table",
            check=table,
            covers="numbers",
            grid=product(share=(1.0, 0.6, 0.5, 0.3, 0.1), column=column),
            source="reference numbers of the paper's file, graph from the released code",
        )
        for column, what in TABLE.items()
    ),
]
