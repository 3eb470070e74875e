"""Nonlinear words in a script.  Some words in a row are known better as one operator than one by one."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from fractions import Fraction

from verify_rates.solvers._operators.built_in import Sign, Vote, Within
from verify_rates.solvers._operators.declared import BuiltIn, Operator, ThroughOperate
from verify_rates.solvers.words import excess
from verify_rates.theory.symbolic._scripts.script import SAMPLES, Call, Script, Word, Writer
from verify_rates.theory.symbolic.interpreters._operator_calls import for_proofs, is_function
from verify_rates.theory.symbolic.vectors.algebra import ZERO, Form, Vec

ONE_BALL = (
    "a rate takes one condition on a shared free vector u, require(w, sqnorm(w, u - a), '<=', k * sqnorm(w, b) + c), "
    "where a and b come before u"
)


class NonlinearWriter(Writer, ThroughOperate):
    """Writes down all words that a rate takes."""

    def _call_of(self, register: int) -> Call | None:
        return self.calls[register - len(self.places) - 1] if register > len(self.places) else None

    def operate(self, v: Vec, name: str, more: Sequence[Vec], numbers: Sequence[Fraction]) -> Vec:
        operator, inner, outer = for_proofs(name, numbers, [v, *more], self.setting)
        return self._applied(operator, v / inner, tuple(more)) * outer if outer else 0 * v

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
        return call.argument if call and isinstance(call.operator, Sign) and call.argument.dev and factor > 0 else None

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

    def free(self, v: Vec) -> Vec:
        """Its call has no operator until a condition says which."""
        if not v.shared:
            self.refuse("free", ONE_BALL)
        return self._result(Call(Word.OPERATE, v), shared=True)

    def require(self, a: Form, relation: str, b: Form) -> None:
        form = excess(a, relation, b)
        waiting = [k for k, call in enumerate(self.calls) if call.word is Word.OPERATE and not call.operator]
        if not isinstance(form, Form) or relation == "==" or form.f or form.const > 0 or len(waiting) != 1:
            self.refuse("require", ONE_BALL)
        register = len(self.places) + 1 + waiting[0]
        errors = [(c, v) for c, v in form.squares if c > 0]
        (size, other), *further = [(c, v) for c, v in form.squares if c < 0] or [(ZERO, Vec())]
        if further or len(errors) != 1 or not (errors[0][1].shared and register in errors[0][1].mean):
            self.refuse("require", ONE_BALL)
        ((weight, error),) = errors
        factor = error.mean[register]
        centre = Vec({k: -c / factor for k, c in error.mean.items() if k != register})
        if max([*centre.mean, *other.mean, *other.dev], default=0) >= register:
            self.refuse("require", ONE_BALL)
        within = Within(-size / (weight * factor**2), -form.const / (weight * factor**2))
        self.calls[waiting[0]] = Call(Word.OPERATE, self.spread(centre), operator=within, more=(other,))

    def script(self, vectors: Iterable[Vec] = (), forms: Iterable[Form] = ()) -> Script:
        if any(call.word is Word.OPERATE and not call.operator for call in self.calls):
            self.refuse("free", ONE_BALL)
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
