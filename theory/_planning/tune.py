"""Step sizes and other parameters with the best worst case, contraction, or rate on quadratics: :func:`tune`.

The value to minimise is the worst case after some steps, the factor by which a round shrinks a Lyapunov function, or
the largest squared spectral radius on quadratics.  ``_evaluator`` computes it for given parameters, as a ``Trial``.  A
*place* is a point in the coordinates of the search, in which gamma has a logarithmic scale.

``_search`` looks at a grid first.  It refines one parameter by a line search (``_along``).  It refines several by a
descent that follows the dual solution, or else by Nelder-Mead (``_simplexes``).  ``tune`` widens a default range while
its top is best, and solves once more at the result.  The search is local, so better parameters may exist.
"""

import math
import time
from collections.abc import Callable, Iterable, Iterator, Mapping
from dataclasses import dataclass, field, replace
from functools import partial
from typing import Any, get_type_hints

import numpy as np
from scipy.optimize import minimize, minimize_scalar

from verify_rates._support.lazy_imports import later
from verify_rates._support.progress import doing
from verify_rates._support.threads import one_thread
from verify_rates.errors import UsageError, nearest, quoted, real
from verify_rates.solvers._tracing.horizon import within_its_steps
from verify_rates.solvers._unused_arguments import unused_in_words
from verify_rates.solvers.method import Method, get_method
from verify_rates.theory._lyapunov.contraction import Contraction, contraction
from verify_rates.theory._lyapunov.numerical.programs import round_of
from verify_rates.theory._notation.result_base import UNCHECKED, Told
from verify_rates.theory._planning.largest_step import Limits, limits
from verify_rates.theory._planning.local_search import (
    Space,
    Trial,
    best_schedule,
    descend,
    of_contraction,
    of_worst_case,
)
from verify_rates.theory._symbolic.assumptions.inputs import setting_of, whole
from verify_rates.theory._symbolic.assumptions.statement import Statement
from verify_rates.theory._worst_case.result import WorstCase
from verify_rates.theory._worst_case.solve import worst_case

with later():
    import sympy

    from verify_rates.theory._notation import table
    from verify_rates.theory._quadratic.transfer import quadratic

BY = ("contraction", "worst_case", "quadratic")
MINIMISED = {
    "contraction": "contraction per round",
    "worst_case": "worst case",
    "quadratic": "squared spectral radius on quadratics",
}
HEADLINE_WIDTH = 100  # characters of an answer's first line
# The default ranges.  That of gamma is in units of 1/L; a schedule of N steps may go N times as high.
RANGES = {"gamma": (1e-4, 4.0), "beta": (0.0, 0.99), "eta": (0.0, 0.99)}
GROWING = ("gamma", "eta")  # learning rates; while the top of their default range is best, it grows
WIDER, WIDENINGS = 16, 3  # by this factor, at most so often
COARSE = 13  # points of the first look along one parameter
XTOL = 1e-6  # accuracy of a parameter, relative to its value (gamma) or to its range
COARSE_XTOL = 1e-2  # the same for the start of a schedule
FTOL = 1e-8  # of the value, with several parameters
STARTS = 5  # of the search on quadratics, with several parameters
LONGEST = 32  # steps of a schedule
DIGITS = 8  # of a schedule, so that the printed one is the proved one
MOST = 200  # evaluations of one search
SMALLEST_SIMPLEX = 1e-3  # share of the range below which starting again does not pay
BIG = 1e9  # stands for "no finite value" in the search
CURVATURES = 17  # of quadratics, between mu and L
EDGE = 1e-3  # a best value this near an end of its range, relatively, is called one at the edge


@dataclass(frozen=True)
class Tuned(Told):
    """The best parameters found, the result there, and the search as data.

    Attributes
    ----------
    hyper : all hyper-parameters of the method at the best place; a schedule is a list.
    value : the guarantee there.  It is an upper end, so it holds even if the search missed the optimum.
    best : the :class:`Contraction` or :class:`WorstCase` there; None for ``by="quadratic"``.
    by : what was minimised.
    edges : parameters that ended at an end of their range: a wider range may do better.
    evaluations : (parameters, value) in the order of the search.
    largest : whether ``hyper`` has the largest learning rate with a proof, and not the best one.
    diverging : then, the least learning rate at which a quadratic of the class was seen to diverge; else None.
    """

    method: str
    hyper: dict[str, Any]
    value: float
    best: Contraction | WorstCase | None = field(repr=False)
    by: str
    over: dict[str, tuple[float, float]]
    edges: tuple[str, ...]
    evaluations: list[tuple[dict[str, Any], float]] = field(repr=False)
    seconds: float
    largest: bool = False
    diverging: float | None = None

    def __str__(self) -> str:
        """The best value, with the tuned parameters if they fit into the line.  The rest follows, one item a line."""
        if self.largest:
            return "\n  ".join([*self._limits(), *self._caveats()])
        value = f"{MINIMISED[self.by]} {self.value:.9g}"
        headline = f"{self.method} at {self._parameters(self.over)}: {value}"
        if len(headline) > HEADLINE_WIDTH:
            headline = f"{self.method}: {value}"
        return "\n  ".join([headline, *self._remarks(headline), *self._caveats()])

    def _caveats(self) -> Iterator[str]:
        if self.best:
            statement = Statement(self.best.statement)
            yield from statement._of_calls
            yield from filter(None, [unused_in_words(statement._unused)])
        if self.best and self.best.ok and not (isinstance(self.best, Contraction) and self.best.checked):
            yield UNCHECKED

    def _limits(self) -> Iterator[str]:
        yield f"{self.method}: the largest learning rate with a proof is gamma = {self.hyper['gamma']:g}"
        if self.diverging is None:
            yield f"no quadratic was seen to diverge, up to gamma = {self.over['gamma'][1]:g}"
        else:
            yield f"a quadratic of the class diverges at gamma = {self.diverging:g}"
        if len(self.hyper) > 1:
            yield f"with {self._parameters(name for name in self.hyper if name != 'gamma')}"
        if self.edges:
            yield "it is the end of the range searched, so a larger one may have a proof too"
        yield "both come from bisection; the learning rates below them were not all tried"

    def _parameters(self, names: Iterable[str]) -> str:
        values = {name: self.hyper[name] for name in names}
        return ", ".join(f"{k} = {v:.7g}" if isinstance(v, int | float) else f"{k} = {v}" for k, v in values.items())

    def _remarks(self, headline: str) -> Iterator[str]:
        if self._parameters(self.hyper) not in headline:
            yield f"with {self._parameters(self.hyper)}"
        yield f"best of {len(self.evaluations)} tried"
        if self.by != "worst_case" and self.value >= 1:
            yield "none of them contracts, so do not use these values"
        if self.edges:
            yield f"at an end of the range searched: {', '.join(self.edges)}"
        if len(self.over) > 1 or any(isinstance(self.hyper[name], list) for name in self.over):
            yield "the search is local, so better values may exist"

    def to_dict(self) -> dict[str, Any]:
        """Plain data; infinities are None."""
        plain = {k: getattr(self, k) for k in ("method", "hyper", "value", "by", "over", "edges", "seconds")}
        tried = [{**place, "value": value if math.isfinite(value) else None} for place, value in self.evaluations]
        plain |= {"largest": True, "diverging": self.diverging} if self.largest else {}
        return plain | {"best": self.best.to_dict() if self.best else None, "evaluations": tried}

    def _repr_html_(self) -> str:
        return super()._repr_html_() + (self.best._repr_html_() if self.best else "")


@one_thread()
@within_its_steps
def tune(
    method: str | Method,
    hyper: Mapping[str, Any] | None = None,
    *,
    over: Mapping[str, Any] | Iterable[str] = ("gamma",),
    by: str | None = None,
    progress: Callable[[str], None] | None = None,
    schedule: bool = False,
    largest: bool = False,
    **problem: Any,
) -> Tuned:
    """The parameters at which a method's guarantee is best.

    Guarantee
    ---------
    ``value`` is verified at ``hyper``, and ``certify(method, found.hyper, ...)`` or
    ``certify_contraction`` proves it in fractions.
    The search is local: better parameters may exist.

    Parameters
    ----------
    method : a method or its name.
    hyper : parameters that stay as they are.
    over : the parameters to choose, by name or with their ranges ``{"gamma": (low, high)}``;
        ``gamma`` on a logarithmic scale.
        The default ranges of ``gamma`` and ``eta`` grow while their top is best.
    by : "contraction" (:func:`contraction`), "worst_case" (:func:`worst_case`), or "quadratic": the largest squared
        spectral radius on quadratics with curvatures from mu to L, nothing lost in compression.  Default: "worst_case"
        with ``steps``, else "contraction".
    progress : called with a short text after every evaluation.
    schedule : choose the parameters for each of the ``steps`` steps separately; at most 32 steps.
    largest : find the largest ``gamma`` with a proved contraction, and the least one at which a quadratic diverges.
    problem : functions, L, mu, and whatever else those functions take.

    Returns
    -------
    A ``Tuned``.  ``hyper`` has the best parameters that were found, ``value`` the guarantee there, and ``best`` the
    whole answer there.

    Raises
    ------
    UsageError on bad input or where no value in the range has a finite value; Unsupported as the functions do.

    Examples
    --------
    >>> import verify_rates as vr
    >>> found = vr.tune("gd", L=1.0, mu=0.1, n=1)
    >>> abs(found.hyper["gamma"] - 2 / 1.1) < 1e-4, abs(found.value - (0.9 / 1.1) ** 2) < 1e-6
    (True, True)
    """
    began = time.perf_counter()
    method = get_method(method)
    by = by or ("worst_case" if "steps" in problem else "contraction")
    if by not in BY:
        raise nearest(str(by), BY, "thing to tune by")
    if schedule and (by != "worst_case" or "steps" not in problem):
        raise UsageError("a schedule is tuned by its worst case; give steps, and leave out by.")
    steps = whole(problem["steps"], "steps", 1) if schedule else 0
    if steps > LONGEST:
        raise UsageError(f"a schedule is tuned for at most {LONGEST} steps, not {steps}.")
    L = float(setting_of(**{k: problem[k] for k in ("functions", "L") if k in problem}).unit)
    if not (isinstance(over, Iterable) and all(isinstance(name, str) for name in over)):
        raise UsageError(f"over must be a name, a list of names, or a dict of their ranges, not {quoted(over)}.")
    over = dict(over) if isinstance(over, Mapping) else dict.fromkeys([over] if isinstance(over, str) else over)
    ranges = _ranges(method, over, L)
    fixed = dict(hyper or {})
    if twice := sorted(set(fixed) & set(ranges)):
        raise UsageError(f"{', '.join(twice)} cannot be both given and tuned.")
    method.hypers(**fixed, **{name: high for name, (_, high) in ranges.items()})
    if (
        by == "contraction"
        and not problem.get("mu")
        and not problem.get("groups")
        and isinstance(problem.get("functions", ""), str)
    ):
        raise UsageError(
            f"no learning rate of {method.name} contracts if mu is 0; give mu, or give steps to tune by the worst case."
        )
    if by == "contraction" and problem.get("zeta2_star"):
        raise UsageError("a neighbourhood cannot be tuned; give steps to tune by the worst case with this zeta2_star.")
    if largest:
        if by != "contraction" or list(ranges) != ["gamma"]:
            raise UsageError("the largest learning rate is that of a contraction; vary gamma alone, and give no steps.")
        low, high = ranges["gamma"]
        searched = (low, high if over["gamma"] else high * WIDER**WIDENINGS)
        border = limits(method, fixed, problem, searched, 1 / L, progress or doing)
        return _at_limit(method, fixed, border, searched, time.perf_counter() - began)
    if by == "worst_case" and "steps" not in problem:
        raise UsageError("the worst case depends on the number of steps; give steps.")
    space = Space(ranges, fixed, _evaluator(method, by, problem, fixed, len(ranges) > 1 or schedule), progress)
    place, found = _search(space, by, COARSE_XTOL if schedule else XTOL)
    for _ in range(0 if schedule else WIDENINGS):
        ends = {name: space.ranges[name] for name in GROWING if name in over and over[name] is None}
        grown = {
            name: (low, WIDER * high)
            for name, (low, high) in ends.items()
            if space.point(place)[name] >= (1 - EDGE) * high
        }
        wider = replace(space, ranges=space.ranges | grown)
        if not (grown and (further := _search(wider, by, XTOL))[1] < found):
            break
        space, (place, found) = wider, further
    if not math.isfinite(found):
        if by == "contraction" and not round_of(method, fixed | space.point(place), **problem).reached.rests:
            raise UsageError(
                f"x* is no fixed point of {method.name} in this setting, so it has no rate; "
                "give steps to tune by the worst case."
            )
        raise UsageError(f"no place of the range has a finite {by.replace('_', ' ')}; give another range or setting.")
    best = space.point(place)
    if schedule:
        space = replace(space, ranges=_ranges(method, over, L, steps), steps=steps)
        best = {
            name: [float(f"{v:.{DIGITS}g}") for v in values]
            for name, values in space.point(best_schedule(space, place)).items()
        }
    provers: dict[str, Callable[..., Any]] = {"contraction": contraction, "worst_case": worst_case}
    proof = provers[by](method, fixed | best, **problem) if by in provers else None
    return Tuned(
        method=method.name,
        hyper=method.hypers(**fixed, **best)._asdict(),
        value=proof.upper if proof else found,
        best=proof,
        by=by,
        over=space.ranges,
        edges=tuple(
            name for name, ends in space.ranges.items() if any(_at_edge(name, v, *ends) for v in np.ravel(best[name]))
        ),
        evaluations=space.tried,
        seconds=time.perf_counter() - began,
    )


def _at_limit(
    method: Method, fixed: dict[str, Any], border: Limits, ends: tuple[float, float], seconds: float
) -> Tuned:
    return Tuned(
        method=method.name,
        hyper=method.hypers(**fixed, gamma=border.proved)._asdict(),
        value=border.proof.upper,
        best=border.proof,
        by="contraction",
        over={"gamma": ends},
        edges=("gamma",) * (border.proved >= ends[1]),
        evaluations=[({"gamma": gamma}, factor) for gamma, factor in border.factors.items()],
        seconds=seconds,
        largest=True,
        diverging=border.diverging,
    )


def _at_edge(name: str, value: float, low: float, high: float) -> bool:
    """Whether a wider range may do better.  No parameter goes below 0."""
    distance = min(value - low, high - value)
    return distance <= EDGE * value if name == "gamma" else distance <= EDGE < value


def _ranges(method: Method, given: dict[str, Any], L: float, steps: int = 1) -> dict[str, tuple[float, float]]:
    if not given:
        raise UsageError("nothing to tune; name at least one parameter.")
    hints, made = get_type_hints(method.hyper), {}
    for name, ends in given.items():
        if name not in method.hyper._fields:
            raise nearest(name, method.hyper._fields, f"hyper-parameter of {method.name}")
        if hints[name] is int:
            raise UsageError(f"{name} of {method.name} is an integer; tune the others for each value of it.")
        if ends is None and name not in RANGES:
            raise UsageError(f"give a range for {name}, as over={{'{name}': 'LOW:HIGH'}}.")
        usual = RANGES | {"gamma": (RANGES["gamma"][0] / L, RANGES["gamma"][1] * steps / L)}
        try:
            low, high = map(real, usual[name] if ends is None else ends)
        except TypeError, ValueError:
            raise UsageError(f"the range of {name} is a pair of numbers, not {ends!r}.") from None
        if not (math.isfinite(high) and 0 <= low < high) or (name == "gamma" and low == 0):
            raise UsageError(
                f"the range of {name} needs 0 {'<' if name == 'gamma' else '<='} low < high, not ({low:g}, {high:g})."
            )
        made[name] = (low, high)
    return made


Evaluator = Callable[[dict[str, Any], Trial | None], Trial]


def _evaluator(method: Method, by: str, problem: dict[str, Any], fixed: dict[str, Any], with_proofs: bool) -> Evaluator:
    if by == "quadratic":
        return _on_quadratics(method, fixed, problem)
    if by == "contraction" or with_proofs:
        return partial(of_contraction if by == "contraction" else of_worst_case, method, problem)
    return lambda hyper, _: Trial(worst_case(method, hyper, **{"accuracy": 1e-6, **problem}).upper)


def _on_quadratics(method: Method, fixed: dict[str, Any], problem: dict[str, Any]) -> Evaluator:
    """The squared spectral radius from the transfer matrix in symbols, over curvatures between mu and L."""
    for name in problem:
        if name not in ("L", "mu"):
            raise UsageError(f"the quadratic reading knows L and mu alone, not {name}.")
    L, mu = float(problem.get("L", 1.0)), float(problem.get("mu", 0.0))
    if not 0 < mu <= L < math.inf:
        raise UsageError(f"a rate on quadratics needs 0 < mu <= L, not mu = {mu:g}, L = {L:g}.")
    letters = [
        name for name in method.hyper._fields if name not in fixed and get_type_hints(method.hyper)[name] is not int
    ]
    matrix = quadratic(method, fixed).transfer
    made = sympy.lambdify(
        [table.SYMBOLS["lam"], *(table.SYMBOLS.get(name, sympy.Symbol(name, positive=True)) for name in letters)],
        matrix,
        "numpy",
    )
    curvatures = np.geomspace(mu, L, CURVATURES)

    def evaluate(hyper: dict[str, Any], _: Trial | None) -> Trial:
        point = method.hyper._field_defaults | hyper
        radii = [
            np.abs(np.linalg.eigvals(np.array(made(lam, *(point[k] for k in letters)), dtype=float))).max()
            for lam in curvatures
        ]
        return Trial(float(max(radii)) ** 2)

    return evaluate


def _search(space: Space, by: str, accuracy: float) -> tuple[np.ndarray, float]:
    """The best constant parameters and their value: a look at a grid, and a local search from its best point."""
    if len(space.ranges) == 1:
        return _along(space, accuracy)
    grid = np.stack(np.meshgrid(*np.linspace(space.ends[0], space.ends[1], 6)[1:-1].T), axis=-1).reshape(
        -1, len(space.ranges)
    )
    seen = sorted(((place, space.trial(place)) for place in grid), key=lambda pair: pair[1].value)
    if by == "quadratic":
        return min((_simplexes(space, *start) for start in seen[:STARTS]), key=lambda pair: pair[1])
    place, best, arrived = descend(space, seen[0][0], space.trial(*seen[0]))
    return (place, best.value) if arrived or math.isinf(best.value) else _simplexes(space, place, best)


def _along(space: Space, accuracy: float) -> tuple[np.ndarray, float]:
    """One parameter: golden sections between the neighbours of the best grid point."""
    grid = np.linspace(space.ends[0], space.ends[1], COARSE)
    seen = [(place, space.trial(place)) for place in grid]
    k = int(np.argmin([trial.value for _, trial in seen]))
    place, best = seen[k]

    def value(x: float) -> float:
        nonlocal place, best
        made = space.trial(np.array([x]), best)
        if made.value < best.value:
            place, best = np.array([x]), made
        return min(made.value, BIG)

    between = grid[max(k - 1, 0), 0], grid[min(k + 1, COARSE - 1), 0]
    minimize_scalar(value, bounds=between, method="bounded", options={"xatol": accuracy, "maxiter": MOST})
    return place, best.value


def _simplexes(space: Space, place: np.ndarray, near: Trial) -> tuple[np.ndarray, float]:
    """Nelder-Mead searches.  One may get stuck at a kink, so the next starts there with a turned simplex."""
    reached, size, rng, (low, high) = math.inf, 0.1, np.random.default_rng(0), space.ends
    while size > SMALLEST_SIMPLEX:
        turned = np.linalg.qr(rng.standard_normal((len(place), len(place))))[0]
        simplex = np.clip(np.vstack([place, place + size * turned * (high - low)]), low, high)
        options = {"xatol": XTOL, "fatol": FTOL, "maxfev": MOST, "initial_simplex": simplex}
        found = minimize(
            lambda x: min(space.trial(x, near).value, BIG),
            place,
            method="Nelder-Mead",
            bounds=space.ends.T,
            options=options,
        )
        if not found.fun < reached - 10 * FTOL:
            size /= 4
        place, reached = (found.x, found.fun) if found.fun < reached else (place, reached)
    return place, float(reached)
