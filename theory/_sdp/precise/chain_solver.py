"""Chains of semidefinite programs in 192 bits, with the same bytes on every machine.

Single programs are quicker in ``high_precision.py``.

A chain has parts, each with unknowns z, and equalities link a part to the next.
A worst case has one part, and a chain of potentials has one for each step:

    max sum c'z   over   A z <= b,   E z = 0,   Gram matrices semidefinite,
    and   before_{k+1} z_{k+1} = after_k z_k   between two parts.

z begins with the upper triangles of the Gram matrices X; the scalars f follow.
The multipliers y are lam >= 0, nu and, of the links, V:

    min b'lam   over   S = sum y_i A_i - C >= 0   for every Gram matrix,
    and   sum y_i a_i = c   for the scalars.

The solver is a primal-dual interior-point method (HKM direction, predictor and corrector).  It solves for y, of which
there are few.  Doubles only choose lengths of steps, and are rounded to few bits, so that no machine's linear algebra
is seen in the result.
"""

import math
from collections.abc import Sequence
from dataclasses import dataclass, field
from fractions import Fraction
from functools import cache
from itertools import pairwise
from typing import NamedTuple

import numpy as np
from flint import arb, arb_mat

from verify_rates.theory._sdp.precise.balls import (
    DEFAULT_BITS,
    beside,
    column,
    cut,
    dot,
    doubles,
    from_rows,
    half,
    identity,
    largest,
    lower_inverse,
    number,
    solved,
    stacked,
    without_last_column,
    working,
)

DIRECTION_BITS = 64  # in which a direction is found
BITS_PER_LOST_BIT = 3  # and so many more for each bit that products on the central path have lost
MAX_ITERATIONS = 120
LENGTH_GRAIN = 2.0**-12  # step lengths are multiples of it
# This share of its diagonal is added to a singular system: equalities may say the same, and some unknowns nothing.
REGULARISATION = 2.0**-150
MAX_RESIDUAL = 1e-20  # residuals below this share of the data are rounding

Numbers = Sequence[float | Fraction]


@dataclass
class Part:
    """Rows of numbers (doubles or fractions) over z, which begins with triangles of Gram matrices of these orders."""

    orders: Sequence[int]
    c: Numbers
    A: Sequence[Numbers]
    b: Numbers
    E: Sequence[Numbers] = field(default_factory=list)
    before: Sequence[Numbers] = field(default_factory=list)
    after: Sequence[Numbers] = field(default_factory=list)


@dataclass
class Point:
    """The last point.  If both sides are feasible, ``primal`` is reached and ``dual`` is proved."""

    X: list[list[arb_mat]]
    f: list[list[arb]]
    lam: list[list[arb]]
    nu: list[list[arb]]
    S: list[list[arb_mat]]
    V: list[list[arb]]
    primal: float
    dual: float
    ok: bool


@cache
def triangle(k: int) -> list[tuple[int, int]]:
    """Row and column of each entry of an upper triangle, column by column."""
    return [(i, j) for j in range(k) for i in range(j + 1)]


def solve(parts: list[Part], stop: float = 1e-12, proof: bool = False, bits: int = DEFAULT_BITS) -> Point:
    """A point near the central path where both ends agree to ``stop``, relatively.

    For a ``proof`` the upper end alone has to be feasible: where equalities leave no room, only that side can be.
    """
    with working(bits):
        chain = _Chain(parts)
        ok = chain.follow(stop, proof, bits)
        return Point(
            X=[state.X for state in chain.states],
            f=[state.f.entries() for state in chain.states],
            lam=[state.lam for state in chain.states],
            nu=[state.nu.entries() for state in chain.states],
            S=[state.S for state in chain.states],
            V=[V.entries() for V in chain.V],
            primal=chain.primal,
            dual=chain.dual,
            ok=ok,
        )


# --- one part ---------------------------------------------------------------------------------------------------------


class _Block:
    """The rows' coefficients of one Gram matrix, as symmetric matrices A_i."""

    def __init__(self, k: int, start: int, rows: list[list[arb]], c: list[arb]) -> None:
        self.k = k
        self.count = len(rows)
        places = {entry: start + place for place, entry in enumerate(triangle(k))}

        def matrix(row: list[arb]) -> list[arb]:
            """Its entries, row by row."""
            entries = ((i, j, row[places[min(i, j), max(i, j)]]) for i in range(k) for j in range(k))
            return [entry if i == j else entry / 2 for i, j, entry in entries]

        entries = [entry for row in rows for entry in matrix(row)]
        self.rows = arb_mat(self.count, k * k, entries)  # one A_i in each
        self.columns = self.rows.transpose()
        self.tall = arb_mat(self.count * k, k, entries)  # the A_i, one below the other
        self.C = arb_mat(k, k, matrix(c))

    def combined(self, y: arb_mat) -> arb_mat:
        """``sum y_i A_i``."""
        return arb_mat(self.k, self.k, (self.columns * y).entries())

    def against(self, X: arb_mat) -> arb_mat:
        """``<A_i, X>``."""
        return self.rows * column(X.entries())

    def products(self, X: arb_mat, Y: arb_mat) -> arb_mat:
        """``tr(A_i X A_j Y)``."""
        k = self.k
        left = (self.tall * X).entries()
        right = (self.tall * Y).entries()
        transposed = []  # each A_j Y, column by column
        for start in range(0, len(right), k * k):
            for j in range(k):
                transposed += right[start + j : start + k * k : k]
        return arb_mat(self.count, k * k, left) * arb_mat(self.count, k * k, transposed).transpose()


class _Data:
    """A part's numbers, which several links may share.  The rows are those of lam, nu, and of V before and after."""

    def __init__(self, part: Part) -> None:
        self.inequalities = len(part.A)
        self.equalities = len(part.E)
        self.before = len(part.before)
        self.after = len(part.after)
        self.own = self.inequalities + self.equalities
        self.links = self.before + self.after
        rows = [[number(v) for v in row] for row in (*part.A, *part.E, *part.before)]
        rows += [[-number(v) for v in row] for row in part.after]
        c = [number(v) for v in part.c]
        self.blocks = []
        start = 0
        for k in filter(None, part.orders):
            self.blocks.append(_Block(k, start, rows, c))
            start += k * (k + 1) // 2
        self.scalars = len(c) - start
        self.b = column([number(v) for v in part.b])
        self.c = column(c[start:])
        self.F = from_rows([row[start:] for row in rows], self.scalars)  # the columns of the scalars
        self.Ft = self.F.transpose()


class _Step(NamedTuple):
    """The change of a part's point."""

    s: list[arb]
    lam: list[arb]
    X: list[arb_mat]
    S: list[arb_mat]
    nu: arb_mat
    f: arb_mat


def _moved[Iterate: (arb, arb_mat)](values: list[Iterate], changes: list[Iterate], length: float) -> list[Iterate]:
    return [value + length * change for value, change in zip(values, changes, strict=True)]


def _reach(values: list[arb], changes: list[arb], inverse_roots: list[arb_mat], matrix_changes: list[arb_mat]) -> float:
    """How far one side can go inside its cones, at most 1000."""
    falls = [float(-change / value) for value, change in zip(values, changes, strict=True)]
    for L, change in zip(inverse_roots, matrix_changes, strict=True):
        falls.append(-float(np.linalg.eigvalsh(doubles(L * change * L.transpose()))[0]))
    return 1 / max([1e-3, *falls])


class _State:
    """One part with its point and its linear algebra.  s are the slacks of its inequalities."""

    def __init__(self, data: _Data, primal_size: float, dual_size: float) -> None:
        self.data = data
        self.degree = data.inequalities + sum(block.k for block in data.blocks)
        self.s = [arb(primal_size)] * data.inequalities
        self.X = [identity(block.k, primal_size) for block in data.blocks]
        self.f = column([arb(0)] * data.scalars)
        self.lam = [arb(dual_size)] * data.inequalities
        self.S = [identity(block.k, dual_size) for block in data.blocks]
        self.nu = column([arb(0)] * data.equalities)

    def find_residuals(self, V_before: arb_mat, V_after: arb_mat) -> None:
        data = self.data
        y = stacked(column(self.lam), self.nu, V_before, V_after)
        self.S_residuals = [
            (block.combined(y) - block.C - S).mid() for block, S in zip(data.blocks, self.S, strict=True)
        ]
        self.f_residual = (data.c - data.Ft * y).mid()
        rows = data.F * self.f  # all rows times z
        for block, X in zip(data.blocks, self.X, strict=True):
            rows = rows + block.against(X)
        inequalities, self.E_residual, self.ends = cut(rows.mid(), data.inequalities, data.equalities, data.links)
        self.room = (data.b - inequalities).mid().entries()
        self.s_residual = column([(room - s).mid() for room, s in zip(self.room, self.s, strict=True)])

    def primal_value(self) -> arb:
        value = dot(self.data.c.entries(), self.f.entries())
        for block, X in zip(self.data.blocks, self.X, strict=True):
            value += (block.C * X).trace()
        return value

    def dual_value(self) -> arb:
        return dot(self.data.b.entries(), self.lam)

    def gap(self, step: _Step | None = None, length: float = 0.0) -> arb:
        """``s'lam + tr(X S)``, now or after a step."""
        s, lam, X, S = self.s, self.lam, self.X, self.S
        if step:
            s = _moved(s, step.s, length)
            lam = _moved(lam, step.lam, length)
            X = _moved(X, step.X, length)
            S = _moved(S, step.S, length)
        traces = [(P * Q).trace() for P, Q in zip(X, S, strict=True)]
        return sum(traces, dot(s, lam)).mid()

    def factor(self) -> None:
        """The Newton system ``[[K, side], [side', corner]]``: first the own multipliers and scalars, then the links."""
        data = self.data
        self.X_inverse_roots = [lower_inverse(X) for X in self.X]
        self.S_inverse_roots = [lower_inverse(S) for S in self.S]
        self.S_inverses = [(L.transpose() * L).mid() for L in self.S_inverse_roots]
        products = arb_mat(data.F.nrows(), data.F.nrows())
        for block, X, Y in zip(data.blocks, self.X, self.S_inverses, strict=True):
            products = products + block.products(X, Y)
        H = products.mid().tolist()
        own = data.own
        for k in range(own):
            of_slack = self.s[k] / self.lam[k] if k < data.inequalities else 0
            H[k][k] = H[k][k] * (1 + REGULARISATION) + of_slack

        F = (-data.F).tolist()
        Ft = (-data.Ft).tolist()
        shift = identity(data.scalars, -REGULARISATION).tolist()  # some scalars count by their differences alone
        upper_rows = [H[i][:own] + F[i] for i in range(own)]
        lower_rows = [Ft[j][:own] + shift[j] for j in range(data.scalars)]
        self.K = from_rows(upper_rows + lower_rows, own + data.scalars).mid()
        self.side = from_rows([row[own:] for row in H[:own] + Ft], data.links)
        self.corner = from_rows([row[own:] for row in H[own:]], data.links)

    def aim(self, mu: arb, predictor: _Step | None) -> None:
        """The direction towards the products mu on the central path, for fixed potentials.

        A predictor gives Mehrotra's correction.
        """
        data = self.data
        matrices = zip(self.X, self.S_inverses, self.S_residuals, strict=True)
        self.wanted_X = [(mu * Y - X - half(X * R * Y)).mid() for X, Y, R in matrices]
        wanted_s = [mu / lam for lam in self.lam]
        if predictor:
            changes = zip(self.wanted_X, predictor.X, predictor.S, self.S_inverses, strict=True)
            self.wanted_X = [(Q - half(dX * dS * Y)).mid() for Q, dX, dS, Y in changes]
            numbers = zip(wanted_s, predictor.s, predictor.lam, self.lam, strict=True)
            wanted_s = [s - ds * dlam / lam for s, ds, dlam, lam in numbers]
        self.wanted_s = [s.mid() for s in wanted_s]

        of_inequalities = column([s - room for s, room in zip(self.wanted_s, self.room, strict=True)])
        rhs = stacked(of_inequalities, self.E_residual, self.ends)
        for block, Q in zip(data.blocks, self.wanted_X, strict=True):
            rhs = rhs + block.against(Q)
        own_rhs, self.link_rhs = cut(rhs.mid(), data.own, data.links)
        right = stacked(own_rhs, -self.f_residual)
        if predictor or not data.links:
            self.x = solved(self.K, right)
        else:  # the first direction comes with what the potentials change
            self.x_by_links, self.x = without_last_column(solved(self.K, beside(self.side, right)))
            self.schur = (self.corner - self.side.transpose() * self.x_by_links).mid()
        if data.links:
            self.link_rhs = (self.link_rhs - self.side.transpose() * self.x).mid()

    def step(self, dV_before: arb_mat, dV_after: arb_mat) -> _Step:
        """The whole direction, once the changes of the potentials are known."""
        data = self.data
        dV = stacked(dV_before, dV_after)
        x = (self.x - self.x_by_links * dV).mid() if data.links else self.x
        dlam, dnu, df = cut(x, data.inequalities, data.equalities, data.scalars)
        dy = stacked(dlam, dnu, dV)
        combined = [block.combined(dy) for block in data.blocks]
        numbers = zip(self.wanted_s, self.s, dlam.entries(), self.lam, strict=True)
        matrices = zip(self.wanted_X, self.X, combined, self.S_inverses, strict=True)
        return _Step(
            s=[(wanted - s - s * change / lam).mid() for wanted, s, change, lam in numbers],
            lam=dlam.entries(),
            X=[(Q - half(X * T * Y)).mid() for Q, X, T, Y in matrices],
            S=[(T + R).mid() for T, R in zip(combined, self.S_residuals, strict=True)],
            nu=dnu,
            f=df,
        )

    def primal_reach(self, step: _Step) -> float:
        return _reach(self.s, step.s, self.X_inverse_roots, step.X)

    def dual_reach(self, step: _Step) -> float:
        return _reach(self.lam, step.lam, self.S_inverse_roots, step.S)

    def move(self, step: _Step, primal_length: float, dual_length: float) -> None:
        self.s = [s.mid() for s in _moved(self.s, step.s, primal_length)]
        self.X = [X.mid() for X in _moved(self.X, step.X, primal_length)]
        self.f = (self.f + primal_length * step.f).mid()
        self.lam = [lam.mid() for lam in _moved(self.lam, step.lam, dual_length)]
        self.S = [S.mid() for S in _moved(self.S, step.S, dual_length)]
        self.nu = (self.nu + dual_length * step.nu).mid()


# --- the whole chain --------------------------------------------------------------------------------------------------


class _Direction(NamedTuple):
    steps: list[_Step]
    dV: list[arb_mat]
    primal_reach: float
    dual_reach: float


def _size(rows: Sequence[Numbers]) -> float:
    """The least power of 2 that is at least 1 and above all entries."""
    most = max([1.0] + [abs(float(entry)) for row in rows for entry in row])
    return 2.0 ** math.ceil(math.log2(most))


def _around_parts(links: list[arb_mat]) -> list[tuple[arb_mat, arb_mat]]:
    """What lies before and after each part."""
    nothing = arb_mat(0, 1)
    return list(pairwise([nothing, *links, nothing]))


class _Chain:
    """The points of all parts, and the potentials V between them."""

    def __init__(self, parts: list[Part]) -> None:
        self.primal_size = _size([part.b for part in parts])
        self.dual_size = _size([part.c for part in parts])
        different = {id(part): part for part in parts}
        data = {key: _Data(part) for key, part in different.items()}
        self.states = [_State(data[id(part)], self.primal_size, self.dual_size) for part in parts]
        self.V = [column([arb(0)] * len(part.before)) for part in parts[1:]]
        self.degree = sum(state.degree for state in self.states)
        self.primal = math.nan
        self.dual = math.nan

    def follow(self, stop: float, proof: bool, bits: int) -> bool:
        """Whether the path leads to feasible points whose values agree."""
        for _ in range(MAX_ITERATIONS):
            self._evaluate()
            values_agree = abs(self.dual - self.primal) <= stop * abs(self.dual)
            allowed = 0.01 * stop * abs(self.dual) if proof else MAX_RESIDUAL * self.primal_size
            is_feasible = self._primal_residual() <= allowed and self._dual_residual() <= MAX_RESIDUAL * self.dual_size
            if values_agree and is_feasible:
                return True

            mu = (sum((state.gap() for state in self.states), arb(0)) / self.degree).mid()
            lost_bits = max(0.0, -math.log2(max(float(mu), 1e-300)))
            with working(min(bits, DIRECTION_BITS + int(BITS_PER_LOST_BIT * lost_bits))):
                try:
                    for state in self.states:
                        state.factor()
                except ArithmeticError:
                    return False
                predictor = self._direction(0.0 * mu, None)
                # Once the values agree, only the residuals are left to remove.
                sigma = 1.0 if values_agree else self._centring(predictor, mu)
                corrector = self._direction(sigma * mu, predictor)
            if not self._move(corrector, to_border=max(0.9, 1 - 4 * sigma)):
                return False
        return False

    def _evaluate(self) -> None:
        for state, (before, after) in zip(self.states, _around_parts(self.V), strict=True):
            state.find_residuals(before, after)
        self.primal = float(sum((state.primal_value() for state in self.states), arb(0)))
        self.dual = float(sum((state.dual_value() for state in self.states), arb(0)))

    def _primal_residual(self) -> float:
        residuals = [residual for state in self.states for residual in (state.s_residual, state.E_residual)]
        for old, new in pairwise(self.states):
            end = column(old.ends.entries()[old.data.before :])
            beginning = column(new.ends.entries()[: new.data.before])
            residuals.append(end + beginning)
        return max(map(largest, residuals))

    def _dual_residual(self) -> float:
        return max(largest(residual) for state in self.states for residual in (state.f_residual, *state.S_residuals))

    def _direction(self, mu: arb, predictor: _Direction | None) -> _Direction:
        for k, state in enumerate(self.states):
            state.aim(mu, predictor.steps[k] if predictor else None)
        dV = self._changes_of_potentials()
        steps = [state.step(*around) for state, around in zip(self.states, _around_parts(dV), strict=True)]
        primal_reach = min(map(_State.primal_reach, self.states, steps))
        dual_reach = min(map(_State.dual_reach, self.states, steps))
        return _Direction(steps, dV, primal_reach, dual_reach)

    def _centring(self, predictor: _Direction, mu: arb) -> float:
        """Mehrotra's sigma, rounded: the share of the gap that the step should leave."""
        length = min(1.0, predictor.primal_reach, predictor.dual_reach)
        if not length > 0.1:
            return 0.5
        gaps = [state.gap(step, length) for state, step in zip(self.states, predictor.steps, strict=True)]
        predicted_share = float(sum(gaps, arb(0)) / self.degree / mu)
        return max(1, round(min(1.0, predicted_share) ** 2 / LENGTH_GRAIN)) * LENGTH_GRAIN

    def _changes_of_potentials(self) -> list[arb_mat]:
        """A block-tridiagonal system, eliminated from the start.  Each change is ``g + G`` times the next one."""
        factors: list[tuple[arb_mat, arb_mat]] = []
        for old, new in pairwise(self.states):
            size = new.data.before
            earlier = old.data.before
            above = old.schur.tolist()[earlier:]
            below = new.schur.tolist()[:size]
            T = from_rows([row[earlier:] for row in above], size) + from_rows([row[:size] for row in below], size)
            T = T + REGULARISATION * T.trace() * identity(size)
            rhs = column(old.link_rhs.entries()[earlier:]) + column(new.link_rhs.entries()[:size])
            if factors:
                G, g = factors[-1]
                left = from_rows([row[:earlier] for row in above], earlier)
                T = T + left * G
                rhs = rhs - left * g
            right = from_rows([row[size:] for row in below], new.data.after)
            factors.append(without_last_column(solved(T.mid(), beside(-right, rhs))))
        changes: list[arb_mat] = []
        for G, g in reversed(factors):
            changes.append((g + G * changes[-1]).mid() if changes else g)
        return changes[::-1]

    def _move(self, direction: _Direction, to_border: float) -> bool:
        """Go this share of the way to the border of the cones.  False if that is no step."""
        reaches = (direction.primal_reach, direction.dual_reach)
        if not all(map(math.isfinite, reaches)):
            return False
        primal_length, dual_length = (
            min(1.0, math.floor(to_border * reach / LENGTH_GRAIN) * LENGTH_GRAIN) for reach in reaches
        )
        if not primal_length and not dual_length:
            return False
        for state, step in zip(self.states, direction.steps, strict=True):
            state.move(step, primal_length, dual_length)
        self.V = [V.mid() for V in _moved(self.V, direction.dV, dual_length)]
        return True
