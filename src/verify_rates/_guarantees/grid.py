"""Read ``over``: the settings in which one experiment is checked."""

from __future__ import annotations

import itertools
import math
from collections.abc import Mapping
from typing import NamedTuple

from verify_rates._experiment.record import Experiment
from verify_rates._pricing.axes import READERS, read_values
from verify_rates._pricing.number_formats import format_quantity
from verify_rates._pricing.run_seconds import NETWORK_OPTIONS
from verify_rates._pricing.values import as_list, as_numbers
from verify_rates.errors import UsageError
from verify_rates.solvers._specs import option
from verify_rates.solvers._value_lists import split_list

MAX_RUNS, MAX_SETTINGS = 16, 144  # settings that differ only in their network share their runs and proofs
NAMED_BY_TEXTS = ("compressor", "topology", "method", "problem", "size", "compute", "collective")  # these have colons


class Setting(NamedTuple):
    """One combination.  ``values`` are numbers in SI units where they can be, and ``labels`` are as they were typed."""

    experiment: Experiment
    values: dict[str, object]
    labels: dict[str, str]

    @property
    def name(self) -> str:
        return " ".join(self.labels.values())

    @property
    def name_of_runs(self) -> str:
        of_network = NETWORK_OPTIONS - set(self.experiment._method.hyper._fields)
        return " ".join(label for name, label in self.labels.items() if name not in of_network)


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
        settings.append(Setting(experiment.replace(**changes), values, labels))
    return settings


def _labelled_values(name: str, given: object) -> dict[str, object]:
    if not isinstance(given, str):
        values = as_list(given)
    elif ":" in given and name not in NAMED_BY_TEXTS:
        values = read_values(name, given) if name in READERS else list(as_numbers(given, name))
    else:
        values = split_list(given, name)
    labelled: dict[str, object] = {}
    for value in values:
        label = _label(name, value)
        value = option(value) if isinstance(value, str) else value
        if label in labelled and labelled[label] != value:
            label += f" ({len(labelled) + 1})"
        labelled[label] = int(value) if type(value) is float and value.is_integer() else value
    return labelled


def _label(name: str, value: object) -> str:
    if name == "compressor":
        return str(value)
    if isinstance(value, int | float):
        return f"{name}={format_quantity(name, value).replace(' ', '') if name in READERS else format(value, 'g')}"
    return f"{name}={getattr(value, 'name', value)}"


def _as_number(name: str, value: object) -> object:
    return float(READERS[name](value, name)) if name in READERS and isinstance(value, str | int | float) else value
