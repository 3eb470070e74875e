"""The verdict on one bound: whether a concrete run contradicts it.  "Consistent" is no proof.

Real data lie far below every bound, true or false, so the verdict does not come from them.  ``by_search`` uses the
search for counterexamples of ``check``.  It needs a linear step and a *law*, which is a bound for all parameters.  Its
results for the catalogue's theorems are stored in ``verdicts.json``.

``_by_samples`` serves the other bounds.  It runs the method on our own hard function, at the step size that the bound
asks for, and tests whether the error is as low as promised.  ``verdict_on`` chooses between the two.
"""

from __future__ import annotations

import json
import math
from copy import deepcopy
from functools import cache, partial
from pathlib import Path
from typing import NamedTuple, cast

from verify_rates._compare.answer.result import Outcome
from verify_rates._compare.question.settings import (
    Choice,
    without_batches,
)
from verify_rates._compare.theory.bounded import Bounded
from verify_rates._compare.theory.hard import HARD_TARGETS, hard_task
from verify_rates._compare.theory.worst_case import WorstCase
from verify_rates._support.later import later
from verify_rates.checks.reports._notes import counted
from verify_rates.theory._lyapunov.stored import stored_theorems

with later():
    from verify_rates.checks._attacks.growth import examine

STORED = Path(__file__).with_name("verdicts.json")  # by the question; website/verdicts.py writes it
ERRORS = (1, 100)  # the noise and the heterogeneity of the hard function, in units of the accuracy
HARSH = 3  # the place among the choices of each setting at which it is tested too


class Verdict(NamedTuple):
    """``evidence`` is plain data, with the witness if there is one."""

    outcome: Outcome
    sentence: str
    evidence: dict[str, object]


def verdict_on(bounded: Bounded, worst_case: WorstCase) -> Verdict:
    """The verdict on the method's bound for all parameters, or else on its rate."""
    if bounded.law is None:
        return _by_samples(bounded, worst_case, "")
    verdict = by_search(bounded)
    if verdict.outcome is Outcome.UNTESTED and bounded.law.has_constants:
        return _by_samples(bounded, worst_case, verdict.sentence)
    return verdict


def by_search(bounded: Bounded) -> Verdict:
    """It needs no run, and is the same on every problem.  It is kept, unless it comes with the package."""
    subject, question = bounded.subject, question_of(bounded)
    stored = _stored().get(question) if has_stored_theorem(bounded) else None
    found = stored or subject.kept.get_in_turn(["verdict", question], partial(searched, bounded))
    outcome, sentence, evidence = deepcopy(found)
    return Verdict(Outcome(str(outcome)), str(sentence), cast(dict[str, object], evidence))


def searched(bounded: Bounded) -> list[object]:
    """The verdict of a new search, as data."""
    entry, law = bounded.subject.entry, bounded.law
    assert law is not None
    finding = examine(entry.method, law, bounded.hyper, **bounded.subject.plan.workers_of(entry))  # type: ignore[arg-type]
    return [str(finding.outcome), finding.sentence, finding.to_data()]


def question_of(bounded: Bounded) -> str:
    """All that the search depends on, beside the method's step."""
    subject, law = bounded.subject, bounded.law
    assert law is not None
    values = [sorted(one.items()) for one in (bounded.hyper, law.hyper, law.numbers)]
    stated = [getattr(law.measure, "__name__", law.measure), law.take, law.bound, law.limit, law.first]
    stated += sorted(map(str, law.conditions))
    kinds = [law.has_constants, law.unbiased, subject.plan.sampled is not None]
    of_claim = [law.claim.id, law.claim.setting, law.claim.domain] if law.claim else []
    return str([subject.entry.method.name, *stated, *values, *kinds, *of_claim])


def has_stored_theorem(bounded: Bounded) -> bool:
    """Whether the bound is one of the catalogue's theorems, and the method is the catalogue's own."""
    method, theorem = bounded.subject.entry.method, bounded.law and bounded.law.theorem
    kind = "strong" if bounded.subject.task.convex else "nonconvex"
    return method.program.ours and any(theorem is one for one in stored_theorems(method, kind))


@cache
def _stored() -> dict[str, list[object]]:
    return json.loads(STORED.read_text(encoding="utf-8"))


def _by_samples(bounded: Bounded, worst_case: WorstCase, why_not_searched: str) -> Verdict:
    judge, task = bounded.judge, bounded.subject.task
    for errors in ERRORS if bounded.law else ERRORS[:1]:
        heterogeneity = errors * (task.problem.n > 1)
        hard = hard_task(
            task.convex,
            HARD_TARGETS[task.convex],
            n=task.problem.n,
            d=task.problem.d,
            noise=errors,
            heterogeneity=heterogeneity,
        )
        eps = judge.runner.eps(hard)
        for choice in _tested_choices(bounded, worst_case):
            settings = judge.complete(hard.values, without_batches(choice))
            settings = settings if bounded.law else bounded.complete(settings)
            promise = judge.promise(hard.values, settings, eps) if bounded.law else worst_case.rate(settings, task=hard)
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


def _tested_choices(bounded: Bounded, worst_case: WorstCase) -> list[Choice]:
    if bounded.law is None:
        return list(worst_case.promised)[:1]
    choices = worst_case.choices(bounded.lattice(bounded.subject.plan.axes[0].links[0]).values)
    mildest = Choice({name: values[0] for name, values in choices.items()})
    harsh = Choice({name: values[: HARSH + 1][-1] for name, values in choices.items()})
    return list(dict.fromkeys([mildest, harsh]))
