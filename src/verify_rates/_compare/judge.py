"""Holds the runs of one method against a bound, and collects what speaks against it."""

from __future__ import annotations

import math
from collections.abc import Mapping
from dataclasses import dataclass, field

import numpy as np

from verify_rates._compare.runner import Promise, Runner, Settings
from verify_rates._compare.testbeds import Testbed
from verify_rates._compare.words import settings_in_words
from verify_rates.theory._seconds.law import Law


@dataclass
class Judge:
    """A method's runs, its bound in letters if it has one, and the findings so far.

    Attributes
    ----------
    hyper : what the user has fixed.
    tested : the runs that were held against the bound.
    """

    runner: Runner
    law: Law | None
    hyper: Mapping[str, float]
    tested: set[str] = field(default_factory=set)
    objections: list[str] = field(default_factory=list)
    _is_exceeded: bool = False

    def letters(self, values: Mapping[str, float], settings: Settings) -> dict[str, float]:
        """The values of all letters of the bound."""
        defaults = self.runner.method.hyper._field_defaults
        return {**defaults, **self.hyper, **values, **settings}

    def complete(self, values: Mapping[str, float], settings: Settings) -> dict[str, float]:
        """The settings with the other hyper-parameters, as the user and the bound fix them."""
        of_law = self.law.hyper_at(self.letters(values, settings)) if self.law else {}
        numbers = {name: np.asarray(value).item() for name, value in of_law.items() if name != "gamma"}
        return {**self.hyper, **numbers, **settings}

    def promise(self, values: Mapping[str, float], settings: Settings, eps: float) -> Promise:
        """What the bound in letters says; the steps are inf where it says nothing."""
        assert self.law is not None
        promised = self.law.promise(self.letters(values, settings), eps)
        return Promise(float(promised.gamma), float(promised.steps))

    def run(self, bed: Testbed, settings: Settings, eps: float, promise: Promise) -> float:
        """The steps of the run at the promised step size.  If it needs more than promised, fresh seeds decide."""
        steps = self.runner.as_promised(bed, settings, eps, promise)
        if math.isnan(steps) or (self.law and not self.law.has_constants):
            return steps
        self.tested.add(str([bed.identity, settings]))
        if steps > promise.steps and not self._is_exceeded:
            multiple = self.runner.excess(bed, settings, eps, promise)
            if multiple:
                self._is_exceeded = True
                self.objections.append(_above(bed, settings, promise, multiple))
        return steps


def _above(bed: Testbed, settings: Settings, promise: Promise, multiple: float) -> str:
    where = "the hard function" if bed.problem.name == "hard" else bed.problem.name
    size = "runs diverge" if multiple > 1e6 else f"the mean of the runs is {multiple:.3g} times the bound"
    chosen = settings_in_words({**settings, "gamma": promise.gamma})
    return f"{size} on {where}, with {chosen}, after {promise.steps:.0f} steps"
