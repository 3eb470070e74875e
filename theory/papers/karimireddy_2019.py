"""Error feedback for one worker, from memory. The paper's T + 1 is N.
In the convex theorem L bounds the exact subgradients.
"""

from fractions import Fraction
from typing import Any

from verify_rates.theory._tightness.scalar_runs import run_on_line
from verify_rates.theory._tightness.shared_settings import around
from verify_rates.theory.claims import Claim, Paper, Setting, claim, product
from verify_rates.theory.protocols.evidence import Found
from verify_rates.theory.sources import Reading, Source

PAPER = Paper(
    "Error Feedback Fixes SignSGD and other Gradient Compression Schemes", "arXiv 1901.09847", kind="convergence"
)


@claim(
    "karimireddy_2019.thm2",
    "Error feedback on smooth functions with E||g||^2 <= G2, as we recall it: the least squared gradient norm is at "
    "most 2*(f(x_0)-f*)/(gamma*N) + gamma*L*G2/2 + 4*gamma^2*L^2*(1-delta)*G2/delta^2.",
    method="ef_sgd",
    kind="property",
    grid=product(N=(400, 50)),
    expect="fails",
    source=Source("Karimireddy et al. 2019", "Theorem II", Reading.MEMORY),
    domain={"N": (1, 400)},
)
def jumps_over(N: int, middle: Fraction = Fraction(1, 2)) -> Found:
    """A run in fractions that jumps over the minimiser of Huber's function for ever, so that every gradient has norm 1.

    L = G2 = 1, and there is no noise. The compressor shortens short messages by a tenth and
    lengthens the others by a tenth.
    ``middle`` is the constant of the middle term.
    """
    gamma, error, x0 = Fraction(5, 3), Fraction(1, 10), Fraction(5, 2)
    delta, first_gap = 1 - error**2, x0 - Fraction(1, 2)

    def slope(x: Any) -> Any:
        return max(-1, min(1, x))

    states = run_on_line(
        "ef_sgd", {"gamma": gamma}, [slope], x0, N - 1, lambda v: v * (1 - error if abs(v) <= gamma else 1 + error)
    )
    least = float(min(slope(s.x) ** 2 for s in states))
    bound = float(2 * first_gap / (gamma * N) + middle * gamma + 4 * gamma**2 * (1 - delta) / delta**2)
    return Found.exact(least, bound, message=f"a run in fractions reaches {least:.4g}, the bound says {bound:.4g}")


CLAIMS = [
    Claim(
        "karimireddy_2019.convex",
        "Error feedback on convex functions with E||g||^2 <= M^2 = L^2 + sigma2: "
        "f(average)-f* <= ||x_0-x*||^2/(2*gamma*(T+1)) + gamma*M^2*(1/2 + 2*sqrt(1-delta)/delta).",
        method="ef_sgd",
        measure="function_gap",
        take="average_iterate",
        bound="V0/(2*gamma*N) + gamma*(L**2 + sigma2)*(1/2 + 2*sqrt(1-delta)/delta)",
        lets={"gamma": "c*sqrt(V0)/L"},
        setting=Setting(functions="convex_lipschitz", n=1, compressor="contractive", noise=True, per_worker=True),
        grid=(
            *product(L=1, delta=(0.5, 0.99), c=0.25, N=4, sigma2=1),
            *product(L=1, delta=(0.5, 0.1, 0.99), c=(0.25, 1), N=5, sigma2=0),
        ),
        source=Source("Karimireddy et al. 2019", "the theorem for convex functions", Reading.MEMORY),
    ),
    Claim(
        "karimireddy_2019.thm2.corrected",
        "The non-convex bound of error feedback holds with twice the middle term, gamma*L*G2, "
        "for the mean squared gradient norm.",
        method="ef_sgd",
        measure="grad_norm",
        take="mean",
        initial="function_gap",
        bound="2*V0/(gamma*N) + gamma*L*G2 + 4*gamma**2*L**2*(1-delta)*G2/delta**2",
        lets={"gamma": "c/L"},
        setting=Setting(functions="smooth", n=1, compressor="contractive", noise=True),
        grid=around(
            dict(L=1, delta=0.5, G2=1, c=0.25, N=6), dict(delta=0.99, c=5 / 3), dict(delta=0.1), dict(delta=0.99)
        ),
        source="proof script ef_nonconvex",
    ),
]
