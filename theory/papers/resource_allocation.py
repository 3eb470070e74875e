"""Sum-preserving resource allocation (SSRN 4442740).
In our notation the sector [eps, K] is [b, c], lambda is lam, l is L.

Agents share a fixed sum and exchange quantised slopes over links.
The checks cover both dynamics, delays and switching graphs.

The agent form is also the method ``resource_agent``.  The link form quantises one difference of slopes per link.
A step function cannot express that, so this file simulates it.
"""

import itertools
import math
from collections.abc import Callable, Iterable
from dataclasses import dataclass
from fractions import Fraction
from typing import Any

from verify_rates._support.lazy_imports import later
from verify_rates.errors import UsageError
from verify_rates.theory._experiment import (
    BANDWIDTH,
    Asked,
    Contender,
    PaperExperiment,
    Race,
    Varied,
)
from verify_rates.theory.claims import UNIT_CONVEX, Optimiser, Paper, claim, product, tuples
from verify_rates.theory.protocols._restated_steps import DUAL_ALLOCATION, share_distance
from verify_rates.theory.protocols._stated_rates import OF_A_RATE, StatedRate
from verify_rates.theory.protocols.evidence import IDENTITY_RTOL, Found
from verify_rates.theory.sources import Reading, Source

with later():
    import networkx as nx
    import numpy as np

    from verify_rates.solvers.topologies import get_topology
    from verify_rates.theory._notation.numbers import exact, number


_OF_THE_DUAL = UNIT_CONVEX | {"mixing": 0.5, "measure": share_distance}
_SHARES = "mean_i ||x_i(k) - x_i*||^2"
_RATE = StatedRate(
    DUAL_ALLOCATION,
    {"gamma": 0.05},
    _OF_THE_DUAL | {"compressor": {"Delta2": 1e-4}},
    _SHARES,
    constant=None,
    offset=12,
    floor=0.0002,
    factor=0.973,
)
_EXACT = StatedRate(
    DUAL_ALLOCATION,
    {"gamma": 0.05},
    _OF_THE_DUAL | {"compressor": {"delta": 1}},
    _SHARES,
    constant=None,
    offset=2,
    factor=0.951,
)
PAPER = Paper(
    "Distributed delay-tolerant strategies for equality-constraint sum-preserving resource allocation",
    "SSRN 4442740",
    rows=("002-18",),
    kind="convergence (constrained)",
    optimiser=Optimiser(
        "resource_agent",
        compressor="logarithmic(step=0.2)",
        topology="ring",
        problem="logistic(lam=0.01, shards=label)",
        chosen=("compressor", "topology", "problem"),
        differs="Ours is the agent form without delays, as we recall it from the authors' related papers. "
        "The method resource_delayed adds a constant delay.",
        bounded=_RATE.bounded(
            "resource_allocation.rate",
            "The bound is for a quantiser with a bounded absolute error, such as the uniform one, and its L and mu "
            "belong to the conjugates of the costs.",
        ),
    ),
)
SUMMARY = (
    "Agents on a graph share a fixed amount of a resource, and want the least total cost. Neighbours exchange "
    "quantised gradients and trade along their difference, so that the sum always stays the same."
)
_ON_A_RING: Asked = {"problem": "logistic(lam=0.01, shards=label)", "target": 0.01, "workers": 8, "topology": "ring"}
_WAITING = Contender("Agents that wait", "resource_agent(compressor=logarithmic(step=0.2))")
_UNQUANTISED = Contender("Exact messages", "resource_agent(compressor=identity)")
_NO_BATCH = "The gradients are exact, so there is no batch to choose."
EXPERIMENT = PaperExperiment(
    headline=(
        "The agents keep the sum of their shares at every step and still converge when their messages are delayed and "
        "quantised."
    ),
    needs="links with delays",
    own_task="an allocation problem",
    races=(
        Race(
            "an allocation over links with a delay",
            {**_ON_A_RING, "compute": "1ms", "latency": "{delay}ms", "size": "1kB"},
            Varied("delay", (1, 2, 4, 16), at=4, label="delay in steps"),
            method=Contender("Time-stamped updates", "resource_delayed(tau={delay}, compressor=logarithmic(step=0.2))"),
            baseline=_WAITING,
            switched_off=_WAITING,
            why_one_batch=_NO_BATCH,
        ),
        Race(
            "an allocation over narrow links",
            _ON_A_RING,
            BANDWIDTH,
            method=Contender("Quantised messages", _WAITING.method),
            baseline=_UNQUANTISED,
            switched_off=_UNQUANTISED,
            why_one_batch=_NO_BATCH,
        ),
    ),
    setting=(
        "The paper claims tolerance, not speed, and we know of no baseline in it. So the first race sets its two "
        "remedies for delays against each other: agents either update in every step from old, time-stamped messages, "
        "or wait until all messages have arrived. A step takes 1 ms there, and messages are small. All links have the "
        "same constant delay. The paper also allows delays that vary, and waiting then costs the longest one. The "
        "second race tests the quantiser alone."
    ),
    finding=(
        "The agents reach the accuracy at every delay, as the paper says. Neither remedy is much faster than the "
        "other: time-stamped updates come more often, but their best step size shrinks almost in proportion. They "
        "lead slightly at short delays, and no longer at the longest. Quantised messages need more steps than exact "
        "ones, but are about a third as long, so they pay on all but the widest link."
    ),
)

QUANTISERS = ("linear", "log(d=0.2)", "log(d=1)")
ALL = (*QUANTISERS, "uniform", "saturation")
EXTREMES = product(
    graph=("ring", "star", "complete"), n=6, mu=(0.2, 1.0), bent=(False, True), c=(0.1, 0.5, 0.9), seed=0
)

DESCENT = "eta*(1 - eta*L*c*lam_m/2)"  # resource_allocation.3, with c for the upper sector K
LIMIT = "2/(L*c*lam_m)"
RATE = "1 - 2*mu*eta*b*lam_2*(1 - eta*L*c*lam_m/2)"  # resource_allocation.4, with b for the lower sector
SIBLING = "b/c*lam_2/(u*c**2*lam_m**2)"  # resource_allocation.2: b/c is the ratio of the sector, f'' < 2u
SIBLING_REPAIRED = "b*lam_2/(u*c**2*lam_m**2)"
SECTOR = ("exp(-s/2)", "exp(s/2)")  # resource_allocation.5, with s for the step d of the logarithm
LEVEL_BITS = "ceiling(log(k)/log(2)) + 1"  # resource_allocation.6
STEPS = 60
DELAYED = 20  # updates with messages under way
LONG = 400  # windows of a switching graph
REACHED = 1e-6  # relative to the first suboptimality
RESOLVED = 1e-9  # relative to the first suboptimality; below this, a rounding error of 1e-15 is more than a millionth
SHARE_RTOL = 1e-5  # the accuracy of suboptimalities above RESOLVED


# --- nonlinearities: g(z), with the sector lower*z^2 <= z*g(z) <= upper*z^2 -------------------------------------------


def linear(z: Any) -> Any:
    return z


def log_quantiser(z: float, d: float) -> float:
    """``sgn(z)*exp(d*round(ln|z|/d))``, 0 at 0."""
    return 0.0 if z == 0 else math.copysign(math.exp(d * round(math.log(abs(z)) / d)), z)


def uniform_quantiser(z: Any, width: Any) -> Any:
    """Round to the nearest multiple of the width.  Small values become 0, so there is no lower sector."""
    return width * round(z / width)


def saturation(z: Any, top: Any) -> Any:
    return max(-top, min(top, z))


def shifted(z: Any) -> Any:
    """Round down.  This function is not odd."""
    return math.floor(z)


NONLINEARITIES: dict[str, tuple[Callable[[Any], Any], float, float]] = {
    "linear": (linear, 1.0, 1.0),
    "half": (lambda z: z / 2, 0.5, 0.5),
    "log(d=0.2)": (lambda z: log_quantiser(z, 0.2), math.exp(-0.1), math.exp(0.1)),
    "log(d=1)": (lambda z: log_quantiser(z, 1.0), math.exp(-0.5), math.exp(0.5)),
    "uniform": (lambda z: uniform_quantiser(z, Fraction(1, 2)), 0.0, 2.0),
    "saturation": (lambda z: saturation(z, Fraction(3, 2)), 0.0, 1.0),
}


# --- the two dynamics -------------------------------------------------------------------------------------------------


def link_step(x: list[Any], psi: list[Any], W: Any, eta: Any, g: Callable[[Any], Any]) -> list[Any]:
    """``x_i - eta*sum_j W_ij g(psi_i - psi_j)``."""
    n = range(len(x))
    return [x[i] - eta * sum(W[i][j] * g(psi[i] - psi[j]) for j in n if W[i][j]) for i in n]


def agent_step(x: list[Any], psi: list[Any], W: Any, eta: Any, g: Callable[[Any], Any]) -> list[Any]:
    """``x_i - eta*sum_j W_ij (g(psi_i) - g(psi_j))``."""
    sent, n = [g(v) for v in psi], range(len(x))
    return [x[i] - eta * sum(W[i][j] * (sent[i] - sent[j]) for j in n if W[i][j]) for i in n]


FORMS = {"link": link_step, "agent": agent_step}


@dataclass(frozen=True, eq=False)
class Allocation:
    """``min sum f_i(x_i)``, ``sum x_i = total``, f_i'' between mu and L:
    ``f_i' = L_i (x - c_i)`` plus a bounded bend where ``bent``.
    """

    slopes: np.ndarray  # (n,) L_i
    centres: np.ndarray  # (n,)
    mu: float
    L: float
    bent: bool

    def psi(self, x: np.ndarray) -> np.ndarray:
        """Return f_i'(x_i).  The bend has a slope in [-(L-mu)/4, (L-mu)/4].
        The rest has a slope in the middle half of [mu, L].
        """
        z = x - self.centres
        return self.slopes * z + ((self.L - self.mu) / 4 * np.sin(z) if self.bent else 0.0)

    def value(self, x: np.ndarray) -> float:
        z = x - self.centres
        return float(np.sum(self.slopes * z**2 / 2 + ((self.L - self.mu) / 4 * (1 - np.cos(z)) if self.bent else 0.0)))

    def optimum(self, total: float) -> float:
        """Find the least value for a given sum.  Bisection finds the multiplier, and Newton steps find each share."""

        def shares(lam: float) -> np.ndarray:
            z = lam / self.slopes
            for _ in range(20):
                bend, curve = ((self.L - self.mu) / 4 * f(z) if self.bent else 0.0 * z for f in (np.sin, np.cos))
                z = z - (self.slopes * z + bend - lam) / (self.slopes + curve)
            return self.centres + z

        low, high = -1e3, 1e3
        for _ in range(100):
            middle = (low + high) / 2
            low, high = (middle, high) if shares(middle).sum() < total else (low, middle)
        return self.value(shares((low + high) / 2))


def allocation(n: int, mu: float, L: float, bent: bool, seed: int) -> Allocation:
    """Random agents; the least and the largest curvature are reached."""
    if not 0 < mu <= L:
        raise UsageError(f"an allocation needs 0 < mu <= L, not mu = {mu!r}, L = {L!r}.")
    rng, room = np.random.default_rng([seed, n]), (L - mu) / 4 if bent else 0.0
    return Allocation(
        np.concatenate([[mu + room, L - room], rng.uniform(mu + room, L - room, n - 2)]),
        rng.normal(size=n) * 3,
        mu,
        L,
        bent,
    )


def weights(graph: str, n: int, seed: int = 0) -> np.ndarray:
    """A symmetric weight matrix of a named graph, (n, n), with random positive weights and no diagonal."""
    A = nx.to_numpy_array(get_topology(graph, n).graph, nodelist=range(n), weight=None)
    drawn = np.triu(A * np.random.default_rng([seed, n, 1]).uniform(0.5, 1.5, (n, n)))
    return drawn + drawn.T


def spectrum(W: np.ndarray) -> tuple[float, float]:
    """``(lambda_2, lambda_n)`` of the Laplacian."""
    values = np.linalg.eigvalsh(np.diag(W.sum(axis=1)) - W)
    return float(values[1]), float(values[-1])


@claim(
    "resource_allocation.1",
    "With symmetric weights, the agent form keeps the sum of the shares exactly. "
    "The link form does so if g is also odd.",
    method="resource_agent",
    kind="property",
    grid=(
        *product(form=("agent", "link"), g=("uniform", "saturation", "cube"), n=(2, 5), seed=(0, 1)),
        *product(form="agent", g="floor", n=(2, 5), seed=0),
    ),
    domain={"n": (1, 8)},
)
@claim(
    "resource_allocation.1.even",
    "The link form keeps the sum for any g, odd or not.",
    kind="property",
    grid=product(form="link", g="floor", n=2, seed=0),
    source="a reading without the condition",
    expect="fails",
    domain={"n": (1, 8)},
)
def sum_kept(form: str, g: str, n: int, seed: int) -> Found:
    """Count the steps that change the sum, with random symmetric weights and slopes in fractions."""
    rng = np.random.default_rng([seed, n])

    def drawn(*shape: int) -> Any:
        return np.vectorize(lambda v: Fraction(int(v), 16), otypes=[object])(rng.integers(-40, 40, shape))

    function = {**{k: v[0] for k, v in NONLINEARITIES.items()}, "cube": lambda z: z**3, "floor": shifted}[g]
    x, wrong = list(drawn(n)), 0
    for _ in range(STEPS):
        W = abs(np.triu(drawn(n, n), 1))
        moved = FORMS[form](x, list(drawn(n)), W + W.T, Fraction(1, 8), function)
        wrong += sum(moved) != sum(x)
        x = moved
    return Found.count(wrong, STEPS)


@claim(
    "resource_allocation.2",
    "The link form converges under the step condition of sibling papers, eta < (b/c)*lam_2/(u*c^2*lam_n^2), "
    "as we recall it.",
    kind="property",
    grid=product(repaired=False, g=("half", "linear"), n=(2, 3), share=((99, 100),)),
    source=Source("recalled from sibling papers", read=Reading.MEMORY),
    expect="fails",
    domain={"n": (2, 20)},
)
@claim(
    "resource_allocation.2.repaired",
    "The link form converges for eta < b*lam_2/(u*c^2*lam_n^2). This implies the condition of"
    " resource_allocation.3, as b*lam_2 <= c*lam_n.",
    kind="property",
    grid=product(repaired=True, g=("half", "linear"), n=(2, 3), share=((1, 2), (99, 100))),
    domain={"n": (2, 20)},
)
def sibling(repaired: bool, g: str, n: int, share: tuple[int, int]) -> Found:
    """Take one step in fractions, on equal quadratics f = x^2 with a linear g on a complete graph.

    The step size is ``share`` of the largest eta.  The result is the factor by which the deviation
    of the slopes changes.
    Convergence needs a factor of at most 1.
    """
    function, lower, upper = NONLINEARITIES[g]
    values = {"b": Fraction(lower), "c": Fraction(upper), "u": 1, "lam_2": n, "lam_m": n}
    eta = Fraction(*share) * exact(SIBLING_REPAIRED if repaired else SIBLING, values)
    W = [[int(i != j) for j in range(n)] for i in range(n)]
    x = [Fraction(1), Fraction(-1)] + [Fraction(0)] * (n - 2)
    moved = link_step(x, [2 * v for v in x], W, eta, function)
    factor = abs(moved[0])
    return Found.exact(factor, 1.0, proves=True, message=f"eta = {eta}, deviations change by {factor} a step")


def _follow(
    made: Allocation, W: np.ndarray, eta: float, g: Callable[[Any], Any], steps: int
) -> Iterable[tuple[np.ndarray, np.ndarray]]:
    x = np.zeros(len(made.centres))
    for _ in range(steps):
        psi = made.psi(x)
        yield x, psi
        x = np.array([float(v) for v in link_step(list(x), list(psi), W, eta, g)])


def _setup(
    graph: str, g: str, n: int, mu: float, bent: bool, c: float, seed: int
) -> tuple[Allocation, np.ndarray, dict[str, float]]:
    made, W = allocation(n, mu, 1.0, bent, seed), weights(graph, n, seed)
    lam_2, lam_m = spectrum(W)
    _, lower, upper = NONLINEARITIES[g]
    values = {"mu": mu, "L": 1.0, "b": lower, "c": upper, "lam_2": lam_2, "lam_m": lam_m}
    return made, W, values | {"eta": c * number(LIMIT, values)}


@claim(
    "resource_allocation.3",
    "Descent of the link form: F falls by at least eta*(1 "
    "- eta*l*c*lam_n/2)*psi'L_q psi for every eta < 2/(l*c*lam_n).",
    grid=tuple({"g": g, **p} for g in ALL for p in EXTREMES if p["bent"] and p["mu"] < 1 and p["c"] != 0.5),
    kind="bound",
    domain={"n": (2, 10), "mu": (0.05, 1.0), "c": (0.01, 2.0)},
    when=("c < 1",),
)
def descent(graph: str, g: str, n: int, mu: float, bent: bool, c: float, seed: int) -> Found:
    """The largest excess of ``F(k+1) - F(k)`` over its bound, relative to the first value, at c of the limit."""
    made, W, values = _setup(graph, g, n, mu, bent, c, seed)
    function, share = NONLINEARITIES[g][0], number(DESCENT, values)
    along = list(_follow(made, W, values["eta"], function, STEPS))
    scale, worst = made.value(along[0][0]) - made.optimum(0.0), -math.inf
    for (x, psi), (after, _) in itertools.pairwise(along):
        energy = sum(W[i, j] * float(function(psi[i] - psi[j])) * (psi[i] - psi[j]) for i in range(n) for j in range(i))
        worst = max(worst, made.value(after) - made.value(x) + share * energy)
    return Found.identity(worst / scale, f"largest excess {worst / scale:.2e} of the first suboptimality")


@claim(
    "resource_allocation.3.switching",
    "For eta < 2/(l*c*lam_n), descent and convergence hold if the links of a ring take turns and one step of "
    "every window has no link.",
    kind="property",
    grid=product(g=("linear", "log(d=1)"), n=5, window=(2, 4), c=0.5, seed=(0, 1)),
    domain={"n": (3, 6), "window": (2, 5), "c": (0.3, 0.9)},
)
def switching(g: str, n: int, window: int, c: float, seed: int) -> Found:
    """Run on a graph that changes.  Only the links of ``window`` steps together connect it.

    The links of a ring take turns, and one step of every window has no link.  No step may raise the value.
    A step without a link must not change it.  The last suboptimality must be at most a millionth of the first.
    """
    made, W, values = _setup("ring", g, n, 0.3, True, c, seed)
    function, links = NONLINEARITIES[g][0], [(i, (i + 1) % n) for i in range(n)]
    x, best, wrong = np.zeros(n), made.optimum(0.0), 0
    first = made.value(x) - best
    for t in range(LONG * window):
        on = np.zeros((n, n))
        for i, j in links[t % window :: window - 1] if t % window < window - 1 else []:
            on[i, j] = on[j, i] = W[i, j]
        moved = np.array([float(v) for v in link_step(list(x), list(made.psi(x)), on, values["eta"], function)])
        wrong += made.value(moved) > made.value(x) + IDENTITY_RTOL * first
        wrong += not on.any() and not np.array_equal(moved, x)
        x = moved
    left = (made.value(x) - best) / first
    wrong += left > REACHED
    return Found.exact(wrong, 0.0, message=f"suboptimality falls to {left:.1e} of its start")


@claim(
    "resource_allocation.1.delays",
    "Time-stamped messages keep the sum at every update if both directions of a link have the same delay.",
    kind="property",
    grid=product(alike=True, g=("linear", "uniform"), n=(2, 4), taubar=(0, 3), seed=0),
    domain={"n": (2, 6), "taubar": (0, 8)},
)
@claim(
    "resource_allocation.1.delays.any",
    "Time-stamped messages keep the sum at every update, whatever the delays.",
    kind="property",
    grid=product(alike=False, g="linear", n=(2, 4), taubar=1, seed=0),
    source="a reading without the condition",
    expect="fails",
    domain={"n": (2, 6), "taubar": (0, 8)},
)
def stamped(alike: bool, g: str, n: int, taubar: int, seed: int) -> Found:
    """Count the updates after which time-stamped messages have changed the sum, in fractions.

    Agent i applies ``-eta W_ij g(psi_i(k) - psi_j(k))`` when j's message of time k arrives; ``alike`` gives both
    directions of a link the same delay.  Once all messages have arrived the sum has to be back in any case.
    """
    rng, function = np.random.default_rng([seed, n]), NONLINEARITIES[g][0]
    x = [Fraction(int(v), 16) for v in rng.integers(-40, 40, n)]
    total, wrong = sum(x), 0
    under_way: dict[int, list[tuple[int, Fraction]]] = {}
    for t in range(DELAYED + taubar + 1):
        if t < DELAYED:
            psi = [(i + 1) * v for i, v in enumerate(x)]
            delays = rng.integers(0, taubar + 1, (n, n))
            for i, j in itertools.permutations(range(n), 2):
                late = delays[min(i, j), max(i, j)] if alike else delays[i, j]
                under_way.setdefault(t + int(late), []).append((i, Fraction(1, 8 * n) * function(psi[i] - psi[j])))
        for i, change in under_way.pop(t, []):
            x[i] -= change
        wrong += sum(x) != total
    message = f"the sum is off after {wrong} of {t + 1} updates"
    wrong += DELAYED * (sum(x) != total)
    return Found.exact(wrong, 0.0, message=message)


@claim(
    "resource_allocation.3.limit",
    "With g(z) = z and equal curvature the limit 2/(l*lam_n) is sharp.",
    kind="iff",
    grid=product(graph=("ring", "star", "complete"), n=(2, 5), seed=0),
    domain={"n": (2, 20)},
)
def step_limit(graph: str, n: int, seed: int) -> Found:
    """Read the largest stable step size from the eigenvalues of one step, with g(z) = z."""
    W = weights(graph, n, seed)
    made = Allocation(np.ones(n), np.zeros(n), 1.0, 1.0, False)
    step = np.stack([link_step(list(row), list(made.psi(row)), W, 1.0, linear) for row in np.eye(n)], axis=1)
    limit = 2 / float(np.max(1 - np.linalg.eigvalsh(step)))
    said = number(LIMIT, {"L": 1.0, "c": 1.0, "lam_m": spectrum(W)[1]})
    return Found.exact(limit, said, "==", proves=True, message=f"converges up to eta = {limit:.10g}")


@claim(
    "resource_allocation.4",
    "Under strong convexity, the link form converges linearly with the factor 1 - 2*mu*eta*b*lam_2*(1 "
    "- eta*l*c*lam_n/2).",
    grid=tuple({"g": g, **p} for g in QUANTISERS for p in EXTREMES if p["bent"] == (p["mu"] < 1)),
    kind="bound",
    domain={"n": (2, 10), "mu": (0.05, 1.0), "c": (0.01, 2.0)},
    when=("c < 1",),
)
def linear_rate(graph: str, g: str, n: int, mu: float, bent: bool, c: float, seed: int) -> Found:
    """Compare the largest ratio of two consecutive suboptimalities with the factor."""
    made, W, values = _setup(graph, g, n, mu, bent, c, seed)
    best, factor = made.optimum(0.0), number(RATE, values)
    left = [made.value(x) - best for x, _ in _follow(made, W, values["eta"], NONLINEARITIES[g][0], STEPS)]
    ratios = [b / a for a, b in itertools.pairwise(left) if a > RESOLVED * left[0]]
    return Found.exact(max(ratios), factor * (1 + SHARE_RTOL), message=f"{len(ratios)} steps, factor {factor:.6g}")


@claim(
    "resource_allocation.5",
    "The log quantiser satisfies exp(-d/2)*z^2 <= z*q(z) <= exp(d/2)*z^2. It reaches both ends.",
    kind="property",
    grid=product(d=((1, 5), (1, 1), (2, 1))),
    domain={"d": tuples(range(1, 9), 2)},
)
def log_sector(d: tuple[int, int]) -> Found:
    """With z = exp(d*r) the ratio q(z)/z is exp(d*(round(r) - r)), whose exponents are enumerated in fractions.

    ``round(r) - r`` has period 1 and is linear between half-integers, where both roundings are tried.
    """
    width = Fraction(*d)
    offsets = [Fraction(k, 64) for k in range(-32, 33)]
    reached = [(-width * r) for r in offsets]  # r in [-1/2, 1/2] is rounded to 0, or at the ends to either side
    low, high = (number(text, {"s": width}) for text in SECTOR)
    ends = (math.exp(min(reached)), math.exp(max(reached)))
    wrong = sum(not math.isclose(a, b, rel_tol=IDENTITY_RTOL) for a, b in zip(ends, (low, high), strict=True))
    for r in offsets:
        for shift in (-3, 0, 5):
            z = math.exp(float(width * (r + shift)))
            wrong += not low * (1 - IDENTITY_RTOL) <= log_quantiser(-z, float(width)) / -z <= high * (1 + IDENTITY_RTOL)
    return Found.count(wrong, 2 + 3 * len(offsets), proves=True)


@claim(
    "resource_allocation.6",
    "A message of the agent form has ceil(log2(#levels)) + 1 bits, where 0 counts as a level."
    " The link form quantises what it has received.",
    grid=product(levels=tuple(range(1, 34)), zero=True),
    kind="bound",
    domain={"levels": (1, 5000)},
)
@claim(
    "resource_allocation.6.magnitudes",
    "ceil(log2(#levels)) + 1 bits suffice if #levels counts only the magnitudes other than 0.",
    grid=product(levels=tuple(range(1, 10)), zero=False),
    source="a reading of #levels",
    expect="fails",
    kind="bound",
    domain={"levels": (1, 5000)},
)
def code_bits(levels: int, zero: bool) -> Found:
    """Count the bits that distinguish all messages, and compare with the formula.

    ``levels`` counts magnitudes.  With ``zero``, one of them is 0.  Otherwise 0 is an extra message.
    """
    magnitudes = range(levels) if zero else range(1, levels + 1)
    messages = {sign * m for sign in (1, -1) for m in magnitudes} | {0}
    bits = (len(messages) - 1).bit_length()
    return Found.exact(
        bits, number(LEVEL_BITS, {"k": levels}), proves=True, message=f"{len(messages)} messages need {bits} bits"
    )


@claim(
    "resource_allocation.6.delays",
    "Let the delays be unknown but at most taubar. "
    "Updating every taubar+1 ticks gives the same steps as the dynamics without delays.",
    kind="property",
    grid=product(form=("link", "agent"), g=("linear", "log(d=1)"), n=5, taubar=(0, 3), seed=0),
    domain={"n": (2, 8), "taubar": (0, 8)},
)
def slow_clock(form: str, g: str, n: int, taubar: int, seed: int) -> Found:
    """Let agents update every taubar+1 ticks under random delays, and compare with a run without delays.

    Every message carries the slopes of its own update.
    It is a violation if an agent lacks one of them at the next update.
    """
    made, W = allocation(n, 0.5, 1.0, True, seed), weights("ring", n, seed)
    eta, function, rng = 0.5 / spectrum(W)[1], NONLINEARITIES[g][0], np.random.default_rng([seed, 9])
    x, plain, wrong, known = np.zeros(n), np.zeros(n), 0, np.zeros((n, n))
    for tick in range(STEPS * (taubar + 1)):
        if tick % (taubar + 1) == 0:
            due = tick + rng.integers(0, taubar + 1, (n, n))
            psi = made.psi(x)
        known = np.where(due == tick, psi[None, :], known)  # what i has heard of j
        if tick % (taubar + 1) == taubar:
            x = np.array(
                [
                    float(FORMS[form](list(x), list(np.where(W[i] > 0, known[i], psi)), W, eta, function)[i])
                    for i in range(n)
                ]
            )
            plain = np.array([float(v) for v in FORMS[form](list(plain), list(made.psi(plain)), W, eta, function)])
            wrong += not np.array_equal(x, plain)
    return Found.count(wrong, STEPS)


_CONJUGATES = (
    "Take gamma = 0.05, no delays, and one symmetric mixing matrix with all eigenvalues but the"
    " largest in [-0.5, 0.5]. In this claim the f_i are the conjugates of the costs, so a cost has a curvature"
    " between 1/L and 1/mu. zeta2_star bounds the mean squared distance of the first shares from the best ones."
)


@claim(
    "resource_allocation.rate",
    "Our bound for a variant: the agent form with a quantiser that has ||q(z) - z||^2 <= Delta2 for all z. The uniform"
    f" quantiser is such a one, and the logarithmic one is not. {_CONJUGATES} {_RATE.text}",
    method="resource_agent",
    **OF_A_RATE,
)
def _rate() -> Found:
    """The shares are the dual variables of a consensus on the marginal cost.  Prove the bound for that dual ascent."""
    return _RATE.found()


@claim(
    "resource_allocation.rate.exact",
    f"Our bound for a variant: the agent form without a quantiser. {_CONJUGATES} {_EXACT.text}",
    method="resource_agent",
    **OF_A_RATE,
)
def _exact() -> Found:
    """Prove the bound for the same dual ascent, with exact messages."""
    return _EXACT.found()
