"""Test a lemma on runs that end with it, so that it does not pay for a long run after it.

Such a run skips the later assumptions.  So it only proposes a case, and the whole run decides.
"""

from contextlib import suppress
from dataclasses import replace

from verify_rates.checks._theorem_functions.execution.cases import Case
from verify_rates.checks._theorem_functions.search import moves
from verify_rates.checks._theorem_functions.search.bounds import climb_bound
from verify_rates.checks._theorem_functions.search.confirmation import Violation, confirm
from verify_rates.checks._theorem_functions.search.corners import sweep_corners
from verify_rates.checks._theorem_functions.search.findings import Finding
from verify_rates.checks._theorem_functions.search.local_search import LocalSearch
from verify_rates.checks._theorem_functions.search.runner import MOST_OUTCOMES, MOST_WORK, UNFINISHED
from verify_rates.checks._theorem_functions.source import read_listings
from verify_rates.errors import UsageError

SHORT_WORK = 1500
LEAST_SAVING = 3  # the whole run must cost this many times more than its start
MOST_CALLS = 32  # of a lemma inside a loop


def search_early_lemma(search: LocalSearch) -> None:
    """Sweep and climb on shortened runs, if that saves work."""
    runner, sizes = search.runner, moves.list_sizes(search.runner.choices)
    # With all sizes at 1 a run is as cheap as it can be.  That is enough to compare its start with the whole of it.
    small: Case = {(name, ()): 1 for name in sizes}
    with suppress(UsageError):  # a lemma in a random branch ends some paths before an E that others reach
        with runner.stopping_at(search.name, call=1):
            start = runner.attempt(small, SHORT_WORK, seeds=(1,), outcomes=0)
        if not start or runner.attempt(small, LEAST_SAVING * start.trial.work, seeds=(1,), outcomes=0):
            return
        while runner.spent < search.seconds and not search.aim.violation:
            draft = Finding(search.aim.statement, terms=search.aim.terms)
            short = replace(search, findings={search.name: draft}, seconds=runner.spent + search.seconds / 4)
            with runner.stopping_at(search.name, call=search.rng.choice((1, MOST_CALLS))):
                climb_bound(short, SHORT_WORK)
                sweep_corners(short, [search.name], "any", dict.fromkeys(sizes, 1))
            if draft.violation:
                _confirm_on_whole_run(search, draft.violation)


def _confirm_on_whole_run(search: LocalSearch, violation: Violation) -> None:
    runner = search.runner
    if runner.attempt(violation.case, MOST_WORK, seeds=(1, 2), outcomes=MOST_OUTCOMES):
        if confirmed := confirm(runner, violation.case, search.name, violation.seed):
            search.aim.keep(replace(confirmed, is_clear=True))  # the short run has ruled out luck and rounding
    elif runner.last_drop in UNFINISHED:
        assumes = any("assume" in listing.text for listing in read_listings(runner.theorem))
        doubt = violation.doubt or f"later assumptions were not checked, since {runner.last_drop}"
        search.aim.keep(replace(violation, doubt=doubt, is_clear=not assumes))
