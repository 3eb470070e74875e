from typing import NamedTuple

from verify_rates.solvers.method import method
from verify_rates.solvers.words import Shared, grad, mean, stale


class State(NamedTuple):
    x: Shared  # (d,) the server's model


class Hyper(NamedTuple):
    gamma: float  # learning rate
    tau: int = 1  # the largest age of a worker's model, in updates of the server


@method(state=State, hyper=Hyper, title="Asynchronous SGD")
def async_sgd(s, w, h, t):
    """Asynchronous SGD: every gradient was taken at a model that is at most tau updates old.

    A step is one update of the server.  With sampled=1 it takes one worker's gradient, as in the usual algorithm.
    Without sampled it averages a gradient of every worker, each of its own age.  Where we differ from the papers:

    1. The step size is the same for every age.  Steps that follow the delay are not covered.
    2. The worker that arrives is drawn uniformly, unless a run is given its arrivals.  If all workers have one
       function, any order of arrivals is the same as the case of one worker.
    3. The noise of a gradient is drawn when it arrives, so its age cannot depend on that noise.
    """
    return State(x=s.x - h.gamma * mean(w, grad(w, stale(w, s.x))))
