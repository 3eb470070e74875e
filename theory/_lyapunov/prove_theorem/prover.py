"""Prove a statement for all values of its parameters.  A fixed ladder tries richer and richer forms of the proof.

The statement is a bound whose constants may be unknown (``statement.py``).  A *form* says what the Lyapunov function V
may depend on.  The *scales* are the monomials that give the sizes of V's weights and of the multipliers.

    for each form: V reads the state or gradients too; its weights depend on n or not; one function or two
        for the largest step size, and then a half, a quarter and an eighth of it
            solve at the corners, learn the scales, and seek polynomials
            if there are none, try other scales, and vectors of V that vanish nowhere
            if there are still none, cut the box along a diagonal, and do the same on both halves

For example, error feedback is proved on the first rung, with ``V = a (f(z) - inf f) + b |e|^2``.  Here e is the error
memory, and z is the virtual model, which x would be if all errors had been applied.

``prove`` sets the time limit for ``ladder``, which runs through ``_forms``.  ``_cover`` divides the region into boxes,
``_attempt`` is the loop over the step sizes, and ``_proofs`` does the last two lines.  ``proved_like`` skips the
ladder, and reuses the boxes and forms of an earlier proof.
"""

from __future__ import annotations

import itertools
import logging
from collections.abc import Iterator, Sequence
from contextlib import suppress
from dataclasses import replace
from functools import cache, partial

import numpy as np
import sympy as sp
from flint import fmpq

from verify_rates._support.threads import one_thread
from verify_rates.errors import Unsupported
from verify_rates.theory._formulas.field import OutOfTime, time_limit
from verify_rates.theory._lyapunov.proof.rate_program import Take
from verify_rates.theory._lyapunov.prove_theorem.ansatz import (
    Ansatz,
    at_the_corner,
    at_the_faces,
    for_short_steps,
    settled,
)
from verify_rates.theory._lyapunov.prove_theorem.barrier import load_solver
from verify_rates.theory._lyapunov.prove_theorem.charts import PLAIN_FIELDS, Chart, Cut
from verify_rates.theory._lyapunov.prove_theorem.family import BEYOND, ROOM, Family, Scales
from verify_rates.theory._lyapunov.prove_theorem.proof import ChartProof, LetterProof, joined
from verify_rates.theory._lyapunov.prove_theorem.reading import ALL_FEATURES, FIELDS, GRADIENTS_AT_MINIMISER, Form
from verify_rates.theory._lyapunov.prove_theorem.scalars import Exponents, order_of
from verify_rates.theory._lyapunov.prove_theorem.statement import NoProof, NoProofAtPoint, RateStatement, substituted
from verify_rates.theory._lyapunov.prove_theorem.system import System
from verify_rates.theory._lyapunov.prove_theorem.tidying import tidied
from verify_rates.theory._symbolic.scripts.random_round import Letter

MAX_SECONDS = 60.0  # of counted work
MAX_NEEDED_CUTS = 6  # in a row, for the limits of the step size
MAX_FURTHER_CUTS = 2  # in a row, for sizes that are no monomials
MAX_FAILURES = 2  # of the polynomials of one form, at ever shorter steps
TRIAL_DEPTHS = (8, 5)  # a form must have a proof where all variables are 2^-depth; at the first, doubles may fail
DIFFERENT_SLOPES = 0.5
NEARLY_LONGEST = fmpq(63, 64)  # a given limit may leave no room at all
_log = logging.getLogger(__name__)


def prove(statement: RateStatement, seconds: float = MAX_SECONDS, divisors: Sequence[int] = (1,)) -> LetterProof:
    """The proof, with the unknown constants nearly least.  Otherwise NoProof, with the reason.

    The limits of the step size are divided by the first of the ``divisors`` that has a proof of the simplest form.
    """
    load_solver()
    try:
        with time_limit(seconds), one_thread():
            return ladder(statement, divisors)
    except OutOfTime:
        raise NoProof(f"the search gave up after {seconds:g} s") from None
    except Unsupported as why:
        raise NoProof(f"not supported: {why}") from None


def ladder(statement: RateStatement, divisors: Sequence[int]) -> LetterProof:
    """The same, within the caller's time limit."""
    excluded = Chart(statement).tested()
    cover = cache(partial(_cover, statement.shortened(divisors[-1])))
    reasons = []
    passed = False
    for depth, form in itertools.product(TRIAL_DEPTHS, _forms(statement)):
        if depth != TRIAL_DEPTHS[0] and passed:
            break
        try:
            shortest = [_leanest(chart, form, depth) for chart in cover(form.scales_mu)]
            passed |= depth == TRIAL_DEPTHS[0]
            charts = _attempt(statement, shortest, divisors)
        except NoProof as why:
            _log.debug("%s: %s", form, why)
            reasons.append(why)
            continue
        return joined(charts, excluded)
    raise _furthest(reasons)


def proved_like(proof: LetterProof, statement: RateStatement) -> LetterProof:
    """A statement that differs from the proof's in its numbers alone, on the same charts and in the same forms."""
    families = []
    for one in proof.charts:
        families.append(Family(System(replace(one.chart, statement=statement), one.form)))
        families[-1].try_corners(NEARLY_LONGEST)
    return joined(_covered(families, cuts_left=0), proof.excluded)


def _furthest(reasons: Sequence[NoProof]) -> NoProof:
    return min(reversed(reasons), key=lambda why: isinstance(why, NoProofAtPoint))


def _forms(statement: RateStatement) -> Iterator[Form]:
    """The simplest first."""
    plain = Chart(statement, limited=PLAIN_FIELDS).plain
    reads = [FIELDS, ALL_FEATURES]
    if Letter.ZETA2_STAR in {*statement.start, *statement.floor}:
        reads.insert(1, GRADIENTS_AT_MINIMISER)
    functions = (1, 2) if statement.take is Take.LAST else (1,)
    of_mu, of_n = ((False, True) if field in plain else (False,) for field in ("mu", "n"))
    for scales_mu, read, depends_on_n, count in itertools.product(of_mu, reads, of_n, functions):
        yield Form(read, count, depends_on_n, scales_mu)


def _resolved(chart: Chart) -> list[Chart]:
    """Charts that cover this one, and need no cut."""
    cut = chart.needed_cut
    if cut is None or len(chart.cuts) == MAX_NEEDED_CUTS:
        return [chart]
    return [one for half in chart.cut(cut) for one in _resolved(half)]


def _tried(chart: Chart, form: Form, depth: int) -> Family:
    family = Family(System(chart, form))
    family.walk([depth] * family.count)
    return family


def _has_longest_step(family: Family, depth: int) -> bool:
    """Where all other variables are at this depth."""
    others = [depth] * (family.count - 1)
    try:
        family.moved(family.walk([2, *others]), [NEARLY_LONGEST, *(fmpq(1, 2**k) for k in others)])
    except NoProof:
        return False
    return True


def _leanest(chart: Chart, form: Form, depth: int) -> Family:
    """Idle features would leave sizes that are no monomials.  A feature may be idle for very short steps alone."""
    family = _tried(chart, form, depth)
    if form.reads != ALL_FEATURES:
        return family
    had_longest_step = _has_longest_step(family, depth)
    for feature in range(len(chart.round.features.vectors)):
        with suppress(NoProof):
            leaner = _tried(chart, form._replace(without=(*family.system.form.without, feature)), depth)
            if not had_longest_step or _has_longest_step(leaner, depth):
                family = leaner
    return family


def _cover(statement: RateStatement, scales_mu: bool) -> list[Chart]:
    """The charts of its region.  All forms share them, so that the step is read once."""
    limited = tuple(field for field in PLAIN_FIELDS if not (field == "mu" and scales_mu))
    whole = Chart(statement, rounded=bool(statement.constants), limited=limited)
    charts = _resolved(whole)
    if not all(chart.keeps_limits for chart in charts):  # their constants differ
        charts = _resolved(replace(whole, limited=()))
    return charts


def _at_divisor(statement: RateStatement, shortest: Sequence[Family], divisors: Sequence[int], k: int) -> list[Family]:
    """The families for the limit over one of the divisors.  NoProofAtPoint unless its corners have proofs."""
    families = list(shortest)
    if k < len(divisors) - 1:
        own = statement.shortened(divisors[k])
        families = [Family(System(replace(one.system.chart, statement=own), one.system.form)) for one in shortest]
    for family in families:
        may_leave = len(divisors) > 1 and not any(image[0] for image in family.system.chart.images[1:])
        family.try_corners(BEYOND if may_leave else NEARLY_LONGEST)  # no parameter may leave its range
    return families


def _attempt(statement: RateStatement, shortest: Sequence[Family], divisors: Sequence[int]) -> list[ChartProof]:
    """With the longest step that has a proof of their form.  Polynomials that fail twice will fail again."""
    reasons = []
    failures = 0
    for k, divisor in enumerate(divisors):
        families: list[Family] = []
        try:
            families = _at_divisor(statement, shortest, divisors, k)
            return _covered(families, MAX_FURTHER_CUTS)
        except NoProof as why:
            _log.debug("the step over %d: %s", divisor, why)
            reasons.append(why)
        failures += bool(families)
        if failures == MAX_FAILURES:
            break
    raise _furthest(reasons)


def _scales(family: Family) -> Scales:
    if family.system.chart.binding:
        with suppress(NoProof):  # doubles may fail there
            family.straighten_on_axes()
    return family.scales()


def _covered(families: Sequence[Family], cuts_left: int) -> list[ChartProof]:
    """Proofs on charts that cover theirs.  All solves at points come first: they are quick, and may end the search."""
    measured = [(family, _scales(family)) for family in families]
    return [proof for family, scales in measured for proof in _proofs(family, scales, cuts_left)]


def _proofs(family: Family, scales: Scales, cuts_left: int) -> list[ChartProof]:
    """On the family's chart, or else on parts of it."""
    system = family.system
    try:
        return [_proof(family, scales)]
    except NoProof:
        if system.chart.has_fading_features:
            with suppress(NoProof):
                return _covered([Family(System(replace(system.chart, lasting=True), system.form))], cuts_left=0)
        cut = _telling_cut(scales)
        if cut is None or not cuts_left:
            raise
    _log.debug("cut %s after %s", cut, system.chart.cuts)
    return _covered([Family(System(half, system.form)) for half in system.chart.cut(cut)], cuts_left - 1)


def _telling_cut(scales: Scales) -> Cut | None:
    """The two variables whose order matters most.  Across their diagonal, sizes trade a power of one for the other."""
    changes = scales.slopes[:, None] - scales.slopes  # between any two points
    trades = np.minimum(changes[..., :, None], -changes[..., None, :])
    totals = np.sum(trades, axis=(0, 1, 2), where=trades > DIFFERENT_SLOPES)
    i, j = sorted(map(int, np.unravel_index(totals.argmax(), totals.shape)))
    return (i, j) if totals[i, j] else None


def _between_terms(family: Family) -> list[Exponents]:
    """The quotients of the floor's terms.  Where the variance of a sample vanishes, a smaller term is left."""
    chart = family.system.chart
    if not chart.statement.counts_absent_workers:
        return []
    ones = dict.fromkeys(chart.statement.constants, 1)
    quotients = []
    for total in chart.statement.floor.values():
        terms = (chart.scalar(substituted(term, ones)) for term in sp.Add.make_args(total))
        for first, second in itertools.permutations(terms, 2):
            quotients.append(order_of(first / second, chart.count)[: family.count])
    return [one for one in dict.fromkeys(quotients) if min(one) >= 0]


def _ansatzes(family: Family, scales: Scales) -> Iterator[Ansatz]:
    """A given bound gets higher degrees too, and the scales of a looser one."""
    readings = [settled, *[at_the_corner] * bool(family.system.chart.binding), at_the_faces]
    readings += [for_short_steps] * (family.count > 2 and not family.system.chart.cuts)
    for orders in dict.fromkeys(tuple(reading(scales)) for reading in readings):
        yield Ansatz(family, orders, degree=1, elevation=0, further=_between_terms(family))
    if not family.system.chart.statement.constants:
        yield Ansatz(family, settled(scales), degree=2, elevation=1)
        roomy = Family(family.system, ROOM)
        yield Ansatz(roomy, settled(roomy.scales()), degree=2, elevation=1)


def _proof(family: Family, scales: Scales) -> ChartProof:
    reasons = []
    for ansatz in _ansatzes(family, scales):
        try:
            numbers = ansatz.solve()
        except NoProof as why:
            _log.debug("polynomials: %s", why)
            reasons.append(why)
            continue
        return tidied(ansatz, numbers)
    raise _furthest(reasons)
