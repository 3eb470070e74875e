"""The law of a method: its stored theorem, one that is searched, or the bound of a claim.

A *law* is a bound on the error after k rounds, with a limit on the step size.  It is a formula in *letters*, such as L,
sigma2, gamma and H, so it serves all their values.  A *claim* is a published or proposed theorem.  ``law_for`` takes
the claim if one is named, and else the first stored theorem that fits the fixed hyper-parameters.  If none fits,
``_searched`` proves a rate at one set of numbers, and tries to extend its proof to all parameters.
"""

import math
from collections.abc import Mapping
from typing import Any, NamedTuple, get_type_hints

import sympy as sp

from verify_rates.errors import Unsupported, found
from verify_rates.solvers._step_inspection import may_need_dimension
from verify_rates.solvers.method import Method, get_method
from verify_rates.theory._lyapunov.rate import rate
from verify_rates.theory._lyapunov.state_theorem.answer import RateFormula
from verify_rates.theory._lyapunov.state_theorem.theorem import Theorem
from verify_rates.theory._lyapunov.stored import CLASSES, stored_theorems
from verify_rates.theory._time_complexity.claim_law import law_of_claim
from verify_rates.theory._time_complexity.law import COUNTS, Law, renamed
from verify_rates.theory._time_complexity.theorem_law import law_of_theorem
from verify_rates.theory._timeline.tasks.periods import constants, words_used
from verify_rates.theory.claims import Claim, claims

ASKED = {"gamma": 0.005, "H": 2, "tau": 2}  # the search begins with a rate at these numbers
OF_VARIANTS = {"delays", "sampled"}  # assumptions about runs with further options
OF_WORDS: dict[str, dict[str, object]] = {
    "compress": {"compressor": {"delta": 0.5}},
    "gossip": {"mixing": 0.5},
    "masked": {"mask": 0.5},
}


class Sizes(NamedTuple):
    """Of the runs that a law is for: the workers, how many of them a step draws, and the dimension."""

    n: int = 4
    sampled: int | None = None
    d: int = 16


USUAL_SIZES = Sizes()


def law_for(
    method: str | Method,
    kind: str,
    hyper: Mapping[str, float] | None = None,
    claim: str | Claim | None = None,
    seconds: float | None = None,
    sizes: Sizes = USUAL_SIZES,
    any_delays: bool = False,
) -> Law:
    """The law for "strong" (strongly convex) or "nonconvex" functions.  Unsupported, with the reason, for none.

    ``hyper`` fixes hyper-parameters.  A search takes at most so many ``seconds`` of work; with 0 there is none.
    With ``any_delays``, each message may be late by up to tau steps, and only a stored theorem is taken.

    >>> law_for("local_sgd", "nonconvex").settings
    ('H',)
    """
    method = get_method(method)
    kind = found(kind, CLASSES, "kind of functions")
    fixed = {name: value for name, value in (hyper or {}).items() if name != "gamma"}
    constants(method, fixed)  # it refuses what the method does not take
    if claim is not None:
        return _of_claim(method, kind, fixed, claim)
    variants = set() if sizes.sampled is None else {"sampled"}
    variants |= {"delays"} if any_delays else set()
    for theorem in stored_theorems(method, kind):
        is_meant = OF_VARIANTS.intersection(theorem.problem) == variants and bool(theorem.problem.get("sigma2"))
        if is_meant and (law := law_at(theorem, _switches(method) | fixed, sizes)):
            return law
    if seconds == 0 or any_delays:
        raise Unsupported(f"no theorem for all parameters is stored for {method.name} here")
    return _searched(method, kind, fixed, seconds, sizes)


def law_at(theorem: Theorem, fixed: Mapping[str, float], sizes: Sizes) -> Law | None:
    """None if the theorem is about other hyper-parameters.  One that it ties to the sample may have that value."""
    letters = {name: sp.Integer(size) for name, size in {"n": sizes.n, **of_sample(theorem, sizes.sampled)}.items()}
    ties = {name: renamed(tie, letters) for name, tie in theorem.ties().items() if sizes.sampled}
    numbers = {name: tie for name, tie in ties.items() if name in fixed and tie.is_number}
    agreeing = {name for name, number in numbers.items() if math.isclose(number, fixed[name])}
    return law_of_theorem(theorem).with_hyper({name: value for name, value in fixed.items() if name not in agreeing})


def of_sample(theorem: Theorem | None, sampled: int | None) -> dict[str, int]:
    """The letters for the size of a sample."""
    if sampled is None:
        return {}
    letter = theorem.problem.get("sampled") if theorem else None
    return {"sampled": sampled} | ({letter.name: sampled} if isinstance(letter, sp.Symbol) else {})


def _switches(method: Method) -> dict[str, float]:
    """The defaults of whole numbers such as ``compressed``.  With another value, a theorem is about another step."""
    kinds = get_type_hints(method.hyper)
    defaults = method.hyper._field_defaults
    return {name: value for name, value in defaults.items() if kinds[name] is int and name not in COUNTS}


def _of_claim(method: Method, kind: str, fixed: Mapping[str, float], claim: str | Claim) -> Law:
    if isinstance(claim, str):
        catalogue = claims()
        claim = catalogue[found(claim, catalogue, "claim")]
    law = law_of_claim(claim, method)
    if kind == "nonconvex" and claim.setting.functions != "smooth":
        raise Unsupported(f"the claim {claim.id} is about convex functions")
    if (at_numbers := law.with_hyper(fixed)) is None:
        raise Unsupported(f"the claim {claim.id} is about other hyper-parameters")
    return at_numbers


def _searched(method: Method, kind: str, fixed: Mapping[str, float], seconds: float | None, sizes: Sizes) -> Law:
    if "gamma" not in method.hyper._fields:
        raise Unsupported(f"a theorem for all parameters needs a step size gamma, and {method.name} has none")
    hyper = {name: value for name, value in ASKED.items() if name in method.hyper._fields} | dict(fixed)
    problem: dict[str, Any] = {"n": 4, "sigma2": 1, **CLASSES[kind]}
    for word in words_used(method, constants(method, hyper)):
        problem |= OF_WORDS.get(word, {})
    if sizes.sampled is not None:
        problem |= {"n": sizes.n, "sampled": sizes.sampled}
    if may_need_dimension(method, constants(method, hyper)):
        problem["d"] = sizes.d
    at_numbers = rate(method, hyper, **problem)
    if not at_numbers.ok:
        raise Unsupported(f"{method.name} has no rate to begin with: {at_numbers.why}")
    formula = at_numbers.formula(seconds)
    if not (isinstance(formula, RateFormula) and formula.stated and formula.certificate):
        raise Unsupported(f"no theorem for all parameters was proved for {method.name}: {formula.why}")
    law = law_at(formula._of_search, fixed, sizes)  # at numbers, its smaller constants count
    if law is None:
        raise Unsupported(f"the theorem of {method.name} leaves out these hyper-parameters")
    return law
