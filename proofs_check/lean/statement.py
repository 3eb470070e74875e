"""Assemble the statement of a Lean theorem from the hypotheses that a run has noted.

A *reading* is one run of the step function in Lean's terms, and a *law* is one of its hypotheses, such as the update of
x in step 3.  ``Hypotheses`` finds the period with which each law repeats, and states it once under ``∀ k``.  ``cited``
gives the lines that take single steps from it again.  ``link`` adds the lemma of one step of a long proof, and
``theorem`` joins the statement, called ``Claim``, with its proof.
"""

import re
from collections.abc import Iterator, Sequence
from itertools import groupby

from verify_rates.proofs_check.lean.reading import Law, RunInLean
from verify_rates.proofs_check.lean.source import Theorem
from verify_rates.proofs_check.lean.terms import timed

WIDTH = 120  # short hypotheses share a line of at most this length
SPACE = "(K V : Type) [OrderedField K] [InnerSpace K V]"
Binders = list[tuple[str, str]]  # names with their types


def multiple(period: int, k: str = "k") -> str:
    return k if period == 1 else f"{period} * {k}"


def indented(lines: Sequence[str]) -> list[str]:
    return ["  " + line for line in lines]


class Hypotheses:
    """The laws of ``steps`` steps.

    A law that repeats is stated once. With ``forever`` the steps are a round that repeats.
    """

    def __init__(self, readings: Sequence[RunInLean], steps: int, forever: bool = False) -> None:
        self.functions, self.steps, self.forever = readings[0].functions, steps, forever
        self.variables = {name: kind for reading in readings for name, kind in reading.variables.items()}
        self.lemmas: list[str] = []
        self.laws: dict[str, dict[int | None, str]] = {}
        for law in (law for reading in readings for law in reading.laws):
            self.laws.setdefault(law.name, {}).setdefault(law.t, law.text)
        self.periods = {name: self._period(texts) for name, texts in self.laws.items() if None not in texts}

    def _period(self, texts: dict[int | None, str]) -> int:
        shapes = [timed(texts.get(t, ""), "k", t) for t in range(self.steps)]
        tried = (1, self.steps) if self.forever else range(1, self.steps + 1)
        return next(p for p in tried if shapes == shapes[:p] * (self.steps // p))

    def _name(self, name: str, t: int) -> str:
        return name if self.periods[name] == 1 else f"{name}_{t % self.periods[name]}"

    def _stated(self) -> Iterator[tuple[str, str]]:
        for name, texts in self.laws.items():
            for t, text in texts.items():
                if t is None:
                    yield name, timed(text)
                elif t < (p := self.periods[name]):
                    every = "∀ k, " if self.forever else f"∀ k < {self.steps // p}, " if p < self.steps else ""
                    yield self._name(name, t), every + timed(text, multiple(p) if every else "")

    def _cite(self, law: Law, round_k: bool = False) -> str:
        if law.t is None:
            return law.name
        name, p = self._name(law.name, law.t), self.periods[law.name]
        if self.forever:
            return name + (f" «{law.t}»" if p == 1 else " k" if round_k else f" {law.t // p}")
        return name + f" {law.t // p} (by decide)" * (p < self.steps)

    def cited(self, laws: Sequence[Law], round_k: bool = False) -> list[str]:
        """Lines that take these laws from the hypotheses: at their own steps, or in round k."""
        return [f"have {law.label} := {self._cite(law, round_k)}" for law in laws if law.t is not None]

    def _objects(self, centred: bool = True) -> list[Binders]:
        """Workers, functions and sequences."""
        alike = [(" ".join(names), kind) for kind, names in groupby(self.variables, self.variables.__getitem__)]
        first = [("n", "Nat"), ("workers", "0 < n")] * self.functions[0].many + [("xs", "V")] * centred
        return [first, *(line for function in self.functions for line in function.hypotheses()), alike]

    def _by(self, proof: Sequence[str]) -> list[str]:
        return indented([*(line for function in self.functions for line in function.opening()), *proof])

    def link(self, laws: Sequence[Law], conclusion: str, proof: Sequence[str]) -> str:
        """Add a theorem that follows from these laws and from the link before it, ``so_far``.

        Return the line that applies it.

        Lean checks many small theorems faster than one large one.
        """
        k, objects = len(self.lemmas), self._objects()
        given = f"K V {_names(objects)}"
        premises = [(law.label, law.text) for law in laws] + [("so_far", f"After{k - 1} {given}")] * bool(k)
        lines = ["open Shortcuts"] * (not k) + [
            _lines(f"def After{k} {SPACE}", objects) + f" : Prop :=\n  {conclusion}"
        ]
        lines += [
            _lines(f"theorem link{k} {SPACE}", [*objects, premises]) + f" : After{k} {given} := by",
            f"  delta After{k}",
        ]
        self.lemmas.append("\n".join(lines + self._by(proof)))
        return " ".join(["  |>" if k else "exact", f"link{k}", given, *(f"({self._cite(law)})" for law in laws)])

    def theorem(self, title: str, conclusion: str, proof: Sequence[str]) -> Theorem:
        laws = [[law] for law in self._stated()] + [[("N", "Nat")]] * self.forever
        groups = self._objects(centred=bool(re.search(r"\bxs\b", f"{laws} {conclusion}"))) + laws
        title = re.sub(r"[^\w ,.]", "_", title, flags=re.ASCII)  # a method's name must not end the comment
        statement = _lines(f"/-- {title} -/\nabbrev Claim : Prop := ∀ {SPACE}", groups) + f",\n    {timed(conclusion)}"
        lines = [
            "theorem proved : Claim := by",
            f"  intro K V _ _ {_names(groups)}",
            *(indented if self.lemmas else self._by)(proof),
        ]
        modules = ["Rules"] + ["Gossip"] * ("W" in self.variables) + ["Chance"] * ("E" in self.variables)
        return Theorem(
            statement,
            timed("\n\n".join([*self.lemmas, "\n".join(lines)])),
            tuple(f"VerifyRates.{name}" for name in modules),
        )


def _names(groups: Sequence[Binders]) -> str:
    return " ".join(name for group in groups for name, _ in group)


def _lines(head: str, groups: Sequence[Binders]) -> str:
    lines = [head]
    for group in groups:
        for k, binder in enumerate(f"({name} : {text})" for name, text in group):
            lines.append(f"{lines.pop()} {binder}" if k and len(lines[-1] + binder) < WIDTH else binder)
    return "\n    ".join(lines)
