"""How a report shows that a claim's steps draw some of the workers."""

from collections.abc import Mapping
from contextlib import suppress

import numpy as np

from verify_rates._browse.applicability import sample_hyper
from verify_rates.checks._base.ignored_symbols import letters_in_texts
from verify_rates.checks._base.verdicts import RTOL_RUN
from verify_rates.checks.reports._paper_letters import in_paper_letters
from verify_rates.errors import Unsupported, UsageError
from verify_rates.problems import get_problem
from verify_rates.solvers._engine.run import simulate
from verify_rates.solvers._sampling import SAMPLING_WORDS
from verify_rates.solvers._step_inspection import every_word
from verify_rates.solvers._tracing.graph import Untraceable
from verify_rates.solvers.method import Method, methods
from verify_rates.theory.claims import Claim

WORKERS, DRAWN = 5, 2  # of the run that compares two ways to write a step


def draws_workers(claim: Claim) -> bool:
    """Whether the claim has the letter ``sampled``, and leaves its meaning to the check."""
    method = methods().get(claim.method)
    if method is None or claim.check or claim.not_checkable or "sampled" in method.hyper._fields:
        return False
    return "sampled" in letters_in_texts(claim).union(claim.lets, claim.domain, *claim.grid, *claim.runs)


def samples_by_p(method: Method) -> bool:
    """Whether its parameter p lets the step draw workers by itself."""
    hyper = sample_hyper(method.hyper)
    if "p" not in hyper._fields:
        return False
    with suppress(Untraceable, Unsupported, UsageError):
        return not SAMPLING_WORDS.isdisjoint(every_word(method, hyper._replace(p=DRAWN / WORKERS)))
    return False


def means_are_sampled(claim: Claim, method: Method) -> bool:
    """Whether the step can be written with averages over the drawn workers.

    That holds if it does not sample by itself.  If it does so with the probability p, which the check sets to the share
    of the drawn workers, it holds where p = 1 with such averages gives the same run.
    """
    hyper = sample_hyper(method.hyper)
    with suppress(Untraceable, Unsupported, UsageError):
        if not SAMPLING_WORDS.isdisjoint(every_word(method, hyper)):
            return False
        if not samples_by_p(method) or claim.lets.get("p", "").strip() == "1":
            return True
        own, of_means = (_distances(method, hyper._asdict() | {"p": p}) for p in (DRAWN / WORKERS, 1))
        return bool(np.allclose(own, of_means, rtol=RTOL_RUN, atol=0))
    return False


def _distances(method: Method, hyper: Mapping[str, float]) -> np.ndarray:
    """Of a short run on workers that differ."""
    problem = get_problem("quadratic", n=WORKERS, d=2, mu=0.1, zeta2_star=1, common=False)
    hyper = {**hyper, "gamma": 0.1, **({"H": 2} if "H" in hyper else {})}
    run = simulate(method, problem, hyper, steps=8, sampled=DRAWN, measures=("distance",), engine="numpy")
    return run.values["distance"]


def sampling(claim: Claim) -> str:
    """The assumption, in the paper's letters."""
    size, n = (in_paper_letters(claim, letter) for letter in ("sampled", "n"))
    drawn = f"a set of the size sampled from the {n} workers" if size == "sampled" else f"{size} of the {n} workers"
    return f"each step draws {drawn}, uniformly, without replacement and independently of the past and of its noise"
