"""Adam as a proof reads it: running means and standard deviations stand in the place of the squares.

Entry by entry, ``v+ = theta v + (1 - theta) g^2`` is ``a^2 + z^2``, if all three start at 0 and

    a+ = theta a + (1 - theta) g,        z+^2 = theta z^2 + theta (1 - theta) (g - a)^2.

For theta = 1/2 and a first gradient 2, v = 2 and a = z = 1.  The code calls a and z the *halves* of v, and z the
*spread*.  Their recursions are linear and quadratic, so a semidefinite program can use them.

The quotient ``u = m/(sqrt(v) + eps)`` becomes an operator of m, a and z, which is known by inequalities.  One of them
bounds its entries by ``most``.  For ``m+ = beta m + (1 - beta) g`` and ``beta^2 < theta``, Cauchy and Schwarz give

    u^2 <= (1 - beta)^2/((1 - theta) (1 - beta^2/theta)),        so |u| < 7.3 for beta = 0.9 and theta = 0.999.

``with_moments`` finds the fields of squares, and returns the new method.  In each step, ``_StepOfMoments.fields`` runs
the user's step through ``laws.py``.  ``_halves`` moves a and z, and ``_new_quotient`` makes the operator, with the
bound from ``_largest_square``.  ``kept_squares`` lists the new fields for a certificate, which the checker's
``steps/adam_quotient.py`` tests again.
"""

import math
from collections.abc import Callable, Iterator, Mapping
from dataclasses import replace
from decimal import ROUND_FLOOR
from fractions import Fraction
from functools import cached_property
from typing import Annotated, NamedTuple

from verify_rates.solvers._operators.builtin_operators import (
    AdamQuotient,
    CorrectedQuotient,
    FadingQuotient,
    Ones,
    RunningSpread,
    root_above,
)
from verify_rates.solvers._tracing.graph import Hyper, Path, State
from verify_rates.solvers._tracing.program import Program
from verify_rates.solvers._tracing.time_dependence import clock_of
from verify_rates.solvers.method import Method
from verify_rates.solvers.words import Kind, World
from verify_rates.theory._lyapunov.adam.clipped_root import clips_squares, without_squares
from verify_rates.theory._lyapunov.adam.corrections import (
    HALF,
    USUAL,
    Correction,
    Factor,
    combined,
    refuse,
    uncorrected,
)
from verify_rates.theory._lyapunov.adam.laws import SAME_GRADIENT, Laws, Momentum, Numerator, made_of_squares
from verify_rates.theory._lyapunov.adam.long_run import LEAST_EPS, Reserve, clock_after_a_square
from verify_rates.theory._lyapunov.adam.squares import Root, Squares
from verify_rates.theory._symbolic.vectors.algebra import ONE, ZERO, Vec
from verify_rates.theory._typeset.numbers import rounded

MOST_DIGITS = 2  # decimals of the bound on the quotient's entries
EPS_DIGITS = 30
SHARE_DIGITS = 6  # of the least share of eps that a warm-up leaves
ROUNDING = 1e-9  # relative, of a product of powers in doubles


def _halves_of(field: str) -> tuple[str, str]:
    return f"{field}_running_mean", f"{field}_running_spread"


def _clock_of(field: str) -> str:
    return f"{field}_time_gone"


def _reserve_of(field: str) -> str:
    return f"{field}_reserve_spent"


class _Eps(NamedTuple):
    """What a step adds to a root: from ``low`` to ``high`` beside it, and up to ``under_root`` under it.

    ``late`` is 1 if the former is added after the bias correction.
    """

    low: Fraction
    high: Fraction
    under_root: Fraction
    late: int

    def corrected(self, theta: Fraction) -> Fraction:
        """As one eps.  What the correction divides along with the squares is largest in the first step."""
        root = root_above(self.under_root, EPS_DIGITS)
        largest = root_above(1 / (1 - theta), MOST_DIGITS)
        return self.high + largest * root if self.late else largest * (self.high + root)


class _StepOfMoments:
    """One step in a world."""

    def __init__(self, program: _Rewritten, w: World, s: Mapping[str, Vec], t: int) -> None:
        self.laws = program.laws
        self.reserves = program.reserves
        self.w = w
        self.s = s
        self.t = t
        self.before = self.laws.method.state(*map(s.get, self.laws.method.kinds))
        self._spreads: dict[object, Vec] = {}
        self._to_pay: dict[object, tuple[Vec, Vec]] = {}  # a quotient and its lag, by the same keys
        self._quotients: dict[object, Vec] = {}  # by all that the step writes of them

    def fields(self) -> dict[str, Vec]:
        """After the step."""
        after = self.laws.run(self.before, self.w, self.t, self._quotient)
        self.laws.check(self.t, self.before, after)
        fields = after._asdict()
        for field in self.laws.fields:
            squares = fields.pop(field)
            fields.update(zip(_halves_of(field), self._halves(squares), strict=True))
            fields.update(self._of_the_long_run(squares))
        return dict(fields)

    @cached_property
    def _ones(self) -> Vec:
        return Ones()(self.w, Vec())

    def _clock(self, squares: Squares) -> Vec:
        """k, once these squares are taken."""
        return clock_after_a_square(self._ones - self.s[_clock_of(squares.field)], squares.kept)

    def _of_the_long_run(self, squares: Squares) -> dict[str, Vec]:
        """The clock and the reserve, as far as the state has them."""
        clock, reserve = _clock_of(squares.field), _reserve_of(squares.field)
        fields = {name: self.s[name] for name in (clock, reserve) if name in self.s}
        if squares.g and clock in fields:
            fields[clock] = self._ones - self._clock(squares)
        if squares.g and reserve in fields:
            u, lag = self._to_pay.get((squares.field, squares.g.key), (Vec(), Vec()))
            left = self.reserves[squares.field].after_paying(self.w, self._ones - fields[reserve], u, lag)
            fields[reserve] = self._ones - left
        return fields

    def _halves(self, squares: Squares) -> tuple[Vec, Vec]:
        """The running mean and the running standard deviation."""
        a, z = (self.s[name] for name in _halves_of(squares.field))
        theta, g = squares.theta, squares.g
        if theta is None or g is None:
            return a, z
        key = (squares.field, g.key)
        if key not in self._spreads:
            self._spreads[key] = RunningSpread(theta)(self.w, z, g - a)
        return theta * a + (1 - theta) * g, self._spreads[key]

    def _quotient(self, m: Vec, root: Root, correction: Correction) -> Vec:
        """One that a step writes twice is one call, unless a factor may tell the two apart.  Calls are unrelated."""
        squares = root.squares
        key = (m.key, replace(squares, g=None), squares.g and squares.g.key, root.eps)
        if correction.in_the_step or key not in self._quotients:
            self._quotients[key] = self._new_quotient(m, root, correction)
        return self._quotients[key] / root.scale

    def _new_quotient(self, m: Vec, root: Root, correction: Correction) -> Vec:
        squares = root.squares
        numerator = self.laws.numerator(m, squares, self.before)
        if numerator.name and (squares.field, numerator.name) not in self.laws.divided:
            refuse(SAME_GRADIENT)
        theta, momenta = self.laws.of[squares.field]
        momentum = momenta.get(numerator.name, Momentum(ZERO, ZERO))
        gain = numerator.of_momentum * momentum.weight / (1 - momentum.beta) + numerator.of_newest  # of a constant
        if not gain:
            refuse(SAME_GRADIENT)
        most = root_above(max(ONE, _largest_square(numerator, momentum, theta, squares) / gain**2), MOST_DIGITS)
        written = self._written_eps(root, correction, theta)
        quotient = AdamQuotient(written.high + root_above(written.under_root, EPS_DIGITS), most, *written)
        a, z = self._halves(squares)
        clock = []
        if correction.of_quotient:
            self._check_correction(correction, numerator, momentum, squares)
            if _clock_of(squares.field) in self.s:
                clock.append(self._clock(squares) if m.shared else self.w.spread(self._clock(squares)))
            quotient = (FadingQuotient if clock else CorrectedQuotient)(written.corrected(theta), most, *written)
        u = quotient(self.w, m / gain, a, z, *clock)
        if squares.g and self._reserve_pays(squares.field, numerator, momentum) and written.low >= LEAST_EPS:
            self._to_pay[squares.field, squares.g.key] = u, a - m / gain
        return u * gain

    def _reserve_pays(self, field: str, numerator: Numerator, momentum: Momentum) -> bool:
        """It knows one momentum."""
        reserve = self.reserves.get(field)
        return reserve is not None and reserve.momentum == numerator.name and _is_newest(numerator, momentum)

    def _written_eps(self, root: Root, correction: Correction, theta: Fraction) -> _Eps:
        """The numbers under the root are those of the first round, and one that is not stored."""
        field = root.squares.field
        stored = sum((self.laws.constant_at(field, t) for t in range(self.laws.period)), ZERO)
        unstored = max(ZERO, root.squares.constant - self.laws.constant_at(field, self.t))
        least_share = math.prod((1 - factor.base) ** power for factor, power in correction.of_eps.items())
        low = root.eps * (rounded(least_share * (1 - ROUNDING), SHARE_DIGITS, ROUND_FLOOR) if correction.of_eps else 1)
        is_late = correction.of_quotient and correction.of_eps.get(self._factor(theta, field), ZERO) >= HALF
        return _Eps(low, root.eps, stored + unstored, int(bool(is_late)))

    def _factor(self, base: Fraction, field: str) -> Factor:
        per_round = self.laws.squares_before(field, self.laws.period)
        return Factor(float(base), self.laws.squares_before(field, self.t) + 1, Fraction(per_round))

    def _check_correction(
        self, correction: Correction, numerator: Numerator, momentum: Momentum, squares: Squares
    ) -> None:
        """The usual correction of the newest m and v keeps the bound on the quotient's entries."""
        of_m, of_v = ({self._factor(base, squares.field): ONE} for base in (momentum.beta, squares.kept))
        is_usual = correction.of_quotient == combined((-1, of_m), (HALF, of_v))
        if not (_is_newest(numerator, momentum) and squares.g and is_usual):
            refuse(f"its bias correction is not the usual one; {USUAL}")


def _is_newest(numerator: Numerator, momentum: Momentum) -> bool:
    """Whether it is a multiple of the momentum that has taken the newest vector."""
    return momentum.beta * numerator.of_newest == momentum.weight * numerator.of_momentum


def _reserves(laws: Laws, d: int) -> Iterator[tuple[str, Reserve]]:
    """By the field of squares, where the mean square of the quotient lies below the largest."""
    for field, (theta, momenta) in laws.of.items():
        name = min((name for of, name in laws.divided if of == field), default="")
        beta = momenta[name].beta if name else ZERO
        largest = (1 - beta) ** 2 / (1 - theta) / (1 - beta**2 / theta)
        if 0 <= beta < theta and (reserve := Reserve(name, beta, theta, d)).mean_square < largest:
            yield field, reserve


def _largest_square(numerator: Numerator, momentum: Momentum, theta: Fraction, squares: Squares) -> Fraction:
    """Of the numerator, over the squares.  It follows from the inequality of Cauchy and Schwarz, step by step."""
    of_field = momentum.weight**2 / (1 - theta) / (1 - momentum.beta**2 / theta)
    of_newest = numerator.of_newest**2 / squares.weight if numerator.of_newest else ZERO
    return numerator.of_momentum**2 * of_field / squares.kept + of_newest


class _Rewritten(Program):
    """A step for exact worlds.  Its graphs are those of the method without the bias correction, so they repeat."""

    def __init__(self, laws: Laws, reserves: Mapping[str, Reserve], state: type) -> None:
        super().__init__(laws.method.program, state)
        self.laws = laws
        self.reserves = reserves

    def __call__(self, s: State, w: World, h: Hyper, t: int) -> State:
        return self.state(**_StepOfMoments(self, w, s._asdict(), t).fields())

    def exact_paths(self, h: Hyper, t: int, *, compare: bool = True) -> list[Path]:
        paths = self.laws.method.program.exact_paths(h, t, compare=compare)
        return [uncorrected(path, self.laws.period).path for path in paths]

    def outlines(self, h: Hyper, t: int) -> list[Path]:
        return self.exact_paths(h, t, compare=False)


def with_moments(
    method: Method, hyper: Hyper, period: int, scratch: Callable[[], tuple[World, State]], d: int | None = None
) -> Method:
    """The method for proofs at these exact hyper-parameters; the method itself if it divides by no root of squares.

    ``scratch`` gives a new world, and a state of the method with unknown vectors in it.  With a dimension ``d``, the
    method also gets the fields of the long run.  If the root is clipped, ``clipped_root.py`` reads the method instead.
    """
    graphs = clock_of(method.program, hyper).graphs.values()
    squared: set[str] = set()
    for graph in graphs:
        nodes = made_of_squares(graph)
        squared.update(name for name, i in zip(method.kinds, graph.results, strict=False) if i in nodes)
    if not squared or not any({"sqrt", "divide"} <= graph.words for graph in graphs):
        return method
    if clips_squares(graphs, squared):
        return without_squares(method, squared)
    fields = []
    for name, kind in method.kinds.items():
        fields += [(new, Annotated[object, kind]) for new in (_halves_of(name) if name in squared else [name])]
    laws = Laws(method, hyper, period, tuple(name for name in method.kinds if name in squared), scratch)
    reserves = dict(_reserves(laws, d)) if d else {}
    clocks = laws.fields if d and laws.is_corrected else ()
    fields += [
        (name, Annotated[object, Kind.SHARED]) for name in (*map(_clock_of, clocks), *map(_reserve_of, reserves))
    ]
    state: type = NamedTuple("Moments", fields)  # type: ignore[misc]  # its fields follow from the method
    return replace(method, step=_Rewritten(laws, reserves, state), state=state, start=method.start)


class KeptSquares(NamedTuple):
    """A running mean of squares, by the fields of the rewritten method.  Those that it lacks have no name."""

    theta: Fraction
    mean: str
    spread: str
    momenta: dict[str, Momentum]
    clock: str
    reserve: str
    paid_for: str


def kept_squares(method: Method) -> Iterator[KeptSquares]:
    """Those of a method that :func:`with_moments` has rewritten."""
    program = method.step
    if not isinstance(program, _Rewritten):
        return
    for field, (theta, momenta) in program.laws.of.items():
        divided = {name: momentum for name, momentum in momenta.items() if (field, name) in program.laws.divided}
        clock, reserve = (name if name in method.kinds else "" for name in (_clock_of(field), _reserve_of(field)))
        paid_for = program.reserves[field].momentum if reserve else ""
        yield KeptSquares(theta, *_halves_of(field), divided, clock, reserve, paid_for)
