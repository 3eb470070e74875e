"""Whether the mean of some runs stays under a bound on their expectation.

A mean may cross a sharp bound by chance.  By Markov's inequality, it exceeds c times the bound at one of K steps with a
probability of at most K/c, however heavy the tails are.  So random runs contradict a bound only by a huge factor, while
a run without draws does so by any excess beyond rounding.
"""

from __future__ import annotations

from typing import NamedTuple

import numpy as np

LEVEL = 1e-6  # the probability with which random runs may contradict a true bound


class Verdict(NamedTuple):
    sentence: str
    is_under: bool = False
    is_contradicted: bool = False


def judge(steps: np.ndarray, runs: np.ndarray, bound: np.ndarray, rounding: np.ndarray, *, is_random: bool) -> Verdict:
    """Compare the runs (seeds, K) with the bound (K,).  ``rounding`` (K,) is the error of a value near the bound."""
    is_tested = np.isfinite(bound)
    if not is_tested[steps > 0].any():
        return Verdict("The proved bound cannot be checked, since it is below the rounding errors of a run.")
    subject = f"The mean of {len(runs)} runs" if len(runs) > 1 else "The run"
    mean = np.where(np.isnan(runs), np.inf, runs).mean(axis=0)  # a diverged run has no value
    ratios = mean[is_tested] / np.maximum(bound + rounding, np.finfo(float).tiny)[is_tested]
    worst = ratios.max()
    if worst <= 1:
        caveat = ", but in these steps that stays above the initial error" if bound.min() > mean[0] else ""
        return Verdict(f"{subject} stays under the proved bound{caveat}.", is_under=True)

    excess = f"{100 * (worst - 1):.2g} % above" if worst < 1.5 else f"{worst:.3g} times"
    found = f"{subject} is {excess} the proved bound at step {steps[is_tested][ratios.argmax()]}."
    if is_random and worst < len(ratios) / LEVEL:
        return Verdict(f"{found} The bound is on the expectation, so this may be chance; try more seeds.")
    return Verdict(f"{found} So a declared constant or the proof is wrong.", is_contradicted=True)
