"""Run a claim's method on a recorded instance, if that instance lies in the claim's class."""

from dataclasses import replace

from verify_rates.checks._base.letters import bound_at, hyper_of
from verify_rates.checks._base.records import Arguments, Json, Values
from verify_rates.checks._by_worst_case.noisy_claims import as_recorded, unmet
from verify_rates.checks._by_worst_case.question import same, start_of, start_of_size, values_at
from verify_rates.checks._by_worst_case.scope import other_sizes
from verify_rates.checks._by_worst_case.starts import after_steps
from verify_rates.errors import UsageError
from verify_rates.solvers.measures import get_measure
from verify_rates.solvers.method import get_method
from verify_rates.theory._symbolic.assumptions.classes import get_class
from verify_rates.theory._symbolic.assumptions.inputs import exact_hypers
from verify_rates.theory._symbolic.reachable.invariants import period
from verify_rates.theory._worst_case.instances.instance import Instance
from verify_rates.theory._worst_case.question import statement_of
from verify_rates.theory.claims import Claim, Point

FIRST_ROUNDS = 3  # whose states are searched for a refutation


def run_on_instance(claim: Claim, point: Point, recorded: Point) -> tuple[float, float]:
    """The measure that the method reaches, and the claim's bound there.  Raises UsageError."""
    instance, values = instance_of(claim, point, recorded)
    return instance.replay(claim.method), bound_at(claim, values)


def instance_of(claim: Claim, point: Point, recorded: Point) -> tuple[Instance, Values]:
    """The instance with the claim's measures, and the claim's parameters there.  Raises UsageError."""
    instance = Instance.from_dict(dict(recorded))
    values, problem = _recorded_question(claim, point, instance.statement)
    problem = as_recorded(claim, values, problem, instance)
    if letters := unmet(claim, values, problem, instance):
        raise UsageError(
            f"the instance is no evidence against {claim.id}: "
            f"it may violate what the claim assumes of {' and '.join(letters)}."
        )
    _require_statement(claim, instance.statement, statement_of(claim.method, hyper_of(claim, values), **problem))
    return replace(instance, measure=get_measure(problem["measure"]), initial=problem["initial"]), values


def _recorded_question(claim: Claim, point: Point, stated: Point) -> tuple[Values, Arguments]:
    """As :func:`start_of`, from the start that an instance states, if the claim covers that start."""
    size = stated.get("initial_value")
    if isinstance(size, float) and size != 1 and size in other_sizes(claim, values_at(claim, point)):
        return start_of_size(claim, point, size)
    values, problem = start_of(claim, point)
    if claim.free is not True or stated.get("start") != "standard":
        return values, problem
    method = get_method(claim.method)
    hyper = exact_hypers(method, hyper_of(claim, values))
    allowed = [rounds * period(method, hyper) for rounds in range(FIRST_ROUNDS)]
    skipped = next((steps for steps in allowed if steps + problem["steps"] == stated.get("steps")), 0)
    return values, after_steps(problem | {"start": "standard"}, hyper, skipped)


def _require_statement(claim: Claim, stated: Point, wanted: Json) -> None:
    for name, value in wanted.items():
        if not _covers(name, value, stated.get(name)):
            raise UsageError(
                f"the instance is of another problem than {claim.id} there: "
                f"its {name} is {stated.get(name)!r}, not {value!r}."
            )


def _covers(name: str, wanted: object, stated: object) -> bool:
    """Whether an entry of the claim's statement allows that of the instance."""
    match name:
        case "coins":  # they follow from the method, and older instances do not record them
            return True
        case "functions" if _is_subclass(stated, wanted):
            return True
        case "n" if (wanted, stated) == ("any", 2):  # two workers refute a claim about any number
            return True
        case "mixing" | "zeta2_sup" if _is_narrower(stated, wanted):
            return True
    return same(stated, wanted)


def _is_narrower(stated: object, wanted: object) -> bool:
    """Whether an instance has a smaller limit than the wanted one, or eigenvalues inside the wanted range."""
    match stated, wanted:
        case float(limit), float(most):
            return limit <= most
        case [float(low), float(high)], [float(least), float(most)]:
            return least <= low <= high <= most
    return False


def _is_subclass(stated: object, wanted: object) -> bool:
    """Whether an instance has the wanted classes or smaller ones, with the same constants."""
    if isinstance(wanted, str):
        return stated == wanted or stated in get_class(wanted).contains
    if not (isinstance(wanted, dict) and isinstance(stated, dict)):
        return same(stated, wanted)
    if isinstance(wanted.get("class"), str):
        same_constants = all(same(stated.get(name, 0.0), wanted[name]) for name in wanted.keys() - {"class"})
        return same_constants and _is_subclass(stated.get("class"), wanted["class"])
    return stated.keys() == wanted.keys() and all(_is_subclass(stated[name], wanted[name]) for name in wanted)
