"""One step in expectation, read as Lean: noise and unbiased compressors add random vectors.

``RandomRunInLean`` answers a step's operations (*words*) with terms in Lean.  A noisy gradient is ``g + noise ω`` for
an outcome ω.  ``_drawn`` assumes that each such *draw* has the mean 0, a bounded mean square, and no correlation with
other draws or between workers.  The *settled* part of a vector is what remains without its draws.

``proof`` bounds the measure for every outcome by the rate plus terms whose expectation is at most 0: a draw's square
less its bound, and products with a draw that vanish on average (``_null``).
"""

import re
from collections.abc import Iterator
from dataclasses import replace
from fractions import Fraction
from typing import Any, NamedTuple

from verify_rates.proofs_check._writers.random_step import Expecting
from verify_rates.proofs_check.lean.reading import RunInLean
from verify_rates.proofs_check.lean.terms import Quantity, Term, number, product
from verify_rates.theory._symbolic.vectors.algebra import Vec


class Draw(NamedTuple):
    """A random vector, its number among the certificate's unknowns, and the bound on its mean square."""

    name: str
    z: Term
    unknown: int
    size: Quantity

    def shares(self, v: Term) -> tuple[Fraction, Fraction]:
        """The multiples of its mean and of its deviation in v."""
        return v.coordinates.mean.get(self.unknown, Fraction(0)), v.coordinates.dev.get(~self.unknown, Fraction(0))


def expected(value: Quantity) -> str:
    return f"E (fun ω => {value})" if "ω" in str(value) else str(value)


class RandomRunInLean(RunInLean):
    """The words where some vectors depend on an outcome ω."""

    traced: Expecting

    def __init__(self, *arguments: Any) -> None:
        self.draws: list[Draw] = []
        self.risen: list[tuple[Term, Term]] = []  # a random point, and its expectation
        super().__init__(*arguments)

    def _drawn(self, name: str, v: Term, value: Any, size: Quantity) -> Term:
        """v plus the random vector that the certificate's reading has just drawn, if it drew one."""
        if len(self.traced.draws) == len(self.draws):
            return v
        name, own = self.fresh(name), self.many and not isinstance(value, Vec)
        z, n = Term(value - v.value, f"{name} ω", own), self.traced.setting.n
        self.variables |= {
            "Ω": "Type",
            "E": "(Ω → K) → K",
            "expectation": "Expectation E",
            name: f"Ω → {'Workers n ' * own}V",
        }
        t, self.t = self.t, None
        self.assume(f"{name}_centred", f"Centred E {name}")
        self.assume(f"{name}_variance", f"{expected(product(z, z))} ≤ {expected(size)}")
        if own and n:
            self.variables["count"] = f"n = {n}"
            self.assume(f"{name}_apart", f"Uncorrelated E {name}")
        for other in self.draws:
            self.assume(f"{name}_{other.name}_means", f"{expected(product(z.mean(), other.z.mean()))} = 0")
            if own and other.z.own:
                self.assume(f"{name}_{other.name}", f"{expected(product(z, other.z))} = 0")
        self.t = t
        self.draws.append(Draw(name, z, self.traced.draws[-1][0], size))
        return v + z

    def _settled(self, v: Term) -> Term:
        """The expectation of a vector."""
        text = v.text
        for draw in self.draws:
            text = re.sub(rf"\b{draw.name} ω", f"(0 : {'Workers n ' * draw.z.own}V)", text)
        return replace(v, text=text, value=self.traced.settled(v.coordinates, False))

    def _sure(self, v: Term) -> Term:
        """A vector in which the draws cancel, written without them."""
        return v if self.traced.random(v.value) else replace(self._settled(v), value=v.value)

    def grad(self, x: Term) -> Term:
        return self._drawn(
            "noise", super().grad(self._sure(x)), self.traced.grad(x.value), Quantity() + self.traced.setting.sigma2
        )

    def compress(self, v: Term) -> Term:
        omega = self.traced.setting.omega
        return (
            super().compress(self._sure(v))
            if omega is None
            else self._drawn("loss", v, self.traced.compress(v.value), omega * product(v, v))
        )

    def gap(self, x: Term) -> Quantity:
        if not self.traced.random(x.value):
            return super().gap(self._sure(x))
        (of,) = self.functions
        if not of.smooth:
            self.refuse("gap", "a value at a random point needs a smooth function")
        known = next((y for y, _ in self.risen if y.coordinates.key == x.coordinates.key), None)
        floor = Quantity(super().gap(self._settled(x)).parts[1:])
        self.traced.gap(x.value)
        if known is None:
            self.risen.append((x, self._settled(x)))
        return of.value(known or x) + floor

    def inequalities(self, name: str, *k: int) -> list[str]:
        if name not in ("above", "below"):
            return [] if name == "draw" else super().inequalities(name, *k)
        ends = [x.wide(self.many).at() for x in self.risen[k[0]]]
        return [" ".join(["smooth", *(ends if name == "above" else ends[::-1])])]

    def proof(self, goal: Quantity, multipliers: list[list[Any]], *more: str) -> list[str]:
        if "ω" not in str(goal):
            return super().proof(goal, multipliers, *more)
        total, terms, kind = goal, [], self.functions[0].kind
        for name, *k, text in multipliers:
            w = Fraction(text)
            if name == "draw":
                draw = self.draws[k[0]]
                total += w * draw.size
                bound = f"{draw.name}_variance" if "ω" in str(draw.size) else f"(expectation.sure {draw.name}_variance)"
                terms.append(f"expectation.less {number(w)} (by numbers) {bound}")
            elif name in ("above", "below"):
                x, at = self.risen[k[0]]
                sign, curvature = (1, kind.L) if name == "above" else (-1, kind.mu)
                total += sign * w * (product(self.point(0, at).g, x - at) + curvature / 2 * product(x - at, x - at))
        for c, part in total.parts:
            if isinstance(part, tuple):
                terms += [
                    f"expectation.null {number(c * a)} ({fact})"
                    for a, fact in (*self._null(*part), *self._null(*part[::-1]))
                    if a
                ]
        opening = ["refine expectation.bound (", *(f"  expectation.plus ({term}) <|" for term in terms)]
        return [
            *opening,
            "  expectation.null 0 (expectation.const 0)) fun ω => ?_",
            *super().proof(goal, multipliers, *more),
        ]

    def _null(self, a: Term, b: Term) -> Iterator[tuple[Fraction, str]]:
        """The terms of ⟪a, b⟫ with expectation 0, and their factors.  The call for ⟪b, a⟫ gives the remaining ones."""
        sure = self._settled(b)
        for k, draw in enumerate(self.draws):
            mean, deviation = draw.shares(a)
            other = (mean * sure.mean() + deviation * sure.deviation()).wide(draw.z.own)
            yield Fraction(bool(mean or deviation)), f"{draw.name}_centred {other.at()}"
            for earlier in self.draws[: k + 1]:
                means, deviations = (
                    p * q for p, q in zip((mean, deviation * draw.z.own), earlier.shares(b), strict=True)
                )
                if earlier is not draw:
                    yield means - deviations, f"{draw.name}_{earlier.name}_means"
                    yield deviations, f"{draw.name}_{earlier.name}"
                elif draw.z.own and self.traced.setting.n:
                    yield (
                        (means - deviations) / 2,
                        f"expectation.of_mean (k := nat_lit {self.traced.setting.n}) count {draw.name}_apart",
                    )
