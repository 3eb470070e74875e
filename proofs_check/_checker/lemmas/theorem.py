"""The lemmas of a proof in lines, and how they give its bound.

A lemma has a left side and lines.  Each line is at least the one before it, by its move (``moves.py``).  The function
V is a sum of terms that are never negative, and M is the measure.  For a mean, some lemmas must give

    next V <= V - P M + P floor,        first V <= P start,        with P > 0.

Their sum over k rounds is the bound  start/k + floor.  For the last state, with a second such function Y,

    next V <= (1 - rho) V + C,          next (V + Y) <= (1 - rho) V + (1 - r) Y + C + C',       0 < rho <= r <= 1,
    M <= K (V + Y) + B,                 K first (V + Y) <= start,       K (C/rho + C'/r) + B <= floor.

By induction, V + Y is at most  (1 - rho)^k first (V + Y) + C/rho + C'/r.  So M is at most (1 - rho)^k start + floor.

The theorem is about the certificate's method, with limits on the step size and a bound of its own.  The field "wider"
may restate the method with other parameters, such as a letter where the first theorem has a number.
"""

from collections.abc import Iterator
from typing import cast

from verify_rates.proofs_check._checker.algebra.formulas import bracketed
from verify_rates.proofs_check._checker.algebra.region import Limit, Parameter, parameters_of
from verify_rates.proofs_check._checker.algebra.scalars import Scalar, is_shown
from verify_rates.proofs_check._checker.algebra.vectors import MEAN
from verify_rates.proofs_check._checker.formats import LEMMAS
from verify_rates.proofs_check._checker.lemmas.letters import STEP_SIZE, Letters
from verify_rates.proofs_check._checker.lemmas.moves import Facts
from verify_rates.proofs_check._checker.lemmas.step import Step, Vector, less, on_side
from verify_rates.proofs_check._checker.lemmas.terms import PRODUCT, Reader, Sum, square, times
from verify_rates.proofs_check._checker.sentence import Accepted, described
from verify_rates.proofs_check._checker.steps.problem import _present
from verify_rates.proofs_check._checker.subject import Subject
from verify_rates.proofs_check._checker.theorems import scaled
from verify_rates.proofs_check.checker import Fields, Refused, _keys, _list, _need

OF_THE_ROUND = ("relations", "arguments", "updates", "virtual", "virtual step")
FIELDS = ("limits", "bound", *OF_THE_ROUND, "named", "functions", "lines", "sum")
WIDER = ("about", "problem", "parameters", "steps", "coins", "summed")
OF_A_MEAN = ("progress", "descent", "start")
OF_THE_LAST = (
    "cost",
    "descent",
    "rate",
    "slower",
    "second cost",
    "second descent",
    "times",
    "slack",
    "measure",
    "start",
    "floor",
)
NO_BOUND = {"factor": "1", "start": {}, "floor": {}}
LOCAL_STEPS = Parameter("H", 0, Limit("1", is_included=True), [])
MAX_LINES = 400


def _part(fields: Fields, name: str) -> Fields:
    return cast(Fields, fields[name])


def subject_of_lemmas(fields: Fields) -> dict[str, object]:
    """The fields that state the method of the lemmas, without a bound."""
    wider = cast("dict[str, object]", _part(fields, LEMMAS).get("wider", {}))
    _keys(wider, _present(wider, WIDER), "the wider statement")
    _need(wider.keys() <= fields.keys(), "the wider statement has the rounds of the first")
    own = {name: value for name, value in fields.items() if name not in (LEMMAS, "pieces", "decreasing")} | wider
    are_named_alike = all(_part(own, "about")[name] == _part(fields, "about")[name] for name in ("method", "measure"))
    _need(are_named_alike, "the lemmas are about another method or measure")
    return own | {"bound": NO_BOUND, "lag": 0}


def _parameters(fields: Fields) -> list[Parameter]:
    """All but the step size.  H takes the place of the letter that bounds 1 - 1/H."""
    parameters = parameters_of(fields["parameters"])
    _need(parameters.pop(STEP_SIZE).low == Limit("0", is_included=False), "lemmas are about all short step sizes")
    if "summed" not in fields:
        _need("H" not in parameters, "H counts local steps")
        return list(parameters.values())
    return [
        *(one for name, one in parameters.items() if name != cast("list[object]", fields["summed"])[1]),
        LOCAL_STEPS,
    ]


def check_lemmas(certificate: Fields) -> Accepted:
    """What the field "lemmas" proves.  Refused unless every line follows, and the lemmas give its bound."""
    data = _keys(certificate[LEMMAS], (*FIELDS, *_present(certificate[LEMMAS], ("wider",))), "the lemmas")
    fields = subject_of_lemmas(certificate)
    statement = scaled(fields)
    parameters = _parameters(fields)
    letters = Letters(parameters, data["limits"])
    proof = _Proof(Step(fields, letters, data["relations"]), statement.subject, data)
    _need(statement.subject.usual_measure == _part(fields, "about")["measure"], "lemmas bound a usual measure")
    proof.check()

    statement.subject.problem.used |= proof.step.problem.used
    said = described(fields | {"bound": data["bound"]}, statement.subject, statement._replace(every_H=None))
    roots = (formula if power == 1 else f"{bracketed(formula)}^(1/{power})" for power, formula in letters.limits)
    step_size = statement.parameters[STEP_SIZE]._replace(highs=[Limit(root, is_included=True) for root in roots])
    hyper = said.hyper | ({"H": "H"} if "summed" in fields else {})
    whole = ["H is a whole number"] * ("summed" in fields)
    return said._replace(parameters=(*parameters, step_size), hyper=hyper, assumptions=[*said.assumptions, *whole])


def raising_lines(certificate: Fields) -> set[tuple[int, int]]:
    """The lines of accepted lemmas that are larger than their moves make them, by lemma and line from 1."""
    data, fields = _part(certificate, LEMMAS), subject_of_lemmas(certificate)
    step = Step(fields, Letters(_parameters(fields), data["limits"]), data["relations"])
    proof = _Proof(step, scaled(fields).subject, data)
    proof.check()
    return {line for line, gain in proof.gains.items() if not proof.read.is_at_least_zero(times(-1, gain))}


class _Proof:
    def __init__(self, step: Step, subject: Subject, data: Fields) -> None:
        self.step = step
        self.subject = subject
        self.data = data
        self.read = Reader(step)
        self.number = step.letters.of
        self.facts = Facts(self.read)
        self.bound = _keys(data["bound"], NO_BOUND, "the bound of the lemmas")
        self.gains: dict[tuple[int, int], Sum] = {}  # of each line over what its move gives

    def check(self) -> None:
        self._define()
        self._check_step()
        lemmas = _list(self.data["lines"], "lines")
        _need(sum(len(_list(lemma, "a lemma")) for lemma in lemmas) <= MAX_LINES, f"it has over {MAX_LINES} lines")
        for number, lemma in enumerate(lemmas, 1):
            self.facts.lemmas.append(self._lemma(number, lemma))
        if self.subject.take == "last":
            self._check_last(_keys(self.data["sum"], OF_THE_LAST, "the sum"))
        else:
            _need(self.subject.take == "mean" or self.subject.problem.steps == "1", "lemmas bound a mean over rounds")
            self._check_mean(_keys(self.data["sum"], OF_A_MEAN, "the sum"))

    def _define(self) -> None:
        read = self.read
        read.virtual = read.vector(self.data["virtual"])
        for term in _list(self.data["named"], "named"):
            read.named.append(read.term(term))
        for function in _list(self.data["functions"], "functions", 2):
            total = read.sum(function)
            _need(all(term.kind != PRODUCT and is_shown(c) for c, term in total), "V and Y may be negative")
            read.functions.append(total)

    def _check_step(self) -> None:
        """The page states the round in the lemmas' notation: what each call reads, and the new state."""
        step, vector = self.step, self.read.vector
        read = {name: step.unknowns[next(iter(v)).unknown].argument for name, v in step.drawn.items()} | step.items
        if step.local_point is not None:
            read["local point"] = step.local_point
        for name, written in _keys(self.data["arguments"], read, "the arguments").items():
            _need(vector(written) == read[name], f"the call {name} reads another vector")
        updates = [list(map(vector, _list(state, "a state"))) for state in _list(self.data["updates"], "updates")]
        _need(updates == [state for _, state in step.outcomes], "the method makes another step")
        virtual = cast(Vector, self.read.virtual)
        is_its_step = vector(self.data["virtual step"]) == less(step.after(virtual), virtual)
        _need(is_its_step, "the virtual sequence makes another step")

    def _lemma(self, number: int, lemma: object) -> Sum:
        """Its last line less its left side."""
        first, *lines = _list(lemma, "a lemma")
        before = left = self.read.sum(first)
        for count, line in enumerate(lines, 1):
            try:
                move, uses, written = _list(line, "a line", 3)
                after = self.read.sum(written)
                gain = self.gains[number, count] = after + times(-1, before + self.facts.of_move(move, uses))
                _need(self.read.is_at_least_zero(gain), f"it does not follow by the move {move!r}")
            except Refused as why:
                raise Refused(f"lemma {number}, line {count}: {why}") from None
            before = after
        return before + times(-1, left)

    # --- from the lemmas to the bound --------------------------------------------------------------------------------

    def _require(self, total: Sum, lemmas: object, what: str) -> None:
        """Refuse unless the sum is at least that of these lemmas, and so at least 0."""
        known = [one for number in _list(lemmas, "lemmas") for one in self.facts.lemma(number)]
        _need(self.read.is_at_least_zero(total + times(-1, known)), f"the lemmas do not give {what}")

    def _multiples(self, factor: Scalar | int, multiples: object, has_start: bool = False) -> Sum:
        """The sum of the sources of error, and of D, each times its formula."""
        step = self.step

        def terms(name: str, c: Scalar) -> Sum:
            if name != "D" or not has_start:
                return self.read.constant(c, name)
            if step.problem.convex:
                return square(c, less(step.first_point, step.minimiser))
            return self.read.value(c, step.first_point)

        return [one for name, c in cast(Fields, multiples).items() for one in terms(name, factor * self.number(c))]

    def _measure(self) -> Sum:
        step = self.step
        x: Vector = on_side(step.state[cast(int, self.subject.model) - 1], MEAN)
        if self.subject.usual_measure == "grad_norm":
            return square(1, on_side(step.gradient(x), MEAN))
        if self.subject.usual_measure == "function_gap":
            return self.read.value(1, x)
        _need(step.problem.convex, "nonconvex functions have no x*")
        return square(1, less(x, step.minimiser))

    def _check_mean(self, data: Fields) -> None:
        V, P = self.read.functions[0], self.number(data["progress"])
        _need(is_shown(P, strictly=True) and self.bound["factor"] == "1", "a mean has progress, and no factor")
        fall = V + times(-1, self.read.after(V)) + times(-P, self._measure())
        self._require(fall + self._multiples(P, self.bound["floor"]), data["descent"], "the descent")
        start = self._multiples(P, self.bound["start"], has_start=True)
        self._require(start + times(-1, self.read.first(V)), data["start"], "the start")

    def _check_last(self, data: Fields) -> None:
        rho, r, K = 1 - self.number(self.bound["factor"]), self.number(data["rate"]), self.number(data["times"])
        _need(is_shown(rho, strictly=True) and is_shown(1 - r) and is_shown(K), "0 < rho, r <= 1 and 0 <= K are due")
        self.step.letters.require_below(rho, r, data["slower"])
        for total, lemmas, what in self._of_the_last(data, rho, r, K):
            self._require(total, lemmas, what)

    def _of_the_last(self, data: Fields, rho: Scalar, r: Scalar, K: Scalar) -> Iterator[tuple[Sum, object, str]]:
        read, multiples = self.read, self._multiples
        V, Y = read.functions
        fall = times(1 - rho, V) + times(-1, read.after(V)) + multiples(1, data["cost"])
        yield fall, data["descent"], "the descent"
        second_fall = times(1 - r, Y) + times(-1, read.after(Y)) + multiples(1, data["second cost"])
        both = [*_list(data["descent"], "lemmas"), *_list(data["second descent"], "lemmas")]
        yield fall + second_fall, both, "the second descent"
        above = times(K, V + Y) + multiples(1, data["slack"]) + times(-1, self._measure())
        yield above, data["measure"], "the bound on the measure"
        start = multiples(1, self.bound["start"], has_start=True) + times(-K, read.first(V + Y))
        yield start, data["start"], "the start"
        limit = multiples(K / rho, data["cost"]) + multiples(K / r, data["second cost"]) + multiples(1, data["slack"])
        yield multiples(1, self.bound["floor"]) + times(-1, limit), data["floor"], "the floor"
        yield multiples(1, data["cost"]), [], "a cost that is not negative"
        yield multiples(1, data["second cost"]), [], "a cost that is not negative"
