"""The grid of a map: one or two quantities with their values, such as the delay and the compression ratio.

A cell gives each quantity one value.  The latency, the bandwidth and delta belong to the cell's ``Link``.  Any other
quantity is a hyper-parameter, which the cell fixes in every method that leaves it open.

A map is a table of the seconds to the accuracy, in whose cells all else is tuned.  ``over={"tau": [0, 2, 8], "delta":
[0.1, 1]}`` asks for one with six cells.
"""

import itertools
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, replace
from typing import cast

from verify_rates._job.pricing.axes import BANDWIDTH, LATENCY, READERS, WHOLE_NETWORKS, Axis, Link, Range, read_values
from verify_rates._job.pricing.values import as_numbers
from verify_rates._job.tuning.question.listed_methods import read_method, with_compressor
from verify_rates._job.tuning.question.open_question import OpenQuestion
from verify_rates._support.lists import join_with_and
from verify_rates.errors import UsageError
from verify_rates.solvers._hyper.client_optimiser import CLIP, DECAY, MOMENTUM

NETWORK = ("latency", "bandwidth")

Cell = Mapping[str, float]


def list_cells(over: Mapping[str, Sequence[float]]) -> list[Cell]:
    """List the cells row by row.

    >>> list_cells({"tau": [0, 1], "delta": [0.5]})
    [{'tau': 0, 'delta': 0.5}, {'tau': 1, 'delta': 0.5}]
    """
    return [dict(zip(over, values, strict=True)) for values in itertools.product(*over.values())]


@dataclass(frozen=True)
class Grid:
    """``over`` has the quantities that vary, that of the rows first.  ``fixed`` has the rest of the network."""

    over: dict[str, list[float]]
    fixed: dict[str, float]

    def link_at(self, cell: Cell) -> Link:
        return Link(**self.fixed, **{name: cell[name] for name in cell if name in READERS})

    @property
    def links(self) -> list[Link]:
        return [self.link_at(cell) for cell in list_cells(self.over)]


def as_axes(links: Sequence[Link]) -> tuple[Axis, ...]:
    """Make an axis of each distinct link, since a map draws no line between two of them."""
    axes = []
    for link in dict.fromkeys(links):
        fixed = {name: value for name, value in link._asdict().items() if value is not None}
        bandwidth = fixed.pop("bandwidth")
        axes.append(Axis("bandwidth", [bandwidth], fixed))
    return tuple(axes)


def read_grid(
    over: Mapping[str, Sequence[object]], entries: Sequence[OpenQuestion], **network_options: Range | None
) -> Grid:
    """Read the quantities of ``over``.  A range of latencies, bandwidths or deltas beside them is one more."""
    varied = {name: _read_quantity(name, values, entries) for name, values in over.items()}
    fixed = {"latency": read_values("latency", LATENCY)[0], "bandwidth": read_values("bandwidth", BANDWIDTH)[0]}
    for name, given in network_options.items():
        if given is None:
            continue
        if name in over:
            raise UsageError(f"the map varies {name}, so it can have no value of its own; leave that out.")
        if len(values := read_values(name, given)) > 1:
            varied[name] = values
        else:
            fixed[name] = values[0]
    if len(varied) > 2:
        raise UsageError(f"a map has at most two quantities, but {join_with_and(list(varied))} vary; fix the others.")
    return Grid(varied, {name: value for name, value in fixed.items() if name not in varied})


def _read_quantity(name: str, given: Sequence[object], entries: Sequence[OpenQuestion]) -> list[float]:
    """Read the values of one quantity: of the network, or a hyper-parameter that some method leaves open."""
    if name in READERS:  # the latency, the bandwidth or delta
        return read_values(name, cast(Range, given))
    if name == "network":
        raise UsageError(f"a map varies the latency and the bandwidth one by one; {WHOLE_NETWORKS}.")
    allowed = list(dict.fromkeys(parameter for entry in entries for parameter in open_parameters(entry)))
    if name not in allowed and not any(name in _open_of_client(entry) for entry in entries):
        allowed += ["delta"] if any(entry.compresses for entry in entries) else []
        raise UsageError(
            f"a map of these methods cannot vary {name!r}; it can vary {join_with_and([*allowed, *NETWORK])}."
        )
    return sorted({int(value) if value % 1 == 0 else value for value in as_numbers(given, name)})


def open_parameters(entry: OpenQuestion) -> list[str]:
    """List the hyper-parameters that the user has neither fixed nor listed."""
    names = [name for name in entry.method.hyper._fields if name not in {"gamma", *entry.hyper, *entry.lists}]
    if entry.gamma is None and not (entry.control or entry.claims):
        names.append("lr")
    return [*names, "buffer"] if entry.is_asynchronous and "buffer" not in entry.options else names


def _open_of_client(entry: OpenQuestion) -> list[str]:
    """A penalty or Nesterov's switch is varied only where a method has it, as FedProx beside FedAvg does."""
    own = entry.method.hyper._fields
    return [name for name in (MOMENTUM, DECAY, CLIP) if name not in own and not (entry.control or entry.claims)]


def fix_at_cell(entry: OpenQuestion, cell: Cell, *, of_client: bool = True) -> OpenQuestion:
    """Fix the method's open hyper-parameters at the cell's values, which are checked here."""
    names = [*open_parameters(entry), *(_open_of_client(entry) if of_client else ())]
    values = {name: cell[name] for name in names if name in cell and name not in READERS}
    if not values:
        return entry
    checked = read_method(entry.asked, (entry.method, {**entry.asked.hyper, **entry.lists, **values}))
    asked = with_compressor(checked, entry.asked.compressor).asked
    return replace(entry, asked=asked, options={**checked.options, **entry.options})
