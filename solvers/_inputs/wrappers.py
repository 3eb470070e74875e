"""A user's problem or compressor is wrapped once, where it enters.

The rest of the package sees only the wrapper.  That is hashable, shares no array with the user's code, and has only the
members of its protocol.  So an attribute such as ``batch`` or ``terms`` may mean whatever its author likes.
"""

import inspect
from collections.abc import Callable
from typing import ClassVar
from weakref import WeakValueDictionary

from verify_rates._support.calls import until_next_call
from verify_rates._support.signatures import Passing, passing
from verify_rates.errors import Unsupported
from verify_rates.solvers import oracle

_PACKAGE = "verify_rates."
_WRAPPERS: WeakValueDictionary[tuple[type, int], Wrapper] = WeakValueDictionary()


def is_our_kind(thing: object) -> bool:
    """Return whether its class is ours or derives from one of ours.  To name a protocol as a base does not count."""
    return any(
        kind.__module__.startswith(_PACKAGE) and kind.__module__ != oracle.__name__ for kind in type(thing).mro()
    )


def wrapped(kind: type[Wrapper], given: object) -> Wrapper:
    """Return the one wrapper of this object, so that caches and comparisons can go by identity."""
    if (wrapper := _WRAPPERS.get((kind, id(given)))) is None:
        wrapper = _WRAPPERS[kind, id(given)] = kind()
        vars(wrapper)["_given"] = given
    return wrapper


def unwrapped(thing: object) -> object:
    return thing._given if isinstance(thing, Wrapper) else thing


class Wrapper:
    """It keeps nothing but the object, which the user may still change."""

    # The members that an object may have beside those of the wrapper, each with a test that it means what we mean.
    _optional: ClassVar[dict[str, Callable[[object], bool]]]
    _given: object

    def _member(self, name: str) -> object:
        """Return None if it is missing, or only inherited from the protocol."""
        inherited = getattr(type(self._given), name, None)
        code = inherited.fget if isinstance(inherited, property) else inherited
        is_stub = inspect.isfunction(code) and code.__module__ == oracle.__name__
        return None if is_stub else getattr(self._given, name, None)

    def __getattr__(self, name: str) -> object:
        if name == "_given" or name.startswith("__"):
            raise AttributeError(name)
        if name in self._optional and self._optional[name](member := self._member(name)):
            return member
        raise AttributeError(name)

    def __setattr__(self, name: str, value: object) -> None:
        setattr(self._given, name, value)

    def __reduce__(self) -> tuple[Callable[..., Wrapper], tuple[type, object]]:
        return wrapped, (type(self), self._given)

    def __repr__(self) -> str:
        return repr(self._given)

    def __str__(self) -> str:
        return self.name if type(self._given).__str__ is object.__str__ else str(self._given)

    @property
    def name(self) -> str:
        return str(self._member("name") or type(self._given).__name__)

    @property
    def home(self) -> str:
        """The module of its class; see ``is_own``."""
        return type(self._given).__module__

    def _kernel(self, member: str) -> object:
        """Return what ``compiled`` or ``compiled_value`` gives.  A class without kernels may say so in any way."""
        try:
            kernel = make() if callable(make := self._member(member)) else None
        except NotImplementedError:
            kernel = None
        if kernel is None:
            raise Unsupported(f"a compiled run of {self.name}: it has no kernel; engine='numpy' runs it")
        return kernel

    def _call(self, member: str, point: object, gens: object, xp: object) -> object:
        """The user's function may leave out ``gens`` and ``xp``, and call the point as it likes."""
        function = getattr(self._given, member)
        find = _remembered_passing if inspect.isroutine(function) else _passing  # other callables may have no hash
        return find(f"{member} of {self.name}", function).call(function, x=point, gens=gens, xp=xp)


def _passing(what: str, function: Callable[..., object]) -> Passing:
    return passing(what, function, "x", optional=("gens", "xp"))


_remembered_passing = until_next_call(_passing)
