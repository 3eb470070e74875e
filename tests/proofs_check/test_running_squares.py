"""The checker derives Adam's quotient from the running mean of squares, and refuses a certificate that cheats there."""

import copy
import gzip
import json
import math
from fractions import Fraction
from functools import cache
from pathlib import Path

import numpy as np
import pytest
from adam_steps import Hyper, Moments, two_fields
from scipy.signal import lfilter

import verify_rates as vr
from verify_rates.proofs_check._checker.check import accepted, check_rate
from verify_rates.proofs_check._checker.steps import adam_quotient
from verify_rates.proofs_check._checker.steps.builtin_operators import QUOTIENTS
from verify_rates.proofs_check._writers.rate_certificates import confirm_rate
from verify_rates.proofs_check.checker import Refused, seal
from verify_rates.solvers.method import Method
from verify_rates.theory._lyapunov.adam import long_run

PROBLEM = {"functions": "smooth", "L": 50, "sigma2": 1, "n": 1, "d": 1}
QUESTIONS = {
    "plain": {"hyper": {"gamma": 2e-5, "corrected": 0}},
    "corrected": {"hyper": {"gamma": 2e-5}},
    "long run": {"hyper": {"gamma": 2e-5}, "rounds": 10**6},
}
EPS, MOST, LOW, HIGH, UNDER_ROOT, LATE = range(1, 7)  # in the spec of a quotient


@cache
def certificate(name):
    return vr.certify_rate("adam", **QUESTIONS[name], **PROBLEM)


def sealed(fields):
    return fields | {"sha256": seal(fields)}


def calls(fields, word):
    return [call for call in fields["steps"][0]["calls"] if call[0] == word]


def quotient(fields):
    (call,) = (call for call in calls(fields, "operate") if call[2][0] in QUOTIENTS)
    return call


def with_number(place, value):
    return lambda fields: quotient(fields)[2].__setitem__(place, value)


def with_squares(**entries):
    return lambda fields: fields["squares"][0].update(entries)


def scaled(vector, factor):
    for side in vector:
        for row in side:
            row[1] = str(Fraction(row[1]) * factor)


def with_scaled_place(place_of, factor=Fraction(1, 2)):
    return lambda fields: scaled(fields["steps"][0]["vectors"][place_of(fields["squares"][0])], factor)


def with_a_longer_numerator(fields):
    scaled(quotient(fields)[1], 2)


def with_a_smaller_root(fields):
    scaled(quotient(fields)[3][1], Fraction(1, 2))


def with_squares_that_start_at_the_model(fields):
    fields["start"][fields["squares"][0]["mean"]] = 1


def with_less_income(fields):
    payment = calls(fields, "require")[-1]
    payment[-1] = str(Fraction(payment[-1]) * Fraction(999, 1000))


def with_a_dearer_quotient(fields):
    (row,) = (row for row in calls(fields, "require")[-1][2] if row[0] == "1")
    row[0] = "2"


def with_a_smaller_capacity(fields):
    calls(fields, "require")[0][-1] = "1/2"


def with_a_model_that_reads_the_reserve(fields):
    means = fields["steps"][0]["vectors"][0][0]
    means.append([1 + fields["squares"][0]["reserve"][0], "1"])
    means.sort()


@pytest.mark.slow
@pytest.mark.parametrize(
    ("name", "edit", "reason"),
    [
        ("plain", with_number(MOST, "7"), "entries of a quotient may be larger"),
        ("corrected", with_number(MOST, "7"), "entries of a quotient may be larger"),
        ("plain", with_number(HIGH, "1/10000000"), "larger eps"),
        ("plain", with_number(UNDER_ROOT, "1/100"), "larger eps"),
        ("corrected", with_number(UNDER_ROOT, "1/100"), "larger eps"),
        ("corrected", with_number(LATE, "0"), "larger eps"),
        ("plain", with_a_longer_numerator, "entries of a quotient may be larger"),
        ("corrected", with_a_longer_numerator, "only the newest momentum"),
        ("plain", with_a_smaller_root, "divides by no running mean"),
        ("plain", with_squares(theta="99/100"), "divides by no running mean"),
        ("plain", with_squares(momenta=[]), "entries of a quotient may be larger"),
        ("plain", with_scaled_place(lambda one: one["mean"]), "does not keep the running mean"),
        ("plain", with_scaled_place(lambda one: one["spread"]), "does not keep the running mean"),
        ("plain", with_scaled_place(lambda one: one["momenta"][0][0], 2), "momentum does not average"),
        ("plain", with_squares_that_start_at_the_model, "start at 0"),
        ("plain", lambda fields: fields.update(squares=[]), "divides by no running mean"),
        ("long run", with_scaled_place(lambda one: one["clock"], 2), "clock does not count"),
        ("long run", with_squares(clock=None), "lacks its clock"),
        ("long run", with_number(LOW, "0"), "lemma of the reserve"),
        ("long run", with_less_income, "lemma of the reserve"),
        ("long run", with_a_dearer_quotient, "lemma of the reserve"),
        ("long run", with_a_smaller_capacity, "at most full"),
        ("long run", with_scaled_place(lambda one: one["reserve"][0]), "next reserve is a free vector"),
        ("long run", with_a_model_that_reads_the_reserve, "reads its reserve"),
    ],
)
def test_a_certificate_that_cheats_is_refused(name, edit, reason):
    fields = copy.deepcopy(certificate(name))
    edit(fields)
    with pytest.raises(Refused, match=reason):
        check_rate(sealed(fields))


@pytest.mark.slow
def test_the_lemma_of_the_long_run_is_not_assumed():
    fields = copy.deepcopy(certificate("long run"))
    said = accepted(fields)
    assert not said.states_conditions
    assert "is a running mean of squares" in said.sentence and "ASSUMED" not in said.sentence
    fields["squares"][0]["reserve"] = None
    assert accepted(sealed(fields)).states_conditions
    del fields["squares"]
    assert "each quotient is ASSUMED" in check_rate(sealed(fields))


def test_the_search_uses_the_constants_that_the_checker_proves():
    assert 2 * math.log(adam_quotient.LARGE_ROOT / adam_quotient.LEAST_EPS) + 2 <= adam_quotient.LOGARITHM
    for name in ("LEAST_EPS", "LARGE_ROOT", "LOGARITHM"):
        assert getattr(long_run, name) == getattr(adam_quotient, name)


@pytest.mark.parametrize(("beta", "theta"), [("9/10", "999/1000"), ("1/2", "3/4"), ("9/10", "17/20"), ("0", "9/10")])
def test_gradients_reach_the_bound_on_the_entries_and_never_pass_it(beta, theta):
    """Cauchy-Schwarz is an equation for gradients that grow by the factor theta/beta."""
    beta, theta = Fraction(beta), Fraction(theta)
    momentum = adam_quotient.Momentum(3, beta, 1 - beta)
    kept = adam_quotient.RunningSquares(theta, True, 1, 2, [momentum], None, None, momentum)
    g = kept.held(4)
    m, taken = kept.newest(momentum, g), adam_quotient.Taken(kept, g)

    t = np.arange(1, 5001)[:, None]
    growing = float(theta / (beta or Fraction(1, 5))) ** np.maximum(t - 4800, 0)  # in the last 200 steps
    gradients = np.hstack([growing, np.random.default_rng(0).normal(size=(len(t), 9))])
    means = lfilter([float(1 - beta)], [1, -float(beta)], gradients, axis=0)
    plain = means**2 / lfilter([float(1 - theta)], [1, -float(theta)], gradients**2, axis=0)
    corrected = plain * (1 - float(theta) ** t) / (1 - float(beta) ** t) ** 2
    for squared, bound in (
        (plain, min(adam_quotient._largest_squares(m, taken))),
        (corrected, adam_quotient._largest_corrected_square(m, taken)),
    ):
        assert 0.95 * bound < squared.max() <= bound * (1 + 1e-12)


@cache
def released(name):
    file = Path(__file__).parents[1] / "data" / "released" / "adam.json.gz"
    return json.loads(gzip.decompress(file.read_bytes()))[name]


@pytest.mark.slow
def test_a_released_certificate_is_confirmed_with_what_its_quotient_stands_for():
    assert "each quotient is ASSUMED" in check_rate(released("long run"))
    assert "ASSUMED" not in confirm_rate(released("long run"))


def test_a_released_certificate_that_took_two_quotients_for_one_is_not_confirmed():
    with pytest.raises(Refused, match="takes two of Adam's quotients for one"):
        confirm_rate(released("two fields"), Method("two_fields", two_fields, Moments, Hyper, ("x",)))
