"""Find the faults that show only after many steps, such as a wrong linear factor or a missing floor.

In a short run, the bound's constant hides them.  But left/right already grows there.  So we rank small cases by that
growth, and double the number of steps of the best.  Where the growth ends, we climb the ratio and double again.
"""

import math
from itertools import pairwise
from random import Random

from verify_rates.checks._theorem_functions.execution.cases import COUNT, Case, Choices
from verify_rates.checks._theorem_functions.execution.evaluation import Evaluation
from verify_rates.checks._theorem_functions.execution.trial import ATOL, Sides, Statement
from verify_rates.checks._theorem_functions.search import moves, orders
from verify_rates.checks._theorem_functions.search.confirmation import draw_seeds
from verify_rates.checks._theorem_functions.search.findings import LARGE_CONSTANT, LEAST_RATIO
from verify_rates.checks._theorem_functions.search.local_search import CLEAR_RATIO, DROPPED, LocalSearch, Scored
from verify_rates.checks._theorem_functions.search.runner import MOST_WORK, Runner

MOST_STEPS = 8192
LATE_STEPS = 256
CHEAP_WORK = 3000
LINEAR_SHARE = 0.5  # of the attempts keep to quadratics, where a short run already has its final rate
GROWING = 50  # the tier of the scores of cases whose ratio grows


def weigh_horizons(runner: Runner, statement: Statement, rng: Random) -> dict[str, float]:
    """Return how much each size moves the two sides.  The number of steps mostly moves them most."""
    names = [name for name in moves.list_sizes(runner.choices) if runner.choices[name].range == COUNT]
    effects = dict.fromkeys(filter(statement.ranges_over, names), 0.3)
    for _ in range(5 if len(effects) > 1 else 0):
        case = moves.switch_noise(_draw_small_case(runner.choices, rng), runner.choices, on=False)
        for name in effects:
            runs = [runner.attempt(case | {(name, ()): size}, CHEAP_WORK, seeds=(1, 2)) for size in (3, 7)]
            short, long = (_last_sides(run, statement.name) for run in runs)
            if short and long:
                effects[name] += min(1, abs(math.log(short.left / long.left)))
                effects[name] += min(2, max(0, 2 * math.log(short.right / long.right)))
    return {name: effect**3 for name, effect in effects.items()}


def _draw_small_case(choices: Choices, rng: Random) -> Case:
    case: Case = {(name, ()): 1 for name in moves.list_vectors(choices) if rng.random() < 0.75}
    density = rng.choice((0.2, 0.6, 1))
    for key, value in moves.draw_case(choices, rng).items():
        if key[0] not in moves.DIMENSIONS and rng.random() < density:
            case[key] = min(value, rng.choice((0, 1, 1, 7))) if choices[key[0]].range == COUNT else value
    return case


def _list_transients(choices: Choices, rng: Random) -> list[str]:
    """Return all that can delay the final rate: bends, corners, and every source of error but one vector."""
    vectors = moves.list_vectors(choices)
    kept = rng.choice((vectors[0], rng.choice(vectors))) if vectors else ""
    parts = (".bends", ".corner", ".centre") if vectors and rng.random() < 0.6 else (".bends", ".corner")
    return [name for name in choices if name.endswith(parts) or (name in vectors and name != kept)]


def _last_sides(run: Evaluation | None, name: str) -> Sides | None:
    """Return the last instance, if both its sides have a logarithm."""
    found = run.sides(name) if run else []
    if found and found[-1].left > ATOL and found[-1].right > 0 and 1e-99 < found[-1].ratio < 1e99:
        return found[-1]
    return None


class LongRuns:
    """One attempt, in which the size ``horizon`` counts the steps."""

    def __init__(self, search: LocalSearch, horizon: str) -> None:
        self.search, self.horizon, self.statement = search, horizon, search.aim.statement
        self.seeds = draw_seeds(search.rng, 4)
        self.noise = search.rng.random() < 0.15
        self.resting = search.draw_resting(0.6 if self.noise else 0.2)
        if not self.noise and search.rng.random() < LINEAR_SHARE:
            self.resting = _list_transients(search.runner.choices, search.rng)
        self.steps = search.rng.choice((4, 8, 16))
        self.held = moves.draw_dimensions(search.runner.choices, search.rng)
        self.goal = 0.5 if self.statement.over is None else math.log(LARGE_CONSTANT)  # for log(left/right)

    @property
    def _is_over(self) -> bool:
        return self.search.aim.is_refuted or bool(self.search.aim.growth) or self.search.is_overdue

    def explore(self) -> None:
        search, rng = self.search, self.search.rng
        starts = [_draw_small_case(search.runner.choices, rng) for _ in range(8)]
        for case in starts[:2]:  # growth may begin late, so some cases are doubled unseen
            self._double(case, steps=16)
        if rng.random() < 0.25:
            starts = [moves.draw_medium_case(search.runner.choices, rng) for _ in starts]
        violations = [case for case in search.list_violations() if rng.random() < 0.5]
        for case in violations[-2:]:
            self._double(case, steps=32)
        starts += violations
        starts += [moves.exaggerate(case, search.runner.choices, rng) for case in violations]
        if self._is_over:
            return
        top, best = search.hill_climb(starts, self._score_growth, enough=GROWING - 2, patience=25)
        if not best or top <= 0:
            return
        ratio, self.steps = self._double(best.trial.case, self.steps)
        if self.statement.over is None and self.steps >= LATE_STEPS and ratio > LEAST_RATIO and not self._is_over:
            self._flatten(best.trial.case, ratio)
        before = 0.0
        while best and ratio > 1.3 * before and not self._is_over:
            before = ratio
            if best.trial.work < CHEAP_WORK / 2:  # beyond the peak, the climb favours growth that lasts
                self.steps *= rng.choice((1, 4))
            _, best = search.hill_climb([best.trial.case], self._score_ratio, enough=2 * self.goal, patience=25)
            if best:
                ratio, self.steps = self._double(best.trial.case, max(1, self.steps // 8))

    def _flatten(self, case: Case, ratio: float) -> None:
        """Halve all curvatures while the steps double.  The worst function of a sublinear rate flattens like 1/T."""
        search, steps = self.search, self.steps
        curvatures = [name for name in search.runner.choices if name.endswith((".tail", ".bend0", ".bend1"))]
        defaults: Case = {(name, ()): 1 for name in curvatures}
        while curvatures:
            case = {key: value / 2 if key[0] in curvatures else value for key, value in (defaults | case).items()}
            steps *= 2
            run = self._run(case, steps, MOST_WORK / 2)
            if not run or (worst := run.worst(search.name)).ratio < 1.2 * ratio:
                return
            if search.breaks(worst):
                search.accuse(run)
                return
            ratio = worst.ratio

    def _run(self, case: Case, steps: int, limit: float) -> Evaluation | None:
        """Extreme numbers are cut back, since rounding and slow starts both look like growth."""
        choices = self.search.runner.choices
        tame = {
            key: self._tame(key[0], value)
            for key, value in moves.switch_noise(case | self.held, choices, self.noise).items()
            if key[0] not in self.resting
        }
        return self.search.attempt(tame | {(self.horizon, ()): steps - 1}, limit, self.seeds)

    def _tame(self, name: str, value: float) -> float:
        values = self.search.runner.choices[name].range
        if self.statement.ranges_over(name):
            return moves.confine(value, values, 1e3)
        if values.high < 1:  # the constant may blow up at an excluded limit, as at alpha = 1 for steps t^-alpha
            value = min(value, max(values.round_values))
        return moves.confine(value, values, 16)

    def _score_growth(self, case: Case) -> Scored:
        """Score how soon the ratio would reach its goal, or else how near the two sides' rates are."""
        earlier, growth = None, math.inf
        for times in (1, 2, 4):
            run = self._run(case, times * self.steps, limit=600 + 100 * times * self.steps)
            sides = _last_sides(run, self.search.name)
            if not (run and sides):
                return DROPPED
            if earlier:
                left, right = math.log(sides.left / earlier.left), math.log(sides.right / earlier.right)
                lasting = min(left, 2 * max(right, 0) + 0.01 * left)  # a left side that rises mostly levels off
                growth = min(2 * growth, lasting - right)
                if growth < 1e-7:
                    return times - 5 - math.log1p((abs(left) + 1e-6) / (abs(right) + 1e-9)), run
            earlier, work, gap = sides, run.trial.work, max(1, self.goal - math.log(sides.ratio))
        return GROWING + math.log(growth / gap) - 0.2 * math.log(work), run

    def _score_ratio(self, case: Case) -> Scored:
        run = self._run(case, self.steps, limit=2 * CHEAP_WORK)
        sides = _last_sides(run, self.search.name)
        return (math.log(sides.ratio), run) if sides else DROPPED

    def _double(self, case: Case, steps: int) -> tuple[float, int]:
        """Double the steps while the ratio grows fast enough.  Return the best ratio of a cheap run, and its steps."""
        search, peak = self.search, (0.0, steps)
        runs: list[Evaluation] = []
        ratios: list[float] = []
        while steps <= MOST_STEPS and not (search.aim.is_refuted or search.aim.growth):
            run = self._run(case, steps, MOST_WORK / 2 if runs else 4 * CHEAP_WORK)
            if run and self.statement.over is None and search.breaks(run.worst(search.name)):
                search.accuse(run)
                break
            if not (run and (sides := _last_sides(run, search.name))):
                self._try_crossing(case, steps // 2, ratios)
                break
            runs.append(run)
            ratios.append(sides.ratio)
            if run.trial.work < CHEAP_WORK:
                peak = max(peak, (sides.ratio, steps))
            gains = [math.log(b / a) for a, b in pairwise(ratios)]
            if self.statement.over is not None and len(runs) > 3:
                self._judge_order(runs, gains, is_last=2 * steps > MOST_STEPS)
            if len(runs) > (3 if run.trial.work < CHEAP_WORK / 2 else 2) and not self._is_promising(run, gains):
                break
            steps *= 2
        if runs and self.statement.has_absolute_constant and ratios[-1] > LARGE_CONSTANT and not search.aim.growth:
            search.record(runs[-1])
        return peak

    def _try_crossing(self, case: Case, steps: int, ratios: list[float]) -> None:
        """Twice the steps may sink both sides into rounding.  So go only as far as a steady rate needs to cross."""
        if self.statement.over is None and len(ratios) > 1 and ratios[-2] < ratios[-1] < CLEAR_RATIO:
            more = math.log(CLEAR_RATIO / ratios[-1]) / (2 * math.log(ratios[-1] / ratios[-2]))
            run = self._run(case, math.ceil(steps * (1 + more)), MOST_WORK / 2) if more < 1 else None
            if run and self.search.breaks(run.worst(self.search.name)):
                self.search.accuse(run)

    def _is_promising(self, run: Evaluation, gains: list[float]) -> bool:
        """Extrapolate the gains of log(left/right) to the longest run that we can afford."""
        doublings = int(math.log2(MOST_WORK / 2 / run.trial.work))
        if gains[-1] <= 0 or doublings < 1:
            return False
        if run.trial.work < CHEAP_WORK / 2:
            return True
        trend = min(2, gains[-1] / max(gains[-2], 1e-9))
        coming = [gains[-1] * trend**k for k in range(1, doublings + 1)]
        reach = math.log(run.sides(self.search.name)[-1].ratio) + sum(coming)
        if self.statement.over is None:
            return reach > 0
        return reach > math.log(orders.MIN_CONSTANT) if self.statement.has_absolute_constant else coming[-1] > 0.1

    def _judge_order(self, runs: list[Evaluation], gains: list[float], is_last: bool) -> None:
        last = [run.sides(self.search.name)[-1] for run in runs[-3:]]
        earlier_fall, fall = (math.log(a.left / b.left) for a, b in pairwise(last))
        # A constant that may depend on the start can absorb it.  So wait for a floor, or for a steady rate.
        has_started = self.statement.has_absolute_constant or abs(fall) < 1e-6 or 3 < fall < 2.2 * earlier_fall
        is_exponential = gains[-1] > 3 and gains[-1] > 1.6 * gains[-2] > 1.6**2 * gains[-3] > 0
        if has_started and is_exponential and last[-1].ratio > LARGE_CONSTANT:
            orders.keep_growth(self.search, runs, probe=runs[-1])
        elif is_last or runs[-1].trial.work > orders.ENOUGH_WORK:
            orders.keep_if_steady(self.search, orders.Ray(self.search, runs[(len(runs) - 1) % 2 :: 2]))
