"""Methods that were not used to build the lemmas get a short proof with the orders of the search's theorem."""

import re

import held_out
import pytest
from with_tex import compiled

import verify_rates as vr


@pytest.mark.exhaustive
@pytest.mark.parametrize("name", held_out.QUESTIONS)
def test_the_proof_has_the_orders_of_the_search_and_fits_three_pages(name, tmp_path):
    hyper, assumed = held_out.QUESTIONS[name]
    page = vr.rate(getattr(held_out, name), hyper, **assumed).formula(seconds=30).latex()
    assert "Lemma 1." in page and "the theorem above is at least as good" in page
    log = compiled(page.document, tmp_path)
    assert int(re.search(r"\((\d+) pages?", log)[1]) <= 3 and "Overfull" not in log
