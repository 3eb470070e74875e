"""The one question of all rates: one round of a method with constant hyper-parameters, on a class of problems."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import replace
from typing import Any

from verify_rates.errors import Unsupported, UsageError
from verify_rates.solvers.kinds import every_word
from verify_rates.solvers.method import Method
from verify_rates.theory.sdp.backends import checked_solver
from verify_rates.theory.symbolic.assumptions._table import Analysis, parsed, taken_by
from verify_rates.theory.symbolic.reachable.reach import period
from verify_rates.theory.worst_case.question import Question, question_of

OF_SCRIPTS = frozenset(name for name, row in taken_by(Analysis.RATE).items() if row.of_scripts)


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
    """The same, with the assumptions that only scripts can read."""
    question = round_question(method, hyper, {name: problem[name] for name in problem if name not in OF_SCRIPTS})
    arguments = {name: problem[name] for name in problem if name in OF_SCRIPTS}
    words = every_word(question.method, question.hyper)
    setting = parsed(question.setting, arguments, question.method.name, words)
    if "chance" in words and (setting.consensus or (setting.any_delays and not setting.any_coins)):
        raise Unsupported("a rate with random shared coins, and with changing matrices or delays too")
    return replace(question, setting=setting, steps=question.steps * setting.window)
