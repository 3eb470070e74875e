"""Local search for the parameters at which runs come closest to each term of a bound.

A face is a family of test problems with one shape of function and chosen sources of error, such as noise alone.  A
place gives each parameter its distance from a plain value, in powers of ten.  A probe runs the method at a place, and
returns the ratios as a reading.  The ratio is measured/bound or, if the bound has unknown constants, the least constant
that covers the run.

``tops`` first reads scattered places in a box around the plain values.  For each term of the bound it then climbs from
the best of them, with a score that counts the other terms many times, so that they cannot hide this one.  ``climbed``
moves one or two parameters at a time while the score rises, and the place where it ends is a top.
"""

from __future__ import annotations

import itertools
import math
import random
from collections.abc import Callable, Iterator
from functools import partial
from typing import NamedTuple

from verify_rates.checks._attacks.growth.formulas import letters_behind
from verify_rates.checks._attacks.growth.needs import TOO_LARGE
from verify_rates.checks._attacks.growth.probe import Probe, Ratios
from verify_rates.checks._attacks.growth.space import Place, Space
from verify_rates.checks._attacks.points.domain import START
from verify_rates.checks._base.records import Numbers

GAIN = 1.03  # a move counts if it raises the score by this factor
FAR = 2.0  # decades at which each parameter of a term is tried
HOPELESS = 4  # refused runs, after which a face without any result is given up

Score = Callable[[Ratios], float]


class Effort(NamedTuple):
    """The work, in runs, for scattered places and for each climb; and the decades of a climb's moves."""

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


def tops(probe: Probe, effort: Effort, seed: str, enough: float) -> Iterator[Place]:
    """The end of each climb.  A place whose ratio is ``enough`` ends a climb at once."""
    places = _scattered(probe, effort, random.Random(seed), enough)
    if not places:
        return
    _fix_units(probe, places[0])
    best = max(places, key=lambda place: probe.read(place).ratio)
    terms = [term for term in range(len(probe.terms)) if _belongs(probe, term, places)]
    if probe.read(best).ratio >= enough or not terms:
        yield climbed(probe, best, _ratio, effort, enough)
    for term in terms:
        score = partial(Ratios.towards, term=term)
        ranked = sorted(places, key=lambda place: -score(probe.read(place)))
        for start in ranked[: effort.starts]:
            top = climbed(probe, start, score, effort, enough)
            yield top
        _try_far_letters(probe, top, term)
        if probe.claim.unknown_constants:
            _isolate(probe, top, term)
    if effort.is_thorough and terms:
        yield climbed(probe, best, _ratio, effort, enough)


def _isolate(probe: Probe, top: Place, term: int) -> None:
    """Look for a run that would refute the order without this term.  The other terms must all but vanish in it."""
    alone = partial(Ratios.towards, term=term, others=TOO_LARGE * 100)
    if alone(probe.read(top)) < probe.read(top).towards(term) / 2:
        climbed(probe, top, alone, ISOLATING, math.inf, in_box=False)


def _ratio(reading: Ratios) -> float:
    return reading.ratio


def _scattered(probe: Probe, effort: Effort, rng: random.Random, enough: float) -> list[Place]:
    """Plain places first, and then corners of the box.  Those that say nothing are left out."""
    space = probe.space
    plain = [
        space.origin,
        space.moved(space.origin, {name: -FAR if name == space.step_size else 1 for name in _counts(space)}),
    ]
    until = probe.work + effort.scattered
    places: list[Place] = []
    for place in itertools.chain(plain, (_corner(space, rng) for _ in itertools.count())):
        if (ratio := probe.read(place).ratio) > 0:
            places.append(place)
        is_hopeless = not places and len(probe.refusals) >= HOPELESS
        if ratio >= enough or is_hopeless or probe.work >= until + (0 if places else effort.scattered):
            break
    return places


def _counts(space: Space) -> list[str]:
    return [name for name in space.names if name in ("H", "n", "N", space.step_size)]


def _corner(space: Space, rng: random.Random) -> Place:
    decades: Numbers = {}
    for name in space.names:
        low, high, _ = space.ends[name]
        signs = [sign for sign, room in ((-1, -low), (1, high)) if room > 0.7] or [0]
        if name not in ("L", *space.face.sources) or len(space.face.sources) > 1 + space.settles:
            size = rng.choice((0, 0, 0.1, 0.25, 0.5, 0.75, 1)) * min(space.width(name), max(-low, high))
            decades[name] = rng.choice(signs) * size
    chosen = {name: rng.choice(options) for name, options in space.choices.items()}
    return space.moved(space.origin | chosen, decades)


def _fix_units(probe: Probe, place: Place) -> None:
    """Most claims do not depend on the units of x and f.  Then L and the size of a single source need no moves."""
    space = probe.space
    for name in ("L", *probe.sources[:1]):
        if name in space.names:
            other = probe.read(space.moved(place, {name: place[name] - 1}))
            if math.isclose(other.ratio, probe.read(place).ratio, rel_tol=0.05):
                space.idle.add(name)


def _belongs(probe: Probe, term: int, places: list[Place]) -> bool:
    """Whether the face's sources of error show in the term.  A start that is set only costs steps."""
    if probe.space.settles and not letters_behind(probe.claim, [probe.terms[term]]).isdisjoint(START):
        return False
    return any(probe.read(place).shares[term].max() > 0 for place in places)


def _neighbours(space: Space, place: Place, stride: float, in_pairs: bool, in_box: bool) -> Iterator[Place]:
    """One parameter moves.  On a ridge only two together gain."""
    names = space.moving
    for name, sign in itertools.product(names, (-1, 1)):
        yield space.moved(place, {name: place[name] + sign * stride}, in_box)
    for name, options in space.choices.items():
        yield from (place | {name: option} for option in options)
    for (a, b), (sign_a, sign_b) in itertools.product(itertools.combinations(names, 2) if in_pairs else (), _SIGNS):
        yield space.moved(place, {a: place[a] + sign_a * stride, b: place[b] + sign_b * stride}, in_box)


_SIGNS = ((1, -1), (-1, 1), (1, 1), (-1, -1))


def climbed(probe: Probe, place: Place, score: Score, effort: Effort, enough: float, in_box: bool = True) -> Place:
    """The best place that moves by the effort's strides reach.  Outside of the box, runs have many digits if needed."""
    until = probe.work + effort.climb
    read = probe.read if in_box else probe.read_closely
    best = score(read(place))
    passes = [(stride, False) for stride in effort.strides] + [(1.0, True)] * effort.is_thorough
    while True:
        before = best
        for stride, in_pairs in passes:
            for number in itertools.count():  # each move starts from the best place so far
                trial = next(
                    itertools.islice(_neighbours(probe.space, place, stride, in_pairs, in_box), number, None), None
                )
                if probe.work >= until or read(place).ratio >= enough:
                    return place
                if trial is None:
                    break
                if trial != place and (reached := score(read(trial))) > best * (1 + (GAIN - 1) * min(stride, 1) ** 2):
                    place, best = trial, reached
        if best == before:
            return place


def _try_far_letters(probe: Probe, top: Place, term: int) -> None:
    """Show for each parameter whether runs stay close to the term when it is far out.

    A term that lacks a factor does not name its parameter, so all are tried.
    """
    space = probe.space
    for name in probe.parameters:
        near, far = space.moved(top, {name: 0}), [space.moved(top, {name: decades}) for decades in (FAR, -FAR)]
        wide = [place for place in far if abs(place[name]) >= FAR / 2 + 0.5]
        for moved in [near] if abs(top[name]) >= FAR else [near, *wide[:1]]:
            if probe.read(moved).towards(term) < probe.read(top).towards(term) / 10 and space.step_size:
                probe.read(space.moved(moved, {space.step_size: top[space.step_size] - FAR}))
