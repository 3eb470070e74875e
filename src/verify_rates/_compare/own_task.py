"""Methods for which the usual task makes no sense.  A few steps on arrays tell them from the others.

A mistake in the network shows here too, before any long run.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace

import numpy as np

from verify_rates._compare.bounds import messages_of
from verify_rates._compare.kept import Kept
from verify_rates._compare.plan import Plan, Subject
from verify_rates._compare.question import Entry
from verify_rates._compare.runner import PROBE
from verify_rates._compare.testbeds import Testbed

STEPS = 8
ROUNDING = 1e-9  # of the mean of the workers' moves, relative to the largest move


def fitted(bed: Testbed, entries: Sequence[Entry], plan: Plan) -> Testbed:
    """The testbed on which all these methods are compared.

    If they all keep the sum of the workers' vectors, they allocate a resource and seek no common minimiser.
    If one of them cannot leave the origin, as when it prunes by the size of the weights, all start next to it.
    """
    moves = [_moves(entry, bed, plan) for entry in entries]
    if all("gossip" in entry.words for entry in entries) and all(map(_keeps_the_sum, moves)):
        return replace(bed, allocates=True)
    if bed.start.any():
        return bed
    nudged = replace(bed, is_nudged=True)
    stuck = (entry for entry, own in zip(entries, moves, strict=True) if not own.any())
    return nudged if any(_moves(entry, nudged, plan).any() for entry in stuck) else bed


def _moves(entry: Entry, bed: Testbed, plan: Plan) -> np.ndarray:
    subject = Subject(entry, bed, plan, Kept(), messages_of(entry, bed, None))
    mildest = subject.lattice(plan.axes[0].links[0]).mildest
    return subject.runner.moves(bed, subject.complete(mildest), PROBE / bed.values.get("L", 1.0), STEPS)


def _keeps_the_sum(moves: np.ndarray) -> bool:
    return bool(np.abs(moves.mean(axis=0)).max() < ROUNDING * np.abs(moves).max())
