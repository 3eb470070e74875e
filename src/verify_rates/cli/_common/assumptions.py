"""The options that state assumptions.  They follow from the table of assumptions."""

from collections.abc import Callable

import click
from click.core import ParameterSource

from verify_rates._support.ignored_warning import Default
from verify_rates.cli._common.options import COUNT, HETEROGENEITY, NUMBER, WORKERS, together
from verify_rates.theory._symbolic.assumptions.table import Analysis, Declared, Written, taken_by

TYPES = {
    Written.NUMBER: NUMBER,
    Written.NUMBER_OR_ANY: HETEROGENEITY,
    Written.COUNT: COUNT,
    Written.COUNT_OR_ANY: WORKERS,
}
OTHER_NAMES = {"mixing": ["--topology"]}  # as the commands that make runs have them


def option_name(row: Declared) -> str:
    """As it is typed."""
    return row.option or f"--{row.name.replace('_', '-')}"


def _option[Command: Callable[..., object]](row: Declared) -> Callable[[Command], Command]:
    names = (option_name(row), *OTHER_NAMES.get(row.name, ()), row.name)
    if row.written is Written.FLAG:
        return click.option(*names, is_flag=True, default=None, help=row.help)
    if row.written is Written.TEXTS:
        return click.option(*names, multiple=True, help=row.help)
    return click.option(
        *names, type=TYPES.get(row.written), default=row.default, show_default=True, help=row.help, callback=_marked
    )


def _marked(context: click.Context, option: click.Parameter, value: object) -> object:
    """A class that ignores a constant warns only if it was typed."""
    is_default = context.get_parameter_source(str(option.name)) is ParameterSource.DEFAULT
    return Default(value) if is_default and isinstance(value, float) else value


def assumptions_of[Command: Callable[..., object]](analysis: Analysis) -> Callable[[Command], Command]:
    """Give a command an option for every assumption that the analysis takes."""
    return together(*map(_option, taken_by(analysis).values()))
