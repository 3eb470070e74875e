"""The options of a network that say who takes part in a round."""

import math
from collections.abc import Mapping
from contextlib import suppress
from typing import NamedTuple

from verify_rates.errors import UsageError, whole
from verify_rates.solvers._sampling import sample_size
from verify_rates.solvers._specs import option
from verify_rates.theory._notation import units
from verify_rates.theory._timeline.participation.availability import Availability, read_available

OF_THE_SERVER = frozenset({"quorum", "grace", "deadline"})  # its choices, which compete in a sweep
PARTICIPATION = OF_THE_SERVER | {"available"}


class Rule(NamedTuple):
    """At most ``invited`` of the available workers compute at once.  ``sampled`` is the user's argument.

    The server stops waiting ``grace`` seconds after the ``quorum`` has arrived, at the ``deadline``, or when nobody is
    at work any more, whichever comes first.
    """

    available: Availability
    sampled: int | None
    invited: int
    quorum: int
    grace: float = 0.0
    deadline: float = math.inf

    @property
    def most(self) -> int:
        """Of the updates in a round."""
        return self.invited if self.grace else self.quorum

    @property
    def waits_for_all(self) -> bool:
        """Whether no invited worker is ever late, so that no speed decides who takes part."""
        return self.quorum == self.invited and self.deadline == math.inf

    @property
    def takes_everybody(self) -> bool:
        return self.waits_for_all and self.available.is_always and self.invited == len(self.available.shares)

    @property
    def coin(self) -> float | None:
        """The probability, if each worker takes part by its own coin, and all coins are alike."""
        shares = self.available.shares
        is_plain = self.waits_for_all and self.invited == len(shares) and not self.available.memory
        return shares[0] if is_plain and len(set(shares)) == 1 and shares[0] < 1 else None


def rule_in(network: Mapping[str, object] | None) -> dict[str, object]:
    """Return the options of a network that are about a round's workers."""
    return {name: value for name in sorted(PARTICIPATION) if (value := (network or {}).get(name)) is not None}


def read_rule(network: Mapping[str, object], n: int, *, is_asynchronous: bool = False) -> Rule:
    """Check the options, with ``sampled``.  Without a quorum, that is the buffer of asynchronous workers.

    >>> read_rule({"sampled": 13, "quorum": "75%", "deadline": "2min"}, 100)[2:]
    (13, 10, 0.0, 120.0)
    """
    given, sampled = rule_in(network), network.get("sampled")
    sampled = None if sampled is None else sample_size(sampled, n)
    invited = n if is_asynchronous and "quorum" not in given else sampled or n
    quorum = _read_quorum(given.get("quorum", sampled or n), invited)
    if "grace" in given and "quorum" not in given and not (is_asynchronous and sampled):
        raise UsageError("grace is the wait after a quorum; give that too.")
    grace = float(units.seconds(given.get("grace", 0), "grace"))
    deadline = float(units.seconds(given["deadline"], "deadline")) if "deadline" in given else math.inf
    available = read_available(given.get("available", 1), n)
    return Rule(available, sampled, invited, quorum, grace if quorum < invited else 0.0, deadline)


def _read_quorum(given: object, invited: int) -> int:
    count = option(given.strip()) if isinstance(given, str) else given
    if isinstance(count, str) and count.endswith("%"):
        with suppress(ValueError, OverflowError):
            count = math.ceil(round(float(count[:-1]) * invited / 100, 9))
    try:
        quorum = whole(count, "quorum", 1)
    except UsageError:
        raise UsageError(f"quorum is a number of workers or a percentage, as 10 or 60%, not {given!r:.40}.") from None
    if quorum > invited:
        raise UsageError(f"quorum = {given} exceeds the {invited} workers that are invited.")
    return quorum
