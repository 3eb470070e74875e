"""Choose numbers u so that inequalities hold on all instances: the search for a Lyapunov function or a schedule.

An *instance* is a feasible point z of a :class:`Conic`: Gram matrices and function values with ``A z <= b`` and
``E z = 0``.  An ``Inequality`` asks for ``(u @ terms + constant) @ z >= 0``.  For example, u holds the weights of a
Lyapunov function V, and the left side is ``q V - V+``.  It is proved by multipliers lam >= 0 and nu for which

    u @ terms + constant + lam @ A + nu @ E

is semidefinite on the Gram matrices and 0 on the function values.  This shows that the left side is at least
``-b @ lam``, so ``b @ lam`` joins the cost.  These conditions are linear in u and the multipliers together.

``Search.program`` stacks them into one semidefinite program, and ``Search.solve`` returns a ``Choice``.  ``slope`` and
``moving`` let parameters, such as step sizes, move to first order.  Nothing here is trusted: callers verify a choice.
"""

from collections.abc import Sequence
from dataclasses import dataclass
from typing import NamedTuple

import numpy as np
import scipy.sparse as sp

from verify_rates.theory._sdp.backends import DEFAULT_SOLVER, careful_program
from verify_rates.theory._sdp.cone_program import ConeProgram
from verify_rates.theory._sdp.cones import SQRT2, off_diagonal
from verify_rates.theory._sdp.conic import Conic
from verify_rates.theory._sdp.status import ClarabelStatus

MAX_CAREFUL_UNKNOWNS = 400  # of a solve with more digits
_NEAR_A_SOLUTION = (ClarabelStatus.SOLVED, ClarabelStatus.ALMOST_SOLVED, ClarabelStatus.INSUFFICIENT_PROGRESS)


class Inequality(NamedTuple):
    """``(u @ terms + constant) @ z >= 0`` for every instance z of the conic program, where u are the numbers to choose.

    The terms may concern only some of them, from ``u[first]`` on.
    """

    conic: Conic
    terms: np.ndarray
    constant: np.ndarray
    first: int = 0


@dataclass(frozen=True)
class Choice:
    """A solver's answer.  Each inequality has its multipliers, and an instance on which it is tight."""

    message: str
    value: float
    u: np.ndarray
    multipliers: list[np.ndarray]
    instances: list[np.ndarray]

    @property
    def ok(self) -> bool:
        """Whether the solver came near a solution."""
        return self.message in _NEAR_A_SOLUTION


@dataclass(frozen=True)
class Search:
    """Minimise ``cost @ u`` under the inequalities.

    Conditions ``A z <= b`` of the instances add ``b @ multipliers`` to the cost.
    """

    cost: np.ndarray
    inequalities: Sequence[Inequality]
    scale: np.ndarray | None = None  # scale @ u is 1
    box: np.ndarray | None = None  # (2, k) lower and upper limits of the last k numbers
    banded: bool = False  # most entries of the matrices are 0, so the solver splits them into small ones
    solver: str = DEFAULT_SOLVER

    def solve(self, careful: bool = False) -> Choice:
        """Solve in doubles.  ``careful`` takes more digits, and gives no instances."""
        program = self.program()
        x, y, message = _carefully(program) if careful else program.solve(self.solver, self.banded)
        conics = [one.conic for one in self.inequalities]
        u, *multipliers = _pieces(x, [len(self.cost), *(len(conic.once(_conditions)) for conic in conics)])
        scalars = _pieces(-y, [conic.c.size - conic.gram_size for conic in conics])
        grams = _pieces(y[program.zeros + program.signs :], [conic.gram_size for conic in conics])
        instances = [np.append(G * _weights(conic), f) for conic, G, f in zip(conics, grams, scalars, strict=True)]
        return Choice(message, float(program.q @ x), u, multipliers, instances)

    def program(self) -> ConeProgram:
        """The program over u and the multipliers.  It is sparse, since each inequality has its own multipliers."""
        count = len(self.cost)
        costs = [self.cost]
        parts = []
        width = count
        for inequality in self.inequalities:
            conic = inequality.conic
            multipliers = width + np.arange(len(conic.once(_conditions)))
            parts.append(_rows_of(inequality, multipliers))
            costs += [conic.b, np.zeros(len(multipliers) - len(conic.b))]
            width += len(multipliers)

        zero = [part.scalars for part in parts]
        if self.scale is not None:
            zero.append(_Rows.of(-self.scale[None], np.arange(count), np.ones(1)))
        positive = [part.signs for part in parts]
        if self.box is not None:
            low, high = self.box
            boxed = np.arange(count - len(low), count)
            identity = np.eye(len(low))
            positive += [_Rows.of(identity, boxed, -low), _Rows.of(-identity, boxed, high)]
        matrices = [part.grams for part in parts] + [part.mixing for part in parts]
        orders = [k for one in self.inequalities for k in one.conic.orders]
        orders += [one.conic.mixed for one in self.inequalities]
        M, rhs = _stacked([*zero, *positive, *matrices], width)
        return ConeProgram(np.concatenate(costs), M, rhs, _height(zero), _height(positive), [k for k in orders if k])

    @property
    def shape(self) -> list[tuple[object, ...]]:
        """Searches of one shape have the same unknowns."""
        return [(one.terms.shape, one.conic.names, one.conic.E.shape, one.conic.mixed) for one in self.inequalities]

    def _at(self, choice: Choice) -> np.ndarray:
        """The cost of a choice, and then what its multipliers leave of each inequality."""
        pairs = list(zip(self.inequalities, choice.multipliers, strict=True))
        cost = self.cost @ choice.u + sum(one.conic.b @ own[: len(one.conic.b)] for one, own in pairs)
        left = [choice.u @ one.terms + one.constant + own @ one.conic.once(_conditions) for one, own in pairs]
        return np.hstack([cost, *left])

    def slope(self, choice: Choice, near: Search, distance: float) -> np.ndarray:
        """The derivative of the proof ``choice`` by a parameter.

        ``near`` is the search after the parameter has moved by ``distance``.
        """
        return (near._at(choice) - self._at(choice)) / distance

    def moving(self, slopes: np.ndarray, box: np.ndarray) -> Search:
        """The search in which parameters may also move within a box, to first order.

        Their moves are the last numbers of u.
        """
        cost, *parts = _pieces(slopes.T, [1, *(len(one.constant) for one in self.inequalities)])
        wider = [
            one._replace(terms=np.vstack([one.terms, part.T]))
            for one, part in zip(self.inequalities, parts, strict=True)
        ]
        scale = None if self.scale is None else np.append(self.scale, 0 * cost)
        return Search(np.append(self.cost, cost), wider, scale, box, solver=self.solver)


def _carefully(program: ConeProgram) -> tuple[np.ndarray, np.ndarray, str]:
    point = None
    if len(program.q) <= MAX_CAREFUL_UNKNOWNS:
        point = careful_program(program.q, program.M, program.rhs, program.cones)
    if point is None:
        return 0 * program.q, 0 * program.rhs, "Failed"
    return point, 0 * program.rhs, ClarabelStatus.SOLVED


class _Rows(NamedTuple):
    """Affine functions of the unknowns: their nonzero entries, and their constants."""

    rows: np.ndarray
    columns: np.ndarray
    entries: np.ndarray
    constant: np.ndarray

    @classmethod
    def of(cls, matrix: np.ndarray, columns: np.ndarray, constant: np.ndarray) -> _Rows:
        i, j = np.nonzero(matrix)
        return cls(i, columns[j], matrix[i, j], constant)

    @classmethod
    def selecting(cls, columns: np.ndarray) -> _Rows:
        return cls(np.arange(len(columns)), columns, np.ones(len(columns)), np.zeros(len(columns)))


class _ProofRows(NamedTuple):
    """What proves one inequality."""

    scalars: _Rows  # their coefficients vanish
    signs: _Rows  # multipliers of inequalities are nonnegative
    grams: _Rows  # the slack matrices are semidefinite
    mixing: _Rows  # so is the multiplier of the semidefinite condition


def _rows_of(inequality: Inequality, multipliers: np.ndarray) -> _ProofRows:
    """``multipliers`` are the columns of its own multipliers in the whole program."""
    conic, terms, constant, first = inequality
    gram = conic.gram_size
    signed = len(conic.b)
    columns = np.append(first + np.arange(len(terms)), multipliers)
    slack = np.vstack([terms, conic.once(_conditions)]).T
    weights = _weights(conic)
    return _ProofRows(
        scalars=_Rows.of(-slack[gram:], columns, -constant[gram:]),
        signs=_Rows.selecting(multipliers[:signed]),
        grams=_Rows.of(weights[:, None] * slack[:gram], columns, weights * constant[:gram]),
        mixing=_Rows.selecting(multipliers[signed + conic.E.shape[0] :]),
    )


def _height(parts: Sequence[_Rows]) -> int:
    return sum(len(part.constant) for part in parts)


def _stacked(parts: Sequence[_Rows], width: int) -> tuple[sp.csc_array, np.ndarray]:
    """M and rhs, so that the functions are ``rhs - M @ x``."""
    firsts = np.cumsum([0, *(len(part.constant) for part in parts)])
    rows = np.concatenate([first + part.rows for first, part in zip(firsts, parts, strict=False)])
    columns = np.concatenate([part.columns for part in parts])
    entries = np.concatenate([part.entries for part in parts])
    rhs = np.concatenate([part.constant for part in parts])
    order = np.lexsort((rows, columns))
    starts = np.searchsorted(columns[order], np.arange(width + 1))
    return sp.csc_array((-entries[order], rows[order], starts), shape=(len(rhs), width)), rhs


def _conditions(conic: Conic) -> np.ndarray:
    """One row for each multiplier: inequalities, equalities, and entries of the semidefinite condition."""
    mixing = -off_diagonal(conic.mixed, SQRT2)[:, None] * conic.P.toarray()
    return np.vstack([conic.A.toarray(), conic.E.toarray(), mixing])


def _weights(conic: Conic) -> np.ndarray:
    return np.concatenate([np.zeros(0), *(off_diagonal(k, 1 / SQRT2) for k in conic.orders)])


def _pieces(rows: np.ndarray, lengths: Sequence[int]) -> list[np.ndarray]:
    return np.split(rows, np.cumsum(lengths))[:-1]
