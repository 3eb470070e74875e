"""Exact errors of a step without random choices (*coins*), on the hard quadratics of a family (its *shapes*).

The step is ``z <- A z + noise``, where z has the constant 1, the workers' means, and their deviations from these.  Some
steps in a row (a *stretch*) have four parts: their matrix A, the covariance Q that their noise adds, the form O that
sums their errors from the state before them, and the sum w of the errors that their own noise causes.  Two join into

    A = A2 A1,   Q = Q2 + A2 Q1 A2',   O = O1 + A1' O2 A1,   w = w1 + w2 + trace(O2 Q1).

``_World`` carries out the step on linear forms, ``Linear`` reads its matrices, and ``_Runs`` joins them.  The errors of
a unit of start, noise and heterogeneity are multiplied by the *budgets*, the amounts of each that the class allows.
"""

import math
from functools import cached_property, partial, reduce
from typing import NamedTuple, NoReturn

import numpy as np

from verify_rates.errors import Unsupported
from verify_rates.solvers._tracing.graph import State
from verify_rates.theory._quadratic.forms import OFFSET, Form, MeasureWorld
from verify_rates.theory._quadratic.lower_bounds.family import Shape
from verify_rates.theory._quadratic.lower_bounds.question import OCTAVES, LowerBoundQuestion, Stretch
from verify_rates.theory._quadratic.recursion import Recursion, doubled
from verify_rates.theory._quadratic.spans import Times

DEVIATION = "deviation of "  # begins the name of a coordinate


class _World(MeasureWorld):
    """One step on all shapes.  A coefficient has a row for each shape, and may have a column for each step size."""

    def __init__(self, question: LowerBoundQuestion, shapes: list[Shape], is_odd: bool = False) -> None:
        m, b, h = np.array([shape[:3] for shape in shapes]).T[..., None]
        super().__init__(lam=m, mixing=question.mixing)
        self.name, self.delta = question.method.name, question.family.delta
        self.hessian = m, b, b, h
        messages = [one.message.conjugate() if one.alternates and is_odd else one.message for one in shapes]
        self.message = np.array(messages)[:, None]
        self.points: list[Form] = []  # of the gradients

    def refuse(self, word: str, why: str = "", error: type[Unsupported] = Unsupported) -> NoReturn:
        raise error(f"the explicit worst case does not cover {word}, which the step of {self.name} uses.")

    def full_grad(self, x: Form) -> Form:
        self.points.append(x)
        return _multiplied(x, *self.hessian) + Form({}, {OFFSET: 1})

    def _noise(self) -> Form:
        self.calls += 1
        return Form({f"noise {self.calls}": 1} if self.noisy else {}, {})

    def grad(self, x: Form) -> Form:
        return self.full_grad(x) + self._noise()

    def grad_pair(self, x: Form, y: Form) -> tuple[Form, Form]:
        noise = self._noise()
        return self.full_grad(x) + noise, self.full_grad(y) + noise

    def compress(self, v: Form) -> Form:
        """The real part of a contractive factor is contractive too, and it serves the server."""
        real, imaginary = self.message.real, self.message.imag
        return v * real if v.dev is None else _multiplied(v, real, -imaginary, imaginary, real)

    def optimum(self) -> Form:
        return Form({})


def _multiplied(v: Form, a: np.ndarray, b: np.ndarray, c: np.ndarray, d: np.ndarray) -> Form:
    """``[[a, b], [c, d]] (mean, deviation)``"""
    mean, deviation = Form(v.mean), Form(v.dev or {})
    return Form((mean * a + deviation * b).mean, (mean * c + deviation * d).mean)


class _Step(NamedTuple):
    """Rows over the coordinates: of the next state, and of the means and the deviations of the gradients' points."""

    matrix: np.ndarray
    covariance: np.ndarray
    means: np.ndarray
    deviations: np.ndarray


class Linear:
    """A method without coins, on the shapes of the family."""

    def __init__(self, question: LowerBoundQuestion) -> None:
        self.question = question
        self.recursion = Recursion(question.method, question.hyper)
        self.names = (OFFSET, *self.recursion.coordinates, *(DEVIATION + name for name in self.recursion.deviations))
        plain = question.family.shapes(has_own_points=False)
        worlds = question.round(lambda t: self.stepped(_World(question, plain), question.hyper.gamma, t)[0])
        self.shapes = question.family.shapes(any(x.dev for world, _ in worlds for x in world.points))

    @cached_property
    def state(self) -> State:
        def apart(form: Form) -> Form:
            return form if form.dev is None else Form(form.mean, {DEVIATION + name: 1 for name in form.dev})

        fields = self.recursion._state()
        return type(fields)(*(tuple(map(apart, one)) if isinstance(one, tuple) else apart(one) for one in fields))

    def stepped(self, world: _World, gamma: float | np.ndarray, t: Times | int) -> tuple[_World, list[Form]]:
        """The world after step t, and the new values of the coordinates."""
        step = self.question.method.program.source_for(world)
        after = step(self.state, world, self.question.hyper._replace(gamma=gamma), t)
        forms = [form for value in after for form in (value if isinstance(value, tuple) else (value,))]
        return world, [Form({OFFSET: 1}), *forms, *(Form(form.dev) for form in forms if form.dev is not None)]

    def rows(self, forms: list[Form], sizes: int, draws: int = 0) -> np.ndarray:
        """(shapes, step sizes, forms, coordinates and draws), of the means of the forms."""
        names = (*self.names, *(f"noise {call + 1}" for call in range(draws)))
        columns = {name: column for column, name in enumerate(names)}
        rows = np.zeros((len(self.shapes), sizes, len(forms), len(names)))
        for row, form in enumerate(forms):
            for name, coefficient in form.mean.items():
                rows[:, :, row, columns[name]] = coefficient
        return rows

    def step(self, gammas: np.ndarray, is_odd: bool, t: Times | int) -> _Step:
        try:
            world, forms = self.stepped(_World(self.question, self.shapes, is_odd), gammas, t)
        except TypeError, ValueError:
            if not np.ndim(gammas):
                raise
            alone = (self.step(gamma, is_odd, t) for gamma in gammas)  # the step needs its step size as a number
            return _Step(*(np.concatenate(parts, axis=1) for parts in zip(*alone, strict=True)))
        rows = partial(self.rows, sizes=np.size(gammas), draws=world.calls)
        matrix, noise = np.split(rows(forms), [len(self.names)], axis=-1)
        matrix[[shape.is_plain for shape in self.shapes], :, 1 + len(self.recursion.coordinates) :] = 0
        points = (world.points, [Form(x.dev or {}) for x in world.points])
        return _Step(matrix.copy(), noise @ noise.mT, *(rows(one)[..., : len(self.names)] for one in points))

    @cached_property
    def measure(self) -> np.ndarray:
        """(shapes, 1, 1, coordinates): the error is the square of this row times the state."""
        world = _World(self.question, self.shapes)
        world.noisy = False
        ((weight, form),) = self.question.measure(self.state, world, self.question.hyper).terms
        return self.rows([form * np.sqrt(weight)], 1)

    @cached_property
    def budgets(self) -> np.ndarray:
        """(blocks, shapes, 1): the squared distance at the start, the noise of the mean, and the heterogeneity."""
        family = self.question.family
        starts = [0 if shape.is_clipped else family.start(shape.mean) for shape in self.shapes]
        noises = [family.sigma2 / family.n * shape.is_plain for shape in self.shapes]
        return np.array([starts, noises, [family.zeta2] * len(starts)])[..., None]

    @cached_property
    def starts(self) -> np.ndarray:
        """(coordinates, 2): the start at the distance 1 without heterogeneity, and that at x* with it."""
        starts = np.zeros((len(self.names), 2))
        starts[1 : 1 + len(self.recursion.coordinates), 0] = self.recursion.start_of_means
        starts[0, 1] = 1
        return starts

    def runs(self, gammas: np.ndarray) -> _Runs:
        return _Runs(self, gammas)


class _Runs:
    """See :class:`.question.Runs`."""

    def __init__(self, linear: Linear, gammas: np.ndarray) -> None:
        self.linear, self.take = linear, linear.question.take
        steps = linear.question.round(partial(linear.step, gammas, False))
        even = odd = self._round(steps)
        if any(shape.alternates for shape in linear.shapes):
            odd = self._round(linear.question.round(partial(linear.step, gammas, True)))
        self.rounds = even, odd
        self.budgets = np.repeat(linear.budgets, len(gammas), axis=-1)
        if clipped := [place for place, shape in enumerate(linear.shapes) if shape.is_clipped]:
            on_clipped = [(_Step(*(part[clipped] for part in step)), count) for step, count in steps]
            reach = _reach(even[0][clipped], on_clipped, linear.question.family.n)
            couplings = np.array([linear.shapes[place].coupling for place in clipped])[:, None]
            self.budgets[-1, clipped] /= (1 + couplings * reach) ** 2

    def _round(self, steps: list[tuple[_Step, int]]) -> Stretch:
        def counted(matrix: np.ndarray, covariance: np.ndarray) -> Stretch:
            """With the error before it as its sum."""
            form = self.linear.measure.mT @ self.linear.measure
            return matrix, covariance, form + np.zeros_like(matrix), np.zeros((*matrix.shape[:2], 1, 1))

        def alone(step: _Step) -> Stretch:
            return counted(*step[:2]) if self.take == "mean_of_steps" else step[:2]

        round = reduce(self.joined, (doubled(self.joined, alone(step), count) for step, count in steps))
        return counted(*round) if self.take == "mean" else round

    def joined(self, first: Stretch, second: Stretch) -> Stretch:
        (A1, Q1, *sums1), (A2, Q2, *sums2) = first, second
        moved = A2 @ A1, Q2 + A2 @ Q1 @ np.ascontiguousarray(A2.mT)
        if not sums1:
            return moved
        (O1, w1), (O2, w2) = sums1, sums2
        return *moved, O1 + np.ascontiguousarray(A1.mT) @ O2 @ A1, w1 + w2 + (O2 * Q1).sum((-2, -1), keepdims=True)

    def errors(self, stretch: Stretch) -> np.ndarray:
        (A, Q, *sums), starts, row = stretch, self.linear.starts, self.linear.measure
        if sums:
            without_noise, noise = (starts * (sums[0] @ starts)).sum(axis=-2), sums[1]
        else:
            without_noise, noise = (row @ A @ starts)[..., 0, :] ** 2, row @ Q @ row.mT
        errors = np.stack([without_noise[..., 0], noise[..., 0, 0], without_noise[..., 1]])
        return np.where(self.budgets > 0, errors * self.budgets, 0)


def _reach(round: np.ndarray, steps: list[tuple[_Step, int]], n: int) -> np.ndarray:
    """(shapes, step sizes): no gradient is taken further from x*, in a run from x* with the heterogeneity 1."""
    largest_sign = math.sqrt((n - n // 2) / (n // 2))
    box, reach = _box(round), np.zeros(round.shape[:2])
    for step, count in steps:
        power = step.matrix
        for _ in range((count - 1).bit_length()):
            box, power = np.maximum(box, abs(power) @ box), power @ power
        points = (abs(step.means) + largest_sign * abs(step.deviations)) @ box
        box, reach = abs(step.matrix) @ box, np.maximum(reach, points.max(axis=(-2, -1), initial=0))
    return np.where(np.isnan(reach), np.inf, reach)


def _box(round: np.ndarray) -> np.ndarray:
    """A bound on each coordinate at the starts of all rounds: the sum of its changes.

    By the Cauchy-Schwarz inequality, k changes add up to at most the root of k times the sum of their squares.
    """
    start = np.eye(round.shape[-1], 1)
    change = round @ start - start
    box, squares, power = start + abs(change), change @ change.mT, round
    for octave in range(OCTAVES):
        later = power @ squares @ power.mT
        box = box + np.sqrt(2.0**octave * abs(later.diagonal(axis1=-2, axis2=-1)))[..., None]
        squares, power = squares + later, power @ power
    return box
