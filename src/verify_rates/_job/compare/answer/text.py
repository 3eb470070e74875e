"""The overall verdict of a comparison, and helpers that all its sentences share.

Each method's bound is proved, or is a claim that the user has named.  The verdict is "disagrees" if a run contradicts
some bound.  It is "consistent" if some bound was tested, no test has left a doubt, and no claim is untested.  Otherwise
it is "inconclusive".  ``write_verdict`` writes it with its reasons.
"""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field
from typing import Self

from verify_rates._job.compare.answer.result import Basis, Outcome, Study
from verify_rates._support.lists import counted
from verify_rates._support.screen import wrapped

CONSISTENT, DISAGREES, INCONCLUSIVE = "consistent", "disagrees", "inconclusive"


@dataclass(frozen=True, repr=False)
class Sweep:
    """The fields of a ``Comparison``, which describes them.  Its outputs read these data, not the reverse."""

    axis: str
    values: list[float]
    network: str
    studies: list[Study]
    over_bandwidth: Self | None = None
    fixed: dict[str, float] = field(default_factory=dict)
    over: dict[str, list[float]] = field(default_factory=dict)
    baselines: list[Study] = field(default_factory=list)
    rivals: list[Study] = field(default_factory=list)
    advice: list[str] = field(default_factory=list)
    by_rule: list[Study] = field(default_factory=list)

    @property
    def sweeps(self) -> list[Self]:
        """This comparison, and that over the bandwidth if there is one."""
        return [self, self.over_bandwidth] if self.over_bandwidth else [self]


def bound_class(study: Study) -> str:
    """Name the class of functions that the study's bound is about."""
    return "strongly convex" if study.convex else "nonconvex"


def group_by_problem(studies: Sequence[Study]) -> list[list[Study]]:
    """Return the studies of each problem.  They follow each other, with the methods in the same order."""
    count = len({study.method for study in studies})
    return [list(studies[start : start + count]) for start in range(0, len(studies), count)]


def wrap_item(sentence: str) -> str:
    """Wrap a sentence as an indented item of a list."""
    return wrapped(sentence, "  ", "    ")


# --- the verdict ------------------------------------------------------------------------------------------------------


def verdict(studies: Sequence[Study]) -> str:
    """Return the verdict on all bounds.  Every claim needs its own test, and no other method vouches for it."""
    if any(study.objections for study in studies):
        return DISAGREES
    is_tested = any(study.is_tested for study in studies)
    return CONSISTENT if is_tested and not any(study.is_doubtful for study in studies) else INCONCLUSIVE


def has_verdict(studies: Sequence[Study]) -> bool:
    """Return whether bounds were asked for."""
    return any(study.origin or study.bound_accuracy for study in studies)


def is_verdict_first(studies: Sequence[Study]) -> bool:
    """Return whether the verdict opens the answer: if a claim was named, or if a bound is wrong."""
    return any(study.is_claim or study.objections for study in studies)


def objections(studies: Sequence[Study]) -> list[str]:
    """List what speaks against the bounds, each with the name of its bound."""
    found = (f"{_bound_name(study)}: {objection}" for study in studies for objection in study.objections)
    return list(dict.fromkeys(found))


def write_verdict(studies: Sequence[Study], about: Sequence[Study] = ()) -> str:
    """Write the verdict, and the findings about some of the studies; by default about all."""
    return "\n".join([verdict_line(studies), *(f"  {finding}" for finding in list_findings(about or studies))])


def _bound_name(study: Study) -> str:
    return f"{study.method} against {study.origin}" if study.is_claim else f"{study.method}, {bound_class(study)}"


def verdict_line(studies: Sequence[Study]) -> str:
    """Write the verdict in one line."""
    found = verdict(studies)
    if found == DISAGREES:
        contradicted = {_bound_name(study) for study in studies if study.objections}
        has_false_premise = any(study.objections and study.basis is Basis.RUNS for study in studies)
        return f"disagrees: {'tests' if has_false_premise else 'runs'} contradict {counted(len(contradicted), 'bound')}"
    if found == CONSISTENT:
        return "consistent: no run on a hard function lies above its bound"
    if doubtful := {_bound_name(study) for study in studies if study.is_doubtful}:
        return f"inconclusive: the test of {counted(len(doubtful), 'bound')} is open"
    return "inconclusive: no bound was tested"


def list_findings(studies: Sequence[Study]) -> list[str]:
    """Return a sentence on each bound that is not simply proved and consistent."""
    return list(dict.fromkeys(_describe_bounds(studies)))


def _describe_bounds(studies: Sequence[Study]) -> Iterator[str]:
    """Yield the objections, then the missing and the open tests, and last the number of proved bounds that passed."""
    yield from (f"{objection}." for objection in objections(studies))
    proved = {_bound_name(study) for study in studies if study.outcome is Outcome.CONSISTENT and not study.is_claim}
    for study in studies:
        has_no_bound = study.basis is Basis.RUNS
        if has_no_bound and study.origin:
            yield f"{study.method} has runs alone on {study.problem}: {study.origin}."
        elif study.finding and not study.objections and _bound_name(study) not in proved:
            yield f"{_bound_name(study)}: {study.outcome}; {study.finding}."
    if proved:
        yield f"Runs on hard functions were held against {counted(len(proved), 'proved bound')}."
