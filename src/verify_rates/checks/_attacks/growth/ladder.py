"""Follow the ratio of runs in the plane to ever larger N, until it crosses the bound or levels off.

A ladder belongs to one family of problems, and each of its rungs has ten times the rounds of the one before.  The
hardest problem changes with N, so each rung is searched anew, and its best run is its top.  The ratio is measured/bound
or, if the bound has unknown constants, the least constant that covers the run.  A place gives each parameter its
distance from a plain value, in powers of ten.

A bound with known constants is refuted by one confirmed run above it.  An order, such as O(1/N), is refuted only if the
constant is large and still grows.  ``refutations`` shares the work among the ladders, ``Ladder.climb_to`` adds rungs,
and ``_confirmed`` repeats a run with the full check.
"""

from __future__ import annotations

import itertools
import math
from collections.abc import Iterator
from typing import NamedTuple

from verify_rates.checks._attacks.faces.climb import CLEAR
from verify_rates.checks._attacks.faces.terms import VIOLATED
from verify_rates.checks._attacks.growth.climb import Effort, climbed, tops
from verify_rates.checks._attacks.growth.needs import LONG_RUN, SUSPECT, TOO_LARGE
from verify_rates.checks._attacks.growth.paths import Path, followed, judged_far_out, smallest
from verify_rates.checks._attacks.growth.plane import STEEPNESS, STEPS_A_UNIT, PlaneProbe
from verify_rates.checks._attacks.growth.probe import Ratios
from verify_rates.checks._attacks.growth.space import Place
from verify_rates.checks._attacks.growth.transients import is_transient
from verify_rates.checks._attacks.growth.unbounded import HIGHEST_POWER, STEADY_SHARE, UNCOVERED
from verify_rates.checks._base.letters import NotApplicable
from verify_rates.checks._base.trust import Broken
from verify_rates.checks._base.verdicts import Check, Verdict, outcome
from verify_rates.checks._by_runs.plane.check import check_plane
from verify_rates.errors import Unsupported, UsageError

SEARCHED, SCANNED, TUNED, HIGHEST = 3, 4, 5, 7  # the last rungs with a whole search, every steepness, a climb, any run
LAST_RUNGS = (0.3, 0.6, 0.7, 0.8, 0.9, 1.0)  # decades beyond the highest rung; the least that may decide is tried
SPARE = 1.02  # that rung is aimed so much higher than it must get
FINE = 600  # parts of a power
GROWTH = 1.1  # of the ratio from rung to rung; with less it has levelled off
STEADY_RUNGS, STEADY_GROWTH = 4, 1.5
SEARCH = Effort(scattered=20, climb=35, starts=1, strides=(2, 1, 0.3), is_thorough=True)
TUNING = Effort(scattered=0, climb=60, starts=1, strides=(0.5, 0.2, 0.05), is_thorough=True)
MOST_WORK = 6000  # of all ladders of a claim, after which no further one goes beyond the tuned rungs


class Top(NamedTuple):
    place: Place
    reading: Ratios


class Refutation(NamedTuple):
    check: Check
    path: Path


class Ladder:
    """``rungs`` has the best run of each rung.  If it ``grows``, the ratio had not levelled off at the last one."""

    def __init__(self, probe: PlaneProbe, seed: str) -> None:
        self.probe, self.seed = probe, seed
        self.is_order = bool(probe.claim.unknown_constants)
        self.constant = TOO_LARGE if self.is_order else 1.0
        self.rungs: list[Top] = []
        self.transient: list[Top] = []  # earlier rungs, whose large constant has fallen again
        self.height = -1

    @property
    def path(self) -> Path:
        places, readings = zip(*self.rungs[-STEADY_RUNGS:], strict=True)
        return Path(list(places), list(readings), grows=self.grows, limit="N")

    @property
    def _gains(self) -> list[float]:
        return [b.reading.ratio / a.reading.ratio for a, b in itertools.pairwise(self.rungs[-STEADY_RUNGS:])]

    @property
    def grows(self) -> bool:
        return len(self.rungs) > 1 and self._gains[-1] >= GROWTH

    @property
    def keeps_growing(self) -> bool:
        """Whether the ratio grew on all the last rungs, up to runs that are too long to be searched."""
        return len(self.rungs) >= STEADY_RUNGS and min(self._gains) >= GROWTH and self.rungs[-1].place["N"] > TUNED

    @property
    def _explodes(self) -> bool:
        return self._gains[-1] > 10**HIGHEST_POWER or self.path.ratio >= UNCOVERED

    @property
    def _may_level_off(self) -> bool:
        """Whether the growth with N has slowed down, or the method has only begun to converge."""
        *earlier, last = self._gains
        if self._explodes:
            return not judged_far_out(self.probe, self.path).grows
        if self.transient and not earlier:
            return True
        return last < min(earlier, default=last) ** STEADY_SHARE or is_transient(self.probe, self.rungs[-1].place)

    @property
    def _is_worth_a_rung(self) -> bool:
        if not self.probe.sets_rounds:
            return self.height < 0
        if self.height < SEARCHED:
            return True
        if len(self.rungs) < 2:  # a condition may ask for a large N
            return self.height < TUNED and bool(self.probe.space.least_steps or self.transient)
        may_cross = not self.is_order and self.rungs[-1].reading.ratio * self._gains[-1] > VIOLATED
        has_grown = math.prod(self._gains[-2:]) >= STEADY_GROWTH  # a lucky run on the rung before may hide the growth
        is_open = self.grows or ((may_cross or has_grown) and self.height < TUNED)
        return is_open and self.rungs[-1].place["N"] == self.height

    def climb_to(self, highest: int) -> Refutation | None:
        while self.height < highest and self._is_worth_a_rung:
            self.height += 1
            if self._add_rung(self.height) and (refutation := self._from_last_rung()):
                return refutation
        return self._from_steady_growth() if self.is_order and highest == HIGHEST else None

    def _add_rung(self, decades: float) -> bool:
        probe = self.probe
        probe.set_rounds(decades)
        enough = 5 * CLEAR * self.constant
        places = list(self._continued(decades))
        if decades <= SEARCHED or not places:
            places += tops(probe, SEARCH, f"{self.seed} {decades}", enough)
        if decades <= SCANNED:
            flatter = ({STEEPNESS: -halves / 2} for halves in range(round(4 * decades) + 2))
            places += [probe.space.moved(probe.space.origin, move, in_box=False) for move in flatter]
        best = max(places, key=lambda place: probe.read(place).ratio, default=None)
        if best is not None and decades <= TUNED:
            effort = TUNING._replace(climb=TUNING.climb * (1 + 10**decades / STEPS_A_UNIT / 2))
            best = climbed(probe, best, lambda reading: reading.ratio, effort, enough, in_box=False)
        if best is None or not probe.read(best).ratio:
            return False
        if self.is_order and self.rungs and self.path.ratio > max(TOO_LARGE, STEADY_GROWTH * probe.read(best).ratio):
            self.transient += self.rungs
            self.rungs = []
        self.rungs.append(Top(best, probe.read(best)))
        return True

    def _continued(self, decades: float) -> Iterator[Place]:
        """The last top at a larger N.  Its parameters go on like the powers of N that they followed, or they stay.

        Where runs are too long for a climb, a slow drift such as 1/log(N) goes on too.  The longest repeat one move.
        """
        if not self.rungs:
            return
        space, last = self.probe.space, self.rungs[-1].place
        for before, _ in reversed(self.rungs[-3:-1]):
            powers = {name: (last[name] - before[name]) / (last["N"] - before["N"]) for name in space.names}
            for parts in (6, 2) if decades <= TUNED else (6, 2, FINE) if decades <= TUNED + 1 else (FINE,):
                moves = {name: round(parts * power) / parts * (decades - last["N"]) for name, power in powers.items()}
                yield space.moved(last, {name: last[name] + move for name, move in moves.items()}, in_box=False)
                if decades > TUNED + 1:
                    return
        yield space.moved(last, {"N": decades}, in_box=False)

    def _from_last_rung(self) -> Refutation | None:
        """An unknown constant must also grow: with N, or with other parameters."""
        place, reading = self.rungs[-1]
        path = self.path
        if self.is_order and self.height <= SEARCHED:
            is_large = reading.ratio > math.sqrt(SUSPECT)
            path = followed(self.probe, place, 5 * CLEAR * self.constant, SEARCH) if is_large else path
        if path.ratio <= VIOLATED * self.constant or (self.is_order and not path.grows):
            return None
        if self.is_order and self.height > SEARCHED and self._may_level_off:
            return None
        if refutation := self._confirmed(path, self.constant):
            return refutation
        self.probe.forget_above(VIOLATED * self.constant)
        self.rungs = [top for top in self.rungs if top.reading.ratio <= VIOLATED * self.constant]
        return None

    def _from_steady_growth(self) -> Refutation | None:
        """Step by step, a constant that grows like a root of N cannot get very large.  It must grow steadily."""
        if not self.keeps_growing:
            return None
        gains = self._gains
        decades = next((one for one in LAST_RUNGS if self.path.ratio * gains[-1] ** one > SPARE * SUSPECT), None)
        if min(gains) < STEADY_GROWTH or decades is None or self._may_level_off:
            return None
        if self.path.ratio <= VIOLATED * SUSPECT and not self._keeps_its_pace(decades):
            return None
        reading = self.rungs[-1].reading
        is_enough = reading.ratio > VIOLATED * SUSPECT and reading.spot().point["N"] >= LONG_RUN
        return self._confirmed(self.path, SUSPECT) if is_enough else None

    def _keeps_its_pace(self, decades: float) -> bool:
        """Whether the constant goes on growing on a last rung, which is so many decades higher."""
        least = self.path.ratio * self._gains[-1] ** (STEADY_SHARE * decades)
        return self._add_rung(self.rungs[-1].place["N"] + decades) and self.path.ratio >= least

    def _confirmed(self, path: Path, constant: float) -> Refutation | None:
        """The full check of a small run at the end of the path."""
        probe = self.probe
        least = constant * min(CLEAR, 1 + 0.8 * (path.ratio / constant - 1))
        spots = [path.readings[-1].spot(least if constant == self.constant else math.inf)]
        if self.height <= SEARCHED:
            spots.insert(0, probe.read(smallest(probe, path.places[-1], least)).spot(least))
        constants = dict.fromkeys(probe.claim.unknown_constants, constant)
        for spot in spots:
            try:
                check = check_plane(probe.claim, constants | probe.face.where(spot.point))
            except (NotApplicable, Broken, Unsupported, UsageError):
                continue
            if outcome(check) is Verdict.REFUTED:
                return Refutation(check, path)
        return None


def refutations(ladders: list[Ladder]) -> Iterator[tuple[Ladder, Refutation]]:
    """Short runs of all families come first.  The longest ones go to the families with the highest ratios."""
    for highest in (2, TUNED, HIGHEST):
        for ladder in sorted(ladders, key=lambda one: -one.path.ratio if one.rungs else 0):
            is_spent = sum(one.probe.work for one in ladders if one.height > TUNED) > MOST_WORK
            if not is_spent and (refutation := ladder.climb_to(highest)):
                yield ladder, refutation
