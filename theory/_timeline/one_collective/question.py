"""The checked arguments of a collective, such as an all-reduce, the times of its transfers, and its closed form.

``question`` converts the arguments to SI units, and gives each point-to-point transfer its seconds on the link (``tx``)
and its latency (``late``).  ``CollectiveQuestion.play`` simulates them.  ``CollectiveQuestion.closed_form`` gives the
total time in the latency and in ``T_tx = size/bandwidth``, if all links and all messages are alike.
"""

from collections.abc import Sequence
from fractions import Fraction
from typing import Any, NamedTuple, cast

import numpy as np
import sympy as sp

from verify_rates._support.lazy_imports import later
from verify_rates.errors import Unsupported, UsageError, nearest
from verify_rates.theory._notation.units import bits_per_second, seconds, size_bytes
from verify_rates.theory._timeline import formulas
from verify_rates.theory._timeline.arguments import LinkValue, Size, TopologySpec
from verify_rates.theory._timeline.collectives.algorithms import Algorithm, Options, transfers
from verify_rates.theory._timeline.exchange import (
    COSTS,
    Link,
    local_link,
    options_of,
    pace_of,
    plain,
    refuse_hubs,
    spelled,
    table,
    too_long,
    workers_of,
)
from verify_rates.theory._timeline.tasks.transfers import LOCAL, RULES, Played, Transfer, play, play_fair

with later():
    from verify_rates.solvers.topologies import get_topology


class CollectiveQuestion(NamedTuple):
    """The checked arguments, in SI units."""

    algorithm: Algorithm
    n: int
    options: Options
    link: str
    size: float  # bytes to which the shares of transfers refer
    total: float  # bytes that algbw counts
    sizes: tuple[Fraction, ...] | None
    tx: tuple[float, ...]
    late: tuple[float, ...]
    unlike: bool
    inputs: dict[str, object]
    notes: tuple[str, ...]

    @property
    def transfers(self) -> tuple[Transfer, ...]:
        return transfers(self.algorithm.name, self.n, self.options, self.sizes)

    @property
    def grows(self) -> bool:
        return self.sizes is not None and self.algorithm.operation not in ("all_gather", "exchange")

    def largest_transfer(self) -> float:
        """The bytes of the longest single transfer."""
        return self.size * float(max(transfer.share for transfer in self.transfers))

    def play(self) -> Played:
        """Simulate the transfers."""
        if self.link == "fair":
            return play_fair(self.transfers, self.tx, self.late)
        return play(self.transfers, self.tx, self.late, self.link == "blocking", 0.0)

    def closed_form(self) -> sp.Expr:
        """Seconds in lat and T_tx; Unsupported where there is no such form."""
        if self.link == "fair":
            self.algorithm.law("fair")
        if self.unlike:
            raise Unsupported("a closed form in one latency and one bandwidth: the links differ")
        if self.sizes is not None:
            raise Unsupported("a closed form in one size: the messages differ in size")
        options = dict(self.options)
        if too_long(self.transfers):
            if self.algorithm.when(self.n, options):
                return self.algorithm.at(self.link, self.n, options)
            raise Unsupported(f"a closed form of {len(self.transfers)} transfers: the search takes too long")
        return formulas.expression(pace_of(self.transfers, self.link == "blocking"), COSTS)


def question(
    kind: str,
    n: int | None,
    size: Size | Sequence[Size],
    latency: LinkValue,
    bandwidth: LinkValue,
    link: str,
    **given: Any,
) -> CollectiveQuestion:
    """Check and convert the arguments of :func:`verify_rates.collective`.  Bad input raises UsageError."""
    found, written = spelled(kind)
    for key in written:
        if given.get(key) is not None:
            raise UsageError(f"{kind!r} says {key} already; give it once.")
    given |= written
    near = given.pop("local_latency"), given.pop("local_bandwidth")
    if link not in RULES:
        raise nearest(str(link), RULES, "link rule")
    lat, bw = table(latency, "latency", seconds), table(bandwidth, "bandwidth", bits_per_second)
    n = _count(n, lat, bw, given["topology"])
    options = options_of(found, n, given)
    nbytes, total, sizes = _sizes(found, n, size)
    made = transfers(found.name, n, options, sizes)
    tables = isinstance(lat, np.ndarray) or isinstance(bw, np.ndarray)
    if tables and near != (None, None):
        raise UsageError("give the links within a node or a table of all links, not both.")
    if tables:
        refuse_hubs(found)
    local = None if tables else local_link(found, *near)
    tx, late = _times(made, nbytes, lat, bw, local)
    inputs = {
        "n": n,
        "size": [float(share) * nbytes for share in sizes] if sizes is not None else nbytes,
        "latency": plain(lat),
        "bandwidth": plain(bw),
        "link": link,
        **{name: value for name, value in options},
    }
    if local:
        inputs |= {"local_latency": local.latency, "local_bandwidth": local.bandwidth}
    return CollectiveQuestion(
        found, n, options, link, nbytes, total, sizes, tx, late, tables, inputs, _notes(found, n, options, link)
    )


def _count(n: int | None, lat: float | np.ndarray, bw: float | np.ndarray, topology: TopologySpec) -> int:
    said = {len(table) for table in (lat, bw) if isinstance(table, np.ndarray)} | (
        {workers_of(n)} if n is not None else set()
    )
    if len(said) > 1:
        raise UsageError(f"n and the tables disagree on the number of workers: {', '.join(map(str, sorted(said)))}.")
    if said:
        return workers_of(said.pop())
    if topology is None:
        raise UsageError("a collective needs n, the number of workers.")
    return workers_of(get_topology(topology).n)


def _sizes(found: Algorithm, n: int, size: Size | Sequence[Size]) -> tuple[float, float, tuple[Fraction, ...] | None]:
    """The reference size in bytes, the bytes that algbw counts, and the shares of messages that differ in size."""
    gathers = found.operation == "all_gather"
    if not isinstance(size, (list, tuple, np.ndarray)):
        one = size_bytes(cast(Size, size), "size")
        return one, n * one if gathers else one, None
    if found.operation == "all_to_all":
        raise UsageError(f"{found.name} takes one size: all that a worker holds.")
    made = [size_bytes(s, "size") for s in size]
    if len(made) != n:
        what = (
            "one for every worker's message"
            if gathers or found.name == "gossip"
            else "of a sum over 1, 2, ..., n workers"
        )
        raise UsageError(f"a list of sizes must hold n = {n} of them, {what}, not {len(made)}.")
    top = max(made)
    return top, sum(made) if gathers else top, tuple(Fraction(s) / Fraction(top) for s in made)


def _times(
    made: Sequence[Transfer], nbytes: float, lat: float | np.ndarray, bw: float | np.ndarray, local: Link | None
) -> tuple[tuple[float, ...], ...]:
    def of(value: float | np.ndarray, t: Transfer) -> float:
        return float(value[t.source, t.target]) if isinstance(value, np.ndarray) else value

    links = [local if local and t.level == LOCAL else Link(of(lat, t), of(bw, t)) for t in made]
    tx = tuple(float(t.share) * (8 * nbytes) / link.bandwidth for t, link in zip(made, links, strict=True))
    return tx, tuple(link.latency for link in links)


def _notes(found: Algorithm, n: int, options: Options, link: str) -> tuple[str, ...]:
    notes = []
    if found.operation == "exchange":
        notes.append(f"{len(dict(options)['matchings'])} matchings, in the order given.")
    if found.bus:
        notes.append(
            f"the bus factor is {found.bus}; nccl-tests uses 2(n-1)/n here too, so its busbw can exceed the link."
        )
    if found.hubs:
        notes.append(
            f"the numbers from {n} on are servers or the switch; the latency is that between a worker and them."
        )
    elif "servers" in found.options:
        notes.append("a server is one of the workers and adds its own part without sending it.")
    if link == "fair":
        notes.append("fairly shared links are simulated; a transfer starts as soon as its data are ready.")
    return tuple(notes)
