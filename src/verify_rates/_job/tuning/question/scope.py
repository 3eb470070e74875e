"""The scope of a tuning: the networks on which it tunes, what it may choose, and its limits.

A ``Link`` is one network, with its latency and bandwidth, and an ``Axis`` is a range of such networks.
"""

import math
from collections.abc import Callable
from dataclasses import dataclass, field
from typing import NamedTuple

from verify_rates._job.experiment.times import steps_per_round
from verify_rates._job.pricing.axes import Axis, Link
from verify_rates._job.pricing.network import Network
from verify_rates._job.pricing.settings import BATCH_COUNTS
from verify_rates._job.pricing.values import as_numbers
from verify_rates.errors import UsageError
from verify_rates.solvers._engine.history import Setup
from verify_rates.theory._timeline.participation.rounds import Rounds

SCHEDULES = CONSTANT, LINEAR = "constant", "linear"
ANY_LINK = Link(math.inf, math.inf)  # the one key of a search without axes; nothing is priced on it
MIN_SEEDS = 3  # one seed is the default of simulate, and gives no interval


class Budget(NamedTuple):
    """The values are to give the best value of this measure after so many steps."""

    steps: int
    measure: str


@dataclass(frozen=True)
class Scope:
    """What all methods and problems of a search share.  It has no fact of their questions.

    Attributes
    ----------
    axes : one or two ranges of networks.  Without any, nothing that is open changes the price of a step.  The search
        then counts steps, which serve every network.
    network : what the seconds of a step depend on beside the link, such as the compute time and the model's size.
    predict_only : only the times of the problem's quadratic model are wanted, and neither runs nor bounds.
    worst_case : bounds are wanted.
    rates : on every network, ``rate`` is to prove a bound for just the chosen numbers, which may beat the theorem.
    formula_seconds : for the search of a theorem that is not stored.
    batches : the numbers of batches that a gradient may average.
    schedule : of the step size.
    rate_formula : the user's own schedule in the tuned gamma, such as "gamma/(1 + t)".
    rates_at : gives its values.  They do not depend on the length of a run.
    budget : in a race to a loss, the target is the loss that the first method has after so many steps.
    last_value : what the values are tuned for, if that is not the time to the target.
    max_steps : a run that needs more is cut.
    cores : those that the seeds of one run may use.
    setup : that of the first step, if one experiment is tuned.  It remembers the step function of that time.
    is_map : the answer is a table over one or two quantities, such as tau and delta.  Each axis is then one network.
        Its bounds are not tested by runs, and get no hard function as a lower bound.
    any_delays : a bound must hold if the delay of each message is anything from 0 to tau.
    """

    axes: tuple[Axis, ...] = ()
    network: Network = field(default_factory=lambda: Network.read({}))
    predict_only: bool = False
    worst_case: bool = True
    rates: bool = False
    formula_seconds: float | None = None
    batches: tuple[int, ...] = BATCH_COUNTS
    schedule: str = CONSTANT
    rate_formula: str = ""
    rates_at: Callable[[float], object] | None = field(default=None, repr=False)
    budget: int | None = None
    last_value: Budget | None = None
    max_steps: float = math.inf
    cores: int = 1
    setup: Setup | None = field(default=None, repr=False)
    is_map: bool = False
    any_delays: bool = False

    @property
    def links(self) -> list[Link]:
        """The different networks.  Two ranges may have one in common."""
        return list(dict.fromkeys(link for axis in self.axes for link in axis.links)) or [ANY_LINK]

    @property
    def varied(self) -> list[str]:
        """The values of a link that the search sets, so that they are no defaults."""
        return [name for name in Link._fields if self.is_map or len({getattr(one, name) for one in self.links}) > 1]

    @property
    def first_step(self) -> Setup:
        assert self.setup is not None
        return self.setup

    @property
    def rounds(self) -> Rounds | None:
        """Those of one experiment, if its own network decides who takes part."""
        arrivals = self.setup and self.setup.options.get("delays")
        return arrivals if isinstance(arrivals, Rounds) else None

    @property
    def most_rounds(self) -> float:
        return math.ceil(self.max_steps / steps_per_round(self.setup)) if self.setup else self.max_steps

    def rate_at(self, gamma: float) -> float | str:
        """Return the learning rate of an experiment."""
        return self.rate_formula.replace("gamma", repr(float(gamma))) if self.rate_formula else gamma


def read_batch_counts(accumulate: object) -> tuple[int, ...]:
    """Return the numbers of batches that the argument ``accumulate`` allows.

    >>> read_batch_counts("16,1,4")
    (1, 4, 16)
    """
    if accumulate is None:
        return BATCH_COUNTS
    counts = set(as_numbers(accumulate, "accumulate"))
    are_valid = all(1 <= count <= BATCH_COUNTS[-1] and count % 1 == 0 for count in counts)
    if len(counts) > len(BATCH_COUNTS) or not are_valid:
        raise UsageError(
            f"accumulate takes up to {len(BATCH_COUNTS)} integers from 1 to {BATCH_COUNTS[-1]}, not {accumulate!r:.60}."
        )
    return tuple(sorted(map(int, counts)))
