"""The cost model on a recorded bandwidth trace: the seconds of a run, from its number of steps.

The steps of fixed settings do not depend on the network.  Their seconds depend on where in the trace the run starts, so
a time is the mean over several starts.  It ends when the model is there, whatever messages are still under way.

A steady link charges each round the mean time of a late one, although the rounds of an overlapping method come in
bursts.  So that one link has one price, the tasks are also played on a link that keeps the trace's means.  A run ends
on the trace when it has got as far as it gets on that link within its steady price.

A ``Link`` has the mean bandwidth and the latency to which the trace is scaled, and a ``Choice`` the method's tuned
settings.  The time line breaks its steps into tasks, each a computation or a transfer.  A ``TimeQuestion`` holds these
with their sizes, and a ``Program`` is the list of tasks that is played along the trace.
"""

import math
from collections.abc import Callable, Iterator
from fractions import Fraction

import numpy as np

from verify_rates._job.pricing.axes import Link
from verify_rates._job.pricing.bandwidth_trace import Recording
from verify_rates._job.pricing.costs import Costs
from verify_rates._job.pricing.settings import Choice, Settings, batches_of
from verify_rates._job.pricing.values import MAX_STEPS
from verify_rates.solvers._step_inspection import every_word
from verify_rates.solvers._tracing.graph import Hyper
from verify_rates.solvers.method import Method
from verify_rates.theory._measurements.traces import Trace
from verify_rates.theory._time_complexity.step_price import StepPricer
from verify_rates.theory._timeline.networks import seconds_along
from verify_rates.theory._timeline.question import TimeQuestion, asked
from verify_rates.theory._timeline.tasks.on_trace import Program, first_steps
from verify_rates.theory._timeline.tasks.periods import period_steps

# If the rounds of a method differ, so many steps are simulated, or twice its warm-up if that is longer.
MAX_IRREGULAR_STEPS = 2**14
MIN_SIMULATED_STEPS = 64  # on the trace
ROUNDING = 1e-9  # relative, of a sum of many times


class TraceCosts(Costs):
    """Simulates the first steps on the trace.  Any further ones take the mean time of the later half of these.

    The seconds per step remain those at the trace's means.  They only guide the search.
    """

    def __init__(
        self, method: Method, network: StepPricer, complete: Callable[[Choice], Settings], recording: Recording
    ) -> None:
        super().__init__(method, network, complete)
        self._recording = recording
        self._mean_seconds: dict[tuple[Link, Choice], np.ndarray] = {}
        self._steady_seconds: dict[tuple[Link, Choice], np.ndarray] = {}
        self._questions: dict[tuple[Link, Choice], TimeQuestion] = {}
        self._programs: dict[tuple[Hyper, Fraction | int, str], Program] = {}
        self._rounds_differ: dict[Hyper, bool] = {}

    def seconds(self, link: Link, choice: Choice, steps: float) -> float:
        """Return the mean over the starts of the seconds that these steps take."""
        if not math.isfinite(steps):
            return steps
        if math.isinf(self.seconds_per_step(link, choice)):
            return math.inf
        (price, steady), choice = self._on_steady_link(link, choice, steps), self._with_measured_delta(choice)
        if len(self._mean_seconds.get((link, choice), ())) < len(steady):
            by_start = self._simulate_each_start(link, choice, len(steady) - 1)
            self._mean_seconds[link, choice] = np.asarray(sum(by_start)) / len(self._recording.starts)
        return _at_same_progress(price, steady, self._mean_seconds[link, choice][: len(steady)])

    def seconds_by_start(self, link: Link, choice: Choice, steps: float) -> list[float]:
        """Return the seconds of these steps from each start.  Their mean is ``seconds``."""
        (price, steady), choice = self._on_steady_link(link, choice, steps), self._with_measured_delta(choice)
        by_start = self._simulate_each_start(link, choice, len(steady) - 1)
        return [_at_same_progress(price, steady, seconds) for seconds in by_start]

    def _on_steady_link(self, link: Link, choice: Choice, steps: float) -> tuple[float, np.ndarray]:
        """Return the price of these steps at the trace's means, and when the first 0, 1, 2, ... end there."""
        price, choice = super().seconds(link, choice, steps), self._with_measured_delta(choice)
        most = self.max_simulated_steps(choice)
        count = min(2 ** math.ceil(math.log2(max(steps, MIN_SIMULATED_STEPS))), most)  # growing runs repeat little work
        while True:
            if len(self._steady_seconds.get((link, choice), ())) <= count:
                question, trace = self.time_line(link, choice), steady_trace(link)
                program = self._task_list(question, choice, count + 1)
                self._steady_seconds[link, choice] = seconds_along(program, question.costs, trace, 0.0, count)
            seconds = self._steady_seconds[link, choice][: count + 1]
            if count == most or seconds[-1] >= price * (1 - ROUNDING):
                return price, seconds
            count = min(2 * count, most)

    def rounds_differ(self, choice: Choice) -> bool:
        """Return whether coins or a warm-up keep its rounds from repeating."""
        hyper = self._hyper(choice)
        if hyper not in self._rounds_differ:
            # `every_word` lists the operations of the step, and "chance" is a coin flip.
            is_random = self._base_network.draws_graphs or "chance" in every_word(self._method, hyper)
            self._rounds_differ[hyper] = is_random or self.warm_up(choice).steps > 0
        return self._rounds_differ[hyper]

    def max_simulated_steps(self, choice: Choice) -> int:
        if self.rounds_differ(choice):
            return min(max(MAX_IRREGULAR_STEPS, 2 * self.warm_up(choice).steps), MAX_STEPS)
        return MAX_STEPS

    def _simulate_each_start(self, link: Link, choice: Choice, steps: int) -> Iterator[np.ndarray]:
        """Yield for each start the seconds of the first 0, 1, 2, ... steps."""
        question = self.time_line(link, choice)
        program = self._task_list(question, choice, steps + 1)
        trace = self._recording.scaled_to(link)
        return (seconds_along(program, question.costs, trace, start, steps) for start in self._recording.starts)

    def time_line(self, link: Link, choice: Choice) -> TimeQuestion:
        """Return the input of the time line for this choice, in which every transfer is a task."""
        if (link, choice) not in self._questions:
            steady = self._without_warm_up(choice)
            hyper = {name: value for name, value in steady.items() if name in self._method.hyper._fields}
            given = self.network(link, batches_of(choice)).sending(steady)
            question = asked(self._method_at(choice), hyper, **given)
            self._questions[link, choice] = question.with_fixed_group().by_transfers()
        return self._questions[link, choice]

    def _task_list(self, question: TimeQuestion, choice: Choice, steps: int) -> Program:
        """Return the tasks to simulate: one period if the rounds repeat, and else those of all the steps."""
        hyper = self._hyper(choice)
        key = hyper, question.method._pass_batches, repr(question.workers)
        known = self._programs.get(key)
        if not self.rounds_differ(choice):
            self._programs[key] = known or Program.of(question.tasks, period_steps(question.method, question.hyper))
        elif not known or known.steps < steps:
            self._programs[key] = first_steps(question.method, hyper, question.workers, steps)
        return self._programs[key]


def steady_trace(link: Link) -> Trace:
    return Trace((0.0,), (link.bandwidth,), (link.latency,), 1.0)


def _at_same_progress(price: float, steady: np.ndarray, on_trace: np.ndarray) -> float:
    """Return when a run on the trace has got as far as on the steady link after ``price`` seconds.

    Both arrays have the seconds of the same steps.

    >>> steady, on_trace = np.arange(5.0), np.array([0.0, 4, 5, 6, 7])
    >>> _at_same_progress(0.5, steady, on_trace), _at_same_progress(10, steady, on_trace)
    (2.0, 13.0)
    """
    if price <= steady[-1]:
        return float(np.interp(price, steady, on_trace))
    half = (len(steady) - 1) // 2
    late = steady[-1] - steady[half]
    slowdown = (on_trace[-1] - on_trace[half]) / late if late else 1.0
    return float(on_trace[-1] + (price - steady[-1]) * slowdown)
