"""The page of a proof in lines: the theorem, a remark on the other bound, and the proof.

The proof has the notation, the round in that notation, the moves, the lemmas, and how they give the theorem.  Every
formula of it is read from the lemmas that the checker has accepted.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from verify_rates.solvers._traced.latex import PER_WORKER
from verify_rates.theory._lyapunov.state_theorem.in_lemmas.formulas import Summand
from verify_rates.theory._lyapunov.state_theorem.in_lemmas.moves import NAMES, Legend
from verify_rates.theory._lyapunov.state_theorem.in_lemmas.notation import (
    ERROR,
    FUNCTIONS,
    NEXT,
    NOISE,
    OF_WORDS,
    Notation,
    Written,
    norm,
    product,
)
from verify_rates.theory._lyapunov.state_theorem.in_lemmas.theorem import TheoremOfLemmas
from verify_rates.theory._lyapunov.state_theorem.monomials import Monomial, factor, in_latex
from verify_rates.theory._lyapunov.state_theorem.page import theorem_of_page
from verify_rates.theory._lyapunov.state_theorem.wording import Wording
from verify_rates.theory._symbolic.assumptions.sentences import listed
from verify_rates.theory._typeset.sums import broken, equation, printed_width, times, total
from verify_rates.theory._typeset.text import (
    Block,
    Display,
    Environment,
    Heading,
    Items,
    Justified,
    NewParagraph,
    Paragraph,
)

LINE_WIDTH = 64  # signs in a row, beside the name of its move
DISPLAY_WIDTH = 80
SHORT_LEFT_SIDE = 8  # a longer one has a row of its own
FIRST_OFFSET = r"x^0 - x^\star"
ORDINALS = ("first", "second", "third", "fourth", "fifth", "sixth")


def page_of_lemmas(theorem: TheoremOfLemmas) -> list[Block]:
    """Unsupported if a line has no notation."""
    return [theorem_of_page(theorem), *_remark(theorem), Environment("proof", list(_Proof(theorem).blocks()))]


# --- the remark -------------------------------------------------------------------------------------------------------


def _in_dollars(terms: Sequence[Monomial]) -> str:
    return listed([f"${term.latex(as_decimal=False)}$" for term in (term**1 for term in terms)])


def _comparison(theorem: TheoremOfLemmas) -> str:
    limits, terms, progress, lacking = theorem.shortfall
    worse = [f"its limit of the order {_in_dollars(limits)} on the step size"] * bool(limits)
    worse += [f"its progress of the order {_in_dollars(progress)}"] * bool(progress)
    worse += [f"its term{'s' * (len(terms) > 1)} in {_in_dollars(terms)}"] * bool(terms)
    if worse:
        return f"The theorem above has worse orders than that bound, through {listed(worse)}."
    apart = " and factors that vanish at the end of a parameter's range" * bool(lacking)
    return f"Apart from constants{apart}, the theorem above is at least as good."


def _remark(theorem: TheoremOfLemmas) -> Iterator[Block]:
    first = theorem.first
    assert isinstance(first, Wording)
    values = {**first.problem, **first.hyper}
    given = [f"${in_latex(name)} = {first.written(values[name], latex=True)}$" for name in theorem.freed]
    conditions = listed([*given, f"${first.conditions(latex=True)[-1]}$", rf"$k \ge {first.bound.first_in_latex}$"])
    known = {one.latex for one in theorem.statement.assumptions}
    more = [one.latex for one in first.statement.assumptions if one.latex not in known and not one.is_in_words]
    yield Heading(
        "Remark.",
        "The certificate of this page also holds a proof that semidefinite programming has found. ",
        *(f"It assumes that {assumption}. " for assumption in more),
        f"For {conditions}, it bounds the same quantity by",
    )
    terms = first.bound.terms(latex=True)
    yield Display([f"&{row}" for row in broken([*terms[:-1], f"{terms[-1]}."], DISPLAY_WIDTH - 16)])
    yield Paragraph(_comparison(theorem))


# --- the proof --------------------------------------------------------------------------------------------------------


def _side_by_side(equations: Sequence[tuple[str, Sequence[str]]]) -> Display:
    """Short equations share a row."""
    rows: list[str] = []
    may_join = False
    for left, terms in equations:
        text = f"{left} = {total(terms)},"
        is_short = printed_width(text) <= DISPLAY_WIDTH
        if may_join and printed_width(rows[-1] + text) + 6 <= DISPLAY_WIDTH:
            rows[-1] += rf" \qquad {text}"
        else:
            rows += [f"&{text}"] if is_short else equation(left, [*terms[:-1], f"{terms[-1]},"])
        may_join = is_short
    return Display([*rows[:-1], f"{rows[-1].removesuffix(',')}."])


class _Proof:
    def __init__(self, theorem: TheoremOfLemmas) -> None:
        self.theorem = theorem
        self.notation = Notation(theorem)
        self.lemmas = theorem.lemmas
        self.latex = self.notation.formulas.latex
        self.unit = theorem.unit.removesuffix("s")

    def blocks(self) -> Iterator[Block]:
        yield self._opening()
        yield from self._round()
        yield from self._definitions()
        yield Paragraph(
            "Each line below follows from the one before by the move that it names. It may also raise a coefficient, "
            "and so drop a negative square. In this list of the moves, $u$, $v$, $y$ and $z$ stand for any vectors."
        )
        yield Items(list(Legend(self.notation).paragraphs()))
        for number, (left, *lines) in enumerate(self.lemmas["lines"], 1):
            yield from self._lemma(number, left, lines)
        yield self._of_the_last() if self.theorem.said.take == "last" else self._of_a_mean()

    def _opening(self) -> Paragraph:
        notation = self.notation
        over_steps = r" \tfrac1H \sum_{j<H}" * notation.is_summed
        least = r"f^\star" if self.theorem.statement.has_minimiser else r"\inf f"
        sentences = [
            f"Fix a {self.unit}. A vector of the state stands for its value before this {self.unit}, and a superscript "
            r"$+$ marks its value after it. A bar is the mean over the workers, and a hat the deviation from it: "
            rf"$\hat v_i = v_i - \bar v$. We write ${norm('v')} = \mathbb E\,\tfrac1n \sum_i{over_steps} \|v_i\|^2$, "
            rf"${product('u', 'v')}$ for the same mean of $\langle u_i, v_i \rangle$, and "
            rf"$F(y) = \mathbb E f(y) - {least}$. These expectations are over all draws since the start."
        ]
        if notation.is_summed:
            sentences.append("The index $j$ counts the local steps from $0$; a vector may depend on it.")
        if "tau" in self.theorem.said.problem:
            sentences.append(rf"And $v^{{[h]}}$ is the vector $v$ of $h$ {self.unit}s before, or $0$ before the start.")
        return Paragraph(" ".join(sentences))

    # --- the round in this notation -----------------------------------------------------------------------------------

    def _draws(self) -> Iterator[str]:
        notation, arguments = self.notation, self.lemmas["arguments"]
        noises = [name for name in notation.draws if OF_WORDS[notation.call(name)[0]] == NOISE]
        for name in notation.draws:
            word, _, *details = notation.call(name)
            letter, argument = notation.item(["drawn", name]), notation.vector(arguments[name])
            if name in noises:
                which = "stochastic" if len(noises) == 1 else f"{ORDINALS[min(noises.index(name), 5)]} stochastic"
                where = " of local step $j$" * (notation.is_summed and name == "0.0")
                yield f"${letter}$ be the noise of the {which} gradient{where}"
            elif OF_WORDS[word] == ERROR:
                of_server = word == "compress_shared" and "downlink" in self.theorem.said.problem
                compressor = r"\mathcal C" + r"_{\mathrm{down}}" * of_server
                yield f"${letter}$ be the output of ${compressor}$ less its input ${argument}$"
            else:
                yield (
                    rf"${letter} = (\mathbf 1_i - \varpi) \bigl({argument}\bigr)$, where $\mathbf 1_i$ is $1$ if "
                    rf"worker $i$ is sampled and else $0$, and $\varpi = {self.latex(details[0])}$ is its probability"
                )

    def _relations(self) -> Iterator[str]:
        notation = self.notation
        for place, side, others in self.lemmas["relations"]:
            name = ("mean", "deviation")[side]
            if side and (notation.kinds[place] not in PER_WORKER or self.theorem.said.problem["n"] == "1"):
                continue
            left, right = ([[c, [name, [["1", ["field", k]]]]] for c, k in own] for own in ([["1", place]], others))
            yield f"${notation.vector(left)} = {notation.vector(right)}$"

    def _round(self) -> Iterator[Block]:
        notation, arguments = self.notation, self.lemmas["arguments"]
        fields = [notation.item(["field", k], NEXT) for k in range(len(notation.kinds))]
        updates = [list(zip(fields, map(notation.summands, state), strict=True)) for state in self.lemmas["updates"]]
        sentences = [f"Let {draw}." for draw in self._draws()]
        if "local point" in arguments:
            point = f"${notation.item(['local point'])} = {notation.vector(arguments['local point'])}$"
            sentences.append(f"Local step $j$ takes its gradient at {point}.")
            means = [rf"${letter}_i = \tfrac1H \sum_j {notation.item(item)}$" for item, letter in notation.averages]
            sentences.append(f"Write {listed(means)}.")
        queues = [f"${notation.item(['field', k])}$" for k, kind in enumerate(notation.kinds) if kind.is_queue]
        if queues:
            sentences.append(f"Let {listed(queues)} be the sum{'s' * (len(queues) > 1)} of the messages in flight.")
        if len(notation.matrices) > 1:
            sentences.append(
                f"{listed([f'${one}$' for one in notation.matrices.values()])} are the matrices of its calls."
            )
        if relations := list(self._relations()):
            sentences.append(f"Every {self.unit} begins with {listed(relations)}, by induction from the start.")
        yield NewParagraph(" ".join(sentences))
        coins = notation.subject.get("coins")
        for p, equations in zip(coins or [""], updates, strict=True):
            yield Paragraph(
                f"With the probability ${self.latex(p)}$, the {self.unit} is" if p else f"The {self.unit} is then"
            )
            yield _side_by_side([(left, terms or ["0"]) for left, terms in equations])

    def _definitions(self) -> Iterator[Block]:
        notation, lemmas = self.notation, self.lemmas
        equations = []
        if len(lemmas["virtual"]) > 1:
            virtual = notation.item(["virtual"])
            equations.append((virtual, notation.summands(lemmas["virtual"])))
        equations += [(notation.term(["named", k]), [notation.term(term)]) for k, term in enumerate(lemmas["named"])]
        functions = [(name, own) for name, own in zip(FUNCTIONS, lemmas["functions"], strict=True) if own]
        equations += [(name, list(notation.terms(own))) for name, own in functions]
        virtual = "the virtual sequence, " * (len(lemmas["virtual"]) > 1)
        terms = "the terms, " * bool(lemmas["named"])
        named = f"{virtual}{terms}".removesuffix(", ")
        yield Paragraph(f"Define {named}{' and ' * bool(named)}the Lyapunov function{'s' * (len(functions) > 1)}:")
        yield _side_by_side(equations)

    # --- the lemmas ---------------------------------------------------------------------------------------------------

    def _name(self, move: str, uses: Written) -> str:
        name = NAMES.get(move, move)
        weights = {use[2][2].removeprefix("1 + ") for use in uses if use[1] == "young" and use[2][2].startswith("1 + ")}
        weights |= {use[4] for use in uses if use[1] == "young_product"}
        if move == "Young" and len(weights) == 1:
            return rf"Young, $\vartheta = {self.latex(*weights)}$"
        return name

    def _title(self, left: Written, lines: Written) -> str:
        if lines[0][0] == "lemmas":
            weights = [(use[2] + 1, self.latex(use[0])) for use in lines[0][1]]
            weighted = [f"Lemma {number}" + f" times ${weight}$" * (weight != "1") for number, weight in weights]
            has_bounds = any(self.lemmas["lines"][number - 1][0][0][1][0] == "named" for number, _ in weights)
            of_bounds = " That on the drift is added as its right side less its left one." * has_bounds
            return f"The descent of ${self.notation.term(left[1][1])}$, from {' plus '.join(weighted)}.{of_bounds}"
        match left[0][1]:
            case ["next", ["named", _] as term]:
                return f"The recursion of ${self.notation.term(term)}$."
            case ["next", _]:
                return "The descent of the first term of $V$."
            case ["named", _]:
                return "The drift of the local steps."
            case ["first", _]:
                return "The start."
            case ["constant", _]:
                return "The floor, as the conclusion will need it."
        return "The quantity of the theorem."

    def _lemma(self, number: int, left: Written, lines: Written) -> Iterator[Block]:
        notation = self.notation
        yield Heading(f"Lemma {number}.", self._title(left, lines))
        front = notation.sum(left)
        rows = []
        if printed_width(front) > SHORT_LEFT_SIDE:
            rows, front = [f"&{row}" for row in broken(list(notation.terms(left)), LINE_WIDTH)], ""
        reasons = [""] * len(rows)
        for move, uses, terms in lines:
            first, *others = broken(list(notation.terms(terms)), LINE_WIDTH)
            rows += [rf"{front} &\le {first}", *(rf"&\qquad {row}" for row in others)]
            reasons += [self._name(move, uses), *[""] * len(others)]
            front = ""
        yield Justified(rows, reasons)
        needs = (use for move, uses, _ in lines if move == "step size" for use in uses)
        if small := list(dict.fromkeys(rf"${self.latex(use[3])} \le {self.latex(use[4])}$" for use in needs)):
            yield Paragraph(f"Here the limit on $\\gamma$ gives {listed(small)}.")

    # --- how they give the theorem ------------------------------------------------------------------------------------

    def _cited(self, part: str) -> str:
        return listed([f"Lemma {number + 1}" for number in self.lemmas["sum"][part]])

    def _multiples(self, multiples: dict[str, str]) -> str:
        notation = self.notation
        return total(
            notation.scaled(notation.formulas.summands(c), factor(name).latex()) for name, c in multiples.items()
        )

    def _of_start(self, function: str) -> str:
        """What bounds a function at the start."""
        is_convex = self.theorem.statement.has_minimiser
        if not self.lemmas["sum"]["start"]:
            return f"${function} = {'D' if is_convex else 'F_0'}$"
        size = f"${norm(FIRST_OFFSET)} = D$" if is_convex else "$F(x^0) = F_0$"
        return f"{self._cited('start')} bounds ${function}$, where {size}"

    def _of_a_mean(self) -> Block:
        progress = self.latex(self.lemmas["sum"]["progress"])
        return Heading(
            "Conclusion.",
            f"Add {self._cited('descent')} over the first $k$ {self.unit}s. The values of $V$ telescope. The last one "
            rf"is not negative, and {self._of_start('V^0')}. Division by ${progress} \cdot k$ gives the theorem.",
        )

    def _of_the_last(self) -> Block:
        data, progress = self.lemmas["sum"], self.theorem.bound.progress
        assert progress is not None
        rho, cost, descent = Summand(progress).latex(), self._multiples(data["cost"]), self._cited("descent")
        sentences = [
            rf"Let $\rho = {rho}$, which is at most $1$ by the limit on $\gamma$, and $B = {cost}$.",
            rf"By {descent} and induction, $V \le (1 - \rho)^k V^0 + B/\rho$ after $k$ {self.unit}s.",
        ]
        function, at_start = "V", "V^0"
        if data["second descent"]:
            function, at_start = "(V + Y)", "V^0 + Y^0"
            rate, second_cost = self.latex(data["rate"]), self._multiples(data["second cost"])
            sentences += [
                rf"Let $\rho' = {rate}$, so that $\rho \le \rho' \le 1$, and $B' = {second_cost}$.",
                f"The sum of {descent} and {self._cited('second descent')} is",
                r"$V^+ + Y^+ \le (1 - \rho')(V + Y) + (\rho' - \rho) V + B + B'$.",
                r"By induction again, $V + Y \le (1 - \rho)^k (V^0 + Y^0) + B/\rho + B'/\rho'$.",
            ]
        above = [times(self.latex(data["times"]), function), *[self._multiples(data["slack"])] * bool(data["slack"])]
        source = f"By {self._cited('measure')}, the" if data["measure"] else "The"
        sentences.append(f"{source} left side of the theorem is at most ${total(above)}$.")
        of_floor = f", and {self._cited('floor')} shortens the other terms" * bool(data["floor"])
        sentences.append(
            f"Lastly, {self._of_start(at_start)}{of_floor}. With simpler coefficients, that is the theorem."
        )
        return Heading("Conclusion.", " ".join(sentences))
