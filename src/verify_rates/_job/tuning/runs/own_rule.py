"""A user's rule for the delay tau and the compression ratio delta, whose every answer is checked."""

from collections.abc import Callable
from contextlib import suppress
from functools import partial
from numbers import Real

from verify_rates._job.pricing.settings import POWERS_OF_TWO
from verify_rates._job.tuning.question.deco_options import Control
from verify_rates._support.signatures import passing, signature_of
from verify_rates.errors import UsageError
from verify_rates.solvers._user_errors import called
from verify_rates.theory._planning.closed_loop import Policy, Setting

DELAYS = frozenset(range(POWERS_OF_TWO[-1] + 1))


def ask_rule(control: Control, compute: float, round_delta: Callable[[float], float]) -> Policy:
    """Return the rule as a policy for one course.  If it has an argument ``compute``, that gets a step's seconds."""
    rule, name = control.rule, f"the rule {control.rule_name}"
    assert rule is not None
    with suppress(ValueError):  # a compiled function has no signature
        rule = partial(rule, compute=compute) if "compute" in signature_of(rule).parameters else rule
    order = passing(name, rule, "step", "bandwidth", "latency")
    answers: dict[tuple[int, float, float], Setting] = {}  # only the latest one

    def ask(step: int, bandwidth: float, latency: float) -> Setting:
        answer = order.call(partial(called, name, rule), step=step, bandwidth=bandwidth, latency=latency)
        return _checked(answer, name)

    def choose(step: int, bandwidth: float, latency: float) -> Setting:
        tau, delta = ask(step, bandwidth, latency)
        # The courses from all starts take turns, so a memory would mix them up.
        if any(ask(*earlier) != answer for earlier, answer in answers.items()):
            raise UsageError(f"{name} must depend on its arguments alone; the option every=10 holds a choice for you.")
        answers.clear()
        answers[step, bandwidth, latency] = tau, delta
        return tau, round_delta(delta)

    return choose


def _checked(answer: object, name: str) -> Setting:
    match answer:
        case (Real() as tau, Real() as delta) if float(tau) in DELAYS and 0 < float(delta) <= 1:
            return int(float(tau)), float(delta)
    raise UsageError(
        f"{name} must return a whole tau from 0 to {max(DELAYS):,} and a delta in (0, 1], not {answer!r:.60}."
    )
