"""MergeComp (arXiv 2103.15195).  The paper has N tensors in y groups.  Its h is our encode, and its g is our transfer.

MergeComp merges tensors into groups before it encodes and sends them.  It chooses the number of groups and the cuts.

A compute stream runs the backward pass.  It encodes each group right after the group's last tensor.
A link sends the groups in order.
A group of x bytes costs ``encode(x)`` and ``transfer(x)`` seconds.  Either cost may include decoding.
"""

import itertools
import random
from collections.abc import Callable, Iterator, Sequence
from typing import Any, NamedTuple

from verify_rates._support.lazy_imports import later
from verify_rates.errors import UsageError
from verify_rates.theory._experiment import (
    DISTANCE,
    GRADIENT,
    LOGISTIC,
    SIGMOID,
    Asked,
    Contender,
    PaperExperiment,
    Race,
    Varied,
)
from verify_rates.theory._tightness.shared_settings import NOISY_FEEDBACK
from verify_rates.theory.claims import DESCRIBED, Bounded, Claim, Optimiser, Paper, claim, product, tuples

with later():
    import sympy as sp

    from verify_rates.theory.protocols._streams import affine, fifo, positive, same_maximum
    from verify_rates.theory.protocols._streams import cuts as all_cuts
    from verify_rates.theory.protocols.evidence import Found, each_case


PAPER = Paper(
    "MergeComp",
    "arXiv 2103.15195",
    rows=("002-2",),
    kind="schedule, cost model",
    optimiser=Optimiser(
        "ef_sgd",
        compressor="scaled_sign",
        differs="This is one of the paper's nine compressors, and ours treats the model as one group of tensors.",
        bounded=Bounded(theorem="ef_sgd.nonconvex"),
    ),
)
SUMMARY = (
    "Compressing every tensor of a model by itself can cost more time than it saves. MergeComp merges the tensors "
    "into a few groups, and chooses them so that computing and sending overlap."
)
_SIGNS = "ef_sgd(compressor=scaled_sign)"


def _in_groups(title: str, groups: str) -> Contender:
    encode = f"buckets({groups}, each={{each}}, whole=2ms)"
    return Contender(title, _SIGNS, {"collective": "doubling_all_gather", "encode": encode})


_BY_TENSOR = _in_groups("Layer-wise compression", "161")
_BOUNDED: Asked = {"problem": SIGMOID, **GRADIENT, "workers": 8, "bandwidth": "100Mbit/s:100Gbit/s:4", "latency": "1ms"}
EXPERIMENT = PaperExperiment(
    headline="Compressing each tensor by itself can be slower than not compressing at all, and merging the tensors "
    "into two groups makes training up to 3.83 times faster than that.",
    needs="many tensors, a fixed cost for each compression, and a fast link",
    races=(
        Race(
            "a logistic regression that is timed like ResNet-50",
            {"problem": LOGISTIC, **DISTANCE, "workers": 8, "size": "100MB", "compute": "64ms", "latency": "10us"},
            Varied("each", ("0.01ms", "0.13ms", "0.4ms", "0.75ms"), at="0.4ms", label="fixed cost of a compression"),
            method=_in_groups("MergeComp", "72MB"),
            baseline=_BY_TENSOR,
            switched_off=_BY_TENSOR,
            others=(
                _in_groups("One group", "1"),
                Contender("Dense SGD", "gd", {"collective": "ring", "encode": "buckets(25MB)"}),
            ),
            batches=(1, 2, 4, 8, 16),
        ),
    ),
    setting="All compressing methods send scaled signs with error feedback, by an all-gather. They share the same "
    "runs, with one scale for the whole vector, so this experiment tests the schedule alone. The timed model has the "
    "161 tensors of ResNet-50, which we take to be of equal size. A description of the paper puts the cost of this "
    "compressor at 65 ms a step, or 0.4 ms a tensor. We treat that cost as fixed, which favours merging, and add 2 "
    "ms for a pass over the whole gradient. MergeComp's first group has 72 of the 100 MB, which is the best cut at "
    "that cost and the given batch. Each group is sent while the backward pass goes on, and so are the four buckets "
    "of dense SGD.",
    finding="The effect appears, and it follows from the costs alone, since the compressing methods take the same "
    "steps. Layer-wise compression pays the fixed cost once for every tensor, and at the highest cost it is no "
    "faster than dense SGD. Two groups are faster than one, because the first is sent during the backward pass. A "
    "larger batch spreads the fixed costs over more samples, and so removes much of the gain.",
    our_bound=Contender("EF-SGD with one group", _SIGNS, _BOUNDED),
    papers_bound=Contender("EF-SGD with one group", _SIGNS, {**_BOUNDED, "claim": "mergecomp.2"}),
)

Cost = Callable[[Any], Any]

# mergecomp.3, .4: the published and derived forms, over the names that closed_form() gives them.
TWO_GROUPS = "Max(A + 2*Bh + gh*X + Bg + gg*(X - S), T + Bh + gh*S + 2*Bg + gg*X)"
ONE_GROUP = "A + Bh + gh*X + Bg + gg*X"


class Grouping(NamedTuple):
    """Groups end after the tensors ``cuts``.  A step takes ``seconds``.  The search timed ``evaluated`` cuts."""

    seconds: Any
    cuts: tuple[int, ...]
    evaluated: int


def step_seconds(times: Sequence[Any], sizes: Sequence[Any], cuts: Sequence[int], encode: Cost, transfer: Cost) -> Any:
    """Seconds of one step when groups end after the tensors ``cuts``, by playing both streams.

    Parameters
    ----------
    times : (N,) backward seconds of the tensors, in the order of the backward pass.
    sizes : (N,) bytes.
    cuts : increasing positions in 1..N-1; none makes one group.
    encode, transfer : seconds for a group of so many bytes.

    Errors: UsageError for lengths that differ, negative numbers, cuts outside 1..N-1 or out of order.

    >>> step_seconds([1, 1], [2, 2], [1], affine(0, 1), affine(0, 1))
    8
    """
    _check(times, sizes, cuts)
    return _streams(times, sizes, cuts, encode, transfer)[0]


def _check(times: Sequence[Any], sizes: Sequence[Any], cuts: Sequence[int] = ()) -> None:
    if len(times) != len(sizes) or not times:
        raise UsageError(f"times and sizes must have the same length of at least 1, not {len(times)} and {len(sizes)}.")
    for values, name in ((times, "a backward time"), (sizes, "a size")):
        for v in values:
            positive(v, name, zero=True)
    if list(cuts) != sorted(set(cuts)) or any(not 1 <= c < len(times) for c in cuts):
        raise UsageError(f"cuts must increase within 1..{len(times) - 1}, not {list(cuts)}.")


def _streams(
    times: Any, sizes: Any, cuts: Any, encode: Cost, transfer: Cost, join: Any = max
) -> tuple[Any, list[tuple[Any, Any]]]:
    """(end, transfers as (ready, duration)); works on symbols with ``join=sympy.Max``."""
    now: Any = 0
    jobs = []
    ends = [0, *cuts, len(times)]
    for a, b in itertools.pairwise(ends):
        size = sum(sizes[a:b])
        now = now + sum(times[a:b]) + encode(size)
        jobs.append((now, transfer(size)))
    return fifo(jobs, join)[-1], jobs


def best_groups(times: Sequence[Any], sizes: Sequence[Any], groups: int, encode: Cost, transfer: Cost) -> Grouping:
    """Try all cuts into this number of groups, and return the best.  In a tie the first wins.

    >>> best_groups([1, 1, 1], [1, 1, 1], 2, affine(0, 0), affine(0, 1))
    Grouping(seconds=5, cuts=(1,), evaluated=2)
    """
    _check(times, sizes)
    if not 1 <= groups <= len(times):
        raise UsageError(f"groups must be in 1..{len(times)}, not {groups!r}.")
    tried = [(_streams(times, sizes, c, encode, transfer)[0], c) for c in all_cuts(len(times), groups)]
    seconds, chosen = min(tried, key=lambda p: p[0])
    return Grouping(seconds, chosen, len(tried))


def binary_search(
    times: Sequence[Any], sizes: Sequence[Any], encode: Cost, transfer: Cost, before: tuple[int, ...] = ()
) -> Grouping:
    """Search the last cut as the released code does.

    Each comparison of a cut with the next one halves the range.  The result is the best cut that was timed.

    It is optimal for affine costs and tensors of positive size (mergecomp.3.search).
    It can fail with empty tensors or other costs (mergecomp.3.empty, mergecomp.3.concave).
    """
    _check(times, sizes, before)
    low, high = (before[-1] if before else 0) + 1, len(times) - 1
    if low > high:
        raise UsageError("there is no cut left to search; give at least two tensors after the last fixed cut.")
    timed: dict[int, Any] = {}

    def at(j: int) -> Any:
        if j not in timed:
            timed[j] = _streams(times, sizes, (*before, j), encode, transfer)[0]
        return timed[j]

    while low < high:
        middle = (low + high) // 2
        low, high = (middle + 1, high) if at(middle) > at(middle + 1) else (low, middle)
    at(low)
    chosen = min(sorted(timed), key=timed.__getitem__)
    return Grouping(timed[chosen], (*before, chosen), len(timed))


def y_search(times: Sequence[Any], sizes: Sequence[Any], encode: Cost, transfer: Cost) -> Grouping:
    """Run Algorithm 2.  It adds groups while each new group saves time.

    All cuts but the last are tried, the last is found by :func:`binary_search`: ``O(N**(y-2)*log N)`` timings.
    It misses the optimum if a plateau comes before a gain (mergecomp.3.stop.optimal).

    >>> y_search([1, 1, 1], [1, 1, 1], affine(1, 0), affine(0, 1)).cuts
    (2,)
    """
    _check(times, sizes)
    best = Grouping(_streams(times, sizes, (), encode, transfer)[0], (), 1)
    timed = 1
    for y in range(2, len(times) + 1):
        found = [
            binary_search(times, sizes, encode, transfer, c)
            for c in itertools.combinations(range(1, len(times) - 1), y - 2)
        ]
        timed += sum(p.evaluated for p in found)
        plan = min(found, key=lambda p: p.seconds)
        if plan.seconds >= best.seconds:
            break
        best = plan
    return best._replace(evaluated=timed)


def harmful(encode_seconds: Any, compressed_seconds: Any, dense_seconds: Any) -> bool:
    """Whether compression lengthens a step of ONE group (mergecomp.5.repaired):
    encoding plus sending less takes longer.
    """
    return encode_seconds + compressed_seconds > dense_seconds


def _symbols(count: int) -> tuple[Any, Any, Any]:
    t, s = (sp.symbols(f"{name}1:{count + 1}", nonnegative=True) for name in "ts")
    return t, s, sp.symbols("Bh gh Bg gg", nonnegative=True)


def closed_form(text: str, t: Any, s: Any, costs: Any, j: int) -> Any:
    names = dict(zip(("Bh", "gh", "Bg", "gg"), costs, strict=True))
    local = {**names, "A": sum(t), "X": sum(s), "T": sum(t[:j]), "S": sum(s[:j]), "Max": sp.Max}
    return sp.expand(sp.sympify(text, locals=local)) if "Max" not in text else sp.sympify(text, locals=local)


@claim(
    "mergecomp.3",
    "With two groups and affine costs, F(j) = Max(A + 2*B_h + g_h*X + B_g + g_g*X_after,"
    " T_j + B_h + g_h*X_j + 2*B_g + g_g*X) is the makespan.",
    grid=product(count=(2, 4, 6)),
    domain={"count": (2, 8)},
)
def two_groups_form(count: int) -> Found:
    """Play both streams in symbols for every cut, and compare with the closed form."""
    t, s, costs = _symbols(count)
    Bh, gh, Bg, gg = costs
    wrong = 0
    for j in range(1, count):
        end, _ = _streams(t, s, (j,), affine(Bh, gh), affine(Bg, gg), sp.Max)
        wrong += not same_maximum(end, closed_form(TWO_GROUPS, t, s, costs, j))
    return Found.count(wrong, count - 1, proves=True)


@claim(
    "mergecomp.4",
    "One group takes A + B_h + g_h*X + B_g + g_g*X.",
    grid=product(count=(1, 3, 6)),
    domain={"count": (1, 20)},
)
def one_group_form(count: int) -> Found:
    """Play both streams in symbols."""
    t, s, costs = _symbols(count)
    Bh, gh, Bg, gg = costs
    end, _ = _streams(t, s, (), affine(Bh, gh), affine(Bg, gg), sp.Max)
    return Found.count(int(sp.expand(end - closed_form(ONE_GROUP, t, s, costs, 0)) != 0), 1, proves=True)


def _affine_costs(levels: Sequence[int]) -> Iterator[tuple[Cost, Cost]]:
    for Bh, gh, Bg, gg in itertools.product(levels, repeat=4):
        yield affine(Bh, gh), affine(Bg, gg)


@claim(
    "mergecomp.1",
    "A step takes A + sum h(x_i) + sum g(x_i) - overlap, and N tensors can be grouped in 2^(N-1) ways.",
    grid=product(count=(1, 2, 3)),
    **DESCRIBED,
    printed="F(X_y) = A + sum h(x_i) + sum g(x_i) - sum p(x_i)",
    domain={"count": (1, 4), "cost": (0, 9), "size": (0, 9)},
)
def objective(count: int, cost: int = 1, size: int = 2) -> Found:
    """Compare the makespan with compute + encoding + sending - overlap, for all 2^(N-1) groupings."""
    wrong = []
    for t in itertools.product((0, 1, 3), repeat=count):
        for s in itertools.product((1, size), repeat=count):
            for encode, transfer in _affine_costs((0, cost)):
                groupings = [c for y in range(1, count + 1) for c in all_cuts(count, y)]
                wrong.append(len(groupings) != 2 ** (count - 1))
                for c in groupings:
                    end, jobs = _streams(t, s, c, encode, transfer)
                    computing = jobs[-1][0]
                    ends = fifo(jobs)
                    overlap = sum(
                        max(0, min(e, computing) - (e - duration)) for e, (_, duration) in zip(ends, jobs, strict=True)
                    )
                    parts = [sum(s[a:b]) for a, b in itertools.pairwise([0, *c, count])]
                    wrong.append(end != sum(t) + sum(map(encode, parts)) + sum(map(transfer, parts)) - overlap)
    return Found.among(wrong, proves=True)


@claim(
    "mergecomp.3.search",
    "With affine costs and tensors of positive size, F(j) falls, then rises, and the binary search over j is exact.",
    kind="property",
    grid=product(count=(2, 3, 4), size=2),
    domain={"count": (2, 5), "cost": (0, 9), "size": (0, 9)},
    when=("size > 0",),
)
def search_is_exact(count: int, cost: int = 1, size: int = 2) -> Found:
    """Compare the binary search with all cuts, on all small instances."""
    wrong = []
    for t in itertools.product((0, 1, 2), repeat=count):
        for s in itertools.product((1, size), repeat=count):
            for encode, transfer in _affine_costs((0, cost)):
                F = [_streams(t, s, (j,), encode, transfer)[0] for j in range(1, count)]
                falls = F.index(min(F))
                up = all(a <= b for a, b in itertools.pairwise(F[falls:]))
                down = all(a >= b for a, b in itertools.pairwise(F[: falls + 1]))
                wrong.append(not (up and down and binary_search(t, s, encode, transfer).seconds == min(F)))
    return Found.among(wrong, proves=True)


# x bytes take floor(2*sqrt(x)) seconds.  This is concave up to rounding, and all times stay whole numbers.
CONCAVE = (0, 2, 3, 3, 4, 4, 4, 5, 5, 6, 6)


@claim(
    "mergecomp.3.empty",
    "The binary search stays exact when tensors may be empty.",
    kind="property",
    grid=({"times": (0, 0, 0, 0, 5), "sizes": (1, 1, 0, 1, 1), "encode": (0, 0), "transfer": (0, 1)},),
    source="our question: is the positive size needed?",
    expect="fails",
    domain={"transfer": tuples(range(3), 2)},
)
@claim(
    "mergecomp.3.concave",
    "The binary search stays exact when encoding is concave in the size.",
    kind="property",
    grid=({"times": (0, 0, 0, 0, 1), "sizes": (1, 2, 1, 2, 2), "encode": "concave", "transfer": (0, 1)},),
    source="our question: is the linear-cost assumption needed?",
    expect="fails",
    domain={"transfer": tuples(range(3), 2)},
)
def search_gap(
    times: Sequence[int], sizes: Sequence[int], encode: Sequence[int] | str, transfer: Sequence[int]
) -> Found:
    """Compare the time at the cut that the binary search finds with the time at the best cut."""
    costs = (CONCAVE.__getitem__ if encode == "concave" else affine(*encode)), affine(*transfer)
    found, best = binary_search(times, sizes, *costs), best_groups(times, sizes, 2, *costs)
    told = f"the search cuts after tensors {found.cuts}, the best cut is {best.cuts}"
    return Found.exact(found.seconds, best.seconds, proves=True, message=told)


@claim(
    "mergecomp.3.stop",
    "With affine costs Algorithm 2 stops at the first y with Fmin(y) >= Fmin(y-1) and returns Fmin(y-1).",
    kind="property",
    grid=product(count=(2, 4, 7), seed=(0, 1, 2)),
    **DESCRIBED,
    domain={"count": (1, 9)},
    printed="stop when Fmin(y) >= Fmin(y-1) or the marginal gain < beta",
)
def stops_as_described(count: int, seed: int) -> Found:
    """Run Algorithm 2 with its binary search on a random instance.  Compare with Fmin from all groupings."""
    rng = random.Random(seed)
    times, sizes = ([rng.randint(least, 9) for _ in range(count)] for least in (0, 1))
    h, g = (affine(rng.randint(0, 3), rng.randint(0, 3)) for _ in range(2))
    best = [best_groups(times, sizes, y, h, g).seconds for y in range(1, count + 1)]
    found, said = (
        y_search(times, sizes, h, g).seconds,
        next((a for a, b in itertools.pairwise(best) if b >= a), best[-1]),
    )
    return Found.exact(
        found, said, "==", proves=True, message=f"it returns {found} s; Fmin of 1, 2, ... groups is {best}"
    )


@claim(
    "mergecomp.3.stop.optimal",
    "Stopping at the first number of groups that saves nothing (Algorithm 2 with beta = 0) loses nothing.",
    kind="property",
    grid=({"times": (0, 0, 0, 0), "sizes": (1, 1, 1, 1), "encode": (0, 1), "transfer": (0, 1)},),
    expect="fails",
    source="our question: is the rule optimal?",
    domain={"transfer": tuples(range(3), 2)},
)
def stop_rule(times: Sequence[int], sizes: Sequence[int], encode: Sequence[int], transfer: Sequence[int]) -> Found:
    """Compare Algorithm 2 with the best of all groupings.
    It runs without a smallest gain and without a limit on groups.
    """
    h, g = affine(*encode), affine(*transfer)
    stopped = y_search(times, sizes, h, g).seconds
    per_y = [best_groups(times, sizes, y, h, g).seconds for y in range(1, len(times) + 1)]
    told = f"the best plans of 1, 2, ... groups take {per_y} s; the rule stops at {stopped:g} s"
    return Found.exact(stopped, min(per_y), proves=True, message=told)


@claim(
    "mergecomp.4.one",
    "One group beats two iff for every cut B_h + B_g exceeds min(sending the first, "
    "computing and encoding the second group).",
    kind="iff",
    grid=product(count=(2, 3)),
    domain={"count": (2, 4), "size": (0, 9), "seconds": (0, 9)},
)
def one_or_two(count: int, size: int = 2, seconds: int = 2) -> Found:
    """Try all small instances.  One group must beat two groups iff the start-up costs exceed what
    the best cut hides.
    """
    wrong = []
    for t in itertools.product((0, seconds), repeat=count):
        for s in itertools.product((1, size), repeat=count):
            for Bh, gh, Bg, gg in itertools.product((0, 1, 3), repeat=4):
                one = _streams(t, s, (), affine(Bh, gh), affine(Bg, gg))[0]
                two = best_groups(t, s, 2, affine(Bh, gh), affine(Bg, gg)).seconds
                # A cut hides min(sending the first group, computing the second) and costs Bh + Bg.
                saves = []
                for j in range(1, count):
                    first, rest = sum(s[:j]), sum(s[j:])
                    saves.append(min(Bg + gg * first, sum(t[j:]) + Bh + gh * rest) - Bh - Bg)
                wrong.append((one < two) != (max(saves) < 0))
    return Found.among(wrong, proves=True)


@claim(
    "mergecomp.5",
    "Compression is harmful when total encoding plus compressed sending exceeds dense sending.",
    kind="property",
    relation=">=",
    grid=({"times": (0, 0), "sizes": (2, 2), "encode": (1, 1), "sent": (1, 1), "dense": (1, 2)},),
    expect="fails",
    domain={"times": tuples(range(4), 2)},
)
def harm_by_totals(
    times: Sequence[int], sizes: Sequence[int], encode: Sequence[int], sent: Sequence[int], dense: Sequence[int]
) -> Found:
    """Play one instance that meets the condition, with and without compression."""
    groups = range(1, len(times))
    total = sum(affine(*encode)(x) + affine(*sent)(x) - affine(*dense)(x) for x in sizes)
    if total <= 0:
        raise UsageError(
            "the instance does not meet the condition: encoding and sending compressed must exceed sending dense."
        )
    compressed = _streams(times, sizes, groups, affine(*encode), affine(*sent))[0]
    plain = _streams(times, sizes, groups, lambda x: 0, affine(*dense))[0]
    return Found.exact(
        compressed,
        plain,
        ">=",
        proves=True,
        message=f"{total} s of work are added, but a step takes {compressed} s, not {plain} s",
    )


@claim(
    "mergecomp.5.repaired",
    "With one group, compression is harmful iff h + g_c > g_dense."
    " With more groups, it is harmful whenever encoding exceeds the exposed dense time.",
    kind="property",
    grid=({"levels": 3}, {"levels": 2, "h1": 0.5, "c1": 2.0, "g1": 2.25}),
    domain={"levels": (1, 3), **dict.fromkeys(("t2", "h1", "c1", "g1", "g2"), (0.0, 100.0))},
)
def harm_of_one_group(levels: int, **letters: float) -> Found:
    """Play one and two groups.  t, h, c and g are seconds to compute, to encode, and to send compressed and dense."""
    wrong = []
    small = dict.fromkeys(("t1", "t2", "h1", "h2", "c1", "c2", "g1", "g2"), range(levels))
    for t1, t2, h1, h2, c1, c2, g1, g2 in each_case(letters, **small):
        alone, plain = (_streams((t1,), (1,), (), affine(v, 0), affine(w, 0))[0] for v, w in ((h1, c1), (0, g1)))
        wrong.append((alone > plain) != harmful(h1, c1, g1))
        both = fifo([(t1 + h1, c1), (t1 + h1 + t2 + h2, c2)])[-1]
        dense = fifo([(t1, g1), (t1 + t2, g2)])[-1]
        wrong.append(h1 + h2 > dense - (t1 + t2) and both <= dense)
    return Found.among(wrong, proves=True)


CLAIMS = [
    Claim(
        "mergecomp.2",
        "Error-feedback and quantised variants keep the rate 1/sqrt(M*K), for M workers and K steps. The conditions are"
        " not available. We check error feedback at the step sqrt(M/K)/L, for K >= 16*M^3/delta^4.",
        method="ef_sgd",
        measure="grad_norm",
        take="mean",
        bound="O((L*F0 + sigma2 + zeta2_sup)/sqrt(n*N))",
        lets={"gamma": "sqrt(n/N)/L"},
        when=("N >= 16*n**3/delta**4",),
        setting=NOISY_FEEDBACK,
        **DESCRIBED,
        printed="O(1/sqrt(M*K))",
    ),
]
