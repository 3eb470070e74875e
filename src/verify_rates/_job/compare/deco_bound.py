"""The proved time of a method whose delay tau and compression ratio delta follow DeCo's rule.

A bound needs of each call of the compressor only that it contracts by delta, so the least delta of a course covers all
of it.  If tau stays the same, the theorem for that delay applies, and otherwise the one for any delays up to the
largest.  A course depends on the network alone, and never on a gradient.

The course must last for the proved steps, and these depend on its extremes.  So it is followed further until the two
agree.  If that takes too long, the extremes are those of all that the rule can ever choose on this trace.
"""

import math
from dataclasses import replace
from typing import NamedTuple

from verify_rates._job.compare.answer.doubts import warn_of_mean_time, with_notes
from verify_rates._job.compare.answer.result import Study
from verify_rates._job.compare.proofs.band import Band
from verify_rates._job.experiment.record import with_method
from verify_rates._job.pricing.axes import Axis
from verify_rates._job.pricing.number_formats import format_number
from verify_rates._job.pricing.settings import BATCHES, DELTA, Choice
from verify_rates._job.tuning.question.open_question import DELAY
from verify_rates._job.tuning.runs.deco_controller import AdaptiveDeco, StaticDeco
from verify_rates.solvers._caching.result_cache import Kept
from verify_rates.theory._planning.closed_loop import Setting

MAX_FOLLOWED = 2**13  # steps from each start; a course is followed in Python


class Extremes(NamedTuple):
    """The largest delay and the least compression ratio of some settings."""

    tau: int
    delta: float
    delay_varies: bool

    @classmethod
    def of(cls, settings: set[Setting]) -> Extremes:
        delays, deltas = zip(*settings, strict=True)
        return cls(max(delays), min(deltas), delay_varies=len(set(delays)) > 1)


def add_bound(entrant: StaticDeco, study: Study) -> Study:
    """Return the study of one network with its bound, at the batch of its runs."""
    (point,) = study.points
    batches = point.tuned_batches
    extremes = _extremes_within(entrant, batches, steps=1)
    while True:
        band = _band_at(entrant, batches, extremes)
        (bound,) = band.bounds.values()
        steps = bound.steps
        if not math.isfinite(steps):
            break
        later = _extremes_within(entrant, batches, steps)
        wider = Extremes(
            max(extremes.tau, later.tau), min(extremes.delta, later.delta), extremes.delay_varies or later.delay_varies
        )
        if wider == extremes:
            break
        extremes = wider

    study = band.add_edges(band.add_verdict(study), _axis_at(entrant, extremes))
    if not (isinstance(entrant, AdaptiveDeco) and math.isfinite(steps)):
        return study
    followed = min(steps, MAX_FOLLOWED)
    seconds = entrant.costs.seconds(entrant.mean_link, Choice({BATCHES: batches}), followed) * steps / followed
    delays = f"any delays up to {extremes.tau}" if extremes.delay_varies else f"the delay {extremes.tau}"
    remark = f"The bound of {study.title} is for {delays}, and for every delta from {format_number(extremes.delta)} on"
    is_followed = steps == followed or entrant.recording.is_constant
    warnings = [] if is_followed else [warn_of_mean_time(f"the bound of {study.title}", f"{MAX_FOLLOWED:,}")]
    point = replace(study.points[0], bound=seconds, pace=seconds / steps, at_numbers=math.nan)
    return with_notes(replace(study, points=[point]), [remark], warnings)


def _extremes_within(entrant: StaticDeco, batches: int, steps: float) -> Extremes:
    """Return extremes that hold in the first so many steps, from every start."""
    link, rule = entrant.mean_link, entrant.deco_rule(batches)
    if not isinstance(entrant, AdaptiveDeco):
        return Extremes.of({rule.choice(link.bandwidth, link.latency)})
    if steps > MAX_FOLLOWED:
        lengths = [entrant.bits(delta) for delta in entrant.deltas]
        return Extremes.of(rule.extreme_choices(entrant.recording.scaled_to(link), lengths))
    delays, deltas = entrant.delays_and_deltas(batches, int(steps))
    return Extremes.of(set(zip(delays.ravel().tolist(), deltas.ravel().tolist(), strict=True)))


def _axis_at(entrant: StaticDeco, extremes: Extremes) -> Axis:
    (axis,) = entrant.scope.axes
    return replace(axis, fixed={**axis.fixed, DELTA: extremes.delta})


def _band_at(entrant: StaticDeco, batches: int, extremes: Extremes) -> Band:
    """Prove the bound of the same step with these fixed settings."""
    plain, scope, axis = entrant.without_rule, entrant.scope, _axis_at(entrant, extremes)
    fixed = replace(
        plain,
        asked=with_method(plain.asked, plain.method, {DELAY: extremes.tau}, plain.asked.compressor),
        scope=replace(scope, axes=(axis,), batches=(batches,), any_delays=extremes.delay_varies),
        cache=Kept() if extremes.delay_varies else plain.cache,  # its keys do not tell the two theorems apart
    )
    return Band(fixed, {axis.links[0]: fixed.mildest}, title=entrant.title, any_delta=True)
