"""Read ``over``: the settings in which one experiment is checked."""

from __future__ import annotations

import itertools
import math
import re
from collections.abc import Callable, Mapping
from contextlib import suppress
from typing import NamedTuple

import numpy as np

from verify_rates._arguments.spellings import has_values, split_method
from verify_rates._experiment.record import Experiment, is_schedule
from verify_rates._pricing.axes import READERS, read_values
from verify_rates._pricing.number_formats import format_quantity
from verify_rates._pricing.run_seconds import NETWORK_OPTIONS
from verify_rates._pricing.values import as_list, as_numbers
from verify_rates._support.significant_digits import round_to_digits
from verify_rates.errors import UsageError
from verify_rates.solvers._learning_rate import with_gamma
from verify_rates.solvers._specs import option
from verify_rates.solvers._value_lists import AMOUNT, read_list, read_range, split_list
from verify_rates.theory._notation import units

MAX_RUNS, MAX_SETTINGS = 16, 144  # settings that differ only in their network share their runs and proofs
NAMED_BY_TEXTS = ("compressor", "topology", "method", "problem", "collective", "trace")  # these have colons
AMOUNTS: dict[str, Callable[[str | float, str], float]] = {
    **READERS,
    "compute": units.seconds,
    "encode": units.seconds,
    "size": units.size_bytes,
}
# These change the question or how it is measured, so their values do not compete.
OF_THE_TASK = frozenset({"problem", "data", "x0", "target", "measure", "arrival", "steps", "seed", "seeds", "engine"})
Place = tuple[tuple[str, str], ...]  # the varied quantities that rivals share, each with its value as a text


class Setting(NamedTuple):
    """One combination.  ``values`` are numbers in SI units where they can be, and ``labels`` are as they were typed.

    ``inherited`` names the values that a varied method takes from the experiment.
    """

    experiment: Experiment
    values: dict[str, object]
    labels: dict[str, str]
    inherited: tuple[str, ...] = ()

    @property
    def name(self) -> str:
        return " ".join(self.labels.values())

    @property
    def of_network(self) -> set[str]:
        """The varied quantities that change no run."""
        return self.labels.keys() & NETWORK_OPTIONS - set(self.experiment._method.hyper._fields)

    @property
    def name_of_runs(self) -> str:
        return " ".join(label for name, label in self.labels.items() if name not in self.of_network)

    @property
    def place(self) -> Place:
        """Settings are rivals if they share it: their network, and their task."""
        shared = OF_THE_TASK | self.of_network
        if getattr(self.experiment.problem, "data", None) is None:  # more workers then bring new functions
            shared |= {"workers"}
        return tuple((name, self.typed(name)) for name in self.labels if name in shared)

    def typed(self, name: str) -> str:
        return self.labels[name].removeprefix(f"{name}=")

    def number(self, name: str) -> float | None:
        """Return the value of a varied quantity for an axis; None if it is no number."""
        value = self.values[name]
        with suppress(UsageError):  # a distribution
            if name in AMOUNTS and isinstance(value, str):
                return float(AMOUNTS[name](value, name))
        return value if isinstance(value, int | float) else None


def short_name(name: str) -> str:
    """Return a setting's name as a table has it, where a method needs no label."""
    return re.sub(r"(^| )method=", r"\1", name)


def read_settings(experiment: Experiment, over: Mapping[str, object]) -> list[Setting]:
    """Return all combinations of the values."""
    if not isinstance(over, Mapping):
        raise UsageError("over names quantities with their values, as {'tau': [0, 4], 'latency': '10ms:1s:3'}.")
    lists = {name: _labelled_values(name, given) for name, given in over.items()}
    count = math.prod(map(len, lists.values()))
    runs = math.prod(len(values) for name, values in lists.items() if name not in NETWORK_OPTIONS)
    if not (1 <= count <= MAX_SETTINGS and runs <= MAX_RUNS):
        raise UsageError(
            f"one call checks 1 to {MAX_RUNS} settings, or {MAX_SETTINGS} with their networks, not {count}."
        )
    settings = []
    for combination in itertools.product(*lists.values()):
        labels = dict(zip(lists, combination, strict=True))
        changes = {name: lists[name][label] for name, label in labels.items()}
        values = {name: _as_number(name, value) for name, value in changes.items()}
        if isinstance(pair := changes.get("method"), tuple):  # as in `compare`: (my_method, {"H": 4})
            changes = {**pair[1], **changes, "method": pair[0]}
        varied = experiment.replace(**changes)
        inherited = _inherited(experiment, varied, changes) if "method" in changes else ()
        settings.append(Setting(varied, values, labels, inherited))
    return settings


def _inherited(experiment: Experiment, varied: Experiment, changes: Mapping[str, object]) -> tuple[str, ...]:
    method = changes["method"]
    typed = split_method(str(method))[1] if has_values(method) else {}
    own = with_gamma(varied._method, {**typed, **changes})
    values = [f"{name} = {value!s:.30}" for name, value in varied.hyper.items() if name not in own]
    for part, names in (("compressor", {"compressor", "delta"}), ("topology", {"topology"})):
        if getattr(experiment, part) is not None and getattr(varied, part) is not None and names.isdisjoint(own):
            values.append(f"the {part} {_name_of(getattr(varied, part))}")
    return tuple(values)


def _listed_values(name: str, given: object) -> list[object]:
    if not isinstance(given, str):
        return [value.item() if isinstance(value, np.generic) else value for value in as_list(given)]
    parts = split_list(given, name)
    # A size may have one colon, as in 125M:fp32.
    is_range = len(parts) == 1 and given.count(":") > (name == "size") and name not in NAMED_BY_TEXTS
    if name not in AMOUNTS:
        return list(as_numbers(given, name)) if is_range else list(parts)

    def read(part: str) -> float:
        return AMOUNTS[name](part, name)

    if is_range and name in READERS:
        return list(read_values(name, given))
    if is_range and "(" not in given:
        return [format_amount(name, value).replace(" ", "") for value in read_range(given, name, read)]
    if all(AMOUNT.fullmatch(part) and ":" not in part for part in parts) and any(part[-1].isdigit() for part in parts):
        read_list(given, name, read)  # it refuses a forgotten unit, as in 10|100ms
    return list(parts)


def _labelled_values(name: str, given: object) -> dict[str, object]:
    labelled: dict[str, object] = {}
    for value in _listed_values(name, given):
        label = _label(name, value)
        value = option(value) if isinstance(value, str) else value
        if label in labelled and labelled[label] != value:
            label += f" ({len(labelled) + 1})"
        labelled[label] = int(value) if type(value) is float and value.is_integer() else value
    return labelled


def _label(name: str, value: object) -> str:
    if name == "compressor":
        return _name_of(value) if isinstance(value, type) else str(value)
    if isinstance(value, int | float):
        return f"{name}={format_quantity(name, value).replace(' ', '') if name in READERS else format(value, 'g')}"
    if name == "method" and isinstance(value, tuple):
        if len(value) != 2 or not isinstance(value[1], Mapping):
            raise UsageError("write a method with its values as 'local_sgd(H=4)', or as (my_method, {'H': 4}).")
        values = ", ".join(f"{key}={'schedule' if is_schedule(number) else number}" for key, number in value[1].items())
        return f"method={_name_of(value[0])}({values})"
    return f"{name}={_name_of(value)}"


def _name_of(part: object) -> str:
    return str(getattr(part, "name", part))


def format_amount(name: str, value: float) -> str:
    """Write one of the ``AMOUNTS`` with three digits and its unit."""
    if name == "size":
        return units.with_prefix(round_to_digits(value, 3), "B")
    return format_quantity(name if name in READERS else "latency", value)


def _as_number(name: str, value: object) -> object:
    return float(READERS[name](value, name)) if name in READERS and isinstance(value, str | int | float) else value
