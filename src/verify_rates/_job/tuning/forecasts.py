"""The one caller of the quadratic model, for the tuner's start and for runs at a given learning rate."""

from collections.abc import Mapping
from typing import cast

from verify_rates.solvers.method import Method
from verify_rates.solvers.oracle import Oracle
from verify_rates.theory._quadratic.prediction import Forecast, QuadraticModel, quadratic_model

MAX_MODELS = 2  # that a process remembers; a comparison has two tasks by default

_models: dict[str, QuadraticModel] = {}


def get_model(problem: Oracle, fingerprint: str | None = None) -> QuadraticModel:
    """Each method may have its own copy of the problem, so the cache goes by a fingerprint of its content."""
    if fingerprint is None:
        return quadratic_model(problem)
    if fingerprint not in _models:
        if len(_models) >= MAX_MODELS:
            del _models[next(iter(_models))]  # the oldest
        _models[fingerprint] = quadratic_model(problem)
    return _models[fingerprint]


def make_forecast(
    method: Method, model: QuadraticModel, hyper: Mapping[str, object], measure: str, parts: Mapping[str, object]
) -> Forecast:
    """``parts`` may have the compressor, the topology and the sampled workers, as ``simulate`` takes them."""
    sampled = cast("int | None", parts.get("sampled"))
    return Forecast(method, model, hyper, parts.get("compressor"), parts.get("topology"), sampled, measure)
