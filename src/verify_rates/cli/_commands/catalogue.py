"""``list``, ``show`` and ``doctor``: the catalogue and the installation."""

import click

from verify_rates._arguments.userfile import load_all
from verify_rates._support.lazy_imports import later
from verify_rates._support.plain_data import answer_first
from verify_rates.cli._common.options import AS_JSON, FROM
from verify_rates.cli._common.output import print_facts, print_json, print_rows
from verify_rates.cli._front import main
from verify_rates.errors import UsageError
from verify_rates.theory._symbolic.vectors.hints import in_shell

with later():
    from verify_rates._browse import listing
    from verify_rates._browse.doctor import examine
    from verify_rates._browse.listing import catalogue, names
    from verify_rates._browse.listing import show as found


@main.command(name="list")
@click.argument("kinds", nargs=-1, metavar="[KIND]")
@click.option("--kind", metavar="KIND", help="The same as KIND.")
@FROM
@AS_JSON
def list_(kinds, kind, files, as_json):
    """List the methods, claims, symbols and other things that the tool knows.

    KIND is theorems, methods, operations, claims, papers, compressors, problems, topologies, measures, symbols,
    classes, terms or data.
    Without KIND, only the names are listed.
    """
    modules = load_all(files)
    if len(given := [*kinds, *([kind] if kind is not None else [])]) > 1:
        raise UsageError(f"list shows one kind at a time, not {' and '.join(given)}.")
    if given == ["theorems"]:
        return click.get_current_context().invoke(main.commands["theorems"], names=(), as_json=as_json)
    for kind in given:
        rows = catalogue(kind, *modules)
        return print_json(rows) if as_json else print_rows(rows)
    if as_json:
        return print_json({name: catalogue(name, *modules) for name in listing.KINDS})
    return print_rows(
        [{"kind": k, "count": len(found), "names": _short(k, found)} for k, found in names(*modules).items()]
    )


def _short(kind: str, found: list[str]) -> str:
    """The names in one text.  Claims are shown as patterns, because there are hundreds."""
    return ", ".join(dict.fromkeys(f"{name.split('.')[0]}.*" for name in found) if kind == "claims" else found)


@main.command()
@click.argument("name")
@FROM
@AS_JSON
def show(name, files, as_json):
    """Explain one method, claim, symbol or other entry of 'list'.

    For a method it shows the fields, the analyses that apply, the claims and the source code.
    """
    entries = found(name, *load_all(files))
    if as_json:
        return print_json([e.to_json() for e in entries])
    for e in entries:
        click.echo(f"{e.kind} {e.name}\n\n{e.text}\n")
        told = {
            f"analysis: {k}": "\n  ".join(
                [f"{'yes' if r.applies else 'no'}; {in_shell(r.says)}", *map(in_shell, r.notes)]
            )
            for k, r in e.readings.items()
        }
        print_facts(e.facts | told | ({"claims": ", ".join(e.claims)} if e.claims else {}))
        if e.source and not (
            e.kind == "problem" and e.source.startswith("@dataclass")
        ):  # our families are long; --json has them
            click.echo(f"\n{e.source.rstrip()}")
    return None


@main.command()
@click.option("--warm", is_flag=True, help="Compile the kernels of every method, so that later runs start quickly.")
@AS_JSON
def doctor(warm, as_json):
    """Check the installation: versions, solvers, data, caches, threads, GPU.

    Exits with 1 when something that is required is missing.
    """
    findings = examine(warm)
    missing = [f.name for f in findings if f.status == "missing"]
    if as_json:
        print_json([f.to_json() for f in findings], with_folders=True)
    else:
        click.echo(
            answer_first(f"missing: {', '.join(missing)}") if missing else "Everything that is required is there."
        )
        print_rows([f.to_json() for f in findings])
    return 1 if missing else 0
