"""H equal local steps as one or two calls.  The checker derives the same calls with code of its own.

A local step is linear: field k becomes a combination of the fields and of one gradient G.  A field either stays, or
adds up (``z' = z + ...``), or fades (``m' = r m + ...``, with 0 <= r <= 1).  At most one fades.

    fields add up only    z ends at  z + H (z' - z),  with the mean of the H gradients for G
    and one fades         z + lead m  adds up for one number lead, and m ends at a vector of bounded size
    only the fading one   step j has the weight r^(H-1-j), and the sum W of these weights takes the place of H

The gradients are taken along the way, at a drift u from the first point.  Each call bounds its own u by a sum of terms
``c (|v + b g|^2 + b^2 sigma2/H)``, where g is the gradient at the point of a random local step.

For example, ``x' = x - gamma G`` ends at ``x - gamma H G``, and its drift has c = 1 - 1/H, b = -gamma H and v = 0.
So the point x_J of a random step has  E|x_J - x_0|^2 <= (1 - 1/H) gamma^2 H^2 (E|g|^2 + sigma2/H).

A *field* is a vector of the state, and a *call* asks for a new vector, such as a gradient.  ``LocalSteps`` sorts the
fields (``_fading``).  ``_added_up`` treats the first two cases above, and ``_weighted`` the third.  ``after`` then
rewrites the last step of the round, so that it reads the fields after H steps.
"""

from collections.abc import Sequence
from fractions import Fraction

from verify_rates.theory._symbolic.scripts.script import Call, Drift, Script, Word, combined
from verify_rates.theory._symbolic.vectors.algebra import ONE, ZERO, Coefficients, Vec

Term = tuple[Fraction, Coefficients]  # c, and v + b g as a combination of the fields and the gradient


class InTheWay(Exception):
    """A step is no local step of this kind.  ``field`` is the place of the one that shows it, or else None."""

    def __init__(self, what: str, field: int | None = None) -> None:
        super().__init__(what)
        self.field = field


def _require(condition: bool, otherwise: str, register: int = 0) -> None:
    if not condition:
        raise InTheWay(otherwise, register - 1 if register else None)


def _sum(*terms: tuple[Fraction | int, Coefficients]) -> Coefficients:
    return combined((ONE * factor, row) for factor, row in terms)


class LocalSteps:
    """What H local steps do to the fields.  ``share`` is at least 1 - 1/H, and ``start`` says which begin at x_0."""

    def __init__(self, local: Script, last: Script, start: Sequence[int], H: Fraction, share: Fraction) -> None:
        (call,) = local.calls
        self.H, self.share = H, share
        self.is_noisy = call.word is Word.GRAD
        self.gradient = len(local.vectors) + 1  # its register
        rows = dict(enumerate(local.vectors, 1))
        self.shared = {k for k, row in rows.items() if row.sides == ({k: 1}, {})}
        for k, v in enumerate((call.argument, *local.vectors)):
            _require(0 not in v.mean and v.dev == self._own(v.mean).dev, "a local step that communicates", k)
        self.point = call.argument.mean
        self.moving = {k: row.mean for k, row in rows.items() if row.mean != {k: 1}}
        self.fading = self._fading()
        self.fade = self.moving[self.fading].get(self.fading, ZERO) if self.fading else ZERO
        if isinstance(self.fade, Fraction | int):  # in letters, the checker sees to it
            _require(0 <= self.fade <= 1, "a field that fades by a factor outside [0, 1]", self.fading)
        self.is_weighted = list(self.moving) == [self.fading]
        self.twins = self._twins(last, start)
        self.ends: dict[int, Coefficients] = {}  # of the moving fields, after the H steps
        self.calls = self._weighted() if self.is_weighted else self._added_up()

    def _own(self, row: Coefficients) -> Vec:
        """The combination as each worker has it."""
        return Vec(row, {k: c for k, c in row.items() if k not in self.shared}, False)

    def _fading(self) -> int:
        """Its register, or 0."""
        fading = [k for k, row in self.moving.items() if row.get(k) != 1]
        for k in fading:
            _require(k == fading[0], "a second field that fades in a local step", k)
            _require(self.gradient in self.moving[k], "a field that fades, and takes no gradient", k)
        for k, row in self.moving.items():
            others = row.keys() & self.moving.keys() - {k, *fading}
            _require(not others, "a local step that adds up a field which moves and does not fade", k)
        return fading[0] if fading else 0

    def _twins(self, last: Script, start: Sequence[int]) -> dict[int, int]:
        """For each field, the first that equals it whenever a round begins."""
        states = []
        for k, (end, first) in enumerate(zip(last.vectors, start, strict=True), 1):
            only_its_mean_is_read = k in self.shared and bool(end.dev)
            states.append((end.sides, first, only_its_mean_is_read))
        return {k: 1 + states.index(state) for k, state in enumerate(states, 1)}

    def _move(self, k: int) -> Coefficients:
        """What one step adds to a field."""
        return _sum((1, self.moving[k]), (-1, {k: ONE}))

    def _call(self, word: Word, argument: Coefficients, terms: Sequence[Term], count: Fraction) -> Call:
        of_gradient = tuple(row.get(self.gradient, ZERO) for _, row in terms)
        rests = tuple(self._own({k: c for k, c in row.items() if k != self.gradient}) for _, row in terms)
        loop = of_gradient[0] if self.is_weighted else ZERO
        drift = Drift(tuple(c for c, _ in terms), of_gradient, self.is_noisy / count, loop)
        return Call(word, self._own(argument), more=rests, drift=drift)

    def _weighted(self) -> list[Call]:
        m, r = self.fading, self.fade
        W = self.H if self.H == 1 else (1 - r ** int(self.H)) / (1 - r)
        move = _sum(*((W * c, {self.twins.get(k, k): ONE}) for k, c in self._move(m).items()))
        self.ends[m] = _sum((1, {m: ONE}), (1, move))
        drift = _sum((self.point.get(m, 0), move))
        return [self._call(Word.LOCAL_GRAD, self.point, [(2 * ONE, drift)], W)]

    def _added_up(self) -> list[Call]:
        m, r, H = self.fading, self.fade, self.H
        rest = self.gradient + 1  # the register of what is left in the fading field
        drift: Coefficients = {}
        through_m = self.point.get(m, ZERO)  # the point moves by this multiple of the change of m
        for k in sorted(self.moving.keys() - {m}):
            lead = self.moving[k].get(m, ZERO) / (1 - r)
            total = _sum((H, self._move(k)), (H * lead, self._move(m) if m else {}))
            self.ends[k] = _sum((1, {k: ONE}), (lead, {m: ONE, rest: -ONE}), (1, total))
            drift = _sum((1, drift), (self.point.get(k, 0), total))
            through_m -= self.point.get(k, ZERO) * lead
        if not m:
            return [self._call(Word.LOCAL_GRAD, self.point, [(self.share, drift)], H)]
        self.ends[m] = {rest: ONE}
        fed = _sum((H, self.moving[m]), (-H * r, {m: ONE}))
        parts = (drift, _sum((through_m, {m: ONE})), _sum((through_m, fed)))
        of_point = [(len(parts) * self.share, part) for part in parts]
        of_rest = [(r, {m: ONE}), (2 / (1 - r), fed)]
        return [self._call(Word.LOCAL_GRAD, self.point, of_point, H), self._call(Word.LOCAL_REST, {m: ONE}, of_rest, H)]

    def after(self, v: Vec) -> Vec:
        """A vector of the last step, in the registers of the whole round.

        It must read that step's state and gradient only through one more local step.
        """
        _require(self.shared.isdisjoint(v.dev), "a local step that communicates")
        return Vec(self._side_after(v.mean, 0), self._side_after(v.dev, 1), v.shared)

    def call_after(self, call: Call) -> Call:
        """The same for the arguments of a later call."""
        return call._replace(argument=self.after(call.argument), more=tuple(map(self.after, call.more)))

    def _side_after(self, row: Coefficients, side: int) -> Coefficients:
        ended: Coefficients = {}
        for k in sorted(self.moving, key=lambda k: k == self.fading):
            shown_by = self.gradient if k == self.fading else k
            multiple = row.get(shown_by, ZERO) / self.moving[k][shown_by]
            row = _sum((1, row), (-multiple, self._own(self.moving[k]).sides[side]))
            ended = _sum((1, ended), (multiple, self._own(self.ends[k]).sides[side]))
        _require(
            row.keys().isdisjoint({*self.moving, self.gradient}), "a last step that does not begin with a local step"
        )
        shift = len(self.calls) - 1
        shifted = {k + shift * (k > self.gradient): c for k, c in row.items()}
        return _sum((1, shifted), (1, ended))
