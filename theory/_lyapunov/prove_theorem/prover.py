"""Prove a statement for all values of its parameters, by trying richer and richer Lyapunov functions V.

The statement is a bound whose constants may be unknown (``statement.py``).  A ``ProofForm`` says what V may depend on.

    for each form: V uses the state or gradients too; its weights depend on n or not; one function or two
        cover the region with boxes (charts)
        for the largest step size, and then a half, a quarter and an eighth of it
            solve at the corners, measure how V's weights and the multipliers scale, and seek polynomials for them
            if there are none, round the measured exponents in other ways
            if there are still none, cut the box along a diagonal, and do the same on both halves

For example, error feedback is proved in the first form, with ``V = a (f(z) - inf f) + b |e|^2``.  Here e is the error
memory, and z is the virtual model, which x would be if all errors had been applied.

The variables of a box lie in (0, 1].  The first is the step size over its *limit*, the theorem's largest step size.
The others stand for parameters such as delta.  A point is given by its *depths*: a variable at the depth k is 2^-k.

*Features* are the vectors that V is built from.  An *ansatz* writes each weight and multiplier as a guessed monomial
times a polynomial with unknown coefficients.
"""

import itertools
import logging
from collections.abc import Callable, Iterator, Sequence
from contextlib import suppress
from dataclasses import replace
from functools import cache, partial

import sympy as sp
from flint import fmpq

from verify_rates._support.threads import one_thread
from verify_rates.errors import Unsupported
from verify_rates.theory._closed_forms.field import OutOfTime, time_limit
from verify_rates.theory._lyapunov.proof.rate_program import Take
from verify_rates.theory._lyapunov.prove_theorem import exponents
from verify_rates.theory._lyapunov.prove_theorem.ansatz import Ansatz
from verify_rates.theory._lyapunov.prove_theorem.barrier import load_solver
from verify_rates.theory._lyapunov.prove_theorem.charts import LOW_DEGREE_FIELDS, Chart
from verify_rates.theory._lyapunov.prove_theorem.matrices import (
    ALL_FEATURES,
    GRADIENTS_AT_MINIMISER,
    STATE_ONLY,
    ProofForm,
)
from verify_rates.theory._lyapunov.prove_theorem.parametric_sdp import LOOSENESS, ParametricSDP, Scales
from verify_rates.theory._lyapunov.prove_theorem.proof import ChartProof, ParametricProof, join_charts
from verify_rates.theory._lyapunov.prove_theorem.scalars import Exponents, order_of
from verify_rates.theory._lyapunov.prove_theorem.simplification import simplify_proof
from verify_rates.theory._lyapunov.prove_theorem.statement import NoProof, NoProofAtPoint, RateStatement, substituted
from verify_rates.theory._lyapunov.prove_theorem.system import System
from verify_rates.theory._symbolic.scripts.random_round import Letter

MAX_SECONDS = 60.0  # counted in operations, so that the result does not depend on the machine's speed
MAX_NEEDED_CUTS = 6  # in a row, to make a minimum of limits one monomial
MAX_FURTHER_CUTS = 2  # in a row, for weights or multipliers whose sizes are no monomials
MAX_FAILURES = 2  # polynomials of one form that have failed at two limits will fail at shorter ones too
TRIAL_DEPTHS = (8, 5)  # a form must have a proof where all variables have this depth; at 8, floating point may fail
# The step over its limit, at which the corners are tested before any polynomials are sought.
BEYOND_LIMIT = fmpq(9, 8)  # if the limit may still be shortened, it must leave some room
NEAR_LIMIT = fmpq(63, 64)  # a given limit may leave no room at all
_log = logging.getLogger(__name__)


def prove(statement: RateStatement, seconds: float = MAX_SECONDS, divisors: Sequence[int] = (1,)) -> ParametricProof:
    """Return a proof whose unknown constants are nearly least, or raise NoProof with the reason.

    The limits of the step size are divided by the first of the ``divisors`` that has a proof of the simplest form.
    """
    load_solver()
    try:
        with time_limit(seconds), one_thread():
            return try_all_forms(statement, divisors)
    except OutOfTime:
        raise NoProof(f"the search gave up after {seconds:g} s") from None
    except Unsupported as why:
        raise NoProof(f"not supported: {why}") from None


def try_all_forms(statement: RateStatement, divisors: Sequence[int]) -> ParametricProof:
    """Do what :func:`prove` does, within the caller's time limit."""
    excluded = Chart(statement).branch_conditions()
    # A form is first tried with the shortest steps.  All forms share the charts, so that the step is traced once.
    charts_for = cache(partial(_cover_region, statement.with_limits_divided_by(divisors[-1])))
    failures = []
    for depth in TRIAL_DEPTHS:
        some_form_passed = False
        for form in _forms(statement):
            try:
                for_shortest_steps = [_try_form(chart, form, depth) for chart in charts_for(form.scales_mu)]
                some_form_passed = True
                proofs = _prove_for_longest_steps(statement, for_shortest_steps, divisors)
            except NoProof as why:
                _log.debug("%s: %s", form, why)
                failures.append(why)
                continue
            return join_charts(proofs, excluded)
        if some_form_passed:  # floating point was not the obstacle, so a lesser depth would not help
            break
    raise _most_informative(failures)


def prove_like(proof: ParametricProof, statement: RateStatement) -> ParametricProof:
    """Prove a statement that is close to a proved one, on the same charts and with the same form of V."""
    sdps = []
    for earlier in proof.charts:
        sdp = ParametricSDP(System(replace(earlier.chart, statement=statement), earlier.form))
        sdp.require_corners(NEAR_LIMIT)
        sdps.append(sdp)
    return join_charts(_prove_on_charts(sdps, cuts_left=0), proof.excluded)


def _most_informative(failures: Sequence[NoProof]) -> NoProof:
    """Return the latest failure that got beyond the solves at single points, or else the latest of all."""
    beyond_points = [why for why in failures if not isinstance(why, NoProofAtPoint)]
    return (beyond_points or failures)[-1]


# --- the form of V, and the charts -----------------------------------------------------------------------------------


def _forms(statement: RateStatement) -> Iterator[ProofForm]:
    """Yield the forms that are worth a try, the simplest first."""
    low_degree = Chart(statement, solves_limits_for=LOW_DEGREE_FIELDS).low_degree
    feature_sets = [STATE_ONLY, ALL_FEATURES]
    if Letter.ZETA2_STAR in {*statement.start, *statement.floor}:  # it bounds the gradients at x*
        feature_sets.insert(1, GRADIENTS_AT_MINIMISER)
    function_counts = (1, 2) if statement.take is Take.LAST else (1,)  # a linear rate may add one that falls faster
    mu_choices = (False, True) if "mu" in low_degree else (False,)
    n_choices = (False, True) if "n" in low_degree else (False,)
    choices = itertools.product(mu_choices, feature_sets, n_choices, function_counts)
    for scales_mu, features, depends_on_n, functions in choices:
        yield ProofForm(features, functions, depends_on_n, scales_mu)


def _cover_region(statement: RateStatement, scales_mu: bool) -> list[Chart]:
    """Return charts that cover the statement's region.  In each, the limit has one leading monomial."""
    low_degree = tuple(field for field in LOW_DEGREE_FIELDS if not (field == "mu" and scales_mu))
    whole = Chart(statement, rounds_limit=bool(statement.constants), solves_limits_for=low_degree)
    charts = _make_needed_cuts(whole)
    if not all(chart.respects_limits for chart in charts):  # cuts compare monomials, but the limits' constants differ
        charts = _make_needed_cuts(replace(whole, solves_limits_for=()))
    return charts


def _make_needed_cuts(chart: Chart) -> list[Chart]:
    cut = chart.needed_cut
    if cut is None or len(chart.cuts) == MAX_NEEDED_CUTS:
        return [chart]
    return [part for half in chart.split(cut) for part in _make_needed_cuts(half)]


def _try_form(chart: Chart, form: ProofForm, depth: int) -> ParametricSDP:
    """Return the program of a form, or raise NoProof if it has no solution at this depth.

    A V with all features loses those that it does not need, since their weights would have sizes that are no monomials.
    """
    sdp = _solvable_sdp(chart, form, depth)
    if form.features != ALL_FEATURES:
        return sdp
    had_longest_step = _allows_longest_step(sdp, depth)
    for feature in range(len(chart.round.features.vectors)):
        with suppress(NoProof):
            smaller = _solvable_sdp(chart, form._replace(without=(*sdp.system.form.without, feature)), depth)
            # A feature may be needless for very short steps alone.
            if not had_longest_step or _allows_longest_step(smaller, depth):
                sdp = smaller
    return sdp


def _solvable_sdp(chart: Chart, form: ProofForm, depth: int) -> ParametricSDP:
    sdp = ParametricSDP(System(chart, form))
    sdp.walk_to([depth] * sdp.variable_count)
    return sdp


def _allows_longest_step(sdp: ParametricSDP, depth: int) -> bool:
    """Return whether a step near the limit has a proof, where all other variables are at this depth."""
    others = [depth] * (sdp.variable_count - 1)
    try:
        with_shorter_step = sdp.walk_to([2, *others])
        sdp.move_to([NEAR_LIMIT, *(fmpq(1, 2**k) for k in others)], with_shorter_step)
    except NoProof:
        return False
    return True


# --- the limit on the step size --------------------------------------------------------------------------------------


def _prove_for_longest_steps(
    statement: RateStatement, for_shortest_steps: Sequence[ParametricSDP], divisors: Sequence[int]
) -> list[ChartProof]:
    """Return proofs in the form of these programs, for the limit over the first divisor that has them."""
    failures = []
    failed_polynomials = 0
    for k, divisor in enumerate(divisors):
        passed_corners = False
        try:
            sdps = for_shortest_steps
            if k < len(divisors) - 1:
                shortened = statement.with_limits_divided_by(divisor)
                sdps = [_with_statement(sdp, shortened) for sdp in for_shortest_steps]
            for sdp in sdps:
                _require_corners(sdp, may_shorten=len(divisors) > 1)
            passed_corners = True
            return _prove_on_charts(sdps, MAX_FURTHER_CUTS)
        except NoProof as why:
            _log.debug("the step over %d: %s", divisor, why)
            failures.append(why)
        failed_polynomials += passed_corners
        if failed_polynomials == MAX_FAILURES:
            break
    raise _most_informative(failures)


def _with_statement(sdp: ParametricSDP, statement: RateStatement) -> ParametricSDP:
    return ParametricSDP(System(replace(sdp.system.chart, statement=statement), sdp.system.form))


def _require_corners(sdp: ParametricSDP, may_shorten: bool) -> None:
    """Raise NoProof unless the longest step has a proof near each corner of the box of the parameters."""
    # After a cut, a parameter may depend on the first variable.  Beyond the limit, it would then leave its range.
    moves_a_parameter = any(monomial[0] for monomial in sdp.system.chart.uncut_variables[1:])
    sdp.require_corners(BEYOND_LIMIT if may_shorten and not moves_a_parameter else NEAR_LIMIT)


# --- the polynomials -------------------------------------------------------------------------------------------------


def _prove_on_charts(sdps: Sequence[ParametricSDP], cuts_left: int) -> list[ChartProof]:
    """Return proofs that cover these programs' charts."""
    # All solves at single points come first, since they are quick and may end the search.
    measured = [(sdp, _measure_scales(sdp)) for sdp in sdps]
    return [proof for sdp, scales in measured for proof in _prove_or_cut(sdp, scales, cuts_left)]


def _measure_scales(sdp: ParametricSDP) -> Scales:
    """Return the measured exponents of the weights, the multipliers and the matrices' diagonal entries."""
    if sdp.system.chart.binding_limits:  # a limit such as gamma <= p^2/mu restricts mu or n on this chart
        with suppress(NoProof):  # floating point may fail there
            sdp.improve_bases_on_axes()
    return sdp.measure_scales()


def _prove_or_cut(sdp: ParametricSDP, scales: Scales, cuts_left: int) -> list[ChartProof]:
    """Return a proof on the program's chart, or else proofs on parts of it."""
    chart, form = sdp.system.chart, sdp.system.form
    try:
        return [_find_polynomials(sdp, scales)]
    except NoProof:
        if chart.round.has_vanishing_features:  # the weight of beta m may need a pole at beta = 0, so V gets m itself
            with suppress(NoProof):
                divided = ParametricSDP(System(replace(chart, divides_features=True), form))
                return _prove_on_charts([divided], cuts_left=0)
        cut = exponents.best_cut(scales)
        if cut is None or not cuts_left:
            raise
    _log.debug("cut %s after %s", cut, chart.cuts)
    return _prove_on_charts([ParametricSDP(System(half, form)) for half in chart.split(cut)], cuts_left - 1)


def _find_polynomials(sdp: ParametricSDP, scales: Scales) -> ChartProof:
    """Return the proof of the first ansatz that has a solution."""
    failures = []
    for ansatz in _ansatzes(sdp, scales):
        try:
            numbers = ansatz.solve()
        except NoProof as why:
            _log.debug("polynomials: %s", why)
            failures.append(why)
            continue
        return simplify_proof(ansatz, numbers)
    raise _most_informative(failures)


def _ansatzes(sdp: ParametricSDP, scales: Scales) -> Iterator[Ansatz]:
    """Yield an ansatz for each way to round the measured exponents that gives other monomials."""
    chart = sdp.system.chart
    roundings: list[Callable[[Scales], list[Exponents]]] = [exponents.from_all_points]
    if chart.binding_limits:
        roundings.append(exponents.from_corner)
    roundings.append(exponents.from_faces)
    if sdp.variable_count > 2 and not chart.cuts:
        roundings.append(exponents.from_short_steps)
    for monomials in dict.fromkeys(tuple(rounding(scales)) for rounding in roundings):
        yield Ansatz(sdp, monomials, degree=1, elevation=0, extra_monomials=_ratios_of_floor_terms(sdp))

    # A bound with given constants cannot grow to make room.  It gets higher degrees, and the scales of a looser bound.
    if not chart.statement.constants:
        yield Ansatz(sdp, exponents.from_all_points(scales), degree=2, elevation=1)
        loose = ParametricSDP(sdp.system, looseness=LOOSENESS)
        yield Ansatz(loose, exponents.from_all_points(loose.measure_scales()), degree=2, elevation=1)


def _ratios_of_floor_terms(sdp: ParametricSDP) -> list[Exponents]:
    """Return the monomials that lead from a term of the floor to a smaller one, if a term vanishes at m = n.

    The floor is the part of the bound that does not fall with k.  If all n workers are sampled, the variance of the
    sample vanishes and the smaller term is left.  So the polynomials must be able to express it.
    """
    chart = sdp.system.chart
    if not chart.statement.counts_absent_workers:
        return []
    ones = dict.fromkeys(chart.statement.constants, 1)
    ratios = []
    for total in chart.statement.floor.values():
        terms = (chart.evaluate(substituted(term, ones)) for term in sp.Add.make_args(total))
        for first, second in itertools.permutations(terms, 2):
            ratios.append(order_of(first / second, chart.variable_count)[: sdp.variable_count])
    return [ratio for ratio in dict.fromkeys(ratios) if min(ratio) >= 0]
