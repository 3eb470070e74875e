"""What a proof may know of rand-k and top-k beyond delta = k/d.

Rand-k is k/d times an unbiased compressor, and every call draws anew.  Top-k sends its entries unchanged, so clearing
them is error feedback.  Only these very classes count, since a subclass may do anything else.
"""

from dataclasses import replace
from fractions import Fraction

from verify_rates._job.guarantees.assumptions import Arguments, ClassOfRun, _compressors_of, _up
from verify_rates.solvers._engine.history import Setup
from verify_rates.solvers.compressors.common import RandK, TopK
from verify_rates.theory._lyapunov.rounds.shrunk_messages import shrunk
from verify_rates.theory._lyapunov.rounds.unchanged_entries import clears_sent_entries, with_unchanged_entries


def with_narrower_class(of_run: ClassOfRun, setup: Setup) -> ClassOfRun:
    """Add another method that makes the same run.  It has its own name, which its theorems explain."""
    method = setup.method
    is_top_k = {type(one) for one in _compressors_of(setup)} == {TopK}  # on every link
    if is_top_k and clears_sent_entries(method, method.hypers(**setup.hyper)):
        return replace(of_run, narrower=(with_unchanged_entries(method), of_run))
    return _with_unbiased_class(of_run, setup)


def _with_unbiased_class(of_run: ClassOfRun, setup: Setup) -> ClassOfRun:
    """Move the factor k/d of rand-k into the step."""
    compressor, method = setup.compressor, setup.method
    if type(compressor) is not RandK or compressor.scaled or "compressor" not in of_run.arguments:
        return of_run
    share = Fraction(compressor.k, setup.problem.d)
    unbiased = Arguments(compressor={"omega": _up(float(1 / share - 1))})
    at_minimiser = of_run.at_minimiser | unbiased if of_run.at_minimiser else None
    narrow = replace(of_run, arguments=of_run.arguments | unbiased, at_minimiser=at_minimiser)
    return replace(of_run, narrower=(shrunk(method, share), narrow))
