"""gTop-k S-SGD (arXiv 1901.04359).  The paper's P is n; costs are in ms for 1 GbE where numbers are shown.

The checks cover the released tree all-reduce with put-back: its cost, and the gradient that it loses.

They play it message by message, in whole numbers.
"""

import itertools
from collections.abc import Sequence
from fractions import Fraction
from typing import Any

from verify_rates._support.lazy_imports import later
from verify_rates.errors import UsageError
from verify_rates.theory._experiment import LOGISTIC, Contender, PaperExperiment, Race, Varied
from verify_rates.theory.claims import Bounded, Claim, Optimiser, Paper, claim, product
from verify_rates.theory.protocols._floors import floor_claim
from verify_rates.theory.sources import Erratum, Flaw, Reading, Source

with later():
    import numpy as np

    from verify_rates.theory.protocols._lines import function
    from verify_rates.theory.protocols._messages import RankClocks, all_gather, broadcast, ring_all_reduce, tree_reduce
    from verify_rates.theory.protocols.evidence import Found, each_case


PAPER = Paper(
    "gTop-k S-SGD: A Distributed Synchronous SGD Algorithm with Global Top-k Sparsification for Low Bandwidth Networks",
    "arXiv 1901.04359",
    rows=("002-3",),
    kind="schedule (algorithm), cost model",
    optimiser=Optimiser(
        "gtopk",
        compressor="topk:0.1%",
        workers=32,
        bounded=Bounded(
            reason="The released put-back can lose gradient, and the companion paper's assumption on the merged "
            "message does not hold for every input."
        ),
    ),
)
SUMMARY = (
    "With top-k, the sum of the workers' messages has more entries the more workers there are. gTop-k merges the "
    "messages in pairs along a tree, and keeps only the k largest entries of each sum."
)
_TOP_K = Contender("Top-k", "ef_sgd(compressor=topk:5%)", {"collective": "doubling_all_gather"})
_WIDE_TOP_K = Contender("Top-k", "ef_sgd(compressor=topk:1%)", _TOP_K.asked)
EXPERIMENT = PaperExperiment(
    headline="With many workers on a slow network, gTop-k trains faster than top-k and dense SGD, because its "
    "traffic grows only with the logarithm of the number of workers.",
    needs="many workers and little bandwidth",
    races=(
        Race(
            "a logistic regression",
            {
                "problem": LOGISTIC,
                "measure": "distance",
                "workers": "{n}",
                "target": 0.05,
                "latency": "0.436ms",
                "bandwidth": "1Gbit/s",
            },
            Varied("n", (4, 8, 16, 32), at=32, label="number of workers"),
            method=Contender("gTop-k", "gtopk(compressor=topk:5%)", {"collective": "binomial_tree"}),
            baseline=_TOP_K,
            switched_off=_TOP_K,
            others=(Contender("Dense SGD", "gd", {"collective": "ring"}),),
            batches=(1, 4, 16),
        ),
        Race(
            "the small language model",
            {"problem": "language(batch=4)", "workers": 32, "loss": 2.3, "latency": "0.436ms"},
            Varied("bandwidth", ("100Gbit/s", "10Gbit/s", "1Gbit/s"), at="1Gbit/s"),
            method=Contender("gTop-k", "gtopk(compressor=topk:1%)", {"collective": "binomial_tree"}),
            baseline=_WIDE_TOP_K,
            switched_off=_WIDE_TOP_K,
            others=(Contender("Dense SGD", "gd", {"collective": "ring"}),),
            batches=(1, 4),
        ),
    ),
    setting="The link and the numbers of workers are the paper's. Each method pays for every transfer of its own "
    "collective: gTop-k for a tree and a broadcast, top-k for an all-gather, and dense SGD for a ring all-reduce. "
    "The paper sends 0.1 % of millions of weights. We send about 5 % of the regression's 128 weights and 1 % of the "
    "language model's 4,352. That is fifty and ten times the paper's share, so our sparse methods save much less "
    "against dense SGD. No method has momentum, and selecting the entries takes no time.",
    hindsight="We chose a share of 5 % after gTop-k had lost with 32 workers and a single entry, and had then won "
    "with 8 workers and 5 % in a trial that did not time the tree. With 32 workers, its error then stayed at 1.4 % "
    "of its start, while both baselines reached 1 %. So we relaxed the target to 5 % for all, and added the wider "
    "language model. Its target lies a little above the loss of dense SGD after 256 steps. At the paper's share, "
    "a step changes only 5 of its weights, and one untuned trial was far from the target after 4,096 steps.",
    finding="On the language model and the paper's link, gTop-k beats dense SGD. It is a little behind top-k, but the "
    "seeds do not decide this. On faster links it is far behind top-k. Both gain from their best batch, and top-k is "
    "then clearly faster. On the regression, a step of gTop-k is cheaper than one of top-k from eight workers on, as "
    "the paper's costs say, but it needs too many more steps to finish sooner. From 16 workers on, even dense SGD is "
    "faster. With 32 workers, gTop-k needs more steps than with 4, while top-k needs fewer, and a larger batch does "
    "not help it. The probable cause is that a step changes only k entries however many workers there are, and that "
    "the merges lose a part of the gradient.",
    not_drawn="a description of the companion paper gives the assumption of its theorem, but no formula",
)
CODE: dict[str, Any] = dict(kind="identity", source=Source("released code", read=Reading.CODE))

# n ranks (a power of two, 2**q), d words, k kept; a is the latency and b the time per word.
DENSE = "2*(n-1)*a + 2*(n-1)/n*d*b"  # gtopk.2
TOPK = "q*a + 2*(n-1)*k*b"  # gtopk.3
GTOPK = "2*q*a + 4*k*q*b"  # gtopk.4
README = "q*a + 2*k*q*b"  # gtopk.4 as the README prints it
BREAK_EVEN = "2*k*b*(n-1-2*q) - a*q"  # gtopk.5: gTop-k is cheaper iff positive

ALPHA, BETA = (
    Fraction(436, 1000),
    Fraction(36, 1000000),
)  # ms, and ms a word of 4 bytes: 1 GbE, as fitted in the released script
ANY_COST = {"rounds": (0, 6), "k": (1, 5), "alpha": (0.0, 10.0), "beta": (0.0, 10.0)}
LETTERS = "n q d k a b"

Pairs = dict[int, Any]  # index -> value


def largest(values: Pairs, k: int) -> Pairs:
    """The k entries of largest magnitude, ties to the lowest index.

    >>> largest({0: 1, 1: -3, 2: 1}, 2)
    {0: 1, 1: -3}
    """
    kept = sorted(values, key=lambda i: (-abs(values[i]), i))[:k]
    return {i: values[i] for i in sorted(kept)}


def merge(one: Pairs, other: Pairs, k: int) -> Pairs:
    """Values on common indices are added, then the k largest of the union are kept."""
    return largest({i: one.get(i, 0) + other.get(i, 0) for i in one.keys() | other.keys()}, k)


def step(
    residuals: Sequence[Sequence[Any]], gradients: Sequence[Sequence[Any]], k: int, net: RankClocks
) -> tuple[Pairs, list[list[Any]]]:
    """One step of every worker: select, reduce over the tree, broadcast, put back.

    Parameters
    ----------
    residuals, gradients : (n, d) numbers; n a power of two.
    k : kept entries.
    net : the clocks; they are advanced.

    Returns
    -------
    The k pairs that every rank applies (a sum over the ranks), and the new residuals.

    >>> step([[0, 0], [0, 0]], [[3, 1], [1, 2]], 1, RankClocks(2, 1, 1))
    ({0: 3}, [[0, 1], [1, 2]])
    """
    d = len(gradients[0])
    if not 1 <= k <= d:
        raise UsageError(f"k must be between 1 and d = {d}, not {k!r}.")
    u = [[r + g for r, g in zip(*pair, strict=True)] for pair in zip(residuals, gradients, strict=True)]
    chosen = [largest(dict(enumerate(v)), k) for v in u]
    found = tree_reduce(net, chosen, lambda x, y: merge(x, y, k), lambda pairs: 2 * len(pairs))
    broadcast(net, 2 * k)
    return found, [
        [v[i] if i not in mine or i not in found else 0 for i in range(d)] for v, mine in zip(u, chosen, strict=True)
    ]


@claim(
    "gtopk.2",
    "A dense ring all-reduce takes 2*(n-1)*alpha + 2*(n-1)/n*d*beta, if n divides d.",
    grid=product(scheme="dense", rounds=(1, 2, 3, 5), said="DENSE"),
    **CODE,
    printed="2*(P-1)*alpha + 2*(P-1)/P*d*beta",
    domain=ANY_COST,
)
@claim(
    "gtopk.3",
    "Top-k by all-gather takes log2(n)*alpha + 2*(n-1)*k*beta, if n is a power of two.",
    grid=product(scheme="topk", rounds=(1, 2, 3, 5), said="TOPK"),
    **CODE,
    printed="log2(P)*alpha + 2*(P-1)*k*beta",
    domain=ANY_COST,
)
@claim(
    "gtopk.4",
    "The tree reduction and the broadcast of gTop-k take 2*log2(n)*alpha + 4*k*log2(n)*beta, if n is a power of two.",
    grid=product(scheme="gtopk", rounds=(1, 2, 3, 5), said="GTOPK"),
    **CODE,
    printed="2*log2(P)*alpha + 4*k*log2(P)*beta",
    domain=ANY_COST,
)
@claim(
    "gtopk.4.readme",
    "The README says that gTop-k takes log2(n)*alpha + 2*k*log2(n)*beta.",
    grid=product(scheme="gtopk", rounds=1, said="README"),
    expect="fails",
    **CODE,
    printed="log2(P)*alpha + 2*k*log2(P)*beta",
    domain={"rounds": (0, 6)},
    erratum=Erratum(Flaw.MISPRINT, "Double both terms: the broadcast takes as long as the reduction.", "gtopk.4"),
)
def cost(
    scheme: str, rounds: int, said: str, k: int = 3, alpha: float | Fraction = ALPHA, beta: float | Fraction = BETA
) -> Found:
    """Simulate the collective message by message, and compare its time with the printed formula.

    ``said`` names the formula, so that the README's form of gtopk.4 can be asked as well.
    """
    n, d = 2**rounds, 2**rounds * k
    alpha, beta = Fraction(alpha), Fraction(beta)
    net = RankClocks(n, alpha, beta)
    data = np.random.default_rng([rounds, 4]).integers(-50, 50, (n, d)).tolist()
    total = [sum(column) for column in zip(*data, strict=True)]
    wrong = False
    if scheme == "dense":
        wrong = ring_all_reduce(net, data) != [total] * n
    elif scheme == "topk":
        pairs = [list(largest(dict(enumerate(v)), k).items()) for v in data]
        wrong = all_gather(net, pairs, 2) != [[p for mine in pairs for p in mine]] * n
    else:
        step([[0] * d] * n, data, k, net)
    if wrong:
        raise ArithmeticError(f"the collective {scheme} gives wrong data")
    expected = float(function(globals()[said], LETTERS)(n, rounds, d, k, alpha, beta))
    took = float(net.seconds)
    return Found.exact(
        took, expected, "==", proves=True, message=f"{took:.6g} ms on {n} ranks, the claim says {expected:.6g} ms"
    )


@claim(
    "gtopk.5",
    "For n a power of two, gTop-k is cheaper than top-k iff alpha*log2(n) < 2*k*beta*(n-1-2*log2(n)). This"
    " never holds for n <= 4. From n = 8 on it holds if beta > 0 and k is large enough.",
    kind="iff",
    grid=product(rounds=(0, 1, 2, 3, 5)),
    domain={"rounds": (0, 7), "alpha": (0.0, 10.0), "beta": (0.0, 10.0), "k": (1, 1000000)},
)
def break_even(rounds: int, **letters: float) -> Found:
    """Play both collectives message by message, and compare the cheaper one with the printed inequality."""
    n, wrong = 2**rounds, []
    for a, b, k in each_case(letters, alpha=(0, ALPHA, 7), beta=(BETA, 2), k=(1, 10, 10**6)):
        tree, gather = RankClocks(n, a, b * k), RankClocks(n, a, b * k)  # one pair stands for k pairs
        step([[0]] * n, [[1]] * n, 1, tree)
        all_gather(gather, [[1]] * n, 2)
        cheaper = tree.seconds < gather.seconds
        wrong += [
            cheaper != (function(BREAK_EVEN, LETTERS)(n, rounds, 0, k, a, b) > 0),
            (k * b > 2 * a or n <= 4) and cheaper != (n >= 8),
        ]
    return Found.among(wrong, proves=True)


@claim(
    "gtopk.1.assumption",
    "For every input, the gTop-k error is at most the random-k error of the sum.",
    kind="property",
    grid=product(values=2),
    source="our question: does the assumption of the companion paper always hold?",
    expect="fails",
    domain={"values": (1, 4)},
    printed="the gTop-k error <= the random-k error of the sum",
)
def selection_error(values: int) -> Found:
    """Find how far the error of gTop-k can exceed that of random-k (gtopk.1).
    Use two ranks, two coordinates and k = 1.

    All vectors of whole numbers of magnitude up to ``values`` are tried;
    the smallest one with a positive excess is shown.
    """
    worst, where = Fraction(0), ""
    numbers = sorted(range(-values, values + 1), key=abs)
    for flat in itertools.product(numbers, repeat=4):
        data = [list(flat[:2]), list(flat[2:])]
        found, _ = step([[0, 0]] * 2, data, 1, RankClocks(2, 0, 0))
        total = [data[0][i] + data[1][i] for i in range(2)]
        error = sum((total[i] - found.get(i, 0)) ** 2 for i in range(2))
        excess = error - Fraction(1, 2) * sum(v**2 for v in total)
        if excess > worst:
            worst, where = (
                excess,
                where or f"gradients {data[0]} and {data[1]}: error {error}, random-1 {error - excess} on average",
            )
    return Found.exact(worst, 0.0, proves=True, message=where or "no excess")


@claim(
    "gtopk.putback",
    "With the put-back no gradient is lost, on two ranks.",
    kind="property",
    grid=product(n=2, values=4),
    domain={"values": (1, 8), "least": (-4, 0)},
)
@claim(
    "gtopk.putback.four",
    "With the put-back no gradient is lost, on four ranks.",
    kind="property",
    grid=product(n=4, values=2),
    expect="fails",
    domain={"values": (1, 2)},
)
def lost(n: int, values: int, least: int = 0) -> Found:
    """The gradient that is neither applied nor kept: ``max_j |sum_i u_ij - applied_j - sum_i residual_ij|``,
    d = 2 and k = 1.

    The check tries all vectors of whole numbers from ``least`` to ``values`` on n ranks.
    """
    worst, where = 0, ""
    vectors = list(itertools.product(range(least, values + 1), repeat=2))
    for data in itertools.product(vectors, repeat=n):
        found, residuals = step([[0, 0]] * n, data, 1, RankClocks(n, 0, 0))
        gone = max(abs(sum(v[i] for v in data) - found.get(i, 0) - sum(r[i] for r in residuals)) for i in range(2))
        if gone > worst:
            worst, where = gone, where or f"gradients {[list(v) for v in data]}: {gone} of coordinate mass is lost"
    return Found.exact(worst, 0.0, proves=True, message=where or "nothing is lost")


CLAIMS = [
    Claim(
        "gtopk.1",
        "The companion paper proves convergence if the gTop-k error is at most the random-k error of the sum.",
        not_checkable="the statement and its constants are not available",
        source=Source("a description of the companion paper (IJCAI 2019)", read=Reading.SECOND_HAND),
        printed="the gTop-k error <= the random-k error of the sum",
    ),
]


_FLOOR = floor_claim(
    "gtopk.floor",
    "With unequal workers, the released put-back can lose gradient and leave an error.",
    "gtopk",
    {},
    ((4, -3), (0, -2), (3, 3), (-7, 2)),
    0.17,
    "topk:1",
)
