"""The 96 examples of PEPit, solved by PEPit and by verify-rates in one run.

Run ``OMP_NUM_THREADS=1 python benchmarks/pepit_examples.py [NAME ...] [--ours] [--docs]``.
Each side builds and solves every problem.
PEPit runs its own example files, with the arguments of their ``__main__``.
"""

import argparse
import contextlib
import gc
import importlib
import io
import math
import statistics
import sys
import time
import warnings
from collections.abc import Callable
from functools import partial
from importlib.metadata import version
from importlib.util import find_spec
from pathlib import Path
from typing import Any, NamedTuple
from unittest.mock import patch

from page import origin

ROOT = Path(__file__).resolve().parents[1]
sys.path.insert(0, str(ROOT / "tests" / "support"))
examples = importlib.import_module("from_pepit")

ACCURACY = 1e-6
ZERO = 1e-12  # an interval around 0 has no relative width, so this absolute width counts as narrow
PAGE, MARK = ROOT / "docs" / "findings" / "pepit.md", "<!-- benchmarks/pepit_examples.py writes the rest -->"
WARM_UP = ("unconstrained/gradient_descent", "composite/bregman_proximal_point", "low_dimension/optimized_gradient")


class Timed(NamedTuple):
    result: Any
    cpu: float = math.nan


class Row(NamedTuple):
    name: str
    ours: Timed  # a WorstCase
    theirs: Timed  # PEPit's value, and whether its search for few dimensions failed


def timed(call: Callable[[], Any]) -> Timed:
    gc.collect()
    cpu = time.process_time()
    return Timed(call(), time.process_time() - cpu)


def pepit(name: str, solver: str, **changes: Any) -> Timed:
    """Run PEPit's example.

    If its search for few dimensions fails, it runs again without the search, and only this run counts.
    """
    from cvxpy.error import SolverError
    from PEPit import PEP

    family, file = name.split("/")
    module = importlib.import_module(f"PEPit.examples.{examples.FAMILIES[family]}.{file}")
    (run,) = (value for key, value in vars(module).items() if key.startswith("wc_"))
    solve = PEP.solve
    chosen = patch.object(PEP, "solve", lambda self, **given: solve(self, **given | changes | {"solver": solver}))
    try:
        with chosen, warnings.catch_warnings(action="ignore"), contextlib.redirect_stdout(io.StringIO()):
            return timed(lambda: (run(**examples.STORED[name]["arguments"], verbose=-1)[0], bool(changes)))
    except SolverError:
        if changes:
            raise
        return pepit(name, solver, dimension_reduction_heuristic=None)


def measure(name: str, solver: str | None) -> Row:
    """Both sides.  Without a solver, PEPit's value is the stored one."""
    ours, stored = timed(partial(examples.EXAMPLES[name].solve, accuracy=ACCURACY)), examples.STORED[name]
    return Row(name, ours, pepit(name, solver) if solver else Timed((stored["pepit"], False)))


def narrow(found: Any) -> bool:
    """Whether both ends of the program are verified and close."""
    low, high = found.relaxation or (found.lower, found.upper)
    return found.rigorous and high - low <= max(ACCURACY * abs(high), ZERO)


def ends(found: Any) -> str:
    if not found.ok:
        return found.status
    low, high = found.relaxation or (found.lower, found.upper)
    return f"[{low:.8g}, {high:.8g}]" + (
        f", relaxation; an instance reaches {found.lower:.3g}" if found.relaxation else ""
    )


def line(row: Row) -> str:
    found, (value, failed), published = row.ours.result, row.theirs.result, examples.STORED[row.name]["published"]
    cells = [row.name.split("/")[1], str(found.statement["steps"])]
    cells += ["" if published is None else f"{published:.8g}", f"{value:.8g}" + " †" * failed, ends(found)]
    cells += ["" if math.isnan(side.cpu) else f"{side.cpu:.3f}" for side in (row.theirs, row.ours)]
    return f"| {' | '.join(cells)} |".replace("_", " ")


def summary(rows: list[Row], solver: str | None) -> list[str]:
    def total(sides: list[Timed]) -> str:
        return f"{sum(side.cpu for side in sides):.1f} CPU seconds"

    close = [row.ours.result for row in rows if narrow(row.ours.result)]
    exact = sum(found.exact for found in close)
    lines = [
        f"- {len(close)} of {len(rows)} intervals are verified and at most {ACCURACY:g} wide, "
        f"relatively ({ZERO:g} where the value is 0).",
        f"  {exact} of them are exact worst cases, and {len(close) - exact} are the values of relaxations.",
        f"- verify-rates takes {total([row.ours for row in rows])}, with `accuracy={ACCURACY:g}`.",
    ]
    if not solver:
        return lines
    ratios = {row.name: row.theirs.cpu / row.ours.cpu for row in rows}
    overall = sum(row.theirs.cpu for row in rows) / sum(row.ours.cpu for row in rows)
    slower = ", ".join(f"`{name}` ({1 / ratio:.1f} times)" for name, ratio in ratios.items() if ratio < 1)
    return [
        *lines,
        f"- PEPit {version('PEPit')} takes {total([row.theirs for row in rows])}, "
        f"with {solver} {version(solver)} through CVXPY.",
        f"- PEPit's CPU time is {overall:.1f} times ours in total, "
        f"and {statistics.median(ratios.values()):.1f} times in the median.",
        f"- We are slower in {slower or 'no example'}.",
    ]


def write_page(rows: list[Row], solver: str) -> None:
    how = "The two tools take turns in one process, and each solves each example once."
    lines = [MARK, "", f"{origin(__file__)} {how}", "", *summary(rows, solver)]
    PAGE.write_text(PAGE.read_text().partition(MARK)[0] + "\n".join(lines) + "\n")


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("names", nargs="*", help="run the examples whose name contains one of these words")
    parser.add_argument("--ours", action="store_true", help="run only verify-rates, and show PEPit's stored values")
    parser.add_argument("--solver", default="CLARABEL", choices=("CLARABEL", "SCS"), help="PEPit's solver")
    parser.add_argument("--docs", action="store_true", help="write the summary of docs/findings/pepit.md")
    given = parser.parse_args()
    names = sorted(name for name in examples.EXAMPLES if any(word in name for word in given.names or [""]))
    if not names:
        parser.error(f"no example has such a name; a name looks like {WARM_UP[0]}.")
    if given.docs and (given.names or given.ours):
        parser.error("--docs needs all examples on both sides; leave out the names and --ours.")
    solver = None if given.ours else given.solver
    if solver and find_spec("PEPit") is None:
        parser.error("PEPit is not installed; run pip install '.[peers]', or use --ours.")
    for name in WARM_UP:  # imports do not count on either side
        measure(name, solver)
    importlib.import_module("verify_rates.theory._sdp.precise.high_precision")
    gc.freeze()
    rows = []
    for name in names:
        rows.append(measure(name, solver))
        print(line(rows[-1]), flush=True)
    print("\n".join(summary(rows, solver)))
    if given.docs:
        write_page(rows, given.solver)


if __name__ == "__main__":
    main()
