"""Prove a rate for the class of problems that a run lies in: at its own learning rate, or at one that is searched."""

import math
from collections.abc import Callable, Iterator, Mapping
from contextlib import suppress
from dataclasses import replace
from functools import partial

import numpy as np

from verify_rates._job.guarantees.assumptions import (
    ClassOfRun,
    Unmet,
    UnmetByMethod,
    _compressors_of,
    class_of,
    has_varying_sample,
    problem_as_run,
)
from verify_rates._job.guarantees.claim_bounds import MEASURES
from verify_rates._job.guarantees.noise_choice import (
    class_of_weighted_run,
    cost_of,
    prove_better_rate,
    with_pooled_workers,
)
from verify_rates._job.guarantees.proofs.bounded_moves import has_bounded_moves
from verify_rates._job.guarantees.proofs.reasons import BOUNDED_MOVES, ROOTS_ARE_WEAK, UnmetByAdam, explain_refusal
from verify_rates._support.lists import join_with_and
from verify_rates.errors import Unsupported, UsageError
from verify_rates.solvers._engine.history import History, Setup
from verify_rates.solvers._step_inspection import every_word
from verify_rates.solvers._worker_weights import has_weights
from verify_rates.solvers.method import Method
from verify_rates.theory._lyapunov.answers import Obstacle, Status
from verify_rates.theory._lyapunov.job import checked_question
from verify_rates.theory._lyapunov.proof.rate_program import Take
from verify_rates.theory._lyapunov.rate import rate
from verify_rates.theory._lyapunov.rate_answer import NONE_FOUND
from verify_rates.theory._lyapunov.rate_result import Rate
from verify_rates.theory._lyapunov.rounds.scripted_round import MAX_STEPS, ScriptedRound
from verify_rates.theory._lyapunov.to_target import LONGEST, ToTarget
from verify_rates.theory._sdp.work_limit import stop_if_out_of_work
from verify_rates.theory._symbolic.assumptions.record import Key
from verify_rates.theory._symbolic.assumptions.statement import Statement
from verify_rates.theory.claims import Claim

OF_A_RUN = {  # here the prover's advice names arguments of ``rate``, which a run does not have
    Obstacle.BOUNDED_STEP: "A step of bounded length has no rate of this form far from x*",
    Obstacle.HETEROGENEITY: "The problem has no known bound on how the workers' gradients differ",
    Obstacle.GRADIENTS: "A proof for this step seems to need bounded gradients, which are not assumed of a run",
}
SHORT_QUEUE = 2  # up to this delay, the single items cost no more than their sum
Form = tuple[str, Take]  # a measure, and the states at which it is bounded


def class_of_run(setup: Setup) -> ClassOfRun:
    if has_weights(setup.problem):
        return class_of_weighted_run(setup, noise_may_grow=True)
    return with_pooled_workers(class_of(setup, noise_may_grow=True), setup)


def measures_to_bound(history: History, of_run: ClassOfRun, claim: Claim | None) -> list[Form]:
    """The measures to bound, the most wanted first."""
    if claim is not None:
        is_last = claim.take == "last" or (claim.take == "best" and of_run.strongly_convex)
        return [(str(claim.measure), Take.LAST if is_last else Take.MEAN_OF_STEPS)]
    assert history.setup is not None
    return forms_to_bound(history.setup, of_run, next((name for name in history.values if name in MEASURES), ""))


def forms_to_bound(setup: Setup, of_run: ClassOfRun, wanted: str) -> list[Form]:
    """The same without a claim.  A step of bounded length may need its own norm of the gradient, as Muon does."""
    if of_run.strongly_convex:
        return [(name, Take.LAST) for name in dict.fromkeys([wanted, "distance"]) if name in MEASURES]
    if of_run.convex:
        return [("function_gap", Take.MEAN_OF_STEPS)]
    names = ["grad_norm"]
    with suppress(Unsupported, UsageError):
        names.append(str(checked_question(setup.method, dict(setup.hyper), of_run.arguments, None, None)[0].measure))
    return [(name, Take.MEAN_OF_STEPS) for name in dict.fromkeys(names)]


def prove_rate(
    setup: Setup,
    of_run: ClassOfRun,
    forms: list[Form],
    rounds: int | None,
    target: float | None = None,
    *,
    hasty: bool = False,
    schedules: Mapping[str, object] | None = None,
) -> Rate:
    """Return the first bound that is proved, or else the last failure.  A mean is made small after so many rounds."""
    if of_run.convex and _moves_like_adam(setup, of_run):
        raise UnmetByAdam(BOUNDED_MOVES)
    failure: Rate | str = ""
    for measure, take in forms:
        goal = None if take is Take.LAST else rounds
        asked = partial(rate, hyper={**setup.hyper, **(schedules or {})}, measure=measure, take=take, rounds=goal)
        try:
            proved = _prove_from_start(asked, setup, of_run, rounds, target, hasty=hasty)
        except (Unsupported, UsageError) as why:
            failure = explain_refusal(setup, why)
            continue
        if proved.ok:
            return proved
        failure = proved
    if isinstance(failure, str):
        raise Unmet(failure)
    return failure


def divides_by_root(setup: Setup) -> bool:
    return "sqrt" in every_word(setup.method, setup.method.hypers(**setup.hyper))


def require_no_root(setup: Setup, of_run: ClassOfRun) -> None:
    """Refuse the search for a learning rate.  Adam is named only for a step of its form."""
    if _moves_like_adam(setup, of_run):
        raise UnmetByAdam(BOUNDED_MOVES if of_run.convex else f"{ROOTS_ARE_WEAK}, as Adam does")
    if divides_by_root(setup):
        raise UnmetByMethod(ROOTS_ARE_WEAK)


def _moves_like_adam(setup: Setup, of_run: ClassOfRun) -> bool:
    if divides_by_root(setup) and "objective" not in of_run.arguments:
        with suppress(Unsupported, UsageError):  # the prover will name the obstacle
            question, _ = checked_question(setup.method, dict(setup.hyper), of_run.arguments, None, None)
            return question.steps <= MAX_STEPS and has_bounded_moves(ScriptedRound(question))
    return False


def prove_quickly(setup: Setup, of_run: ClassOfRun, form: Form, target: float) -> Rate:
    """Return a bound that is made for the target."""

    def prove(method: Method, **problem: object) -> Rate:
        asked = ToTarget.of(method, dict(setup.hyper), problem, *form, target)
        if form[1] is Take.LAST:  # it has a tighter way through a long round, by a chain of inequalities
            return asked.summed(steps=math.inf, items=2 * LONGEST).soonest()
        return asked.summed().soonest()

    return _prove_from_start(prove, setup, of_run, None, target, hasty=True)


def draft_mean(setup: Setup, of_run: ClassOfRun, measure: str, target: float) -> Rate:
    """Return unchecked numbers near those of ``prove_quickly``, which only rank learning rates."""

    def draft(method: Method, **problem: object) -> Rate:
        return ToTarget.of(method, dict(setup.hyper), problem, measure, Take.MEAN, target).summed().draft()

    return _prove_from_start(draft, setup, of_run, None, target, hasty=True)


def prove_roughly(setup: Setup, of_run: ClassOfRun, form: Form, target: float) -> Rate:
    """The same with sums for every round and queue, so that its cost grows with neither H nor tau."""

    def prove(method: Method, **problem: object) -> Rate:
        asked = ToTarget.of(method, dict(setup.hyper), problem, *form, target)
        return asked.summed(steps=1, items=SHORT_QUEUE).soonest()

    return _prove_from_start(prove, setup, of_run, None, target, hasty=bool(of_run.narrower))


def prove_for_target(setup: Setup, of_run: ClassOfRun, form: Form, target: float) -> Rate:
    """Let ``rate`` tune the whole bound for the target, with its learning rate."""
    asked = partial(rate, hyper=dict(setup.hyper), measure=form[0], take=form[1], target=target)
    return _prove_from_start(asked, setup, of_run, None, target, hasty=bool(of_run.narrower))


def probe_last(setup: Setup, of_run: ClassOfRun, form: Form, target: float) -> Rate:
    """Return a bound on the last iterate that shows cheaply where its floor lies.  Unmet if a class has none."""

    def prove(method: Method, **problem: object) -> Rate:
        asked = ToTarget.of(method, dict(setup.hyper), problem, *form, target)
        if asked.summed() is not asked or not (probed := asked.probe()).ok:
            raise Unmet("only a full search can tell the floor of this class")
        return probed

    probed = _prove_from_start(prove, setup, of_run, None, target, hasty=True)
    stop_if_out_of_work()  # a class that was left out may have a far lower floor
    return probed


def prove_without_sums(setup: Setup, of_run: ClassOfRun, form: Form, target: float) -> Rate:
    """Treat one by one the steps or items that ``prove_quickly`` has summed.  That covers larger learning rates."""

    def prove(method: Method, **problem: object) -> Rate:
        asked = ToTarget.of(method, dict(setup.hyper), problem, *form, target)
        if asked.summed() is asked or asked.summed(steps=MAX_STEPS, items=2 * LONGEST) is not asked:
            raise Unsupported("a second proof of a round that is short, or too long for single steps")
        if asked.job.asked.steps > 2 * LONGEST:  # a solve takes many seconds, so the mean gets no weights
            return asked.failure or asked.at_share(0)
        return asked.soonest()

    return _prove_from_start(prove, setup, of_run, None, target, hasty=True)


def questions_of(setup: Setup, of_run: ClassOfRun, form: Form, target: float) -> list[ToTarget]:
    """Return the question for each class that holds the run."""
    return [
        ToTarget.of(method, dict(setup.hyper), {**arguments, "initial_value": of_run.start}, *form, target)
        for method, classes in _views(setup, of_run)
        for arguments in filter(None, (classes.at_minimiser, classes.arguments))
    ]


def _views(setup: Setup, of_run: ClassOfRun) -> list[tuple[Method, ClassOfRun]]:
    return [of_run.narrower, (setup.method, of_run)] if of_run.narrower else [(setup.method, of_run)]


def _prove_from_start(
    prove: Callable[..., Rate], setup: Setup, of_run: ClassOfRun, rounds: int | None, target: float | None, hasty: bool
) -> Rate:
    """Return the best bound of the run's classes, for its own D or F0."""

    def best_from(start: float) -> Rate:
        found = []
        for method, classes in _views(setup, of_run):
            try:
                asked = partial(prove, method, initial_value=start)
                found.append(prove_better_rate(asked, classes, rounds, target, hasty=hasty))
            except Unsupported, UsageError:
                if classes is of_run and not found:
                    raise
            if hasty and any(one.ok for one in found):
                break
        return min(found, key=partial(cost_of, rounds=rounds, target=target))

    proved = best_from(of_run.start or 1.0)
    if norm := norm_of_start(setup, proved):
        proved = best_from(of_run.start + norm)
    if "D" in proved.statement and Key.COPIES not in proved.statement:
        raise Unmet("its rate counts from the method's fixed point, and nothing bounds the heterogeneity at x*")
    return replace(proved, statement=proved.statement | {"initial_value": of_run.start + norm})


def why_no_bound(setup: Setup, proved: Rate) -> str:
    """Return the prover's reason in the terms of a run; nothing if there is a bound."""
    if proved.ok:
        return ""
    why = f"{NONE_FOUND}. {OF_A_RUN[proved._obstacle]}" if proved._obstacle in OF_A_RUN else proved.why.rstrip(".")
    if has_weights(setup.problem) and proved.statement["n"] != 1:
        why = f"{why}. The workers' weights widen the class, so weights=equal may have a bound"
    if proved.status is Status.DIVERGES:  # the run itself may well converge
        why = f"{why}. {describe_class(setup, proved)}"
        if proved.statement.get(Key.REWRITTEN, {}).get("for") == "top-k":
            why = f"{why}. That worst case has v - C(v) in place of outside(C(v), v)"
        return f"the worst case of the problem's class diverges: {why}"
    return why


def describe_class(setup: Setup, failed: Rate) -> str:
    """Say what the class allows beyond the experiment, so that nobody takes its worst case for the run."""
    return f"The class is wider than this experiment: it allows {join_with_and(_freedoms(setup, failed))}"


def _freedoms(setup: Setup, failed: Rate) -> Iterator[str]:
    statement, constants = failed.statement, problem_as_run(setup).constants
    largest, of_mean = f"{constants.L_max:.3g}", f"{constants.L:.3g}"
    if statement["n"] != 1 and constants.L_max > constants.L and largest != of_mean:
        yield f"every worker the worst worker's curvature L_max = {largest} at every point (f has L = {of_mean})"
    else:
        yield "all functions with the same constants"
    if statement.get("compressor"):
        names = dict.fromkeys(compressor.name for compressor in _compressors_of(setup))
        yield f"any compressor with the {join_with_and(statement['compressor'])} of {' or '.join(names)}"
    if statement.get("mixing"):
        yield "any graph whose eigenvalues lie in the same range"
    if has_varying_sample(setup):
        yield f"a sample of only {statement['sampled']} in every round"
    if setup.options.get("delays") is not None and "tau" in setup.hyper:
        yield "any delays up to tau"


def norm_of_start(setup: Setup, proved: Rate) -> float:
    """What copies of the model add to D or F0, if they start at 0."""
    if Key.COPIES not in proved.statement:
        return 0.0
    weight = 1.0 if Statement(proved.statement).has_minimiser else proved.statement["L"] / 2
    return weight * float(np.sum(setup.x0**2))
