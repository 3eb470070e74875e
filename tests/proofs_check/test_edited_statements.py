"""A checker that runs alone does not repeat as a fact what it did not check."""

import json

import pytest

import verify_rates as vr
from verify_rates.proofs_check import checker
from verify_rates.proofs_check._writers import certificates
from verify_rates.proofs_check.chain_checker import check_chain
from verify_rates.proofs_check.checker import Refused, seal
from verify_rates.proofs_check.rate_checker import check_rate

LOCAL = ("local_sgd", {"gamma": 0.25, "H": 2})


def sealed(certificate, **fields):
    edited = certificate | fields
    return edited | {"sha256": seal(edited)}


@pytest.mark.slow
@pytest.mark.parametrize("zeta2_star", ["10000", None])
@pytest.mark.parametrize("noise", [0, 1])
def test_a_common_minimiser_is_not_passed_off_as_heterogeneity(zeta2_star, noise):
    certificate = vr.certify(*LOCAL, steps=2, n=4, sigma2=noise)
    with pytest.raises(Refused, match=r"gradients at x\* are equal"):
        certificates.check(sealed(certificate, zeta2_star=zeta2_star))


@pytest.mark.slow
def test_nor_in_a_chain():
    chain = vr.certify_chain("gd", {"gamma": 1}, steps=3)
    with pytest.raises(Refused, match=r"gradients at x\* are equal"):
        check_chain(sealed(chain, zeta2_star="10000"))


def test_one_worker_is_not_passed_off_as_many():
    certificate = vr.certify(*LOCAL, steps=2, n=1)
    workers = [certificate["workers"][0] | {"n": "any"}]
    with pytest.raises(Refused, match="their gradients are equal"):
        certificates.check(sealed(certificate, workers=workers, zeta2_star="0"))


def test_one_function_is_not_passed_off_as_different_ones():
    certificate = vr.certify(*LOCAL, steps=2, n=4, sigma2=1, zeta2_sup=0)
    with pytest.raises(Refused):
        certificates.check(sealed(certificate, expectation=certificate["expectation"] | {"zeta2_sup": "5"}))


def test_the_program_says_what_it_has_not_checked(tmp_path, capsys):
    path = tmp_path / "gd.json"
    path.write_text(json.dumps(certificates.gd_certificate(2)))
    assert checker.main([str(path)]) == 0
    assert "Not checked here: that the coordinates are those of the method, the measure" in capsys.readouterr().out


@pytest.mark.slow
@pytest.mark.parametrize("measure", ["distance", "function_gap", "grad_norm"])
def test_a_rate_names_its_measure_only_if_its_script_is_that_measure(measure):
    certificate = vr.certify_rate("gd", {"gamma": 0.1}, L=10, mu=1, sigma2=1, n=4, measure=measure)
    for name in ("distance", "function_gap", "grad_norm", "error_energy"):
        sentence = check_rate(sealed(certificate, about=certificate["about"] | {"measure": name}))
        assert sentence.startswith(f"E {name} <=" if name == measure else "E [the measure written in it, called")
