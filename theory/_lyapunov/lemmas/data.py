"""The parts of a certificate that the lemmas read and write, as types.

They describe what the checker has accepted, and test nothing.  A tuple here is a list in JSON, and a text is a formula
or a name.  ``proofs_check/_checker/lemmas/terms.py`` lists the items and the terms.
"""

from collections.abc import Mapping, Sequence
from typing import NotRequired, TypedDict

Constants = Mapping[str, object]  # of a problem; most are formulas, or None
Multiples = dict[str, str]  # the formula of each source of error, or of D

# --- the statement ----------------------------------------------------------------------------------------------------

OverRegisters = Sequence[Sequence[tuple[int, str]]]  # the mean and the deviation of a vector
Call = tuple[str, OverRegisters, *tuple[str, ...]]  # a word, its argument, and its details


class Form(TypedDict):
    """Its squares have a coefficient and a vector."""

    squares: Sequence[tuple[str, OverRegisters]]


class Script(TypedDict):
    """A step or a measure."""

    calls: Sequence[Call]
    vectors: Sequence[OverRegisters]
    forms: Sequence[Form]


class Parameter(TypedDict):
    """Each end of its range is a relation with a formula."""

    name: str
    unit: int
    low: tuple[str, str]
    highs: Sequence[tuple[str, str]]


class Bound(TypedDict):
    """The factor of a round, and what multiplies the start and the floor."""

    factor: str
    start: Multiples
    floor: Multiples


class Statement(TypedDict):
    """The fields that state a method.  ``complements`` is for the search alone: the parameters whose hard end is 1."""

    about: Mapping[str, object]
    problem: Constants
    parameters: Sequence[Parameter]
    start: Sequence[int]
    steps: Sequence[Script]
    measure: Script
    take: str
    bound: Bound
    coins: NotRequired[Sequence[str]]
    summed: NotRequired[tuple[int, str]]
    complements: NotRequired[Sequence[str]]


# --- the field "lemmas" -----------------------------------------------------------------------------------------------

Item = Sequence[object]  # an item of a vector, or a term of a sum: its kind, and then what that kind needs
Written = Sequence[Sequence[object]]  # a vector or a sum: coefficients with their items or terms
Use = Sequence[object]  # a weight, a fact, and its arguments
Line = tuple[str, Sequence[Use], Written]  # a move, what it uses, and the sum after it

Conclusion = TypedDict(  # a list has the numbers of lemmas
    "Conclusion",
    {
        "descent": list[int],
        "start": list[int],
        "progress": str,
        "second descent": list[int],
        "measure": list[int],
        "floor": list[int],
        "cost": Multiples,
        "second cost": Multiples,
        "slack": Multiples,
        "rate": str,
        "times": str,
        "slower": object,
    },
    total=False,
)


class Claimed(TypedDict):
    """The limits on powers of the step size, and the bound."""

    limits: Sequence[tuple[int, str]]
    bound: Bound


_Round = TypedDict("_Round", {"virtual step": Written})


class Lemmas(Claimed, _Round):
    """A proof in lines.  Each lemma is its left side, and then its lines."""

    relations: Sequence[tuple[int, int, Sequence[tuple[str, int]]]]
    arguments: Mapping[str, Written]
    updates: Sequence[Sequence[Written]]
    virtual: Written
    named: Sequence[Item]
    functions: Sequence[Written]
    lines: Sequence[tuple[Written, *tuple[Line, ...]]]
    sum: Conclusion
