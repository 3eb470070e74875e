"""Scripts on unknown random vectors, with the record of what depends on which draw.

A call gives its result new unknowns: a gradient, a noise, or the error of a compressor.  For example, grad(x) is g + e,
where g depends on the draws that x depends on, and e is a new draw.

Independence is derived, not stated.  A random vector is a sum of martingale differences, one for each draw, and they
are orthogonal.  So there is one Gram block for the settled means, one for the settled deviations, and one for each
draw.  A draw occurs in its own block alone.  If a vector depends on a draw only through its own worker, these
differences are independent: their mean has the share 1/n of every product, and their deviations have the rest.

x* minimises the sum of the functions that "objective" lists, and point k is x* for function k.  If a class is defined
by a minimiser and the workers' gradients at x* may differ, point 1 is each worker's own one.  Further points are
numbered as they first occur, and calls as they are made.

An unknown is named by what made it: "point 2" is the gradient there, and "call 0" the noise or error of that call.
The others are "origin" and "state".  A second unknown of one maker is "call 0 #1".
"""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Callable, Sequence
from fractions import Fraction

from verify_rates.proofs_check._checker.algebra.scalars import is_shown_inside
from verify_rates.proofs_check._checker.algebra.vectors import (
    BOTH,
    DEVIATION,
    MEAN,
    OWN,
    ZERO,
    Coefficients,
    Form,
    Number,
    Past,
    Point,
    Vector,
    added,
    combined,
)
from verify_rates.proofs_check._checker.steps import operators
from verify_rates.proofs_check._checker.steps.classes import FunctionClass
from verify_rates.proofs_check._checker.steps.problem import (
    Problem,
)
from verify_rates.proofs_check._checker.steps.scripts import (
    GRADIENTS,
    MIXINGS,
    SAMPLES,
    Call,
    Drift,
    Script,
)
from verify_rates.proofs_check._checker.steps.stated import STATING, Requirement
from verify_rates.proofs_check.checker import (
    Refused,
    _index,
    _need,
)

MAX_UNKNOWNS = 600


class Running:
    """Runs scripts, and keeps their points and calls."""

    def __init__(self, problem: Problem) -> None:
        self.problem = problem
        self.own: list[set[int]] = []  # of each unknown: the draws of its worker that it depends on
        self.others: list[set[int]] = []  # and those of the other workers
        self.names: list[str] = []
        self.made: Counter[str] = Counter()  # unknowns, by their maker
        self.in_script = False
        self.draws: list[int] = []  # the unknown of each draw
        self.parts: dict[int, int] = {}  # further unknowns that are a part of a draw, and its number
        self.noises: dict[int, dict[int, Vector]] = {}  # of one draw, by the call of same_grad and the point
        self.sample: tuple[int, Number] | None = None  # of this step: its draw and its p
        self.sample_of: dict[int, tuple[int, Number]] = {}  # by call
        self.sampled: dict[tuple[int, int], tuple[Vector, Vector]] = {}  # before and after Z, by their pivot
        self.matrix: int | None = None  # of this step: its first call
        self.matrix_of: dict[int, int | None] = {}  # by call
        self.opened: tuple[int, int] | None = None  # the round's first matrix, and the number of unknowns before it
        self.window: dict[int, Vector] = {}  # by a call that follows no matrix of the round: its image so far
        self.closed: dict[int, tuple[object, Vector]] = {}  # and its round, with its image under all of them
        self.points: list[Point] = []
        self.proximal: list[tuple[tuple[Vector, int, Number], Vector]] = []  # the features' calls, and their moves
        self.in_step = True
        self.asked: set[int] = set()  # the points at which steps asked
        self.calls: list[tuple[str, Vector, Vector]] = []  # word, argument, and what the call added to it
        self.mixed: dict[int, tuple[Vector, Vector]] = {}  # deviations before and after one matrix, by their pivot
        self.required: dict[int, tuple[Form, Requirement]] = {}  # by call
        self.drifts: dict[int, tuple[Vector, Drift, Vector]] = {}  # by call: u, its condition, and the noise
        self.local = (ZERO, ZERO)  # the latest mean of local gradients without noise, and one of them
        self.in_flight: dict[tuple[int, ...], list[tuple[Number, Vector]]] = {}  # squares; only a descent has any
        self.initial: Form | None = None  # it defines D
        self.vectors: dict[int, Vector] = {}  # by their identity
        self.products: dict[tuple, Fraction] = defaultdict(Fraction)  # by side, block (None: all), and two vectors
        self.values: Coefficients = defaultdict(Fraction)
        self.charged: dict[str, Fraction] = defaultdict(Fraction)  # multiples of the constants
        self.sectors: dict[tuple, dict] = defaultdict(lambda: defaultdict(Fraction))  # multipliers, by matrix and calls
        self.operated = operators.Calls(self, problem.operators)
        self.origin = self.unknown(sides=(MEAN,), maker="origin")  # x*, or any point
        self.own_minimiser = 0  # the point of which a class speaks that is defined by a minimiser
        if problem.convex:
            self._place_minimiser()

    def _place_minimiser(self) -> None:
        """The mean gradients of the objective add up to 0 at x*, which gives one of them."""
        problem = self.problem
        differ = problem.of_each_worker
        given = next((k for k in problem.objective if differ[k]), problem.objective[0])
        is_common = problem.shares_gradients or not differ[given]
        heterogeneity = ZERO if is_common else self.unknown(sides=(DEVIATION,))
        slopes = {k: self.unknown(sides=BOTH if differ[k] else (MEAN,)) for k in range(len(differ)) if k != given}
        slopes[given] = added((1, heterogeneity), *((-1, slopes[k]) for k in problem.objective if k != given))
        self.points += [Point(self.origin, slopes[k], k) for k in range(len(differ))]
        own, *others = problem.classes
        if own.of_minimiser and not (others or own.bounds_all_values or heterogeneity == ZERO):
            self.own_minimiser = len(self.points)
            self.points.append(Point(added((1, self.origin), (1, self.unknown())), ZERO))

    # --- what depends on what ----------------------------------------------------------------------------------------

    def past(self, v: Vector) -> Past:
        """An unknown stays with its worker only if its mean and its deviation have the same factor."""
        own: set[int] = set()
        others: set[int] = set()
        for k in {*v[MEAN], *v[DEVIATION]}:
            own |= self.own[k]
            others |= self.others[k] if v[MEAN].get(k) == v[DEVIATION].get(k) else self.own[k]
        return own, others

    def unknown(self, past: Past | None = None, sides: Sequence[int] = BOTH, maker: str = "") -> Vector:
        """A new unknown.  A mean or a deviation alone depends on all workers."""
        k = len(self.own)
        _need(k < MAX_UNKNOWNS, "the scripts need too many unknowns")
        own, others = past or (set(), set())
        sides = [side for side in sides if side == MEAN or self.problem.n != 1]
        maker = maker or (f"call {len(self.calls)}" if self.in_script else "state")
        self.names.append(f"{maker} #{self.made[maker]}" if self.made[maker] else maker)
        self.made[maker] += 1
        self.own.append(own)
        self.others.append(others if len(sides) == 2 else own)
        return tuple({k: Fraction(1)} if side in sides else {} for side in BOTH)

    def draw(self, at: Vector, shared: bool = False) -> Vector:
        """It has the mean 0.  Its law may depend on ``at``, and on all that the worker's earlier draws depend on."""
        _need(self.problem.n, "draws need the number of workers")
        others = self.past(at)[1].union(*(self.others[k] for k in (*self.draws, *self.parts)))
        self.draws.append(len(self.own))
        return self.unknown((set(range(len(self.draws))), others), (MEAN,) if shared else BOTH)

    # --- scripts -----------------------------------------------------------------------------------------------------

    def _class(self, function: int) -> FunctionClass:
        return self.problem.classes[_index(function, len(self.problem.classes), "a function")]

    def _has_gradients(self, function: int) -> bool:
        """At every point."""
        return not self._class(function).has_corners or (function == OWN and self.problem.takes_subgradients)

    def _gradient(self, at: Vector, function: int) -> Vector:
        """One function has one gradient at a shared point, and one proximal point."""
        shared = self.problem.is_common(function) and not at[DEVIATION]
        return self.unknown(self.past(at), (MEAN,) if shared else BOTH, f"point {len(self.points)}")

    def point(self, x: Vector, function: int = OWN) -> int:
        """The number of a point."""
        for k, known in enumerate(self.points):
            if known.x == x and known.function == function:
                return k
        _need(self._has_gradients(function), "a function with corners is known only at x* and at its proximal points")
        self.points.append(Point(x, self._gradient(x, function), function))
        return len(self.points) - 1

    def _same_noise(self, x: Vector) -> Vector:
        """The noise of the latest draw at a point that was known before it.  It has one at x* too."""
        t = len(self.draws) - 1
        _need(
            self.calls and self.calls[-1][0] == "grad" and self._precedes(x, t), "same_grad shares the draw of a grad"
        )
        _, first, noise = self.calls[-1]
        noises = self.noises[len(self.calls)] = {self.point(first): noise}
        others = self.others[self.draws[t]] | self.past(x)[1]
        for k in (self.point(x), 0) if self.problem.convex else (self.point(x),):
            if k not in noises:
                self.parts[len(self.own)] = t
                noises[k] = self.unknown((self.own[self.draws[t]], others))
        return noises[self.point(x)]

    def _proximal_move(self, v: Vector, function: int, step_size: Number) -> Vector:
        """A later call finds the proximal points of the features again."""
        is_unique = step_size > 0 and self._class(function).has_one_proximal_point(step_size)
        _need(is_unique, "the proximal point of this step size is not unique")
        for call, move in self.proximal:
            if call == (v, function, step_size):
                return move
        g = self._gradient(v, function)
        self.points.append(Point(added((1, v), (-step_size, g)), g, function))
        if not self.in_step:
            self.proximal.append(((v, function, step_size), added((-step_size, g))))
        return added((-step_size, g))

    def _mixed_deviation(self, v: Vector) -> Vector:
        """One matrix is linear, so its earlier results may give this one."""
        if not v[DEVIATION]:
            return ZERO
        rest: Vector = ({}, v[DEVIATION])
        image = ZERO  # of what was taken from the rest
        for pivot, (before, after) in self.mixed.items():
            share = rest[DEVIATION].get(pivot, 0) / before[DEVIATION][pivot]
            rest = added((1, rest), (-share, before))
            image = added((1, image), (share, after))
        if not rest[DEVIATION]:
            return image
        mixed = self.unknown(self.past(v), (DEVIATION,))
        if self.problem.one_matrix or self.problem.consensus:
            self.mixed[min(rest[DEVIATION])] = (rest, added((1, mixed), (-1, image)))
        return mixed

    def _gossiped(self, v: Vector, is_new: bool) -> Vector:
        """Where matrices change, note which one mixes, and whether the round's matrices all come after v."""
        number = len(self.calls)
        if is_new:
            self.matrix, self.mixed = number, {}
            self.opened = self.opened or (number, len(self.own))
        _need((self.matrix is None) == (not self.problem.consensus), "with consensus, a step begins with new_gossip")
        self.matrix_of[number] = self.matrix
        independent = len(self.mixed)
        mixed = self._mixed_deviation(v)
        is_first = self.opened and self.opened[0] == self.matrix and len(self.mixed) > independent
        if self.opened and is_first and max(v[DEVIATION]) < self.opened[1]:
            self.window[number] = mixed
        return mixed

    def end_round(self) -> None:
        """The images are now those under the product of the round's matrices."""
        self.closed |= {k: (self.opened, image) for k, image in self.window.items()}
        self.window, self.opened = {}, None

    def _precedes(self, v: Vector, draw: int) -> bool:
        return all(t < draw for t in self.past(v)[0])

    def _new_sample(self, p: Number) -> None:
        """Its conditions hold for p = 0 and p = 1 too, which a formula may reach."""
        n, drawn = self.problem.n, self.problem.sampled
        is_share = is_shown_inside(p) and is_shown_inside(1 - p)
        _need(n and is_share and drawn in (None, p * n), "a sample needs n, and 0 < p < 1 that fits its size")
        t = len(self.draws)
        self.draws.append(len(self.own))
        self.unknown((set(range(t + 1)), set(range(t + bool(drawn)))))  # only its past is used
        self.sample, self.sampled = (t, p), {}

    def _sampled(self, v: Vector, p: Number) -> Vector:
        """Z is linear, and a fixed number of workers leaves a shared vector no mean.  Z v has the expectation 0 if the
        sample comes after v.
        """
        if self.sample is None or self.sample[1] != p:
            raise Refused("same_sample needs a sample with its p in this step")
        t, _ = self.sample_of[len(self.calls)] = self.sample
        rest, image = v, ZERO
        for (side, pivot), (before, after) in self.sampled.items():
            share = rest[side].get(pivot, 0) / before[side][pivot]
            rest, image = added((1, rest), (-share, before)), added((1, image), (share, after))
        if rest == ZERO:
            return image
        is_shared = self.problem.sampled and not rest[DEVIATION]
        argument = rest if is_shared else v
        own, others = self.past(argument)
        past = (own | self.own[self.draws[t]], others | self.others[self.draws[t]])
        if self._precedes(argument, t):
            self.parts[len(self.own)] = t
        new = self.unknown(past, (DEVIATION,) if is_shared else BOTH)
        result = added((1, image), (1, new)) if is_shared else new
        side = DEVIATION if rest[DEVIATION] else MEAN
        self.sampled[side, min(rest[side])] = (rest, added((1, result), (-1, image)))
        return result

    def _end_step(self, places: Sequence[Vector]) -> None:
        """If an argument has seen the step's sample, further calls sample the state and the gradient at x*."""
        calls = [k for k, sample in self.sample_of.items() if sample == self.sample]
        if self.sample and not all(self._precedes(self.calls[k][1], self.sample[0]) for k in calls):
            for v in (*places, *(point.g for point in self.points[: self.problem.convex])):
                self.call("same_sample", ({}, v[DEVIATION]), OWN, self.sample[1])
        self.sample = self.matrix = None

    def _compression_error(self, v: Vector, shared: bool) -> Vector:
        constants = self.problem.of_compressor(shared)
        if v == ZERO and ("delta" in constants or "omega" in constants):
            return ZERO
        _need(not (shared and v[DEVIATION]), "a server compresses a shared vector")
        if "omega" in constants:
            return self.draw(v, shared)
        return self.unknown(self.past(v), (MEAN,) if shared else BOTH)

    def call(self, word: str, v: Vector, function: int = OWN, step_size: Number = 0) -> Vector:
        """The result of a call."""
        if word in GRADIENTS:
            base = self.points[self.point(v, function)].g
            change = self.draw(v) if word == "grad" else self._same_noise(v) if word == "same_grad" else ZERO
        elif word == "value":
            base, change = ZERO, ZERO
        elif word == "prox":
            base, change = v, self._proximal_move(v, function, step_size)
        elif word in MIXINGS:
            base, change = (v[MEAN], {}), self._gossiped(v, is_new=word == "new_gossip")
        elif word == "delay":
            seen = set(range(len(self.draws) * self.problem.any_delays))
            base, change = ZERO, self.unknown((seen, seen), [side for side in BOTH if v[side]])
        elif word == "masked":  # masks.py has shown that nothing notices its mean
            seen = set(range(len(self.draws)))
            loses = v[DEVIATION] and self.problem.constant("mask") != 1
            base, change = ({}, v[DEVIATION]), self.unknown((seen, seen), (DEVIATION,)) if loses else ZERO
        elif word in SAMPLES:
            if word == "sample":
                self._new_sample(step_size)
            base, change = ZERO, self._sampled(v, step_size)
        else:
            base, change = v, self._compression_error(v, shared=word == "compress_shared")
        self.calls.append((word, v, change))
        if word == "new_gossip" and self.opened and self.opened[0] != self.matrix:
            self.window = {k: self.call("gossip", image) for k, image in self.window.items()}
        return added((1, base), (1, change))

    def _operate(self, operation: operators.Operation, arguments: list[Vector], is_step: bool) -> Vector:
        known = self.problem.operators.known(operation.spec)
        _need(is_step or (known.repeats and not known.mean), "only a step may call an operator that is no function")
        u = self.operated.result(operation.spec, arguments, operation.shared, (len(self.calls), operators.CALLED))
        self.calls.append(("operate", arguments[0], u))
        return u

    def _state(self, call: Call, read: Callable[[Vector], Vector]) -> Vector:
        """A free vector, or a condition of the step's own."""
        result = ZERO
        if call.word == "free":
            result = self.unknown((set(range(len(self.draws))), set(range(len(self.draws)))))
        elif call.requirement:
            squares, values, _, _ = call.requirement
            _need(all(self._class(function).has_values for _, function, _ in values), "an operator has no values")
            at_points = [(c, self.point(read(x), function)) for c, function, x in values]
            form = Form(list(at_points), [(c, read(v)) for c, v in squares])
            self.required[len(self.calls)] = (form, call.requirement)
        else:
            self._class(call.function)
            self.points.append(Point(read(call.argument), read(call.gradient), call.function))
        self.calls.append((call.word, ZERO, result))
        return result

    def _summed(self, word: str, v: Vector, drift: Drift, read: Callable[[Vector], Vector]) -> Vector:
        """The words of ``summed.py``."""
        terms = [(c, b, read(still)) for c, b, still in drift.terms]
        seen = [v, self.local[0] if word == "local_rest" else ZERO, *(still for _, _, still in terms)]
        own, others = zip(*map(self.past, seen), strict=True)
        result = u = self.unknown((set().union(*own), set().union(*others)))
        noise = ZERO
        if word == "local_grad":
            _need(self._has_gradients(OWN), "a function with corners has no gradient")
            self.asked.add(self.point(v))
            noise = self.draw(u) if drift.variance else ZERO
            mean = self._gradient(added((1, u), (1, noise)), OWN)
            pick = self.draw(u)
            result, u = added((1, mean), (1, noise)), self.unknown(self.past(pick))
            self.local = (mean, added((1, mean), (1, pick)))
            self.asked.add(len(self.points))
            self.points.append(Point(added((1, v), (1, u)), self.local[1]))
        terms = [(c, b, added((1, still), (b, self.local[1]))) for c, b, still in terms]
        self.drifts[len(self.calls)] = (u, drift._replace(terms=terms), noise)
        self.calls.append((word, v, result))
        return result

    def run(self, script: Script, places: Sequence[Vector], is_step: bool = False) -> tuple[list[Vector], list[Form]]:
        """The vectors and the forms of a script."""
        registers = [self.origin, *places]
        points = {}  # by register
        self.in_step, self.in_script = is_step, True

        def read(v: Vector) -> Vector:
            _need(self.problem.convex or 0 not in v[MEAN], "nonconvex functions have no x*")
            return tuple(combined((c, registers[k][side]) for k, c in v[side].items()) for side in BOTH)

        for call in script.calls:
            word, argument, function, step_size, operation, _, _, drift = call
            v = read(argument)
            if drift:
                registers.append(self._summed(word, v, drift, read))
                continue
            if word in STATING:
                registers.append(self._state(call, read))
                continue
            if operation:
                registers.append(self._operate(operation, [v, *map(read, operation.more)], is_step))
                continue
            if word in (*GRADIENTS, "value"):
                is_known = word == "value" or v == self.origin or self._has_gradients(function)
                _need(is_known, "a function with corners has no gradient")
                points[len(registers)] = self.point(v, function)
            registers.append(self.call(word, v, function, step_size))
        self._end_step(places)
        self.in_script = False
        valued = {self.points[points[k]].function for form in script.forms for _, k in form.values}
        _need(all(self._class(function).has_values for function in valued), "an operator has no values")
        if is_step:
            self.asked.update(k for k in points.values() if self.points[k].function == OWN)
        forms = [
            Form([(c, points[k]) for c, k in values], [(c, read(v)) for c, v in squares])
            for values, squares in script.forms
        ]
        return [read(v) for v in script.vectors], forms
