"""The whole search on a claim: long delays, then each face whose runs have exact expectations."""

from __future__ import annotations

import math
from collections.abc import Mapping
from dataclasses import replace

from verify_rates.checks.attacks._growth.climb import Effort, climbed, tops
from verify_rates.checks.attacks._growth.coverage import Coverage, Ranges, coverage_of
from verify_rates.checks.attacks._growth.delays import Delays, tested_delays
from verify_rates.checks.attacks._growth.finding import Finding, untested
from verify_rates.checks.attacks._growth.paths import Path, followed, smallest
from verify_rates.checks.attacks._growth.probe import Probe, confirmed, where
from verify_rates.checks.attacks._growth.space import LONGEST_DELAY, Place
from verify_rates.checks.attacks.attack_climb import CLEAR
from verify_rates.checks.attacks.attack_faces import NO_BOUND, OF_THE_SHAPE, Face, Shape, faces_of
from verify_rates.checks.attacks.attack_terms import VIOLATED
from verify_rates.checks.attacks.summands import least_constant
from verify_rates.checks.base.verdicts import Check, Verdict, outcome, shown
from verify_rates.errors import Unsupported
from verify_rates.theory.claims import Claim

TOO_LARGE = 1e4  # a bound with unknown constants is refuted if a witness on a growing path beats it with this constant
SUSPECT = 100.0  # one that needs a larger constant does not pass
MOST_FAILURES = 4  # of full checks, after which no more estimates are checked
FINE = Effort(scattered=0, climb=80, starts=1, strides=(0.3, 0.1, 0.03), is_thorough=False)


def searched(
    claim: Claim, effort: Effort, seed: int = 0, furthest: bool = False, others: Mapping[str, float] | None = None
) -> Finding:
    """The finding on a claim whose conditions have no unknown constants.

    ``furthest`` tries still longer delays.  ``others`` has the highest ratios of some terms in another search.
    """
    try:
        faces = [face for face in faces_of(claim) if not face.stepwise]
    except Unsupported as reason:
        return untested(str(reason).rstrip("."))
    if not faces:
        return untested("its runs have no exact expectation")
    if not effort.is_thorough:
        faces = [face for face in faces if len(face.sources) == 1 and (face.sources, face.shape) != _MINOR]
    return _Search(claim, effort, seed, others or {}).finding(faces, furthest)


_MINOR = (("sigma2",), Shape.HALVES)


class _Search:
    def __init__(self, claim: Claim, effort: Effort, seed: int, others: Mapping[str, float]) -> None:
        self.claim, self.effort, self.seed, self.others = claim, effort, seed, others
        self.is_order = bool(claim.unknown_constants)
        self.constant = TOO_LARGE if self.is_order else 1.0
        self.delays = Delays()
        self.probes: list[Probe] = []
        self.tops: list[tuple[Probe, Place]] = []
        self.doubts: list[tuple[float, str, Ranges]] = []
        self.failures = 0

    def finding(self, faces: list[Face], furthest: bool) -> Finding:
        self.delays = tested_delays(faces[0], self.seed, self.constant, furthest)
        if self.delays.refutation:
            return self._contradicted(self.delays.refutation, self.delays.sentence, {})
        for number, face in enumerate(faces):
            probe = Probe(face)
            self.probes.append(probe)
            for top in tops(probe, self.effort, f"{self.seed} {number}", NO_BOUND if self.is_order else CLEAR):
                if (probe, top) not in self.tops and (found := self._from_top(probe, top)):
                    return found
        if not self.tops:
            reasons = [reason for probe in self.probes for reason in probe.refusals]
            return untested(reasons[0] if reasons else "no parameter values were found that meet its conditions")
        probe, top = max(self.tops, key=lambda one: one[0].read_closely(one[1], like=one[1]).ratio)
        if self.effort.is_thorough:
            top = climbed(probe, top, lambda reading: reading.ratio, FINE, math.inf)
            if not self.is_order and (found := self._from_top(probe, top)):
                return found
        return self._not_contradicted(probe, top)

    def _from_top(self, probe: Probe, top: Place) -> Finding | None:
        """The refutation that the top of a climb leads to, if there is one."""
        self.tops.append((probe, top))
        reading = probe.read(top)
        if self.is_order or reading.ratio < CLEAR:
            path = followed(probe, top, 5 * CLEAR * self.constant, self.effort)
        if not self.is_order and (reading.ratio >= CLEAR or reading.ratio > path.ratio):
            path = Path([top], [reading], grows=False)
        is_above = path.ratio > VIOLATED * self.constant and (path.grows or not self.is_order)
        trouble = "the search has reached its limit" + (path.limit and f" for {path.limit}")
        if is_above and self.failures < MOST_FAILURES:
            check, trouble = self._witness(probe, path)
            if check:
                return self._contradicted(check, self._growth(probe, path), _direction(probe, path))
            self.failures += 1
        if self.is_order and path.grows:
            self.doubts.append((path.ratio, f"{self._growth(probe, path)}, but {trouble}", _direction(probe, path)))
        elif is_above:
            doubt = f"an estimate is {path.ratio:.3g} times the bound on {probe.description}, but {trouble}"
            self.doubts.append((path.ratio, doubt, {}))
        elif path.ratio > reading.ratio:
            self.tops.append((probe, path.places[-1]))
        return None

    def _witness(self, probe: Probe, path: Path) -> tuple[Check | None, str]:
        """A small run above the bound, in verified arithmetic; or why there is none."""
        least = self.constant * min(CLEAR, 1 + 0.8 * (path.ratio / self.constant - 1))
        end = path.places[-1]
        small = smallest(probe, end, least)
        trouble = ""
        for place in [small] if small == end else [small, end]:
            reading = probe.read_closely(place, like=place)
            check, trouble = confirmed(probe.face, reading.spot(least), self.seed, self.constant)
            if check and outcome(check) is Verdict.REFUTED:
                return check, ""
        return None, f"no run was confirmed ({trouble})" if trouble else "verified arithmetic does not confirm it"

    def _growth(self, probe: Probe, path: Path) -> str:
        found = f"found on {probe.description}"
        if not self.is_order:
            return found
        moves = [f"{name} goes from {a:.6g} to {b:.6g}" for name, (a, b) in _direction(probe, path).items()]
        if not moves:
            return f"the left side is more than {NO_BOUND:g} times the bound; this was {found}"
        first = next(reading for reading in path.readings if reading.ratio)
        listed = " and ".join(filter(None, (", ".join(moves[:-1]), moves[-1])))
        growth = f"the constant that runs need grows from {first.ratio:.3g} to {path.ratio:.3g}"
        return f"{growth} as {listed}; this was {found}"

    def _coverage(self) -> Coverage:
        coverage = coverage_of(self.probes, self.others)
        not_tried = ["functions other than quadratics"] if not self.others else []
        if "tau" in coverage.ranges and self.delays.stable:
            coverage.ranges["tau"] = (coverage.ranges["tau"][0], self.delays.stable)
            not_tried.append(f"noise, heterogeneity or compression with delays above {LONGEST_DELAY}")
        return replace(coverage, not_tried=not_tried)

    def _contradicted(self, check: Check, reason: str, direction: Ranges) -> Finding:
        assert check.bound is not None
        with_constant = f" with C = {TOO_LARGE:g}" if self.is_order else ""
        sizes = f"the left side is {check.lower:.4g}, and the bound{with_constant} is {check.bound:.4g}"
        run = f"at {check.where}, {sizes}"
        sentence = f"no C works: {reason}; {run}" if self.is_order else f"a run lies above the bound: {run}; {reason}"
        coverage = replace(self._coverage(), direction=direction)
        return Finding("contradicted", sentence, reason, coverage, self.claim, check)

    def _not_contradicted(self, probe: Probe, top: Place) -> Finding:
        reading = probe.read_closely(top, like=top)
        closest = where(probe.face, reading.spot())
        coverage = replace(self._coverage(), largest=reading.ratio)
        least = self._verified_constant(probe, top) if self.is_order else 0.0
        tested = coverage.in_words("constant" if self.is_order else "measured/bound")
        if self.delays.where:
            self.doubts.append((math.inf, f"{self.delays.sentence}, but no such run was shown to beat the bound", {}))
        if self.doubts:
            _, doubt, direction = max(self.doubts, key=lambda one: one[0])
            reason = f"no C seems to work: {doubt}" if self.is_order else doubt
            coverage = replace(coverage, direction=direction)
            return Finding("inconclusive", f"{reason}; {tested}", reason, coverage, self.claim, None, closest, least)
        if self.is_order:
            reason = needs(self.claim, least, reading.ratio, shown(closest))
        else:
            reason = f"none of {coverage.runs} runs on quadratics beat the bound"
            reason += f"; the largest measured/bound is {reading.ratio:.3g}"
        is_suspect = self.is_order and reading.ratio >= SUSPECT
        verdict = "inconclusive" if is_suspect else "consistent"
        return Finding(verdict, f"{reason}; {tested}", reason, coverage, self.claim, None, closest, least)

    def _verified_constant(self, probe: Probe, top: Place) -> float:
        spot = probe.read_closely(top, like=top).spot()
        case = probe.face.case(spot.point, spot.problem.box)
        if case is None or (math.isfinite(spot.problem.box) and probe.face.is_random(case)):
            return 0.0
        check, _ = confirmed(probe.face, spot, self.seed)
        if check is None or check.samples or not check.lower > 0 or "V0" not in case.values:
            return 0.0
        return least_constant(self.claim)(check.lower, case.values)


def needs(claim: Claim, verified: float, estimate: float, place: str) -> str:
    """How large the unknown constants must be."""
    *others, last = claim.unknown_constants
    subject = f"the largest of {', '.join(others)} and {last}" if others else last
    if estimate > 1.05 * verified:
        return f"by an estimate, {subject} must be at least {estimate:.2g}, as at {place}"
    unit = 10.0 ** (math.floor(math.log10(verified)) - 2)
    return f"{subject} must be at least {math.floor(verified / unit + 1e-9) * unit:.3g}, as at {place}"


def _direction(probe: Probe, path: Path) -> Ranges:
    """The parameters that move along a path, each with its first and its last value."""
    first, last = (next(one for one in readings if one.ratio) for readings in (path.readings, path.readings[::-1]))
    names = [name for name in probe.space.names if name not in OF_THE_SHAPE and first.point[name] != last.point[name]]
    return {
        "the curvature" if name == "mu" and name not in probe.face.used else name: (first.point[name], last.point[name])
        for name in names
    }
