"""Random instances: all their outcomes spelled out in coordinates, and replays of stored and of spoiled ones."""

import copy
import itertools
import json
from functools import cache

import numpy as np
import pytest

import verify_rates as vr
from verify_rates.solvers.measures import get_measure
from verify_rates.solvers.method import get_method
from verify_rates.solvers.words import Kind, World
from verify_rates.theory._worst_case import random_bounds
from verify_rates.theory._worst_case.instances.instance import Instance

NONCONVEX = {"functions": "smooth", "initial": "function_gap", "measure": "grad_norm", "zeta2_sup": 0}
QUESTIONS = {
    "sgd": ("gd", {"gamma": 1}, {"steps": 5, "n": 1, "sigma2": 1}),
    "local steps": ("local_sgd", {"gamma": 0.5, "H": 3}, {"steps": 3, "n": 2, "sigma2": 10, "zeta2_star": 1}),
    "one function": ("local_sgd", {"gamma": 0.5, "H": 2}, {"steps": 2, "n": 3, "sigma2": 10, "zeta2_sup": 0}),
    "nonconvex": ("local_sgd", {"gamma": 0.5, "H": 2}, {"steps": 3, "n": 2, "sigma2": 1, **NONCONVEX}),
    "gossip": ("d_psgd", {"gamma": 0.5}, {"steps": 3, "n": 2, "sigma2": 1, "mixing": 0.5, "zeta2_star": 1}),
    "late errors": (
        "dd_ef_sgd",
        {"gamma": 0.5, "tau": 1},
        {"steps": 3, "n": 2, "sigma2": 1, "compressor": {"delta": 0.5}},
    ),
    "unbiased": (
        "diana",
        {"gamma": 0.5, "beta": 0.2},
        {"steps": 3, "n": 2, "compressor": {"omega": 2}, "zeta2_star": 1},
    ),
}


@cache
def solved(name):
    method, hyper, problem = QUESTIONS[name]
    return vr.worst_case(method, hyper, **problem)


def corners(count):
    """Unit vectors that add up to 0, one a row."""
    return (np.eye(count) - 1 / count) * np.sqrt(count / max(count - 1, 1))


class Spelled:
    """The vectors of an instance in all outcomes, as (outcomes, workers, dimension)."""

    def __init__(self, instance):
        self.n, self.draws, count = instance.statement["n"], instance.outcomes["draws"], instance.outcomes["corners"]
        shape = len(self.draws), self.n
        self.picks = np.reshape(list(itertools.product(range(count), repeat=np.prod(shape))), (-1, *shape))
        self.ways = {}
        for (s, draw), j in itertools.product(enumerate(self.draws), range(self.n)):
            pasts = np.hstack([self.picks[:, : draw["horizon"]].reshape(len(self.picks), -1), self.picks[:, :s, j]])
            _, which = np.unique(pasts @ count ** np.arange(pasts.shape[1]), return_inverse=True)
            way = np.eye(which.max() + 1)[which][:, :, None] * corners(count)[self.picks[:, s, j]][:, None]
            self.ways[s, j] = way.reshape(len(self.picks), -1)

    def __call__(self, parts):
        n, sizes = self.n, [draw["size"] for draw in self.draws]
        (mean, *means), (deviation, *deviations) = (
            np.split(v, len(v) - sum(sizes) + np.cumsum([0, *sizes[:-1]])) for v in map(np.array, parts)
        )
        settled = np.hstack([np.tile(mean, (n, 1)), np.kron(corners(n), deviation)])
        pieces = [np.tile(settled, (len(self.picks), 1, 1))]
        for (s, j), way in self.ways.items():
            seen = (means[s] + np.outer(n * np.eye(n)[j] - 1, deviations[s]) / np.sqrt(max(n - 1, 1))) / np.sqrt(n)
            pieces.append(np.einsum("ow,ic->oiwc", way, seen).reshape(len(way), n, -1))
        return np.concatenate(pieces, axis=2)


class Outcome(World):
    """One outcome.  Gradients are looked up by their points."""

    def __init__(self, spelled, number, statement):
        self.x, self.g, self.noise, self.messages = (
            iter(v[:, number]) if k > 1 else v[:, number] for k, v in enumerate(spelled[:4])
        )
        self.f, self.statement, self.drawing = spelled[4], statement, False

    def _at(self, x):
        distances = np.abs(self.x - x).max(axis=(1, 2))
        assert distances.min() < 1e-9
        return distances.argmin()

    def grad(self, x):
        return self.g[self._at(x)] + (next(self.noise, 0) if self.drawing else 0)

    def full_grad(self, x):
        return self.g[self._at(x)]

    def compress(self, v):
        message, limits = next(self.messages), self.statement["compressor"]
        assert self.sqnorm(message - v) <= limits.get("omega", 1 - limits.get("delta", 0)) * self.sqnorm(v) + 1e-10
        return message

    def mean(self, v):
        return np.atleast_2d(v).mean(axis=0)

    consensus = mean

    def spread(self, v):
        return np.tile(v, (self.statement["n"], 1))

    def gossip(self, v):
        return self.mean(v) + self.statement["mixing"][0] * (v - self.mean(v))

    def delay(self, q, v):
        return (*q[1:], v), q[0]

    def gap(self, x):
        return self.f[self._at(x)]

    def sqnorm(self, v):
        return np.mean(np.sum(v**2, axis=-1))


def spelled_out(instance):
    """Points, gradients, noise and messages as (count, outcomes, workers, dimension), the values, and the outcomes."""
    spelled = Spelled(instance)
    lists = [
        [p["x"] for p in instance.points],
        [p["g"] for p in instance.points],
        instance.draws,
        [a["m"] for a in instance.answers],
    ]
    arrays = [np.array([spelled(v) for v in vectors]).reshape(-1, *spelled(lists[0][0]).shape) for vectors in lists]
    return [*arrays, np.array([p["f"] for p in instance.points]) - instance.f_star], spelled


def largest_excess(x, g, f, mu):
    """Of the interpolation inequality (Taylor, Hendrickx and Glineur 2017), with L = 1, over all pairs."""

    def between(u, v):
        products = u @ v.T
        return products.diagonal()[:, None] + products.diagonal() - products - products.T

    tangents = f + x @ g.T - np.sum(x * g, axis=1)
    return (
        tangents + (between(g, g) + mu * between(x, x) - 2 * mu * between(g, x)) / (2 * (1 - mu)) - f[:, None]
    ).max()


def worst_of_all_outcomes(instance):
    (x, g, _, _, f), spelled = spelled_out(instance)
    statement, values = instance.statement, np.repeat(f, len(spelled.picks))
    functions = [
        (x[:, :, i].reshape(len(values), -1), g[:, :, i].reshape(len(values), -1), values) for i in range(spelled.n)
    ]
    if statement.get("zeta2_sup") == 0:
        functions = [tuple(map(np.concatenate, zip(*functions, strict=True)))]
    return max(
        largest_excess(*function, -1 if statement["functions"] == "smooth" else statement["mu"])
        for function in functions
    )


@pytest.mark.slow
@pytest.mark.parametrize("name", QUESTIONS)
def test_one_function_explains_all_outcomes(name):
    assert worst_of_all_outcomes(solved(name).instance) < 1e-10


def test_without_the_rows_between_outcomes_no_function_does(monkeypatch):
    monkeypatch.setattr(random_bounds._Growing, "grow", lambda self, z: False)
    instance = vr.worst_case("gd", {"gamma": 0.5}, steps=5, n=1, sigma2=10, take="mean", **NONCONVEX).instance
    assert worst_of_all_outcomes(instance) > 1e-6
    with pytest.raises(vr.UsageError, match="between two outcomes"):
        instance.replay()


@pytest.mark.slow
@pytest.mark.parametrize("name", QUESTIONS)
def test_the_runs_of_all_outcomes_average_to_the_lower_end(name):
    found = solved(name)
    arrays, spelled = spelled_out(found.instance)
    statement, method, reached = found.instance.statement, get_method(QUESTIONS[name][0]), []
    hyper = method.hypers(**statement["hyper"])

    def first(parts, kind):
        if kind.is_queue:
            return tuple(first(part, kind.item) for part in parts)
        return spelled(parts)[0, 0] if kind is Kind.SHARED else spelled(parts)[0]

    start = method.state(**{field: first(found.instance.start[field], kind) for field, kind in method.kinds.items()})
    for number in range(len(spelled.picks)):
        world, state = Outcome(arrays, number, statement), start
        world.drawing = True
        for t in range(statement["steps"]):
            state = method.step(state, world, hyper, t)
        world.drawing = False
        reached.append(get_measure(statement["measure"])(state, world, hyper))
    assert np.mean(reached) == pytest.approx(found.lower, rel=1e-8)


def test_the_noise_is_fair_and_a_worker_draws_it_alone():
    (_, _, noise, *_), _ = spelled_out(solved("local steps").instance)
    for s, i in itertools.product(range(3), range(2)):
        z = noise[s, :, i].reshape((2,) * 6 + (-1,))
        assert np.abs(z.mean(axis=2 * s + i)).max() < 1e-12
        assert z.std(axis=tuple(range(1 - i, 6, 2))).max() < 1e-12
        assert np.sum(z**2, axis=-1) == pytest.approx(10, rel=1e-6)


@pytest.mark.parametrize("name", QUESTIONS)
def test_a_stored_instance_replays(name):
    found = solved(name)
    assert Instance.from_dict(json.loads(found.instance.to_json())).replay() == pytest.approx(found.lower, rel=1e-8)


def louder(data):
    data["statement"]["sigma2"] /= 2


def biased(data):
    data["draws"][0][0][0] += 0.1
    data["statement"]["sigma2"] *= 2


def drawn_twice(data):
    data["draws"][1] = data["draws"][0]


def alike(data):
    data["draws"][0][1] = [0.0] * len(data["draws"][0][1])


def overheard(data):
    data["outcomes"]["draws"][2]["horizon"] = 2


def sure(data):
    data["outcomes"]["corners"] = 1


def short(data):
    del data["outcomes"]["draws"][0]["size"]


@pytest.mark.parametrize(
    ("spoil", "reason"),
    [
        (louder, "variance"),
        (biased, "mean 0"),
        (drawn_twice, "mean 0"),
        (alike, "knows the draws of others"),
        (overheard, "has not heard|between two outcomes"),
        (sure, "does not describe its outcomes"),
        (short, "does not describe its outcomes"),
    ],
)
def test_a_spoiled_instance_does_not_replay(spoil, reason):
    data = copy.deepcopy(solved("local steps").instance.to_dict())
    spoil(data)
    with pytest.raises(vr.UsageError, match=reason):
        Instance.from_dict(data).replay()


@pytest.mark.slow
@pytest.mark.parametrize(
    ("name", "hyper", "problem"),
    [
        ("local_sgd", {"gamma": 0.5, "H": 2}, {"n": 10**6, "zeta2_sup": 0}),
        ("gd", {"gamma": 0.5}, {"n": 3, "functions": "convex_lipschitz", "take": "average_iterate"}),
        ("gd", {"gamma": 0.5}, {"n": 3, "mu": 1}),
        ("proximal_gradient", {"gamma": 0.5}, {"n": 3, "functions": {"f": "smooth_strongly_convex", "h": "convex"}}),
        ("ef_sgd", {"gamma": 0.25}, {"n": 3, "compressor": {"Delta2": 1}, "G2": 2}),
    ],
)
def test_other_classes_have_instances_too(name, hyper, problem):
    found = vr.worst_case(name, hyper, steps=3, sigma2=1, **problem)
    assert found.instance.replay() == pytest.approx(found.lower, rel=1e-8)
    assert found.lower == pytest.approx(found.upper, rel=1e-2)


@pytest.mark.slow
def test_a_quadratic_is_the_instance_where_the_search_takes_too_long(monkeypatch):
    job = {"method": "local_sgd", "hyper": {"gamma": 0.5, "H": 2}, "steps": 4, "n": 4, "sigma2": 10, **NONCONVEX}
    best = vr.worst_case(**job)
    monkeypatch.setattr(random_bounds, "USUAL_WORK", 1e5)
    found = vr.worst_case(**job)
    assert 0.1 * best.lower < found.lower < best.lower
    assert found.instance.statement["functions"] == "smooth"
    assert found.instance.replay() == pytest.approx(found.lower, rel=1e-8)
