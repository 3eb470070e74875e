"""What runs beside a bound, where its record does not say it all.

A restated step leaves something open, such as the updates that a copy lacks.  So the method that it covers runs.
"""

from collections.abc import Callable, Mapping
from dataclasses import dataclass, field

from verify_rates.solvers.method import Method
from verify_rates.solvers.methods.signsgd_fd import Counted, Defended
from verify_rates.solvers.words import (
    clip,
    compress,
    coordinate_mean,
    divide,
    gathered,
    grad,
    log,
    mean,
    sign,
    spread,
    sqnorm,
    times,
    total,
)

Measure = str | Callable[..., float]


@dataclass(frozen=True)
class Variant:
    """How the runs differ from the call of ``rate`` that proves their bound.

    Attributes
    ----------
    method, hyper, compressor, topology : what runs.  It also gets those of the rate's values that it takes.
    measure : the rate's measure, in the fields of this method.
    longest_gradient : the length that no stochastic gradient may exceed.
    title : for a method that has none.
    note : a sentence for the page.
    """

    method: str | Method = ""
    hyper: Mapping[str, float] = field(default_factory=dict)
    compressor: str = ""
    topology: str = ""
    measure: Measure = ""
    longest_gradient: float | None = None
    title: str = ""
    note: str = ""


def _guarded_vote(s, w, h, t):
    """signSGD-FD with honest workers.  A plain majority decides each entry whose weights have no positive sum."""
    sent = gathered(w, compress(w, grad(w, s.x)))
    errors = s.k / max(t, 1.0)
    if t < h.warm:
        errors = coordinate_mean(w, errors)
    weights = clip(w, log(w, divide(w, 1 - errors + h.eps, errors + h.eps)), h.most)
    side = sign(w, mean(w, weights))
    is_positive = times(w, side, side + 1) / 2
    weighted = mean(w, times(w, weights, sent))
    decoded = sign(w, times(w, is_positive, weighted) + times(w, 1 - is_positive, mean(w, sent)))
    wrong = (1 - times(w, sent, spread(w, decoded))) / 2
    return Counted(x=s.x - h.gamma * decoded, k=s.k + wrong)


def _with_pending_updates(s, w, h):
    """The squared gradient at HET's table plus the updates that are not pushed yet."""
    return sqnorm(w, mean(w, grad(w, s.x + total(w, s.u))))


def _with_all_updates(s, w, h):
    """The squared gradient at the start plus all updates.  On the complete graph, x - u has those of earlier rounds."""
    return sqnorm(w, mean(w, grad(w, mean(w, s.x - s.u) + total(w, s.u))))


VARIANTS = {  # by the claim that states the bound, or else by the optimiser's method
    "adaptive_dfl.rate": Variant(title="Local SGD with unequal steps"),
    "aet_sgd.rate": Variant(
        "aet_sgd",
        {"H": 490, "growth": 10, "warmup": 12250, "decay": 0, "tau": 0, "degree": 4},
        topology="complete",
        measure=_with_all_updates,
        longest_gradient=1,
        note="The gradient is measured at the start plus all nodes' updates.",
    ),
    "decoupled_diloco.rate": Variant("decoupled_diloco", {"parts": 1, "tau": 0, "adam": 0}),
    "het.rate": Variant(
        "het",
        {"pull": 100, "push": 100},
        measure=_with_pending_updates,
        longest_gradient=1,
        note="The gradient is measured at the server's table plus all pending updates.",
    ),
    "matcha.6": Variant(topology="matcha8", note="Every step uses all links, so that each mixing matrix contracts."),
    "resource_allocation.rate": Variant(
        "resource_agent",
        title="Resource allocation",
        note="The quadratics are the agents' costs, so the bound's L and mu are the inverses of their mu and L.",
    ),
    "salientgrads": Variant(note="The task stands for the pruned model: its coordinates are those on the mask."),
    "signsgd_fd.rate": Variant(
        Method("guarded_vote", _guarded_vote, Counted, Defended, title="signSGD-FD"),
        compressor="sign",
        note="All workers are honest, and a plain majority decides wherever the weights have no positive sum.",
    ),
}
