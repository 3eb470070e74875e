"""A round of H - 1 equal local steps and a last step, as ONE step.

Let x_j be a worker's points, G_j = g(x_j) + noise_j, and J a random index below H that the worker draws after the
round.  Norms are in the mean square, and s2 = sigma2/H.  Two words stand for the H gradients:

    local_grad    the mean of the G_j.  It is  m + e,  where e is a draw with |e|^2 <= s2, and  g(x_J) = m + v,  where v
                  is a later draw.  x_J is a point like any other, so all inequalities of two points hold for it.
    local_rest    a field that fades, such as a momentum, after the H steps.  Only its size is known.

Each has a vector u, which is x_J - x_0 or that field, and the condition

    drift k       (1 - 8 loop^2 L^2) |u|^2 <= sum c T(b, v)  over its terms,  T(b, v) = |v + b g(x_J)|^2 + b^2 s2.

For local SGD the round becomes  x - gamma H local_grad,  with  |u|^2 <= (1 - 1/H) T(-gamma H, 0).

Hypotheses of all lemmas.  ``shapes.py`` tests the first, and the code below names the others.

    equal rounds   All rounds are these two steps, from the usual start.  Only Lemma H4 measures inside them.
    smooth         The workers' functions are L-smooth.
    one gradient   A local step makes one call, a gradient of the worker's function.  The last step begins with it.
    local          A local step is linear in the worker's own fields.  Of a field that it shares, it reads the mean.
    one fade       At most one field m is multiplied by a factor r other than 1.  It takes the gradient, and
                   0 <= r <= 1.  A field that moves reads no moving field but itself and m.
    last step      It reads the moving fields and its gradient only through one more local step.
    share          H is whole, and share >= 1 - 1/H.

``_checker/README.md`` proves the lemmas, and ``scripts/of_summed_rounds.py`` checks their algebra.

Lemma H1, "drift" (no field fades).  Let d_j = sum_{l<j} a_jl (v + b G_l)/H with |a_jl| <= 1.  Then
|d_J|^2 <= (1 - 1/H) T(b, v), and |d_H|^2 <= 2 T(b, v).

Lemma H2, "momentum" (m fades, and other fields move).  For each of these, z + lead * m only adds up, for one number
lead.  So x_j - x_0 has three parts: two such d_j, and a multiple of (1 - r^j) m_0, which is 0 for j = 0.  Also
|m_H|^2 <= r |m_0|^2 + 2 T/(1 - r).

Lemma H3, "proximal drift" (only m moves).  Step j has the weight r^(H-1-j), J follows these weights, and their sum W
takes the place of H.  Then (1 - 8 b^2 L^2) |x_J - x_0|^2 <= 2 T(b, v).

Lemma H4, "inside" (a mean over all steps, with Lemma H1 or H2).  The mean of the measure over the H states of a round
is its expectation at x_0 + u, where u meets the drift condition.  It has a hypothesis of its own:

    one model      The gradient is taken at one field x that moves, the measure reads no other field, and the lag is 0.

If the noise grows with the gradient, s2 gains M |g(x_J)|^2/H in the bound on e, and twice that in T.  Lemma H3 is then
refused.  With expected smoothness, the same holds for its growth at x_J.

``summed_round`` tests the hypotheses on the problem, and ``Summed`` those on the two steps.  It then applies ``_plain``
(H1), ``_with_momentum`` (H2) or ``_with_weights`` (H3), and ``_rewritten`` joins the last step.  ``inside`` is H4.
"""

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
from verify_rates.proofs_check._checker.steps.scripts import Call, Drift, Script
from verify_rates.proofs_check.checker import _list, _need, fraction

LOOP = 8  # of Lemma H3
ONE = Fraction(1)
MAX_H = 10**6
MAX_BITS = 100_000  # of r^H; a check takes seconds, and its time grows like their square


def summed_round(data: dict, problem: Problem, steps: Sequence[Script]) -> Summed:
    """The round of a certificate whose field "summed" has H and the share.  Refused unless it meets the hypotheses."""
    H, share = (fraction(number, "summed") for number in _list(data["summed"], "summed", 2))
    _need(H <= MAX_H, f"a summed round has at most {MAX_H:,} steps")
    _need(H.denominator == 1 and H >= 1 and share >= 1 - 1 / H, "summed has H, and 1 - 1/H or more")  # share
    _need(len(steps) == 2, "a summed round has a local step and a last step")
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
    point : where a local step asks, as a combination of the registers.
    rows : each field that moves, after one local step.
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
        self._read_local_step(local)
        self.layout = Layout(self.shared, list(self.rows), self._fading_field(), self._twins(last, start))
        self.after: dict[int, Coefficients] = {}
        if self.layout.moving == [self.layout.fading]:
            self.lemma = "proximal drift"
            calls = self._with_weights(W or self._sum_of_weights(H))
        elif self.layout.fading:
            self.lemma = "momentum"
            calls = self._with_momentum(H, share)
        else:
            self.lemma = "drift"
            calls = self._plain(H, share)

        self.shift = len(calls) - 1  # of the registers of the last step's further calls
        self.script = copy.copy(last)
        self.script.calls = calls + [call._replace(argument=self._rewritten(call.argument)) for call in last.calls[1:]]
        self.script.vectors = list(map(self._rewritten, last.vectors))

    def inside(self, measure: Script, lag: int) -> Script:
        """Lemma H4: the state at a random step, from that at the start of the round.  It runs after ``script``."""
        x = min(self.point, default=0)
        read = {k for v in measure.inputs for side in v for k in side if 0 < k < self.G}
        asks_at_one_field = self.point == {x: 1} and x in self.rows
        is_one_model = asks_at_one_field and read <= {x} and not lag  # one model
        _need(is_one_model and self.lemma != "proximal drift", "this summed round is measured only at its ends")

        u = self.G  # the register of the one call, which has the drift condition of the local gradient
        forms = [{k: Fraction(1)} for k in range(1, self.G)]
        forms[x - 1][u] = Fraction(1)
        inside = copy.copy(self.script)
        inside.calls = [self.script.calls[0]._replace(word="local_rest")]
        inside.vectors = [(form, form) for form in forms]
        return inside

    def _read_local_step(self, local: Script) -> None:
        """Find the point at which it asks, and the rows of the fields that it moves.  Refused if it communicates."""
        point = local.calls[0].argument
        rows = dict(enumerate(local.vectors, 1))
        self.shared = {k for k, row in rows.items() if row == ({k: 1}, {})}
        for v in (point, *rows.values()):
            reads_minimiser = 0 in v[MEAN]
            _need(not reads_minimiser and v == self._vector(v[MEAN]), "a local step communicates")  # local
        self.point = point[MEAN]
        self.rows = {k: row[MEAN] for k, row in rows.items() if row[MEAN] != {k: 1}}

    def _fading_field(self) -> int:
        """The register of m, or 0 if no field fades.  This tests the hypothesis "one fade", and sets r."""
        fading = [k for k, row in self.rows.items() if row.get(k) != 1]
        m = fading[0] if fading else 0
        takes_gradient = not m or self.rows[m].get(self.G)
        _need(len(fading) <= 1 and takes_gradient, "one field may fade, and it must take the gradient")
        self.fade = self.rows[m].get(m, Fraction(0)) if m else Fraction(0)
        _need(0 <= self.fade <= 1, "a field must fade by a factor from 0 to 1")
        for k, row in self.rows.items():
            moving_inputs = row.keys() & self.rows.keys()
            _need(moving_inputs <= {k, m}, "a local step adds up a field that moves and does not fade")
        return m

    def _twins(self, last: Script, start: Sequence[int]) -> dict[int, int]:
        """Two fields that start equal and end every round equal are twins, unless only the mean of one is read."""
        loses_deviation = [k in self.shared and bool(end[DEVIATION]) for k, end in enumerate(last.vectors, 1)]
        readings = list(zip(last.vectors, start, loses_deviation, strict=True))
        return {k: 1 + readings.index(reading) for k, reading in enumerate(readings, 1)}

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
        """W = 1 + r + ... + r^(H-1)."""
        if H == 1:
            return H
        _need(H * self.fade.denominator.bit_length() <= MAX_BITS, "the weights of so many steps have too many digits")
        return (1 - self.fade ** int(H)) / (1 - self.fade)

    def _gradient_call(self, drift: Drift) -> Call:
        return Call("local_grad", self._vector(self.point), drift=drift)

    def _with_weights(self, W: Number) -> list[Call]:
        """Lemma H3: ``(1 - 8 b^2 L^2) |x_J - x_0|^2 <= 2 T(b, v)``, where ``v + b G`` is W times the move of x.

        The field m ends at its first value plus W times its first move, with the weighted mean of the gradients.
        """
        m, twins = self.layout.fading, self.layout.twins
        move = combined((W * c, {twins.get(k, k): ONE}) for k, c in self._move(m).items())
        self.after[m] = combined([(1, {m: ONE}), (1, move)])
        c, b, v = self._term(2, combined([(self.point.get(m, 0), move)]))
        return [self._gradient_call(Drift([(c, b, v)], variance=Fraction(self.noisy) / W, loop=b))]

    def _add_up(self, H: Number) -> tuple[Coefficients, Number]:
        """Set the fields that move and do not fade.  Each z + lead * m gains the same form in every local step.

        Returns H times the form that the point gains in this way, and the weight kappa of m in the rest of the point.
        """
        m = self.layout.fading
        m_after = self.G + 1
        of_point = []
        kappa: Number = self.point.get(m, 0)
        for k, row in self.rows.items():
            if k == m:
                continue
            lead = row.get(m, 0) / (1 - self.fade)
            gain = combined([(H, self._move(k)), (H * lead, self._move(m))])
            self.after[k] = combined([(1, {k: ONE}), (lead, {m: ONE, m_after: -ONE}), (1, gain)])
            of_point.append((self.point.get(k, 0), gain))
            kappa -= self.point.get(k, 0) * lead
        return combined(of_point), kappa

    def _plain(self, H: Number, share: Number) -> list[Call]:
        """Lemma H1: ``|x_J - x_0|^2 <= share T(b, v)``, where ``v + b G`` is H times the move of x."""
        gain, _ = self._add_up(H)
        return [self._gradient_call(Drift([self._term(share, gain)], variance=Fraction(self.noisy) / H))]

    def _with_momentum(self, H: Number, share: Number) -> list[Call]:
        """Lemma H2.  Let m gain ``(v' + b' G)/H`` in each step, beside r m.  Then

        |x_J - x_0|^2 <= 3 share (T(b, v) + kappa^2 |m_0|^2 + kappa^2 T(b', v')),
        |m_H|^2 <= r |m_0|^2 + 2 T(b', v')/(1 - r).
        """
        m, r = self.layout.fading, self.fade
        gain, kappa = self._add_up(H)
        self.after[m] = {self.G + 1: ONE}
        m_0 = {m: ONE}
        fed = combined([(H, self.rows[m]), (-H * r, m_0)])
        parts = (gain, combined([(kappa, m_0)]), combined([(kappa, fed)]))
        of_point = [self._term(len(parts) * share, part) for part in parts]
        of_momentum = [self._term(r, m_0), self._term(2 / (1 - r), fed)]
        variance = Fraction(self.noisy) / H
        return [
            self._gradient_call(Drift(of_point, variance)),
            Call("local_rest", self._vector(m_0), drift=Drift(of_momentum, variance)),
        ]

    def _rewritten(self, v: Vector) -> Vector:
        """A vector of the last step: each field after one local step gives way to that after H of them."""
        _need(self.shared.isdisjoint(v[DEVIATION]), "a local step communicates")  # local
        return tuple(self._rewritten_side(v[side], side) for side in BOTH)

    def _rewritten_side(self, form: Coefficients, side: int) -> Coefficients:
        """Take the multiple of each stepped field out of the form.  No moving field and no gradient may be left."""
        m = self.layout.fading
        taken = []
        for k in sorted(self.rows, key=lambda k: k == m):  # m comes last, since the others may hold it
            c = form.get(self.G, 0) / self.rows[k][self.G] if k == m else form.get(k, 0)
            form = combined([(1, form), (-c, self._vector(self.rows[k])[side])])
            taken.append((c, self._vector(self.after[k])[side]))
        is_stepped = form.keys().isdisjoint({*self.rows, self.G})
        _need(is_stepped, "the last step does not begin with a local step")  # last step
        renumbered = {k + self.shift if k > self.G else k: c for k, c in form.items()}
        return combined([(1, renumbered), *taken])


def _require_one_gradient(local: Script, last: Script) -> None:
    """Test the hypothesis "one gradient"."""
    words = [call.word for call in local.calls]
    is_gradient = words in (["grad"], ["full_grad"]) and local.calls[0].function == OWN
    begin_alike = local.calls == last.calls[:1]
    _need(is_gradient and begin_alike, "both steps begin with one gradient, and the first has no more")
