"""The independent checker knows shared masks."""

import copy
import json
from pathlib import Path
from typing import NamedTuple

import numpy as np
import pytest

import verify_rates as vr
from verify_rates.proofs_check._checker.check import accepted, check_rate
from verify_rates.proofs_check._writers.rate_certificates import confirm_rate
from verify_rates.proofs_check.checker import Refused, seal

L = 40
PROBLEM = {"functions": "smooth", "L": L, "sigma2": 1, "n": 4, "zeta2_sup": 1, "mask": 0.25}
THEOREM = Path(__file__).parents[2] / "data" / "loscar_theorem.json"
X, Y, M, GRADIENT, MASKED = range(1, 6)  # the registers of loscar's first step, which sends


@pytest.fixture(scope="module")
def certificate():
    return vr.certify_rate("loscar", {"gamma": 0.02 / L, "H": 2, "Q": 1}, **PROBLEM)


@pytest.mark.slow
def test_a_rate_with_a_mask_is_confirmed(certificate):
    assert "keeps every entry with a probability of at least (1/4)" in confirm_rate(certificate)
    assert certificate["problem"]["delta"] is None
    assert certificate["steps"][0]["vectors"][Y - 1] == [[[MASKED, "1"]], [[MASKED, "1"]]]


def without_the_average(c):
    c["steps"][0]["vectors"][M - 1] = [[], []]


def asks_at_what_was_sent(c):
    c["steps"][1]["calls"][0][1][0].append([Y, "1"])


def as_a_compressor(c):
    c["problem"]["delta"] = c["problem"].pop("mask")
    for row in c["multipliers"]["descent"][0]:
        row[0] = row[0].replace("mask", "compressor")


def with_a_sample(c):
    c["steps"][1]["calls"].append(["sample", [[], []], "1/2"])


def a_round_later(c):
    """The next round's first step adds the old average to the model."""
    c["steps"][0]["vectors"][X - 1][0].insert(1, [M, "1"])


@pytest.mark.slow
@pytest.mark.parametrize(
    ("edit", "why"),
    [
        (lambda c: c["problem"].update(mask="1/5"), "not positive semidefinite"),
        (lambda c: c["problem"].update(mask="2"), "a probability"),
        (lambda c: c["problem"].pop("mask"), "has no mask"),
        (lambda c: c["measure"]["forms"][0]["squares"].append(["1", [[[M, "1"]], []]]), "reaches the measure"),
        (without_the_average, "reaches the measure"),
        (a_round_later, "reaches the measure"),
        (asks_at_what_was_sent, "reaches a call"),
        (as_a_compressor, "has no mask"),
        (with_a_sample, "does not go with 'sample'"),
    ],
)
def test_an_edited_certificate_is_refused(certificate, edit, why):
    edited = copy.deepcopy(certificate)
    edit(edited)
    with pytest.raises(Refused, match=why):
        check_rate(edited | {"sha256": seal(edited)})


class State(NamedTuple):
    x: vr.PerWorker
    y: vr.PerWorker


class Hyper(NamedTuple):
    gamma: float


@vr.method(state=State, hyper=Hyper, start=("x",))
def late_masked_gossip(s, w, h, t):
    """The masked model stays in the state, and is mixed one step later."""
    x = s.x - h.gamma * vr.grad(w, s.x) + (vr.gossip(w, s.y) - s.y) / 8
    return State(x=x, y=vr.masked(w, s.x))


@pytest.mark.slow
def test_a_masked_mean_may_stay_in_the_state():
    certificate = vr.certify_rate(late_masked_gossip, {"gamma": 0.01 / L}, **PROBLEM | {"mask": 0.9, "mixing": 0.5})
    assert "the workers share each mask" in confirm_rate(certificate, late_masked_gossip)


@pytest.mark.slow
def test_the_theorem_of_loscar_lies_above_a_hard_run():
    """The curvature ends near the minimiser, so workers that pull apart move the mean model."""
    theorem = json.loads(THEOREM.read_text(encoding="utf-8"))
    assert "0 < p <= 1, 1 <= n, 0 < gamma <= p/(8*L)" in confirm_rate(theorem)
    assert accepted(theorem).floor["zeta2_sup"] == "26*L^2*gamma^2/p^2"
    p, pulls = 1 / 4, np.array([1, 1, -1, -1]) / 2
    gamma = p / (8 * L)

    def slope(x):
        return np.maximum(L * x, -0.05)

    own = {"grad": lambda i, x, gen: slope(x) + pulls[i], "constants": {"L": L, "mu": 0, "f_star": 0}}
    problem = vr.make_problem("masked_kinks", 4, 4, lambda x: slope(x) @ (x - slope(x) / (2 * L)), **own)
    options = {"steps": 2000, "every": 2, "compressor": "randk:1", "engine": "numpy", "x0": np.zeros(4)}
    run = vr.simulate("loscar", problem, {"gamma": gamma, "H": 2, "Q": 1}, measures=["grad_norm"], **options)
    assert 0.01 < run.values["grad_norm"].mean() / (26 * (L * gamma / p) ** 2) < 1
