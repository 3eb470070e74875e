"""Predicted against tuned seconds of ``compare``: python benchmarks/prediction.py DATA[@WORKERS] ... [--write]

DATA is the name of a data set, or a LIBSVM or CSV file.  Each gets the convex and the nonconvex default task.
Both are measured with samples that are sorted by label, and with shuffled ones.
With --network, the small neural network is measured too.  Finished runs are kept, so a stopped call goes on.
"""

import argparse
import math
from pathlib import Path

import pandas as pd
from page import write_section

import verify_rates as vr
from verify_rates._arguments import userfile
from verify_rates.problems._default_tasks import WORKERS, default_tasks

METHODS = ("delayed_sgd", "local_momentum", "gradient_tracking", "choco_sgd", "sparse_local_sgd")
ON_NETWORK = ("gd", "ef_sgd", "local_sgd")
ON_ALIKE = ("gd", "ef_sgd", "local_sgd", "local_momentum")
OF_THE_DEMO = "logistic(data=digits, lam=0.0005, batch=8)"
NETWORK = "network(n=4, batch=8)"
LATENCIES = ("1 ms", "30 ms", "1 s")
BANDWIDTHS = ("10 Gbit/s", "100 Mbit/s")
CLOSE = 2
COLUMNS = ("cases", "within a factor 2", "median", "range", "others with a warning", "close ones with a warning")

TEXT = """## Predicted steps against tuned runs

`python benchmarks/prediction.py {arguments}` wrote this section.
These data and methods were held out: the [quadratic model](../reference/prediction.md) was developed on digits and a1a.

Each method is tuned on each task for six networks. A case is one distinct run, on the network where it is predicted
worst. The prediction and the runs each choose their own parameters, and the ratio is predicted over tuned time.
Tuning starts at the model's choice, and if runs confirm it, skips the choices that the model finds much slower.
Both share the modelled time of a step. Where only one side reaches the target, the case is a miss. {left_out}

{table}

A case has a warning if a run at the model's choice is off by more than 1.5 times, or if tuned runs are twice as fast.
So the warning catches nearly every miss by its design.
"""
OF_ALIKE = """
Those data are non-IID: the samples are sorted by label. The next table has IID data, on which local steps help.
The row `digits` and all methods but `local_momentum` are not held out.

{table}
"""
OF_NETWORK = """
The last table is for the neural network `{network}` with 610 weights, which is not held out.

{table}
"""


def distinct(frame: pd.DataFrame) -> pd.DataFrame:
    """A run that is the best on several networks counts once, where it is predicted worst."""
    run = [name for name in frame if name.startswith("tuned_") and name not in ("tuned_low", "tuned_high")]
    worst_first = frame.sort_values("ratio", key=lambda ratio: ratio.where(ratio < 1, 1 / ratio))
    return worst_first.drop_duplicates(run)


def cases(problem: object, methods: tuple[str, ...], accumulate: int | None = None) -> pd.DataFrame:
    frames = []
    for method in methods:
        asked = {"problem": problem, "latency": LATENCIES, "worst_case": False, "accumulate": accumulate}
        frame = pd.concat(vr.compare([method], bandwidth=one, **asked).to_frame() for one in BANDWIDTHS)
        frames.append(distinct(frame.assign(method=method, ratio=frame.predicted / frame.tuned)))
        print(frames[-1][["problem", "method", "tuned", "ratio", "prediction_failed"]].to_string(header=False))
    return pd.concat(frames)


def on_data(spec: str, are_alike: bool = False) -> pd.DataFrame:
    data, _, workers = spec.partition("@")
    n = int(workers or WORKERS)
    label = f"{Path(data).name.split('.')[0]}, {n} workers"
    tasks = default_tasks(data, n)
    if are_alike:
        tasks = [vr.get_problem(task.name, data=data, n=n, lam=task.lam, batch=task.batch) for task in tasks]
    methods = ON_ALIKE if are_alike else METHODS
    pairs = zip(("convex", "nonconvex"), tasks, strict=True)
    return pd.concat(cases(task, methods).assign(kind=kind, data=label) for kind, task in pairs)


def row(label: str, frame: pd.DataFrame) -> list[str]:
    is_close = frame.ratio.between(1 / CLOSE, CLOSE)
    ratios = frame.ratio[(frame.ratio > 0) & (frame.ratio < math.inf)]
    warned = [f"{part.prediction_failed.sum()} of {len(part)}" for part in (frame[~is_close], frame[is_close])]
    spread = f"{ratios.min():.2f} to {ratios.max():.2f}"
    return [label, str(len(frame)), f"{100 * is_close.mean():.0f} %", f"{ratios.median():.2f}", spread, *warned]


def table(rows: list[list[str]]) -> str:
    lines = [["", *COLUMNS], ["---"] * (1 + len(COLUMNS)), *rows]
    return "\n".join(f"| {' | '.join(line)} |" for line in lines)


def with_a_time(frame: pd.DataFrame) -> pd.DataFrame:
    return frame[(frame.tuned < math.inf) | (frame.predicted < math.inf)]


def rows_of(frame: pd.DataFrame) -> list[list[str]]:
    rows = [row(f"**all {kind}**", part) for kind, part in frame.groupby("kind")]
    rows += [row(f"{kind}, {data}", part) for (kind, data), part in frame.groupby(["kind", "data"])]
    return rows + [row(f"`{method}`", part) for method, part in frame.groupby("method")]


def on_alike_workers(specs: list[str]) -> str:
    frames = [on_data(spec, are_alike=True) for spec in specs]
    frames.append(cases(OF_THE_DEMO, ON_ALIKE).assign(kind="convex", data="digits"))
    rows = rows_of(with_a_time(pd.concat(frames)))
    return OF_ALIKE.format(table=table(rows))


def section(specs: list[str], with_network: bool) -> str:
    everything = pd.concat(map(on_data, specs))
    frame = with_a_time(everything)
    count = len(everything) - len(frame)
    text = TEXT.format(
        arguments=" ".join([*(Path(spec).name for spec in specs), *["--network"] * with_network, "--write"]),
        left_out=f"In {count} more cases neither reaches it." if count else "No case is left out.",
        table=table(rows_of(frame)),
    )
    text += on_alike_workers(specs)
    if not with_network:
        return text
    frame = cases(NETWORK, ON_NETWORK, accumulate=1)
    rows = [row("**all**", frame), *(row(f"`{method}`", part) for method, part in frame.groupby("method"))]
    return text + OF_NETWORK.format(network=NETWORK, table=table(rows))


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("data", nargs="+", help="a data set, as DATA or DATA@WORKERS")
    parser.add_argument("--network", action="store_true", help="also measure the small neural network")
    parser.add_argument("--write", action="store_true", help="write the section of docs/findings/benchmarks.md")
    arguments = parser.parse_args()
    userfile.load(Path(__file__).with_name("prediction_method.py"))
    written = section(arguments.data, arguments.network)
    print(written)
    if arguments.write:
        write_section(written)
