"""Theorems for exactly m of n workers: what they print, where they hold, and what the checker refuses."""

import itertools
import json
from dataclasses import replace
from fractions import Fraction
from functools import cache
from typing import NamedTuple

import pytest
from test_claims_for_all_parameters import searched, sgd
from test_found_theorems import NONCONVEX, without_numbers
from test_theorem_certificates import sealed
from with_tex import compiled

import verify_rates as vr
from verify_rates.checks._by_theorem.claim_as_rate import read
from verify_rates.proofs_check._checker.check import check_rate
from verify_rates.proofs_check._writers.certificates import confirm
from verify_rates.proofs_check.checker import Refused
from verify_rates.solvers.method import REGISTRY, Method
from verify_rates.theory._lyapunov.prove_theorem.statement import NoProof, substituted

pytestmark = pytest.mark.slow


@cache
def sampled_sgd():
    return vr.rate("gd", {"gamma": 0.1}, sampled=2, **NONCONVEX).formula()


def forged(certificate, old, new):
    text = json.dumps(certificate)
    assert old in text
    return sealed(json.loads(text.replace(old, new)))


def with_problem(certificate, **changes):
    return sealed(certificate | {"problem": certificate["problem"] | changes})


@pytest.mark.exhaustive
def test_the_theorem_speaks_of_the_drawn_workers():
    formula = sampled_sgd()
    assert formula.standing == "proved", formula.why
    assert formula.region == ["1 <= m <= n", "0 < gamma <= 1/L"]
    assert without_numbers(formula.inequality).endswith("gamma L sigma2/m + gamma L (1 - m/n) zeta2_sup/m")
    assumptions = "\n".join(formula.to_dict()["assumptions"])
    assert "at m = n all take part, and n may be 1" in assumptions
    assert "any number of workers" in assumptions and "every step draws m of the workers" in assumptions
    assert "every step draws m of the workers" in confirm(formula.certificate)


def test_the_page_has_m_and_n_and_no_share(tmp_path):
    latex = sampled_sgd()._with_multipliers()
    assert r"$1 \le m \le n$" in str(latex) and "draws $m$ of the workers" in str(latex)
    assert r"\tfrac1{m} \textstyle\sum_{i \in \mathcal I^t} \tilde\nabla f_i" in str(latex)
    assert "share" not in str(latex)
    latex.save(tmp_path / "page.tex")
    assert "(1 page" in compiled((tmp_path / "page.tex").read_text(), tmp_path)


def test_the_rule_at_numbers_takes_the_mean_over_those_whom_the_step_takes():
    of_drawn = str(vr.rate("gd", {"gamma": 0.1}, sampled=2, **NONCONVEX).latex())
    assert r"\tfrac1{2} \textstyle\sum_{i \in \mathcal I^t}" in of_drawn
    assert r"$\mathcal I^t$ are the workers that step $t$ draws" in of_drawn
    of_all = str(vr.rate("fedavg", {"gamma": 0.1, "H": 1, "p": 0.5}, sampled=2, **NONCONVEX).latex())
    assert r"\tfrac1n \textstyle\sum_i \mathrm{each}" in of_all and r"\mathcal I" not in of_all


@pytest.mark.parametrize(("m", "n"), [(1, 1), (1, 2), (2, 2), (1, 7), (3, 7), (6, 7)])
def test_the_bound_holds_on_parabolas_with_all_samples_counted(m, n):
    """f_i = x^2/2 + b_i x, from x = 1.  The step 1 leaves x at minus the mean of the drawn b_i and noises."""
    slopes = [Fraction(2 * i - n + 1) for i in range(n)]
    samples = list(itertools.combinations(slopes, m))
    square = sum((sum(sample) / m) ** 2 for sample in samples) / len(samples) + Fraction(1, m)
    values = {"m": m, "n": n, "L": 1, "gamma": 1, "F0": Fraction(1, 2), "sigma2": 1, "k": 1000}
    bound = substituted(sampled_sgd().expression, values | {"zeta2_sup": sum(b * b for b in slopes) / n})
    assert (1 + 999 * square) / 1000 <= bound


@pytest.mark.parametrize("letter", ["sigma2", "zeta2_sup"])
def test_a_floor_over_all_workers_is_refused(letter):
    certificate = sampled_sgd().certificate
    bound = certificate["bound"]
    floor = bound["floor"] | {letter: f"share*{bound['floor'][letter]}"}
    with pytest.raises(Refused, match=f"multiples of {letter}"):
        check_rate(sealed(certificate | {"bound": bound | {"floor": floor}}))


@pytest.mark.parametrize(
    ("changes", "reason"),
    [
        ({"sampled": None}, "fixed size"),  # with coins, the mean of the gradients varies too
        ({"sampled": "1"}, "fits its size"),
        ({"n": "2*m/share"}, "fits its size"),
        ({"sampled": "m*share", "n": "m"}, "keep its sign"),  # less than one worker
        ({"sampled": "m/2", "n": "m/(2*share)"}, "keep its sign"),
        ({"n": "m/2"}, "keep its sign"),
    ],
)
def test_another_sample_is_refused(changes, reason):
    with pytest.raises(Refused, match=reason):
        check_rate(with_problem(sampled_sgd().certificate, **changes))


def test_the_bound_on_the_mean_is_no_identity():
    certificate = sampled_sgd().certificate
    with pytest.raises(Refused, match="denominator"):
        check_rate(forged(certificate, "sample absent", "sample mean"))
    changed = json.loads(json.dumps(certificate))
    (descent,) = changed["pieces"][0]["multipliers"]["descent"]
    (row,) = (row for row in descent if row[0] == "sample absent")
    row[-1] = f"-({row[-1]})"
    with pytest.raises(Refused, match="semidefinite"):
        check_rate(sealed(changed))


@pytest.mark.exhaustive
def test_a_step_that_treats_all_workers_apart_leaves_them_out():
    formula = vr.rate("fedavg", {"gamma": 0.1, "H": 1, "p": 0.5}, sampled=2, **NONCONVEX).formula()
    assert "1 <= m < n" in formula.region
    assert "p = m/n" in str(formula) and "the step treats m = n apart" in str(formula)
    assert "0 < share < 1" in confirm(formula.certificate)
    with pytest.raises(Refused, match="parameters"):
        confirm(forged(formula.certificate, '"highs": [["<", "1"]]', '"highs": [["<=", "1"]]'))


class State(NamedTuple):
    m: vr.Shared
    x: vr.Shared


class Hyper(NamedTuple):
    gamma: float


@vr.method(state=State, hyper=Hyper)
def draws_half(s, w, h, t):
    m = 2 * vr.mean(w, vr.sample(w, vr.grad(w, s.x), 0.5))
    return State(m=m, x=s.x - h.gamma * m)


@pytest.mark.exhaustive
def test_a_share_that_the_step_fixes_keeps_its_number_and_a_field_keeps_its_letter():
    formula = vr.rate(draws_half, {"gamma": 0.1}, sampled=2, **NONCONVEX).formula()
    assert formula.standing == "proved", formula.why
    assert formula.region[0] == "1 <= S = n/2"
    assert "(2*S) workers" in confirm(formula.certificate, draws_half)


DRAWN = {"grid": ({"L": 1, "gamma": 0.1, "n": 4, "sampled": 2, "sigma2": 1, "zeta2_sup": 1, "N": 1},)}


def test_a_claim_with_sampled_workers_gets_its_scope():
    claim = sgd("4*F0/(gamma*N) + 4*L*gamma*(sigma2 + zeta2_sup)/sampled", when=("gamma <= 1/(2*L)",), **DRAWN)
    assert searched(claim) == "for all parameters"
    of_one = replace(claim, lets={"sampled": "1"}, grid=())
    assert searched(of_one) == "for all parameters"


@pytest.mark.exhaustive(in_ci=["drawn1"])
@pytest.mark.parametrize("drawn", [DRAWN, {"lets": {"sampled": "1"}}])
def test_a_claim_that_does_not_name_its_sample_is_not_proved_for_all_workers_instead(drawn):
    assert searched(sgd()) == "for all parameters"
    assert searched(sgd(**drawn)) is None


@pytest.mark.parametrize("name", ["pl", "mixing"])
def test_a_claim_is_not_read_if_its_method_has_the_name_of_a_constant_of_the_proof(name, monkeypatch):
    hyper = NamedTuple("Hyper", [("gamma", float), (name, float)])
    method = Method("idle", lambda s, w, h, t: s, State, hyper)
    monkeypatch.setitem(REGISTRY, method.name, method)
    with pytest.raises(NoProof, match="names differ"):
        read(sgd(name=method), {}, "all")
