"""Adam's quotient, from the running mean of squares that its step keeps.

All products and roots act entry by entry.  A method keeps ``v+ = theta v + (1 - theta) g^2``, which is not linear.  The
scripts keep two places instead, which start at 0 as v does:

    a+ = theta a + (1 - theta) g
    z+ = running_spread(z, g - a) = sqrt(theta z^2 + theta (1 - theta) (g - a)^2)

Then ``v = a^2 + z^2`` in every step.  The field "squares" of a certificate names these places.  This file checks that
all steps move them in this way, and that each call of a quotient has the inequalities that
``builtin_operators.py`` gives it.

**What a call stands for.**  ["adam_quotient", eps, most, low, high, c, late] of (m, a, z) is

    u = m/(sqrt(v + c') + e)       for some 0 <= c' <= c and low <= e <= high.

After s squares, "corrected_quotient" and "fading_quotient" are ``u sqrt(1 - theta^s)/(1 - beta^s)``.  If late is 1,
their e is added after that correction, so ``e <= high sqrt(1 - theta^s)``.  Since c', e and s may differ between two
calls, no two calls share their result.

**Its entries are at most ``most``.**  Let a momentum ``M+ = beta M + w g`` take each g that v takes, and let
``beta^2 < theta``.  By Cauchy-Schwarz and induction, ``M^2 <= F v`` for ``F = w^2/((1 - theta)(1 - beta^2/theta))``.
In the same way ``(p M + q g)^2 <= (p^2 F/theta + q^2/(1 - theta)) v+``.  The correction of the newest momentum keeps
this bound: after s squares F may be multiplied by ``1 - (beta^2/theta)^s``, and the product of that with
``1 - theta^s`` is at most ``(1 - beta^s)^2``.

**Its entries are large enough.**  ``sqrt(v + c') + e <= sqrt(v) + eps`` if ``sqrt(c) + high <= eps``.  The correction
only lengthens m.  It divides the root by ``sqrt(1 - theta^s)``, which is at least ``sqrt(1 - theta)``, at least
``|a|/sqrt(v)``, and at least ``sqrt(1 - k^2)`` for the *clock* ``k = ((1 + theta)/2)^s``.

**The mean of u^2 is near 1.**  This follows the telescoping sum of Defossez, Bottou, Bach and Usunier (2022).  Let m be
the newest momentum with ``w = 1 - beta`` and ``0 <= beta < theta``.  Let ``e >= E = 10^-16``, and ``K = 10^6``.  Write
``y = v + E^2``, ``N = m^2/y``, ``C = (1 - beta)/(theta - beta)`` and ``P = (1 - beta)/(1 - theta)``.  Then ``N <= P``.

1. By convexity ``N+ <= beta/theta N + (1 - beta) g^2/y+``.
2. ``(1 - theta) g^2/y+ <= 1 - theta y/y+ <= log(y+/y) + (1 - theta)/theta``.
3. So over T steps that end with ``y <= K^2``, the N add up to at most ``C T + C/(1 - theta) (log(K^2/E^2) + 1)``.
4. A step with ``y > K^2`` has ``|m| <= |a| + |a - m|``, and so ``N <= (1 + |a - m|/K)^2 <= C + P (a - m)^2/K^2``.
5. The correction gives ``u^2 <= N + P beta^s``, which adds at most ``1/(1 - theta)`` in all.

Split any stretch of steps after its last ``y <= K^2``.  Then ``u^2 - C - P (a - m)^2/K^2`` adds up to at most
``R = C/(1 - theta) (log(K^2/E^2) + 2)``.  So a *reserve* that starts at R in every entry, pays these terms and never
holds more than R does not run out.  Its sum over the entries is ``R |p|^2`` for some vector p.  A step writes this as a
free vector and two requirements, which are thus proved and not assumed.

A place starts at 0, so those of the clock and of the reserve hold ``1 - k`` and ``1 - p``.

``read_squares`` reads the field, and ``check_squares`` gives each step to ``SquaringStep``.  That tests the quotients
(``_quotient``), the next a, z, momenta and clock (``_check_next_state``), and the reserve (``_check_reserve``).
"""

from collections import defaultdict
from collections.abc import Iterator, Sequence
from fractions import Fraction
from typing import NamedTuple

from verify_rates.proofs_check._checker.algebra.vectors import BOTH, DEVIATION, MEAN, ZERO, Number, Vector, added
from verify_rates.proofs_check._checker.steps.builtin_operators import QUOTIENTS
from verify_rates.proofs_check._checker.steps.scripts import Call, Script
from verify_rates.proofs_check._checker.steps.stated_conditions import STATING
from verify_rates.proofs_check.checker import Refused, _index, _keys, _list, _need, fraction

LEAST_EPS = Fraction(1, 10**16)  # E
LARGE_ROOT = 10**6  # K
LOGARITHM = 104  # at least log(K^2/E^2) + 2
Terms = Sequence[tuple[Number, Vector]]  # the sum of c |v|^2


class Momentum(NamedTuple):
    """``M+ = beta M + weight g``.  Without a register it is g itself."""

    register: int | None
    beta: Fraction
    weight: Fraction


NEWEST_VECTOR = Momentum(None, Fraction(0), Fraction(1))


class RunningSquares(NamedTuple):
    """One running mean of squares, with the registers of its places.  ``paid_for`` is the momentum of the reserve."""

    theta: Fraction
    is_shared: bool
    mean: int
    spread: int
    momenta: list[Momentum]
    clock: int | None
    reserve: int | None
    paid_for: Momentum

    def held(self, register: int | None) -> Vector:
        """All that a register of this kind holds."""
        if register is None:
            return ZERO
        return {register: Fraction(1)}, {} if self.is_shared else {register: Fraction(1)}

    def newest(self, momentum: Momentum, g: Vector) -> Vector:
        """The momentum once it has taken g, scaled to the weight 1 - beta."""
        register, beta, weight = momentum
        return added((beta * (1 - beta) / weight, self.held(register)), (1 - beta, g))


class Taken(NamedTuple):
    """The squares as a call or the next state has them.  g is None if they are still those of the state."""

    squares: RunningSquares
    g: Vector | None


class Divided(NamedTuple):
    """A call of a quotient: its register, its numerator, the squares under its root, and its least e."""

    register: int
    m: Vector
    taken: Taken
    low: Number


def _shared(register: int) -> Vector:
    return {register: Fraction(1)}, {}


def read_squares(entry: object, start: Sequence[int]) -> RunningSquares:
    """One entry of the field "squares"."""

    def register_of(place: object) -> int:
        number = _index(place, len(start), "a place of the squares")
        _need(not start[number], "squares, their momenta, clock and reserve start at 0")
        return 1 + number

    data = _keys(entry, ("theta", "shared", "mean", "spread", "momenta", "clock", "reserve"), "the squares")
    theta = fraction(data["theta"], "theta")
    _need(0 < theta < 1 and isinstance(data["shared"], bool), "squares have 0 < theta < 1, and are shared or not")
    rows = (_list(row, "a momentum", 3) for row in _list(data["momenta"], "momenta"))
    momenta = [Momentum(register_of(place), fraction(beta), fraction(weight)) for place, beta, weight in rows]
    _need(all(one.beta**2 < theta and one.weight for one in momenta), "a momentum has beta^2 < theta, and a weight")
    clock = None if data["clock"] is None else register_of(data["clock"])
    reserve, paid_for = None, NEWEST_VECTOR
    if data["reserve"] is not None:
        place, number = _list(data["reserve"], "the reserve", 2)
        reserve = register_of(place)
        paid_for = NEWEST_VECTOR if number is None else momenta[_index(number, len(momenta), "a momentum")]
        _need(0 <= paid_for.beta < theta, "a reserve needs 0 <= beta < theta")
    mean, spread = register_of(data["mean"]), register_of(data["spread"])
    return RunningSquares(theta, bool(data["shared"]), mean, spread, momenta, clock, reserve, paid_for)


def check_squares(all_squares: Sequence[RunningSquares], steps: Sequence[Script], measure: Script, d: Number) -> bool:
    """Refuse unless the steps keep these squares, and their quotients are as stated.

    Returns whether they state further conditions than those of the reserves.
    """
    reserves = [one.reserve for one in all_squares if one.reserve]
    _need(len(set(reserves)) == len(reserves), "each running mean has a reserve of its own")
    _need(_registers(measure.inputs).isdisjoint(reserves), "the measure reads no reserve")
    operators = (call.operation.spec[0] for call in measure.calls if call.operation)
    _need(all(name not in QUOTIENTS for name in operators), "a quotient is derived only in a step, not in the measure")
    return any([SquaringStep(script, all_squares, d).states_more() for script in steps])


def _registers(vectors: Sequence[Vector]) -> set[int]:
    return {register for v in vectors for side in v for register in side}


def _inputs(call: Call) -> list[Vector]:
    """All vectors that a call reads."""
    vectors = [call.argument, call.gradient]
    if call.operation:
        vectors += call.operation.more
    if call.requirement:
        vectors += [v for _, v in call.requirement.squares] + [x for *_, x in call.requirement.values]
    return vectors


def _expanded(terms: Terms) -> dict[tuple[int, int, int], Number]:
    """The coefficient of each product of two registers, for the means and for the deviations."""
    total: dict[tuple[int, int, int], Number] = defaultdict(int)
    for c, v in terms:
        for side in BOTH:
            for i, left in v[side].items():
                for j, right in v[side].items():
                    total[side, i, j] += c * left * right
    return {product: c for product, c in total.items() if c}


class SquaringStep:
    """One step of a method that keeps squares."""

    def __init__(self, script: Script, all_squares: Sequence[RunningSquares], d: Number) -> None:
        self.after = dict(enumerate(script.vectors, 1))  # by the register of a place
        self.calls = dict(enumerate(script.calls, 1 + len(script.vectors)))  # by the register of the result
        self.all_squares = all_squares
        self.d = d

    def states_more(self) -> bool:
        """Check the step.  Returns whether it has a free vector or a requirement beside those of the reserves."""
        quotients = [self._quotient(register) for register in self.calls if self._name(register) in QUOTIENTS]
        proved: set[int] = set()
        for squares in self.all_squares:
            g = self._check_next_state(squares)
            if squares.reserve:
                proved.update(self._check_reserve(squares, squares.reserve, g, quotients))
        return any(call.word in STATING for register, call in self.calls.items() if register not in proved)

    def _name(self, register: int) -> object:
        """That of the operator whose result a register holds."""
        operation = self.calls[register].operation if register in self.calls else None
        return operation.spec[0] if operation else None

    def _one_less(self, register: int) -> Vector:
        """``1 - place``, with the step's first call of "ones"."""
        ones = next((register for register in self.calls if self._name(register) == "ones"), None)
        _need(ones, "a clock and a reserve need a call of ones")
        return added((1, _shared(ones or 0)), (-1, _shared(register)))

    # --- the squares and their momenta -------------------------------------------------------------------------------

    def _taken(self, squares: RunningSquares, a: Vector, z: Vector) -> Taken | None:
        """None unless ``a^2 + z^2`` is v, or ``theta v + (1 - theta) g^2`` for some g."""
        old_a, old_z, theta = squares.held(squares.mean), squares.held(squares.spread), squares.theta
        if (a, z) == (old_a, old_z):
            return Taken(squares, None)
        register = max(z[MEAN], default=0)
        call = self.calls.get(register)
        if not (call and call.operation and call.operation.spec == ("running_spread", theta)):
            return None
        g = added((1, call.operation.more[0]), (1, old_a))
        has_spread = z == squares.held(register) and call.argument == old_z
        has_mean = a == added((theta, old_a), (1 - theta, g))
        keeps_kind = not (squares.is_shared and g[DEVIATION])
        return Taken(squares, g) if has_spread and has_mean and keeps_kind else None

    def _next_clock(self, squares: RunningSquares, clock: int) -> Vector:
        """k, once a square is taken."""
        return added(((1 + squares.theta) / 2, self._one_less(clock)))

    def _check_next_state(self, squares: RunningSquares) -> Vector | None:
        """The momenta and the clock move just when the squares do.  Returns the g that they take."""
        taken = self._taken(squares, self.after[squares.mean], self.after[squares.spread])
        if taken is None:
            raise Refused("a step does not keep the running mean of squares")
        g = taken.g
        for register, beta, weight in squares.momenta:
            held = squares.held(register)
            expected = held if g is None else added((beta, held), (weight, g))
            _need(self.after[register or 0] == expected, "a momentum does not average the vector that is squared")
        if clock := squares.clock:
            expected = _shared(clock)
            if g is not None:  # the place grows by what k loses
                expected = added((1, expected), (1, self._one_less(clock)), (-1, self._next_clock(squares, clock)))
            _need(self.after[clock] == expected, "the clock does not count the squares")
        return g

    # --- quotients ---------------------------------------------------------------------------------------------------

    def _quotient(self, register: int) -> Divided:
        """Refuse unless the quotient that the call stands for has the entries that its first two numbers say."""
        call = self.calls[register]
        assert call.operation
        name, *numbers = call.operation.spec
        eps, most, low, high, under_root, late = map(fraction, _list(numbers, "the numbers of a quotient", 6))
        _need(0 <= low <= high and under_root >= 0 and late in (0, 1), "a quotient has no such numbers")
        m, (a, z, *clock) = call.argument, call.operation.more
        taken = next(filter(None, (self._taken(squares, a, z) for squares in self.all_squares)), None)
        if taken is None:
            raise Refused("a quotient divides by no running mean of squares")
        if name == "adam_quotient":
            largest = min(_largest_squares(m, taken), default=None)
            has_eps = _is_root_below(under_root, eps - high)
        else:
            largest = _largest_corrected_square(m, taken)
            has_eps = _is_below_after_correction(under_root, high, bool(late), taken.squares.theta, eps)
        _need(largest is not None and largest <= most**2, "the entries of a quotient may be larger")
        _need(has_eps, "a quotient has a larger eps")
        if name == "fading_quotient":
            squares = taken.squares
            _need(squares.clock and clock == [self._next_clock(squares, squares.clock)], "a quotient lacks its clock")
        return Divided(register, m, taken, low)

    # --- the reserve -------------------------------------------------------------------------------------------------

    def _check_reserve(
        self, squares: RunningSquares, reserve: int, g: Vector | None, quotients: Sequence[Divided]
    ) -> set[int]:
        """Returns the registers of its three calls: the free p+, ``|p+|^2 <= d``, and the payment."""
        if g is None:
            _need(self.after[reserve] == _shared(reserve), "a reserve changes only with the squares")
            self._require_unread({reserve}, reserve, set())
            return set()
        p = self._one_less(reserve)
        later = added((1, p), (1, _shared(reserve)), (-1, self.after[reserve]))
        free = max(later[MEAN], default=0)
        is_free = later == _shared(free) and free in self.calls and self.calls[free].word == "free"
        _need(is_free and all(register < free for register in _registers([g])), "the next reserve is a free vector")
        _need(self._is_implied(free + 1, [(1, later)], self.d), "a reserve is at most full")

        theta, beta = squares.theta, squares.paid_for.beta
        mean_square = (1 - beta) / (theta - beta)  # C
        size = mean_square / (1 - theta) * LOGARITHM  # R
        change = [(size, later), (-size, p)]
        costs = _costs(Taken(squares, g), [one for one in quotients if one.register < free])
        is_paid = any(self._is_implied(free + 2, [*change, *cost], self.d * mean_square) for cost in costs)
        _need(is_paid, "the lemma of the reserve does not give what a step requires")
        own = {free, free + 1, free + 2}
        self._require_unread({reserve, free}, reserve, own)
        return own

    def _is_implied(self, register: int, terms: Terms, bound: Number) -> bool:
        """Whether the call requires that these terms are at most the bound, or at most a larger number."""
        required = self.calls[register].requirement if register in self.calls else None
        if not required or required.is_equation or required.values:
            return False
        return _expanded(required.squares) == _expanded(terms) and required.bound >= bound

    def _require_unread(self, registers: set[int], reserve: int, own_calls: set[int]) -> None:
        """The lemma only says that some p exists, so the method must not depend on it."""
        read = [v for register, call in self.calls.items() if register not in own_calls for v in _inputs(call)]
        read += [v for register, v in self.after.items() if register != reserve]
        _need(_registers(read).isdisjoint(registers), "the method reads its reserve")


def _is_root_below(square: Number, limit: Number) -> bool:
    return limit >= 0 and square <= limit**2


def _largest_squares(m: Vector, taken: Taken) -> Iterator[Number]:
    """A bound on ``m^2/v`` for each momentum M with which m is ``p M + q g``."""
    squares, g = taken.squares, taken.g or ZERO
    theta = squares.theta
    for register, beta, weight in (NEWEST_VECTOR, *squares.momenta):
        of_g_alone = ((side, k) for side in BOTH for k in g[side] if k != register)
        q = next((Fraction(m[side].get(k, 0)) / g[side][k] for side, k in of_g_alone), Fraction(0))
        p = added((1, m), (-q, g))[MEAN].get(register or 0, 0)
        if m == added((p, squares.held(register)), (q, g)):
            of_momentum = p**2 * weight**2 / (1 - theta) / (1 - beta**2 / theta)  # p^2 F
            yield of_momentum if taken.g is None else of_momentum / theta + q**2 / (1 - theta)


def _largest_corrected_square(m: Vector, taken: Taken) -> Number:
    """The same with the correction, which is that of the one newest momentum that m is."""
    squares, g = taken
    betas = {one.beta for one in (NEWEST_VECTOR, *squares.momenta) if g and m == squares.newest(one, g)}
    _need(len(betas) == 1 and min(betas) >= 0, "only the newest momentum has a correction")
    (beta,) = betas
    return (1 - beta) ** 2 / (1 - squares.theta) / (1 - beta**2 / squares.theta)


def _is_below_after_correction(c: Fraction, high: Fraction, is_late: bool, theta: Fraction, eps: Fraction) -> bool:
    """Whether c and e count for at most eps.  What is divided along with the squares is largest in the first step."""
    if is_late:  # sqrt(c/(1 - theta)) + high <= eps
        return _is_root_below(c / (1 - theta), eps - high)
    room = eps**2 * (1 - theta) - high**2 - c  # for 2 high sqrt(c), in (sqrt(c) + high)^2 <= eps^2 (1 - theta)
    return _is_root_below(4 * high**2 * c, room)


def _costs(taken: Taken, quotients: Sequence[Divided]) -> Iterator[Terms]:
    """What the reserve may pay for: nothing, or ``|u|^2 - P |a - m|^2/K^2`` of one quotient that the lemma covers."""
    yield []
    squares, g = taken.squares, taken.g or ZERO
    theta, m = squares.theta, squares.newest(squares.paid_for, g)
    lag = added((theta, squares.held(squares.mean)), (1 - theta, g), (-1, m))
    of_lag = (1 - squares.paid_for.beta) / (1 - theta) / LARGE_ROOT**2
    for one in quotients:
        if one.taken == taken and one.m == m and one.low >= LEAST_EPS:
            yield [(1, squares.held(one.register)), (-of_lag, lag)]
