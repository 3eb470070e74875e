"""The delays tau, local steps H and shares delta that the plan of one method tries by default.

Each of them buys time only while the workers wait.  If a plain step lasts as long as r gradients, then a delay of r
steps hides its exchange, and so does a share of about 1/r for its bytes.  So the ranges grow with r.
"""

import math
from collections.abc import Iterable, Iterator, Mapping, Sequence

import numpy as np

from verify_rates.errors import UsageError
from verify_rates.solvers._inputs.value_lists import read_list
from verify_rates.theory._timeline.tasks.rounds import LONGEST_QUEUE

GRID: dict[str, tuple[float, ...]] = {  # these are tried on every network
    "tau": tuple(range(17)),
    "H": (1, 2, 4, 8, 16, 32, 64, 128, 256),
    "delta": (1.0, *(float(f"{v:.6g}") for v in np.geomspace(0.5, 1e-3, 25))),
}
MOST_LOCAL_STEPS = 2**16
DELAY_RATIO = 2**0.25  # between two long delays
SHARE_RATIO = 2**0.5


def delays_up_to(reach: float, latencies: Iterable[float] = ()) -> list[float]:
    """Return ever sparser delays, and those that just hide the ``latencies``.  All are counted in steps.

    >>> delays_up_to(30, latencies=[24.5])[16:]
    [16, 19, 23, 25, 26, 27, 32]
    """
    delays = list(GRID["tau"])
    while delays[-1] < min(reach, LONGEST_QUEUE):
        delays.append(min(round(delays[-1] * DELAY_RATIO), LONGEST_QUEUE))
    hiding = [math.ceil(latency) + more for latency in latencies if latency < LONGEST_QUEUE - 1 for more in (0, 1)]
    return sorted({*delays, *hiding})


def lengths_up_to(reach: float) -> list[float]:
    """Return powers of two."""
    lengths = list(GRID["H"])
    while lengths[-1] < min(reach, MOST_LOCAL_STEPS):
        lengths.append(2 * lengths[-1])
    return lengths


def shares_down_to(reach: float) -> list[float]:
    """Return falling shares."""
    shares = list(GRID["delta"])
    while shares[-1] > reach:
        shares.append(float(f"{shares[-1] / SHARE_RATIO:.6g}"))
    return shares


def mildest(names: Iterable[str]) -> dict[str, float]:
    """Return the synchronous, uncompressed setting."""
    return {name: GRID[name][0] for name in names}


def at_the_edge(grid: Mapping[str, Sequence[float]], best: Mapping[str, float], limit: str) -> Iterator[str]:
    """Name each range that ends at the best setting, unless the workers no longer wait there."""
    for name, values in grid.items():
        end = min(values) if name == "delta" else max(values)
        if len(set(values)) > 1 and best[name] == end and limit != "compute":
            yield f"the search stops at {name} = {end:g}; a value beyond that may be faster."


def listed_values(over: Mapping[str, Sequence[float] | str]) -> dict[str, Sequence[float]]:
    """Return the user's values, with texts such as "1,4,16" read as lists."""
    return {name: read_list(given, name, _number) if isinstance(given, str) else given for name, given in over.items()}


def _number(text: str) -> float:
    try:
        return float(text)
    except ValueError:
        raise UsageError(f"the values of over must be numbers, not {text!r}.") from None
