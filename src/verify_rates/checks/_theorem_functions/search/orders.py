"""Measure the constant hidden in O(...), and judge a family of ever longer runs along which it grows.

No finite run refutes such a constant.  The family is a ray: the number of steps is multiplied by 4 again and again.
For example, if a bound says 1/T^2 where the error is 1/T, each stride multiplies the needed constant by 4.
"""

import math
from collections.abc import Mapping, Sequence
from dataclasses import replace
from itertools import filterfalse, pairwise

from verify_rates.checks._theorem_functions.execution.cases import FAR, POSITIVE, Case
from verify_rates.checks._theorem_functions.execution.evaluation import Evaluation
from verify_rates.checks._theorem_functions.execution.functions import Skip
from verify_rates.checks._theorem_functions.execution.values import to_data
from verify_rates.checks._theorem_functions.search import moves
from verify_rates.checks._theorem_functions.search.confirmation import draw_seeds
from verify_rates.checks._theorem_functions.search.findings import WHOLE, Growth
from verify_rates.checks._theorem_functions.search.local_search import DROPPED, TINY, LocalSearch, Scored
from verify_rates.checks._theorem_functions.search.runner import MOST_WORK, UNFINISHED, NeedsDoubles, Runner

STRIDE = math.log(4)
MIN_EXPONENT = 0.15  # slower growth may be a logarithm
EXPLOSIVE_EXPONENT = 3
MIN_CONSTANT = 100  # an absolute or sampled constant below it is no surprise
HUGE_CONSTANT = 1e6  # is reported even if its growth is not steady
ENOUGH_WORK = 20_000  # growth that lasts until a run is this long is not followed further
LARGEST_SIZE = 4100
SEEDS = range(16)  # of a sampled run that is repeated with other values


class Ray:
    """Runs that lie one stride apart."""

    def __init__(self, search: LocalSearch, runs: Sequence[Evaluation]) -> None:
        self.runs = runs
        self.is_absolute = search.aim.statement.has_absolute_constant
        self.sides = [run.worst(search.name) for run in runs]
        self.exponents = [math.log(b.ratio / a.ratio) / STRIDE for a, b in pairwise(self.sides)]

    @property
    def is_idle(self) -> bool:
        """Whether longer runs have not moved the left side, so that the method may only be slow to start."""
        is_longer = self.runs[-1].trial.longest > 2 * self.runs[0].trial.longest
        change = abs(self.sides[-1].left / self.sides[0].left - 1)
        return not self.is_absolute and is_longer and change < (1e-9 if self.runs[-1].is_exact else 0.5)

    @property
    def is_gathering_speed(self) -> bool:
        """Whether the left side falls ever faster, so that it may yet catch up with the bound."""
        earlier, later = (math.log(a.left / b.left) for a, b in pairwise(self.sides[-3:]))
        return not self.is_absolute and later > 1.1 * earlier > 1e-7

    @property
    def is_settling(self) -> bool:
        """Whether the exponent's changes hardly grow.  During a slow start, they grow like a power of T."""
        changes = [abs(b - a) for a, b in pairwise(self.exponents[-4:])]
        return all(later < max(1.2 * earlier, 1e-7) for earlier, later in pairwise(changes))

    @property
    def grows_steadily(self) -> bool:
        """Whether the constant grew over the last four strides, with an exponent that settles or explodes."""
        last, is_exact = self.exponents[-4:], self.runs[-1].is_exact
        if len(last) < 4 or min(last) < MIN_EXPONENT or self.is_idle:
            return False
        if self.sides[-1].ratio < MIN_CONSTANT and (self.is_absolute or not is_exact):
            return False
        if not is_exact:
            return sum(last[2:]) > 0.8 * sum(last[:2]) and not self.is_gathering_speed
        if last[-1] > max(EXPLOSIVE_EXPONENT, 2 * last[-2]):  # against a linear rate, a slow start explodes too
            return self.is_absolute or self.sides[-1].left > 10 * self.sides[-2].left
        return self.is_settling and abs(last[-2] - last[-1]) < 0.1 * last[-1] and not self.is_gathering_speed


def climb_order(search: LocalSearch, limit: int) -> None:
    """Climb the needed constant a little or not at all, and record it."""
    rng, statement, choices = search.rng, search.aim.statement, search.runner.choices
    seeds, noise, resting = draw_seeds(rng, 4), rng.random() < 0.35, search.draw_resting(0.4)
    reach = rng.choice((100, 1e4, FAR))
    held = moves.draw_dimensions(choices, rng)

    def score(case: Case) -> Scored:
        case = moves.moderate({key: v for key, v in case.items() if key[0] not in resting}, choices, statement, reach)
        run = search.attempt(moves.switch_noise(case | held, choices, noise), limit, seeds)
        if not run or (worst := run.worst(search.name)).left < TINY:
            return DROPPED
        return math.log(worst.ratio + 1e-99) - 0.1 * math.log(run.trial.work), run

    patience = rng.choice((0, 10, 40) if statement.has_absolute_constant else (0,) * 10 + (10,))
    tries = 1 + patience // 5
    starts = [moves.draw_case(choices, rng) for _ in range(tries)]
    record, earlier = search.aim.starts.get((WHOLE, 0), (-math.inf, {}))
    if record > math.log(MIN_CONSTANT) and rng.random() < 0.4:  # a suspicious case is worth a second climb
        starts, resting, held, reach, limit = [earlier], [], {}, FAR, max(limit, 2000)
    top, best = search.hill_climb(starts, score, enough=math.log(10 * HUGE_CONSTANT), patience=patience)
    if not best:
        return
    search.record(best)
    if top > record and search.aim.reach(WHOLE) > best.worst(search.name).ratio / 2:  # so it is no rounding error
        search.aim.starts[WHOLE, 0] = top, best.trial.case


def keep_if_steady(search: LocalSearch, ray: Ray) -> None:
    if not ray.grows_steadily:
        return
    cheap = next((run for run in reversed(ray.runs[-4:]) if run.trial.work < 5000), ray.runs[-4])
    may_be_luck = not ray.is_absolute and ray.exponents[-1] < EXPLOSIVE_EXPONENT
    if not (may_be_luck and is_lucky(search, cheap)):
        keep_growth(search, ray.runs, probe=cheap if ray.exponents[-1] < EXPLOSIVE_EXPONENT else ray.runs[-1])


def is_lucky(search: LocalSearch, run: Evaluation) -> bool:
    """Change the numbers slightly.  A best iterate that came near the minimiser by luck looks like an error floor."""
    names = [name for name, choice in run.trial.choices.items() if choice.range == POSITIVE]
    ones: Case = {(name, ()): 1.0 for name in names}
    case, constants = ones | run.trial.case, []
    for spread in (0, 0.02, 0.02, 0.02):
        steps = {name: search.rng.uniform(-spread, spread) for name in names}
        move = {key: steps[key[0]] for key in case if key[0] in steps}
        if nearby := search.attempt(moves.apply_move(case, move, run.trial.choices), MOST_WORK, seeds=(1, 2)):
            constants.append(nearby.worst(search.name).ratio)
    return not constants or max(constants) > 1.5 * min(constants)


def keep_growth(search: LocalSearch, runs: Sequence[Evaluation], probe: Evaluation, parameter: str = "") -> None:
    """Keep the family if ``probe`` repeats with 80 digits.  A floor from rounding looks like growth too."""
    runner, runs = search.runner, runs[-5:]
    try:
        plain = probe if probe.is_exact else runner.run(probe.trial.case, MOST_WORK, 0, seeds=(1,))
        precise = runner.repeat_precisely(plain, hasty=True)
        if not math.isclose(precise.worst(search.name).ratio, plain.worst(search.name).ratio, rel_tol=0.1):
            return
        shown = [runner.run(run.trial.case, 2 * MOST_WORK, 0, seeds=(1,), shows=True).trial.shown for run in runs]
    except Skip as skip:
        if isinstance(skip, NeedsDoubles) or str(skip) in UNFINISHED:
            search.suspect(runs[-1], f"its hidden constant grew to {runs[-1].worst(search.name).ratio:.3g}, but {skip}")
        return
    if held := _find_drifting(search, runs, shown):
        again = [new for run in runs[-3:] if (new := _repeat_with(search, run, held))]
        if len(again) < 3 or any(run.worst(search.name).ratio <= 0 for run in again):
            return
        exponents = zip(Ray(search, runs[-3:]).exponents, Ray(search, again).exponents, strict=True)
        if any(new < min(old / 2, MIN_EXPONENT) for old, new in exponents):
            return
        runs, shown = again, [run.trial.shown for run in again]
    values = [{name: to_data(value) for name, value in one.items()} for one in shown]
    search.aim.growth = Growth(values, [run.worst(search.name).ratio for run in runs], runs[-1].is_exact, parameter)


def _find_drifting(search: LocalSearch, runs: Sequence[Evaluation], shown: list[dict[str, object]]) -> dict[str, float]:
    """Return a fixed value for each number outside ``over`` that moved along a family, but need not have.

    A case gives H <= T as a share of T.  So H grows with T, although the hidden constant may depend on it.
    """
    held: dict[str, float] = {}
    for name in filterfalse(search.aim.statement.ranges_over, runs[-1].trial.choices):
        first = shown[0].get(name)
        if isinstance(first, (int, float)) and first != shown[-1].get(name):
            tries = (held | {name: value} for value in (2, 1, first))  # the terms of a large value may hide a growth
            held = next((one for one in tries if all(_repeat_with(search, runs[k], one) for k in (-3, -1))), held)
    return held


def _repeat_with(search: LocalSearch, run: Evaluation, held: Mapping[str, float]) -> Evaluation | None:
    """Evaluate a case again with some numbers fixed.  Return None if its limits or assumptions forbid them."""
    theorem = search.runner.theorem
    runner = Runner(replace(theorem, fixed={**theorem.fixed, **held}), search.runner.price)
    outcomes = len(run.paths) if run.is_exact else 0
    again = runner.attempt(run.trial.case, 2 * MOST_WORK * len(SEEDS), SEEDS, outcomes=outcomes, shows=True)
    search.runner.spent += runner.spent
    return again
