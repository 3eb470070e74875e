"""How a method declares the values that are tuned beside its learning rate."""

import math
from collections.abc import Mapping
from dataclasses import KW_ONLY, dataclass
from numbers import Real

from verify_rates.errors import UsageError

TIES = ("delta", "sampled/n")  # values that follow from the run


@dataclass(frozen=True)
class Tunable:
    """A hyper-parameter that is tuned together with the learning rate, unless the user gives its value.

    The range is scanned from end to end, and then searched by factors.  If it begins at 0, its least positive values
    are about a thousandth of ``high``, and if it then ends below 1, it is also searched by factors of 1 - value.

    Attributes
    ----------
    title : its name in words, for tables and captions.
    low, high : the ends of its range.
    suggested : a value that theory suggests, at which the search begins.  "delta" stands for the compressor's delta or
        1/(1 + omega), and "sampled/n" for the share of sampled workers.
    scales_step : the length of a step is proportional to the value, or for a momentum to 1/(1 - value).  The search
        then changes the learning rate to make up for it.

    Examples
    --------
    >>> import verify_rates as vr
    >>> vr.Tunable("mixing weight", 0.01, 1).title
    'mixing weight'
    """

    title: str
    low: float
    high: float
    _: KW_ONLY
    suggested: float | str | None = None
    scales_step: bool = False

    def __post_init__(self) -> None:
        if not (isinstance(self.title, str) and self.title.strip()):
            raise UsageError('a Tunable begins with its name in words, as in Tunable("mixing weight", 0.01, 1).')
        are_numbers = all(isinstance(end, Real) for end in (self.low, self.high))
        if not (are_numbers and 0 <= self.low < self.high < math.inf):
            raise UsageError(
                f"the range of the {self.title} needs finite numbers with 0 <= low < high, "
                f"not {self.low!r} and {self.high!r}."
            )
        is_in_range = isinstance(self.suggested, int | float) and self.low <= self.suggested <= self.high
        if not (is_in_range or self.suggested in (None, *TIES)):
            raise UsageError(
                f"the suggested {self.title} must lie in its range, or be 'delta' or 'sampled/n', "
                f"not {self.suggested!r}."
            )


COMMON = {
    tunable.title: tunable
    for tunable in (
        Tunable("momentum", 0, 0.999, scales_step=True),  # as in u = beta u + g
        Tunable("outer momentum", 0, 0.99, scales_step=True),
        Tunable("momentum decay", 0, 0.999),  # as in m = beta m + (1 - beta) g
        Tunable("outer learning rate", 0.01, 16, scales_step=True),
        Tunable("server learning rate", 0.01, 16, scales_step=True),
        Tunable("consensus step size", 1e-4, 1, suggested="delta"),
        Tunable("memory rate", 1e-4, 1, suggested="delta"),
    )
}


def read_tunables(given: Mapping[str, str | Tunable] | None) -> dict[str, Tunable]:
    """Return the declarations, with each common one in place of its name."""
    if not isinstance(given, Mapping | None):
        raise UsageError(f'tuned must be a dict, as in tuned={{"beta": "momentum"}}, not {given!r}.')
    tunables = {}
    for name, declared in (given or {}).items():
        tunable = COMMON.get(declared) if isinstance(declared, str) else declared
        if not isinstance(tunable, Tunable):
            raise UsageError(
                f'declare {name} with its range, as in vr.Tunable("mixing weight", 0.01, 1), or as one of '
                f"{', '.join(map(repr, COMMON))}; not as {declared!r}."
            )
        tunables[name] = tunable
    return tunables
