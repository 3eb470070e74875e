"""The worst case of one study as a band: from what an explicit function forces, up to what is proved or claimed."""

from __future__ import annotations

import math
from collections.abc import Mapping
from functools import cached_property
from typing import NamedTuple

import numpy as np
import sympy as sp

from verify_rates._compare.lattice import Choice, Link
from verify_rates._compare.plan import Subject
from verify_rates._compare.rates import has_bounded_steps, promise_of_rate
from verify_rates._compare.runner import Promise, Settings, hyper_of
from verify_rates._compare.testbeds import Testbed
from verify_rates.errors import Unsupported
from verify_rates.theory._seconds.answer import InSeconds
from verify_rates.theory._seconds.law import MOST_ROUNDS, OCTAVES
from verify_rates.theory.lyapunov._job import NONLINEAR_WORDS
from verify_rates.theory.quadratic._forced import Forced

NO_RATE = "`rate` finds no bound that reaches the accuracy"
NO_PROMISE = Promise(math.nan, math.nan)


class Bound(NamedTuple):
    """The choice with which a bound promises the fewest seconds.  ``regime`` is the cost that limits them."""

    choice: Choice
    promise: Promise
    regime: str = ""


class WorstCase:
    """Both edges of the band.  ``promised`` and ``forced`` have the steps of the choices that were looked at."""

    def __init__(self, subject: Subject) -> None:
        self._subject = subject
        self._judge = subject.judge
        self.eps = subject.judge.runner.eps(subject.bed)
        self.promised: dict[Choice, float] = {}
        self.forced: dict[Choice, float] = {}
        self.floors: list[float] = []  # of the rates that do not reach the accuracy
        self.why_not_forced = ""
        self.has_unchecked_rate = False
        self._unforced: dict[Choice, str] = {}  # the reasons
        self._refusals: dict[str, str] = {}  # of `rate`, by the settings

    @property
    def why_no_rate(self) -> str:
        return next(iter(self._refusals.values()), NO_RATE)

    @cached_property
    def unmet(self) -> list[str]:
        """The bound's conditions that the problem violates."""
        return self._judge.unmet(self._subject.bed.values) if self._subject.law else []

    # --- the upper edge ---

    def bound_on(self, link: Link, tuned: Choice) -> Bound:
        """Without a bound for all parameters, it is the better rate of two: at the runs' choice, and at the mildest."""
        lattice = self._subject.lattice(link)
        if self._subject.law:
            bound = self._of_law(link, lattice.values)
        else:
            bound = Bound(lattice.mildest, self.rate(self._subject.complete(lattice.mildest)))
            if math.isfinite(bound.promise.floor):  # a harsher choice has no lower one
                self.floors.append(bound.promise.floor)
                return bound
            both = [Bound(tuned, self.rate(self._subject.complete(tuned))), bound]
            bound = min(both, key=lambda one: np.nan_to_num(one.promise.steps * lattice.pace(one.choice), nan=np.inf))
        if math.isfinite(bound.promise.steps):
            self.promised[bound.choice] = bound.promise.steps
        return bound

    def rate(self, settings: Settings, at: Promise | None = None, bed: Testbed | None = None) -> Promise:
        """What ``rate`` proves for these parameter values: at the step size of a run, or else at its best one."""
        bed = bed or self._subject.bed
        key = str([settings, at, bed.is_hard])
        if bed.allocates:
            self._refusals[key] = "`rate` assumes one too"
        elif bed.convex and self._has_bounded_steps:
            self._refusals[key] = "a step of bounded length has no linear rate"
        if key not in self._refusals:
            try:
                promise = promise_of_rate(self._judge.runner, bed, settings, self._judge.runner.eps(bed), at)
                self.has_unchecked_rate |= promise.is_unchecked
                return promise
            except Unsupported as why:
                self._refusals[key] = f"`rate` refuses it ({str(why).rstrip('.')})"
        return NO_PROMISE

    @cached_property
    def _has_bounded_steps(self) -> bool:
        subject = self._subject
        if NONLINEAR_WORDS.isdisjoint(subject.entry.words):
            return False
        mildest = subject.lattice(subject.plan.axes[0].links[0]).mildest
        return has_bounded_steps(subject.runner, subject.bed, subject.complete(mildest))

    def least_promised(self, link: Link) -> float:
        """The best accuracy that the bound promises at the mildest choice, as a share of the first error."""
        subject, law = self._subject, self._subject.law
        first = self._judge.runner.first_error(subject.bed)
        if law is None:
            return min(self.floors) / first
        choices = self.choices(subject.lattice(link).values)
        letters = self._judge.letters(subject.bed.values, {name: values[0] for name, values in choices.items()})
        gammas = law.limit_at(letters) * 2.0 ** -np.arange(OCTAVES)
        least = np.min(law.bound_at(letters | {"gamma": gammas, "k": MOST_ROUNDS}))
        return float(least / first)

    def choices(self, of_runs: Mapping[str, list[float]]) -> dict[str, list[float]]:
        """The values that runs may take, or those that the bound's conditions ask for, the mildest first."""
        subject, law = self._subject, self._subject.law
        assert law is not None
        choices = {}
        for name in law.settings:
            values = of_runs[name] if name in of_runs else [subject.constants[name]]
            if name == "tau" and len(values) > 1:
                values = values[1:]  # a theorem for all delays begins at 1
            if len(values) > 1:
                values = sorted({*values, *_borders(law.conditions, name)}, reverse=name == "delta")
                values = [value for value in values if _allows(law.conditions, name, value)] or values
            choices[name] = values
        return choices

    def _of_law(self, link: Link, of_runs: Mapping[str, list[float]]) -> Bound:
        subject, law = self._subject, self._subject.law
        assert law is not None
        letters = self._judge.letters(subject.bed.values, {})
        best = InSeconds(law, subject.paces.network(link)).best(letters, self.eps, self.choices(of_runs))
        choice = Choice.of(subject.complete(Choice.of(best.settings)))
        if math.isfinite(best.seconds):
            return Bound(choice, Promise(float(best.gamma), float(best.steps)), best.regime)
        is_covered = not self._judge.unmet(subject.bed.values, best.settings)
        return Bound(choice, Promise(math.nan, math.inf) if is_covered else NO_PROMISE)

    # --- the lower edge ---

    def search_forced(self, link: Link, bound: Bound) -> None:
        """Search for the choice at which the explicit function forces the fewest seconds."""
        lattice = self._subject.lattice(link)
        self._forced_steps(lattice.mildest)
        self.why_not_forced = self._unforced.get(lattice.mildest, "")
        if not self.why_not_forced:
            self._forced_steps(bound.choice)
            lattice.descend(lambda choice, _: self._forced_steps(choice), self.forced, [bound.choice, lattice.mildest])

    def forced_seconds(self, link: Link, bound: Bound) -> float:
        """NaN if the bound's choice, or a neighbour of the best one, is beyond the limits of the exact runs."""
        lattice = self._subject.lattice(link)
        allowed = [choice for choice in self.forced if choice in lattice or choice == bound.choice]
        best = min(allowed, key=lambda choice: self.forced[choice] * lattice.pace(choice))
        beside = lattice.around(best) if best in lattice else []
        if math.isinf(self.forced[best]) or not self._unforced.keys().isdisjoint([bound.choice, *beside]):
            return math.nan
        return self.forced[best] * lattice.pace(best)

    def _forced_steps(self, choice: Choice) -> float:
        subject, runner, bed = self._subject, self._judge.runner, self._subject.bed
        settings = subject.complete(choice)

        def steps() -> float | str:
            unbiased = bool(subject.law and subject.law.unbiased)
            delta = None
            if subject.messages and not subject.law:
                at_half = subject.messages.at(bed.problem.d, 0.5).constants(bed.problem.d)
                unbiased = "delta" not in at_half
            if subject.messages:
                delta = subject.messages.share_in_bound(bed.problem.d, settings.get("delta", 1), unbiased)
                if delta is None:
                    return "its compressor is neither contractive nor unbiased"
            try:
                forced = Forced(
                    runner.method,
                    bed.values,
                    hyper_of(settings),
                    delta=delta,
                    unbiased=unbiased,
                    measure=runner.measure_name,
                    take=runner.take,
                    **subject.plan.workers_of(subject.entry),  # type: ignore[arg-type]
                )
                return float(forced.steps(self.eps))
            except Unsupported as why:
                return str(why).rstrip(".")

        if choice not in self.forced:
            found = subject.kept.get(runner.key("forced", bed, settings), steps)
            self.forced[choice] = math.inf if isinstance(found, str) else found
            if isinstance(found, str):
                self._unforced[choice] = found
        return self.forced[choice]


def _about(conditions: tuple[sp.Rel, ...], name: str) -> list[sp.Rel]:
    return [condition for condition in conditions if {str(letter) for letter in condition.free_symbols} == {name}]


def _borders(conditions: tuple[sp.Rel, ...], name: str) -> list[float]:
    """The values of a setting at which a condition on it alone holds with equality."""
    roots = [root for one in _about(conditions, name) for root in sp.solve(one.lhs - one.rhs) if root.is_real]
    if name == "delta":
        return [float(root) for root in roots if 0 < root <= 1]
    return [int(root) for root in roots if root == int(root) and root >= 1]


def _allows(conditions: tuple[sp.Rel, ...], name: str, value: float) -> bool:
    exact = sp.nsimplify(value, rational=True)
    return all(one.subs(dict.fromkeys(one.free_symbols, exact)) is not sp.false for one in _about(conditions, name))
