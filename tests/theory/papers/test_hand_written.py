"""A hand-written check shows its letters, so that an attack reaches the places where its statement fails."""

import inspect
import re
from dataclasses import replace

import pytest

import verify_rates as vr
from verify_rates.checks._attacks.attack import attack
from verify_rates.checks._by_runs.formula import function_of
from verify_rates.theory.claims import claims, collect, papers
from verify_rates.theory.papers import salientgrads
from verify_rates.theory.protocols.evidence import each_case

CHECKED = [claim for module in papers().values() if module.PAPER.rows for claim in collect(module) if claim.check]
EFFORT = {"seed", "seeds", "instances", "most", "parts"}  # how hard a check looks
FIXED = {  # numbers that choose a case of the statement, or that the statement itself fixes
    "co2.5": {"staleness"},
    "co2.6": {"staleness"},
    "cold.3.runs": {"eta", "xi", "scale"},
    "cold.4": {"d", "n"},
    "cold.reference": {"k", "eta"},
    "gtopk.putback": {"n"},
    "het.1.repaired": {"p"},
    "het.8.repaired": {"p_hundredths"},
    "lamy_poirier.1": {"b"},
    "network_bottleneck.6.repaired": {"gbit", "compression"},
    "poplar.4": {"stage"},
    "poplar.5": {"stage"},
    "saef.3": {"alpha"},
    "saef.3.noise": {"alpha"},
    "signsgd_fd.1.repaired": {"steps", "d", "r"},
    "signsgd_fd.6": {"power"},
    "zero_one_adam.adam": {"new"},
    "zero_one_adam.linearity": {"new"},
}
NEEDED = [  # each has a domain that reaches past its conditions, to where it fails
    *(pytest.param(name, marks=pytest.mark.exhaustive) for name in ("slowmo.6", "co2.5", "co2.6")),
    "co2.7",
    "co2.8",
    "mt_dao.11",
    "tailopt.1.pointwise",
    "lasgd.2.ring",
    "het.11",
    "poplar.5",
    "decoupled_diloco.7",
    "deepcompile.2.order",
    "rar_scheduling.11.monotone",
    "adaptive_dfl.1",
    "aet_sgd.2.growth",
    "lamy_poirier.4",
    "demo.9",
]


def test_every_number_of_a_check_is_attacked():
    hidden = {}
    for claim in (c for c in CHECKED if c.expect == "holds" and not c.covers):
        defaults = {name: p.default for name, p in inspect.signature(function_of(claim.check)).parameters.items()}
        numbers = {
            name for point in (defaults, *claim.grid) for name, value in point.items() if type(value) in (int, float)
        }
        if left := numbers - set(claim.domain) - EFFORT:
            hidden[claim.id] = left
    assert hidden == FIXED


def test_no_statement_leans_on_another():
    assert not [
        claim.id for claim in CHECKED if re.match(r"(The same|Its|It|That|They|These|So|Those)\b", claim.statement)
    ]


@pytest.mark.exhaustive(in_ci=["co2.7", "decoupled_diloco.7", "lamy_poirier.4"])
@pytest.mark.parametrize("name", NEEDED)
def test_an_attack_finds_out_that_a_condition_is_needed(name):
    assert attack(replace(claims()[name], when=()), float("inf"), points=200, seed=0).beaten


@pytest.mark.slow
@pytest.mark.parametrize("name", ["co2.9", "tailopt.4", "absolute_compression.3", "salientgrads.4"])
def test_the_first_statement_stands_refuted_beside_its_repair(name):
    assert vr.check([name], jobs=1)[name].verdict.value == "refuted"
    assert claims()[f"{name}.repaired"].expect == "holds"


def test_the_download_of_the_start_is_counted():
    assert "68.2 bits with the mask and 64 without" in salientgrads.break_even(1, s=0.9).message


@pytest.mark.slow
def test_the_recalled_bound_of_lupa_fails_after_one_step():
    claim = claims()["lupa.1"]
    check = vr.check([replace(claim, runs=claim.runs[:1], grid=())], jobs=1)["lupa.1"].refutation
    assert (check.lower, check.bound) == pytest.approx((1 / 8, 68 / 729))


def test_a_letter_that_a_check_does_not_have_is_refused():
    with pytest.raises(vr.UsageError, match="did you mean 'lat'"):
        each_case({"lats": 1}, lat=(0, 1))
