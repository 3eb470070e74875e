"""Sets of states of a method: the state at rest, and linear spaces around it.

A Lyapunov function needs to fall only on the states that runs reach.  Number the vectors of a state, field by field, as
its *places*.  Less their values at rest, they satisfy linear relations; for example, the workers' control variates may
always have the mean 0.  A *span* is a basis of the solutions of such relations.  There is one for the means over the
workers, and one for the deviations from them.

``spans_around`` finds the least spans that hold some states.  ``Reach`` keeps them with the state at rest, and
``Reach.start`` makes an arbitrary state inside them, of unknown vectors.
"""

from collections.abc import Iterable, Iterator
from dataclasses import dataclass, field
from fractions import Fraction
from typing import Any

from verify_rates.solvers.method import Method
from verify_rates.solvers.words import Kind, World, of_each_worker
from verify_rates.theory._symbolic.interpreters.separate_workers import Apart
from verify_rates.theory._symbolic.interpreters.world import PepWorld
from verify_rates.theory._symbolic.vectors.algebra import DEVIATION, MEAN, Coefficients, Vec, echelon, transposed
from verify_rates.theory._symbolic.vectors.records import Hyper, State

MEAN_OF = "mean "  # before the name of a function of each worker: the mean of their gradients
Span = dict[int, Coefficients]  # for each independent place of a state, its coefficient in every place
Spans = tuple[Span, Span]  # of the means and of the deviations
type Nested = Vec | Apart | Iterable[Nested]  # a vector, a queue, a state, or several of them
type SymbolicWorld = Any  # a PepWorld, or the world of a certificate, which has the same starts


@dataclass(frozen=True)
class Reach:
    """The states that runs of a method reach.

    Attributes
    ----------
    heard : the fields on which gradients depend, now or later.  An average that is kept for the end is not among them.
    rest : fields that rest at these multiples of x* and of every worker's gradient there; the others rest at 0.
    rests : whether a round that begins at rest leaves the heard fields at rest, however much the workers differ.
    spans : of means and of deviations, the places of a state numbered field by field.
    rounds : every run is inside the spans after so many rounds.
    slopes : in a sum, fields rest at these multiples of the named functions' gradients at x* too; see :func:`slope`.
    """

    heard: list[str]
    rest: dict[str, tuple[Fraction, Fraction]]
    rests: bool = True
    spans: Spans = field(default_factory=lambda: ({}, {}))
    rounds: int = 0
    slopes: dict[str, dict[str, Fraction]] = field(default_factory=dict)

    def resting(self, world: SymbolicWorld, method: Method, hyper: Hyper) -> State:
        """The state at rest."""
        state = world.start(method, hyper, world.minimiser)
        fields: dict[str, object] = {}
        for name in self.rest:
            kind = method.kinds[name]
            if kind.is_queue:
                per_worker = kind.item is not Kind.SHARED
                fields[name] = tuple(self._at_rest(world, name, per_worker) for _ in getattr(state, name))
            else:
                fields[name] = self._at_rest(world, name, kind is not Kind.SHARED)
        return state._replace(**fields)

    def _at_rest(self, world: PepWorld, name: str, per_worker: bool) -> Vec:
        of_minimiser, of_gradient = self.rest[name]
        value = (world.spread(world.minimiser) if per_worker else world.minimiser) * of_minimiser
        for function, factor in self.slopes.get(name, {}).items():
            value += slope(world, world.minimiser, function, per_worker) * factor
        if of_gradient:
            value += world.grad(world.minimiser) * of_gradient
        return value

    def start(self, world: SymbolicWorld, method: Method, hyper: Hyper, units: dict[str, float]) -> State:
        """An arbitrary reached state: the independent places are free, and the others follow from them."""
        free = world.free_start(method, hyper, units)
        offsets = differences(free, world.start(method, hyper, world.minimiser))
        vectors = [Vec(v.mean, v.dev) for v in vectors_of(self.resting(world, method, hyper))]
        for side, span in enumerate(self.spans):
            for pivot, factors in span.items():
                offset = Vec(offsets[pivot].mean) if side == MEAN else Vec(dev=offsets[pivot].dev)
                for place, factor in factors.items():
                    vectors[place] += offset * factor
        remaining = iter(vectors)
        return free._make(_filled(value, remaining) for value in free)


def slope(world: World, x: Vec, of: str, wide: bool) -> Vec:
    """A function's gradient at a shared point, as a per-worker (wide) or a shared vector.

    The name "mean h_i" averages over the workers.
    """
    name = of.removeprefix(MEAN_OF)
    g = world.grad_of(x, name) if name else world.grad(x)
    if not name or of_each_worker(name):
        if wide and name == of:
            return g
        g = world.mean(g)
    return world.spread(g) if wide else g


def vectors_of(value: Nested) -> Iterator[Vec]:
    """All vectors of a state, or of one value of it, in order."""
    if isinstance(value, Vec):
        yield value
    else:
        for item in value.each if isinstance(value, Apart) else value:
            yield from vectors_of(item)


def _filled(value: Nested, vectors: Iterator[Vec]) -> Nested:
    """A field of the same shape with other vectors."""
    if isinstance(value, Vec):
        v = next(vectors)
        return Vec(v.mean, v.dev, value.shared)
    if isinstance(value, Apart):
        return Apart(list(vectors_of(_filled(value.each, vectors))))
    return tuple(_filled(item, vectors) for item in value)


def differences(value: Nested, origin: Nested) -> list[Vec]:
    """The vectors of a state less those of another, place by place and whatever their kinds are."""
    pairs = zip(vectors_of(value), vectors_of(origin), strict=True)
    return [Vec(v.mean, v.dev) - Vec(u.mean, u.dev) for v, u in pairs]


def spans_around(resting: State, states: Iterable[State]) -> Spans:
    """The least spans that hold these states, less the state at rest."""
    means = []
    deviations = []
    for state in states:
        offsets = differences(state, resting)
        means += transposed([v.mean for v in offsets])
        deviations += transposed([v.dev for v in offsets])
    return echelon(means), echelon(deviations)


def joined(one: Spans, other: Spans) -> Spans:
    """The least spans that hold both."""
    means = echelon([*one[MEAN].values(), *other[MEAN].values()])
    deviations = echelon([*one[DEVIATION].values(), *other[DEVIATION].values()])
    return means, deviations


def any_state(world: PepWorld, method: Method, hyper: Hyper) -> State:
    """A state of which every field is arbitrary, where sizes do not matter."""
    return world.free_start(method, hyper, dict.fromkeys(method.kinds, 1.0))
