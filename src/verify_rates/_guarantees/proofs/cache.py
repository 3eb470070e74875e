"""Keep what a search for bounds has found, so that the same question solves nothing.

A search sees a problem only through a few constants.  These make the key, so a user's problem is served too, and its
spot checks run in every call.  Only whole searches are kept: single solves would change how a search spends its work.
The independent checker must accept each bound from the disk again.  Kept or not, every bound must then pass the tests
of ``premises``, which see the experiment itself.
"""

from __future__ import annotations

import base64
import io
import zlib
from collections.abc import Callable
from contextlib import suppress
from dataclasses import replace
from typing import TypeVar, cast

from verify_rates._guarantees.assumptions import ClassOfRun, _compressors_of
from verify_rates._guarantees.premises.gate import require_fit
from verify_rates.solvers._caching.copies import _ResultPacker, _SharingReader
from verify_rates.solvers._caching.result_cache import Kept, folder
from verify_rates.solvers._caching.setup_cache import store_of
from verify_rates.solvers._engine.history import Setup
from verify_rates.solvers.method import Method
from verify_rates.theory._lyapunov.checker_gate import through_the_checker
from verify_rates.theory._lyapunov.rate_result import Rate

TOPIC = "certificates"
REMEMBERED = 16  # searches, as many as a sweep has settings

Found = TypeVar("Found", bound=tuple[object, ...])  # some of its items are rates
_latest: dict[object, object] = {}


def search_once(setup: Setup, of_run: ClassOfRun, question: object, search: Callable[[], Found]) -> Found:
    """Return what the search finds; Refuted if it is not about this experiment.

    ``question`` is plain data with all that steers the search, beside the run's class.
    """
    answer = _recall_or_search(setup, of_run, question, search)
    require_fit(_bounds_in(answer), setup)
    return answer


def _recall_or_search(setup: Setup, of_run: ClassOfRun, question: object, search: Callable[[], Found]) -> Found:
    method = setup.method
    store = store_of(TOPIC, method, method.hypers(**setup.hyper), None, [question, *_facts(setup, of_run)])
    if not store.stamp:
        return search()
    key = folder(), store.stamp
    found = _latest.pop(key, None) or _read(store, method)
    if found is None:
        found = search()
        _write(store, method, found)
    _latest[key] = found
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


def _bounds_in(found: tuple[object, ...]) -> list[Rate]:
    return [item for item in found if isinstance(item, Rate) and item.ok]


def _write(store: Kept, method: Method, found: tuple[object, ...]) -> None:
    if not all(bound.checked for bound in _bounds_in(found)):  # nothing could vouch for it later
        return
    buffer = io.BytesIO()
    with suppress(Exception):  # a user's object may refuse to be pickled in its own way
        _PackerWithoutCode(buffer, method).dump(found)
        store.keep(TOPIC, base64.b64encode(zlib.compress(buffer.getvalue(), level=1)).decode())


def _read(store: Kept, method: Method) -> tuple[object, ...] | None:
    if (text := store.find(TOPIC)) is None:
        return None
    try:
        found = _SharingReader(zlib.decompress(base64.b64decode(str(text))), _code_of(method)).load()
        return found if all(map(_is_accepted, _bounds_in(found))) else None
    except Exception:  # a damaged pickle may raise anything
        return None


def _is_accepted(bound: Rate) -> bool:
    """Return whether the checker accepts the bound with just these numbers and assumptions."""
    again = through_the_checker(replace(bound, checked=False))
    return again.checked and replace(again, why=bound.why) == bound


def _code_of(method: Method) -> list[object]:
    return [method, method.program, method.program.source, method.state, method.hyper, method.rounds]


class _PackerWithoutCode(_ResultPacker):
    """Leave the method out.  The reader puts in its own, so that no earlier file or cell of a user comes back."""

    def __init__(self, file: io.BytesIO, method: Method) -> None:
        super().__init__(file)
        self.places = {id(part): place for place, part in enumerate(_code_of(method))}

    def persistent_id(self, thing: object) -> int | None:
        return self.places.get(id(thing))
