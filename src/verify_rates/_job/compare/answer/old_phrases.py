"""Stored comparisons have some facts only in their sentences, which only this file reads."""

import math
import re
from collections.abc import Iterator
from dataclasses import replace

from verify_rates._job.compare.answer.result import Facts, Goal, Point, Study
from verify_rates._job.experiment.caveats import WARNING, Caveat, Kind
from verify_rates._job.experiment.times import ERRORS
from verify_rates._job.race.record import AVERAGED_ITERATE, LAST_ITERATE, MEAN
from verify_rates._support.lists import either

SPLITS = {"given to the workers at random": "iid", "given to the workers by label": "label"}
MEASURES = {name: measure for measure, name in ERRORS.items()} | {"gap": "function_gap"}
TAKES = {"mean (.+)": MEAN, "least (.+)": "least value so far", "(.+) of the averaged iterate": AVERAGED_ITERATE}
REMARKS = {"is that of the workers' mean model": Kind.MEAN_MODEL, "without compression": Kind.UNCOMPRESSED}
DOUBTS = ("too few to tell methods apart", "jumped onto a plateau", "ranking is doubtful", "time is doubtful")
EQUAL_WEIGHTS = Caveat(
    Kind.EQUAL_WEIGHTS,
    "the clients differ in size, but have equal weights",
    "; the option weights changes that",
    is_warning=True,
)


def facts_of(study: Study) -> Facts:
    """Return all facts.  Before version 3.0, the goals and the warnings were not among them."""
    facts = study.facts or _read_facts(study)
    if not facts.goal:
        facts = replace(
            facts,
            goal=read_goal(study.accuracy),
            bound_goals=[read_goal(study.bound_accuracy)] if study.bound_accuracy else [],
            warnings=[note for note in (*study.task, *study.remarks) if note.startswith(WARNING)],
        )
    return replace(facts, warnings=[*facts.warnings, *_warn_of_arrivals(study)]) if study.arrivals else facts


def _warn_of_arrivals(study: Study) -> Iterator[str]:
    """Up to version 3.0, these warnings were stored only as numbers."""
    chosen = [one for one in study.arrivals if one.buffer_of_shares == one.buffer]
    if dropped := max((one.dropped for one in chosen), default=0):
        yield f"{WARNING}in {study.title}, up to {_percent(dropped)} of the updates are paid for and dropped"
    uneven = [one for one in chosen if min(one.shares) < max(one.shares) and not (one.reweighted and min(one.shares))]
    if worst := min(uneven, key=lambda one: min(one.shares), default=None):
        span = f"{_percent(min(worst.shares))} to {_percent(max(worst.shares))}"
        shift = f"; the minimiser for these weights has {_percent(worst.shift)} of the first error"
        yield f"{WARNING}in {study.title}, a worker gives {span} of the updates{shift * math.isfinite(worst.shift)}"


def _percent(share: float) -> str:
    return f"{100 * share:.3g} %"


def doubts_of(study: Study) -> list[str]:
    """Before version 1.6, only a phrase told a doubt from another remark."""
    if study.doubts is None:
        return [remark for remark in study.remarks if any(phrase in remark for phrase in DOUBTS)]
    return study.doubts


def ends_of(point: Point) -> dict[str, float]:
    pairs = re.findall(r"(\w[\w ]*?) = ([^ ,]+)(?:, | and |$)", "" if point.ends else point.at_ends)
    return point.ends or {"accumulate" if name == "B" else name: float(value) for name, value in pairs}


def _read_facts(study: Study) -> Facts:
    """Those from before version 1.8."""
    task = " ".join(study.task)
    caveats = [Caveat(kind, remark) for remark in study.remarks for phrase, kind in REMARKS.items() if phrase in remark]
    return Facts(
        split=next((split for phrase, split in SPLITS.items() if phrase in task), ""),
        is_loss=study.accuracy.partition(" is ")[0].endswith("loss"),
        caveats=[*caveats, *([EQUAL_WEIGHTS] if "every client has the same weight" in task else [])],
    )


def has_caveat(study: Study, kind: Kind) -> bool:
    return any(caveat.kind is kind for caveat in facts_of(study).caveats)


def read_goal(accuracy: str) -> Goal:
    """The bounds of one study may be about another error on each network.

    >>> read_goal("the gap or the mean gap is 10 % of its start")
    Goal(measure='function_gap', take='last iterate or mean over the steps', target=0.1, phrase='')
    """
    subjects, _, level = accuracy.removeprefix("the ").rpartition(" is ")
    errors, takes = zip(*(_split_take(one.partition(" is ")[0]) for one in subjects.split(" or the ")), strict=True)
    error, take = either(errors), either(takes)
    measure = MEASURES.get(error, error)
    if share := re.fullmatch(r"(\S+) % of its start", level):
        return Goal(measure, take, float(f"{float(share[1]) / 100:g}"))
    phrase = f"a {error} of {level}" if level[:1].isdigit() else f"the step at which {accuracy}"
    return Goal(measure, take, math.nan, phrase)


def _split_take(subject: str) -> tuple[str, str]:
    for pattern, take in TAKES.items():
        if match := re.fullmatch(pattern, subject):
            return match[1], take
    return subject, LAST_ITERATE
