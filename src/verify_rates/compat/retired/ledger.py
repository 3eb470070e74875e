"""One inequality of a rate over the vectors that a reader knows: fields, gradients, noises, errors and mixtures.

A random vector is its expectation given the state (stage 0), plus one innovation for each draw (stages 1, 2, ...).  The
stages are orthogonal.  An innovation is *local* if it depends on the draw only through its own worker.  Then its mean
has the share 1/n of every product, and its deviations have the rest.
"""

from __future__ import annotations

import enum
from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from fractions import Fraction
from functools import cached_property
from typing import NamedTuple

from verify_rates.errors import Unsupported
from verify_rates.solvers._tracing.latex import symbol
from verify_rates.theory._lyapunov.rounds.scripted_round import ScriptedRound
from verify_rates.theory._symbolic.scripts.random_round import SETTLED_DEVIATIONS, Condition, Products, RandomRound
from verify_rates.theory._symbolic.scripts.script import combined, deviations, means
from verify_rates.theory._symbolic.vectors.algebra import ONE, Coefficients, Vec, combination, echelon, transposed


class Side(enum.IntEnum):
    """A part of a per-worker vector.  Squares are completed in this order."""

    MEAN = 0
    DEVIATION = 1
    WHOLE = 2


class Role(enum.Enum):
    """Where a vector comes from."""

    FIELD = enum.auto()
    GRADIENT = enum.auto()
    NOISE = enum.auto()
    ERROR = enum.auto()
    MIXTURE = enum.auto()


class Atom(NamedTuple):
    """A vector with a name.  ``number`` is its place in the state, its point, or its count among its like.

    ``source`` is the point of a gradient, what was compressed or mixed, or what is taken off a field.
    """

    role: Role
    number: int
    vector: Vec
    source: Vec | None = None


class Column(NamedTuple):
    """A side of an atom."""

    side: Side
    atom: int


class Term(NamedTuple):
    """``weight * E mean_i <left_i, right_i>`` over the atoms, in one stage or in all."""

    weight: Fraction
    left: Vec
    right: Vec
    stage: int | None = None


class Expansion(NamedTuple):
    """The coefficients of the products of two columns by stage, and those of the function values by point."""

    products: dict[tuple[int, Column, Column], Fraction]
    values: Coefficients


def side_of(v: Vec, side: Side) -> Coefficients:
    """The coefficients of the mean or of the deviation."""
    return v.dev if side is Side.DEVIATION else v.mean


def stage_of(condition: Condition) -> int | None:
    """The one stage in which a condition counts, if there is one."""
    return None if condition.block is None else condition.block - SETTLED_DEVIATIONS


class Ledger:
    """The atoms of a world that began with the state ``places``."""

    def __init__(self, scripted: ScriptedRound, world: RandomRound, places: Sequence[Vec]) -> None:
        self.round = scripted
        self.world = world
        self.places = places
        self.n = world.setting.n
        later = sorted([*self._gradients(), *self._answers()], key=lambda atom: _newest(atom.vector))
        self.atoms = [*self._fields(), *later]

    # --- the atoms ---------------------------------------------------------------------------------------------------

    @property
    def reference(self) -> Vec:
        """What positions are counted from: x*, or else the mean model."""
        return self.world.origin if self.world.setting.minimiser else means(self.places[self.round.model])

    def _fields(self) -> Iterator[Atom]:
        order = sorted(range(len(self.places)), key=lambda k: k != self.round.model)
        for k in order:
            offset = self.reference if self.round.start[k] else None
            yield Atom(Role.FIELD, k, self.places[k] if offset is None else self.places[k] - offset, offset)

    def _gradients(self) -> Iterator[Atom]:
        return (Atom(Role.GRADIENT, k, point.g, point.x) for k, point in enumerate(self.world.points))

    def _answers(self) -> Iterator[Atom]:
        """The first condition of each call shows its answer, and its argument."""
        counts: dict[Role, int] = defaultdict(int)
        calls = set()
        for condition in self.world.conditions:
            kind, call, *_ = condition.name
            if call not in calls:
                calls.add(call)
                role, vector, source = self._answer(str(kind), condition.form)
                counts[role] += 1
                yield Atom(role, counts[role], vector, source)

    def _answer(self, kind: str, form: Products) -> tuple[Role, Vec, Vec | None]:
        (_, left, right), *others = form.terms
        if kind == "noise":
            return Role.NOISE, left, None
        if kind in ("compressor", "absolute"):
            return Role.ERROR, left, others[0][1] if others else None
        if kind != "gossip" or self.world.setting.mixing is None:
            raise Unsupported(f"a short proof with conditions of the kind {kind!r}; the certificate has them")
        low, high = self.world.setting.mixing
        source = deviations(left - right) / (high - low)
        return Role.MIXTURE, left + low * source, source

    def field_name(self, place: int) -> str:
        """A place of the state in LaTeX.  The items of a queue count from the oldest, which is 0."""
        names = self.round.names
        is_queue = self.round.question.method.kinds[names[place]].is_queue
        return symbol(names[place]) + f"[{place - names.index(names[place])}]" * is_queue

    # --- vectors over the atoms --------------------------------------------------------------------------------------

    @cached_property
    def _unknowns(self) -> list[dict[int, Coefficients]]:
        """For the means and the deviations: each unknown of the world over the first atoms that are independent."""
        tables = []
        for side in (Side.MEAN, Side.DEVIATION):
            vectors = [side_of(atom.vector, side) for atom in self.atoms]
            basis = list(echelon(transposed(vectors)))
            table = {}
            for k in {k for vector in vectors for k in vector}:
                shares = combination({k: ONE}, [vectors[j] for j in basis])
                if shares is not None:
                    table[k] = {basis[j]: c for j, c in shares.items() if c}
            tables.append(table)
        return tables

    def named(self, v: Vec) -> Vec:
        """A vector of the world over the atoms."""
        try:
            mean, deviation = (
                combined((c, table[k]) for k, c in part.items())
                for part, table in zip((v.mean, v.dev), self._unknowns, strict=True)
            )
        except KeyError:
            raise Unsupported("a short proof of this method: one of its vectors has no name") from None
        return Vec(mean, deviation, False)

    def terms(self, form: Products, stage: int | None = None) -> list[Term]:
        """The products of a form."""
        meeting = ((c, u, v) for c, u, v in form.terms if (u.mean and v.mean) or (u.dev and v.dev))
        return [Term(c, self.named(u), self.named(v), stage) for c, u, v in meeting]

    def values(self, form: Products) -> Coefficients:
        """The function values of a form.  They are counted from the value at x*."""
        at_minimiser = self.world.setting.minimiser
        return combined(
            (c, {k: ONE}) for c, k in form.values if not (at_minimiser and self.is_reference(self.world.points[k].x))
        )

    def is_reference(self, v: Vec) -> bool:
        return v.key == self.reference.key

    # --- stages ------------------------------------------------------------------------------------------------------

    @cached_property
    def stages(self) -> list[range]:
        """For each atom, the stages in which it is not 0.  A draw has only its own."""
        past, stages = self.world.past, []
        for atom in self.atoms:
            own = past.of(atom.vector).own
            is_draw = atom.role is not Role.FIELD and any(
                past.origins[Side.MEAN][k].draw is not None for k in atom.vector.mean
            )
            stages.append(range(own if is_draw else 0, own + 1))
        return stages

    @cached_property
    def _communicated(self) -> list[int]:
        """For each atom, how many draws of the other workers it has seen."""
        return [self.world.past.of(atom.vector).everyone for atom in self.atoms]

    def share(self, side: Side, stage: int) -> Fraction:
        """The factor between a product of two sides and that of their columns."""
        if side is Side.WHOLE or not stage or self.world.past.draws[stage - 1].shared:
            return ONE
        return Fraction(1, self.n or 1) if side is Side.MEAN else 1 - Fraction(1, self.n or 1)

    def _columns(self, v: Vec, side: Side, stage: int) -> list[tuple[Column, Fraction]]:
        return [
            (Column(Side.WHOLE if self._communicated[k] < stage else side, k), c)
            for k, c in side_of(v, side).items()
            if stage in self.stages[k]
        ]

    def expanded(self, terms: Iterable[Term]) -> dict[tuple[int, Column, Column], Fraction]:
        """The coefficients of the products of columns.  The first column of a pair is not after the second."""
        total: dict[tuple[int, Column, Column], Fraction] = defaultdict(Fraction)
        for weight, left, right, only in terms:
            for stage in range(len(self.world.past.draws) + 1) if only is None else (only,):
                for side in (Side.MEAN, Side.DEVIATION):
                    others = self._columns(right, side, stage)
                    for first, a in self._columns(left, side, stage) if others else ():
                        factor = weight * self.share(side, stage) * a
                        for second, b in others:
                            total[stage, min(first, second), max(first, second)] += factor * b
        return {key: c for key, c in total.items() if c}

    def expansion(self, form: Products, stage: int | None = None) -> Expansion:
        """A form of the world, multiplied out."""
        return Expansion(self.expanded(self.terms(form, stage)), self.values(form))


def _newest(v: Vec) -> int:
    return max([*v.mean, *v.dev], default=-1)
