"""DeCo-SGD's controller: it chooses the delay tau and the share delta anew while the network changes.

Let a step compute for T seconds, on a link with the bandwidth a and the latency b.  A message of S(delta) bits is
*hidden*, so that no step waits for it, if

    S(delta) <= a T    and    S(delta) <= a (tau T - b).

DeCo's ``Rule`` takes the largest hidden share for tau = ceil(b/T) and for the next delay, and of these two pairs the
one with the smaller objective phi(tau, delta).  We recall this rule, and have not read it in the paper.

A *policy* chooses tau and delta before every step, from the link as measured so far.  Its ``Course`` is what then
happens on a trace.  Step t computes, sends its message when the link is free, and waits for all messages up to number
t - tau.  It applies those that no earlier step has applied.  So a shorter delay applies several at once, a longer one
pauses the updates, and each is applied once.  With a fixed choice, these are the events of ``run_along`` for
``dd_ef_sgd``.  The length of a message does not depend on its content, so a course needs no gradients.
"""

import math
from array import array
from collections import deque
from collections.abc import Callable, Sequence
from dataclasses import dataclass

import numpy as np

from verify_rates.theory._measurements.traces import Trace

Setting = tuple[int, float]  # tau, delta
Policy = Callable[[int, float, float], Setting]  # (step, measured bandwidth in bit/s, measured latency in s) -> setting
SMOOTHING = 0.5  # weight of the newest transfer in the measured bandwidth
ROUNDING = 1e-9  # of a count of steps
# Objectives by which DeCo's rule picks staleness and contraction; none of them is a number of steps.
OBJECTIVES: dict[str, Callable[[int, float], float]] = {
    "phi_A": lambda tau, delta: (
        (1 - delta) / (delta * (1 - delta) ** tau) if delta < 1 else (0.0 if tau < 1 else math.inf)
    ),
    "phi_B": lambda tau, delta: (1 - delta) / (delta * (1 - delta / 2) ** tau),
    "additive": lambda tau, delta: tau**2 + 2 * (1 - delta) / delta**2,
}


@dataclass(frozen=True)
class Rule:
    """DeCo's choice for a link.

    Attributes
    ----------
    compute : the seconds of a step that does not wait.
    share_within : the largest share whose message has at most so many bits; 0 if there is none.
    least_share : is sent if no message can be hidden.
    objective : a key of ``OBJECTIVES``.
    longest_delay : in steps.
    largest_gathered : a larger share is all-reduced as a whole vector, which waits for the latency twice.

    >>> rule = Rule(0.2, lambda bits: min(1, bits / 4e8), 0.001, "phi_B", 32)
    >>> rule.choice(bandwidth=1e9, latency=1.19), rule.choice(bandwidth=0, latency=1.19)
    ((7, 0.5), (7, 0.001))
    """

    compute: float
    share_within: Callable[[float], float]
    least_share: float
    objective: str
    longest_delay: int
    largest_gathered: float = 1.0

    def latencies(self, delta: float) -> int:
        """How often a message of this share waits for the latency."""
        return 1 if delta <= self.largest_gathered else 2

    def _seconds_to_send(self, tau: int, waiting: float) -> float:
        return min(self.compute, tau * self.compute - waiting)

    def _hidden_share(self, tau: int, bandwidth: float, latency: float) -> float:
        share = self.share_within(bandwidth * self._seconds_to_send(tau, latency))
        if self.latencies(share) == 1:
            return share
        return max(self.largest_gathered, self.share_within(bandwidth * self._seconds_to_send(tau, 2 * latency)))

    def _least_delay(self, latency: float) -> int:
        return math.ceil(latency / self.compute - ROUNDING)

    def extreme_choices(self, trace: Trace, lengths: Sequence[float]) -> set[Setting]:
        """Settings whose delays and shares span all that it can choose on the trace.  ``lengths`` are in bits.

        A measured bandwidth is a mean of the trace's, so it lies in their range.  At one latency, the choice changes
        only where a longer message begins to fit.
        """
        shortest, longest = float(min(trace.latency)), float(max(trace.latency))
        delays = [min(tau, self.longest_delay) for tau in (self._least_delay(shortest), self._least_delay(longest) + 1)]
        if shortest < longest:  # some latency may leave hardly any time to send
            return {(tau, self.least_share) for tau in delays}
        low, high = float(min(trace.bandwidth)), float(max(trace.bandwidth))
        times = {self.compute, *(self._seconds_to_send(tau, count * longest) for tau in delays for count in (1, 2))}
        fitting = (bits / time for bits in lengths for time in times if time > 0)
        return {self.choice(bandwidth, longest) for bandwidth in (low, high, *fitting) if low <= bandwidth <= high}

    def choice(self, bandwidth: float, latency: float) -> Setting:
        first = self._least_delay(latency)
        delays = [tau for tau in (first, first + 1) if tau <= self.longest_delay]
        hidden = [(tau, delta) for tau in delays if (delta := self._hidden_share(tau, bandwidth, latency)) > 0]
        if hidden:
            return min(hidden, key=lambda setting: (self._objective_at(setting), setting))
        return min(first + 1, self.longest_delay), self.share_within(bandwidth * self.compute) or self.least_share

    def _objective_at(self, setting: Setting) -> float:
        try:
            return OBJECTIVES[self.objective](*setting)
        except ZeroDivisionError:  # a power underflows at a long delay
            return math.inf

    def policy(self, every: int, own: Policy | None = None) -> Policy:
        """It chooses anew once in so many steps, or asks ``own``.  It remembers its choice, so it serves one course."""
        latest = (0, 1.0)

        def choose(step: int, bandwidth: float, latency: float) -> Setting:
            nonlocal latest
            if step % every == 0:
                latest = own(step, bandwidth, latency) if own else self.choice(bandwidth, latency)
            return latest

        return choose


class _Meter:
    """What the workers know of their link.

    At first that is its state at the start.  A transfer then shows its bandwidth once it has ended, and its latency
    once it has arrived.
    """

    def __init__(self, trace: Trace, start: float) -> None:
        self._bandwidth = float(trace.bandwidth_at(start))
        self._latency = float(trace.latency_at(start))
        self._bandwidths: deque[tuple[float, float]] = deque()  # each with the time from which it is known
        self._latencies: deque[tuple[float, float]] = deque()

    def note(self, bits: float, begins: float, ends: float, latency: float) -> None:
        if ends > begins:
            self._bandwidths.append((ends, bits / (ends - begins)))
        self._latencies.append((ends + latency, latency))

    def read(self, now: float) -> tuple[float, float]:
        """The bandwidth and the latency."""
        while self._bandwidths and self._bandwidths[0][0] <= now:
            _, seen = self._bandwidths.popleft()
            self._bandwidth += SMOOTHING * (seen - self._bandwidth)
        while self._latencies and self._latencies[0][0] <= now:
            _, self._latency = self._latencies.popleft()
        return self._bandwidth, self._latency


class Course:
    """The steps of a policy from a moment of a trace on.  ``bits`` gives the length of a message by its share.

    Attributes
    ----------
    tau, delta : the choice of each step that was followed.
    measured : the bandwidth on which that choice could rest.
    applied : the messages that are in the model after each step.
    ready : the seconds until that model is there.

    >>> link = Trace((0,), (8.0,), (1.0,), 1)
    >>> course = Course(lambda step, *_: (2 if step < 3 else 0, 0.5), link, 1.0, lambda delta: 32 * delta)
    >>> course.delays(4).tolist(), course.ready.tolist()
    ([2, 2, 1, 0], [1.0, 2.0, 4.0, 10.0])
    """

    def __init__(
        self,
        policy: Policy,
        trace: Trace,
        compute: float,
        bits: Callable[[float], float],
        start: float = 0.0,
        latencies: Callable[[float], int] = lambda _: 1,
    ) -> None:
        self._policy = policy
        self._trace = trace
        self._compute = compute
        self._bits = bits
        self._latencies = latencies
        self._start = start
        self._meter = _Meter(trace, start)
        self._clock = self._link_is_free = start
        self._under_way: deque[float] = deque()  # the arrivals of the messages that are not yet applied
        self.tau, self.applied = array("q"), array("q")
        self.delta, self.ready = array("d"), array("d")
        self.measured = array("d")

    def follow(self, steps: int) -> None:
        """Go on until there are so many steps."""
        for step in range(len(self.tau), steps):
            bandwidth, latency = self._meter.read(self._clock)
            tau, delta = self._policy(step, bandwidth, latency)
            self.measured.append(bandwidth)
            self._clock += self._compute
            self._send(self._bits(delta), self._latencies(delta))
            while len(self._under_way) > tau:
                self._clock = max(self._clock, self._under_way.popleft())
            self.tau.append(tau)
            self.delta.append(delta)
            self.applied.append(step + 1 - len(self._under_way))
            self.ready.append(self._clock - self._start)

    def _send(self, bits: float, latencies: int) -> None:
        begins = max(self._clock, self._link_is_free)
        ends = self._link_is_free = self._trace.transfer(begins, bits)
        latency = self._trace.latency_at(ends)
        self._meter.note(bits, begins, ends, latency)
        self._under_way.append(ends + latencies * latency)

    def delays(self, steps: int) -> np.ndarray:
        """After how many steps each of the first messages is applied.  ``simulate`` takes such a list."""
        self.follow(steps)
        while self.applied[-1] < steps:
            self.follow(len(self.applied) + 1)
        messages = np.arange(steps)
        return np.searchsorted(np.array(self.applied), messages, side="right") - messages
