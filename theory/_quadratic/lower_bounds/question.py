"""The question for a lower bound on the steps: a method, a family of hard quadratics, and the error that is measured.

A *shape* is one member of the family.  Its exact errors come from the matrix of the step (``deterministic_errors.py``),
or, if the step draws at random, from the map of its second moments (``coins.py``).  ``Runs`` is what both offer to the
search.  A ``Stretch`` stands for some steps in a row, on all shapes and step sizes at once.  Two stretches join into
one, so ``recursion.doubled`` takes k equal ones in at most 2 log2(k) joins.
"""

from collections.abc import Callable
from dataclasses import dataclass
from typing import Protocol

import numpy as np

from verify_rates.errors import Unsupported
from verify_rates.solvers._tracing.graph import Hyper
from verify_rates.solvers.method import Method
from verify_rates.theory._quadratic.lower_bounds.family import Family
from verify_rates.theory._quadratic.parabolas import Measure
from verify_rates.theory._quadratic.spans import Times, rounds_of_run

OCTAVES = 40  # a run is followed for at most 2^40 rounds; beyond, doubles forget the progress of one
MOST_READINGS = 64  # of the step function, for one round

Stretch = tuple[np.ndarray, ...]  # some steps, as arrays (shapes, step sizes, rows, columns); the first is their matrix


@dataclass(frozen=True)
class LowerBoundQuestion:
    """A method on the family, and what is measured.

    Attributes
    ----------
    hyper : the step size in it is replaced.
    period : the steps of a round.
    take : "last", "mean" (over the starts of the rounds) or "mean_of_steps".
    mixing : gossip keeps this share of a deviation.
    sampled : the workers that every step draws, if they are not all.
    """

    method: Method
    hyper: Hyper
    period: int
    family: Family
    measure: Measure
    take: str
    unbiased: bool
    mixing: float
    sampled: int | None

    def round[Step](self, read: Callable[[Times | int], Step]) -> list[tuple[Step, int]]:
        """The different steps of a round, each with its repeats.  Unsupported unless all rounds are alike."""
        unlike = Unsupported(f"the rounds of {self.method.name} differ, and an explicit worst case needs equal ones.")
        readings = iter(range(MOST_READINGS))

        def counted(t: Times | int) -> Step:
            if next(readings, None) is None:
                raise unlike
            return read(t)

        first, *later = rounds_of_run(counted, self.period << OCTAVES, self.period)
        if later or first.count != 1 << OCTAVES:
            raise unlike
        return first.stretches


class Runs(Protocol):
    """Runs at several step sizes, on all shapes.  ``rounds`` has the first round and the second; later ones repeat."""

    rounds: tuple[Stretch, Stretch]

    def joined(self, first: Stretch, second: Stretch) -> Stretch:
        """One after the other."""

    def errors(self, stretch: Stretch) -> np.ndarray:
        """(blocks of coordinates, shapes, step sizes): the last error, or the sum of those of which a mean is taken."""
