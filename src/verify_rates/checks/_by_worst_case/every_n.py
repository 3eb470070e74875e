"""Prove a bound ``a/N + b`` or ``a*q^N + b`` for every N at once, with a Lyapunov function."""

import contextlib
from dataclasses import replace
from typing import NamedTuple

import sympy as sp

from verify_rates.checks._base.ignored_symbols import symbols_in
from verify_rates.checks._base.letters import hyper_of
from verify_rates.checks._base.mean_of_rounds import MEAN_OF_ROUNDS, stride_of
from verify_rates.checks._base.records import Arguments, NotApplicable, Values
from verify_rates.checks._base.verdicts import WORST_CASE, Check, State, Verdict, outcome
from verify_rates.checks._by_worst_case.exact_evidence import INFLATION
from verify_rates.checks._by_worst_case.noisy_claims import noise_is_covered, with_noise
from verify_rates.checks._by_worst_case.question import start_of
from verify_rates.checks._by_worst_case.scope import uncovered
from verify_rates.errors import Unsupported, UsageError
from verify_rates.proofs_check._writers.rate_certificates import certificate_of
from verify_rates.proofs_check.checker import Refused
from verify_rates.solvers.method import get_method
from verify_rates.theory._lyapunov.rate import Claimed, prove_claimed, rate
from verify_rates.theory._notation.claim_parser import parse
from verify_rates.theory._notation.numbers import number
from verify_rates.theory._notation.table import SYMBOLS
from verify_rates.theory._symbolic.reachable.invariants import period
from verify_rates.theory.claims import Claim, Point, letters_in

STARTS = {"smooth": "function_gap", "smooth_strongly_convex": "distance"}  # the D of a rate, by class
JENSEN = ("average_iterate", "function_gap", "distance")  # a convex gap at the mean is at most the mean gap
OF_ONE_N = ("steps", "initial", "take", "start")  # arguments of a worst case that a rate does not have
ENDLESS = 10**9  # rounds after which only the floor of a bound is left


class RateQuestion(NamedTuple):
    """A claim at one point, as a rate reads it."""

    hyper: Values
    problem: Arguments
    claimed: Claimed
    steps_per_round: int


def for_every_n(claim: Claim, point: Point, check: Check) -> Check:
    """The check of a claim with noise, certified for every N where a Lyapunov function proves the bound."""
    if not claim.setting.noise or check.state is not State.OK or outcome(check) is Verdict.REFUTED:
        return check
    with contextlib.suppress(NotApplicable, Refused, Unsupported, UsageError):
        values, problem = start_of(claim, point)
        problem = with_noise(claim, values, problem)
        question = rate_question(claim, values, problem)
        if question is None or not _covers(claim, values, problem, check):
            return check
        proof = prove_claimed(claim.method, question.hyper, question.claimed, **question.problem)
        if proof.ok and proof.share <= 1 + INFLATION:
            certificate_of(proof)
            return _proved(check, proof.share, question.steps_per_round)
    return check


def floor_ratio(claim: Claim, point: Point) -> float | None:
    """The floor of the claim's bound over the least one that :func:`~verify_rates.rate` proves; None without either."""
    values, problem = start_of(claim, point)
    question = rate_question(claim, values, with_noise(claim, values, problem))
    if question is None:
        return None
    ours = rate(claim.method, question.hyper, rounds=ENDLESS, **question.problem)
    return float(question.claimed.floor) / ours.floor if ours.ok and ours.floor else None


def rate_question(claim: Claim, values: Point, problem: Point) -> RateQuestion | None:
    """The question whose answer bounds the claim's measure for every N; None if the claim has no such form."""
    start = STARTS.get(claim.setting.functions)
    if claim.relation != "<=" or claim.free or problem["initial"] != start:
        return None
    if claim.take not in ("last", "mean", MEAN_OF_ROUNDS, "best") and (claim.take, claim.measure, start) != JENSEN:
        return None
    hyper = hyper_of(claim, values)
    changing = _changing(claim)
    of_the_problem = {*claim.setting.letters, *problem, *(problem.get("compressor") or ()), "rho"}
    if changing & {*hyper, *letters_in(claim.measure), *of_the_problem}:
        return None
    method = get_method(claim.method)
    steps_per_round = max(1, int(method.rounds(method.hypers(**hyper))))
    claimed = _form(_in_n(claim, changing), values, steps_per_round)
    if claimed is None or (claimed.factor < 1) != (claim.take == "last"):
        return None
    arguments = {name: value for name, value in problem.items() if name not in OF_ONE_N}
    arguments["take"] = "last" if claim.take == "last" else "mean_of_steps"
    if claim.take == MEAN_OF_ROUNDS:
        if letters_in(claim.measure) or stride_of(claim.take, method, hyper) != steps_per_round:
            return None
        if period(method, method.hypers(**hyper)) != steps_per_round:
            return None
        arguments |= {"take": "mean", "measure": claim.measure}
    return RateQuestion(hyper, arguments, claimed, steps_per_round)


def _changing(claim: Claim) -> set[str]:
    """The letters that change with N or with t.  A claim that defines N is about that N alone."""
    changing = {"N", "t"}
    for name, text in claim.lets.items():
        if changing & symbols_in(text):
            changing.add(name)
    return changing


def _in_n(claim: Claim, changing: set[str]) -> sp.Expr:
    """The bound with all its dependence on N spelled out."""
    bound = parse(claim.bound)
    for name in reversed([name for name in claim.lets if name in changing - {"N"}]):
        bound = bound.subs(parse(name), parse(claim.lets[name]))
    return bound


def _form(bound: sp.Expr, values: Point, steps_per_round: int) -> Claimed | None:
    """The bound in rounds k, if it is ``start/k + floor`` or ``start*factor^k + floor``.

    >>> _form(parse("8/N + L"), {"L": 3}, 2), _form(parse("2**(1-N)"), {}, 2), _form(parse("1/sqrt(N)"), {}, 2)
    (Claimed(start=4.0, floor=3.0, factor=1), Claimed(start=2.0, floor=0.0, factor=0.25), None)
    """
    N = SYMBOLS["N"]
    falling = sp.Dummy(positive=True)  # 1/k, or factor^k
    powers = [power for power in bound.atoms(sp.Pow) if power.exp.has(N)]
    factor: float = 1
    if powers:
        base, exponent = powers[0].args
        if len(powers) > 1 or base.has(N) or exponent.diff(N).has(N):
            return None
        factor = number(base ** (exponent.diff(N) * steps_per_round), values)
        if not 0 < factor < 1:
            return None
        line = bound.subs(powers[0], base ** exponent.subs(N, 0) * falling)
    else:
        line = sp.cancel(bound.subs(N, steps_per_round / falling))
    slope = line.diff(falling)
    if line.has(N) or slope.has(falling):
        return None
    start = number(slope, values)
    floor = number(line.subs(falling, 0), values)
    return Claimed(start, floor, factor) if start > 0 and floor >= 0 else None


def _covers(claim: Claim, values: Point, problem: Point, check: Check) -> bool:
    """Whether a rate covers the whole class.  It does so for mixing matrices that change, too."""
    class_of_each = claim.setting.per_worker or problem["n"] == 1
    is_part = claim.partial or "groups" in problem or "apart" in problem
    if is_part or not (class_of_each and noise_is_covered(claim, values, problem)):
        return False
    return not uncovered(claim, values, problem, check.upper)


def _proved(check: Check, share: float, steps_per_round: int) -> Check:
    assert check.bound is not None
    if check.parameters["steps"] % steps_per_round:
        return check
    ends = check.message.partition(";")[0]
    every_n = f"every N that is a multiple of {steps_per_round}" if steps_per_round > 1 else "every N"
    return replace(
        check,
        kind=WORST_CASE,
        upper=min(check.upper, share * check.bound) if check.proves else share * check.bound,
        proves=True,
        certified=True,
        every_n=steps_per_round,
        message=f"{ends}; a Lyapunov function proves {share:.3g} times the bound for {every_n}, certified in fractions",
    )
