"""What an answer says about its own limits: an empty bound, a search that was cut short, and numbers that stay."""

from collections.abc import Iterator, Sequence
from fractions import Fraction

from verify_rates.theory._lyapunov.find_theorem.parameters import TOO_MANY
from verify_rates.theory._lyapunov.find_theorem.stages import SearchResult
from verify_rates.theory._lyapunov.find_theorem.template import SAMPLED_FRACTION
from verify_rates.theory._lyapunov.find_theorem.time_budget import GAVE_UP, Stage
from verify_rates.theory._lyapunov.proof.rate_program import Take
from verify_rates.theory._lyapunov.state_theorem.monomials import ONE, ZERO, Monomial, factor
from verify_rates.theory._lyapunov.state_theorem.theorem import Theorem
from verify_rates.theory._symbolic.assumptions.sentences import listed
from verify_rates.theory._symbolic.vectors.hints import Hint

HALF = Fraction(1, 2)
BY_G2 = {  # what a squared gradient of at most G2 implies for each measure
    "grad_norm": factor("G2"),
    "grad_clipped": factor("G2"),
    "grad_clipped_entries": factor("G2"),
    "grad_l2": factor("G2", HALF),
    "grad_l1": factor("G2", HALF) * factor("d", HALF),
    "function_gap": Monomial({"G2": 1, "mu": -1}, HALF),
    "distance": Monomial({"G2": 1, "mu": -2}),
}
AT_LEAST_ONE = ("n", "H", "tau", "d", "1 + omega", "1 + omega_down")
NOT_RATIONAL = ("no rational function", "compares one with a number")  # parts of the prover's refusals


def _is_at_least_one(ratio: Monomial, theorem: Theorem) -> bool:
    """Whether each factor is, in the whole region.  L/mu counts as one factor."""
    shares = [name for name, one in theorem.parameters.items() if (one.low, one.high) == (ZERO, ONE)]
    at_most_one = {*shares, *(f"1 - {name}" for name in shares)}
    rest = ratio * Monomial({"L": -1, "mu": 1}) ** max(0, ratio.power("L"))
    return ratio.size >= 1 and all(
        name in (AT_LEAST_ONE if power > 0 else at_most_one) for name, power in rest.powers.items()
    )


def why_empty(theorem: Theorem) -> str:
    """Why any method would meet the bound.  Nothing if that is not seen."""
    trivial = BY_G2.get(theorem.measure.partition(".")[0])
    for term in theorem.bound.lasting:
        if trivial and _is_at_least_one(term / trivial, theorem):
            return (
                f"this bound is empty: it has the term {term.text(True)}, and the assumption on G2 alone gives "
                f"{trivial.text(True)} for any method that takes its gradients at x"
            )
    return ""


def about_growing_noise(theorem: Theorem) -> str:
    """The lemma for every H bounds noise_growth/H by noise_growth.  A proof in lemmas does not need it."""
    if not (theorem.sums_local_steps and theorem.problem.get("noise_growth")):
        return ""
    return "the order in H may not be the best: this proof does not average the growing noise over the local steps"


def about_time(stages: Sequence[Stage]) -> str:
    """The stages in which the time ran out, and how to give them more."""
    sought = listed([str(stage) for stage in stages])
    return (
        f"cut short: the time ran out in the search for {sought}, so more time may change this answer; {Hint.MORE_TIME}"
    )


def what_to_try(found: SearchResult, most: int | None = None) -> Iterator[str]:
    """For the parameters that stay numbers, all remedies or the ``most`` first ones.

    The reason for H or tau already names the line to change.
    """
    template = found.finding.template
    hypers = [name for name in template.question.hyper._fields if name not in ("H", "tau")]
    kept = [name for name in found.fixed if name not in ("H", "tau", "n", SAMPLED_FRACTION)]
    refused = [name for name in kept if any(words in found.fixed[name] for words in NOT_RATIONAL)]
    if refused:
        yield f"for {listed(refused)}, try a step that uses only +, -, * and / on parameters, and compares none"
    names = [name for name in kept if name not in refused]
    if not names:
        return
    lacked_time = any(GAVE_UP in found.fixed[name] or found.fixed[name] == TOO_MANY for name in names)
    rivals = [one.name for one in template.extra_parameters if one.name in hypers]
    several = [name for name in names if name in hypers]
    options = [str(Hint.LONGER_SEARCH)] * lacked_time
    options += [f"a step that has a fixed number in place of {' or '.join(rivals)}"] * bool(rivals)
    if len(several) > 1:
        options += [f"a step in which {listed(several)} are numbers or formulas of one of them"]
    options += [str(Hint.ONE_WORKER)] * (template.question.setting.n != 1)
    options += [str(Hint.NONCONVEX)] * (template.take is Take.LAST and not template.question.setting.others)
    options += ["other values, each of which may get its own theorem"]
    yield f"for {listed(names)}, try {'; or '.join(options[:most])}"
    if not (most or template.round.operators or template.question.setting.others):
        yield "if you know which bound to expect, state it as a claim: check then searches for a proof of that bound"
