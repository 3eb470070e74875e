"""The experiment of ``neural_plain.py`` as a sweep of ``guarantee``.

    python neural_job.py FOLDER TASK given|open ROUNDS METHOD ...

The time leaves out the reading of the data and PyTorch's import.  It includes our own imports and checks.
"""

import sys
import time
from typing import NamedTuple

import torch
from neural_tasks import LEVELS, PENALTY, RATE, SERVER_RATE, make_task, read, report

import verify_rates as vr


class State(NamedTuple):
    x: vr.PerWorker
    y: vr.Shared


class StateWithErrors(NamedTuple):
    x: vr.PerWorker
    y: vr.Shared
    e: vr.PerWorker


class Hyper(NamedTuple):
    gamma: float
    H: int = 1
    p: float = 0.1


@vr.method(state=StateWithErrors, hyper=Hyper, start=("x", "y"), rounds=lambda h: h.H)
def fedavg_with_feedback(s, w, h, t):
    """FedAvg whose drawn clients compress their progress, with error feedback."""
    x, y, e = s.x - h.gamma * vr.grad(w, s.x), s.y, s.e
    if (t + 1) % h.H == 0:
        progress = x - vr.spread(w, y)
        sent = vr.compress(w, e + progress)
        e = e + vr.sample(w, progress - sent, h.p)
        y = y + vr.mean(w, vr.sample(w, sent, h.p)) / h.p
        x = vr.spread(w, y)
    return StateWithErrors(x=x, y=y, e=e)


@vr.method(state=State, hyper=Hyper, start=("x", "y"), rounds=lambda h: h.H)
def fedavg_compressed(s, w, h, t):
    """The same without error feedback."""
    x, y = s.x - h.gamma * vr.grad(w, s.x), s.y
    if (t + 1) % h.H == 0:
        y = y + vr.mean(w, vr.sample(w, vr.compress(w, x - vr.spread(w, y)), h.p)) / h.p
        x = vr.spread(w, y)
    return State(x=x, y=y)


@vr.method(state=State, hyper=Hyper, start=("x", "y"), rounds=lambda h: h.H)
def fedavg_proximal(s, w, h, t):
    """FedProx with local SGD."""
    x, y = s.x - h.gamma * (vr.grad(w, s.x) + PENALTY * (s.x - vr.spread(w, s.y))), s.y
    if (t + 1) % h.H == 0:
        y = y + vr.mean(w, vr.sample(w, x - vr.spread(w, y), h.p)) / h.p
        x = vr.spread(w, y)
    return State(x=x, y=y)


def setting(method, task, rates):
    share = f"p={task.drawn / len(task.clients)}"
    name, options = {
        "fedavg": ("fedavg", share),
        "scaffold": ("scaffold_sampled", share),
        "topk": ("fedavg_with_feedback", f"{share}, compressor=topk:1%"),
        "randk": ("fedavg_with_feedback", f"{share}, compressor=randk:1%"),
        "qsgd": ("fedavg_compressed", f"{share}, compressor=qsgd:{LEVELS}"),
        "fedprox": ("fedavg_proximal", share),
        "fedadam": ("fedadam", f"eta={SERVER_RATE}"),
        "fedyogi": ("fedyogi", f"eta={SERVER_RATE}"),
    }[method]
    return f"{name}(H={task.H}, {options}{f', lr={RATE}' if rates == 'given' else ''})"


def main(folder, name, rates, rounds, *methods):
    task = make_task(name, folder)
    settings = {method: setting(method, task, rates) for method in methods}
    if name == "network":
        data, test = ((images / 255, labels) for images, labels in (read(folder, part) for part in ("train", "t10k")))
        task = task._replace(clients=None, test=None)
        began = time.process_time()
        problem = vr.get_problem("network", data=data, held_out=test, hidden=200, batch=task.batch, n=100, lam=0)
    else:
        began = time.process_time()
        loss = torch.nn.CrossEntropyLoss()
        problem = vr.torch_problem(task.model, loss, task.clients, batch=task.batch, held_out=task.test)
    options = {"sampled": task.drawn, "steps": task.H * int(rounds), "seeds": 3 if rates == "open" else None}
    experiment = vr.Experiment(settings[methods[0]], problem, measure="held_out_accuracy", **options)
    # Further processes would hide their time and memory.
    checks = vr.guarantee(experiment, over={"method": settings}, tune=rates == "open" or None, jobs=1)
    print(checks)
    results = {
        row["label"]: {"accuracy": row["last_held_out_accuracy"], "learning_rate": row.get("tuned_gamma", RATE)}
        for row in checks.to_frame().to_dict("records")
    }
    report(began, results)


if __name__ == "__main__":
    main(*sys.argv[1:])
