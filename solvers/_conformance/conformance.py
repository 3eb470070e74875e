"""Whether real code takes the steps of a method, and where it first does not.

``conforms`` gives both the same random gradients.  A ``Bench`` holds the two, a ``Case`` gives the steps, workers and
size of gradients of one run, and ``_Runs`` chooses the cases.  ``_answer`` compares the usual cases, then many workers
and a long run, and repeats them in float64 if the code uses less.  At a difference it searches for hyper-parameters
that remove it.  Otherwise it checks that a small change of each hyper-parameter would have shown.
"""

import math
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from fractions import Fraction
from typing import Any

from verify_rates._support.plain_data import Plain
from verify_rates.errors import UsageError, found, whole
from verify_rates.solvers._conformance.adapters import (
    MOST_PROCESSES,
    Code,
    averages_first,
    in_processes,
    is_pytorch,
    is_strategy,
    with_clients,
)
from verify_rates.solvers._conformance.comparison.bench import SAMPLING, Bench, Case
from verify_rates.solvers._conformance.comparison.comparison import DOUBLE, Comparison
from verify_rates.solvers._conformance.comparison.coverage import ILLEGAL, MOST_STEPS, Lengths, Option, cover, lengths
from verify_rates.solvers._conformance.comparison.draws import ADVICE, DRAWS, fault_despite_draws, lacks_draws
from verify_rates.solvers._conformance.comparison.precision import format_of, in_doubles
from verify_rates.solvers._conformance.comparison.repairs import repair
from verify_rates.solvers._conformance.comparison.verdicts import agreement_told, difference_told, telling, worst_of
from verify_rates.solvers._conformance.flower import least_clients
from verify_rates.solvers.compressors import get_compressor
from verify_rates.solvers.method import Method, at, get_method
from verify_rates.solvers.oracle import Compressor, Topology

_SIZES = (1e-6, 1e3)  # of the gradients, beside 1; an eps and clipping show only at the ends
_FAR_SIZES = (1e-12, 1e9)
_MANY = (20, 16, 25)  # workers; the first that the topology takes.  Among 20, trimming 5 % drops one
_MOST_WORKERS = 200  # that are chosen without being asked for
_LONGER = 4  # times the usual steps
_AHEAD = 128  # steps of one further run
_SHORT = 48  # steps; a longer run is halved for many workers
Change = dict[str, float]


@dataclass(frozen=True)
class Conformance(Plain):
    """The answer of :func:`conforms`.  It is true if the code conforms, so a test is ``assert vr.conforms(...)``.

    Attributes
    ----------
    error : relative; the largest of all steps, or that of the first difference.
    tolerance : the error that rounding may cause.
    step, worker : the gradients that were used before the first difference, and whose it is; None if there is none.
    repair : hyper-parameters of the method with which the code conforms, if a search finds some.
    blind : what could not be compared, such as hyper-parameters in which a difference would not have been seen.
        With one, the answer is inconclusive.
    """

    text: str
    error: float
    tolerance: float
    step: int | None = None
    worker: int | None = None
    repair: Change = field(default_factory=dict)
    blind: tuple[str, ...] = ()

    def __bool__(self) -> bool:
        return self.step is None and not self.blind

    def __repr__(self) -> str:
        return self.text


def conforms(
    code: Code,
    method: str | Method,
    hyper: Mapping[str, Any],
    *,
    steps: int | None = None,
    n: int | None = None,
    d: int = 128,
    compressor: str | Compressor | None = None,
    topology: str | Topology | None = None,
    dtype: str = "float64",
    tolerance: float | None = None,
) -> Conformance:
    """Give the code and the method the same random gradients,
    and compare their models and the points of their gradients.

    Agreement is evidence and no proof.  It covers these steps and these hyper-parameters.  Before the answer is
    "conforms", each hyper-parameter is changed a little, and the runs must show the change.  If they do not, the code
    runs longer, with more workers or in float64.  If that does not help either, the answer is "inconclusive".

    Parameters
    ----------
    code : a function from a list of parameters to a PyTorch optimiser, or to one with its scheduler; an Optax
        transformation; a Flower strategy, whose clients take the method's H steps of size gamma; or a generator
        ``loop(x0, w)`` that calls ``w.grad(x, i)`` and yields its model.
        ``in_processes(code)`` runs code that uses ``torch.distributed``.
    method, hyper : a method or its name, and a dictionary of its hyper-parameters.
    steps : gradients of every worker; by default four rounds and at least 12, after every delay and warm-up.
        One further run then has 128.
    n, d : workers (3 and then 20, or 2 in processes) and dimension.
    compressor, topology : as in a run.  The code gets its messages from ``w.compress(v, i)``.
    dtype : of the start that the code gets, "float64", "float32" or "bfloat16".
    tolerance : relative.  By default it is what rounding in the code's number format may cause, and at least 1e-9.

    Returns
    -------
    A ``Conformance``, which is true if the code conforms.  ``error`` is the relative difference, ``step`` is where it
    first appears, and ``repair`` has hyper-parameters with which the two agree, if some were found.

    Raises
    ------
    UsageError for bad input and for an error of the code. Unsupported for methods with proximal steps or coins, except
    those of a Flower strategy's sample.

    Examples
    --------
    >>> import verify_rates as vr
    >>> def loop(x, w):
    ...     while True:
    ...         x = x - 0.2 * sum(w.grad(x, i) for i in w.own) / w.n
    ...         yield x
    >>> bool(vr.conforms(loop, "gd", {"gamma": 0.2})), vr.conforms(loop, "gd", {"gamma": 0.1}).repair
    (True, {'gamma': 0.2})
    """
    method = get_method(method)
    h = method.hypers(**hyper)
    if "x" not in method.kinds:
        raise method.lacks("x")
    if tolerance is not None and not 0 < tolerance < 1:
        raise UsageError(f"tolerance must be between 0 and 1, not {tolerance!r}.")
    if is_strategy(code):
        code = with_clients(code, getattr(at(h, 0), "gamma", 1.0), getattr(h, "H", 1))
    d, dtype = whole(d, "d", 2), found(dtype, ("float64", "float32", "bfloat16"), "dtype")
    compressor = get_compressor(compressor, d) if isinstance(compressor, str | type) else compressor
    bench = Bench(code, method, h, d, compressor, topology, dtype, tolerance)
    steps, n = (None if value is None else whole(value, name) for name, value in (("steps", steps), ("n", n)))
    bench.words(h, steps or 1)
    return _answer(bench, _Runs(bench, lengths(method, h), steps, n))


@dataclass(frozen=True)
class _Runs:
    """The cases of a comparison.  ``steps`` and ``n`` are the user's."""

    bench: Bench
    lengths: Lengths
    steps: int | None
    n: int | None

    @property
    def _samples(self) -> bool:
        return bool(SAMPLING & self.bench.words(self.bench.h, 1))

    @property
    def first(self) -> Case:
        return Case(self.steps or self.lengths.usual, self.n or self._workers())

    def _workers(self) -> int:
        code = self.bench.code
        if not isinstance(code, with_clients):
            return 2 if isinstance(code, in_processes) else 3
        least = min(least_clients(code.strategy), _MOST_WORKERS)
        if not self._samples:
            return max(3, least)
        share = Fraction(getattr(at(self.bench.h, 0), "p", 1)).limit_denominator(_MOST_WORKERS) or Fraction(1)
        wanted = max(
            Fraction(_MANY[0]), least / share
        )  # so that the share of the clients is a whole number, and enough
        return share.denominator * math.ceil(wanted / share.denominator)

    def usual(self) -> list[Case]:
        code, first = self.bench.code, self.first
        in_place = is_pytorch(code)
        cases = [first, first._replace(in_place=True)] if in_place else [first]
        cases += [first._replace(size=size, in_place=in_place) for size in _SIZES]
        if isinstance(code, with_clients) and first.n > 1:
            cases.append(first._replace(unequal=True))
        return cases

    def _with_workers(self, counts: Sequence[int]) -> Case | None:
        first = self.first
        steps = first.steps if first.steps <= _SHORT or self.steps else max(first.steps // 2, self.lengths.needed)
        for n in counts:
            with suppress(*ILLEGAL):
                self.bench.trial(Case(steps, n))
                return Case(steps, n)
        return None

    def many(self) -> Case | None:
        """Among three workers a ring is an average, and a trimmed mean trims nothing."""
        code = self.bench.code
        if self.n or averages_first(code) or isinstance(code, in_processes) or self._samples:
            return None
        return self._with_workers([n if n > self.first.n else 2 * self.first.n for n in _MANY])

    def long(self) -> Case | None:
        """The code may have a warm-up or a scheduler of which the method knows nothing."""
        if self.steps or self.first.steps >= _AHEAD or isinstance(self.bench.code, in_processes):
            return None
        with suppress(*ILLEGAL, LookupError):  # a schedule may end
            self.bench.trial(case := self.first._replace(steps=_AHEAD))
            return case
        return None

    def options(self) -> Iterator[Option]:
        """Further runs, which may show what the usual ones miss.  One worker is a question about one machine."""
        first = self.first
        yield from (Option(first._replace(size=size)) for size in _FAR_SIZES)
        counts = [2 * value for value in self.bench.h if isinstance(value, int) and value <= _MOST_WORKERS]
        wanted = (4, MOST_PROCESSES) if isinstance(self.bench.code, in_processes) else _MANY
        for more in (wanted, [max([0, *counts])]) if first.n > 1 and not self._samples else ():
            if case := self._with_workers([n for n in more if n > first.n]):
                yield Option(case, f"It would show with n={case.n}." if self.n else "")
        if self.steps and self.steps < self.lengths.usual:
            yield Option(first._replace(steps=self.lengths.usual), f"It would show with steps={self.lengths.usual}.")
        elif not self.steps and _AHEAD < _LONGER * first.steps <= MOST_STEPS:
            yield Option(first._replace(steps=_LONGER * first.steps))


def _differ(comparisons: Sequence[Comparison]) -> bool:
    return any(comparison.wrong for comparison in comparisons)


def _answer(bench: Bench, runs: _Runs) -> Conformance:
    cases, remarks = runs.usual(), []
    comparisons = bench.compare(cases)
    for further in (runs.many, runs.long):
        if not _differ(comparisons) and (case := further()):
            try:
                comparisons += bench.compare([case])
                cases.append(case)
            except UsageError as error:  # it may be written for one number of workers, or end
                remarks.append(f"It was not compared for {case.steps} steps of {case.n} workers: {error}")
    coarse: list[Comparison] = []
    if comparisons[0].roundoff > DOUBLE and (doubles := in_doubles(bench, cases, comparisons)):
        name = format_of(comparisons[0].roundoff)
        if _differ(comparisons) and not _differ(doubles[1]):
            return _difference(bench, comparisons, f"It agrees with float64 in place of {name}.")
        coarse, (bench, comparisons) = comparisons, doubles
    is_hidden = coarse and not _differ(coarse)
    with_doubles = [f"That is in float64; rounding in {format_of(coarse[0].roundoff)} hides it."] if is_hidden else []
    if _differ(comparisons):
        return _difference(bench, comparisons, *with_doubles)
    coverage = cover(bench, comparisons, list(runs.options()))
    if _differ(coverage.comparisons):
        return _difference(bench, coverage.comparisons, *with_doubles)
    if runs.first.steps < runs.lengths.needed and not coverage.blind:
        advice = f"The method's steps change after step {runs.lengths.needed - 1}; give more steps than that."
        coverage.blind["the later steps"] = advice
    if not telling(coverage.comparisons):
        coverage.blind.setdefault("the steps", "")
    worst = worst_of(telling(coarse) or coverage.comparisons)
    text = "\n  ".join([*agreement_told(bench, coverage, coarse), *remarks])
    return Conformance(text, worst.error, worst.tolerance, blind=tuple(coverage.blind))


def _difference(bench: Bench, comparisons: Sequence[Comparison], *remarks: str) -> Conformance:
    own = next(comparison for comparison in comparisons if comparison.wrong)
    first = own.wrong[0]
    if lacks_draws(bench, own):
        reason = fault_despite_draws(bench, own)
        if reason is None:
            text = f"inconclusive: the code may draw other random messages than {bench.method.name}.\n  {ADVICE}"
            return Conformance(text, own.errors[first], own.tolerance, blind=(DRAWS,))
        remarks = (*remarks, reason, ADVICE)
    change = repair(bench, comparisons)
    text = "\n  ".join([*difference_told(bench, comparisons, change), *remarks])
    return Conformance(text, own.errors[first], own.tolerance, first.step, first.worker, change)
