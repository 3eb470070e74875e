"""A bound of ``compare`` as a claim, so that it gets the search and the witnesses of ``check``.

``compare`` states a convergence bound in rounds, with a limit on the step size and further conditions; its class for
that is ``Law``.  ``claim_of_law`` restates it for N steps, and wraps it in O(...) if its constants are unknown.
``examine`` fixes the given hyper-parameters and searches that claim.  Its finding is "untested" if the runs cannot
follow the method, or if the bound is silent on the graph or on sampling.

So ``compare`` learns whether some run contradicts a bound that it uses.
"""

from collections.abc import Mapping
from dataclasses import replace
from functools import partial

import sympy as sp

from verify_rates.checks._attacks.growth.finding import Finding, untested
from verify_rates.checks._attacks.growth.search import search_claim
from verify_rates.checks._base.ignored_symbols import letters_of
from verify_rates.checks._base.mean_of_rounds import MEAN_OF_ROUNDS
from verify_rates.errors import Unsupported, UsageError
from verify_rates.solvers.method import Method, _NameOf, get_method
from verify_rates.theory._lyapunov.prove_theorem.statement import symbol
from verify_rates.theory._lyapunov.state_theorem.theorem import Theorem
from verify_rates.theory._time_complexity.law import ROUNDS, Law, renamed
from verify_rates.theory._time_complexity.theorem_law import law_of_theorem
from verify_rates.theory._timeline.tasks.periods import constants, words_used
from verify_rates.theory.claims import Claim, Setting

# The assumptions of a theorem that a claim can state, each with the values that mean the same in both.
CLAIMABLE: dict[str, list[object]] = {
    **{name: [symbol(name)] for name in ("L", "zeta2_sup", "delta", "omega")},
    **{name: [symbol(name), 0] for name in ("mu", "sigma2", "zeta2_star")},
    "functions": ["smooth", "smooth_strongly_convex"],
    "n": [symbol("n"), 1],
    "sampled": [symbol("m")],
    "mixing": [(-symbol("s"), symbol("s"))],
}


def examine(
    method: str | Method,
    law: Law,
    hyper: Mapping[str, float],
    topology: object = None,
    sampled: int | None = None,
) -> Finding:
    """Search for runs of the method above the bound, at all parameter values besides those that ``hyper`` fixes.

    A bound for gossip or for sampled workers is tested on all graphs or samples that it covers.  So ``topology`` and
    ``sampled`` only ask whether it is about them at all.
    """
    method = get_method(method)
    if law.theorem and (law.theorem.said.scale or "mask" in law.theorem.problem):
        return untested("exact runs do not follow a step that masks, clips, normalises or takes signs")
    try:
        claim = replace(law.claim, method=_NameOf(method)) if law.claim else claim_of_law(law, method)
        symbols = letters_of(claim).union(claim.lets, claim.domain)
        if "gossip" in words_used(method, constants(method, law.numbers)) and "rho" not in symbols:
            return untested("it does not say by rho which graphs it covers")
        if sampled is not None and symbols.isdisjoint({"sampled", "p"}):
            return untested("it says nothing about sampled workers")
        fixed = {name: value for name, value in (law.numbers | dict(hyper)).items() if name in method.hyper._fields}
        domain = {name: [value] for name, value in fixed.items() if name not in (*claim.lets, "gamma")}
        claim = replace(claim, domain={**claim.domain, **domain})
        return search_claim(claim, is_quick=law.claim is None and law.has_constants)
    except (Unsupported, UsageError) as reason:
        return untested(str(reason).rstrip("."))


def claim_of_law(law: Law, method: Method) -> Claim:
    """Restate a bound in rounds as a claim about N steps."""
    period = sp.sympify(law.steps_per_round({"H": sp.Symbol("H")}))
    # What the symbols of compare are called in a claim.  Its rho is the square of the mixing factor s.
    substitutions = {ROUNDS: sp.Symbol("N") / period, "D": sp.Symbol("R2"), "m": sp.Symbol("sampled")}
    substitutions["s"] = sp.sqrt(sp.Symbol("rho"))
    if law.unbiased:
        substitutions["delta"] = 1 / (1 + sp.Symbol("omega"))
    translate = partial(renamed, values=substitutions, others=sp.Symbol)
    relations = [sp.Le(sp.Symbol("gamma"), law.limit, evaluate=False), *law.conditions]
    # The bound may hold only from some round on.
    if law.first != 1:
        relations.append(sp.Ge(sp.Symbol(ROUNDS), law.first, evaluate=False))
    conditions = [one for one in map(translate, relations) if one is not sp.true]
    bound = str(translate(law.bound))

    is_convex = "mu" in law.letters or law.measure != "grad_norm"
    setting = Setting(
        functions="smooth_strongly_convex" if is_convex else "smooth",
        compressor=("unbiased" if law.unbiased else "contractive") if "delta" in law.settings else "",
        noise=sp.Eq(sp.Symbol("sigma2"), 0) not in conditions,
        shared_minimiser=sp.Eq(sp.Symbol("zeta2_star"), 0) in conditions,
        per_worker=True,
    )
    # ``take`` says which iterate the bound is about.  In a law, "mean" is the mean over the rounds.
    takes = {"mean_of_steps": "mean", "mean": "mean" if period == 1 else MEAN_OF_ROUNDS}
    return Claim(
        f"{method.name}.bound",
        f"The bound of {method.name}.",
        method=_NameOf(method),
        measure=law.measure,
        take=takes.get(law.take, law.take),
        bound=bound if law.has_constants else f"O({bound})",
        lets={name: str(translate(value)) for name, value in law.hyper.items() if not sp.S(value).is_number},
        when=tuple(f"{one.lhs} {one.rel_op} {one.rhs}" for one in conditions),
        setting=setting,
        source="derived",
    )


def claim_of_theorem(theorem: Theorem, method: Method) -> Claim:
    """Restate a theorem for constant steps as a claim about this method.  Unsupported if an assumption is lost."""
    if method._rewrite:
        raise Unsupported(
            f"a claim from a theorem on {method.name}, which a proof has rewritten for its compressor; "
            "leave the claim out, and the runs are checked against the bound of that method"
        )
    said, problem = theorem.said, theorem.problem
    has_usual_problem = all(value in CLAIMABLE.get(name, ()) for name, value in problem.items())
    has_usual_step = not (said.operators or said.states_conditions or said.scale or "others" in said.problem)
    has_clash = {"delta", "omega"} <= problem.keys() or {"m", "s"} & theorem.hyper.keys()
    if has_clash or not (has_usual_problem and has_usual_step and said.is_usual_measure):
        raise Unsupported("a claim with the assumptions of this theorem")
    law = law_of_theorem(theorem)
    claim = claim_of_law(law, method)
    workers = 1 if problem["n"] == 1 else "any"
    gossips = said.one_matrix or "mixing" in problem  # s is the root of rho only on a graph that does not change
    # A certificate may be older than a hyper-parameter, and is then about its default.
    later = {name: value for name, value in theorem.method.hyper._field_defaults.items() if name not in theorem.hyper}
    return replace(
        claim,
        lets={**{name: str(value) for name, value in (later | law.numbers).items()}, **claim.lets},
        when=claim.when if theorem.steps == 1 else (*claim.when, f"N % {theorem.steps} == 0"),
        setting=replace(claim.setting, functions=problem["functions"], n=workers, one_matrix=gossips),
    )
