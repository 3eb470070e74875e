"""Free vectors, stated conditions, queues, blocks, linear maps, shared functions and the refined classes."""

from dataclasses import replace
from fractions import Fraction
from typing import NamedTuple

import numpy as np
import pytest
import sympy as sp
from from_pepit import EXAMPLES
from from_pepit.registry import SMOOTH, X, away, bregman

import verify_rates as vr
from verify_rates.solvers.method import Method
from verify_rates.theory._symbolic.assumptions.inputs import setting_of
from verify_rates.theory._symbolic.interpreters import conditions
from verify_rates.theory._symbolic.interpreters.points import Point
from verify_rates.theory._symbolic.interpreters.world import PepWorld
from verify_rates.theory._symbolic.vectors.algebra import Form, Vec
from verify_rates.theory._worst_case import symbols

WIDTH = 1e-7  # relative: ten times the default accuracy
HALF = {"gamma": 0.5}
ON_SET = {"f": SMOOTH, "C": "bounded_indicator"}


class Hyper(NamedTuple):
    gamma: float = 0.5
    tau: int = 2


def method_of(step, state=X):
    return Method("trial", step, state, Hyper, tuple(name for name in state._fields if name in "xy"))


def solved(step, state=X, **question):
    """The worst case, after its instance was written, read and replayed."""
    method = method_of(step, state)
    found = vr.worst_case(method, {}, **{"steps": 1, "n": 1, "measure": "distance"} | question)
    read = replace(
        found.instance.from_dict(found.instance.to_dict()),
        measure=found.instance.measure,
        initial=found.instance.initial,
    )
    assert read.replay(method) == pytest.approx(found.lower, rel=WIDTH)
    return found


def assert_value(found, value):
    assert found.exact and (found.lower, found.upper) == pytest.approx((value, value), rel=WIDTH)


def descent(s, w, h, t):
    return X(s.x - h.gamma * vr.grad(w, s.x, "f"))


# --- free vectors and conditions --------------------------------------------------------------------------------------


def inexact(s, w, h, t, share=0.25):
    g = vr.grad(w, s.x)
    d = vr.free(w, g)
    vr.require(w, share * vr.sqnorm(w, g), ">=", vr.sqnorm(w, d - g))
    return X(s.x - h.gamma * vr.mean(w, d))


@pytest.mark.slow
@pytest.mark.parametrize(
    "workers", [{"n": 1}, {"n": "any", "zeta2_star": 1}, {"n": 2, "apart": True, "zeta2_star": 1}], ids=str
)
def test_a_free_vector_with_a_relative_error_is_a_compressor(workers):
    question = {"steps": 2, "mu": 0.1, "measure": "distance"} | workers
    assert_value(solved(inexact, **question), vr.worst_case("cgd", HALF, delta=0.75, **question).upper)


@pytest.mark.parametrize("L", [1e-6, 1, 1e6])
def test_a_replay_sees_a_violated_condition_in_any_unit(L):
    found = vr.worst_case(method_of(inexact), {"gamma": 0.5 / L}, steps=1, n=1, L=L, mu=L / 10, measure="distance")
    assert found.instance.replay(method_of(inexact)) == pytest.approx(found.lower, rel=WIDTH)
    with pytest.raises(vr.UsageError, match="violates a condition"):
        found.instance.replay(method_of(lambda *given: inexact(*given, share=0.24)))


def test_an_epsilon_subgradient_is_the_slope_of_a_near_tangent():
    def tangent(w, x, of):
        return vr.grad(w, touch := vr.free(w, x), of), bregman(w, x, touch, of)

    def step(s, w, h, t, word=vr.epsilon_subgradient):
        g, eps = word(w, x := vr.free(w, s.x), "f")
        vr.require(w, vr.sqnorm(w, x + g - s.x) + 2 * eps, "<=", vr.sqnorm(w, g) / 4)
        return X(x)

    question = {"steps": 2, "functions": "convex", "measure": "function_gap"}
    assert_value(found := solved(step, **question), solved(lambda *given: step(*given, tangent), **question).upper)
    too_good = {"f": [[x, g, f, eps - 0.01] for x, g, f, eps in found.instance.minorants["f"]]}
    with pytest.raises(vr.UsageError, match="interpolation inequality"):
        replace(found.instance, minorants=too_good).replay(method_of(step))


def test_an_equation_of_vectors_gives_the_proximal_step():
    def step(s, w, h, t):
        x = vr.free(w, s.x)
        vr.require(w, x + h.gamma * vr.grad(w, x, "f"), "==", s.x)
        return X(x)

    found = solved(step, steps=3, functions="convex", measure="function_gap")
    assert_value(found, 1 / 6)
    assert found.size["gram"] == [4, 0]


@pytest.mark.parametrize("initial", [("distance", "==", 1), (lambda s, w, h: away(w, s.x) - 1, "==", 0)])
def test_an_equality_keeps_its_constant(initial):
    assert_value(solved(descent, initial=[initial], measure=lambda s, w, h: -away(w, s.x)), -0.25)


@pytest.mark.parametrize("measure", ["distance", lambda s, w, h: 0 * away(w, s.x) + 1])
def test_conditions_that_contradict_each_other_give_no_value(measure):
    def step(s, w, h, t):
        vr.require(w, away(w, s.x), ">=", 2)
        return descent(s, w, h, t)

    assert not vr.worst_case(method_of(step), {}, steps=1, n=1, measure=measure).ok


@pytest.mark.parametrize(
    "workers", [{"delta": 0.75}, {"n": "any", "groups": [{"n": 1, "delta": 0.75}] * 2}], ids=["one", "groups"]
)
def test_a_compressor_does_not_foresee_a_coin(workers):
    def step(s, w, h, t):
        v = vr.spread(w, s.x - vr.optimum(w))
        error = vr.mean(w, vr.compress(w, v) - v)
        return X(s.x + error if vr.chance(w, 0.5) else s.x - error)

    assert_value(solved(step, **workers), 1 + 1 / 4)


MISTAKES = {
    "where the relation is": lambda w, x: vr.require(w, vr.sqnorm(w, x), "<", 1),
    "compare them with require": lambda w, x: vr.sqnorm(w, x) <= 1,
    "only add and scale": lambda w, x: x / vr.gap(w, x),
    "can only be equal": lambda w, x: vr.require(w, x, "<=", 0),
    "needs a vector": lambda w, x: vr.free(w, 1),
    "needs a set": lambda w, x: vr.require_in(w, x, "f"),
    "needs a linear class": lambda w, x: vr.adjoint(w, x, "f"),
    "unknown function": lambda w, x: vr.apply(w, x, "M"),
    "must agree": lambda w, x: vr.part(w, vr.part(w, x, 0, 2), 0, 3),
    "at most 16 blocks": lambda w, x: vr.part(w, x, 0, 10**9),
    "foresee": lambda w, x: (vr.free(w, x), vr.chance(w, 0.5)),
    "cannot index a vector": lambda w, x: x[0],
}


@pytest.mark.slow
@pytest.mark.parametrize("sentence", MISTAKES)
def test_a_mistake_gets_a_sentence(sentence):
    with pytest.raises((vr.UsageError, vr.Unsupported), match=sentence):
        solved(lambda s, w, h, t: (MISTAKES[sentence](w, s.x), s)[1])


def test_a_schedule_must_cover_every_step():
    for analysis in (vr.worst_case, vr.potential):
        with pytest.raises(vr.UsageError, match="has 2 values"):
            analysis("gd", {"gamma": [1, 1]}, steps=3)
        with pytest.raises(vr.UsageError, match="at least 0"):
            analysis("gd", {"gamma": lambda t: 1 - t}, steps=3)


READINGS = {
    "run": lambda m: vr.simulate(m, "quadratic", HALF, steps=2),
    "contraction": lambda m: vr.contraction(m, HALF, mu=0.1, n=1),
    "chain": lambda m: vr.potential(m, HALF, steps=2, n=1),
    "quadratic": lambda m: vr.quadratic(m, HALF),
    "time": lambda m: vr.timeline(m, HALF, compute=1, latency=1, bandwidth=1, size=1),
    "noise": lambda m: vr.worst_case(m, HALF, steps=1, n=2, sigma2=1),
}


@pytest.mark.parametrize("reading", READINGS)
def test_other_readings_refuse_a_free_vector(reading):
    with pytest.raises(vr.Unsupported, match=r"'(free|require)'"):
        READINGS[reading](method_of(inexact))


# --- sets -------------------------------------------------------------------------------------------------------------


def test_a_gap_outside_a_set_is_refused():
    def halfway(s, w, h, t):
        return X((s.x + vr.lmo(w, vr.grad(w, s.x, "f"), "C")) / 2)

    for step in (descent, halfway):
        with pytest.raises(vr.Unsupported, match="may lie outside the set C"):
            solved(step, functions=ON_SET, measure="function_gap")
    assert_value(solved(halfway, functions=ON_SET, measure="function_gap", initial="function_gap"), 1 / 2 + 1 / 8)


def test_a_member_of_a_set_gets_a_normal_vector_when_a_step_asks():
    def step(s, w, h, t):
        vr.require_in(w, s.x, "C")
        vr.require(w, vr.sqnorm(w, normal := vr.grad(w, s.x, "C")), "<=", 1)
        return X(s.x + normal)

    assert_value(solved(step, functions={"C": "indicator"}), 4)


# --- queues -----------------------------------------------------------------------------------------------------------


class Queued(NamedTuple):
    x: vr.Shared
    q: vr.SharedQueue


class Spelt(NamedTuple):
    a: vr.Shared
    b: vr.Shared
    x: vr.Shared


def by_index(s, w, h, t):
    g = vr.mean(w, vr.grad(w, s.x))
    q, _ = vr.delay(w, s.q, g)
    return Queued(s.x - h.gamma * (g + s.q[-1] / 2 - s.q[0] / 4), q)


def by_fields(s, w, h, t):
    g = vr.mean(w, vr.grad(w, s.x))
    return Spelt(s.b, g, s.x - h.gamma * (g + s.b / 2 - s.a / 4))


@pytest.mark.parametrize(
    "read",
    [
        lambda m: vr.worst_case(m, HALF, steps=4).upper,
        lambda m: vr.simulate(m, "quadratic", {"gamma": 0.01}, steps=6, engine="numpy").values["function_gap"],
        pytest.param(
            lambda m: vr.simulate(m, "quadratic", {"gamma": 0.01}, steps=6, engine="numba").values["function_gap"],
            marks=pytest.mark.slow,
        ),
        lambda m: vr.timeline(m, HALF, compute=1, latency=1, bandwidth=1, size=1).seconds_per_step,
    ],
)
def test_a_step_reads_the_items_of_a_queue(read):
    assert read(method_of(by_index, Queued)) == pytest.approx(read(method_of(by_fields, Spelt)), rel=WIDTH)


def test_an_index_beyond_the_queue_is_refused():
    method = method_of(lambda s, w, h, t: Queued(s.x - s.q[t % 3], s.q), Queued)
    with pytest.raises(vr.UsageError, match="no item 2"):
        vr.worst_case(method, {}, steps=4)
    with pytest.raises(vr.UsageError, match=r"no item 2|index 2"):
        vr.simulate(method, "quadratic", {}, steps=4)


# --- blocks and linear maps -------------------------------------------------------------------------------------------


@pytest.mark.parametrize("functions", [SMOOTH, "quadratic"])
def test_all_blocks_together_are_the_vector(functions):
    def step(s, w, h, t):
        return X(s.x - h.gamma * sum(vr.part(w, vr.grad(w, s.x, "f"), k, 3) for k in range(3)))

    assert_value(solved(step, steps=2, mu=0.1, functions=functions), 0.95**4)


def test_block_smooth_functions_are_a_relaxation():
    found = EXAMPLES["unconstrained/cyclic_coordinate_descent"].solve(steps=3, accuracy=1e-6)
    assert not found.exact and found.lower < found.relaxation[0] and found.instance.statement["functions"] == SMOOTH
    with pytest.raises(vr.UsageError, match="no instance"):
        replace(found.instance, statement=found.statement).replay(
            EXAMPLES["unconstrained/cyclic_coordinate_descent"].method
        )


def least_squares(s, w, h, t):
    return X(s.x - h.gamma * vr.adjoint(w, vr.apply(w, s.x - vr.optimum(w), "M"), "M"))


def residual(s, w, h):
    return vr.sqnorm(w, vr.apply(w, s.x - vr.optimum(w), "M"))


@pytest.mark.slow
@pytest.mark.parametrize("kind", ["linear_operator", "symmetric_operator", "skew_operator", "quadratic"])
@pytest.mark.parametrize("before", [{}, {"f": SMOOTH}], ids=["first", "second"])
def test_least_squares_with_any_matrix(kind, before):
    found = solved(least_squares, functions=before | {"M": kind}, measure=residual)
    assert_value(found, 8 / 27)  # the largest s (1 - s/2)^2
    doubled = replace(found.instance, picked=[[[2 * c for c in mean], dev] for mean, dev in found.instance.picked])
    with pytest.raises(vr.UsageError, match="not a linear map"):
        doubled.replay(method_of(least_squares))


@pytest.mark.parametrize(("functions", "mu"), [("quadratic", 0.2), (SMOOTH, 1)])
def test_the_proximal_step_of_a_quadratic(functions, mu):
    assert_value(solved(lambda s, w, h, t: X(vr.prox(w, s.x, 1)), steps=2, functions=functions, mu=mu), (1 + mu) ** -4)


# --- shared functions at the workers' own points ----------------------------------------------------------------------


class Local(NamedTuple):
    x: vr.PerWorker


def spreading(s, w, h):
    return vr.sqnorm(w, s.x - vr.spread(w, vr.optimum(w)))


def test_only_a_shared_function_brings_workers_together():
    def disagreement(name, n):
        question = {
            "functions": {"f": SMOOTH, name: ("strongly_convex", 1, 1)},
            "objective": [name],
            "n": n,
            "start": "free",
        }
        question |= {"initial": [("consensus_error", 1), (spreading, 4)], "measure": "consensus_error"}
        return solved(lambda s, w, h, t: Local(vr.prox(w, s.x, 1, name)), Local, **question)

    for n in (2, 12, "any"):
        assert_value(disagreement("h", n), 1 / 4)
    assert disagreement("h_i", 2).lower > 1 / 2


@pytest.mark.parametrize("n", [2, 3])
def test_alike_workers_equal_workers_that_are_spelt_out(n):
    def nonlinearity(w, points, mean):
        return vr.sqnorm(w, mean([vr.prox(w, x, 1, "h") for x in points]) - vr.prox(w, mean(points), 1, "h"))

    def average(vectors):
        return sum(vectors) / n

    question = {"functions": {"f": SMOOTH, "h": (SMOOTH, 2, 1.5)}, "objective": (), "start": "free"}
    alike = solved(
        lambda s, w, h, t: s,
        Local,
        n=n,
        initial="consensus_error",
        measure=lambda s, w, h: nonlinearity(w, s, lambda v: vr.mean(w, v[0])),
        **question,
    )
    spelt = solved(
        lambda s, w, h, t: s,
        NamedTuple("All", [(name, vr.Shared) for name in "xyz"[:n]]),
        initial=lambda s, w, h: average([vr.sqnorm(w, x - average(s)) for x in s]),
        measure=lambda s, w, h: nonlinearity(w, s, average),
        **question,
    )
    assert_value(alike, spelt.upper)


@pytest.mark.slow
@pytest.mark.parametrize(
    "name",
    [
        "composite/douglas_rachford_splitting_contraction",
        "composite/accelerated_douglas_rachford_splitting",
        "stochastic/saga",
        "nonconvex/no_lips_2",
    ],
)
def test_dropping_idle_vectors_keeps_the_value(name, monkeypatch):
    small = EXAMPLES[name].solve()
    monkeypatch.setattr(symbols, "idle_vectors", lambda world, aim: world.idle)
    whole = EXAMPLES[name].solve()
    assert sum(small.size["gram"]) < sum(whole.size["gram"])
    assert_value(small, whole.upper)


@pytest.mark.slow
def test_a_tilt_that_the_measure_sees_is_kept():
    found = EXAMPLES["composite/proximal_gradient"].solve(steps=1, measure=lambda s, w, h: vr.gap(w, s.x, "f"))
    assert found.status in ("unbounded", "uncontrolled")


# --- refined classes --------------------------------------------------------------------------------------------------


def world_through(functions, L, mu, points):
    """A world with given points (x, g, f), whose basis is that of their coordinates."""
    world = PepWorld(setting_of(functions, L, mu, n=1), centred=False, whole=True, mean_units=[1.0])
    for x, g, f in points:
        x, g = (Vec({k: Fraction(c) for k, c in enumerate(v) if c}, shared=False) for v in (x, g))
        world.own.store(Point(x, g, Form(f), g, Form(f)))
    return world


def number(form):
    return form.const + sum(c * sum(a * a for a in v.mean.values()) for c, v in form.squares)


def worst_triple(L, mu, pairs):
    world = world_through("lipschitz_monotone_refined", L, mu, [(x, g, 0) for x, g in pairs])
    conditions.state_conditions(world, world.own)
    return max(number(form) for _, form in world.constraints)


def test_three_points_without_an_operator_are_excluded():
    """Every pair of these points is Lipschitz and monotone (Ryu, Taylor, Bergeling, Giselsson 2020, Section 3)."""
    assert worst_triple(1, 0, [((0, 0), (0, 0)), ((2, 0), (0, 0)), ((1, 0), (0, 1))]) > 0


@pytest.mark.slow
def test_real_operators_meet_the_inequalities_of_three_points():
    assert worst_triple(1, 0, [((x,), (max(x, 0),)) for x in (1, 0, -8)]) <= 0
    for points in np.random.default_rng(0).integers(-9, 10, (10, 3, 2)).tolist():
        for operator in (lambda a, b: (3 * a - 4 * b, 4 * a + 3 * b), lambda a, b: (4 * a + abs(a), 4 * b - abs(b))):
            assert worst_triple(5, 3, [(x, operator(*x)) for x in points]) <= 0


@pytest.mark.slow
def test_the_lojasiewicz_cubic_follows_from_a_third_point():
    def smooth(p, q):
        return (
            q[2] - p[2] + (p[1] + q[1]) * (p[0] - q[0]) / 2 + (p[1] - q[1]) ** 2 / (4 * L) - L * (p[0] - q[0]) ** 2 / 4
        )

    L, mu, z, g, s = sp.Integer(3), sp.Rational(3, 5), *sp.symbols("z g s")
    a, ratios = 2 * s * mu / (2 * L + mu), set()
    for p, q in np.random.default_rng(0).integers(-99, 99, (4, 2, 3)).tolist():
        total = (1 - a) * smooth(p, (z, g, 0)) + smooth((z, g, 0), q) - a * g**2 / (2 * mu)
        saddle = total.subs(sp.solve([total.diff(z), total.diff(g)], [z, g]))
        world = world_through(
            "smooth_lojasiewicz_refined", L, mu, [((x,), (slope,), f) for x, slope, f in ((0, 0, 0), p, q)]
        )
        cubic = conditions._lojasiewicz_cubics(world, world.own)[1]
        ratios.add(sp.cancel(sum(number(c) * s**k for k, c in enumerate(cubic)) / saddle))
    (ratio,) = ratios
    assert ratio.subs(s, 0) < 0 and not sp.Poly(ratio).count_roots(0, 1) and total.diff(g, 2).subs(s, 1) == 0


@pytest.mark.slow
@pytest.mark.parametrize(
    ("ending", "bound", "verdict"),
    [("", 0.6, "refuted"), ("", 0.7, "inconclusive"), ("_refined", 0.66, "inconclusive"), ("_refined", 0.7, "holds")],
)
def test_a_relaxation_refutes_only_with_a_real_instance(ending, bound, verdict):
    """An instance reaches 0.64.  The plain inequalities allow 0.727, and the refined ones allow 0.683."""
    setting = vr.Setting(functions=f"smooth_lojasiewicz{ending}", per_worker=True)
    told = {
        "method": "gd",
        "measure": "function_gap",
        "initial": "function_gap",
        "setting": setting,
        "source": "derived",
    }
    claim = vr.Claim(
        "mine.1", "One step.", bound=f"{bound}*V0", grid=vr.product(L=1, mu=0.2, gamma=1, N=1, n=1), **told
    )
    (result,) = vr.check([claim]).results
    assert result.verdict.value == verdict
