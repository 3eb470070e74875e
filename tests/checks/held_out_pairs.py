"""Twenty theorems without grids, each with a damaged copy.  They were written without sight of the search.

The labels "true" and "false" are model-labelled.  Each comment says why the theorem holds, and why its copy does not.
"""

from typing import NamedTuple

import verify_rates as vr

HELD_OUT = {}


class Model(NamedTuple):
    x: vr.Shared


class WithMomentum(NamedTuple):
    x: vr.Shared
    m: vr.Shared


class Step(NamedTuple):
    gamma: float


class Damping(NamedTuple):
    lr: float
    damping: float = 0.0


class Momentum(NamedTuple):
    lr: float
    momentum: float = 0.9


@vr.method(state=Model, hyper=Damping)
def damped_sgd(s, w, h, t):
    """SGD with a shortened step.  At the default damping it is plain SGD."""
    return Model(x=s.x - h.lr / (1 + h.damping) * vr.mean(w, vr.grad(w, s.x)))


@vr.method(state=Model, hyper=Step)
def step_decay_gd(s, w, h, t):
    """Gradient descent whose step size drops to a tenth after 200 steps."""
    size = h.gamma if t < 200 else h.gamma / 10
    return Model(x=s.x - size * vr.mean(w, vr.grad(w, s.x)))


@vr.method(state=Model, hyper=Step)
def free_extragradient(s, w, h, t):
    """Extragradient without constraints."""
    trial = s.x - h.gamma * vr.mean(w, vr.grad(w, s.x))
    return Model(x=s.x - h.gamma * vr.mean(w, vr.grad(w, trial)))


@vr.method(state=WithMomentum, hyper=Momentum)
def averaged_momentum(s, w, h, t):
    """SGD along a moving average of the gradients."""
    m = h.momentum * s.m + (1 - h.momentum) * vr.mean(w, vr.grad(w, s.x))
    return WithMomentum(x=s.x - h.lr * m, m=m)


def pair(name, method, measure, setting, *, damage, **fields):
    """Store a theorem, and its copy in which the fields of ``damage`` are replaced."""
    HELD_OUT[name] = [
        vr.Claim(f"held_out.{name}", "A theorem.", method, measure=measure, setting=setting, source="derived", **typed)
        for typed in (fields, fields | damage)
    ]


def each(functions="smooth_strongly_convex", **assumed):
    return vr.Setting(functions, per_worker=True, **assumed)


GAP, GRADIENT, DISTANCE = "function_gap", "grad_norm", "distance"

# The exact worst case is L R2/(4 N + 2), which exceeds the copy from N = 3 on.
pair("steep", "gd", GAP, each(), bound="500*R2/N", lets={"L": "1000", "gamma": "0.001"}, damage={"bound": "200*R2/N"})
# A step contracts by max(|1 - gamma mu|, |1 - gamma L|), and the second is larger beyond 2/(L + mu).
pair(
    "longest_step",
    "gd",
    DISTANCE,
    each(),
    bound="(1 - eta*m)**(2*T)*R2",
    letters={"eta": "gamma", "m": "mu", "T": "N"},
    when=("m > 0", "eta <= 2/(L + m)"),
    damage={"when": ("m > 0", "eta < 2/L")},
)
# The descent lemma for the step size lr/(1 + damping).  With a large damping the model hardly moves.
pair(
    "damped",
    damped_sgd,
    GRADIENT,
    each("smooth", noise=True),
    take="mean",
    bound="2*(1 + damping)*F0/(lr*N) + lr*L*sigma2/n",
    when=("lr <= 1/L", "damping >= 0"),
    damage={"bound": "2*F0/(lr*N) + lr*L*sigma2/n"},
)
# Every step gains gamma/20 of the squared gradient.  On a long slope the copy fails after about 450 steps.
pair(
    "step_decay",
    step_decay_gd,
    GRADIENT,
    each("smooth"),
    take="mean",
    bound="20*F0/(gamma*N)",
    when=("gamma <= 1/L",),
    damage={"bound": "2*F0/(gamma*N)"},
)
# The descent lemma and the PL inequality.  On a quadratic the floor is at least gamma sigma2/4.
pair(
    "noisy_lojasiewicz",
    "gd",
    GAP,
    each("smooth_lojasiewicz", n=1, noise=True),
    bound="(1 - gamma*mu)**N*F0 + gamma*L*sigma2/(2*mu)",
    when=("mu > 0", "gamma <= 1/L"),
    damage={"bound": "(1 - gamma*mu)**N*F0 + gamma**2*L**2*sigma2/(2*mu)"},
)
# The floor gamma L^2/2 of the subgradient method.  On L |x| the run from gamma L/2 stays at that gap.
pair(
    "steep_corner",
    "gd",
    GAP,
    each("convex_lipschitz", n=1),
    take="best",
    bound="R2/(2*gamma*N) + 1250*gamma",
    lets={"L": "50"},
    damage={"bound": "R2/(2*gamma*N) + 25*gamma"},
)
# The bound of the proximal gradient method.  The copy promises progress with arbitrarily short steps.
pair(
    "projected",
    "proximal_gradient",
    GAP,
    each("f: smooth_convex + h: indicator"),
    bound="R2/(2*gamma*N)",
    when=("gamma <= 1/L",),
    damage={"bound": "L*R2/(2*N)"},
)
# A resolvent contracts by 1/(1 + gamma mu), with equality for mu x.  That is more than exp(-gamma mu).
pair(
    "resolvent",
    "fedprox",
    DISTANCE,
    each("monotone", n=1),
    bound="R2/(1 + gamma*mu)**(2*N)",
    when=("mu > 0",),
    damage={"bound": "2*exp(-gamma*mu*N)*R2"},
)
# E |g|^2 <= 2 L (1 + 2 omega/n) gap + 2 omega zeta2_star/n.  Quadratics reach a quarter of this floor.
pair(
    "quantised",
    "cgd",
    DISTANCE,
    each(compressor="unbiased"),
    bound="(1 - gamma*mu)**N*R2 + 2*gamma*omega*zeta2_star/(mu*n)",
    when=("mu > 0", "gamma <= 1/(L*(1 + 2*omega/n))"),
    damage={"bound": "(1 - gamma*mu)**N*R2 + 2*gamma*sqrt(omega)*zeta2_star/(mu*n)"},
)
# The tuned step in 2 F0/(gamma N) + gamma L sigma2/n.  On L x^2/2 the noise alone gives a quarter of the root.
pair(
    "flat_tuned",
    "gd",
    GRADIENT,
    each("smooth", noise=True),
    take="mean",
    bound="2*L*F0/N + 2*sqrt(2*L*F0*sigma2/(n*N))",
    lets={"L": "0.001", "gamma": "Min(1/L, sqrt(2*n*F0/(L*sigma2*N)))"},
    when=("F0 > 0", "sigma2 > 0"),
    damage={"bound": "2*L*F0/N + 2*L*sqrt(2*F0*sigma2/(n*N))"},
)
# The mean subgradient has the second moment L^2 + sigma2/n.  Without noise, more workers gain nothing.
pair(
    "batched_subgradient",
    "gd",
    GAP,
    each("convex_lipschitz", noise=True),
    take="average_iterate",
    bound="O(sqrt(R2*(L**2 + sigma2/n)/N))",
    lets={"gamma": "sqrt(R2/((L**2 + sigma2/n)*N))"},
    damage={"bound": "O(sqrt(R2*(L**2 + sigma2)/(n*N)))"},
)
# Nesterov's rate.  On mu x^2/2 the gap falls no faster than (1 - sqrt(mu/L))^(2 N).
pair(
    "accelerated",
    "fista",
    GAP,
    each("f: smooth_strongly_convex + h: convex"),
    bound="O(exp(-N*sqrt(mu/L))*(F0 + mu*R2))",
    lets={"gamma": "1/L", "beta": "(sqrt(L) - sqrt(mu))/(sqrt(L) + sqrt(mu))"},
    when=("mu > 0",),
    damage={"bound": "O(exp(-N*(mu/L)**(1/3))*(F0 + mu*R2))"},
)
# The residual never grows, and its sum is bounded.  A rotation of speed 1/(gamma sqrt(N)) reaches this order.
pair(
    "last_extragradient",
    free_extragradient,
    GRADIENT,
    each("lipschitz_monotone", n=1),
    bound="O(R2/(gamma**2*N))",
    when=("gamma <= 1/(2*L)",),
    damage={"bound": "O(L*R2/(gamma*N))"},
)
# The descent lemma for x - e.  Even with exact messages, this step size needs 1/delta steps to move.
pair(
    "feedback",
    "ef_sgd",
    GRADIENT,
    each("smooth", n=1, noise=True, compressor="contractive"),
    take="mean",
    bound="O(L*F0/(delta*N) + delta*sigma2)",
    lets={"gamma": "delta/(10*L)"},
    damage={"bound": "O(L*F0/(sqrt(delta)*N) + delta*sigma2)"},
)
# The workers drift by eta K zeta.  With unequal curvatures this biases the gradient by L times as much.
pair(
    "drift",
    "local_sgd",
    GRADIENT,
    each("smooth", noise=True),
    take="mean",
    letters={"K": "H", "R": "N/H", "M": "n", "eta": "gamma"},
    bound="O(F0/(eta*K*R) + eta*L*sigma2/M + eta**2*L**2*K*(sigma2 + K*zeta2_sup))",
    when=("eta <= 1/(8*L*K)",),
    damage={"bound": "O(F0/(eta*K*R) + eta*L*sigma2/M + eta**2*L**2*K*(sigma2 + zeta2_sup))"},
)
# Likewise, with a drift of gamma zeta/(1 - rho).
pair(
    "gossip",
    "gossip_sgd",
    GRADIENT,
    each("smooth", one_matrix=True),
    take="mean",
    bound="O(F0/(gamma*N) + gamma**2*L**2*zeta2_sup/(1 - rho)**2)",
    when=("gamma <= (1 - rho)/(16*L)",),
    damage={"bound": "O(F0/(gamma*N) + gamma**2*L**2*zeta2_sup/(1 - rho))"},
)
# Steps c/(mu t) give 1/N for c = 2, here after 1e7 steps.  For c = 1/4 the distance on mu x^2/2 falls like 1/sqrt(N).
pair(
    "late_decay",
    "gd",
    DISTANCE,
    each(noise=True),
    bound="O(1/N)",
    when=("mu > 0",),
    lets={"gamma": "2/(mu*t + 10**7*L)"},
    damage={"lets": {"gamma": "1/(4*mu*t + 4*L)"}},
)
# The exact worst case is L R2/(4 N gamma L + 2), so the hidden constant is 250,000.
pair("short_step", "gd", GAP, each(), bound="O(L*R2/N)", lets={"gamma": "1e-6/L"}, damage={"bound": "O(L*R2/N**1.5)"})
# This step in exp(-gamma mu N) R2 + gamma sigma2/(mu n).  On mu x^2/2 half of that floor is reached.
pair(
    "logarithm",
    "gd",
    DISTANCE,
    each(noise=True),
    bound="O(R2/N + sigma2*log(N)/(mu**2*n*N))",
    lets={"gamma": "log(N)/(mu*N)"},
    when=("mu > 0", "N >= 2", "gamma <= 1/L"),
    damage={"bound": "O(R2/N + sigma2/(mu**2*n*N))"},
)
# The descent lemma for x - lr m momentum/(1 - momentum).  On a quadratic, momentum does not lower the floor.
pair(
    "momentum",
    averaged_momentum,
    GRADIENT,
    each("smooth", noise=True),
    take="mean",
    bound="O(F0/(lr*N) + lr*L*sigma2/n)",
    when=("momentum >= 0", "momentum < 1", "lr <= (1 - momentum)/(4*L)"),
    damage={"bound": "O(F0/(lr*N) + (1 - momentum)*lr*L*sigma2/n)"},
)
