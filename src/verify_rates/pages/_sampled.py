"""How a report shows that a claim's steps draw some of the workers."""

from __future__ import annotations

from contextlib import suppress

from verify_rates.browse.readings import sample_hyper
from verify_rates.checks.base.ignored import letters_in_texts
from verify_rates.checks.reports._paper_letters import in_paper_letters
from verify_rates.errors import Unsupported, UsageError
from verify_rates.pages.methods import PROBABILITY
from verify_rates.solvers._sampling import SAMPLING_WORDS
from verify_rates.solvers.kinds import every_word
from verify_rates.solvers.method import Method, methods
from verify_rates.solvers.traced.graph import Untraceable
from verify_rates.theory.claims import Claim


def draws_workers(claim: Claim) -> bool:
    """Whether the claim has the letter ``sampled``, and leaves its meaning to the check."""
    method = methods().get(claim.method)
    if method is None or claim.check or claim.not_checkable or "sampled" in method.hyper._fields:
        return False
    return "sampled" in letters_in_texts(claim).union(claim.lets, claim.domain, *claim.grid, *claim.runs)


def means_are_sampled(claim: Claim, method: Method) -> bool:
    """Whether the averages run over the drawn workers.  Otherwise ``sample`` and ``each`` see them."""
    defaults = method.hyper._field_defaults
    for name in filter(PROBABILITY.fullmatch, method.hyper._fields):
        is_default = claim.lets.get(name, "").strip() == f"{defaults.get(name, -1):g}"
        if not is_default and name in letters_in_texts(claim).union(claim.lets, *claim.grid, *claim.runs):
            return False
    with suppress(Untraceable, Unsupported, UsageError):
        return SAMPLING_WORDS.isdisjoint(every_word(method, sample_hyper(method.hyper)))
    return False


def sampling(claim: Claim) -> str:
    """The assumption, in the paper's letters."""
    size, n = (in_paper_letters(claim, letter) for letter in ("sampled", "n"))
    drawn = f"a set of the size sampled from the {n} workers" if size == "sampled" else f"{size} of the {n} workers"
    return f"each step draws {drawn}, uniformly, without replacement and independently of the past"
