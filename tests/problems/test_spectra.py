"""Every way to bound second moments is held against exact arithmetic.  Lowered limits let tiny data take them all."""

import tracemalloc
from fractions import Fraction

import numpy as np
import pytest
from scipy import sparse

import verify_rates as vr
from verify_rates.problems import _spectra
from verify_rates.problems._digest import fingerprint_of
from verify_rates.problems._spectra import gram, gram_norm, largest_eigenvalue, spectra
from verify_rates.problems.families import glm

RTOL_ROUNDING = 1e-11  # a few times (rows + order) order u
exact = np.vectorize(Fraction, otypes=[object])


@pytest.fixture
def as_if_large(monkeypatch):
    limits = {"LARGE": 1, "BLOCK_ENTRIES": 1, "BLOCK_ROWS": 3, "FEW_COLUMNS": 1, "LANCZOS_ABOVE": 1}
    for name, value in limits.items():
        monkeypatch.setattr(_spectra, name, value)


def hard_data(kind, m, d):
    rng = np.random.default_rng(m * d)
    A = rng.standard_normal((m, d))
    U, _, V = np.linalg.svd(A, full_matrices=False)
    return {
        "plain": A,
        "one repeated eigenvalue": U @ V,
        "a cluster": U * (1 + 1e-13 * np.arange(len(V))) @ V,
        "rank one": np.outer(A[:, 0], A[0]),
        "uneven columns": A * np.logspace(-9, 9, d),
        "uneven rows": A * np.logspace(-9, 9, m)[:, None],
        "errors of one sign": np.full((m, d), 0.1),
        "huge": 1e99 * A,
        "tiny": 1e-120 * A,
    }[kind]


KINDS = ["plain", "one repeated eigenvalue", "a cluster", "rank one", "uneven columns", "uneven rows"]
KINDS += ["errors of one sign", "huge", "tiny"]


def exact_moments(A, weights):
    return exact(A).T @ (np.array(weights, object)[:, None] * exact(A))


def is_positive_definite(M):
    M = M.copy()
    for k in range(len(M)):
        if M[k, k] <= 0:
            return False
        M[k + 1 :] -= np.outer(M[k + 1 :, k] / M[k, k], M[k])
    return True


def is_above(bound, M):
    return is_positive_definite(Fraction(bound) * np.eye(len(M), dtype=object) - M)


def is_just_above(bound, M):
    return is_above(bound, M) and not is_above(bound * (1 - RTOL_ROUNDING), M)


@pytest.mark.parametrize("kind", KINDS)
@pytest.mark.parametrize("shape", [(11, 4), (3, 5)])
def test_the_norm_is_a_tight_upper_bound(as_if_large, kind, shape):
    A = hard_data(kind, *shape)
    weights = [Fraction(k, 21) for k in range(len(A))]
    M = exact_moments(A, weights)
    for data in (A, sparse.csr_array(A)):
        for dense_up_to in (1, 100):
            bound = gram_norm(data, np.array(weights, float), dense_up_to)
            assert is_above(bound, M)
            assert not is_above(bound / (1 + RTOL_ROUNDING if dense_up_to > 1 else 1.02), M)


@pytest.mark.parametrize("kind", KINDS)
def test_the_error_of_a_matrix_made_in_blocks_is_covered(as_if_large, kind):
    A = hard_data(kind, 60, 2)
    G, error = gram(A, np.full(60, 1 / 60))
    difference = exact(G) - exact_moments(A, [Fraction(1, 60)] * 60)
    assert is_above(error, difference) and is_above(error, -difference)


@pytest.mark.parametrize("kind", KINDS)
def test_the_workers_matrices_add_up_to_valid_bounds(as_if_large, kind):
    A, sizes, shares = hard_data(kind, 15, 3), [3, 5, 7], [Fraction(1, 7), Fraction(2, 7), Fraction(4, 7)]
    weights = np.repeat([share / size for share, size in zip(shares, sizes, strict=True)], sizes)
    parts = np.split(A, np.cumsum(sizes)[:-1])
    found = spectra(A, weights.astype(float), parts, needs_low=True)
    assert found.moments is not None
    matrices = [exact_moments(part, [Fraction(1, len(part))] * len(part)) for part in parts]
    for (low, high), M in zip([*found.workers, found.whole], [*matrices, exact_moments(A, weights)], strict=True):
        assert is_just_above(high, M)
        assert low == 0 or is_above(-low, -M)
        assert not is_above(-low - RTOL_ROUNDING * high, -M)


@pytest.mark.parametrize("shape", [(6, 8), (8, 6)])
def test_strips_lose_at_most_their_number(as_if_large, monkeypatch, shape):
    monkeypatch.setattr(_spectra, "LARGEST_ORDER", 3)
    A = np.linalg.svd(hard_data("plain", 8, 8))[0][: shape[0], : shape[1]]
    weights = np.linspace(0.9, 1, len(A))
    M = exact_moments(A, exact(weights))
    for data in (A, sparse.csr_array(A)):
        bound = gram_norm(data, weights, dense_up_to=1)
        assert is_above(bound, M) and not is_above(bound / 2, M)


def test_a_wrong_guess_proves_nothing(as_if_large, monkeypatch):
    monkeypatch.setattr(_spectra, "_lanczos", lambda *_: 2.0)
    assert 3 <= largest_eigenvalue(np.diag([1.0, 2.0, 3.0])) <= 3 + RTOL_ROUNDING


@pytest.mark.parametrize("scale", [1e-155, 1e-161, 1e-170])
@pytest.mark.parametrize("dense_up_to", [1, 100])
def test_underflow_leaves_the_bound_valid(scale, dense_up_to):
    A = scale * hard_data("plain", 4, 2)
    assert is_above(gram_norm(A, np.ones(4), dense_up_to), exact_moments(A, [1] * 4))


@pytest.mark.slow
@pytest.mark.parametrize("density", [1.0, 0.05])
def test_L_is_tight_with_thousands_of_columns_of_both_signs(density):
    rng = np.random.default_rng(0)
    X = rng.standard_normal((60, 3001)) * (rng.random((60, 3001)) < density)
    constants = vr.get_problem("logistic", data=(X, np.arange(60) % 2), n=2, lam=1.0, shards="ordered").constants
    whole, *own = (np.linalg.norm(rows, 2) ** 2 / (4 * len(rows)) + 1 for rows in (X, *np.split(X, 2)))
    assert whole <= constants.L <= whole * (1 + 1e-9)
    assert max(own) <= constants.L_max <= max(own) * (1 + 1e-9)


@pytest.mark.slow
@pytest.mark.parametrize("family", ["logistic", "ridge"])
def test_a_worker_with_few_rows_factorises_a_small_matrix(monkeypatch, family):
    orders, prove = [], _spectra._prove_lowest
    monkeypatch.setattr(_spectra, "_prove_lowest", lambda G, *rest: orders.append(len(G)) or prove(G, *rest))
    X = np.random.default_rng(0).standard_normal((100, 210))
    assert vr.get_problem(family, data=(X, np.arange(100) % 2), n=20).constants.L > 0
    assert orders == [5] * 20 + [100]


@pytest.mark.parametrize("family", ["logistic", "ridge", "svm", "sigmoid"])
@pytest.mark.parametrize("columns_a_product", [1, 12], ids=["conjugate gradients", "which give up"])
def test_large_data_get_the_constants_of_small_ones(request, monkeypatch, family, columns_a_product):
    X = np.random.default_rng(0).standard_normal((90, 12))

    def constants():
        return vr.get_problem(family, data=(X, X[:, 0] > X[:, 1]), n=3, lam=0.5, batch=2, weights="1|2|4").constants

    usual = constants()
    request.getfixturevalue("as_if_large")
    monkeypatch.setattr(_spectra, "BLOCK_ROWS", 20)
    monkeypatch.setattr(glm, "_DEAR_HESSIAN", 1)
    monkeypatch.setattr(glm, "_COLUMNS_A_PRODUCT", columns_a_product)
    for found, expected in zip(constants(), usual, strict=True):
        assert found is expected or found == pytest.approx(expected, rel=1e-9)


@pytest.mark.slow
def test_the_constants_and_the_digest_copy_no_dense_data():
    X = np.random.default_rng(0).standard_normal((20_000, 150))
    assert vr.get_problem("logistic", data=(X[:20], X[:20, 0] > 0)).constants.L > 0  # the imports
    problem = vr.get_problem("logistic", data=(X, X[:, 0] > 0), n=2, lam=0.1, batch=4)
    tracemalloc.start()
    try:
        assert problem.constants.L > 0 and fingerprint_of(problem)
        peak = tracemalloc.get_traced_memory()[1]
    finally:
        tracemalloc.stop()
    assert peak < X.nbytes / 3
