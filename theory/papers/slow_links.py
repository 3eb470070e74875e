"""Our own results on methods for slow links: DiLoCo and its relatives.
docs/findings/outer.md has the whole map of outer settings.
"""

from verify_rates._support.lazy_imports import later
from verify_rates.theory.claims import Claim, Paper, Setting, claim, product
from verify_rates.theory.protocols.evidence import Found

with later():
    from verify_rates.theory._lyapunov.contraction import contraction
    from verify_rates.theory.protocols._rates import rate_within

PAPER = Paper("Methods for slow links", kind="convergence")

CLAIMS = [
    Claim(
        "slow_links.1",
        "If the workers share a minimiser, Gossip-PGA shrinks the distance as fast as gradient descent, on any graph.",
        method="gossip_pga",
        measure="distance",
        bound="(1 - gamma*mu)**(2*N)*V0",
        lets={"gamma": "1/L"},
        setting=Setting(per_worker=True, shared_minimiser=True),
        grid=product(L=1, mu=0.1, H=(2, 3), N=3, rho=0.5),
        source="derived",
    )
]


@claim(
    "slow_links.2",
    "DiLoCo with four SGD steps of 0.5/L and mu = L/10 contracts by 0.875 a round at the usual outer setting, "
    "and by 0.351 at 1.35/0.32.",
    method="diloco",
    kind="table",
    grid=({"alpha": 0.7, "beta": 0.9, "factor": 0.875}, {"alpha": 1.35, "beta": 0.32, "factor": 0.351}),
    covers="numbers",
)
def outer_settings(alpha: float, beta: float, factor: float) -> Found:
    found = contraction("diloco", {"gamma": 0.5, "H": 4, "alpha": alpha, "beta": beta, "adam": 0}, mu=0.1)
    return Found(found.lower, found.upper, factor, proves=found.rigorous)


@claim(
    "slow_links.3",
    "With Adam or Muon inside, or Adam at the server, the mean dual norm of the gradient over k rounds is at most "
    "start*(F0 + 1)/k + floor. Eight workers have one 1-smooth function of d = 4 entries, and sigma2 = 1. "
    "The step size is 0.001, and a round has two steps. Streaming DiLoCo has one part, and Muon a 2 by 2 matrix. "
    "FedAdam has eta = 0.001, theta = 0.95 and eps = 1e-8, and needs G2 = 100. All else is at its default.",
    method="diloco",
    kind="table",
    grid=(
        {"method": "diloco", "start": 140, "floor": 2.7},
        {"method": "streaming_diloco", "start": 460, "floor": 1.9},
        {"method": "muloco", "start": 150, "floor": 1.0},
        {"method": "fedadam", "start": 1500, "floor": 0.5},
    ),
    covers="numbers",
)
def adaptive_steps(method: str, start: float, floor: float) -> Found:
    """Prove a rate, and compare its numbers."""
    own: dict[str, dict[str, float]] = {
        "streaming_diloco": {"parts": 1},
        "muloco": {"rows": 2},
        "fedadam": {"eta": 1e-3, "theta": 0.95, "eps": 1e-8},
    }
    hyper = {"gamma": 1e-3, "H": 2, **own.get(method, {})}
    measure = "grad_nuclear(rows=2)" if method == "muloco" else "grad_l1"
    G2 = 100 if method == "fedadam" else None
    return rate_within(method, hyper, measure, start, floor, n=8, zeta2_sup=0, d=4, G2=G2)
