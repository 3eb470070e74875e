"""The page of a proof in lines has the order of an appendix, small constants, and says where its bound is worse."""

import re
from collections import Counter
from statistics import median
from typing import NamedTuple

import pytest
from for_lemmas import NONCONVEX, TARGETS, proved

import verify_rates as vr
from verify_rates.theory._lyapunov.state_theorem.bound import LetterBound
from verify_rates.theory._lyapunov.state_theorem.in_lemmas.formulas import Formulas, reduced
from verify_rates.theory._lyapunov.state_theorem.in_lemmas.notation import Notation
from verify_rates.theory._lyapunov.state_theorem.in_lemmas.orders import Orders
from verify_rates.theory._lyapunov.state_theorem.in_lemmas.page import changes, page_of_lemmas
from verify_rates.theory._lyapunov.state_theorem.monomials import factor
from verify_rates.theory._typeset.sums import broken
from verify_rates.theory._typeset.text import Latex

FORMULAS = Formulas({"n": "n"})


class State(NamedTuple):
    x: vr.Shared
    v: vr.Shared
    g: vr.PerWorker


class Hyper(NamedTuple):
    gamma: float
    eta: float = 0.9


@vr.method(state=State, hyper=Hyper)
def ef21_with_heavy_ball(s, w, h, t):
    x = s.x - h.gamma * s.v
    g = s.g + vr.compress(w, vr.grad(w, x) - s.g)
    return State(x=x, v=h.eta * s.v + vr.mean(w, g), g=g)


@pytest.mark.slow
def test_a_page_that_loses_convergence_without_compression_says_so():
    formula = vr.rate(ef21_with_heavy_ball, {"gamma": 0.002}, delta=0.5, **NONCONVEX).formula()
    page = formula.latex()
    assert "no order of" not in page and "(without compression)" in page
    assert r"No step size removes $\frac{(1 - \eta) \sigma^{2}}{n}$" in page
    assert "a worse order" in formula._about_page


@pytest.mark.slow
def test_a_term_that_is_covered_at_both_ends_of_a_range_is_not_called_worse():
    def bound(floor):
        return LetterBound(FORMULAS.monomials("1/L"), None, 1, [], FORMULAS.monomials(floor))

    orders = Orders(bound("gamma + gamma*(1 - delta)/delta"), [factor("delta")], [factor("1 - delta")], [])
    assert orders.shortfall(bound("gamma/delta")) == ([], [], [], [])


@pytest.mark.slow
def test_assumptions_come_before_the_theorem_and_statements_before_proofs():
    page = Latex.of(page_of_lemmas(proved("ef_sgd.nonconvex")))
    parts = re.findall(r"\\textbf\{(Algorithm|Assumptions|Lemma|Proof of)|\\begin\{(theorem|proof)\}", page)
    theorems = ["theorem", "proof", "theorem"]  # the certificate proves the first
    assert list(map("".join, parts)) == ["Algorithm", "Assumptions", *theorems, *["Lemma", "proof"] * 3, "Proof of"]
    assert re.search(r"\\item\[\(A3\)\] [^\n]*1 - \\delta", page) and re.search(r"\(compressor\) .* See \(A3\)", page)


@pytest.mark.slow
@pytest.mark.parametrize("name", ["dd_ef_sgd.nonconvex", "scaffold.nonconvex", "ef_sgd.strong"])
def test_a_reader_who_applies_the_printed_changes_gets_the_checked_lines(name):
    notation = Notation(proved(name))
    for left, *lines in notation.lemmas["lines"]:
        sums = [list(notation.terms(terms)) for terms in (left, *(line[2] for line in lines))]
        bound, last = Counter(sums[0]), None
        for (old, new), checked in zip(changes(sums), sums[1:], strict=True):
            replaced = Counter(last if old is None else old)
            assert replaced <= bound
            bound, last = bound - replaced + Counter(new), new
            assert bound == Counter(checked)


def test_like_summands_of_a_coefficient_are_added():
    assert reduced(FORMULAS.summands("gamma*L - L + n - L*gamma/2 - n")) == FORMULAS.summands("gamma*L/2 - L")


@pytest.mark.slow
def test_the_start_is_within_a_small_factor_of_the_sharper_theorem():
    theorems = [proved(f"{name}.nonconvex") for name in TARGETS]
    assert median(one.bound.start[0].size / one.first.bound.start[0].size for one in theorems) < 1.6


def test_no_row_ends_inside_a_short_factor():
    term = r"\bigl(" + " - ".join([r"3 \gamma^{3} (1 + B) H (H - 1) M"] * 6) + r"\bigr)\,U_1"
    for most in range(20, 60):
        rows = broken([term], most)
        assert len(rows) > 1 and all(row.count("(1 + B)") == row.count("(H - 1)") == row.count("M") for row in rows)


def test_the_dissimilarity_is_set_like_any_other_letter():
    assert (factor("B") * factor("M")).latex() == "B M"


@pytest.mark.slow
def test_a_lemma_into_which_nothing_flows_back_gets_no_margin():
    """With the margin 2, the term of the heterogeneity would have the constant 16."""
    (term,) = (one for one in proved("ef_sgd.nonconvex").bound.floor if "zeta2_sup" in one.powers)
    assert term.size <= 8
