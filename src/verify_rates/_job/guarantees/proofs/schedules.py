"""A run holds a schedule as a list of values.  A proof needs it as a formula in t, which the experiment has."""

from dataclasses import replace

import numpy as np

from verify_rates._job.experiment.record import Experiment, in_numbers
from verify_rates._job.guarantees.assumptions import Unmet
from verify_rates._support.lazy_imports import later
from verify_rates.solvers._engine.history import Setup

with later():
    from verify_rates.theory._lyapunov.schedules import steps

ROUNDING = 1e-12  # relative, of a formula's value


def schedules_of(setup: Setup) -> dict[str, steps.Formula]:
    """Return the formulas of the run's schedules; Unmet if one has none."""
    lists = {name: values for name, values in setup.hyper.items() if isinstance(values, list)}
    experiment = setup.experiment
    given = in_numbers(experiment, dict(experiment.hyper)) if lists and isinstance(experiment, Experiment) else {}
    schedules: dict[str, steps.Formula] = {}
    for name, values in lists.items():
        formula = given.get(name)
        if not (isinstance(formula, steps.Formula) and _gives(formula, values)):
            raise Unmet(f"{name} follows a schedule, which a bound needs as a text such as '2/(mu*(t + 40))'")
        schedules[name] = formula
    return schedules


def _gives(formula: object, values: list[float]) -> bool:
    """A text may name constants or the number of steps, which may have changed since the run."""
    return callable(formula) and np.allclose([float(formula(t)) for t in range(len(values))], values, ROUNDING, atol=0)


def at_first_step(setup: Setup) -> Setup:
    """Return the setup with the first value of each schedule."""
    first = {name: value[0] if isinstance(value, list) else value for name, value in setup.hyper.items()}
    return replace(setup, hyper=dict(first))
