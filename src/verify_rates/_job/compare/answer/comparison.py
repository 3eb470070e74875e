"""The answer of ``vr.compare``: its text, figures and table, and its form as plain data.

A ``Comparison`` covers one range of latencies, bandwidths or compression ratios.  It has a ``Study`` for each problem
and method, with a ``Point`` of seconds for each network.  If both the latency and the bandwidth vary, it holds a second
comparison, and the two are its ``sweeps``.

With the argument ``over``, the comparison is a map: a table of seconds over one or two quantities, such as the delay
and the compression ratio.
"""

import re
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, is_dataclass, replace
from pathlib import Path
from typing import Any, Unpack

from verify_rates._job.compare.answer import text
from verify_rates._job.compare.answer.doubts import join_doubts, list_warnings
from verify_rates._job.compare.answer.race import long_text, race_of
from verify_rates._job.compare.answer.records import list_entries
from verify_rates._job.compare.answer.result import (
    Arrived,
    Basis,
    Facts,
    Gap,
    Goal,
    Outcome,
    Pending,
    Point,
    Statement,
    Study,
    Trace,
    Tuning,
)
from verify_rates._job.compare.answer.winner import choose_winner
from verify_rates._job.experiment.caveats import Caveat, Kind
from verify_rates._job.experiment.explained_times import Explanations
from verify_rates._job.experiment.record import Experiment
from verify_rates._job.pricing.axes import Range
from verify_rates._job.pricing.settings import Settings
from verify_rates._job.race.text import Race
from verify_rates._job.tuning.question.grid import list_cells
from verify_rates._support import views
from verify_rates._support.csv_text import as_csv
from verify_rates._support.lazy_imports import later
from verify_rates._support.outputs import save_text
from verify_rates._support.plain_data import Plain
from verify_rates._support.private_data import for_others
from verify_rates._work.processes import tell
from verify_rates.errors import Unsupported, UsageError
from verify_rates.solvers._caching.packed_result import Packed

with later():
    import pandas as pd
    from matplotlib.figure import Figure
    from pandas import DataFrame

    from verify_rates._job.compare.answer.latex import typeset_comparison
    from verify_rates._job.race.caption import Captioned, write_caption
    from verify_rates._job.race.latex import typeset_race
    from verify_rates._job.race.names import Labels
    from verify_rates._job.race.rows import as_rows
    from verify_rates.theory._typeset.captions import Caption
    from verify_rates.theory._typeset.text import Latex

FORMAT, FORMAT_OF_MAP = "comparison 1", "comparison map 1"
# The fields that the data have only where they apply.
OPTIONAL = (
    "arrivals",
    "tuned_by_start",
    "tuned_run",
    "over",
    "baselines",
    "rivals",
    "advice",
    "turned_off",
    "reduces_to",
    "facts",
    "by_rule",
    "tunes_more",
    "rule_settings",
    "is_reference",
    "goal",
    "bound_goals",
    "warnings",
    "ends",
)
FIRST_TIMES = ("tuned_seconds", "tuned_seconds_predicted", "proved_seconds")  # of a frame
# A comparison stores no rounds, no untuned runs, and its task only in words.
OF_SWEEP = re.compile(
    r"(tuned|forced|proved|claimed)_seconds.*|tuned_(bits|measure|accumulate)|proved_steps|measure|running_mean|target"
    r"|verdict|compressor|shards|network_details|label|standing|ratio_to_best"
)
NO_COLUMNS = {"value", "tuned", "predicted", "forced", "bound", "hard", "data"}
NO_COLUMNS |= {"tuned_by_start", "tuned_run", "ends", "_experiment"}
# It tunes a map on some networks, and returns a function that gives the map on any network.
PrepareMoves = Callable[[Sequence[Settings]], Callable[[Settings], "Comparison"]]
Data = Mapping[str, Any]  # as read from JSON


@dataclass(frozen=True, repr=False)
class Comparison(text.Sweep, Plain, Packed):
    """Seconds to a target: tuned, predicted, forced and proved; and the verdict.

    Attributes
    ----------
    axis, values : "latency", "bandwidth" or "delta", and its values in SI units.
    network : the rest of it, in words.
    studies : one for each problem and method.
    over_bandwidth : if both the latency and the bandwidth vary, the same comparison over the bandwidths.
    fixed : the other two of latency, bandwidth and delta, as far as they are fixed.
    over, baselines : the quantities of a map with their values, and SGD's study on each problem.  The axis of a map is
        "cell", and its studies have a point for each cell, row by row.
    rivals : the studies of a map's simple rivals, such as SGD with momentum.
    by_rule : on a map of DeCo-SGD's step, a study for each problem at the delay and the ratio of DeCo's rule.
    advice : the last lines of the details, with the winner's call of :func:`verify_rates.torch_optimizer`.  There are
        none if a warning puts the runs in doubt.
    """

    _prepare_moves: Pending[PrepareMoves | None] | None = field(default=None, compare=False)  # no copy has it
    _explain: Pending[Explanations | None] | None = field(default=None, compare=False)

    def __post_init__(self) -> None:
        # The advice is about the first problem.  Version 1.4 has stored it despite a doubt.
        if self._doubts:
            object.__setattr__(self, "advice", [])

    @property
    def _doubts(self) -> list[str]:
        """Those about the first problem."""
        studies = [study for sweep in self.sweeps for study in (*sweep.studies, *sweep.baselines, *sweep.rivals)]
        return join_doubts(study for study in studies if study.problem == studies[0].problem)

    @property
    def experiment(self) -> Experiment:
        """The winner on the first problem, which ``simulate`` repeats.  Each study and each point has one too."""
        for doubt in self._doubts:
            tell(f"this is the fastest entrant, but no clear winner. {doubt}")
        if not self.over and self._race.records[0].setting.of_network:
            raise UsageError(
                "each network has its own winner; compare on one, or take studies[i].points[j].experiment."
            )
        if winner := choose_winner(self):
            return winner.point.experiment
        if not self.studies[0].is_measured:
            raise UsageError("a prediction names no winner; compare with runs.")
        raise UsageError("no method has reached the target, so no run can be repeated.")

    @property
    def _race(self) -> Race:
        return race_of(self)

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
        tested = {study.method for study in self.studies if study.is_tested}
        untested = {study.method for study in self.studies} - tested
        if not self.ok or untested:
            raise AssertionError(text.write_verdict(self.studies))

    def __str__(self) -> str:
        return str(self._race)

    __repr__ = __str__

    def _repr_html_(self) -> str:
        return views.with_details(self._race.html(), views.preformatted(long_text(self)))

    def details(self) -> str:
        """All tables with their intervals, the notes, the theorems, and the gap to the runs."""
        return long_text(self)

    def explain(self) -> Explanations:
        """The estimates of :meth:`Guarantee.explain` for each method, at its bound's values on the middle network."""
        if self._explain and (found := self._explain.compute()) is not None:
            return found
        raise Unsupported("an explanation of a map or of a stored comparison; compare the method anew, without over")

    def latex(
        self, *, bare: bool = False, labels: Labels = None, width: str | None = None, intervals: bool | None = None
    ) -> Latex:
        """The table of times with its caption, and the theorems: their bounds, step sizes, and orders in seconds.

        ``bare=True`` gives the table alone, which fits one column and needs no package.  The other options are those of
        :meth:`Guarantees.latex`.  A map has no theorems, since its cells have bounds of their own.
        """
        table = typeset_race(self._race.records, labels, width or ("column" if bare else "page"), intervals)
        caption = self.caption(labels=labels, intervals=intervals)
        return table if bare else typeset_comparison(table, caption, [] if self.over else self.studies)

    def caption(self, *, labels: Labels = None, intervals: bool | None = None, setup: bool = True) -> Caption:
        """The caption of that table, as plain text whose ``latex()`` gives it as LaTeX.

        It has all tuned values.  With ``setup=False``, it only says what is shown, and keeps the warnings.
        """
        race = self._race
        caption = write_caption(race.records, labels, Captioned("latex", setup=setup, intervals=intervals))
        return Caption.of([caption, *race.on_baselines], caption._formulas)

    def plot(
        self,
        path: str | Path | None = None,
        *,
        bands: bool = False,
        panel: str | None = None,
        x: str | None = None,
        hue: str | None = None,
        row: str | None = None,
        col: str | None = None,
        **style: Unpack[views._Style],
    ) -> Figure:
        """The tuned, predicted and proved seconds: as a map, as bars for up to three networks, or else as lines.

        ``bands`` adds the forced seconds, and shades the worst case between these and the bound.  ``panel`` picks
        "tuned", "predicted" or "proved".  ``x``, ``hue``, ``row`` and ``col`` are those of :meth:`Guarantees.plot`.
        The file holds the data too.
        """
        roles = {"hue": hue, "row": row, "col": col}
        return views.figure(self, path, part="seconds", bands=bands, panel=panel, x=x, roles=roles, style=style)

    def plot_errors(
        self,
        path: str | Path | None = None,
        *,
        at: str | float | None = None,
        bits: str = "up",
        **style: Unpack[views._Style],
    ) -> Figure:
        """The error of the tuned runs over steps, bits and seconds, with the range of the seeds.

        ``at`` is one of the compared latencies, bandwidths or shares, such as "1s"; by default the middle one.
        ``bits`` counts what a worker sends ("up"), what it receives ("down"), or "both".
        """
        return views.figure(self, path, part="errors", at=at, bits=bits, style=style)

    def plot_gap(self, path: str | Path | None = None, **style: Unpack[views._Style]) -> Figure:
        """The gap between the bounds and the tuned runs: what the class forces, and what a better proof may gain."""
        return views.figure(self, path, part="gap", style=style)

    def plot_choices(
        self,
        path: str | Path | None = None,
        *,
        at: str | float | None = None,
        start: int = 0,
        **style: Unpack[views._Style],
    ) -> Figure:
        """The bandwidth, tau and delta over time, from one of the 16 starts.  ``at`` is as for :meth:`plot_errors`."""
        self._require_choices()
        return views.figure(self, path, part="choices", at=at, start=start, style=style)

    def choices(self) -> DataFrame:
        """A row for each step of each method whose tau and delta follow a rule, on each network and from each start.

        ``seconds`` is when the step begins.  The link then has the ``bandwidth``, and the rule has seen the
        ``measured_bandwidth``, both in bit/s.  ``network`` is the value of the comparison's axis.
        """
        self._require_choices()
        return pd.concat(map(pd.DataFrame, _columns_of_choices(self)), ignore_index=True)

    def _require_choices(self) -> None:
        if not any(any(study._courses) for study in self.studies):
            raise Unsupported(
                "the course of the choices: it needs deco_sgd to reach the target, and JSON does not keep it"
            )

    def to_frame(self) -> DataFrame:
        """One row for each problem, method and network of the axis.  The times are in seconds.

        They have the columns of a sweep, such as ``tuned_seconds``, ``proved_seconds`` and ``standing``.
        A map has a row for each cell, a column for each quantity, SGD's time ``sgd``, and the ``gain`` over it.
        Each rival's time has a column too, such as ``rival_local_sgd``.
        """
        return pd.DataFrame(list(_table_rows(self)))

    def to_csv(self, path: str | Path) -> Path:
        """Write the rows of :meth:`to_frame` for all networks."""
        distinct = {}
        for sweep in self.sweeps:
            for row in _table_rows(sweep):
                case = (row[name] for name in ("problem", "method", *self.fixed, *(self.over or [self.axis])))
                distinct[tuple(case)] = row  # a network may lie in both sweeps
        return save_text(path, as_csv(distinct.values()))

    def explore(self, *, latency: Range | None = None, bandwidth: Range | None = None) -> object:
        """Show a map in a notebook, with sliders for the latency and the bandwidth, or without ipywidgets as a figure.

        By default a slider reaches from a tenth to ten times the map's value.  The cells are first tuned on seven
        of these networks, from fast to slow.  A move then takes the best of the known runs, and starts none.
        """
        return views._widget(self, latency=latency, bandwidth=bandwidth)

    def to_dict(self) -> dict[str, Any]:
        """Plain data.  Seconds that are infinite or unknown become the texts "inf" and "nan"."""
        kind = FORMAT_OF_MAP if self.over else FORMAT
        data = {"format": kind, "verdict": self.verdict, "objections": self.objections, **_fields_as_data(self)}
        return for_others(data)

    @classmethod
    def from_dict(cls, data: Data) -> Comparison:
        """The comparison that :meth:`to_dict` has written."""
        studies = [study_from_data(study) for study in data["studies"]]
        over_bandwidth = cls.from_dict(data["over_bandwidth"]) if data.get("over_bandwidth") else None
        fixed, over = data.get("fixed", {}), dict(data.get("over", ()))
        baselines = [study_from_data(study) for study in data.get("baselines", ())]
        rivals = [study_from_data(study) for study in data.get("rivals", ())]
        result = cls(data["axis"], data["values"], data["network"], studies, over_bandwidth, fixed, over, baselines)
        by_rule = [study_from_data(study) for study in data.get("by_rule", ())]
        return replace(result, by_rule=by_rule, rivals=rivals, advice=list(data.get("advice", ())))


def _table_rows(result: Comparison) -> Iterator[dict[str, object]]:
    """Yield a row for each problem, method and network or cell.  The names and the main times come first."""
    cells = list_cells(result.over or {result.axis: result.values})
    baselines = {study.problem: study for study in result.baselines}
    alone = replace(result, over_bandwidth=None)
    places = ((id(entry.study), entry.number) for entry in list_entries(alone)[0])
    of_sweep = dict(zip(places, as_rows(alone._race.records), strict=True))
    for study in result.studies:
        for index, (cell, point) in enumerate(zip(cells, study.points, strict=True)):
            fields = {name: getattr(point, name) for name in vars(point) if name not in NO_COLUMNS}

            # Each setting gets a column: H for the bound, tuned_H for the runs, predicted_H, and rule_tau.
            settings = dict(fields.pop("settings"))
            for source in ("tuned", "predicted", "rule"):
                settings |= {f"{source}_{name}": value for name, value in fields.pop(f"{source}_settings").items()}

            leading = {"problem": study.problem, "method": study.method, **cell}
            shared = of_sweep[id(study), index]
            leading |= {name: shared[name] for name in FIRST_TIMES if name in shared} | {"basis": str(study.basis)}
            if result.over:
                time = "tuned" if study.is_measured else "predicted"
                sgd_seconds = getattr(baselines[study.problem].points[index], time)
                leading |= {"sgd": sgd_seconds, "gain": sgd_seconds / getattr(point, time)}
                for rival in (rival for rival in result.rivals if rival.problem == study.problem):
                    fields[f"rival_{rival.method.partition('(')[0]}"] = getattr(rival.points[index], time)
            fields["caveats"] = " ".join(f"{warning.text}." for warning in list_warnings([study]))
            row = leading | result.fixed | settings | fields | dict(cell)
            yield row | {name: value for name, value in shared.items() if name not in row and OF_SWEEP.fullmatch(name)}


def _columns_of_choices(result: Comparison) -> Iterator[dict[str, object]]:
    for study in result.studies:
        for value, courses in zip(result.values, study._courses, strict=False):
            for start, course in enumerate(courses):
                seconds = course.seconds[:-1]
                names = {"problem": study.problem, "method": study.method, "network": value, "start": start}
                link = {"step": range(len(seconds)), "seconds": seconds, "bandwidth": course.bandwidth_at(seconds)}
                yield names | link | {name: getattr(course, name) for name in ("measured_bandwidth", "tau", "delta")}


def without_traces(data: Data) -> Data:
    """Return the data of a comparison without the error curves of its runs, which are most of them."""
    shorter = {**data, "studies": [{**study, "traces": []} for study in data["studies"]]}
    return shorter | {"over_bandwidth": data["over_bandwidth"] and without_traces(data["over_bandwidth"])}


def _fields_as_data(result: object) -> dict[str, object]:
    """Return the public fields of a dataclass as data."""
    public = {name: value for name, value in vars(result).items() if not name.startswith("_")}
    if "over" in public:  # the order of the quantities matters, and JSON need not keep that of keys
        public["over"] = list(public["over"].items())
    if isinstance(result, Study) and result.doubts is None:
        del public["doubts"]
    return {name: as_data(value) for name, value in public.items() if name not in OPTIONAL or value}


def as_data(value: object) -> object:
    """Convert results to dicts and lists."""
    if isinstance(value, Caveat):
        return value._asdict() | {"kind": str(value.kind)}
    if isinstance(value, list):
        return [as_data(each) for each in value]
    return _fields_as_data(value) if is_dataclass(value) else value


def _restore_floats(fields: Data) -> dict[str, Any]:
    """Turn the texts that stand for infinite and unknown numbers in JSON back into floats."""
    return {name: float(value) if value in ("inf", "-inf", "nan") else value for name, value in fields.items()}


def study_from_data(data: Data) -> Study:
    """Restore a study.  Fields that an earlier release did not write get their defaults."""
    parts = {
        "basis": Basis(data["basis"]),
        "points": [Point(**_restore_floats(fields)) for fields in data["points"]],
        "statement": data["statement"] and Statement(**data["statement"]),
        "line": [(value, float(seconds), regime) for value, seconds, regime in data["line"]],
        "predicted_line": [(value, float(seconds)) for value, seconds in data.get("predicted_line", ())],
        "exponents": [_restore_floats(fields) for fields in data["exponents"]],
        "gap": data["gap"] and Gap(**_restore_floats(data["gap"])),
        "least_promised": float(data.get("least_promised", "nan")),
        "title": data.get("title", data["method"]),
        "doubts": data.get("doubts"),
        "facts": data.get("facts") and _facts_from_data(data["facts"]),
        "outcome": _outcome_from_data(data),
        "tuning": data.get("tuning") and Tuning(**data["tuning"]),
        "traces": [_trace_from_data(fields) for fields in data.get("traces", ())],
        "arrivals": [Arrived(**_restore_floats(fields)) for fields in data.get("arrivals", ())],
    }
    return Study(**{**data, **parts})


def _facts_from_data(data: Data) -> Facts:
    caveats = [Caveat(**{**fields, "kind": Kind(fields["kind"])}) for fields in data["caveats"]]
    goal = Goal(**_restore_floats(data["goal"])) if "goal" in data else None
    of_bounds = [Goal(**fields) for fields in data.get("bound_goals", ())]
    return Facts(**{**data, "caveats": caveats, "goal": goal, "bound_goals": of_bounds})


def _trace_from_data(fields: Data) -> Trace:
    columns = {name: column for name, column in fields.items() if name != "target"}
    numbers = {name: [float(x) if isinstance(x, str) else x for x in column] for name, column in columns.items()}
    return Trace(fields["target"], **numbers)


def _outcome_from_data(data: Data) -> Outcome:
    """Return the stored verdict.

    Older data have none, and keep that of their time: from sampled runs and exponents.
    """
    if "outcome" in data:
        return Outcome(data["outcome"])
    if data["objections"]:
        return Outcome.CONTRADICTED
    growths = {exponent["growth"] for exponent in data["exponents"]}
    if "not reached" in growths and data["basis"] == Basis.ORDER:
        return Outcome.INCONCLUSIVE
    is_tested = data["runs_tested"] or growths & {"agrees", "flatter", "steeper"}
    return Outcome.CONSISTENT if is_tested else Outcome.UNTESTED
