"""Released steps of solving a worst case and of certifying a chain."""

from __future__ import annotations

import math
from collections.abc import Sequence
from contextlib import suppress
from dataclasses import replace
from fractions import Fraction
from itertools import chain, pairwise
from typing import Any

import numpy as np
import scipy.sparse as sp

from verify_rates.proofs_check import chain_checker
from verify_rates.proofs_check._writers import chains
from verify_rates.proofs_check._writers.rational_multipliers import multipliers
from verify_rates.proofs_check.checker import Refused, Sum
from verify_rates.theory._sdp.backends import solve_conic
from verify_rates.theory._sdp.cones import products, smat, triangle
from verify_rates.theory._sdp.conic import Conic, in_basis
from verify_rates.theory._sdp.facial_reduction import Vectors
from verify_rates.theory._sdp.strategy import DEFAULT_WIDTH, MEETING_WIDTH, SHARP_MARGIN, Hints, Run, Solved, in_doubles
from verify_rates.theory._sdp.verified_bounds import lower
from verify_rates.theory._symbolic.assembly import Assembler
from verify_rates.theory._symbolic.interpreters.world import PepWorld
from verify_rates.theory._symbolic.vectors.algebra import Form
from verify_rates.theory._worst_case.instances.factoring import record
from verify_rates.theory._worst_case.instances.instance import Instance

LIGHT = 32  # the order of the Gram matrices up to which the ends must be within MEETING_WIDTH
GROWS = (
    2.0  # from one size to the next: a value that is reached does not grow, the slowest powers seen (of 1/4) grow by 3
)
SIZES = (1e2, 1e4, 1e6)  # traces of the Gram matrices, in normalised units


def refined(conic: Conic, inside: np.ndarray, solver: str, run: Run) -> Solved:
    """Solve and verify until the ends are close.  Each end is the best found, or what ``run`` reaches."""
    basis = np.eye(conic.orders[0])
    moves = basis if conic.positions[0] is None else conic.positions[0]
    hints = Hints(lambda: inside, run, lambda: Vectors(moves, lambda: np.vstack([basis, moves])))
    found = in_doubles(conic, hints, solver, MEETING_WIDTH if sum(conic.orders) <= LIGHT else DEFAULT_WIDTH)
    if found.apart < math.inf:
        return found
    raw = solve_conic(
        conic, SHARP_MARGIN, solver
    )  # an end is missing: a plain solve gives an instance, or says that the value is unbounded
    raw = raw if raw.ok else solve_conic(conic, 0.0, solver)
    if not raw.ok:
        return found if found.top.verified else replace(found, raw=raw)
    low, z = lower(conic, raw, inside)
    return found.with_better_ends_of(replace(found, low=low, z=z))


def refined_chain(
    steps: Sequence[chain_checker.Step], units: Sequence[Any], potentials: list[Any], tau: Fraction
) -> tuple[list[Any], list[dict[Any, Fraction]]]:
    """Potentials, and the multipliers of every link, that prove the chain from ``tau*initial`` on;
    Refused where none are found.

    The solve in more digits needs no first guess, so the given potentials are not read.
    """
    links = [chains.Link(step, unit) for step, unit in zip(steps, units, strict=True)]
    least, made, found = chains.in_more_digits(links, Fraction(1, 10**12))
    around = [None, *made, None]
    settled = [link.settled(least, around[k], around[k + 1], found[k]) for k, link in enumerate(links)]

    def check(k: int, own: dict[Any, Fraction]) -> None:
        chain_checker.check_link(
            steps[k], [[*name, str(w)] for name, w in own.items() if w], [None, *made][k], [*made, None][k], tau
        )

    for k in range(1, len(steps)):
        check(k, settled[k])
    first, goal = steps[0], Sum(steps[0].sizes, steps[0].values)  # only the first link depends on tau
    assert first.start is not None
    goal.form(tau, first.start)
    goal.form(-1, first.gain)
    first.potential(goal, -1, made[0], first.after)
    for own in chain([links[0].rows.balanced(goal, settled[0])], multipliers(goal, links[0].rows.rows, tau, units[0])):
        with suppress(Refused):
            check(0, own)
            return [list(potential) for potential in made], [dict.fromkeys(settled[0], Fraction(0)) | own, *settled[1:]]
    raise Refused("no multipliers prove this rate")


def at_rest(world: PepWorld, first: Any, aim: Form, statement: dict[str, Any], callables: dict[str, Any]) -> Instance:
    """The instance in which all vectors are zero."""
    builder = Assembler(world, True)
    nothing = np.zeros(builder.form(Form()).size)
    return record((world, None, builder, nothing, first), statement, float(aim.const), **callables)


def grows(conic: Conic, margin: float, solver: str) -> bool:
    """Whether the value keeps growing with the size of the instance."""
    values = values_by_size(conic, margin, solver)
    return all(a > 0 and b > GROWS * a for a, b in pairwise(values))


def values_by_size(conic: Conic, margin: float, solver: str) -> list[float]:
    """The largest value among instances up to each size, nan where a solve fails."""
    found = []
    for size in SIZES:
        A = sp.csr_array(sp.vstack([conic.A, sp.csr_array(conic.trace[None] / size)], format="csr"))
        raw = solve_conic(replace(conic, A=A, b=np.append(conic.b, 1.0), positions=(None, None)), margin, solver)
        found.append(float(conic.c @ raw.z) if raw.ok else math.nan)
    return found


def rescaled(
    conic: Conic, z: np.ndarray, value: float, least: float, most: float = 1.0
) -> tuple[Conic, np.ndarray, np.ndarray]:
    """The same problem in units in which a given solution and its value are about 1 (none below
    ``least`` or above ``most``); with the
    factors used.

    A point of the new problem times the column factors is one of the old;
    multipliers of the new divided by the row factors likewise.
    """
    start, columns = 0, []
    for k, size in zip(conic.orders, conic.sizes, strict=True):
        i, j = triangle(k)
        units = np.sqrt(z[start : start + size][i == j].clip(least**2, most**2))
        columns.append(units[i] * units[j])
        start += size
    factors = np.concatenate([*columns, np.abs(z[start:]).clip(least**2, most**2)])
    scaling = sp.diags_array(factors)
    A = sp.csr_array(conic.A @ scaling)
    rows = abs(A).max(axis=1).toarray().ravel()
    made = replace(
        conic,
        c=conic.c * factors / value,
        A=sp.csr_array(sp.diags_array(1 / rows) @ A),
        b=conic.b / rows,
        E=sp.csr_array(conic.E @ scaling),
        P=sp.csr_array(conic.P @ scaling),
        unit=conic.unit * value,
        positions=(None, None),
        scales=conic.scales * rows,
    )
    return made, factors, rows


def turned(conic: Conic, z: np.ndarray) -> tuple[Conic, list[np.ndarray], np.ndarray]:
    """The same problem in bases in which the semidefinite matrices of a given point are the identity;
    with the bases of the Gram matrices
    (rows in the old one) and the factors of the rows."""
    start, parts, turns = 0, [], []
    stacked = np.vstack([conic.A.toarray(), conic.E.toarray(), conic.P.toarray(), conic.c])
    for k, size in zip(conic.orders, conic.sizes, strict=True):
        turns.append(_root(smat(z[start : start + size], k)))
        parts.append(in_basis(stacked[:, start : start + size], turns[-1]))
        start += size
    A, E, P, c = np.split(
        np.hstack([*parts, stacked[:, start:]]), np.cumsum([conic.A.shape[0], conic.E.shape[0], conic.P.shape[0]])
    )
    if conic.mixed:
        inverse, (i, j) = np.linalg.inv(_root(smat(conic.P @ z, conic.mixed))), triangle(conic.mixed)
        P = products(inverse[i], inverse[j]) @ P
    rows = np.abs(A).max(axis=1)
    made = replace(
        conic,
        A=sp.csr_array(A / rows[:, None]),
        b=conic.b / rows,
        c=c[0],
        E=sp.csr_array(E / np.abs(E).max(axis=1, keepdims=True)),
        P=sp.csr_array(P),
        positions=(None, None),
        scales=conic.scales * rows,
    )
    return made, turns, rows


def _root(M: np.ndarray) -> np.ndarray:
    """R with ``R R' = M``."""
    if not M.size:
        return M
    values, vectors = np.linalg.eigh(M)
    return vectors * np.sqrt(values.clip(1e-300))
