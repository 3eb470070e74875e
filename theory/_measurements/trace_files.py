"""Files in Chrome's trace format, as profilers write them."""

import json
import re
from pathlib import Path
from typing import Any

from verify_rates._support.textfiles import decoded
from verify_rates.errors import UsageError

_ESCAPE = re.compile(r'(\\["\\/]|\\u[0-9a-fA-F]{4})|\\')


def _loosely(text: str) -> object:
    """JSON, also with the raw backslashes and line ends that PyTorch leaves in the names of its events."""
    try:
        return json.loads(text, strict=False)
    except json.JSONDecodeError as error:
        if "escape" not in error.msg:
            raise
    return json.loads(_ESCAPE.sub(lambda escape: escape[1] or r"\\", text), strict=False)


def load(path: str | Path) -> dict[str, Any]:
    """The JSON object of a Chrome trace, compressed or not; a bare list of events becomes one.

    Errors: UsageError for a file that cannot be read, is no JSON, holds no list of events, or has none.
    """
    name, text = str(path), decoded(path, "trace", most=None).strip()
    if text.startswith("["):  # the format allows a list that was never closed
        text = text.removesuffix("]").rstrip().removesuffix(",") + "]"
    try:
        data = _loosely(text)
    except (ValueError, RecursionError) as error:
        raise UsageError(f"{name} is no JSON: {error}.") from None
    made = {"traceEvents": data} if isinstance(data, list) else data
    if not isinstance(made, dict) or not isinstance(made.get("traceEvents"), list):
        raise UsageError(
            f"{name} is no Chrome trace: it needs a list of events, or an object with the key traceEvents."
        )
    if not made["traceEvents"]:
        raise UsageError(f"{name} holds no events.")
    if not all(isinstance(e, dict) for e in made["traceEvents"]):
        raise UsageError(f"{name} is no Chrome trace: its events must be objects.")
    return made
