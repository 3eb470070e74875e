"""How long the search for a proof for all parameters may take."""

import math
import os

from verify_rates.errors import UsageError

VARIABLE = "VERIFY_RATES_PROOF_SECONDS"
SECONDS = {"quick": 10.0, "full": 60.0}  # of counted work, for one claim


def seconds_for(suite: str, left: float = math.inf) -> float:
    """The suite's, as far as the claim has so many left, unless the environment gives others."""
    text = os.environ.get(VARIABLE, "").strip()
    try:
        seconds = float(text) if text else min(SECONDS.get(suite, 0.0), left)
    except ValueError:
        seconds = math.nan
    if not 0 <= seconds < math.inf:
        raise UsageError(f"{VARIABLE} is a number of seconds, at least 0, not {text[:40]!r}.")
    return seconds
