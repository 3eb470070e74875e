"""PL functions, any delays and two gradients of one sample, in theorems for all parameters."""

import copy
from functools import cache
from typing import NamedTuple

import pytest

import verify_rates as vr
from verify_rates.proofs_check._checker.check import check_rate
from verify_rates.proofs_check._writers.theorems import confirm_theorem
from verify_rates.proofs_check.checker import Refused, seal

pytestmark = pytest.mark.slow


class State(NamedTuple):
    x: vr.Shared
    old: vr.Shared
    v: vr.Shared


class Hyper(NamedTuple):
    gamma: float


@vr.method(state=State, hyper=Hyper, start=("x", "old"))
def corrected_momentum(s, w, h, t):
    new, old = vr.grad_pair(w, s.x, s.old)
    v = vr.mean(w, new) + 0.5 * (s.v - vr.mean(w, old))
    return State(x=s.x - h.gamma * v, old=s.x, v=v)


class Model(NamedTuple):
    x: vr.Shared


@vr.method(state=Model, hyper=Hyper)
def halved_by_a_coin(s, w, h, t):
    step = h.gamma * vr.mean(w, vr.grad(w, s.x))
    if vr.chance(w, 0.5):
        step = step / 2
    return Model(x=s.x - step)


QUESTIONS = {
    "coins": (halved_by_a_coin, {}, {"coins": "any", "n": 1}),
    "pl": ("gd", {}, {"pl": 0.2, "n": 4}),
    "delays": ("delayed_sgd", {"tau": 1}, {"delays": "any", "n": 1}),
    "pair": (corrected_momentum, {}, {"L_sample": 4, "n": 1}),
}


@cache
def theorem(name):
    method, hyper, problem = QUESTIONS[name]
    return vr.rate(method, {"gamma": 0.01, **hyper}, functions="smooth", L=2, sigma2=1, **problem).formula()


@pytest.mark.exhaustive
@pytest.mark.parametrize(
    ("name", "printed", "checked"),
    [
        ("pl", ">= 2 * mu * (f - inf f)", ">= 2 * mu * (f - inf f)"),
        ("delays", "after any delay up to tau", "after any delay up to tau"),
        ("coins", "may fall in any way", "whichever of its 2 choices"),
        ("pair", "<= (2 L)^2 ||x - y||^2", "<= (2*L)^2 ||x - y||^2"),
    ],
)
def test_both_statements_have_the_assumption_in_letters(name, printed, checked):
    assert printed in str(theorem(name))
    assert checked in confirm_theorem(theorem(name).certificate, QUESTIONS[name][0])


def charge_more(choice):
    def edit(certificate):
        for row in certificate["pieces"][0]["multipliers"]["descent"][choice]:
            row[-1] = f"5*({row[-1]})" if row[0] == "noise" else row[-1]

    return edit


@pytest.mark.parametrize(
    ("name", "edit"),
    [
        ("pl", lambda certificate: certificate["problem"].pop("pl")),
        ("pl", lambda certificate: certificate["problem"].update(pl="mu/4")),
        ("pair", lambda certificate: certificate["problem"].pop("L_sample")),
        ("pair", lambda certificate: certificate["problem"].update(L_sample="20*L")),
        ("coins", lambda certificate: certificate["pieces"][0]["multipliers"]["descent"].pop()),
        ("coins", charge_more(0)),
        ("coins", charge_more(1)),
        ("delays", charge_more(0)),
    ],
)
def test_an_edited_certificate_is_refused(name, edit):
    certificate = copy.deepcopy(theorem(name).certificate)
    del certificate["sha256"]
    edit(certificate)
    with pytest.raises(Refused):
        check_rate(certificate | {"sha256": seal(certificate)})
