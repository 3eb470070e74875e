"""One run on a small problem, or a sample of runs, beside the bound of a claim.

A small problem has a few unequal workers with piecewise quadratic functions.  A witness is the plain data of such a
problem and of the parameters.  ``case_at`` rebuilds the run from it, and tests every assumption of the claim.
``check_small`` runs it twice, once from a nudged start, and keeps the lesser error.  It also takes off what rounding
may have added, so that rounding cannot refute a claim.  A sample refutes only through an e-value, which needs a measure
that is never negative.
"""

import math
from collections.abc import Callable
from dataclasses import replace
from typing import NamedTuple

import numpy as np
from numpy import ndarray

from verify_rates.checks._base.ambiguous_symbols import keep_defaults
from verify_rates.checks._base.arithmetic import is_number, names_in
from verify_rates.checks._base.letters import bound_of_run, define, hyper_of
from verify_rates.checks._base.pieces.problem import KIND, Small
from verify_rates.checks._base.pieces.world import Sampling
from verify_rates.checks._base.points import steps_of, whole
from verify_rates.checks._base.records import NotApplicable, Values
from verify_rates.checks._base.statistics import e_value
from verify_rates.checks._base.verdicts import RTOL_SDP, Check, Verdict, failure, outcome
from verify_rates.checks._by_runs.parabolas import LOOKS
from verify_rates.checks._by_runs.runs import SIGNED, lowered, ratio_text
from verify_rates.checks._by_runs.signs import never_negative
from verify_rates.checks._by_runs.small.premises import Premises
from verify_rates.checks._by_runs.small.run import Job, Measured
from verify_rates.errors import Unsupported, UsageError
from verify_rates.solvers._sampling import samples_means
from verify_rates.solvers._step_inspection import check_kinds
from verify_rates.solvers._tracing.graph import Untraceable
from verify_rates.solvers._tracing.measure import graphs_of
from verify_rates.solvers.measures import get_measure
from verify_rates.solvers.method import at, get_method
from verify_rates.theory.claims import Claim, Point, letters_in

CHECK = "small problem"  # the kind of its check
MOST_STEPS, MOST_TRIALS = 2**15, 2**12
NUDGE = 1 - 1e-12  # a value counts only if a run from such a multiple of the start reaches it too
UNSURE = "the constant of the claim's own assumption is an estimate, since it is no sum of squared norms and gaps"
CONFINED = "; a sample cannot show that all runs stay where the gradients are bounded"


class Case(NamedTuple):
    """A run that meets every assumption of a claim, with all letters.  A schedule is a list."""

    job: Job
    values: Values
    is_sure: bool


def sampling_of(claim: Claim, values: Point, hyper: tuple[object, ...]) -> Sampling:
    """Raises Unsupported or UsageError if the sample does not fit the step."""
    method = get_method(claim.method)
    if values.get("sampled") is None or "sampled" in method.hyper._fields:
        return Sampling()
    size, n = whole(claim, values["sampled"], "sampled", 1), int(values["n"])
    return Sampling(size, samples_means(method, hyper, size, n) and size < n)


def case_at(claim: Claim, where: Point) -> Case:
    """The run of a witness; NotApplicable if it lies outside of the claim."""
    point = dict(where)
    problem = Small.from_dict(point.pop("problem"))
    premises = Premises(claim)
    constant = {name: text for name, text in claim.lets.items() if "t" not in names_in(text)}
    if steps_of(claim, define(replace(claim, lets=constant, when=()), point)) > MOST_STEPS:
        raise Unsupported(f"a run on a small problem of more than {MOST_STEPS:,} steps")
    values = define(claim, point)
    numbers = {name: value for name, value in values.items() if not isinstance(value, list)}
    with np.errstate(all="ignore"):
        actual = premises.constants(problem, numbers)
        for reason, holds in premises.conditions(problem, actual, numbers):
            if not np.all(holds):
                raise NotApplicable(reason)
    method, steps = get_method(claim.method), steps_of(claim, values)
    hyper = method.hypers(**hyper_of(claim, values))
    keep_defaults(claim, where, hyper_of(claim, values))
    check_kinds(method, hyper, steps)
    schedules = {name: value.__getitem__ for name, value in hyper._asdict().items() if isinstance(value, list)}
    letters = numbers | {name: value for name, value in hyper._asdict().items() if name not in schedules}
    return Case(Job(claim, problem, letters, schedules, sampling_of(claim, values, hyper)), values, premises.is_sure)


def _hyper(case: Case) -> tuple[object, ...]:
    return case.job.method.hypers(**hyper_of(case.job.claim, case.values))


def has_graphs(case: Case) -> bool:
    """Whether the step and the measure consist of known operations, which keep the problems of one array apart."""
    claim, method, h = case.job.claim, case.job.method, at(_hyper(case), 0)
    try:
        method.program.every(h, case.job.schedules)
        if not isinstance(claim.measure, str):
            graphs_of(claim.measure, method.state, h, 0.5, list(case.job.schedules))
    except Untraceable:
        return False
    return True


def is_never_negative(case: Case) -> bool:
    """Whether the form of the measure shows it."""
    claim, job = case.job.claim, case.job
    letters = {name: job.letters[name] for name in letters_in(claim.measure)}

    def measure(s: object, w: object, h: object) -> object:
        return get_measure(claim.measure)(s, w, h, **letters)

    steps = int(job.letters["N"]) if job.schedules and not isinstance(claim.measure, str) else 1
    delta = float(job.letters.get("delta", 1.0)) if claim.setting.compressor else 1.0
    return never_negative(measure, job.method, _hyper(case), steps, delta)


def _twice(job: Job, run: Callable[[Job, np.random.Generator, bool], Measured], seed: int) -> Measured:
    """The lesser of two runs with the same draws.  The second shows whether rounding has decided the first."""
    nudged = replace(job, problem=replace(job.problem, x0=NUDGE * job.problem.x0))
    first, second = (run(one, np.random.default_rng([seed, 1]), one is nudged) for one in (job, nudged))
    return first._replace(values=np.minimum(first.values, second.values), drew=first.drew or second.drew)


def _measured(case: Case, seed: int, trials: int) -> Measured:
    if trials == 1:
        return _twice(case.job, Job.side_by_side, seed)
    copies = case.job.take(np.zeros(trials, int))
    return _twice(copies, Job.side_by_side if has_graphs(case) else Job.one_by_one, seed)


def check_small(claim: Claim, where: Point, *, seed: int = 0, trials: int = 1) -> Check:
    """Measure a claim at the letters and the problem of a witness.  A run that draws is repeated so many times.

    Raises NotApplicable if they lie outside of the claim, and Unsupported if the step or the claim has no such run.
    """
    if not (isinstance(seed, int) and isinstance(trials, int) and seed >= 0 and 1 <= trials <= MOST_TRIALS):
        raise UsageError(f"the seed is an integer, and so are the trials, from 1 to {MOST_TRIALS}.")
    case = case_at(claim, where)
    measured = _measured(case, seed, trials)
    if trials > 1 and not measured.drew:
        measured = _measured(case, seed, 1)
    is_signed = not is_never_negative(case)
    values = lowered(measured.values, measured.rounding(is_signed))
    best = values[np.argmin(values.mean(axis=1))]
    if not np.isfinite(values).all():
        raise NotApplicable(
            "the run has no finite error, or it leaves the radius within which its gradients are bounded"
        )
    value = float(best.mean())
    bound = bound_of_run(claim, case.values, None if math.isnan(measured.V0[0]) else float(measured.V0[0]))
    witness = {"kind": KIND, "point": dict(where), "value": value, "bound": bound, "relation": claim.relation}
    of_the_run = {"method": claim.method, "hyper": hyper_of(claim, case.values), "steps": steps_of(claim, case.values)}
    check = Check(
        CHECK,
        {**where, **of_the_run, "letters": {name: value for name, value in case.values.items() if is_number(value)}},
        bound,
        value,
        math.inf,
        rtol=RTOL_SDP,
        message=f"measured/bound = {ratio_text(value, bound)}",
        witness=witness,
    )
    if measured.drew:
        check = _as_sample(replace(check, seeds=[seed, len(best)], samples=best.tolist()), case, values, is_signed)
    if outcome(check) is Verdict.REFUTED and not case.is_sure:
        return replace(check, status=failure(UNSURE), witness=None)
    return check


def _as_sample(check: Check, case: Case, values: ndarray, is_signed: bool) -> Check:
    """If the best step counts, every step has to beat the bound."""
    assert check.bound is not None and check.witness is not None
    doubt = SIGNED if is_signed else CONFINED if np.isfinite(case.job.problem.radius).any() else ""
    rows = values if check.lower > check.bound else [check.samples]
    evidence = 0.0 if doubt else min(e_value(row, check.bound) for row in rows) / LOOKS
    seed, trials = check.seeds
    witness = check.witness | {"seed": seed, "trials": trials}
    message = f"{trials} runs, {check.message}{doubt}"
    return replace(check, evidence_against=evidence, cannot_refute=bool(doubt), witness=witness, message=message)
