"""Guess how the least floor depends on the step size and the parameters, by fitting monomials to numerical solutions.

The floor is the part of a bound that does not fall with k.  For each source of error, such as sigma2, it has

    (A (1 - 1/n) + B/n) sigma2.

A is the coefficient for very many workers, and B that for one.  Each A and B is a *part* of the bound, and so is the
coefficient of such a source in the *start*, the terms that fall with k as the initial error D does.  At some values of
the step size and the parameters, a semidefinite program gives the parts with about the least product that have a
Lyapunov proof.  Each part is then fitted by a short sum of monomials (``posynomial.py``).

For error feedback, sigma2 has ``A = gamma^2/delta`` and ``B = gamma + gamma^2/delta``.  The last term is left to A, so
the floor has ``gamma sigma2/n + gamma^2 sigma2/delta``.

A parameter enters by its normalised value u in (0, 1], such as delta or 1 - beta, and its *depth* is -log2(u).  The
*scaled* parameters are those whose exponents are fitted: all but n, and mu only if the template asks for it.  The
*limit* is the theorem's largest step size.  Nothing is proved here: the prover gets the terms with unknown constants.
"""

import enum
import itertools
import math
from collections.abc import Iterator, Sequence
from contextlib import suppress
from typing import NamedTuple

import numpy as np
import sympy as sp
from flint import fmpq

from verify_rates.theory._lyapunov.find_theorem.posynomial import fit_posynomial
from verify_rates.theory._lyapunov.find_theorem.step_limit import G2_FLOOR, LOOSE_FLOOR, LOOSE_START, StepLimit
from verify_rates.theory._lyapunov.find_theorem.template import GAMMA, HETEROGENEITY, Template
from verify_rates.theory._lyapunov.proof.rate_program import Take
from verify_rates.theory._lyapunov.prove_theorem.charts import Chart
from verify_rates.theory._lyapunov.prove_theorem.linear_forms import Role, Unknown
from verify_rates.theory._lyapunov.prove_theorem.matrices import ProofForm
from verify_rates.theory._lyapunov.prove_theorem.parametric_sdp import LOOSENESS, Centre, ParametricSDP, dyadic
from verify_rates.theory._lyapunov.prove_theorem.scalars import Exponents
from verify_rates.theory._lyapunov.prove_theorem.statement import NoProof, RateStatement, substituted, symbol
from verify_rates.theory._lyapunov.prove_theorem.system import System
from verify_rates.theory._symbolic.scripts.random_round import Letter
from verify_rates.theory._symbolic.scripts.script import Word

# The points.
DEEPEST = 9
SHALLOWER = 5  # if floating point fails at that depth
MAX_STRIDE = 2.7  # the change of a depth from one point to the next, since each solve starts from the one before
MIN_SOLVED = 0.6  # the fraction of the points that a fit needs

# The solves.
WEIGHT_OF_START = 0.3  # the exponent of a part beside D in the product that is minimised; a part of the floor has 1
MAX_REWEIGHTINGS = 4
GOOD_WEIGHTS = 4  # weights that are off by less than this factor are good enough
GROWTH_PER_STRIDE = (2.0**8, 2.0**16)  # the parts get so much room at the next point; the second if the first fails
HEADROOM_POWER = 2  # the unknown of a part is multiplied by 1/u to this power, so that one guess is loose everywhere

# The fit.
GAIN_PER_TERM = 5  # by this factor a further term must improve it
POWERS_OF_STEP = range(4)
POWERS_OF_PARAMETERS = range(-5, 4)
DEFAULT_GUESS = 4.0  # at a constant that was not fitted


class Steps(enum.Enum):
    """The step sizes at which a floor is fitted."""

    ALL = enum.auto()
    SHORT = enum.auto()  # far below the limit, so the terms may fail near it
    LONGEST = enum.auto()  # at the limit, so the terms are free of gamma


class BoundPart(NamedTuple):
    """The coefficient of one source of error in the start or in the floor.  ``over_n`` tells B from A."""

    source: Letter
    in_floor: bool
    over_n: bool = False

    @property
    def name(self) -> str:
        """The name of its unknown constant."""
        return f"{self.source} {self.in_floor} {self.over_n}"

    @property
    def unknown(self) -> Unknown:
        """That constant, as the solver knows it."""
        return Unknown(Role.CONSTANT, (self.name,))

    @property
    def headroom_power(self) -> int:
        """The power of 1/u beside its unknown.  The bound G2 on the squared gradients has none.

        Its floor must stay below G2 itself, which holds without any method.
        """
        return 0 if self.source is Letter.G2 else HEADROOM_POWER

    def is_same_apart_from_n(self, other: BoundPart) -> bool:
        """Return whether both multiply the same source of error, and both in the floor or both in the start."""
        return (self.source, self.in_floor) == (other.source, other.in_floor)


class BoundTerm(NamedTuple):
    """A monomial of a part, with the exponent of gamma first, and then those of the scaled parameters' u.

    ``guess`` is a guess at its constant.  ``guess_for_short_steps`` does not depend on how near the limit is to the
    longest step, so it can be compared between theorems.
    """

    part: BoundPart
    exponents: Exponents
    guess: float
    guess_for_short_steps: float


class _Sample(NamedTuple):
    """The least parts at one point."""

    log_point: list[float]  # log2 of gamma, and of each u
    parts: np.ndarray
    has_shortest_step: bool


def fit_terms(
    template: Template, step_limit: StepLimit, like: Sequence[BoundTerm] | None = None, steps: Steps = Steps.ALL
) -> list[BoundTerm]:
    """Return the terms of a conjectured bound.  If terms ``like`` these are given, the parts that they lack are 0."""
    for deepest in (DEEPEST, SHALLOWER):
        sdp, parts = _build_sdp(template, step_limit, like)
        if not parts:
            return []
        path = list(_path(sdp.variable_count, deepest, steps))
        samples = list(_solve_along(path, deepest, sdp, parts, template, step_limit))
        if len(samples) >= MIN_SOLVED * len(path):
            terms = _drop_dominated(_fit_samples(samples, parts, steps), template, step_limit)
            return _add_noise_of_sgd(terms, template, step_limit)
    raise NoProof("too few points of the region have a proof")


def make_statement(template: Template, limits: tuple[sp.Expr, ...], terms: Sequence[BoundTerm]) -> RateStatement:
    """Return the statement with these terms.  D gets the unknown constant C0, and the terms get C1, C2, ..."""
    guesses = {"C0": DEFAULT_GUESS}
    start = {Letter.D: symbol("C0") * template.initial_error_factor * template.start_unit}
    floor: dict[Letter, sp.Expr] = {}
    bases = [GAMMA, *(parameter.normalised for parameter in template.scaled_parameters)]
    for number, (part, exponents, guess, _) in enumerate(terms, 1):
        guesses[f"C{number}"] = guess
        term = symbol(f"C{number}") * _unit(template, part) * sp.Mul(*map(pow, bases, exponents))
        if part.over_n:
            term *= template.workers.normalised
        bound = floor if part.in_floor else start
        bound[part.source] = bound.get(part.source, 0) + term
    return template.statement(limits, start, floor, guesses)


def _unit(template: Template, part: BoundPart) -> sp.Expr:
    """Return the factor that all terms of a part have, such as 1/mu.  The fitted monomials multiply it."""
    if part.source is Letter.DELTA2 and not template.units[part.source]:  # Delta is a length, like gamma * gradient
        return template.floor_unit / GAMMA**2
    return template.floor_unit if part.in_floor else template.start_unit


# --- the program -----------------------------------------------------------------------------------------------------


def _all_parts(template: Template, step_limit: StepLimit) -> list[BoundPart]:
    """Return the parts that the bound may have.  Those that a theorem would most like to be without come first."""
    sources = template.error_sources
    if step_limit.removes_heterogeneity:
        sources = [source for source in sources if source not in HETEROGENEITY]
    n_choices = (False, True) if template.n_is_parameter else (False,)
    in_floor = [BoundPart(source, in_floor=True, over_n=over_n) for source in sources for over_n in n_choices]
    return in_floor + [BoundPart(source, in_floor=False) for source in template.initial_error_sources]


def _statement_with_unknown_parts(
    template: Template, step_limit: StepLimit, parts: Sequence[BoundPart]
) -> RateStatement:
    start = {Letter.D: LOOSE_START * template.initial_error_factor * template.start_unit}
    floor: dict[Letter, sp.Expr] = {}
    one_over_n = template.workers.normalised
    for part in parts:
        weight = sp.S.One
        if part.in_floor and template.n_is_parameter:
            weight = one_over_n if part.over_n else 1 - one_over_n
        term = symbol(part.name) * weight * _unit(template, part) / template.product_of_extras**part.headroom_power
        bound = floor if part.in_floor else start
        bound[part.source] = bound.get(part.source, 0) + term
    # The solver multiplies each guess by LOOSENESS, which the floor in G2 cannot afford.
    guesses = {part.name: float(G2_FLOOR) / LOOSENESS if part.source is Letter.G2 else LOOSE_FLOOR for part in parts}
    return template.statement((step_limit.expression(template),), start, floor, guesses)


def _build_sdp(
    template: Template, step_limit: StepLimit, like: Sequence[BoundTerm] | None
) -> tuple[ParametricSDP, list[BoundPart]]:
    """Return the program in which the parts of the bound are unknown numbers, and the parts that cannot be 0."""
    parts = _all_parts(template, step_limit)
    functions = 2 if template.take is Take.LAST else 1
    form = ProofForm(step_limit.features, functions, depends_on_n=True, scales_mu=template.scales_mu)
    system = System(Chart(_statement_with_unknown_parts(template, step_limit, parts)), form)

    if like is not None:
        # A term without 1/n is there for one worker too, so it needs B as well as A.
        needed = {part for term in like for part in (term.part, term.part._replace(over_n=True))}
        sdp = ParametricSDP(system, vanishing=[part.unknown for part in parts if part not in needed])
        return sdp, [part for part in parts if part in needed]

    # Set one part after the other to 0, and keep it so if there is still a proof.
    zeros: list[BoundPart] = []
    with_zeros = None
    for part in parts:
        with suppress(NoProof):
            with_zeros = ParametricSDP(system, vanishing=[zero.unknown for zero in (*zeros, part)])
            zeros.append(part)
    return with_zeros or ParametricSDP(system), [part for part in parts if part not in zeros]


# --- the solves ------------------------------------------------------------------------------------------------------


def _path(count: int, deepest: int, steps: Steps) -> Iterator[np.ndarray]:
    """Yield the depths of points in short strides: through all corners of a box, and then to its middle.

    The first of the ``count`` depths is that of the step size over its limit.
    """
    sides = [(1 if k == 0 else 2, deepest - 1 if k % 3 == 2 else deepest) for k in range(count)]
    halfway = deepest // 2 + 1
    middle = np.full(count, halfway)
    if steps is Steps.SHORT:
        sides[0] = halfway, deepest
    if steps is Steps.LONGEST:
        sides[0], middle[0] = (1, 1), 1

    stops = []
    for number in range(2**count):
        gray_code = number ^ (number >> 1)  # neighbours differ in one bit, so the path follows the edges
        stops.append(np.array([ends[gray_code >> k & 1] for k, ends in enumerate(sides)]))
    if count > 1:
        stops.append(middle)
    yield stops[0]
    for first, last in itertools.pairwise(stops):
        strides = math.ceil(np.abs(last - first).max() / MAX_STRIDE)
        yield from np.linspace(first, last, 1 + strides)[1:]


def _solve_along(
    path: Sequence[np.ndarray],
    deepest: int,
    sdp: ParametricSDP,
    parts: Sequence[BoundPart],
    template: Template,
    step_limit: StepLimit,
) -> Iterator[_Sample]:
    """Yield the least parts at each point of the path where the solver succeeds."""
    roots = np.array([2 if parameter.root else 1 for parameter in template.scaled_parameters])  # u is variable^root
    limit_exponents = np.array([float(step_limit.exponents[one.name]) for one in template.scaled_parameters])
    headroom_powers = np.array([part.headroom_power for part in parts])

    centre = sdp.walk_to([1] * sdp.variable_count)
    least = np.ones(len(parts))
    with suppress(NoProof):
        least = _minimise_product(sdp, parts, [fmpq(1, 2)] * sdp.variable_count, centre, least)

    for depths in path:
        step_depth, parameter_depths = depths[0], depths[1:]
        # The program's first variable is gamma over the one monomial.  A minimum of limits lies above that.
        log_longer = ((limit_exponents - np.array(step_limit.powers(template), float)) @ parameter_depths).min()
        point = [dyadic(log) for log in (log_longer - step_depth, *(-parameter_depths / roots))]
        try:
            centre = sdp.recondition(_solve_with_room(sdp, parts, point, centre, least))
            least = _minimise_product(sdp, parts, point, centre, least)
        except NoProof:
            continue
        log_u = centre.log_point[1:] * roots
        log_gamma = math.log2(step_limit.constant) + centre.log_point[0] + limit_exponents @ log_u
        headroom = 2 ** (headroom_powers * log_u[: len(template.extra_parameters)].sum())
        yield _Sample([log_gamma, *log_u], least / headroom, has_shortest_step=bool(step_depth == deepest))


def _solve_with_room(
    sdp: ParametricSDP, parts: Sequence[BoundPart], point: Sequence[fmpq], near: Centre, previous: np.ndarray
) -> Centre:
    """Return an interior solution to start from, with the parts fixed well above the ``previous`` ones.

    From far larger ones, the solver misses the least.
    """
    for growth in GROWTH_PER_STRIDE:
        fixed = {part.unknown: growth * value for part, value in zip(parts, previous, strict=True)}
        with suppress(NoProof):
            return sdp.solve_at(point, near, fixed=fixed)
    return sdp.solve_at(point, near)


def _minimise_product(
    sdp: ParametricSDP, parts: Sequence[BoundPart], point: Sequence[fmpq], near: Centre, guess: np.ndarray
) -> np.ndarray:
    """Return the parts with about the least product, by minimising ``sum part/guess`` with ever better guesses."""
    for _ in range(MAX_REWEIGHTINGS):
        costs = {
            part.unknown: (1 if part.in_floor else WEIGHT_OF_START) / value
            for part, value in zip(parts, guess, strict=True)
        }
        near = sdp.solve_at(point, near, costs=costs)
        values = np.array([sdp.value(part.unknown, near) for part in parts])
        changes, guess = values / guess, values
        if changes.max() < GOOD_WEIGHTS * changes.min():
            break
    return guess


# --- the terms -------------------------------------------------------------------------------------------------------


def _fit_samples(samples: Sequence[_Sample], parts: Sequence[BoundPart], steps: Steps) -> list[BoundTerm]:
    log_points = np.array([sample.log_point for sample in samples])
    has_shortest_step = [sample.has_shortest_step for sample in samples]
    ranges = [range(1) if steps is Steps.LONGEST else POWERS_OF_STEP]
    ranges += [POWERS_OF_PARAMETERS] * (log_points.shape[1] - 1)
    terms = []
    for part, values in zip(parts, np.transpose([sample.parts for sample in samples]), strict=True):
        fit = fit_posynomial(log_points, values, ranges, GAIN_PER_TERM)
        fitted_values = 2.0 ** (log_points @ np.transpose(list(fit))) @ list(fit.values())
        needed_for_short_steps = float((values / fitted_values)[has_shortest_step].max(initial=0.0)) or 1.0
        terms += [BoundTerm(part, exponents, guess, needed_for_short_steps * guess) for exponents, guess in fit.items()]
    return terms


def _exponents_on_box(term: BoundTerm, template: Template, step_limit: StepLimit) -> np.ndarray:
    """Return a row for each limit, with the term's powers of 1/n, of ``t = gamma/limit``, and of each u.

    All these variables are at most 1, so larger powers make a smaller term.
    """
    of_gamma, *of_parameters = term.exponents
    limits = np.array(step_limit.powers(template), float)
    return np.array([[term.part.over_n, of_gamma, *(of_parameters + of_gamma * limit)] for limit in limits])


def is_dominated(term: BoundTerm, other: BoundTerm, template: Template, step_limit: StepLimit) -> bool:
    """Return whether a multiple of the other term bounds this one, for all parameters and all allowed steps."""
    if not term.part.is_same_apart_from_n(other.part):
        return False
    is_smaller = _exponents_on_box(term, template, step_limit) >= _exponents_on_box(other, template, step_limit)
    return bool(is_smaller.all(axis=1).any())  # one of the limits is enough to show it


def _drop_dominated(terms: list[BoundTerm], template: Template, step_limit: StepLimit) -> list[BoundTerm]:
    """Return the terms that no other one bounds.  Their guesses grow to cover those that are dropped."""
    kept: list[BoundTerm] = []
    for term in sorted(terms, key=lambda term: _exponents_on_box(term, template, step_limit).sum()):  # large ones first
        larger = next((k for k, other in enumerate(kept) if is_dominated(term, other, template, step_limit)), None)
        if larger is None:
            kept.append(term)
            continue
        guess_at_limit = term.guess * float(step_limit.constant) ** (term.exponents[0] - kept[larger].exponents[0])
        kept[larger] = kept[larger]._replace(guess=max(guess_at_limit, kept[larger].guess))
    return kept


def _add_noise_of_sgd(terms: list[BoundTerm], template: Template, step_limit: StepLimit) -> list[BoundTerm]:
    """Return the terms with ``effective step * sigma2/n``, such as gamma sigma2/(n (1 - beta)), unless one bounds that.

    For short steps every method has this term, unless it takes two gradients of one sample, or applies an operator such
    as clipping.  The fit may miss it, since two memories, as in EF21 with momentum, have terms that hide it.
    """
    noise = BoundPart(Letter.SIGMA2, in_floor=True, over_n=template.n_is_parameter)
    noise_terms = [term for term in terms if term.part.is_same_apart_from_n(noise)]
    if not noise_terms or not template.round.words.isdisjoint((Word.SAME_GRAD, Word.OPERATE)):
        return terms

    # In this expression, the symbol of each parameter stands for its u.
    in_u = substituted(template.effective_step, {one.name: one.value(one.symbol) for one in template.extra_parameters})
    coefficient, powers = in_u.as_coeff_Mul()[0], in_u.as_powers_dict()
    exponents = [1, *(int(powers.get(parameter.symbol, 0)) for parameter in template.extra_parameters)]
    if template.scales_mu:
        exponents.append(0)
    guess = DEFAULT_GUESS * float(coefficient)
    of_sgd = BoundTerm(noise, tuple(exponents), guess, guess)

    if any(is_dominated(of_sgd, term, template, step_limit) for term in noise_terms):
        return terms
    return [*(term for term in terms if not is_dominated(term, of_sgd, template, step_limit)), of_sgd]
