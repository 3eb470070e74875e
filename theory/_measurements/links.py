"""Places and the links between them, from a list of links, a matrix, or a SimGrid platform."""

import math
import re
from collections.abc import Sequence
from dataclasses import dataclass
from itertools import islice, pairwise
from pathlib import Path
from xml.etree import ElementTree

import numpy as np

from verify_rates._support.lazy_imports import later
from verify_rates._support.plain_data import Plain
from verify_rates._support.textfiles import Text, read_text
from verify_rates.errors import UsageError, found
from verify_rates.solvers._inputs.worker_names import ByName, name_key
from verify_rates.theory._measurements import tables
from verify_rates.theory._measurements.tables import Column
from verify_rates.theory._notation import units

with later():
    import networkx as nx

MOST_PLACES = 512  # of a SimGrid platform, where every pair needs a route
ROUND_TRIP = "(rtt|ping|round.?trip)( time)?"
PLACE = "( (region|zone|site|city|host|node))?"
BANDWIDTH = Column("bandwidth_bit_per_s", "bandwidth|bw|throughput|(bit ?)?rate|speed|", "rate")
COLUMNS = (
    Column("from", f"(from|source|src|origin){PLACE}"),
    Column("to", f"(to|target|dst|dest|destination){PLACE}"),
    Column("latency_s", f"((avg|mean|one way) )?(latency|delay|one way|{ROUND_TRIP})", "time"),
    BANDWIDTH._replace(needed=False, least="positive"),
)
HALVED = "the times are taken as round trips, and one way is half"
Pairs = dict[tuple[str, str], tuple[float, float]]  # latency and bandwidth (NaN if unknown) from one place to another


@dataclass(frozen=True)
class Links(Plain):
    """One-way latency and bandwidth between places.

    Attributes
    ----------
    names : (p,) places in the order of the file.
    latency : (p, p) seconds from row to column, 0 on the diagonal, NaN where the file has no such pair.
    bandwidth : (p, p) bit/s, infinite on the diagonal; None where the file has none.
    missing : pairs that the file has in neither direction.
    asymmetry : the largest ``|there - back| / max(there, back)`` of the latencies, and its pair.
    note : what was assumed in reading the file.
    """

    names: tuple[str, ...]
    latency: np.ndarray
    bandwidth: np.ndarray | None
    missing: tuple[tuple[str, str], ...]
    asymmetry: tuple[float, tuple[str, str]]
    note: str = ""

    def slowest(self, places: Sequence[str] | None = None) -> dict[str, float]:
        """The largest latency and the smallest bandwidth among some of the places (by default all),
        as arguments of a time line.

        Guarantee: an upper bound on the time of any exchange among them in which every transfer has its link to itself.

        Errors: UsageError for unknown places, fewer than two, or a pair that the file lacks.
        """
        return {
            name: float(table.max() if name == "latency" else table.min())
            for name, table in self.tables(places).items()
        }

    def among(self, places: Sequence[str]) -> Links:
        """The links among some of the places, in this order.  "CHUV=Zurich" puts the worker CHUV at that place.

        Errors as in :meth:`slowest`.
        """
        pairs = [("", "", one) if one in self.names else str(one).rpartition("=") for one in places]
        tables = self.tables([place for *_, place in pairs])
        names = tuple(worker or found(place, self.names, "place") for worker, _, place in pairs)
        latency = tables["latency"]
        return Links(names, latency, tables.get("bandwidth"), (), _asymmetry(names, latency), self.note)

    def slowest_links(self) -> dict[str, str]:
        """The names of the link with the largest latency, and of that with the least bandwidth if there is one."""
        costs = {"latency": self.latency} | ({} if self.bandwidth is None else {"bandwidth": -self.bandwidth})
        others = [(i, j) for i, a in enumerate(self.names) for j, b in enumerate(self.names) if a != b]
        ends = {quantity: max(others, key=cost.__getitem__) for quantity, cost in costs.items()}
        return {quantity: f"{self.names[i]} to {self.names[j]}" for quantity, (i, j) in ends.items()}

    def tables(self, places: Sequence[str] | None = None) -> dict[str, np.ndarray]:
        """The latencies and, if known, the bandwidths among some places, from row to column."""
        chosen = [found(place, self.names, "place") for place in (self.names if places is None else places)]
        if len(set(chosen)) < 2:
            raise UsageError("the slowest link needs at least two different places.")
        among = np.ix_(*[[self.names.index(p) for p in chosen]] * 2)
        lost = [pair for pair in self.missing if pair[0] in chosen and pair[1] in chosen]
        if lost:
            more = f" and {len(lost) - 1} more pairs" if len(lost) > 1 else ""
            raise UsageError(f"nothing is known of {' to '.join(lost[0])}{more}.")
        return {"latency": self.latency[among]} | (
            {} if self.bandwidth is None else {"bandwidth": self.bandwidth[among]}
        )

    def of_workers(self) -> dict[str, object]:
        """The tables for a worker at each place, who has its name.  Two at one place have only their numbers."""
        names = self.names if len(set(self.names)) == len(self.names) else range(len(self.names))
        return {quantity: ByName.of(names, table.tolist()) for quantity, table in self.tables().items()}

    def __str__(self) -> str:
        off = self.latency[~np.eye(len(self.names), dtype=bool)]
        spans = f"latency {np.nanmin(off):.6g} to {np.nanmax(off):.6g} s one way"
        if self.bandwidth is not None:
            rates = self.bandwidth[np.isfinite(self.bandwidth)]
            spans += f", bandwidth {rates.min():.6g} to {rates.max():.6g} bit/s"
        share, pair = self.asymmetry
        told = f"not symmetric: {' and '.join(pair)} differ by {share:.1%}" if share > 0 else "symmetric"
        lost = f"; no rows for {', '.join(' to '.join(p) for p in self.missing)}" if self.missing else ""
        return f"{len(self.names)} places, {spans}; {told}{lost}" + (self.note and f"; {self.note}")


def read_links(path: str | Path) -> Links:
    """Places and links from a table ``from,to,latency_s[,bandwidth_bit_per_s]``, a matrix of times,
    or a SimGrid platform.

    A column named latency holds one way, and a column named rtt or ping holds round trips.  A matrix holds round trips,
    unless its corner or its title says "one way".  A link that is given in one direction serves for both.

    Parameters
    ----------
    path : the file.

    Returns
    -------
    A ``Links`` with the ``names`` of the places, and the tables ``latency`` in seconds and ``bandwidth`` in bit/s.

    Raises
    ------
    UsageError naming the line for bad or negative numbers, pairs given twice, and links to the same place.

    Examples
    --------
    >>> import tempfile, pathlib
    >>> import verify_rates as vr
    >>> with tempfile.TemporaryDirectory() as folder:
    ...     file = pathlib.Path(folder) / "t.csv"
    ...     _ = file.write_text("from,to,latency_s\\nOslo,Rome,0.03\\nRome,Oslo,0.02\\n")
    ...     print(vr.read_links(file))
    2 places, latency 0.02 to 0.03 s one way; not symmetric: Oslo and Rome differ by 33.3%
    """
    file = read_text(path, "table of links")
    if links := links_in(file):
        return links
    raise tables.no_table(
        file, COLUMNS, "; a matrix with the places in its first row and column, or a SimGrid platform, is read too"
    )


def links_in(file: Text) -> Links | None:
    """The links in a text; None for a file of another kind."""
    read = _simgrid(file) or _listed(file) or _matrix(file)
    if read is None:
        return None
    pairs, note = read
    if not pairs:
        raise UsageError(f"{file.path} holds no link between two places.")
    names = tuple(dict.fromkeys(name for pair in pairs for name in pair))
    back = {(b, a): link for (a, b), link in pairs.items() if (b, a) not in pairs}
    note = "; ".join(filter(None, [note, "a link that is given in one direction serves for both" * bool(back)]))
    both = pairs | back | {(a, a): (0.0, math.inf) for a in names}
    latency, bandwidth = np.array([[both.get((a, b), (math.nan, math.nan)) for b in names] for a in names]).transpose(
        2, 0, 1
    )
    rated = np.isfinite(bandwidth).any()
    missing = tuple((names[i], names[j]) for i, j in np.argwhere(np.isnan(latency)))
    return Links(names, latency, bandwidth if rated else None, missing, _asymmetry(names, latency), note)


def _asymmetry(names: Sequence[str], latency: np.ndarray) -> tuple[float, tuple[str, str]]:
    longer = np.maximum(np.maximum(latency, latency.T), np.finfo(float).tiny)
    with np.errstate(invalid="ignore"):
        uneven = np.nan_to_num(np.abs(latency - latency.T) / longer)
    i, j = np.unravel_index(int(np.argmax(uneven)), uneven.shape)
    return float(uneven[i, j]), (names[int(i)], names[int(j)])


def _add(file: Text, line: int, pairs: Pairs, pair: tuple[str, str], link: tuple[float, float]) -> None:
    if not all(pair) or pair[0] == pair[1]:
        raise file.fault(line, f"a link needs two different places, not {pair[0]!r} and {pair[1]!r}.")
    if pair in pairs:
        raise file.fault(line, f"the link from {pair[0]} to {pair[1]} is given twice.")
    pairs[pair] = link


def _listed(file: Text) -> tuple[Pairs, str] | None:
    table = tables.find_table(file, COLUMNS)
    if table is None:
        return None
    ways = 2 if re.search(ROUND_TRIP, table.headers["latency_s"].lower()) else 1
    pairs: Pairs = {}
    spelt: dict[str, str] = {}
    for line, row in [(k, row) for k, row in table.rows if not row["from"] == row["to"] != ""] or table.rows:
        a, b = (spelt.setdefault(name_key(row[end]), row[end]) for end in ("from", "to"))
        _add(file, line, pairs, (a, b), (row["latency_s"] / ways, row.get(BANDWIDTH.name, math.nan)))
    return pairs, HALVED * (ways == 2)


def _matrix(file: Text) -> tuple[Pairs, str] | None:
    """A matrix has a row and a column that name the same places."""
    for separator in tables.separators_to_try(file):
        top = [cells for _, cells in islice(file.rows(separator), tables.TITLE_ROWS)]
        for k, header in enumerate(top):
            heads = {
                name_key(cell) for cell in header if re.match(r"[^\W\d]", cell) and cell.lower() not in tables.NOTHING
            }
            for side in (0, 1, len(header) - 1) if len(header) > 2 else ():
                if (
                    len(
                        heads
                        & {
                            name_key(cells[side])
                            for cells in top[k + 1 :]
                            if side < len(cells) and cells[side] != header[side]
                        }
                    )
                    > 1
                ):
                    return _entries(file, separator, k, side)
    return None


def _entries(file: Text, separator: str, k: int, side: int) -> tuple[Pairs, str]:
    rows = list(file.rows(separator))
    (first, header), about = rows[k], " ".join([*(cell for _, cells in rows[:k] for cell in cells), rows[k][1][side]])
    rows = tables.body(file, header, rows[k + 1 :])
    words = re.findall(r"(?<![\w'])[^\W\d][\w/]*", about.replace("_", " "))
    if any(units.is_unit(word, "rate") for word in words):
        raise file.fault(
            first, "a matrix must hold times; give bandwidths in a table with the columns from,to,latency_s,Gbit/s."
        )
    unit = next((word for word in reversed(words) if 0 < (units.factor(word, "time") or 0) <= 1), "")
    ways = 1 if re.search("one.?way", about.lower()) else 2
    spelt = {name_key(cells[side]): cells[side] for _, cells in rows}
    places = {j: spelt.get(name_key(name), name) for j, name in enumerate(header) if j != side and name}
    places = {
        j: name
        for j, name in places.items()
        if name_key(name) in spelt or any(units.parts(cells[j])[0] for _, cells in rows)
    }
    mark = tables.decimal_mark(file, ((line, cells[j]) for line, cells in rows for j in places), separator)
    pairs: Pairs = {}
    for line, cells in rows:
        for j, place in places.items():
            if place != cells[side] and cells[j].lower() not in tables.NOTHING:
                time = tables.number(file, line, cells[j], Column(f"the time to {place}", "", "time"), unit, mark)
                _add(file, line, pairs, (cells[side], place), (time / ways, math.nan))
    order = {name: i for i, name in enumerate(spelt.values())}
    pairs = dict(sorted(pairs.items(), key=lambda item: [order.get(name, len(order)) for name in item[0]]))
    return pairs, f"{HALVED} (else write 'one way' in the corner)" * (ways == 2)


def _simgrid(file: Text) -> tuple[Pairs, str] | None:
    """Two hosts without a route of their own are joined by the routes with the fewest links."""
    if "<platform" not in file.text:
        return None
    if "<!ENTITY" in file.text:
        raise UsageError(f"{file.path} defines XML entities, which are not read; write their values in place.")
    try:
        hosts, routes = _routes(ElementTree.fromstring(file.text.strip()))
    except KeyError as error:
        raise UsageError(f"{file.path}: the SimGrid platform lacks the link or attribute {error}.") from None
    except (ElementTree.ParseError, ValueError) as error:
        raise UsageError(f"cannot read the SimGrid platform {file.path}: {str(error).rstrip('.')}.") from None
    graph = nx.DiGraph()
    graph.add_nodes_from(hosts)
    graph.add_weighted_edges_from((*pair, len(route)) for pair, route in routes.items())
    pairs: Pairs = {}
    for a in hosts:
        paths = nx.single_source_dijkstra_path(graph, a)
        for b in hosts:
            if a != b and (
                route := routes.get((a, b)) or [link for hop in pairwise(paths.get(b, ())) for link in routes[hop]]
            ):
                pairs[a, b] = math.fsum(late for late, _ in route), min(rate for _, rate in route)
    return (
        pairs,
        "a route has the sum of its links' latencies and the least of their bandwidths, and does not share them",
    )


def _routes(root: ElementTree.Element) -> tuple[list[str], dict[tuple[str, str], list[tuple[float, float]]]]:
    def link(e: ElementTree.Element, latency: str, bandwidth: str) -> tuple[float, float]:
        rate = e.attrib[bandwidth]  # without a unit, SimGrid counts bytes
        return units.seconds(e.get(latency, 0), latency), units.bits_per_second(
            rate if units.parts(rate)[1] else f"{rate}Bps", bandwidth
        )

    hosts, routes = [e.attrib["id"] for e in root.iter("host")], {}
    links = {e.attrib["id"]: link(e, "latency", "bandwidth") for e in root.iter("link")}
    for e in root.iter():
        if e.tag in ("route", "zoneRoute", "ASroute"):
            a, b = (e.get(f"gw_{end}") or e.attrib[end] for end in ("src", "dst"))
            routes[a, b] = [links[part.attrib["id"]] for part in e.iter("link_ctn")]
            if e.get("symmetrical", "yes").lower() == "yes":
                routes.setdefault((b, a), routes[a, b])
        elif e.tag == "cluster":
            if e.get("topology", "FLAT") != "FLAT":
                raise UsageError(f"only flat clusters are read, not {e.get('topology')}")
            prefix, suffix, spans = (
                e.get("prefix", ""),
                e.get("suffix", ""),
                [s.split("-") for s in e.attrib["radical"].split(",")],
            )
            own = list(
                islice(
                    (f"{prefix}{i}{suffix}" for s in spans for i in range(int(s[0]), int(s[-1]) + 1)), MOST_PLACES + 1
                )
            )
            router = e.get("router_id", f"{prefix}{e.attrib['id']}_router{suffix}")
            out = [link(e, "lat", "bw"), *([link(e, "bb_lat", "bb_bw")] if e.get("bb_bw") else [])]
            routes |= {pair: out for a in own for pair in ((a, router), (router, a))}
            routes |= dict.fromkeys(((a, b) for a in own for b in own), out + out[:1])
            hosts += own
        if len(hosts) > MOST_PLACES:
            raise UsageError(f"it has more than {MOST_PLACES} hosts")
    return hosts, routes
