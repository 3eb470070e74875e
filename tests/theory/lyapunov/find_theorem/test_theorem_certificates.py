"""What the search proves in letters becomes a certificate, which the independent checker accepts only as it is."""

import copy
import json
from functools import cache

import pytest
import test_given_statements as given
from click.testing import CliRunner
from test_given_statements import A, B, C, E, gamma, mu, n, omega, statement

from verify_rates.cli import main
from verify_rates.proofs_check._checker.check import check_rate
from verify_rates.proofs_check._writers.certificates import confirm
from verify_rates.proofs_check._writers.theorems import certificate_of
from verify_rates.proofs_check.checker import Refused, seal
from verify_rates.theory._lyapunov.prove_theorem.prover import prove

STATEMENTS = {
    "compression": given.error_feedback(),
    "two pieces": statement(
        "cgd", 1 / (2 + 2 * omega / n), A / gamma, B * gamma * (1 + omega) / n, C * gamma * omega / n,
        compressor={"omega": 1},
    ),
    "last state": statement("gd", given.ONE / 2, A, E * gamma / (mu * n), factor=1 - gamma * mu),
    "a face apart": given.momentum(given.stalls_without_momentum),
}  # fmt: skip


@cache
def certificate(name):
    return certificate_of(prove(STATEMENTS[name]))


def sealed(changed):
    return changed | {"sha256": seal(changed)}


def replaced(name, old, new):
    text = json.dumps(certificate(name))
    assert old in text
    return sealed(json.loads(text.replace(old, new)))


@pytest.mark.slow
@pytest.mark.parametrize("name", ["compression", "two pieces", "last state"])
def test_the_command_accepts_a_theorem(name, tmp_path):
    path = tmp_path / "theorem.json"
    path.write_text(json.dumps(certificate(name)), encoding="utf-8-sig")  # as an editor on Windows saves it
    answer = CliRunner().invoke(main, ["check-certificate", str(path)])
    assert answer.exit_code == 0, answer.output
    assert answer.output.startswith("accepted: for all L > 0")


@pytest.mark.slow
def test_the_powers_of_L_are_put_back():
    assert "0 < delta <= 1, 1 <= n, 0 < gamma <= delta/(4*L)" in confirm(certificate("compression"))
    assert "L^2*gamma^2/" in certificate("compression")["bound"]["floor"]["zeta2_sup"]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("old", "new", "reason"),
    [
        ("delta/(4*L)", "delta/(3*L)", "upper limit of gamma"),
        ("delta^2)", "delta)", "multiples of zeta2_sup"),
        ("*n)", "*n^2)", "multiples of sigma2"),
    ],
)
def test_a_statement_that_is_made_too_strong_is_refused(old, new, reason):
    with pytest.raises(Refused, match=reason):
        check_rate(replaced("compression", old, new))


@pytest.mark.slow
def test_a_proof_without_one_of_its_pieces_is_refused():
    whole = certificate("two pieces")
    for piece in whole["pieces"]:
        with pytest.raises(Refused, match="do not cover"):
            check_rate(sealed(whole | {"pieces": [piece]}))


@pytest.mark.slow
def test_no_multiplier_of_a_round_and_no_weight_can_grow_at_will():
    whole = certificate("compression")
    (piece,) = whole["pieces"]
    for number in range(len(piece["multipliers"]["descent"][0]) + len(piece["functions"][0]["products"])):
        changed = copy.deepcopy(piece)
        row = [*changed["multipliers"]["descent"][0], *changed["functions"][0]["products"]][number]
        row[-1] = f"({row[-1]}) + u0^-5"
        with pytest.raises(Refused):
            check_rate(sealed(whole | {"pieces": [changed]}))


@pytest.mark.slow
@pytest.mark.parametrize(
    ("old", "new"),
    [('"ef_sgd"', '"cgd"'), ('"grad_norm"', '"error_energy"'), ('{"gamma": "gamma"}', '{"gamma": "2*gamma"}')],
)
def test_a_proof_under_another_name_is_refused(old, new):
    changed = replaced("compression", old, new)
    assert check_rate(changed)
    with pytest.raises(Refused, match=r"is not that of|cannot be traced"):
        confirm(changed)


@pytest.mark.slow
def test_a_face_that_the_step_treats_apart_is_left_out_in_print():
    step = given.stalls_without_momentum
    assert "0 < beta < 1" in confirm(certificate("a face apart"), step)
    wider = replaced("a face apart", '"beta", "low": ["<"', '"beta", "low": ["<="')
    assert "0 <= beta < 1" in check_rate(wider)  # true of the scripts, which are not the step there
    with pytest.raises(Refused, match="'parameters' is not that of"):
        confirm(wider, step)
