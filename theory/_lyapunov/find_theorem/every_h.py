"""One theorem for every number H of local steps.

H local steps with the step size gamma and the variance sigma2 are one step with gamma H and sigma2/H, whose gradient is
taken at a drifted point.  So the search sees such a *summed* round at H = 1, and H returns in the printed theorem:
``gamma <= 1/(4 L)`` becomes ``gamma <= 1/(4 L H)``.

The *drift* is how far a worker's local iterates move from the round's first model.  The bound on its square has the
factor 1 - 1/H, which is first rounded up to 1.  Once there is a theorem, it is proved again with that factor as a
further parameter, so that the terms of the drift vanish at H = 1.

A ``Template`` is the method with a choice of the theorem's parameters.  A ``Finding`` with a certificate is a theorem.
"""

from contextlib import suppress
from dataclasses import replace

from verify_rates.errors import Unsupported
from verify_rates.theory._closed_forms.field import OutOfTime
from verify_rates.theory._lyapunov.find_theorem.parameters import DRIFT_FACTOR
from verify_rates.theory._lyapunov.find_theorem.search import Finding, conjecture_and_prove, weights_local_steps
from verify_rates.theory._lyapunov.find_theorem.template import Template
from verify_rates.theory._lyapunov.find_theorem.time_budget import Clock, Stage
from verify_rates.theory._lyapunov.prove_theorem.statement import NoProof, Parameter
from verify_rates.theory._lyapunov.rounds.summed_round import summed_question
from verify_rates.theory._symbolic.vectors.algebra import ONE

DRIFT = Parameter(DRIFT_FACTOR)  # at least 1 - 1/H
TIME_FOR_DRIFT = 0.3  # of the total time


def sum_local_steps(template: Template) -> Template:
    """Return the template in which a round is one step with a drift.  Raise Unsupported if the method has none."""
    question = summed_question(template.question, 1).assuming(summed=ONE)  # that field is the drift's factor
    summed = replace(template, question=question)
    summed.require_supported()
    weights_local_steps(summed)  # it raises Unsupported if H cannot be scaled out of the theorem
    return summed


def add_drift_factor(theorem: Finding, clock: Clock) -> Finding:
    """Return a theorem whose terms from the drift have the factor 1 - 1/H, or else the given one.

    This is only tried if the theorem has no parameters but gamma, mu and n, and its local steps count equally.  It is
    skipped if a proof in lemmas is to replace the theorem.
    """
    template = theorem.template
    names_are_free = {DRIFT.name, "summed"}.isdisjoint(template.question.hyper._fields)
    if template.extra_parameters or template.for_lemmas or not names_are_free or weights_local_steps(template):
        return theorem
    clock = clock.during(Stage.DRIFT).with_reserve().fraction_of_total(TIME_FOR_DRIFT)
    with suppress(NoProof, OutOfTime, Unsupported):
        finer = conjecture_and_prove(template.with_parameter(DRIFT, {"summed": DRIFT.symbol}), clock, like=theorem)
        # A limit with the factor 1 - 1/H would allow no step at H = 1.
        if finer.certificate and not finer.step_limit.exponents[DRIFT.name]:
            return finer
    return theorem
