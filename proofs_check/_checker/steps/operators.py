"""The calls of operators in the independent checker of rates.  Like it, this uses the standard library alone.

A call is ["operate", argument, [name, numbers...], further arguments, whether it is made once for all workers].
The problem may have three more fields: "d", the dimension; "norm", such as ["spectral", rows], in which the workers'
functions are L-smooth; and "operators", the inequalities of those that are not built in, which are then assumed.

A use of an operator is known by the number k of its call and a role r: 0 for the call itself, 1 for the maximiser with
which it is compared, and 2 for the operator at the argument without its noise.  The conditions are these:

    one call k r m          inequality m of that use            two calls k r l s m     of two uses of one operator
    noisy call k m          the bias of a projection, if its argument is the latest noise plus something earlier
    bias k                  the same for a noise of any size; it is charged to sigma2^2
    value in norm i j m     |f_i - f_j - <g_j, x_i - x_j>| <= L rho^2/2, on side m
    gradient in norm i j    |g_i - g_j|^2 <= L^2 rho^2

Here x_i - x_j is a combination of results that are bounded in the problem's norm, which gives its length rho.
For example, a step along a sign vector has the length gamma in the max norm.  ``known.py`` has the inequalities.

A theorem for all parameters may have "d": "d".  Its bound is then linear in d, as it is in sigma2, and the constants of
the inequalities are charged to that letter.  Otherwise they are charged to "1".
"""

from __future__ import annotations

from collections.abc import Sequence
from fractions import Fraction
from typing import NamedTuple, Protocol

from verify_rates.proofs_check._checker.steps.known import (
    BUILT_IN,
    Inequality,
    Known,
    Number,
    Slots,
    Vector,
    growth_of,
    less,
    linear,
    with_any_noise,
    with_noise,
)
from verify_rates.proofs_check.checker import Refused, _index, _keys, _list, _need, fraction, vector

FIELDS = ("d", "norm", "operators")  # of the problem, and optional
FLAGS = ("repeats", "pools", "draws")
SQUARED_NOISE = "sigma2^2"  # a letter of a bound
MAX_ARGUMENTS = 16
MEAN, DEVIATION = 0, 1
CALLED, COMPARED, WITHOUT_NOISE = range(3)
Spec = tuple[str | Number, ...]  # the name of an operator, and its numbers
Past = tuple[set[int], set[int]]


class Operation(NamedTuple):
    """What a call says beside its first argument."""

    spec: Spec
    more: list[Vector]
    shared: bool


def _spec(data: object) -> Spec:
    name, *numbers = _list(data, "an operator")
    return (str(name), *(fraction(number, "a number of an operator") for number in numbers))


def operation_of(details: Sequence[object], registers: int) -> Operation:
    """From the end of a call."""
    spec, more, shared = _list(list(details), "the details of a call of operate", 3)
    _need(isinstance(shared, bool), "a call of operate says whether it is shared")
    vectors = [tuple(vector(v, (registers, registers), "an argument")) for v in _list(more, "further arguments")]
    return Operation(_spec(spec), vectors, bool(shared))


def _declared(data: dict) -> Known:
    """Its inequalities are written over slots: the arguments, the result and an empty one, for each call."""
    arguments = _index(data["arguments"], MAX_ARGUMENTS + 1, "the number of arguments")
    _need(
        arguments and all(isinstance(data[flag], bool) for flag in FLAGS), "an operator has arguments and three flags"
    )

    def stated(rows: object, *uses: Slots) -> list[Inequality]:
        slots = [v for use in uses for v in (*use.arguments, use.u, use.best)]

        def filled(entry: object) -> Vector:
            sides = vector(entry, (len(slots), len(slots)), "a vector of an inequality")
            return tuple(linear(*((c, slots[k]) for k, c in side.items()))[j] for j, side in enumerate(sides))

        inequalities: list[Inequality] = []
        for constant, terms in (_list(row, "an inequality", 2) for row in _list(rows, "inequalities")):
            products = (_list(term, "a product", 3) for term in _list(terms, "products"))
            inequalities.append((fraction(constant), [(fraction(c), filled(u), filled(v)) for c, u, v in products]))
        return inequalities

    of_mean, of_deviation = (fraction(c) for c in _list(data["mean"], "the mean of an operator", 2))
    return Known(
        each=lambda a: stated(data["each"], a),
        pair=lambda a, b: stated(data["pair"], a, b),
        arguments=arguments,
        repeats=data["repeats"],
        pools=data["pools"],
        mean=(of_mean, of_deviation) if data["draws"] else None,
    )


class Operators:
    """What a problem says about operators."""

    def __init__(self, problem: dict, in_letters: bool = False) -> None:
        self.in_letters = in_letters
        if in_letters:
            is_plain = problem.keys().isdisjoint(("norm", "operators"))
            _need(is_plain, "a theorem has the Euclidean norm, and no declared operator")
        self.letter = "d" if in_letters and problem.get("d") == "d" else "1"
        self.d = fraction("1" if self.letter == "d" else problem["d"], "d") if "d" in problem else None
        _need(self.d is None or (self.d >= 1 and self.d.denominator == 1), "d must be a whole number")
        self.norm = None
        if "norm" in problem:
            name, rows = _list(problem["norm"], "the norm", 2)
            _need(name in ("max", "spectral") and problem["functions"] == "smooth", "the norm is max or spectral")
            self.norm = (name, fraction(rows, "rows"))
        self.declared: dict[Spec, Known] = {}
        for entry in _list(problem.get("operators", []), "operators"):
            data = _keys(entry, ("operator", "arguments", *FLAGS, "mean", "each", "pair"), "an operator")
            spec = _spec(data["operator"])
            _need(spec[0] not in BUILT_IN and spec not in self.declared, f"the operator {spec[0]} is defined twice")
            self.declared[spec] = _declared(data)

    def _dimension(self) -> int:
        if self.d is None:
            raise Refused("the certificate has no dimension")
        return int(self.d)

    def known(self, spec: Spec) -> Known:
        """The operator of a name and numbers."""
        name, *numbers = spec
        if self.in_letters:
            growth_of(name)
            _need(name != "polar" or self.letter != "d", "the shape of a matrix needs a number for d")
        elif spec in self.declared:
            return self.declared[spec]
        _need(name in BUILT_IN, f"there is no operator {name!r}")
        return BUILT_IN[str(name)](self._dimension, *numbers)

    @property
    def clauses(self) -> list[str]:
        """For the proved sentence."""
        clauses = [f"the dimension is {'d' if self.letter == 'd' else self.d}"] if self.d else []
        if self.norm:
            name, rows = self.norm
            clauses.append(f"L is measured in the {name} norm" + f" of matrices with {rows} rows" * (name != "max"))
        names = (f"{name}({', '.join(map(str, numbers))})" for name, *numbers in self.declared)
        return [*clauses, *(f"{name} is ASSUMED to obey what the certificate declares of it" for name in names)]


class Host(Protocol):
    """What the calls need of a run."""

    draws: list[int]
    calls: list[tuple[str, Vector, Vector]]

    def past(self, v: Vector) -> Past: ...

    def unknown(self, past: Past | None = None, sides: Sequence[int] = ...) -> Vector: ...

    def draw(self, at: Vector, shared: bool = False) -> Vector: ...


class _Use(NamedTuple):
    spec: Spec
    known: Known
    slots: Slots


class Calls:
    """The uses of operators in one run."""

    def __init__(self, run: Host, operators: Operators) -> None:
        self.run = run
        self.operators = operators
        self.uses: dict[tuple[int, int], _Use] = {}

    def result(self, spec: Spec, arguments: Sequence[Vector], shared: bool, label: tuple[int, int]) -> Vector:
        """A function gives equal results for equal arguments.  Any other operator gives a new one."""
        known = self.operators.known(spec)
        _need(len(arguments) == known.arguments, f"{spec[0]} takes {known.arguments} vectors")
        is_alike = not any(v[DEVIATION] for v in arguments)
        _need(is_alike or not shared, "a call for all workers at once takes shared vectors")
        is_function = known.repeats and known.mean is None
        equal = (use for use in self.uses.values() if use.spec == spec and use.slots.arguments == arguments)
        earlier = next(equal, None) if is_function else None
        common = shared or known.pools or (is_function and is_alike)
        self.uses[label] = earlier or _Use(spec, known, self._slots(known, arguments, common, label[0]))
        return self.uses[label].slots.u

    def _slots(self, known: Known, arguments: Sequence[Vector], common: bool, call: int) -> Slots:
        run = self.run
        own, others = (set().union(*sets) for sets in zip(*map(run.past, arguments), strict=True))
        if not known.repeats and known.mean is None:  # an attacker knows all that any worker has drawn
            own = others = set(range(len(run.draws)))
        if known.mean and known.mean[MEAN] != known.mean[DEVIATION]:
            others = own
        sides = (MEAN,) if common else (MEAN, DEVIATION)
        u = run.unknown((own, others), sides)
        if known.centred:
            u = linear((1, (arguments[0][MEAN], {})), (1, u))
        if known.mean:
            _need(not known.pools, "an operator may pool or draw, but not both")
            v = arguments[0]
            u = linear(
                (known.mean[MEAN], (v[MEAN], {})), (known.mean[DEVIATION], ({}, v[DEVIATION])), (1, run.draw(u, common))
            )
        slots = Slots(arguments, u, [run.unknown((own, others), sides) for _ in range(known.hidden)])
        if known.compared is None:
            return slots
        spec, argument = known.compared(slots)
        return slots._replace(best=self.result(spec, [argument], False, (call, COMPARED)))

    def _without_noise(self, call: int) -> tuple[Vector, Fraction, bool]:
        """The argument less the latest noise of a gradient, that noise's factor, and whether it was averaged."""
        run, v = self.run, self._use(call, CALLED).slots.v
        noises = [change for word, _, change in run.calls[:call] if word == "grad"]
        _need(noises, "no noise comes before this call")
        (k,) = noises[-1][MEAN]
        factor = v[MEAN].get(k, Fraction(0))
        is_averaged = k not in v[DEVIATION]
        centre = linear((1, v), (-factor, (noises[-1][MEAN], {}) if is_averaged else noises[-1]))
        _need(all(t < run.draws.index(k) for t in run.past(centre)[0]), "the noise must come after the rest")
        return centre, factor, is_averaged

    def _use(self, call: int, role: int) -> _Use:
        if role == WITHOUT_NOISE and (call, role) not in self.uses:
            self.result(self._use(call, CALLED).spec, [self._without_noise(call)[0]], False, (call, role))
        _need((call, role) in self.uses, f"call {call} has no operator in the role {role}")
        return self.uses[call, role]

    def one_call(self, call: int, role: int, number: int) -> Inequality:
        """An inequality of one use."""
        use = self._use(call, role)
        return _numbered(use.known.each(use.slots), number)

    def two_calls(self, call: int, role: int, other_call: int, other_role: int, number: int) -> Inequality:
        """An inequality of two uses."""
        a, b = self._use(call, role), self._use(other_call, other_role)
        _need(a.spec == b.spec and a.known.mean is None, "two calls need one operator that does not draw")
        return _numbered(a.known.pair(a.slots, b.slots), number)

    def noisy_call(self, call: int, number: int, sigma2: Fraction, n: Number) -> Inequality:
        """An inequality that holds on average over the latest noise."""
        return _numbered(list(with_noise(*self._projected(call, sigma2, n))), number)

    def bias(self, call: int, sigma2: Fraction, n: Number) -> Inequality:
        """One whose constant grows like the square of sigma2."""
        return with_any_noise(*self._projected(call, sigma2, n))

    def _projected(self, call: int, sigma2: Fraction, n: Number) -> tuple[Vector, Vector, Vector, Fraction]:
        """The result, the argument without its noise, the result there, and the variance."""
        use = self._use(call, CALLED)
        _need(use.known.clips, f"{use.spec[0]} is no projection")
        centre, factor, is_averaged = self._without_noise(call)
        variance = factor * factor * sigma2 / (n if is_averaged else 1)
        return use.slots.u, centre, self._use(call, WITHOUT_NOISE).slots.u, variance

    def length(self, x: Vector, y: Vector) -> Number:
        """A bound on every worker's ``x - y`` in the problem's norm."""
        radii: dict[int, Number] = {}
        for _, known, slots in self.uses.values():
            if known.ball and known.ball[0] == self.operators.norm:
                radii[min(slots.u[MEAN])] = known.ball[1]
        means, deviations = less(x, y)
        _need({*means, *deviations} <= radii.keys(), "these points do not differ by bounded results alone")
        own = {k: deviations.get(k, Fraction(0)) for k in radii}
        return sum(radius * (abs(own[k]) + abs(means.get(k, Fraction(0)) - own[k])) for k, radius in radii.items())


def _numbered(inequalities: Sequence[Inequality], number: int) -> Inequality:
    return inequalities[_index(number, len(inequalities), "an inequality of an operator")]
