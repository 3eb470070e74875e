from typing import NamedTuple

from verify_rates.solvers.method import method
from verify_rates.solvers.words import PerWorker, Shared, mean, prox, spread


class State(NamedTuple):
    x: Shared  # (d,) the server's model
    z: PerWorker  # (n, d) every worker's point minus the server's model; they sum to 0


class Hyper(NamedTuple):
    gamma: float  # step size of the proximal steps


@method(state=State, hyper=Hyper, paper="pathak_2020", title="FedSplit")
def fedsplit(s, w, h, t):
    """FedSplit (Pathak, Wainwright 2020): Peaceman-Rachford splitting.
    Every worker takes one proximal step in a round.
    """
    reflected = spread(w, s.x) - s.z
    z = 2 * prox(w, reflected, h.gamma) - reflected
    x = mean(w, z)
    return State(x=x, z=z - spread(w, x))
