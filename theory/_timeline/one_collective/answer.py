"""``collective``: the time, critical path and closed form of a collective, from its point-to-point transfers."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from functools import cached_property
from pathlib import Path
from typing import Any, Unpack

import numpy as np

from verify_rates._support import views
from verify_rates._support.lazy_imports import later
from verify_rates.errors import Unsupported, UsageError
from verify_rates.theory._measurements.nonlinear_links import BY_ROWS, at_own_size
from verify_rates.theory._notation.result_base import Told
from verify_rates.theory._notation.units import size_bytes, with_prefix
from verify_rates.theory._timeline.arguments import Amount, LinkValue, Size, TopologySpec
from verify_rates.theory._timeline.collectives.algorithms import OPERATIONS, transfers
from verify_rates.theory._timeline.exchange import spelled, taken_by, workers_of
from verify_rates.theory._timeline.one_collective.question import CollectiveQuestion, question
from verify_rates.theory._timeline.tasks.simulate import Event
from verify_rates.theory._timeline.tasks.transfers import RULES, Sent, critical, latency_on

with later():
    from matplotlib.figure import Figure
    from sympy import Expr

    from verify_rates.theory._timeline.tasks.chrome import write


TERMS = (
    "algbw is size/seconds. busbw rescales it, as nccl-tests does, for comparison with a link's bandwidth.\n"
    "latency and bandwidth are the two parts of the time. T_tx is size/bandwidth, and lat is the latency of one link."
)
TABLE_KINDS = ("ring", "tree", "binomial_tree", "recursive_doubling", "halving_doubling", "parameter_server", "direct")


@dataclass(frozen=True)
class CollectiveTime(Told):
    """The time of one collective on idle links.

    Attributes
    ----------
    kind, operation : the algorithm, and what it gives to every worker.
    n : workers.
    seconds : until the last transfer has arrived.
    algbw : bit/s; the bytes of the vector (of all messages together for an all-gather) over the seconds,
        as nccl-tests count.
    busbw : bit/s; ``algbw`` times 2(n-1)/n for an all-reduce, (n-1)/n for all-gather and reduce-scatter, 1 else; never
        above the fastest link; None where messages grow on their way.
    latency_seconds, bandwidth_seconds : the two parts of the critical path; their sum is ``seconds``.
    bytes_sent : the most that a worker sends.
    path : numbers of the events on the critical path, in order.
    link : the rule of the links, in words.
    inputs : what was asked, in SI units.
    notes : inputs without effect and assumptions.
    events : every transfer (seconds, bytes).
    """

    kind: str
    operation: str
    n: int
    seconds: float
    algbw: float
    busbw: float | None
    latency_seconds: float
    bandwidth_seconds: float
    bytes_sent: float
    path: tuple[int, ...]
    link: str
    inputs: dict[str, object]
    notes: tuple[str, ...]
    events: tuple[Sent, ...] = field(repr=False)
    question: CollectiveQuestion = field(repr=False)

    @property
    def latency_share(self) -> float:
        """Share of the critical path that is latency."""
        return self.latency_seconds / self.seconds

    @property
    def bandwidth_share(self) -> float:
        """Share of the critical path in which bytes move."""
        return self.bandwidth_seconds / self.seconds

    @cached_property
    def _formula(self) -> tuple[Expr | None, str]:
        try:
            return self.question.closed_form(), ""
        except Unsupported as refused:
            return None, str(refused)

    @property
    def formula(self) -> Expr | None:
        """Seconds as a SymPy expression in lat and T_tx (size / bandwidth).

        Names with ``_local`` belong to links within a node.
        If there is no formula, this is None and ``formula_reason`` says why.
        """
        return self._formula[0]

    @property
    def formula_reason(self) -> str:
        """Why there is no formula; empty if there is one."""
        return self._formula[1]

    @property
    def critical_path(self) -> tuple[str, ...]:
        """The transfers on the critical path by name."""
        return tuple(f"{e.source} to {e.target} in round {e.round}" for e in (self.events[i] for i in self.path))

    def _facts(self) -> dict[str, str]:
        way = self.critical_path
        shown = way if len(way) <= 6 else (*way[:2], "...", *way[-2:])
        return {
            "seconds": f"{self.seconds:.6g}",
            "algbw": f"{self.algbw / 1e9:.6g} Gbit/s",
            "busbw": "none: messages grow on their way" if self.busbw is None else f"{self.busbw / 1e9:.6g} Gbit/s",
            "latency": f"{self.latency_seconds:.6g} s ({self.latency_share:.1%})",
            "bandwidth": f"{self.bandwidth_seconds:.6g} s ({self.bandwidth_share:.1%})",
            "critical path": f"{len(way)} transfers: {', '.join(shown)}",
            "formula": str(self.formula) if self.formula is not None else self.formula_reason,
            "sends": f"{with_prefix(self.bytes_sent, 'B')} at most per worker; {len(self.events)} transfers in all",
            "link": self.link,
        }

    def __str__(self) -> str:
        head = f"{self.kind} ({self.operation}) of {self.n} workers takes {self.seconds:.6g} s"
        return "\n".join(
            [head, *(f"{k}: {v}" for k, v in self._facts().items()), TERMS, *(f"note: {note}" for note in self.notes)]
        )

    def to_dict(self, events: bool = True) -> dict[str, Any]:
        """Everything as plain data; the formula as text, events with named columns."""
        data = {name: value for name, value in super().to_dict().items() if events or name != "events"}
        data |= {
            "latency_share": self.latency_share,
            "bandwidth_share": self.bandwidth_share,
            "critical_path": self.critical_path,
        }
        return data | {
            "formula": None if self.formula is None else str(self.formula),
            "formula_reason": self.formula_reason,
        }

    def plot(self, path: str | Path | None = None, **style: Unpack[views._Style]) -> Figure:
        """Draw the transfers and mark the critical path.

        Return the matplotlib Figure, and write it to ``path`` if given.
        """
        return views.figure(self, path, style=style)

    def to_chrome(self, path: str | Path) -> None:
        """Write a Chrome trace for Perfetto.  Each directed pair has a thread, and arrows follow the critical path."""
        events = [
            Event(f"{e.bytes:.6g} bytes", f"to {e.target}", e.source, e.round, e.start, e.end, e.arrives)
            for e in self.events
        ]
        write(path, events, walk=self.path, about={"collective": self.kind, **self.inputs})


def collective(
    kind: str = "ring",
    *,
    size: Size | Sequence[Size],
    latency: LinkValue,
    bandwidth: LinkValue,
    n: int | None = None,
    link: str = "fifo",
    chunks: int | None = None,
    servers: int | None = None,
    per_node: int | None = None,
    local_latency: Amount | None = None,
    local_bandwidth: Amount | None = None,
    topology: TopologySpec = None,
    matchings: Sequence[Sequence[tuple[int, int]]] | None = None,
) -> CollectiveTime:
    """The time of one collective among n workers, from a simulation of its transfers.

    Mathematics: every worker has an out side and an in side.  A transfer of b bytes starts when its data have arrived
    and both sides are free (in program order), holds both for ``b/bandwidth``, and arrives ``latency`` later.
    Identical links make this a max-plus system: the time is a maximum of sums of latencies and of sizes over bandwidth,
    which ``formula`` derives from the graph.

    Guarantee: exact for the link rule.  The transfers are checked to achieve the operation.

    Parameters
    ----------
    kind : ring, tree (balanced binary, in ``chunks``), binomial_tree, recursive_doubling, halving_doubling,
        parameter_server (the vector in parts on the first ``servers`` workers), direct, hierarchical, in_network,
        "dedicated_servers(servers=2, ports=4)" (all-reduce); ring_all_gather, doubling_all_gather, bruck_all_gather;
        all_to_all, bruck_all_to_all; reduce; ring_reduce_scatter; broadcast, chain_broadcast (in ``chunks``); gossip
        (own vectors to the neighbours of a ``topology``) and pairwise (averages of pairs),
        by ``matchings`` one after another.
    size : bytes of the vector, or of one worker's message for an all-gather, or text such as "400MB".  A list holds the
        size of every worker's message (all-gather, gossip), or of a sum over 1, 2, ..., n workers (other kinds:
        sparse messages grow by summing).
    latency : seconds, or text such as "1ms", or an (n, n) table from row to column.
    bandwidth : bit/s, or text such as "10Gbit/s", or an (n, n) table from row to column.
    n : workers; needed unless a table or a topology gives it.
    link : "fifo"; "blocking" (the latency holds both sides as well);
        "fair" (sides share their time among the transfers under way).
    per_node, local_latency, local_bandwidth : hierarchical: workers of a node and the links within it; the workers of a
        node share its one link to the others.
    chunks : the number of pieces in which a tree or a chain sends the vector.
    servers : the number of parameter servers.
    topology : the graph of "gossip" and "pairwise".
    matchings : for these two, the lists of pairs that exchange at the same time.

    Returns
    -------
    A ``CollectiveTime`` with the ``seconds``, the ``formula``, and ``algbw`` and ``busbw`` in bit/s.

    Raises
    ------
    UsageError for bad input.  ``formula`` is None, with the reason, for unequal links, unequal messages and fair
    sharing.

    Source: the factors of busbw are those of nccl-tests (PERFORMANCE.md); halving_doubling is Rabenseifner's algorithm.

    Examples
    --------
    >>> import verify_rates as vr
    >>> found = vr.collective("ring", n=8, size="400MB", latency="1ms", bandwidth="10Gbit/s")
    >>> gigabits = found.busbw / 1e9
    >>> round(found.seconds, 6), str(found.formula), f"{gigabits:.3f} Gbit/s, {found.latency_share:.1%} latency"
    (0.574, '7*T_tx/4 + 14*lat', '9.756 Gbit/s, 2.4% latency')
    >>> vr.collective("parameter_server", n=4, size="1MB", latency=0, bandwidth="8Mbit/s", link="fair").seconds
    6.0
    """
    given: dict[str, object] = {"chunks": chunks, "servers": servers, "per_node": per_node}
    given |= {"topology": topology, "matchings": matchings}
    given |= {"local_latency": local_latency, "local_bandwidth": local_bandwidth}
    q = question(kind, n, size, latency, bandwidth, link, **given)
    if rows := at_own_size(latency, bandwidth, q.largest_transfer):
        q = question(kind, n, size, rows["latency"], rows["bandwidth"], link, **given)
        q = q._replace(notes=(*q.notes, BY_ROWS))
    played = q.play()
    path, made = critical(played), q.transfers
    late = latency_on(path, played, q.late, link == "blocking")
    sent = np.zeros(q.n)
    for t in made:
        if t.source < q.n:
            sent[t.source] += float(t.share) * q.size
    total = played.seconds
    algbw = 8 * q.total / total
    factor = None if q.grows else q.algorithm.bus or OPERATIONS[q.algorithm.operation](q.n)
    return CollectiveTime(
        kind=q.algorithm.name,
        operation=q.algorithm.operation,
        n=q.n,
        seconds=total,
        algbw=algbw,
        busbw=None if factor is None else algbw * float(factor),
        latency_seconds=late,
        bandwidth_seconds=total - late,
        bytes_sent=float(sent.max()),
        path=tuple(path),
        link=RULES[link],
        inputs=q.inputs,
        notes=q.notes,
        events=tuple(
            Sent(t.source, t.target, t.round, float(t.share) * q.size, *moments)
            for t, *moments in zip(made, played.start, played.end, played.arrives, strict=True)
        ),
        question=q,
    )


# --- tables -----------------------------------------------------------------------------------------------------------


@dataclass(frozen=True)
class CollectiveTable(Told):
    """Collectives of several kinds, numbers of workers and sizes.

    ``rows`` : dicts with kind, n, bytes, seconds, algbw and busbw (bit/s), latency_share, bandwidth_share;
    None where ``reason`` says why.
    """

    rows: tuple[dict[str, Any], ...]
    link: str

    def __str__(self) -> str:
        wide = max(20, *(len(row["kind"]) for row in self.rows))
        head = f"{'kind':<{wide}}{'n':>5}{'bytes':>13}{'seconds':>13}"
        head += f"{'algbw':>13}{'busbw':>13}{'latency':>9}{'bandwidth':>11}"
        return "\n".join(
            [head, *(_row(row, wide) for row in self.rows), f"algbw and busbw in Gbit/s; link: {self.link}"]
        )

    def plot(self, path: str | Path | None = None, **style: Unpack[views._Style]) -> Figure:
        """Bus bandwidth against bytes, a line for every kind and n;
        a matplotlib Figure, also written to ``path`` if given.
        """
        return views.figure(self, path, style=style)


def _row(row: Mapping[str, Any], wide: int) -> str:
    head = f"{row['kind']:<{wide}}{row['n']:>5}{row['bytes']:>13.6g}"
    if row["reason"]:
        return f"{head}  {row['reason']}"
    bus = "-" if row["busbw"] is None else f"{row['busbw'] / 1e9:.5g}"
    shares = f"{row['latency_share']:>9.1%}{row['bandwidth_share']:>11.1%}"
    return f"{head}{row['seconds']:>13.6g}{row['algbw'] / 1e9:>13.5g}{bus:>13}{shares}"


def collective_table(
    sizes: Sequence[Size],
    ns: Sequence[int],
    kinds: Sequence[str] = TABLE_KINDS,
    *,
    latency: LinkValue,
    bandwidth: LinkValue,
    **given: Any,
) -> CollectiveTable:
    """Seconds, algbw, busbw and the shares of latency and bandwidth for every kind, number of workers and size.

    Parameters
    ----------
    sizes, ns, kinds : the sizes in bytes, the numbers of workers, and the algorithms.  All combinations are timed.
    latency, bandwidth : of a link, in seconds and bit/s, or as texts such as "1ms".
    given : further arguments of :func:`collective`.  They go to the kinds that take them.

    Returns
    -------
    A ``CollectiveTable``.  Its ``rows`` are dictionaries with the keys "kind", "n", "bytes", "seconds", "algbw" and
    "busbw"; the last two are in bit/s.

    Raises
    ------
    UsageError for bad input; a kind that does not work for some number of workers gets a row with the reason.

    Examples
    --------
    >>> import verify_rates as vr
    >>> table = vr.collective_table(["1MB"], [4], ["ring", "direct"], latency="1ms", bandwidth="1Gbit/s")
    >>> [(row["kind"], round(row["seconds"], 6)) for row in table.rows]
    [('ring', 0.018), ('direct', 0.014)]
    """
    if not sizes or not ns or not kinds:
        raise UsageError("a table needs at least one size, one number of workers and one kind.")
    taken = {kind: taken_by(spelled(kind)[0]) for kind in kinds}
    for option in given:
        if option != "link" and not any(option in names for names in taken.values()):
            raise UsageError(f"none of {', '.join(kinds)} takes {option}.")
    rows = []
    for kind in kinds:
        chosen = {name: value for name, value in given.items() if name == "link" or name in taken[kind]}
        rows += [_entry(kind, n, size, latency=latency, bandwidth=bandwidth, **chosen) for n in ns for size in sizes]
    return CollectiveTable(tuple(rows), RULES[given.get("link", "fifo")])


COLUMNS = ("seconds", "algbw", "busbw", "latency_share", "bandwidth_share")


def _entry(kind: str, n: int, size: Size, **given: Any) -> dict[str, Any]:
    workers_of(n)
    row: dict[str, Any] = {"kind": kind, "n": n, "bytes": size_bytes(size, "size")}
    why = _impossible(kind, n, given)
    if why:
        return {**row, **dict.fromkeys(COLUMNS), "reason": why}
    found = collective(kind, n=n, size=size, **given)
    return {**row, **{name: getattr(found, name) for name in COLUMNS}, "reason": ""}


def _impossible(kind: str, n: int, given: Mapping[str, Any]) -> str:
    """The reason why the algorithm refuses this number of workers, or an empty text."""
    found, written = spelled(kind)
    options = {name: written.get(name) or given.get(name) or default for name, default in found.options.items()}
    if None in options.values():
        return ""
    try:
        transfers(found.name, n, tuple(options.items()))
    except UsageError as refused:
        return str(refused)
    return ""
