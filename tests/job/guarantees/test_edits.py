"""An answer is about the code of its call, whatever was asked before it or is edited after it.

Each subject defines a part that reads a value from somewhere.  It returns how to edit that value, and how to ask.
"""

import os
import pickle
import random
import sys
from dataclasses import dataclass
from functools import cache
from typing import NamedTuple

import networkx as nx
import numpy as np
import pytest
from last_guard import leave_only_the_runs
from scipy import sparse

import verify_rates as vr
from verify_rates.solvers.compressors.common import TopK

NETWORK = {"latency": "1ms", "bandwidth": "1Gbit/s", "compute": "100ms", "size": "50MB"}
QUADRATIC = "quadratic(d=4, n=2, mu=0.5)"
CHANGED = "has changed since this result was made"
SPARSE_RECORDS = {"steps": 40, "every": 20, "measure": "distance"}  # so that a time repeats the runs when it is read


class State(NamedTuple):
    x: vr.Shared


class Hyper(NamedTuple):
    gamma: float


class Delayed(NamedTuple):
    gamma: float
    tau: int


def declared_class(patch, folder):
    config = {}

    @vr.compressor(delta=lambda d: config["delta"], bits=lambda d: config["bits"])
    def edited_half(v, gen):
        return v / 2

    def edit(version):
        config.update(delta=(0.75, 0.9, 0.75)[version], bits=(8, 8, 64)[version])

    settings = {"compressor": edited_half, "steps": 40, "network": NETWORK}
    return edit, lambda: vr.guarantee(vr.Experiment("ef_sgd(lr=0.1)", QUADRATIC, **settings))


def compressors_on_two_links(patch, folder):
    @vr.compressor(delta=0.1, bits=lambda d: d)
    def edited_share(v, gen):
        return v / float(os.environ["DIVISOR"])

    @vr.method(state=State, hyper=Hyper)
    def edited_links(s, w, h, t):
        return State(s.x - h.gamma * vr.compress(w, vr.mean(w, vr.compress(w, vr.grad(w, s.x)))))

    def ask():
        return vr.simulate(
            vr.Experiment(
                edited_links, QUADRATIC, {"lr": 0.2}, compressor={"downlink": edited_share()}, **SPARSE_RECORDS
            )
        )

    return lambda version: patch.setenv("DIVISOR", str(1 + version)), ask


def patched_compressor(patch, folder):
    leave_only_the_runs(patch)

    def edit(version):
        patch.setattr(TopK, "rows", lambda self, v, *others: (1, -1, 0.5)[version] * v)

    e = vr.Experiment(
        "ef_sgd(lr=0.1)", "quadratic(d=4, n=2, mu=0.5, sigma2=0.01)", compressor="topk:2", steps=100, seeds=4
    )
    return edit, lambda: vr.guarantee(e).mean.tolist()


def parabola(curvature, **options):
    """Its declared constants are true for curvatures from 0.5 to 1."""
    constants = {"L": 1, "mu": 0.5, "f_star": 0, "x_star": np.zeros(2)}
    functions = (lambda x: curvature() * x @ x / 2, lambda X: curvature() * X)
    return vr.make_problem("edited_parabola", 1, 2, *functions, constants, start=[1, 2], check=False, **options)


def problem_in_a_file(patch, folder):
    file = folder / "curvature"
    problem = parabola(lambda: float(file.read_text()))

    def ask():
        return vr.guarantee(vr.Experiment("gd(lr=0.2)", problem, **SPARSE_RECORDS))

    return lambda version: file.write_text(("1", "1.5", "0.6")[version]), ask


def accumulated_gradients(patch, folder):
    problem = parabola(lambda: 1 / float(os.environ["DIVISOR"]), noise="two_point", sigma2=1e-4)

    def ask():
        return vr.simulate(vr.Experiment("sgd(lr=0.2)", problem, accumulate=2, **SPARSE_RECORDS))

    return lambda version: patch.setenv("DIVISOR", str(1 + version / 2)), ask


def term_of_a_sum(patch, folder):
    config = {"weight": 1}
    vr.make_term(
        "edited_term",
        "convex",
        value=lambda x: config["weight"] * x @ x / 2,
        prox=lambda v, gamma: v / (1 + gamma * config["weight"]),
    )

    e = vr.Experiment("proximal_gradient(lr=0.1)", f"f: {QUADRATIC} + h: edited_term", **SPARSE_RECORDS)
    return lambda version: config.update(weight=1 + version), lambda: vr.simulate(e)


def asynchronous_step(patch, folder):
    config = {"gradients": 1}

    @vr.method(state=State, hyper=Delayed)
    def edited_async(s, w, h, t):
        x = vr.stale(w, s.x)
        g = vr.grad(w, x)
        for _ in range(config["gradients"] - 1):
            g = vr.grad(w, x - h.gamma * g)
        return State(s.x - h.gamma * vr.mean(w, g))

    e = vr.Experiment(edited_async, QUADRATIC, {"lr": 0.1, "tau": 2}, sampled=1, steps=40, network={"compute": "1s"})
    return lambda version: config.update(gradients=1 + version), lambda: vr.simulate(e)


def operator(patch, folder):
    config = {"factor": 1}

    @dataclass(frozen=True)
    class EditedShrink(vr.Operator):
        def apply(self, v):
            return config["factor"] * v

        def each(self, a):
            yield a.v @ a.v - a.u @ a.u

    @vr.method(state=State, hyper=Hyper)
    def edited_shrinking(s, w, h, t):
        return State(s.x - h.gamma * vr.mean(w, EditedShrink()(w, vr.grad(w, s.x))))

    def ask():
        try:
            vr.check_operator(EditedShrink(), trials=2)
        except vr.UsageError as fault:
            return str(fault)
        return vr.simulate(vr.Experiment(edited_shrinking, QUADRATIC, {"lr": 0.2}, **SPARSE_RECORDS))

    return lambda version: config.update(factor=(1, 2, 0.5)[version]), ask


def graph(patch, folder):
    def edit(version):
        @vr.topology
        def edited_graph(n):
            return nx.Graph([*nx.path_graph(n).edges, (0, 1 + version)])

    topology = "random_matchings(graph=edited_graph, p=0.5, optimised=true)"
    e = {"problem": "quadratic(n=5, d=2, zeta2_star=1)", "topology": topology, "steps": 5}
    return edit, lambda: vr.simulate("gossip_sgd(lr=0.1)", **e).final["x"].tolist()


def pytorch_model(patch, folder):
    torch = pytest.importorskip("torch")
    patch.setenv("DIVISOR", "1")
    module = torch.nn.Linear(2, 1, bias=False)
    torch.nn.init.ones_(module.weight)

    def loss(outputs, targets):
        return ((outputs - targets) ** 2).mean() / float(os.environ["DIVISOR"])

    problem = vr.torch_problem(module, loss, [(torch.eye(2), torch.zeros(2, 1))] * 2, batch=2)
    e = vr.Experiment("sgd(lr=0.2)", problem, **SPARSE_RECORDS | {"measure": "grad_norm"})
    return lambda version: patch.setenv("DIVISOR", str(1 + version)), lambda: vr.simulate(e)


SUBJECTS = [
    declared_class,
    compressors_on_two_links,
    patched_compressor,
    problem_in_a_file,
    accumulated_gradients,
    term_of_a_sum,
    asynchronous_step,
    operator,
    graph,
    pytorch_model,
]


def read(result):
    if not isinstance(result, vr.History | vr.Guarantee):
        return result
    return getattr(result, "verdict", None), result.time_to()


def empty_the_caches(patch, folder):
    """Machine code stays, since other code holds its addresses, and so does the catalogue of methods."""
    patch.setattr("verify_rates.solvers._caching.result_cache.folder", lambda: folder)
    patch.setattr("verify_rates._job.guarantees.proofs.cache._latest", {})
    modules = [module for name, module in list(sys.modules.items()) if name.startswith("verify_rates.")]
    caches = {value for module in modules for value in vars(module).values() if type(value) is type(cache(len))}
    staying = ("._kernels.", ".compiler.", ".cycles", "solvers.method", ".source_files", ".code_digests")
    for one in caches:
        if not any(part in one.__module__ for part in staying):
            one.cache_clear()


@pytest.mark.exhaustive(in_ci=[f"{subject.__name__}-0" for subject in SUBJECTS])
@pytest.mark.parametrize("seed", range(4))
@pytest.mark.parametrize("subject", SUBJECTS)
def test_edits_and_calls_give_the_answers_of_empty_caches(subject, seed, monkeypatch, tmp_path):
    monkeypatch.setenv("VERIFY_RATES_KEEP_THEOREMS", "1")
    fresh = []
    for version in range(3):
        empty_the_caches(monkeypatch, tmp_path / str(version))
        edit, ask = subject(monkeypatch, tmp_path)
        edit(version)
        fresh.append(read(ask()))
    assert len(set(map(repr, fresh))) == 3

    generator = random.Random(seed)
    results = []
    for version in generator.sample(range(3), 3) + generator.choices(range(3), k=2 * seed):
        edit(version)
        results.append((version, ask()))
        # The new result is read at once, or else only after later edits.
        for then, result in results if generator.random() < 0.5 else results[:-1]:
            try:
                assert read(result) == fresh[then]
            except vr.UsageError as refusal:
                assert then != version and CHANGED in str(refusal)
    for version, result in results:
        edit(version)
        assert read(result) == fresh[version]


@pytest.mark.slow
def test_late_work_refuses_a_changed_problem(monkeypatch):
    monkeypatch.setenv("CURVATURE", "1")
    e = vr.Experiment("gd(lr=2.5)", parabola(lambda: float(os.environ["CURVATURE"])), steps=5)
    runs, check = vr.simulate(e), vr.guarantee(e, tune=True)
    copied = pickle.loads(pickle.dumps(runs))
    monkeypatch.setenv("CURVATURE", "0.9")
    for work in (lambda: check.tuned, lambda: check.covered, runs.assumptions, lambda: vr.guarantee(copied)):
        with pytest.raises(vr.UsageError, match=f"the problem edited_parabola {CHANGED}"):
            work()


def test_a_log_is_no_edit():
    log = []
    runs = vr.simulate(vr.Experiment("gd(lr=0.2)", parabola(lambda: log.append(0) or 1), **SPARSE_RECORDS))
    assert runs.time_to()["simulated_steps"] == 6  # 0.64^6 < 0.1 < 0.64^5


@pytest.mark.slow
@pytest.mark.parametrize("kind", [np.array, sparse.csr_array])
@pytest.mark.parametrize("name", ["A", "y", "lam"])
def test_data_may_change_only_before_their_first_use(kind, name):
    problem = vr.get_problem("ridge", data=(kind(np.eye(4)), np.ones(4)), n=2)
    vars(problem)[name] *= 1.5
    runs = vr.simulate("gd(lr=0.1)", problem, steps=2)
    vars(problem)[name] *= 1.5
    for work in (lambda: vr.guarantee(runs), runs.assumptions, lambda: vr.simulate("gd(lr=0.1)", problem, steps=2)):
        with pytest.raises(vr.UsageError, match=f"the problem's {name} was changed"):
            work()


@pytest.mark.slow
@pytest.mark.parametrize("kind", [np.array, sparse.csr_array])
def test_data_may_change_between_runs_that_need_no_constants(kind):
    def run(problem):
        return vr.simulate("gd(lr=0.1)", problem, steps=2, measures=["grad_norm"])

    problem, doubled = (vr.get_problem("ridge", data=(kind(k * np.eye(4)), np.ones(4)), n=2, lam=0.1) for k in (1, 2))
    before = run(problem)
    problem.A *= 2
    assert np.array_equal(run(problem).values["grad_norm"], run(doubled).values["grad_norm"])
    with pytest.raises(vr.UsageError, match="the problem's A was changed"):
        vr.guarantee(before)
