"""Nonlinear operations in a script, such as signs and clipping.  Each is a call of an *operator*, of which a proof
knows only some inequalities.

Some operations in a row are known better as one operator than one by one.  ``operate`` looks up the operator, and
``_applied`` rewrites two cases:

1. ``sign(mean_i sign(v_i))`` is one majority vote (``_averaged_signs``).
2. An operator with P(0) = 0 commutes with a sample: ``P(b_i v_i) = b_i P(v_i)`` for b_i in {0, 1}.  So it is applied
   first (``_before_the_sample``).

``scaled_between`` writes entrywise factors between a and b as ``a v + (b - a) u``, where each entry of u is that of v
times a number in [0, 1].
"""

from collections.abc import Iterable, Sequence
from fractions import Fraction

from verify_rates.solvers._operators.builtin_operators import Share, Sign, Vote
from verify_rates.solvers._operators.declaration import BuiltIn, Operator, ThroughOperate
from verify_rates.solvers.words import World
from verify_rates.theory._symbolic.interpreters.operator_calls import for_proofs, is_function
from verify_rates.theory._symbolic.scripts.condition_writer import StatingWriter
from verify_rates.theory._symbolic.scripts.script import SAMPLES, Call, Script, Word
from verify_rates.theory._symbolic.vectors.algebra import ONE, ZERO, Form, Vec, exact


def scaled_between(w: World, v: Vec, one: Fraction, other: Fraction) -> Vec:
    """Every entry of v times any number between these two."""
    return one * v if one == other else one * v + (other - one) * Share()(w, v)


class NonlinearWriter(StatingWriter, ThroughOperate):
    """Writes down all words that a rate takes."""

    def operate(self, v: Vec, name: str, more: Sequence[Vec], numbers: Sequence[Fraction]) -> Vec:
        operator, inner, outer = for_proofs(name, numbers, [v, *more], self.setting)
        return self._applied(operator, v / inner, tuple(more)) * outer if outer else 0 * v

    def outside(self, m: Vec, v: Vec) -> Vec:
        return scaled_between(self, v, ZERO, ONE)

    def uneven_grad(self, x: Vec, count: Fraction, weight: Fraction) -> Vec:
        return scaled_between(self, self.grad(x), ONE, exact(weight))

    def _applied(self, operator: Operator, v: Vec, more: tuple[Vec, ...]) -> Vec:
        if isinstance(operator, Sign) and (votes := self._averaged_signs(v)):
            return self.mean(self._result(Call(Word.OPERATE, votes, operator=Vote(d=operator.d))))
        keeps_zero = isinstance(operator, BuiltIn) and is_function(operator) and not (more or operator.pools)
        if keeps_zero and (sampled := self._before_the_sample(v)):
            u = self._applied(operator, sampled.argument, ())
            return sampled.p * u + self._result(Call(Word.SAME_SAMPLE, u, p=sampled.p))
        return self._result(Call(Word.OPERATE, v, operator=operator, more=more), v.shared)

    def _averaged_signs(self, v: Vec) -> Vec | None:
        """The workers' vectors, if v is a positive multiple of the mean of their signs."""
        if not v.shared or len(v.mean) != 1:
            return None
        ((register, factor),) = v.mean.items()
        call = self._call_of(register)
        is_positive = isinstance(factor, Fraction) and factor > 0  # a formula may vanish at an end of its range
        return call.argument if call and isinstance(call.operator, Sign) and call.argument.dev and is_positive else None

    def _before_the_sample(self, v: Vec) -> Call | None:
        """The call that would give v, if v is a vector on the workers of the latest sample and 0 on the others."""
        register = max(v.dev, default=0)
        call = self._call_of(register)
        later = self.calls[register - len(self.places) :]
        if not call or call.word not in SAMPLES or any(one.word is Word.SAMPLE for one in later):
            return None
        factor = v.dev[register]
        whole = factor * call.argument
        is_sampled = (v - call.p * whole).key == Vec({register: factor}, {register: factor}).key
        return call._replace(argument=whole) if is_sampled else None

    def script(self, vectors: Iterable[Vec] = (), forms: Iterable[Form] = ()) -> Script:
        script = super().script(vectors, forms)
        return (
            _without_unused_samples(script, len(self.places)) if any(call.operator for call in self.calls) else script
        )


def _without_unused_samples(script: Script, places: int) -> Script:
    """A sample that has changed places with an operator still draws, but its unbounded argument must not count."""
    arguments = (v for call in script.calls for v in (call.argument, *call.more))
    used = {k for v in (*arguments, *script.vectors) for side in v.sides for k in side}
    calls = (
        call._replace(argument=0 * call.argument)
        if call.word in SAMPLES and k not in used and not script.forms
        else call
        for k, call in enumerate(script.calls, 1 + places)
    )
    return script._replace(calls=tuple(calls))
