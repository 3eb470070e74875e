"""The verdict on one bound.  It comes from the search that ``check`` uses, and not from the data.

Real data lie far below every bound, true or false.  That search follows linear steps and bounds for all parameters.
Any other bound is held against sampled runs on the hard function.
"""

from __future__ import annotations

import math
from typing import NamedTuple, cast

from verify_rates._compare.lattice import Choice
from verify_rates._compare.plan import Subject
from verify_rates._compare.result import Outcome
from verify_rates._compare.testbeds import HARD_TARGETS, hard_testbed
from verify_rates._compare.worst_case import WorstCase
from verify_rates.checks.attacks._growth import examine
from verify_rates.checks.reports.notes import counted

ERRORS = (1, 100)  # the noise and the heterogeneity of the hard function, in units of the accuracy
HARSH = 3  # the place among the choices of each setting at which it is tested too


class Verdict(NamedTuple):
    """``evidence`` is plain data, with the witness if there is one."""

    outcome: Outcome
    sentence: str
    evidence: dict[str, object]


def verdict_on(subject: Subject, worst_case: WorstCase) -> Verdict:
    """The verdict on the method's bound for all parameters, or else on its rate."""
    if subject.law is None:
        return _by_samples(subject, worst_case, "")
    verdict = _by_search(subject)
    if verdict.outcome is Outcome.UNTESTED and subject.law.has_constants:
        return _by_samples(subject, worst_case, verdict.sentence)
    return verdict


def _by_search(subject: Subject) -> Verdict:
    entry, law = subject.entry, subject.law
    assert law is not None

    def examined() -> list[object]:
        finding = examine(entry.method, law, entry.fixed, **subject.plan.workers_of(entry))  # type: ignore[arg-type]
        return [str(finding.outcome), finding.sentence, finding.to_data()]

    stated = [law.bound, law.limit, law.conditions, dict(law.hyper), law.has_constants, law.unbiased]
    key = subject.judge.runner.key("verdict", subject.bed, dict(entry.fixed), stated)
    outcome, sentence, evidence = subject.kept.get(key, examined)
    return Verdict(Outcome(str(outcome)), str(sentence), cast(dict[str, object], evidence))


def _by_samples(subject: Subject, worst_case: WorstCase, why_not_searched: str) -> Verdict:
    judge, bed = subject.judge, subject.bed
    for errors in ERRORS if subject.law else ERRORS[:1]:
        heterogeneity = errors * (bed.problem.n > 1)
        hard = hard_testbed(
            bed.convex,
            HARD_TARGETS[bed.convex],
            n=bed.problem.n,
            d=bed.problem.d,
            noise=errors,
            heterogeneity=heterogeneity,
        )
        eps = judge.runner.eps(hard)
        for choice in _tested_choices(subject, worst_case):
            settings = judge.complete(hard.values, choice.settings)
            promise = judge.promise(hard.values, settings, eps) if subject.law else worst_case.rate(settings, bed=hard)
            if math.isfinite(promise.steps) and math.isfinite(promise.gamma):  # these runs keep their step size
                judge.run(hard, settings, eps, promise)
    if judge.objections:
        return Verdict(Outcome.CONTRADICTED, judge.objections[0], {})
    if not judge.tested:
        reason = why_not_searched or "no run on the hard function could be held against it"
        return Verdict(Outcome.UNTESTED, reason, {})
    sentence = (
        f"sampled runs on a hard function stay below it for {counted(len(judge.tested), 'choice')} of the parameters"
    )
    return Verdict(Outcome.CONSISTENT, f"{sentence}; no single term was tested", {})


def _tested_choices(subject: Subject, worst_case: WorstCase) -> list[Choice]:
    if subject.law is None:
        return list(worst_case.promised)[:1]
    choices = worst_case.choices(subject.lattice(subject.plan.axes[0].links[0]).values)
    mildest = Choice.of({name: values[0] for name, values in choices.items()})
    harsh = Choice.of({name: values[: HARSH + 1][-1] for name, values in choices.items()})
    return list(dict.fromkeys([mildest, harsh]))
