"""Check what is stored, without a search.  The exit code is 1 if something is wrong, and each fault gets one line.

    python website/replay.py proofs             the checker reads the kept certificates of the claims
    python website/replay.py witnesses          each false claim is refuted, and its witness runs again
    python website/replay.py runs PAPER ...     the tuned choices of a paper's experiment run on fresh seeds
    python website/replay.py tuning PAPER ...   its experiment is tuned again, which tests the tuner

A stored time must be what its stored steps cost on its network.  It must also tie, by the rule of ``compare``, with
the time of fresh seeds at the stored choice.  Among hundreds of times, a few will miss that by chance.  These get a
second run on their own seeds, which must tie.
"""

from __future__ import annotations

import argparse
import math
import os
import sys
from collections.abc import Iterator, Sequence
from dataclasses import asdict, replace
from types import ModuleType
from unittest import mock

from bound_curve import bound_curve
from comparisons import experiments, needs_curve

import verify_rates as vr
from verify_rates._compare import call
from verify_rates._compare.answer.comparison import Comparison
from verify_rates._compare.answer.result import Point, Study
from verify_rates._compare.answer.winners import tied
from verify_rates._compare.question.axes import Link
from verify_rates._compare.question.plan import CONSTANT
from verify_rates._compare.question.settings import BATCHES, Choice
from verify_rates._compare.runs import scheduled, tuning
from verify_rates._compare.runs.subject import Subject
from verify_rates._compare.theory.bounds import bound_of
from verify_rates._compare.theory.worst_case import WorstCase
from verify_rates._pages.compare import difference
from verify_rates._pages.experiment.calls import calls_of
from verify_rates._pages.experiment.stored import Stored
from verify_rates._support.threads import one_thread
from verify_rates.checks._by_theorem.scope import KEPT, Source, kept_of, scope_of
from verify_rates.theory._experiment import Asked
from verify_rates.theory.claims import Claim, claims

OTHER_SEED = 1  # is added to the seed of the stored runs
ROUNDING = 1e-3  # of a product of numbers that are stored with five digits
LOSS = " loss is "  # in the accuracy of a study, before the number


# --- certificates and witnesses ---


def faults_of_proofs() -> Iterator[str]:
    for folder in sorted(KEPT.iterdir()):
        claim = claims()[folder.name]
        kept = kept_of(claim)
        scope = scope_of(claim, Source(kept))
        if unused := sorted(kept.keys() - (scope.certificates if scope else {}).keys()):
            yield f"{claim.id}: the proof of the claim fails, or does not need, {', '.join(unused)}"


def faults_of_witnesses(false: Sequence[str | Claim]) -> Iterator[str]:
    """A witness comes from the points that its claim lists."""
    report = vr.check(false, jobs=1)
    if report.interrupted:
        raise KeyboardInterrupt
    for error in report.errors:
        yield f"{error['claim']}: {error['message']}"
    for result in report.results:
        if not result.witness:
            yield f"{result.claim.id}: it has no witness"
        elif not ((again := result.replay()).reproduced and again.refutes):
            yield again.sentence


# --- the stored choices ---


def faults_of_runs(asked: Asked, stored: Comparison) -> Iterator[str]:
    """A time that never arrived has no choice to run.  Nor has a controller, so a race on a trace is tuned again."""
    if "trace" in asked:
        yield from faults_of_tuning(asked, stored)
        return
    for subject, study in zip(_subjects(_to_stored_loss(asked, stored)), stored.studies, strict=True):
        (axis,) = subject.plan.axes
        points = zip(axis.links, study.points, strict=True)
        arrived = {link: point for link, point in points if math.isfinite(point.tuned)}
        for link, point in arrived.items():
            if fault := _fault_of_time(subject, link, point):
                yield f"{_place(stored, study, point)}: {fault}"
        if any(math.isfinite(point.bound) for point in arrived.values()):
            for point, fault in _faults_of_bounds(subject, arrived):
                yield f"{_place(stored, study, point)}: {fault}"


class _Read(Exception):
    """Carries the subjects of a comparison."""


def _subjects(asked: Asked) -> Sequence[Subject]:
    """``compare`` reads the question, and is stopped before its first study."""

    def stop(subjects: Sequence[Subject], *_: object, **__: object) -> None:
        raise _Read(subjects)

    try:
        with mock.patch.object(call, "studies_of", stop):
            vr.compare(**asked, jobs=1)
    except _Read as read:
        return read.args[0]
    raise AssertionError("compare has made no study")


def _to_stored_loss(asked: Asked, stored: Comparison) -> Asked:
    """The loss that a budget sets is found by a search too."""
    _, is_loss, loss = stored.studies[0].accuracy.partition(LOSS)
    return {"loss": float(loss), **asked} if is_loss else asked


def _fault_of_time(subject: Subject, link: Link, point: Point) -> str:
    choice = _choice(subject, link, point)
    if choice is None:
        return f"the stored choice {point.tuned_settings} is not on offer"
    if not point.tuned_low <= point.tuned <= point.tuned_high:
        return f"the stored time, {_shown(point)}, lies outside its interval"
    if not _counts_its_bits(subject):
        seconds = subject.costs.seconds(link, choice, point.tuned_steps)
        if not math.isclose(seconds, point.tuned, rel_tol=ROUNDING):
            return f"the stored time is {point.tuned:g} s, but its {point.tuned_steps:g} steps take {seconds:g} s"
    with_other_seeds = replace(subject, plan=replace(subject.plan, seed=subject.plan.seed + OTHER_SEED))
    fresh = _measured(with_other_seeds, link, choice, point)
    if _tie(point, fresh):
        return ""
    with_own_seeds = replace(subject, plan=replace(subject.plan, seeds=max(subject.plan.seeds, point.tuned_seeds)))
    own = _measured(with_own_seeds, link, choice, point)
    found = f"the stored time is {_shown(point)}; fresh seeds need {_shown(fresh)}, and its own {_shown(own)}"
    if not _tie(point, own):
        return found
    print(f"note on {subject.entry.label}: {found}", flush=True)
    return ""


def _choice(subject: Subject, link: Link, point: Point) -> Choice | None:
    """With the digits that storing has rounded off."""
    stored = {**point.tuned_settings, BATCHES: point.tuned_batches}
    choice = {}
    for name, values in subject.lattice(link).values.items():
        near = [value for value in values if math.isclose(value, stored.get(name, math.nan), rel_tol=ROUNDING)]
        if not near:
            return None
        choice[name] = near[0]
    return Choice(choice)


def _counts_its_bits(subject: Subject) -> bool:
    """Whether the length of its messages, and so the time of a step, depends on the run."""
    return bool(subject.messages and subject.messages.is_counted)


def _measured(subject: Subject, link: Link, choice: Choice, point: Point) -> Point:
    runner, task, settings = subject.runner, subject.task, subject.complete(choice)
    tuner = tuning if subject.plan.schedule == CONSTANT else scheduled
    arrival = tuner.measured(runner, task, settings, runner.eps(task), point.tuned_gamma, point.tuned_steps).arrival
    if _counts_its_bits(subject) and math.isfinite(arrival.steps):
        subject.costs.counted[choice] = runner.sent_share(task, settings, point.tuned_gamma, arrival.steps)
    seconds, low, high = (subject.costs.seconds(link, choice, steps) for steps in (arrival.steps, *arrival.interval))
    return replace(point, tuned=seconds, tuned_low=low, tuned_high=high)


def _faults_of_bounds(subject: Subject, points: dict[Link, Point]) -> Iterator[tuple[Point, str]]:
    """The seconds of a bound are computed again.  They have no interval."""
    choices = {link: choice for link, point in points.items() if (choice := _choice(subject, link, point)) is not None}
    bounded = bound_of(subject, list(choices.values()))
    worst_case = WorstCase(bounded)
    for link, tuned in choices.items():
        point, bound = points[link], worst_case.bound_on(link, tuned)
        seconds = bounded.costs.seconds(link, bound.choice, bound.promise.steps)
        if not _tie(*(replace(point, tuned=one, tuned_low=one, tuned_high=one) for one in (point.bound, seconds))):
            yield point, f"the stored bound is {point.bound:g} s, and now it is {seconds:g} s"


def _tie(one: Point, other: Point) -> bool:
    """Two runs that do not arrive agree too."""
    return len(tied([one, other])) != 1


def faults_of_curve(slug: str, paper: ModuleType) -> Iterator[str]:
    """The runs under our bound are not tuned, so they are made again."""
    stored = Stored(slug).curve
    if needs_curve(paper) and stored is None:
        yield "its curve is not stored"
    elif stored and (change := difference(asdict(bound_curve(paper.PAPER.optimiser)), asdict(stored))):
        yield f"the curve under our bound: {change}"


# --- the tuner ---


def faults_of_tuning(asked: Asked, stored: Comparison) -> Iterator[str]:
    """A last bit may lead the tuner to another choice.  Its time must still tie with the stored one."""
    again = vr.compare(**_to_stored_loss(asked, stored), jobs=1)
    for old, new in zip(stored.studies, again.studies, strict=True):
        for then, now in zip(old.points, new.points, strict=True):
            if not _tie(then, now):
                yield f"{_place(stored, old, then)}: the stored time is {_shown(then)}, and tuning gives {_shown(now)}"


# --- words ---


def _place(stored: Comparison, study: Study, point: Point) -> str:
    return f"{study.method} on {study.problem}, {stored.axis} {point.value:g}"


def _shown(point: Point) -> str:
    if not math.isfinite(point.tuned):
        return "more than the longest run"
    return f"{point.tuned:.4g} s ({point.tuned_low:.4g} to {point.tuned_high:.4g})"


def faults_of_paper(what: str, slug: str, paper: ModuleType) -> Iterator[str]:
    stored, faults_of = Stored(slug), faults_of_runs if what == "runs" else faults_of_tuning
    for command, asked in calls_of(paper.EXPERIMENT).items():
        if command in stored:
            yield from faults_of(asked, stored.comparison(asked))
        else:
            yield f"nothing is stored for {command}"
    if what == "runs":
        yield from faults_of_curve(slug, paper)


@one_thread()
def main(arguments: Sequence[str]) -> int:
    known = experiments()
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("what", choices=("proofs", "witnesses", "runs", "tuning"))
    parser.add_argument("papers", nargs="*", metavar="PAPER", help="by default all")
    options = parser.parse_args(arguments)
    if unknown := [slug for slug in options.papers if slug not in known]:
        parser.error(f"{unknown[0]} declares no experiment; choose from {', '.join(known)}.")
    if options.what == "proofs":
        faults = list(faults_of_proofs())
    elif options.what == "witnesses":
        faults = list(faults_of_witnesses([claim.id for claim in claims().values() if claim.expect == "fails"]))
    else:
        slugs = options.papers or known
        faults = [f"{slug}: {fault}" for slug in slugs for fault in faults_of_paper(options.what, slug, known[slug])]
    for fault in faults:
        print(fault)
    return 1 if faults else 0


if __name__ == "__main__":
    os.environ["VERIFY_RATES_PROGRESS"] = "0"  # `compare` would announce the minutes of a tuning
    sys.exit(main(sys.argv[1:]))
