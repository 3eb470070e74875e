"""A round of H - 1 equal local steps and a last step, as ONE step.

Let x_j be a worker's points, G_j = g(x_j) + noise_j, and J a random index below H that the worker draws after the
round.  Norms are in the mean square, and s2 = sigma2/H.  Two words stand for the H gradients:

    local_grad    the mean of the G_j.  It is  m + e,  where e is a draw with |e|^2 <= s2, and  g(x_J) = m + v,  where v
                  is a later draw.  x_J is a point like any other, so all inequalities of two points hold for it.
    local_rest    a field that fades, such as a momentum, after the H steps.  Only its size is known.

Each has a vector u, which is x_J - x_0 or that field, and the condition

    drift k       (1 - 8 loop^2 L^2) |u|^2 <= sum c T(b, v)  over its terms,  T(b, v) = |v + b g(x_J)|^2 + b^2 s2.

For local SGD the round becomes  x - gamma H local_grad,  with  |u|^2 <= (1 - 1/H) T(-gamma H, 0).

Hypotheses of all lemmas.  Each is tested where its name stands in the code.

    equal rounds   All rounds are these two steps, from the usual start.  Only Lemma 4 measures inside them.
    smooth         The workers' functions are L-smooth.
    one gradient   A local step makes one call, a gradient of the worker's function.  The last step begins with it.
    local          A local step is linear in the worker's own fields.  Of a field that it shares, it reads the mean.
    one fade       At most one field m is multiplied by a factor r other than 1.  It takes the gradient, and
                   0 <= r <= 1.  A field that moves reads no moving field but itself and m.
    last step      It reads the moving fields and its gradient only through one more local step.
    share          H is whole, and share >= 1 - 1/H.

Lemma 1, "drift" (no field fades).  Let y_j = sum_{l<j} a_jl (v + b G_l)/H with |a_jl| <= 1.  Then |y_j|^2 is at most
2 (j/H) T(b, v), and so |y_J|^2 <= (1 - 1/H) T(b, v).  Proof: Cauchy-Schwarz gives (j/H) |v + b g(x_J)|^2 for the
gradients, the noises are orthogonal and give (j/H) b^2 s2, and |p + q|^2 <= 2 |p|^2 + 2 |q|^2.

Lemma 2, "momentum" (m fades, and other fields move).  For each of these, z + lead * m only adds up, for one number
lead.  So x_j - x_0 has three parts: two such y_j, and a multiple of (1 - r^j) m_0, which is 0 for j = 0.  Also
m_H = r^H m_0 + y_H, and Young's inequality gives |m_H|^2 <= r |m_0|^2 + 2 T/(1 - r).

Lemma 3, "proximal drift" (only m moves).  Step j has the weight r^(H-1-j), J follows these weights, and their sum W
takes the place of H.  Let S be the largest |x_j - x_0|, and t = |b| L.  With g(x_0) for all gradients, x_j - x_0
has the size sqrt(T) at most.  Smoothness costs t S for that, and t S for the way from g(x_0) to g(x_J).  So
S <= sqrt(T) + 2 t S, and (1 - 8 t^2) S^2 <= 2 T.

Lemma 4, "inside" (a mean over all steps, with Lemma 1 or 2).  Its own hypothesis:

    one model      The gradient is taken at one field x that moves, the measure reads no other field, and the lag is 0.

Let K be a further random index below H, the same for all workers, and independent of all else.  Then the mean of the
measure over the H states of a round is its expectation at x_0 + u, where u = x_K - x_0.  K has the law of J, so u meets
the drift condition of x_J - x_0.  It may depend on the worker's noise, as the vector of a local_rest does.  K counts as
drawn before the round, so the workers stay independent.

``scripts/of_summed_rounds.py`` proves the steps of these.
"""

from __future__ import annotations

import copy
from collections.abc import Sequence
from fractions import Fraction
from typing import NamedTuple

from verify_rates.proofs_check._checker.algebra.vectors import (
    BOTH,
    DEVIATION,
    MEAN,
    OWN,
    Coefficients,
    Number,
    Vector,
    combined,
)
from verify_rates.proofs_check._checker.steps.problem import SMOOTH, Problem
from verify_rates.proofs_check._checker.steps.scripts import WORDS, Call, Drift, Script
from verify_rates.proofs_check.checker import _list, _need, fraction

LOOP = 8
MAX_H = 10**6
MAX_BITS = 100_000  # of r^H; a check takes seconds, and its time grows like their square


def summed_round(data: dict, problem: Problem, steps: Sequence[Script]) -> Summed:
    """The round of a certificate with "summed": H, and the share."""
    H, share = (fraction(number, "summed") for number in _list(data["summed"], "summed", 2))
    _need(H <= MAX_H, f"a summed round has at most {MAX_H:,} steps")
    _need(H.denominator == 1 and H >= 1 and share >= 1 - 1 / H, "summed has H, and 1 - 1/H or more")  # share
    are_equal = len(steps) == 2 and data.keys().isdisjoint({"coins", "choices", "first", "initial"})  # equal rounds
    _need(are_equal, "summed rounds are all equal")
    _need(problem.classes[OWN].name in SMOOTH, "summed rounds need a smooth class")  # smooth
    return Summed(steps, data["start"], H, share)


class Layout(NamedTuple):
    """The part that each register plays in a local step.

    Attributes
    ----------
    shared : the local step replaces them by their mean.
    fading : the register of m, or 0.
    twins : for each register, the first one that a local step reads as equal to it when a round begins.
    """

    shared: set[int]
    moving: list[int]
    fading: int
    twins: dict[int, int]


class Summed:
    """One script for a whole round.  Refused unless the two steps meet the hypotheses.

    W stands for the sum of the weights, where H is a letter.

    Attributes
    ----------
    fade : r.
    after : each moving field after H local steps, in the registers of ``script``.
    """

    def __init__(
        self, steps: Sequence[Script], start: Sequence[int], H: Number, share: Number, W: Number | None = None
    ) -> None:
        local, last = steps
        _require_one_gradient(local, last)
        self.G = len(start) + 1  # the register of the gradient
        self.noisy = local.calls[0].word == "grad"
        self._read_local_step(local, last, start)
        self.after: dict[int, Coefficients] = {}
        if self.layout.moving == [self.layout.fading]:
            self.lemma, calls = "proximal drift", self._with_weights(W or self._sum_of_weights(H))
        else:
            self.lemma, calls = "momentum" if self.layout.fading else "drift", self._without_weights(H, share)
        self.shift = len(calls) - 1  # of the registers of the last step's further calls
        self.script = copy.copy(last)
        self.script.calls = calls + [call._replace(argument=self._rewritten(call.argument)) for call in last.calls[1:]]
        self.script.vectors = list(map(self._rewritten, last.vectors))

    def inside(self, measure: Script, lag: int) -> Script:
        """Lemma 4: the state at a random step, from that at the start of the round.  It runs after ``script``."""
        x, rest = min(self.point, default=0), self.G
        read = {k for v in measure.inputs for side in v for k in side if 0 < k < self.G}
        is_one_model = self.point == {x: 1} and x in self.rows and read <= {x} and not lag  # one model
        _need(is_one_model and self.lemma != "proximal drift", "this summed round is measured only at its ends")
        inside = copy.copy(self.script)
        inside.calls = [self.script.calls[0]._replace(word="local_rest")]
        forms = [dict.fromkeys((k, rest) if k == x else (k,), Fraction(1)) for k in range(1, self.G)]
        inside.vectors = [(form, form) for form in forms]
        return inside

    def _read_local_step(self, local: Script, last: Script, start: Sequence[int]) -> None:
        point, rows = local.calls[0].argument, dict(enumerate(local.vectors, 1))
        self.shared = {k for k, row in rows.items() if row == ({k: 1}, {})}
        is_local = all(0 not in v[MEAN] and v == self._vector(v[MEAN]) for v in (point, *rows.values()))
        _need(is_local, "a local step communicates")  # local
        self.point = point[MEAN]
        self.rows = {k: row[MEAN] for k, row in rows.items() if row[MEAN] != {k: 1}}  # of the fields that move

        m, *others = [k for k, row in self.rows.items() if row.get(k) != 1] or [0]  # one fade
        _need(not others and (not m or self.rows[m].get(self.G)), "one field may fade, and it must take the gradient")
        self.fade = self.rows[m].get(m, Fraction(0)) if m else Fraction(0)
        _need(0 <= self.fade <= 1, "a field must fade by a factor from 0 to 1")
        are_apart = all(row.keys() & self.rows.keys() <= {k, m} for k, row in self.rows.items())
        _need(are_apart, "a local step adds up a field that moves and does not fade")

        # Two fields that start equal and end every round equal are twins, unless only the mean of one is read.
        is_cut = [k in self.shared and bool(end[DEVIATION]) for k, end in enumerate(last.vectors, 1)]
        readings = list(zip(last.vectors, start, is_cut, strict=True))
        twins = {k: 1 + readings.index(reading) for k, reading in enumerate(readings, 1)}
        self.layout = Layout(self.shared, list(self.rows), m, twins)

    def _vector(self, form: Coefficients) -> Vector:
        """What a worker computes from its own registers."""
        return form, {k: c for k, c in form.items() if k not in self.shared}

    def _term(self, c: Number, form: Coefficients) -> tuple[Number, Number, Vector]:
        """c, b and v of ``c T(b, v)``, for the form ``v + b G``."""
        return c, form.get(self.G, 0), self._vector({k: a for k, a in form.items() if k != self.G})

    def _move(self, k: int) -> Coefficients:
        """What one local step adds to a field."""
        return combined([(1, self.rows[k]), (-1, {k: Fraction(1)})]) if k else {}

    def _sum_of_weights(self, H: Number) -> Number:
        if H == 1:
            return H
        _need(H * self.fade.denominator.bit_length() <= MAX_BITS, "the weights of so many steps have too many digits")
        return (1 - self.fade ** int(H)) / (1 - self.fade)

    def _with_weights(self, W: Number) -> list[Call]:
        """Lemma 3."""
        m, twins = self.layout.fading, self.layout.twins
        move = combined((W * c, {twins.get(k, k): Fraction(1)}) for k, c in self._move(m).items())
        self.after[m] = combined([(1, {m: Fraction(1)}), (1, move)])
        c, b, v = self._term(2, combined([(self.point.get(m, 0), move)]))
        return [Call("local_grad", self._vector(self.point), drift=Drift([(c, b, v)], Fraction(self.noisy) / W, b))]

    def _without_weights(self, H: Number, share: Number) -> list[Call]:
        """Lemmas 1 and 2."""
        m, r, point, one = self.layout.fading, self.fade, self.point, Fraction(1)
        variance = Fraction(self.noisy) / H
        rest = self.G + 1  # the register of m after the round
        leads = {k: row.get(m, 0) / (1 - r) for k, row in self.rows.items() if k != m}
        sums = {k: combined([(H, self._move(k)), (H * lead, self._move(m))]) for k, lead in leads.items()}
        for k, lead in leads.items():
            self.after[k] = combined([(1, {k: one}), (lead, {m: one, rest: -one}), (1, sums[k])])
        added_up = combined((point.get(k, 0), total) for k, total in sums.items())
        if not m:
            return [Call("local_grad", self._vector(point), drift=Drift([self._term(share, added_up)], variance))]

        self.after[m] = {rest: one}
        fed = combined([(H, self.rows[m]), (-H * r, {m: one})])
        of_m = point.get(m, 0) - sum(point.get(k, 0) * lead for k, lead in leads.items())  # its weight in the point
        parts = (added_up, combined([(of_m, {m: one})]), combined([(of_m, fed)]))
        of_point = [self._term(len(parts) * share, part) for part in parts]
        of_rest = [self._term(r, {m: one}), self._term(2 / (1 - r), fed)]
        return [
            Call("local_grad", self._vector(point), drift=Drift(of_point, variance)),
            Call("local_rest", self._vector({m: one}), drift=Drift(of_rest, variance)),
        ]

    def _rewritten(self, v: Vector) -> Vector:
        """A vector of the last step: each field after one local step gives way to that after H of them."""
        _need(self.shared.isdisjoint(v[DEVIATION]), "a local step communicates")  # local
        m, sides = self.layout.fading, []
        for side in BOTH:
            left, taken = v[side], []
            for k in sorted(self.rows, key=lambda k: k == m):  # m comes last, since the others may hold it
                c = left.get(self.G, 0) / self.rows[k][self.G] if k == m else left.get(k, 0)
                left = combined([(1, left), (-c, self._vector(self.rows[k])[side])])
                taken.append((c, self._vector(self.after[k])[side]))
            is_stepped = left.keys().isdisjoint({*self.rows, self.G})
            _need(is_stepped, "the last step does not begin with a local step")  # last step
            renumbered = {k + self.shift * (k > self.G): c for k, c in left.items()}
            sides.append(combined([(1, renumbered), *taken]))
        return tuple(sides)


def _require_one_gradient(local: Script, last: Script) -> None:
    words = [call.word for call in local.calls]
    is_gradient = words in (["grad"], ["full_grad"]) and local.calls[0].function == OWN
    _need(
        is_gradient and local.calls == last.calls[:1], "both steps begin with one gradient, and the first has no more"
    )
    are_plain = all(call.word in (*WORDS, "delay") for call in last.calls)
    _need(are_plain, "a summed round has no operators, and states no conditions")
    _need(all(call.word != "same_grad" for call in last.calls), "a summed round asks no sample at two points")
