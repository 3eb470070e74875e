"""The numbers of a round as functions of its number k.  They must exist for all k >= 0, and have low degrees.

A polynomial has no root at k >= 0 if it has a constant term, and all its coefficients have one sign.  So a step may
divide by ``t + 40``, but not by ``t`` or ``t - 3``.  The test is only sufficient: it refuses ``t^2 - t + 1`` too.

``require_numbers`` recomputes the scalars of each step with k as a variable.  It tests each divisor
(``require_divisor``) and the sign of each proximal step size, and adds up the degrees over the round.
"""

from collections.abc import Iterable, Iterator, Sequence

from verify_rates.solvers._tracing.graph import NUMBER, SMOOTH, Path
from verify_rates.theory._lyapunov.prove_theorem.scalars import RationalFunction, Scalar, terms_of
from verify_rates.theory._lyapunov.rounds.combinations import RateKind
from verify_rates.theory._symbolic.vectors.records import Hyper

MAX_ROUND_DEGREE = 16  # the sum over a round's steps; the checker reads powers up to 64


def require_divisor(divisor: object) -> None:
    """Unsupported unless its coefficients show that it is 0 nowhere.  It counts even if it cancels later."""
    if not isinstance(divisor, RationalFunction):
        return
    terms = terms_of(divisor.top)
    if (0,) not in terms or min(terms.values()) < 0 < max(terms.values()):
        raise RateKind.SCHEDULE.refusal(
            "a divisor that may vanish for some t >= 0",
            "it needs a constant term and coefficients of one sign, as t + 40 has",
        )


def _require_proximal_step(step_size: object) -> None:
    if isinstance(step_size, RationalFunction) and min(terms_of(step_size.top).values()) < 0:
        raise RateKind.SCHEDULE.refusal(
            "a proximal step whose size may be negative for some t >= 0",
            "its coefficients must be positive, as those of 20/(t + 40) are",
        )


def _changing_numbers(path: Path, h: Hyper, t: Scalar) -> Iterator[RationalFunction]:
    values = list(path.numbers)
    for k, (op, args, kind, attribute) in enumerate(path.graph.nodes):
        operands = [values[one] for one in args]
        if op == "truediv":
            require_divisor(operands[1])
        elif op == "pow" and kind is NUMBER and operands[1] < 0:
            require_divisor(operands[0])
        elif op == "prox":
            _require_proximal_step(operands[1])
        if op == "t":
            values[k] = t
        elif op == "h":
            values[k] = getattr(h, attribute)
        elif kind is NUMBER and op in SMOOTH:
            values[k] = SMOOTH[op](*operands)
        if isinstance(values[k], RationalFunction):
            yield values[k]


def require_numbers(steps: Iterable[tuple[Sequence[Path], Hyper, Scalar]]) -> None:
    """Each step of the round comes with its paths, its hyper-parameters and its t."""
    total = 0
    for paths, h, t in steps:
        earlier = total
        for number in (number for path in paths for number in _changing_numbers(path, h, t)):
            total = max(total, earlier + number.top.total_degree(), earlier + number.bottom.total_degree())
            if total > MAX_ROUND_DEGREE:
                raise RateKind.SCHEDULE.refusal(
                    f"a round in whose steps the highest powers of t add up to more than {MAX_ROUND_DEGREE}"
                )
