"""``formula()`` with noise: what it finds, what it prints, and what it refuses."""

import json
import re
from functools import cache
from typing import NamedTuple

import pytest
import sympy as sp
from click.testing import CliRunner
from test_given_statements import stalls_without_momentum
from with_tex import compiled

import verify_rates as vr
from verify_rates.cli import main
from verify_rates.proofs_check._writers.theorem_fields import expression
from verify_rates.proofs_check.checker import Refused
from verify_rates.theory._lyapunov.find_theorem import search
from verify_rates.theory._lyapunov.prove_theorem.statement import symbol

NONCONVEX = {"functions": "smooth", "sigma2": 1, "zeta2_sup": 1, "n": 4}
STRONG = {"mu": 0.1, "sigma2": 1, "zeta2_star": 1, "n": 4}
SGD = "rate gd gamma=0.1 --functions smooth --sigma2 1 --workers 4 --formula"


@cache
def error_feedback():
    return vr.rate("ef_sgd", {"gamma": 0.01}, L=3, compressor={"delta": 0.5}, **NONCONVEX).formula()


def without_numbers(text):
    return re.sub(r"(?<= )[0-9.]+ ", "", text)


@pytest.mark.exhaustive
def test_error_feedback_gets_the_theorem_of_the_papers():
    formula = error_feedback()
    assert formula.standing == "proved"
    assert formula.region == ["0 < delta <= 1", "0 < gamma <= delta/(4 L)"]
    assert without_numbers(formula.inequality) == (
        "mean_{j<k} E||grad f(x_j)||^2 <= F0/(gamma k) + gamma L sigma2/n + gamma^2 L^2 (1 - delta) sigma2/delta"
        " + gamma^2 L^2 (1 - delta) zeta2_sup/delta^2"
    )
    assert formula.complexity == (
        "O(L F0/(delta eps) + L sigma2 F0/(n eps^2) + L (1 - delta)^0.5 sigma2^0.5 F0/(delta^0.5 eps^1.5)"
        " + L (1 - delta)^0.5 zeta2_sup^0.5 F0/(delta eps^1.5))"
    )
    assert "||C(v) - v||^2 <= (1 - delta) ||v||^2" in str(formula)


def assert_prints_its_certificate(formula):
    """The printed bound is that of the certificate, rounded up."""
    certificate = formula.certificate
    point = {name: sp.Rational(1, 3 + k) for k, name in enumerate(sorted(map(str, formula.expression.free_symbols)))}
    point |= {one["name"]: point.get(one["name"], sp.Rational(1, 2)) for one in certificate["parameters"]}
    point |= {"k": sp.Integer(5), "L": sp.Rational(7, 3), "D": point.get("F0", point.get("D"))}
    if "root_omega" in point:
        point["omega"] = point["root_omega"] ** -2 - 1
    if "root_n" in point:
        point["n"] = point["root_n"] ** -2
    bound = certificate.get("lemmas", certificate)["bound"]
    start, floor = (sum(expression(c, point) * point[k] for k, c in bound[part].items()) for part in ("start", "floor"))
    is_last = certificate["take"] == "last"
    checked = floor + start * (expression(bound["factor"], point) ** (5 - certificate["lag"]) if is_last else 0.2)
    values = {symbol(name): value for name, value in point.items()}
    assert 1 - 1e-12 <= formula.expression.subs(values) / checked <= 1.01
    assert formula.limit.subs(values) == min(expression(h, point) for _, h in certificate["parameters"][-1]["highs"])


@pytest.mark.slow
def test_the_printed_bound_is_the_one_that_was_checked():
    assert_prints_its_certificate(error_feedback())
    assert_prints_its_certificate(vr.rate("gd", {"gamma": 0.1}, L=2, **STRONG).formula())


@pytest.mark.slow
def test_the_page_has_v_in_letters_and_fits_two_pages(tmp_path):
    latex = error_feedback()._with_multipliers()
    assert re.search(r"&V = .*\\frac\{[0-9.]+\}\{\\gamma\}\\,\(f\(z\^t\) - \\inf f\)", latex)
    latex.save(tmp_path / "page.tex")
    assert "(2 pages" in compiled((tmp_path / "page.tex").read_text(), tmp_path)


@pytest.mark.slow
def test_the_command_stores_the_proof(tmp_path):
    path = str(tmp_path / "theorem.json")
    done = CliRunner().invoke(main, [*SGD.split(), "--certificate", path, "--json"])
    assert done.exit_code == 0, done.output
    assert json.loads(done.stdout)["formula"]["complexity"] == "O(L F0/eps + L sigma2 F0/(n eps^2))"
    assert CliRunner().invoke(main, ["check-certificate", path]).output.startswith("accepted: for all L > 0")


@pytest.mark.exhaustive
def test_a_proof_that_the_checker_refuses_is_a_conjecture_without_numbers(monkeypatch, tmp_path):
    def refuse(proof):
        raise Refused("a fault")

    monkeypatch.setattr(search, "certificate_of", refuse)
    paths = [tmp_path / "theorem.json", tmp_path / "page.tex"]
    done = CliRunner().invoke(
        main, [*SGD.split(), "--details", "--certificate", str(paths[0]), "--latex", str(paths[1])]
    )
    assert done.exit_code == 4
    assert done.stdout.startswith("conjectured for all 0 < gamma <= c/L:")
    assert "C F0/(gamma k) + C gamma L sigma2/n" in done.stdout
    assert not paths[0].exists()
    assert r"\begin{conjecture}" in paths[1].read_text() and r"\begin{proof}" not in paths[1].read_text()


@pytest.mark.slow
def test_a_search_without_time_finds_nothing():
    formula = vr.rate("gd", {"gamma": 0.1}, **NONCONVEX).formula(seconds=1e-4)
    assert not formula.ok
    assert str(formula).startswith("no formula: the search gave up after 0.0001 s\n  cut short: ")
    assert formula.to_dict()["cut short"]["option"] == "--formula-seconds"


@pytest.mark.exhaustive
def test_a_face_that_the_step_treats_apart_is_left_out_in_print():
    assert vr.rate(stalls_without_momentum, {"gamma": 0.01}, **NONCONVEX).formula().region[0] == "0 < beta < 1"


@pytest.mark.exhaustive
def test_a_matrix_without_negative_eigenvalues_is_stated_so():
    assert "eigenvalues in [0, s]" in str(
        vr.rate("gossip_sgd", {"gamma": 0.01}, mixing=(0, 0.5), **NONCONVEX).formula()
    )


class State(NamedTuple):
    x: vr.Shared


class Hyper(NamedTuple):
    gamma: float


@vr.method(state=State, hyper=Hyper)
def has_a_step_of_its_own(s, w, h, t):
    return State(x=s.x - (h.gamma + 0.1) * vr.mean(w, vr.grad(w, s.x)))


def test_a_step_that_does_not_scale_with_L_gets_no_theorem_for_all_L():
    with pytest.raises(vr.Unsupported, match="does not scale with L"):
        vr.rate(has_a_step_of_its_own, {"gamma": 0.1}, **NONCONVEX).formula()
