"""Whether the ratio of runs to a bound keeps growing as the parameters become more extreme.

The ratio is measured/bound or, if the bound has unknown constants, the least constant that covers the run.  A place
gives each parameter its distance from a plain value, in powers of ten.  A probe runs the method at a place, and returns
the ratios as a reading.  A path multiplies the distances by ``STRETCH`` again and again, so that n = 100 becomes 1000
and then about 30,000.  It goes on while each step raises the ratio by the factor ``GROWTH``.  A cut is an end of a
range that the search sets, and not the claim; growth up to a cut counts as growth.

``followed`` first returns the parameters that do not matter to plain values, and then builds the path.
``judged_far_out`` tests a huge constant beyond the path's end.  ``smallest`` walks back to a simple counterexample.
"""

from __future__ import annotations

import itertools
from dataclasses import dataclass, replace

from verify_rates.checks._attacks.faces.face import NO_BOUND
from verify_rates.checks._attacks.growth.climb import Effort, climbed
from verify_rates.checks._attacks.growth.probe import Probe, Ratios
from verify_rates.checks._attacks.growth.space import Place
from verify_rates.checks._attacks.growth.transients import is_limited
from verify_rates.checks._attacks.growth.unbounded import LEAST_GROWTH, endless_growth

STRETCH, SHORT_STRETCH = 1.5, 1.2  # of the decades, from one place of a path to the next; the second near a limit
GROWTH = 1.3  # of the ratio in such a step, at least
GROWTH_AT_A_CUT = 0.6  # the least power of a parameter with which the ratio grows up to the search's limit for it
NEAR = 0.6  # decades; a parameter that is nearer to its plain value stays where it is
KEPT = 0.7  # the share of its ratio that a place keeps when parameters return to plain values
MOST_STEPS = 8
POLISHING = Effort(scattered=0, climb=400, starts=1, strides=(1, 3), is_thorough=False)


@dataclass(frozen=True)
class Path:
    """Places with rising ratios.  If it ``grows``, the ratio has not settled at the last one."""

    places: list[Place]
    readings: list[Ratios]
    grows: bool
    limit: str = ""  # the parameter whose range ended it
    cause: str = ""  # why a huge constant grows without end

    @property
    def ratio(self) -> float:
        return self.readings[-1].ratio


def _scaled(probe: Probe, place: Place, factor: float, names: list[str]) -> Place:
    return probe.space.moved(place, {name: place[name] * factor for name in names}, in_box=False)


def _far_names(probe: Probe, place: Place) -> list[str]:
    return [name for name in probe.space.moving if abs(place[name]) > NEAR]


def plainer(probe: Probe, place: Place, least: float, factors: tuple[float, ...]) -> Place:
    """The place with its decades multiplied by these factors, one parameter at a time, where the ratio allows it."""
    for factor in factors:
        for name in probe.space.names:
            nearer = round(place[name] * factor * 2) / 2
            trial = probe.space.moved(place, {name: nearer}, in_box=False)
            if trial != place and probe.read_closely(trial, like=place).ratio >= least:
                place = trial
    return place


def followed(probe: Probe, top: Place, goal: float, effort: Effort) -> Path:
    """The path through a place.  It ends where the ratio has settled or reached the goal, or where the search must."""
    top = plainer(probe, top, KEPT * probe.read(top).ratio, (0, 0.5, 0.75) if effort.is_thorough else (0,))
    if not probe.claim.unknown_constants:
        return _stretched(probe, top, goal, effort)
    if _unlimited_names(probe, top) == ["N"]:  # short steps delay the point where the constant levels off
        goal = NO_BOUND
    path = _stretched(probe, top, goal, effort)
    last = path.readings[-1].ratios
    rises_with_n = (
        not path.grows
        and path.ratio >= goal
        and len(last) > 1
        and last[-1] == last.max() > GROWTH * last[len(last) // 2]
    )
    if path.ratio >= NO_BOUND or rises_with_n:
        return judged_far_out(probe, path)
    return path if _unlimited_names(probe, path.places[-1]) else replace(path, grows=False)


def judged_far_out(probe: Probe, path: Path) -> Path:
    """A path to a huge constant grows only if the runs beyond its end show that."""
    end = path.places[-1]
    cause = endless_growth(probe, end, {name: end[name] for name in _far_names(probe, end)})
    return replace(path, grows=bool(cause), cause=cause)


def _unlimited_names(probe: Probe, place: Place) -> list[str]:
    return [name for name in _far_names(probe, place) if not is_limited(probe, place, name)]


def _stretched(probe: Probe, top: Place, goal: float, effort: Effort) -> Path:
    inner = _scaled(probe, top, 1 / STRETCH, _far_names(probe, top))
    read = probe.read_closely if effort.is_thorough else probe.read
    places, readings = [inner, top], [read(inner), read(top)]
    if readings[-1].ratio >= NO_BOUND:
        return Path(places[1:], readings[1:], grows=True)
    if readings[1].ratio < GROWTH * readings[0].ratio and not _growing_at_a_cut(probe, top):
        return Path(places[1:], readings[1:], grows=False)
    if probe.claim.unknown_constants:  # a constant that is large from the start must still grow
        goal = min(max(goal, LEAST_GROWTH * readings[0].ratio), NO_BOUND)
    for _ in range(MOST_STEPS):
        place, reading = _further(probe, places[-1], effort, is_growing=len(places) > 2)
        if reading.ratio < GROWTH * readings[-1].ratio:
            limit = _growing_at_a_cut(probe, places[-1])
            if len(places) > 3:  # several parameters may have to move together, and one of them cannot
                limit = limit or next((name for name in _at_a_cut(probe, places[-1]) if name != "tau"), "")
            is_stopped = bool(limit) or (len(places) > 2 and not reading.ratio)
            return Path(places, readings, grows=is_stopped, limit=limit)
        places.append(place)
        readings.append(reading)
        if reading.ratio >= goal:
            break
    return Path(places, readings, grows=True)


def _further(probe: Probe, place: Place, effort: Effort, is_growing: bool) -> tuple[Place, Ratios]:
    """The next place.  All far parameters move on, or only the furthest; on a path that has grown, a climb helps."""
    read = probe.read_closely if effort.is_thorough else probe.read
    wanted = GROWTH * read(place).ratio
    names = _far_names(probe, place)
    furthest = max((abs(place[name]) for name in names), default=0)
    directions = [names, [name for name in names if abs(place[name]) > furthest / 2]]
    trials = []
    for stretch, direction in itertools.product((STRETCH, SHORT_STRETCH)[: 1 + is_growing], directions):
        trials.append(_scaled(probe, place, stretch, direction))
        if read(trials[-1]).ratio >= wanted:
            return trials[-1], read(trials[-1])
    best = max(trials, key=lambda trial: read(trial).ratio)
    if is_growing and effort.is_thorough:
        best = climbed(probe, best, lambda reading: reading.ratio, POLISHING, STRETCH * wanted, in_box=False)
    return best, read(best)


def _at_a_cut(probe: Probe, place: Place) -> list[str]:
    """The parameters at the end of the search's range."""
    ends = probe.space.ends
    return [name for name in probe.space.moving if ends[name].is_cut and place[name] >= ends[name].high - 0.01]


def _growing_at_a_cut(probe: Probe, place: Place) -> str:
    """One of them with which the ratio still grows."""
    for name in _at_a_cut(probe, place):
        before = probe.read_closely(place | {name: place[name] - 0.3}, like=place).ratio
        if probe.read_closely(place, like=place).ratio > before * 2**GROWTH_AT_A_CUT > 0:
            return name
    return ""


def smallest(probe: Probe, place: Place, least: float) -> Place:
    """A place nearer to the plain one whose ratio is still at least this."""
    for factor in (0.5, 0.7, 0.85):
        trial = _scaled(probe, place, factor, _far_names(probe, place))
        if probe.read_closely(trial, like=place).ratio >= least:
            place = trial
    return plainer(probe, place, least, factors=(0, 0.5, 0.8, 1))
