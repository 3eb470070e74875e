"""Rates with noise: against closed forms, exact moments, the searches without noise, and hard runs."""

import json
import math
from dataclasses import replace
from fractions import Fraction

import numpy as np
import pytest
from click.testing import CliRunner
from hard_runs import hard_run

import verify_rates as vr
from verify_rates._sweeps import rows_of
from verify_rates.cli import main
from verify_rates.theory._lyapunov.rate import Claimed, prove_claimed

FOREVER = 10**9  # rounds after which only the floor counts
NONCONVEX = {"functions": "smooth"}


def least_floor(method, hyper, **problem):
    found = vr.rate(method, hyper, take="mean", rounds=FOREVER, **problem)
    assert found.ok
    return found.floor


# --- closed forms -----------------------------------------------------------------------------------------------------


@pytest.mark.slow
@pytest.mark.parametrize(("gamma", "n"), [(0.5, 1), (0.01, 16), (20 / 11, 10**6)])
def test_sgd_has_its_known_factor_and_floor(gamma, n):
    found = vr.rate("gd", {"gamma": gamma}, mu=0.1, sigma2=3, n=n)
    factor, floor = (1 - gamma * 0.1) ** 2, gamma * 3 / (n * 0.1 * (2 - gamma * 0.1))
    assert factor <= found.factor <= factor + 2e-6 * (1 - factor)
    assert floor <= found.floor <= floor * (1 + 1e-5)
    assert found.constant == pytest.approx(1, abs=1e-3)
    assert factor * (1 - 1e-12) <= found.factor_lower <= found.factor
    assert floor * (1 - 1e-8) <= found.floor_lower <= floor


def test_the_class_decides_the_form():
    convex, nonconvex = (vr.rate("gd", {"gamma": 0.5}, sigma2=4, n=4, **problem) for problem in ({}, NONCONVEX))
    assert convex.inequality.startswith("mean_{j<k} E[f(x_j) - f*] <= ")
    assert convex.floor == pytest.approx(0.25, rel=1e-5)
    assert nonconvex.inequality.startswith("mean_{j<k} E||grad f(x_j)||^2 <= 2.666")
    assert nonconvex.floor == pytest.approx(0.5 / 1.5, rel=1e-5)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("method", "hyper", "floor"), [("heavy_ball", {"beta": 0.5}, 0.0125), ("dd_ef_sgd", {"tau": 2}, 0.00625)]
)
def test_convex_functions_with_a_virtual_model_come_near_the_floor_of_sgd(method, hyper, floor):
    found = vr.rate(method, hyper | {"gamma": 0.05}, sigma2=1, n=4, delta=1)
    assert floor <= found.floor <= 1.03 * floor


@pytest.mark.slow
@pytest.mark.parametrize("L", [1e-6, 1e6])
def test_units_do_not_matter(L):
    def in_units(L):
        return vr.rate(
            "ef_sgd", {"gamma": "0.05/L"}, L=L, mu=0.1 * L, delta=0.5, sigma2=L**2, zeta2_star=L**2, n=4, factor=0.991
        )

    assert in_units(L).floor == pytest.approx(in_units(1).floor, rel=1e-2)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("method", "hyper", "problem", "ratio"),
    [
        ("heavy_ball", {"gamma": 0.2, "beta": 0.5}, {}, 1 + 1e-5),
        ("dd_ef_sgd", {"gamma": 0.1, "tau": 2}, {"delta": 1, "ahead": 2}, 1 + 1e-5),
        ("nesterov", {"gamma": 0.01, "beta": 0.5}, {}, 1.03),
    ],
)
def test_a_quadratic_reaches_the_floor(method, hyper, problem, ratio):
    exact = vr.quadratic(method, hyper).stationary([0.1], sigma2=1.0, n=4, measures=["distance"])["distance"]
    found = vr.rate(method, hyper, n=4, mu=0.1, sigma2=1, take="mean", rounds=FOREVER, **problem)
    assert exact <= found.floor <= exact * ratio
    assert found.floor_lower == pytest.approx(exact, rel=1e-7)


def test_a_kinked_function_reaches_the_floor_of_two_local_steps():
    """With many workers, the share p of them is thrown to the side of curvature 1,
    and the mean rests at x on the side of mu.
    """
    gamma, mu, p = 0.1, 0.1, np.linspace(0.01, 0.5, 5000)
    pull = p * (1 - gamma) + (1 - p) * (1 - gamma * mu)
    x = gamma**2 * (1 - mu) * np.sqrt(p * (1 - p)) / (1 - pull * (1 - gamma * mu))
    reached = (x[x < gamma * np.sqrt((1 - p) / p)] ** 2).max()
    floor = least_floor("local_sgd", {"gamma": gamma, "H": 2}, n=10**9, mu=mu, sigma2=1, zeta2_sup=0)
    assert floor == pytest.approx(reached, rel=1e-4)


@pytest.mark.slow
@pytest.mark.parametrize(("n", "floor"), [(1, 5.2e-4), (100, 7.8e-6), (10**4, 1.3e-6)])
def test_error_feedback_speeds_up_with_the_workers(n, floor):
    found = least_floor("ef_sgd", {"gamma": 0.001}, **NONCONVEX, delta=0.5, sigma2=1, zeta2_sup=0, n=n)
    assert float(f"{found:.2g}") == floor


@pytest.mark.slow
@pytest.mark.parametrize(("sigma2", "zeta2"), [(1, 1), (0, 1)])
def test_error_feedback_has_its_closed_form(sigma2, zeta2):
    gamma, delta, n = 0.03, 0.1, 8
    m = 1 - gamma * (2 - delta) / (2 * delta)
    K = m**2 - gamma**2 * (1 - delta) / delta**2
    floor = (m * gamma * sigma2 / n + gamma**2 * (1 - delta) * (sigma2 / delta + zeta2 / delta**2)) / K
    problem = NONCONVEX | {"n": n, "sigma2": sigma2, "zeta2_sup": zeta2, "compressor": {"delta": delta}}
    found = prove_claimed("ef_sgd", {"gamma": gamma}, Claimed(2 * m / gamma / K, floor), **problem)
    assert 0.9 < found.share <= 1 + 1e-5


@pytest.mark.slow
@pytest.mark.parametrize(("mu", "gamma", "H", "n"), [(0.1, 0.3, 2, 1000), (0.5, 0.01, 6, 2)])
def test_local_sgd_stays_below_its_closed_form(mu, gamma, H, n):
    floor = gamma / (mu * (2 - gamma * mu)) * (1 / n + gamma * (1 - mu) * (H - 1) * (1 - 1 / n) / 4)
    factor = 1 - 0.9999 * (1 - (1 - gamma * mu) ** (2 * H))
    found = vr.rate(
        "local_sgd", {"gamma": gamma, "H": H}, n=n, mu=mu, sigma2=1, zeta2_sup=0, factor=factor, rounds=FOREVER
    )
    assert 0.17 <= found.floor / floor <= 1


@pytest.mark.slow
@pytest.mark.parametrize("tau", [1, 2])
def test_delayed_sgd_has_the_floor_of_a_quadratic(tau):
    gamma = round(math.sin(math.pi / (4 * tau + 2)), 3)
    u = math.asin(gamma / 2)
    floor = least_floor("dd_ef_sgd", {"gamma": gamma, "tau": tau}, **NONCONVEX, n=1, sigma2=1, delta=1, ahead=tau)
    assert floor == pytest.approx(math.tan(u) * math.tan(math.pi / 4 + (tau + 0.5) * u), rel=1e-5)


@pytest.mark.slow
@pytest.mark.parametrize("delta", [0.5, 0.1])
def test_a_delay_of_sixteen_hardly_raises_the_floor_of_error_feedback(delta):
    problem = NONCONVEX | {"n": 10**6, "sigma2": 1, "zeta2_sup": 1, "delta": delta}
    late, prompt = (least_floor("dd_ef_sgd", {"gamma": 0.005, "tau": tau}, **problem) for tau in (16, 0))
    assert late / prompt == pytest.approx(1.17, abs=0.02)


# --- the other analyses -----------------------------------------------------------------------------------------------


@pytest.mark.slow
def test_without_noise_it_is_the_neighbourhood():
    job = {"method": "local_sgd", "hyper": {"gamma": 0.2, "H": 2}, "mu": 0.1, "zeta2_star": 1}
    known = vr.neighbourhood(**job)
    assert vr.rate(**job, factor=known.factor, rounds=FOREVER).floor == pytest.approx(known.distance, rel=1e-3)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("method", "hyper", "problem"),
    [
        ("local_sgd", {"gamma": 1, "H": 2}, {}),
        ("ef_sgd", {"gamma": 0.2}, {"delta": 0.5}),
        ("gossip_sgd", {"gamma": 0.5}, {"mixing": 0.5}),
    ],
)
def test_without_a_floor_it_is_the_contraction(method, hyper, problem):
    known, found = vr.contraction(method, hyper, mu=0.1, **problem), vr.rate(method, hyper, mu=0.1, **problem)
    assert found.floor == 0
    assert found.factor == pytest.approx(known.upper, rel=1e-3)


@pytest.mark.slow
def test_the_virtual_model_of_delayed_error_feedback():
    found = vr.rate("dd_ef_sgd", {"gamma": 0.05, "tau": 2}, **NONCONVEX, n=4, sigma2=1, zeta2_sup=0, delta=0.5)
    assert found.proof.program.round.virtual == {0: 1} | dict.fromkeys((1, 2, 3), Fraction(-1, 20))


@pytest.mark.slow
@pytest.mark.parametrize(("share", "status"), [(0.99, "solved"), (1.01, "no bound")])
def test_the_bound_ends_at_the_stability_limit(share, status):
    limit = 2 * (1 - math.sqrt(0.5)) / (1 + math.sqrt(0.5))
    found = vr.rate("ef_sgd", {"gamma": round(share * limit, 4)}, **NONCONVEX, n=2, sigma2=1, zeta2_sup=0, delta=0.5)
    assert found.ok == (status == "solved")


def test_divergence_on_a_quadratic_is_told():
    found = vr.rate("gd", {"gamma": 2.5}, mu=0.1, sigma2=1, n=2)
    assert found.status == "diverges"
    assert found.headline.startswith("diverges: ")
    assert "grows by the factor 2.25" in str(found)
    assert found.rounds_to(1e9) == math.inf


CASES = [
    ("local_sgd", {"gamma": 0.3, "H": 3}, {"zeta2_sup": 0}),
    ("scaffold", {"gamma": 0.2, "H": 3}, {"zeta2_star": 1}),
    ("outer_nesterov", {"gamma": 0.1, "H": 2, "beta": 0.5}, {"zeta2_star": 1}),
    ("dd_ef_sgd", {"gamma": 0.1, "tau": 2}, {"zeta2_star": 1, "compressor": {"delta": 0.5}}),
    ("ef21", {"gamma": 0.2}, {"zeta2_star": 1, "compressor": {"delta": 0.5}}),
    ("gossip_sgd", {"gamma": 0.2}, {"zeta2_star": 1, "mixing": 0.7}),
    ("cgd", {"gamma": 0.2}, {"zeta2_star": 1, "compressor": {"omega": 4}}),
    ("diana", {"gamma": 0.2, "beta": 0.2}, {"zeta2_star": 1, "compressor": {"omega": 4}}),
]


@pytest.mark.slow
@pytest.mark.parametrize(("method", "hyper", "problem"), CASES, ids=[case[0] for case in CASES])
def test_hard_runs_stay_below_both_bounds(method, hyper, problem):
    problem, rounds = problem | {"n": 4, "mu": 0.1}, 150
    last = vr.rate(method, hyper, sigma2=1, **problem)
    mean = vr.rate(method, hyper, sigma2=1, take="mean", rounds=rounds, **problem)
    assert last.ok
    assert mean.ok
    for seed in range(6):
        run = hard_run(seed, method, hyper, rounds, **problem)
        for values, bound in (
            (run.T, [last.bound(k) for k in range(rounds + 1)]),
            (run[:-1].mean(axis=0), mean.bound(rounds)),
        ):
            assert (values.mean(axis=0) - 4 * values.std(axis=0) / 10 <= bound).all()


# --- claims, checks and tuning ----------------------------------------------------------------------------------------


@pytest.mark.slow
@pytest.mark.parametrize(("start", "floor", "proved"), [(1.01, 0.65, True), (1.01, 0.63, False), (0.9, 0.65, False)])
def test_a_claim_is_proved_only_if_both_terms_suffice(start, floor, proved):
    found = prove_claimed("gd", {"gamma": 0.5}, Claimed(start, floor, 0.9026), mu=0.1, sigma2=1, n=4)
    assert found.ok
    assert (found.share <= 1) == proved


def test_a_claim_without_a_floor_is_not_proved_under_noise():
    assert prove_claimed("gd", {"gamma": 0.5}, Claimed(100, 0), sigma2=1, n=4).share == math.inf


def test_the_check_in_fractions_refuses_a_floor_that_is_too_small():
    proof = vr.rate("gd", {"gamma": 0.5}, n=4, mu=0.1, sigma2=1).proof
    *others, descent = proof.multipliers
    cheating = {name: c * Fraction(9999, 10000) if name[0] == "noise" else c for name, c in descent.items()}
    assert proof.holds
    assert not replace(proof, multipliers=[*others, cheating]).holds


PLANNED = {"n": 16, "mu": 0.1, "sigma2": 1, "zeta2_star": 0.1, "target": 0.01}


@pytest.mark.exhaustive
@pytest.mark.parametrize(
    ("method", "hyper", "problem", "steps"),
    [
        ("gd", {}, {}, 1197),
        pytest.param("local_sgd", {"H": 2}, {}, 1302, marks=pytest.mark.exhaustive),
        pytest.param("local_sgd", {"H": 8}, {}, 1880, marks=pytest.mark.exhaustive),
        pytest.param("ef_sgd", {}, {"delta": 0.1}, 8059, marks=pytest.mark.exhaustive),
        pytest.param("cgd", {}, {"omega": 9}, 13055, marks=pytest.mark.exhaustive),
    ],
)
def test_a_target_tunes_the_step_size(method, hyper, problem, steps):
    found = vr.rate(method, hyper, **PLANNED, **problem)
    rounds = found.rounds_to(0.01)
    assert rounds * found.steps_per_round == pytest.approx(steps, rel=0.02)
    assert found.bound(rounds) <= 0.01 < found.bound(rounds - 1)


@pytest.mark.slow
@pytest.mark.parametrize(("problem", "gamma"), [({"mu": 0.1}, 2 / 1.1), (NONCONVEX | {"L": 4}, 0.25)])
def test_without_gamma_the_first_term_falls_soonest(problem, gamma):
    assert vr.rate("gd", sigma2=1, n=4, **problem).hyper["gamma"] == pytest.approx(gamma, rel=0.05)


@pytest.mark.slow
def test_a_horizon_gives_the_step_size_of_the_textbooks():
    found = vr.rate("gd", **NONCONVEX, sigma2=1, n=4, rounds=10**6)
    assert found.hyper["gamma"] == pytest.approx(math.sqrt(2 * 4 / 10**6), rel=0.1)


# --- the door ---------------------------------------------------------------------------------------------------------


def test_the_first_line_is_the_inequality_rounded_outwards():
    found = vr.rate("gd", {"gamma": 0.5}, n=4, mu=0.1, sigma2=1)
    first, *assumptions = str(found).splitlines()
    left, _, constant, _, power, letter, _, floor = first.replace("x_k - x*", "x_k-x*").split()
    assert (left, letter) == ("E||x_k-x*||^2", "D")
    assert found.constant <= float(constant) <= found.constant * (1 + 1e-5)
    assert found.floor <= float(floor) <= found.floor * (1 + 1e-5)
    assert Fraction(power.removesuffix("^k")) >= found.proof.factor
    assert "  the bound holds in expectation over the noise of the gradients" in assumptions


@pytest.mark.slow
def test_the_floor_has_its_parts():
    found = vr.rate("local_sgd", {"gamma": "0.1/L", "H": 2}, mu=0.1, sigma2=1, zeta2_star=1, workers=16)
    assert found.noise_floor >= found.floor_lower
    assert found.heterogeneity_floor > 0
    assert found.noise_floor + found.heterogeneity_floor == pytest.approx(found.floor)


@pytest.mark.slow
def test_the_command():
    words = ["rate", "gd", "gamma=0.5/L", "--mu", "0.1", "--sigma2", "1", "--workers", "4"]
    text, data = (CliRunner().invoke(main, words + more) for more in ([], ["--json"]))
    assert text.exit_code == 0
    assert text.stdout.splitlines()[0] == json.loads(data.stdout)["inequality"]
    assert CliRunner().invoke(main, ["rate", "gd", "gamma=3", "--mu", "0.1"]).exit_code == 4


@pytest.mark.parametrize(
    ("method", "hyper", "problem", "error", "words"),
    [
        ("gd", {"gamma": 0.1}, {"factor": 0.9}, vr.UsageError, "is 1 for a mean"),
        ("gd", {"gamma": 0.1}, {"n": "any"}, vr.UsageError, "number n of workers"),
        ("gd", {"gamma": 0.1}, {"target": 0}, vr.UsageError, "positive number"),
        ("gd", {"gamma": 0.1}, {"target": 1, "rounds": 5}, vr.UsageError, "give one"),
        ("gd", {"gamma": 0.1}, {"take": "best"}, vr.UsageError, "unknown take"),
        ("gd", {"gamma": [1, 0.5]}, {}, vr.UsageError, "must be constant"),
        ("gd", {"gamma": 0.1}, NONCONVEX | {"measure": "distance"}, vr.Unsupported, "minimiser"),
        ("ef_sgd", {"gamma": 0.1}, {}, vr.UsageError, "compresses"),
        ("local_sgd", {"gamma": 0.1, "H": 50_000}, {}, vr.Unsupported, "at most 10000 steps"),
        ("adam", {"gamma": 0.1}, {}, vr.Unsupported, "give d"),
    ],
)
def test_refusals(method, hyper, problem, error, words):
    with pytest.raises(error, match=words):
        vr.rate(method, hyper, **{"n": 2, "sigma2": 1} | problem)


@pytest.mark.slow
def test_the_command_writes_a_certificate(tmp_path):
    path = str(tmp_path / "rate.json")
    words = ["rate", "ef_sgd", "gamma=0.05", "--delta", "0.5", "--sigma2", "1", "--workers", "4", "--certificate", path]
    assert CliRunner().invoke(main, words).exit_code == 0
    checked = CliRunner().invoke(main, ["check-certificate", path])
    assert checked.exit_code == 0
    assert checked.stdout.startswith("accepted: the mean of E function_gap over k steps is at most")


def test_a_sweep_shows_the_speed_up():
    rows = rows_of("gd", {"gamma": [0.5, 3], "workers": [1, 10]}, measure="rate", mu=0.1, sigma2=1, jobs=1)
    assert [row["status"] for row in rows] == ["solved", "solved", "diverges", "diverges"]
    assert rows[0]["value"] / rows[1]["value"] == pytest.approx(10, rel=1e-4)
    assert rows[0]["factor"] == pytest.approx(0.9025, rel=1e-6)
    assert len({tuple(row) for row in rows}) == 1


# --- without noise, beyond gradient methods ---------------------------------------------------------------------------


@pytest.mark.slow
def test_a_sum_gets_the_factor_of_its_contraction():
    job = {
        "method": "proximal_gradient",
        "hyper": {"gamma": 1},
        "functions": "f: smooth_strongly_convex(mu=0.1) + h: convex",
        "n": 1,
    }
    found = vr.rate(**job)
    assert found.factor == pytest.approx(0.81, rel=1e-6)
    assert found.bound(2) >= vr.worst_case(**job, steps=2, measure="distance").lower
    assert vr.certify_rate(**job)["problem"]["others"] == [{"name": "h", "mu": "0", "L": None}]


@pytest.mark.slow
def test_an_operator_gets_a_rate_with_a_certificate_and_with_noise():
    job = {"method": "gd", "hyper": {"gamma": 0.1}, "functions": "lipschitz_monotone", "mu": 0.5, "n": 1}
    factor = 1 - 2 * 0.1 * 0.5 + 0.1**2
    assert vr.rate(**job).factor == pytest.approx(factor, rel=1e-6)
    assert vr.certify_rate(**job)["problem"]["functions"] == "lipschitz_monotone"
    assert vr.rate(**job, sigma2=1).floor == pytest.approx(0.1**2 / (1 - factor), rel=2e-2)


def test_a_convex_sum_gets_a_rate_of_order_one_over_k():
    found = vr.rate("proximal_gradient", {"gamma": 1}, functions="f: smooth_strongly_convex + h: convex", n=1)
    assert found.inequality.startswith("mean_{0<j<=k} [F(x_j) - F*] <= 0.50")
    assert found.last_round == math.inf


def test_a_state_that_rests_beside_the_minimiser_gets_the_rate_of_its_residual():
    functions = "f: smooth_strongly_convex + h: convex + g: convex"
    found = vr.rate("davis_yin", {"gamma": 1}, functions=functions, n=1, measure="residual")
    assert found.constant == pytest.approx(2, rel=2e-3)
    assert found.last_round >= 1000


@pytest.mark.slow
def test_a_proximal_method_gets_its_neighbourhood():
    job = {"method": "fedprox", "hyper": {"gamma": 1}, "mu": 0.1, "zeta2_star": 2}
    known = vr.neighbourhood(**job)
    assert vr.rate(**job, factor=known.factor, rounds=FOREVER).floor <= known.distance * (1 + 1e-3)
    assert vr.rate(**job).bound(1) >= vr.worst_case(**job, steps=1, measure="distance").lower


@pytest.mark.exhaustive
def test_a_class_with_mu_equal_to_L_gets_the_rate_of_a_wider_one():
    found = vr.rate("sgd_momentum", {"gamma": 0.5, "beta": 0.9}, L=1, mu=1, workers=1)
    assert 0.9 <= found.factor <= 0.902  # on x^2/2, the squared distance falls by beta in a step
