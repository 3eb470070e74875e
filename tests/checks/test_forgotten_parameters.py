"""A condition that forgets a parameter admits divergent runs, and the check finds them."""

from dataclasses import replace

import pytest

import verify_rates as vr
from verify_rates.checks._attacks.attack import attack
from verify_rates.checks._base.verdicts import Verdict
from verify_rates.theory.claims import claims

TERMS = "F0/(gamma*N) + L*gamma*sigma2/n + L**2*gamma**2*(tau*sigma2/n + sigma2/delta + zeta2_sup/delta**2)"
RIGHT = "gamma <= 1/(10*L*(tau + 1/delta))"


def delayed(*when, bound=f"O({TERMS})", **more):
    setting = vr.Setting(functions="smooth", compressor="contractive", noise=True, per_worker=True)
    about = {"method": "dd_ef_sgd", "measure": "grad_norm", "take": "mean", "setting": setting}
    return vr.Claim("mine.1", "A rate.", bound=bound, when=when, source="derived", **about, **more)


def checked(claim, **options):
    return vr.check([claim], jobs=1, **options)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("condition", "bound", "tau"),
    [
        ("gamma <= delta/(10*L)", f"O({TERMS})", 20),
        ("gamma <= delta/(10*L)", f"100*({TERMS})", 20),
        ("gamma <= delta/(100*L)", f"O({TERMS})", 1000),
    ],
)
def test_a_condition_without_the_delay_is_refuted(condition, bound, tau):
    result = checked(delayed(condition, bound=bound))["mine.1"]
    assert result.verdict is Verdict.REFUTED
    assert f"diverges on a parabola at tau = {tau}," in result.message
    assert result.replay().reproduced


@pytest.mark.slow
def test_a_divergence_is_reported_and_not_the_slight_excess_of_a_few_steps():
    claim = delayed("gamma <= 1/(2*L)", bound="2*F0/(gamma*N) + gamma*L*sigma2/n")
    setting = vr.Setting(functions="smooth", noise=True, per_worker=True)
    report = checked(replace(claim, method="delayed_sgd", setting=setting))
    assert str(report).startswith("REFUTED  mine.1: the method diverges on a parabola at tau = 20")
    assert report["mine.1"].replay().reproduced


def test_an_attack_finds_the_delay_that_the_listed_points_lack():
    grid = vr.product(L=1, mu=0.5, gamma=0.01, tau=1, delta=1, N=2)
    about = {"method": "dd_ef_sgd", "measure": "distance", "setting": vr.Setting(n=1, compressor="contractive")}
    claim = vr.Claim(
        "mine.2", "A bound.", bound="5*V0", when=("gamma <= delta/(50*L)",), grid=grid, source="x", **about
    )
    record = attack(claim, points=1)
    assert record.beaten["tau"] == 100
    assert "diverges" in record.sentence


@pytest.mark.slow
def test_a_domain_keeps_a_parameter_near():
    claim = delayed("gamma <= delta/(10*L)", bound=f"100*({TERMS})", domain={"tau": (0, 1)})
    assert not attack(claim, points=1).beaten


@pytest.mark.exhaustive
def test_the_true_theorem_passes_names_its_ranges_and_is_attacked():
    result = checked(delayed(RIGHT), attack="3 points")["mine.1"]
    assert result.verdict is Verdict.CONSISTENT or result.verdict is Verdict.CERTIFIED
    assert "tau in 0..1000" in result.message and "n in 1.." in result.message
    assert result.attack.points > 100 and not result.attack.beaten


@pytest.mark.slow
def test_an_attack_on_an_order_finds_a_wrong_power():
    wrong = delayed(RIGHT, bound=f"O({TERMS.replace('delta**2', 'delta')})")
    assert "no C works" in attack(wrong, points=6).check.message


@pytest.mark.exhaustive
def test_an_order_in_a_condition_is_a_small_constant():
    result = checked(delayed("gamma <= O(1/(L*(tau + 1/delta)))"))["mine.1"]
    assert result.verdict is not Verdict.REFUTED
    assert "the conditions were read as gamma <= 0.01 *" in result.message


@pytest.mark.exhaustive
def test_no_small_constant_mends_a_forgotten_delay():
    result = checked(delayed("gamma <= O(delta/L)"))["mine.1"]
    assert result.verdict is Verdict.REFUTED
    assert result.witness["point"]["gamma"] <= 0.001
    assert result.replay().reproduced


@pytest.mark.parametrize(
    ("claim", "advice"),
    [
        (delayed("gamma <= O(1/L)", bound=TERMS), "only if the bound has it"),
        (delayed("gamma <= 2*O(1/L)"), "a whole side of its condition"),
        (delayed("gamma == O(1/L)"), "needs <= or >="),
    ],
)
def test_other_orders_in_conditions_are_refused(claim, advice):
    with pytest.raises(vr.UsageError, match=advice):
        checked(claim)


@pytest.mark.slow
def test_an_open_step_size_gets_a_warning():
    assert "No condition of mine.1 limits gamma" in str(checked(delayed()))
    assert "limits gamma" not in str(checked(delayed("gamma <= delta/(10*L)")))


def test_the_statement_of_lupa_has_no_condition_of_ours():
    assert claims()["lupa.2"].when == ("zeta2_sup == 0", "n*H**3 <= N**2")
    assert claims()["lupa.2.long"].provenance == "derived"


@pytest.mark.exhaustive
def test_no_small_constant_mends_a_wrong_power():
    bound = "O(F0/(gamma*N) + L*gamma*sigma2/n + L**2*gamma**2*(sigma2 + zeta2_sup)/delta)"
    result = checked(replace(delayed("gamma <= O(delta/L)", bound=bound), method="ef_sgd"))["mine.1"]
    assert result.verdict is Verdict.REFUTED
    assert result.replay().reproduced
