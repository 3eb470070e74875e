"""The compressor of a method: on the problem that is run, and on the model whose messages are timed.

The runs use a small problem, while the seconds are those of a large model.  So a sparsifier such as top-k is described
by the fraction delta = k/d of the entries that it keeps, and not by k.  ``Messages.at`` makes the compressor for a
dimension and a delta, and ``for_time_line`` the one whose messages the network carries.  ``delta_in_bound`` gives the
constant with which a theorem covers it.
"""

import math
from collections.abc import Sequence
from dataclasses import dataclass, replace
from types import ModuleType

import numpy as np

from verify_rates._arguments.spellings import SPARSIFIERS
from verify_rates.solvers._models import compressor_on
from verify_rates.solvers._specs import split_spec
from verify_rates.solvers._tensors import Shapes
from verify_rates.solvers._user_errors import is_own
from verify_rates.solvers.compressors import get_compressor, low_rank
from verify_rates.solvers.compressors._by_tensor import InTiles
from verify_rates.solvers.compressors._wrapped_compressor import wrap_compressor
from verify_rates.solvers.compressors.base import BaseCompressor
from verify_rates.solvers.compressors.blocks import BlockTopK, SampledTopK
from verify_rates.solvers.compressors.common import Identity, RandK, TopK
from verify_rates.solvers.oracle import Compressor

Sparsifier = TopK | RandK | BlockTopK | SampledTopK
CONTRACTIVE, UNBIASED, MASK = "topk", "randk(scaled=true)", "randk"  # the default of each kind
WIDE_MODEL = 2**24  # entries, enough to resolve every delta
NOISIER = 2  # a larger factor in 1 + omega gets a warning
ROUNDING = 1e-12  # relative, of a delta that was computed as k/d


@dataclass(frozen=True)
class Messages:
    """A compressor in every dimension.  A sparsifier always keeps the same fraction delta of the entries.

    Attributes
    ----------
    is_tuned : it is a sparsifier whose k was left open, as in "topk".
    is_mask : it draws a mask that the workers share.
    is_counted : the length of a message depends on the data, so the runs count it.
    meant : the delta that its text asks for, as 0.01 for "topk:1%".  A small problem may have to round that.
    listed : the deltas to which the user has limited the tuning.
    shapes : of the model's tensors, if the problem has layers.
    length : the dimension of the problem that is run.
    """

    compressor: Compressor
    is_tuned: bool = False
    is_mask: bool = False
    is_counted: bool = False
    meant: float | None = None
    shapes: Shapes = ()
    length: int = 0
    listed: tuple[float, ...] = ()

    @classmethod
    def of(cls, given: str | Compressor, d: int, is_mask: bool = False, shapes: Shapes = ()) -> Messages:
        """Read a compressor for the dimension d, from a text such as "sign", "topk" or "topk:10%".

        >>> Messages.of("randk(scaled=true)", 10).at(10, 0.3)
        RandK(k=3, scaled=True)
        """
        is_tuned = False
        if isinstance(given, str):
            name, unnamed, named = split_spec(given, "compressor")
            is_tuned = name.casefold() in SPARSIFIERS and not unnamed and "k" not in named
            if is_tuned:
                # A placeholder makes the text valid.  `at` sets the real k.
                options = ["k=1", *(f"{key}={value}" for key, value in named.items())]
                given = f"{name}({', '.join(options)})"
        compressor = wrap_compressor(get_compressor(given, d))
        compressor.constants(d)  # it refuses a k above d

        # On a small problem k is rounded.  The intended delta shows on a wide model.
        meant = None
        if isinstance(compressor, BlockTopK) and not is_tuned:
            wide = get_compressor(given, WIDE_MODEL * compressor.chunk)
            meant = wide.k / wide.chunk
        elif isinstance(compressor, Sparsifier) and "%" in str(given):
            meant = get_compressor(given, WIDE_MODEL).k / WIDE_MODEL

        # On a model with tensors, top-k in blocks works on square tiles of each tensor.
        tiled = compressor_on(shapes, given, d)
        if isinstance(tiled, InTiles) and not is_tuned:
            return cls(tiled, is_mask=is_mask, length=d)
        is_counted = compressor.bits(d) is None
        return cls(compressor, is_tuned, is_mask, is_counted, meant=meant, shapes=shapes, length=d)

    @property
    def is_sparse(self) -> bool:
        return isinstance(self.compressor, Sparsifier)

    @property
    def description(self) -> str:
        """Its name in the answer."""
        compressor = self.compressor
        if self.is_mask:
            return "a random mask" if self.is_tuned else f"the mask {compressor}"
        if not self.is_tuned:
            return f"the compressor {compressor if hasattr(compressor, 'describe') else compressor.name}"
        if isinstance(compressor, RandK):
            return "scaled rand-k" if compressor.scaled else "rand-k"
        return "top-k" if isinstance(compressor, TopK) else f"the compressor {compressor.name}"

    def nearest_deltas(self, d: int, wanted: list[float]) -> list[float]:
        """Round the wanted deltas to whole numbers of entries, the largest first.

        A given k has its own delta alone, and listed deltas take the place of the wanted ones.
        """
        assert isinstance(self.compressor, Sparsifier)
        size = self._block_size(d)
        counts = (
            {max(1, round(fraction * size)) for fraction in self.listed or wanted}
            if self.is_tuned
            else {self.compressor.k}
        )
        return [count / size for count in sorted(counts, reverse=True)]

    def at(self, d: int, fraction: float) -> Compressor:
        """Return the compressor that keeps at least this fraction of d entries."""
        if not isinstance(self.compressor, Sparsifier):
            return compressor_on(self.shapes, self.compressor, d)
        k = math.ceil(fraction * self._block_size(d) * (1 - ROUNDING))
        if k == self._block_size(d) and not self.is_mask:
            return get_compressor("identity")
        return compressor_on(self.shapes, replace(self.compressor, k=min(k, self._flat_block_size(d))), d, fraction)

    def for_time_line(self, entries: int, fraction: float) -> Compressor | None:
        """Return the compressor whose messages are timed; None for whole vectors.

        Varying lengths are timed as top-k.
        """
        if fraction >= 1 and (self.is_sparse or self.is_counted):
            return None
        if self.is_counted:
            return get_compressor(f"topk:{max(1, round(fraction * entries))}")
        if self.is_in_pieces(entries):
            return InPieces(self.at(self.length, fraction), self.length, entries)
        return self.at(entries, fraction)

    def is_in_pieces(self, entries: int) -> bool:
        """Return whether a model with so many entries is sent in pieces as long as the problem's vectors.

        Nobody knows which fraction a user's compressor keeps of a longer vector, and low_rank would keep a smaller one.
        So would the mask of a quantiser, which rounds ever more entries to 0.
        """
        is_folded = isinstance(self.compressor, low_rank) and not self.shapes
        is_odd_mask = self.is_mask and not isinstance(self.compressor, Sparsifier | Identity)
        return (is_own(self.compressor) or is_folded or is_odd_mask) and not self.is_counted and entries != self.length

    def delta_in_bound(self, d: int, fraction: float, unbiased: bool) -> float | None:
        """Return the delta with which a bound covers the compressor; None if it is outside the bound's class.

        A contractive one has ``E||C(x) - x||^2 <= (1 - delta) ||x||^2``.  An unbiased one with the variance omega is
        contractive too if omega < 1.  A bound for unbiased compressors has ``omega = 1/delta - 1``.
        """
        constants = self.at(d, fraction).constants(d)
        omega = constants.get("omega", math.inf)
        delta = 1 / (1 + omega) if unbiased else max(constants.get("delta", 0.0), 1 - omega)
        return delta if delta > 0 else None

    def warn_of_dimension(self, d: int, entries: int) -> list[str]:
        """Return a warning if a quantiser is far noisier on the timed model than on the problem that is run."""
        if self.is_sparse or self.shapes or is_own(self.compressor) or entries <= d:
            return []
        in_runs, on_model = (self.compressor.constants(size).get("omega", 0) for size in (d, entries))
        if 1 + on_model <= NOISIER * (1 + in_runs):
            return []
        return [
            f"Warning: {self.description} has the variance bound omega = {in_runs:.3g} in these runs, "
            f"but {on_model:.3g} on a model of the timed size, which may need far more steps"
        ]

    def _block_size(self, d: int) -> int:
        """Return the number of entries of which k are kept.  On a model with tensors, blocks are square tiles."""
        if self.shapes and isinstance(self.compressor, BlockTopK):
            return self.compressor.chunk**2
        return self._flat_block_size(d)

    def _flat_block_size(self, d: int) -> int:
        return self.compressor.size(d) if isinstance(self.compressor, BlockTopK) else d


@dataclass(frozen=True)
class InPieces(BaseCompressor):
    """Prices a compressor for a model with so many ``entries``, which is sent in pieces of the run's length."""

    single: Compressor
    length: int
    entries: int

    def __post_init__(self) -> None:
        vars(self)["name"] = self.single.name  # on the class, a name would enter the catalogue

    @property
    def k(self) -> int | None:
        """The entries of a mask, if the compressor names them."""
        kept = getattr(self.single, "k", None)
        return kept and round(kept * self.entries / self.length)

    @property
    def _piece_length(self) -> int:
        """``traffic`` counts the entries of a mask without a formula on one piece."""
        return self.length

    def rows(self, v: np.ndarray, gens: Sequence[np.random.Generator], xp: ModuleType) -> np.ndarray:
        padded = np.pad(v, ((0, 0), (0, -v.shape[1] % self.length)))
        pieces = np.hsplit(padded, padded.shape[1] // self.length)
        return np.hstack([self.single(piece, list(gens), xp) for piece in pieces])[:, : v.shape[1]]

    def classes(self, d: int) -> dict[str, float]:
        """Relative errors are those of one piece, and absolute ones add up."""
        of_piece = self.single.constants(self.length)
        return of_piece | ({"Delta2": of_piece["Delta2"] * math.ceil(d / self.length)} if "Delta2" in of_piece else {})

    def bits(self, d: int) -> float | None:
        of_piece = self.single.bits(self.length)
        return of_piece and of_piece * d / self.length

    def describe(self) -> str:
        return f"{self.single} in pieces of {self.length} entries"
