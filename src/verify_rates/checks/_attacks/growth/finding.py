"""The outcome of a search, with its sentence and its evidence.

The search looks for a run above a claimed bound.  The bound is "contradicted" if such a run is verified, and
"consistent" if none was found, which is no proof.  It is "inconclusive" if a doubt remains, and "untested" if no run
was possible.  The witness is the stored counterexample, and the coverage says what the runs have tested.
"""

from dataclasses import dataclass, field
from typing import Literal

from verify_rates._support.plain_data import plain
from verify_rates.checks._attacks.growth.coverage import Coverage
from verify_rates.checks._attacks.growth.needed_constant import Need
from verify_rates.checks._base.records import Json, Values
from verify_rates.checks._base.verdicts import Check
from verify_rates.theory.claims import Claim

Outcome = Literal["contradicted", "consistent", "inconclusive", "untested"]


@dataclass(frozen=True)
class Finding:
    """What the runs say about a bound.

    Attributes
    ----------
    reason : the part of the sentence that says why a bound is contradicted, inconclusive or untested.
    check : the run above the bound, in verified arithmetic; ``replay`` repeats its witness against ``claim``.
    closest : where the largest ratio was found.
    needs : the unknown constants that the closest runs need, unless these kept growing.
    """

    outcome: Outcome
    sentence: str
    reason: str = ""
    coverage: Coverage = field(default_factory=Coverage)
    claim: Claim | None = None
    check: Check | None = None
    closest: Values = field(default_factory=dict)
    needs: tuple[Need, ...] = ()

    @property
    def witness(self) -> Json | None:
        return self.check.witness if self.check else None

    def to_data(self) -> Json:
        """Return plain data, with the same keys for every kind of search."""
        tested = self.coverage.to_data()
        return {"outcome": self.outcome, "sentence": self.sentence, "tested": tested, "witness": plain(self.witness)}


def untested(reason: str) -> Finding:
    """Return the finding that no run could test the bound, for this reason."""
    return Finding("untested", f"no run could test the bound: {reason}", reason)
