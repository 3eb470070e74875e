"""Put the constants that a run has met into the prover, one after the other.

Each change keeps the earlier ones, and gets its own search for the learning rate.  Its factor is the gain in rounds, so
the factors depend on their order.
"""

from __future__ import annotations

import math
from collections.abc import Callable, Iterator, Mapping
from dataclasses import replace
from typing import NamedTuple, cast

from verify_rates._experiment.times import name_error
from verify_rates._guarantees.explanation.met_constants import MetConstants
from verify_rates._guarantees.explanation.question import DIGITS, Question, Search
from verify_rates._guarantees.explanation.result import Cause, format_figure
from verify_rates._support.progress import doing
from verify_rates._support.significant_digits import round_to_digits
from verify_rates.solvers._engine.history import Setup
from verify_rates.solvers.compressors.common import RandK
from verify_rates.theory._lyapunov.proof.rate_program import Take

MAX_MU_SHARE = 0.9  # of the curvature along the steps
VISIBLE = 1.1  # a smaller factor hardly moves the rounds, and counts with the next row
WORTH_A_ROW = 1.3  # smaller factors at the end count as not explained
SEARCH, COMPRESSOR, LOSSLESS = "search", "compressor", "price of compression"


class Change(NamedTuple):
    """One constant that is replaced.  The search begins at ``gain`` times the latest learning rate."""

    name: str
    text: str
    apply: Callable[[Question], Question]
    gain: float = 1.0


def _replacing(**constants: object) -> Callable[[Question], Question]:
    return lambda question: question.with_constants(**constants)


def _rounded(value: float) -> float:
    return round_to_digits(value, DIGITS)


def _percent(share: float) -> str:
    return f"{format_figure(100 * share)} %"


def change_target(proved: Question, met: MetConstants, share: float) -> Iterator[Change]:
    """Runs to an accuracy stop at another training error than the bound's target."""
    error = met.errors.get(proved.measure, math.nan)
    if error > 0:
        reached = _percent(share * error / proved.target)
        text = f"the runs stop at {reached} of the initial {name_error(proved.measure)}, not {_percent(share)}"
        yield Change("target", text, lambda question: replace(question, target=_rounded(error)))


def list_changes(proved: Question, met: MetConstants, setup: Setup) -> Iterator[Change]:
    """Yield them in their order.  The heterogeneity at x* is exact already, and so is the loss of rand-k."""
    declared = cast(Mapping[str, float], proved.arguments)
    compressor = cast(Mapping[str, float], proved.arguments.get("compressor", {}))
    delta = compressor.get("delta", 1 / (1 + compressor.get("omega", 0)))
    if delta < 1 and met.lost >= 0 and type(setup.compressor) is not RandK:
        yield _change_compressor(compressor, met.lost)
    if declared.get("sigma2"):
        text = f"the noise's variance is {format_figure(met.sigma2)}, not {format_figure(declared['sigma2'])}"
        if declared.keys() & {"expected_smoothness", "noise_growth"}:
            text = f"the noise's variance is {format_figure(met.sigma2)}; in the bound it grows"
        yield Change(
            "noise", text, _replacing(sigma2=_rounded(met.sigma2), expected_smoothness=None, noise_growth=None)
        )
    if zeta2 := declared.get("zeta2_sup"):
        text = f"the workers' gradients vary by {format_figure(met.zeta2)}, not {format_figure(zeta2)}"
        yield Change("heterogeneity", text, _replacing(zeta2_sup=_rounded(met.zeta2)))
    yield from _change_curvatures(declared, met)
    if declared["functions"] != "smooth" and 0 < met.travelled < (D := declared["initial_value"]):
        text = f"the run travels a squared distance of {format_figure(met.travelled)}, not {format_figure(D)}"
        yield Change("distance", text, _replacing(initial_value=_rounded(met.travelled)))
    if delta < 1:
        # The proof for rand-k has moved the share k/d into the step.
        lossless = {"delta": 1.0} if "delta" in compressor or proved.method is not setup.method else {"omega": 0.0}
        yield Change(
            LOSSLESS,
            "the proof's price for what the messages still lose",
            lambda question: replace(question, method=setup.method).with_constants(compressor=lossless),
            gain=4,
        )


def _change_compressor(declared: Mapping[str, float], lost: float) -> Change:
    if "omega" in declared:
        text = f"the compressor's variance is {format_figure(lost)}, not omega = {format_figure(declared['omega'])}"
        gain = (1 + declared["omega"]) / (1 + lost)
        return Change(COMPRESSOR, text, _replacing(compressor={"omega": _rounded(lost)}), gain)
    text = f"messages keep {_percent(1 - lost)} of the squared norm, not {_percent(declared['delta'])}"
    return Change(
        COMPRESSOR, text, _replacing(compressor={"delta": _rounded(1 - lost)}), (1 - lost) / declared["delta"]
    )


def _change_curvatures(declared: Mapping[str, float], met: MetConstants) -> Iterator[Change]:
    L = declared["L"]
    if declared["mu"] < MAX_MU_SHARE * met.L and met.L < L:
        text = f"the curvature along the steps is {format_figure(met.L)}, not L = {format_figure(L)}"
        yield Change("smoothness", text, _replacing(L=_rounded(met.L)), gain=L / met.L)
        L = met.L
    mu = _rounded(min(met.mu, MAX_MU_SHARE * L))
    if not mu > declared["mu"]:
        return
    text = "the error falls geometrically, and the bound like 1/k"
    if declared["functions"] == "smooth":  # the inequality of Polyak and Lojasiewicz takes the place of convexity
        yield Change("growth", text, lambda question: replace(question, take=Take.LAST).with_constants(pl=mu))
    elif declared["mu"]:
        text = f"the curvature towards x* is {format_figure(mu)}, not mu = {format_figure(declared['mu'])}"
        yield Change("growth", text, _replacing(mu=mu))
    else:
        yield Change("growth", text, lambda question: replace(question, take=Take.MEAN).with_constants(mu=mu))


def estimate_causes(
    question: Question, changes: list[Change], proved_rounds: float, tuned_rounds: float
) -> tuple[list[Cause], list[str]]:
    """Return the causes that are worth a row, and the names of the changes for which the prover has found nothing."""
    causes: list[Cause] = []
    failed, shown_rounds = [], proved_rounds
    for change in [Change(SEARCH, "a learning rate between the round values", lambda same: same), *changes]:
        doing(f"estimating the factor of the {change.name}")
        start = change.apply(question).scaled("gamma", 2 ** math.floor(math.log2(change.gain)))
        found = Search(start, raises_eta=change.name in (COMPRESSOR, LOSSLESS))
        if math.isinf(found.rounds):
            failed += [change.name] if change.name != SEARCH else []
            continue
        if change.name == LOSSLESS and found.rounds < tuned_rounds:  # compression then costs the runs something too
            continue
        question, rounds = found.best, math.ceil(found.rounds)
        factor = shown_rounds / rounds
        is_other_proof = change.name == SEARCH and (factor < 1 or "gamma" not in question.open_names)
        text = "the quicker proof that this estimate uses" if is_other_proof else change.text
        if not 1 / VISIBLE < factor < VISIBLE:
            causes.append(Cause(change.name, text, factor, rounds, question.hyper["gamma"]))
            shown_rounds = rounds
    while causes and 1 / WORTH_A_ROW < causes[-1].factor < WORTH_A_ROW:
        causes.pop()
    return causes, failed
