"""Test the powers in a bound, term by term.

A *ladder* starts from a small hard case, and multiplies one parameter by 4 again and again.  The other choices follow
as power laws, and are then tuned again.  If the needed constant stays level, the runs match that term's power.
If it rises, the last step is repeated with fresh samples as far as the work allows.
"""

import math
from dataclasses import dataclass
from itertools import count, pairwise

from verify_rates.checks._theorem_functions.execution.cases import FAR, NONNEGATIVE, POSITIVE, Case
from verify_rates.checks._theorem_functions.execution.evaluation import Evaluation
from verify_rates.checks._theorem_functions.execution.trial import TOO_LONG
from verify_rates.checks._theorem_functions.search import moves, orders
from verify_rates.checks._theorem_functions.search.hard_cases import EXPLODED, LANES, SOURCES, Step, Term, take_step
from verify_rates.checks._theorem_functions.search.local_search import CLEAR_RATIO, LocalSearch

RULING = 0.8  # the share of the bound at which a term rules it
LEVEL, RISING = 0.1, 0.2  # exponents of the constant; between them lie logarithms and the samples' error
SURPRISING = 4  # a smaller constant may come from the choices that it may depend on
BASE_WORK, CHEAP_WORK, RUNG_WORK, RAY_WORK = 800, 1500, 30_000, 120_000
BASE_SHARE = 0.35  # of the seconds go to the cases from which ladders start


@dataclass
class Ladder:
    term: Term
    name: str
    step: Step
    rungs: list[Evaluation]
    weight: float
    last_ray: Step | None = None
    needs_tuning: bool = False  # of the last rung
    seconds: float = 0.0
    is_over: bool = False

    @property
    def slopes(self) -> list[float]:
        return [math.log(b / a, 4) for a, b in pairwise(map(self.term.constant, self.rungs))]

    @property
    def is_rising(self) -> bool:
        return len(self.rungs) > 1 and self.slopes[-1] > RISING

    @property
    def price(self) -> float:
        """The seconds after its next turn, relative to what it deserves."""
        coming = (2e-4 if self.needs_tuning else 1e-4) * self.rungs[-1].trial.work
        return (self.seconds + coming) / self.weight / (4 if self.is_rising else 1)

    @property
    def matches_power(self) -> bool:
        """Whether the term ruled and moved on the last three rungs, while the constant stayed level."""
        rungs = self.rungs[-3:]
        if len(rungs) < 3 or min(map(self.term.share, rungs)) < RULING:
            return False
        first, _, last = (run.worst(self.term.search.name) for run in rungs)
        return abs(math.log(last.ratio / first.ratio, 16)) < LEVEL < abs(math.log(last.right / first.right, 16)) / 2


class Ladders:
    """All ladders of one statement."""

    def __init__(self, search: LocalSearch, least_work: int) -> None:
        self.search, self.runner, self.statement = search, search.runner, search.aim.statement
        self.base_work = BASE_WORK + 15 * least_work
        self.scores: dict[tuple[int, str, str], float] = {}  # of the best base, by term, source and far parameter
        self.constants: dict[tuple[int, str], float] = {}  # the largest of a base, by term and source
        self.ladders: list[Ladder] = []

    def climb(self) -> None:
        aim, turns, seconds_on_bases = self.search.aim, count(), 0.0
        while (before := self.runner.spent) < self.search.seconds and not aim.is_flagged:
            ladder = min((one for one in self.ladders if not one.is_over), key=lambda one: one.price, default=None)
            if ladder is None or seconds_on_bases <= BASE_SHARE * (before + self.search.seconds / 8):
                turn, index = divmod(next(turns), aim.terms)
                self._start(Term(self.search, index), SOURCES[turn % len(SOURCES)], is_far=turn > 3)
                seconds_on_bases += self.runner.spent - before
            else:
                (self._tune if ladder.needs_tuning else self._extend)(ladder)
                ladder.seconds += self.runner.spent - before
        rising = {(one.term.index, one.name) for one in self.ladders if one.is_rising and len(one.rungs) > 2}
        aim.matched_powers |= {(one.term.index, one.name) for one in self.ladders if one.matches_power} - rising

    def _list_directions(self) -> list[tuple[str, float]]:
        """Sizes and numbers rise, and shares fall.  A share that stays below 1, such as a momentum, also rises."""
        directions: list[tuple[str, float]] = []
        for name in filter(self.statement.ranges_over, moves.list_parameters(self.runner.choices)):
            choice = self.runner.choices[name]
            if name not in moves.DIMENSIONS or name in (self.statement.over or ()):
                directions.append((name, -2 if choice.range.high <= 1 else 2))
            if choice.range.high < 1 and () in choice.values:
                directions.append((name, 2))
        return directions

    def _classify(self, run: Evaluation) -> tuple[int, str]:
        """Return the largest term, and the source of the error."""
        terms, vectors = run.worst(self.search.name).terms, moves.list_vectors(run.trial.choices)
        has_start = any(value for key, value in run.trial.case.items() if key[0] in vectors)
        return terms.index(max(terms)), "noise" if not run.is_exact else "start" if has_start else "unequal"

    def _start(self, term: Term, source: str, is_far: bool) -> None:
        """Put ladders on a new base.  Some errors show only if a parameter is far from 1; it then gets the only one."""
        directions = self._list_directions()
        # A constant such as L mostly only sets the scale.
        chances = {name: 0.1 if self.runner.choices[name].range == POSITIVE else 1 for name, _ in directions}
        far: Step = {}
        if is_far and directions:
            far = dict(self.search.rng.choices(directions, [chances[name] for name, _ in directions]))
        if not (base := term.find_base(source, far, self.base_work * (3 if is_far else 1))) or self._accuse(base):
            return
        kind = self._classify(base)
        self.constants[kind] = max(self.constants.get(kind, 0), term.constant(base))

        niche = term.index, kind[1], "".join(far)
        record = max(self.scores.get(niche, -math.inf), self.scores.get((*niche[:2], ""), -math.inf) - 1)
        is_idle = all(ladder.is_over and ladder.rungs[0].trial.case != base.trial.case for ladder in self.ladders)
        if term.share(base) > RULING / 2 and (term.weigh(base) > record + math.log(2) or is_idle):
            self.scores[niche] = max(term.weigh(base), record)
            weight = (4 if term.share(base) > RULING else 1) * (1 if kind[1] == "start" else 3)
            for name, way in far.items() if far and record > -math.inf else directions:
                self.ladders.append(Ladder(term, name, {name: way}, [base], weight * chances[name]))

    def _extend(self, ladder: Ladder) -> None:
        """Add a rung.  Its tuning is a turn of its own, since it costs some twenty runs."""
        last, term, slopes = ladder.rungs[-1], ladder.term, ladder.slopes
        is_scale = self.runner.choices[ladder.name].range in (POSITIVE, NONNEGATIVE) and len(ladder.step) == 1
        is_lost = len(slopes) > 1 and (max(slopes[-2:]) < -2 * RISING or term.share(last) < 0.1)
        is_costly = last.trial.work**2 > RUNG_WORK * ladder.rungs[-2:][0].trial.work
        if is_lost or is_costly or len(slopes) > (2 if is_scale else 6) or not (run := self._guess_rung(ladder)):
            ladder.is_over = True
            return
        ladder.rungs.append(run)
        is_inert = abs(ladder.slopes[-1]) < 1e-3
        is_level = slopes and abs(ladder.slopes[-1]) < LEVEL and term.share(run) > 0.9 * term.share(last)
        ladder.needs_tuning = run.trial.work < CHEAP_WORK * (0.1 if is_inert else 1 if is_level else 5)
        if not self._accuse(run) and ladder.is_rising:
            self._follow_ray(ladder)

    def _guess_rung(self, ladder: Ladder) -> Evaluation | None:
        last, name, choices = ladder.rungs[-1].trial, ladder.name, self.runner.choices
        sizes = [size for size in last.sizes if size != name and self.statement.ranges_over(size)]
        # A condition or a cap may tie the parameter to a size.
        for step in (ladder.step, *(ladder.step | {size: ladder.step.get(size, 0) + 2} for size in sizes)):
            case = take_step(last.case, step, choices)
            case[name, ()] = case[name, ()] or choices[name].range.round_values[1]
            run = ladder.term.run(case, RUNG_WORK)
            if run and run.trial.sizes.get(name, 0) != last.sizes.get(name):
                ladder.step = step
                return run
            if self.runner.last_drop == TOO_LONG:
                break
        return None

    def _tune(self, ladder: Ladder) -> None:
        rung, guess = ladder.rungs[-1], dict(ladder.step)
        limit = 4.5 * rung.trial.work + 300
        if ladder.name not in rung.trial.sizes and len(ladder.rungs) % 2:
            rung = ladder.term.vary_forms(rung, limit)
        ladder.rungs[-1] = rung = ladder.term.tune(rung, ladder.step, ladder.name, limit)
        ladder.needs_tuning = False
        may_be_last = rung.trial.work > CHEAP_WORK or ladder.slopes[-1] > orders.EXPLOSIVE_EXPONENT
        if not self._accuse(rung) and ladder.is_rising and ladder.step != guess and may_be_last:
            self._follow_ray(ladder)

    def _accuse(self, run: Evaluation) -> bool:
        """An explicit bound needs no steady growth: one case that breaks it is enough."""
        sides = run.worst(self.search.name)
        is_clear = self.search.breaks(sides) and (run.is_exact or sides.ratio > CLEAR_RATIO)
        return self.statement.over is None and is_clear and self.search.accuse(run)

    def _follow_ray(self, ladder: Ladder) -> None:
        """Repeat the last step in halves, and keep the family if its constant grows steadily."""
        top, term = ladder.rungs[-1].trial, ladder.term
        step = {name: way for name, way in ladder.step.items() if way}
        if ladder.last_ray == step or any(step.get(name, 0) < 0 < top.case.get((name, ()), 0) for name in top.sizes):
            return  # a size cannot fall for ever
        fraction = 1 / max([2, *(step.get(name, 0) for name in top.sizes)])
        moving = [key for key, value in top.case.items() if key[0] in step and value]
        runs: list[Evaluation] = []
        slopes: list[float] = []
        for stride in range(-3 if top.work > CHEAP_WORK else -1, 18):
            case = take_step(top.case, step, self.runner.choices, stride * fraction)
            if stride > 0 and not all(4 / FAR < abs(case[key]) < FAR for key in moving):
                break
            paths = min(32, max(2, 5000 // (runs or ladder.rungs)[-1].trial.longest))
            if not (run := term.run(case, 1.5 * RAY_WORK, 3 * LANES, paths)):
                if stride < 0 and not runs:
                    continue
                if self.runner.last_drop == TOO_LONG or (runs and term.constant(runs[-1]) > EXPLODED):
                    break
                return  # the theorem's conditions end this family
            runs.append(run)
            slopes = [math.log2(b / a) for a, b in pairwise(map(term.constant, runs))]
            if self._accuse(run) or (stride > 0 and _is_fading(run, slopes)):
                return
            next_work = run.trial.work * run.trial.longest / runs[-2:][0].trial.longest
            if next_work > RAY_WORK or run.trial.largest_integer > orders.LARGEST_SIZE:
                break
        ladder.last_ray = step
        runs, slopes = runs[-5:], slopes[-4:]
        if self.statement.over and len(runs) > 2 and self._is_steady(term, runs, slopes):
            probe = next((run for run in reversed(runs) if run.trial.work < 5000), runs[0])
            orders.keep_growth(self.search, runs, probe, ladder.name)

    def _is_steady(self, term: Term, runs: list[Evaluation], slopes: list[float]) -> bool:
        """Whether the constant grows, and nothing hints that this will end."""
        last, is_absolute = runs[-1], self.statement.has_absolute_constant
        old, previous, new = (run.worst(self.search.name) for run in runs[-3:])
        leads = _measure_leads(runs[-3])
        if any(lead < leads.get(key, 0) - RISING for key, lead in _measure_leads(last).items()):
            return False  # a min or max is going to switch, as in the step size min(1/L, 1/sqrt(T))
        if new.ratio > EXPLODED and slopes[-1] > max(4, 1.3 * slopes[-2]):
            return is_absolute or new.left > 10 * previous.left
        if not _is_lasting(last, slopes) or new.ratio < 2 * self.constants.get(self._classify(last), 0):
            return False
        if any(b > 0 and b * 4**RISING > a * new.left / old.left for a, b in zip(old.terms, new.terms, strict=False)):
            return False  # a small term keeps up with the left side
        is_exact = last.is_exact and not last.trial.existing
        is_power_law = is_exact and max(slopes) - min(slopes) < LEVEL / 2
        if last.is_exact and not is_power_law and slopes[-1] < 1.5 * RISING:
            return False
        if is_absolute:
            return is_exact or new.ratio > 2
        if (new.ratio < SURPRISING and not is_power_law) or slopes[-1] > 1.5 * slopes[0]:
            return False

        # A method that is slow to start still has about the error of its shortest run.
        least: Case = {(name, ()): 0 for name in last.trial.sizes if self.statement.ranges_over(name)}
        shortest = term.run(last.trial.case | least, RUNG_WORK)
        change = abs(math.log(shortest.worst(self.search.name).left / new.left)) if shortest else math.inf
        if change < (0.1 if last.is_exact else 0.7):
            return False
        return not (last.is_exact and orders.is_lucky(self.search, runs[1]))


def _is_fading(run: Evaluation, slopes: list[float]) -> bool:
    if len(slopes) < 2:
        return False
    is_bending = slopes[-1] < 1 and _is_bending(slopes[-3 if run.is_exact else -4 :], tolerance=0.03)
    return sum(slopes[-2:]) < 2 * RISING or (is_bending and run.trial.work > CHEAP_WORK)


def _is_lasting(run: Evaluation, slopes: list[float]) -> bool:
    """Whether four exponents in a row are clearly positive, and do not head for 0."""
    if len(slopes) < 4 or min(slopes) < RISING or _is_bending(slopes[1:] if run.is_exact else slopes, tolerance=1e-7):
        return False
    if not (run.is_exact or run.trial.has_used_lanes) and sum(slopes) < 1.8:
        return False  # a few samples may err by so much
    earlier, later = (a - b for a, b in pairwise(slopes[-3:]))
    if run.is_exact and later > 0.005 and later**2 > (earlier - later) * (slopes[-1] - RISING) / 2:
        return False  # the falls of the exponent, continued as a geometric series, may use it up
    return sum(slopes[2:]) >= 0.85 * sum(slopes[:2])


def _is_bending(slopes: list[float], tolerance: float) -> bool:
    """Whether the exponent falls ever faster, as it does long before a constant levels off."""
    falls = [a - b for a, b in pairwise(slopes)]
    return len(falls) > 1 and falls[-1] > tolerance and all(b > max(0, 1.1 * a) for a, b in pairwise(falls))


def _measure_leads(run: Evaluation) -> dict[tuple[object, int], float]:
    """Return how far each argument of a min or max is from winning, as a logarithm."""
    leads: dict[tuple[object, int], float] = {}
    for call, values in run.trial.extremes.items():
        logs = [math.log(value) for value in values if isinstance(value, (int, float)) and value > 0]
        if len(logs) == len(values):
            leads |= {(call, place): abs(log - logs[0]) for place, log in enumerate(logs)}
    return leads
