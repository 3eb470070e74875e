"""Attacks on many claims share one budget.  Most time goes where measured/bound is highest.

Progress is stored and resumed.
"""

import json
import math
import re
import time
import warnings
from collections.abc import Iterator, Mapping
from dataclasses import replace
from functools import partial
from pathlib import Path

from verify_rates._arguments.userfile import load_all
from verify_rates._work.processes import KILLED, side_by_side
from verify_rates.checks._attacks.attack import attack, can_be_attacked
from verify_rates.checks._attacks.points.record import Attack
from verify_rates.checks._base.records import Json, Progress
from verify_rates.checks._base.verdicts import Verdict, judge, shown
from verify_rates.checks.reports._keys import key, reusable
from verify_rates.checks.reports._store import Store, StoreWarning, write_entry
from verify_rates.checks.reports.result import Result
from verify_rates.errors import UsageError
from verify_rates.theory._notation.units import seconds as as_seconds
from verify_rates.theory.claims import Claim, claims

SLICE = 2.0  # seconds for one claim before the next choice


def budget(text: str | float) -> tuple[float, float]:
    """``(seconds, points a claim)`` from a time such as ``5m``, or from ``200 points``.

    >>> budget("30s"), budget("5m"), budget("200 points")
    ((30.0, inf), (300.0, inf), (inf, 200))
    """
    if points := re.fullmatch(r"\s*(\d+)\s*points?\s*", str(text)):
        if not int(points[1]):
            raise UsageError("an attack needs at least 1 point.")
        return math.inf, int(points[1])
    minutes = re.fullmatch(r"\s*(\d+(?:\.\d*)?)\s*m\s*", str(text))
    try:
        seconds = 60 * float(minutes[1]) if minutes else as_seconds(text, "an attack")
    except UsageError as error:
        raise UsageError(
            f"{error} An attack takes a time, such as 30s or 5m, or a number of points, such as '200 points'."
        ) from None
    if seconds <= 0:
        raise UsageError("an attack needs some time, such as 30s or 5m.")
    return float(seconds), math.inf


def attacked(
    results: Mapping[str, Result], own: Mapping[str, Claim], settings: Json, jobs: int, fresh: bool, tell: Progress
) -> tuple[dict[str, Result], bool]:
    """``(the results with their attacks, whether the user interrupted)``.  All share ``settings["attack"]``.

    Claims in ``own`` exist in this process alone.  They are not stored, and neither is an attack by points.
    """
    campaign = _Campaign(results, own, settings, jobs)
    if not fresh:
        campaign.resume()
    interrupted = False
    try:
        campaign.run(tell)
    except KeyboardInterrupt:
        interrupted = True
    joined_results = {name: joined(result, campaign.attacks.get(name)) for name, result in results.items()}
    return joined_results, interrupted


def joined(result: Result, found: Attack | None) -> Result:
    """The result with what the attack found.  A counterexample is one more check, and its witness comes first."""
    if found is None or (result.verdict is Verdict.REFUTED and not found.check):
        return result
    if not found.check:
        return replace(result, message=f"{result.message}; {found.sentence}", attack=found)
    checks = [found.check, *result.checks]
    detail = found.check.message and f" ({found.check.message})"
    border = found.border and f"; {found.border}"
    message = f"false at {shown(found.beaten)}{detail}{border}"
    verdict = judge(result.claim, checks)
    return replace(result, checks=checks, verdict=verdict, message=message, attack=found, scope="", certificates={})


class _Campaign:
    """The attacks on all claims, by the ids of the claims."""

    def __init__(self, results: Mapping[str, Result], own: Mapping[str, Claim], settings: Json, jobs: int) -> None:
        self.results = results
        self.own = own
        self.settings = settings
        self.jobs = jobs
        self.seconds, self.points = budget(settings["attack"])
        self.timed = math.isfinite(self.seconds)
        self.waiting = [name for name, result in results.items() if can_be_attacked(result.claim)]
        self.files = {name: self._file(results[name].claim) for name in self.waiting if self.timed and name not in own}
        self.attacks: dict[str, Attack] = {}

    def _file(self, claim: Claim) -> Path:
        entry = key(claim, suite="attack", seed=self.settings["seed"], files=tuple(self.settings["files"]))
        return Store().path(entry)

    def resume(self) -> None:
        for name, file in self.files.items():
            if reusable(self.results[name].claim, self.settings["files"]) and (earlier := _read(file)):
                self.attacks[name] = earlier

    def run(self, tell: Progress) -> None:
        until = time.perf_counter() + self.seconds
        while True:
            self.waiting = [name for name in self.waiting if name not in self.attacks or not self.attacks[name].over]
            seconds_left = until - time.perf_counter()
            if not self.waiting or seconds_left <= 0:
                return
            for name, advanced in self._turn(seconds_left):
                self._note(name, advanced)
            tell(self._event(until - time.perf_counter() if self.timed else None))

    def _turn(self, seconds_left: float) -> Iterator[tuple[str, Attack | None]]:
        """Advance the most urgent attacks, one for each process."""
        names = sorted(self.waiting, key=self._urgency, reverse=True)[: self.jobs]
        half_a_fair_share = self.seconds * self.jobs / len(self.waiting) / 2
        seconds = min(SLICE, seconds_left, half_a_fair_share) if self.timed else math.inf
        so_far = {name: self.attacks.get(name) for name in names}
        work = partial(_advanced, self.own, so_far, self.settings, seconds, self.points)
        if len(names) > 1 and not self.own:
            return side_by_side(work, names, self.jobs, code=self.settings["files"], names=names)
        return ((name, work(name)) for name in names)

    def _urgency(self, name: str) -> tuple[bool, float]:
        """Each claim that stands gets one turn.  After that, its time is in proportion to its measured/bound."""
        result = self.results[name]
        so_far = self.attacks.get(name, Attack([]))
        stands = result.verdict is not Verdict.REFUTED  # a refuted claim only lacks its border
        ratio = max(result.tightness or 0.0, so_far.ratio) if stands else 0.0
        return stands and name not in self.attacks, min(max(ratio, 0.1), 1.0) / (1 + so_far.spent)

    def _note(self, name: str, advanced: Attack | None) -> None:
        if advanced is None or not self.timed:
            self.waiting.remove(name)
        if advanced is None:
            warnings.warn(f"the attack on {name} stopped: {KILLED}", StoreWarning, stacklevel=2)
            return
        self.attacks[name] = advanced
        if name in self.files:
            _write(self.files[name], advanced)

    def _event(self, seconds_left: float | None) -> Json:
        """The highest measured/bound so far, and the refutations."""
        refuted = [name for name, record in self.attacks.items() if record.beaten]
        standing = [(record.ratio, name) for name, record in self.attacks.items() if record.ratio and not record.beaten]
        ratio, closest = max(standing, default=(0.0, ""))
        return {
            "event": "attacked",
            "id": closest,
            "ratio": ratio,
            "points": sum(record.points for record in self.attacks.values()),
            "refuted": refuted,
            "left": seconds_left,
        }


def _advanced(
    own: Mapping[str, Claim],
    so_far: Mapping[str, Attack | None],
    settings: Json,
    seconds: float,
    points: float,
    name: str,
) -> Attack:
    claim = own.get(name) or claims(*load_all(settings["files"]))[name]
    return attack(claim, seconds, points=points, seed=settings["seed"], so_far=so_far[name])


def _write(file: Path, record: Attack) -> None:
    try:
        write_entry(file, record.to_json(resumable=True))
    except OSError as error:
        warnings.warn(f"the attack is not kept: {error.strerror or error}", StoreWarning, stacklevel=2)


def _read(file: Path) -> Attack | None:
    """What an earlier attack left; None where there is nothing to read."""
    try:
        return Attack.from_json(json.loads(file.read_text()))
    except OSError, ValueError, KeyError, TypeError:
        return None
