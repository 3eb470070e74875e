"""Code that is linear in its gradients and messages, as a method that the analyses can take.

``read`` first makes a long "pilot" run, which shows where the rounds end.  ``_RecurrenceSearch`` then finds the weight
of every gradient in every point, takes out a weight decay, and derives a recurrence: linear steps on a small state.
Random runs of the code must confirm it.  If no period shows, more steps are read.

The result repeats its cycle for ever, or does so after some first steps (``late``), or ends after the steps that were
read.  Its ``Witness`` runs the code again when a question has another number of workers.
"""

import math
from collections.abc import Iterator, Sequence
from dataclasses import replace
from fractions import Fraction
from functools import cached_property, partial

from verify_rates._support.lists import join_with_and
from verify_rates.errors import Unsupported, UsageError, whole
from verify_rates.solvers._conformance.adapters import Code, averages_first, in_processes, with_clients
from verify_rates.solvers._conformance.linear.decay import decay_of, shrinks, without_decay
from verify_rates.solvers._conformance.linear.recurrence import NoHyper, Recurrence
from verify_rates.solvers._conformance.linear.steps import LEAST_ROUNDS, Step, Steps
from verify_rates.solvers._conformance.linear.workers import MANY, Witness
from verify_rates.solvers._conformance.runs import Run, random_answers, runs_of
from verify_rates.solvers._conformance.weights import confirmed_systems
from verify_rates.solvers.method import REGISTRY, Method, Origin, method

_USUAL_STEPS = 48
_AHEAD = 512  # steps of one cheap run, which must repeat the period too
_MOST_STEPS = 1024  # memory grows with their square, and time with their cube
_ROUNDS, _LONG_ROUNDS = 12, 6  # that are read; the second if the first would pass _MANY_STEPS
_MANY_STEPS = 200
_HIDDEN_ROUND = 48  # steps; a round of at most this length may not show in the usual steps
_MOST_TRIES = 4


def read(
    code: Code, name: str = "code", *, steps: int | None = None, late: bool = False, n: int | None = None
) -> Method:
    """The method that linear code performs, for worst cases, rates and certificates.

    These are about the reading, not the code.

    If the steps that were seen repeat, the method repeats for ever.  Otherwise it ends after them.
    A question about n workers runs the code with so many, and is refused if it then takes other steps.
    With a weight decay, questions are about the regularised function.

    Parameters
    ----------
    code : as for :func:`conforms`; a Flower strategy goes through ``with_clients``.
    name : the name of the method.
    steps : that are read, up to the end of a round.  By default they are 48, or as many as show the period.
    late : accept first steps that differ from the later ones.  A factor is then that of the later ones.
    n : the workers with which the code is read; it is needed if its step depends on their number.

    Returns
    -------
    A ``Method``, which the analyses take like any other.

    Raises
    ------
    Unsupported for code that is not linear, computes in float32, or treats its workers differently.

    Examples
    --------
    >>> import verify_rates as vr
    >>> def loop(x, w):
    ...     while True:
    ...         x = x - 0.5 * sum(w.grad(x, i) for i in w.own) / w.n
    ...         yield x
    >>> print(vr.read(loop, "half_a_gradient", steps=12).doc)
    Read from 12 steps of code. It repeats after 1, and is assumed to go on so. It was run with 2, 3 and 20 workers.
    step 0, mean: x <- +1 x -0.5 g
    """
    if steps is not None and whole(steps, "steps") > _MOST_STEPS:
        raise UsageError(f"at most {_MOST_STEPS} steps are read, not {steps}; give the code a shorter round.")
    n = None if n is None else whole(n, "n")
    pilot = _pilot(code, steps and whole(steps, "steps"), n or 2)
    known = next(t for t in pilot.yields if t >= (steps or _USUAL_STEPS))
    if known > _MOST_STEPS:
        raise Unsupported(f"the reading of {name}: a round ends at step {known}, and at most {_MOST_STEPS} are read")
    count = known if steps else max(known, _enough(pilot, pilot.yields[0]))
    shortest = reading = _RecurrenceSearch(code, count, n, pilot)
    for _ in range(0 if steps else _MOST_TRIES):
        if reading.repeating or (reading.late and reading.workers_meet) or (more := reading.more()) <= reading.count:
            break
        reading = _RecurrenceSearch(code, more, n, pilot)
    if reading.repeating:
        seen = f"Read from {reading.count} steps of code. It repeats after {len(reading.cycle)}"
        return reading.method(name, reading.repeating, f"{seen}, and is assumed to go on so.")
    if late:
        if not (reading.late and reading.workers_meet):
            raise Unsupported(f"the late steps of {name}: they do not repeat in {reading.count} steps.{reading.why}")
        seen = f"Read from {reading.count} steps of code. From step {reading.steps.first} on it repeats"
        only = "Its first steps differ; a factor is that of the later ones."
        return reading.method(name, reading.late, f"{seen} after {len(reading.cycle)}, as is assumed to go on. {only}")
    finite = shortest.checked(shortest.steps.between(0, known), [])
    if not finite:
        raise Unsupported(f"the reading of {name}: rounding hides its state; read fewer steps")
    return shortest.method(name, finite, f"Read from {known} steps of code, and valid only for them.{reading.why}")


def _pilot(code: Code, steps: int | None, n: int) -> Run:
    """A run that shows where the code yields.  By default it is long, if the code goes on so long."""
    try:
        return runs_of(code, [random_answers(steps or _AHEAD, n)])[0]
    except UsageError:
        if steps:
            raise
        return _pilot(code, _USUAL_STEPS, n)


def _enough(pilot: Run, length: int) -> int:
    """Steps that show a round of this length, up to a yield; 0 if they are too many, or the code ends before."""
    rounds = min(_ROUNDS if _ROUNDS * length <= _MANY_STEPS else _LONG_ROUNDS, _MOST_STEPS // length)
    if rounds < LEAST_ROUNDS or pilot.steps < _AHEAD:
        return 0
    *before, last = pilot.yields
    spacing = last - (before[-1] if before else 0)
    beyond = last + spacing * math.ceil((rounds * length - last) / spacing)
    return next((t for t in pilot.yields if t >= rounds * length), beyond)


class _RecurrenceSearch:
    """So many steps of the code, and the recurrences that its runs confirm."""

    def __init__(self, code: Code, count: int, n: int | None, pilot: Run) -> None:
        self.code, self.count, self.n, self.pilot = code, count, n, pilot
        systems, self.runs = confirmed_systems(code, count, n)
        self.decay = decay_of(systems)
        self.shrinks = not self.decay and shrinks(systems)
        self.steps = Steps(without_decay(systems, self.decay) if self.decay else systems, count)
        self.cycle = self.steps.cycle()
        self.workers_meet = n == 1 or self.steps.workers_meet()

    def checked(self, first: Sequence[Step], cycle: Sequence[Step]) -> Recurrence | None:
        """These steps, if all runs of the code took them."""
        recurrence = Recurrence(first, cycle, self.decay)
        return recurrence if all(recurrence.departure(run) is None for run in self.runs) else None

    @cached_property
    def _periodic(self) -> Recurrence | None:
        """The cycle from the start, or else after the first steps."""
        if not self.cycle:
            return None
        return self.checked([], self.cycle) or self.checked(self.steps.between(0, self.steps.first), self.cycle)

    @cached_property
    def _departure(self) -> int | None:
        """Where the long run leaves the cycle."""
        return self._periodic.departure(self.pilot) if self._periodic else None

    @property
    def repeating(self) -> Recurrence | None:
        own = self._periodic
        return own if own and not own.first and self._departure is None and self.workers_meet else None

    @cached_property
    def late(self) -> Recurrence | None:
        own = self._periodic
        return own if own and own.first and self._departure is None and self.steps.forgets_its_first_steps() else None

    def more(self) -> int:
        """The steps to read next."""
        if self._departure is not None:
            return _enough(self.pilot, self._departure)
        return 0 if self._periodic else _enough(self.pilot, _HIDDEN_ROUND)

    @property
    def why(self) -> str:
        """A sentence on why the code is not taken to repeat."""
        if self._departure is not None:
            return f" It takes other steps after {self._departure} gradients."
        if self._periodic and not self.workers_meet:
            return " No average of the workers was seen; read more steps, or one worker with n=1."
        if self.late:
            return " Its first steps differ from the later ones; late=True gives the factor of a rate."
        if (length := self.pilot.yields[0]) * LEAST_ROUNDS > self.count:
            return f" A period shows in {LEAST_ROUNDS * length} steps or more, and at most {_MOST_STEPS} are read."
        return ""

    def method(self, name: str, recurrence: Recurrence, seen: str) -> Method:
        """The registered method.  Its origin has the methods that stand for it in questions about a class."""
        witness = Witness(self.code, recurrence, self.count, {run.n: "" for run in self.runs})
        source = " ".join([seen, *self._sentences(witness)])
        origin = Origin(partial(witness.require, name))
        plain = replace(recurrence, decay=Fraction(0))
        variant = partial(_method, origin=origin, source=source + _regularised(self.decay))
        own_name = f"{name}_regularised" if self.decay else name
        if recurrence.first and recurrence.cycle:  # a later method takes its place in the registry
            origin = replace(origin, late=variant(own_name, replace(plain, first=[])))
        if self.decay:
            origin = replace(origin, decay=self.decay, regularised=variant(own_name, plain))
        return _method(name, recurrence, origin=origin, source=source)

    def _sentences(self, witness: Witness) -> Iterator[str]:
        if not averages_first(self.code):
            if self.n is None and not isinstance(self.code, in_processes):
                witness.difference(MANY)
            agreeing = [n for n, difference in witness.differences.items() if not difference]
            yield f"It was run with {join_with_and(agreeing)} worker{'s' * (agreeing != [1])}."
            if witness.differences.get(MANY):
                yield f"With {MANY} it does not take these steps."
        if isinstance(self.code, with_clients):
            yield "All clients had equally many examples."
        yield from self.runs[0].record.remarks
        if self.decay:
            yield f"It has the weight decay {float(self.decay):.6g}."
        elif self.shrinks:
            yield "It shrinks the model, as a decoupled weight decay does, so a minimiser of f is no fixed point."


def _regularised(decay: Fraction) -> str:
    term = f"{float(decay / 2):.6g} ||x||^2"
    return f" Here every function includes the term {term}, and L, mu and x* are those with it." if decay else ""


def _method(name: str, recurrence: Recurrence, *, origin: Origin, source: str) -> Method:
    state, step = recurrence.step_function(name, source)
    rounds = len(recurrence.cycle) or 1
    register = method(
        state=state, hyper=NoHyper, name=name, start=recurrence.models, rounds=lambda h: rounds, read=source
    )
    REGISTRY[name] = replace(register(step), origin=origin)
    return REGISTRY[name]
