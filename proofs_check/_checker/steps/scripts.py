"""The scripts of a certificate of a rate: calls on linear combinations of registers.

Register 0 is x*.  The places of the state follow, and then the results of the calls.  A vector is a combination of the
registers' means over the workers, and one of their deviations from these means.  This is a step of SGD:

    {"calls": [["grad", [[[1, "1"]], []]]], "vectors": [[[[1, "1"], [2, "-1/10"]], []]], "forms": []}

Its one call asks at the mean of register 1.  The new place 1 is that mean, less 1/10 of the mean of the result.
"""

from collections.abc import Sequence
from typing import NamedTuple

from verify_rates.proofs_check._checker.algebra.vectors import (
    OWN,
    ZERO,
    Form,
    Number,
    Vector,
)
from verify_rates.proofs_check._checker.steps import operators
from verify_rates.proofs_check._checker.steps.stated_conditions import STATING, Requirement, requirement_of
from verify_rates.proofs_check.checker import (
    _index,
    _keys,
    _list,
    _need,
    combination,
    fraction,
    vector,
)

GRADIENTS = ("grad", "same_grad", "full_grad")
COMPRESSIONS = ("compress", "compress_shared")
MIXINGS = ("gossip", "new_gossip")
SAMPLES = ("sample", "same_sample")
WORDS = (*GRADIENTS, "prox", *COMPRESSIONS, "masked", *MIXINGS, *SAMPLES)
ON_DIRECTED_GRAPHS = ("pull", "push", "push_sum")
ALL_WORDS = (*WORDS, *ON_DIRECTED_GRAPHS, "delay", "stale", "operate", *STATING)  # of a step
MAX_PLACES = 200
DETAILS = {  # the numbers of entries that may follow the argument; other calls have none
    "full_grad": (0, 1),
    "value": (1,),
    "prox": (2,),
    "has_gradient": (2,),
    "pull": (1,),
    "push": (1,),
    **dict.fromkeys(SAMPLES, (1,)),
}


class Drift(NamedTuple):
    """The numbers of a condition of ``summed_round.py``.  ``variance`` is s2/sigma2."""

    terms: list[tuple[Number, Number, Vector]]
    variance: Number
    loop: Number = 0


class Call(NamedTuple):
    """A word and its argument, the function that it asks, and the size of a proximal step or a sample's p."""

    word: str
    argument: Vector
    function: int = OWN
    step_size: Number = 0
    operation: operators.Operation | None = None
    requirement: Requirement | None = None
    gradient: Vector = ZERO  # of a call of has_gradient
    drift: Drift | None = None  # of a call that stands for local steps; no certificate states one
    last: Vector = ZERO  # of a call of pull or push: its result in the round before


class Script:
    """Calls on registers: x*, the places of the state, and the results of earlier calls.

    A call is [word, argument], then the number of a function of a sum, and then the size of a proximal step.
    """

    def __init__(self, script: object, places: int, words: Sequence[str]) -> None:
        data = _keys(script, ("calls", "vectors", "forms"), "a script")
        self.calls: list[Call] = []
        registers = 1 + places
        for row in _list(data["calls"], "calls"):
            self.calls.append(self._call(row, registers, words))
            registers += 1
        self.vectors = [_vector(v, registers, "a vector") for v in _list(data["vectors"], "vectors")]
        self.forms = [_form(entry, places, registers) for entry in _list(data["forms"], "forms")]

    @property
    def inputs(self) -> list[Vector]:
        """The arguments of its calls, and the vectors whose squares are in its forms."""
        arguments = [call.argument for call in self.calls]
        further = [v for call in self.calls if call.operation for v in call.operation.more]
        return [*arguments, *further, *(v for form in self.forms for _, v in form.squares)]

    @staticmethod
    def _call(row: object, registers: int, words: Sequence[str]) -> Call:
        """A call with one of these words, whose vectors read the registers so far."""

        def vector_of(data: object) -> Vector:
            return _vector(data, registers, "an argument")

        def function_of(data: object) -> int:
            return _index(data, MAX_PLACES, "a function")

        word, argument, *details = _list(row, "a call")
        _need(word in words, f"a call here must be one of {', '.join(words)}")
        if word == "operate":
            return Call(word, vector_of(argument), operation=operators.operation_of(details, registers))
        if word == "require":
            return Call(word, vector_of(argument), requirement=requirement_of(details, vector_of, function_of))
        _need(len(details) in DETAILS.get(str(word), (0,)), f"a call of {word} has another length")
        if word in SAMPLES:
            return Call(str(word), vector_of(argument), OWN, fraction(details[0], "p"))
        if word == "has_gradient":
            return Call(word, vector_of(argument), function_of(details[0]), gradient=vector_of(details[1]))
        if word in ("pull", "push"):
            return Call(str(word), vector_of(argument), last=vector_of(details[0]))
        step_size = fraction(details[1], "a step size") if word == "prox" else 0
        return Call(str(word), vector_of(argument), function_of(details[0]) if details else OWN, step_size)


def _form(entry: object, places: int, registers: int) -> Form:
    """A sum of the values at the points of some calls, and of squares."""
    form = _keys(entry, ("values", "squares"), "a form")
    values = combination(form["values"], registers, "values")
    _need(all(register > places for register in values), "a value belongs to a call")
    squares: list[tuple[Number, Vector]] = []
    for term in _list(form["squares"], "squares"):
        c, v = _list(term, "a square", 2)
        squares.append((fraction(c), _vector(v, registers, "a square")))
    return Form([(c, register) for register, c in values.items()], squares)


def _vector(data: object, registers: int, what: str) -> Vector:
    return tuple(vector(data, (registers, registers), what))
