"""Writes a vector in *parts*, each a multiple of a *piece* that has a bound.

The pieces are the norms, the gradient at an *anchor*, the differences of all other gradients from that one, and what
the calls add.  Without convexity the anchor is the mean model.  With it, it is the virtual sequence, and its gradient
is two pieces: that at x*, and the rest.  So for EF21

    grad f_i(x+) - v_i = -[v_i - grad f_i(x)] + [grad f_i(x+) - grad f_i(x)].

A piece may stand under a mixing matrix, or in an average over the local steps.
"""

import enum
import itertools
from collections import defaultdict
from collections.abc import Iterator, Sequence
from typing import NamedTuple

from verify_rates.theory._lyapunov.lemmas.candidates import Queue
from verify_rates.theory._lyapunov.lemmas.round import OF_EARLIER_ROUNDS, PARTIAL_SUM, Kind, Round, is_earlier
from verify_rates.theory._lyapunov.lemmas.scalars import COUNT, ONE, NoLemmas, Scalar, is_at_least_zero
from verify_rates.theory._lyapunov.lemmas.vectors import NOTHING, SIDES, Span, Vec, vector_sum


class Role(enum.Enum):
    """How a piece is bounded."""

    NORM = enum.auto()
    QUEUE = enum.auto()
    ANCHOR = enum.auto()  # the gradient there
    FROM_MINIMISER = enum.auto()  # the same, less that at x*
    AT_MINIMISER = enum.auto()
    LIPSCHITZ = enum.auto()
    DRAWN = enum.auto()
    EARLIER = enum.auto()  # a vector of earlier rounds


class Piece(NamedTuple):
    """``point`` is that of a gradient."""

    role: Role
    whole: Vec
    point: Vec = NOTHING


class Part(NamedTuple):
    """``vector`` is a piece, its mean or its deviation, under these maps."""

    coefficient: Scalar
    vector: Vec
    piece: Piece
    maps: tuple[str, ...] = ()

    @property
    def value(self) -> Vec:
        return self.vector.times(self.coefficient)


def drift_of(step: Round) -> Vec:
    """How far the point of a local step is from that of the first."""
    return (step.local_point or NOTHING).where(lambda key: key.maps[:1] == (PARTIAL_SUM,))


def common_factor(coefficients: Sequence[Scalar]) -> Scalar:
    """All of them, if they are equal but for their signs.  Otherwise the monomial that they share."""
    first = coefficients[0]
    if all(c in (first, -first) for c in coefficients):
        return first
    exponents = [[powers[k] for c in coefficients for powers in c.terms] for k in range(COUNT)]
    shared = tuple(min(own, key=abs) if min(own) * max(own) > 0 else 0 for own in exponents)
    monomial = Scalar({shared: next(iter(ONE.terms.values()))})
    return -monomial if is_at_least_zero(-first) else monomial


class Pieces:
    """Those of one candidate.  With ``from_minimiser`` the gradient at the anchor is two pieces."""

    def __init__(
        self, step: Round, norms: Sequence[Vec], queues: Sequence[Queue], anchor: Vec, from_minimiser: bool
    ) -> None:
        self.step = step
        self.anchor = anchor
        self.queues = {queue.held: queue for queue in queues}
        self.norms = [*norms, *filter(None, [drift_of(step)])]
        self._known = [Piece(Role.NORM, v) for v in sorted(self.norms, key=lambda v: bool(v.mean and v.deviation))]
        self._known += [Piece(Role.QUEUE, v) for v in self.queues]
        self._gradient = step.gradient(anchor)
        if from_minimiser:
            at_minimiser = step.gradient(step.minimiser)
            self._known += [Piece(Role.FROM_MINIMISER, self._gradient - at_minimiser, anchor)]
            self._known += [Piece(Role.AT_MINIMISER, at_minimiser, step.minimiser)]
        else:
            self._known += [Piece(Role.ANCHOR, self._gradient, anchor)]
        self._spans: dict[object, tuple[Span, list[tuple[Piece, tuple[str, ...]]]]] = {}
        self._parts: dict[Vec, list[Part]] = {}

    def _of_unknown(self, number: int) -> Iterator[Piece]:
        unknown, whole = self.step.unknowns[number], self.step.whole(number)
        if unknown.kind is Kind.GRADIENT:
            yield Piece(Role.LIPSCHITZ, whole - self._gradient, unknown.argument)
        elif unknown.call:
            yield Piece(Role.DRAWN, whole)

    def _span(self, v: Vec, side: int) -> tuple[Span, list[tuple[Piece, tuple[str, ...]]]]:
        """That of the pieces which v may need, under the maps that it has."""
        words = sorted({key.maps[:length] for key in v.keys for length in range(len(key.maps) + 1)}, key=len)
        words = [maps for maps in words if PARTIAL_SUM not in maps]
        keys = [*v.keys, *(key for norm in self.norms for key in norm.keys)]
        numbers = sorted({key.unknown for key in keys if self.step.kind(key) is not Kind.FIELD})
        name = side, frozenset(words), tuple(numbers)
        if name not in self._spans:
            pieces = [*self._known, *(piece for number in numbers for piece in self._of_unknown(number))]
            pairs = [(piece, maps) for maps in sorted(words, key=lambda maps: (len(maps), maps)) for piece in pieces]
            self._spans[name] = Span([self.step.mapped(maps, one.whole.on(side)) for one, maps in pairs]), pairs
        return self._spans[name]

    def parts(self, v: Vec) -> list[Part]:
        """NoLemmas if it has a part without a bound."""
        if v not in self._parts:
            earlier = v.where(is_earlier)
            self._parts[v] = [*self._of_this_round(v - earlier), *self._of_earlier_rounds(earlier)]
        return self._parts[v]

    def _of_this_round(self, v: Vec) -> list[Part]:
        of_pieces: dict[tuple[Piece, tuple[str, ...], Scalar], Vec] = defaultdict(Vec)
        for side in (side for side in SIDES if v.on(side)):
            span, pairs = self._span(v.on(side), side)
            shares = span.coefficients(v.on(side))
            if shares is None:
                raise NoLemmas("a vector of the step is no sum of terms that have a bound")
            for k, c in sorted(shares.items()):
                piece, maps = pairs[k]
                of_pieces[piece, maps, c] += self.step.mapped(maps, piece.whole.on(side))
        for (piece, maps, a), (other, others_maps, b) in itertools.combinations(list(of_pieces), 2):
            if (piece, maps) == (other, others_maps) and not self.step.letters.without_small(piece.whole.times(b - a)):
                # The mean has a, and the deviation b.  The whole and a small rest keep the contraction of a compressor.
                of_pieces[piece, maps, b - a] = of_pieces.pop((piece, maps, b))
                of_pieces[piece, maps, a] += of_pieces[piece, maps, b - a]
        parts = [Part(c, vector, piece, maps) for (piece, maps, c), vector in of_pieces.items()]
        return sorted(self._with_whole_norms(parts), key=lambda part: part.piece.role.value)

    def _with_whole_norms(self, parts: list[Part]) -> list[Part]:
        """A mean that has its own norm joins the deviation again, if they have one coefficient."""
        for whole in [part for part in parts if part.piece.role is Role.NORM and not part.maps]:
            mean = Part(whole.coefficient, whole.piece.whole.mean, Piece(Role.NORM, whole.piece.whole.mean))
            if mean != whole and mean in parts:
                parts.remove(mean)
                parts[parts.index(whole)] = whole._replace(vector=whole.piece.whole)
        return parts

    def _of_earlier_rounds(self, v: Vec) -> Iterator[Part]:
        """One part for each map.  In a sum over rounds, centred draws are a part of their own."""
        groups: dict[tuple[tuple[str, ...], object], Vec] = defaultdict(Vec)
        for key, c in v.entries.items():
            depth = next(k for k, name in enumerate(key.maps, 1) if name in OF_EARLIER_ROUNDS)
            inner = key._replace(maps=key.maps[depth:])
            is_apart = key.maps[depth - 1] == "in flight" and self.step.is_centred(inner)
            groups[key.maps[:depth], is_apart and key.unknown] += Vec([(inner, c)])
        for (maps, _), inner_vector in groups.items():
            c, unit = self.unit(inner_vector)
            vector = self.step.mapped(maps, unit)
            yield Part(c, vector, Piece(Role.EARLIER, vector), maps)

    def unit(self, v: Vec) -> tuple[Scalar, Vec]:
        """v as a number times a vector whose parts have no common factor."""
        if all(key.maps[:1] == (PARTIAL_SUM,) for key in v.keys) and v.ratio(drift_of(self.step)) is None:
            c, inner = self.unit(v.inside(PARTIAL_SUM))
            return c, self.step.mapped([PARTIAL_SUM], inner)
        parts = self.parts(v)
        c = common_factor([part.coefficient for part in parts])
        return c, vector_sum(part.vector.times(part.coefficient / c) for part in parts)
