"""The report of a run: a table for people, JSON for machines, and one exit code."""

import html
import json
from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import lru_cache
from importlib import resources
from pathlib import Path

from verify_rates._support import views
from verify_rates._support.lazy_imports import later
from verify_rates._support.outputs import save_text
from verify_rates._support.plain_data import answer_first, plain
from verify_rates._support.private_data import for_others
from verify_rates._support.screen import wrapped
from verify_rates.checks._base.records import Json
from verify_rates.checks._base.verdicts import SCHEMA_VERSION, TERM_BY_TERM, State, Verdict, kinds_in_words
from verify_rates.checks.reports import _notes as notes
from verify_rates.checks.reports import _short_answer as short
from verify_rates.checks.reports._attribution import Standing, is_ours, premises_met, standing, verdict_words
from verify_rates.checks.reports._keys import versions
from verify_rates.checks.reports._statements import StatementResult, group_by_theorem
from verify_rates.checks.reports.result import Result
from verify_rates.theory._symbolic.vectors.hints import Hint
from verify_rates.theory.claims import ORIGINS, OWN, Point, claims
from verify_rates.theory.sources import Source

with later():
    from rich import box
    from rich.console import Console
    from rich.table import Table
    from rich.text import Text

    from verify_rates.checks._theorem_functions.review import write_details

COLUMNS = ("verdict", "claim", "method", "measured/bound", "checked by", "source", "time")
NUMERIC_COLUMNS = ("measured/bound", "time")
WRAPPED_COLUMNS = ("checked by", "source")
TEXT_WIDTH = 160
MOST_NAMED = 5  # claims in the closing sentence
UNEXPECTED_COLOUR = "#b00020"
HTML_COLOURS = {
    Verdict.CERTIFIED: "#00600f",
    Verdict.HOLDS: "#2e7d32",
    Verdict.CONSISTENT: "#00838f",
    Verdict.REFUTED: "#c62828",
    Verdict.INCONCLUSIVE: "#9a6700",
    Verdict.NOT_CHECKABLE: "#666666",
}
SYMBOLS = {
    Verdict.CERTIFIED: ("✔✔", "bold green"),
    Verdict.HOLDS: ("✔", "green"),
    Verdict.CONSISTENT: ("≈", "cyan"),
    Verdict.REFUTED: ("✘", "red"),
    Verdict.INCONCLUSIVE: ("?", "yellow"),
    Verdict.NOT_CHECKABLE: ("-", "dim"),
}


@dataclass(frozen=True)
class Report:
    """What a run of checks found.

    Attributes
    ----------
    results : one :class:`~verify_rates.checks.reports.result.Result` a claim, in the order in which they are shown.
    settings : what was asked for: suite, seed, and whatever else the pipeline notes (plain values).
    interrupted : the run was stopped before every claim was checked.
    errors : internal errors, each ``{"claim": id, "message": one sentence, "traceback": text or path}``.
    mistakes : claims that cannot be checked as they are written, each ``{"claim": id, "message": one sentence}``.
    warnings : sentences for the user that are no errors.
    strict : inconclusive verdicts and warnings count as failures (not-checkable claims never do).

    >>> Report([], {"suite": "quick", "seed": 0}).exit_code
    5
    """

    results: Sequence[Result]
    settings: Point = field(default_factory=dict)
    interrupted: bool = False
    errors: Sequence[Mapping[str, str]] = ()
    mistakes: Sequence[Mapping[str, str]] = ()
    warnings: Sequence[str] = ()
    strict: bool = False

    def __getitem__(self, claim_id: str) -> Result:
        """The result of the claim with this id."""
        for result in self.results:
            if result.claim.id == claim_id:
                return result
        raise KeyError(claim_id)

    def __iter__(self) -> Iterator[Result]:
        return iter(self.results)

    def __len__(self) -> int:
        return len(self.results)

    @property
    def _of_claims(self) -> Report:
        """The report without the theorems that are written as functions, which word their own answers."""
        return replace(self, results=[result for result in self if not isinstance(result, StatementResult)])

    @property
    def _unexpected(self) -> list[str]:
        return [result.claim.id for result in self if not result.as_expected]

    @property
    def _inconclusive(self) -> list[str]:
        return [result.claim.id for result in self if result.verdict is Verdict.INCONCLUSIVE]

    @property
    def counts(self) -> dict[str, int]:
        """Claims by verdict (every verdict is named), how many are not as expected, and all of them."""
        verdicts = Counter(result.verdict for result in self)
        by_verdict = {verdict.value: verdicts[verdict] for verdict in Verdict}
        return by_verdict | {"unexpected": len(self._unexpected), "total": len(self)}

    @property
    def refuted_from(self) -> dict[str, int]:
        """The refuted claims, counted by who states them."""
        origins = Counter(ORIGINS[result.claim.provenance] for result in self if result.verdict is Verdict.REFUTED)
        return {origin: origins[origin] for origin in ORIGINS.values()}

    @property
    def errata(self) -> list[Result]:
        """The refutations that show a paper wrong: its own text was read, and the witness meets its premises."""
        return [result for result in self if (kind := standing(result)) and kind.blames_a_paper]

    @property
    def exit_code(self) -> int:
        """The first code that applies, in the order 130, 3, 2, 5, 1, 4, 0.  ``verify-rates --help`` explains them."""
        causes = {
            130: self.interrupted,
            3: self.errors,
            2: self.mistakes,
            5: not self.results,
            1: self._unexpected or (self.strict and (self._inconclusive or self.warnings)),
            4: self._inconclusive,
        }
        return next((code for code, cause in causes.items() if cause), 0)

    # --- for programs ---

    def to_json(self) -> Json:
        """The report as JSON data, as :func:`schema` describes it."""
        content = {
            "schema_version": SCHEMA_VERSION,
            "versions": dict(versions()),
            "suite": self.settings.get("suite", "quick"),
            "seed": self.settings.get("seed", 0),
            "settings": plain(dict(self.settings)),
            "strict": self.strict,
            "interrupted": self.interrupted,
            "errors": [{name: str(value) for name, value in error.items()} for error in self.errors],
            "mistakes": [dict(mistake) for mistake in self.mistakes],
            "warnings": [str(warning) for warning in self.warnings],
            "counts": self.counts,
            "refuted_from": self.refuted_from,
            "errata": [_erratum(result) for result in self.errata],
            "exit_code": self.exit_code,
            "claims": [result.to_json() for result in self],
        }
        return for_others(content)

    to_dict = to_json

    def dumps(self) -> str:
        """The report as JSON text, on several lines, ending with a newline; the same text for the same report."""
        return json.dumps(self.to_json(), indent=1, ensure_ascii=False, allow_nan=False) + "\n"

    def save(self, path: str | Path) -> Path:
        """Write the JSON to a file; UsageError where the folder does not exist or cannot be written."""
        return save_text(path, self.dumps())

    # --- sentences ---

    def summary(self) -> str:
        """One sentence: how many claims, and what they came to."""
        counts = self.counts
        verdicts = ", ".join(f"{counts[verdict.value]} {verdict.value}" for verdict in Verdict if counts[verdict.value])
        parts = [f"{notes.counted(len(self), 'claim')}: {verdicts or self._why_empty()}"]
        if self.mistakes:
            parts.append(f"{len(self.mistakes)} more cannot be checked as written")
        if self._unexpected:
            parts.append(f"{len(self._unexpected)} {'needs' if len(self._unexpected) == 1 else 'need'} attention")
        elif self.results and not (self._inconclusive or self.interrupted):
            parts.append("all as expected")
        if self.interrupted:
            parts.append("interrupted")
        return "; ".join(parts) + "."

    def _why_empty(self) -> str:
        return "every check ended with an error" if self.errors else "nothing was selected"

    def remarks(self) -> list[str]:
        """A sentence for every claim that is not as expected or inconclusive; then mistakes, warnings and errors."""
        return [*map(_answer, filter(notes.needs_remark, self)), *self._troubles()]

    def _answers(self) -> list[str]:
        """What comes before the table.  A short report answers each claim that was searched."""
        is_short = len(self) <= notes.MOST_EXPLAINED
        return [_answer(r) for r in self if notes.needs_remark(r) or (is_short and notes.is_searched(r))]

    def _troubles(self) -> list[str]:
        lines = [f"{wrong['claim']} cannot be checked as it is written: {wrong['message']}" for wrong in self.mistakes]
        lines += [f"warning: {warning}" for warning in self.warnings]
        for error in self.errors:
            lines.append(f"internal error in {error.get('claim', 'the run')}: {error.get('message', '')}")
        return lines

    def attacks(self, most: int = 5) -> list[str]:
        """What the attacks found: refutations, then the claims whose bounds are most nearly reached."""
        return list(notes.on_attacks(self.results, most))

    def scope(self) -> list[str]:
        """Where the refuted statements come from, and how many verdicts cover their listed points only."""
        if group_by_theorem(self):
            return self._of_claims.scope()
        origins = [f"{count} from {origin}" for origin, count in self.refuted_from.items() if count]
        lines = [f"Refuted: {'; '.join(origins)}."] if self._refutes_several_sources() else []
        lines += notes.on_refutations(self.results)
        if folded := self._folded():
            lines.append(
                f"The table leaves out {len(folded)} readings and guesses of ours that are known to be false; "
                f"{Hint.ALL_CLAIMS} them."
            )
        lines += notes.on_answers(self.results)
        lines += notes.on_coverage(self.results, attacked=bool(self.settings.get("attack")))
        return lines

    def _refutes_several_sources(self) -> bool:
        refuted = [result for result in self if result.verdict is Verdict.REFUTED]
        return len(refuted) > 1 and not all(map(_is_submitted, refuted))

    def closing(self) -> str:
        """The last sentence of a check that did not succeed: the exit code with its cause."""
        match self.exit_code:
            case 1 if self._unexpected:
                cause = f"the verdict is not the expected one for {_named(self._unexpected)}"
            case 1:
                cause = "--strict allows no warning and no open verdict"
            case 2:
                cause = f"the record has a mistake for {_named([mistake['claim'] for mistake in self.mistakes])}"
            case 3:
                failed = [error.get("claim", "the run") for error in self.errors]
                cause = f"verify-rates itself failed on {_named(failed)}"
            case 4:
                cause = f"no verdict is unexpected, but the evidence does not decide {_named(self._inconclusive)}"
            case _:
                return ""
        return f"The check ends with exit code {self.exit_code}: {cause}."

    # --- the table ---

    def _folded(self) -> set[str]:
        """The catalogue's own readings that fail as expected, if there are so many that a table leaves them out."""
        ours = {result.claim.id for result in self if is_ours(result) and result.as_expected}
        return ours & claims().keys() if len(ours) > notes.MOST_EXPLAINED else set()

    def _rows(self) -> list[Result]:
        """What a source states comes before what we state."""
        folded = self._folded()
        rows = [result for result in self if result.claim.id not in folded]
        return sorted(rows, key=lambda result: ORIGINS[result.claim.provenance] == OWN)

    def table(self, width: int | None = None) -> Table:
        """The results as a rich table; what deserves a sentence is told by :meth:`remarks`.

        Where it is wider than ``width`` it goes without the sources, which ``show`` tells.
        """
        table = Table(box=box.SIMPLE_HEAD, padding=(0, 1, 0, 0), pad_edge=False, show_edge=False)
        for name in COLUMNS:
            table.add_column(
                name, justify="right" if name in NUMERIC_COLUMNS else "left", no_wrap=name not in WRAPPED_COLUMNS
            )
        for result in self._rows():
            table.add_row(*_terminal_row(result))
        if width is not None and Console(width=10**4).measure(table).maximum > width:
            table.columns = [column for column in table.columns if column.header != "source"]
        return table

    def _sentences(self) -> list[str]:
        return [*self.attacks(), *self.scope()]

    def _short(self) -> str:
        """The short answer, without the troubles that the command writes to stderr."""
        if theorems := [answer.write_short() for answer in group_by_theorem(self)]:
            return "\n\n".join([*theorems, self._of_claims._short()] if self._of_claims else theorems)
        rows = [_short_row(result, is_alone=len(self) == 1) for result in self]
        is_single = len(rows) == 1 and not (self.mistakes or self.errors or self.interrupted)
        return short.of_one(rows[0]) if is_single else short.of_several(self.summary(), rows)

    def _with_troubles(self) -> str:
        return "\n".join([self._short(), *(wrapped(line, later="  ") for line in self._troubles())])

    def __str__(self) -> str:
        """The short answer."""
        return f"{self._with_troubles()}\n{Hint.DETAILS}. {Hint.REPORT}."

    def details(self) -> str:
        """A paragraph for a review on each claim that was searched, the whole table, and all that was not tested."""
        if theorems := [write_details(answer) for answer in group_by_theorem(self)]:
            return "\n\n".join(theorems + ([self._of_claims.details()] if self._of_claims else self._troubles()))
        console = Console(width=TEXT_WIDTH, no_color=True, highlight=False, force_jupyter=False, force_terminal=False)
        with console.capture() as capture:
            console.print(self.table())
        table = "\n".join(line.rstrip() for line in capture.get().splitlines())
        return "\n".join([answer_first(self.summary()), *self._answers(), *self._troubles(), table, *self._sentences()])

    def _repr_pretty_(self, printer: views.Printer, cycle: bool) -> None:
        printer.text(str(self))

    def _repr_html_(self) -> str:
        return views.with_details(views.preformatted(self._with_troubles()), self._details_in_html())

    def _details_in_html(self) -> str:
        if group_by_theorem(self):
            return views.preformatted(self.details())
        answer = f"<p><b>{html.escape(self.summary())}</b></p>"
        answer += "".join(f"<p>{html.escape(remark)}</p>" for remark in (*self._answers(), *self._troubles()))
        head = "".join(f"<th style='text-align:left'>{html.escape(name)}</th>" for name in COLUMNS)
        body = "".join(map(_html_row, self._rows()))
        logs = [notes.log_of(result) for result in self if notes.is_searched(result)]
        sentences = "".join(f"<p>{html.escape(line)}</p>" for line in self._sentences() if line != notes.LOGS)
        sentences += "".join(f"<details><summary>The search</summary>{html.escape(log)}</details>" for log in logs)
        return f"{answer}<table><thead><tr>{head}</tr></thead><tbody>{body}</tbody></table>{sentences}"


def _short_row(result: Result, *, is_alone: bool = False) -> short.Row:
    return short.Row(
        result,
        shown(result, is_alone=is_alone) + surprise(result),
        tightness(result).removesuffix(" *"),
        checked_by(result),
    )


def _answer(result: Result) -> str:
    if isinstance(result, StatementResult):
        return f"{result.claim.id}: {result.verdict.value}; {result.message}."
    if paragraph := notes.for_a_review(result):
        return f"{result.claim.id}: {verdict_words(result)}; {notes.headline(result).rstrip('.')}.\n{paragraph}"
    found = notes.answer(result) if notes.is_searched(result) else notes.finding(result)
    return f"{result.claim.id}: {verdict_words(result)}; {found}"


def _named(ids: list[str]) -> str:
    more = f" and {len(ids) - MOST_NAMED} more" if len(ids) > MOST_NAMED else ""
    return ", ".join(ids[:MOST_NAMED]) + more


def _terminal_row(result: Result) -> list[Text]:
    """A narrow terminal cuts the cells off, and does not wrap them."""
    mark, style = SYMBOLS[result.verdict]
    if result.as_expected:
        verdict = Text(f"{mark} {shown(result)}", style=style)
    else:
        verdict = Text(f"{mark} {shown(result)}{surprise(result)}", style="bold red")
    return [verdict, *(Text(cell, no_wrap=True, overflow="ellipsis") for cell in cells(result))]


def _html_row(result: Result) -> str:
    mark, _ = SYMBOLS[result.verdict]
    colour = HTML_COLOURS[result.verdict] if result.as_expected else UNEXPECTED_COLOUR
    verdict = f"<td style='text-align:left;color:{colour}'>{mark} {html.escape(shown(result) + surprise(result))}</td>"
    others = "".join(f"<td style='text-align:left'>{html.escape(cell)}</td>" for cell in cells(result))
    tooltip = html.escape(f"{result.claim.statement} {result.message}", quote=True)
    return f"<tr title='{tooltip}'>{verdict}{others}</tr>"


def _erratum(result: Result) -> Json:
    cited, erratum = result.claim.cited, result.claim.erratum
    assert erratum is not None  # without it no paper is blamed
    return {
        "id": result.claim.id,
        "work": cited.work,
        "place": cited.place,
        "version": cited.version,
        "submitted": cited.submitted,
        "flaw": erratum.flaw.value,
        "repair": erratum.repair,
        "premises": premises_met(result),
    }


def shown(r: Result, *, is_alone: bool = False) -> str:
    """The verdict as text; a refutation that the claim expects says so."""
    if r.claim.expect == "fails" and r.verdict is Verdict.REFUTED and standing(r) is not Standing.RECALLED:
        return f"{r.verdict.value} (expected)"
    return (
        f"{r.verdict.value}{points}{r.condition}"
        if (points := _at_its_points(r, is_alone=is_alone))
        else verdict_words(r)
    )


def _at_its_points(r: Result, *, is_alone: bool) -> str:
    """The end of a verdict that is proved at the points of a grid alone.  A table says so once for published claims."""
    count = sum(check.proves and check.state is State.OK for check in r.checks)
    is_proved = r.verdict in (Verdict.HOLDS, Verdict.CERTIFIED) and count
    if not is_proved or r.scope or r.claim.covers or (not is_alone and claims().get(r.claim.id) == r.claim):
        return ""
    return f" at these {count} points" if count > 1 else " at this point"


def surprise(r: Result) -> str:
    """What follows a verdict that passes where the claim is known to be false.  A refutation speaks for itself."""
    return ", but expected to fail" if not r.as_expected and r.claim.expect == "fails" else ""


def cells(r: Result) -> list[str]:
    """The table's further columns for one result, as text."""
    evidence = checked_by(r)
    duration = "cached" if r.cached else f"{r.seconds:.1f} s"
    if r.attack:
        evidence += f", attack at {r.attack.points} points"
        duration += f" + {r.attack.spent:.1f} s"
    return [r.claim.id, r.claim.method or "-", tightness(r), evidence, source(r), duration]


def tightness(r: Result) -> str:
    """Worst observed value over the bound, with a star where the claim says that its bound is exact.

    The ratio of a search is an estimate, which is good to three digits.
    """
    if r.tightness is None:
        return "-"
    is_estimate = any(check.kind == TERM_BY_TERM and check.lower == r.tightness for check in r.checks)
    return f"{r.tightness:.{3 if is_estimate else 7}g}{' *' if r.claim.tight else ''}"


def checked_by(r: Result) -> str:
    """Count the checks of each kind.  Those without evidence are counted apart."""
    if isinstance(r, StatementResult):
        return f"search of {r._finding.cases} cases"
    evidence = [check for check in r.checks if check.state is State.OK]
    parts = [kinds_in_words(evidence)]
    if without_evidence := len(r.checks) - len(evidence):
        parts.append(f"{without_evidence} without evidence")
    return ", ".join(filter(None, parts)) or "-"


def source(r: Result) -> str:
    """Name the source.  A claim that we recalled or derived is marked as such."""
    claim = r.claim
    is_plain = claim.provenance in ("paper", claim.source) or _is_submitted(r)
    return claim.source if is_plain else f"{claim.provenance}: {claim.source}"


def _is_submitted(r: Result) -> bool:
    """Whether it is a user's claim that says nothing of how its source was read."""
    return not isinstance(r.claim.source, Source) and r.claim.provenance == "derived" and r.claim.id not in claims()


@lru_cache(maxsize=1)
def schema() -> Json:
    """The published JSON Schema of :meth:`Report.to_json`."""
    return json.loads(resources.files("verify_rates.checks").joinpath("schema.json").read_text("utf-8"))
