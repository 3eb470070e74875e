"""``theorems``: published bounds beside their exact worst cases."""

from collections import Counter

import click

from verify_rates._support.lazy_imports import later
from verify_rates._support.plain_data import answer_first
from verify_rates.cli._common.options import AS_JSON
from verify_rates.cli._common.output import print_json, print_rows, say
from verify_rates.cli._front import main
from verify_rates.errors import found

with later():
    from verify_rates.checks import _tightness_table as table

LEGEND = """ratio: bound / worst case in one short example; 1 is exact. For a factor, \
2 means twice the steps that are needed.
case: the special case that was computed. from memory: the paper may differ from our statement.
'verify-rates theorems NAME' computes a row again."""


@main.command()
@click.argument("names", nargs=-1, metavar="[NAME]...")
@AS_JSON
def theorems(names: tuple[str, ...], as_json: bool) -> int:
    """Compare well-known theorems with their exact worst cases.

    Without a NAME it shows the stored table. With a NAME, such as nedic_2017.thm10, it computes that row again.
    It exits with 1 if the result differs from the stored row.
    """
    old = table.stored()
    chosen = [found(name, old, "theorem") for name in names]
    entries = {name: table.computed(name) for name in chosen} or old
    if as_json:
        print_json(entries)
    else:
        rows = [table.bound_cells(name, entry) for name, entry in entries.items()]
        verdicts = Counter(row["verdict"] for row in rows)
        click.echo(answer_first("verdicts: " + ", ".join(f"{verdict} {n}" for verdict, n in verdicts.most_common())))
        print_rows(rows)
        click.echo(f"\n{LEGEND}\n")
        if steps := [table.step_cells(name, entry) for name, entry in entries.items() if "steps" in entry]:
            print_rows(steps, "Step sizes for L = 1: allowed by the theorem, largest that provably contracts, and best")
    wrong = {name: table.differences(entries[name], old[name]) for name in chosen}
    for name, sentences in wrong.items():
        say(
            f"{name} at {table.letters(entries[name]['at'])}: "
            f"{'; '.join(sentences) or 'the same as in the stored table'}."
        )
    return int(any(wrong.values()))
