"""Every way in which a check replaces a claim's question by another one, and what the answer may then decide."""

import enum
import math
from dataclasses import replace

from verify_rates.checks._base.verdicts import PART, Check


class Direction(enum.Enum):
    """How the solved problem lies to the claim's."""

    WIDER = "it has more instances, so only its upper bound counts"
    NARROWER = "it has fewer instances, so only its lower bound counts"


class Reduction(enum.Enum):
    """A question that stands in for the claim's.  A sample of instances is narrower: it gives at most "consistent"."""

    RELAXED = Direction.WIDER, "the program's conditions are necessary only, and no instance is known"
    IGNORED_LETTER = Direction.WIDER, "the claim limits a parameter that the program does not have"
    LINEAR_RELATIONS = Direction.WIDER, "all states with the linear relations of a run, for those that runs reach"
    ANY_STATE = Direction.WIDER, "all states, for those that runs reach"
    DECLARED_PART = Direction.NARROWER, "the claim says that its grid covers a part"
    LISTED_WORKERS = Direction.NARROWER, "the point's own groups or graph"
    FURTHER_ASSUMPTION = Direction.NARROWER, "no noise, one mixing matrix, or constants for every worker"
    SOME_STARTS = Direction.NARROWER, "a start of one size or at one time, or a smaller class"

    def __init__(self, direction: Direction, meaning: str) -> None:
        self.direction = direction
        self.meaning = meaning


def reduced(check: Check, reduction: Reduction, remark: str = "") -> Check:
    """The check without what the reduction cannot show.

    >>> exact = Check("worst case", {}, 1.0, 2.0, 2.1, proves=True)
    >>> reduced(exact, Reduction.ANY_STATE).lower, reduced(exact, Reduction.SOME_STARTS).proves
    (-inf, False)
    """
    check = check.with_remark(remark)
    if reduction.direction is Direction.WIDER:
        return replace(check, lower=-math.inf, witness=None)
    # An upper bound below a value that the claim says is reached refutes it only for the whole class,
    # or for the point's own workers.
    keeps_upper = check.relation == "<=" or reduction is Reduction.LISTED_WORKERS
    return replace(check, kind=PART, proves=False, upper=check.upper if keeps_upper else math.inf)
