"""The three inequalities that prove a rate, and the bound that they give for given numbers.

V is a quadratic form in the "features", which are vectors of the state and gradients, plus function values.  It has
the factor q.  A second function U with a smaller factor r is optional.  The checker runs the steps on unknown random
vectors, and sees that a round moves the state only along the stated directions, the "spans".  Then it adds multiples
of conditions (``conditions/``) to each of these, and accepts if nothing negative is left:

    above      V + U - measure(lag rounds later) + C  (for a mean: V + C)
    start      A*D + B - V at the first state, and the same for U
    descent    q*V - V(next round) + C, and q*V + r*U - (V + U)(next round) + C'  (for a mean: less the round's measure)

D is |x_0 - x*|^2, or f(x_0) - inf f for nonconvex functions.  First rounds that differ belong to the start, less what
they add to a mean.  Each choice of an adversary has its own descent, and the largest constant counts.  The sum over the
rounds is

    E measure(round k) <= factor^k (constant*D + offset) + floor              for k >= lag + first rounds, or
    the mean of E measure over k rounds <= (constant*D + offset)/k + floor    for k >= 1, and all first rounds.

A mean with q < 1 is weighted: round j counts q^-j times, and (1 - q)/(q^-k - 1) takes the place of 1/k.

For SGD with gamma <= 1/L, take V = |x - x*|^2 and q = 1 - gamma*mu.  The descent has 2*gamma times two inequalities
between x and x*, and gamma^2/n times that of the noise.  So C = gamma^2 sigma2/n, and the floor is C/(1 - q).

``Rate.settled`` checks ``above``, ``at_start`` and ``descent`` in turn.  ``proved`` sums their constants over the
rounds, and ``check_at_numbers`` compares the result with the stated bound.  ``_checker/README.md`` gives the
whole argument.
"""

import math
from collections.abc import Sequence
from fractions import Fraction
from typing import NamedTuple

from verify_rates.proofs_check._checker.algebra.formulas import Values
from verify_rates.proofs_check._checker.algebra.vectors import (
    DEVIATION,
    MEAN,
    ZERO,
    Coefficients,
    Form,
    Number,
    Vector,
    added,
    echelon,
    reduced,
)
from verify_rates.proofs_check._checker.conditions.sums import Run
from verify_rates.proofs_check._checker.steps import fading_sums, queues
from verify_rates.proofs_check._checker.steps.scripts import Script
from verify_rates.proofs_check._checker.subject import Subject
from verify_rates.proofs_check.checker import _index, _keys, _list, _need, combination, fraction

BOUND = ("factor", "constant", "offset", "floor")
EXACT_BITS = 100_000  # a power of a factor with more is rounded down
ROUNDED_BITS = 256
Charge = tuple[Number, Number]  # the multiple of D, and the constant


class Function(NamedTuple):
    """The weights of a Lyapunov function: of products of two features, and of the features' values."""

    products: list[tuple[int, int, Fraction]]
    values: list[Fraction]


class Settled(NamedTuple):
    """The charges of all inequalities.  ``descents`` has, for each function, that of each choice."""

    below: Number
    starts: list[Charge]
    descents: list[list[Number]]


class Rate(Subject):
    """A subject with its Lyapunov functions, and their inequalities."""

    def __init__(self, data: dict, values: Values | None = None) -> None:
        super().__init__(data, values)
        self.spans = [self._span(span) for span in _list(data["spans"], "spans", 2)]  # of means, and of deviations
        words = ("full_grad", "value", "prox", *self.operate, "perron_mean", *["gossip"] * self.problem.one_matrix)
        self.features = Script(data["features"], self.places, words)
        self.problem.note_calls([self.features])
        _need(("potentials" in data) == bool(self.problem.tau), "potentials go with calls of delay")
        self.potentials = Script(data["potentials"], self.places, ()) if self.problem.tau else None
        self.functions = [self._function(function) for function in _list(data["functions"], "functions")]
        self.factors = [fraction(function["factor"], "a factor") for function in data["functions"]]
        self.of_storages = self.factors  # with a queue, the factor of each descent's conditions
        if self.take == "last":
            self._check_factors()
        elif self.factors != [1]:
            may_weigh = self.take == "mean" and "parameters" not in data and not self.first_rounds
            _need(may_weigh, "a mean has the factor 1, unless it is over equal rounds and has no parameters")
            _need(len(self.factors) == 1 and 0 < self.factors[0] < 1, "a weighted mean has one factor between 0 and 1")
        if self.problem.is_directed:  # "slow" in ``steps/directed_graphs.py``
            is_slow = len(self.factors) == 1 and self.factors[0] >= self.problem.fade
            _need(is_slow, "a directed graph goes with one function, whose factor is at least the fade")

    def _span(self, span: object) -> list[Coefficients]:
        return [combination(direction, self.places, "a direction") for direction in _list(span, "spans")]

    def _check_factors(self) -> None:
        """Refuse unless 0 < q < 1, and 0 <= r < q for a second function."""
        _need(len(self.factors) in (1, 2) and 0 < self.factors[0] < 1, "the last state needs a factor between 0 and 1")
        _need(all(0 <= r < self.factors[0] for r in self.factors[1:]), "the second factor lies below the first")

    def _function(self, function: object) -> Function:
        """The weights of one function.  Nothing is asked of their signs, since "above" bounds it from below."""
        data = _keys(function, ("factor", "products", "values"), "a function")
        count = len(self.features.vectors)
        products = []
        for row in _list(data["products"], "products"):
            first, second, weight = _list(row, "a product", 3)
            i, j = (_index(feature, count, "a feature") for feature in (first, second))
            products.append((i, j, fraction(weight, "a weight")))
        values = [fraction(c, "a weight") for c in _list(data["values"], "values", len(self.features.forms))]
        return Function(products, values)

    # --- states and rounds -------------------------------------------------------------------------------------------

    def _run(self) -> Run:
        return Run(self.problem)

    def _first_state(self, run: Run) -> tuple[list[Vector], Vector, Vector]:
        """The places, x_0, and its difference to x*."""
        distance = run.unknown(sides=(MEAN,))
        x = added((1, run.origin), (1, distance))
        return [x if starts else ZERO for starts in self.start], x, distance

    def _any_state(self, run: Run) -> list[Vector]:
        """A first state, moved by an unknown along each direction of the spans.  Runs reach no other states."""
        places, _, _ = self._first_state(run)
        for side, span in enumerate(self.spans):
            for direction in span:
                move = run.unknown(sides=(side,))
                places = [added((1, v), (direction.get(k, 0), move)) for k, v in enumerate(places)]
        return places

    def _inside(self, places: Sequence[Vector]) -> None:
        """Refuse unless this state is a first state, moved along the spans.  Each unknown must move it so."""
        start = {k: Fraction(c) for k, c in enumerate(self.start)}
        allowed = {MEAN: [start, *self.spans[MEAN]], DEVIATION: self.spans[DEVIATION]}
        for side, span in allowed.items():
            pivots = echelon(span)
            for unknown in {k for v in places for k in v[side]}:
                move = {place: v[side][unknown] for place, v in enumerate(places) if unknown in v[side]}
                _need(not reduced(move, pivots), "a round leaves the stated spans")

    def _measured_states(self, steps: int) -> range:
        """The states of a round that count in a mean, by the number of steps before them."""
        if self.take == "last" or self.inside:
            return range(0)
        count = 1 if self.take == "mean" else steps
        return range(steps + 1 - count, steps + 1) if self.lag else range(count)

    def _round(
        self, run: Run, places: Sequence[Vector], steps: list[Script], probability: Fraction
    ) -> Sequence[Vector]:
        """The state after one outcome of a round.  What that adds to a mean is subtracted from the sum."""
        measured = self._measured_states(len(steps))
        before = places
        for t in range(len(steps) + 1):
            if t in measured:
                move = [added((1, new), (-1, old)) for old, new in zip(before, places, strict=True)]
                self._measured(run, move if self.of_move else places, -probability / len(measured))
            if t < len(steps):
                places, _ = run.run(steps[t], places, is_step=True)
        if self.inside:
            at_random_step, _ = run.run(self.inside, before)
            self._measured(run, at_random_step, -probability)
        run.end_round()
        return places

    def _drained(self, places: Sequence[Vector]) -> list[Vector]:
        """The means that the measure reads, tau rounds later."""
        run = self._run()
        before = self._any_state(run)
        after = self._round(run, before, self.steps, Fraction(1))
        return queues.drained(run, self.start, (before, after), self.measure, places)

    def _add(self, run: Run, places: Sequence[Vector], weights: Sequence[Number]) -> None:
        """Add each function at a state, times its weight."""
        vectors, forms = run.run(self.features, places)
        for w, (products, values) in zip(weights, self.functions, strict=False):
            for i, j, c in products:
                run.product(w * c, vectors[i], vectors[j])
            for c, form in zip(values, forms, strict=True):
                run.form(w * c, form)

    def _measured(self, run: Run, places: Sequence[Vector], w: Number) -> None:
        """Add w times the measure at a state."""
        _, (measure,) = run.run(self.measure, places)
        run.form(w, measure)

    def _measured_after(self, run: Run, places: Sequence[Vector], w: Number, rounds: int) -> None:
        """Add w times the expectation of the measure, so many rounds after a state."""
        if not rounds:
            self._measured(run, places, w)
            return
        for probability, steps in self.outcomes:
            self._measured_after(run, self._round(run, places, steps, probability), probability * w, rounds - 1)

    # --- the inequalities --------------------------------------------------------------------------------------------

    def above(self, multipliers: object) -> Number:
        """The C of ``measure(lag rounds later) <= V + U + C``, or of ``0 <= V + C`` for a mean, at any state."""
        run = self._run()
        places = self._any_state(run)
        self._add(run, places, [1, 1])
        if self.take == "last":
            self._measured_after(run, self._drained(places) if self.drains else places, -1, self.lag)
        return run.settle(multipliers, "above")[1]

    def at_start(self, function: int, multipliers: object) -> Charge:
        """The A and B of ``V <= A D + B``, for one function after the first rounds.

        For a mean, the left side also has the measures of these rounds.
        """
        run = self._run()
        if self.initial:
            state = self._any_state(run)
            _, (run.initial,) = run.run(self.initial, state)
            self._add(run, state, [0] * function + [-1])
            return run.settle(multipliers, "start")
        first, x, distance = self._first_state(run)
        run.first_point = x
        for probability, steps in self.first_outcomes:
            places: Sequence[Vector] = first
            for t in range(0, len(steps), self.period):
                places = self._round(run, places, steps[t : t + self.period], probability)
            self._inside(places)
            self._add(run, places, [0] * function + [-probability])
        run.initial = Form([], [(1, distance)]) if self.problem.convex else Form([(1, run.point(x))], [])
        if self.with_norm:
            run.initial.squares.append((1 if self.problem.convex else self.problem.L / 2, x))
        return run.settle(multipliers, "start")

    def descent(self, count: int, multipliers: object, choice: int = 0) -> Number:
        """The C of ``E V(next round) <= q V + C`` at any state, or of the same for V + U if the count is 2.

        For a mean, the left side also has the measure of the round.
        The outcomes of the coins run side by side, each with its own draws.
        """
        run = self._run()
        places = self._any_state(run)
        self._add(run, places, self.factors[:count])
        for probability, steps in self.laws[choice]:
            end = self._round(run, places, steps, probability)
            self._inside(end)
            self._add(run, end, [-probability] * count)
        if self.potentials:
            queues.state_in_flight(run, self.start, (places, end), self.potentials, self.of_storages[count - 1])
        if self.problem.stale:
            fading_sums.state_stale_reads(run, self.start, (places, end), self.of_storages[count - 1])
        fading_sums.state_directed_calls(run)
        return run.settle(multipliers, "descent")[1]

    def settled(self, multipliers: object) -> Settled:
        """Make the sums in the order of the certificate: above, the starts, and the descents of each choice."""
        data = _keys(multipliers, ("above", "start", "descent"), "multipliers")
        count = len(self.factors)
        below = self.above(data["above"])
        starts = [self.at_start(k, rows) for k, rows in enumerate(_list(data["start"], "start", count))]
        descents = _list(data["descent"], "descent", count * len(self.laws))
        if self.potentials or self.problem.stale:
            self.of_storages = queues.factors_of_storages(self.factors, descents)
        gains = [self.descent(1 + k % count, rows, k // count) for k, rows in enumerate(descents)]
        return Settled(below, starts, [gains[k::count] for k in range(count)])

    # --- the bound at numbers ----------------------------------------------------------------------------------------

    def proved(self, multipliers: dict) -> tuple[Number, Number, Number]:
        """The constant, the offset and the floor that the inequalities give, summed over the rounds.

        A mean adds up its descents.  For the last state, ``E V_k - limit <= q^k (V_0 - limit)`` with the limit
        C/(1 - q).  Then U has a limit too, and approaches it at least as fast.  A charge is negative only if a declared
        operator has a negative constant, and only then can an excess over a limit be larger than the offsets.
        """
        below, starts, descents = self.settled(multipliers)
        gains: list[Number] = [max(of_choices) for of_choices in descents]
        constant = sum(A for A, _ in starts)
        offsets = [B for _, B in starts]
        if self.take != "last":
            missed = -min(gains[0], 0) * self.first_rounds  # the first rounds do not earn a negative gain
            # V + below is not negative, and its descent has this constant.  So it also descends with any larger q.
            floor = gains[0] + (1 - self.factors[0]) * below
            return constant, offsets[0] + below + missed, floor

        q, *faster = self.factors
        limit = gains[0] / (1 - q)
        excess = offsets[0] - limit
        for r in faster:
            limit_of_U = (gains[1] + (q - r) * limit) / (1 - r) - limit
            excess += max(offsets[1] - limit_of_U, Fraction(0))
            limit += limit_of_U
        # The bound counts k from 0, but V falls only after the first rounds, and the measure comes a lag later.
        decay = _power_below(q, int(self.problem.tau or 0)) if self.drains else q ** (self.lag + self.first_rounds)
        return constant / decay, max(sum(offsets), excess, 0) / decay, limit + below


def _power_below(q: Fraction, exponent: int) -> Fraction:
    """``q^exponent``, or a little less where that has too many digits."""
    if exponent * q.denominator.bit_length() <= EXACT_BITS:
        return q**exponent
    unit = 1 << (ROUNDED_BITS + exponent.bit_length())
    base, power = math.floor(q * unit), unit
    for digit in f"{exponent:b}":
        power = power * power // unit
        if digit == "1":
            power = power * base // unit
    return Fraction(power, unit)


def check_at_numbers(rate: Rate, certificate: dict) -> None:
    """Refuse unless the multipliers prove the bound.  It is affine in a decay from 1 to 0, so both ends decide."""
    bound = _keys(certificate["bound"], BOUND, "bound")
    constant, offset, floor = rate.proved(certificate["multipliers"])
    claimed = {name: fraction(bound[name], f"the {name}") for name in BOUND}
    is_slower = rate.factors[0] < claimed["factor"] < 1
    _need(claimed["factor"] == rate.factors[0] or is_slower, "the factor is not that of the first function")
    _need(constant <= claimed["constant"], "the multipliers prove a larger constant")
    _need(floor <= claimed["floor"], "the multipliers prove a larger floor")
    _need(offset + floor <= claimed["offset"] + claimed["floor"], "the multipliers prove a larger offset")
