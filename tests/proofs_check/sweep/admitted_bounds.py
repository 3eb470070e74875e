"""The best bound that the checker's own inequalities allow, in floating point.  Its guards are noted, not obeyed."""

import itertools
from collections import defaultdict
from fractions import Fraction
from typing import NamedTuple

import clarabel
import numpy as np
import pytest
from scipy import sparse

from verify_rates.proofs_check._checker import long_rounds, rates, shapes
from verify_rates.proofs_check._checker.algebra.vectors import echelon, reduced
from verify_rates.proofs_check._checker.conditions.declaration import BLOCK, NUMBER, POINT, admitted
from verify_rates.proofs_check._checker.conditions.sums import CONDITIONS, Run
from verify_rates.proofs_check._checker.steps import adam_quotient, directed_graphs, masks, queues, summed_round
from verify_rates.proofs_check._checker.steps.assumption_clauses import assumed_in
from verify_rates.proofs_check.checker import Refused

LARGEST = 1000  # of a multiplier, so that the solver's tolerance proves nothing
WITH_GUARDS = (shapes, rates, long_rounds, adam_quotient, directed_graphs, masks, queues, summed_round)
PRICES_OF_START = (0.002, 10)  # beside that of the floor; one bound has a small floor, and one a small start


class Admitted(NamedTuple):
    """Bounds (constant, offset, floor), the guards that refuse them, and the names of their sentence's clauses."""

    bounds: list
    refusals: set
    clauses: set


class Affine(dict):
    """A weight that is affine in the variables.  Variable 0 is the number 1."""

    def __add__(self, other):
        other = other if isinstance(other, Affine) else {0: float(other)}
        return Affine({k: self.get(k, 0) + other.get(k, 0) for k in {*self, *other}})

    def __mul__(self, c):
        return Affine({k: float(c) * value for k, value in self.items()})

    __radd__, __rmul__ = __add__, __mul__


def widen_spans(rate, places):
    """Add to the spans what the checker would miss in them."""
    for side, span in enumerate(rate.spans):
        for unknown in {k for v in places for k in v[side]}:
            move = {place: v[side][unknown] for place, v in enumerate(places) if unknown in v[side]}
            if reduced(move, echelon([dict(enumerate(map(Fraction, rate.start)))] * (1 - side) + span)):
                span.append(move)


def facts_of(run, what):
    """Yield all that the checker admits.  Of a matrix of multipliers, only the diagonal is used."""
    for name, declared in CONDITIONS.items():
        if name.startswith("strong") or (what == "link" and name not in long_rounds.LINK_CONDITIONS):
            continue
        sizes = {POINT: len(run.points), BLOCK: 2 + len(run.draws), NUMBER: 2 if len(declared.arguments) > 3 else 7}
        calls = list(enumerate(run.calls))
        ranges = [
            range(sizes[a]) if a in sizes else [k for k, c in calls if c.word in a.words] for a in declared.arguments
        ]
        for row in run.in_flight if name == "in flight" else itertools.product(*ranges):
            if (declared.matrix and row[0] != row[1]) or (name == "pair" and row[0] == row[1]):
                continue
            try:
                admitted(declared, run, row, Fraction(1))
                yield declared.fact(run, *row), declared.is_equation
            except Refused:
                pass


def gram_rows(run, terms, variables):
    """Yield each block's size, and its upper triangle as affine rows."""
    number, weight, left, right, side, block = zip(*terms, strict=True)
    vectors = {id(v): v for v in (*left, *right)}
    dense = np.zeros((len(vectors), 2, len(run.own)))
    for array, v in zip(dense, vectors.values(), strict=True):
        for s in (0, 1):
            array[s, list(v[s])] = list(v[s].values())
    place, side = {key: k for k, key in enumerate(vectors)}, np.array(side)
    left, right = ([place[id(v)] for v in group] for group in (left, right))
    for b, sides in enumerate(run._blocks()):
        columns = sorted({c for _, of_side in sides for c in of_side.values()})
        pick = np.zeros((2, len(run.own), len(columns)))
        for s, (share, of_side) in enumerate(sides):
            for k, c in of_side.items():
                pick[s, k, columns.index(c)] = float(share) ** 0.5
        inside = np.einsum("vsk,skc->vsc", dense, pick)
        weights = np.array(weight) * [one in (None, b) for one in block]
        add_up = sparse.csr_matrix((weights, (number, range(len(terms)))), (variables, len(terms)))
        outer = inside[left, side][:, :, None] * inside[right, side][:, None, :]
        gram = (add_up @ outer.reshape(len(terms), -1)).reshape(variables, len(columns), -1)
        gram = gram + gram.transpose(0, 2, 1)
        gram[abs(gram) < 1e-12] = 0
        used = np.flatnonzero(gram.any((0, 1)))
        j, i = np.tril_indices(len(used))
        if len(used):
            yield len(used), (gram[:, used[i], used[j]] * np.where(i == j, 1, 2**0.5)).T


def best_bounds(fields):
    """Let the checker run a statement, and find the best multipliers for the conditions that it admits."""
    refusals, sums, new = set(), [], itertools.count(1)

    def note_guard(holds, why):
        if not holds:
            refusals.add(why)

    def note_sum(run, multipliers, what):
        sums.append((what, run))
        return 0, 0

    with pytest.MonkeyPatch.context() as patch:
        for module in WITH_GUARDS:
            patch.setattr(module, "_need", note_guard)
        patch.setattr(Run, "settle", note_sum)
        patch.setattr(rates.Rate, "_inside", widen_spans)
        try:
            rate = run_with_unknown_weights(fields, sums, new)
            bounds = list(solve(rate, *program_of(rate, sums, new)))
        except Refused as why:
            return Admitted([], refusals | {str(why)}, set())
        except ValueError, TypeError, LookupError, ZeroDivisionError:
            if not refusals:
                raise
            return Admitted([], refusals, set())  # the code behind a guard relies on it
    return Admitted(bounds, refusals, {clause.name for clause in assumed_in(rate.problem)})


def run_with_unknown_weights(fields, sums, new):
    """Return the checker's rate, with a ``new`` variable for each weight of its Lyapunov function.  Fill ``sums``."""
    count, q = len(fields["start"]), fields["bound"]["factor"]
    whole = [[[k, "1"]] for k in range(count) if "initial" in fields]
    fields = fields | {"spans": [whole, whole], "functions": [{"factor": q, "products": [], "values": []}]}
    pairs = list(itertools.combinations_with_replacement(range(count), 2))
    if "run" in fields:
        stored = [list(pair) for pair in itertools.combinations_with_replacement([*range(count), 2 * count + 1], 2)]
        rate = long_rounds.LongRate(fields | {"rate": q, "storage": {"products": stored, "settled": []}})
        storage = [[Affine({next(new): 1}) for _ in range(rate.size)] for _ in range(rate.count - 1)]
    else:
        rate = rates.Rate(fields)
    rate.functions = [([(i + s, j + s, Affine({next(new): 1})) for s in (0, count) for i, j in pairs], [])]
    before = None
    while before != (before := sum(map(len, rate.spans))):  # until the spans are wide enough
        sums.clear()
        rate.above([])
        rate.at_start(0, [])
        if "run" in fields:
            _, random_start = rate._closing(1, storage, [])
            if rate.count == 3:
                rate._link(storage, 1, 0, [], random_start)
        else:
            for choice in range(len(rate.laws)):
                rate.descent(1, [], choice)
    return rate


def program_of(rate, sums, new):
    """Return the affine rows and cones that make each sum non-negative, and what it charges to D and to the floor."""
    facts = [[(next(new), *one) for one in facts_of(run, what)] for what, run in sums]
    size = next(new)
    charges, lowest, equations, blocks = np.zeros((len(sums), 2, size)), np.full(size, -LARGEST), [], []
    for (_, run), own, charge in zip(sums, facts, charges, strict=True):
        terms, values = [], defaultdict(lambda: np.zeros(size))
        for (side, block, u, v), w in run.products.items():
            terms += [(k, c, run.vectors[u], run.vectors[v], side, block) for k, c in (Affine() + w).items() if c]
        for point, w in run.values.items():
            for k, c in (Affine() + w).items():
                values[point][k] += c
        for k, fact, is_equation in own:
            lowest[k] *= is_equation
            terms += [(k, float(c), u, v, side, block) for c, u, v, sides, block in fact.products for side in sides]
            for c, point in fact.values:
                values[point][k] += c
            for name, c in fact.charges.items():
                charge[int(name != "D"), k] += c * rate.problem.constants.get(name, 1)
        equations += [row for point, row in values.items() if point]
        blocks += gram_rows(run, terms, size)
    limits = np.vstack([np.eye(size)[1:], -np.eye(size)[1:]])
    limits[:, 0] = [*-lowest[1:], *[LARGEST] * (size - 1)]
    rows = np.vstack([*equations, limits, *(rows for _, rows in blocks)])
    cones = [clarabel.ZeroConeT(len(equations)), clarabel.NonnegativeConeT(len(limits))]
    cones += [clarabel.PSDTriangleConeT(width) for width, _ in blocks]
    return rows, cones, charges


def solve(rate, rows, cones, charges):
    """Yield the bounds that the checker derives from the cheapest multipliers."""
    size = rows.shape[1]
    settings = clarabel.DefaultSettings()
    settings.verbose, settings.max_iter, settings.max_threads = False, 40, 1
    settings.tol_gap_abs = settings.tol_gap_rel = 1e-4
    for of_start in PRICES_OF_START:
        cost = of_start * charges[1].sum(0) + charges[:, 1].sum(0)
        matrices = sparse.csc_matrix((size - 1, size - 1)), cost[1:], sparse.csc_matrix(-rows[:, 1:]), rows[:, 0]
        found = clarabel.DefaultSolver(*matrices, cones, settings).solve()
        # A bound needs only feasible multipliers.  On some processors the solver stalls there, just before the optimum.
        if str(found.status) not in ("Solved", "AlmostSolved", "NumericalError") or not found.r_prim <= 1e-7:
            break
        (_, below), start, *descents = np.maximum(charges @ [1, *found.x], 0).tolist()
        gains = [gain for _, gain in descents]
        is_long = isinstance(rate, long_rounds.LongRate)
        settled = rates.Settled(below, [start], [[sum(gains)] if is_long else gains])
        rate.settled = lambda _, settled=settled: settled
        yield [float(number) for number in rate.proved({})]
