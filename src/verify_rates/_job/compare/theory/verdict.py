"""The verdict on one bound: whether a concrete run contradicts it.  "Consistent" is no proof.

Real data lie far below every bound, true or false, so the verdict does not come from them.  ``verdict_by_search`` uses
the search for counterexamples of ``check``.  It needs a linear step, and a bound for all parameters.  Its results for
the catalogue's theorems are stored in ``verdicts.json``.

``_verdict_by_samples`` serves the other bounds.  It runs the method on our own hard function, at the step size that the
bound asks for, and tests whether the error is as low as promised.  ``find_verdict`` chooses between the two.

``bounded`` is the method with its bound.  Its ``formula`` holds for all parameters.  If that is None, the bound is a
rate, which is proved anew for each set of numbers.
"""

import json
import math
from collections.abc import Iterable
from copy import deepcopy
from functools import cache, partial
from pathlib import Path
from typing import NamedTuple, cast

from verify_rates._job.compare.answer.result import Outcome
from verify_rates._job.compare.theory.bounded_method import BoundedMethod
from verify_rates._job.compare.theory.hard_tasks import HARD_TARGETS, make_hard_task
from verify_rates._job.compare.theory.worst_case import WorstCase
from verify_rates._job.guarantees.tuned_bound import REFUSALS
from verify_rates._job.pricing.settings import Choice, without_batches
from verify_rates._support.lazy_imports import later
from verify_rates._support.lists import counted
from verify_rates.theory._lyapunov.stored import stored_theorems

with later():
    from verify_rates.checks._attacks.growth import examine

STORED = Path(__file__).with_name("verdicts.json")  # by the question; website/verdicts.py writes it
NOISE_LEVELS = (1, 100)  # the noise and the heterogeneity of the hard function, in units of the accuracy
# The values of a setting begin with the mildest, which is nearest to plain SGD: H = 1, 2, 4, 8, ...  A bound is tested
# at the first of them, and at this index.
HARSH_INDEX = 3


class Verdict(NamedTuple):
    """The outcome with its reason.  ``evidence`` is plain data, with the contradicting run if there is one."""

    outcome: Outcome
    sentence: str
    evidence: dict[str, object]


def find_verdict(bounded: BoundedMethod, proved: Iterable[Choice]) -> Verdict:
    """Return the verdict on the method's bound for all parameters, or else on its rate at a ``proved`` choice."""
    if bounded.formula is None:
        return _verdict_by_samples(bounded, list(proved)[:1], "")
    verdict = verdict_by_search(bounded)
    # Samples cannot test a bound in O(...), since its unknown constant would cover any single run.
    if verdict.outcome is Outcome.UNTESTED and bounded.formula.has_constants:
        return _verdict_by_samples(bounded, _mild_and_harsh(bounded), verdict.sentence)
    return verdict


def verdict_by_search(bounded: BoundedMethod) -> Verdict:
    """Return the verdict of the search for counterexamples: stored with the package, cached, or searched now.

    It needs no tuned run, and is the same on every problem.
    """
    entrant, question = bounded.entrant, verdict_key(bounded)
    stored = _load_stored().get(question) if has_stored_theorem(bounded) else None
    found = stored or entrant.cache.get_in_turn(["verdict", question], partial(search_counterexample, bounded))
    outcome, sentence, evidence = deepcopy(found)
    return Verdict(Outcome(str(outcome)), str(sentence), cast(dict[str, object], evidence))


def search_counterexample(bounded: BoundedMethod) -> list[object]:
    """Search anew, and return the verdict as data."""
    entry, formula = bounded.entrant.entry, bounded.formula
    assert formula is not None
    finding = examine(entry.method, formula, bounded.hyper, **bounded.entrant.plan.worker_options(entry))  # type: ignore[arg-type]
    return [str(finding.outcome), finding.sentence, finding.to_data()]


def verdict_key(bounded: BoundedMethod) -> str:
    """Return a text with all that the search depends on, beside the method's step."""
    entrant, formula = bounded.entrant, bounded.formula
    assert formula is not None
    parameters = [sorted(values.items()) for values in (bounded.hyper, formula.hyper, formula.numbers)]
    stated = [
        getattr(formula.measure, "__name__", formula.measure),
        formula.take,
        formula.bound,
        formula.limit,
        formula.first,
    ]
    stated += sorted(map(str, formula.conditions))
    kinds = [formula.has_constants, formula.unbiased, entrant.plan.sampled is not None]
    claim_parts = [formula.claim.id, formula.claim.setting, formula.claim.domain] if formula.claim else []
    return str([entrant.entry.method.name, *stated, *parameters, *kinds, *claim_parts])


def has_stored_theorem(bounded: BoundedMethod) -> bool:
    """Return whether the bound is one of the catalogue's theorems, and the method is the catalogue's own."""
    method, theorem = bounded.entrant.entry.method, bounded.formula and bounded.formula.theorem
    kind = "strong" if bounded.entrant.task.convex else "nonconvex"
    is_built_in = method.program.ours
    return is_built_in and any(theorem is stored for stored in stored_theorems(method, kind))


@cache
def _load_stored() -> dict[str, list[object]]:
    return json.loads(STORED.read_text(encoding="utf-8"))


def _verdict_by_samples(bounded: BoundedMethod, choices: list[Choice], why_not_searched: str) -> Verdict:
    """Return the verdict of sampled runs on the hard function."""
    noise_levels = NOISE_LEVELS if bounded.formula else NOISE_LEVELS[:1]  # a rate needs a new proof for each
    for noise in noise_levels:
        _test_on_hard_function(bounded, choices, noise)

    tester = bounded.tester
    if tester.objections:
        return Verdict(Outcome.CONTRADICTED, tester.objections[0], {})
    if not tester.tested:
        reason = why_not_searched or "no run on the hard function could be held against it"
        return Verdict(Outcome.UNTESTED, reason, {})
    tested = counted(len(tester.tested), "choice")
    sentence = f"sampled runs on a hard function stay below it for {tested} of the parameters"
    return Verdict(Outcome.CONSISTENT, f"{sentence}; no single term was tested", {})


def _test_on_hard_function(bounded: BoundedMethod, choices: list[Choice], noise: float) -> None:
    """Hold runs against the bound, with this much noise and heterogeneity.  The tester records what they find."""
    tester, task = bounded.tester, bounded.entrant.task
    n, d = task.problem.n, task.problem.d
    heterogeneity = noise if n > 1 else 0
    hard = make_hard_task(task.convex, HARD_TARGETS[task.convex], n=n, d=d, noise=noise, heterogeneity=heterogeneity)
    eps = tester.runner.eps(hard)
    for choice in choices:
        settings = tester.complete(hard.values, without_batches(choice))
        if bounded.formula:
            promise = tester.promise(hard.values, settings, eps)
        else:
            settings = bounded.complete(settings)
            try:
                promise = bounded.prove_for_tester(settings, task=hard)
            except REFUSALS:
                continue
        if math.isfinite(promise.steps) and math.isfinite(promise.gamma):  # these runs keep their step size
            tester.test_promise(hard, settings, eps, promise)


def _mild_and_harsh(bounded: BoundedMethod) -> list[Choice]:
    choices = WorstCase(bounded).allowed_values(bounded.search_space(bounded.entrant.plan.axes[0].links[0]).values)
    mildest = Choice({name: values[0] for name, values in choices.items()})
    harsh = Choice({name: values[min(HARSH_INDEX, len(values) - 1)] for name, values in choices.items()})
    return list(dict.fromkeys([mildest, harsh]))
