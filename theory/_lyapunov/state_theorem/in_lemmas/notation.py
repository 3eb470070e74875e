"""The vectors and the terms of accepted lines in LaTeX, item by item as the certificate writes them."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from itertools import groupby
from typing import Any

from verify_rates.errors import Unsupported
from verify_rates.solvers._traced.latex import PER_WORKER, _of_worker, field_symbol
from verify_rates.theory._lyapunov.lemmas.round import AVERAGE, DELAYED, IN_FLIGHT, PARTIAL_SUM, model_of
from verify_rates.theory._lyapunov.state_theorem.in_lemmas.formulas import MINUS, Formulas, Summand
from verify_rates.theory._lyapunov.state_theorem.in_lemmas.theorem import TheoremOfLemmas
from verify_rates.theory._lyapunov.state_theorem.monomials import factor
from verify_rates.theory._typeset.sums import NORM, times, total

Written = Sequence[Any]  # a vector, a sum, an item or a term of the certificate
SPARE_LETTERS = ("xi", "psi", "chi", "phi", "nu", "kappa", "pi", "theta")
CAPITALS = ("Gamma", "Xi", "Psi", "Phi", "Theta", "Lambda")
LOCAL_GRADIENT = ["gradient", [["1", ["local point"]]]]
FUNCTIONS = ("V", "Y")
NOISE, ERROR, SAMPLE = "noise", "error", "sample"
OF_WORDS = {"grad": NOISE, "compress": ERROR, "compress_shared": ERROR, "sample": SAMPLE, "same_sample": SAMPLE}
NEXT = "^{+}"


def norm(vector: str) -> str:
    """The mean square."""
    return f"{NORM}{vector}{NORM}^2"


def product(first: str, second: str) -> str:
    """The mean product."""
    return rf"\langle\!\langle {first}, {second} \rangle\!\rangle"


class Notation:
    """``draws`` has the letter of what each call adds, and ``matrices`` that of each mixing matrix."""

    def __init__(self, theorem: TheoremOfLemmas) -> None:
        self.theorem = theorem
        self.lemmas, self.subject = theorem.lemmas, theorem.subject
        self.formulas = Formulas(self.subject["problem"])
        self.kinds = [theorem.question.method.kinds[name] for name in theorem.fields]
        self.letters = list(map(field_symbol, theorem.fields))
        self.model = self.letters[model_of(self.subject)]
        self.is_summed = "summed" in self.subject
        self._taken = {*theorem.fields, *theorem.question.hyper._fields}
        self.of_kinds = {kind: self._spare_letter() for kind in (NOISE, ERROR, SAMPLE)}
        self.draws: dict[str, str] = {}
        for name in (name for name in self.lemmas["arguments"] if name != "local point"):
            if kind := OF_WORDS.get(self.call(name)[0]):
                primes = sum(letter.rstrip("'") == self.of_kinds[kind] for letter in self.draws.values())
                self.draws[name] = self.of_kinds[kind] + "'" * primes
        self.matrices: dict[str, str] = {}
        local: list[Written] = [LOCAL_GRADIENT, *[["drawn", "0.0"]] * ("0.0" in self.draws)] * self.is_summed
        self.averages = [(item, self._spare_letter(CAPITALS)) for item in local]

    def _spare_letter(self, names: Sequence[str] = SPARE_LETTERS) -> str:
        name = next((name for name in names if name not in self._taken), None)
        if name is None:
            raise Unsupported("the method leaves no letters for its proof")
        self._taken.add(name)
        return f"\\{name}"

    def call(self, name: str) -> Written:
        """A call of the scripts, by its name."""
        step, number = map(int, name.split("."))
        return list(self.subject["steps"][step]["calls"][number])

    # --- vectors -----------------------------------------------------------------------------------------------------

    def is_shared(self, vector: Written) -> bool:
        """Whether it is written so that all workers have the same."""

        def of_item(kind: str, *details: Any) -> bool:
            if kind == "field":
                return self.kinds[details[0]] not in PER_WORKER
            if kind == "drawn":
                return bool(self.call(details[0])[0] == "compress_shared")
            if kind in ("group", "next", "map"):
                return self.is_shared(details[-1])
            return kind in ("mean", "virtual", "start", "minimiser")

        return all(of_item(*item) for _, item in vector)

    def _letter(self, item: Written, side: str, time: str, index: str) -> str:
        """A field or a draw, its mean or its deviation."""
        kind, name = item
        letter = self.letters[name] if kind == "field" else self.draws[name]
        bare = letter.rstrip("'")
        primes = letter.removeprefix(bare)
        if self.is_shared([["1", item]]):
            return letter + time
        is_local = kind == "drawn" and self.is_summed and name == "0.0"
        if side == "mean":
            return rf"\bar{{{bare}}}{primes}" + f"_{index}" * is_local + time
        accented = rf"\hat{{{bare}}}" if side else bare
        return (f"{accented}{primes}_{{i,{index}}}" if is_local else _of_worker(accented + primes)) + time

    def _gradient(self, point: Written, side: str, time: str, index: str) -> str:
        at = self.vector(point, time, index)
        own = rf"\nabla f_i({at})"
        if side == "mean":
            return rf"\nabla f({at})" if self.is_shared(point) else rf"\overline{{{own}}}"
        return (
            rf"\widehat{{\nabla f_i}}({at})"
            if side and self.is_shared(point)
            else rf"\widehat{{{own}}}"
            if side
            else own
        )

    def _averaged(self, vector: Written) -> str:
        """The letter for the average of the local gradients or of their noises, if it is one of these."""
        match vector:
            case [["1", ["mean" | "deviation" as side, [["1", item]]]]]:
                pass
            case [["1", item]]:
                side = ""
            case _:
                return ""
        letter = next((letter for own, letter in self.averages if own == item), None)
        forms = {"": f"{letter}_i", "mean": rf"\bar{{{letter}}}", "deviation": rf"\hat{{{letter}}}_i"}
        return forms[side] if letter else ""

    def _mapped(self, name: str, vector: Written, time: str, index: str) -> str:
        inner = self.vector(vector, time, {AVERAGE: "j", PARTIAL_SUM: "l"}.get(name, index))
        enclosed = inner if len(vector) == 1 and vector[0][0] == "1" else f"({inner})"
        if name == AVERAGE and (short := self._averaged(vector)):
            return short
        if name == AVERAGE:
            return rf"\tfrac1H {{\textstyle\sum_j}} {enclosed}"
        if name == PARTIAL_SUM:
            return rf"{{\textstyle\sum_{{l<{index}}}}} {enclosed}"
        if name == IN_FLIGHT:
            return rf"{{\textstyle\sum_{{h=1}}^{{\tau}}}} ({inner})^{{[h]}}"
        if name == DELAYED:
            return rf"({inner})^{{[\tau]}}"
        return self.matrices.setdefault(name, "W" + "'" * len(self.matrices)) + f" {enclosed}"

    def item(self, item: Written, time: str = "", index: str = "j", side: str = "") -> str:
        """``time`` is a superscript of the fields, and ``index`` counts the local steps."""
        match item:
            case ["field" | "drawn", _]:
                return self._letter(item, side, time, index)
            case ["gradient", point]:
                return self._gradient(point, side, time, index)
            case ["mean" | "deviation" as own, [["1", ["field" | "drawn" | "gradient", _] as inner]]]:
                return self.item(inner, time, index, own)
            case ["virtual"]:
                return rf"\tilde{{{self.model}}}{time}"
            case ["local point"]:
                return f"{self.model}_{{i,{index}}}"
            case ["start"]:
                return "x^0"
            case ["minimiser"]:
                return r"x^\star"
            case ["group", vector]:
                return f"[{self.vector(vector, time, index)}]"
            case ["next", vector] if not time:
                return self.vector(vector, NEXT) if len(vector) == 1 else f"({self.vector(vector, NEXT)})"
            case ["map", name, vector]:
                return self._mapped(name, vector, time, index)
        raise Unsupported("a proof is not printed with this vector; check-certificate states its theorem")

    def scaled(self, summands: Sequence[Summand], text: str) -> str:
        """A text with its coefficient.  A sum stands in brackets, and begins with a positive term."""
        if len(summands) == 1:
            return times(summands[0].latex(), text)
        is_negative = summands[0].monomial.size < 0
        inner = total((one.times(MINUS) if is_negative else one).latex() for one in summands)
        return "-" * is_negative + rf"\bigl({inner}\bigr)\,{text}"

    def summands(self, vector: Written, time: str = "", index: str = "j") -> list[str]:
        """The items of a vector, each with its coefficient."""
        return [self.scaled(self.formulas.summands(c), self.item(item, time, index)) for c, item in vector]

    def vector(self, vector: Written, time: str = "", index: str = "j") -> str:
        return total(self.summands(vector, time, index))

    # --- terms -------------------------------------------------------------------------------------------------------

    def term(self, term: Written, time: str = "") -> str:
        match term:
            case ["square", vector]:
                return norm(self.vector(vector, time))
            case ["product", first, second]:
                return product(self.vector(first), self.vector(second))
            case ["value", point]:
                return f"F({self.vector(point, time)})"
            case ["constant", name]:
                return factor(name).latex()
            case ["past", vector]:
                weights = r"{\textstyle\sum_{h=1}^{\tau}} \bigl(1 - \tfrac1{2\tau}\bigr)^{h-1}"
                return f"{weights} {norm(f'({self.vector(vector)})^{{[h]}}')}"
            case ["named", number]:
                return f"U_{{{number + 1}}}{time}"
            case ["function", number]:
                return FUNCTIONS[number] + time
            case ["next" | "first" as when, inner]:
                return self.term(inner, NEXT if when == "next" else "^{0}")
        raise Unsupported("a proof is not printed with this term; check-certificate states its theorem")

    def terms(self, written: Written) -> Iterator[str]:
        """Those of a sum.  Neighbours with one term share it."""
        for term, pairs in groupby(written, key=lambda pair: pair[1]):
            yield self.scaled([one for c, _ in pairs for one in self.formulas.summands(c)], self.term(term))

    def sum(self, written: Written) -> str:
        return total(self.terms(written))
