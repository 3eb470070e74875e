"""A short proof of a rate in LaTeX.  Every weight and every square is printed with all its digits."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from fractions import Fraction
from functools import cached_property

from verify_rates.compat.retired.ledger import Ledger, Role, Term, stage_of
from verify_rates.compat.retired.shorten import FLOOR_LOSS, PROGRESS_LOSS, START_LOSS, ledgers_of, shortened
from verify_rates.compat.retired.squares import Identity
from verify_rates.errors import Unsupported
from verify_rates.solvers._tracing.latex import NOISY_GRADIENT, PER_WORKER, symbol
from verify_rates.theory._lyapunov.proof.rate_program import Proof, RateProgram, Take
from verify_rates.theory._symbolic.assumptions.statement import Statement
from verify_rates.theory._symbolic.scripts.random_round import Condition, Letter, Products
from verify_rates.theory._symbolic.scripts.script import OWN
from verify_rates.theory._symbolic.vectors.algebra import ONE, ZERO, Vec
from verify_rates.theory._typeset.numbers import exactly
from verify_rates.theory._typeset.setting import Setting, listed
from verify_rates.theory._typeset.sums import equation, times, total
from verify_rates.theory._typeset.text import Block, Display, Environment, NewParagraph, Paragraph
from verify_rates.theory._typeset.theorems import Bound, rate_theorem

LETTERS = {
    Letter.D: "D",
    Letter.SIGMA2: r"\sigma^2",
    Letter.ZETA2_STAR: r"\zeta_\star^2",
    Letter.ZETA2_SUP: r"\zeta^2",
    Letter.G2: "G^2",
    Letter.DELTA2: r"\Delta^2",
}
# Sans-serif letters, so that no field of a method has the same name.
ATOMS = {Role.GRADIENT: r"\mathsf g", Role.NOISE: r"\mathsf n", Role.ERROR: r"\mathsf e", Role.MIXTURE: r"\mathsf w"}
POINT = r"\mathsf y"
# The letter of each kind of condition, and why it is not negative.
CONDITIONS = {
    "pair": ("P", "the curvature of that function"),
    "across": ("Q", "the curvature of that function, between two workers"),
    "noise": ("N", "the variance"),
    "compressor": ("C", "the compressor"),
    "absolute": ("A", "the compressor"),
    "gossip": ("W", "the spectrum of $W$"),
    "at minimiser": ("H", "the heterogeneity"),
    "heterogeneity": ("H", "the heterogeneity"),
    "gradient": ("G", "the bound on gradients"),
    "infimum": ("F", r"$\inf f \le f(y - \nabla f(y)/L)$"),
}
PAIRS = {"pair": "I", "across": "J"}
CONVENTIONS = (
    "A bar is the mean over the workers, and a hat is the deviation from it. Norms, products and function values are "
    "averaged over the workers. A plus marks the value after a round. Each step numbers its own points "
    rf"${POINT}_j$, and ${ATOMS[Role.GRADIENT]}_j = \nabla f_i({POINT}_j)$ at worker $i$. "
)
STAGES = (
    r"All terms are expectations. Let $\mathbb E_t$ be the expectation given the state and the first $t$ draws of the "
    r"round, and $\Delta_t = \mathbb E_t - \mathbb E_{t-1}$. The parts $\mathbb E_0 u, \Delta_1 u, \dots$ of a vector "
    r"are orthogonal. If $u$ and $v$ depend on draw $t$ only through their own worker, independence gives "
    r"$\langle \Delta_t \bar u, \Delta_t \bar v\rangle = \frac1n \langle \Delta_t u, \Delta_t v\rangle$. "
)
FURTHER_FUNCTIONS = (
    r"At a point for another function $h$, $\mathsf g_j$ is a subgradient of $h$: the one that a proximal step gives. "
    r"The subgradients $\mathsf g_{\star h}$ at $x^\star$ and $\bar{\mathsf g}_\star$ add up to $0$. "
)
COINS = "A plus also takes the mean over the coin. The calls of its outcomes are counted one after the other. "
INTERPOLATION = (
    r"With $\mathsf u = \mathsf y_j - \mathsf y_k$ and $\mathsf v = \mathsf g_j - \mathsf g_k$, these are not negative "
    "(Taylor, Hendrickx and Glineur 2017, Theorem 4@):"
)
MEANINGS = {
    "I": r"I_{jk} &= f_i(\mathsf y_j) - f_i(\mathsf y_k) - \langle \mathsf g_k, \mathsf u\rangle"
    r" - \tfrac\mu2 \|\mathsf u\|^2 - \tfrac1{2(L - \mu)} \|\mathsf v - \mu \mathsf u\|^2",
    "M": r"M_{jk} &= \langle \mathsf v - \mu \mathsf u, L \mathsf u - \mathsf v\rangle",
}


@dataclass(frozen=True)
class ShortProof:
    """A proof with its inequalities as weighted conditions plus squares: above, the starts, and the descents."""

    proof: Proof

    @cached_property
    def identities(self) -> list[Identity]:
        """Unsupported unless each passes the exact check."""
        program = self.proof.program
        weights = [weight for function in self.proof.weights for weight in function] + [ONE]
        identities = []
        for inequality, ledger, named in zip(
            program.inequalities, ledgers_of(program), self.proof.multipliers, strict=True
        ):
            claim = sum((c * form for c, form in zip(weights, inequality.forms, strict=True)), Products())
            used = [(named[condition.name], condition) for condition in inequality.conditions if named[condition.name]]
            identity = Identity(ledger, claim, used).with_squares()
            if identity is None or not identity.holds:
                raise Unsupported("a short proof of this rate: its weights do not pass the check in fractions")
            identities.append(identity)
        return identities

    @property
    def bound(self) -> Bound:
        """What it proves."""
        proof, shape = self.proof, self.proof.program.shape
        constant = proof.of_start[Letter.D]
        offset = proof.start - constant * proof.program.letters[Letter.D]
        return Bound(proof.factor, constant, offset, proof.floor, shape.lag if shape.take is Take.LAST else 1)


def short_proof(proof: Proof | None) -> ShortProof:
    """The short form of the proof of a rate."""
    if proof is None:
        raise Unsupported("a short proof of a rate that has no certificate")
    program = proof.program
    if program.round.changes:
        raise Unsupported("a short proof where the rounds differ from each other; the certificate proves this rate")
    if type(program) is not RateProgram or program.round.one_matrix:
        raise Unsupported("a short proof for a long round, or with a V that reads W; the certificate proves this rate")
    return ShortProof(shortened(proof))


def theorem_with_proof(statement: Statement, short: ShortProof) -> list[Block]:
    """The theorem that a short proof proves, and that proof."""
    losses = f"{float(100 * PROGRESS_LOSS):g} percent of $1 - q$, {100 * FLOOR_LOSS:g} percent of the floor"
    note = NewParagraph(
        "The identities were checked in fractions, with the numbers as printed. For its brevity the proof may give up "
        f"{losses}, and {100 * START_LOSS:g} percent of the first term."
    )
    proof = Environment("proof", list(_Writer(Setting(statement), short).blocks()))
    return [rate_theorem(statement, short.bound), proof, note]


def _accented(name: str, accent: str) -> str:
    """A field with a bar or a hat, which does not cover the number of a queue's item."""
    head, bracket, item = name.rpartition("[") if name.endswith("]") else (name, "", "")
    return f"{accent}{{{head}}}{bracket}{item}" if accent else name


class _Names:
    """Vectors and forms of one ledger in LaTeX.  It notes the atoms and the points that need a definition."""

    def __init__(self, ledger: Ledger) -> None:
        self.ledger = ledger
        self.world = ledger.world
        self.has_minimiser = ledger.world.setting.minimiser
        self.points: dict[int, str] = {}  # their labels, in the order of their first use
        self.answers: set[int] = set()

    def label(self, point: int) -> str:
        if self.has_minimiser and self.ledger.is_reference(self.world.points[point].x):
            return r"\star" if self.world.points[point].function == OWN else rf"\star {self.function(point)}"
        return self.points.setdefault(point, str(len(self.points) + 1))

    def function(self, point: int) -> str:
        """The function that is asked at a point."""
        setting, number = self.world.setting, self.world.points[point].function
        return f"{symbol(setting.name)}_i" if number == OWN else symbol(setting.others[number - 1][0])

    def _gap(self, point: int) -> str:
        function = self.function(point)
        least = rf"{function}(x^\star)" if self.has_minimiser else r"\inf f"
        return f"({function}({POINT}_{{{self.label(point)}}}) - {least})"

    def _reference(self) -> str:
        model = self.ledger.round.model
        if self.has_minimiser:
            return r"x^\star"
        return r"\bar x" if self.ledger.places[model].dev else "x"

    def _atom(self, k: int, accent: str) -> str:
        atom = self.ledger.atoms[k]
        if not atom.vector.dev or (atom.role is not Role.FIELD and not atom.vector.mean):
            accent = ""
        if atom.role is Role.FIELD:
            name = _accented(self.ledger.field_name(atom.number), accent)
            return name if atom.source is None or accent == r"\hat" else f"({name} - {self._reference()})"
        if atom.role is not Role.GRADIENT:
            self.answers.add(k)
        index = self.label(atom.number) if atom.role is Role.GRADIENT else atom.number
        letter = ATOMS[atom.role]
        return f"{accent}{{{letter}}}_{{{index}}}" if accent else f"{letter}_{{{index}}}"

    def summands(self, v: Vec) -> list[str]:
        """The terms of a vector over the atoms."""
        terms = []
        for k in dict.fromkeys([*v.mean, *v.dev]):
            if v.mean.get(k) == v.dev.get(k):
                terms.append(times(exactly(v.mean[k]), self._atom(k, "")))
                continue
            sides = ((v.mean, r"\bar"), (v.dev, r"\hat"))
            terms += [times(exactly(side[k]), self._atom(k, accent)) for side, accent in sides if k in side]
        if terms and terms[0].startswith("("):
            terms[0] = terms[0][1:-1]
        return terms

    def vector(self, v: Vec, stage: int | None = None) -> str:
        text = total(self.summands(v))
        if stage is None or all(
            len(self.ledger.stages[k]) == 1 and stage in self.ledger.stages[k] for k in v.mean | v.dev
        ):
            return text
        return (rf"\Delta_{{{stage}}}" if stage else r"\mathbb E_0") + f"[{text}]"

    def product(self, term: Term) -> str:
        left, right = (self.vector(v, term.stage) for v in (term.left, term.right))
        return times(exactly(term.weight), rf"\|{left}\|^2" if left == right else rf"\langle {left}, {right}\rangle")

    def form(self, form: Products, stage: int | None = None) -> list[str]:
        """The terms of a form of the world."""
        gaps = [times(exactly(c), self._gap(k)) for k, c in self.ledger.values(form).items()]
        return [*map(self.product, self.ledger.terms(form, stage)), *gaps]

    def laws(self) -> Iterator[str]:
        """The rows that give the means and the deviations of fields which a run ties to those of other fields."""
        scripted = self.ledger.round
        for k, atom in enumerate(self.ledger.atoms):
            if atom.role is not Role.FIELD:
                continue
            tied = self.ledger.named(atom.vector)
            if atom.number != scripted.model and tied.mean != {k: ONE}:
                yield from equation(self._atom(k, r"\bar"), self.summands(Vec(tied.mean, {}, False)))
            if scripted.question.method.kinds[scripted.names[atom.number]] in PER_WORKER and tied.dev != {k: ONE}:
                deviation = _accented(self.ledger.field_name(atom.number), r"\hat")
                yield from equation(deviation, self.summands(Vec({}, tied.dev, False)))

    def definitions(self) -> list[str]:
        """The rows that define all that was named, in the order in which the round makes it."""
        rows: dict[int, list[str]] = {}
        atoms = self.ledger.atoms
        while missing := [k for k in range(len(atoms)) if k not in rows and self._is_named(k)]:
            rows |= {k: self._definition(k) for k in missing}
        return [row for k in sorted(rows) for row in rows[k]]

    def _is_named(self, k: int) -> bool:
        atom = self.ledger.atoms[k]
        return k in self.answers or (atom.role is Role.GRADIENT and atom.number in self.points)

    def _definition(self, k: int) -> list[str]:
        role, number, _, source = self.ledger.atoms[k]
        name = f"{ATOMS[role]}_{{{number}}}"
        draw = self.ledger.stages[k]
        is_draw = rf" \text{{ (draw {draw.start})}}" if draw.start else ""
        if source is None:
            what = rf"the noise of call {number} of }} {NOISY_GRADIENT}"
            what = what if role is Role.NOISE else rf"the error of call {number} of }} \mathcal C"
            return [rf"&{name} = \text{{{what}{is_draw}"]
        if role is Role.GRADIENT:
            moves = self.summands(self.ledger.named(source - self.ledger.reference))
            is_own = self.world.points[number].function == OWN
            of_function = "" if is_own else rf"\text{{for }} {self.function(number)}\colon\ "
            return equation(f"{of_function}{POINT}_{{{self.label(number)}}} - {self._reference()}", moves)
        answer = r"\mathcal C(v) - v" if role is Role.ERROR else "W v"
        argument = self.summands(self.ledger.named(source))
        return equation(rf"{name} = {answer}{is_draw} \text{{ for }} v", argument)


class _Step:
    """One identity in LaTeX."""

    def __init__(self, identity: Identity) -> None:
        self.identity = identity
        self.names = _Names(identity.ledger)
        self.kinds: set[str] = set()  # of the inequalities of two points
        self.rows: list[str] = []  # that define the other conditions
        self.reasons: dict[str, None] = {}
        self.terms = [*self._pairs(), *self._others(), *map(self.names.product, identity.squares)]

    @property
    def charges(self) -> dict[Letter, Fraction]:
        """The multiples of the constants that its conditions cost."""
        charges: dict[Letter, Fraction] = defaultdict(Fraction)
        for weight, condition in self.identity.conditions:
            if condition.letter:
                charges[condition.letter] += weight
        return charges

    def _is_standard(self, kind: str | int, *numbers: str | int) -> bool:
        """Whether a condition is one of I and J: it compares two points of the workers' smooth functions."""
        return kind in PAIRS and self.identity.ledger.world.points[int(numbers[0])].function == OWN

    def _pairs(self) -> Iterator[str]:
        """The two inequalities of a pair add up to one without function values."""
        world = self.identity.ledger.world
        weights = {condition.name: weight for weight, condition in self.identity.conditions}
        for (kind, *points), weight in weights.items():
            if not self._is_standard(kind, *points):
                continue
            i, j = map(int, points)
            letter = PAIRS[str(kind)]
            if kind == "pair" and weights.get((kind, j, i)) == weight:
                if i < j:
                    continue
                letter = "M"
                weight = weight / (world.setting.L - world.mu)
            self.kinds.add(letter)
            yield times(exactly(weight), f"{letter}_{{{self.names.label(i)},{self.names.label(j)}}}")

    def _others(self) -> Iterator[str]:
        counts: dict[str, int] = defaultdict(int)
        for weight, condition in self.identity.conditions:
            kind = condition.name[0]
            if self._is_standard(*condition.name) or condition.letter is Letter.D:  # the latter is the definition of D
                continue
            letter, reason = CONDITIONS[str(kind)]
            counts[letter] += 1
            name = rf"\mathsf {letter}_{{{counts[letter]}}}"
            self.reasons[rf"$\mathsf {letter} \ge 0$ by {reason}"] = None
            self.rows += equation(name, self._slack(condition))
            yield times(exactly(weight), name)

    def _slack(self, condition: Condition) -> list[str]:
        terms = self.names.form(-1 * condition.form, stage_of(condition))
        limit = [LETTERS[condition.letter]] if condition.letter else []
        return limit + sorted(terms, key=lambda term: term.startswith("-"))

    def blocks(self, title: str, left: Sequence[str]) -> Iterator[Block]:
        costs = [times(exactly(c), LETTERS[letter]) for letter, c in self.charges.items()]
        definitions = [*self.names.definitions(), *self.rows]
        yield NewParagraph(title, " Let" * bool(definitions))
        if definitions:
            yield Display(definitions)
            yield Paragraph(f"Here {listed(list(self.reasons))}. Then" if self.reasons else "Then")
        yield Display(equation(total([*left, *costs]), [*self.terms, *["R"] * bool(self.identity.rest)]))


class _Writer:
    """The whole proof."""

    def __init__(self, setting: Setting, short: ShortProof) -> None:
        self.setting = setting
        self.proof = short.proof
        self.program = short.proof.program
        self.shape = self.program.shape
        self.steps = [_Step(identity) for identity in short.identities]
        self.functions = ["V", "U"][: len(self.shape.factors)]

    def blocks(self) -> Iterator[Block]:
        yield from self._notation()
        yield from self._functions()
        for number, (step, (title, left)) in enumerate(zip(self.steps, self._claims(), strict=True), 1):
            yield from step.blocks(f"({number}) {title}.", left)
        yield NewParagraph("No right side is negative. ", self._conclusion())

    def _notation(self) -> Iterator[Block]:
        ledgers = [step.identity.ledger for step in self.steps]
        has_draws = any(ledger.world.past.draws for ledger in ledgers)
        yield Paragraph(CONVENTIONS, STAGES * has_draws, self._further(), self._constants(), self._rest(has_draws))
        kinds = set().union(*(step.kinds for step in self.steps))
        if kinds:
            nonconvex = r", with $\mu = -L$" * (not self.setting.statement.has_minimiser)
            star = r"Let $\mathsf y_\star = x^\star$. " * self.setting.statement.has_minimiser
            yield Paragraph(star, INTERPOLATION.replace("@", nonconvex))
            yield Display([MEANINGS[kind] for kind in sorted({"I" if kind == "J" else kind for kind in kinds})])
        if "J" in kinds:
            workers = "two different workers" if self.program.round.setting.n else "two workers, drawn independently"
            yield Paragraph(f"All workers have one function, so $J_{{jk}} \\ge 0$: it is $I_{{jk}}$ between {workers}.")

    def _further(self) -> str:
        scripted = self.program.round
        return FURTHER_FUNCTIONS * bool(scripted.setting.others) + COINS * scripted.has_coins

    def _constants(self) -> str:
        letters = {letter for step in self.steps for letter in step.charges} - {Letter.D, Letter.SIGMA2}
        values = [f"${LETTERS[letter]} = {exactly(self.program.letters[letter])}$" for letter in sorted(letters)]
        return f"We write {listed(values)} for the bounds of the assumptions. " if values else ""

    def _rest(self, has_draws: bool) -> str:
        if not any(step.identity.rest for step in self.steps):
            return ""
        scaled = r" (once $\Delta_t \bar u$ is scaled by $\sqrt n$, and $\Delta_t \hat u$ by $\sqrt{n/(n-1)}$)"
        scaled *= has_draws and self.program.round.setting.n != 1
        return (
            "$R$ is what the rounding of the squares leaves: a quadratic form whose matrix is diagonally dominant"
            rf"{scaled}, so that $R \ge 0$."
        )

    def _functions(self) -> Iterator[Block]:
        scripted = self.program.round
        world = scripted.world()
        places, _ = scripted.any_state(world)
        vectors, values = world.read(scripted.features, places)
        parts = [Products(((ONE, vectors[i], vectors[j]),)) for i, j in self.program.pairs] + values
        names = _Names(Ledger(scripted, world, places))
        rows = []
        for name, weights in zip(self.functions, self.proof.weights, strict=True):
            function = sum((c * part for c, part in zip(weights, parts, strict=True)), Products())
            rows += equation(name, names.form(function))
        if laws := list(names.laws()):
            yield NewParagraph("By induction, every state of a run that begins a round has")
            yield Display(laws)
        yield NewParagraph("For a state, let")
        yield Display([*names.definitions(), *rows])

    def _claims(self) -> Iterator[tuple[str, list[str]]]:
        """The title of each inequality, and its left side without the constants."""
        shape, measure, setting = self.shape, self.setting.data["measure"], self.setting
        steps = self.program.round.period
        now = setting.quantity(measure, "t")
        if shape.take is Take.LAST:
            later = setting.quantity(measure, f"t+{shape.lag * steps}") if shape.lag else now
            yield "In any state $t$ of a run that begins a round", [*self.functions, f"-({later})"]
        else:
            yield "In any state of a run that begins a round", ["V"]
        for name in self.functions:
            yield f"At the start, ${name}$ is small", [f"-{name}"]
        q, *faster = map(exactly, shape.factors)
        yield "In a round from step $t$, $V$ falls", [times(q, "V"), "-V^+", *self._gain()]
        for r in faster:
            yield "So does $V + U$", [times(q, "V"), times(r, "U"), "-V^+", "-U^+"]

    def _gain(self) -> Iterator[str]:
        """What a round adds to a mean."""
        measure = self.setting.data["measure"]
        steps = self.program.round.period
        if self.shape.take is Take.MEAN:
            yield f"-({self.setting.quantity(measure, f't+{steps}' if self.shape.lag else 't')})"
        elif self.shape.take is Take.MEAN_OF_STEPS:
            counted = rf"0 < j \le {steps}" if self.shape.lag else f"j < {steps}"
            yield rf"-\tfrac1{{{steps}}} \textstyle\sum_{{{counted}}} ({self.setting.quantity(measure, 't+j')})"

    def _conclusion(self) -> str:
        def cost(step: _Step) -> str:
            letters = self.program.letters
            return exactly(sum((c * letters[key] for key, c in step.charges.items() if key is not Letter.D), ZERO))

        count = len(self.functions)
        descent = self.steps[1 + count]
        if self.shape.take is not Take.LAST:
            return "Add (3) over $k$ rounds, bound the last $V$ by (1) and the first by (2), and divide by $k$."
        q, *faster = map(exactly, self.shape.factors)
        if not faster:
            floor = rf" + {cost(descent)}/(1 - q)" * bool(descent.charges)
            return rf"With $q = {q}$, (3) gives $V_k \le q^k V_0{floor}$ after $k$ rounds. Now use (1) and (2)."
        return (
            rf"With $q = {q}$ and $r = {faster[0]}$, (4) gives $V_k \le q^k V_0 + c$ after $k$ rounds, where "
            rf"$c = {cost(descent)}/(1 - q)$. Let $a$ bound $V_0$ by (2), and $b$ bound $U_0$ by (3). Inductively, (5) "
            rf"gives $V_k + U_k \le q^k (a + b) + ({cost(self.steps[-1])} + (q - r) c)/(1 - r)$. Now use (1)."
        )
