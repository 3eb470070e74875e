"""No case against a statement is dropped in silence, and the corners are searched."""

import math
from random import Random

import numpy as np
import pytest

import verify_rates as vr
from verify_rates import sq
from verify_rates.checks._theorem_functions.answer import describe_evidence, judge
from verify_rates.checks._theorem_functions.search import confirmation
from verify_rates.checks._theorem_functions.search.bounds import scan_irregular_cases
from verify_rates.checks._theorem_functions.search.corners import sweep_corners
from verify_rates.checks._theorem_functions.search.early_lemmas import search_early_lemma
from verify_rates.checks._theorem_functions.search.local_search import LocalSearch, note
from verify_rates.checks._theorem_functions.search.runner import Runner

pytestmark = pytest.mark.slow


def checked(function, seconds):
    return vr.check([vr.theorem(function, seconds=seconds)], jobs=1)


def start_search(function, seconds=1):
    runner, findings = Runner(vr.theorem(function)), {}
    note(findings, runner.attempt({}, 100_000, seeds=(1, 2)))
    return LocalSearch(runner, findings, "it", Random(0), runner.spent + seconds)


def any_delay(let):
    T, tau, eta = let.integer("T"), let.integer("tau"), let.real("eta", at_most=1 / 16)
    (f,) = let.functions("f", 1, 1, smooth=1, convex=True)
    xs = [f.argmin + let.vector("x0", 1)]
    for t in range(T):
        xs.append(xs[t] - eta * f.grad(xs[t - let.integer(("delay", t), 0, min(t, tau))]))
    let.claim("it", sq(xs[T] - f.argmin), 2 * sq(xs[0] - f.argmin))


def random_delays(let):
    T, tau = let.integer("T"), let.integer("tau", 0)
    eta = let.real("eta", at_most=1 / (1 + math.sqrt(tau)))
    xs, total = [let.vector("x0", 1)], 0
    for t in range(T):
        total += eta * sq(xs[t])
        xs.append(xs[t] - eta * xs[max(0, t - let.sample(tau + 1))])
    let.claim("it", let.E(total), 2 * sq(xs[0]))


def test_delayed_gradient_descent_is_not_bounded_for_every_delay():
    assert checked(any_delay, seconds=2).results[0].replay().reproduced


def test_a_fault_that_needs_a_tilted_matrix_becomes_a_lead():
    def diagonal(let):
        A = let.matrix("A", let.integer("d"), 1, 2)
        let.claim("it", sq(A), sq(np.diag(A)))

    search = start_search(diagonal, seconds=0.05)
    scan_irregular_cases(search)
    assert search.aim.lead["d", ()] == 1


def test_random_delays_diverge_where_two_sizes_are_large():
    search = start_search(random_delays)
    sweep_corners(search, ["it"], "start", {"T": 1})
    assert search.aim.is_refuted


@pytest.mark.parametrize(("bound", "verdict"), [(0.01, "refuted"), (1.1, "inconclusive")])
def test_a_violation_in_a_costly_run_is_kept(bound, verdict, monkeypatch):
    def costly(let):
        T = let.integer("T", 100)
        let.claim("it", let.E(sq(1 + sum(let.sample(2) for _ in range(T)) / T)), bound)

    monkeypatch.setattr(confirmation, "MOST_WORK", 3000)
    search = start_search(costly)
    search.accuse(search.attempt({}, 3000, seeds=(1, 2)))
    assert judge(search.aim).value == verdict and describe_evidence(search.aim)["Case"] == ["T = 100"]
    assert search.aim.is_flagged == (verdict == "refuted")


@pytest.mark.parametrize("diverges", [True, False])
def test_a_run_that_never_converges_rules_out_a_pass(diverges):
    def until_accurate(let):
        tau, eps = let.integer("tau", 0), let.real("eps", below=1)
        eta, past = 0.9 if diverges else 0.3 / (1 + tau), [1.0] * (tau + 1)
        while past[-1] ** 2 > eps:
            past.append(past[-1] - eta * past[-1 - tau])
            let.real("eps", below=1)  # so that the work is counted
        let.claim("it", past[-1] ** 2, eps)

    report = checked(until_accurate, seconds=1)
    assert report.results[0].verdict.value == ("inconclusive" if diverges else "consistent")
    assert ("did not finish the loop" in report.results[0].message) == ("Case     tau = " in str(report)) == diverges


def test_the_answer_says_why_most_cases_were_dropped():
    def picky(let):
        x = let.real("x")
        let.assume(x == 1)
        let.claim("it", x, 1)

    assert "Most cases were dropped: the assumption in line" in str(checked(picky, seconds=0.3))


def test_an_infinite_left_side_is_named():
    report = checked(lambda let: let.claim("it", math.inf if let.integer("n") == 3 else 1, 1), seconds=0.2)
    assert "it has an infinite left side" in str(report)


def lemma_and_long_run(let):
    K = let.integer("K")
    let.claim("it", K, 20)
    let.integer("R", 1000 * K**3)


def lemma_and_assumption(let):
    lemma_and_long_run(let)
    let.assume(let.integer("K") <= 20)


def lemma_and_limit(let):
    K = let.integer("K")
    let.claim("it", K, 20)
    let.integer("R", 100 * K, 2000)


@pytest.mark.parametrize(
    ("function", "is_flagged", "is_in_doubt"),
    [(lemma_and_long_run, True, False), (lemma_and_assumption, False, True), (lemma_and_limit, False, False)],
)
def test_a_lemma_is_tested_without_the_run_after_it_but_under_its_assumptions(function, is_flagged, is_in_doubt):
    search = start_search(function, seconds=0.3)
    search_early_lemma(search)
    assert (search.aim.is_flagged, bool(search.aim.suspicion)) == (is_flagged, is_in_doubt)
    assert not search.aim.is_refuted


def test_the_first_line_says_if_most_powers_went_untested():
    def loose(let):
        n, T = let.integer("n"), let.integer("T")
        let.order("it", sum(1 / T**2 for _ in range(T)) / n, n * T, over="n T")

    def sharp(let):
        n, T = let.integer("n"), let.integer("T")
        let.order("it", sum(1 / T**2 for _ in range(T)) / n, 1 / (n * T), over="n T")

    assert str(checked(loose, seconds=2)).startswith("CONSISTENT, not proved, but most powers in an O(...) went")
    assert str(checked(sharp, seconds=2)).startswith("CONSISTENT, not proved: no case")


def test_a_pass_of_an_order_names_a_power_that_no_run_could_test():
    def many_rounds(let):
        n = let.integer("n")
        R = let.integer("R", 16 * n**6)
        let.order("it", sum(1 / R for _ in range(R)) / math.sqrt(n * R), 1 / (n * math.sqrt(R)), over="n R")

    (result,) = checked(many_rounds, seconds=3)
    assert "untested powers: n" in result.message and "n" in result.to_json()["function"]["untested_powers"]
