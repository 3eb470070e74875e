"""Quantities as people type them: times in seconds, rates in bits per second, sizes in bytes.

``B`` is a byte and ``bit`` is a bit.  ``Gbps`` and ``Gb/s`` count bits, as in networking.  A plain number is in SI
units.  Every value is read as a fraction and rounded once; with ``exact`` the fraction itself is the answer.
"""

import math
import re
import unicodedata
from decimal import Decimal
from fractions import Fraction
from functools import lru_cache
from typing import Any

from verify_rates._support.tables import plain_number
from verify_rates.errors import UsageError, is_truth, quoted

FLOAT_BYTES = 4  # of a number of a vector that is sent: float32
DTYPES = {
    **dict.fromkeys(("fp64", "f64", "float64", "int64"), 8),
    **dict.fromkeys(("fp32", "f32", "float32", "int32"), 4),
    **dict.fromkeys(("fp16", "f16", "float16", "bf16", "bfloat16"), 2),
    **dict.fromkeys(("fp8", "float8", "int8", "uint8"), 1),
}
_PREFIX = {"": 1, "k": 10**3, "m": 10**6, "g": 10**9, "t": 10**12, "ki": 2**10, "mi": 2**20, "gi": 2**30, "ti": 2**40}
_PREFIX |= {name: _PREFIX[name[0]] for name in ("kilo", "mega", "giga", "tera")}
_SMALL = {"": 0, "m": 3, "milli": 3, "u": 6, "\u03bc": 6, "micro": 6, "n": 9, "nano": 9}
_TIME = {
    prefix + name: Fraction(1, 10**k)
    for prefix, k in _SMALL.items()
    for name in ("s", "sec", "secs", "second", "seconds")
}
_LONG = {"min": 60, "minute": 60, "hr": 3600, "hour": 3600, "day": 86_400, "week": 604_800}
_TIME |= {"h": Fraction(3600)} | {name + s: Fraction(seconds) for name, seconds in _LONG.items() for s in ("", "s")}
_DATA = re.compile(rf"({'|'.join(_PREFIX)})(bytes?|bits?|b)(ps|(?:/| per | )s(?:ec|econd)?)?", re.IGNORECASE | re.ASCII)
_COUNT = re.compile(rf"([kmgbt]?)[ :]?(params?|parameters?)?[ :]?({'|'.join(DTYPES)})?")
_IN_BILLIONS = re.compile(r"\d{1,3}(\.\d+|,\d\d?)?[Bb]")  # like the name of a model: 7B, 1.5b, 405B
_NUMBER = re.compile(r"[+-]?[.,]?\d(?:[\d.,]|[ '_](?=\d)){0,400}(?:[eE][+-]?\d{1,3})?")


def parts(text: str) -> tuple[str, str]:
    """The number at the start of a text ("" if there is none), and the rest."""
    text = unicodedata.normalize("NFKC", text).strip().replace("\u2212", "-")
    found = _NUMBER.match(text)
    return (found[0], text[found.end() :].strip()) if found else ("", text)


def is_unit(unit: str, kind: str) -> bool:
    """Whether a text is a unit of a "time", a "size" or a "rate".  It may still be ambiguous."""
    found = _DATA.fullmatch(unit)
    return kind == ("rate" if found[3] else "size") if found else kind == "time" and unit.lower() in _TIME


@lru_cache(maxsize=256)
def factor(unit: str, kind: str) -> Fraction | None:
    """One unit in seconds, bytes or bit/s; None if it is no unit of this kind,
    or if it may mean bits as well as bytes.
    """
    if not is_unit(unit, kind):
        return None
    found = _DATA.fullmatch(unit)
    if found is None:
        return _TIME[unit.lower()]
    prefix, name, per = found.groups()
    if (name == "b" and (not per or (per != "ps" and prefix in ("m", "g", "t")))) or (name, per) == ("B", "PS"):
        return None
    return Fraction(_PREFIX[prefix.lower()] * (8 if name == "B" or "y" in name.lower() else 1), 1 if per else 8)


def seconds(value: Any, name: str = "a time", exact: bool = False) -> Any:
    """A time in seconds: a number, or text such as ``50ms``; UsageError unless it is finite and at least 0.

    >>> seconds("50ms"), seconds(2), seconds("1.5 min")
    (0.05, 2.0, 90.0)
    >>> seconds("50ms", exact=True)
    Fraction(1, 20)
    """
    number, unit = _split(value, name, "50ms or 2s")
    if unit and not is_unit(unit, "time"):
        raise UsageError(f"{name} has the unit {unit!r}; write a time in ns, us, ms, s, min, h or days.")
    return _checked(number * _TIME.get(unit.lower(), 1), value, name, zero=True, exact=exact)


def bits_per_second(value: Any, name: str = "a bandwidth", exact: bool = False) -> Any:
    """A rate in bit/s: a number, or text such as ``1Gbit/s`` or ``1GB/s``; UsageError unless it is finite and positive.

    >>> bits_per_second("1Gbit/s"), bits_per_second("1GB/s"), bits_per_second(1e9)
    (1000000000.0, 8000000000.0, 1000000000.0)
    >>> bits_per_second("1Gbps"), bits_per_second("0.4G")
    (1000000000.0, 400000000.0)
    """
    example = "1Gbit/s or 1GB/s"
    number, unit = _split(value, name, example)
    short = re.fullmatch("([kmgt]?)(bit|be)?", unit.lower())  # 10G, 10GbE, and 10gbit as tc writes it
    one = _PREFIX[short[1]] if short else _data(unit, "rate", value, name, example)
    return _checked(number * one, value, name, zero=False, exact=exact)


def size_bytes(value: Any, name: str = "a size", exact: bool = False) -> Any:
    """A size in bytes: a number, or text such as ``400MB``, ``125M params`` or ``7B:bf16``;
    UsageError unless finite and positive.

    >>> size_bytes("400MB"), size_bytes("1 KiB"), size_bytes("8kbit"), size_bytes("1M:bf16")
    (400000000.0, 1024.0, 1000.0, 2000000.0)
    """
    number, unit = _split(value, name, "400MB or 1Gbit")
    count = _COUNT.fullmatch(unit.lower())
    if count and (count[2] or count[3]):
        number *= _PREFIX[count[1].replace("b", "g")] * DTYPES.get(count[3], FLOAT_BYTES)
    elif unit and unit.lower() in _PREFIX:
        raise UsageError(
            f"{name} {value!r} needs a unit: write {value}B for bytes, or {value}:fp32 or {value}:bf16 for parameters."
        )
    elif unit and name.endswith("size") and _IN_BILLIONS.fullmatch(value.strip()):
        digits, _ = parts(value)
        raise UsageError(
            f"{name} {value!r} is ambiguous: write {digits}B:bf16 or {digits}B:fp32 for billions of parameters, "
            f"or '{digits} bytes'."
        )
    elif unit:
        number *= _data(unit, "size", value, name, "400MB or 1Gbit")
    return _checked(number, value, name, zero=False, exact=exact)


def with_prefix(value: Any, unit: str) -> str:
    """An amount of data or a rate, as people write it.

    >>> with_prefix(4e8, "B"), with_prefix(12, "bit/s")
    ('400 MB', '12 bit/s')
    """
    power = sum(value >= 1000**k for k in range(1, 5))
    return f"{float(value) / 1000**power:.6g} {('', 'k', 'M', 'G', 'T')[power]}{unit}"


class ModelSize(float):
    """The bytes of a model, with the bytes of one of its numbers.  No text names numbers of 4 or 12 bits."""

    number_bytes: float

    @classmethod
    def of(cls, entries: int, bits: float) -> ModelSize:
        size = cls(entries * bits / 8)
        size.number_bytes = bits / 8 if bits % 8 else int(bits // 8)
        return size


def number_bytes(size: Any) -> int:
    """Bytes of one number of a model: 2 for ``7B:bf16``, and 4 where the size names no type."""
    count = _COUNT.fullmatch(parts(size)[1].lower()) if isinstance(size, str) else None
    return DTYPES.get(count[3], FLOAT_BYTES) if count else getattr(size, "number_bytes", FLOAT_BYTES)


def parameters(text: str) -> float | None:
    """A count such as ``7B``, ``125M`` or ``12,500,000``; None for other texts."""
    digits, unit = parts(text)
    count = _COUNT.fullmatch(unit.lower())
    if not digits or not count or count[3]:
        return None
    return _checked(
        _split(text, "d", "125M")[0] * _PREFIX[count[1].replace("b", "g")], text, "d", zero=True, exact=False
    )


def _split(value: Any, name: str, example: str) -> tuple[Fraction, str]:
    if isinstance(value, str):
        digits, unit = parts(value)
        point, comma = plain_number(digits, "."), plain_number(digits, ",")
        if point and comma and "," in digits and not digits.endswith(",000"):  # nobody types 1,000 for one
            raise UsageError(f"{name} {value!r} is ambiguous: write {point}{unit} or {comma}{unit}.")
        if not (number := point or comma) or not re.match(r"$|:|[^\W\d]", unit):
            raise UsageError(f"{name} must be a number with its unit, such as {example}, not {value!r}.")
        return Fraction(number), unit
    if is_truth(value):
        raise UsageError(f"{name} must be a number, not {value!r}.")
    try:
        finite = math.isfinite(value)
    except OverflowError:
        finite = False
    except TypeError, ValueError:
        raise UsageError(f"{name} must be a number or a text such as {example}, not {quoted(value)}.") from None
    if not finite:
        raise UsageError(f"{name} must be finite, not {value!r}.")
    return Fraction(value if isinstance(value, (int, Fraction, Decimal)) else float(value)), ""


def _data(unit: str, kind: str, value: Any, name: str, example: str) -> Fraction:
    if one := factor(unit, kind):
        return one
    if is_unit(unit, kind):
        raise UsageError(f"{name} {value!r} is ambiguous: write bit for bits or B for bytes, such as {example}.")
    raise UsageError(f"{name} must be a {kind}, but has the unit {unit!r}; write it as {example}.")


def rounded(number: Fraction) -> float:
    """The nearest float; infinity for a number that is too large."""
    try:
        return float(number)
    except OverflowError:
        return math.inf


def _checked(number: Fraction, value: Any, name: str, zero: bool, exact: bool) -> Any:
    near = rounded(number)
    if not math.isfinite(near) or number < 0 or ((number if exact else near) == 0 and not zero):
        raise UsageError(f"{name} must be finite and {'at least 0' if zero else 'positive'}, not {value!r}.")
    return number if exact else near
