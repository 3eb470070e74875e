"""The paragraph, the figure and the script can go to the authors as they are."""

import functools
import html
import subprocess
import sys
from dataclasses import dataclass

import numpy as np
import pytest

import verify_rates as vr
from verify_rates import sq
from verify_rates._plots.growth import growth_figure
from verify_rates.checks._theorem_functions.review import write_review
from verify_rates.checks._theorem_functions.search.findings import Growth

pytestmark = pytest.mark.slow


def last_result(function, seconds=0.2):
    return vr.check([vr.theorem(function, seconds=seconds)], jobs=1).results[-1]


def review_of(function, seconds=0.2):
    paragraph, *note = write_review(last_result(function, seconds)._answer)
    assert ("see the note below" in paragraph) == bool(note)
    assert 0 < len(paragraph.split()) <= 150
    return paragraph


def test_delays_get_a_formula_and_local_names_a_definition():
    def delayed(let):
        T, L = let.integer("T", 20, 20), let.real("L")
        limit = 1 / (2 * L)
        eta = let.real("eta", at_most=limit)
        (f,) = let.functions("f", 1, 1, smooth=L, convex=True)
        xs = [f.argmin + 1]
        for t in range(T):
            xs.append(xs[t] - eta * f.grad(xs[t - let.integer(("delay", t), min(t, 9), min(t, 9))]))
        bound = 2 * sq(xs[0] - f.argmin)
        let.claim("Lemma", sq(xs[T] - f.argmin), bound)

    paragraph = review_of(delayed)
    for text in ("delay[t] = min(t, 9)", "limit = 1/(2*L)", "bound = 2*‖xs[0] - argmin(f)‖^2", "xs denotes"):
        assert text in paragraph
    assert "f is L-smooth and convex" in paragraph and "among other" not in paragraph


def test_a_name_without_a_true_definition_is_not_used():
    def obscure(let):
        scratch = let.real("a")
        before = 2 * scratch
        scratch = scratch + 1
        log, d = scratch + 1, 2 * let.real("d")
        let.assume(d > 0)
        let.claim("it", before + 9, let.real("b", at_most=log) + let.real("c", above=0, at_most=1))

    paragraph = review_of(obscure)
    assert "scratch" not in paragraph and "before" not in paragraph
    assert "We assumed that, among other conditions, 0 < c <= 1." in paragraph


def obscure_condition(let, power=2):
    let.claim("it", let.real("eta", at_most=2**power), 1)


def obscure_statement(let, power=2):
    let.claim("it", let.real("eta", at_most=4) ** power, 1)


def crowded(let):
    for k in range(60):
        let.real(f"a{k}")
    let.claim("it", let.real("eta", at_most=4), 1)


@pytest.mark.parametrize(
    ("function", "formulas"),
    [
        (obscure_condition, "<= 1. Assumed: eta <= 2^power."),
        (obscure_statement, "^power <= 1. Assumed: eta <= 4."),
        (crowded, "<= 1. Assumed: eta <= 4."),
        (lambda let: let.claim("it".upper(), let.real("eta", at_most=4), 1), "of that code. Assumed: eta <= 4."),
    ],
)
def test_a_note_has_the_statement_and_conditions_that_the_paragraph_lacks(function, formulas, tmp_path):
    report = vr.check([vr.theorem(function, seconds=0.2)], jobs=1)
    paragraph, note = write_review(report.results[0]._answer)
    assert "see the note below" in paragraph and len(paragraph.split()) <= 150
    assert note.endswith(formulas) and note in " ".join(report.details().split())
    vr.write_html(report, tmp_path / "report.html")
    assert html.escape(note) in (tmp_path / "report.html").read_text(encoding="utf-8")


def test_a_whole_paragraph_has_no_note():
    paragraph = review_of(lambda let: let.claim("it", let.real("eta", at_most=4), 1))
    assert "We took it to say eta <= 1. We assumed that eta <= 4." in paragraph and "note" not in paragraph


def test_growth_is_asserted_only_of_the_runs():
    """With the step size 1/(10,000 L), a true O(1/T) has such a family.  Its constant ends near 5,000."""
    answer = last_result(lambda let: let.order("it", let.sample(2), let.integer("T"), over="T"))._answer
    answer.focus.growth = Growth([{"L": 1, "T": 128}, {"L": 1, "T": 256, "delay[255]": 1}], [238, 491], False)
    paragraph = write_review(answer)[0]
    assert "may be false" in paragraph and "could level off" in paragraph and "among other values, L = 1" in paragraph
    assert "as far as we ran" in answer.write_short() and "cannot tell whether it levels off" in answer.write_short()


def test_a_large_example_is_said_to_be_cut():
    def large(let):
        let.claim("it", sq(let.vector("x", 200)) + sum(let.real(f"a{k}") for k in range(60)), 0)

    assert "among other values" in review_of(large)


def test_the_paragraph_gives_no_orders_to_the_reviewer():
    def wrong_order(let):
        T = let.integer("T")
        let.order("it", 1 / T, 1 / T**2, over="T")

    assert "look for" not in review_of(lambda let: let.claim("it", let.sample(2), 0.5))
    paragraph = review_of(wrong_order, seconds=2)
    assert "does not follow" in paragraph and "false" not in paragraph


def test_the_figure_shows_the_parameter_that_grows():
    growth = Growth([{"eta": 1 / tau**2, "L": 1, "tau": tau} for tau in (4, 16, 64)], [2, 4, 8], True)
    (axis,) = growth_figure(growth).axes
    assert axis.get_xlabel() == "tau" and list(axis.lines[0].get_xdata()) == [4, 16, 64] and "eta" in axis.get_title()
    assert growth_figure(growth._replace(parameter="eta")).axes[0].get_xlabel() == "eta"


@dataclass
class Oracle:
    adversary: object

    @property
    def error(self):
        return self.adversary.noise("xi", 1, variance=1)


class Client(Oracle):
    def compress(self, x):
        return np.real(x)

    def send(self):
        return self.compress(self.error)


@functools.cache
def theta(k):
    return 1 if k == 0 else (1 + (1 + 4 * theta(k - 1) * theta(k - 1)) ** 0.5) / 2


def doubled(function):
    @functools.wraps(function)
    def wrapper(let):
        return 2 * function(let)

    return wrapper


@doubled
def twice(let):
    return let.real("a", at_most=1)


half, step = (lambda x: x / 2), (lambda let: let.real("eta", at_most=2))
RULES = {
    "short": lambda let: let.real("eta", at_most=3),
}


@pytest.mark.parametrize(
    ("function", "assumption"),
    [
        (lambda let: let.claim("it", 1 + let.E(sq(Client(let).send())), 0.5), "xi: noise(1, 1)"),
        (lambda let: let.claim("it", theta(let.integer("k", 40, 41)), 3), "k >= 40 and k <= 41"),
        (lambda let: let.claim("it", step(let), half(1)), "eta <= 2"),
        (lambda let: let.claim("it", twice(let), 1.5), "a <= 1"),
    ],
    ids=["class", "recursion", "lambdas", "decorator"],
)
def test_any_code_has_its_assumptions_and_a_script(function, assumption):
    result = last_result(function)
    assert result._answer.assumptions == [assumption]
    script = result.script()
    printed = subprocess.run([sys.executable, "-"], input=script, capture_output=True, text=True, check=True).stdout
    assert printed.startswith("it fails") and "from verify_rates" not in script and __name__ not in script


@pytest.mark.parametrize(
    ("function", "reason"),
    [
        (lambda let: let.claim("it", RULES["short"](let), 1), "only named functions"),
        (lambda let: let.claim("it", let.real("eta", at_most=3), globals()["half"](1)), "KeyError: 'half'"),
    ],
)
def test_a_script_that_would_not_run_is_refused_with_a_reason(function, reason):
    result = last_result(function)
    assert result._answer.assumptions == ["eta <= 3"]
    with pytest.raises(vr.Unsupported, match=reason):
        result.script()


def test_a_scheduler_is_refused_before_any_connection():
    with pytest.raises(vr.UsageError, match="without a scheduler"):
        vr.check([twice], scheduler="inproc://unused")
