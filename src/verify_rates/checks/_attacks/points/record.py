"""What an attack has found so far.  It is plain data, so that a result can hold it and a later attack can resume it.

An attack searches a claim's parameters for a counterexample in several ways, such as by exact worst cases and by runs.
A ``Front`` records the progress of one of these searches.  An ``Attack`` holds them all, with the counterexample if
there is one.  The names of the fields are the keys of stored reports.
"""

import math
from dataclasses import asdict, dataclass, field
from typing import Self

from verify_rates._support.plain_data import plain
from verify_rates.checks._base.records import Json, Numbers, Values
from verify_rates.checks._base.verdicts import Check, check_from, restored, shown


@dataclass
class Front:
    """The progress of one search.

    Attributes
    ----------
    arena, domain : how it measures the claim, and over which ranges, in words.
    drawn : the number of candidates so far.
    points, undecided : how many of them were decided, and how many had no reliable answer.
    ratio, at : the largest measured/bound, and its point.
    spent, over : the seconds so far, and whether the search has ended.
    steps : the most steps that are affordable.
    trouble : the first point without a reliable answer, and why.
    peaks : for each region its largest ratio and that point.  The search goes on near these.
    seen : checksums of the points that were tried, so that none counts twice.
    terms : for each term that was the bound's largest somewhere, the highest ratio there.
    """

    arena: str
    domain: str
    drawn: int = 0
    points: int = 0
    undecided: int = 0
    ratio: float = 0.0
    at: Values = field(default_factory=dict)
    spent: float = 0.0
    over: bool = False
    steps: float = math.inf
    trouble: str = ""
    peaks: dict[str, tuple[float, Values]] = field(default_factory=dict)
    seen: list[int] = field(default_factory=list)
    terms: Numbers = field(default_factory=dict)

    def note_ratio(self, ratio: float, point: Values) -> None:
        if ratio > self.ratio:
            self.ratio = ratio
            self.at = point

    def note_term(self, term: str, ratio: float) -> None:
        if term:
            self.terms[term] = max(ratio, self.terms.get(term, 0.0))

    def note_undecided(self, point: Values, reason: str) -> None:
        self.undecided += 1
        self.trouble = self.trouble or f"at {shown(point)} ({reason})"


@dataclass
class Attack:
    """What an attack has found so far.

    Attributes
    ----------
    fronts : one for every search, with its domain, its number of points and the largest ratio.
    beaten : where the claim is false, shrunk to round numbers.
    border : one sentence on the condition under which no violation was found.
    check : the refutation at ``beaten``, with its witness.
    tested : one sentence on which terms of the bound were ever the largest.
    """

    fronts: list[Front]
    beaten: Values = field(default_factory=dict)
    border: str = ""
    check: Check | None = None
    tested: str = ""

    @property
    def terms(self) -> Numbers:
        """The terms of the bound that were the largest somewhere, each with the highest measured/bound there."""
        pairs = [pair for front in self.fronts for pair in front.terms.items()]
        return dict(sorted(pairs, key=lambda pair: pair[1]))

    @property
    def worst(self) -> Front | None:
        """The search with the largest measured/bound."""
        return max((front for front in self.fronts if front.points), key=lambda front: front.ratio, default=None)

    @property
    def ratio(self) -> float:
        return self.worst.ratio if self.worst else 0.0

    @property
    def points(self) -> int:
        return sum(front.points for front in self.fronts)

    @property
    def over(self) -> bool:
        return bool(self.beaten) or all(front.over for front in self.fronts)

    @property
    def spent(self) -> float:
        return sum(front.spent for front in self.fronts)

    @property
    def sentence(self) -> str:
        """The result of the attack in one sentence."""
        if self.beaten:
            parts = [f"false at {shown(self.beaten)}", self.border]
        elif worst := self.worst:
            largest = f"largest measured/bound {worst.ratio:.6g} at {shown(worst.at)}" if worst.at else ""
            parts = [self._describe_searches(worst), largest, self.tested, self._describe_undecided()]
        else:
            parts = ["no point of its domain was decided", self._describe_undecided()]
        return "; ".join(filter(None, parts))

    def _describe_searches(self, worst: Front) -> str:
        others = [front for front in self.fronts if front.points and front is not worst]
        more = [f"nor in {front.points} more {front.arena.replace('case', 'cases')}" for front in others]
        return ", ".join([f"no violation at {worst.points} points ({worst.arena}: {worst.domain})", *more])

    def _describe_undecided(self) -> str:
        troubled = [front for front in self.fronts if front.undecided]
        if not troubled:
            return ""
        return f"undecided points: {sum(front.undecided for front in troubled)}, first {troubled[0].trouble}"

    def to_json(self, resumable: bool = False) -> Json:
        """Return plain data.  ``resumable`` adds what :meth:`from_json` needs to continue."""
        data = plain(asdict(self)) | {"points": self.points, "sentence": self.sentence}
        if not resumable:
            for front in data["fronts"]:
                del front["seen"], front["peaks"]
        return data

    to_dict = to_json

    @classmethod
    def from_json(cls, data: Json) -> Self:
        return cls(
            fronts=[Front(**restored(front)) for front in data["fronts"]],
            beaten=restored(data["beaten"]),
            border=data["border"],
            check=data["check"] and check_from(data["check"]),
            tested=data.get("tested", ""),
        )
