"""What a run has cost on the clock, beside the price of its steps."""

import os
from dataclasses import dataclass, replace

from verify_rates._support.lazy_imports import later
from verify_rates._training.parameters import Parameters
from verify_rates._training.settings import Settings
from verify_rates._training.worker import Worker
from verify_rates.errors import UsageError
from verify_rates.theory._notation import units
from verify_rates.theory._notation.result_base import Told

with later():
    from verify_rates.theory._measurements import link_fit
    from verify_rates.theory._time_complexity import step_price

LARGE_GAP = 1.25  # between the measured and the predicted time
TCP_WINDOW_BYTES = 3e6  # about what one connection has in flight with Linux's usual buffers
FEW_ROUNDS = 5  # for each round of delay; a shorter run is mostly its beginning

Link = float | str | os.PathLike[str]  # a number, a quantity with its unit, or a measuring tool's log


@dataclass
class Totals:
    """Counters of a run, or what they have gained."""

    gradients: int = 0
    steps: int = 0
    seconds: float = 0.0
    in_step: float = 0.0  # a part of these seconds
    waiting: float = 0.0  # a part of those in ``step``
    bytes_sent: float = 0.0

    def add_gain(self, before: Totals, after: Totals) -> None:
        for name in vars(self):
            vars(self)[name] += vars(after)[name] - vars(before)[name]


@dataclass(frozen=True)
class Summary(Told):
    """The means over one rank's steps.  The first gradient, ``averaged()`` and ``state_dict()`` are left out.

    Attributes
    ----------
    steps, rounds : of the method, which were timed.  The means of few communication rounds are rough.
    seconds_per_step : wall-clock time.
    waiting_per_step, optimizer_per_step : its parts in which the optimiser waited, and in which it computed.
    bytes_per_step : sent by this rank, without the headers of TCP.
    delta, least_delta : the mean and the least ``1 - ||C(v) - v||^2 / ||v||^2`` of its messages.
    guaranteed_delta : what the compressor promises for every vector.
    predicted_seconds_per_step : the price of a step on the given network, at the measured time of computing.
    causes : the likely ones, if the two times differ by more than a quarter.
    """

    steps: int
    rounds: float
    seconds_per_step: float
    waiting_per_step: float
    optimizer_per_step: float
    bytes_per_step: float
    delta: float | None = None
    least_delta: float | None = None
    guaranteed_delta: float | None = None
    predicted_seconds_per_step: float | None = None
    causes: tuple[str, ...] = ()

    def __str__(self) -> str:
        seconds, predicted = self.seconds_per_step, self.predicted_seconds_per_step
        beside = "" if predicted is None else f"; the time predicted for this network is {predicted:.3g} s"
        lines = [
            f"A step took {seconds:.3g} s, measured over {self.steps} steps{beside}.",
            f"This rank waited for {self.waiting_per_step / seconds:.0%} of that time, "
            f"and the optimiser computed for {self.optimizer_per_step / seconds:.0%}.",
            f"It sent {units.with_prefix(float(f'{self.bytes_per_step:.3g}'), 'B')} a step.",
        ]
        if self.delta is not None:
            promise = f"; theorems assume {self.guaranteed_delta:.3g}" if self.guaranteed_delta else ""
            lines.append(f"The compressor's delta was {self.delta:.3g}, and at least {self.least_delta:.3g}{promise}.")
        if self.rounds < FEW_ROUNDS:
            lines.append(f"These means are rough, since they cover only {self.rounds:.2g} communication rounds.")
        if self.causes:
            lines += ["Likely causes of the gap:", *(f"  - {cause}" for cause in self.causes)]
        return "\n".join(lines)


def summarise(
    totals: Totals,
    settings: Settings,
    parameters: Parameters,
    worker: Worker,
    latency: Link | None,
    bandwidth: Link | None,
) -> Summary:
    if not totals.steps:
        raise UsageError("no step has been timed yet; take at least two before summary().")
    sums = totals.seconds, totals.waiting, totals.in_step - totals.waiting, totals.bytes_sent
    seconds, waiting, own, sent = (total / totals.steps for total in sums)
    summary = Summary(totals.steps, totals.steps / worker.method.rounds(worker.h), seconds, waiting, own, sent)
    contraction, code = worker.operations.contraction, worker.averages.code
    if code and contraction.count:
        summary = replace(
            summary,
            delta=contraction.total / contraction.count,
            least_delta=contraction.least,
            guaranteed_delta=code.compressor.constants(parameters.d).get("delta"),
        )
    if latency is None and bandwidth is None:
        return summary
    if latency is None or bandwidth is None:
        raise UsageError("a predicted time needs both the latency and the bandwidth.")
    if worker.operations.n == 1:
        raise UsageError("one worker uses no network; leave out the latency and the bandwidth.")
    one_way = float(units.seconds(_measured(latency, "latency"), "latency"))
    rate = float(units.bits_per_second(_measured(bandwidth, "bandwidth"), "bandwidth"))
    network = step_price.StepPricer(
        compute=(totals.seconds - totals.waiting) / totals.gradients,
        latency=one_way,
        bandwidth=rate,
        size=units.ModelSize.of(parameters.d, 8 * (settings.wire_dtype or parameters.dtype).itemsize),
        shapes=parameters.shapes or None,
        n=worker.operations.n,
        compressor=code.compressor if code else None,
        value_bits=64 if code and parameters.dtype.itemsize == 8 else None,
        topology=settings.topology,
        collective=settings.collective,
    )
    predicted = network.seconds_at(settings.method, worker.h._asdict() | _first_rates(settings))
    causes = _causes(summary, predicted, worker, one_way, rate)
    return replace(summary, predicted_seconds_per_step=predicted, causes=tuple(causes))


def _first_rates(settings: Settings) -> dict[str, float]:
    """A scheduler may have ended at 0, and a time line sends nothing of a vector times 0."""
    return {name: getattr(settings.hyper, name) for name in settings.fields.values()}


def _measured(given: Link, name: str) -> object:
    if not isinstance(given, str | os.PathLike) or not os.path.isfile(given):
        return given
    value = getattr(link_fit.fit(os.fspath(given)), name)
    if not value:
        raise UsageError(f"{os.fspath(given)} holds no {name}; ping measures the latency, and iperf3 the bandwidth.")
    return value


def _causes(summary: Summary, predicted: float, worker: Worker, latency: float, bandwidth: float) -> list[str]:
    ratio = summary.seconds_per_step / predicted
    if 1 / LARGE_GAP <= ratio <= LARGE_GAP:
        return []
    causes = []
    if summary.rounds < FEW_ROUNDS * (1 + getattr(worker.h, "tau", 0)):
        causes.append("The run is too short to show its steady pace.")
    if ratio < 1:
        return [*causes, "The network is faster than you said. The latency is one way, so half of ping's round trip."]
    in_flight = bandwidth / 8 * 2 * latency / (worker.operations.n - 1)
    if in_flight > TCP_WINDOW_BYTES:
        causes.append(
            f"TCP's window: each connection needs {in_flight / 1e6:.3g} MB in flight to fill this link. "
            "Raise net.ipv4.tcp_rmem and tcp_wmem to twice that."
        )
    if worker.averages.has_warned:
        causes.append("A compressed message travels dense.")
    return [
        *causes,
        "A slower rank, or an evaluation on one rank: compare their summaries. The slowest one waits least.",
        "Lost packets, or TCP's slow start after each pause; set net.ipv4.tcp_slow_start_after_idle to 0.",
    ]
