"""Evaluate a bound at the constants of a problem, and test it by sampled runs.

``promise`` returns a step size, and the steps within which the bound says that it reaches the accuracy eps.
``test_promise`` tries that.  It records an objection only if the run is late, and new seeds confirm that the error lies
above eps.

A ``Promise`` is that pair of step size and steps.  The bound (``Law``) is a formula for the error after k rounds.
``values`` are the problem's constants, such as L and sigma2, and ``settings`` what was chosen, such as H and delta.
The verdict on the bound is read from ``tested`` and ``objections``.
"""

import math
from collections.abc import Mapping
from dataclasses import dataclass, field

import numpy as np
import sympy as sp

from verify_rates._job.compare.theory.promises import Promise, measure_excess, run_at_promised_step
from verify_rates._job.pricing.number_formats import format_condition, format_settings
from verify_rates._job.pricing.settings import BATCHES, Settings, batches_of, without_batches
from verify_rates._job.tuning.question.task import Task
from verify_rates._job.tuning.runs.runner import Runner
from verify_rates.theory._time_complexity.law import Law

DIVERGENT = 1e6  # times the bound; a larger error is worded as a divergence


@dataclass
class BoundTester:
    """A method's runs, its bound for all parameters if it has one, and what sampled runs have found.

    Attributes
    ----------
    hyper : what the user has fixed.
    constants : the symbols that describe the compressor and the graph.
    full_pass : the batches that make a gradient exact.
    tested : the runs that were held against the bound.
    objections : a sentence on the first run that lies above it.
    """

    runner: Runner
    formula: Law | None
    hyper: Mapping[str, float]
    constants: Mapping[str, float] = field(default_factory=dict)
    tested: set[str] = field(default_factory=set)
    objections: list[str] = field(default_factory=list)
    full_pass: float = math.inf

    def symbol_values(self, values: Mapping[str, float], settings: Settings) -> dict[str, float]:
        """Return the value of each symbol of the bound, such as L, H and sigma2.  B batches divide sigma2 by B."""
        defaults = self.runner.method.hyper._field_defaults
        if "d" in self.runner.method.hyper._fields:  # then it is not the dimension
            values = {name: value for name, value in values.items() if name != "d"}
        divisor = math.inf if settings.get(BATCHES) == self.full_pass else batches_of(settings)
        noise = {"sigma2": values["sigma2"] / divisor} if "sigma2" in values else {}
        return {**defaults, **self.hyper, **self.constants, **values, **noise, **without_batches(settings)}

    def complete(self, values: Mapping[str, float], settings: Settings) -> dict[str, float]:
        """Return the settings with the other hyper-parameters, as the user and the bound fix them."""
        required = self.formula.hyper_at(self.symbol_values(values, settings)) if self.formula else {}
        numbers = {name: np.asarray(value).item() for name, value in required.items() if name != "gamma"}
        return {**self.hyper, **numbers, **settings}

    def promise(self, values: Mapping[str, float], settings: Settings, eps: float) -> Promise:
        """Return the step size and the steps that the formula gives for eps; inf steps where it says nothing."""
        assert self.formula is not None
        promised = self.formula.promise(self.symbol_values(values, settings), eps)
        return Promise(float(promised.gamma), float(promised.steps))

    def test_promise(self, task: Task, settings: Settings, eps: float, promise: Promise) -> None:
        """Run at the promised step size.  If that needs more steps than promised, fresh seeds decide."""
        steps = run_at_promised_step(self.runner, task, settings, eps, promise)
        if math.isnan(steps):  # the run would be too long
            return
        self.tested.add(str([task.identity, settings]))
        if steps <= promise.steps or self.objections:  # one objection settles the verdict
            return
        if multiple := measure_excess(self.runner, task, settings, eps, promise):
            self.objections.append(_describe_objection(settings, promise, multiple))

    def unmet_conditions(self, values: Mapping[str, float], settings: Settings | None = None) -> list[str]:
        """List the bound's conditions that these constants violate, or these settings if they are given."""
        assert self.formula is not None
        # The settings stay symbols unless they are given, so that a default such as H = 1 violates no condition.
        all_values = self.symbol_values(values, {})
        known = {name: value for name, value in all_values.items() if name not in self.formula.settings}
        known |= settings or {}

        symbols = {symbol for condition in self.formula.conditions for symbol in condition.free_symbols}
        numbers = {symbol: known[str(symbol)] for symbol in symbols if str(symbol) in known}
        violated = [condition for condition in self.formula.conditions if condition.subs(numbers) is sp.false]
        return [format_condition(condition) for condition in violated]


def _describe_objection(settings: Settings, promise: Promise, multiple: float) -> str:
    size = "runs diverge" if multiple > DIVERGENT else f"the mean of the runs is {multiple:.3g} times the bound"
    chosen = format_settings({**settings, "gamma": promise.gamma})
    return f"{size} on the hard function, with {chosen}, after {promise.steps:.0f} steps"
