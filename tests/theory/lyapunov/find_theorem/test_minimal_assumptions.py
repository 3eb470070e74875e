"""A theorem assumes only what its proof uses, and its terms vanish with their causes."""

import json

import numpy as np
import pytest
import sympy as sp

import verify_rates as vr
from verify_rates.proofs_check._checker.check import accepted
from verify_rates.proofs_check.checker import Refused, seal
from verify_rates.theory._lyapunov.prove_theorem.statement import substituted
from verify_rates.theory._lyapunov.state_theorem.agreement import Disagreement, require_agreement
from verify_rates.theory._lyapunov.stored import FOLDER, stored_theorem

pytestmark = pytest.mark.slow

EVERYWHERE = "mean ||grad f_i(x) - grad f(x)||^2 <= zeta2_sup for every x"
AT_START = "mean ||grad f_i(x_0) - grad f(x_0)||^2 <= zeta2_sup at the first point x_0; elsewhere it may be larger"
WITHOUT = ["gd", "sgd_momentum", "delayed_sgd", "marina", "marina.warm"]
ONLY_AT_START = ["ef21", "diana", "scaffold", "scaffnew", "gradient_tracking"]


def certificate(name):
    return json.loads((FOLDER / f"{name}.json").read_text(encoding="utf-8"))


def sealed(fields):
    return fields | {"sha256": seal(fields)}


@pytest.mark.parametrize("name", [*(f"{row}.nonconvex" for row in WITHOUT), "gd.strong", "delayed_sgd.strong"])
def test_an_unused_bound_is_not_assumed_and_the_theorem_holds_without_it(name):
    theorem = stored_theorem(name)
    assert "zeta2" not in theorem.said.sentence + str(theorem) and "zeta" not in theorem.latex()
    assert theorem.counterexample() is None  # on parabolas of different curvatures and slopes


@pytest.mark.parametrize("row", ONLY_AT_START)
def test_a_bound_that_is_used_at_the_start_is_assumed_there(row):
    theorem = stored_theorem(f"{row}.nonconvex")
    for text in (theorem.said.sentence, str(theorem)):
        assert AT_START in text and EVERYWHERE not in text
    assert "at the first point $x^0$" in theorem.latex()
    assert theorem.counterexample() is None


def test_a_text_that_weakens_a_needed_bound_is_refused():
    theorem = stored_theorem("ef_sgd.nonconvex")
    assert EVERYWHERE in theorem.said.sentence
    weakened = theorem.statement_text.replace(EVERYWHERE, AT_START)
    with pytest.raises(Disagreement):
        require_agreement(weakened, theorem)


def test_a_bound_that_is_used_after_the_first_round_is_assumed_everywhere():
    edited = certificate("ef21.nonconvex")
    (descent,) = edited["pieces"][0]["multipliers"]["descent"]
    descent.append(["heterogeneity", 0, "0"])
    assert EVERYWHERE in accepted(sealed(edited)).sentence


def test_a_letter_of_the_bound_stays_defined():
    edited = certificate("gd.nonconvex")
    edited["bound"]["floor"]["zeta2_sup"] = "1"
    assert "<= zeta2_sup" in accepted(sealed(edited)).sentence


def test_a_proof_cannot_do_without_a_bound_that_it_uses():
    edited = certificate("ef21.nonconvex")
    edited["problem"]["zeta2_sup"] = None
    del edited["bound"]["start"]["zeta2_sup"]
    with pytest.raises(Refused, match="no zeta2_sup"):
        accepted(sealed(edited))


CURVATURES = np.array([1.0, -0.5])  # the gradients agree at x_0 = 0, and differ without limit elsewhere
PARAMETERS = {"L": 1, "n": 2, "delta": 0.3, "omega": 1, "H": 4, "alpha": 1, "p": 0.5, "s": 0.5}
ROUNDS = 20_000


def gradients(x):
    return CURVATURES * x + 1


def mixed(v):
    return v.mean() + PARAMETERS["s"] * (v - v.mean())


def local_steps(x, gamma, correction):
    for _ in range(PARAMETERS["H"]):
        x = x - gamma * (gradients(x) + correction)
    return x


def ef21(x, g, gamma, _):
    g = g + (1 - np.sqrt(1 - PARAMETERS["delta"])) * (gradients(x) - g)
    return x - gamma * g.mean(), g


def diana(x, h, gamma, rng):
    message = 2 * rng.integers(2, size=2) * (gradients(x) - h)
    return x - gamma * (h + message).mean(), h + message / 2


def scaffold(x, c, gamma, _):
    y = local_steps(x, gamma, c.mean() - c)
    return np.full(2, y.mean()), c - c.mean() + (x - y) / (gamma * PARAMETERS["H"])


def scaffnew(x, c, gamma, rng):
    y = x - gamma * (gradients(x) - c)
    x = np.full(2, y.mean()) if rng.random() < PARAMETERS["p"] else y
    return x, c + PARAMETERS["p"] / gamma * (x - y)


def gradient_tracking(x, correction, gamma, _):
    tracker = mixed(correction + gradients(x))
    return mixed(x - gamma * tracker), tracker - gradients(x)


def local_sgd(x, unused, gamma, _):
    return np.full(2, local_steps(x, gamma, 0).mean()), unused


@pytest.mark.parametrize("step", [ef21, diana, scaffold, scaffnew, gradient_tracking, local_sgd])
def test_only_local_sgd_exceeds_its_bound_where_the_heterogeneity_is_zero_just_at_the_start(step):
    theorem, rng = stored_theorem(f"{step.__name__}.nonconvex"), np.random.default_rng(0)
    gamma = float(substituted(theorem.limit, PARAMETERS))
    x, memory, squares = np.zeros(2), np.zeros(2), []
    for _ in range(ROUNDS):
        squares.append(gradients(x.mean()).mean() ** 2)
        x, memory = step(x, memory, gamma, rng)
    assert np.var(gradients(x.mean())) > 1
    values = PARAMETERS | {"gamma": gamma, "k": ROUNDS, "F0": 2, "sigma2": 0, "zeta2_sup": 0}
    assert (np.mean(squares) > substituted(theorem.expression, values)) == (step is local_sgd)


def orders(expression):
    return {term.as_coeff_Mul()[1] for term in sp.Add.make_args(expression)}


@pytest.mark.parametrize(
    ("name", "no_cost", "plain"),
    [
        ("ef_sgd.nonconvex", {"delta": 1}, "gd.nonconvex"),
        ("ef_sgd.strong", {"delta": 1}, "gd.strong"),
        ("ef21.nonconvex", {"delta": 1}, "gd.nonconvex"),
        ("saef.nonconvex", {"delta": 1}, "gd.nonconvex"),
        ("dd_ef_sgd.nonconvex", {"delta": 1}, "delayed_sgd.nonconvex"),
        ("cgd.nonconvex", {"omega": 0}, "gd.nonconvex"),
        ("diana.strong", {"omega": 0}, "gd.strong"),
        ("gossip_sgd.strong", {"s": 0}, "gd.strong"),
        ("gradient_tracking.nonconvex", {"s": 0}, "gd.nonconvex"),
    ],
)
def test_without_its_cause_a_theorem_has_the_terms_of_sgd(name, no_cost, plain):
    assert orders(substituted(stored_theorem(name).expression, no_cost)) == orders(stored_theorem(plain).expression)


@pytest.mark.exhaustive
def test_the_variance_of_a_sample_vanishes_if_all_take_part():
    assert "(1 - m/n) H alpha zeta2_sup/m" in stored_theorem("fedavg.nonconvex").inequality
    theorem = vr.rate("gd", {"gamma": 0.1}, functions="smooth", zeta2_sup=1, n=4, sampled=2).formula()
    of_one_worker = substituted(theorem.expression, {"F0": 0, "zeta2_sup": 1, "gamma": 1, "L": 1, "m": 1, "n": 2})
    assert of_one_worker >= 1  # two parabolas with the slopes 1 and -1 have this floor
    assert substituted(theorem.expression, {"F0": 0, "m": 3, "n": 3}) == 0


def test_a_term_that_does_not_vanish_cannot_get_the_factor():
    edited = certificate("ef_sgd.nonconvex")
    edited["bound"]["floor"]["sigma2"] = f"(1 - delta)*({edited['bound']['floor']['sigma2']})"
    with pytest.raises(Refused, match="multiples of sigma2"):
        accepted(sealed(edited))
