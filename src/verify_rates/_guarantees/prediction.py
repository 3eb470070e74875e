"""What the quadratic model at the minimiser predicts, for runs whose learning rate no proof covers.

It is no bound, and no verdict rests on it.
"""

from __future__ import annotations

import math
from dataclasses import dataclass
from typing import cast

import numpy as np

from verify_rates._guarantees.assumptions import _compressors_of
from verify_rates._guarantees.expectation import FACTOR_AND_POWER
from verify_rates._support.significant_digits import round_to_digits
from verify_rates.errors import Unsupported, UsageError
from verify_rates.solvers._engine.history import Setup
from verify_rates.solvers._worker_weights import has_weights
from verify_rates.theory._quadratic.prediction import Forecast, quadratic_model
from verify_rates.theory._quadratic.prediction.compression import is_roughly_modelled

MOVES, MOST_MOVES = (2, 1.4, 1.1), 20  # of the learning rate, on the way up to the largest one


@dataclass(frozen=True)
class Prediction:
    """The ``steps`` to a target at the run's learning rate, and the largest rate that reaches it; NaN if none does."""

    steps: float
    largest_rate: float
    curve: tuple[np.ndarray, np.ndarray]  # some steps, and the expected errors there
    has_rough_compressor: bool


def predict(setup: Setup, measure: str, target: float, horizon: int) -> Prediction | None:
    """Return None where the model does not apply, as without a known minimiser, or to a nonlinear step."""
    problem = setup.problem
    is_constant = "gamma" in setup.hyper and not any(isinstance(value, list) for value in setup.hyper.values())
    is_plain = is_constant and setup.options.get("delays") is None and not has_weights(problem)
    has_usual_start = np.array_equal(setup.x0, getattr(problem, "start", np.zeros(problem.d)))
    if not (is_plain and has_usual_start and measure in FACTOR_AND_POWER and target > 0):
        return None
    if problem.constants.x_star is None:
        return None
    gamma, sampled = cast(float, setup.hyper["gamma"]), cast("int | None", setup.options.get("sampled"))
    try:
        model = quadratic_model(problem)
        forecast = Forecast(setup.method, model, setup.hyper, setup.compressor, setup.topology, sampled)
        factor, forecast.power = FACTOR_AND_POWER[measure]
        steps, largest = forecast.steps(gamma, target / factor), _largest_rate(forecast, target / factor, gamma)
        times, errors = forecast.errors(gamma, horizon)
    except (Unsupported, UsageError):
        return None
    is_rough = any(is_roughly_modelled(compressor, problem.d) for compressor in _compressors_of(setup))
    return Prediction(int(steps) if steps < math.inf else steps, largest, (times, factor * errors), is_rough)


def _largest_rate(forecast: Forecast, eps: float, given: float) -> float:
    gamma = given if forecast.steps(given, eps) < math.inf else forecast.best(eps).gamma
    if math.isnan(gamma):
        return gamma
    for move in MOVES:
        for _ in range(MOST_MOVES):
            if math.isinf(forecast.steps(move * gamma, eps)):
                break
            gamma *= move
    return round_to_digits(gamma, 2)
