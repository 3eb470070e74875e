"""Run the papers' experiments, store their results and print them.  ``make docs`` then puts them on the pages.

A call that is stored is skipped, so an interrupted experiment goes on.
"""

import argparse
import time
from pathlib import Path
from types import ModuleType

from bound_curve import bound_curve

import verify_rates as vr
from verify_rates._browse.listing import paper_modules
from verify_rates._pages.experiment.calls import calls_of
from verify_rates._pages.experiment.figure import draw_experiment
from verify_rates._pages.experiment.section import section
from verify_rates._pages.experiment.stored_results import CURVE, Stored


def experiments() -> dict[str, ModuleType]:
    """The files of the papers that declare one."""
    return {slug: module for slug, module in paper_modules().items() if hasattr(module, "EXPERIMENT")}


def needs_curve(module: ModuleType) -> bool:
    """Whether our bound is drawn over the steps."""
    optimiser = module.PAPER.optimiser
    return bool(optimiser and optimiser.bounded.kind and (module.EXPERIMENT.map or not module.EXPERIMENT.our_bound))


def run(slug: str, module: ModuleType, again: bool, only: str = "", bounds: bool = False) -> None:
    stored, calls = Stored(slug), calls_of(module.EXPERIMENT)
    for command, asked in calls.items():
        has_bound = asked.get("prove", True)
        if (again and only in command) or (bounds and has_bound) or command not in stored:
            print(command, flush=True)
            start = time.process_time()
            stored.add_comparison(asked, vr.compare(**asked, jobs=1))
            print(f"  {time.process_time() - start:.1f} CPU seconds", flush=True)
    if needs_curve(module) and ((again and only in CURVE) or CURVE not in stored):
        stored.add_curve(bound_curve(module.PAPER.optimiser))
    stored.keep_only([*calls, CURVE] if needs_curve(module) else calls)


if __name__ == "__main__":
    known = experiments()
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("papers", nargs="*", metavar="PAPER", help="by default all")
    parser.add_argument("--again", action="store_true", help="also the calls that are stored")
    parser.add_argument("--only", default="", metavar="TEXT", help="with --again: the calls that contain this text")
    parser.add_argument("--bounds", action="store_true", help="also the stored calls with bounds, as for a release")
    parser.add_argument("--figure", type=Path, help="a file for the figure of one paper")
    arguments = parser.parse_args()
    if unknown := [slug for slug in arguments.papers if slug not in known]:
        parser.error(f"{unknown[0]} declares no experiment; choose from {', '.join(known)}.")
    if arguments.figure and len(arguments.papers) != 1:
        parser.error("--figure draws one paper; name it.")
    for slug in arguments.papers or known:
        run(slug, known[slug], arguments.again, arguments.only, arguments.bounds)
        if arguments.papers:
            print(f"\n{section(slug, known[slug].EXPERIMENT)}\n")
        if arguments.figure:
            draw_experiment(slug, known[slug].EXPERIMENT, arguments.figure)
