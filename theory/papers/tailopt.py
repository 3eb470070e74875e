"""TailOPT / Bi2Clip (arXiv 2502.04164).  The statements are our own.
a is the moment, u the threshold, and q = (E||g||^a)^(1/a).
"""

import itertools
import math
from typing import Any

from verify_rates._support.lazy_imports import later
from verify_rates.theory._experiment import LATENCY, Contender, PaperExperiment, Race, Varied
from verify_rates.theory.claims import UNIT_NONCONVEX, Bounded, Claim, Optimiser, Paper, Setting, claim, product
from verify_rates.theory.protocols._floors import LINE, floor_claim
from verify_rates.theory.protocols._stated_rates import OF_A_RATE, StatedRate
from verify_rates.theory.sources import Reading, Source

with later():
    import numpy as np
    import sympy as sp

    from verify_rates.problems import get_problem
    from verify_rates.solvers._engine.arrays import ArrayWorld
    from verify_rates.solvers._engine.plan import generators
    from verify_rates.solvers._engine.run import simulate
    from verify_rates.solvers.methods.bi2clip import biclip
    from verify_rates.solvers.words import rescale
    from verify_rates.theory._notation.numbers import number
    from verify_rates.theory._notation.symbols import parse
    from verify_rates.theory._timeline.traffic import traffic
    from verify_rates.theory.protocols._rates import rate_within
    from verify_rates.theory.protocols.evidence import Found


_CLIPPED_INSIDE = {"gamma": 1e-3, "H": 4, "high": 4}
_RATE = StatedRate(
    "tailopt",
    {"gamma": 0.01, "H": 2, "high": 4, "eta": 0.01, "eps": 0.08, "most": 0.08},
    UNIT_NONCONVEX | {"G2": 9},
    "mean_{j<k} E min(||g||^2, 4||g||)",
    constant=1010,
    floor=1.68,
)
_LOW_THRESHOLD = {"H": 2, "high": 1, "eta": 1, "eps": 1, "most": 1}
_AT_THE_FLOOR = StatedRate(
    "tailopt",
    {"gamma": 0.002, **_LOW_THRESHOLD},
    {"functions": "smooth", "n": 3, "zeta2_sup": 2, "G2": 2.5},
    "mean_{j<k} min(||g||^2, ||g||)",
    constant=555,
    offset=0.5,
    floor=0.595,
)
PAPER = Paper(
    "TailOPT / Bi2Clip: Efficient Distributed Optimization under Heavy-Tailed Noise",
    "arXiv 2502.04164",
    rows=("000-17",),
    kind="convergence (heavy tails)",
    optimiser=Optimiser(
        "bi2clip",
        {"H": 4, "low": 0.001, "high": 1, "low_outer": 0.0001, "high_outer": 1},
        chosen=("H", "low", "high", "low_outer", "high_outer"),
        bounded=Bounded(
            claim="tailopt.2.variance",
            hyper=_CLIPPED_INSIDE,
            assumptions=UNIT_NONCONVEX | {"n": 8, "d": 10},
            variant="The bound is for a finite variance and a fixed upper threshold inside; there is no lower "
            "threshold, and the server only averages.",
        ),
    ),
)
SUMMARY = (
    "TailOPT is local SGD for gradient noise with heavy tails. Its variant Bi2Clip clips every entry from above and "
    "from below, both in the local steps and in the server's step."
)
_LOCAL_SGD = Contender("Local SGD", "local_sgd(H=4)")
EXPERIMENT = PaperExperiment(
    headline="Under gradient noise with heavy tails, Bi2Clip converges where local SGD is unstable, and it trains "
    "language models like Adam without storing or sending any moments.",
    needs="heavy-tailed noise",
    own_task="heavy-tailed noise",
    races=(
        Race(
            "a quadratic with Student noise",
            {"problem": "quadratic(noise=student, tail={tail}, scale=0.1)", "measure": "distance", "target": 0.05},
            Varied("tail", (5, 2.5, 2, 1.5), at=1.5, label="tail index of the noise"),
            method=Contender("Bi2Clip", "bi2clip(H=4, low=0.001, high=[0.1, 1], low_outer=0.0001, high_outer=1)"),
            baseline=_LOCAL_SGD,
            switched_off=_LOCAL_SGD,
            batches=(1, 4, 16),
        ),
        Race(
            "the small language model",
            {"problem": "language(batch=16)", "budget": 512},
            LATENCY,
            method=Contender("Bi2Clip", "bi2clip(H=4, low=0.001, high=[0.01, 0.1], low_outer=0.0001, high_outer=1)"),
            baseline=_LOCAL_SGD,
            switched_off=_LOCAL_SGD,
            others=(Contender("Local steps of Adam", "diloco(H=4, tau=0, alpha=1, beta=0)"),),
            batches=(1, 4, 16),
        ),
    ),
    setting="The tail index is the number of degrees of freedom of Student's distribution. At 2 and below, the "
    "variance is infinite, so a few seeds miss the rare large errors of local SGD and flatter it. The language model "
    "has only the noise of its batches. All methods average one vector after every 4 steps, and without its thresholds "
    "Bi2Clip is local SGD. The thresholds are ours and stay constant. The upper one of the local steps is tuned "
    "between two values, and the outer learning rate is tuned too.",
    hindsight="We chose Student noise after runs without heavy tails had shown no gain, and a trial with the tail "
    "index 1.5 had shown one.",
    finding="The effect appears on the quadratic: heavier tails force local SGD to take ever shorter steps, while "
    "Bi2Clip's time does not even double. At the heaviest tails, single draws decide the runs of local SGD, so the "
    "size of the gain is very uncertain, and its tuning is rough. On the language model, Bi2Clip is somewhat ahead of "
    "local SGD, but clearly so only with the best batches. The seeds do not separate it from local steps of Adam. At "
    "the given batch it takes an outer learning rate of 2, which the other two lack, so the clipping need not be the "
    "cause.",
)
HEAVY = {"name": "one_minus_cos", "n": 1, "d": 1, "L": 1.0, "omega": 1.0, "noise": "pareto"}
# E|noise|^a = scale^a*b/(b-a), b the tail; the gradient itself is at most L/omega = 1.
TAILS = tuple(
    {"problem": {**HEAVY, "tail": b, "scale": s}, "b": b, "s": s, "a": a}
    for b, s, a in ((1.8, 0.1, 1.5), (1.4, 0.3, 1.2))
)

SECOND, BIAS = "u**(2-a)*q", "u**(1-a)*q"  # tailopt.1: u the threshold, q = E||g||^a
CLIP_LEVEL, STEP = "T**(1/(3*a-2))", "T**(-1/2)*u**(-(2-a)/2)"  # tailopt.3
TERMS = ("1/(gamma*T)", "u**(-2*(a-1))", "gamma*u**(2-a)")
RATE = "T**(-2*(a-1)/(3*a-2))"
LOWER = "b*sqrt(d)"  # tailopt.4: b the lower threshold

COUNT = 4000


def _world(d: int, **noise: Any) -> Any:
    """The operations of a step, on arrays with any number of rows."""
    return ArrayWorld(get_problem("one_minus_cos", d=d, **noise), *generators(1, 0, 0))


@claim(
    "tailopt.1",
    "Clipping by norm at u, for 1 < a <= 2: "
    "E||clip(g)||^2 <= u^(2-a)*E||g||^a and ||E clip(g) - E g|| <= u^(1-a)*E||g||^a.",
    grid=product(noise=("pareto", "student"), tail=1.6, a=(1.1, 1.5, 2.0), shift=(0.0, 3.0), level=(0.5, 5.0)),
    kind="bound",
    domain={"tail": (1.1, 4.0), "shift": (0.0, 30.0), "level": (0.01, 100.0), "a": (0.5, 3.0)},
    when=("1 < a <= 2",),
)
def clip_lemma(noise: str, tail: float, a: float, shift: float, level: float) -> Found:
    """Treat a sample as the distribution, so that no sampling error enters.  The larger of the two ratios counts."""
    world = _world(3, noise=noise, tail=tail, scale=1.0)
    g = np.stack([world.problem._draw(world.gens[0]) for _ in range(COUNT)]) + shift
    cut = rescale(world, g, 0.0, level)
    given = {"u": level, "a": a, "q": float(np.mean(np.linalg.norm(g, axis=1) ** a))}
    second = float(np.mean(np.sum(cut**2, axis=1))) / number(SECOND, given)
    bias = float(np.linalg.norm((cut - g).mean(axis=0))) / number(BIAS, given)
    return Found.exact(max(second, bias), 1.0, message=f"second moment {second:.3g}, bias {bias:.3g} of their bounds")


@claim(
    "tailopt.1.pointwise",
    "The clip lemma holds for each vector: min(r,1)^2 <= r^a and max(r-1,0) <= r^a for 1 < a <= 2.",
    grid=product(a=(1.01, 1.5, 2.0)),
    kind="bound",
    domain={"a": (0.5, 3.0)},
    when=("1 < a <= 2",),
)
def pointwise(a: float) -> Found:
    """Try norms from a thousandth of the threshold to a thousand times the threshold."""
    r = np.append(np.geomspace(1e-3, 1e3, 2001), 1.0)
    worst = max(float((np.minimum(r, 1) ** 2 / r**a).max()), float((np.maximum(r - 1, 0) / r**a).max()))
    return Found.exact(worst, 1.0, message=f"largest ratio {worst:.6g}")


@claim(
    "tailopt.3",
    "With u = T^(1/(3a-2)) and gamma = T^(-1/2)*u^(-(2-a)/2), the terms 1/(gamma*T), u^(-2(a-1)) and"
    " gamma*u^(2-a) all scale as T^(-2(a-1)/(3a-2)).",
    covers="symbols",
)
def exponent() -> Found:
    """Insert the stated threshold and step in symbols, and compare the powers of T."""
    letters = {s.name: s for text in (*TERMS, CLIP_LEVEL, STEP) for s in parse(text).free_symbols}
    log_T = sp.Symbol("log_T", positive=True)

    def power(text: str) -> Any:
        made = (
            parse(text)
            .subs(letters["gamma"], parse(STEP))
            .subs(letters["u"], parse(CLIP_LEVEL))
            .subs(letters["T"], sp.exp(log_T))
        )
        return sp.simplify(sp.expand_log(sp.log(made), force=True) / log_T)

    wrong = [sp.simplify(power(term) - power(RATE)) != 0 for term in TERMS]
    wrong.append(sp.simplify(power(RATE).subs(letters["a"], 2) + sp.Rational(1, 2)) != 0)
    return Found.among(wrong, proves=True)


@claim(
    "tailopt.4",
    "||BiClip(g; low, high) - Clip(g; high)|| <= low*sqrt(d), "
    "so the lower threshold must go to 0 for exact stationarity.",
    method="bi2clip",
    kind="property",
    grid=product(low=0.5, gamma=0.5, steps=10),
    expect="fails",
    when=("low > 0",),
    domain={"low": (0.0, 2.0), "gamma": (0.01, 1.0), "steps": (1, 50)},
)
def _stationary(low: float, gamma: float, steps: int) -> Found:
    """Run Bi2Clip with a constant lower threshold on a parabola.
    The claim forbids that it comes to rest at the minimiser.
    """
    parabola = get_problem("quadratic", n=1, d=1, L=1.0, mu=1.0)
    end = simulate("bi2clip", parabola, {"gamma": gamma, "low": low}, steps=steps, engine="numpy").final["y"][0]
    slope = float(parabola.grads(end)[0, 0])
    return Found.exact(slope == 0, 0, proves=True, message=f"the gradient is exactly {slope:g} after {steps} steps")


@claim(
    "tailopt.4.repaired",
    "By coordinates, ||BiClip(g; low, high) - Clip(g; high)|| <= low*sqrt(d). This bounds the bias, but it does"
    " not rule out a stationary point.",
    method="bi2clip",
    grid=product(d=(1, 2, 4), low=(0.1, 1.0), high=2.0),
    kind="bound",
    domain={"d": (1, 5), "high": (0.001, 10.0), "low": (0.0, 5.0)},
)
def lower_threshold(d: int, low: float, high: float) -> Found:
    """Clip all vectors with entries of a few sizes, with and without the lower threshold."""
    entries = [0.0, 1e-9, low / 2, low, (low + high) / 2, high, 2 * high]
    v = np.array(list(itertools.product(entries, repeat=d))) * (-1.0) ** np.arange(d)
    world = _world(d)
    off = np.linalg.norm(biclip(world, v, low, high) - biclip(world, v, 0.0, high), axis=1)
    return Found.exact(off.max(), number(LOWER, {"b": low, "d": d}), message=f"largest distance {off.max():.6g}")


@claim(
    "tailopt.5",
    "A worker sends one dense vector, 32*d bits, per round, and no state of an optimiser.",
    method="tailopt",
    kind="table",
    grid=product(method=("bi2clip", "bi2clip_norm", "tailopt"), d=100, H=(1, 8)),
    source=Source("TailOPT", read=Reading.PAPER),
    domain={"d": (1, 10000), "H": (1, 32), "n": (1, 64)},
    printed="no optimiser state is transmitted: one dense vector per round and worker",
)
def volume(method: str, d: int, H: int, n: int = 4) -> Found:
    """Compare the bits that a worker sends in a round of H steps with one dense vector."""
    made = traffic(method, {"H": H}, d=d, n=n)
    up = made.up_per_round if made.up_per_round is not None else math.nan
    return Found.exact(up, 32.0 * d, "==", proves=True, message=f"{up:g} bits a round of {made.steps_per_round} steps")


@claim(
    "tailopt.2.variance",
    "With a finite variance, clipped local steps need no bound on the gradient g: the mean of E min(||g||^2, 4||g||) "
    "over k rounds is at most 360*(F0 + 1)/k + 0.61. Here gamma = 0.001, H = 4, the threshold is 4, the server only "
    "averages, and eight workers have L = sigma2 = zeta2_sup = 1. By coordinates, the measure is summed over d = 10.",
    method="bi2clip_norm",
    kind="table",
    grid=product(method=("bi2clip_norm", "bi2clip"), start=360, floor=0.61),
    covers="numbers",
)
def _finite_variance(method: str, start: float, floor: float) -> Found:
    """Prove a rate, and compare its numbers."""
    measure = "grad_clipped(c=4)" if method == "bi2clip_norm" else "grad_clipped_entries(c=4)"
    return rate_within(method, _CLIPPED_INSIDE, measure, start, floor, n=8, zeta2_sup=1, d=10)


CLAIMS = [
    Claim(
        "tailopt.2",
        "Clipped SGD on smooth functions with E||g||^a <= G^a: the mean squared gradient norm is at most "
        "2*F0/(gamma*T) + G^(2a)*u^(-2(a-1)) + L*gamma*G^a*u^(2-a). Only runs check it, "
        "since its noise need not have a variance.",
        method="bi2clip_norm",
        measure="grad_norm",
        take="mean",
        bound="2*F0/(gamma*N) + q**(2*a)*u**(-2*(a-1)) + L*gamma*q**a*u**(2-a)",
        lets={"q": "L + s*(b/(b-a))**(1/a)", "high": "u"},
        when=("a < b", "1 < a and a <= 2"),
        setting=Setting(functions="smooth", noise=True, n=1),
        runs=tuple({**p, **q} for p in TAILS for q in product(gamma=(0.2, 1.0), u=(1.0, 20.0), N=40)),
        source="derived",
        domain={"H": [1], "eta": [1.0], "low": [0.0], "low_outer": [0.0]},
    ),
]


_FLOOR = floor_claim(
    "tailopt.floor",
    "A fixed threshold below the workers' gradients can leave an error; the paper lets its threshold grow.",
    "tailopt",
    _LOW_THRESHOLD,
    LINE,
    0.23,
)


@claim(
    "tailopt.rate",
    "Our bound for a variant: the threshold is fixed, the variance is finite, and the root of the outer Adagrad"
    " is clipped at 0.08, which is our addition. Take gamma = eta = 0.01, H = 2, high = 4 and eps = 0.08."
    " Let k count rounds, and let g be grad f(x_j)."
    f" {_RATE.text}",
    method="tailopt",
    **OF_A_RATE,
)
def _rate() -> Found:
    """Prove the bound for the step function itself."""
    return _RATE.found()


@claim(
    "tailopt.floor.bound",
    "The instance of tailopt.floor keeps a squared gradient of about 0.25. Its run stays within G2, and its "
    "root never reaches the clip. Take its values, with gamma = 0.002. Let k count rounds, and let g be grad "
    "f(x_j)."
    f" {_AT_THE_FLOOR.text}",
    method="tailopt",
    **OF_A_RATE,
)
def _at_the_floor() -> Found:
    """Prove the bound with the constants of the instance."""
    return _AT_THE_FLOOR.found()
