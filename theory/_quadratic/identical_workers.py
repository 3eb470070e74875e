"""Runs of equal workers on one parabola, step by step.  A state is a few numbers, so its delay may be long.

All workers have ``f(x) = high x^2/2`` and the compressor ``v -> scale v + bias``.  So each vector of the method is one
number, and averages and gossip change nothing.  ``_Alike`` gives the step's operations this meaning, and ``Walk`` takes
the steps.  It measures as the run's ``take`` says: the last step, the best, the mean, or the average iterate.

``enclose_alike`` walks with *balls*, which are numbers with a rigorous bound on their rounding error, and adds digits
until the result is narrow.  With noise it gives only a lower bound for the best step, since noise can only add a
variance.  V0 is the value of the run's initial measure at the start.
"""

import itertools
import math
from collections.abc import Callable, Iterator
from dataclasses import replace

from verify_rates._support.lazy_imports import later
from verify_rates.errors import Unsupported
from verify_rates.solvers.method import at
from verify_rates.solvers.words import Kind, World
from verify_rates.theory._quadratic.parabolas import Fields, Measure, Number, Run, TooLarge
from verify_rates.theory._quadratic.spans import Times, rounds_of_run

with later():
    import flint

MOST_STEPS = 200_000
BITS = (128, 1024, 8192)  # a ball grows in every step, so a long run needs many digits
NARROW = 1e-9  # the relative width of a ball that needs no more digits


class _Alike(World):
    """Every value is one number.  ``kick`` is added to the next noisy gradient."""

    reading = "a run of equal workers"

    def __init__(self, run: Run, number: Callable[[float], Number], kick: Number = 0) -> None:
        self.delta = run.delta
        self.kick = kick
        self.curvature, self.scale, self.bias = map(number, (run.problem.high, run.problem.scale, run.problem.bias))

    def full_grad(self, x: Number) -> Number:
        return self.curvature * x

    def grad(self, x: Number) -> Number:
        kick, self.kick = self.kick, 0
        return self.curvature * x + kick

    def mean(self, v: Number) -> Number:
        return v

    spread = gossip = mean

    def consensus(self, x: Number) -> Number:
        return x

    def compress(self, v: Number) -> Number:
        return self.scale * v + self.bias

    def delay(self, q: tuple[Number, ...], v: Number) -> tuple[tuple[Number, ...], Number]:
        return (q[1:] + (v,), q[0]) if q else (q, v)  # noqa: RUF005  (unpacking a long queue is slower)

    def each(self, p: Number, a: Number, b: Number) -> Number:
        return a if self.chance(p) else b

    def sample(self, v: Number, p: Number) -> Number:
        return self.each(p, v, 0 * v)

    def chance(self, p: Number) -> bool:
        if 0 < p < 1:
            raise Unsupported("a run of equal workers tosses no coins")
        return bool(p >= 1)

    def optimum(self) -> Number:
        return 0

    def sqnorm(self, v: Number) -> Number:
        return v * v

    def gap(self, x: Number) -> Number:
        return self.curvature * x * x / 2


class Walk:
    """The run without its noise.  With ``kicked``, the first gradient of all workers has the noise's size added."""

    def __init__(self, run: Run, number: Callable[[float], Number] = float, kicked: bool = False) -> None:
        problem = run.problem
        if not (problem.alike and problem.linear and problem.sent == 1) or run.sampled:
            raise Unsupported("a run of equal workers needs one parabola, and no draws")
        self.run, self.number = run, number
        self.world = _Alike(run, number, number(problem.sigma2) ** 0.5 if kicked else 0)
        self.exact = _Alike(run, number)
        queue = (number(0),) * getattr(run.hyper, "tau", 0)
        queues = (Kind.SHARED_QUEUE, Kind.PER_WORKER_QUEUE)
        self.first = run.method.initial(self.exact, number(problem.x0), lambda k: queue if k in queues else number(0))

    def measured(self, state: Fields, measure: Measure | None = None) -> Number:
        return (measure or self.run.measure)(state, self.exact, self.run.constant_hyper)

    def _hyper(self, t: int) -> Fields:
        hyper = at(self.run.hyper, t)
        return type(hyper)(*(self.number(v) if isinstance(v, float) else v for v in hyper))

    def states(self) -> Iterator[Fields]:
        """The states at the steps 0, 1, 2, ..."""
        state, step, hyper = self.first, self.run.step, self._hyper(0)
        has_schedule = self.run.constant_hyper != self.run.hyper
        for t in itertools.count():
            yield state
            state = step(state, self.world, self._hyper(t) if has_schedule else hyper, t)

    def taken(self) -> Number:
        """The measure, as the run takes it."""
        run = self.run
        if run.steps > MOST_STEPS:
            raise TooLarge(f"a run with a long delay has more than {MOST_STEPS} steps")
        states = self.states()
        if run.take == "last":
            return self.measured(next(itertools.islice(states, run.steps, None)))
        if run.take == "best":
            return _smallest(map(self.measured, itertools.islice(states, run.steps + 1)))
        if run.take == "mean":
            counted = itertools.islice(states, 0, run.steps, run.every)
            return sum(map(self.measured, counted)) / math.ceil(run.steps / run.every)
        average = sum(state.x for state in itertools.islice(states, run.steps)) / run.steps
        return self.measured(next(states)._replace(x=average))

    def has_equal_steps(self) -> bool:
        if self.run.constant_hyper != self.run.hyper:
            return False
        readings = itertools.count()

        def read(t: Times | int) -> None:
            if next(readings):
                raise Unsupported("the steps differ")
            self.run.step(self.first, self.exact, self._hyper(0), t)

        try:
            return bool(rounds_of_run(read, self.run.steps))
        except Unsupported:
            return False


def _smallest(values: Iterator[Number]) -> Number:
    least = next(values)
    for value in values:
        least = min(least, value) if isinstance(value, float) else least.min(value)
    return least


def _best_with_noise(run: Run) -> Number:
    """A lower bound on the least expectation.

    That is the measure of the run without noise, plus a variance.  If all steps are equal, the variance is from then on
    at least 1/n of the measure that one kick has caused.  So in a divergent run only the first steps can be the best.
    """
    quiet = Walk(run, flint.arb)
    kicked = Walk(replace(run, problem=replace(run.problem, x0=0.0, bias=0.0)), flint.arb, kicked=True)
    if not quiet.has_equal_steps():
        raise Unsupported("the best of noisy steps that differ")
    least = quiet.measured(quiet.first)
    for t, state, response in zip(range(MOST_STEPS), quiet.states(), kicked.states(), strict=False):
        least = least.min(quiet.measured(state))
        if t == run.steps or not least > 0 or kicked.measured(response) > least * run.problem.n:
            return least
    raise TooLarge(f"a run with a long delay has more than {MOST_STEPS} steps")


def enclose_alike(run: Run) -> tuple[float, float, float | None]:
    """``(lower, upper, V0)`` in ball arithmetic.  Noise is allowed for the best step only, and leaves no upper end.

    >>> from verify_rates.solvers.measures import distance
    >>> from verify_rates.solvers.method import get_method
    >>> from verify_rates.theory._quadratic.parabolas import Parabolas
    >>> late = get_method("delayed_sgd")
    >>> run = Run(late, late.hypers(gamma=0.5, tau=1000), Parabolas(x0=1.0), 1010, distance)
    >>> round(enclose_alike(run)[0], 9)
    16.0
    """
    is_noisy = bool(run.problem.sigma2)
    is_plain = getattr(run.measure, "__name__", "") in ("distance", "function_gap", "grad_norm")
    if is_noisy and not (run.take == "best" and is_plain):
        raise Unsupported("a run of equal workers has no noise")
    for bits in BITS:
        with flint.ctx.workprec(bits):
            walk = Walk(run, flint.arb)
            value = flint.arb(_best_with_noise(run) if is_noisy else walk.taken())
            if value.rad() <= NARROW * abs(value.mid()):
                V0 = None if run.initial is None else float(walk.measured(walk.first, run.initial))
                lower = math.nextafter(float(value.lower()), -math.inf)
                return lower, math.inf if is_noisy else math.nextafter(float(value.upper()), math.inf), V0
    raise TooLarge("a run with a long delay needs too many digits")
