"""The manual's table of complexities rests on its stored certificates."""

import json
import runpy
from pathlib import Path

import pytest

from verify_rates.proofs_check.certificates import confirm

TABLE = runpy.run_path(str(Path(__file__).parents[2] / "website" / "complexities.py"))


def test_the_page_is_that_of_its_entries():
    assert TABLE["PAGE"].read_text() == TABLE["page"]()


def test_the_entry_of_error_feedback_has_its_certificate():
    certificate = json.loads((TABLE["FOLDER"] / "ef_sgd.nonconvex.json").read_text())
    assert "0 < gamma <= delta/(4*L)" in confirm(certificate)
    assert r"`ef_sgd` | $\frac{\delta}{4 L}$" in TABLE["page"]()


@pytest.mark.slow
def test_every_entry_has_a_certificate_of_its_method():
    assert list(TABLE["faults"]()) == []
