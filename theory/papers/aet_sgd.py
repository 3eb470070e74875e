"""AET-SGD (arXiv 2112.13935): asynchronous SGD with rounds of s_r = c*r local steps.

The checks cover the number of rounds, the messages, and the time of a round under the lag rule.

They play the events of nodes that wait for one another in each round.
"""

import math
import random
from collections.abc import Sequence
from dataclasses import replace
from fractions import Fraction

from verify_rates._support.lazy_imports import later
from verify_rates.errors import UsageError
from verify_rates.theory._experiment import BANDWIDTH, DISTANCE, LATENCY, Contender, PaperExperiment, Race
from verify_rates.theory.claims import Optimiser, Paper, claim, product
from verify_rates.theory.protocols._restated_steps import STALE_COPIES
from verify_rates.theory.protocols._stated_rates import OF_A_RATE, StatedRate

with later():
    import networkx as nx

    from verify_rates.solvers._engine.run import simulate
    from verify_rates.theory._notation.numbers import number
    from verify_rates.theory.protocols._floors import Parabolas
    from verify_rates.theory.protocols._lines import function
    from verify_rates.theory.protocols.evidence import Found


_STEPS = 12250  # of the 49 rounds of the released run
_RELEASED = {"growth": 10, "warmup": _STEPS, "H": 490, "decay": 0.01}
_MISSED = 4 * (5 + 1) * 490  # of the other nodes' steps, in the running round and in the late ones
_RATE = StatedRate(
    STALE_COPIES,
    {"gamma": 1e-5, "adding": 5, "reach": _MISSED},
    {"functions": "smooth", "n": 5, "sigma2": 1},
    "mean_{j<k} E||grad f(x_j)||^2",
    constant=44000,
    floor=0.015,
)
PAPER = Paper(
    "AET-SGD: Asynchronous Event-triggered SGD",
    "arXiv 2112.13935",
    rows=("002-10",),
    kind="schedule (no theorem known)",
    optimiser=Optimiser(
        "aet_sgd",
        _RELEASED,
        topology="ring",
        workers=5,
        differs="Ours needs equally fast nodes on a regular graph, and its rounds stop growing after the 49 of the "
        "released run.",
        bounded=_RATE.bounded(
            "aet_sgd.rate",
            "The bound is for the complete graph, a constant step size and bounded stochastic gradients, and it "
            "measures the start plus all nodes' updates.",
        ),
    ),
)
SUMMARY = (
    "In AET-SGD, nodes on a graph take local steps and then send their progress to their neighbours. The rounds grow "
    "longer as training goes on, so that few of them are needed."
)
_SHARED = "decay=0.01, degree=4, tau=[0, 1, 5]"
_CONSTANT = Contender("Rounds of ten steps", f"aet_sgd(H=10, {_SHARED})")
_DELAYED = Race(
    "a noisy logistic regression",
    {"problem": "logistic(data=digits_squares, lam=0.0002, batch=1)", **DISTANCE, "workers": 5, "topology": "complete"},
    LATENCY,
    method=Contender("AET-SGD", f"aet_sgd(growth=10, warmup={_STEPS}, H=490, {_SHARED})"),
    baseline=_CONSTANT,
    switched_off=_CONSTANT,
    batches=(1, 4, 16),
)
EXPERIMENT = PaperExperiment(
    headline="Rounds that grow linearly need far fewer messages for the same accuracy, and they tolerate long delays.",
    needs="a long, noisy run and long delays",
    races=(
        _DELAYED,
        replace(_DELAYED, task="the same regression with little bandwidth", varied=BANDWIDTH),
    ),
    setting="As in the released code, there are five nodes, a batch has one sample, round r has 10 r steps, and the "
    "step size decays. Our rounds stop growing at 490 steps. The baseline is that code's local SGD with rounds of "
    "ten steps. The paper's main baseline sends whenever a model has moved far enough, and we cannot time that. Both "
    "methods may let their updates arrive 0, 1 or 5 rounds late.",
    hindsight="We chose the complete graph after the nodes had drifted apart on the ring of the released code, and a "
    "trial on the complete graph had reached the target. We added the race over the bandwidth after AET-SGD had lost "
    "the first one, although it had sent far fewer messages.",
    finding="AET-SGD needs far fewer messages, as the paper says, but its long rounds come with a smaller step size "
    "and more steps. So it wins where bandwidth is scarce, and loses on the wide links. It does so even at a high "
    "latency, since short rounds can hide that by letting their updates arrive late. With the best batch, short "
    "rounds save about as many messages, and the gain on the narrow link is gone.",
)

# c is the growth of the rounds, and a = s_r*T_comp.  lat is the delay of a message, and tau is the allowed lag d_round.
STEPS = "c*R*(R+1)/2"  # aet_sgd.1: local steps in R rounds, s_r = c*r
ROUNDS = "(-1 + sqrt(1 + 8*T/c))/2"
MESSAGES = "R*m"  # aet_sgd.2, m directed edges
ROUND_TIME = "Max(a, lat)"
ROUND_TIME_REPAIRED = "Max(a, (a + lat)/(tau + 1))"


def rounds_done(steps: int, c: int) -> int:
    """Rounds that are complete after so many local steps, counted round by round.

    >>> rounds_done(119350, 10), rounds_done(119349, 10)
    (154, 153)
    """
    if c < 1 or steps < 0:
        raise UsageError("c must be at least 1 and the number of steps at least 0.")
    r = 0
    while steps >= c * (r + 1):
        r += 1
        steps -= c * r
    return r


@claim(
    "aet_sgd.1",
    "K = c*R*(R+1)/2 local steps take R = (-1+sqrt(1+8*K/c))/2 rounds (rounded down), about sqrt(2*K/c).",
    grid=product(c=(1, 10), most=3000),
    domain={"c": (1, 100), "most": (1, 5000)},
)
def round_count(c: int, most: int) -> Found:
    """Count the complete rounds for every number of steps up to ``most``."""
    wrong = 0
    for R in range(1, 60):
        steps = function(STEPS, "c R")(c, R)
        wrong += (
            steps != sum(c * r for r in range(1, R + 1))
            or abs(number(ROUNDS, {"T": int(steps), "c": c}) - R) > 1e-12 * R
        )
    rounds = function(ROUNDS, "T c")
    for steps in range(1, most):
        wrong += math.floor(rounds(steps, c) + 1e-9) != rounds_done(steps, c)
    growth = [number(ROUNDS, {"T": 10**k, "c": c}) / math.sqrt(2 * 10**k / c) for k in (4, 8, 12)]
    wrong += not abs(growth[2] - 1) < abs(growth[1] - 1) < abs(growth[0] - 1) < 0.1
    return Found.count(wrong, 59 + most, proves=True)


@claim(
    "aet_sgd.1.table",
    "K = 120000 and c = 10 give R = 154. "
    "This is 777 times less communication than at every step, and 77.7 times less than every 10 steps.",
    kind="table",
    grid=(
        {"whole": True, "against": 1, "said": 777, "digits": 1},
        {"whole": True, "against": 10, "said": 77.7, "digits": 0.1},
    ),
    expect="fails",
    covers="numbers",
)
@claim(
    "aet_sgd.1.repaired",
    "The factors 777 and 77.7 belong to R = 154.4 before rounding; 154 whole rounds save 779 and 77.9 times.",
    kind="table",
    grid=(
        {"whole": False, "against": 1, "said": 777, "digits": 1},
        {"whole": False, "against": 10, "said": 77.7, "digits": 0.1},
        {"whole": True, "against": 1, "said": 779, "digits": 1},
        {"whole": True, "against": 10, "said": 77.9, "digits": 0.1},
    ),
    covers="numbers",
)
def saving(whole: bool, against: int, said: float, digits: float) -> Found:
    """Compare the rounds of K = 120000 and c = 10 with one round every ``against`` steps.
    R may be rounded down first.
    """
    R = rounds_done(120_000, 10) if whole else number(ROUNDS, {"T": 120_000, "c": 10})
    ratio = 120_000 / against / R
    off = abs(ratio - said)
    return Found.exact(
        off, digits / 2, proves=True, message=f"the saving is {ratio:.5g}, the source prints {said:g} (R = {R:.5g})"
    )


def run(
    graph: nx.DiGraph, lengths: Sequence[int], T_comp: Fraction, delay: Fraction, lag: int
) -> tuple[list[Fraction], int, Fraction]:
    """The schedule: ``(when the slowest node ends each round, messages, time spent waiting)``.

    After round r a node sends to its out-neighbours and waits while ``r - min_j r_j > lag``.
    r_j is the last round received from j.
    """
    if lag < 0:
        raise UsageError(f"the lag must be at least 0, not {lag}.")
    ends: list[dict[int, Fraction]] = []
    now, messages, waited = dict.fromkeys(graph, Fraction(0)), 0, Fraction(0)
    for r, length in enumerate(lengths):
        ends.append({i: now[i] + length * T_comp for i in graph})
        messages += sum(1 for i in graph for _ in graph.successors(i))
        needed = r - lag
        now = {
            i: max([ends[-1][i], *(ends[needed][j] + delay for j in graph.predecessors(i) if needed >= 0)])
            for i in graph
        }
        waited += sum((now[i] - ends[-1][i] for i in graph), Fraction(0))
    return [max(e.values()) for e in ends], messages, waited


def _ring(n: int) -> nx.DiGraph:
    return nx.cycle_graph(n).to_directed() if n > 2 else nx.path_graph(n).to_directed()


def _deliveries(graph: nx.DiGraph, R: int, lag: int, rng: random.Random) -> int:
    """Play R rounds in a random order of events, until nothing can happen.  Count the messages that arrive."""
    ended = dict.fromkeys(graph, 0)
    heard = dict.fromkeys(graph.edges, 0)
    under_way: list[tuple[tuple[int, int], int]] = []
    delivered = 0

    def may_compute(node: int) -> bool:
        return ended[node] < R and all(ended[node] - heard[edge] <= lag for edge in graph.in_edges(node))

    while True:
        ready = list(filter(may_compute, graph))
        if not ready and not under_way:
            return delivered
        event = rng.randrange(len(ready) + len(under_way))
        if event < len(ready):
            node = ready[event]
            ended[node] += 1
            under_way += [(edge, ended[node]) for edge in graph.out_edges(node)]
        else:
            edge, number_of_round = under_way.pop(event - len(ready))
            heard[edge] = max(heard[edge], number_of_round)
            delivered += 1


@claim(
    "aet_sgd.2",
    "R rounds send R*|E| messages, where |E| is the number of directed edges.",
    grid=product(n=(2, 5), R=(1, 7), lag=(0, 5), seed=0),
    domain={"R": (0, 30), "n": (1, 12), "lag": (0, 8), "density": (0.0, 1.0)},
)
def message_count(n: int, R: int, lag: int = 5, density: float = 0.9, seed: int = 0) -> Found:
    """Play the protocol on a random directed graph.  If the lag rule blocked a node, messages would be missing."""
    graph = nx.gnp_random_graph(n, density, seed, directed=True)
    delivered = _deliveries(graph, R, lag, random.Random(seed))
    claimed = function(MESSAGES, "R m")(R, graph.number_of_edges())
    return Found.exact(delivered, claimed, "==", proves=True, message=f"{delivered} messages, the claim says {claimed}")


@claim(
    "aet_sgd.2.time",
    "A round takes Max(s_r*T_comp, delay) with a bounded lag.",
    grid=({"said": "ROUND_TIME", "delay": 1, "lag": 0}, {"said": "ROUND_TIME", "delay": 4, "lag": 5}),
    expect="fails",
    domain={"delay": (0, 100), "lag": (0, 8)},
)
@claim(
    "aet_sgd.2.repaired",
    "Equal rounds take Max(s*T_comp, (s*T_comp + delay)/(d_round + 1)).",
    grid=product(said="ROUND_TIME_REPAIRED", delay=(0, 1, 4, 9), lag=(0, 1, 2, 5), length=(1, 3)),
    domain={"delay": (0, 100), "lag": (0, 8), "length": (0, 30)},
)
def round_time(said: str, delay: int, lag: int, length: int = 1) -> Found:
    """Compare the time of equal rounds on two nodes with the named formula."""
    R = 12 * (lag + 1)
    ends, _, _ = run(_ring(2), [length] * (2 * R), Fraction(1), Fraction(delay), lag)
    pace = (ends[-1] - ends[-1 - R]) / R
    expected = function(globals()[said], "a lat tau")(Fraction(length), Fraction(delay), lag)
    text = (
        f"a round takes {float(pace):g} s, the claim says {float(expected):g} s (s_r*T_comp = {length}, "
        f"delay {delay}, lag {lag})"
    )
    return Found.exact(pace, expected, "==", proves=True, message=text)


@claim(
    "aet_sgd.2.growth",
    "With equally fast nodes and a lag of at least 1, nobody waits once s_r*T_comp >= delay.",
    kind="property",
    grid=product(c=(1, 3), delay=(1, 20), lag=(1, 5), n=(2, 4)),
    domain={"c": (1, 10), "delay": (0, 60), "n": (2, 8), "lag": (0, 8)},
    when=("lag >= 1",),
)
def growing_rounds_hide(c: int = 1, delay: int = 20, lag: int = 1, n: int = 2) -> Found:
    """Play rounds of c*r steps on a ring.  All waiting has to happen in the rounds that are shorter than the delay."""
    lengths = [c * r for r in range(1, delay + 20)]
    early, total = (
        run(_ring(n), part, Fraction(1), Fraction(delay), lag)[2]
        for part in ([s for s in lengths if s < delay], lengths)
    )
    return Found.count(int(early != total), 1, proves=True)


@claim(
    "aet_sgd.drift",
    "In our model of the released code, nodes on a ring drift apart on a quadratic. Take five nodes with f_i(x) ="
    " (x - c_i)^2/2 and exact gradients, where one centre is 0.001 and the others are 0. After the 49 released rounds"
    " from x = 0 with gamma = 0.01, the variance of their models is at least 1e8.",
    method="aet_sgd",
    kind="property",
    relation=">=",
    grid=product(topology="ring", degree=2),
    covers="numbers",
)
def _drift(topology: str, degree: int) -> Found:
    """Run the step function with the released schedule."""
    hyper = {"gamma": 0.01, "degree": degree, **_RELEASED}
    problem = Parabolas(((0.001,), (0,), (0,), (0,), (0,)))
    history = simulate(
        "aet_sgd", problem, hyper, steps=_STEPS, topology=topology, measures=("consensus_error",), engine="numpy"
    )
    variance = float(history.values["consensus_error"][0, -1])
    return Found.exact(variance, 1e8, ">=", message=f"the variance of the models is {variance:.3g}")


@claim(
    "aet_sgd.rate",
    "Our bound for a variant: the graph is complete, the step size is constant, and every stochastic gradient has a"
    " norm of at most 1. So it does not cover the ring of aet_sgd.drift. Rounds may grow up to 490 steps, and updates"
    " may be up to 5 rounds late. Here x_j is the start plus all nodes' updates of the first j steps."
    f" Take gamma = 1e-05. {_RATE.text}",
    method="aet_sgd",
    **OF_A_RATE,
)
def _rate() -> Found:
    """x_j takes steps of SGD, and a node's model lacks at most 6 rounds of each other node.
    Prove the bound for all models that lie so near.
    """
    return _RATE.found()
