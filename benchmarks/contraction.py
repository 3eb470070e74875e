"""Rates from Lyapunov functions, against AutoLyap: python benchmarks/contraction.py [--docs]"""

import importlib.util
import sys
import time
import warnings
from collections.abc import Callable, Iterator
from functools import partial
from importlib.metadata import version
from typing import Any

from page import origin, write_section
from threadpoolctl import threadpool_limits

import verify_rates as vr

TEXT = """## Rates against AutoLyap

{origin}
AutoLyap {version} runs with Clarabel, as we do. The first three settings come from its documentation.
Times are CPU seconds on one thread. The two tools take turns in one process, and the second call of each counts.
{table}

It bisects on the solver's report of feasibility, so its factor can lie on either side of our verified interval.
For rates of order 1/N it is faster, but it does not give the constant."""


def timed(work: Callable[[], Any]) -> tuple[Any, float]:
    """The result and its CPU seconds."""
    began = time.process_time()
    return work(), time.process_time() - began


def against_autolyap() -> Iterator[str]:
    """A table of settings from AutoLyap's documentation.

    Both sides use Clarabel, and the second of two runs counts.
    """
    import autolyap
    from autolyap import algorithms
    from autolyap import problemclass as classes

    peer, solver = autolyap.IterationIndependent, autolyap.SolverOptions(backend="cvxpy", cvxpy_solver="CLARABEL")

    def their_rate(method: Any, *parts: Any) -> str:
        aim = peer.LinearConvergence.get_parameters_distance_to_solution(method)
        given = dict(zip("PpTt" if len(aim) == 4 else "PT", aim, strict=True)) | {
            "solver_options": solver,
            "verbosity": 0,
        }
        given |= dict.fromkeys(("S_equals_T", "s_equals_t", "remove_C3"), True)
        answer = peer.LinearConvergence.bisection_search_rho(classes.InclusionProblem(list(parts)), method, **given)
        return f"{answer['rho']:.8f}"

    def their_sum(aim_of: str, method: Any, *parts: Any) -> str:
        aim = getattr(peer.SublinearConvergence, f"get_parameters_{aim_of}")(method)
        given = dict(zip("PpTt" if len(aim) == 4 else "PT", aim, strict=True)) | {
            "solver_options": solver,
            "verbosity": 0,
        }
        return peer.search_lyapunov(classes.InclusionProblem(list(parts)), method, rho=1.0, **given)["status"]

    def rate(name: str, gamma: float, functions: str) -> str:
        found = vr.contraction(name, {"gamma": gamma}, functions=functions, n=1)
        return f"[{found.lower:.8f}, {found.upper:.8f}]"

    def total(name: str, hyper: dict[str, float], **problem: str) -> str:
        return f"{vr.sublinear(name, hyper, n=1, **problem).upper:.4f} D/N"

    smooth, convex, monotone = "smooth_strongly_convex", classes.Convex(), classes.MaximallyMonotone()
    lipschitz, reflected = [monotone, classes.LipschitzOperator(1.0)], algorithms.MalitskyTamFRB(0.4)
    cases = {
        "Davis-Yin, factor": (
            partial(rate, "davis_yin", 0.5, f"f: {smooth}(L=2, mu=1) + h: {smooth}(L=15.6) + g: convex"),
            partial(
                their_rate,
                algorithms.DavisYin(0.5, 1.0),
                classes.SmoothConvex(15.6),
                classes.SmoothStronglyConvex(1.0, 2.0),
                convex,
            ),
        ),
        "Malitsky-Tam, factor": (
            partial(rate, "malitsky_tam", 0.4, "f: lipschitz_monotone + h: monotone(mu=1)"),
            partial(their_rate, reflected, lipschitz, classes.StronglyMonotone(1.0)),
        ),
        "heavy ball, convex, function gap": (
            partial(total, "heavy_ball", {"gamma": 1, "beta": 0.5}),
            partial(
                their_sum,
                "function_value_suboptimality",
                algorithms.HeavyBallMethod(1.0, 0.5),
                classes.SmoothConvex(1.0),
            ),
        ),
        "Davis-Yin, convex, residual": (
            partial(
                total, "davis_yin", {"gamma": 1}, functions=f"f: {smooth} + h: convex + g: convex", measure="residual"
            ),
            partial(
                their_sum,
                "fixed_point_residual",
                algorithms.DavisYin(1.0, 1.0),
                convex,
                classes.SmoothConvex(1.0),
                convex,
            ),
        ),
        "Malitsky-Tam, monotone, residual": (
            partial(
                total,
                "malitsky_tam",
                {"gamma": 0.4},
                functions="f: lipschitz_monotone + h: monotone",
                measure="residual",
            ),
            partial(their_sum, "fixed_point_residual", reflected, lipschitz, monotone),
        ),
    }
    warnings.filterwarnings("ignore", "Solution may be inaccurate")
    yield from _head("AutoLyap")
    for case, sides in cases.items():
        yield _row(case, *[timed(side) for side in sides * 2][2:])


def _head(other: str) -> list[str]:
    return ["", f"| case | ours | {other} | ours, s | {other}, s | ratio |", "| --- " * 6 + "|"]


def _row(case: str, ours: Any, other: Any) -> str:
    return f"| {case} | {ours[0]} | {other[0]} | {ours[1]:.2f} | {other[1]:.2f} | {other[1] / ours[1]:.1f} |"


def main() -> None:
    if not importlib.util.find_spec("autolyap"):
        sys.exit("AutoLyap is not installed; run pip install '.[peers]'.")
    with threadpool_limits(1):
        table = "\n".join(against_autolyap())
    text = TEXT.format(origin=origin(__file__), version=version("autolyap"), table=table)
    print(text)
    if "--docs" in sys.argv:
        write_section(text)


if __name__ == "__main__":
    main()
