"""Long delays: a V with the form of a queue, the search in doubles, and the checker's shortcuts in integers."""

import copy
from fractions import Fraction
from functools import cache
from typing import NamedTuple

import numpy as np
import pytest

import verify_rates as vr
from verify_rates.proofs_check._checker.algebra.definiteness import is_clearly_definite, outer_sum
from verify_rates.proofs_check._writers.certificates import confirm
from verify_rates.proofs_check._writers.rate_certificates import certificate_of
from verify_rates.proofs_check.checker import Refused, seal, semidefinite
from verify_rates.theory._lyapunov.rounds import queues
from verify_rates.theory._sdp.arrows import shortened
from verify_rates.theory._sdp.cones import Cones, smat, triangle
from verify_rates.theory._sdp.precise.high_precision import Program
from verify_rates.theory._sdp.precise.in_doubles import in_doubles
from verify_rates.theory._sdp.status import SolveStatus

PROBLEM = {"mu": 0.01, "delta": 0.05, "sigma2": 1, "n": 16}


class State(NamedTuple):
    x: vr.Shared
    q: vr.SharedQueue


class Hyper(NamedTuple):
    gamma: float
    tau: int = 1


@vr.method(state=State, hyper=Hyper)
def delays_by_a_coin(s, w, h, t):
    q, arrived = vr.delay(w, s.q, vr.mean(w, vr.grad(w, s.x)))
    return State(x=s.x - (2 if vr.chance(w, 0.5) else 1) * h.gamma * arrived, q=q)


@cache
def answer(tau, **more):
    return vr.rate("dd_ef_sgd", {"gamma": 0.01, "tau": tau}, **PROBLEM, **more)


@pytest.mark.slow
def test_a_long_delay_has_a_certificate_that_is_tight():
    certificate = certificate_of(answer(16, factor=0.99982))
    assert answer(16, factor=0.99982).proof.program.round.sums_queues
    assert "for every k >= 16" in confirm(certificate)
    forged = copy.deepcopy(certificate)
    forged["problem"]["delta"] = "49/1000"
    with pytest.raises(Refused, match="semidefinite"):
        confirm(forged | {"sha256": seal(forged)})


@pytest.mark.exhaustive
def test_the_form_of_a_queue_costs_little(monkeypatch):
    summed = vr.rate("dd_ef_sgd", {"gamma": 0.01, "tau": 9}, factor=0.99982, **PROBLEM)
    monkeypatch.setattr(queues, "SUMS_FROM", 10)
    whole = vr.rate("dd_ef_sgd", {"gamma": 0.01, "tau": 9}, factor=0.99982, **PROBLEM)
    assert len(whole.proof.weights[0]) > len(summed.proof.weights[0])
    assert whole.floor_lower <= whole.floor <= summed.floor <= 1.03 * whole.floor


@pytest.mark.exhaustive
def test_the_longest_delay_that_is_read_item_by_item():
    longest = answer(64)
    assert longest.floor_lower <= longest.floor <= 2.12
    assert "for every k >= 64" in confirm(certificate_of(longest))


@pytest.mark.slow
@pytest.mark.parametrize(
    ("method", "hyper", "problem"),
    [
        ("dd_ef_sgd", {"gamma": 1e-3, "tau": 65}, {"functions": "smooth", "delta": 0.5}),
        ("dd_ef_sgd", {"gamma": 1e-5, "tau": 10_000}, {"functions": "smooth", "delta": 0.5}),
        ("local_sgd", {"gamma": 1e-7, "H": 10**6}, {"functions": "smooth"}),
        ("local_sgd", {"gamma": 1e-3, "H": 100}, {"functions": "smooth", "take": "mean_of_steps"}),
        ("co2", {"gamma": 1e-6, "H": 100, "tau": 100}, {"mu": 0.1}),
    ],
)
def test_longer_delays_and_rounds_have_a_certificate(method, hyper, problem):
    found = vr.rate(method, hyper, sigma2=1, n=4, zeta2_sup=1, **problem)
    confirm(certificate_of(found))
    of_plain_sgd = hyper["gamma"] / 8  # on x^2/2, or more on a flatter one
    assert of_plain_sgd <= found.floor <= 20 * hyper["gamma"] + 5 * (hyper["gamma"] * hyper.get("H", 1)) ** 2


def test_a_long_delay_with_coins_is_refused():
    with pytest.raises(vr.Unsupported, match=r"every delay tau does not support shared coins.*at most 64"):
        vr.rate(delays_by_a_coin, {"gamma": 1e-4, "tau": 65}, functions="smooth", sigma2=1, n=4)


# --- the search -------------------------------------------------------------------------------------------------------


def arrow(rng, order):
    """The rows of a matrix over the unknowns (t, 1): t in the corner, and a border and a diagonal that are affine."""
    places = np.linspace(0, 1, order - 1)
    constant = np.diag([0, *(rng.uniform(1, 2) + places * rng.uniform(-0.9, 2))])
    constant[0, 1:] = constant[1:, 0] = rng.normal() + places * rng.normal()
    corner = np.zeros((order, order))
    corner[0, 0] = 1
    return np.column_stack([matrix[triangle(order)] for matrix in (corner, constant)])


def least_corner(rows, order):
    """The least t for which the matrix is semidefinite."""
    corner, constant = smat(rows.T, order)
    return constant[0, 1:] @ np.linalg.solve(constant[1:, 1:], constant[0, 1:]) / corner[0, 0]


@pytest.mark.parametrize("seed", range(5))
def test_a_shortened_arrow_asks_for_no_less(seed):
    rows = arrow(np.random.default_rng(seed), 20)
    short, cones = shortened(rows, Cones(0, [20]))
    assert list(cones.orders) == [3]
    assert least_corner(rows, 20) <= least_corner(short, 3)


def test_an_arrow_that_bends_stays_whole():
    rows = arrow(np.random.default_rng(0), 20)
    i, j = triangle(20)
    rows[i == j, 1] *= 1 + np.arange(20) % 2
    assert list(shortened(rows, Cones(0, [20]))[1].orders) == [20]


def solved_in_doubles(rows, order):
    return in_doubles(Program(np.array([-1.0, 0.0]), rows, np.zeros((0, 2)), [order]), 1e-6)


def test_doubles_find_a_point_strictly_inside_and_near_the_optimum():
    rows = arrow(np.random.default_rng(1), 6)
    (t,) = solved_in_doubles(rows, 6).z
    assert least_corner(rows, 6) < t <= least_corner(rows, 6) * (1 + 1e-5)


def test_doubles_see_a_contradiction_and_pass_over_a_fixed_kernel():
    assert solved_in_doubles(np.array([[1.0, 0], [0, 0], [-1, -1]]), 2).status == SolveStatus.INFEASIBLE
    (t,) = solved_in_doubles(np.array([[1.0, -1]] * 3), 2).z  # (t - 1) times a matrix of ones
    assert 1 < t <= 1 + 1e-5


# --- the checker ------------------------------------------------------------------------------------------------------


def gram(rng, order, rank):
    vectors = [[Fraction(int(c), 21) for c in row] for row in rng.integers(-50, 50, (order, rank))]
    return [[sum(a * b for a, b in zip(u, v, strict=True)) for v in vectors] for u in vectors]


@pytest.mark.slow
@pytest.mark.parametrize("seed", range(5))
def test_rounding_never_calls_an_indefinite_matrix_definite(seed):
    singular = gram(np.random.default_rng(seed), 7, 6)
    for bits in (10, 300, 385, 390, 395, 400, 405, 1000):
        for sign in (-1, 1):
            shift = Fraction(sign, 2**bits)
            matrix = [[c + shift * (i == j) for j, c in enumerate(row)] for i, row in enumerate(singular)]
            assert semidefinite(matrix) == (sign > 0)
            assert not is_clearly_definite(matrix) or sign > 0
            assert is_clearly_definite(matrix) or sign < 0 or bits > 300


def test_rows_of_zeros_do_not_count_but_a_zero_on_the_diagonal_does():
    one, zero = Fraction(1), Fraction(0)
    assert is_clearly_definite([[zero, zero], [zero, one]])
    assert not is_clearly_definite([[zero, one], [one, one]])


def test_a_sum_of_outer_products_is_exact():
    third, half = Fraction(1, 3), Fraction(1, 2)
    pairs = [({0: third, 1: half}, {1: Fraction(2, 7)}), ({0: -half}, {1: third, 2: half})]
    assert outer_sum(pairs) == {(0, 1): Fraction(2, 21) - Fraction(1, 6), (1, 1): Fraction(1, 7), (0, 2): -half * half}
