"""What the figures show, as data: every ``data_*`` is a pure function of its parameters that returns
a :class:`Frame`.
"""

from __future__ import annotations

import json
import math
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from typing import Any

import numpy as np

from verify_rates._support.lazy_imports import later
from verify_rates._support.plain_data import difference
from verify_rates._support.private_data import for_others
from verify_rates.errors import UsageError, whole
from verify_rates.solvers.method import _BuiltIn

with later():
    import sympy as sp

    from verify_rates.checks._by_runs.runs import bound_at, constants_of, define, problem_of
    from verify_rates.solvers import measures
    from verify_rates.solvers._engine.run import simulate
    from verify_rates.solvers.compressors import get_compressor
    from verify_rates.theory._notation import units
    from verify_rates.theory._notation.claim_parser import parse
    from verify_rates.theory._planning.planner import problem_constants, steps_needed
    from verify_rates.theory._planning.ranges import at_the_edge, delays_up_to
    from verify_rates.theory._time_complexity.step_price import Network
    from verify_rates.theory._timeline import line
    from verify_rates.theory._worst_case import solve
    from verify_rates.theory.claims import claims


@dataclass(frozen=True)
class Frame:
    """The data of one figure.

    Attributes
    ----------
    name : of the figure.
    parameters : all that the data depend on, and the constants that follow from it; plain data.
    columns : arrays by name; NaN where there is nothing to show.
    notes : lines that explain the data; they are printed, not stored.
    """

    name: str
    parameters: dict[str, Any]
    columns: dict[str, np.ndarray]
    notes: tuple[str, ...] = ()

    def to_json(self) -> str:
        """Everything as JSON text; NaN becomes null, floats keep every digit."""
        columns = {k: np.asarray(v, dtype=object) for k, v in self.columns.items()}
        plain = {k: np.where(np.isnan(self.columns[k]), None, v).tolist() for k, v in columns.items()}  # type: ignore[call-overload]
        return (
            json.dumps({"name": self.name, "parameters": self.parameters, "columns": plain}, indent=1, allow_nan=False)
            + "\n"
        )

    @classmethod
    def from_json(cls, text: str) -> Frame:
        """Read the text of ``to_json``.  Other text raises UsageError."""
        try:
            data = json.loads(text)
            return cls(
                data["name"], data["parameters"], {k: np.array(v, dtype=float) for k, v in data["columns"].items()}
            )
        except (ValueError, KeyError, TypeError) as error:
            raise UsageError(f"the stored data are no frame of a figure ({error}).") from None

    def difference(self, other: Frame, rtol: float) -> str:
        """The first difference beyond the relative tolerance in one sentence; "" where there is none."""
        if self.name != other.name or self.columns.keys() != other.columns.keys():
            return "the columns have other names"
        said, stored = (for_others(f.parameters) for f in (self, other))
        if told := difference(said, stored, rtol=rtol):
            return told
        for key, now in self.columns.items():
            then = other.columns[key]
            if now.shape != then.shape:
                return f"{key} has the shape {now.shape}, stored is {then.shape}"
            off = ~np.isclose(now, then, rtol=rtol, atol=0, equal_nan=True)
            if off.any():
                at = tuple(int(i) for i in np.argwhere(off)[0])
                return f"{key}{list(at)} is {now[at]:.9g}, stored is {then[at]:.9g}"
        return ""


def _claim(claim_id: str) -> Any:
    return claims()[claim_id]


# --- bound, worst case and runs of error feedback ---------------------------------------------------------------------

RATE = "ef.any"  # the claim whose bound is drawn


def data_error_feedback(
    *,
    kept: Sequence[int] = (15, 3),
    steps: int = 40,
    solved: Sequence[int] = (1, 3, 6, 10, 14),
    n: int = 10,
    lam: float = 1e-2,
    seeds: int = 20,
    engine: str = "numba",
) -> Frame:
    """Error feedback on logistic regression: published bound, exact worst case, worst instance run,
    and runs on real data.

    Each ``k`` of ``kept`` gives top-k and rand-k, both with delta = k/d.  The step size is that of the bound.  The
    workers share the data (``shards="copies"``), so that they have the common minimiser which the bound assumes.  All
    is relative to the start, where the error memories are empty.

    Columns
    -------
    steps (T+1,), bound (K, T+1); solved (S,), lower, upper, replayed (K, S); topk (K, T+1); randk, randk_low,
    randk_high (K, T+1): mean and range of the seeds.

    >>> frame = data_error_feedback(kept=(15,), steps=3, solved=(1,), seeds=1, engine="numpy")
    >>> bool(frame.columns["topk"][0, 1] < frame.columns["lower"][0, 0] <= frame.columns["bound"][0, 1])
    True
    """
    spec = {"name": "logistic", "data": "breast_cancer", "n": n, "lam": lam, "shards": "copies"}
    problem = problem_of(spec)
    count = np.arange(steps + 1)
    per_k = [_error_feedback(problem, k, count, solved, seeds, engine) for k in kept]
    columns = {name: np.array([part[name] for part in per_k]) for name in per_k[0] if name != "letters"}
    parameters = {
        "problem": spec,
        "claim": RATE,
        "source": _claim(RATE).source,
        "measure": "ef_lyapunov, relative to the start",
        "d": problem.d,
        "steps": steps,
        "seeds": seeds,
        "kept": list(kept),
        "letters": [part["letters"] for part in per_k],
    }
    return Frame(
        "error-feedback", parameters, {"steps": count.astype(float), "solved": np.array(solved, float), **columns}
    )


def _error_feedback(
    problem: Any, k: int, count: np.ndarray, solved: Sequence[int], seeds: int, engine: str
) -> dict[str, Any]:
    claim = _claim(RATE)
    values = define(
        claim, constants_of(claim, problem, get_compressor(f"topk(k={k})"), None) | {"V0": 1.0, "N": int(count[-1])}
    )
    letters = {name: float(values[name]) for name in ("L", "mu", "delta", "gamma")}
    hyper = {"gamma": letters["gamma"]}
    found = [
        solve.worst_case(
            claim.method,
            hyper,
            steps=N,
            L=letters["L"],
            mu=letters["mu"],
            compressor={"delta": letters["delta"]},
            initial=measures.ef_lyapunov,
            measure=measures.ef_lyapunov,
        )
        for N in solved
    ]
    runs = {
        name: _lyapunov(problem, hyper, f"{name}(k={k})", len(count) - 1, s, engine)
        for name, s in (("topk", 1), ("randk", seeds))
    }
    return {
        "letters": letters,
        "bound": [bound_at(claim, {**values, "N": int(N)}) for N in count],
        "lower": [w.lower for w in found],
        "upper": [w.upper for w in found],
        "replayed": [w.instance.replay(claim.method) if w.instance else math.nan for w in found],
        "topk": runs["topk"][0],
        "randk": runs["randk"].mean(axis=0),
        "randk_low": runs["randk"].min(axis=0),
        "randk_high": runs["randk"].max(axis=0),
    }


def _lyapunov(
    problem: Any, hyper: dict[str, float], compressor: str, steps: int, seeds: int, engine: str
) -> np.ndarray:
    given: dict[str, Any] = {"measures": ("ef_lyapunov",), "every": 1, "engine": engine}
    values = simulate(
        _BuiltIn("ef_sgd"), problem, hyper, steps=steps, seeds=seeds, compressor=compressor, **given
    ).values["ef_lyapunov"]
    return values / values[:, :1]


# --- time per iteration -----------------------------------------------------------------------------------------------

PACED: tuple[tuple[str, str, dict[str, int], bool], ...] = (
    ("synchronous SGD", _BuiltIn("gd"), {}, False),
    ("compression", _BuiltIn("ef_sgd"), {}, True),
    ("staleness 4", _BuiltIn("dd_ef_sgd"), {"tau": 4}, False),
    ("both, staleness 1", _BuiltIn("dd_ef_sgd"), {"tau": 1}, True),
    ("both, staleness 4", _BuiltIn("dd_ef_sgd"), {"tau": 4}, True),
)


def data_time_per_step(
    *,
    compute: float = 0.05,
    latency: float = 0.1,
    bandwidth: float = 1e9,
    size: float = 400e6,
    bytes_share: float = 0.01,
    points: int = 49,
    simulated: int = 7,
) -> Frame:
    """Seconds per step against latency and against bandwidth, from the data dependencies of each step function.

    Seconds, bit/s and bytes; ``bytes_share`` is sent where a method compresses.  Each of ``latency`` and ``bandwidth``
    is the value that is held while the other one varies.
    An event simulation checks the steady state at ``simulated`` points.

    Columns
    -------
    latency, bandwidth (P,); by_latency, by_bandwidth (methods, P); the same with ``simulated_`` at fewer points.

    >>> frame = data_time_per_step(points=3, simulated=1)
    >>> bool(abs(frame.columns["by_latency"][0, 0] - (0.05 + 3.2 + 1e-3)) < 1e-12)
    True
    """
    held = {"compute": compute, "latency": latency, "bandwidth": bandwidth, "size": size}
    axes = {"latency": np.geomspace(1e-3, 10.0, points), "bandwidth": np.geomspace(1e7, 1e12, points)}
    few = np.unique(np.linspace(0, points - 1, simulated).round().astype(int))
    columns: dict[str, np.ndarray] = {}

    def curves(axis: str, grid: np.ndarray, read: Callable[..., float]) -> np.ndarray:
        share = {True: bytes_share, False: None}
        return np.array(
            [
                [read(m, h, **held | {axis: float(v)}, bytes_share=share[packed]) for v in grid]
                for _, m, h, packed in PACED
            ]
        )

    for axis, grid in axes.items():
        columns[axis] = grid
        columns[f"by_{axis}"] = curves(axis, grid, lambda m, h, **given: Network(**given).seconds_at(m, h))
        columns[f"simulated_{axis}"] = grid[few]
        columns[f"simulated_by_{axis}"] = curves(axis, grid[few], line.round_seconds_by_simulation)
    methods = [
        {"label": label, "method": m, "hyper": h, "bytes_share": bytes_share if packed else 1.0}
        for label, m, h, packed in PACED
    ]
    return Frame("time-per-step", {**held, "bytes_share": bytes_share, "link": "fifo", "methods": methods}, columns)


# --- time to accuracy -------------------------------------------------------------------------------------------------

STEPS_CLAIM = "deco.5"
PAST_HIDING = 5  # the least share lies this factor below the one whose values alone are sent during a gradient


def accuracy_arguments(setting: Mapping[str, Any]) -> dict[str, Any]:
    """Turn the options of ``figures`` into the arguments of :func:`data_time_to_accuracy`."""
    readers: dict[str, Callable[[Any, str], float]] = {
        "compute": units.seconds,
        "latency": units.seconds,
        "bandwidth": units.bits_per_second,
        "n": whole,
    }
    for name in sorted(setting.keys() - {*readers, "size"}):
        raise UsageError(f"time-to-accuracy takes compute, latency, bandwidth, size and workers, but not {name}.")
    arguments = {name: read(setting[name], name) for name, read in readers.items() if name in setting}
    if "size" in setting:
        width = units.number_bytes(setting["size"])
        arguments |= {"d": math.ceil(units.model_bytes(setting["size"]) / width), "dtype_bits": 8 * width}
        whole(arguments["d"], "the number of the model's entries", 2)
    return arguments


def data_time_to_accuracy(
    *,
    eps: float = 1e-3,
    compute: float = 0.2,
    latency: float = 1.0,
    bandwidth: float = 100e6,
    d: int = 12_500_000,
    n: int = 10,
    lam: float = 1e-2,
    batch: int = 8,
    taus: Sequence[float] | None = None,
    deltas: Sequence[float] | None = None,
    dtype_bits: int = 32,
) -> Frame:
    """Seconds until ``dd_ef_sgd`` provably has a mean squared gradient norm of at most ``eps``,
    over contraction and staleness.

    Steps times seconds per step.  Steps: the smallest T at which the derived bound deco.5 is at most eps, with the best
    step size that it allows; L, F0, sigma2 and zeta2_sup are those of logistic regression on embedded real data.
    Seconds per step: those of ``compare`` for a model of ``d`` numbers, of which top-k sends k = delta*d with their
    indices.  So the figure shows a guarantee on an assumed network, not a measurement.  By default, the delays and the
    shares reach past those that hide the link.

    Columns
    -------
    tau (A,), delta (B,); steps, gamma, seconds_per_step, seconds (A, B); optimum (2,): tau and delta; synchronous (1,):
    seconds at tau = 0 and delta = 1.

    >>> frame = data_time_to_accuracy(taus=(0, 6), deltas=(0.003, 1.0))
    >>> frame.columns["optimum"].tolist()
    [6.0, 0.003]
    """
    spec = {"name": "logistic", "data": "breast_cancer", "n": n, "lam": lam, "batch": batch, "shards": "copies"}
    letters = {k: v for k, v in problem_constants(spec).items() if k in ("n", "L", "F0", "sigma2", "zeta2_sup")}
    priced = Network(compute=compute, latency=latency, bandwidth=bandwidth, size=units.ModelSize.of(d, dtype_bits), n=n)
    if taus is None:
        hiding = latency / compute if compute else math.inf
        taus = delays_up_to(2 * hiding, [hiding])
    if deltas is None:
        hidden = compute * bandwidth / (n * dtype_bits * d) / PAST_HIDING
        deltas = np.geomspace(max(min(1e-3, hidden), 1 / d), 1.0, 91).tolist()
    exact = list(dict.fromkeys(max(1, round(delta * d)) / d for delta in deltas))
    shares = list(map(priced.bytes_share, exact))

    def pace(tau: float | Sequence[float], delta: float) -> np.ndarray:
        return priced.seconds_per_step(_BuiltIn("dd_ef_sgd"), {"tau": np.array(tau), "delta": delta})

    claim = _claim(STEPS_CLAIM)
    fewest = steps_needed(claim, letters, eps)
    where = dict(zip(("tau", "delta"), np.meshgrid(np.array(taus, float), exact, indexing="ij"), strict=True))
    steps, c = fewest(where)
    sizes = parse(claim.lets["gamma"])
    names = [s.name for s in sizes.free_symbols]
    gamma = sp.lambdify(list(sizes.free_symbols), sizes, "numpy")(*({**letters, **where, "c": c}[k] for k in names))
    paces = np.column_stack([pace(taus, delta) for delta in exact])
    seconds = steps * paces
    if not np.isfinite(seconds).any():
        raise UsageError(f"{STEPS_CLAIM} does not reach the target {eps:g}; choose a larger one.")
    a, b = divmod(int(np.argmin(seconds)), len(exact))
    synchronous = float(fewest({"tau": 0.0, "delta": 1.0})[0]) * pace(0, 1.0)
    network = {
        "compute": compute,
        "latency": latency,
        "bandwidth": bandwidth,
        "d": d,
        "dtype_bits": dtype_bits,
        "link": "fifo",
        "compressor": "topk(k=delta*d)",
    }
    parameters = {"problem": spec, "letters": letters, "eps": eps, "claim": STEPS_CLAIM, **network}
    columns = {
        "tau": np.array(taus, float),
        "delta": np.array(exact),
        "bytes_share": np.array(shares),
        "steps": steps,
        "gamma": gamma,
        "seconds_per_step": paces,
        "seconds": seconds,
        "optimum": np.array([taus[a], exact[b]], float),
        "synchronous": np.array([synchronous]),
    }
    best = {"tau": taus[a], "delta": exact[b]}
    edges = at_the_edge({"tau": taus, "delta": exact}, best, str(priced.limit(_BuiltIn("dd_ef_sgd"), best)))
    return Frame("time-to-accuracy", parameters, columns, tuple(edges))
