"""The target and the network of each time in a table.  Methods may differ in them, as in their collectives."""

import re
from collections.abc import Sequence

from verify_rates._job.pricing.number_formats import format_quantity
from verify_rates._pages.experiment.calls import LINK
from verify_rates._pages.experiment.gains import Time

# Stored results name the defaults in the words of their release, or not at all, and would seem to differ.
DEFAULTS = (
    "each exchange one transfer",
    "averages by an ideal server that adds",
    "averages by an ideal parameter server",
    "no time for compressing",
)
_COMMA = re.compile(r", (?![^(]*\))")  # outside brackets


def conditions_of(times: Sequence[Time], varied: str) -> tuple[list[str], list[list[str]]]:
    """The phrases that hold for all times, and the further ones of each.  A varied link has a column of its own."""
    each = [_phrases(time, varied) for time in times]
    shared = [phrase for phrase in each[0] if all(phrase in phrases for phrases in each)]
    return shared, [[phrase for phrase in phrases if phrase not in shared] for phrases in each]


def _phrases(time: Time, varied: str) -> list[str]:
    comparison = time.comparison
    values = comparison.fixed | {comparison.axis: time.point.value}
    link = [f"a {name} of {format_quantity(name, values[name])}" for name in LINK if name != varied]
    network = [phrase for phrase in _COMMA.split(comparison.network) if phrase not in DEFAULTS]
    return [*network, *link, f"runs until {time.study.accuracy}"]
