"""What is known of a linear map M at several vectors: of a mixing matrix, a product of such, or a quadratic's.

A symmetric M with its eigenvalues in [low, high] has ``<(M - low) u, (M - high) u> <= 0`` for every u.  A map of norm
at most s has ``|M u|^2 - s^2 |u|^2 <= 0``.  For example, eigenvalues in [0, 1] give ``|M u|^2 <= <u, M u>``.

If one M is applied to u_1, ..., u_k, this holds for all their combinations.  So the k by k matrix of such products is
negative semidefinite, and its multiplier in a proof is a semidefinite matrix.  Symmetry adds the equations
``<M u_i, u_j> = <u_i, M u_j>``.

``MatrixFacts.entry`` is one product.  ``of_latest`` gives the entries and the equations that a new call adds.
"""

from collections.abc import Iterator, Sequence
from fractions import Fraction
from typing import NamedTuple

from verify_rates.theory._symbolic.scripts.products import Condition, Name, Products, product
from verify_rates.theory._symbolic.vectors.algebra import ZERO, Vec


class Mixing(NamedTuple):
    """A call of a linear map, such as gossip: a vector before and after it."""

    call: int
    before: Vec
    after: Vec


class MatrixFacts(NamedTuple):
    """``<(M - low) u, (M - high) v> - square <u, v>`` is negative semidefinite, as a matrix over all u and v.

    Attributes
    ----------
    name : that of the entries, and what tells this map from others.
    symmetry, of_symmetry : ``M' = symmetry M`` unless that is 0, and the name of these equations.
    """

    name: Name
    low: Fraction = ZERO
    high: Fraction = ZERO
    square: Fraction = ZERO
    symmetry: int = 0
    of_symmetry: str = "symmetry"

    def entry(self, u: Mixing, v: Mixing) -> Products:
        """Of that matrix."""
        shifted = product(u.after - self.low * u.before, v.after - self.high * v.before)
        return shifted - self.square * product(u.before, v.before)

    def of_latest(self, calls: Sequence[Mixing], block: int | None = None) -> Iterator[Condition]:
        """What the last call has to do with itself and with the earlier ones, in one Gram block or in all."""
        for row, u in enumerate(calls):
            v = calls[-1]
            numbers = (u.call, v.call) if block is None else (u.call, v.call, block)
            form = (1 if u is v else 2) * self.entry(u, v)
            yield Condition((self.name[0], *numbers), form, None, block, False, (row, len(calls) - 1), self.name)
            if self.symmetry < 0 or (self.symmetry and u is not v):
                asymmetry = product(u.after, v.before) - self.symmetry * product(u.before, v.after)
                yield Condition((self.of_symmetry, *numbers), asymmetry, block=block, signed=False)
