"""The functions of a worst case: gradients, values, implicit steps, searches and linear maps, at unknown points.

Each function is a ``Part``, with the points at which it was asked.  ``grad(x)`` at a new point makes an unknown
gradient and an unknown value.  The interpolation inequalities between the points are added later, by the assembler.
Where a class is *shifted*, the unknown is h in ``g = h + shift (x - first point)``.

``prox(v, gamma)`` makes an unknown gradient g and places it at ``x = v - gamma g``.  ``line_search`` makes an unknown
move, and states that the gradient at its end is orthogonal to the directions.  ``apply`` and ``adjoint`` make unknown
images under a linear map.  A vector is a mean over the workers plus a deviation, and is *shared* if all hold one copy.
``plain`` stays true while a run on a quadratic in one dimension satisfies all conditions.
"""

import math
from collections.abc import Hashable, Iterable
from dataclasses import dataclass, field
from fractions import Fraction
from typing import NamedTuple

from verify_rates.errors import Unsupported, UsageError, nearest
from verify_rates.solvers.words import of_each_worker
from verify_rates.theory._symbolic.assumptions.classes import Linear
from verify_rates.theory._symbolic.assumptions.setting import Matrix
from verify_rates.theory._symbolic.interpreters.conditions import across_workers
from verify_rates.theory._symbolic.interpreters.points import Minorant, Part, Point, Search, point_at_level_zero
from verify_rates.theory._symbolic.interpreters.unknowns import Unknowns
from verify_rates.theory._symbolic.vectors.algebra import Form, Vec, apart, combination, exact, sqnorm, unshared

NECESSARY = "the inequalities of {!r} are necessary, not sufficient"
ORTHOGONAL = "a line search enters through the gradient where it ends, orthogonal to the moves"


class Resolvent(NamedTuple):
    """A proximal step from v: the gradient with ``g = g(v - gamma g)``, the step, and ``v - x*``."""

    g: Vec
    gamma: Fraction
    offset: Vec


@dataclass
class Oracles(Unknowns):
    """Collects the points at which a step function evaluates every function.

    Attributes
    ----------
    found : the start and the end of every implicit step and search.
    picked : the results of free, apply and adjoint, in order.
    coefficients : of the directions of every search; None allows any move.
    slopes : the sizes of gradients that implicit steps suggest.
    centred : x* is the first point.  Without it, any finite set of points can still be given a minimiser.
    """

    resolvents: list[Resolvent] = field(default_factory=list)
    searches: list[Search] = field(default_factory=list)
    found: list[tuple[Vec, Vec]] = field(default_factory=list)
    picked: list[Vec] = field(default_factory=list)
    coefficients: Matrix | None = None
    slopes: dict[str, Fraction] = field(default_factory=dict)
    centred: bool = True
    has_requirements: bool = field(default=False, init=False)  # a step or a measure has excluded some runs
    _freed: bool = False  # a word has let the worst case pick a vector

    def __post_init__(self) -> None:
        setting = self.setting
        self.own = Part(setting.name, setting, each=True)
        self.parts = {setting.name: self.own}
        for name, functions, L, mu in setting.others:
            self.parts[name] = Part(name, setting.of(functions, L, mu), of_each_worker(name))
        self.points = self.own.points
        self.linear = self.own.images
        self.plain = bool(setting.objective) and not setting.others and setting.blocks == 1
        self._solved: dict[Hashable, Vec] = {}  # an implicit step that is asked twice gives the same point
        for part in self.parts.values():
            if part.functions.necessary:
                self.relaxed = NECESSARY.format(part.functions.name)
            if part.functions.further:
                self.needs_whole(part.functions.name)
        self.minimiser = self.basis(1.0, dev=False)  # x* cancels in a method that does not know the origin
        if self.centred and setting.objective:
            self._optimal()

    @property
    def all_points(self) -> list[Point]:
        """The points of all functions."""
        return [point for part in self.parts.values() for point in part.points]

    # --- points ------------------------------------------------------------------------------------------------------

    def _optimal(self) -> None:
        """Make x* the first point of every function of the objective.  Their mean gradients add up to zero there."""
        minimised = map(self._part, self.setting.objective)
        *earlier, last = sorted(minimised, key=lambda part: (part.each, part is self.own))
        total = Vec(shared=False)
        for part in earlier:
            total += self._place(part, self.minimiser, self._fresh(part)).g
        self._place(last, self.minimiser, self._heterogeneity() - total if last.each else -total)

    def _heterogeneity(self) -> Vec:
        """The workers' gradients at x*."""
        zeta2 = self.setting.zeta2_star
        if self.setting.n == 1 or zeta2 == 0:
            return Vec(shared=False)
        g = self.basis(float(self.setting.slope + self.setting.shift), shared=False, mean=False)
        if zeta2 is not None:
            self.constrain("heterogeneity", sqnorm(g) - zeta2)
        return g

    def _part(self, name: str) -> Part:
        if name not in self.parts:
            raise nearest(str(name), self.parts, "function")
        return self.parts[name]

    def _fresh(self, part: Part, max_unit: float = math.inf, local: bool = False) -> Vec:
        """A new gradient h, see :class:`Point`; ``local`` says that the workers' points differ.

        In a sum, or without x*, the unknown is the difference to the first gradient.  A tilt then changes only one
        basis vector.
        """
        if part.points and not part.setting.width:  # mu = L leaves one quadratic
            return part.points[0].h
        unit = min(max_unit, part.setting.width or float(part.setting.L))
        unknown = self._gradient(part, unit, local)
        relative = self.setting.others or not self.setting.objective or part.functions.linear
        if part.points and relative:
            return unknown + part.points[0].h
        return unknown

    def _gradient(self, part: Part, unit: float, local: bool) -> Vec:
        return self.basis(unit, shared=False, dev=part.each or local)

    def _place(self, part: Part, x: Vec, h: Vec) -> Point:
        """Store a new point with its value.  The first value is 0, because only differences of values matter."""
        point = self._later_point(part, x, h) if part.points else point_at_level_zero(x, h)
        part.store(point)
        if x.dev and not part.each:
            across_workers(self, part)
        return point

    def _later_point(self, part: Part, x: Vec, h: Vec) -> Point:
        setting = part.setting
        first = part.points[0]
        if part.functions.linear:
            self._check_linear(part, "grad")
            part.images.append((apart(x, first.x), h - first.h))
        if not part.functions.values:
            value = Form()
        elif part.functions.linear or not setting.width:  # the trapezoid rule is exact for a quadratic
            value = self.inner((first.h + h) / 2, apart(x, first.x))
        else:
            value = self.scalar(setting.width)
        if not setting.shift:
            return Point(x, h, value, h, value)
        move = apart(x, first.x)
        return Point(x, h + move * setting.shift, value + sqnorm(move) * (setting.shift / 2), h, value)

    def _evaluate(self, x: Vec, part: Part | None = None) -> Point:
        part = part or self.own
        if x.dev and not part.each and not part.points:  # the first point of a shared function is shared
            self._evaluate(Vec(x.mean), part)
        k = part.known.get(x.key)
        if k is None:
            return self._place(part, x, self._fresh(part, local=bool(x.dev)))
        part.unasked.discard(k)
        if k in part.members:
            part.members.remove(k)
            part.points[k] = point_at_level_zero(x, self._fresh(part))
        return part.points[k]

    def _value(self, x: Vec, part: Part) -> Form:
        """The value at x.  A point of a set needs no unknown normal vector until a step asks for it."""
        if x.key not in part.known:
            part.valued.add(x.key)
        if not part.functions.indicator:
            return self._evaluate(x, part).f
        if x.key in part.known:
            return Form()
        if x.dev:
            self._evaluate(x, part)
            part.unasked.add(part.known[x.key])
        else:
            part.members.add(len(part.points))
            self._place(part, x, Vec(shared=False))
        return Form()

    # --- gradients ---------------------------------------------------------------------------------------------------

    def grad(self, x: Vec) -> Vec:
        self.own.note_call(x)
        return self._evaluate(x).g

    full_grad = grad

    def grad_of(self, x: Vec, of: str) -> Vec:
        part = self._part(of)
        part.note_call(x)
        g = self._evaluate(x, part).g
        return self.mean(g) if x.shared and not of_each_worker(of) else g

    def epsilon_subgradient(self, x: Vec, of: str) -> tuple[Vec, Form]:
        self.needs_whole("epsilon_subgradient")
        part = self._part(of)
        one_function = not part.each or self.setting.n == 1
        if not (part.functions.name == "convex" and x.shared and one_function):
            self.refuse(
                "epsilon_subgradient", "it needs the class 'convex', a shared point, and n=1 or a shared function"
            )
        if not part.points:
            self._evaluate(x, part)
        self.plain = False
        self._freed = True
        g = self._fresh(part)
        height = self.scalar(part.setting.width)
        eps = self.scalar(part.setting.width)
        part.minorants.append(Minorant(x, g, height, eps))
        return Vec(g.mean), eps

    # --- implicit steps ----------------------------------------------------------------------------------------------

    def prox(self, v: Vec, gamma: object) -> Vec:
        step = positive_step(gamma)
        stays_plain = self.plain and bool(self.points) and not self.setting.shift and not self.own.functions.linear
        points_before = len(self.points)
        x = self._implicit(v, 1, {self.own.name: step})
        self.plain = stays_plain
        if stays_plain and len(self.points) > points_before:
            start, _ = self.found.pop()
            self.resolvents.append(Resolvent(self.points[-1].g, step, apart(start, self.points[0].x)))
        return x

    def prox_of(self, v: Vec, gamma: object, of: str, error: object) -> Vec:
        return self._implicit(v, 1, {of or self.own.name: positive_step(gamma)}, error)

    def implicit(self, v: Vec, a: object, weights: object) -> Vec:
        if not isinstance(weights, dict) or not weights:
            raise UsageError(
                "implicit(w, v, a, weights) takes weights as a dictionary from names of functions to numbers."
            )
        return self._implicit(v, a, {name: positive_step(c) for name, c in weights.items()})

    def _implicit(self, v: Vec, a: object, weights: dict[str, Fraction], error: object = 0) -> Vec:
        """The x with ``a x + sum_k weights_k g_k(x) = v``.  It has the kind of v."""
        factor, tolerance = factor_and_error(a, error)
        terms = [(self._part(name), weight) for name, weight in weights.items()]
        functions_differ = self.setting.n != 1 and any(part.each for part, _ in terms)
        if functions_differ and v.shared:
            self.refuse(
                "prox", "every worker has its own function; write spread(w, v) for each worker's own point, or give n=1"
            )
        last_part, _ = terms[-1]
        if not factor and not last_part.setting.width:
            self.refuse("implicit", "with a = 0 the last function needs mu < L")
        call = (v.key, factor, tuple(weights.items()), tolerance)
        if tolerance or call not in self._solved:
            self.plain = False
            local = functions_differ or bool(v.dev) or bool(tolerance and not v.shared)
            self._solved[call] = self.once(call, lambda: self._solve(unshared(v), factor, terms, tolerance, local))
            self.found.append((v, self._solved[call]))
        x = self._solved[call]
        return Vec(x.mean, x.dev, v.shared)

    def _solve(self, v: Vec, a: Fraction, terms: list[tuple[Part, Fraction]], error: Fraction, local: bool) -> Vec:
        """Every function gets an unknown gradient, and x follows.

        With a = 0, x is unknown and the last gradient follows.
        """
        _, last_weight = terms[-1]
        right_side = v
        factor = a
        for part, weight in terms:
            if local and self.setting.n != 1 and not part.each and not part.points:
                self._evaluate(self.basis(1.0) + Vec(v.mean), part)  # the first point of a shared function is shared
            if not part.functions.takes_L or len(self.parts) == 1:
                self.slopes.setdefault(part.name, (a or last_weight) / weight)
            pull = weight * part.setting.shift  # g = h + shift (x - first point)
            if part.points and pull:
                right_side += unshared(part.points[0].x) * pull
                factor += pull
        gradients = []
        for part, weight in terms if a else terms[:-1]:
            h = self._fresh(part, float(a / weight) or math.inf, local)
            gradients.append(h)
            right_side -= h * weight
        if not a:
            x = self.basis(1.0, shared=False, dev=local) + unshared(self.minimiser)
            gradients.append((right_side - x * factor) / last_weight)
        elif error:
            residual = self.basis(1.0, shared=False, dev=local)
            x = (right_side + residual) / factor
            self.constrain(f"error {len(self.constraints)}", sqnorm(residual) - sqnorm(x - v) * error**2)
        else:
            x = right_side / factor
        for (part, _), h in zip(terms, gradients, strict=True):
            self._place(part, x, h)
        return x

    # --- searches ----------------------------------------------------------------------------------------------------

    def line_search(self, x: Vec, directions: Iterable[Vec | tuple[Vec, ...]]) -> Vec:
        if self.setting.n != 1 or self.setting.others or not self.setting.functions.values:
            self.refuse("line_search", "it needs one worker and one function; give n=1")
        self.plain = False
        k = len(self.searches)
        spanning = [unshared(v) for direction in directions for v in items_of(direction)]
        subspace = {v.key: v for v in spanning if v.mean}
        if self.coefficients is None:
            self.relaxed = ORTHOGONAL
            self.searches.append(Search(self.basis(1.0, shared=False), spanning))
            for search in self.searches:  # an earlier move counts too, if it lies in today's subspace
                if all(v.key in subspace for v in search.directions if v.mean):
                    subspace[search.move.key] = search.move
        else:
            pieces = (v * c for c, v in zip(self.coefficients[k], spanning, strict=True))
            self.searches.append(Search(sum(pieces, Vec(shared=False)), spanning))
        end = x + Vec(self.searches[k].move.mean)
        self.found.append((x, end))
        g = self._evaluate(end).g
        for i, direction in enumerate(subspace.values()):
            self.equate(f"search {k} ({i})", self.inner(g, direction))
        return end

    # --- linear maps -------------------------------------------------------------------------------------------------

    def _check_linear(self, part: Part, word: str) -> None:
        if not part.functions.linear:
            raise UsageError(
                f"{word} needs a linear class such as 'linear_operator', but {part.name} is {part.functions.name!r}."
            )
        if self.setting.n != 1:
            self.refuse(word, "quadratics and linear operators need one worker; give n=1")
        if word != "grad":
            self.needs_whole(word)
        elif part is not self.own:
            self.needs_whole(part.functions.name)

    def apply(self, v: Vec, of: str) -> Vec:
        part = self._part(of)
        self._check_linear(part, "apply")
        return self._mapped(v, part, part.images)

    def adjoint(self, v: Vec, of: str) -> Vec:
        part = self._part(of)
        self._check_linear(part, "adjoint")
        if part.functions.linear is Linear.ANY:
            return self._mapped(v, part, part.adjoints)
        return self._mapped(-v if part.functions.linear is Linear.SKEW else v, part, part.images)

    def _mapped(self, v: Vec, part: Part, pairs: list[tuple[Vec, Vec]]) -> Vec:
        """The image of v.  It is a new unknown, unless v is a combination of earlier arguments."""
        self.plain = False
        arguments = [u.mean for u, _ in pairs]
        is_new = not v.mean.keys() <= set().union(*arguments)
        factors = None if is_new else combination(v.mean, arguments)
        if factors is None:
            image = self.basis(float(part.setting.L) * self.size(v), shared=False)
            pairs.append((unshared(v), image))
        else:
            image = sum((pairs[i][1] * c for i, c in factors.items()), Vec(shared=False))
        self.picked.append(image)
        return Vec(image.mean, shared=v.shared)


def items_of(value: Vec | tuple[Vec, ...]) -> tuple[Vec, ...]:
    """The vectors of a queue, or the one vector."""
    return value if isinstance(value, tuple) else (value,)


def positive_step(gamma: object) -> Fraction:
    """The step of a proximal step, checked."""
    step = exact(gamma)
    if step <= 0:
        raise UsageError(f"the step of a proximal step must be positive, not {float(step):g}.")
    return step


def factor_and_error(a: object, error: object) -> tuple[Fraction, Fraction]:
    """The factor and the relative error of an implicit step, checked."""
    factor = exact(a)
    tolerance = exact(error)
    if not 0 <= tolerance < 1:
        raise UsageError("an implicit step needs an error of at least 0 and below 1.")
    if factor < 0:
        raise Unsupported("a worst case of an implicit step needs a factor a >= 0; check can still search such a step.")
    return factor, tolerance
