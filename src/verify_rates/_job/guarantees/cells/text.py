"""The short answer on a checked grid: the verdict, the best cells, and a row for each cell."""

import math
from collections import Counter

from verify_rates._job.experiment.times import format_target, name_error, share_of
from verify_rates._job.grids.members import Member
from verify_rates._job.grids.table import write_values
from verify_rates._job.guarantees.cells.checking import CheckedGrid, proved_steps
from verify_rates._job.guarantees.findings import Findings
from verify_rates._job.guarantees.verdict import Verdict
from verify_rates._support import screen
from verify_rates._support.lists import counted, join_with_and

MOST_REASONS = 2  # why cells are inconclusive; each cell's own is its ``why``


def name_bounded(answer: Findings) -> str:
    """Name the quantity that its bound is on."""
    mean = "weighted mean " if answer._is_weighted else "mean "
    return mean * answer.running_mean + name_error(answer.measure)


def name_choice(grid: CheckedGrid, member: Member | None) -> str:
    return " ".join(map(member.label, grid.choice.keys)) if member else ""


def list_shown(grid: CheckedGrid) -> list[Member]:
    """Return the given cells, and those of their rivals that have the best bound or contradict theirs."""
    wanted = {*grid.runs._members, *(one.bounded for one in grid.standings)}
    shown = (one for one, found in grid.findings.items() if one in wanted or found.verdict is Verdict.CONTRADICTED)
    return sorted(shown, key=lambda one: one.place)


def write_opening(grid: CheckedGrid, verdict: Verdict) -> list[str]:
    verdicts = Counter(
        found.verdict
        for one, found in grid.findings.items()
        if one in grid.runs._members or found.verdict is Verdict.CONTRADICTED
    )
    total = counted(verdicts.total(), "cell")
    if grid.runs._choice and verdict is not Verdict.CONTRADICTED:
        total = f"the {counted(verdicts.total(), 'best cell').removeprefix('1 ')}"
    if verdict is Verdict.CONTRADICTED:
        finding = f"the runs contradict a bound or a constant in {verdicts[verdict]} of {total}"
    elif verdict is Verdict.PASSED:
        finding = f"the runs stay under their proved bounds, in {total}"
    else:
        passed = f"{verdicts[Verdict.PASSED]} of {total} passed" if verdicts.total() > 1 else f"no bound tests {total}"
        finding = f"{passed}, and no runs contradict a bound"
    return [f"{verdict.upper()}: {finding}.", *([_describe_best(grid)] if grid.choice.keys else [])]


def _describe_best(grid: CheckedGrid) -> str:
    keys, by = join_with_and(grid.choice.keys), grid.scores.title
    standings = [one for one in grid.standings if one.best]
    if not standings:
        return f"No choice of {keys} is the best, since all diverge."
    same = sum(one.bounded is one.best for one in standings)
    others = sum(one.bounded not in (None, one.best) for one in standings)
    if len(grid.standings) == 1:
        best, bounded = name_choice(grid, standings[0].best), name_choice(grid, standings[0].bounded)
        if same:
            return f"The best cell by {by} is {best}, and its bound reaches the target."
        if others:
            return f"The best cell by {by} is {best}; the best whose bound reaches the target is {bounded}."
        return f"The best cell by {by} is {best}, but no cell has a bound that reaches the target."
    lacking = len(grid.standings) - same - others
    settings = f"{same} of {len(grid.standings)} settings"
    sentences = [f"In {settings}, the best {keys} by {by} has a bound that reaches the target."]
    if others:
        sentences.append(f"In {others}, only another {keys} has such a bound.")
    if lacking:
        sentences.append(f"In {lacking}, no {keys} has such a bound.")
    return " ".join(sentences)


def make_table(grid: CheckedGrid) -> screen.Table:
    shown = list_shown(grid)
    best, bounded = {one.best for one in grid.standings}, {one.bounded for one in grid.standings}
    targets = {share_of(grid.findings[one].history) for one in shown}
    goal = format_target(targets.pop()) if len(targets) == 1 else "the target"
    quantities = {one: name_bounded(grid.findings[one]._leading) for one in shown if grid.findings[one]._leading.ok}
    names = set(quantities.values())
    if len(names) == 1:
        goal += f" of the {min(names)}"
    rows = []
    for member in shown:
        answer = grid.findings[member]
        steps = proved_steps(answer)
        proved = f"{steps:,}" if steps < math.inf else "not reached" if member in quantities else "no bound"
        if len(names) > 1 and member in quantities:
            proved += f" ({quantities[member]})"
        standing = "best" if member in best else "best with a bound" if member in bounded else ""
        values = [*map(member.text, member.shown), write_values(grid.scores, member)]
        rows.append([*values, str(answer.verdict), proved, standing if grid.choice.keys else ""])
    header = [*shown[0].shown, grid.scores.title, "verdict", f"proved steps to {goal}", ""]
    return screen.Table(header, rows)


def write_reasons(grid: CheckedGrid) -> list[str]:
    """Say why runs contradict, and why the best cells have no bound or no test of it."""
    findings = {member: grid.findings[member] for member in list_shown(grid)}
    lines = [
        f"{one.name}: {found._finding.sentence}"
        for one, found in findings.items()
        if found.verdict is Verdict.CONTRADICTED
    ]
    reasons: dict[str, str] = {}  # a reason is given once, with its first cell
    for member in (one.best for one in grid.standings if one.best in findings):
        answer = findings[member]
        if answer.verdict is not Verdict.INCONCLUSIVE:
            continue
        if answer._leading._has_bound:
            reasons.setdefault(answer._finding.sentence, f"{member.name}: {answer._finding.sentence}")
        else:
            reasons.setdefault(answer.why, f"No bound for {member.name}: {answer.why.rstrip('.')}.")
    return lines + list(reasons.values())[:MOST_REASONS]
