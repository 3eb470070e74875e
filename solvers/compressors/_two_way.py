"""A compressor for each direction.  The uplink is ``compress`` of per-worker vectors, the downlink of shared ones."""

import re
from collections.abc import Mapping
from dataclasses import dataclass

from verify_rates.errors import UsageError, nearest

LINKS = ("uplink", "downlink")
ONLY_ONE = "a compressor for each link works in rate, worst_case, simulate and traffic; give one compressor here."
_NAMED = re.compile(r"(?:^|\+)\s*(uplink|downlink)\s*:")


@dataclass(frozen=True)
class TwoWay[Each]:
    """It is no compressor itself, so that no reading can take one link's for both."""

    uplink: Each
    downlink: Each

    def __str__(self) -> str:
        return f"uplink: {self.uplink} + downlink: {self.downlink}"


def two_way(spec: object, exact: object = "identity") -> TwoWay[object] | None:
    """The two parts of a text or a dictionary that names links, or else None.  A link that is left out is ``exact``.

    >>> two_way("uplink: randk(k=3) + downlink: topk:1e+1")
    TwoWay(uplink='randk(k=3)', downlink='topk:1e+1')
    >>> two_way({"downlink": "topk:5"}).uplink, two_way("topk:5")
    ('identity', None)
    """
    if isinstance(spec, TwoWay):
        return spec
    if isinstance(spec, str) and _NAMED.match(spec):
        _, *pieces = (piece.strip() for piece in _NAMED.split(spec))
        names, parts = pieces[::2], pieces[1::2]
        if len(set(names)) < len(names) or not all(parts):
            raise UsageError("name each link once, with its compressor, as 'uplink: randk:3 + downlink: topk:5'.")
        spec = dict(zip(names, parts, strict=True))
    if not isinstance(spec, Mapping) or spec.keys().isdisjoint(LINKS):
        return None
    for name in spec.keys() - LINKS:
        raise nearest(str(name), LINKS, "link")
    uplink, downlink = (exact if spec.get(name) is None else spec[name] for name in LINKS)
    return TwoWay(uplink, downlink)
