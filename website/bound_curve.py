"""The error of real runs beside the bound that we prove for a paper's optimiser, over the steps."""

import math
from bisect import bisect_left
from collections.abc import Iterator
from dataclasses import replace

import numpy as np
from bound_task import BoundTask, bound_task
from scipy.special import stdtrit

from verify_rates._pages.experiment.stored_results import BoundCurve
from verify_rates.problems.families.quadratic import Quadratic
from verify_rates.solvers.compressors import get_compressor
from verify_rates.solvers.topologies import get_topology
from verify_rates.theory._lyapunov.proof.rate_program import Take
from verify_rates.theory.claims import Optimiser

POINTS = 40
SEEDS = 8
LEVEL = 0.95  # of the interval of the mean
DIGITS = 6  # that are kept of a value
DEPTH = 1e-3  # the runs end when the bound is within this share of the first error from its floor,
MOST_STEPS = 250_000  # or after so many steps,
MOST_ENTRIES = 10**7  # or when each has computed so many entries of gradients
LONGEST_SEARCH = 10**15  # rounds
LABELS = {
    "grad_norm": "squared gradient norm",
    "grad_l1": "1-norm of the gradient",
    "grad_clipped_entries": "clipped squared gradient norm",
    "distance": "squared distance to the minimiser",
    "share_distance": "squared distance to the best shares",
}


def bound_curve(optimiser: Optimiser) -> BoundCurve:
    """The same optimiser always gives the same curve.  Unsupported if it has no bound."""
    task = bound_task(optimiser)
    affordable = min(MOST_STEPS, MOST_ENTRIES // (task.problem.n * task.problem.d)) // task.period
    curve = curve_of(task, min(affordable, _rounds_to(task, task.floor + DEPTH * task.first_error)))
    is_variant = optimiser.bounded and optimiser.bounded.variant
    return replace(curve, title=f"{curve.title}, as in the bound") if is_variant else curve


def curve_of(task: BoundTask, rounds: int) -> BoundCurve:
    """Over so many rounds."""
    shown = np.unique(np.geomspace(1, rounds, POINTS).round().astype(int))
    errors = _errors(task, shown)
    mean, margin = errors.mean(axis=0), _margin(errors)
    label = LABELS[task.measure_name.partition("(")[0]]
    curve = BoundCurve(
        steps=[float(k * task.period) for k in shown],
        error=_plain(mean),
        low=_plain(np.maximum(mean - margin, 0)),
        high=_plain(mean + margin),
        bound=_plain(np.array([task.bound(k) for k in shown])),
        measure=label if task.take is Take.LAST else f"{label}, mean so far",
        title=task.title,
        sentences="",
    )
    sentences = [*_what_ran(task), *task.notes, _what_is_drawn(task, label), *_how_far(task, curve)]
    return replace(curve, sentences=" ".join(filter(None, sentences)))


def _rounds_to(task: BoundTask, error: float) -> int:
    """The first round at which the bound is at most this."""
    return bisect_left(range(LONGEST_SEARCH), True, lo=1, key=lambda k: task.bound(k) <= error)


def _is_random(task: BoundTask) -> bool:
    return task.problem.stochastic or bool(task.compressor and get_compressor(task.compressor, task.problem.d).random)


def _errors(task: BoundTask, rounds: np.ndarray) -> np.ndarray:
    """(seeds, rounds) the left side of the bound.  A mean counts the start, and leaves out the last state."""
    every = 1 if task.take is Take.MEAN_OF_STEPS else task.period
    steps = rounds * task.period
    values = task.run(steps=int(steps[-1]), every=every, seeds=SEEDS if _is_random(task) else 1)
    records = steps // every
    return values[:, records] if task.take is Take.LAST else values.cumsum(axis=1)[:, records - 1] / records


def _margin(errors: np.ndarray) -> np.ndarray | float:
    """Half the width of Student's interval."""
    seeds = len(errors)
    return stdtrit(seeds - 1, (1 + LEVEL) / 2) * errors.std(axis=0, ddof=1) / math.sqrt(seeds) if seeds > 1 else 0.0


def _plain(values: np.ndarray) -> list[float]:
    return [float(f"{value:.{DIGITS}g}") for value in values]


def _what_ran(task: BoundTask) -> Iterator[str]:
    problem, constants = task.problem, task.problem.constants
    values = ", ".join(f"{name} = {value:.5g}" for name, value in task.hyper.items())
    yield f"We run {task.title} with {values}."
    each = f"Each of {problem.n} workers has its own"
    if isinstance(problem, Quadratic):
        yield f"{each} quadratic in dimension {problem.d}, with L = {problem.L:g} and mu = {problem.mu:g}."
        zeta2 = task.first_error if task.measure_name == "share_distance" else problem.zeta2_star
        start = f" and D = {task.start:g}" if task.start else ""
        yield f"The gradients are exact, and the bound is taken at zeta2_star = {zeta2:.3g}{start}."
    else:
        yield (
            f"{each} nonconvex function in dimension {problem.d}: a shifted cosine in every coordinate, with "
            f"L = {constants.L_max:g}, zeta2_sup = {constants.zeta2_sup:.3g} and F0 = {task.start:.4g}."
        )
        noise = "is Gaussian" if problem.noise == "gaussian" else "has random signs and a fixed length"
        yield (
            f"No exact gradient is longer than {math.sqrt(problem.d) / problem.omega:.3g}, "
            f"and the noise {noise}, with sigma2 = {problem.sigma2:.3g}."
        )
    if task.compressor:
        classes = get_compressor(task.compressor, problem.d).constants(problem.d)
        known = "".join(f", with {name} = {value:.3g}" for name, value in classes.items())
        yield f"The compressor is {task.compressor}{known}."
    if task.topology:
        rho = round(get_topology(task.topology, problem.n).rho, 3)
        yield f'The graph is "{task.topology}", with rho = {rho:g}.'


def _what_is_drawn(task: BoundTask, label: str) -> str:
    if task.take is not Take.LAST:
        is_of_steps = task.take is Take.MEAN_OF_STEPS or task.period == 1
        label += f", averaged over {'all steps' if is_of_steps else 'the starts of all rounds'} so far"
    if not _is_random(task):
        return f"The error is the {label}. Nothing is random, so there is one run."
    return f"The error is the {label}. The curve is the mean of {SEEDS} runs, with its {LEVEL:.0%} interval."


def _how_far(task: BoundTask, curve: BoundCurve) -> Iterator[str]:
    error, bound = curve.error[-1], curve.bound[-1]
    yield (
        f"After {curve.steps[-1]:,.0f} steps, the error is {error:.3g} and the bound is {bound:.3g}, "
        f"which is {float(f'{bound / error:.3g}'):,.12g} times as much."
    )
    for index in np.flatnonzero(np.greater(curve.low, curve.bound))[:1]:
        yield f"The runs exceed the bound at step {curve.steps[index]:,.0f}."
    first = task.first_error
    if error > first and not task.problem.constants.convex:
        yield "The error has not fallen yet; the runs start on a concave slope, where the gradient grows at first."
    if task.floor >= first:
        yield f"The bound says nothing on this task: it never falls below the first error, {first:.3g}."
        return
    step = _rounds_to(task, first) * task.period
    when = step_in_words(step)
    if step > curve.steps[-1]:
        yield f"The bound says nothing in this range: it stays above the first error, {first:.3g}, until {when}."
    else:
        yield f"The bound falls below the first error, {first:.3g}, at {when}."


def step_in_words(step: int) -> str:
    """With three digits, since the last digits of a solver's bound depend on the processor."""
    rounded = round(step, 3 - len(str(step)))
    return f"step {step}" if step < 1000 else f"about step {rounded:,}"
