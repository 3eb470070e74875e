"""Whether a difference may come from a random compressor that the code draws by itself.

Only ``w.compress`` gives the code the method's draws.  Without it, correct code differs from the first point that
depends on a message.  A run of the method without compression shows which points do.
"""

from dataclasses import replace

import numpy as np

from verify_rates.solvers._conformance.comparison.bench import Bench
from verify_rates.solvers._conformance.comparison.comparison import Comparison
from verify_rates.solvers._conformance.comparison.repairs import repair
from verify_rates.solvers._conformance.loops import Word
from verify_rates.solvers._tracing.declarations import COMPRESSING
from verify_rates.solvers.compressors import get_compressor

DRAWS = "the compressor's draws"
ADVICE = "The compressor is random. Only a loop that calls w.compress(v, i) gets the method's draws."


def lacks_draws(bench: Bench, comparison: Comparison) -> bool:
    """Return whether the method compresses at random, and the code has never asked for a message."""
    gradients = comparison.trial.script.gradients
    if bench.compressor is None or not bench.words(bench.h, len(gradients)) & COMPRESSING:
        return False
    if any(key.word is Word.COMPRESS for key in comparison.record.points):
        return False
    generator = np.random.default_rng(0)
    unused = generator.bit_generator.state
    bench.compressor(gradients[0, :1].copy(), [generator])
    return generator.bit_generator.state != unused


def fault_despite_draws(bench: Bench, comparison: Comparison) -> str | None:
    """Say why other draws do not explain the first difference; None if they may."""
    exact = replace(comparison, trial=replace(comparison.trial, compressor=get_compressor("identity")))
    if not exact.wrong:
        return "The code agrees with the method without compression."
    first = comparison.wrong[0]
    if np.array_equal(exact.wanted[first], comparison.wanted[first]):
        return "Compression has not changed the method's point there."
    if change := repair(bench, [exact]):
        values = " ".join(f"{name}={value:.15g}" for name, value in change.items())
        return f"The code agrees with the method without compression, and with {values}."
    return None
