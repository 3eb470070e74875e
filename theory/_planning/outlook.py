"""What a whole training with the advice takes, beside DDP, and what a faster link would gain."""

from collections.abc import Iterator
from dataclasses import dataclass
from typing import cast

from verify_rates._support.significant_digits import round_to_digits
from verify_rates.solvers.method import _BuiltIn
from verify_rates.theory._notation import units
from verify_rates.theory._planning.advice import Advice
from verify_rates.theory._planning.layout import duration, every
from verify_rates.theory._planning.step_times import Hardware
from verify_rates.theory._timeline.traffic import traffic

DAY = 86400  # seconds


@dataclass(frozen=True)
class Outlook:
    """So many steps with the advice.

    Attributes
    ----------
    seconds, ddp_seconds : of all steps.  DDP sends the model's own numbers during the backward pass.
    daily_bytes : what a worker sends in a day.  It receives as much.
    upgrade, upgraded : another bandwidth for the slowest link, if one was asked for, and the outlook with it.
    """

    advice: Advice
    steps: int
    seconds: float
    ddp_seconds: float
    daily_bytes: float
    upgrade: float = 0.0
    upgraded: Outlook | None = None

    def sentences(self) -> Iterator[str]:
        times = duration(self.seconds)
        times += "" if self.advice.keeps_ddp else f", against {duration(self.ddp_seconds)} with DDP"
        sent = units.with_prefix(round_to_digits(self.daily_bytes, 3), "B")
        yield f"{self.steps:,} steps take {times}. Each worker sends {sent} a day."
        if faster := self.upgraded:
            is_equal = duration(faster.seconds) == duration(self.seconds)
            change = "the same time" if is_equal else duration(faster.seconds)
            upgraded = f"With {units.with_prefix(self.upgrade, 'bit/s')} on the slowest link they take {change}"
            if faster.advice.keeps_ddp:
                yield f"{upgraded}, with DDP."
            else:
                exchange = f"Workers then exchange {every(faster.advice.batches)}, in {faster.advice.message}."
                yield f"{upgraded}, against {duration(faster.ddp_seconds)} with DDP. {exchange}"


def outlook(network: Hardware, advice: Advice, steps: int, accumulate: int) -> Outlook:
    """A step averages ``accumulate`` batches."""
    real = network.in_training
    seconds = steps * accumulate * advice.seconds / advice.batches
    ddp_seconds = steps * real.seconds_with_ddp(accumulate)
    sent = traffic(_BuiltIn("diloco"), d=real.entries, n=real.n, dtype_bits=advice.bits, collective=real.collective)
    daily_bytes = cast(float, sent.up_per_step) / 8 * DAY / advice.seconds
    return Outlook(advice, steps, seconds, ddp_seconds, daily_bytes)
