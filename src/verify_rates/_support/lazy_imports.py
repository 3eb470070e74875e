"""Imports that wait until they are used; ``lazy import`` of Python 3.15 does the same."""

import builtins
import sys
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from importlib import import_module
from types import GenericAlias
from typing import Any, Union


class _Later:
    """A placeholder for a module or one of its names.

    On first use, the real object replaces it in the importing file.
    """

    _file: dict[str, object]
    _module: str
    _name: str

    def __init__(self, file: dict[str, object], module: str, name: str = "") -> None:
        self.__dict__.update(_file=file, _module=module, _name=name)

    def _real(self) -> Any:
        real = import_module(self._module)
        if self._name:
            is_loaded = hasattr(real, self._name)
            real = getattr(real, self._name) if is_loaded else import_module(f"{self._module}.{self._name}")
        for name, value in list(self._file.items()):
            if value is self:
                self._file[name] = real
        return real

    def __getattr__(self, name: str) -> object:
        if name in ("__wrapped__", "__origin__", "__qualname__"):  # asked by doctest, and to print a signature
            raise AttributeError(name)
        if sys._getframe(1).f_code.co_name == "__annotate__":  # as in `x: np.ndarray`; see below
            return _Later({}, repr(self), name)
        return getattr(self._real(), name)

    def __call__(self, *args: object, **kwargs: object) -> object:
        return self._real()(*args, **kwargs)

    def __reduce__(self) -> tuple[object, ...]:
        """A function that is pickled with its globals must not take the whole importing file along."""
        return _Later, ({}, self._module, self._name)

    def __instancecheck__(self, thing: object) -> bool:
        return isinstance(thing, self._real())

    # Annotations are evaluated when a dataclass is made or a signature is read.  Neither needs the import.

    def __or__(self, other: object) -> object:
        return Union[self, other]  # noqa: UP007

    def __ror__(self, other: object) -> object:
        return Union[other, self]  # noqa: UP007

    def __getitem__(self, arguments: object) -> object:
        return GenericAlias(self, arguments)  # type: ignore[arg-type]

    def __repr__(self) -> str:
        return f"{self._module}.{self._name}".rstrip(".")


class _Names:
    """The placeholder module from which ``from module import`` takes its names."""

    _file: dict[str, object]
    _module: str

    def __init__(self, file: dict[str, object], module: str) -> None:
        self.__dict__.update(_file=file, _module=module)

    def __getattr__(self, name: str) -> _Later:
        return _Later(self._file, self._module, name)


@contextmanager
def later() -> Iterator[None]:
    """Imports under ``with later():`` at the top of a file are made when their names are first used.

    They may name modules, functions and classes.  A placeholder can be called, asked for attributes and instances,
    and named in annotations.
    For anything else, such as a constant or an ``except`` clause, import the module and write ``module.name``.
    A missing package raises ImportError at the first use.

    >>> with later():
    ...     from fractions import Fraction
    >>> Fraction(1, 2)
    Fraction(1, 2)

    An annotation imports nothing:

    >>> with later():
    ...     import missing
    >>> def halve(x: missing.Number | None): ...
    >>> halve.__annotations__
    {'x': missing.Number | None}
    """
    file = sys._getframe(2).f_globals
    usual = builtins.__import__

    def wait(
        name: str,
        globals: Mapping[str, object] | None = None,
        locals: Mapping[str, object] | None = None,
        fromlist: Sequence[str] | None = (),
        level: int = 0,
    ) -> Any:
        if globals is not file:  # another thread's import
            return usual(name, globals, locals, fromlist, level)
        if fromlist:
            return _Names(file, name)
        if "." in name:  # import a.b as c
            return _Names(file, name.partition(".")[0])
        return _Later(file, name)

    builtins.__import__ = wait
    try:
        yield
    finally:
        builtins.__import__ = usual
