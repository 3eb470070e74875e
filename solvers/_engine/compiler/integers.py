"""Finds integer arithmetic that differs in compiled code: overflows of 64 bits, and negative powers."""

import operator
from collections.abc import Callable, Iterable

from verify_rates.errors import Unsupported
from verify_rates.solvers._engine.plan import Plan
from verify_rates.solvers._tracing.time_dependence import ENDS, MAX_PERIOD
from verify_rates.solvers._tracing.tracer import Pins

MAX_BITS = 63


class Whole(int):
    """An integer that raises Unsupported where compiled code would get a different result."""

    def __neg__(self) -> Whole:
        return Whole(-int(self))


def _careful(operation: Callable[[int, int], float], swapped: bool) -> Callable[[int, object], Whole]:
    def method(a: int, b: object) -> Whole:
        if not isinstance(b, int):
            return NotImplemented
        result = operation(int(b), int(a)) if swapped else operation(int(a), int(b))
        if not isinstance(result, int):
            raise Unsupported("compiled code rounds a negative power of an integer to an integer")
        if result.bit_length() > MAX_BITS:
            raise Unsupported("an integer exceeds the 64 bits of compiled code")
        return Whole(result)

    return method


for _name in ("add", "sub", "mul", "floordiv", "mod", "pow"):
    setattr(Whole, f"__{_name}__", _careful(getattr(operator, _name), swapped=False))
    setattr(Whole, f"__r{_name}__", _careful(getattr(operator, _name), swapped=True))


def _steps_to_try(steps: int) -> Iterable[int]:
    """All steps of a short run; of a long one the first and the last ones."""
    if steps <= MAX_PERIOD:
        return range(steps)
    return (*range(ENDS), *range(steps - ENDS, steps))


def check_integers(plan: Plan) -> None:
    """Run the step function with these integers."""
    method = plan.method
    for t in _steps_to_try(plan.steps):
        values = [Whole(value) if isinstance(value, int) else value for value in plan.hyper(t)]
        try:
            method.program.sketches(method.hyper(*values), Whole(t), Pins.ALL)
        except Unsupported as reason:
            raise Unsupported(
                f"{method.name} does not compile at step {t}: {reason}; write 2.0**t, or engine='numpy' runs it."
            ) from None
