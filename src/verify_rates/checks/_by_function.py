"""The part of ``check`` for theorems that are written as functions: choose them, and search each."""

import math
from collections.abc import Callable, Mapping, Sequence
from dataclasses import replace
from fnmatch import fnmatchcase
from functools import partial

from verify_rates._arguments.userfile import load_all
from verify_rates._support.lazy_imports import later
from verify_rates._support.progress import doing
from verify_rates._support.threads import one_thread
from verify_rates._work.processes import side_by_side
from verify_rates.checks._base.records import Json, Progress
from verify_rates.checks._theorem_functions.theorem import Theorem, collect_theorems, list_functions_of_let
from verify_rates.checks.reports._statements import make_result
from verify_rates.checks.reports.result import Result
from verify_rates.errors import UsageError
from verify_rates.theory.claims import Claim, collect

with later():
    from verify_rates.checks._attack_plan import budget
    from verify_rates.checks._theorem_functions.answer import Answer, explain
    from verify_rates.checks._theorem_functions.search.findings import Finding
    from verify_rates.checks._theorem_functions.search.schedule import Search
    from verify_rates.checks._theorem_functions.source import read_listings

FULL_SUITE = 6  # times the work

Wanted = str | Claim | Callable[..., object]


def split_off_theorems(wanted: Sequence[Wanted], files: Sequence[str]) -> tuple[list[Theorem], list[str | Claim]]:
    """Return the theorems that are asked for, and the rest.  "f.Lemma 2" asks for one statement of f."""
    modules = load_all(files)
    usual, every = collect_theorems(modules), collect_theorems(modules, every=True)
    claim_ids = [claim.id for module in modules for claim in collect(module)]
    if not (wanted or usual or claim_ids) and (names := list_functions_of_let(modules)):
        raise UsageError(f"{names[0]} is no theorem yet; mark it with @vr.theorem, and give all but `let` a default.")
    if not wanted:
        return list(usual.values()), []
    chosen: dict[str, Theorem] = {}
    rest: list[str | Claim] = []
    for entry in wanted:
        if isinstance(entry, Claim) or entry in claim_ids:
            rest.append(entry)  # an id is a text
        elif isinstance(entry, str):
            head, _, statement = entry.partition(".")
            names = [head] if head in every else [name for name in usual if fnmatchcase(name, head)]
            for name in names:
                earlier = chosen.get(name, every[name])
                chosen[name] = replace(earlier, only=(*earlier.only, statement or "*"))
            if not names or any(fnmatchcase(claim_id, entry) for claim_id in claim_ids):
                rest.append(entry)
        else:
            given = entry if isinstance(entry, Theorem) else Theorem(entry)  # type: ignore[arg-type]  # it checks that
            if chosen.setdefault(given.name, given) != given:
                raise UsageError(f"two theorems are called {given.name!r}; rename one, or check one at a time.")
    return list(chosen.values()), rest


def apply_options(
    theorems: list[Theorem], suite: str, attack: str | float | None, fix: Mapping[str, float] | None
) -> list[Theorem]:
    if fix and not theorems:
        raise UsageError("only a theorem that is written as a function has choices to fix; give a claim a grid.")
    theorems = [replace(theorem, fixed=fix or {}).fix(**{**theorem.fixed, **(fix or {})}) for theorem in theorems]
    if attack is not None and theorems:
        seconds, _ = budget(attack)
        if seconds == math.inf:
            raise UsageError("an attack on a theorem that is written as a function takes a time, such as 30s.")
        return [replace(theorem, seconds=seconds / len(theorems)) for theorem in theorems]
    factor = FULL_SUITE if suite == "full" else 1
    return [replace(theorem, seconds=factor * theorem.seconds) for theorem in theorems]


@one_thread()
def check_theorem(
    theorem: Theorem, settings: Json, jobs: int, progress: Progress, add: Callable[[Result], None]
) -> None:
    """Hand each result to ``add``.  After an interrupt or a mistake in the code, only refutations stand."""
    search = Search(theorem, settings["seed"])
    known = search.known
    refuted: list[str] = []

    def tell(finding: Finding) -> None:
        name = finding.statement.name
        if finding.is_refuted and name not in refuted:
            refuted.append(name)
            progress({"event": "refuted", "id": f"{theorem.name}.{name}", "message": explain(finding)})
        so_far = f"; refuted: {', '.join(refuted)}" if refuted else ""
        doing(f"searching {theorem.name}{so_far}", min(1, known.spent / theorem.seconds))

    is_complete = False
    try:
        search.run(partial(side_by_side, jobs=jobs, code=settings["files"]), tell)
        if known.mistake:
            raise UsageError(known.mistake)
        is_complete = True
    finally:
        findings = [finding for finding in known.select(theorem) if is_complete or finding.is_refuted]
        names = [statement.name for statement in known.statements]
        answer = Answer(theorem, findings, known.dropped, read_listings(theorem), names)
        for finding in findings:
            add(make_result(answer, finding, known.cpu_seconds / len(findings)))
