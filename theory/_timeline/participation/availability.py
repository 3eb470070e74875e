"""When the workers can be invited: by a coin in each round, in bursts, or as a recording says."""

import math
import re
import zlib
from collections.abc import Mapping, Sequence
from contextlib import suppress
from os import PathLike
from typing import NamedTuple, cast

import numpy as np

from verify_rates._support.calls import until_next_call
from verify_rates._support.lazy_imports import later
from verify_rates._support.lists import counted
from verify_rates.errors import UsageError
from verify_rates.solvers._inputs.value_lists import split_list
from verify_rates.solvers._specs import split_spec
from verify_rates.theory._notation import units
from verify_rates.theory._timeline.participation.spells import Spells

with later():
    from verify_rates.theory._timeline.participation.recordings import spells_in_file, spells_in_table

FORMS = (
    "available is a probability above 0, a list with one for each worker, a text such as 'bursts(on=60s, off=20s)', "
    "or a table or file of on and off times"
)


class Availability(NamedTuple):
    """When each worker is there.

    Attributes
    ----------
    shares : of the time, for each worker.
    spells : the mean seconds on and off, if they come in bursts.
    period : the seconds of a recording.
    switches : its moments as doubles: on, off, on, off, ..., worker after worker.  Bytes can be the key of a cache.
    counts : the number of these moments for each worker.
    """

    shares: tuple[float, ...]
    spells: tuple[float, ...] = ()
    period: float = 0.0
    switches: bytes = b""
    counts: tuple[int, ...] = ()

    def __repr__(self) -> str:
        return repr(tuple(self._replace(switches=b"%d" % zlib.crc32(self.switches))))

    @property
    def is_always(self) -> bool:
        return min(self.shares) == 1

    @property
    def memory(self) -> float:
        """The seconds after which an earlier state hardly shows; 0 if each round tosses new coins."""
        of_bursts = math.prod(self.spells) / sum(self.spells) if self.spells else 0.0
        return 0.0 if self.is_always else self.period or of_bursts

    def longest_spell(self, chance: float) -> float:
        """The seconds for which a worker stays on.  In bursts, one of them all stays longer with this chance."""
        if self.spells:
            return self.spells[0] * math.log(len(self.shares) / chance)
        if not self.period or max(self.shares) == 1:
            return math.inf
        each = np.split(np.frombuffer(self.switches), np.cumsum(self.counts))
        spells = [own[1::2] - own[::2] for own in each]
        joined = [own[1] + self.period - own[-2] for own in each if len(own) and own[-1] - own[0] == self.period]
        return float(np.concatenate([*spells, joined]).max())


def read_available(given: object, n: int) -> Availability:
    """Read one of the ``FORMS``.

    >>> read_available("bursts(on=30s, off=10s)", 2)[:2], read_available("50%", 2).shares
    (((0.75, 0.75), (30.0, 10.0)), (0.5, 0.5))
    """
    if _is_bursts(given):
        return _bursts(str(given), n)
    if isinstance(given := read_if_recording(given), Spells):
        return _recorded(given, n)
    listed = split_list(given, "available") if isinstance(given, str) else np.ravel(np.array(given, object))
    shares = [_probability(one) for one in listed]
    if len(shares) not in (1, n):
        raise UsageError(f"available holds {len(shares)} probabilities for {n} workers; give one, or one for each.")
    if not any(shares):
        raise UsageError("with available = 0, nobody ever takes part; give a probability above 0.")
    return Availability(tuple(shares * (n // len(shares))))


def read_if_recording(given: object) -> object:
    """Read a file or a table of on and off times.  The other ``FORMS`` stay."""
    if isinstance(given, PathLike) or (isinstance(given, str) and re.search(r"[^\W\de]", given)):
        return given if _is_bursts(given) else _in_file(str(given))
    is_table = isinstance(given, Mapping) or hasattr(given, "columns") or _has_rows(given)
    return spells_in_table(given) if is_table else given


def _is_bursts(given: object) -> bool:
    return isinstance(given, str) and re.match(r"\s*bursts\s*(\(|$)", given) is not None


def _has_rows(given: object) -> bool:
    is_listed = isinstance(given, list | tuple) or np.ndim(cast(float, given)) > 0
    return is_listed and any(isinstance(row, list | tuple | np.ndarray | Mapping) for row in cast(Sequence, given))


def _probability(given: object) -> float:
    text = str(given).strip()
    with suppress(ValueError):
        if 0 <= (value := float(text.removesuffix("%")) / (100 if text.endswith("%") else 1)) <= 1:
            return value
    raise UsageError(f"{FORMS}, not {text:.40}.")


def _bursts(text: str, n: int) -> Availability:
    _, unnamed, named = split_spec(text, "available")
    if unnamed or named.keys() != {"on", "off"}:
        raise UsageError(f"write bursts(on=60s, off=20s) with the mean lengths of a spell, not {text!r:.60}.")
    on, off = (float(units.seconds(named[name], name)) for name in ("on", "off"))
    if not on * off:
        raise UsageError("on and off are the mean seconds of a spell, and must be above 0.")
    return Availability((on / (on + off),) * n, (on, off))


@until_next_call
def _in_file(path: str) -> Spells:
    return spells_in_file(path)


@until_next_call
def _recorded(clients: Spells, n: int) -> Availability:
    source = clients.file or "available"
    if len(clients.of_each) != n:
        raise UsageError(f"{source} has {counted(len(clients.of_each), 'client')}, but there are {n} workers.")
    period = clients.end - clients.begin
    switches = [_joined(spells).ravel() - clients.begin for spells in clients.of_each]
    if not any(map(len, switches)):
        raise UsageError(f"in {source}, no client is ever on.")
    shares = tuple(min(1.0, float(np.sum(own[1::2] - own[::2])) / period) for own in switches)
    return Availability(shares, (), period, np.concatenate(switches).tobytes(), tuple(map(len, switches)))


def _joined(spells: np.ndarray) -> np.ndarray:
    """Sort the rows of starts and ends, and join those that touch or overlap."""
    spells = spells[spells[:, 0] < spells[:, 1]]
    if not len(spells):
        return spells
    starts, ends = spells[np.argsort(spells[:, 0])].T
    ends = np.maximum.accumulate(ends)
    has_gap = starts[1:] > ends[:-1]
    return np.column_stack([starts[np.r_[True, has_gap]], ends[np.r_[has_gap, True]]])
