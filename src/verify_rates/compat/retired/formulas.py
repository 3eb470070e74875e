"""The released world of formulas, as words on top of their scripts."""

from __future__ import annotations

from collections.abc import Mapping

from verify_rates.solvers.words import World
from verify_rates.theory._closed_forms.field import Combination, Quotient
from verify_rates.theory._closed_forms.forms import Form, Part, Vector, part_of
from verify_rates.theory._closed_forms.round_inequalities import Fact, NamedWorld, setting_in_letters
from verify_rates.theory._closed_forms.symbolic_round import Problem
from verify_rates.theory._symbolic.scripts.script import Call, Word
from verify_rates.theory._symbolic.vectors.algebra import exact, literal


class LetterWorld(NamedWorld, World):
    """The words on exact vectors.  Every answer of an oracle is a new vector."""

    reading = "a formula"

    def __init__(self, problem: Problem, constants: Mapping[str, Quotient], origin: Vector | None = None) -> None:
        super().__init__(setting_in_letters(constants, problem.one_worker), problem.L)
        self.constants = constants
        self._origin = origin or Combination()

    @staticmethod
    def literal(number: float) -> Quotient:
        return Quotient.of(exact(literal(number)))

    def _called(self, word: Word, v: Vector) -> Vector:
        argument = self.unnamed(v)
        return self.named(self.answer(Call(word, argument), argument))

    def point(self, x: Vector) -> int:
        return super().point(x - self._origin)

    def grad(self, x: Vector) -> Vector:
        return self._called(Word.FULL_GRAD, x - self._origin)

    full_grad = grad

    def mean(self, v: Vector) -> Vector:
        return part_of(v, Part.MEAN)

    def spread(self, v: Vector) -> Vector:
        return v

    def delay(self, q: tuple[Vector, ...], v: Vector) -> tuple[tuple[Vector, ...], Vector]:
        return ((*q[1:], v), q[0]) if q else (q, v)

    def compress(self, v: Vector) -> Vector:
        return self._called(Word.COMPRESS, v) if self.constants["epsilon"] else v

    def gossip(self, v: Vector) -> Vector:
        if not self.constants["s"]:
            return self.mean(v)
        return self.mean(v) + self._called(Word.GOSSIP, part_of(v, Part.DEVIATION))

    def between(self, j: int, k: int) -> Form:
        """The inequality of two points."""
        return self.all_facts().get(Fact("I", (j, k)), Combination())
