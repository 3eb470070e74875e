"""SalientGrads (arXiv 2304.07488); the statements are our own.  s is the sparsity."""

import itertools
from fractions import Fraction
from typing import Any

from verify_rates._support.lazy_imports import later
from verify_rates.theory._experiment import (
    Contender,
    PaperExperiment,
    Race,
    Varied,
)
from verify_rates.theory.claims import UNIT_NONCONVEX, Bounded, Optimiser, Paper, claim, product
from verify_rates.theory.protocols._floors import floor_claim
from verify_rates.theory.protocols._stated_rates import OF_A_RATE, StatedRate

with later():
    import numpy as np

    from verify_rates.problems import get_problem
    from verify_rates.solvers._engine.run import simulate
    from verify_rates.solvers.compressors import get_compressor
    from verify_rates.theory.protocols._messages import RankClocks
    from verify_rates.theory.protocols.evidence import Found, each_case, relative


_RATE = StatedRate(
    "local_sgd",
    {"gamma": 0.01, "H": 5},
    UNIT_NONCONVEX,
    "mean_{j<k} E||grad f(x_j) on the mask||^2",
    constant=30,
    floor=0.0027,
)
_AT_THE_FLOOR = StatedRate(
    "local_sgd",
    {"gamma": 0.002, "H": 2},
    {"functions": "smooth", "n": 3, "zeta2_sup": 8},
    "mean_{j<k} ||grad f(x_j) on the mask||^2",
    constant=540,
    offset=0.0001,
    floor=1e-5,
)
PAPER = Paper(
    "SalientGrads, later SSFL",
    "arXiv 2304.07488",
    rows=("002-20",),
    kind="schedule, cost model (no theorem known)",
    optimiser=Optimiser(
        "salientgrads",
        {"H": 5},
        compressor="topk:50%",
        chosen=("H",),
        differs="The paper draws a tenth of the clients for each round, and in ours all take part.",
        bounded=Bounded(
            theorem="local_sgd.nonconvex",
            variant="The bound is that of local SGD on the pruned model: it measures the gradient on the mask, and "
            "F0 is taken after pruning.",
        ),
    ),
)
SUMMARY = (
    "SalientGrads chooses the important weights once, before training, from the saliencies of all clients. Federated "
    "averaging then trains and sends only these weights."
)
EXPERIMENT = PaperExperiment(
    headline=(
        "A sparse network that is chosen once from the clients' saliencies trains about as well as the dense one, "
        "with a fraction of the traffic."
    ),
    needs="a network with spare weights, and a narrow link",
    races=(
        Race(
            "the small language model",
            {"problem": "language(batch=32, shards=passages)", "bandwidth": "100Mbit/s"},
            Varied("share", ("75%", "50%", "35%", "20%"), at="50%", label="density of the mask"),
            method=Contender("SalientGrads", "salientgrads(H=5, compressor=topk:{share})"),
            baseline=Contender("FedAvg", "local_sgd(H=5)"),
            switched_off=Contender("A random mask", "salientgrads(H=5, compressor=randk:{share})"),
            batches=(1, 4, 16),
        ),
    ),
    setting=(
        "Four clients hold different passages of the text, and all methods race to a held-out loss. The share of 50 % "
        "is that of the authors' code, whose networks have millions of weights where ours has 4,352. A random mask of "
        "the same size shows what the saliencies add."
    ),
    hindsight=(
        "We chose a network and its held-out loss after runs on linear models, where the masked model could not reach "
        "the dense minimiser. We added the shares of 75 % and 35 % to the figure, in place of 10 %, after both masks "
        "had missed the target by far at that share."
    ),
    finding="The effect appears in part. With half of the weights, a round costs half as much and the run needs about "
    "40 % more rounds. That leaves a small lead, which the seeds do not decide, at the given batch or at the best one. "
    "A random mask does about as well. With a fifth of the weights, both masks stay above the target loss even after "
    "16 times the budget, probably because this network has few weights to spare.",
)


STEPS = 40
BIAS = 2  # salientgrads.2: the factor of mu under the squared gradient
SET_UP, PER_ROUND = 33, 64  # salientgrads.4: bits an entry
NUMBER_BITS = 32
CLIENT, SERVER = 0, 1
CONSTANT_RTOL = 1e-9  # L and mu of a few samples are rounded outwards by less than this
ANY_ROUNDS = {"most": (1, 100), "s": (0.0, 1.0)}
TABLE_ATOL = 0.0005 + 1e-12  # printed to three digits


def instance(seed: int, n: int = 3, m: int = 8, d: int = 6) -> tuple[np.ndarray, np.ndarray, np.ndarray]:
    """Samples, targets and a start without zeros."""
    rng = np.random.default_rng([seed, d])
    return rng.normal(size=(n * m, d)), rng.normal(size=n * m), rng.normal(size=d)


def masked_run(A: np.ndarray, y: np.ndarray, x0: np.ndarray, k: int, H: int) -> tuple[Any, np.ndarray, np.ndarray]:
    """``(problem, mask, models of the workers at every step)`` of a masked run on ridge regression."""
    problem = get_problem("ridge", data=(A, y), n=3, lam=0.1)
    options: dict[str, Any] = {
        "steps": STEPS,
        "every": 1,
        "keep_states": True,
        "engine": "numpy",
        "measures": (),
        "x0": x0,
    }
    history = simulate("salientgrads", problem, {"gamma": 0.05, "H": H}, compressor=f"topk(k={k})", **options)
    assert history.states is not None  # the run was asked to keep its states
    return problem, history.final["k"][0] != 0, history.states["x"][0]


@claim(
    "salientgrads.1",
    "With a fixed mask the method is FedAvg on the kept coordinates, with L and mu within those of f.",
    method="salientgrads",
    grid=product(seed=(0, 1), k=(1, 3, 6), H=(1, 4)),
    domain={"k": (1, 6), "H": (1, 20)},
)
def restriction(seed: int, k: int, H: int) -> Found:
    """The masked run is FedAvg on the kept columns; its curvature lies within that of f."""
    A, y, x0 = instance(seed)
    problem, mask, masked = masked_run(A, y, x0, k, H)
    reduced = get_problem("ridge", data=(A[:, mask], y), n=3, lam=0.1)
    options: dict[str, Any] = {"steps": STEPS, "every": 1, "keep_states": True, "engine": "numpy", "measures": ()}
    states = simulate("local_sgd", reduced, {"gamma": 0.05, "H": H}, x0=x0[mask], **options).states
    assert states is not None  # the run was asked to keep its states
    own = states["x"][0]
    widened = reduced.constants.L > problem.constants.L * (
        1 + CONSTANT_RTOL
    ) or reduced.constants.mu < problem.constants.mu * (1 - CONSTANT_RTOL)
    off = [masked[1:, :, mask] - own[1:], masked[1:, :, ~mask]]
    return Found.identity(relative(off, [own]) + float(widened), f"{int(mask.sum())} of {len(mask)} columns kept")


@claim(
    "salientgrads.2",
    "If f is mu-strongly convex, the mask costs at most ||grad f(w) off the mask||^2/(2*mu) at its minimiser w.",
    grid=product(seed=(0, 1), d=(2, 4, 6)),
    kind="bound",
    domain={"d": (1, 7)},
)
def bias(seed: int, d: int) -> Found:
    """Find the largest gap/bound over all masks on random quadratics.  The identity matrix reaches the bound."""
    rng = np.random.default_rng([seed, d])
    worst = 0.0
    for H in (*(M @ M.T + 0.1 * np.eye(d) for M in rng.normal(size=(20, d, d))), np.eye(d)):
        best, mu = rng.normal(size=d), float(np.linalg.eigvalsh(H)[0])
        for kept in itertools.product((False, True), repeat=d):
            on, off = np.array(kept), ~np.array(kept)
            w = np.zeros(d)
            w[on] = np.linalg.solve(H[np.ix_(on, on)], (H @ best)[on])
            g = H @ (w - best)
            if off.any():
                worst = max(worst, float((w - best) @ g) / 2 / (float(g[off] @ g[off]) / (BIAS * mu)))
    return Found.exact(worst, 1 + CONSTANT_RTOL, message=f"largest gap/bound {worst:.6g}")


@claim(
    "salientgrads.3",
    "A round costs 32*(1-s)*d bits each way without indices. With indices it costs (32+ceil(log2 d))*(1-s)*d.",
    method="salientgrads",
    grid=product(seed=(0, 1), k=(1, 3, 6)),
    domain={"k": (1, 6)},
)
def bits(seed: int, k: int) -> Found:
    """Check that only the kept entries move.  Each costs 32 bits.  With indices the cost equals that of top-k."""
    A, y, x0 = instance(seed)
    _, mask, models = masked_run(A, y, x0, k, 2)
    d, moved = len(mask), int((np.abs(models[1:]).max(axis=(0, 1)) > 0).sum())
    index = next(b for b in itertools.count() if 2**b >= d)
    share = Fraction(k, d)  # 1 - sparsity
    wrong = [moved * NUMBER_BITS != 32 * share * d, get_compressor(f"topk(k={k})").bits(d) != (32 + index) * share * d]
    return Found.among(wrong)


@claim(
    "salientgrads.4",
    "Bits are saved after R > 33/(64*s) participations.",
    kind="property",
    grid=({"most": 1, "s": 0.9},),
    domain=ANY_ROUNDS,
    expect="fails",
    when=("s > 0",),
)
@claim(
    "salientgrads.4.repaired",
    "The scores need the dense start w0. So bits are saved iff R > (33 + 32*s)/(64*s).",
    kind="iff",
    grid=({"most": 40, "repaired": True}, {"most": 40, "repaired": True, "s": 0.9}),
    when=("s > 0",),
    domain=ANY_ROUNDS,
)
def break_even(most: int, repaired: bool = False, **letters: float) -> Found:
    """Play up to ``most`` participations of one client, masked and dense.
    Compare the bits with the stated number of rounds.
    """
    wrong, first = [], ""
    for (s,) in each_case(letters, s=[Fraction(j, 20) for j in range(1, 21)]):
        masked, dense = RankClocks(2, 0, 0), RankClocks(2, 0, 0)
        for message in (
            (SERVER, CLIENT, NUMBER_BITS),
            (CLIENT, SERVER, NUMBER_BITS),
            (SERVER, CLIENT, 1),
        ):  # w0, scores, mask
            masked.together([message])
        for R in range(1, most + 1):
            for net, bits in ((masked, NUMBER_BITS * (1 - s)), (dense, NUMBER_BITS)):
                has_model = net is masked and R == 1
                net.together([(SERVER, CLIENT, 0 if has_model else bits), (CLIENT, SERVER, bits)])
            needed = Fraction(SET_UP + repaired * NUMBER_BITS * s) / (PER_ROUND * s)
            wrong.append((sum(masked.words) < sum(dense.words)) != (needed < R))
            told = (
                f"at R = {R} an entry costs {float(sum(masked.words)):g} bits with the mask and "
                f"{sum(dense.words)} without"
            )
            first = first or wrong[-1] * told
    return Found.exact(sum(wrong), 0, proves=True, message=first or f"all {len(wrong)} cases agree")


@claim(
    "salientgrads.5",
    "The line through the two measured latencies, 1.91 s at s = 0 and 0.82 s at s = 0.9, is 0.699 s + 1.211 s*(1-s).",
    kind="table",
    grid=({"name": "a", "said": 0.699}, {"name": "b", "said": 1.211}),
    covers="numbers",
)
def latency_fit(name: str, said: float) -> Found:
    """The line through (s = 0, 1.91 s) and (s = 0.9, 0.82 s), and the ratio of the two."""
    dense, sparse = Fraction("1.91"), Fraction("0.82")
    b = (dense - sparse) / Fraction("0.9")
    value = float({"a": dense - b, "b": b}[name])
    return Found.exact(abs(value - said), TABLE_ATOL, proves=True, message=f"{name} = {value:.6g} s")


_FLOOR = floor_claim(
    "salientgrads.floor",
    "The method minimises over its mask.",
    "salientgrads",
    {"H": 2},
    ((3, 1), (0, 4), (0, -2)),
    0.99,
    "topk:1",
)


@claim(
    "salientgrads.rate",
    "Our bound, for the gradient on the mask and given that mask. Here x_j is the mean model after j rounds, x_0 is the"
    f" pruned start, and F0 = f(x_0) - inf f is taken after pruning. Take gamma = 0.01 and H = 5. {_RATE.text}",
    method="salientgrads",
    **OF_A_RATE,
)
def _rate() -> Found:
    """The method is local SGD on the kept entries, and keeping fewer entries raises none of the constants.
    Prove the bound for local SGD.
    """
    return _RATE.found()


@claim(
    "salientgrads.floor_bound",
    "The instance of salientgrads.floor keeps a gradient of 1, all of it off the mask. On the mask, the argument of"
    " salientgrads.rate applies, with its x_j and its F0 after pruning. Take gamma = 0.002 and H = 2, as in the"
    f" instance. {_AT_THE_FLOOR.text}",
    method="salientgrads",
    **OF_A_RATE,
)
def _at_the_floor() -> Found:
    """Prove the bound with the constants of the instance."""
    return _AT_THE_FLOOR.found()
