"""The one question of all rates: one round of a method with constant hyper-parameters, on a class of problems."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import replace
from typing import Any

from verify_rates.errors import Unsupported, UsageError, whole
from verify_rates.solvers.kinds import check_kinds
from verify_rates.solvers.method import Method
from verify_rates.theory.sdp.backends import checked_solver
from verify_rates.theory.symbolic.reachable.reach import period
from verify_rates.theory.symbolic.vectors.algebra import exact, typed
from verify_rates.theory.worst_case.question import Question, question_of

CHANGES = ("sampled", "consensus", "delays", "coins")  # what may differ from round to round; only rates take these


def round_question(method: str | Method, hyper: Mapping[str, object], problem: Mapping[str, Any]) -> Question:
    """Check the arguments.  ``steps`` becomes the length of a round, and a matrix is read through its spectrum."""
    question = question_of(method, dict(hyper), steps=1, **problem)
    checked_solver(question.solver)
    for name, value in question.hyper._asdict().items():
        if callable(value) or isinstance(value, list):
            raise UsageError(f"{name} of {question.method.name} must be constant; a schedule has no rate per round.")
    return replace(
        question,
        setting=replace(question.setting, apart=False, W=None),
        steps=period(question.method, question.hyper),
        of_topology=question.of_topology or question.setting.apart,
    )


def rate_question(method: str | Method, hyper: Mapping[str, object], problem: Mapping[str, Any]) -> Question:
    """The same, with the arguments that only scripts can read."""
    question = round_question(method, hyper, {name: value for name, value in problem.items() if name not in CHANGES})
    question = _changing(question, *(problem.get(name) for name in CHANGES))
    return replace(question, steps=question.steps * question.setting.window)


def _changing(question: Question, sampled: object, consensus: object, delays: object, coins: object) -> Question:
    """Each of these arguments gives a word of the step another meaning, so the step must have that word."""
    method, n = question.method, question.setting.n
    words = set(check_kinds(method, question.hyper))

    def needs(name: str, *one_of: str) -> None:
        if words.isdisjoint(one_of):
            raise Unsupported(f"{name} needs a step that calls {' or '.join(one_of)}; here {method.name} does not.")

    if sampled is not None:
        drawn = whole(sampled, "sampled", 1)
        if n is None or drawn > n:
            raise UsageError(f"sampled = {drawn} needs a number n of workers that is at least as large.")
        if drawn < n:
            needs("sampled, with p = sampled/n,", "sample", "each")
        question = question.assuming(sampled=drawn)
    if consensus is not None:
        needs("consensus", "gossip")
        share, window = consensus if isinstance(consensus, (tuple, list)) and len(consensus) == 2 else (consensus, 1)
        if not 0 < exact(typed(share)) <= 1:
            raise UsageError("consensus is a number p in (0, 1], or a pair of p and a number of rounds.")
        question = question.assuming(consensus=exact(typed(share)), window=whole(window, "the window", 1))
    for name, value, word in (("delays", delays, "delay"), ("coins", coins, "chance")):
        if value not in (None, "any"):
            raise UsageError(f"{name} is 'any', or left out.")
        if value:
            needs(name, word)
    if "chance" in words and (consensus is not None or (delays and not coins)):
        raise Unsupported("a rate with random shared coins, and with changing matrices or delays too")
    return question.assuming(any_delays=bool(delays), any_coins=bool(coins))
