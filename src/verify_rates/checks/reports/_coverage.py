"""What a check has and has not tried, in sentences that can go into a review."""

import math
from collections.abc import Iterator, Sequence

from verify_rates._support.lazy_imports import later
from verify_rates._support.lists import join_with_and
from verify_rates._support.significant_digits import count_in_words, rounded
from verify_rates.checks._base.records import Json
from verify_rates.checks._base.verdicts import Check, State, Verdict, _problem_in_words, kinds_in_words, shown
from verify_rates.checks.reports.result import Result
from verify_rates.theory._notation.worker_constants import not_varied
from verify_rates.theory.claims import COVERS

with later():
    from verify_rates.checks._attacks.growth.coverage import named_gaps
    from verify_rates.checks._attacks.growth.formulas import symbols_used_by
    from verify_rates.checks._attacks.tested_symbols import idle_symbols
    from verify_rates.checks._base import control
    from verify_rates.checks._base.arithmetic import formula
    from verify_rates.checks._base.ignored_symbols import letters_of
    from verify_rates.checks._by_runs.parabolas import values_of_witness
    from verify_rates.theory._quadratic.parabolas import Parabolas

OF_THE_GRADIENTS = {"G2", "zeta2", "zeta2_sup", "zeta2_affine"}  # the formulas of an instance do not show them
SHARP = 0.95  # of measured/bound
READING = "the conditions were read as"
FITTED = "the error of these runs is about "
ESSENTIAL = (  # how those clauses of a log begin that explain or qualify its verdict
    "O(...) was read",
    FITTED,
    "but ",
    "this is an estimate",
    "quadratics were not searched",
    READING,
    "the method and the problem share",
    "the full suite",
    "the count was read",
    "the search chose",
    "the search read",
    "the last failed attempt",
    "each of the ",
    "the condition '",
)


def essentials(result: Result) -> Iterator[str]:
    """The sentences of the log that a reader must not miss, apart from its first one."""
    _, *clauses = result.message.split("; ")
    if _is_proved(result):  # the proof names its own conditions
        clauses = [clause for clause in clauses if not clause.startswith((READING, "O(...)"))]
    clauses = [clause for clause in clauses if not clause.startswith(FITTED) or _fits_the_witness(result, clause)]
    return (f"{clause[0].upper()}{clause[1:]}." for clause in clauses if clause.startswith(ESSENTIAL))


def _fits_the_witness(result: Result, clause: str) -> bool:
    """Whether a formula that was fitted to other runs also gives about the value of the counterexample."""
    witness = result.witness
    if not witness or witness["kind"] != "parabolas":
        return False
    try:
        fitted = formula(clause.removeprefix(FITTED))(values_of_witness(result._as_refuted, witness))
    except KeyError, ArithmeticError, TypeError, ValueError:  # a schedule has no single value
        return False
    return math.isclose(fitted, float(witness["value"]), rel_tol=0.25)


def _is_proved(result: Result) -> bool:
    return bool(result.scope) and result.verdict is Verdict.CERTIFIED


def what_was_tried(result: Result, is_searched: bool) -> Iterator[str]:
    """Sentences in our letters.  ``is_searched`` says that the check has chosen its own points."""
    is_proved = is_searched and _is_proved(result)
    if result.verdict is Verdict.REFUTED:
        if is_searched:
            yield "The search ended at this counterexample, so it does not vouch for the rest of the bound."
    elif result.proof:
        yield f"It is also {result.proof}."
    elif not is_proved:
        yield from _of_a_search(result) if result.tested else _of_points(result)


def _of_a_search(result: Result) -> Iterator[str]:
    search = next(check for check in result.checks if check.tested)
    tested: Json = search.tested or {}
    yield from _closest_run(result, search)
    functions = dict.fromkeys(instance.partition(", where")[0] for instance in tested["instances"])
    ranges = [_searched_range(name, ends) for name, ends in tested["ranges"].items()]
    within = f", with {join_with_and(ranges)}" if ranges else ""
    if functions:
        yield f"Tried: {tested['runs']:,} runs on {join_with_and(functions)}{within}."
    if others := [check for check in result.checks if check.state is State.OK and check.bound is not None]:
        yield f"Also checked: {kinds_in_words(others)}{_chosen(result, others)}."
    if tested.get("notices_damage") and result.verdict is Verdict.CONSISTENT:
        yield f"As a control, the same runs refute the bound divided by {control.DAMAGE}."
    yield from _terms(result, tested["terms"])
    yield from _limits(tested.get("limits", []))
    yield from _idle(result, tested)
    left_out = _left_out(result, tested)
    where = " in the search" * bool(others)  # a worst case covers all functions of its class
    if result.claim.only_searched and not result.scope:
        yield f"It was only searched, since {result.claim.only_searched}."
    yield f"Not tried{where}: {join_with_and(['other functions', 'values outside these ranges', *left_out])}."
    if result.verdict is Verdict.CONSISTENT and not result.scope:
        yield "This is evidence, and no proof."


def blind_spots(result: Result) -> Iterator[str]:
    """Where a mistake could hide in a claim whose search has not refuted it."""
    if result.verdict is Verdict.REFUTED or result.proof or _is_proved(result):
        return
    if not (tested := result.tested):
        yield from _of_points(result)
        return
    spots = [spot for term in tested["terms"] for spot in _untested_in(result, term)]
    if slack := [one["limit"] for one in tested.get("limits", []) if not one["is_tested"]]:
        spots.append(_named("step limit", slack))
    spots += _left_out(result, tested)
    spots.append(f"other functions and values than those of its {tested['runs']:,} runs")
    yield f"Not tested by the search: {'; '.join(spots)}."
    yield from _idle(result, tested)
    if result.claim.only_searched and not result.scope:
        yield f"It was only searched, since {result.claim.only_searched}."


def is_mostly_untested(result: Result) -> bool:
    """Whether an order has passed although its runs tested fewer than half of the powers in its terms."""
    if not (result.claim.unknown_constants and result.tested) or result.scope or result.proof:
        return False
    tested = untested = 0
    for term in result.tested["terms"]:
        in_term = symbols_used_by(result.claim, [term["term"]]) & term["untested_letters"].keys()
        # Each term has one more power, that of N or of the step size, which is tested with the term itself.
        tested += len(term.get("tested_letters", ())) + term["is_tested"]
        untested += len(in_term) + (not term["is_tested"])
    return result.verdict is Verdict.CONSISTENT and untested > tested


def _idle(result: Result, tested: Json) -> Iterator[str]:
    if symbols := idle_symbols(result.claim, tested):
        yield f"No run tested {_named('symbol', symbols)}."


def _left_out(result: Result, tested: Json) -> list[str]:
    return [*named_gaps(tested["not_tried"]), *not_varied(result.claim.letters)]


def _untested_in(result: Result, term: Json) -> Iterator[str]:
    text = _without_constant(term["term"]) if "O(" in result.claim.bound else term["term"]
    if not term["is_tested"]:
        yield f"the term {text}"
        return
    parts = ["the numerical factor"] * (term["closest"] < SHARP and not result.claim.unknown_constants)
    for name, ends in term["untested_letters"].items():
        parts += [f"values beyond {_searched_range(name, ends)}"] if ends else []
    if unseen := [name for name, ends in term["untested_letters"].items() if not ends]:
        parts.append(f"the dependence on {join_with_and(unseen)}")
    if parts:
        yield f"{join_with_and(parts)} in {text}"


def _chosen(result: Result, checks: Sequence[Check]) -> str:
    """The points of these checks, unless the claim lists them."""
    return f", namely {join_with_and(f'({check.where})' for check in checks)}" if result.claim.chooses_points else ""


def _closest_run(result: Result, search: Check) -> Iterator[str]:
    """The run with all that is needed to compute its ratio again."""
    letters = dict(search.parameters)
    problem = _problem_in_words(letters.pop("problem", {}))
    if not problem or not search.tested:
        return
    if "mu" not in letters_of(result.claim):
        letters.pop("mu", None)
    if search.parameters["problem"]["name"] == "parabolas":
        constants = Parabolas.from_dict(search.parameters["problem"]).constants()
        letters |= {
            name: constants[name] for name in sorted(OF_THE_GRADIENTS & letters_of(result.claim) - {*result.claim.lets})
        }
        problem += "".join(f"; {term.name} = 0" for term in result.claim.setting.terms[1:])
    yield f"The closest run has {problem}; there {shown(letters)}."
    largest = float(search.tested.get("largest", search.lower))
    if not result.claim.unknown_constants:
        yield f"Its left side is {largest:.3g} times the bound."
    elif result.verdict is Verdict.INCONCLUSIVE:
        yield f"It needs a constant of about {largest:.2g}."


def _terms(result: Result, terms: Sequence[Json]) -> Iterator[str]:
    """Which terms decided the bound in a run that came close to it."""

    def text(term: Json) -> str:
        return _without_constant(term["term"]) if "O(" in result.claim.bound else term["term"]

    close = [term for term in terms if term["is_tested"]]
    far = [text(term) for term in terms if not term["is_tested"]]
    if close and not far and len(terms) > 1:
        yield f"Runs came close to each of the bound's {len(terms)} terms, and refute the bound without it."
    elif close and far:
        yield f"Runs came close to {_named('term', [text(term) for term in close])}."
    if far:
        yield f"No run near the bound needed {_named('term', far)}, so a mistake there could go unnoticed."
    for term in close:
        if narrow := [_searched_range(name, ends) for name, ends in term["untested_letters"].items() if ends]:
            yield f"The term {text(term)} was tested only for {join_with_and(narrow)}."
        if unseen := [name for name, ends in term["untested_letters"].items() if not ends]:
            yield f"In the term {text(term)}, the dependence on {join_with_and(unseen)} was not tested."
    loose = [text(term) for term in close if term["closest"] < SHARP]
    if loose and not result.claim.unknown_constants:
        yield f"No run attains {_named('term', loose)}, so a wrong numerical factor there could go unnoticed."


def _limits(limits: Sequence[Json]) -> Iterator[str]:
    """Which limits on the step size lie near steps with which the bound fails."""
    if sharp := [one["limit"] for one in limits if one["is_tested"]]:
        yield f"Runs tested {_named('step limit', sharp)}: with somewhat longer steps the bound fails."
    if slack := [one["limit"] for one in limits if not one["is_tested"]]:
        yield f"No run was sensitive to {_named('step limit', slack)}, so a mistake there could go unnoticed."


def _without_constant(term: str) -> str:
    """A term as it stands inside of ``O(...)``.

    >>> _without_constant("C*(F0/(gamma*N))"), _without_constant("C*(a + b)/(c + d)"), _without_constant("C*gamma")
    ('F0/(gamma*N)', '(a + b)/(c + d)', 'gamma')
    """
    rest = term.removeprefix("C*")
    depths = [rest.count("(", 0, end) - rest.count(")", 0, end) for end in range(1, len(rest))]
    is_enclosed = rest.startswith("(") and all(depths)
    return rest[1:-1] if is_enclosed else rest


def _of_points(result: Result) -> Iterator[str]:
    """For evidence at listed or chosen points, and for a result without the record of its search."""
    evidence = [check for check in result.checks if check.state is State.OK]
    if not evidence:
        return
    values: dict[str, list[float]] = {}
    for point in result.claim.grid:
        for name, value in point.items():
            if isinstance(value, int | float) and not isinstance(value, bool):
                values.setdefault(name, []).append(value)
    ranges = [_range(name, (min(listed), max(listed))) for name, listed in values.items()]
    attack = f", and an attack at {result.attack.points} further points" if result.attack else ""
    points = [check for check in evidence if check.bound is not None]
    where = f", with {join_with_and(ranges)}" if ranges else _chosen(result, points) if points else ""
    yield f"Tried: {kinds_in_words(evidence)}{where}{attack}."
    if result.scope:
        yield f"It is proved {result.scope}."
    elif result.claim.covers:
        yield f"Nothing else was left to try: {COVERS[result.claim.covers]}."
    else:
        yield f"Not tried: other parameter values{', apart from N' if result.horizon else ''}."


def _searched_range(name: str, ends: Sequence[float]) -> str:
    return _range("mu/L" if name == "mu" else name, ends)


def _range(name: str, ends: Sequence[float]) -> str:
    low, high = (count_in_words(int(end)) if end >= 1000 and end == int(end) else rounded(end, 3) for end in ends)
    return f"{name} = {low}" if low == high else f"{name} from {low} to {high}"


def _named(noun: str, items: Sequence[str]) -> str:
    return f"the {noun}{'s' * (len(items) > 1)} {join_with_and(items)}"
