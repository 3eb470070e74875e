"""Extend a theorem to every step size alpha >= 1 of the server, or of an outer loop.

A hyper-parameter counts as such an alpha if the model's move in a round is proportional to it.  With gamma/alpha in
place of gamma, a round goes as far as before, but its local steps are shorter.  So the limits of gamma are divided by
alpha.  Only the *floor*, the part of the bound that does not fall with k, is fitted to numerical solutions again.  Then
the new statement is proved.

For SCAFFOLD, ``gamma sigma2/n + gamma^2 sigma2`` becomes ``gamma alpha sigma2/n + gamma^2 sigma2``.  For a given
effective step gamma alpha, the second term falls like 1/alpha^2.
"""

from collections.abc import Sequence
from contextlib import suppress
from dataclasses import replace
from fractions import Fraction

import sympy as sp

from verify_rates.errors import Unsupported, UsageError
from verify_rates.theory._closed_forms.field import OutOfTime
from verify_rates.theory._lyapunov.find_theorem.parameters import MAX_PARAMETERS, RESERVED, TOO_MANY
from verify_rates.theory._lyapunov.find_theorem.search import (
    Finding,
    conjecture_for_limit,
    make_conjecture,
    try_to_prove,
)
from verify_rates.theory._lyapunov.find_theorem.template import Template
from verify_rates.theory._lyapunov.find_theorem.time_budget import Clock, Stage
from verify_rates.theory._lyapunov.prove_theorem.statement import NoProof, Parameter, Range


def add_server_step(theorems: Sequence[Finding], clock: Clock) -> tuple[Sequence[Finding], dict[str, str]]:
    """Return these theorems of one method for every server step, if all of them are proved.

    Otherwise return them as they are.  The second result then says why alpha keeps its value, under its name.
    """
    template = theorems[0].template
    alpha = find_server_step(template)
    if alpha is None:
        return theorems, {}
    clock = clock.during(Stage.SERVER_STEP).for_widening()
    # Workers that read outdated models enlarge a proof as much as one more parameter does.
    size = len(template.extra_parameters) + template.round.reads_stale
    if size >= MAX_PARAMETERS or clock.has_run_out():
        return theorems, {alpha.name: TOO_MANY}
    try:
        return [_prove_for_all(alpha, theorem, clock) for theorem in theorems], {}
    except OutOfTime:
        return theorems, {alpha.name: clock.gave_up}
    except (NoProof, Unsupported) as why:
        return theorems, {alpha.name: str(why)}


def find_server_step(template: Template) -> Parameter | None:
    """Return the first hyper-parameter of at least 1 to which the effective step is proportional.

    The effective step is how far a constant gradient of 1 moves the model in a round.
    """
    for name, value in template.question.hyper._asdict().items():
        is_real = isinstance(value, Fraction)  # H or a switch is an int
        if not is_real or value < 1 or name in (*RESERVED, *template.values):
            continue
        alpha = Parameter(name, Range.RECIPROCAL)  # alpha = 1/u, for a normalised value u in (0, 1]
        wider = template.with_parameter(alpha, {name: alpha.symbol})
        with suppress(NoProof, Unsupported, UsageError):
            if sp.cancel(wider.effective_step / template.effective_step * value) == alpha.symbol:
                return alpha
    return None


def _prove_for_all(alpha: Parameter, theorem: Finding, clock: Clock) -> Finding:
    """Return the theorem with alpha as a parameter.  Raise NoProof if that fails, or loses an order."""
    template = theorem.template.with_parameter(alpha, {alpha.name: alpha.symbol})
    given = getattr(template.question.hyper, alpha.name)
    old = theorem.step_limit
    step_limit = replace(old, constant=old.constant * given, exponents={**old.exponents, alpha.name: sp.S.One})
    fitted = conjecture_for_limit(template, step_limit, clock, like=theorem)
    if not _is_no_weaker(fitted, theorem):
        raise NoProof("the floor would be of a worse order")

    # The theorem's own limits may differ from the fitted one, which the prover or a later stage has changed.
    limits = tuple(limit * given / alpha.symbol for limit in theorem.statement.limits)
    wider = try_to_prove(make_conjecture(template, step_limit, fitted.terms, limits), clock, time_fraction=1)
    if not wider.certificate:
        raise NoProof(wider.obstacle)
    return wider


def _is_no_weaker(wider: Finding, theorem: Finding) -> bool:
    """Return whether, at alpha = 1, each new term is at most a multiple of an old one.

    A term is a product of powers of 1/n, gamma and the parameters' normalised values, none of which grows without
    bound.  So it is enough that no power is less than the old term's.
    """
    old_names = [parameter.name for parameter in theorem.template.scaled_parameters]
    new_names = [parameter.name for parameter in wider.template.scaled_parameters]
    for term in wider.terms:
        of_gamma, *of_parameters = term.exponents
        by_name = dict(zip(new_names, of_parameters, strict=True))
        new_powers = [term.part.over_n, of_gamma, *(by_name[name] for name in old_names)]
        comparable = [old for old in theorem.terms if old.part.is_same_apart_from_n(term.part)]
        rivals = [[old.part.over_n, *old.exponents] for old in comparable]
        if not any(all(new >= old for new, old in zip(new_powers, rival, strict=True)) for rival in rivals):
            return False
    return True
