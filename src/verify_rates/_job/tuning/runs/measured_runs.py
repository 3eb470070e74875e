"""All runs of one method that fresh seeds have measured.  Each is a candidate on every network that offers its choice.

The steps of a run depend neither on the network nor on the search that has asked for it.  So it does not matter here
whether it comes from the grid, from the joint search, from a prediction or from SGD.

A few seeds *confirm* a run.  Their time is noisy, so a leader is measured again with many, and only that is *reported*.
"""

from collections.abc import Iterator, Mapping
from typing import NamedTuple

from verify_rates._job.pricing.settings import Choice
from verify_rates._job.tuning.runs.step_size_search import Tuned


class Found(NamedTuple):
    """A choice, with its tuned values if it has any, and its run."""

    choice: Choice
    tuned: Tuned


class MeasuredRuns(Mapping[Choice, Tuned]):
    """As a mapping, it has the fastest confirmed run of each choice."""

    def __init__(self) -> None:
        self._by_step_size: dict[Choice, dict[float, Tuned]] = {}
        self.reported: dict[tuple[Choice, float], Tuned] = {}  # by the choice and step size of the confirmed run

    def __getitem__(self, choice: Choice) -> Tuned:
        return min(self._by_step_size[choice].values(), key=lambda tuned: tuned.convergence.steps)

    def __iter__(self) -> Iterator[Choice]:
        return iter(self._by_step_size)

    def __len__(self) -> int:
        return len(self._by_step_size)

    def add(self, choice: Choice, tuned: Tuned) -> Tuned:
        """Add a confirmed run, and return the one that now stands for its choice and step size."""
        runs = self._by_step_size.setdefault(choice, {})
        if tuned.gamma not in runs or tuned.convergence.steps < runs[tuned.gamma].convergence.steps:
            runs[tuned.gamma] = tuned
        return runs[tuned.gamma]

    def list_confirmed(self) -> list[Found]:
        """Return the runs at all step sizes.  A slower one leads if many seeds overturn the faster."""
        return [Found(choice, tuned) for choice, runs in self._by_step_size.items() for tuned in runs.values()]

    def list_reported(self) -> list[Found]:
        return [Found(choice, tuned) for (choice, _), tuned in self.reported.items()]
