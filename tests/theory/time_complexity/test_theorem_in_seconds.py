"""A theorem in seconds: its order against a search over all settings, and its numbers against the time line."""

import json
import math
from dataclasses import replace
from typing import NamedTuple, get_type_hints

import numpy as np
import pytest
from click.testing import CliRunner

import verify_rates as vr
from verify_rates._job.guarantees.measured.laws import law_for
from verify_rates.cli import main
from verify_rates.solvers.method import get_method
from verify_rates.theory._time_complexity.answer import InSeconds
from verify_rates.theory._time_complexity.law import Law
from verify_rates.theory._time_complexity.step_price import StepPricer
from verify_rates.theory.papers import deco

LINK = {"compute": 0.01, "latency": 0.1, "bandwidth": 1e10, "size": 5e7, "n": 4}
CONSTANTS = {"L": 1, "mu": 0.02, "D": 1, "F0": 1, "n": 4, "sigma2": 1, "zeta2_star": 1, "zeta2_sup": 1}


@pytest.mark.slow
def test_the_regimes_of_delayed_error_feedback():
    seconds = InSeconds(law_for("dd_ef_sgd", "nonconvex"), StepPricer(**LINK))
    assert list(map(str, seconds.regimes["latency"])) == ["F0*L*T_lat/eps"]
    assert seconds.borders == {"latency": "T_lat/T_comp >= N", "bandwidth": "T_bw/T_comp >= min(N, N/Z, N^2/V)"}
    assert seconds.rule == {"delta": "min(1, T_comp/T_bw)", "tau": "max(1, T_lat/T_comp)"}
    assert seconds.costs == pytest.approx({"T_comp": 0.01, "T_lat": 0.1, "T_bw": 0.04 * 3 * (32 + 24) / 32})


@pytest.mark.slow
@pytest.mark.parametrize("kind", ["strong", "nonconvex"])
@pytest.mark.parametrize("name", ["ef_sgd", "ef21", "diana", "dd_ef_sgd", "local_sgd"])
def test_the_border_of_one_cost_does_not_depend_on_the_other(name, kind):
    borders = InSeconds(law_for(name, kind, seconds=0), StepPricer(**LINK)).borders
    assert "T_bw" not in borders["latency"] and "T_lat" not in borders["bandwidth"]
    if name == "ef_sgd":  # a step takes T_comp + T_lat + delta T_bw
        assert borders["latency"] == "T_lat/T_comp >= 1"


def test_a_synchronous_method_is_bound_by_its_largest_cost_and_names_its_numbers():
    seconds = InSeconds(law_for("gd", "nonconvex"), StepPricer(**LINK), CONSTANTS, 0.1)
    assert seconds.borders == {"latency": "T_lat/T_comp >= 1", "bandwidth": "T_bw/T_comp >= 1"}
    assert "N =" not in str(seconds)
    assert "at F0 = 1, L = 1, n = 4, sigma2 = 1: " in str(seconds)


@pytest.mark.slow
def test_the_order_of_local_steps_says_that_it_leaves_out_one_step_a_round():
    first, *others = str(InSeconds(law_for("local_sgd", "nonconvex"), StepPricer(**LINK))).splitlines()
    assert "best gamma and H >= 2" in first
    (plain,) = (line for line in others if "H = 1," in line)
    assert "Z" not in plain


@pytest.mark.slow
def test_no_delay_hides_the_latencies_of_a_ring():
    seconds = InSeconds(law_for("dd_ef_sgd", "nonconvex"), StepPricer(**LINK, collective="ring"))
    assert "F0*L*T_lat*sigma2/(eps**2*n)" in map(str, seconds.regimes["latency"])
    assert seconds.costs["T_lat"] == pytest.approx(6 * 0.1)


@pytest.mark.exhaustive(in_ci=["gd-1-24"])
@pytest.mark.parametrize(("method", "least", "most"), [("gd", 1, 24), ("co2", 1, 100), ("dd_ef_sgd", 1, 400)])
def test_the_order_stays_within_a_constant_of_the_search(method, least, most):
    """The seconds span many decades.  The factors come from the constants of each theorem.

    The order is that for delta <= 1/2, since terms vanish at delta = 1.
    """
    law = law_for(method, "nonconvex", {"beta": 0.5} if method == "co2" else {})
    rng = np.random.default_rng(1)
    network = StepPricer(**LINK | {"n": 2})
    searched, ratios = [], []
    for _ in range(8):
        sigma2, zeta2_sup, latency, slowness = 10 ** rng.uniform([-2, -2, -3, -3], [5, 5, 2, 2])
        values = CONSTANTS | {"sigma2": sigma2, "zeta2_sup": zeta2_sup}
        seconds = InSeconds(law, network.replace(latency=latency, bandwidth=4e8 / slowness))
        letters = values | seconds.costs | {"eps": 0.1}
        order = max(term.at(letters) for term in seconds.order.terms)
        powers = [2**power for power in range(16)]
        searched.append(
            seconds.best(values, 0.1, {"H": powers, "tau": powers, "delta": [0.5 / x for x in powers]}).seconds
        )
        ratios.append(searched[-1] / order)
    assert max(searched) > 1000 * min(searched)
    assert least <= min(ratios) <= max(ratios) <= most


@pytest.mark.slow
@pytest.mark.parametrize(("method", "kind"), [("local_sgd", "nonconvex"), ("dd_ef_sgd", "strong")])
def test_the_best_settings_keep_their_promise_and_no_neighbour_is_faster(method, kind):
    law, network = law_for(method, kind), StepPricer(**LINK)
    best = InSeconds(law, network).best(CONSTANTS, 0.05)
    values = CONSTANTS | best.settings | {"gamma": best.gamma}
    assert best.gamma <= law.limit_at(values)
    assert law.bound_at(values | {"k": best.rounds}) <= 0.05 < law.bound_at(values | {"k": best.rounds - 1})
    counts = {name: value for name, value in best.settings.items() if name != "delta"}
    share = best.settings.get("delta", 1)
    kept = {"compressor": f"topk:{math.ceil(share * 5e7 / 4)}"} if share < 1 else {}
    assert best.seconds == pytest.approx(best.steps * vr.timeline(method, counts, **LINK, **kept).seconds_per_step)
    for name in best.settings:
        for other in (values | {name: 2 * values[name]}, values | {name: values[name] / 2 if name == "delta" else 1}):
            assert law.promise(other, 0.05).steps * network.seconds_per_step(method, law.sent(other)) >= best.seconds


@pytest.mark.slow
def test_the_latency_within_a_node_does_not_count_as_a_transfer():
    nodes = "hierarchical(per_node=2, local_latency=5us, local_bandwidth=450GB/s)"
    seconds = InSeconds(law_for("dd_ef_sgd", "nonconvex"), StepPricer(**LINK, collective=nodes))
    assert 0.04 < seconds.costs["T_bw"] < 0.04 * 4 * 2


def test_a_promise_far_out():
    law = Law.from_text("gd", "(1 - gamma*mu)**k*D + gamma*sigma2/mu", "1/L")
    promise = law.promise({"L": 1, "mu": 1e-6, "D": 1, "sigma2": 1e6}, eps=1e-3)
    shares = np.linspace(0.5, 0.99, 500)  # of eps, for the floor
    assert promise.rounds == pytest.approx(min(np.log(1e3 / (1 - shares)) / (shares * 1e-21)), rel=1e-3)


def test_a_claim_promises_nothing_outside_its_setting():
    law = law_for("local_sgd", "strong", claim="khaled_2020.thm1")
    assert law.promise(CONSTANTS | {"H": 2}, 0.1).steps == math.inf
    assert law.promise(CONSTANTS | {"H": 2, "zeta2_sup": 0}, 0.1).steps < math.inf


@pytest.mark.slow
def test_of_a_claim_with_unknown_constants_only_the_exponents_count():
    law = law_for("dd_ef_sgd", "strong", claim="deco.7")
    assert not law.has_constants
    assert InSeconds(law, StepPricer(**LINK)).rule == {"delta": "min(1, T_comp/T_bw)", "tau": "max(1, T_lat/T_comp)"}


@pytest.mark.parametrize(("claim", "why"), [("tailopt.2", "limit it from above"), ("deco.7", "about convex functions")])
def test_a_claim_without_a_law_says_why(claim, why):
    with pytest.raises(vr.Unsupported, match=why):
        law_for("dd_ef_sgd", "nonconvex", claim=claim)


@pytest.mark.slow
def test_a_method_with_coins_has_numbers_and_no_order():
    seconds = InSeconds(law_for("scaffnew", "strong"), StepPricer(**LINK), CONSTANTS | {"p": 0.25}, 0.1)
    assert "no formula in seconds" in str(seconds)
    assert seconds.to_dict()["best"]["seconds_per_step"] == pytest.approx(0.01 + 0.25 * 0.14)


@pytest.mark.slow
def test_the_order_says_that_terms_vanish_without_compression():
    timed = InSeconds(law_for("dd_ef_sgd", "nonconvex"), StepPricer(**LINK))
    assert timed.best({"L": 1, "F0": 1, "sigma2": 0, "zeta2_sup": 1, "n": 4}, 1e-6).settings["delta"] == 1
    assert "with the best gamma, delta <= 1/2 and tau" in str(timed) and "with delta = 1 some terms" in str(timed)
    assert "delta = 1" not in str(InSeconds(law_for("gd", "nonconvex"), StepPricer(**LINK)))


@pytest.mark.slow
def test_the_claims_about_decos_rule_fail_for_each_others_theorem():
    fixed, varying = "dd_ef_sgd.nonconvex", "dd_ef_sgd.varying.nonconvex"
    assert deco.best_order(fixed).lower == 0
    assert deco.best_order(varying).lower == 1
    assert deco.lost_order(varying, s=100).lower >= 50
    assert deco.lost_order(fixed, s=100).lower < 2


RATE = ["rate", "gd", "--functions", "smooth", "--sigma2", "1", "--workers", "4"]
NETWORK = ["--compute", "1s", "--latency", "2s", "--bandwidth", "32bit/s", "--size", "4"]


@pytest.mark.exhaustive
def test_the_command_gives_the_seconds_beside_the_theorem(tmp_path):
    page = tmp_path / "page.tex"
    done = CliRunner().invoke(main, [*RATE, *NETWORK, "--formula", "--target", "0.1", "--json", "--latex", str(page)])
    assert done.exit_code == 0
    seconds = json.loads(done.stdout)["seconds"]
    assert seconds["best"]["seconds"] == 4 * seconds["best"]["steps"]
    assert seconds["best"]["regime"] == "latency"
    assert "largest of these terms" in page.read_text()


@pytest.mark.parametrize(
    ("wrong", "words"),
    [
        (NETWORK, "needs --formula"),
        ([*NETWORK[:6], "--formula"], "--size"),
        ([*NETWORK, "--formula", "--size", "x"], "size"),
    ],
)
def test_a_wrong_network_is_one_sentence(wrong, words):
    done = CliRunner().invoke(main, [*RATE, *wrong])
    assert (done.exit_code, done.stderr.count("\n")) == (2, 1)
    assert words in done.stderr


def without_defaults(name):
    method = get_method(name)
    return replace(method, hyper=NamedTuple("Hyper", list(get_type_hints(method.hyper).items())))


@pytest.mark.slow
@pytest.mark.parametrize("name", ["dd_ef_sgd", "local_sgd", "sgd_momentum"])
def test_hyper_parameters_need_no_defaults(name):
    law = law_for(name, "nonconvex")
    own = replace(law, method=without_defaults(name))
    assert str(InSeconds(own, StepPricer(**LINK))) == str(InSeconds(law, StepPricer(**LINK)))


@pytest.mark.slow
def test_a_probability_of_communication_is_not_guessed():
    law = Law.from_text(without_defaults("scaffnew"), "F0/(gamma*k)", "1/L", measure="grad_norm", take="mean")
    with pytest.raises(vr.UsageError, match="need a value for p"):
        str(InSeconds(law, StepPricer(**LINK)))
