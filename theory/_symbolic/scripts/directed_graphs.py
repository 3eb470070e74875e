"""The calls on a directed graph, and what they satisfy.

There ``gossip`` applies a matrix R whose rows add up to 1, and ``push`` a matrix C whose columns do.  Neither need keep
both the mean and equal vectors, and one call may enlarge a deviation.  So a call remembers its last result.  It returns
a known part plus a *fading sum* of the changes since then, and the graph's *gain* bounds that sum over the rounds.

The known parts need the Perron vectors u R = u and C v = v.  They give two linear maps: U d = mean(u d) of a deviation,
and V s = (v - 1) s of a shared vector.  ``_checker/steps/directed_graphs.py`` derives all conditions,
with the same numbers.
"""

from collections.abc import Callable, Mapping
from fractions import Fraction
from typing import NamedTuple, cast

from verify_rates.theory._symbolic.assumptions.setting import Directed, Setting
from verify_rates.theory._symbolic.scripts.mixing import MixedPoints
from verify_rates.theory._symbolic.scripts.products import NOTHING, Condition, Products, square
from verify_rates.theory._symbolic.scripts.script import Call, Word, deviations, means
from verify_rates.theory._symbolic.vectors.algebra import ONE, ZERO, Vec, combination

Forms = dict[int, Products]  # each is at most 0; by the number of its condition


class Sum(NamedTuple):
    """A fading sum, its source, and its gain."""

    total: Vec
    source: Vec
    gain: Fraction


class _LinearMap:
    """U or V.  ``new`` makes the unknown result of an argument that earlier ones do not give."""

    def __init__(self, part: Callable[[Vec], Vec], variance: Fraction, new: Callable[[Vec], Vec]) -> None:
        self.part = part
        self.variance = variance
        self.new = new
        self.known: list[tuple[Vec, Vec]] = []

    def __call__(self, v: Vec) -> Vec:
        argument = self.part(v)
        if argument.is_zero or not self.variance:
            return NOTHING
        shares = combination(argument.mean or argument.dev, [one.mean or one.dev for one, _ in self.known])
        if shares is not None:
            return sum((c * self.known[k][1] for k, c in shares.items()), NOTHING)
        self.known.append((argument, self.new(argument)))
        return self.known[-1][1]

    def bound(self, v: Vec) -> Products:
        """Empty where the result is 0."""
        result = self(v)
        return Products() if result.is_zero else square(result) - self.variance * square(self.part(v))


class DirectedPoints(MixedPoints):
    """``fading`` has the sums by their call and number.  Their conditions hold only in a descent."""

    def __init__(self, setting: Setting, one_matrix: bool = False) -> None:
        super().__init__(setting, one_matrix)
        self.fading: dict[tuple[int, int], Sum] = {}
        self._graph = graph = setting.directed or Directed()
        of_pull, of_push = (pair[1] if pair else ZERO for pair in (graph.pull, graph.push))
        self._U = _LinearMap(deviations, of_pull, lambda v: self.unknown(v, deviation=False))
        self._V = _LinearMap(means, of_push, lambda v: self.unknown(v, mean=False))

    def _on_directed_graph(self, number: int, call: Call, a: Vec) -> Vec:
        """A call without a memory has a sum of one term, whose condition holds in every round."""
        if call.word is Word.PERRON_MEAN:
            self._state(number, {0: self._U.bound(a)}, {})
            return means(a) + self._U(a)
        if call.word is Word.PUSH_SUM:
            e = self.unknown(a, deviation=False) + self.unknown(a, mean=False)
            self._state(number, {}, {0: Sum(e, a, cast(Fraction, self.setting.gain))})
            return means(a) + e
        change = a - call.more[0] if call.more else a
        is_pull = call.word is Word.PULL
        result, bounds, fading = self._pulled(a, change, bool(call.more)) if is_pull else self._pushed(a, change)
        if not call.more:
            e, source, gain = fading[0]
            bounds, fading = bounds | {0: square(e) - gain**2 * square(source)}, {}
        self._state(number, bounds, fading)
        return result

    def _state(self, call: int, bounds: Mapping[int, Products], fading: Mapping[int, Sum]) -> None:
        self.conditions += [Condition(("directed", call, k), form) for k, form in bounds.items() if form.terms]
        self.fading |= {(call, k): one for k, one in fading.items()}

    def _pulled(self, a: Vec, change: Vec, remembers: bool) -> tuple[Vec, Forms, dict[int, Sum]]:
        gain, _ = cast("tuple[Fraction, Fraction]", self._graph.pull)
        e = self.unknown(a, mean=False)
        bounds = {1: self._U.bound(e), 2: self._U.bound(change)}
        if remembers and self._graph.overlap:
            bounds |= self._of_overlap(change, *self._graph.overlap)
        result = means(a) + self._U(a) - self._U(e) + e
        return result, bounds, {0: Sum(e, deviations(change), gain)}

    def _of_overlap(self, change: Vec, low: Fraction, high: Fraction) -> Forms:
        """U V s is (mean(u v) - 1) s, and a range holds that number."""
        s = means(change)
        off_middle = self.unknown(s, deviation=False)
        radius = (high - low) / 2
        of_rest = self._U(change) + (1 - low - radius) * s - radius * off_middle
        return {
            3: self._V.bound(s),
            4: square(of_rest) - self._U.variance * square(deviations(change) - self._V(s)),
            5: radius**2 * (square(off_middle) - square(s)),
        }

    def _pushed(self, a: Vec, change: Vec) -> tuple[Vec, Forms, dict[int, Sum]]:
        gain, _ = cast("tuple[Fraction, Fraction]", self._graph.push)
        pushed = self.unknown(a, mean=False)
        source = deviations(change) - self._V(change)
        fading = {
            0: Sum(pushed - self._V(a), source, gain),
            1: Sum(deviations(a) - self._V(a), source, 1 + gain / (self.setting.fade or ONE)),
        }
        return means(a) + pushed, {1: self._V.bound(a), 2: self._V.bound(change)}, fading
