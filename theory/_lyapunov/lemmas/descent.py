"""The lemmas of one candidate: on the virtual sequence z, on each norm, on the measure, and on the start.

Let z move by -g u and by centred draws, where the *pace* g is the coefficient of the gradient in u.

Without convexity, the descent lemma gives -g <grad f(z), u>, which is expanded into three squares.  The negative ones
pay for what the other lemmas bring.  With convexity, |z+ - x*|^2 is expanded, and its product is bounded by the
inequality of three points.  If u is no sum of gradients, the rest is paid for by strong convexity.
"""

from collections.abc import Sequence
from functools import cached_property, reduce
from typing import cast

from verify_rates.theory._lyapunov.lemmas.candidates import Candidate, Queue
from verify_rates.theory._lyapunov.lemmas.chain import Chain
from verify_rates.theory._lyapunov.lemmas.lines import (
    PAST,
    PRODUCT,
    SQUARE,
    VALUE,
    Lemma,
    Line,
    Move,
    Term,
    Use,
    square,
)
from verify_rates.theory._lyapunov.lemmas.pieces import Pieces, Role, drift_of
from verify_rates.theory._lyapunov.lemmas.round import AVERAGE, DELAYED, Kind, Round
from verify_rates.theory._lyapunov.lemmas.scalars import ONE, ZERO, L, NoLemmas, Number, Scalar, down, is_at_least_zero
from verify_rates.theory._lyapunov.lemmas.vectors import Vec, vector_sum


def _with_fact(chain: Chain, name: str, fact: Sequence[tuple[Number, Term]], use: Use) -> None:
    """One more line, which adds a multiple of a fact."""
    before = [(c, term) for term, c in chain.line.items()]
    chain.add(name, [*before, *((use.weight * c, term) for c, term in fact)], [use])


class Lemmas:
    """With ``by_distance``, V begins with |z - x*|^2, and else with f(z) - inf f."""

    def __init__(self, step: Round, candidate: Candidate, queues: Sequence[Queue], by_distance: bool) -> None:
        self.step = step
        self.z = candidate.virtual
        self.by_distance = by_distance
        self.is_last = step.fields["take"] == "last"
        self.pieces = Pieces(step, candidate.norms, queues, self.z if by_distance else step.model, by_distance)
        self.move = self.z - step.after(self.z)
        self.own = square(self.z - step.minimiser) if by_distance else Term(VALUE, self.z)
        self.G = step.gradient(step.model).mean
        self._direction = self.move.where(lambda key: not step.is_centred(key))
        self.pace = self._pace()
        self.u = self._direction.over(self.pace)
        self._arrived = reduce(lambda v, queue: queue.with_arrived(v), queues, self._direction)  # the same vector
        self.ends = [*self.pieces.norms, *([self.own.v] if by_distance else [self.G, self.u])]
        self._of_terms: dict[Term, Lemma] = {}

    def _pace(self) -> Scalar:
        parts = self.pieces.parts(self._direction)
        pace = next((part.coefficient for part in parts if part.piece.role in (Role.ANCHOR, Role.FROM_MINIMISER)), ZERO)
        if not down(pace):
            raise NoLemmas("no virtual sequence was found that moves along the gradient")
        return pace

    @property
    def progress(self) -> Term:
        """The measure of a mean."""
        return Term(VALUE, self.step.model) if self.by_distance else square(self.G)

    # --- the virtual sequence ----------------------------------------------------------------------------------------

    @cached_property
    def descent(self) -> Lemma:
        chain = Chain(self.pieces, self.ends)
        chain.exact.add(self.own)
        (self._by_distance if self.by_distance else self._by_value)(chain)
        return Lemma(self.own, chain.finish())

    def _without_draws(self, chain: Chain, known: Vec) -> Term:
        """The product with the move loses its centred draws, the latest first."""
        step, move = self.step, self.move
        while draws := [key for key in move.keys if step.is_centred(key)]:
            kind = step.kind(max(draws, key=lambda key: step.time([key])))
            drawn = Vec((key, move[key]) for key in draws if step.kind(key) is kind)
            use = Use("centred_product", (known, drawn), -ONE)
            moves = {Term(PRODUCT, known, move): Move(kind, [(ONE, Term(PRODUCT, known, move - drawn))], [use])}
            squares = (term for term in chain.line if term.kind == SQUARE and term not in chain.exact)
            moves |= {term: own for term in squares if (own := chain.move(term.v)) and own.name == kind}
            chain.apply(moves)
            move -= drawn
        return Term(PRODUCT, known, move)

    def _by_value(self, chain: Chain) -> None:
        z, g, u, G = self.z, self.pace, self.u, self.G
        a = self.step.gradient(z).mean
        first = [(ONE, self.own), (-ONE, Term(PRODUCT, a, self.move)), (L / 2, square(self.move))]
        chain.add("descent lemma", first, [Use("descent", (z, z - self.move))])
        product = self._without_draws(chain, a)
        chain.ends = [*self.ends, a]
        needs_a = self.is_last or u != G or a == G
        squares = [*[(g / 2, square(a))] * needs_a, (g / 2, square(u)), (-g / 2, square(a - u))]
        chain.apply({product: Move("expansion", squares, [Use("expansion", (a, -u), g / 2)])})
        left = g / 2 * needs_a
        if self.is_last:
            spent = g / 2 if u == G else g / 4
            fact = [(ONE, square(a)), (-2 * self.step.problem.mu, self.own)]
            _with_fact(chain, "PL", fact, Use("gap_below_gradient", (z,), spent))
            left -= spent
        if left and a != G:
            fact = [(2 * ONE, square(a)), (2 * ONE, square(G - a)), (-ONE, square(G))]
            _with_fact(chain, "Young", fact, Use("young", ((ONE, a, 2 * ONE), (ONE, G - a, 2 * ONE)), left / 2))

    def _gradients_in_move(self) -> list[tuple[Scalar, Vec]]:
        """Their coefficients and points, if the move is nothing else.  Otherwise the pace and z."""
        step, entries = self.step, self._arrived.entries
        are_gradients = all(step.kind(key) is Kind.GRADIENT and key.maps in ((), (AVERAGE,)) for key in entries)
        if are_gradients and all(map(is_at_least_zero, entries.values())):
            return [(c, step.unknowns[key.unknown].argument) for key, c in entries.items()]
        return [(self.pace, self.z)]

    def _by_distance(self, chain: Chain) -> None:
        step, z, offset, mu = self.step, self.z, self.own.v, self.step.problem.mu
        first = [(ONE, self.own), (-2 * ONE, Term(PRODUCT, offset, self.move)), (ONE, square(self.move))]
        chain.add("expansion", first, [Use("expansion", (offset, -self.move))])
        product = self._without_draws(chain, offset)
        gradients = self._gradients_in_move()
        rest = product.other - vector_sum(step.mapped([AVERAGE], step.gradient(y).mean).times(c) for c, y in gradients)
        below: list[tuple[Number, Term]] = [(ONE, Term(PRODUCT, offset, rest))] if rest else []
        for c, y in gradients:
            below += [(c, Term(VALUE, z)), (c * mu / (2 if y == z else 4), self.own), (-c * L, square(y - z))]
        chain.apply({product: Move("three points", below, [Use("three_points", (z, y), -c) for c, y in gradients])})
        if rest:
            weight = down(self.pace * mu / (2 if gradients[0][1] == z else 4))
            if not weight:
                raise NoLemmas("without strong convexity, the virtual sequence must move along gradients")
            fact = [(weight, self.own), (weight**-1, square(rest)), (2 * ONE, Term(PRODUCT, offset, rest))]
            _with_fact(chain, "Young", fact, Use("young_product", (offset, -rest, weight)))
        if not self.is_last and z != step.model:
            self._value_at_model(chain, down(self.pace) / 2)

    def _value_at_model(self, chain: Chain, weight: Scalar) -> None:
        """Add a multiple of  2 F(z) + L |x - z|^2 - F(x),  where F is f - inf f."""
        z, x = self.z, self.step.model
        a, away = self.step.gradient(z).mean, x - z
        ends, exact = chain.ends, chain.exact
        chain.ends, chain.exact = [*ends, a], exact | {square(a)}  # until it cancels
        product = Term(PRODUCT, a, away)
        smooth = [(ONE, Term(VALUE, z)), (ONE, product), (L / 2, square(away)), (-ONE, Term(VALUE, x))]
        _with_fact(chain, "descent lemma", smooth, Use("descent", (z, x), weight))
        young = [(L**-1, square(a)), (L, square(away)), (-2 * ONE, product)]
        _with_fact(chain, "Young", young, Use("young_product", (a, away, L**-1), weight / 2))
        gap = [(2 * L, Term(VALUE, z)), (-ONE, square(a))]
        _with_fact(chain, "gradient and gap", gap, Use("gradient_below_gap", (z,), weight / L / 2))
        chain.ends, chain.exact = ends, exact

    # --- the other terms of V ----------------------------------------------------------------------------------------

    def owner(self, term: Term) -> Term | None:
        """The term whose lemma pays for this one, if there is one."""
        if term.kind == PAST or (term.kind == SQUARE and term.v in self.pieces.norms):
            return term
        is_delayed = term.kind == SQUARE and all(key.maps[:1] == (DELAYED,) for key in term.v.keys)
        return Term(PAST, term.v.inside(DELAYED)) if is_delayed else None

    def of(self, term: Term) -> Lemma:
        """The lemma of a norm, of the drift of the local steps, or of a past."""
        if term not in self._of_terms:
            if term.kind == PAST:
                self._of_terms[term] = self._of_past(term)
            else:
                self._of_terms[term] = self._of_drift(term) if term.v == drift_of(self.step) else self._of_norm(term)
        return self._of_terms[term]

    def _of_norm(self, term: Term) -> Lemma:
        chain = Chain(self.pieces, self.ends, term.v)
        chain.add("definition", [(p, square(self.step.at(state, term.v))) for p, state in self.step.outcomes])
        return Lemma(term, chain.finish())

    def _of_drift(self, term: Term) -> Lemma:
        chain = Chain(self.pieces, self.ends)
        chain.add("definition", [(ONE, term)])
        chain.lines[0] = chain.lines[0]._replace(is_spelled_out=True)
        chain.apply({term: cast(Move, chain.of_map(term.v))})
        return Lemma(term, chain.finish(), is_bound=True)

    def _of_past(self, term: Term) -> Lemma:
        chain = Chain(self.pieces, self.ends)
        delayed = square(self.step.mapped([DELAYED], term.v))
        chain.exact |= {term, delayed}
        kept = 1 - self.step.problem.constant("tau") ** -1 / 2
        chain.add(
            "definition", [(kept, term), (-ONE / 2, delayed), (ONE, square(term.v))], [Use("past_moves_on", (term.v,))]
        )
        return Lemma(term, chain.finish())

    # --- the measure of the last state, and the start ----------------------------------------------------------------

    def of_measure(self) -> Lemma:
        """It is at most multiples of the terms of V and of Y."""
        step, x = self.step, self.step.model
        is_gap = step.fields["about"]["measure"] == "function_gap"
        measure = Term(VALUE, x) if is_gap else square(x - step.minimiser)
        chain = Chain(self.pieces, [*self.pieces.norms, self.own.v, x - step.minimiser])
        chain.takes_delayed = True
        chain.line = {measure: ONE}
        if is_gap and self.by_distance:
            chain.add("descent lemma", [(L / 2, square(x - step.minimiser))], [Use("descent", (step.minimiser, x))])
        if x != self.z and self.by_distance:
            parts = ((ONE, self.own.v, 2 * ONE), (ONE, x - self.z, 2 * ONE))
            move = Move("Young", [(2, self.own), (2, square(x - self.z))], [Use("young", parts)])
            chain.apply({square(x - step.minimiser): move})
        elif x != self.z:
            self._value_at_model(chain, ONE)
        return Lemma(measure, chain.finish())

    def of_start(self, function: Sequence[tuple[Scalar, Term]]) -> tuple[list[Line], Term]:
        """The lines that bound a sum of terms at the start, and the term D."""
        step, x = self.step, self.step.first_point
        is_convex = step.problem.is_convex
        D = square(x - step.minimiser) if is_convex else Term(VALUE, x)
        chain = Chain(Pieces(step, [], [], x, is_convex), [D.v] * is_convex)
        first = [(c, term._replace(v=step.at(step.first_state, term.v))) for c, term in function if term.kind != PAST]
        chain.add("definition", first)
        chain.finish()
        if is_convex and Term(VALUE, x) in chain.line:
            chain.apply({Term(VALUE, x): Move("descent lemma", [(L / 2, D)], [Use("descent", (step.minimiser, x))])})
        return chain.lines, D
