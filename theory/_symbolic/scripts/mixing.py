"""The calls of gossip in a round, and what their matrices satisfy.

Gossip multiplies the workers' vectors by a mixing matrix W.  It keeps their mean, so only the deviations u from the
mean change, and W u is a new unknown vector.  Eigenvalues in [low, high] give ``<(W - low) u, (W - high) u> <= 0``.
For [-s, s], that is ``|W u|^2 <= s^2 |u|^2``.  W ignores the random draws, so this holds by itself for each *block*:
the part of u that was known at the start of the round, and the part that each later draw adds.

If the matrices change from step to step, their product over a round need only satisfy
``|W_m ... W_1 u|^2 <= (1 - consensus) |u|^2``.  The *window* follows such vectors u through the round.

``_mixed`` answers one call, with the conditions of ``matrix_facts.py``.  ``_mixed_by_changing`` also moves the window
on, and ``end_round`` states its contraction.
"""

import sys
from collections.abc import Sequence

from verify_rates.theory._symbolic.assumptions.setting import Setting
from verify_rates.theory._symbolic.scripts.matrix_facts import MatrixFacts, Mixing
from verify_rates.theory._symbolic.scripts.points import AskedPoints
from verify_rates.theory._symbolic.scripts.products import (
    NOTHING,
    SETTLED_DEVIATIONS,
    Condition,
)
from verify_rates.theory._symbolic.scripts.script import (
    deviations,
    means,
)
from verify_rates.theory._symbolic.vectors.algebra import ONE, ZERO, Vec, combination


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
        facts = self._facts()
        for block in self._blocks_of(mixing):
            if is_shared:
                self.matrix_conditions += facts.of_latest(self._in_block(self.mixings, block), block)
            else:
                self.conditions.append(Condition(("gossip", call, block), facts.entry(mixing, mixing), block=block))
        return means(v) + mixing.after

    def _blocks_of(self, mixing: Mixing) -> range:
        return range(SETTLED_DEVIATIONS, SETTLED_DEVIATIONS + 1 + self.past.of(mixing.after).own)

    def _in_block(self, mixings: Sequence[Mixing], block: int) -> list[Mixing]:
        return [mixing for mixing in mixings if block in self._blocks_of(mixing)]

    def _facts(self) -> MatrixFacts:
        """Of the latest matrix: its spectrum, or else its norm."""
        if self.setting.mixing:
            return MatrixFacts(("sector", *self._matrices[-1:]), *self.setting.mixing, symmetry=1)
        return MatrixFacts(("norm", self._matrices[-1]), square=ONE)

    # --- matrices that change ----------------------------------------------------------------------------------------

    def _mixed_by_changing(self, call: int, v: Vec, is_new: bool) -> Vec:
        """The matrices count as settled, since they ignore the draws.  Every new one also mixes the window's images."""
        if is_new:
            if not self._matrices:
                self._untouched = next(self.unknowns)
                self.unknowns = iter(range(self._untouched, sys.maxsize))  # certificates in letters name them by number
            self._matrices.append(call)
            self.mixings = []
        mixed = self._mixed(call, v)
        if is_new:
            self.window = [one._replace(after=self._mixed(self._next_call(), one.after)) for one in self.window]
        is_untouched = len(self._matrices) == 1 and max(v.dev, default=0) < self._untouched
        if is_untouched and self.mixings and self.mixings[-1].call == call:
            self.window.append(self.mixings[-1])
        return mixed

    def end_round(self) -> None:
        """The product of the round's matrices has contracted all that was known before them."""
        for block in sorted({block for mixing in self.window for block in self._blocks_of(mixing)}):
            facts = MatrixFacts(("window", self._matrices[0]), square=ONE - (self.setting.consensus or ZERO))
            members = self._in_block(self.window, block)
            for count in range(1, len(members) + 1):
                self.matrix_conditions += facts.of_latest(members[:count], block)
        self.window, self._matrices = [], []
