"""Upper ends in expectation that explicit random runs once passed."""

import pytest
from noisy_steps import Own, own_method, then_a_shared_gradient

import verify_rates as vr
from verify_rates.solvers.words import each, gossip, grad, prox


def then_a_shared_proximal_step(s, w, h, t):
    return Own(prox(w, s.x - grad(w, s.x), 0.5, of="h"))


def coin_then_gossip(s, w, h, t):
    return Own(gossip(w, each(w, 0.5, s.x - grad(w, s.x), s.x)))


@pytest.mark.parametrize("step", [then_a_shared_gradient, then_a_shared_proximal_step])
def test_a_gradient_that_is_counted_from_a_mean_is_not_local(step):
    """With f = 0, h = -x^2/2 and fair signs, both steps double the noise.  Its deviations have the mean square 1/2."""
    functions = {"f": "smooth", "h": "smooth"}
    asked = {"n": 2, "sigma2": 1, "zeta2_sup": 0, "initial": "none", "measure": "consensus_error"}
    assert vr.worst_case(own_method(step), {}, steps=1, functions=functions, **asked).upper == pytest.approx(
        2, rel=1e-6
    )


def test_draws_of_workers_need_their_number():
    with pytest.raises(vr.Unsupported, match="give the number n of workers"):
        vr.worst_case(own_method(coin_then_gossip), {}, steps=1, mixing=0.5, measure="consensus_error")


def test_two_workers_with_coins_stay_below_the_upper_end():
    """On x^2/2 from x = 1 the workers differ with probability 1/2.  Gossip then leaves deviations of 1/4."""
    found = vr.worst_case(own_method(coin_then_gossip), {}, steps=1, n=2, mixing=0.5, measure="consensus_error")
    assert found.upper >= 0.03125
