"""Put the constants that a run has met into the prover, one after the other.

Each change keeps the earlier ones, and gets its own search for the learning rate.  Its factor is the gain in rounds, so
the factors depend on their order.
"""

import math
from collections.abc import Iterator, Mapping
from typing import NamedTuple, cast

from verify_rates._job.experiment.explained_times import Cause, roughly
from verify_rates._job.experiment.times import name_error
from verify_rates._job.guarantees.explanation.met_constants import MetConstants
from verify_rates._job.guarantees.explanation.question import ProverQuestion, Search
from verify_rates._support.progress import doing
from verify_rates.solvers._engine.history import Setup
from verify_rates.solvers.compressors.common import RandK
from verify_rates.theory._lyapunov.proof.rate_program import Take

MAX_MU_SHARE = 0.9  # of the curvature along the steps
VISIBLE = 1.1  # a smaller factor hardly moves the rounds, and counts with the next row
WORTH_A_ROW = 1.3  # smaller factors at the end count as not explained
SEARCH, COMPRESSOR, LOSSLESS = "search", "compressor", "price of compression"


class Change(NamedTuple):
    """New parts of the question.  Its search begins at about ``gain`` times the latest learning rate."""

    name: str
    text: str
    parts: Mapping[str, object]
    gain: float = 1.0


def change_target(proved: ProverQuestion, error: float, share: float) -> Change:
    """Runs to an accuracy stop at another training error than the bound's target."""
    reached = f"{roughly(100 * share * error / proved.target)} % of the initial {name_error(proved.measure)}"
    return Change("target", f"the runs stop at {reached}, not {roughly(100 * share)} %", {"target": error})


def list_changes(proved: ProverQuestion, met: MetConstants, setup: Setup) -> Iterator[Change]:
    """Yield them in their order.  The loss of rand-k is exact already."""
    declared = cast(Mapping[str, float], proved.arguments)
    compressor = cast(Mapping[str, float], proved.arguments.get("compressor", {}))
    # Only a user's problem can declare too much of it.  It comes first, or the other rows would take its factor.
    if (zeta2_star := declared.get("zeta2_star") or 0) > VISIBLE * met.zeta2_star:
        text = f"at x* the workers' gradients vary by {roughly(met.zeta2_star)}, not {roughly(zeta2_star)}"
        yield Change("heterogeneity", text, {"zeta2_star": met.zeta2_star})
    if (delta := compressor.get("delta", 1)) < 1 and met.delta > 0 and type(setup.compressor) is not RandK:
        text = f"messages keep {roughly(100 * met.delta)} % of the squared norm, not {roughly(100 * delta)} %"
        yield Change(COMPRESSOR, text, {"compressor": {"delta": met.delta}}, gain=met.delta / delta)
    if sigma2 := declared.get("sigma2"):
        growth = dict.fromkeys(declared.keys() & {"expected_smoothness", "noise_growth"})
        promise = "; in the bound it grows" if growth else f", not {roughly(sigma2)}"
        yield Change(
            "noise", f"the noise's variance is {roughly(met.sigma2)}{promise}", {"sigma2": met.sigma2} | growth
        )
    if zeta2 := declared.get("zeta2_sup"):
        text = f"the workers' gradients vary by {roughly(met.zeta2)}, not {roughly(zeta2)}"
        yield Change("heterogeneity", text, {"zeta2_sup": met.zeta2})
    yield from _change_curvatures(declared, met)
    if declared["functions"] != "smooth" and 0 < met.travelled < (D := declared["initial_value"]):
        text = f"the run travels a squared distance of {roughly(met.travelled)}, not {roughly(D)}"
        yield Change("distance", text, {"initial_value": met.travelled})
    if delta < 1 or compressor.get("omega"):
        method = setup.method if "omega" in compressor else proved.method  # its proof has put k/d into the step
        lossless = {"compressor": {"delta": 1.0}, "method": method}
        yield Change(LOSSLESS, "the proof's price for what the messages still lose", lossless, gain=4)


def _change_curvatures(declared: Mapping[str, float], met: MetConstants) -> Iterator[Change]:
    L = declared["L"]
    if declared["mu"] / MAX_MU_SHARE < met.L < L:
        text = f"the curvature along the steps is {roughly(met.L)}, not L = {roughly(L)}"
        yield Change("smoothness", text, {"L": met.L}, gain=L / met.L)
        L = met.L
    if not (mu := min(met.mu, MAX_MU_SHARE * L)) > declared["mu"]:
        return
    if declared["mu"]:
        text = f"the curvature towards x* is {roughly(mu)}, not mu = {roughly(declared['mu'])}"
        yield Change("convexity", text, {"mu": mu})
        return
    # The inequality of Polyak and Lojasiewicz stands in for strong convexity.
    parts = {"pl": mu, "take": Take.LAST} if declared["functions"] == "smooth" else {"mu": mu, "take": Take.MEAN}
    yield Change("linear rate", "the error falls geometrically, and the bound like 1/k", parts)


def estimate_causes(
    question: ProverQuestion, changes: list[Change], proved_rounds: float, tuned_rounds: float
) -> tuple[list[Cause], list[str]]:
    """Return the causes that are worth a row, and the names of the changes for which the prover has found nothing."""
    causes, failed, shown_rounds = [], [], proved_rounds
    for change in [Change(SEARCH, "this estimate's own search at the bound's constants", {}), *changes]:
        doing(f"estimating the factor of the {change.name}")
        start = question.with_parts(change.parts).scaled("gamma", 2 ** math.floor(math.log2(change.gain)))
        found = Search(start, raises_eta=change.name in (COMPRESSOR, LOSSLESS))
        if math.isinf(found.rounds):
            failed.append(change.name)
        elif change.name != LOSSLESS or found.rounds >= tuned_rounds:  # else compression costs the runs something too
            question, rounds = found.best, math.ceil(found.rounds)
            if not 1 / VISIBLE < shown_rounds / rounds < VISIBLE:
                causes.append(Cause(change.name, change.text, shown_rounds / rounds, rounds, question.hyper["gamma"]))
                shown_rounds = rounds
    while causes and 1 / WORTH_A_ROW < causes[-1].factor < WORTH_A_ROW:
        causes.pop()
    return causes, failed
