"""The colour of each rival of a sweep.  All its figures take it from here, and its name from ``sweep.names``."""

from __future__ import annotations

from collections.abc import Mapping, Sequence

import numpy as np
from matplotlib.colors import to_hex, to_rgb

from verify_rates._guarantees.sweep.record import Record
from verify_rates._guarantees.sweep.remarks import name_of_rival
from verify_rates._plots.curves.colours import COLOURS

PALEST = 0.45  # the share of white in a rival's last curve; more would look like the grey of a legend's line styles


def number_rivals(records: Sequence[Record]) -> dict[str, int]:
    """Return each rival's place in ``COLOURS``, by its typed name.  It holds also in a panel that lacks some."""
    return {name: number for number, name in enumerate(dict.fromkeys(map(name_of_rival, records)))}


def colour_curves(curves: Mapping[str, Sequence[Record]], records: Sequence[Record]) -> dict[str, str]:
    """Return the colour of each curve through these records.

    A rival with several curves, as on several networks, has paler shades of its colour.  If the curves are not about
    different rivals, they take the colours in their order.
    """
    numbers = number_rivals(records)
    rivals = {label: {name_of_rival(record) for record in own} for label, own in curves.items()}
    if not 1 < len(numbers) <= len(COLOURS) or any(len(names) > 1 for names in rivals.values()):
        return {label: COLOURS[index % len(COLOURS)] for index, label in enumerate(curves)}
    colours = {}
    for rival, number in numbers.items():
        labels = [label for label in curves if rival in rivals[label]]
        for label, white in zip(labels, np.linspace(0, PALEST, len(labels)), strict=True):
            red, green, blue = (part + white * (1 - part) for part in to_rgb(COLOURS[number]))
            colours[label] = to_hex((red, green, blue))
    return colours
