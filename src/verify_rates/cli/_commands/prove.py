"""``prove``: write a theorem for Lean, and let Lean check it."""

from collections.abc import Iterable, Sequence
from pathlib import Path
from types import ModuleType
from typing import Any

import click
from click.core import ParameterSource

import verify_rates
from verify_rates._arguments.userfile import load_all, measure
from verify_rates._arguments.values import split
from verify_rates._support.lazy_imports import later
from verify_rates._support.textfiles import decoded
from verify_rates.cli._commands.worst_cases import CASE_NAMES, _posed, of_one_case
from verify_rates.cli._common.options import AS_JSON, COUNT, FROM, OUTPUT, PAIRS
from verify_rates.cli._common.output import print_json, print_rows, say
from verify_rates.cli._front import main
from verify_rates.errors import UsageError
from verify_rates.proofs_check.lean.library import NOTE, PROVED

with later():
    from verify_rates.proofs_check import checker
    from verify_rates.proofs_check.checker import read
    from verify_rates.proofs_check.lean import source
    from verify_rates.proofs_check.lean.source import Theorem, lean


REJECTED, NO_CERTIFICATE = 1, 4


@main.command()
@click.argument("what", metavar="[METHOD|CERTIFICATE|CLAIM]", required=False)
@PAIRS
@click.option(
    "--steps",
    type=COUNT,
    help="Prove the worst case after so many steps (default: a linear rate for every number of steps).",
)
@click.option(
    "--lean", "path", type=OUTPUT, metavar="FILE", help="Write the theorem and its proof; 'lean FILE' checks them."
)
@click.option("--check", is_flag=True, help="Run Lean on the theorem now.")
@of_one_case
@FROM
@AS_JSON
def prove(
    what: str | None,
    pairs: Sequence[str],
    path: str | None,
    check: bool,
    files: Sequence[str],
    as_json: bool,
    **given: Any,
) -> int:
    """Write a rate as a theorem that Lean checks.

    \b
    prove gd gamma=1/L --steps 5 --lean gd.lean   the worst case after 5 steps
    prove gd gamma=1/L --mu 0.1 --lean gd.lean    a linear rate for every number of steps
    prove gd.json --lean gd.lean                  the theorem of a certificate
    prove rates.1 --check                         a claim that is proved for all parameters
    prove                                         the list of those claims

    The exit code is 1 if a certificate or a proof is rejected, and 4 if no certificate is found.
    """
    if what is None:
        _refuse([*given, "path", "check"], "needs a method, a certificate or a claim")
        (print_json if as_json else print_rows)(
            [{"claim": id, "statement": p.statement, "file": p.file} for id, p in PROVED.items()]
        )
        return 0
    if path and Path(path).suffix != ".lean":
        raise UsageError(f"--lean needs a file name that ends in .lean, not {path!r}.")
    if check:
        lean()
    modules, is_method = load_all(files), not ({".", "/"} & set(what) or (Path(what).is_file() and not pairs))
    if not is_method:
        _refuse([*given, *["pairs"] * bool(pairs)], f"is for a method; {what!r} has its own parameters")
    try:
        if what in PROVED:
            theorem = source.of_library(PROVED[what])
        else:
            theorem = _of_method(what, pairs, given, modules) if is_method else _of_file(what, modules)
    except checker.Refused as why:
        say(f"no theorem: {str(why).rstrip('.')}.")
        return NO_CERTIFICATE if is_method else REJECTED
    if not as_json:
        click.echo(theorem.statement)
        if is_method:
            say(
                "The statement lists the assumptions, then the bound. "
                "xs is x*, g is the gradient, and K may be the reals."
            )
    told: dict[str, Any] = {
        "statement": theorem.statement,
        "file": path and str(theorem.write(path)),
        "accepted": None,
        "axioms": None,
    }
    if check:
        try:
            told |= {"axioms": theorem.check(), "accepted": True}
            say(f"Lean accepts the proof. Axioms: {', '.join(told['axioms'])}.")
        except checker.Refused as why:
            told["accepted"] = False
            say(f"Lean does not accept the proof: {why}.")
        except UsageError as why:
            say(f"verify-rates: {why}")
    else:
        say(
            "Lean has not run yet. "
            f"{f'Check the file with: lean {path}' if path else 'Add --check, or --lean FILE to write the proof.'}"
        )
    if as_json:
        print_json(told, with_folders=True)
    if check and told["accepted"] is None:
        return NO_CERTIFICATE
    return REJECTED if told["accepted"] is False else 0


def _refuse(names: Iterable[str], why: str) -> None:
    """UsageError if one of these options was typed."""
    context = click.get_current_context()
    for option in context.command.params:
        if option.name in names and context.get_parameter_source(str(option.name)) is ParameterSource.COMMANDLINE:
            raise UsageError(f"{option.opts[0] if isinstance(option, click.Option) else 'KEY=VALUE'} {why}.")


def _of_method(method: str, pairs: Sequence[str], given: dict[str, Any], modules: Sequence[ModuleType]) -> Theorem:
    _refuse(["solver"], "does not apply to a proof; leave it out")
    if given["steps"] is None:
        _refuse(CASE_NAMES, "needs --steps")
    return verify_rates.prove(method, split(pairs), **_posed(given, modules))


def _of_file(file: str, modules: Sequence[ModuleType]) -> Theorem:
    if not Path(file).is_file():
        raise UsageError(
            f"{file!r} is neither a file nor a claim that is {NOTE}; 'verify-rates prove' lists those claims."
        )
    made = read(decoded(file, "certificate", most=None))
    about = made.get("about") if isinstance(made, dict) else None
    named = about if isinstance(about, dict) and modules and not about.get("V") else {}
    return verify_rates.prove_certificate(
        made, **{k: measure(str(named[k]), modules) for k in ("measure", "initial") if k in named}
    )
