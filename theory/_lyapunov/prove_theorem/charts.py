"""The region of a theorem as boxes (0, 1]^m, and one round of the method with rational functions on such a box.

The first variable is t, with ``gamma = t * limit``, where the limit is the theorem's largest step size.  Each parameter
has one more.  A *cut* (i, j) keeps the part of the box where variable i is at most variable j, and stretches it to a
whole box again.  A *chart* is the box after some cuts.  There a minimum or a sum of monomials is one monomial times a
function that stays away from 0.

For example, the limit ``min(u, v)`` needs two charts.  In the first, ``u = u' v``, and the limit is ``u' v``.

The parameters mu and n are *plain* if nothing else depends on them.  The proof is then a polynomial of low degree in mu
and 1/n.  A limit such as ``p^2/mu`` may be read as one of mu, to keep mu plain.  Then the cuts compare gamma with p^2.
Where gamma is the larger, ``mu = w p^2/gamma``, and elsewhere ``mu = w``.  On both sides a proof is often affine in w.

``Chart.needed_cut`` and ``Chart.cut`` divide the region, and ``Chart.values`` gives gamma and the parameters on a part.
``Chart.round`` runs the step with them, on unknown vectors whose assumptions ``WorldInLetters`` lists.
``Chart.program`` poses the inequalities for V.  ``Chart.tested`` finds the values at which the step may take another
branch, which the theorem must exclude.
"""

from __future__ import annotations

import itertools
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, replace
from fractions import Fraction
from functools import cached_property

import numpy as np
import sympy as sp

from verify_rates.errors import Unsupported
from verify_rates.solvers._operators.built_in import Normalise, OnBall, Polar, Sign, Vote
from verify_rates.solvers._operators.declared import Operator
from verify_rates.solvers._traced.graph import Graph, Path
from verify_rates.solvers._traced.measure import TracedMeasure, _exact_paths
from verify_rates.solvers.measures import get_measure
from verify_rates.theory._lyapunov.proof.rate_program import RateProgram, Shape, Take
from verify_rates.theory._lyapunov.prove_theorem.linear import divides
from verify_rates.theory._lyapunov.prove_theorem.sample import SampleInLetters, SampleWithAbsentWorkers
from verify_rates.theory._lyapunov.prove_theorem.scalars import (
    Exponents,
    Scalar,
    Sym,
    fading_factor,
    monomial,
    order_of,
    scalar_of,
    sign,
    terms_of,
    value_at,
)
from verify_rates.theory._lyapunov.prove_theorem.statement import STEP_SIZE, Parameter, RateStatement, with_values
from verify_rates.theory._lyapunov.rounds.scripted_round import ScriptedRound, Spans
from verify_rates.theory._lyapunov.rounds.summed import two_paths
from verify_rates.theory._symbolic.assumptions.classes import get_class
from verify_rates.theory._symbolic.interpreters.operator_calls import Unknown as Wanted
from verify_rates.theory._symbolic.interpreters.sample import SampleMap
from verify_rates.theory._symbolic.interpreters.steps import at_exact
from verify_rates.theory._symbolic.scripts.classes import Relation, relations_of
from verify_rates.theory._symbolic.scripts.random_round import (
    NOTHING,
    Condition,
    Letter,
    Point,
    Products,
    RandomRound,
    product,
)
from verify_rates.theory._symbolic.scripts.script import FREEING, OWN, Call, Script, Word, Writer, means, substituted
from verify_rates.theory._symbolic.vectors.algebra import ONE, ZERO, Vec, unshared
from verify_rates.theory._symbolic.vectors.elimination import added, scaled
from verify_rates.theory._worst_case.question import Question

PLAIN_FIELDS = ("mu", "n")  # a proof is often a polynomial in mu and 1/n, which then need no scales
LEAST_SETTLING = Fraction(1, 4)  # 1 - r where all variables are 1
ROUNDINGS = (1, Fraction(5, 4), Fraction(3, 2), 2)  # of a limit's largest value at the corners
KEPT, BIAS = Fraction(1, 2), 2  # E<c, P(c + noise)> >= KEPT <c, P(c)> - BIAS variance^2 for a projection P
NEAR_ZERO = Fraction(1, 2**10)  # where two limits are compared
COMPARISONS = ("eq", "ne", "lt", "le", "gt", "ge")
Cut = tuple[int, int]


class WorldInLetters(RandomRound):
    """Two weaker inequalities stand for that of a smooth strongly convex function, which divides by L - mu.

    "pair" is that of smooth convex functions, and "strong" that of strongly convex ones.  Every gradient is an unknown
    of its own, so a point that no inequality uses leaves no column behind.
    """

    strong: Fraction = ZERO
    sample_type: type[SampleInLetters] = SampleInLetters

    def _new_gradient(self, at: Vec, function: int) -> Vec:
        return self.unknown(at, deviation=bool(at.dev) or not self._is_common(function))

    def _other_noise(self, first: Vec) -> Vec:
        """An unknown of its own, as in the checker."""
        return self.unknown()

    def _for_operator(self, wanted: Wanted) -> Vec:
        """One unknown, as in the checker."""
        if not wanted.sees_all:
            return super()._for_operator(wanted)
        with self.past.knowing_all():
            return self.unknown(deviation=not wanted.common)

    def _stated(self, number: int, call: Call, v: Vec) -> Vec:
        """The checker counts every free vector from 0."""
        return super()._stated(number, call._replace(word=Word.FREE) if call.word in FREEING else call, v)

    def _latest_noise(self, v: Vec, more: Sequence[Vec]) -> None:
        """The inequalities at numbers are not linear in any power of sigma2."""

    def _operated(self, number: int, call: Call, v: Vec) -> Vec:
        """The bias of clipping has the size sigma2^2.  It is stated where the image without noise is known."""
        noise = super()._latest_noise(v, call.more)
        u = super()._operated(number, call, v)
        if noise and isinstance(call.operator, OnBall):
            centre, variance = noise
            if image := self.operator_calls.earlier(call.operator, centre):
                loss = KEPT * product(centre, image) - product(centre, u)
                size = BIAS * (variance / self.setting.sigma2) ** 2
                self.conditions.append(Condition(("bias", number), loss, Letter.UNIT, size=size))
        return u

    def _new_sample(self, p: Fraction) -> SampleMap:
        """The checker gives a sample a number among the unknowns, and a certificate names columns by these."""
        next(self.unknowns)
        n = self.setting.n
        if self.setting.sampled and isinstance(n, Sym):
            return self.sample_type(self.past, p, n, lambda like, has_mean: self.unknown(like, mean=has_mean))
        return super()._new_sample(p)

    def _sampled(self, call: int, v: Vec) -> Vec:
        if not isinstance(self.sample, SampleInLetters):
            return super()._sampled(call, v)
        image, identities = self.sample.applied(call, v)
        self.matrix_conditions += self.sample.conditions(identities)
        return image

    def _across(self, relation: Relation, p: Point, q: Point) -> Products:
        """Where n is a parameter, the inequality for any number of workers."""
        setting = self.setting
        if isinstance(setting.n, Sym):
            self.setting = replace(setting, n=None)
        rise = super()._across(relation, p, q)
        self.setting = setting
        return rise

    def interpolation(self, band: int) -> Iterator[Condition]:
        """Where a step clips, the bias alone is charged to the letter of the operators."""
        clips = any(isinstance(operator, OnBall) for operator, _ in self.operator_calls.operators)
        yield from (one for one in super().interpolation(band) if not (clips and one.letter is Letter.UNIT))
        if not self.strong:
            return
        smooth = self.relations
        self.relations = [relations_of(self.terms[0]._replace(functions=get_class("strongly_convex"), mu=self.strong))]
        conditions = list(super().interpolation(band))
        self.relations = smooth
        names = {"pair": "strong", "across": "strong across"}
        for condition in conditions:
            kind, *points = condition.name
            if kind in names:
                yield condition._replace(name=(names[str(kind)], *points))


@dataclass(frozen=True)
class RoundInLetters(ScriptedRound):
    """Its setting has no mu.  That is ``strong``.  For ``lasting``, see :class:`Chart`."""

    strong: Fraction = ZERO
    lasting: bool = False
    sample_type: type[SampleInLetters] = SampleInLetters

    def _candidate_features(self) -> Script:
        script = super()._candidate_features()
        return script._replace(vectors=tuple(v / _fading(v) for v in script.vectors)) if self.lasting else script

    @property
    def period(self) -> int:
        return self.question.steps

    def world(self) -> RandomRound:
        world = WorldInLetters(self.setting, self.one_matrix)
        world.strong = self.strong
        world.sample_type = self.sample_type
        return world

    @property
    def _counts_from_offsets(self) -> bool:
        """A certificate in letters names the checker's unknowns, so the search finds that basis by itself."""
        return False

    def _to_mix(self, writer: Writer, vectors: list[Vec]) -> list[Vec]:
        """A field that does not vanish at the fixed point would leave multipliers that doubles cannot tell from 0."""
        registers = [NOTHING, *map(unshared, writer.places)]
        return [substituted(v, registers) for v in self.mixed_by_step] or vectors

    @property
    def steady(self) -> None:
        """The same holds of this basis."""

    def _fields(self, writer: Writer, places: Sequence[Vec]) -> list[Vec]:
        """Behind an operator, V reads a momentum less the multiple of the gradient at which it would settle."""
        if any((held := super().steady or {}).values()):
            slope = means(writer.full_grad(self._centre(places)))
            places = [v - held[k] * slope for k, v in enumerate(places)]
        return super()._fields(writer, places)

    @cached_property
    def bias(self) -> Fraction:
        """The multiple of sigma2^2 that clipping costs in a step.  It is 0 unless every call that clips has one."""
        world = self.world()
        places, _ = self.any_state(world)
        world.read(self.measure, places)
        for step in self.all_steps:
            world.run(step, places)
        sizes = [condition.size for condition in world.conditions if condition.name[0] == "bias"]
        calls = sum(isinstance(call.operator, OnBall) for step in self.all_steps for call in step.calls)
        return sizes[0] if len(sizes) == calls == self.period == 1 else ZERO

    def _probes(self, writer: Writer) -> list[Vec]:
        """V reads no result of an operator."""
        return []

    def _gives_slope(self, call: Call) -> bool:
        """A result of a fixed length counts as a gradient of 1."""
        return super()._gives_slope(call) or has_fixed_length(call.operator)

    def _has_slope(self, function: int) -> bool:
        """The progress of a theorem comes from f alone."""
        return function == OWN

    @property
    def centred_spans(self) -> Spans:
        """The directions of the state's unknowns.  None of them moves the virtual model."""
        start = {k: ONE for k, starts in enumerate(self.start) if starts}
        of_means = []
        for direction in self._directions[0]:
            move = sum((c * direction.get(k, ZERO) for k, c in self.virtual.items()), ZERO)
            of_means.append(added(direction, scaled(start, move), -1))
        return of_means, self.spans[1]


def _fading(v: Vec) -> Scalar:
    return fading_factor([*v.mean.values(), *v.dev.values()])


def has_fixed_length(operator: Operator | None) -> bool:
    """Whether its result stays as it is when its argument grows."""
    return isinstance(operator, (Sign, Normalise, Polar, Vote))


def _names_in(*expressions: sp.Expr | tuple[sp.Expr, ...]) -> set[str]:
    return {s.name for s in sp.Tuple(*expressions).free_symbols}


@dataclass(frozen=True)
class Chart:
    """A part of a statement's region.  With ``rounded``, its limit of the step is a monomial, and may be longer.

    With ``lasting``, the vectors of V lose their factors such as beta.  Else a weight may need a pole at beta = 0.
    A limit of the step is read as one of mu or of 1/n, where it can be, if that field is ``limited``.
    """

    statement: RateStatement
    cuts: tuple[Cut, ...] = ()
    rounded: bool = False
    lasting: bool = False
    limited: tuple[str, ...] = ()

    def _leaves_plain(self, field: str, parameter: Parameter, others: Iterable[Parameter]) -> bool:
        """Whether no limit has it, or else some are inverse to its variable, and free of the other plain ones."""
        own = [limit for limit in self.statement.limits if parameter.name in _names_in(limit)]
        if not own:
            return True
        taken = {parameter.name, *(other.name for other in others)}
        free = [limit for limit in self.statement.limits if taken.isdisjoint(_names_in(limit))]
        are_inverse = taken.isdisjoint(_names_in(*(limit * parameter.variable for limit in own)))
        return field in self.limited and bool(free) and are_inverse

    @cached_property
    def plain(self) -> dict[str, Parameter]:
        """The parameters that stand for mu and for n and do nothing else, by their field.

        With a sample of a fixed size, that of n is the size: n is then the size over a share.
        """
        statement = self.statement
        plain: dict[str, Parameter] = {}
        for field, parameter in itertools.product(PLAIN_FIELDS, statement.parameters):
            others = [value for name, value in statement.values.items() if name not in (field, "sampled")]
            is_alone = parameter.name not in _names_in(*others) and self._leaves_plain(field, parameter, plain.values())
            value = statement.values.get("sampled" if field == "n" and "sampled" in statement.values else field)
            if is_alone and getattr(value, "name", None) == parameter.name:
                plain[field] = parameter
        return plain

    @cached_property
    def parameters(self) -> list[Parameter]:
        """In the order of their variables, which follow t.  The plain ones come last."""
        plain = list(self.plain.values())
        return [*(parameter for parameter in self.statement.parameters if parameter not in plain), *plain]

    @property
    def count(self) -> int:
        """Of the variables."""
        return 1 + len(self.parameters)

    @cached_property
    def images(self) -> list[Exponents]:
        """The variables of the whole box, as monomials in those of the chart."""
        images = np.eye(self.count, dtype=int).tolist()
        for (i, j), image in itertools.product(self.cuts, images):
            image[j] += image[i]
        return list(map(tuple, images))

    @cached_property
    def _of_parameters(self) -> dict[str, Scalar]:
        """Before any limit bounds a plain one."""
        pairs = zip(self.parameters, self.images[1:], strict=True)
        return {parameter.name: parameter.value(monomial(image)) for parameter, image in pairs}

    @cached_property
    def _limits(self) -> list[Scalar]:
        """Those that are free of the plain parameters."""
        plain = {parameter.name for parameter in self.plain.values()}
        free = (limit for limit in self.statement.limits if plain.isdisjoint(_names_in(limit)))
        return [scalar_of(limit, self._of_parameters) for limit in free]

    def _limits_with(self, parameter: Parameter) -> dict[int, Scalar]:
        """The limits that have a plain parameter, by their numbers, where its variable is 1."""
        values = self._of_parameters | {parameter.name: parameter.value(ONE)}
        numbered = enumerate(self.statement.limits)
        return {k: scalar_of(limit, values) for k, limit in numbered if parameter.name in _names_in(limit)}

    def _least(self, limits: Iterable[Scalar]) -> Scalar:
        return min(limits, key=lambda limit: value_at(limit, [NEAR_ZERO] * self.count))

    @cached_property
    def binding(self) -> dict[Parameter, int]:
        """The plain parameters whose variable is the step size over a limit, and the number of that limit."""
        binding = {}
        for parameter in self.plain.values():
            limits = self._limits_with(parameter)
            least = self._least([self._step_size, *limits.values()])
            if sign(self._step_size - least) == 1:
                binding[parameter] = next(k for k, limit in limits.items() if limit == least)
        return binding

    @property
    def keeps_limits(self) -> bool:
        """Whether the step stays within the limits that have a plain parameter."""
        own = (self._limits_with(one).keys() for one in self.plain.values())
        limits = (self.scalar(self.statement.limits[number]) for number in itertools.chain(*own))
        return all(sign(limit - self._step_size) in (0, 1) for limit in limits)

    @cached_property
    def limit(self) -> Scalar:
        """Of the step size.  It is at least one of the statement's limits."""
        if not self._limits:
            own = self.statement.values.get(STEP_SIZE, getattr(self.statement.question.hyper, STEP_SIZE, ONE))
            return scalar_of(own, self._of_parameters)
        least = self._least(self._limits)
        if not self.rounded:
            return least
        leading = monomial(order_of(least, self.count))
        corners = itertools.product((ZERO, ONE), repeat=self.count)
        try:
            largest = max(value_at(least / leading, corner) for corner in corners)
        except ZeroDivisionError:
            return least
        candidates = (rounding * largest * leading for rounding in ROUNDINGS)
        return next((limit for limit in candidates if sign(limit - least) in (0, 1)), least)

    @cached_property
    def _step_size(self) -> Scalar:
        return monomial(self.images[0]) * self.limit if self._limits else self.limit

    @cached_property
    def values(self) -> dict[str, Scalar]:
        """Of the parameters and the step size."""
        values = {"L": ONE, **self._of_parameters, STEP_SIZE: self._step_size}
        for parameter, number in self.binding.items():
            variable = monomial(self.images[1 + self.parameters.index(parameter)])
            values[parameter.name] = parameter.value(variable * self._limits_with(parameter)[number] / self._step_size)
        return values

    def scalar(self, expression: sp.Expr) -> Scalar:
        """An expression of the statement."""
        return scalar_of(expression, self.values)

    @cached_property
    def _fields(self) -> dict[str, object]:
        return {
            name: tuple(map(self.scalar, value)) if isinstance(value, tuple) else self.scalar(value)
            for name, value in self.statement.values.items()
        }

    @cached_property
    def question(self) -> Question:
        """The statement's, with functions in place of its numbers."""
        question = self.statement.question
        step_size = {STEP_SIZE: self.values[STEP_SIZE]} if STEP_SIZE in question.hyper._fields else {}
        return with_values(question, self._fields | step_size)

    @cached_property
    def round(self) -> RoundInLetters:
        """The method on its problems."""
        statement = self.statement
        question = self.question.assuming(mu=ZERO)
        mu = self.question.setting.mu
        sample = SampleWithAbsentWorkers if statement.counts_absent_workers else SampleInLetters
        return RoundInLetters(
            question, statement.ahead, statement.one_matrix, True, strong=mu, lasting=self.lasting, sample_type=sample
        )

    @cached_property
    def _programs(self) -> dict[Shape, RateProgram]:
        return {}

    def program(self, factors: tuple[Fraction, ...], band: int) -> RateProgram:
        """It keeps its inequalities, for all forms of a proof."""
        shape = Shape(self.statement.take, factors, self.statement.lag, band, self.settles_slowly)
        return self._programs.setdefault(shape, RateProgram(self.round, shape))

    @property
    def has_fading_features(self) -> bool:
        """Whether V reads a vector that is 0 at an end of a range, such as beta times a momentum."""
        return not self.lasting and any(_fading(v) != 1 for v in self.round.features.vectors)

    @property
    def settles_slowly(self) -> bool:
        """Whether the second factor is slow enough for a queue.  Only so can U pay for a momentum behind it."""
        return "tau" in self.statement.values and self.round.gathers_arrivals

    def factors(self, count: int) -> tuple[Scalar, ...]:
        """q, and perhaps a faster one: about the q of the longest step at mu = L."""
        statement = self.statement
        if statement.take is not Take.LAST:
            return (ONE,)
        q = self.scalar(statement.factor)
        if count == 1:
            return (q,)
        strongest = dict.fromkeys(_names_in(*(statement.values.get(name, sp.S.One) for name in ("mu", "pl"))), ONE)
        limit = self._least([self.limit, *(self._limits_with(self.plain["mu"]).values() if "mu" in self.plain else ())])
        if "tau" in statement.values and not self.settles_slowly:  # the fields settle as fast as without the delay
            values = self._of_parameters | {one.name: one.value(ONE) for one in self.plain.values()} | {"tau": ONE}
            limit = self._least(scalar_of(one, values) for one in statement.limits)
        progress = 1 - scalar_of(statement.factor, self.values | strongest | {STEP_SIZE: limit})
        order = order_of(progress, self.count)
        if self.settles_slowly:  # by each share once, at most
            shares = self.scalar(sp.Mul(*(one.share for one in statement.parameters)))
            return q, 1 - LEAST_SETTLING * monomial(tuple(map(min, order, order_of(shares, self.count))))
        leading = monomial(order)
        size = value_at(progress / leading, [ZERO] * self.count)
        settling = min(ONE, max(LEAST_SETTLING, size)) * leading
        return q, 1 - (settling if sign(q - 1 + settling) == 1 else progress)

    # --- cuts --------------------------------------------------------------------------------------------------------

    def cut(self, cut: Cut) -> list[Chart]:
        """Two charts that cover this one."""
        return [replace(self, cuts=(*self.cuts, side)) for side in (cut, cut[::-1])]

    @property
    def needed_cut(self) -> Cut | None:
        """One that leads towards a chart in which the step size and all denominators have one leading monomial."""
        fields = [value for value in self._fields.values() if isinstance(value, Sym)]
        limits = [limit for limit in self._limits if isinstance(limit, Sym)]
        polynomials = [*(value.bottom for value in (*fields, *limits)), *(limit.top for limit in limits)]
        sums = [list(terms_of(polynomial)) for polynomial in polynomials]
        sums.append([order_of(1 / limit, self.count) for limit in self._limits])
        for parameter in self.plain.values():
            rivals = [self._step_size, *self._limits_with(parameter).values()]
            sums.append([order_of(1 / rival, self.count) for rival in rivals])
        for first, *others in (sorted(terms, key=sum) for terms in sums if terms):
            for other in (other for other in others if not divides(first, other)):
                differences = [a - b for a, b in zip(first, other, strict=True)]
                return differences.index(max(differences)), differences.index(min(differences))
        return None

    # --- faces -------------------------------------------------------------------------------------------------------

    def tested(self) -> list[Scalar]:
        """The functions that the step or the measure compares with 0 or divides by, and that vanish somewhere.

        The reading does not hold there.
        """
        round = self.round
        hyper = at_exact(round.question.hyper, 0)
        tested: list[Scalar] = []
        for t in range(round.period * (1 + round.first_rounds)):
            for graph, numbers in round.question.method.program.exact_paths(hyper, t):
                tested += _tested(graph, numbers)
        of_round = [] if round.setting.summed is None else two_paths(round.question)
        for graph, numbers in (*of_round, *_paths_of_measure(round.question)):
            tested += _tested(graph, numbers)
        top = [ONE] * self.count
        return list(dict.fromkeys(one for one in tested if sign(one) is None or not value_at(one, top)))


def _paths_of_measure(question: Question) -> list[Path]:
    """Those of a user's measure.  Ours compare nothing."""
    measure = get_measure(question.measure)
    if not isinstance(measure, TracedMeasure):
        return []
    hyper = at_exact(question.hyper, 0)
    paths = _exact_paths(measure, question.method.state, hyper, lambda: float(question.setting.delta or ONE))
    if not paths:
        raise Unsupported("a rate for all parameters, if the measure hands one to code that cannot be traced")
    return paths


def _tested(graph: Graph, numbers: list[Scalar]) -> Iterator[Sym]:
    for node in graph.nodes:
        operands = [numbers[k] for k in node.args]
        if node.op == "chance" or not any(isinstance(operand, Sym) for operand in operands):
            continue
        if node.op in ("pin", "ufunc"):
            raise Unsupported("a rate for all parameters, if the step hands one to code that cannot be traced")
        if node.op == "truediv" and isinstance(operands[1], Sym):
            yield operands[1]
        if node.op == "pow" and isinstance(operands[0], Sym) and operands[1] < 0:
            yield operands[0]
        if node.op in (*COMPARISONS, "test"):
            first, *second = (Fraction(one) if isinstance(one, float) else one for one in operands)
            difference = first - sum(second)
            if isinstance(difference, Sym):
                yield difference
