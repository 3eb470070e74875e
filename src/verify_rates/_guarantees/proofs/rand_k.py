"""Rand-k is k/d times an unbiased compressor, and every call draws anew.  That says far more than delta = k/d."""

from __future__ import annotations

from dataclasses import replace
from fractions import Fraction

from verify_rates._guarantees.assumptions import Arguments, ClassOfRun, _up
from verify_rates.solvers._engine.history import Setup
from verify_rates.solvers.compressors.common import RandK
from verify_rates.theory._lyapunov.rounds.shrunk_messages import shrunk


def with_unbiased_class(of_run: ClassOfRun, setup: Setup) -> ClassOfRun:
    """Add the same run with the factor k/d in its step.  That method has its own name, which its theorems explain."""
    compressor, method = setup.compressor, setup.method
    if type(compressor) is not RandK or compressor.scaled or "compressor" not in of_run.arguments:
        return of_run
    share = Fraction(compressor.k, setup.problem.d)
    unbiased = Arguments(compressor={"omega": _up(float(1 / share - 1))})
    at_minimiser = of_run.at_minimiser | unbiased if of_run.at_minimiser else None
    narrow = replace(of_run, arguments=of_run.arguments | unbiased, at_minimiser=at_minimiser)
    return replace(of_run, narrower=(shrunk(method, share), narrow))
