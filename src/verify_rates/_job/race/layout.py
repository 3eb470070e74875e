"""The one layout of a sweep.  Its text, its tables, its figures and their captions only render it.

A varied quantity either tells *rivals* apart, as a method does, or *places*, as a latency does.  In a table, rivals are
the rows and places the columns.  In a figure, rivals get colours and line styles, and places get panels.  The layout
also has the names of all values, with the user's labels, and the numbers of ``cells``.
"""

import itertools
from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import dataclass
from functools import cached_property
from typing import NamedTuple

import numpy as np

from verify_rates._job.experiment.costs import UNITS
from verify_rates._job.experiment.times import name_error
from verify_rates._job.race import cells
from verify_rates._job.race.names import Labels, list_last_measures, name_value
from verify_rates._job.race.record import Key, Quantities, Record, key_of, split
from verify_rates._job.race.remarks import name_as_typed
from verify_rates._job.race.standings import units_to_print
from verify_rates._support.plain_data import no_formula
from verify_rates.errors import UsageError, found
from verify_rates.theory._typeset.captions import equation, label_as_prose
from verify_rates.theory._typeset.label_formulas import find_formulas

MOST_CURVES, MOST_STYLES, MOST_COLUMNS = 8, 4, 4  # of a panel, of its lines, and of panels side by side
COLOURED_FIRST = ("method", "compressor")
type ByValues[Value] = dict[tuple[Quantities, Key], Value]


class Roles(NamedTuple):
    """The quantities that choose a curve's colour, its line style, and the row and the column of its panel."""

    hue: Quantities = ()
    style: Quantities = ()
    row: Quantities = ()
    col: Quantities = ()


def read_roles(varied: Collection[str], axes: Collection[str], asked: Mapping[str, str | None]) -> Roles:
    """Return the roles that the user has given."""
    roles: dict[str, Quantities] = {}
    for role, name in asked.items():
        if name is not None:
            quantity = found(name, list(varied), f"varied quantity for {role}")
            if quantity in axes or (quantity,) in roles.values():
                raise UsageError(f"{quantity} has two roles in this figure; give {role} another varied quantity.")
            roles[role] = (quantity,)
    return Roles(**roles)


@dataclass(frozen=True)
class Layout:
    """``axes`` has what ``plot`` draws along.  A table and ``plot_errors`` have none."""

    records: Sequence[Record]
    labels: Labels = None
    axes: Quantities = ()

    @cached_property
    def varied(self) -> Quantities:
        return tuple(self.records[0].setting.labels)

    @cached_property
    def rivals(self) -> Quantities:
        return tuple(name for name in self.varied if name not in dict(self.records[0].setting.place))

    @cached_property
    def rivals_first(self) -> Quantities:
        """All varied quantities, in the order in which a curve's name has them."""
        return *self.rivals, *self.without(self.rivals)

    @cached_property
    def cases(self) -> Quantities:
        """The quantities that the settings of one race share.  The network's come last, and so vary fastest."""
        first = self.records[0]
        return tuple(sorted(dict(first.setting.case), key=first.setting.of_network.__contains__))

    def without(self, taken: Collection[str], among: Quantities | None = None) -> Quantities:
        return tuple(name for name in (self.varied if among is None else among) if name not in taken)

    def count(self, quantities: Quantities) -> int:
        return len(split(self.records, quantities))

    def columns(self, quantities: Quantities) -> dict[Key, list[Record]]:
        """Group the settings by these quantities, of which the last varies fastest."""
        orders = [[typed for (typed,) in split(self.records, (name,))] for name in quantities]
        groups = split(self.records, quantities)
        return {key: groups[key] for key in itertools.product(*orders) if key in groups}

    @property
    def has_single_cost(self) -> bool:
        """A table then has room for the intervals and the bounds in the line of each rival."""
        return self.count(self.cases) == len(units_to_print(self.records)) == 1

    def choose_blocks(self, y: str | None, *, with_forced: bool = False) -> list[cells.Block]:
        """Return what a figure draws: the cost by which the table ranks, or else ``y``, with its bounds."""
        if self.records[0].leads_with_last:
            measures = list_last_measures(self.records)
            wanted = measures if y is None else [found(y, [*measures, *self.varied], "y axis")]
            return [cells.of_last_values(self.records, measure) for measure in wanted]
        unit = units_to_print(self.records)[0] if y is None else found(y, [*UNITS, *self.varied], "y axis")
        runs = [] if self.records[0].is_only_predicted else [cells.of_runs(self.records, unit)]
        bounds = cells.of_comparable_bounds(self.records, unit, (*cells.BOUNDS, *[cells.FORCED] * with_forced))
        return [*runs, *cells.of_predictions(self.records, unit), *bounds]

    def assign_roles(
        self, asked: Roles, *, idle: Collection[str] = (), whole: Quantities = (), is_coloured: bool = True
    ) -> Roles:
        """Give each quantity a role, unless it is on an axis, or is ``idle`` in this figure.

        Each combination of the quantities in ``whole`` needs its own colour, as do those that the user's labels name.
        """
        free = self.without([*self.axes, *idle, *itertools.chain(*asked)])
        coloured = {*whole, *self.labelled_together} & set(free)
        constant = {name for name in self.rivals if self.count((name,)) == 1}
        hue = tuple(name for name in self.rivals_first if name in free and name in coloured | constant)
        hue = asked.hue or (hue if coloured else self._lead(free))
        hue = hue if is_coloured else ()
        rest = self.without(hue, free)
        competing = [name for name in rest if hue and name in self.rivals and 1 < self.count((name,)) <= MOST_STYLES]
        style = asked.style or next(((one,) for one in competing if self.count((*hue, one)) <= MOST_CURVES), ())
        rest = self.without(style, rest)
        if asked.col:
            return Roles(hue, style, (*asked.row, *rest), asked.col)
        col = self._choose_columns(rest)
        return Roles(hue, style, (*asked.row, *self.without(col, rest)), col)

    def _lead(self, free: Quantities) -> Quantities:
        """Return the quantity that gets the colours.  One with a single value goes with it, as a part of the name."""
        rivals = [name for name in free if name in self.rivals]
        several = [name for name in rivals if self.count((name,)) > 1]
        if not several and self.axes:  # a panel would have only one curve
            several = [name for name in free if 1 < self.count((name,)) <= MOST_CURVES][:1]
        first = next((name for name in (*COLOURED_FIRST, *several) if name in several), None)
        return tuple(name for name in free if name == first or (name in rivals and name not in several))

    def _choose_columns(self, quantities: Quantities) -> Quantities:
        """Fill the width as far as possible.  Later quantities, such as those of the network, go across first."""
        sizes = (1, 2) if len(quantities) > 2 else (1,)  # two quantities give a plain grid
        options = [some for size in sizes for some in itertools.combinations(quantities, size)]
        fitting = [some for some in options if self.count(some) <= MOST_COLUMNS]
        return max(reversed(fitting), key=self.count) if fitting else quantities[-1:]

    def by_values(self, given: object, what: str, lead: Quantities = ()) -> tuple[ByValues, dict[str, object]]:
        """Return the user's labels or colours by the values that they are for, and the keys that name no value.

        A list is for the values of the ``lead``.  A longer one is for whole rivals, or else for whole curves.
        """
        free = self.without(self.axes, self.rivals_first)
        groups = [lead or self._lead(free), self.without(self.axes, self.rivals), *([free] if self.axes else [])]
        groups = [free] if self.axes and self.axes[0] in UNITS else groups  # untuned runs have an entry each
        if given is None:
            return {}, {}
        if isinstance(given, Mapping):
            meanings = [
                (key, (some, values))
                for some in [*((name,) for name in self.varied), *groups]
                for values, (record, *_) in split(self.records, some).items()
                for key in given
                if label_as_prose(str(key)) in self._spellings(record, some)
            ]
            known = {key for key, _ in meanings}
            return {values: given[key] for key, values in meanings}, {k: given[k] for k in given if k not in known}
        listed = [given] if isinstance(given, str) or not np.iterable(given) else list(given)
        some = next((some for some in groups if len(listed) <= self.count(some)), groups[-1])
        series = split(self.records, some)
        if len(listed) > len(series):
            names = [self._usual_name(own[0], some) for own in series.values()]
            raise UsageError(f"there are {len(listed)} {what}, but {len(series)} series: {names}.")
        return {(some, values): one for values, one in zip(series, listed, strict=False)}, {}

    def _spellings(self, record: Record, quantities: Quantities) -> set[str]:
        each = [
            {
                self._usual_name(record, (name,)),
                name_as_typed(record, (name,)),
                equation(name, record.setting.typed(name)),
            }
            for name in quantities
        ]
        return {glue.join(parts) for parts in itertools.product(*each) for glue in (", ", " ")} | {
            self._usual_name(record, quantities)
        }

    @cached_property
    def _labels(self) -> ByValues[str]:
        return {values: str(label) for values, label in self.by_values(self.labels, "labels")[0].items()}

    @cached_property
    def labelled_together(self) -> Quantities:
        """The quantities whose combinations the user's labels name.  A row or a colour must then stand for them all."""
        return max((some for some, _ in self._labels if len(some) > 1), key=len, default=())

    @cached_property
    def _usual_names(self) -> dict[tuple[str, str], str]:
        return {
            (name, typed): name_value(name, own[0], self.records)
            for name in self.varied
            for (typed,), own in split(self.records, (name,)).items()
        }

    def _usual_name(self, record: Record, quantities: Quantities) -> str:
        used = [name for name in quantities if name not in record.idle or len(quantities) == 1]
        return ", ".join(self._usual_names[name, record.setting.typed(name)] for name in used) or record.title

    def _name(self, record: Record, quantities: Quantities, of_label: Callable[[str], str], of_ours: Callable) -> str:
        """A label takes the place of the values that it names."""
        parts, left = [], [name for name in quantities if name not in record.idle or len(quantities) == 1]
        own = {some: label for (some, values), label in self._labels.items() if key_of(record, some) == values}
        while left:
            some = max((some for some in own if left[0] in some and set(some) <= set(left)), key=len, default=())
            parts.append(of_label(own[some]) if some else of_ours(self._usual_name(record, (left[0],))))
            left = [name for name in left[1:] if name not in some]
        return ", ".join(parts) if quantities else of_label(own[()]) if () in own else of_ours(record.title)

    def name(self, record: Record, quantities: Quantities) -> str:
        """Name these values of a setting in a table or a caption.  Without any quantity, name its method."""
        return (
            self._name(record, quantities, label_as_prose, str)
            if self._are_distinct
            else self._usual_name(record, quantities)
        )

    def label(self, record: Record, quantities: Quantities) -> str:
        """Name them in a figure."""
        return self._name(record, quantities, str, no_formula)

    @cached_property
    def _are_distinct(self) -> bool:
        """Whether the user's labels tell all settings apart.  A figure may do with less, but a sentence cannot."""
        names = {self._name(record, self.varied, label_as_prose, str) for record in self.records}
        return all(self._labels.values()) and len(names) == self.count(self.varied)

    @property
    def given_labels(self) -> list[str]:
        return list(self._labels.values())

    @cached_property
    def formulas(self) -> list[str]:
        """Those of the user's labels.  Dollars in any other name are text."""
        return [formula for label in self.given_labels for formula in find_formulas(label)]

    def note_on_error(self, own: Sequence[Record]) -> str:
        """Return the end of a name, if its settings are timed by another error than some of their rivals."""
        is_mixed = len({one.measure for one in self.records}) > 1 and not {"measure", "problem"} & set(self.varied)
        return f" ({name_error(own[0].measure)})" if is_mixed and len({one.measure for one in own}) == 1 else ""
