"""Scripts on unknown random vectors, and the conditions that every problem of the class satisfies.

The state at the start of a round is settled.  The record of the past says on which draws of the round a vector depends.
Every condition holds for each outcome, and so it holds in expectation.
"""

from __future__ import annotations

import enum
import itertools
from bisect import bisect
from collections import defaultdict
from collections.abc import Hashable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from fractions import Fraction
from functools import cached_property
from typing import NamedTuple

from verify_rates.errors import Unsupported, UsageError
from verify_rates.solvers.words import of_each_worker
from verify_rates.theory.lyapunov.rounds._classes import LinearMap, Relation, linear_map_of, relations_of, terms_of
from verify_rates.theory.lyapunov.rounds.script import (
    COMPRESSIONS,
    GRADIENTS,
    MIXINGS,
    OWN,
    SAMPLES,
    Call,
    Script,
    Word,
    combined,
    curvatures_of,
    deviations,
    means,
    substituted,
)
from verify_rates.theory.symbolic.assumptions.setting import Setting
from verify_rates.theory.symbolic.interpreters._operator_calls import Filled, OperatorCalls, Unknown
from verify_rates.theory.symbolic.interpreters._sample import SampleMap
from verify_rates.theory.symbolic.interpreters.past import Past
from verify_rates.theory.symbolic.vectors.algebra import ONE, ZERO, Vec, combination

NOTHING = Vec(shared=False)
SETTLED_DEVIATIONS = 1  # the number of their Gram block; the blocks of the draws follow
Name = tuple[str | int, ...]  # of a condition: its kind, and the numbers of its points, calls and block


class Letter(enum.StrEnum):
    """A constant on the right side of a condition.  A bound is linear in them."""

    D = "D"
    SIGMA2 = "sigma2"
    ZETA2_STAR = "zeta2_star"
    ZETA2_SUP = "zeta2_sup"
    G2 = "G2"
    DELTA2 = "Delta2"
    UNIT = "operators"  # the number 1, for the constants in their inequalities


@dataclass(frozen=True)
class Products:
    """``sum c E mean_i <u_i, v_i>`` over the terms, plus ``sum c E f(point)`` over the values."""

    terms: tuple[tuple[Fraction, Vec, Vec], ...] = ()
    values: tuple[tuple[Fraction, int], ...] = ()

    def __add__(self, other: Products) -> Products:
        return Products(self.terms + other.terms, self.values + other.values)

    def __rmul__(self, factor: Fraction | int) -> Products:
        if not factor:
            return Products()
        terms = tuple((factor * c, u, v) for c, u, v in self.terms)
        return Products(terms, tuple((factor * c, point) for c, point in self.values))

    def __sub__(self, other: Products) -> Products:
        return self + -1 * other

    @property
    def entries(self) -> dict[tuple[int, int, int], Fraction]:
        """The factor of every product of two unknowns, by the side and their numbers."""
        entries: dict[tuple[int, int, int], Fraction] = defaultdict(Fraction)
        for c, u, v in self.terms:
            for side, (left, right) in enumerate([(u.mean, v.mean), (u.dev, v.dev)]):
                for i, j in itertools.product(left, right):
                    entries[side, min(i, j), max(i, j)] += c * left[i] * right[j]
        return entries


def product(u: Vec, v: Vec) -> Products:
    """``E mean_i <u_i, v_i>``."""
    return Products(((ONE, u, v),))


def coordinates(v: Vec) -> dict[tuple[int, int], Fraction]:
    """By the side and the number of the unknown."""
    return {(side, k): c for side, part in enumerate((v.mean, v.dev)) for k, c in part.items()}


def square(v: Vec) -> Products:
    """``E mean_i ||v_i||^2``."""
    return product(v, v)


class Condition(NamedTuple):
    """``form <= letter``, or ``form <= 0``.  A certificate knows it by its name.

    Attributes
    ----------
    block : it counts this Gram block alone.
    signed : its multiplier must not be negative.  That of an equation, or of an entry, has any sign.
    entry : its place in a matrix condition.  The multipliers of a block's entries form a semidefinite matrix.
    matrix : tells the matrix conditions of one block apart.
    size : the right side is this multiple of the letter.
    """

    name: Name
    form: Products
    letter: Letter | None = None
    block: int | None = None
    signed: bool = True
    entry: tuple[int, int] | None = None
    matrix: Name = ()
    size: Fraction = ONE


def _as_condition(inequality: Filled) -> Condition:
    name, constant, terms = inequality
    return Condition(name, -1 * Products(terms), Letter.UNIT if constant else None, size=constant)


class Point(NamedTuple):
    """A point, the workers' gradients there, ``g - mu (x - x*)``, and the number of the function."""

    x: Vec
    g: Vec
    excess: Vec
    function: int = OWN


def _rise(relation: Relation, p: Point, q: Point) -> Products:
    """The products of an inequality of two points at one worker.  A function rises by that much from q to p."""
    move, excess = p.x - q.x, p.excess - q.excess
    rise = relation.tangent * product(q.g, move) + relation.moves * square(move)
    return rise + relation.mixed * product(excess, move) + relation.excesses * square(excess)


class Mixing(NamedTuple):
    """A call of a linear map, such as gossip: a vector before and after it."""

    call: int
    before: Vec
    after: Vec


class _Noise(NamedTuple):
    """The noise of a gradient, its point, and the number of its draw."""

    vector: Vec
    point: int
    draw: int


class RandomRound:
    """Runs scripts, and collects the conditions of their calls.

    With ``one_matrix`` all calls of gossip share their matrix.  Otherwise each may have its own.
    """

    def __init__(self, setting: Setting, one_matrix: bool = False) -> None:
        self.setting = setting
        self.one_matrix = one_matrix
        self.terms = terms_of(setting)
        self.curvatures = curvatures_of(setting)
        self.takes_subgradients = False  # the workers' functions have corners, and a subgradient at every point
        self.mu = self.curvatures[OWN].mu
        self.alike = setting.zeta2_sup == 0  # all workers have one function
        self.past = Past()
        self.unknowns = itertools.count()
        self.origin = self.unknown(deviation=False)  # x*, or any point if there is none; it must cancel
        self.points: list[Point] = []
        self.anchors: set[int] = set()  # points that are compared with all others
        self.firsts: list[int] = []  # the first points of outcomes that are kept apart
        self.asked: set[int] = set()  # points of the run itself
        self.conditions: list[Condition] = []
        self.matrix_conditions: list[Condition] = []  # of one matrix; their multipliers have no sign
        self.mixings: list[Mixing] = []  # of one matrix, with independent arguments
        self.sample: SampleMap | None = None  # the last one
        self.window: list[Mixing] = []  # vectors that no matrix of this round has touched, and their images so far
        self._matrices: list[int] = []  # of this round: their first calls
        self._untouched = 0  # the unknowns below this number were made before these matrices
        self.calls = 0
        self.operator_calls = OperatorCalls()
        self._noise: _Noise | None = None  # the latest
        self._numbers: dict[tuple[int, Hashable], int] = {}
        self._proximal: dict[tuple[int, Fraction, Hashable], Vec] = {}  # the proximal points that V reads
        self._reads_features = False
        self.slopes = [self.unknown(deviation=of_each_worker(name)) for name, *_ in setting.others]  # at x*
        self.heterogeneity = NOTHING  # the sum of each worker's gradients at x*
        if setting.minimiser:
            self._place_minimiser()

    def _place_minimiser(self) -> None:
        """Point k is x* for function k.  The mean gradients there add up to 0."""
        is_common = self.alike or self.setting.zeta2_star == 0
        self.heterogeneity = NOTHING if is_common else self.unknown(mean=False)
        own_gradient = self.heterogeneity - sum(self.slopes, NOTHING)
        for function, g in enumerate([own_gradient, *self.slopes]):
            self.anchors.add(self._store(self.origin, g, function))

    def unknown(self, *after: Vec, mean: bool = True, deviation: bool = True) -> Vec:
        """An arbitrary vector that depends on the same draws as those given."""
        k = next(self.unknowns)
        deviates = deviation and self.setting.n != 1
        v = Vec({k: ONE} if mean else {}, {k: ONE} if deviates else {}, False)
        with self.past.reading(*after):
            self.past.add(v)
        return v

    def _draw(self, at: Vec, shared: bool) -> Vec:
        if not shared and self.setting.n is None:
            raise UsageError("independent draws leave a term that depends on the number n of workers; give it.")
        with self.past.drawing(at, shared):
            return self.unknown(deviation=not shared)

    def everything_drawn(self) -> Vec:
        """A vector that depends on all draws of all workers.  Only its past is of use."""
        with self.past.knowing_all():
            return self.unknown(deviation=False)

    def _for_operator(self, wanted: Unknown) -> Vec:
        after = [*wanted.after, self.everything_drawn()] if wanted.sees_all else wanted.after
        new = self.unknown(*after, deviation=not wanted.common)
        return self._draw(new, wanted.common) if wanted.is_draw else new

    def _operated(self, number: int, call: Call, v: Vec) -> Vec:
        assert call.operator is not None
        noise = self._latest_noise(v, call.more)
        u = self.operator_calls.result(self._for_operator, number, call.operator, [v, *call.more], call.argument.shared)
        if noise:
            self.operator_calls.add_noisy(self._for_operator, number, call.operator, u, *noise)
        return u

    def _latest_noise(self, v: Vec, more: Sequence[Vec]) -> tuple[Vec, Fraction] | None:
        """A centre and a variance, if v is the latest noise of the gradients plus something that was known before."""
        if self._noise is None or self._noise.draw != len(self.past.draws) - 1:
            return None
        noise = self._noise.vector
        (k,) = noise.mean
        a, b = v.mean.get(k, ZERO), v.dev.get(k, ZERO)
        centre = v - a * means(noise) - b * deviations(noise)
        if not a or b not in (0, a) or self.past.of(centre, *more).own > self._noise.draw:
            return None
        return centre, a * a * self.setting.sigma2 / (1 if b else self.setting.n or 1)

    def _store(self, x: Vec, g: Vec, function: int = OWN) -> int:
        number = len(self.points)
        excess = g - self.curvatures[function].mu * (x - self.origin)
        self.points.append(Point(x, g, excess, function))
        self._numbers[function, x.key] = number
        if linear := linear_map_of(self.terms[function]):
            self.matrix_conditions += self._of_linear_map(number, linear)
        return number

    def _is_common(self, function: int) -> bool:
        """Whether all workers have this one function."""
        return self.alike if function == OWN else not of_each_worker(self.terms[function].name)

    def _are_apart(self, i: int, j: int) -> bool:
        return 0 < bisect(self.firsts, min(i, j)) < bisect(self.firsts, max(i, j))

    def _new_gradient(self, at: Vec, function: int) -> Vec:
        """The new unknown is the change from an earlier gradient, which keeps digits."""
        seen = self.past.of(at)
        near = [point for k, point in enumerate(self.points) if not self._are_apart(k, len(self.points))]
        gradients = (point.g for point in reversed(near) if point.function == function)
        earlier = next((g for g in gradients if self.past.of(g).joined(seen) == seen), NOTHING)
        if self._is_common(function) and not at.dev:
            return means(earlier) + self.unknown(at, deviation=False)
        return earlier + self.unknown(at)

    def point(self, x: Vec, function: int = OWN) -> int:
        """The number of a point."""
        if (function, x.key) in self._numbers:
            return self._numbers[function, x.key]
        if self.curvatures[function].L is None and not (function == OWN and self.takes_subgradients):
            raise Unsupported("the rate of a value that may be infinite: only a proximal step stays in the domain")
        return self._store(x, self._new_gradient(x, function), function)

    # --- scripts -----------------------------------------------------------------------------------------------------

    def answer(self, call: Call, v: Vec) -> Vec:
        """The result of a call whose argument is v."""
        number = self.calls
        self.calls += 1
        if call.word in MIXINGS and self.setting.consensus:
            return self._mixed_by_changing(number, v, is_new=call.word is Word.NEW_GOSSIP)
        if call.word is Word.GOSSIP:
            return self._mixed(number, v)
        if call.word in SAMPLES:
            if call.word is Word.SAMPLE:
                self.sample = self._new_sample(call.p)
            return self._sampled(number, v)
        if call.operator:
            return self._operated(number, call, v)
        if call.word in COMPRESSIONS:
            return self._compressed(number, v, shared=call.word is Word.COMPRESS_SHARED)
        if call.word is Word.PROX:
            return self._proximal_point(call, v)
        g = self.points[self.point(v, call.function)].g
        if call.word is Word.VALUE:
            return NOTHING
        if call.word is Word.FULL_GRAD:
            return g
        if call.word is Word.SAME_GRAD:
            noise = self._same_noise(number, self.point(v))
        else:
            noise = self._draw(v, shared=False)
            self._noise = _Noise(noise, self.point(v), len(self.past.draws) - 1)
        self.conditions.append(Condition(("noise", number), square(noise), Letter.SIGMA2))
        return g + noise

    def _same_noise(self, call: int, point: int) -> Vec:
        """The noise of the latest draw at a second point.  A convex sample ties both to its gradient at x* too."""
        assert self._noise is not None
        first = self._noise
        noises = {first.point: first.vector}
        for k in (point, 0) if self.setting.minimiser else (point,):
            if k not in noises:
                with self.past.widening(self.points[k].x):
                    noises[k] = first.vector + self.unknown()
        self.conditions += self._of_one_sample(call, noises)
        return noises[point]

    def _of_one_sample(self, call: int, noises: Mapping[int, Vec]) -> Iterator[Condition]:
        """The inequalities of the drawn function between its points, in expectation."""
        smoothness = self.setting.L_sample
        assert smoothness is not None
        for i, j in itertools.permutations(noises, 2):
            p, q = self.points[i], self.points[j]
            change = square(p.g + noises[i] - q.g - noises[j])
            if self.setting.minimiser:
                rise = product(q.g, p.x - q.x) + 1 / (2 * smoothness) * change
                yield Condition(("convex sample", call, i, j), self.value(j) - self.value(i) + rise)
            elif i < j:
                yield Condition(("smooth sample", call, i, j), change - smoothness**2 * square(p.x - q.x))

    def _proximal_point(self, call: Call, v: Vec) -> Vec:
        key = (call.function, call.step_size, v.key)
        if key in self._proximal:
            return self._proximal[key]
        g = self._new_gradient(v, call.function)
        x = v - call.step_size * g
        self._store(x, g, call.function)
        if self._reads_features:
            self._proximal[key] = x
        return x

    def _compressed(self, call: int, v: Vec, shared: bool) -> Vec:
        setting = self.setting.compressing(shared)
        relative_errors = [] if setting.omega is None else [setting.omega]
        if setting.delta is not None:
            relative_errors.append(1 - setting.delta)
        if relative_errors and not (v.mean or v.dev):
            return v
        error = self.unknown(v, deviation=not shared) if setting.omega is None else self._draw(v, shared)
        if relative_errors:
            self.conditions.append(Condition(("compressor", call), square(error) - min(relative_errors) * square(v)))
        if setting.Delta2 is not None:
            self.conditions.append(Condition(("absolute", call), square(error), Letter.DELTA2))
        return v + error

    def _mixed(self, call: int, v: Vec) -> Vec:
        """The matrix does not depend on the draws, so its spectrum bounds every block by itself."""
        if not v.dev or not (self.setting.mixing or self.setting.consensus):
            return v
        shares = combination(v.dev, [earlier.before.dev for earlier in self.mixings])
        if shares is not None:
            return means(v) + sum((c * self.mixings[k].after for k, c in shares.items()), NOTHING)
        mixing = Mixing(call, deviations(v), self.unknown(v, mean=False))
        is_shared = self.one_matrix or bool(self.setting.consensus)
        if is_shared:
            self.mixings.append(mixing)
        for block in self._blocks_of(mixing):
            if not self.setting.mixing:
                self.matrix_conditions += self._shrinking(("norm", self._matrices[-1]), self.mixings, block, ONE, True)
            elif is_shared:
                self.matrix_conditions += self._of_one_matrix(block)
            else:
                self.conditions.append(Condition(("gossip", call, block), self._sector(mixing, mixing), block=block))
        return means(v) + mixing.after

    def _blocks_of(self, mixing: Mixing) -> range:
        return range(SETTLED_DEVIATIONS, SETTLED_DEVIATIONS + 1 + self.past.of(mixing.after).own)

    def _sector(self, first: Mixing, second: Mixing) -> Products:
        """``<(W - low) u, (W - high) v>``.  As a matrix over all u and v, it is negative semidefinite."""
        low, high = self.setting.mixing or (ZERO, ZERO)
        return product(first.after - low * first.before, second.after - high * second.before)

    def _of_one_matrix(self, block: int) -> Iterator[Condition]:
        """What the latest call of gossip has to do with itself and with the earlier ones."""
        *earlier, latest = (mixing for mixing in self.mixings if block in self._blocks_of(mixing))
        column = len(earlier)
        for row, other in enumerate([*earlier, latest]):
            numbers = (other.call, latest.call, block)
            sector = (1 if other is latest else 2) * self._sector(other, latest)
            matrix: Name = ("sector", *self._matrices[-1:])
            yield Condition(("sector", *numbers), sector, None, block, False, (row, column), matrix)
            if other is not latest:
                asymmetry = product(other.after, latest.before) - product(other.before, latest.after)
                yield Condition(("symmetry", *numbers), asymmetry, block=block, signed=False)

    # --- matrices that change ----------------------------------------------------------------------------------------

    def _mixed_by_changing(self, call: int, v: Vec, is_new: bool) -> Vec:
        """The matrices count as settled, since they ignore the draws.  Every new one also mixes the window's images."""
        if is_new:
            if not self._matrices:
                self._untouched = next(self.unknowns)
            self._matrices.append(call)
            self.mixings = []
        mixed = self._mixed(call, v)
        if is_new:
            again = Call(Word.GOSSIP, NOTHING)
            self.window = [one._replace(after=self.answer(again, one.after)) for one in self.window]
        is_untouched = len(self._matrices) == 1 and max(v.dev, default=0) < self._untouched
        if is_untouched and self.mixings and self.mixings[-1].call == call:
            self.window.append(self.mixings[-1])
        return mixed

    def _shrinking(
        self, matrix: Name, mixings: Sequence[Mixing], block: int, factor: Fraction, only_last: bool = False
    ) -> Iterator[Condition]:
        """``<W u, W v> - factor <u, v>`` is negative semidefinite, as a matrix over all u and v."""
        members = [mixing for mixing in mixings if block in self._blocks_of(mixing)]
        for (row, u), (column, v) in itertools.combinations_with_replacement(enumerate(members), 2):
            if not only_last or column == len(members) - 1:
                form = (1 if u is v else 2) * (product(u.after, v.after) - factor * product(u.before, v.before))
                yield Condition((matrix[0], u.call, v.call, block), form, None, block, False, (row, column), matrix)

    def end_round(self) -> None:
        """The product of the round's matrices has contracted all that was known before them."""
        for block in sorted({block for mixing in self.window for block in self._blocks_of(mixing)}):
            left = ONE - (self.setting.consensus or ZERO)
            self.matrix_conditions += self._shrinking(("window", self._matrices[0]), self.window, block, left)
        self.window, self._matrices = [], []

    # --- sampled workers ---------------------------------------------------------------------------------------------

    def _new_sample(self, p: Fraction) -> SampleMap:
        size_of_all = self.setting.n if self.setting.sampled else None
        return SampleMap(self.past, p, size_of_all, lambda like, has_mean: self.unknown(like, mean=has_mean))

    def _sampled(self, call: int, v: Vec) -> Vec:
        assert self.sample is not None
        image, identities = self.sample.applied(call, v)
        self.matrix_conditions += [Condition(name, Products(terms), signed=False) for name, terms in identities]
        return image

    def _sample_state(self, places: Sequence[Vec]) -> None:
        """A vector that depends on the sample meets the state only through Z's symmetry, so Z must be known there."""
        if self.sample and self.sample.precedes_an_argument:
            at_minimiser = [self.points[0].g] if self.setting.minimiser else []
            for v in (*places, *at_minimiser):
                self.answer(Call(Word.SAME_SAMPLE, NOTHING), deviations(v))
        self.sample = None

    def run(self, script: Script, places: Sequence[Vec]) -> list[Vec]:
        """The places after a step."""

        def answer(call: Call, v: Vec) -> Vec:
            if call.word in GRADIENTS and call.function == OWN:
                self.asked.add(self.point(v))
            return self.answer(call, v)

        after = script.run(self.origin, places, answer)
        self._sample_state(places)
        return after

    def read(self, script: Script, places: Sequence[Vec], anchored: bool = False) -> tuple[list[Vec], list[Products]]:
        """The vectors and the forms of a script that draws nothing."""
        self.operator_calls.anchoring = self._reads_features = anchored
        registers = script.registers(self.origin, places, self.answer)
        self.operator_calls.anchoring = self._reads_features = False
        points = {
            register: self.point(substituted(call.argument, registers), call.function)
            for register, call in enumerate(script.calls, 1 + len(places))
            if call.word not in (Word.GOSSIP, Word.OPERATE, Word.PROX)
        }
        if anchored:
            self.anchors.update(points.values())
            self.anchors.update(self._numbers[function, x.key] for (function, *_), x in self._proximal.items())
        forms = []
        for form in script.forms:
            squares = [(c, substituted(v, registers)) for c, v in form.squares]
            values = combined((c, {points[register]: ONE}) for register, c in form.f.items())
            forms.append(Products(tuple((c, v, v) for c, v in squares), tuple((c, k) for k, c in values.items())))
        return [substituted(v, registers) for v in script.vectors], forms

    # --- what every function of the class satisfies ------------------------------------------------------------------

    def value(self, point: int) -> Products:
        """The mean of the workers' values, less that at x* or the infimum."""
        return Products(values=((ONE, point),))

    @cached_property
    def relations(self) -> list[list[Relation]]:
        """The inequalities of two points, for every function."""
        return [relations_of(term, mu) for term, (mu, _) in zip(self.terms, self.curvatures, strict=True)]

    def _of_linear_map(self, latest: int, linear: LinearMap) -> Iterator[Condition]:
        """What the latest point of a function with linear gradients has to do with itself and with the earlier ones."""
        function = self.points[latest].function
        _, *numbers = (k for k, point in enumerate(self.points) if point.function == function)
        low, high, symmetry = linear
        slope = self.points[function].g
        v, Mv = self.points[latest].x - self.origin, self.points[latest].g - slope
        for row, k in enumerate(numbers):
            u, Mu = self.points[k].x - self.origin, self.points[k].g - slope
            form = product(Mu, Mv) - (low + high) / 2 * (product(Mu, v) + product(u, Mv)) + low * high * product(u, v)
            entry, matrix = (row, len(numbers) - 1), ("spectrum", function)
            yield Condition(("spectrum", k, latest), (1 if k == latest else 2) * form, None, None, False, entry, matrix)
            if symmetry < 0 or (symmetry and k != latest):
                yield Condition(("adjoint", k, latest), product(Mu, v) - symmetry * product(u, Mv), signed=False)
        if numbers and self.terms[function].functions.values:
            yield Condition(("trapezoid", latest), self.value(latest) - product(slope + Mv / 2, v), signed=False)

    def _across(self, relation: Relation, p: Point, q: Point) -> Products:
        """The rise from q to p, averaged over two different workers.

        Their deviations meet with the factor -1/(n-1).
        """
        n = self.setting.n
        meeting = ZERO if n is None else Fraction(-1, n - 1)
        mean_p, mean_q = (Point(means(r.x), means(r.g), means(r.excess), r.function) for r in (p, q))
        own_p, own_q = (Point(deviations(r.x), deviations(r.g), deviations(r.excess), r.function) for r in (p, q))
        centre = Point(NOTHING, NOTHING, NOTHING, p.function)
        together = _rise(relation, own_p, own_q)
        apart = _rise(relation, own_p, centre) + _rise(relation, centre, own_q)
        return _rise(relation, mean_p, mean_q) + meeting * together + (1 - meeting) * apart

    def _compared(self, function: int, band: int) -> Iterator[tuple[int, int]]:
        """A point meets all anchors, and so many neighbours on each side."""
        numbers = [k for k, point in enumerate(self.points) if point.function == function]
        ranks = dict(zip(numbers, itertools.accumulate(k not in self.anchors for k in numbers), strict=True))
        for i, j in itertools.product(numbers, repeat=2):
            if abs(ranks[i] - ranks[j]) <= band or i in self.anchors or j in self.anchors:
                yield i, j

    def interpolation(self, band: int) -> Iterator[Condition]:
        """The inequalities of two points of one function."""
        for function, relations in enumerate(self.relations):
            for (i, j), (number, relation) in itertools.product(self._compared(function, band), enumerate(relations)):
                if self._are_apart(i, j) or (relation.is_symmetric and i > j) or (relation.at_minimiser and i != OWN):
                    continue
                p, q = self.points[i], self.points[j]
                fall = relation.sign * (self.value(j) - self.value(i))
                own, across = ("pair", "across") if relation.tangent else ("relation", "relation across")
                numbers = (i, j) if relation.tangent else (i, j, function, number)
                if i != j:
                    yield Condition((own, *numbers), fall + _rise(relation, p, q))
                if self._is_common(function) and p.x.dev and q.x.dev:
                    yield Condition((across, *numbers), fall + self._across(relation, p, q))
        yield from map(_as_condition, self.operator_calls.inequalities(band))
        if self.setting.norm:
            yield from self._smooth_in_norm(self.setting.norm, band)

    def _smooth_in_norm(self, norm: str, band: int) -> Iterator[Condition]:
        """Between two points that differ by results of operators, which are bounded in that norm."""
        for i, j in self._compared(OWN, band):
            p, q = self.points[i], self.points[j]
            length = None if self._are_apart(i, j) else self.operator_calls.length_in(norm, p.x - q.x)
            if not length:
                continue
            bend = self.value(i) - self.value(j) - product(q.g, p.x - q.x)
            most = self.setting.L * length
            for side, form in enumerate((bend, -1 * bend)):
                yield Condition(("value in norm", i, j, side), form, Letter.UNIT, size=most * length / 2)
            if i < j:
                yield Condition(("gradient in norm", i, j), square(p.g - q.g), Letter.UNIT, size=most**2)

    def gradient_bounds(self) -> Iterator[Condition]:
        """The bounds on the heterogeneity and on the gradients along the run."""
        setting = self.setting
        at_minimiser = deviations(sum((point.g for point in self.points[: len(self.terms)]), NOTHING))
        if setting.zeta2_star and at_minimiser.dev:
            yield Condition(("at minimiser",), square(at_minimiser), Letter.ZETA2_STAR)
        for k, point in enumerate(self.points):
            if setting.zeta2_sup and point.function == OWN and point.g.dev and not point.x.dev:
                yield Condition(("heterogeneity", k), square(deviations(point.g)), Letter.ZETA2_SUP)
            if setting.G2 is not None and k in self.asked and (point.g.mean or point.g.dev):
                yield Condition(("gradient", k), square(point.g), Letter.G2)
            if setting.pl and not point.x.dev:
                yield Condition(("pl", k), 2 * setting.pl * self.value(k) - square(means(point.g)))

    def infimum(self) -> Iterator[Condition]:
        """A nonconvex f can still descend from every shared point."""
        if self.setting.minimiser:
            return
        for k, point in enumerate(self.points):
            if not point.x.dev:
                descent = 1 / (2 * self.setting.L) * square(means(point.g))
                yield Condition(("infimum", k), descent - self.value(k))
