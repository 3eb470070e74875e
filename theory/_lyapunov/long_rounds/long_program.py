"""The semidefinite program that proves  E V(next round) <= q V + C  for a round of very many local steps.

V is a Lyapunov function, q the factor of the rate, and C a multiple of the constants of noise and heterogeneity.  One
inequality for the whole round would grow with its length.  So a second function S_k, the *storage*, is carried through
the *run* of equal local steps, and these inequalities of ``long_inequalities.py`` add up to the descent:

    link k     E S_(k+1) <= E S_k + C_k                    one local step of one worker
    closing    E V+ - q V <= E (S_last - S_first) + C'     the other steps of the round

The run is cut into *pieces*, which grow from both of its ends.  On a piece, the weights of S_k and the multipliers are
polynomials of degree p in k.  In the discrete Bernstein basis, p + 1 inequalities imply all links of the piece
(``_checker/long_rounds.py`` has the formulas).  Neighbouring pieces share their storage exactly, so no error adds up.

Local SGD with H = 40 has 39 equal steps, of which the closing takes two.  With ``Mesh(2, 2)``, the other 37 form pieces
of the lengths 1, 1, 6, 21, 6, 1, 1, and need 13 inequalities.  H = 10,000 needs 43.

``Tables`` builds each kind of inequality once, as a ``Table`` of doubles.  ``Mesh.pieces`` cuts the run.
``LongProgram.posed`` lists the inequalities: V is above the measure, V is bounded at the start, and the descent.  Each
is a ``Posed``: a table, with the unknown numbers that weigh its rows.  ``search`` hands them to the solver,
``proof_at`` turns its answer into fractions, and ``LongProof.holds`` checks these exactly.
"""

import itertools
import math
from collections import defaultdict
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field, replace
from fractions import Fraction
from functools import cached_property
from typing import NamedTuple

import numpy as np
import scipy.sparse as sp

from verify_rates.errors import Unsupported
from verify_rates.theory._lyapunov.long_rounds.long_inequalities import Storage
from verify_rates.theory._lyapunov.long_rounds.long_phases import LEAD_STEPS
from verify_rates.theory._lyapunov.long_rounds.long_round import ChainedRound, power_of_two
from verify_rates.theory._lyapunov.proof.rate_inequality import RateInequality
from verify_rates.theory._lyapunov.proof.rate_program import Proof, RateProgram, Shape, Take
from verify_rates.theory._sdp.conic import Conic
from verify_rates.theory._sdp.margin_choice import Pencil, margin_choice
from verify_rates.theory._sdp.search import Inequality, Search
from verify_rates.theory._sdp.work_limit import spend
from verify_rates.theory._symbolic.scripts.random_round import Condition, Letter, Name
from verify_rates.theory._symbolic.vectors.algebra import ONE, ZERO

WORK_OF_UNKNOWN = 3e-4  # counted seconds of a solve
Names = dict[Name, Fraction]


class Piece(NamedTuple):
    """Links on which the storage is one polynomial."""

    length: int
    degree: int

    @property
    def inequalities(self) -> int:
        """How many imply all its links."""
        return 1 if self.length == 1 else self.degree + 1


class Mesh(NamedTuple):
    """A piece is ``growth`` times as long as all between it and the nearer end, and has polynomials of this degree."""

    growth: float
    degree: int

    def pieces(self, steps: int) -> list[int]:
        """The lengths.  A piece that is too short for a polynomial becomes single steps.

        >>> Mesh(2, 2).pieces(40)
        [1, 1, 6, 24, 6, 1, 1]
        """
        half: list[int] = []
        while 2 * (sum(half) + (length := max(1, int(self.growth * (sum(half) + 1))))) <= steps:
            half.append(length)
        lengths = [*half, steps - 2 * sum(half), *reversed(half)]
        return [part for length in lengths for part in ([length] if length > self.degree else [1] * length)]


class Term(NamedTuple):
    """Some forms of an inequality, from ``row`` on, get ``factor`` times these numbers as their weights."""

    row: int
    numbers: Sequence[int]
    factor: Fraction | int


@dataclass(frozen=True)
class Table:
    """An inequality for a solver in doubles.

    Function values must cancel exactly.  So the inequalities of each point with x* get what the others leave, and
    these *slacks* count as Gram matrices of order 1.  The other conditions are scaled to the size 1.
    """

    inequality: RateInequality

    @cached_property
    def slacks(self) -> dict[int, dict[int, Fraction]]:
        """The row of each slack, and the factors with which the other rows' weights add up to its own."""
        inequality = self.inequality
        names = {condition.name: row for row, condition in enumerate(inequality.conditions, len(inequality.forms))}
        slacks = {names["pair", point, 0]: dict[int, Fraction]() for point in range(1, len(inequality.world.points))}
        for row, form in enumerate(inequality.rows):
            for c, point in form.values if row not in slacks else ():
                if point:
                    factors = slacks[names["pair", point, 0]]
                    factors[row] = factors.get(row, ZERO) + c
        return slacks

    @cached_property
    def free(self) -> list[int]:
        """The rows of the conditions whose multipliers the solver chooses."""
        return [row for row in range(len(self.inequality.forms), len(self.inequality.rows)) if row not in self.slacks]

    @cached_property
    def rows(self) -> np.ndarray:
        """All rows, on the slacks and the Gram matrices."""
        arrays = self.inequality.arrays
        grams = np.vstack([arrays.terms, arrays.conic.A.toarray(), arrays.conic.E.toarray()])
        values = np.zeros((len(grams), len(self.slacks)))
        for column, factors in enumerate(self.slacks.values()):
            values[list(factors), column] = [float(c) for c in factors.values()]
        unit = float(power_of_two(self.inequality.world.setting.L))
        return np.hstack([unit * values, grams + values @ grams[list(self.slacks)]])

    @cached_property
    def units(self) -> np.ndarray:
        """For each multiplier that the solver chooses, the power of two that scales its row to about 1."""
        return np.array([1 / float(power_of_two(size)) for size in np.abs(self.rows[self.free]).max(axis=1)])

    @cached_property
    def conic(self) -> Conic:
        """The conditions and the sizes of the Gram matrices, in the form that the solver takes."""
        whole, width = self.inequality.arrays.conic, self.rows.shape[1]
        signed = sum(condition.signed for condition in self.conditions)
        of_signed, of_equations = np.split(self.units[:, None] * self.rows[self.free], [signed])
        return replace(
            whole,
            c=np.zeros(width),
            A=sp.csr_array(of_signed),
            b=np.zeros(signed),
            E=sp.csr_array(of_equations),
            P=sp.csr_array((0, width)),
            orders=(1,) * len(self.slacks) + whole.orders,
        )

    @cached_property
    def conditions(self) -> list[Condition]:
        """Those of the free multipliers."""
        return [self.inequality.conditions[row - len(self.inequality.forms)] for row in self.free]


class Posed(NamedTuple):
    """An inequality of the proof, and how often its constant counts in the start and in the floor."""

    table: Table
    terms: list[Term]
    in_start: Fraction = ZERO
    in_floor: Fraction = ZERO

    def arrays(self, units: np.ndarray) -> Inequality:
        """The inequality as a linear function of the solver's unknowns, which count in these units."""
        first = min(min(term.numbers) for term in self.terms)
        last = max(max(term.numbers) for term in self.terms)
        rows = np.zeros((last + 1 - first, self.table.rows.shape[1]))
        for row, numbers, factor in self.terms:
            np.add.at(rows, np.subtract(numbers, first), float(factor) * self.table.rows[row : row + len(numbers)])
        return Inequality(self.table.conic, units[first : last + 1, None] * rows, np.zeros(rows.shape[1]), first)

    def weights(self, u: Sequence[Fraction], free: Sequence[Fraction]) -> list[Fraction]:
        """The exact weights of all rows."""
        weights = [ZERO] * len(self.table.inequality.rows)
        for first, numbers, factor in self.terms:
            for row, k in enumerate(numbers, first):
                weights[row] += factor * u[k]
        for row, multiplier in zip(self.table.free, free, strict=True):
            weights[row] = multiplier
        for row, factors in self.table.slacks.items():
            weights[row] = sum((c * weights[other] for other, c in factors.items()), ZERO)
        return weights


@dataclass(frozen=True)
class Tables:
    """The inequalities of a round.  They serve every factor and every mesh."""

    round: ChainedRound

    @cached_property
    def storage(self) -> Storage:
        """The form of S."""
        return Storage(self.round)

    @cached_property
    def short(self) -> RateProgram:
        """The program of a short round has the form of V, and the inequalities of a single state."""
        return RateProgram(self.round, Shape(Take.LAST))

    @cached_property
    def above(self) -> Table:
        """V is at least the measure."""
        return Table(self.short._above())

    @cached_property
    def start(self) -> Table:
        """V at the first state."""
        return Table(self.short._starts()[0])

    @cached_property
    def link(self) -> Table:
        """A local step."""
        return Table(self.storage.link())

    @cached_property
    def closing(self) -> Table:
        """The rest of the round."""
        return Table(self.storage.closing(self.short._parts))

    @cached_property
    def weight_units(self) -> list[float]:
        """The size of each weight of V, and then that of the measure."""
        sizes = np.abs(self.above.rows[: len(self.above.inequality.forms)]).max(axis=1)
        return [1 / float(power_of_two(size)) for size in sizes]


@dataclass(frozen=True)
class LongProof(Proof):
    """The proof of a long round.  Its multipliers are those that the solver chose; :attr:`completed` has all.

    Attributes
    ----------
    storages : for each descent, the weights of S at the first cut, and then the further coefficients of every piece.
    """

    program: LongProgram = field(repr=False)
    storages: list[list[list[Fraction]]] = field(repr=False)

    @cached_property
    def _weights(self) -> list[list[Fraction]]:
        stored = itertools.chain(*self.storages)
        u = [*itertools.chain(*self.weights), ONE, *itertools.chain(*stored)]
        pairs = zip(self.program.posed, self.multipliers, strict=True)
        return [posed.weights(u, list(named.values())) for posed, named in pairs]

    @cached_property
    def completed(self) -> list[Names]:
        """The multipliers of all inequalities, by the names of the conditions."""
        inequalities = (posed.table.inequality for posed in self.program.posed)
        return [
            {condition.name: c for condition, c in zip(one.conditions, weights[len(one.forms) :], strict=True)}
            for one, weights in zip(inequalities, self._weights, strict=True)
        ]

    @cached_property
    def holds(self) -> bool:
        """Whether all inequalities hold, in fractions."""
        inequalities = (posed.table.inequality for posed in self.program.posed)
        return all(
            one.holds(weights[: len(one.forms)], weights[len(one.forms) :])
            for one, weights in zip(inequalities, self._weights, strict=True)
        )


@dataclass(frozen=True)
class LongProgram(RateProgram):
    """The numbers to choose are the weights of each function, that of the measure, and each descent's storage."""

    tables: Tables = field(kw_only=True)
    mesh: Mesh = field(kw_only=True)

    @property
    def inequalities(self) -> list[RateInequality]:
        """A long round has too many to write them out."""
        raise Unsupported("a written proof of a long round: it has dozens of inequalities; its certificate holds them")

    @cached_property
    def pieces(self) -> list[Piece]:
        """The pieces of the run, without its first ``LEAD_STEPS`` steps, which belong to the closing."""
        lengths = self.mesh.pieces(self.tables.round.phases.repeats - LEAD_STEPS)
        return [Piece(length, 1 if length == 1 else self.mesh.degree) for length in lengths]

    # --- the numbers -------------------------------------------------------------------------------------------------

    @property
    def _functions(self) -> list[range]:
        size = len(self.tables.weight_units) - 1
        return [range(k * size, (k + 1) * size) for k in range(len(self.shape.factors))]

    @property
    def _of_measure(self) -> int:
        return self._functions[-1].stop

    @cached_property
    def _storages(self) -> np.ndarray:
        """The index of each weight of a storage among the unknowns: (descents, Bernstein coefficients, weights)."""
        shape = (len(self.shape.factors), 1 + sum(piece.degree for piece in self.pieces), self.tables.storage.size)
        return self._of_measure + 1 + np.arange(math.prod(shape)).reshape(shape)

    @cached_property
    def _units(self) -> np.ndarray:
        *of_function, of_measure = self.tables.weight_units
        of_storages = np.resize(np.array(self.tables.storage.weight_units, float), self._storages.size)
        return np.array([*of_function * len(self._functions), of_measure, *of_storages])

    @property
    def _count(self) -> int:
        return len(self._units)

    # --- the inequalities --------------------------------------------------------------------------------------------

    def _descent(self, number: int, in_floor: Fraction) -> Iterator[Posed]:
        """The closing.  Then, for each piece, its length times ``S_k - S_(k+1)`` in the Bernstein basis."""
        stored = self._storages[number][:, [k for k, _ in self.tables.storage.rows]].tolist()
        after = len(stored[0])  # the first row of S after a link, and at the last cut
        closing = [Term(0, stored[0], -1), Term(after, stored[-1], 1)]
        for V, factor in zip(self._functions[: number + 1], self.shape.factors, strict=False):
            closing += [Term(2 * after, V, factor), Term(2 * after + len(V), V, -1)]
        yield Posed(self.tables.closing, closing, in_floor=in_floor)
        first = 0
        for piece in self.pieces:
            length, degree = piece
            for j in range(piece.inequalities):
                terms = [(0, j, length - j), (0, j - 1, j), (after, j, degree - j - length), (after, j + 1, j - degree)]
                used = [Term(row, stored[first + k], factor) for row, k, factor in terms if factor]
                yield Posed(self.tables.link, used, in_floor=in_floor / piece.inequalities)
            first += degree

    @cached_property
    def posed(self) -> list[Posed]:
        """All inequalities: V above the measure, each function at the start, and each descent's closing and links."""
        functions = self._functions
        above = [*(Term(0, V, 1) for V in functions), Term(len(functions[0]), [self._of_measure], 1)]
        posed = [Posed(self.tables.above, above, in_floor=ONE)]
        posed += [Posed(self.tables.start, [Term(0, V, 1)], in_start=ONE) for V in functions]
        falls = self.shape.factors[0] < 1  # another factor only serves a contraction, which has no floor
        for number, in_floor in enumerate(self._shares.floor[len(posed) :] if falls else [ZERO]):
            posed += self._descent(number, in_floor)
        return posed

    # --- searches ----------------------------------------------------------------------------------------------------

    @cached_property
    def _rows(self) -> tuple[np.ndarray, np.ndarray, np.ndarray, np.ndarray]:
        starts = [np.zeros(self._count)]
        floors = [np.zeros(self._count)]
        for table, _, in_start, in_floor in self.posed:
            letters = [float(self.letters[one.letter]) if one.letter else 0.0 for one in table.conditions]
            starts.append(float(in_start) * table.units * letters)
            floors.append(float(in_floor) * table.units * letters)
        start, floor = (np.concatenate([*parts, [0.0]]) for parts in (starts, floors))
        weight, constant = np.zeros((2, len(start)))
        weight[self._of_measure] = constant[-1] = self._units[self._of_measure]
        return start, floor, weight, constant

    @property
    def search(self) -> Search:
        """The inequalities, without a cost.  The measure's weight is not negative."""
        inequalities = [posed.arrays(self._units) for posed in self.posed]
        nothing = sp.csr_array((0, 1))
        number = replace(
            self.tables.above.conic, c=np.zeros(1), A=nothing, b=np.zeros(0), E=nothing, P=nothing, orders=(1,)
        )
        inequalities.append(Inequality(number, np.ones((1, 1)), np.zeros(1), self._of_measure))
        return Search(np.zeros(self._count), inequalities, solver=self.round.question.solver)

    def pencil(self) -> Pencil:
        """The programs of one function for all factors.  What V has above the measure fixes the scale."""
        at_zero, at_one = (replace(self, shape=Shape(Take.LAST, (q,))).search.program() for q in (ZERO, ONE))
        above = self.tables.above
        size = np.zeros(len(at_zero.q))
        size[self._of_measure] = 1
        size[self._count : self._count + len(above.free)] = 1
        triangles = slice(at_zero.signs, at_zero.signs + sum(above.conic.sizes))
        size -= above.conic.trace @ sp.csr_array(at_zero.M)[triangles]
        return Pencil(at_zero, at_one, size, self.round.question.solver)

    def _solved(self, cost: np.ndarray, limits: list[np.ndarray], accuracy: float) -> Proof | None:
        _, _, weight, constant = self._rows
        spend(WORK_OF_UNKNOWN * len(cost))
        point = margin_choice(self.search, cost, limits or [weight - constant], accuracy)
        return None if point is None else self.proof_at(point)

    def proof_at(self, point: np.ndarray) -> Proof:
        """The proof from a point inside the search's cones, divided by the weight of the measure."""
        numbers = point * np.concatenate([self._units, *(posed.table.units for posed in self.posed)])
        return self._proof(list(map(Fraction, (numbers / numbers[self._of_measure]).tolist())))

    def _proof(self, numbers: list[Fraction]) -> Proof:
        weights = [numbers[V.start : V.stop] for V in self._functions]
        storages = np.array(numbers, object)[self._storages].tolist()
        remaining = iter(numbers[self._count :])
        multipliers: list[Names] = []
        of_start: dict[Letter, Fraction] = defaultdict(Fraction)
        of_floor: dict[Letter, Fraction] = defaultdict(Fraction)
        for table, _, in_start, in_floor in self.posed:
            multipliers.append({condition.name: next(remaining) for condition in table.conditions})
            for name, _, letter, *_ in table.conditions:
                if letter and in_start:
                    of_start[letter] += in_start * multipliers[-1][name]
                if letter and in_floor:
                    of_floor[letter] += in_floor * multipliers[-1][name]
        return LongProof(self, weights, multipliers, dict(of_start), dict(of_floor), storages)
