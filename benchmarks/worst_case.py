"""Worst case of gradient descent, end to end, against PEPit with the same solver in the same run.

Run ``python benchmarks/worst_case.py`` (options: ``--steps 5 10 20 40 --repeats 3 --docs``).  Each side poses and
solves ``max f(x_N) - f*`` over L-smooth convex f with ``||x_0 - x*|| <= 1`` at step 1/L; the truth is ``L/(4 N + 2)``.
"""

import argparse
import importlib.metadata
import math
import time
import warnings
from collections.abc import Callable
from functools import partial

ENOUGH = 20  # CPU seconds of one case, after which no further turn begins

Ends = tuple[float, float]


def ours(N: int) -> tuple[float, float]:
    """Lower and upper end, verified."""
    from verify_rates.theory._worst_case.solve import worst_case

    found = worst_case("gd", {"gamma": 1.0}, steps=N, n=1)
    if not found.rigorous:
        raise RuntimeError(f"not verified at N = {N}: {found}")
    return found.lower, found.upper


def pepit(N: int) -> tuple[float, float]:
    """PEPit's one number, twice."""
    from PEPit import PEP
    from PEPit.functions import SmoothConvexFunction

    problem = PEP()
    f = problem.declare_function(SmoothConvexFunction, L=1.0)
    optimum = f.stationary_point()
    x = problem.set_initial_point()
    problem.set_initial_condition((x - optimum) ** 2 <= 1)
    for _ in range(N):
        x = x - f.gradient(x)
    problem.set_performance_metric(f(x) - f(optimum))
    with warnings.catch_warnings():
        warnings.simplefilter("ignore")
        value = problem.solve(wrapper="cvxpy", solver="CLARABEL", verbose=0)
    return value, value


def in_turns(runs: list[Callable[[], Ends]], repeats: int) -> list[tuple[float, Ends]]:
    """The shortest CPU time of each run, with its answer.  They take turns, so that all meet the same load."""
    timings: list[list[tuple[float, Ends]]] = [[] for _ in runs]
    until = time.process_time() + ENOUGH
    while len(timings[0]) < repeats and time.process_time() < until:
        for run, own in zip(runs, timings, strict=True):
            began = time.process_time()
            answer = run()
            own.append((time.process_time() - began, answer))
    return [min(own) for own in timings]


def measure(steps: list[int], repeats: int) -> list[dict[str, float]]:
    """One row per N: seconds and relative errors of both sides, and the ratio of the times."""
    ours(2), pepit(2)  # imports and first calls
    rows = []
    for N in steps:
        truth = 1 / (4 * N + 2)
        (mine, (low, high)), (theirs, (value, _)) = in_turns([partial(ours, N), partial(pepit, N)], repeats)
        errors = {"lower": low / truth - 1, "upper": high / truth - 1, "pepit": value / truth - 1}
        rows.append({"N": N, "seconds": mine, "pepit_seconds": theirs, "ratio": theirs / mine, **errors})
    return rows


EF_WORKERS, EPS, MU = 10, 0.25, 0.1
ROOT_EPS = math.sqrt(EPS)
GAMMA_EF = 2 / (1 + MU) * (1 - ROOT_EPS) / (1 + ROOT_EPS)


def our_feedback(n: int) -> tuple[float, float]:
    """One step of error feedback on its Lyapunov function, for n workers."""
    from verify_rates.theory._worst_case.solve import worst_case

    given = {"initial": "ef_lyapunov", "measure": "ef_lyapunov", "start": "free", "compressor": {"delta": 1 - EPS}}
    found = worst_case("ef_sgd", {"gamma": GAMMA_EF}, steps=1, mu=MU, n=n, **given)
    if not found.rigorous:
        raise RuntimeError(f"not verified for {n} workers: {found}")
    return found.lower, found.upper


def pepit_feedback(n: int) -> tuple[float, float]:
    """The same with n declared functions."""
    from PEPit import PEP, Expression, Point, null_point
    from PEPit.functions import SmoothStronglyConvexFunction

    problem = PEP()
    functions = [problem.declare_function(SmoothStronglyConvexFunction, L=1.0, mu=MU) for _ in range(n)]
    x, errors = problem.set_initial_point(), [problem.set_initial_point() for _ in range(n)]
    optimum = functions[0].stationary_point()
    for f in functions[1:]:
        f.add_point((optimum, null_point, Expression()))

    def lyapunov(y, e):
        return sum((y - optimum - v) ** 2 for v in e) / n + (sum(e[1:], e[0]) / n) ** 2 / ROOT_EPS

    problem.set_initial_condition(lyapunov(x, errors) <= 1)
    sent = [Point() for _ in range(n)]
    wanted = [e + GAMMA_EF * f.gradient(x) for e, f in zip(errors, functions, strict=True)]
    for m, p in zip(sent, wanted, strict=True):
        problem.add_constraint((m - p) ** 2 <= EPS * p**2)
    problem.set_performance_metric(
        lyapunov(x - sum(sent[1:], sent[0]) / n, [p - m for m, p in zip(sent, wanted, strict=True)])
    )
    with warnings.catch_warnings():
        warnings.simplefilter("ignore")
        value = problem.solve(wrapper="cvxpy", solver="CLARABEL", verbose=0)
    return value, value


def feedback_truth() -> float:
    """The known rate of error feedback at that step."""
    q = (1 - MU) / (1 + MU)
    return (((1 - ROOT_EPS) * q + math.sqrt((1 - ROOT_EPS) ** 2 * q**2 + 4 * ROOT_EPS)) / 2) ** 2


def measure_feedback(repeats: int) -> dict[str, float]:
    """Ten workers against PEPit with ten declared functions, and 2 workers against a million."""
    truth = feedback_truth()
    our_feedback(2)
    sides = [partial(our_feedback, EF_WORKERS), partial(pepit_feedback, EF_WORKERS)]
    (mine, (low, high)), (theirs, (value, _)) = in_turns(sides, repeats)
    (few, _), (many, _) = in_turns([partial(our_feedback, n) for n in (2, 10**6)], repeats)
    row = {
        "truth": truth,
        "lower": low,
        "upper": high,
        "pepit": value,
        "seconds": mine,
        "pepit_seconds": theirs,
    }
    return row | {"seconds_2": few, "seconds_1000000": many}


def lines(rows: list[dict[str, float]], feedback: dict[str, float]) -> list[str]:
    """The tables in Markdown."""
    from page import origin

    versions = ", ".join(
        f"{name} {importlib.metadata.version(name)}" for name in ("pepit", "clarabel", "cvxpy", "numpy")
    )
    head = [
        "## Worst cases against PEPit",
        "",
        f"{origin(__file__)} It used {versions}.",
        "The method is gradient descent with the step 1/L on smooth convex functions. "
        "The last three columns are relative errors against the true gap `L/(4 N + 2)`.",
        "Both sides take turns at their default accuracy, and the shortest CPU time of several calls counts.",
        "",
        "| N | ours, s | PEPit, s | ratio | lower | upper | PEPit |",
        "| --- | --- | --- | --- | --- | --- | --- |",
    ]
    table = [
        f"| {r['N']} | {r['seconds']:.4f} | {r['pepit_seconds']:.3f} | {r['ratio']:.1f} | {r['lower']:+.1e} | "
        f"{r['upper']:+.1e} | {r['pepit']:+.1e} |"
        for r in rows
    ]
    f = feedback
    return [
        *head,
        *table,
        "",
        f"One step of error feedback with {EF_WORKERS} workers (mu/L = {MU}, delta = {1 - EPS}) "
        f"has the known rate {f['truth']:.12f}.",
        "",
        "| | value less the known rate | s |",
        "| --- | --- | --- |",
        f"| ours, lower and upper bound | {f['lower'] - f['truth']:+.1e}, "
        f"{f['upper'] - f['truth']:+.1e} | {f['seconds']:.4f} |",
        f"| PEPit | {f['pepit'] - f['truth']:+.1e} | {f['pepit_seconds']:.3f} |",
        "",
        "Our program has one size for any number of workers. "
        f"It takes {f['seconds_2']:.4f} s for 2, and {f['seconds_1000000']:.4f} s for a million.",
    ]


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__.splitlines()[0])
    parser.add_argument("--steps", type=int, nargs="+", default=[5, 10, 20, 40])
    parser.add_argument("--repeats", type=int, default=15)
    parser.add_argument("--docs", action="store_true", help="write the tables to benchmarks/README.md")
    options = parser.parse_args()
    rows, feedback = measure(options.steps, options.repeats), measure_feedback(options.repeats)
    text = "\n".join(lines(rows, feedback))
    print(text)
    if options.docs:
        from page import write_section

        write_section(text)


if __name__ == "__main__":
    main()
