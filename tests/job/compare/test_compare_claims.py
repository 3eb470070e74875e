"""The claims that ``compare`` takes: any condition on the step size, step sizes that are set, and averaged iterates."""

import math

import pytest

import verify_rates as vr
from verify_rates.theory._time_complexity.claim_law import law_of_claim
from verify_rates.theory.claims import claims

UNIT = {"L": 1, "F0": 1, "sigma2": 0}
SPACING = 2 ** (1 / 128)  # of the step sizes in the last pass of the search


def claim(bound, *when, method="gd", measure="grad_norm", take="mean", **lets):
    setting = vr.Setting("smooth" if measure == "grad_norm" else "smooth_strongly_convex", noise=True, per_worker=True)
    about = {"method": method, "measure": measure, "take": take, "setting": setting, "source": "derived"}
    return vr.Claim("mine.1", "A draft.", bound=bound, when=when, lets=lets, **about)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("when", "longest"),
    [
        (("gamma*L + 4*(gamma*L)**3 <= 1",), 0.5),
        (("sqrt(gamma*L) + 2*gamma*L <= 1",), 0.25),
        (("gamma*L < 1",), 1),
        (("gamma <= 1/L", "exp(gamma*L) <= 2"), math.log(2)),
        (("gamma < 1/L", "gamma*L/(1 - gamma*L) <= 1/2"), 1 / 3),
    ],
)
def test_the_step_size_goes_up_to_the_edge_of_its_conditions(when, longest):
    promise = law_of_claim(claim("2*F0/(gamma*N)", *when)).promise(UNIT, 1e-4)
    assert longest / SPACING / (1 + 1e-12) <= promise.gamma <= longest
    assert promise.gamma < 1
    assert promise.steps == pytest.approx(2e4 / promise.gamma, abs=1)


def test_a_limit_that_vanishes_for_one_local_step_is_left_out():
    bound = law_of_claim(claims()["khaled_2020.thm5"])
    assert [float(bound.with_hyper({"H": H}).limit_at({"L": 1})) for H in (1, 3)] == [1 / 4, 1 / 16]


def test_a_step_size_may_be_set_by_the_length_of_the_run():
    bound = law_of_claim(claim("2*F0/(gamma*N)", "N >= 400*L", gamma="1/(L*sqrt(N))"))
    assert bound.promise(UNIT, 1 / 64) == (1 / 128, 128**2, 128**2)
    assert bound.promise(UNIT, 1) == (1 / 20, 400, 400)


def test_a_step_size_that_decays_has_no_single_value():
    promise = law_of_claim(claim("F0/N", gamma="1/(L*(t + 1))")).promise(UNIT, 1 / 8)
    assert promise.steps == 8 and math.isnan(promise.gamma)


def test_a_letter_that_only_names_a_hyper_parameter_takes_its_value():
    bound = law_of_claim(claim("F0/(q*N)", method="mt_dao_sgdm", p_x="q", gamma="1/L"))
    assert bound.with_hyper({"p_x": 0.25}).promise(UNIT, 1 / 8).steps == 32


@pytest.mark.parametrize(
    ("when", "why"),
    [
        (("gamma >= 1/(2*L)", "gamma <= 1/L"), "limit it from above"),
        (("exp(gamma*L) <= 2",), "limit it from above"),
        (("gamma*L*sqrt(N) <= 1",), "by the number of steps"),
        (("gamma <= 1/L", "N <= 100"), "longer runs may violate"),
    ],
)
def test_a_condition_that_the_search_could_miss_is_refused(when, why):
    with pytest.raises(vr.Unsupported, match=why):
        law_of_claim(claim("2*F0/(gamma*N)", *when))


@pytest.mark.thinned(1)
@pytest.mark.exhaustive
@pytest.mark.parametrize(("factor", "verdict"), [(1, "consistent"), (0.01, "disagrees")])
def test_a_bound_on_an_averaged_iterate_is_drawn_and_tested(factor, verdict):
    about = {"measure": "function_gap", "take": "average_iterate"}
    stated = claim(f"{factor}*V0/(gamma*N) + gamma*sigma2/n", "gamma*L + (gamma*L)**3 <= 1/2", **about)
    result = vr.compare(claim=stated, problem="hard(sigma2=0.01)", latency="100ms", seeds=3)
    (study,) = result.studies
    assert result.verdict == verdict and "averaged iterate" in study.bound_accuracy
    assert math.isfinite(study.points[0].bound) and "gamma**3" in result.details()
