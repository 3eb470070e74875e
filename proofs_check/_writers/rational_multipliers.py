"""Find the rational multipliers of a certificate, with a solve in more digits.

The *goal*, such as the bound less the measure, and every inequality are the checker's own ``Sum``s: coefficients on
inner products, on function values and on 1.  Multipliers prove the goal if, once the weighted inequalities are added,
the values cancel, the products form a semidefinite matrix, and the constant is nonnegative.

``Rows`` scales the sums by powers of 2.  ``multipliers`` looks for a point strictly inside the feasible set, so that it
may be rounded.  ``Rows.balanced`` then makes the function values cancel exactly.  Where there is no interior, simple
fractions are tried, and the search is repeated without the *idle* inequalities, whose multipliers are 0.
"""

import contextlib
import math
from collections.abc import Iterator, Mapping, Sequence
from fractions import Fraction
from typing import Any

import numpy as np

from verify_rates.proofs_check._writers.flat_directions import Name, flat_cancelled
from verify_rates.proofs_check.checker import SIGNED, Refused, Sum
from verify_rates.theory._sdp.cones import off_diagonal
from verify_rates.theory._sdp.precise import high_precision
from verify_rates.theory._sdp.precise.chain_solver import Part, lower_inverse, number, triangle, working
from verify_rates.theory._sdp.status import SolveStatus

PLACES = (52, 200)  # binary places of multipliers, tried in turn
IDLE = (
    1e-30,
    1e-15,
)  # on the border a smaller multiplier counts as 0; the first spares those that rounded step sizes need
SIMPLE = 10**8  # the largest denominator that an accuracy of 1e-20 tells from its neighbours
LARGEST = 2.0**24  # multiplier in a second search; rows have the size 1
NEAR = 4  # binary orders by which the radius of the start may differ from the unit of positions
SPARE = 16  # binary places beyond the least eigenvalue of what has to stay semidefinite


class Rows:
    """Named inequalities as rows over the products and values that occur.  The units are powers of 2."""

    def __init__(self, rows: Mapping[Name, Sum], others: Sequence[Sum], units: Any) -> None:
        self.rows, sums = rows, [*rows.values(), *others]
        sizes = [len(gram) for gram in sums[0].grams]
        self.used = [[k for k in range(n) if any(any(s.grams[part][k]) for s in sums)] for part, n in enumerate(sizes)]
        self.values = [k for k in range(len(sums[0].values)) if any(s.values[k] for s in sums)]
        self.units = [[_power(u) for u in part] for part in units]
        mixed = [
            n[1] for n in rows if n[0] == "spectrum" and n[1] == n[2]
        ]  # their products are one more Gram matrix, row + product = 0
        self.mixed = {
            ("spectrum", *ij): p for p, ij in enumerate((mixed[j], mixed[i]) for i, j in triangle(len(mixed)))
        }
        self.orders = [*map(len, self.used), len(mixed)]
        self.plain, self.signed = ([n for n in rows if (n[0] in SIGNED) == sign] for sign in (False, True))
        made = {name: self.row(total, name) for name, total in rows.items()}
        self.scale = {name: _power(max(abs(float(v)) for v in [*row, rows[name].const])) for name, row in made.items()}
        self.A, self.E = (
            [[v and v / self.scale[n] for v in made[n]] for n in names] for names in (self.plain, self.signed)
        )
        self.b = [-rows[n].const / self.scale[n] for n in self.plain]

    def row(self, total: Sum, name: Name = ()) -> list[Fraction]:
        """Coefficients of a sum."""
        out = []
        for gram, used, u in zip(total.grams, self.used, self.units[:-1], strict=True):
            out += [
                (c := gram[used[i]][used[j]]) and c * u[used[i]] * u[used[j]] * (1 if i == j else 2)
                for i, j in triangle(len(used))
            ]
        out += [Fraction(self.mixed.get(name) == p) for p in range(len(self.mixed))]
        return out + [total.values[k] * self.units[-1][k] for k in self.values]

    def part(
        self, gain: Sequence[Any], start: Sum | None = None, before: Sequence[Sum] = (), after: Sequence[Sum] = ()
    ) -> Part:
        """The program of the largest gain; the start, if there is one, is at most 1."""
        first = [] if start is None else [self.row(start)]
        links = ([self.row(total) for total in sums] for sums in (before, after))
        return Part(self.orders, list(gain), self.A + first, self.b + [1] * len(first), self.E, *links)

    def multipliers(self, lam: Any, nu: Any, bits: int, size: Fraction = Fraction(1)) -> dict[Name, Fraction]:
        """The solver's multipliers as fractions."""
        found = {
            n: max(rounded(v, bits), Fraction(0)) * size / self.scale[n] for n, v in zip(self.plain, lam, strict=False)
        }
        found |= {n: rounded(v, bits) * size / self.scale[n] for n, v in zip(self.signed, nu, strict=True)}
        return found

    def balanced(self, goal: Sum, found: Mapping[Name, Fraction]) -> dict[Name, Fraction]:
        """The multipliers changed so that function values cancel exactly; Refused where they cannot."""
        values = np.array([[*(self.rows[n].values[k] for n in found), v] for k, v in enumerate(goal.values)], object)
        values = values.reshape(len(goal.values), len(found) + 1)
        values[:, -1] = values @ np.array([*found.values(), 1], object)  # what rounding leaves over
        pivots, cancel = high_precision.eliminated(
            values, np.abs(np.array(list(found.values()), float)) + 2.0 ** -PLACES[-1]
        )  # large ones take it
        if not cancel:
            raise Refused("the function values cannot be made to cancel")
        return {name: w - pivots[k][-1] if k in pivots else w for k, (name, w) in enumerate(found.items())}


def multipliers(goal: Sum, rows: Mapping[Name, Sum], size: Fraction, units: Any) -> Iterator[dict[Name, Fraction]]:
    """Multipliers that make the goal nonnegative, in short and then in long fractions; Refused where none are found."""
    goal, rows, units = flat_cancelled(goal, rows, units)
    made, size = Rows(rows, [goal], units), _power(float(size))
    starts = [
        b / max(map(abs, row))
        for name, row, b in zip(made.plain, made.A, made.b, strict=True)
        if name[0] == "initial" and b > 0
    ]
    if abs(math.log2(radius := math.sqrt(max(starts, default=1)))) > NEAR:
        units = [
            [u * radius**power for u in part] for part, power in zip(units, [1] * (len(units) - 1) + [2], strict=True)
        ]
        made = Rows(rows, [goal], units)
    m, count, lengths = len(made.A), len(rows), [k * (k + 1) // 2 for k in made.orders]
    with working(high_precision.BITS):
        sums = np.array(
            [[number(v) for v in row] for row in (*made.A, *made.E, [v / size for v in made.row(goal)])], object
        ).T
        slack = sums[: sum(lengths)] * np.concatenate([off_diagonal(k, 0.5) for k in made.orders])[:, None]
        constant = [
            number(v)
            for v in (*(-b for b in made.b), *[0] * len(made.E), goal.const / size if goal.const or any(made.b) else 1)
        ]
        limits = np.hstack([np.vstack([-np.eye(count), np.eye(count)[m:]]) / LARGEST, np.ones((2 * count - m, 1))])
        for more in (limits[:0], limits):  # the search may run away where some multipliers can be as large as they like
            cones = np.vstack([np.eye(m, count + 1), np.array(constant), more, slack])
            found = high_precision.inside(
                high_precision.Program(np.zeros(count + 1), cones, sums[sum(lengths) :], made.orders)
            )
            if found.status != SolveStatus.UNBOUNDED:
                break
    if found.z is None:
        raise Refused(
            "there are no multipliers: the inequalities allow a larger value"
            if found.status == SolveStatus.INFEASIBLE
            else "no multipliers were found"
        )
    inside = found.status != SolveStatus.BORDER
    surely, likely = (
        {name for name, v in zip(made.plain, found.z, strict=False) if float(v) < limit} for limit in IDLE
    )
    idle = surely or likely
    for bits in PLACES:
        used = {
            name: w
            for name, w in made.multipliers(found.z[:m], found.z[m:], bits, size).items()
            if inside or name not in idle
        }
        with contextlib.suppress(Refused):
            yield made.balanced(goal, used)
    if not inside:  # without room for rounding only the exact multipliers work; they are often simple fractions
        yield {name: w.limit_denominator(SIMPLE) for name, w in used.items()}
        if 0 < len(idle) < count:  # no proof can use them, and they leave the others no room
            yield from multipliers(goal, {name: total for name, total in rows.items() if name not in idle}, size, units)


def _power(size: float) -> Fraction:
    return Fraction(2) ** round(math.log2(size)) if size > 0 else Fraction(1)


def places(S: Sequence[Any]) -> int:
    """Binary places to which multipliers may be rounded."""
    try:
        with working():
            return SPARE + max(
                [0, *(math.ceil(math.log2(float((L.transpose() * L).trace()))) for L in map(lower_inverse, S))]
            )
    except ArithmeticError:
        raise Refused("the multipliers found leave no room for rounding") from None


def rounded(x: Any, bits: int) -> Fraction:
    """A number of the solver as a multiple of ``2**-bits``."""
    mantissa, exponent = x.man_exp()
    return Fraction(round(Fraction(int(mantissa)) * Fraction(2) ** (int(exponent) + bits)), 2**bits)
