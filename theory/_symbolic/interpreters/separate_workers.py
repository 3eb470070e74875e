"""Workers kept apart: every worker has its own vectors and its own function.

A worst case usually writes the vectors of all workers as one mean plus one deviation.  ``ApartWorld`` answers a step's
operations (*words*) with an ``Apart`` instead: a list of n unknown vectors.  It treats f_1, ..., f_n as the terms of a
sum, so ``mean`` is a plain average and ``gossip`` a product with the matrix W.

The program is n times larger.  In return it gives the worst case of one given mixing matrix.
"""

from collections.abc import Hashable
from dataclasses import dataclass, field, replace

from verify_rates.errors import UsageError
from verify_rates.theory._symbolic.assumptions.setting import Term
from verify_rates.theory._symbolic.interpreters.points import Answer, Point, point_at_level_zero
from verify_rates.theory._symbolic.interpreters.world import PepWorld
from verify_rates.theory._symbolic.vectors.algebra import KINDS_MEET, Form, Vec, exact
from verify_rates.theory._symbolic.vectors.errors import NoMixing


class Apart:
    """A vector of every worker; arithmetic as on vectors."""

    __array_ufunc__ = None
    __slots__ = ("each",)
    shared = False

    def __init__(self, each: list[Vec]) -> None:
        self.each = each

    def _plus(self, other: object, sign: int) -> Apart:
        if isinstance(other, Apart):
            return Apart([a + sign * b for a, b in zip(self.each, other.each, strict=True)])
        if isinstance(other, (int, float)) and other == 0:
            return self  # sum() starts from 0
        raise UsageError(KINDS_MEET)

    def __add__(self, other: object) -> Apart:
        return self._plus(other, 1)

    __radd__ = __add__

    def __sub__(self, other: object) -> Apart:
        return self._plus(other, -1)

    def __rsub__(self, other: object) -> Apart:
        return (-self)._plus(other, 1)

    def __mul__(self, factor: object) -> Apart:
        c = exact(factor)
        return Apart([v * c for v in self.each])

    __rmul__ = __mul__

    def __truediv__(self, divisor: object) -> Apart:
        return Apart([v / divisor for v in self.each])

    def __neg__(self) -> Apart:
        return self * -1


def gradients_at(points: list[Point]) -> Apart:
    """The gradient of every worker, from one point of each."""
    return Apart([Vec(point.g.mean, point.g.dev) for point in points])


@dataclass
class ApartWorld(PepWorld):
    """A :class:`PepWorld` with one function for each of n workers.

    A per-worker value is an :class:`Apart` here, not a :class:`Vec`.  So the words do not repeat the types of the base.
    """

    _met: dict[Hashable, list[Point]] = field(default_factory=dict)  # a point of each worker, for every evaluation
    _sent: list[Answer] = field(default_factory=list)  # what all workers compressed by one word

    def __post_init__(self) -> None:
        setting = self.setting
        self.count: int = setting.n or 1
        self._take_apart([Term(f"f{i + 1}", setting.functions, setting.L, setting.mu) for i in range(self.count)])

    def _take_apart(self, terms: list[Term]) -> None:
        """Read the workers' functions as a sum that one worker minimises."""
        names = tuple(term.name for term in terms)
        self.setting = replace(self.setting.with_terms(*terms), n=1, objective=names)
        super().__post_init__()

    def _optimal(self) -> None:
        if self.setting.zeta2_star == 0:
            for part in self.parts.values():
                part.store(point_at_level_zero(self.minimiser, Vec(shared=False)))
        else:
            self._place_minimiser()
        gradients = gradients_at(self._evaluated(self.minimiser))
        if self.setting.zeta2_star:
            self.constrain("heterogeneity", self.sqnorm(gradients) - self.setting.zeta2_star)

    def _place_minimiser(self) -> None:
        """Make x* the first point of all functions, with gradients that differ."""
        super()._optimal()

    @property
    def needs_minimiser(self) -> bool:
        return self.asked_for_minimiser or self.setting.zeta2_star is not None

    def size(self, v: Vec | Apart) -> float:
        if isinstance(v, Apart):
            return max(map(super().size, v.each))
        return super().size(v)

    def _places(self, x: Vec | Apart) -> list[Vec]:
        return x.each if isinstance(x, Apart) else [x] * self.count

    def _evaluated(self, x: Vec | Apart) -> list[Point]:
        """Every worker's function at its own point, or at a shared one."""
        places = self._places(x)
        points = [self._evaluate(v, part) for v, part in zip(places, self.parts.values(), strict=True)]
        return self._met.setdefault(tuple(v.key for v in places), points)

    @property
    def met(self):
        def together(points: list[Point]) -> tuple[Apart, Apart, list[Form]]:
            return Apart([p.x for p in points]), Apart([p.g for p in points]), [p.f for p in points]

        return {"f": [together(points) for points in self._met.values()]}

    @property
    def messages(self) -> list[Answer]:
        return self._sent

    def shared_points(self) -> list[Vec]:
        """The point of every worker, and the mean of these points."""
        shared = []
        for points in self._met.values():
            places = [Vec(point.x.mean) for point in points]
            shared += [*places, self.mean(Apart(places))]
        return shared

    # --- words -------------------------------------------------------------------------------------------------------

    def grad(self, x):
        for v, part in zip(self._places(x), self.parts.values(), strict=True):
            part.note_call(v)
        return gradients_at(self._evaluated(x))

    full_grad = grad

    def prox(self, v, gamma):
        if not isinstance(v, Apart):
            return self.refuse(
                "prox",
                "of workers kept apart it is read at every worker's own point; write prox(w, spread(w, v), gamma)",
            )
        starts = zip(v.each, self.parts, strict=True)
        x = Apart([self._implicit(start, 1, {name: exact(gamma)}) for start, name in starts])
        self._evaluated(x)
        return x

    def grad_of(self, x, of):
        return self.refuse(
            "grad_of", "workers are kept apart with one function each, and no further ones; simulate takes it"
        )

    def require_in(self, x, of):
        return self.grad_of(x, of)

    def epsilon_subgradient(self, x, of):
        return self.grad_of(x, of)

    def prox_of(self, v, gamma, of, error):
        return self.grad_of(v, of)

    def mean(self, v):
        if not isinstance(v, Apart):
            return v
        return sum(v.each[1:], v.each[0]) / self.count

    def spread(self, v):
        return Apart([v] * self.count)

    def compress(self, v):
        per_worker = isinstance(v, Apart)
        messages = [self._sent_by(j, own) for j, own in enumerate(v.each if per_worker else [v])]
        message = Apart(messages) if per_worker else messages[0]
        self._sent.append(Answer(v, message))
        return message

    def _sent_by(self, j: int, v: Vec) -> Vec:
        """What the compressor of worker j makes of a vector."""
        return super().compress(v)

    def gossip(self, v):
        if self.setting.W is None:
            raise NoMixing("this method mixes with its neighbours; give mixing as a matrix or a topology.")

        def mixed_by(weights) -> Vec:
            return sum((u * weight for weight, u in zip(weights, v.each, strict=True) if weight), Vec())

        return Apart([mixed_by(row) for row in self.setting.W])

    def gap(self, x: Vec) -> Form:
        self._evaluated(x)
        return super().gap(x) / self.count

    def sqnorm(self, v: Vec | Apart) -> Form:
        if isinstance(v, Apart):
            return sum(map(super().sqnorm, v.each), Form()) / self.count
        return super().sqnorm(v)

    def unknown(self, unit, shared):
        return self.basis(unit) if shared else Apart([self.basis(unit) for _ in range(self.count)])

    def nothing(self, shared):
        return Vec() if shared else Apart([Vec()] * self.count)
