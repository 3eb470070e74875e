"""Error feedback with delay 2, with the next two models in the place of its queue.

It takes the same steps as ``dd_ef_sgd``. But a Lyapunov function of this state may use the gradients at three models.
"""

from typing import NamedTuple

from verify_rates.solvers.method import Method
from verify_rates.solvers.words import PerWorker, Shared, World, compress, grad, mean


class State(NamedTuple):
    x: Shared  # (d,) the model
    y: Shared  # (d,) the model of the next step
    z: Shared  # (d,) the model of the step after that
    e: PerWorker  # (n, d) error memory, in gradient units


class Hyper(NamedTuple):
    gamma: float


def _step(s: State, w: World, h: Hyper, t: int) -> State:
    p = s.e + grad(w, s.x)
    m = compress(w, p)
    return State(x=s.y, y=s.z, z=s.z - h.gamma * mean(w, m), e=p - m)


# It is not registered, because it is no method of its own.
UNROLLED_FEEDBACK = Method("dd_ef_sgd_unrolled", _step, State, Hyper, start=("x", "y", "z"))
