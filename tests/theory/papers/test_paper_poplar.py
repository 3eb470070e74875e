"""Poplar: the checks notice rules that are not optimal and broken formulas; the calculators refuse bad input."""

from fractions import Fraction

import pytest

from verify_rates.errors import UsageError
from verify_rates.theory.papers import poplar


def test_a_sweep_over_too_few_budgets_is_noticed(monkeypatch):
    honest = poplar.sweep
    monkeypatch.setattr(poplar, "sweep", lambda curves, gbs, c=0: honest([curve[:1] for curve in curves], gbs, c))
    assert poplar.sweep_is_optimal(1, 3, 3).lower > 0


def test_more_steps_for_a_slower_collective_are_noticed(monkeypatch):
    monkeypatch.setattr(poplar, "sweep", lambda curves, gbs, c=0: poplar.MicroBatches(1, int(c), ()))
    assert poplar.steps_fall(1, 1, 1).lower > 0


def test_other_shares_are_noticed(monkeypatch):
    monkeypatch.setattr(
        poplar, "proportional", lambda v, gbs: poplar.MicroBatches(gbs / sum(v) * 2, 1, tuple(gbs / len(v) for _ in v))
    )
    assert poplar.proportional_is_optimal(2, 2, 4).lower > 0
    honest = poplar.printed_level
    monkeypatch.setattr(poplar, "printed_level", lambda v, a, gbs: honest(v, a, gbs) + 1)
    assert poplar.affine_is_optimal(2, 2, 4).lower > 0


def test_other_bytes_are_noticed(monkeypatch):
    monkeypatch.setitem(poplar.MEMORY, 2, "4*a + 12*a/n")
    assert poplar.memory(2, 4).lower > 0 and poplar.memory(1, 4).lower == 0
    honest = poplar.carry
    monkeypatch.setattr(poplar, "carry", lambda net, name, *more: honest(net, "ring", *more))
    assert poplar.volumes(3, 4).lower > poplar.volumes(3, 4).bound


def test_the_printed_affine_rule_gives_a_negative_share():
    assert "-1" in poplar.printed_affine((1, 1), (0, 3), 1).message


def test_gain_tends_to_one_as_speeds_equalise():
    gains = [poplar.gain([Fraction(1), 1 + Fraction(1, k)]) for k in (1, 10, 100)]
    assert gains == sorted(gains, reverse=True) and gains[-1] < 1.01


@pytest.mark.parametrize(
    ("call", "words"),
    [
        (lambda: poplar.sweep([], 3), "every GPU needs a curve"),
        (lambda: poplar.sweep([[1, float("inf")]], 3), "a time must be positive and finite"),
        (lambda: poplar.sweep([[1]], 0), "gbs must be an integer"),
        (lambda: poplar.equal_finish([1], [1, 2], 3), "same length"),
        (lambda: poplar.proportional([0], 3), "a speed must be positive"),
        (lambda: poplar.memory_bytes(10, 4, 2), "ZeRO stage"),
    ],
)
def test_bad_input_is_one_sentence(call, words):
    with pytest.raises(UsageError, match=words):
        call()


@pytest.mark.parametrize("stage", range(4))
def test_arrays_refute_an_error_that_both_memory_formulas_share(monkeypatch, stage):
    assert poplar.memory(stage, 7).lower == 0
    honest = poplar.memory_bytes
    monkeypatch.setitem(poplar.MEMORY, stage, poplar.MEMORY[stage] + " + a/n")
    monkeypatch.setattr(poplar, "memory_bytes", lambda a, stage, n: honest(a, stage, n) + a / n)
    assert poplar.memory(stage, 7).lower == 1
