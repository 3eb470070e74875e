"""Holds the runs of one method against a bound, and collects what speaks against it."""

from __future__ import annotations

import math
from collections.abc import Mapping
from dataclasses import dataclass, field

import numpy as np
import sympy as sp

from verify_rates._compare.runner import Promise, Runner, Settings
from verify_rates._compare.testbeds import Testbed
from verify_rates._compare.words import condition_in_words, settings_in_words
from verify_rates.theory._seconds.law import Law


@dataclass
class Judge:
    """A method's runs, its bound in letters if it has one, and the findings so far.

    Attributes
    ----------
    hyper : what the user has fixed.
    tested : the runs that were held against the bound, each with the name of its problem.
    """

    runner: Runner
    law: Law | None
    hyper: Mapping[str, float]
    tested: dict[str, str] = field(default_factory=dict)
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
        self.tested[str([bed.identity, settings])] = bed.problem.name
        if steps > promise.steps and not self._is_exceeded:
            multiple = self.runner.excess(bed, settings, eps, promise)
            if multiple:
                self._is_exceeded = True
                self.objections.append(_above(bed, settings, promise, multiple))
        return steps

    def diverges(self, settings: Settings, shortest: float) -> None:
        """No constant saves a bound from runs that diverge at every step size."""
        if not self._is_exceeded:
            self._is_exceeded = True
            chosen = f", with {settings_in_words(settings)}" if settings else ""
            self.objections.append(
                f"runs diverge on the hard function at every step size down to {shortest:.1g}{chosen}"
            )

    def unmet(self, values: Mapping[str, float]) -> list[str]:
        """The bound's conditions that these constants violate."""
        assert self.law is not None
        letters = self.letters(values, {})
        known = {name: value for name, value in letters.items() if name not in self.law.settings}
        conditions = self.law.conditions
        numbers = {one: known[str(one)] for each in conditions for one in each.free_symbols if str(one) in known}
        return [condition_in_words(each) for each in conditions if each.subs(numbers) is sp.false]


def _above(bed: Testbed, settings: Settings, promise: Promise, multiple: float) -> str:
    where = "the hard function" if bed.problem.name == "hard" else bed.problem.name
    size = "runs diverge" if multiple > 1e6 else f"the mean of the runs is {multiple:.3g} times the bound"
    chosen = settings_in_words({**settings, "gamma": promise.gamma})
    return f"{size} on {where}, with {chosen}, after {promise.steps:.0f} steps"
