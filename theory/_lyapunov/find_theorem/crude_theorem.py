"""The fallback where no fitted theorem is proved: a crude one, or the reason why there can be none.

A bound has a *start* that falls with k, and a *floor* that does not.  Usually their terms are fitted to numerical
solutions.  The crude theorem fits none: the noise and the heterogeneity, the *sources of error*, get the factor gamma,
as in ``C F0/(gamma k) + C gamma sigma2 + C gamma zeta2``, with F0 = f(x_0) - inf f.  If that has no proof, the floor is
tried without gamma.  Such a bound leaves much room, so its proof is quick.

A theorem holds for all steps below a limit.  A method that needs long steps to damp an instability has none.

The ``Template`` is the method with its class of problems.  Here numbers such as delta keep the user's values.
"""

from contextlib import suppress
from fractions import Fraction

import sympy as sp

from verify_rates.errors import Unsupported
from verify_rates.theory._lyapunov.find_theorem.floor_fit import BoundPart, BoundTerm
from verify_rates.theory._lyapunov.find_theorem.order_gaps import round_at
from verify_rates.theory._lyapunov.find_theorem.search import Finding, make_conjecture, try_to_prove
from verify_rates.theory._lyapunov.find_theorem.step_limit import StepLimit, StepSizeSearch
from verify_rates.theory._lyapunov.find_theorem.template import Template
from verify_rates.theory._lyapunov.find_theorem.time_budget import Clock
from verify_rates.theory._lyapunov.proof.rate_on_quadratics import Quadratics
from verify_rates.theory._lyapunov.prove_theorem.matrices import ALL_FEATURES, STATE_ONLY
from verify_rates.theory._lyapunov.prove_theorem.statement import NoProof

GUESS_AT_LIMIT = 16  # a guess at the coefficient of each source of error, for the longest step
VERY_SHORT = Fraction(1, 10**6)  # a step size times L
DIVERGING = 1 + 1e-4  # a growth in one round that so short a step does not explain


def prove_crude_theorem(template: Template, clock: Clock) -> Finding | None:
    """Return a crude theorem for a template without further parameters, or None.  OutOfTime may be raised."""
    for features in (STATE_ONLY, ALL_FEATURES):  # the Lyapunov function uses the state alone, or gradients too
        try:
            with clock.limit():
                step_limit = StepSizeSearch(template, like=StepLimit(sp.S.One, {}, features)).fit_limit()
        except NoProof:
            continue
        limits = (step_limit.expression(template),)
        powers_of_gamma = (1, 0) if template.error_sources else (1,)  # without a floor, both are the same
        for power in powers_of_gamma:
            terms = _crude_terms(template, step_limit, power)
            with suppress(NoProof):
                finding = try_to_prove(make_conjecture(template, step_limit, terms, limits), clock)
                if finding.certificate:
                    return finding
    return None


def _crude_terms(template: Template, step_limit: StepLimit, power_in_floor: int) -> list[BoundTerm]:
    """Return ``gamma^power_in_floor`` for each source of error in the floor, and gamma for each in the start."""

    def term(part: BoundPart, power: int) -> BoundTerm:
        guess = float(GUESS_AT_LIMIT / step_limit.constant**power)
        return BoundTerm(part, (power, *[0] * len(template.scaled_parameters)), guess, guess)

    floor = [term(BoundPart(source, in_floor=True), power_in_floor) for source in template.error_sources]
    start = [term(BoundPart(source, in_floor=False), 1) for source in template.initial_error_sources]
    return floor + start


def require_stable_short_steps(template: Template) -> None:
    """Raise NoProof if the method diverges on a quadratic for very short steps, with the user's other values."""
    setting = template.question.setting
    normalised = {"mu": setting.pl or setting.mu, template.workers.name: Fraction(1, setting.sampled or setting.n or 1)}
    with suppress(Unsupported):
        quadratics = Quadratics(round_at(template.statement_without_bound, normalised, VERY_SHORT))
        disagreement = quadratics.slowest_agreement  # the mode in which the workers drift apart, if there is one
        if max(quadratics.slowest.factor, disagreement.factor if disagreement else 0) > DIVERGING:
            raise NoProof(
                f"the step is safe only in a band: a quadratic diverges at gamma = {float(VERY_SHORT):g}/L, and a "
                "theorem for all parameters covers all steps below its limit; "
                "the rate for these parameter values still holds"
            )
