"""What a search has learnt about a statement, and the verdict that follows."""

from dataclasses import dataclass, field
from typing import NamedTuple

from verify_rates.checks._theorem_functions.execution.cases import Case
from verify_rates.checks._theorem_functions.execution.trial import Statement
from verify_rates.checks._theorem_functions.search.confirmation import SUSPICIOUS_RATIO, Violation
from verify_rates.checks._theorem_functions.search.moves import DIMENSIONS

FEWEST_CASES = 50
LARGE_CONSTANT = 1e4  # gives no pass, but is no sign of a fault: a few unstable first steps need more
LEAST_RATIO = 0.01  # below it, a hundredth of the bound would have passed too
SAMPLED_EXCESS = 1.05  # a smaller ratio in samples counts as "about 1"
MOST_ROUNDING = 1e-7  # a larger excess is always looked at
WHOLE = -1  # in place of a term's number: the whole right side


class Growth(NamedTuple):
    """A family of cases, each with its choices and the constant that it needs."""

    values: list[dict[str, object]]
    constants: list[float]
    is_exact: bool
    parameter: str = ""  # the choice that drives the family, if it is known
    law: str = ""  # the powers along the family, as a clause


class Suspicion(NamedTuple):
    """A case that speaks against a statement, but could not be settled."""

    reason: str
    values: dict[str, object]


@dataclass
class Finding:
    statement: Statement
    cases: int = 0
    largest: dict[str, int] = field(default_factory=dict)  # of each size, in a case that reached the statement
    needed: dict[int, float] = field(default_factory=dict)  # the largest share of each term, with 80 digits
    estimated: dict[int, float] = field(default_factory=dict)  # the same from samples
    terms: int = 1
    has_positive_bound: bool = False
    violation: Violation | None = None
    larger_violation: Violation | None = None  # with no size at its lower limit
    has_tried_larger: bool = False
    growth: Growth | None = None
    suspicion: Suspicion | None = None
    is_formula: bool = False  # whether it is an order between two formulas, which needs no run
    open_directions: int = 0  # those in which rounding has left the comparison of these formulas open
    parameters: list[str] = field(default_factory=list)  # the numbers on which an order's constant must not depend
    hardest: tuple[float, dict[str, object]] = (0.0, {})  # a large hidden constant, and the choices that need it
    matched_powers: set[tuple[int, str]] = field(default_factory=set)  # terms and parameters with a level ladder
    starts: dict[tuple[int, int], tuple[float, Case]] = field(default_factory=dict)  # the best, by term and style
    lead: Case | None = None  # a violation that was seen on the way to another statement
    rounding: float = 0.0  # an excess up to this size has turned out to be rounding

    @property
    def is_refuted(self) -> bool:
        return self.violation is not None and not self.violation.doubt

    @property
    def is_flagged(self) -> bool:
        """Whether there is evidence against the statement."""
        return bool(self.violation or self.growth)

    @property
    def has_large_constant(self) -> bool:
        return self.statement.over is not None and self.reach(WHOLE) > LARGE_CONSTANT

    def list_untested(self, term: int) -> list[str]:
        return [name for name in self.parameters if (term, name) not in self.matched_powers]

    @property
    def is_mostly_untested(self) -> bool:
        """Whether runs have matched fewer than half of the powers, one for each term and parameter."""
        untested = sum(len(self.list_untested(term)) for term in range(self.terms))
        return not self.is_formula and 2 * untested > self.terms * len(self.parameters)

    def reach(self, term: int) -> float:
        return max(self.needed.get(term, 0.0), self.estimated.get(term, 0.0))

    @property
    def weakness(self) -> str:
        """Why the search is too weak for a pass; empty if it is not."""
        if self.suspicion:
            return self.suspicion.reason
        if self.has_large_constant:
            return f"its hidden constant would have to exceed {self.reach(WHOLE):.2g}, but no steady growth was found"
        if self.open_directions:
            return "rounding left some directions open; constants such as 2**0.5 or 1 - 0.9 can cause that"
        if self.is_formula:
            return ""
        if self.cases < FEWEST_CASES:
            sides = "two finite sides" if self.statement.over is None else "a positive bound and a finite left side"
            return f"only {self.cases} cases gave it {sides}"
        if stuck := [name for name, size in self.largest.items() if size <= 1 and name not in DIMENSIONS]:
            return f"no case with {stuck[0]} > 1 reached it"
        is_exceeded = self.needed.get(WHOLE, 0) > 1 + MOST_ROUNDING or self.reach(WHOLE) > SUSPICIOUS_RATIO
        if self.statement.over is None and is_exceeded:
            return "some runs exceeded the bound, but could not be confirmed"
        if self.statement.over is None and self.has_positive_bound and self.reach(WHOLE) < LEAST_RATIO:
            return f"the left side reached only {self.reach(WHOLE):.2g} times the bound"
        return ""

    def keep(self, violation: Violation) -> None:
        """Prefer a certain violation, then an exact one, then a small one."""

        def rank(one: Violation) -> tuple[bool, bool, int, int]:
            return bool(one.doubt), bool(one.samples), sum(one.sizes.values()), len(one.case)

        if violation.is_clear:
            self.violation = min(self.violation or violation, violation, key=rank)
        elif not self.suspicion:
            sides = violation.sides
            reason = f"one case gave {sides.left:.4g} against the bound {sides.right:.4g}, but {violation.doubt}"
            self.suspicion = Suspicion(reason, violation.values)

    def merge(self, other: Finding) -> None:
        """Add what a task has found."""
        self.cases += other.cases
        self.terms = max(self.terms, other.terms)
        self.has_positive_bound |= other.has_positive_bound
        self.rounding = max(self.rounding, other.rounding)
        self.largest |= {name: size for name, size in other.largest.items() if size >= self.largest.get(name, size)}
        for own, new in ((self.needed, other.needed), (self.estimated, other.estimated)):
            own.update({term: share for term, share in new.items() if share > own.get(term, -1)})
        self.starts |= {key: start for key, start in other.starts.items() if start[0] >= self.starts.get(key, start)[0]}
        if other.violation:
            self.keep(other.violation)
        self.larger_violation = self.larger_violation or other.larger_violation
        self.has_tried_larger |= other.has_tried_larger
        self.growth = self.growth or other.growth
        self.suspicion = self.suspicion or other.suspicion
        self.hardest = max(self.hardest, other.hardest, key=lambda pair: pair[0])
        self.matched_powers |= other.matched_powers
        self.lead = self.lead or other.lead
