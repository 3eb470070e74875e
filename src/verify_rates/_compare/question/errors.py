"""The errors that a comparison can measure, and their names."""

from __future__ import annotations

from typing import NamedTuple

from verify_rates.solvers._engine.plan import Measure
from verify_rates.solvers._operators.measures import size_of

TAKES = ("last", "best", "mean", "mean_of_steps", "average_iterate")


class Error(NamedTuple):
    """A measure: the letter of its first value, and its name in words."""

    first: str
    words: str


MEASURES = {
    "distance": Error("D", "squared distance"),
    "function_gap": Error("F0", "gap"),
    "average_gap": Error("F0", "gap"),
    "grad_norm": Error("G0", "squared gradient"),
    "round_grad_norm": Error("G0", "squared gradient"),
    "gradient_spread": Error("Z0", "spread of the workers' gradients"),
    "loss": Error("", "training loss"),
    "held_out_loss": Error("", "held-out loss"),
}
SIZES = {  # the measures that suit steps of bounded length
    "grad_l1": "l1 norm of the gradient",
    "grad_l2": "norm of the gradient",
    "grad_nuclear": "nuclear norm of the gradient",
    "grad_clipped": "product of the gradient with its clipped copy",
    "grad_clipped_entries": "product of the gradient with its clipped entries",
}


def error_in_words(measure: str | Measure, take: str) -> str:
    """What a bound is on."""
    name = measure if isinstance(measure, str) else measure.__name__
    words = SIZES[name.partition("(")[0].partition(".")[0]] if size_of(name) else MEASURES[name].words
    kind = "mean " if take.startswith("mean") else "least " if take == "best" else ""
    where = " of the averaged iterate" if take == "average_iterate" else ""
    return f"the {kind}{words}{where}"
