"""The unknowns of a worst case, and the conditions on them.

Worker i's vector is a mean plus a deviation, and the deviations add up to 0 over the workers.  Both are combinations of
unknown basis vectors, with the coefficients m and q.  The squared norm, averaged over the workers, is ``m'Gm + q'Dq``
with two Gram matrices G and D.  A :class:`Form` is affine in such squares and in unknown scalars, such as function
values.

``Unknowns`` is the base of the *worlds* that answer a step's operations (*words*) with unknowns.  ``basis`` and
``scalar`` make new ones.  ``constrain`` states that a form is at most 0, ``equate`` that it is 0, and ``vanish`` that a
vector is 0.
"""

import math
from collections import Counter
from collections.abc import Callable, Hashable
from dataclasses import dataclass, field
from fractions import Fraction

from verify_rates.solvers.words import World
from verify_rates.theory._sdp.rows import Row, RowKind, as_row
from verify_rates.theory._symbolic.assumptions.setting import Setting
from verify_rates.theory._symbolic.interpreters.draw_dependence import Past
from verify_rates.theory._symbolic.vectors.algebra import ONE, Form, Vec, literal, sqnorm


@dataclass
class Unknowns(World):
    """Basis vectors, scalars and conditions.  Every unknown has a unit: its size where positions have size 1.

    Attributes
    ----------
    past : on which draws the unknowns depend.
    constraints : labels and scalars that are at most 0.
    equalities : labels and scalars that are 0.  They have no constant.
    semidefinite : matrices without constants, each as its lower triangle.
    replaced : means that an equation gives as a combination of the others.
    idle : the means and the deviations that may be 0 without any loss.
    blocks : the block of coordinates in which a mean lies.
    modes : the eigenspace of the mixing matrix in which a deviation lies.
    relaxed : why the value is only an upper bound.
    whole : the world holds a whole run, and ``finish`` will be called.
    script : how the coins of this branch are to fall.
    tosses : the coins of this branch so far, each with its probability.
    plain : a run on a quadratic in one dimension is an instance.
    minimiser : x*.
    """

    setting: Setting
    reading = "the worst case"
    literal = staticmethod(literal)
    past: Past = field(default_factory=Past, kw_only=True)
    mean_units: list[float] = field(default_factory=list)
    dev_units: list[float] = field(default_factory=list)
    scalar_units: list[float] = field(default_factory=list)
    constraints: list[tuple[str, Form]] = field(default_factory=list)
    equalities: list[tuple[str, Form]] = field(default_factory=list)
    semidefinite: list[list[list[Form]]] = field(default_factory=list)
    replaced: dict[int, Vec] = field(default_factory=dict)
    idle: tuple[frozenset[int], ...] = (frozenset(), frozenset())
    blocks: dict[int, int] = field(default_factory=dict)
    modes: dict[int, int] = field(default_factory=dict)
    relaxed: str = ""
    whole: bool = False
    script: tuple[bool, ...] = ()
    tosses: list[tuple[Fraction, bool]] = field(default_factory=list)
    _calls: Counter[Hashable] = field(default_factory=Counter)
    _choices: dict[Hashable, Vec] = field(default_factory=dict)
    plain: bool = field(default=False, init=False)
    minimiser: Vec = field(default_factory=Vec, init=False)

    # --- unknowns ----------------------------------------------------------------------------------------------------

    def basis(self, unit: float, shared: bool = True, mean: bool = True, dev: bool = True) -> Vec:
        """A new unknown vector of the given size.  Its mean has one basis vector in every block."""
        vector = Vec(shared=shared)
        for block in range(self.setting.blocks if mean else 0):
            k = len(self.mean_units)
            vector.mean[k] = ONE
            self.blocks[k] = block
            self.mean_units.append(unit)
        if dev and not shared and self.setting.n != 1:
            vector.dev = {len(self.dev_units): ONE}
            self.dev_units.append(unit)
        return vector

    def scalar(self, unit: float) -> Form:
        """A new unknown number of the given size."""
        self.scalar_units.append(unit)
        return Form(f={len(self.scalar_units) - 1: ONE})

    def once(self, call: Hashable, choose: Callable[[], Vec]) -> Vec:
        """A choice that must not foresee later coins.

        The step runs again for every branch, and branches share the choice until they part.
        """
        place = call, tuple(self.tosses)
        self._calls[self.script, place] += 1
        occasion = place, self._calls[self.script, place]
        if occasion not in self._choices:
            self._choices[occasion] = choose()
        return self._choices[occasion]

    # --- sizes and products ------------------------------------------------------------------------------------------

    def size(self, v: Vec) -> float:
        """The largest coefficient of a vector, times its unit."""
        sizes = [abs(c.numerator / c.denominator) * self.mean_units[k] for k, c in v.mean.items()]
        sizes += [abs(float(c)) * self.dev_units[k] for k, c in v.dev.items()]
        return max(sizes, default=0.0)

    def form_size(self, form: Form) -> float:
        """The same for a scalar.  Its constant does not count."""
        sizes = [abs(float(c)) * self.scalar_units[k] for k, c in form.f.items()]
        sizes += [abs(float(c)) * self.size(v) ** 2 for c, v in form.squares]
        return max(sizes, default=0.0)

    def sqnorm(self, v: Vec) -> Form:
        return sqnorm(v)

    def inner(self, a: Vec, b: Vec) -> Form:
        """A difference of two squares.

        Both vectors get the same size first, so that the squares are as large as the product.
        """
        size_a = self.size(a)
        size_b = self.size(b)
        if not (size_a and size_b):
            return 0 * self.sqnorm(a + b)
        balance = Fraction(2) ** round(math.log2(size_b / size_a) / 2)
        a = a * balance
        b = b / balance
        return (self.sqnorm(a + b) - self.sqnorm(a - b)) / 4

    def in_block(self, v: Vec, block: int) -> Vec:
        """The projection of a mean on one block of coordinates."""
        return Vec({k: c for k, c in v.mean.items() if self.blocks[k] == block}, shared=v.shared)

    # --- conditions --------------------------------------------------------------------------------------------------

    def constrain(self, label: str, form: Form, kind: RowKind = RowKind.OTHER, points: tuple[int, ...] = ()) -> None:
        """State that a scalar is at most 0."""
        self.constraints.append((Row(label, kind, points), form))

    def equate(self, name: str, form: Form, kind: RowKind = RowKind.OTHER) -> None:
        """State that a scalar is 0."""
        if form.const:
            self.constraints.append((Row(f"{name} (at most)", kind, is_half=True), form))
            self.constraints.append((Row(f"{name} (at least)", kind, is_half=True), -form))
        else:
            self.equalities.append((name, form))

    def vanish(self, v: Vec) -> None:
        """State that a shared vector is 0.

        We solve for one of its basis vectors, because ``||v||^2 = 0`` would leave no interior.
        """
        for block in range(self.setting.blocks):
            piece = self.reduced(self.in_block(v, block))
            if piece.mean:
                _, pivot = max((abs(c) * self.mean_units[k], k) for k, c in piece.mean.items())
                self.replaced[pivot] = Vec({pivot: ONE}) - piece / piece.mean[pivot]

    def reduced(self, v: Vec) -> Vec:
        """The same vector without the basis vectors that were replaced."""
        for k, replacement in self.replaced.items():  # a later replacement contains no earlier one
            if k in v.mean:
                v = v + Vec(replacement.mean | {k: -ONE}, shared=v.shared) * v.mean[k]
        return v

    @property
    def forms(self) -> list[Form]:
        """The scalars of all stated conditions."""
        labelled = [form for _, form in (*self.constraints, *self.equalities)]
        entries = [form for matrix in self.semidefinite for row in matrix for form in row]
        return labelled + entries

    def conditions_of(self, kind: RowKind) -> list[Form]:
        """The scalars of the inequalities of one kind."""
        return [form for label, form in self.constraints if as_row(label).kind is kind]

    def needs_whole(self, word: str) -> None:
        """Refuse a word outside the worst case of a whole run."""
        if not self.whole:
            self.refuse(word, "it works only over a given number of steps, from a standard or a free start")
