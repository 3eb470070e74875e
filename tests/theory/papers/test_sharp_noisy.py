"""Our theorems on delayed error feedback and on noise: their scripts, their claims and their page agree."""

import re
from pathlib import Path

import pytest
from scipy.optimize import brentq

import verify_rates as vr
from verify_rates.checks._by_runs.runs import define
from verify_rates.proofs_check.scripts import of_noisy_rates
from verify_rates.theory._notation.numbers import number
from verify_rates.theory._tightness.unrolled_delay import UNROLLED_FEEDBACK
from verify_rates.theory.claims import claims
from verify_rates.theory.papers import sharp

PAGE = (Path(__file__).parents[3] / "docs" / "findings" / "results.md").read_text(encoding="utf-8")
DELTAS = (0.1, 0.25, 0.5, 0.75, 0.9)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("name", "proved", "start"),
    [
        ("proved.ef.noise", of_noisy_rates.ERROR_FEEDBACK_BOUND, 1.5),
        ("proved.local.noise", of_noisy_rates.LOCAL_FLOOR, 0),
    ],
)
def test_the_script_proves_the_bound_of_the_claim(name, proved, start):
    claim = claims()[name]
    for point in claim.grid:
        values = define(claim, {**point, "V0": start, "F0": start})
        letters = values | {"zeta2": values["zeta2_sup"]}
        value = proved.subs({symbol: letters[symbol.name] for symbol in proved.free_symbols})
        assert float(value) == pytest.approx(number(claim.bound, values), rel=1e-12)


@pytest.mark.slow
@pytest.mark.parametrize(("tau", "row", "ends"), [(1, "delay 1", (1, 1.41)), (2, "delay 2, at most", (0.01, 0.38))])
def test_the_page_has_the_step_limits(tau, row, ends):
    roots = [brentq(lambda u, delta=delta: sharp._turning(tau, u)["delta"] - delta, *ends) for delta in DELTAS]
    shown = re.search(rf"\| {row} \| (.*) \|", PAGE)[1].split(" | ")
    assert shown == [f"{sharp._turning(tau, u)['q']:.4f}" for u in roots]


@pytest.mark.slow
@pytest.mark.parametrize("tau", [1, 2])
def test_only_the_limit_circles(tau):
    assert sharp.circles(tau, 0.5).lower == 0
    assert sharp.circles(tau, 0.5, c=0.999).lower > 0
    assert sharp.circles(tau, 0.5, c=1.001).lower > 0


def test_the_unrolled_method_takes_the_steps_of_delay_2():
    problem, run = vr.get_problem("quadratic", n=3, d=4), {"steps": 12, "compressor": "topk(k=1)", "engine": "numpy"}
    run |= {"every": 1, "keep_states": True}
    unrolled = vr.simulate(UNROLLED_FEEDBACK, problem, {"gamma": 0.1}, **run)
    queued = vr.simulate("dd_ef_sgd", problem, {"gamma": 0.1, "tau": 2}, **run)
    assert unrolled.states["x"] == pytest.approx(queued.states["x"], rel=1e-12)


@pytest.mark.slow
@pytest.mark.parametrize(("share", "contracts"), [(0.999, True), (1.001, False)])
def test_delay_2_contracts_up_to_its_limit_under_strong_compression(share, contracts):
    found = sharp._contracts_with_delay_2(u=0.035, c=share, mu=0.01)
    assert (found.upper < found.bound) == contracts
