"""The scripts of a certificate of a rate: calls on linear combinations of registers.

Register 0 is x*.  The places of the state follow, and then the results of the calls.  A vector is a combination of the
registers' means over the workers, and one of their deviations from these means.  This is a step of SGD:

    {"calls": [["grad", [[[1, "1"]], []]]], "vectors": [[[[1, "1"], [2, "-1/10"]], []]], "forms": []}

Its one call asks at the mean of register 1.  The new place 1 is that mean, less 1/10 of the mean of the result.
"""

from __future__ import annotations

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
from verify_rates.proofs_check._checker.steps.stated import STATING, Requirement, requirement_of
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
ALL_WORDS = (*WORDS, "delay", "operate", *STATING)  # of a step
MAX_PLACES = 200


class Drift(NamedTuple):
    """The numbers of a condition of ``summed.py``.  ``variance`` is s2/sigma2."""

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
        self.forms: list[Form] = []
        for entry in _list(data["forms"], "forms"):
            form = _keys(entry, ("values", "squares"), "a form")
            values = combination(form["values"], registers, "values")
            _need(all(k > places for k in values), "a value belongs to a call")
            terms = [_list(term, "a square", 2) for term in _list(form["squares"], "squares")]
            squares = [(fraction(c), _vector(v, registers, "a square")) for c, v in terms]
            self.forms.append(Form([(c, k) for k, c in values.items()], list(squares)))

    @property
    def inputs(self) -> list[Vector]:
        """All vectors that a measure reads."""
        arguments = [call.argument for call in self.calls]
        further = [v for call in self.calls if call.operation for v in call.operation.more]
        return [*arguments, *further, *(v for form in self.forms for _, v in form.squares)]

    @staticmethod
    def _call(row: object, registers: int, words: Sequence[str]) -> Call:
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
        lengths = {
            "full_grad": (0, 1),
            "value": (1,),
            "prox": (2,),
            "has_gradient": (2,),
            **dict.fromkeys(SAMPLES, (1,)),
        }
        _need(len(details) in lengths.get(str(word), (0,)), f"a call of {word} has another length")
        if word in SAMPLES:
            return Call(str(word), vector_of(argument), OWN, fraction(details[0], "p"))
        if word == "has_gradient":
            return Call(word, vector_of(argument), function_of(details[0]), gradient=vector_of(details[1]))
        step_size = fraction(details[1], "a step size") if word == "prox" else 0
        return Call(str(word), vector_of(argument), function_of(details[0]) if details else OWN, step_size)


def _vector(data: object, registers: int, what: str) -> Vector:
    return tuple(vector(data, (registers, registers), what))
