"""Find the outer learning rate of a method whose averages arrive whole rounds late, whatever it is called.

Once a round solves its problem, CO2's outer step with a delay of one round is stable only if alpha + beta < 1.  The
usual values break that, and a shorter inner step mends it only by wasting the local steps.  So this rate is tuned too.
"""

from __future__ import annotations

from contextlib import suppress

from verify_rates.errors import Unsupported, UsageError
from verify_rates.problems import get_problem
from verify_rates.solvers._engine.run import simulate
from verify_rates.solvers._tracing.graph import Hyper
from verify_rates.solvers._tracing.time_dependence import clock_of
from verify_rates.solvers.method import Method
from verify_rates.solvers.words import Kind

LOCAL_STEPS, STEPS = 2, 6  # of the probe


def find_outer_rate(method: Method, hyper: Hyper, round_length: str, *, compresses: bool) -> str | None:
    """Return the first hyper-parameter beside gamma at whose value 0 the global model never moves; None if none."""
    models = [name for name in method.start if method.kinds[name] is Kind.SHARED]
    short = hyper._replace(**{round_length: LOCAL_STEPS, "tau": 1})
    compressor = "identity" if compresses else None

    def moves(**changes: float) -> bool:
        problem, values = get_problem("quadratic", n=2, d=2), short._asdict() | changes
        with suppress(UsageError, ArithmeticError):  # a divisor may not be 0
            runs = simulate(method, problem, values, steps=STEPS, compressor=compressor, measures=(), engine="numpy")
            return any(runs.final[name].any() for name in models)
        return True

    with suppress(UsageError, Unsupported, ArithmeticError):  # the step needs longer rounds, or another problem
        # If every step shifts the queue, the delay counts local steps, as in Streaming DiLoCo.
        shifts = {"delay" in graph.words for graph in clock_of(method.program, short).graphs.values()}
        if models and shifts == {True, False} and moves():
            names = [name for name, value in short._asdict().items() if type(value) is float and name != "gamma"]
            return next((name for name in names if not moves(**{name: 0.0})), None)
    return None
