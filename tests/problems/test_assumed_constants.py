"""The test of a bound's constants against the gradients: true ones pass, and those that are 1.5 times off do not."""

import math

import numpy as np
import pytest
from absolute_errors import corner
from problem_families import families

import verify_rates as vr
from verify_rates._support.calls import public_call
from verify_rates.problems._assumed import noise, survey
from verify_rates.problems._assumed.faults import find_fault, find_fault_of_letters
from verify_rates.problems._assumed.record import Assumed
from verify_rates.problems._assumed.survey import survey_of
from verify_rates.solvers.oracle import Constants

OFF = 1.5
QUADRATIC = "quadratic(n=3, d=20, L=5, mu=0.01, zeta2_star=2, sigma2=0.3)"


def table(classes=2, rows=90, columns=6, seed=0):
    rng = np.random.default_rng(seed)
    return rng.random((rows, columns)) * np.geomspace(1, 30, columns), rng.integers(classes, size=rows)


def on_data(family, classes=2, **options):
    return vr.get_problem(family, **{"data": table(classes), "n": 3, "lam": 0.1, "batch": 4} | options)


PROBLEMS = {
    "quadratic": lambda: vr.get_problem(QUADRATIC),
    "logistic": lambda: on_data("logistic"),
    "weights": lambda: on_data("logistic", weights=[1, 2, 7]),
    "ridge": lambda: on_data("ridge"),
    "softmax": lambda: on_data("softmax", classes=5),
    "nonconvex": lambda: on_data("nonconvex_logistic"),
}


def start_of(problem):
    return np.asarray(problem.start, float)


def letters_of(problem, per_worker=True):
    constants, x0 = problem.constants, start_of(problem)
    letters = {name: getattr(constants, name) for name in ("sigma2_star", "zeta2_star", "zeta2_sup")}
    letters |= {"L": constants.L_max, "mu": constants.mu_min} if per_worker else {"L": constants.L, "mu": constants.mu}
    letters |= {"sigma2": constants.sigma2_sup, "F0": problem.value(x0) - constants.f_star[0]}
    return letters | {"D": None if constants.x_star is None else float(np.sum((x0 - constants.x_star) ** 2))}


def fault_of(problem, per_worker=True):
    with public_call():
        return find_fault_of_letters(problem, start_of(problem), letters_of(problem, per_worker), per_worker=per_worker)


def declaring(problem, **constants):
    """The fault lies in the problem's own constants, so only its gradients can show it."""
    vars(problem)["constants"] = problem.constants._replace(**constants)
    return problem


@pytest.mark.slow
@pytest.mark.exhaustive(in_ci=["embedding", "pl", "svm"])
@pytest.mark.parametrize("family", sorted(families()))
def test_the_constants_of_every_family_pass(family):
    problem = vr.get_problem(family)
    assert fault_of(problem) == fault_of(problem, per_worker=False) == ""


@pytest.mark.slow
@pytest.mark.parametrize("name", PROBLEMS)
def test_true_constants_pass(name):
    problem = PROBLEMS[name]()
    assert fault_of(problem) == fault_of(problem, per_worker=False) == ""


@pytest.mark.slow
@pytest.mark.parametrize(
    ("name", "constant", "letter"),
    [
        *((name, "L_max", "L") for name in PROBLEMS),
        *((name, "L", "L") for name in PROBLEMS),
        *((name, "mu_min", "mu") for name in ("quadratic", "logistic", "ridge", "softmax")),
        *((name, "mu", "mu") for name in ("quadratic", "weights", "ridge", "softmax")),
        *((name, "zeta2_star", "zeta2_star") for name in ("quadratic", "weights", "softmax")),
        *((name, "sigma2_star", "sigma2_star") for name in ("quadratic", "weights", "ridge", "softmax")),
        ("quadratic", "sigma2_sup", "sigma2"),
        ("quadratic", "zeta2_sup", "zeta2_sup"),
    ],
)
def test_a_wrong_constant_of_the_problem_is_named(name, constant, letter):
    problem = PROBLEMS[name]()
    wrong = getattr(problem.constants, constant) * (OFF if letter == "mu" else 1 / OFF)
    fault = fault_of(declaring(problem, **{constant: wrong}), per_worker=constant not in ("L", "mu"))
    assert fault.startswith(f"the bound assumes {letter} = {wrong:.6g}, but")


@pytest.mark.slow
@pytest.mark.parametrize("name", ["quadratic", "logistic", "softmax"])
def test_a_wrong_minimiser_does_not_hide_the_true_distance(name):
    problem = PROBLEMS[name]()
    nearer = problem.constants.x_star / math.sqrt(OFF)
    assert "assumes D = " in find_fault(
        declaring(problem, x_star=nearer), start_of(problem), Assumed(D=nearer @ nearer)
    )


@pytest.mark.parametrize("shift", [-0.1, 0.1])
def test_a_wrong_least_value_is_named(shift):
    problem = declaring(vr.get_problem(QUADRATIC), f_star=(shift, shift))
    assert "assumes f* = " in find_fault(problem, start_of(problem), Assumed(D=1))


def test_a_first_gap_is_held_against_the_values():
    problem = vr.get_problem(QUADRATIC)
    gap = problem.value(start_of(problem))
    assert "f falls by" in find_fault(problem, start_of(problem), Assumed(F0=gap / OFF))


@pytest.mark.slow
@pytest.mark.parametrize("constant", ["sigma2", "zeta2_sup"])
def test_a_constant_that_no_point_attains_must_follow_from_the_declared_one(constant):
    problem = PROBLEMS["logistic"]()
    assumed = Assumed()._replace(**{constant: 0.99 * letters_of(problem)[constant]})
    assert "the problem's constants give only" in find_fault(problem, start_of(problem), assumed)


@pytest.mark.parametrize(("share", "is_true"), [(1 / 3, True), (1 / 9, False)])
def test_the_noise_of_the_mean_is_divided_by_n_once(share, is_true):
    problem = vr.get_problem(QUADRATIC)
    assumed = Assumed(is_pooled=True, sigma2=0.3 * share)
    assert any(noise.find_faults(survey_of(problem, start_of(problem)), assumed)) != is_true


@pytest.mark.slow
@pytest.mark.parametrize(
    "options",
    ["noise=student, tail=2.05, scale=1", "noise=pareto, tail=2.2, scale=1", "noise=two_point, sigma2=1, p=0.01"],
)
def test_heavy_tails_are_not_accused(options, monkeypatch):
    monkeypatch.setattr(noise, "SUSPECT", 0.0)  # every pilot leads to the test
    monkeypatch.setattr(noise, "MOST_FRESH", 256)
    assert fault_of(vr.get_problem(f"quadratic(n=2, d=2, {options})")) == ""


@pytest.mark.parametrize("dtype", [np.float64, np.float32])
@pytest.mark.parametrize(("mu", "is_true"), [(1e-3, True), (OFF * 1e-3, False)])
def test_one_flat_direction_of_a_users_problem_is_found_in_spite_of_rounding(dtype, mu, is_true):
    rotation = np.linalg.qr(np.random.default_rng(0).standard_normal((12, 12)))[0]
    hessian, best = (rotation * np.r_[1e-3, np.geomspace(0.03, 1, 11)] @ rotation.T).astype(dtype), np.ones(12, dtype)
    problem = vr.make_problem(
        "flat",
        2,
        12,
        lambda x: (x - best) @ hessian @ (x - best) / 2,
        lambda X: (X.astype(dtype) - best) @ hessian,
        {"L": 1, "L_max": 1, "mu": mu, "mu_min": mu, "x_star": best, "f_star": 0.0, "zeta2_star": 0.0},
        check=False,
    )
    assert ("assumes mu = " in fault_of(problem)) != is_true


@pytest.mark.parametrize(("G2", "is_true"), [(10.0, True), (10 / OFF, False)])
def test_subgradients_need_no_smoothness(G2, is_true):
    problem = corner(G2=G2)
    assert (find_fault(problem, np.zeros(3), Assumed(mu=0.0, G2=G2, D=5.25)) == "") == is_true


def test_a_second_bound_takes_no_further_gradient(monkeypatch):
    problem = vr.get_problem(QUADRATIC)
    assumed = Assumed(L=5, mu=0.01, sigma2=0.3, zeta2_star=2, D=1)
    with public_call():
        assert find_fault(problem, start_of(problem), assumed) == ""
        monkeypatch.setattr(problem, "grads", None)
        assert find_fault(problem, start_of(problem), assumed._replace(L=6)) == ""


@pytest.mark.slow
@pytest.mark.parametrize("name", ["logistic", "ridge", "softmax"])
@pytest.mark.parametrize("constant", ["L", "L_max"])
def test_on_large_data_a_few_samples_show_the_steepest_direction(name, constant, monkeypatch):
    monkeypatch.setattr(survey, "WORK", 0)
    problem, per_worker = PROBLEMS[name](), constant == "L_max"
    assert fault_of(problem, per_worker) == ""
    wrong = declaring(problem, **{constant: getattr(problem.constants, constant) / OFF})
    assert "two gradients" in fault_of(wrong, per_worker)


@pytest.mark.parametrize("family", ["ridge", "svm"])
def test_a_first_gradient_that_is_mere_rounding_accuses_nothing_and_hides_nothing(family):
    """No linear model fits these labels better than 0 does, so the terms of the first gradient cancel."""
    half = np.random.default_rng(0).normal(size=(60, 6))
    samples = np.r_[half, -half]
    problem = vr.get_problem(family, data=(samples, np.sign(samples[:, 0] * samples[:, 1])), n=1, lam=0.1)
    assert fault_of(problem) == ""
    assert "assumes L = " in fault_of(declaring(problem, L_max=problem.constants.L_max / OFF))


def test_single_precision_may_lose_a_weak_signal_beside_large_residuals():
    rng = np.random.default_rng(0)
    A, noise = rng.normal(size=(120, 6)).astype(np.float32), rng.normal(size=120)
    exact = A.astype(float)
    y = (noise - exact @ np.linalg.lstsq(exact, noise)[0] + exact @ np.full(6, 1e-5)).astype(np.float32)
    best, curvatures = np.linalg.lstsq(exact, y.astype(float))[0], np.linalg.eigvalsh(exact.T @ exact / len(y))

    def value(x):
        return float(np.mean((exact @ x - y) ** 2) / 2)

    def grads(points):
        return (points.astype(np.float32) @ A.T - y) @ A / len(y)

    constants = {"L": curvatures[-1], "mu": curvatures[0], "x_star": best, "f_star": value(best)}
    assert fault_of(vr.make_problem("weak_signal", 1, 6, value, grads, constants)) == ""


class Bowl:
    """A user's own class, which has its own use for the name A, and may be undefined beyond a radius."""

    name, n, d, stochastic, start = "bowl", 2, 3, False, np.ones(3)
    constants = Constants(
        L=1, L_max=1, mu=1, mu_min=1, sigma2_star=0, sigma2_sup=0, zeta2_star=0, zeta2_sup=0,
        f_star=(0, 0), x_star=np.zeros(3), convex=True,
    )  # fmt: skip

    def __init__(self, A=None, is_defined=lambda x: True):
        self.A, self.is_defined = A, is_defined

    def value(self, x):
        return float(x @ x / 2)

    def grads(self, x, gens=None):
        if not self.is_defined(x):
            raise ValueError("outside the domain")
        return np.broadcast_to(x, (self.n, self.d))


@pytest.mark.parametrize("A", [[np.eye(3)], np.ones(3), "a name"])
def test_the_attributes_of_an_own_class_are_not_taken_for_samples(A):
    assert fault_of(Bowl(A)) == ""
    assert "two gradients" in find_fault(Bowl(A), Bowl.start, Assumed(L=1 / OFF))


def test_an_own_class_that_raises_near_its_minimiser_keeps_the_other_tests():
    problem = Bowl(is_defined=lambda x: not 0 < np.abs(x).max() < 0.1)
    assert fault_of(problem) == ""
    assert "from the start to x*" in find_fault(problem, problem.start, Assumed(L=1, mu=1, D=3 / OFF))
