"""With gossip, a Lyapunov function reads each worker's function at that worker's own model."""

import pytest

import verify_rates as vr

PROBLEM = {"mu": 0.1, "mixing": 0.5}


@pytest.mark.slow
@pytest.mark.parametrize("method", ["d_psgd", "gossip_sgd"])
def test_a_method_that_stops_beside_the_minimiser_has_a_neighbourhood(method):
    answer = vr.neighbourhood(method, {"gamma": 0.1}, zeta2_star=1, **PROBLEM)
    worst = vr.worst_case(
        method, {"gamma": 0.1}, steps=3, zeta2_star=1, measure="distance", initial_value=1e-6, **PROBLEM
    )
    assert answer.factor < 1
    assert 0 < worst.lower < answer.distance < 0.2


@pytest.mark.slow
def test_a_measure_of_the_user_may_call_a_lyapunov_function():
    V = vr.contraction("d_psgd", {"gamma": 0.1}, **PROBLEM).lyapunov
    once, twice = (
        vr.worst_case("d_psgd", {"gamma": 0.1}, steps=2, measure=measure, **PROBLEM).upper
        for measure in (V, lambda s, w, h: 2 * V(s, w, h))
    )
    assert twice == pytest.approx(2 * once, rel=1e-6)


def test_the_users_own_gap_at_different_models_is_still_refused():
    with pytest.raises(vr.UsageError, match="takes a shared value"):
        vr.worst_case("d_psgd", {"gamma": 0.1}, steps=2, measure=lambda s, w, h: vr.gap(w, s.x), **PROBLEM)
