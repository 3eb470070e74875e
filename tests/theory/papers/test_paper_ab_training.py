"""AB-Training: checks that notice a broken formula."""

from fractions import Fraction

import numpy as np
import pytest
import sympy as sp

from verify_rates.errors import UsageError
from verify_rates.theory.papers import ab_training as calculator


def test_an_unknown_mode_is_refused():
    with pytest.raises(UsageError, match="did you mean 'with_stale'"):
        calculator.synchronised("with_stal", [1], [1], 1)


@pytest.mark.parametrize(
    ("name", "value", "call"),
    [
        ("STALE_SHARE", sp.Rational(1, 2), lambda: calculator.identity("with_stale", 4)),
        ("LEARNED", sp.Rational(1, 2), lambda: calculator.identity("only_learned", 4)),
        ("TRAFFIC", "p + (1-p)*rho", lambda: calculator.traffic(64, 64, 1, 10, 2)),
        ("REPORTED", Fraction(1, 2), lambda: calculator.implied_rank("0.2", "0.12")),
        ("synchronised", lambda mode, As, Bs, half: As[0] * Bs[-1], lambda: calculator.identity("full", 2)),
        ("cut", lambda s, cutoff: 1, lambda: calculator.truncation(0, 0.05)),
        ("balanced_factors", lambda W: (W, np.eye(W.shape[1])), lambda: calculator.preconditioned(0, 3, 3)),
    ],
)
def test_broken_formulas_are_refuted(monkeypatch, name, value, call):
    assert call().lower <= call().bound
    monkeypatch.setattr(calculator, name, value)
    assert call().lower > call().bound
