"""Extend a theorem to every step size alpha >= 1 of the server, or of an outer loop.

The *pace* is how far a constant gradient of 1 moves the model in a round, and alpha is a hyper-parameter to which it is
proportional.  With gamma/alpha in place of gamma, a round goes as far as before, but its local steps are shorter.  So
the limits of gamma are divided by alpha, and only the floor is fitted again.

For SCAFFOLD, ``gamma sigma2/n + gamma^2 sigma2`` becomes ``gamma alpha sigma2/n + gamma^2 sigma2``.  At a given pace,
the second term falls like 1/alpha^2.

``with_server_step`` finds alpha (``_server_steps``).  ``_widened`` fits the floor, sees that it has no worse order at
alpha = 1 (``_is_no_weaker``), and proves it.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from contextlib import suppress
from dataclasses import replace
from fractions import Fraction

import sympy as sp

from verify_rates.errors import Unsupported, UsageError
from verify_rates.theory._formulas.field import OutOfTime
from verify_rates.theory._lyapunov.find_theorem.clock import Clock, Stage
from verify_rates.theory._lyapunov.find_theorem.floor_law import conjecture
from verify_rates.theory._lyapunov.find_theorem.parameters import MAX_OWN, RESERVED, TOO_MANY
from verify_rates.theory._lyapunov.find_theorem.search import Finding, decided, with_floor, with_roots
from verify_rates.theory._lyapunov.find_theorem.sketch import Sketch
from verify_rates.theory._lyapunov.prove_theorem.statement import NoProof, Parameter, Range, symbol


def _server_steps(sketch: Sketch) -> Iterator[Parameter]:
    """A hyper-parameter of the type int, such as H or a switch, is none."""
    for name, value in sketch.question.hyper._asdict().items():
        if not isinstance(value, Fraction) or value < 1 or name in (*RESERVED, *sketch.values):
            continue
        step = Parameter(name, Range.RECIPROCAL)
        wider = sketch.with_parameter(step, {name: step.symbol})
        with suppress(NoProof, Unsupported, UsageError):
            if sp.cancel(wider.pace / sketch.pace * value) == step.symbol:
                yield step


def _is_no_weaker(wider: Finding, theorem: Finding) -> bool:
    """Whether at alpha = 1 each term is, up to a constant, at most one of the theorem's on its whole region."""
    names = [one.name for one in theorem.sketch.scaled]
    for term in wider.terms:
        of_step, *of_shares = term.exponents
        powers = dict(zip((one.name for one in wider.sketch.scaled), of_shares, strict=True))
        own = [term.part.over_n, of_step, *(powers[name] for name in names)]
        others = ([one.part.over_n, *one.exponents] for one in theorem.terms if one.part[:2] == term.part[:2])
        if not any(all(a >= b for a, b in zip(own, other, strict=True)) for other in others):
            return False
    return True


def _widened(theorem: Finding, sketch: Sketch, clock: Clock) -> Finding:
    """With the last parameter of this sketch.  NoProof if that fails, or loses an order."""
    name = sketch.own[-1].name
    asked = getattr(sketch.question.hyper, name)
    law = replace(
        theorem.law, constant=theorem.law.constant * asked, exponents={**theorem.law.exponents, name: sp.S.One}
    )
    fitted = with_floor(sketch, law, clock, theorem)
    if not _is_no_weaker(fitted, theorem):
        raise NoProof("the floor would be of a worse order")
    limits = tuple(limit * asked / symbol(name) for limit in theorem.statement.limits)
    sketch = with_roots(sketch, limits)
    wider = decided(fitted._replace(sketch=sketch, statement=conjecture(sketch, limits, fitted.terms)), clock, 1)
    if not wider.certificate:
        raise NoProof(wider.why.partition("; ")[2])
    return wider


def with_server_step(theorems: Sequence[Finding], clock: Clock) -> tuple[Sequence[Finding], dict[str, str]]:
    """Theorems of one method, all for every server step.  Or else the given ones, and why that number stays."""
    step = next(_server_steps(theorems[0].sketch), None)
    if step is None:
        return theorems, {}
    clock = clock.during(Stage.SERVER_STEP).for_letters()
    sketch = theorems[0].sketch
    size = len(sketch.own) + sketch.round.reads_stale  # the lag of stale models enlarges a proof as a parameter does
    if size >= MAX_OWN or clock.stops():
        return theorems, {step.name: TOO_MANY}
    try:
        return [_widened(one, one.sketch.with_parameter(step, {step.name: step.symbol}), clock) for one in theorems], {}
    except OutOfTime:
        return theorems, {step.name: clock.gave_up}
    except (NoProof, Unsupported) as why:
        return theorems, {step.name: str(why)}
