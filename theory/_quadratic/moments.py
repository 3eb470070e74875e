"""The exact expectation of a measure along a run on quadratics with a common Hessian and additive noise.

On each eigenvector of the Hessian (a *mode*), a step is ``z <- A z + B noise``, where the last coordinate of z is a
constant.  So the expectation m and the covariance P follow ``m <- A m`` and ``P <- A P A' + B B'`` for unit noise.  A
measure is a weighted sum of squares ``(r . z)^2``, each of which has the expectation ``(r . m)^2 + r' P r``.

The workers' mean and their deviations from it are two *parts* that evolve apart.  The mean gets noise of variance
``sigma2/(d n)`` on each mode.  With gossip, the deviations split further into *channels*, one for each eigenvector of
the mixing matrix but the constant one.  ``_Setup`` checks the input, ``_chosen`` writes the measures as rows r,
``_Moments`` takes the steps or finds their limit, and ``Moments`` is the answer.
"""

import copy
import html
import math
from collections.abc import Sequence
from dataclasses import dataclass, field
from typing import Any

import numpy as np
import sympy as sp

from verify_rates._support.lazy_imports import later
from verify_rates.errors import Unsupported, UsageError, whole
from verify_rates.solvers._step_inspection import check_kinds, check_measures
from verify_rates.solvers.measures import MEASURES, get_measure
from verify_rates.solvers.method import is_schedule
from verify_rates.theory._quadratic.forms import OFFSET, STAR, Energy, MeasureWorld
from verify_rates.theory._quadratic.letters import LAM_W
from verify_rates.theory._quadratic.recursion import Recursion

with later():
    from scipy.linalg import orth, solve_discrete_lyapunov

MARGINAL = (
    1e-9  # a spectral radius this near 1 has no stationary moments: their relative rounding error would pass 1e-7
)


@dataclass(frozen=True)
class _Setup:
    """The checked numbers of one computation of moments."""

    steps: int
    spectrum: np.ndarray  # (d,)
    x0: np.ndarray  # (d,)
    x_star: np.ndarray  # (d,)
    sigma2: float
    n: int
    mixing: np.ndarray | None  # (n-1,) eigenvalues of W, or None
    weights: np.ndarray  # (channels, d) squared offsets along each deviation
    copies: np.ndarray  # (channels,) deviations that share a channel

    @staticmethod
    def make(
        read: Recursion, steps: Any, spectrum: Any, x0: Any, x_star: Any, sigma2: Any, n: Any, offsets: Any, W: Any
    ) -> _Setup:
        steps, n = whole(steps, "steps", 0), whole(n, "n")
        lam = _vector("spectrum", spectrum, None)
        start, star = _vector("x0", x0, len(lam)), _vector("x_star", x_star, len(lam))
        noise = float(_vector("sigma2", sigma2, 1)[0])
        if noise < 0:
            raise UsageError(f"sigma2 must be at least 0, not {sigma2!r}.")
        u = np.zeros((n, len(lam))) if offsets is None else np.asarray(offsets, dtype=float)
        if u.shape != (n, len(lam)) or not np.all(np.isfinite(u)):
            raise UsageError(f"offsets must be finite of shape ({n}, {len(lam)}), not {u.shape}.")
        if np.any(np.abs(u.mean(axis=0)) > 1e-9 * (1 + np.abs(u).max())):
            raise UsageError("offsets must have mean 0 over the workers: they are the gradients at the minimiser.")
        for name, value in zip(read.hyper._fields, read.hyper, strict=True):
            if isinstance(value, sp.Basic) and not value.is_number:
                raise UsageError(f"moments needs a number for {name} of {read.method.name}, not {value}.")
        if isinstance(read.share, sp.Basic) and not read.share.is_number:
            raise UsageError(f"moments needs a number for the compressor, not {read.share}.")
        mixing, weights, copies = _channels(n, u, W)
        return _Setup(steps, lam, start, star, noise, n, mixing, weights, copies)


def _vector(name: str, value: Any, d: int | None) -> np.ndarray:
    try:
        made = np.atleast_1d(np.asarray(value, dtype=float))
    except TypeError, ValueError:
        raise UsageError(f"{name} must be numbers, not {value!r}.") from None
    if made.size == 1 and d is not None:
        made = np.full(d, made.item())
    if made.ndim != 1 or made.size == 0 or (d is not None and made.size != d) or not np.all(np.isfinite(made)):
        raise UsageError(
            f"{name} must be {'a vector' if d is None else d} of finite numbers, "
            f"not {np.shape(value)} {str(value)[:40]}."
        )
    return made


def _channels(n: int, u: np.ndarray, W: Any) -> tuple[np.ndarray | None, np.ndarray, np.ndarray]:
    """Deviations grouped into channels: one for all without mixing,
    else one for each eigenvector of W other than the mean.
    """
    if W is None:
        return None, np.sum(u**2, axis=0)[None, :], np.array([n - 1.0])
    W = np.asarray(W, dtype=float)
    if W.shape != (n, n) or not np.allclose(W, W.T, atol=1e-12) or not np.allclose(W.sum(axis=1), 1, atol=1e-12):
        raise UsageError(f"W must be symmetric with rows of sum 1 and of shape ({n}, {n}).")
    if n == 1:
        return np.zeros(1), np.zeros((1, u.shape[1])), np.zeros(1)
    values, vectors = np.linalg.eigh(W - np.full((n, n), 1 / n) * 3)  # the mean goes to -2, below all others
    return values[1:], (vectors[:, 1:].T @ u) ** 2, np.ones(n - 1)


class _Moments:
    """First and second moments of one part on all modes and channels; the constant is the last coordinate."""

    part = "mean"

    def __init__(self, read: Recursion, setup: _Setup) -> None:
        self.read, self.setup = read, setup
        self.hyper = type(read.hyper)(*(float(v) if isinstance(v, sp.Basic) else v for v in read.hyper))
        self.names = read.coordinates if self.part == "mean" else read.deviations
        self.cache: dict[int, tuple[np.ndarray, np.ndarray]] = {}
        self.moving = not read._repeats
        self.first = self.start()  # (channels, d, p+1)
        self.cov = np.zeros((*self.first.shape, self.first.shape[-1]))  # of unit noise
        self.total = np.zeros_like(self.first)  # first moment of the sum of the states so far
        self.total_cov, self.cross = (
            np.zeros_like(self.cov),
            np.zeros_like(self.cov),
        )  # covariance of the sum, and with the state

    @property
    def mixing(self) -> Any:
        return 1.0

    def start(self) -> np.ndarray:
        raise NotImplementedError

    def matrices(self, t: int) -> tuple[np.ndarray, np.ndarray]:
        """(A with the constant as last coordinate, B B'), each (channels, d, p+1, p+1)."""
        key = t if self.moving else t % self.read.period
        if key not in self.cache:
            if self.moving:
                self.cache.clear()
            values, calls = self.read._step(
                t, self.setup.spectrum[None, :], float(self.read.share), self.mixing, self.hyper
            )
            A, b, B = self.read._rows(values, calls, self.part)
            shape, p = self.first.shape[:2], len(self.names)
            full = np.zeros((*shape, p + 1, p + 1 + calls))
            for i in range(p):
                for j, entry in enumerate((*A[i], *b[i], *B[i])):
                    full[:, :, i, j] = np.asarray(entry, dtype=float)
            full[:, :, p, p] = 1
            noise = full[:, :, :, p + 1 :]
            self.cache[key] = full[:, :, :, : p + 1], noise @ np.swapaxes(noise, -1, -2)
        return self.cache[key]

    def step(self, t: int) -> None:
        A, Q = self.matrices(t)
        self.total += self.first
        self.total_cov += self.cross + np.swapaxes(self.cross, -1, -2) + self.cov
        self.cross = (self.cross + self.cov) @ np.swapaxes(A, -1, -2)
        self.first = np.einsum("cdij,cdj->cdi", A, self.first)
        self.cov = A @ self.cov @ np.swapaxes(A, -1, -2) + Q

    def average(self, steps: int) -> _Moments:
        """The moments of the average of the states at steps 0..T-1 (at T = 0: of the start)."""
        made = copy.copy(self)
        if steps:
            made.first, made.cov = self.total / steps, self.total_cov / steps**2
        return made

    def settle(self) -> bool:
        """Set the moments to their limit at the ends of rounds.  Return False if there is no limit."""
        for c, d in np.ndindex(*self.first.shape[:2]):
            A, Q = np.eye(self.first.shape[-1]), np.zeros(self.cov.shape[-2:])
            for t in range(self.read.period):
                step, noise = (m[c, d] for m in self.matrices(t))
                A, Q = step @ A, step @ Q @ step.T + noise
            inner, noise, moved = A[:-1, :-1], Q[:-1, :-1], (A @ self.first[c, d] - self.first[c, d])[:-1]
            U = np.eye(len(inner))
            if abs(_radius(inner) - 1) <= MARGINAL:  # a run may conserve a quantity, as gradient tracking does
                U = _reached(inner, np.column_stack([moved, noise]))
            inner = U.T @ inner @ U
            if _radius(inner) >= 1 - MARGINAL:
                return False
            if U.size:
                self.first[c, d, :-1] += U @ np.linalg.solve(np.eye(len(inner)) - inner, U.T @ moved)
                self.cov[c, d, :-1, :-1] = U @ solve_discrete_lyapunov(inner, U.T @ noise @ U) @ U.T
        return True

    def weigh(self) -> tuple[np.ndarray, np.ndarray]:
        """Weights of the squared first moments and of the unit covariance, (channels, d)."""
        raise NotImplementedError

    def expect(self, terms: Sequence[tuple[Any, np.ndarray]]) -> float:
        """``sum weight*E(row . z)^2``; rows of shape (d, p+1)."""
        of_first, of_cov = self.weigh()
        total = 0.0
        for weight, row in terms:
            square = of_first * np.einsum("di,cdi->cd", row, self.first) ** 2
            square = square + of_cov * np.einsum("di,cdij,dj->cd", row, self.cov, row)
            total += float(np.sum(np.broadcast_to(weight, square.shape) * square))
        return total


def _radius(A: np.ndarray) -> float:
    return float(np.abs(np.linalg.eigvals(A)).max(initial=0.0))


def _reached(A: np.ndarray, moves: np.ndarray) -> np.ndarray:
    """An orthonormal basis of the directions that these moves and their images under A reach."""
    return orth(np.hstack([np.linalg.matrix_power(A, k) @ moves for k in range(len(A))]))


class _MeanMoments(_Moments):
    part = "mean"

    def start(self) -> np.ndarray:
        made = np.zeros((1, len(self.setup.spectrum), len(self.names) + 1))
        for field_ in self.read.method.start:
            for name in self.read._names(field_):
                made[0, :, self.names.index(name)] = self.setup.x0
        made[0, :, -1] = self.setup.x_star
        return made

    def weigh(self) -> tuple[np.ndarray, np.ndarray]:
        one = np.ones((1, len(self.setup.spectrum)))
        return one, one * self.setup.sigma2 / (len(self.setup.spectrum) * self.setup.n)


class _DevMoments(_Moments):
    part = "dev"

    @property
    def mixing(self) -> Any:
        return 1.0 if self.setup.mixing is None else self.setup.mixing[:, None]

    def start(self) -> np.ndarray:
        made = np.zeros((*self.setup.weights.shape, len(self.names) + 1))
        made[:, :, -1] = 1
        return made

    def weigh(self) -> tuple[np.ndarray, np.ndarray]:
        d, n = len(self.setup.spectrum), self.setup.n
        return self.setup.weights / n, np.broadcast_to(
            self.setup.copies[:, None] * self.setup.sigma2 / (d * n), (len(self.setup.copies), d)
        )


def _expect(parts: tuple[_Moments, _Moments], terms: tuple[list[Any], list[Any]]) -> float:
    value = sum(part.expect(own) for part, own in zip(parts, terms, strict=True))
    return math.inf if math.isnan(value) else value  # only the difference of two infinities gives nan here


def _chosen(measures: Any, read: Recursion, setup: _Setup) -> dict[str, tuple[list[Any], list[Any]]]:
    """Every measure as weighted rows on the means and on the deviations."""
    words = check_kinds(read.method, _with_numbers(read.hyper), 1 if read._repeats else setup.steps, symbols=True)
    if "gossip" in words and setup.mixing is None and setup.n > 1:
        raise UsageError(f"moments of {read.method.name} with n > 1 need the mixing matrix W.")
    given = measures
    constant = type(read.hyper)(*(None if is_schedule(v) else v for v in read.hyper))  # one measure serves all steps
    found: dict[str, tuple[list[Any], list[Any]]] = {}
    by_name: dict[str, Any] = {}
    for one in MEASURES if given is None else given:
        check_measures(read.method, _with_numbers(read.hyper), measure := get_measure(one))
        try:
            made = measure(read._state(), MeasureWorld(lam=setup.spectrum, mixing=LAM_W, noisy=False), constant)
        except AttributeError, TypeError:
            if given is None:
                continue  # the state has no such field, or it is shared
            raise Unsupported(
                f"exact moments of {getattr(measure, '__name__', measure)!r}: "
                f"the state of {read.method.name} does not have what it reads."
            ) from None
        if not isinstance(made, Energy):
            raise Unsupported("exact moments need a measure that is a sum of squares of linear forms.")
        name = getattr(measure, "__name__", str(one))
        if by_name.get(name, measure) is not measure:
            raise UsageError(f"two measures are called {name!r}; give them names of their own.")
        by_name[name], found[name] = measure, _on_rows(made, read, setup)
    return found


def _on_rows(made: Energy, read: Recursion, setup: _Setup) -> tuple[list[Any], list[Any]]:
    d = len(setup.spectrum)

    def row(coefficients: dict[str, Any], names: tuple[str, ...], constant: str) -> np.ndarray:
        return np.stack(
            [np.broadcast_to(np.asarray(coefficients.get(k, 0.0), dtype=float), (d,)) for k in (*names, constant)],
            axis=1,
        )

    on_means = [(w, row(f.mean, read.coordinates, STAR)) for w, f in made.terms]
    on_devs = [(w, row(f.dev, read.deviations, OFFSET)) for w, f in made.terms if f.dev]
    return on_means, on_devs


@dataclass(frozen=True)
class Moments:
    """Expectations of measures along the steps.

    Attributes
    ----------
    steps : (T+1,) step numbers.
    values : per measure (T+1,), ``E measure`` at each step.
    at_average : per measure, ``E measure`` at the average state over steps 0..T-1 (at T = 0: at the start).
    settings : what was computed.
    """

    steps: np.ndarray
    values: dict[str, np.ndarray]
    at_average: dict[str, float] = field(default_factory=dict)
    settings: dict[str, Any] = field(default_factory=dict)

    @property
    def means(self) -> dict[str, float]:
        """Means over steps 0..T-1 (at T = 0: the start)."""
        return {k: float(np.mean(v[:-1] if len(v) > 1 else v)) for k, v in self.values.items()}

    def to_dict(self) -> dict[str, Any]:
        """Plain numbers and lists."""
        return {
            **self.settings,
            "values": {k: v.tolist() for k, v in self.values.items()},
            "means": self.means,
            "at_average": self.at_average,
        }

    to_json = to_dict

    def _repr_html_(self) -> str:
        head = "".join(f"<th>{html.escape(k)}</th>" for k in self.values)
        last = "".join(f"<td>{v[-1]:.6g}</td>" for v in self.values.values())
        mean = "".join(f"<td>{v:.6g}</td>" for v in self.means.values())
        caption = html.escape(f"exact moments of {self.settings.get('method', '')}")
        rows = f"<tr><th></th>{head}</tr><tr><th>last</th>{last}</tr><tr><th>mean</th>{mean}</tr>"
        return f"<table><caption>{caption}</caption>{rows}</table>"


def _with_numbers(h: Any) -> Any:
    """The hyper-parameters with 1 for every expression, where only the words and the round matter."""
    return type(h)(*(1.0 if isinstance(v, sp.Basic) else v for v in h))
