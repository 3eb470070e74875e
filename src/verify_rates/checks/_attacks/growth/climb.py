"""Local search for the parameters at which runs come closest to each term of a bound.

It works on one family of problems, and on log points: each parameter as its distance from a plain value, in powers of
ten (decades).  The ratio of a run is measured/bound or, with unknown constants, the least constant that covers it.

``find_peaks`` first evaluates random points in a box around the plain values.  For each term of the bound it then goes
uphill from the best of them.  Its score counts the other terms many times, so that they cannot hide this one:

    score = error / (this term + 30 * the other terms).

``maximise`` is the coordinate search that does this, and a local maximum is called a peak.

The caller follows each peak to more extreme parameters, in search of a counterexample.  A plain value is a simple one,
such as n = 1.  The problems of a family are quadratics with only some sources of error, such as noise alone.
"""

import itertools
import math
import random
from collections.abc import Callable, Iterator
from functools import partial
from typing import NamedTuple

from verify_rates.checks._attacks.growth.evaluator import Evaluator, Ratios
from verify_rates.checks._attacks.growth.formulas import symbols_used_by
from verify_rates.checks._attacks.growth.needed_constant import TOO_LARGE
from verify_rates.checks._attacks.growth.space import LogPoint, Space
from verify_rates.checks._attacks.points.domain import START
from verify_rates.checks._base.records import Numbers

GAIN = 1.03  # a move counts if it raises the score by this factor
FAR = 2.0  # decades at which each parameter of a term is tried
HOPELESS = 4  # refused runs, after which a family without any result is given up

Score = Callable[[Ratios], float]


class Effort(NamedTuple):
    """The size of a search.  Work is counted in runs.

    Attributes
    ----------
    scattered, climb : the work for random starting points, and for each local search.
    starts : the number of local searches for each term.
    strides : the lengths of their moves, in decades.
    is_thorough : parameters also move in pairs, and the caller adds its dearer stages.
    """

    scattered: float
    climb: float
    starts: int
    strides: tuple[float, ...]
    is_thorough: bool


QUICK = Effort(scattered=12, climb=20, starts=1, strides=(3, 1, 0.3), is_thorough=False)
USUAL = Effort(scattered=30, climb=35, starts=1, strides=(3, 1, 0.3), is_thorough=True)
FINE = Effort(scattered=0, climb=80, starts=1, strides=(0.3, 0.1, 0.03), is_thorough=False)
ISOLATING = Effort(scattered=0, climb=40, starts=1, strides=(3, 1), is_thorough=True)
THOROUGH = Effort(scattered=120, climb=110, starts=2, strides=(3, 1, 0.3), is_thorough=True)


def find_peaks(evaluator: Evaluator, effort: Effort, seed: str, enough: float) -> Iterator[LogPoint]:
    """Yield a local maximum for each term of the bound.  A ratio of ``enough`` ends a climb at once."""
    log_points = _draw_starts(evaluator, effort, random.Random(seed), enough)
    if not log_points:
        return
    _fix_units(evaluator, log_points[0])
    best = max(log_points, key=lambda log_point: evaluator.evaluate(log_point).ratio)
    terms = [term for term in range(len(evaluator.terms)) if _can_be_tested(evaluator, term, log_points)]
    if evaluator.evaluate(best).ratio >= enough or not terms:
        yield maximise(evaluator, best, _ratio, effort, enough)
    for term in terms:
        score = partial(Ratios.ratio_to_term, term=term)
        ranked = sorted(log_points, key=lambda log_point: -score(evaluator.evaluate(log_point)))
        for start in ranked[: effort.starts]:
            peak = maximise(evaluator, start, score, effort, enough)
            yield peak
        # These runs yield no peak.  They stay in the cache, from which the coverage is read.
        _try_extreme_parameters(evaluator, peak, term)
        if evaluator.claim.unknown_constants:
            _isolate_term(evaluator, peak, term)
    if effort.is_thorough and terms:
        yield maximise(evaluator, best, _ratio, effort, enough)


def _isolate_term(evaluator: Evaluator, peak: LogPoint, term: int) -> None:
    """Look for a run that would refute the order without this term.  The other terms must all but vanish in it."""
    # An order such as O(1/N) is refuted with the constant TOO_LARGE, so the others must be small even then.
    alone = partial(Ratios.ratio_to_term, term=term, others=TOO_LARGE * 100)
    if alone(evaluator.evaluate(peak)) < evaluator.evaluate(peak).ratio_to_term(term) / 2:
        maximise(evaluator, peak, alone, ISOLATING, math.inf, in_box=False)


def _ratio(result: Ratios) -> float:
    return result.ratio


def _draw_starts(evaluator: Evaluator, effort: Effort, rng: random.Random, enough: float) -> list[LogPoint]:
    """Return starting points: plain ones, and then random corners of the box.  Those without a run are left out."""
    space = evaluator.space
    # The second plain point has ten times the workers, local steps and rounds, and a short step.
    larger = {name: -FAR if name == space.step_size else 1 for name in _counts_and_step_size(space)}
    plain = [space.origin, space.moved(space.origin, larger)]
    until = evaluator.work + effort.scattered
    log_points: list[LogPoint] = []
    for log_point in itertools.chain(plain, (_draw_corner(space, rng) for _ in itertools.count())):
        if (ratio := evaluator.evaluate(log_point).ratio) > 0:
            log_points.append(log_point)
        is_hopeless = not log_points and len(evaluator.refusals) >= HOPELESS
        extra_work = 0 if log_points else effort.scattered  # until the first run is found
        if ratio >= enough or is_hopeless or evaluator.work >= until + extra_work:
            break
    return log_points


def _counts_and_step_size(space: Space) -> list[str]:
    return [name for name in space.names if name in ("H", "n", "N", space.step_size)]


def _draw_corner(space: Space, rng: random.Random) -> LogPoint:
    """Draw a point at which each parameter is plain, or lies some way towards an end of its range."""
    decades: Numbers = {}
    for name in space.names:
        low, high, _ = space.ends[name]
        # A parameter moves only to a side on which its range has some room.
        signs = [sign for sign, room in ((-1, -low), (1, high)) if room > 0.7] or [0]
        # L and the size of a single source of error mostly set the units.
        if name not in ("L", *space.family.sources) or len(space.family.sources) > 1 + space.settles:
            size = rng.choice((0, 0, 0.1, 0.25, 0.5, 0.75, 1)) * min(space.width(name), max(-low, high))
            decades[name] = rng.choice(signs) * size
    chosen = {name: rng.choice(options) for name, options in space.choices.items()}
    return space.moved(space.origin | chosen, decades)


def _fix_units(evaluator: Evaluator, log_point: LogPoint) -> None:
    """Stop moving L and the size of the first source of error, if a tenth of it leaves the ratio the same.

    That is usual, since most claims hold in any units of x and f.
    """
    space = evaluator.space
    for name in ("L", *evaluator.sources[:1]):
        if name in space.names:
            other = evaluator.evaluate(space.moved(log_point, {name: log_point[name] - 1}))
            if math.isclose(other.ratio, evaluator.evaluate(log_point).ratio, rel_tol=0.05):
                space.idle.add(name)


def _can_be_tested(evaluator: Evaluator, term: int, log_points: list[LogPoint]) -> bool:
    """Return whether this family's sources of error show in the term."""
    has_start = not symbols_used_by(evaluator.claim, [evaluator.terms[term]]).isdisjoint(START)
    if evaluator.space.settles and has_start:  # the start is set here, and not searched
        return False
    return any(evaluator.evaluate(log_point).fractions[term].max() > 0 for log_point in log_points)


def _neighbours(space: Space, log_point: LogPoint, stride: float, in_pairs: bool, in_box: bool) -> Iterator[LogPoint]:
    """Yield the moves of one parameter, and then of two: along gamma*H = 1, only both together gain."""
    names = space.moving
    for name, sign in itertools.product(names, (-1, 1)):
        yield space.moved(log_point, {name: log_point[name] + sign * stride}, in_box)
    for name, options in space.choices.items():
        yield from (log_point | {name: option} for option in options)
    if not in_pairs:
        return
    for (a, b), (sign_a, sign_b) in itertools.product(itertools.combinations(names, 2), _SIGNS):
        yield space.moved(log_point, {a: log_point[a] + sign_a * stride, b: log_point[b] + sign_b * stride}, in_box)


_SIGNS = ((1, -1), (-1, 1), (1, 1), (-1, -1))


def maximise(
    evaluator: Evaluator, log_point: LogPoint, score: Score, effort: Effort, enough: float, in_box: bool = True
) -> LogPoint:
    """Maximise the score by coordinate search, until nothing gains, the work is spent, or the ratio is ``enough``.

    Outside of the box, runs have many digits if needed.
    """
    until = evaluator.work + effort.climb
    evaluate = evaluator.evaluate if in_box else evaluator.evaluate_precisely
    best = score(evaluate(log_point))
    passes = [(stride, False) for stride in effort.strides]
    if effort.is_thorough:
        passes.append((1.0, True))
    while True:
        before = best
        for stride, in_pairs in passes:
            least_gain = 1 + (GAIN - 1) * min(stride, 1) ** 2  # near a maximum, the gain is quadratic in the move
            for number in itertools.count():  # each move starts from the best log point so far
                moves = _neighbours(evaluator.space, log_point, stride, in_pairs, in_box)
                trial = next(itertools.islice(moves, number, None), None)
                if evaluator.work >= until or evaluate(log_point).ratio >= enough:
                    return log_point
                if trial is None:
                    break
                if trial != log_point and (reached := score(evaluate(trial))) > best * least_gain:
                    log_point, best = trial, reached
        if best == before:
            return log_point


def _try_extreme_parameters(evaluator: Evaluator, peak: LogPoint, term: int) -> None:
    """Run each parameter at its plain value and far from it, to see whether the runs stay close to the term.

    A term that lacks a factor does not name its parameter, so all are tried.
    """
    space = evaluator.space
    for name in evaluator.parameters:
        trials = [space.moved(peak, {name: 0})]
        if abs(peak[name]) < FAR:  # otherwise the peak itself is the far point
            far = [space.moved(peak, {name: decades}) for decades in (FAR, -FAR)]
            trials += [point for point in far if abs(point[name]) >= FAR / 2 + 0.5][:1]  # its range may end sooner
        for trial in trials:
            score, at_peak = (evaluator.evaluate(point).ratio_to_term(term) for point in (trial, peak))
            # A term of higher order in the step size may have taken over, and a shorter step removes it.
            if score < at_peak / 10 and space.step_size:
                evaluator.evaluate(space.moved(trial, {space.step_size: peak[space.step_size] - FAR}))
