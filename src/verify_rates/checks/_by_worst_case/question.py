"""The arguments of the worst case that a claim asks for, at one point of its grid of parameter values.

``values_at`` gives every letter (L, gamma, N and so on) its value there.  The initial measure V0 is 1, and so is R2, F0
or G0 if it is that measure.  ``start_of`` turns these values into the steps, the initial conditions, the measure and
the assumptions.  The start is "standard" for the method's own first state; a claim with ``free`` is about later states
too.  ``start_of_size`` asks the same for another size of the start, and ``contraction_at`` for a factor of contraction.
"""

import functools
import math
import numbers
from dataclasses import replace

from verify_rates._support.lazy_imports import later
from verify_rates.checks._base.ambiguous_symbols import reads_dimension
from verify_rates.checks._base.ignored_symbols import ignored, letters_in_texts, letters_of, symbols_in
from verify_rates.checks._base.letters import define, hyper_of, sample_of, words_of
from verify_rates.checks._base.mean_of_rounds import MEAN_OF_ROUNDS, over_rounds, stride_of
from verify_rates.checks._base.points import steps_of, whole
from verify_rates.checks._base.records import Arguments, Measure, NotApplicable, Numbers, Values
from verify_rates.checks._base.verdicts import RTOL_RUN
from verify_rates.checks._by_runs.membership import worse_letter
from verify_rates.checks._by_worst_case.scope import (
    START_LETTERS,
    falls_with_start,
    grows_with_start,
    with_start_of_size,
)
from verify_rates.errors import Unsupported, UsageError
from verify_rates.solvers._sums import require_names
from verify_rates.solvers.method import get_method
from verify_rates.theory._notation.numbers import number
from verify_rates.theory._sums import as_arguments, with_numbers
from verify_rates.theory._symbolic.assembly import deviations_idle
from verify_rates.theory._symbolic.assumptions.classes import get_class
from verify_rates.theory._symbolic.assumptions.inputs import exact_hypers
from verify_rates.theory._symbolic.reachable.invariants import start_of_runs
from verify_rates.theory._worst_case.question import assumed, question_of
from verify_rates.theory._worst_case.symbols import symbols_of
from verify_rates.theory.claims import COMPRESSORS, Claim, Point, letters_in

with later():
    from verify_rates.solvers.topologies import get_topology

# Letters that start at 1 in a worst case: the initial condition is "this measure is at most 1".
STARTS_AT_ONE = {"distance": "R2", "function_gap": "F0", "grad_norm": "G0"}
NOT_OF_A_CONTRACTION = ("G2", "zeta2_sup", "sigma2", "apart", "sampled")


def start_of(claim: Claim, point: Point) -> tuple[Values, Arguments]:
    """``(the values of the letters, the arguments of the worst case)`` at a parameter point."""
    values = values_at(claim, point)
    return values, _problem(claim, values)


def start_of_size(claim: Claim, point: Point, size: float) -> tuple[Values, Arguments]:
    """As :func:`start_of`, for a first state whose initial measures may be ``size`` times as large."""
    values = with_start_of_size(claim, values_at(claim, point), size)
    problem = _problem(claim, values)
    if isinstance(problem["initial"], list):  # the other conditions follow their letters
        first, *others = problem["initial"]
        problem["initial"] = [(*first[:-1], size), *others]
    return values, problem | {"initial_value": size, "start": "free" if claim.free == "any" else "standard"}


def contraction_at(claim: Claim, point: Point) -> tuple[Values, Arguments]:
    """As :func:`start_of`, for a contraction; Unsupported where it would ignore an assumption."""
    values = {"N": 1} | values_at(claim, point)
    problem = rate_question(claim, values)
    if of_the_start := START_LETTERS & letters_of(claim):
        raise Unsupported(f"a contraction that depends on {min(of_the_start)}: its factor holds for every start")
    unread = [*sorted(_assumptions(claim, values).keys() - problem.keys()), *ignored(claim, values, problem["n"])]
    if unread:
        raise Unsupported(f"a contraction with {'a topology (give rho)' if 'apart' in unread else unread[0]}")
    return values, problem


def rate_question(claim: Claim, values: Point) -> Arguments:
    """What the claim assumes, as far as a contraction reads it."""
    assumptions = _assumptions(claim, {"N": 1, **values})
    return {name: value for name, value in assumptions.items() if name not in NOT_OF_A_CONTRACTION}


def initial_of(claim: Claim) -> str | Measure:
    """The measure that is at most 1 at the start.  A bound with F0 or G0 alone chooses it; otherwise the claim does."""
    letters = symbols_in(claim.bound) & START_LETTERS
    named = [measure for measure, letter in STARTS_AT_ONE.items() if letters == {letter}]
    return named[0] if named and claim.initial == "distance" else claim.initial


def why_states_are_unknown(claim: Claim, values: Point) -> str:
    """Why it is not known which states runs reach; empty if it is known, or if the claim does not ask."""
    return _start(claim, values, _assumptions(claim, values))[1]


# --- the letters ---


def values_at(claim: Claim, point: Point) -> Values:
    """The letters at a grid point.  Those of the start are 1 where the initial condition says so, else unknown."""
    initial = initial_of(claim)
    at_one = {"V0", STARTS_AT_ONE.get(initial, "V0")} if isinstance(initial, str) else {"V0"}
    of_workers = _of_workers(claim, point)
    values = define(claim, {**dict.fromkeys(at_one, 1.0), **of_workers, **point})
    if of_workers and (reason := worse_letter(claim, of_workers, values)):
        raise NotApplicable(reason)
    listed = {name for other in claim.grid for name in other}
    if missing := sorted((letters_of(claim) & listed) - values.keys() - START_LETTERS):
        raise UsageError(f"claim {claim.id}: give {missing[0]} at every point of the grid.")
    for letter in sorted(START_LETTERS & values.keys()):
        # Another letter of the start may be given relative to the one that is 1.
        allowed = values[letter] == 1 if letter in at_one else bool(at_one & letters_of(claim))
        if not allowed:
            raise UsageError(
                f"claim {claim.id}: a grid must not set {letter}; "
                "a worst case starts with the claim's initial measure at 1."
            )
    return values


def _of_workers(claim: Claim, point: Point) -> Numbers:
    """The letters of a topology and of groups; UsageError where the point sets one of them to something else."""
    letters = {}
    if point.get("topology") is not None:
        letters["rho"] = get_topology(point["topology"], whole(claim, point.get("n"), "n", 2)).rho
    if point.get("groups") is not None:
        letters |= _of_groups(claim, point)
    for name, value in letters.items():
        if name in point and not same(point[name], value):
            raise UsageError(
                f"claim {claim.id}: a grid must not set {name} to {point[name]}; its workers have {value:.6g}."
            )
    return letters


def _of_groups(claim: Claim, point: Point) -> Numbers:
    """The means of L and mu are limits for those of the average function."""
    if not claim.setting.functions.isidentifier():
        raise Unsupported("the worst case of groups of workers: they take one class, and no sum")
    groups = assumed(get_method(claim.method), functions=claim.setting.functions, groups=point["groups"]).groups
    n = sum(group.n for group in groups)
    L_max = float(max(group.L for group in groups))
    mu_min = float(min(group.mu for group in groups))
    mean_L = float(sum(group.n * group.L for group in groups) / n)
    mean_mu = float(sum(group.n * group.mu for group in groups) / n)
    L, mu = (L_max, mu_min) if claim.setting.per_worker else (mean_L, mean_mu)
    letters = {"n": n, "L": L, "mu": mu, "L_max": L_max, "mu_min": mu_min}
    deltas = [float(group.delta) for group in groups if group.delta is not None]
    if len(deltas) == len(groups):
        letters["delta"] = min(deltas)
    return letters


def same(a: object, b: object) -> bool:
    """Whether plain data are equal, numbers up to rounding."""
    if isinstance(b, dict):
        return isinstance(a, dict) and a.keys() == b.keys() and all(same(a[name], b[name]) for name in b)
    if isinstance(b, list):
        return isinstance(a, list) and len(a) == len(b) and all(map(same, a, b))
    if isinstance(b, float) and isinstance(a, (int, float)):
        return math.isclose(a, b, rel_tol=RTOL_RUN)
    if isinstance(b, str):  # a name may carry its object
        return a == b
    return type(a) is type(b) and a == b


# --- the arguments ---


def _problem(claim: Claim, values: Point) -> Arguments:
    """The arguments of the worst case at these values."""
    assumptions = _assumptions(claim, values)
    measure = _with_letters(claim, claim.measure, values)
    problem = {
        "steps": steps_of(claim, values),
        "initial": _conditions(claim, values),
        "measure": measure,
        "take": claim.take,
        "start": _start(claim, values, assumptions)[0],
    }
    if claim.take == MEAN_OF_ROUNDS:
        problem |= _mean_of_rounds(claim, measure, hyper_of(claim, values))
    return _of_the_average(claim, values, problem | assumptions)


def _mean_of_rounds(claim: Claim, measure: str | Measure, hyper: Values) -> Arguments:
    """A worst case knows no rounds, so it gets a measure of the whole run.  That sees only the last step sizes."""
    stride = stride_of(claim.take, claim.method, hyper)
    if stride == 1:
        return {"take": "mean"}
    if callable(measure) and not all(isinstance(value, numbers.Real) for value in hyper.values()):
        raise Unsupported("the worst case of your own measure as a mean over rounds, if the method has a schedule")
    return {"take": "run", "measure": over_rounds(measure, stride)}


def _with_letters(claim: Claim, measure: str | Measure, values: Point) -> str | Measure:
    """The measure with the values of the letters that it asks for."""
    letters = letters_in(measure)
    if isinstance(measure, str) or not letters:
        return measure
    if missing := [name for name in letters if not isinstance(values.get(name), numbers.Real)]:
        raise UsageError(
            f"claim {claim.id}: the measure {measure.__name__} needs {missing[0]}; "
            "give it as a number in the grid or in lets."
        )
    return functools.wraps(measure)(functools.partial(measure, **{name: values[name] for name in letters}))


def _of_the_average(claim: Claim, values: Point, problem: Arguments) -> Arguments:
    """Ask about one function if the claim's class is that of the average, and averages of members may leave it."""
    functions = get_class(claim.setting.terms[0][1])
    of_workers = functions if problem["zeta2_star"] == 0 else functions.with_own_minimisers
    if claim.setting.per_worker or problem["n"] == 1 or of_workers.averages:
        return problem
    question = question_of(claim.method, hyper_of(claim, values), **problem)
    symbols = symbols_of(replace(question, setting=replace(question.setting, functions=functions)))
    has_errors = "sigma2" in problem or problem.get("compressor")
    if not has_errors and deviations_idle(symbols.world, symbols.aim, of_average=True):
        return problem | {"n": 1}
    if functions.averages:  # its instances are strongly convex, and so is their average
        return problem
    raise Unsupported(
        f"the worst case of workers that differ while their average is {claim.setting.terms[0][1]!r}; "
        "give per_worker=True or n=1"
    )


def _conditions(claim: Claim, values: Point) -> str | Measure | list[tuple[object, ...]]:
    """The initial conditions: the claim's measure, and those whose letters the point sets, such as F0."""
    first = _with_letters(claim, initial_of(claim), values)
    used = letters_of(claim) & values.keys()
    others = [(measure, letter) for measure, letter in STARTS_AT_ONE.items() if letter in used and measure != first]
    limits = [(first, 1.0), *((measure, float(values[letter])) for measure, letter in others)]
    if (others or falls_with_start(claim, values)) and not grows_with_start(claim, values):
        return [(measure, "==", limit) for measure, limit in limits]
    return [*limits] if others else first


def _assumptions(claim: Claim, values: Point) -> Arguments:
    """The arguments of the worst case that state the assumptions."""
    setting = claim.setting
    of_compressor = [COMPRESSORS[setting.compressor]] if setting.compressor else []
    needed = (*sorted(setting.letters - {"mu"}), *of_compressor)
    if missing := [letter for letter in needed if values.get(letter) is None]:
        raise UsageError(f"claim {claim.id}: give {missing[0]} at every point of the grid.")
    workers = _classes(claim, values)
    workers["n"] = _workers(claim, values)
    workers["compressor"] = {letter: values[letter] for letter in of_compressor} or None
    one_noisy_step = setting.noise and values.get("sigma2") and steps_of(claim, values) == 1 and workers["n"] != "any"

    assumptions: Arguments = {"functions": setting.functions}
    assumptions |= {"groups": values["groups"], "n": "any"} if values.get("groups") else workers
    assumptions["zeta2_star"] = 0.0 if setting.shared_minimiser else values.get("zeta2_star")
    if setting.objective is not None:
        assumptions["objective"] = setting.objective
    assumptions |= _mixing(claim, values) | sample_of(claim, values)
    for limit in ("G2", "zeta2_sup"):
        if values.get(limit) is not None and limit in letters_of(claim):
            assumptions[limit] = values[limit]
    if reads_dimension(claim, values, hyper_of(claim, values)):
        assumptions["d"] = whole(claim, values["d"], "d", 1)
    if one_noisy_step:
        assumptions["sigma2"] = values["sigma2"]
    return assumptions


def _classes(claim: Claim, values: Point) -> Arguments:
    """The classes with their constants at these values."""
    setting = claim.setting
    known = {"L": 1.0, "mu": 0.0, **values}
    require_names(get_method(claim.method), [term.name for term in setting.terms], "the functions of the setting")
    if setting.functions.isidentifier():
        return {"L": known["L"], "mu": known["mu"]}
    if unbound := sorted(({"L", "mu"} & letters_in_texts(claim)) - setting.letters - claim.lets.keys()):
        letter = unbound[0]
        raise UsageError(
            f"claim {claim.id}: no term has the constant {letter}; write {letter}={letter} in the class that has it."
        )

    def value_of(text: str) -> float:
        return known[text] if text in known else number(text, known)

    return as_arguments(with_numbers(setting.functions, value_of))


def _start(claim: Claim, values: Point, assumptions: Point) -> tuple[str, str]:
    """The start of the worst case.  If the states that runs reach are not known, it is "free", with the reason."""
    if not claim.free:
        return "standard", ""
    if claim.free == "any":
        return "free", ""
    method = get_method(claim.method)
    try:
        hyper = exact_hypers(method, hyper_of(claim, values))
        setting = assumed(method, **assumptions)
        return start_of_runs(method, hyper, setting, steps_of(claim, values), initial_of(claim)), ""
    except (UsageError, Unsupported) as reason:
        return "free", str(reason)


def _mixing(claim: Claim, values: Point) -> Arguments:
    """A topology's own matrix, or all with the contraction rho of squared distances."""
    if values.get("topology") is not None:
        return {"mixing": values["topology"], "apart": True}
    if values.get("rho") is not None and "gossip" in words_of(claim, values):
        return {"mixing": math.sqrt(values["rho"])}
    return {}


def _workers(claim: Claim, values: Point) -> int | str:
    """The number of workers at the point; NotApplicable if the claim is about another number."""
    if "n" not in values:
        return claim.setting.n
    n = whole(claim, values["n"], "n", 1)
    if claim.setting.n not in ("any", n):
        raise NotApplicable(f"the claim is about n = {claim.setting.n}, the point has {n} workers")
    return n
