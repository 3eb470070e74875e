"""The values that were copied with a loss, such as the factor of a penalty.

``copies`` gives a loss that reads the module its own globals, closures and attributes.  A user who then changes one of
theirs may want the new value in the next run, or may have moved on to another experiment.  They have moved on if they
make another problem, or give the module's name to another one.  Otherwise either value may be meant, so a change that
affects the loss is refused.
"""

import weakref
from collections.abc import Callable, Iterator, Sequence
from contextlib import AbstractContextManager, contextmanager, suppress
from dataclasses import dataclass
from functools import partial
from types import CellType
from typing import Protocol

from verify_rates._support.lazy_imports import later
from verify_rates.errors import UsageError

with later():
    from torch import nn

type Trial = Callable[[AbstractContextManager[None]], bool]  # whether the loss is another one within this block


class Table[Key](Protocol):
    """A dict or a list."""

    def __getitem__(self, key: Key, /) -> object: ...

    def __setitem__(self, key: Key, value: object, /) -> None: ...


@dataclass
class _Variable:
    name: str
    read_theirs: Callable[[], object]
    read_ours: Callable[[], object]
    write_ours: Callable[[object], None]
    settled: object  # the user's last value that is no reason to refuse

    def theirs(self) -> object:
        """A variable that the user has deleted keeps its last value."""
        with suppress(LookupError, ValueError):
            return self.read_theirs()
        return self.settled

    def has_changed(self) -> bool:
        return self.theirs() is not self.settled


class CopiedValues:
    """Those of one copy."""

    def __init__(self) -> None:
        self._values: list[_Variable] = []
        self._layers: list[_Variable] = []
        self._differs: Trial | None = None

    def __reduce__(self) -> tuple[type[CopiedValues], tuple[()]]:
        """The user's variables stay in their process."""
        return CopiedValues, ()

    def add_item[Key](self, theirs: Table[Key], ours: Table[Key], key: Key) -> None:
        name = key if isinstance(key, str) else f"the item {key!r}"
        readers = partial(theirs.__getitem__, key), partial(ours.__getitem__, key)
        self._add(_Variable(name, *readers, partial(ours.__setitem__, key), theirs[key]))

    def add_cell(self, name: str, theirs: CellType, ours: CellType) -> None:
        readers = partial(getattr, theirs, "cell_contents"), partial(getattr, ours, "cell_contents")
        self._add(_Variable(name, *readers, partial(setattr, ours, "cell_contents"), theirs.cell_contents))

    def _add(self, variable: _Variable) -> None:
        is_copied_layer = isinstance(variable.settled, nn.Module) and variable.read_ours() is not variable.settled
        (self._layers if is_copied_layer else self._values).append(variable)

    def watch(self, differs: Trial) -> None:
        """Begin once the problem is made."""
        self._differs = differs
        _WATCHED.add(self)
        for one in _WATCHED:
            one._settle()

    def _settle(self) -> None:
        for variable in self._values:
            variable.settled = variable.theirs()

    def require_unchanged(self) -> None:
        """UsageError if the user's present values give another loss.  That takes a pass only after a change."""
        changed = [variable for variable in self._values if variable.has_changed()]
        if self._differs is None or not changed or any(layer.has_changed() for layer in self._layers):
            return
        if self._differs(_with_their_values(changed)):
            names = ", ".join(sorted({variable.name for variable in changed}))
            raise UsageError(
                f"the loss was copied with the module when this problem was made, and {names:.80} has changed since; "
                "make the problem again, or give the loss its own value, as with functools.partial."
            )
        self._settle()


@contextmanager
def _with_their_values(variables: Sequence[_Variable]) -> Iterator[None]:
    own = [variable.read_ours() for variable in variables]
    for variable in variables:
        variable.write_ours(variable.theirs())
    try:
        yield
    finally:
        for variable, value in zip(variables, own, strict=True):
            variable.write_ours(value)


_WATCHED: weakref.WeakSet[CopiedValues] = weakref.WeakSet()
