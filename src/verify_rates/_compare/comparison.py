"""The answer of ``vr.compare``."""

from __future__ import annotations

import html
from collections.abc import Mapping
from dataclasses import asdict, dataclass
from pathlib import Path
from typing import TYPE_CHECKING, Any

from verify_rates._compare import text
from verify_rates._compare.result import Basis, Exponent, Gap, Growth, Point, Statement, Study
from verify_rates.checks.processes import optional
from verify_rates.support import views
from verify_rates.support.later import later
from verify_rates.support.plain import Plain, plain

if TYPE_CHECKING:
    from matplotlib.figure import Figure
    from pandas import DataFrame

    from verify_rates.theory.typeset.text import Latex

with later():
    from verify_rates._compare.latex import side_by_side

FORMAT = "comparison 1"


@dataclass(frozen=True, repr=False)
class Comparison(Plain):
    """Seconds to an accuracy by the bounds and by runs, and the verdict.

    Attributes
    ----------
    axis, values : "latency", "bandwidth" or "delta", and its values in SI units.
    network : the rest of it, in words.
    studies : one for each problem and method.
    """

    axis: str
    values: list[float]
    network: str
    studies: list[Study]

    @property
    def verdict(self) -> str:
        """One of "consistent", "disagrees" and "inconclusive".  The first is no proof."""
        return text.verdict(self.studies)

    @property
    def objections(self) -> list[str]:
        """What speaks against a bound."""
        return text.objections(self.studies)

    @property
    def ok(self) -> bool:
        """Whether some bound was tested, and nothing speaks against any."""
        return self.verdict == text.CONSISTENT

    def assert_agrees(self) -> None:
        """For a test file: AssertionError unless every method was tested against a bound, and agrees with it."""
        __tracebackhide__ = True
        untested = {study.method for study in self.studies} - {s.method for s in self.studies if s.is_tested}
        if not self.ok or untested:
            raise AssertionError("\n".join(text.head(self.studies)))

    def __str__(self) -> str:
        return text.table(self.axis, self.values, self.network, self.studies)

    __repr__ = __str__

    def _repr_html_(self) -> str:
        return f"<pre>{html.escape(str(self))}</pre>"

    def details(self) -> str:
        """The theorems in letters and in seconds, every point with its settings, and the exponents."""
        return "\n\n".join(text.details(self.axis, study) for study in self.studies)

    def latex(self) -> Latex:
        """The theorems side by side: their bounds, their step sizes, and their orders in seconds."""
        return side_by_side(self.studies)

    def plot(self, path: str | Path | None = None, *, venue: str = "icml") -> Figure:
        """The seconds, at the width of the venue's page.  The file holds the data too."""
        return views.figure(self, path, part="seconds", venue=venue)

    def plot_gap(self, path: str | Path | None = None, *, venue: str = "icml") -> Figure:
        """The exponents, and the gap between the bounds and the tuned runs."""
        return views.figure(self, path, part="gap", venue=venue)

    def to_frame(self) -> DataFrame:
        """One row for each problem, method and network.  The times are in seconds."""
        rows = []
        for study in self.studies:
            for point in study.points:
                row = asdict(point)
                settings = row.pop("settings") | {f"tuned_{k}": v for k, v in row.pop("tuned_settings").items()}
                place = {"problem": study.problem, "method": study.method, self.axis: row.pop("value")}
                rows.append(settings | place | {"basis": str(study.basis)} | row)
        frame = optional("pandas", "tables").DataFrame(rows)
        first = ["problem", "method", self.axis, "basis", "bound", "hard", "data", "tuned"]
        return frame[first + [name for name in frame if name not in first]]

    def to_dict(self) -> dict[str, Any]:
        """Plain data.  Seconds that are infinite or unknown become the texts "inf" and "nan"."""
        return plain({"format": FORMAT, "verdict": self.verdict, "objections": self.objections, **asdict(self)})

    @classmethod
    def from_dict(cls, data: Mapping[str, Any]) -> Comparison:
        """The comparison that :meth:`to_dict` has written."""
        return cls(data["axis"], data["values"], data["network"], [_study(study) for study in data["studies"]])


def _with_numbers(fields: Mapping[str, Any]) -> dict[str, Any]:
    return {name: float(value) if value in ("inf", "-inf", "nan") else value for name, value in fields.items()}


def _study(data: Mapping[str, Any]) -> Study:
    exponents = [_with_numbers(fields) | {"growth": Growth(fields["growth"])} for fields in data["exponents"]]
    parts = {
        "basis": Basis(data["basis"]),
        "points": [Point(**_with_numbers(fields)) for fields in data["points"]],
        "statement": data["statement"] and Statement(**data["statement"]),
        "line": [(value, float(seconds), regime) for value, seconds, regime in data["line"]],
        "exponents": [Exponent(**fields) for fields in exponents],
        "gap": data["gap"] and Gap(**_with_numbers(data["gap"])),
    }
    return Study(**{**data, **parts})
