"""The least added assumption with which a refuted claim survives.  A paper may state it in its prose."""

from collections.abc import Callable, Iterator
from dataclasses import replace
from typing import NamedTuple

from verify_rates.checks._attacks.growth.formulas import symbols_used_by
from verify_rates.checks._attacks.order_semantics import HETEROGENEITY
from verify_rates.checks._base.arithmetic import hides_a_constant, names_in
from verify_rates.checks._base.pieces.problem import Small
from verify_rates.checks._base.records import Json
from verify_rates.checks._base.verdicts import PASSES, Check, judge
from verify_rates.errors import Unsupported, UsageError
from verify_rates.solvers.method import get_method
from verify_rates.theory._notation.paper_notation import WHOLE_ROUNDS, Texts
from verify_rates.theory._notation.printed_theorem import ACCURACY
from verify_rates.theory._quadratic.parabolas import Parabolas
from verify_rates.theory._worst_case.instances.instance import Instance
from verify_rates.theory.claims import Claim, Point


class Added(NamedTuple):
    """An assumption in words, as it is typed, and the claim with it."""

    words: str
    typed: str
    claim: Claim


def missing_assumption(claim: Claim, witness: Json, evidence: Callable[[Claim], list[Check]]) -> str:
    """A sentence with a question; empty if the claim is refuted with each assumption that the witness violates."""
    for words, typed, narrower in _violated(claim, witness):
        try:
            survives = judge(narrower, evidence(narrower)) in PASSES
        except Unsupported, UsageError:
            continue
        if survives:
            return f"With {words} ({typed}) no counterexample was found: does the source assume that?"
    return ""


def _violated(claim: Claim, witness: Json) -> Iterator[Added]:
    """The mildest first.  A source whose bound has a term for something does not assume it away."""
    in_the_bound = symbols_used_by(claim, [claim.bound, *(text for text in claim.when if ACCURACY in names_in(text))])
    has_heterogeneity = bool(claim.assume) or not in_the_bound.isdisjoint(HETEROGENEITY)
    point, problem = witness["point"], _problem_of(witness)

    def with_condition(words: str, condition: str) -> Added:
        return Added(words, condition, replace(claim, when=(*claim.when, condition)))

    of_the_step = tuple(text for text in claim.when if "gamma" in names_in(text))
    if claim.steps and "gamma" in point and "gamma" not in in_the_bound:  # no count holds for ever shorter steps
        when = tuple(text for text in claim.when if text not in of_the_step or not hides_a_constant(text))
        tuned = replace(claim, when=when, exists={"gamma": of_the_step})
        yield Added("a suitable step size", f"exists={{'gamma': {' and '.join(of_the_step)!r}}}", tuned)
    if defaults := _left_defaults(claim, point):
        typed = {name: str(value) for name, value in defaults.items()}
        yield Added("the method's defaults", f"lets={typed}", replace(claim, lets={**typed, **claim.lets}))
    has_rounds = "H" in get_method(claim.method).hyper._fields and {"H", "N"} <= point.keys()
    if has_rounds and point["N"] % point["H"]:
        yield with_condition("whole rounds", WHOLE_ROUNDS)
    if problem.minimisers_differ and not has_heterogeneity and claim.setting.functions == "smooth_strongly_convex":
        shared = replace(claim, setting=replace(claim.setting, shared_minimiser=True))
        yield Added("a minimiser that all workers share", "shared_minimiser=True", shared)
    if problem.functions_differ and not has_heterogeneity:
        yield with_condition("identical functions", "zeta2_sup == 0")
    if point.get("sampled", problem.n) < problem.n and "sampled" not in in_the_bound:
        yield with_condition("all workers in every round", "sampled == n")


def _left_defaults(claim: Claim, point: Point) -> dict[str, float]:
    """The defaults that the claim does not speak of, if the witness has left one."""
    named = Texts(claim.bound, claim.lets, claim.when).names | {*claim.lets, *claim.domain}
    defaults = get_method(claim.method).hyper._field_defaults
    unnamed = {name: value for name, value in defaults.items() if name not in named}
    return unnamed if any(point.get(name, value) != value for name, value in unnamed.items()) else {}


class _Workers(NamedTuple):
    n: int
    functions_differ: bool
    minimisers_differ: bool


def _problem_of(witness: Json) -> _Workers:
    """Where the witness does not show that the workers are alike, they may differ."""
    point = witness["point"]
    if witness["kind"] == "parabolas":
        problem = Parabolas.from_dict(point["problem"])
        return _Workers(problem.n, not problem.alike, bool(problem.zeta2_star))
    if witness["kind"] == "small":
        small = Small.from_dict(point["problem"])
        return _Workers(small.n, small.differ, bool(small.apart.any()))
    n = point.get("problem", point).get("n", 2)
    instance = witness.get("instance")
    may_differ = (
        n != 1 and witness["kind"] != "plane" and (not instance or Instance.from_dict(instance).dimension[1] > 0)
    )
    return _Workers(n, may_differ, may_differ and point.get("zeta2_star") != 0)
