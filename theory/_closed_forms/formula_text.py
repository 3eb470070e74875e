"""A formula, its region and its proof, as text and in LaTeX.

The search works at L = 1 with fixed variables (*letters*).  ``Notation`` gives them the method's names, puts L back,
and writes rational functions in factors.  ``blocks_of`` makes the theorem or the conjecture, and names its *mode*: the
instance that attains the formula.  ``_ProofWriter`` prints the checked identity
``factor * V - V+ = weighted facts + squares``.  The *facts* are the nonnegative quantities of ``FACTS``, a *law* is a
linear relation that all states of a run satisfy, and an *atom* is the workers' mean of a vector or the deviation from
it.
"""

from collections.abc import Callable, Iterator, Sequence
from functools import cached_property

import sympy as sp

from verify_rates.solvers._tracing.latex import PER_WORKER, parameter_symbol, symbol
from verify_rates.theory._closed_forms.field import LETTERS, Quotient
from verify_rates.theory._closed_forms.forms import Atom, Part, Source, Square, Vector
from verify_rates.theory._closed_forms.instances import Mode
from verify_rates.theory._closed_forms.question import LetterQuestion
from verify_rates.theory._closed_forms.symbolic_round import MINIMISER, Fact, Role
from verify_rates.theory._closed_forms.theorem import LetterProof, Theorem
from verify_rates.theory._symbolic.assumptions.statement import Statement
from verify_rates.theory._typeset.setting import Setting, listed
from verify_rates.theory._typeset.sums import ROW_WIDTH, equation, times, total, width
from verify_rates.theory._typeset.text import Block, Display, Environment, NewParagraph, Paragraph
from verify_rates.theory._typeset.theorems import without_initial

ANSWERS = {Source.GRADIENT: r"\mathsf g", Source.MESSAGE: r"\mathsf m", Source.MIXTURE: r"\mathsf w"}
CONVEX_FACTS = {
    "I": r"I_{jk} &= (f_i(\mathsf y_j) - f_i(\mathsf y_k))# - \langle \mathsf g_k, \mathsf u\rangle"
    r" - \tfrac12 \|\mathsf v\|^2",
    "M": r"M_{jk} &= \langle \mathsf v, \mathsf u - \mathsf v\rangle",
}
ORACLES = {
    Source.GRADIENT: "a quadratic of curvature ${}$",
    Source.MESSAGE: "a compressor that multiplies by ${}$",
    Source.MIXTURE: "the eigenvalue ${}$ of $W$",
}
# @ stands for mu/L, and # for the division by L.
FACTS = {
    "I": r"I_{jk} &= (f_i(\mathsf y_j) - f_i(\mathsf y_k))# - \langle \mathsf g_k, \mathsf u\rangle"
    r" - \tfrac{@}2 \|\mathsf u\|^2 - \tfrac1{2(1 - @)} \|\mathsf v - @ \mathsf u\|^2",
    "M": r"M_{jk} &= \langle \mathsf v - @ \mathsf u, \mathsf u - \mathsf v\rangle",
    "C": r"C_j &= \epsilon^2 \|v\|^2 - \|\mathsf m_j - v\|^2 \text{ for } \mathsf m_j = \mathcal C(v)",
    "W": r"W_j &= s^2 \|v\|^2 - \|\mathsf w_j\|^2 \text{ for } \mathsf w_j = W v",
}


def as_text(expression: sp.Expr) -> str:
    """With the constant term first, as in ``1 - gamma*mu``."""
    return str(sp.sstr(expression, order="rev-grlex"))


class Notation:
    """The letters of a formula under their own names.  Each polynomial is written so that it is positive."""

    def __init__(self, question: LetterQuestion, mode: Mode, theorem: Theorem | None) -> None:
        self.question = question
        self.mode = mode
        self.theorem = theorem
        names = {letter: name for name, letter in question.problem.letters.items()}
        self.symbols = {letter: sp.Symbol(names.get(letter, letter)) for letter in LETTERS}
        self.names = {self.symbols[letter]: parameter_symbol(name) for letter, name in names.items()}
        L = 1 if question.problem.L == 1 else sp.Symbol("L")
        self.meanings = self.symbols | {"gamma": self.symbols["gamma"] * L, "mu": self.symbols["mu"] / L}

    def _polynomial(self, polynomial: Quotient) -> sp.Expr:
        letters = self.meanings.values()
        return sp.Add(
            *(
                sp.Rational(int(c.p), int(c.q)) * sp.Mul(*(x ** int(k) for x, k in zip(letters, powers, strict=True)))
                for powers, c in polynomial.numerator.terms()
            )
        )

    def expression(self, function: Quotient) -> sp.Expr:
        """In factors."""
        point = self.theorem.inside if self.theorem else self.question.point
        constant, powers = function.factored()
        scale = sp.Rational(int(constant.p), int(constant.q))
        factors = []
        for polynomial, power in powers:
            flip = -1 if polynomial.at(point) < 0 else 1
            scale *= flip ** abs(power)
            factors.append(self._polynomial(polynomial * flip) ** power)
        product = sp.Mul(*factors)
        if product.is_Add and abs(scale) != 1:  # SymPy would multiply it out
            return sp.Mul(scale, product, evaluate=False)
        return product * scale

    def latex(self, expression: sp.Expr) -> str:
        """With plain brackets, so that a row may be broken inside them."""
        text = sp.latex(expression, symbol_names=self.names, order="rev-grlex")
        return str(text).replace(r"\left", "").replace(r"\right", "")

    @property
    def is_explicit(self) -> bool:
        return self.mode.relation.degree(self.mode.letter) == 1

    @cached_property
    def factor(self) -> sp.Expr:
        """The formula."""
        letter = self.mode.letter
        return self.expression(
            self.mode.factor.put(letter, self.mode.relation.root(letter)) if self.is_explicit else self.mode.factor
        )

    @cached_property
    def relation(self) -> sp.Expr | None:
        """The polynomial whose root it needs."""
        if self.is_explicit:
            return None
        return sp.collect(self._polynomial(self.mode.relation), self.symbols[self.mode.letter], sp.factor)

    def region(self, write: Callable[[sp.Expr], str]) -> list[str]:
        """The conditions of the theorem.  The range of a letter that it solves for is a condition too."""
        assert self.theorem is not None
        theorem = self.theorem
        constants = {letter: ends for letter, ends in self.question.box.items() if letter in ("mu", "epsilon", "s")}
        rows = [
            f"{low.at({}):g} < {write(self.meanings[letter])} < {high.at({}):g}"
            for letter, (low, high) in {**theorem.box, **constants}.items()
        ]
        for letter, value in theorem.substitution.solved.items():
            if not (self.is_explicit and letter == self.mode.letter):
                rows.append(f"{write(self.meanings[letter])} = {write(self.expression(value))}")
        return rows + [f"{write(self._polynomial(condition))} > 0" for condition in theorem.conditions]


def blocks_of(statement: Statement, notation: Notation, why: str, with_proof: bool) -> list[Block]:
    """The theorem or the conjecture, its proof on request, and what it rests on."""
    question, theorem = notation.question, notation.theorem
    constants = {*question.box, "epsilon"} if "delta" in question.box else question.box
    setting = Setting(without_initial(statement), constants, question.problem.letters)
    body = [*setting.blocks(), *_region(notation), *_claim(setting, notation)]
    blocks: list[Block] = [Environment("theorem" if theorem else "conjecture", body)]
    if theorem and with_proof:
        blocks.append(Environment("proof", list(_ProofWriter(notation, theorem.proof).blocks())))
    sentence = f"{why[0].upper()}{why[1:]}." if theorem else f"It was {why}."
    return [*blocks, NewParagraph(_instance(notation), sentence)]


def _region(notation: Notation) -> Iterator[Block]:
    if notation.theorem:
        yield Paragraph("Suppose that")
        rows = notation.region(notation.latex)
        ranges = r", \quad ".join(row for row in rows if row.startswith("0 < "))
        others = (row for row in rows if not row.startswith("0 < "))
        yield Display([f"&{ranges}", *(line for row in others for line in equation("", [row], ""))])
    elif notation.relation is not None:
        yield Paragraph(f"Let ${symbol(notation.mode.letter)}$ be the largest root of")
        yield Display(equation("0", [notation.latex(notation.relation)]))


def _claim(setting: Setting, notation: Notation) -> Iterator[Block]:
    factor = notation.latex(notation.factor)
    if notation.factor.is_Add:
        factor = f"({factor})"
    problem = notation.question.problem
    near = ""
    if not notation.theorem:
        point = notation.question.point.items()
        near = (
            ", near " + listed([f"${notation.latex(notation.meanings[x])} = {float(c):.4f}$" for x, c in point]) + ","
        )
    if problem.is_worst_case:
        L = "" if problem.L == 1 else r"L\,"
        gap, distance = setting.quantity("function_gap", str(problem.steps)), setting.quantity("distance", "0")
        yield Paragraph(f"Then{near}")
        yield Display([rf"{gap} \le {factor}\,{L}{distance}."])
        return
    before, after = (setting.after_rounds(rounds) for rounds in ("k", "k+1"))
    yield Paragraph(
        f"Then{near} there is a function $V^t$ of the state that is at least a positive multiple of "
        rf"${setting.quantity('distance', 't')}$, and for all $k \ge 0$,"
    )
    yield Display([rf"V^{{{after}}} \le {factor}\,V^{{{before}}}."])


def _instance(notation: Notation) -> str:
    mode = notation.mode
    if not mode.slopes:
        return "The formula is that of a run on a Huber function. "
    L = sp.Integer(1) if notation.question.problem.L == 1 else sp.Symbol("L")
    slopes = {source: notation.expression(slope) for source, slope in mode.slopes.items()}
    slopes[Source.GRADIENT] *= L
    parts = [ORACLES[source].format(notation.latex(slope)) for source, slope in slopes.items()]
    if "epsilon" in notation.question.box and Source.MESSAGE not in slopes:
        parts.append("a compressor that turns its input")
    return f"With {listed(parts)}, some state shrinks by exactly this factor. "


class _ProofWriter:
    """The squares and the weights of a proof, as they were checked."""

    def __init__(self, notation: Notation, proof: LetterProof) -> None:
        self.notation = notation
        self.proof = proof
        self.round = proof.round
        self.long: dict[str, tuple[str, sp.Expr]] = {}  # coefficients that got a name

    def _coefficient(self, c: Quotient) -> str:
        expression = self.notation.expression(c)
        if expression.could_extract_minus_sign() and not expression.is_Add:
            return "-" + self._coefficient(-c)
        text = self.notation.latex(expression)
        if width(text) > ROW_WIDTH // 4:
            return self.long.setdefault(repr(c), (rf"\mathsf c_{{{len(self.long) + 1}}}", expression))[0]
        return f"({text})" if expression.is_Add else text

    def _atom(self, atom: Atom, is_whole: bool) -> str:
        kinds = self.round.problem.method.kinds
        is_plain = is_whole or self.round.problem.one_worker or atom.source is Source.MIXTURE
        if atom.source is Source.FIELD:
            is_plain = is_plain or kinds[atom.name] not in PER_WORKER
            letter = symbol(atom.name) if kinds[atom.name].is_queue else parameter_symbol(atom.name)
            index = f"[{atom.number}]" * kinds[atom.name].is_queue
        else:
            letter, index = ANSWERS[atom.source], "" if atom.name else f"_{{{atom.number}}}"
        accent = r"\bar" if atom.part is Part.MEAN else r"\hat"
        return f"{letter}{index}" if is_plain else f"{accent}{{{letter}}}{index}"

    def _summands(self, v: Vector) -> list[str]:
        terms = []
        for atom in sorted(v, key=lambda atom: (bool(v[atom] - 1), atom)):
            is_whole = not v[atom._replace(part=Part.MEAN)] - v[atom._replace(part=Part.DEVIATION)]
            if not is_whole or atom.part is Part.MEAN:
                terms.append(times(self._coefficient(v[atom]), self._atom(atom, is_whole)))
        return terms

    def _sum(self, squares: Sequence[Square], role: Role) -> list[str]:
        weights = ((self.round.unknowns[k], weight) for k, weight in self.proof.weights.items())
        terms = [times(self._coefficient(c), _fact(u.fact)) for u, c in weights if u.role is role and u.fact]
        for weight, vector in squares:
            coefficient = self._coefficient(weight)
            terms.append(times(coefficient, rf"\|{total(self._summands(vector))}\|^2"))
        return terms

    def _calls(self) -> Iterator[str]:
        facts = [fact for k in self.proof.weights if (fact := self.round.unknowns[k].fact)]
        points = {number for fact in facts if fact.letter in "IM" for number in fact.numbers}
        for atom, argument in self.round.world.answers:
            if atom.source is Source.GRADIENT and atom.number not in points and atom.number == self.round.ends[1]:
                continue
            name = f"{ANSWERS[atom.source]}_{{{atom.number}}}"
            lefts = {
                Source.GRADIENT: rf"\mathsf y_{{{atom.number}}}",
                Source.MESSAGE: rf"{name} = \mathcal C(v) \text{{ for }} v",
                Source.MIXTURE: rf"{name} = W v \text{{ for }} v",
            }
            yield from equation(lefts[atom.source], self._summands(argument))

    def _laws(self) -> Iterator[Block]:
        """The relations of the fields that the identity rests on."""
        kinds = self.round.problem.method.kinds
        rows = []
        for atom, law in self.round.laws.items():
            if atom.part is Part.MEAN or kinds[atom.name] in PER_WORKER:
                others = Vector({other: -c for other, c in law.items() if other != atom})
                rows += equation(self._atom(atom, is_whole=False), self._summands(others))
        if rows:
            yield Paragraph("The following holds at the start, and every round keeps it:")
            yield Display(rows)

    def _facts(self) -> Iterator[Block]:
        scale = "" if self.round.problem.L == 1 else "/L"
        mu = self.notation.latex(self.notation.expression(self.round.problem.constants["mu"]))
        facts = FACTS if self.round.problem.constants["mu"] else FACTS | CONVEX_FACTS
        letters = {fact.letter for k in self.proof.weights if (fact := self.round.unknowns[k].fact)}
        rows = [row.replace("@", mu).replace("#", scale) for key, row in facts.items() if key in letters]
        yield Paragraph(
            r"We may assume $x^\star = 0$. A bar is the mean over the workers, and a hat is the deviation from it. "
            "Norms, products and function values are averaged over the workers. A plus marks the value after a round. "
            rf"Let $\mathsf g_j = \nabla f_i(\mathsf y_j){scale}$ at worker $i$, and $\mathsf y_\star = x^\star$. "
            r"With $\mathsf u = \mathsf y_j - \mathsf y_k$ and $\mathsf v = \mathsf g_j - \mathsf g_k$, "
            "these are not negative:"
        )
        yield Display(rows)

    def blocks(self) -> Iterator[Block]:
        problem = self.round.problem
        scale = "" if problem.L == 1 else "/L"
        factor = self._coefficient(self.proof.factor)
        yield from self._facts()
        yield from self._laws()
        if problem.is_worst_case:
            left = times(factor, rf"\|x\|^2 - (f(\mathsf y_{{{self.round.ends[1]}}}) - f^\star){scale}")
            yield Paragraph("With $x$ for the first model, the run asks at")
        else:
            left = times(factor, "V - V^+")
            yield Paragraph(rf"With $\mathsf g = \nabla f_i(x){scale}$, let")
            yield Display(equation("V", self._sum(self.proof.lyapunov, Role.GAP)))
            yield Paragraph("A round from any state of a run has")
        yield Display(list(self._calls()))
        yield Paragraph("Multiplying out shows")
        yield Display(equation(left, self._sum(self.proof.squares, Role.FACT)))
        if self.long:
            yield Paragraph("Here")
            yield Display([row for name, expression in self.long.values() for row in self._named(name, expression)])
        yield Paragraph("Every weight is a product of factors whose signs the suppositions fix, and none is negative.")

    def _named(self, name: str, expression: sp.Expr) -> list[str]:
        """A quotient that is too wide for a row is written with a slash."""
        parts = [self.notation.latex(part) for part in sp.fraction(expression)]
        if max(map(width, parts)) < ROW_WIDTH:
            return [f"&{name} = {self.notation.latex(expression)}"]
        return equation(name, [rf"\bigl[{parts[0]}\bigr] \big/ \bigl[{parts[1]}\bigr]"])


def _fact(fact: Fact) -> str:
    numbers = (r"\star" if number == MINIMISER else str(number) for number in fact.numbers)
    return f"{fact.letter}_{{{','.join(numbers)}}}"
