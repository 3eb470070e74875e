"""A Lyapunov function in LaTeX, over the vectors of the update rule.

A proof has ``V = sum_ij w_ij <phi_i, phi_j> + sum_k w_k (f(z_k) - f*)``.  It stores each *feature* phi as a combination
of numbered *registers*: 0 is x*, then come the *places* (the vectors of the state), and then the results of calls such
as gradients.  If x is the first place, then register 1 less register 0 is written as x^t - x*.

``Features`` gives each register its name in the rule, and a letter to each point that is a sum.  ``Lyapunov.whole``
writes V term by term.  If that is too long, ``Lyapunov.outline`` lists the features and leaves the weights to the
certificate.  If some vector has no name, it describes V in words.
"""

import re
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from fractions import Fraction
from typing import NamedTuple

from verify_rates.solvers._tracing.latex import PER_WORKER, _of_worker, field_symbol, symbol
from verify_rates.solvers.words import of_each_worker
from verify_rates.theory._lyapunov.proof_text.lemmas import LEFT_OVER
from verify_rates.theory._lyapunov.rounds.scripted_round import ScriptedRound
from verify_rates.theory._symbolic.assumptions.sentences import average
from verify_rates.theory._symbolic.scripts.script import OWN, Call, Script, Word
from verify_rates.theory._symbolic.vectors.algebra import Vec
from verify_rates.theory._typeset.numbers import exactly
from verify_rates.theory._typeset.setting import Setting
from verify_rates.theory._typeset.sums import ROW_WIDTH, equation, times, total, width
from verify_rates.theory._typeset.text import Block, Display, NewParagraph

Pair = tuple[int, int]
OfPlace = Callable[[Fraction, int], str]  # writes the coefficient of a place that the proof counts in another unit
MINIMISER = Vec({0: Fraction(1)})
FUNCTIONS = ("V", "U")
MOST_ROWS = 40  # of all functions, term by term
MOST_VECTORS = 24  # that are listed
PAGE_ROWS = 25  # that a page has for the rule, the assumptions and the definitions
ROWS_OF_U = 3  # that the further inequality and its use take
IN_WORDS = "a quadratic form in the state and in gradients, plus multiples of function values"
STACKED = "A list of vectors is stacked. "
IN_CERTIFICATE = "The matrices and the weights stand in the certificate. "
OF_OPERATORS = " It may also read images under the nonlinear maps, and a mean of squares through its mean and variance."


class _Unnamed(Exception):
    """A vector has no name in the rule's notation."""


class _Register(NamedTuple):
    """A vector of the workers, its mean, and its deviation from that mean."""

    whole: str
    mean: str
    deviation: str


def _accented(formula: str) -> _Register:
    return _Register(formula, rf"\overline{{{formula}}}", rf"\widehat{{{formula}}}")


class Features:
    """The names of what V reads: the fields, the points between them, and the gradients and values there."""

    def __init__(
        self,
        setting: Setting,
        scripted: ScriptedRound,
        script: Script,
        written: Callable[[Fraction], str] = exactly,
        of_place: OfPlace | None = None,
    ) -> None:
        self.of_place = of_place
        self.sums: dict[str, str] = {}  # the letter of each queue that is kept as one sum
        self.setting = setting
        self.round = scripted
        self.script = script
        self.written = written
        self.taken = {*scripted.question.method.kinds, *scripted.question.hyper._fields}
        self.taken |= {term.name for term in scripted.setting.terms}
        self.points: dict[str, Vec] = {}  # those that have a letter
        self.proximal: dict[int, tuple[str, str, str]] = {}  # by their registers: the letter, its index, the formula
        self.point_letter = self.letter("z", "xi", "theta")

    def letter(self, *names: str) -> str:
        """The first of these that means nothing else on the page."""
        name = next((name for name in names if name not in self.taken), None)
        if name is None:
            raise _Unnamed
        self.taken.add(name)
        return symbol(name)

    def varies(self, v: Vec) -> bool:
        """Whether the workers may hold different values."""
        return bool(v.dev) and self.round.setting.n != 1

    def _call(self, register: int) -> Call:
        return self.script.calls[register - 1 - len(self.round.names)]

    def _register(self, k: int) -> _Register:
        if k == 0:
            return _Register(r"x^\star", r"x^\star", "0")
        if k <= len(self.round.names):
            return self._place(k - 1)
        call = self._call(k)
        if call.word is Word.GOSSIP:
            return _accented(f"W({self.vector(call.argument)})")
        if call.word is Word.PROX:
            return self._proximal_point(k, call)
        if call.word is not Word.FULL_GRAD:
            raise _Unnamed
        point = self._point(call.argument)
        gradient = _accented(rf"\nabla {self._function(call, of_worker=True)}({point})")
        if call.function == OWN and call.argument.key == MINIMISER.key and not self.round.setting.others:
            return _Register(gradient.whole, "0", gradient.whole)  # their mean is 0
        return (
            gradient
            if self.varies(call.argument)
            else gradient._replace(mean=rf"\nabla {self._function(call)}({point})")
        )

    def _function(self, call: Call, of_worker: bool = False) -> str:
        """The function that a call asks: a worker's own, or else the workers' mean."""
        name = self.round.setting.terms[call.function].name
        return symbol(name.removesuffix("_i")) + "_i" * (of_worker and (call.function == OWN or of_each_worker(name)))

    def _proximal_point(self, k: int, call: Call) -> _Register:
        is_shared = not self.varies(call.argument) and self._function(call) == self._function(call, of_worker=True)
        if k not in self.proximal:
            step = times(self.written(call.step_size), self._function(call, of_worker=True))
            formula = rf"\operatorname{{prox}}_{{{step}}}({self.vector(call.argument)})"
            self.proximal[k] = self.letter("xi", "theta", "nu", "kappa", "pi"), "_i" * (not is_shared), formula
        letter, index, _ = self.proximal[k]
        whole = f"{letter}{index}^t"
        return _Register(whole, whole if is_shared else rf"\bar{{{letter}}}^t", rf"\hat{{{letter}}}_i^t")

    def _place(self, place: int) -> _Register:
        names = self.round.names
        name = names[place]
        kind = self.round.question.method.kinds.get(name)
        if kind is None:  # a field that only the proof has
            raise _Unnamed
        letter, time = field_symbol(name), "t"
        if kind.is_queue and self.round.keeps_sums:
            if name not in self.sums:
                self.sums[name] = self.letter("S", "R", "T")
            letter = self.sums[name]
        elif kind.is_queue:
            message = self.setting.messages.get(name)
            if message is None or self.round.setting.any_delays:
                raise _Unnamed
            letter, time = message.letter, message.time(str(self.round.tau - place + names.index(name)))
        time = "^t" if time == "t" else f"^{{{time}}}"
        if kind not in PER_WORKER:
            return _Register(letter + time, letter + time, "0")
        bar, hat = (r"\overline", r"\widehat") if r"\mathrm" in letter else (r"\bar", r"\hat")
        return _Register(_of_worker(letter) + time, f"{bar}{{{letter}}}{time}", _of_worker(f"{hat}{{{letter}}}") + time)

    def _coefficient(self, c: Fraction, register: int) -> str:
        is_place = 0 < register <= len(self.round.names)
        return self.of_place(c, register - 1) if is_place and self.of_place else self.written(c)

    def _summands(self, v: Vec) -> list[str]:
        terms = []
        for k in sorted({*v.mean, *v.dev}, key=lambda k: (k == 0, k)):
            register = self._register(k)
            if v.mean.get(k) == v.dev.get(k):
                terms.append(times(self._coefficient(v.mean[k], k), register.whole))
                continue
            sides = ((v.mean, register.mean), (v.dev, register.deviation))
            present = [(side[k], name) for side, name in sides if k in side and name != "0"]
            terms += [times(self._coefficient(c, k), name) for c, name in present]
        return terms

    def _point(self, v: Vec) -> str:
        """A point that is a sum gets a letter."""
        for name, point in self.points.items():
            if point.key == v.key:
                return name
        terms = self._summands(v)
        if len(terms) == 1:
            return terms[0]
        name = self.point_letter + "'" * len(self.points) + "_i" * bool(v.dev) + "{}^t" * bool(self.points)
        name += "" if self.points else "^t"
        self.points[name] = v
        return name

    def vector(self, v: Vec) -> str:
        """With a point that has a letter, where that is shorter."""
        forms = [self._summands(v)]
        for name, point in list(self.points.items()):
            forms += [[name, *self._summands(v - point)], [*self._summands(v + point), f"-{name}"]]
        shortest = min(forms, key=len)
        return total(shortest)

    def value(self, register: int) -> str:
        """The gap of the function that a call asks, at its point."""
        call = self._call(register)
        point, function = self._point(call.argument), self._function(call)
        value = f"{function}({point})"
        if self.varies(call.argument):
            value = rf"\overline{{{self._function(call, of_worker=True)}({point})}}"
        least = rf"{function}(x^\star)" if self.setting.statement.has_minimiser else rf"\inf {function}"
        return f"({value} - {least})"

    def definitions(self) -> list[str]:
        """The rows that define the points."""
        sums = [row for name, point in self.points.items() for row in equation(name, self._summands(point))]
        return sums + [f"&{letter}{index}^t = {formula}" for letter, index, formula in self.proximal.values()]


def size_of_first_state(setting: Setting, scripted: ScriptedRound) -> str:
    """The formula of D, if that is the squared distance to a fixed point beside x* and has names.  Else nothing."""
    if scripted.initial is None:
        return ""
    names = Features(setting, scripted, scripted.initial)
    try:
        squares = [(c, names.vector(v), names.varies(v)) for c, v in scripted.initial.forms[0].squares]
    except _Unnamed:
        return ""
    text = total(times(exactly(c), average(setting.statement) * varies + rf"\|{v}\|^2") for c, v, varies in squares)
    return "" if names.points or re.search(r"hat\{|\\bar|\\overline", text) else text


@dataclass(frozen=True)
class Lyapunov:
    """The definition of V, and of a second function if there are two lists of weights.  No weight is ever rounded here.

    Attributes
    ----------
    weights : in LaTeX.  Each list has those of the products ``pairs`` of features, and then those of the values.
    in_vectors, of_place : how a coefficient inside a feature is written.
    """

    setting: Setting
    scripted: ScriptedRound
    pairs: Sequence[Pair]
    weights: Sequence[Sequence[str]]
    in_vectors: Callable[[Fraction], str] = exactly
    of_place: OfPlace | None = None
    names: Sequence[str] = FUNCTIONS

    @property
    def room(self) -> int:
        """The rows of one page that the definition may take."""
        return PAGE_ROWS - self.setting.rows - ROWS_OF_U * (len(self.weights) - 1)

    def _functions(self) -> _Functions:
        features = Features(self.setting, self.scripted, self.scripted.features, self.in_vectors, self.of_place)
        return _Functions(features, self)

    def whole(self, more_rows: Sequence[str] = (), most_rows: int = MOST_ROWS) -> list[Block]:
        """Term by term, and then the rows that define the weights.  Nothing if it is too long, or has no names."""
        try:
            functions = self._functions()
        except _Unnamed:
            return []
        rows = functions.term_by_term()
        return self._blocks(functions, [*rows, *more_rows]) if len(rows) <= most_rows else []

    def outline(self) -> list[Block]:
        """What V reads, without its weights."""
        try:
            functions = self._functions()
            return self._blocks(functions, functions.by_matrices(), STACKED + IN_CERTIFICATE)
        except _Unnamed:
            subject = "each of ${}$ and ${}$".format(*self.names) if len(self.weights) > 1 else "$V$"
            of_delays = f" Add ${LEFT_OVER}$ to $V$." * self.scripted.has_storage
            of_operators = OF_OPERATORS * bool(self.scripted.operators)
            return [NewParagraph(f"The certificate defines {subject} as {IN_WORDS}.", of_operators, of_delays)]

    def _blocks(self, functions: _Functions, rows: list[str], remark: str = "") -> list[Block]:
        formulas = " ".join(rows)
        notes = {
            "A bar is the mean over the workers. ": any(sign in formulas for sign in (r"\bar", r"\overline")),
            "A hat is a worker's deviation from the mean. ": any(sign in formulas for sign in (r"\hat", r"\widehat")),
            r"$W(\cdot)$ mixes over the workers. ": "W(" in formulas,
            r"The (sub)gradients at $x^\star$ are those that add up to $0$. ": bool(self.scripted.setting.others),
        }
        for queue, letter in functions.names.sums.items():
            notes[f"${letter}$ is the sum of the messages in the queue ${field_symbol(queue)}$. "] = True
        when = "any step $t$" if self.setting.steps == 1 else "a step $t$ that begins a round"
        return [NewParagraph(*filter(notes.get, notes), remark, f"At {when}, let"), Display(rows)]


class _Functions:
    """The rows of V and U: term by term, or by lists of vectors and the names of their matrices."""

    def __init__(self, names: Features, lyapunov: Lyapunov) -> None:
        pairs, weights = lyapunov.pairs, lyapunov.weights
        self.names = names
        self.functions = lyapunov.names[: len(weights)]
        self.products = [{pair: c for pair, c in zip(pairs, one, strict=False) if c != "0"} for one in weights]
        features = names.round.features
        used = sorted({k for products in self.products for pair in products for k in pair})
        if len(used) > MOST_VECTORS or names.round.sums_queues:
            raise _Unnamed
        self.values = []  # of each function: the weight and the name of each value
        for one in weights:
            of_values = zip(features.forms, one[len(pairs) :], strict=True)
            self.values.append([(c, names.value(*form.f)) for form, c in of_values if c != "0"])
        self.vectors = {k: names.vector(features.vectors[k]) for k in used}
        self.sides = [[k for k in used if bool(features.vectors[k].mean) is is_mean] for is_mean in (True, False)]

    def _averaged(self, formula: str, k: int) -> str:
        return rf"\overline{{{formula}}}" if k in self.sides[1] else formula

    def _equation(self, number: int, terms: list[str]) -> list[str]:
        has_left_over = number == 0 and self.names.round.has_storage
        return equation(self.functions[number], [*terms, *[LEFT_OVER] * has_left_over])

    def term_by_term(self) -> list[str]:
        rows = self.names.definitions()
        for number, (products, values) in enumerate(zip(self.products, self.values, strict=True)):
            terms = []
            for (i, j), c in products.items():
                u, v = self.vectors[i], self.vectors[j]
                terms.append(times(c, self._averaged(rf"\|{u}\|^2" if i == j else rf"\langle {u}, {v}\rangle", i)))
            rows += self._equation(number, [*terms, *(times(c, value) for c, value in values)])
        return rows

    def by_matrices(self) -> list[str]:
        lists = [self.names.letter("phi", "chi", "nu"), self.names.letter("psi", "pi", "kappa") + "_i"]
        letters = [self.names.letter("P", "R", "X"), self.names.letter("Q", "S", "Y")]
        sides = [(name, letter, side) for name, letter, side in zip(lists, letters, self.sides, strict=True) if side]
        rows = self.names.definitions()
        for name, _, side in sides:
            rows += _listed(name, [self.vectors[k] for k in side])
        for number, values in enumerate(self.values):
            primes = "'" * number
            terms = [
                self._averaged(rf"\langle {name}, {letter}{primes}{name}\rangle", side[0])
                for name, letter, side in sides
            ]
            terms += [times(f"w{primes}_{{{k}}}", value) for k, (_, value) in enumerate(values, 1)]
            rows += self._equation(number, terms)
        return rows


def _listed(name: str, items: Sequence[str]) -> list[str]:
    rows = [f"&{name} = ("]
    for item in items:
        if width(rows[-1]) + width(item) > ROW_WIDTH:
            rows.append(r"&\qquad ")
        rows[-1] += rf"{item},\ "
    return [*rows[:-1], rows[-1].removesuffix(r",\ ") + ")"]
