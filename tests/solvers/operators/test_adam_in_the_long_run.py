"""Adam's own steps obey the two facts of the long run, and with them its floor vanishes."""

import numpy as np
import pytest
from scipy.signal import lfilter

import verify_rates as vr
from verify_rates.proofs_check._checker.check import check_rate
from verify_rates.proofs_check._checker.steps.builtin_operators import TANGENTS
from verify_rates.proofs_check._writers.rate_certificates import certificate_of, confirm_rate
from verify_rates.proofs_check.checker import Refused, seal
from verify_rates.solvers.method import get_method
from verify_rates.theory._lyapunov.adam import long_run
from verify_rates.theory._lyapunov.adam.long_run import LARGE_ROOT, Reserve, clock_after_a_square
from verify_rates.theory._lyapunov.job import Job, checked_question

L = 50
LEAST_EPS = float(long_run.LEAST_EPS)
PROBLEM = {"functions": "smooth", "L": L, "sigma2": 1, "n": 1, "d": 1}
ROUNDING = 1e-9


def running_mean(g, memory):
    return lfilter([1 - memory], [1, -memory], g, axis=0)


def quotients(g, beta, theta, corrected=True):
    """For gradients (steps, runs): u, m, a and z."""
    t = np.arange(1, len(g) + 1)[:, None]
    m, a, v = running_mean(g, beta), running_mean(g, theta), running_mean(g * g, theta)
    of_m, of_v = (1 - memory**t if corrected else 1 for memory in (beta, theta))
    return m / of_m / (np.sqrt(v / of_v) + LEAST_EPS), m, a, np.sqrt(np.maximum(v - a * a, 0))


def hard_gradients(theta):
    """They climb from eps to a peak at several speeds, rest until v has faded, and climb again."""
    t = np.arange(round(400 / (1 - theta)))[:, None]
    speeds = np.tile(np.geomspace(0.1 * (1 - theta), 3, 12), 2)
    heights = np.log(np.repeat([LARGE_ROOT, 1e3 * LARGE_ROOT], 12) / LEAST_EPS)
    climbed = speeds * (t % np.ceil(heights / speeds + 2 * heights / (1 - theta)))
    return np.where(climbed <= heights, LEAST_EPS * np.exp(np.minimum(climbed, heights)), 0)


@pytest.mark.slow
@pytest.mark.parametrize(("beta", "theta"), [(0.9, 0.99), (0, 0.9), (0.5, 0.95)])
@pytest.mark.parametrize("corrected", [False, True])
def test_the_reserve_never_runs_out_and_is_needed(beta, theta, corrected):
    u, m, a, _ = quotients(hard_gradients(theta), beta, theta, corrected)
    reserve = Reserve("m", beta, theta, 1)
    owed = u * u - reserve.mean_square - reserve.of_lag * (a - m) ** 2
    sums = np.cumsum(np.vstack([0 * u[0], np.maximum(owed, -reserve.size)]), axis=0)
    most_spent = (sums - np.minimum.accumulate(sums)).max()
    assert 0.2 * reserve.size < most_spent <= reserve.size


@pytest.mark.slow
@pytest.mark.parametrize(("beta", "theta"), [(0.9, 0.999), (0.99, 0.99), (0, 0.9)])
def test_the_correction_costs_no_more_than_the_clock_says(beta, theta):
    rng = np.random.default_rng(0)
    g = L * (1 + np.geomspace(1e-3, 30, 200) * rng.normal(size=(1500, 200)))
    u, m, a, z = quotients(g, beta, theta)
    clock = clock_after_a_square(1, theta) ** np.arange(1, len(g) + 1)[:, None]
    tangents = [(2 * t - t * t) * abs(m) - t * t * np.hypot(a - m, z) for t in map(float, TANGENTS)]
    assert (u * m + clock * (z / 2 + abs(a - m)) >= np.max(tangents, axis=0) - ROUNDING * L).all()


@pytest.fixture(scope="module")
def usual():
    return vr.rate("adam", {"gamma": 1e-3 / L}, rounds=10**6, **PROBLEM)


@pytest.mark.slow
def test_a_long_run_has_a_lower_floor_and_a_short_one_a_lower_offset(usual):
    short = vr.rate("adam", {"gamma": 1e-3 / L}, rounds=1000, **PROBLEM)
    assert usual.floor == pytest.approx(1.043, rel=0.01)
    assert short.floor > 10
    assert short.bound(1000) < usual.bound(1000)
    assert short.assumptions == usual.assumptions
    for answer in (usual, short):
        assert "for every k >= 1" in confirm_rate(certificate_of(answer))


@pytest.mark.slow
def test_without_a_goal_the_offset_stays_small():
    plain = vr.rate("adam", {"gamma": 1e-3 / L}, **PROBLEM)
    assert plain.offset < 1
    assert "long runs" in dict(plain.facts())
    assert "Lemma (Adam" not in str(plain.latex())


@pytest.mark.slow
def test_the_page_states_the_lemma(usual):
    assert "Lemma (Adam in the long run)." in str(usual.latex())
    assert "long runs" not in dict(usual.facts())


@pytest.mark.exhaustive
def test_a_tuned_step_size_gets_these_facts_too():
    assert vr.rate("adam", {}, rounds=10**8, **PROBLEM).bound(10**8) < 1


@pytest.mark.slow
def test_a_certificate_without_these_facts_is_still_confirmed():
    question, take = checked_question(get_method("adam"), {"gamma": 1e-3}, PROBLEM | {"L": 1}, None, None)
    certificate = certificate_of(Job(question, take, None, as_claimed=True).answer({"gamma": 1e-3}))
    assert len(certificate["start"]) == 4
    assert "for every k >= 1" in confirm_rate(certificate)


def calls_of(certificate, word):
    return [call for call in certificate["steps"][0]["calls"] if call[0] == word]


def without_the_clock(c):
    (quotient,) = (call for call in calls_of(c, "operate") if call[2][0] == "fading_quotient")
    quotient[3][2] = quotient[3][1]


def with_a_larger_mean_square(c):
    calls_of(c, "require")[-1][-1] = "2"


@pytest.mark.slow
@pytest.mark.parametrize("edit", [without_the_clock, with_a_larger_mean_square])
def test_an_edited_certificate_is_refused(usual, edit):
    certificate = certificate_of(usual)
    edit(certificate)
    with pytest.raises(Refused, match=r"lacks its clock|larger"):
        check_rate(certificate | {"sha256": seal(certificate)})
