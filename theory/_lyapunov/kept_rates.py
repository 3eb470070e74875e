"""Keep what a search for rates has found on disk, so that the same question solves nothing.

The independent checker must accept each bound from the disk again.  What is kept is a tuple, some of whose items are
rates.
"""

import base64
import io
import zlib
from collections.abc import Callable, Sequence
from contextlib import suppress
from contextvars import ContextVar
from dataclasses import replace
from typing import NamedTuple, cast

from verify_rates._support.calls import while_set
from verify_rates.solvers._caching.copies import _ResultPacker, _SharingReader
from verify_rates.solvers._caching.result_cache import Kept
from verify_rates.solvers._caching.setup_cache import store_of
from verify_rates.solvers._tracing.graph import Untraceable, digest
from verify_rates.solvers.method import Method
from verify_rates.theory._lyapunov.checker_gate import through_the_checker
from verify_rates.theory._lyapunov.rate_result import Rate
from verify_rates.theory._sdp.work_limit import has_limit

TOPIC = "certificates"

_is_part = ContextVar("within a kept search", default=False)


def store_of_rate(method: Method, hyper: NamedTuple, asked: object, moving: Sequence[str]) -> Kept:
    """The key must show the step at every value that a search may give to the hyper-parameters in ``moving``."""
    try:
        graphs = digest(method.program.every(hyper, moving)) if moving and not method.program.ours else ""
    except Untraceable:
        return Kept()
    return store_of(TOPIC, method, hyper, None, [asked, graphs, method.read])


def read_or_search[Found: tuple[object, ...]](store: Kept, method: Method, search: Callable[[], Found]) -> Found:
    """Only whole searches are kept.  Under a limit of work, a kept part would change how the rest is spent."""
    if not store.stamp or _is_part.get() or has_limit():
        return search()
    if (found := _read(store, method)) is None:
        with while_set(_is_part, True):
            found = search()
        _write(store, method, found)
    return cast(Found, found)


def bounds_in(found: tuple[object, ...]) -> list[Rate]:
    return [item for item in found if isinstance(item, Rate) and item.ok]


def _write(store: Kept, method: Method, found: tuple[object, ...]) -> None:
    if not all(bound.checked for bound in bounds_in(found)):  # nothing could vouch for it later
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
        return found if all(map(_is_accepted, bounds_in(found))) else None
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
