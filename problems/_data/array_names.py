"""Which arrays of an .npz file hold the samples, the labels and the clients, for training or for testing."""

import re
from collections.abc import Sequence
from contextlib import suppress
from typing import NamedTuple

from verify_rates.errors import UsageError, found
from verify_rates.problems._data.purpose import Purpose
from verify_rates.problems._data.table_columns import CLIENT_NAME, Column, Columns, each_of
from verify_rates.problems._data.usage_report import DROPPED, Account, account_of

_USUAL = {  # without the name of their set; np.savez(file, X, y) numbers them
    "samples": r"x|a|data|features|inputs|images|samples|arr_0",
    "label": r"y|b|labels?|targets?|arr_1",
    "client": rf"clients|users?|groups?|{CLIENT_NAME.pattern}",
}
_SETS = {"train": "train", "test": "test", "validation": "val|valid|validation"}


class Arrays(NamedTuple):
    """The names of those that are read, and the account of the others."""

    samples: str
    label: str
    client: str | None
    account: Account


def choose_arrays(
    path: str, names: Sequence[str], label: Column, client: Column, drop: Columns, purpose: Purpose
) -> Arrays:
    """Test data are the arrays such as x_test, or else those such as x_val, or else the usual ones."""
    dropped = _find_dropped(path, names, drop, purpose)
    sets = {name: _split_name(name)[0] for name in names}
    with_samples = {sets[name] for name in names if _is_usual("samples", name) and name not in dropped}
    with_labels = [one for one in ("test", "validation") if one in with_samples and list(sets.values()).count(one) > 1]
    held_out = with_labels[0] if purpose.is_test and with_labels else ""
    own = [name for name in names if sets[name] in ((held_out,) if held_out else ("", "train"))]

    def named(role: str, given: Column = None) -> list[str]:
        if given is None:
            return [name for name in own if _is_usual(role, name) and name not in dropped]
        if given is False:
            return []
        if held_out:  # the option names an array of the training data
            return [name for name in own if _split_name(name)[1] == _split_name(str(given))[1]]
        return [found(str(given), names, f"array of {path}")]

    samples, labels, clients = named("samples"), named("label", label), named("client", client)
    if len(samples) != 1 or len(labels) != 1 or len(clients) > 1:
        held = ", ".join(names[:8])
        raise UsageError(f"{path} has the arrays {held}; it needs one called X, one called y, and perhaps client.")

    others = [name for name in names if name not in own and sets[name] in (*with_samples, "")]
    reasons = {name: "validation data" if sets[name] == "validation" else purpose.other_set for name in others}
    read_apart = [name for name in others if purpose.shares_source and (held_out or sets[name] == "test")]
    account = account_of(
        map(_in_words, names),
        map(_in_words, [*samples, *labels, *clients, *read_apart]),
        {_in_words(name): reason for name, reason in (reasons | dict.fromkeys(dropped, DROPPED)).items()},
        "" if clients or purpose.is_test else "if one names the clients, give the option client=NAME",
    )
    if purpose.is_test and sets[samples[0]] == "train":
        raise UsageError(f"{path} has {samples[0]!r}, but no test arrays such as x_test and y_test.")
    return Arrays(samples[0], labels[0], clients[0] if clients else None, account)


def _find_dropped(path: str, names: Sequence[str], drop: Columns, purpose: Purpose) -> list[str]:
    dropped = []
    for name in each_of(drop, names):
        with suppress(*([UsageError] if purpose.is_test else [])):
            dropped.append(found(str(name), names, f"array of {path}"))
    return dropped


def _is_usual(role: str, name: str) -> bool:
    return re.fullmatch(_USUAL[role], name if role == "client" else _split_name(name)[1], re.IGNORECASE) is not None


def _split_name(name: str) -> tuple[str, str]:
    """Return the set that it names, if any, and the rest.

    >>> _split_name("X_test"), _split_name("val_labels"), _split_name("y")
    (('test', 'x'), ('validation', 'labels'), ('', 'y'))
    """
    for part, pattern in _SETS.items():
        if match := re.fullmatch(rf"(?:{pattern})_(.+)|(.+)_(?:{pattern})", name.lower()):
            return part, match[1] or match[2]
    return "", name.lower()


def _in_words(name: str) -> str:
    return f"the array {name!r}"
