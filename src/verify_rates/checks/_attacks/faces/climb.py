"""A random local search for the parameters at which a run comes closest to a bound.

It works on one family of problems (``Face``).  It maximises the ratio measured/bound or, if the bound has unknown
constants, the least constant that covers the run.  Parameters move by factors, which are given in decades: as powers of
ten.  Work is counted and not timed, so the search is the same on every machine.

``Climb.search`` draws random points and goes uphill from the best ones.  ``enlarged`` doubles a short run while its
ratio grows.  ``simplest`` shrinks a counterexample to few workers, few steps and round numbers.  ``ray`` looks for a
direction in which the ratio grows like a power.

The aim is a counterexample to the bound.  The problems are quadratics with only some sources of error, such as noise
alone, and a point gives a value to each parameter.  ``face.case`` builds the problem at a point, and returns None if
the claim's conditions fail there.  A plain value is a simple one, such as n = 1.  At a kink the curvature jumps, which
lets noise make the workers drift.
"""

import itertools
import math
import random
from collections.abc import Callable, Iterable, Iterator
from dataclasses import dataclass, replace
from functools import cache

from verify_rates.checks._attacks.faces.axes import Scale
from verify_rates.checks._attacks.faces.face import LONGEST_RUN, SEARCHED_STEPS, Face, Shape
from verify_rates.checks._attacks.points.domain import last
from verify_rates.checks._base.arithmetic import names_in
from verify_rates.checks._base.records import Numbers

CLEAR = 2.0  # a measured/bound that a small sample confirms
ENOUGH = 30.0  # a climb ends at this measured/bound
IDLE_WORK = 0.05  # the cost of any move, so that a search among cached points ends too
SLOW_WORK = 2  # a family whose runs go step by step gets so many times the work
FAR_DECADES, BISECTIONS = 12.0, 10  # how far a parameter may move to meet the conditions, and how finely it moves back
RAY_DECADES = 3  # along which a ratio has to grow steadily
RAY_GROWTH = 1.4  # the least factor by which it grows in each of them
LEAST_GROWTH = 1.2  # a run is doubled only while that raises its ratio by this factor
WORKER_STEPS = 1.5e7  # the largest n*N of a run that a sample can repeat often enough
POLISH_DECADES = 0.4
TUNING_WORK = 120.0
CHEAPENINGS, CHEAP = 3, 2e4  # rounds that lower the cost of a sample, and a cost that needs none
STEPS = ("N", "T", "R")  # the names that a claim may give to the length of a run
STEP_SIZES = ("gamma", "c")  # c as in gamma = c/(4*L*H)

Powers = dict[str, int]
Direction = tuple[tuple[str, int], ...]  # parameters, each with its power of 2


@dataclass(frozen=True)
class Ray:
    """The curve p(s) = start[p] * s**powers[p], along which the ratio grows like ``s**exponent``."""

    start: Numbers
    powers: Powers
    exponent: float


class Climb:
    """A random hill climb on one problem family.  Its result depends only on the family, the seed and the work.

    Attributes
    ----------
    free : the parameters that the search moves.
    limited : those that may be moved to meet a condition.
    step_size, steps : the names of the step size and of the run's length; empty if they are not free.
    """

    def __init__(self, face: Face, seed: str) -> None:
        self.face = face
        self.rng = random.Random(seed)
        in_conditions = {name for text in face.claim.when for name in names_in(text)}
        limited = {*STEP_SIZES, *STEPS, *in_conditions} - {"L"}
        self.limited = [name for name in face.axes if name in limited]
        self.free = [name for name in face.axes if name not in face.ties or name in names_in(face.ties[name])]
        self.step_size = next((name for name in STEP_SIZES if name in self.free), "")
        self.steps = next((name for name in STEPS if name in self.free), "")

    def _loop_for(self, work: float) -> Iterator[None]:
        """Yield until so much more work has been counted."""
        until = self.face.work + work
        while self.face.work < until:
            self.face.work += IDLE_WORK
            yield

    def admitted(self, point: Numbers, reach: float = 1.0) -> Numbers:
        """Return the point if it meets the conditions.  Otherwise move one parameter until it just does.

        The parameters are tried in random order.  If none helps, the point comes back unchanged.
        """
        face = self.face
        if face.case(point):
            return point
        moves = [(name, sign) for name in self.limited for sign in (-1, 1)]
        for name, sign in self.rng.sample(moves, len(moves)):
            outside, inside = 0.0, FAR_DECADES * sign
            if not face.case(face.moved(point, {name: inside}, reach)):
                continue
            for _ in range(BISECTIONS):
                middle = (outside + inside) / 2
                if face.case(face.moved(point, {name: middle}, reach)):
                    inside = middle
                else:
                    outside = middle
            return face.moved(point, {name: inside}, reach)
        return point

    def scattered(self) -> Numbers:
        """Draw a random point, with plain values for many parameters and extreme ones for the others."""
        face, rng = self.face, self.rng
        point = face.plain | {name: rng.choice(options) for name, options in face.choices.items()}
        # The cube keeps most moves short, and lets a few reach four decades.
        decades = {name: rng.uniform(-2, 2) ** 3 / 2 for name in self.free if rng.random() < 0.6}
        for name, axis in face.axes.items():
            if name in ("H", *STEPS):
                decades[name] = rng.uniform(0, min(math.log10(axis.high), 2.5 if name == "H" else 7))
        return self.admitted(face.moved(point, decades))

    def _draw_move(self) -> Numbers:
        """Draw a move, in decades: up to three parameters change by the same factor or by its square."""
        rng = self.rng
        size = 10 ** rng.uniform(-1.2, 0.5)
        names = rng.sample(self.free, min(rng.choice((1, 1, 2, 2, 3)), len(self.free)))
        move = {name: size * rng.choice((-2, -1, -1, 1, 1, 2)) for name in names}
        # A run needs about H/(gamma*mu) steps, so half of the moves let N follow that.
        if "N" in self.free and "N" not in move and rng.random() < 0.5:
            move["N"] = move.get("H", 0) - move.get("c", 0) - move.get("gamma", 0) - move.get("mu", 0)
        return move

    def climb(
        self,
        point: Numbers,
        score: Callable[[Numbers], float],
        work: float,
        reach: float = 1.0,
        enough: float = math.inf,
    ) -> Numbers:
        """Maximise the score by random moves, until the work is spent or the score is ``enough``."""
        face, rng = self.face, self.rng
        best = score(point)
        move: Numbers = {}
        for _ in self._loop_for(work):
            if best >= enough:
                break
            move = move or self._draw_move()
            redrawn = {name: rng.choice(options) for name, options in face.choices.items() if rng.random() < 0.1}
            trial = self.admitted(face.moved(point, move, reach) | redrawn, reach)
            reached = score(trial)
            has_paid = reached > best + 1e-2 * abs(best)
            if not has_paid:  # a move that gains 1 % is repeated
                move = {}
            if reached >= best:
                point, best = trial, reached
        return point

    def _fix_units(self, point: Numbers) -> None:
        """Stop moving L, and the size of a single source of error, if the ratio does not depend on them.

        That is usual, since most claims hold in any units of x and f.
        """
        face = self.face
        if len(face.sources) > 1:
            return
        for name in ("L", *face.sources):
            if name not in self.free or len(self.free) == 1:
                continue
            other = face.moved(point, {name: -2 if point[name] > face.axes[name].plain else 2})
            if other != point and math.isclose(face.ratio(other), face.ratio(point), rel_tol=1e-6):
                self.free.remove(name)

    def search(self, work: float, known: Iterable[Numbers] = (), enough: float = ENOUGH) -> list[Numbers]:
        """Return some local maxima of the ratio, the best first.  A ratio of ``enough`` ends the search."""
        face, points = self.face, list(known)
        work *= SLOW_WORK if face.stepwise else 1
        for _ in self._loop_for(work / 4):
            points.append(self.scattered())
            if face.ratio(points[-1]) >= enough:
                return points[-1:]
        for _ in self._loop_for(work / 2):  # the claim may say something in a small part of the family only
            if any(map(face.ratio, points)):
                break
            points = [self.scattered()]
        points.sort(key=face.ratio)
        if not face.ratio(points[-1]):
            return points[-1:]

        self._fix_units(points[-1])
        # Each term of the bound can fail in a region of its own, so the climbs start where different terms are largest.
        best_by_term = {face.estimate(point).term: point for point in points if face.ratio(point)}
        starts = sorted(best_by_term.values(), key=face.ratio)[-3:] if len(best_by_term) > 1 else points[-2:]
        maxima = [self.climb(point, face.ratio, work / 2 / len(starts), enough=enough) for point in starts]
        best, *others = sorted(maxima, key=face.ratio, reverse=True)
        return [self.climb(best, face.ratio, work / 4, enough=enough), *others]

    # --- longer runs ---

    def enlarged(self, point: Numbers) -> Numbers:
        """Double the length of a run while its ratio grows fast enough to pass the bound.

        Runs that go step by step are searched while they are small.  But a wrong power of H hides behind a large
        constant until rounds are long.
        """
        face = self.face
        if not (face.stepwise and face.ratio(point)):
            return point
        face.allow_large_runs()
        point = max(point, self._with_most_workers(point), key=face.ratio)
        steps = face.inside(point).values["N"]
        may_double = self.steps and self.steps not in face.claim.domain and steps > SEARCHED_STEPS / 4
        # Below steps/LONGEST_RUN, even a ratio that grows like N would not reach 1.
        if not (may_double and steps / LONGEST_RUN < face.ratio(point) < CLEAR):
            return point

        point = self._polish(point)
        growths = self._measure_growths(point)
        while face.ratio(point) < CLEAR:
            direction = max(growths, key=growths.__getitem__)
            doublings_left = math.floor(math.log2(LONGEST_RUN / face.inside(point).values["N"]))
            predicted = face.ratio(point) * growths[direction] ** doublings_left
            if growths[direction] < LEAST_GROWTH or not doublings_left or predicted < 1:
                break
            longer = self._double_steps(point, direction)
            growths[direction] = face.ratio(longer) / face.ratio(point)
            point = longer if growths[direction] >= LEAST_GROWTH else point
        return point

    def _polish(self, point: Numbers) -> Numbers:
        """Move one parameter at a time while the ratio gains 5 %.  Each gain here shortens the final run."""
        face = self.face

        def ratio_with_few_workers(trial: Numbers) -> float:
            return face.ratio(trial | {"n": min(trial["n"], SEARCHED_STEPS)} if face.shape is Shape.KINK else trial)

        for name in [name for name in self.free if name not in ("n", "L", *face.sources)]:
            for decades in (POLISH_DECADES, -POLISH_DECADES):
                trial = self.admitted(face.moved(point, {name: decades}))
                while ratio_with_few_workers(trial) > 1.05 * ratio_with_few_workers(point):
                    point = trial
                    trial = self.admitted(face.moved(point, {name: decades}))
        return self._with_most_workers(point)

    def _with_most_workers(self, point: Numbers) -> Numbers:
        """At a kink, set n as high as a sample can afford, since the estimate there is that of very many workers."""
        case = self.face.case(point)
        if not (case and case.problem.kinked and "n" in self.free):
            return point
        return self.face.moved(point | {"n": WORKER_STEPS // case.values["N"]}, {"n": 0})  # clips n to its range

    def _double_steps(self, point: Numbers, direction: Direction) -> Numbers:
        """Return the point with twice the steps, and with the parameters of the direction doubled or halved."""
        powers = {self.steps: 1, **dict(direction)}
        counts = {name: 2 * point[name] for name in powers if name in (self.steps, "H")}  # they may leave their axes
        decades = {name: power * math.log10(2) for name, power in powers.items() if name not in counts}
        return self.admitted(self._with_most_workers(self.face.moved(point, decades) | counts))

    def _measure_growths(self, point: Numbers) -> dict[Direction, float]:
        """Return the factor by which one doubling raises the ratio, for each of some directions.

        These are longer rounds and shorter steps in all combinations, and then variations of the best one.
        """
        growths: dict[Direction, float] = {}

        def measure(direction: Direction) -> None:
            growths[direction] = self.face.ratio(self._double_steps(point, direction)) / self.face.ratio(point)

        movable = set(self.free) - self.face.claim.domain.keys()
        usual = [move for move in (("H", 1), (self.step_size, -1)) if move[0] in movable]
        for count in reversed(range(len(usual) + 1)):
            for direction in itertools.combinations(usual, count):
                measure(direction)
        for name, power in (("n", 2), ("mu", -1), ("rho", 1), ("beta", 1), ("delta", -1)):
            if name in movable:
                measure((*max(growths, key=growths.__getitem__), (name, power)))
        return growths

    # --- a small witness ---

    def lowered(self, point: Numbers, names: Iterable[str], least: float) -> Numbers:
        """Divide these counts by the largest common factor that keeps the ratio at ``least`` or above."""
        face = self.face
        counts = [name for name in names if name in self.free]
        if not counts:
            return point

        @cache  # admitted() is random, so a second call might give a point that loses the violation
        def divided(twentieths: int) -> Numbers:  # of a decade
            return self.admitted(face.moved(point, dict.fromkeys(counts, -twentieths / 20)))

        most = math.ceil(20 * math.log10(point[counts[0]])) + 1
        twentieths = last(lambda twentieths: face.ratio(divided(twentieths)) >= least, 0, most, whole=True, digits=1)
        return divided(twentieths) if twentieths else point

    def _sample_cost(self, point: Numbers) -> float:
        """Return the cost of one trial in the full check.  Without noise, one worker stands for all of its kind."""
        problem, values = self.face.inside(point)
        return values["N"] * (problem.n if problem.is_random else 1)

    def cheapest(self, point: Numbers, least: float) -> Numbers:
        """Make the full check cheap, and keep the ratio at ``least``.

        In turn the counts n, N and H fall, and the other parameters win back the ratio.
        """
        face = self.face

        def ratio_at_no_more_cost(trial: Numbers) -> float:
            return (
                face.ratio(trial) if face.case(trial) and self._sample_cost(trial) <= self._sample_cost(point) else 0.0
            )

        for rounds_left in reversed(range(CHEAPENINGS)):
            for names in (["n"], [self.steps], ["H", self.steps], ["n"]):
                reserve = 1 if names == ["n"] else 1 + rounds_left / 2
                point = self.lowered(point, names, least * reserve)
            if not rounds_left or self._sample_cost(point) < CHEAP:
                break
            point = self.climb(point, ratio_at_no_more_cost, TUNING_WORK)
        return point

    def simplest(self, point: Numbers, least: float, work: float) -> Numbers:
        """Shrink a counterexample to few workers, few steps and round numbers, and keep its ratio at ``least``."""
        face = self.face

        def simplicity(trial: Numbers) -> float:
            """Score a small n*N most, and plain values and some margin above ``least`` a little."""
            if face.ratio(trial) < least:
                return -math.inf
            problem, values = face.inside(trial)
            oddness = sum(axis.oddness(trial[name]) for name, axis in face.axes.items() if name != "n")
            margin = math.log(min(face.ratio(trial), 2 * least))
            return 0.3 * (margin - oddness) - math.log(problem.n * values["N"])

        for name, axis in face.axes.items():  # a parameter that does not matter needs no climb
            point = max(point, point | {name: axis.plain}, key=simplicity)
        point = self.climb(point, simplicity, work)
        if face.needs_sample(point):
            point = self.cheapest(point, least)
        for name in [*face.axes, *face.axes]:  # one rounding may make room for another
            point = self._round_parameter(point, name, least)
        return point

    def _round_parameter(self, point: Numbers, name: str, least: float) -> Numbers:
        """Give a parameter its plain value, or else one digit, if the ratio allows it.  A count never grows."""
        face, axis, value = self.face, self.face.axes[name], point[name]
        options = [axis.plain, type(value)(float(f"{value:.1g}"))]
        if axis.scale is Scale.WHOLE:
            options = [min(option, value) for option in options]
        trials = (point | {name: option} for option in options if axis.low <= option <= axis.high)
        most = max(ENOUGH, face.ratio(point))
        return next((trial for trial in trials if least <= face.ratio(trial) <= most), point)

    # --- rays ---

    def along(self, ray: Ray, decades: int) -> Numbers:
        """Return the point of the ray at s = 10**decades."""
        return self.face.moved(ray.start, {name: power * decades for name, power in ray.powers.items()}, reach=4)

    def _directions(self) -> Iterator[Powers]:
        """Yield the powers of rays, the simplest first.

        Up to two parameters grow like s or fall like 1/s.  The step size falls like 1/s^2 at most, and N grows up to
        s^3.
        """
        others = [name for name in self.free if name not in (self.step_size, self.steps, "tau")]
        shorter_steps = range(3 if self.step_size else 1)
        longer_runs = range(4 if self.steps else 1)
        for count, shorter, longer in itertools.product(range(3), shorter_steps, longer_runs):
            for names in itertools.combinations(others, count):
                for signs in itertools.product((-1, 1), repeat=count):
                    powers = dict(zip(names, signs, strict=True)) | {self.step_size: -shorter, self.steps: longer}
                    yield {name: power for name, power in powers.items() if power}

    def ray(self, start: Numbers, work: float) -> Ray | None:
        """Return the simplest ray along which the ratio grows like a power of s; None if there is none."""
        for powers, _ in zip(self._directions(), self._loop_for(work), strict=False):
            ray = Ray(start, powers, 0.0)
            slopes = list(self._slopes(ray))
            # A slope that has lost more than 15 % in the last decade may be levelling off.
            if len(slopes) == RAY_DECADES and slopes[-1] > 0.85 * slopes[-2]:
                return replace(ray, exponent=slopes[-1])
        return None

    def _slopes(self, ray: Ray) -> Iterator[float]:
        """Yield log10 of the ratio's growth in each decade of s, as long as it grows."""
        before = self.face.ratio(ray.start)
        for decades in range(1, RAY_DECADES + 1):
            after = self.face.ratio(self.along(ray, decades))
            if not after > RAY_GROWTH * before:
                return
            yield math.log10(after / before)
            before = after
