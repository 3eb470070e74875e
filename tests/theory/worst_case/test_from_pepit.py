"""Our intervals for PEPit's 96 examples, against PEPit's values and the published rates."""

import itertools
import re
import subprocess
import sys
from fractions import Fraction
from pathlib import Path

import numpy as np
import pytest
from from_pepit import EXAMPLES, STORED

ROOT = Path(__file__).resolve().parents[3]
ACCURACY = 1e-6
PEPIT_ERROR = 1e-5  # relative: PEPit returns its solver's number without a check
ROUNDED = 1e-12  # a published rate and irrational step sizes are doubles
REPLAYED = 1e-7  # relative: a replay computes in doubles

# The inequalities of these classes are only necessary, and no known instance reaches the value.
RELAXATIONS = {
    "unconstrained/cyclic_coordinate_descent",
    "monotone/optimistic_gradient",
    "monotone/past_extragradient",
    *(f"nonconvex/gradient_descent_quadratic_lojasiewicz_{name}" for name in ("naive", "intermediate", "expensive")),
}
# PEPit's value lies on this side of our interval; docs/findings/pepit.md gives the reasons.
PEPIT_IS_OFF = {
    "unconstrained/gradient_descent_lc": "above",
    "fixed_point/inconsistent_halpern_iteration": "below",
    "composite/improved_interior_algorithm": "below",
}
OTHER_METHOD = "unconstrained/inexact_accelerated_gradient"  # the quoted rate is for exact gradients


def test_all_examples_are_there():
    assert EXAMPLES.keys() == STORED.keys() and len(EXAMPLES) == 96


@pytest.mark.slow
@pytest.mark.parametrize("name", sorted(EXAMPLES))
def test_example(name):
    found, pepit, published = EXAMPLES[name].solve(accuracy=ACCURACY), STORED[name]["pepit"], STORED[name]["published"]
    low, high = found.relaxation or (found.lower, found.upper)
    assert found.rigorous and found.exact == (name not in RELAXATIONS)
    assert 0 <= high - low <= ACCURACY * abs(high) + ROUNDED
    assert found.instance.replay(EXAMPLES[name].method) == pytest.approx(found.lower, rel=REPLAYED, abs=ROUNDED)
    room = PEPIT_ERROR * abs(pepit) + ROUNDED
    assert ("above" if pepit > high + room else "below" if pepit < low - room else None) == PEPIT_IS_OFF.get(name)
    if published is not None:
        assert (low <= published + ROUNDED) == (name != OTHER_METHOD)
        if abs(published - pepit) <= room or PEPIT_IS_OFF.get(name) == "above":  # the rate is tight
            assert published <= high + ROUNDED


@pytest.mark.slow
def test_a_halpern_run_in_fractions_exceeds_the_value_of_pepit():
    name, fractions = "fixed_point/inconsistent_halpern_iteration", np.vectorize(Fraction)
    *run, star, last = EXAMPLES[name].solve(accuracy=1e-3).instance.points
    (y, v), x, pairs = fractions([star["x"][0], star["g"][0]]), fractions(run[0]["x"][0]), []
    for t, residual in enumerate(fractions([p["g"][0] for p in (*run, last)])):
        assert (residual - v) @ v >= 0
        pairs.append((x, x - residual))
        x = (pairs[0][0] + (t + 1) * (x - residual)) / (t + 2)
    assert all(
        sum((Ta - Tb) ** 2) <= sum((a - b) ** 2) for (a, Ta), (b, Tb) in itertools.combinations([*pairs, (y, y - v)], 2)
    )
    assert len(run) == 25 and sum((residual - v) ** 2) / sum((pairs[0][0] - y) ** 2) > 1.03 * STORED[name]["pepit"]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("name", "steps"), [("fixed_point/inconsistent_halpern_iteration", 10), ("composite/frank_wolfe", 3)]
)
def test_other_numbers_of_steps_at_the_default_accuracy(name, steps):
    found = EXAMPLES[name].solve(steps=steps)
    assert found.exact and found.gap <= 1e-8 * found.upper


@pytest.mark.slow
def test_the_code_of_the_page_runs():
    code = "\n".join(
        re.findall(r"```python\n(.*?)```", (ROOT / "docs" / "reference" / "from_pepit.md").read_text(), re.DOTALL)
    )
    printed = subprocess.run([sys.executable, "-c", code], capture_output=True, text=True, check=True).stdout
    assert printed.split() == re.findall(r"print\(.*  # (\S+)", code)


@pytest.mark.exhaustive
def test_the_benchmark_runs_our_side_alone():
    command = [sys.executable, ROOT / "benchmarks" / "pepit_examples.py", "--ours", "saga"]
    assert "2 of 2 intervals are verified" in subprocess.run(command, capture_output=True, text=True, check=True).stdout
