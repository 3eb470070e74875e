"""The exchanges that a plan times.  Each is a ``Row``: DiLoCo with its local steps, its delay and its messages."""

import enum
import math
from typing import NamedTuple

KEPT_SHARE = 0.1  # by top-k


class Compression(enum.StrEnum):
    """What is sent.  Numbers of 8 or 4 bits are rounded twice: by each worker, and after the sum."""

    NONE = "none"
    TOP_K = "top 10%"
    BITS_8 = "8 bits"
    BITS_4 = "4 bits"

    @property
    def bits(self) -> int | None:
        """Of a rounded number."""
        return {Compression.BITS_8: 8, Compression.BITS_4: 4}.get(self)

    def compressor(self, d: int) -> str | None:
        """For vectors of d numbers."""
        if self.bits:
            return f"rounded:{self.bits}"
        top_k = f"topk(k={math.ceil(KEPT_SHARE * d)})"
        return top_k if self is Compression.TOP_K else None


ROUNDED = (Compression.BITS_8, Compression.BITS_4)
OF_DILOCO = {Compression.NONE: 0, Compression.TOP_K: 2} | dict.fromkeys(ROUNDED, 3)


class Row(NamedTuple):
    """Plain averaging after H steps, which is tau rounds late."""

    H: int
    tau: int
    compression: Compression
