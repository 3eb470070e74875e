"""A draft as the field "lemmas" of a certificate.

The page prints a vector as the certificate writes it, so its form is chosen here.  A vector that is about to be parted
is written in its parts, such as  -[v - grad f_i(x)] + [grad f_i(x+) - grad f_i(x)].
"""

import itertools
import math
from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from typing import cast

from verify_rates.theory._lyapunov.lemmas.data import Bound, Claimed, Conclusion
from verify_rates.theory._lyapunov.lemmas.draft import Draft, constants_of
from verify_rates.theory._lyapunov.lemmas.limits import Need
from verify_rates.theory._lyapunov.lemmas.lines import PRODUCT, VALUE, Line, Term, Use
from verify_rates.theory._lyapunov.lemmas.pieces import common_factor, drift_of
from verify_rates.theory._lyapunov.lemmas.round import AVERAGE, Kind, Round
from verify_rates.theory._lyapunov.lemmas.scalars import (
    ONE,
    NoLemmas,
    Product,
    Scalar,
    above,
    is_at_least_zero,
    summands,
)
from verify_rates.theory._lyapunov.lemmas.vectors import Key, Vec, vector_sum
from verify_rates.theory._lyapunov.lemmas.weights import Weighed

Written = list[list[object]]  # coefficients with their items or terms


def _alone(*item: object) -> Written:
    return [["1", list(item)]]


def _factor_in_front(coefficients: Sequence[Scalar]) -> Scalar:
    """Their common factor.  It is negative only if they all are."""
    c = common_factor(coefficients)
    are_negative = [is_at_least_zero(-one) for one in coefficients]
    return -c if is_at_least_zero(-c) and not all(are_negative) else c


def bound_of(draft: Draft) -> Claimed:
    """The limits and the bound."""
    letters = draft.lemmas.step.letters

    def sums(multiples: Mapping[str, Scalar]) -> dict[str, str]:
        are_positive = {name: all(one.size > 0 for one in summands(c)) for name, c in multiples.items()}
        return {name: letters.sum(summands(c) if are_positive[name] else above(c)) for name, c in multiples.items()}

    def limit(power: int, product: Product) -> str:
        """A tie has changed its number, which is rounded down to a power of a unit fraction again."""
        size = letters.in_weights(product).size
        divisor = next(k for k in itertools.count(math.floor(size ** (-1 / power))) if size * k**power >= 1)
        return letters.sum([product._replace(size=product.size / size / divisor**power)])

    bound: Bound = {
        "factor": letters.sum(summands(1 - draft.decay)),
        "start": sums(draft.start),
        "floor": sums(draft.floor),
    }
    return {"limits": [(power, limit(power, one)) for power, one in draft.limits.products()], "bound": bound}


class _Vectors:
    def __init__(self, draft: Draft) -> None:
        self.lemmas = lemmas = draft.lemmas
        self.step: Round = lemmas.step
        self.formula = self.step.letters.formula
        self.points: dict[Vec, Written] = {}
        self.parted: dict[Vec, list[tuple[Scalar, Vec]]] = {}  # in the lemma that is being written
        step = self.step
        self.virtual = self.plain(lemmas.z)
        own_models = [v for v, starts in zip(step.state, step.fields["start"], strict=True) if starts]
        for v in dict.fromkeys([step.model, lemmas.z, *own_models]):
            self.points[v] = _alone("virtual") if v == lemmas.z != step.model else self.plain(v)
        for v, written in list(self.points.items()):
            with suppress(NoLemmas):
                self.points.setdefault(step.after(v), _alone("next", written))
        self.special: dict[Vec, Written] = {lemmas.z - step.minimiser: [*self.points[lemmas.z], ["-1", ["minimiser"]]]}
        if step.local_point is not None and (drift := drift_of(step)):
            self.points[step.local_point] = _alone("local point")
            self.special[drift] = [["1", ["local point"]], *self.plain(drift - step.local_point)]

    def point(self, v: Vec) -> Written:
        return self.points.get(v) or self.plain(v)

    def _of_unknown(self, number: int, v: Vec) -> Iterator[tuple[Scalar, list[object]]]:
        step = self.step
        unknown = step.unknowns[number]
        whole = step.state[number] if unknown.kind is Kind.FIELD else step.whole(number)
        item: list[object] = [str(unknown.kind)]
        if unknown.kind is Kind.FIELD:
            item = ["field", number]
        elif unknown.kind is Kind.GRADIENT:
            item = ["gradient", self.point(unknown.argument)]
        elif unknown.call:
            item = ["drawn", unknown.call]
        if (c := v.ratio(whole)) is not None and (v.deviation or unknown.is_shared):
            yield c, item
            return
        for key, c in sorted(v.entries.items()):
            yield c, [("mean", "deviation")[key.side], [["1", item]]]

    def _place_in_sum(self, entry: tuple[Key, Scalar]) -> tuple[bool, Key]:
        """Draws stand last."""
        key, _ = entry
        return bool(self.step.unknowns[key.unknown].call), key

    def _items(self, v: Vec) -> list[tuple[Scalar, list[object]]]:
        groups: dict[tuple[str, int], Vec] = defaultdict(Vec)
        for key, c in sorted(v.entries.items(), key=self._place_in_sum):
            name = next(iter(key.maps), "")
            groups[name, key.unknown * (name in ("", AVERAGE))] += Vec([(key, c)])
        items: list[tuple[Scalar, list[object]]] = []
        for (name, number), own in groups.items():
            if name:
                c = _factor_in_front(list(own.entries.values()))
                items.append((c, ["map", name, self.plain(own.inside(name).over(c))]))
            else:
                items += self._of_unknown(number, own)
        return items

    def _sum(self, items: Iterable[tuple[Scalar, list[object]]]) -> Written:
        """It begins with a positive item, if it has one."""
        written: Written = [[self.formula(c), item] for c, item in items]
        first = next((k for k, (c, _) in enumerate(written) if not str(c).startswith("-")), 0)
        return [*written[first : first + 1], *written[:first], *written[first + 1 :]]

    def plain(self, v: Vec) -> Written:
        """Unknown by unknown."""
        return self._sum(self._items(v))

    def of_square(self, v: Vec) -> Written:
        """The same, or its negative if that has no sign in front."""
        return self.plain(-v if all(is_at_least_zero(-c) for c, _ in self._items(v)) else v)

    def in_parts(self, v: Vec) -> Written:
        """As Young's inequality is about to part it, if the parts share an unknown."""
        if v in self.special:
            return self.special[v]
        parts = [(c, self._items(u), u) for c, u in self.parted.get(v, ())]
        if sum(len(items) for _, items, _ in parts) <= len(self._items(v)):
            return self.of_square(v)
        return self._sum(
            (c * items[0][0], items[0][1]) if len(items) == 1 else (c, ["group", self.special.get(u) or self.plain(u)])
            for c, items, u in parts
        )


def _parted(lines: Iterable[Line], ends: Sequence[Vec]) -> dict[Vec, list[tuple[Scalar, Vec]]]:
    """The vectors that these lines part, with their parts."""
    uses = (use for line in lines for use in line.uses if use.fact == "young")
    ways = ([(a, v) for a, v, _ in cast("Sequence[tuple[Scalar, Vec, Scalar]]", use.arguments)] for use in uses)
    parted = {vector_sum(v.times(a) for a, v in way): way for way in ways}
    return {v: way for v, way in parted.items() if v not in ends}


class _Writer:
    def __init__(self, draft: Draft) -> None:
        self.draft = draft
        self.step = draft.lemmas.step
        self.vectors = _Vectors(draft)
        self.formula = self.vectors.formula
        self.named = draft.needed
        self.lines: list[object] = []

    def term(self, term: Term, by_name: bool = True) -> list[object]:
        vectors = self.vectors
        if by_name and term in self.named:
            return ["named", self.named.index(term)]
        if term.is_constant:
            return ["constant", term.kind]
        if term.kind == PRODUCT:
            return [PRODUCT, vectors.special.get(term.v) or vectors.plain(term.v), vectors.plain(term.other)]
        return [term.kind, vectors.point(term.v) if term.kind == VALUE else vectors.in_parts(term.v)]

    def sum(self, terms: Iterable[tuple[Scalar, Term]]) -> Written:
        return [[self.formula(c), self.term(term)] for c, term in terms]

    def _argument(self, value: object) -> object:
        if isinstance(value, Vec):
            return self.vectors.point(value)
        if isinstance(value, Scalar):
            return self.formula(value)
        return list(map(self._argument, value)) if isinstance(value, tuple) else value

    def _use(self, use: Use) -> list[object]:
        if isinstance(need := use.arguments[0], Need):
            small, large = (self.step.letters.sum([one]) for one in (need.small, need.large))
            return ["1", use.fact, self.term(need.term), small, large, self.draft.limits.written(need.ratio)]
        return [self.formula(use.weight), use.fact, *map(self._argument, use.arguments)]

    def _line(self, line: Line) -> list[object]:
        terms = self.sum(line.terms)
        if line.is_spelled_out:
            terms = [[self.formula(c), [term.kind, self.vectors.of_square(term.v)]] for c, term in line.terms]
        return [str(line.move), [self._use(use) for use in line.uses if use.weight], terms]

    def lemma(self, left: Written, lines: Sequence[Line]) -> list[int]:
        """Add a lemma if it has lines.  The result has its number."""
        self.vectors.parted = _parted(lines, self.draft.lemmas.ends)
        if not (written := list(map(self._line, lines))):
            return []
        self.lines.append([left, *written])
        return [len(self.lines) - 1]

    def _of_sum(self, function: int, decay: Scalar, weighed: Weighed, first: list[Use]) -> list[int]:
        left: Written = [
            *_alone("next", ["function", function]),
            [f"-({self.formula(1 - decay)})", ["function", function]],
        ]
        uses = [Use("lemma", (1 + self.named.index(term),), weight) for term, weight in weighed.weights.items()]
        needs = [Use("short_step", (need,)) for need in weighed.needs]
        more = self.draft.absorbed if weighed is self.draft.first else []
        end = [(c, term) for term, c in weighed.end.items()]
        return self.lemma(left, [Line("lemmas", [*first, *uses], weighed.rows), Line("step size", needs, end), *more])

    def _multiples(self, terms: Mapping[Term, Scalar]) -> dict[str, str]:
        return {name: self.formula(c) for name, c in constants_of(dict(terms)).items()}

    def conclusion(self) -> Conclusion:
        """Write all lemmas, and say how they give the bound."""
        draft, lemmas = self.draft, self.draft.lemmas
        self.lemma(_alone("next", self.term(lemmas.own)), lemmas.descent.lines)
        for term in self.named:
            lemma = lemmas.of(term)
            self.lemma([["1", self.term(term)]] if lemma.is_bound else _alone("next", self.term(term)), lemma.lines)
        data: Conclusion = {"descent": self._of_sum(0, draft.decay, draft.first, [Use("lemma", (0,))])}
        if draft.measure is None:
            data["progress"] = self.formula(draft.progress)
        else:
            data["second descent"] = self._of_sum(1, draft.rate, draft.second, []) if draft.second else []
            data["measure"] = self.lemma(self.sum([(ONE, draft.measure.own)]), draft.measure.lines)
            data["cost"], data["slack"] = self._multiples(draft.end), self._multiples(draft.measure.end)
            data["second cost"] = self._multiples(draft.second.end if draft.second else {})
            data["rate"], data["times"] = self.formula(draft.rate), self.formula(draft.times)
            data["floor"] = self.lemma(self.sum(draft.level), draft.of_level)
            data["slower"] = draft.limits.written(draft.slower.ratio)
        first: Written = [["1", ["first", ["function", k]]] for k, function in enumerate(draft.functions) if function]
        is_evident = len(draft.at_start) == 1 and draft.at_start[0].terms == [(ONE, draft.at_start[0].terms[0][1])]
        data["start"] = [] if is_evident else self.lemma(first, draft.at_start)
        if draft.times == 2 * ONE:  # the bound has twice the start, and a lemma that is cited counts once
            data["start"] *= 2
        return data

    def arguments(self) -> dict[str, Written]:
        """What each call reads."""
        step = self.step
        read = {unknown.call: unknown.argument for unknown in step.unknowns if unknown.call} | step.items
        read |= {"local point": step.local_point} if step.local_point is not None else {}
        return {name: self.vectors.plain(v) for name, v in read.items()}


def written(draft: Draft) -> dict[str, object]:
    """The field "lemmas"."""
    writer = _Writer(draft)
    step, vectors = writer.step, writer.vectors
    relations = sorted(step.relations.items())
    conclusion = writer.conclusion()
    return {
        **bound_of(draft),
        "relations": [[k, side, [[writer.formula(c), j] for j, c in own.items()]] for (k, side), own in relations],
        "arguments": writer.arguments(),
        "updates": [list(map(vectors.plain, state)) for _, state in step.outcomes],
        "virtual": vectors.virtual,
        "virtual step": vectors.plain(-draft.lemmas.move),
        "named": [writer.term(term, by_name=False) for term in writer.named],
        "functions": list(map(writer.sum, draft.functions)),
        "lines": writer.lines,
        "sum": conclusion,
    }
