"""The data of a worst-case instance, which a replay reads."""

from dataclasses import dataclass, field
from typing import Any

import numpy as np

from verify_rates.theory._symbolic.interpreters.initial_conditions import Initial
from verify_rates.theory._symbolic.vectors.records import Measure, PlainData

type StoredVector = list[Any]  # its mean and its deviation; each is a row of numbers, or a row for every kind


@dataclass(frozen=True)
class Recording:
    """A problem instance recorded at the points a method visits.

    Every vector has a mean part (p,) and a deviation part (q,); worker i of n sees ``mean + dev (x) u_i`` in dimension
    ``p + q (n-1)``, with ``u_i`` the corners of a regular simplex (for n = 2: plus and minus).  Where there are kinds
    of workers (groups, or workers kept apart, each a kind of its own) what differs between them has
    a row for every kind, and ``f`` a value.

    Attributes
    ----------
    statement : as in :class:`WorstCase`.
    start : per state field, or per place in a queue, its two parts.
    optimum : ``x*``, two parts, or None.
    points : every evaluated point: ``x`` and ``g`` in two parts and the mean function value ``f``.
    answers : in and out of every compression, ``v`` and ``m`` in two parts.
    f_star : infimum of f.
    value : the measure reached, as computed from the Gram matrices.
    draws : noise of the gradients, in the order of the calls, in two parts.
    random : so many last coordinates of both parts are random: their sign is, independently for every worker, by a fair
        coin at every draw.  Measures are the same for all signs,
        so that a replay on the recorded ones gives the expectation.
    flat : along random coordinates curvature is mu, not L; f grows by half of it times their mean square.
    others : the points of the functions that all workers share, by name.
    found : from where to where every implicit step and every search led.
    picked : the results of ``free``, ``apply`` and ``adjoint``, in the order of the calls.
    minorants : for every function, the results of ``epsilon_subgradient``: point, slope, value there, and eps.
    modes : eigenvalues of the mixing matrix on deviations, each with how many coordinates of the deviations it has
        (:mod:`~verify_rates.theory._symbolic.interpreters.modes`), where the statement knows their range alone.
    outcomes : of a run with many draws.  Every draw picks one of so many ``corners`` of a regular simplex (2: a fair
        sign), in new coordinates for each past.  ``draws`` says whether a draw is ``shared``, on how many draws of
        everyone its law depends (``horizon``), and how many of the last coordinates of both parts belong to it
        (``size``).  The recorded vectors have the inner products of every outcome
        (:mod:`~verify_rates.theory._worst_case.instances.outcomes`).
    """

    statement: PlainData
    start: dict[str, StoredVector]
    optimum: StoredVector | None
    points: list[PlainData]
    answers: list[PlainData]
    f_star: float
    value: float
    draws: list[StoredVector] = field(default_factory=list)
    random: int = 0
    others: dict[str, list[PlainData]] = field(default_factory=dict)
    found: list[list[StoredVector]] = field(default_factory=list)
    modes: list[list[Any]] = field(default_factory=list)
    flat: bool = False
    measure: Measure | None = field(default=None, repr=False, compare=False)
    initial: Initial | None = field(default=None, repr=False, compare=False)
    picked: list[StoredVector] = field(default_factory=list)
    minorants: dict[str, list[list[Any]]] = field(default_factory=dict)
    outcomes: PlainData = field(default_factory=dict)

    @property
    def dimension(self) -> tuple[int, int]:
        """Dimensions p of the means and q of the deviations: n alike workers live in ``p + q (n - 1)``.

        >>> from verify_rates.theory._worst_case.solve import worst_case
        >>> worst_case("gd", {"gamma": 1.0}, steps=3, n=1, low_rank=True).instance.dimension
        (1, 0)
        """
        mean, deviation = self.points[0]["x"] if self.points else self.start["x"]
        return np.shape(mean)[-1], np.shape(deviation)[-1]
