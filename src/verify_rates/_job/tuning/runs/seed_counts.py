"""Say how many seeds a run gets.  Its work is estimated from the task, and never by a clock.

A time is the crossing of a flat and noisy curve.  The mean of 8 seeds dips below the target about 8 % too early, and
that of 256 seeds does not.  So the few seeds that confirm a search only tell how noisy the time is, and it is then
measured once with many.  Their number is fixed before they run: a loop that stopped at a narrow interval would keep
just the samples that have missed the slow seeds.
"""

import math

from verify_rates._job.tuning.ranking import TIE
from verify_rates._job.tuning.runs.curves import widening_for
from verify_rates.solvers._engine.engine_choice import expected_seconds
from verify_rates.solvers._engine.plan import Plan
from verify_rates.solvers._user_errors import is_own

COSTLY_FACTOR = 4  # a noisy time may get so many times the usual seeds, unless its runs are expensive
PRECISION = TIE  # an interval that spans this factor needs no more seeds
FINE_PRECISION = 1.05  # unless they cost next to nothing
FEWEST_RECORDS = 30  # of a run with many seeds, and of a trial that is expensive or one of many

# All budgets of the tuner, in estimated seconds.
TRIAL_SECONDS = 0.05  # for the seeds of a trial in a joint search
FREE_SECONDS = 0.1  # for the seeds that go on to the fine precision
DEAR_SECONDS = 0.25  # a run is dear if one seed takes longer
STABILITY_SECONDS = 0.5  # for the seeds that look for a late divergence
MEASURING_SECONDS = 3.0  # for the seeds of one reported time
DEAR_MEASURING_SECONDS = 16.0  # dear runs get fewer seeds than usual if these would take longer

SEED_SECONDS = 2e-4  # to set a seed up
PRICED_SEEDS = 16  # the array engine runs several seeds at once, so the price of one is taken from so many


def seconds_of_seed(plan: Plan, engine: object, *, is_double: bool) -> float:
    """Estimate the time of one run of this plan.  For a user's own problem, it is only a guess."""
    engine = "numpy" if is_own(plan.compressor) else engine  # Numba may refuse it
    return SEED_SECONDS + expected_seconds(engine, plan, PRICED_SEEDS, is_double=is_double) / PRICED_SEEDS


def factor_on_seeds(span: float, seeds: int, most: float, precision: float = PRECISION) -> int:
    """Return the power of 2, up to ``most``, by which more seeds narrow the interval of these to the precision.

    The logarithm of its span falls like the root of the seeds, and loses the widening for few of them.

    >>> [factor_on_seeds(span, 8, most=32) for span in (1.08, 1.3, 3)], factor_on_seeds(3, 8, most=7)
    ([1, 8, 32], 4)
    """
    scatter = math.log(span) / widening_for(seeds)
    factor = 1
    while scatter * widening_for(factor * seeds) > math.log(precision) * math.sqrt(factor) and 2 * factor <= most:
        factor *= 2
    return factor
