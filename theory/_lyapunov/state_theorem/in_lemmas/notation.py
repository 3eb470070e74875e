"""The vectors and the terms of accepted lines in LaTeX, item by item as the certificate writes them."""

import re
from collections.abc import Iterator, Sequence
from itertools import groupby
from typing import cast

from verify_rates.errors import Unsupported
from verify_rates.solvers._tracing.latex import PER_WORKER, _of_worker, field_symbol, parameter_symbol
from verify_rates.theory._lyapunov.lemmas.data import Call, Constants, Item, Written
from verify_rates.theory._lyapunov.lemmas.round import AVERAGE, DELAYED, IN_FLIGHT, PARTIAL_SUM, model_of
from verify_rates.theory._lyapunov.state_theorem.in_lemmas.formulas import (
    MINUS,
    Formulas,
    Summand,
    reduced,
    without_cancelling,
)
from verify_rates.theory._lyapunov.state_theorem.in_lemmas.theorem import TheoremOfLemmas
from verify_rates.theory._lyapunov.state_theorem.monomials import factor
from verify_rates.theory._typeset.sums import NORM, times, total

SPARE_LETTERS = ("xi", "psi", "chi", "phi", "nu", "kappa", "pi", "theta")
CAPITALS = ("Gamma", "Xi", "Psi", "Phi", "Theta", "Lambda")
LOCAL_GRADIENT = ["gradient", [["1", ["local point"]]]]
NOISE, ERROR, SAMPLE = "noise", "error", "sample"
OF_WORDS = {"grad": NOISE, "compress": ERROR, "compress_shared": ERROR, "sample": SAMPLE, "same_sample": SAMPLE}
NEXT = "^{+}"


def norm(vector: str) -> str:
    """The mean square."""
    return f"{NORM}{vector}{NORM}^2"


def product(first: str, second: str) -> str:
    """The mean product."""
    return rf"\langle\!\langle {first}, {second} \rangle\!\rangle"


def pairs_of(written: Written) -> Sequence[tuple[str, Item]]:
    """The coefficients of a vector or a sum, each with its item or term."""
    return cast("Sequence[tuple[str, Item]]", written)


class Notation:
    """The letters of a proof.  None is one that the method has for a field or a hyper-parameter.

    Attributes
    ----------
    draws, matrices : the letter of what each call adds, and that of each mixing matrix.
    samples : for each call that samples, the primes that tell its sample from the others.
    ago, earlier : the indices of a sum over earlier rounds, and of one over earlier local steps.
    functions, named : the letters of the two Lyapunov functions, and that of the terms with a name.
    """

    def __init__(self, theorem: TheoremOfLemmas) -> None:
        self.theorem = theorem
        self.lemmas, self.subject = theorem.lemmas, theorem.subject
        self.formulas = Formulas(self.subject["problem"])
        self.kinds = [theorem.question.method.kinds[name] for name in theorem.fields]
        self.letters = list(map(field_symbol, theorem.fields))
        self.model = self.letters[model_of(self.subject)]
        self.is_summed = "summed" in self.subject
        self.has_virtual = [c for c, _ in self.lemmas["virtual"]] != ["1"]  # or else it is one vector of the state
        self._taken = {*self.letters, *map(parameter_symbol, theorem.question.hyper._fields)}
        self.ago = r"\iota" if "h" in self._taken else "h"
        self.earlier = r"\ell" if "l" in self._taken else "l"
        self.functions = ("V", r"\Upsilon" if "Y" in self._taken else "Y")
        self.named = r"\mathcal U" if any(re.fullmatch(r"{U_{\d+}}", one) for one in self._taken) else "U"
        self.of_kinds = {kind: self._spare_letter() for kind in (NOISE, ERROR, SAMPLE)}
        self.draws: dict[str, str] = {}
        for name in (name for name in self.lemmas["arguments"] if name != "local point"):
            if kind := OF_WORDS.get(self.call(name)[0]):
                primes = sum(letter.rstrip("'") == self.of_kinds[kind] for letter in self.draws.values())
                self.draws[name] = self.of_kinds[kind] + "'" * primes
        self.samples: dict[str, str] = {}
        count = 0
        for name in self.calls_of(SAMPLE):
            count += self.call(name)[0] == "sample"
            self.samples[name] = "'" * (count - 1)
        self.matrices: dict[str, str] = {}
        local: list[Item] = [LOCAL_GRADIENT, *[["drawn", "0.0"]] * ("0.0" in self.draws)] * self.is_summed
        self.averages = [(item, self._spare_letter(CAPITALS)) for item in local]

    def _spare_letter(self, names: Sequence[str] = SPARE_LETTERS) -> str:
        letter = next((f"\\{name}" for name in names if f"\\{name}" not in self._taken), None)
        if letter is None:
            raise Unsupported("the method leaves no letters for its proof")
        self._taken.add(letter)
        return letter

    def call(self, name: str) -> Call:
        """A call of the scripts, by its name."""
        step, number = map(int, name.split("."))
        return self.subject["steps"][step]["calls"][number]

    def calls_of(self, kind: str) -> list[str]:
        """The names of those that draw noise, an error or a sample, in their order."""
        names = (name for name in self.draws if OF_WORDS[self.call(name)[0]] == kind)
        return sorted(names, key=lambda name: list(map(int, name.split("."))))

    def _is_on_downlink(self, name: str) -> bool:
        return bool(self.call(name)[0] == "compress_shared" and "downlink" in self.subject["problem"])

    def compressor(self, name: str) -> str:
        """The one that this call uses."""
        return r"\mathcal C" + r"_{\mathrm{down}}" * self._is_on_downlink(name)

    def is_unbiased(self, name: str) -> bool:
        """Whether that compressor is."""
        problem = self.subject["problem"]
        return (cast(Constants, problem["downlink"]) if self._is_on_downlink(name) else problem).get(
            "omega"
        ) is not None

    # --- vectors -----------------------------------------------------------------------------------------------------

    def is_shared(self, vector: Written) -> bool:
        """Whether it is written so that all workers have the same."""

        def of_item(item: Item) -> bool:
            match item:
                case ["field", int(place)]:
                    return self.kinds[place] not in PER_WORKER
                case ["drawn", str(name)]:
                    return self.call(name)[0] == "compress_shared"
                case ["group" | "next" | "map", *_, list(inner)]:
                    return self.is_shared(inner)
            return item[0] in ("mean", "virtual", "start", "minimiser")

        return all(of_item(item) for _, item in pairs_of(vector))

    def _letter(self, item: Item, side: str, time: str, index: str) -> str:
        """A field or a draw, its mean or its deviation."""
        kind, name = item
        letter = self.letters[cast(int, name)] if kind == "field" else self.draws[cast(str, name)]
        bare = letter.rstrip("'")
        primes = letter.removeprefix(bare)
        if self.is_shared([["1", item]]):
            return "0" if side == "deviation" else letter + time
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
        side: str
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
        inner = self.vector(vector, time, {AVERAGE: "j", PARTIAL_SUM: self.earlier}.get(name, index))
        enclosed = inner if len(vector) == 1 and vector[0][0] == "1" else f"({inner})"
        if name == AVERAGE and (short := self._averaged(vector)):
            return short
        if name == AVERAGE:
            return rf"\tfrac1H {{\textstyle\sum_j}} {enclosed}"
        if name == PARTIAL_SUM:
            return rf"{{\textstyle\sum_{{{self.earlier}<{index}}}}} {enclosed}"
        if name == IN_FLIGHT:
            return rf"{{\textstyle\sum_{{{self.ago}=1}}^{{\tau}}}} ({inner})^{{[{self.ago}]}}"
        if name == DELAYED:
            return rf"({inner})^{{[\tau]}}"
        return self.matrices.setdefault(name, "W" + "'" * len(self.matrices)) + f" {enclosed}"

    def item(self, item: Item, time: str = "", index: str = "j", side: str = "") -> str:
        """``time`` is a superscript of the fields, and ``index`` counts the local steps."""
        match item:
            case ["field" | "drawn", _]:
                return self._letter(item, side, time, index)
            case ["gradient", list(point)]:
                return self._gradient(point, side, time, index)
            case ["mean" | "deviation" as own, [["1", ["field" | "drawn" | "gradient", _] as inner]]]:
                return self.item(inner, time, index, own)
            case ["virtual"]:
                return (
                    rf"\tilde{{{self.model}}}{time}" if self.has_virtual else self.vector(self.lemmas["virtual"], time)
                )
            case ["local point"]:
                return f"{self.model}_{{i,{index}}}"
            case ["start"]:
                return "x^0"
            case ["minimiser"]:
                return r"x^\star"
            case ["group", list(vector)]:
                return f"[{self.vector(vector, time, index)}]"
            case ["next", list(vector)] if not time:
                return self.vector(vector, NEXT) if len(vector) == 1 else f"({self.vector(vector, NEXT)})"
            case ["map", str(name), list(vector)]:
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
        return [
            self.scaled(without_cancelling(self.formulas.summands(c)), self.item(item, time, index))
            for c, item in pairs_of(vector)
        ]

    def vector(self, vector: Written, time: str = "", index: str = "j") -> str:
        return total(self.summands(vector, time, index))

    # --- terms -------------------------------------------------------------------------------------------------------

    def term(self, term: Item, time: str = "") -> str:
        match term:
            case ["square", list(vector)]:
                return norm(self.vector(vector, time))
            case ["product", list(first), list(second)]:
                return product(self.vector(first), self.vector(second))
            case ["value", list(point)]:
                return f"F({self.vector(point, time)})"
            case ["constant", str(name)]:
                return factor(name).latex()
            case ["past", list(vector)]:
                h = self.ago
                weights = rf"{{\textstyle\sum_{{{h}=1}}^{{\tau}}}} \bigl(1 - \tfrac1{{2\tau}}\bigr)^{{{h}-1}}"
                return f"{weights} {norm(f'({self.vector(vector)})^{{[{h}]}}')}"
            case ["named", int(number)]:
                return f"{self.named}_{{{number + 1}}}{time}"
            case ["function", int(number)]:
                return self.functions[number] + time
            case ["next" | "first" as when, list(inner)]:
                return self.term(inner, NEXT if when == "next" else "^{0}")
        raise Unsupported("a proof is not printed with this term; check-certificate states its theorem")

    def terms(self, written: Written) -> Iterator[str]:
        """Those of a sum.  Neighbours with one term share it."""
        for term, pairs in groupby(pairs_of(written), key=lambda pair: pair[1]):
            if coefficient := reduced(one for c, _ in pairs for one in self.formulas.summands(c)):
                yield self.scaled(coefficient, self.term(term))

    def sum(self, written: Written) -> str:
        return total(self.terms(written))
