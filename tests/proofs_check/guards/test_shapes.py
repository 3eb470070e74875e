"""Certificates in shapes that no writer produces: false ones are refused, and no lemma inherits a new part."""

import pytest
from damaged_rates import DESCENT, LONG_ROUNDS, WITH_RUN
from sound_certificates import GRAD, HALFWAY, RATE, SPARE, ZERO, Table, X, own, script, shared

from verify_rates.proofs_check._checker import shapes
from verify_rates.proofs_check._checker.conditions.sums import Run
from verify_rates.proofs_check._checker.formats import FIELDS
from verify_rates.proofs_check._checker.steps.problem import ASSUMPTIONS, OPTIONAL, Problem
from verify_rates.proofs_check._checker.steps.scripts import ALL_WORDS
from verify_rates.proofs_check.checker import Refused

SHAPES = (*shapes.SHAPES, shapes.DECREASING)
check = Table(RATE, []).check


def test_a_pair_of_gradients_does_not_reach_across_a_long_run():
    """With the samples x^2/2 + x and x^2/2 - x, every step ends at 1 or -1.  So the floor is 1, and not 0.21."""
    x = own({1: "1"})
    closing = [["smooth sample", 2, 2, 0, "1"], ["strong", 2, 0, "2"], ["strong", 0, 2, "2"], ["noise", 0, "1/5"]]
    closing += [["pair", 1, 0, "1/25"], ["pair", 0, 1, "1/25"]]
    forged = WITH_RUN | {
        "problem": RATE["problem"] | {"mu": "9/10", "n": "1", "L_sample": "1"},
        "start": [1],
        "spans": [[], []],
        "steps": [script([["grad", x]], [own({1: "1", 2: "-1"})]), script([["same_grad", ZERO]], [x])],
        "run.count": 2,
        "storage.products": [[0, 0]],
        DESCENT: {"storage": [["1", "0", "0"]], "pieces": [], "closing": closing},
        "bound.floor": "21/100",
    }
    with pytest.raises(Refused, match="after a grad of its own step"):
        check(forged | dict.fromkeys(("rate", "functions.0.factor", "bound.factor"), "1/500"))


def test_the_sentence_says_which_subgradient_a_step_gets_at_the_minimiser():
    """For f = |x|, the step to x* - g(x*) may end at the distance 1, and not at 0."""
    step = script([["full_grad", shared({0: "1"})]], [shared({0: "1", 3: "-1"}), SPARE])
    said = "asks at x* gets the subgradients that show it to be optimal"
    assert said not in check({"steps": [step]}).sentence
    assert said in check({"steps": [step], "problem.functions": "convex"}).sentence


def test_a_draw_after_a_long_run_depends_on_what_the_whole_run_has_heard(monkeypatch):
    """The mean of the first draw moves from place 4 to place 2, where only the third local step asks."""
    kept = [own({k: "1"}) for k in (2, 3, 4)]
    head = script([GRAD], [X, *kept[:2], shared({5: "1"})])
    local = script([["grad", SPARE]], [X, *kept[1:], kept[2]])
    tail = script([GRAD], [HALFWAY, ZERO, ZERO, ZERO])
    runs = {}
    settle = Run.settle
    monkeypatch.setattr(Run, "settle", lambda run, rows, what: settle(runs.setdefault(what, run), rows, what))
    LONG_ROUNDS.check({"start": [1, 0, 0, 0], "steps": [head, local, tail], "run.step": 1})
    closing = runs["closing"]
    assert closing.others[closing.draws[-1]] == {0}


@pytest.mark.parametrize("shape", SHAPES, ids=lambda shape: shape.lemma)
def test_no_lemma_inherits_a_new_word(shape):
    problem = Problem(RATE["problem"])
    problem.words = set(shape.own)
    shapes.require_covered(RATE, problem, SHAPES)
    problem.words.add("hessian")
    with pytest.raises(Refused, match=f"{shape.lemma} does not go with 'hessian'"):
        shapes.require_covered(RATE, problem, SHAPES)


def test_the_lists_name_just_the_parts_of_the_format():
    fields = {name for kind in FIELDS.values() for names in kind for name in names}
    parts = {*fields, *RATE["problem"], *ASSUMPTIONS, *OPTIONAL, *ALL_WORDS, "value"}
    assert shapes.COMMON.union(*(shape.own | shape.covered for shape in SHAPES)) == parts


def test_a_hyper_parameter_does_not_redefine_the_q_of_a_weighted_mean():
    """After one step the mean is D, but with q = 1/100 the bound would be D/50."""
    twice = {"functions.0.products": [[0, 0, "2"]], "multipliers.start": [[["initial", "2"]]], "bound.constant": "2"}
    named = {"about.hyper": {"q": "1/100"}}
    assert "with h.q = 1/100" in check(twice | named | {"take": "mean"}).sentence
    assert "with q = 1/100" in check(named).sentence
