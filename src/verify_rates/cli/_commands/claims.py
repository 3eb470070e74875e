"""``check`` and ``replay``: claims, their verdicts and their witnesses."""

import dataclasses
import json
import shlex
import shutil
import sys
import warnings
from collections.abc import Iterable, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from pathlib import Path
from typing import Any

import click

from verify_rates._arguments.userfile import load_all, measure
from verify_rates._support.folders import without_folders
from verify_rates._support.lazy_imports import later
from verify_rates._support.outputs import announce, write_file
from verify_rates._support.plain_data import answer_first, plain
from verify_rates._support.private_data import for_others
from verify_rates._support.screen import in_columns
from verify_rates.cli._common.kept_witnesses import file_name, kept_path
from verify_rates.cli._common.options import AS_JSON, COUNT, DETAILS, FROM, NATURAL, OUTPUT
from verify_rates.cli._common.output import print_json, print_table, say
from verify_rates.cli._front import main
from verify_rates.errors import Unsupported, UsageError
from verify_rates.theory._symbolic.vectors.hints import Hint, in_shell

with later():
    from verify_rates._pages.report import write_html
    from verify_rates.checks import _pipeline as pipeline
    from verify_rates.checks._base.verdicts import Verdict
    from verify_rates.checks._by_function import split_off_theorems
    from verify_rates.checks._by_runs.runs import is_on_users_data
    from verify_rates.checks._pipeline import select
    from verify_rates.checks._theorem_functions.theorem import collect_theorems
    from verify_rates.checks.reports import _notes as notes
    from verify_rates.checks.reports import _store as store
    from verify_rates.checks.reports import witness
    from verify_rates.checks.reports._first_verdict import listening
    from verify_rates.checks.reports._junit import save
    from verify_rates.checks.reports._store import write_entry
    from verify_rates.checks.reports.report import Report
    from verify_rates.checks.reports.result import Result
    from verify_rates.checks.reports.witness import close, read
    from verify_rates.cli._common.progress import FirstVerdicts, Progress
    from verify_rates.theory._worst_case.instances.instance import Instance
    from verify_rates.theory.claims import collect

SCREEN_ROWS = 20  # after a longer table the answer is repeated
REPLAYS_SHOWN = 5  # refuted claims whose replay is spelt out
NO_PROOF = "No such proof was found, which refutes nothing. The verdict stands."


@main.command()
@click.argument("globs", nargs=-1, metavar="[GLOB]...")
@click.option(
    "--suite", type=click.Choice(["quick", "full"]), default="quick", show_default=True, help="How much is checked."
)
@FROM
@click.option(
    "--attack",
    metavar="TIME",
    help="Search the claims' whole domains for this time (30s, 5m), or at '200 points' each.",
)
@click.option(
    "--fix",
    multiple=True,
    metavar="NAME=NUMBER",
    help="Fix a choice of a theorem that is written as a function, as in n=2. It may be repeated.",
)
@click.option(
    "--data", metavar="FILE", help="Run on this LIBSVM file (plain, .gz, .bz2 or .xz) in place of the embedded data."
)
@click.option(
    "--json",
    "json_out",
    is_flag=False,
    flag_value="-",
    metavar="[FILE]",
    help="Print JSON instead of text, or write it to FILE.",
)
@click.option(
    "--html",
    type=OUTPUT,
    metavar="FILE",
    help="Write the report as one HTML file, with filters and pictures of witnesses.",
)
@click.option("--junit", type=OUTPUT, metavar="FILE", help="Write the report as JUnit XML, a testcase per claim.")
@click.option("--seed", type=NATURAL, default=0, show_default=True, help="Seed of every random draw.")
@click.option("--jobs", type=COUNT, help="Processes at once (default: all processors).")
@click.option(
    "--scheduler", metavar="ADDRESS", help="Let this dask cluster check the claims; not for theorem functions."
)
@click.option(
    "--strict", is_flag=True, help="Inconclusive verdicts and warnings exit with 1 (not-checkable claims never do)."
)
@click.option("--fresh", is_flag=True, help="Compute everything, even what is kept from earlier runs.")
@click.option(
    "--witness-dir",
    metavar="DIR",
    help="Write the witnesses of refuted claims here, each with a NumPy script, "
    "and the certificates of claims that are proved for all parameters.",
)
@click.option(
    "--with-data", is_flag=True, help="Let the files of --witness-dir hold your samples, weights and gradients."
)
@DETAILS
def check(globs, files, json_out, html, junit, strict, witness_dir, with_data, details, **settings):
    """Check claims and theorems against exact worst cases and runs.

    GLOB is a claim (slowmo.1), a paper (slowmo), a method (ef21) or a pattern ('deco.1*').
    It may also be a function of your file (theorem_1), or one of its statements ('theorem_1.Lemma 2').
    Without it, the claims of your file are checked, or all claims.
    Results of claims are kept, so an interrupted check or attack continues where it stopped.
    """
    if with_data and not witness_dir:
        raise UsageError("--with-data is about the files of --witness-dir; give that too.")
    for file in files:
        if not Path(file).is_file():
            raise UsageError(f"there is no file {file!r}; give the path of a Python file.")
    if json_out not in (None, "-") and _names_claims(json_out, files):
        globs, json_out = (json_out, *globs), "-"
    if json_out not in (None, "-"):
        announce(json_out)
    if fixed := settings.pop("fix", ()):
        settings["fix"] = dict(map(_read_fixed, fixed))
    is_short = json_out != "-" and not details
    has_theorems = bool(split_off_theorems(globs, files)[0])
    first = FirstVerdicts(may_answer=is_short and settings["attack"] is None and not has_theorems)
    report = _checked(globs, strict, first, files=files, **settings)
    if is_short:
        _print_short(report, first.answered, has_page=bool(html))
    elif has_theorems and json_out != "-":
        click.echo(in_shell(report.details()))
    else:
        _print_whole(report, as_json=json_out == "-")
    _deliver(report, json_out, junit)
    _keep_witnesses(report, witness_dir, files, 1 if is_short else REPLAYS_SHOWN, with_data)
    if witness_dir:
        _keep_certificates(report, Path(witness_dir))
    if html:
        say(f"The report is in {write_html(report, html)}.")
    if closing := report.closing():
        say(closing)
    return report.exit_code


def _read_fixed(text: str) -> tuple[str, float]:
    name, _, number = text.rpartition("=")
    try:
        return name.strip(), float(number)
    except ValueError:
        raise UsageError(f"--fix takes a name and a number, as in n=2, not {text!r}.") from None


def _names_claims(word: str, files: Sequence[str]) -> bool:
    """Whether the word after ``--json`` selects claims.  Otherwise it is the file to write."""
    paper, _, number = word.partition(".")
    try:
        if word.lower().endswith(".json"):
            return False
        return bool(split_off_theorems([word], files)[0] or select([paper if number.isdigit() else word], files))
    except UsageError:
        return False


def _checked(globs: Sequence[str], strict: bool, first: FirstVerdicts, **settings: Any) -> Any:
    with warnings.catch_warnings(record=True) as caught:
        warnings.simplefilter("ignore")
        warnings.simplefilter("always", store.StoreWarning)
        with listening(first):
            report = pipeline.check(globs, progress=Progress(first), **settings)
    told = [*report.warnings, *(str(w.message) for w in caught)]
    if not report.results and not report.interrupted and not report.errors:
        wanted = ", ".join(map(repr, globs)) or "what was asked for"
        say(f"verify-rates: no claim matches {wanted}; 'verify-rates list --kind claims' shows all.")
    return dataclasses.replace(report, strict=strict, warnings=list(dict.fromkeys(told)))


def _print_short(report: Report, answered: Result | None, has_page: bool) -> None:
    """``answered`` is the result that was printed before the search for its proof."""
    if len(report):
        is_unchanged = answered and not report.results[0].scope
        click.echo(NO_PROOF if is_unchanged else in_columns(in_shell(report._short())))
        click.echo(in_shell(f"{Hint.DETAILS}." if has_page else f"{Hint.DETAILS}. {Hint.REPORT}."))
    for line in report._troubles():
        say(line)


def _print_whole(report: Report, as_json: bool) -> None:
    is_explained = not as_json and len(report) <= notes.MOST_EXPLAINED
    first = report._answers() if is_explained and any(map(notes.is_searched, report)) else []
    if as_json:
        click.echo(report.dumps(), nl=False)
    elif len(report):
        click.echo(answer_first(report.summary()))
        for line in first:
            click.echo(in_shell(line))
        print_table(report.table(shutil.get_terminal_size().columns if sys.stdout.isatty() else None))
        click.echo("measured/bound is the largest ratio found; * marks a bound that is claimed to be exact.")
        for verdict in dict.fromkeys(r.verdict for r in report.results):
            click.echo(f"'{verdict.value}' means: {verdict.sentence}.")
        for line in (*report.attacks(), *report.scope()):
            click.echo(in_shell(line))
        if len(report) > SCREEN_ROWS:
            click.echo(report.summary())
    for line in report._troubles() if first else report.remarks():
        say(line)


def _deliver(report: Report, json_out: str | None, junit: str | None) -> None:
    if report.interrupted:
        say("verify-rates: interrupted; what is finished is kept, and the same command goes on from there.")
    if json_out not in (None, "-"):
        report.save(json_out)
    if junit:
        save(report, junit)


def _keep_certificates(results: Iterable[Result], folder: Path) -> None:
    """Those of proofs for all parameters, as files for ``check-certificate``."""
    for result in results:
        for part, certificate in result.certificates.items():
            path = folder / f"{file_name(result.claim.id)}.{part}.certificate.json"
            _write_into_folder(path, json.dumps(certificate) + "\n")


def _write_into_folder(path: Path, text: str) -> None:
    with suppress(OSError):  # writing names the cause
        path.parent.mkdir(parents=True, exist_ok=True)
    write_file(path, text)


def _keep_witnesses(report: Any, folder: str | None, files: Sequence[str], shown: int, with_data: bool) -> None:
    """A refuted claim's witness as a file, and the command that replays it."""
    told = []
    owners = {
        name: str(Path(file).resolve())
        for file, module in zip(files, load_all(files), strict=True)
        for name in (*(claim.id for claim in collect(module)), *collect_theorems([module], every=True))
    }
    for r in report.results:
        if r.verdict is Verdict.REFUTED and r.witness:
            path = Path(folder) / f"{file_name(r.claim.id)}.json" if folder else kept_path(r.claim.id)
            source = owners.get(r.witness.get("theorem", r.claim.id), "")
            content = plain(witness.stored_with_claim(r.claim, r.witness, Path(source).name if folder else source))
            shared = content
            if folder:
                shared = without_folders(content) if with_data else for_others(content)
            if shared != content:
                with suppress(OSError):  # with this copy, `replay` finds the data on this machine
                    write_entry(kept_path(r.claim.id), content)
            _write_into_folder(path, json.dumps(shared, indent=1) + "\n")
            remark = _keep_script(r, path.with_suffix(".counterexample.py"), with_data) if folder else ""
            given = f" --from {shlex.quote(source)}" if source and "stated" not in content else ""
            command = f"verify-rates replay {shlex.quote(str(path if folder else r.claim.id))}{given}"
            told.append(f"{remark}{r.claim.id} is refuted; replay it with: {command}")
    for line in told[:shown]:
        say(line)
    if len(told) > shown:
        verb = "is" if len(told) == shown + 1 else "are"
        say(f"{len(told) - shown} more {verb} refuted; each replays by its id.")


def _keep_script(result: Result, path: Path, with_data: bool) -> str:
    """Write the counterexample's script.  If there is none, remove an earlier one, and return the reason."""
    reason = "the script would list the weights and gradients of a run on your data; --with-data asks for it"
    if with_data or not is_on_users_data(result.witness or {}):
        try:
            write_file(path, result.script())
            return ""
        except Unsupported as error:
            reason = str(error)
    path.unlink(missing_ok=True)
    return f"Not written: {reason}. "


@main.command()
@click.argument("file", metavar="FILE|CLAIM")
@FROM
@AS_JSON
def replay(file, files, as_json):
    """Run the witness of a refuted claim or of a stall again, or an instance written by worst-case.

    CLAIM is the id of a refuted claim, for example tmm.docstring, or the name of a stall that guarantee has printed.
    Give --from for a claim, method or measure of your own. If the witness names a data file, put it beside the witness.
    The exit code is 0 if the run reaches the stored value and still refutes the claim, and 1 otherwise.
    """
    modules = load_all(files)
    if not Path(file).exists() and kept_path(file).is_file():
        file = str(kept_path(file))
    by_id = not Path(file).exists() and Path(file).name == file and not file.lower().endswith(".json")
    made = None if by_id else read(file)
    if isinstance(made, dict) and "statement" in made:
        return _replay_instance(made, modules, as_json)
    found = _replay_claim(file, files) if by_id else witness.replay(_find_original(file, made))
    if as_json:
        print_json(found.to_json())
    else:
        click.echo(answer_first(found.sentence))
        if not by_id:
            say(f"The counterexample and its parameters are in {file}.")
    return 0 if found.reproduced and found.factor == 1 else 1


def _find_original(file: str, content: object) -> str | Path:
    """Return this machine's copy of a witness, which has the folder of its data; or else the file itself."""
    if isinstance(content, dict):
        with suppress(UsageError):
            path = kept_path(str(content.get("claim")))
            if (original := read(path)) != content and content in (for_others(original), without_folders(original)):
                return path
    return file


def _replay_claim(name: str, files: Sequence[str]) -> Any:
    """Check a claim that has no stored witness, and replay the witness that the check finds."""
    if split_off_theorems([name], files)[0]:
        report = pipeline.check([name], files=files)
        if not report:
            raise UsageError(f"the search of {name} ended without a result; run 'verify-rates check' on it.")
        return next((result for result in report if result.witness), report.results[-1]).replay()
    first, *more = chosen = select([name], files)
    if more:
        example = next((i for i, c in chosen.items() if c.expect == "fails"), first)
        raise UsageError(f"{name!r} names {len(chosen)} claims; replay takes one, such as {example}.")
    return pipeline.check_one(first, {"suite": "quick", "seed": 0, "data": None, "files": list(files)}).replay()


def _replay_instance(made: Mapping[str, Any], modules: Sequence[Any], as_json: bool) -> int:
    recorded = Instance.from_dict(dict(made))
    try:
        own = {k: found for k in ("measure", "initial") if callable(found := measure(recorded.statement[k], modules))}
        value = replace(recorded, **own).replay()
    except (KeyError, TypeError, ValueError, IndexError, AttributeError) as error:
        raise (
            error
            if isinstance(error, UsageError)
            else UsageError(f"the instance is damaged: {type(error).__name__} {error}.")
        ) from None
    reached = close(value, recorded.value, recorded.value)
    if as_json:
        print_json({"value": value, "stored": recorded.value, "reproduced": reached, "statement": recorded.statement})
    else:
        what = (
            f"{recorded.statement['measure']} of {recorded.statement['method']} after "
            f"{recorded.statement['steps']} steps"
        )
        click.echo(
            f"{'reproduced' if reached else 'NOT reproduced'}: "
            f"{what} reaches {value:.10g} (stored {recorded.value:.10g})."
        )
    return 0 if reached else 1
