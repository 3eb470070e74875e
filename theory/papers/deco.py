"""DeCo-SGD (arXiv 2507.17346).  In our notation: a is bw, b is lat, theta is x."""

import math
from fractions import Fraction

from verify_rates._support.lazy_imports import later
from verify_rates.theory._experiment import DISTANCE, Contender, Map, PaperExperiment, Race, Varied
from verify_rates.theory._tightness.shared_settings import for_every_worker
from verify_rates.theory.claims import Bounded, Claim, Optimiser, Paper, Setting, claim, product
from verify_rates.theory.sources import Reading, Source

with later():
    import numpy as np
    import sympy as sp

    from verify_rates.problems import get_problem
    from verify_rates.solvers._engine.run import simulate
    from verify_rates.theory._lyapunov.state_theorem.monomials import Monomial
    from verify_rates.theory._lyapunov.stored import stored_theorem
    from verify_rates.theory._notation.numbers import holds, number
    from verify_rates.theory._notation.symbols import parse, parse_condition
    from verify_rates.theory._quadratic.transfer import quadratic
    from verify_rates.theory._time_complexity.answer import InSeconds
    from verify_rates.theory._time_complexity.step_price import StepPricer
    from verify_rates.theory._time_complexity.theorem_law import law_of_theorem
    from verify_rates.theory._timeline.line import timeline
    from verify_rates.theory.protocols._lines import function, pace_of, printed
    from verify_rates.theory.protocols._streams import same_maximum
    from verify_rates.theory.protocols.evidence import Found, each_case, relative, trace


PAPER = Paper(
    "DeCo-SGD: Taming Latency and Bandwidth",
    "arXiv 2507.17346",
    rows=("002-0",),
    kind="convergence, cost model, schedule",
    optimiser=Optimiser(
        "dd_ef_sgd",
        {"tau": 2},
        compressor="topk:10%",
        chosen=("tau", "compressor"),
        differs="DeCo chooses the staleness and the compression anew as the network changes, and this step keeps "
        "them. On a recorded trace, compare runs that controller as deco_sgd.",
        bounded=Bounded(theorem="dd_ef_sgd.nonconvex"),
    ),
)
SUMMARY = (
    "DeCo-SGD combines two remedies for a slow network: it compresses gradients with error feedback, and it applies "
    "their average some steps late. It chooses the compression and the delay to suit the bandwidth and the latency. "
    "Its abstract says that staleness amplifies the harm of compression exponentially. In our exact worst-case rates "
    "the two costs add instead: each step of delay adds 5.5 to 10.3 iterations to those that shrink the distance by a "
    "factor e, at five compression ratios from 1 to 0.1. These rates are for delays up to 4, mu/L = 0.1, a common "
    "minimiser and no noise. Our nonconvex bound deco.5 is additive too. We have not read the paper's theorem, and an "
    "upper bound with an exponential factor can still be true."
)
_BY_CLASS = "logistic(data=digits_squares, lam=0.0002, batch=8, shards=label)"
_SGD = Contender("SGD", "gd")
_TRACES = {"fixed broadband": "fcc_broadband.csv", "3G on a bus": "hsdpa_bus.csv"}  # all that the repository has


def _along(name: str) -> Race:
    """The regression on a recorded trace, whose mean is that of its race on constant networks."""
    trace = f"tests/data/networks/{_TRACES[name]}"
    return Race(
        f"the regression along a trace of {name}",
        {"problem": _BY_CLASS, **DISTANCE, "compute": "200ms", "trace": trace, "bandwidth": "500Mbit/s"},
        Varied("latency", ("200ms", "1s"), at="1s"),
        method=Contender("DeCo-SGD", "deco_sgd"),
        baseline=_SGD,
        switched_off=Contender("its choice for the mean", "deco_static"),
        rivals=(Contender("the best static choice in hindsight", "dd_ef_sgd"),),
    )


EXPERIMENT = PaperExperiment(
    headline="Fitting the delay and the compression to the network makes training up to 5.07 times faster than "
    "distributed SGD, and 1.37 times faster than a static choice of them.",
    needs="a high latency and little bandwidth",
    races=(
        Race(
            "a logistic regression on non-IID data",
            {"problem": _BY_CLASS, **DISTANCE, "compute": "200ms", "bandwidth": "500Mbit/s"},
            Varied("latency", ("200ms", "1s", "5s"), at="1s", along={"tau": (2, 6, 26)}),
            method=Contender("DeCo-SGD", "dd_ef_sgd(tau={tau}, compressor=topk:6)"),
            baseline=_SGD,
            switched_off=Contender("a static choice for 200 ms and 500 Mbit/s", "dd_ef_sgd(tau=2, compressor=topk:6)"),
            others=(Contender("delay and share tuned by runs", "dd_ef_sgd"),),
        ),
        Race(
            "the small language model",
            {"problem": "language(batch=64)", "budget": 512, "compute": "200ms", "latency": "1s"},
            Varied(
                "bandwidth", ("5Gbit/s", "500Mbit/s", "100Mbit/s"), at="500Mbit/s", along={"share": (100, 4.7, 0.94)}
            ),
            method=Contender("DeCo-SGD", "dd_ef_sgd(tau=6, compressor=topk:{share}%)"),
            baseline=_SGD,
            switched_off=Contender(
                "a static choice for 200 ms and 500 Mbit/s", "dd_ef_sgd(tau=2, compressor=topk:4.7%)"
            ),
            batches=(1, 2, 4, 8),
        ),
        *map(_along, _TRACES),
    ),
    setting="Four workers need 200 ms for a batch. On a constant network, DeCo-SGD sends the largest share that the "
    "link carries during one step, and takes the least delay that hides the message. This is its rule as we recall "
    "it, with the indices and the download paid for. It keeps that choice when it gets a larger batch. The static "
    "choice is the one for 200 ms and 500 Mbit/s. The paper's network changes during a run, so the regression also "
    "runs along both recorded traces that the repository has, from the FCC and from Riiser et al. (MMSys 2013). Each "
    "is scaled to a mean of 500 Mbit/s. There the controller chooses anew every ten steps, from its finished "
    "transfers, and minimises the factor of deco.3. The intervals include 16 starts in the trace. We fixed these two "
    "races before their first run. We have read the paper's abstracts, and only recall its rule.",
    hindsight="In a first run on constant networks, two shares had been rounded up, so that their messages did not "
    "fit into a step. We rounded them down, which is one entry less.",
    finding="The gain over SGD appears on both tasks, and a smaller one stays when SGD gets its best batch. The rule "
    "can beat a static choice that was made for another link. Adapting during a run gains little or nothing over one "
    "that was made for the same link. On broadband, the controller leads neither static choice. On the bus, where the "
    "bandwidth varies more, it is about 1.2 times faster than its own choice for the mean, though clearly so only at "
    "the shorter latency. But it ties with the best static choice in hindsight. That choice simply sends less, which "
    "costs this task few steps. The controller needs no such search, though its step size was tuned on the trace too. "
    "On constant networks, the rule does at least as well on the regression as tuning by runs, and it beats the static "
    "choice once the latency grows. On the language model, the longer delay costs as much in steps as it saves in "
    "waiting, so the rule beats the static choice only at the lowest bandwidth. Compression adds only about a tenth to "
    "the steps of the delayed method.",
    our_bound=Contender(
        "DeCo-SGD with tuned delay and share",
        "dd_ef_sgd",
        {"problem": _BY_CLASS, **DISTANCE, "compute": "200ms", "bandwidth": "500Mbit/s", "latency": "200ms,1s,5s"},
    ),
    not_drawn="a description quotes one factor of the theorem, and the rest we only recall",
    map=Map(
        "How much delay and compression?",
        "The map has the regression on non-IID data, and every cell and baseline gets its best learning rate and "
        "batch. A star marks the paper's rule as we recall it, which chooses for the given batch.",
        {
            "methods": ["dd_ef_sgd"],
            "over": {"tau": "0|1|2|6|16", "delta": "0.016|0.047|0.125|1"},
            "problem": _BY_CLASS,
            "workers": 4,
            **DISTANCE,
            "compute": "200ms",
            "latency": "1s",
            "bandwidth": "500Mbit/s",
        },
        verdict="On a slow link DeCo-SGD beats SGD, also when both get their best batch, and its rule picks one of the "
        "fastest cells of the map. But SGD with momentum beats every cell, and adapting during a run gains nothing "
        "over the best static choice for the same link. We prove a bound of our own for all delays and compression "
        "ratios, in which their costs add.",
        rule={"tau": 6, "delta": 6 / 128},
    ),
    without_idea="without adapting",
)
QUADRATIC = {"problem": {"name": "quadratic", "n": 4, "d": 20, "L": 1.0, "mu": 0.05, "zeta2_star": 1.0, "sigma2": 0.5}}
REAL = {"problem": {"name": "logistic", "data": "breast_cancer", "n": 10, "lam": 1e-2, "sigma2": 0.5}}
NONCONVEX = {"problem": {"name": "nonconvex_logistic", "data": "breast_cancer", "n": 4, "lam": 1e-1, "sigma2": 0.5}}
GROWTH = dict(n=4, d=20, k=10, steps=4000, seed=0)

PHI_A = "(1-delta)/(delta*(1-delta)**tau)"  # deco.2, as quoted
PHI_B = "(1-delta)/(delta*(1-delta/2)**tau)"  # deco.3
ADDITIVE = "tau**2 + 2*(1-delta)/delta**2"  # the square under the root of deco.5's step size
OBJECTIVES = {"phi_A": PHI_A, "phi_B": PHI_B, "additive": ADDITIVE}

BOUND = (  # deco.5
    "4*F0/(gamma*N) + 2*L*gamma*sigma2/n + 4*L**2*gamma**2*(4*(1-delta)*zeta2_sup/delta**2 "
    "+ 2*(1-delta)*sigma2/delta + 2*tau*sigma2/n)"
)
STEPS = 60


@claim(
    "deco.1",
    "xtil_t = x_t - gamma*mean e_(t-tau) - gamma*(the last tau mean gradients) is plain SGD: "
    "xtil_(t+1) = xtil_t - gamma*gbar_t.",
    method="dd_ef_sgd",
    grid=product(
        problem=("quadratic", "logistic"), compressor=("topk(k=3)", "scaled_sign"), tau=(0, 1, 4), seed=(0, 1)
    ),
    domain={"tau": (0, 20), "gamma": (0.001, 0.5)},
)
def virtual_sequence(problem: str, compressor: str, tau: int, seed: int, gamma: float = 0.1) -> Found:
    """``xtil_t = x_t - gamma*ebar_{t-tau} - gamma*sum_{s=t-tau}^{t-1} gbar_s`` is plain SGD, whatever is compressed."""
    _, states, gradients = trace(
        "dd_ef_sgd", problem, {"gamma": gamma, "tau": tau}, STEPS, compressor=compressor, seed=seed, sigma2=0.5
    )
    gbar = [np.mean(g, axis=0) for (g,) in gradients]

    def virtual(t: int) -> np.ndarray:
        memory = states[max(0, t - tau)].e.mean(axis=0)
        return states[t].x - gamma * memory - gamma * sum(gbar[max(0, t - tau) : t], np.zeros_like(memory))

    off = [virtual(t + 1) - virtual(t) + gamma * gbar[t] for t in range(STEPS)]
    return Found.identity(relative(off, [virtual(t) for t in range(STEPS)]))


def _in_delta(text: str, tau: int) -> tuple[sp.Expr, sp.Symbol]:
    delta = sp.Symbol("delta", positive=True)
    return parse(text).subs({s: tau if s.name == "tau" else delta for s in parse(text).free_symbols}), delta


@claim(
    "deco.2",
    "A description of the paper quotes the factor phi_A = (1-delta)/(delta*(1-delta)^tau). We observe that for"
    " tau >= 2 it tends to infinity as delta -> 1, and is least at delta = 1/tau. This is not the paper's claim.",
    kind="property",
    grid=product(tau=(2, 3, 6, 20)),
    source="derived",
    domain={"tau": (0, 30)},
    when=("tau >= 2",),
)
def phi_a_shape(tau: int) -> Found:
    """phi_A tends to infinity as delta -> 1, and its only stationary point in (0, 1), a minimum, is 1/tau."""
    phi, delta = _in_delta(PHI_A, tau)
    stationary = [r for r in sp.solve(sp.together(sp.diff(phi, delta)), delta) if r.is_real and 0 < r < 1]
    wrong = [stationary != [sp.Rational(1, tau)], sp.limit(phi, delta, 1, "-") is not sp.oo]
    wrong.append(not sp.diff(phi, delta, 2).subs(delta, sp.Rational(1, tau)) > 0)
    return Found.among(wrong, proves=True)


@claim(
    "deco.3",
    "The factor phi_B = (1-delta)/(delta*(1-delta/2)^tau) vanishes as delta -> 1.",
    kind="property",
    grid=product(tau=(0, 2, 6, 20)),
    source=Source("the paper", read=Reading.MEMORY),
    domain={"tau": (0, 30)},
)
def phi_b_shape(tau: int) -> Found:
    """phi_B tends to 0 as delta -> 1."""
    phi, delta = _in_delta(PHI_B, tau)
    return Found.count(int(sp.limit(phi, delta, 1, "-") != 0), 1, proves=True)


@claim(
    "deco.8",
    "phi_B = (1-delta)/(delta*(1-delta/2)^tau) falls in delta on all of (0, 1) iff tau < 3 + 2*sqrt(2).",
    kind="iff",
    grid=product(tau=(0, 1, 3, 5, 6, 10)),
    domain={"tau": (0, 30)},
)
def phi_b_monotone(tau: int) -> Found:
    """phi_B falls on all of (0, 1) iff tau < 3 + 2*sqrt(2), by counting the roots of its derivative's numerator."""
    phi, delta = _in_delta(PHI_B, tau)
    slope = sp.Poly(sp.numer(sp.together(sp.cancel(sp.diff(phi, delta) / phi))), delta)
    sign = sp.diff(phi, delta).subs(delta, sp.Rational(1, 1000))
    falls = bool(sign < 0) and not any(0 < r < 1 for r in sp.real_roots(slope))
    said = holds(parse_condition("tau < 3 + 2*sqrt(2)"), {"tau": tau})
    return Found.count(int(falls != said), 1, proves=True)


@claim(
    "deco.9",
    "Delayed gradient descent on a quadratic is stable iff 0 < gamma*L < 2*sin(pi/(2*(2*tau+1))).",
    method="dd_ef_sgd",
    kind="iff",
    grid=product(tau=(0, 1, 2, 3, 5, 8)),
    domain={"tau": (0, 10)},
)
def delayed_stability(tau: int) -> Found:
    """The stability limit of delayed gradient descent, from the step function's characteristic polynomial."""
    limit = float(quadratic("dd_ef_sgd", {"tau": tau}, compressor="identity").stability_limit(1.0))
    return Found.exact(
        limit, number("2*sin(pi/(2*(2*tau+1)))", {"tau": tau}), "==", proves=True, message=f"stable up to {limit:.12g}"
    )


@claim(
    "deco.6",
    "With a tuned step, deco.5 reaches eps within 128*L*F0*(sigma2/(n*eps^2) + (sqrt((1-delta)*zeta2)/delta +"
    " sqrt((1-delta)*sigma2/delta) + sqrt(tau*sigma2/n))/eps^(3/2) + (1 + tau + sqrt(1-delta)/delta)/eps) steps,"
    " before rounding up.",
    kind="property",
    grid=product(seed=tuple(range(4))),
    domain={
        **dict.fromkeys(("L", "F0", "eps"), (0.001, 1000.0)),
        **dict.fromkeys(("sigma2", "zeta2"), (0.0, 1000.0)),
        "n": (1, 1000),
        "tau": (0, 100),
        "delta": (0.0001, 1.0),
    },
)
def tuned_complexity(seed: int, **letters: float) -> Found:
    """Compare the smallest T of deco.5 at a tuned gamma with the stated order, for random parameters.

    Each term of the bound is at most eps/4 up to some gamma.
    We take the smallest of these four values, and T = 16*F0/(gamma*eps).
    Then T is at most 128 times the sum of the stated terms.
    """
    rng = np.random.default_rng([seed, 6])
    worst = 0.0
    for _ in range(1 if letters else 500):
        drawn = dict(zip(("L", "F0", "sigma2", "zeta2", "eps"), 10.0 ** rng.uniform(-3, 3, 5), strict=True))
        drawn |= {
            "n": int(rng.integers(1, 1000)),
            "tau": int(rng.integers(0, 100)),
            "delta": 10.0 ** rng.uniform(-4, 0),
        }
        L, F0, s2, z2, eps, n, tau, delta = (drawn | letters).values()
        root = math.sqrt(tau**2 + 2 * (1 - delta) / delta**2)
        noise = 4 * (1 - delta) * z2 / delta**2 + 2 * (1 - delta) * s2 / delta + 2 * tau * s2 / n
        gamma = 1 / max(4 * L * max(1, root), 8 * L * s2 / (eps * n), math.sqrt(16 * L**2 * noise / eps))
        steps = 16 * F0 / (gamma * eps)
        bound_at = function(BOUND, "F0 gamma N L sigma2 zeta2_sup n tau delta")(
            F0, gamma, steps, L, s2, z2, n, tau, delta
        )
        if bound_at > eps:
            return Found.exact(math.inf, 128.0, message="the tuned step misses the target")
        middle = math.sqrt((1 - delta) * z2) / delta + math.sqrt((1 - delta) * s2 / delta) + math.sqrt(tau * s2 / n)
        order = L * F0 * (s2 / (n * eps**2) + middle / eps**1.5 + (1 + tau + math.sqrt(1 - delta) / delta) / eps)
        worst = max(worst, steps / order)
    return Found.exact(worst, 128.0, message=f"largest constant {worst:.3g}")


def staleness_candidates(T_comp: Fraction, lat: Fraction, size: Fraction, bw: Fraction) -> list[tuple[int, Fraction]]:
    """deco.10: the pairs (tau, delta) among which DeCo chooses; seconds, bytes and bytes/s."""
    first = math.ceil(lat / T_comp)
    pairs = [
        (first, min(Fraction(1), bw * (first * T_comp - lat) / size)),
        (first + 1, min(Fraction(1), bw * T_comp / size)),
    ]
    return [(tau, delta) for tau, delta in pairs if delta > 0]


@claim(
    "deco.10",
    "Under full hiding only tau1 = ceil(lat/T_comp) and tau1 + 1 can be optimal, for objectives that fall in"
    " delta and rise in tau. phi_B is such an objective for tau <= 5 only.",
    kind="property",
    grid=(
        *product(objective=("additive", "phi_B"), seed=tuple(range(5))),
        *product(objective=("additive", "phi_B"), seed=0, lat=(0, 2), T_comp=1),
    ),
    source=Source("recalled and derived", read=Reading.MEMORY),
    domain={"T_comp": (0.01, 30.0), "lat": (0.0, 30.0), "size": (0.01, 30.0), "bw": (0.01, 30.0)},
)
def two_candidates(objective: str, seed: int, **letters: float) -> Found:
    """Compare the two candidates with a scan over tau.  For phi_B the claim covers tau < 5.83 only."""
    rng = np.random.default_rng([seed, 10])
    text, wrong, cases = OBJECTIVES[objective], 0, 0
    phi = sp.lambdify(
        sp.symbols("tau delta"), parse(text).subs({s: sp.Symbol(s.name) for s in parse(text).free_symbols}), "math"
    )
    for _ in range(10 if letters else 200):
        drawn = {name: [Fraction(int(rng.integers(1, 2000)), 64)] for name in ("T_comp", "lat", "size", "bw")}
        ((T_comp, lat, size, bw),) = each_case(letters, **drawn)
        chosen = staleness_candidates(T_comp, lat, size, bw)
        if objective == "phi_B" and chosen[-1][0] > 5:
            continue
        cases += 1
        last = 5 if objective == "phi_B" else chosen[-1][0] + 12
        hidden = [
            (tau, min(Fraction(1), bw * T_comp / size, bw * (tau * T_comp - lat) / size)) for tau in range(last + 1)
        ]
        best = min(phi(tau, delta) for tau, delta in hidden if delta > 0)
        wrong += min(phi(tau, delta) for tau, delta in chosen) > best * (1 + 1e-12)  # phi is a double
    return Found.count(wrong, cases)


PACE = "Max(T_comp, T_tx, (T_comp + T_tx + lat)/(tau + 1))"  # deco.11, T_tx = delta*size/bw
HIDDEN = "T_tx <= T_comp and tau*T_comp >= lat + T_tx"  # deco.12 with delta*size/bw = T_tx
SYNCHRONOUS = "T_comp + T_tx + lat"  # deco.13


def recursion(tau: int, T_comp: Fraction, T_tx: Fraction, lat: Fraction, steps: int) -> list[Fraction]:
    """deco.11: the moments ``A[k]`` at which the averages arrive, exactly as the recursion is printed."""
    C, E = Fraction(0), Fraction(0)
    A: list[Fraction] = []
    for k in range(steps):
        C = max(C, A[k - tau - 1] if k > tau else Fraction(0)) + T_comp
        E = max(C, E) + T_tx
        A.append(E + lat)
    return A


def _pace(tau: int, T_comp: Fraction, T_tx: Fraction, lat: Fraction) -> Fraction:
    return function(PACE, "tau T_comp T_tx lat")(tau, T_comp, T_tx, lat)


def _times(rng: np.random.Generator) -> tuple[Fraction, Fraction, Fraction]:
    T_comp, T_tx, lat = (Fraction(int(v), 8) for v in rng.integers(0, 40, 3))
    return T_comp + Fraction(1, 8), T_tx, lat


@claim(
    "deco.11",
    "An iteration takes Max(T_comp, T_tx, (T_comp + T_tx + lat)/(tau + 1)).",
    method="dd_ef_sgd",
    grid=product(tau=(0, 1, 2, 3, 5), seed=11),
    domain={"tau": (0, 8)},
)
def cycle_time(tau: int, seed: int = 11) -> Found:
    """Compare the formula with the step function's time line, and with the recursion in fractions."""
    said, rng, cases = printed(PACE, tau=tau), np.random.default_rng([tau, seed]), 20
    wrong = int(not same_maximum(pace_of("dd_ef_sgd", {"tau": tau}), said))
    for _ in range(cases):
        T_comp, T_tx, lat = _times(rng)
        A = recursion(tau, T_comp, T_tx, lat, 120 * (tau + 1))
        pace = _pace(tau, T_comp, T_tx, lat)
        wrong += A[-1] - A[-1 - 12 * (tau + 1)] != 12 * (tau + 1) * pace
    return Found.count(wrong, cases + 1, proves=True)


@claim(
    "deco.12",
    "All communication is hidden iff delta <= bw*T_comp/size and tau >= (lat + delta*size/bw)/T_comp.",
    method="dd_ef_sgd",
    kind="iff",
    grid=product(tau=(0, 1, 2, 4)),
    domain={"T_comp": (0, 9), "T_tx": (0, 9), "lat": (0, 40), "tau": (0, 8)},
)
def full_hiding(tau: int, **letters: int) -> Found:
    """Run the recursion at small whole times, and see where it is as fast as the computation."""
    wrong = []
    for T_comp, T_tx, lat in each_case(letters, T_comp=range(1, 4), T_tx=range(5), lat=range(7)):
        A = recursion(
            tau, Fraction(T_comp), Fraction(T_tx), Fraction(lat), (tau + 1) * (14 + 2 * (T_comp + T_tx + lat))
        )
        hidden = A[-1] - A[-1 - 12 * (tau + 1)] == 12 * (tau + 1) * T_comp
        wrong.append(hidden != holds(parse_condition(HIDDEN), {"T_comp": T_comp, "T_tx": T_tx, "lat": lat, "tau": tau}))
    return Found.among(wrong, proves=True)


@claim(
    "deco.13",
    "Synchronous SGD takes T_comp + size/bw + lat an iteration.",
    method="gd",
    grid=product(method=("gd", "ef_sgd")),
    covers="symbols",
)
def synchronous(method: str) -> Found:
    """The time line of synchronous SGD."""
    return Found.count(int(not same_maximum(pace_of(method, {}), printed(SYNCHRONOUS))), 1, proves=True)


@claim(
    "deco.14",
    "T steps take exactly T*T_iter, where T_iter is the time of deco.11.",
    method="dd_ef_sgd",
    grid=(
        *product(tau=0, T_comp=2, T_tx=1, lat=3, steps=(1, 9)),
        {"tau": 1, "T_comp": 1, "T_tx": 1, "lat": 0, "steps": 1},
    ),
    expect="fails",
    domain={"tau": (0, 8), "T_comp": (1, 9), "T_tx": (1, 9), "lat": (0, 9), "steps": (1, 30)},
)
def time_to_accuracy(tau: int, T_comp: int, T_tx: int, lat: int, steps: int) -> Found:
    """Compare the arrival time of the last average in the step function with ``steps*T_iter``."""
    line = timeline(
        "dd_ef_sgd",
        {"tau": tau},
        compute=float(T_comp),
        latency=float(lat),
        bandwidth=8.0,
        size=float(T_tx),
        steps=steps,
    )
    took = max(e.arrives for e in line.events)  # whole numbers: no rounding
    said = number(PACE, {"T_comp": T_comp, "T_tx": T_tx, "lat": lat, "tau": tau}) * steps
    return Found.exact(
        took, said, "==", proves=True, message=f"{steps} steps take {took:g} s, the claim says {said:g} s"
    )


@claim(
    "deco.14.repaired",
    "T steps take from T*T_iter to (T-1)*T_iter + T_comp + T_tx + lat.",
    method="dd_ef_sgd",
    kind="property",
    grid=product(tau=(0, 1, 2, 4)),
    domain={"tau": (0, 12), "T_comp": (0, 9), "T_tx": (0, 9), "lat": (0, 40), "steps": (1, 100)},
)
def time_to_accuracy_repaired(tau: int, steps: int = 20, **letters: int) -> Found:
    """The time of T steps lies between T*T_iter and (T-1)*T_iter + T_comp + T_tx + lat.
    It equals T*T_iter if tau = 0.
    """
    wrong = cases = 0
    for times in each_case(letters, T_comp=(1, 3), T_tx=range(4), lat=range(6)):
        T_comp, T_tx, lat = map(Fraction, times)
        A, pace = recursion(tau, T_comp, T_tx, lat, steps), _pace(tau, T_comp, T_tx, lat)
        wrong += sum(not k * pace <= took <= (k - 1) * pace + T_comp + T_tx + lat for k, took in enumerate(A, 1))
        cases += len(A)
    return Found.count(wrong, cases, proves=True)


@claim(
    "deco.15",
    "DeCo's rule, tau = ceil(lat/T_comp) + 1 and delta = min(1, bw*T_comp/size), has the best order of seconds that"
    " our theorem allows with any tau and any delta <= 1/2, on all networks and for all constants. At delta = 1 two"
    " terms of that theorem vanish, so no compression at all may be faster.",
    method="dd_ef_sgd",
    kind="property",
    grid=product(theorem=("dd_ef_sgd.nonconvex", "dd_ef_sgd.strong")),
    covers="symbols",
    source="derived",
)
def best_order(theorem: str) -> Found:
    """Check the stored theorem, eliminate the step size, tau and delta, and compare the rule with what is left."""
    law = law_of_theorem(stored_theorem(theorem))
    order = InSeconds(law, StepPricer(compute=1, latency=1, bandwidth=1, size=4096)).order
    one = Monomial()
    T_comp, T_bw, T_lat = (Monomial({name: 1}) for name in ("T_comp", "T_bw", "T_lat"))
    rule = {"delta": [one, T_comp / T_bw], "tau": [one, T_lat / T_comp]}
    return Found.count(int(not order.is_reached_by(rule)), 1, proves=True)


@claim(
    "deco.16",
    "The rule of deco.15 loses the best order of our theorem for delays that vary up to tau. If lat = size/bw ="
    " s*T_comp, and gradients are exact and alike, it guarantees at least s/2 times the seconds of tau = delta = 1.",
    method="dd_ef_sgd",
    kind="property",
    relation=">=",
    grid=product(theorem="dd_ef_sgd.varying.nonconvex", s=(4, 100, 10_000)),
    domain={"s": (1, 100_000)},
    source="derived",
)
def lost_order(theorem: str, s: int) -> Found:
    """Multiply the steps that the stored theorem promises by the pace of deco.11."""
    law = law_of_theorem(stored_theorem(theorem))

    def seconds(tau: int, delta: Fraction) -> float:
        values = {"L": 1, "F0": 1, "n": 1, "sigma2": 0, "zeta2_sup": 0, "tau": tau, "delta": float(delta)}
        return law.promise(values, eps=1e-3).steps * float(_pace(tau, Fraction(1), delta * s, Fraction(s)))

    tau, delta = staleness_candidates(T_comp=Fraction(1), lat=Fraction(s), size=Fraction(s), bw=Fraction(1))[-1]
    ratio = seconds(tau, delta) / seconds(1, Fraction(1))
    return Found.exact(ratio, s / 2, ">=", message=f"the rule takes {ratio:.4g} times as long")


def energy_growth(factor: str, tau: int, tau_max: int, n: int, d: int, k: int, steps: int, seed: int) -> Found:
    """Compare the growth of the mean error energy from staleness 0 to tau with phi(tau)/phi(0).
    gamma is safe for tau_max.
    """
    problem = get_problem("quadratic", n=n, d=d, L=1.0, mu=0.05, zeta2_star=1.0, seed=seed)
    delta = Fraction(k, d)
    gamma = number("1/(4*L*Max(1, sqrt(tau**2 + 2*(1-delta)/delta**2)))", {"L": 1, "tau": tau_max, "delta": delta})

    def energy(staleness: int) -> float:
        run = simulate(
            "dd_ef_sgd",
            problem,
            {"gamma": gamma, "tau": staleness},
            steps=steps,
            compressor=f"topk(k={k})",
            measures=("error_energy",),
            track=("mean",),
        )
        return float(run.means["error_energy"][0])

    grown = energy(tau) / energy(0)
    said = number(OBJECTIVES[factor], {"tau": tau, "delta": delta}) / number(
        OBJECTIVES[factor], {"tau": 0, "delta": delta}
    )
    return Found.exact(grown, said, ">=", message=f"the energy grows by {grown:.4g}, {factor} says at least {said:.4g}")


CLAIMS = [
    Claim(
        "deco.4",
        "As we expect it, the paper needs O(L*F0*(sigma2/(n*eps^2) + a/eps^(3/2) + b/eps)) steps, "
        "where a and b grow with phi and tau.",
        method="dd_ef_sgd",
        not_checkable="the formulas of a and b, and the condition on the step size, are not available",
        source=Source("the paper", read=Reading.MEMORY),
    ),
    Claim(
        "deco.5",
        "Staleness and compression enter the nonconvex bound of DD-EF-SGD additively."
        " It assumes L of the average only, but a worst case with compression needs it of every worker.",
        method="dd_ef_sgd",
        measure="grad_norm",
        take="mean",
        bound=BOUND,
        lets={"gamma": "c/(4*L*Max(1, sqrt(tau**2 + 2*(1-delta)/delta**2)))"},
        setting=Setting(functions="smooth", compressor="contractive", noise=True),
        initial="function_gap",
        grid=(
            *product(n=4, L=1, delta=(0.5, 0.1), tau=(0, 2), sigma2=1, zeta2_sup=1, c=1, N=3),
            *product(n=1, L=1, delta=(0.5, 1), tau=1, sigma2=0, zeta2_sup=0, c=1, N=3),
        ),
        runs=tuple(
            {**p, **q}
            for p in (QUADRATIC, REAL, NONCONVEX)
            for q in product(compressor=("topk(k=1)", "topk(k=5)"), tau=(0, 4), c=1, N=(20, 300))
        ),
        families=("one_minus_cos",),
        source="derived",
        when=("c <= 1",),
    ),
    Claim(
        "deco.7",
        "On strongly convex functions the gap is of the order L*R2*s*exp(-mu*T/(c*L*s)) + sigma2/(mu*n*T) +"
        " L/(mu*T)^2*(zeta2/delta^2 + sigma2/delta + tau*sigma2/n), where s = 1 + tau + 1/delta."
        " This is up to logarithms, at a tuned step. We check the order at every step up to 1/(4*L*s).",
        method="dd_ef_sgd",
        measure="function_gap",
        take="best",
        bound="O(R2*exp(-gamma*mu*N/2)/gamma + gamma*sigma2/n"
        " + L*gamma**2*(zeta2_sup/delta**2 + sigma2/delta + tau*sigma2/n))",
        lets={"gamma": "c/(4*L*(1 + tau + 1/delta))"},
        when=("c <= 1", "mu > 0"),
        setting=Setting(compressor="contractive", noise=True, per_worker=True),
        source="derived",
    ),
    *(
        Claim(
            f"deco.{number}.growth",
            f"Our reading of {name}, not the paper's theorem: "
            "the error energy mean ||e_i||^2 grows with tau at least as phi(tau)/phi(0).",
            method="dd_ef_sgd",
            kind="property",
            relation=">=",
            check=energy_growth,
            domain={"tau": (0, 16), "k": (1, 19)},
            grid=product(factor=name, tau=(4, 16), tau_max=16, **GROWTH),
            source="a reading of the quoted factor",
            expect="fails",
        )
        for number, name in ((2, "phi_A"), (3, "phi_B"))
    ),
]
CLAIMS = for_every_worker(CLAIMS, "deco.5")
