"""Mark a function as a theorem, and find the theorems of a file."""

import math
from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass, field, replace
from functools import partial
from numbers import Real
from types import FunctionType, ModuleType

from verify_rates._support.signatures import signature_of
from verify_rates.errors import UsageError

SECONDS = 36.0  # of counted work; the count is rough, and a default check should stay below 60 CPU seconds


@dataclass(frozen=True)
class Theorem:
    """A function of ``let``, with the options of its search.  Calling it calls the function."""

    function: FunctionType
    source: str = ""
    fixed: Mapping[str, float] = field(default_factory=dict)
    seconds: float = SECONDS
    only: tuple[str, ...] = ()  # patterns of the statements to test; none means all

    def __post_init__(self) -> None:
        if not isinstance(self.function, FunctionType) or len(_required_arguments(self.function)) != 1:
            raise UsageError("a theorem is a plain function with one required argument, as in `def theorem_1(let):`.")
        if not isinstance(self.fixed, Mapping) or not all(map(_is_number, self.fixed.values())):
            raise UsageError(f"fix gives numbers to choices, as in {{'n': 2}}, not {self.fixed!r}.")
        if not _is_number(self.seconds) or self.seconds <= 0:
            raise UsageError(f"seconds must be a positive number, not {self.seconds!r}.")

    @property
    def name(self) -> str:
        return self.function.__name__

    def __call__(self, *arguments: object, **options: object) -> object:
        return self.function(*arguments, **options)

    def fix(self, /, **values: float) -> Theorem:
        """Return the theorem with these choices of ``let.integer`` and ``let.real`` fixed."""
        return replace(self, fixed={**self.fixed, **values})


def theorem(
    function: Callable[..., object] | None = None,
    *,
    source: str = "",
    fix: Mapping[str, float] | None = None,
    seconds: float = SECONDS,
) -> Theorem | Callable[..., Theorem]:
    """Mark a function as a theorem, which ``check`` then tries to break.

    The function asks its argument ``let`` for all that the theorem ranges over, runs the algorithm in plain NumPy, and
    states the lemmas and the bound.

    Parameters
    ----------
    function : a function whose only required argument is ``let``.
    source : the paper, as a review should name it.
    fix : values for choices of ``let.integer`` and ``let.real``, such as ``{"n": 2}``.
    seconds : the work of the search, in approximate CPU seconds.  It is counted, so a seed fixes the answer.

    Returns
    -------
    The theorem, or a decorator if no function is given.  ``it.fix(n=2)`` returns a copy with fixed choices.

    Examples
    --------
    >>> import verify_rates as vr
    >>> @vr.theorem(seconds=0.2)
    ... def squares(let):
    ...     a, b = let.vector("a", 1), let.vector("b", 1)
    ...     let.claim("Lemma 1", vr.sq(a + b), 2 * vr.sq(a) + 2 * vr.sq(b))
    ...     let.claim("Lemma 2", vr.sq(a + b), vr.sq(a) + vr.sq(b))
    >>> [result.verdict.value for result in vr.check([squares], jobs=1)]
    ['consistent', 'refuted']
    """
    mark: Callable[..., Theorem] = partial(Theorem, source=str(source), fixed=fix or {}, seconds=seconds)
    if function is None:
        return mark
    return mark(function.function if isinstance(function, Theorem) else function)


def _is_number(value: object) -> bool:
    return isinstance(value, Real) and math.isfinite(value)


def _required_arguments(function: FunctionType) -> list[str]:
    parameters = signature_of(function).parameters.values()
    return [p.name for p in parameters if p.default is p.empty and p.kind not in (p.VAR_KEYWORD, p.VAR_POSITIONAL)]


def list_functions_of_let(modules: Iterable[ModuleType]) -> list[str]:
    """Return the functions that have an argument ``let``, whether or not they count as theorems."""
    functions = [f for module in modules for f in vars(module).values() if isinstance(f, FunctionType)]
    return [f.__name__ for f in functions if "let" in signature_of(f).parameters]


def collect_theorems(modules: Iterable[ModuleType], *, every: bool = False) -> dict[str, Theorem]:
    """Return the marked theorems by name.  In a file that marks none, each public function of ``let`` counts.

    With ``every``, all functions of ``let`` count.
    """
    found: dict[str, Theorem] = {}
    for module in modules:
        values = vars(module).values()
        own = [it for it in values if isinstance(it, Theorem) and it.function.__module__ == module.__name__]
        if every or not own:
            functions = [f for f in values if isinstance(f, FunctionType) and f.__module__ == module.__name__]
            functions = [f for f in functions if all(f is not it.function for it in own)]
            unmarked = [Theorem(f) for f in functions if _required_arguments(f) == ["let"]]
            own += [it for it in unmarked if every or not it.name.startswith("_")]
        for it in own:
            if found.setdefault(it.name, it) != it:
                raise UsageError(f"two theorems are called {it.name!r}; rename one, or check one file at a time.")
    return found
