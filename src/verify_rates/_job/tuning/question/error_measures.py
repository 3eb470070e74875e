"""The errors that a comparison can measure, and their names.

A bound names a measure, which is the error of one iterate, and a take, which says which iterates count.  The measure
"grad_norm" with the take "best", for example, is ``min_t ||grad f(x_t)||^2``.  The answer calls it "the least squared
gradient".
"""

from typing import NamedTuple

from verify_rates.solvers._engine.plan import Measure
from verify_rates.solvers._losses import ACCURACY, WORST_ACCURACY
from verify_rates.solvers._operators.measures import State, size_of
from verify_rates.solvers.oracle import Oracle
from verify_rates.solvers.words import World, grad, mean, spread, sqnorm

# Which iterates a bound may be about.  "mean" averages the errors at the starts of the rounds, and "mean_of_steps" all.
TAKES = ("last", "best", "mean", "mean_of_steps", "average_iterate")


class Error(NamedTuple):
    """A measure of the error: the symbol of its value at the start, and its name in the answer."""

    first_symbol: str
    description: str


# At the start, D is ||x - x*||^2, F0 is the gap f(x) - inf f, and G0 is ||grad f(x)||^2.  Z0 is the variance of the
# gradients over the workers.
MEASURES = {
    "distance": Error("D", "squared distance"),
    "function_gap": Error("F0", "gap"),
    "average_gap": Error("F0", "gap"),
    "grad_norm": Error("G0", "squared gradient"),
    "round_grad_norm": Error("G0", "squared gradient"),
    "gradient_spread": Error("Z0", "spread of the workers' gradients"),
    "loss": Error("", "training loss"),
    "held_out_loss": Error("", "held-out loss"),
    ACCURACY: Error("", "share of wrong held-out answers"),
    WORST_ACCURACY: Error("", "share of wrong answers of the worst client"),
}
GRADIENT_NORMS = {  # the measures that suit steps of bounded length
    "grad_l1": "l1 norm of the gradient",
    "grad_l2": "norm of the gradient",
    "grad_nuclear": "nuclear norm of the gradient",
    "grad_clipped": "product of the gradient with its clipped copy",
    "grad_clipped_entries": "product of the gradient with its clipped entries",
}


def gradient_spread(s: State, w: World, h: object) -> float:
    """Return ``mean_i ||g_i - mean g||^2`` for the workers' own gradients.  It is 0 at the best allocation.

    It is written like a method's step: ``s`` is the state, and ``spread`` gives the mean back to every worker.
    """
    g = grad(w, s.x)
    return sqnorm(w, g - spread(w, mean(w, g)))


def usual_error(problem: Oracle) -> str:
    """Name the error by which runs are compared if neither the user nor a bound has chosen one."""
    constants = problem.constants
    return "function_gap" if constants.convex or constants.mu >= 0 else "grad_norm"


def error_in_words(name: str) -> str:
    if size_of(name) is None:
        return MEASURES[name].description
    # A clipped measure has its threshold in its name, after a dot or in brackets.
    return GRADIENT_NORMS[name.partition("(")[0].partition(".")[0]]


def describe_error(measure: str | Measure, take: str) -> str:
    """Name what a bound is about, such as "the mean squared gradient" or "the gap of the averaged iterate"."""
    error = error_in_words(measure if isinstance(measure, str) else measure.__name__)
    if take.startswith("mean"):
        return f"the mean {error}"
    if take == "best":
        return f"the least {error}"
    if take == "average_iterate":
        return f"the {error} of the averaged iterate"
    return f"the {error}"
