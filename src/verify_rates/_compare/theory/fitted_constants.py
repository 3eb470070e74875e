"""Sharpen a theorem's constants for the step size at hand, and tune the step size and the batch with these.

A theorem's constants must hold at its longest step, and its limit is a power of 2.  Both differ from method to method
by the luck of a search.  So times that are to be compared come from its proof, solved again with the problem's numbers
in place of its symbols, such as L and sigma2 (``_lyapunov/fitted_constants.py``).
Each number is rounded so that the class grows, and the independent checker accepts every bound.

``Fitter.best`` begins at the settings and the step size that the theorem prefers.  It then changes gamma, the batches
B, or both, for as long as that saves time.  H, tau and delta stay.  All step sizes lie on one grid, so the networks
share most of their proofs.  ``Fitter.sharpened`` hands the best choice to the search of ``guarantee``.

Each proof gives ``error after k rounds <= start * factor^k + floor``, or ``start/k + floor`` without a linear rate.
The floor comes from noise and heterogeneity, so a shorter step or a larger batch lowers it.  The result is a
``Promise``: a step size, and the steps that provably reach eps.  A ``Choice`` has the values of H, tau, delta and B.
"""

from __future__ import annotations

import math
from collections.abc import Iterator, Mapping
from contextlib import suppress
from dataclasses import dataclass, replace
from decimal import ROUND_CEILING, ROUND_FLOOR
from typing import NamedTuple, cast

import sympy as sp

from verify_rates._compare.theory.bounded_method import BoundedMethod
from verify_rates._compare.theory.promises import Promise
from verify_rates._compare.theory.rates import setup_of
from verify_rates._guarantees.assumptions import Arguments, ClassOfRun, noise_at_minimiser
from verify_rates._guarantees.tuned_bound import tuned_upwards
from verify_rates._pricing.settings import BATCHES, DELTA, Choice, batches_of, hyper_parameters
from verify_rates._support.significant_digits import round_towards
from verify_rates._tuning.runs.search_space import SearchSpace
from verify_rates.errors import Unsupported, UsageError
from verify_rates.theory._lyapunov.fitted_constants import SHORT_QUEUE, refitted
from verify_rates.theory._lyapunov.proof.rate_choice import rounds_to
from verify_rates.theory._lyapunov.proof.rate_program import Take
from verify_rates.theory._lyapunov.rate_result import Rate
from verify_rates.theory._lyapunov.state_theorem.theorem import Theorem
from verify_rates.theory._lyapunov.to_target import LONGEST

STEP_SIZES_PER_OCTAVE = 3  # the best one between two of them saves at most 1.4 % of the steps
# A linear rate must be chosen before its proof is solved.  These are the candidates for its progress in a round,
# 1 - factor, as fractions of the progress on quadratics.  A theorem has about one half.
PROGRESSES = (0.99, 0.85, 0.65, 0.45)
BETTER = 0.98  # a trial is better if it needs less than this fraction of the seconds
MAX_TRIALS = 14  # on one network
ON_THE_GRID = 1e-9  # of its spacing; a theorem's limit often lies there
NEAR_LOWER_END = 1.25  # a floor within this factor of that of quadratics leaves a slower factor nothing to gain
DIGITS = 4  # of a constant and of the step size; longer fractions slow the checker
COUNTED_CONSTANTS = ("n", "sampled")
ROUNDED_DOWN = ("mu", "delta", "mask")  # a smaller value gives a larger class; for the others, a larger one does
ROUNDED_UP = ("L", "omega", "Delta2", "sigma2", "zeta2_star", "zeta2_sup")
COMPRESSOR_CONSTANTS = ("delta", "omega", "Delta2")


class _Trial(NamedTuple):
    """One proof to solve: for a choice, for ``gamma L = 2**(step/3)``, and for an index into ``PROGRESSES``."""

    choice: Choice
    step: int
    progress: int = 0


class _Move(NamedTuple):
    """A move from one trial to a neighbour, in grid points of the batch, the step size and the progress."""

    batches: int = 0
    step: int = 0
    progress: int = 0


class _Proved(NamedTuple):
    """The steps to the accuracy, by the bound ``start factor^k + floor``, or ``start/k + floor`` for the factor 1."""

    steps: float = math.inf
    factor: float = 1.0
    start: float = math.inf
    floor: float = math.inf
    noise_floor: float = 0.0  # the part of the floor that is due to sigma2
    has_least_floor: bool = False  # it is near that of quadratics, which no proof can undercut

    @classmethod
    def of(cls, rate: Rate, eps: float, first_error: float) -> _Proved:
        steps = rate.rounds_to(eps, first_error) * rate.steps_per_round
        start = rate.constant * first_error + rate.offset
        is_least = rate.floor <= NEAR_LOWER_END * (rate.floor_lower or 0)
        return cls(steps, rate.factor, start, rate.floor, rate.floor_parts.get("sigma2", 0.0), is_least)

    def guess_rounds(self, eps: float, step_factor: float, batch_factor: float) -> float:
        """Guess the rounds with a longer step and a larger batch, in the hope that the constants stay as they are."""
        floor = step_factor * (self.floor - self.noise_floor + self.noise_floor / batch_factor)
        return max(1, rounds_to(eps, self.factor, self.start, floor)) / step_factor


MOVES = (
    _Move(batches=-1),
    _Move(step=STEP_SIZES_PER_OCTAVE),
    _Move(step=1),
    _Move(step=-1),
    _Move(batches=-1, step=-STEP_SIZES_PER_OCTAVE),
    _Move(batches=1, step=STEP_SIZES_PER_OCTAVE),
    _Move(batches=1, step=1),
    _Move(batches=1),
)
MOVES_OF_LINEAR_RATE = (_Move(progress=1), _Move(progress=-1))


@dataclass(frozen=True)
class Fitter:
    """The fitted bounds of one method's theorem on one task, for the accuracy eps.

    With ``at_minimiser``, its proofs assume the variance at x* and expected smoothness, in place of a bounded variance.
    """

    bounded: BoundedMethod
    theorem: Theorem
    eps: float
    at_minimiser: bool = False

    @classmethod
    def of(cls, bounded: BoundedMethod, eps: float) -> Fitter | None:
        """Return the fitter; None for a claim, and for a theorem with a threshold or a free weight."""
        theorem = bounded.formula.theorem if bounded.formula else None
        if not theorem or theorem.said.scale:  # the name of its clipping threshold or its free weight
            return None
        return cls(bounded, theorem, eps)

    def with_noise_at_minimiser(self) -> Fitter | None:
        """Return the fitter for that class of noise; None unless the task lies in it."""
        task = self.bounded.entrant.task
        return replace(self, at_minimiser=True) if task.convex and noise_at_minimiser(task.problem) else None

    def at(self, choice: Choice, gamma: float) -> Promise:
        """Prove a bound at the nearest step size of the grid.  The steps are inf if no bound is found."""
        return self._promise(self._first_trial(choice, round(self._grid_position(gamma))))

    def best(self, space: SearchSpace, choice: Choice, gamma: float) -> tuple[Choice, Promise]:
        """Search locally from these values for the trial with the fewest seconds."""
        best = self._first_trial(choice, math.floor(self._grid_position(gamma) + ON_THE_GRID))
        moves = [*MOVES_OF_LINEAR_RATE, *MOVES] if self._has_linear_rate else list(MOVES)
        tried = {best}
        while len(tried) < MAX_TRIALS and self._prove(best).steps < math.inf:
            untried = (
                (move, trial) for move, trial in self._promising_neighbours(space, best, moves) if trial not in tried
            )
            move, trial = next(untried, (None, best))
            if move is None:
                break
            tried.add(trial)
            if self._growing_noise(trial) and math.isinf(self._prove(trial).steps):
                # That noise takes a share of the progress, which rises with the step size and falls with the batch.
                trial = trial._replace(progress=min(trial.progress + 1, len(PROGRESSES) - 1))
            if self._seconds(space, trial) < BETTER * self._seconds(space, best):
                best = trial
                moves.remove(move)
                moves.insert(0, move)  # a move that has gained is tried first from now on
        return best.choice, self._promise(best)

    def sharpened(self, choice: Choice, promise: Promise) -> Promise:
        """Return the bound that ``guarantee``'s search finds in the theorem's class, or else the given one.

        That search treats local steps and late messages one by one, where the theorem's proof takes their sums.
        """
        tester, task, settings = self.bounded.tester, self.bounded.entrant.task, self.bounded.complete(choice)
        if settings.get("H", 1) == 1 and not SHORT_QUEUE < settings.get("tau", 0) <= LONGEST:
            return promise
        symbols = tester.symbol_values(self._constants, settings)

        def search() -> Promise:
            arguments = cast(Arguments, _assumptions_at(self.theorem, symbols))
            arguments |= self._growing_noise(_Trial(choice, 0))
            of_run = ClassOfRun(arguments, self._first_error, task.convex, self._has_linear_rate)
            setup = replace(setup_of(tester.runner, task, settings, promise.gamma), method=self.theorem.method)
            form = str(self.theorem.question.measure), Take(self.theorem.take)
            rate = tuned_upwards(setup, of_run, form, self.eps)
            if not (rate and rate.checked):
                return promise
            return Promise(rate.hyper["gamma"], rate.rounds_to(self.eps) * rate.steps_per_round)

        key = tester.runner.cache_key("sharpened", task, self._seal, settings, symbols, promise, self.eps)
        with suppress(Unsupported):
            return Promise(*tester.runner.cache.get(key, search))
        return promise

    def _first_trial(self, choice: Choice, step: int) -> _Trial:
        """Return the trial with the fastest linear rate that has a proof at this step size."""
        trials = [_Trial(choice, step, index) for index in range(len(PROGRESSES) if self._has_linear_rate else 1)]
        return next((trial for trial in trials if self._prove(trial).steps < math.inf), trials[0])

    def _promising_neighbours(
        self, space: SearchSpace, trial: _Trial, moves: list[_Move]
    ) -> Iterator[tuple[_Move, _Trial]]:
        """Yield the neighbours that may be faster, each with its move."""
        counts = space.values.get(BATCHES, [batches_of(trial.choice)])
        here = counts.index(batches_of(trial.choice))
        for move in moves:
            batch_index, progress = here + move.batches, trial.progress + move.progress
            if not (0 <= batch_index < len(counts) and 0 <= progress < len(PROGRESSES)):
                continue
            choice = trial.choice | {BATCHES: counts[batch_index]} if move.batches else trial.choice
            neighbour = _Trial(choice, trial.step + move.step, progress)
            if self._may_gain(space, trial, neighbour):
                yield move, neighbour

    def _may_gain(self, space: SearchSpace, trial: _Trial, other: _Trial) -> bool:
        """Return whether the other trial is worth a proof."""
        proved = self._prove(trial)
        if other.progress != trial.progress:  # a slower rate can only gain by a lower floor
            return other.progress < trial.progress or not proved.has_least_floor
        if other.step < trial.step:  # a shorter step may have smaller constants
            return True

        # Any other trial must gain even if the constants stay as they are.
        step_factor = 2 ** ((other.step - trial.step) / STEP_SIZES_PER_OCTAVE)
        batch_factor = self.bounded.entrant.task.noise_divisor(batches_of(other.choice)) / batches_of(trial.choice)
        rounds_now = proved.guess_rounds(self.eps, step_factor=1, batch_factor=1)
        steps = proved.steps * proved.guess_rounds(self.eps, step_factor, batch_factor) / rounds_now
        return steps * space.seconds_per_step(other.choice) < BETTER * proved.steps * space.seconds_per_step(
            trial.choice
        )

    @property
    def _constants(self) -> Mapping[str, float]:
        return self.bounded.entrant.task.values

    @property
    def _first_error(self) -> float:
        """The first gap F0 without convexity, and else the first squared distance D."""
        return self._constants["F0" if self.theorem.problem["functions"] == "smooth" else "D"]

    @property
    def _seal(self) -> str:
        return str((self.theorem.certificate or {})["sha256"])

    @property
    def _has_linear_rate(self) -> bool:
        """Whether the theorem bounds the last iterate, and not a mean over the rounds."""
        return self.theorem.take == "last"

    def _grid_position(self, gamma: float) -> float:
        return STEP_SIZES_PER_OCTAVE * math.log2(gamma * self._constants["L"])

    def _gamma(self, trial: _Trial) -> float:
        return round_towards(2 ** (trial.step / STEP_SIZES_PER_OCTAVE) / self._constants["L"], DIGITS, ROUND_FLOOR)

    def _promise(self, trial: _Trial) -> Promise:
        return Promise(self._gamma(trial), self._prove(trial).steps)

    def _seconds(self, space: SearchSpace, trial: _Trial) -> float:
        return space.seconds(trial.choice, self._prove(trial).steps)

    def _growing_noise(self, trial: _Trial) -> Arguments:
        """Return what replaces the theorem's sigma2.  A full pass has no noise, so both fitters share its proofs."""
        if not self.at_minimiser:
            return {}
        return noise_at_minimiser(self.bounded.entrant.task.problem_at(batches_of(trial.choice))) or {}

    def _prove(self, trial: _Trial) -> _Proved:
        """Solve the theorem's proof for this trial.  The result is cached."""
        bounded, tester = self.bounded, self.bounded.tester
        settings = bounded.complete(trial.choice)
        hyper = hyper_parameters(settings) | {"gamma": self._gamma(trial)}
        symbols = tester.symbol_values(self._constants, settings)
        noise = self._growing_noise(trial)

        def solve() -> _Proved:
            try:
                problem = _assumptions_at(self.theorem, symbols) | {"initial_value": self._first_error, **noise}
                rate = refitted(self.theorem, hyper, problem, self.eps, PROGRESSES[trial.progress])
            except (Unsupported, UsageError):
                return _Proved()
            return _Proved.of(rate, self.eps, self._first_error) if rate else _Proved()

        key = tester.runner.cache_key(
            "fitted", bounded.entrant.task, self._seal, hyper, symbols, noise, trial.progress, self.eps
        )
        return _Proved(*tester.runner.cache.get(key, solve))


def _assumptions_at(theorem: Theorem, symbols: Mapping[str, float]) -> dict[str, object]:
    """Return what the theorem assumes at these values of its symbols, as arguments of ``rate``."""
    # The comparison knows only delta, while a theorem may speak of omega or of a mask.
    if DELTA in symbols:
        mask_symbols = dict.fromkeys(map(str, sp.Tuple(theorem.problem.get("mask", 1)).free_symbols), symbols[DELTA])
        symbols = {**symbols, **mask_symbols, "omega": 1 / symbols[DELTA] - 1}

    def evaluate(expression: sp.Expr) -> float:
        if missing := [symbol for symbol in expression.free_symbols if symbol.name not in symbols]:
            raise Unsupported(f"its theorem assumes {missing[0]}, which has no value here")
        return float(expression.xreplace({symbol: symbols[symbol.name] for symbol in expression.free_symbols}))

    arguments: dict[str, object] = {"zeta2_star": None}
    for name, assumed in theorem.problem.items():
        if name in COUNTED_CONSTANTS:
            arguments[name] = round(evaluate(assumed))
        elif name in (*ROUNDED_DOWN, *ROUNDED_UP):
            way = ROUND_FLOOR if name in ROUNDED_DOWN else ROUND_CEILING
            arguments[name] = round_towards(evaluate(assumed), DIGITS, way)
        elif name == "mixing":
            low, high = map(evaluate, cast("tuple[sp.Expr, sp.Expr]", assumed))
            arguments[name] = low, high
        elif name in ("functions", "delays"):
            arguments[name] = assumed
        else:
            raise Unsupported(f"its theorem assumes {name}")
    compressor = {name: arguments.pop(name) for name in COMPRESSOR_CONSTANTS if name in arguments}
    return arguments | {"compressor": compressor or None}
