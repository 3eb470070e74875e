"""A part of a claim's region of parameters, and whether a proved theorem implies the claim there.

Both have a bound of the form ``factor^k * start + floor``, or ``start/k + floor`` in the mean.  Start and floor have
one term for each size, such as the initial error or the variance.  ``Part.follows_from`` shows that the claim allows no
longer step than the theorem, that its factor and floor are no smaller, and that its bound begins no lower.

Each parameter is a function of a share between 0 and 1.  ``where`` substitutes for a parameter, ``in_roots`` removes
its square roots, and ``around_scale`` and ``halves`` cut a part in two.
"""

import itertools
from collections.abc import Callable, Collection, Iterator, Mapping
from dataclasses import dataclass, replace
from fractions import Fraction
from functools import cached_property

import sympy as sp

from verify_rates.checks._by_theorem.assumptions import Sizes
from verify_rates.checks._by_theorem.signs import (
    GAMMA,
    PICKS,
    Condition,
    Signs,
    is_rational,
    is_root,
    keep_below,
    polynomial_conditions,
)
from verify_rates.proofs_check._writers.theorem_fields import question_for, varying
from verify_rates.theory._lyapunov.proof.rate_program import Take
from verify_rates.theory._lyapunov.prove_theorem.statement import (
    STEP_SIZE,
    NoProof,
    Parameter,
    Range,
    RateStatement,
    substituted,
)
from verify_rates.theory._symbolic.scripts.random_round import Letter
from verify_rates.theory.claims import Claim

Terms = Mapping[Letter, sp.Expr]
NEVER_HALVED = ("n", "sampled", "mu", "half_H")
SUMMED = "summed"  # among the values, if a round of H steps counts as one step: 1 - 1/H
HALF = sp.Rational(1, 2)


def _under_roots(*limits: sp.Expr) -> set[str]:
    return {one.name for power in sp.Tuple(*limits).atoms(sp.Pow) if is_root(power) for one in power.free_symbols}


def _by_root(parameter: Parameter) -> tuple[sp.Expr, Parameter]:
    root = Parameter(f"root_{parameter.name}")
    return parameter.value(root.symbol**2), root


@dataclass(frozen=True)
class Bound:
    """``factor^k * start + floor`` after k rounds, or ``start/k + floor`` in the mean, for steps up to the limits."""

    factor: sp.Expr
    start: Terms
    floor: Terms
    limits: tuple[sp.Expr, ...] = ()

    def written(self, write: Callable[[sp.Expr], sp.Expr]) -> Bound:
        """With every formula written anew."""
        start, floor = ({letter: write(term) for letter, term in terms.items()} for terms in (self.start, self.floor))
        return Bound(write(self.factor), start, floor, tuple(map(write, self.limits)))


@dataclass(frozen=True)
class Part:
    """The claim at L = 1, for parameters in their ranges that meet the conditions.

    Attributes
    ----------
    name : tells the parts of a claim apart.
    values : of the method's and the problem's numbers.  The step size is among them only if the claim fixes it.
    assumed : the further arguments of the question.
    sizes : what the claim assumes of noise and heterogeneity.
    """

    claim: Claim
    name: str
    take: Take
    parameters: tuple[Parameter, ...]
    values: Mapping[str, sp.Expr]
    assumed: Mapping[str, object]
    sizes: Sizes
    conditions: tuple[Condition, ...]
    bound: Bound

    def statement(self, bound: Bound, constants: Mapping[str, float] | None = None) -> RateStatement:
        """This bound for the claim's method and problems."""
        step_size = self.values.get(STEP_SIZE) or bound.limits[0]
        values = {name: value for name, value in self.values.items() if name != SUMMED} | {STEP_SIZE: step_size}
        question = question_for(self.claim.method, self.assumed, values, self.parameters)
        rooted = _under_roots(*bound.limits)
        return RateStatement(
            question.assuming(summed=Fraction(1)) if SUMMED in self.values else question,
            take=self.take,
            parameters=tuple(one._replace(root=one.name in rooted) for one in self.parameters),
            values=varying(self.values),
            limits=() if STEP_SIZE in self.values else bound.limits,
            factor=bound.factor,
            start=bound.start,
            floor=bound.floor,
            constants=constants or {},
            lag=int(self.claim.take == "run"),  # its mean is taken after the steps
        )

    @cached_property
    def polynomials(self) -> list[Condition]:
        """What follows from the conditions."""
        return polynomial_conditions(self.parameters, self.conditions)

    @property
    def is_empty(self) -> bool:
        """Whether a condition is seen to fail everywhere."""
        signs = Signs(self.parameters)
        return any(signs.is_positive(-value) or (is_strict and value == 0) for value, is_strict in self.polynomials)

    @cached_property
    def limits(self) -> list[sp.Expr]:
        """Of the step size, from the conditions that are affine in it."""
        signs = Signs(self.parameters)
        slopes = ((value, value.diff(GAMMA)) for value, _ in self.polynomials)
        falling = ((value, slope) for value, slope in slopes if not slope.has(GAMMA) and signs.of(slope) == -1)
        return list(dict.fromkeys(sp.factor(value.xreplace({GAMMA: 0}) / -slope) for value, slope in falling))

    # --- does a theorem imply the claim? -----------------------------------------------------------------------------

    def allows_only_steps_up_to(self, limit: sp.Expr) -> bool:
        """Whether the claim's conditions are shown to keep the step size within this limit."""
        part, rational = self._without_roots(Bound(sp.S.One, {}, {}, (limit,)))
        return STEP_SIZE in self.values or keep_below(part.parameters, part.polynomials, *rational.limits)

    def _without_roots(self, bound: Bound) -> tuple[Part, Bound]:
        """Both in parameters that make the bound's limits rational."""
        rooted = _under_roots(*bound.limits)
        values = {one.name: _by_root(one)[0] for one in self.parameters if one.name in rooted}
        return self.in_roots(rooted), bound.written(lambda expression: substituted(expression, values))

    def follows_from(self, proved: Bound, constants: Mapping[str, sp.Expr]) -> bool:
        """Whether a theorem's bound is shown to imply the claim's, with these values for its unknown constants.

        Both bounds are affine in factor^k or in 1/k, which lies between 0 and 1.  So their ends are compared.
        """
        if _under_roots(*proved.limits):
            part, rational = self._without_roots(proved)
            return part.follows_from(rational, constants)
        own = self.bound
        differences = [own.factor - proved.factor]
        floors = {letter: own.floor.get(letter, 0) - proved.floor.get(letter, 0) for letter in Letter}
        starts = {letter: own.start.get(letter, 0) - proved.start.get(letter, 0) for letter in Letter}
        if self.bounds_noise_by_G2(proved):
            differences += [own.floor.get(Letter.SIGMA2, 0)]
            floors[Letter.SIGMA2] += floors[Letter.G2]
        differences += floors.values()
        if sp.cancel(own.factor - proved.factor) != 0:
            differences += own.start.values()
        if not all(map(self.allows_only_steps_up_to, proved.limits)):
            return False
        positive = [value for value, is_strict in self.polynomials if is_strict]
        all_signs = [Signs(self.parameters, positive, limit) for limit in proved.limits]

        def is_nonnegative(difference: sp.Expr) -> bool:
            return any(signs.is_nonnegative(substituted(difference, constants)) for signs in all_signs)

        firsts = (
            is_nonnegative(starts[letter]) or is_nonnegative(starts[letter] + floors[letter]) for letter in Letter
        )
        return all(map(is_nonnegative, differences)) and all(firsts)

    def bounds_noise_by_G2(self, proved: Bound) -> bool:
        """A claim's G2 bounds the gradients with their noise.  So the variance is at most min(sigma2, G2)."""
        noises = {Letter.SIGMA2, Letter.G2}
        return noises <= {*self.bound.floor} and noises.isdisjoint({*proved.start, *self.bound.start})

    # --- smaller parts -----------------------------------------------------------------------------------------------

    def where(self, name: str, value: sp.Expr, new: Parameter | None = None, label: str = "") -> Part:
        """The part in which a parameter has this value.  It may be a function of a new one, which takes its place."""
        kept = (new if one.name == name else one for one in self.parameters)
        parameters = tuple(one for one in kept if one)
        if len({one.name for one in parameters}) < len(parameters):
            raise NoProof("a parameter of the method has a name that the proof needs")
        signs = Signs(parameters)

        def written(expression: sp.Expr) -> sp.Expr:
            if isinstance(expression, tuple):
                return tuple(map(written, expression))
            return signs.resolved(substituted(expression, {name: value}))

        return replace(
            self,
            name=self.name + label,
            parameters=parameters,
            values={field: written(own) for field, own in self.values.items()},
            conditions=tuple(one._replace(value=written(one.value)) for one in self.conditions),
            bound=self.bound.written(written),
        )

    def in_roots(self, names: Collection[str]) -> Part:
        """These parameters give way to the roots of their shares, as they do in a certificate."""
        part = self
        for one in (one for one in self.parameters if one.name in names):
            part = part.where(one.name, *_by_root(one))
        return part

    def scale_of(self, parameter: Parameter) -> sp.Expr:
        """Where an unbounded parameter begins to matter: two limits cross there, or two terms of a maximum or a sum.

        Or else the roots in a term of a condition are 1 there.
        """
        p = parameter.symbol
        texts = sp.Tuple(*self.bound.start.values(), *self.bound.floor.values())
        rivals = [*(pick.args for pick in sorted(texts.atoms(*PICKS), key=str)), self.limits]
        differences = [a - b for own in rivals for a, b in itertools.combinations(own, 2)]
        differences += [sp.denom(limit).xreplace({p: -p}) for limit in self.limits]
        for term in sorted(sp.Tuple(*(one.value for one in self.conditions)).atoms(sp.Mul), key=str):
            differences.append(sp.Mul(*filter(is_root, term.args)) ** 2 - 1)
        others = Signs([one for one in self.parameters if one != parameter])
        for top in (sp.numer(sp.cancel(difference)) for difference in differences if is_rational(difference)):
            slope = top.diff(p)
            if slope != 0 and not slope.has(p) and not top.has(GAMMA):
                crossing = sp.factor(-top.xreplace({p: 0}) / slope)
                if others.is_positive(crossing):
                    return crossing
        return sp.S.One

    def around_scale(self, parameter: Parameter) -> list[Part]:
        """For a parameter that may be any positive number, the parts below and above its scale."""
        scale = self.scale_of(parameter)
        name = parameter.name if scale == 1 else f"{parameter.name}_scaled"
        sides = ((Parameter(name), "-low"), (Parameter(name, Range.RECIPROCAL), "-high"))
        return [self.where(parameter.name, scale * new.symbol, new, label) for new, label in sides]

    def halves(self, depth: int) -> Iterator[Part]:
        """Two parts that cover this one; none if it has no parameter to cut."""
        cut = [one for one in self.parameters if one.name not in NEVER_HALVED]
        for old in cut[depth % len(cut) :][:1] if cut else ():
            new = Parameter(old.name.removesuffix("_part") + "_part")
            yield self.where(old.name, old.value(new.symbol * HALF), new, "-0")
            yield self.where(old.name, old.value((1 + new.symbol) * HALF), new, "-1")
