"""Worst cases in expectation over several steps, against closed forms and against runs whose
outcomes are all spelled out.
"""

import itertools

import numpy as np
import pytest

import verify_rates as vr
from verify_rates.solvers.method import get_method
from verify_rates.solvers.words import World
from verify_rates.theory._symbolic.interpreters.steps import run
from verify_rates.theory._worst_case import solution
from verify_rates.theory._worst_case.program import program_of
from verify_rates.theory._worst_case.question import question_of
from verify_rates.theory._worst_case.solution import solution_of
from verify_rates.theory._worst_case.symbols import symbols_of

NONCONVEX = {"functions": "smooth", "initial": "function_gap", "measure": "grad_norm", "take": "mean"}


@pytest.mark.slow
@pytest.mark.parametrize("n", [1, 4, 10**4])
def test_sgd_has_a_linear_speed_up(n):
    exact = 0.95**10 + 0.25 * 3 / n * sum(0.95 ** (2 * k) for k in range(5))
    found = vr.worst_case("gd", {"gamma": 0.5}, steps=5, mu=0.1, n=n, sigma2=3, measure="distance")
    assert exact <= found.upper <= exact * (1 + 1e-6)


@pytest.mark.parametrize(
    ("name", "hyper", "more", "factor"),
    [
        (
            "cgd",
            {"gamma": 0.2},
            {"compressor": {"omega": 4}},
            1 - 0.2 + 2 * 0.01,
        ),  # 1 - 2 gamma mu + (1 + omega/n) (gamma mu)^2
        ("fedavg", {"gamma": 0.2, "p": 0.2}, {}, 1 - 0.2 + 2 * 0.01),  # a coin is a compressor with omega = 1/p - 1
        ("gd", {"gamma": 0.2}, {"sampled": 1}, 0.9**2),
    ],
)
def test_compressors_and_samples_multiply_the_factor_of_one_step(name, hyper, more, factor):
    assert vr.worst_case(name, hyper, steps=3, mu=0.5, n=4, measure="distance", **more).upper == pytest.approx(
        factor**3, rel=1e-6
    )


@pytest.mark.slow
@pytest.mark.parametrize(
    ("name", "hyper", "problem", "value"),
    [
        ("gd", {"gamma": 1}, {"steps": 6, "n": 1}, 0.977567),
        ("local_sgd", {"gamma": 0.25, "H": 2}, {"steps": 3, "n": 2, "zeta2_sup": 0}, 0.235409),
        ("local_sgd", {"gamma": 0.5, "H": 2}, {"steps": 4, "n": 4, "zeta2_star": 0.1}, 0.187955),
        (
            "dd_ef_sgd",
            {"gamma": 0.25, "tau": 1},
            {"steps": 5, "n": 4, "compressor": {"delta": 0.5}, "zeta2_sup": 0, **NONCONVEX},
            1.68115,
        ),
        ("d_psgd", {"gamma": 0.25}, {"steps": 4, "n": 4, "mixing": 0.5}, 0.195318),
    ],
)
def test_fair_signs_reach_the_upper_end(name, hyper, problem, value):
    found = vr.worst_case(name, hyper, sigma2=1, **problem)
    assert (found.lower, found.upper) == pytest.approx((value, value), rel=2e-5)
    assert found.instance.outcomes["corners"] == 2
    assert found.instance.replay() == pytest.approx(found.lower, rel=1e-8)
    assert "in expectation" in str(found)


ONE_FUNCTION = {
    "hyper": {"gamma": 0.25, "H": 4},
    "steps": 4,
    "mu": 0.1,
    "sigma2": 10,
    "measure": "distance",
    "zeta2_sup": 0,
}


@pytest.mark.slow
@pytest.mark.parametrize(
    ("name", "problem", "value"),
    [
        ("gd", {"hyper": {"gamma": 1}, "steps": 16, "n": 1, "sigma2": 1}, 1.199217),
        ("local_sgd", {**ONE_FUNCTION, "n": 4}, 1.5451),
        ("local_sgd", {**ONE_FUNCTION, "n": 10**4}, 1.0961),
        ("gd", {**ONE_FUNCTION, "hyper": {"gamma": 0.25}, "n": 4}, 1.3969),
        ("gd", {**ONE_FUNCTION, "hyper": {"gamma": 0.25}, "n": 10**4}, 0.8169),
    ],
)
def test_known_values(name, problem, value):
    found = vr.worst_case(name, **problem)
    assert (found.lower, found.upper) == pytest.approx((value, value), rel=1e-4)


@pytest.mark.slow
def test_a_long_run_meets_the_closed_form_with_fewer_rows():
    exact = 0.95**48 + 0.25 * 3 / 4 * sum(0.95 ** (2 * k) for k in range(24))
    worst = vr.worst_case("gd", {"gamma": 0.5}, steps=24, mu=0.1, n=4, sigma2=3, measure="distance")
    assert worst.lower <= exact <= worst.upper <= exact * (1 + 4e-6)
    assert worst.multipliers["interpolation 20 5"] == 0
    assert worst.instance.replay() == pytest.approx(worst.lower, rel=1e-8)


@pytest.mark.exhaustive
def test_the_last_gap_of_sgd_after_32_steps():
    worst = vr.worst_case("gd", {"gamma": 1}, steps=32, n=1, sigma2=1)
    assert 1.3650 <= worst.lower <= worst.upper <= 1.3651


def test_all_rows_decide_where_the_fewer_ones_miss_a_condition(monkeypatch):
    monkeypatch.setattr(solution, "MAX_UNKNOWNS_WITH_ALL_ROWS", 0)
    monkeypatch.setattr(solution, "_looks_forward", lambda row: row.points != (3, 4))
    question = question_of("gd", {"gamma": 1}, steps=6, n=1, sigma2=1)
    assert solution.solved(question).lower == pytest.approx(0.977567, rel=2e-6)


@pytest.mark.exhaustive
def test_a_large_random_run_from_any_start_fails_at_once_and_says_why():
    problem = {"functions": "smooth", "n": 4, "mixing": 0.5, "sigma2": 1, "zeta2_sup": 1, "initial": "none"}
    worst = vr.worst_case("oldsgd", {"gamma": 0.09, "H": 1}, steps=4, measure="consensus_error", take="mean", **problem)
    assert worst.status == "failed"
    assert "from every start. Give a measure for initial" in worst.message


@pytest.mark.slow
@pytest.mark.parametrize("steps", [60, 150])
def test_too_many_steps_are_refused(steps):
    with pytest.raises(vr.Unsupported, match="ask for fewer steps"):
        vr.worst_case("gd", {"gamma": 1}, steps=steps, n=1, sigma2=1)


@pytest.mark.slow
def test_two_independent_runs_sharpen_the_upper_end():
    job = {"method": "local_sgd", "hyper": {"gamma": 0.5, "H": 4}, "steps": 4, "n": 100, "sigma2": 10}
    found = vr.worst_case(**job)
    assert (found.lower, found.upper) == pytest.approx((0.51577, 0.51577), rel=1e-4)
    assert solution_of(program_of(symbols_of(question_of(**job)))).upper == pytest.approx(0.55693, rel=1e-4)


@pytest.mark.parametrize(
    ("name", "hyper", "problem", "what"),
    [
        ("fedavg", {"gamma": 0.2, "p": 0.2}, {}, "the workers' coins"),
        ("gd", {"gamma": 0.2}, {"sampled": 2, "zeta2_star": 1}, "samples of workers"),
        ("scaffnew", {"gamma": 0.5, "p": 0.5}, {"sigma2": 1}, "coins"),
    ],
)
def test_an_upper_end_alone_says_so(name, hyper, problem, what):
    found = vr.worst_case(name, hyper, steps=3, n=4, **problem)
    assert str(found).startswith("upper bound on the worst case")
    assert "in expectation" in str(found)
    assert f"{what} enter through their means and variances alone, so no instance is known" in str(found)


@pytest.mark.slow
def test_coins_as_draws_lie_just_above_the_coins_spelled_out():
    job = {
        "method": "scaffnew",
        "hyper": {"gamma": 0.5, "p": 0.5},
        "steps": 3,
        "n": 4,
        "mu": 0.1,
        "zeta2_star": 1,
        "measure": "distance",
    }
    spelled_out = vr.worst_case(**job)
    assert spelled_out.instance.replay() == pytest.approx(spelled_out.upper, rel=1e-6)
    assert spelled_out.lower <= vr.worst_case(**job, sigma2=1e-9).upper <= 1.03 * spelled_out.upper


class Spelled(World):
    """Three workers on a line, with crooked functions, noise and compressors.

    It lists what a worst case takes for unknowns.
    """

    def __init__(self, coins):
        self.coins, self.known, self.made = iter(coins), {}, [np.zeros(3), np.full(3, 0.3)]  # x*, and the start

    def full_grad(self, x):
        if (key := (x + np.zeros(3)).tobytes()) not in self.known:
            self.made.append(self.known.setdefault(key, np.sin(3 * x + np.arange(3)) + np.abs(x)))
        return self.known[key]

    def grad(self, x):
        g = self.full_grad(x)
        self.made.append(np.array([next(self.coins) for _ in g]) * (2 + np.cos(5 * x) + np.arange(3)))
        return g + self.made[-1]

    def compress(self, v):
        self.made.append(np.abs(v) ** 0.5)
        return v + self.made[-1]

    def mean(self, v):
        return v.mean()

    def spread(self, v):
        return np.full(3, v)

    def delay(self, q, v):
        return (*q[1:], v), q[0]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("name", "hyper", "first"),
    [
        ("local_sgd", {"H": 2}, [np.full(3, 0.3)]),
        ("local_sgd", {"H": 3}, [np.full(3, 0.3)]),
        ("scaffold", {"H": 2}, [np.full(3, 0.3), 0.3, np.zeros(3)]),
        ("ef_sgd", {}, [0.3, np.zeros(3)]),
        ("dd_ef_sgd", {"tau": 1}, [0.3, np.zeros(3), (0.0,)]),
    ],
)
def test_what_is_said_to_be_orthogonal_is_orthogonal(name, hyper, first):
    method, hyper, values = get_method(name), {"gamma": 0.5, **hyper}, []
    world = symbols_of(question_of(name, hyper, steps=3, n=3, sigma2=1, compressor={"delta": 0.5})).world
    for coins in itertools.product((-1, 1), repeat=9):
        w = Spelled(coins)
        w.full_grad(np.mean(run(method, method.hypers(**hyper), w, method.state(*first), 3)[-1].x))
        values.append(w.made)
    assert len(values[0]) == len(world.mean_units)
    spelled = np.reshape(values, (8, 8, 8, -1, 3))
    known = [spelled.mean(axis=tuple(range(s, 3)), keepdims=True) for s in range(4)]  # given the first s draws
    for s in range(3):  # what a draw adds is uncorrelated between the workers until it is communicated
        added = np.broadcast_to(known[s + 1] - known[s], spelled.shape).reshape(512, -1, 3)
        local = [k for k, u in world.past.origins[0].items() if u.seen.everyone <= s]
        earlier = [k for k, u in world.past.origins[0].items() if u.seen.own <= s]
        assert (
            np.abs(added[:, local, 0].T @ added[:, local, 1]).max() < 1e-9 and np.abs(added[:, earlier]).max() < 1e-12
        )


@pytest.mark.slow
def test_exact_moments_stay_below_the_upper_end():
    hyper = {"gamma": 0.5, "H": 3}
    upper = vr.worst_case("local_sgd", hyper, steps=5, mu=0.1, n=2, sigma2=1, zeta2_star=1, measure="distance").upper
    read = vr.quadratic("local_sgd", **hyper)
    reached = [
        read.moments(5, [c], 1.0, sigma2=1, n=2, offsets=[[1], [-1]], measures=["distance"]).values["distance"][-1]
        for c in (0.1, 1)
    ]
    assert 0.5 * upper < max(reached) <= upper


@pytest.mark.slow
@pytest.mark.parametrize(
    ("bound", "expected"),
    [
        ("(1-gamma*mu)**N*V0 + gamma*sigma2/(mu*n)", "certified"),
        ("(1-gamma*mu)**N*V0 + gamma**2*sigma2/(100*n)", "refuted"),  # false, but no instance without noise shows it
        ("V0/100 + gamma**2*sigma2/(100*n)", "refuted"),
    ],
)
def test_a_claim_is_checked_with_its_noise(bound, expected):
    grid = vr.product(L=1, mu=0.5, gamma=0.5, n=4, N=4, sigma2=10)
    claim = vr.Claim(
        "mine",
        "SGD.",
        method="gd",
        measure="distance",
        bound=bound,
        setting=vr.Setting(noise=True),
        grid=grid,
        source="derived",
    )
    assert [result.verdict.value for result in vr.check([claim]).results] == [expected]
