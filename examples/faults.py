"""Faults of real implementations.  Each step function is right with fault=0 and has the fault with fault=1.

python examples/faults.py
verify-rates contraction whole_variates gamma=0.2/L fault=1 --mu 0.1 --from examples/faults.py
"""

from typing import NamedTuple

import verify_rates as vr


class Hyper(NamedTuple):
    gamma: float
    fault: int = 0
    beta: float = 0.5
    H: int = 4


class Momentum(NamedTuple):
    x: vr.Shared
    v: vr.Shared


class Local(NamedTuple):
    x: vr.PerWorker
    y: vr.Shared  # the server's model


class Variates(NamedTuple):
    x: vr.PerWorker
    y: vr.Shared
    own: vr.PerWorker  # every worker's control variate
    c: vr.Shared  # the server's


class Memory(NamedTuple):
    x: vr.Shared
    e: vr.PerWorker


momentum = vr.method(state=Momentum, hyper=Hyper)
local, variates = (
    vr.method(state=state, hyper=Hyper, start=("x", "y"), rounds=lambda h: h.H) for state in (Local, Variates)
)


@variates
def whole_variates(s, w, h, t):
    """SCAFFOLD's server adds whole control variates instead of their change."""
    x = s.x - h.gamma * (vr.grad(w, s.x) - s.own + vr.spread(w, s.c))
    if (t + 1) % h.H:
        return Variates(x, s.y, s.own, s.c)
    own, y = s.own - vr.spread(w, s.c) + (vr.spread(w, s.y) - x) / (h.gamma * h.H), vr.mean(w, x)
    return Variates(vr.spread(w, y), y, own, s.c + vr.mean(w, own if h.fault else own - s.own))


@variates
def epochs_for_steps(s, w, h, t):
    """SCAFFOLD divides the progress by the number of epochs (one) instead of gamma times the steps."""
    x = s.x - h.gamma * (vr.grad(w, s.x) - s.own + vr.spread(w, s.c))
    if (t + 1) % h.H:
        return Variates(x, s.y, s.own, s.c)
    own, y = s.own - vr.spread(w, s.c) + (vr.spread(w, s.y) - x) / (1 if h.fault else h.gamma * h.H), vr.mean(w, x)
    return Variates(vr.spread(w, y), y, own, vr.mean(w, own))


@local
def outer_sign(s, w, h, t):
    """DiLoCo's outer step goes in the wrong direction (here without momentum)."""
    x = s.x - h.gamma * vr.grad(w, s.x)
    if (t + 1) % h.H:
        return Local(x, s.y)
    y = s.y - 0.7 * (vr.mean(w, x) - s.y if h.fault else s.y - vr.mean(w, x))
    return Local(vr.spread(w, y), y)


@local
def sum_not_reset(s, w, h, t):
    """FedAvg adds the average to the old global model, which was not set to zero."""
    x = s.x - h.gamma * vr.grad(w, s.x)
    if (t + 1) % h.H:
        return Local(x, s.y)
    y = s.y + vr.mean(w, x) if h.fault else vr.mean(w, x)
    return Local(vr.spread(w, y), y)


@local
def half_a_penalty(s, w, h, t):
    """FedProx loses the quadratic half of its penalty."""
    pull = -vr.spread(w, s.y) if h.fault else s.x - vr.spread(w, s.y)
    x = s.x - h.gamma * (vr.grad(w, s.x) + 0.25 * pull)
    if (t + 1) % h.H:
        return Local(x, s.y)
    return Local(vr.spread(w, vr.mean(w, x)), vr.mean(w, x))


@momentum
def sum_for_mean(s, w, h, t):
    """The gradients of H micro-batches are summed instead of averaged."""
    v = h.beta * s.v + (h.H if h.fault else 1) * vr.mean(w, vr.grad(w, s.x))
    return Momentum(s.x - h.gamma * v, v)


@momentum
def momentum_order(s, w, h, t):
    """Nesterov's step uses the new velocity in a formula that was derived for the old one."""
    step = h.gamma * vr.mean(w, vr.grad(w, s.x))
    v = h.beta * s.v - step
    return Momentum(s.x + h.beta**2 * (v if h.fault else s.v) - (1 + h.beta) * step, v)


@momentum
def momentum_sign(s, w, h, t):
    """Nesterov's step subtracts the momentum from the gradient."""
    g = vr.mean(w, vr.grad(w, s.x))
    v = h.beta * s.v + g
    return Momentum(s.x - h.gamma * (g - h.beta * v if h.fault else g + h.beta * v), v)


@momentum
def momentum_overwritten(s, w, h, t):
    """Nesterov's look-ahead is computed in place and overwrites the momentum."""
    g = vr.mean(w, vr.grad(w, s.x))
    v = h.beta * s.v + g
    ahead = h.beta * v + g
    return Momentum(s.x - h.gamma * ahead, ahead if h.fault else v)


@momentum
def momentum_lost(s, w, h, t):
    """The velocity is updated in a copy, so the stored one stays zero."""
    v = h.beta * s.v - h.gamma * vr.mean(w, vr.grad(w, s.x))
    return Momentum(s.x + v, 0 * v if h.fault else v)


@vr.method(state=Memory, hyper=Hyper, rounds=lambda h: 2)
def memory_not_scaled(s, w, h, t):
    """Error feedback does not rescale its memory when the learning rate changes (here between gamma and gamma/8)."""
    now, before = (h.gamma, h.gamma / 8) if t % 2 else (h.gamma / 8, h.gamma)
    owed = vr.grad(w, s.x) + (1 if h.fault else before / now) * s.e
    sent = vr.compress(w, owed)
    return Memory(s.x - now * vr.mean(w, sent), owed - sent)


# method, hyper-parameters (L = 1, mu = 0.1), further assumptions, and where the fault was reported
FAULTS = [
    (whole_variates, {"gamma": 0.2}, {}, "Plato, issue 382"),
    (epochs_for_steps, {"gamma": 1.0}, {}, "Plato, pull request 386"),
    (outer_sign, {"gamma": 0.5}, {}, "torchtitan, pull request 1507"),
    (sum_not_reset, {"gamma": 0.5}, {}, "Flame, pull request 95"),
    (half_a_penalty, {"gamma": 0.5}, {}, "FedDyn, issue 1"),
    (sum_for_mean, {"gamma": 1.0}, {}, "DeepSpeed, issue 7773"),
    (momentum_order, {"gamma": 1.0, "beta": 0.75}, {}, "Chainer, issue 4274"),
    (momentum_sign, {"gamma": 1.0, "beta": 0.75}, {}, "Paddle, pull request 12231"),
    (momentum_overwritten, {"gamma": 1.0}, {}, "google-research, issue 1711"),
    (momentum_lost, {"gamma": 0.5}, {}, "ND4J, review of pull request 2116"),
    (memory_not_scaled, {"gamma": 0.5}, {"delta": 0.5}, "no report; arXiv 1905.10936 has the rescaling"),
]


def row(method, hyper, assumed, source):
    """One line of the table in docs/findings/faults.md."""
    found = [vr.contraction(method, hyper | {"fault": fault}, mu=0.1, **assumed) for fault in (0, 1)]
    right, wrong = (f"{c.upper:.3f}" if c.ok else c.status for c in found)
    return f"| `{method.name}` | {method.doc} | {right} | {wrong} | {source} |"


if __name__ == "__main__":
    for fault in FAULTS:
        print(row(*fault))
