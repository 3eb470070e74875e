"""An independent checker of rational certificates: standard library only, no solver, nothing of the package.

A certificate states that ``measure <= rate`` whenever the initial forms are within their limits.  This holds for a
method that is written out in coordinates, for all functions of the given classes, in every dimension.  A vector is a
combination of unknown vectors: a mean, and a deviation over one kind of workers.  A form is a combination of unknown
function values and of squared norms, averaged over the workers.
The certificate gives nonnegative multipliers of the following inequalities.  The checker builds each of them itself.
Here dx = x_i - x_j and dg = g_i - g_j, and message k is m = C(v).

    pair i j       f_i >= f_j + <g_j, dx> + (|dg|^2/L + mu*|dx|^2 - 2*mu/L*<dg, dx>) / (2*(1-mu/L))
                   (Taylor, Hendrickx and Glineur 2017, Theorem 4;
                   mu = -L for nonconvex functions, 1/L = 0 for those that are not smooth)
    relation i j r v*(f_j - f_i) + a*|dx|^2 + b*<dg, dx> + c*|dg|^2 <= most, the r-th of a class as in RELATIONS
    contraction k  |m - v|^2 <= (1-delta)*|v|^2
    error k        |m - v|^2 <= Delta2
    heterogeneity  mean |g*|^2 <= zeta2_star
    infimum k      f* <= f_k - |g_k|^2/(2*L)
    slope k        |g_k|^2 <= L^2
    initial k      its form <= its limit
    bounded k      its form <= 0: a condition of the method or the measure, such as the error of a proximal step
    zero k         its form = 0, as <g, d> where a search along d ended with gradient g; multipliers of any sign
    symmetry i j   <m_i, v_j> = <v_i, m_j>  for m = M v, where M is W or a linear term (skew: opposite signs);
                   multipliers of any sign
    spectrum i j   sum_ij S_ij*<m_i - l*v_i, u*v_j - m_j> >= 0  for S >= 0 and M with the ends l, u;
                   multipliers S_ij + S_ji, or S_ii

The next ones are of one step in expectation.  E|z_k|^2 is the mean square of draw k, and f(x + z) averages to
``value`` where E|z|^2 = ``variance``.

    draw k         E|z_k|^2 <= sigma2, or omega*size
    above k        value <= f(x) + L/2*variance
    below k        value >= f(x) + mu/2*variance

It is accepted if ``rate - measure + sum multiplier*(smaller side - larger side)`` has a nonnegative constant, no
function value left and positive semidefinite Gram forms, by exact LDL^T.  ``certificates.confirm`` also checks that the
coordinates are the method's.

For example, take a convex f with L = 1 and x* = 0, and the claim that |x - g|^2 <= 1 whenever |x|^2 <= 1.  Give
"initial" the multiplier 1, and both pairs of x and x* the multiplier 2.  The sum is then |g|^2, which is not negative.

``check`` tests the sha256, and reads a ``Statement``.  ``_proved`` begins the sum with ``rate - measure``.  ``settle``
adds the inequalities and tests what is left, and ``told`` words the sentence.

Use: ``python -m verify_rates.proofs_check.checker FILE [key=value ...]``; one line, exit code 0 (accepted) or 1
(refused); the pairs (method, steps, measure, initial, L, mu, functions, n, mixing, rate) say what it has to state.
"""

import hashlib
import json
import re
import sys
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from fractions import Fraction
from typing import Any, NamedTuple, cast

Number = Fraction | int
Combination = dict[int, Fraction]  # the coefficient of each unknown, by its number
Vector = list[Combination]  # the mean, and the deviation
Matrix = list[list[Fraction]]
Fields = Mapping[str, object]  # a JSON object whose values are not checked yet
Expected = Mapping[str, object] | None  # what a certificate has to state

FORMAT = "verify-rates certificate 9"
PROBLEMS = ["workers", "objective", "W", "mixing", "omega", "sigma2", "sampled", "zeta2_star"]
COLLECTED = ["unknowns", "points", "minimiser", "messages", "mixed", "draws", "risen", "bounded", "zero"]
FIELDS = ["format", "about", *PROBLEMS, *COLLECTED, "infimum", "initial", "measure", "rate", "multipliers", "sha256"]
ABOUT = ["method", "hyper", "steps", "measure", "initial", "initial_value", "take", "start", "V"]
MAX_UNKNOWNS = 400
MAX_CHARS = 20_000_000
ALONE = (
    "Not checked here: that the coordinates are those of the method, the measure and the start that it names, "
    "and that they leave out no problem of the class; `verify-rates check-certificate` compares them."
)

# --- the classes of functions and operators ---------------------------------------------------------------------------

FLAT = ("convex", "indicator", "bounded_indicator", "convex_lipschitz", "convex_quadratic_growth")
# Of functions: the least curvature, and 1 over the largest.
CURVATURES: dict[str, Callable[[Fraction, Fraction], tuple[Number, Number]]] = {
    "smooth_strongly_convex": lambda L, mu: (mu, 1 / L),
    "quadratic": lambda L, mu: (mu, 1 / L),
    "strongly_convex": lambda L, mu: (mu, 0),
    "weakly_convex": lambda L, mu: (-L, 0),
    **dict.fromkeys(("smooth", "smooth_lojasiewicz", "smooth_quasi_strongly_convex"), lambda L, mu: (-L, 1 / L)),
    **dict.fromkeys(FLAT, lambda L, mu: (0, 0)),
}
# v, a, b, c, most with v*(f_j - f_i) + a*|dx|^2 + b*<dg, dx> + c*|dg|^2 <= most
RELATIONS: dict[str, Callable[[Fraction, Fraction], list[tuple[Number, Number, Number, Number, Number]]]] = {
    "bounded_indicator": lambda L, mu: [(0, 1, 0, 0, L**2)],
    "monotone": lambda L, mu: [(0, mu, -1, 0, 0)],
    "cocoercive": lambda L, mu: [(0, 0, -1, 1 / L, 0)],
    "cocoercive_monotone": lambda L, mu: [(0, 0, -1, 1 / L, 0), (0, mu, -1, 0, 0)],
    "lipschitz_operator": lambda L, mu: [(0, -(L**2), 0, 1, 0)],
    "lipschitz_monotone": lambda L, mu: [(0, -(L**2), 0, 1, 0), (0, mu, -1, 0, 0)],
    "secant_error_bound": lambda L, mu: [(0, -(L**2), 0, 1, 0), (0, mu, -1, 0, 0)],
    "negatively_comonotone": lambda L, mu: [(0, 0, -1, -1 / L, 0)],
    "nonexpansive_residual": lambda L, mu: [(0, (2 - mu) * mu, -2, 1, 0)],
    "convex_quadratic_growth": lambda L, mu: [(1, 0, -1, 1 / (2 * L), 0)],
    "smooth_lojasiewicz": lambda L, mu: [(1, 0, 0, -1 / (2 * mu), 0)] if mu else [],
    "smooth_quasi_strongly_convex": lambda L, mu: [(1, mu / 2, -1, 0, 0), (-1, 0, 0, 1 / (2 * L), 0)],
}
# Their relations hold for x_i = x* alone.
OF_MINIMISER = ("secant_error_bound", "convex_quadratic_growth", "smooth_lojasiewicz", "smooth_quasi_strongly_convex")
# The c of M' = c M; 0 where there is none.
LINEAR = {"quadratic": 1, "symmetric_operator": 1, "skew_operator": -1, "linear_operator": 0}
CLASSES = {**CURVATURES, **RELATIONS, **LINEAR}
NO_MU = (*FLAT, "smooth", "weakly_convex", "cocoercive", "lipschitz_operator", "negatively_comonotone")
_SETS = ("indicator", "bounded_indicator")
_WITH_CORNERS = (*FLAT, "strongly_convex", "weakly_convex", "monotone", "negatively_comonotone", "secant_error_bound")
PLAIN = ("smooth_strongly_convex", "smooth", "convex", "strongly_convex")  # said in words

# Inequalities whose multipliers may be negative.  Those of the spectrum are a semidefinite matrix.
SIGNED = ("spectrum", "symmetry", "zero")
TAKEN = {
    "last": "",
    "best": "the least ",
    "best_after": "the least later ",
    "mean": "the mean ",
    "average_iterate": "the average's ",
    "run": "the whole run's ",
}
STARTS = {"standard": "", "free": ", from any state", "reachable": ", from any state that runs reach"}


# --- strict reading ---------------------------------------------------------------------------------------------------


class Refused(ValueError):
    """The certificate proves nothing; the message is the reason."""


def _need(condition: object, reason: str) -> None:
    if not condition:
        raise Refused(reason)


@contextmanager
def _reading(what: str) -> Iterator[None]:
    """Data of the wrong shape are refused."""
    try:
        yield
    except Refused:
        raise
    except (TypeError, KeyError, ValueError, AttributeError) as error:
        raise Refused(f"{what} is malformed ({type(error).__name__})") from None


class Symbolic:
    """The value of a formula in parameters.  It computes like a fraction, and no file can hold one."""

    __slots__ = ()


def fraction(text: object, what: str = "a number") -> Fraction:
    """A fraction in lowest terms as text, "p/q" or "p", or the value of a formula; nothing else."""
    if isinstance(text, (Fraction, Symbolic)):
        return cast(Fraction, text)
    if not isinstance(text, str) or not re.fullmatch(r"-?[0-9]{1,4000}(/[1-9][0-9]{0,3999})?", text):
        raise Refused(f"{what} must be a fraction such as '1/42', not {str(text)[:40]!r}")
    value = Fraction(text)
    _need(str(value) == text, f"{what} must be in lowest terms")
    return value


def _keys(value: object, wanted: Iterable[str], what: str) -> dict[str, object]:
    if not isinstance(value, dict) or set(value) != set(wanted):
        raise Refused(f"{what} must have exactly the fields {', '.join(sorted(wanted))}")
    return value


def _list(value: object, what: str, length: int | None = None) -> list[object]:
    if not isinstance(value, list) or length not in (None, len(value)):
        raise Refused(f"{what} must be a list of {length}" if length else f"{what} must be a list")
    return value


def _index(value: object, size: int, what: str) -> int:
    if type(value) is not int or not 0 <= value < size:
        raise Refused(f"{what} must be a number below {size}")
    return value


def _given[T](value: object, read: Callable[[object], T]) -> T | None:
    """What is read of a value, None where it is not given."""
    return None if value is None else read(value)


def _stated[T](value: T | None, name: str) -> T:
    """A constant that an inequality needs."""
    if value is None:
        raise Refused(f"the certificate has no {name}")
    return value


def _unique(pairs: list[tuple[str, object]]) -> dict[str, object]:
    _need(len(dict(pairs)) == len(pairs), "a field is given twice")
    return dict(pairs)


def read(text: str | bytes) -> Any:
    """JSON text as a dict, strictly."""
    _need(len(text) <= MAX_CHARS, "the certificate is too long")
    try:
        return json.loads(text, object_pairs_hook=_unique)
    except Refused:
        raise
    except ValueError, RecursionError:
        raise Refused("the certificate is not JSON") from None


def seal(certificate: Fields) -> str:
    """sha256 of the certificate without its seal, as canonical JSON."""
    body = {name: value for name, value in certificate.items() if name != "sha256"}
    canonical = json.dumps(body, sort_keys=True, separators=(",", ":"))
    return hashlib.sha256(canonical.encode()).hexdigest()


def _sealed(certificate: object, fields: Iterable[str], version: str, what: str) -> dict[str, object]:
    """The fields of a file that has this format and is unchanged."""
    content = _keys(certificate, fields, what)
    _need(content["format"] == version, f"the format must be {version!r}")
    _need(content["sha256"] == seal(content), "the sha256 does not match the content")
    return content


# --- vectors, forms and their sums ------------------------------------------------------------------------------------


def combination(given: object, size: int, what: str) -> Combination:
    """Coefficients by number from [[number, fraction], ...]."""
    coefficients: Combination = {}
    for pair in _list(given, what):
        number, coefficient = _list(pair, what, 2)
        k = _index(number, size, what)
        _need(k not in coefficients, f"{what} names an unknown twice")
        coefficients[k] = fraction(coefficient, what)
    return coefficients


def vector(given: object, sizes: Sequence[int], what: str) -> Vector:
    """(mean, deviation) over the unknown vectors."""
    mean, deviation = _list(given, what, 2)
    return [combination(mean, sizes[0], what), combination(deviation, sizes[1], what)]


def difference(a: Vector, b: Vector, times: Number = 1, first: Number = 1) -> Vector:
    """``first*a - times*b``."""
    zero = Fraction(0)
    parts = zip(a, b, strict=True)
    return [{k: first * u.get(k, zero) - times * v.get(k, zero) for k in {*u, *v}} for u, v in parts]


def _is_zero(v: Vector) -> bool:
    return not any(any(part.values()) for part in v)


class Form(NamedTuple):
    """``const + sum values[k]*f_k + sum c*|v|^2``."""

    const: Number
    values: Combination
    squares: list[tuple[Number, Vector]]


def constant(c: Number) -> Form:
    return Form(c, {}, [])


class Multiple(NamedTuple):
    """``c*form``."""

    c: Number
    form: Form


class Product(NamedTuple):
    """``c*<a, b>``."""

    c: Number
    a: Vector
    b: Vector


Terms = list[Multiple | Product]  # an inequality says that they add up to at most 0


class Sum:
    """A constant, a function-value part and two Gram parts, summed up."""

    def __init__(self, sizes: Sequence[int], values: int) -> None:
        self.const = Fraction(0)
        self.values = [Fraction(0)] * values
        self.grams = [_zeros(size) for size in sizes]

    def product(self, w: Number, a: Vector, b: Vector) -> None:
        """Add ``w*<a, b>``.  Means and deviations are orthogonal."""
        for gram, u, v in zip(self.grams, a, b, strict=True):
            for i in filter(u.get, u):
                for j in filter(v.get, v):
                    half = w * u[i] * v[j] / 2
                    gram[i][j] += half
                    gram[j][i] += half

    def form(self, w: Number, form: Form) -> None:
        """Add w times a form."""
        const, values, squares = form
        self.const += w * const
        for k, c in values.items():
            self.values[k] += w * c
        for weight, v in squares:
            self.product(w * weight, v, v)


def _zeros(size: int) -> Matrix:
    return [[Fraction(0)] * size for _ in range(size)]


def semidefinite(matrix: Sequence[Sequence[Fraction]]) -> bool:
    """Exact LDL^T of a symmetric matrix: are all pivots nonnegative, and rows of pivot 0 empty?"""
    a = [list(row) for row in matrix]
    size = len(a)
    for k in range(size):
        pivot = a[k][k]
        if pivot < 0 or (pivot == 0 and any(a[k][k:])):
            return False
        for i in range(k + 1, size):
            if a[i][k]:
                factor = a[i][k] / pivot
                for j in range(k, size):
                    a[i][j] -= factor * a[k][j]
    return True


# --- what a certificate states ----------------------------------------------------------------------------------------


class Workers:
    """One kind of workers: how many (0: any number), the class of their functions, and the compressor's constants."""

    def __init__(self, given: object) -> None:
        fields = _keys(given, ("n", "L", "mu", "delta", "Delta2", "functions", "name"), "workers")
        self.name = str(fields["name"])
        self.known = str(fields["functions"])
        _need(self.known in CLASSES, f"functions must be one of {', '.join(CLASSES)}")
        self.n = Fraction(0) if fields["n"] == "any" else fraction(fields["n"], "n")
        self.L = fraction(fields["L"], "L")
        mu = fraction(fields["mu"], "mu")
        _need(self.n.denominator == 1 and self.n >= 0 and fields["n"] != "0", "n must be a whole number or any")
        mu_fits = mu == 0 or (mu > 0 and self.known not in NO_MU)
        _need(self.L > 0 and mu_fits, "L must be positive, and mu at least 0 or, without a mu, 0")
        least, inverse = CURVATURES.get(self.known, CURVATURES["convex"])(self.L, mu)
        self.mu = Fraction(least)  # the least curvature
        self.inverse = Fraction(inverse)  # of the largest curvature
        _need(self.mu * self.inverse < 1, "the class needs mu < L")
        self.relations = RELATIONS[self.known](self.L, mu) if self.known in RELATIONS else []
        self.delta = _given(fields["delta"], fraction)
        self.Delta2 = _given(fields["Delta2"], fraction)
        self.functions = self._class_in_words(mu)
        limits = [f"{letter} = {fields[letter]}" for letter in ("delta", "Delta2") if fields[letter] is not None]
        self.sends = f" (compressors with {' and '.join(limits)})" if limits else ""

    def _class_in_words(self, mu: Fraction) -> str:
        if self.known not in PLAIN:
            return f"{self.known} (L = {self.L}, mu = {mu})"
        convexity = f"{mu}-strongly convex" if mu else "convex"
        if self.mu < 0:
            convexity = "nonconvex"
        return f"{self.L}-smooth {convexity}" if self.inverse else convexity


class Point(NamedTuple):
    """Where a kind of workers evaluates its functions."""

    kind: int
    x: Vector
    g: Vector
    f: Form


class Message(NamedTuple):
    """``m = C(v)``."""

    kind: int
    v: Vector
    m: Vector


class LinearMap(NamedTuple):
    """W, or a linear term M."""

    term: int | None  # None for W
    is_adjoint: bool
    least: Fraction  # the ends of its spectrum
    most: Fraction
    symmetry: int  # the c of M' = c M; 0 where there is none


class Mapped(NamedTuple):
    """``m = M v``."""

    v: Vector
    m: Vector
    M: LinearMap


class Limited(NamedTuple):
    """A condition at the start: ``form <= limit``."""

    form: Form
    limit: Form  # a constant


class Draw(NamedTuple):
    """``E|z|^2 <= factor*size``."""

    z: Vector
    factor: Number
    size: Form


class Risen(NamedTuple):
    """``value = E f(x + z)`` for the x of a point, where ``E|z|^2 = variance``."""

    value: Form
    point: Point
    variance: Form


class Statement:
    """What a certificate states, parsed; its inequalities by name."""

    def __init__(self, made: Fields) -> None:
        self._read_workers(made)
        self._read_unknowns(made["unknowns"])
        self.points = [self._point(point) for point in _list(made["points"], "points")]
        self.messages = [self._message(message) for message in _list(made["messages"], "messages")]
        self.bounded = [self._form(form) for form in _list(made["bounded"], "bounded")]
        self.zero = [self._form(form) for form in _list(made["zero"], "zero")]
        self.initial = [self._limited(condition) for condition in _list(made["initial"], "initial")]
        self.measure = self._form(made["measure"])
        self.mixing = _given(made["mixing"], lambda ends: [fraction(c, "mixing") for c in _list(ends, "mixing", 2)])
        self.mixed = [self._mapped(pair) for pair in _list(made["mixed"], "mixed")]
        self.matrix = made["W"]
        self.omega = _given(made["omega"], fraction)
        self.sigma2 = _given(made["sigma2"], fraction)
        self.sampled = _given(made["sampled"], fraction)
        self.zeta2 = _given(made["zeta2_star"], fraction)
        self.draws = [self._draw(draw) for draw in _list(made["draws"], "draws")]
        self._read_uses(made)
        self.risen = [self._risen(value) for value in _list(made["risen"], "risen")]
        self.star = _given(made["minimiser"], self._minimiser)
        self.infimum = _given(made["infimum"], self._value)
        _need(self.infimum is None or [kind.n for kind in self.workers] == [1], "an infimum is read for one worker")

    # --- reading ---

    def _read_workers(self, made: Fields) -> None:
        """The kinds of workers, and the terms of the objective.  A term is the average of its kinds."""
        self.workers = [Workers(kind) for kind in _list(made["workers"], "workers")]
        self.objective = _given(made["objective"], lambda names: [str(name) for name in _list(names, "objective")])
        names = [kind.name if self.objective is not None else "" for kind in self.workers]
        self.terms = {name: [k for k, other in enumerate(names) if other == name] for name in names}
        counts = {name: [self.workers[k].n for k in kinds] for name, kinds in self.terms.items()}
        countable = all(numbers == [0] or all(numbers) for numbers in counts.values())
        _need(self.workers and countable, "workers must be one kind of any number, or kinds of given numbers")
        _need(set(self.objective or ()) <= set(names), "the objective names an unknown function")
        self.shares = []  # of each kind in the objective
        for kind, name in zip(self.workers, names, strict=True):
            share = kind.n / sum(counts[name]) if kind.n else Fraction(1)
            is_minimised = self.objective is None or name in self.objective
            self.shares.append(share if is_minimised else Fraction(0))
        self.first = self.terms[names[0]]

    def _read_unknowns(self, given: object) -> None:
        means, owners, values = _list(given, "unknowns", 3)
        self.owners = [_index(k, len(self.workers), "unknowns") for k in _list(owners, "unknowns")]
        _need(all(self.workers[k].n != 1 for k in self.owners), "one worker has no deviations")
        _need(len(self.terms) in (1, len(self.workers)), "every term of a sum has its own name")
        self.sizes = [_index(size, MAX_UNKNOWNS + 1, "unknowns") for size in (means, len(self.owners))]
        self.values = _index(values, MAX_UNKNOWNS + 1, "unknowns")

    def _read_uses(self, made: Fields) -> None:
        """The parts of the problem that the coordinates use.  The sentence names no other.

        An exact compressor, and a matrix with one eigenvalue, are built into the coordinates and leave no record.
        """
        is_exact = any(kind.delta == 1 or kind.Delta2 == 0 for kind in self.workers)
        is_multiple = self.mixing and self.mixing[0] == self.mixing[1]
        self._uses = {"noise" if draw["size"] is None else "compressor" for draw in cast(list[Fields], made["draws"])}
        if self.messages or is_exact:
            self._uses.add("compressor")
        if self.mixed or is_multiple:
            self._uses.add("mixing")

    def _vector(self, given: object, what: str, kind: int | None = None) -> Vector:
        """A mean, and a deviation inside one kind of workers."""
        v = vector(given, self.sizes, what)
        owners = {self.owners[i] for i in v[1]}
        fits = len(owners) <= 1 if kind is None else owners <= {kind}
        _need(fits, f"{what} mixes kinds of workers")
        return v

    def _form(self, given: object) -> Form:
        fields = _keys(given, ("const", "values", "squares"), "a form")
        pairs = [_list(pair, "a square", 2) for pair in _list(fields["squares"], "squares")]
        return Form(
            squares=[(fraction(c), self._vector(v, "a square")) for c, v in pairs],
            const=fraction(fields["const"]),
            values=combination(fields["values"], self.values, "values"),
        )

    def _value(self, k: object) -> Form:
        return Form(Fraction(0), {_index(k, self.values, "a value"): Fraction(1)}, [])

    def _kind_and_owner(self, given: object) -> tuple[int, int]:
        """A kind of workers, and the kind that owns its deviations.  In a sum, the first term owns them all."""
        kind = _index(given, len(self.workers), "a kind")
        return kind, kind if len(self.terms) == 1 else 0

    def _point(self, given: object) -> Point:
        fields = _keys(given, ("of", "x", "g", "f"), "a point or message")
        kind, owner = self._kind_and_owner(fields["of"])
        x = self._vector(fields["x"], "x", owner)
        g = self._vector(fields["g"], "g", owner)
        return Point(kind, x, g, self._form(fields["f"]))

    def _message(self, given: object) -> Message:
        fields = _keys(given, ("of", "v", "m"), "a point or message")
        kind, owner = self._kind_and_owner(fields["of"])
        return Message(kind, self._vector(fields["v"], "v", owner), self._vector(fields["m"], "m", owner))

    def _at(self, k: object) -> Point:
        return self.points[_index(k, len(self.points), "a point")]

    def _limited(self, given: object) -> Limited:
        form, limit = _list(given, "an initial condition", 2)
        return Limited(self._form(form), constant(fraction(limit, "a limit")))

    def _mapped(self, given: object) -> Mapped:
        fields = cast(Fields, given)
        v = self._vector(fields["v"], "mixed")
        m = self._vector(fields["m"], "mixed")
        _need(set(fields) <= {"v", "m", "of", "adjoint"}, "a mixed vector has an unknown field")
        if fields.get("of") is None and self.workers[0].known != "quadratic":
            if not self.mixing or self.mixing[0] > self.mixing[1]:
                raise Refused("mixing must be the ends of a spectrum")
            has_means = bool(v[0] or m[0])
            _need(len(self.first) == 1 and not has_means, "W needs one kind of workers, and leaves means as they are")
            return Mapped(v, m, LinearMap(None, False, self.mixing[0], self.mixing[1], symmetry=1))
        term = _index(fields.get("of") or 0, len(self.workers), "a kind")
        kind = self.workers[term]
        _need(kind.known in LINEAR and kind.n == 1, "a linear map needs a linear class and one worker")
        least = kind.mu if kind.known == "quadratic" else -kind.L
        return Mapped(v, m, LinearMap(term, "adjoint" in fields, least, kind.L, LINEAR[kind.known]))

    def _draw(self, given: object) -> Draw:
        fields = cast(Fields, given)
        z: Vector = [{_index(fields["z"], self.sizes[0], "a draw"): Fraction(1)}, {}]
        if fields["size"] is None:
            return Draw(z, 1, constant(_stated(self.sigma2, "sigma2")))
        return Draw(z, _stated(self.omega, "omega"), self._form(fields["size"]))

    def _risen(self, given: object) -> Risen:
        fields = cast(Fields, given)
        return Risen(self._value(fields["f"]), self._at(fields["at"]), self._form(fields["variance"]))

    def _minimiser(self, given: object) -> dict[int, Point]:
        """The points at x*, one of every kind of workers, where gradients average to 0."""
        points = [self._at(k) for k in _list(given, "minimiser")]
        minimised = [k for k, share in enumerate(self.shares) if share]
        come_first = given == list(range(len(minimised)))
        _need(come_first and [p.kind for p in points] == minimised, "the first points are x*, one of every kind")
        _need(all(p.x == points[0].x and not p.x[1] for p in points), "x* is one point that all workers share")
        mean_gradient = [sum(self.shares[p.kind] * p.g[0].get(i, 0) for p in points) for i in range(self.sizes[0])]
        _need(not any(mean_gradient), "the mean gradient at the minimiser must be zero")
        self.unlike = self._gradients_of_workers(points)
        all_vanish = all(_is_zero(g) for _, g in self.unlike)
        _need(self.zeta2 != 0 or all_vanish, "zeta2_star = 0: no gradients there")
        return {p.kind: p for p in points}

    def _gradients_of_workers(self, points: list[Point]) -> list[tuple[Number, Vector]]:
        """The gradients of the workers' whole objectives at x*, each with its share."""
        if len(self.terms) == 1:
            return [(self.shares[p.kind], p.g) for p in points]
        deviation = {i: Fraction(sum(p.g[1].get(i, 0) for p in points)) for i in range(self.sizes[1])}
        return [(1, [{}, deviation])]

    def _alike(self, kind: int) -> bool:
        """Whether all workers have the same function of that kind."""
        return self.workers[kind].n == 1

    def _require_stated_differences(self) -> None:
        """Refused if the coordinates make the workers more alike than the statement says."""
        star = self.star or {}
        for kind in self.first:
            asked = [point for point in self.points if point.kind == kind and point is not star.get(kind)]
            differ = all(any(point.g[1].values()) for point in asked)
            _need(differ or self._alike(kind), "it lets the workers' functions differ, but their gradients are equal")
            if kind not in star or self.zeta2 == 0:
                continue
            mean, deviation = (any(part.values()) for part in star[kind].g)
            differ = (deviation or self._alike(kind)) and (mean or len(self.first) == 1)
            _need(differ, "it lets the workers' minimisers differ, but their gradients at x* are equal")

    # --- the problems, in words ---

    def family(self) -> str:
        """The problems for which it holds, in words."""
        first, *others = [self._term_in_words(name or "f", kinds) for name, kinds in self.terms.items()]
        one_worker = sum(self.workers[k].n for k in self.first) == 1
        text = first
        for term in others:
            text += f", {term.replace('every ', '', 1) if one_worker else term}"
        if self.objective:
            text += f"; x* minimises {' + '.join(self.objective)}"
        text += self._heterogeneity_in_words() + self._draws_in_words()
        if self.bounded or self.zero:
            text += ", under the further conditions written in it"
        if self.matrix is not None:
            text += ", mixed by the W written in it"
        elif self.mixing is not None and "mixing" in self._uses and not one_worker:
            least, most = self.mixing
            text += f", mixed by any symmetric W with eigenvalues in [{least}, {most}] on deviations, one for all steps"
        return text + self._calls_in_words()

    def _calls_in_words(self) -> str:
        """The coordinates have one subgradient for a point, and the inequalities of a set hold only inside it."""
        classes = {kind.known for kind in self.workers}
        text = ""
        if classes.intersection(_WITH_CORNERS):
            text += ", where a call for a subgradient gets the one that is known at its point, if there is one"
        if classes.intersection(_SETS):
            text += ", and where each point at which a set is evaluated lies in that set"
        return text

    def _term_in_words(self, f: str, kinds: list[int]) -> str:
        counts: dict[tuple[str, str], Fraction] = {}
        for kind in (self.workers[k] for k in kinds):
            sends = kind.sends if "compressor" in self._uses else ""
            counts[kind.functions, sends] = counts.get((kind.functions, sends), 0) + kind.n
        workers = sum(counts.values())
        if workers > 1:
            groups = [f"{n} {functions} functions{sends}" for (functions, sends), n in counts.items()]
            return f"every average {f} of {' and '.join(groups)}"
        ((functions, sends),) = counts
        whose = "every" if workers else "any number of workers, each with its own"
        return f"{whose} {functions} {f}{sends}"

    def _heterogeneity_in_words(self) -> str:
        if self.zeta2 is None:
            return ""
        if len(self.terms) > 1:
            return f", with mean |gradient of worker i's sum at x*|^2 <= {self.zeta2}"
        return f", with mean |grad f_i(x*)|^2 <= {self.zeta2}" if self.zeta2 else ", all with the minimiser x*"

    def _draws_in_words(self) -> str:
        sizes = {
            "unbiased compressors with omega =": self.omega if "compressor" in self._uses else None,
            "noise of variance": self.sigma2 if "noise" in self._uses else None,
            "so many workers drawn:": self.sampled,
        }
        draws = [f"{what} {size}" for what, size in sizes.items() if size]
        return f", in expectation over {' and '.join(draws)}" if draws else ""

    # --- the inequalities ---

    def inequality(self, total: Sum, w: Number, name: object, *numbers: object) -> None:
        """Add w times (smaller side - larger side)."""
        # For each name: what builds the inequality, and the lists into which its numbers point.
        known: dict[str, tuple[Callable[..., Terms], list[Sequence[object]]]] = {
            "pair": (self._pair, [self.points, self.points]),
            "relation": (self._relation, [self.points, self.points, (0, 1)]),
            "slope": (self._slope, [self.points]),
            "contraction": (self._contraction, [self.messages]),
            "error": (self._error, [self.messages]),
            "heterogeneity": (self._heterogeneity, []),
            "infimum": (self._infimum, [self.points]),
            "initial": (self._initial, [self.initial]),
            "bounded": (self._at_most_zero, [self.bounded]),
            "zero": (self._at_most_zero, [self.zero]),
            "symmetry": (self._symmetry, [self.mixed, self.mixed]),
            "spectrum": (self._spectrum, [self.mixed, self.mixed]),
            "draw": (self._mean_square, [self.draws]),
            "above": (self._above, [self.risen]),
            "below": (self._below, [self.risen]),
        }
        if not isinstance(name, str) or name not in known or len(numbers) != len(known[name][1]):
            raise Refused(f"there is no inequality {name!r} of {len(numbers)} numbers")
        build, lists = known[name]
        items = [items[_index(k, len(items), f"a number of {name}")] for k, items in zip(numbers, lists, strict=True)]
        for term in build(*items):
            if isinstance(term, Product):
                total.product(w * term.c, term.a, term.b)
            else:
                total.form(w * term.c, term.form)

    def _pair(self, i: Point, j: Point) -> Terms:
        _need(i is not j and i.kind == j.kind, "a pair needs two points of one kind of workers")
        kind = self.workers[i.kind]
        _need(kind.known in CURVATURES, "this class has no function values")
        dx = difference(i.x, j.x)
        dg = difference(i.g, j.g)
        c = Fraction(1, 2) / (1 - kind.mu * kind.inverse)
        return [
            Multiple(1, j.f),
            Multiple(-1, i.f),
            Product(1, j.g, dx),
            Product(c * kind.inverse, dg, dg),
            Product(c * kind.mu, dx, dx),
            Product(-2 * c * kind.mu * kind.inverse, dg, dx),
        ]

    def _relation(self, i: Point, j: Point, r: int) -> Terms:
        kind = self.workers[i.kind]
        _need(i.kind == j.kind and r < len(kind.relations), "there is no such relation")
        if kind.known in OF_MINIMISER:
            _need(self.star and i is self.star.get(i.kind), "it speaks of x* alone")
            _need(_is_zero(i.g), "x* is not said to minimise every function")
        dx = difference(i.x, j.x)
        dg = difference(i.g, j.g)
        v, a, b, c, most = kind.relations[r]
        return [
            Multiple(v, j.f),
            Multiple(-v, i.f),
            Product(a, dx, dx),
            Product(b, dg, dx),
            Product(c, dg, dg),
            Multiple(-1, constant(most)),
        ]

    def _slope(self, point: Point) -> Terms:
        kind = self.workers[point.kind]
        _need(kind.known == "convex_lipschitz", "nothing bounds the gradients")
        return [Product(1, point.g, point.g), Multiple(-1, constant(kind.L**2))]

    def _contraction(self, message: Message) -> Terms:
        delta = _stated(self.workers[message.kind].delta, "delta")
        error = difference(message.m, message.v)
        return [Product(1, error, error), Product(delta - 1, message.v, message.v)]

    def _error(self, message: Message) -> Terms:
        Delta2 = _stated(self.workers[message.kind].Delta2, "Delta2")
        error = difference(message.m, message.v)
        return [Product(1, error, error), Multiple(-1, constant(Delta2))]

    def _heterogeneity(self) -> Terms:
        _stated(self.star, "minimiser")
        limit = constant(_stated(self.zeta2, "zeta2_star"))
        return [Multiple(-1, limit), *(Product(share, g, g) for share, g in self.unlike)]

    def _infimum(self, point: Point) -> Terms:
        infimum = _stated(self.infimum, "infimum")
        inverse = self.workers[point.kind].inverse
        return [Multiple(1, infimum), Multiple(-1, point.f), Product(inverse / 2, point.g, point.g)]

    def _initial(self, condition: Limited) -> Terms:
        return [Multiple(1, condition.form), Multiple(-1, condition.limit)]

    def _at_most_zero(self, form: Form) -> Terms:
        return [Multiple(1, form)]

    def _symmetry(self, i: Mapped, j: Mapped) -> Terms:
        """Of a map and its adjoint, or of one map that is symmetric or skew."""
        sign = i.M.symmetry if i.M == j.M else 1
        _need(i.M.term == j.M.term and sign, "these two products are not related")
        return [Product(1, i.m, j.v), Product(-sign, i.v, j.m)]

    def _spectrum(self, i: Mapped, j: Mapped) -> Terms:
        _need(i.M == j.M, "a spectrum belongs to one linear map")

        def half(a: Mapped, b: Mapped) -> Product:
            above_least = difference(a.m, a.v, times=a.M.least)
            below_most = difference(b.v, b.m, first=b.M.most)
            return Product(Fraction(-1, 2), above_least, below_most)

        return [half(i, j), half(j, i)]

    def _mean_square(self, draw: Draw) -> Terms:
        return [Product(1, draw.z, draw.z), Multiple(-draw.factor, draw.size)]

    def _above(self, risen: Risen) -> Terms:
        kind = self.workers[risen.point.kind]
        _need(kind.inverse, "nothing bounds the values from above")
        return [Multiple(1, risen.value), Multiple(-1, risen.point.f), Multiple(-kind.L / 2, risen.variance)]

    def _below(self, risen: Risen) -> Terms:
        kind = self.workers[risen.point.kind]
        return [Multiple(-1, risen.value), Multiple(1, risen.point.f), Multiple(kind.mu / 2, risen.variance)]


# --- the check --------------------------------------------------------------------------------------------------------


def settle(statement: Statement, total: Sum, multipliers: object) -> None:
    """Add multipliers times inequalities; Refused unless what they add up to cannot be negative."""
    seen = set()
    S = _zeros(len(statement.mixed))
    for row in _list(multipliers, "multipliers"):
        if not isinstance(row, list) or len(row) < 2:
            raise Refused("a multiplier is [kind, numbers, value]")
        name, *numbers, value = row
        w = fraction(value, "a multiplier")
        key = repr((name, numbers))
        _need(key not in seen and (w >= 0 or name in SIGNED), "a multiplier is negative or given twice")
        seen.add(key)
        statement.inequality(total, w, name, *numbers)
        if name == "spectrum":
            i, j = numbers
            S[i][j] += w / 2
            S[j][i] += w / 2
    entries = [total.const, *total.values, *(entry for gram in total.grams for row in gram for entry in row)]
    _need(not any(isinstance(entry, float) for entry in entries), "the sum is not exact")
    _need(semidefinite(S), "the multipliers of the spectrum are not positive semidefinite")
    _need(not any(total.values), "function values are left over: the multipliers do not fit the statement")
    _need(total.const >= 0, "the constants add up to more than the rate")
    grams_fit = all(map(semidefinite, total.grams))
    _need(grams_fit, "a Gram form is not positive semidefinite: the multipliers do not prove this rate")


def told(about: Fields, rate: Number, limits: Sequence[Number], family: str) -> str:
    """The sentence that is proved, under initial conditions with these limits."""
    take = str(about["take"])
    start = str(about.get("start", "standard"))
    hyper = about["hyper"]
    if take not in TAKEN or start not in STARTS or not isinstance(hyper, dict):
        raise Refused("it does not say what it bounds, from where or with which steps")
    names = str(about["initial"]).split(", ")
    _need(len(names) == len(limits) or not limits, "it does not name every initial condition")

    when = "after" if take == "last" else "over"
    steps = "1 step" if about["steps"] == "1" else f"{about['steps']} steps"
    parameters = ", ".join(f"{name} = {value}" for name, value in hyper.items()).replace("'", "")
    text = f"{TAKEN[take]}{about['measure']} <= {rate} {when} {steps}"
    text += f" of the method written in it, called {about['method']}, with {parameters}"
    if limits:
        conditions = [f"{name} <= {limit}" for name, limit in zip(names, limits, strict=True)]
        text += f", if {' and '.join(conditions)} at the start"
    text += f"{STARTS[start]}, for {family}"
    if "coins" in about:
        text += ", in expectation over the method's coins"
    return text


def agree(made: Fields, expected: Expected) -> None:
    """Refused if a certificate or a chain states something else than expected.  Its statement must have been read."""
    stated = dict(cast(Fields, made["about"]))
    stated["rate"] = made["rate"]
    stated["mixing"] = ",".join(cast(list[str], made["mixing"] or []))
    workers = cast(list[dict[str, str]], made["workers"])
    for key in ("n", "L", "mu", "functions"):
        stated[key] = ",".join(kind[key] for kind in workers)
    for key, value in (expected or {}).items():
        text = str(stated.get(key, "nothing"))
        _need(text == str(value), f"it states {key} = {text}, not {value}")


def _about(given: object) -> Fields:
    has_coins = isinstance(given, dict) and given.get("coins") is True
    return _keys(given, [*ABOUT, "coins"] if has_coins else ABOUT, "about")


def _proved(fields: Fields, statement: Statement, total: Sum, expected: Expected) -> str:
    """The sentence, if the multipliers make ``rate - measure`` nonnegative.  ``total`` is an empty sum."""
    about = _about(fields["about"])
    rate = fraction(fields["rate"], "the rate")
    agree(fields, expected)
    statement._require_stated_differences()
    total.const += rate
    total.form(-1, statement.measure)
    settle(statement, total, fields["multipliers"])
    return told(about, rate, [condition.limit.const for condition in statement.initial], statement.family())


def check(certificate: object, expected: Expected = None) -> str:
    """The proved sentence; Refused if the certificate does not prove it, or states something else than expected."""
    fields = _sealed(certificate, FIELDS, FORMAT, "a certificate")
    with _reading("the statement"):
        statement = Statement(fields)
    return _proved(fields, statement, Sum(statement.sizes, statement.values), expected)


def main(arguments: Sequence[str], check: Callable[..., str] = check) -> int:
    try:
        is_usable = arguments and all("=" in pair for pair in arguments[1:])
        _need(is_usable, "give a file, then what it has to state as key=value")
        path, *pairs = arguments
        with open(path, encoding="utf-8") as file:
            certificate = read(file.read(MAX_CHARS + 1))
        expected = dict(pair.split("=", 1) for pair in pairs)
        print(f"accepted: {check(certificate, expected)}. {ALONE}")
        return 0
    except (Refused, OSError, UnicodeDecodeError, RecursionError) as error:
        print(f"refused: {str(error) or type(error).__name__}.")
        return 1


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
