"""LAQ, FedAsync, FedNova and FedBuff's weight by age, against plain loops that follow their papers."""

from typing import NamedTuple

import numpy as np
import pytest

import verify_rates as vr
from verify_rates.solvers.compressors import get_compressor

D, LAM = 6, 0.1
SPEEDS = np.array([0.0101, 0.0233, 0.0379, 0.1013])  # seconds of a gradient; no two arrivals coincide
UNEQUAL = {"latency": 0, "bandwidth": "1000000Gbit/s", "compute": [f"{seconds}s" for seconds in SPEEDS]}
ENGINES = ["numpy", pytest.param("numba", marks=pytest.mark.slow)]


class Clients:
    """A ridge regression whose clients have different minimisers."""

    def __init__(self, sizes=(12, 12, 12, 12), options=""):
        rng = np.random.default_rng(0)
        rows = [rng.normal(size=(size, D)) for size in sizes]
        self.data = [(a, a @ (1 + 0.3 * rng.normal(size=D))) for a in rows]
        self.shares = np.array(sizes) / sum(sizes)
        self.problem = vr.get_problem(f"ridge(lam={LAM}{options})", data=self.data)

    def grad(self, i, x):
        a, y = self.data[i]
        return a.T @ (a @ x - y) / len(y) + LAM * x

    def after(self, i, start, steps, gamma, penalty=0.0):
        z = start
        for _ in range(steps):
            z = z - gamma * (self.grad(i, z) + penalty * (z - start))
        return z

    def run(self, method, hyper, steps, engine, **options):
        experiment = vr.Experiment(method, self.problem, hyper, steps=steps, seeds=1, **options)
        return vr.simulate(experiment, engine=engine)


def quantised(v, width):
    radius = abs(v).max()
    levels = np.linspace(-radius, radius, 2**width)
    return levels[abs(v[:, None] - levels).argmin(axis=1)]


@pytest.mark.parametrize("engine", ENGINES)
@pytest.mark.parametrize("patience", [100, 2])
def test_laq_takes_the_published_steps_and_pays_for_its_uploads(engine, patience):
    clients, alpha, n, steps = Clients(), 0.02, 4, 60
    x, known, errors, silent, moves, uploads = np.zeros(D), np.zeros((n, D)), np.zeros(n), np.zeros(n), [], 0
    for _ in range(steps):
        for i in range(n):
            change = clients.grad(i, x) - known[i]
            sent = quantised(change, 4)
            error = np.sum((sent - change) ** 2)
            bar = 0.08 * sum(moves[-10:]) / (alpha * n) ** 2 + 3 * (error + errors[i])
            silent[i] += 1
            if sent @ sent > bar or silent[i] > patience:
                known[i], errors[i], silent[i], uploads = known[i] + sent, error, 0, uploads + 1
        x = x - alpha * known.sum(axis=0)
        moves.append(np.sum((alpha * known.sum(axis=0)) ** 2))
    run = clients.run("laq", {"gamma": alpha * n, "patience": patience}, steps, engine, compressor="uniform_grid")
    assert uploads < n * steps / 2
    assert run.final["x"][0] == pytest.approx(x, rel=1e-9)
    assert n * run.bits[0, -1] == uploads * (32 + 4 * D) + (n * steps - uploads)


@pytest.mark.slow  # the clock of its arrivals is compiled
@pytest.mark.parametrize("engine", ENGINES)
def test_fedasync_mixes_by_the_age_of_each_arrival(engine):
    clients, rounds, H = Clients(), 40, 2
    x, read, version, due = np.zeros(D), np.zeros((4, D)), np.zeros(4), H * SPEEDS
    for r in range(rounds):
        i = due.argmin()
        weight = 0.6 * (r - version[i] + 1) ** -0.5
        x = (1 - weight) * x + weight * clients.after(i, read[i], H, 0.05, penalty=0.3)
        read[i], version[i], due[i] = x, r + 1, due[i] + H * SPEEDS[i]
    hyper = {"gamma": 0.05, "H": H, "penalty": 0.3}
    run = clients.run("fedasync", hyper, rounds * H, engine, sampled=1, network=UNEQUAL)
    assert run.final["x"][0] == pytest.approx(x, rel=1e-9)
    assert 4 * run.bits[0, -1] == pytest.approx(rounds * 32 * D)


class Buffered(NamedTuple):
    x: vr.Shared
    y: vr.PerWorker


class Hyper(NamedTuple):
    gamma: float
    tau: int = 2


AGES = np.array([[0, 0, -1, -1], [-1, 0, 1, -1], [2, -1, -1, 1], [-1, 2, 0, -1], [0, -1, -1, 0], [1, 2, -1, -1]])


@pytest.mark.parametrize("engine", ENGINES)
def test_fedbuff_divides_an_update_by_the_root_of_its_age(engine):
    clients, models = Clients(), [np.zeros(D)]
    for row in AGES:
        arrived = [(i, age, models[-1 - age]) for i, age in enumerate(row) if age >= 0]
        updates = [(clients.after(i, y, 2, 0.05) - y) / np.sqrt(1 + age) for i, age, y in arrived]
        models.append(models[-1] + np.mean(updates, axis=0))
    hyper = {"gamma": 0.05, "H": 2, "tau": 2, "discount": 0.5}
    run = vr.simulate("fedbuff", clients.problem, hyper, steps=12, sampled=2, delays=AGES, engine=engine, seeds=1)
    assert run.final["x"][0] == pytest.approx(models[-1], rel=1e-9)


@pytest.mark.parametrize("engine", ENGINES)
def test_the_largest_age_is_that_of_the_buffer(engine):
    @vr.method(state=Buffered, hyper=Hyper, start=("x", "y"))
    def by_oldest(s, w, h, t):
        x = s.x - h.gamma / (1 + vr.largest(w, 2 - vr.own(w, "age"))) * vr.mean(w, vr.grad(w, s.y))
        return Buffered(x=x, y=vr.stale(w, x))

    clients, models = Clients(), [np.zeros(D)]
    for row in AGES:
        gradients = [clients.grad(i, models[-1 - age]) for i, age in enumerate(row) if age >= 0]
        models.append(models[-1] - 0.1 / (1 + max(2 - row[row >= 0])) * np.mean(gradients, axis=0))
    run = vr.simulate(by_oldest, clients.problem, {"gamma": 0.1}, steps=6, sampled=2, delays=AGES, engine=engine)
    assert run.final["x"][0] == pytest.approx(models[-1], rel=1e-9)
    assert run.bits[0, -1] == 6 * 32 * D / 2  # the server knows the ages


@pytest.mark.parametrize("engine", ENGINES)
@pytest.mark.parametrize("beta", [0, 0.5])
def test_fednova_normalises_unequal_local_work(engine, beta):
    """A client's rows are all equal, so its shuffled batches have its exact gradient."""
    sizes, clients = (8, 12, 16, 28), Clients()
    clients.data = [(a[[0] * size], y[[0] * size]) for (a, y), size in zip(clients.data, sizes, strict=True)]
    clients.problem = vr.get_problem(f"ridge(lam={LAM}, batch=4)", data=clients.data)
    x, shares = np.zeros(D), np.array(sizes) / sum(sizes)
    for _ in range(3):
        moves, work = [], []
        for i, steps in enumerate(2 * size // 4 for size in sizes):
            y, momentum = x, 0
            for _ in range(steps):
                momentum = beta * momentum + clients.grad(i, y)
                y = y - 0.01 * momentum
            work.append((steps - beta * (1 - beta**steps) / (1 - beta)) / (1 - beta))
            moves.append((y - x) / work[-1])
        x = x + (shares @ work) * (shares @ moves)
    run = clients.run("fednova", {"gamma": 0.01, "epochs": 2, "beta": beta}, 3 * 14, engine)
    assert run.final["x"][0] == pytest.approx(x, rel=1e-9)
    assert run.bits[0, -1] == 3 * 32 * D  # the server knows each client's work


@pytest.mark.slow
def test_the_grid_contracts_only_while_its_levels_outnumber_the_root_of_the_dimension():
    assert not vr.check_compressor("uniform_grid:4", d=8)
    assert get_compressor("uniform_grid:4").constants(226) == {}
