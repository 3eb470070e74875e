"""Look for a theorem whose floor has a lower order than that of the first one, with a richer proof.

The floor is the part of the bound that does not fall with k.  The first theorem has the simplest Lyapunov function V,
and no term beside the initial error that it can do without.  Both may cost an order in the floor.  So the floor is
fitted again, for short steps alone, and then the longest step with that floor is measured.

For example, a server that remembers each worker's last gradient avoids the term ``gamma zeta2/(p n)`` of sampling a
fraction p of the workers.  That needs a term in the heterogeneity zeta2 beside the initial error F0, and the *limit*
``gamma <= p^1.5`` in place of p.

A ``Finding`` is a theorem if it has a certificate.  A *part* of its bound is the coefficient of one source of error,
such as sigma2, in the floor or in the *start*, which falls with k.  *Features* are the vectors that V is built from.
"""

import logging
import math
from collections.abc import Iterator, Sequence
from dataclasses import replace
from typing import NamedTuple

from verify_rates.errors import Unsupported
from verify_rates.theory._closed_forms.field import OutOfTime
from verify_rates.theory._lyapunov.find_theorem.floor_fit import (
    BoundPart,
    BoundTerm,
    Steps,
    fit_terms,
    is_dominated,
    make_statement,
)
from verify_rates.theory._lyapunov.find_theorem.order_gaps import find_gap_in_floor
from verify_rates.theory._lyapunov.find_theorem.search import Finding, make_conjecture, try_to_prove
from verify_rates.theory._lyapunov.find_theorem.step_limit import StepLimit, StepSizeSearch
from verify_rates.theory._lyapunov.find_theorem.template import Template
from verify_rates.theory._lyapunov.find_theorem.time_budget import Clock, Stage
from verify_rates.theory._lyapunov.prove_theorem.charts import Chart
from verify_rates.theory._lyapunov.prove_theorem.matrices import ALL_FEATURES
from verify_rates.theory._lyapunov.prove_theorem.parametric_sdp import ParametricSDP
from verify_rates.theory._lyapunov.prove_theorem.statement import NoProof
from verify_rates.theory._lyapunov.prove_theorem.system import System
from verify_rates.theory._symbolic.scripts.random_round import Letter

TIME_FRACTION = 0.3  # of what is left
SAFE_DIVISOR = 16  # of the old limit's constant; so short a step should have a proof at moderate parameters
_log = logging.getLogger(__name__)


class _RicherProof(NamedTuple):
    """The arguments for a new fit of the floor.  Without terms ``like`` it, the bound has only the parts it needs."""

    template: Template
    step_limit: StepLimit
    like: Sequence[BoundTerm] | None = None


def lower_floor(finding: Finding, clock: Clock) -> Finding:
    """Return a theorem with a lower floor, if one is proved in time, and else the given finding."""
    if finding.step_limit.minimum:  # the limit is a minimum of several monomials
        return finding
    clock = clock.during(Stage.FLOOR).fraction_of_rest(TIME_FRACTION)
    if not finding.certificate or clock.has_run_out():
        return finding
    for richer in _richer_proofs(finding):
        clock.report("searching for a lower floor")
        try:
            with clock.limit():
                guess = _conjecture_lower_floor(finding, richer)
            lower = try_to_prove(guess, clock, time_fraction=1)
        except (NoProof, OutOfTime, Unsupported) as why:
            _log.debug("%r", why)
            continue
        if lower.certificate:
            return lower
    return finding


def _richer_proofs(finding: Finding) -> Iterator[_RicherProof]:
    """Yield the kinds of proof that promise a lower floor."""
    template, step_limit = finding.template, finding.step_limit

    # Noise that waits in the state for the next gossip is known to be fresh only if V has that gossip's result.
    # That needs the same mixing matrix in all rounds.  A constant of consensus says that the matrices change.
    may_assume_one_matrix = not (template.one_matrix or template.question.setting.consensus)
    if may_assume_one_matrix and template.round.mixed_by_step and Letter.SIGMA2 in finding.statement.floor:
        yield _RicherProof(replace(template, one_matrix=True), step_limit)

    # The others are only tried if a rate for fixed parameter values shows that the floor can be lower.
    if gap := find_gap_in_floor(finding):
        _log.debug("%s", gap)
        with_all_features = replace(step_limit, features=ALL_FEATURES)
        if gap.source in template.initial_error_sources and gap.source not in finding.statement.start:
            in_start = BoundTerm(BoundPart(gap.source, in_floor=False), (), 1, 1)  # only its part is read
            yield _RicherProof(template, with_all_features, like=[*finding.terms, in_start])
        if with_all_features != step_limit:
            yield _RicherProof(template, with_all_features)


def _conjecture_lower_floor(old: Finding, richer: _RicherProof) -> Finding:
    """Fit the floor of a richer proof, and measure its limit.  Raise NoProof unless the result is better."""
    template, step_limit, like = richer
    terms = fit_terms(template, step_limit, like, steps=Steps.SHORT)
    if _floor_is_dominated(old.terms, terms, template, step_limit):
        raise NoProof("a richer proof has no lower floor")

    measured = _SearchForGivenTerms(template, step_limit, terms).fit_limit().exponents
    exponents = {name: max(power, measured[name]) for name, power in step_limit.exponents.items()}
    step_limit = replace(step_limit, exponents=exponents)
    # A shorter limit is only worth a floor with a higher power of the step size.
    is_worth_it = exponents == old.step_limit.exponents or _leading_powers(terms) != _leading_powers(old.terms)
    if not (is_worth_it and _floor_is_dominated(terms, old.terms, template, step_limit)):
        raise NoProof("the floor of a richer proof is lower only in a part of the region")
    return make_conjecture(template, step_limit, terms, limits=(step_limit.expression(template),))


class _SearchForGivenTerms(StepSizeSearch):
    """Find the longest step for which a bound with the given terms has a proof, in place of a loose bound."""

    def __init__(self, template: Template, old_limit: StepLimit, terms: Sequence[BoundTerm]) -> None:
        self.old_limit, self.terms = old_limit, terms
        super().__init__(template.with_roots(()))  # slopes are measured in u itself

    def _build_sdp(self) -> tuple[ParametricSDP, float]:
        """Return the program for this bound, and log2 of the step size from which the search begins."""
        gamma = self.old_limit.constant / SAFE_DIVISOR
        chart = Chart(make_statement(self.template, (gamma,), self.terms))
        return ParametricSDP(System(chart, self.form._replace(features=self.old_limit.features))), math.log2(gamma)


def _floor_is_dominated(
    terms: Sequence[BoundTerm], others: Sequence[BoundTerm], template: Template, step_limit: StepLimit
) -> bool:
    """Return whether the floor of the terms is at most a multiple of that of the others, for all allowed steps."""
    floor = (term for term in terms if term.part.in_floor)
    return all(any(is_dominated(term, other, template, step_limit) for other in others) for term in floor)


def _leading_powers(terms: Sequence[BoundTerm]) -> dict[Letter, int]:
    """Return the least power of gamma in the floor of each source of error."""
    powers: dict[Letter, int] = {}
    for term in terms:
        if term.part.in_floor:
            source, power = term.part.source, term.exponents[0]
            powers[source] = min(power, powers.get(source, power))
    return powers
