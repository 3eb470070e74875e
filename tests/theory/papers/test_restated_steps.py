"""A restated step takes the steps of the method that runs, and plain loops stay below the bounds that it gives."""

from dataclasses import replace

import numpy as np
import pytest

import verify_rates as vr
from verify_rates.checks._base.verdicts import Verdict, outcome
from verify_rates.checks._by_runs.formula import check_formula
from verify_rates.cli import main
from verify_rates.solvers.topologies import get_topology
from verify_rates.solvers.words import World
from verify_rates.theory.claims import claims
from verify_rates.theory.papers import aet_sgd, cocoa, demo, het, resource_allocation, salientgrads, signsgd_fd
from verify_rates.theory.protocols import _restated_steps as restated
from verify_rates.theory.protocols._floors import DURATION, START, Parabolas

CLAIMS = claims()
AGREE = 1e-9  # roundings of a few hundred steps
FAR = pytest.param(50, marks=pytest.mark.slow)  # a value of L at which the bound is proved anew
POWERS = {"mu": 1, "sigma2": 2, "zeta2_star": 2, "zeta2_sup": 2}  # of L, when all functions are multiplied by L


def scaled(stated, L, Delta2=0, **powers):
    """The stated bound at L = 1.  Otherwise the one that is proved for L times the functions."""
    if L == 1:
        return stated
    hyper = {name: value * L ** powers.get(name, 0) for name, value in stated.hyper.items()}
    given = dict(stated.assumptions, L=L)
    given |= {name: given[name] * L**power for name, power in POWERS.items() if name in given}
    if "Delta2" in given.get("compressor", {}):
        given["compressor"] = {"Delta2": given["compressor"]["Delta2"] * L**Delta2}
    proved = vr.rate(stated.method, hyper, **given)
    assert proved.checked
    numbers = {name: getattr(proved, name) for name in ("offset", "floor", "factor")}
    return replace(stated, hyper=hyper, assumptions=given, constant=stated.constant and proved.constant, **numbers)


def share_of(stated, values, start):
    """The largest ratio to the bound.  A linear rate takes the values from k = 1 on, and a mean those from j = 0 on."""
    k = np.arange(1, len(values) + 1)
    left, decay = (np.cumsum(values) / k, 1 / k) if stated.factor == 1 else (np.array(values), stated.factor**k)
    return (left / (decay * ((stated.constant or 0) * start + stated.offset) + stated.floor)).max()


class Replay(World):
    """Arrays, with the given functions for the other operations."""

    def __init__(self, n, **operations):
        self.n = n
        vars(self).update(operations)

    def mean(self, v):
        return v.mean(axis=0)

    def spread(self, v):
        return np.tile(v, (self.n, 1))

    def sign(self, v):
        return np.sign(v)

    def sqnorm(self, v):
        return (v * v).sum(axis=-1).mean()

    def require(self, a, relation, b):
        assert relation == "<=" and a <= b, "the restated step does not cover this"


class Quadratics(Parabolas):
    """Worker i has the gradient ``A_i x + slope_i``, and the slopes add up to 0."""

    def __init__(self, A, slopes):
        super().__init__(0 * slopes)
        self.A, self.slopes = A, slopes

    def grads(self, x, gens=None, xp=None):
        return np.einsum("nij,nj->ni", self.A, np.broadcast_to(x, self.slopes.shape)) + self.slopes

    def point_with(self, gradients):
        return np.linalg.solve(self.A, (gradients - self.slopes)[..., None])[..., 0]


def quadratics(seed, mu, L):
    """Four workers in the plane, with the curvatures mu and L, x* = 0 and zeta2_star = L^2."""
    rng = np.random.default_rng(seed)
    turn = np.linalg.qr(rng.normal(size=(4, 2, 2)))[0]
    slopes = rng.normal(size=(4, 2))
    slopes -= slopes.mean(axis=0)
    A = turn * rng.choice([mu, L], (4, 1, 2)) @ turn.swapaxes(1, 2)
    return Quadratics(A, L * slopes / np.sqrt((slopes**2).sum(axis=1).mean()))


def states_of(method, problem, hyper, steps, **options):
    given = {"every": 1, "keep_states": True, "engine": "numpy", "measures": (), **options}
    return {name: kept[0] for name, kept in vr.simulate(method, problem, hyper, steps=steps, **given).states.items()}


# --- the claims ------------------------------------------------------------------------------------------------------


@pytest.mark.slow
@pytest.mark.parametrize("name", ["constant", "offset", "floor"])
def test_a_bound_below_the_proved_one_is_undecided(monkeypatch, name):
    assert outcome(check_formula(CLAIMS["demo.floor_bound"], {})) is Verdict.HOLDS
    monkeypatch.setattr(demo, "_AT_THE_FLOOR", replace(demo._AT_THE_FLOOR, **{name: 0.5}))
    assert outcome(check_formula(CLAIMS["demo.floor_bound"], {})) is Verdict.INCONCLUSIVE


@pytest.mark.slow
def test_a_linear_rate_is_undecided_with_a_smaller_factor_or_without_a_proof(monkeypatch):
    stated = replace(cocoa._RATE, method="gd", hyper={"gamma": 1})
    for changes, verdict in (
        ({}, Verdict.HOLDS),
        ({"factor": 0.97}, Verdict.INCONCLUSIVE),
        ({"factor": 1}, Verdict.INCONCLUSIVE),
        ({"hyper": {"gamma": 3}}, Verdict.INCONCLUSIVE),
    ):
        monkeypatch.setattr(cocoa, "_RATE", replace(stated, **changes))
        assert outcome(check_formula(CLAIMS["cocoa.rate"], {})) is verdict


def test_a_stated_rate_lists_its_constants():
    assert demo._RATE.text == (
        "Let every f_i have a curvature between -L and L, and L = 1, n = 4, d = 2, sigma2 = 1, zeta2_sup = 1, "
        "Delta2 = 1e-08. Let the noise of the gradients have mean 0, and be independent across workers and steps. "
        "Then mean_{j<k} E||grad f(x_j)||_1 <= (1100*F0 + 0.04)/k + 0.5 for all k >= 1."
    )


def test_a_stated_rate_without_noise_says_so():
    """With a noise of variance 1, the shares keep a squared distance of 0.009, while the bound falls to 0."""
    assert "Let all gradients be exact." in CLAIMS["resource_allocation.rate.exact"].statement


def test_a_claim_with_a_check_of_its_own_shows_no_setting_that_it_does_not_have(capsys):
    with pytest.raises(SystemExit, match="0"):
        main(["show", "het.rate"])
    shown = capsys.readouterr().out
    assert "sigma2 = 1" in shown and "noise=False" not in shown and "strongly_convex" not in shown


def run_of_the_floor(paper):
    """The states at the shorter step size, after a test that the bound beside it has the same parameters."""
    point, stated = CLAIMS[f"{paper.__name__.rpartition('.')[2]}.floor"].grid[-1], paper._AT_THE_FLOOR
    problem, hyper = Parabolas(point["centres"]), {"gamma": point["gamma"], **point["hyper"]}
    assert hyper == {name: value for name, value in stated.hyper.items() if name != "voters"}
    assert (stated.assumptions["n"], stated.assumptions.get("d", problem.d)) == (problem.n, problem.d)
    assert stated.assumptions["zeta2_sup"] == pytest.approx(problem.constants.zeta2_sup)
    options = {"compressor": point["compressor"], "x0": problem.minimiser + START}
    return problem, states_of(point["method"], problem, hyper, round(DURATION / point["gamma"]), **options)


# --- signSGD-FD ------------------------------------------------------------------------------------------------------


def votes(gradient, x, n, gamma, steps, repaired=True):
    """The released rule in one dimension, for many runs at once.  Yields the models, their gradients and the result."""
    wrong = np.zeros((n, len(x)))
    for t in range(steps):
        g = gradient(x)
        sent, errors = np.where(g >= 0, 1, -1), wrong / max(t, 1)
        weights = np.clip(np.log((1 - errors + 1e-5) / (errors + 1e-5)), -10, 10)
        if repaired:
            weights = np.where(weights.sum(axis=0) > 0, weights, 1)
        decoded = np.sign((weights * sent).sum(axis=0))
        yield x, g, decoded
        x, wrong = x - gamma * decoded, wrong + (1 - sent * decoded) / 2


def locking(L, gamma, steps, repaired=True):
    """20 runs of 15 equal workers on L x^2/2 from x = 0.1, as in signsgd_fd.locking."""
    rng = np.random.default_rng(0)
    return votes(lambda x: L * (x + rng.normal(size=(15, 20))), np.full(20, 0.1), 15, gamma, steps, repaired)


def replay_votes(run):
    h = restated.Voters(gamma=1, voters=15)
    for x, g, decoded in run:
        between = np.select([decoded > 0, decoded < 0], [g.max(axis=0), g.min(axis=0)], 0)

        def robust_mean(v, name, more, numbers, between=between):
            assert ((between - v.mean(axis=0)) ** 2 <= numbers[0] * v.var(axis=0)).all()
            return np.tile(between, (15, 1))

        world = Replay(15, grad=lambda _, g=g: g, operate=robust_mean)
        assert restated.UNANIMOUS_VOTE.step(restated.Model(x), world, h, 0).x == pytest.approx(x - decoded)


@pytest.mark.slow
def test_the_restated_vote_covers_the_variant_and_not_the_released_weights():
    replay_votes(locking(1, 0.01, 400))
    with pytest.raises(AssertionError):
        replay_votes(locking(1, 0.01, 400, repaired=False))


@pytest.mark.slow
@pytest.mark.parametrize("L", [1, 50])
def test_the_variant_of_the_vote_stays_below_its_bound(L):
    stated = scaled(signsgd_fd._RATE, L)
    assert stated.hyper["voters"] == stated.assumptions["n"] == 15
    values = [L * abs(x).mean() for x, _, _ in locking(L, stated.hyper["gamma"], 3000)]
    assert share_of(stated, values, L * 0.1**2 / 2) < 1


@pytest.mark.exhaustive
def test_the_floor_of_the_vote_is_that_of_the_variant_and_lies_below_its_bound():
    problem, states = run_of_the_floor(signsgd_fd)
    x = states["x"][:, 0]
    own = [model[0] for model, _, _ in votes(problem.grads, x[:1], 3, 0.002, len(x))]
    assert own == pytest.approx(x, abs=AGREE) and abs(x[-1]) == pytest.approx(1, abs=0.01)
    assert signsgd_fd._AT_THE_FLOOR.hyper["voters"] == problem.n
    assert 0.2 < share_of(signsgd_fd._AT_THE_FLOOR, abs(x), problem.value(x[:1])) < 1


# --- DeMo ------------------------------------------------------------------------------------------------------------


@pytest.mark.slow
@pytest.mark.parametrize("L", [1, 50])
def test_demo_with_a_hard_threshold_stays_below_its_bound(L):
    """The noise is skewed, which the sign does not average out.  The runs start at the minimiser."""
    stated, rng = scaled(demo._RATE, L, Delta2=2), np.random.default_rng(0)
    gamma, beta, alpha = (stated.hyper[name] for name in ("gamma", "beta", "alpha"))
    threshold = np.sqrt(stated.assumptions["compressor"]["Delta2"] / 2)
    slopes = np.array([3, -1, -1, -1])[:, None, None] / np.sqrt(6)
    x, m, values = np.zeros((20, 2)), 0, []
    for _ in range(2000):
        values.append(L * abs(x).sum(axis=1).mean())
        noise = ((rng.random((4, 20, 2)) < 0.02) - 0.02) / np.sqrt(2 * 0.02 * 0.98)
        m = beta * m + (1 - beta) * L * (x + slopes + noise)
        sent = m * (abs(m) > threshold)
        x, m = x - gamma * np.sign(sent.mean(axis=0)), m - alpha * sent
    assert 0.05 < share_of(stated, values, 0) < 1


@pytest.mark.slow
def test_the_floor_of_demo_has_small_compression_errors_and_lies_below_its_bound():
    problem, states = run_of_the_floor(demo)
    left_out = (states["m"] ** 2).sum(axis=-1)  # since alpha = 1
    assert left_out.max() <= demo._AT_THE_FLOOR.assumptions["compressor"]["Delta2"]
    values = abs(states["x"] - problem.minimiser).sum(axis=1)
    assert values[-1] == pytest.approx(0.6, abs=0.05)
    assert share_of(demo._AT_THE_FLOOR, values, problem.value(states["x"][0])) < 1


# --- SalientGrads ----------------------------------------------------------------------------------------------------


@pytest.mark.slow
@pytest.mark.parametrize("L", [1, 50])
def test_salientgrads_stays_below_its_bound_with_the_gap_after_pruning_only(L):
    """The entries are coupled, so pruning moves the start, which is near the minimiser, off the mask's minimiser."""
    stated, best = scaled(salientgrads._RATE, L, gamma=-1), np.array([9.0, 6.0])
    A = L * np.array([[0.6, 0.4], [0.4, 0.6]])
    problem = Quadratics(np.tile(A, (4, 1, 1)), L * np.array([[1, 0], [-1, 0], [1, 0], [-1, 0]]) - A @ best)
    start = best + 0.01
    states = states_of("salientgrads", problem, stated.hyper, 500, compressor="topk:1", x0=start)
    mask = states["k"][-1] != 0
    errors = states["x"][:: stated.hyper["H"]].mean(axis=1) * mask - best
    values = ((errors @ A * mask) ** 2).sum(axis=1)
    after, before = (error @ A @ error / 2 for error in (errors[0], start - best))
    assert share_of(stated, values, after) < 1 < share_of(stated, values, before)


@pytest.mark.exhaustive
def test_the_floor_of_salientgrads_lies_off_its_mask():
    problem, states = run_of_the_floor(salientgrads)
    mask = states["k"][-1] != 0
    x = states["x"][::2].mean(axis=1) * mask
    assert abs(x[-1] - problem.minimiser) == pytest.approx(1.0 * ~mask, abs=1e-6)
    values = (((x - problem.minimiser) * mask) ** 2).sum(axis=1)
    assert share_of(salientgrads._AT_THE_FLOOR, values, problem.value(x[0])) < 1


# --- CoCoA and resource allocation -----------------------------------------------------------------------------------


def dual_ascent(method, problem, gamma, steps, **operations):
    world = Replay(4, implicit=lambda p, a, weights: problem.point_with(p), **operations)
    s = restated.Dual(x=np.zeros((4, 2)), p=np.zeros((4, 2)))
    for t in range(steps):
        s = method.step(s, world, method.hypers(gamma=gamma), t)
        yield s


@pytest.mark.slow
def test_cocoa_with_long_local_solves_is_the_restated_step():
    problem, H = quadratics(0, 0.2, 1), 130
    states = states_of("cocoa", problem, {"gamma": 1, "H": H, "ridge": 0.2}, 4 * H, x0=np.ones(2))
    for k, s in enumerate(dual_ascent(restated.EXACT_COCOA, problem, 0.2, 4), 1):
        assert s.x.mean(axis=0) == pytest.approx(states["y"][k * H], abs=AGREE)
        assert s.p == pytest.approx(states["p"][k * H], abs=AGREE)


@pytest.mark.exhaustive(in_ci=["1"])
@pytest.mark.parametrize("L", [1, FAR])
def test_exact_cocoa_stays_below_its_bound(L):
    stated, shares = scaled(cocoa._EXACT, L, gamma=1), []
    for seed in range(8):
        run = dual_ascent(stated.method, quadratics(seed, 0.01 * L, L), stated.hyper["gamma"], 200)
        shares.append(share_of(stated, [(s.x.mean(axis=0) ** 2).sum() for s in run], 0))
    assert 0.1 < max(shares) < 1


@pytest.mark.exhaustive(in_ci=["1"])
@pytest.mark.parametrize("L", [1, 50])
def test_cocoa_stays_below_its_bound(L):
    stated, shares = scaled(cocoa._RATE, L, gamma=-1, ridge=1), []
    gamma, H, ridge = (stated.hyper[name] for name in ("gamma", "H", "ridge"))
    for seed, far in ((seed, far) for seed in range(6) for far in (0, 100)):
        problem, y, p, values = quadratics(seed, ridge, L), np.array([far, 0.0]), 0, []
        for _ in range(200):
            x = np.tile(y, (4, 1))
            for _ in range(H):
                x = x - gamma * (problem.grads(x) - p)
            y = x.mean(axis=0)
            p = p - ridge * (x - y)
            values.append(y @ y)
        shares.append(share_of(stated, values, far**2))
    assert 0.01 < max(shares) < 1


def test_resource_allocation_is_dual_ascent_on_the_conjugates():
    """The costs' gradients are the inverses of the conjugates' gradients, and the first shares are 0."""
    conjugates, ring = quadratics(0, 0.1, 1), get_topology("ring", 4).W
    costs = Quadratics(np.linalg.inv(conjugates.A), conjugates.point_with(0))
    options = {"compressor": "hard_threshold(lam=0.5)", "topology": "ring", "x0": np.zeros(2)}
    shares = states_of("resource_agent", costs, {"gamma": 0.05}, 50, **options)["x"]
    operations = {"compress": lambda v: v * (abs(v) >= 0.5), "gossip": lambda v: ring @ v}
    run = dual_ascent(restated.DUAL_ALLOCATION, conjugates, 0.05, 50, **operations)
    assert np.array([s.p for s in run]) == pytest.approx(shares[1:], abs=AGREE)


@pytest.mark.exhaustive(in_ci=["_EXACT-1"])
@pytest.mark.parametrize("L", [1, FAR])
@pytest.mark.parametrize("name", ["_RATE", "_EXACT"])
def test_resource_allocation_stays_below_its_bounds(name, L):
    """The best shares are the slopes of the conjugates, plus those of a marginal cost that is not 0."""
    stated, shares = scaled(getattr(resource_allocation, name), L, gamma=1), []
    grid = np.sqrt(2 * stated.assumptions["compressor"].get("Delta2", 0))
    for seed in range(8):
        conjugates, W = quadratics(seed, 0.1 * L, L), 1 / 4 + (-1) ** seed * (np.eye(4) - 1 / 4) / 2
        moved, values = np.zeros((4, 2)), []
        for _ in range(400):
            price = conjugates.point_with(moved) + 7.3
            sent = grid * np.round(price / grid) if grid else price
            moved = moved - stated.hyper["gamma"] * (sent - W @ sent)
            values.append(((moved - conjugates.slopes) ** 2).sum(axis=1).mean())
        shares.append(share_of(stated, values, 0))
    assert 0.05 < max(shares) < 1


# --- HET and AET-SGD -------------------------------------------------------------------------------------------------


class Recorded(Parabolas):
    """Gradients of four entries, each 0 or of size 1/2, that mostly point one way.  It keeps every call."""

    stochastic = True

    def __init__(self, n):
        super().__init__(np.zeros((n, 4)))
        self.calls = []

    def grads(self, x, gens=None, xp=None):
        is_needed = np.array([gen.random(4) for gen in gens]) < [1, 0.9, 0.5, 0.2]
        self.calls.append((np.array(x), is_needed * np.sign(x + 100 * np.array([1, 1, 1, 0]) + 0.001) / 2))
        return self.calls[-1][1]


def replay_copies(calls, h):
    """The restated step's iterates from 0, with the recorded copies and gradients."""
    s = restated.Model(np.zeros(4))
    for t, (copies, g) in enumerate(calls):
        world = Replay(h.adding, free=lambda _, copies=copies: copies, grad=lambda _, g=g: g)
        s = restated.STALE_COPIES.step(s, world, h, t)
    return s.x


def missed_by_het(n, pull, push):
    return pull + (n - 1) * push


def missed_by_aet_sgd(n, tau, longest):
    return (n - 1) * (tau + 1) * longest


@pytest.mark.slow
@pytest.mark.parametrize(("pull", "push"), [(0, 3), (9, 1), (5, 5)])
def test_the_restated_step_covers_the_reads_of_het(pull, push):
    problem, missed = Recorded(3), missed_by_het(3, pull, push)
    states = states_of("het", problem, {"gamma": 0.01, "pull": pull, "push": push}, 80, x0=np.zeros(4))
    calls = problem.calls[-80:]
    tables = states["x"] + states["u"].sum(axis=1)
    assert replay_copies(calls, restated.Missing(0.01, 3, missed)) == pytest.approx(tables[-1], abs=AGREE)
    lacking = abs(np.array([copies for copies, _ in calls]) - tables[:-1, None])
    assert lacking.max() <= 0.01 * missed / 2 + AGREE
    with pytest.raises(AssertionError, match="does not cover"):
        replay_copies(calls, restated.Missing(0.01, 3, missed / 3))


@pytest.mark.slow
@pytest.mark.parametrize("tau", [0, 2])
def test_the_restated_step_covers_aet_sgd_on_the_complete_graph_only(tau):
    hyper = {"gamma": 0.01, "growth": 2, "warmup": 20, "H": 8, "tau": tau}
    h, problem = restated.Missing(0.01, 5, missed_by_aet_sgd(5, tau, 8)), Recorded(5)
    states = states_of("aet_sgd", problem, hyper | {"degree": 4}, 100, topology="complete", x0=np.zeros(4))
    whole = states["x"][-1] + states["q"][-1].sum(axis=0)  # a round has just ended
    assert whole == pytest.approx(np.tile(replay_copies(problem.calls[-100:], h), (5, 1)), abs=AGREE)
    with pytest.raises(AssertionError, match="does not cover"):
        replay_copies(problem.calls[-100:], h._replace(reach=h.reach / 2))
    states_of("aet_sgd", problem, hyper, 100, topology="ring", x0=np.zeros(4))
    with pytest.raises(AssertionError, match="does not cover"):
        replay_copies(problem.calls[-100:], h)


def test_the_stated_bounds_count_the_updates_that_the_papers_values_miss():
    cache, nodes = het.PAPER.optimiser, aet_sgd.PAPER.optimiser
    assert het._RATE.hyper["reach"] == missed_by_het(cache.workers, **cache.hyper)
    assert aet_sgd._RATE.hyper["reach"] == missed_by_aet_sgd(nodes.workers, 5, nodes.hyper["H"])
    for paper in (het, aet_sgd):
        assert paper._RATE.hyper["adding"] == paper._RATE.assumptions["n"] == paper.PAPER.optimiser.workers


@pytest.mark.slow
@pytest.mark.parametrize("L", [1, FAR])
@pytest.mark.parametrize("paper", [het, aet_sgd], ids=["het", "aet_sgd"])
def test_copies_that_lag_as_far_as_they_may_come_close_to_the_bound(paper, L):
    """On L x^2/2 they lie at the minimiser, so x stays where it is."""
    stated = scaled(paper._RATE, L, gamma=-1, reach=1)
    gamma, n, reach = (stated.hyper[name] for name in ("gamma", "adding", "reach"))
    stuck = gamma * reach
    assert 0.8 < share_of(stated, np.full(10**6, (L * stuck) ** 2), L * stuck**2 / 2) < 1
    x, values = 10 * stuck, []
    for _ in range(20_000):
        values.append((L * x) ** 2)
        x -= gamma * n * L * (x - stuck)
    assert share_of(stated, values, L * (10 * stuck) ** 2 / 2) < 1
