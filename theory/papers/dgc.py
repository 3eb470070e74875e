"""Deep gradient compression (arXiv 1712.01887).  In our notation the momentum m is beta, eta is gamma, D0 is F0,
T is N, N is n.
"""

import itertools
from dataclasses import replace
from fractions import Fraction

from verify_rates._support.lazy_imports import later
from verify_rates.theory._experiment import (
    BANDWIDTH,
    Contender,
    PaperExperiment,
    Race,
)
from verify_rates.theory.claims import UNIT_NONCONVEX, Optimiser, Paper, claim, product
from verify_rates.theory.protocols._floors import PLANE, floor_claim
from verify_rates.theory.protocols._stated_rates import OF_A_RATE, StatedRate

with later():
    import numpy as np
    import sympy as sp

    from verify_rates.problems import get_problem
    from verify_rates.solvers.compressors import get_compressor
    from verify_rates.theory._notation.numbers import number
    from verify_rates.theory.protocols import evidence
    from verify_rates.theory.protocols._messages import ring_share
    from verify_rates.theory.protocols.evidence import Found, relative, trace


_RATE = StatedRate(
    "dgc_residual",
    {"gamma": 1e-6, "beta": 0.9},
    UNIT_NONCONVEX | {"compressor": {"delta": 0.001}},
    "mean_{j<k} E||grad f(x_j)||^2",
    constant=1.12e6,
    offset=4,
    floor=2.35,
)
_OF_THE_PLANE = {"functions": "smooth", "n": 3, "zeta2_sup": 8, "compressor": {"delta": 0.5}}
_AT_THE_FLOOR = StatedRate(
    "dgc_residual",
    {"gamma": 0.002, "beta": 0.9},
    _OF_THE_PLANE,
    "mean_{j<k} ||grad f(x_j)||^2",
    constant=560,
    floor=16.5,
)
_AT_HALF = StatedRate(
    "dgc_residual",
    {"gamma": 0.002, "beta": 0.5},
    _OF_THE_PLANE,
    "mean_{j<k} ||grad f(x_j)||^2",
    constant=760,
    floor=1.02,
)
PAPER = Paper(
    "Deep Gradient Compression (DGC)",
    "arXiv 1712.01887",
    rows=("000-14",),
    kind="convergence (compression; no theorem in the paper), cost model",
    optimiser=Optimiser(
        "dgc",
        {"beta": 0.9},
        compressor="topk:0.1%",
        differs="Ours selects exactly, and has neither a warm-up of the sparsity nor local clipping.",
        bounded=_RATE.bounded(
            "dgc.rate",
            "The bound is for dgc_residual, which takes the steps of dgc if the compressor sends its entries "
            "unchanged, as top-k does.",
        ),
    ),
)
SUMMARY = (
    "Deep gradient compression sends only the largest entries of a worker's accumulated momentum. The other entries "
    "keep accumulating until they are large enough."
)
EXPERIMENT = PaperExperiment(
    headline=(
        "With momentum correction, workers can drop 99.9 % of the gradient's entries without a loss of accuracy, "
        "which makes training fast on a link of 1 Gbit/s."
    ),
    needs="a wide model, a long run and a narrow link",
    races=(
        Race(
            "the small language model",
            {"problem": "language(batch=32)", "budget": 1024},
            replace(BANDWIDTH, at="1Gbit/s"),
            method=Contender("DGC", "dgc(beta=0.9, compressor=topk:0.1%)"),
            baseline=Contender("SGD with momentum", "sgd_momentum(beta=0.9)"),
            switched_off=Contender("Gradient dropping", "gradient_dropping(beta=0.9, compressor=topk:0.1%)"),
            batches=(1, 4, 16),
        ),
    ),
    setting=(
        "The model has 4,352 weights, so the paper's share of 0.1 % is rounded up to 5 entries a message. A worker "
        "then sends a weight about once in 900 steps on average, so we give the baseline a budget of 1,024 steps. The "
        "paper's runs are far longer, and they begin with denser messages, which ours do not. Gradient dropping sends "
        "as many entries and has the same momentum, but it has neither momentum correction nor masking."
    ),
    hindsight="We chose this model after runs on one with 128 weights, where a single entry is already 0.8 %.",
    finding=(
        "DGC is slower on the widest link and faster on all others, but a larger batch for the baseline takes away "
        "most of its gain. The compression is not free here: DGC needs more than twice the steps to reach the same "
        "loss, probably because the run is short beside the time that an entry waits. Momentum correction and masking "
        "save about a fifth of the steps of gradient dropping."
    ),
)


STEPS = 80
BOUND = "2*F0/(gamma*N) + L*gamma*G2 + 4*(1-delta)*L**2*gamma**2*G2/delta**2"  # dgc.5
LAST_AGE = 0  # dgc.4: exponents run to T - 1 - t
VALUE_BITS = 32  # dgc.6
CROSSOVER = Fraction(64, 48)  # dgc.7: both collectives receive the same at this N*rho


@claim(
    "dgc.1",
    "Top-k is contractive with delta = k/d; for k < d equality holds exactly when all entries are equal in size.",
    kind="property",
    grid=product(d=(2, 3, 4, 5), size=2),
    domain={"d": (2, 5), "size": (1, 3)},
)
def top_k(d: int, size: int) -> Found:
    """Try all whole vectors with entries up to ``size``."""
    wrong = []
    for v in itertools.product(range(-size, size + 1), repeat=d):
        squares = sorted(x * x for x in v)
        for k in range(1, d):
            lost, said = sum(squares[: d - k]) * d, (d - k) * sum(squares)
            wrong.append(lost > said or (lost == said) != (squares[0] == squares[-1]))
    return Found.among(wrong, proves=True)


def _heavy_ball_gap(method: str, problem: str, compressor: str, beta: float, seed: int, gamma: float = 0.05) -> float:
    """How far ``x - gamma*mean v`` is from heavy ball with the same gradients, relative to the iterates."""
    _, states, gradients = trace(
        method, problem, {"gamma": gamma, "beta": beta}, STEPS, compressor=compressor, seed=seed, sigma2=0.5
    )
    virtual = [s.x - gamma * s.v.mean(axis=0) for s in states]
    U, off = np.zeros_like(virtual[0]), []
    for t, (g,) in enumerate(gradients):
        U = beta * U + g.mean(axis=0)
        off.append(virtual[t + 1] - virtual[t] + gamma * U)
    return relative(off, virtual)


@claim(
    "dgc.2",
    "Without masking, xtil = x - gamma*mean v is dense heavy ball, whatever is sent: "
    "U = beta*U + gbar, and xtil moves by -gamma*U.",
    method="dgc_unmasked",
    grid=(
        *product(
            problem="quadratic",
            compressor=("topk(k=2)", "scaled_sign", "sampled_topk(k=3, share=0.3)"),
            beta=(0.0, 0.9),
            seed=0,
        ),
        *product(problem="logistic", compressor="topk(k=2)", beta=0.9, seed=1),
    ),
    domain={"beta": (0.0, 0.99), "gamma": (0.001, 0.1)},
)
def virtual_sequence(problem: str, compressor: str, beta: float, seed: int, gamma: float = 0.05) -> Found:
    """Without masking the virtual sequence is dense heavy ball."""
    return Found.identity(_heavy_ball_gap("dgc_unmasked", problem, compressor, beta, seed, gamma))


@claim(
    "dgc.3",
    "With masking the virtual sequence is not dense heavy ball."
    " On our quadratic, with momentum 0.8 or more, a step deviates by more than a hundredth of the iterates.",
    method="dgc",
    kind="property",
    grid=product(problem="quadratic", compressor="topk(k=2)", beta=0.9, seed=(0, 1)),
    domain={"beta": (0.0, 0.99)},
    when=("beta >= 0.8",),
)
def masking(problem: str, compressor: str, beta: float, seed: int) -> Found:
    """Measure how far the virtual sequence of a masked run is from heavy ball."""
    off = _heavy_ball_gap("dgc", problem, compressor, beta, seed)
    return Found.exact(off, 0.01, ">=", message=f"largest deviation of a step {off:.3g} of the iterates")


@claim(
    "dgc.4",
    "Take the gradient at position t in a block of T steps. "
    "With momentum correction, its coefficient is the sum of beta^i over i < T-t. Without it, the coefficient is 1.",
    grid=product(T=(1, 2, 5, 12), corrected=(True, False)),
    domain={"T": (1, 14)},
)
def block_coefficients(T: int, corrected: bool) -> Found:
    """Coefficients of the gradients in a block accumulated over T steps, by running the recursion on symbols."""
    beta, g = sp.Symbol("beta"), sp.symbols(f"g0:{T}")
    u = v = sp.Integer(0)
    for gradient in g:
        u = beta * u + gradient
        v = v + (u if corrected else gradient)
    said = [sum(beta**i for i in range(T - t + LAST_AGE)) if corrected else sp.Integer(1) for t in range(T)]
    wrong = sum(sp.expand(sp.expand(v).coeff(gradient) - s) != 0 for gradient, s in zip(g, said, strict=True))
    return Found.count(int(wrong), T, proves=True)


@claim(
    "dgc.5",
    "Without momentum and masking, and with squared gradients up to G2, the mean squared gradient norm is at"
    " most 2*F0/(gamma*N) + L*gamma*G2 + 4*(1-delta)*L^2*gamma^2*G2/delta^2.",
    method="dgc_unmasked",
    grid=product(
        problem=("quadratic", "logistic", "nonconvex_logistic"), compressor=("topk(k=1)", "topk(k=6)"), c=(0.1, 1)
    ),
    kind="bound",
    domain={"c": (0.001, 2.0), "N": (1, 80)},
)
def ef_bound(problem: str, compressor: str, c: float, N: int = STEPS) -> Found:
    """Run without momentum, masking or noise.  G2 is the largest squared gradient norm of the run."""
    L = get_problem(**evidence.PROBLEMS[problem]).constants.L
    made, states, gradients = trace("dgc_unmasked", problem, {"gamma": c / L, "beta": 0.0}, N, compressor=compressor)
    G2 = max(float(np.max(np.sum(g**2, axis=1))) for (g,) in gradients)
    found = float(np.mean([np.sum(g.mean(axis=0) ** 2) for (g,) in gradients]))
    delta = get_compressor(compressor).constants(made.d)["delta"]
    F0 = made.value(states[0].x) - made.constants.f_star[0]
    bound = number(BOUND, {"F0": F0, "gamma": c / L, "N": N, "L": L, "G2": G2, "delta": delta})
    return Found.exact(found, bound, message=f"measured/bound = {found / bound:.3g}")


@claim(
    "dgc.6",
    "Values of 32 bits compress by 32/(48*rho) with run lengths of 16 bits, and by 1/(2*rho) with indices of 32 bits."
    " At rho = 0.001 these factors are 666.7 and 500.",
    kind="table",
    grid=({"rho": "1/1000", "bits": 16, "said": "2000/3"}, {"rho": "1/1000", "bits": 32, "said": "500"}),
    covers="numbers",
)
def ratio(rho: str, bits: int, said: str) -> Found:
    """Encode a vector of 10^5 entries, and compare its size with the message's."""
    vector = np.zeros(10**5, np.float32)
    vector[:: int(1 / Fraction(rho))] = 1
    dense_bits, sent_bits = VALUE_BITS * vector.size, 8 * len(_encoded(vector, bits))
    return Found.exact(Fraction(dense_bits, sent_bits), Fraction(said), "==", proves=True)


def _encoded(vector: np.ndarray, bits: int) -> bytes:
    """Each entry that is not zero, after the number of zeros before it.

    A run that is too long for its field is cut by sending a zero.
    """
    longest, message, last = 2**bits - 1, bytearray(), -1
    for place in map(int, np.flatnonzero(vector)):
        for sent in (*range(last + 1 + longest, place, longest + 1), place):
            message += (sent - last - 1).to_bytes(bits // 8) + vector[sent].tobytes()
            last = sent
    return bytes(message)


def _decoded(message: bytes, bits: int, d: int) -> np.ndarray:
    records = np.frombuffer(message, [("zeros", f">u{bits // 8}"), ("value", np.float32)])
    vector = np.zeros(d, np.float32)
    vector[np.cumsum(records["zeros"].astype(int) + 1) - 1] = records["value"]
    return vector


@claim(
    "dgc.6.encoded",
    "Values of 32 bits with run lengths of b bits compress by 32/((32+b)*rho), if every run of zeros is below 2^b.",
    grid=(*product(zeros=(0, 999), kept=5, bits=(16, 32)), *product(zeros=65535, kept=2, bits=16)),
    when=("zeros < 2**bits",),
    domain={"zeros": (0, 200_000), "kept": (1, 8), "bits": [8, 16, 32]},
)
@claim(
    "dgc.6.long",
    "Values of 32 bits with run lengths of 16 bits compress by 32/(48*rho), however small rho is.",
    grid=product(zeros=65536, kept=2, bits=16),
    expect="fails",
    domain={"zeros": (0, 200_000), "kept": (1, 8)},
)
def _encoded_ratio(zeros: int, kept: int, bits: int) -> Found:
    """Encode a vector whose kept entries each follow so many zeros.  Decode it again, and compare the sizes."""
    vector = np.zeros((zeros + 1) * kept, np.float32)
    vector[zeros :: zeros + 1] = np.arange(1, kept + 1)
    message = _encoded(vector, bits)
    if not np.array_equal(_decoded(message, bits, vector.size), vector):
        return Found.count(1, 1)
    rho = Fraction(kept, vector.size)
    claimed = VALUE_BITS / ((VALUE_BITS + bits) * rho)
    sizes = f"{vector.nbytes} bytes become {len(message)}"
    return Found.exact(Fraction(vector.nbytes, len(message)), claimed, "==", proves=True, message=sizes)


@claim(
    "dgc.7",
    "For n >= 2 workers the sparse all-gather beats the ring all-reduce iff n*48*rho < 64; "
    "that is n < 1333.3 at rho = 0.001.",
    kind="property",
    grid=(*product(rho="1/100", n=(2, 133, 134)), *product(rho="1/16", n=(2, 8, 21, 22, 40))),
    domain={"rho": ["1/100", "1/16", "1/3", "1"], "n": (1, 150)},
    when=("n >= 2",),
)
def crossover(rho: str, n: int) -> Found:
    """Count the bits of both collectives, and compare with the stated condition."""
    fewer = ring_share("ring_all_gather", n) * n * Fraction(rho) * 48 < ring_share("ring", n) * 32
    return Found.count(int(fewer != (n * Fraction(rho) < CROSSOVER)), 1, proves=True)


_FLOORS = [
    floor_claim(
        name, "Momentum masking can leave an error with unequal workers.", "dgc", {"beta": beta}, PLANE, least, "topk:1"
    )
    for name, beta, least in (("dgc.floor", 0.9, 0.12), ("dgc.floor.half", 0.5, 0.04))
]


@claim(
    "dgc.rate",
    "Our bound for DGC with momentum masking, and without Nesterov's step. It is proved for dgc_residual, which takes "
    "the steps of dgc if the compressor sends its entries unchanged. Take gamma = 1e-6, beta = 0.9 and top-k with "
    "0.1% of the entries."
    f" {_RATE.text}",
    method="dgc_residual",
    **OF_A_RATE,
)
def _rate() -> Found:
    """Prove the bound for the step function itself."""
    return _RATE.found()


@claim(
    "dgc.floor.bound",
    "The instance of dgc.floor keeps a squared gradient of about 0.13. Take gamma = 0.002 and beta = 0.9, as "
    "there; top-1 in the plane has delta = 0.5."
    f" {_AT_THE_FLOOR.text}",
    method="dgc_residual",
    **OF_A_RATE,
)
def _at_the_floor() -> Found:
    """Prove the bound with the constants of the instance."""
    return _AT_THE_FLOOR.found()


@claim(
    "dgc.floor.half.bound",
    "The instance of dgc.floor.half keeps a squared gradient of about 0.05. Take gamma = 0.002 and beta = 0.5, "
    "as there; top-1 in the plane has delta = 0.5."
    f" {_AT_HALF.text}",
    method="dgc_residual",
    **OF_A_RATE,
)
def _at_half() -> Found:
    """Prove the bound with the constants of the instance."""
    return _AT_HALF.found()
