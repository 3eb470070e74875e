"""The rate of a long round, whose proof does not grow with the number of its steps.

The certificate is that of a rate of the last state, with another proof of the descent.  One of its steps stands for a
*run* of many equal ones.  The checker sees that this step takes one gradient and does not communicate.  A storage S_k
is quadratic in vectors of one worker, and linear in its function values.  These inequalities add up to a descent:

    link       S_k - S_(k+1) + C_k                      one worker's local step, from any state
    closing    q*V - V(next round) - S_first + S_last + C     where the run may end anywhere after its first two steps

The vectors of S are, in this order: the places now, the gradient now, the places at the start of the run, the gradient
at x*, and each pin with its gradient.  Positions are counted from x*.  The first pin is where the run asks first.
Without noise in the run, a second pin is where the next round's run would ask at once.  The values are those now, and
at the pins.  With noise, further products read only the conditional means, given the start of the round.

All draws of the run enter the closing as one draw of the workers.  Each would have a Gram block with the same columns,
and a sum of Gram matrices is one.  In a link, one draw stands likewise for all earlier ones.

On a piece of m links, S_k = sum_i C_i binom(k,i) binom(m-k,p-i) / binom(m,p), from C_0 to C_p.  For p < m and
b_j(k) = binom(k,j) binom(m-1-k,p-j) / binom(m-1,p), which are not negative and sum to m/(p+1) over the links,

    m S_k = sum_j b_j(k) ((m-j) C_j + j C_(j-1))        m S_(k+1) = sum_j b_j(k) ((m-p+j) C_j + (p-j) C_(j+1)).

So p + 1 inequalities give all links of the piece.  A single link has m = p = 1, and needs only j = 0.
Local SGD with H = 40 has "run": {"step": 0, "count": 39}.  Two of these steps are in the closing, and 37 are links.

A *place* is one vector of the state.  ``LongRate.descent`` reads the pieces, and adds the constant of ``_closing`` to
those of each ``_link``.  Both enter S by ``_store``.  The other inequalities are those of ``rates.py``.
"""

import copy
from collections.abc import Sequence
from fractions import Fraction
from typing import NamedTuple

from verify_rates.proofs_check._checker.algebra.vectors import (
    BOTH,
    DEVIATION,
    MEAN,
    ZERO,
    Number,
    Past,
    Vector,
    added,
    combined,
)
from verify_rates.proofs_check._checker.conditions.sums import Run
from verify_rates.proofs_check._checker.rates import Rate
from verify_rates.proofs_check._checker.steps.problem import SMOOTH
from verify_rates.proofs_check._checker.subject import MAX_RUN, MAX_STEPS
from verify_rates.proofs_check.checker import _index, _keys, _list, _need, fraction

LEAD_STEPS = 2  # of the run are in the closing
MAX_LINKS = 2000  # inequalities of all pieces
SETTLED_BLOCKS = (0, 1)
LINK_CONDITIONS = ("pair", "noise")  # they hold for each worker; of their constants, only the mean counts
Storage = list[list[Fraction]]  # the weights of S, for each coefficient of its polynomials


class Pins(NamedTuple):
    """What a storage reads and the run does not change: the state at its start, and the numbers of points."""

    start: Sequence[Vector]
    points: list[int]


class Stretch(NamedTuple):
    """So many links, and the multipliers of the inequalities that imply them."""

    length: int
    links: Sequence[object]

    @classmethod
    def of(cls, data: object) -> Stretch:
        """A piece whose degree is low enough for its length."""
        fields = _keys(data, ("length", "links"), "a piece")
        length = _index(fields["length"], MAX_RUN, "the length of a piece")
        links = _list(fields["links"], "links")
        is_single = length == len(links) == 1
        _need(is_single or 2 <= len(links) <= length, "a piece has 2 to m inequalities, and a single link one")
        return cls(length, links)

    @property
    def degree(self) -> int:
        """The degree p of the storage on this piece, as a polynomial in the number of the link."""
        return max(1, len(self.links) - 1)


def _mixed(storage: Storage, factors: dict[int, int]) -> list[Number]:
    """A combination of the coefficients."""
    scaled = [[factor * c for c in storage[k]] for k, factor in factors.items() if factor]
    return list(map(sum, zip(*scaled, strict=True)))


class LongRate(Rate):
    """A rate with another descent.  The field "rate" is its factor, as the certificate of a contraction names it."""

    def __init__(self, data: dict) -> None:
        super().__init__(data)
        problem = self.problem
        _need(problem.classes[0].name in SMOOTH, "a long round has smooth functions")
        _need(
            problem.convex and self.take == "last" and not self.lag, "a long round bounds the last state, with no lag"
        )
        _need(fraction(data["rate"], "the rate") == self.factors[0], "the rate is not the factor of the first function")
        run = _keys(data["run"], ("step", "count"), "the run")
        self.first = _index(run["step"], min(len(self.steps), MAX_STEPS), "the step of the run")
        self.count = _index(run["count"], MAX_RUN, "the length of the run")
        self.local = self.steps[self.first]
        words = [call.word for call in self.local.calls]
        _need(words in (["grad"], ["full_grad"]), "a local step takes one gradient, and makes no other call")
        self.noisy = words == ["grad"]
        self.moving = [k for k, v in enumerate(self.local.vectors) if v[MEAN] != {k + 1: 1}]
        self._read_storage(_keys(data["storage"], ("products", "settled"), "the storage"))

    def _read_storage(self, data: dict) -> None:
        """The pairs of vectors whose products S has.  It has a weight for each, and for each function value."""
        pins = 1 if self.noisy else 2
        vectors = 2 * len(self.start) + 2 + 2 * pins

        def pairs(name: str) -> list[list[int]]:
            rows = _list(data[name], name)
            return [[_index(k, vectors, "a vector of the storage") for k in _list(row, "a product", 2)] for row in rows]

        self.products = pairs("products")
        self.settled_products = pairs("settled")
        _need(self.noisy or not self.settled_products, "a storage has settled products only with noise")
        self.size = len(self.products) + 1 + pins + len(self.settled_products)

    def _asked(self, run: Run, places: Sequence[Vector]) -> int:
        """The point at which a local step from this state takes its gradient."""
        registers = [run.origin, *places]
        argument = self.local.calls[0].argument
        return run.point(tuple(combined((c, registers[k][side]) for k, c in argument[side].items()) for side in BOTH))

    def _store(self, run: Run, weights: Sequence[Number], places: Sequence[Vector], pins: Pins) -> None:
        """Add S with these weights, at a state."""

        def from_rest(state: Sequence[Vector]) -> list[Vector]:
            return [added((1, v), (-self.start[k], run.origin)) for k, v in enumerate(state)]

        point = self._asked(run, places)
        vectors = [*from_rest(places), run.points[point].g, *from_rest(pins.start), run.points[0].g]
        for pin in pins.points:
            vectors += [added((1, run.points[pin].x), (-1, run.origin)), run.points[pin].g]
        remaining = iter(weights)
        for i, j in self.products:
            run.product(next(remaining), vectors[i], vectors[j])
        for k in (point, *pins.points):
            run.values[k] += next(remaining)
        for i, j in self.settled_products:
            weight = next(remaining)
            for block in SETTLED_BLOCKS:
                run.product(weight, vectors[i], vectors[j], block=block)

    def _freed(self, run: Run, places: Sequence[Vector], past: Past) -> list[Vector]:
        """The state after any number of local steps: each place that they move becomes a new unknown."""
        return [run.unknown(past) if k in self.moving else v for k, v in enumerate(places)]

    def _check_local(self, start: Sequence[Vector]) -> None:
        """Every worker must compute from its own registers, with the factors of the means."""
        shared = {0} | {k + 1 for k, v in enumerate(start) if k not in self.moving and not v[DEVIATION]}
        for v in (self.local.calls[0].argument, *self.local.vectors):
            registers = {*v[MEAN], *v[DEVIATION]} - shared
            _need(all(v[MEAN].get(k) == v[DEVIATION].get(k) for k in registers), "a local step communicates")

    def _closing(self, count: int, storage: Storage, multipliers: object) -> tuple[Number, bool]:
        """The C of ``V(next round) + S_first - S_last <= q V + C``, and whether the run starts after a draw.

        The run makes its first two steps, and then jumps to any state.  The links bound S_last - S_first.
        """
        run = Run(self.problem)
        places = self._any_state(run)
        self._add(run, places, self.factors[:count])
        for step in self.steps[: self.first]:
            places, _ = run.run(step, places, is_step=True)
        self._check_local(places)
        pins = Pins(places, [self._asked(run, places)])
        for _ in range(LEAD_STEPS):
            places, _ = run.run(self.local, places, is_step=True)
        first = places
        self._asked(run, first)
        draws = [run.draw(ZERO)] if self.noisy else []
        last = self._freed(run, first, run.joint_past([*first, *draws]))
        _, heard = run.past(run.points[self._asked(run, last)].x)
        if self.noisy:  # later draws may depend on all points of the run, and not only on its first two
            run.others[run.draws[-1]] |= heard
        places = last
        for step in self.steps[self.first + 1 :]:
            places, _ = run.run(step, places, is_step=True)
        self._inside(places)
        self._add(run, places, [-1] * count)
        if not self.noisy:
            pins.points.append(self._asked(run, places))
        self._store(run, _mixed(storage, {0: -1}), first, pins)
        self._store(run, storage[-1], last, pins)
        start_draws, _ = run.joint_past(pins.start)
        return run.settle(multipliers, "closing")[1], bool(start_draws)

    def _link(self, piece: Storage, length: int, j: int, multipliers: object, random_start: bool) -> Number:
        """The constant of inequality j of a piece, for one local step of one worker from any state:

            (m - p + j) C_j + (p - j) C_(j+1) after the step  <=  (m - j) C_j + j C_(j-1) before it  +  constant.

        Here m is the length of the piece, and p its degree.  Only conditions that hold for each worker may be used.
        """
        one_worker = copy.copy(self.problem)
        one_worker.n = Fraction(1)
        run = Run(one_worker)
        if Run(self.problem).points[0].g != ZERO:
            run.points[0] = run.points[0]._replace(g=run.unknown())
        earlier = run.past(run.draw(ZERO) if self.noisy else ZERO)
        start = [run.unknown(earlier if random_start else None) for _ in self.start]
        pins = Pins(start, [self._asked(run, start)])
        if not self.noisy:
            pins.points.append(run.point(run.unknown()))
        before = self._freed(run, start, earlier)
        after, _ = run.run(self.local, before)
        degree = len(piece) - 1
        self._store(run, _mixed(piece, {j: length - j, j - 1: j}), before, pins)
        self._store(run, _mixed(piece, {j: degree - j - length, j + 1: j - degree}), after, pins)
        for row in _list(multipliers, "multipliers"):
            name, *_ = _list(row, "a multiplier")
            _need(name in LINK_CONDITIONS, "a link has another condition")
        return run.settle(multipliers, "link")[1]

    def descent(self, count: int, multipliers: object, choice: int = 0) -> Number:
        """The C of the descent of a whole round: that of the closing, plus those of all links."""
        data = _keys(multipliers, ("storage", "closing", "pieces"), "a descent")
        storage = [
            [fraction(c, "a weight") for c in _list(weights, "a coefficient of the storage", self.size)]
            for weights in _list(data["storage"], "the storage")
        ]
        pieces = [Stretch.of(piece) for piece in _list(data["pieces"], "pieces")]
        _need(LEAD_STEPS + sum(piece.length for piece in pieces) == self.count, "the pieces do not add up to the run")
        _need(sum(len(piece.links) for piece in pieces) <= MAX_LINKS, "there are too many links")
        _need(len(storage) == 1 + sum(piece.degree for piece in pieces), "the coefficients do not fit the pieces")
        total, random_start = self._closing(count, storage, data["closing"])
        first = 0
        for piece in pieces:
            coefficients = storage[first : first + piece.degree + 1]
            for j, rows in enumerate(piece.links):
                total += Fraction(self._link(coefficients, piece.length, j, rows, random_start), len(piece.links))
            first += piece.degree
        return total
