"""A bound on a mean that counts only the first step of each round, as the proved theorems have it."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass

from verify_rates.checks.base.arithmetic import formula
from verify_rates.theory.claims import Claim


@dataclass(frozen=True)
class MeanOfRounds(Claim):
    """Only runs on parabolas read its mean so.  ``period`` is a formula for the steps of a round."""

    period: str = "1"

    def steps_of_a_round(self, values: Mapping[str, float]) -> int:
        return int(formula(self.period)(values))
