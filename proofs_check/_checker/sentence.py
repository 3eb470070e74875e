"""What a certificate states, as plain data and in one sentence.  All numbers are the texts that the checker has read.

Every bound has one form here.  With start = {"D": "2", "1": "3"} and floor = {"sigma2": "gamma"} it is

    factor^(k - skipped) (2 D + 3) + gamma sigma2,    or for a mean    (2 D + 3)/k + gamma sigma2.

A schedule has a ``decay`` in place of the factor.
"""

from __future__ import annotations

import copy
from collections.abc import Mapping
from typing import NamedTuple

from verify_rates.proofs_check._checker.algebra.formulas import names_in
from verify_rates.proofs_check._checker.algebra.region import Parameter
from verify_rates.proofs_check._checker.steps.every_h import EveryH
from verify_rates.proofs_check._checker.steps.problem import bracketed, equation, in_one_phrase
from verify_rates.proofs_check._checker.subject import Subject
from verify_rates.proofs_check._checker.theorems import Scaled


class Decay(NamedTuple):
    """The bound of a schedule: ``start/(k + shift)^power + sum_j terms[j]/(k + shift)^j``."""

    shift: str
    power: int
    terms: list[str]


class Accepted(NamedTuple):
    """A statement about a method, whatever format it was stored in.

    Attributes
    ----------
    is_usual_measure : the script is the distance, the gap or the squared gradient that ``measure`` names.
    parameters : the region, beside L > 0.  Empty at numbers.
    scale : one more parameter, which may be any positive number.
    operators : the name and the numbers of each that a step or the measure calls.
    problem : the fields that assume something.  An error that may have any value is its own name.
    assumptions : the same in words, with what the steps assume.
    D : in words.
    steps : of a round; "H" with ``every_H``.
    choices : among which an adversary picks each round, or 1.
    first : the bound holds for all k from here on.
    units : the power of L in the multiple of each letter.
    lemmas : the names of those in ``steps/summed.py`` and ``steps/queues.py`` that the proof may use.
    """

    method: str
    hyper: dict[str, str]
    measure: str
    is_usual_measure: bool
    parameters: tuple[Parameter, ...]
    problem: dict
    assumptions: list[str]
    D: str
    one_matrix: bool
    steps: str
    choices: int
    first_rounds: int
    take: str
    lag: int | str
    first: str
    factor: str
    skipped: str
    start: dict[str, str]
    floor: dict[str, str]
    decay: Decay | None
    units: dict[str, int]
    every_H: EveryH | None
    lemmas: list[str]
    scale: str | None = None
    operators: tuple[tuple[str, ...], ...] = ()
    states_conditions: bool = False

    @property
    def in_letters(self) -> bool:
        """Whether it is a theorem for all L."""
        return self.problem["L"] == "L"

    @property
    def sentence(self) -> str:
        """All of it."""
        scales = [f"{name} > 0" for name in ("L", self.scale) if name]
        region = f"for all {', '.join([*scales, *map(str, self.parameters)])}: " * self.in_letters
        parts = [f"{region}{_inequality(self)}, for every k >= {self.first}, of {_method(self)}"]
        parts += ["t counts steps from 0"] * bool(self.decay)
        parts += [f"D = {self.D}", f"for {in_one_phrase(self.assumptions)}"]
        if self.every_H:
            count, share, fade, _ = self.every_H
            tied = [name for name, value in self.hyper.items() if name != "gamma" and "gamma" in names_in(value)]
            changes = f"the method has gamma/{count} in place of gamma" + f", also in {' and '.join(tied)}" * bool(tied)
            changes += f", and the variance of its noise is {count} sigma2"
            parts.append(f"for every whole H >= 1 with 1 - 1/H <= {share}, if {changes}")
            parts += [f"W = 1 + r + ... + r^(H-1), where r = {fade}"] * (count == "W")
        return "; ".join(parts)


def described(fields: dict, subject: Subject, in_letters: Scaled | None = None) -> Accepted:
    """From the fields, and from what the checker has made of them."""
    about, bound, lag = fields["about"], fields["bound"], fields["lag"]
    if subject.take != "last":
        first = str(max(1, subject.first_rounds))
    else:
        first = str(lag if subject.drains else subject.lag + subject.first_rounds)
    if in_letters:
        start, floor = dict(bound["start"]), dict(bound["floor"])
    elif "shift" in fields:
        start, floor = {"D": bound["constant"]}, {}
    else:
        start, floor = {"D": bound["constant"], "1": bound["offset"]}, {"1": bound["floor"]}
    D = "|x_0 - x*|^2" if subject.problem.convex else "f(x_0) - inf f"
    if subject.with_norm:
        D += " + |x_0|^2" if subject.problem.convex else " + L/2 |x_0|^2"
    problem = {name: copy.deepcopy(value) for name, value in fields["problem"].items() if value is not None}
    scripts = (*fields["steps"], *fields.get("first", ()), fields["measure"])
    calls = (call for script in scripts for call in script["calls"])
    return Accepted(
        method=about["method"],
        hyper=dict(about["hyper"]),
        measure=about["measure"],
        is_usual_measure=subject.usual_measure is not None and subject.usual_measure == about["measure"],
        parameters=tuple(in_letters.parameters.values()) if in_letters else (),
        problem=problem,
        assumptions=subject.problem.clauses,
        D="the sum of squares written in it as 'initial', at the first state" if subject.initial else D,
        one_matrix=subject.problem.one_matrix,
        steps=str(fields["summed"][0] if subject.summed else subject.period),
        choices=len(subject.laws),
        first_rounds=subject.first_rounds,
        take=subject.take,
        lag=lag,
        first=first,
        factor=bound.get("factor", "1"),
        skipped=first if in_letters and subject.take == "last" else "0",
        start=start,
        floor=floor,
        decay=Decay(fields["shift"], bound["power"], list(bound["terms"])) if "shift" in fields else None,
        units=in_letters.units if in_letters else {},
        every_H=in_letters.every_H if in_letters else None,
        lemmas=_lemmas(subject),
        scale=in_letters.scale if in_letters else None,
        operators=tuple(dict.fromkeys(tuple(call[2]) for call in calls if call[0] == "operate")),
        states_conditions=subject.problem.states_conditions,
    )


def _lemmas(subject: Subject) -> list[str]:
    of_rounds = [subject.summed.lemma] if subject.summed else []
    return of_rounds + ["inside"] * bool(subject.inside) + ["in flight"] * bool(subject.problem.tau)


def _method(stated: Accepted) -> str:
    shown = {name: value for name, value in stated.hyper.items() if name != "H" or not stated.every_H}
    hyper = ", ".join(equation(name, value) for name, value in shown.items() if name != value)
    text = f"the method written in it, called {stated.method}" + (hyper and f", with {hyper}")
    if stated.choices > 1:
        text += f", whichever of its {stated.choices} choices each round takes before it draws"
    return text


def _terms(multiples: Mapping[str, str]) -> list[str]:
    def term(name: str, formula: str) -> str:
        if name == "1":
            return formula
        return name if formula == "1" else f"{bracketed(formula)} {name}"

    return [term(name, formula) for name, formula in multiples.items()]


def _inequality(stated: Accepted) -> str:
    measure = stated.measure if stated.is_usual_measure else f"[the measure written in it, called {stated.measure}]"
    rounds = "k steps" if stated.steps == "1" else f"k rounds of {stated.steps} steps"
    if stated.decay:
        return f"E {measure} <= {_decaying(stated.start['D'], stated.decay)} after {rounds}"
    start = f"({' + '.join(_terms(stated.start)) or 0})"
    floor = "".join(f" + {term}" for term in _terms(stated.floor))
    if stated.take == "last":
        power = "k" if stated.skipped == "0" else f"(k - {bracketed(stated.skipped)})"
        return f"E {measure} <= {bracketed(stated.factor)}^{power} {start}{floor} after {rounds}"
    if stated.take == "mean_of_steps" and stated.steps != "1":
        rounds = f"all steps in {rounds}"
    if stated.lag or stated.steps != "1":
        rounds = f"the {'ends' if stated.lag else 'starts'} of {rounds}"
    return f"the mean of E {measure} over {rounds} is at most {start}/k{floor}"


def _decaying(constant: str, decay: Decay) -> str:
    def over(power: int) -> str:
        return f"/(k + {decay.shift})" * (power > 0) + f"^{power}" * (power > 1)

    terms = [f"({c}){over(j)}" for j, c in enumerate(decay.terms) if c != "0"]
    return " + ".join([f"({constant}) D{over(decay.power)}", *terms])
