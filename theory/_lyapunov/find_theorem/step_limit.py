"""Guess how the longest step with a proof depends on the parameters, from numerical solutions at a few points.

The guess is ``gamma <= c prod u^e``.  Each u in (0, 1] is the normalised value of a parameter, such as delta or
1 - beta, and its *depth* is -log2(u).  A bisection finds the longest step at u = 2^-4 and at u = 2^-8, and e is the
slope of its logarithm, rounded to a half.  c is a power of 2 that leaves a margin at all measured points.

If the steps at these two values of delta are 2^-6 and 2^-10, the slope is 1 and the guess is ``gamma <= c delta``.
The guess becomes the theorem's condition on the step size.

A step *has a proof* if a semidefinite program finds a Lyapunov function for a bound with very loose coefficients.  That
bound has a *start*, which falls with k as the initial error D does, and a *floor*, which does not.  The *effective
step* is how far a constant gradient of 1 moves the model in a round, such as ``gamma/(1 - beta)``.

A *ray* is a direction in which some parameters get small together: along (1, 0, 1), the first and the third do.
All step sizes in this file are binary logarithms.  Nothing is proved here.
"""

import itertools
import math
from collections.abc import Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from fractions import Fraction

import sympy as sp

from verify_rates.theory._lyapunov.find_theorem.template import GAMMA, HETEROGENEITY, Bound, Template
from verify_rates.theory._lyapunov.prove_theorem.charts import Chart
from verify_rates.theory._lyapunov.prove_theorem.matrices import (
    ALL_FEATURES,
    GRADIENTS_AT_MINIMISER,
    STATE_ONLY,
    ProofForm,
)
from verify_rates.theory._lyapunov.prove_theorem.parametric_sdp import Centre, ParametricSDP, dyadic
from verify_rates.theory._lyapunov.prove_theorem.scalars import to_fmpq
from verify_rates.theory._lyapunov.prove_theorem.statement import NoProof, Parameter, substituted
from verify_rates.theory._lyapunov.prove_theorem.system import System
from verify_rates.theory._symbolic.scripts.random_round import Letter
from verify_rates.theory._symbolic.scripts.script import Word

# A step size counts as proved if it has this loose bound.
LOOSE_START = 8  # the first term may be so many times D q^k, or D/(effective step * k)
LOOSE_FLOOR = 2**10  # the floor over the noise, where all parameters are moderate
HETEROGENEITY_FLOOR = 8  # the floor over the heterogeneity; beyond that, it saturates and is no monomial
G2_FLOOR = sp.Rational(1, 2)  # the floor over G2, which bounds the squared gradient without any method

# The Lyapunov function must have a proof for one of these effective steps, at moderate parameters.
TRIAL_STEPS = (sp.Rational(1, 16), sp.Rational(1, 256))
TINY_TRIAL_STEPS = (sp.Rational(1, 2**12), sp.Rational(1, 2**16))  # for fixed numbers such as a momentum of 0.9999

NEAR, FAR = 4, 8  # the depths between which a slope is taken
LESS_FAR = 6  # if the solver fails at the far depth
VERY_FAR = 16  # the depth at which a square root is tested
MODERATE = Fraction(15, 16)  # u at the depth 0
NEARLY_ONE = Fraction(1023, 1024)

TOLERANCE = 2.5  # bits; a step that must be shorter than predicted by more than this refutes the prediction
MAX_SLOPE = 4
MAX_LOG_STEP = 8
MAX_DROP = 4  # bits by which a step that fails is shortened at once
RESOLUTION = 0.3  # bits, of the bisection
MARGIN = 1.3  # the longest step over the limit, at least


@dataclass(frozen=True)
class StepLimit:
    """The guess ``gamma <= constant * prod u^exponent``, over the parameters whose exponents are measured.

    Attributes
    ----------
    exponents : multiples of 1/2, by the parameters' names.
    features : the vectors that the Lyapunov function needed: the state alone, or gradients too.
    far_log_constant : log2 of the largest constant that holds where some u is tiny.
    removes_heterogeneity : for these steps, the heterogeneity leaves no floor.
    minimum : if there are any, the step may reach the least of these longer monomials.
    """

    constant: sp.Rational
    exponents: Mapping[str, sp.Rational]
    features: int = STATE_ONLY
    far_log_constant: float = 0.0
    removes_heterogeneity: bool = False
    minimum: tuple[Mapping[str, sp.Rational], ...] = ()

    def expression(self, template: Template) -> sp.Expr:
        """Return the one monomial, such as ``(1 - beta)^2/4``."""
        factors = (parameter.normalised ** self.exponents[parameter.name] for parameter in template.scaled_parameters)
        return self.constant * sp.Mul(*factors)

    def powers(self, template: Template) -> list[list[sp.Rational]]:
        """Return the exponents of each monomial of the minimum, or of the one monomial if there is no minimum."""
        monomials = [{**self.exponents, **exponents} for exponents in self.minimum] or [{**self.exponents}]
        return [[monomial[parameter.name] for parameter in template.scaled_parameters] for monomial in monomials]

    def expressions(self, template: Template) -> tuple[sp.Expr, ...]:
        """Return these monomials.  The limit is their minimum."""
        bases = [parameter.normalised for parameter in template.scaled_parameters]
        return tuple(self.constant * sp.Mul(*map(pow, bases, powers)) for powers in self.powers(template))


class StepSizeSearch:
    """Find the longest step for which a loose bound has a proof, at single points of the parameters' box.

    Parameters
    ----------
    also_scaled : mu or n, if their effect on the step is to be measured too.
    like : an earlier limit.  Only its kind of Lyapunov function and of floor is then tried.
    """

    def __init__(
        self, template: Template, also_scaled: Sequence[Parameter] = (), like: StepLimit | None = None
    ) -> None:
        self.template = template
        self.also_scaled = also_scaled
        self.like = like
        self.form = ProofForm(depends_on_n=True, scales_mu=template.scales_mu)
        self.sdp, self.reference_step = self._build_sdp()
        self.names = [parameter.name for parameter in self.sdp.system.chart.parameters][: self.sdp.variable_count - 1]
        self._latest_centre: Centre | None = None  # the next solve starts from it
        self._longest_steps: dict[tuple[int, ...], float] = {}  # by the depths

    @property
    def features(self) -> int:
        """The features of the Lyapunov function that was chosen."""
        return self.sdp.system.form.features

    @property
    def removes_heterogeneity(self) -> bool:
        """Whether the chosen floor is free of the heterogeneity."""
        return self.sdp.system.chart.statement.floor.keys().isdisjoint(HETEROGENEITY)

    # --- the program -------------------------------------------------------------------------------------------------

    def _build_sdp(self) -> tuple[ParametricSDP, float]:
        """Return the program for the best floor and the simplest Lyapunov function that work at moderate parameters.

        Its first variable is the step size over a reference step, whose logarithm is returned too.
        """
        template = self.template
        start, floors = self._loose_start(), self._loose_floors()
        feature_sets = [STATE_ONLY, ALL_FEATURES]
        if self.like:
            feature_sets = [self.like.features]
        elif Letter.ZETA2_STAR in template.error_sources:  # it bounds the gradients at x*
            feature_sets.insert(1, GRADIENTS_AT_MINIMISER)
        has_only_fixed_numbers = self.like and not template.extra_parameters
        trial_steps = (*TRIAL_STEPS, *TINY_TRIAL_STEPS) if has_only_fixed_numbers else TRIAL_STEPS
        at_one = {parameter.name: parameter.value(sp.S.One) for parameter in template.extra_parameters}
        effective_over_gamma = substituted(template.effective_step, {"gamma": 1} | at_one)

        for effective_step, floor in itertools.product(trial_steps, floors):
            gamma = effective_step / effective_over_gamma
            # The further limits never bind.  But mu or n can only be set at a point if it occurs in a limit.
            limits = (gamma, *(gamma / parameter.normalised for parameter in self.also_scaled))
            chart = Chart(template.statement(limits, start, floor))
            for features in feature_sets:
                with suppress(NoProof):
                    return ParametricSDP(System(chart, self.form._replace(features=features))), math.log2(gamma)
        raise NoProof("no Lyapunov function was found at moderate parameters")

    @property
    def _loose_coefficient(self) -> sp.Expr:
        """A coefficient that should not be what limits the step.  It grows like 1/u^2 in each parameter."""
        return LOOSE_FLOOR / sp.Mul(*(parameter.normalised**2 for parameter in self.template.extra_parameters))

    def _loose_start(self) -> Bound:
        template = self.template
        start = {Letter.D: LOOSE_START * template.initial_error_factor * template.start_unit}
        return start | dict.fromkeys(template.initial_error_sources, self._loose_coefficient * template.start_unit)

    def _loose_floors(self) -> list[Bound]:
        """Return the floors to try, the best first.  If a method can remove an error, the step must allow for that."""
        template = self.template
        floor = dict.fromkeys(template.error_sources, self._loose_coefficient * template.floor_unit)
        if Letter.G2 in floor:
            floor[Letter.G2] = G2_FLOOR * template.floor_unit
        if Letter.DELTA2 in floor:  # a compression error Delta in a model is like one of Delta/gamma in a gradient
            floor[Letter.DELTA2] /= GAMMA ** (2 - template.units[Letter.DELTA2])

        heterogeneity = [source for source in floor if source in HETEROGENEITY]
        without_heterogeneity = {source: term for source, term in floor.items() if source not in HETEROGENEITY}
        with_heterogeneity = floor | dict.fromkeys(heterogeneity, HETEROGENEITY_FLOOR * template.floor_unit)
        if self.like:
            return [without_heterogeneity if self.like.removes_heterogeneity else with_heterogeneity]
        floors: list[Bound] = [without_heterogeneity, with_heterogeneity] if heterogeneity else [floor]
        if Word.SAME_GRAD in template.round.words:  # the noise of one sample at two points may leave no floor either
            floors.insert(0, {})
        return floors

    # --- the longest step at one point -------------------------------------------------------------------------------

    def has_proof(self, log_step: float, point: Sequence[Fraction]) -> bool:
        """Return whether the loose bound has a proof for this step size, and these values of u."""
        coordinates = [dyadic(log_step - self.reference_step), *map(to_fmpq, point)]
        try:
            centre = self.sdp.solve_at(coordinates, self._latest_centre)
            self._latest_centre = self.sdp.recondition(centre)
        except NoProof:
            return False
        return True

    def _shorten_until_proved(self, guess: float, shortest: float, point: Sequence[Fraction]) -> float:
        """Return the guess or a shorter step that has a proof.  Raise NoProof once one below ``shortest`` fails."""
        log_step, drop = guess, 1
        while not self.has_proof(log_step, point):
            if log_step < shortest:
                raise NoProof("no step size has a proof near an end of a parameter's range")
            log_step -= drop
            drop = min(2 * drop, MAX_DROP)
        return log_step

    def longest_step(self, depths: Sequence[int]) -> float:
        """Return the longest step with a proof at these depths, to within the resolution."""
        if tuple(depths) not in self._longest_steps:
            self._longest_steps[tuple(depths)] = self._bisect(self._find_any_step(depths), _point(depths))
        return self._longest_steps[tuple(depths)]

    def _find_any_step(self, depths: Sequence[int]) -> float:
        """Return a step with a proof.  The search begins at what the less extreme points suggest."""
        guess, shortest = self.reference_step, self.reference_step - FAR
        if any(depths):
            moderate = self.longest_step([0] * len(depths))
            previous = self.longest_step([max(0, depth - NEAR) for depth in depths])
            guess = 2 * previous - moderate if max(depths) > NEAR else moderate - NEAR  # the last slope, or else 1
            shortest = previous - MAX_SLOPE * NEAR
        try:
            return self._shorten_until_proved(guess, shortest, _point(depths))
        except NoProof:
            if sum(map(bool, depths)) < 2:
                raise
        # The latest centre lay on an axis, too far from this point.  So come from moderate parameters instead.
        with suppress(NoProof):
            step_depth = round(self.reference_step - shortest) - NEAR
            self._latest_centre = self.sdp.walk_to([max(1, depth) for depth in (step_depth, *depths)])
        return self._shorten_until_proved(guess, shortest, _point(depths))

    def _bisect(self, log_step: float, point: Sequence[Fraction]) -> float:
        """Double a step that has a proof until it has none, and then bisect."""
        while log_step < MAX_LOG_STEP and self.has_proof(log_step + 1, point):
            log_step += 1
        width = 1.0
        while width > RESOLUTION:
            width /= 2
            if self.has_proof(log_step + width, point):
                log_step += width
        return log_step

    # --- how it depends on the parameters ----------------------------------------------------------------------------

    def slope(self, ray: Sequence[int]) -> float:
        """Return the exponent e with which the longest step falls like u^e along a ray."""
        near = self.longest_step(_along(ray, NEAR))
        with suppress(NoProof):
            return (near - self.longest_step(_along(ray, FAR))) / (FAR - NEAR)
        return (near - self.longest_step(_along(ray, LESS_FAR))) / (LESS_FAR - NEAR)

    def require_both_ends(self, name: str) -> None:
        """Raise NoProof unless some step has a proof for a small u of this parameter, and a long one near u = 1."""
        moderate = self.longest_step([0] * len(self.names))
        if not self.has_proof(moderate - TOLERANCE, [NEARLY_ONE if one == name else MODERATE for one in self.names]):
            raise NoProof(f"the step size tends to 0 at both ends of the range of {name}")
        depth = NEAR + 2
        point = _point([depth if one == name else 0 for one in self.names])
        self._shorten_until_proved(moderate - 2 * NEAR, moderate - 3 * depth, point)  # it may fall like u^3

    def fit_limit(self) -> StepLimit:
        """Return one monomial that lies below the longest step at all measured points."""
        moderate = self.longest_step([0] * len(self.names))
        doubled = self._measure_doubled_exponents(moderate)
        for k in range(len(doubled)):
            if doubled[k] % 2 and self._root_fails_further_out(k, doubled[k]):
                doubled[k] += 1

        log_constants = {}  # the largest that each point allows
        for depths, log_step in self._longest_steps.items():
            log_monomial = sum(e * math.log2(u) for e, u in zip(doubled, _point(depths), strict=True)) / 2
            log_constants[depths] = log_step - log_monomial
        constant = constant_with_margin(min(log_constants.values()))
        far = min((log for depths, log in log_constants.items() if FAR in depths), default=moderate)
        exponents = {name: sp.Rational(e, 2) for name, e in zip(self.names, doubled, strict=True)}
        return StepLimit(constant, exponents, self.features, far, self.removes_heterogeneity)

    def _measure_doubled_exponents(self, moderate: float) -> list[int]:
        """Return twice the slope along each axis.  If several small parameters cost more, the first one pays for it."""
        doubled = [0] * len(self.names)
        for ray in rays(len(self.names)):
            expected = sum(itertools.compress(doubled, ray)) / 2
            is_axis = sum(ray) == 1
            if is_axis or not self.has_proof(moderate - expected * NEAR - TOLERANCE, _point(_along(ray, NEAR))):
                doubled[ray.index(1)] += max(0, round_doubled(self.slope(ray) - expected))
        return doubled

    def _root_fails_further_out(self, variable: int, doubled: int) -> bool:
        """Return whether a half-integer slope is only a transition to the next whole one, as in ``min(1, 64 u)``."""
        axis = [int(k == variable) for k in range(len(self.names))]
        near = self.longest_step(_along(axis, NEAR))
        # Walk out with the next whole exponent.  If even that fails, floating point is to blame, and nothing follows.
        for depth in range(FAR, VERY_FAR + 1, 2):
            if not self.has_proof(near - (doubled + 1) / 2 * (depth - NEAR) - 1, _point(_along(axis, depth))):
                return False
        return not self.has_proof(near - doubled / 2 * (VERY_FAR - NEAR) - TOLERANCE, _point(_along(axis, VERY_FAR)))


def _along(ray: Sequence[int], depth: int) -> list[int]:
    return [depth * k for k in ray]


def _point(depths: Sequence[int]) -> list[Fraction]:
    return [Fraction(1, 2**depth) if depth else MODERATE for depth in depths]


def rays(count: int) -> list[tuple[int, ...]]:
    """Return all directions with entries 0 and 1 in so many variables, the axes first."""
    return sorted(itertools.product((0, 1), repeat=count), key=sum)[1:]


def round_doubled(slope: float) -> int:
    """Return the whole number nearest to twice the slope.  Exponents are multiples of 1/2, and are stored so."""
    return math.ceil(2 * slope - 1 / 2)


def constant_with_margin(log_largest: float) -> sp.Rational:
    """Return the largest power of 2 that stays below ``2^log_largest`` by the margin."""
    return sp.Integer(2) ** math.floor(log_largest - math.log2(MARGIN))
