"""Decoupled DiLoCo (arXiv 2604.21428).  We write T_comp for xi_step, k for P fragments,
n for N chips and m for M learners.

The checks cover the merge rules, the fragments, the syncer with quorum and grace, and the goodput under failures.

The arrival times decide who takes part in an average.  So the checks simulate the syncer event by event.
"""

import itertools
import math
from collections.abc import Callable, Sequence
from fractions import Fraction
from typing import Any

from verify_rates._support.lazy_imports import later
from verify_rates.errors import UsageError
from verify_rates.theory._experiment import Asked, Contender, PaperExperiment, Race, Varied
from verify_rates.theory.claims import DESCRIBED, UNIT_NONCONVEX, Claim, Optimiser, Paper, claim, product
from verify_rates.theory.protocols._floors import LINE, floor_claim
from verify_rates.theory.protocols._restated_steps import RDA_KAPPA, ROBUST_DILOCO
from verify_rates.theory.protocols._stated_rates import OF_A_RATE, StatedRate
from verify_rates.theory.sources import Reading, Source

with later():
    import numpy as np
    import sympy as sp

    from verify_rates.theory.protocols import _fragments
    from verify_rates.theory.protocols._lines import function
    from verify_rates.theory.protocols._messages import RankClocks, ring_all_reduce
    from verify_rates.theory.protocols.evidence import Found, each_case


_RATE = StatedRate(
    ROBUST_DILOCO,
    {"gamma": 0.001, "H": 4},
    UNIT_NONCONVEX | {"n": 8},
    "mean_{j<k} E||grad f(x_j)||^2",
    constant=72.5,
    floor=5,
)
_AT_THE_FLOOR = StatedRate(
    ROBUST_DILOCO,
    {"gamma": 0.002, "H": 1},
    {"functions": "smooth", "n": 3, "zeta2_sup": 2},
    "mean_{j<k} ||grad f(x_j)||^2",
    constant=145,
    floor=8.1,
)
PAPER = Paper(
    "Decoupled DiLoCo for Resilient Distributed Pre-training",
    "arXiv 2604.21428",
    rows=("000-1",),
    kind="schedule, cost model",
    optimiser=Optimiser(
        "decoupled_diloco",
        {"H": 24, "parts": 24, "tau": 2, "alpha": 0.7, "beta": 0.9},
        workers=8,
        chosen=("alpha", "beta"),
        differs="In ours a learner is up with the probability p in each step, or as a network's quorum and fixed grace "
        "window decide. All that answer weigh the same, and every fragment is one tensor that RDA merges.",
        bounded=_RATE.bounded(
            "decoupled_diloco.rate",
            "The bound is for RDA with equal weights, SGD inside, and one fragment without delay; 24 fragments "
            "with the plain mean have a bound that the checker does not see.",
        ),
    ),
)
SUMMARY = (
    "In Decoupled DiLoCo, learners train on their own, and a server merges their progress for one fragment of the "
    "model after the other. The learners do not wait for it."
)
_UPTIME_IN_LOCKSTEP = (1, 0.58, 0.4)
_FAILURES = Varied(
    "chips",
    (0, 1.2, 2.4),
    at=1.2,
    label="number of fallible chips (in millions)",
    along={
        "up": (1, 0.88, 0.8),
        "stalled_compute": [f"{10 / share:.4g}ms" for share in _UPTIME_IN_LOCKSTEP],
        "stalled_bandwidth": [f"{100 * share:.4g}Gbit/s" for share in _UPTIME_IN_LOCKSTEP],
    },
)
_IN_LOCKSTEP = {"compute": "{stalled_compute}", "bandwidth": "{stalled_bandwidth}"}
_REGRESSION: Asked = {"problem": "logistic(data=digits, lam=0.01, batch=8)", "measure": "function_gap", "target": 0.01}
_SPEEDS = ["lognormal(mean=10ms, sigma=0.2)"] * 6 + ["lognormal(mean={slow}ms, sigma=0.2)"] * 2
_SMALL = "decoupled_diloco(H=4, parts=4, tau=1, adam=0, alpha=0.7, beta=0.5, beta_1=0)"
_WAITING = Contender("DiLoCo in lockstep", _SMALL)
EXPERIMENT = PaperExperiment(
    headline="When chips fail often, Decoupled DiLoCo keeps the other learners training, so it loses far less time "
    "than data-parallel training and reaches the same quality.",
    needs="frequent hardware failures",
    races=(
        Race(
            "the small language model",
            {"problem": "language(batch=16)", "workers": 8, "loss": 2.19, "latency": "0ms", "bandwidth": "100Gbit/s"},
            _FAILURES,
            method=Contender("Decoupled DiLoCo", "decoupled_diloco(H=24, parts=24, tau=2, p={up})"),
            baseline=Contender("Data-parallel Adam", "adam(theta=0.95)", _IN_LOCKSTEP),
            switched_off=Contender("DiLoCo in lockstep", "decoupled_diloco(H=24, parts=24, tau=2, p=1)", _IN_LOCKSTEP),
            batches=(1, 4, 24),
        ),
        Race(
            "a logistic regression among unequal learners",
            {**_REGRESSION, "seeds": 8, "latency": "1ms", "size": "1MB", "workers": 8, "compute": _SPEEDS},
            Varied("slow", (10, 20, 40), at=40, label="time of a slow learner's step (in ms)"),
            method=Contender("Decoupled DiLoCo", _SMALL, {"quorum": 4, "grace": "5ms"}),
            baseline=_WAITING,
            switched_off=_WAITING,
            others=(Contender("Without the grace window", _SMALL, {"quorum": 4}),),
            why_one_batch="All three take the same batch, since the question is whom a step waits for.",
        ),
    ),
    setting="We take the share of useful time from a description of the paper, and do not measure it. With 1.2 and 2.4 "
    "million chips, it is 88 % and 80 % for eight learners, and 58 % and 40 % for elastic data-parallel training. In "
    "every step, each learner is up with the former probability; otherwise it neither trains nor answers, but still "
    "receives the merged fragment. A method in lockstep loses no gradients, but all its times are divided by the "
    "latter share. So the runs test whether the learners' extra uptime turns into progress. The link is fast, so that "
    "the saved bandwidth plays little part. The rounds, fragments and delay are the paper's. The learning rates and "
    "momenta are tuned, and the target is the loss that Adam reaches in about 400 steps. In the "
    "regression nobody fails, but two of the eight learners are slow. A step ends 5 ms after four learners have "
    "finished theirs. The others go on, and their steps count in a later one; a learner that is early waits. That race "
    "has four fragments and SGD inside, and tunes only the learning rate.",
    hindsight="The regression replaced an ill-conditioned one after two calls, whose runs took too long.",
    finding="The resilience appears: failures slow Decoupled DiLoCo only by about the share of steps that its learners "
    "miss, so it beats the same method in lockstep. It needs at least 1.6 times the steps of data-parallel Adam, so it "
    "gains nothing without failures. With failures it is faster, also when both get their best batch. Among unequal "
    "learners, a quorum needs more steps than lockstep, so it gains nothing where all are equally fast. "
    "Its steps hardly lengthen as two learners slow down, but these few seeds do not settle its lead. "
    "Without the grace window, a step has half of the learners, and far more steps are needed.",
)

YEAR = Fraction(31_557_600)  # seconds

ABOUT = 0.05  # relative; our reading of "about" in decoupled_diloco.7
GRACE = "Max(0, gamma*(tau*T_comp - q - s))"  # decoupled_diloco.1; q is the quorum's time, s the time of the merge
LPT = "4/3 - 1/(3*k)"  # decoupled_diloco.5, k fragments
# decoupled_diloco.8: n chips, m learners.  A failure costs c seconds.  A chip fails every a seconds.
GOODPUT = "1/(1 + (n/m)*c/a)"
ONE_WAY = "8*size/(H*T_comp)"  # decoupled_diloco.9: size in bytes, bits per second in one direction
PEAK = "8*size/(k*tau*T_comp)"
DATA_PARALLEL = "2*8*size*(m-1)/m/T_comp"

# Columns: chips in thousands, learners, printed goodput in percent, and the implied seconds lost per failure.
TABLE = (
    (2400, 1, 40, 20),
    (2400, 8, 80, 26),
    (2400, 16, 86, 34),
    (1200, 1, 58, 19),
    (1200, 2, 70, 23),
    (1200, 8, 88, 29),
    (1200, 16, 93, 32),
)


# --- merging ----------------------------------------------------------------------------------------------------------


def average(vectors: np.ndarray, weights: np.ndarray) -> np.ndarray:
    """Avg: the weighted mean, ``(M, d), (M,) -> (d,)``."""
    return np.asarray(weights) @ vectors / np.sum(weights)


def rda(vectors: np.ndarray, weights: np.ndarray) -> np.ndarray:
    """RDA is the weighted mean of the norms times the normalised weighted mean direction.
    It is Avg if that direction is 0.

    >>> rda(np.array([[3.0, 0.0], [0.0, 1.0]]), np.array([1.0, 1.0])).round(6).tolist()
    [1.414214, 1.414214]
    """
    norms = np.linalg.norm(vectors, axis=1)
    units = np.divide(vectors, norms[:, None], out=np.zeros_like(vectors), where=norms[:, None] > 0)
    direction = average(units, weights)
    length = np.linalg.norm(direction)
    if length == 0:
        return average(vectors, weights)
    return average(norms[:, None], weights)[0] * direction / length


@claim(
    "decoupled_diloco.2",
    "RDA of one learner is that learner's vector: RDA((v,), (w,)) = v for w > 0.",
    grid=product(seed=(0, 1, 2)),
    domain={"seed": (0, 1000000)},
)
def one_learner(seed: int) -> Found:
    """A single learner's vector passes unchanged, whatever its weight."""
    rng = np.random.default_rng([seed, 2])
    v, w = rng.standard_normal((1, 9)) * 10.0 ** rng.uniform(-3, 3), rng.uniform(0.1, 9, 1)
    return Found.identity(float(np.linalg.norm(rda(v, w) - v[0]) / np.linalg.norm(v)))


def _small_instances(skip_vanishing: bool) -> list[tuple[np.ndarray, np.ndarray]]:
    """List instances with one coordinate, up to three learners and small whole numbers.  The smallest come first."""
    found = []
    for M in (1, 2, 3):
        for v, w in itertools.product(
            itertools.product((-2, -1, 0, 1, 2), repeat=M), itertools.product((1, 2), repeat=M)
        ):
            vanishes = sum(a * np.sign(b) for a, b in zip(w, v, strict=True)) == 0 and any(v)
            if not (skip_vanishing and vanishes):
                found.append((np.array(v, float)[:, None], np.array(w, float)))
    return sorted(found, key=lambda i: (len(i[1]), np.abs(i[0]).sum() + i[1].sum()))


@claim(
    "decoupled_diloco.3",
    "The norm of RDA is always the weighted mean of the norms, and at least the norm of Avg.",
    grid=product(skip_vanishing=False),
    expect="fails",
    domain={"seed": (0, 1000000)},
)
@claim(
    "decoupled_diloco.3.repaired",
    "If the weighted mean direction does not vanish, ||RDA|| = sum w*||v||/sum w >= ||Avg||. "
    "If it vanishes, RDA falls back to Avg.",
    grid=product(skip_vanishing=True),
    domain={"seed": (0, 1000000)},
)
def norm_of_rda(skip_vanishing: bool, seed: int = 3) -> Found:
    """``||RDA|| = sum w*||v||/sum w >= ||Avg||`` on all small instances, and at random in nine dimensions."""
    worst, where = 0.0, ""
    rng = np.random.default_rng(seed)
    many = [(rng.standard_normal((M, 9)), rng.uniform(0.1, 2, M)) for M in (1, 2, 5, 8) for _ in range(20)]
    for v, w in [*_small_instances(skip_vanishing), *many]:
        norms = float(average(np.linalg.norm(v, axis=1)[:, None], w)[0])
        ours, mean = float(np.linalg.norm(rda(v, w))), float(np.linalg.norm(average(v, w)))
        off = max(abs(ours - norms), mean - norms) / max(norms, 1.0)
        if off > max(worst, 1e-12):
            worst, where = (
                off,
                where or f"v = {v[:, 0].tolist()}, w = {w.tolist()}: ||RDA|| = {ours:g}, mean of norms {norms:g}",
            )
    return Found.identity(worst, where)


@claim(
    "decoupled_diloco.4",
    "With M orthogonal directions, equal norms R and equal weights, ||Avg|| = R/sqrt(M) and ||RDA|| = R.",
    grid=product(M=(1, 2, 8)),
    domain={"M": (1, 64), "R": (0.001, 1000.0)},
)
def orthogonal(M: int, R: float = 3.0) -> Found:
    """Merge orthogonal vectors with equal norms R and equal weights."""
    rotation = np.linalg.qr(np.random.default_rng([M, 4]).standard_normal((M, M)))[0]
    v, w = R * rotation, np.full(M, 2.0)
    off = [np.linalg.norm(average(v, w)) - R / math.sqrt(M), np.linalg.norm(rda(v, w)) - R]
    return Found.identity(float(np.abs(off).max()) / R)


# --- fragments --------------------------------------------------------------------------------------------------------


def fragments(sizes: Sequence[int], count: int) -> list[list[int]]:
    """Put each tensor into the lightest fragment so far, the largest tensor first.  In a tie the first fragment wins.

    >>> fragments([3, 1, 2, 2], 2)
    [[3, 1], [2, 2]]
    """
    if count < 1:
        raise UsageError(f"there must be at least one fragment, not {count!r}.")
    made: list[list[int]] = [[] for _ in range(count)]
    for size in sorted(sizes, reverse=True):
        min(made, key=sum).append(size)
    return made


@claim(
    "decoupled_diloco.5",
    "Greedy fragments: the heaviest is at most 4/3 - 1/(3*P) times the best possible one.",
    kind="property",
    grid=(
        {"count": 1, "most": 4, "largest": 4},
        {"count": 2, "most": 6, "largest": 6},
        {"count": 3, "most": 7, "largest": 5},
        {"count": 4, "most": 6, "largest": 5},
    ),
    source=Source("classical (Graham)", read=Reading.MEMORY),
    domain={"count": (1, 5), "most": (1, 7), "largest": (1, 6)},
)
def balance(count: int, most: int, largest: int) -> Found:
    """Divide the heaviest fragment by the best possible one, on all lists of up to ``most`` whole sizes."""
    worst = Fraction(0)
    for length in range(1, most + 1):
        for sizes in itertools.combinations_with_replacement(range(1, largest + 1), length):
            ours = max(map(sum, fragments(sizes, count)))
            worst = max(worst, Fraction(ours, _best(sizes, count)))
    said = function(LPT, "k")(Fraction(count))
    return Found.exact(worst, said, proves=True, message=f"largest ratio {worst}, bound {said}")


def _best(sizes: Sequence[int], count: int) -> int:
    reached = {(0,) * count}
    for size in sizes:
        reached = {
            tuple(sorted((*loads[:i], loads[i] + size, *loads[i + 1 :]))) for loads in reached for i in range(count)
        }
    return min(map(max, reached))


# --- the syncer -------------------------------------------------------------------------------------------------------


def waiting(
    delays: Sequence[Sequence[int]],
    quorum: int,
    T_comp: Fraction,
    tau: int,
    sync: Fraction,
    grace: Callable[[Fraction], Fraction],
    between: int,
) -> list[Fraction]:
    """Return the total waiting time of all learners in each round.

    A step takes ``T_comp``.  A learner sends its fragment and continues.
    It overwrites the fragment ``tau`` steps later.
    If it took part, it must first wait for the result.  The syncer waits for ``quorum`` answers and then for the grace.
    Its merge takes ``sync``.

    Parameters
    ----------
    delays : seconds that a message needs to reach the syncer, for each round and learner.
    grace : seconds of grace, as a function of this round's quorum time.
    between : steps between two rounds, at least tau.
    """
    M = len(delays[0])
    if not 1 <= quorum <= M or between < tau:
        raise UsageError(
            "the quorum must be between 1 and the number of learners, and rounds at least tau steps apart."
        )
    clock, stood = [Fraction(0)] * M, []
    for late in delays:
        arrive = [now + d for now, d in zip(clock, late, strict=True)]
        met = sorted(arrive)[quorum - 1]
        closed = met + grace(met - min(clock))
        waits = [
            max(Fraction(0), closed + sync - now - tau * T_comp) if there <= closed else Fraction(0)
            for now, there in zip(clock, arrive, strict=True)
        ]
        clock = [now + between * T_comp + w for now, w in zip(clock, waits, strict=True)]
        stood.append(sum(waits, Fraction(0)))
    return stood


@claim(
    "decoupled_diloco.1",
    "A grace of at most gamma*(tau*xi_step - xi_quorum - xi_sync), gamma < 1, "
    "adds no waiting where the times are known exactly.",
    kind="property",
    grid=product(estimate="exact", factor=(5, 9)),
    **DESCRIBED,
    printed="xi_grace <= gamma*(tau*xi_step - xi_quorum - xi_sync), gamma < 1",
    domain={"factor": (0, 20), "tau": (1, 6), "sync": (0, 8)},
    when=("factor < 10",),
)
@claim(
    "decoupled_diloco.1.averages",
    "A grace of at most gamma*(tau*xi_step - xi_quorum - xi_sync) adds no waiting even if the times are"
    " averages of earlier rounds, as they are in the paper.",
    kind="property",
    grid=product(estimate="average", factor=5),
    source="a reading of the paper's moving averages",
    expect="fails",
    domain={"factor": (0, 9)},
)
def grace_window(estimate: str, factor: int, **letters: int) -> Found:
    """Seconds of waiting that the grace adds, on all small instances of two learners and two rounds.

    ``estimate``: "exact" knows this round's quorum time, "average" takes that of the round before.  ``factor``:
    gamma in tenths.
    """
    gamma, rule = Fraction(factor, 10), function(GRACE, "gamma tau T_comp q s")
    worst, where = Fraction(0), ""
    for delays in itertools.product(itertools.product(range(4), repeat=2), repeat=2):
        for quorum, tau, s in each_case(letters, quorum=(1, 2), tau=(1, 2), sync=(0, 1)):
            known = [Fraction(sorted(delays[0])[quorum - 1])]

            def grace(q: Fraction, known: list[Fraction] = known, tau: int = tau, s: int = s) -> Fraction:
                said = rule(gamma, tau, Fraction(2), q if estimate == "exact" else known[-1], s)
                known.append(q)
                return said

            rules = (grace, lambda q: Fraction(0))
            waited = [sum(waiting(delays, quorum, Fraction(2), tau, Fraction(s), g, tau), Fraction(0)) for g in rules]
            if waited[0] - waited[1] > worst:
                worst = waited[0] - waited[1]
                where = where or (
                    f"delays {delays}, quorum {quorum}, tau {tau}, merge {s} s, step 2 s: {float(worst):g} s are added"
                )
    return Found.exact(worst, 0.0, proves=True, message=where or "the grace adds no waiting")


@claim(
    "decoupled_diloco.10",
    "If all learners send at the same moment, none waits iff xi_quorum + xi_sync <= tau*xi_step.",
    kind="iff",
    domain={"learners": (1, 4), "T_comp": (0, 6), "tau": (0, 6), "sync": (0, 20)},
    grid=product(learners=3, T_comp=2),
)
def overlap(learners: int = 3, T_comp: int = 2, **letters: int) -> Found:
    """Nobody waits iff quorum and merge fit into tau steps; all small delays are tried."""
    wrong, delays = [], itertools.product(range(4), repeat=learners)
    for late, quorum, tau, s in each_case(
        letters, delays=delays, quorum=range(1, learners + 1), tau=(1, 2), sync=range(4)
    ):
        waited = sum(waiting([late], quorum, Fraction(T_comp), tau, Fraction(s), lambda q: Fraction(0), tau))
        wrong.append((waited == 0) != (sorted(late)[quorum - 1] + s <= T_comp * tau))
    return Found.among(wrong, proves=True)


# --- failures ---------------------------------------------------------------------------------------------------------


@claim(
    "decoupled_diloco.6",
    "If N chips fail independently with exponential lifetimes of mean MTBI, the mean time between failures is MTBI/N.",
    **DESCRIBED,
    printed="MTBF = MTBI_chip/N_chip",
    covers="symbols",
)
def failure_rate() -> Found:
    """Mean time to the first failure of N chips with exponential lives, as an integral."""
    t, a = sp.symbols("t a", positive=True)
    N = sp.Symbol("N", positive=True, integer=True)
    mean = sp.integrate(sp.exp(-t / a) ** N, (t, 0, sp.oo))
    return Found.count(int(sp.simplify(mean - a / N) != 0), 1, proves=True)


def renewal_goodput(rate: Any, loss: Any) -> Any:
    """Share of time in which a learner works: exponential time to the next failure,
    then ``loss`` seconds of standing still.
    """
    return (1 / rate) / (1 / rate + loss)


def simulated_goodput(rate: float, loss: float, failures: int, seed: int) -> float:
    """Estimate the goodput from random lifetimes.  A failure has no effect while the learner is down."""
    up = np.random.default_rng([seed, 8]).exponential(1 / rate, failures).sum()
    return float(up / (up + failures * loss))


@claim(
    "decoupled_diloco.8",
    "The renewal model has the goodput 1/(1 + (N/M)*loss/MTBI). The table implies losses of 19 to 34 s.",
    kind="table",
    covers="numbers",
)
def goodput_model() -> Found:
    """Compare the formula with the renewal model's goodput, and with the losses in the table.

    A printed loss agrees if it is the rounded value for some goodput that rounds to the printed percentage.
    """
    n, m, c, a = sp.symbols("n m c a", positive=True)
    formula = 1 / (1 + (n / m) * c / a)
    wrong = [sp.simplify(renewal_goodput(n / m / a, c) - formula) != 0]
    for thousands, learners, percent, loss in TABLE:
        chips = 1000 * thousands
        low, high = (
            YEAR * Fraction(learners, chips) * (100 / (percent + half) - 1)
            for half in (Fraction(1, 2), Fraction(-1, 2))
        )
        wrong.append(not low <= loss + Fraction(1, 2) or not loss - Fraction(1, 2) <= high)
        at = float(function(GOODPUT, "n m c a")(Fraction(chips), learners, Fraction(loss), YEAR))
        wrong.append(abs(100 * at - percent) > 1)  # the loss is rounded to a second: up to 1.3 % of it
    return Found.among(wrong, proves=True)


@claim(
    "decoupled_diloco.7",
    "With a quorum of 1 and independent failures, M learners on N chips have the goodput 1/(1 +"
    " (N/M)*loss/MTBI) of one learner on N/M chips.",
    grid=product(M=(1, 2, 8), chips=150_000, loss=(1, 30), quorum=1),
    **DESCRIBED,
    domain={"M": (1, 64), "loss": (1, 3600), "chips": (0, 3000000), "quorum": (1, 8)},
    printed="goodput of M learners on N chips is about that of one learner on N/M chips",
    when=("quorum == 1",),
)
def isolation(M: int = 8, chips: int = 150_000, loss: int = 30, quorum: int = 1) -> Found:
    """Compute the exact stationary distribution of the number of failed learners.  Work counts while a quorum is up."""
    weights = [Fraction(1)]
    for down in range(M):  # failures from `down` balance repairs from `down + 1`
        weights.append(weights[-1] * ((M - down) * chips / YEAR) / Fraction(down + 1, loss))
    several = float(sum(w * (M - down) for down, w in enumerate(weights) if M - down >= quorum) / (M * sum(weights)))
    one = float(function(GOODPUT, "n m c a")(Fraction(chips), 1, loss, YEAR))
    return Found.exact(
        several, one, "==", proves=True, message=f"{M} learners have a goodput of {several:.4f}, one has {one:.4f}"
    )


@claim(
    "decoupled_diloco.7.table",
    "In the printed table, equal chips per learner give about equal goodput; we read 'about' as within 5 %.",
    kind="table",
    **DESCRIBED,
    covers="numbers",
    printed="goodput of M learners on N chips is about that of one learner on N/M chips",
)
def isolation_in_the_table() -> Found:
    """The largest difference between printed percentages at equal chips per learner."""
    pairs = [(r, s) for r, s in itertools.combinations(TABLE, 2) if r[0] * s[1] == s[0] * r[1]]
    gap, r, s = max((abs(r[2] - s[2]), r, s) for r, s in pairs)
    said = f"{r[0]}k chips and {r[1]} learners: {r[2]} %; {s[0]}k and {s[1]}: {s[2]} %"
    return Found.exact(gap, ABOUT * min(r[2], s[2]), proves=True, message=said)


# --- bandwidth --------------------------------------------------------------------------------------------------------


def _upload_seconds(fragment: Sequence[int], bits_per_second: Fraction) -> Fraction:
    """Send the tensors of a fragment over one link, and return when the last one arrives.  Sizes are in bytes."""
    link = RankClocks(2, 0, 8 / bits_per_second)
    for tensor in fragment:
        link.together([(0, 1, tensor)])
    return link.seconds


@claim(
    "decoupled_diloco.9",
    "With P equal fragments, a learner's link carries 8*size/(H*xi_step) bit/s on average and"
    " 8*size/(P*tau*xi_step) while a fragment travels. Data parallel needs 2*8*size*(M-1)/M/xi_step. Each figure"
    " is for one direction.",
    grid=product(learners=(2, 8), k=(1, 6), tau=(1, 2), between=2),
    domain={"tau": (1, 4), "between": (1, 6), "T_comp": (0.01, 10.0), "learners": (1, 8), "k": (1, 12)},
    when=("tau <= between",),
)
def bandwidth(learners: int, k: int, tau: int, between: int = 2, T_comp: float | Fraction = 1.5) -> Found:
    """Send all fragments of a period of H = between*k steps up and down, and play a ring for data parallel.

    For the peak, cut a model into fragments and send the largest at the stated rate.
    It must arrive after exactly tau steps.
    """
    size, T_comp, H = 8 * k * learners, Fraction(T_comp), between * k
    parts = fragments([5, 2, 1] * (size // 8), k)  # unequal tensors that fill k equal fragments
    link = RankClocks(2, 0, 0)
    for tensor in itertools.chain(*parts):
        link.together([(0, 1, tensor), (1, 0, tensor)])
    net = RankClocks(learners, 0, 0)
    ring_all_reduce(net, [[1] * size] * learners)
    largest = max(parts, key=sum)
    peak = function(PEAK, "size k tau T_comp")(Fraction(size), k, tau, T_comp)
    wrong = [
        *(
            8 * sent / (H * T_comp) != function(ONE_WAY, "size H T_comp")(Fraction(size), H, T_comp)
            for sent in link.words
        ),
        _upload_seconds(largest, peak) != tau * T_comp,
        Fraction(8 * net.words[0]) / T_comp
        != function(DATA_PARALLEL, "size m T_comp")(Fraction(size), learners, T_comp),
    ]
    return Found.among(wrong, proves=True)


CLAIMS = [
    Claim(
        "decoupled_diloco.9.printed",
        "For 8 sites the method needs 0.84 Gbit/s where data parallel needs 198 Gbit/s.",
        not_checkable=(
            "the precision, period and overlap behind these numbers are not available; "
            "H = 24 alone saves a factor of 42"
        ),
        **DESCRIBED,
        printed="198 Gbit/s needed by data parallel for 8 sites, 0.84 Gbit/s claimed for this method",
    ),
]


_FLOOR = floor_claim(
    "decoupled_diloco.floor",
    "In one dimension, RDA follows the majority.",
    "decoupled_diloco",
    {"H": 1, "parts": 1, "tau": 0, "adam": 0},
    LINE,
    0.98,
)


@claim(
    "decoupled_diloco.robust",
    "With equal weights, the squared distance of RDA from Avg is at most 4 times the variance of the vectors. "
    "The manual proves this (Two bounds for Decoupled DiLoCo).",
    kind="bound",
    grid=product(learners=(3, 8, 101), d=(1, 2), seed=0),
    domain={"learners": (2, 200), "d": (1, 9), "seed": (0, 1000000)},
)
def _robust(learners: int, d: int, seed: int) -> Found:
    """Try vectors of very unequal lengths, and a bare majority of tiny vectors against the others."""
    rng = np.random.default_rng([seed, 5])
    cases = rng.standard_normal((100, learners, d)) * np.exp(3 * rng.standard_normal((100, learners, 1)))
    cases[0] = np.where(2 * np.arange(learners) + 1 < learners, 1, -1e-9)[:, None] * (
        1 + np.arange(learners)[:, None] / 1e6
    )
    equal = np.ones(learners)
    worst = max(np.sum((rda(v, equal) - v.mean(axis=0)) ** 2) / v.var(axis=0).sum() for v in cases)
    return Found.exact(worst, RDA_KAPPA, message=f"the largest ratio is {worst:.4g}")


@claim(
    "decoupled_diloco.rate",
    "Our bound for a variant: RDA with equal weights, SGD inside, and one fragment without delay. The checker "
    "sees DiLoCo with any robust mean, which RDA is by decoupled_diloco.robust. Take gamma = 0.001, H = 4, "
    "alpha = 0.7 and beta = 0.9, and let k count rounds."
    f" {_RATE.text}",
    method="decoupled_diloco",
    **OF_A_RATE,
)
def _rate() -> Found:
    """Prove the bound for every mean that is as near to Avg as RDA."""
    return _RATE.found()


@claim(
    "decoupled_diloco.floor.bound",
    "The instance of decoupled_diloco.floor keeps a squared gradient of about 1, and the variant of "
    "decoupled_diloco.rate covers it. Take gamma = 0.002 and H = 1, as there."
    f" {_AT_THE_FLOOR.text}",
    method="decoupled_diloco",
    **OF_A_RATE,
)
def _at_the_floor() -> Found:
    """Prove the bound with the constants of the instance."""
    return _AT_THE_FLOOR.found()


_PAPERS_FRAGMENTS = {"H": 24, "parts": 24, "tau": 2, "keep": 0}
_STATED = {"limit": 1.65e-4, "start": 1.88, "noise": 92, "lag": 171_000, "drift": 880, "spread": 43_700}
_UNSEEN = "The manual has the proof (Two bounds for Decoupled DiLoCo), and the independent checker does not see it."


@claim(
    "decoupled_diloco.fragments",
    "Our bound for a variant: the plain mean instead of RDA, SGD inside, and workers of equal weight who all answer in "
    "time. They overwrite a fragment when it arrives (keep = 0). Take 24 fragments, H = 24, tau = "
    "2, alpha = 0.7 and beta = 0.9. Let the f_i be L-smooth, let the workers' noises be unbiased and "
    "independent, and let gamma*L <= {limit:g}. After T steps in whole rounds, the mean of E||grad f||^2 at the"
    " mean model is at most {start:g}*F0/(gamma*T) + {noise:g}*gamma*L*sigma2/n + gamma^2*L^2*({lag:g}*sigma2/n"
    " + {drift:g}*sigma2 + {spread:g}*zeta2_sup). ".format(**_STATED)
    + _UNSEEN,
    method="streaming_diloco",
    kind="table",
    covers="numbers",
)
def _constants_of_fragments() -> Found:
    """Compute the theorem's constants from impulses through the step, in doubles, and compare them."""
    found = _fragments.fragment_bound(_PAPERS_FRAGMENTS)._asdict()
    ratios = (stated / found[name] if name == "limit" else found[name] / stated for name, stated in _STATED.items())
    message = ", ".join(f"{name} {value:.4g}" for name, value in found.items())
    return Found.exact(max(ratios), 1.0, message=f"the impulses give these constants: {message}")


@claim(
    "decoupled_diloco.fragments.runs",
    "With the plain mean, SGD inside and independent noises, runs stay below our bound for fragments on their own "
    f"clocks, for any number of fragments and any delay up to H. {_UNSEEN}",
    method="streaming_diloco",
    kind="bound",
    grid=(
        {"H": 24, "parts": 24, "tau": 2, "beta": 0.9, "L": 1.0, "seed": 0},
        *product(H=6, parts=3, tau=(0, 5), beta=0.0, L=(0.01, 100.0), seed=0),
    ),
    when=("parts <= H", "tau <= H"),
    domain={"H": (1, 6), "parts": (1, 6), "tau": (0, 6), "beta": (0.0, 0.9), "L": (0.01, 100.0), "seed": (0, 1000000)},
)
def _runs_of_fragments(H: int, parts: int, tau: int, beta: float, L: float, seed: int) -> Found:
    """Run the step function with the longest step that the theorem allows, on functions that couple the fragments."""
    hyper = {"H": H, "parts": parts, "tau": tau, "beta": beta, "keep": 0}
    share = _fragments.share_reached(hyper, _fragments.fragment_bound(hyper), L, seed)
    return Found.exact(share, 1.0, message=f"runs reach {share:.3g} of the bound")
