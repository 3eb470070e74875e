"""What a Lyapunov function is made of: features of a state, and V as data and as a measure.

A *feature* is a vector that vanishes once the method rests at x*: a field less its value at rest, such as x - x* or an
error e, or a gradient less that at x*.  Split the features into their means m over the workers and the deviations q:

    V = sum_ij P_mean[i, j] <m_i, m_j> + sum_ij P_dev[i, j] <q_i, q_j> + weighted function gaps.

The products of deviations are averaged over the workers.  ``Features`` says which features there are; ``parts`` and
``gaps`` compute them.  ``Lyapunov`` adds the weights.  ``collect`` prepares the terms for a search of these weights.

Features use only the operations of a step, such as ``grad``, so every *world* that answers these can compute them.  The
types name the unknown vectors and scalars of a worst case; on a run they are arrays and numbers.
"""

import enum
from collections.abc import Hashable, Iterator, Sequence
from dataclasses import dataclass, field, replace
from fractions import Fraction
from typing import Any, NamedTuple

import numpy as np

from verify_rates._support import views
from verify_rates.errors import Unsupported
from verify_rates.solvers.words import Kind, World, gap, gossip, grad, inner, mean, optimum, spread, sqnorm
from verify_rates.theory._sdp.cones import products, triangle, triangle_size
from verify_rates.theory._symbolic.interpreters.assembler import Assembler
from verify_rates.theory._symbolic.interpreters.world import SHARED_KINDS, PepWorld
from verify_rates.theory._symbolic.reachable.lookahead import Call, calls
from verify_rates.theory._symbolic.reachable.states import Nested, slope, vectors_of
from verify_rates.theory._symbolic.vectors import algebra
from verify_rates.theory._symbolic.vectors.algebra import DEVIATION, MEAN, ZERO, Form, Vec, echelon, transposed
from verify_rates.theory._symbolic.vectors.records import Hyper, PlainData, State, Step

NEGLIGIBLE_SHARE = 1e-12  # terms of V this much smaller than the largest are rounding of the solver's 1e-10

Names = tuple[tuple[str, ...], tuple[str, ...]]  # of the means and of the deviations
Parts = tuple[dict[str, Vec], dict[str, Vec]]  # the means and the deviations, by name


class Asked(NamedTuple):
    """What is known of a call of the next steps."""

    wide_point: bool  # every worker has its own
    wide_gradient: bool
    valued: bool  # the function's value there is a feature


class _Role(enum.Enum):
    """What the size of a feature says of a state.  V must bound those of the first role that occurs."""

    GRADIENT = enum.auto()  # at an iterate
    DISTANCE = enum.auto()  # of a point to x*
    OTHER = enum.auto()


class _Feature(NamedTuple):
    name: str
    per_worker: bool
    value: Vec
    role: _Role


@dataclass(frozen=True)
class Features:
    """Which features a Lyapunov function may use.

    Attributes
    ----------
    iterates : fields that tend to this multiple of x*.
    evaluated : iterates at which gradients and function values are used.
    limits : fields that tend to this multiple of the workers' gradients at x*.
    star : whether these gradients differ.
    deviations, values : whether there are deviations, and function values.
    groups : the numbers of workers of the groups, where workers differ.
    mixing : whether the mixed fields are features too.
    kept : the means and deviations that the others follow from; None: all.
    slopes : fields rest at these multiples of named gradients at x* too.
    own : in a sum, the name of the workers' functions.
    ahead, asked, step : the calls of so many next steps are features.
    """

    fields: dict[str, Kind]
    iterates: dict[str, Fraction]
    evaluated: tuple[str, ...]
    limits: dict[str, Fraction]
    star: bool
    deviations: bool
    values: bool
    groups: tuple[int, ...] = ()
    mixing: bool = False
    kept: Names | None = None
    slopes: dict[str, dict[str, Fraction]] = field(default_factory=dict)
    own: str = ""
    ahead: int = 0
    asked: tuple[Asked, ...] = ()
    step: Step | None = field(default=None, repr=False, compare=False)

    # --- the features of a state -------------------------------------------------------------------------------------

    def of_fields(self, s: State, w: World) -> Iterator[tuple[str, bool, Vec]]:
        """Name, whether per worker, and value of every field of a state, less its value at rest."""
        return ((feature.name, feature.per_worker, feature.value) for feature in self._fields(s, w))

    def _all(self, s: State, w: World, h: Hyper | None) -> Iterator[_Feature]:
        for feature in self._fields(s, w):
            yield feature
            if feature.per_worker and self.mixing:
                yield feature._replace(name=f"mixed {feature.name}", value=gossip(w, feature.value))
        for name in self.evaluated:
            g = grad(w, getattr(s, name))
            if self.star:
                g = g - grad(w, optimum(w))
            yield _Feature(f"grad({name})", True, g, _Role.GRADIENT)
        for k, asked, call in self._calls(s, w, h):
            g = call.g - slope(w, optimum(w), call.of, asked.wide_gradient)
            yield _Feature(f"grad {self._value_name(call, k)}", asked.wide_gradient, g, _Role.OTHER)
            yield _Feature(f"p{k} - x*", asked.wide_point, call.x - _optimum(w, asked.wide_point), _Role.DISTANCE)

    def _fields(self, s: State, w: World) -> Iterator[_Feature]:
        for name, kind in self.fields.items():
            per_worker = kind not in SHARED_KINDS
            is_point = self.iterates.get(name) == 1 and not self.limits.get(name) and not self.slopes.get(name)
            role = _Role.DISTANCE if is_point else _Role.OTHER
            value = getattr(s, name)
            items = {f"{name}[{k}]": item for k, item in enumerate(value)} if kind.is_queue else {name: value}
            for label, item in items.items():
                offset = self._less_rest(name, item, w, per_worker)
                yield _Feature(label + self._rest_in_words(name), per_worker, offset, role)

    def _less_rest(self, name: str, v: Vec, w: World, per_worker: bool) -> Vec:
        if self.iterates.get(name):
            v = v - _times(self.iterates[name], _optimum(w, per_worker))
        for function, factor in self.slopes.get(name, {}).items():
            v = v - _times(factor, slope(w, optimum(w), function, per_worker))
        if self.limits.get(name):
            v = v - _times(self.limits[name], grad(w, optimum(w)))
        return v

    def _rest_in_words(self, name: str) -> str:
        of_minimiser = self.iterates.get(name, ZERO)
        words = ""
        if of_minimiser:
            words = " - x*" if of_minimiser == 1 else f" - {float(of_minimiser):g} x*"
        if self.limits.get(name):
            words += f" - {float(self.limits[name]):g} grad(x*)"
        for function, factor in self.slopes.get(name, {}).items():
            words += f" {float(-factor):+g} grad {function}(x*)"
        return words

    def _calls(self, s: State, w: World, h: Hyper | None) -> Iterator[tuple[int, Asked, Call]]:
        next_calls = calls(self.step, s, w, h, self.ahead) if self.step else []
        return zip(range(1, len(next_calls) + 1), self.asked, next_calls, strict=True)

    def _value_name(self, call: Call, k: int) -> str:
        return f"{call.of or self.own or 'f'}(p{k})"

    def parts(self, s: State, w: World, h: Hyper | None = None) -> Parts:
        """Means and deviations by name; of every group, where workers differ."""
        features = list(self._all(s, w, h))
        means, deviations = self._of_groups(features, w) if self.groups else self._of_workers(features, w)
        if self.kept is not None:
            means = {name: means[name] for name in self.kept[MEAN]}
            deviations = {name: deviations[name] for name in self.kept[DEVIATION]}
        return means, deviations

    def _of_workers(self, features: list[_Feature], w: World) -> Parts:
        means = {name: mean(w, v) if per_worker else v for name, per_worker, v, _ in features}
        if not self.deviations:
            return means, {}
        return means, {name: v - spread(w, mean(w, v)) for name, per_worker, v, _ in features if per_worker}

    def _of_groups(self, features: list[_Feature], w: World) -> Parts:
        if not hasattr(w, "of_groups"):
            raise Unsupported(
                "a Lyapunov function over groups of workers is read in worst cases with the same groups alone"
            )
        means = {feature.name: feature.value for feature in features if not feature.per_worker}
        deviations = {}
        for feature in features:
            for j, (group_mean, deviation) in enumerate(w.of_groups(feature.value) if feature.per_worker else ()):
                name = f"{feature.name} of group {j + 1}"
                means[name] = group_mean
                if self.groups[j] > 1:
                    deviations[name] = deviation
        return means, deviations

    def gaps(self, s: State, w: World, h: Hyper | None = None) -> dict[str, Form]:
        """Function values above the tangent at x*, by the name of the point."""
        gaps = {name: gap(w, getattr(s, name)) for name in self.evaluated if self.values}
        for name in gaps:
            if self.star and self.fields[name] is Kind.PER_WORKER:
                tangent = inner(w, grad(w, optimum(w)), getattr(s, name) - spread(w, optimum(w)))
                gaps[name] = gaps[name] - tangent
        for k, asked, call in self._calls(s, w, h):
            if asked.valued:
                at_minimiser = slope(w, optimum(w), call.of, asked.wide_point)
                tangent = inner(w, at_minimiser, call.x - _optimum(w, asked.wide_point))
                gaps[self._value_name(call, k)] = gap(w, call.x, call.of or self.own) - tangent
        return gaps

    def least(self, s: State, w: World, h: Hyper | None = None) -> Form:
        """The measure that V must bound: the squared gradients at the iterates, less those at x*.

        Without such features it is the squared distances to x* of the iterates and of the points that the next steps
        ask.
        """
        features = list(self._all(s, w, h))
        role = min((feature.role for feature in features), key=lambda role: role.value)
        first, *others = (sqnorm(w, feature.value) for feature in features if feature.role is role)
        return sum(others, first)

    # --- other choices of features -----------------------------------------------------------------------------------

    def looking_ahead(self, step: Step, steps: int, s: State, w: PepWorld, h: Hyper) -> Features:
        """The same with the calls of the next steps."""
        seen = {(w.setting.name, _key(getattr(s, name))) for name in self.evaluated}
        asked = []
        for of, x, g in calls(step, s, w, h, steps):
            setting = w.parts[of].setting if of else w.setting
            place = (of or w.setting.name, _key(x))
            has_own_values = setting.functions.values and setting.width and not setting.functions.linear
            asked.append(Asked(not x.shared, not g.shared, bool(has_own_values) and place not in seen))
            seen.add(place)
        return replace(self, step=step, ahead=steps, asked=tuple(asked))

    def independent(self, s: State, w: PepWorld, h: Hyper | None = None) -> Features:
        """The same without the features that are linear combinations of earlier ones in the state s."""
        first_with = {_key(grad(w, getattr(s, name))): name for name in reversed(self.evaluated)}
        fewer = replace(self, evaluated=tuple(name for name in self.evaluated if name in first_with.values()))
        means, deviations = fewer.parts(s, w, h)
        return replace(fewer, kept=(_independent(means, MEAN), _independent(deviations, DEVIATION)))


def _independent(vectors: dict[str, Vec], side: int) -> tuple[str, ...]:
    names = list(vectors)
    pivots = echelon(transposed([v.sides[side] for v in vectors.values()]))
    return tuple(names[k] for k in pivots)


def _key(value: Nested) -> tuple[Hashable, ...]:
    return tuple(v.key for v in vectors_of(value))


def _optimum(w: World, per_worker: bool) -> Vec:
    return spread(w, optimum(w)) if per_worker else optimum(w)


def _times(factor: Fraction, v: Vec) -> Vec:
    """A multiple of a vector, exact where its coordinates are."""
    is_symbolic = getattr(v, "__array_ufunc__", 0) is None
    return (factor if is_symbolic else float(factor)) * v


@dataclass(frozen=True)
class Lyapunov:
    """A Lyapunov function as data; being callable it is a measure, ``V(s, w, h)``, for worst cases, runs and replays.

    Attributes
    ----------
    mean_names, dev_names : the rows of the matrices, as "x - x*", "e", "grad(x)" (less the worker's gradient at x*).
    P_mean, P_dev : symmetric matrices, of the products of means and of deviations (averaged over the workers).
    gaps : weight of ``f - f*`` at each iterate.  p1, p2, ... are the points that the next steps ask, in order.
    """

    features: Features = field(repr=False)
    mean_names: tuple[str, ...]
    dev_names: tuple[str, ...]
    P_mean: np.ndarray
    P_dev: np.ndarray
    gaps: dict[str, float]

    @property
    def __name__(self) -> str:
        return "lyapunov"

    def __call__(self, s: Any, w: Any, h: Any) -> Any:
        terms = []
        for P, vectors in zip((self.P_mean, self.P_dev), self.features.parts(s, w, h), strict=True):
            terms += [weight * sqnorm(w, v) for weight, v in _squares(P, list(vectors.values()))]
        terms += [self.gaps[name] * value for name, value in self.features.gaps(s, w, h).items()]
        return sum(terms, 0.0)

    def _repr_html_(self) -> str:
        return views.cell(self)

    def facts(self) -> Iterator[tuple[str, str]]:
        """The rows of the matrices and the weights of the gaps, each with its own label."""
        for kind, names, P in (("", self.mean_names, self.P_mean), ("deviation of ", self.dev_names, self.P_dev)):
            for name, row in zip(names, P, strict=True):  # stored certificates keep the names with "- -"
                yield f"V: {kind}{name.replace('- -', '+ ')}", " ".join(f"{v:.4g}" for v in row)
        yield from ((f"V: gap {name}", f"{weight:.4g}") for name, weight in self.gaps.items())

    def to_dict(self) -> PlainData:
        """Plain data."""
        names = {"mean_names": list(self.mean_names), "dev_names": list(self.dev_names)}
        return names | {"P_mean": self.P_mean.tolist(), "P_dev": self.P_dev.tolist(), "gaps": dict(self.gaps)}


def _squares(P: np.ndarray, vectors: list[Vec]) -> Iterator[tuple[float, Vec]]:
    """The quadratic form as a weighted sum of squares, along the eigenvectors of the matrix scaled to unit diagonal."""
    if not P.size:
        return
    sizes = np.sqrt(np.maximum(np.abs(np.diag(P)), 1e-300))
    weights, directions = np.linalg.eigh(P / np.outer(sizes, sizes))
    for weight, direction in zip(weights.tolist(), (directions.T * sizes).tolist(), strict=True):
        if abs(weight) > NEGLIGIBLE_SHARE * max(abs(weights)):
            first, *others = (c * v for c, v in zip(direction, vectors, strict=True))
            yield weight, sum(others, first)


@dataclass(frozen=True)
class Collected:
    """The features of one state in symbols."""

    names: Names
    vectors: tuple[list[Vec], list[Vec]]
    gaps: list[Form]

    @property
    def everything(self) -> Form:
        """A form in which all of them occur."""
        squares = [algebra.sqnorm(v) for side in self.vectors for v in side]
        return sum([*squares, *self.gaps], Form())

    def rows(self, builder: Assembler, sizes: Sequence[np.ndarray], gap_size: float) -> np.ndarray:
        """Products of features, each divided by its size, and gaps, as rows over z."""
        pieces = []
        first_column = 0
        for side in (MEAN, DEVIATION):
            scaled = builder.coordinates(self.vectors[side])[side] / sizes[side][:, None]
            i, j = triangle(len(scaled))
            last_column = first_column + triangle_size(builder.orders[side])
            rows = np.zeros((i.size, builder.unknowns))
            rows[:, first_column:last_column] = products(scaled[i], scaled[j])
            pieces.append(rows)
            first_column = last_column
        return np.vstack([*pieces, *(builder.form(form) / gap_size for form in self.gaps)])


def collect(features: Features, s: State, world: PepWorld, h: Hyper | None = None) -> Collected:
    """The features of a state in symbols."""
    means, deviations = features.parts(s, world, h)
    return Collected(
        names=(tuple(means), tuple(deviations)),
        vectors=(list(means.values()), list(deviations.values())),
        gaps=list(features.gaps(s, world, h).values()),
    )
