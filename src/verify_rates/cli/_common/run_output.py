"""Print and draw the answer of ``simulate`` or ``guarantee``, in the order in which a user should hear of it.

Runs at another learning rate come last, so that an interrupt loses nothing else.
"""

import logging
import warnings
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import dataclass, replace
from pathlib import Path
from typing import Self

import click

from verify_rates._job.experiment.plain_runs import data_of_runs, warnings_on_runs
from verify_rates._job.experiment.runs import clock_of_runs
from verify_rates._job.experiment.times import (
    describe_goal,
    describe_time,
    require_target,
    steps_to,
    target_of,
    value_at_target,
)
from verify_rates._job.pricing.number_formats import format_number
from verify_rates._plots.history import draw_history, guarantees_figure
from verify_rates._support.lazy_imports import later
from verify_rates._support.outputs import save_text
from verify_rates._support.progress import doing
from verify_rates._support.screen import in_columns
from verify_rates.cli._common import run_report
from verify_rates.cli._common.kept_witnesses import keep_stalls
from verify_rates.cli._common.output import print_json, print_short, say
from verify_rates.cli._common.quantity_options import notes_so_far
from verify_rates.errors import Unsupported
from verify_rates.solvers._engine.history import History
from verify_rates.theory._symbolic.vectors.hints import in_shell

with later():
    from verify_rates._job.guarantees import curves, report, result, timing, tuned_bound
    from verify_rates._pages.report import write_html
    from verify_rates._plots.race.errors_of_runs import errors_figure
    from verify_rates._plots.race.settings import settings_figure
    from verify_rates.theory._typeset.result_table import as_comment, as_float

EXIT_CODES = {"passed": 0, "contradicted": 1, "inconclusive": 4}
HOW_TO_SKIP = "--no-covered-run skips that, and Ctrl-C keeps the answer and the figure so far"


@contextmanager
def overheard_warnings() -> Iterator[list[str]]:
    """Collect the warnings that the library shows during the block, for the JSON."""
    heard: list[str] = []
    logger, usual = logging.getLogger("verify_rates"), warnings.showwarning

    def note_record(record: logging.LogRecord) -> bool:
        heard.append(record.getMessage())
        return True

    def show(message: Warning | str, category: type[Warning], filename: str, lineno: int, *_: object) -> None:
        heard.append(f"warning: {message}")
        usual(message, category, filename, lineno)

    logger.addFilter(note_record)
    vars(warnings)["showwarning"] = show
    try:
        yield heard
    finally:
        logger.removeFilter(note_record)
        warnings.showwarning = usual


@dataclass(frozen=True)
class ForPaper:
    """The files for the figure of the tuned errors and for the table."""

    errors: str | None
    units: Sequence[str]
    bounds: bool
    latex: str | None
    labels: Sequence[str]
    width: str
    intervals: bool | None

    def write(self, answers: result.Guarantees, roles: Mapping[str, str | None] | None) -> None:
        if self.latex:
            caption = answers.caption(labels=self.labels, of="latex", intervals=self.intervals, setup=False)
            setup = answers.caption(labels=self.labels, of="setup")
            table = answers.latex(labels=self.labels, width=self.width, intervals=self.intervals)
            save_text(self.latex, as_float(table, caption, self.width) + as_comment(setup))
        if self.errors:
            doing("drawing")
            errors_figure(answers, self.errors, x=self.units, bounds=self.bounds, roles=roles)


@dataclass(frozen=True)
class Output:
    plot: str | None
    x: str
    details: bool
    as_json: bool
    heard: list[str]
    csv: str | None = None
    paper: ForPaper | None = None
    y: str | None = None
    roles: Mapping[str, str | None] | None = None
    explain: bool = False
    html: str | None = None

    def show_runs(self, history: History, *, has_target: bool) -> int:
        clock, lines, times = clock_of_runs(history), [], {}
        if has_target:
            measure = next(iter(history.values))
            target = require_target(target_of(history, measure))
            needed = steps_to(history, measure, value_at_target(history, measure, target))
            seconds = clock.seconds_after(needed) if clock else None
            lines.append(f"{describe_goal(measure, target)}: {describe_time(needed, seconds, history)}.")
            times = {"steps_to_target": {"simulated": needed}, "seconds_to_target": {"simulated": seconds}}
        if clock:
            steps = int(history.steps[-1])
            total = f"{steps:,} steps take {format_number(clock.seconds_after(steps))} s."
            lines += [total, clock.describe_step(), *clock.describe_network(steps)]
        if self.as_json:
            self._print_json(data_of_runs(history, clock) | times)
        elif self.details:
            click.echo(in_shell("\n".join([history.summary, *lines])))
            run_report.print_details(history)
        else:
            print_short(run_report.describe(history, lines))
        for warning in warnings_on_runs(history):
            say(warning)
        if self.plot:
            doing("drawing")
            draw_history(history, self.plot, self.x)
        return 0

    def show_guarantees(self, answers: result.Guarantees) -> int:
        """Return the exit code."""
        try:
            answers._finish_tunings()
        except KeyboardInterrupt:  # the verdict needs no tuning
            known, output = answers._as_far_as_tuned(), self._sparing_files()
            if any(one._making.is_trial for one in known.values()):  # these outputs describe the untuned runs
                output = replace(output, details=False, html=None)
            output._show(known)
            raise
        if answers._unfinished:
            self._sparing_files()._show(answers)
            raise KeyboardInterrupt
        self._show(answers)
        return EXIT_CODES[answers.verdict] if answers._has_proofs else 0

    def show_grid(self, answers: result.Guarantees, draw: Callable[[result.Guarantees], None]) -> int:
        """Return the exit code."""
        if self.as_json:
            self._print_json(answers.to_dict())
        else:
            click.echo(in_shell(answers.details() if self.details else str(answers)))
        keep_stalls(one.witness for one in answers.values())
        if self.csv:
            answers.to_csv(self.csv)
        draw(answers)
        return EXIT_CODES[answers.verdict]

    def _sparing_files(self) -> Self:
        """Return the output of an interrupted command, whose partial results replace no file."""
        paper = self.paper and replace(self.paper, errors=_if_new(self.paper.errors), latex=_if_new(self.paper.latex))
        return replace(
            self, plot=_if_new(self.plot), csv=_if_new(self.csv), html=_if_new(self.html), paper=paper, explain=False
        )

    def _show(self, answers: result.Guarantees) -> None:
        if self.csv:
            answers.to_csv(self.csv)
        if not self.as_json:
            self._print(answers)
        shown = answers._without_untuned_runs.values()
        for warning in dict.fromkeys(text for one in shown for text in warnings_on_runs(one.history)):
            say(warning)
        keep_stalls(one.witness for one in shown)
        covered, explained = None, {}
        try:
            if self.paper:
                self.paper.write(answers, self.roles)
            if self.plot:
                doing("drawing")
                settings_figure(answers, self.plot, x=self.x, y=self.y, roles=self.roles)
                covered = self._add_covered_run(answers[""]) if "" in answers else None
            if self.html:
                write_html(answers.get("", answers), self.html)
            if self.explain:
                explained = self._explain(answers)
        finally:  # also after an interrupt
            if self.as_json:
                self._print_json(answers.to_dict() | explained | ({"covered": covered.to_dict()} if covered else {}))
                for choices in dict.fromkeys(filter(None, (one._making.choices for one in answers.values()))):
                    say(choices)

    def _print(self, answers: result.Guarantees) -> None:
        if not self.details:
            print_short(str(answers))
            return
        click.echo(in_shell(answers.details()))
        for answer in {answers._settings[name].name_of_runs: one for name, one in answers.items()}.values():
            click.echo()
            run_report.print_details(answer._as_asked)

    def _explain(self, answers: result.Guarantees) -> dict[str, object]:
        """Print the estimate, and return its part of the JSON.  A refusal leaves the exit code to the verdict."""
        try:
            explanation = answers.explain()
        except Unsupported as why:
            say(f"warning: {why}.")
            return {"explanation": {"settings": {}, "refusals": {"": str(why)}}}
        if not self.as_json:
            click.echo(f"\n{explanation}")
        return {"explanation": explanation.to_dict()}

    def _add_covered_run(self, given: result.Guarantee) -> result.Guarantee | None:
        is_wanted = given._making.may_run_covered and given._leading._lacks_comparison
        if not is_wanted or (found := curves.run_covered(given, HOW_TO_SKIP)) is None:
            return None
        covered = result.Guarantee._of(found)
        guarantees_figure([given], covered, self.plot, self.x, [None])
        if not self.as_json:
            assert covered.history.setup is not None
            name, times = str(tuned_bound.learning_rate_name(covered.history.setup)), timing.Timing(covered)
            click.echo(f"\nThe figure adds runs at {name} = {covered.history.setup.hyper[name]:g}.")
            lines = [covered._finding.sentence, f"{times.goal()}: {times.in_words}."]
            lines += [report.describe_theorems(covered)] if self.details else []
            click.echo(in_columns(in_shell("\n".join(lines))))
        return covered

    def _print_json(self, data: dict) -> None:
        print_json(data | {"warnings": list(dict.fromkeys([*data["warnings"], *self.heard, *notes_so_far()]))})


def _if_new(path: str | None) -> str | None:
    if path and Path(path).expanduser().is_file():
        say(f"{path} stays as it was, since the results are incomplete.")
        return None
    return path
