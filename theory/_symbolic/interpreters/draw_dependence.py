"""The record of the past: on which draws every unknown vector depends.

Draws are numbered in the order in which they are made.  In a draw of the workers, each of them draws for itself.  A
shared draw (a sample, a coin, the server's compressor) is made once.  An unknown inherits the past of all vectors that
define it.
"""

from collections.abc import Iterator
from contextlib import AbstractContextManager, contextmanager
from dataclasses import dataclass, field
from typing import NamedTuple

from verify_rates.theory._symbolic.vectors.algebra import DEVIATION, MEAN, Vec


class Seen(NamedTuple):
    """A worker's copy depends on its first ``own`` draws, and on the first ``everyone`` draws of the others."""

    own: int = 0
    everyone: int = 0

    def joined(self, other: Seen) -> Seen:
        """The past of what depends on both."""
        return Seen(max(self.own, other.own), max(self.everyone, other.everyone))

    @property
    def communicated(self) -> Seen:
        """The past of a mean of such vectors."""
        return Seen(self.own, self.own)

    @property
    def is_local(self) -> bool:
        """Whether it holds draws that were not communicated."""
        return self.everyone < self.own


class Origin(NamedTuple):
    """An unknown vector: the numbers of its mean and its deviation, its past, and the draw that it is, if any."""

    mean: int | None
    deviation: int | None
    seen: Seen
    draw: int | None = None

    def seen_in(self, v: Vec) -> Seen:
        """Its past as a part of v.  If its mean and its deviation have different factors there, it was communicated."""
        of_mean = None if self.mean is None else v.mean.get(self.mean)
        of_deviation = None if self.deviation is None else v.dev.get(self.deviation)
        return self.seen if of_mean == of_deviation else self.seen.communicated


class Draw(NamedTuple):
    """A draw.  Its law may depend on the first ``horizon`` draws of everyone, and on the worker's own draws."""

    shared: bool
    horizon: int


@dataclass
class Past:
    """The draws of a run, and the origin of every mean and every deviation."""

    draws: list[Draw] = field(default_factory=list)
    origins: tuple[dict[int, Origin], dict[int, Origin]] = field(default_factory=lambda: ({}, {}))
    _now: Seen = field(default_factory=Seen)  # of the unknowns that are made now
    _draw: int | None = None

    def of(self, *vectors: Vec) -> Seen:
        """The past of vectors."""
        seen = Seen()
        for v in vectors:
            for side, numbers in enumerate(v.sides):
                for k in numbers:
                    seen = seen.joined(self.origins[side][k].seen_in(v))
        return seen

    def add(self, unknown: Vec) -> None:
        """Record a new unknown.  A mean alone, or a deviation alone, depends on all workers alike."""
        seen = self._now if unknown.mean and unknown.dev else self._now.communicated
        origin = Origin(min(unknown.mean, default=None), min(unknown.dev, default=None), seen, self._draw)
        self.origins[MEAN].update(dict.fromkeys(unknown.mean, origin))
        self.origins[DEVIATION].update(dict.fromkeys(unknown.dev, origin))

    @contextmanager
    def _meanwhile(self, now: Seen, draw: int | None) -> Iterator[None]:
        """The unknowns that are made meanwhile have this past, and belong to this draw, if any."""
        before = self._now, self._draw
        self._now, self._draw = now, draw
        try:
            yield
        finally:
            self._now, self._draw = before

    def reading(self, *vectors: Vec) -> AbstractContextManager[None]:
        """The unknowns that are made meanwhile depend on these vectors too."""
        return self._meanwhile(self._now.joined(self.of(*vectors)), self._draw)

    def drawing(self, at: Vec, shared: bool) -> AbstractContextManager[None]:
        """The unknowns that are made meanwhile are a new draw, whose law may depend on ``at`` and on earlier draws."""
        number = len(self.draws)
        horizon = number if shared else max(self._known_to_all, self.of(at).everyone)
        self.draws.append(Draw(shared, horizon))
        return self._meanwhile(Seen(own=number + 1, everyone=number + 1 if shared else horizon), number)

    def sample(self, shared: bool) -> int:
        """The number of a new draw that several vectors make up.  They may depend on all earlier draws."""
        self.draws.append(Draw(shared, len(self.draws)))
        return len(self.draws) - 1

    def sampling(self, number: int, centred: bool) -> AbstractContextManager[None]:
        """The unknowns that are made meanwhile have seen that draw.  If they are centred, they belong to it."""
        seen = Seen(number + 1, number + self.draws[number].shared)
        return self._meanwhile(self._now.joined(seen), number if centred else None)

    def widening(self, at: Vec) -> AbstractContextManager[None]:
        """The unknowns that are made meanwhile belong to the latest draw, whose law may now depend on ``at`` too."""
        number = len(self.draws) - 1
        horizon = max(self.draws[number].horizon, self.of(at).everyone)
        self.draws[number] = Draw(False, horizon)
        return self._meanwhile(Seen(own=number + 1, everyone=horizon), number)

    def knowing_all(self) -> AbstractContextManager[None]:
        """The unknowns that are made meanwhile depend on all that any worker has drawn."""
        return self._meanwhile(Seen(len(self.draws), len(self.draws)), self._draw)

    @property
    def _known_to_all(self) -> int:
        """The number of draws that every worker may know since the last one was made."""
        if not self.draws:
            return 0
        return len(self.draws) if self.draws[-1].shared else self.draws[-1].horizon

    def is_local(self, v: Vec) -> bool:
        """Whether the deviation of a vector holds draws that were not communicated."""
        return any(self.origins[DEVIATION][k].seen.is_local for k in v.dev)
