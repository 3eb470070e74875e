"""A tuned run stays at its target, and a late outer step gets a stable learning rate."""

import numpy as np
import pytest
from entrants import method_on
from sklearn.datasets import load_breast_cancer

import verify_rates as vr

QUICK = {"latency": "1s", "bandwidth": "1Gbit/s", "prove": False, "accumulate": 1}


@pytest.mark.slow
@pytest.mark.exhaustive(in_ci=["bursts"])
@pytest.mark.parametrize(
    ("method", "hyper", "compressor", "loss", "measure", "target"),
    [
        ("gd", {}, None, "logistic(lam=0.01)", "distance", 0.01),
        ("dd_ef_sgd", {"tau": 2}, "topk:25%", "sigmoid(lam=0.003)", "grad_norm", 0.001),
    ],
    ids=["bursts", "cycle"],
)
def test_a_tuned_run_stays_at_its_target(method, hyper, compressor, loss, measure, target):
    """Longer steps pass through these targets sooner, and then return far above them without diverging."""
    X, y = load_breast_cancer(return_X_y=True)
    X, y = ((X - X.mean(0)) / X.std(0))[:568], 2.0 * y[:568] - 1
    problem = vr.get_problem(loss, data=[(X[i::4], y[i::4]) for i in range(4)])
    task = {"problem": problem, "measure": measure, "target": target}
    (point,) = vr.compare((method, hyper), compressor=compressor, **task, **QUICK).studies[0].points
    options = {"compressor": compressor, "measures": [measure], "engine": "numpy", "steps": 600, "every": 1}
    (errors,) = vr.simulate(method, problem, hyper | {"gamma": point.tuned_gamma}, **options).values[measure]
    assert point.tuned_steps < 50 and errors[2 * int(point.tuned_steps) :].max() < target * errors[0]


@pytest.mark.slow
def test_only_an_open_outer_rate_under_a_delay_of_rounds_is_tuned():
    def outer_rates(method):
        return [setting.name for setting in method_on(method).settings if setting.only_with]

    assert all(outer_rates(method) == ["alpha"] for method in ("co2", "co2_adam(tau=1)", "diloco(compressed=2)"))
    assert not any(map(outer_rates, ("co2(tau=0)", "co2(alpha=1)", "co2(alpha=[0.5, 1])", "streaming_diloco", "lasgd")))


@pytest.mark.exhaustive
def test_co2_is_ranked_at_a_stable_outer_step():
    methods = ["co2(H=8)", "co2(H=8, alpha=1)"]
    result = vr.compare(methods, over={"tau": [0, 1]}, problem="quadratic(d=4, mu=0.05)", rivals=False, **QUICK)
    tuned, fixed = np.reshape(result.to_frame()["tuned_seconds"], (2, 2))
    assert tuned[0] == fixed[0] and tuned[1] < 0.7 * fixed[1]
    late = result.studies[0].points[1]
    hyper = {"H": 8, "tau": 1, "gamma": late.tuned_gamma, "alpha": late.tuned_settings["alpha"]}
    long_run = vr.simulate("co2", "quadratic(d=4, mu=0.05)", hyper, steps=20_000, measures=["distance"], engine="numpy")
    (errors,) = long_run.values["distance"]
    assert errors[-1] < 1e-6 * errors[0]
    assert "alpha" not in result.studies[0].defaults and "alpha" in result.studies[0].tuning.settings
