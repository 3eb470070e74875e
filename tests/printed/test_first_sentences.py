"""The short answer of ``check`` opens with its numbers, and its remarks are true."""

from dataclasses import replace

import pytest

import verify_rates as vr
from verify_rates.checks._base.verdicts import Verdict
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
