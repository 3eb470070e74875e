"""A round of H - 1 equal local steps and a last step, as ONE step.  Standard library only.

Let x_j be a worker's points, G_j = g(x_j) + noise_j, and J a random index below H that the worker draws after the
round.  Norms are in the mean square, and s2 = sigma2/H.  Two words stand for the H gradients:

    local_grad    the mean of the G_j.  It is  m + e,  where e is a draw with |e|^2 <= s2, and  g(x_J) = m + v,  where v
                  is a later draw.  x_J is a point like any other, so all inequalities of two points hold for it.
    local_rest    a field that fades, such as a momentum, after the H steps.  Only its size is known.

Each has a vector u, which is x_J - x_0 or that field, and the condition

    drift k       (1 - 8 loop^2 L^2) |u|^2 <= sum c (|v + b g(x_J)|^2 + b^2 s2)      over its terms (c, b, v)

Lemma.  Let y_j = sum_{l<j} a_jl (v + b G_l)/H with |a_jl| <= 1, and T = |v + b g(x_J)|^2 + b^2 s2.  Then
|y_j|^2 <= 2 (j/H) T for j <= H, and so |y_J|^2 <= (1 - 1/H) T.  Proof: Cauchy-Schwarz gives (j/H) |v + b g(x_J)|^2 for
the gradients, the noises are orthogonal and give (j/H) b^2 s2, and |p + q|^2 <= 2 |p|^2 + 2 |q|^2.
"""

from __future__ import annotations

from collections.abc import Sequence
from fractions import Fraction
from typing import NamedTuple

from verify_rates.proofs_check._checker.algebra.vectors import (
    BOTH,
    DEVIATION,
    MEAN,
    Coefficients,
    Number,
    Vector,
    combined,
)
from verify_rates.proofs_check.checker import _need

LOCAL = ("local_grad", "local_rest")
LOOP = 8


class Drift(NamedTuple):
    """The numbers of the condition.  ``variance`` is s2/sigma2."""

    terms: list[tuple[Number, Number, Vector]]
    variance: Number
    loop: Number = 0


class Summed:
    """The calls that stand for the local steps, and the last step's vectors in their registers.

    ``point`` and ``rows`` are the argument and the results of a local step, and ``ends`` those of the last step.
    ``share`` is at least 1 - 1/H.  If the one field that moves also fades, by the factor r, then step j has the weight
    r^(H-1-j), J follows these weights, and their sum W takes the place of H.
    """

    def __init__(
        self, point: Vector, rows: Sequence[Vector], ends: Sequence[Vector], start: Sequence[int], noisy: bool
    ) -> None:
        self.G = G = len(rows) + 1
        self.noisy = noisy
        self.shared = {k for k, row in enumerate(rows, 1) if row == ({k: 1}, {})}
        _need(all(0 not in v[MEAN] and v == self._vector(v[MEAN]) for v in (point, *rows)), "a local step communicates")
        self.point = point[MEAN]
        self.rows = {k: row[MEAN] for k, row in enumerate(rows, 1) if row[MEAN] != {k: 1}}  # of the fields that move
        self.m, *others = [k for k, row in self.rows.items() if row.get(k) != 1] or [0]  # the one that fades
        self.fade = self.rows[self.m].get(self.m, Fraction(0)) if self.m else Fraction(0)
        _need(
            not others and (not self.m or G in self.rows[self.m]), "one field may fade, and it must take the gradient"
        )
        are_apart = all(row.keys() & self.rows.keys() <= {k, self.m} for k, row in self.rows.items())
        _need(are_apart, "a local step adds up a field that moves and does not fade")
        self.is_weighted = list(self.rows) == [self.m]
        is_cut = [k in self.shared and bool(v[DEVIATION]) for k, v in enumerate(ends, 1)]  # only its mean is read
        states = list(zip(ends, start, is_cut, strict=True))
        self.twins = {k: 1 + states.index(state) for k, state in enumerate(states, 1)}  # equal when a round begins

    def _vector(self, form: Coefficients) -> Vector:
        return form, {k: c for k, c in form.items() if k not in self.shared}

    def _term(self, c: Number, form: Coefficients) -> tuple[Number, Number, Vector]:
        return c, form.get(self.G, 0), self._vector({k: a for k, a in form.items() if k != self.G})

    def calls(self, H: Number, share: Number, W: Number | None = None) -> list[tuple[str, Vector, Drift]]:
        """The words, their arguments and their conditions."""
        m, r, q = self.m, self.fade, self.point
        moves = {k: combined([(1, row), (-1, {k: 1})]) for k, row in self.rows.items()}
        if self.is_weighted:
            W = W or (H if H == 1 else (1 - r**H) / (1 - r))
            move = combined((W * c, {self.twins.get(k, k): 1}) for k, c in moves[m].items())
            self.after = {m: combined([(1, {m: 1}), (1, move)])}
            term = self._term(2, combined([(q.get(m, 0), move)]))
            return [(LOCAL[0], self._vector(q), Drift([term], self.noisy / W, term[1]))]
        lead = {k: row.get(m, 0) / (1 - r) for k, row in self.rows.items() if k != m}  # z_k + lead * m only adds up
        sums = {k: combined([(H, moves[k]), (H * e, moves.get(m, {}))]) for k, e in lead.items()}
        rest = self.G + 1
        self.after = {k: combined([(1, {k: 1}), (e, {m: 1, rest: -1}), (1, sums[k])]) for k, e in lead.items()}
        drift = combined((q.get(k, 0), total) for k, total in sums.items())
        if not m:
            return [(LOCAL[0], self._vector(q), Drift([self._term(share, drift)], self.noisy / H))]
        self.after[m] = {rest: Fraction(1)}
        fed = combined([(H, self.rows[m]), (-H * r, {m: 1})])
        e = q.get(m, 0) - sum(q.get(k, 0) * e for k, e in lead.items())
        of_point = [self._term(3 * share, form) for form in (drift, combined([(e, {m: 1})]), combined([(e, fed)]))]
        of_rest = [self._term(r, {m: Fraction(1)}), self._term(2 / (1 - r), fed)]
        return [
            (LOCAL[0], self._vector(q), Drift(of_point, self.noisy / H)),
            (LOCAL[1], self._vector({m: Fraction(1)}), Drift(of_rest, self.noisy / H)),
        ]

    def rewritten(self, v: Vector) -> Vector:
        """A vector of the last step.  It must read that step's state and gradient only through a local step."""
        _need(self.shared.isdisjoint(v[DEVIATION]), "a local step communicates")
        shift = bool(self.m) and not self.is_weighted
        sides = []
        for side in BOTH:
            left, taken = v[side], []
            for k in sorted(self.rows, key=lambda k: k == self.m):
                c = left.get(self.G, 0) / self.rows[k][self.G] if k == self.m else left.get(k, 0)
                left = combined([(1, left), (-c, self._vector(self.rows[k])[side])])
                taken.append((c, self._vector(self.after[k])[side]))
            _need(left.keys().isdisjoint({*self.rows, self.G}), "the last step does not begin with a local step")
            sides.append(combined([(1, {k + shift * (k > self.G): c for k, c in left.items()}), *taken]))
        return tuple(sides)
