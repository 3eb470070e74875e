"""Step functions against plain loops in their papers' own variables, and what they send against counts by hand."""

import itertools
import math

import numpy as np
import pytest

import verify_rates as vr
from verify_rates.problems._columns import Columns
from verify_rates.solvers._engine.plan import generators
from verify_rates.solvers._engine.run import simulate
from verify_rates.solvers.compressors import get_compressor
from verify_rates.solvers.method import Method
from verify_rates.solvers.methods.gd import Hyper, State
from verify_rates.solvers.topologies import get_topology
from verify_rates.theory.papers import ab_training, cocoa, decoupled_diloco, gtopk, loscar, resource_allocation
from verify_rates.theory.protocols._messages import RankClocks

ROUNDING = 1e-10  # of a few dozen steps
D = 12
START = np.random.default_rng(1).normal(size=D)


@pytest.fixture(params=["numpy", pytest.param("numba", marks=pytest.mark.slow)])
def run(request):
    def final(method, problem, hyper, steps, **more):
        history = simulate(method, problem, hyper, steps=steps, engine=request.param, **{"x0": START} | more)
        return {name: field[0] for name, field in history.final.items()}

    return final


def quadratic(n):
    return vr.get_problem("quadratic", n=n, d=D, mu=0.3, zeta2_star=1.0, common=False)


def close(expected):
    return pytest.approx(expected, abs=ROUNDING)


# --- CO2 -------------------------------------------------------------------------------------------------------------


def test_co2_applies_the_rounds_of_adam_one_round_late(run):
    problem = quadratic(3)
    y, momentum, late, m, v = START, 0, 0, 0, 0
    for first in range(1, 21, 4):
        x = np.tile(y, (3, 1))
        for t in range(first, first + 4):
            g = problem.grads(x)
            m, v = 0.9 * m + 0.1 * g, 0.95 * v + 0.05 * g**2
            x = x - 0.05 * m / (1 - 0.9**t) / (np.sqrt(v / (1 - 0.95**t)) + 1e-8)
        momentum = np.clip(0.5 * momentum + late, -0.2, 0.2)
        late = y - x.mean(axis=0)
        y = y - 0.8 * momentum
    assert np.abs(momentum).max() == 0.2
    assert run("co2_adam", problem, {"gamma": 0.05, "H": 4, "alpha": 0.8, "beta": 0.5, "limit": 0.2}, 20)["y"] == close(
        y
    )


# --- CoCoA -----------------------------------------------------------------------------------------------------------

SAMPLES = np.random.default_rng(2).normal(size=(9, D)) / 2
TARGETS = np.random.default_rng(3).normal(size=9)
RIDGE = {"data": (SAMPLES, TARGETS), "n": 3, "lam": 0.5}


def dual_columns():
    """The dual as CoCoA sees it: column i is a_i/(lam N), and machine k holds the samples of worker k."""
    dual = vr.get_problem("ridge_dual", **RIDGE)
    parts = tuple(tuple(range(dual.d)[dual._own(k)]) for k in range(dual.n))
    A, free = dual.A.T / (dual.lam * dual.d), {"l1": 0.0, "low": -np.inf, "high": np.inf}
    return Columns(A, np.zeros(D), dual.y / dual.d, 1 / dual.lam, 1 / dual.d, parts=parts, **free)


@pytest.mark.parametrize("nu", [1, 1 / 3])
def test_cocoa_is_a_loop_over_dual_variables(run, nu):
    columns = dual_columns()
    gamma, lam = 0.2, RIDGE["lam"]
    a = np.zeros(9)
    for _ in range(5):
        v, after = columns.A @ a, a.copy()
        for part in map(list, columns.parts):
            change, own = np.zeros(len(part)), columns.A[:, part]
            for _ in range(4):
                slopes = columns.w(v + 3 * nu * own @ change)
                change += gamma * lam / nu * (columns.dual_point(slopes)[part] - a[part] - change)
            after[part] += nu * change
        a = after
    hyper = {"gamma": gamma, "H": 4, "ridge": lam, "divisor": 1 / nu}
    assert run("cocoa", vr.get_problem("ridge", **RIDGE), hyper, 20, x0=np.zeros(D))["y"] == close(columns.A @ a)


@pytest.mark.slow
@pytest.mark.parametrize("nu", [1, 1 / 3])
def test_many_local_steps_of_cocoa_are_exact_solves(run, nu):
    columns = dual_columns()
    a, _ = next(itertools.islice(cocoa.rounds(columns, nu, 3 * nu), 3, None))
    hyper = {"gamma": 0.25, "H": 250, "ridge": RIDGE["lam"], "divisor": 1 / nu}
    assert run("cocoa", vr.get_problem("ridge", **RIDGE), hyper, 750, x0=np.zeros(D))["y"] == close(columns.A @ a)


# --- gTop-k ----------------------------------------------------------------------------------------------------------


@pytest.mark.parametrize("n", [1, 2, 8])
def test_gtopk_is_the_released_tree(run, n):
    problem = quadratic(n) if n > 1 else vr.get_problem("quadratic", n=1, d=D)
    x, residuals = START.copy(), np.zeros((n, D))
    for _ in range(30):
        pairs, residuals = gtopk.step(residuals, problem.grads(x), 3, RankClocks(n, 0, 0))
        for index, value in pairs.items():
            x[index] -= 0.1 * value / n
    final = run("gtopk", problem, {"gamma": 0.1}, 30, compressor="topk:3")
    assert (final["x"], final["e"]) == (close(x), close(np.array(residuals)))


@pytest.mark.parametrize("n", [3, 5, 7])
def test_a_tree_takes_any_number_of_workers(run, n):
    plain = run("gd", quadratic(n), {"gamma": 0.1}, 5)
    assert run("gtopk", quadratic(n), {"gamma": 0.1}, 5, compressor="identity")["x"] == close(plain["x"])


@pytest.mark.slow
def test_gtopk_costs_what_its_paper_says():
    message = 10 * (32 + 10)
    sent = vr.traffic("gtopk", d=1024, n=8, compressor="topk:10")
    assert sent.up_per_step == sent.down_per_step == message
    network = {"compute": 1, "latency": 2, "bandwidth": message / 5, "size": 4096, "n": 8, "compressor": "topk:10"}
    line = vr.timeline("gtopk", collective="binomial_tree", **network)
    assert line.seconds_per_step == pytest.approx(1 + 2 * math.log2(8) * (2 + 5))
    plain = vr.timeline("gtopk", **network)
    assert plain.seconds_per_step == pytest.approx(1 + 2 + 5) and "binomial_tree" in str(plain)


# --- HET -------------------------------------------------------------------------------------------------------------


class Line:
    """A cached row."""

    def __init__(self, value):
        self.value, self.version, self.pending, self.updates = value.copy(), 0, 0 * value, 0


@pytest.mark.slow
@pytest.mark.parametrize(("pull", "push"), [(0, 0), (2, 2), (5, 1), (1, 3)])
def test_het_is_the_released_cache(run, pull, push):
    problem = vr.get_problem("embedding", n=3, m=8, vocabulary=6, width=2, batch=2)
    gens, _ = generators(3, 0, 0)
    table, versions = START.reshape(6, 2).copy(), [0] * 6
    caches = [[Line(row) for row in table] for _ in range(3)]
    pushes, fetches = np.zeros((2, 3, 6))
    for _ in range(60):
        batches = [(gen.random(2) * 8).astype(int) for gen in gens]
        for tokens, cache, batch, fetched in zip(problem.tokens, caches, batches, fetches, strict=True):
            for key in set(tokens[batch]):
                if versions[key] - cache[key].version > pull:
                    cache[key].version, cache[key].value = versions[key], table[key] + cache[key].pending
                    fetched[key] += 1
        for i, (cache, batch) in enumerate(zip(caches, batches, strict=True)):
            for key in set(problem.tokens[i, batch]):
                line = cache[key]
                update = (
                    -0.1 * sum(line.value - problem.targets[i, j] for j in batch if problem.tokens[i, j] == key) / 2
                )
                line.value, line.pending, line.updates = line.value + update, line.pending + update, line.updates + 1
                if line.updates > push:
                    table[key] += line.pending
                    versions[key] += line.updates
                    line.version, line.pending, line.updates = line.version + line.updates, 0 * update, 0
                    pushes[i, key] += 1
    final = run("het", problem, {"gamma": 0.1, "pull": pull, "push": push}, 60)
    assert final["x"] == close(table.ravel())
    assert final["y"] == close(np.array([[line.value for line in cache] for cache in caches]).reshape(3, D))
    assert 0 < pushes.max() <= 60 / (push + 1)  # as the step promises with seldom
    charged = vr.traffic("het", {"pull": pull, "push": push}, d=D, n=3).down_per_step / (32 * D)
    assert 0 < fetches.max() <= 60 * charged


@pytest.mark.slow
def test_het_fetches_alike_for_every_pull_up_to_push(run):
    problem = vr.get_problem("embedding", n=3, m=8, vocabulary=6, width=2, batch=2)
    caches = {pull: run("het", problem, {"gamma": 0.1, "pull": pull, "push": 3}, 40)["y"] for pull in (0, 3, 4)}
    assert caches[0] == close(caches[3])
    assert caches[4] != close(caches[3])


def test_het_sends_a_share_of_its_table():
    sent = vr.traffic("het", {"push": 99}, d=1000, n=8)
    assert (sent.up_per_step, sent.down_per_step) == pytest.approx((32 * 10, 7 * 32 * 10))
    assert "without indices" in str(sent)
    line = vr.timeline("het", {"push": 99}, compute=1, latency=1, bandwidth=320, size=4000, n=8)
    assert line.seconds_per_step == pytest.approx(1 + 1 + 7) and "download of 7 messages" in str(line)


# --- Gradient dropping, and allocation with delays --------------------------------------------------------------------


def test_gradient_dropping_applies_its_momentum_after_the_average(run):
    problem = quadratic(3)
    x, momentum, unsent = START.copy(), np.zeros(D), np.zeros((3, D))
    for _ in range(30):
        unsent += problem.grads(x)
        momentum *= 0.7
        for own in unsent:
            largest = np.argsort(np.abs(own))[-2:]
            momentum[largest] += own[largest] / 3
            own[largest] = 0
        x -= 0.05 * momentum
    assert run("gradient_dropping", problem, {"gamma": 0.05, "beta": 0.7}, 30, compressor="topk:2")["x"] == close(x)


@pytest.mark.slow
@pytest.mark.parametrize("tau", [0, 3])
def test_delayed_agents_trade_on_messages_with_the_same_stamp(run, tau):
    problem = quadratic(5)
    shares, sent = np.tile(START, (5, 1)), []
    for t in range(30):
        slopes = problem.grads(shares)
        sent.append(np.sign(slopes) * np.exp(0.2 * np.rint(np.log(np.abs(slopes)) / 0.2)))
        if t >= tau:
            for i, side in itertools.product(range(5), (-1, 1)):
                shares[i] -= 0.2 / 3 * (sent[t - tau][i] - sent[t - tau][(i + side) % 5])
    links = {"topology": "ring", "compressor": "logarithmic(step=0.2)"}
    final = run("resource_delayed", problem, {"gamma": 0.2, "tau": tau}, 30, **links)
    assert final["x"] == close(shares)
    assert final["x"].sum(axis=0) == close(5 * START)


# --- AB-training -----------------------------------------------------------------------------------------------------


@pytest.mark.parametrize("rows", [3, 4])
def test_ab_training_is_a_loop_over_factors(run, rows):
    problem, gamma = quadratic(4), 0.1

    def gradients(products):
        return problem.grads(np.reshape(products, (4, D))).reshape(4, rows, -1)

    def on_the_whole_matrix(W, steps):
        for _ in range(steps):
            W = W - gamma * gradients([W] * 4).mean(axis=0)
        return W

    W, ranks = on_the_whole_matrix(START.reshape(rows, -1), 3), []
    for period in range(4):
        A, B = ab_training.balanced_factors(W)
        ranks.append(ab_training.cut(np.linalg.svd(W, compute_uv=False), 0.4) if period else 3)
        As, Bs = [A[:, : ranks[-1]]] * 4, [B[: ranks[-1]]] * 4
        for _ in range(4):
            G = gradients([A @ B for A, B in zip(As, Bs, strict=True)])
            As[:2] = [As[0] - gamma * G[:2].mean(axis=0) @ Bs[0].T] * 2
            Bs[2:] = [Bs[2] - gamma * As[2].T @ G[2:].mean(axis=0)] * 2
        W = on_the_whole_matrix(ab_training.synchronised("with_stale", As, Bs, 2), 2)
    assert min(ranks) < 3
    hyper = {"gamma": gamma, "H": 6, "full": 2, "warmup": 3, "cutoff": 0.4, "group": 2, "rows": rows}
    assert run("ab_training", problem, hyper, 3 + 4 * 6)["y"] == close(W.ravel())


@pytest.mark.slow
def test_ab_training_leaves_its_node_only_for_full_steps_and_the_synchronisation():
    nodes = "hierarchical(per_node=2, local_latency=0, local_bandwidth=1e15)"
    network = {"compute": 1, "latency": 0, "bandwidth": 960, "size": 480, "n": 4, "collective": nodes}
    average = vr.timeline("gd", **network).seconds_per_round - 1
    line = vr.timeline("ab_training", {"H": 10, "full": 2}, **network)
    assert line.seconds_per_round == pytest.approx(10 + 3 * average)


# --- AET-SGD ---------------------------------------------------------------------------------------------------------


@pytest.mark.slow
@pytest.mark.parametrize(("topology", "degree", "tau"), [("ring", 2, 0), ("ring", 2, 1), ("complete", 4, 0)])
def test_aet_sgd_is_the_released_loop(run, topology, degree, tau):
    problem = quadratic(5)
    hears = [[j for j in range(5) if j != i and (degree == 4 or (i - j) % 5 in (1, 4))] for i in range(5)]
    x, t, sent = np.tile(START, (5, 1)), 0, []
    for length in (2, 4, 6, 8, 5, 5):
        gamma, own = 0.05 / (1 + 0.1 * math.sqrt(t)), np.zeros((5, D))
        for _ in range(length):
            update = -gamma * problem.grads(x)
            x, own, t = x + update, own + update, t + 1
        sent.append(own)
        if len(sent) > tau:
            x = x + np.array([sent[-1 - tau][neighbours].sum(axis=0) for neighbours in hears])
    hyper = {"gamma": 0.05, "growth": 2, "warmup": 20, "H": 5, "decay": 0.1, "tau": tau, "degree": degree}
    assert run("aet_sgd", problem, hyper, t, topology=topology)["x"] == close(x)


@pytest.mark.parametrize(
    ("topology", "degree", "why"),
    [
        ("complete", 2, "a node has 4 neighbours; give degree=4"),
        ("ring", 4, "a node has 2 neighbours; give degree=2"),
        ("star", 4, "needs a regular graph"),
        ("path", 2, "needs a regular graph"),
        ("intermittent", 2, "needs a regular graph"),
        ((np.eye(5) + get_topology("ring", 5).W) / 2, 2, "weighs itself and its neighbours alike"),
    ],
)
def test_aet_sgd_refuses_a_graph_on_which_it_would_not_add_the_neighbours_updates(topology, degree, why):
    with pytest.raises(vr.UsageError, match=why):
        vr.simulate("aet_sgd", quadratic(5), {"gamma": 0.01, "degree": degree}, steps=1, topology=topology)


@pytest.mark.slow
def test_a_run_of_aet_sgd_counts_the_messages_of_its_growing_rounds():
    hyper = {"gamma": 0.01, "growth": 2, "warmup": 20, "H": 5}
    history = vr.simulate("aet_sgd", quadratic(5), hyper, steps=30, topology="ring", engine="numpy")
    assert history.bits[0, -1] == 6 * 2 * 32 * D


# --- DPSGD -----------------------------------------------------------------------------------------------------------


def test_dpsgd_adds_late_pushes_to_the_master(run):
    problem, master, pushes = quadratic(3), START, [0, 0]
    for _ in range(6):
        copies = np.tile(master, (3, 1))
        for _ in range(4):
            copies = copies - 0.05 * problem.grads(copies)
        pushes.append(copies.mean(axis=0) - master)
        master = master + pushes.pop(0)
    assert run("dpsgd", problem, {"gamma": 0.05, "H": 4, "tau": 2}, 24)["y"] == close(master)


# --- LOSCAR, Decoupled DiLoCo and the quantiser of resource allocation -----------------------------------------------


@pytest.mark.slow
@pytest.mark.parametrize("overwrite", [0, 1])
def test_loscar_with_two_speeds_is_the_protocol(run, overwrite):
    problem = quadratic(4)
    _, shared = generators(4, 0, 0)
    before, during = np.array([[1], [1], [3], [3]]), np.array([[1], [1], [2], [2]])
    x = np.tile(START, (4, 1))
    for _ in range(4):
        for t in range(3):
            x = x - 0.1 * (t < before) * problem.grads(x)
        sent = x
        for t in range(2):
            x = x - 0.1 * (t < during) * problem.grads(x)
        mask = get_compressor("randk:4")(np.ones((1, D)), [shared])[0] != 0
        x = np.where(mask, sent.mean(axis=0), x) if overwrite else loscar.merge(sent, x, mask)
    hyper = {"gamma": 0.1, "H": 5, "Q": 2, "slow": 2, "N_slow": 1, "Q_slow": 1, "overwrite": overwrite}
    assert run("loscar_unequal", problem, hyper, 20, compressor="randk:4")["x"] == close(x)


def test_decoupled_diloco_is_the_syncer_with_all_learners(run):
    problem = quadratic(3)
    x, y, u, under_way = np.tile(START, (3, 1)), START.copy(), np.zeros(D), {}
    for t in range(1, 15):
        x -= 0.1 * problem.grads(x)
        at = slice(4 * (t % 3), 4 * (t % 3) + 4)
        under_way[t + 2] = at, decoupled_diloco.rda((y - x)[:, at], np.ones(3))
        if t in under_way:
            at, merged = under_way[t]
            u[at] = 0.9 * u[at] + merged
            y[at] -= 0.7 * (merged + 0.9 * u[at])
            x[:, at] = y[at]
    hyper = {"gamma": 0.1, "H": 3, "parts": 3, "tau": 2, "adam": 0}
    assert run("decoupled_diloco", problem, hyper, 14)["x"] == close(x)
    assert vr.traffic("decoupled_diloco", hyper, d=120, n=3).up_per_round == 32 * 120


@pytest.mark.slow
@pytest.mark.parametrize("centres", [(0.0, 0.0), (1.0, -4.0)])
def test_directions_that_cancel_give_the_plain_mean(centres):
    c = np.array(centres)[:, None]
    known = {"L": 1, "mu": 1, "f_star": 0}
    problem = vr.make_problem(
        f"opposite_{c[0, 0]:g}", 2, 1, lambda x: (x[0] - c.mean()) ** 2 / 2, lambda X: X - c, known
    )
    hyper = {"gamma": 1, "H": 1, "tau": 0, "adam": 0, "alpha": 1, "beta": 0}
    assert simulate("decoupled_diloco", problem, hyper, steps=1, engine="numpy").final["y"][0] == close([c.mean()])


@pytest.mark.slow
@pytest.mark.parametrize("step", [0.2, 1.0])
def test_the_logarithmic_compressor_is_the_papers_quantiser(step):
    compressor = get_compressor(f"logarithmic(step={step})")
    v = np.append(START * 10.0 ** np.arange(-6, 6), 0)
    assert compressor(v[None], [None])[0] == pytest.approx([resource_allocation.log_quantiser(z, step) for z in v])
    assert not vr.check_compressor(compressor, 5)


# --- mistakes --------------------------------------------------------------------------------------------------------


@pytest.mark.parametrize(
    ("method", "given", "sentence"),
    [
        ("ab_training", {"hyper": {"gamma": 0.1, "group": 0}}, "needs rows >= 1 and group >= 1"),
        (lambda w, g: vr.cut_rank(w, vr.mean(w, g), 0, 0.1), {}, "needs rows >= 1 and cutoff >= 0"),
        ("resource_agent", {"compressor": "logarithmic(step=0)", "topology": "ring"}, "a step above 0"),
        (lambda w, g: vr.tree_mean(w, g), {}, "give a compressor"),
        (lambda w, g: vr.total(w, vr.seldom(w, g, 0)), {}, "a period of at least 1"),
    ],
)
def test_a_mistake_gets_a_sentence(method, given, sentence):
    if callable(method):
        pooled = method
        method = Method("pooling", lambda s, w, h, t: State(x=s.x - pooled(w, vr.grad(w, s.x))), State, Hyper)
    with pytest.raises(vr.UsageError, match=sentence):
        vr.simulate(method, quadratic(4), **{"hyper": {"gamma": 0.1}} | given, steps=12, engine="numpy")
