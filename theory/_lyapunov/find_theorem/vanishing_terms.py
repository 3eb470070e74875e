"""Let a term of the bound vanish where its cause does: at delta = 1, at omega = 0, at s = 0 and at m = n.

Here s bounds the mixing matrix's other eigenvalues, and m of n workers take part.  The search fits powers of each
parameter's normalised value u, which is 1 where the parameter costs nothing.  Once the theorem stands, the terms that
the parameter causes get the factor 1 - u, and it is proved again with the same kind of Lyapunov function.

For error feedback, ``gamma^2 zeta2_sup/delta^2`` becomes ``gamma^2 (1 - delta) zeta2_sup/delta^2``.  At delta = 1 the
bound is then that of SGD, up to its constants.

A bound has a *start* that falls with k, and a *floor* that does not.  Each of their terms has one unknown constant, so
terms are known here by the names of their constants.  zeta2_sup bounds the heterogeneity at every point.
"""

import logging
from collections.abc import Collection, Iterator
from dataclasses import replace

import sympy as sp

from verify_rates.errors import Unsupported
from verify_rates.theory._closed_forms.field import OutOfTime
from verify_rates.theory._lyapunov.find_theorem.parameters import DRIFT_FACTOR
from verify_rates.theory._lyapunov.find_theorem.search import Finding, certify
from verify_rates.theory._lyapunov.find_theorem.template import (
    GAMMA,
    HETEROGENEITY,
    SAMPLED_FRACTION,
    Bound,
    Template,
)
from verify_rates.theory._lyapunov.find_theorem.time_budget import Clock, Stage
from verify_rates.theory._lyapunov.prove_theorem.prover import prove_like
from verify_rates.theory._lyapunov.prove_theorem.statement import (
    NoProof,
    Parameter,
    Range,
    RateStatement,
    substituted,
    symbol,
)
from verify_rates.theory._symbolic.scripts.random_round import Letter

MAX_GROWTH = 3  # of a constant that gets the factor; the variance of a sample alone costs 2
MAX_GROWTH_OF_OTHERS = 2
SGD_CONSTANT, SGD_GUESS = "C_sgd", 2.0  # the constant of a term that may be added, and a guess at it
_log = logging.getLogger(__name__)


def add_vanishing_factors(theorem: Finding, clock: Clock) -> Finding:
    """Return the theorem with as many such factors as are proved in the time that is left."""
    clock = clock.during(Stage.VANISHING)
    if not theorem.certificate or theorem.template.scale:  # a mere conjecture, or a step that clips or normalises
        return theorem
    for cause in _causes(theorem.template):
        clock.report("searching for terms that vanish")
        try:
            with clock.limit():
                theorem = _prove_with_factor(theorem, cause) or theorem
        except OutOfTime:
            break
    return theorem


def _causes(template: Template) -> list[Parameter]:
    """Return the parameters of compressors, networks and samples.  A delay is at least 1, so it always has a cost."""
    others = (*template.question.hyper._fields, DRIFT_FACTOR)
    return [one for one in template.extra_parameters if one.name not in others and one.range is not Range.RECIPROCAL]


def _prove_with_factor(theorem: Finding, cause: Parameter) -> Finding | None:
    """Return the theorem with the factor 1 - u of one parameter, if it has a proof with constants not much larger."""
    assert theorem.proof is not None
    old = theorem.proof.with_guesses  # its guesses are the theorem's constants
    for names in _terms_caused_by(cause, theorem.template, old):
        try:
            statement = _multiply_terms(_keep_noise_of_sgd(old, theorem.template, names), names, cause)
            proof = prove_like(theorem.proof, statement)
            growth = {name: proof.constants[name] / before for name, before in old.constants.items()}
            _log.debug("%s vanish with %s, and the constants grow by %s", names, cause.name, growth)
            if all(ratio <= (MAX_GROWTH if name in names else MAX_GROWTH_OF_OTHERS) for name, ratio in growth.items()):
                return certify(theorem, proof)
        except (NoProof, Unsupported) as why:
            _log.debug("%s do not vanish with %s: %s", names, cause.name, why)
    return None


def _terms(bound: Bound, statement: RateStatement) -> Iterator[tuple[str, Letter, sp.Expr]]:
    """Yield each term as its constant's name, its source of error, and its monomial."""
    for source, total in bound.items():
        for name in statement.constants:
            if monomial := total.diff(symbol(name)):
                yield name, source, monomial


def _grows_with(monomial: sp.Expr, cause: Parameter) -> bool:
    """Return whether a monomial has a negative power of the cause's u, as 1/delta and 1 + omega have."""
    u = sp.Dummy(positive=True)
    in_u = sp.factor(substituted(monomial, {cause.name: cause.value(u)}))
    return bool(in_u.as_powers_dict()[u] < 0)


def _terms_caused_by(cause: Parameter, template: Template, statement: RateStatement) -> list[tuple[str, ...]]:
    """Return the sets of terms to try: all that may vanish with the cause, and then those of the floor alone."""
    has_local_steps = template.question.setting.summed is not None
    in_floor = []
    for name, source, monomial in _terms(statement.floor, statement):
        if cause.name == SAMPLED_FRACTION:  # a sample's variance has the factor 1/m
            has_this_cause = monomial.has(template.workers.symbol)
        else:
            has_this_cause = _grows_with(monomial, cause)
        # Two kinds of terms are there without any of these causes.
        power_of_gamma = monomial.as_coeff_exponent(GAMMA)[1]
        is_noise_of_sgd = source is Letter.SIGMA2 and power_of_gamma == 1
        is_local_drift = has_local_steps and power_of_gamma > 1
        if has_this_cause and not (is_noise_of_sgd or is_local_drift):
            in_floor.append(name)

    in_start = [
        name
        for name, source, monomial in _terms(statement.start, statement)
        if source in HETEROGENEITY and _grows_with(monomial, cause) and not has_local_steps
    ]
    distinct = dict.fromkeys([(*in_floor, *in_start), tuple(in_floor)])
    return [names for names in distinct if names]


def _multiply_terms(statement: RateStatement, names: Collection[str], cause: Parameter) -> RateStatement:
    """Return the statement in which these terms have the factor 1 - u of the cause."""
    with_factor = {name: symbol(name) * (1 - cause.normalised) for name in names}
    start = {source: substituted(total, with_factor) for source, total in statement.start.items()}
    floor = {source: substituted(total, with_factor) for source, total in statement.floor.items()}
    # The proof then needs a bound on the sample's variance that is 0 at m = n.
    counts_absent_workers = cause.name == SAMPLED_FRACTION or statement.counts_absent_workers
    return replace(statement, start=start, floor=floor, counts_absent_workers=counts_absent_workers)


def _keep_noise_of_sgd(statement: RateStatement, template: Template, names: Collection[str]) -> RateStatement:
    """Add SGD's term ``gamma sigma2/n`` if all terms of the noise are to vanish, as the only one of EF21 is."""
    noise_terms = [name for name, source, _ in _terms(statement.floor, statement) if source is Letter.SIGMA2]
    if not noise_terms or any(name not in names for name in noise_terms):
        return statement
    one_over_n = template.workers.normalised if template.n_is_parameter else 1
    of_sgd = symbol(SGD_CONSTANT) * template.effective_step * template.floor_unit * one_over_n
    floor = {**statement.floor, Letter.SIGMA2: statement.floor[Letter.SIGMA2] + of_sgd}
    return replace(statement, floor=floor, constants={**statement.constants, SGD_CONSTANT: SGD_GUESS})
