"""The same answer whatever the rounding and the units, and no end shown that is not true."""

import json
import math
import random
from dataclasses import replace
from fractions import Fraction
from typing import NamedTuple

import numpy as np
import pytest
from questions import Hyper, State, drawn, reference, resolvent_steps
from shipped import shipped

import verify_rates as vr
from verify_rates._browse.applicability import _small
from verify_rates.checks._base.verdicts import Verdict
from verify_rates.theory._sdp.precise import high_precision
from verify_rates.theory._symbolic.assembly import Assembler
from verify_rates.theory._symbolic.assumptions.classes import class_names, get_class
from verify_rates.theory._worst_case import solution
from verify_rates.theory._worst_case.instances.instance import Instance
from verify_rates.theory.claims import claims

WIDTH = 1e-8  # promised of [lower, upper]
REFERENCE = 1e-13  # error of a reference value
REPLAYED = 1e-6


def assert_around(found, truth):
    room = REFERENCE * abs(truth)
    assert found.rigorous and found.lower - room <= truth <= found.upper + room, str(found)
    assert found.gap <= WIDTH * abs(truth) or "not sufficient" in found.why, str(found)


@pytest.mark.thinned(76)
@pytest.mark.exhaustive(in_ci=["13", "18", "22"])
@pytest.mark.parametrize(
    "seed", [*range(24), *(pytest.param(seed, marks=pytest.mark.exhaustive) for seed in range(24, 240))]
)
def test_random_questions_have_their_value_between_the_ends(seed):
    method, hyper, problem, unit = drawn(seed)
    found = vr.worst_case(method, hyper, **problem)
    assert_around(found, reference(seed) * float(unit))


@pytest.mark.exhaustive
@pytest.mark.parametrize("seed", range(3))
def test_another_order_of_rows_and_unknowns_gives_the_same_verdicts(seed, monkeypatch):
    """Another order rounds differently, as another processor does."""
    from verify_rates.proofs_check._writers import certificates

    made, interpolation, inequalities = Assembler.__init__, Assembler.interpolation, certificates._inequalities

    def order(count):
        return np.random.default_rng(seed).permutation(count)

    def unknowns(self, *given, **options):
        made(self, *given, **options)
        self.kept = [kept[order(len(kept))] for kept in self.kept]
        self.place = [{int(k): i for i, k in enumerate(kept)} for kept in self.kept]

    def rows(self):
        A, names, units = interpolation(self)
        return A[order(len(names))], *([part[i] for i in order(len(names))] for part in (names, units))

    def named(statement):
        items = list(inequalities(statement).items())
        return dict(items[i] for i in order(len(items)))

    before = vr.worst_case("gd", {"gamma": 1}, steps=4, n=1)
    monkeypatch.setattr(Assembler, "__init__", unknowns)
    monkeypatch.setattr(Assembler, "interpolation", rows)
    monkeypatch.setattr(certificates, "_inequalities", named)
    after = vr.worst_case("gd", {"gamma": 1}, steps=4, n=1)
    assert after.multipliers != before.multipliers, "the order has changed no rounding"
    assert_around(after, 1 / 18)
    for name in ("tmm.steps", "tmm.docstring", "ef.10", "ef21.1", "rates.8"):
        assert verdict(replace(claims()[name], runs=(), families=())) is (
            Verdict.REFUTED if name == "tmm.docstring" else Verdict.CERTIFIED
        )


def verdict(claim):
    return vr.check([claim], fresh=True, jobs=1).results[0].verdict


@pytest.mark.exhaustive
@pytest.mark.parametrize("name", ["ef.10", "ef21.1", "rates.47", "rates.51", "rates.52"])
def test_true_theorems_are_settled_outside_their_grids(name):
    claim, rng = claims()[name], random.Random(name)
    settings = [(rng.random(), rng.random()), (1e-4, 1e-3), (0.999, 0.999), (0.9999, 0.27), (0.1, 1.0)]
    grid = tuple({**claim.grid[0], "L": 1.0, "mu": mu, "delta": delta} for mu, delta in settings)
    assert verdict(replace(claim, grid=grid, runs=(), families=())) in (Verdict.CERTIFIED, Verdict.HOLDS)


# --- units ------------------------------------------------------------------------------------------------------------

SCALES = [
    (Fraction(10**6), Fraction(1, 10**6)),
    (Fraction(1, 10**6), Fraction(10**6)),
]  # of curvature, and of the radius


def assert_scaled(found, plain, factor):
    assert (found.status, found.exact, found.rigorous) == (
        plain.status,
        plain.exact,
        plain.rigorous,
    ) and plain.status != "failed"
    assert found.upper == pytest.approx(plain.upper * float(factor), rel=2 * WIDTH, abs=0)


@pytest.mark.slow
@pytest.mark.parametrize("name", class_names())
def test_units_scale_the_answer_of_every_class(name):
    cls = get_class(name)
    method = resolvent_steps if cls.indicator or not cls.smooth or (cls.scales and not cls.takes_L) else "gd"

    def solved(L, R):
        L = L if cls.scales else 1
        given = {"L": R if cls.bounded else L * R if cls.lipschitz else L} if cls.takes_L else {}
        given |= {"mu": L / 10} if cls.takes_mu else {}
        given |= {"measure": "distance", "initial_value": R**2}
        if not cls.minimiser:
            given |= {
                "initial": "function_gap",
                "initial_value": L * R**2,
                "measure": lambda s, w, h: vr.gap(w, s.x) / L,
            }
        return vr.worst_case(method, {"gamma": Fraction(1, 2) / L}, steps=2, n=1, functions=name, **given)

    plain = solved(Fraction(1), 1)
    for L, R in SCALES:
        assert_scaled(found := solved(L, R), plain, R**2)
        assert found.instance is None or found.instance.replay(method) == pytest.approx(
            found.instance.value, rel=REPLAYED, abs=0
        )


@pytest.mark.slow
@pytest.mark.parametrize("name", shipped())
def test_units_scale_the_answer_of_every_method(name):
    sample, problem = _small(shipped()[name])

    def solved(L, R, steps):
        hyper = {k: Fraction(str(v)) / L if k == "gamma" else v for k, v in sample.items()}
        hyper |= {"penalty": L / 100} if name in ("fedprox_sgd", "feddyn_sgd") else {}  # it is a curvature
        return vr.worst_case(name, hyper, steps=steps, **problem | {"L": L, "mu": L / 10, "initial_value": R**2})

    for steps in (1,) if problem["mixing"] and problem["compressor"] else (2, 1):
        try:
            plain = solved(Fraction(1), 1, steps)
        except vr.Unsupported:
            with pytest.raises(vr.Unsupported):
                solved(*SCALES[0], steps)
            continue
        for L, R in SCALES:
            assert_scaled(solved(L, R, steps), plain, L * R**2)
        break


@pytest.mark.parametrize("gamma", [1e-5, 1e4, 1e6])
def test_proximal_point(gamma):
    assert_around(vr.worst_case(resolvent_steps, {"gamma": gamma}, steps=4, n=1, functions="convex"), 1 / (16 * gamma))


@pytest.mark.slow
def test_tiny_and_huge_values():
    assert_around(vr.worst_case("gd", {"gamma": 1}, steps=8, n=1, mu=0.9, measure="distance"), 1e-16)
    assert_around(vr.worst_case("gd", {"gamma": 1}, steps=1, n=1, mu=1e-9, initial="grad_norm"), (1 - 1e-9) ** 2 / 2e-9)


def test_a_residual_has_the_unit_of_positions():
    """The resolvent of ``x - A x`` with a 0.2-contractive A contracts by ``1/(1 + 0.8 gamma)``."""
    found = vr.worst_case(
        resolvent_steps, {"gamma": 0.1}, steps=1, n=1, functions="nonexpansive_residual", mu=0.8, measure="distance"
    )
    assert_around(found, 1 / 1.08**2)


def test_numbers_mean_what_was_typed():
    made = vr.certify("gd", {"gamma": 0.2 / 3}, steps=1, L=3.0, mu=0.1, n=1)
    assert (made["about"]["hyper"]["gamma"], made["workers"][0]["mu"]) == ("1/15", "1/10")


def test_a_step_may_use_numpy_on_its_hyper_parameters():
    @vr.method(state=State, hyper=Hyper)
    def rooted(s, w, h, t):
        return State(s.x - np.minimum(np.sqrt(2 * h.gamma), 3.0) * vr.mean(w, vr.grad(w, s.x)))

    assert_around(vr.worst_case(rooted, {"gamma": 0.5}, steps=2, n=1), 0.1)


# --- infinite worst cases ---------------------------------------------------------------------------------------------


@pytest.mark.exhaustive(in_ci=["gd-hyper3-problem3"])
@pytest.mark.parametrize(
    ("name", "hyper", "problem"),
    [
        ("local_sgd", {"gamma": 0.25, "H": 4}, {"steps": 8, "zeta2_star": None}),
        ("gd", {"gamma": 1}, {"steps": 2, "n": 1, "initial": "grad_norm"}),
        ("gd", {"gamma": 1}, {"steps": 2, "n": 1, "functions": "convex"}),
        ("gd", {"gamma": 1}, {"steps": 2, "n": 1, "functions": "smooth", "initial": "grad_norm"}),
        ("cold", {"gamma": 1, "eta": 0.5}, {"steps": 4, "delta": 0.5, "mixing": 0.5}),
    ],
)
def test_an_infinite_worst_case_has_instances_that_grow(name, hyper, problem):
    found = vr.worst_case(name, hyper, **problem)
    assert not found.ok and found.upper == math.inf and "no finite worst case" in str(found)
    small, middle, large = (Instance.from_dict(made).replay() for made in json.loads(found.to_json())["growing"])
    assert 0 < 25 * small < 5 * middle < large


@pytest.mark.slow
def test_an_infinite_worst_case_refutes_a_bound():
    stated = {
        "method": "local_sgd",
        "measure": "function_gap",
        "grid": vr.product(L=1, gamma=0.25, H=2, N=2),
        "source": "derived",
    }
    assert (
        verdict(vr.Claim("trust.1", "Drift is bounded.", bound="L*V0", setting=vr.Setting(per_worker=True), **stated))
        is Verdict.REFUTED
    )


@pytest.mark.slow
def test_instances_that_do_not_grow_show_nothing():
    given = {"functions": "smooth", "initial": "function_gap", "measure": "grad_norm", "delta": 0.5}
    found = vr.worst_case("cgd", {"gamma": 0.1}, steps=1, **given)
    assert not found.growing and "the worst case itself is not known" in found.message


@pytest.mark.slow
def test_ends_that_are_not_verified_are_not_shown(monkeypatch):
    monkeypatch.setattr(solution, "MAX_PRECISE_UNKNOWNS", 0)
    found = vr.worst_case("gd", {"gamma": 1}, steps=2, n=1, initial="grad_norm")
    assert (found.lower, found.upper, found.ok) == (-math.inf, math.inf, False)


def test_the_solver_reads_its_data_again_before_it_accepts_an_end(monkeypatch):
    """Steps with errors of 1e-15 in every entry, on a value of 1e-8: the ends are those of the exact data."""
    move, rng = high_precision._View._move, np.random.default_rng(0)

    def noisy(self, p, d):
        self.M = self.M + 1e-15 * np.abs(self.M) * rng.standard_normal(self.M.shape)
        move(self, p, d)

    monkeypatch.setattr(high_precision._View, "_move", noisy)
    assert_around(vr.worst_case("gd", {"gamma": 1}, steps=4, n=1, mu=0.9, measure="distance"), 1e-8)


# --- conditions without an interior -----------------------------------------------------------------------------------


@pytest.mark.slow
@pytest.mark.parametrize("solver", ["CLARABEL", "cvxpy:SCS"])
def test_a_start_at_the_minimiser(solver):
    """Two local steps move the mean by ``gamma^2 (L - mu)/2 zeta``."""
    given = {
        "steps": 2,
        "mu": 0.1,
        "zeta2_star": 1,
        "initial": [("distance", "==", 0)],
        "measure": "distance",
        "solver": solver,
    }
    found = vr.worst_case("local_sgd", {"gamma": 0.5, "H": 2}, **given)
    assert_around(found, 0.01265625)
    assert Instance.from_dict(json.loads(found.instance.to_json())).replay() == pytest.approx(0.01265625, rel=REPLAYED)


def test_an_equality_keeps_its_constant():
    def nearness(s, w, h):
        return -vr.sqnorm(w, s.x - vr.optimum(w))

    for condition in (("distance", "==", 1), (lambda s, w, h: nearness(s, w, h) + 1, "==", 0)):
        assert_around(vr.worst_case("gd", {"gamma": 0.5}, steps=1, n=1, measure=nearness, initial=[condition]), -0.25)


@vr.method(state=State, hyper=Hyper)
def conditional_gradient(s, w, h, t):
    """Frank-Wolfe."""
    if t == 0:
        vr.grad(w, s.x, of="h")  # the first point is in the set
    return State((1 - h.gamma) * s.x + h.gamma * vr.lmo(w, vr.mean(w, vr.grad(w, s.x)), "h"))


@pytest.mark.slow
@pytest.mark.parametrize("steps", [1, 2, 3, 4])
def test_frank_wolfe(steps):
    functions = {"f": "smooth_strongly_convex", "h": ("bounded_indicator", 1)}
    found = vr.worst_case(
        conditional_gradient, {"gamma": lambda t: 2 / (t + 2)}, steps=steps, n=1, functions=functions, initial="none"
    )
    assert found.rigorous and 0 <= found.gap <= WIDTH * found.upper and found.upper <= 2 / (steps + 2), str(found)


class Anchored(NamedTuple):
    x: vr.Shared
    y: vr.Shared


@vr.method(state=Anchored, hyper=Hyper, start=("x", "y"))
def fast_extragradient(s, w, h, t):
    """Lee and Kim 2021."""
    pulled = s.x + (s.y - s.x) / (t + 1)
    half = pulled - t * h.gamma / (t + 1) * vr.mean(w, vr.grad(w, s.x))
    return Anchored(pulled - h.gamma * vr.mean(w, vr.grad(w, half)), s.y)


@pytest.mark.slow
@pytest.mark.parametrize("steps", [2, 3])
def test_a_class_with_necessary_conditions_has_a_lower_end(steps):
    found = vr.worst_case(
        fast_extragradient, {"gamma": 1}, steps=steps, n=1, functions="lipschitz_monotone", measure="grad_norm"
    )
    assert found.upper / 2 < found.lower <= found.upper <= 4 / steps**2 * (1 + WIDTH), str(found)
    assert found.instance.replay(fast_extragradient) == pytest.approx(found.lower, rel=REPLAYED)


@pytest.mark.slow
def test_several_starting_conditions():
    """A small gap at the start bounds the gap after a step, whatever the distance."""
    stated = {
        "method": "gd",
        "measure": "function_gap",
        "grid": vr.product(L=1, gamma=1, N=1, F0=0.01),
        "setting": vr.Setting(n=1),
    }
    assert (
        verdict(vr.Claim("trust.2", "True.", bound="Min(F0, L*R2/6)", source="derived", **stated)) is Verdict.CERTIFIED
    )
    assert (
        verdict(vr.Claim("trust.3", "False.", bound="Min(F0/2, L*R2/6)", source="derived", **stated)) is Verdict.REFUTED
    )


def test_edges_of_gossip_and_of_proximal_steps():
    alone = vr.worst_case("gossip_sgd", {"gamma": 1}, steps=2, n=1, mixing=(0.5, 0.5))
    assert alone.instance.replay() == pytest.approx(0.1, rel=REPLAYED)

    class Own(NamedTuple):
        x: vr.PerWorker

    @vr.method(state=Own, hyper=Hyper)
    def only_mixing(s, w, h, t):
        return Own(vr.gossip(w, s.x))

    @vr.method(state=Own, hyper=Hyper)
    def own_prox(s, w, h, t):
        return Own(vr.prox(w, s.x, h.gamma))

    given = {
        "measure": "consensus_error",
        "initial": "consensus_error",
        "start": "free",
        "zeta2_star": None,
        "mixing": 0.5,
    }
    assert vr.worst_case(only_mixing, {"gamma": 1}, steps=1, **given).instance.replay(only_mixing) == pytest.approx(
        0.25, rel=REPLAYED
    )
    assert_around(found := vr.worst_case(own_prox, {"gamma": 1}, steps=1, mu=0.8, measure="distance"), 1 / 1.8**2)
    assert found.instance.replay(own_prox) == pytest.approx(found.lower, rel=REPLAYED)


@pytest.mark.slow
def test_scaffnew_where_all_curvatures_are_equal():
    claim = claims()["scaffnew.1"]
    grid = ({**claim.grid[0], "L": 1, "mu": 1, "c": 1, "p": 0.2},)
    assert verdict(replace(claim, grid=grid, runs=(), families=())) is Verdict.HOLDS


def test_an_instance_of_a_smaller_class_refutes():
    stated = {
        "method": "gd",
        "measure": "distance",
        "grid": vr.product(L=1, gamma=1, N=1),
        "setting": vr.Setting("lipschitz_monotone", 1),
    }
    assert (
        verdict(vr.Claim("trust.4", "A rotation breaks this.", bound="1.9*V0", source="derived", **stated))
        is Verdict.REFUTED
    )


def test_a_free_start_without_an_objective():
    given = {"objective": (), "start": "free", "initial": "grad_norm", "measure": "grad_norm"}
    assert_around(vr.worst_case("gd", {"gamma": 1}, steps=1, n=1, mu=0.5, **given), 0.25)


# --- contractions -----------------------------------------------------------------------------------------------------


@pytest.mark.slow
@pytest.mark.parametrize(
    ("name", "hyper", "problem", "truth", "width"),
    [
        ("nids", {"gamma": 1.1565}, {"mu": 0.6, "mixing": 0.5}, 0.6124704217, 1e-5),
        ("nids", {"gamma": 1.00637}, {"mu": 0.02, "mixing": 0.95}, (1 - 1.00637 * 0.02) ** 2, 1e-5),
        ("gd", {"gamma": 1}, {"mu": 1e-5}, (1 - 1e-5) ** 2, 1e-8),
    ],
)
def test_both_ends_of_a_contraction_meet(name, hyper, problem, truth, width):
    found = vr.contraction(name, hyper, **problem)
    assert found.rigorous and truth - width <= found.lower <= found.upper <= truth + width, str(found)
