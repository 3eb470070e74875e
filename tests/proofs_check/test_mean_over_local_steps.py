"""A theorem for every H may bound the mean over all steps, and not only over the ends of the rounds."""

import copy
import itertools
import json
from fractions import Fraction

import numpy as np
import pytest

from verify_rates.checks._by_theorem.scope import KEPT
from verify_rates.proofs_check._checker.check import accepted
from verify_rates.proofs_check._checker.steps.scripts import WORDS, Script
from verify_rates.proofs_check._checker.steps.summed_round import Summed
from verify_rates.proofs_check.checker import Refused, seal

CERTIFICATE = json.loads((KEPT / "khaled_2019.thm1" / "every_H.json").read_text(encoding="utf-8"))


def local_steps(*rows):
    """Two equal steps with a gradient at the first field.  The gradient's register follows the fields."""

    def vector(row):
        pairs = [[k, str(c)] for k, c in row.items()]
        return [pairs, pairs]

    step = {"calls": [["grad", vector({1: 1})]], "vectors": list(map(vector, rows)), "forms": []}
    return [Script(step, len(rows), WORDS)] * 2


def measure_of(field, places):
    square = ["1", [[[field, "1"]], []]]
    return Script({"calls": [], "vectors": [], "forms": [{"values": [], "squares": [square]}]}, places, ())


@pytest.mark.parametrize(("H", "beta"), [*itertools.product((1, 2, 4), (0, Fraction(1, 2)))])
def test_the_state_at_a_random_step_meets_its_condition(H, beta):
    """All signs of the noise are enumerated, for gradients that are any function of the point."""
    gamma, rng = Fraction(1, 3), np.random.default_rng(H)
    rows = [{1: 1, 2: -gamma * beta, 3: -gamma}, {2: beta, 3: 1}] if beta else [{1: 1, 3: -gamma}, {2: 1}]
    summed = Summed(local_steps(*rows), [1, 0], Fraction(H), 1 - Fraction(1, H))
    (call,) = summed.inside(measure_of(1, 2), 0).calls
    for x0, m0, slope, sigma in rng.standard_normal((20, 4)):
        moves, gradients = [], []
        for signs in itertools.product((-1, 1), repeat=H):
            x, m = x0, m0
            for sign in signs:
                moves.append(x - x0)
                gradients.append(slope + np.sin(3 * x))
                m = float(beta) * m + gradients[-1] + sigma * sign
                x -= float(gamma) * m
        bound = 0.0
        for c, b, (still, _) in call.drift.terms:
            v = float(still.get(1, 0)) * x0 + float(still.get(2, 0)) * m0
            noise = float(b * b * call.drift.variance) * sigma**2
            bound += float(c) * (np.mean((v + float(b) * np.array(gradients)) ** 2) + noise)
        assert np.mean(np.square(moves)) <= bound * (1 + 1e-12)


@pytest.mark.parametrize(
    ("rows", "field", "lag"),
    [
        ([{1: 1, 3: -1}, {2: 1, 3: 1}], 2, 0),  # another field that moves
        ([{1: 1, 3: -1}, {2: 1}], 1, 1),
        ([{1: Fraction(1, 2), 2: Fraction(1, 2), 3: -1}, {2: 1}], 1, 0),  # steps with unequal weights
    ],
)
def test_the_lemma_is_refused_outside_its_hypotheses(rows, field, lag):
    summed = Summed(local_steps(*rows), [1, 1], Fraction(2), Fraction(1, 2))
    with pytest.raises(Refused, match="only at its ends"):
        summed.inside(measure_of(field, 2), lag)


def test_the_sentence_says_so_and_the_proof_needs_the_lemma():
    said = accepted(CERTIFICATE)
    assert "all steps in k rounds of H steps" in said.sentence and "inside" in said.lemmas
    edited = copy.deepcopy(CERTIFICATE) | {"take": "mean"}
    with pytest.raises(Refused):
        accepted(edited | {"sha256": seal(edited)})
