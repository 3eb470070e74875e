"""An unknown constant refutes an order by its growth, and never by its size."""

from dataclasses import replace

import pytest
from held_out_pairs import GAP, Model, Step, each
from test_held_out_pairs import ENDING_GROWTH, checked, claim, without_proofs  # noqa: F401  (a fixture)

import verify_rates as vr
from verify_rates.checks._attacks.attack import attack
from verify_rates.checks._base.verdicts import Verdict

pytestmark = pytest.mark.slow


@vr.method(state=Model, hyper=Step)
def long_first_steps(s, w, h, t):
    return Model(s.x - (h.gamma + 50 / (t + 1)) * vr.mean(w, vr.grad(w, s.x)))


def order(bound, gamma, when="mu > 0", noise=False, **fields):
    return claim(bound, lets={"gamma": gamma}, when=(when,), setting=each(n=1, noise=noise), **fields)


TRUE = {
    "decreasing": order("O(1/N)", "5/(mu*(t + 1))", noise=True),
    "overflowing": order("O(1/N)", "200/sqrt(t + 1)"),
    "inside_the_step": order("O(1/N)", "1/L", method=long_first_steps),
    "tied_to_n": order("O(1/N)", "2000/sqrt(N)"),
    "tiny_step": order("O(L*R2/N)", "1e-11/L", measure=GAP),
    "tiny_factor": order("O(1e-12*L*R2/N)", "1/L", measure=GAP),
    "large_kappa": order("C*R2/N**4", "1/L", "kappa <= 1e4"),
    "high_power": order("O(1/N**12)", "1/L"),
}
FALSE = {
    "long_step": (order("O(R2/N)", "3/L"), "diverges"),
    "long_late_steps": (order("O(1/N)", "3/L + 1/(t + 1)"), "diverges"),
    "inside_the_step": (order("O(1/N)", "3/L", method=long_first_steps), "diverges"),
    "no_noise_term": (order("C*R2/N", "1/L", "kappa <= 4", noise=True), "even with C = 5e+149"),
    "floor": (order("O(1/N)", "1/L", noise=True), "as N grows"),
    "small_floor": (order("C*((1 - mu/L)**N*R2 + sigma2/L**2)", "1/L", noise=True), "mu falls"),
    "fast_factor": (order("O((1 - mu/L)**(3*N)*R2)", "1/L"), "as N grows"),
    "any_kappa": (order("C*R2/N", "5/(mu*(t + 1))"), "mu falls"),
    "after_the_first_steps": (order("O(1/N**2)", "5/(mu*(t + 1))", noise=True), "as N grows"),
    "tiny_factor": (order("O(1e-12*L*R2/N**2)", "1/L", "mu == 0", measure=GAP), "outgrows"),
}


@pytest.mark.exhaustive(in_ci=["high_power"])
@pytest.mark.parametrize("name", TRUE)
def test_a_true_order_is_not_refuted_by_its_constant(name):
    assert checked(TRUE[name]).verdict is Verdict.INCONCLUSIVE


@pytest.mark.parametrize("name", FALSE)
def test_a_false_order_is_refuted_for_its_reason(name):
    false, reason = FALSE[name]
    result = checked(replace(false, expect="fails"))
    assert reason in result.message
    assert result.replay().reproduced


@pytest.mark.parametrize("name", TRUE | ENDING_GROWTH)
def test_an_attack_refutes_no_true_order(name):
    record = attack((TRUE | ENDING_GROWTH)[name], points=2)
    assert record.points and not record.beaten


@pytest.mark.parametrize("name", ["long_step", "long_late_steps", "no_noise_term", "floor", "small_floor"])
def test_an_attack_refutes_a_false_order(name):
    assert attack(FALSE[name][0], points=2).beaten
