"""Imports that wait until they are used; ``lazy import`` of Python 3.15 does the same."""

import builtins
import sys
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager
from importlib import import_module
from typing import Any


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
        if name == "__wrapped__":  # doctest and inspect ask every global of a file for it
            raise AttributeError(name)
        return getattr(self._real(), name)

    def __call__(self, *args: object, **kwargs: object) -> object:
        return self._real()(*args, **kwargs)

    def __reduce__(self) -> tuple[object, ...]:
        """A function that is pickled with its globals must not take the whole importing file along."""
        return _Later, ({}, self._module, self._name)

    def __instancecheck__(self, thing: object) -> bool:
        return isinstance(thing, self._real())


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

    They may name modules, functions and classes.  A placeholder can be called, and asked for attributes and instances.
    For anything else, such as a constant or an ``except`` clause, import the module and write ``module.name``.
    A missing package raises ImportError at the first use.

    >>> with later():
    ...     from fractions import Fraction
    >>> Fraction(1, 2)
    Fraction(1, 2)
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
