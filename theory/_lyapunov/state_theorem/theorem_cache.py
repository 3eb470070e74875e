"""Theorems that were found are kept on disk, so that the same question needs no second search.

What is kept of a theorem is its certificate.  Whoever reads it lets the checker accept it again, for the method as it
is now.  The texts that only the search can give, such as its remarks and the written proof, are kept beside it.
"""

import os
from collections.abc import Callable
from dataclasses import dataclass

from verify_rates._support.lazy_imports import later
from verify_rates.solvers._kernels.cache_keys import values_key
from verify_rates.theory._lyapunov.rounds.round_question import statement_of
from verify_rates.theory._worst_case.question import WorstCaseQuestion

with later():
    from verify_rates.solvers._caching import code_digests, result_cache

VARIABLE = "VERIFY_RATES_KEEP_THEOREMS"
TOPIC = "theorems"


@dataclass(frozen=True)
class Shelf:
    """The place of one question's theorem and of its texts."""

    store: result_cache.Kept
    key: object

    def theorem(self) -> object | None:
        """What is kept; nothing vouches for it."""
        return self.store.find(self.key)

    def keep(self, theorem: object) -> None:
        """Keep it in place of an earlier one."""
        self.store.keep(self.key, theorem)

    def text[Data](self, certificate: object, name: str, write: Callable[[], Data]) -> Data:
        """A text that belongs to this certificate.  It is written at its first use."""
        return self.store.get([self.key, certificate, name], write)


def shelf_of(question: WorstCaseQuestion, take: str, *options: object) -> Shelf | None:
    """None if the environment says that nothing is to be kept.  ``options`` are all else that steers the search."""
    if os.environ.get(VARIABLE) == "0":
        return None
    method, measure = question.method, question.measure
    code = [code_digests.package_digest(), repr(code_digests.versions())]
    code += [code_digests.stamp_of_step(method, question.hyper)]
    code += [] if method.program.ours else [values_key(method.step)]
    code += [values_key(measure)] if callable(measure) else []
    asked = [statement_of(question, take), repr(question.setting), repr(question.hyper), *options]
    return Shelf(result_cache.Kept(" ".join(code), TOPIC), asked)
