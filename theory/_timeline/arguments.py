"""The types of the arguments that describe a network."""

from collections.abc import Mapping, Sequence
from decimal import Decimal
from fractions import Fraction
from os import PathLike
from typing import Any

from verify_rates._support.lazy_imports import later

with later():
    import networkx as nx
    import numpy as np

    from verify_rates.solvers.oracle import Compressor
    from verify_rates.solvers.topologies.fixed_graphs import Topology
    from verify_rates.solvers.topologies.switching import Switching
    from verify_rates.theory._measurements.models import Model

INSTANT = 1e30  # bit/s; a link on which sending takes no time

type Number = float | Fraction  # a fraction in an exact question
type Amount = Number | Decimal | str  # in SI units, or a text such as "50ms"
type Times = Amount | Sequence[Amount]  # one for all workers, or one for each
type Size = Amount | Model
type LinkValue = Amount | np.ndarray | Sequence[Sequence[float]]  # one for all links, or from row to column
type CompressorSpec = str | Compressor | None
type TopologySpec = str | Topology | Switching | nx.Graph | np.ndarray | Sequence[tuple[int, int]] | None
type Available = float | str | PathLike[str] | Sequence[object] | np.ndarray | Mapping[Any, object]
type Buckets = int | str | Sequence[Amount]  # their number, the size of a full one, or each size
