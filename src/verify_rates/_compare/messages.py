"""The compressor with which a method runs: on the problem, and on the model whose messages are timed."""

from __future__ import annotations

import math
from dataclasses import dataclass, replace

from verify_rates.solvers.compressors import get_compressor
from verify_rates.solvers.compressors.blocks import BlockTopK, SampledTopK
from verify_rates.solvers.compressors.common import RandK, TopK
from verify_rates.solvers.oracle import Compressor
from verify_rates.solvers.specs import split_spec

Sparsifier = TopK | RandK | BlockTopK | SampledTopK
SPARSIFIERS = ("topk", "randk", "block_topk", "dct_topk", "sampled_topk")
CONTRACTIVE, UNBIASED, MASK = "topk", "randk(scaled=true)", "randk"
ROUNDING = 1e-12  # relative, of a share that was computed as k/d


@dataclass(frozen=True)
class Messages:
    """A compressor.  A sparsifier keeps the same share delta of the entries in every dimension.

    Attributes
    ----------
    is_tuned : it is a sparsifier whose k was left open.
    is_mask : it draws a mask that the workers share.
    is_counted : the length of a message depends on the data, so the runs count it.
    """

    compressor: Compressor
    is_tuned: bool = False
    is_mask: bool = False
    is_counted: bool = False

    @classmethod
    def of(cls, given: str | Compressor, d: int, is_mask: bool = False) -> Messages:
        """From a text such as "sign", "topk" or "topk:10%", in the dimension d.

        >>> Messages.of("randk(scaled=true)", 10).at(10, 0.3)
        RandK(k=3, scaled=True)
        """
        is_tuned = False
        if isinstance(given, str):
            name, unnamed, named = split_spec(given, "compressor")
            is_tuned = name.casefold() in SPARSIFIERS and not unnamed and "k" not in named
            if is_tuned:
                options = ["k=1", *(f"{key}={value}" for key, value in named.items())]
                given = f"{name}({', '.join(options)})"
        compressor = get_compressor(given, d)
        compressor.constants(d)  # it refuses a k above d
        return cls(compressor, is_tuned, is_mask, compressor.bits(d) is None)

    @property
    def is_sparse(self) -> bool:
        return isinstance(self.compressor, Sparsifier)

    @property
    def is_random(self) -> bool:
        return getattr(self.compressor, "random", True)

    @property
    def words(self) -> str:
        """How the answer names it."""
        compressor = self.compressor
        if self.is_mask:
            return "a random mask" if self.is_tuned else f"the mask {compressor}"
        if not self.is_tuned:
            return f"the compressor {compressor if hasattr(compressor, 'describe') else compressor.name}"
        if isinstance(compressor, RandK):
            return "scaled rand-k" if compressor.scaled else "rand-k"
        return "top-k" if isinstance(compressor, TopK) else f"the compressor {compressor.name}"

    def shares(self, d: int, wanted: list[float]) -> list[float]:
        """The nearest shares with a whole number of entries, the largest first; or its own, if its k is given."""
        assert isinstance(self.compressor, Sparsifier)
        size = self._piece(d)
        counts = {max(1, round(share * size)) for share in wanted} if self.is_tuned else {self.compressor.k}
        return [count / size for count in sorted(counts, reverse=True)]

    def at(self, d: int, share: float) -> Compressor:
        """The compressor that keeps at least this share of d entries."""
        if not isinstance(self.compressor, Sparsifier):
            return self.compressor
        kept = math.ceil(share * self._piece(d) * (1 - ROUNDING))
        if kept == self._piece(d) and not self.is_mask:
            return get_compressor("identity")
        return replace(self.compressor, k=kept)

    def timed(self, entries: int, share: float) -> Compressor | None:
        """The compressor of the time line; None if whole vectors are sent.  Counted messages are timed like top-k."""
        if share >= 1 and (self.is_sparse or self.is_counted):
            return None
        if self.is_counted:
            return get_compressor(f"topk:{max(1, round(share * entries))}")
        return self.at(entries, share)

    def share_in_bound(self, d: int, share: float, unbiased: bool) -> float | None:
        """The delta with which a bound covers it; None if it is outside the bound's class.

        A bound for unbiased compressors has ``omega = 1/delta - 1``.
        """
        constants = self.at(d, share).constants(d)
        omega = constants.get("omega", math.inf)
        delta = 1 / (1 + omega) if unbiased else max(constants.get("delta", 0.0), 1 - omega)
        return delta if delta > 0 else None

    def _piece(self, d: int) -> int:
        """The entries of which k are kept."""
        return self.compressor.size(d) if isinstance(self.compressor, BlockTopK) else d
