"""Which symbols of a claim its runs have tested.  A claim passes only on what was varied.

A theorem on many workers, long delays or bad conditioning is about how the error depends on n, tau or kappa.  If all
runs had about the same value of such a symbol, a wrong power would pass too, and ``why_no_pass`` says so.
Other symbols that never mattered are only named, by ``idle_symbols``.  ``tested`` is the search's record of its
runs: the range of each parameter, the terms of the bound and the limits on the step size that it has tested, and what
it has not tried.
"""

import math
from collections.abc import Iterator

from verify_rates.checks._attacks.growth.coverage import describe_unused_constant
from verify_rates.checks._attacks.growth.formulas import symbols_used_by
from verify_rates.checks._attacks.order_semantics import CURVATURE_RATIOS, HARDNESS, OrderReading
from verify_rates.checks._attacks.small_problems.space import factors_of_assumptions
from verify_rates.checks._base.arithmetic import NO_VALUE, comparisons, formula, names_in
from verify_rates.checks._base.records import Json, Numbers
from verify_rates.checks._base.stated_ranges import excludes
from verify_rates.theory._notation.printed_theorem import ACCURACY, LOGS
from verify_rates.theory.claims import Claim

# Over a narrower range, the usual slack of a bound covers a wrong power.  Nonlinear steps reach about 10 to 30.
LEAST_SPAN = 4.0
# For each parameter: a formula for how hard it makes the task, such as 1 + tau, and some values from moderate to
# extreme.
DIFFICULTIES = HARDNESS | {"mu": ("1/mu", CURVATURE_RATIOS)}  # the record has mu/L


def why_no_pass(claim: Claim, tested: Json) -> str:
    """Return a clause on the symbols that are the theorem's point and were not tested; empty if there are none.

    These include the factors of assumptions, such as the B of a growth condition, that no test problem made use of.
    """
    unused = [
        name for name in sorted(factors_of_assumptions(claim)) if describe_unused_constant(name) in tested["not_tried"]
    ]
    reasons = [*(f"{name} never mattered in one" for name in unused), *_describe_narrow_ranges(claim, tested)]
    return f"no run beat the bound, but {', and '.join(reasons)}" if reasons else ""


def idle_symbols(claim: Claim, tested: Json) -> list[str]:
    """Return the symbols that stand in no term and no step limit that the runs have tested."""
    terms = [term["term"] for term in tested["terms"] if term["is_tested"]]
    limits = [limit["limit"] for limit in tested.get("limits", []) if limit["is_tested"]]
    not_of_the_problem = {"N", "t", "pi", "gamma", ACCURACY, *claim.lets, *claim.exists, *claim.unknown_constants}
    return sorted(
        _symbols(claim) - symbols_used_by(claim, [*terms, *limits]) - not_of_the_problem - claim.exact_letters
    )


def unsettled_symbols(failed: Numbers, tested: Json) -> list[str]:
    """Return the parameters that were hard in a failed run, and whose powers a later search has not tested.

    If a step of 1/(L sqrt(tau)) diverges at tau = 9, an eighth of it may only have moved that beyond the runs.
    """
    terms = [term for term in tested["terms"] if term["is_tested"]]
    untested = {name for term in terms for name, ends in term["untested_letters"].items() if not ends}
    untested -= {name for term in terms for name in term["tested_letters"]}
    untested.discard("n")  # more workers make no step unstable
    return sorted(
        name for name in untested & HARDNESS.keys() & failed.keys() if _difficulty(name, failed[name]) >= LEAST_SPAN
    )


def _symbols(claim: Claim) -> set[str]:
    """Return the symbols of the bound and the conditions.  A plain range, such as ``mu > 0``, states no dependence."""
    conditions = [text for text in comparisons(claim.when) if len(names_in(text)) > 1 and " == " not in text]
    return symbols_used_by(claim, [claim.bound, *conditions]) - {"O", "C", LOGS}


def _describe_narrow_ranges(claim: Claim, tested: Json) -> Iterator[str]:
    """Yield a clause for each parameter whose difficulty hardly varied, although the claim allows more."""
    reading = OrderReading(claim)
    named = _symbols(claim)
    if "kappa" in named:
        named.add("mu")
    fixed = {*claim.lets, *claim.exists, *reading.hidden, *(["n"] if claim.setting.n != "any" else [])}
    for name in sorted(named & DIFFICULTIES.keys() - fixed):
        ends = tested["ranges"].get(name)
        if not ends:
            continue  # an equation ties it to other symbols
        easiest, hardest = sorted(_difficulty(name, end) for end in ends)
        _, usual_values = DIFFICULTIES[name]
        harder = [value for value in usual_values if _difficulty(name, value) >= LEAST_SPAN * easiest]
        if hardest < LEAST_SPAN * easiest and not all(excludes(reading.claim, name, value) for value in harder):
            low, high = ends
            values = f"was always {low:g}" if low == high else f"only went from {low:g} to {high:g}"
            yield f"{'mu/L' if name == 'mu' else name} {values}"


def _difficulty(name: str, value: float) -> float:
    """Return how hard this value makes the task, such as 1 + tau or 1/delta."""
    text, _ = DIFFICULTIES[name]
    try:
        return formula(text)({name: value})
    except NO_VALUE:  # as at mu = 0
        return math.inf
