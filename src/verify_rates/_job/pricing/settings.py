"""What is tuned beside the step size.  Each setting is declared here; searches single out the batches by name.

A ``Setting`` is one such quantity with its possible values: the local steps, the delay, the compression ratio delta,
the batches of a gradient, or a parameter whose values the user has listed.  A ``Choice`` gives each a value.  The
mildest value is the nearest to plain SGD, such as H = 1.

A search skips choices by two rules, which ``least_ratio`` states.  More local steps, a longer delay and stronger
compression need no fewer steps.  And B times the batch saves at most the factor B, unless it makes the gradient exact.
"""

import math
from collections.abc import Callable, Iterable, Iterator, Mapping
from typing import NamedTuple

# All other settings are hyper-parameters, whose names have no spaces.
DELTA = "delta"  # the fraction of the entries that a sparsifier keeps
BATCHES = "batches a gradient"  # B of them cost B times the computation, and divide the noise's variance by B
BUFFER = "buffer size"  # the updates that a round of an asynchronous method waits for

POWERS_OF_TWO = tuple(2**power for power in range(11))  # the usual values of local steps, of a delay, and of 1/delta
BATCH_COUNTS = tuple(2**power for power in range(17))
OUTER_FACTORS = (1, 0.3, 0.1, 0.03)  # on the usual outer learning rate

Settings = Mapping[str, float]


class Choice(Mapping[str, float]):
    """The values of some settings.  It cannot change, so it can be a key.

    >>> Choice({"H": 1, "tau": 0}) | {"H": 4}
    Choice({'H': 4, 'tau': 0})
    """

    def __init__(self, values: Settings) -> None:
        self._values = dict(values)

    def __getitem__(self, name: str) -> float:
        return self._values[name]

    def __iter__(self) -> Iterator[str]:
        return iter(self._values)

    def __len__(self) -> int:
        return len(self._values)

    def __hash__(self) -> int:
        return hash(frozenset(self._values.items()))

    def __eq__(self, other: object) -> bool:
        return isinstance(other, Choice) and self._values == other._values

    def __or__(self, changes: Settings) -> Choice:
        return Choice({**self._values, **changes})

    def __repr__(self) -> str:
        return f"Choice({self._values})"


def hyper_parameters(settings: Settings) -> dict[str, float]:
    """Return the settings that the method's step takes as hyper-parameters."""
    return {name: value for name, value in settings.items() if name not in (DELTA, BATCHES, BUFFER)}


def batches_of(settings: Settings) -> int:
    return int(settings.get(BATCHES, 1))


def without_batches(settings: Settings) -> dict[str, float]:
    return {name: value for name, value in settings.items() if name != BATCHES}


class Setting(NamedTuple):
    """One quantity that is tuned.

    Attributes
    ----------
    values : the mildest comes first.
    least_ratio : a function of a known value and another one.  The other is taken to need at least this multiple of
        the known one's steps, which lets a search leave it out.  It is 0 where nothing can be said.
    label : its name in the answer.
    limits : the values beyond which there can be no others, such as H = 1.
    jumps : values that are worth a try also if their neighbours are bad.
    off, when_off : the value that turns the method's idea off, and what the answer says if it is the best one.
    only_with : the name of another setting.  Where that is 0, this one keeps its mildest value.
    """

    name: str
    values: tuple[float, ...]
    least_ratio: Callable[[float, float], float]
    label: str
    limits: tuple[float, ...] = ()
    jumps: tuple[float, ...] = ()
    off: float | None = None
    when_off: str = ""
    only_with: str = ""

    @property
    def is_tuned(self) -> bool:
        return len(self.values) > 1

    def is_at_edge(self, value: float) -> bool:
        """Return whether a value beyond this one is possible, but was not on offer."""
        return self.is_tuned and value in (self.values[0], self.values[-1]) and value not in self.limits


def _larger_needs_more(known: float, other: float) -> float:
    return float(other >= known)


def _smaller_needs_more(known: float, other: float) -> float:
    return float(other <= known)


def _nothing_is_implied(known: float, other: float) -> float:
    return float(other == known)


def local_steps_setting(name: str, values: Iterable[float] | None = None) -> Setting:
    """Declare the number of local steps.  Values that the user has listed are all tried."""
    counts = tuple(sorted(values or POWERS_OF_TWO))
    jumps = counts if values else ()
    return Setting(
        name, counts, _larger_needs_more, name, limits=(1,), jumps=jumps, off=1, when_off="local steps do not help"
    )


def delay_setting(name: str, values: Iterable[float] | None = None) -> Setting:
    """Declare the delay, in rounds."""
    counts = tuple(sorted(values or (0, *POWERS_OF_TWO)))
    return Setting(name, counts, _larger_needs_more, name, limits=(0,), off=0, when_off="a delay does not help")


def outer_rate_setting(name: str, usual: float, delay: str) -> Setting:
    """Declare the outer learning rate, which may fall below its usual value if the ``delay`` is not 0."""
    rates = tuple(float(f"{factor * usual:.12g}") for factor in OUTER_FACTORS)
    return Setting(name, rates, _nothing_is_implied, name, limits=rates[:1], jumps=rates[1:3], only_with=delay)


def delta_setting(values: Iterable[float]) -> Setting:
    """Declare the compression ratio delta."""
    deltas = tuple(sorted(values, reverse=True))
    return Setting(DELTA, deltas, _smaller_needs_more, DELTA, limits=(1,), off=1, when_off="compression does not help")


def buffer_setting(n: int, values: Iterable[float] = ()) -> Setting:
    """Declare the buffer size of n asynchronous workers.  A round that waits for all of them is synchronous."""
    counts = tuple(sorted(set(values) or {n, *(count for count in POWERS_OF_TWO if count < n)}, reverse=True))
    when_off = "asynchrony does not help"
    return Setting(BUFFER, counts, _smaller_needs_more, BUFFER, limits=(1, n), jumps=counts, off=n, when_off=when_off)


def batches_setting(values: Iterable[float], full_pass: float = math.inf) -> Setting:
    """Declare the number of batches in a gradient.

    A pass over all samples costs ``full_pass`` batches and has no noise, so it replaces all larger counts.

    >>> batches_setting(BATCH_COUNTS, full_pass=10).values
    (1, 2, 4, 8, 10)
    """

    def least_ratio(known: float, other: float) -> float:
        if known < other == full_pass:  # an exact gradient may save any factor
            return 0.0
        return min(1.0, known / other)

    asked = tuple(sorted(values))
    # Noise may keep a method from the accuracy until the batch is much larger.
    jumps = (16, 256) if asked == BATCH_COUNTS else asked[-1:]
    counts = tuple(dict.fromkeys(min(count, full_pass) for count in asked))
    return Setting(BATCHES, counts, least_ratio, "B", limits=(1, full_pass), jumps=(*jumps, full_pass))


def listed_setting(name: str, values: Iterable[float], limits: Iterable[float] = ()) -> Setting:
    """Declare a parameter whose values the user has listed.  None of them is milder than another, so all are tried."""
    options = tuple(sorted(values))
    return Setting(name, options, _nothing_is_implied, name, limits=(0, *limits), jumps=options)
