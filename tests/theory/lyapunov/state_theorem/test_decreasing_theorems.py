"""A linear rate for all constant steps gives a bound for steps that decrease like 1/k."""

import copy
from functools import cache
from typing import NamedTuple

import numpy as np
import pytest
from published import published, schedule_free_sgd

import verify_rates as vr
from verify_rates.proofs_check._checker.check import check_rate
from verify_rates.proofs_check._checker.formats import migrated
from verify_rates.proofs_check._writers.theorems import with_decreasing_steps
from verify_rates.proofs_check.checker import Refused, seal
from verify_rates.theory._lyapunov.state_theorem.agreement import Disagreement, require_agreement
from verify_rates.theory._lyapunov.state_theorem.text_parser import DECREASING, value_of
from verify_rates.theory._lyapunov.state_theorem.theorem import theorem_of
from verify_rates.theory._lyapunov.stored import stored_theorem

pytestmark = pytest.mark.slow
NOISY = {"mu": 0.1, "sigma2": 1, "n": 4}
L, MU, ROUNDS = 50.0, 10.0, 3000


@cache
def extended(name):
    return theorem_of(with_decreasing_steps(migrated(stored_theorem(f"{name}.strong").certificate)))


def steps_and_bounds(theorem, **values):
    """As the text states them, for the longest first step."""
    printed = DECREASING.search(str(theorem))
    values |= {"L": L, "mu": MU, "k": np.arange(ROUNDS)}
    values["gamma"] = value_of(theorem.bound.limit(), values)
    values["k0"] = value_of(printed["shift"], values)
    return value_of(printed["step"], values), value_of(printed["bound"], values)


def test_sgd_gets_the_textbook_steps():
    formula = vr.rate("gd", {"gamma": "2/(mu*(40 + t))"}, **NOISY).formula()
    assert formula.standing == "proved"
    assert formula.to_dict()["decreasing steps"]["gamma_k"] == "2/(mu (k + k0))"
    assert "gamma_k = gamma/(1 + k*" in check_rate(formula.certificate)
    assert r"\gamma_k = \frac{2}{\mu (k + k_0)}" in formula.latex() and "Lemma K" in formula.latex()


@pytest.mark.parametrize(("D", "sigma2"), [(1, 0), (0, 7), (3, 7)])
def test_the_bound_of_sgd_holds_on_the_flattest_parabola_and_is_close(D, sigma2):
    steps, bounds = steps_and_bounds(extended("gd"), D=D, sigma2=sigma2, n=3)
    errors = [D]
    for step in steps[:-1]:
        errors.append((1 - step * MU) ** 2 * errors[-1] + step**2 * sigma2 / 3)
    assert (errors <= bounds).all()
    assert D or errors[-1] > bounds[-1] / 5


def test_the_bound_of_error_feedback_holds_with_top_1():
    random = np.random.default_rng(0)
    curvatures = np.array([[MU, L], [L, MU]])
    slopes = np.array([[30.0, -40.0], [-30.0, 40.0]])  # at x* = 0
    sizes = {"D": 2, "sigma2": 200, "zeta2_star": 2500, "n": 2, "delta": 0.5}
    steps, bounds = steps_and_bounds(extended("ef_sgd"), **sizes)
    x, e = np.ones((200, 1, 2)), np.zeros((200, 2, 2))
    for step, bound in zip(steps, bounds, strict=True):
        assert (x**2).sum(axis=2).mean() <= bound
        e += step * (curvatures * x + slopes + 10 * random.standard_normal(e.shape))
        sent = e * (np.arange(2) == np.abs(e).argmax(axis=2)[..., None])
        x, e = x - sent.mean(axis=1, keepdims=True), e - sent
    assert bounds[-1] < bounds[0] / 10


@pytest.mark.parametrize(
    ("name", "field", "refusal"),
    [
        ("gd", "times", "multiple of the floor is too small"),
        ("ef_sgd", "times", "multiple of the floor is too small"),
        ("gd", "degree", "at least 1"),
        ("local_sgd", "degree", "higher degree"),
        ("sgd_momentum", "growth", "grow too fast"),
    ],
)
def test_a_smaller_number_is_refused(name, field, refusal):
    edited = copy.deepcopy(extended(name).certificate)
    edited["decreasing"][field] -= 1
    with pytest.raises(Refused, match=refusal):
        check_rate(edited | {"sha256": seal(edited)})


@pytest.mark.parametrize(
    ("name", "refusal"),
    [("gd.nonconvex", "need a linear rate"), ("delayed_sgd.strong", "rounds later"), ("diana.strong", "another proof")],
)
def test_a_theorem_outside_the_lemma_is_refused(name, refusal):
    edited = migrated(stored_theorem(name).certificate) | {"decreasing": {"growth": 4, "degree": 4, "times": 9}}
    with pytest.raises(Refused, match=refusal):
        check_rate(edited | {"sha256": seal(edited)})


@pytest.mark.parametrize(
    ("right", "wrong"),
    [("gamma_k = 2/", "gamma_k = 1/"), ("k0 = 2/", "k0 = 1/"), ("n (k + k0))", "n (k + k0)^2)"), ("k0^2 D", "k0 D")],
)
def test_a_misprint_is_found(right, wrong):
    theorem = extended("gd")
    assert right in theorem.statement_text
    with pytest.raises(Disagreement):
        require_agreement(theorem.statement_text.replace(right, wrong), theorem)


class Models(NamedTuple):
    x: vr.PerWorker


@published(Models, rho=1.0)
def penalised_sgd(s, w, h, t):
    return Models(x=s.x - h.gamma * (vr.grad(w, s.x) + h.rho * (s.x - vr.spread(w, vr.mean(w, s.x)))))


@cache
def with_penalty():
    return vr.rate(penalised_sgd, {"gamma": "2/(mu*(40 + t))", "rho": 1}, **NOISY).formula(600)


@pytest.mark.exhaustive
def test_every_text_says_that_a_tied_penalty_changes_too():
    formula = with_penalty()
    assert "in place of gamma, so that rho = 1/(2 gamma_k), and k0" in str(formula)
    assert r"It thus has $\mathtt{rho} = \frac{1}{2 \gamma_k}$." in formula.latex()
    assert "in place of gamma, also in the formula of the method's rho," in check_rate(formula.certificate)


@pytest.mark.exhaustive
@pytest.mark.parametrize("changes", [True, False])
def test_the_bound_holds_only_if_that_penalty_changes(changes):
    random = np.random.default_rng(0)
    x = np.zeros(20_000)
    steps, bounds = steps_and_bounds(with_penalty().stated, D=0, sigma2=1, n=len(x))
    errors = []
    for step in steps:
        errors.append(x.mean() ** 2)
        rho = 1 / (2 * (step if changes else steps[0]))
        x -= step * (np.where(x > 0, L, MU) * x + random.standard_normal(len(x)) + rho * (x - x.mean()))
    assert (errors <= bounds).all() == changes


@pytest.mark.parametrize("wrong", ["", ", so that rho = 1/(2 gamma)"])
def test_a_text_in_which_that_penalty_stays_is_refused(wrong):
    theorem = with_penalty().stated
    with pytest.raises(Disagreement):
        require_agreement(theorem.statement_text.replace(", so that rho = 1/(2 gamma_k)", wrong), theorem)


@pytest.mark.exhaustive
def test_a_delay_gets_the_reason_and_no_theorem():
    formula = vr.rate("delayed_sgd", {"gamma": "2/(mu*(400 + t))", "tau": 1}, mu=0.1, sigma2=1, n=1).formula()
    assert not formula.ok
    assert "give a constant step size to see that theorem" in str(formula)


def test_a_step_that_reads_t_is_refused():
    rate = vr.rate(schedule_free_sgd, {"gamma": 0.25}, functions="smooth_convex", sigma2=1, n=4)
    with pytest.raises(vr.Unsupported, match="only gamma may follow a schedule"):
        rate.formula()
