"""The compressor with which a method runs: on the problem, and on the model whose messages are timed.

The runs use a small problem, while the seconds are those of a large model.  So a sparsifier such as top-k is described
by the *share* delta of the entries that it keeps, and not by k.  ``Messages.at`` makes the compressor for a dimension
and a share, and ``timed`` the one whose messages the network carries.  ``share_in_bound`` gives the constant delta with
which a theorem covers it.  ``messages_of`` chooses the compressor for one method of the comparison (an *entry*).
"""

from __future__ import annotations

import math
from dataclasses import dataclass, replace

from verify_rates._compare.question.entries import Entry
from verify_rates.solvers._models import compressor_on
from verify_rates.solvers._specs import split_spec
from verify_rates.solvers._tensors import Shapes, shapes_of
from verify_rates.solvers.compressors import get_compressor
from verify_rates.solvers.compressors._by_tensor import InTiles
from verify_rates.solvers.compressors.blocks import BlockTopK, SampledTopK
from verify_rates.solvers.compressors.common import RandK, TopK
from verify_rates.solvers.oracle import Compressor, Oracle

Sparsifier = TopK | RandK | BlockTopK | SampledTopK
SPARSIFIERS = ("topk", "randk", "block_topk", "dct_topk", "sampled_topk")
CONTRACTIVE, UNBIASED, MASK = "topk", "randk(scaled=true)", "randk"
WIDE = 2**24  # entries of a model that is wide enough for every share
ROUNDING = 1e-12  # relative, of a share that was computed as k/d


@dataclass(frozen=True)
class Messages:
    """A compressor.  A sparsifier keeps the same share delta of the entries in every dimension.

    Attributes
    ----------
    is_tuned : it is a sparsifier whose k was left open.
    is_mask : it draws a mask that the workers share.
    is_counted : the length of a message depends on the data, so the runs count it.
    meant : the share that its text stands for on a wide model, if it names one.
    shapes : of the model's tensors.
    """

    compressor: Compressor
    is_tuned: bool = False
    is_mask: bool = False
    is_counted: bool = False
    meant: float | None = None
    shapes: Shapes = ()

    @classmethod
    def of(cls, given: str | Compressor, d: int, is_mask: bool = False, shapes: Shapes = ()) -> Messages:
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
        meant = None
        if isinstance(compressor, BlockTopK) and not is_tuned:
            wide = get_compressor(given, WIDE * compressor.chunk)
            meant = wide.k / wide.chunk
        elif isinstance(compressor, Sparsifier) and "%" in str(given):
            meant = get_compressor(given, WIDE).k / WIDE
        if isinstance(tiled := compressor_on(shapes, given, d), InTiles) and not is_tuned:
            return cls(tiled, is_mask=is_mask)
        return cls(compressor, is_tuned, is_mask, compressor.bits(d) is None, meant, shapes)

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
            return compressor_on(self.shapes, self.compressor, d)
        kept = math.ceil(share * self._piece(d) * (1 - ROUNDING))
        if kept == self._piece(d) and not self.is_mask:
            return get_compressor("identity")
        return compressor_on(self.shapes, replace(self.compressor, k=min(kept, self._flat_piece(d))), d, share)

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
        """The entries of which k are kept.  On a model with tensors, blocks are square tiles."""
        if self.shapes and isinstance(self.compressor, BlockTopK):
            return self.compressor.chunk**2
        return self._flat_piece(d)

    def _flat_piece(self, d: int) -> int:
        return self.compressor.size(d) if isinstance(self.compressor, BlockTopK) else d


def messages_of(entry: Entry, problem: Oracle) -> Messages | None:
    """The user's compressor, or else the method's own, or else top-k."""
    if not entry.compresses:
        return None
    is_mask = "masked" in entry.words
    given = entry.compressor or entry.method.compressor or (MASK if is_mask else CONTRACTIVE)
    return Messages.of(given, problem.d, is_mask, shapes_of(problem))
