"""A method on quadratics with a common Hessian.  Each eigenvector follows a linear recursion.

On one eigenvector of the Hessian, with eigenvalue ``lam``, worker i's gradient is ``lam*(x - x*) + u_i`` plus noise,
with ``sum_i u_i = 0``.  A per-worker value is its mean plus a deviation, and each follows its own recursion.
Running the step function on linear forms gives both transfer matrices.  They give the characteristic polynomial, the
largest stable step (Jury), and exact second moments under additive noise.
"""

import html
import math
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from fractions import Fraction
from functools import cached_property
from typing import Any, get_type_hints

import numpy as np
import sympy as sp

from verify_rates._support.plain_data import Plain
from verify_rates.errors import Unsupported, UsageError, nearest
from verify_rates.solvers._hyper.client_optimiser import for_client
from verify_rates.solvers._hyper.learning_rate import with_gamma
from verify_rates.solvers._method_snapshot import Kept
from verify_rates.solvers._step_inspection import check_kinds, instead_of_repeating
from verify_rates.solvers.method import Method, at, get_method, is_schedule
from verify_rates.theory._notation.symbols import parse
from verify_rates.theory._notation.table import SYMBOLS
from verify_rates.theory._quadratic.letters import LAM, LAM_W, Z
from verify_rates.theory._quadratic.moments import (
    Moments,
    _chosen,
    _DevMoments,
    _expect,
    _MeanMoments,
    _radius,
    _Setup,
    _with_numbers,
)
from verify_rates.theory._quadratic.recursion import Recursion
from verify_rates.theory._quadratic.stability import _jury, _limit, _strip

MAX_STATES = 60  # of a transfer matrix in symbols; queues count tau times


@dataclass(frozen=True)
class Part:
    """One linear recursion ``z <- A z + b*constant + B noise``, as matrices over the coordinates."""

    A: Any  # (p, p)
    b: Any  # (p, 1)
    B: Any  # (p, calls of grad)


@dataclass(frozen=True)
class Quadratic(Recursion):
    """A method on quadratics; made by :func:`quadratic`.

    Attributes
    ----------
    method, hyper : the method and its hyper-parameters, which are numbers or SymPy expressions.
    share : the compressor ``C(v) = share*v``.
    gossip : the eigenvalues of the mixing matrix other than 1 (one symbol if none were given).
    period : steps of one round.
    """

    gossip: tuple[float | sp.Expr, ...] = (LAM_W,)

    def _symbolic(self, t: int, part: str, mixing: Any) -> Part:
        values, calls = self._step(t, LAM, _rational(self.share), _rational(mixing), self._exact_hyper)
        return Part(
            *(
                sp.Matrix(len(r), len(r[0]) if r else 0, [c for row in r for c in row])
                for r in self._rows(values, calls, part)
            )
        )

    @cached_property
    def _exact_hyper(self) -> Any:
        return type(self.hyper)(*(_rational(v) for v in self.hyper))

    def _round(self, part: str, mixing: Any) -> sp.Matrix:
        self._constant("a transfer matrix")
        if len(self.coordinates) > MAX_STATES:
            raise Unsupported(
                f"a transfer matrix in symbols has at most {MAX_STATES} coordinates, "
                f"and tau makes it {len(self.coordinates)}."
            )
        steps = [self._symbolic(t, part, mixing).A for t in range(self.period)]
        A = sp.eye(steps[0].rows)
        for step in steps:
            A = step * A
        return A.applyfunc(sp.factor)

    def _constant(self, what: str) -> None:
        moving = [name for name, v in zip(self.hyper._fields, self.hyper, strict=True) if is_schedule(v)]
        if moving:
            raise Unsupported(
                f"{what} needs constant hyper-parameters; {', '.join(moving)} is a schedule (moments() takes it)."
            )
        if not self._repeats:
            raise Unsupported(
                f"the step of {self.method.name} depends on t beyond one round, so that no matrix repeats; "
                f"{instead_of_repeating(self.method, self.hyper, self.period)}."
            )

    @cached_property
    def transfer(self) -> sp.Matrix:
        """Transfer matrix of the means over one round, in the order of ``coordinates``."""
        return self._round("mean", self.gossip[0])

    @cached_property
    def deviation(self) -> sp.Matrix:
        """Transfer matrix of the deviations over one round (of the first eigenvalue of the mixing matrix)."""
        return self._round("dev", self.gossip[0])

    def characteristic(self, part: str = "mean", z: sp.Symbol = Z) -> sp.Expr:
        """Characteristic polynomial of the means ("mean") or of the deviations ("dev"), in ``z``.

        >>> quadratic("dd_ef_sgd", tau=2).characteristic()
        z*(gamma*lam + z**3 - z**2)
        """
        return sp.factor(self._part(part).charpoly(Z).as_expr()).subs(Z, z)

    def error_stays(self) -> bool | None:
        """Whether a root z = 1 keeps a part of the starting error in x.  None if 1 is no root, or if there is no x.

        Write the polynomial as ``(z - 1)^m q(z)``.  Then ``q(A)`` removes the parts of the start
        that belong to the other roots.

        >>> quadratic("gd").error_stays(), quadratic("gd", gamma=0).error_stays()
        (None, True)
        """
        A, q, m = self.transfer, sp.Poly(self.transfer.charpoly(Z).as_expr(), Z), 0
        while q.eval(1) == 0:
            q, m = q.quo(sp.Poly(Z - 1, Z)), m + 1
        if not m or "x" not in self.coordinates:
            return None
        start = sp.Matrix([int(name.partition("[")[0] in self.method.start) for name in self.coordinates])
        left = 0 * start
        for coefficient in q.all_coeffs():
            left = (A * left + coefficient * start).applyfunc(sp.cancel)
        return any(sp.cancel((A**k * left)[self.coordinates.index("x")]) != 0 for k in range(m))

    def _part(self, part: str) -> sp.Matrix:
        if part not in ("mean", "dev"):
            raise UsageError(f"part must be 'mean' or 'dev', not {part!r}.")
        return self.transfer if part == "mean" else self.deviation

    def jury(self, part: str = "mean") -> tuple[sp.Expr, ...]:
        """Expressions that are all positive exactly where the spectral radius is below 1 (Jury);
        roots at 0 are left out.

        >>> quadratic("dd_ef_sgd", tau=1).jury()
        (gamma*lam, gamma*lam + 2, gamma*lam + 1, -gamma*lam + 1)
        """
        _, nonzero = _strip(sp.Poly(self._part(part).charpoly(Z).as_expr(), Z))
        return tuple(sp.factor(c) for c in _jury(nonzero))

    def spectral_radius(self, lam: float, part: str = "mean", **values: float) -> float:
        """Largest modulus of an eigenvalue at a curvature; ``values`` gives the symbols that are left.

        >>> quadratic("gd", gamma=0.5).spectral_radius(lam=1.0)
        0.5
        """
        given = {LAM: lam, **{SYMBOLS.get(k, sp.Symbol(k, real=True)): v for k, v in values.items()}}
        made = self._part(part).subs({k: _rational(v) for k, v in given.items()})
        if made.free_symbols:
            raise UsageError(
                f"spectral_radius still needs a value of {', '.join(sorted(map(str, made.free_symbols)))}."
            )
        return _radius(np.array(made.tolist(), dtype=float)) if made.rows else 0.0

    def stability_limit(self, L: Any = 1) -> Limit:
        """The largest step below which every curvature in (0, L] is damped, exactly.

        It is an algebraic number, the first root of ``p(1)``, ``p(-1)`` or the critical Jury determinant,
        after an exact test below it.

        Parameters
        ----------
        L : largest curvature, a number or a symbol.

        Errors: UsageError where the polynomial has letters besides ``gamma*lam``;
        Unsupported where a mode is never damped.

        >>> quadratic("gd").stability_limit(L=4)
        Limit(gamma < 1/2)
        >>> quadratic("dd_ef_sgd", tau=1).stability_limit(L=1).value
        1
        """
        if "gamma" not in self.hyper._fields:
            raise Unsupported(
                "a stability limit needs a step size named gamma; "
                f"{self.method.name} has {', '.join(self.hyper._fields)}."
            )
        free = Quadratic(self.method, self.hyper._replace(gamma=SYMBOLS["gamma"]), self.share, self.period, self.gossip)
        parts = [free.transfer] + [free._round("dev", w) for w in (self.gossip if self.deviations else ())]
        found = [x for x in (_limit(A) for A in parts if A.rows) if x is not None]
        if not found:
            raise Unsupported(f"{self.method.name} has no stability limit: every step size damps every mode.")
        best = min(found, key=lambda x: x[0])
        return Limit(best[1] / sp.sympify(L), best[2], self.method.name)

    def stationary_covariance(self, part: str = "mean") -> sp.Matrix:
        """Covariance of one mode in the long run, in symbols (discrete Lyapunov equation),
        by ``coordinates`` or ``deviations``.

        ``sigma2`` is the noise of this one mode; the means see ``sigma2/n``.
        For methods whose step is the same at every t.

        >>> quadratic("gd").stationary_covariance()[0]
        -gamma*sigma2/(lam*n*(gamma*lam - 2))
        """
        if self.period > 1:
            raise Unsupported(
                "a stationary covariance in symbols needs a round of one step; moments() takes every round."
            )
        A, noise = self._part(part), self._symbolic(0, part, self.gossip[0]).B
        scale = SYMBOLS["sigma2"] / (SYMBOLS["n"] if part == "mean" else 1)
        p = A.rows
        P = sp.Matrix(p, p, lambda i, j: sp.Symbol(f"P_{min(i, j)}_{max(i, j)}"))
        unknown = sorted(P.free_symbols, key=str)
        equations = (A * P * A.T + noise * noise.T * scale - P).upper_triangular()
        found = sp.linsolve([e for e in equations if e != 0], unknown)
        if not found or next(iter(found)).free_symbols & set(unknown):
            raise Unsupported("there is no stationary covariance: a mode is never damped.")
        return P.subs(dict(zip(unknown, next(iter(found)), strict=True))).applyfunc(sp.factor)

    # --- moments ------------------------------------------------------------------------------------------------------

    def moments(
        self,
        steps: int,
        spectrum: Any,
        x0: Any,
        *,
        x_star: Any = 0.0,
        sigma2: float = 0.0,
        n: int = 1,
        offsets: Any = None,
        W: Any = None,
        measures: Sequence[str | Callable[..., Any]] | None = None,
    ) -> Moments:
        """Expectations of measures at steps 0..T under additive noise, without sampling.

        Guarantee: exact up to the rounding of float64, for every noise that is independent over workers, steps and
        calls of ``grad``, of mean 0 and covariance ``sigma2/d * I``; normality is not needed.  An overflow gives inf.

        Parameters
        ----------
        steps : T.
        spectrum : (d,) eigenvalues of the common Hessian.
        x0, x_star : (d,) start and minimiser in the eigenbasis, or one number for all.
        sigma2 : variance of a worker's noise, summed over the d coordinates.
        n : workers.
        offsets : (n, d) gradients of the workers at x_star in the eigenbasis, their mean 0;
            None for a shared minimiser.
        W : (n, n) symmetric doubly stochastic matrix for ``gossip``.
        measures : names or callables; None for all named measures that the state has.

        Errors: UsageError for wrong shapes and numbers; Unsupported for a measure that is no sum of squares.

        >>> m = quadratic("gd", gamma=0.5).moments(2, [1.0], 1.0, sigma2=1.0, measures=["distance"])
        >>> m.values["distance"].tolist()
        [1.0, 0.5, 0.375]
        """
        setup = _Setup.make(self, steps, spectrum, x0, x_star, sigma2, n, offsets, W)
        chosen = _chosen(measures, self, setup)
        means, deviations = _MeanMoments(self, setup), _DevMoments(self, setup)
        values = {name: np.empty(setup.steps + 1) for name in chosen}
        with np.errstate(over="ignore", invalid="ignore"):  # an expectation that overflows is infinite
            for t in range(setup.steps + 1):
                for name, terms in chosen.items():
                    values[name][t] = _expect((means, deviations), terms)
                if t < setup.steps:
                    means.step(t)
                    deviations.step(t)
            averages = means.average(setup.steps), deviations.average(setup.steps)
            at_average = {name: _expect(averages, terms) for name, terms in chosen.items()}
        return Moments(np.arange(setup.steps + 1), values, at_average, self._settings(setup))

    def stationary(self, spectrum: Any, x0: Any = 0.0, **options: Any) -> dict[str, float]:
        """Limits of the measures as t grows, at the ends of rounds (inf where a mode is not damped);
        options as in :meth:`moments`.

        >>> quadratic("gd", gamma=0.5).stationary([1.0], sigma2=1.0, measures=["distance"])["distance"]
        0.3333333333333333
        """
        measures = options.pop("measures", None)
        given = {"x_star": 0.0, "sigma2": 0.0, "n": 1, "offsets": None, "W": None, **options}
        setup = _Setup.make(self, 0, spectrum, x0, **given)
        self._constant("a stationary moment")
        chosen = _chosen(measures, self, setup)
        means, deviations = _MeanMoments(self, setup), _DevMoments(self, setup)
        damped = means.settle() and deviations.settle()
        return {name: _expect((means, deviations), terms) if damped else math.inf for name, terms in chosen.items()}

    def _settings(self, setup: _Setup) -> dict[str, Any]:
        return {
            "method": self.method.name,
            "hyper": {k: "schedule" if is_schedule(v) else _plain(v) for k, v in self.hyper._asdict().items()},
            "share": _plain(self.share),
            "steps": setup.steps,
            "n": setup.n,
            "d": len(setup.spectrum),
            "sigma2": setup.sigma2,
        }

    # --- showing ------------------------------------------------------------------------------------------------------

    def to_dict(self) -> dict[str, Any]:
        """Everything in symbols, as text."""
        limit = None
        try:
            limit = str(self.stability_limit(SYMBOLS["L"]).value)
        except (Unsupported, UsageError) as refused:
            limit_note = str(refused)
        else:
            limit_note = ""
        return {
            "method": self.method.name,
            "hyper": {k: str(v) for k, v in self.hyper._asdict().items()},
            "period": self.period,
            "coordinates": list(self.coordinates),
            "transfer": [[str(c) for c in row] for row in self.transfer.tolist()],
            "characteristic": str(self.characteristic()),
            "deviations": list(self.deviations),
            "deviation": [[str(c) for c in row] for row in self.deviation.tolist()],
            "stability_limit": limit,
            "stability_note": limit_note,
        }

    to_json = to_dict

    def _repr_html_(self) -> str:
        made = self.to_json()
        rows = [("coordinates", ", ".join(made["coordinates"])), ("characteristic polynomial", made["characteristic"])]
        rows += [
            ("stable for gamma <", made["stability_limit"] or made["stability_note"]),
            ("steps of a round", made["period"]),
        ]
        body = "".join(
            f"<tr><th>{html.escape(str(k))}</th><td><code>{html.escape(str(v))}</code></td></tr>" for k, v in rows
        )
        return f"<table><caption>{html.escape(self.method.name)} on quadratics</caption>{body}</table>"


@dataclass(frozen=True)
class Limit(Plain):
    """``gamma < value``: exact value, the polynomial in ``g = gamma*lam`` that it is a root of, and the method."""

    value: sp.Expr
    polynomial: sp.Expr
    method: str = ""

    def __float__(self) -> float:
        return float(self.value)

    def __repr__(self) -> str:
        return f"Limit(gamma < {self.value})"


def quadratic(
    method: str | Method,
    hyper: Mapping[str, Any] | None = None,
    *,
    compressor: Any = "identity",
    gossip: Any = None,
    **values: Any,
) -> Quadratic:
    """Analyse a method on quadratics with a common Hessian.

    Parameters
    ----------
    method : name or method.
    hyper, values : hyper-parameters: numbers, SymPy expressions, or text for :func:`~.letters.symbols.parse`; a step
        size that is not given becomes the symbol of its name.  Whole numbers (tau, H) must be numbers.
    compressor : "identity", or a number or symbol ``s`` for ``C(v) = s*v``, which is also the expectation of random-k
        without scaling (``s = k/d``; the transfer matrix is then that of the expected state,
        and moments hold for the deterministic map alone).
    gossip : an eigenvalue of the mixing matrix other than 1, several, or a topology; a symbol if None.

    Returns
    -------
    A ``Quadratic``.  Its methods give the ``characteristic`` polynomial, the ``spectral_radius``, the
    ``stability_limit`` and exact ``moments``.

    Raises
    ------
    UsageError for unknown or bad hyper-parameters; Unsupported for operations and compressors that are not linear.

    Examples
    --------
    >>> import verify_rates as vr
    >>> vr.quadratic("acco").characteristic()
    (gamma*lam + 2*z)*(gamma*lam + z - 1)/2
    """
    read = for_client(get_method(method), {**(hyper or {}), **values})
    h = _hypers(read, with_gamma(read, {**(hyper or {}), **values}))
    plain = _with_numbers(h)
    check_kinds(read, plain, symbols=True)
    period = max(1, int(read.rounds(at(plain, 0))))
    made = Quadratic(Kept(read, plain).unchanging(), h, _share(compressor), period, _eigenvalues(gossip))
    made._step(0, LAM, made.share, made.gossip[0], h)  # refuse nonlinear words at once
    return made


def _hypers(read: Method, given: dict[str, Any]) -> Any:
    hints = get_type_hints(read.hyper)
    parsed = {k: parse(v) if isinstance(v, str) else v for k, v in given.items()}
    for name, value in parsed.items():
        if name in hints and hints[name] is int and isinstance(value, sp.Basic) and not value.is_number:
            raise UsageError(f"{name} of {read.name} must be an integer in the quadratic reading, not {value}.")
    symbolic = {k: v for k, v in parsed.items() if isinstance(v, sp.Basic) and not v.is_number}
    for name in read.hyper._fields:
        if name not in given and name not in read.hyper._field_defaults and hints[name] is not int:
            symbolic[name] = SYMBOLS.get(name, sp.Symbol(name, positive=True))
    numbers = {k: v for k, v in parsed.items() if k not in symbolic}
    for name in symbolic:
        if name not in read.hyper._fields:
            raise nearest(name, read.hyper._fields, f"hyper-parameter of {read.name}")
    checked = read.hypers(**{**numbers, **dict.fromkeys(symbolic, 1)})
    exact = {k: v for k, v in numbers.items() if isinstance(v, sp.Basic) and hints[k] is not int}
    return checked._replace(**symbolic, **exact)


def _share(compressor: Any) -> Any:
    if isinstance(compressor, sp.Basic):
        return compressor
    name = getattr(compressor, "name", compressor)
    if isinstance(name, str):
        if name == "identity":
            return 1
        raise Unsupported(
            f"the quadratic reading of compressor {name!r}: "
            "only 'identity' and a linear shrink C(v) = s*v are linear maps."
        )
    try:
        share = float(name)
    except TypeError, ValueError:
        raise UsageError(
            f"compressor must be 'identity', a number in (0, 1] or a symbol, not {compressor!r}."
        ) from None
    if not 0 < share <= 1:
        raise UsageError(f"a shrink must lie in (0, 1], not {compressor!r}.")
    return name


def _eigenvalues(gossip: Any) -> tuple[Any, ...]:
    if gossip is None:
        return (LAM_W,)
    listed = list(getattr(gossip, "spectrum", gossip if isinstance(gossip, (list, tuple, np.ndarray)) else [gossip]))
    listed = listed[:-1] if hasattr(gossip, "spectrum") else listed
    for w in listed:
        if not isinstance(w, sp.Basic) and not -1 <= float(w) <= 1:
            raise UsageError(f"an eigenvalue of a mixing matrix lies in [-1, 1], not {w!r}.")
    return tuple(dict.fromkeys(listed)) or (0,)


def _rational(value: Any) -> Any:
    """Convert a number to the rational that its decimals show.  Symbols and schedules stay unchanged."""
    if isinstance(value, float):
        return sp.Rational(repr(float(value)))
    if isinstance(value, Fraction):
        return sp.Rational(value.numerator, value.denominator)
    return value


def _plain(value: Any) -> Any:
    return str(value) if isinstance(value, sp.Basic) else value
