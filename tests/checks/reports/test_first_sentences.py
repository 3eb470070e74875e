"""The short answer of ``check`` opens with its numbers, and its remarks are true."""

import math
from dataclasses import replace
from unittest.mock import patch

import pytest

import verify_rates as vr
from verify_rates.checks._attacks.quantifiers.check import _Game, check_quantified
from verify_rates.checks._base.verdicts import Check, Verdict
from verify_rates.checks.reports._coverage import essentials
from verify_rates.checks.reports._notes import on_open_step_sizes
from verify_rates.checks.reports.result import Result


def on_descent(**parts):
    return vr.Claim("first.gd", "A bound.", method="gd", measure="function_gap", source="derived", **parts)


def test_a_step_size_that_exists_is_not_said_to_be_checked_for_all_values():
    for_all = on_descent(bound="L*R2/N")
    for claim, remarks in ((for_all, 1), (replace(for_all, exists={"gamma": ""}), 0)):
        assert len(list(on_open_step_sizes([Result(claim, Verdict.CONSISTENT, [], "")]))) == remarks


@pytest.mark.slow
def test_a_negative_bound_is_refuted_with_both_sides_and_no_log():
    report = vr.check([on_descent(bound="-L*R2/N", when=("gamma <= 1/L",))], jobs=1)
    headline = str(report).splitlines()[0]
    assert headline.startswith("REFUTED")
    assert "the left side is" in headline
    assert "where the bound is -" in headline
    assert "measured/bound" not in str(report)


@pytest.mark.slow
def test_an_undecided_choice_shows_its_last_run_and_the_cause():
    claim = on_descent(bound="C*L*R2/N**2", exists={"gamma": ""})
    run = Check("long run", {}, 2.0, 7.0, math.inf, witness={"kind": "plane", "point": {"N": 50}})
    cause = Check("constant", {}, None, math.inf, math.inf, message="no C works: N grows; a long log")
    with patch.object(_Game, "_constants_of_run", return_value={}):  # so no other choice is shown to fail at them
        checks = check_quantified(claim, 0, lambda chosen: [run, cause])
    (sentence,) = essentials(Result(claim, Verdict.INCONCLUSIVE, checks, checks[-1].message))
    assert sentence.startswith("The last failed attempt, with gamma = ")
    assert sentence.endswith(
        "the left side is 7 and the bound is 2 (N = 50), and for this attempt no C works: N grows."
    )
