"""DPSGD (arXiv 2210.02882).  The statements are our own, for a model with the constant staleness tau.

We reconstruct DPSGD as an asynchronous master with Hogwild workers.
They have no common step, so this file simulates them, with one thread each.
"""

from collections.abc import Iterable
from typing import Any, NamedTuple

from verify_rates._support.lazy_imports import later
from verify_rates.theory._experiment import GRADIENT, SIGMOID, Asked, Contender, PaperExperiment, Race, Varied
from verify_rates.theory._tightness.shared_settings import for_every_worker
from verify_rates.theory.claims import Bounded, Claim, Optimiser, Paper, Setting, claim, product
from verify_rates.theory.sources import Reading, Source

with later():
    import numpy as np
    import sympy as sp

    from verify_rates.problems import get_problem
    from verify_rates.solvers._engine.run import simulate
    from verify_rates.theory._notation.symbols import parse
    from verify_rates.theory.protocols.evidence import Found, relative


PAPER = Paper(
    "DPSGD: Scaling up Stochastic Gradient Descent for Non-convex Optimisation",
    "arXiv 2210.02882",
    rows=("002-6",),
    kind="convergence (constants missing)",
    optimiser=Optimiser(
        "dpsgd",
        {"H": 4, "tau": 1},
        chosen=("H", "tau"),
        differs="The paper's workers run lock-free threads and push at any time, while ours have one thread each "
        "and push with a fixed delay; we lack its pseudo-code.",
        bounded=Bounded(
            theorem="delayed_sgd.nonconvex",
            method="delayed_sgd",
            variant="The bound is for one local step, with which DPSGD is delayed SGD.",
        ),
    ),
)
SUMMARY = (
    "DPSGD is asynchronous SGD on two levels. Machines send updates to a master without waiting for each other, and "
    "within a machine, threads update the model without locks."
)
_DPSGD = Contender("DPSGD", "dpsgd(H=[1, 4, 16], tau=[1, 4, 16])")
_CLUSTER: Asked = {"problem": SIGMOID, **GRADIENT, "bandwidth": "100Gbit/s"}
_BOUNDED: Asked = {"problem": SIGMOID, **GRADIENT, "workers": 8, "latency": "1ms:1s:4"}
EXPERIMENT = PaperExperiment(
    headline="Local updates and asynchronous pushes balance computation against communication, so that SGD on a "
    "nonconvex problem gets faster with more machines.",
    needs="stragglers and a nonconvex problem",
    races=(
        Race(
            "the sigmoid loss",
            {**_CLUSTER, "workers": 8, "compute": "lognormal(mean=10ms, sigma={sigma})"},
            Varied("sigma", (0, 0.5, 1, 1.5), at=1, label="spread of the compute times"),
            method=_DPSGD,
            baseline=Contender("Synchronous SGD", "gd"),
            switched_off=Contender("Synchronous local SGD", "dpsgd(H=[1, 4, 16], tau=0)"),
            others=(Contender("Asynchronous SGD", "delayed_sgd(tau=[1, 4, 16])"),),
            batches=(1, 2, 4, 8, 16),
        ),
        Race(
            "the sigmoid loss, against one machine",
            {**_CLUSTER, "workers": "{n}", "compute": "lognormal(mean=10ms, sigma=1)"},
            Varied("n", (2, 4, 8, 16), at=8, label="number of machines"),
            method=_DPSGD,
            baseline=Contender("SGD on one machine", "gd", {"workers": 1, "latency": "1us", "size": "1kB"}),
            batches=(1, 2, 4, 8, 16),
        ),
    ),
    setting="We know only the paper's abstract and the start of its introduction, so the method and its baselines "
    "are our reading. Each batch takes an independent log-normal time, and the spread is the standard deviation of "
    "its logarithm. A machine may run up to tau rounds ahead of the slowest one, and every push counts as that late. "
    "The master averages the pushes. The local steps and the delay are tuned. There are no threads within a machine. "
    "The second race measures the speed-up over one machine, whose messages take almost no time.",
    finding="DPSGD gets faster with more machines, and stragglers slow it less than synchronous SGD, which waits for "
    "the slowest machine in every step. But a larger batch or synchronous local steps also even out these "
    "independent delays, and leave DPSGD a small lead at most. On this fast link, local updates add nothing to "
    "plain asynchronous SGD.",
    our_bound=Contender("DPSGD with one local step", "delayed_sgd", _BOUNDED),
    papers_bound=Contender(
        "DPSGD with one local step", "dd_ef_sgd", {**_BOUNDED, "claim": "dpsgd.1.averaged", "delta": 1}
    ),
)
QUADRATIC = {"problem": {"name": "quadratic", "n": 4, "d": 6, "L": 1.0, "mu": 0.05, "zeta2_star": 1.0, "sigma2": 0.5}}
NONCONVEX = {"problem": {"name": "nonconvex_logistic", "data": "breast_cancer", "n": 4, "lam": 1e-1, "sigma2": 0.5}}
QUIET = {"problem": {"name": "quadratic", "n": 1, "d": 1, "L": 1.0, "mu": 1.0, "sigma2": 1e-3}}
EXACTLY = {"compressor": "identity"}
DELAYED = Setting(functions="smooth", compressor="contractive", noise=True)
TUNED_N = "4*sqrt(2)*sqrt(F0*L*sigma2/(n*N)) + 16*L*F0*tau/N"

BOUND = "4*F0/(gamma*T) + 2*L*gamma*sigma2/n + 8*L**2*gamma**2*tau*sigma2/n"  # dpsgd.2
STEP = "sqrt(2*n*F0/(L*sigma2*T))"  # dpsgd.3
TUNED = "4*sqrt(2)*sqrt(F0*L*sigma2/(n*T)) + 16*L*F0*tau/T"

STEPS = 40


class Master(NamedTuple):
    """The record of an asynchronous run: the master's models (pushes + 1, d) and the staleness of every push."""

    models: np.ndarray
    staleness: list[int]


def asynchronous(problem: Any, events: Iterable[tuple[str, int]], *, B: int, gamma: float, rho: float) -> Master:
    """The protocol: ``("pull", i)`` copies the master's model,
    ``("push", i)`` adds rho times the progress of B exact gradient steps from it.
    """
    models = [np.zeros(problem.d)]
    pulled: dict[int, tuple[int, np.ndarray]] = {}
    staleness = []
    for what, i in events:
        if what == "pull":
            pulled[i] = (len(models) - 1, models[-1])
            continue
        at, x = pulled.pop(i)
        u = x
        for _ in range(B):
            u = u - gamma * problem.grads(u)[i]
        models.append(models[-1] + rho * (u - x))
        staleness.append(len(models) - 2 - at)
    return Master(np.array(models), staleness)


def in_turn(n: int, pushes: int) -> list[tuple[str, int]]:
    """Workers that push and pull again one after the other."""
    return [("pull", i) for i in range(n)] + [e for t in range(pushes) for e in (("push", t % n), ("pull", t % n))]


def together(n: int, rounds: int) -> list[tuple[str, int]]:
    """All pull, then all push."""
    return [(what, i) for _ in range(rounds) for what in ("pull", "push") for i in range(n)]


def _problem(n: int, zeta2: float, seed: int) -> Any:
    return get_problem("quadratic", n=n, d=4, L=1.0, mu=0.2, zeta2_star=zeta2, seed=seed)


@claim(
    "dpsgd.2.in_turn",
    "If workers with one function push single updates in turn, "
    "the asynchronous master is the delayed method with staleness n - 1.",
    method="dd_ef_sgd",
    grid=product(n=(1, 2, 5), seed=(0, 1)),
    domain={"n": (1, 16)},
)
def delayed(n: int, seed: int) -> Found:
    """Let n workers with one function push single updates in turn.
    After all have pulled, compare with staleness n - 1.
    """
    problem, gamma = _problem(n, 0.0, seed), 0.5 / n
    made = asynchronous(problem, in_turn(n, STEPS), B=1, gamma=gamma, rho=1.0)
    hyper = {"gamma": gamma, "tau": n - 1}
    run = simulate(
        "dd_ef_sgd",
        problem,
        hyper,
        steps=STEPS + n - 1,
        every=1,
        keep_states=True,
        compressor="identity",
        engine="numpy",
    )
    assert run.states is not None
    late = run.states["x"][0]
    if made.staleness[n - 1 :] != [n - 1] * (STEPS - n + 1):
        return Found.count(1, 1)
    return Found.identity(relative(list(made.models - late[n - 1 :]), list(made.models)))


@claim(
    "dpsgd.2.together",
    "With one thread and workers that pull and push together it is local SGD with B steps.",
    method="local_sgd",
    grid=product(n=(1, 3), B=(1, 4), seed=0),
    domain={"n": (1, 8), "B": (1, 8), "gamma": (0.001, 1.0)},
)
def local(n: int, B: int, seed: int, gamma: float = 0.1) -> Found:
    """Let workers pull and push together, with rho = 1/n and one thread.  Compare with local SGD with B steps."""
    problem = _problem(n, 1.0 if n > 1 else 0.0, seed)
    made = asynchronous(problem, together(n, STEPS), B=B, gamma=gamma, rho=1 / n)
    run = simulate(
        "local_sgd", problem, {"gamma": gamma, "H": B}, steps=STEPS * B, every=B, keep_states=True, engine="numpy"
    )
    assert run.states is not None
    models = run.states["x"][0][:, 0]
    return Found.identity(relative(list(made.models[::n] - models), list(models)))


@claim(
    "dpsgd.3.tuned",
    "At gamma = sqrt(2*n*F0/(L*sigma2*T)) the bound of dpsgd.2 is 4*sqrt(2*F0*L*sigma2/(n*T)) + 16*L*F0*tau/T.",
    covers="symbols",
)
def tuned() -> Found:
    """The bound of dpsgd.2 at the stated step, in symbols."""
    bound = parse(BOUND)
    gamma = next(s for s in bound.free_symbols if s.name == "gamma")
    positive = {s: sp.Symbol(s.name, positive=True) for s in bound.free_symbols | parse(STEP).free_symbols}
    off = (bound.subs(gamma, parse(STEP)) - parse(TUNED)).subs(positive)
    return Found.count(int(sp.simplify(off) != 0), 1, proves=True)


MEAN_GRADIENT: dict[str, Any] = dict(
    method="dd_ef_sgd", measure="grad_norm", take="mean", setting=DELAYED, source="derived"
)
ORDER: dict[str, Any] = {
    "method": "dd_ef_sgd",
    "measure": "grad_norm",
    "take": "mean",
    "bound": "O((L*F0 + sigma2)/sqrt(N))",
    "lets": {"gamma": "1/(4*L*sqrt(N))"},
    "when": ("(tau + 1)**2 <= N", "delta == 1"),
    "source": Source("DPSGD", read=Reading.PAPER),
    "printed": "rate O(1/sqrt(T)), with speed-up in cores and workers if #cores <= T^(1/4) and #workers <= T^(1/2)",
}
CLAIMS = [
    Claim(
        "dpsgd.1",
        "The rate is O(1/sqrt(T)) with speed-up, for at most T^(1/4) cores and at most T^(1/2) workers. We check our"
        " model with one core, in which tau + 1 workers push in turn (dpsgd.2.in_turn), at the step 1/(4*L*sqrt(T)).",
        setting=Setting(functions="smooth", n=1, compressor="contractive", noise=True),
        **ORDER,
    ),
    Claim(
        "dpsgd.1.averaged",
        "The order of dpsgd.1 also holds if each late update is the mean of n gradients.",
        setting=DELAYED,
        **ORDER,
    ),
    Claim(
        "dpsgd.2",
        "Nonconvex bound for uncompressed updates that arrive tau steps late."
        " n workers act as one with the variance sigma2/n, so dpsgd.2.per_worker proves it for every N.",
        bound="4*F0/(gamma*N) + 2*L*gamma*sigma2/n + 8*L**2*gamma**2*tau*sigma2/n",
        lets={"gamma": "c/(4*L*Max(1, tau))"},
        initial="function_gap",
        grid=product(n=(4, 1), L=1, delta=1, tau=(0, 1, 2), sigma2=1, c=1, N=4),
        runs=tuple({**p, **EXACTLY, **q} for p in (QUADRATIC, NONCONVEX) for q in product(tau=(0, 4), c=1, N=(20, 80))),
        families=("one_minus_cos",),
        when=("c <= 1", "delta == 1"),
        **MEAN_GRADIENT,
    ),
    Claim(
        "dpsgd.3",
        "The bound of dpsgd.2 holds at the tuned step as printed, without the condition on the step.",
        bound=TUNED_N,
        lets={"gamma": "sqrt(2*n*F0/(L*sigma2*N))"},
        runs=({**QUIET, **EXACTLY, "tau": 0, "N": 1},),
        expect="fails",
        when=("delta == 1",),
        **MEAN_GRADIENT,
    ),
    Claim(
        "dpsgd.3.repaired",
        "The bound of dpsgd.2 holds at the tuned step if that step is at most 1/(4*L*Max(1, tau))."
        " Its step depends on F0 and N, so a worst case covers one size of the start only."
        " It follows from dpsgd.2 and dpsgd.3.tuned.",
        bound=TUNED_N,
        lets={"gamma": "sqrt(2*n*F0/(L*sigma2*N))"},
        when=("4*gamma*L*Max(1, tau) <= 1", "delta == 1"),
        grid=product(n=4, L=1, delta=1, tau=(0, 2), sigma2=200, N=4),
        runs=tuple(
            {"problem": {**QUADRATIC["problem"], "sigma2": 40.0}, **EXACTLY, **q}
            for q in ({"tau": 0, "N": 150}, {"tau": 2, "N": 200})
        ),
        **MEAN_GRADIENT,
    ),
    Claim(
        "dpsgd.4",
        "For asynchronous SGD with inconsistent reads, the number of threads may grow like T^(1/4).",
        not_checkable="it limits the number of threads and gives no bound; inconsistent reads have no step function",
        source=Source("Lian et al. 2015", read=Reading.MEMORY),
    ),
]
CLAIMS = for_every_worker(CLAIMS, "dpsgd.2")
