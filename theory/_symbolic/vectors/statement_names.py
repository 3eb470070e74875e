"""A name in a statement that still knows what it names."""

from verify_rates.solvers._method_snapshot import Kept
from verify_rates.solvers._tracing.graph import Hyper
from verify_rates.solvers.method import Method


class Named(str):
    """The name of a method or a measure.  A user may give that name to something else later, or use one of ours.

    It is copied and stored as plain text.
    """

    thing: object

    @classmethod
    def of(cls, name: str, thing: object) -> Named:
        """The name of this thing."""
        named = cls(name)
        named.thing = thing
        return named

    def __reduce_ex__(self, protocol: object) -> tuple[type[str], tuple[str]]:
        return str, (str(self),)


class _NamedMethod(Named):
    """The name of a method.  Its ``thing`` is the method as it was when the statement was made."""

    kept: Kept

    @classmethod
    def at(cls, method: Method, hyper: Hyper) -> _NamedMethod:
        named = cls(method.name)
        named.kept = Kept(method, hyper)
        return named

    @property
    def thing(self) -> Method:  # type: ignore[override]  # nothing sets it
        return self.kept.method()
