"""Which column of a table holds the labels, which the clients, and which the features."""

from __future__ import annotations

import logging
import re
from collections.abc import Sequence
from typing import NamedTuple

from verify_rates.errors import UsageError, found

Column = str | int | None  # its name, its number from 1, "first" or "last"; None looks for a usual name

LABEL_NAMES = ("label", "labels", "target", "class", "y")
_ROW_NAMES = ("", "id", "unnamed: 0")  # a first column of this name numbers the rows, as pandas and R write it
_HOLDERS = "worker|user|site|hospital|device|writer|partition|party|center|centre"  # alone, these may be features
_NUMBER = r"[ _.-]?(ids?|idx|index|no\.?|nr|num|number|name)"
CLIENT_NAME = re.compile(rf"(client|silo)({_NUMBER})?|({_HOLDERS}){_NUMBER}", re.IGNORECASE)


class Roles(NamedTuple):
    """Places among the columns."""

    label: int
    client: int | None
    features: list[int]


def roles_of(source: str, names: Sequence[str], label: Column, client: Column) -> Roles:
    """``client=False`` says that no column holds the clients.

    >>> roles_of("visits.csv", ["id", "Client ID", "age", "y"], None, None)
    Roles(label=3, client=1, features=[2])
    """
    target = _usual_label(source, names) if label is None else _place(source, names, "label", label)
    if client is None:
        holder = _usual_client(source, {j: name for j, name in enumerate(names) if j != target})
    else:
        holder = None if client is False else _place(source, names, "client", client)
    if holder == target:
        raise UsageError(f"the column {names[target]!r} of {source} cannot be both the label and the client.")
    first = int(names[0].lower() in _ROW_NAMES)
    return Roles(target, holder, [j for j in range(first, len(names)) if j not in (target, holder)])


def _usual_label(source: str, names: Sequence[str]) -> int:
    usual = [j for j, name in enumerate(names) if name.lower() in LABEL_NAMES]
    if len(usual) != 1:
        raise UsageError(
            f"{source} is a table without exactly one column called label, target, class or y; "
            "name it with the data, as in 'FILE(label=NAME)' or 'FILE(label=last)'."
        )
    return usual[0]


def _usual_client(source: str, names: dict[int, str]) -> int | None:
    usual = [j for j, name in names.items() if CLIENT_NAME.fullmatch(name)]
    if len(usual) > 1:
        first, second = (names[j] for j in usual[:2])
        raise UsageError(
            f"both {first!r} and {second!r} of {source} may name the client; "
            f"choose one with the data, as in 'FILE(client={first})', or none with client=false."
        )
    if usual:
        return usual[0]
    for name in (name for name in names.values() if re.fullmatch(_HOLDERS, name, re.IGNORECASE)):
        advice = f"if it names the client, give the data as 'FILE(client={name})', and else with client=false"
        logging.getLogger("verify_rates").warning("warning: %s: %r is read as a feature; %s.", source, name, advice)
    return None


def _place(source: str, names: Sequence[str], option: str, column: str | int) -> int:
    if str(column) not in names and column in ("first", "last"):
        return 0 if column == "first" else len(names) - 1
    if str(column) not in names and isinstance(column, int):
        if isinstance(column, bool) or not 1 <= column <= len(names):
            raise UsageError(f"{option} must be a column of {source}, from 1 to {len(names)}, not {column}.")
        return column - 1
    return names.index(found(str(column), names, f"column of {source}"))
