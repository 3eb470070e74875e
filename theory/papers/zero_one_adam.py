"""0/1 Adam (arXiv 2202.06009).  In our notation beta1 is beta, beta2 is theta, the paper's kappa is k."""

import math
from fractions import Fraction
from typing import Any

from verify_rates._support.lazy_imports import later
from verify_rates.theory._experiment import BANDWIDTH, Contender, PaperExperiment, Race
from verify_rates.theory.claims import DESCRIBED, UNIT_NONCONVEX, Claim, Optimiser, Paper, claim, product
from verify_rates.theory.protocols._stated_rates import OF_A_RATE, StatedRate
from verify_rates.theory.sources import Erratum, Flaw, Reading, Source

with later():
    import numpy as np
    import sympy as sp

    from verify_rates.problems import get_problem
    from verify_rates.solvers._engine.run import simulate
    from verify_rates.solvers.compressors import get_compressor
    from verify_rates.theory._notation.numbers import number
    from verify_rates.theory._notation.symbols import parse
    from verify_rates.theory.protocols._messages import pieces
    from verify_rates.theory.protocols.evidence import Found, relative, trace


_RATE = StatedRate(
    "zero_one_adam",
    {"gamma": 0.01, "beta": 0.9, "eps": 1, "most": 3},
    UNIT_NONCONVEX | {"compressor": {"delta": 0.9}},
    "mean_{j<k} E||grad f(x_j)||^2",
    constant=770,
    offset=0.01,
    floor=0.031,
)
PAPER = Paper(
    "0/1 Adam: Maximizing Communication Efficiency for Large-scale Training",
    "arXiv 2202.06009",
    rows=("002-4",),
    kind="convergence (constants missing), schedule",
    optimiser=Optimiser(
        "zero_one_adam_scheduled",
        {"beta": 0.9, "warmup": 48, "kappa": 4, "doubling": 3, "H": 16},
        compressor="norm_sign",
        chosen=("warmup", "kappa", "doubling"),
        differs="Ours follows the released code with shorter schedules, and has one scale for all signs of a message; "
        "zero_one_adam is the printed algorithm, which takes any schedules.",
        bounded=_RATE.bounded(
            "zero_one_adam.rate",
            "The bound is for a clipped root with an eps of a third of the clip, a synchronisation and a refresh at "
            "every step, and a compressor that loses much less than signs do.",
        ),
    ),
)
SUMMARY = (
    "0/1 Adam freezes Adam's second moment for most steps. The update is then linear, so the workers can send one bit "
    "for each entry, and can skip some rounds altogether."
)
EXPERIMENT = PaperExperiment(
    headline="0/1 Adam sends less data in fewer rounds than 1-bit Adam and converges as well, so it trains language "
    "models up to twice as fast.",
    needs="little bandwidth and a run that outlasts its schedules",
    races=(
        Race(
            "the small language model",
            {"problem": "language(batch=16)", "budget": 512},
            BANDWIDTH,
            method=Contender("0/1 Adam", "zero_one_adam_scheduled(H=16, warmup=48, kappa=4, theta=0.95, eps=0.001)"),
            baseline=Contender("1-bit Adam", "one_bit_adam(warmup=48, theta=0.95, eps=0.001)"),
            switched_off=Contender(
                "0/1 Adam without its schedules",
                "zero_one_adam_scheduled(H=1, warmup=48, kappa=48, theta=0.95, eps=0.001)",
            ),
            others=(Contender("Adam", "adam(theta=0.95)"),),
            batches=(1, 4, 16),
        ),
    ),
    setting="The schedules are those of the released code, shortened for a run of about 500 steps. Both methods freeze "
    "the second moment after 48 steps. Until then, 1-bit Adam sends whole vectors, while 0/1 Adam doubles the gap "
    "between them after every 4 (the code has 16). Afterwards, the gap between its synchronisations doubles every 144 "
    "steps, up to the code's 16. Since the second moment rests on so few gradients, it has the memory 0.95, and eps is "
    "0.001. The momentum is tuned. Every phase is timed with its own messages.",
    hindsight="We added the schedules after runs on other tasks had shown no gain with a refresh at every step, and a "
    "large gain without any refresh.",
    finding="The effect appears on slow links, also at the best batch. At the given batch, 0/1 Adam needs about as "
    "many steps as 1-bit Adam, but sends far less, and without its schedules the two tie. Most of the saving comes "
    "from the compressed warm-up, because the run ends before the rounds reach their full length.",
    not_drawn="we know its rate only from memory",
)

STEPS = 60
REFRESHES = "k*log(T/k + 1)/log(2)"  # zero_one_adam.2, k the scaler kappa
# A line between the points (2^m - 1, m) lies below log2(x + 1) by at most 1 + log2(log2(e)) - log2(e);
# rounding to whole steps adds 1.
CHORD = 1 + math.log2(math.log2(math.e)) - math.log2(math.e)
ALL_REDUCE = "2*(n-1)/n*d"  # zero_one_adam.4, without scales
SCALE_BITS = 32
VOLUME = "b*u + c + c*s/d"  # zero_one_adam.3: b bits of a number, u refreshes, c synchronisations, s bits of a scale


def refresh_steps(T: int, kappa: int) -> list[int]:
    """T_v below T: the gap doubles after every ``kappa`` refreshes.

    >>> refresh_steps(12, 2)
    [0, 1, 2, 4, 6, 10]
    """
    return _growing(T, lambda j: 2 ** (j // kappa))


def sync_steps(T: int, alpha: int, beta: int) -> list[int]:
    """T_u below T: the gap doubles after every ``alpha`` synchronisations, up to ``2**beta``.

    >>> sync_steps(14, 2, 1)
    [0, 1, 2, 4, 6, 8, 10, 12]
    """
    return _growing(T, lambda j: 2 ** min(j // alpha, beta))


def _growing(T: int, gap: Any) -> list[int]:
    steps: list[int] = []
    t = 0
    while t < T:
        steps.append(t)
        t += gap(len(steps) - 1)
    return steps


def schedule(T: int, sync: list[int], refresh: list[int]) -> dict[str, list[int]]:
    """The hyper-parameters ``sync``, ``refresh`` and ``window`` (constant step size) of a run of T steps.

    >>> schedule(4, [0, 2], [0])
    {'sync': [1, 0, 1, 0], 'refresh': [1, 0, 0, 0], 'window': [1, 1, 2, 1]}
    """
    window, last = [], -1
    for t in range(T):
        window.append(t - last)
        last = t if t in set(sync) else last
    return {
        "sync": [int(t in set(sync)) for t in range(T)],
        "refresh": [int(t in set(refresh)) for t in range(T)],
        "window": window,
    }


@claim(
    "zero_one_adam.adam",
    "Let both schedules act at every step, without compression."
    " With the released momentum, the method is Adam without bias correction and with its squares one step late.",
    method="zero_one_adam",
    grid=product(new=1, problem=("quadratic", "logistic"), seed=0),
    domain={"beta": (0.0, 0.99), "theta": (0.0, 0.999), "gamma": (0.001, 0.05)},
)
@claim(
    "zero_one_adam.adam.printed",
    "With the momentum before its update, as the description prints it, the method is Adam without bias"
    " correction and with its squares one step late.",
    method="zero_one_adam",
    grid=product(new=0, problem="quadratic", seed=0),
    **DESCRIBED,
    expect="fails",
    domain={"beta": (0.0, 0.99)},
    printed="m_i' = beta1*m_i + (1-beta1)*g_i; x_i' = x_i - gamma_t*m_i/(sqrt(v)+eps); u_i' = u_i + gamma_t*m_i",
    erratum=Erratum(Flaw.MISPRINT, "Step with the updated momentum, as the released code does.", "zero_one_adam.adam"),
)
def adam(new: int, problem: str, seed: int, beta: float = 0.8, theta: float = 0.9, gamma: float = 0.05) -> Found:
    """Run both schedules at every step without compression.
    Compare with Adam without bias correction and with late squares.
    """
    hyper = {"gamma": gamma, "beta": beta, "theta": theta, "eps": 0.1}
    _, ours, _ = trace(
        "zero_one_adam", problem, {**hyper, "new": new}, STEPS, compressor="identity", seed=seed, sigma2=0.1
    )
    _, adam, _ = trace("adam", problem, {**hyper, "corrected": 0, "late": 1}, STEPS, seed=seed, sigma2=0.1)
    return Found.identity(relative([s.a - r.x for s, r in zip(ours, adam, strict=True)], [r.x for r in adam]))


@claim(
    "zero_one_adam.adam.repaired",
    "If the printed method synchronises at every step, no gradient ever enters the model.",
    method="zero_one_adam",
    kind="property",
    grid=({"steps": 1}, {"steps": 50}),
    domain={"steps": (1, 300)},
)
def never_moves(steps: int) -> Found:
    """Run the printed method.  Each synchronisation replaces the momentum by the average of the old ones."""
    _, states, gradients = trace(
        "zero_one_adam", "quadratic", {"gamma": 0.05, "beta": 0.8, "new": 0}, steps, compressor="identity"
    )
    moved = max(float(np.abs(s.a).max()) for s in states)
    steepest = max(float(np.abs(g).max()) for (g,) in gradients)
    return Found.exact(
        moved, 0.0, "<=", proves=True, message=f"moved by {moved:g} with gradient entries up to {steepest:.3g}"
    )


@claim(
    "zero_one_adam.linearity",
    "With frozen squares and exact exchange a synchronisation is the average of the local trajectories.",
    method="zero_one_adam",
    grid=product(H=(2, 5), new=(0, 1), seed=0),
    domain={"H": (2, 20), "beta": (0.0, 0.99)},
)
def linearity(H: int, new: int, seed: int, beta: float = 0.8) -> Found:
    """With frozen squares and exact exchange a synchronisation is the average of the local trajectories."""
    plan = schedule(STEPS, list(range(H - 1, STEPS, H)), [0])
    hyper: dict[str, Any] = {"gamma": 0.05, "beta": beta, "theta": 0.9, "new": new, **plan}
    _, states, gradients = trace(
        "zero_one_adam", "logistic", hyper, STEPS, compressor="identity", seed=seed, sigma2=0.1
    )
    off = []
    for t, (g,) in enumerate(gradients):
        s = states[t]
        used = beta * s.m + (1 - beta) * g if new else s.m
        local = s.x - 0.05 * used / (np.sqrt(s.v) + 0.1)
        if plan["sync"][t] and t > H:  # the squares are refreshed at step 0, within the first window
            off.append(states[t + 1].a - local.mean(axis=0))
    return Found.identity(relative(off, [s.a for s in states]))


@claim(
    "zero_one_adam.2",
    "If the gap doubles after every k refreshes, there are about k*log2(T/k+1) refreshes below T. "
    "The error is at most 0.0861*k + 1.",
    kind="property",
    grid=product(kappa=(1, 4, 16), T=100_000),
    domain={"kappa": (1, 64), "T": (1, 100000)},
)
def refreshes(kappa: int, T: int) -> Found:
    """The largest distance of the number of refreshes below any T' <= T from the formula."""
    symbols = {s.name: s for s in parse(REFRESHES).free_symbols}
    formula = sp.lambdify((symbols["k"], symbols["T"]), parse(REFRESHES), "numpy")
    steps = np.arange(1, T + 1)
    counted = np.searchsorted(np.array(refresh_steps(T, kappa)), steps)
    off = float(np.max(np.abs(counted - formula(kappa, steps))))
    return Found.exact(
        off, kappa * CHORD + 1, proves=True, message=f"largest distance {off:.3g}; {counted[-1]} refreshes below {T}"
    )


@claim(
    "zero_one_adam.2.example",
    "There are 201 refreshes below T = 10^5 at k = 16.",
    kind="table",
    grid=({"kappa": 16, "T": 100_000, "said": 201},),
    covers="numbers",
)
def refresh_count(kappa: int, T: int, said: int) -> Found:
    """Count the refreshes of the schedule."""
    count = float(len(refresh_steps(T, kappa)))
    return Found.exact(count, said, "==", proves=True)


@claim(
    "zero_one_adam.3",
    "With u refreshes and c synchronisations, a parameter costs 32*u + c + 32*c/d bits. "
    "The last term is for the scales.",
    method="zero_one_adam",
    kind="table",
    grid=product(T=(10, 100), kappa=4, alpha=3, beta=(0, 2), d=10),
    domain={"T": (1, 200), "kappa": (1, 16), "alpha": (1, 16), "beta": (0, 4), "d": (2, 30)},
)
def volume(T: int, kappa: int, alpha: int, beta: int, d: int) -> Found:
    """Count the bits per parameter.  The engine counts the one-bit messages.
    Each step that changes the squares sends a full vector.
    """
    sync, refresh = sync_steps(T, alpha, beta), refresh_steps(T, kappa)
    hyper: dict[str, Any] = {"gamma": 0.01, "beta": 0.9, **schedule(T, sync, refresh)}
    run = simulate(
        "zero_one_adam",
        get_problem("quadratic", n=2, d=d),
        hyper,
        steps=T,
        compressor="norm_sign",
        engine="numpy",
        every=1,
        keep_states=True,
    )
    assert run.states is not None  # the run was asked to keep its states
    refreshed = int(np.diff(run.states["v"][0], axis=0).reshape(T, -1).any(axis=1).sum())
    sent = (float(run.bits[0, -1]) + 32 * d * refreshed) / d
    said = number(VOLUME, {"b": 32, "u": len(refresh), "c": len(sync), "s": SCALE_BITS, "d": d})
    return Found.exact(sent, said, "==", proves=True, message=f"{sent:.6g} bits a parameter in {T} steps")


@claim(
    "zero_one_adam.4",
    "A one-bit all-reduce by all-to-all and all-gather sends 2*(n-1)/n*d bits per worker on average, "
    "not counting the scales.",
    kind="table",
    grid=product(n=(2, 3, 8), d=(8, 100)),
    source=Source("the released code", read=Reading.CODE),
    domain={"n": (1, 32), "d": (1, 1000)},
    printed="2*(n-1)/n*d bits + 2 scales per shard",
)
def one_bit_all_reduce(n: int, d: int) -> Found:
    """Count the bits of an all-to-all of pieces and an all-gather of sums.  Take the mean over the workers."""
    parts, sent = pieces(d, n), [0] * n
    for i in range(n):
        for j in range(n):
            if i != j:
                sent[i] += len(parts[j])  # worker i sends its signs of piece j to j
                sent[j] += len(parts[j])  # j sends the signs of the sum of its piece to i
    value = float(Fraction(sum(sent), n))
    return Found.exact(value, number(ALL_REDUCE, {"n": n, "d": d}), "==", proves=True)


@claim(
    "zero_one_adam.scale",
    "The released scale ||p||_2/sqrt(d) makes the one-bit message a contraction.",
    kind="property",
    grid=product(d=(2, 4, 5)),
    source="a reading of the released code",
    expect="fails",
    domain={"d": (1, 100)},
)
def released_scale(d: int) -> Found:
    """The released one-bit message loses ``2*(1 - 1/sqrt(d))`` of a spike's energy.
    A contraction may lose at most 1.
    """
    spike = np.eye(d)[:1]
    lost = float(np.sum((get_compressor("norm_sign")(spike) - spike) ** 2))
    return Found.exact(lost, 1.0, proves=True, message=f"a spike in dimension {d} loses {lost:.4g} of its energy")


CLAIMS = [
    Claim(
        "zero_one_adam.1",
        "The dominant term of the rate is O(sigma/sqrt(n*T)), a linear speed-up.",
        method="zero_one_adam",
        not_checkable="it gives one term of a bound; the other terms and the step size are not available",
        source=Source("the paper", read=Reading.MEMORY),
    ),
]


@claim(
    "zero_one_adam.rate",
    "Our bound for a variant: the workers synchronise at every step, and the root is clipped at 3, which"
    " is our addition. A step uses the momentum after its update, as in the released code (new = 1); with the printed"
    " order, this variant never moves. Both compressors must lose much less than signs do. Take gamma = 0.01,"
    " beta = 0.9 and eps = 1."
    f" {_RATE.text}",
    method="zero_one_adam",
    **OF_A_RATE,
)
def _rate() -> Found:
    """Prove the bound for the step function itself."""
    return _RATE.found()
