"""How good is the cell that the prediction picks on a map?  python benchmarks/best_cell.py [--write]"""

import sys
import tempfile
from pathlib import Path

import numpy as np
from page import write_section
from sklearn import datasets
from sklearn.preprocessing import PolynomialFeatures, scale

import verify_rates as vr

OVER = {"tau": [0, 1, 2, 4], "delta": [0.03, 0.1, 1]}
NETWORK = {"compute": "200ms", "latency": "1s", "bandwidth": "100Mbit/s"}
SPLITS = {"IID": "homogeneous", "non-IID": "label"}
HEAD = """## The predicted best cell of a map

`python benchmarks/best_cell.py` maps delayed EF-SGD over four delays and three compression ratios, on one slow network.
The tasks are logistic regressions with the ridge 0.002 on three data sets of scikit-learn, and were fixed before the
first run. A cell is (tau, delta). The *cost* is the simulated time of the predicted cell over that of the best one.

| data | split | best cell | its gain over SGD | predicted cell | cost | predicted over simulated, all cells |
| --- | --- | --- | --- | --- | --- | --- |"""


def write_table(name: str, folder: Path) -> Path:
    """Add the products of the features, since a dozen entries leave little to compress."""
    features, target = getattr(datasets, f"load_{name}")(return_X_y=True)
    features = scale(PolynomialFeatures(include_bias=False).fit_transform(scale(features)))
    path = folder / f"{name}.svm"
    datasets.dump_svmlight_file(features, np.where(target > np.median(target), 1, -1), str(path), zero_based=False)
    return path


def measure(data: str | Path, workers: str) -> str:
    problem = f"logistic(lam=0.002, batch=8, shards={SPLITS[workers]})"
    cells = vr.compare(
        "dd_ef_sgd", over=OVER, problem=problem, data=data, worst_case=False, rivals=False, **NETWORK
    ).to_frame()
    best, picked = (cells.loc[cells[column].idxmin()] for column in ("tuned", "predicted"))
    ratios = cells.predicted / cells.tuned
    row = (
        f"| {Path(data).stem} | {workers} | ({best.tau}, {best.delta:.2g}) | {best.gain:.2f} "
        f"| ({picked.tau}, {picked.delta:.2g}) | {picked.tuned / best.tuned:.2f} "
        f"| {ratios.min(skipna=False):.2f} to {ratios.max(skipna=False):.2f} |"
    )
    print(row, flush=True)
    return row


if __name__ == "__main__":
    with tempfile.TemporaryDirectory() as folder:
        tables = ["breast_cancer", *(write_table(name, Path(folder)) for name in ("wine", "diabetes"))]
        rows = [measure(data, workers) for data in tables for workers in SPLITS]
    if "--write" in sys.argv:
        write_section("\n".join([HEAD, *rows]))
