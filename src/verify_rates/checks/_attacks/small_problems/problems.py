"""How the numbers that the search moves become a small problem with two kinds of workers.

The search runs a method on these problems to find one that beats a claimed bound.  The names of the numbers have a
space, so that no symbol of a claim can take one.  In each coordinate a function is piecewise quadratic, with four knots
at which its curvature changes:

    the knee      where its central parabola ends; the left knee is a multiple of it
    the dip       how far its gradient falls after that, which makes a plateau or a second valley
    the outside   its curvature beyond, over that of the centre
    flatter       the second kind of workers has the curvature of the first over 1 + flatter
    apart         the size of the difference between the two kinds' gradients at x*

``problem_parameters`` lists the parameters that the claim's assumptions (its premises) leave free.  ``build_problems``
builds the problems of many candidates at once, with their start, noise, compressor, graph, weights and ages
(how old the stale values are that a worker reads).

The objective may be a sum such as f + g.  ``premises.first`` is the term f, which gets the functions above.  Each of
``premises.others`` is a regulariser, curvature*x^2/2 + corner*|x|, or the indicator of a box.
"""

import enum
import math
from collections.abc import Mapping
from dataclasses import replace

import numpy as np
from numpy import ndarray

from verify_rates.checks._attacks.faces.axes import Axis
from verify_rates.checks._attacks.small_problems.parameters import Candidates, Parameter, round_to_digits
from verify_rates.checks._base.pieces.kinds import speaks_of_hessians
from verify_rates.checks._base.pieces.problem import AGES_IN_WORDS, USUAL, Form, Simple, Small
from verify_rates.checks._by_runs.small.premises import SPREADS, Limits, Premises
from verify_rates.solvers._sums import Written
from verify_rates.theory._symbolic.assumptions.classes import get_class


class Shape(enum.IntEnum):
    QUADRATIC = 0
    HUBER = 1
    VALLEYS = 2
    PLATEAU = 3


SHAPES = ("quadratics", "functions like Huber's", "functions with two valleys", "functions with a plateau")
FAR, AT_REST, ON_THE_RIDGE = range(3)  # the starts: anywhere, next to x*, and between two valleys
RESTING = 1e-6  # the distance of a start next to x*.  At x* itself, rounding would decide some runs.
SHAPE, START, NOISY, WEIGHT = "the shape", "the start", "is noisy", "the weight"
GROWTH = "the growth"  # of the noise; if the claim has noise_growth, a fraction of that
SHARED = (START, NOISY, "the split", "the form")  # the problems of one run agree in these
# An Axis is a logarithmic range: (lowest, simplest, highest).  A parameter that ``vanishes`` may also be 0.
FRACTION = Parameter(Axis(1e-4, 1, 1), is_limited=True)
SIGN = Parameter(options=(1, -1))
# A contractive compressor sends with the probability delta, scales down, scales up, scales only negative entries down,
# or keeps the largest entries.
COIN, SHRINKS, OVERSHOOTS, ONE_SIDED, TOP = range(5)


def problem_parameters(premises: Premises, may_differ: bool) -> dict[str, Parameter]:
    """Return the range of each number of a problem.

    Lengths are relative to the size, and gradients to the size times the largest curvature.
    """
    setting = premises.claim.setting
    functions = get_class(premises.first.kind)
    may_be_nonconvex = not functions.convex or premises.first.kind == "weakly_convex"
    shapes = list(Shape) if may_be_nonconvex else [Shape.QUADRATIC, Shape.HUBER]
    # G2 and M are bounds on the gradients.
    if (premises.assumed & {"G2", "M"} and "mu" not in premises.used) or functions.lipschitz:
        shapes.remove(Shape.QUADRATIC)  # its gradients are unbounded
    is_quadratic = functions.linear or speaks_of_hessians(premises.claim)
    has_ridge = may_be_nonconvex and not is_quadratic and setting.n != 1
    parameters = {
        SHAPE: Parameter(options=[Shape.QUADRATIC] if is_quadratic else shapes),
        "the size": Parameter(Axis(1e-3, 1, 1e3)),
        "the steepness": Parameter(Axis(1e-2, 1, 1e4)),  # of a class without a largest curvature
        "the knee": Parameter(Axis(1e-4, 1, 1e2)),
        "the left knee": Parameter(Axis(1e-3, 1, 1e3)),
        "the outside": Parameter(Axis(1e-3, 1, 1), vanishes=True, is_limited=True),
        "the dip": Parameter(Axis(1e-3, 0.5, 0.9), is_limited=True),
        START: Parameter(options=(FAR, AT_REST, ON_THE_RIDGE) if has_ridge else (FAR, AT_REST)),
        "the radius": Parameter(Axis(1, 2, 100), is_limited=True),
        "the split": Parameter(options=(0, 1, 2)),
    }
    for j in (1, 2):  # the coordinates
        parameters |= {f"start {j}": Parameter(Axis(1e-4, 1, 1e2)), f"side {j}": SIGN, f"curvature {j}": FRACTION}
        if may_differ:
            parameters[f"flatter {j}"] = Parameter(Axis(1e-2, 1, 1e3), vanishes=True)
        if may_differ and not premises.shares_minimiser:
            parameters |= {f"apart {j}": Parameter(Axis(1e-3, 1, 1e2), vanishes=True), f"sign of apart {j}": SIGN}
    if setting.noise:
        parameters |= {NOISY: Parameter(options=(0, 1)), "the noise": Parameter(Axis(1e-3, 1, 1e3))}
        # The noise has two values, and the skew is the probability of the positive one.
        parameters["the skew"] = Parameter(options=(0.5, 0.5, 0.25, 0.75, 0.1, 0.9))
    if premises.noise_may_grow:
        # Under the strong growth condition, the noise vanishes at x*.
        parameters["the noise"] = replace(parameters["the noise"], vanishes=True)
        parameters[GROWTH] = FRACTION if setting.noise_growth else Parameter(Axis(1e-1, 4, 1e3), vanishes=True)
    if premises.has_weights:
        parameters[WEIGHT] = Parameter(Axis(1e-3, 1, 1e3))
    if premises.has_graphs:
        parameters["the sign of mixing"] = SIGN
    if "stale" in premises.words:
        parameters["the ages"] = Parameter(options=list(AGES_IN_WORDS))
    if setting.compressor == "contractive":
        parameters["the form"] = Parameter(options=(SHRINKS, COIN, OVERSHOOTS, ONE_SIDED, TOP))
    for term in premises.others:  # the further terms of a sum
        parameters |= {
            f"{part} {term.name}": Parameter(Axis(1e-3, 1, 1e2), vanishes=True) for part in ("curvature of", "corner")
        }
        parameters |= {
            f"width {term.name}": Parameter(Axis(1, 2, 1e2), is_limited=True),
            f"is nonnegative {term.name}": Parameter(options=(0, 1)),
        }
        parameters["the tilt"] = Parameter(Axis(1e-2, 1, 1), vanishes=True, is_limited=True)
    return parameters


def shapes_of(parameters: Mapping[str, ndarray | float]) -> ndarray:
    """Return the shape of each candidate.  A start on the ridge needs two valleys."""
    return np.where(parameters[START] == ON_THE_RIDGE, Shape.VALLEYS, parameters[SHAPE])


class _Builder:
    """Builds the parts of many problems at once.  The last axis of every array runs over the candidates."""

    def __init__(self, premises: Premises, parameters: Candidates, values: Mapping[str, ndarray]) -> None:
        self.premises, self.parameters, self.values = premises, parameters, values
        self.n, self.d = int(values["n"][0]), int(values["d"][0])
        self.zeros = np.zeros(len(values["n"]))
        # The class of f allows curvatures from ``low`` to ``high`` (mu and L), and gradients up to ``slope``.
        self.limits = Limits(*(self.zeros + limit for limit in premises.limits(premises.first, values)))
        self.size = parameters["the size"]
        steep = np.maximum(self.limits.low, 0.0) + parameters["the steepness"]
        self.max_curvature = np.where(np.isinf(self.limits.high), steep, self.limits.high)

    def parameter(self, name: str) -> ndarray:
        return self.parameters.get(name, self.zeros)

    def by_coordinate(self, name: str) -> ndarray:
        """Return a parameter with a row for each coordinate.  Further coordinates repeat the first two."""
        return np.array([self.parameter(f"{name} {j % 2 + 1}") for j in range(self.d)])

    def kinds(self) -> tuple[int, ...]:
        """Split the workers in two kinds: half against half, every other worker, or one against the rest."""
        split = self.parameters["the split"][0]
        if split == 1:
            return tuple(i % 2 for i in range(self.n))
        first_of_second_kind = 1 if split == 2 else self.n / 2
        return tuple(int(i >= first_of_second_kind) for i in range(self.n))

    def _shrink_to_limit(self, numbers: ndarray, symbol: str, square: ndarray) -> ndarray:
        """Scale the numbers down where their ``square`` exceeds the value that the claim has fixed for this symbol."""
        limit = self.values.get(symbol, math.inf)
        return np.where(square > limit, numbers * np.sqrt(limit / square), numbers)

    def knots_and_curvatures(self) -> tuple[ndarray, ndarray]:
        """Return the four knots, and the five curvatures around them for each kind of worker."""
        parameters, shape, floor = self.parameters, shapes_of(self.parameters), np.maximum(self.limits.low, 0.0)
        first = self.max_curvature * self.by_coordinate("curvature")
        second = first / (1 + self.by_coordinate("flatter")) if self.n > 1 else first
        middle = np.clip(round_to_digits(np.array([first, second])), floor, self.max_curvature)
        outside = np.clip(round_to_digits(middle.min(axis=0) * parameters["the outside"]), floor, self.max_curvature)
        if self.premises.assumed & {"G2", "M"} or get_class(self.premises.first.kind).lipschitz:
            outside = floor + 0 * outside  # bounded gradients need the least curvature far out
        outside = np.where(shape == Shape.QUADRATIC, middle, outside)
        falling = np.where(shape >= Shape.VALLEYS, np.maximum(-middle, self.limits.low), outside)
        rising = np.where(shape == Shape.VALLEYS, middle, outside)

        knee = round_to_digits(self.size * parameters["the knee"])
        # The gradient falls below 0 before a second valley, and stays above 0 on a plateau.
        fall = knee * (1 + np.where(shape == Shape.VALLEYS, 1, -1) * parameters["the dip"])
        knots = np.array([-round_to_digits(knee * parameters["the left knee"]), knee, knee + fall, 2 * knee + fall])
        return knots[:, None].repeat(self.d, axis=1), np.stack([outside, middle, falling, rising, outside], axis=1)

    def start(self) -> ndarray:
        """Return x0: anywhere, next to x*, or at twice the knee, where the gradient between two valleys is 0."""
        x0 = round_to_digits(self.size * self.by_coordinate("start")) * self.by_coordinate("side")
        x0 = np.where(self.parameters[START] == AT_REST, round_to_digits(RESTING * x0), x0)
        x0 = np.where(
            self.parameters[START] == ON_THE_RIDGE, 2 * round_to_digits(self.size * self.parameters["the knee"]), x0
        )
        return self._shrink_to_limit(x0, "R2", (x0**2).sum(axis=0))

    def _reach(self, x0: ndarray) -> ndarray:
        """Return about how far from x* a run gets.  From next to x*, the size of the problem stands for that."""
        return np.where(self.parameters[START] == AT_REST, self.size, abs(x0).max(axis=0))

    def apart(self) -> ndarray:
        """Return the difference between the two kinds' gradients at x*, within the claim's limits on heterogeneity."""
        apart = round_to_digits(2 * self.max_curvature * self.size * self.by_coordinate("apart")) * self.by_coordinate(
            "sign of apart"
        )
        # With two equal halves, each gradient lies apart/2 from the mean, so zeta^2 = |apart|^2/4.
        for symbol in ("zeta2_star", *SPREADS):
            apart = self._shrink_to_limit(apart, symbol, (apart**2).sum(axis=0) / 4)
        return apart * (self.n > 1)

    def further_term(self, term: Written, x0: ndarray) -> Simple:
        """Build a further term of a sum: a box, or a quadratic plus a multiple of |x|."""
        limits, far = self.premises.limits(term, self.values), self.zeros + math.inf
        if get_class(term.kind).indicator:
            high = np.minimum(self._reach(x0) * self.parameter(f"width {term.name}"), limits.diameter / 2 / self.d**0.5)
            return Simple(
                self.zeros, self.zeros, np.where(self.parameter(f"is nonnegative {term.name}"), 0.0, -high), high
            )
        curvature = np.clip(
            round_to_digits(self.max_curvature * self.parameter(f"curvature of {term.name}")),
            np.maximum(limits.low, 0),
            limits.high,
        )
        corner = round_to_digits(self.max_curvature * self.size * self.parameter(f"corner {term.name}"))
        corner = np.where(np.isinf(limits.high) & self.premises.has_corners, corner, 0.0)
        curvature = np.where(np.isfinite(limits.slope), 0.0, curvature)
        return Simple(curvature, np.minimum(corner, limits.slope / self.d**0.5), -far, far)

    def tilt(self, others: Mapping[str, Simple]) -> ndarray:
        """Return a mean gradient at x* that the other terms, by a corner or the constraint x >= 0, can balance."""
        most = sum(
            (np.where(term.low == 0, self.max_curvature * self.size, term.corner) for term in others.values()),
            self.zeros,
        )
        return np.tile(most * self.parameter("the tilt") * (not self.premises.shares_minimiser), (self.d, 1))

    def compressor(self) -> dict[str, ndarray]:
        """Build a compressor that attains the claim's constant.

        It sends each entry v with the probability ``sent``, as scale*v + bias.
        """
        kind, form = self.premises.claim.setting.compressor, self.parameter("the form")[0]
        if kind == "absolute":
            return {"bias": np.sqrt(self.values["Delta2"] / self.d)}
        if kind == "unbiased":
            return {"sent": 1 / (1 + self.values["omega"]), "scale": 1 + self.values["omega"]}
        if not kind or form == TOP:
            return {}
        delta = self.values["delta"]
        if form == COIN:
            return {"sent": delta}
        sign = 1 if form == OVERSHOOTS else -1
        return {"scale": 1 + sign * np.sqrt(1 - delta)}

    def surroundings(self, x0: ndarray) -> dict[str, ndarray]:
        """Return all but the functions and the start: noise, compressor, ages, weights and graph."""
        premises, parameters = self.premises, self.parameters
        numbers = {name: self.zeros + usual for name, usual in USUAL.items()} | self.compressor()
        numbers["ages"] = self.parameter("the ages")
        if self.parameter(NOISY)[0]:
            sigma2 = round_to_digits(self.max_curvature * self.size * parameters["the noise"], 2) ** 2
            numbers |= {
                "sigma2": np.minimum(sigma2, self.values.get("sigma2", math.inf)),
                "skew": parameters["the skew"],
            }
            unit = self.values["noise_growth"] if premises.claim.setting.noise_growth else 1.0
            numbers["growth"] = unit * self.parameter(GROWTH)
        if premises.has_weights and self.n > 1:
            numbers["heavier"] = parameters[WEIGHT]
        if premises.has_graphs and self.n > 1:
            # Gossip multiplies a worker's deviation from the mean by ``mixing``, which is plus or minus sqrt(rho).
            root = np.sqrt(self.values["rho"])
            # A negative factor must leave the diagonal of the gossip matrix nonnegative.
            numbers["mixing"] = np.where(root * (self.n - 1) <= 1, parameters["the sign of mixing"], 1) * root
        if premises.assumed & {"G2", "M"}:
            # A strongly convex function has bounded gradients only within some distance of x*.
            numbers["radius"] = np.where(self.limits.low > 0, self._reach(x0) * parameters["the radius"], math.inf)
        return numbers

    def problem(self) -> Small:
        """Put the parts together.  In a Lipschitz class, scale the function to its largest gradient."""
        x0 = self.start()
        others = {term.name: self.further_term(term, x0) for term in self.premises.others}
        for term in others.values():  # the start must lie in every box
            x0 = np.clip(np.where(term.low == 0, abs(x0), x0), term.low, term.high)
        form = {ONE_SIDED: Form.NEGATIVE, TOP: Form.TOP}.get(int(self.parameter("the form")[0]), Form.ALL)
        knots, curvatures = self.knots_and_curvatures()
        numbers = self.surroundings(x0)
        problem = Small(
            self.kinds(), knots, curvatures, self.apart(), self.tilt(others), x0, others, **numbers, form=form
        )
        if np.isinf(self.limits.slope).all():
            return problem
        factor = self.limits.slope / problem.functions.steepest()  # so that the steepest gradient is at its limit
        factor = np.where(np.isinf(self.limits.high), factor, np.minimum(factor, 1.0))
        return replace(
            problem, curvatures=factor * curvatures, apart=factor * problem.apart, tilt=factor * problem.tilt
        )


def build_problems(premises: Premises, parameters: Candidates, values: Mapping[str, ndarray]) -> Small:
    """Build problems that are likely to meet the claim at these values.  All columns have the same n and d."""
    return _Builder(premises, parameters, values).problem()
