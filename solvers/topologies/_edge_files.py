"""A graph from a file with one edge a line."""

import re

import networkx as nx

from verify_rates._support.tables import first_lines, separator_of
from verify_rates._support.textfiles import Row, read_text
from verify_rates.errors import UsageError
from verify_rates.solvers._inputs.worker_names import name_key
from verify_rates.solvers.topologies.fixed_graphs import MOST_WORKERS

_HEADER_CELL = re.compile(
    r"(from|to|source|target|src|dst|dest|destination|node|[uvij])[ _]?(node)?[ _]?(id|[12ab])?", re.I
)
_NO_WEIGHT = ("", "{}", "1", "1.0", "1,0")  # networkx writes the empty braces


def read_edges(path: str) -> nx.Graph:
    """The undirected graph of lines ``a b`` or ``a,b``.  Its nodes are texts, in the order in which they appear."""
    file = read_text(path, "file of edges")
    if file.text.startswith("%%MatrixMarket"):
        raise UsageError(f"{path} is a Matrix Market file; give one edge a line, such as '0 1'.")
    separator = separator_of([line for line in first_lines(file) if not line.lstrip().startswith("%")])
    rows = [(line, cells) for line, cells in file.rows(separator) if not cells[0].startswith(("#", "%"))]
    count = _count_of_workers(rows)
    rows = rows[count is not None :]
    if rows and all(_HEADER_CELL.fullmatch(cell) for cell in rows[0][1][:2]):
        rows = rows[1:]
    for line, cells in rows:
        if len(cells) < 2 or not all(cells[:2]):
            raise file.fault(line, f"an edge is two workers, such as '0 1', not {' '.join(cells)[:60]!r}.")
        if any(cell not in _NO_WEIGHT for cell in cells[2:]):
            raise file.fault(
                line, "an edge is two workers without a weight; in Python, pass a mixing matrix for weights."
            )
    nodes: dict[str, str] = {}  # the first spelling of each
    edges = [tuple(nodes.setdefault(name_key(node), node) for node in cells[:2]) for _, cells in rows]
    if not 2 <= len(nodes) <= MOST_WORKERS:
        raise UsageError(f"{path} names {len(nodes)} workers; a file of edges has 2 to {MOST_WORKERS}.")
    if count not in (None, len(nodes)):
        raise UsageError(f"the first line of {path} counts {count} workers, but its edges join {len(nodes)}.")
    return nx.Graph(edges)


def _count_of_workers(rows: list[Row]) -> int | None:
    """The number in a first line that counts the nodes, as decentralizepy writes it, or the nodes and the edges."""
    first = " ".join(rows[0][1]).split() if len(rows) > 1 else []
    if not first or not all(re.fullmatch(r"[0-9]{1,9}", cell) for cell in first):
        return None
    nodes = {node for _, cells in rows[1:] for node in cells[:2]}
    counts_both = first == [str(len(nodes)), str(len(rows) - 1)] and nodes.isdisjoint(first)
    return int(first[0]) if len(first) == 1 or counts_both else None
