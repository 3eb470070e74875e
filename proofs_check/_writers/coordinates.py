"""Run a step function on exact coordinates, and record what the certificate of a worst case has to state.

``Tracing`` answers the step's operations (*words*), such as ``grad`` and ``compress``, with new numbered unknowns.  A
``Vec`` is a combination of them with fractions: a mean over workers, plus a deviation from it.  A ``Form`` is a number
made of function values and squared norms.  A *kind* is a set of like workers, or one function of a sum.

For gradient descent, ``grad(x0)`` makes the unknowns g0 and f0 and stores the point (x0, g0, f0); the next iterate is
the combination x0 - gamma g0.  ``collected`` returns the points, the messages and the stated conditions as plain data.
The checker derives the inequalities of the functions and of the compressor from these.

This file and ``theory._symbolic.interpreters`` define the words separately, so a mistake in one shows as a difference.
"""

import math
from collections.abc import Callable
from fractions import Fraction
from typing import Any, NamedTuple

from verify_rates.errors import UsageError, nearest
from verify_rates.solvers._step_inspection import excess
from verify_rates.solvers.method import Method
from verify_rates.solvers.words import Kind, World, of_each_worker
from verify_rates.theory._symbolic.assumptions.classes import FunctionClass
from verify_rates.theory._symbolic.assumptions.setting import Setting
from verify_rates.theory._symbolic.interpreters.oracles import factor_and_error, positive_step
from verify_rates.theory._symbolic.interpreters.separate_workers import Apart
from verify_rates.theory._symbolic.vectors.algebra import Form, Vec, exact, literal, sqnorm
from verify_rates.theory._symbolic.vectors.algebra import combination as combination_of


class Workers(NamedTuple):
    """One kind of workers, or one term of a sum: their number, their class and their constants."""

    n: int | None  # None: any number
    L: Fraction
    mu: Fraction
    delta: Fraction | None
    Delta2: Fraction | None
    functions: FunctionClass
    name: str = ""


def kinds_of(setting: Setting) -> list[Workers]:
    """One kind for each group, for each worker that is kept apart, or for all workers.

    The other terms of a sum follow.
    """
    if len(setting.groups) > 1:
        return [Workers(*group, None, setting.functions) for group in setting.groups]
    n = setting.groups[0].n if setting.groups else setting.n
    independent = (
        setting.omega is not None or setting.sigma2 or setting.sampled or setting.mean_square
    )  # then the number matters
    number = n if n == 1 or independent else None
    own = Workers(number, setting.L, setting.mu, setting.delta, setting.Delta2, setting.functions)
    own = own._replace(name=setting.name if is_named(setting) else "")
    others = [
        Workers(number if of_each_worker(name) else 1, L, mu, None, None, cls, name)
        for name, cls, L, mu in setting.others
    ]
    return [own._replace(n=1)] * (n or 1) if setting.apart else [own, *others]


def is_named(setting: Setting) -> bool:
    """Whether a certificate states the names of the functions and the objective."""
    return bool(setting.others) or (setting.objective != ("f",) and not setting.groups)


def several(kinds: list[Workers]) -> bool:
    """Whether there is more than one worker."""
    return kinds[0].n != 1 or (len(kinds) > 1 and kinds[0].name == kinds[1].name)


class Tracing(World):
    """The words on exact coordinates; every unknown is numbered in the order in which it comes up.

    A per-worker value is an :class:`Apart`.  It has a mean and a deviation for each kind of workers.
    """

    reading = "a certificate"
    literal = staticmethod(literal)
    plain = False  # True: as version 0.1 traced, which used fewer facts; its certificates are confirmed so

    def __init__(self, setting: Setting, centred: bool) -> None:
        self.setting, self.kinds = setting, kinds_of(setting)
        names = [kind.name or setting.name for kind in self.kinds]
        self.terms = {
            name: [k for k, other in enumerate(names) if other == name] for name in names
        }  # the kinds of each function
        counts = [kind.n or 1 for kind in self.kinds]
        parts = [Fraction(n, sum(counts[k] for k in self.terms[name])) for n, name in zip(counts, names, strict=True)]
        self.shares = parts[: names.count(setting.name)]
        self.weights = [
            part * (name in setting.objective) for part, name in zip(parts, names, strict=True)
        ]  # in the objective
        self.solved: dict[Any, Vec] = {}  # implicit steps
        self.units: tuple[list[float], list[float], list[float]] = (
            [],
            [],
            [],
        )  # sizes of the unknown means, deviations, values
        self.owners: list[int] = []  # the kind of workers of every deviation
        self.points: list[tuple[int, Vec, Vec, Form]] = []  # kind, x, g, f
        self.messages: list[tuple[int, Vec, Vec]] = []  # kind, before and after
        self.mixed: list[tuple[Vec, Vec]] = []  # deviations before and after gossip
        self.images: dict[tuple[int, bool], list[tuple[Vec, Vec]]] = {}  # v and M v of a linear term, or of its adjoint
        self.blocks: dict[Any, list[Vec]] = {}  # the parts of vectors
        self.moves: list[tuple[Vec, set[Any]]] = []  # of searches, with the keys of their directions
        self.minorants: list[
            tuple[int, Vec, Vec, Form]
        ] = []  # affine functions below a kind's function, written as points
        self.vanishing: list[Vec] = []
        self.restricted = False  # the step or a measure used free, require or part
        self.draws: list[
            tuple[int, Form | None]
        ] = []  # in expectation: an unknown vector, and the mean square of what was compressed
        self.risen: list[
            tuple[int, int, Form]
        ] = []  # the value at a random point, the point on average, and the variance around it
        self.bounded: list[Form] = []  # at most 0
        self.zero: list[Form] = []
        self.floors: dict[
            str, Form
        ] = {}  # of functions without a minimiser; only differences of their values may be spoken of
        self.tosses: list[tuple[Fraction, bool]] = []
        self.script: tuple[bool, ...] = ()
        self.infimum: int | None = None
        self.asked_for_minimiser = False
        self.minimiser, self.away = (
            self.unknown(1.0),
            self.unknown(1.0),
        )  # x*, and x_0 - x* (see certificates.POSITIONS)
        self.centred = centred
        if centred:
            minimised = [k for k, weight in enumerate(self.weights) if weight]
            self.points = [
                (k, self.minimiser, g, Form()) for k, g in zip(minimised, self._at_minimiser(minimised), strict=True)
            ]

    def _at_minimiser(self, minimised: list[int]) -> list[Vec]:
        """Gradients at x* of what is minimised, which average to 0."""
        if self.setting.zeta2_star == 0 and not self.setting.others:
            return [Vec()] * len(minimised)
        own = [k for k in minimised if self.kinds[k].n != 1]
        tied = (
            own[0] if own and self.setting.zeta2_star == 0 else None
        )  # its deviation cancels those of the other terms
        first, *others = [
            self.unknown(float(self.kinds[k].L), None if k == tied else k, mean=k != minimised[0]) for k in minimised
        ]
        balance = sum((self.weights[k] * Vec(g.mean) for k, g in zip(minimised[1:], others, strict=True)), Vec())
        made = [first - balance / self.weights[minimised[0]], *others]
        return [g - Vec(dev=sum(made, Vec()).dev) if k == tied else g for k, g in zip(minimised, made, strict=True)]

    @property
    def delta(self) -> Any:
        return self.setting.delta

    def unknown(self, unit: float, kind: int | None = None, mean: bool = True) -> Vec:
        """A new vector: a mean, and a deviation inside a kind of several workers."""
        made = Vec()
        if mean:
            made.mean = {len(self.units[0]): Fraction(1)}
            self.units[0].append(unit)
        if kind is not None and self.kinds[kind].n != 1:
            made.dev = {len(self.units[1]): Fraction(1)}
            self.units[1].append(unit)
            self.owners.append(0 if self.setting.others else kind)
        return made

    def number(self, unit: float) -> Form:
        """A new value."""
        self.units[2].append(unit)
        return Form(f={len(self.units[2]) - 1: Fraction(1)})

    def size(self, v: Vec) -> float:
        sizes = [abs(float(c)) * self.units[0][k] for k, c in v.mean.items()]
        return max(sizes + [abs(float(c)) * self.units[1][k] for k, c in v.dev.items()], default=0.0)

    def _each(self, v: Any) -> list[Vec]:
        """The vector of every kind of workers."""
        return v.each if isinstance(v, Apart) else [v] * len(self.shares)

    def _average(self, of_kinds: Any, nothing: Any) -> Any:
        return sum((share * value for share, value in zip(self.shares, of_kinds, strict=True)), nothing)

    def point(self, k: int, x: Vec) -> tuple[int, Vec, Vec, Form]:
        """The point of a kind's functions at x, evaluated at most once."""
        for known in self.points:
            if known[0] == k and known[1].key == x.key:
                return known
        return self._store(k, x, self.slope(k, bool(x.dev)))

    def slope(self, k: int, apart: bool, most: float = math.inf) -> Vec:
        """A new gradient.

        In a sum it is counted from the function's first gradient, so that slopes which cancel are one unknown.
        """
        firsts = {p[0]: p[2] for p in reversed(self.points)} if self.setting.others else {}
        told = firsts.get(k) or -1 * sum(
            (Vec(g.mean) for j, g in firsts.items() if self.weights[j] and self.weights[k]), Vec()
        )
        return self.unknown(min(float(self.kinds[k].L), most), 0 if apart and self.setting.others else k) + (
            told if self.kinds[k].n != 1 else Vec(told.mean)
        )

    def _store(self, k: int, x: Vec, g: Vec) -> tuple[int, Vec, Vec, Form]:
        """A new point with its value; operators have none, those of quadratics follow from gradients."""
        functions = self.kinds[k].functions
        f = self.number(float(self.kinds[k].L)) if functions.values and not functions.linear else Form()
        if functions.linear:
            first = next((p[1:3] for p in self.points if p[0] == k), (x, g))
            if (
                k == 0 and functions.values and not self.centred
            ):  # nothing else uses x*, so it may be this quadratic's minimiser
                first = (self.minimiser, Vec())
            if first[1] is not g:
                self._images(k).append((x - first[0], g - first[1]))
            f = self.inner(x - first[0], g + first[1]) / 2 if functions.values else f
        self.points.append((k, x, g, f))
        return self.points[-1]

    def _images(self, k: int, adjoint: bool = False) -> list[tuple[Vec, Vec]]:
        if not self.kinds[k].functions.linear:
            raise UsageError(
                f"apply and adjoint need a linear operator or a quadratic, not {self.kinds[k].functions.name!r}."
            )
        if several(self.kinds) and (k == 0 or self.kinds[k].n != 1):
            self.refuse("grad", "the workers' own quadratics and linear operators need one worker")
        return self.images.setdefault((k, adjoint), [])

    # --- words -------------------------------------------------------------------------------------------------------

    def grad(self, x):
        return Apart([self.point(k, u)[2] for k, u in enumerate(self._each(x))])

    full_grad = grad

    def mean(self, v):
        return self._average((Vec(u.mean) for u in v.each), Vec()) if isinstance(v, Apart) else v

    def consensus(self, x):
        return self.mean(x) if isinstance(x, Apart) else x

    def spread(self, v):
        return Apart(self._each(v))

    def compress(self, v):
        if isinstance(v, Apart):
            return Apart([self._sent(k, u, k) for k, u in enumerate(v.each)])
        return (
            self.refuse("compress", "of a shared value: groups have their own")
            if self.setting.groups
            else self._sent(0, v, None)
        )

    def _sent(self, k: int, v: Vec, owner: int | None) -> Vec:
        delta, Delta2 = self.kinds[k].delta, self.kinds[k].Delta2
        if delta == 1 or Delta2 == 0 or (not (v.mean or v.dev) and Delta2 is None):
            return v
        m = self.unknown(self.size(v) or 1.0, owner)
        self.messages.append((k, v, m))
        return m

    def gossip(self, v):
        if self.setting.W is not None:
            return Apart([sum((c * u for c, u in zip(row, v.each, strict=True)), Vec()) for row in self.setting.W])
        if self.setting.groups:
            self.refuse("gossip", "of groups of workers: they meet in exact means alone")
        if self.setting.mixing is None:
            raise UsageError(
                "this method mixes with its neighbours; "
                "give mixing as a bound on |eigenvalues| (0.5), a range or a topology."
            )
        (u,), (least, most) = v.each, self.setting.mixing
        mean, before = Vec(u.mean), Vec(dev=u.dev)
        if least == most or not u.dev:
            return Apart([mean + least * before])
        known = combination_of(before.dev, [u.dev for u, _ in self.mixed])
        if known is not None:  # a matrix is linear
            return Apart([mean + sum((c * self.mixed[i][1] for i, c in known.items()), Vec())])
        after = self.unknown(self.size(before), 0, mean=False)
        self.mixed.append((before, after))
        return Apart([mean + after])

    def prox(self, v, gamma):
        return self.implicit(v, 1, {self.setting.name: gamma})

    def kinds_named(self, name: str) -> list[int]:
        """The function of that name, for every kind of workers."""
        if name not in self.terms:
            raise nearest(str(name), self.terms, "function")
        return self.terms[name] * (len(self.shares) // len(self.terms[name]))

    def _points(self, x: Any, of: str) -> list[tuple[int, Vec, Vec, Form]]:
        return [self.point(k, u) for k, u in zip(self.kinds_named(of), self._each(x), strict=True)]

    def _value(self, x: Any, of: str) -> Form:
        functions = self.kinds[self.kinds_named(of)[0]].functions
        if not (functions.values or functions.indicator):
            self.refuse("gap", f"the class {functions.name!r} says nothing of function values; try measure='distance'")
        return self._average((point[3] for point in self._points(x, of)), Form())

    def grad_of(self, x, of):
        g = Apart([point[2] for point in self._points(x, of)])
        return g if isinstance(x, Apart) or of_each_worker(of) else self.mean(g)

    def prox_of(self, v, gamma, of, error):
        return self.implicit(v, 1, {of or self.setting.name: gamma}, error)

    def line_search(self, x, directions):
        if several(self.kinds) or self.setting.others or not self.kinds[0].functions.values:
            self.refuse("line_search", "it is read for one worker and one function")
        move = self.unknown(1.0)
        g = self.point(0, x + move)[2]
        along = [Vec(v.mean) for d in directions for v in (d if isinstance(d, tuple) else (d,))]
        keys = {v.key for v in along if v.mean}
        earlier = [old for old, used in self.moves if used <= keys and not self.plain]  # they lie in this subspace
        self.moves.append((move, keys))
        self.zero += [self.inner(g, v) for v in (move, *along, *earlier) if v.mean]
        return x + move

    def implicit(self, v, a, weights, error=0):
        (a, error), numbers = factor_and_error(a, error), tuple(map(positive_step, weights.values()))
        parts = list(zip(*map(self.kinds_named, weights), strict=True))
        own = any(name == self.setting.name or of_each_worker(name) for name in weights)
        if several(self.kinds) and (error or not a if isinstance(v, Apart) else own):
            self.refuse(
                "prox", "several workers take exact proximal steps of their own functions, each at its own point"
            )
        made = []
        for u, kinds in zip(v.each if isinstance(v, Apart) else [v], parts, strict=False):
            asked = (u.key, a, kinds, numbers, error)
            if error or self.plain or asked not in self.solved:  # an exact oracle gives the same answer again
                self.solved[asked] = self._solve(u, a, kinds, numbers, error)
            made.append(self.solved[asked])
        return Apart(made) if isinstance(v, Apart) else made[0]

    def _solve(
        self, v: Vec, a: Fraction, parts: tuple[int, ...], weights: tuple[Fraction, ...], error: Fraction
    ) -> Vec:
        """A new x with ``a x + sum of weights times gradients = v``, up to a relative error."""
        apart = bool(v.dev) or any(self.kinds[k].n != 1 for k in parts)  # then x differs between the workers
        unknown = [
            self.slope(k, apart, float(a / c) or math.inf)
            for k, c in zip(parts if a else parts[:-1], weights, strict=False)
        ]
        e = self.unknown(1.0) if error else Vec()
        rest = v + e - sum((c * g for c, g in zip(weights, unknown, strict=False)), Vec())
        x = rest / a if a else self.unknown(1.0) + self.minimiser
        self.bounded += [sqnorm(e) - error**2 * sqnorm(x - v)] if error else []
        for k, g in zip(parts, unknown if a else [*unknown, rest / weights[-1]], strict=True):
            self._store(k, x, g)
        return x

    def apply(self, v, of, adjoint=False):
        k = self.kinds_named(of)[0]
        if isinstance(v, Apart):
            return Apart([self.apply(u, of, adjoint) for u in v.each])
        pairs = self._images(k, adjoint)
        if v.dev or any(u.dev for u, _ in pairs):
            self.refuse("apply", "it needs shared vectors")
        if (known := combination_of(v.mean, [u.mean for u, _ in pairs])) is not None:
            return sum((c * pairs[i][1] for i, c in known.items()), Vec())
        u, image = (
            pairs[0] if pairs else (Vec(), Vec())
        )  # many proofs use differences alone, and then they drop the first pair
        pairs.append((v - u, self.unknown(float(self.kinds[k].L) * self.size(v))))
        return pairs[-1][1] + image

    def adjoint(self, v, of):
        linear = self.kinds[self.kinds_named(of)[0]].functions.linear
        return self.apply(-1 * v if linear == "skew" else v, of, linear == "any")

    def part(self, v, k, count):
        """Parts of different numbers are orthogonal, for all vectors that are split."""
        if count == 1:
            return v
        if isinstance(v, Apart):
            return Apart([self.part(u, k, count) for u in v.each])
        self.restricted = True
        if v.key not in self.blocks:
            new = [self.unknown(self.size(v) or 1.0) for _ in range(int(count) - 1)]
            self.blocks[v.key] = new = [*new, v - sum(new, Vec())]
            for old in self.blocks.values():
                self.zero += [
                    self.inner(a, b)
                    for i, a in enumerate(new)
                    for j, b in enumerate(old)
                    if (i < j if old is new else i != j)
                ]
        return self.blocks[v.key][int(k)]

    def free(self, v):
        self.restricted = True
        if isinstance(v, Apart):
            return Apart([u + self.unknown(self.size(u) or 1.0, k) for k, u in enumerate(v.each)])
        return v + self.unknown(self.size(v) or 1.0)

    def epsilon_subgradient(self, x, of):
        self.restricted, k = True, self.kinds_named(of)[0]
        if isinstance(x, Apart) or self.kinds[k].n != 1:
            self.refuse("epsilon_subgradient", "it needs a shared point, and one worker or a shared function")
        f, g, eps = self.point(k, x)[3], self.slope(k, False), self.number(float(self.kinds[k].L))
        self.minorants.append((k, x, g, f - eps))
        return g, eps

    def require(self, a, relation, b):
        self.restricted, value = True, excess(a, relation, b)
        if not isinstance(value, Form):
            self.vanishing.append(value)
            self.bounded.append(self.sqnorm(value))
        elif relation == "==" and not value.const:
            self.zero.append(value)
        else:
            self.bounded += [value, -1 * value] if relation == "==" else [value]

    def require_in(self, x, of):
        self.restricted = True
        self._points(x, of)

    def delay(self, q, v):
        return (q, v) if not q else ((*q[1:], v), q[0])

    def chance(self, p):
        p = exact(p)
        if p in (0, 1):
            return p == 1
        k = len(self.tosses)
        outcome = self.script[k] if k < len(self.script) else True
        self.tosses.append((p if outcome else 1 - p, outcome))
        return outcome

    def optimum(self):
        if not self.setting.minimiser:
            self.refuse("optimum", "a nonconvex function need not have a minimiser")
        self.asked_for_minimiser = True
        return self.minimiser

    def gap(self, x):
        f = sum((self._value(x, name) for name in self.terms if name in self.setting.objective), Form())
        if self.setting.minimiser:
            self.asked_for_minimiser = True
            return f
        if self.setting.others:
            return f - self._floor("")
        if self.infimum is None:
            self.infimum = next(iter(self.number(float(self.setting.L)).f))
        return f - Form(f={self.infimum: Fraction(1)})

    def gap_of(self, x, of):
        return self._value(x, of) - (self._value(self.optimum(), of) if self.setting.minimiser else self._floor(of))

    def _floor(self, of: str) -> Form:
        """A value of which nothing is known.  It cancels in differences of gaps."""
        if of not in self.floors:
            self.floors[of] = self.number(float(self.setting.L))
        return self.floors[of]

    def sqnorm(self, v):
        return self._average(map(sqnorm, v.each), Form()) if isinstance(v, Apart) else sqnorm(v)

    def of_groups(self, v: Apart) -> list[tuple[Vec, Vec]]:
        """Mean and deviation of every kind of workers, for Lyapunov functions that weigh them by themselves."""
        return [(Vec(u.mean), Vec(dev=u.dev)) for u in v.each]

    # --- the statement -----------------------------------------------------------------------------------------------

    def smallest(self, forms: list[Form]) -> Form:
        """A value that is at most each of the forms."""
        low = self.number(float(self.setting.L))
        self.bounded += [low - form for form in forms]
        return low

    def _filled(self, kind: Kind, hyper: Any, make: Callable[[int | None], Vec]) -> Any:
        """A field of that kind, filled with the vectors of ``make``."""
        shared, count = kind in (Kind.SHARED, Kind.SHARED_QUEUE), int(getattr(hyper, "tau", 0)) if kind.is_queue else 1
        made = [make(None) if shared else Apart([make(k) for k in range(len(self.shares))]) for _ in range(count)]
        return tuple(made) if kind.is_queue else made[0]

    def start(self, method: Method, hyper: Any, x0: Vec | None = None) -> Any:
        """The first state as a run starts, at x0 or anywhere."""
        x0 = self.away + self.minimiser if x0 is None else x0
        return method.initial(self, x0, lambda kind: self._filled(kind, hyper, lambda _: Vec()))

    def free_start(self, method: Method, hyper: Any, units: dict[str, float]) -> Any:
        """An arbitrary first state, its fields of these sizes."""

        origin = self.minimiser

        def arbitrary(name: str) -> Callable[[int | None], Vec]:
            def made(k: int | None) -> Vec:
                nonlocal origin
                v = self.unknown(units[name], k) + (origin if name in method.start else Vec())
                if name in method.start and k is None and not self.centred:
                    origin = v  # without x* only differences of positions count
                return v

            return made

        return method.state(**{name: self._filled(kind, hyper, arbitrary(name)) for name, kind in method.kinds.items()})

    def collected(self) -> dict[str, Any]:
        """Unknowns, points and messages in plain data."""
        mixed: list[dict[str, Any]] = [{"v": vector(v), "m": vector(m)} for v, m in self.mixed]
        for (k, adjoint), pairs in self.images.items():
            which = ({"of": k} if k or not self.kinds[k].functions.values else {}) | (
                {"adjoint": True} if adjoint else {}
            )
            mixed += [{"v": vector(v), "m": vector(m), **which} for v, m in pairs]
        below = [
            low + self.inner(g, y - x) - f for k, x, g, low in self.minorants for j, y, _, f in self.points if j == k
        ]
        vanishing = [self.inner(v, Vec({k: Fraction(1)})) for v in self.vanishing for k in range(len(self.units[0]))]
        return {
            "unknowns": [len(self.units[0]), list(self.owners), len(self.units[2])],
            "points": [{"of": k, "x": vector(x), "g": vector(g), "f": form(f)} for k, x, g, f in self.points],
            "minimiser": list(range(sum(map(bool, self.weights)))) if self.centred else None,
            "messages": [{"of": k, "v": vector(v), "m": vector(m)} for k, v, m in self.messages],
            "mixed": mixed,
            "draws": [{"z": k, "size": None if size is None else form(size)} for k, size in self.draws],
            "risen": [{"f": value, "at": at, "variance": form(variance)} for value, at, variance in self.risen],
            "bounded": [form(f) for f in (*self.bounded, *below)],
            "zero": [form(f) for f in (*self.zero, *vanishing)],
        }


def combination(c: dict[int, Fraction]) -> list[Any]:
    return [[k, str(v)] for k, v in sorted(c.items()) if v]


def vector(v: Vec) -> list[Any]:
    return [combination(v.mean), combination(v.dev)]


def form(f: Form) -> dict[str, Any]:
    return {
        "const": str(f.const),
        "values": combination(f.f),
        "squares": [[str(c), vector(v)] for c, v in f.squares if c],
    }
