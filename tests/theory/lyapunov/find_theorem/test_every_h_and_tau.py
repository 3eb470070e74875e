"""One theorem for every number H of local steps and every delay tau."""

import itertools
import json
import re
from dataclasses import replace
from functools import cache

import late_and_local
import numpy as np
import pytest
from late_and_local import file_of, found

import verify_rates as vr
from verify_rates.proofs_check._checker.check import check_rate
from verify_rates.proofs_check._writers.rate_certificates import certificate_of
from verify_rates.proofs_check.checker import Refused, seal
from verify_rates.solvers.method import get_method
from verify_rates.theory._lyapunov.prove_theorem.statement import substituted
from verify_rates.theory._lyapunov.state_theorem.monomials import factor
from verify_rates.theory._lyapunov.state_theorem.short_answer import state_briefly
from verify_rates.theory._lyapunov.state_theorem.theorem import theorem_of

pytestmark = pytest.mark.slow
LARGE = {"H", "W", "tau", "1 + omega", "n", "m", "alpha", "sigma2", "zeta2_sup", "zeta2_star"}  # the others get small
LIMITS = {  # of gamma L, without their constants
    "local_sgd.nonconvex": "1/H",
    "local_sgd.strong": "1/H",
    "scaffold.nonconvex": "1/H",
    "scaffold.strong": "1/H",
    "scaffold_sampled.nonconvex": "1/H",
    "scaffold_sampled.strong": "1/H",
    "fedavg.nonconvex": "1/H",
    "fedavg.strong": "1/H",
    "slowmo.nonconvex": "(1 - beta)^2/H",
    "slowmo.strong": "(1 - beta)^2/H",
    "diloco.nonconvex": "(1 - beta)^2/H",
    "diloco.strong": "(1 - beta)^2/H",
    "local_momentum.nonconvex": "(1 - beta)^2/H",
    "local_momentum.strong": "1/H",
    "local_feedback.nonconvex": "delta/H",
    "local_feedback.strong": "delta/H",
    "local_pull.nonconvex": "1/W",
    "local_pull.strong": "1/W",
    "server_direction.nonconvex": "(1 - beta)/H",
    "server_direction.strong": "(1 - beta)/H",
    "nesterov_then_gossip.nonconvex": "(1 - s)/H",
    "compressed_tracking.nonconvex": "1/H",
    "delayed_sgd.nonconvex": "1/tau",
    "delayed_sgd.strong": "1/tau",
    "delayed_sgd.varying.nonconvex": "1/tau",
    "delayed_sgd.varying.strong": "1/tau",
    "lasgd_grouped.nonconvex": "1/tau",
    "dd_ef_sgd.nonconvex": "1/tau, delta",
    "dd_ef_sgd.strong": "1/tau, delta",
    "dd_ef_sgd.varying.nonconvex": "delta/tau",
    "momentum_before_delay.nonconvex": "(1 - beta)^2, (1 - beta)/tau",
    "momentum_after_delay.nonconvex": "(1 - beta)^2, (1 - beta)/tau",
    "momentum_after_delay.strong": "1/tau",
    "own_gradient_first.nonconvex": "1/tau",
    "own_gradient_first.strong": "1/tau",
    "feedback_after_delay.nonconvex": "delta/tau",
    "two_queues.nonconvex": "1/tau, n/(omega + 1)",
    "late_compressed_rounds.nonconvex": "1/(H*tau), delta/H",
    "late_compressed_rounds.strong": "delta/(H*tau)",
    "co2.nonconvex": "(1 - beta)^2/H, (1 - beta)/(H*tau)",
    "co2.strong": "1/(H*tau)",
    "diloco.late.nonconvex": "(1 - beta)^2/(H*tau)",
    "diloco.late_compressed.nonconvex": "1/(H*tau), delta/H",
    "late_shifts.nonconvex": "1/(tau*(omega + 1)^(5/2))",
    "late_gossip.nonconvex": "1 - s, 1/tau",
    "elastic_rounds.nonconvex": "beta/H",
    "quantised_rounds.nonconvex": "1/H, n/(H*(omega + 1))",
    "late_corrections.nonconvex": "1/(H*tau)",
}


def certificate(row):
    return json.loads(file_of(row).read_text())


@cache
def stored(row):
    """The checker accepts it, and the method's traced step is the one in it."""
    return theorem_of(certificate(row), get_method(row.partition(".")[0]))


def without_constants(theorem):
    """Its limits, with L = 1 and a server step of 1."""
    limits = (substituted((limit**1).expression, {"L": 1, "alpha": 1}) for limit in theorem.bound.limits)
    return ", ".join(sorted(map(str, limits))).replace("**", "^")


def terms(theorem):
    return sorted((term**1).text().replace(" alpha", "") for term in theorem.bound.floor)


@pytest.mark.parametrize("row", LIMITS)
def test_a_stored_theorem_holds_for_every_h_and_tau(row):
    hyper, _ = late_and_local.QUESTIONS[row.rpartition(".")[0]]
    assert {f"1 <= {name}" for name in ("H", "tau") if name in hyper} <= set(stored(row).region)
    assert without_constants(stored(row)) == LIMITS[row]


def test_the_first_line_names_a_delta_that_has_stayed_a_number():
    assert "for delta = 1/2, " in state_briefly(stored("compressed_tracking.nonconvex"), []).splitlines()[0]
    assert "delta = " not in state_briefly(stored("dd_ef_sgd.nonconvex"), []).splitlines()[0]


def has_worse_order(bound, known):
    """Whether its complexity grows faster than the known one as some of that one's factors go to their ends."""

    def powers(term):
        return (term * (factor("H") / factor("H - 1")) ** term.power("H - 1")).powers

    def growth(rounds, ray):
        return max(sum(powers(term).get(name, 0) * (1 if name in LARGE else -1) for name in ray) for term in rounds)

    names = {name for term in known.rounds for name in powers(term)} - {"L", "F0", "D", "alpha"}
    names |= {name for term in bound.rounds for name in powers(term)} & (LARGE - {"alpha"})
    rays = (ray for count in range(len(names)) for ray in itertools.combinations(names, count + 1))
    is_lasting = bool(bound.lasting and not known.lasting)
    return is_lasting or any(growth(bound.rounds, ray) > growth(known.rounds, ray) for ray in rays)


def test_a_shorter_limit_or_a_higher_floor_is_a_worse_order():
    known = stored("dd_ef_sgd.nonconvex").bound
    shorter = replace(known, limits=[factor("delta") / factor("L") / factor("tau")])
    higher = replace(known, floor=[term * factor("tau") for term in known.floor])
    lasting = replace(known, floor=[*known.floor, factor("sigma2")])
    assert all(has_worse_order(worse, known) for worse in (shorter, higher, lasting))
    assert not any(has_worse_order(known, other) for other in (known, shorter, higher, lasting))


def test_the_floor_of_slow_links_has_no_delay():
    assert terms(stored("late_compressed_rounds.nonconvex")) == [
        "gamma L sigma2/n",
        "gamma^2 L^2 H sigma2/delta",
        "gamma^2 L^2 H^2 zeta2_sup/delta^2",
    ]


def test_a_momentum_behind_compressed_delays_leaves_the_first_order_of_the_floor():
    theorem = stored("diloco.late_compressed.strong")
    assert {"1 <= tau", "1 <= H", "0 < delta <= 1"} <= set(theorem.region)
    assert [term for term in terms(theorem) if "gamma^2" not in term] == ["gamma sigma2/(mu n)"]


def test_a_second_storage_needs_its_own_multipliers():
    edited = certificate("diloco.late_compressed.strong")
    descents = edited["pieces"][0]["multipliers"]["descent"]
    of_first = [row for row in descents[0] if row[0] == "in flight"]
    descents[1] = of_first + [row for row in descents[1] if row[0] != "in flight"]
    edited["sha256"] = seal(edited)
    with pytest.raises(Refused, match="semidefinite"):
        check_rate(edited)


@pytest.mark.exhaustive
def test_local_steps_and_delays_that_vary():
    formula = found("late_rounds.varying.nonconvex")
    assert formula.standing == "proved" and formula.region[:2] == ["1 <= tau", "1 <= H"]
    assert "after any delay up to tau" in str(formula)


def test_a_long_round_with_delays_that_vary_keeps_its_queue_as_a_sum():
    hyper = {"gamma": 0.0002, "H": 40, "tau": 2}
    rate = vr.rate("late_rounds", hyper, functions="smooth", n=4, sigma2=1, zeta2_sup=1, delays="any")
    written = certificate_of(rate)
    assert written["problem"]["tau"] == "2" and "summed" in written
    assert "equal for all workers" in check_rate(written)


@pytest.mark.exhaustive
def test_local_steps_and_a_delay():
    formula = found("late_rounds.nonconvex")
    assert formula.region == ["1 <= tau", "1 <= H", "0 < gamma <= 1/(4 L H tau)"]
    assert not formula.several and "conjectured" not in str(formula)
    page = str(formula.latex())
    assert "x^{Hj}" in page and not re.search(r"\$H = \d", page)


def test_the_proof_does_not_cover_a_longer_delay():
    edited = certificate("late_compressed_rounds.nonconvex")
    edited["problem"]["tau"] = "tau^2"
    edited["sha256"] = seal(edited)
    with pytest.raises(Refused, match="semidefinite"):
        check_rate(edited)


# --- with delays that vary, delay and compression multiply ------------------------------------------------------------

TAU, DELTA, STEPS = 100, 0.01, 30_000


def with_swinging_error(gamma, delays_vary):
    """The mean of |grad f|^2 for dd_ef_sgd on the two functions |x|^2/2 + x_1 and |x|^2/2 - x_1, from the minimiser.

    The compressor's error is as large as delta allows, and its second entry changes its sign in every step.  Delays
    that vary hold back the even messages for a while, and then the odd ones.
    """
    x, errors, due, total = np.zeros(2), np.zeros((2, 2)), np.zeros((STEPS + TAU + 1, 2)), 0.0
    for t in range(STEPS):
        total += x @ x
        owed = errors + x + [[1, 0], [-1, 0]]
        errors = ((1 - DELTA) / 2) ** 0.5 * np.linalg.norm(owed, axis=1)[:, None] * [[1, (-1) ** t], [-1, (-1) ** t]]
        is_late = not delays_vary or (t + t // (2 * TAU)) % 2
        due[t + TAU * is_late] += (owed - errors).mean(axis=0)
        x = x - gamma * due[t]
    return total / STEPS


def over_the_bound(row, delays_vary):
    """That mean at the theorem's longest step, over its bound."""
    values = {"L": 1, "n": 2, "tau": TAU, "delta": DELTA, "k": STEPS, "F0": 0, "sigma2": 0, "zeta2_sup": 1}
    gamma = float(substituted(stored(row).limit, values))
    bound = float(substituted(stored(row).expression, values | {"gamma": gamma}))
    return with_swinging_error(gamma, delays_vary) / bound


@pytest.mark.exhaustive
def test_the_additive_limit_needs_constant_delays():
    assert over_the_bound("dd_ef_sgd.nonconvex", delays_vary=False) < 1
    assert over_the_bound("dd_ef_sgd.nonconvex", delays_vary=True) > 1000
    assert over_the_bound("dd_ef_sgd.varying.nonconvex", delays_vary=True) < 1
