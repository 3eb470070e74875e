"""Conjecture one theorem, prove it, and let the independent checker decide.

A ``Template`` is a method with a choice of the parameters.  It gets a limit of the step size, such as
``gamma <= delta/4``, and then a bound with unknown constants, such as ``C0 D/(gamma k) + C1 gamma sigma2/n``.  Both are
fitted to numerical solutions.  The prover seeks the constants for that limit, or for a half, a quarter or an eighth of
it.  Only what the checker accepts has a certificate; all else stays a conjecture.

``conjecture_and_prove`` does all of it.  D is the initial error, and the *floor* is the part of the bound that does not
fall with k.
"""

import logging
from collections.abc import Sequence
from typing import NamedTuple

import sympy as sp

from verify_rates.errors import Unsupported
from verify_rates.proofs_check._writers.theorems import Data, Refused, certificate_of, is_weighted
from verify_rates.theory._closed_forms.field import OutOfTime
from verify_rates.theory._lyapunov.find_theorem.floor_fit import BoundTerm, fit_terms, make_statement
from verify_rates.theory._lyapunov.find_theorem.step_limit import StepLimit, StepSizeSearch
from verify_rates.theory._lyapunov.find_theorem.template import Template
from verify_rates.theory._lyapunov.find_theorem.time_budget import GAVE_UP, Clock
from verify_rates.theory._lyapunov.prove_theorem.matrices import ALL_FEATURES
from verify_rates.theory._lyapunov.prove_theorem.proof import ParametricProof
from verify_rates.theory._lyapunov.prove_theorem.prover import try_all_forms
from verify_rates.theory._lyapunov.prove_theorem.statement import NoProof, NoProofAtPoint, RateStatement
from verify_rates.theory._lyapunov.rounds.combinations import RateKind

DIVISORS = (1, 2, 4, 8)  # of the conjectured limit
TIME_FOR_PROOF = 0.5  # of the time that is left; another template may need the rest
CHECKED = "the independent checker accepted its certificate, in exact arithmetic"
_log = logging.getLogger(__name__)


class Finding(NamedTuple):
    """A conjecture, whose statement has unknown constants, or a theorem with its certificate.

    ``step_limit`` and ``terms`` are what was fitted.  ``why`` tells the user how far the statement can be trusted.
    """

    template: Template
    step_limit: StepLimit
    terms: Sequence[BoundTerm]
    statement: RateStatement
    why: str
    proof: ParametricProof | None = None
    certificate: Data | None = None

    @property
    def obstacle(self) -> str:
        """The part of ``why`` that says why a conjecture has no proof."""
        return self.why.partition("; ")[2]

    @property
    def parameter_count(self) -> int:
        """The number of parameters besides gamma, mu and n."""
        return len(self.template.extra_parameters)


def conjecture_and_prove(template: Template, clock: Clock, like: Finding | None = None) -> Finding:
    """Return a conjecture for this template, with its proof if one is found."""
    return try_to_prove(conjecture(template, clock, like), clock)


def conjecture(template: Template, clock: Clock, like: Finding | None = None) -> Finding:
    """Measure the limit on the step size, and fit the bound.  Raise NoProof or OutOfTime if that fails.

    An earlier finding ``like`` this one tells which vectors (*features*) the Lyapunov function needs, and which sources
    of error, such as sigma2, the bound has.
    """
    _log.debug("in %s", [parameter.name for parameter in template.scaled_parameters])
    clock.report("searching for the longest step")
    with clock.limit():
        step_limit = _measure_step_limit(template, like)
    return conjecture_for_limit(template, step_limit, clock, like)


def _measure_step_limit(template: Template, like: Finding | None) -> StepLimit:
    search = StepSizeSearch(template, like=like.step_limit if like else None)
    try:
        return search.fit_limit()
    except NoProof:
        if like or search.features == ALL_FEATURES:
            raise
    # The simplest Lyapunov function with a proof at moderate parameters may have none at extreme ones.
    richest = StepLimit(sp.S.One, {}, ALL_FEATURES, removes_heterogeneity=search.removes_heterogeneity)
    return StepSizeSearch(template, like=richest).fit_limit()


def conjecture_for_limit(
    template: Template, step_limit: StepLimit, clock: Clock, like: Finding | None = None
) -> Finding:
    """Fit the bound for the steps below this limit.  Raise NoProof or OutOfTime if that fails."""
    _log.debug("%s", step_limit)
    clock.report("fitting the floor")
    limits = step_limit.expressions(template)
    template = template.with_roots_for(limits)  # if a limit has sqrt(delta), the terms may have it too
    with clock.limit():
        terms = fit_terms(template, step_limit, like.terms if like else None)
    return make_conjecture(template, step_limit, terms, limits)


def make_conjecture(
    template: Template, step_limit: StepLimit, terms: Sequence[BoundTerm], limits: tuple[sp.Expr, ...]
) -> Finding:
    """Return the conjecture that a bound with these terms holds for ``gamma <= min(limits)``."""
    template = template.with_roots_for(limits)
    return Finding(template, step_limit, terms, make_statement(template, limits, terms), why="")


def try_to_prove(finding: Finding, clock: Clock, time_fraction: float = TIME_FOR_PROOF) -> Finding:
    """Return the conjecture with its certificate, or with the reason why it has none.

    If it fails already for some fixed parameter values, it is not even a conjecture, and NoProofAtPoint is raised.
    """
    clock.report("proving a conjecture for all parameters")
    _log.debug("%s if gamma <= %s", finding.statement.floor, finding.statement.limits)
    seconds = time_fraction * clock.left
    try:
        with clock.limit(time_fraction):
            proof = try_all_forms(finding.statement, DIVISORS)
        clock.report("checking the certificate")
        return certify(finding, proof)
    except NoProofAtPoint:
        raise
    except OutOfTime:
        why = f"the search for a proof {GAVE_UP} {seconds:.0f} s"
    except NoProof as reason:
        why = str(reason)
    except Unsupported as reason:
        why = _describe_refusal(reason)
    return finding._replace(why=f"it was fitted to numerical solutions; {why}")


def certify(finding: Finding, proof: ParametricProof) -> Finding:
    """Return the theorem of this proof.  Raise NoProof unless the checker accepts it."""
    try:
        certificate = certificate_of(proof)
    except Refused as reason:
        raise NoProof(_describe_refusal(reason)) from None
    return finding._replace(statement=proof.statement, why=CHECKED, proof=proof, certificate=certificate)


def _describe_refusal(reason: Exception) -> str:
    return f"the independent checker does not accept a proof: {str(reason).rstrip('.')}"


def weights_local_steps(template: Template) -> bool:
    """Return whether the local steps of a round count unequally, so that the sum W of their weights stands for H.

    A theorem for every number H of local steps treats them as one step with gamma H and sigma2/H (``every_h.py``).
    Unsupported is raised unless that scaling removes H or W from the theorem.
    """
    try:
        return is_weighted(template.statement_without_bound)
    except Refused as why:
        raise RateKind.EVERY_H.refusal("this step", str(why).rstrip(".")) from None
