"""Theorems that would imply a part of a claim, in forms that suit the search.  Nothing here has to be trusted.

A part is a piece of the claim's region of parameters, each of which is a function of a share between 0 and 1.  A
proposal is a bound for the prover to try there, with limits on the step size.  ``_fit`` computes the longest step that
the claim allows at some shares, and the powers with which it vanishes.  ``_limits`` turns these into simple formulas,
such as monomials, that are shown to lie above it.  ``_simplified`` replaces denominators by their value or tangent at a
tiny step.  ``proposals`` prefers such a simpler bound if it still implies the claim.
"""

import itertools
import math
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from decimal import ROUND_CEILING, Context
from fractions import Fraction
from typing import NamedTuple, cast

import numpy as np
import sympy as sp

from verify_rates.checks._by_theorem.parts import Bound, Part
from verify_rates.checks._by_theorem.signs import GAMMA, Signs, is_rational, value_at
from verify_rates.proofs_check.checker import Refused
from verify_rates.theory._lyapunov.find_theorem.longer_steps import (
    HELPFUL_EXPONENTS,
    Doubled,
    add_constant_limit,
    fewest_monomials,
    monomial_of,
)
from verify_rates.theory._lyapunov.find_theorem.step_limit import rays
from verify_rates.theory._lyapunov.prove_theorem.charts import LOW_DEGREE_FIELDS
from verify_rates.theory._lyapunov.prove_theorem.statement import STEP_SIZE, NoProof, Parameter, symbol
from verify_rates.theory._symbolic.scripts.random_round import Letter

TINY = Fraction(1, 2**24)
SHARES = (TINY, Fraction(1, 16), Fraction(1, 4), Fraction(1, 2), Fraction(3, 4), Fraction(1))  # where limits are read
MAX_LIMITED = 4  # parameters on which a fitted limit depends
SLOPE_TOLERANCE = 0.01
MAX_DENOMINATOR = 1000
DIGITS = 3
ROUNDING = 1e-6  # relative, of a root in doubles
WIDENINGS = (1, 1.02, 1.1, 1.3)  # of a fitted limit, until it is shown to be one
FAR_ABOVE = 1000  # a monomial that is so many times too long at a corner is no fit
CURVED = 1.2  # a monomial that is so many times too long at a corner gets a divisor
HEIGHT_STEPS = 8  # its values there are multiples of one over this
N = symbol("n")


def proposals(part: Part) -> Iterator[Bound]:
    """The simplest first."""
    own = part.bound
    if not all(map(is_rational, (own.factor, *own.start.values(), *own.floor.values()))):
        return
    for limits in [(part.values[STEP_SIZE],)] if STEP_SIZE in part.values else dict.fromkeys(_limits(part)):
        exact = replace(own, limits=limits)
        if part.claim.unknown_constants:
            yield exact
            continue
        flat, sloping = (_simplified(part, exact, has_slope) for has_slope in (False, True))
        simpler = [flat] if flat == sloping else [flat, sloping]
        yield from [bound for bound in simpler if part.follows_from(bound, {})] or [exact]


def _simplified(part: Part, bound: Bound, has_slope: bool) -> Bound:
    """A smaller bound.  In place of 1/x it has its value for a tiny step, or its tangent there.

    Terms that grow with n take their value for one worker.
    """
    limits_n = sp.Tuple(*bound.limits).has(N)

    def is_denominator(factor: sp.Expr) -> bool:
        return bool(factor.is_Pow and factor.exp < 0 and factor.base.is_Add and factor.has(GAMMA))

    def at_tiny_step(power: sp.Expr) -> sp.Expr:
        first = power.base.xreplace({GAMMA: 0})
        if first == 0 or first.has(sp.zoo, sp.nan):
            return power
        return ((2 * first - power.base) / first**2 if has_slope else 1 / first) ** -power.exp

    def simplified(term: sp.Expr) -> sp.Expr:
        summands = sp.Add.make_args(sp.expand_mul(term.replace(is_denominator, at_tiny_step), deep=False))
        grows = [not limits_n and one.as_powers_dict().get(N, 0) > 0 for one in summands]
        return sp.Add(*(one.xreplace({N: 1}) if own else one for one, own in zip(summands, grows, strict=True)))

    start, floor = ({letter: simplified(term) for letter, term in own.items()} for own in (bound.start, bound.floor))
    if part.bounds_noise_by_G2(bound):
        floor[Letter.G2] /= 2
        floor[Letter.SIGMA2] += floor[Letter.G2]
    return replace(bound, start=start, floor=floor)


# --- limits of the step size ------------------------------------------------------------------------------------------


def _limits(part: Part) -> Iterator[tuple[sp.Expr, ...]]:
    """Monomials above the claim's limit.  Then a closer fit, or the claim's own limits that may be the least."""
    is_curved = any(sp.degree(value, GAMMA) > 1 for value, _ in part.polynomials)
    with suppress(Refused):
        if fit := _fit(part):
            with suppress(NoProof):
                yield from _minima(part, fit) if fit.used else ()
            whole = tuple(half - half % 2 for half in fit.halves)
            yield from _shown(part, [fit.limits(whole)])
            yield from _shown(part, [_curved(fit, whole)] if is_curved else [])
    if is_curved:
        return
    signs = Signs(part.parameters)
    own = part.limits
    if least := [one for one in own if not any(other != one and signs.is_nonnegative(one - other) for other in own)]:
        yield tuple(least)


def _minima(part: Part, fit: _Fit) -> Iterator[tuple[sp.Expr, ...]]:
    """The monomials that the search would read from these steps.  With one constant for all, a proof is quickest."""
    choices = []
    for one, halves in zip(fit.used, fit.halves, strict=True):
        choices.append(sorted({*range(halves + 1), *(HELPFUL_EXPONENTS if one.name in LOW_DEGREE_FIELDS else ())}))
    chosen = add_constant_limit(fewest_monomials(fit.slopes, choices))
    shapes = list(map(fit.shape, chosen))
    for own in _shown(part, list(map(fit.limits, chosen))):
        largest = max(abs(limit.as_coeff_Mul()[0]) for limit in own)
        yield tuple(largest * shape for shape in shapes)
        yield own


def _shown(part: Part, candidates: Sequence[Sequence[sp.Expr]]) -> Iterator[tuple[sp.Expr, ...]]:
    """The first of each list that is shown to be a limit, if each has one."""
    limits = tuple(next(filter(part.allows_only_steps_up_to, widened), None) for widened in candidates)
    if limits and None not in limits:
        yield limits


def _longest_step(polynomials: Sequence[Sequence[sp.Expr]], values: Mapping[str, Fraction]) -> float:
    """The first root of a condition, whose coefficients are given."""
    roots = [
        np.roots([float(cast(Fraction, value_at(c, values))) for c in coefficients]) for coefficients in polynomials
    ]
    real = (root.real for root in itertools.chain(*roots) if abs(root.imag) <= ROUNDING * abs(root))
    return min((root for root in real if root > 0), default=math.inf)


Point = tuple[Fraction, ...]  # the shares of some parameters


class _Fit(NamedTuple):
    """The longest steps that the conditions allow at some points, and the powers with which they vanish."""

    used: list[Parameter]
    slopes: dict[Doubled, int]  # in halves, along the rays on which some shares fall together
    steps: dict[Point, float]

    @property
    def halves(self) -> Doubled:
        """The slope in each share alone."""
        return tuple(self.slopes[axis] for axis in map(tuple, np.eye(len(self.used), dtype=int)))

    def constants(self, halves: Doubled) -> dict[Point, float]:
        powers = np.divide(halves, 2)
        return {point: step / math.prod(map(pow, point, powers)) for point, step in self.steps.items()}

    def shape(self, halves: Doubled) -> sp.Expr:
        return monomial_of(halves, [one.normalised for one in self.used])

    def limits(self, halves: Doubled) -> list[sp.Expr]:
        """Multiples of a monomial that lie above all the steps."""
        return _widened(max(self.constants(halves).values()), self.shape(halves))


def _fit(part: Part) -> _Fit | None:
    conditions = [value for value, _ in part.polynomials if value.has(GAMMA)]
    used = [one for one in part.parameters if sp.Tuple(*conditions).has(one.symbol)]
    if len(used) > MAX_LIMITED:
        return None
    polynomials = [sp.Poly(value, GAMMA).all_coeffs() for value in conditions]

    def longest(shares: Sequence[Fraction]) -> float:
        return _longest_step(polynomials, {one.name: one.value(u) for one, u in zip(used, shares, strict=True)})

    slopes = {}
    for ray in rays(len(used)):
        far, near = (longest([u if falls else SHARES[-2] for falls in ray]) for u in (TINY, 2 * TINY))
        if math.isinf(far * near):
            return None
        slopes[ray] = math.floor(2 * math.log2(near / far) + SLOPE_TOLERANCE)
    steps = {point: longest(point) for point in itertools.product(SHARES, repeat=len(used))}
    return _Fit(used, slopes, steps) if all(map(math.isfinite, steps.values())) else None


def _widened(constant: float, shape: sp.Expr) -> list[sp.Expr]:
    return [sp.factor(_simple_above(constant * widening) * shape) for widening in WIDENINGS]


def _curved(fit: _Fit, halves: Doubled) -> list[sp.Expr]:
    """The monomial over a function that is affine in each share, and that fits the corners."""
    constants = fit.constants(halves)
    largest = max(constants.values())
    corners = itertools.product((TINY, SHARES[-1]), repeat=len(fit.used))
    heights = {corner: largest / constants[corner] for corner in corners if constants[corner]}
    if len(heights) < 2 ** len(fit.used) or not CURVED < max(heights.values()) < FAR_ABOVE:
        return []

    def divisor(shares: Sequence[sp.Expr]) -> sp.Expr:
        total = sp.S.Zero
        for corner, height in heights.items():
            weights = (u if end == 1 else 1 - u for u, end in zip(shares, corner, strict=True))
            total += sp.Rational(round(height * HEIGHT_STEPS), HEIGHT_STEPS) * math.prod(weights)
        return total

    constant = max(own * float(divisor(point)) for point, own in constants.items())
    return _widened(constant, fit.shape(halves) / divisor([one.normalised for one in fit.used]))


def _simple_above(number: float) -> sp.Expr:
    simple = Fraction(number).limit_denominator(MAX_DENOMINATOR)
    return sp.Rational(simple) if math.isclose(simple, number, rel_tol=ROUNDING) else rounded_up(sp.Rational(number))


def rounded_up(number: sp.Expr) -> sp.Expr:
    """To a few digits."""
    return sp.Rational(Fraction(Context(DIGITS, ROUND_CEILING).divide(int(number.p), int(number.q))))
