"""Softmax regression on all of Fashion-MNIST: three methods are proved, checked and tuned to a test accuracy.

    python benchmarks/full_size_parts/softmax_job.py [FOLDER]

FOLDER has the four IDX files.  ``softmax_plain.py`` is the same experiment in NumPy, without proofs.  The last line is
JSON.  Point VERIFY_RATES_CACHE to an empty folder, or the results of an earlier run are read back.
"""

import json
import resource
import sys
import time

import verify_rates as vr

FOLDER = "/usr/share/datasets/fashion-mnist"
METHODS = {"sgd": "sgd", "local_sgd": "local_sgd(H=4)", "scaffold": "scaffold(H=4, alpha=1)"}


def main(folder=FOLDER):
    problem = vr.get_problem("softmax", data=folder, held_out=folder, lam=1e-4, batch=10, n=100, shards="label")
    experiment = vr.Experiment("sgd", problem, measure="held_out_accuracy", target="76%")
    checks = vr.guarantee(experiment, over={"method": list(METHODS.values())}, jobs=1)  # as the plain script
    verdict_seconds = time.process_time()  # the tuning waits until its results are read
    print(checks)
    rows = checks.to_frame().to_dict("records")
    results = {
        name: {"steps": row["tuned_steps"], "learning_rate": row["tuned_gamma"], "verdict": row["verdict"]}
        for name, row in zip(METHODS, rows, strict=True)
    }
    peak_mb = resource.getrusage(resource.RUSAGE_SELF).ru_maxrss // 1024
    times = {"cpu_seconds": time.process_time(), "verdict_seconds": verdict_seconds}
    print(json.dumps({**times, "peak_mb": peak_mb, "results": results}))


if __name__ == "__main__":
    main(*sys.argv[1:])
