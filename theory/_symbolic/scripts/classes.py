"""What the prover of rates needs of a class of functions.  All of it is read from the class's own inequalities.

A class is given by inequalities between two points x_i and x_j, with their gradients g and values f.  For smooth convex
functions, that is

    f_j - f_i + <g_j, x_i - x_j> + |g_i - g_j|^2/(2 L) <= 0.

A ``Relation`` holds the coefficients of one: here ``sign = tangent = 1`` and ``excesses = 1/(2 L)``.  A *term* is one
function of the problem, with its class and its constants.

``terms_of`` widens each class to one that a rate can use.  ``relations_of`` gets the coefficients, by running the
class's rule on formal vectors (``_read``).  Adding the inequalities of (i, j) and (j, i) removes the values
(``_on_differences``), and shows whether gradients and proximal points are unique.  ``why_not_covered`` names what a
problem lacks for a proof in fractions.
"""

from collections.abc import Iterator
from fractions import Fraction
from functools import cache
from typing import NamedTuple, cast

from verify_rates._support.lazy_imports import later
from verify_rates.solvers.words import of_each_worker
from verify_rates.theory._symbolic.assumptions.classes import Linear, get_class
from verify_rates.theory._symbolic.assumptions.interpolation import Rule
from verify_rates.theory._symbolic.assumptions.setting import Setting, Term
from verify_rates.theory._symbolic.vectors.algebra import ONE, ZERO, Vec

with later():
    from verify_rates.theory._symbolic.assumptions.interpolation import Rows

SMOOTH_CLASSES = ("smooth_strongly_convex", "smooth")
NARROWEST = Fraction(1, 10**6)  # 1 - mu/L of the class that stands for mu = L
GRADIENT, MOVE, EXCESS = range(3)  # the formal vectors on which a rule runs
SYMMETRIES = {Linear.SYMMETRIC: 1, Linear.SKEW: -1, Linear.ANY: 0}


class Relation(NamedTuple):
    """``sign (f_j - f_i) + tangent <g_j, dx> + moves |dx|^2 + mixed <e, dx> + excesses |e|^2 <= 0``.

    Here ``dx = x_i - x_j``, and e is the excess ``g_i - g_j - shift dx``.  With ``at_minimiser``, point i must be x*.
    """

    sign: int
    tangent: Fraction
    moves: Fraction
    mixed: Fraction
    excesses: Fraction
    at_minimiser: bool

    @property
    def is_symmetric(self) -> bool:
        """Whether the inequality of j and i is that of i and j."""
        return not (self.sign or self.tangent or self.at_minimiser)


class LinearMap(NamedTuple):
    """The gradients are ``g* + M (x - x*)``.  ``M' = symmetry M`` unless that is 0; the ends bound M as a spectrum."""

    low: Fraction
    high: Fraction
    symmetry: int


class _AtTwoPoints(Vec):
    """What a rule takes for all rows: the vector at point j, whose item is that at point i."""

    __slots__ = ("at_first",)

    def __init__(self, at_first: Vec, at_second: Vec) -> None:
        super().__init__(at_second.mean)
        self.at_first = at_first

    def __getitem__(self, _: int) -> Vec:
        return self.at_first


def _read(rule: Rule, kappa: Fraction, shift: Fraction, unit: Fraction, at_minimiser: bool) -> Iterator[Relation]:
    """Run a rule on formal vectors.  It has gradients in the given unit."""
    gradient, move, excess = (Vec({k: ONE}) for k in (GRADIENT, MOVE, EXCESS))
    change = excess + shift / unit * move
    x = _AtTwoPoints(move, Vec())
    g = _AtTwoPoints(Vec(), -change) if at_minimiser else _AtTwoPoints(gradient + change, gradient)
    for sign, products in rule(cast("Rows", x), cast("Rows", g), 0, kappa):
        factors = dict.fromkeys([(GRADIENT, MOVE), (MOVE, MOVE), (MOVE, EXCESS), (EXCESS, EXCESS)], ZERO)
        for u, v in cast("list[tuple[Vec, Vec]]", products):
            for i, a in u.mean.items():
                for j, b in v.mean.items():
                    factors[min(i, j), max(i, j)] += a * b
        tangent, moves, mixed, excesses = factors.values()
        yield Relation(sign, tangent, moves * unit, mixed, excesses / unit, at_minimiser)


def relations_of(term: Term, shift: Fraction = ZERO) -> list[Relation]:
    """The inequalities of two points of a function."""
    functions = term.functions
    unit = term.L if functions.takes_L else ONE
    relations = [*_read(functions.pairs, term.mu / unit, shift, unit, at_minimiser=False)]
    if functions.at_minimiser:
        relations += _read(functions.at_minimiser, term.mu / unit, shift, unit, at_minimiser=True)
    return relations


def linear_map_of(term: Term) -> LinearMap | None:
    """None unless the gradients are linear."""
    functions = term.functions
    if not functions.linear:
        return None
    is_convex = functions.linear is Linear.SYMMETRIC and functions.convex
    return LinearMap(term.mu if is_convex else -term.L, term.L, SYMMETRIES[functions.linear])


def _on_differences(term: Term) -> Iterator[tuple[Fraction, Fraction, Fraction]]:
    """a, b and c with ``a |dx|^2 + b <dg, dx> + c |dg|^2 <= 0`` at any two points."""
    for one in relations_of(term):
        if not one.at_minimiser:  # the sum of both directions has no values
            yield one.moves, one.mixed - one.tangent / 2, one.excesses
    if linear := linear_map_of(term):
        yield linear.low * linear.high, -linear.low - linear.high, ONE
        if linear.symmetry < 0:
            yield ZERO, -ONE, ZERO


@cache
def has_corners(class_name: str) -> bool:
    """Whether a point may have several gradients."""
    return not any(c > 0 for *_, c in _on_differences(Term("", get_class(class_name), ONE, ONE / 2)))


def is_cocoercive(term: Term) -> bool:
    """Whether two gradients are equal if their difference is orthogonal to that of their points."""
    return any(c > 0 and a >= 0 for a, _, c in _on_differences(term))


def has_one_proximal_point(term: Term, step_size: Fraction) -> bool:
    """Whether ``dx = -step_size dg`` leaves only ``dg = 0``."""
    return any(a * step_size * step_size - b * step_size + c > 0 for a, b, c in _on_differences(term))


def _widened(term: Term) -> Term:
    """A rate holds at every scale, so it has no use for a bound on gradients or on a set.

    It uses inequalities of two points alone.  A class with ``mu = L`` has no interior, which a search needs.
    """
    functions = get_class(term.functions.inside or term.functions.name)
    term = term._replace(functions=functions)
    if functions.indicator or functions.lipschitz:
        return term._replace(functions=get_class("convex"))
    return term._replace(mu=term.L * (1 - NARROWEST)) if functions.takes_L and term.mu == term.L else term


def terms_of(setting: Setting) -> list[Term]:
    """All functions by their numbers, each with the class for which its rate is proved."""
    own, *others = setting.terms
    return list(map(_widened, [own._replace(L=sum(setting.block_L) or own.L), *others]))


def objective_of(setting: Setting) -> list[int]:
    """The numbers of the functions whose sum x* minimises.  Without an objective, a gap is that of the first."""
    return [k for k, term in enumerate(setting.terms) if term.name in setting.objective] or [0]


def has_outside_functions(setting: Setting) -> bool:
    """Whether a function is no part of the objective, as a mirror map."""
    return len(objective_of(setting)) < len(setting.terms)


def is_smooth(setting: Setting) -> bool:
    """Whether the workers have smooth functions with ``mu < L``, and nothing else is known of them."""
    return setting.functions.name in SMOOTH_CLASSES and setting.mu != setting.L


def holds_quadratics(setting: Setting) -> bool:
    """Whether the workers' class has all curvatures from mu to L, and every further class its mu."""
    own = setting.functions
    if own.indicator or own.lipschitz or own.linear is Linear.SKEW or (setting.L > 1 and not own.scales):
        return False
    return not (has_outside_functions(setting) or any(term.functions.bounded for term in setting.others))


def why_not_covered(setting: Setting) -> str | None:
    """What a rate in fractions needs, and this setting lacks."""
    own, *others = terms = terms_of(setting)

    def may_be_summed(k: int) -> bool:
        is_beside = k != 0 and k not in objective_of(setting)
        return terms[k].functions.minimiser or (is_beside and terms[k].functions.name == "smooth")

    if not setting.minimiser and own.functions.name != "smooth":
        return "needs a class with minimisers, or smooth functions"
    if others and not all(map(may_be_summed, range(len(terms)))):
        return "takes a sum of convex functions or of operators"
    if setting.zeta2_sup is not None and any(of_each_worker(term.name) for term in others):
        return "takes zeta2_sup only if the first function alone differs by worker"
    return None
