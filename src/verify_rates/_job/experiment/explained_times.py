"""The results of ``explain()``, as plain data with their text."""

import math
from abc import ABC, abstractmethod
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Unpack

from verify_rates._support import views
from verify_rates._support.lazy_imports import later
from verify_rates._support.plain_data import Plain
from verify_rates._support.screen import paragraphs, wrapped
from verify_rates._support.significant_digits import round_to_digits

with later():
    from matplotlib.figure import Figure

CAVEAT = (
    "Only the first time is proved. The constants are those of one tuned run, and the factors depend on their order. "
    "Do not compare methods by these estimates."
)
FORCED_BY_CLASS, OPEN_TO_PROOFS = "forced by the class", "open to a better proof"  # the two factors of a gap


def roughly(value: float) -> str:
    """Write the two digits that an estimate has.

    >>> roughly(40243), roughly(0.01872), roughly(1.44e7)
    ('40,000', '0.019', '1.4e7')
    """
    return f"{round_to_digits(value, 2):,g}".replace("e+0", "e").replace("e+", "e").replace("e-0", "e-")


class _Shown(Plain, ABC):
    """What one explanation and several have in common."""

    @abstractmethod
    def _paragraphs(self) -> list[list[str]]:
        """Return the lines of the text, up to its caveat."""

    def __repr__(self) -> str:
        return f"{paragraphs(*self._paragraphs())}\n{wrapped(CAVEAT)}"

    def _repr_html_(self) -> str:
        return views.preformatted(str(self))

    def plot(self, path: str | Path | None = None, **style: Unpack[views._Style]) -> Figure:
        """Draw a bar for each cause.  With a path, also write the picture."""
        return views.figure(self, path, style=style)


@dataclass(frozen=True)
class Cause:
    """One measured constant.  With it and all earlier ones, the prover gives these ``rounds`` and ``learning_rate``."""

    name: str
    text: str
    factor: float
    rounds: float
    learning_rate: float


@dataclass(frozen=True, repr=False)
class Explanation(_Shown):
    """An estimate of why the proved time is longer than the tuned one.  It is no bound, and does not rank methods.

    Attributes
    ----------
    proved_rounds, tuned_rounds : to the target.  A round has ``steps_per_round`` steps.
    proved_rate, tuned_rate : their learning rates.
    causes : the product of their factors and of ``unexplained`` is the ``ratio``.
    forced_rounds, forced_error : an explicit function with the bound's constants needs so many rounds for this error,
        at any learning rate.  They are NaN if no such function is known.
    """

    proved_rounds: float
    tuned_rounds: float
    steps_per_round: int
    proved_rate: float
    tuned_rate: float
    causes: tuple[Cause, ...]
    notes: tuple[str, ...]
    forced_rounds: float = math.nan
    forced_error: str = ""

    @property
    def ratio(self) -> float:
        """The proved time over the tuned one."""
        return self.proved_rounds / self.tuned_rounds

    @property
    def unexplained(self) -> float:
        """The factor that the causes leave."""
        return self.ratio / math.prod(cause.factor for cause in self.causes)

    def to_dict(self) -> dict[str, object]:
        """Plain data, which say that they are an estimate."""
        return super().to_dict() | {"ratio": self.ratio, "unexplained": self.unexplained, "caveat": CAVEAT}

    def _paragraphs(self) -> list[list[str]]:
        rows = [
            ("proved", None, self.proved_rounds, self.proved_rate),
            *((cause.text, cause.factor, cause.rounds, cause.learning_rate) for cause in self.causes),
            ("not explained", self.unexplained, None, None),
            ("the runs", None, self.tuned_rounds, self.tuned_rate),
        ]
        cells = [["", "factor", "rounds" if self.steps_per_round > 1 else "steps", "lr"]]
        cells += [[text, *("" if one is None else roughly(one) for one in numbers)] for text, *numbers in rows]
        width = max(len(text) for text, *_ in cells)
        table = [f"  {text:{width}}{factor:>8}{rounds:>9}{rate:>9}".rstrip() for text, factor, rounds, rate in cells]
        sentences = [f"The proved time is {roughly(self.ratio)} times that of the runs.", *self._describe_forced_time()]
        headline = wrapped(" ".join([*sentences, "An estimate of the causes:"]))
        return [[headline, *table, *map(wrapped, self.notes)]]

    def _describe_forced_time(self) -> Iterator[str]:
        if math.isnan(self.forced_rounds) or self.forced_rounds < self.tuned_rounds:  # the runs force more
            return
        forced, proof = self.forced_rounds / self.tuned_rounds, self.proved_rounds / self.forced_rounds
        yield f"A factor of {roughly(forced)} is {FORCED_BY_CLASS}, and at most {roughly(proof)} is {OPEN_TO_PROOFS}:"
        needed = f"{roughly(self.forced_rounds)} {'rounds' if self.steps_per_round > 1 else 'steps'}"
        yield f"on a problem with the same constants, {self.forced_error} needs {needed} at any learning rate."


class Explanations(_Shown, dict[str, Explanation]):
    """Those of a sweep, by the names of its runs.  ``refusals`` says why the other runs have none."""

    def __init__(self) -> None:
        self.refusals: dict[str, str] = {}
        self._labels: dict[str, str] = {}  # as the sweep's figures have them

    def to_dict(self) -> dict[str, object]:
        """Plain data."""
        return {"settings": {name: one.to_dict() for name, one in self.items()}, "refusals": self.refusals}

    def _paragraphs(self) -> list[list[str]]:
        tables = [[*([f"For {name}:"] if name else []), *one._paragraphs()[0]] for name, one in self.items()]
        return [*tables, [wrapped(f"For {name}, there is {why}.") for name, why in self.refusals.items()]]
