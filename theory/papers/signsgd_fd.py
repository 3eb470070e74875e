"""SignSGD with federated defence (arXiv 2402.01340).
In our notation delta is gamma, M is n, Delta is F0, r is p, ||L||_1 is a.
"""

import itertools
import math
from collections import Counter
from collections.abc import Sequence
from fractions import Fraction

from verify_rates._support.lazy_imports import later
from verify_rates.solvers.words import World
from verify_rates.theory._experiment import (
    SIGMOID,
    Contender,
    PaperExperiment,
    Race,
    Varied,
)
from verify_rates.theory.claims import UNIT_NONCONVEX, Optimiser, Paper, claim, product
from verify_rates.theory.protocols._floors import LINE, floor_claim
from verify_rates.theory.protocols._restated_steps import UNANIMOUS_VOTE
from verify_rates.theory.protocols._stated_rates import OF_A_RATE, StatedRate
from verify_rates.theory.sources import Erratum, Flaw, Reading, Source

with later():
    import numpy as np

    from verify_rates.problems import get_problem
    from verify_rates.solvers._engine.run import simulate
    from verify_rates.solvers.method import get_method
    from verify_rates.theory._notation.numbers import exact, number
    from verify_rates.theory._notation.symbols import parse
    from verify_rates.theory.protocols.evidence import Found


_RATE = StatedRate(
    UNANIMOUS_VOTE,
    {"gamma": 0.001, "voters": 15},
    UNIT_NONCONVEX | {"n": 15, "d": 1},
    "mean_{j<k} E||grad f(x_j)||_1",
    constant=1010,
    floor=10.6,
)
_AT_THE_FLOOR = StatedRate(
    UNANIMOUS_VOTE,
    {"gamma": 0.002, "voters": 3},
    {"functions": "smooth", "n": 3, "d": 1, "zeta2_sup": 2},
    "mean_{j<k} ||grad f(x_j)||_1",
    constant=505,
    floor=4.1,
)
PAPER = Paper(
    "SignSGD with Federated Defense (signSGD-FD)",
    "arXiv 2402.01340",
    rows=("002-19",),
    kind="convergence (adversarial, 1 bit)",
    optimiser=Optimiser(
        "signsgd_fd",
        {"warm": 100},
        compressor="sign",
        workers=15,
        bounded=_RATE.bounded(
            "signsgd_fd.rate",
            "The bound is for honest workers, and a plain majority decides each entry whose weights have no "
            "positive sum.",
        ),
    ),
)
SUMMARY = (
    "In signSGD, the workers send the signs of their gradients and the server takes a vote. signSGD-FD weights each "
    "vote by how often that worker has agreed with earlier results, as a defence against attackers."
)
_SHARED_DATA = SIGMOID.replace("batch=8", "batch=64, shards=copies")
_VOTE = Contender("Majority vote", "signsgd_mv(attackers={attackers})")
EXPERIMENT = PaperExperiment(
    headline=(
        "Weighting the votes keeps signSGD as fast as without an attack while fewer than half of the workers invert "
        "their signs, whereas a majority vote degrades."
    ),
    needs="attackers among workers with the same data",
    races=(
        Race(
            "the sigmoid loss",
            {"problem": _SHARED_DATA, "workers": 15, "target": 0.001},
            Varied("attackers", (0, 2, 4, 6), at=6, label="number of attackers"),
            method=Contender("signSGD-FD", "signsgd_fd(warm=100, attackers={attackers})"),
            baseline=_VOTE,
            switched_off=_VOTE,
            batches=(1, 4),
        ),
    ),
    setting=(
        "The 15 workers, the batch of 64 and the first phase of 100 steps are those of the paper's code. An attacker "
        "inverts every sign. All workers draw from the same samples, as the paper's analysis assumes."
    ),
    hindsight=(
        "We chose this task after runs in which each worker had its own samples. With six attackers, the defence had "
        "kept its speed there, and the majority vote had stalled. We dropped a second race on those data because the "
        "stalled runs take too long."
    ),
    finding=(
        "The effect appears clearly. signSGD-FD needs about the same number of steps with any of these numbers of "
        "attackers, and ties with the majority vote when nobody attacks. The vote needs ever shorter steps as "
        "attackers are added, and many more of them. The search found no larger batch that helps either side on this "
        "fast link."
    ),
    not_drawn="we know its rate only from memory",
)

PRINTED = {
    "FD": (0.0500, 0.0500, 0.0500, 0.0500),
    "MV": (0.0500, 0.1543, 0.3646),
    "half": (0.0500, 0.0782, 0.0988, 0.1260),
}
TABLE = tuple(
    {"L": L, "rule": rule, "said": said}
    for rule, row in PRINTED.items()
    for L, said in zip((0, 3, 6, 7), row, strict=False)
)

FLIPPED = "p + b - 2*p*b"  # signsgd_fd.3: b is the probability of a flip
DESCENT = "gamma**2*a/2"  # signsgd_fd.4: a is the sum of the coordinates' smoothness
TUNED = "sqrt(2*F0*a/N)/(1-2*p)"  # signsgd_fd.2: p is the largest decoding error
WEIGHTED = 0.5  # signsgd_fd.5: the factor before the product
ROUNDING = 1e-12  # the relative error of products of at most 15 doubles


def weighted_error(p: Sequence[Fraction]) -> Fraction:
    """Decoding error of the weighted vote with the true cross-over probabilities (ties count half), exactly.

    That vote takes the likelier sign, so its error is half the sum over all patterns of the smaller
    of the two likelihoods.

    >>> weighted_error([Fraction(1, 10)] * 3)
    Fraction(7, 250)
    """
    likelihoods = Counter({(Fraction(1), Fraction(1)): 1})  # patterns with equal likelihoods are counted together
    for q in p:
        longer: Counter[tuple[Fraction, Fraction]] = Counter()
        for (a, b), count in likelihoods.items():
            longer[a * q, b * (1 - q)] += count
            longer[a * (1 - q), b * q] += count
        likelihoods = longer
    return sum((count * min(pair) for pair, count in likelihoods.items()), Fraction(0)) / 2


def majority_error(p: Sequence[Fraction]) -> Fraction:
    """Decoding error of the majority vote (ties count half), exactly.

    >>> majority_error([Fraction(1, 10)] * 3)
    Fraction(7, 250)
    """
    chances = [Fraction(1)]
    for q in p:
        chances = [a * (1 - q) + b * q for a, b in zip([*chances, Fraction(0)], [Fraction(0), *chances], strict=True)]
    half = Fraction(len(p), 2)
    return sum((c if wrong > half else c / 2 for wrong, c in enumerate(chances) if wrong >= half), Fraction(0))


def _instance(seed: int, M: int) -> list[Fraction]:
    return [Fraction(int(v), 100) for v in np.random.default_rng([seed, M]).integers(1, 100, M)]


def bhattacharyya(p: Sequence[Fraction]) -> float:
    """``(1/2)*prod 2*sqrt(p*(1-p))``."""
    return WEIGHTED * math.prod(2 * math.sqrt(q * (1 - q)) for q in p)


@claim(
    "signsgd_fd.3",
    "A flip with probability r turns the cross-over p into p + r - 2*p*r.",
    grid=({"size": 20},),
    domain={"size": (1, 30)},
)
def channel(size: int) -> Found:
    """Add up the outcomes in which exactly one of the two errors happens, in fractions."""
    wrong = cases = 0
    for i, j in itertools.product(range(size + 1), repeat=2):
        p, r = Fraction(i, size), Fraction(j, size)
        outcomes = [(p if a else 1 - p) * (r if b else 1 - r) for a in (0, 1) for b in (0, 1) if a != b]
        cases, wrong = cases + 1, wrong + (exact(parse(FLIPPED), {"p": p, "b": r}) != sum(outcomes))
    return Found.count(wrong, cases, proves=True)


@claim(
    "signsgd_fd.5",
    "The weighted vote with known errors misses the true sign with probability at most (1/2)*prod 2*sqrt(p*(1-p)).",
    kind="bound",
    grid=product(M=(1, 2, 3), percent=30),
    domain={"M": (1, 10), "percent": (1, 49)},
    expect="fails",
)
def tied_vote(M: int, percent: int) -> Found:
    """All votes of M equal workers.  A tie decodes as sign(0) = 0, as in the step function,
    which is not the true sign.
    """
    p = Fraction(percent, 100)
    missed = float(
        sum(
            math.prod(p if v < 0 else 1 - p for v in votes)
            for votes in itertools.product((1, -1), repeat=M)
            if sum(votes) <= 0
        )
    )
    return Found.exact(
        missed, bhattacharyya([p] * M), proves=True, message=f"the vote is wrong or tied with probability {missed:.4g}"
    )


@claim(
    "signsgd_fd.5.repaired",
    "If a fair coin breaks ties, the weighted vote of independent workers errs with probability at most"
    " (1/2)*prod 2*sqrt(p*(1-p)). This is at most exp(-sum (1/2-p)*log((1-p)/p)/2).",
    grid=product(seed=0, M=(1, 2, 3, 5, 8), instances=10),
    kind="bound",
    domain={"M": (1, 9)},
)
def weighted_bounds(seed: int, M: int, instances: int) -> Found:
    """Find the largest ratio of the error to its bound.
    Also check that the committee's potential is the weaker bound.
    """
    worst = 0.0
    for i in range(instances):
        p = _instance(1000 * seed + i, M)
        first = bhattacharyya(p)
        second = math.exp(-sum((0.5 - float(q)) * math.log((1 - q) / q) for q in p) / 2)
        worst = max(worst, float(weighted_error(p)) / first, first / second)
    return Found.exact(
        worst, 1 + ROUNDING, proves=True, message=f"largest error/bound {worst:.4g} in {instances} instances"
    )


@claim(
    "signsgd_fd.6",
    "The majority of independent workers errs with probability at most (2*sqrt(q*(1-q)))^M."
    " Here q < 1/2 is the mean cross-over, and a coin breaks ties.",
    grid=product(seed=0, M=(1, 2, 3, 7, 11), instances=20),
    kind="bound",
    domain={"M": (1, 15)},
)
def majority_bound(seed: int, M: int, instances: int, power: float = 1.0) -> Found:
    """Compute the exact error of random workers whose mean cross-over is below 1/2."""
    worst = 0.0
    for i in range(instances):
        p = [q / 2 if i % 2 else q for q in _instance(1000 * seed + i, M)]
        mean = sum(p) / M
        if mean < Fraction(1, 2):
            worst = max(worst, float(majority_error(p)) / (2 * math.sqrt(mean * (1 - mean))) ** (M * power))
    return Found.exact(worst, 1 + ROUNDING, proves=True, message=f"largest error/bound {worst:.4g}")


@claim(
    "signsgd_fd.7",
    "Sign inversion leaves the error of the weighted vote with known errors exactly as it is.",
    grid=product(seed=(0, 1), M=(1, 4, 7)),
    domain={"M": (1, 6)},
)
def inversion(seed: int, M: int) -> Found:
    """Let any set of workers invert their signs.  With known probabilities, the error must stay the same."""
    p, wrong = _instance(seed, M), 0
    for attack in itertools.product((False, True), repeat=M):
        wrong += weighted_error([1 - q if a else q for a, q in zip(attack, p, strict=True)]) != weighted_error(p)
    return Found.count(wrong, 2**M, proves=True)


@claim(
    "signsgd_fd.8",
    "Flips with probability 1/2 are the worst attack. The error is then that of the honest workers, at most"
    " (1/2)*prod over them of 2*sqrt(p*(1-p)). A coin breaks ties.",
    kind="property",
    grid=product(seed=(0, 1, 2), M=(3, 7), attackers=(1, 2)),
    when=("attackers <= M",),
    domain={"M": (1, 7), "attackers": (0, 7)},
)
def stochastic(seed: int, M: int, attackers: int) -> Found:
    """A flip with probability 1/2 leaves the honest workers' error and bound, and no other probability does worse."""
    p = _instance(seed, M)

    def attacked(r: Fraction) -> list[Fraction]:
        return [q + r - 2 * q * r if i < attackers else q for i, q in enumerate(p)]

    worst, honest = weighted_error(attacked(Fraction(1, 2))), p[attackers:]
    wrong = [worst != weighted_error(honest), float(worst) > bhattacharyya(honest) * (1 + ROUNDING)]
    wrong += [weighted_error(attacked(Fraction(r, 20))) > worst for r in range(21)]
    return Found.among(wrong, proves=True)


@claim(
    "signsgd_fd.reference",
    "With 15 workers and p = 0.3, the weighted vote errs with probability .0500 at up to 7 attackers. At 0, 3"
    " and 6 attackers the majority errs with .0500, .1543 and .3646. Flips with probability 1/2 give .0782,"
    " .0988 and .1260 at 3, 6 and 7.",
    kind="property",
    grid=TABLE,
    covers="numbers",
)
@claim(
    "signsgd_fd.reference.mv7",
    "The majority vote errs with probability .4540 at 7 attackers.",
    kind="property",
    grid=({"L": 7, "rule": "MV", "said": 0.4540},),
    expect="fails",
    covers="numbers",
)
@claim(
    "signsgd_fd.reference.repaired",
    "The majority vote errs with probability .4539 at 7 attackers.",
    kind="property",
    grid=({"L": 7, "rule": "MV", "said": 0.4539},),
    covers="numbers",
)
def reference(L: int, rule: str, said: float) -> Found:
    """The reference table at 15 workers with p = 0.3, to its four digits."""
    p = Fraction(3, 10)
    workers = [Fraction(1, 2) if rule == "half" else 1 - p] * L + [p] * (15 - L)
    error = float(majority_error(workers) if rule == "MV" else weighted_error(workers))
    told = f"the vote errs with probability {error:.6f}, the source prints {said}"
    return Found.exact(abs(error - said), 5e-5, proves=True, message=told)


# --- descent ----------------------------------------------------------------------------------------------------------


def _smooth(seed: int, d: int) -> tuple[np.ndarray, np.ndarray]:
    """A random Hessian and coordinates' smoothness that dominate it: L_n = sum_j |H_nj|."""
    A = np.random.default_rng([seed, d]).normal(size=(d, d))
    H = A @ A.T / d
    return H, np.abs(H).sum(axis=1)


@claim(
    "signsgd_fd.4",
    "A step lowers f by gamma*sum (1-2*PE_n)*|g_n| up to gamma^2*a/2. With the tuned gamma this gives signsgd_fd.2.",
    grid=product(seed=(0, 1, 2), d=(1, 2, 6)),
    kind="bound",
    domain={"d": (1, 8), "gamma": (0.0, 10.0)},
)
def descent(seed: int, d: int, gamma: float = 0.1) -> Found:
    """Take the exact expectation of one step on a quadratic, over all decodings."""
    (H, L), rng = _smooth(seed, d), np.random.default_rng([seed, 4])
    x, errors = rng.normal(size=d), rng.uniform(0, 1, d)
    g = H @ x
    expected = 0.0
    for wrong in itertools.product((0, 1), repeat=d):
        chance = math.prod(e if bad else 1 - e for e, bad in zip(errors, wrong, strict=True))
        y = x - gamma * np.sign(g) * (1 - 2 * np.array(wrong))
        expected += chance * float(y @ H @ y) / 2
    rest = float(expected - x @ H @ x / 2 + gamma * (1 - 2 * errors) @ np.abs(g))
    return Found.exact(rest, number(DESCENT, {"gamma": gamma, "a": float(L.sum())}), proves=True)


@claim(
    "signsgd_fd.2",
    "At gamma = sqrt(2*F0/(a*T)) and PEmax < 1/2 the mean of ||grad||_1 is at most sqrt(2*a*F0/T)/(1-2*PEmax)."
    " Here a is the sum of the coordinates' smoothness.",
    grid=product(seed=(0, 1), d=2, T=(1, 4), error=(0.0, 0.2, 0.45)),
    source=Source("the paper", read=Reading.MEMORY),
    kind="bound",
    when=("d*T <= 10", "error < 0.5"),
    domain={"d": (1, 3), "T": (1, 9), "error": (0.0, 1.0)},
)
def chain(seed: int, d: int, T: int, error: float) -> Found:
    """Compare the exact expected mean of ||grad||_1 over T steps with the bound, at the tuned step."""
    H, L = _smooth(seed, d)
    x0 = np.random.default_rng([seed, 2]).normal(size=d)
    start, a = float(x0 @ H @ x0) / 2, float(L.sum())
    gamma = math.sqrt(2 * start / (T * a))

    def total(x: np.ndarray, t: int) -> float:
        g = H @ x
        if t == T:
            return 0.0
        value = float(np.abs(g).sum())
        for wrong in itertools.product((0, 1), repeat=d):
            chance = math.prod(error if bad else 1 - error for bad in wrong)
            value += chance * total(x - gamma * np.sign(g) * (1 - 2 * np.array(wrong)), t + 1)
        return value

    found = total(x0, 0) / T
    return Found.exact(found, number(TUNED, {"F0": start, "a": a, "N": T, "p": error}), proves=True)


# --- the counters -----------------------------------------------------------------------------------------------------


class Channel(World):
    """The operations of a step on votes.

    Every true sign is +1.  Each worker errs with its own probability.  The first workers flip their signs.
    """

    reading = "a vote"

    def __init__(self, p: np.ndarray, d: int, seed: int) -> None:
        self.p, self.d, self.rng = p, d, np.random.default_rng(seed)

    def grad(self, x):
        return np.where(self.rng.random((len(self.p), self.d)) < self.p[:, None], -1.0, 1.0)

    def compress(self, v):
        return v

    def flip(self, v, count, p):
        turned = (self.rng.random(v.shape) < p) & (np.arange(len(v))[:, None] < count)
        return np.where(turned, -v, v)

    def mean(self, v):
        return v.mean(axis=0)

    def spread(self, v):
        return np.broadcast_to(v, (len(self.p), self.d))

    def coordinate_mean(self, v):
        return np.broadcast_to(v.mean(axis=1, keepdims=True), v.shape)

    def times(self, a, b):
        return a * b

    def divide(self, a, b):
        return a / b

    def log(self, v):
        return np.log(v)

    def sign(self, v):
        return np.sign(v)

    def clip(self, v, c):
        return np.clip(v, -c, c)


def decoded_wrong(M: int, L: int, r: float, p: float, steps: int, d: int, seed: int) -> float:
    """Share of wrong signs that the federated defence decodes,
    over the last half of a run of its step function on a channel.
    """
    method, world = get_method("signsgd_fd"), Channel(np.full(M, p), d, seed)
    h, s = method.hypers(gamma=1.0, attackers=L, p=r), method.state(x=np.zeros(d), k=np.zeros((M, d)))
    wrong = 0.0
    for t in range(steps):
        after = method.step(s, world, h, t)
        if t >= steps // 2:
            wrong += float(((1 - (s.x - after.x)) / 2).mean())  # the step is the decoded sign
        s = after
    return wrong / (steps - steps // 2)


@claim(
    "signsgd_fd.1",
    "If fewer than M/2 workers invert their signs, "
    "the defence with its counted errors decodes as well as without an attack.",
    method="signsgd_fd",
    kind="property",
    grid=(*product(M=3, L=1, r=1.0, p=0.2, seed=0), *product(M=15, L=7, r=1.0, p=0.45, seed=0)),
    when=("2*L < M",),
    domain={"M": (3, 15), "L": (0, 7), "p": (0.1, 0.45)},
    source=Source(
        "a description of the paper, read for the released counters; signsgd_fd.7 has known errors",
        read=Reading.SECOND_HAND,
    ),
    expect="fails",
    printed="the decoding error of FD is unchanged under SIA; FD fails once L >= M/2",
    erratum=Erratum(
        Flaw.MISSING_CONDITION,
        "With counted errors, ask for enough workers, accurate signs and fewer attackers.",
        "signsgd_fd.1.repaired",
    ),
)
@claim(
    "signsgd_fd.1.repaired",
    "Take at least 7 independent workers with p <= 0.3, and 200 coordinates. If at most a quarter of them attack, "
    "the defence decodes as well as with known errors. If three quarters invert their signs, it fails.",
    method="signsgd_fd",
    kind="property",
    grid=(*product(M=8, L=2, r=(1.0, 0.5), p=0.2, seed=0), *product(M=7, L=6, r=1.0, p=0.2, seed=0)),
    when=("L <= M", "Min(4*L - M, 3*M - 4*L*r) <= 0"),
    domain={"M": (7, 11), "L": (0, 11), "p": (0.15, 0.3)},
)
def counters(M: int, L: int, r: float, p: float, seed: int, steps: int = 300, d: int = 200) -> Found:
    """Run the defence on a channel.  No decoder beats the vote with known errors,
    so one bad run shows a larger mean error.
    """
    share = decoded_wrong(M, L, r, p, steps, d, seed)
    if 2 * L >= M:
        return Found.exact(share, 0.5, ">=", message=f"{L} of {M} attack: {share:.4f} of the signs are wrong")
    q, s = Fraction(str(p)), Fraction(str(r))
    known = float(majority_error([q] * M) if r == 1 else weighted_error([q + s - 2 * q * s] * L + [q] * (M - L)))
    draws = (steps - steps // 2) * d
    noise = 6 * math.sqrt(known * (1 - known) / draws)  # six deviations of that many coins
    return Found.exact(
        share, known + noise, message=f"{share:.4f} of the signs are wrong, {known:.4f} with known errors"
    )


@claim(
    "signsgd_fd.9",
    "A worker sends d bits a round, 32 times less than in full precision.",
    method="signsgd_fd",
    kind="table",
    grid=product(d=(2, 10, 100)),
    domain={"d": (2, 200)},
)
def bits(d: int) -> Found:
    """Compare the engine's count of a worker's bits with the 32 d bits of full precision."""
    run = simulate(
        "signsgd_fd", get_problem("quadratic", n=3, d=d), {"gamma": 0.01}, steps=4, compressor="sign", engine="numpy"
    )
    ratio = 4 * 32 * d / float(run.bits[0, -1])
    return Found.exact(ratio, 32.0, "==", proves=True)


_FLOOR = floor_claim(
    "signsgd_fd.floor",
    "The vote can settle at the median if most workers' signs are wrong.",
    "signsgd_fd",
    {},
    LINE,
    0.99,
    "sign",
)


@claim(
    "signsgd_fd.locking",
    "In few dimensions, the released weights can lock into the wrong sign. Take 15 equal and honest workers on x^2/2,"
    " with Gaussian noise of variance 1. From x = 0.1 with gamma = 0.01, at least one of our 6 runs of 1000 steps ends"
    " beyond abs(x) = 5.",
    method="signsgd_fd",
    kind="property",
    relation=">=",
    covers="numbers",
)
def _locking() -> Found:
    """Run the step function without attackers, and count the runs that move away."""
    problem = get_problem("quadratic", n=15, d=1, L=1, mu=1, sigma2=1)
    options = {"steps": 1000, "every": 1000, "seeds": 6, "x0": problem.constants.x_star + 0.1, "compressor": "sign"}
    history = simulate("signsgd_fd", problem, {"gamma": 0.01}, measures=("distance",), engine="numpy", **options)
    away = int(np.sum(history.values["distance"][:, -1] > 5**2))
    return Found.exact(away, 1, ">=", message=f"{away} of 6 runs move away")


@claim(
    "signsgd_fd.rate",
    "Our bound for a variant: all workers are honest, and a plain majority decides each entry whose weights have no"
    " positive sum. The proof uses only that this vote follows workers who agree, so it shows no gain from the weights."
    f" Take gamma = 0.001. {_RATE.text}",
    method="signsgd_fd",
    **OF_A_RATE,
)
def _rate() -> Found:
    """The vote is the sign of a vector within sqrt(n - 1) standard deviations of the mean gradient.
    Prove the bound for every such step.
    """
    return _RATE.found()


@claim(
    "signsgd_fd.floor_bound",
    "The instance of signsgd_fd.floor keeps a gradient of about 1. Its weights keep a positive sum, so the variant of"
    f" signsgd_fd.rate takes the same steps. Take gamma = 0.002, as there. {_AT_THE_FLOOR.text}",
    method="signsgd_fd",
    **OF_A_RATE,
)
def _at_the_floor() -> Found:
    """Prove the bound with the constants of the instance."""
    return _AT_THE_FLOOR.found()
