"""``conforms`` and ``read``: real code beside a method, and as a method."""

from collections.abc import Sequence

import click

import verify_rates
from verify_rates._arguments.userfile import load, load_all
from verify_rates._arguments.values import split
from verify_rates._support.plain_data import answer_first
from verify_rates.cli._common.options import AS_JSON, COUNT, FROM, NUMBER, PAIRS
from verify_rates.cli._common.output import print_json
from verify_rates.cli._front import main
from verify_rates.errors import UsageError, found

CODE = click.argument("code", metavar="FILE.py:NAME")
DIFFERS = 1


def _code(text: str) -> object:
    file, _, name = text.rpartition(":")
    if not file.endswith(".py"):
        raise UsageError(f"write the code as FILE.py:NAME, not {text!r}.")
    known = vars(load(file))
    return known[found(name, [k for k in known if not k.startswith("_")], f"name in {file}")]


@main.command()
@CODE
@click.argument("method")
@PAIRS
@click.option(
    "--steps", type=COUNT, help="Gradients of every worker (default: four rounds after any delay, at least 12)."
)
@click.option("--workers", "n", type=COUNT, help="Number of workers (default: 3 and then 20, or 2 in processes).")
@click.option("--d", type=COUNT, default=128, show_default=True, help="Dimension.")
@click.option("--compressor", help="A compressor, as topk:5.")
@click.option("--topology", help="A graph for gossip, as ring.")
@click.option(
    "--dtype",
    default="float64",
    show_default=True,
    help="Of the start that the code gets: float64, float32 or bfloat16.",
)
@click.option(
    "--tolerance", type=NUMBER, help="Relative (default: what rounding in the code's number format may cause)."
)
@FROM
@AS_JSON
def conforms(
    code: str, method: str, pairs: Sequence[str], files: Sequence[str], as_json: bool, **options: object
) -> int:
    """Compare PyTorch, Optax or Flower code with a method.

    THIS RUNS THE PYTHON CODE IN FILE.py. The exit code is 1 if the code differs from the method,
    or if the comparison is inconclusive.

    For example: conforms my_code.py:optimiser adam gamma=0.01
    """
    load_all(files)
    answer = verify_rates.conforms(_code(code), method, split(pairs), **options)  # type: ignore[arg-type]
    if as_json:
        print_json({"conforms": bool(answer), **answer.to_dict()})
    else:
        click.echo(answer_first(answer.text))
    return 0 if answer else DIFFERS


@main.command()
@CODE
@click.option("--steps", type=COUNT, help="Steps that are read (default: 48, or as many as show the period).")
@click.option("--late", is_flag=True, help="Accept first steps that differ from the later ones.")
@click.option("--workers", "n", type=COUNT, help="Number of workers, for code whose step depends on it.")
def read(code: str, steps: int | None, late: bool, n: int | None = None) -> None:
    """Print the linear method that real code performs.

    THIS RUNS THE PYTHON CODE IN FILE.py. To analyse the method, write vr.read(CODE, "mine") in that file,
    and pass it by --from.

    For example: read my_code.py:optimiser
    """
    click.echo(answer_first(verify_rates.read(_code(code), steps=steps, late=late, n=n).doc))
