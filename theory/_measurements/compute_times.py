"""The one reader of the argument ``compute``, in all its forms.

Behind it, the workers' speeds are one time for all, or a list or tuple with a time for each.  A time is a number or a
text, which may name a distribution.
"""

from collections.abc import Iterable, Iterator, ValuesView
from numbers import Integral
from typing import cast

import numpy as np

from verify_rates._support.ignored_warning import warn_of_ignored
from verify_rates.solvers._inputs.worker_names import read_by_name
from verify_rates.theory._measurements.profiles import Profile


class MeasuredTimes(list[float]):
    """The mean times of a profile's workers.  Unlike a typed list, they also serve another number of workers."""

    def for_workers(self, n: int) -> list[float]:
        """Return times that are spread like the measured ones, and begin with the slowest."""
        if n == len(self):
            return list(self)
        warn_of_ignored(
            f"the profile has {len(self)} workers and the job {n}, so these get times from its slowest to its fastest"
        )
        slowest_first = sorted(self, reverse=True)
        return [slowest_first[i * len(self) // n] for i in range(n)]


def read_compute(given: object, n: object = None) -> object:
    """Read an array, a Series or a generator as a list, and a profile as the times of its workers, or of n workers.

    >>> read_compute(np.array([1.0, 2.0])), read_compute("10ms")
    ([1.0, 2.0], '10ms')
    """
    if isinstance(given, tuple) and len(given) == 1 and isinstance(given[0], MeasuredTimes):  # as a command gives it
        given = given[0]
    if isinstance(given, Profile):
        given = _times_in(given)
    if isinstance(given, MeasuredTimes):
        return given.for_workers(int(n)) if isinstance(n, Integral) and int(n) > 0 else given
    given = as_plain_list(given)
    if isinstance(given, list | tuple) and any(isinstance(time, Profile | MeasuredTimes) for time in given):
        return [slowest_of(time) for time in given]  # a profile for each worker
    return given


def slowest_of(given: object) -> object:
    """Return the time of a profile's slowest worker, for whom a synchronous step waits.  Anything else stays."""
    times = _times_in(given) if isinstance(given, Profile) else given
    return max(times) if isinstance(times, MeasuredTimes) else times


def as_plain_list(given: object) -> object:
    """Return the entries of an array of any library, or of an iterator, or values by name.  Anything else stays."""
    given = read_by_name(given)
    if isinstance(given, Iterator | range | ValuesView):
        return list(cast(Iterable[object], given))
    return given.tolist() if hasattr(given, "tolist") and not isinstance(given, float) else given


def _times_in(profile: Profile) -> MeasuredTimes | float:
    by_worker: dict[str, list[float]] = {}
    for (worker, _), durations in profile.durations.items():
        by_worker.setdefault(worker, []).extend(durations)
    means = MeasuredTimes(float(np.mean(durations)) for durations in by_worker.values())
    return means if len(set(means)) > 1 else means[0]
