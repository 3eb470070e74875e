"""What a user's operator does to the messages of a step, although its graph does not show it.

It might read other workers' vectors, which nobody has sent, or give a row of zeros, which nobody needs to send.  A few
calls on random arrays show both.
"""

import itertools
from collections.abc import Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from typing import NamedTuple

import numpy as np

from verify_rates.errors import UsageError
from verify_rates.solvers._operators.declaration import OPERATORS, Operator, built
from verify_rates.solvers._sampling import _paths
from verify_rates.solvers._tracing.graph import NUMBER, Hyper, Path, State
from verify_rates.solvers._tracing.side_effects import PACKAGE
from verify_rates.solvers._words.interpreter import Forwarding
from verify_rates.solvers.method import Method
from verify_rates.solvers.words import Kind, World

SOME_SHAPE = (4, 12)  # workers and entries, where a question has no arrays
SIZES = (1e-12, 1e6)  # of the arguments, so that they lie on either side of a threshold
DRAWS = 16  # of a random operator at each size


class _Call(NamedTuple):
    operator: Operator
    arguments: int
    are_gathered: bool

    def on(self, arguments: Sequence[np.ndarray] | np.ndarray) -> np.ndarray:
        """NaN if the operator needs other arrays.  A run shows its error, if it has one."""
        with suppress(Exception), np.errstate(all="ignore"):
            return np.broadcast_to(self.operator.apply(*(v.copy() for v in arguments)), arguments[0].shape).copy()
        return np.full(arguments[0].shape, np.nan)


def _calls(method: Method, hyper: Hyper, d: int) -> Iterator[_Call]:
    """Those of users' operators on the workers' own vectors."""
    for path in {id(path.graph): path for path in _paths(method, hyper)}.values():
        nodes = path.graph.nodes
        for v, name, more, numbers in (n.args for n in nodes if n.op == "operate" and n.type is Kind.PER_WORKER):
            kind, vectors = OPERATORS[nodes[name].value], (v, *nodes[more].args)
            if not kind.__module__.startswith(PACKAGE):
                operator = built(kind, _values(path, numbers), d, np, np.random.default_rng(0))
                yield _Call(operator, len(vectors), all(nodes[i].op == "gathered" for i in vectors))


def _values(path: Path, place: int) -> tuple[object, ...]:
    items = ((i, path.graph.nodes[i]) for i in path.graph.nodes[place].args)
    return tuple(
        path.numbers[i] if node.type is NUMBER else _values(path, i) if node.op == "tuple" else node.value
        for i, node in items
    )


def require_own_rows(method: Method, hyper: Hyper, shape: tuple[int, int] = SOME_SHAPE) -> None:
    """Refuse an operator whose result at one worker changes with the vector of another."""
    rng = np.random.default_rng(0)
    for call in _calls(method, hyper, shape[1]):
        if call.are_gathered or call.operator.draws:  # a random one gets the rows one by one
            continue
        arguments = rng.normal(size=(call.arguments, *shape))
        before, again = call.on(arguments), call.on(arguments)
        arguments[:, 0] = 100 * rng.normal(size=(call.arguments, shape[1]))
        if np.allclose(before, again) and not np.allclose(before[1:], call.on(arguments)[1:]):
            raise UsageError(
                f"{call.operator.name} reads the vectors of other workers, which nobody has sent; give it "
                "vr.gathered(w, v), set pools = True if it gives one shared vector, or use vr.gossip."
            )


def _falls_silent(call: _Call, shape: tuple[int, int]) -> bool:
    rng = np.random.default_rng(0)
    trials = list(itertools.product(SIZES, repeat=call.arguments)) * (DRAWS if call.operator.draws else 1)
    results = (call.on([size * rng.normal(size=shape) for size in sizes]) for sizes in trials)
    return not (call.are_gathered or all(result.any(axis=-1).all() for result in results))


@dataclass
class _WithFlags(Forwarding):
    """A world in which a flag follows each call of the named operators."""

    names: frozenset[str]

    def operate(self, v: np.ndarray, name: str, more: Sequence[np.ndarray], numbers: Sequence[float]) -> np.ndarray:
        w = self.world
        u = w.operate(v, name, more, numbers)
        return w.where(w.calculate("not_equal", w.dot(u, u), 0), u, 0 * u) if name in self.names else u


def with_silence(method: Method, hyper: Hyper, shape: tuple[int, int]) -> Method:
    """Return the method that a run takes, in which a worker does not send the zeros that an operator gives it."""
    names = frozenset(call.operator.name for call in _calls(method, hyper, shape[1]) if _falls_silent(call, shape))

    def step(s: State, w: World[np.ndarray, float, np.ndarray], h: Hyper, t: int) -> State:
        return method.step(s, _WithFlags(w, names), h, t)

    return replace(method, step=step) if names else method
