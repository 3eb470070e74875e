"""The answer of ``vr.compare``: its text, figures and table, and its form as plain data.

A ``Comparison`` covers one *axis*, a range of latencies, bandwidths or shares.  It has a *study* for each problem and
method, with a *point* of seconds for each network.  If both the latency and the bandwidth vary, it holds a second
comparison, and the two are its *sweeps*.  The *gap* and the exponents explain why a bound lies above the runs.  They
need more runs, so they are ``Pending`` until they are read, and ``to_dict`` does not compute them.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field, is_dataclass
from pathlib import Path
from typing import TYPE_CHECKING, Any

from verify_rates._compare.answer import tables, text
from verify_rates._compare.answer.notes import notes
from verify_rates._compare.answer.result import (
    Arrived,
    Basis,
    Exponent,
    Gap,
    Growth,
    Outcome,
    Pending,
    Point,
    Statement,
    Study,
    Trace,
    Tuning,
)
from verify_rates._compare.answer.short import short_answer
from verify_rates._compare.answer.winners import summary
from verify_rates._support import views
from verify_rates._support.later import later
from verify_rates._support.plain import Plain, plain
from verify_rates.checks._processes import optional

if TYPE_CHECKING:
    from matplotlib.figure import Figure
    from pandas import DataFrame

    from verify_rates.theory._typeset.text import Latex

with later():
    from verify_rates._compare.answer.latex import side_by_side

FORMAT = "comparison 1"
Data = Mapping[str, Any]  # as read from JSON


@dataclass(frozen=True, repr=False)
class Comparison(Plain):
    """Seconds to an accuracy as measured, as predicted and in the worst case; and the verdict.

    Attributes
    ----------
    axis, values : "latency", "bandwidth" or "delta", and its values in SI units.
    network : the rest of it, in words.
    studies : one for each problem and method.
    over_bandwidth : if both the latency and the bandwidth vary, the same comparison over the bandwidths.
    fixed : the other two of latency, bandwidth and delta, as far as they are fixed.
    """

    axis: str
    values: list[float]
    network: str
    studies: list[Study]
    over_bandwidth: Comparison | None = None
    fixed: dict[str, float] = field(default_factory=dict)

    @property
    def sweeps(self) -> list[Comparison]:
        """This comparison, and that over the bandwidth if there is one."""
        return [self, self.over_bandwidth] if self.over_bandwidth else [self]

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
        """Whether every claim or else some theorem was tested, and nothing speaks against any."""
        return self.verdict == text.CONSISTENT

    def assert_agrees(self) -> None:
        """For a test file: AssertionError unless every method was tested against a bound, and agrees with it."""
        __tracebackhide__ = True
        untested = {study.method for study in self.studies} - {s.method for s in self.studies if s.is_tested}
        if not self.ok or untested:
            raise AssertionError("\n".join(text.head(self.studies)))

    def __str__(self) -> str:
        return short_answer(self.sweeps, self.network)

    __repr__ = __str__

    def _repr_html_(self) -> str:
        return views.with_details(views.preformatted(str(self)), views.preformatted(long_text(self)))

    def details(self) -> str:
        """All tables with their intervals, the notes, the theorems, and the gap, which needs more runs."""
        return "\n\n".join([long_text(self), *of_each_study(self)])

    def latex(self) -> Latex:
        """The theorems side by side: their bounds, their step sizes, and their orders in seconds."""
        return side_by_side(self.studies)

    def plot(self, path: str | Path | None = None, *, venue: str = "icml", bands: bool = False) -> Figure:
        """The seconds, at the width of the venue's page: bars for up to three networks, and else lines.

        ``bands`` draws lines under the bands of the worst case, which a comparison with a claim always has.
        The file holds the data too.
        """
        return views.figure(self, path, part="seconds", venue=venue, bands=bands)

    def plot_errors(
        self, path: str | Path | None = None, *, at: str | float | None = None, bits: str = "up", venue: str = "icml"
    ) -> Figure:
        """The error of the tuned runs over steps, bits and seconds, with the range of the seeds.

        ``at`` is one of the compared latencies, bandwidths or shares, such as "1s"; by default the middle one.
        ``bits`` counts what a worker sends ("up"), what it receives ("down"), or "both".
        """
        return views.figure(self, path, part="errors", venue=venue, at=at, bits=bits)

    def plot_gap(self, path: str | Path | None = None, *, venue: str = "icml") -> Figure:
        """The exponents, and the gap between the bounds and the tuned runs.  These need more runs."""
        return views.figure(self, path, part="gap", venue=venue)

    def to_frame(self) -> DataFrame:
        """One row for each problem, method and network of the axis.  The times are in seconds.

        ``tuned`` is measured, and the worst case lies between ``forced`` and ``bound``.
        """
        rows = []
        for study in self.studies:
            for point in study.points:
                row = {name: getattr(point, name) for name in vars(point)}
                settings = dict(row.pop("settings"))
                for side in ("tuned", "predicted"):
                    settings |= {f"{side}_{name}": value for name, value in row.pop(f"{side}_settings").items()}
                place = {"problem": study.problem, "method": study.method, self.axis: row.pop("value")}
                rows.append(self.fixed | settings | place | {"basis": str(study.basis)} | row)
        frame = optional("pandas", "tables").DataFrame(rows)
        first = ["problem", "method", self.axis, "basis", "bound", "hard", "data", "tuned", "predicted", "forced"]
        return frame[first + [name for name in frame if name not in first]]

    def to_dict(self) -> dict[str, Any]:
        """Plain data.  Seconds that are infinite or unknown become the texts "inf" and "nan".

        The gap, its runs and the exponents are in it once they have been asked for.
        """
        return plain({"format": FORMAT, "verdict": self.verdict, "objections": self.objections, **_known(self)})

    @classmethod
    def from_dict(cls, data: Data) -> Comparison:
        """The comparison that :meth:`to_dict` has written."""
        studies = [study_from(study) for study in data["studies"]]
        over_bandwidth = cls.from_dict(data["over_bandwidth"]) if data.get("over_bandwidth") else None
        return cls(data["axis"], data["values"], data["network"], studies, over_bandwidth, data.get("fixed", {}))


def long_text(result: Comparison) -> str:
    """The winners on each network, the whole tables and the notes.  They need no further runs."""
    sweeps = result.sweeps
    return "\n\n".join([summary(sweeps), *tables.of_seconds(sweeps), notes(sweeps, result.network)])


def of_each_study(result: Comparison) -> Iterator[str]:
    """Its theorem, its settings and its gap.  The runs for the gap are made when its text is due."""
    return (tables.details(result.sweeps, place) for place in range(len(result.studies)))


def without_traces(data: Data) -> Data:
    """The data of a comparison without the errors of its runs, which are most of them."""
    shorter = {**data, "studies": [{**study, "traces": []} for study in data["studies"]]}
    return shorter | {"over_bandwidth": data["over_bandwidth"] and without_traces(data["over_bandwidth"])}


def _known(result: object) -> dict[str, object]:
    """The fields of a dataclass as data.  Nothing is computed for them, and a synchronous study has no arrivals."""
    return {name: as_data(value) for name, value in vars(result).items() if name != "arrivals" or value}


def as_data(value: object) -> object:
    if isinstance(value, Pending):
        return value.unknown
    if isinstance(value, list):
        return [as_data(each) for each in value]
    return _known(value) if is_dataclass(value) else value


def _with_numbers(fields: Data) -> dict[str, Any]:
    return {name: float(value) if value in ("inf", "-inf", "nan") else value for name, value in fields.items()}


def study_from(data: Data) -> Study:
    exponents = [_with_numbers(fields) | {"growth": Growth(fields["growth"])} for fields in data["exponents"]]
    parts = {
        "basis": Basis(data["basis"]),
        "points": [Point(**_with_numbers(fields)) for fields in data["points"]],
        "statement": data["statement"] and Statement(**data["statement"]),
        "line": [(value, float(seconds), regime) for value, seconds, regime in data["line"]],
        "predicted_line": [(value, float(seconds)) for value, seconds in data.get("predicted_line", ())],
        "exponents": [Exponent(**fields) for fields in exponents],
        "gap": data["gap"] and Gap(**_with_numbers(data["gap"])),
        "least_promised": float(data.get("least_promised", "nan")),
        "title": data.get("title", data["method"]),
        "outcome": _outcome(data),
        "tuning": data.get("tuning") and Tuning(**data["tuning"]),
        "traces": [_trace(fields) for fields in data.get("traces", ())],
        "arrivals": [Arrived(**_with_numbers(fields)) for fields in data.get("arrivals", ())],
    }
    return Study(**{**data, **parts})


def _trace(fields: Data) -> Trace:
    columns = {name: column for name, column in fields.items() if name != "target"}
    numbers = {name: [float(x) if isinstance(x, str) else x for x in column] for name, column in columns.items()}
    return Trace(fields["target"], **numbers)


def _outcome(data: Data) -> Outcome:
    """Data without an outcome keep the verdict of their time, which rested on sampled runs and on exponents."""
    if "outcome" in data:
        return Outcome(data["outcome"])
    if data["objections"]:
        return Outcome.CONTRADICTED
    growths = {exponent["growth"] for exponent in data["exponents"]}
    if Growth.UNREACHED in growths and data["basis"] == Basis.ORDER:
        return Outcome.INCONCLUSIVE
    is_tested = data["runs_tested"] or growths & {Growth.AGREES, Growth.FLATTER, Growth.STEEPER}
    return Outcome.CONSISTENT if is_tested else Outcome.UNTESTED
