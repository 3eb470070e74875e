"""Texts such as topk(k=12) or ring:3: a name with parameters."""

import math
import re
from typing import Any

from verify_rates.errors import UsageError

_SPEC = re.compile(r"\s*([A-Za-z_]\w*)\s*(?:\((.*)\)|:(.*))?\s*", re.DOTALL)
_QUOTED = re.compile(r""""[^"]*"|'[^']*'""")


def split_spec(text: str, what: str) -> tuple[str, list[str], dict[str, str]]:
    """Split ``name(a, k=b)`` or ``name:a,k=b`` into the name, the positional texts and the named texts.

    >>> split_spec("randk(3, scaled=true)", "compressor")
    ('randk', ['3'], {'scaled': 'true'})
    """
    found = _SPEC.fullmatch(text)
    if found is None:
        raise UsageError(f"cannot read {what} {text!r}; write it as name, name(key=value, ...) or name:value.")
    inside = found[2] if found[2] is not None else found[3]
    parts = comma_parts(inside) if inside and inside.strip() else []
    given = [_unquoted(part) for part in parts if "=" not in part]
    named: dict[str, str] = {}
    for part in parts:
        if "=" in part:
            key, value = (side.strip() for side in part.split("=", 1))
            if key in named:
                raise UsageError(f"{what} {text!r} gives {key} twice.")
            named[key] = _unquoted(value)
    return found[1], given, named


def _unquoted(text: str) -> str:
    """Drop the quotes that Python would need around a text, unless the bare word has another meaning.

    For example, ``label='2'`` is a column's name, and ``label=2`` its place.
    """
    if not _QUOTED.fullmatch(text):
        return text
    bare = text[1:-1]
    return bare if isinstance(option(bare), str) and bare not in ("first", "last") else text


def comma_parts(text: str, separator: str = ",") -> list[str]:
    """Split a text at the commas, or at another separator, outside parentheses."""
    depth, parts = 0, [""]
    for sign in text:
        depth += {"(": 1, "[": 1, ")": -1, "]": -1}.get(sign, 0)
        if sign == separator and depth == 0:
            parts.append("")
        else:
            parts[-1] += sign
    return [part.strip() for part in parts]


def option(text: str) -> Any:
    """An option's text as a truth value, None, a whole number, a number, or the text itself.

    >>> [option(t) for t in ("true", "none", "10", "1e-3", "digits")]
    [True, None, 10, 0.001, 'digits']
    """
    words = {"true": True, "false": False, "none": None}
    if text.lower() in words:
        return words[text.lower()]
    for kind in (int, float):
        try:
            return kind(text)
        except ValueError:
            continue
    return text


def read_value(owner: str, key: str, text: str, kind: type) -> Any:
    """Read a parameter as a bool, an int or a finite float.  Other text raises UsageError."""
    if kind is bool:
        if text.lower() not in ("true", "false"):
            raise UsageError(f"{key} of {owner} must be true or false, not {text!r}.")
        return text.lower() == "true"
    try:
        read = option(text)
        value = kind(read if isinstance(read, float) and read.is_integer() else text)  # 1e6 is a whole number
    except ValueError:
        raise UsageError(
            f"{key} of {owner} must be {'an integer' if kind is int else 'a number'}, not {text!r}."
        ) from None
    if not math.isfinite(value):
        raise UsageError(f"{key} of {owner} must be finite, not {text!r}.")
    return value


def type_of_option(annotation: object) -> type:
    """An option is a real number, unless its annotation says otherwise.  That may be a text."""
    if annotation in (int, int | None, "int", "int | None"):
        return int
    return bool if annotation in (bool, "bool") else float
