"""LOSCAR-SGD (arXiv 2605.20866).  The paper's eta is gamma; K is k, p = k/d, q = 1-p; H is the largest H_i.

Each worker has its own number of steps.  The step functions allow two speeds, so the checks use a plain loop.
"""

import itertools
import math
from collections.abc import Iterator, Sequence
from dataclasses import replace
from fractions import Fraction
from typing import Any, NamedTuple

from verify_rates._support.lazy_imports import later
from verify_rates.theory._experiment import DISTANCE, LOGISTIC, Contender, PaperExperiment, Race, Varied
from verify_rates.theory.claims import (
    DESCRIBED,
    UNIT_NONCONVEX,
    Bounded,
    Claim,
    Optimiser,
    Paper,
    Setting,
    claim,
    product,
    tuples,
)

with later():
    import numpy as np

    from verify_rates.problems import get_problem
    from verify_rates.solvers._engine.run import simulate
    from verify_rates.theory._notation.numbers import number
    from verify_rates.theory._timeline.traffic import traffic
    from verify_rates.theory.protocols._lines import function, pace_of, printed
    from verify_rates.theory.protocols._streams import same_maximum
    from verify_rates.theory.protocols.evidence import Found, each_case, relative


PAPER = Paper(
    "LOSCAR-SGD: Local SGD with Communication-Computation Overlap and Delay-Corrected Sparse Model Averaging",
    "arXiv 2605.20866",
    rows=("000-16",),
    kind="convergence, cost model",
    optimiser=Optimiser(
        "loscar_unequal",
        {"H": 8, "Q": 4, "slow": 2, "N_slow": 2, "Q_slow": 2},
        compressor="randk:10%",
        chosen=("H", "Q", "slow", "N_slow", "Q_slow", "compressor"),
        differs="The paper allows every worker its own numbers of steps, and ours has workers of two speeds.",
        bounded=Bounded(
            method="loscar",
            hyper={"gamma": 0.001, "H": 8, "Q": 4},
            assumptions=UNIT_NONCONVEX | {"mask": 0.1},
            variant="The bound is for equally fast workers.",
        ),
    ),
)
SUMMARY = (
    "LOSCAR-SGD averages only a random part of the model's entries after each round of local steps. The workers keep "
    "computing while that average is under way, and add their progress to it."
)
_SPARSE = "slow=2, N_slow=4, compressor=randk:10%"
_OVERLAP = "H={H}, Q={Q}, Q_slow={Q_slow}"
_COPIES = "logistic(data=digits_squares, lam=0.0002, batch=8, shards=copies)"
_SHARDED = Race(
    "the regression with a random shard for each worker",
    {"problem": LOGISTIC, **DISTANCE, "workers": 8},
    Varied(
        "latency",
        ("15ms", "75ms", "315ms"),
        at="75ms",
        along={"H": (10, 16, 40), "Q": (2, 8, 32), "Q_slow": (1, 4, 16)},
    ),
    method=Contender("LOSCAR-SGD", f"loscar_unequal({_OVERLAP}, {_SPARSE})"),
    baseline=Contender("Sparse local SGD that waits", f"loscar_unequal(H=8, {_SPARSE})"),
    switched_off=Contender("Overlap with overwriting", f"loscar_unequal({_OVERLAP}, overwrite=1, {_SPARSE})"),
    others=(Contender("Dense local SGD", "unequal_local_sgd(H=8, slow=2, K=4, scaled=0)"),),
    batches=(1, 2, 4, 8, 16),
)
EXPERIMENT = PaperExperiment(
    headline="Computing while a sparse average is under way shortens training, and adding that progress to the "
    "average beats overwriting it, most of all under long delays.",
    needs="long delays, and the same data on all workers",
    races=(
        replace(
            _SHARDED, task="a logistic regression on shared data", asked={"problem": _COPIES, **DISTANCE, "workers": 8}
        ),
        _SHARDED,
    ),
    setting="Two of the eight workers are half as fast as the others. A fast worker takes eight steps, and then "
    "sends a tenth of its entries. With overlap, each worker goes on for as many steps as the average takes, so the "
    "rounds of all three sparse methods are about equally long. The answers are for a delay of half a round. These "
    "values are ours, since we lack those of the paper. The numbers of steps stay the same when the batch is tuned.",
    hindsight="We ran the random shards first, and the two merges tied there. We then added the race in which every "
    "worker samples from all the data, since that is what the paper assumes.",
    finding="The overlap helps, and more so the longer the delay: on shared data, the time of LOSCAR-SGD hardly grows. "
    "A larger batch lets the method that waits recover a part of that gain. The corrected merge is at most slightly "
    "ahead of overwriting, probably because overwriting loses the progress on only a tenth of the entries. With a "
    "shard for each worker, the sparse methods need many more steps, and dense local SGD has the shortest times on "
    "this fast link.",
    not_drawn="a description says which terms the theorem has, but gives no formula",
)
UNEQUAL = {"N": (1, 2, 2, 3, 3, 1, 2, 4), "Q": (0, 1, 2, 0, 1, 3, 1, 0)}
EQUAL = {"N": (3,) * 8, "Q": (1,) * 8}
SMALL = tuple({"n": n, "d": d, "k": k} for n, d, k in ((1, 2, 1), (2, 3, 1), (3, 4, 2), (2, 4, 4)))

# loscar.4: H the largest count, a the mean of the counts, b the mean of the overlapping steps, c = 4*(1-p)/p^2
BOUND = "4*F0/(gamma*a*R) + 4*L*gamma*sigma2/n + 16*L**2*gamma**2*sigma2*H*(2*c + 4*b/a + 1)"
STEP = "1/(L*H*sqrt(64*c + 150))"
EXPECTED = "q*a + p*b"  # loscar.3: a the squared norm of all increments, b of the overlapping ones
ROUND = "((H-b)*T_comp + Max(T_tx + lat, b*T_comp))/H"  # loscar.7: a step of equal workers with b overlapping steps
SIGMAS = 6  # a sample refutes a bound if its mean minus six standard errors exceeds the bound


class Round(NamedTuple):
    """One round: models at its start, when sending and at its end, the mask, and the models after the merge;
    arrays (n, d).
    """

    x: Any
    y: Any
    z: Any
    mask: Any
    merged: Any


def merge(y: Any, z: Any, mask: Any, naive: bool = False) -> Any:
    """Merge the average ``m`` into the models.  Entries in ``mask`` (d,) become ``m + (z - y)``,
    or ``m`` in the naive merge.
    """
    m = y.mean(axis=0)
    return np.where(mask, m if naive else m + (z - y), z)


def rounds(
    problem: Any, N: Sequence[int], Q: Sequence[int], k: int, gamma: float, count: int, seed: int, naive: bool = False
) -> Iterator[Round]:
    """The protocol: worker i takes ``N[i]`` steps, sends k coordinates of one shared mask, takes ``Q[i]`` steps,
    merges.
    """
    draws = [np.random.default_rng(s) for s in np.random.SeedSequence([seed, 16]).spawn(problem.n + 1)]
    first, last = np.array(N)[:, None], np.array(N)[:, None] + np.array(Q)[:, None]
    x = np.zeros((problem.n, problem.d))
    for _ in range(count):
        z, y = x, x
        for t in range(int(last.max())):
            z = np.where(t < last, z - gamma * problem.grads(z, draws[:-1]), z)
            y = np.where(t < first, z, y)
        mask = np.zeros(problem.d, bool)
        mask[draws[-1].choice(problem.d, k, replace=False)] = True
        merged = merge(y, z, mask, naive)
        yield Round(x, y, z, mask, merged)
        x = merged


def _problem(centre: float, sigma2: float = 0.5, d: int = 8) -> Any:
    return get_problem("one_minus_cos", n=8, d=d, L=1.0, omega=1.5, centre=centre, sigma2=sigma2)


@claim(
    "loscar.2",
    "The merge x_i = m + (z_i - y_i) on the mask keeps the average: "
    "the mean of the merged models is the mean of the z_i.",
    method="loscar",
    grid=tuple({**counts, "k": k, "seed": 0} for counts in (UNEQUAL, EQUAL) for k in (1, 4, 8)),
    domain={"k": (1, 8), "gamma": (0.001, 1.0)},
)
def invariance(N: Sequence[int], Q: Sequence[int], k: int, seed: int, gamma: float = 0.1) -> Found:
    """Compare the mean model before and after a merge."""
    made = list(rounds(_problem(1.0), N, Q, k, gamma, 20, seed))
    return Found.identity(relative([r.merged.mean(axis=0) - r.z.mean(axis=0) for r in made], [r.z for r in made]))


def _instance(seed: int, n: int, d: int) -> Any:
    """Integer models, increments before and after sending, (n, d)."""
    return np.random.default_rng([seed, 3]).integers(-9, 10, (3, n, d)).astype(object) * Fraction(1)


@claim(
    "loscar.3",
    "The expected disagreement after a merge is q*||e+dN+dQ||^2 + p*||dQ||^2, where the increments are centred.",
    method="loscar",
    grid=tuple({**size, "seed": seed} for size in SMALL for seed in (0, 1)),
    when=("k <= d",),
    domain={"n": (1, 6), "d": (1, 6), "k": (1, 6)},
)
def disagreement(seed: int, n: int, d: int, k: int) -> Found:
    """Average each worker's disagreement over all masks, in fractions."""
    x, dN, dQ = _instance(seed, n, d)
    y, z = x + dN, x + dN + dQ
    masks = [np.isin(np.arange(d), chosen) for chosen in itertools.combinations(range(d), k)]
    merged = [merge(y, z, m) for m in masks]
    wrong = 0
    for i in range(n):
        expected = sum(_square(v[i] - v.mean(axis=0)) for v in merged) / len(masks)
        everything, overlap = (_square(v[i] - v.mean(axis=0)) for v in (z, dQ))
        p = Fraction(k, d)
        wrong += expected != function(EXPECTED, "p q a b")(p, 1 - p, everything, overlap)
    return Found.count(wrong, n, proves=True)


def _square(v: Any) -> Any:
    return sum(c * c for c in v)


@claim(
    "loscar.5",
    "The naive merge x_i = m has the mean of what was sent on the mask. So it keeps the average iff the"
    " overlapping steps have the mean 0 there.",
    method="loscar",
    grid=tuple({**size, "seed": seed} for size in SMALL for seed in (0, 1)),
    when=("k <= d",),
    domain={"n": (1, 6), "d": (1, 6), "k": (1, 6)},
)
def naive_merge(seed: int, n: int, d: int, k: int) -> Found:
    """Merge with every mask in fractions, and compare the means."""
    x, dN, dQ = _instance(seed, n, d)
    y, z = x + dN, x + dN + dQ
    wrong = []
    for chosen in itertools.combinations(range(d), k):
        mask = np.isin(np.arange(d), chosen)
        made = merge(y, z, mask, naive=True).mean(axis=0)
        kept = bool((made == z.mean(axis=0)).all())
        wrong.append(not (made[mask] == y.mean(axis=0)[mask]).all() or kept != (not any(dQ.mean(axis=0)[mask])))
    return Found.among(wrong, proves=True)


@claim(
    "loscar.4",
    "Take one shared function, any step counts, and noise that is independent between workers and of the masks."
    " Let H be the largest and Hb the mean step count, Qb the mean overlap, and c = 4*(1-p)/p^2. For gamma*L*H"
    " <= 1/sqrt(64*c + 150) the mean squared gradient norm is at most 4*F0/(gamma*Hb*R) + 4*L*gamma*sigma2/n +"
    " 16*L^2*gamma^2*sigma2*H*(2*c + 4*Qb/Hb + 1).",
    method="loscar",
    grid=tuple(
        {**counts, "k": k, "centre": centre, "R": 20, "share": 1.0, "seed": 0, "seeds": 12}
        for counts in (UNEQUAL, EQUAL)
        for k, centre in ((8, 1.0), (2, 1.0), (1, 0.0))
    ),
    setting=Setting(functions="smooth", noise=True),
    kind="bound",
    domain={"k": (1, 8), "centre": (0.0, 3.0), "R": (1, 40), "share": (0.01, 10.0), "sigma2": (0.0, 1000.0)},
    when=("share <= 1",),
)
def bound(
    N: Sequence[int],
    Q: Sequence[int],
    k: int,
    centre: float,
    R: int,
    share: float,
    seed: int,
    seeds: int,
    sigma2: float = 0.5,
) -> Found:
    """The average over the rounds of the squared gradient at the mean model, over ``seeds`` runs."""
    problem = _problem(centre, sigma2)
    p, counts = Fraction(k, problem.d), [a + b for a, b in zip(N, Q, strict=True)]
    given = {
        **{"L": problem.constants.L_max, "sigma2": problem.sigma2, "n": problem.n, "R": R, "c": 4 * (1 - p) / p**2},
        **{"H": max(counts), "a": Fraction(sum(counts), len(counts)), "b": Fraction(sum(Q), len(Q))},
        "F0": problem.value(np.zeros(problem.d)) - problem.constants.f_star[0],
    }
    gamma = share * number(STEP, given)
    said = number(BOUND, {**given, "gamma": gamma})

    def measured(s: int) -> float:
        means = [r.x.mean(axis=0) for r in rounds(problem, N, Q, k, gamma, R, s)]
        return float(np.mean([np.sum(problem.grads(m).mean(axis=0) ** 2) for m in means]))

    values = [measured(seed + s) for s in range(seeds)]
    mean, error = float(np.mean(values)), float(np.std(values, ddof=1)) / math.sqrt(seeds)
    return Found(
        mean - SIGMAS * error, math.inf, said, message=f"the mean of {seeds} runs is {mean:.3g}, the bound {said:.3g}"
    )


@claim(
    "loscar.6",
    "In each round a worker sends K values and receives K values, without indices.",
    method="loscar",
    kind="table",
    grid=tuple({"d": 100, "k": k, "n": n, "H": 4, "Q": 1} for k in (1, 7) for n in (2, 9)),
    when=("k <= d", "Q < H"),
    domain={"d": (1, 1000), "k": (1, 1000), "n": (2, 64), "H": (1, 8), "Q": (0, 8)},
)
def volume(d: int, k: int, n: int, H: int = 4, Q: int = 1) -> Found:
    """Count the bits that a worker sends and receives in a round of the step function.
    Compare with K values of 32 bits.
    """
    made = traffic("loscar", {"H": H, "Q": Q}, d=d, n=n, compressor=f"randk(k={k})")
    assert made.up_per_round is not None and made.down_per_round is not None
    both = made.up_per_round + made.down_per_round
    return Found.exact(both, 64.0 * k, "==", proves=True, message=f"{both:g} bits a worker and round")


def round_seconds(N: Sequence[int], Q: Sequence[int], c: Sequence[int], tc: int) -> int:
    """Play a round second by second.  A worker goes on when it has sent, and the average leaves when all have sent."""
    steps, travelled, now = [0] * len(N), 0, 0
    while travelled < tc or any(done < a + b for done, a, b in zip(steps, N, Q, strict=True)):
        now += 1
        travelled += all(done >= a for done, a in zip(steps, N, strict=True))
        steps = [done + (now % each == 0) for done, each in zip(steps, c, strict=True)]
    return now


def printed_time(N: Sequence[int], Q: Sequence[int], c: Sequence[int], tc: int) -> int:
    """loscar.7 as printed."""
    return max(a * b for a, b in zip(N, c, strict=True)) + max(tc, *(a * b for a, b in zip(Q, c, strict=True)))


@claim(
    "loscar.7",
    "A round takes max_i(N_i*c_i) + Max(tc, max_i Q_i*c_i) if a worker continues as soon as it has sent.",
    method="loscar",
    grid=({"relation": "=="},),
    expect="fails",
    domain={"n": (1, 3), "slowest": (1, 5)},
)
@claim(
    "loscar.7.repaired",
    "The round takes Max(max_i N_i*c_i + tc, max_i (N_i+Q_i)*c_i). This is at most the printed time."
    " The two are equal if all workers send together.",
    method="loscar",
    kind="property",
    grid=({"relation": "<="},),
    domain={"slowest": (1, 5), "tc": (0, 20), "n": (1, 3)},
)
def unequal(relation: str, n: int = 2, slowest: int = 2, **letters: int) -> Found:
    """Play all small rounds of n workers, and compare their times with the formulas."""
    wrong, first = [], ""
    for N, Q, c, tc in each_case(
        letters, N=tuples((1, 2, 3), n), Q=tuples((0, 1, 2), n), c=tuples((1, slowest), n), tc=(1, 2, 3)
    ):
        took, said, sends = (
            round_seconds(N, Q, c, tc),
            printed_time(N, Q, c, tc),
            [a * b for a, b in zip(N, c, strict=True)],
        )
        repaired = max(max(sends) + tc, *((a + b) * each for a, b, each in zip(N, Q, c, strict=True)))
        wrong.append(took != repaired or (took != said if relation == "==" or len(set(sends)) == 1 else took > said))
        first = first or wrong[-1] * f"N = {N}, Q = {Q}, c = {c}, tc = {tc} takes {took} s, the formula says {said} s"
    return Found.exact(sum(wrong), 0, proves=True, message=first or f"all {len(wrong)} rounds agree")


@claim(
    "loscar.7.equal",
    "Equal workers with Q < H overlapping steps take (H-Q)*T_comp + Max(tc, Q*T_comp) a round.",
    method="loscar",
    grid=tuple({"H": H, "Q": Q} for H, Q in ((1, 0), (3, 1), (4, 2), (5, 4))),
    when=("Q < H",),
    domain={"H": (1, 10), "Q": (0, 9)},
)
def equal(H: int, Q: int) -> Found:
    """Read the time line of the step function."""
    made = pace_of("loscar", {"H": H, "Q": Q}, link="blocking")
    return Found.count(int(not same_maximum(made, printed(ROUND, H=H, b=Q))), 1, proves=True)


@claim(
    "loscar.8",
    "A worker keeps K extra numbers, those that it sent.",
    method="loscar",
    kind="table",
    grid=product(d=8, k=(1, 3)),
    domain={"d": (1, 20), "k": (1, 20)},
    when=("k <= d",),
)
def memory(d: int, k: int) -> Found:
    """Numbers that a worker keeps of what it sent, in a run of the step function."""
    kept = simulate(
        "loscar",
        _problem(1.0, d=d),
        {"gamma": 0.1, "H": 3, "Q": 1},
        steps=9,
        compressor=f"randk(k={k})",
        engine="numpy",
    )
    count = np.count_nonzero(kept.final["y"][0], axis=1)
    return Found(float(count.min()), float(count.max()), k, "==", message=f"{count.max()} numbers")


CLAIMS = [
    Claim(
        "loscar.1",
        "The published theorem has a linear speed-up in n. "
        "Sparsity, overlap and unequal counts enter terms of second order.",
        method="loscar",
        not_checkable="constants not available",
        **DESCRIBED,
        printed="sparsity, overlap and unequal step counts enter only as O(eta^2) disagreement terms",
    ),
]
