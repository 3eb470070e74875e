"""Look for the proof of a factor at one point of the parameters, in doubles.  It only proposes.

A proof makes the *remainder* ``factor * V - V+ - sum of weight * fact`` a semidefinite quadratic form.  V is a Lyapunov
function with ``V >= ||x - x*||^2``, the facts are inequalities of the assumptions, and their weights are nonnegative.
The *unknowns* are the coefficients of V and the weights.  ``values_cancel`` gives the equations that remove function
values from the remainder.  ``PointProgram.solve`` maximises its least eigenvalue under such equations, with only some
unknowns, the *support*.  ``pruned`` shrinks a support while a proof remains.
"""

import math
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence

import numpy as np
import scipy.linalg
import scipy.sparse as sp

from verify_rates.theory._closed_forms import work_budget
from verify_rates.theory._closed_forms.field import ONE, Combination, Point, Quotient, check_time
from verify_rates.theory._closed_forms.forms import Form, Part
from verify_rates.theory._closed_forms.symbolic_round import LetterRound, Role, Unknown
from verify_rates.theory._sdp.cone_program import ConeProgram
from verify_rates.theory._sdp.cones import triangle

MAX_COEFFICIENTS = 1e3  # their sum, where V >= ||x - x*||^2
MARGIN_TOLERANCE = 1e-6  # a remainder that is less negative counts as semidefinite
NULL_TOLERANCE = 1e-11
RANGE_TOLERANCE = 1e-9
Equation = Combination[int]  # over the unknowns


def vanishing(combinations: Mapping[int, Combination], keys: Iterable[object]) -> list[Equation]:
    """The equations that make these entries 0, in the sum of the combinations with unknown weights."""
    return [Combination.of({k: combination[key] for k, combination in combinations.items()}) for key in keys]


def values_cancel(remainders: Mapping[int, Form]) -> list[Equation]:
    """The equations that leave no function value in the remainder."""
    values = {pair for form in remainders.values() for pair in form if pair[0].part is Part.VALUE}
    return vanishing(remainders, sorted(values))


class PointProgram:
    """Whether some V proves the factor at a point."""

    def __init__(self, letter_round: LetterRound, point: Point, factor: Quotient) -> None:
        unknowns = letter_round.unknowns
        self.point = point
        self.count = len(unknowns)
        self.signed = np.array([unknown.role is not Role.PRODUCT for unknown in unknowns])
        self.rows: dict[int, tuple[Equation, np.ndarray]] = {}  # an equation is kept, so that its id stays its own
        before, after = np.split(self._matrices([*(u.before for u in unknowns), *(u.after for u in unknowns)]), 2)
        self.remainders = factor.at(point) * before - after
        products = [Combination({unknown.pair: ONE} if unknown.pair else {}) for unknown in unknowns]
        model = Combination({(atom, atom): ONE for atom in letter_round.kept if atom.is_model})
        of_products = self._matrices([*products, model])
        self.products = of_products[:-1]
        self.model = of_products[-1]

    def _matrices(self, forms: Sequence[Form]) -> np.ndarray:
        atoms = sorted({atom for form in forms for pair in form for atom in pair if atom.part is not Part.VALUE})
        place = {atom: k for k, atom in enumerate(atoms)}
        matrices = np.zeros((len(forms), len(atoms), len(atoms)))
        for k, form in enumerate(forms):
            for (a, b), c in form.items():
                if a.part is not Part.VALUE:
                    matrices[k, place[a], place[b]] = c.at(self.point) / 2
        return matrices + matrices.transpose(0, 2, 1)

    def _row(self, equation: Equation) -> np.ndarray:
        if id(equation) not in self.rows:
            row = np.zeros(self.count)
            row[list(equation)] = [c.at(self.point) for c in equation.values()]
            self.rows[id(equation)] = equation, row
        return self.rows[id(equation)][1]

    def solve(self, support: Sequence[int], equations: Sequence[Equation]) -> np.ndarray | None:
        """The coefficients with the widest margin, or None.  Only those in ``support`` may differ from 0."""
        work_budget.count(work_budget.SMALL_SDP)
        check_time()
        rows = np.array([np.zeros(self.count), *map(self._row, equations)])[:, support]
        if not (np.isfinite(rows).all() and np.isfinite(self.remainders).all()):
            return None
        basis = np.eye(self.count)[:, support] @ scipy.linalg.null_space(rows, NULL_TOLERANCE)
        if not basis.size:
            return None
        sizes = np.trace(self.products, axis1=1, axis2=2) + self.signed
        margin = np.eye(1, basis.shape[1] + 1, basis.shape[1])[0]  # the last unknown
        linear = np.vstack([np.pad(np.vstack([-basis[self.signed], sizes @ basis]), ((0, 0), (0, 1))), margin])
        limits = np.append(np.zeros(self.signed.sum()), [MAX_COEFFICIENTS, 1])
        cones = [
            _cone(np.tensordot(basis.T, self.remainders, 1), 0 * self.remainders[0], with_margin=True),
            _cone(np.tensordot(basis.T, self.products, 1), self.model, with_margin=False),
        ]
        orders, matrices, constants = zip(*cones, strict=True)
        matrix = sp.csc_array(np.vstack([linear, *matrices]))
        program = ConeProgram(-margin, matrix, np.concatenate([limits, *constants]), 0, len(linear), orders)
        solution, _, status = program.solve()
        is_feasible = status in ("Solved", "AlmostSolved") and solution[-1] > -MARGIN_TOLERANCE
        return basis @ solution[:-1] if is_feasible else None


def _cone(matrices: np.ndarray, least: np.ndarray, with_margin: bool) -> tuple[int, np.ndarray, np.ndarray]:
    """The rows that keep a sum of matrices above another, apart from the directions in which all vanish."""
    stack = np.concatenate([matrices, least[None]])
    directions, sizes, _ = np.linalg.svd(np.hstack(list(stack)), full_matrices=False)
    directions = directions[:, sizes > RANGE_TOLERANCE]
    i, j = triangle(directions.shape[1])
    entries = (directions.T @ stack @ directions)[:, i, j] * np.where(i == j, 1, math.sqrt(2))
    return directions.shape[1], np.column_stack([-entries[:-1].T, with_margin * (i == j)]), -entries[-1]


def _groups(unknowns: Sequence[Unknown]) -> Iterator[list[int]]:
    """All that has function values, then each feature of V, and then single unknowns."""
    numbered = list(enumerate(unknowns))
    yield [k for k, unknown in numbered if unknown.fact and unknown.fact.letter == "I"]
    features = dict.fromkeys(atom for unknown in unknowns for atom in unknown.pair or ())
    for feature in reversed(features):
        yield [k for k, unknown in numbered if feature in (unknown.pair or ())]
    yield from ([k] for k in reversed(range(len(unknowns))))


def pruned(unknowns: Sequence[Unknown], suffices: Callable[[list[int]], bool]) -> list[int]:
    """Unknowns that suffice, and of which no single one can go."""
    support = list(range(len(unknowns)))
    for group in _groups(unknowns):
        fewer = [k for k in support if k not in group]
        if 0 < len(fewer) < len(support) and suffices(fewer):
            support = fewer
    return support
