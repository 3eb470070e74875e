"""EF21 with unequal workers: the numbers of docs/findings/exact_tables.md."""

import math
from pathlib import Path

import numpy as np
import pytest

from verify_rates.errors import UsageError
from verify_rates.theory._closed_forms.ef21_cubic import ef21_cubic
from verify_rates.theory._lyapunov.contraction import contraction

RTOL = 1e-6  # of the lower end
UNEQUAL = [((1.0, 0.1), (1.0, 0.5), 0.25), ((1.0, 0.2), (4.0, 0.2), 0.04), ((1.0, 0.1), (2.0, 0.5), 0.25)]


def rho(L, mu, eps):
    s, q = math.sqrt(eps), (L - mu) / (L + mu)
    return (((1 - s) * q + math.sqrt((1 - s) ** 2 * q**2 + 4 * s)) / 2) ** 2


def step(L, mu, eps):
    return 2 / (L + mu) * (1 - math.sqrt(eps)) / (1 + math.sqrt(eps))


def of(*kinds, n=1):
    return [{"n": n, "L": L, "mu": mu} for L, mu in kinds]


@pytest.mark.slow
@pytest.mark.parametrize(("a", "b", "eps"), UNEQUAL)
def test_the_text_says_these_numbers(a, b, eps):
    text = (Path(__file__).parents[3] / "docs" / "findings" / "exact_tables.md").read_text()
    L, mu = (a[0] + b[0]) / 2, (a[1] + b[1]) / 2
    groups = [group | {"delta": 1 - eps} for group in of(a, b)]
    found = contraction("ef21", {"gamma": step(L, mu, eps)}, groups=groups, zeta2_star=None)
    numbers = found.upper, rho(L, mu, eps)
    assert found.lower > rho(L, mu, eps) * (1 + 5e-4)
    row = f"| ({a[0]:g}, {a[1]:g}), ({b[0]:g}, {b[1]:g}) | {1 - eps:g} | {numbers[0]:.6f} | {numbers[1]:.6f} |"
    assert row in text, row


# --- compressors that differ ------------------------------------------------------------------------------------------

KINK = {(0.75, 0.96): 0.7989409, (0.75, 0.5): 0.4077107}  # the best step of the cubic at L = 1, mu = 0.1


def proved(gamma, deltas, mu=0.1):
    return contraction("ef21", {"gamma": gamma}, groups=[{"n": 1, "L": 1, "mu": mu, "delta": d} for d in deltas]).upper


@pytest.mark.exhaustive
@pytest.mark.parametrize("deltas", KINK)
def test_the_cubic_of_two_unlike_compressors_is_proved_away_from_the_best_step(deltas):
    best = KINK[deltas]
    values = {f: ef21_cubic(f * best, 1.0, 0.1, deltas) for f in (0.5, 0.95, 0.999, 1.0, 1.001, 1.05)}
    assert values[1.0] < min(values[0.999], values[1.001])
    for f in (0.5, 0.95, 1.05):
        assert 0 <= proved(f * best, deltas) / values[f] - 1 <= RTOL
    assert 1e-4 < proved(best, deltas) / values[1.0] - 1 < 3e-3  # there other instances are worse


@pytest.mark.parametrize("mu", [0.1, 0.4])
@pytest.mark.parametrize("deltas", [(0.75, 0.96), (0.5, 0.9), (1.0, 0.5)])
def test_the_cubic_is_reached_by_runs_of_the_method_in_one_dimension(deltas, mu):
    """Both workers' compressors overshoot or fall short by sqrt(1-delta):
    the eigenvalues of one step written in plain numbers.
    """
    gamma, reached = 0.4, []
    for lam, sign in ((mu, 1.0), (1.0, 1.0), (mu, -1.0), (1.0, -1.0)):
        M = []
        for x, *e in np.eye(3):
            new = x - gamma * (lam * x - sum(e) / 2)
            M.append([new, *(-sign * math.sqrt(1 - d) * (lam * (new - x) + c) for d, c in zip(deltas, e, strict=True))])
        reached.append(np.abs(np.linalg.eigvals(np.array(M))).max() ** 2)
    assert abs(max(reached) / ef21_cubic(gamma, 1.0, mu, deltas) - 1) < 1e-12


def test_equal_compressors_give_the_known_rate_and_bad_input_one_sentence():
    assert abs(ef21_cubic(step(1.0, 0.1, 0.25), 1.0, 0.1, (0.75, 0.75)) / rho(1.0, 0.1, 0.25) - 1) < 1e-12
    for bad in (
        (0.0, 1.0, 0.1, (0.5, 0.5)),
        (0.1, 1.0, 2.0, (0.5, 0.5)),
        (0.1, 1.0, 0.1, (0.5, 1.5)),
        (0.1, 1.0, 0.1, (math.nan, 0.5)),
    ):
        with pytest.raises(UsageError, match="ef21_cubic takes"):
            ef21_cubic(*bad)
