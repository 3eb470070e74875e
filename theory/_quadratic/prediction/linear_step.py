"""One step of a method on a quadratic model, as linear forms in the state and in centred random draws.

A *mode* is an eigenvector of the mean Hessian.  The step is read at once on several curvatures, the *nodes*, and on all
*blocks*: the workers' mean, and their deviations from it.  A draw gets its variance in one of three ways:

1. The noise of a gradient at x* has a fixed one.
2. A worker's coin keeps v with the probability p.  That is ``p v`` plus a draw with the variance ``p (1 - p) E v^2``,
   which is a second moment on the same mode.
3. A compressor, and the noise that grows with the distance from x*, mix the modes.  Their variance is one number, the
   size of their input over all modes.  Such a path from an input to a draw is a *channel*.

``StepOnModel`` carries out the step on forms.  ``branches`` makes one for each outcome of the shared coins.
"""

from collections.abc import Callable, Iterator
from dataclasses import dataclass
from functools import cached_property
from typing import NamedTuple, NoReturn

import numpy as np

from verify_rates.errors import Nonlinear, NoPrediction, Unsupported
from verify_rates.solvers._tracing.graph import Hyper, State
from verify_rates.solvers.method import Method
from verify_rates.solvers.oracle import Compressor
from verify_rates.theory._quadratic.forms import OFFSET, STAR, Form, QuadraticWorld
from verify_rates.theory._quadratic.prediction.compression import Linearised, linearised, mask_of
from verify_rates.theory._quadratic.prediction.modes import Modes
from verify_rates.theory._quadratic.recursion import Recursion

FIXED = "noise at x*"  # the source of the fixed variances; each channel is a source too
POINTS = "sum of the gradients' points"  # a coordinate
MINIMISER = Form({STAR: 1}, {})
MOST_BRANCHES = 16  # ways in which the shared coins of a step may fall


@dataclass(frozen=True, eq=False)
class Setup:
    """All that a reading needs, apart from the hyper-parameters and the time.

    Attributes
    ----------
    recursion : it names the coordinates.
    uplink, downlink : the compressors of per-worker and of shared vectors.
    sampled : the size of a sample; None if every worker tosses its own coin.
    """

    recursion: Recursion
    modes: Modes
    uplink: Compressor | None
    downlink: Compressor | None
    sampled: int | None

    @property
    def method(self) -> Method:
        return self.recursion.method

    @cached_property
    def curvatures(self) -> np.ndarray:
        """(nodes + 1, 1).  The last one is the steepest worker's, and serves only to test stability."""
        return np.append(self.modes.curvatures, self.modes.model.steepest)[:, None]

    @cached_property
    def of_workers(self) -> Linearised:
        return self._linear(linearised, self.uplink)

    @cached_property
    def of_server(self) -> Linearised:
        return self._linear(linearised, self.downlink)

    @cached_property
    def mask(self) -> Linearised:
        return self._linear(mask_of, self.uplink)

    def _linear(self, read: Callable[[Compressor, int], Linearised], compressor: Compressor | None) -> Linearised:
        return Linearised(1.0, 0.0) if compressor is None else read(compressor, self.modes.model.d)

    @cached_property
    def models(self) -> tuple[str, ...]:
        """The coordinates that start at x0.  They are measured from x*."""
        return tuple(np.array(self.recursion.coordinates)[self.recursion.start_of_means > 0].tolist())

    @cached_property
    def state(self) -> State:
        """The fields as forms.  A queue is an array of them, so that a step may scale it."""
        fields = self.method.state(*(np.array(v) if isinstance(v, tuple) else v for v in self.recursion._state()))
        return fields._replace(**{name: getattr(fields, name) + MINIMISER for name in self.models})


class Coins(NamedTuple):
    """Draws that are the same centred coins times different forms.

    ``transfer[a, b]`` is the variance that block a gets from a second moment of 1 in block b.
    """

    inputs: dict[str, Form]  # by the name of the draw
    transfer: np.ndarray


class StepOnModel(QuadraticWorld):
    """One step, for one outcome of its shared coins.  The coins beyond ``script`` show tails.

    Attributes
    ----------
    odds : the chance of this outcome.
    values : the coordinates after the step.  A channel has one too, which keeps its last input.
    draws : for each draw, the variances (nodes, blocks) that it gets from each source.
    coins : the draws of the workers' coins, in the order of the step.
    channels : for each channel, the weights (nodes, blocks) with which the squares of its input add up.
    gradients : how many the step takes.
    """

    def __init__(self, setup: Setup, hyper: Hyper, t: int, script: tuple[bool, ...]) -> None:
        super().__init__(lam=setup.curvatures, mixing=setup.modes.mixing[1:], noisy=False)
        self.setup, self.modes, self.model = setup, setup.modes, setup.modes.model
        self.script, self.tosses, self.odds = script, 0, 1.0
        self.values = {POINTS: Form({POINTS: 1}, {POINTS: 1})}
        self.draws: dict[str, dict[str, np.ndarray]] = {}
        self.coins: list[Coins] = []
        self.channels: dict[str, np.ndarray] = {}
        self.gradients = 0
        self.sampled: dict[str, Form] = {}
        after = setup.method.step(setup.state, self, hyper, t)
        forms = [form for value in after for form in np.ravel(value)]
        self.values |= dict(zip(setup.recursion.coordinates, forms, strict=True))
        for name in setup.models:
            self.values[name] -= MINIMISER

    def refuse(self, word: str, why: str = "", error: type[Unsupported] = Unsupported) -> NoReturn:
        fault = "is not linear" if error is Nonlinear else "the quadratic model does not describe"
        raise NoPrediction(f"{self.setup.method.name} has no prediction, since its step uses {word}, which {fault}.")

    def delay(self, q: np.ndarray, v: Form) -> tuple[np.ndarray, Form]:
        items = np.array([*q, v])
        return items[1:], items[0]

    # --- draws ---

    def _draw(self, variances: dict[str, np.ndarray]) -> Form:
        name = f"draw {len(self.draws)}"
        self.draws[name] = variances
        return Form({name: 1}, {name: 1})

    def _channel(self, name: str, v: Form, weights: np.ndarray, variances: np.ndarray) -> Form:
        """A draw whose variances are multiplied by the weighted square of v."""
        if not variances.any():
            return Form({}, {})
        self.values[name], self.channels[name] = v, weights
        return self._draw({name: variances})

    # --- gradients ---

    def _own_gradient(self, x: Form) -> Form:
        """In the mean, the offset stands for the push of unequal Hessians."""
        return super().grad(x) + Form({OFFSET: 1}, {})

    def full_grad(self, x: Form) -> Form:
        self.gradients += 1
        self.values[POINTS] += Form(x.mean, x.dev or {}) - MINIMISER
        return self._own_gradient(x)

    def _noise(self, x: Form) -> Form:
        fixed = self._draw({FIXED: self.modes.total(self.model.noise) * self.modes.independent})
        return fixed + self._grown("noise of a gradient", x - MINIMISER)

    def _grown(self, name: str, distance: Form) -> Form:
        variances = self.modes.total(self.model.growth) * self.modes.independent
        return self._channel(name, distance, self.modes.typical(self.model.sensitivity), variances)

    def grad(self, x: Form) -> Form:
        return self.full_grad(x) + self._noise(x)

    def grad_pair(self, x: Form, y: Form) -> tuple[Form, Form]:
        noise = self._noise(y)
        return self.full_grad(x) + noise + self._grown("noise of a difference", x - y), self.full_grad(y) + noise

    def prox(self, v: Form, gamma: float) -> Form:
        v = Form(v.mean, v.dev or {})
        x = v - self._own_gradient(v) * (gamma / (1 + gamma * self.lam))
        return v - self.full_grad(x) * gamma

    # --- compression ---

    def _message(self, v: Form, compressor: Linearised, reads: np.ndarray, writes: np.ndarray) -> Form:
        variances = compressor.variance * self.modes.total(self.model.scatter) * writes
        name = f"message {sum(name.startswith('message') for name in self.channels)}"
        return v * compressor.factor + self._channel(name, v, reads, variances)

    def compress(self, v: Form) -> Form:
        modes = self.modes
        if v.dev is None:
            return self._message(v, self.setup.of_server, modes.is_mean, modes.is_mean)
        return self._message(v, self.setup.of_workers, np.ones_like(modes.mixing), modes.independent)

    def masked(self, v: Form) -> Form:
        """All workers share the mask, so it acts on the mean and on the deviations apart."""
        modes, is_deviation = self.modes, 1 - self.modes.is_mean
        mean = self._message(Form(v.mean), self.setup.mask, modes.is_mean, modes.is_mean)
        if v.dev is None:
            return mean
        shares = modes.independent * is_deviation * self.model.n / max(self.model.n - 1, 1)
        return Form(mean.mean, self._message(Form({}, v.dev), self.setup.mask, is_deviation, shares).dev)

    # --- coins ---

    def chance(self, p: float) -> bool:
        if p >= 1 or p <= 0:
            return bool(p >= 1)
        heads = self.tosses < len(self.script) and self.script[self.tosses]
        self.tosses += 1
        self.odds *= p if heads else 1 - p
        return heads

    def each(self, p: float, a: Form, b: Form) -> Form:
        return b + self._tossed(a - b, p, {})

    def sample(self, v: Form, p: float) -> Form:
        if any(np.any((v.dev or {}).get(name, 0)) for name in self.sampled):
            self.refuse("a sample of what was sampled already")
        return self._foreknown(v, p) + self._tossed(v, p, self.sampled)

    def _foreknown(self, v: Form, p: float) -> Form:
        """The expected product of a worker's centred coin with v, which may hold a mean over the same sample."""
        product = Form({}, {})
        for name, u in self.sampled.items():
            of_mean, of_deviations = p * (1 - p) * self._transfer()[0, [0, -1]]
            product += (Form(u.mean, {}) * of_mean + Form({}, u.dev) * of_deviations) * v.mean.get(name, 0)
        return product

    def _tossed(self, v: Form, p: float, inputs: dict[str, Form]) -> Form:
        """v on the workers whose coin shows heads.  ``inputs`` has the forms that these coins have multiplied."""
        if p >= 1:
            return v
        draw = self._draw({})
        inputs[next(iter(draw.mean))] = v
        self.coins.append(Coins(dict(inputs), p * (1 - p) * self._transfer()))
        return v * p + draw

    def _transfer(self) -> np.ndarray:
        """A sample of a fixed size has a constant sum, so only deviations disturb its mean."""
        modes, n = self.modes, self.model.n
        if not self.setup.sampled:
            return np.outer(modes.independent, np.ones_like(modes.mixing))
        to_mean = (1 - modes.is_mean) / (n - 1)
        transfer = np.outer(modes.independent * n / (n - 1), 1 - to_mean)
        transfer[0] = to_mean
        return transfer


def branches(setup: Setup, hyper: Hyper, t: int) -> Iterator[StepOnModel]:
    """The readings of step t, one for each outcome of its shared coins."""
    scripts: list[tuple[bool, ...]] = [()]
    for script in scripts:
        reading = StepOnModel(setup, hyper, t, script)
        scripts += [(*script, *[False] * tails, True) for tails in range(reading.tosses - len(script))]
        if len(scripts) > MOST_BRANCHES:
            raise Unsupported(f"a prediction takes steps whose coins fall in at most {MOST_BRANCHES} ways.")
        yield reading
