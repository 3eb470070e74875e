"""``--help`` shows the main commands and options, and ``--help-all`` the rest."""

from __future__ import annotations

from collections.abc import Mapping, Sequence

import click

ALL = "verify_rates.help_all"
Groups = Mapping[str, Sequence[str]]  # the main options, by their title


def _show_all(ctx: click.Context, _: click.Parameter, is_given: bool) -> None:
    if is_given and not ctx.resilient_parsing:
        ctx.meta[ALL] = True
        click.echo(ctx.get_help())
        ctx.exit()


HELP_ALL = click.option(
    "--help-all", is_flag=True, is_eager=True, expose_value=False, callback=_show_all, help="Show the rest too."
)


def shows_all(ctx: click.Context) -> bool:
    """Whether ``--help-all`` was given."""
    return bool(ctx.meta.get(ALL))


def write_groups(groups: Groups, ctx: click.Context, formatter: click.HelpFormatter) -> None:
    """The options of a command under their titles."""
    records = {one.opts[0]: record for one in ctx.command.get_params(ctx) if (record := one.get_help_record(ctx))}
    records = {name: record for name, record in records.items() if name.startswith("-")}
    for title, names in groups.items():
        with formatter.section(title):
            formatter.write_dl([records.pop(name) for name in names])
    if shows_all(ctx):
        with formatter.section("Further options"):
            formatter.write_dl(list(records.values()))
    else:
        formatter.write_paragraph()
        formatter.write_text("--help-all shows further options, such as other assumptions and measures.")
