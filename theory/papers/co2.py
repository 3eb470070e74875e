"""CO2 (arXiv 2401.16265).  The paper's G is n, its tau is H, its T counts rounds; tau is the staleness, one round."""

from fractions import Fraction
from typing import Any

from verify_rates._support.lazy_imports import later
from verify_rates.solvers.measures import round_grad_norm
from verify_rates.theory._experiment import (
    DISTANCE,
    GRADIENT,
    SIGMOID,
    Asked,
    Contender,
    Map,
    PaperExperiment,
    Race,
    Varied,
)
from verify_rates.theory.claims import DESCRIBED, Bounded, Claim, Optimiser, Paper, Setting, claim, product
from verify_rates.theory.papers.slowmo import (
    COROLLARY_1,
    MOMENTA,
    ROUNDS,
    SAFE,
    STRENGTHS,
    THEOREM_1,
    recursion,
    stable,
)
from verify_rates.theory.sources import Reading, Source

with later():
    from verify_rates.theory.protocols._lines import function, pace_function, pace_of, printed
    from verify_rates.theory.protocols._messages import RankClocks, ring_all_reduce
    from verify_rates.theory.protocols._rates import rate_within
    from verify_rates.theory.protocols._streams import same_maximum
    from verify_rates.theory.protocols.evidence import Found, each_case


PAPER = Paper(
    "CO2: Efficient Distributed Training with Full Communication-Computation Overlap",
    "arXiv 2401.16265",
    rows=("000-0",),
    kind="convergence, cost model",
    optimiser=Optimiser(
        "co2",
        {"H": 48, "alpha": 1, "beta": 0.5, "tau": 1, "limit": 1},
        differs="It takes SGD steps inside, and co2_adam takes those of Adam. "
        "The gap penalty is the released code's constant.",
        bounded=Bounded(
            theorem="co2.nonconvex", variant="The bound is for CO2 without clipping, and with the gap penalty 1."
        ),
    ),
)
SUMMARY = (
    "CO2 hides communication behind local steps. The workers go on while the average of the last round is under way, "
    "and an outer step with momentum applies that average one round late."
)
UNCLIPPED = "co2(H=48, beta=0.5, tau=1)"
_OUTER = "alpha=[0.25, 0.5, 1]"
_TUNED = f"limit=1, {_OUTER}, beta=[0, 0.5, 0.9], penalty=[1, 2, 4]"
_BOUNDED: Asked = {"problem": SIGMOID, **GRADIENT, "workers": 8, "latency": "1ms:1s:4"}
EXPERIMENT = PaperExperiment(
    headline="On a cluster with little bandwidth, CO2 hides all communication and still trains as well as "
    "synchronous SGD or AdamW, so it finishes much sooner.",
    needs="little bandwidth and a run of many rounds",
    races=(
        Race(
            "a noisy logistic regression",
            {"problem": "logistic(data=digits_squares, lam=0.0002, batch=1)", **DISTANCE, "workers": 8},
            Varied("bandwidth", ("100Gbit/s", "10Gbit/s", "1Gbit/s", "100Mbit/s"), at="1Gbit/s"),
            method=Contender("CO2", f"co2(H=48, tau=1, {_TUNED})"),
            baseline=Contender("SGD with momentum", "sgd_momentum(beta=[0, 0.5, 0.9])"),
            switched_off=Contender("SlowMo with clipping", f"co2(H=48, tau=0, {_TUNED})"),
        ),
        Race(
            "the small language model",
            {"problem": "language(batch=16)", "budget": 1024},
            Varied("bandwidth", ("400Gbit/s", "40Gbit/s", "4Gbit/s", "400Mbit/s"), at="4Gbit/s"),
            method=Contender("CO2", f"co2_adam(H=12, tau=1, {_OUTER}, beta=[0, 0.5])"),
            baseline=Contender("Adam", "adam(theta=0.95)"),
            switched_off=Contender("SlowMo with clipping", f"co2_adam(H=12, tau=0, {_OUTER}, beta=[0, 0.5])"),
            batches=(1, 2, 4, 8, 16),
        ),
    ),
    setting="The rounds have 48 steps of SGD on the regression, and 12 steps of Adam on the language model; the paper "
    "uses both lengths. The answers are for a link on which an average takes almost one round, since CO2 then just "
    "hides it. Without its overlap, CO2 waits for each average, as SlowMo does. The outer learning rate and the outer "
    "momentum are tuned, and so are the momenta of SGD and of Adam. The gap penalty is a constant, as in the released "
    "code; we do not have the paper's formula for it. It is tuned on the regression. On the language model it stays at "
    "1, since apart from the clipping it only divides the outer learning rate.",
    hindsight="The regression takes one sample a batch. With eight, SlowMo had finished in 16 rounds, and CO2 was up "
    "to four times slower. A trial with one sample had then shown a gain. The outer learning rate is tuned "
    "because a trial on the map had shown that 1 is too large on slow links.",
    finding="At the given batch the effect appears: CO2 keeps its time while the link gets a hundred times slower, and "
    "the synchronous methods fall far behind. Most of this comes from the local steps. With a larger batch, Adam comes "
    "close. On the small regression, SGD with momentum is faster than CO2 once it takes exact gradients. The overlap "
    "itself can at most halve the time of a round, while the late averages cost further steps. It helps where an "
    "average takes about one round, though on the language model the seeds do not decide this. On much faster or "
    "slower links, SlowMo is at least as fast, and on the language model clearly faster on the widest link.",
    our_bound=Contender("CO2 without clipping", UNCLIPPED, _BOUNDED),
    papers_bound=Contender("CO2 without clipping", UNCLIPPED, {**_BOUNDED, "claim": "co2.1"}),
    map=Map(
        "How many local steps for which latency?",
        "The map has CO2 without clipping on the noisy regression, with each average one round late. "
        "Every cell gets its best inner and outer learning rate and its best batch. That covers a constant gap "
        "penalty, which only divides the outer learning rate here.",
        {
            "methods": ["co2(beta=0.5, tau=1, alpha=[0.125, 0.25, 0.5, 1])"],
            "over": {"H": "1|4|12|48|192", "latency": "10ms|100ms|1s|10s"},
            "problem": "logistic(data=digits_squares, lam=0.0002, batch=1)",
            **DISTANCE,
            "workers": 8,
        },
        verdict="At a fixed batch, CO2 is many times faster than synchronous training on a slow link. Most of that "
        "gain comes from its local steps. The overlap adds a smaller part on a regression, and nothing clear on a "
        "language model. Once all methods get their best batch, Adam comes close on a language model, and SGD with "
        "momentum is faster on a regression. We prove a bound of our own for all parameters, without the clipping.",
    ),
    without_idea="without overlap",
)
EDGE: dict[str, Any] = {
    "problem": {"name": "quadratic", "n": 1, "d": 1, "L": 0.732, "mu": 0.732},
    "alpha": 1.0,
    "beta": 0.0,
}
QUADRATIC = {"problem": {"name": "quadratic", "n": 4, "d": 6, "L": 1.0, "mu": 0.05, "zeta2_star": 0.5, "sigma2": 0.5}}
NONCONVEX = {"problem": {"name": "one_minus_cos", "n": 3, "d": 3, "L": 1.0, "omega": 1.5, "shift": 0.7, "sigma2": 0.3}}

PENALTY = "alpha*theta/(1-beta)"  # co2.7, theta the paper's kappa
RING = "2*(n-1)*lat + 2*(n-1)/n*size/bw"  # co2.8
TIMES = {  # co2.9: seconds per step with T_outer = 0.  The all-reduce occupies the link for T_tx + lat.
    "gd": "T_comp + T_tx + lat",
    "local_sgd": "T_comp + (T_tx + lat)/H",
    "slowmo": "T_comp + (T_tx + lat)/H",
    "co2": "Max(T_comp, (T_tx + lat)/H)",
}
LEAST_H = "ceiling(T_tx/T_comp)"  # co2.10, T_tx the whole all-reduce


@claim(
    "co2.7",
    "On a quadratic with |beta| < 1, a direction with kappa > 0 is damped iff the gap penalty is larger "
    "than alpha*kappa/(1-beta).",
    method="co2",
    kind="iff",
    domain={"alpha": (0.0, 10.0), "kappa": (-1.0, 4.0), "beta": (-2.0, 2.0), "Lambda": (0.0, 20.0)},
    when=("Abs(beta) < 1", "kappa > 0", "Lambda > 0", "alpha > 0"),
    grid=({"alpha": 1.0}, {"alpha": 0.5, "kappa": 0.5, "beta": 0.5, "Lambda": 1.0}),
)
def penalty(alpha: float = 1.0, **letters: float) -> Found:
    """Compare the exact stability test with the stated penalty, in fractions."""
    wrong = []
    strengths = [c for c in STRENGTHS if c > 0]
    for kappa, beta, Lambda in each_case(letters, kappa=strengths, beta=MOMENTA, Lambda=(1, Fraction(3, 2), 2, 5, 20)):
        needed = function(PENALTY, "alpha theta beta")(Fraction(alpha), kappa, beta)
        wrong.append(stable("co2", Fraction(alpha) * kappa / Lambda, beta) != (Lambda > needed))
    return Found.among(wrong, proves=True)


@claim(
    "co2.8",
    "A ring all-reduce on equal links takes 2*(n-1)*lat "
    "+ 2*(n-1)/n*size/bw seconds if n divides the number of entries.",
    grid=tuple({"n": n, "d": d} for n, d in ((1, 3), (2, 4), (3, 6), (5, 10))),
    when=("d % n == 0",),
    domain={"n": (1, 16), "d": (1, 200), "lat": (0.0, 10.0), "per_word": (0.001, 10.0)},
)
def ring(n: int, d: int, lat: float | Fraction = 1.5, per_word: float | Fraction = 0.125) -> Found:
    """The ring all-reduce played message by message, in fractions (d is a multiple of n)."""
    lat, per_word = Fraction(lat), Fraction(per_word)
    net = RankClocks(n, lat, per_word)
    sums = ring_all_reduce(net, [[i * d + j for j in range(d)] for i in range(n)])
    said = function(RING, "n lat size bw")(n, lat, 4 * d, 4 / per_word)
    return Found.count(
        int(net.seconds != said) + (sums[0] != [sum(i * d + j for i in range(n)) for j in range(d)]), 2, proves=True
    )


PLAYED_ROUNDS = 100
TIMED = {"H": (1, 64), "T_comp": (0, 9), "T_tx": (0, 200), "lat": (0, 200), "T_outer": (0, 20)}


@claim(
    "co2.9",
    "A round of CO2 takes Max(H*T_comp, T_ar) + T_outer, where T_ar = T_tx + lat is the time of the all-reduce.",
    method="co2",
    grid=(*product(H=2, T_comp=1, T_tx=4, lat=0, T_outer=1), *product(H=2, T_comp=1, T_tx=1, lat=4, T_outer=0)),
    expect="fails",
    domain=TIMED,
)
@claim(
    "co2.9.repaired",
    "If an all-reduce holds the link until it arrives, a round of CO2 takes Max(H*T_comp + T_outer, T_ar).",
    method="co2",
    grid=product(H=2, T_comp=1, T_tx=(1, 4), lat=(0, 4), T_outer=(0, 1), repaired=True),
    domain=TIMED,
)
def _round_seconds(H: int, T_comp: int, T_tx: int, lat: int, T_outer: int, repaired: bool = False) -> Found:
    """Play the rounds: local steps, start of this all-reduce, wait for the last one, outer step."""
    now = link_free = arrival = 0
    ends = []
    for _ in range(2 * PLAYED_ROUNDS):
        now += H * T_comp
        sent = max(now, link_free) + T_tx
        now = max(now, arrival) + T_outer
        arrival = sent + lat
        link_free = arrival if repaired else sent
        ends.append(now)
    took = Fraction(ends[-1] - ends[-1 - PLAYED_ROUNDS], PLAYED_ROUNDS)
    said = max(H * T_comp + T_outer, T_tx + lat) if repaired else max(H * T_comp, T_tx + lat) + T_outer
    return Found.exact(
        took, said, "==", proves=True, message=f"a round takes {float(took):g} s, the claim says {said} s"
    )


@claim(
    "co2.9.lines",
    "H steps take H*(T_comp+T_ar) without overlap, H*T_comp+T_ar with local SGD, and Max(H*T_comp, T_ar) with CO2. "
    "The all-reduce holds the link, and the outer step takes no time.",
    method="co2",
    grid=product(method=("gd", "local_sgd", "slowmo", "co2"), H=(1, 2, 5)),
    domain={"H": (1, 12)},
)
def seconds(method: str, H: int) -> Found:
    """Read the time line of the step function.  The all-reduce holds the link."""
    made = pace_of(method, {} if method == "gd" else {"H": H}, link="blocking")
    return Found.count(int(not same_maximum(made, printed(TIMES[method], H=H))), 1, proves=True)


@claim(
    "co2.10",
    "If an all-reduce holds the link, the overlap is full iff H >= T_ar/T_comp. "
    "For T_ar > 0 the least such H is ceiling(T_ar/T_comp).",
    method="co2",
    kind="iff",
    grid=({"most": 8}, {"most": 2, "T_comp": 1, "T_ar": 2}),
    domain={"most": (1, 8), "T_comp": (0.0, 10.0), "T_ar": (0.0, 40.0)},
    when=("T_comp > 0", "T_ar > 0"),
)
def full_overlap(most: int, **letters: float) -> Found:
    """Find each H at which CO2 runs as fast as its computation, at small whole times."""
    wrong = []
    paces = {H: pace_function("co2", {"H": H}, link="blocking") for H in range(1, most + 2)}
    for T_comp, T_ar in each_case(letters, T_comp=range(1, 5), T_ar=range(1, most + 1)):
        said = function(LEAST_H, "T_tx T_comp")(Fraction(T_ar), Fraction(T_comp))
        hidden = [H for H, pace in paces.items() if pace(T_comp, T_ar, 0) == T_comp]
        wrong.append(hidden != list(range(said, most + 2)))
    return Found.among(wrong, proves=True)


ON_QUADRATICS: dict[str, Any] = dict(
    method="co2",
    kind="iff",
    check=recursion,
    source="derived",
    when=("Abs(beta) < 1",),
    domain={"H": (1, 5), "c": (-1.0, 7.0), "beta": (-2.0, 2.0)},
)


@claim(
    "co2.clipped",
    "The paper's theory leaves out the clipping. With it, the mean of E sum_l min(g_l^2, 2|g_l|) over k rounds is at "
    "most 650*(F0 + 1)/k + 0.02, where g is the gradient. Here gamma = 0.001, H = 2, beta = 0.5, limit = 0.004, "
    "d = 10, and eight workers have L = sigma2 = zeta2_sup = 1 and G2 = 100. "
    "The outer step, the staleness and the penalty are 1.",
    method="co2",
    kind="table",
    grid=({"start": 650, "floor": 0.02},),
    covers="numbers",
)
def _clipped(start: float, floor: float) -> Found:
    """Prove a rate, and compare its numbers."""
    hyper = {"gamma": 1e-3, "H": 2, "beta": 0.5, "limit": 0.004}
    return rate_within("co2", hyper, "grad_clipped_entries(c=2)", start, floor, n=8, zeta2_sup=1, G2=100, d=10)


ORDER: dict = {  # SlowMo's corollary at L = 1, scaled to every L
    "method": "co2",
    "bound": "O((L*F0 + sigma2 + zeta2_sup)*(1/sqrt(n*N) + n*H**2/N))",
    "lets": {"gamma": "(1-beta)/(alpha*L)*sqrt(n/N)"},
}
CLAIMS = [
    Claim(
        "co2.1",
        "The published rate is O(1/sqrt(n*T*H)) + O(n*H/T) after T = N/H rounds. The order hides the constants of the"
        " problem, as in slowmo.2. Its conditions are not available. We take SlowMo's step in units of 1/L, and keep"
        " alpha*gamma*H*L below (1-beta)^2/4.",
        when=("4*alpha*gamma*H*L <= (1-beta)**2", ROUNDS),
        domain={"alpha": [1.0], "beta": [0.0, 0.7], "tau": [1], "penalty": [1.0], "limit": [0.0]},
        **COROLLARY_1 | ORDER,
        source=Source("CO2", read=Reading.PAPER),
        printed="O(1/sqrt(G*T*tau)) + O(G*tau/T)",
    ),
    Claim(
        "co2.2",
        "The published condition has this form: T*H is at least n*L^2 times an expression in alpha, beta and H.",
        method="co2",
        not_checkable="the constants of the bracket are not available",
        **DESCRIBED,
        printed="T*tau >= G*L^2*(... alpha, beta, tau ...)",
    ),
    Claim(
        "co2.3",
        "As we recall it, CO2's theorem is SlowMo's Theorem 1 in other notation. So the bound of slowmo.1.repaired"
        " holds for updates that are one round late.",
        when=(SAFE, ROUNDS),
        runs=(
            {**EDGE, "H": 2, "N": 4},
            {**EDGE, "problem": {**EDGE["problem"], "L": 5.6, "mu": 5.6}, "H": 20, "N": 240},
        ),
        source=Source("the paper", read=Reading.MEMORY),
        expect="fails",
        domain={"tau": [1], "penalty": [1.0], "limit": [0.0]},
        **{**THEOREM_1, "method": "co2"},
    ),
    Claim(
        "co2.4",
        "The nonconvex bound of CO2 holds with beta = 0, no penalty, and noise that is independent between workers."
        " It counts T = N/H - 1 applied updates and leaves out the round before the first one.",
        method="co2",
        measure=round_grad_norm,
        take="mean",
        bound="(G0 + (N/H-1)*(9*F0/(2*a*(N/H-1)) + 4*L*a/H*sigma2/n + 8*L**2*a**2*sigma2/(H*n)"
        " + 8*L**2*gamma**2*H*sigma2 + 16*L**2*gamma**2*H**2*zeta2_sup))/(N/H)",
        lets={"gamma": "c/(4*L*H*Max(1, alpha))", "a": "alpha*gamma*H"},
        when=("L*a <= 1/4", "4*L*gamma*H <= 1", "N == H*Max(2, ceiling(N/H))"),
        setting=Setting(functions="smooth", noise=True, per_worker=True),
        grid=product(L=1, n=4, H=2, alpha=(1, 3), c=1, N=6, sigma2=1, zeta2_sup=1, G0=1),
        initial="function_gap",
        runs=tuple(
            {**p, **q}
            for p in (QUADRATIC, NONCONVEX)
            for q in (
                {"H": 1, "alpha": 1.0, "c": 1, "N": 60},
                {"H": 4, "alpha": 1.0, "c": 1, "N": 120},
                {"H": 4, "alpha": 3.0, "c": 1, "N": 80},
                {"H": 4, "alpha": 0.5, "c": 0.3, "N": 40},
            )
        ),
        families=("one_minus_cos",),
        source="derived",
        domain={"tau": [1], "penalty": [1.0], "limit": [0.0], "beta": [0.0]},
    ),
    Claim(
        "co2.5",
        "On a quadratic with updates one round late, an eigenvector has the polynomial z^2-(1+beta)*z+beta+c,"
        " where c = alpha*kappa/penalty. For |beta| < 1 it is stable iff 0 < c < 1-beta.",
        grid=(
            *product(method="co2", staleness=1, H=1, c=0.4, beta=0.5),
            *product(method="co2", staleness=1, H=(1, 2, 3)),
        ),
        **ON_QUADRATICS,
    ),
    Claim(
        "co2.6",
        "Without staleness CO2 is SlowMo, with the polynomial z^2-(1+beta-c)*z+beta. "
        "For |beta| < 1 it is stable iff 0 < c < 2*(1+beta).",
        grid=(
            *product(method="co2", staleness=0, H=1, c=0.4, beta=0.5),
            *product(method="co2", staleness=0, H=(1, 2, 3)),
        ),
        **ON_QUADRATICS,
    ),
    Claim(
        "co2.11",
        "CO2 needs at least four more buffers of the model's size.",
        method="co2",
        not_checkable=(
            "a count of one implementation's buffers; the step function keeps three more vectors: "
            "y, u and the average under way"
        ),
        **DESCRIBED,
        printed="at least four extra model-size buffers",
    ),
]
