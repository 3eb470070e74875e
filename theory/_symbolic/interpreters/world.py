"""Run a step function on unknown vectors, and collect the conditions of its worst case.

A step calls operations (*words*) on a *world*.  ``PepWorld`` is the world of a performance estimation problem (PEP).  A
vector is the workers' mean plus a deviation, each an exact combination of unknown basis vectors.  A word whose result
the assumptions leave open returns a new unknown, and notes what is known of it:

    compress(v)   v + e, with ||e||^2 <= (1 - delta) ||v||^2 or ||e||^2 <= Delta2
    gossip(v)     the same mean and a new deviation; one symmetric matrix must explain all such pairs
    chance(p)     the outcome that ``script`` prescribes; the caller runs every branch

Gradients and proximal steps are inherited from ``oracles.py``.  ``start`` or ``free_start`` makes the first state,
``gap`` and ``optimum`` serve the measures, and ``finish`` adds the conditions on all points.  ``relaxed`` says why the
value is only an upper bound, if it is.  A *plain* run is one on a quadratic in one dimension.
"""

from collections.abc import Hashable, Iterable
from dataclasses import dataclass, field
from fractions import Fraction
from typing import Any, NamedTuple

from verify_rates.errors import UsageError
from verify_rates.solvers._step_inspection import excess
from verify_rates.solvers.method import Method
from verify_rates.solvers.words import Kind
from verify_rates.theory._sdp.rows import RowKind
from verify_rates.theory._symbolic.assumptions.setting import INFIMUM
from verify_rates.theory._symbolic.interpreters.conditions import in_hull, state_conditions
from verify_rates.theory._symbolic.interpreters.nonlinear_operations import Operating
from verify_rates.theory._symbolic.interpreters.oracles import NECESSARY
from verify_rates.theory._symbolic.interpreters.points import Answer, Part
from verify_rates.theory._symbolic.vectors.algebra import Form, Vec, combination, sqnorm
from verify_rates.theory._symbolic.vectors.errors import NoCompressor, NoMixing
from verify_rates.theory._symbolic.vectors.rationals import probability
from verify_rates.theory._symbolic.vectors.records import SHARED_KINDS, Hyper, State, delay_of


class Copy(NamedTuple):
    """In a plain run, an unknown is this multiple of a vector; without a vector it is the factor itself."""

    factor: float
    of: Vec | None


@dataclass
class PepWorld(Operating):
    """Adds messages, coins, stated conditions, measures and the first state to the functions of a worst case.

    Attributes
    ----------
    flat : a value at a random point lowers the measure, so the curvature there is the least one.
    mixed : deviations before and after gossip.
    copies : what the errors of compressors and the draws are in a plain run, by basis vector.
    weights : of random basis vectors, ``E||mean_i z_i||^2`` over ``mean_i E||z_i||^2``.
    draws : the noise of the gradients, in order.
    parted : the blocks that ``part`` took, in order.
    counts : the numbers of blocks that ``part`` was called with.
    valued : the sets whose values were read, each with the point.
    declared : the sets of ``require_in``, each with the point's key.
    """

    flat = False
    mixed: list[tuple[Vec, Vec]] = field(default_factory=list)
    answers: list[Answer] = field(default_factory=list)
    copies: dict[int, Copy] = field(default_factory=dict)
    weights: dict[int, Fraction] = field(default_factory=dict)
    draws: list[Vec] = field(default_factory=list)
    parted: list[int] = field(default_factory=list)
    counts: set[int] = field(default_factory=set)
    valued: list[tuple[str, Vec]] = field(default_factory=list)
    declared: set[tuple[str, Hashable]] = field(default_factory=set)
    asked_for_minimiser: bool = False
    _f_star: Form | None = None  # the infimum of f where there is no minimiser
    _floors: dict[str, Form] = field(default_factory=dict)  # the same for single functions; these must cancel

    @property
    def needs_minimiser(self) -> bool:
        """Whether x* says anything: a measure used it, or the workers' gradients there are restricted."""
        return self.asked_for_minimiser or (self.setting.n != 1 and self.setting.zeta2_star is not None)

    @property
    def takes_operators(self) -> bool:
        return self.whole and type(self) is PepWorld

    @property
    def delta(self) -> Fraction | float:
        """The compressor's contraction constant, for measures that need it."""
        if self.setting.delta is None:
            raise NoCompressor("this measure needs the compressor's delta", "give compressor={'delta': ...}.")
        return self.setting.delta

    @property
    def key(self) -> list[object]:
        """All that was asked and stated so far, for a comparison of two steps."""

        def keys(pairs: Iterable[tuple[Vec, Vec]]) -> list[Hashable]:
            return [(u.key, v.key) for u, v in pairs]

        vectors = [keys(self.answers), keys(self.mixed)]
        for part in self.parts.values():
            vectors.append(keys((point.x, point.g) for point in part.points))
            vectors.append(keys((minorant.x, minorant.g) for minorant in part.minorants))
            vectors += [keys(part.images), keys(part.adjoints)]
        forms = [form.key for form in self.forms]
        replaced = {k: v.key for k, v in self.replaced.items()}
        return [vectors, forms, len(self.constraints), replaced, self.parted]

    def settled(self, form: Form) -> Form:
        """The measure, with its values at random points replaced by their bounds.  This world has no random points."""
        return form

    # --- words that state conditions ---------------------------------------------------------------------------------

    def free(self, v: Vec) -> Vec:
        self.needs_whole("free")
        self.plain = False
        self._freed = True
        self.picked.append(v + self.unknown(self.size(v) or 1.0, v.shared))
        return self.picked[-1]

    def require(self, a: Any, relation: str, b: Any) -> None:
        self.needs_whole("require")
        self.has_requirements = True
        self.plain = False
        difference = excess(a, relation, b)
        label = f"condition {len(self.constraints) + len(self.equalities)}"
        if isinstance(difference, Vec) and difference.shared and relation == "==":
            self.vanish(difference)
        elif not isinstance(difference, Form):
            raise UsageError(
                "require compares numbers made of gap, sqnorm and inner; two shared vectors can only be equal ('==')."
            )
        elif relation == "==":
            self.equate(label, difference, RowKind.REQUIRED)
        else:
            self.constrain(label, difference, RowKind.REQUIRED)

    def require_in(self, x: Vec, of: str) -> None:
        self.needs_whole("require_in")
        self.has_requirements = True
        part = self._part(of)
        if not part.functions.indicator:
            raise UsageError(
                f"require_in needs a set ('indicator' or 'bounded_indicator'), but {of} is {part.functions.name!r}."
            )
        self.declared.add((of, x.key))
        self._value(x, part)

    def part(self, v: Vec, k: int, count: int) -> Vec:
        if count == 1:
            return v
        if self.setting.n != 1 or type(self) is not PepWorld:
            self.refuse("part", "blocks of coordinates need one worker (n=1), without noise")
        self.needs_whole("part")
        if count != int(count) or k not in range(int(count)):
            raise UsageError(
                f"part(w, v, k, count) needs integers with 0 <= k < count, not k = {k} and count = {count}."
            )
        self.counts.add(int(count))
        self.parted.append(k)
        return self.in_block(v, k)

    # --- words that communicate --------------------------------------------------------------------------------------

    def mean(self, v: Vec) -> Vec:
        return Vec(v.mean)

    def spread(self, v: Vec) -> Vec:
        return Vec(v.mean, shared=False)

    def compress(self, v: Vec) -> Vec:
        setting = self.setting.compressing(v.shared)
        delta = setting.delta
        Delta2 = setting.Delta2
        if delta is None and Delta2 is None:
            raise NoCompressor(
                "this method compresses",
                "give compressor={'delta': ...} (k/d for top-k) or {'Delta2': ...} (an absolute error).",
            )
        if delta == 1 or Delta2 == 0 or (v.is_zero and Delta2 is None):
            return v
        message = self.once(("compress", v.key, v.shared), lambda: self._compressed(v))
        self.answers.append(Answer(v, message))
        return message

    def _compressed(self, v: Vec) -> Vec:
        """A new message, with the inequalities of the compressor's class."""
        setting = self.setting.compressing(v.shared)
        message = self._answer(v)
        k = len(self.answers)
        error = self.sqnorm(message - v)
        if setting.delta is not None:
            allowed = self.sqnorm(v) * (1 - setting.delta)
            self.constrain(f"compressor {k}", error - allowed, RowKind.COMPRESSOR, (k,))
        if setting.Delta2 is not None:
            self.constrain(f"absolute compressor {k}", error - setting.Delta2)
        return message

    def _answer(self, v: Vec) -> Vec:
        """``v`` plus the compressor's error.  The error is the unknown, so that a small error keeps its digits."""
        loss = self.setting.compressing(v.shared).loss
        error = self.basis(loss * (self.size(v) or 1.0), shared=v.shared)
        self.copies |= dict.fromkeys(error.mean, Copy(loss / 2, v))
        return v + error

    def gossip(self, v: Vec) -> Vec:
        if self.setting.mixing is None:
            raise NoMixing(
                "this method mixes with its neighbours; "
                "give mixing as a bound on |eigenvalues| (0.5), a range or a topology."
            )
        return Vec(v.mean, self._mixed(Vec(dev=v.dev), self.size(v), *self.setting.mixing).dev, shared=False)

    def _mixed(self, deviation: Vec, unit: float, low: Fraction, high: Fraction) -> Vec:
        """What a symmetric matrix with eigenvalues between low and high makes of a deviation."""
        if low == high or deviation.is_zero:
            return deviation * low
        factors = combination(deviation.dev, [before.dev for before, _ in self.mixed])
        if factors is not None:  # a matrix is linear
            return sum((self.mixed[i][1] * c for i, c in factors.items()), Vec())
        image = Vec(dev=self.basis(unit, shared=False, mean=False).dev)
        self.mixed.append((deviation, image))
        self.relaxed = "the mixing matrix enters through its spectrum alone"
        return image

    def delay(self, q: tuple[Vec, ...], v: Vec) -> tuple[tuple[Vec, ...], Vec]:
        if not q:
            return q, v
        return (*q[1:], v), q[0]

    def chance(self, p: object) -> bool:
        heads = probability(p)
        if heads in (0, 1):
            return heads == 1
        k = len(self.tosses)
        outcome = self.script[k] if k < len(self.script) else True
        self.tosses.append((heads if outcome else 1 - heads, outcome))
        return outcome

    # --- words of a measure ------------------------------------------------------------------------------------------

    def optimum(self) -> Vec:
        if not self.setting.minimiser:
            return self.refuse(
                "optimum", "a nonconvex function need not have a minimiser; measure grad_norm or function_gap"
            )
        self.asked_for_minimiser = True
        return self.minimiser

    def consensus(self, x: Vec) -> Vec:
        return self.mean(x)

    def gap(self, x: Vec) -> Form:
        if not self.setting.objective:
            raise UsageError("the objective is empty, so there is no gap; name a function, as in gap(w, x, of='f').")
        total = sum((self._measured_value(x, self.parts[name]) for name in self.setting.objective), Form())
        if self.setting.minimiser:
            self.asked_for_minimiser = True
            return total
        if self._f_star is None:
            self._f_star = self.scalar(float(self.setting.L))
        return total - self._f_star

    def gap_of(self, x: Vec, of: str) -> Form:
        part = self._part(of)
        value = self._measured_value(x, part)
        if self.setting.minimiser:
            return value - self._value(self.optimum(), part)
        if of not in self._floors:
            self._floors[of] = self.scalar(float(part.setting.L))
        return value - self._floors[of]

    def _measured_value(self, x: Vec, part: Part) -> Form:
        if part.functions.indicator:
            self.valued.append((part.name, x))
        elif not part.functions.values:
            self.refuse(
                "gap", f"the class {part.functions.name!r} says nothing of function values; try measure='distance'"
            )
        return self._value(x, part)

    @property
    def f_star(self) -> Form:
        """The infimum of f."""
        return Form() if self._f_star is None else self._f_star

    def check_sets(self, measured: list[tuple[str, Vec]], stated: list[tuple[str, Vec]]) -> None:
        """Refuse a gap that may be infinite.

        A measured point must be a convex combination of points that are known to lie in the set.
        """
        inside = self.declared | {(of, x.key) for of, x in stated}
        for name in dict(measured):
            part = self.parts[name]
            undeclared = {part.known[x.key] for of, x in measured if of == name and (of, x.key) not in inside}
            doubtful = undeclared & (part.members | part.unasked)
            corners = [point.x for k, point in enumerate(part.points) if k not in doubtful]
            if not part.each:  # a set that all workers share holds the mean of their points
                corners += [Vec(x.mean) for x in corners if x.dev]
            if not all(in_hull(part.points[k].x, corners) for k in doubtful):
                self.refuse(
                    "gap",
                    f"the measured point may lie outside the set {name}, where the gap is infinite; measure a "
                    "projected point, or put the start into the set with initial='function_gap' or require_in",
                )

    # --- the end of a run --------------------------------------------------------------------------------------------

    def finish(self, objective: Form) -> None:
        """Add the conditions that concern all points."""
        if self._freed and self.tosses:
            self.refuse(
                "free", "a free vector could foresee the coins of 'chance'; write each outcome as a method of its own"
            )
        loose = [part for part in self.parts.values() if part.functions.necessary]
        only_reason = bool(loose) and self.relaxed == NECESSARY.format(loose[-1].functions.name)
        if only_reason and all(map(self._has_few_points, loose)):
            self.relaxed = ""
        for part in self.parts.values():
            state_conditions(self, part)
        self._bound_below(objective)
        self.state_operators()

    def _has_few_points(self, part: Part) -> bool:
        """Whether the necessary inequalities of its class are sufficient for so few points."""
        return len(part.points) <= part.functions.exact_points and (part.each or self.setting.n == 1)

    def _bound_below(self, objective: Form) -> None:
        """State ``f* <= f(x) - ||grad f(x)||^2 / (2 L)`` at shared points, where f* is an infimum."""
        setting = self.setting
        scalars = set(objective.f).union(*(form.f for form in self.forms))
        unbounded = list(self._floors.values())
        if setting.others:
            unbounded.append(self.f_star)
        if any(scalars.intersection(floor.f) for floor in unbounded):
            self.refuse("gap", "these functions need not have an infimum; only differences of values can be read")
        if scalars.isdisjoint(self.f_star.f):
            return
        if setting.n != 1 and not setting.own_infima:
            self.relaxed = INFIMUM
        for k, point in enumerate(self.points):
            if setting.own_infima or not point.x.dev:
                self.constrain(f"lower bound {k}", self._descent(point.g) + self.f_star - point.f)

    def _descent(self, g: Vec) -> Form:
        """By how much a gradient step lowers the value at least.  A function with corners need not descend."""
        if not self.setting.functions.smooth:
            return Form()
        return sqnorm(g if self.setting.own_infima else self.mean(g)) / (2 * self.setting.L)

    # --- what an instance records ------------------------------------------------------------------------------------

    @property
    def met(self) -> dict[str, list[tuple[Vec, Vec, Form]]]:
        """Where every function was evaluated: points, gradients and values."""
        return {name: [(p.x, p.g, p.f) for p in part.points] for name, part in self.parts.items()}

    @property
    def messages(self) -> list[Answer]:
        """What was compressed, in order."""
        return self.answers

    def shared_points(self) -> list[Vec]:
        """Points that all workers may ask, and at which their gradients are compared: the mean of every point."""
        return [Vec(point.x.mean) for point in self.points]

    # --- start -------------------------------------------------------------------------------------------------------

    def unknown(self, unit: float, shared: bool) -> Vec:
        """An arbitrary value of a field."""
        return self.basis(unit, shared)

    def nothing(self, shared: bool) -> Vec:
        """Zero."""
        return Vec(shared=shared)

    def start(self, method: Method, hyper: Hyper, x0: Vec | None = None) -> State:
        """The first state as a run starts: iterates at one point (arbitrary unless given), everything else zero."""

        def zeros(kind: Kind) -> Vec | tuple[Vec, ...]:
            zero = self.nothing(kind in SHARED_KINDS)
            return (zero,) * delay_of(hyper) if kind.is_queue else zero

        if x0 is None:
            x0 = self.basis(1.0) + self.minimiser
        return method.initial(self, x0, zeros)

    def free_start(self, method: Method, hyper: Hyper, units: dict[str, float]) -> State:
        """A first state of which every field is arbitrary, of the given size."""
        origin = self.minimiser
        fields: dict[str, Vec | tuple[Vec, ...]] = {}
        for name, kind in method.kinds.items():
            shared = kind in SHARED_KINDS
            if kind.is_queue:
                fields[name] = tuple(self.unknown(units[name], shared) for _ in range(delay_of(hyper)))
                continue
            v = self.unknown(units[name], shared)
            if name in method.start:
                v += origin if shared else self.spread(origin)
                if shared and not self.centred:
                    origin = v  # without x* only differences of positions count
            fields[name] = v
        return method.state(**fields)
