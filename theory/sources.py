"""Where a statement was read, and what a failure of it may be called.

A paper is called wrong only if its own text was read and the witness meets every premise.
:meth:`Erratum.stands` is that rule.
"""

from collections.abc import Callable, Mapping
from dataclasses import dataclass
from enum import StrEnum

from verify_rates._support.signatures import signature_of
from verify_rates.errors import UsageError


class Reading(StrEnum):
    """How a statement was read.  The values are those of ``Claim.provenance``."""

    PAPER = "paper"
    SECOND_HAND = "paper (secondary)"
    CODE = "code"
    MEMORY = "recalled"
    DERIVED = "derived"


class Source(str):
    """The record of a citation.  It is also the text that cites it, and it sets the claim's ``provenance``.

    Attributes
    ----------
    work : the authors and the year, or a short title.
    place : the number of the theorem, lemma or equation.
    read : how we read it.
    version : the text that was read.  At second hand, this is the text that restates it.
        It is "" where nobody noted it.
    submitted : that text is a submission, so the published one may differ.

    >>> Source("Wang and Joshi 2021", "Corollary 2", Reading.PAPER, "JMLR 22")
    'Wang and Joshi 2021, Corollary 2 (JMLR 22)'
    """

    work: str
    place: str
    read: Reading
    version: str
    submitted: bool

    def __new__(
        cls, work: str, place: str = "", read: Reading = Reading.PAPER, version: str = "", submitted: bool = False
    ) -> Source:
        if read not in tuple(Reading):
            raise UsageError(f"a source is read as one of {', '.join(Reading)}, not {read!r}.")
        if version and read == Reading.MEMORY:
            raise UsageError(f"{work} is stated from memory, so no version of it was read.")
        text = ", ".join(filter(None, (work, place)))
        source = super().__new__(cls, f"{text} ({version})" if version else text)
        vars(source).update(work=work, place=place, read=Reading(read), version=version, submitted=submitted)
        return source

    def __reduce__(self) -> tuple[type[Source], tuple[str, str, Reading, str, bool]]:
        return Source, (self.work, self.place, self.read, self.version, self.submitted)

    def at(self, place: str) -> Source:
        """Another place in the same text."""
        return Source(self.work, place, self.read, self.version, self.submitted)


class Flaw(StrEnum):
    """What an erratum amounts to."""

    MISPRINT = "a misprint"
    MISSING_CONDITION = "a missing condition"
    EDGE_CASE = "an edge case"
    WRONG_RESULT = "a wrong result"


@dataclass(frozen=True)
class Erratum:
    """What is wrong in a text, and how to repair it.

    Attributes
    ----------
    flaw : what it amounts to.
    repair : the change that makes the statement true, as a sentence.
    repaired : the id of the claim that checks the repair.
    premises : a function of the witness's parameters.  It returns each premise of the paper by name, and whether the
        witness meets it.  An erratum of code or docs needs none.
    """

    flaw: Flaw
    repair: str
    repaired: str
    premises: Callable[..., Mapping[str, bool]] | None = None

    def met(self, point: Mapping[str, object]) -> dict[str, bool]:
        """Whether a witness with these parameters meets each premise."""
        if self.premises is None:
            return {}
        try:
            signature_of(self.premises).bind(**point)
        except TypeError:  # a witness of another kind, such as a worst case in the place of a run
            return {}
        return {name: bool(true) for name, true in self.premises(**point).items()}

    def stands(self, source: Source, point: Mapping[str, object]) -> bool:
        """Whether a witness with these parameters shows that the paper itself is wrong."""
        if source.read is not Reading.PAPER or not (source.version and source.place):
            return False
        premises = self.met(point)
        return bool(premises) and all(premises.values())
