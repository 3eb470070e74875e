"""The released parts of a plan's own price of a step.  Plans now take the price of ``vr.compare``."""

from __future__ import annotations

from collections.abc import Callable, Mapping

from verify_rates.theory._planning.choice import completed, priced_network
from verify_rates.theory._timeline.line import TimeLine, timeline


def graphs_of(
    method: str, network: Mapping[str, float], carried: Mapping[str, str | int] = {}
) -> Callable[[Mapping[str, float]], TimeLine]:
    """A map from hyper-parameters to the uncompressed time line."""

    def line(hyper: Mapping[str, float]) -> TimeLine:
        counts = {name: value for name, value in hyper.items() if name != "delta"}
        return timeline(method, completed(method, counts), **network, **carried, bytes_share=1.0, steps=1)

    return line


def bytes_shares(compressor: str, d: int, dtype_bits: int) -> Callable[[float], float]:
    """Map delta to the share of bytes: ``delta*d`` entries with indices, or a whole vector if that is shorter."""
    link = {"compute": 1, "latency": 0, "bandwidth": 1, "size": d * dtype_bits / 8}
    network = priced_network(link, None, None, compressor, dtype_bits)
    return lambda delta: min(1.0, network.bytes_share(max(1, round(delta * d)) / d))
