"""The order in which an attack tries the points of a domain, and the test of one point.

``candidates`` yields edges and corners of the domain first, and then a low-discrepancy sequence.  Every other candidate
is a neighbour of a point with the highest measured/bound so far.  The order depends on the claim and the seed alone, so
an attack continues where an earlier one stopped.  ``tried`` checks a point quickly, and repeats a violation with the
full check.  Both keep their progress in a ``Front``.

An attack looks for parameter values at which a claim is false.  The ``arena`` measures the claim at a point, by a worst
case or by runs: quickly with ``scout``, and reliably with ``confirm``.
"""

import itertools
import math
import zlib
from collections.abc import Callable, Iterator
from dataclasses import replace

import numpy as np

from verify_rates._support.lazy_imports import later
from verify_rates.checks._attacks.points.arenas import Arena, Exact
from verify_rates.checks._attacks.points.domain import COUNT, Domain, Range
from verify_rates.checks._attacks.points.record import Front
from verify_rates.checks._attacks.points.summands import largest_term
from verify_rates.checks._base.records import NotApplicable, Values
from verify_rates.checks._base.verdicts import Check, State, Verdict, failure, outcome, shown
from verify_rates.errors import Unsupported, UsageError
from verify_rates.theory.protocols.evidence import IDENTITY_RTOL

with later():
    from scipy.stats.qmc import Halton

MAX_EXCLUDED = 300  # candidates in a row that are excluded or known: then the domain counts as exhausted
MAX_UNANSWERED = 40  # points without any answer: then this way to measure the claim does not apply
POINTS_BEFORE_CLIMB = 20
MARK_CHANCE = 0.15  # that a parameter of the sequence takes a special value or an end


def candidates(domain: Domain, front: Front, seed: int) -> Iterator[Values]:
    """Yield new points of the domain, from where the recorded search has stopped."""
    sequence = itertools.chain(domain.opening(np.random.default_rng([seed, 1])), _halton_points(domain, seed))
    planned = itertools.islice(sequence, (front.drawn + 1) // 2, None)  # the odd draws came from it
    seen = set(front.seen)
    excluded = 0
    while excluded < MAX_EXCLUDED:
        front.drawn += 1
        # Each draw has a generator of its own, so that a resumed search needs no stored random state.
        rng = np.random.default_rng([seed, 3, front.drawn])
        proposal = next(planned) if front.drawn % 2 else _draw_near_best(domain, front, rng)
        if proposal is None:
            continue
        point = domain.admitted(proposal, rng)
        checksum = zlib.crc32(shown(point).encode())
        too_long = front.steps < math.inf and point["N"] > front.steps
        if checksum in seen or too_long or not domain.has(point):
            excluded += 1
            continue
        excluded = 0
        seen.add(checksum)
        front.seen.append(checksum)
        yield point


def _halton_points(domain: Domain, seed: int) -> Iterator[Values]:
    """Yield points that fill the domain evenly.  Now and then a parameter takes a special value or an end."""
    sequence = Halton(len(domain.ranges), seed=seed)
    rng = np.random.default_rng([seed, 2])

    def value(allowed: Range, fraction: float) -> object:
        return allowed.marks[int(fraction * len(allowed.marks))] if rng.random() < MARK_CHANCE else allowed.at(fraction)

    while True:
        for fractions in sequence.random(64).tolist():
            yield dict(zip(domain.ranges, map(value, domain.ranges.values(), fractions), strict=True))


def _draw_near_best(domain: Domain, front: Front, rng: np.random.Generator) -> Values | None:
    """Draw a neighbour of the best point of some region; None while too few points are known."""
    if not front.peaks or front.points < POINTS_BEFORE_CLIMB:
        return None
    _, stored = front.peaks[str(rng.choice(sorted(front.peaks)))]
    peak = domain.read(stored)
    return domain.neighbour(peak, rng) if peak else None


def checked(check_at: Callable[[Values], Check], point: Values) -> Check:
    """Run a check at a point, and turn an exception into the status of the result."""
    try:
        return check_at(point)
    except NotApplicable, UsageError, Unsupported:
        status: str = State.NOT_APPLICABLE
    except Exception as error:  # the point counts as undecided, and the search goes on
        status = failure(f"{type(error).__name__}: {error}")
    return Check("attack", point, None, math.nan, math.nan, status=status)


def tried(arena: Arena, front: Front, point: Values) -> Check | None:
    """Measure the claim at a point, and record the result.  Return a refutation if the full check confirms one."""
    check = checked(arena.scout, point)
    if outcome(check) is Verdict.REFUTED:
        check = checked(arena.confirm, point)
    verdict = outcome(check)
    # A worst case is an interval, and the point counts as decided only if all of it keeps the bound.
    if verdict is not Verdict.REFUTED and isinstance(arena, Exact):
        verdict = outcome(replace(check, proves=True))
    if verdict is not Verdict.INCONCLUSIVE:
        _record_point(arena.domain, front, point, check)
    elif check.state not in (State.NOT_APPLICABLE, State.UNSUPPORTED):
        front.note_undecided(arena.domain.actual(point), check.message if check.state is State.OK else check.status)
    front.over = not front.points and len(front.seen) >= MAX_UNANSWERED
    return check if verdict is Verdict.REFUTED else None


def _record_point(domain: Domain, front: Front, point: Values, check: Check) -> None:
    """Count a decided point, and keep it if it is the best of its region."""
    reached = ratio(check)
    values = domain.actual(point)
    front.points += 1
    front.note_ratio(reached, values)
    if domain.claim.bound:
        front.note_term(largest_term(domain.claim, values | check.parameters.get("letters", {})), reached)
    region = _region(domain, point)
    peak_ratio, _ = front.peaks.get(region, (0.0, None))
    if reached > peak_ratio:
        front.peaks[region] = (reached, point)


def _region(domain: Domain, point: Values) -> str:
    """Return "trivial" for a point with one step, one worker or one local step, and else "other".

    Such points often attain a bound and never beat it.  They would draw the whole search to themselves.
    """
    counts = [name for name in ("N", "n", "H") if len(domain.ranges.get(name, COUNT).marks) > 1]
    return "trivial" if any(point.get(name) == 1 for name in counts) else "other"


def ratio(check: Check) -> float:
    """Return measured/bound, or its inverse for a lower bound; 0 for a count of violations or a rounding error."""
    if not check.bound or check.bound < 0 or check.bound == IDENTITY_RTOL:
        return 0.0
    over = check.lower / check.bound
    under = check.bound / check.upper if check.upper > 0 else 0.0
    return {"<=": over, ">=": under, "==": max(over, under)}[check.relation]
