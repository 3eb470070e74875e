"""Every certificate that comes with the package is checked, and an edited one fails."""

import shutil

import complexities
import pytest

from verify_rates.checks._by_theorem import scope
from verify_rates.theory._lyapunov import stored as theorems
from verify_rates.theory._lyapunov.state_theorem.checker_verdict import Refused
from verify_rates.theory.claims import claims

pytestmark = pytest.mark.slow


def edit(file, old, new):
    assert old in file.read_text()
    file.write_text(file.read_text().replace(old, new))


def refused_or_unused(claim_id):
    claim = claims()[claim_id]
    certificates = scope.kept_of(claim)
    proved = scope.scope_of(claim, scope.Source(certificates))
    return certificates.keys() - (proved.certificates if proved else {}).keys()


@pytest.mark.parametrize("claim_id", sorted(folder.name for folder in scope.KEPT.iterdir()))
def test_the_certificates_of_a_claim_prove_it(claim_id):
    assert not refused_or_unused(claim_id)


def test_an_edited_certificate_of_a_claim_fails(tmp_path, monkeypatch):
    folder = shutil.copytree(scope.KEPT / "beznosikov_2020.cgd", tmp_path / "beznosikov_2020.cgd")
    monkeypatch.setattr(scope, "KEPT", tmp_path)
    assert not refused_or_unused(folder.name)
    edit(folder / "all.json", '"factor":"', '"factor":"-1/100 + ')
    assert refused_or_unused(folder.name) == {"all"}


def test_the_stored_theorems_prove_the_table_of_complexities():
    assert complexities.page() == complexities.PAGE.read_text(encoding="utf-8"), "run make complexities"


def test_an_edited_certificate_of_a_theorem_fails(tmp_path, monkeypatch):
    shutil.copy(theorems.FOLDER / "gd.strong.json", tmp_path)
    monkeypatch.setattr(theorems, "FOLDER", tmp_path)
    monkeypatch.setattr(theorems, "_checked", theorems._checked.__wrapped__)
    assert "gd.strong.json" in complexities.page()
    edit(tmp_path / "gd.strong.json", '"factor":"1 - ', '"factor":"1 - 2*')
    with pytest.raises(Refused):
        complexities.page()
