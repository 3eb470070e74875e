"""The worst case of one method on a class of problems, as a band of seconds with two edges.

The upper edge (``find_upper_edge``) is the time that ``guarantee`` proves at one of a few choices: that of the runs,
and those with the method's ideas turned off.  A theorem on the runs' error chooses in their place, since a bound mostly
needs larger batches.  Its own time stays if that is shorter, and a claim always keeps its own.
If a test of the premises fails, the method has no bound on any network.

The lower edge (``search_lower_edge``, then ``lower_edge``) is the time that an explicit function of the class forces,
at the best step size and the best choice that a local search finds.  It is computed on grids, and is no proof.
"""

import math
from collections.abc import Mapping
from functools import cached_property, partial
from typing import NamedTuple

import numpy as np
import sympy as sp

from verify_rates._job.compare.theory.bounded_method import BoundedMethod
from verify_rates._job.compare.theory.promises import Promise
from verify_rates._job.guarantees.assumptions import Refuted
from verify_rates._job.guarantees.forced import forced_steps
from verify_rates._job.guarantees.tuned_bound import REFUSALS
from verify_rates._job.pricing.axes import Link
from verify_rates._job.pricing.settings import (
    BATCHES,
    DELTA,
    Choice,
    Settings,
    batches_of,
)
from verify_rates._job.tuning.runs.search_space import SearchSpace
from verify_rates.errors import Unsupported
from verify_rates.theory._time_complexity.answer import InSeconds
from verify_rates.theory._time_complexity.best_time import least_seconds
from verify_rates.theory._time_complexity.law import MOST_ROUNDS, OCTAVES

NO_RATE = "no bound reaches the accuracy"
WORSE = 1.05  # no larger batch is tried once the bound has risen by this factor
NO_PROMISE = Promise(math.nan, math.nan)


class Bound(NamedTuple):
    """The choice with which a bound promises the fewest seconds.  ``regime`` is the cost that limits them."""

    choice: Choice
    promise: Promise
    regime: str = ""


class WorstCase:
    """Finds both edges of the band.

    ``promised`` and ``forced`` have the steps of the upper and the lower edge, for each choice that was looked at.
    ``fault`` names a premise that a test has refuted.
    """

    def __init__(self, bounded: BoundedMethod) -> None:
        self._bounded = bounded
        self._entrant = bounded.entrant
        self._tester = bounded.tester
        self.eps = bounded.tester.runner.eps(bounded.entrant.task)
        self.promised: dict[Choice, float] = {}
        self.forced: dict[Choice, float] = {}
        self.floors: list[float] = []  # of the rates that do not reach the accuracy
        self.why_not_forced = ""
        self.why_no_rate = NO_RATE
        self.fault = ""
        self.has_unchecked_rate = False
        self.has_fitted_constants = False
        self.has_untested_seconds = False
        self._why_no_lower_edge: dict[Choice, str] = {}
        self._proofs: dict[Choice, Promise] = {}

    @cached_property
    def unmet(self) -> list[str]:
        """The bound's conditions that the problem violates."""
        return self._tester.unmet_conditions(self._entrant.task.values) if self._bounded.formula else []

    # --- the upper edge ---

    def find_upper_edges(self, tuned: Mapping[Link, Choice]) -> dict[Link, Bound]:
        """Return the best bound on each network.  The searches are local, so each may take that of another one."""
        try:
            searched = {link: self.find_upper_edge(link, choice) for link, choice in tuned.items()}
        except Refuted as fault:
            self.fault = str(fault).rstrip(".")
            return {link: Bound(choice, NO_PROMISE) for link, choice in tuned.items()}
        proved = {link: bound for link, bound in searched.items() if math.isfinite(bound.promise.steps)}
        bounds = dict(searched)
        for link, own in proved.items():
            space = self._bounded.search_space(link)
            others = [bound for other, bound in proved.items() if other.delta == link.delta]
            best = min(others, key=partial(_seconds, space))
            if _seconds(space, best) < _seconds(space, own):
                bounds[link] = self._with_regime(space, best)
        return bounds

    def find_upper_edge(self, link: Link, tuned: Choice) -> Bound:
        """Return the bound with the fewest seconds on this network.  ``tuned`` is the choice of the runs."""
        bounded, task = self._bounded, self._entrant.task
        space = bounded.search_space(link)
        bound = self._minimise_formula(link, space.values) if bounded.formula else Bound(tuned, NO_PROMISE)
        bounded.require_true_constants(bound.choice)
        if not self._entrant.entry.claim_on(task):
            proved = self._prove_near(space, bound.choice if math.isfinite(bound.promise.steps) else tuned)
            if not bounded.formula or _seconds(space, proved) < _seconds(space, bound):
                bound, self.has_fitted_constants = self._with_regime(space, proved), True
                self.has_unchecked_rate |= bound.promise.is_unchecked
        if math.isfinite(bound.promise.steps):
            self.has_untested_seconds |= not bounded.require_true_costs(link, bound.choice)
            self.promised[bound.choice] = bound.promise.steps
        return bound

    def _prove_near(self, space: SearchSpace, choice: Choice) -> Bound:
        """Return the best bound: at this choice, without compression, or with all the method's ideas turned off."""
        # Only a setting that can be turned off has `when_off`: H = 1, tau = 0 or delta = 1.  The batch stays.
        mild = self._prove(choice | {one.name: space.mildest[one.name] for one in space.settings if one.when_off})
        if math.isfinite(mild.promise.floor):  # it stays above the accuracy, and a harsher choice is no lower
            self.floors.append(mild.promise.floor)
            return mild
        best = min(self._prove(choice), mild, key=partial(_seconds, space))
        if self._bounded.formula and len(space.values.get(DELTA, ())) > 1:
            # Short messages call for a long delay, whose proof may be out of reach.  Whole ones need a shorter delay.
            whole = self._minimise_formula(space.link, space.restrict({DELTA: space.mildest[DELTA]}).values).choice
            if _seconds(space, mild._replace(choice=whole)) < _seconds(space, best):  # it needs no fewer steps
                best = min(best, self._prove(whole), key=partial(_seconds, space))
        # A theorem overrates the noise, so the batch that it has chosen may be too large.
        counts = space.values.get(BATCHES, []) if self._bounded.formula else []
        for count in reversed([count for count in counts if count < batches_of(best.choice)]):
            smaller = self._prove(best.choice | {BATCHES: count})
            if _seconds(space, smaller) >= _seconds(space, best):
                break
            best = smaller
        return best

    def _prove(self, choice: Choice) -> Bound:
        if self._entrant.task.allocates:
            self.why_no_rate = "a rate assumes a common minimiser"
        elif choice not in self._proofs:
            try:
                self._proofs[choice] = self._bounded.prove(self._bounded.complete(choice))
            except Refuted:
                raise
            except REFUSALS as why:
                self._proofs[choice], self.why_no_rate = NO_PROMISE, str(why).rstrip(".")
        return Bound(choice, self._proofs.get(choice, NO_PROMISE))

    def _with_regime(self, space: SearchSpace, bound: Bound) -> Bound:
        """Add what limits the seconds of a formula at this choice: compute, latency or bandwidth."""
        if self._bounded.formula is None:
            return bound
        network = self._bounded.costs.network(space.link, batches_of(bound.choice))
        symbols = self._tester.symbol_values(self._entrant.task.values, bound.choice)
        return bound._replace(regime=InSeconds(self._bounded.formula, network).regime_at(symbols))

    def best_accuracy(self, link: Link) -> float:
        """Return the best accuracy that the bound promises at the mildest choice, as a fraction of the first error."""
        entrant, formula = self._entrant, self._bounded.formula
        first = self._tester.runner.first_error(entrant.task)
        if formula is None:
            return min(self.floors) / first
        run_values = self._bounded.search_space(link).values
        mildest = {name: values[0] for name, values in self.allowed_values(run_values).items()}
        # The largest batch has the least noise.  The bound is read after very many rounds, at ever shorter steps.
        largest_batch = run_values.get(BATCHES, [1])[-1]
        symbols = self._tester.symbol_values(entrant.task.values, mildest | {BATCHES: largest_batch})
        gammas = formula.limit_at(symbols) * 2.0 ** -np.arange(OCTAVES)
        least = np.min(formula.bound_at(symbols | {"gamma": gammas, "k": MOST_ROUNDS}))
        return float(least / first)

    def allowed_values(self, run_values: Mapping[str, list[float]]) -> dict[str, list[float]]:
        """Return for each setting of the formula the values at which it is evaluated, the mildest first.

        These are the values of the runs and the limits of the bound's conditions, as far as the conditions allow them.
        """
        formula = self._bounded.formula
        assert formula is not None
        choices = {}
        for name in formula.settings:
            values = run_values[name] if name in run_values else [self._tester.symbol_values({}, {})[name]]
            if name == "tau" and len(values) > 1:
                values = values[1:]  # a theorem for all delays begins at 1
            if len(values) > 1:
                values = sorted({*values, *_limits_of(formula.conditions, name)}, reverse=name == "delta")
                values = [value for value in values if _allows(formula.conditions, name, value)] or values
            choices[name] = values
        return choices

    def _minimise_formula(self, link: Link, run_values: Mapping[str, list[float]]) -> Bound:
        """Minimise the seconds of the stated formula over the batch, the other settings and the step size."""
        entrant, formula = self._entrant, self._bounded.formula
        assert formula is not None
        choices = self.allowed_values(run_values)
        counts = run_values.get(BATCHES)
        batches = {BATCHES: self._choose_batches(link, choices, counts)} if counts else {}
        symbols = self._tester.symbol_values(entrant.task.values, batches)
        network = self._bounded.costs.network(link, batches_of(batches))
        best = InSeconds(formula, network).best(symbols, self.eps, choices)
        values = {**entrant.mildest, **self._bounded.complete(best.settings | batches)}
        choice = Choice({name: values[name] for name in (*best.settings, *run_values)})
        if math.isfinite(best.seconds):
            return Bound(choice, Promise(float(best.gamma), float(best.steps)), best.regime)
        # The time is infinite if the bound applies and stays above the accuracy, and unknown if it does not apply.
        is_covered = not self._tester.unmet_conditions(entrant.task.values, best.settings)
        return Bound(choice, Promise(math.nan, math.inf) if is_covered else NO_PROMISE)

    def _choose_batches(self, link: Link, choices: Mapping[str, list[float]], counts: list[float]) -> float:
        """Return the number of batches with which the bound promises the fewest seconds."""
        formula = self._bounded.formula
        assert formula is not None

        def seconds_with(count: float) -> float:
            symbols = self._tester.symbol_values(self._entrant.task.values, {BATCHES: count})
            network = self._bounded.costs.network(link, int(count))
            return least_seconds(formula, network, symbols, self.eps, choices).seconds

        if len(counts) == 1 or math.isinf(seconds_with(counts[-1])):
            return counts[0]

        # Try every other count first, and then those beside the best.
        seconds: dict[float, float] = {}
        for count in [*counts[:-1:2], counts[-1]]:
            seconds[count] = seconds_with(count)
            if seconds[count] > WORSE * min(seconds.values()):
                break
        if counts[-1] == self._entrant.task.full_pass:  # it has no noise, so its neighbours say nothing about it
            seconds[counts[-1]] = seconds_with(counts[-1])
        best = counts.index(min(seconds, key=lambda count: seconds[count]))
        finalists = counts[max(0, best - 1) : best + 2]
        return min(finalists, key=lambda count: seconds.get(count) or seconds_with(count))

    # --- the lower edge ---

    def search_lower_edge(self, link: Link, bound: Bound) -> None:
        """Search for the choice at which the explicit function forces the fewest seconds."""
        space = self._bounded.search_space(link)
        self._get_forced_steps(space.mildest)
        self.why_not_forced = self._why_no_lower_edge.get(space.mildest, "")
        if not self.why_not_forced:
            self._get_forced_steps(bound.choice)
            # Tune the batch alone first, and then all settings.
            for part in (*space.subspaces[:1], space):
                part.descend(lambda choice, _: self._get_forced_steps(choice), self.forced, [bound.choice])

    def lower_edge(self, link: Link, bound: Bound) -> float:
        """Return the fewest seconds that the search has found.

        They are NaN if the bound's choice, or a neighbour of the best one, is beyond the limits of the exact runs.
        That one might be faster.
        """
        space = self._bounded.search_space(link)
        allowed = [choice for choice in self.forced if choice in space or choice == bound.choice]
        best = min(allowed, key=lambda choice: space.seconds(choice, self.forced[choice]))
        neighbours = space.neighbours(best) if best in space else []
        if math.isinf(self.forced[best]) or not self._why_no_lower_edge.keys().isdisjoint([bound.choice, *neighbours]):
            return math.nan
        seconds = space.seconds(best, self.forced[best])
        if bound.promise.knows_sparsifier and seconds > _seconds(space, bound):
            self.why_not_forced = "its bound is for this very sparsifier, and beats what the worst compressor forces"
            return math.nan
        if bound.promise.form and seconds > _seconds(space, bound):
            self.why_not_forced = "its bound is about another error, and beats what is forced"
            return math.nan
        return seconds

    def _get_forced_steps(self, choice: Choice) -> float:
        """Return the steps that the explicit function forces at this choice; inf if they cannot be computed."""
        if choice not in self.forced:
            entrant, formula = self._entrant, self._bounded.formula
            settings = self._bounded.complete(choice)
            key = self._tester.runner.cache_key(
                "forced steps", entrant.task, settings, self.eps, formula and formula.unbiased
            )
            found = entrant.cache.get(key, partial(self._compute_forced_steps, choice, settings))
            if isinstance(found, str):
                self.forced[choice] = math.inf
                self._why_no_lower_edge[choice] = found
            else:
                self.forced[choice] = found
        return self.forced[choice]

    def _compute_forced_steps(self, choice: Choice, settings: Settings) -> float | str:
        """Return those steps, or the reason for none.  The compressor is an adversary with the same delta."""
        entrant, runner, task = self._entrant, self._tester.runner, self._entrant.task
        unbiased = self._assumes_unbiased()
        delta = None
        if entrant.messages:
            delta = entrant.messages.delta_in_bound(task.problem.d, settings.get("delta", 1), unbiased)
            if delta is None:
                return "its compressor is neither contractive nor unbiased"
        if self._bounded.follows_runs and not task.convex and runner.measure_name == "function_gap":
            return "the explicit functions are for a strongly convex or a nonconvex class"
        try:
            setup, constants = self._bounded.setup(settings), self._bounded.hard_constants(choice)
            return forced_steps(setup, constants, (runner.measure_name, runner.take), self.eps, delta, unbiased)
        except Unsupported as why:
            return str(why).rstrip(".")

    def _assumes_unbiased(self) -> bool:
        """Return whether the bound's class has unbiased compressors, and not contractive ones."""
        if self._bounded.formula:
            return bool(self._bounded.formula.unbiased)
        messages, d = self._entrant.messages, self._entrant.task.problem.d
        # At delta = 1 every sparsifier is the identity, so its class is read at 1/2.
        return messages is not None and "delta" not in messages.at(d, 0.5).constants(d)


def _seconds(space: SearchSpace, bound: Bound) -> float:
    """They count as inf if nothing is promised."""
    return math.inf if math.isnan(bound.promise.steps) else space.seconds(bound.choice, bound.promise.steps)


def _conditions_on(conditions: tuple[sp.Rel, ...], name: str) -> list[sp.Rel]:
    """Return the conditions in which this symbol is the only one."""
    return [condition for condition in conditions if {str(symbol) for symbol in condition.free_symbols} == {name}]


def _limits_of(conditions: tuple[sp.Rel, ...], name: str) -> list[float]:
    """Return the values of a setting at which a condition on it alone holds with equality, as 8 for ``H <= 8``."""
    roots = [root for condition in _conditions_on(conditions, name) for root in sp.solve(condition.lhs - condition.rhs)]
    roots = [root for root in roots if root.is_real]
    if name == "delta":
        return [float(root) for root in roots if 0 < root <= 1]
    return [int(root) for root in roots if root == int(root) and root >= 1]


def _allows(conditions: tuple[sp.Rel, ...], name: str, value: float) -> bool:
    """Return whether no condition on this setting alone excludes the value."""
    exact = sp.nsimplify(value, rational=True)
    return all(
        condition.subs(dict.fromkeys(condition.free_symbols, exact)) is not sp.false
        for condition in _conditions_on(conditions, name)
    )
