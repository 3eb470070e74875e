"""A link that was computed from the times of a ring.  Only that collective gives the measured times back."""

from collections.abc import Mapping

RING = "ring"


class MeasuredValue(float):
    """A latency or a bandwidth.  It carries the ranks of the ring that was timed, or 0, to every question."""

    ring_ranks = 0


def of_ring(link: Mapping[str, float], ranks: int) -> dict[str, float]:
    """Return the values of a link, marked with these ranks."""
    if not ranks:
        return dict(link)
    marked = {name: value if isinstance(value, MeasuredValue) else MeasuredValue(value) for name, value in link.items()}
    for value in marked.values():
        value.ring_ranks = ranks
    return dict(marked)


def ring_ranks(*values: object) -> int:
    """Return the ranks of the ring that gave one of these values; 0 if there is none."""
    return max((value.ring_ranks for value in values if isinstance(value, MeasuredValue)), default=0)


def with_measured_ring[Value](network: Mapping[str, Value]) -> dict[str, Value | str]:
    """Return the network with the collective of its measurement, unless it names another."""
    is_implied = network.get("collective") is None and ring_ranks(network.get("latency"), network.get("bandwidth"))
    return {**network, "collective": RING} if is_implied else dict(network)
