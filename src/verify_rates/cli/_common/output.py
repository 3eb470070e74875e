"""Output of the commands.  Data go to stdout as text, tables or JSON.  Everything else goes to stderr."""

import io
import json
import os
import stat
import sys
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager, redirect_stdout
from typing import Any, TextIO

import click

from verify_rates._support.folders import without_folders
from verify_rates._support.lazy_imports import later
from verify_rates._support.plain_data import plain
from verify_rates._support.screen import in_columns, wrapped
from verify_rates.cli._common.row_legends import explained
from verify_rates.theory._symbolic.vectors.hints import Hint, in_shell

with later():
    from rich import box
    from rich.console import Console
    from rich.padding import Padding
    from rich.table import Table
    from rich.text import Text

SHORT_CELL, LEAST_TEXT = (
    20,
    24,
)  # cells up to so long are never cut; the longest text of a row gets at least so much room


def say(sentence: str) -> None:
    """One line on stderr.  The work goes on if nobody reads it any more."""
    try:
        click.echo(" ".join(sentence.split()), err=True)
    except BrokenPipeError:
        os.dup2(os.open(os.devnull, os.O_WRONLY), sys.stderr.fileno())


class _Pipe(io.StringIO):
    """It passes each text on at once, and only notes that the reader has left."""

    def __init__(self, stream: TextIO) -> None:
        super().__init__()
        self._stream = stream
        self.is_broken = False

    def write(self, text: str) -> int:
        super().write(text[:0])  # it refuses bytes, as every stream of text must
        try:
            self._stream.write(text)
            self._stream.flush()
        except BrokenPipeError:
            self.is_broken = True
            os.dup2(os.open(os.devnull, os.O_WRONLY), self._stream.fileno())
        return len(text)


@contextmanager
def outlasting_the_reader() -> Iterator[None]:
    """The block writes all its files, even if the reader of a pipe leaves after one line, as ``head`` does."""
    if not _is_pipe(sys.stdout):
        yield
        return
    with redirect_stdout(_Pipe(sys.stdout)) as pipe:
        yield
    if pipe.is_broken:
        raise BrokenPipeError


def _is_pipe(stream: TextIO) -> bool:
    try:
        return not (stream.isatty() or stat.S_ISREG(os.fstat(stream.fileno()).st_mode))
    except OSError, ValueError:  # it is no stream of the system
        return False


def print_json(data: Any, *, with_folders: bool = False) -> None:
    """Only an answer that tells where files lie has their folders."""
    shown = plain(data) if with_folders else without_folders(plain(data))
    click.echo(json.dumps(shown, indent=1, ensure_ascii=False, allow_nan=False))


def print_table(table: Any) -> None:
    """Print a table.  Outside a terminal it is as wide as it needs, and has no trailing blanks."""
    console = Console(highlight=False)
    if console.is_terminal:
        return console.print(table)
    wide = Console(highlight=False, width=200, no_color=True)
    with wide.capture() as capture:
        wide.print(table)
    return click.echo("\n".join(line.rstrip() for line in capture.get().splitlines()))


def print_rows(rows: Sequence[Mapping[str, Any]], title: str = "") -> None:
    """Print rows as a table, or as paragraphs if the terminal is too narrow."""
    names = list(rows[0] if rows else ())
    widest = {name: max(len(str(row[name])) for row in rows) for name in names}
    console = Console(highlight=False)
    whole = {name: k == 0 or widest[name] <= SHORT_CELL for k, name in enumerate(names)}
    least = sum(max(len(name), widest[name] if whole[name] else SHORT_CELL // 2) + 2 for name in names)
    if console.is_terminal and least + LEAST_TEXT > console.width and len(names) > 2:
        return _print_paragraphs(console, rows, title)
    table = Table(
        box=box.SIMPLE_HEAD,
        padding=(0, 1, 0, 0),
        pad_edge=False,
        show_edge=False,
        title=title or None,
        title_justify="left",
    )
    for name in names:
        table.add_column(name, no_wrap=whole[name], overflow="fold")
    for row in rows:
        table.add_row(*(Text(str(v)) for v in row.values()))
    return print_table(table)


def _print_paragraphs(console: Any, rows: Sequence[Mapping[str, Any]], title: str) -> None:
    if title:
        console.print(Text(title, style="italic"))
    for row in rows:
        (_, first), *others = row.items()
        *told, (_, last) = others
        console.print(Text(str(first), style="bold"), Text("; ".join(f"{k} {v}" for k, v in told if v != "-")))
        console.print(Padding(Text(str(last)), (0, 0, 0, 4)))


def print_facts(facts: Mapping[str, Any]) -> None:
    table = Table(box=None, show_header=False, pad_edge=False)
    table.add_column(no_wrap=True, style="bold")
    table.add_column()
    for name, value in facts.items():
        table.add_row(name, Text(str(value)))
    print_table(table)


def print_short(answer: str, *last_words: str) -> None:
    """A short answer.  Its last line says where the rest is."""
    click.echo(in_columns(in_shell(answer)))
    click.echo(wrapped(in_shell(" ".join([*last_words, f"{Hint.DETAILS}."])), later="  "))


def tell(found: Any, as_json: bool) -> None:
    """A :class:`verify_rates.theory._notation.result_base.Told`: as JSON, or as text with its facts."""
    if as_json:
        return print_json(found.to_dict())
    click.echo(in_shell(str(found)))
    return print_facts(explained(found))
