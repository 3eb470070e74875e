"""How the cost of a rate grows with the delay, the local steps and the state's fields."""

import time
from collections.abc import Mapping
from typing import NamedTuple

from page import origin
from threadpoolctl import threadpool_limits

import verify_rates as vr
from verify_rates.proofs_check._writers.certificates import confirm
from verify_rates.proofs_check._writers.rate_certificates import certificate_of
from verify_rates.solvers.method import Method
from verify_rates.theory._lyapunov.rate_result import Rate

GAMMA = 0.01
PROBLEM = {"mu": 0.01, "sigma2": 1, "n": 16}
COMPRESSED = {"delta": 0.05}
DELAYS = (1, 2, 4, 8, 16, 32, 64)
LOCAL_STEPS = (2, 4, 8, 16, 64, 512)
MOMENTA = (1, 2, 3, 4)


class Hyper(NamedTuple):
    gamma: float


class Case(NamedTuple):
    """A question, with the default search."""

    series: str
    size: str
    method: str | Method
    hyper: Mapping[str, float]
    problem: Mapping[str, object]


def with_momenta(count: int) -> Method:
    """SGD along the mean of so many momenta of every worker, with the factors 1/2, 3/4 and so on."""
    State = NamedTuple("State", [("x", vr.Shared), *((f"m{k}", vr.PerWorker) for k in range(count))])

    def step(s, w, h, t):
        g = vr.grad(w, s.x)
        momenta = [m + (g - m) / 2**k for k, m in enumerate(s[1:], 1)]
        return State(s.x - h.gamma / count * vr.mean(w, sum(momenta[1:], momenta[0])), *momenta)

    return Method(f"momenta_{count}", step, State, Hyper, ("x",))


def cases() -> list[Case]:
    """All three series."""
    return [
        *(Case("`dd_ef_sgd`", f"tau = {tau}", "dd_ef_sgd", {"tau": tau}, COMPRESSED) for tau in DELAYS),
        *(Case("`local_sgd`", f"H = {H}", "local_sgd", {"H": H}, {"zeta2_star": 1}) for H in LOCAL_STEPS),
        *(Case("SGD with momenta", f"{1 + count} fields", with_momenta(count), {}, {}) for count in MOMENTA),
    ]


def timed(case: Case) -> tuple[Rate, float, float]:
    """The answer, and the CPU seconds of the search and of the independent check."""
    began = time.process_time()
    answer = vr.rate(case.method, {"gamma": GAMMA, **case.hyper}, **PROBLEM, **case.problem)
    searched = time.process_time() - began
    certificate = certificate_of(answer)
    began = time.process_time()
    confirm(certificate, case.method)
    return answer, searched, time.process_time() - began


def main() -> None:
    """Print the rows."""
    vr.certify_rate("gd", {"gamma": 1}, mu=0.1)  # the first call imports the solvers
    rows = []
    smallest: dict[str, float] = {}
    for case in cases():
        answer, searched, checked = timed(case)
        growth = searched / smallest.setdefault(case.series, searched)
        cells = [case.series, case.size, f"{answer.floor:.4g}", f"{searched:.1f}", f"{growth:.1f}", f"{checked:.1f}"]
        rows.append(f"| {' | '.join(cells)} |")
    lines = [
        "## Rates: delays, local steps and fields",
        "",
        f"{origin(__file__)} Times are CPU seconds of one call on one thread.",
        f"gamma is {GAMMA}/L and mu/L is {PROBLEM['mu']}, for {PROBLEM['n']} workers with sigma2 = 1. "
        f"`dd_ef_sgd` has delta = {COMPRESSED['delta']}, and `local_sgd` has zeta2_star = 1.",
        "",
        "| method | size | floor | search | against the smallest size | check |",
        "| --- | --- | --- | --- | --- | --- |",
        *rows,
    ]
    print("\n".join(lines))


if __name__ == "__main__":
    with threadpool_limits(1):
        main()
