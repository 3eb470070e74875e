"""Share the work on a theorem among its statements, and among processes.

The search goes in rounds of tasks.  A task starts from what was known before its round, has its own seed, and counts
its work.  The results are merged in the order of the tasks, so the answer does not depend on the number of processes.
"""

import copy
import time
from collections import Counter
from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass, field, replace
from fnmatch import fnmatchcase
from functools import partial
from itertools import cycle, islice
from random import Random
from typing import Literal, NamedTuple

from verify_rates.checks._theorem_functions.execution.cases import Case, Choices
from verify_rates.checks._theorem_functions.execution.evaluation import Evaluation
from verify_rates.checks._theorem_functions.execution.trial import Statement
from verify_rates.checks._theorem_functions.search import moves
from verify_rates.checks._theorem_functions.search.bounds import (
    TIGHT,
    climb_bound,
    follow_lead,
    scan_irregular_cases,
    scan_medium_cases,
)
from verify_rates.checks._theorem_functions.search.corners import SOURCES, sweep_corners
from verify_rates.checks._theorem_functions.search.early_lemmas import search_early_lemma
from verify_rates.checks._theorem_functions.search.findings import WHOLE, Finding
from verify_rates.checks._theorem_functions.search.formulas import compare_formulas
from verify_rates.checks._theorem_functions.search.ladders import Ladders
from verify_rates.checks._theorem_functions.search.local_search import LocalSearch, note
from verify_rates.checks._theorem_functions.search.long_runs import LongRuns, weigh_horizons
from verify_rates.checks._theorem_functions.search.open_loops import probe_open_loops
from verify_rates.checks._theorem_functions.search.orders import climb_order
from verify_rates.checks._theorem_functions.search.runner import TOO_SLOW, Runner, merge_in_order
from verify_rates.checks._theorem_functions.source import refuse_own_chance
from verify_rates.checks._theorem_functions.theorem import Theorem
from verify_rates.errors import UsageError, nearest

LIMITS = {250: 5, 1500: 3, 8000: 1.5, 50_000: 0.5}  # the work in one case, and its share of the climbs' time
TASK_SECONDS = 0.8
LENGTHS = {"short": 1, "medium": 1, "long": 1.5, "larger": 0.4}  # of a task in each stage, as multiples of that
SHORT_SHARE = 0.35  # of the work, before long runs join in
LOOSE = 0.1  # a bound that short runs stay this far below will fail, if at all, in a long one
MEDIUM_SHARE = 0.08  # of the work, if some bound is tight
LADDER_SHARE = 0.7  # of the work on an order
BOUND_LADDER_SHARE = 0.25  # on top of the work, for all explicit bounds that still stand
FINAL_WEIGHT = 3  # the last explicit bound and each order get this many times the work of a lemma
SURVEY_CASES = 400
# These shares come on top of the work, since the climbs lose findings with less.
CORNER_SHARE, EARLY_SHARE, SCAN_SHARE = 0.2, 0.08, 0.04
MOST_OVERRUN, SPARE_SECONDS = 1.3, 5  # no sweep starts later, since confirming a long run may take seconds

Stage = Literal["short", "medium", "long", "larger", "irregular", "corners", "early", "loops", "ladders"]


class StagedSearch(NamedTuple):
    name: str
    stage: Stage
    seed: int
    seconds: float
    source: str = ""  # of the error, in a sweep of corners


@dataclass
class Knowledge:
    """All that a search has learnt, as data that can go to another process."""

    price: float
    choices: Choices
    statements: list[Statement]
    findings: dict[str, Finding]
    dropped: Counter[str]
    spent: float  # counted seconds
    cpu_seconds: float
    mistake: str = ""  # in the user's code
    least_work: int = 0  # of a case that has reached a statement
    horizons: dict[str, dict[str, float]] = field(default_factory=dict)

    def merge(self, other: Knowledge) -> None:
        self.choices |= other.choices
        merge_in_order(self.statements, other.statements)
        for name, finding in other.findings.items():
            self.findings.setdefault(name, Finding(finding.statement)).merge(finding)
        self.dropped += other.dropped
        self.spent += other.spent
        self.cpu_seconds += other.cpu_seconds
        self.mistake = self.mistake or other.mistake

    def select(self, theorem: Theorem) -> list[Finding]:
        """Return the findings that were asked for, in the proof's order."""
        return [
            self.findings.setdefault(statement.name, Finding(statement))
            for statement in self.statements
            if any(statement.name == wanted or fnmatchcase(statement.name, wanted) for wanted in theorem.only or "*")
        ]

    def list_standing_bounds(self, theorem: Theorem) -> list[str]:
        return [one.statement.name for one in self.select(theorem) if one.statement.over is None and not one.violation]


Distribute = Callable[
    [Callable[[StagedSearch], Knowledge], Sequence[StagedSearch]], Iterable[tuple[StagedSearch, Knowledge | None]]
]


def _run_here(
    work: Callable[[StagedSearch], Knowledge], tasks: Sequence[StagedSearch]
) -> Iterable[tuple[StagedSearch, Knowledge]]:
    return ((task, work(task)) for task in tasks)


class Search:
    """The search of one theorem.  ``known`` is valid after an interrupt too."""

    def __init__(self, theorem: Theorem, seed: int) -> None:
        refuse_own_chance(theorem)
        self.theorem, self._rng = theorem, Random(seed)
        self.known = _survey(theorem, self._rng)
        self._is_spent = False
        self._sweeps: list[StagedSearch] | None = None  # those that are still to come
        self._turns: Counter[tuple[str, Stage]] = Counter()

    def run(self, distribute: Distribute = _run_here, tell: Callable[[Finding], None] = lambda finding: None) -> None:
        """Search until the work is spent.  ``tell`` gets the finding of each task as soon as it ends."""
        known = self.known
        while not known.mistake and (tasks := self._plan_round()):
            work = partial(_perform, self.theorem, copy.deepcopy(known))
            is_early = known.spent < 3  # an easy fault is found before another process has started
            followed = [task.name for task in tasks if known.findings[task.name].lead is not None]
            answers = {}
            try:
                for task, answer in (_run_here if is_early else distribute)(work, tasks):
                    if answer is None:
                        raise UsageError("a case killed its process, probably for lack of memory; limit the sizes.")
                    answers[task] = answer
                    tell(answer.findings[task.name])
            finally:
                for task in filter(answers.__contains__, tasks):
                    known.merge(answers[task])
            for name in followed:
                known.findings[name].lead = None

    def _plan_round(self) -> list[StagedSearch]:
        """Rounds are small at first, since one task often suffices, and at the end, since a task may overrun."""
        known, budget = self.known, self.theorem.seconds
        findings = known.select(self.theorem)
        seconds = min(TASK_SECONDS, budget / (2 * len(findings) + 2))
        unsettled = [
            finding for finding in findings if not (finding.is_refuted or finding.growth or finding.is_formula)
        ]
        unserved = [finding for finding in unsettled if not self._turns[finding.statement.name, "short"]]
        if leads := [finding for finding in unserved if finding.lead is not None]:
            return [self._make_task(finding, "short", seconds) for finding in leads]
        orders = [f for f in unsettled if f.statement.over and not self._turns[f.statement.name, "ladders"]]
        if orders:  # their ladders may overrun, so the lemmas get their share first
            each = budget * LADDER_SHARE * FINAL_WEIGHT / (len(unsettled) + (FINAL_WEIGHT - 1) * len(orders))
            budget -= each * len(orders)
            if known.spent >= budget or len(orders) == len(unsettled):
                return [self._make_task(finding, "ladders", each) for finding in orders]
        if known.spent >= budget:
            led = [finding for finding in unsettled if finding.lead is not None]
            last = [self._make_task(finding, "short", seconds) for finding in unserved]
            last += [self._make_task(finding, "short", seconds=0) for finding in led if not self._is_spent]
            self._is_spent = True
            return last or self._plan_sweeps(unsettled)
        if self._is_late():
            return []

        def service(finding: Finding) -> float:
            name = finding.statement.name
            weight = FINAL_WEIGHT if finding is last_bound and not finding.is_flagged else 1
            return (self._turns[name, "short"] + self._turns[name, "long"]) / weight

        last_bound = next((finding for finding in reversed(findings) if finding.statement.over is None), None)
        tasks = [self._make_task(finding, "larger", seconds) for finding in findings if self._wants_larger(finding)]
        tight = [f for f in unsettled if f.statement.over is None and f.reach(WHOLE) > TIGHT]
        scans = sum(turns for (_, stage), turns in self._turns.items() if stage == "medium")
        if tight and scans * seconds < MEDIUM_SHARE * budget and moves.list_sizes(known.choices):
            tasks.append(self._make_task(tight[scans % len(tight)], "medium", seconds))
        count = max(1, int(min(known.spent, budget - known.spent) / (2.5 * seconds)))
        for _ in range(count + count % 2 if unsettled else 0):
            finding = min(unsettled, key=service)
            name = finding.statement.name
            may_be_long = known.spent > SHORT_SHARE * budget and known.horizons.get(name)
            is_loose = finding.statement.over is None and 0 < finding.reach(WHOLE) < LOOSE
            chance = 0.9 if is_loose else 0.55
            is_long = may_be_long and (not self._turns[name, "long"] or self._rng.random() < chance)
            tasks.append(self._make_task(finding, "long" if is_long else "short", seconds))
        return tasks

    def _plan_sweeps(self, unsettled: list[Finding]) -> list[StagedSearch]:
        """Return the next two of the searches that follow the climbs."""
        known, budget = self.known, self.theorem.seconds
        names = [finding.statement.name for finding in unsettled if not finding.is_flagged]
        if not names or known.spent > MOST_OVERRUN * budget + SPARE_SECONDS or self._is_late():
            return []
        sweeps = self._list_sweeps(names[-1]) if self._sweeps is None else self._sweeps
        self._sweeps, self._is_spent = sweeps[2:], False  # their leads get a round too
        return sweeps[:2]

    def _is_late(self) -> bool:
        if is_late := self.known.cpu_seconds > 5 + 2 * self.theorem.seconds:
            self.known.dropped[TOO_SLOW] += 1
        return is_late

    def _list_sweeps(self, last: str) -> list[StagedSearch]:
        budget, draw_seed = self.theorem.seconds, partial(self._rng.getrandbits, 48)
        tasks = (
            [StagedSearch(last, "loops", draw_seed(), SCAN_SHARE * budget)] if Runner(self.theorem).open_loops else []
        )
        if self.known.choices and (bounds := self.known.list_standing_bounds(self.theorem)):
            tasks.append(StagedSearch(bounds[-1], "irregular", draw_seed(), SCAN_SHARE * budget))
            seconds = CORNER_SHARE * budget / len(SOURCES)
            tasks += [StagedSearch(bounds[-1], "corners", draw_seed(), seconds, source) for source in SOURCES]
            tasks += [StagedSearch(name, "early", draw_seed(), EARLY_SHARE * budget / len(bounds)) for name in bounds]
            tasks += [
                StagedSearch(name, "ladders", draw_seed(), BOUND_LADDER_SHARE * budget / len(bounds)) for name in bounds
            ]
        return tasks

    def _wants_larger(self, finding: Finding) -> bool:
        """The first counterexample is often a slip at T = 1, so we look for one at larger sizes too."""
        is_open = finding.is_refuted and not finding.larger_violation and bool(moves.list_sizes(self.known.choices))
        return is_open and self._turns[finding.statement.name, "larger"] < 3

    def _make_task(self, finding: Finding, stage: Stage, seconds: float) -> StagedSearch:
        self._turns[finding.statement.name, stage] += 1
        return StagedSearch(finding.statement.name, stage, self._rng.getrandbits(48), seconds * LENGTHS.get(stage, 1))


def _survey(theorem: Theorem, rng: Random) -> Knowledge:
    """Learn the choices, the statements and the price of the work, and try all the smallest sizes."""
    runner, began = Runner(theorem), time.process_time()
    findings: dict[str, Finding] = {}
    works: list[int] = []
    numbers: set[str] = set()
    exact: list[Evaluation] = []

    def visit(case: Case) -> None:
        limit = max(3000, 4 * min(works, default=25_000))
        if run := runner.attempt(case, limit, seeds=(1, 2), outcomes=16, shows=bool(theorem.fixed)):
            note(findings, run)
            if run.is_exact:
                exact.append(run)
            if run.instances:
                works.append(run.trial.longest)
            numbers.update(name.partition("[")[0] for name, v in run.trial.shown.items() if isinstance(v, (int, float)))

    visit({})
    while len(works) < 5 and runner.spent < theorem.seconds / 4:
        visit(moves.draw_case(runner.choices, rng))
    if not works:
        reasons = "; ".join(reason for reason, _ in runner.dropped.most_common(2))
        raise UsageError(f"no case reached a statement ({reasons or 'it needs let.claim, let.order or let.equal'}).")

    moderate: Case = {(name, ()): 3 for name in moves.list_sizes(runner.choices)}
    runner.measure_price([moves.draw_case(runner.choices, rng) | sizes for sizes in (moderate, {}) * 3])
    until = runner.spent + theorem.seconds / 16
    for sizes in islice(cycle(moves.list_smallest_sizes(runner.choices)), SURVEY_CASES):
        if runner.spent < until:
            visit(moves.draw_case(runner.choices, rng) | sizes)
            visit(moves.draw_one_source(runner.choices, rng) | sizes)
    _require_known_names(runner, numbers)
    for name, finding in findings.items():
        _record_closest(LocalSearch(runner, findings, name, rng, seconds=0), exact)
        if finding.statement.over is not None:
            finding.parameters = list(filter(finding.statement.ranges_over, moves.list_parameters(runner.choices)))
            if not runner.open_loops:  # at astronomic sizes they would not end
                compare_formulas(runner, finding)
            if finding.is_formula and exact:
                hardest = max(exact, key=lambda run: run.worst(name).ratio)
                LocalSearch(runner, findings, name, rng, seconds=0).record(hardest)

    by_range = {statement.over: statement for statement in runner.statements}  # the last of each kind stands for all
    weights = {over: weigh_horizons(runner, statement, rng) for over, statement in by_range.items()}
    horizons = {statement.name: weights.get(statement.over, {}) for statement in runner.statements}
    known = replace(_gather(runner, findings, began), least_work=min(works), horizons=horizons)
    for pattern in theorem.only:
        if not known.select(replace(theorem, only=(pattern,))):
            raise nearest(pattern, findings, "statement")
    return known


def _record_closest(search: LocalSearch, runs: list[Evaluation]) -> None:
    """Keep the run that needs most of each term, also as a start for later climbs."""
    instances = [(run.worst(search.name), run) for run in runs if not run.worst(search.name).is_broken]
    if not instances or search.aim.statement.over is not None:
        return
    for term in range(WHOLE, search.aim.terms):
        _, closest = max(instances, key=lambda pair: pair[0].ratio if term == WHOLE else pair[0].need(term))
        search.record(closest)
        search.aim.starts[term, 1] = 0, closest.trial.case


def _require_known_names(runner: Runner, numbers: set[str]) -> None:
    for name in sorted(runner.theorem.fixed.keys() - numbers):
        raise nearest(name, numbers, "integer or real to fix")
    names = {name.partition(".")[0] for name in runner.choices} | {"*", *runner.theorem.fixed}
    for statement in runner.statements:
        for name in sorted(set(statement.over or ()) - names):
            raise nearest(name, names - {""}, "choice in `over`")


def _gather(runner: Runner, findings: dict[str, Finding], began: float) -> Knowledge:
    # A long run asks for thousands of indices, and one of them tells all that later tasks need.
    choices = {name: replace(one, values=dict(islice(one.values.items(), 1))) for name, one in runner.choices.items()}
    seconds = time.process_time() - began
    return Knowledge(runner.price, choices, runner.statements, findings, runner.dropped, runner.spent, seconds)


def _perform(theorem: Theorem, known: Knowledge, task: StagedSearch) -> Knowledge:
    runner, began = Runner(theorem, known.price), time.process_time()
    runner.choices = dict(known.choices)
    findings = {name: replace(copy.deepcopy(finding), cases=0) for name, finding in known.findings.items()}
    try:
        _search(LocalSearch(runner, findings, task.name, Random(task.seed), task.seconds), known, task)
    except UsageError as mistake:
        return replace(_gather(runner, findings, began), mistake=str(mistake))
    return _gather(runner, findings, began)


def _search(search: LocalSearch, known: Knowledge, task: StagedSearch) -> None:
    aim, rng, stage = search.aim, search.rng, task.stage
    horizons = known.horizons.get(search.name, {})
    if stage == "larger" and aim.violation:
        aim.has_tried_larger = True
        search.floors = {(name, ()): 1 for name in moves.list_sizes(known.choices) if name in aim.violation.sizes}
        search.floors[max(horizons, key=horizons.__getitem__, default=moves.list_sizes(known.choices)[0]), ()] = 3
        if all(aim.violation.case.get(key, 0) >= least for key, least in search.floors.items()):
            aim.larger_violation = aim.violation
        else:
            follow_lead(search, aim.violation.case)
    elif aim.lead is not None:
        follow_lead(search, aim.lead)

    if stage == "irregular":
        return scan_irregular_cases(search)
    if stage == "corners":
        return sweep_corners(search, known.list_standing_bounds(search.runner.theorem), task.source, horizons)
    if stage == "ladders":
        return Ladders(search, known.least_work).climb()
    if stage == "early":
        return search_early_lemma(search)
    if stage == "loops":
        return probe_open_loops(search)
    while search.runner.spent < search.seconds:
        if aim.larger_violation if stage == "larger" else aim.is_refuted or aim.growth:
            return
        if stage == "medium":
            return scan_medium_cases(search)
        if stage == "long":
            LongRuns(search, rng.choices(list(horizons), list(horizons.values()))[0]).explore()
            continue
        # Most cases stay well below their limit, so the cost of a climb grows about as its root.
        (limit,) = rng.choices(list(LIMITS), [share / work**0.5 for work, share in LIMITS.items()])
        climb = climb_bound if aim.statement.over is None else climb_order
        climb(search, limit + 3 * known.least_work)
