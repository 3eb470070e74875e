"""Find the potentials of a chain, and verify every link.

A *chain* proves ``measure <= tau * initial`` over N steps with one potential V_k between each two steps.  Step k is a
*link*, and must satisfy ``gain_k + V_(k+1) <= V_k`` on every problem of the class.  Here V_0 is tau times the initial
condition, V_N is 0, and the *gain* is what the step adds to the measure.  The sum of the links is the bound.

``best_chain`` minimises tau over the weights of all potentials in one semidefinite program (``_solved``), and checks
each link on its own (``_holds_everywhere``).  The sizes of the potentials change much along a chain, so each solution
gives the units of the next solve (``_in_units_of``).  It stops when two verified values of tau agree.  If none do, a
solve in 192 bits may decide.
"""

import math
from dataclasses import dataclass, replace
from typing import NamedTuple

import numpy as np

from verify_rates._support.lazy_imports import later
from verify_rates.theory._sdp.backends import Raw
from verify_rates.theory._sdp.cones import SQRT2, off_diagonal, smat
from verify_rates.theory._sdp.conic import Conic
from verify_rates.theory._sdp.search import Inequality, Search
from verify_rates.theory._sdp.status import SolveStatus
from verify_rates.theory._sdp.verified_bounds import upper
from verify_rates.theory._worst_case.links import Chain, Link

with later():
    from verify_rates.theory._sdp.precise import chain_solver

# Least eigenvalues asked of each link's slack matrix, one for each solve.  They must cover the solver's residual of
# 1e-10.  A margin raises the bound by about N times its size, so the last one is a last resort.
MARGINS = (1e-10, 1e-10, 1e-10, 1e-10, 1e-9)
AGREEMENT = 1e-7  # two verified bounds this close, relatively, end the solves; without them more digits decide
PRECISE_WIDTH = 1e-8  # the accuracy then, which also covers the rounding of the links to doubles
MIN_UNIT_SHARE = 1e-6  # units of a link are taken from a solution, but not smaller than this share of the largest
MAX_SPAN = 1e6  # of the sizes of rate and potentials along a chain that one unit can hold
TINY = 1e-300  # keeps 0 out of a denominator


class _Multipliers(NamedTuple):
    """Of the inequalities, the equalities and the semidefinite matrix of a link."""

    lam: np.ndarray
    nu: np.ndarray
    S: np.ndarray


@dataclass(frozen=True)
class ChainSolution:
    """What the solver said: the factor tau, the weights of the potentials, and each link's multipliers."""

    ok: bool
    message: str
    tau: float = math.inf
    P: tuple[np.ndarray, ...] = ()
    multipliers: tuple[_Multipliers, ...] = ()
    verified: bool = False
    by_row: tuple[dict[str, float], ...] = ()  # the multipliers of the inequalities, in own units

    def ends_of(self, link: Link, k: int) -> tuple[np.ndarray, np.ndarray]:
        """The rows of the potentials before and after link k.  The first link starts from tau times the start."""
        before = self.P[k - 1] @ link.start if k else self.tau * link.start[0]
        after = np.zeros_like(before) if link.after is None else self.P[k] @ link.after
        return before, after


@dataclass(frozen=True)
class _Scaled:
    """The links of a chain in some units, and the units of tau and of every weight."""

    chain: Chain
    links: list[Link]
    units: np.ndarray


def best_chain(chain: Chain) -> ChainSolution:
    """The best verified chain over a few solves; without one, what the solver said."""
    scaled = _Scaled(chain, chain.links, np.ones(1 + chain.weights * (len(chain.links) - 1)))
    solution = _solved(scaled, MARGINS[0])
    if not solution.ok:
        solution = _solved(scaled, 0.0)
    if not solution.ok:
        return solution
    first = solution
    verified: list[ChainSolution] = []
    for margin in (*MARGINS[1:], None):
        if _holds_everywhere(scaled, solution):
            verified = sorted([_as_verified(scaled, solution), *verified], key=lambda solution: solution.tau)
        if margin is None or _agree(verified):
            break
        scaled = _in_units_of(scaled, solution)
        solution = _solved(scaled, margin)
        if not solution.ok:
            break
    has_messages = chain.setting.delta is not None  # they make links wide, and more digits slow
    if not (_agree(verified) or (verified and has_messages)):
        verified += filter(None, [_in_more_digits(chain)])
    return min(verified, key=lambda solution: solution.tau, default=first)


def _agree(verified: list[ChainSolution]) -> bool:
    """Whether the best two solutions have the same factor."""
    return len(verified) > 1 and verified[1].tau - verified[0].tau <= AGREEMENT * verified[0].tau


def _solved(scaled: _Scaled, margin: float) -> ChainSolution:
    """All links as one program: minimise tau over the potentials and the multipliers of every link."""
    weights = scaled.chain.weights
    inequalities = []
    for k, link in enumerate(scaled.links):
        first_unknown = 1 + weights * (k - 1) if k else 0
        terms = link.start if link.after is None else np.vstack([link.start, -link.after])
        units = scaled.units[first_unknown : first_unknown + len(terms), None]
        constant = -link.gain - margin * link.conic.trace
        inequalities.append(Inequality(link.conic, terms * units, constant, first_unknown))
    cost = np.eye(1, len(scaled.units))[0]
    choice = Search(cost, inequalities, solver=scaled.chain.question.solver).solve()
    if not choice.ok:
        return ChainSolution(False, choice.message)
    unknowns = choice.u * scaled.units
    multipliers = tuple(_cut(own, link.conic) for own, link in zip(choice.multipliers, scaled.links, strict=True))
    return ChainSolution(
        True, choice.message, float(unknowns[0]), tuple(unknowns[1:].reshape(-1, weights)), multipliers
    )


def _cut(multipliers: np.ndarray, conic: Conic) -> _Multipliers:
    lam, nu, triangle = np.split(multipliers, np.cumsum([conic.A.shape[0], conic.E.shape[0]]))
    return _Multipliers(lam, nu, smat(triangle * off_diagonal(conic.mixed, 1 / SQRT2), conic.mixed))


def _holds_everywhere(scaled: _Scaled, solution: ChainSolution) -> bool:
    """Whether every link holds, each verified on its own with the multipliers that the program found for it."""
    for k, (link, multipliers) in enumerate(zip(scaled.links, solution.multipliers, strict=True)):
        before, after = solution.ends_of(link, k)
        if not _holds(link.conic, link.gain + after - before, multipliers):
            return False
    return True


def _holds(conic: Conic, rise: np.ndarray, multipliers: _Multipliers) -> bool:
    """Whether the multipliers, repaired, prove ``rise @ z <= 0`` on every instance z of a link."""
    size = max(float(np.abs(rise).max()), 1.0)
    lam, nu, S = (part / size for part in multipliers)
    raw = Raw(SolveStatus.SOLVED, "chain", np.zeros(conic.c.size), lam, nu, S)
    return upper(replace(conic, c=rise / size), raw).bound.verified


def _as_verified(scaled: _Scaled, solution: ChainSolution) -> ChainSolution:
    by_row = []
    for link, multipliers in zip(scaled.links, solution.multipliers, strict=True):
        in_own_units = multipliers.lam / link.conic.scales * scaled.chain.unit
        by_row.append(dict(zip(link.conic.names, in_own_units, strict=True)))
    return replace(solution, verified=True, by_row=tuple(by_row))


def _in_units_of(scaled: _Scaled, solution: ChainSolution) -> _Scaled:
    """Rescale the links, tau and every potential so that a solution has size 1."""
    sizes = np.maximum([solution.tau, *(np.abs(weights).max() for weights in solution.P)], TINY)
    units = scaled.units  # the solver's accuracy, which is relative to 1, often suffices; smaller units cost margin
    if sizes.max() > MAX_SPAN * sizes.min():
        units = np.repeat(sizes, [1, *(weights.size for weights in solution.P)])
    links = [_rescaled(link, k, solution) for k, link in enumerate(scaled.links)]
    return _Scaled(scaled.chain, links, units)


def _rescaled(link: Link, k: int, solution: ChainSolution) -> Link:
    conic = link.conic
    before, after = solution.ends_of(link, k)
    lam = np.maximum(solution.multipliers[k].lam, 0)
    slack = conic.A.T @ lam + before - after - link.gain
    turns = []
    for order, columns in zip(conic.orders, conic.triangles, strict=True):
        matrices = [smat(row[columns] / off_diagonal(order, 2.0), order) for row in (before, after, link.gain, slack)]
        turns.append(_inverse_root(np.sum([_absolute(matrix) for matrix in matrices], axis=0)))
    scalars = slice(conic.gram_size, None)
    sizes = sum(np.abs(row[scalars]) for row in (before, after, link.gain)) + abs(conic.A[:, scalars]).T @ lam
    least_size = MIN_UNIT_SHARE * max(sizes.max(initial=0.0), TINY)
    return link.turned(turns, 1 / np.maximum(sizes, least_size))


def _absolute(M: np.ndarray) -> np.ndarray:
    """The matrix with absolute eigenvalues."""
    values, vectors = np.linalg.eigh(M)
    return (vectors * np.abs(values)) @ vectors.T


def _inverse_root(M: np.ndarray) -> np.ndarray:
    """R with ``R' M R = 1``, small eigenvalues of M raised to a share of the largest."""
    values, vectors = np.linalg.eigh(M)
    return vectors / np.sqrt(np.maximum(values, MIN_UNIT_SHARE * values.max(initial=TINY)))


def _in_more_digits(chain: Chain) -> ChainSolution | None:
    """The chain from one solve in 192 bits; None where that finds none, and for methods that mix."""
    if any(link.conic.mixed for link in chain.links):
        return None
    point = chain_solver.solve([_as_part(link) for link in chain.links], PRECISE_WIDTH, proof=True)
    if not point.ok:
        return None
    weights = tuple(np.array([float(weight) for weight in V]) for V in point.V)
    return ChainSolution(True, "solved in 192 bits", point.dual * (1 + PRECISE_WIDTH), weights, verified=True)


def _as_part(link: Link) -> chain_solver.Part:
    A = link.conic.A.toarray().tolist()
    b = link.conic.b.tolist()
    if link.initial is not None:
        A.append(link.initial.tolist())
        b.append(1.0)
    before = [] if link.before is None else link.before.tolist()
    after = [] if link.after is None else link.after.tolist()
    return chain_solver.Part(
        link.conic.orders, link.gain.tolist(), A, b, link.conic.E.toarray().tolist(), before, after
    )
