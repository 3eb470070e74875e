"""Steps that state conditions of their own.  Inexact and implicit steps and line searches are written so too.

A *free* vector is an unknown of which a proof knows only what the step *requires*.  For example, an inexact proximal
step from v is ``x = prox(v + e)`` with a free e and ``|e|^2 <= error^2 |x - v|^2``.

``free`` and ``require`` record these two calls.  ``require`` refuses a condition that would restrict a random draw
(``_foresees``), since the proof takes each draw to have the mean 0.  ``prox_of`` is the example above.  ``implicit``
solves ``a x + sum_j w_j grad f_j(x) = v`` with free gradients.  ``line_search`` makes a free move, at whose end the
gradient is orthogonal to the move and to the given directions.
"""

from collections.abc import Iterable, Mapping, Sequence
from fractions import Fraction

from verify_rates.errors import UsageError
from verify_rates.solvers._operators.builtin_operators import Share
from verify_rates.solvers.words import excess, of_each_worker
from verify_rates.theory._symbolic.interpreters.oracles import factor_and_error, items_of, positive_step
from verify_rates.theory._symbolic.scripts.classes import has_one_proximal_point, terms_of
from verify_rates.theory._symbolic.scripts.products import NOTHING
from verify_rates.theory._symbolic.scripts.script import (
    COMPRESSIONS,
    FREEING,
    GRADIENTS,
    OWN,
    SAMPLES,
    Call,
    Stated,
    Word,
    Writer,
    curvatures_of,
)
from verify_rates.theory._symbolic.vectors.algebra import ONE, ZERO, Form, Vec, sqnorm, unshared


class StatingWriter(Writer):
    """Writes down free vectors, and the conditions that they meet."""

    def _call_of(self, register: int) -> Call | None:
        return self.calls[register - len(self.places) - 1] if register > len(self.places) else None

    def _any(self, shared: bool, word: Word = Word.FREE, function: int = OWN) -> Vec:
        u = self._result(Call(word, NOTHING, function))
        return Vec(u.mean) if shared else u

    def free(self, v: Vec) -> Vec:
        return v + self._any(v.shared)

    def require(self, a: Form | Vec, relation: str, b: Form | Vec) -> None:
        form, is_equation = excess(a, relation, b), relation == "=="
        if isinstance(form, Vec) and is_equation:
            form, is_equation = sqnorm(form), False
        if not isinstance(form, Form):
            raise UsageError("require compares numbers made of gap, sqnorm and inner; two vectors can only be equal.")
        if form.const > 0 or (form.const and is_equation):
            self.refuse("require", "a rate holds at every scale, so a constant may only widen an inequality")
        asked = [self.calls[register - len(self.places) - 1] for register in form.f]
        vectors = (*(v for _, v in form.squares), *(call.argument for call in asked))
        if self._foresees(vectors):
            self.refuse("require", "it reads a draw; make a free vector after that draw, or a rate would be biased")
        if any(self._ties_to_a_later_draw(v) for c, v in form.squares if c > 0 or is_equation):
            self.refuse("require", "it ties a free vector to a later draw; make that vector after the draw")
        values = tuple((c, call.function) for c, call in zip(form.f.values(), asked, strict=True))
        stated = Stated(tuple(c for c, _ in form.squares), values, -form.const, is_equation)
        self._result(Call(Word.REQUIRE, NOTHING, more=vectors, stated=stated))

    def _foresees(self, vectors: Iterable[Vec]) -> bool:
        """Whether the vectors depend on a draw of this step, and on no free vector that could answer it."""
        read = {k for v in vectors for side in v.sides for k in side}
        for register, call in reversed(list(enumerate(self.calls, 1 + len(self.places)))):
            if register not in read:
                continue
            if call.word in FREEING or self._draws(call):
                return call.word not in FREEING
            read |= {k for v in (call.argument, *call.more) for side in v.sides for k in side}
        return False

    def _ties_to_a_later_draw(self, v: Vec) -> bool:
        """Whether the vector adds a free one to a draw that no free vector in it could answer."""
        calls = (self._call_of(k) for side in v.sides for k in side)
        return any(call and call.word in FREEING for call in calls) and self._foresees([v])

    def _draws(self, call: Call) -> bool:
        if isinstance(call.operator, Share):  # its factors may come from any draw, which its argument does not show
            return True
        if call.word in COMPRESSIONS:
            return self.setting.compressing(call.word is Word.COMPRESS_SHARED).omega is not None
        return call.word in (Word.GRAD, Word.SAME_GRAD, *SAMPLES) or bool(call.operator and call.operator.draws)

    def prox_of(self, v: Vec, gamma: Fraction, of: str, error: Fraction) -> Vec:
        """An inexact step is an exact one from another point."""
        _, tolerance = factor_and_error(ONE, error)
        if not tolerance:
            return self._exact_prox(v, gamma, of)
        miss = self._any(v.shared)
        x = self._exact_prox(v + miss, gamma, of)
        self.require(sqnorm(miss), "<=", tolerance**2 * sqnorm(x - v))
        return x

    def _exact_prox(self, v: Vec, gamma: Fraction, of: str) -> Vec:
        """Where several points solve its equation, it is any of them."""
        term = terms_of(self.setting)[self._function(of) if of else OWN]
        step_size = positive_step(gamma)
        if has_one_proximal_point(term, step_size) or not self.setting.minimiser:
            return super().prox_of(v, gamma, of, ZERO)
        return self._solved(v, ONE, {term.name: step_size})

    def implicit(self, v: Vec, a: Fraction, weights: Mapping[str, Fraction]) -> Vec:
        if not isinstance(weights, dict) or not weights:
            raise UsageError("implicit(w, v, a, weights) takes a dictionary from names of functions to numbers.")
        factor, _ = factor_and_error(a, ZERO)
        positive = {name: positive_step(weight) for name, weight in weights.items()}
        (name, weight), *others = positive.items()
        if factor and not others:
            return self._exact_prox(v / factor, weight / factor, name)
        return self._solved(v, factor, positive)

    def _solved(self, v: Vec, factor: Fraction, weights: Mapping[str, Fraction]) -> Vec:
        """The gradients are free, and the equation gives x.  Without x in it, x is free, and it gives the last one."""
        differ = any(name == self.setting.name or of_each_worker(name) for name in weights)
        if v.shared and differ and self.setting.n != 1:
            self.refuse("prox", "the workers' functions need a per-worker vector")
        terms = [(self._function(name), weight) for name, weight in weights.items()]
        gradients = []
        rest = v
        for function, weight in terms if factor else terms[:-1]:
            gradients.append(self._any(v.shared, Word.FREE_GRADIENT, function))
            rest -= weight * gradients[-1]
        if factor:
            x = rest / factor
        else:
            x = self._latest_point(v.shared) + self._any(v.shared)
            gradients.append(rest / terms[-1][1])
        for (function, _), g in zip(terms, gradients, strict=True):
            self._result(Call(Word.HAS_GRADIENT, x, function, more=(g,)))
        return x

    def _latest_point(self, shared: bool) -> Vec:
        """A free point counts from there, so that a shift of the run leaves its unknown as it is."""
        asked = [call.argument for call in self.calls if call.word in GRADIENTS]
        point = asked[-1] if asked else self.optimum()
        return Vec(point.mean) if shared else unshared(point)

    def line_search(self, x: Vec, directions: Sequence[Vec]) -> Vec:
        """Where it ends, the gradient is orthogonal to the move and to the directions."""
        is_smooth = terms_of(self.setting)[OWN].functions.values and curvatures_of(self.setting)[OWN].L
        if self.setting.others or not is_smooth:
            self.refuse("line_search", "a rate needs one differentiable function, which has values")
        move = self._any(shared=True)
        g = Vec(self.full_grad(x + move).mean)
        spanning = {v.key: v for direction in directions for v in items_of(direction) if not v.is_zero}
        for v in (move, *spanning.values()):
            self.require(self.inner(g, v), "==", Form())
        return x + move
