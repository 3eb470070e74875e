"""The replay of an instance with many draws.

All its outcomes have the same inner products, so the step function runs once, on coordinates that have them.  The
replay checks that every draw is new and has the mean 0, that nothing foresees a draw or reads another worker's before
it is communicated, and that one function explains the points of all outcomes.
"""

from collections.abc import Sequence
from typing import NamedTuple, SupportsFloat

import numpy as np

from verify_rates.errors import UsageError
from verify_rates.solvers.words import Kind
from verify_rates.theory._symbolic.interpreters.draw_dependence import Draw
from verify_rates.theory._worst_case.instances.outcomes import FAIR, SETTLED, has_outcomes, pairs_of
from verify_rates.theory._worst_case.instances.record_checks import NOT_THE_QUADRATIC, violation
from verify_rates.theory._worst_case.instances.recording import Recording, StoredVector
from verify_rates.theory._worst_case.instances.replay import ReplayWorld
from verify_rates.theory._worst_case.instances.unpacking import (
    REPLAY_RTOL,
    Field,
    RecordedPoint,
    largest_entry,
    not_recorded,
)

MALFORMED = "the recorded instance does not describe its outcomes as verify-rates writes them."
UNRECORDED_DRAW = "draws what the instance did not record"


class _Layout(NamedTuple):
    """The corners of every draw, the draws, and the number of coordinates of each."""

    corners: int
    draws: list[Draw]
    sizes: list[int]

    @property
    def is_causal(self) -> bool:
        """Whether the horizons grow, no draw knows a later one, and all workers know the shared ones."""
        horizon = 0
        for number, draw in enumerate(self.draws):
            least = number if draw.shared else horizon
            if not least <= draw.horizon <= number:
                return False
            horizon = number + 1 if draw.shared else draw.horizon
        return True


def _layout(instance: Recording) -> _Layout:
    try:
        stored = instance.outcomes["draws"]
        draws = [Draw(draw["shared"], draw["horizon"]) for draw in stored]
        layout = _Layout(instance.outcomes["corners"], draws, [draw["size"] for draw in stored])
    except KeyError, TypeError:
        raise UsageError(MALFORMED) from None
    counts = (layout.corners, instance.statement["n"], *layout.sizes, *(draw.horizon for draw in draws))
    if not all(type(count) is int and count >= 0 for count in counts):
        raise UsageError(MALFORMED)
    statement = instance.statement
    all_take_part = statement.get("sampled", statement["n"]) == statement["n"]
    workers_differ = instance.modes or {"groups", "apart"} & statement.keys() or not all_take_part
    fits = layout.corners >= FAIR and sum(layout.sizes) <= min(instance.dimension)
    if workers_differ or instance.random or not fits or not layout.is_causal:
        raise UsageError(MALFORMED)
    return layout


def _dependence(how: str) -> UsageError:
    return violation(f"the independence of its draws: {how}")


class RandomReplay(ReplayWorld):
    """A :class:`ReplayWorld` whose last coordinates belong to draws.

    Attributes
    ----------
    workers : their stated number, which may exceed that of those spelled out.
    draws_made, draws_heard : the number of draws so far, and of those before the last communication.
    """

    def __init__(self, instance: Recording, shown: Sequence[int]) -> None:
        self.layout = _layout(instance)
        super().__init__(instance, shown)
        self.workers = self.statement["n"]
        self.draws_made = 0
        self.draws_heard = 0
        self.largest_entry = max([self.scale, *(largest_entry(point.g) for point in self.all_points)])

    # --- coordinates -------------------------------------------------------------------------------------------------

    def _blocks(self, vectors: Sequence[np.ndarray]) -> list[np.ndarray]:
        """(mean or deviation, vectors, columns) for each block, without the weights of the draws of workers."""
        rows = np.array([self._rows(v) for v in vectors])
        p, q = self.instance.dimension
        at_corners = rows[:, :, p:].reshape(len(rows), self.n, q, self.n - 1)
        mean, *means_of_draws = self._by_draw(rows[:, 0, :p])
        deviation, *deviations_of_draws = self._by_draw(
            np.einsum("vnqu,nu->vq", at_corners, self.views[0].corners) / self.n
        )
        unweighted = np.sqrt([self.workers, self.workers / max(self.workers - 1, 1)])[:, None, None]
        blocks = [np.array([mean, 0 * mean]), np.array([0 * deviation, deviation])]
        for draw, *sides in zip(self.layout.draws, means_of_draws, deviations_of_draws, strict=True):
            blocks.append(np.array(sides) * (1 if draw.shared else unweighted))
        return blocks

    def _by_draw(self, side: np.ndarray) -> list[np.ndarray]:
        """The settled columns, and those of every draw."""
        settled = side.shape[1] - sum(self.layout.sizes)
        return np.split(side, settled + np.cumsum([0, *self.layout.sizes[:-1]]), axis=1)

    def _rounding(self, v: np.ndarray) -> float:
        return REPLAY_RTOL * max(self.largest_entry, largest_entry(v)) * self.workers**0.5

    def _check_past(self, v: np.ndarray) -> None:
        """A vector has no part in later draws, nor in those of other workers since the last communication."""
        of_draws = self._blocks([v])[SETTLED:]
        rounding = self._rounding(v)
        if any(largest_entry(block) > rounding for block in of_draws[self.draws_made :]):
            raise _dependence("a vector foresees a later draw")
        unheard = of_draws[self.draws_heard : self.draws_made]
        if self.workers > 1 and any(largest_entry(mean - deviation) > rounding for mean, deviation in unheard):
            raise _dependence("a worker knows the draws of others before they are communicated")

    def _check_draw(self, z: np.ndarray, shared: bool) -> None:
        """A draw lies in the coordinates of the next one alone."""
        remaining = self.layout.draws[self.draws_made :]
        if not remaining or remaining[0].shared != shared:
            raise not_recorded(UNRECORDED_DRAW)
        earlier = self._blocks([z])[: SETTLED + self.draws_made]
        if any(largest_entry(block) > self._rounding(z) for block in earlier):
            raise _dependence("a draw does not have the mean 0")
        if not shared and self.workers > 1 and remaining[0].horizon > self.draws_heard:
            raise _dependence("the distribution of a draw depends on what its worker has not heard")
        self.draws_made += 1
        if shared:
            self.draws_heard = self.draws_made
        self._check_past(z)

    # --- words -------------------------------------------------------------------------------------------------------

    def state(self, parts: StoredVector, kind: Kind) -> Field:
        field = super().state(parts, kind)
        if isinstance(field, np.ndarray):  # the items of a queue have been checked
            self._check_past(field)
        return field

    def _find(self, x: np.ndarray, of: str = "") -> RecordedPoint:
        point = super()._find(x, of)
        self._check_past(point.x)
        self._check_past(point.g)
        return point

    def grad(self, x: np.ndarray) -> np.ndarray:
        g = self._find(x).g
        if not (self.drawing and self.statement.get("sigma2")):
            return g
        if self.drawn == len(self.draws):
            raise not_recorded(UNRECORDED_DRAW)
        noise = self.draws[self.drawn]
        self._check_draw(noise, shared=False)
        self.drawn += 1
        return g + noise

    def prox(self, v: np.ndarray, gamma: SupportsFloat) -> np.ndarray:
        x = super().prox(v, gamma)
        self._find(x)  # checks its past
        return x

    def compress(self, v: np.ndarray) -> np.ndarray:
        sent_before = self.sent
        message = super().compress(v)
        if self.sent > sent_before and "omega" in self.class_of_compressor(shared=v.ndim == 1):
            self._check_draw(message - v, shared=v.ndim == 1)
        self._check_past(message)
        return message

    def mean(self, v: np.ndarray) -> np.ndarray:
        self.draws_heard = self.draws_made
        return super().mean(v)

    def consensus(self, x: np.ndarray) -> np.ndarray:
        self.draws_heard = self.draws_made
        return super().consensus(x)

    def gossip(self, v: np.ndarray) -> np.ndarray:
        self.draws_heard = self.draws_made
        return super().gossip(v)

    # --- checks of the record ----------------------------------------------------------------------------------------

    def met(self, name: str, workers: Sequence[int]) -> tuple[np.ndarray, np.ndarray, np.ndarray]:
        """The points of one worker in one outcome."""
        return super().met(name, workers[:1])

    def _verify_draw(self, z: np.ndarray, limit: float, shared: bool) -> None:
        if self.sqnorm(z) > limit + REPLAY_RTOL * max(limit, self.largest_entry**2):
            raise violation("the variance of what is random")

    def verify(self) -> None:
        super().verify()
        if self.statement.get("zeta2_sup"):
            raise UsageError("points alone do not show that zeta2_sup holds everywhere, so this is no instance.")
        for name, points in self.parts.items():
            if not points:
                continue
            stated = self.told[name]
            if not has_outcomes(stated.functions):
                raise UsageError(
                    f"pairs of points do not show that a function of the class {stated.class_name!r} exists, "
                    "so this is no instance."
                )
            if stated.functions.shifts and stated.mu == stated.L:
                self._verify_quadratic(points, stated.L)
            else:
                self._verify_outcomes(name, points)

    def _verify_quadratic(self, points: list[RecordedPoint], L: float) -> None:
        """With mu = L, the gradient is ``L x`` plus one tilt at all points and in all outcomes."""
        tilts = [point.g - L * point.x for point in points]
        if not np.allclose(tilts, tilts[0], rtol=0, atol=REPLAY_RTOL * max(self.largest_entry, L * self.scale)):
            raise UsageError(NOT_THE_QUADRATIC)
        self._check_past(tilts[0])

    def _verify_outcomes(self, name: str, points: list[RecordedPoint]) -> None:
        """Check the inequalities of a function between the points of all outcomes, and of all workers that have it."""
        stated = self.told[name]
        functions = stated.functions
        has_curvature = functions.scales and functions.takes_L and not functions.lipschitz
        unit = stated.L if has_curvature else max(1.0, 2 * stated.mu)
        kappa = stated.mu / unit
        positions = [point.x for point in points]
        gradients = [point.g / unit for point in points]
        vectors = [np.array(pair) for pair in zip(self._blocks(positions), self._blocks(gradients), strict=True)]
        values = np.array([point.f[0] for point in points]) / unit
        size = max(largest_entry(values), *map(self.sqnorm, positions + gradients))
        tolerance = REPLAY_RTOL * size / (1 - kappa or 1.0)
        grams = [np.eye(block.shape[-1]) for block in vectors]
        shared = not self.of_each(name) or (name == self.own and self.statement.get("zeta2_sup") == 0)
        for pairs in pairs_of(functions, kappa, self.workers, self.layout.draws, vectors, shared):
            in_one_outcome = pairs.in_one_outcome(grams, values).max() > tolerance
            if in_one_outcome or pairs.worst(grams, values, self.layout.corners, tolerance).first.size:
                raise violation("an interpolation inequality between two outcomes or workers")
