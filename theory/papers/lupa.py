"""Local SGD with Periodic Averaging (LUPA-SGD, arXiv 1910.13598).
The paper's p is n, its tau is H, its batch B is in sigma2.
"""

import math
from dataclasses import replace
from fractions import Fraction
from typing import Any

from verify_rates._support.lazy_imports import later
from verify_rates.theory._experiment import (
    DISTANCE,
    LATENCY,
    LOGISTIC,
    SIGMOID,
    Contender,
    PaperExperiment,
    Race,
    Varied,
)
from verify_rates.theory.claims import Bounded, Claim, Optimiser, Paper, Setting, claim, product
from verify_rates.theory.sources import Reading, Source

with later():
    from verify_rates.theory._lyapunov.rate import rate
    from verify_rates.theory._timeline.line import timeline
    from verify_rates.theory.protocols._lines import function, pace_of, printed
    from verify_rates.theory.protocols._messages import RankClocks, ring_all_reduce
    from verify_rates.theory.protocols._streams import same_maximum
    from verify_rates.theory.protocols.evidence import Found, each_case


PAPER = Paper(
    "LUPA-SGD: Local SGD with Periodic Averaging: Tighter Analysis and Adaptive Synchronization",
    "arXiv 1910.13598",
    rows=("002-1",),
    kind="convergence, schedule",
    optimiser=Optimiser(
        "local_sgd",
        {"H": 91},
        workers=4,
        bounded=Bounded(theorem="local_sgd.nonconvex"),
    ),
)
SUMMARY = (
    "In local SGD, every worker takes H steps on its own before the models are averaged. The paper shows that the "
    "rounds may be much longer than earlier analyses allowed."
)
SAME_DATA = tuple(problem.replace(")", ", shards=copies)") for problem in (LOGISTIC, SIGMOID))
_CONVEX = {"problem": SAME_DATA[0], **DISTANCE}
_OVER_LATENCY = _CONVEX | {"latency": "1ms:1s:4"}
_LUPA = Contender("Local SGD with H = 91", "local_sgd(H=91)")
_SHORT_ROUNDS = Contender("Local SGD with H = 5", "local_sgd(H=5)")
EXPERIMENT = PaperExperiment(
    headline=(
        "Local SGD keeps its linear speed-up with far fewer rounds than earlier analyses asked for, so longer rounds "
        "save time."
    ),
    needs="workers with the same data, and slow rounds",
    races=(
        Race(
            "logistic regression",
            _CONVEX,
            LATENCY,
            method=_LUPA,
            baseline=_SHORT_ROUNDS,
            switched_off=Contender("SGD", "gd"),
        ),
        Race(
            "the same task, with other lengths of a round",
            _CONVEX,
            Varied("H", (23, 91, 364, 1456), at=91, label="number of local steps"),
            method=Contender("Local SGD with long rounds", "local_sgd(H={H})"),
            baseline=_SHORT_ROUNDS,
        ),
    ),
    setting=(
        "As in the paper, four workers train a logistic regression, with 91 local steps against the 5 that Stich's "
        "analysis allows. All workers draw from the same samples, as the theorem assumes. The paper derived both "
        "lengths for a run of 5,469 steps, and we keep them for our shorter one. Our step sizes are constant, and we "
        "do not run the variant whose rounds grow."
    ),
    finding="The effect appears: with 91 local steps, the run needs only about a tenth more steps than with 5 or with "
    "1, so nearly all the saved rounds are saved time. A larger batch also saves rounds. It takes away most of the "
    "gain at a high latency, and nearly all of it on the fast link. Rounds of several hundred steps gain nothing more "
    "there, since the whole run then has only a few of them.",
    our_bound=replace(_LUPA, asked=_OVER_LATENCY),
    papers_bound=replace(_LUPA, asked=_OVER_LATENCY | {"claim": "lupa.2"}),
)

PUBLISHED = "a**3/(N+a)**3*F0 + 4*kappa*sigma2*N*(N+2*a)/(mu*n*(N+a)**3) + 256*kappa**2*sigma2*N*(H-1)/(mu*n*(N+a)**3)"
RECALLED = Source("LUPA-SGD", "the main theorem", Reading.MEMORY)
STEPS = {"kappa": "L/mu", "a": "Max(4*H + 4, 4*kappa)", "gamma": "4/(mu*(t+a))"}
LOCAL = Setting(noise=True, per_worker=True, shared_minimiser=True)
IDENTICAL = {"problem": {"name": "quadratic", "n": 4, "d": 10, "L": 1.0, "mu": 0.2, "zeta2_star": 0.0, "sigma2": 1.0}}
# From x* one step leaves the gap 1/8, and the recalled bound says 68/729.
ONE_STEP = {
    "problem": {"name": "quadratic", "n": 1, "d": 1, "L": 1.0, "mu": 1.0, "sigma2": 1.0},
    "x0": (1.0,),
    "H": 1,
    "N": 1,
}
COPIES = {
    "problem": {"name": "logistic", "data": "breast_cancer", "n": 4, "lam": 0.2, "shards": "copies", "sigma2": 0.5}
}

# lupa.6: a is the latency and b the time per word of one message.
TOTAL = "T*T_comp + (T/H)*(2*(n-1)*a + 2*(n-1)/n*d*b)"
PACE = "T_comp + (T_tx + lat)/H"


@claim(
    "lupa.6",
    "T steps take T*T_comp + T/H*(2*(n-1)*a + 2*(n-1)/n*d*b), if H divides T and n divides d. "
    "A message of w words takes a + w*b.",
    method="local_sgd",
    grid=product(n=(2, 4, 5), d=20, H=(1, 3), T=6),
    when=("T % H == 0", "d % n == 0"),
    domain={
        "n": (2, 10),
        "d": (1, 120),
        "H": (1, 6),
        "T": (1, 24),
        "a": (0, 9),
        "b": [0.25, 1.0, 7.5],
        "T_comp": (1, 9),
    },
)
@claim(
    "lupa.6.ragged",
    "T steps take T*T_comp + T/H*(2*(n-1)*a + 2*(n-1)/n*d*b), also where H does not divide T.",
    method="local_sgd",
    grid=({"n": 2, "d": 2, "H": 2, "T": 1},),
    expect="fails",
    domain={"H": (1, 6), "T": (1, 24)},
)
def seconds(
    n: int, d: int, H: int, T: int, a: float | Fraction = 3, b: float | Fraction = 0.25, T_comp: float | Fraction = 2
) -> Found:
    """Time T local steps by the events of the step function.  Each average is a ring, simulated message by message."""
    a, b, T_comp = Fraction(a), Fraction(b), Fraction(T_comp)
    net = RankClocks(n, a, b)
    vectors = [[i * d + j for j in range(d)] for i in range(n)]
    if ring_all_reduce(net, vectors) != [[sum(column) for column in zip(*vectors, strict=True)]] * n:
        return Found.count(1, 1)
    events = timeline(
        "local_sgd", {"H": H}, compute=float(T_comp), latency=0.0, bandwidth=8.0, size=float(net.seconds), steps=T
    ).events
    took = max(e.arrives for e in events)  # sums of quarters: no rounding
    said = function(TOTAL, "T T_comp H n a d b")(T, T_comp, H, n, a, d, b)
    return Found.exact(took, said, "==", proves=True, message=f"{took:g} s, the claim says {float(said):g} s")


@claim(
    "lupa.6.pace",
    "A step takes T_comp + T_allreduce/H, for every cost.",
    method="local_sgd",
    grid=product(H=(1, 2, 5)),
    domain={"H": (1, 16)},
)
def pace(H: int) -> Found:
    """Read the seconds of a step from the time line of the step function."""
    return Found.count(int(not same_maximum(pace_of("local_sgd", {"H": H}), printed(PACE, H=H))), 1, proves=True)


ALPHA = "2/(R+1)*T/(R*H)"  # the slope of the released code; H is the first period, and R the number of rounds
EXACT = "2*(T-R*H)/(H*R*(R-1))"  # the slope with which R periods from H on sum to T
SQUARES, LARGEST = "2*T**2/R", "2*T/R"


def linear(H: Any, alpha: Any, R: int, first: int = 0) -> list[Any]:
    """The periods ``(1 + alpha*i)*H``, i = first .. first+R-1.

    >>> linear(10, Fraction(1, 2), 3)
    [Fraction(10, 1), Fraction(15, 1), Fraction(20, 1)]
    """
    return [(1 + Fraction(alpha) * i) * H for i in range(first, first + R)]


@claim(
    "lupa.3.code",
    "The released periods (1+alpha*i)*H, alpha = 2/(R+1)*T/(R*H), sum to T, whether i starts at 0 or at 1.",
    method="local_sgd",
    grid=product(T=5469, R=10, H=91, first=(0, 1)),
    source="a reading of the released code",
    expect="fails",
    printed="alpha = 2/(E+1)*T/(E*tau0)",
    domain={"T": (1000, 10000), "R": (2, 10), "H": (1, 200)},
)
def released(T: int, R: int, H: int, first: int) -> Found:
    """Compare the sum of the released code's periods with the number of steps."""
    total = float(sum(linear(H, function(ALPHA, "T R H")(Fraction(T), R, H), R, first)))
    return Found.exact(total, T, "==", proves=True, message=f"the periods sum to {total:.6g}, not to {T}")


@claim(
    "lupa.3.alpha",
    "The slope alpha = 2/(R+1)*T/(R*H) is the printed 1.0927 of the experiments (T = 5469, ten rounds, H = 91).",
    method="local_sgd",
    kind="table",
    grid=({"T": 5469, "R": 10, "H": 91, "printed_value": 1.0927},),
    source=Source("released code", read=Reading.CODE),
    covers="numbers",
    printed="tau_i = (1 + alpha*i)*tau_0, tau_0=91, alpha=1.09, 10 rounds",
)
def slope(T: int, R: int, H: int, printed_value: float) -> Found:
    """The printed slope 1.0927 of the experiments, from the released formula."""
    value = float(function(ALPHA, "T R H")(Fraction(T), R, H))
    return Found.count(int(round(value, 4) != printed_value), 1, proves=True)


@claim(
    "lupa.3.repaired",
    "Let alpha = 2*(T-R*H)/(H*R*(R-1)), R >= 2 and R*H <= T. Then the periods tau_i = (1+alpha*i)*H, i < R, sum"
    " to T, sum tau_i*(tau_i-1) <= 2*T^2/R, and every period is <= 2*T/R.",
    method="local_sgd",
    kind="property",
    grid=({"most": 24}, {"most": 24, "R": 10, "H": 91, "T": 5469}),
    domain={"R": (1, 100), "H": (1, 200), "T": (1, 100000)},
    when=("R >= 2", "R*H <= T"),
)
def conditions(most: int, **letters: int) -> Found:
    """Test the three conditions on linear periods with the exact slope, in fractions."""
    wrong = []
    for R, H, T in each_case(letters, R=range(2, 9), H=range(1, most + 1), T=range(1, most + 1)):
        if letters or R * H <= T:
            periods = linear(H, function(EXACT, "T R H")(Fraction(T), R, H), R)
            squares, largest = (function(text, "T R")(Fraction(T), R) for text in (SQUARES, LARGEST))
            wrong.append(sum(periods) != T or sum(p * (p - 1) for p in periods) > squares or max(periods) > largest)
    return Found.among(wrong, proves=True)


@claim(
    "lupa.1.workers",
    "The recalled bound of lupa.1 holds for many workers: "
    "its last term, 256*kappa^2*sigma2*N*(H-1)/(mu*n*(N+a)^3), falls like 1/n.",
    method="local_sgd",
    kind="bound",
    grid=product(n=10**6, H=8, kappa=4),
    source=RECALLED,
    expect="fails",
    domain={"n": (1, 10**9), "H": (1, 10), "kappa": (1, 100)},
)
def _drift_of_many(n: int, H: int, kappa: int) -> Found:
    """One round from x* on a parabola with curvature kappa for x > 0 and 1 for x < 0.  The noise is +1 or -1.

    The mean over all outcomes of one worker is the expected mean model.
    By convexity its gap is below the expected gap.
    """
    a = max(4 * H + 4, 4 * kappa)
    ends = [Fraction(0)]
    for t in range(H):
        ends = [x - Fraction(4, t + a) * (max(kappa * x, x) + noise) for x in ends for noise in (-1, 1)]
    mean = sum(ends) / len(ends)
    gap = float(mean * max(kappa * mean, mean) / 2)
    said = float(function(PUBLISHED, "a N H n kappa mu sigma2 F0")(Fraction(a), H, H, n, kappa, 1, 1, 0))
    return Found(gap, math.inf, said, message=f"the expected gap is at least {gap:.4g}, the bound says {said:.4g}")


LAST_GAP: dict[str, Any] = dict(method="local_sgd", measure="function_gap", setting=LOCAL)


@claim(
    "lupa.pl",
    "Under the paper's own PL condition, without convexity, local SGD has E[f(x_k) - f*] <= 1.01*0.993^k*F0 + 0.005 "
    "after k rounds of 4 steps of 0.01. Eight workers have one function with L = 1 and pl = 0.1, and sigma2 = 1.",
    method="local_sgd",
    kind="table",
    grid=({"start": 1.01, "factor": 0.993, "floor": 0.005},),
    covers="numbers",
)
def _under_pl(start: float, factor: float, floor: float) -> Found:
    """The share of the bound that a Lyapunov function proves.  A larger one than 1 would refute nothing."""
    hyper = {"gamma": 0.01, "H": 4}
    answer = rate("local_sgd", hyper, functions="smooth", pl=0.1, n=8, zeta2_sup=0, sigma2=1, factor=factor)
    share = max(answer.constant / start, (answer.offset + answer.floor) / floor)
    return Found(0.0, share, 1.0, proves=True, message=answer.inequality if answer.ok else answer.why)


CLAIMS = [
    Claim(
        "lupa.1",
        "The three-term bound for identical workers, as we recall it. Two of its conditions are not available, so"
        " we take a >= 4*kappa. We check strongly convex functions; the paper allows all PL functions. lupa.4 is our"
        " repair.",
        bound=PUBLISHED,
        lets=STEPS,
        runs=(ONE_STEP, *({**IDENTICAL, **q} for q in product(H=(2, 8), N=(40, 400)))),
        source=RECALLED,
        when=("zeta2_sup == 0",),
        **LAST_GAP,
        expect="fails",
    ),
    Claim(
        "lupa.1.available",
        "The bound holds under the available conditions alone: "
        "a = alpha*H + 4 and alpha*exp(-2/alpha) < kappa*sqrt(192*(n+1)/n).",
        bound=PUBLISHED,
        lets={"kappa": "L/mu", "a": "alpha*H + 4", "gamma": "4/(mu*(t+a))"},
        runs=product(problem={"name": "quadratic", "n": 1, "d": 2, "L": 1.0, "mu": 0.1}, alpha=4, H=2, N=2),
        when=("zeta2_sup == 0", "alpha*exp(-2/alpha) < kappa*sqrt(192*(n+1)/n)"),
        source="our question: are the two missing conditions needed?",
        expect="fails",
        **LAST_GAP,
    ),
    Claim(
        "lupa.2",
        "The error is O(1/(n*T)) with O((n*T)^(1/3)) rounds, that is for H^3 <= T^2/n."
        " We recall the step sizes, and kappa^3 as the highest power that the order may hide."
        " We doubt it for n > T/H, where the drift would have to fall like 1/n; short runs do not decide that.",
        bound="O(kappa**3*(F0 + sigma2/mu)/(n*N))",
        lets=STEPS,
        when=("zeta2_sup == 0", "n*H**3 <= N**2"),
        **LAST_GAP,
        source=Source("LUPA-SGD", "poster", Reading.PAPER),
        printed="tau = O(T^(2/3)/(p^(1/3)*(F(x0)-F*)^(1/3)))",
    ),
    Claim(
        "lupa.2.long",
        "Our narrower form of lupa.2: for long runs, T >= n*H, and kappa = 4.",
        bound="O((F0 + sigma2/mu)/(n*N))",
        lets=STEPS,
        when=("zeta2_sup == 0", "n*H**3 <= N**2", "n*H <= N", "mu == L/4"),
        **LAST_GAP,
        source="derived",
    ),
    Claim(
        "lupa.3",
        "The adaptive schedule keeps the rate if sum tau_i = T, "
        "sum tau_i*(tau_i-1) = O(T^2) and (max tau_i)^3 = O(T^2/(n*B)).",
        method="local_sgd",
        not_checkable="a bound needs a fixed period, and these periods change; lupa.3.repaired checks the conditions",
        source=Source("LUPA-SGD", "poster", Reading.PAPER),
        printed="sum tau_i = T, sum tau_i*(tau_i-1) = O(T^2), (max tau_i)^3 = O(T^2/(p*B))",
    ),
    Claim(
        "lupa.4",
        "Our own three-term bound for identical, strongly convex workers and any a >= 4*kappa.",
        bound="((a-1)/(N+a-1))**3*F0 + 4*kappa*sigma2*N*(N+2*a-1)/(mu*n*(N+a-1)**3)"
        " + 32*kappa**2*sigma2*(1-1/n)*N*(H-1)*((a+H)/a)**2/(mu*(N+a-1)**3)",
        lets={"kappa": "L/mu", "a": "4*c*kappa", "gamma": "4/(mu*(t+a))"},
        grid=product(L=1, mu=0.2, n=4, c=1, H=(1, 2), N=4, sigma2=1, zeta2_sup=0),
        runs=tuple({**p, **q} for p in (IDENTICAL, COPIES) for q in product(c=1, H=(1, 4, 16), N=(16, 400))),
        source="derived",
        when=("zeta2_sup == 0", "c >= 1"),
        **LAST_GAP,
    ),
    Claim(
        "lupa.5",
        "Earlier work needs more rounds. Stich 2019 has the error O(G2/(n*T)) with O(sqrt(n*T)) rounds, that is for"
        " H^2 <= T/n. We take the steps of stich_2019.thm2.2 and the last model, and fix kappa. We check the order"
        " (F0 + sigma2/mu)/(n*T). It implies the printed one, because G2 bounds both 2*mu*F0 and sigma2.",
        bound="O((F0 + sigma2/mu)/(n*N))",
        lets={"a": "Max(16*L/mu, H) + 1", "gamma": "4/(mu*(t+a))"},
        when=("zeta2_sup == 0", "n*H**2 <= N", "mu == L/4"),
        **LAST_GAP,
        source=Source("LUPA-SGD", "poster", Reading.PAPER),
        printed="Stich 2019: error O(G^2/(pT)), rounds O(p^(1/2) T^(1/2))",
    ),
]
