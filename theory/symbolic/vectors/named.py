"""A name in a statement that still knows what it names."""

from __future__ import annotations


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
