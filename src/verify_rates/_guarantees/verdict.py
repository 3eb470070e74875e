"""Which runs were made, and whether their mean stays under a bound on their expectation.

A mean may cross a sharp bound by chance.  By Markov's inequality, it exceeds c times the bound at one of K steps with a
probability of at most K/c, however heavy the tails are.  So random runs contradict a bound only by a huge factor, while
a run without draws does so by any excess beyond rounding.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import NamedTuple

import numpy as np

from verify_rates.solvers._engine.history import History

HINT = "; the problem's option"  # opens the part of a fact that is advice
LEVEL = 1e-6  # the probability with which random runs may contradict a true bound


class Verdict(NamedTuple):
    sentence: str
    is_under: bool = False
    is_contradicted: bool = False


def name_runs(*settings: np.ndarray) -> str:
    """Say what is held against the bound.  Each setting has values (seeds, K), which are equal without draws."""
    seeds = max((len(runs) for runs in settings if (runs != runs[:1]).any()), default=1)
    return f"the mean of {seeds} runs" if seeds > 1 else "the run"


def describe_task(histories: Sequence[History]) -> str:
    """Name what these runs share, defaults included."""
    first, *others = (history.settings for history in histories)
    values = [
        f"{name} = {value:.4g}"
        for name, value in first["hyper"].items()
        if not isinstance(value, list) and all(other["hyper"][name] == value for other in others)
    ]
    values += [first[part] for part in ("compressor", "topology") if all(one[part] == first[part] for one in others)]
    method = ", ".join(filter(None, [first["method"], *values]))
    facts = first.get("problem_facts", {})
    about = [
        f"{name}: {facts[name].partition(HINT)[0]}" for name in ("data", "regulariser", "gradients") if name in facts
    ]
    problem = "; ".join([f"{first['problem']} with n = {first['n']} and d = {first['d']}", *about])
    of_mean = " The error is that of the workers' mean model." if first["topology"] else ""
    return f"Method: {method}.{of_mean}\nProblem: {problem}."


def judge(steps: np.ndarray, runs: np.ndarray, bound: np.ndarray, rounding: np.ndarray, *, is_random: bool) -> Verdict:
    """Compare the runs (seeds, K) with the bound (K,).  ``rounding`` (K,) is the error of a value near the bound."""
    is_tested = np.isfinite(bound)
    if not is_tested[steps > 0].any():
        return Verdict("The proved bound cannot be checked, since it is below the rounding errors of a run.")
    subject = name_runs(runs).capitalize()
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
