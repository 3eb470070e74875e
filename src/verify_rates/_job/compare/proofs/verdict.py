"""The verdict on one bound: whether a concrete run contradicts it.  "Consistent" is no proof.

Real data lie far below every bound, true or false, so the verdict does not come from them.  A bound for all parameters
gets the search of ``check``, whose results for the catalogue's theorems are stored in ``verdicts.json``.  Any other
bound gets the verdict of ``guarantee`` on a hard function.
"""

import json
from contextlib import suppress
from copy import deepcopy
from functools import cache, partial
from pathlib import Path
from typing import ClassVar, NamedTuple, cast

from verify_rates._job.compare.answer.result import Outcome
from verify_rates._job.compare.proofs.prover import Proved, Prover
from verify_rates._job.compare.proofs.stated import StatedBound
from verify_rates._job.experiment.record import Experiment
from verify_rates._job.guarantees.job import guarantee
from verify_rates._job.guarantees.verdict import Verdict as OfRuns
from verify_rates._job.pricing.settings import without_batches
from verify_rates._support.lazy_imports import later
from verify_rates.errors import Unsupported, UsageError
from verify_rates.problems.families.hard import Hard
from verify_rates.solvers.oracle import Constants
from verify_rates.theory._lyapunov.stored import stored_theorems

with later():
    from verify_rates.checks._attacks.growth import examine

STORED = Path(__file__).with_name("verdicts.json")  # by the question; website/verdicts.py writes it
OUTCOMES = {OfRuns.PASSED: Outcome.CONSISTENT, OfRuns.CONTRADICTED: Outcome.CONTRADICTED}
TARGET = 0.05  # on the hard function, as a share of the first error
NOISE = 1e-3  # its variance and its heterogeneity; at this size they decide the step of a bound


class Verdict(NamedTuple):
    """The outcome with its reason.  ``evidence`` is plain data, with the contradicting run if there is one."""

    outcome: Outcome
    sentence: str
    evidence: dict[str, object]


class _OnlySmooth(Hard):
    """It does not declare its convexity, so that it gets the bound of a nonconvex problem."""

    name: ClassVar[str] = ""

    def _constants(self) -> Constants:
        return super()._constants()._replace(mu=-self.L, mu_min=-self.L, convex=False, x_star=None)


def find_verdict(stated: StatedBound | None, prover: Prover, bound: Proved) -> Verdict:
    """Return the verdict on the bound for all parameters, or else on the one at the values of this ``bound``."""
    verdict = Verdict(Outcome.UNTESTED, "no run on the hard function could be held against it", {})
    if stated:
        verdict = _by_search(stated)
        # Runs cannot test a bound in O(...), since its unknown constant would cover any of them.
        if verdict.outcome is not Outcome.UNTESTED or not stated.law.has_constants:
            return verdict
    claim = stated.law.claim if stated else None
    with suppress(Unsupported, UsageError):
        asked = _on_hard_function(prover.experiment(without_batches(bound.choice)), prover.entrant.is_convex)
        checked = guarantee(asked, claim=claim, tune=False, covered_run=False, jobs=1)
        if checked.verdict in OUTCOMES and (checked.claim or not claim):
            sentence = checked._finding.sentence
            sentence = f"on a hard function, {sentence[0].lower()}{sentence[1:]}"
            return Verdict(OUTCOMES[checked.verdict], sentence, checked.witness or {})
    return verdict


def _on_hard_function(experiment: Experiment, is_convex: bool) -> Experiment:
    problem = experiment.question.problem
    apart = NOISE if problem.n > 1 else 0
    hard = (Hard if is_convex else _OnlySmooth)(
        n=problem.n, d=max(problem.d, 3), sigma2=NOISE, zeta2_star=apart, zeta2_sup=2 * apart
    )
    measure = "distance" if is_convex else "grad_norm"
    return experiment.replace(problem=hard, gamma=None, x0=None, network=None, measure=measure, target=TARGET)


def _by_search(stated: StatedBound) -> Verdict:
    """It needs no tuned run, and is the same on every problem."""
    question = verdict_key(stated)
    stored = _load_stored().get(question) if has_stored_theorem(stated) else None
    found = stored or stated.entrant.cache.get_in_turn(["verdict", question], partial(search_counterexample, stated))
    outcome, sentence, evidence = deepcopy(found)
    return Verdict(Outcome(str(outcome)), str(sentence), cast(dict[str, object], evidence))


def search_counterexample(stated: StatedBound) -> list[object]:
    """Search anew, and return the verdict as data."""
    finding = examine(stated.entrant.method, stated.law, stated.hyper, **stated.entrant.worker_options)  # type: ignore[arg-type]
    return [str(finding.outcome), finding.sentence, finding.to_data()]


def verdict_key(stated: StatedBound) -> str:
    """Return a text with all that the search depends on, beside the method's step."""
    entrant, law = stated.entrant, stated.law
    parameters = [sorted(values.items()) for values in (stated.hyper, law.hyper, law.numbers)]
    bound = [getattr(law.measure, "__name__", law.measure), law.take, law.bound, law.limit, law.first]
    bound += sorted(map(str, law.conditions))
    kinds = [law.has_constants, law.unbiased, entrant.question.sampled is not None]
    claim_parts = [law.claim.id, law.claim.setting, law.claim.domain] if law.claim else []
    return str([entrant.method.name, *bound, *parameters, *kinds, *claim_parts])


def has_stored_theorem(stated: StatedBound) -> bool:
    """Return whether the bound is one of the catalogue's theorems, and the method is the catalogue's own."""
    method, kind = stated.entrant.method, "strong" if stated.entrant.is_convex else "nonconvex"
    return method.program.ours and any(stated.law.theorem is stored for stored in stored_theorems(method, kind))


@cache
def _load_stored() -> dict[str, list[object]]:
    return json.loads(STORED.read_text(encoding="utf-8"))
