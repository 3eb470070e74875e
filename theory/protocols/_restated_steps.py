"""Steps that cover a paper's method, in operations for which ``rate`` has inequalities.

Every run of the method, or of the variant that its paper's page names, is a run of the step here.  Each docstring has
the argument.  The steps serve proofs only, so they are not in the catalogue.
"""

from typing import NamedTuple

from verify_rates.solvers._operators.builtin_operators import robust_mean
from verify_rates.solvers.method import Method
from verify_rates.solvers.words import (
    PerWorker,
    Shared,
    compress,
    free,
    full_grad,
    gossip,
    grad,
    implicit,
    mean,
    optimum,
    require,
    sign,
    spread,
    sqnorm,
)


class Model(NamedTuple):
    x: Shared  # (d,) model


class Voters(NamedTuple):
    gamma: float  # step size
    voters: int  # number of workers


def _unanimous_vote(s, w, h, t):
    """Any vote that follows the workers wherever their signs agree.

    Each entry of the result is then the sign of a number between the workers' least and largest entry.  Such a number
    lies within sqrt(n - 1) standard deviations of their mean.  A proof uses of the sign only that it maximises an inner
    product over the cube, so the sign of 0 may be -1, 0 or 1.
    """
    return Model(x=s.x - h.gamma * sign(w, robust_mean(w, grad(w, s.x), h.voters - 1)))


class Missing(NamedTuple):
    gamma: float  # step size of one worker
    adding: int  # number of workers, whose updates are added
    reach: float  # the updates that a worker's copy lacks add up to a length of at most gamma*reach


def _stale_copies(s, w, h, t):
    """SGD whose workers compute on copies that lack some updates.  x is the start plus all updates so far."""
    copies = free(w, spread(w, s.x))
    require(w, sqnorm(w, copies - spread(w, s.x)), "<=", (h.gamma * h.reach) ** 2)
    return Model(x=s.x - h.gamma * h.adding * mean(w, grad(w, copies)))


class Dual(NamedTuple):
    x: PerWorker  # (n, d) the point at which f_i has the gradient of the step before
    p: PerWorker  # (n, d) dual variables, with mean 0


class Ridge(NamedTuple):
    gamma: float  # every f_i is a convex loss plus gamma*||x||^2/2


def _exact_cocoa(s, w, h, t):
    """CoCoA+ with exact local solves, which is dual ascent with the ridge as its step size.

    The subproblem of machine i is to minimise f_i(x) - <p_i, x>.  The next model is the mean of the solutions.
    """
    x = implicit(w, s.p, 0, {"f": 1})
    return Dual(x=x, p=s.p - h.gamma * (x - spread(w, mean(w, x))))


class Step(NamedTuple):
    gamma: float  # step size


def _dual_allocation(s, w, h, t):
    """``resource_agent`` as dual ascent.  p_i is how far the share of agent i has moved, and x_i is its marginal cost.

    f_i(x) is the conjugate of the agent's cost at x, less the inner product of x with the agent's first share.
    """
    x = implicit(w, s.p, 0, {"f": 1})
    sent = compress(w, x)
    return Dual(x=x, p=s.p - h.gamma * (sent - gossip(w, sent)))


def share_distance(s, w, h):
    """The mean squared distance of the shares from the best ones."""
    return sqnorm(w, s.p - full_grad(w, optimum(w)))


# ``fragments.md`` in this folder proves that RDA is a robust mean with this number, and with no smaller one.
RDA_KAPPA = 4


class Outer(NamedTuple):
    x: PerWorker  # (n, d) every worker's model
    y: Shared  # (d,) the global model
    u: Shared  # (d,) outer momentum


class Rounds(NamedTuple):
    gamma: float  # inner step size
    H: int  # local steps of a round
    alpha: float = 0.7  # outer rate
    beta: float = 0.9  # outer momentum


def _robust_diloco(s, w, h, t):
    """``decoupled_diloco`` with SGD inside, one fragment and no delay.  Any robust mean stands for its RDA."""
    x, y, u = s.x - h.gamma * grad(w, s.x), s.y, s.u
    if (t + 1) % h.H == 0:
        progress = robust_mean(w, spread(w, y) - x, RDA_KAPPA)
        u = h.beta * u + progress
        y = y - h.alpha * (h.beta * u + progress)
        x = spread(w, y)
    return Outer(x=x, y=y, u=u)


ROBUST_DILOCO = Method("robust_diloco", _robust_diloco, Outer, Rounds, ("x", "y"), lambda h: h.H)
UNANIMOUS_VOTE = Method("unanimous_vote", _unanimous_vote, Model, Voters)
STALE_COPIES = Method("stale_copies", _stale_copies, Model, Missing)
EXACT_COCOA = Method("exact_cocoa", _exact_cocoa, Dual, Ridge)
DUAL_ALLOCATION = Method("dual_allocation", _dual_allocation, Dual, Step)
