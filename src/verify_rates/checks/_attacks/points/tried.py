"""The points that an attack tries in one arena.

An arena is one way to measure a claim at a point, such as exact worst cases or runs.  Its front records the points so
far, and the peaks: those with the highest measured/bound.

``candidates`` yields edges and corners of the domain first, and then a low-discrepancy sequence.  Between them come
neighbours of the peaks.  The order depends on the claim and the seed alone, so an attack continues where an earlier one
stopped.  ``tried`` checks a point quickly, and repeats a violation with the full check.
"""

from __future__ import annotations

import itertools
import math
import zlib
from collections.abc import Callable, Iterator
from dataclasses import replace

import numpy as np

from verify_rates._support.later import later
from verify_rates.checks._attacks.points.arenas import Arena, Exact
from verify_rates.checks._attacks.points.domain import COUNT, Domain, Range
from verify_rates.checks._attacks.points.record import Front
from verify_rates.checks._attacks.points.summands import largest_term
from verify_rates.checks._base.letters import NotApplicable
from verify_rates.checks._base.records import Values
from verify_rates.checks._base.verdicts import Check, State, Verdict, outcome, shown
from verify_rates.errors import Unsupported, UsageError
from verify_rates.theory.protocols.evidence import IDENTITY_RTOL

with later():
    from scipy.stats.qmc import Halton

MAX_EXCLUDED = 300  # candidates in a row that are excluded or known: then the domain counts as exhausted
MAX_UNANSWERED = 40  # points without any answer: then the arena does not apply
POINTS_BEFORE_CLIMB = 20
MARK_CHANCE = 0.15  # that a letter of the sequence takes a special value or an end


def candidates(domain: Domain, front: Front, seed: int) -> Iterator[Values]:
    """Yield new points of the domain.  The sequence continues where the front stopped."""
    sequence = itertools.chain(domain.opening(np.random.default_rng([seed, 1])), _spread(domain, seed))
    planned = itertools.islice(sequence, (front.drawn + 1) // 2, None)
    seen = set(front.seen)
    excluded = 0
    while excluded < MAX_EXCLUDED:
        front.drawn += 1
        rng = np.random.default_rng([seed, 3, front.drawn])
        proposal = next(planned) if front.drawn % 2 else _near_a_peak(domain, front, rng)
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


def _spread(domain: Domain, seed: int) -> Iterator[Values]:
    sequence = Halton(len(domain.ranges), seed=seed)
    rng = np.random.default_rng([seed, 2])

    def value(letter: Range, share: float) -> object:
        return letter.marks[int(share * len(letter.marks))] if rng.random() < MARK_CHANCE else letter.at(share)

    while True:
        for shares in sequence.random(64).tolist():
            yield dict(zip(domain.ranges, map(value, domain.ranges.values(), shares), strict=True))


def _near_a_peak(domain: Domain, front: Front, rng: np.random.Generator) -> Values | None:
    if not front.peaks or front.points < POINTS_BEFORE_CLIMB:
        return None
    _, stored = front.peaks[rng.choice(sorted(front.peaks))]
    peak = domain.read(stored)
    return domain.neighbour(peak, rng) if peak else None


def checked(check_at: Callable[[Values], Check], point: Values) -> Check:
    """The check at a point; an error becomes its status."""
    try:
        return check_at(point)
    except (NotApplicable, UsageError, Unsupported):
        status: str = State.NOT_APPLICABLE
    except Exception as error:  # the point counts as undecided, and the search goes on
        status = f"{type(error).__name__}: {error}"
    return Check("attack", point, None, math.nan, math.nan, status=status)


def tried(arena: Arena, front: Front, point: Values) -> Check | None:
    """Measure at a point and note it in the front.  Return the refutation there, if the full check confirms one."""
    check = checked(arena.scout, point)
    if outcome(check) is Verdict.REFUTED:
        check = checked(arena.confirm, point)
    verdict = outcome(check)
    if verdict is not Verdict.REFUTED and isinstance(arena, Exact):  # its other end has to keep the bound
        verdict = outcome(replace(check, proves=True))
    if verdict is not Verdict.INCONCLUSIVE:
        _note(arena.domain, front, point, check)
    elif check.state not in (State.NOT_APPLICABLE, State.UNSUPPORTED):
        front.note_undecided(arena.domain.actual(point), check.message if check.state is State.OK else check.status)
    front.over = not front.points and len(front.seen) >= MAX_UNANSWERED
    return check if verdict is Verdict.REFUTED else None


def _note(domain: Domain, front: Front, point: Values, check: Check) -> None:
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
    """One step, one worker or one local step often attains a bound and never beats it, so such points climb apart."""
    counts = [name for name in ("N", "n", "H") if len(domain.ranges.get(name, COUNT).marks) > 1]
    return "trivial" if any(point.get(name) == 1 for name in counts) else "other"


def ratio(check: Check) -> float:
    """Measured/bound, and its inverse for a lower bound; 0 where the check counts violations or measures rounding."""
    if not check.bound or check.bound < 0 or check.bound == IDENTITY_RTOL:
        return 0.0
    over = check.lower / check.bound
    under = check.bound / check.upper if check.upper > 0 else 0.0
    return {"<=": over, ">=": under, "==": max(over, under)}[check.relation]
