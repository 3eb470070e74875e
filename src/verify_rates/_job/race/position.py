"""Where a setting lies in a race: the values of the varied quantities, and which of them tell its rivals apart."""

import re
from collections.abc import Mapping
from contextlib import suppress
from dataclasses import dataclass

from verify_rates._job.experiment.varied_values import AMOUNTS
from verify_rates.errors import UsageError

Place = tuple[tuple[str, str], ...]  # the varied quantities that rivals share, each with its value as a text


@dataclass(frozen=True)
class Position:
    """One combination of the varied quantities.

    Attributes
    ----------
    values, labels : as numbers in SI units where they can be, and as they were typed, such as "tau=4".
    of_task, of_network : the quantities that change the question or the link, so that their values do not compete.
    named : those whose values the user has given names.
    follows_network : whether its runs depend on the network, as they do if they are tuned for it.
    network_changes_runs : whether those of some setting in the race do.
    """

    values: Mapping[str, object]
    labels: Mapping[str, str]
    of_task: frozenset[str] = frozenset()
    of_network: frozenset[str] = frozenset()
    named: frozenset[str] = frozenset()
    has_network: bool = True
    follows_network: bool = False
    network_changes_runs: bool = False

    @property
    def name(self) -> str:
        return " ".join(self.labels.values())

    @property
    def of_costs(self) -> frozenset[str]:
        """The varied quantities that change no run of any setting, but only what it costs."""
        return frozenset() if self.network_changes_runs else self.of_network

    @property
    def name_of_runs(self) -> str:
        if self.follows_network:
            return self.name
        return " ".join(label for name, label in self.labels.items() if name not in self.of_network)

    @property
    def place(self) -> Place:
        """Settings are rivals if they share it: their network, and their task."""
        shared = self.of_task | self.of_network
        return tuple((name, self.typed(name)) for name in self.labels if name in shared)

    @property
    def case(self) -> Place:
        """What the rivals of one race share.  Several methods are compared on each graph, and not across them."""
        has_graphs = {"method", "topology"} <= self.labels.keys()
        return tuple(dict.fromkeys((*self.place, *([("topology", self.typed("topology"))] if has_graphs else ()))))

    def typed(self, name: str) -> str:
        return self.labels[name].removeprefix(f"{name}=")

    def number(self, name: str) -> float | None:
        """Return the value of a varied quantity for an axis; None if it is no number."""
        value = self.values[name]
        with suppress(UsageError):  # a distribution
            if name in AMOUNTS and isinstance(value, str):
                return float(AMOUNTS[name](value, name))
        return value if isinstance(value, int | float) else None


def short_name(name: str) -> str:
    """Return a setting's name as a table has it, where a method needs no label."""
    return re.sub(r"(^| )method=", r"\1", name)
