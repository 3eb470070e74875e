"""A corollary is compared with the bound of its theorem, and nothing is run."""

import math

import numpy as np
import pytest

import verify_rates as vr

pytestmark = pytest.mark.slow


def local_steps(let, bad):
    n, H = let.integer("n"), let.integer("H")
    T = let.integer("T", 64 * n**3 * H ** (3 if bad else 4))
    eta = math.sqrt(n / T)
    let.order("rate", 4 / (eta * T) + 2 * eta / n + 48 * (eta * H) ** 2, 1 / np.sqrt(n * T), over="n H T")


def momentum(let, bad):
    T = let.integer("T")
    let.order("rate", 19 * T**-0.25 + 8 * T**-0.5, T ** (-1 / 3 if bad else -1 / 4), over="T")


def linear_rate(let, bad):
    delta, eps = let.real("delta", at_most=1), let.real("eps", at_most=0.5)
    theta = 1 - math.sqrt(1 - delta)
    T = math.ceil(2 * math.log(1 / eps) / delta ** (0.5 if bad else 1))
    let.order("rate", (1 - theta) ** T, eps, over="*")


def logarithm(let, bad):
    T = let.integer("T", 2)
    let.order("rate", (5 + math.log(T)) / T, (1 if bad else np.log2(T)) / T, over="T")


def rounds(let, bad):
    H = let.integer("H")
    T = let.integer("T", H)
    let.order("rate", 1 / (T // H), (1 if bad else H) / T, over="*")


def checked(function, bad):
    def corollary(let):
        function(let, bad)

    return vr.check([vr.theorem(corollary, seconds=1)], jobs=1)


@pytest.mark.parametrize(
    ("function", "law"),
    [
        (local_steps, "like s^0.5 along H ~ s, T ~ s^3"),
        (momentum, "like s^0.083 along T ~ s"),
        (linear_rate, "like s^0.02 along eps ~ s^-1"),  # 1 - sqrt(2) log(2), at delta = 1/2
        (logarithm, "logarithmically along T ~ s"),
        (rounds, "like s along H ~ s, T ~ s"),
    ],
)
def test_a_wrong_power_does_not_follow_and_the_right_one_passes(function, law):
    report = checked(function, bad=True)
    assert report.results[0].message.endswith(law)
    assert "does not follow" in str(report).splitlines()[0] and "false" not in str(report).replace("false alarm", "")
    (true,) = checked(function, bad=False)
    assert true.verdict.value == "consistent" and "stayed bounded" in true.message


def test_a_late_crossing_is_no_growth():
    (result,) = checked(lambda let, bad: let.order("rate", min(let.integer("T"), 1e30), 1, over="T"), bad=False)
    assert not result.looks_false


def test_a_function_with_a_loop_is_run():
    def summed(let, bad):
        T = let.integer("T")
        let.order("rate", sum(1 for _ in range(T)), T, over="T")

    assert not checked(summed, bad=False).results[0].to_json()["function"]["compares_formulas"]


# --- choices outside `over`, with limits that move ---

BESIDE_T = {
    "a count below T": lambda let, T: let.integer("H", 1, T),
    "a real below T": lambda let, T: let.real("H", at_most=T),
    "a real above 1/T": lambda let, T: 1 / let.real("H", at_least=1 / T),
    "a real above -T": lambda let, T: let.real("H", at_least=-T, at_most=2),
}


@pytest.mark.parametrize("name", BESIDE_T)
def test_a_choice_on_which_the_constant_may_depend_does_not_follow_its_limit(name):
    def looks_false(over, power):
        def corollary(let, bad):
            T = let.integer("T")
            let.order("rate", 2 * T**-0.5 + BESIDE_T[name](let, T) ** 2 / T, T**-power, over=over)

        return checked(corollary, bad=False).results[0].looks_false

    assert not looks_false("T", 0.5)
    assert looks_false("T H", 0.5) and looks_false("T", 0.6)


@pytest.mark.parametrize("bad", [False, True])
@pytest.mark.parametrize("name", ["a count below T", "a real below T"])
def test_neither_does_it_in_runs(name, bad):
    def summed(let, bad):
        T = let.integer("T")
        H = BESIDE_T[name](let, T)
        let.order("rate", sum(1 / T**2 + H**3 / T**3 for _ in range(T)), T ** (-1.5 if bad else -1), over="T")

    assert checked(summed, bad).results[0].looks_false == bad


@pytest.mark.parametrize("bad", [False, True])
@pytest.mark.parametrize("has_loop", [False, True])
def test_a_step_size_follows_a_limit_that_leaves_it_no_choice(has_loop, bad):
    def corollary(let, bad):
        T = let.integer("T")
        eta = let.real("eta", at_most=T**-0.5)
        way = sum(eta for _ in range(T)) if has_loop else eta * T
        let.order("rate", 1 / way + eta, T ** (-1 if bad else -0.5), over="T")

    assert checked(corollary, bad).results[0].looks_false == bad


# --- corollaries that strain the arithmetic ---


def squared_gap_of_a_ring(let, bad):
    gap, eps = 1 / let.integer("n", 2) ** 2, let.real("eps", below=0.5)
    T = math.ceil(82 * math.log(1 / eps) / gap ** (1 if bad else 2))
    let.order("rate", (1 - gap**2 / 82) ** T, eps, over="*")


def a_tenth_as_a_double(let, bad):
    T, kappa = let.integer("T"), let.real("kappa", at_least=1)
    let.order("rate", (1 - 1 / (10 * kappa)) ** T, math.exp(-(0.11 if bad else 0.1) * T / kappa), over="*")


def vanishing_denominator(let, bad):
    tau = let.integer("tau")
    T = let.integer("T", (1 if bad else 4) * tau**2 + 1)
    eta = T**-0.5
    let.order("rate", (1 / (eta * T) + eta) / (1 - eta * tau), T**-0.5, over="*")


def vanishing_denominator_of_reals(let, bad):
    L = let.real("L")
    penalty = let.real("penalty", above=L if bad else 2 * L)
    let.order("rate", 1 / (penalty - L), 1 / penalty, over="*")


def cube_root_at_its_limit(let, bad):
    H = let.integer("H")
    T = let.integer("T", (1 if bad else 2) * H**3 + 1)
    let.order("rate", T ** (-2 / 3) / (1 - H / np.cbrt(T)), T ** (-2 / 3), over="*")


def high_power_of_a_gap(let, bad):
    n = let.integer("n", 2)
    rho = math.sqrt(1 - n**-12)
    let.assume(rho < 1)
    let.order("rate", 1 / (1 - rho), n ** (11 if bad else 12), over="*")


def cancelling_roots(let, bad):
    T = let.integer("T") ** 5
    let.order("rate", math.sqrt(T + 1) - math.sqrt(T), T ** (-0.6 if bad else -0.5), over="*")


def doubling_trick(let, bad):
    T = let.integer("T", 2)
    let.order("rate", (3 if bad else 2) ** math.ceil(math.log2(T)), T, over="*")


def step_at_its_limit(let, bad):
    L, T = let.real("L"), let.integer("T")
    eta = min(1 / (3 * L), T**-0.5)
    let.assume(3 * eta * L <= 1)
    let.order("rate", 1 / (eta * T) + eta, [(1 if bad else L) / T, T**-0.5], over="*")


def computed_constant(let, bad):
    T, kappa = let.integer("T"), let.real("kappa", at_least=1)
    let.order("rate", (1 - 2**-0.5 / kappa) ** T, np.exp(-(0.8 if bad else 0.7) * T / kappa), over="*")


def overshooting_step(let, bad):
    T = let.integer("T")
    let.order("rate", (1 - 1.9) ** (2 * T), (0.8 if bad else 0.82) ** T, over="*")


def accelerated_rate(let, bad):
    kappa, eps = let.real("kappa", at_least=2), let.real("eps", below=0.1)
    T = int(kappa ** (0.4 if bad else 0.5) * math.log(1 / eps) / 2) + 1
    let.order("rate", ((kappa**0.5 - 1) / (kappa**0.5 + 1)) ** T, eps, over="*")


def top_k(let, bad):
    d = let.integer("d")
    delta = let.integer("k", 1, d) / d
    theta = 1 - math.sqrt(1 - delta)
    let.order("rate", (1 - delta) / theta**2, delta ** (-1 if bad else -2), over="*")


def power_of_e(let, bad):
    T = let.integer("T")
    let.order("rate", (1 + 1 / T) ** (T * T), (2.718 if bad else math.e) ** T, over="*")


STRAINING = (
    *(squared_gap_of_a_ring, a_tenth_as_a_double, vanishing_denominator, vanishing_denominator_of_reals),
    *(cube_root_at_its_limit, high_power_of_a_gap, cancelling_roots, doubling_trick, step_at_its_limit),
    *(computed_constant, overshooting_step, accelerated_rate, top_k, power_of_e),
)


@pytest.mark.parametrize("function", STRAINING)
def test_rounding_neither_accuses_nor_reassures(function):
    assert "does not follow" in checked(function, bad=True).results[0].message
    assert "stayed bounded" in checked(function, bad=False).results[0].message


def test_a_constant_whose_last_digits_decide_leaves_the_question_open():
    def corollary(let, bad):
        T = let.integer("T")
        let.order("rate", math.exp(-math.sqrt(2) * T), math.exp(-(2**0.5) * T), over="T")

    (result,) = checked(corollary, bad=False)
    assert result.verdict.value == "inconclusive" and not result.looks_false
    assert result.message.startswith("rounding left some directions open")


def test_runs_take_over_where_no_precision_is_enough():
    def corollary(let, bad):
        T = let.integer("T")
        let.order("rate", 1 / (1 - math.exp(-T)) - 1, math.exp(-(2 if bad else 1) * T), over="T")

    assert checked(corollary, bad=True).results[0].looks_false
    assert not checked(corollary, bad=False).results[0].looks_false
