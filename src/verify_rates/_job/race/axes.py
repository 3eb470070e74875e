"""Choose what the axes of a sweep's figures show."""

from collections.abc import Sequence

import numpy as np

from verify_rates._job.experiment.costs import UNITS
from verify_rates._job.race.position import Position
from verify_rates._job.race.record import Quantities, Record
from verify_rates.errors import UsageError, found

Units = str | Sequence[str] | None
NO_SECONDS = "an axis of seconds needs a network; give the experiment one, or choose another axis."


def read_axes(x: str | None, y: str | None, setting: Position, *, has_last_values: bool = True) -> Quantities:
    """Return what ``plot`` draws along: a cost, a varied quantity, or the two varied quantities of a map."""
    usual = "seconds" if setting.has_network else "steps"
    others = [name for name in setting.labels if name not in (y, *UNITS)]
    x = found(x or (others[-1] if y and others else usual), [*UNITS, *setting.labels], "axis")
    if y is None:
        return (x,)
    if x in UNITS or x == y:
        raise UsageError(f"with y={y!r}, x must be another quantity that is varied, not {x!r}.")
    if y in setting.labels:
        return x, y
    if y == "seconds" and not setting.has_network:
        raise UsageError(NO_SECONDS)
    if not has_last_values:  # only the runs tell the names of its measures
        found(y, [*UNITS, *setting.labels], "y axis")
    return (x,)


def read_units(x: Units, setting: Position) -> list[str]:
    """Return the axes of ``plot_errors``."""
    if x is None:
        return ["seconds"] if setting.has_network else ["rounds", "bits"]
    listed = x.replace("|", ",").split(",") if isinstance(x, str) else list(x) if np.iterable(x) else []
    if not listed:
        raise UsageError(f"x is an axis such as 'bits', or a list such as ['rounds', 'bits'], not {x!r:.40}.")
    units = [found(str(unit).strip(), [*UNITS, "epochs"], "axis of errors") for unit in listed]
    if "seconds" in units and not setting.has_network:
        raise UsageError(NO_SECONDS)
    return list(dict.fromkeys(units))


def list_idle(setting: Position, unit: str) -> set[str]:
    """Name the varied parts of the network that do not change this cost."""
    changes_bits = {"network", "size", "value_bits", "collective"} if unit == "bits" else set()
    return set() if unit == "seconds" else set(setting.of_costs) - changes_bits


def choose_shared_error(records: Sequence[Record]) -> Record | None:
    """Return the setting in whose error ``plot`` draws all runs: that which most bounds are about.

    There is none if the user varies the error itself.
    """
    if "measure" in records[0].setting.labels:
        return None
    bounded = [record for record in records if record.checked.has_bound or record.checked.has_claim] or records

    def merit(record: Record) -> tuple[bool, int, bool]:
        count = sum(record.checked.is_like(other.checked) for other in bounded)
        return record.checked.has_claim, count, record.checked.measure == record.compared_measure

    return max(bounded, key=merit)
