"""A link whose times bend against the bytes.  Its transfers are timed by the measured rows, not by the fitted line."""

from collections.abc import Callable

from verify_rates.theory._measurements.ring_links import MeasuredValue

BY_ROWS = "since the times bend, the longest transfer is timed by the file's own rows, not by the fitted line."


class BentBandwidth(MeasuredValue):
    """The bandwidth of the fitted line.  It carries the rows to every question that it is given to.

    Attributes
    ----------
    latency : of the same line.
    link_at : maps the bytes of one transfer to the latency and the bandwidth that give its measured time.
    """

    latency: float
    link_at: Callable[[float], dict[str, float]]


def at_own_size(latency: object, bandwidth: object, transfer_bytes: Callable[[], float]) -> dict[str, float]:
    """If both values come from one bent table, the link that its rows give for one transfer; otherwise nothing."""
    if isinstance(bandwidth, BentBandwidth) and isinstance(latency, float) and latency == bandwidth.latency:
        return bandwidth.link_at(transfer_bytes())
    return {}
