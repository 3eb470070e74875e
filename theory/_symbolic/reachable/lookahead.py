"""Look ahead from a state: the points at which the next steps ask a function, and the gradients there.

The state of a splitting method is often no point of any function.  Its Lyapunov function needs these points instead.
"""

import contextlib
from collections.abc import Callable
from typing import NamedTuple

from verify_rates.errors import UsageError
from verify_rates.solvers.words import World
from verify_rates.theory._symbolic.assumptions.inputs import whole
from verify_rates.theory._symbolic.vectors.algebra import Vec, literal
from verify_rates.theory._symbolic.vectors.records import Hyper, State, Step

MAX_STEPS_AHEAD = 4  # the search for V grows with the fourth power of their number
LINEAR_WORDS = ("mean", "spread", "gossip", "delay", "part")


def steps_ahead(value: object) -> int:
    """The number of steps to look ahead, checked."""
    steps = whole(value, "ahead", 0)
    if steps > MAX_STEPS_AHEAD:
        raise UsageError(f"ahead must be at most {MAX_STEPS_AHEAD}, not {steps}.")
    return steps


class Call(NamedTuple):
    """One answer of a function.  ``of`` is empty for the workers' own functions."""

    of: str
    x: Vec
    g: Vec


class _Undetermined(Exception):
    """The state does not determine the answer of a word.  That ends the look ahead."""


class _Recorder:
    """A world that passes words on and records the calls."""

    literal = staticmethod(literal)

    def __init__(self, world: World) -> None:
        self.world = world
        self.calls: list[Call] = []

    def __getattr__(self, word: str) -> Callable[..., object]:
        if word not in LINEAR_WORDS:
            raise _Undetermined
        return getattr(self.world, word)

    def grad(self, x: Vec) -> Vec:
        g = self.world.grad(x)
        self.calls.append(Call("", x, g))
        return g

    full_grad = grad

    def grad_of(self, x: Vec, of: str) -> Vec:
        g = self.world.grad_of(x, of)
        self.calls.append(Call(of, x, g))
        return g

    def prox(self, v: Vec, gamma: object) -> Vec:
        x = self.world.prox(v, gamma)
        self.calls.append(Call("", x, (v - x) / gamma))
        return x

    def prox_of(self, v: Vec, gamma: object, of: str, error: object) -> Vec:
        if error:
            raise _Undetermined
        x = self.world.prox_of(v, gamma, of, error)
        self.calls.append(Call(of, x, (v - x) / gamma))
        return x

    def implicit(self, v: Vec, a: object, weights: dict[str, object]) -> Vec:
        x = self.world.implicit(v, a, weights)
        for of in weights:
            self.grad_of(x, of)
        return x


def calls(step: Step, s: State, world: World, hyper: Hyper | None, steps: int) -> list[Call]:
    """The calls of the next steps from the state s, which begins a round."""
    recorder = _Recorder(world)
    with contextlib.suppress(_Undetermined):
        for t in range(steps):
            s = step(s, recorder, hyper, t)
    return recorder.calls
