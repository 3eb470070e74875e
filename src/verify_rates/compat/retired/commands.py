"""Released helpers of the commands, the checks and the pages, and readers of CSV files."""

from __future__ import annotations

import csv
import importlib
import math
from collections.abc import Iterable, Mapping, Sequence
from pathlib import Path
from typing import Any

import click

from verify_rates._support.lazy_imports import later
from verify_rates.cli._common.options import Value
from verify_rates.errors import UsageError, nearest

with later():
    import numpy as np

    from verify_rates._arguments.values import hyper
    from verify_rates.cli._common.output import say
    from verify_rates.cli._common.quantity_options import Measured
    from verify_rates.problems import get_problem
    from verify_rates.theory._measurements.link_fit import fit
    from verify_rates.theory._measurements.links import read_links
    from verify_rates.theory.claims import Claim


def formula(path: str, parameters: Mapping[str, Any]) -> Any:
    """What the check of that dotted path finds at these parameters."""
    module, name = path.split(":")
    return getattr(importlib.import_module(module), name)(**parameters)


def calculators(about: Iterable[Claim]) -> dict[str, Any]:
    """The modules with the checks of these claims, by name."""
    names = sorted({c.check.partition(":")[0] for c in about if c.check})
    return {name: importlib.import_module(name) for name in names}


def link_tables(text: str) -> dict[str, Any]:
    """``FILE`` or ``FILE:PLACE,PLACE,...`` as tables of latency and, where the file has it, bandwidth,
    from row to column.
    """
    name, _, places = text.partition(":")
    found = read_links(name)
    chosen = [p.strip() for p in places.split(",")] if places else list(found.names)
    for place in chosen:
        if place not in found.names:
            raise nearest(place, found.names, "place")
    among = np.ix_(*[[found.names.index(p) for p in chosen]] * 2)
    tables = {"latency": found.latency[among]}
    return tables if found.bandwidth is None else {**tables, "bandwidth": found.bandwidth[among]}


def measured(text: str, role: str) -> Any:
    """A quantity from ``profile:FILE``, ``model:FILE``, ``links:FILE[:PLACE,...]`` or ``fit:FILE``.

    Any other text is returned.
    """
    kind, sign, name = text.partition(":")
    kinds = {
        "compute": "profile",
        "slowest": "profile",
        "latency": "links fit",
        "bandwidth": "links fit",
        "size": "model",
        "d": "model",
    }
    if not sign or kind not in kinds[role].split():
        return text
    if kind in ("profile", "model"):
        return Measured(role).convert(text, None, None)
    if kind == "fit":
        fitted = fit(name)
        for doubt in fitted.doubts:
            say(f"doubt about the {role} by {name}: {doubt}")
        return fitted.link()[role]
    file, _, places = name.partition(":")
    found = read_links(file).slowest([p.strip() for p in places.split(",")] if places else None)
    if role not in found:
        raise UsageError(f"{file} has no column bandwidth_bit_per_s; give a bandwidth.")
    return found[role]


def problem_from(spec: str, **more: Any) -> Any:
    """The problem of a text such as ``quadratic(L=1, mu=0.1, n=4)`` or ``logistic:data=digits``,
    with further options.
    """
    return get_problem(spec, **more)


class Group(click.ParamType):
    """Alike workers: their number and constants as ``n=3,L=1,mu=0.1,delta=0.5``."""

    name = "key=value,..."

    def convert(self, value: Any, param: click.Parameter | None, ctx: click.Context | None) -> Any:
        given = hyper(value.split(",")) if isinstance(value, str) else value
        return {k: int(v) if k == "n" and v == int(v) else v for k, v in given.items()}


class Mixing(Value):
    """A bound on absolute eigenvalues, the two ends of a spectrum, or a topology."""

    name = "number|low,high|topology"

    def convert(self, value: Any, param: click.Parameter | None, ctx: click.Context | None) -> Any:
        if not isinstance(value, str) or value[:1].isalpha():
            return value
        ends = [super(Mixing, self).convert(end, param, ctx) for end in value.split(",")]
        return ends[0] if len(ends) == 1 else tuple(ends)


def cell(text: Any, path: str | Path, line: int, column: str, positive: bool = False) -> float:
    """A number of a cell; UsageError naming the line for what is none, not finite or negative."""
    try:
        value = float(text)
    except (TypeError, ValueError):
        raise UsageError(f"{path}, line {line}: {column} must be a number, not {text!r}.") from None
    if not math.isfinite(value) or value < 0 or (positive and value == 0):
        raise UsageError(
            f"{path}, line {line}: {column} must be finite and {'positive' if positive else 'at least 0'}, "
            f"not {text!r}."
        )
    return value


def csv_rows(path: str | Path, required: Sequence[str], what: str) -> list[tuple[int, dict[str, str]]]:
    """The rows of a CSV file with a header, each with its line number;
    UsageError where it cannot be read or lacks a column.
    """
    try:
        with open(path, newline="", encoding="utf-8-sig") as file:
            reader = csv.DictReader(file, skipinitialspace=True)
            rows = [(reader.line_num, row) for row in reader]
    except (OSError, UnicodeDecodeError, csv.Error) as error:
        raise UsageError(
            f"cannot read the {what} {str(path)!r}: {getattr(error, 'strerror', None) or error}."
        ) from None
    if not rows or not set(required) <= set(reader.fieldnames or ()):
        raise UsageError(f"{path} is no {what}: it needs a header with {','.join(required)} and at least one row.")
    return rows
