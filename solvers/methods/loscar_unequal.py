from typing import Annotated, NamedTuple

from verify_rates.solvers.method import method
from verify_rates.solvers.methods.loscar import State
from verify_rates.solvers.words import masked, mean, outside, spread, uneven_grad

NO_RATE = {"loscar_unequal": "a rate with a shared mask needs workers that are alike"}
OTHER_BOUNDS = {"loscar_unequal": "loscar has a rate"}
NEAREST_VARIANT = {"loscar_unequal": "loscar"}


class Hyper(NamedTuple):
    gamma: float  # learning rate
    H: int = 2  # local steps of a fast worker in a round
    Q: int = 0  # those of them while the average is under way, fewer than H
    slow: int = 1  # number of slow workers; they come first
    N_slow: int = 1  # steps of a slow worker before it sends, at most H - Q
    Q_slow: int = 0  # its steps while the average is under way, at most Q
    overwrite: Annotated[int, range(2)] = 0  # 1: the naive merge, which drops the later progress on the mask


@method(
    state=State, hyper=Hyper, rounds=lambda h: h.H, paper="loscar", title="LOSCAR-SGD, two speeds", compressor="randk"
)
def loscar_unequal(s, w, h, t):
    """LOSCAR-SGD with fast and slow workers.  Each kind has its own numbers of steps before and after sending."""
    since_sending = t % h.H - (h.H - h.Q)
    slow_ones_work = t % h.H < h.N_slow if since_sending < 0 else since_sending < h.Q_slow
    x, y, m = s.x - h.gamma * uneven_grad(w, s.x, h.slow, 1.0 if slow_ones_work else 0.0), s.y, s.m
    if since_sending == -1:
        y = masked(w, x)
        m = mean(w, y)
    if (t + 1) % h.H == 0:
        x = spread(w, m) + outside(w, spread(w, m), x) if h.overwrite == 1 else x + spread(w, m) - y
    return State(x=x, y=y, m=m)
