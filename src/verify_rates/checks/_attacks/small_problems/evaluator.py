"""Estimates of measured/bound for many candidates at once, and the full check of one.

A candidate is a small problem with parameter values.  NumPy's overhead dominates so small a run, so the candidates run
side by side, as the columns of arrays.  A step with ``if h.gamma > 1`` cannot take such arrays, and ``Batching`` says
how much this step can take.

If the bound has unknown constants, the estimate is the least constant that covers the run.  Estimates only guide the
search.  ``Evaluator.verify`` gives one candidate to the full check, which alone can refute.  That check tests the
claim's assumptions, allows for rounding, and puts a random run to a statistical test.
"""

import enum
import functools
import math
from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from typing import NamedTuple, cast

import numpy as np
from numpy import ndarray

from verify_rates.checks._attacks.growth.coverage import NEEDED
from verify_rates.checks._attacks.growth.formulas import expand_terms, ratios_to_bound
from verify_rates.checks._attacks.growth.needed_constant import TOO_LARGE
from verify_rates.checks._attacks.small_problems.parameters import Candidate, Candidates, columns_of
from verify_rates.checks._attacks.small_problems.problems import SHAPES, START, shapes_of
from verify_rates.checks._attacks.small_problems.space import Batch, Space, factors_of_assumptions
from verify_rates.checks._base.declaration_checks import Broken
from verify_rates.checks._base.loops import require_few_turns, turns_of
from verify_rates.checks._base.pieces.world import ONE_BY_ONE, Sampling
from verify_rates.checks._base.records import NotApplicable, Numbers, Values
from verify_rates.checks._base.statistics import trials_needed
from verify_rates.checks._base.verdicts import LEVEL, Check, Verdict, outcome
from verify_rates.checks._base.work_budget import count, spend
from verify_rates.checks._by_runs.parabolas import LOOKS
from verify_rates.checks._by_runs.small.check import (
    MOST_TRIALS,
    case_at,
    check_small,
    has_graphs,
    sampling_of,
)
from verify_rates.checks._by_runs.small.premises import value_of
from verify_rates.checks._by_runs.small.run import Job, Measured
from verify_rates.errors import Unsupported, UsageError
from verify_rates.solvers._start_and_rounds import sample_hypers
from verify_rates.solvers._step_inspection import check_kinds, words_that
from verify_rates.solvers._tracing.graph import Untraceable
from verify_rates.solvers.measures import MEASURES
from verify_rates.solvers.method import get_method
from verify_rates.theory.claims import Claim, letters_in

ENTRIES = 1536  # of a per-worker vector, over all columns; about here arithmetic costs as much as NumPy's overhead
SLOW_COLUMNS = 48  # the most problems, if some operation takes them one by one
TRIALS = 12  # of a random estimate, which only has to rank the candidates
SINGLE_TRIALS = 4  # the same if they cannot run side by side
FIRST_SAMPLE = 48  # trials of a full check, which adds more if they may refute the bound
LEAST_CANDIDATES = 4
MOST_REFUSALS = 6  # in the same words before any run; then the parameters are not the cause
PROBED_STEPS = 12  # in which runs side by side must agree with a single one
# Work is counted in about seconds, so that a search is the same on every machine.
ADMISSION_WORK, CALL_WORK, ENTRY_WORK, SINGLE_WORK = 0.03, 3e-6, 2.4e-9, 5e-5
FURTHER_CALLS, UNTRACED_CALLS = 40, 30  # NumPy's, in a step: beyond those that its graph shows, and without a graph
SLOW_CALLS = 25  # for a schedule, and for a measure that may need values of the functions in every step
SAMPLE_WORK = 6.0  # the most for one full check
NOTICEABLE_CHANGE = 0.01  # of a constant, relatively; far above its rounding
HOPELESS = 2  # a sample does not grow if it would need so many times the trials that this work allows


Regime = tuple[int, bool, float]  # the bound's largest term, whether the run is random, and the kind of start


class Batching(enum.IntEnum):
    """How many candidates the step function can take at once."""

    SINGLY = 0
    SAME_PARAMETERS = 1  # problems side by side, but the hyper-parameters are plain numbers
    ANY = 2


class Estimate(NamedTuple):
    """The result for one candidate, which stands in this ``column`` of its batch.

    ``value`` is its error, and ``ratio`` is measured/bound or the unknown constant that it needs.
    """

    ratio: float
    parameters: Candidate
    term: int  # the largest of the bound
    is_random: bool
    value: float
    batch: Batch
    column: int

    @property
    def regime(self) -> Regime:
        return self.term, self.is_random, self.parameters[START]

    @property
    def symbol_values(self) -> Numbers:
        return {name: float(values[self.column]) for name, values in self.batch.values.items()}

    @property
    def steps(self) -> int:
        return int(self.batch.values["N"][self.column])


@dataclass
class Seen:
    """What the runs so far have covered.  ``closest`` has the largest ratio of a run that needs each term."""

    closest: list[float]
    runs: int = 0
    ranges: dict[str, tuple[float, ...]] = field(default_factory=dict)
    shapes: set[str] = field(default_factory=set)
    sources: set[str] = field(default_factory=set)
    idle: set[str] = field(default_factory=set)  # the factors of assumptions that no problem has needed yet


class _FixedDraws:
    """Draws that are always the same, so that runs of different shapes can be compared."""

    def random(self, shape: tuple[int, ...]) -> ndarray:
        return np.full(shape, 0.3)

    standard_normal = random


class Evaluator:
    """Runs candidates and counts the work.  ``refusals`` says why some that meet the claim could not be run."""

    def __init__(self, claim: Claim, fixed: Numbers, seed: int) -> None:
        self.claim, self.space, self.seed = claim, Space(claim, fixed), seed
        self.method = get_method(claim.method)
        self.rng = np.random.default_rng([seed, 0])  # a full check draws from another sequence
        self.terms = expand_terms(claim)
        # The ratio that refutes.  An unknown constant must be large, and the caller must also see it grow.
        self.level = TOO_LARGE if claim.unknown_constants else 1.0
        self.seen = Seen([0.0] * len(self.terms), idle=factors_of_assumptions(claim))
        self.batching: Batching | None = None
        self.refusals: list[str] = []
        self.work = 0.0
        self.full_checks = 0

        # The work of a step is about its number of calls to NumPy.
        usual = sample_hypers(self.method.hyper)
        try:
            # A graph is the traced step, with a node for each operation.
            self.calls = max(len(graph.nodes) for graph in self.method.program.every(usual, ())) + FURTHER_CALLS
        except Untraceable, UsageError:
            self.calls = UNTRACED_CALLS + FURTHER_CALLS
        self.calls_of_inner_step = (self.calls - FURTHER_CALLS) / turns_of(self.method, usual._asdict())
        measures_every_step = claim.measure != "grad_norm" and claim.take != "last"
        self.calls += SLOW_CALLS * (len(self.space.schedules) + measures_every_step)

    @property
    def common_symbols(self) -> list[str]:
        """The symbols that must have the same value for all candidates of a batch."""
        if self.batching is not Batching.SAME_PARAMETERS:
            return list(self.space.whole)
        return [*self.space.whole, *self.method.hyper._fields, *letters_in(self.claim.measure), "delta"]

    def _count(self, work: float) -> None:
        self.work += work
        count(work)

    def _step_work(self, batch: Batch, entries: int) -> float:
        """Return the counted seconds of one step, with the loops inside it, on arrays with so many entries."""
        inner_steps = turns_of(self.method, {name: values[0].item() for name, values in batch.values.items()})
        return (self.calls + (inner_steps - 1) * self.calls_of_inner_step) * (CALL_WORK + ENTRY_WORK * entries)

    # --- estimates ---

    def run_batch(self, parameters: Candidates, most_steps: int) -> dict[int, Estimate]:
        """Run as many candidates as fit a batch, from the first on.  Return their estimates by column."""
        self._count(ADMISSION_WORK)
        spend(0.0)  # ends the search if the claim's allowance is used up
        batch = self.space.admit(parameters, most_steps, self.common_symbols)
        if batch is None:
            return {}
        try:
            sampling, is_random = self._find_randomness(batch)
            if self.batching is None:
                self.batching = self._find_batching(batch, sampling)
                return self.run_batch(parameters, most_steps) if self.batching is not None else {}
            return self._run_admitted(batch, sampling, is_random)
        except (Unsupported, UsageError, ArithmeticError) as reason:  # other parameters may suit the step
            self.refusals.append(str(reason).rstrip("."))
            if not self.seen.runs and self.refusals.count(self.refusals[-1]) >= MOST_REFUSALS:
                raise Unsupported(self.refusals[-1]) from None
            return {}
        except TypeError, ValueError:  # a late step may need plain numbers
            if not self.batching:
                raise
            self.batching = Batching(self.batching - 1)
            return self.run_batch(parameters, most_steps)

    def _build_job(self, batch: Batch, sampling: Sampling, batching: Batching | None) -> Job:
        """Set up the runs of a batch.  Values that all its candidates share become plain numbers."""

        def at_step(text: str, t: int) -> ndarray | float:
            numbers = np.zeros(len(batch.columns)) + value_of(text, batch.values | {"t": t})
            return float(numbers[0]) if batching is Batching.SAME_PARAMETERS else numbers

        plain = self.common_symbols if batching is not Batching.SAME_PARAMETERS else batch.values.keys() - {"N"}
        symbols = {name: float(values[0]) if name in plain else values for name, values in batch.values.items()}
        texts = {name: text for name, text in self.space.schedules.items() if name in self.method.hyper._fields}
        schedules = {name: functools.partial(at_step, text) for name, text in texts.items()}
        return Job(self.claim, batch.problem, symbols, schedules, sampling)

    def _find_randomness(self, batch: Batch) -> tuple[Sampling, bool]:
        """Return how workers are sampled, and whether the runs are random.  Raises UsageError for wrong parameters."""
        first = {name: values[0].item() for name, values in batch.values.items()}
        with np.errstate(all="ignore"):
            first |= {name: float(value_of(text, first | {"t": 0})) for name, text in self.space.schedules.items()}
        require_few_turns(self.method, first)
        hyper = self.method.hypers(**{name: first[name] for name in self.method.hyper._fields})
        check_kinds(self.method, hyper)
        sampling, problem = sampling_of(self.claim, first, hyper), batch.problem
        draws = sampling.of_means or bool(words_that(lambda word: word.draws, self.method, hyper))
        return sampling, bool(draws or problem.is_noisy or (problem.sent < 1).any())

    def _find_batching(self, batch: Batch, sampling: Sampling) -> Batching | None:
        """Find the quickest way to run that gives the results of single runs; None if these candidates cannot tell."""
        few = batch.take(np.arange(LEAST_CANDIDATES) % len(batch.columns))
        few = few._replace(values=few.values | {"N": np.full(LEAST_CANDIDATES, float(PROBED_STEPS))})
        draws = cast(np.random.Generator, _FixedDraws())
        for batching in (Batching.ANY, Batching.SAME_PARAMETERS):
            job = self._build_job(few, sampling, batching)
            try:
                together, singly = (
                    job.side_by_side(draws, cleans=True).values,
                    job.one_by_one(draws, cleans=True).values,
                )
            except (TypeError, ValueError, AttributeError, IndexError) as error:
                if isinstance(error, Unsupported | UsageError):
                    raise
                continue  # a mistake in the step shows again in a single run
            if not np.isfinite(singly).any():
                return None
            if np.allclose(together, singly, rtol=1e-6, atol=0, equal_nan=True):
                return batching
        return Batching.SINGLY

    def _run_admitted(self, batch: Batch, sampling: Sampling, is_random: bool) -> dict[int, Estimate]:
        """Run as many candidates as fit the arrays, each for some trials, and count the work."""
        problem, is_singly = batch.problem, self.batching is Batching.SINGLY
        trials = 1
        if is_random:
            trials = SINGLE_TRIALS if is_singly else TRIALS
        # Some operations of a step, such as a DCT, cannot be vectorised over the problems.
        is_slow = not self.space.premises.words.isdisjoint({*ONE_BY_ONE, "orthogonalise", "operate"}) and self._is_slow
        columns = min(ENTRIES // (problem.n * problem.d), SLOW_COLUMNS if is_slow else ENTRIES)
        taken = min(problem.count, LEAST_CANDIDATES if is_singly else max(columns // trials, LEAST_CANDIDATES))

        batch = batch.take(np.arange(taken))
        job = self._build_job(batch, sampling, self.batching).take(np.arange(taken).repeat(trials))
        run = job.one_by_one if is_singly else job.side_by_side
        # With ``cleans``, an operation that jumps at 0, such as a sign, takes a rounding error for 0.
        measured = run(self.rng, cleans=True)

        entries = problem.n * problem.d * (1 if is_singly else job.problem.count)
        self._count(measured.paths * self._step_work(batch, entries) + SINGLE_WORK * measured.single_calls)
        self._is_slow = bool(measured.single_calls)
        return self._estimate_ratios(batch, measured, trials)

    _is_slow = True  # until a run has shown that no operation takes the problems one by one

    @np.errstate(all="ignore")
    def _estimate_ratios(self, batch: Batch, measured: Measured, trials: int) -> dict[int, Estimate]:
        """Turn the measured errors into estimates of measured/bound."""
        is_signed = self.claim.measure not in MEASURES
        # Subtract what rounding may have added, so that it cannot pass for a violation.
        lowered = measured.values - measured.rounding(is_signed)
        samples = lowered.reshape(len(lowered), -1, trials)
        means = samples.mean(axis=2)
        errors = np.nan_to_num(samples.std(axis=2)) / math.sqrt(trials)
        # Stay a standard error below the mean, or the search would select lucky samples.
        values = np.maximum(means - errors, means / trials).min(axis=0)
        values = np.where(np.isfinite(values), values, 0.0)

        symbols = batch.values | {"V0": measured.V0[::trials]}
        batch = batch._replace(values=symbols)
        ratios = np.nan_to_num(ratios_to_bound(self.claim, values, symbols))

        ones = dict.fromkeys(("C", *self.claim.unknown_constants), 1.0)
        sizes = np.array([np.zeros(len(values)) + value_of(text, {**ones, **symbols}) for text in self.terms])
        largest = np.nan_to_num(sizes).argmax(axis=0)
        informative = np.flatnonzero(ratios > 0)
        self._record_coverage(batch, informative, ratios, largest, sizes.max(axis=0) / abs(sizes).sum(axis=0))

        names, rows = list(batch.parameters), np.array(list(batch.parameters.values())).T.tolist()
        return {
            int(batch.columns[k]): Estimate(
                ratio=float(ratios[k]),
                parameters=dict(zip(names, rows[k], strict=True)),
                term=int(largest[k]),
                is_random=trials > 1,
                value=values[k],
                batch=batch,
                column=k,
            )
            for k in informative.tolist()
        }

    def _record_coverage(
        self, batch: Batch, informative: ndarray, ratios: ndarray, largest: ndarray, fractions: ndarray
    ) -> None:
        """Record the terms, ranges and problems that the runs in the columns ``informative`` have tested."""
        if not informative.size:
            return
        seen, problem = self.seen, batch.problem.take(informative)
        seen.runs += informative.size
        # A run needs its largest term if the other terms alone would not cover it.
        is_needed = ratios > NEEDED * self.level * (1 - fractions)
        for term in range(len(self.terms)):
            seen.closest[term] = max(seen.closest[term], float(ratios[is_needed & (largest == term)].max(initial=0.0)))
        for name, values in columns_of(batch.parameters, informative).items():
            if name.isidentifier() and name in batch.given and (name in self.space.premises.used or name in "nNd"):
                values = values if name == "mu" else batch.given[name][informative]  # the record has mu/L
                ends = (*seen.ranges.get(name, ()), float(values.min()), float(values.max()))
                seen.ranges[name] = min(ends), max(ends)
        seen.shapes |= {SHAPES[int(shape)] for shape in set(shapes_of(batch.parameters)[informative])}
        has = {
            "noise": problem.is_noisy,
            "unequal workers": problem.differ,
            "weights": (problem.heavier != 1).any(),
        }
        seen.sources |= {source for source, is_there in has.items() if is_there}
        seen.idle = {name for name in seen.idle if not self._matters(name, batch.take(informative))}

    def _matters(self, name: str, batch: Batch) -> bool:
        """Return whether some problem has other constants if a factor of an assumption takes its least value."""
        if name == "noise_growth":
            return bool(batch.problem.growth.any())
        least = 0.0 if name == "dissimilarity" else batch.values[name].min()
        lowered = batch.values | {name: np.full(len(batch.columns), least)}
        before, after = (self.space.premises.constants(batch.problem, values) for values in (batch.values, lowered))
        return not all(np.allclose(before[key], after[key], rtol=NOTICEABLE_CHANGE, atol=0) for key in before)

    def stands_still(self, estimate: Estimate) -> bool:
        """Whether the state after its steps comes back a little later, in a step that does not change with t."""
        return self._single_job(estimate).comes_to_rest()

    def last_error(self, estimate: Estimate) -> float:
        """Return the measure at the last state of a deterministic run, even if the claim takes a mean."""
        job = replace(self._single_job(estimate), claim=replace(self.claim, take="last"))
        return float(job.side_by_side(self.rng, cleans=True).values.item())

    def _single_job(self, estimate: Estimate) -> Job:
        batch = estimate.batch.take(np.array([estimate.column]))
        self._count(2 * estimate.steps * self._step_work(batch, 0))
        return self._build_job(batch, self._find_randomness(batch)[0], Batching.SAME_PARAMETERS).take(np.array([0]))

    # --- the full check ---

    def where(self, estimate: Estimate) -> Values:
        """Return the values and the problem of a run, as a witness records them."""
        batch, k = estimate.batch, estimate.column
        shown = {"N", "n", "d", *self.space.premises.used, *self.claim.setting.letters, *self.claim.domain}
        shown |= self.space.equations.keys() | ({"delta", "omega", "Delta2"} & self.space.parameters.keys())
        symbols = {name: values[k].item() for name, values in batch.given.items() if name in shown}
        counts = {name: int(symbols[name]) for name in ("N", *self.space.whole) if name in symbols}
        return symbols | counts | {"problem": batch.problem.take(np.array([k])).to_dict()}

    def verify(self, estimate: Estimate, constants: Mapping[str, float]) -> Check | None:
        """Give a run to the full check; None if it breaks a premise.  A promising sample grows as far as it must."""
        where = {**constants, **self.where(estimate)}
        try:
            case = case_at(self.claim, where)
            is_singly, problem = not has_graphs(case), case.job.problem
            # The full check runs twice.  Each of its steps costs an overhead, and something for each trial.
            overhead = self._step_work(estimate.batch, 0)
            per_trial = self._step_work(estimate.batch, problem.n * problem.d) - (0.0 if is_singly else overhead)
            most = min(int(SAMPLE_WORK / (2 * estimate.steps * per_trial)), MOST_TRIALS)
            trials = max(min(FIRST_SAMPLE, most), 2) if estimate.is_random else 1
            while True:
                # Each check gets fresh seeds, since the earlier ones have selected this candidate.
                self.full_checks += 1
                check = check_small(self.claim, where, seed=self.seed * LOOKS + self.full_checks, trials=trials)
                self._count(2 * estimate.steps * (overhead + trials * per_trial))
                assert check.bound is not None
                if not check.evidence_against or outcome(check) is Verdict.REFUTED or check.lower <= check.bound:
                    return check
                # The mean lies above the bound, but not yet significantly.  The level of the test is split among the at
                # most LOOKS samples of a search.
                enough = trials_needed(check.samples, check.bound, LOOKS / LEVEL)
                if trials >= most or enough > HOPELESS * most:
                    return check
                trials = int(min(max(2 * enough, 2 * trials), most))
        except (NotApplicable, Broken, Unsupported, UsageError, ArithmeticError) as reason:
            self.refusals.append(str(reason).rstrip("."))
            return None
