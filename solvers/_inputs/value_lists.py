"""The one reader of lists and ranges of values, such as ``1,2,4``, ``10ms|1s``, ``[0.1, 1]`` and ``1:16:5``."""

import math
import re
from collections.abc import Callable

from verify_rates._support.lazy_imports import later
from verify_rates._support.significant_digits import round_to_digits
from verify_rates.errors import UsageError
from verify_rates.solvers._specs import comma_parts

with later():
    import numpy as np

MAX_COUNT = 100  # of a range, unless the caller can afford more values
DIGITS = 12  # of a value in a range: 0.3, not 0.30000000000000004
AMOUNT = re.compile(r"(?P<number>[\d.]+(?:[eE][-+]?\d+)?)\s*(?P<unit>(?:%|[^\W\d]).*)?")
INNER_COMMA = re.compile(r"(?:^|,)\d+,(?:0\d|\d+ ?(?![eE][-+]?\d)(?:%|[^\W\d]))")  # as in 0,05 and 1,5ms

Reader = Callable[[str], float]


def split_list(text: str, name: str) -> list[str]:
    """Split a list at its bars, or else at its commas.  ``name`` is that of the quantity, for the error message.

    >>> split_list("[0, 1/2]", "beta"), split_list("topk(k=1, scaled=true)|sign", "compressor")
    (['0', '1/2'], ['topk(k=1, scaled=true)', 'sign'])
    """
    inside = text.strip()
    if inside.startswith("[") and inside.endswith("]"):
        inside = inside[1:-1].strip()
    if len(parts := comma_parts(inside, "|")) > 1:
        is_ambiguous = any(re.fullmatch(r"[-\d. ]+,[-\d., ]+", part) for part in parts)
    else:
        parts, is_ambiguous = comma_parts(inside), bool(INNER_COMMA.search(inside))
    if is_ambiguous:
        raise UsageError(
            f"cannot read {name} {text!r:.60}; write decimals with a point, any unit on each value, "
            "and either commas or bars between the values."
        )
    return parts if inside else []


def read_list(text: str, name: str, read: Reader) -> list[float]:
    """Read one value, a list or a range, in the given order.  ``read`` reads a single value.

    >>> read_list("1,0.5,0.1", "delta", float), read_list("1:4:3", "tau", float), read_list("0:4:3:lin", "tau", float)
    ([1.0, 0.5, 0.1], [1.0, 2.0, 4.0], [0.0, 2.0, 4.0])
    """
    return read_range(text, name, read) if ":" in text else _read_each(split_list(text, name), name, read)


def read_range(text: str, name: str, read: Reader, spacing: str = "log", max_count: int = MAX_COUNT) -> list[float]:
    """Read ``LOW:HIGH:COUNT``.  The ending ``:log`` asks for equal ratios, and ``:lin`` for equal differences."""
    parts = [part.strip() for part in text.split(":")]
    if parts[-1] in ("log", "lin"):
        spacing = parts.pop()
    if len(parts) != 3:
        raise UsageError(f"cannot read the range {text!r} of {name}; write LOW:HIGH:COUNT, and perhaps :log or :lin.")
    low, high = _read_each(parts[:2], name, read)
    try:
        count = float(parts[2])
    except ValueError:
        count = math.nan
    if not (2 <= count <= max_count and count.is_integer()):
        raise UsageError(f"the range of {name} needs an integer count from 2 to {max_count}, not {parts[2]!r}.")
    if spacing == "log" and min(low, high) <= 0:
        raise UsageError(f"a logarithmic range of {name} needs ends above 0; list the values, or end it with :lin.")
    values = (np.geomspace if spacing == "log" else np.linspace)(low, high, int(count))
    return [round_to_digits(value, DIGITS) for value in values]


def _read_each(parts: list[str], name: str, read: Reader) -> list[float]:
    """Refuse a bare number that would have another value in the unit of a later one, as in ``10|100ms``."""
    values, unit = [], ""
    for part in reversed(parts):
        values.append(float(read(part)))
        if amount := AMOUNT.fullmatch(part):
            if unit and not amount["unit"] and read(part + unit) != values[-1]:
                raise UsageError(f"{name} {part} has no unit, but a later value has; give each one, as {part}{unit}.")
            unit = amount["unit"] or unit
    return values[::-1]
