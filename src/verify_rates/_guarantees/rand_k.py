"""Rand-k is k/d times an unbiased compressor, and every call draws anew.  That says far more than delta = k/d."""

from __future__ import annotations

from dataclasses import dataclass, replace
from fractions import Fraction

from verify_rates._guarantees.assumptions import Arguments, ClassOfRun, _up
from verify_rates.solvers._engine.history import Setup
from verify_rates.solvers.compressors.common import RandK
from verify_rates.solvers.words import World


@dataclass(frozen=True)
class _Shrunk:
    """A world whose compressed vectors are multiplied by a share."""

    world: World
    share: Fraction

    def __getattr__(self, word: str) -> object:
        return getattr(self.world, word)

    def compress(self, v: object) -> object:
        return self.share * self.world.compress(v)


def with_unbiased_class(of_run: ClassOfRun, setup: Setup) -> ClassOfRun:
    """Add the same run with the factor k/d in its step.  That method has its own name, which its theorems explain."""
    compressor, method = setup.compressor, setup.method
    if type(compressor) is not RandK or compressor.scaled or "compressor" not in of_run.arguments:
        return of_run
    share, name = Fraction(compressor.k, setup.problem.d), f"{method.name}_with_randk"
    meaning = f"{name} is {method.name} with ({share}) C in place of its compressor; rand-k has this form"
    shrunk = replace(
        method,
        name=name,
        step=lambda s, w, h, t: method.step(s, _Shrunk(w, share), h, t),
        read=f"{method.read} {meaning}".strip(),
    )
    unbiased = Arguments(compressor={"omega": _up(float(1 / share - 1))})
    at_minimiser = of_run.at_minimiser | unbiased if of_run.at_minimiser else None
    narrow = replace(of_run, arguments=of_run.arguments | unbiased, at_minimiser=at_minimiser)
    return replace(of_run, narrower=(shrunk, narrow))
