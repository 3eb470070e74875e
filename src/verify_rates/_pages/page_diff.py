"""Compare a stored page with a new one.  Texts and data are compared, but not pixels."""

import math
import re
from functools import partial

from verify_rates._support import plain_data

RTOL = 1e-4  # runs and the ends of worst cases differ this much between machines
ATOL = 1e-10  # residuals of identities are rounding, below 1e-11 of their terms
_NUMBER = re.compile(r"(?<![\w.])\d+(?:\.\d+)?(?:e[+-]?\d+)?(?![\w.]*\d)")
RTOL_SHOWN = 2e-3  # numbers on a page have four digits, and the last may be rounded differently
difference = partial(plain_data.difference, rtol=RTOL, atol=ATOL)


def text_difference(now: str, then: str) -> str:
    """The first line in which two texts differ beyond the rounding of the numbers shown; "" where there is none."""
    ours, theirs = now.splitlines(), then.splitlines()
    for k, (a, b) in enumerate(zip(ours, theirs, strict=False), start=1):
        if a != b and not _alike(a, b):
            return f"line {k} is now {a[:120]!r}"
    return "" if len(ours) == len(theirs) else f"it has {len(ours)} lines, stored are {len(theirs)}"


def _alike(a: str, b: str) -> bool:
    """Whether two lines differ only by rounding.  Whole numbers must be equal."""
    if _NUMBER.split(a) != _NUMBER.split(b):
        return False
    pairs = zip(_NUMBER.findall(a), _NUMBER.findall(b), strict=True)
    return all(
        x == y or (not (x + y).isdigit() and math.isclose(float(x), float(y), rel_tol=RTOL_SHOWN)) for x, y in pairs
    )
