"""DeMo (arXiv 2411.19870).  In our notation eta is gamma, N is n;
the chunk has s*s coefficients in two dimensions, s in one.
"""

import bisect
from fractions import Fraction

from verify_rates._support.lazy_imports import later
from verify_rates.solvers.words import World
from verify_rates.theory._experiment import BANDWIDTH, Contender, PaperExperiment, Race
from verify_rates.theory.claims import DESCRIBED, UNIT_NONCONVEX, Claim, Optimiser, Paper, claim, product
from verify_rates.theory.protocols._floors import PLANE, floor_claim
from verify_rates.theory.protocols._stated_rates import OF_A_RATE, StatedRate

with later():
    import numpy as np
    import sympy as sp

    from verify_rates.solvers._chunks import dct_basis
    from verify_rates.solvers.method import get_method
    from verify_rates.theory._notation.numbers import number
    from verify_rates.theory.protocols._messages import ring_share
    from verify_rates.theory.protocols.evidence import Found, relative, trace


_RATE = StatedRate(
    "demo_sign",
    {"gamma": 0.001, "beta": 0.999, "alpha": 0.2},
    UNIT_NONCONVEX | {"d": 2, "compressor": {"Delta2": 1e-8}},
    "mean_{j<k} E||grad f(x_j)||_1",
    constant=1100,
    offset=0.04,
    floor=0.5,
)
_AT_THE_FLOOR = StatedRate(
    "demo_sign",
    {"gamma": 0.002, "beta": 0.9},
    {"functions": "smooth", "n": 3, "d": 2, "zeta2_sup": 8, "compressor": {"Delta2": 0.1}},
    "mean_{j<k} ||grad f(x_j)||_1",
    constant=520,
    offset=1.5,
    floor=11.5,
)
PAPER = Paper(
    "DeMo: Decoupled Momentum Optimization",
    "arXiv 2411.19870",
    rows=("000-18", "002-5"),
    kind="convergence (compression + momentum), cost model",
    optimiser=Optimiser(
        "demo_sign",
        {"beta": 0.999, "alpha": 0.2},
        compressor="dct_topk(k=8, chunk=4096)",
        differs="The paper transforms squares of 64 by 64 entries; ours does so with chunk=64 on a model with "
        "matrices, and otherwise transforms pieces of a vector.",
        bounded=_RATE.bounded(
            "demo.rate",
            "The bound is for a compressor with a bounded absolute error, such as a hard threshold; top-k is not one.",
        ),
    ),
)
SUMMARY = (
    "In DeMo every worker keeps its own momentum, and sends only the largest coefficients of its cosine transform. "
    "What was sent is taken out of the momentum, and the model moves along the sign of the average."
)
EXPERIMENT = PaperExperiment(
    headline="DeMo trains a language model as well as data-parallel AdamW, while each worker sends up to 85 times "
    "less data.",
    needs="a wide model and little bandwidth",
    races=(
        Race(
            "the small language model",
            {"problem": "language(batch=16)", "budget": 256},
            BANDWIDTH,
            method=Contender("DeMo", "demo_sign(compressor=dct_topk:8)"),
            baseline=Contender("Adam", "adam(theta=0.95)"),
            switched_off=Contender("DeMo without compression", "demo_sign(compressor=identity)"),
            batches=(1, 4, 16, 64, 256),
        ),
    ),
    setting="DeMo keeps 8 cosine coefficients of each tile. Its momentum and the share of each message that it takes "
    "out are tuned, starting from the paper's 0.999 and 0.2, and so is Adam's momentum. Our three matrices are smaller "
    "than the paper's tiles of 64 by 64, so it sends 24 of 4,352 coefficients, or 0.55 % instead of 0.2 %. The times "
    "include the indices and the other workers' messages, but not the cosine transform. No method has weight decay.",
    hindsight="We moved to this model after runs with 128 weights, where 8 coefficients are 6 % of the model, had "
    "shown no gain. We allowed more than 16 batches after Adam had done best with that many.",
    finding="DeMo is much faster on slow links, and without compression it only ties with Adam. A large batch lets "
    "Adam make up much of the difference, but not all. Unlike in the paper, DeMo needs more steps than Adam, so it "
    "gains nothing on the fastest link. But its seeds differ too much to be sure of these extra steps. Their probable "
    "cause is that so short a run sends each coefficient only a few times.",
    not_drawn="a description gives the order O(1/sqrt(T)) + O(1/sqrt(N)) for N workers, but not how it depends on the "
    "problem or on the compression",
)

STEPS = 80
SHARE = "k/s"  # demo.2: delta, s the number of coefficients of a piece
RESIDUAL = "(1-delta)*(1-beta)*G2/(1-(1-delta)*beta)"  # demo.5
TIGHT = "(1-delta)*(1-beta)**2*G2/(1-sqrt(1-delta)*beta)**2"  # the exact supremum
ROUNDING = 1e-14  # products of orthonormal matrices and sums of 64 squares of order 1
LEAK = 1.0  # demo.4: the share of (1-beta)*e that leaks
BYTES = 12  # demo.7: int64 index and float32 value
TABLE_RTOL = 0.005  # the paper rounds to two or three digits and its parameter counts to four
TINY_SHARE = 1e-3  # demo.sign: of an entry that is sent with the wrong sign
DENSE_BYTES = 2  # demo.9: bf16
LIMIT_RTOL = 10 * STEPS  # demo.3: each step loses 1-beta of a residual, which is a few times larger than the iterates


@claim("demo.2.basis", "The cosine basis is orthonormal.", grid=product(s=(1, 2, 3, 4, 6)), domain={"s": (1, 6)})
def orthonormal(s: int) -> Found:
    """The cosine basis of the engine is orthonormal, in exact numbers."""
    basis = sp.Matrix(
        s, s, lambda k, j: sp.sqrt(sp.Rational(2 if k else 1, s)) * sp.cos(sp.pi * (2 * j + 1) * k / (2 * s))
    )
    wrong = sum(abs(float(v) - u) > ROUNDING for v, u in zip(basis, dct_basis(s).ravel(), strict=True))
    gram = (basis * basis.T - sp.eye(s)).applyfunc(
        lambda v: sp.simplify(sp.expand(v.rewrite(sp.exp)) if v.has(sp.cos) else v)
    )
    return Found.count(wrong + sum(v.equals(0) is not True for v in gram), 2 * s * s, proves=True)


@claim(
    "demo.2",
    "Decoded top-k in the cosine basis is contractive with delta = k/s^2 (two dimensions) or k/s (one dimension)."
    " This is tight for flat spectra.",
    grid=product(s=(2, 4, 8), k=(1, 2), two=(True, False)),
    kind="bound",
    when=("k <= s",),
    domain={"s": (1, 8), "k": (1, 8)},
)
def contraction(s: int, k: int, two: bool) -> Found:
    """Compare the largest share of energy that decoded top-k loses with 1 - delta.
    Try random vectors and a flat spectrum.
    """
    basis, rng = dct_basis(s), np.random.default_rng(s)
    transform = np.kron(basis, basis) if two else basis
    count, worst = len(transform), 0.0
    for v in (*rng.normal(size=(50, count)), *rng.standard_cauchy((50, count)), transform.T @ np.ones(count)):
        coded = transform @ v
        coded[np.argsort(-np.abs(coded), kind="stable")[:k]] = 0.0
        worst = max(worst, float(np.sum((transform.T @ coded) ** 2) / np.sum(v**2)))
    said = 1 - number(SHARE, {"k": k, "s": count})
    return Found.exact(worst, said + ROUNDING, message=f"largest share lost {worst:.12g}")


@claim(
    "demo.3",
    "With alpha = 1, phi = id, beta -> 1 and gamma/(1-beta) DeMo tends to error feedback, linearly in 1 - beta.",
    method="demo",
    kind="property",
    grid=product(compressor=("topk(k=2)", "dct_topk(k=1, chunk=4)"), gap=(1e-4, 1e-6, 1e-8)),
    domain={"gap": (1e-08, 0.0001)},
)
def ef_limit(compressor: str, gap: float) -> Found:
    """alpha = 1, beta = 1 - gap and gamma scaled by 1/gap tends to error feedback."""
    gamma = 0.1
    _, states, _ = trace(
        "demo", "quadratic", {"gamma": gamma / gap, "beta": 1 - gap}, STEPS, compressor=compressor, sigma2=0.5
    )
    _, limit, _ = trace("dd_ef_sgd", "quadratic", {"gamma": gamma}, STEPS, compressor=compressor, sigma2=0.5)
    off = relative([a.x - b.x for a, b in zip(states, limit, strict=True)], [b.x for b in limit])
    return Found.exact(off, LIMIT_RTOL * gap, message=f"largest relative distance {off:.2e} at 1 - beta = {gap:g}")


@claim(
    "demo.4",
    "With alpha = 1 and phi = id a share 1-beta of the residual leaks: "
    "xt = x - gamma*mean e moves by -gamma*(1-beta)*(G - e).",
    method="demo",
    grid=(
        *product(problem="quadratic", compressor=("dct_topk(k=1, chunk=4)", "topk(k=2)"), beta=(0.5, 0.99), seed=0),
        *product(problem="logistic", compressor="dct_topk(k=1, chunk=6)", beta=0.9, seed=1),
    ),
    domain={"beta": (0.0, 0.999), "gamma": (0.001, 1.0)},
)
def leak(problem: str, compressor: str, beta: float, seed: int, gamma: float = 0.3) -> Found:
    """``xt = x - gamma*mean e`` moves by ``-gamma*(1-beta)*(G - e)``: a share of the residual never arrives."""
    _, states, gradients = trace(
        "demo", problem, {"gamma": gamma, "beta": beta}, STEPS, compressor=compressor, seed=seed, sigma2=0.5
    )
    virtual = [s.x - gamma * s.m.mean(axis=0) for s in states]
    off = [
        virtual[t + 1] - virtual[t] + gamma * (1 - beta) * (g - LEAK * states[t].m).mean(axis=0)
        for t, (g,) in enumerate(gradients)
    ]
    return Found.identity(relative(off, virtual))


@claim(
    "demo.5",
    "With alpha = 1, phi = id and ||G_t||^2 <= G2 the squared residual stays below "
    "(1-delta)*(1-beta)*G2/(1-(1-delta)*beta).",
    method="demo",
    grid=product(delta=("1/128", "1/10", "1/2", "1"), beta=("0", "1/2", "9/10", "999/1000")),
    kind="bound",
    domain={"delta": (0.001, 1.0), "beta": (0.0, 0.999)},
)
@claim(
    "demo.5.tight",
    "The supremum of the squared residual is (1-delta)*(1-beta)^2*G2/(1-sqrt(1-delta)*beta)^2. In the example"
    " its root is 0.203*G instead of 0.336*G.",
    method="demo",
    kind="table",
    grid=product(delta=("1/128", "1/2"), beta=("1/2", "999/1000"), formula="TIGHT"),
    domain={"delta": (0.001, 1.0), "beta": (0.0, 0.999)},
)
def residual_limit(delta: str | float, beta: str | float, formula: str = "RESIDUAL") -> Found:
    """The supremum over all compressors of the class and gradients of norm 1: the norm obeys
    ``r <- s*(beta*r + 1 - beta)``.
    """
    d, b = Fraction(str(delta)), Fraction(str(beta))
    root = sp.sqrt(sp.Rational(1 - d))
    r = sp.Symbol("r")
    value = float(sp.solve(root * (b * r + 1 - b) - r, r, check=False, simplify=False)[0] ** 2)
    said = number(globals()[formula], {"delta": d, "beta": b, "G2": 1})
    return Found.exact(
        value, said, "<=" if formula == "RESIDUAL" else "==", proves=True, message=f"||e||/G at most {value**0.5:.4g}"
    )


@claim(
    "demo.5.example",
    "At 32 of 64*64 coefficients and beta = 0.999 the residual is at most 0.336*G.",
    kind="table",
    grid=({"said": 0.336},),
    covers="numbers",
)
def residual_example(said: float) -> Found:
    """k = 32 of 64*64 coefficients and beta = 0.999, to the three printed digits."""
    value = number(RESIDUAL, {"delta": Fraction(32, 64**2), "beta": Fraction(999, 1000), "G2": 1}) ** 0.5
    return Found.exact(abs(value - said), 0.0005, proves=True, message=f"sqrt(bound) = {value:.6g}")


@claim(
    "demo.6",
    "If everything is sent and alpha = 1, momentum disappears (with the sign this is signSGD). "
    "With alpha = 0 nothing is fed back.",
    method="demo",
    grid=product(case=("sgd", "sign", "feedback off")),
    domain={"gamma": (0.01, 1.0), "beta": (0.0, 0.99)},
)
def limits(case: str, gamma: float = 0.2, beta: float = 0.6) -> Found:
    """Check that no momentum remains if everything is sent.  With alpha = 0, sending must not change the momentum."""
    if case == "feedback off":
        _, states, gradients = trace(
            "demo", "quadratic", {"gamma": gamma, "beta": beta, "alpha": 0.0}, STEPS, compressor="topk(k=2)", sigma2=0.5
        )
        off = [states[t + 1].m - beta * states[t].m - (1 - beta) * g for t, (g,) in enumerate(gradients)]
        return Found.identity(relative(off, [s.m for s in states]))
    name, base = {"sgd": ("demo", "gd"), "sign": ("demo_sign", "")}[case]
    _, states, gradients = trace(
        name, "quadratic", {"gamma": gamma, "beta": beta}, STEPS, compressor="identity", sigma2=0.5
    )
    if base:
        off = [states[t + 1].x - states[t].x + gamma * (1 - beta) * g.mean(axis=0) for t, (g,) in enumerate(gradients)]
    else:
        off = [states[t + 1].x - states[t].x + gamma * np.sign(g.mean(axis=0)) for t, (g,) in enumerate(gradients)]
    return Found.identity(relative(off + [s.m for s in states], [s.x for s in states]))


def bytes_sent(parameters: float, k: int, s: int = 64) -> float:
    """demo.7: bytes that a worker sends a step.

    >>> round(bytes_sent(1175.9e6, 16) / 1e6, 2)
    55.12
    """
    return parameters / s**2 * k * BYTES


@claim(
    "demo.7",
    "A worker sends (P/s^2)*k*12 bytes per step. This matches the paper's table to half a percent.",
    kind="table",
    grid=(
        {"parameters": 318.45e6, "k": 1, "megabytes": 0.93},
        {"parameters": 318.45e6, "k": 8, "megabytes": 7.49},
        {"parameters": 1175.9e6, "k": 2, "megabytes": 6.89},
        {"parameters": 1175.9e6, "k": 16, "megabytes": 55.16},
    ),
    source="derived; the paper's table",
    covers="numbers",
)
def table(parameters: float, k: int, megabytes: float) -> Found:
    """Relative distance from the paper's table."""
    off = abs(bytes_sent(parameters, k) / 1e6 / megabytes - 1)
    return Found.exact(
        off, TABLE_RTOL, proves=True, message=f"{bytes_sent(parameters, k) / 1e6:.4g} MB, the paper prints {megabytes}"
    )


@claim(
    "demo.7.ratios",
    "At 300M, k = 8 sends 85 times less than AdamW-DDP. At 1B, k = 16 sends 44 times less.",
    kind="table",
    grid=({"dense": 636.9, "sent": 7.49, "said": 85}, {"dense": 2416.6, "sent": 55.16, "said": 44}),
    **DESCRIBED,
    covers="numbers",
    printed="k=8: 85x less; k=16 on 1B: 44x",
)
def savings(dense: float, sent: float, said: float) -> Found:
    """Compare the printed ratio with the printed megabytes, to half a unit of its last digit."""
    return Found.exact(abs(dense / sent - said), 0.5, proves=True, message=f"{dense / sent:.4g}")


class _Counted:
    """A number that counts its products."""

    products = 0

    def __mul__(self, other):
        _Counted.products += 1
        return self

    __add__ = __radd__ = lambda self, other: self


@claim(
    "demo.8",
    "In C*C chunks a one-sided projection costs N^3/C products and the basis N^2/C^2 numbers.",
    grid=product(N=(4, 8), C=(1, 2, 4)),
    **DESCRIBED,
    printed="N^3/C flops with C^2 chunks; basis storage N^2/C^2",
    when=("N % C == 0",),
    domain={"N": (1, 24), "C": (1, 24)},
)
def projection(N: int, C: int) -> Found:
    """Count the products of a one-sided projection of an N x N matrix in C*C chunks.
    Also count the entries of the basis.
    """
    side, number = N // C, _Counted()
    chunk = np.full((side, side), number, dtype=object)
    _Counted.products = 0
    for _ in range(C * C):
        chunk @ chunk
    return Found.count(int(_Counted.products != N**3 // C) + int(chunk.size != N**2 // C**2), 2, proves=True)


@claim(
    "demo.9",
    "For n >= 2 workers DeMo receives more than a ring all-reduce in bf16 iff n*12*k/s^2 > 4.",
    kind="property",
    grid=(*product(k=32, s=64, n=(2, 42, 43, 100)), *product(k=8, s=64, n=(170, 171)), *product(k=1, s=4, n=(2, 5, 6))),
    when=("k <= s**2", "n >= 2"),
    domain={"k": (1, 64), "s": (1, 64), "n": (1, 64)},
)
def crossover(k: int, s: int, n: int) -> Found:
    """Count the bytes of both collectives, and compare with the stated condition."""
    return Found.count(int(_receives_more(k, s, n) != (n * Fraction(12 * k, s * s) > 4)), 1, proves=True)


def _receives_more(k: int, s: int, n: int) -> bool:
    return ring_share("ring_all_gather", n) * n * k * BYTES > ring_share("ring", n) * s * s * DENSE_BYTES


@claim(
    "demo.9.numbers",
    "DeMo receives more than a ring all-reduce iff n > 43 at k = 32, and iff n > 171 at k = 8.",
    kind="property",
    grid=({"k": 32, "more_than": 43}, {"k": 8, "more_than": 171}),
    expect="fails",
    covers="numbers",
)
@claim(
    "demo.9.repaired",
    "DeMo receives more than a ring all-reduce iff n > 42 at k = 32, and iff n > 170 at k = 8.",
    kind="table",
    grid=({"k": 32, "more_than": 42}, {"k": 8, "more_than": 170}),
    covers="numbers",
)
def first_crossing(k: int, more_than: int) -> Found:
    """Find the smallest n whose all-gather receives more, and compare with the stated limit."""
    n = 2 + bisect.bisect(range(2, 200), False, key=lambda n: _receives_more(k, 64, n))
    return Found.exact(n, more_than + 1, "==", proves=True, message=f"it receives more from n = {n} on")


@claim(
    "demo.sign",
    "Our finding about the class, and no fault of the paper: a contractive compressor is not enough for DeMo with the "
    "sign. If it keeps the largest entry, and sends the others tiny and with the wrong sign, f rises on a slope.",
    method="demo_sign",
    kind="property",
    grid=({"d": 8, "beta": 0.999},),
    covers="numbers",
)
def _climbs(d: int, beta: float) -> Found:
    """Run one worker on a linear function.  Count the messages that are not contractive, and a fall of f."""
    slope = np.linspace(1, 2, d)
    faults = []

    class Misleading(World):
        def grad(self, x: np.ndarray) -> np.ndarray:
            return slope[None]

        def mean(self, v: np.ndarray) -> np.ndarray:
            return v[0]

        def sign(self, v: np.ndarray) -> np.ndarray:
            return np.sign(v)

        def compress(self, v: np.ndarray) -> np.ndarray:
            sent = np.where(np.arange(d) == abs(v).argmax(), v, -TINY_SHARE * v)
            faults.append(((sent - v) ** 2).sum() > (1 - 1 / (2 * d)) * (v**2).sum())
            return sent

    method = get_method("demo_sign")
    world = Misleading()
    s, h = method.state(np.zeros(d), np.zeros((1, d))), method.hypers(gamma=1.0, beta=beta)
    for t in range(STEPS):
        s = method.step(s, world, h, t)
    rise = float(slope @ s.x) / STEPS / slope.sum()
    message = f"f rises by {rise:.2f} gamma ||grad f||_1 a step, with delta = 1/{2 * d}"
    return Found.exact(sum(faults) + (rise <= 0), 0, proves=True, message=message)


CLAIMS = [
    Claim(
        "demo.1",
        "The published rate is O(1/sqrt(T)) + O(1/sqrt(N)).",
        method="demo",
        not_checkable="the measured norm and the condition on beta are not available",
        **DESCRIBED,
        printed="O(1/sqrt(T)) + O(1/sqrt(N))",
    ),
]


_FLOOR = floor_claim(
    "demo.floor",
    "With the sign and unequal workers, an error can stay.",
    "demo_sign",
    {"beta": 0.9},
    PLANE,
    0.18,
    "topk:1",
)


@claim(
    "demo.rate",
    "Our bound for a variant: DeMo with the sign, and a compressor with ||C(v) - v||^2 <= Delta2 for all v. A hard"
    " threshold is such a compressor, and top-k is not. Take gamma = 0.001, beta = 0.999, alpha = 0.2 and no weight"
    f" decay. {_RATE.text}",
    method="demo_sign",
    **OF_A_RATE,
)
def _rate() -> Found:
    """Prove the bound for the step function itself."""
    return _RATE.found()


@claim(
    "demo.floor_bound",
    "The instance of demo.floor keeps a gradient of about 0.6. In that run top-k never leaves out a squared norm above"
    " 0.1, so the variant of demo.rate covers it. Take gamma = 0.002, beta = 0.9 and alpha = 1, as there."
    f" {_AT_THE_FLOOR.text}",
    method="demo_sign",
    **OF_A_RATE,
)
def _at_the_floor() -> Found:
    """Prove the bound with the constants of the instance."""
    return _AT_THE_FLOOR.found()
