from typing import Annotated, NamedTuple

from verify_rates.solvers.method import method
from verify_rates.solvers.methods._roots import clipped_root
from verify_rates.solvers.words import PerWorker, Shared, compress, divide, grad, mean, spread, times

NO_RATE = {"zero_one_adam": "nothing bounds its root, unless the parameter most clips it"}
OTHER_BOUNDS = {"zero_one_adam": "there is a bound if eps is near that limit, and the compressor loses little"}


class State(NamedTuple):
    x: PerWorker  # (n, d) models
    a: Shared  # (d,) model of the last synchronisation
    m: PerWorker  # (n, d) momenta
    v: Shared  # (d,) mean of squares, frozen between refreshes
    u: PerWorker  # (n, d) steps since the last synchronisation, not divided by the root
    e: PerWorker  # (n, d) residuals of the workers
    r: Shared  # (d,) residual of the server


class Hyper(NamedTuple):
    gamma: float  # learning rate
    beta: float  # memory of the momentum
    theta: float = 0.999  # memory of the squares
    eps: float = 1e-1  # added to the root; the squares start at 0, so it plays the part of the paper's v_min
    sync: Annotated[int, range(2)] = 1  # 1 at the steps of T_u; see papers.zero_one_adam.schedule
    refresh: Annotated[int, range(2)] = 1  # 1 at the steps of T_v
    window: float = 1.0  # at a synchronisation: sum of the step sizes since the last one, over gamma
    # x and u move with the momentum after its update (released code); 0: before it, as printed
    new: Annotated[int, range(2)] = 1
    most: float = 0.0  # if positive, the root is clipped there; this is our addition, which a rate needs


@method(
    state=State,
    hyper=Hyper,
    start=("x", "a"),
    paper="zero_one_adam",
    title="0/1 Adam",
    compressor="norm_sign",
    usual={"beta": 0.9},
    tuned={"beta": "momentum decay"},
    fixed=("theta", "eps", "window", "most"),
)
def zero_one_adam(s, w, h, t):
    """0/1 Adam: local steps with a frozen root, synchronised by an all-reduce that is compressed both ways;
    use norm_sign.
    """
    g, root = grad(w, s.x), clipped_root(w, s.v, h.most) + h.eps
    m = h.beta * s.m + (1 - h.beta) * g
    used = m if h.new == 1 else s.m
    x, u = s.x - h.gamma * divide(w, used, spread(w, root)), s.u + h.gamma * used
    a, e, r, v = s.a, s.e, s.r, s.v
    if h.sync == 1:
        c = compress(w, u + e)
        total = mean(w, c) + r
        q = compress(w, total)
        e, r, m, a = u + e - c, total - q, spread(w, q / (h.gamma * h.window)), a - divide(w, q, root)
        x, u = spread(w, a), 0.0 * u
    if h.refresh == 1:
        average = mean(w, g)
        v = h.theta * v + (1 - h.theta) * times(w, average, average)
    return State(x=x, a=a, m=m, v=v, u=u, e=e, r=r)
