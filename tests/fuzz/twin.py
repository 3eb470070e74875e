"""Random steps on a finite probability space, beside the prover's unknowns.

All outcomes are spelled out.  It tests every condition, every linear relation, and the claimed independence.
An array has the axes (matrices, draw 0, ..., draw 3, worker, coordinate).
"""

import collections
import itertools
import random
from dataclasses import replace
from fractions import Fraction

import numpy as np

from verify_rates.errors import Unsupported
from verify_rates.solvers._operators.builtin_operators import robust_mean
from verify_rates.theory._symbolic.assumptions.inputs import setting_of
from verify_rates.theory._symbolic.scripts.nonlinear_writer import NonlinearWriter
from verify_rates.theory._symbolic.scripts.points import _as_condition
from verify_rates.theory._symbolic.scripts.random_round import RandomRound
from verify_rates.theory._symbolic.scripts.script import Word

DRAWS, DIMENSION = 4, 4
ONES = (1,) * (1 + DRAWS)
CONDITION_ATOL, VECTOR_ATOL = 1e-8, 1e-5
RARE = 0.2  # the probability of the larger side of the noise


def mean(v):
    return v.mean(axis=-2, keepdims=True) + 0 * v


def operated(name, v):
    """The unit ball, the unit box, and an attack on a mean with kappa = 1/4."""
    if name == "robust_mean":
        reach = np.sqrt(mean(((v - mean(v)) ** 2).sum(axis=-1, keepdims=True)) / 4 / DIMENSION)
        return mean(v) + reach * np.cos(v[..., :1, :])
    return np.clip(v, -1, 1) if name == "on_box" else v / np.maximum(1, np.linalg.norm(v, axis=-1, keepdims=True))


class Real:
    """The words on all outcomes at once.  A gradient is 0.9-Lipschitz, and its noise adds at most 0.4 sigma to that."""

    def __init__(self, setting, seed, matrices):
        self.setting, self.n, self.matrices = setting, setting.n, matrices
        self.shift = np.random.default_rng(seed).normal(size=(self.n, DIMENSION))
        self.weights = [np.full(len(matrices[0]), 1 / len(matrices[0]))]
        self.mask, self.sign, self.step = None, None, -1

    def coins(self, p, size=None, shared=False):
        rows = [b for b in itertools.product((0, 1), repeat=1 if shared else self.n) if size in (None, sum(b))]
        b = np.array(rows, float)
        weights = (p**b * (1 - p) ** (1 - b)).prod(axis=1)
        shape = [*ONES, b.shape[1], 1]
        shape[len(self.weights)] = len(b)
        self.weights.append(weights / weights.sum())
        return b.reshape(shape)

    def full_grad(self, x):
        return 0.5 * np.sin(x + self.shift) + 0.4 * x + self.shift

    def noise(self, x, is_new=True):
        if is_new:
            self.sign = (self.coins(RARE) - RARE) / (RARE * (1 - RARE)) ** 0.5
        return self.sign * np.cos(0.8 * x + self.shift) * (float(self.setting.sigma2) / DIMENSION) ** 0.5

    def compress(self, v, shared):
        if self.setting.omega:
            return v * self.coins(0.5, shared=shared) * 2
        size = abs(v) + 1e-9 * np.arange(DIMENSION)
        return v * (size >= np.sort(size)[..., 2:3])

    def gossip(self, v):
        return self.matrices[self.step].reshape(-1, *ONES[1:], self.n, self.n) @ v

    def given(self, v, axes):
        """The expectation given the first axes."""
        for axis in range(axes, len(self.weights)):
            if v.shape[axis] > 1:
                v = np.expand_dims(np.tensordot(self.weights[axis], v, (0, axis)), axis)
        return v

    def part(self, v, block):
        return self.given(v, 1) if block < 2 else self.given(v, block) - self.given(v, block - 1)

    def product(self, u, v):
        return self.given((u * v).sum(axis=-1, keepdims=True), 0).mean()


class Twin(RandomRound):
    """Gives every unknown the value that the real words imply."""

    def __init__(self, setting, real):
        self.real, self.values = real, {}
        super().__init__(setting)
        self.values[0] = np.zeros((*ONES, real.n, DIMENSION))

    def of(self, v):
        total = self.values[0] + sum(float(c) * mean(self.values[k]) for k, c in v.mean.items())
        return total + sum(float(c) * (self.values[k] - mean(self.values[k])) for k, c in v.dev.items())

    def bind(self, v, value):
        for k in {*v.mean, *v.dev} - self.values.keys():
            self.values[k] = self.values[0]
            self.values[k] = (value - self.of(v)) / float(v.mean.get(k) or v.dev[k])
        assert abs(self.of(v) - value).max() < VECTOR_ATOL, "a linear relation is false"
        return v

    def _new_gradient(self, at, function):
        return self.bind(super()._new_gradient(at, function), self.real.full_grad(self.of(at)))

    def _mixed(self, call, v):
        return self.bind(super()._mixed(call, v), self.real.gossip(self.of(v)))

    def _sampled(self, call, v):
        return self.bind(super()._sampled(call, v), (self.real.mask - float(self.sample.p)) * self.of(v))

    def answer(self, call, v):
        real = self.real
        real.step += call.word is Word.NEW_GOSSIP
        if call.word is Word.SAMPLE:
            real.mask = real.coins(float(call.p), self.setting.sampled)
        is_compressed = call.word in (Word.COMPRESS, Word.COMPRESS_SHARED)
        if is_compressed and not (v.mean or v.dev):
            raise Unsupported("it draws nothing")
        result = super().answer(call, v)
        if call.word in (Word.GRAD, Word.SAME_GRAD):
            self.bind(result, real.full_grad(self.of(v)) + real.noise(self.of(v), is_new=call.word is Word.GRAD))
        for applied in self.operator_calls._applied.values() if call.operator else ():
            self.bind(applied.result, operated(applied.operator.name, self.of(applied.slots[0])))
        if is_compressed:
            self.bind(result, real.compress(self.of(v), call.word is Word.COMPRESS_SHARED))
        return result


class Direct:
    """A step's words on arrays, without the prover."""

    def __init__(self, real):
        self.real, self.mask, self.mixed = real, None, False
        self.full_grad = real.full_grad
        self.mean = self.spread = mean
        self.gathered = lambda v: v

    def grad(self, x):
        return self.full_grad(x) + self.real.noise(x)

    def grad_pair(self, x, y):
        return self.grad(x), self.full_grad(y) + self.real.noise(y, is_new=False)

    def compress(self, v):
        return self.real.compress(v, False)

    def clip(self, v, c):
        return c * operated("on_box", v / c)

    def rescale(self, v, low, high):
        return high * operated("on_ball", v / high)

    def operate(self, v, name, more, numbers):
        return operated(name, v)

    def gossip(self, v):
        self.real.step += not self.mixed
        self.mixed = True
        return self.real.gossip(v)

    def sample(self, v, p):
        if self.mask is None:
            self.mask = self.real.coins(float(p), self.real.setting.sampled)
        return self.mask * v

    def each(self, p, a, b):
        return b + (self.sample(a - b, p) if self.real.setting.sampled else self.real.coins(float(p)) * (a - b))


def step(w, places, seed, p, setting, draws):
    """A random step.  It returns the new places, and the number of draws that are left."""
    pick, pool, has_sample = random.Random(seed), list(places), False

    def some():
        return pool[-1] * pick.choice([1, -1, 2]) + pick.choice(pool) * pick.choice([0, 0.5, -0.25])

    def pair(v):
        first, second = w.grad_pair(v, pick.choice(pool))
        pool.append(first)
        return second

    words = {
        "grad": w.grad,
        "pair": pair,
        "full_grad": w.full_grad,
        "mean": lambda v: w.spread(w.mean(v)),
        "compress": w.compress,
        "gossip": w.gossip,
        "sample": lambda v: w.sample(v, p),
        "each": lambda v: w.each(p, v, pick.choice(pool)),
    }
    if setting.d:
        words["clip"] = lambda v: w.clip(v, 3)
        words["rescale"] = lambda v: w.rescale(v, 0, 4)
        words["robust"] = lambda v: w.spread(robust_mean(w, v, 0.25))
    for name in pick.choices([*words, "sample", "gossip"], k=pick.randint(3, 7)):
        is_sample = name == "sample" or (name == "each" and bool(setting.sampled))
        cost = (
            not has_sample if is_sample else name in ("grad", "pair", "each") or (name == "compress" and setting.omega)
        )
        if draws >= bool(cost):
            draws, has_sample = draws - bool(cost), has_sample or is_sample
            pool.append(words[name](some() if pick.random() < 0.6 else pick.choice(pool)))
    return [some() for _ in places], draws


def trial(seed, nonlinear=False):
    """The kinds of the conditions that were tested.  AssertionError for one that is false."""
    pick, gen = random.Random(seed), np.random.default_rng(seed)
    n, steps, symmetric = pick.choice([1, 2, 2, 3, 3]), pick.choice([1, 2, 2]), pick.random() < 0.4
    size = pick.randint(1, n - 1) if n > 1 and pick.random() < 0.5 else None
    p = Fraction(size, n) if size else Fraction(pick.choice(["1/100", "1/3", "1/2", "99/100"]))
    setting = setting_of("smooth", 1, 0, n, pick.choice([{"delta": 0.5}, {"omega": 1}]), None, None, None, random=True)
    sigma = Fraction(pick.choice([1, 2, 6]), 2)
    setting = replace(setting, sigma2=sigma**2, sampled=size, sampled_means=False, consensus=Fraction(1))
    setting = replace(setting, L_sample=1 + sigma * 2 / 5, d=DIMENSION if nonlinear else None)
    swaps = np.array([np.eye(n)[list(order)] for order in itertools.permutations(range(n))])
    matrices = np.tensordot(gen.dirichlet(np.full(len(swaps), 0.4), (steps, 2)), swaps, 1)
    if symmetric:
        matrices = (matrices + matrices.mT) / 2
        setting = replace(setting, mixing=(Fraction(-1), Fraction(1)))
    seeds = [2 * seed + t + 10**9 for t in range(steps)]
    scripts, draws = [], DRAWS
    for of_step in seeds:
        writer = NonlinearWriter(setting, [False, False], noisy=True)
        places, draws = step(writer, writer.places, of_step, p, setting, draws)
        scripts.append(writer.script(places))
    product = np.eye(n) - 1 / n + np.zeros((2, 1, 1))
    for t in range(sum(call.word is Word.NEW_GOSSIP for script in scripts for call in script.calls)):
        product = matrices[t] @ product
    left = np.linalg.eigvalsh((product.mT @ product).mean(axis=0))[-1]
    setting = replace(setting, consensus=1 - Fraction(left) or Fraction(1, 10**30))

    real, other = Real(setting, seed, matrices), Real(setting, seed, matrices)
    world = Twin(setting, real)
    direct = list(gen.normal(size=(2, *ONES, n, DIMENSION)))
    places, draws = [world.bind(world.unknown(), v) for v in direct], DRAWS
    for of_step, script in zip(seeds, scripts, strict=True):
        places = world.run(script, places)
        direct, draws = step(Direct(other), direct, of_step, p, setting, draws)
    world.end_round()
    for u, v in zip(places, direct, strict=True):
        assert abs(world.of(u) - v).max() < VECTOR_ATOL, "the script is another step"
    check_independence(world, real)
    return check_conditions(world, real, setting)


def check_conditions(world, real, setting):
    tables = collections.defaultdict(dict)
    conditions = [
        *world.conditions,
        *world.matrix_conditions,
        *map(_as_condition, world.operator_calls.inequalities(9)),
    ]
    for one in conditions:

        def side(v, block=one.block):
            return world.of(v) if block is None else real.part(world.of(v), block)

        value = sum(float(c) * real.product(side(u), side(v)) for c, u, v in one.form.terms)
        value -= float(one.size * getattr(setting, one.letter, 1)) if one.letter else 0
        if one.entry:
            tables[one.matrix, one.block][one.entry] = value
        else:
            assert (value if one.signed else abs(value)) < CONDITION_ATOL, one.name
    for key, entries in tables.items():
        table = np.zeros((1 + max(j for _, j in entries),) * 2)
        for entry, value in entries.items():
            table[entry] = value
        assert np.linalg.eigvalsh(table + table.T)[-1] < CONDITION_ATOL, key
    return {one.name[0] for one in conditions}


def check_independence(world, real):
    origins = {k: one for side in world.past.origins for k, one in side.items() if k in world.values}
    for t, draw in enumerate(world.past.draws):
        local = []
        for k, origin in origins.items():
            part = real.part(world.values[k], t + 2)
            if not (origin.seen.own > t if origin.draw is None else origin.draw == t):
                assert abs(part).max() < VECTOR_ATOL, f"unknown {k} depends on draw {t}"
            elif origin.seen.everyone <= t and not draw.shared:
                local.append(part)
            if origin.draw is not None:
                assert abs(real.part(world.values[k], 1)).max() < VECTOR_ATOL, f"unknown {k} is not centred"
        for u, v in itertools.combinations_with_replacement(local, 2):
            excess = real.n * real.product(mean(u), mean(v)) - real.product(u, v)
            assert abs(excess) < VECTOR_ATOL / 10, f"draw {t} is not local"
