"""Run the comparisons that the papers declare, and store their results.  ``make docs`` then puts them on the pages.

A comparison that is stored with the same arguments is skipped, so an interrupted call goes on.
"""

import argparse
import time

import verify_rates as vr
from verify_rates.browse.listing import paper_modules
from verify_rates.pages._stored import REFERENCE, Questions, is_stored, on_three_networks, questions_of, store


def declared() -> dict[str, Questions]:
    of_papers = {slug: questions_of(module) for slug, module in paper_modules().items()}
    return {REFERENCE: on_three_networks(REFERENCE)} | {slug: asked for slug, asked in of_papers.items() if asked}


def run(slug: str, questions: Questions, again: bool) -> None:
    for part, asked in questions.items():
        if again or not is_stored(slug, part, asked):
            start = time.process_time()
            store(slug, questions, part, vr.compare(**asked, jobs=1))
            print(f"{slug}, {part}: {time.process_time() - start:.1f} CPU seconds", flush=True)


if __name__ == "__main__":
    known = declared()
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("papers", nargs="*", metavar="PAPER", help="by default all")
    parser.add_argument("--again", action="store_true", help="also those that are stored, as after a change of code")
    arguments = parser.parse_args()
    if unknown := [slug for slug in arguments.papers if slug not in known]:
        parser.error(f"{unknown[0]} declares no comparison; choose from {', '.join(known)}.")
    for slug in arguments.papers or known:
        run(slug, known[slug], arguments.again)
