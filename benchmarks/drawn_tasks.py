"""The tuner against a plain grid of learning rates, on tasks that are drawn at random.

    python benchmarks/drawn_tasks.py SEED [CASES] [NUMBER ...] [--phishing FILE] [--grids FILE]

The grid keeps the method's other values at their defaults, and tries 15 learning rates, a factor 2 apart, on two seeds.
Sixteen other seeds measure the best three, of which the fastest counts.  The tuner has more freedom, so it should never
be much slower.  Both use compiled kernels, and compiling is not timed.

A case counts if the grid arrives within 1,000 steps, or 300 for an accuracy.  It fails if the tuner has no time,
crashes, or needs over 1.5 times the grid's steps (and 8 more).  A small gradient does not count on either side if the
loss has risen above its start.  The script exits with 1 if any case fails.
"""

import argparse
import json
import math
import random
import statistics
import sys
import time
import warnings
from pathlib import Path

import verify_rates as vr

MUSHROOMS = str(Path(__file__).resolve().parents[1] / "tests" / "data" / "mushrooms.gz")
TOP, RAND, RING = {"compressor": "topk:15%"}, {"compressor": "randk(k=8, scaled=true)"}, {"topology": "ring"}
HALF = {"sampled": 0.5}
METHODS = [
    ("sgd_momentum", {}), ("adam", {}), ("delayed_sgd(tau=4)", {}), ("local_sgd(H=8)", {}), ("local_momentum(H=4)", {}),
    ("fedavg(H=5, p=0.5)", HALF), ("scaffold(H=5)", {}), ("scaffold_sampled(H=5, p=0.5)", HALF),
    ("scaffnew(p=0.2)", {}), ("fedadam(H=4)", {}), ("slowmo(H=4)", {}), ("co2(H=4, tau=1)", {}), ("diloco(H=4)", {}),
    ("diloco(H=4, adam=0)", {}), ("ef_sgd", TOP), ("dd_ef_sgd(tau=2)", TOP), ("ef21", TOP), ("ef21_momentum", TOP),
    ("dgc(beta=0.9)", TOP), ("saef", TOP), ("diana", RAND), ("marina(p=0.2)", RAND), ("gossip_sgd", RING),
    ("gradient_tracking", RING), ("nids", RING), ("choco_sgd", RING | TOP),
]  # fmt: skip
BINARY = ["a9a", "digits", "breast_cancer", "phishing", MUSHROOMS]
FAMILIES = ["logistic", "logistic", "svm", "nonconvex_logistic", "nonconvex_logistic", "softmax", "network"]
RATES = [2.0**power for power in range(-10, 5)]


def draw(gen):
    (method, extra), family, workers = gen.choice(METHODS), gen.choice(FAMILIES), gen.choice([4, 8])
    has_classes = family in ("softmax", "network")
    data = "digits10" if has_classes else gen.choice(BINARY)
    options = [f"lam={gen.choice([0.01, 0.001])}", f"batch={gen.choice([4, 16, 32])}", "samples=560"]
    options += [f"shards={gen.choice(['iid', 'label', 'dirichlet'])}"]
    goal = {"measure": "function_gap", "target": gen.choice(["10%", "3%", "1%"])}
    if family == "nonconvex_logistic":
        goal["measure"] = "grad_norm"
    if has_classes:
        options.append("held_out=0.25")
        goal = {"measure": "held_out_accuracy", "target": gen.choice(["80%", "88%"])}
    extra = extra | ({"sampled": workers // 2} if "sampled" in extra else {})
    return method, f"{family}({', '.join(options)})", {"data": data, "workers": workers, **goal, **extra}


def raises_loss(experiment, steps):
    if experiment.measure != "grad_norm":
        return False
    loss = vr.simulate(experiment.replace(measure="loss", steps=int(steps), seeds=8)).values["loss"]
    return not loss[..., -1].mean() <= loss[..., 0].mean()


def steps_at(experiment, rate, seeds, seed, longer=1):
    most = 300 if experiment.measure == "held_out_accuracy" else 1000
    experiment = experiment.replace(lr=rate, steps=longer * most, seeds=seeds, seed=seed)
    found = float(vr.simulate(experiment).time_to()["simulated_steps"])
    return found if found <= most and not raises_loss(experiment, found) else math.inf


def by_grid(experiment):
    first = {rate: steps_at(experiment, rate, 2, 100) for rate in RATES}
    best = [rate for rate in sorted(first, key=first.get)[:3] if first[rate] < math.inf]
    return min(((steps_at(experiment, rate, 16, 200, 2), rate) for rate in best), default=(math.inf, math.nan))


def by_tuner(experiment):
    answer = vr.guarantee(experiment, over={"workers": [experiment.workers]}, tune=True, prove=False, jobs=1)
    (row,) = answer.to_frame().to_dict("records")
    steps, rate = (float(row.get(f"tuned_{name}") or "nan") for name in ("steps", "gamma"))
    if steps < math.inf and experiment.measure == "grad_norm":  # reading a setting makes its untuned runs
        (setting,) = answer.values()
        return math.inf if raises_loss(setting.tuned, steps) else steps, rate
    return steps if steps < math.inf else math.inf, rate


def timed(search, experiment):
    began = time.process_time()
    return *search(experiment), time.process_time() - began


def run_case(method, problem, task, grids):
    """Return the steps, the learning rate and the CPU seconds of the grid, and then of the tuner if the case counts."""
    experiment = vr.Experiment(method, problem, engine="numba", **task)
    key = repr([method, problem, task | {"data": Path(task["data"]).stem}])
    if key not in grids:
        steps_at(experiment, RATES[0], 2, 100)  # compiles
        grids[key] = timed(by_grid, experiment)
    if math.isinf(grids[key][0]):
        return grids[key], None
    steps_at(experiment, RATES[0], 2, 100)
    try:
        return grids[key], timed(by_tuner, experiment)
    except Exception as error:  # a crash is a failure of this case, and the others still run
        print(repr(error))
        return grids[key], (math.inf, math.nan, 0.0)


def read_arguments():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("seed", type=int)
    parser.add_argument("cases", type=int, nargs="?", default=20)
    parser.add_argument("numbers", type=int, nargs="*", help="of single cases")
    parser.add_argument("--phishing", metavar="FILE", help="LIBSVM's data set; without it, its cases are left out")
    parser.add_argument("--grids", metavar="FILE", type=Path, help="keeps the grids' results for the next call")
    return parser.parse_args()


def main():
    given = read_arguments()
    warnings.simplefilter("ignore")
    grids = json.loads(given.grids.read_text()) if given.grids and given.grids.exists() else {}
    gen, failed, ratios, seconds = random.Random(given.seed), [], [], [0.0, 0.0]
    for number, (method, problem, task) in enumerate(draw(gen) for _ in range(given.cases)):
        if task["data"] == "phishing":
            task["data"] = given.phishing
        if task["data"] is None or (given.numbers and number not in given.numbers):
            continue
        where = f"{Path(task['data']).name}, {task['workers']} workers, {task['target']}"
        name = f"{number} | {method} | {problem} | {where}"
        (plain, its_rate, its_seconds), by_search = run_case(method, problem, task, grids)
        if given.grids:
            given.grids.write_text(json.dumps(grids))
        if by_search is None:
            print(f"{name} | the grid does not arrive", flush=True)
            continue
        tuned, rate, used = by_search
        ratios.append(tuned / plain)
        seconds = [seconds[0] + used, seconds[1] + its_seconds]
        failed += [number] * (tuned > 1.5 * plain + 8)
        both = f"grid {plain:g} at {its_rate:.3g}, {its_seconds:.1f} s | tuner {tuned:g} at {rate:.3g}, {used:.1f} s"
        print(f"{name} | {both}{' | FAILS' * (number in failed)}", flush=True)
    print(
        f"{len(failed)} of {len(ratios)} cases fail {failed}; the tuner needs {statistics.median(ratios or [0]):.2f} "
        f"of the grid's steps in the median, and {seconds[0]:.0f} CPU s against {seconds[1]:.0f}"
    )
    sys.exit(bool(failed))


if __name__ == "__main__":
    main()
