"""The predicted steps: those of the method on the quadratic model of the problem.  No run has a part in them."""

from __future__ import annotations

import math
from functools import cached_property

from verify_rates._compare.lattice import Choice, Link
from verify_rates._compare.plan import Subject
from verify_rates._compare.runner import hyper_of
from verify_rates.errors import Unsupported
from verify_rates.theory.quadratic._prediction import Forecast


class Predicted:
    """The best step size and its steps on the model, for the choices that some network has asked for."""

    def __init__(self, subject: Subject) -> None:
        self._subject = subject
        self.steps: dict[Choice, float] = {}
        self.gammas: dict[Choice, float] = {}

    @cached_property
    def why_none(self) -> str:
        """The reason if the method has no prediction on this problem; empty otherwise."""
        subject = self._subject
        found = self._on_model(subject.lattice(subject.plan.axes[0].links[0]).mildest)
        if not isinstance(found, str):
            return ""
        return found if "no prediction" in found else f"{subject.entry.method.name} has no prediction: {found}"

    def choice_on(self, link: Link) -> Choice | None:
        """The fastest choice by the model; None if there is no prediction, or if the model never arrives."""
        if self.why_none:
            return None
        lattice = self._subject.lattice(link)
        choice = lattice.descend(lambda choice, _: self.steps_of(choice), self.steps, [lattice.mildest])
        return choice if self.steps_of(choice) < math.inf else None

    def steps_of(self, choice: Choice) -> float:
        """They are inf if the model never arrives, or cannot follow this choice."""
        if choice not in self.steps:
            found = self.why_none or self._on_model(choice)
            self.gammas[choice], self.steps[choice] = (math.nan, math.inf) if isinstance(found, str) else found
        return self.steps[choice]

    def _on_model(self, choice: Choice) -> list[float] | str:
        """The step size and the steps, or the reason for none."""
        subject, runner, bed = self._subject, self._subject.runner, self._subject.bed
        settings = subject.complete(choice)

        def best() -> list[float] | str:
            try:
                forecast = Forecast(
                    runner.method,
                    bed.model,
                    hyper_of(settings),
                    compressor=runner.compressor(bed, settings),
                    measure=runner.measure_name,
                    **subject.plan.workers_of(subject.entry),  # type: ignore[arg-type]
                )
                return [*forecast.best(runner.eps(bed))]
            except Unsupported as why:
                return str(why).rstrip(".")

        return subject.kept.get(runner.key("predicted", bed, settings), best)
