"""HET (arXiv 2112.07221).  The paper's N is n, its B^2 is G2; p_i is the probability that a batch needs row i.

The checks cover the published and the released clock rules, the updates that a read misses,
the bytes and the convergence.

Workers may read and write in any order, so we search all states of small instances.
"""

import itertools
import math
import sys
from collections.abc import Callable, Iterator
from typing import Any, NamedTuple

from verify_rates._support.lazy_imports import later
from verify_rates.errors import UsageError
from verify_rates.theory._experiment import (
    Contender,
    PaperExperiment,
    Race,
    Varied,
)
from verify_rates.theory.claims import Claim, Optimiser, Paper, claim, product
from verify_rates.theory.protocols._restated_steps import STALE_COPIES
from verify_rates.theory.protocols._stated_rates import OF_A_RATE, StatedRate
from verify_rates.theory.sources import Erratum, Flaw, Reading, Source

with later():
    import numpy as np
    import sympy as sp
    from scipy.special import bdtrc

    from verify_rates.theory._notation.numbers import number
    from verify_rates.theory._notation.symbols import parse
    from verify_rates.theory.protocols._lines import function
    from verify_rates.theory.protocols._messages import RankClocks, ring_all_reduce
    from verify_rates.theory.protocols.evidence import Found


_MISSED = 100 + 7 * 100  # het.9
_RATE = StatedRate(
    STALE_COPIES,
    {"gamma": 0.0001, "adding": 8, "reach": _MISSED},
    {"functions": "smooth", "n": 8, "sigma2": 1},
    "mean_{j<k} E||grad f(x_j)||^2",
    constant=2700,
    floor=0.007,
)
PAPER = Paper(
    "HET: Scaling out Huge Embedding Model Training via Cache-enabled Distributed Framework",
    "arXiv 2112.07221",
    rows=("000-11",),
    kind="convergence, schedule (cache protocol), cost model",
    optimiser=Optimiser(
        "het",
        {"pull": 100, "push": 100},
        workers=8,
        problem="embedding(batch=8)",
        chosen=("problem",),
        differs="Ours follows the released clocks, not the printed ones, with caches that hold the whole table and "
        "without a dense part.",
        bounded=_RATE.bounded(
            "het.rate",
            "The bound needs bounded entries of the stochastic gradients, and it measures the table with all pending "
            "updates added.",
        ),
    ),
)
SUMMARY = (
    "HET trains large embedding tables with a cache on every worker. A worker fetches or writes back a row only when "
    "its copy has become too stale. Two bounds in the paper's appendix fail for an auxiliary sequence of its proof. "
    "We found nothing against its Theorem 1: in our counterexample, the worker's own model meets both bounds."
)
_UNCACHED = Contender("HET without staleness", "het(pull=0, push=0)")
EXPERIMENT = PaperExperiment(
    headline=(
        "A cache that lets embeddings become stale by up to 100 updates saves most of their traffic, and trains "
        "several times faster than the same system without it."
    ),
    needs="embeddings with skewed use, a long run and a narrow link",
    own_task="an embedding table",
    races=(
        Race(
            "a small embedding table",
            {
                "problem": "embedding(batch=8)",
                "measure": "grad_norm",
                "workers": 8,
                "target": 0.001,
                "bandwidth": "1Gbit/s",
            },
            Varied("s", (3, 10, 30, 100), at=100, label="staleness bound"),
            method=Contender("HET", "het(pull={s}, push={s})"),
            baseline=_UNCACHED,
            switched_off=_UNCACHED,
            batches=(1, 4, 16, 64),
        ),
    ),
    setting=(
        "The 8 workers, the link of 1 Gbit/s and the staleness bound of 100 are the paper's. Our table has 50 rows, "
        "which are used by Zipf's law. Without staleness, HET takes the steps of synchronous SGD. Both sides are "
        "charged as if every batch needed every row, and a worker pays one fetch for every push of another worker. "
        "Our caches hold the whole table and never miss, while the paper's hold a tenth of it."
    ),
    hindsight=(
        "We tightened the accuracy to 0.1 % after SGD had reached the usual one in six steps, and we had seen HET "
        "gain at this accuracy."
    ),
    finding=(
        "The effect appears at the given batch, but it is weaker than in the paper. A staleness of 100 makes a step "
        "about ten times cheaper, but the best step size shrinks, and the run needs about six times as many steps. A "
        "small staleness saves little or nothing, since a worker still fetches the pushes of seven others. A large "
        "batch without staleness is faster than HET, because this small task is limited by noise; on a real table, "
        "such a batch would also send more rows."
    ),
    not_drawn=(
        "its bound (10) is about an auxiliary sequence that no worker computes, and its Theorem 1 gives no constant"
    ),
)

TEXT = Source("HET", "", Reading.PAPER, "the authors' copy of the VLDB paper with Appendix A, commit 47fc376")
ROWS: dict[str, Any] = dict(M=2, n=3, steps=400, seed=0)
SIZES = {"M": (1, 4), "n": (1, 8), "s": (0, 4)}
ANY_ACCESS = {**SIZES, "p_hundredths": (1, 100)}
RARE_ROWS = {"M": (1, 4), "p_hundredths": (1, 100)}
ALWAYS = product(**ROWS, s=(0, 2), c=0.5, p_hundredths=100)

# s is the staleness, and M the number of blocks.  G2 = B^2 is the second moment of every block's gradient.
# a is the smallest access probability.
LEMMA_1 = "2*s"  # het.2
LEMMA_1_REPAIRED = "2*s + 1"  # the lead of another clock over the reader's, at a read
# het.5: Definition 1, which Lemma 3 assumes, says that a read misses at most this many updates of another worker
LEMMA_3 = "2*s"
LEMMA_3_REPAIRED = "4*s + 2"
BOUND_10 = "2*F0/(eta*T) + eta*M**2*G2*L + 4*s**2*eta**2*L**2*M**2*G2"  # het.6
BOUND_11 = "(2*L*F0 + M**2*G2)/sqrt(T) + 4*s**2*M**2*G2/T"  # het.7
SIMPLEST = "2*F0/(eta*T) + eta*L*M*G2 + L**2*V0"  # het.8, V0 bounds E||x - x^j||^2
WEIGHTED = "(2*F0/(eta*T) + eta*L*M*G2 + L**2*V0)/p"  # het.6 repaired: p is the smallest access probability
STALENESS = "4*s**2*eta**2*M*G2"  # het.8's V0
RELEASED = "a + (n-1)*b"  # het.9, a the pull bound and b the push bound
DENSE = "2*(n-1)/n*4*d"  # het.11

SIGMA = 0.5  # of the noise in a block's gradient
FAR_START = 12.0  # of a rare row; sequence (4) covers only the share p of the way from there
MOST_STATES = 400_000


# --- the published protocol, one row ----------------------------------------------------------------------------------
#
# Server: the clock cg.  Worker: None (not cached) or (cs, cc).
# For what a read misses, one worker (the reader, number 0) is followed:
# per other worker the updates that are pending there, and those pushed since the reader's last fetch.

Cached = tuple[int, int] | None
State = tuple[int, tuple[Cached, ...], tuple[int, ...], tuple[int, ...], tuple[bool, ...]]


def valid(cached: tuple[int, int], cg: int, s: int) -> bool:
    """The published test: ``cc <= cs + s`` and ``cg <= cc + s``."""
    cs, cc = cached
    return cc <= cs + s and cg <= cc + s


def _reduced(state: State, s: int) -> State:
    """Reduce a state, so that the number of states is finite.  Clocks count from the server's clock.

    A row that is more than ``s + 3`` behind fails the test after any write, so we may move its clocks up.
    The count of missed updates stops at :func:`_many`.
    """
    cg, rows, pending, missed, reading = state
    least = -s - 3
    moved = tuple(None if r is None else (max(r[0] - cg, least), max(r[1] - cg, least)) for r in rows)
    return 0, moved, pending, tuple(min(m, _many(s)) for m in missed), reading


def _many(s: int) -> int:
    return 8 * (s + 1)


def _published_moves(state: State, s: int) -> Iterator[tuple[State, int | None]]:
    """List all next states.  For a read of worker 0, also give the most updates that it misses from
    one other worker.
    """
    cg, rows, pending, missed, reading = state
    for i, row in enumerate(rows):
        if reading[i]:  # a batch reads first and then writes
            cs, cc = row  # type: ignore[misc]
            more = tuple(p + (j == i) for j, p in enumerate(pending))
            yield (cg, _put(rows, i, (cs, cc + 1)), more, missed, _put(reading, i, False)), None
            continue
        if row is not None and valid(row, cg, s):
            seen = max((pending[j] + missed[j] for j in range(1, len(rows))), default=0) if i == 0 else None
            yield (cg, rows, pending, missed, _put(reading, i, True)), seen
        else:
            out = _evicted(state, i) if row is not None else state
            clock, others, left, gone, busy = out
            fresh = tuple(0 for _ in gone) if i == 0 else gone
            new = (clock, _put(others, i, (clock, clock)), left, fresh, _put(busy, i, True))
            yield new, max((left[j] + fresh[j] for j in range(1, len(rows))), default=0) if i == 0 else None
        if row is not None:  # a full cache may evict it
            yield _evicted(state, i), None


def _put(values: tuple[Any, ...], i: int, value: Any) -> tuple[Any, ...]:
    return (*values[:i], value, *values[i + 1 :])


def _evicted(state: State, i: int) -> State:
    cg, rows, pending, missed, reading = state
    cc = rows[i][1]  # type: ignore[index]
    gone = tuple(m + (pending[j] if j == i else 0) for j, m in enumerate(missed))
    return max(cg, cc), _put(rows, i, None), _put(pending, i, 0), gone, reading


def explore(n: int, s: int, look: Callable[[State, int | None], None]) -> None:
    """Visit every state that n workers can reach on one row.
    ``look`` gets each state and the updates that reads miss.
    """
    start: State = (0, (None,) * n, (0,) * n, (0,) * n, (False,) * n)
    todo, known = [start], {start}
    while todo:
        state = todo.pop()
        for new, seen in _published_moves(state, s):
            made = _reduced(new, s)
            look(made, seen)
            if made not in known:
                if len(known) >= MOST_STATES:
                    raise UsageError("the protocol has too many states for this n and s.")
                known.add(made)
                todo.append(made)


@claim(
    "het.2",
    "Our stronger reading of Lemma 1: the clocks of any two copies of a row differ by at most 2*s, even if one"
    " is never used again. The paper sets such copies aside.",
    kind="property",
    grid=product(s=(0, 1, 4)),
    source="our reading of HET, Lemma 1",
    expect="fails",
    printed="max over i, j of abs(cc_i[k] - cc_j[k]) <= 2*s",
    domain={"s": (0, 100)},
)
def clock_gap(s: int) -> Found:
    """Worker 1 keeps writing a row that worker 0 has cached and does not need again."""
    rounds = 2 * s + 1
    cg, rows = 0, [(0, 0), (0, 0)]
    for _ in range(rounds):
        if not valid(rows[1], cg, s):
            cg = max(cg, rows[1][1])
            rows[1] = (cg, cg)
        rows[1] = (rows[1][0], rows[1][1] + 1)
    gap = rows[1][1] - rows[0][1]
    said = number(LEMMA_1, {"s": s})
    return Found.exact(
        gap,
        said,
        proves=True,
        message=f"two workers fetch, one writes {rounds} times: clocks {gap} apart, the claim says {said:g}",
    )


@claim(
    "het.2.valid",
    "Lemma 1: two copies of a row that pass the test cc <= cs + s and cg <= cc + s have clocks at most 2*s apart.",
    kind="property",
    grid=({"n": 2, "s": 0}, {"n": 3, "s": 0}, {"n": 2, "s": 1}),
    source=TEXT.at("Lemma 1"),
    printed="max over i, j of abs(cc_i[k] - cc_j[k]) <= 2*s",
    when=("3*n + s <= 9",),
    domain={"n": (1, 3), "s": (0, 3)},
)
def _valid_clock_gap(n: int, s: int) -> Found:
    """Search all reachable states for the largest distance of two valid copies."""
    gaps = {0}

    def look(state: State, seen: int | None) -> None:
        clocks = [row[1] for row in state[1] if row is not None and valid(row, state[0], s)]
        gaps.add(max(clocks, default=0) - min(clocks, default=0))

    explore(n, s, look)
    return Found.exact(max(gaps), number(LEMMA_1, {"s": s}), proves=True, message=f"at most {max(gaps)} apart")


@claim(
    "het.2.repaired",
    "When a worker reads a row, no other worker's clock is ahead by more than 2*s + 1 (in all reachable states, "
    "with evictions).",
    kind="property",
    grid=({"n": 2, "s": 0}, {"n": 2, "s": 1}, {"n": 3, "s": 0}),
    when=("3*n + s <= 9",),
    domain={"n": (2, 3), "s": (0, 3)},
)
def clock_gap_at_reads(n: int, s: int) -> Found:
    """Search all reachable states for the largest lead of another clock just after worker 0 reads."""
    worst = 0

    def look(state: State, seen: int | None) -> None:
        nonlocal worst
        if seen is not None:
            mine = state[1][0][1]  # type: ignore[index]
            worst = max(worst, *(row[1] - mine for row in state[1][1:] if row is not None), 0)

    explore(n, s, look)
    return Found.exact(
        worst, number(LEMMA_1_REPAIRED, {"s": s}), proves=True, message=f"at most {worst} ahead, n = {n}, s = {s}"
    )


@claim(
    "het.5",
    "The clock test gives the consistency of Definition 1: a read misses at most 2*s updates of another worker."
    " Lemma 3 and Theorem 1 assume this; they are not refuted.",
    kind="property",
    grid=product(n=2, s=(0, 1), said="LEMMA_3"),
    source="our question: does the protocol provide Definition 1?",
    expect="fails",
    domain={"s": (0, 2)},
)
@claim(
    "het.5.repaired",
    "A read misses at most 4*s + 2 updates of another worker, so E||x - x^j||^2 <= (4*s+2)^2*eta^2*M*B^2.",
    kind="property",
    grid=(
        {"n": 2, "s": 0, "said": "LEMMA_3_REPAIRED"},
        {"n": 2, "s": 1, "said": "LEMMA_3_REPAIRED"},
        {"n": 3, "s": 0, "said": "LEMMA_3_REPAIRED"},
    ),
    when=("3*n + s <= 9",),
    domain={"n": (2, 3), "s": (0, 2)},
)
def missed_updates(n: int, s: int, said: str) -> Found:
    """Count the updates of one other worker that a read misses, in all reachable states.
    The distance bound assumes 2*s.
    """
    worst = 0

    def look(state: State, seen: int | None) -> None:
        nonlocal worst
        worst = max(worst, seen or 0)

    explore(n, s, look)
    return Found.exact(
        worst,
        number(globals()[said], {"s": s}),
        proves=True,
        message=f"a read misses up to {worst} updates, n = {n}, s = {s}",
    )


# --- the released protocol --------------------------------------------------------------------------------------------


@claim(
    "het.9",
    "In the released protocol, a read misses at most pull_bound + (n-1)*push_bound updates.",
    kind="property",
    grid=(
        {"n": 2, "pull": 0, "push": 0},
        {"n": 2, "pull": 2, "push": 3},
        {"n": 3, "pull": 1, "push": 1},
        {"n": 3, "pull": 2, "push": 1},
    ),
    domain={"n": (1, 3), "pull": (0, 4), "push": (0, 4)},
)
def released(n: int, pull: int, push: int) -> Found:
    """The largest number of updates that a read misses, in all states of one row (every worker may also evict)."""
    worst = 0
    # per worker: version relative to the server's (None: not cached) and updates pending
    start = ((None, 0),) * n
    todo, known = [start], {start}
    while todo:
        state = todo.pop()
        for new, seen in _released_moves(state, pull, push):
            worst = max(worst, seen)
            if new not in known:
                known.add(new)
                todo.append(new)
    said = function(RELEASED, "a b n")(pull, push, n)
    return Found.exact(
        worst, said, proves=True, message=f"{worst} of {said} updates unseen, n = {n}, bounds {pull} and {push}"
    )


def _released_moves(state: tuple[Any, ...], pull: int, push: int) -> Iterator[tuple[tuple[Any, ...], int]]:
    for i, (behind, pending) in enumerate(state):
        if behind is None or behind > pull:  # read: the server sends the row
            behind = 0
        others = sum(p for j, (_, p) in enumerate(state) if j != i)
        read = _put(state, i, (behind, pending))
        yield read, behind + others
        more = pending + 1  # update after the read
        yield (_pushed(read, i, behind, more, pull) if more > push else _put(read, i, (behind, more))), 0
        if pending:
            yield _put(_pushed(state, i, state[i][0], pending, pull), i, (None, 0)), 0
        elif state[i][0] is not None:
            yield _put(state, i, (None, 0)), 0


def _pushed(state: tuple[Any, ...], i: int, behind: int | None, count: int, pull: int) -> tuple[Any, ...]:
    """Add ``count`` to the versions of the server and the pusher.  The others fall behind.
    All lags beyond the bound are alike.
    """
    return tuple(
        (behind, 0) if j == i else (None if b is None else min(b + count, pull + 1), p)
        for j, (b, p) in enumerate(state)
    )


# --- bytes ------------------------------------------------------------------------------------------------------------


@claim(
    "het.11",
    "The dense part costs a worker 2*(n-1)/n*4*d bytes if n divides its length d.",
    grid=product(n=(2, 3, 8), d=24),
    domain={"n": (1, 32), "d": (1, 200)},
    when=("d % n == 0",),
)
def dense_bytes(n: int, d: int = 0) -> Found:
    """Bytes that a rank sends in a ring all-reduce of the dense block.  By default it has 6*n entries."""
    d = d or 6 * n
    net = RankClocks(n, 0, 0)
    ring_all_reduce(net, [[1] * d] * n)
    return Found.exact(4 * net.words[0], function(DENSE, "n d")(n, d), "==", proves=True)


# --- convergence ------------------------------------------------------------------------------------------------------


@claim(
    "het.3",
    "If batches are independent, s updates of row i need s/p_i iterations on average.",
    grid=product(p_tenths=3, s=4),
    source=TEXT.at("Lemma 2"),
    domain={"p_tenths": (1, 10), "s": (0, 100)},
    printed="s updates of row i need about s/p_i iterations",
)
def access(p_tenths: int, s: int) -> Found:
    """The mean number of iterations until row i was drawn s times, from the distribution's series."""
    p, k = sp.Rational(p_tenths, 10), sp.Symbol("k", integer=True, nonnegative=True)
    once = sp.summation((k + 1) * p * (1 - p) ** k, (k, 0, sp.oo))  # waiting times between draws are independent
    return Found.count(int(sp.simplify(s * once - s / p) != 0), 1, proves=True)


@claim(
    "het.7.identity",
    "Bound (11) is bound (10) at eta = 1/(L*sqrt(T)), and at s = 0 the staleness term of (10) vanishes.",
    source=TEXT.at("Corollary 1"),
    covers="symbols",
    printed="Corollary 1 (11), eta = 1/(L*sqrt(T))",
)
def corollary() -> Found:
    """Bound (11) is bound (10) at eta = 1/(L*sqrt(T)); at s = 0 the staleness term vanishes."""
    ten, eleven = parse(BOUND_10), parse(BOUND_11)
    named = {x.name: x for x in ten.free_symbols | eleven.free_symbols}
    at = ten.subs(named["eta"], 1 / (named["L"] * sp.sqrt(named["T"])))
    plain = ten.subs(named["s"], 0) - parse("2*F0/(eta*T) + eta*M**2*G2*L")
    return Found.count(int(sp.simplify(at - eleven) != 0) + int(sp.simplify(plain) != 0), 2, proves=True)


def reference(M: int, n: int, s: int, eta: float, steps: int, share: float, seed: int) -> dict[str, float]:
    """The reference sequence (4) on ``f = |x|^2/2``, every worker at a copy that misses up to 2*s steps of the others.

    Returns the mean squared gradient along x, ``G2`` (largest mean square of a block's gradient seen), ``V0`` (largest
    mean of ``||x - x^j||^2``) and ``F0``; means over 40 runs.  ``reach`` is the largest entry of any copy.
    """
    rng, runs = np.random.default_rng([seed, 6]), 40
    x = np.ones((runs, M))
    past: list[np.ndarray] = []  # per step the gradients (runs, n, M)
    total = most = far = reach = 0.0
    for _ in range(steps):
        copies = np.repeat(x[:, None, :], n, axis=1)
        window = past[-2 * s :] if s else []
        for age, g in enumerate(reversed(window), 1):
            missing = rng.random((runs, n, 1)) < (1.0 if age < 2 * s else 0.5)
            others = g.sum(axis=1, keepdims=True) - g
            copies += missing * eta / n * share * others
        far = max(far, float(np.mean(np.sum((copies - x[:, None, :]) ** 2, axis=2), axis=0).max()))
        reach = max(reach, float(np.abs(copies).max()))
        G = copies + SIGMA * rng.standard_normal(copies.shape)
        most = max(most, float(np.mean(G**2, axis=0).max()))
        total += float(np.mean(np.sum(x**2, axis=1)))
        past = [*past, G][-2 * s - 1 :]
        x = x - eta * share * G.mean(axis=1)
    return {"mean": total / steps, "G2": most, "V0": far, "F0": M / 2, "reach": reach}


def _huber_slope(x: float) -> float:
    return max(-1.0, min(1.0, x))


def _row_gradient(x: float, p: float) -> list[tuple[float, float]]:
    """Return the values of a row's stochastic gradient with their probabilities: in the batch, and not in it."""
    return [(_huber_slope(x) / p, p), (0.0, 1 - p)]


class _RowRun(NamedTuple):
    """One row after it has been in 0, 1, 2, ... batches, and the expected share of the steps with each count."""

    worker: list[float]
    reference: list[float]
    shares: np.ndarray

    def mean_squared_gradient(self, points: list[float]) -> float:
        return math.fsum(share * _huber_slope(x) ** 2 for share, x in zip(self.shares, points, strict=True))


def _run_row(eta: float, steps: int, p: float) -> _RowRun:
    """Run one worker without staleness, and sequence (4) on its gradients.

    A row moves only when a batch holds it.  The number of such batches is binomial, so expectations are exact.
    """
    worker, sequence = [FAR_START], [FAR_START]
    for _ in range(steps - 1):
        (gradient, _), _ = _row_gradient(worker[-1], p)
        worker.append(worker[-1] - eta * gradient)
        sequence.append(sequence[-1] - eta * p * gradient)
    # The sum over t < T of P(Bin(t, p) = k) is P(Bin(T, p) > k)/p.
    return _RowRun(worker, sequence, bdtrc(np.arange(steps), steps, p) / (p * steps))


def _second_moment(run: _RowRun, p: float) -> float:
    """Return B^2.  The run starts where Huber's function is steepest, so this holds at every x."""
    return max(sum(chance * value**2 for value, chance in _row_gradient(x, p)) for x in run.worker)


def _premises(name: str, M: int, c: float, steps: int, p_hundredths: int) -> dict[str, bool]:
    """Test Assumptions 1 and 2, and the meaning of p_i, at the points of the run."""
    p, eta = p_hundredths / 100, c / math.sqrt(steps)
    run = _run_row(eta, steps, p)
    draws = {x: _row_gradient(x, p) for x in run.worker}
    neighbours = itertools.pairwise(sorted({*run.worker, *run.reference}))
    steepest = sum(chance * value**2 for value, chance in _row_gradient(math.inf, p))
    return {
        "f is L-smooth, with L = 1": all(abs(_huber_slope(b) - _huber_slope(a)) <= b - a for a, b in neighbours),
        "a row has a gradient only if the batch holds it, which has the probability p_i": all(
            sum(chance for value, chance in draw if value) <= p for draw in draws.values()
        ),
        "the gradient is unbiased": all(
            math.isclose(sum(chance * value for value, chance in draw), _huber_slope(x), abs_tol=sys.float_info.min)
            for x, draw in draws.items()
        ),
        "its second moment is at most B^2 everywhere": steepest <= _second_moment(run, p),
        "eta <= 1/L, and eta = 1/(L*sqrt(T)) in (11)": eta <= 1 and (name != "BOUND_11" or c == 1),
    }


LOST_FACTOR = Erratum(
    Flaw.MISSING_CONDITION,
    "The proof loses the factor p_i of its auxiliary sequence (4), so ask for p_i = 1. No worker computes that "
    "sequence: this refutes neither Theorem 1, which is about the workers' models, nor the method.",
    "het.8.repaired",
    _premises,
)


@claim(
    "het.6",
    "Bound (10): along sequence (4) the mean squared gradient is at most 2*F0/(eta*T) + eta*M^2*B^2*L +"
    " 4*s^2*eta^2*L^2*M^2*B^2, for any access probabilities.",
    kind="property",
    grid=product(name="BOUND_10", M=1, c=2, steps=10_000, p_hundredths=(100, 10)),
    source=TEXT.at("(10)"),
    expect="fails",
    printed="2*(f(x0)-f_inf)/(eta*T) + eta*M^2*B^2*L + 4*s^2*eta^2*L^2*M^2*B^2",
    domain=RARE_ROWS,
    erratum=LOST_FACTOR,
)
@claim(
    "het.7",
    "Bound (11): at eta = 1/(L*sqrt(T)) the mean squared gradient along sequence (4) is at most (2*L*F0 +"
    " M^2*B^2)/sqrt(T) + 4*s^2*M^2*B^2/T, for any access probabilities.",
    kind="property",
    grid=product(name="BOUND_11", M=1, c=1, steps=10_000, p_hundredths=(100, 10)),
    source=TEXT.at("Corollary 1 (11)"),
    expect="fails",
    printed="(2*L*(f(x0)-f_inf) + M^2*B^2)/sqrt(T) + 4*s^2*M^2*B^2/T",
    domain=RARE_ROWS,
    erratum=LOST_FACTOR,
)
def _rare_rows(name: str, M: int, c: float, steps: int, p_hundredths: int) -> Found:
    """One worker without staleness has Huber's function in each of M rows, and starts at 12.
    A batch holds a row with the probability p, and its gradient is then f'(x)/p.  The expectation is exact.
    """
    p, eta = p_hundredths / 100, c / math.sqrt(steps)
    run = _run_row(eta, steps, p)
    values = {"F0": M * (FAR_START - 0.5), "eta": eta, "T": steps, "M": M, "G2": _second_moment(run, p), "L": 1, "s": 0}
    said = number(globals()[name], values)
    of_sequence = M * run.mean_squared_gradient(run.reference)
    of_worker = M * run.mean_squared_gradient(run.worker)
    text = (
        f"over {steps} steps at p = {p:g}, the mean squared gradient is {of_sequence:.4g} along sequence (4) and "
        f"{of_worker:.4g} at the worker's model; the bound says {said:.4g}"
    )
    return Found.exact(of_sequence, said, message=text)


@claim(
    "het.6.repaired",
    "For eta <= 1/L the mean squared gradient is at most (2*F0/(eta*T) + eta*L*M*B^2 + L^2*V)/min_i p_i, where"
    " V is a bound on E||x - x^j||^2.",
    kind="property",
    grid=product(name="WEIGHTED", **ROWS, s=(0, 2), c=0.5, p_hundredths=(1, 10, 100)),
    domain={**ANY_ACCESS, "c": (0.05, 4.0), "steps": (1, 400)},
    when=("c**2 <= steps",),
)
@claim(
    "het.8",
    "The mean squared gradient is at most 2*D0/(eta*T) + eta*L*M*B^2 + L^2*V, if E||x - x^j||^2 <= V.",
    kind="property",
    grid=product(name="SIMPLEST", **ROWS, s=0, c=0.5, p_hundredths=1),
    domain=ANY_ACCESS,
    expect="fails",
)
@claim(
    "het.8.repaired",
    "If eta <= 1/L and every batch needs every row, the mean squared gradient is at most 2*D0/(eta*T) + eta*L*M*B^2 "
    "+ L^2*V.",
    kind="property",
    grid=tuple({"name": "SIMPLEST", **p} for p in ALWAYS),
    domain={**SIZES, "c": (0.05, 4.0), "steps": (1, 400)},
    when=("c**2 <= steps",),
)
def bound(name: str, M: int, n: int, s: int, c: float, steps: int, p_hundredths: int, seed: int) -> Found:
    """Compare the mean squared gradient of the reference sequence with a bound.
    Every step has a gradient for every row, and p is only the factor in (4).
    """
    p = p_hundredths / 100
    eta = c / np.sqrt(steps)
    seen = reference(M, n, s, float(eta), steps, p, seed)
    values = {
        "F0": seen["F0"],
        "eta": float(eta),
        "T": steps,
        "M": M,
        "G2": seen["G2"],
        "L": 1,
        "s": s,
        "V0": seen["V0"],
        "p": p,
    }
    said = number(globals()[name], values)
    text = f"mean squared gradient {seen['mean']:.4g} after {steps} steps at p = {p:g}, the bound says {said:.4g}"
    return Found.exact(seen["mean"], said, message=text)


@claim(
    "het.8.staleness",
    "V = 4*s^2*eta^2*M*B^2 where a copy misses at most 2*s steps of the other workers.",
    kind="property",
    grid=product(M=2, n=(2, 4), s=(1, 3), seed=0),
    domain={"M": (1, 4), "n": (1, 16), "s": (0, 6), "eta": (0.001, 0.1)},
)
def staleness(M: int, n: int, s: int, seed: int, eta: float = 0.05) -> Found:
    """The distance of the copies under the paper's model (each misses at most 2*s steps of the others)."""
    seen = reference(M, n, s, eta, 60, 1.0, seed)
    return Found.exact(seen["V0"], number(STALENESS, {"s": s, "eta": eta, "M": M, "G2": seen["G2"]}))


@claim(
    "het.1",
    "Our reading of Theorem 1 for sequence (4), which has the factor p_i: with the printed step a copy reaches"
    " E||grad f||^2 <= eps within 24*F0/(eta*eps) steps. The theorem itself is about updates without that"
    " factor.",
    kind="property",
    grid=product(s=(0, 1), M=1, seed=0, p=0.001),
    source="our reading of HET, Theorem 1",
    expect="fails",
    domain={"s": (0, 4), "p": (0.001, 1.0)},
)
@claim(
    "het.1.repaired",
    "If every batch needs every row (p_i = 1), a copy reaches E||grad f||^2 <= eps within 24*F0/(eta*eps) steps.",
    kind="property",
    grid=product(s=(0, 1, 2), M=(1, 2), seed=0),
    domain={"s": (0, 4), "M": (1, 3)},
)
def theorem(s: int, M: int, seed: int, p: float = 1.0) -> Found:
    """Follow worker 0's copy of sequence (4) on f = |x|^2/2, with the printed eta and T.
    Every step has a gradient for every row, and p is only the factor in (4).
    """
    eps, F0, B = 0.5 * M, M / 2, 1.3  # B^2 covers the start, 1 + sigma^2
    root = np.sqrt(eps)
    eta = eps / (12 * M**2 * B**2)
    if s:
        eta = min(eta, root / (4 * np.sqrt(3) * s * M * B), root / (4 * s * M * B))
    steps = int(np.ceil(24 * F0 / (eta * eps)))
    rng, runs, n = np.random.default_rng([seed, 1]), 20, 2
    x, best = np.ones((runs, M)), np.inf
    past: list[np.ndarray] = []
    for _ in range(steps):
        others = [g[:, 1] for g in past]
        copies = np.stack([x + p * eta / n * sum(others, np.zeros_like(x)), x], axis=1)
        best = min(best, float(np.mean(np.sum(copies[:, 0] ** 2, axis=1))))
        G = copies + 0.5 * rng.standard_normal(copies.shape)
        past = ([*past, G])[-2 * s :] if s else []
        x = x - p * eta * G.mean(axis=1)
    return Found.exact(best, eps, message=f"least mean squared gradient {best:.3g} within {steps} steps, eps {eps:g}")


CLAIMS = [
    Claim(
        "het.1.printed",
        "Theorem 1: with the printed step the workers' own models reach E||grad f||^2 <= eps in "
        "Theta(F0/(eta*eps)) steps.",
        not_checkable="the method het has the released clocks, not these; no run of ours contradicts it",
        source=TEXT.at("Theorem 1"),
        printed="eta <= min(sqrt(eps)/(4*sqrt(3)*s*L*M*B), sqrt(eps)/(4*sqrt(L)*s*M*B), eps/(12*M^2*B^2*L)), T ="
        " Theta((f(x0)-f_inf)/(eps*eta))",
    ),
    Claim(
        "het.10",
        "Bytes per worker and iteration: 16*U + P_pull*(16+4*D) + P_push*(16+4*D).",
        not_checkable="it lists the fields of the released messages; adding the list up again would check nothing",
        source="derived",
    ),
    Claim(
        "het.4",
        "The reference sequence is x_i(t+1) = x_i(t) - eta*p_i*(the workers' mean gradient of row i).",
        not_checkable="a definition",
        source=TEXT.at("(4)"),
        printed="x_i(t+1) = x_i(t) - (eta/N)*sum_n G_i^n(x^n(t))*p_i",
    ),
]


@claim(
    "het.rate",
    "Our bound for the released cache, if gradients are bounded: entry m of every stochastic gradient is at most b_m in"
    " size, and the squares of the b_m add up to at most 1. Here x_j is the server's table after j steps, plus all"
    f" pending updates. Take gamma = 0.0001 and pull = push = 100. {_RATE.text}",
    method="het",
    **OF_A_RATE,
)
def _rate() -> Found:
    """x_j takes steps of SGD, and by het.9 every entry of a read lacks at most pull + (n-1)*push of its updates.
    Prove the bound for all reads that lie so near.
    """
    return _RATE.found()
