"""The calls of gossip in a round, and what their matrices satisfy."""

from __future__ import annotations

import itertools
from collections.abc import Iterator, Sequence
from fractions import Fraction
from typing import NamedTuple

from verify_rates.theory.symbolic._scripts._points import AskedPoints
from verify_rates.theory.symbolic._scripts._products import (
    NOTHING,
    SETTLED_DEVIATIONS,
    Condition,
    Name,
    Products,
    product,
)
from verify_rates.theory.symbolic._scripts.script import (
    deviations,
    means,
)
from verify_rates.theory.symbolic.assumptions.setting import Setting
from verify_rates.theory.symbolic.vectors.algebra import ONE, ZERO, Vec, combination


class Mixing(NamedTuple):
    """A call of a linear map, such as gossip: a vector before and after it."""

    call: int
    before: Vec
    after: Vec


class MixedPoints(AskedPoints):
    """With ``one_matrix`` all calls of gossip share their matrix.  Otherwise each may have its own."""

    def __init__(self, setting: Setting, one_matrix: bool = False) -> None:
        super().__init__(setting)
        self.one_matrix = one_matrix
        self.conditions: list[Condition] = []
        self.calls = 0
        self.mixings: list[Mixing] = []  # of one matrix, with independent arguments
        self.window: list[Mixing] = []  # vectors that no matrix of this round has touched, and their images so far
        self._matrices: list[int] = []  # of this round: their first calls
        self._untouched = 0  # the unknowns below this number were made before these matrices

    def _next_call(self) -> int:
        self.calls += 1
        return self.calls - 1

    def _mixed(self, call: int, v: Vec) -> Vec:
        """The matrix does not depend on the draws, so its spectrum bounds every block by itself."""
        if not v.dev or not (self.setting.mixing or self.setting.consensus):
            return v
        shares = combination(v.dev, [earlier.before.dev for earlier in self.mixings])
        if shares is not None:
            return means(v) + sum((c * self.mixings[k].after for k, c in shares.items()), NOTHING)
        mixing = Mixing(call, deviations(v), self.unknown(v, mean=False))
        is_shared = self.one_matrix or bool(self.setting.consensus)
        if is_shared:
            self.mixings.append(mixing)
        for block in self._blocks_of(mixing):
            if not self.setting.mixing:
                self.matrix_conditions += self._shrinking(("norm", self._matrices[-1]), self.mixings, block, ONE, True)
            elif is_shared:
                self.matrix_conditions += self._of_one_matrix(block)
            else:
                self.conditions.append(Condition(("gossip", call, block), self._sector(mixing, mixing), block=block))
        return means(v) + mixing.after

    def _blocks_of(self, mixing: Mixing) -> range:
        return range(SETTLED_DEVIATIONS, SETTLED_DEVIATIONS + 1 + self.past.of(mixing.after).own)

    def _sector(self, first: Mixing, second: Mixing) -> Products:
        """``<(W - low) u, (W - high) v>``.  As a matrix over all u and v, it is negative semidefinite."""
        low, high = self.setting.mixing or (ZERO, ZERO)
        return product(first.after - low * first.before, second.after - high * second.before)

    def _of_one_matrix(self, block: int) -> Iterator[Condition]:
        """What the latest call of gossip has to do with itself and with the earlier ones."""
        *earlier, latest = (mixing for mixing in self.mixings if block in self._blocks_of(mixing))
        column = len(earlier)
        for row, other in enumerate([*earlier, latest]):
            numbers = (other.call, latest.call, block)
            sector = (1 if other is latest else 2) * self._sector(other, latest)
            matrix: Name = ("sector", *self._matrices[-1:])
            yield Condition(("sector", *numbers), sector, None, block, False, (row, column), matrix)
            if other is not latest:
                asymmetry = product(other.after, latest.before) - product(other.before, latest.after)
                yield Condition(("symmetry", *numbers), asymmetry, block=block, signed=False)

    # --- matrices that change ----------------------------------------------------------------------------------------

    def _mixed_by_changing(self, call: int, v: Vec, is_new: bool) -> Vec:
        """The matrices count as settled, since they ignore the draws.  Every new one also mixes the window's images."""
        if is_new:
            if not self._matrices:
                self._untouched = next(self.unknowns)
            self._matrices.append(call)
            self.mixings = []
        mixed = self._mixed(call, v)
        if is_new:
            self.window = [one._replace(after=self._mixed(self._next_call(), one.after)) for one in self.window]
        is_untouched = len(self._matrices) == 1 and max(v.dev, default=0) < self._untouched
        if is_untouched and self.mixings and self.mixings[-1].call == call:
            self.window.append(self.mixings[-1])
        return mixed

    def _shrinking(
        self, matrix: Name, mixings: Sequence[Mixing], block: int, factor: Fraction, only_last: bool = False
    ) -> Iterator[Condition]:
        """``<W u, W v> - factor <u, v>`` is negative semidefinite, as a matrix over all u and v."""
        members = [mixing for mixing in mixings if block in self._blocks_of(mixing)]
        for (row, u), (column, v) in itertools.combinations_with_replacement(enumerate(members), 2):
            if not only_last or column == len(members) - 1:
                form = (1 if u is v else 2) * (product(u.after, v.after) - factor * product(u.before, v.before))
                yield Condition((matrix[0], u.call, v.call, block), form, None, block, False, (row, column), matrix)

    def end_round(self) -> None:
        """The product of the round's matrices has contracted all that was known before them."""
        for block in sorted({block for mixing in self.window for block in self._blocks_of(mixing)}):
            left = ONE - (self.setting.consensus or ZERO)
            self.matrix_conditions += self._shrinking(("window", self._matrices[0]), self.window, block, left)
        self.window, self._matrices = [], []
