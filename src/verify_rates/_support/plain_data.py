"""Results as plain data: ``to_dict`` and ``to_json``."""

import dataclasses
import json
import math
from typing import Any

from verify_rates._support.folders import without_folders

MAX_FIRST_LINE = 100  # characters of an answer


def plain(value: Any) -> Any:
    """The value as JSON data.  NumPy values become numbers and lists; infinities and other objects become text.

    >>> plain({"ends": (1, math.inf)})
    {'ends': [1, 'inf']}
    """
    if isinstance(value, dict):
        return {str(k): plain(v) for k, v in value.items()}
    if isinstance(value, (list, tuple)):
        return [plain(v) for v in value]
    if hasattr(value, "tolist"):
        return plain(value.tolist())
    if isinstance(value, float) and not math.isfinite(value):
        return str(value)
    return value if isinstance(value, (str, int, float)) or value is None else str(value)


def answer_first(text: str) -> str:
    r"""The text with a short first line.  It breaks after the last clause that fits, or else after the last word.

    >>> answer_first("accepted: f <= 1 after 2 steps, " + "if much is assumed " * 5).splitlines()[0]
    'accepted: f <= 1 after 2 steps,'
    """
    first, newline, rest = text.partition("\n")
    if len(first) <= MAX_FIRST_LINE:
        return text
    fits = first[: MAX_FIRST_LINE + 1]
    clause = max(fits.rfind(", "), fits.rfind("; ")) + 1
    end = clause or fits.rfind(" ")
    return f"{first[:end]}\n  {first[end + 1 :]}{newline}{rest}" if end > 0 else text


def no_formula(text: object) -> str:
    """A name for matplotlib, which takes what stands between dollar signs for a formula."""
    return str(text).replace("$", r"\$")


def difference(now: Any, then: Any, where: str = "", *, rtol: float, atol: float = 0.0) -> str:
    """Describe the first difference between new and stored JSON data.  The text is empty if they agree."""
    if isinstance(now, dict) and isinstance(then, dict):
        if gone := sorted(now.keys() ^ then.keys()):
            return f"{gone[0]} is on one side only"
        return next(
            (d for k in now if (d := difference(now[k], then[k], f"{where} {k}".strip(), rtol=rtol, atol=atol))), ""
        )
    if isinstance(now, list) and isinstance(then, list):
        if len(now) != len(then):
            return f"{where} has {len(now)} entries, stored are {len(then)}"
        return next(
            (d for a, b in zip(now, then, strict=True) if (d := difference(a, b, where, rtol=rtol, atol=atol))), ""
        )
    numbers = all(isinstance(v, (int, float)) and not isinstance(v, bool) for v in (now, then))
    same = math.isclose(now, then, rel_tol=rtol, abs_tol=atol) if numbers else now == then
    return "" if same else f"{where} is {now!r}, stored is {then!r}"


class Plain:
    """Base of a dataclass whose fields are its data."""

    def to_dict(self: Any) -> dict[str, Any]:
        """The fields as numbers, texts, lists and dicts."""
        return plain(dataclasses.asdict(self))

    def to_json(self, **options: Any) -> str:
        """The same as JSON text, which names files without their folders; ``options`` go to :func:`json.dumps`."""
        return json.dumps(without_folders(self.to_dict()), allow_nan=False, **options)
