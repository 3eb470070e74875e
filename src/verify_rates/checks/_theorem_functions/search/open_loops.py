"""Look for a run that never leaves a loop such as ``while error > eps``.

It reaches no later statement, so the other searches judge only the runs that converge.
"""

from verify_rates.checks._theorem_functions.execution.values import read_choices
from verify_rates.checks._theorem_functions.search import moves
from verify_rates.checks._theorem_functions.search.findings import Suspicion
from verify_rates.checks._theorem_functions.search.local_search import LocalSearch
from verify_rates.checks._theorem_functions.search.runner import MOST_WORK, OVERFLOW, UNFINISHED_LOOP

# Within these limits, a method that converges seldom needs all the work that a case may take.
MILD_REACH, LARGEST_SIZE, LONGEST_COUNT = 4, 12, 100
WIDE_REACH = 1e4  # here a run may just be slow, so only an overflow counts


def probe_open_loops(search: LocalSearch) -> None:
    """Give moderate cases all the work.  If one stays in such a loop, the statements that it misses get no pass."""
    runner, rng = search.runner, search.rng
    while runner.spent < search.seconds:
        is_mild = rng.random() < 0.5
        reach, limit = (MILD_REACH, MOST_WORK) if is_mild else (WIDE_REACH, MOST_WORK / 20)
        case = moves.draw_medium_case(runner.choices, rng)
        case = {
            key: min(LARGEST_SIZE, moves.confine(v, runner.choices[key[0]].range, reach)) for key, v in case.items()
        }
        if runner.attempt(case, limit, seeds=(1,), outcomes=0, shows=True) or not runner.last_loop:
            continue
        trial = runner.last_trial
        if runner.last_drop == OVERFLOW or (is_mild and trial.largest_integer < LONGEST_COUNT):
            reason = f"one run {UNFINISHED_LOOP} {runner.last_loop}, since {runner.last_drop}; it may never converge"
            for name in search.findings.keys() - trial.statements.keys():
                search.findings[name].suspicion = Suspicion(reason, read_choices(trial))
            return
