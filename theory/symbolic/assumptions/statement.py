"""What a bound assumes, what it averages over, and how long its round is.

Results and verdicts print from this one object.
"""

from __future__ import annotations

import enum
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass
from typing import Any, NamedTuple

from verify_rates.theory.symbolic.assumptions.classes import get_class
from verify_rates.theory.symbolic.vectors.hints import Hint

COIN_WORDS = frozenset({"chance", "each", "sample"})
_SPECIAL = {c: f"\\{c}" for c in "&%$#_{}"} | {"\\": r"\textbackslash{}", "^": r"\^{}", "~": r"\~{}"}
_SIGNS = {"<=": r"$\le$", ">=": r"$\ge$", "<": "$<$", ">": "$>$", "||": r"$\|$", r"\^{}2": "$^2$"}
_AVERAGE = r"\frac1n \sum_i "
# The name of a constant, then its condition as text and in LaTeX.  @ stands for the value.
_LIMITS = {
    "delta": ("||C(v) - v||^2 <= (1 - @) ||v||^2", r"\|\mathcal C(v) - v\|^2 \le (1 - @) \|v\|^2"),
    "Delta2": ("||C(v) - v||^2 <= @", r"\|\mathcal C(v) - v\|^2 \le @"),
    "omega": (
        "E C(v) = v and E||C(v) - v||^2 <= @ ||v||^2, independently for all workers",
        r"\mathbb E\,\mathcal C(v) = v,\ \mathbb E\|\mathcal C(v) - v\|^2 \le @ \|v\|^2",
    ),
    "sigma2": ("independent noise with mean 0 and E||noise||^2 <= @", r"\mathbb E\|g_i - \nabla f_i(x)\|^2 \le @"),
    "G2": ("mean ||grad f_i||^2 <= @ along the run", _AVERAGE + r"\|\nabla f_i\|^2 \le @"),
    "zeta2_sup": (
        "mean ||grad f_i(x) - grad f(x)||^2 <= @ for every x",
        _AVERAGE + r"\|\nabla f_i(x) - \nabla f(x)\|^2 \le @",
    ),
    "zeta2_star": ("mean ||grad f_i(x*)||^2 <= @", _AVERAGE + r"\|\nabla f_i(x^\star)\|^2 \le @"),
}
_HETEROGENEITY_IN_A_SUM = (
    "mean ||grad f_i(x*) - grad f(x*)||^2 <= @",
    _AVERAGE + r"\|\nabla f_i(x^\star) - \nabla f(x^\star)\|^2 \le @",
)
_HETEROGENEITY = ("zeta2_sup", "zeta2_star")
_EXACT_CALLS = "only the workers' stochastic gradients have noise; proximal steps and all other gradients are exact"
_PICKED = {
    "delays": "every message arrives once, after any delay up to tau that is equal for all workers; "
    "the delays of a round may depend on all that happened before it",
    "coins": "the shared coins may fall in any way, which may depend on all earlier steps",
}
_STARTS = {"free": "the first state is arbitrary", "reachable": "the first state has the linear relations of a run"}


class Draw(enum.StrEnum):
    """What an expectation is taken over."""

    COINS = "the method's coins"
    NOISE = "the noise of the gradients"
    COMPRESSORS = "the unbiased compressors"
    WORKERS = "the sampled workers"
    MATRICES = "the mixing matrices"
    OPERATORS = "the operators' draws"


class Assumption(NamedTuple):
    """One assumption: the argument that sets it, its plain text, and LaTeX for a paragraph."""

    name: str
    text: str
    latex: str


@dataclass(frozen=True)
class Statement:
    """A view of the plain data that results and instances keep as ``statement``.

    >>> coin = Statement({"functions": "convex", "n": 1, "coins": True, "steps per round": 1})
    >>> coin.period, coin.caveats
    ('per step', ", in expectation over the method's coins")
    >>> [assumption.text for assumption in coin.assumptions]
    ['one worker', 'f: convex, with corners allowed']
    """

    data: Mapping[str, Any]

    @property
    def draws(self) -> tuple[Draw, ...]:
        """Empty if the bound holds for every run."""
        drawn = {
            Draw.COINS: self.data.get("coins"),
            Draw.NOISE: self._constant("sigma2"),
            Draw.COMPRESSORS: self._constant("omega"),
            Draw.WORKERS: self.data.get("sampled"),
            Draw.MATRICES: self.data.get("consensus"),
            Draw.OPERATORS: self.data.get("drawing"),
        }
        return tuple(draw for draw, size in drawn.items() if size)

    @property
    def expectation(self) -> str:
        """The words "in expectation over ...", or nothing."""
        return f"in expectation over {' and '.join(self.draws)}" if self.draws else ""

    @property
    def steps_per_round(self) -> int:
        """The steps that a factor of contraction stands for."""
        return int(self.data.get("steps per round", 1))

    @property
    def counts_steps(self) -> bool:
        """Whether a rate counts steps, because a coin leaves the length of a round open."""
        return Draw.COINS in self.draws and self.steps_per_round == 1

    @property
    def period(self) -> str:
        """What a factor of contraction is per."""
        if self.counts_steps:
            return "per step"
        return "per round" if self.steps_per_round == 1 else f"per round of {self.steps_per_round} steps"

    @property
    def has_minimiser(self) -> bool:
        """Whether there is an x*.  Every class of the objective must have minimisers."""
        terms = self.data["functions"]
        classes = [terms] if isinstance(terms, str) else [terms[name]["class"] for name in terms["objective"]]
        return bool(classes) and all(get_class(name).minimiser for name in classes)

    @property
    def shares_minimiser(self) -> bool:
        """Whether several workers are assumed to have one minimiser."""
        return self.data.get("n") != 1 and self.data.get("zeta2_star") == 0

    @property
    def minimisers(self) -> str:
        """The assumption that people overlook, as a clause; empty where it is not made."""
        if not self.shares_minimiser:
            return ""
        return f" if {self._alike_at_minimiser} (zeta2_star=0; {Hint.ANY_MINIMISERS})"

    @property
    def reading(self) -> str:
        """For a method that was read from code, what was seen of the code, as a further line."""
        return f"\n{self.data['read']}" if "read" in self.data else ""

    @property
    def caveats(self) -> str:
        """The clauses without which a short sentence about the bound would be false.  They follow the bound."""
        return self.minimisers + (f", {self.expectation}" if self.draws else "")

    @property
    def assumptions(self) -> list[Assumption]:
        """Everything that is assumed of workers, functions, messages, the network and the first state."""
        read = [_in_words("read", self.data["read"])] if "read" in self.data else []
        return [self._workers(), *self._functions(), *self._limits(), *self._network(), *self._start(), *read]

    @property
    def lines(self) -> list[str]:
        """The assumptions of an answer, one a line, and what an expectation is taken over."""
        lines = []
        for name, text, _ in self.assumptions:
            is_overlooked = name == "zeta2_star" and self.shares_minimiser
            lines.append(f"{text} (zeta2_star=0; {Hint.ANY_MINIMISERS})" if is_overlooked else text)
        return [*lines, self.expectation] if self.draws else lines

    def expected(self, quantity: str) -> str:
        """A quantity in LaTeX, inside an expectation if something is drawn."""
        return rf"\mathbb E\left[{quantity}\right]" if self.draws else quantity

    def _constant(self, name: str) -> float | None:
        """A worst case keeps the compressor's constants together, and a rate keeps them apart."""
        return (self.data.get("compressor") or {}).get(name, self.data.get(name))

    @property
    def _is_sum(self) -> bool:
        terms = self.data.get("functions", "")
        return not isinstance(terms, str) and len(terms.keys() - {"objective"}) > 1

    @property
    def _alike_at_minimiser(self) -> str:
        """What zeta2_star = 0 says.  At a corner of another term, a shared minimiser allows different gradients."""
        return "the workers' gradients at x* are equal" if self._is_sum else "all workers share a minimiser"

    def _workers(self) -> Assumption:
        n = self.data.get("n", "any")
        if self.data.get("groups"):
            text = "groups of workers with " + " and with ".join(map(_pairs, self.data["groups"]))
        elif n == 1:
            text = "one worker"
        else:
            number = "any number of" if n == "any" else n
            text = f"{number} workers, each with its own function"
        if self.data.get("sampled"):
            text += f", of which {self.data['sampled']} are drawn in every step"
        return _in_words("n", text)

    def _functions(self) -> Iterator[Assumption]:
        terms = self.data["functions"]
        if isinstance(terms, str):
            constants = {} if self.data.get("groups") else self.data
            terms = {"f": {**constants, "class": terms}}
        for name, term in terms.items():
            yield self._objective(term) if name == "objective" else _term(name, term)

    def _objective(self, names: list[str]) -> Assumption:
        total = " + ".join(names)
        if self.has_minimiser:
            return _in_words("objective", f"x* minimises {total}")
        if names:
            return _in_words("objective", f"the objective {total} need have no minimiser")
        return _in_words("objective", "there need be no minimiser")

    def _limits(self) -> Iterator[Assumption]:
        for name, (text, latex) in _LIMITS.items():
            value = self._constant(name)
            no_noise = name == "sigma2" and not value
            no_workers_to_differ = name in _HETEROGENEITY and self.data.get("n") == 1
            if value is None or no_noise or no_workers_to_differ:
                continue
            if name == "zeta2_star" and self.shares_minimiser:
                yield _in_words(name, self._alike_at_minimiser)
                continue
            if name == "zeta2_star" and self._is_sum:
                text, latex = _HETEROGENEITY_IN_A_SUM
            yield Assumption(name, text.replace("@", _number(value)), f"${latex.replace('@', _number(value))}$")
        if self.data.get("exact calls"):
            yield _in_words("exact calls", _EXACT_CALLS)

    def _network(self) -> Iterator[Assumption]:
        mixing = self.data.get("mixing")
        for name in self.data.get("picked", ()):
            yield _in_words(name, _PICKED[name])
        if "consensus" in self.data:
            ends = ", ".join(map(_number, mixing or ()))
            kind = f"symmetric, with eigenvalues in [{ends}] on deviations" if mixing else "doubly stochastic"
            yield _in_words("mixing", f"every step that gossips has its own mixing matrix, which is {kind}")
            yield _in_words(
                "consensus",
                f"given the earlier rounds, the product W of a round's matrices has E||W v||^2 <= "
                f"(1 - {_number(self.data['consensus'][0])}) ||v||^2 on deviations; "
                "no matrix depends on anything that is drawn in its round",
            )
            return
        if mixing is None or self.data.get("n") == 1:
            return
        if isinstance(mixing[0], list):
            yield _in_words("mixing", "the given mixing matrix, in all steps")
        else:
            ends = ", ".join(map(_number, mixing))
            yield _in_words(
                "mixing", f"one symmetric mixing matrix for all steps, with eigenvalues in [{ends}] on deviations"
            )

    def _start(self) -> Iterator[Assumption]:
        if self.data.get("start") in _STARTS:
            yield _in_words("start", _STARTS[self.data["start"]])
        if self.data.get("reached after rounds"):
            yield _in_words("start", f"the first {self.data['reached after rounds']} rounds do not count")
        initial = self.data.get("initial", "none")
        for condition in initial if isinstance(initial, list) else [initial]:
            match condition:
                case "none" | ["none", _]:
                    continue
                case [measure, "==", value]:
                    text = f"{measure} = {_number(value)}"
                case [measure, limit]:
                    text = f"{measure} <= {_number(limit)}"
                case measure:
                    text = f"{measure} <= {_number(self.data['initial_value'])}"
            yield _in_words("initial", f"{text} at the start")


def _term(name: str, term: Mapping[str, Any]) -> Assumption:
    functions = get_class(term["class"])
    L = term.get("L") if functions.takes_L else None
    mu = term.get("mu") if functions.takes_mu else None
    constants = _pairs({"L": L, "mu": mu})
    return _in_words("functions", f"{name}: {functions.meaning}" + (f" ({constants})" if constants else ""))


def coins_in(words: Iterable[str]) -> dict[str, bool]:
    """The entry of the plain data for a step with these words."""
    return {} if COIN_WORDS.isdisjoint(words) else {"coins": True}


def as_latex(text: str) -> str:
    r"""Plain text that stays text in LaTeX.

    >>> print(as_latex("my_gap <= 5 %"))
    my\_gap $\le$ 5 \%
    """
    text = "".join(_SPECIAL.get(character, character) for character in text)
    for sign, latex in _SIGNS.items():
        text = text.replace(sign, latex)
    return text


def _in_words(name: str, text: str) -> Assumption:
    return Assumption(name, text, as_latex(text))


def _number(value: float) -> str:
    return f"{float(value):.10g}"


def _pairs(constants: Mapping[str, float | None]) -> str:
    return ", ".join(f"{name} = {_number(value)}" for name, value in constants.items() if value is not None)
