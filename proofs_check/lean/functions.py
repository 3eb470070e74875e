"""A class of functions in Lean: its hypotheses, and the inequalities that a certificate takes from them."""

import re
from collections.abc import Iterator, Mapping
from typing import Any, NamedTuple

from verify_rates.errors import Unsupported
from verify_rates.proofs_check.checker import CURVATURES, LINEAR, OF_MINIMISER, Workers
from verify_rates.proofs_check.lean.terms import NAME, ZERO, Quantity, Term, number, product
from verify_rates.theory._symbolic.vectors.algebra import Vec


class Point(NamedTuple):
    """A point with its gradient. ``witness`` is what the hypotheses of the class take:
    the point, or the proof that g is a subgradient.
    """

    of: Function
    x: Term
    g: Term
    witness: str


class Function:
    """A function of every worker. A smooth one has a gradient ``g``; others and operators have a graph ``G``."""

    def __init__(self, given: Mapping[str, Any], place: int) -> None:
        self.kind = kind = Workers(given)
        self.many, self.smooth = kind.n != 1, bool(kind.inverse)
        self.has_values = kind.known in CURVATURES and not kind.known.endswith("indicator")
        if kind.known == "quadratic":
            raise Unsupported("Lean theorems do not cover the class 'quadratic'; 'smooth_strongly_convex' contains it.")
        if kind.known in LINEAR:
            raise Unsupported(f"Lean theorems do not cover the class {kind.known!r}; 'lipschitz_operator' contains it.")
        if self.many and (kind.relations or kind.known == "convex_lipschitz" or not self.has_values):
            raise Unsupported(f"Lean theorems cover the class {kind.known!r} for one worker only; give n as 1.")
        self.tag = f"_{kind.name if re.fullmatch('[A-Za-z][A-Za-z0-9]*', kind.name) else place}" if kind.name else ""
        self.name = ("smooth" if self.smooth else "curved") + self.tag
        self.f = f"value f{self.tag}" if self.many else f"f{self.tag}"
        self.g = ("grads " * self.many + "g" if self.smooth else "Each " * self.many + "G") + self.tag

    def value(self, x: Term) -> Quantity:
        return Quantity.of(f"{self.f} {x.wide(self.many).at()}") if self.has_values else Quantity()

    @property
    def _predicate(self) -> str:
        return "Subgradients" if not self.smooth else "SmoothStronglyConvex" if self.kind.mu else "SmoothConvex"

    def hypotheses(self) -> Iterator[list[tuple[str, str]]]:
        """Lines of names with their types."""
        kind, each = self.kind, "Fin n → " * self.many
        f, g = f"f{self.tag}", ("g" if self.smooth else "G") + self.tag
        line = [(f, f"{each}V → K")] * self.has_values + [(g, f"{each}V → V{'' if self.smooth else ' → Prop'}")]
        constants = [kind.mu] * bool(kind.mu or not self.smooth) + [kind.L] * self.smooth
        said = " ".join([self._predicate, *map(number, constants)])
        said = f"∀ i, {said} ({f} i) ({g} i)" if self.many else f"{said} {f if self.has_values else '(fun _ => 0)'} {g}"
        yield line + [(self.name, said)] * (kind.known in CURVATURES)
        if kind.known == "convex_lipschitz":
            yield [(f"lipschitz{self.tag}", f"∀ {{x s}}, {g} x s → ‖s‖² ≤ {number(kind.L**2)}")]
        x, s, y, t, xs = (Term(Vec(), name, binds=NAME) for name in ("x", "s", "y", "t", "xs"))
        given = f"∀ {{x s y t}}, {g} x s → {g} y t →"
        if kind.known in OF_MINIMISER:
            x, s = xs, ZERO
            given, t = ("∀ y,", Term(Vec(), f"{g} y")) if self.smooth else (f"∀ {{y t}}, {g} y t →", t)
        for r, (v, a, b, c, most) in enumerate(kind.relations):
            left = (
                v * (self.value(y) - self.value(x))
                + a * product(y - x, y - x)
                + b * product(t - s, y - x)
                + c * product(t - s, t - s)
            )
            yield [(f"condition{r + 1}{self.tag}", f"{given} {left} ≤ {number(most)}")]

    def opening(self) -> list[str]:
        """The first lines of a proof: the workers' functions together are one function of the class."""
        return [
            f"replace {self.name} := @{self._predicate}.together K V _ _ n {'_ ' * self._arguments}{self.name}"
        ] * self.many

    @property
    def _arguments(self) -> int:
        return 4 if self.smooth and self.kind.mu else 3

    def relation(self, p: Point, q: Point, r: int) -> str:
        return f"condition{r + 1}{self.tag} {'' if self.kind.known in OF_MINIMISER else p.witness + ' '}{q.witness}"
