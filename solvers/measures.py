"""Measures of a state.  A measure is ``measure(s, w, h) -> scalar``, written in the words of a step."""

from collections.abc import Callable
from typing import Any

from verify_rates.errors import UsageError, found
from verify_rates.solvers._losses import LOSSES
from verify_rates.solvers._operators.measures import measure_of, size_of
from verify_rates.solvers._tracing.measure import TracedMeasure
from verify_rates.solvers._tracing.program import is_ours
from verify_rates.solvers.words import consensus, gap, grad, mean, optimum, spread, sqnorm

_ERROR_NAMES = {"distance": "squared distance", "function_gap": "function gap", "grad_norm": "squared gradient"}


def distance(s, w, h):
    """``||x - x*||^2`` (of the mean model)."""
    return sqnorm(w, consensus(w, s.x) - optimum(w))


def function_gap(s, w, h):
    """``f(x) - f*`` (at the mean model)."""
    return gap(w, consensus(w, s.x))


def grad_norm(s, w, h):
    """``||grad f(x)||^2`` (at the mean model)."""
    return sqnorm(w, mean(w, grad(w, consensus(w, s.x))))


def average_gap(s, w, h):
    """``f(a) - f*`` at the average that the method itself keeps."""
    return gap(w, consensus(w, s.a))


def grad_norm_less_drift(s, w, h):
    """``||grad f(x)||^2 - ||grad f(x) - mean_i grad f_i(x_i)||^2`` at the mean model x,
    for theorems with a drift term.
    """
    x = consensus(w, s.x)
    g = mean(w, grad(w, x))
    return sqnorm(w, g) - sqnorm(w, g - mean(w, grad(w, s.x)))


def round_grad_norm(s, w, h):
    """``||grad f(y)||^2`` at the shared model y of the start of the round."""
    return sqnorm(w, mean(w, grad(w, s.y)))


def error_energy(s, w, h):
    """``mean_i ||e_i||^2`` of the error memories."""
    return sqnorm(w, s.e)


def consensus_error(s, w, h):
    """``mean_i ||x_i - mean x||^2``."""
    return sqnorm(w, s.x - spread(w, mean(w, s.x)))


def pair_distance(s, w, h):
    """``||x - y||^2`` of two shared models."""
    return sqnorm(w, s.x - s.y)


def ef_lyapunov(s, w, h):
    """``mean_i ||x - x* - e_i||^2 + ||mean e||^2 / sqrt(1-delta)``, EF's Lyapunov function (Berg Thomsen, Taylor,
    Dieuleveut 2025).
    """
    virtual = spread(w, s.x - optimum(w)) - s.e
    loss = (1 - w.delta) ** 0.5 if w.delta < 1 else 1.0  # without compression e stays 0, so any weight works
    return sqnorm(w, virtual) + sqnorm(w, mean(w, s.e)) / loss


def ef21_lyapunov(s, w, h):
    """``mean_i ||g_i - v_i||^2 + sqrt(1-delta) ||mean g||^2``, EF21's Lyapunov function (the same papers)."""
    g = grad(w, s.x)
    return sqnorm(w, g - s.v) + (1 - w.delta) ** 0.5 * sqnorm(w, mean(w, g))


def douglas_rachford_distance(s, w, h):
    """``mean_i ||z_i - z_i*||^2``, where ``z_i* = x* - gamma grad f_i(x*)`` is a fixed point of
    Douglas-Rachford splitting.
    """
    return sqnorm(w, s.z - spread(w, optimum(w)) + h.gamma * grad(w, optimum(w)))


def davis_yin_distance(s, w, h):
    """``||z - z*||^2``, where ``z* = x* + gamma grad h(x*)`` is a fixed point of Davis-Yin splitting."""
    return sqnorm(w, s.z - optimum(w) - h.gamma * grad(w, optimum(w), of="h"))


MEASURES: dict[str, Callable[..., Any]] = {
    f.__name__: f
    for f in (
        distance,
        function_gap,
        average_gap,
        grad_norm,
        error_energy,
        consensus_error,
        pair_distance,
        ef_lyapunov,
        ef21_lyapunov,
    )
} | {f.__name__: f for f in (douglas_rachford_distance, davis_yin_distance)}


def get_measure(measure: str | Callable[..., Any]) -> Callable[..., Any]:
    """The measure of that name, or the callable; UsageError with the nearest match when there is none.

    A user's function is wrapped, so that exact analyses read its graph.
    """
    if callable(measure):
        function = getattr(measure, "func", measure)  # of a partial
        function = getattr(function, "__func__", function)  # of a bound method
        trusted = isinstance(measure, TracedMeasure) or is_ours(function)
        return measure if trusted else TracedMeasure(measure)
    if size_of(measure):
        return measure_of(measure)
    if measure in list(LOSSES):
        raise UsageError(f"only a run can measure {measure}; a bound is about function_gap, grad_norm or distance.")
    return MEASURES[found(measure, MEASURES, "measure")]
