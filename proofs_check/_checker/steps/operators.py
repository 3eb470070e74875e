"""The calls of nonlinear operators, such as signs and clipping.

A call is ["operate", argument, [name, numbers...], further arguments, whether it is made once for all workers].
The problem may have three more fields: "d", the dimension; "norm", such as ["spectral", rows], in which the workers'
functions are L-smooth; and "operators", the inequalities of those that are not built in, which are then assumed.

A use of an operator is known by the number k of its call and a role r: 0 for the call itself, 1 for the maximiser with
which it is compared, and 2 for the operator at the argument without its noise.
``builtin_operators.py`` has the inequalities of
each operator, and ``conditions/of_operators.py`` the conditions that name them.

A theorem for all parameters may have "d": "d".  Its bound is then linear in d, as it is in sigma2, and the constants of
the inequalities are charged to that letter.  Otherwise they are charged to "1".
"""

import json
import re
from collections.abc import Sequence
from fractions import Fraction
from typing import NamedTuple, Protocol, cast

from verify_rates.proofs_check._checker.algebra.vectors import (
    BOTH,
    DEVIATION,
    MEAN,
    Made,
    Number,
    Past,
    Vector,
    added,
    deviation_of,
    mean_of,
)
from verify_rates.proofs_check._checker.steps.builtin_operators import (
    BUILT_IN,
    Inequality,
    Known,
    Slots,
    growth_of,
    less,
    with_any_noise,
    with_noise,
)
from verify_rates.proofs_check.checker import Refused, _index, _keys, _list, _need, fraction, vector

FIELDS = ("d", "norm", "operators")  # of the problem, and optional
FLAGS = ("repeats", "pools", "draws")
SQUARED_NOISE = "sigma2^2"  # a letter of a bound
MAX_ARGUMENTS = 16
CALLED, COMPARED, WITHOUT_NOISE = range(3)
Spec = tuple[str | Number, ...]  # the name of an operator, and its numbers


class Operation(NamedTuple):
    """What a call says beside its first argument."""

    spec: Spec
    more: list[Vector]
    shared: bool


def _spec(data: object) -> Spec:
    name, *numbers = _list(data, "an operator")
    return (str(name), *(fraction(number, "a number of an operator") for number in numbers))


def name_of(spec: Spec) -> str:
    """An operator with its numbers, for the sentence.  A name that is not plain stands in quotes."""
    name, *numbers = spec
    text = str(name) if re.fullmatch(r"[\w.<>]+", str(name)) else json.dumps(name)
    are_numbers = all(isinstance(number, Fraction) for number in numbers)
    return f"{text}({', '.join(map(str, numbers))})" if numbers and are_numbers else text


def operation_of(details: Sequence[object], registers: int) -> Operation:
    """The operation that the last three entries of a call state."""
    spec, more, shared = _list(list(details), "the details of a call of operate", 3)
    _need(isinstance(shared, bool), "a call of operate says whether it is shared")
    vectors = [tuple(vector(v, (registers, registers), "an argument")) for v in _list(more, "further arguments")]
    return Operation(_spec(spec), vectors, bool(shared))


def _declared_inequalities(rows: object, *uses: Slots) -> list[Inequality]:
    """The inequalities ``0 <= constant + sum c <u, v>`` that a certificate declares, for one use or for two.

    They are written over slots.  Each use has its arguments, its result, and one slot that is empty.
    """
    slots = [v for use in uses for v in (*use.arguments, use.u, use.best)]

    def filled(entry: object) -> Vector:
        of_means, of_deviations = vector(entry, (len(slots), len(slots)), "a vector of an inequality")
        means = [(c, mean_of(slots[k])) for k, c in of_means.items()]
        deviations = [(c, deviation_of(slots[k])) for k, c in of_deviations.items()]
        return added(*means, *deviations)

    inequalities: list[Inequality] = []
    for row in _list(rows, "inequalities"):
        constant, terms = _list(row, "an inequality", 2)
        products = (_list(term, "a product", 3) for term in _list(terms, "products"))
        inequalities.append((fraction(constant), [(fraction(c), filled(u), filled(v)) for c, u, v in products]))
    return inequalities


def _declared(data: dict) -> Known:
    """An operator that is not built in.  All that the certificate says of it is assumed."""
    arguments = _index(data["arguments"], MAX_ARGUMENTS + 1, "the number of arguments")
    has_flags = all(isinstance(data[flag], bool) for flag in FLAGS)
    _need(arguments and has_flags, "an operator has arguments and three flags")
    of_mean, of_deviation = (fraction(c) for c in _list(data["mean"], "the mean of an operator", 2))
    return Known(
        each=lambda a: _declared_inequalities(data["each"], a),
        pair=lambda a, b: _declared_inequalities(data["pair"], a, b),
        arguments=arguments,
        repeats=data["repeats"],
        pools=data["pools"],
        mean=(of_mean, of_deviation) if data["draws"] else None,
    )


def is_local(known: Known) -> bool:
    """Whether a worker's result is taken to read only that worker's arguments.  No inequality implies this."""
    if known.mean:
        return bool(known.mean[MEAN] == known.mean[DEVIATION])
    return known.repeats and not known.pools


class Operators:
    """What a problem says about operators.

    Attributes
    ----------
    letter : to which the constants of their inequalities are charged.
    d : the dimension.  Where it is a letter, this is 1.
    norm : the name and the rows of the norm in which the functions are smooth, if that is not the Euclidean one.
    """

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
            self.norm = (str(name), fraction(rows, "rows"))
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

    def draws(self, spec: Spec) -> bool:
        """Whether the result of an operator has a part with the mean 0 that the workers draw."""
        return self.known(spec).mean is not None


class Host(Protocol):
    """What the calls need of a run (``script_interpreter.py``)."""

    draws: list[int]
    calls: list[Made]

    def joint_past(self, vectors: Sequence[Vector]) -> Past: ...

    def whole_past(self) -> Past: ...

    def precedes(self, v: Vector, draw: int) -> bool: ...

    def unknown(self, past: Past | None = None, sides: Sequence[int] = ...) -> Vector: ...

    def draw(self, at: Vector, shared: bool = False) -> Vector: ...


class Use(NamedTuple):
    """An operator, and the vectors of one application."""

    spec: Spec
    known: Known
    slots: Slots


class Noisy(NamedTuple):
    """An argument as ``centre + factor * noise``, where the noise is a worker's own or the mean over all workers."""

    centre: Vector
    factor: Fraction
    is_averaged: bool
    draw: int


class Calls:
    """The uses of operators in one run, by the number of the call and the role."""

    def __init__(self, run: Host, operators: Operators) -> None:
        self.run = run
        self.operators = operators
        self.uses: dict[tuple[int, int], Use] = {}

    def result(self, spec: Spec, arguments: Sequence[Vector], shared: bool, label: tuple[int, int]) -> Vector:
        """The result of a use.  A function gives equal results for equal arguments, and other operators new ones."""
        known = self.operators.known(spec)
        _need(len(arguments) == known.arguments, f"{spec[0]} takes {known.arguments} vectors")
        are_shared = not any(v[DEVIATION] for v in arguments)
        _need(are_shared or not shared, "a call for all workers at once takes shared vectors")

        is_function = known.repeats and known.mean is None
        equal = (use for use in self.uses.values() if use.spec == spec and use.slots.arguments == arguments)
        earlier = next(equal, None) if is_function and not known.varies else None
        is_common = shared or known.pools or (is_function and are_shared)
        self.uses[label] = earlier or Use(spec, known, self._slots(known, arguments, is_common, label[0]))
        return self.uses[label].slots.u

    def _past_of_result(self, known: Known, arguments: Sequence[Vector]) -> Past:
        """The draws on which the result may depend, beside a draw of its own."""
        if not known.repeats and known.mean is None:  # an attacker knows all that any worker has drawn
            return self.run.whole_past()
        own, others = self.run.joint_past(arguments)
        return own, others if is_local(known) else own

    def _slots(self, known: Known, arguments: Sequence[Vector], is_common: bool, call: int) -> Slots:
        """New unknowns for the result and for the hidden vectors.  With ``is_common``, all workers get the same."""
        run, v = self.run, arguments[0]
        past = self._past_of_result(known, arguments)
        sides = (MEAN,) if is_common else BOTH
        u = run.unknown(past, sides)
        if known.centred:
            u = added((1, mean_of(v)), (1, u))
        if known.mean:
            _need(not known.pools, "an operator may pool or draw, but not both")
            expectation = added((known.mean[MEAN], mean_of(v)), (known.mean[DEVIATION], deviation_of(v)))
            u = added((1, expectation), (1, run.draw(u, is_common)))
        slots = Slots(arguments, u, [run.unknown(past, sides) for _ in range(known.hidden)])
        if known.compared is None:
            return slots
        spec, argument = known.compared(slots)
        return slots._replace(best=self.result(spec, [argument], False, (call, COMPARED)))

    def latest_noise(self, call: int) -> Noisy | None:
        """The argument of a call, split into the noise of the latest gradient and the rest.  None without noise."""
        noises = [made.change for made in self.run.calls[:call] if made.word == "grad"]
        if not noises:
            return None
        v = self.use(call, CALLED).slots.v
        (unknown,) = noises[-1][MEAN]
        factor = v[MEAN].get(unknown, Fraction(0))
        is_averaged = unknown not in v[DEVIATION]
        noise = mean_of(noises[-1]) if is_averaged else noises[-1]
        return Noisy(added((1, v), (-factor, noise)), factor, is_averaged, self.run.draws.index(unknown))

    def is_noise_last(self, call: int) -> bool:
        """Whether there is such a noise, and the rest is known before it is drawn."""
        noisy = self.latest_noise(call)
        return noisy is not None and self.run.precedes(noisy.centre, noisy.draw)

    def use(self, call: int, role: int) -> Use:
        """A use that a condition names.  That without the noise is made when it is first named."""
        if role == WITHOUT_NOISE and (call, role) not in self.uses:
            _need(self.use(call, CALLED).known.clips, "only a projection is compared with its value without noise")
            _need(self.is_noise_last(call), "the noise must come before this call, and after the rest of its argument")
            centre = cast(Noisy, self.latest_noise(call)).centre
            self.result(self.use(call, CALLED).spec, [centre], False, (call, role))
        _need((call, role) in self.uses, f"call {call} has no operator in the role {role}")
        return self.uses[call, role]

    def one_call(self, call: int, role: int, number: int) -> Inequality:
        """One of the inequalities that the operator lists for a single use."""
        use = self.use(call, role)
        return _numbered(use.known.each(use.slots), number)

    def two_calls(self, call: int, role: int, other_call: int, other_role: int, number: int) -> Inequality:
        """One of the inequalities that it lists for two uses."""
        first, second = self.use(call, role), self.use(other_call, other_role)
        return _numbered(first.known.pair(first.slots, second.slots), number)

    def noisy_call(self, call: int, number: int, sigma2: Fraction, n: Number) -> Inequality:
        """One of the inequalities of a projection that hold on average over the latest noise."""
        return _numbered(list(with_noise(*self._projected(call, sigma2, n))), number)

    def bias(self, call: int, sigma2: Fraction, n: Number) -> Inequality:
        """The inequality of a projection whose constant grows like the square of sigma2."""
        return with_any_noise(*self._projected(call, sigma2, n))

    def _projected(self, call: int, sigma2: Fraction, n: Number) -> tuple[Vector, Vector, Vector, Fraction]:
        """The result, the argument without its noise, the result there, and the variance of the argument."""
        centre, factor, is_averaged, _ = cast(Noisy, self.latest_noise(call))
        variance = factor * factor * sigma2 / (n if is_averaged else 1)
        return self.use(call, CALLED).slots.u, centre, self.use(call, WITHOUT_NOISE).slots.u, variance

    def length(self, x: Vector, y: Vector) -> Number | None:
        """A bound on every worker's ``x - y`` in the problem's norm.  None unless that is made of bounded results.

        A result u with the factors a of its mean and b of its deviation enters as b u_i + (a - b) mean(u).  Both u_i
        and mean(u) lie in the operator's ball.
        """
        radii: dict[int, Number] = {}  # by the unknown of a result
        for _, known, slots in self.uses.values():
            if known.ball and known.ball[0] == self.operators.norm:
                radii[min(slots.u[MEAN])] = known.ball[1]
        means, deviations = less(x, y)
        if not radii.keys() >= {*means, *deviations}:
            return None
        total: Number = 0
        for k, radius in radii.items():
            of_mean, of_deviation = means.get(k, Fraction(0)), deviations.get(k, Fraction(0))
            total += radius * (abs(of_deviation) + abs(of_mean - of_deviation))
        return total


def _numbered(inequalities: Sequence[Inequality], number: int) -> Inequality:
    return inequalities[_index(number, len(inequalities), "an inequality of an operator")]
