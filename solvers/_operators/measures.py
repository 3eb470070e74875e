"""The measures that suit steps of bounded length: ``<g, T(g)>`` for the gradient g and an operation ("word") T.

A small step along ``-T(g)`` lowers f in proportion to this "size", so theorems bound it in place of ``||g||^2``.  The
sign gives ``||g||_1``, normalising gives ``||g||``, orthogonalising gives the nuclear norm, and clipping at c gives
``min(||g||^2, c ||g||)``.  ``size_of`` reads a text such as ``grad_clipped(c=1)``, and ``measure_of`` makes the
function that computes it at the mean model.
"""

import math
import re
from collections.abc import Callable
from functools import lru_cache
from typing import NamedTuple, Protocol

from verify_rates._support.lazy_imports import later
from verify_rates.errors import UsageError
from verify_rates.solvers._specs import read_value, split_spec
from verify_rates.solvers.words import World

with later():
    from verify_rates.solvers._chunks import largest_divisor

PARAMETERS = {
    "grad_l1": (),
    "grad_l2": (),
    "grad_nuclear": ("rows",),
    "grad_clipped": ("c", "low"),
    "grad_clipped_entries": ("c",),
}
EXAMPLES = ("grad_l1", "grad_l2", "grad_nuclear(rows=8)", "grad_clipped(c=1)", "grad_clipped_entries(c=1)")
IN_LETTERS = re.compile(r"(grad_clipped|grad_clipped_entries)\.(\w+)")
GRADIENT = r"\nabla f(@)"


class State(Protocol):
    """What a size reads of a method's state."""

    @property
    def x(self) -> object: ...


class Size(NamedTuple):
    """A size of the gradient.  In its texts, @ stands for the model.

    Attributes
    ----------
    word, numbers : the size is the product of the gradient with its image under this word.
    threshold : the hyper-parameter that stands for the last number, in a theorem.  Its LaTeX has # for it.
    """

    word: str
    numbers: tuple[float, ...]
    text: str
    latex: str
    threshold: str = ""

    def largest(self, length: float, d: int | None) -> float:
        """Over the gradients of this Euclidean length."""
        if self.word == "rescale":
            low, high = self.numbers
            return length * min(max(length, low), high)
        assert d is not None
        if self.word == "clip":
            return length * min(length, self.numbers[0] * math.sqrt(d))
        rows = largest_divisor(d, int(self.numbers[0])) if self.numbers else 0
        return length * math.sqrt(min(rows, d // rows) if rows else d)


def _parameters(spec: str) -> tuple[str, dict[str, float]]:
    name, by_place, named = split_spec(spec, "measure")
    known = PARAMETERS[name]
    texts = dict(zip(known, by_place, strict=False)) | named
    numbers = {key: read_value(name, key, text, int if key == "rows" else float) for key, text in texts.items()}
    is_complete = len(by_place) <= len(known) and {*known[:1]} <= numbers.keys() <= {*known}
    if not is_complete or any(numbers[key] <= 0 for key in known[:1]):
        example = f"{name}({known[0]}=...), with a positive number" if known else name
        raise UsageError(f"write the measure as {example}, not as {spec!r}.")
    if not 0 <= numbers.get("low", 0) <= numbers.get("c", 0):
        raise UsageError(f"low of {name} must lie between 0 and c.")
    return name, numbers


def at_threshold(spec: object, name: str, value: float) -> str | None:
    """A clipped size whose c is the value of this hyper-parameter, for all its values: ``grad_clipped.name``."""
    if not size_of(spec) or IN_LETTERS.fullmatch(str(spec)):
        return None
    measure, numbers = _parameters(str(spec))
    is_same = math.isclose(numbers.get("c", 0), value) and not numbers.get("low")
    return f"{measure}.{name}" if is_same else None


def size_of(spec: object) -> Size | None:
    """The size that a text such as ``grad_clipped(c=1)`` names; None for any other measure."""
    if not isinstance(spec, str):
        return None
    if match := IN_LETTERS.fullmatch(spec):
        name, threshold = match.groups()
        size = _size(name, {"c": math.inf}, threshold, "#")
        return size._replace(threshold=threshold)
    if spec.replace(":", "(").partition("(")[0].strip() not in PARAMETERS:
        return None
    name, numbers = _parameters(spec)
    return _size(name, numbers, f"{numbers.get('c', 0):.10g}", _decimal(numbers.get("c", 0)))


def _size(name: str, numbers: dict[str, float], c_in_text: str, c_in_latex: str) -> Size:
    c = numbers.get("c", 0)
    g = "grad f(@)"
    length = rf"\|{GRADIENT}\|"
    if name == "grad_l1":
        return Size("sign", (), f"||{g}||_1", length + "_1")
    if name == "grad_l2":
        return Size("rescale", (1, 1), f"||{g}||", length)
    if name == "grad_nuclear":
        return Size("orthogonalise", (numbers["rows"], 0), f"||{g}||_nuclear", length + r"_{\mathrm{nuclear}}")
    if name == "grad_clipped_entries":
        index = "e" if c_in_text == "l" else "l"
        entry = rf"\lvert \partial_{index} f(@) \rvert"
        text = f"[sum_{index} min(d_{index} f(@)^2, {c_in_text} |d_{index} f(@)|)]"
        return Size("clip", (c,), text, rf"\textstyle\sum_{index} \min\{{{entry}^2, {c_in_latex}\,{entry}\}}")
    if low := numbers.get("low", 0):
        text = f"[||{g}|| min(max(||{g}||, {low:.10g}), {c_in_text})]"
        latex = rf"{length} \min\{{\max\{{{length}, {_decimal(low)}\}}, {c_in_latex}\}}"
        return Size("rescale", (low, c), text, latex)
    text = f"[min(||{g}||^2, {c_in_text} ||{g}||)]"
    return Size("rescale", (0, c), text, rf"\min\{{{length}^2, {c_in_latex}\,{length}\}}")


def _decimal(number: float) -> str:
    mantissa, _, exponent = f"{number:.10g}".partition("e")
    return rf"{mantissa} \cdot 10^{{{int(exponent)}}}" if exponent else mantissa


@lru_cache(maxsize=256)
def measure_of(spec: str) -> Callable[[State, World, object], object]:
    """The measure of a text that names a size."""
    size = size_of(spec)
    assert size is not None

    def measure(s: State, w: World, h: object) -> object:
        typed = getattr(type(w), "literal", lambda number: number)
        g = w.mean(w.grad(w.consensus(s.x)))
        if not size.threshold:
            return w.inner(g, getattr(w, size.word)(g, *map(typed, size.numbers)))
        if not hasattr(h, size.threshold):
            raise UsageError(f"the measure {spec} needs a hyper-parameter {size.threshold}.")
        return w.inner(g, getattr(w, size.word)(g, *size.numbers[:-1], getattr(h, size.threshold)))

    measure.__name__ = spec
    measure.__doc__ = f"``{size.text.replace('@', 'x')}`` (at the mean model)."
    return measure
