"""Sentences on one guarantee: its task, its caveats and its theorems."""

import math
from collections.abc import Collection, Iterator, Sequence

import numpy as np

from verify_rates._job.experiment import caveats
from verify_rates._job.experiment.runs import is_random
from verify_rates._job.experiment.times import is_of_mean_model, name_error
from verify_rates._job.guarantees.claim_bounds import name_bound
from verify_rates._job.guarantees.compared_errors import of_accuracy
from verify_rates._job.guarantees.findings import Findings
from verify_rates._job.guarantees.premises.costs import list_untested
from verify_rates._job.guarantees.timing import Timing
from verify_rates._job.guarantees.verdict import Verdict
from verify_rates._job.pricing.messages import Messages, Sparsifier
from verify_rates._job.tuning.pending import PendingTuning
from verify_rates._support.lists import join_with_and
from verify_rates._support.screen import paragraphs
from verify_rates.solvers._engine.history import History, Setup
from verify_rates.solvers._losses import ACCURACIES, rises
from verify_rates.solvers.methods._remarks import Remark

HINT = "; the problem's option"  # opens the part of a fact that is advice
TESTED = {
    Verdict.PASSED: "the runs agree with a proved bound",
    Verdict.CONTRADICTED: "the check is contradicted",
    Verdict.INCONCLUSIVE: "the test of its bound is inconclusive",
}
MODEL = "The prediction comes from a quadratic model at the minimiser, and is no bound."
ROUGH = "Warning: the model only approximates this biased compressor, so runs may be much slower than predicted."


def describe_task(histories: Sequence[History], tuned: Collection[str] = ()) -> str:
    """Name what these runs share, defaults included.  Values that are ``tuned`` in other runs are left out."""
    first, *others = (history.settings for history in histories)
    values = [
        f"{name} from {value[0]:.4g} to {value[-1]:.4g}" if isinstance(value, list) else f"{name} = {value:.4g}"
        for name, value in first["hyper"].items()
        if name not in tuned and all(other["hyper"].get(name) == value for other in others)
    ]
    values += [first[part] for part in ("compressor", "topology") if all(one[part] == first[part] for one in others)]
    names = join_with_and(dict.fromkeys(one["method"] for one in (first, *others)))
    method = ", ".join(filter(None, [names, *values]))
    problems = dict.fromkeys(map(_describe_problem, (first, *others)))
    is_of_mean = all(is_of_mean_model(history, measure) for history in histories for measure in history.values)
    of_mean = " The error is that of the workers' mean model." if first["topology"] and is_of_mean else ""
    return "\n".join([f"Method: {method}.{of_mean}", *problems])


def _describe_problem(settings: dict) -> str:
    facts = settings.get("problem_facts", {})
    about = [
        f"{name}: {facts[name].partition(HINT)[0]}" for name in ("data", "regulariser", "gradients") if name in facts
    ]
    problem = "; ".join([f"{settings['problem']} with n = {settings['n']} and d = {settings['d']}", *about])
    return f"Problem: {problem}."


def find_in_task(answer: Findings, delta: float | None = None) -> list[caveats.Caveat]:
    """Return the caveats on the data and the compressor.  ``delta`` is the ratio that a sweep has asked for."""
    if (setup := answer.history.setup) is None:
        return []
    problem, typed = answer.experiment.question.problem, answer.experiment.compressor
    found = [*caveats.find_in_data(problem), *_find_idle_start(answer.history, setup)]
    goal = answer.experiment.question.goal
    found += caveats.find_moved_minimiser(setup, goal.measure or next(iter(answer.history.values)), goal.target)
    if type(typed) is str and isinstance(setup.compressor, Sparsifier):
        messages = Messages.of(typed, problem.d)
        for used in messages.nearest_deltas(problem.d, wanted=[]):
            found += caveats.find_rounded_ratio("the compressor", delta or messages.meant, used, problem.d)
    return found


def _find_idle_start(history: History, setup: Setup) -> Iterator[caveats.Caveat]:
    cause = Remark.NEEDS_START.of(setup.method)
    if cause and not setup.x0.any() and not history.final["x"].any():
        fact = f"the model has not moved from the start 0, and {cause}"
        yield caveats.Caveat(caveats.Kind.IDLE_DEFAULT, fact, "; give a random x0", is_warning=True)


def find_other_measure(answer: Findings, timed: str) -> list[caveats.Caveat]:
    """Proofs and tuning know only the usual errors, so the ``timed`` one may not be the one that the user has named."""
    setup = answer.history.setup
    if setup is None or "measure" not in answer.experiment.question.given:
        return []
    asked = list(answer._as_asked.values)
    if not asked or timed in asked:
        return []
    fact = f"the times refer to the {name_error(timed)}, and not to your measure {asked[0]}"
    advice = "; simulate times that measure at a given learning rate"
    return [caveats.Caveat(caveats.Kind.OTHER_MEASURE, fact, advice, is_warning=True)]


def describe_briefly(answer: Findings, awaits_tuning: bool) -> str:
    """Say in one line what is known of a setting while others still run.  Its untuned runs may be of no interest."""
    clauses, leading = [], answer._leading
    if not awaits_tuning:
        runs = (of_accuracy(answer) or answer).history
        last_value = _describe_last_value(runs, next(iter(runs.values)))
        clauses.append(f"after {runs.steps[-1]:,} steps, {last_value}")
    if answer._making.has_proofs and not answer.claim:  # a claim still awaits its search
        is_tested = leading._has_bound or answer.verdict is Verdict.CONTRADICTED
        clauses.append(TESTED[answer.verdict] if is_tested else "it has no bound")
    return "; ".join(clauses)


def _describe_last_value(history: History, measure: str) -> str:
    last = history.values[measure][:, -1]
    if not np.isfinite(last).all():
        return "some runs have diverged"
    scale, digits, unit = (100, ".1f", " %") if rises(measure) else (1, ".4g", "")
    mean, low, high = (format(scale * value, digits) for value in (last.mean(), last.min(), last.max()))
    seeds = f" (mean of {len(last)} seeds, from {low} to {high}{unit})" if np.ptp(last) else ""
    return f"the {name_error(measure)} is {mean}{unit}{seeds}"


def find_in_tuned_data(tuning: PendingTuning) -> list[caveats.Caveat]:
    measure = tuning.scope.last_value.measure if tuning.scope.last_value else tuning.measure
    is_held_out = measure in (*ACCURACIES, "held_out_loss")
    is_flattered = is_held_out and tuning.runs.hyper and not tuning.has_given_rate
    return [*tuning.runs.caveats, *([caveats.TUNED_ON_HELD_OUT] if is_flattered else [])]


def on_last_iterate(own: Timing, mean: Timing) -> str:
    return f"{'The last iterate' if own.measure == mean.measure else own.goal()}: {own.in_words}."


def on_claim(answer: Findings) -> Iterator[str]:
    if answer._tested_claim and answer._has_bound:
        bound = name_bound(answer._tested_claim)
        yield f"The claimed time comes from {bound}, and the proved time from a bound for these very constants."


def on_prediction(timing: Timing) -> Iterator[str]:
    if prediction := timing.prediction:
        yield MODEL
        if not math.isnan(prediction.largest_rate):
            yield prediction.describe_rates()
        if prediction.has_rough_compressor:
            yield ROUGH


def _facts(answer: Findings) -> list[str]:
    return [f"{name}: {text}" for name, text in answer.facts()]


def describe_worst_cases(answer: Findings) -> Iterator[str]:
    """The user has asked for these, so the short answer has them, or says why not."""
    for point in answer.worst_cases:
        yield f"The worst case at step {point.steps} is {point.lower:.6g} to {point.upper:.6g}."
    yield from (f"There is {note}." for note in answer._making.on_worst_cases)


def list_notes(answer: Findings) -> list[str]:
    return list(dict.fromkeys([*answer._leading.notes, *answer.notes, *warn_of_one_seed(answer)]))


def warn_of_one_seed(answer: Findings) -> Iterator[str]:
    setup = answer.history.setup
    if answer.verdict is Verdict.PASSED and len(answer.history.bits) == 1 and setup and is_random(setup):
        yield "one random run is a weak test of an expectation; give more seeds"


def describe_theorems(answer: Findings) -> str:
    """Return all its theorems in full, the more useful one first."""
    texts = []
    for one in sorted(filter(None, [answer, answer.averaged]), key=lambda one: one is not answer._leading):
        notes = [f"  {note}" for note in one.notes]
        if one.rate:
            texts.append([str(one.rate), *notes, *_facts(one)])
        else:
            subject = "the last iterate" if one.averaged else "this run"
            texts.append([*_facts(one), f"no guarantee for {subject}", f"  {one.why}", *notes])
    return paragraphs(*texts)


def name_untested(answer: Findings) -> Iterator[str]:
    """Name the proved costs that have no second count."""
    if answer._leading._has_bound and answer.history.setup and (units := list_untested(answer.history)):
        yield f"The {join_with_and(units)} of a step are not tested against a second count."
