"""One vector for each worker, as a combination of the means and the deviations of unknowns, under linear maps."""

from collections.abc import Callable, Iterable, Sequence
from typing import NamedTuple

from verify_rates.theory._lyapunov.lemmas.scalars import ONE, ZERO, Number, Scalar, scalar

MEAN, DEVIATION = 0, 1
SIDES = (MEAN, DEVIATION)


class Key(NamedTuple):
    """The maps are listed from the outermost one."""

    unknown: int
    side: int
    maps: tuple[str, ...] = ()


class Vec:
    """``entries`` has the coefficient of each key, never 0."""

    __slots__ = ("_hash", "entries")

    def __init__(self, entries: Iterable[tuple[Key, Scalar]] = ()) -> None:
        collected: dict[Key, Scalar] = {}
        for key, c in entries:
            collected[key] = collected[key] + c if key in collected else c
        self.entries = {key: c for key, c in collected.items() if c}
        self._hash: int | None = None

    def __hash__(self) -> int:
        if self._hash is None:
            self._hash = hash(frozenset(self.entries.items()))
        return self._hash

    def __eq__(self, other: object) -> bool:
        return isinstance(other, Vec) and self.entries == other.entries

    def __bool__(self) -> bool:
        return bool(self.entries)

    def __getitem__(self, key: Key) -> Scalar:
        return self.entries.get(key, ZERO)

    def __add__(self, other: Vec) -> Vec:
        return Vec([*self.entries.items(), *other.entries.items()])

    def __neg__(self) -> Vec:
        return Vec((key, -c) for key, c in self.entries.items())

    def __sub__(self, other: Vec) -> Vec:
        return self + -other

    def times(self, factor: Number) -> Vec:
        own = scalar(factor)
        return self if own == ONE else Vec((key, c * own) for key, c in self.entries.items())

    def over(self, divisor: Scalar) -> Vec:
        return Vec((key, c / divisor) for key, c in self.entries.items())

    def where(self, keeps: Callable[[Key], object]) -> Vec:
        return Vec((key, c) for key, c in self.entries.items() if keeps(key))

    def on(self, side: int) -> Vec:
        return self.where(lambda key: key.side == side)

    @property
    def keys(self) -> list[Key]:
        return list(self.entries)

    @property
    def mean(self) -> Vec:
        return self.on(MEAN)

    @property
    def deviation(self) -> Vec:
        return self.on(DEVIATION)

    def inside(self, name: str) -> Vec:
        """Without this map, where it is the outermost one."""
        return Vec((key._replace(maps=key.maps[key.maps[:1] == (name,) :]), c) for key, c in self.entries.items())

    def ratio(self, other: Vec) -> Scalar | None:
        """The number a with self = a other, or None."""
        if not other or self.entries.keys() != other.entries.keys():
            return None
        key = next(iter(other.entries))
        a = self[key].over(other[key])
        return a if a is not None and other.times(a) == self else None


NOTHING = Vec()


def vector_sum(vectors: Iterable[Vec]) -> Vec:
    """Their sum."""
    return Vec(entry for v in vectors for entry in v.entries.items())


class Span:
    """The combinations of some vectors.  Of dependent ones, the earlier are used."""

    def __init__(self, vectors: Sequence[Vec]) -> None:
        self._rows: list[tuple[Key, Vec, Vec]] = []  # a pivot, its row, and the combination that gives that row
        for number, v in enumerate(vectors):
            row, way = self._reduced(v, number)
            if row:
                self._rows.append((min(row.keys, key=lambda key: (len(row[key].terms), key)), row, way))

    def _reduced(self, v: Vec, number: int) -> tuple[Vec, Vec]:
        way = Vec([(Key(number, MEAN), ONE)])
        for pivot, row, made in self._rows:
            if not v[pivot]:
                continue
            share = v[pivot].over(row[pivot])
            if share is None:
                share = v[pivot]
                v, way = v.times(row[pivot]), way.times(row[pivot])
            v, way = v - row.times(share), way - made.times(share)
        return v, way

    def coefficients(self, v: Vec) -> dict[int, Scalar] | None:
        """By the numbers of the vectors.  None if v lies outside, or if a coefficient is no polynomial."""
        rest, way = self._reduced(v, -1)
        if rest:
            return None
        own = -way[Key(-1, MEAN)]
        shares = {key.unknown: c.over(own) for key, c in way.entries.items() if key.unknown >= 0}
        polynomials = {number: c for number, c in shares.items() if c is not None}
        return polynomials if len(polynomials) == len(shares) else None
