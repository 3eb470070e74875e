"""Store a counterexample to a statement, and confirm it again."""

from dataclasses import replace

from verify_rates.checks._base.records import Json
from verify_rates.checks._theorem_functions.answer import Answer
from verify_rates.checks._theorem_functions.execution.trial import Sides
from verify_rates.checks._theorem_functions.search.confirmation import Violation, confirm
from verify_rates.checks._theorem_functions.search.runner import MOST_OUTCOMES, MOST_WORK, Runner
from verify_rates.checks._theorem_functions.source import refuse_own_chance
from verify_rates.checks._theorem_functions.theorem import Theorem
from verify_rates.errors import UsageError


def to_witness(answer: Answer, name: str, violation: Violation) -> Json:
    """``case`` and ``seed`` replay it.  ``values``, ``assumptions`` and ``code`` are for readers, and never run."""
    return {
        "kind": "function",
        "theorem": answer.theorem.name,
        "name": name,
        "value": violation.sides.left,
        "bound": violation.sides.right,
        "relation": "<=",
        "case": [[choice, list(index), value] for (choice, index), value in violation.case.items()],
        "fixed": dict(answer.theorem.fixed),
        "seed": violation.seed,
        "values": violation.values,
        "assumptions": answer.assumptions,
        "code": "\n\n".join(listing.text for listing in answer.listings),
    }


def repeat_witness(witness: Json, theorem: Theorem) -> tuple[Sides, bool]:
    """Return the sides in the stored case, and whether they refute the theorem as it is typed now."""
    try:
        case = {(str(choice), tuple(index)): float(value) for choice, index, value in witness["case"]}
        name, seed, fixed = str(witness["name"]), int(witness["seed"]), {**witness["fixed"], **theorem.fixed}
    except (KeyError, TypeError, ValueError, OverflowError) as error:
        raise UsageError(f"the witness of {witness['claim']} is damaged: {type(error).__name__} {error}.") from None
    refuse_own_chance(theorem)
    runner = Runner(replace(theorem, fixed=fixed))
    run = runner.attempt(case, MOST_WORK, seeds=range(16), outcomes=MOST_OUTCOMES)
    if not run or not run.sides(name) or run.trial.statements[name].over is not None:
        reason = next(iter(runner.dropped), f"it states no bound called {name}")
        raise UsageError(f"the witness lies outside of {theorem.name}: {reason}.")
    found = confirm(runner, case, name, seed)
    return (found.sides, not found.doubt) if found else (run.worst(name), False)
