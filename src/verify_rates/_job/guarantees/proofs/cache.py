"""Keep what a search for bounds has found, so that the same question solves nothing.

A search sees a problem only through a few constants.  These make the key, so a user's problem is served too, and its
spot checks run in every call.  Kept or not, every bound must pass the tests of ``premises``, which see the
experiment itself.
"""

from collections.abc import Callable
from dataclasses import replace
from typing import cast

from verify_rates._job.guarantees.assumptions import ClassOfRun, _compressors_of
from verify_rates._job.guarantees.premises.gate import require_fit
from verify_rates.solvers._caching.result_cache import folder
from verify_rates.solvers._caching.setup_cache import store_of
from verify_rates.solvers._engine.history import Setup
from verify_rates.theory._lyapunov.kept_rates import TOPIC, bounds_in, read_or_search

REMEMBERED = 16  # searches, as many as a sweep has settings

_latest: dict[object, object] = {}


def search_once[Found: tuple[object, ...]](
    setup: Setup, of_run: ClassOfRun, question: object, search: Callable[[], Found]
) -> Found:
    """Return what the search finds; Refuted if it is not about this experiment.

    ``question`` is plain data with all that steers the search, beside the run's class.
    """
    answer = _recall_or_search(setup, of_run, question, search)
    require_fit(bounds_in(answer), setup)
    return answer


def _recall_or_search[Found: tuple[object, ...]](
    setup: Setup, of_run: ClassOfRun, question: object, search: Callable[[], Found]
) -> Found:
    method = setup.method
    store = store_of(TOPIC, method, method.hypers(**setup.hyper), None, [question, *_facts(setup, of_run)])
    if not store.stamp:
        return search()
    key = folder(), store.stamp
    found = _latest[key] = _latest.pop(key, None) or read_or_search(store, method, search)
    for old in list(_latest)[:-REMEMBERED]:
        _latest.pop(old, None)
    return cast(Found, found)


def _facts(setup: Setup, of_run: ClassOfRun) -> list[object]:
    """Return all that proofs, reasons and remedies read of a run, beside its step."""
    constants = setup.problem.constants
    return [
        replace(of_run, narrower=None),
        of_run.narrower and of_run.narrower[0].name,  # it has the share of rand-k, or the lemma on top-k
        [setup.hyper, setup.x0, setup.method.read],
        [constants.L, constants.L_max, getattr(setup.problem, "batch", None)],
        [compressor.name for compressor in _compressors_of(setup)],
    ]
