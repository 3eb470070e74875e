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

A *script* is a step in linear form (``scripts.py``), and *settled* is the part of a vector that no draw changes.
``Running.run`` goes through the calls of a script, and ``_result`` answers each.  ``unknown`` and ``draw`` make the new
vectors, and ``past`` says on which draws a vector depends.  ``conditions/sums.py`` builds the blocks from this record.
"""

from collections import Counter
from collections.abc import Callable, Sequence
from fractions import Fraction
from typing import NamedTuple

from verify_rates.proofs_check._checker.algebra.scalars import is_shown_inside
from verify_rates.proofs_check._checker.algebra.vectors import (
    BOTH,
    DEVIATION,
    MEAN,
    OWN,
    ZERO,
    Form,
    Made,
    Number,
    Past,
    Point,
    Vector,
    added,
    combined,
    deviation_of,
    mean_of,
)
from verify_rates.proofs_check._checker.steps import operators
from verify_rates.proofs_check._checker.steps.assumption_clauses import assumed_in
from verify_rates.proofs_check._checker.steps.classes import FunctionClass
from verify_rates.proofs_check._checker.steps.directed_graphs import DIRECTED_WORDS, Answer, DirectedCalls
from verify_rates.proofs_check._checker.steps.problem import Problem
from verify_rates.proofs_check._checker.steps.scripts import GRADIENTS, MIXINGS, SAMPLES, Call, Drift, Script
from verify_rates.proofs_check._checker.steps.stated_conditions import STATING
from verify_rates.proofs_check.checker import Refused, _index, _need

MAX_UNKNOWNS = 600
Reader = Callable[[Vector], Vector]  # from a vector over a script's registers to one over the unknowns


class Sample(NamedTuple):
    """The number of the draw that picks some workers, and the probability with which it picks each."""

    draw: int
    p: Number


class Opening(NamedTuple):
    """The call that brings the first matrix of a round, and the number of unknowns that precede it."""

    call: int
    unknowns: int


class Window(NamedTuple):
    """A round, and the image of a vector under the product of all its matrices."""

    round: Opening | None
    image: Vector


class Required(NamedTuple):
    """A condition that a step states: the form is at most the bound, or equal to it."""

    form: Form
    bound: Number
    is_equation: bool


class Drifted(NamedTuple):
    """What a call of ``summed_round.py`` leaves: the vector u, the numbers of its condition, and the mean noise."""

    u: Vector
    drift: Drift
    noise: Vector
    point: int  # of the random step J


class Running:
    """Runs scripts, and keeps the records that the conditions read."""

    def __init__(self, problem: Problem) -> None:
        self.problem = problem
        self.stated_clauses = {clause.name for clause in assumed_in(problem)}

        # The unknowns
        self.own: list[set[int]] = []  # of each: the draws of its worker that it depends on
        self.others: list[set[int]] = []  # and those of the other workers
        self.names: list[str] = []
        self.made: Counter[str] = Counter()  # how many each maker has made
        self.draws: list[int] = []  # the unknown of each draw
        self.parts: dict[int, int] = {}  # further unknowns that are a part of a draw, and its number

        # Points and calls
        self.in_script = False
        self.in_step = True
        self.points: list[Point] = []
        self.asked: set[int] = set()  # the points at which steps asked
        self.calls: list[Made] = []
        self.noises: dict[int, dict[int, Vector]] = {}  # of one draw, by the call of same_grad and the point
        self.proximal: list[tuple[tuple[Vector, int, Number], Vector]] = []  # the features' calls, and their moves
        self.required: dict[int, Required] = {}  # by call
        self.operated = operators.Calls(self, problem.operators)

        # Samples of workers
        self.sample: Sample | None = None  # of this step
        self.sample_of: dict[int, Sample] = {}  # by call
        self.sampled: dict[tuple[int, int], tuple[Vector, Vector]] = {}  # vectors before and after Z, by their pivot

        # Mixing matrices
        self.matrix: int | None = None  # of this step: its first call
        self.matrix_of: dict[int, int | None] = {}  # by call
        self.mixed: dict[int, tuple[Vector, Vector]] = {}  # deviations before and after one matrix, by their pivot
        self.opened: Opening | None = None  # of this round
        self.window: dict[int, Vector] = {}  # by a call that follows no matrix of the round: its image so far
        self.closed: dict[int, Window] = {}  # the same, once the round has ended
        self.graph = DirectedCalls(problem.directed, problem.constants.get("gain"), problem.fade, self._mixed_unknown)
        self.directed: dict[int, Answer] = {}  # by call

        # The lemmas
        self.drifts: dict[int, Drifted] = {}  # by call
        self.local_mean = ZERO  # the latest mean of local gradients, without noise
        self.local_gradient = ZERO  # and the one at the random step J
        self.local_point = 0  # the number of x_J; a summed round begins with the call that sets it
        self.in_flight: dict[tuple[int, ...], list[tuple[Number, Vector]]] = {}  # squares; only a descent has any
        self.initial: Form | None = None  # it defines D
        self.first_point: Vector | None = None  # x_0, in a run that begins at the first state

        self.origin = self.unknown(sides=(MEAN,), maker="origin")  # x*, or any point if there is none
        self.own_minimiser = 0  # the point of which a class speaks that is defined by a minimiser
        if problem.convex:
            self._place_minimiser()

    def _place_minimiser(self) -> None:
        """Give every function a point at x*.

        The gradients of the objective add up to 0 there, in the mean over the workers.  So one of them is given by the
        others and by their sum, which is a deviation.
        """
        problem = self.problem
        differs = problem.of_each_worker
        given = next((k for k in problem.objective if differs[k]), problem.objective[0])
        is_common = problem.shares_gradients or not differs[given]
        functions = range(len(problem.classes))
        slopes = {k: self.unknown(sides=BOTH if differs[k] else (MEAN,)) for k in functions if k != given}
        heterogeneity = ZERO if is_common else self.unknown(sides=(DEVIATION,))
        slopes[given] = added((1, heterogeneity), *((-1, slopes[k]) for k in problem.objective if k != given))
        self.points += [Point(self.origin, slopes[k], k) for k in functions]

        own, *others = problem.classes
        needs_own_minimisers = own.of_minimiser and not (others or own.bounds_all_values)
        if needs_own_minimisers and heterogeneity != ZERO:
            self.own_minimiser = len(self.points)
            self.points.append(Point(added((1, self.origin), (1, self.unknown())), ZERO))

    # --- what depends on what ----------------------------------------------------------------------------------------

    def past(self, v: Vector) -> Past:
        """The draws on which a worker's v depends: its own ones, and those of the other workers.

        An unknown stays with its worker only if its mean and its deviation have the same factor.
        """
        own: set[int] = set()
        others: set[int] = set()
        for k in {*v[MEAN], *v[DEVIATION]}:
            stays_with_worker = v[MEAN].get(k) == v[DEVIATION].get(k)
            own |= self.own[k]
            others |= self.others[k] if stays_with_worker else self.own[k]
        return own, others

    def joint_past(self, vectors: Sequence[Vector]) -> Past:
        """The draws on which any of these vectors depends."""
        pasts = [self.past(v) for v in vectors]
        own = set[int]().union(*(own for own, _ in pasts))
        others = set[int]().union(*(others for _, others in pasts))
        return own, others

    def whole_past(self) -> Past:
        """All draws so far, of all workers.  An adversary may know them."""
        return set(range(len(self.draws))), set(range(len(self.draws)))

    def precedes(self, v: Vector, draw: int) -> bool:
        """Whether v is known before this draw."""
        own, _ = self.past(v)
        return all(t < draw for t in own)

    def unknown(self, past: Past | None = None, sides: Sequence[int] = BOTH, maker: str = "") -> Vector:
        """A new unknown that depends on these draws.  A mean or a deviation alone depends on all workers."""
        k = len(self.own)
        _need(k < MAX_UNKNOWNS, "the scripts need too many unknowns")
        own, others = past or (set(), set())
        sides = [side for side in sides if side == MEAN or self.problem.n != 1]  # one worker has no deviation
        maker = maker or (f"call {len(self.calls)}" if self.in_script else "state")
        self.names.append(f"{maker} #{self.made[maker]}" if self.made[maker] else maker)
        self.made[maker] += 1
        self.own.append(own)
        self.others.append(others if len(sides) == 2 else own)
        return tuple({k: Fraction(1)} if side in sides else {} for side in BOTH)

    def draw(self, at: Vector, shared: bool = False) -> Vector:
        """A new draw.  Given the past, it has the mean 0, and the workers draw independently.

        Its distribution may depend on ``at``, and on all that the worker's earlier draws depend on.  It may not depend
        on a point at which the worker has drawn nothing.
        """
        _need(self.problem.n, "draws need the number of workers")
        _, seen_by_argument = self.past(at)
        others = seen_by_argument.union(*(self.others[k] for k in (*self.draws, *self.parts)))
        self.draws.append(len(self.own))
        return self.unknown((set(range(len(self.draws))), others), (MEAN,) if shared else BOTH)

    # --- gradients and proximal steps --------------------------------------------------------------------------------

    def _class(self, function: int) -> FunctionClass:
        return self.problem.classes[_index(function, len(self.problem.classes), "a function")]

    def _has_gradients(self, function: int) -> bool:
        """Whether the function has a gradient, or a subgradient, at every point."""
        return not self._class(function).has_corners or (function == OWN and self.problem.takes_subgradients)

    def _gradient(self, at: Vector, function: int) -> Vector:
        """A new unknown for the gradient.  It is shared if all workers ask one function at one point."""
        is_shared = self.problem.is_common(function) and not at[DEVIATION]
        return self.unknown(self.past(at), (MEAN,) if is_shared else BOTH, f"point {len(self.points)}")

    def point(self, x: Vector, function: int = OWN) -> int:
        """The number of a function's point at x.  A new point gets a new gradient."""
        for k, known in enumerate(self.points):
            if known.x == x and known.function == function:
                return k
        _need(self._has_gradients(function), "a nonsmooth function is known only at x* and at its proximal points")
        self.points.append(Point(x, self._gradient(x, function), function))
        return len(self.points) - 1

    def _noise(self, word: str, x: Vector) -> Vector:
        """What a call of this word adds to the gradient at x."""
        if word == "grad":
            return self.draw(x)
        return self._same_noise(x) if word == "same_grad" else ZERO

    def _same_noise(self, x: Vector) -> Vector:
        """The noise of the latest draw at a second point x, which must be known before that draw.

        The draw picks a random function, so it has a noise at x* too.  These noises are further parts of the draw.
        """
        t = len(self.draws) - 1
        follows_grad = self.calls and self.calls[-1].word == "grad"
        _need(follows_grad and self.precedes(x, t), "same_grad shares the draw of a grad")
        _, first, noise = self.calls[-1]
        noises = self.noises[len(self.calls)] = {self.point(first): noise}
        others = self.others[self.draws[t]] | self.past(x)[1]
        second = self.point(x)
        for k in (second, 0) if self.problem.convex else (second,):
            if k not in noises:
                self.parts[len(self.own)] = t
                noises[k] = self.unknown((self.own[self.draws[t]], others))
        return noises[second]

    def _proximal_move(self, v: Vector, function: int, step_size: Number) -> Vector:
        """prox(v) - v = -step_size g, where g is a gradient at the new point prox(v).

        The proximal point is unique.  So a step that repeats a call of the features gets the same result.
        """
        is_unique = step_size > 0 and self._class(function).has_one_proximal_point(step_size)
        _need(is_unique, "the proximal point of this step size is not unique")
        for call, move in self.proximal:
            if call == (v, function, step_size):
                return move
        g = self._gradient(v, function)
        move = added((-step_size, g))
        self.points.append(Point(added((1, v), (1, move)), g, function))
        if not self.in_step:
            self.proximal.append(((v, function, step_size), move))
        return move

    # --- gossip ------------------------------------------------------------------------------------------------------

    def _mixed_deviation(self, v: Vector) -> Vector:
        """W times the deviation of v.  One matrix is linear, so its earlier results may give this one."""
        rest = deviation_of(v)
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
        """W times the deviation of v.

        Where matrices change, note which one mixes.  If it is the round's first, and v is known before it, a window
        opens: the later matrices of the round are applied to the result too.
        """
        number = len(self.calls)
        if is_new:
            self.matrix = number
            self.mixed = {}
            self.opened = self.opened or Opening(number, len(self.own))
        _need((self.matrix is None) == (not self.problem.consensus), "with consensus, a step begins with new_gossip")
        self.matrix_of[number] = self.matrix
        rank_before = len(self.mixed)
        mixed = self._mixed_deviation(v)
        is_new_direction = len(self.mixed) > rank_before
        if self.opened and self.opened.call == self.matrix and is_new_direction:
            is_known_before = max(v[DEVIATION]) < self.opened.unknowns
            if is_known_before:
                self.window[number] = mixed
        return mixed

    def end_round(self) -> None:
        """Close the windows.  Their images are now those under the product of all the round's matrices."""
        self.closed |= {k: Window(self.opened, image) for k, image in self.window.items()}
        self.window = {}
        self.opened = None

    def _mixed_unknown(self, v: Vector, side: int) -> Vector:
        """A mean or a deviation that the workers' v give together."""
        return self.unknown(self.past(v), (side,))

    def _on_directed_graph(self, call: Call, read: Reader) -> Vector:
        """The result of a call of ``directed_graphs.py``."""
        v = read(call.argument)
        answer = self.graph.result(call.word, v, read(call.last), remembers=call.last != ZERO)
        self.directed[len(self.calls)] = answer
        self.calls.append(Made(call.word, v, answer.result))
        return answer.result

    # --- samples: Z v = (b_i - p) v_i, where b_i is 1 if worker i is drawn, and else 0 -------------------------------

    def _new_sample(self, p: Number) -> None:
        """Draw the b_i.  In a sample of a fixed size, each depends on the others.

        The conditions of a sample hold for p = 0 and p = 1 too, which a formula may reach on a face of its region.
        """
        n, size = self.problem.n, self.problem.sampled
        is_share = is_shown_inside(p) and is_shown_inside(1 - p)
        _need(n and is_share and size in (None, p * n), "a sample needs n, and 0 < p < 1 that fits its size")
        t = len(self.draws)
        self.draws.append(len(self.own))
        seen_of_others = range(t + 1) if size else range(t)
        self.unknown((set(range(t + 1)), set(seen_of_others)))  # only its past is used
        self.sample = Sample(t, p)
        self.sampled = {}

    def _sampled(self, v: Vector, p: Number) -> Vector:
        """Z v, for the sample of this step.

        Z is linear, so its earlier results give a part of this one.  If the size is fixed, Z of a shared vector has
        the mean 0 over the workers.  If v is known before the sample, Z v has the expectation 0: it is a part of that
        draw.
        """
        if self.sample is None or self.sample.p != p:
            raise Refused("same_sample needs a sample with its p in this step")
        self.sample_of[len(self.calls)] = self.sample
        t = self.sample.draw

        rest = v
        image = ZERO  # of what was taken from the rest
        for (side, pivot), (before, after) in self.sampled.items():
            share = rest[side].get(pivot, 0) / before[side][pivot]
            rest = added((1, rest), (-share, before))
            image = added((1, image), (share, after))
        if rest == ZERO:
            return image

        has_no_mean = self.problem.sampled and not rest[DEVIATION]
        argument = rest if has_no_mean else v
        own, others = self.past(argument)
        past = (own | self.own[self.draws[t]], others | self.others[self.draws[t]])
        if self.precedes(argument, t):
            self.parts[len(self.own)] = t
        new = self.unknown(past, (DEVIATION,) if has_no_mean else BOTH)
        result = added((1, image), (1, new)) if has_no_mean else new
        side = DEVIATION if rest[DEVIATION] else MEAN
        self.sampled[side, min(rest[side])] = (rest, added((1, result), (-1, image)))
        return result

    def _end_step(self, places: Sequence[Vector]) -> None:
        """Forget the step's sample and its matrix.

        If an argument has seen the sample, Z is first applied to the deviations of the state and of the gradient at
        x*.  That changes no result, but gives a proof more conditions to use.
        """
        if self.sample:
            arguments = [self.calls[k].argument for k, sample in self.sample_of.items() if sample == self.sample]
            if not all(self.precedes(v, self.sample.draw) for v in arguments):
                at_minimiser = [self.points[OWN].g] if self.problem.convex else []
                for v in (*places, *at_minimiser):
                    self.call("same_sample", deviation_of(v), OWN, self.sample.p)
        self.sample = None
        self.matrix = None

    # --- compressors, masks and delays -------------------------------------------------------------------------------

    def _compression_error(self, v: Vector, shared: bool) -> Vector:
        """C(v) - v.  It is a draw for an unbiased compressor, and else an unknown that depends on what v depends on."""
        constants = self.problem.of_compressor(shared)
        has_relative_error = "delta" in constants or "omega" in constants
        if v == ZERO and has_relative_error:
            return ZERO
        _need(not (shared and v[DEVIATION]), "a server compresses a shared vector")
        if "omega" in constants:
            return self.draw(v, shared)
        return self.unknown(self.past(v), (MEAN,) if shared else BOTH)

    def _mask_error(self, v: Vector) -> Vector:
        """M e - e for the deviations e of v.  ``masks.py`` has shown that nothing notices the masked mean."""
        if not v[DEVIATION] or self.problem.constant("mask") == 1:
            return ZERO
        return self.unknown(self.whole_past(), (DEVIATION,))

    def _arrival(self, v: Vector) -> Vector:
        """What leaves a queue.  It is known before the round; one of varying delay may be the newest item."""
        past = self.whole_past() if self.problem.any_delays else None
        return self.unknown(past, [side for side in BOTH if v[side]])

    # --- calls and scripts -------------------------------------------------------------------------------------------

    def call(self, word: str, v: Vector, function: int = OWN, step_size: Number = 0) -> Vector:
        """The result of a call: a base that is known, plus a change that is recorded for the conditions."""
        if word in GRADIENTS:
            base = self.points[self.point(v, function)].g
            change = self._noise(word, v)
        elif word == "value":
            base, change = ZERO, ZERO
        elif word == "prox":
            base, change = v, self._proximal_move(v, function, step_size)
        elif word in MIXINGS:
            base, change = mean_of(v), self._gossiped(v, is_new=word == "new_gossip")
        elif word == "delay":
            base, change = ZERO, self._arrival(v)
        elif word == "stale":  # the ages may depend on all that any worker has drawn
            base, change = v, self.unknown(self.whole_past())
        elif word == "masked":
            base, change = deviation_of(v), self._mask_error(v)
        elif word in SAMPLES:
            if word == "sample":
                self._new_sample(step_size)
            base, change = ZERO, self._sampled(v, step_size)
        else:
            base, change = v, self._compression_error(v, shared=word == "compress_shared")
        self.calls.append(Made(word, v, change))

        is_later_matrix = word == "new_gossip" and self.opened and self.opened.call != self.matrix
        if is_later_matrix:
            self.window = {k: self.call("gossip", image) for k, image in self.window.items()}
        return added((1, base), (1, change))

    def _operate(self, operation: operators.Operation, arguments: list[Vector]) -> Vector:
        """The result of an operator.  Features and measures must be functions of the state."""
        _need(not self.problem.weight_range, "the inequalities of operators are those of equal workers")
        known = self.problem.operators.known(operation.spec)
        is_function = known.repeats and not (known.mean or known.varies)
        _need(self.in_step or is_function, "only a step may call an operator that is no function")
        u = self.operated.result(operation.spec, arguments, operation.shared, (len(self.calls), operators.CALLED))
        self.calls.append(Made("operate", arguments[0], u))
        return u

    def _state(self, call: Call, read: Reader) -> Vector:
        """The calls of ``stated_conditions.py``.  Only a free vector has a result."""
        result = ZERO
        if call.word == "free":
            result = self.unknown(self.whole_past())
        elif call.requirement:
            squares, values, is_equation, bound = call.requirement
            _need(all(self._class(function).has_values for _, function, _ in values), "an operator has no values")
            at_points = [(c, self.point(read(x), function)) for c, function, x in values]
            form = Form(list(at_points), [(c, read(v)) for c, v in squares])
            self.required[len(self.calls)] = Required(form, bound, is_equation)
        else:
            _index(call.function, len(self.problem.classes), "a function")
            self.points.append(Point(read(call.argument), read(call.gradient), call.function))
        self.calls.append(Made(call.word, ZERO, result))
        return result

    def _summed(self, word: str, v: Vector, drift: Drift, read: Reader) -> Vector:
        """The result of a call of ``summed_round.py``.

        All its vectors are computed by each worker from v and from the fields that the terms of the drift read.
        """
        terms = [(c, b, read(still)) for c, b, still in drift.terms]
        inputs = [v, *(still for _, _, still in terms)]
        if word == "local_grad":
            _need(self._has_gradients(OWN), "a nonsmooth function has no gradient")
            self.asked.add(self.point(v))
            result, u, noise = self._local_gradients(v, self.unknown(self.joint_past(inputs)), drift.variance)
        else:
            result = u = self.unknown(self.joint_past([*inputs, self.local_mean]))
            noise = ZERO
        with_gradient = [(c, b, added((1, still), (b, self.local_gradient))) for c, b, still in terms]
        self.drifts[len(self.calls)] = Drifted(u, drift._replace(terms=with_gradient), noise, self.local_point)
        self.calls.append(Made(word, v, result))
        return result

    def _local_gradients(self, x: Vector, inputs: Vector, variance: Number) -> tuple[Vector, Vector, Vector]:
        """The mean of a round's noisy gradients, the drift x_J - x_0, and the mean noise.

        The noise is drawn first, and then the index J.  The gradient at x_J is the mean of all exact gradients plus
        that second draw.  ``inputs`` stands for all that the local steps start from.
        """
        noise = self.draw(inputs) if variance else ZERO
        self.local_mean = self._gradient(added((1, inputs), (1, noise)), OWN)
        pick = self.draw(inputs)
        self.local_gradient = added((1, self.local_mean), (1, pick))
        u = self.unknown(self.past(pick))
        self.local_point = len(self.points)
        self.asked.add(self.local_point)
        self.points.append(Point(added((1, x), (1, u)), self.local_gradient))
        return added((1, self.local_mean), (1, noise)), u, noise

    def _result(self, call: Call, read: Reader) -> Vector:
        """The result of any call of a script."""
        v = read(call.argument)
        if call.drift:
            return self._summed(call.word, v, call.drift, read)
        if call.word in DIRECTED_WORDS:
            return self._on_directed_graph(call, read)
        if call.word in STATING:
            return self._state(call, read)
        if call.operation:
            return self._operate(call.operation, [v, *map(read, call.operation.more)])
        return self.call(call.word, v, call.function, call.step_size)

    def _asked_point(self, call: Call, x: Vector) -> int:
        """The point of a call that asks for a gradient or a value.  With corners, only x* has a known gradient."""
        is_known = call.word == "value" or x == self.origin or self._has_gradients(call.function)
        _need(is_known, "a nonsmooth function has no gradient")
        point = self.point(x, call.function)
        if self.in_step and call.function == OWN:
            self.asked.add(point)
        return point

    def run(self, script: Script, places: Sequence[Vector], is_step: bool = False) -> tuple[list[Vector], list[Form]]:
        """The vectors and the forms that a script gives at a state."""
        registers = [self.origin, *places]
        points = {}  # by register

        def read(v: Vector) -> Vector:
            _need(self.problem.convex or 0 not in v[MEAN], "nonconvex functions have no x*")
            return tuple(combined((c, registers[k][side]) for k, c in v[side].items()) for side in BOTH)

        self.in_step = is_step
        self.in_script = True
        for call in script.calls:
            if call.word in (*GRADIENTS, "value"):
                points[len(registers)] = self._asked_point(call, read(call.argument))
            registers.append(self._result(call, read))
        self._end_step(places)
        self.in_script = False

        forms = []
        for values, squares in script.forms:
            at_points = [(c, points[register]) for c, register in values]
            functions = (self._class(self.points[point].function) for _, point in at_points)
            _need(all(function.has_values for function in functions), "an operator has no values")
            forms.append(Form(at_points, [(c, read(v)) for c, v in squares]))
        return [read(v) for v in script.vectors], forms
