"""Look for a theorem that allows longer steps: ``gamma <= min(delta, 1/tau)`` in place of ``gamma <= delta/tau``.

The first theorem (a ``Finding``) has one monomial as its *limit* on the step size.  Here the longest step with a proof
is measured numerically, a minimum of monomials is fitted to it, and the theorem is proved again for that minimum.  Its
bound has a *start* that falls with k, and a *floor* that does not.

Each parameter has a normalised value u in (0, 1], such as delta or 1/tau.  A *ray* is a direction in which some of the
u get small together.  If ``1/gamma >= sum_j m_j`` for monomials m_j in the 1/u, then along each ray, 1/gamma has the
largest slope of any m_j, in logarithms.  So the slopes along all rays show the monomials.

Delayed error feedback has the slope 1 in delta, in 1/tau, and also in both at once.  The product ``delta/tau`` would
have 2 there, so the limit is ``min(delta, 1/tau)``.

A small mu or many workers may allow a longer step, as in Scaffnew's ``min(1, p^2/mu)``.  So mu and 1/n may have
negative exponents.  All exponents and slopes are multiples of 1/2, and are stored doubled.
"""

import itertools
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace

import numpy as np
import sympy as sp

from verify_rates.errors import Unsupported
from verify_rates.theory._closed_forms.field import OutOfTime
from verify_rates.theory._lyapunov.find_theorem.floor_fit import DEFAULT_GUESS, BoundPart, BoundTerm
from verify_rates.theory._lyapunov.find_theorem.search import Finding, make_conjecture, try_to_prove
from verify_rates.theory._lyapunov.find_theorem.step_limit import StepSizeSearch, rays, round_doubled
from verify_rates.theory._lyapunov.find_theorem.template import HETEROGENEITY, MU
from verify_rates.theory._lyapunov.find_theorem.time_budget import Clock, Stage
from verify_rates.theory._lyapunov.proof.rate_program import Take
from verify_rates.theory._lyapunov.prove_theorem.statement import NoProof, Parameter
from verify_rates.theory._symbolic.scripts.script import SAMPLES, Word

TIME_FOR_SLOPES = 0.5  # of what is left
TIME_PER_PROOF = 0.7  # of what is left, for each choice of terms; one that is wrong mostly fails soon
MAX_LIMITS = 3  # besides the constant one, gamma <= c/L
HELPFUL_EXPONENTS = (0, -1, -2)  # doubled: a limit may have the factor 1, sqrt(n) or n, and likewise for 1/mu
Doubled = tuple[int, ...]  # twice the exponents of a monomial
Limits = tuple[sp.Expr, ...]  # the step size is at most their minimum


def lengthen_steps(finding: Finding, clock: Clock) -> Finding:
    """Return a theorem for a minimum of longer limits, if one is proved in time, and else the given one."""
    helpful = _helpful_parameters(finding)
    in_limit = sum(map(bool, finding.step_limit.exponents.values()))
    can_be_split = in_limit >= 1 and in_limit + len(helpful) >= 2
    if not can_be_split or finding.step_limit.minimum or finding.template.for_decreasing_steps:
        return finding
    clock = clock.during(Stage.STEP)
    clock.report("searching for a longer step")

    best = finding
    tried: list[Limits] = []
    for variant in _with_and_without_larger_start(finding):
        try:
            with clock.limit(TIME_FOR_SLOPES):
                candidates = _candidate_limits(variant, helpful)
        except NoProof, OutOfTime, Unsupported:
            continue
        # The longest come first.  A larger start is only worth limits that are longer than those without it.
        longer = list(itertools.takewhile(lambda limits: limits not in tried, candidates))
        best = _prove_for_first(longer, variant, clock) or best
        tried.extend(candidates)
    return best


def _helpful_parameters(finding: Finding) -> list[Parameter]:
    """Return those of mu and n that may allow a longer step."""
    template = finding.template
    helpful = []
    removes_heterogeneity = not any(source in finding.statement.floor for source in HETEROGENEITY)
    is_linear_rate = template.take is Take.LAST
    if is_linear_rate and removes_heterogeneity and not template.scales_mu:
        helpful.append(Parameter("mu"))  # with a small mu, a memory has more rounds in which to settle
    has_unbiased_compressor = template.question.setting.omega is not None
    operations = template.round.words  # SAME_GRAD is a second gradient of the same sample
    adds_variance = has_unbiased_compressor or not operations.isdisjoint((*SAMPLES, Word.SAME_GRAD))
    if template.n_is_parameter and adds_variance:
        helpful.append(template.workers)  # many workers average a variance away
    return helpful


def _with_and_without_larger_start(finding: Finding) -> Iterator[Finding]:
    """Yield the finding, and perhaps one that allows a factor such as 1/p on the initial error D.

    A first step that fills a memory with gradients puts D into the memory's term of the Lyapunov function, whose weight
    may be as large as 1/p.  In a linear rate, that only counts inside the logarithm, so a longer step is worth it.
    """
    yield finding
    template = finding.template
    if template.take is Take.LAST and template.extra_parameters and template.round.first_steps:
        yield finding._replace(template=replace(template, initial_error_factor=1 / template.product_of_extras))


# --- the limits ------------------------------------------------------------------------------------------------------


def _candidate_limits(finding: Finding, helpful: list[Parameter]) -> list[Limits]:
    """Return the minimum of limits that fits the measured slopes, and then perhaps a more cautious one."""
    template, old = finding.template.with_roots(()), finding.step_limit  # slopes are measured in u itself
    search = StepSizeSearch(template, also_scaled=helpful)
    old_doubled = tuple(int(2 * old.exponents.get(name, 0)) for name in search.names)
    allowed = [
        range(largest + 1) if name in old.exponents else HELPFUL_EXPONENTS
        for name, largest in zip(search.names, old_doubled, strict=True)
    ]
    monomials = fewest_monomials(_measure_slopes(search, old_doubled), allowed)
    if monomials == (old_doubled,):
        raise NoProof("one monomial fits the longest step")

    # The prover may have divided the fitted limit, so the constant is taken from the proved one.
    constant = sp.cancel(finding.statement.limits[0] / old.expression(template)) * old.constant
    normalised = {parameter.name: parameter.normalised for parameter in (*template.scaled_parameters, *helpful)}
    bases = [normalised[name] for name in search.names]
    limits = tuple(constant * monomial_of(doubled, bases) for doubled in add_constant_limit(monomials))

    # Near the constant limit, the help of n looks larger than it is.  So a factor n may really be sqrt(n).
    n = template.workers.symbol
    cautious = tuple(limit / sp.sqrt(n) if limit.has(n) and not (limit / n).has(n) else limit for limit in limits)
    return list(dict.fromkeys([limits, cautious]))


def _measure_slopes(search: StepSizeSearch, old_doubled: Doubled) -> dict[Doubled, int]:
    """Return the doubled slope along each ray.  It is at most that of the old limit, and on an axis it is that."""
    slopes = {}
    for ray in rays(len(old_doubled)):
        slope = sum(itertools.compress(old_doubled, ray))
        if sum(ray) > 1 and slope:
            slope = min(slope, max(0, round_doubled(search.slope(ray))))
        slopes[ray] = slope
    return slopes


def fewest_monomials(slopes: Mapping[Doubled, int], allowed: Sequence[Sequence[int]]) -> Sequence[Doubled]:
    """Return the fewest monomials whose minimum, with a constant, has these slopes along the rays.

    ``allowed`` has the doubled exponents to try for each variable.  A limit ``u/v`` is found so:

    >>> fewest_monomials({(1, 0): 2, (0, 1): 0, (1, 1): 0}, [range(3), HELPFUL_EXPONENTS])
    ((2, -2),)
    """
    directions, measured = np.array(list(slopes)), np.array(list(slopes.values()))
    is_off_axis = directions.sum(axis=1) > 1
    for tolerance, count in itertools.product((0, 1), range(1, MAX_LIMITS + 1)):
        steepest = measured + tolerance * is_off_axis  # the constant limit may have flattened a measured slope
        possible = [monomial for monomial in itertools.product(*allowed) if (directions @ monomial <= steepest).all()]
        maximal = [monomial for monomial in possible if (np.array(possible) >= monomial).all(axis=1).sum() == 1]
        for chosen in sorted(itertools.combinations(maximal, count), key=lambda chosen: -np.sum(chosen)):
            reached = (directions @ np.transpose(chosen)).max(axis=1, initial=0)
            if (reached >= measured).all():
                return chosen
    raise NoProof("no few monomials fit the longest step")


def add_constant_limit(monomials: Sequence[Doubled]) -> Sequence[Doubled]:
    """Return the monomials with 1 in front, if each of them has a negative exponent and so may be large."""
    if all(min(doubled) < 0 for doubled in monomials):
        return [(0,) * len(monomials[0]), *monomials]
    return monomials


def monomial_of(doubled: Doubled, bases: Iterable[sp.Expr]) -> sp.Expr:
    """Return the product of the bases, to half these powers."""
    return sp.Mul(*(base ** sp.Rational(power, 2) for base, power in zip(bases, doubled, strict=True)))


# --- the proof -------------------------------------------------------------------------------------------------------


def _prove_for_first(candidates: Sequence[Limits], finding: Finding, clock: Clock) -> Finding | None:
    """Return the theorem for the first of these limits that has a proof."""
    for limits in candidates:
        for terms in _candidate_terms(finding, limits):
            with suppress(NoProof, Unsupported):
                guess = make_conjecture(finding.template, finding.step_limit, terms, limits)
                longer = try_to_prove(guess, clock, TIME_PER_PROOF)
                if longer.certificate:
                    return longer
    return None


def _candidate_terms(finding: Finding, limits: Limits) -> Iterator[Sequence[BoundTerm]]:
    """Yield the terms of the bound, and then cruder ones, since those that were fitted may fail for longer steps."""
    yield finding.terms
    count = len(finding.template.scaled_parameters)
    floor = [term for term in finding.terms if term.part.in_floor]
    start = [term for term in finding.terms if not term.part.in_floor]

    # The errors beside D get gamma^2/u^2.
    crude_start = _crude_terms((term.part for term in start), exponents=(2, *[-2] * count))
    if [term.exponents for term in crude_start] != [term.exponents for term in start]:
        yield [*floor, *crude_start]

    # A limit in mu gains a power of the condition number, which is worth the floor gamma sigma2/mu, without 1/n.
    if floor and sp.Tuple(*limits).has(MU):
        crude_floor = _crude_terms((term.part._replace(over_n=False) for term in floor), exponents=(1, *[0] * count))
        yield [*crude_floor, *crude_start]


def _crude_terms(parts: Iterable[BoundPart], exponents: tuple[int, ...]) -> list[BoundTerm]:
    return [BoundTerm(part, exponents, DEFAULT_GUESS, DEFAULT_GUESS) for part in dict.fromkeys(parts)]
