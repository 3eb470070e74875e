"""A proof whose parameters are symbols (*letters*), its region, and the exact check of both.

A ``LetterProof`` is the identity ``factor * V - V+ = weighted facts + weighted squares`` for one round.  V is a
Lyapunov function, and a *fact* is a quantity that the assumptions make nonnegative.  Where all weights are nonnegative,
it gives ``V+ <= factor * V``.  The weights are rational functions of the letters.

A ``Theorem`` adds the region: a *box* of intervals, and polynomials that must be positive.  Its *mode* is the instance
that attains the factor.  ``Theorem.holds`` multiplies the identity out, sees that all weights are positive at one point
of the region, and proves that no polynomial factor of a weight changes its sign there.
"""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass

from verify_rates.theory._closed_forms.field import Combination, Point, Quotient, combine, total
from verify_rates.theory._closed_forms.forms import Form, Square, squares_of
from verify_rates.theory._closed_forms.instances import Mode, Substitution, huber_margins
from verify_rates.theory._closed_forms.signs import Box, follows, sign
from verify_rates.theory._closed_forms.symbolic_round import LetterRound, Role


@dataclass(frozen=True)
class LetterProof:
    """``factor*V - V+ = weighted facts + squares``.  V is its squares plus its weighted gaps.

    In a worst case, V is the first squared distance, and V+ is the last gap.

    Attributes
    ----------
    weights : of the gaps in V and of the facts, by the number of their unknown.
    """

    round: LetterRound
    factor: Quotient
    lyapunov: Sequence[Square]
    weights: Combination[int]
    squares: Sequence[Square]

    @staticmethod
    def of(letter_round: LetterRound, factor: Quotient, coefficients: Combination[int]) -> LetterProof | None:
        """The proof with the shortest multiple of these coefficients; None if its squares cannot be completed."""
        unknowns = letter_round.unknowns
        weights = [c for k, c in coefficients.items() if unknowns[k].role is not Role.PRODUCT]
        scales = [coefficients[0], *weights * (not letter_round.problem.is_worst_case)]
        if not coefficients[0]:
            return None
        scaled = min((coefficients / scale for scale in scales), key=lambda multiple: multiple.size)
        products = Combination({pair: c for k, c in scaled.items() if (pair := unknowns[k].pair)})
        lyapunov = squares_of(products)
        squares = squares_of(combine(scaled, letter_round.remainders(factor)))
        if lyapunov is None or squares is None:
            return None
        of_facts = Combination({k: c for k, c in sorted(scaled.items()) if unknowns[k].role is not Role.PRODUCT})
        proof = LetterProof(letter_round, factor, lyapunov, of_facts, squares)
        return proof if proof.bounds_model else None

    @property
    def bounds_model(self) -> bool:
        """Whether V has a square of the model alone."""
        alone = [set(square.vector) for square in self.lyapunov]
        return all({atom} in alone for atom in self.round.kept if atom.is_model)

    @property
    def signed(self) -> list[Quotient]:
        """What must not be negative."""
        return [*(square.weight for square in (*self.lyapunov, *self.squares)), *self.weights.values()]

    def holds_at(self, point: Point) -> bool:
        """Whether all of that is positive at a point."""
        return all(weight.at(point) > 0 for weight in self.signed)

    def _lyapunov_at(self, end: int) -> Form:
        features = self.round.features(end)
        return total(Square(weight, combine(vector, features)).form for weight, vector in self.lyapunov)

    @property
    def is_identity(self) -> bool:
        """Whether both sides are the same rational function, from the squares as they are printed."""
        remainders = self.round.remainders(self.factor)
        if self.round.problem.is_worst_case:
            is_distance = len(self.lyapunov) == 1 and not self.lyapunov[0].weight - 1
            falls = remainders[0] * int(is_distance)
        else:
            falls = self._lyapunov_at(0) * self.factor - self._lyapunov_at(1)
        return not falls + combine(self.weights, remainders) - total(square.form for square in self.squares)

    def polynomials(self) -> Iterator[Quotient]:
        """The factors that must keep their sign.

        A factor with an even power may vanish in the weight of a square of the remainder, which is continuous.
        """
        for weight in [*(square.weight for square in self.lyapunov), *self.weights.values(), self.factor]:
            yield from (polynomial for polynomial, _ in weight.factored().powers)
        for c in (c for square in self.lyapunov for c in square.vector.values()):
            yield from (polynomial for polynomial, power in c.factored().powers if power < 0)
        for square in self.squares:
            yield from (polynomial for polynomial, power in square.weight.factored().powers if power % 2)


@dataclass(frozen=True)
class Theorem:
    """For letters inside the box with positive ``conditions``, the proof holds, and the mode has its factor.

    Attributes
    ----------
    substitution : the letters that are not in the box, as functions of those that are.
    inside : a point of the region, which fixes the sign with which each polynomial is written.
    """

    proof: LetterProof
    mode: Mode
    substitution: Substitution
    box: Box
    conditions: Sequence[Quotient]
    inside: Point

    @staticmethod
    def of(proof: LetterProof, mode: Mode, substitution: Substitution, box: Box, inside: Point) -> Theorem:
        """The theorem with the conditions that do not provably follow from the others."""
        conditions = Theorem(proof, mode, substitution, box, (), inside).unsigned()
        for condition in reversed(conditions.copy()):
            others = [other for other in conditions if other is not condition]
            if follows(condition, box, others):
                conditions = others
        return Theorem(proof, mode, substitution, box, conditions, inside)

    @property
    def margins(self) -> list[Quotient]:
        """What must be positive for a Huber function to attain a worst case."""
        letter_round = self.proof.round
        return list(filter(None, huber_margins(letter_round))) if letter_round.problem.is_worst_case else []

    def unsigned(self) -> list[Quotient]:
        """The polynomials whose sign the box alone does not show, each positive at ``inside``.  Short ones go first."""
        polynomials = list(self.proof.polynomials())
        polynomials += [polynomial for margin in self.margins for polynomial, _ in margin.factored().powers]
        for value in self.substitution.solved.values():
            polynomials += [polynomial for polynomial, power in value.factored().powers if power < 0]
        if self.mode.trace is not None:  # the eigenvalue must be complex
            discriminant = 4 * self.proof.factor - self.substitution.put(self.mode.trace) ** 2
            polynomials += [polynomial for polynomial, _ in discriminant.factored().powers]
        distinct = {repr(polynomial): polynomial for polynomial in polynomials}.values()
        oriented = (p if p.at(self.inside) > 0 else -p for p in distinct if not sign(p, self.box))
        return sorted(oriented, key=lambda polynomial: polynomial.size)

    def covers(self, point: Point) -> bool:
        """Whether a point lies in the region."""
        in_box = all(low.at({}) < float(point[letter]) < high.at({}) for letter, (low, high) in self.box.items())
        return in_box and all(condition.at(point) > 0 for condition in self.conditions)

    @property
    def holds(self) -> bool:
        """The exact check.  No factor of a weight changes its sign in the region, and at one point all are positive."""
        proof = self.proof
        is_of_mode = not self.substitution.put(self.mode.relation)
        has_factor = not self.substitution.put(self.mode.factor) - proof.factor
        if not (is_of_mode and has_factor and proof.is_identity and proof.bounds_model):
            return False
        if any(margin.at(self.inside) <= 0 for margin in self.margins):
            return False
        return self.covers(self.inside) and proof.holds_at(self.inside) and self._signs_follow()

    def _signs_follow(self) -> bool:
        positive = list(self.conditions)
        waiting = self.unsigned()
        while waiting:
            shown = [polynomial for polynomial in waiting if follows(polynomial, self.box, positive)]
            if not shown:
                return False
            positive += [polynomial for polynomial in shown if all(polynomial - known for known in positive)]
            waiting = [polynomial for polynomial in waiting if polynomial not in shown]
        return True
