"""Whether real code takes the steps of a method, and where it first does not."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import Any, NamedTuple, get_type_hints

import numpy as np

from verify_rates.errors import Unsupported, UsageError, found, whole
from verify_rates.solvers.compressors import get_compressor
from verify_rates.solvers.engine.plan import generators
from verify_rates.solvers.kinds import check_kinds
from verify_rates.solvers.method import Method, at, get_method
from verify_rates.solvers.oracle import Compressor, Topology
from verify_rates.solvers.readers.adapters import Code, in_processes, is_strategy, records, with_clients
from verify_rates.solvers.readers.loops import Points, Script, Word
from verify_rates.solvers.readers.trials import Trial
from verify_rates.support.later import later
from verify_rates.support.limits import require_memory
from verify_rates.support.plain import Plain

with later():
    from scipy.optimize import least_squares

    from verify_rates.solvers.topologies import get_topology

_SIZES = (1.0, 1e-6, 1e3)  # of the gradients; an eps and clipping show only at the ends
_ROUNDINGS_A_STEP = 16  # that reach an entry of the model, each of at most one unit roundoff
_LEAST_TOLERANCE = 1e-9  # for doubles, with room for steps that divide by a small step size
_MOST_TOLERANCE = 1e-3  # beyond it, agreement would say little
_FLOAT32_ERRORS = 1e-4  # differences below this may be those of hidden float32
_UNMATCHED = ("chance", "each", "flip", "prox", "prox_of", "grad_of", "implicit")
Change = dict[str, float]


@dataclass(frozen=True)
class Conformance(Plain):
    """The answer of :func:`conforms`.  It is true if the code conforms, so a test is ``assert vr.conforms(...)``.

    Attributes
    ----------
    error : relative; the largest of all steps, or that of the first difference.
    tolerance : the error that rounding may cause.
    step, worker : the gradients that were used before the first difference, and whose it is; None if the code conforms.
    repair : hyper-parameters of the method with which the code conforms, if a search finds some.
    """

    text: str
    error: float
    tolerance: float
    step: int | None = None
    worker: int | None = None
    repair: Change = field(default_factory=dict)

    def __bool__(self) -> bool:
        return self.step is None

    def __repr__(self) -> str:
        return self.text


def conforms(
    code: Code,
    method: str | Method,
    hyper: Mapping[str, Any],
    *,
    steps: int | None = None,
    n: int | None = None,
    d: int = 128,
    compressor: str | Compressor | None = None,
    topology: str | Topology | None = None,
    dtype: str = "float64",
    tolerance: float | None = None,
) -> Conformance:
    """Give the code and the method the same random gradients,
    and compare their models and the points of their gradients.

    Agreement is evidence and no proof.  It covers these steps and these hyper-parameters.

    Parameters
    ----------
    code : a function from a list of parameters to a PyTorch optimiser, or to one with its scheduler; an Optax
        transformation; a Flower strategy, whose clients take the method's H steps of size gamma; or a generator
        ``loop(x0, w)`` that calls ``w.grad(x, i)`` and yields its model.
        ``in_processes(code)`` runs code that uses ``torch.distributed``.
    steps : gradients of every worker; by default four rounds, and at least 12.
    n, d : workers (3, or 2 in processes) and dimension.
    compressor, topology : as in a run.  The code gets its messages from ``w.compress(v, i)``.
    dtype : of the start that the code gets, "float64" or "float32".
    tolerance : relative.  By default it is 16 roundings a step in the code's number format, plus what rounding the
        hyper-parameters to that format does to the method, and at least 1e-9.

    Errors: UsageError for bad input and for an error of the code.
    Unsupported for methods with coins or proximal steps.

    >>> def loop(x, w):
    ...     while True:
    ...         x = x - 0.2 * sum(w.grad(x, i) for i in w.own) / w.n
    ...         yield x
    >>> bool(conforms(loop, "gd", {"gamma": 0.2})), conforms(loop, "gd", {"gamma": 0.1}).repair
    (True, {'gamma': 0.2})
    """
    method = get_method(method)
    h = method.hypers(**hyper)
    steps = max(12, 4 * int(method.rounds(at(h, 0)))) if steps is None else whole(steps, "steps")
    n = (2 if isinstance(code, in_processes) else 3) if n is None else whole(n, "n")
    if tolerance is not None and not 0 < tolerance < 1:
        raise UsageError(f"tolerance must be between 0 and 1, not {tolerance!r}.")
    if is_strategy(code):
        code = with_clients(code, getattr(at(h, 0), "gamma", 1.0), getattr(h, "H", 1))
    shape = (steps, n, whole(d, "d", 2))
    trials = _trials(method, h, shape, compressor, topology, found(dtype, ("float64", "float32"), "dtype"))
    played = records(code, [trial.script for trial in trials])
    seen = [{key: v for key, v in record.points.items() if key.word is not Word.COMPRESS} for record in played]
    tolerance = tolerance or _tolerance(trials, h, max(record.roundoff for record in played))
    largest = 0.0
    for size, trial, points in zip(_SIZES, trials, seen, strict=True):
        errors = {key: float(np.abs(v).max()) for key, v in trial.errors(points, h).items()}
        largest = max(largest, *errors.values())
        if wrong := [key for key, error in errors.items() if error > tolerance]:
            first = wrong[0]
            what = f"worker {first.worker}'s {'model' if first.word is Word.MODEL else 'next point'}"
            lines = [f"differs from {method.name} after {first.step} gradients: {what} is off by {errors[first]:.1e}."]
            lines += [f"The gradients have the size {size:g}."] if size != 1 else []
            lines += trial.explained(points, h, first, tolerance)
            if all(key.word is Word.MODEL for key in wrong):
                lines.append("All gradients are taken at the same points.")
            if repair := _repair(trials, seen, h, tolerance):
                lines.append(
                    "It conforms with " + " ".join(f"{name}={value:.6g}" for name, value in repair.items()) + "."
                )
            elif largest < _FLOAT32_ERRORS and tolerance == _LEAST_TOLERANCE:
                lines.append("If the code computes in float32, give dtype='float32'.")
            return Conformance("\n  ".join(lines), errors[first], tolerance, first.step, first.worker, repair)
    within = f"The largest difference is {largest:.1e}, and the tolerance is {tolerance:.1e}."
    return Conformance(f"conforms to {method.name} for {steps} steps of {n} workers.\n  {within}", largest, tolerance)


def _trials(
    method: Method, h: NamedTuple, shape: tuple[int, int, int], compressor: Any, topology: Any, dtype: str
) -> list[Trial]:
    steps, n, d = shape
    if "x" not in method.kinds:
        raise method.lacks("x")
    require_memory(
        200 * steps * n * (d + 16), f"a comparison of {steps} steps, {n} workers and d = {d}", "make one smaller"
    )
    words = check_kinds(method, h, steps)
    for word in set(words) & set(_UNMATCHED):
        raise Unsupported(
            f"the comparison with {method.name}: code cannot be given the same answers for the word {word}"
        )
    for word, given, example in (
        ("compress", compressor, "compressor='topk:5'"),
        ("gossip", topology, "topology='ring'"),
    ):
        if given is None and word in words:
            raise UsageError(f"{method.name} uses {word}; give for example {example}.")
    compressor = get_compressor(compressor, d) if isinstance(compressor, str) else compressor
    mixing = None
    if topology is not None:
        mixing, *others = get_topology(topology, n).members[:, None]
        if others:
            raise Unsupported("the comparison on a topology that changes: give a fixed one")
    rng, trials = np.random.default_rng(0), []
    for size in _SIZES:
        script = Script(np.zeros(d), size * rng.normal(size=shape), compressor and _messages(compressor, n), dtype)
        trial = Trial(method, script, compressor, mixing)
        distance = max(
            np.abs(point).max() for point in trial.play(h)[0].values()
        )  # a larger start would hide small steps
        x0 = (distance if 0 < distance < np.inf else size) * rng.uniform(-1, 1, d)
        trials.append(replace(trial, script=script._replace(x0=x0)))
    return trials


def _messages(compressor: Compressor, n: int) -> Callable[[np.ndarray, int, int], np.ndarray]:
    """Every worker draws as it does in the method's run."""
    own = generators(n, 0, 0)[0]
    return lambda v, t, i: compressor(v[None], [own[i]])[0]


def _reals(method: Method, h: NamedTuple) -> list[str]:
    hints = get_type_hints(method.hyper)
    return [name for name, value in h._asdict().items() if hints[name] is float and isinstance(value, float)]


def _tolerance(trials: Sequence[Trial], h: NamedTuple, roundoff: float) -> float:
    steps = len(trials[0].script.gradients)
    tolerance = _ROUNDINGS_A_STEP * steps * roundoff
    if tolerance <= _LEAST_TOLERANCE:
        return _LEAST_TOLERANCE
    if tolerance > _MOST_TOLERANCE:
        raise UsageError(
            f"in the code's number format, {steps} steps may be off by {tolerance:.1g}; use float64, or fewer steps."
        )
    exact = [trial.play(h)[0] for trial in trials]
    for name in _reals(trials[0].method, h):
        rounded = h._replace(**{name: getattr(h, name) * (1 - 2 * roundoff)})  # the number itself, and a power of it
        change = max(trial.largest_error(points, rounded) for trial, points in zip(trials, exact, strict=True))
        tolerance += (
            change if change < _MOST_TOLERANCE else 0.0
        )  # a jump comes from a test in the step, not from rounding
    return min(tolerance, _MOST_TOLERANCE)


@np.errstate(all="ignore")
def _repair(trials: Sequence[Trial], seen: Sequence[Points], h: NamedTuple, tolerance: float) -> Change:
    for change in _changes(trials, seen, h):
        try:
            changed = trials[0].method.hypers(**h._asdict() | change)
            if all(
                trial.largest_error(points, changed) <= tolerance for trial, points in zip(trials, seen, strict=True)
            ):
                return change
        except (UsageError, ArithmeticError, ValueError):  # the method does not take these values
            continue
    return {}


def _changes(trials: Sequence[Trial], seen: Sequence[Points], h: NamedTuple) -> Iterator[Change]:
    """Other hyper-parameters that may fit: a neighbour of one whole number, one real number, or all real numbers."""
    for name, value in h._asdict().items():
        if isinstance(value, int):
            yield {name: value - 1}
            yield {name: value + 1}

    def residual(numbers: np.ndarray, names: Sequence[str]) -> np.ndarray:
        changed = h._replace(**dict(zip(names, map(float, numbers), strict=True)))
        return np.concatenate(
            [v for trial, points in zip(trials, seen, strict=True) for v in trial.errors(points, changed).values()]
        )

    reals = _reals(trials[0].method, h)
    for names in [[name] for name in reals] + ([reals] if len(reals) > 1 else []):
        given = [getattr(h, name) for name in names]
        try:
            fit = least_squares(residual, given, args=(names,), x_scale="jac", xtol=1e-14, gtol=None, max_nfev=25)
        except (ArithmeticError, ValueError, TypeError):  # the search left the values that the step takes
            continue
        for digits in (2, 4, 6, 17):  # the shortest numbers that fit
            values = [float(f"{round(value, 13):.{digits}g}") + 0.0 if digits < 17 else float(value) for value in fit.x]
            moved = [
                not np.isclose(old, new, rtol=10.0**-digits, atol=0) for old, new in zip(given, values, strict=True)
            ]
            yield {name: value for name, value, differs in zip(names, values, moved, strict=True) if differs}
