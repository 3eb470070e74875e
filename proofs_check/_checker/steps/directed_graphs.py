"""The calls on a directed graph.  The rows of its matrix R add up to 1, and so do the columns of its matrix C.

    ["pull", a, last]      R a
    ["push", a, last]      C a
    ["perron_mean", a]     the mean of u a, where u R = u; only V reads it
    ["push_sum", a]        adds a to totals, and pushes them and their weights: the ratios less the old mean total

Here u and v are the Perron vectors with the mean 1, so C v = v.  They give two linear maps, of which a proof knows

    U d = mean(u d)  for a deviation d,      |U d|^2 <= var(u) |d|^2,
    V s = (v - 1) s  for a shared s,         |V s|^2 <= var(v) |s|^2,      U V s = (mean(u v) - 1) s.

Each result is a part that is known plus a fading sum e.  Let ``last`` be the call's result of the round before, and let
c = a - last be the change since then.  The table has the source s of each sum, which is a deviation for pull and push.

    call        result                             source s             e
    pull        perron_mean(a) - U e + e           dev c                dev R (last e + s)
    push        mean a + V mean a + e              dev c - V mean c     C (last e + s)
    push_sum    mean a + e                         a                    the ratios less the new mean total

The certificate assumes a gain T for each: |e|^2 <= T^2 |s|^2, in every sum over the first rounds with the weights r^-k.
By partial summation, that is also so for each factor q from r to 1.  These are Lemmas G1 and G2 of
``_checker/README.md``.

Hypotheses.  ``shapes.py`` tests the first, and the code below names the others.

    equal rounds   No coin or adversary changes a round, and a round with push_sum is one step from the usual start.
    memory         ``last`` is a place.  Its call writes it, and all other steps keep it.  A call in a first round has 0
                   in its stead, so its sum has one term.
    start          That place begins with e = 0.  For push on a graph with var(v) > 0, it must thus start at 0.
    slow           A proof has one function, whose factor is at least r.

``DirectedCalls.result`` answers a call.  Its ``bounds`` hold in every round; ``fading_sums.py`` states its sums.
"""

from collections.abc import Callable, Sequence
from fractions import Fraction
from typing import NamedTuple, cast

from verify_rates.proofs_check._checker.algebra.vectors import (
    DEVIATION,
    MEAN,
    ZERO,
    Squares,
    Vector,
    added,
    deviation_of,
    mean_of,
)
from verify_rates.proofs_check._checker.steps.scripts import ON_DIRECTED_GRAPHS, Script
from verify_rates.proofs_check.checker import _keys, _list, _need, fraction

NewUnknown = Callable[[Vector, int], Vector]  # on one side; it depends on the draws that the given vector depends on
DIRECTED_WORDS = (*ON_DIRECTED_GRAPHS, "perron_mean")


class Matrix(NamedTuple):
    """The limits of its gain, and of the variance of its Perron vector."""

    gain: Fraction
    variance: Fraction


class Directed:
    """The field "directed" of a problem.  It has the matrices that the steps use.

    Attributes
    ----------
    overlap : the ends of a range that holds mean(u v).  Without it, nothing is known of U V.
    """

    def __init__(self, entry: object) -> None:
        known = [name for name in ("pull", "push", "overlap") if isinstance(entry, dict) and name in entry]
        data = _keys(entry, known, "directed")
        pairs = {name: [fraction(c, name) for c in _list(data[name], name, 2)] for name in known}
        _need(all(c >= 0 for pair in pairs.values() for c in pair), "a constant of a directed graph is negative")
        self.overlap = pairs.pop("overlap", None)
        self.matrices = {word: Matrix(*pair) for word, pair in pairs.items()}
        if self.overlap:
            _need(len(pairs) == 2 and self.overlap[0] <= self.overlap[1], "overlap is a range, and needs both matrices")

    def matrix(self, word: str) -> Matrix:
        """Refused if the certificate has no constants for this call."""
        _need(word in self.matrices, f"the certificate has no matrix for {word}")
        return self.matrices[word]


def _whole(register: int) -> Vector:
    return {register: Fraction(1)}, {register: Fraction(1)}


def check_rounds(data: dict, graph: Directed, steps: Sequence[Script], first_steps: Sequence[Script]) -> None:
    """Test the hypotheses "memory" and "start", and that every step calls push_sum if one does."""
    places = len(data["start"])
    for step in (*first_steps, *steps):
        for register, call in enumerate(step.calls, 1 + places):
            if call.word == "push_sum":
                _need(len(steps) == 1 and not first_steps, "push_sum is called in every step")
            elif call.word in ON_DIRECTED_GRAPHS and call.last != ZERO:
                place = next((k for k in range(places) if call.last == _whole(k + 1)), None)
                _need(place is not None and step in steps, "only a later round remembers a result, and in a place")
                place = cast(int, place)
                others = (other for other in (*first_steps, *steps) if other is not step)
                are_kept = all(other.vectors[place] == call.last for other in others)
                _need(are_kept and step.vectors[place] == _whole(register), "a place does not hold the last result")
                is_uneven = call.word == "push" and graph.matrix("push").variance
                _need(not (is_uneven and data["start"][place]), "the last result of push starts at 0")


class _LinearMap:
    """U or V.  It takes one side of a vector to the other side, and its earlier results may give a later one."""

    def __init__(self, side: int, variance: Fraction, new: NewUnknown) -> None:
        self.side = side
        self.variance = variance
        self.new = new
        self.known: dict[int, tuple[Vector, Vector]] = {}  # arguments and results, by their pivot

    def __call__(self, v: Vector) -> Vector:
        if not self.variance:
            return ZERO
        argument = rest = mean_of(v) if self.side == MEAN else deviation_of(v)
        image = ZERO  # of what was taken from the rest
        for pivot, (before, after) in self.known.items():
            share = rest[self.side].get(pivot, 0) / before[self.side][pivot]
            rest = added((1, rest), (-share, before))
            image = added((1, image), (share, after))
        if rest == ZERO:
            return image
        result = self.new(argument, DEVIATION if self.side == MEAN else MEAN)
        self.known[min(rest[self.side])] = (rest, added((1, result), (-1, image)))
        return result

    def bound(self, v: Vector) -> Squares:
        """The square of the result is at most the variance times that of the argument."""
        return [(1, self(v)), (-self.variance, mean_of(v) if self.side == MEAN else deviation_of(v))]


class Sum(NamedTuple):
    """A fading sum, its source, and its gain T."""

    total: Vector
    source: Vector
    gain: Fraction


class Answer(NamedTuple):
    """The result of a call, and its inequalities by their numbers."""

    result: Vector
    bounds: dict[int, Squares]
    fading: dict[int, Sum]


class DirectedCalls:
    """The calls of one run."""

    def __init__(self, graph: Directed, gain: Fraction | None, fade: Fraction, new: NewUnknown) -> None:
        self.graph = graph
        self.gain = gain
        self.fade = fade
        self.new = new
        variances = {word: matrix.variance for word, matrix in graph.matrices.items()}
        self.U = _LinearMap(DEVIATION, variances.get("pull", Fraction(0)), new)
        self.V = _LinearMap(MEAN, variances.get("push", Fraction(0)), new)

    def result(self, word: str, a: Vector, last: Vector, remembers: bool) -> Answer:
        """Without a memory, a sum has one term.  Its inequality then holds in every round."""
        if word == "push_sum":
            return self._push_sum(a)
        if word == "perron_mean":
            self.graph.matrix("pull")
            return Answer(added((1, mean_of(a)), (1, self.U(a))), {0: self.U.bound(a)}, {})
        change = added((1, a), (-1, last))
        result, bounds, fading = self._pull(a, change, remembers) if word == "pull" else self._push(a, change)
        if remembers:
            return Answer(result, bounds, fading)
        e, source, gain = fading[0]
        return Answer(result, bounds | {0: [(1, e), (-gain * gain, source)]}, {})

    def _push_sum(self, a: Vector) -> Answer:
        _need(self.gain is not None, "the certificate has no gain")
        e = added((1, self.new(a, MEAN)), (1, self.new(a, DEVIATION)))
        return Answer(added((1, mean_of(a)), (1, e)), {}, {0: Sum(e, a, cast(Fraction, self.gain))})

    def _pull(self, a: Vector, change: Vector, remembers: bool) -> Answer:
        gain = self.graph.matrix("pull").gain
        e = self.new(a, DEVIATION)
        bounds = {1: self.U.bound(e), 2: self.U.bound(change)}
        if remembers and self.graph.overlap:
            bounds |= self._of_overlap(change, *self.graph.overlap)
        result = added((1, mean_of(a)), (1, self.U(a)), (-1, self.U(e)), (1, e))
        return Answer(result, bounds, {0: Sum(e, deviation_of(change), gain)})

    def _of_overlap(self, change: Vector, low: Fraction, high: Fraction) -> dict[int, Squares]:
        """U c = U (dev c - V s) + U V s, for the mean s of c.  The last term is an unknown multiple of s."""
        s = mean_of(change)
        off_middle = self.new(s, MEAN)
        of_rest = added((1, self.U(change)), (1 - (low + high) / 2, s), (-1, off_middle))
        rest = added((1, deviation_of(change)), (-1, self.V(s)))
        return {
            3: self.V.bound(s),
            4: [(1, of_rest), (-self.U.variance, rest)],
            5: [(1, off_middle), (-(((high - low) / 2) ** 2), s)],
        }

    def _push(self, a: Vector, change: Vector) -> Answer:
        """The argument is its mean, plus V of that, plus the last e and the source.  So it has the gain 1 + T/r."""
        gain = self.graph.matrix("push").gain
        pushed = self.new(a, DEVIATION)
        source = added((1, deviation_of(change)), (-1, self.V(change)))
        e, of_argument = (added((1, v), (-1, self.V(a))) for v in (pushed, deviation_of(a)))
        fading = {0: Sum(e, source, gain), 1: Sum(of_argument, source, 1 + gain / self.fade)}
        return Answer(added((1, mean_of(a)), (1, pushed)), {1: self.V.bound(a), 2: self.V.bound(change)}, fading)
