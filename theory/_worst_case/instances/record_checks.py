"""Check that a record is an instance: its functions, minimiser, messages and draws meet the stated assumptions.

A *record* holds the points, gradients, values and messages of a worst case, in arrays.  Before a replay,
``CheckedRecord.verify`` checks, up to rounding:

    functions   the interpolation inequalities of the class between all pairs of points
    minimiser   the workers' gradients at x* have the mean 0, and a mean square of at most zeta2_star
    messages    ||C(v) - v||^2 is at most (1 - delta) ||v||^2, Delta2 or omega ||v||^2, as stated
    draws       noise lies in coordinates of its own, keeps its variance bound, and is uncorrelated over the workers

After the replay, ``check_initial`` checks the start, and ``check_maps`` the linear maps.  Workers of one *kind* belong
to one group, and differ only by a symmetry.
"""

from collections.abc import Sequence
from dataclasses import replace
from typing import NamedTuple

import numpy as np

from verify_rates.errors import UsageError
from verify_rates.theory._symbolic.assumptions.classes import FunctionClass, Linear, get_class
from verify_rates.theory._symbolic.interpreters.initial_conditions import Initial, initial_equalities, initial_values
from verify_rates.theory._symbolic.vectors.records import Hyper, State
from verify_rates.theory._worst_case.instances.recording import Recording
from verify_rates.theory._worst_case.instances.unpacking import (
    REPLAY_RTOL,
    RecordedMessage,
    StatedFunction,
    Unpacked,
    largest_entry,
)

# Of a kind.  A regular simplex treats all workers alike, so more would repeat the same inequalities.
CHECKED_WORKERS = 3
NOT_LINEAR = "the recorded instance is not a linear map of its class."
NOT_THE_QUADRATIC = "the recorded instance is not the one quadratic that mu = L leaves."

Pair = tuple[np.ndarray, np.ndarray]  # a vector and its image


def violation(condition: str) -> UsageError:
    """The error for a record that is no instance."""
    return UsageError(f"the recorded instance violates {condition}.")


class _Samples(NamedTuple):
    """The points of a function less the first one, with gradients and values in units in which L is 1."""

    x: np.ndarray
    g: np.ndarray
    f: np.ndarray

    @property
    def rounding(self) -> float:
        """Of a value, or of a product of two vectors."""
        squares = np.sum(self.x**2, axis=1).max(), np.sum(self.g**2, axis=1).max()
        return REPLAY_RTOL * max(np.abs(self.f).max(), *squares, 1e-300)


def _is_linear(functions: FunctionClass, samples: _Samples, kappa: float, tolerance: float) -> bool:
    """Whether one linear map of the class explains the gradients and the values."""
    x, g, f = samples
    X = x - x[0]
    Y = g - g[0]
    cross = X @ Y.T
    if functions.linear is Linear.SYMMETRIC:
        least = kappa if functions.convex else -1.0
        semidefinite = (Y - least * X) @ (X - Y).T
        vanishing = [cross - cross.T]
    else:
        semidefinite = X @ X.T - Y @ Y.T
        vanishing = [cross + cross.T] if functions.linear is Linear.SKEW else []
    if functions.values:
        vanishing.append(f - f[0] - (X @ g[0] + np.sum(X * Y, axis=1) / 2))
    least_eigenvalue = np.linalg.eigvalsh((semidefinite + semidefinite.T) / 2)[0]
    return bool(least_eigenvalue >= -tolerance) and all(largest_entry(rest) <= tolerance for rest in vanishing)


def _interpolates(functions: FunctionClass, samples: _Samples, kappa: float, slack: Sequence[float]) -> bool:
    """Whether the inequalities of all pairs hold.  The first points are minorants, which have some slack."""
    x, g, f = samples
    tolerance = samples.rounding / (1 - kappa or 1.0)
    for i in range(len(f)):
        inequalities = functions.pairs(x, g, i, kappa)
        if i == 0 and functions.at_minimiser:
            inequalities += functions.at_minimiser(x, g, i, kappa)
        rise = f - f[i] - (slack[i] if i < len(slack) else 0.0)
        for sign, products in inequalities:
            excess = sign * rise + sum(np.sum(u * v, axis=1) for u, v in products)
            if excess.max() > tolerance:
                return False
    return True


class CheckedRecord(Unpacked):
    """Adds the checks of a record.  Each raises UsageError on a violation."""

    def __init__(self, instance: Recording, shown: Sequence[int]) -> None:
        super().__init__(instance, shown)
        self.images: dict[str, list[Pair]] = {}  # what a run has mapped by every linear map
        self.adjoints: dict[str, list[Pair]] = {}  # and by its adjoint

    def verify(self) -> None:
        """Check every function, the minimiser, the messages and the draws."""
        kinds = range(len(self.shares))
        checked = [i for kind in kinds for i in np.flatnonzero(self.kind == kind)[:CHECKED_WORKERS]]
        for name, points in self.parts.items():
            if len(points) > 1 or name in self.minorants:
                owners = [[worker] for worker in checked] if self.of_each(name) else [checked]
                for workers in owners:
                    self._verify_function(name, workers)
        if self.instance.optimum is not None and self.objective:
            self._verify_minimiser()
        G2 = self.statement.get("G2", np.inf)
        if any(self.sqnorm(point.g) > G2 * (1 + REPLAY_RTOL) for point in self.points):
            raise violation("the bound G2 on its gradients")
        for message in self.answers:
            self._verify_message(message)
        for z in self.draws:
            self._verify_draw(z, self.statement["sigma2"], shared=False)

    def _verify_function(self, name: str, workers: Sequence[int]) -> None:
        stated = self.constants(name, workers[0])
        functions = stated.functions
        x, g, f = self.met(name, workers)
        x = x - x[0]
        if functions.further and len(x) > functions.exact_points:
            raise UsageError(
                f"points alone do not show that a function of the class {functions.name!r} exists, "
                "so this is no instance."
            )
        unit = self._unit(stated, x, g)
        kappa = stated.mu / unit
        samples = _Samples(x, g / unit, f / unit)
        if functions.shifts and kappa == 1:
            if not _is_linear(get_class("quadratic"), samples, kappa, samples.rounding * len(x)):
                raise UsageError(NOT_THE_QUADRATIC)
            return
        if functions.linear and not _is_linear(functions, samples, kappa, samples.rounding * len(x)):
            raise UsageError(NOT_LINEAR)
        slack = [minorant.eps / unit for minorant in self.minorants.get(name, ())]
        if not _interpolates(functions, samples, kappa, slack):
            raise violation("an interpolation inequality of its class")
        if functions.lipschitz and np.sum(g**2, axis=1).max() > stated.L**2 * (1 + REPLAY_RTOL):
            raise violation("the bound on the gradients of its class")
        if functions.bounded and max(np.linalg.norm(x - y, axis=1).max() for y in x) > stated.L * (1 + REPLAY_RTOL):
            raise violation("the diameter of its set")
        if functions.indicator and largest_entry(samples.f) > samples.rounding:
            raise UsageError("the recorded instance has an indicator function that is not zero on its set.")

    def _unit(self, stated: StatedFunction, x: np.ndarray, g: np.ndarray) -> float:
        """Of the gradients, where positions have size 1.  Without a curvature L, the data say it."""
        functions = stated.functions
        if not functions.scales:
            return 1.0
        if functions.takes_L and not (functions.bounded or functions.lipschitz):
            return stated.L
        seen = largest_entry(g) / self.scale if x.any() else 0.0
        return max(seen, 2 * stated.mu) or 1.0

    def _verify_minimiser(self) -> None:
        g = np.sum([self._find(self.optimum(), name).g for name in self.objective], axis=0)
        size = max(self.sqnorm(point.g) for point in self.all_points)
        zeta2 = self.statement["zeta2_star"]
        not_stationary = self.sqnorm(self.weights @ g) > REPLAY_RTOL**2 * size
        too_different = zeta2 is not None and self.sqnorm(g) > zeta2 + REPLAY_RTOL * size
        if not_stationary or too_different:
            raise violation("the conditions on the gradients at its minimiser")

    def _verify_draw(self, z: np.ndarray, limit: float, shared: bool) -> None:
        """A draw lies in the random coordinates, has the stated variance, and is independent over the workers."""
        variance = self.sqnorm(z)
        drawers = 1 if shared else self.statement["n"]
        settled_part = largest_entry(z[:, ~self.random]) ** 2
        correlation = abs(self.sqnorm(z.mean(axis=0)) - variance / drawers)
        if max(settled_part, variance - limit, correlation) > REPLAY_RTOL * max(variance, limit):
            raise violation("the variance or the independence of what is random")

    def class_of_compressor(self, shared: bool) -> dict[str, float]:
        """The constants of the compressor of such a vector."""
        return (shared and self.statement.get("downlink")) or self.statement["compressor"] or {}

    def _verify_message(self, message: RecordedMessage) -> None:
        error = message.m - message.v
        groups = self.statement.get("groups")
        for kind in range(len(self.shares)):
            worker = np.flatnonzero(self.kind == kind)[0]  # all workers of a kind lose as much
            size = float(np.sum(message.v[worker] ** 2))
            compressor = {"delta": groups[kind]["delta"]} if groups else self.class_of_compressor(message.shared)
            limit = _error_limit(compressor, size)
            if "omega" in compressor:
                self._verify_draw(error, limit, message.shared)
            if np.sum(error[worker] ** 2) > limit + REPLAY_RTOL * max(size, limit):
                raise violation("the compressor's inequality")

    # --- after a run -------------------------------------------------------------------------------------------------

    def check_initial(self, initial: Initial, states: list[State], hyper: Hyper) -> None:
        """Check the initial conditions."""
        initial_value = self.statement["initial_value"]
        for value, limit in initial_values(initial, initial_value, states, self, hyper):
            if value > limit * (1 + REPLAY_RTOL):
                raise violation("its initial condition")
        size = max((self.sqnorm(v) for point in self.points for v in (point.x, point.g)), default=initial_value)
        for difference in initial_equalities(initial, states, self, hyper):
            if abs(difference) > REPLAY_RTOL * size:
                raise violation("an initial equality")

    def check_maps(self) -> None:
        """Check that one linear map explains all results of ``grad``, ``apply`` and ``adjoint``."""
        for name in {*self.images, *self.adjoints}:
            stated = self.told[name]
            points = self.parts[name]
            images = self.images.get(name, [])
            adjoints = self.adjoints.get(name, [])
            some_vector, _ = (images + adjoints)[0]
            origin = (0 * some_vector, 0 * some_vector)
            of_gradients = [(point.x[0] - points[0].x[0], point.g[0] - points[0].g[0]) for point in points]
            x, y = np.array([origin, *images, *of_gradients]).swapaxes(0, 1)
            u, v = np.array([origin, *adjoints]).swapaxes(0, 1)
            functions = replace(stated.functions, values=False)
            tolerance = REPLAY_RTOL * (np.sum(x**2) + np.sum(u**2))
            for before, after in ((x, y), (u, v)):
                samples = _Samples(before, after / stated.L, np.zeros(len(before)))
                if not _is_linear(functions, samples, stated.mu / stated.L, tolerance):
                    raise UsageError(NOT_LINEAR)
            if largest_entry(y @ u.T - x @ v.T) > stated.L * tolerance:
                raise UsageError(NOT_LINEAR)


def _error_limit(compressor: dict[str, float], size: float) -> float:
    """Of the squared error on a vector of this squared size."""
    limits = []
    if "delta" in compressor:
        limits.append((1 - compressor["delta"]) * size)
    if "Delta2" in compressor:
        limits.append(compressor["Delta2"])
    if "omega" in compressor:
        limits.append(compressor["omega"] * size)
    return min(limits)
