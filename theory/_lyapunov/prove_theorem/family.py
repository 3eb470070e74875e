"""Matrix inequalities in the variables that may go to 0, and what solves at a few points say about their scales.

At one point u of the box, the program is

    maximise  sum_p log det M_p(u, y)  over y,   such that the linear equations E(u) y = 0 hold.

Its solution, the analytic centre, lies as far inside as the inequalities allow.  Centres show three things.

1. Rows that vanish in every proof.  With ``M_p + r I`` in place of M_p, their diagonal entries shrink with r.
2. A basis in which each slack is nearly diagonal.  Columns that are nearly parallel give way to their difference.
3. The monomial that gives the size of each unknown and diagonal entry: the slopes of its logarithm in log u.

For example, ``[[1, u], [u, y]] >= 0`` and ``y <= 3 u^2`` have the centre ``y = 2 u^2``.  It falls to a quarter as u is
halved, so y has the monomial u^2.

A *slack* is a matrix M_p at the centre.  Each M_p is a *piece*: one Bernstein coefficient in mu and 1/n
(``pieces.py``).  A variable at the *depth* k is 2^-k, and to *straighten* is to change the basis as in 2.

``Family`` splits a system into pieces and drops the rows of 1 (``_reduce``).  ``centre`` solves at one point, and
``walk`` reaches a point near 0 by a chain of such solves.  ``scales`` straightens there, and measures the slopes of 3.
"""

from __future__ import annotations

import itertools
import math
from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from fractions import Fraction
from typing import NamedTuple

import numpy as np
from flint import fmpq
from scipy import sparse

from verify_rates.theory._formulas import work
from verify_rates.theory._lyapunov.prove_theorem.barrier import (
    MAX_STEPS,
    Blocks,
    Iterate,
    interior_point,
    place_in_triangle,
    triangle_size,
)
from verify_rates.theory._lyapunov.prove_theorem.linear import (
    UNIT,
    Linear,
    Role,
    Row,
    Unknown,
    add_product,
    bernstein_basis,
    inverse,
    plus,
    solutions,
)
from verify_rates.theory._lyapunov.prove_theorem.pieces import MatrixPiece, pieces_of
from verify_rates.theory._lyapunov.prove_theorem.reading import Functional
from verify_rates.theory._lyapunov.prove_theorem.scalars import Exponents, Laurent, indices
from verify_rates.theory._lyapunov.prove_theorem.statement import NoProof, NoProofAtPoint
from verify_rates.theory._lyapunov.prove_theorem.system import System

ROOM = 16  # while scales are learnt, unknown constants are so many times their guesses
RELAXED = 1e-9  # added to every diagonal while rows that must vanish are sought
WIDELY_RELAXED = 1e-6  # if that drowns in the rounding of large multipliers
MODERATE = (11, 9, 7, 10, 8, 6)  # sixteenths: the coordinates of a point without special relations
MAX_REDUCTIONS = 20
WARM_STEPS = 40
HALVINGS = 1  # of a stride that fails
PARALLEL = 0.8  # the squared cosine from which two columns count as parallel
LEAST_GAIN = 0.7  # of an exchange, in bits of the slack's condition
DEEP, SHALLOW = 10, 4  # a variable is 2^-depth
SHARES_OF_DEPTH = (1, 0.7, 0.5)
MAX_STRAIGHTENINGS = 4
CROOKED = 1e-4  # the least eigenvalue of a slack with a unit diagonal, below which doubles lose too many digits
BEYOND = fmpq(9, 8)  # a step so much longer than the limit must have a proof at numbers


class Centre(NamedTuple):
    """The analytic centre at one point.

    Attributes
    ----------
    logs : of the point's coordinates.
    orders : of the pieces.
    values, sizes : of all unknowns.
    """

    iterate: Iterate
    logs: np.ndarray
    orders: list[int]
    values: np.ndarray
    sizes: np.ndarray

    def diagonals(self) -> list[np.ndarray]:
        """Of each piece's slack."""
        padded = np.diagonal(self.iterate.slacks(), axis1=1, axis2=2)
        return [diagonal[:order] for diagonal, order in zip(padded, self.orders, strict=True)]

    def root(self, piece: int) -> np.ndarray:
        """Of the inverse of a piece's slack."""
        order = self.orders[piece]
        return self.iterate.scalings[piece, :order, :order] / np.sqrt(self.iterate.values[piece, :order, None])

    def least_slack(self) -> float:
        """The least eigenvalue of all pieces."""
        roots = self.iterate.scalings / np.sqrt(self.iterate.values)[:, :, None]
        return float(np.linalg.norm(roots, 2, axis=(1, 2)).max() ** -2)

    def all_sizes(self) -> np.ndarray:
        """Those of the unknowns, and then those of the diagonal entries."""
        return np.concatenate([self.sizes, *self.diagonals()])


class Scales(NamedTuple):
    """The depths of some points, and the exponents of all sizes near each: (points, sizes, variables)."""

    depths: np.ndarray
    slopes: np.ndarray


def dyadic(log: float) -> fmpq:
    """A short fraction near 2 to this power."""
    share, power = math.frexp(2**log)
    return fmpq(round(share * 64), 64) * fmpq(2) ** power


def _at(depths: Sequence[int]) -> list[fmpq]:
    return [fmpq(1, 2**depth) for depth in depths]


def _share_of(depths: Sequence[int], share: float | Fraction) -> list[int]:
    return [math.ceil(share * depth) for depth in depths]


class Family:
    """A system after the Bernstein expansion in its plain variables.

    The given terms of its bound are ``room`` times as large, and the ``vanishing`` constants are 0.
    """

    def __init__(self, system: System, room: int = 1, vanishing: Iterable[Unknown] = ()) -> None:
        self.system = system
        self.room = room
        self.count = count = system.chart.count - len(system.plain)
        self.zero = (0,) * count
        self.equations: list[Linear] = [{(constant, self.zero): fmpq(1)} for constant in vanishing]
        for equation in map(self._expanded, system.equations):
            by_power: dict[Exponents, Linear] = defaultdict(dict)
            for (unknown, exponents), c in equation.items():
                by_power[exponents[count:]][unknown, exponents[:count]] = c
            self.equations += by_power.values()
        complements = [image[:count] for image in system.chart.images[:count]]
        self.pieces: list[MatrixPiece] = []
        for source, matrix in enumerate(system.matrices):
            entries = {place: self._expanded(entry) for place, entry in matrix.entries.items()}
            self.pieces += pieces_of(source, matrix._replace(entries=entries), count, complements)
        self._tidy()
        self._reduce()

    def basis_of(self, unknown: Unknown) -> Laurent:
        """The polynomial in the plain variables that multiplies an unknown."""
        degrees = self.system.degrees(unknown.whole) if unknown.place else ()
        polynomial = bernstein_basis(degrees, unknown.place)
        padding = (0,) * (len(self.system.plain) - len(degrees))
        return {self.zero + exponents + padding: c for exponents, c in polynomial.items()}

    def _expanded(self, linear: Linear) -> Linear:
        by_unknown: dict[Unknown, Laurent] = defaultdict(dict)
        for (unknown, exponents), c in linear.items():
            if min(exponents[self.count :], default=0) < 0:
                raise NoProofAtPoint("mu or 1/n stands in a denominator")
            by_unknown[unknown][exponents] = c
        total: Linear = {}
        for whole, polynomial in by_unknown.items():
            places = [()] if whole.is_number else indices(self.system.degrees(whole))
            for unknown in (whole._replace(place=place) for place in places):
                add_product(total, {(unknown, e): c for e, c in polynomial.items()}, self.basis_of(unknown))
        return total

    @property
    def _linears(self) -> list[Linear]:
        return [*self.equations, *(entry for piece in self.pieces for entry in piece.entries.values())]

    def _tidy(self) -> None:
        """Remove the unknowns that an equation sets to 0, and the rows whose diagonal is then empty."""
        work.count(work.TERM * sum(map(len, self._linears)))
        while True:
            for piece in self.pieces:
                for column in [k for k in piece.alive if not piece.entries.get((k, k))]:
                    self.equations += piece.drop(column)
            gone: set[Unknown] = set()
            for equation in self.equations:
                held = {unknown for unknown, _ in equation}
                if len(held) == 1:
                    gone |= held
            if UNIT in gone:
                raise NoProofAtPoint("no V of this form pays for the measure")
            if not gone:
                break
            for linear in self._linears:
                for key in [key for key in linear if key[0] in gone]:
                    del linear[key]
        self.equations = [equation for equation in self.equations if equation]
        self.unknowns = list(dict.fromkeys([UNIT, *(unknown for linear in self._linears for unknown, _ in linear)]))
        self._numbers = {unknown: k for k, unknown in enumerate(self.unknowns)}
        self.live = sorted((piece for piece in self.pieces if piece.alive), key=lambda piece: len(piece.alive))
        self._orders = [len(piece.alive) for piece in self.live]
        self._terms = np.array(list(self._all_terms()))

    def _all_terms(self) -> Iterator[tuple[float, ...]]:
        """For each: its entry among those of all pieces, its unknown, its coefficient and its exponents."""
        first = 0
        for piece, order in zip(self.live, self._orders, strict=True):
            column = {k: j for j, k in enumerate(piece.alive)}
            for (i, j), entry in piece.entries.items():
                place = first + place_in_triangle(column[i], column[j], order)
                for (unknown, exponents), c in entry.items():
                    yield place, self._numbers[unknown], float(c), *exponents
            first += triangle_size(order)

    def _blocks_at(self, logs: np.ndarray, basis: np.ndarray) -> Blocks:
        """The pieces at a point, in the free unknowns."""
        entries, unknowns = self._terms[:, :2].T.astype(int)
        values = self._terms[:, 2] * 2 ** (self._terms[:, 3:] @ logs)
        shape = sum(map(triangle_size, self._orders)), len(self.unknowns)
        return Blocks(self._orders, sparse.csr_array(sparse.coo_array((values, (entries, unknowns)), shape) @ basis))

    # --- centres -----------------------------------------------------------------------------------------------------

    def _equations_at(
        self, point: Sequence[fmpq], free: Collection[Unknown], fixed: Mapping[Unknown, float]
    ) -> Iterator[Row]:
        for linear in self.equations:
            row: Row = defaultdict(fmpq)
            for (unknown, exponents), c in linear.items():
                row[unknown] += math.prod(map(pow, point, exponents), start=c)
            yield row
        for unknown, guess in self.system.guesses.items():
            if unknown in self._numbers and unknown not in free:
                value = fixed.get(unknown, self.room if unknown.role is Role.SHARE else ROOM * guess)
                yield {unknown: fmpq(1), UNIT: -fmpq(*value.as_integer_ratio())}

    def centre(
        self,
        point: Sequence[fmpq],
        near: Centre | None = None,
        relaxed: float = 0.0,
        prices: Mapping[Unknown, float] | None = None,
        fixed: Mapping[Unknown, float] | None = None,
    ) -> Centre:
        """NoProof if there is no interior here.

        Constants with ``prices`` are free, and their cost is least.  The others are ``fixed``, or else generous.
        """
        sizes = dict(zip(self.unknowns, near.sizes, strict=False)) if near else None
        _, free, basis = solutions(self.unknowns, self._equations_at(point, prices or (), fixed or {}), sizes)
        cost = np.dot(list(prices.values()), basis[[self._numbers[one] for one in prices], :-1]) if prices else None
        logs = np.log2([float(x) for x in point])
        blocks = self._blocks_at(logs, basis)
        if relaxed:
            blocks = blocks.relaxed(relaxed)
        first = near and near.iterate._replace(y=near.values[[self._numbers[unknown] for unknown in free[:-1]]])
        iterate = interior_point(blocks, cost, first, MAX_STEPS if prices else WARM_STEPS)
        if not iterate:
            raise NoProofAtPoint("at some parameters no V of this form has the bound")
        values = basis @ np.append(iterate.y, 1)
        widths = iterate.widths(basis[:, :-1])
        return Centre(iterate, logs, self._orders, values, np.hypot(values, widths) + np.finfo(float).tiny)

    def value(self, unknown: Unknown, centre: Centre) -> float:
        """At a centre."""
        return float(centre.values[self._numbers[unknown]])

    def moved(self, near: Centre, point: Sequence[fmpq], halvings: int = HALVINGS) -> Centre:
        """The centre at a point.  Sizes may change too fast for one stride, so a failure is tried again in halves."""
        try:
            return self.centre(point, near)
        except NoProofAtPoint:
            if not halvings:
                raise
        logs = (near.logs + np.log2([float(x) for x in point])) / 2
        halfway = self.centre([dyadic(log) for log in logs], near)
        return self.moved(halfway, point, halvings - 1)

    def walk(self, depths: Sequence[int]) -> Centre:
        """The centre at these depths.  Each solve on the way there starts from the one before."""
        count = math.ceil(max(depths) / 2)
        centre = self.centre(_at(_share_of(depths, Fraction(1, count))))
        for step in range(2, count + 1):
            centre = self.moved(centre, _at(_share_of(depths, Fraction(step, count))))
        return centre

    def try_corners(self, longest: fmpq = BEYOND) -> None:
        """NoProof unless the longest step has a proof at both ends of the other variables."""
        for is_small in itertools.product((True, False), repeat=self.count - 1):
            near = self.walk([2, *(6 if small else 1 for small in is_small)])
            self.moved(near, [longest, *(fmpq(1, 64) if small else fmpq(15, 16) for small in is_small)])

    def _reduce(self) -> None:
        """Drop the rows that vanish in every proof.  Their diagonals shrink with the relaxation."""
        point = [fmpq(k, 16) for k in itertools.islice(itertools.cycle(MODERATE), self.count)]
        for _ in range(MAX_REDUCTIONS):
            first = None
            try:
                first = self.centre(point, relaxed=RELAXED)
                second = self.centre(point, first, RELAXED / 16)
            except NoProofAtPoint:  # what vanishes may be no row yet, and doubles cannot tell it from 0
                if self._straighten([first or self.centre(point, relaxed=WIDELY_RELAXED)]):
                    continue
                raise
            vanishing = [
                (piece, column)
                for piece, old, new in zip(self.live, first.diagonals(), second.diagonals(), strict=True)
                for column, ratio in zip(piece.alive, new / old, strict=True)
                if ratio < 1 / 2
            ]
            if not (vanishing or self._straighten([second])):
                if second.least_slack() > first.least_slack() / 2:
                    return
                if not self._straighten([second, *self._relaxed_neighbours(point, second)]):
                    break
            for piece, column in vanishing:
                self.equations += piece.drop(column)
            self._tidy()
        raise NoProof("the rows that must vanish were not all found")

    def _relaxed_neighbours(self, point: Sequence[fmpq], near: Centre) -> Iterator[Centre]:
        """They show a vector of the kernel whose entries are monomials."""
        for variable in range(self.count):
            yield self.centre([x / 2 if k == variable else x for k, x in enumerate(point)], near, RELAXED)

    # --- bases -------------------------------------------------------------------------------------------------------

    def _regressions(
        self, piece: MatrixPiece, roots: list[np.ndarray], centres: Sequence[Centre]
    ) -> Iterator[Functional]:
        """Column i less a monomial times column j, where the two are nearly parallel at all points."""
        if len(centres) <= self.count:
            return
        products = np.array([root.T @ root for root in roots])
        logs = np.array([[*centre.logs, 1] for centre in centres])
        for i, j in itertools.combinations(range(len(piece.alive)), 2):
            ratios = products[:, i, j] / products[:, j, j]
            if (ratios * products[:, i, j] / products[:, i, i]).min() > PARALLEL:
                exponents = np.linalg.lstsq(logs, np.log2(np.abs(ratios)))[0][:-1].round()
                size = np.median(ratios / 2 ** (logs[:, :-1] @ exponents))
                c = int(np.sign(size)) * fmpq(2) ** round(math.log2(abs(size)))
                yield {piece.alive[i]: {self.zero: fmpq(1)}, piece.alive[j]: {tuple(map(int, exponents)): -c}}

    def _improve(self, piece: MatrixPiece, roots: list[np.ndarray], centres: Sequence[Centre]) -> bool:
        """Make the exchange that brings the slack nearest to a diagonal one, if any gains."""
        usable = [one for one in piece.functionals if len(one.keys() & piece.alive) > 1]
        usable += self._regressions(piece, roots, centres)
        if not usable:
            return False
        columns = {k: j for j, k in enumerate(piece.alive)}
        terms = [(k, j, terms) for k, one in enumerate(usable) for j, terms in one.items() if j in columns]
        table = np.array([(k, columns[j], float(c), *e) for k, j, one in terms for e, c in one.items()])
        places = tuple(table[:, :2].T.astype(int))
        counts, gains = np.zeros((2, len(usable), len(columns)))
        np.add.at(counts, places, 1)
        at_centres = np.zeros((len(centres), *gains.shape))
        for rows, root, centre in zip(at_centres, roots, centres, strict=True):
            np.add.at(rows, places, table[:, 2] * 2 ** (table[:, 3:] @ centre.logs))
            with np.errstate(divide="ignore", invalid="ignore"):
                lengths = np.linalg.norm(rows @ root.T, axis=1)[:, None]
                gains += np.log2(np.abs(rows) * np.linalg.norm(root, axis=0) / lengths)
        gains = np.where((counts == 1) & ~np.isnan(gains), gains, -np.inf)
        best, column = np.unravel_index(gains.argmax(), gains.shape)
        if gains[best, column] < LEAST_GAIN:
            return False
        for root, rows in zip(roots, at_centres, strict=True):
            root[:, column] = root @ rows[best]
        i = piece.alive[column]
        ((exponents, lead),) = usable[best][i].items()
        back = inverse(exponents)
        row = {i: {back: 1 / lead}}
        for j in usable[best].keys() & columns.keys() - {i}:
            row[j] = {plus(e, back): -c / lead for e, c in usable[best][j].items()}
        piece.exchange(i, row)
        return True

    def _straighten_piece(self, piece: MatrixPiece, roots: list[np.ndarray], centres: Sequence[Centre]) -> bool:
        """Returns whether it has changed.  The ``roots`` follow it."""
        exchanges = 0
        while exchanges < 3 * (len(piece.alive) - 1) and self._improve(piece, roots, centres):
            exchanges += 1
        return exchanges > 0

    def _straighten(self, centres: Sequence[Centre]) -> bool:
        """Exchange columns for vectors of the reading.  Returns whether any were."""
        has_changed = False
        for k, piece in enumerate(self.live):
            if len(piece.alive) > 1:
                has_changed |= self._straighten_piece(piece, [centre.root(k) for centre in centres], centres)
        if has_changed:
            self._tidy()
        return has_changed

    def straightened(self, centre: Centre) -> Centre:
        """The same centre after exchanges in its crooked pieces.  Other centres are then of no use."""
        slacks = centre.iterate.slacks()
        lengths = np.sqrt(np.diagonal(slacks, axis1=1, axis2=2))
        least = np.linalg.eigvalsh(slacks / lengths[:, :, None] / lengths[:, None, :])[:, 0]
        scalings = centre.iterate.scalings.copy()
        shape = list(self._orders), list(self.unknowns)
        has_changed = False
        for k in np.flatnonzero(least < CROOKED).tolist():
            root, order = centre.root(k), self._orders[k]
            has_changed |= self._straighten_piece(self.live[k], [root], [centre])
            scalings[k, :order, :order] = root * np.sqrt(centre.iterate.values[k, :order, None])
        if has_changed:
            self._tidy()
        if shape != (self._orders, self.unknowns):
            return self.walk([max(1, round(-log)) for log in centre.logs])
        return centre._replace(iterate=centre.iterate._replace(scalings=scalings))

    def _reachable(self, depths: Sequence[int]) -> tuple[list[int], Centre]:
        """The centre at these depths, or at a share of them if doubles fail there.  Cuts multiply the depths."""
        *deeper, last = (_share_of(depths, share) for share in SHARES_OF_DEPTH)
        for own in deeper:
            with suppress(NoProofAtPoint):
                centre = self.walk(own)
                self.centre(_at([depth + 1 for depth in own]), centre)  # the slopes need its neighbours
                return own, centre
        return last, self.walk(last)

    def _slopes(self, depths: Sequence[int], centre: Centre) -> np.ndarray:
        """Of all sizes in each variable, from the neighbours with half its value."""
        sizes = []
        for variable in range(self.count):
            neighbour = [depth + (k == variable) for k, depth in enumerate(depths)]
            sizes.append(self.centre(_at(neighbour), centre).all_sizes())
        return np.log2(centre.all_sizes() / np.array(sizes)).T

    def straighten_on_axes(self) -> bool:
        """Where one variable alone is small.  After cuts, other terms may lead there than where all are."""
        axes = np.where(np.eye(self.count), DEEP, 1).tolist()
        return self._straighten([self._reachable(depths)[1] for depths in axes])

    def scales(self) -> Scales:
        """Where all variables are small, and where one is much smaller than the others."""
        wanted = np.where(np.eye(self.count), DEEP, SHALLOW).tolist()
        if self.count > 1:
            wanted.insert(0, [(DEEP + SHALLOW) // 2 + (self.count == 2)] * self.count)
        points = list(map(self._reachable, wanted))
        for _ in range(MAX_STRAIGHTENINGS):
            if not self._straighten([centre for _, centre in points]):
                break
            points = list(map(self._reachable, wanted))
        return Scales(np.array([depths for depths, _ in points]), np.array([self._slopes(*one) for one in points]))
