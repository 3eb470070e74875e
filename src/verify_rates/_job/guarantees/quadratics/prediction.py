"""What the quadratic model at the minimiser predicts, for runs whose learning rate no proof covers.

It is no bound, and no verdict rests on it.
"""

import math
from collections.abc import Sequence
from dataclasses import dataclass
from typing import cast

import numpy as np

from verify_rates._job.experiment.runs import require_as_it_ran
from verify_rates._job.guarantees.assumptions import _compressors_of
from verify_rates._job.guarantees.quadratics.expectation import FACTOR_AND_POWER
from verify_rates._job.tuning.forecasts import get_model, make_forecast
from verify_rates._support.significant_digits import round_to_digits
from verify_rates.errors import Unsupported, UsageError
from verify_rates.solvers._engine.history import Setup
from verify_rates.solvers._worker_weights import has_weights
from verify_rates.theory._quadratic.prediction import Forecast
from verify_rates.theory._quadratic.prediction.compression import is_roughly_modelled

MOVES, MOST_MOVES = (2, 1.4, 1.1), 20  # of the learning rate, on the way to the last one that works


@dataclass(frozen=True)
class Prediction:
    """The ``steps`` to a target at the run's learning rate, and the largest rate that reaches it; NaN if none does."""

    steps: float
    largest_rate: float
    curve: tuple[np.ndarray, np.ndarray]  # some steps, and the expected errors there
    has_rough_compressor: bool
    smallest_rate: float = math.nan  # it is searched only if the run's own rate is too small to reach the target

    def describe_rates(self) -> str:
        if math.isnan(self.smallest_rate):
            return f"The largest learning rate that reaches the target in that model is about {self.largest_rate:g}."
        ends = f"from about {self.smallest_rate:g} to {self.largest_rate:g}"
        return f"It predicts that learning rates {ends} reach the target."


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
    require_as_it_ran(setup)
    gamma = cast(float, setup.hyper["gamma"])
    parts = {"compressor": setup.compressor, "topology": setup.topology, "sampled": setup.options.get("sampled")}
    try:
        forecast = make_forecast(setup.method, get_model(problem), setup.hyper, measure, parts)
        steps = forecast.steps(gamma, target)
        smallest, largest = _ends_of_rates(forecast, target, gamma)
        times, errors = forecast.errors(gamma, horizon)
    except Unsupported, UsageError:
        return None
    is_rough = any(is_roughly_modelled(compressor, problem.d) for compressor in _compressors_of(setup))
    return Prediction(int(steps) if steps < math.inf else steps, largest, (times, errors), is_rough, smallest)


def _ends_of_rates(forecast: Forecast, eps: float, given: float) -> tuple[float, float]:
    gamma = given if forecast.steps(given, eps) < math.inf else forecast.best(eps).gamma
    if math.isnan(gamma):
        return gamma, gamma
    smallest = _last_rate(forecast, eps, gamma, [1 / move for move in MOVES]) if given < gamma else math.nan
    return smallest, _last_rate(forecast, eps, gamma, MOVES)


def _last_rate(forecast: Forecast, eps: float, gamma: float, moves: Sequence[float]) -> float:
    """Multiply a learning rate by each of the moves, for as long as it reaches the target."""
    for move in moves:
        for _ in range(MOST_MOVES):
            if math.isinf(forecast.steps(move * gamma, eps)):
                break
            gamma *= move
    return round_to_digits(gamma, 2)
