"""Our bounds for the papers whose steps mask, weight or divide entries, and for Decoupled DiLoCo."""

from dataclasses import replace

import numpy as np
import pytest

import verify_rates as vr
from verify_rates.solvers._engine.run import simulate
from verify_rates.theory.claims import claims
from verify_rates.theory.papers import adaptive_dfl, decoupled_diloco, dgc, mt_dao, tailopt, zero_one_adam
from verify_rates.theory.protocols import _fragments
from verify_rates.theory.protocols._floors import DURATION, PLANE, START, Parabolas
from verify_rates.theory.protocols._restated_steps import RDA_KAPPA, ROBUST_DILOCO

BESIDE = {
    "adaptive_dfl.floor": adaptive_dfl._AT_THE_FLOOR,
    "decoupled_diloco.floor": decoupled_diloco._AT_THE_FLOOR,
    "dgc.floor": dgc._AT_THE_FLOOR,
    "dgc.floor.half": dgc._AT_HALF,
    "mt_dao.floor.clipping": mt_dao._WITH_CLIPPING,
    "mt_dao.floor.roots": mt_dao._WITH_LOCAL_ROOTS,
    "tailopt.floor": tailopt._AT_THE_FLOOR,
}
STATED = BESIDE | {
    module.__name__.rpartition(".")[2]: module._RATE
    for module in (adaptive_dfl, decoupled_diloco, dgc, mt_dao, tailopt, zero_one_adam)
}


def states(method, problem, hyper, steps, compressor=None, every=1):
    options = {"compressor": compressor, "x0": problem.minimiser + START, "engine": "numpy", "keep_states": True}
    return simulate(method, problem, hyper, steps=steps, every=every, **options).states


@pytest.mark.slow
@pytest.mark.parametrize("name", STATED)
def test_a_stated_bound_is_proved_and_a_lower_one_is_not(name):
    stated = STATED[name]
    assert stated.found().upper <= 1 < replace(stated, floor=0.9 * stated.floor).found().upper


@pytest.mark.exhaustive(in_ci=["adaptive_dfl.floor"])
@pytest.mark.parametrize("name", BESIDE)
def test_an_instance_has_the_values_and_meets_the_assumptions_of_the_bound_beside_it(name):
    stated, point = BESIDE[name], claims()[name].grid[-1]
    problem, hyper = Parabolas(point["centres"]), {"gamma": point["gamma"], **point["hyper"]}
    assert stated.hyper.items() <= hyper.items()
    assert (problem.n, problem.constants.zeta2_sup) == (stated.assumptions["n"], stated.assumptions["zeta2_sup"])

    run = states(point["method"], problem, hyper, round(DURATION / hyper["gamma"]), point["compressor"] or None)
    models = run["x"][0].reshape(len(run["x"][0]), -1, problem.d)
    assert np.sum(problem.grads(models) ** 2, axis=-1).mean(axis=-1).max() <= stated.assumptions.get("G2", np.inf)
    if "most" in hyper:
        assert run["v"].max() <= hyper["most"] ** 2
    errors = np.sum((models.mean(axis=1) - problem.minimiser) ** 2, axis=-1)
    assert point["least"] <= errors[-len(errors) // 4 :].mean() <= stated.floor


@pytest.mark.parametrize(("compressor", "is_equal"), [("topk:1", True), ("scaled_sign", False)])
def test_dgc_equals_its_variant_if_entries_are_sent_unchanged(compressor, is_equal):
    hyper = {"gamma": 0.02, "beta": 0.9}
    one, other = (states(name, Parabolas(PLANE), hyper, 30, compressor)["x"] for name in ("dgc", "dgc_residual"))
    assert np.array_equal(one, other) == is_equal


@pytest.mark.slow
def test_dgc_still_converges_with_a_quantiser():
    options = {"steps": 1500, "every": 1500, "compressor": "qsgd:1", "x0": np.linspace(1, 2, 8), "engine": "numpy"}
    run = simulate("dgc", Parabolas(np.zeros((4, 8))), {"gamma": 0.005, "beta": 0.9}, measures=["grad_norm"], **options)
    assert run.values["grad_norm"][0, -1] < 1e-3


# --- Decoupled DiLoCo ------------------------------------------------------------------------------------------------


def test_rda_needs_all_of_its_kappa():
    assert 0.98 * RDA_KAPPA < decoupled_diloco._robust(101, 1, 0).lower <= RDA_KAPPA


def test_the_restated_step_with_rda_as_its_mean_is_decoupled_diloco():
    class WithRda:
        def grad(self, x):
            return x - np.array(PLANE)

        def operate(self, v, *_):
            return decoupled_diloco.rda(v, np.ones(3))[None]

        def mean(self, v):
            return v.mean(axis=0)

        def spread(self, v):
            return v

        gathered = spread

    hyper = {"gamma": 0.05, "H": 3}
    s = ROBUST_DILOCO.state(np.full((3, 2), START), np.full(2, START), np.zeros(2))
    for t in range(12):
        s = ROBUST_DILOCO.step.source(s, WithRda(), ROBUST_DILOCO.hypers(**hyper), t)
    run = states("decoupled_diloco", Parabolas(PLANE), hyper | {"parts": 1, "tau": 0, "adam": 0}, 12)
    assert run["y"][0, -1] == pytest.approx(s.y)


FRAGMENTS = {"H": 4, "parts": 2, "tau": 1, "keep": 0, "beta": 0.5}


def after_an_impulse(time, steps):
    """FRAGMENTS as a plain loop.  At one step, the mean gradient and the first of two workers' deviation are 1."""
    x, y, u, under_way, models = np.zeros((2, 2)), np.zeros(2), np.zeros(2), {}, []
    for t in range(steps):
        models.append(x.copy())
        x[0] -= 2 * (t == time)
        if t in under_way:
            k, progress = under_way[t]
            u[k] = 0.5 * u[k] + progress
            y[k] -= 0.7 * (0.5 * u[k] + progress)
            x[:, k] = y[k]
        if t % 2:
            k = (t + 1) % 4 // 2
            under_way[t + 1] = k, y[k] - x[:, k].mean()
    return models


@pytest.mark.slow
def test_the_constants_of_fragments_cover_the_dense_kernels_of_a_plain_loop():
    H, steps, impulses = FRAGMENTS["H"], 240, 40
    x = np.array([after_an_impulse(time, steps) for time in range(impulses)])
    gains = -x[:, -1].mean(axis=1)
    is_counted = np.arange(impulses)[:, None] // H < np.arange(steps) // H
    K, J = x.mean(axis=2) + gains[:, None] * is_counted[..., None], x[:, :, 0] - x.mean(axis=2)
    a, b = (max(np.linalg.norm(kernel[..., entry], 2) for entry in range(2)) ** 2 for kernel in (K, J))
    a2, b2 = ((kernel**2).sum(axis=1).max() for kernel in (K, J))
    totals, squares = ((gains**power).reshape(-1, H, 2).sum(axis=1) for power in (1, 2))
    c = totals.min() / H
    r = (squares / totals).max() / c

    bound = _fragments.fragment_bound(FRAGMENTS)
    assert (bound.start, bound.noise) == pytest.approx((12 / c, 12 * gains.max() ** 2 / c))
    assert (bound.lag, bound.drift) == pytest.approx((32 * r * a2, 32 * r * b2))
    assert bound.spread >= 64 * r * b
    assert bound.limit <= 1 / max(2 * totals.max(), (8 * (a + b)) ** 0.5, (16 * r * a) ** 0.5)


@pytest.mark.slow
@pytest.mark.parametrize("L", [0.01, 100])
@pytest.mark.parametrize(("terms", "factor"), [(["start"], 20), (["noise", "lag", "drift"], 200)])
def test_runs_stay_below_the_bound_for_fragments_and_beat_a_broken_one(terms, factor, L):
    bound = _fragments.fragment_bound(FRAGMENTS)
    broken = bound._replace(**{name: getattr(bound, name) / factor for name in terms})
    right, wrong = (_fragments.share_reached(FRAGMENTS, one, L, 0) for one in (bound, broken))
    assert right <= 1 < wrong


@pytest.mark.exhaustive
def test_a_stated_constant_of_fragments_that_is_too_good_is_noticed(monkeypatch):
    assert decoupled_diloco._constants_of_fragments().upper <= 1
    monkeypatch.setitem(decoupled_diloco._STATED, "limit", 1.7e-4)
    assert decoupled_diloco._constants_of_fragments().lower > 1


def test_the_bound_for_fragments_refuses_a_delay_beyond_a_round():
    with pytest.raises(vr.Unsupported, match="at most H"):
        _fragments.fragment_bound(FRAGMENTS | {"tau": 5})
