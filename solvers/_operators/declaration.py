"""What a nonlinear operation of a step (a "word") declares: :class:`Operator`.

A run needs its values on arrays, and a proof needs inequalities between its arguments and results.  A traced step holds
only its name and its numbers, from which ``OPERATORS`` and ``built`` make it again.  ``of_one_call`` and
``of_two_calls`` give the inequalities over "slots": numbered places for the vectors of a call.  ``BuiltIn`` is the base
of the operators whose inequalities are proved.  A "reading" is any way to carry out a step, such as a run or a time
line.
"""

from annotationlib import Format, get_annotations
from collections.abc import Callable, Iterable, Sequence
from dataclasses import Field, dataclass, field, fields
from fractions import Fraction
from functools import cached_property, lru_cache
from types import ModuleType
from typing import ClassVar, NamedTuple, SupportsFloat, cast

from verify_rates._support.lazy_imports import later
from verify_rates._support.signatures import signature_of
from verify_rates.errors import Nonlinear, UsageError, whole
from verify_rates.solvers._operators.inequalities import FORM, Inequality, Number, Symbol, Use
from verify_rates.solvers.words import C, N, V, World

with later():
    import numpy as np
    from numpy import ndarray
    from numpy.random import Generator


DENSE_BITS = 32  # of an entry
TOOL_FIELDS = ("d", "xp", "rng")
Inequalities = Iterable[Inequality]


class Name(str):
    """An operator's name in a graph.  It knows its class, since a function may make several of one name."""

    operator: type[Operator]


class _ByName(dict[str, "type[Operator]"]):
    def __getitem__(self, name: str) -> type[Operator]:
        return name.operator if isinstance(name, Name) else super().__getitem__(name)


OPERATORS = _ByName()


class Scaled(NamedTuple):
    """The map ``v -> outer * operator(v / inner)``."""

    operator: Operator
    inner: Number = 1
    outer: Number = 1


@dataclass(frozen=True)
class Operator:
    """A nonlinear operation of your own.  A subclass is a frozen dataclass, whose fields are its numbers.

    ``apply`` says what it does to arrays.  ``each`` and ``pair`` yield expressions in inner products ``a @ b`` that are
    never negative; a rate or a worst case knows nothing else of it.  They are tested on random arrays, which is no
    proof, so a bound is printed as conditional on them.

    Attributes
    ----------
    repeats : equal arguments give equal results.  If not, the result may depend on all that was drawn so far.
    pools : it reads all workers' vectors, and gives one shared vector.
    draws : ``apply`` draws from ``self.rng``.  The result has the mean ``near(v)``, and ``each`` holds on average.
    bits : what an entry of the result costs in a message: 1, 2, 4, 8, 16 or 32.
    meaning : a clause in LaTeX for the legend of an update rule.

    Example
    -------
    >>> @dataclass(frozen=True)
    ... class Squash(Operator):  # in a step: Squash(h.c)(w, v)
    ...     c: float
    ...
    ...     def apply(self, v):
    ...         return self.c * np.tanh(v / self.c)
    ...
    ...     def each(self, a):
    ...         yield self.dimension * self.c**2 - a.u @ a.u
    ...
    ...     def pair(self, a, b):
    ...         yield (a.u - b.u) @ (a.v - b.v - a.u + b.u)
    >>> print(Squash(0.5))
    Squash(0.5)
    """

    # The tool fills these in.
    d: int | None = field(default=None, kw_only=True, repr=False)
    xp: ModuleType = field(default=cast(ModuleType, None), kw_only=True, repr=False, compare=False)
    rng: Generator = field(default=cast("Generator", None), kw_only=True, repr=False, compare=False)

    name: ClassVar[str]
    repeats: ClassVar[bool] = True
    pools: ClassVar[bool] = False
    draws: ClassVar[bool] = False
    bits: ClassVar[int] = DENSE_BITS
    meaning: ClassVar[str] = ""

    def __init_subclass__(cls) -> None:
        cls.name = vars(cls).get("name", cls.__name__)
        if OPERATORS.get(cls.name, cls).__module__ != cls.__module__:
            raise UsageError(f"an operator named {cls.name} exists already; choose another name.")
        if cls.bits not in (1, 2, 4, 8, 16, DENSE_BITS):
            raise UsageError(f"bits of {cls.name} must be 1, 2, 4, 8, 16 or 32, not {cls.bits!r}.")
        if cls.draws and cls.pools:
            raise UsageError(f"{cls.name} may pool or draw, but not both; write two operators.")
        OPERATORS[cls.name] = cls

    def __new__(cls, *numbers: Number, **named: object) -> Operator:
        if get_annotations(cls, format=Format.FORWARDREF) and "__dataclass_fields__" not in vars(cls):
            raise UsageError(f"{cls.name} has fields, so write @dataclass(frozen=True) above it.")
        return super().__new__(cls)

    @property
    def numbers(self) -> tuple[Number, ...]:
        """The values of its own fields."""
        return tuple(getattr(self, one.name) for one in own_fields(type(self)))

    @property
    def dimension(self) -> int:
        """The number of entries of a vector, which the question must give."""
        if self.d is None:
            raise Nonlinear(f"a bound with {self.name} depends on the dimension; give d")
        return whole(self.d, "d", 1)

    def __str__(self) -> str:
        texts = [f"{float(c):.10g}" if isinstance(c, SupportsFloat) else str(c) for c in self.numbers]
        return self.name + (f"({', '.join(texts)})" if texts else "")

    def __call__[Vector](self, w: World, v: Vector, *more: Vector) -> Vector:
        """The word in a step."""
        name = name_of(self)
        if not self.pools:
            return cast(Vector, w.operate(v, name, more, self.numbers))
        first, *others = map(w.gathered, (v, *more))
        return cast(Vector, w.mean(w.operate(first, name, tuple(others), self.numbers)))

    def apply(self, v: ndarray, *more: ndarray) -> ndarray:
        """The result on arrays (workers, d).  If it pools, the result is (d,)."""
        raise UsageError(f"{self.name} needs a method apply(self, v) that computes it on arrays.")

    def near(self, v: Symbol) -> Symbol:
        """The part of the result that grows with v.  It guides the search; with ``draws`` it is the result's mean."""
        return 0 * v

    def each(self, a: Use) -> Inequalities:
        """What holds for one call, with the argument ``a.v``, further ones ``a.more``, and the result ``a.u``."""
        return ()

    def pair(self, a: Use, b: Use) -> Inequalities:
        """What holds for two calls."""
        return ()


@dataclass(frozen=True)
class OnRows(Operator):
    """One of ours that takes all workers and seeds in one call.  It draws only by ``rng.random(v.shape)``."""


@dataclass(frozen=True)
class BuiltIn(Operator):
    """An operator whose inequalities are proved, and which the independent checker knows.

    Attributes
    ----------
    hidden : the number of vectors of which its inequalities say that they exist.
    norm : "max" or "spectral" if ``radius`` bounds that norm of the result.
    scales : a positive multiple of the arguments gives that multiple of the result.
    aligned : the inner product of the first argument with the result is never negative.
    varies : each call may stand for another function, so two calls never share their result.
    """

    hidden: ClassVar[int] = 0
    norm: ClassVar[str] = ""
    scales: ClassVar[bool] = False
    aligned: ClassVar[bool] = False
    varies: ClassVar[bool] = False

    @property
    def radius(self) -> Number:
        """Of the results, in ``norm``."""
        return 1

    @property
    def assumed(self) -> str:
        """What a bound assumes of it, beyond what the step says."""
        return ""

    def for_proofs(self) -> Scaled:
        """The same map in a standard size, so that calls with different numbers can be compared."""
        return Scaled(self)

    def measure(self, scale: float) -> str:
        """The measure that suits steps along it, if its argument is ``scale`` times the gradient."""
        return ""

    def witnesses(self, v: ndarray, *more: ndarray) -> tuple[ndarray, ...]:
        """The hidden vectors on arrays."""
        return ()

    def compared_with(self, a: Use) -> tuple[BuiltIn, Symbol] | None:
        """The operator and the argument that give ``a.best``."""
        return None

    def noisy(self, u: Symbol, centre: Symbol, image: Symbol, variance: Fraction) -> Inequalities:
        """What holds on average for the result u at ``centre`` plus a noise with the mean 0 and this variance.

        ``image`` is the result at ``centre`` itself.
        """
        return ()


def _own_fields(operator: type[Operator]) -> tuple[Field[object], ...]:
    """The fields from which every reading builds the operator again."""
    own = tuple(one for one in fields(operator) if one.init and one.name not in TOOL_FIELDS)
    parameters = signature_of(operator.__init__).parameters.values()
    taken = {one.name for one in parameters if one.kind is not one.VAR_KEYWORD}
    for name in sorted(taken - {"self", *TOOL_FIELDS, *(one.name for one in own)}):
        raise _no_field(operator, name)
    return own


own_fields = cast("Callable[[type[Operator]], tuple[Field[object], ...]]", lru_cache(maxsize=256)(_own_fields))


def _no_field(operator: type[Operator], name: str) -> UsageError:
    return UsageError(f"{name} of {operator.name} would be lost; make it a field of a frozen dataclass.")


def name_of(operator: Operator) -> Name:
    """The name by which a reading finds the class of this very operator."""
    kind = type(operator)
    if not hasattr(kind, "__post_init__"):
        for attribute in sorted(vars(operator).keys() - operator.__dataclass_fields__.keys()):
            if not isinstance(getattr(kind, attribute, None), cached_property):
                raise _no_field(kind, attribute)
    name = Name(operator.name)
    name.operator = kind
    return name


def built(
    operator: type[Operator],
    numbers: Iterable[object],
    d: int | None,
    xp: ModuleType | None = None,
    rng: Generator | None = None,
) -> Operator:
    """The operator with these values of its own fields."""
    own = {one.name: number for one, number in zip(own_fields(operator), numbers, strict=True)}
    return cast("Callable[..., Operator]", operator)(**own, d=d, xp=xp, rng=rng)


def as_in_a_run(operator: Operator) -> list[object]:
    """The values of its fields, with doubles and integers for fractions."""
    values: list[object] = []
    for one, value in zip(own_fields(type(operator)), operator.numbers, strict=True):
        kind = {"int": int, "bool": bool}.get(getattr(one.type, "__name__", str(one.type)), float)
        values.append(kind(value) if isinstance(value, SupportsFloat) else value)
    return values


def _declared[Part](operator: Operator, read: Callable[[Operator], Part]) -> Part:
    """A part of its declaration.  NumPy's functions take no fractions, so a user's operator may get doubles."""
    try:
        return read(operator)
    except TypeError:
        if isinstance(operator, BuiltIn):
            raise
    return read(built(type(operator), as_in_a_run(operator), operator.d))


def near_of(operator: Operator) -> Symbol:
    """The part of its result that grows with the first slot."""
    return _declared(operator, lambda one: one.near(Symbol.at(0)))


def grows_in_a_mean(operator: type[Operator]) -> bool:
    """Whether the workers' mean of its results takes more bits than one of them."""
    return operator.bits < DENSE_BITS


def use_of(operator: Operator, arguments: int, first_slot: int = 0) -> Use:
    """The slots of a call."""
    return Use.of(arguments, operator.hidden if isinstance(operator, BuiltIn) else 0, first_slot)


def of_one_call(operator: Operator, arguments: int) -> list[Inequality]:
    """The inequalities over the slots of a call."""
    return _declared(operator, lambda one: _checked(one, one.each(use_of(one, arguments))))


def of_two_calls(operator: Operator, arguments: int) -> list[Inequality]:
    """The inequalities over the slots of one call, and then those of another."""
    first = use_of(operator, arguments)
    second = use_of(operator, arguments, first.slots)
    inequalities = _declared(operator, lambda one: _checked(one, one.pair(first, second)))
    if inequalities and operator.draws:
        raise UsageError(f"{operator.name} draws, so it has no inequalities of two calls; leave out pair.")
    return inequalities


def of_noisy_call(operator: Operator, variance: Fraction) -> list[Inequality]:
    """The inequalities over three slots: the result, the argument without its noise, and the result there."""
    if not isinstance(operator, BuiltIn):
        return []
    return list(operator.noisy(Symbol.at(0), Symbol.at(1), Symbol.at(2), variance))


def _checked(operator: Operator, inequalities: Inequalities) -> list[Inequality]:
    if not isinstance(inequalities, Iterable):
        raise UsageError(f"each and pair of {operator.name} must yield their inequalities, not return one.")
    listed = list(inequalities)
    if isinstance(operator, BuiltIn):
        return listed
    if any(not isinstance(one, Inequality) or one.constant < 0 for one in listed):
        raise UsageError(f"{operator.name}: {FORM}")
    return listed


def on_arrays(name: str, numbers: Iterable[Number], d: int, xp: ModuleType | None = None) -> Operator:
    """An operator for the arrays of a library."""
    return built(OPERATORS[name], numbers, d, xp or np)


class ThroughOperate(World[V, C, N]):
    """A reading that takes every nonlinear word from its declaration.  It defines ``operate`` alone."""

    def sign(self, v: V) -> V:
        return self.operate(v, "sign", (), ())

    def clip(self, v: V, c: C) -> V:
        return self.operate(v, "clip", (), (c,))

    def rescale(self, v: V, low: C, high: C) -> V:
        return self.operate(v, "rescale", (), (low, high))

    def orthogonalise(self, v: V, rows: C, eps: C) -> V:
        return self.operate(v, "orthogonalise", (), (rows, eps))

    def newton_schulz(self, v: V, rows: C) -> V:
        return self.operate(v, "newton_schulz", (), (rows,))

    def operate(self, v: V, name: str, more: Sequence[V], numbers: Sequence[C]) -> V:
        raise NotImplementedError
