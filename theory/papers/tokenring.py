"""TokenRing (arXiv 2412.20501).  A link carries B bytes/s in each direction, and a rank does F operations/s.

The checks cover the merge of partial outputs, the protocol, and the times and bytes of TokenRing and ring attention.

Each of N ranks holds the queries, keys and values of n tokens.  A number has 2 bytes, and a log-sum-exp has 4.
Queries travel one way around the ring.  Partial outputs go straight back to their owner in the other direction.
"""

from collections.abc import Iterable, Mapping
from fractions import Fraction
from typing import Any, NamedTuple

from verify_rates._support.lazy_imports import later
from verify_rates.errors import UsageError, whole
from verify_rates.theory.claims import Paper, claim, product
from verify_rates.theory.sources import Reading, Source

with later():
    import numpy as np
    import sympy as sp

    from verify_rates.theory.protocols._streams import positive
    from verify_rates.theory.protocols.evidence import Found, each_case


PAPER = Paper(
    "TokenRing: An Efficient Parallelism Framework for Infinite-Context LLMs via Bidirectional Communication",
    "arXiv 2412.20501",
    rows=("000-5",),
    kind="cost model, schedule",
    distributed=False,
)
RELEASED: dict[str, Any] = {"source": Source("the released code", read=Reading.CODE)}

README_RTOL = 0.15  # the accuracy to which the model must match the measured times


class Sizes(NamedTuple):
    """Bytes of the messages and seconds of one step of attention (tokenring.4)."""

    query: Any
    output: Any
    lse: Any
    key_value: Any
    compute: Any


class Message(NamedTuple):
    step: int
    source: int
    target: int
    what: str  # "query" or "output"


def sizes(n: int, h_q: int, h_kv: int, d: int, F: Any) -> Sizes:
    """Bytes and seconds of one step, without a causal mask.

    Parameters
    ----------
    n : tokens per rank.
    h_q, h_kv, d : heads of queries, heads of keys and values, size of a head.
    F : floating-point operations per second.

    >>> sizes(6000, 32, 32, 128, 1e14).query
    49152000
    """
    for value, name in ((n, "n"), (h_q, "h_q"), (h_kv, "h_kv"), (d, "d")):
        whole(value, name)
    if h_q % h_kv:
        raise UsageError(f"h_q must be a multiple of h_kv, not {h_q} and {h_kv}.")
    work = 4 * n**2 * h_q * d
    return Sizes(2 * n * h_q * d, 2 * n * h_q * d, 4 * n * h_q, 4 * n * h_kv * d, work / positive(F, "F"))


def ring_seconds(N: int, s: Sizes, B: Any) -> Any:
    """Seconds of ring attention over N ranks: keys and values travel while the step computes (tokenring.5)."""
    return (whole(N, "N") - 1) * max(s.compute, s.key_value / positive(B, "B")) + s.compute


def tokenring_seconds(N: int, s: Sizes, B: Any) -> Any:
    """Seconds of TokenRing over N >= 3 ranks with B bytes/s in each direction (tokenring.5).
    Each step ends with a barrier.

    >>> s = Sizes(query=4, output=4, lse=1, key_value=8, compute=3)
    >>> tokenring_seconds(4, s, 1), ring_seconds(4, s, 1)
    (23.0, 27.0)
    """
    if whole(N, "N") < 3:
        raise UsageError(f"the closed form needs N of at least 3, not {N}.")
    q, o = s.query / positive(B, "B"), (s.output + s.lse) / B
    return 2 * max(s.compute, q) + (N - 3) * max(s.compute, q, o) + max(s.compute, o) + o


def ratio(h_q: Any, h_kv: Any, d: Any) -> Any:
    """Divide the communication time of ring attention by that of TokenRing (tokenring.6).
    TokenRing is slower if this is below 1.

    >>> ratio(32, 32, 128) > 1 > ratio(32, 8, 128)
    True
    """
    return 2 * (h_kv / h_q) / (1 + 2 / d)


def protocol(N: int) -> list[Message]:
    """All messages of the released loop over N ranks; step N is the transfer after the loop."""
    sent = []
    for step in range(N + 1):
        for rank in range(N):
            if step < N - 1:
                sent.append(Message(step, rank, (rank + 1) % N, "query"))
            if step > 1 and N > 1:  # the block of the step before: its queries came from that many ranks back
                sent.append(Message(step, rank, (rank - (step - 1)) % N, "output"))
    return sent


def merge(out: Any, lse: Any, out_b: Any, lse_b: Any) -> tuple[Any, Any]:
    """The released merge of two partial outputs (tokenring.1): weights are sigmoids of the difference of log-sum-exps.

    >>> merge(np.array([1.0]), np.array(0.0), np.array([3.0]), np.array(0.0))[0]
    array([2.])
    """
    weight = np.exp(-np.logaddexp(0.0, lse - lse_b))  # sigmoid(lse_b - lse)
    return out - weight * (out - out_b), lse + np.logaddexp(0.0, lse_b - lse)


@claim(
    "tokenring.1",
    "The merge is the mean weighted by e^lse: "
    "out - sigmoid(lse_b-lse)*(out-out_b), lse - logsigmoid(lse-lse_b) = logaddexp.",
    **RELEASED,
    covers="symbols",
    printed="out <- out - sigmoid(lse_b - lse)*(out - out_b); lse <- lse - logsigmoid(lse - lse_b)",
)
def merge_rule() -> Found:
    """Merge in symbols with the weights A = e^lse and B.
    The result must be the weighted mean, with the weight A + B.
    """
    A, B, u, v = sp.symbols("A B u v", positive=True)

    def sigmoid(x: Any) -> Any:
        return 1 / (1 + sp.exp(-x))

    lse, lse_b = sp.log(A), sp.log(B)
    out = u - sigmoid(lse_b - lse) * (u - v)
    new = lse - sp.log(sigmoid(lse - lse_b))
    wrong = (sp.simplify(out - (A * u + B * v) / (A + B)) != 0) + (sp.simplify(sp.exp(new) - (A + B)) != 0)
    return Found.count(wrong, 2, proves=True)


@claim(
    "tokenring.2",
    "Merging block by block gives softmax(q k') v over all keys, and their log-sum-exp.",
    grid=product(N=(1, 2, 8), seed=(0, 1), spread=(1.0, 30.0)),
    domain={"N": (1, 64), "spread": (0.01, 100.0)},
)
def merged_attention(N: int, seed: int, spread: float) -> Found:
    """Merging N blocks in the order of their arrival is softmax attention over all keys."""
    rng = np.random.default_rng([seed, 2])
    n, d = 3, 4
    q, k, v = rng.standard_normal((n, d)), rng.standard_normal((N, n, d)), rng.standard_normal((N, n, d))

    def block(keys: np.ndarray, values: np.ndarray) -> tuple[np.ndarray, np.ndarray]:
        scores = spread * q @ keys.T
        top = scores.max(axis=1, keepdims=True)
        weights = np.exp(scores - top)
        return weights @ values / weights.sum(axis=1, keepdims=True), top + np.log(weights.sum(axis=1, keepdims=True))

    out, lse = block(k[0], v[0])
    for i in range(1, N):
        out, lse = merge(out, lse, *block(k[i], v[i]))
    full, full_lse = block(k.reshape(-1, d), v.reshape(-1, d))
    off = max(np.abs(out - full).max() / np.abs(full).max(), np.abs(lse - full_lse).max() / np.abs(full_lse).max())
    return Found.identity(float(off))


@claim(
    "tokenring.3",
    "Every rank sends N-1 queries and N-1 outputs (N >= 2), and every pair of blocks is computed and returned once.",
    kind="property",
    grid=product(N=(2, 3, 4, 8)),
    **RELEASED,
    domain={"N": (1, 24)},
    printed="per rank N-1 Q transfers and N-1 output transfers",
    when=("N >= 2",),
)
def transfers(N: int) -> Found:
    """N-1 queries and N-1 outputs leave every rank, and every pair of blocks is computed and returned exactly once."""
    sent = protocol(N)
    wrong = sum(
        sum(m.source == r and m.what == w for m in sent) != N - 1 for r in range(N) for w in ("query", "output")
    )
    holds = list(range(N))  # whose queries a rank has
    seen = {(r, r) for r in range(N)}
    back = set()
    for step in range(1, N):
        moved = [m for m in sent if m.step == step - 1 and m.what == "query"]
        holds = [holds[next(m.source for m in moved if m.target == r)] for r in range(N)]
        seen |= {(holds[r], r) for r in range(N)}
        back |= {(m.target, m.source) for m in sent if m.step == step + 1 and m.what == "output"}
        wrong += any((holds[r], r) not in back for r in range(N))
    wrong += seen != {(a, b) for a in range(N) for b in range(N)}
    wrong += back | {(r, r) for r in range(N)} != seen
    return Found.count(wrong, 2 * N + N + 1, proves=True)


def _product(left: np.ndarray, right: np.ndarray) -> tuple[np.ndarray, int]:
    """A matrix product in single precision, and its operations: each term is multiplied, and added to a sum."""
    terms = left.astype(np.float32)[:, :, None] * right
    return terms.sum(axis=1), 2 * terms.size


def _attend(query: np.ndarray, key: np.ndarray, value: np.ndarray) -> tuple[np.ndarray, np.ndarray, int]:
    """One head of attention: its output, its log-sum-exp, and the operations of its matrix products."""
    scores, for_scores = _product(query, key.T)
    lse = np.logaddexp.reduce(scores, axis=1)
    output, for_output = _product(np.exp(scores - lse[:, None]), value)
    return output.astype(query.dtype), lse, for_scores + for_output


@claim(
    "tokenring.4",
    "Query and output have 2*n*h_q*d bytes, and lse has 4*n*h_q. Key and value have 4*n*h_kv*d. "
    "A step takes 4*n^2*h_q*d operations.",
    grid=product(n=(1, 6), h_q=(4,), h_kv=(1, 4), d=(2, 8)),
    when=("h_q % h_kv == 0",),
    domain={"n": (1, 64), "h_q": (1, 16), "h_kv": (1, 16), "d": (1, 128)},
)
def sizes_of_arrays(n: int, h_q: int, h_kv: int, d: int) -> Found:
    """Run one step of attention in half precision.  Weigh its arrays, and count the operations of its products."""
    rng = np.random.default_rng(0)
    query = rng.standard_normal((h_q, n, d)).astype(np.float16)
    key_value = rng.standard_normal((h_kv, 2, n, d)).astype(np.float16)
    heads = [_attend(query[head], *key_value[head * h_kv // h_q]) for head in range(h_q)]
    outputs, lses, operations = zip(*heads, strict=True)
    measured = Sizes(query.nbytes, np.stack(outputs).nbytes, np.stack(lses).nbytes, key_value.nbytes, sum(operations))
    claimed = sizes(n, h_q, h_kv, d, Fraction(1))
    return Found.among([size != formula for size, formula in zip(measured, claimed, strict=True)], proves=True)


@claim(
    "tokenring.4.causal",
    "In the causal zigzag with an even n, every step after the first computes n^2/2 pairs of tokens, "
    "and no causal pair is missed.",
    kind="property",
    grid=product(N=(2, 3, 4), n=(2, 4)),
    domain={"N": (1, 10), "n": (1, 10)},
    when=("n % 2 == 0",),
)
def zigzag(N: int, n: int) -> Found:
    """List the pairs of tokens that each step computes, and compare with all causal pairs."""
    half, wrong = n // 2, 0
    tokens = [[*range(r * half, (r + 1) * half), *range((2 * N - 1 - r) * half, (2 * N - r) * half)] for r in range(N)]
    done = {(a, b) for r in range(N) for a in tokens[r] for b in tokens[r] if b <= a}
    for r in range(N):
        for other in range(N):
            if other != r:
                q, k = (tokens[r], tokens[other][:half]) if other < r else (tokens[r][half:], tokens[other])
                pairs = {(a, b) for a in q for b in k}
                wrong += 2 * len(pairs) != n * n or any(b > a for a, b in pairs)
                done |= pairs
    wrong += done != {(a, b) for a in range(N * n) for b in range(a + 1)}
    return Found.count(wrong, N * (N - 1) + 1, proves=True)


def played_seconds(N: int, s: Sizes, B: Any, barriers: bool = True) -> Any:
    """Simulate TokenRing's messages.  A step computes and sends in both directions.  A barrier waits for all three."""
    sent = protocol(N)
    if barriers:
        total = 0
        for step in range(N + 1):
            load = {w: any(m.step == step and m.what == w for m in sent) for w in ("query", "output")}
            parts = [s.compute] * (step < N) + [s.query / B] * load["query"] + [(s.output + s.lse) / B] * load["output"]
            total += max(parts, default=0)
        return total
    computed = arrived = forward = backward = 0
    for step in range(N):
        computed = max(computed, arrived) + s.compute
        if step >= 1:
            backward = max(backward, computed) + (s.output + s.lse) / B
        if step < N - 1:
            forward += s.query / B
            arrived = forward
    return max(computed, backward)


def played_ring(N: int, s: Sizes, B: Any) -> Any:
    """Simulate the N steps of ring attention.  Keys and values travel in every step but the last."""
    return sum(max([s.compute] + [s.key_value / B] * (step < N - 1)) for step in range(N))


def _small_sizes(letters: Mapping[str, int]) -> Iterable[Sizes]:
    for compute, q, o, lse, kv in each_case(
        letters, compute=(0, 1, 3, 5), query=(1, 2, 4), output=(1, 2, 4), lse=(0, 1), key_value=(2, 8)
    ):
        yield Sizes(Fraction(q), Fraction(o), Fraction(lse), Fraction(kv), Fraction(compute))


@claim(
    "tokenring.5",
    "Let c, q, o and kv be the seconds of compute, a query, an output with its lse, and keys with values. With"
    " a barrier after each step, ring attention takes (N-1)*Max(c, kv) + c. For N >= 3 TokenRing takes 2*Max(c,"
    " q) + (N-3)*Max(c, q, o) + Max(c, o) + o. Without barriers it is never slower.",
    grid=product(N=(3, 4, 7)),
    domain={"N": (1, 12), **dict.fromkeys(("compute", "query", "output", "lse", "key_value"), (0, 20))},
    when=("N >= 3",),
)
def step_times(N: int, **letters: int) -> Found:
    """Play the protocol with and without a barrier after every step."""
    wrong = []
    for s in _small_sizes(letters):
        wrong.append(tokenring_seconds(N, s, Fraction(1)) != played_seconds(N, s, Fraction(1)))
        wrong.append(ring_seconds(N, s, Fraction(1)) != played_ring(N, s, Fraction(1)))
        wrong.append(played_seconds(N, s, Fraction(1), barriers=False) > tokenring_seconds(N, s, Fraction(1)))
    return Found.among(wrong, proves=True)


@claim(
    "tokenring.5.free",
    "TokenRing takes 2*Max(c, q) + (N-3)*Max(c, q, o) + Max(c, o) + o also where transfers may run ahead of the steps.",
    kind="property",
    relation="==",
    grid=product(N=3, compute=1, query=2, output=2),
    source="our question: are the barriers needed?",
    expect="fails",
    domain={"N": (3, 12), "compute": (0, 9), "query": (1, 9), "output": (1, 9)},
)
def without_barriers(N: int, compute: int, query: int, output: int) -> Found:
    """Play one instance in which transfers may run ahead of the steps.  Sizes are in seconds."""
    s = Sizes(query, output, 0, 1, compute)
    played, said = played_seconds(N, s, Fraction(1), barriers=False), tokenring_seconds(N, s, Fraction(1))
    return Found.exact(played, said, "==", proves=True, message=f"played {played} s, formula {said} s")


@claim(
    "tokenring.6",
    "The ring's communication per step, divided by TokenRing's, is 2*(h_kv/h_q)/(1+2/d). "
    "This is below 1 if h_kv/h_q < 1/2.",
    covers="symbols",
)
def ratio_formula() -> Found:
    """Derive the ratio from the sizes of tokenring.4, in symbols."""
    n, hq, hkv, d, B, x = sp.symbols("n h_q h_kv d B x", positive=True)
    from_sizes = (4 * n * hkv * d / B) / ((2 * n * hq * d + 4 * n * hq) / B)
    top = sp.limit(ratio(1, sp.Rational(1, 2), d), d, sp.oo)
    rising = sp.simplify(sp.diff(ratio(1, sp.Rational(1, 2), d), d)) - 2 / (d + 2) ** 2
    wrong = (sp.simplify(from_sizes - ratio(hq, hkv, d)) != 0) + (top != 1) + (sp.simplify(rising) != 0)
    wrong += sp.simplify(ratio(1, x, d) / x - ratio(1, 1, d)) != 0
    return Found.count(wrong, 4, proves=True)


@claim(
    "tokenring.6.value", "The ratio is 1.97 for as many key as query heads and d = 128.", kind="table", covers="numbers"
)
def ratio_value() -> Found:
    """Compare the ratio with 1.97, for equal numbers of key and query heads and d = 128."""
    off = abs(ratio(Fraction(1), Fraction(1), Fraction(128)) - Fraction("1.97"))
    return Found.exact(off, 0.005, proves=True, message=f"{float(ratio(1, 1, 128)):.4f}, printed 1.97")


@claim(
    "tokenring.7",
    "A rank sends 2*(N-1)*n*h_kv*d*2 bytes in the ring, and (N-1)*(2*n*h_q*d*2 + lse) bytes in TokenRing.",
    grid=({"N": 3, "n": 2, "h_q": 4, "h_kv": 4, "d": 8}, {"N": 8, "n": 5, "h_q": 8, "h_kv": 2, "d": 4}),
    when=("h_q % h_kv == 0",),
    domain={"N": (1, 16), "n": (1, 6000), "h_q": (1, 16), "h_kv": (1, 16), "d": (1, 128)},
)
def bytes_per_rank(N: int, n: int, h_q: int, h_kv: int, d: int) -> Found:
    """Count the bytes that each rank sends in the protocol."""
    s = sizes(n, h_q, h_kv, d, Fraction(1))
    sent = [
        sum(s.query if m.what == "query" else s.output + s.lse for m in protocol(N) if m.source == r) for r in range(N)
    ]
    said = (N - 1) * (2 * n * h_q * d * 2 + s.lse), 2 * (N - 1) * n * h_kv * d * 2
    return Found.count((set(sent) != {said[0]}) + (played_ring(N, s._replace(compute=0), Fraction(1)) != said[1]), 2)


@claim(
    "tokenring.8",
    "On a physical ring the outputs of a rank, going back the way the queries came, cross N*(N-1)/2 links.",
    grid=product(N=(2, 3, 4, 8), shortest=False),
    domain={"N": (1, 32)},
)
@claim(
    "tokenring.8.shortest",
    "The outputs of a rank cross N*(N-1)/2 links even if they may take the shorter way around.",
    kind="property",
    relation="==",
    grid=product(N=3, shortest=True),
    source="our question",
    expect="fails",
    domain={"N": (1, 32)},
)
def hops(N: int, shortest: bool) -> Found:
    """Links that the outputs of a rank cross on a physical ring, going back the way the queries came,
    or the shorter way.
    """
    crossed = [0] * N
    for m in protocol(N):
        if m.what == "output":
            back = (m.source - m.target) % N
            crossed[m.source] += min(back, N - back) if shortest else back
    return Found.exact(max(crossed), N * (N - 1) / 2, "==", proves=True, message=f"{crossed[0]} hops per rank")


@claim(
    "tokenring.9",
    "Without a causal mask, queries hide behind compute iff n >= F/(2*B); "
    "ring attention with h_kv = h_q needs n >= F/B.",
    kind="iff",
    covers="symbols",
)
def overlap() -> Found:
    """Show in symbols that compute minus transfer is a positive multiple of n minus the threshold."""
    n, h, d, F, B = sp.symbols("n h d F B", positive=True)
    compute = 4 * n**2 * h * d / F
    ours = sp.simplify((compute - 2 * n * h * d / B) / (n - F / (2 * B)))
    ring = sp.simplify((compute - 4 * n * h * d / B) / (n - F / B))
    return Found.count((ours.is_positive is not True) + (ring.is_positive is not True), 2, proves=True)


@claim(
    "tokenring.5.readme",
    "The README's three rounds on 4 A10 (3.5, 3.5 and 4.6 ms) take as long together as the ring's 7.6 ms imply, "
    "to 15 %.",
    kind="table",
    grid=product(step="all"),
    **RELEASED,
    covers="numbers",
    printed="ring 7.6 ms per round, TokenRing 3.5 ms (steps 0,1) and 4.6 ms (step 2)",
)
@claim(
    "tokenring.5.readme.each",
    "Our model predicts each of the README's rounds to 15 %.",
    kind="table",
    grid=product(step=("first", "second")),
    expect="fails",
    covers="numbers",
)
@claim(
    "tokenring.5.readme.repaired",
    "Our model predicts each of the first two rounds to 15 %; it misses the third by 16 %.",
    kind="table",
    grid=product(step="first"),
    covers="numbers",
)
def readme(step: str) -> Found:
    """Model 4 A10 with 32 heads of size 128 and 24,000 tokens.
    The ring's 7.6 ms for keys and values give the bandwidth.
    """
    s = sizes(6000, 32, 32, 128, 1e14)
    B = s.key_value / 7.6e-3
    first, second = (s.query / B, 3.5e-3), ((s.output + s.lse) / B, 4.6e-3)
    said, measured = map(
        sum, zip(*{"first": [first], "second": [second], "all": [first, first, second]}[step], strict=True)
    )
    off = abs(said - measured) / measured
    return Found.exact(
        off, README_RTOL, proves=True, message=f"{1e3 * said:.2f} ms computed, {1e3 * measured:.1f} ms measured"
    )
