"""One theorem for every number H of local steps.  The search sees a summed round, at H = 1."""

from __future__ import annotations

from contextlib import suppress
from dataclasses import replace

from verify_rates.errors import Unsupported
from verify_rates.proofs_check._writers.theorems import is_weighted
from verify_rates.proofs_check.checker import Refused
from verify_rates.theory.formulas.field import OutOfTime
from verify_rates.theory.lyapunov._find_theorem.parameters import SHARE_OF_STEPS
from verify_rates.theory.lyapunov._find_theorem.search import Clock, Finding, best_finding, finding_for
from verify_rates.theory.lyapunov._find_theorem.sketch import Sketch
from verify_rates.theory.lyapunov._prove_theorem.statement import NoProof, Parameter
from verify_rates.theory.lyapunov.rounds._summed import summed_question
from verify_rates.theory.symbolic.vectors.algebra import ONE

DRIFT = Parameter(SHARE_OF_STEPS)  # at least 1 - 1/H
SHARE_OF_DRIFT = 0.3  # of the whole time


def for_every_H(first: Sketch, clock: Clock) -> Finding:
    """Without further parameters, the terms that vanish at H = 1 show it.  NoProof or Unsupported for none."""
    sketch = replace(first, question=summed_question(first.question, 1).assuming(summed=ONE))
    try:
        sketch.require_readable()
        has_drift = not is_weighted(sketch._chart.statement) and {DRIFT.name, "summed"}.isdisjoint(
            first.question.hyper._fields
        )
    except Refused as why:
        raise Unsupported(f"a theorem for every H, since {why}") from None
    finding = best_finding(sketch, clock)
    if finding.certificate and has_drift and not finding.sketch.own:
        with suppress(NoProof, OutOfTime, Unsupported):
            finer = finding.sketch.with_parameter(DRIFT, {"summed": DRIFT.symbol})
            finer = finding_for(finer, clock.part(SHARE_OF_DRIFT), finding)
            if finer.certificate and not finer.law.exponents[DRIFT.name]:
                return finer
    return finding
