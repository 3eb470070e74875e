from typing import NamedTuple

from verify_rates.solvers.method import method
from verify_rates.solvers.words import PerWorker, divide, grad, push, times


class State(NamedTuple):
    x: PerWorker  # (n, d) every worker's model: its sum over its weight
    u: PerWorker  # (n, d) its weight less 1, in every entry


class Hyper(NamedTuple):
    gamma: float  # learning rate


@method(state=State, hyper=Hyper, start=("x",))
def push_sum(s, w, h, t):
    """Stochastic gradient push (Nedic and Olshevsky 2016): weights undo the bias of a directed graph.

    A weight is one number, which time lines and traffic do not count.
    """
    total = push(w, s.x + times(w, s.u, s.x) - h.gamma * grad(w, s.x))
    weight = push(w, s.u + 1)
    return State(x=divide(w, total, weight), u=weight - 1)
