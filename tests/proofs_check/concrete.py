"""The checker's unknown vectors, with concrete values on a small probability space.

A concrete vector is an array.  Its first axis holds what is settled at random before the round, such as matrices and
masks.  One axis for each draw follows, and then the workers and the entries.  All outcomes of an axis are equally
likely, so expectations are exact means.  What a call does is written here a second time, in NumPy.
"""

import itertools
from collections.abc import Callable
from dataclasses import dataclass, field
from fractions import Fraction
from typing import NamedTuple

import numpy as np

from verify_rates.proofs_check._checker.algebra.vectors import BOTH, DEVIATION, MEAN, OWN, Form, added, deviation_of
from verify_rates.proofs_check._checker.conditions.sums import Run
from verify_rates.proofs_check._checker.steps.directed_graphs import DIRECTED_WORDS
from verify_rates.proofs_check._checker.steps.problem import CONSTANTS, Problem
from verify_rates.proofs_check._checker.steps.scripts import ALL_WORDS, GRADIENTS, MIXINGS, SAMPLES, Script
from verify_rates.proofs_check._checker.steps.summed_round import Summed

WORKERS, ENTRIES, DRAWS = 3, 4, 4
ROUNDING = 1e-9  # a vector has entries of the size 1, and passes through some dozen operations in doubles
SIGMA = 0.5
SIGNS = np.array(list(itertools.product((-1.0, 1.0), repeat=WORKERS)))


def on_axis(axis, outcomes):
    """Outcomes that give each worker a number, as a factor of concrete vectors."""
    shape = [1] * (1 + DRAWS)
    shape[axis] = len(outcomes)
    return np.reshape(outcomes, (*shape, -1, 1))


def fixed(entries):
    return np.broadcast_to(entries, (WORKERS, ENTRIES)).reshape(*[1] * (1 + DRAWS), WORKERS, ENTRIES)


def mean(v):
    return np.broadcast_to(v.mean(-2, keepdims=True), v.shape)


def side_of(v, side):
    return mean(v) if side == MEAN else v - mean(v)


def size(v):
    return np.linalg.norm(v, axis=-1, keepdims=True)


def unit(v):
    return v / np.maximum(size(v), 1e-300)


def inner(u, v):
    return float((u * v).sum(-1).mean())


def known_after(v, draws):
    """The expectation of v given what is settled, and so many draws."""
    return v.mean(tuple(range(1 + draws, 1 + DRAWS)), keepdims=True)


def in_block(v, block):
    """The settled part of v, or its martingale difference for one draw."""
    return known_after(v, 0) if block < 2 else known_after(v, block - 1) - known_after(v, block - 2)


def polar(v):
    left, _, right = np.linalg.svd(v.reshape(*v.shape[:-1], 2, 2))
    return (left @ right).reshape(v.shape)


def perron_vector(matrix):
    """The one that the matrix keeps, with the mean 1, as a column."""
    return WORKERS * np.linalg.matrix_power(matrix, 1024)[:, :1]


OPERATORS = {
    "sign": np.sign,
    "normalise": unit,
    "polar": lambda v, rows: polar(v),
    "on_ball": lambda v: v / np.maximum(size(v), 1),
    "on_box": lambda v: np.clip(v, -1, 1),
    "robust_mean": lambda v, kappa: mean(v) + np.sqrt(float(kappa) * mean(size(v - mean(v)) ** 2)) * unit(mean(v)),
    "share": lambda v: v * np.clip(1 / 2 + 3 * mean(v) * np.roll(v, 1, -1), 0, 1),  # it reads the others' draws
}


class Function(NamedTuple):
    """The function of each worker.  An operator has no value, and only a function with corners needs a prox."""

    gradient: Callable
    value: Callable | None = None
    prox: Callable | None = None


@dataclass
class Case:
    """A problem as a certificate states it, the calls of one round, and concrete things that meet the statement.

    Register 1 is a shared point, and register 2 a point of each worker.
    """

    problem: dict
    steps: list
    functions: list
    minimiser: np.ndarray
    constants: dict = field(default_factory=dict)  # the true values of errors, beside those that are measured
    measure: list = field(default_factory=list)
    matrices: list = field(default_factory=list)  # of each new matrix: its outcomes
    one_matrix: bool = False
    in_letters: bool = False
    local_steps: int = 0
    curvature_of_noise: float = 0


def script_of(calls, vectors=()):
    return Script({"calls": calls, "vectors": list(vectors), "forms": []}, 2, (*ALL_WORDS, "value", "perron_mean"))


class Concrete(Run):
    """A run of the checker, and a value for each of its unknowns.

    Each call gives one equation between a vector of the checker and a concrete one.  If that vector has no new
    unknown, the equation is a claim of the checker, such as the linearity of gossip, and it is asserted.
    """

    def __init__(self, case, seed):
        fields = {"L": "1", "mu": "0", "n": str(WORKERS), "mixing": None, **dict.fromkeys(CONSTANTS), **case.problem}
        problem = Problem(fields, {"L": Fraction(1)} if case.in_letters else None)
        problem.one_matrix = case.one_matrix
        steps = [step if isinstance(step, Script) else script_of(step) for step in case.steps]
        problem.note_calls(steps)
        super().__init__(problem)
        self.case, self.details, self.known = case, {}, {}
        self.true = {"1": 1.0, "G2": 0.0, "sigma2": 0.0, **case.constants}
        self.matrices = iter(case.matrices)
        self.W = next(self.matrices, None) if case.one_matrix or not problem.consensus else None
        self._start(np.random.default_rng(seed))
        if case.local_steps:
            self.local = steps[0]
            steps = [Summed(steps, [1, 0], Fraction(case.local_steps), 1 - Fraction(1, case.local_steps)).script]
        for step in steps:
            self.run(step, self.places, is_step=True)
        self.end_round()
        self.calls_of_steps = len(self.calls)
        self.run(script_of(case.measure), self.places)
        self.drawn = 0
        for number, made in enumerate(self.calls):
            self._answer(number, *made)

    def call(self, word, v, function=OWN, step_size=0):
        self.details[len(self.calls)] = function, float(step_size)
        return super().call(word, v, function, step_size)

    # --- values ---

    def of(self, v):
        parts = (float(c) * self.known[side, k] for side in BOTH for k, c in v[side].items())
        return sum(parts, fixed(0.0))

    def bind(self, v, concrete):
        for side in BOTH:
            missing = [k for k in v[side] if (side, k) not in self.known]
            given = sum((float(c) * self.known[side, k] for k, c in v[side].items() if k not in missing), fixed(0.0))
            rest = side_of(concrete, side) - given
            if missing:
                (k,) = missing
                self.known[side, k] = rest / float(v[side][k])
            else:
                assert np.abs(rest).max() < ROUNDING, "the checker takes two vectors to be equal that are not"

    def value_at(self, point):
        x, _, function = self.points[point]
        value = self.case.functions[function].value
        return float(value(self.of(x)).mean() - value(self.case.minimiser).mean())

    def terms_of(self, fact):
        """The summands of the left side, and those of the right side with a minus sign."""
        self._bind_operators()
        terms = []
        for factor, u, v, sides, block in fact.products:
            for side in sides:
                pair = [side_of(self.of(one), side) for one in (u, v)]
                if block is not None:
                    pair = [in_block(one, block) * (block >= 2 or block == side) for one in pair]
                if len(fact.products) == 1 and u != v:  # as two squares, so that its size shows where it is 0
                    terms += [float(factor) * sign * inner(*[pair[0] + sign * pair[1]] * 2) / 4 for sign in (1, -1)]
                else:
                    terms.append(float(factor) * inner(*pair))
        terms += [float(c) * self.value_at(point) for c, point in fact.values if c]
        true = self.true | {"sigma2^2": self.true["sigma2"] ** 2}
        return terms + [-float(c) * true[name] for name, c in fact.charges.items()]

    # --- the start ---

    def _start(self, rng):
        case = self.case
        self.bind(self.origin, case.minimiser)
        if self.problem.convex:
            self._bind_minimiser()
        distance = self.unknown(sides=(MEAN,))
        self.places = [added((1, self.origin), (1, distance)), self.unknown()]
        self.bind(distance, fixed(rng.normal(size=ENTRIES)))
        self.bind(self.places[1], fixed(rng.normal(size=(WORKERS, ENTRIES))))
        self.initial = Form([], [(1, distance)])
        self.true["D"] = inner(self.of(distance), self.of(distance))

    def _bind_minimiser(self):
        case, count = self.case, len(self.case.functions)
        gradients = [function.gradient(case.minimiser) for function in case.functions]
        for k in sorted(range(count), key=lambda k: sum(map(len, self.points[k].g))):
            self.bind(self.points[k].g, gradients[k])
        total = sum(gradients[k] for k in self.problem.objective)
        self.true["zeta2_star"] = inner(total, total)
        if self.own_minimiser:
            x = case.minimiser
            for _ in range(400):
                x = x - case.functions[OWN].gradient(x)
            self.bind(self.points[self.own_minimiser].x, x)

    # --- what the calls do ---

    def _draw(self, outcomes):
        self.drawn += 1
        return on_axis(self.drawn, outcomes)

    def _answer(self, number, word, v, change):
        x = self.of(v)
        function, step_size = self.details.get(number, (OWN, 0))
        if word in (*GRADIENTS, "value"):
            self._answer_gradient(number, word, v, function, change)
        elif word == "prox":
            self.bind(change, self.case.functions[function].prox(x, step_size) - x)
        elif word in MIXINGS:
            self.W = next(self.matrices) if word == "new_gossip" else self.W
            mixed = np.reshape(self.W, (-1, *[1] * DRAWS, WORKERS, WORKERS)) @ x
            self.bind(change, mixed - mean(x))
        elif word in DIRECTED_WORDS:
            self._answer_directed(number, word, x, change)
        elif word in SAMPLES:
            self._answer_sample(word, x, step_size, change)
        elif word == "masked":
            kept = np.eye(ENTRIES).reshape(ENTRIES, *[1] * (DRAWS + 1), ENTRIES)
            self.bind(change, (kept - 1) * side_of(x, DEVIATION))
        elif word in ("compress", "compress_shared"):
            self._answer_compression(x, word == "compress_shared", change)
        elif word == "operate":
            self._answer_operator(number)
        elif word == "free":
            gradient = self.of(self.points[-1].g)
            self.bind(change, gradient + np.roll(gradient, 1, -1) / 2)
        elif word == "local_grad":
            self._answer_local_steps(number, x, change)
        elif word == "local_rest":
            self.bind(change, self.after_local_steps[1])
        else:
            assert word == "require"

    def _answer_gradient(self, number, word, v, function, change):
        x = self.of(v)
        exact = self.case.functions[function].gradient(x)
        self.bind(self.points[self.point(v, function)].g, exact)
        if number < self.calls_of_steps and function == OWN:
            self.true["G2"] = max(self.true["G2"], float((size(exact) ** 2).mean(-2).max()))
        if word == "grad":
            self.signs = self._draw(SIGNS)
        if word == "same_grad":
            for point, noise in self.noises[number].items():
                self.bind(noise, self._noise_at(self.of(self.points[point].x)))
        if word in ("grad", "same_grad"):
            self.bind(change, self._noise_at(x) * self._growth(x, exact))
            self.true["sigma2"] = max(self.true["sigma2"], float(size(self._noise_at(x)).max() ** 2))

    def _growth(self, x, g):
        """The factor that takes a noise of the size SIGMA to its bound at the point x with the gradient g."""
        if smoothness := float(self.problem.constants.get("expected_smoothness", 0)):
            f, star = self.case.functions[OWN], self.case.minimiser
            above_tangent = f.value(x) - f.value(star) - (f.gradient(star) * (x - star)).sum(-1)
            shares = WORKERS * (np.arange(WORKERS) == 0)  # one worker has all the noise at x*
            return np.sqrt(shares + 2 * smoothness * above_tangent / SIGMA**2)[..., None]
        return np.sqrt(1 + float(self.problem.constants.get("noise_growth", 0)) * (size(g) / SIGMA) ** 2)

    def _noise_at(self, x):
        """Its direction follows the worker's own point.  With a curvature, it is the gradient of a random parabola."""
        if self.case.curvature_of_noise:
            return self.signs * (self.case.curvature_of_noise * x + SIGMA)
        return self.signs * SIGMA * unit(self.case.functions[OWN].gradient(x) + 0.01)

    def _answer_directed(self, number, word, x, result):
        """The case has the matrices of pull and of push.  The checker's own maps U and V get their values too."""
        R, C = self.case.matrices
        u, v = perron_vector(R.T), perron_vector(C)
        concrete = {"pull": R @ x, "push": C @ x, "perron_mean": mean(u * x)}[word]
        self.bind(deviation_of(result), side_of(concrete, DEVIATION))
        for checkers, own in ((self.graph.U, lambda d: mean(u * d)), (self.graph.V, lambda s: (v - 1) * s)):
            for argument, image in checkers.known.values():
                unknowns = {(side, k) for side in BOTH for k in argument[side]}
                if not unknowns <= self.known.keys():
                    break
                self.bind(image, own(self.of(argument)))
        self.bind(result, concrete)
        if of_overlap := self.directed[number].bounds.get(5):
            (_, off_middle), (_, s) = of_overlap
            self.bind(off_middle, ((u * v).mean() - float(sum(self.problem.directed.overlap)) / 2) * self.of(s))

    def _answer_sample(self, word, x, p, change):
        """One of the three workers is drawn, or each with the probability 1/3."""
        if word == "sample":
            independent = list(itertools.product((1.0, 0.0, 0.0), repeat=WORKERS))
            self.chosen = self._draw(np.eye(WORKERS) if self.problem.sampled else independent)
        self.bind(change, (self.chosen - p) * x)

    def _answer_compression(self, x, is_shared, change):
        constants = self.problem.of_compressor(is_shared)
        if "omega" in constants:
            signs = self._draw([[-1.0], [1.0]] if is_shared else SIGNS)
            self.bind(change, signs * float(constants["omega"]) ** 0.5 * x)
        elif "delta" in constants:
            self.bind(change, float(1 - constants["delta"]) ** 0.5 * np.roll(x, 1, -1))
        else:
            self.bind(change, unit(x) * self.true["Delta2"] ** 0.5)

    def _answer_operator(self, number):
        (name, *numbers), _, slots = self.operated.uses[number, 0]
        x = self.of(slots.v)
        if name == "add_noise":
            self.bind(slots.u, x + self._draw(SIGNS) * float(numbers[0]))
        else:
            self.bind(slots.u, OPERATORS[name](x, *numbers))

    def _bind_operators(self):
        """A condition may add the use of an operator at the argument without its noise."""
        for (_, role), ((name, *numbers), _, slots) in self.operated.uses.items():
            if role and (MEAN, min(slots.u[MEAN])) not in self.known:
                self.bind(slots.u, OPERATORS[name](self.of(slots.v), *numbers))

    def _answer_local_steps(self, number, start, result):
        """All noises of the round are one draw, and the index J of each worker is the next."""
        H, gradient = self.case.local_steps, self.case.functions[OWN].gradient
        all_signs = np.array(list(itertools.product(SIGNS, repeat=H)))
        self.drawn += 1
        state, points, noises = [self.of(place) for place in self.places], [], []
        for j in range(H):
            points.append(state[0])
            g = gradient(state[0])
            noises.append(on_axis(self.drawn, all_signs[:, j]) * SIGMA * unit(g) * self._growth(state[0], g))
            registers = [None, *state, g + noises[-1]]
            state = [sum(float(c) * registers[k] for k, c in row[MEAN].items()) for row in self.local.vectors]
        index = self._draw(list(itertools.product(range(H), repeat=WORKERS)))
        at_index = sum((index == j) * point for j, point in enumerate(points))
        self.after_local_steps = state
        self.true["sigma2"] = SIGMA**2
        self.true["G2"] = max(float((size(gradient(x)) ** 2).mean(-2).max()) for x in points)

        u, _, noise, _ = self.drifts[number]
        self.bind(self.points[self.point(self.calls[number].argument)].g, gradient(start))
        self.bind(noise, sum(noises) / H)
        self.bind(result, sum(map(gradient, points)) / H + sum(noises) / H)
        self.bind(u, at_index - start)
        self.bind(self.local_gradient, gradient(at_index))
