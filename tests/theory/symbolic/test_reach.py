"""What states runs reach, and contractions of the whole catalogue on them."""

from dataclasses import replace
from fractions import Fraction
from functools import cache
from typing import NamedTuple

import numpy as np
import pytest
from shipped import shipped

from verify_rates._browse.applicability import _worst_case, reading_of
from verify_rates.errors import Unsupported, UsageError
from verify_rates.problems import get_problem
from verify_rates.proofs_check._writers.certificates import certify_contraction, confirm
from verify_rates.proofs_check._writers.multipliers import INFLATION
from verify_rates.proofs_check.checker import Refused
from verify_rates.solvers._engine.run import simulate
from verify_rates.solvers._step_inspection import check_kinds
from verify_rates.solvers.method import Method, get_method
from verify_rates.solvers.words import PerWorker, Shared, grad, mean, optimum, spread, sqnorm
from verify_rates.theory._lyapunov.contraction import contraction
from verify_rates.theory._lyapunov.numerical.verified_contraction import AGREE
from verify_rates.theory._symbolic.assumptions.inputs import exact_hypers, setting_of
from verify_rates.theory._symbolic.reachable.invariants import reach
from verify_rates.theory._worst_case.solve import worst_case

MU = 0.1
ONE = Fraction(1)
ROUNDING = 1e-12  # of an eigenvalue, squared


def reached(name, zeta2_star=0, compressor=None, mixing=None, **hyper):
    method = get_method(name)
    values = exact_hypers(method, {"gamma": 0.25} | hyper)
    setting = setting_of("smooth_strongly_convex", 1, MU, "any", compressor, None, mixing, zeta2_star)
    return reach(method, values, setting, int(method.rounds(values)))


# --- relations --------------------------------------------------------------------------------------------------------


def test_relations_of_the_catalogue():
    """Places are fields in order; each relation can be read off the step function."""
    mean_of, deviations = reached("co2", H=2).spans  # x and y are one point after a round; u and the queue are free
    assert mean_of == {0: {0: ONE, 1: ONE}, 2: {2: ONE}, 3: {3: ONE}} and deviations == {}
    assert reached("diana", compressor={"delta": 0.5}).spans[0] == {
        0: {0: ONE},
        1: {1: ONE, 2: ONE},
    }  # a is the mean of v
    assert reached("gradient_tracking", mixing=0.5).spans[0] == {
        0: {0: ONE},
        1: {1: ONE, 2: ONE},
    }  # y and g have one mean
    assert reached("nids", mixing=0.5).spans[0] == {0: {0: ONE}}  # what mixing changes has mean 0
    assert reached("ef_sgd", compressor={"delta": 0.5}).spans == ({0: {0: ONE}, 1: {1: ONE}}, {1: {1: ONE}})


def test_gradient_noise_breaks_what_exact_gradients_keep():
    """ACCO's two iterates, started at one point, stay together with exact gradients; with noise they do not."""
    assert reached("acco").spans[0] == {0: {0: ONE}, 1: {1: ONE}}


def test_where_fields_rest():
    assert reached("ef21", None, {"delta": 0.5}).rest["v"] == (0, 1)
    assert reached("diana", None, {"delta": 0.5}).rest["v"] == (0, 1)  # after infinitely many steps
    assert reached("cold", None, {"delta": 0.5}, 0.5).rest == {"x": (1, 0), "v": (1, 0), "e": (0, -Fraction(1, 4))}
    assert reached("ec_sgd", 0, {"delta": 0.5}).heard == ["x", "e"]  # the average listens
    for name in ("ef_sgd", "cgd"):
        assert not reached(name, None, {"delta": 0.5}).rests and reached(name, None, {"delta": 1}).rests


def test_a_step_that_changes_with_t_is_refused():
    for P in (2, 7, 10**6):
        with pytest.raises(Unsupported, match="beyond one round"):
            contraction("saef", {"gamma": 0.01, "P": P}, mu=MU, compressor={"delta": 0.5})
    with pytest.raises(UsageError, match="schedule"):
        worst_case("gd", {"gamma": [0.1, 0.2]}, steps=2, start="reachable")


class Late(NamedTuple):
    x: Shared
    y: PerWorker  # the iterate of two steps before, from the third step on
    z: PerWorker


class Step(NamedTuple):
    gamma: float


def late(s, w, h, t):
    x = s.x - h.gamma * mean(w, grad(w, s.x))
    return Late(x=x, y=2 * s.z, z=spread(w, x))


def test_relations_that_hold_after_some_rounds():
    method = Method("late", late, Late, Step)
    found = reach(
        method, method.hypers(gamma=0.5), setting_of("smooth_strongly_convex", 1, MU, "any", None, None, None, 0), 1
    )
    assert found.rounds == 1 and found.spans[0] == {0: {0: ONE, 2: ONE}, 1: {1: ONE}} and found.rest["y"] == (2, 0)


@pytest.mark.slow
def test_states_that_no_run_reaches_cost_the_rate():
    V = contraction("diana", {"gamma": 0.5}, mu=MU, compressor={"delta": 0.5}).lyapunov
    given = {"steps": 1, "mu": MU, "compressor": {"delta": 0.5}, "initial": V, "measure": V}
    assert worst_case("diana", {"gamma": 0.5}, start="reachable", **given).upper < 1
    free = worst_case("diana", {"gamma": 0.5}, start="free", **given)
    assert not free.ok or free.lower > 1


# --- the catalogue ----------------------------------------------------------------------------------------------------

SMALL = {"gamma": 0.05, "beta": 0.5, "eta": 0.5, "a": 0.5, "b": 0.5}  # L = 1, mu = 0.1
OWN = {"cold": {"gamma": 0.5, "eta": 0.1, "beta": 1.0}}  # its dual step must be small beside the loss of its compressor
DELTA = 0.9
WHY = {
    "aet_sgd": "nodes never average their models, so these can drift apart",
    "choco_gossip": "it reads no gradient and keeps the mean",
    "resource_agent": "it keeps the sum of the agents' shares, and with it the distance of their mean to x*",
    "resource_delayed": "it keeps the sum of the agents' shares, as resource_agent does",
}


CHANGING = {"outer_accelerated"}  # its momentum grows, so that no round repeats


ONLY_IN_RATE = {  # these have a worst case, but contraction refuses a word
    **dict.fromkeys(("ef21_pp", "feddyn", "feddyn_sgd", "scaffold_sampled", "tamuna"), "sample"),
    **dict.fromkeys(("demo_sign", "signsgd_mv"), "sign"),
    **dict.fromkeys(("muloco", "muon"), "newton_schulz"),
    "demo_muon": "orthogonalise",
}


def readable():
    left_out = {*CHANGING, *ONLY_IN_RATE}
    return [
        name for name, method in shipped().items() if name not in left_out and reading_of(_worst_case, method).applies
    ]


@pytest.mark.parametrize("name", ONLY_IN_RATE)
def test_a_contraction_names_the_word_that_it_refuses(name):
    with pytest.raises(Unsupported, match=f"'{ONLY_IN_RATE[name]}'"):
        asked(name)


@cache
def asked(name):
    """Hyper-parameters, the setting, and what is found there."""
    method = get_method(name)
    hyper = {k: v for k, v in SMALL.items() if k in method.hyper._fields} | OWN.get(name, {})
    words = check_kinds(method, method.hypers(**hyper))
    problem = {
        "compressor": {"delta": DELTA} if "compress" in words else None,
        "mixing": 0.5 if "gossip" in words else None,
    }
    return hyper, problem, contraction(name, hyper, mu=MU, **problem)


@pytest.mark.exhaustive(in_ci=["gd", "local_sgd", "scaffold"])
@pytest.mark.parametrize("name", readable())
def test_every_method_contracts_or_says_why(name):
    *_, found = asked(name)
    assert found.ok and found.lower <= found.upper
    if name in WHY:
        assert found.lower >= 1 - ROUNDING, WHY[name]
    else:
        assert found.contracts, str(found)


def on_quadratics(V):
    """The same function, with gaps as they are where f_i is quadratic, <grad f_i(x) - grad f_i(x*), x - x*>/2,
    as a run has no values at
    local points."""

    def lyapunov(s, w, h):
        total = replace(V, gaps=dict.fromkeys(V.gaps, 0.0), features=replace(V.features, values=False))(s, w, h)
        for name, weight in V.gaps.items():
            x = getattr(s, name)
            g, away = (
                grad(w, x) - grad(w, optimum(w)),
                spread(w, x - optimum(w)) if x.ndim == 1 else x - spread(w, optimum(w)),
            )
            total = total + weight * (sqnorm(w, g + away) - sqnorm(w, g - away)) / 8
        return total

    return lyapunov


@pytest.mark.slow
@pytest.mark.parametrize("name", [name for name in readable() if name not in WHY])
def test_runs_decrease_what_was_found(name):
    """On a quadratic, with a compressor and a ring that fit:
    a run would leave a state that is wrongly held to be out of reach.
    """
    hyper, problem, found = asked(name)
    given = {
        "compressor": "topk(k=9)" if problem["compressor"] else None,
        "topology": "ring" if problem["mixing"] else None,
    }
    quadratic = get_problem("quadratic", n=4, d=10, L=1.0, mu=MU, common=False, zeta2_star=0.0)
    given = {k: v for k, v in given.items() if v} | {"steps": 25, "every": 1, "engine": "numpy"}
    (values,) = simulate(name, quadratic, hyper, measures=[on_quadratics(found.lyapunov)], **given).values.values()
    values = values[:, found.statement["reached after rounds"] :]
    assert np.all(values[:, 1:] <= found.upper * values[:, :-1] * (1 + AGREE) + ROUNDING * values[:, :1])
    assert np.all(values[:, -1] < values[:, 0])


@pytest.mark.slow
@pytest.mark.parametrize("name", ["co2", "diana", "nids", "gradient_tracking"])
def test_what_holds_on_reached_states_alone_is_certified(name):
    hyper, problem, found = asked(name)
    made = certify_contraction(name, hyper, mu=MU, **problem)
    assert confirm(made).startswith("V <= ") and abs(float(Fraction(made["rate"])) / found.upper - 1) <= 2 * float(
        INFLATION
    )
    with pytest.raises(Refused):
        confirm(made | {"about": made["about"] | {"start": "free"}})


# --- minimisers apart, and unlike workers -----------------------------------------------------------------------------


@pytest.mark.slow
@pytest.mark.parametrize("name", ["diana", "ef21", "extra", "gradient_tracking", "nids", "cold"])
def test_methods_that_rest_whatever_the_workers_minimisers_are(name):
    """They contract as with a common minimiser, towards a state that holds the workers' gradients at x*;
    runs go there.
    """
    hyper, problem, alike = asked(name)
    found = contraction(name, hyper, mu=MU, zeta2_star=None, **problem)
    assert found.contracts and abs(found.upper / alike.upper - 1) <= AGREE
    given = {
        "compressor": "topk(k=9)" if problem["compressor"] else None,
        "topology": "ring" if problem["mixing"] else None,
    }
    given = {k: v for k, v in given.items() if v} | {"steps": 25, "every": 1, "engine": "numpy"}
    if name == "gradient_tracking":
        assert confirm(certify_contraction(name, hyper, mu=MU, zeta2_star=None, **problem)).startswith("V <= ")
    quadratic = get_problem("quadratic", n=4, d=10, L=1.0, mu=MU, common=False, zeta2_star=1.0)
    (values,) = simulate(name, quadratic, hyper, measures=[on_quadratics(found.lyapunov)], **given).values.values()
    assert np.all(values[:, 1:] <= found.upper * values[:, :-1] * (1 + AGREE) + ROUNDING * values[:, :1])


@pytest.mark.slow
def test_the_same_function_where_the_minimisers_are_apart():
    problem = {"mu": MU, "compressor": {"delta": 0.5}, "zeta2_star": None}
    found = contraction("ef21", {"gamma": 0.25}, **problem)
    again = worst_case(
        "ef21", {"gamma": 0.25}, steps=1, start="reachable", initial=found.lyapunov, measure=found.lyapunov, **problem
    )
    assert again.rigorous and abs(again.upper / found.upper - 1) <= AGREE


@pytest.mark.slow
@pytest.mark.parametrize("gamma", [0.05, 0.5])
@pytest.mark.parametrize("name", ["extra", "nids", "gradient_tracking"])
def test_corrected_gossip_contracts_as_gradient_descent(name, gamma):
    """As docs/findings/exact_tables.md says."""
    found = contraction(name, {"gamma": gamma}, mu=MU, mixing=0.5, zeta2_star=None)
    assert found.rigorous and found.lower <= (1 - gamma * MU) ** 2 <= found.upper <= (1 - gamma * MU) ** 2 * (1 + AGREE)
    assert "one mixing matrix" in found.why


@pytest.mark.slow
def test_only_deviations_are_left():
    """mu = L, gamma = 1/L: the mean is at x* after one round, and the correction of NIDS moves by (I+W)/2,
    of eigenvalues up to 3/4.
    """
    found = contraction("nids", {"gamma": 1.0}, mu=1.0, mixing=0.5, zeta2_star=None)
    assert found.ok and found.lower <= 0.75**2 <= found.upper * (1 + ROUNDING) and found.upper <= 0.75**2 * (1 + AGREE)


KINDS = [{"n": 3, "mu": 0.1, "delta": 0.5}, {"n": 2, "mu": 0.2, "delta": 0.8}]


@pytest.mark.slow
@pytest.mark.parametrize(("name", "zeta2_star"), [("gd", 0), ("ef_sgd", 0), ("ef21", None)])
def test_both_ends_of_unlike_workers(name, zeta2_star):
    """gd sees the average of the functions, with the average mu; no V does better than the lower end."""
    found = contraction(name, {"gamma": 0.5}, groups=KINDS, zeta2_star=zeta2_star)
    assert found.rigorous and found.upper - found.lower <= AGREE * found.upper
    if name == "gd":
        assert found.lower <= (1 - 0.5 * 0.14) ** 2 <= found.upper * (1 + ROUNDING)
