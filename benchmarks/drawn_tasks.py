"""The tuner against a plain grid of learning rates, on tasks that are drawn at random.

    python benchmarks/drawn_tasks.py SEED [CASES] [NUMBER ...] [--cheap] [--phishing FILE] [--grids FILE]

The grid keeps the method's other values at their defaults, and tries 15 learning rates, a factor 2 apart, on two seeds.
Sixteen other seeds measure the best three, of which the fastest counts.  The tuner has more freedom, so it should never
be much slower.  Both use compiled kernels, and compiling is not timed.

A case counts if the grid arrives within 1,000 steps, or 300 for an accuracy.  It fails if the tuner has no time,
crashes, or needs over 1.5 times the grid's steps (and 8 more).  A small gradient does not count on either side if the
loss has risen above its start.

Every tenth task trains a PyTorch network with sigmoid or tanh layers, whose loss may long stay at chance level.  Half
of them ask for the least held-out loss after 300 steps.  Such a case counts if the grid learns, and it fails if the
grid gains over 1.5 times as much on chance as the tuner.  These runs are slow, so the grid has one seed, and then four.

With --cheap, all runs count as expensive: they get the cheap search, and three seeds measure its result.  The script
exits with 1 if any case fails.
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

import torch
from independent_loops_parts.forced_search import tune_anew
from sklearn.datasets import load_digits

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
LAYERS = {"sigmoid": torch.nn.Sigmoid, "tanh": torch.nn.Tanh}
BUDGET, CHANCE = 300, math.log(10)
LEARNT = 0.8 * CHANCE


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


def draw_network(gen):
    method, extra = gen.choice(METHODS)
    network = gen.choice(["sigmoid", "sigmoid", "tanh"]), gen.choice([2, 3]), gen.choice([8, 32])
    goal = gen.choice([
        {"measure": "held_out_loss", "steps": BUDGET}, {"measure": "held_out_loss", "steps": BUDGET},
        {"measure": "held_out_loss", "target": "70%"}, {"measure": "held_out_accuracy", "target": "60%"},
    ])  # fmt: skip
    extra = extra | ({"sampled": 2} if "sampled" in extra else {})
    extra |= {"compressor": "randk:25%"} if extra.get("compressor") == RAND["compressor"] else {}
    return method, network, {"data": "digits10", "workers": 4, **goal, **extra}


def make_experiment(method, problem, task):
    if isinstance(problem, str):
        return vr.Experiment(method, problem, engine="numba", **task)
    layer, depth, batch = problem
    torch.manual_seed(0)
    hidden = [part for inputs in [64, 32, 32][:depth] for part in (torch.nn.Linear(inputs, 32), LAYERS[layer]())]
    X, y = load_digits(return_X_y=True)
    X, y = torch.tensor(X / 16, dtype=torch.float32), torch.tensor(y)
    model, n = torch.nn.Sequential(*hidden, torch.nn.Linear(32, 10)), task["workers"]
    clients = [(X[first:1400:n], y[first:1400:n]) for first in range(n)]
    made = vr.torch_problem(model, torch.nn.CrossEntropyLoss(), clients, batch=batch, held_out=(X[1400:], y[1400:]))
    return vr.Experiment(method, made, **{name: task[name] for name in task.keys() - {"data", "workers"}})


def raises_loss(experiment, steps):
    if experiment.measure != "grad_norm":
        return False
    loss = vr.simulate(experiment.replace(measure="loss", steps=int(steps), seeds=8)).values["loss"]
    return not loss[..., -1].mean() <= loss[..., 0].mean()


def steps_at(experiment, rate, seeds, seed, longer=1):
    most = BUDGET if experiment.measure.startswith("held_out") else 1000
    experiment = experiment.replace(lr=rate, steps=longer * most, seeds=seeds, seed=seed)
    found = float(vr.simulate(experiment).time_to()["simulated_steps"])
    return found if found <= most and not raises_loss(experiment, found) else math.inf


def loss_at(experiment, rate, seeds, seed, longer=1):
    runs = vr.simulate(experiment.replace(lr=rate, seeds=seeds, seed=seed, every=BUDGET))
    loss = float(runs.values["held_out_loss"][:, -1].mean())
    return loss if loss < LEARNT else math.inf


def by_grid(experiment):
    cost_at = loss_at if experiment.steps else steps_at
    few, many, longer = (2, 16, 2) if experiment.engine == "numba" else (1, 4, 1)
    first = {rate: cost_at(experiment, rate, few, 100) for rate in RATES}
    best = [rate for rate in sorted(first, key=first.get)[:3] if first[rate] < math.inf]
    return min(((cost_at(experiment, rate, many, 200, longer), rate) for rate in best), default=(math.inf, math.nan))


def by_tuner(experiment):
    answer = vr.guarantee(experiment, over={"workers": [experiment.workers]}, tune=True, prove=False, jobs=1)
    (row,) = answer.to_frame().to_dict("records")
    steps, rate = (float(row.get(f"tuned_{name}") or "nan") for name in ("steps", "gamma"))
    if experiment.steps:
        return row["last_held_out_loss"], rate
    if steps < math.inf and experiment.measure == "grad_norm":  # reading a setting makes its untuned runs
        (setting,) = answer.values()
        return math.inf if raises_loss(setting.tuned, steps) else steps, rate
    return steps if steps < math.inf else math.inf, rate


def timed(search, experiment):
    began = time.process_time()
    return *search(experiment), time.process_time() - began


def compile_kernel(experiment):
    vr.simulate(experiment.replace(lr=RATES[0], steps=2, seeds=2))


def fails(task, tuned, plain):
    return not CHANCE - plain <= 1.5 * (CHANCE - tuned) if "steps" in task else tuned > 1.5 * plain + 8


def run_case(method, problem, task, grids):
    """Return the steps or the loss, the learning rate and the CPU seconds of the grid, and then of the tuner."""
    experiment = make_experiment(method, problem, task)
    key = repr([method, problem, task | {"data": Path(task["data"]).stem}])
    if key not in grids:
        compile_kernel(experiment)
        grids[key] = timed(by_grid, experiment)
    if math.isinf(grids[key][0]):
        return grids[key], None
    compile_kernel(experiment)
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
    parser.add_argument("--cheap", action="store_true", help="force the cheap search of expensive runs")
    parser.add_argument("--phishing", metavar="FILE", help="LIBSVM's data set; without it, its cases are left out")
    parser.add_argument("--grids", metavar="FILE", type=Path, help="keeps the grids' results for the next call")
    return parser.parse_args()


def main():
    given = read_arguments()
    warnings.simplefilter("ignore")
    tune_anew(is_cheap=given.cheap)
    grids = json.loads(given.grids.read_text()) if given.grids and given.grids.exists() else {}
    gen, failed, ratios, seconds = random.Random(given.seed), [], [], [0.0, 0.0]
    for number in range(given.cases):
        method, problem, task = draw_network(gen) if number % 10 == 9 else draw(gen)
        if task["data"] == "phishing":
            task["data"] = given.phishing
        if task["data"] is None or (given.numbers and number not in given.numbers):
            continue
        where = f"{Path(task['data']).name}, {task['workers']} workers, {task.get('target', 'last loss')}"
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
        failed += [number] * fails(task, tuned, plain)
        both = f"grid {plain:g} at {its_rate:.3g}, {its_seconds:.1f} s | tuner {tuned:g} at {rate:.3g}, {used:.1f} s"
        print(f"{name} | {both}{' | FAILS' * (number in failed)}", flush=True)
    print(
        f"{len(failed)} of {len(ratios)} cases fail {failed}; the tuner needs {statistics.median(ratios or [0]):.2f} "
        f"of the grid's steps or loss in the median, and {seconds[0]:.0f} CPU s against {seconds[1]:.0f}"
    )
    sys.exit(bool(failed))


if __name__ == "__main__":
    main()
