"""Random questions in which workers, graphs or delays change, and a referee that spells out all outcomes of a step.

The referee shares only the step function with the product.  Its functions are quadratics in one dimension, with a
curvature for each worker, so second moments follow exactly for every number of rounds.
"""

import itertools
import math
import random
from typing import NamedTuple

import numpy as np

from verify_rates.solvers import words as vr
from verify_rates.solvers.method import Method
from verify_rates.solvers.words import Kind

ROUNDS = 150
INSTANCES = 6
MAX_NOISES = 3  # calls of a step that draw noise
MESSAGES = ("plain", "momentum", "memory", "remembered", "pair", "late")
PARTS = ("all", "sample", "each", "means")


class Central(NamedTuple):
    x: vr.Shared
    old: vr.Shared
    v: vr.PerWorker
    q: vr.SharedQueue


class Local(NamedTuple):
    x: vr.PerWorker
    old: vr.PerWorker


class Hyper(NamedTuple):
    H: int
    tau: int


class Question(NamedTuple):
    method: Method
    step: object  # as it was written
    hyper: dict
    problem: dict


def taking_part(w, part, v, p):
    if part == "sample":
        return vr.sample(w, v, p)
    return vr.each(w, p, v, 0 * v) if part == "each" else v


def central_step(gamma, p, message, part, warm):
    share = p if part in ("sample", "each") else 1

    def step(s, w, h, t):
        v, q, old = vr.spread(w, 0 * s.x), s.q, s.x
        if message == "pair":
            if warm and t == 0:
                v = vr.grad(w, s.x)
            elif vr.chance(w, 0.25):
                v = vr.full_grad(w, s.x)
            else:
                new, before = vr.grad_pair(w, s.x, s.old)
                v = s.v + taking_part(w, part, new - before, p) / share
            move = vr.mean(w, v)
        elif message in ("memory", "remembered"):
            g = vr.grad(w, s.x)
            change = g - s.v if warm and t == 0 else taking_part(w, part, vr.compress(w, g - s.v), p)
            v = s.v + change
            move = vr.mean(w, v if message == "memory" or (warm and t == 0) else s.v + change / share)
        else:
            move = vr.mean(w, taking_part(w, part, vr.grad(w, s.x), p)) / share
        if message == "late":
            q, move = vr.delay(w, q, move)
        push = 0.5 * (s.x - s.old) if message == "momentum" else 0 * s.x
        return Central(s.x - gamma * move + push, old, v, q)

    return step


def local_step(gamma, p, meeting, part, warm):
    share = p if part in ("sample", "each") else 1

    def step(s, w, h, t):
        g = vr.grad(w, s.x)
        if meeting == "gossip":
            x = vr.gossip(w, s.x - gamma * (g if warm and t == 0 else taking_part(w, part, g, p)))
            return Local(x, x)
        x = s.x - gamma * (2 * g if warm and t == 0 else g)
        if vr.chance(w, 0.5) if meeting == "coin" else (t + 1) % h.H == 0:
            if part in ("sample", "each"):
                x = s.old + vr.spread(w, vr.mean(w, taking_part(w, part, x - s.old, p))) / share
            else:
                x = vr.spread(w, vr.mean(w, x))
            return Local(x, x)
        return Local(x, s.old)

    return step


def question_of(seed):
    pick = random.Random(seed).choice
    n, gamma, warm = pick([2, 3]), pick([0.02, 0.1, 0.3]), pick([False, False, True])
    size, part = pick(range(1, n)), pick(PARTS)
    problem = {"n": n, "sigma2": pick([0, 0.1, 1, 1])}
    hyper = {"H": 1, "tau": 0}
    keeps_v = False
    if pick([True, False]):
        message = pick(MESSAGES)
        keeps_v = message in ("memory", "remembered", "pair")
        part = "sample" if part == "means" and keeps_v else part
        step, state = central_step(gamma, size / n, message, part, warm), Central
        if message == "late":
            hyper["tau"] = pick([1, 2])
            problem["delays"] = "any"
        if message in ("memory", "remembered"):
            problem |= pick([{"delta": 0.7}, {"omega": 0.25}])
    else:
        meeting = pick(["mean", "coin", "gossip"])
        part = "all" if part == "means" and meeting == "gossip" else part
        step, state = local_step(gamma, size / n, meeting, part, warm), Local
        if meeting == "mean":
            hyper["H"] = pick([1, 2, 3])
        if meeting == "gossip":
            problem["consensus"] = pick([0.3, 0.75, 1])
    if part == "means" or (part != "all" and pick([True, False])):
        problem["sampled"] = size
    if pick([True, False, False]):
        problem |= {"functions": "smooth", "zeta2_sup": None if warm and keeps_v else 1}
    else:
        problem |= {"mu": pick([0.1, 0.5]), "zeta2_star": pick([0, 1, 1])}
    return Question(Method("drawn", step, state, Hyper, ("x", "old"), lambda h: h.H), step, hyper, problem)


class Instance(NamedTuple):
    """``f_i = curvature_i x^2/2 + slope_i x``, and how compressors, matrices and delays behave."""

    curvatures: np.ndarray
    slopes: np.ndarray
    scalings: np.ndarray
    matrices: list  # of pairs of a probability and a matrix
    delays: list  # by t, repeated


def instance_of(question, rng):
    problem, n = question.problem, question.problem["n"]
    slopes = rng.normal(size=n)
    slopes = (slopes - slopes.mean()) / slopes.std()
    if "mu" in problem:
        curvatures = rng.choice([problem["mu"], 1.0], n if rng.random() < 0.7 else 1) * np.ones(n)
        slopes *= problem["zeta2_star"] ** 0.5
    elif problem["zeta2_sup"] is None:
        curvatures, slopes = np.array([1, 1, rng.uniform(-0.9, 1)])[-n:], 30 * slopes
    else:
        curvatures = np.full(n, rng.choice([0.05, 1.0]))
    p, average = problem.get("consensus", 1), np.full((n, n), 1 / n)
    turn = np.roll(np.eye(n), rng.integers(n), axis=0)
    matrices = (
        [(p, average), (1 - p, turn)] if rng.random() < 0.5 else [(1, average + (1 - p) ** 0.5 * (turn - average))]
    )
    scalings = 1 + rng.choice([-1, 1], n) * (1 - problem.get("delta", 1)) ** 0.5
    delays = rng.integers(question.hyper["tau"] + 1, size=rng.choice([1, 2, 3])).tolist()
    return Instance(curvatures, slopes, scalings, matrices, delays)


class OneOutcome:
    """A vector is a row over the state, the number 1, and the noises of a step.  ``script`` has the first choices."""

    def __init__(self, question, instance, t, script, size):
        self.problem, self.instance, self.t, self.script = question.problem, instance, t, script
        self.n = self.problem["n"]
        self.one, *noises = np.eye(size + 1 + MAX_NOISES * self.n)[size:]
        self.noises = iter(np.reshape(noises, (MAX_NOISES, self.n, -1)))
        self.counts = []  # of the options of every choice
        self.probability = 1.0
        self.workers = self.matrix = None
        self.sampled_means = False

    def choose(self, options):
        k = len(self.counts)
        self.counts.append(len(options))
        probability, value = options[self.script[k] if k < len(self.script) else 0]
        self.probability *= probability
        return value

    def coins(self, p):
        rows = [np.array(row)[:, None] for row in itertools.product((0, 1), repeat=self.n)]
        return [(np.prod(np.where(row, p, 1 - p)), row) for row in rows]

    def full_grad(self, x):
        return self.instance.curvatures[:, None] * x + self.instance.slopes[:, None] * self.one

    def grad(self, x):
        return self.full_grad(x) + self.problem["sigma2"] ** 0.5 * next(self.noises)

    def grad_pair(self, x, y):
        g = self.grad(x)
        return g, g + self.full_grad(y) - self.full_grad(x)

    def sample(self, v, p):
        if self.workers is None:
            options = self.coins(p)
            if size := self.problem.get("sampled"):
                options = [(1 / math.comb(self.n, size), row) for _, row in options if row.sum() == size]
            self.workers = self.choose(options)
        return self.workers * v

    def each(self, p, a, b):
        return b + (self.sample(a - b, p) if "sampled" in self.problem else self.choose(self.coins(p)) * (a - b))

    def mean(self, v):
        if self.sampled_means:
            return self.sample(v, 0.5).sum(axis=0) / self.problem["sampled"]
        return v.mean(axis=0)

    def spread(self, v):
        return np.tile(v, (self.n, 1))

    def compress(self, v):
        if "omega" not in self.problem:
            return self.instance.scalings[:, None] * v
        return self.choose(self.coins(1 / (1 + self.problem["omega"]))) * v * (1 + self.problem["omega"])

    def chance(self, p):
        return self.choose([(p, True), (1 - p, False)])

    def gossip(self, v):
        if self.matrix is None:
            self.matrix = self.choose(self.instance.matrices)
        return self.matrix @ v

    def delay(self, q, v):
        items = np.vstack([q, 0 * v])
        items[self.instance.delays[self.t % len(self.instance.delays)]] += v
        return items[1:], items[0]


def squared_models(question, instance, steps_per_round, sampled_means):
    """For k = 0, 1, ...: ``E x_k^2`` as a quadratic form in (x_0, 1)."""
    method, hyper, n = question.method, Hyper(**question.hyper), question.problem["n"]
    shapes = [kind.shape(n, 1, hyper.tau)[:-1] for kind in method.kinds.values()]
    ends = np.cumsum([math.prod(shape) for shape in shapes])
    size = ends[-1]
    columns = size + 1 + MAX_NOISES * n
    fields = [part.reshape(*shape, columns) for part, shape in zip(np.split(np.eye(size, columns), ends[:-1]), shapes)]  # noqa: B905

    def outcomes(t):
        scripts, maps = [()], []
        for script in scripts:
            w = OneOutcome(question, instance, t, script, size)
            w.sampled_means = sampled_means
            after = question.step(method.state(*fields), w, hyper, t)
            maps.append(w.probability**0.5 * np.vstack([*(v.reshape(-1, columns) for v in after), w.one]))
            for k in range(len(script), len(w.counts)):
                scripts += [(*script, *[0] * (k - len(script)), other) for other in range(1, w.counts[k])]
        return np.array(maps)

    period = math.lcm(hyper.H, len(instance.delays))
    maps = [outcomes(t) for t in range(2 * period)]
    start = np.zeros(size + 1)
    start[: ends[1]] = 1  # x and old
    one = np.eye(size + 1)[size]
    model = np.zeros(size + 1)
    model[: ends[0]] = 1 / (n if method.kinds["x"] is Kind.PER_WORKER else 1)
    moments = np.array([np.outer(start, start), np.outer(start, one) + np.outer(one, start), np.outer(one, one)])
    squares = []
    for t in range(ROUNDS * steps_per_round):
        if t % steps_per_round == 0:
            squares.append(moments @ model @ model)
        A, noise = np.split(maps[t if t < period else period + t % period], [size + 1], axis=2)
        moments = (A @ moments[:, None] @ A.mT).sum(axis=1)
        moments[2] += (noise @ noise.mT).sum(axis=0)
    return np.array(squares)


def largest_share(question, answer, seed):
    """The most that an instance reaches of the bound, over all k and some starts."""
    rng = np.random.default_rng(seed)
    sampled_means = any("its means are over them" in line for line in answer.assumptions)
    largest = 0.0
    for _ in range(INSTANCES):
        instance = instance_of(question, rng)
        squares = squared_models(question, instance, answer.steps_per_round, sampled_means)
        curvature = instance.curvatures.mean()
        for x in (0.0, -1.0, 1.0, 30.0):
            values, D = squares @ [x * x, x, 1], x * x
            if "mu" not in question.problem:
                values = np.append(0, curvature**2 * np.cumsum(values) / np.arange(1, ROUNDS + 1))
                D *= curvature / 2
            bounds = np.array([answer.bound(k, D) for k in range(len(values))])
            largest = max(largest, np.max(values / (bounds + 1e-9 * (1 + D))))  # the referee has doubles
    return largest
