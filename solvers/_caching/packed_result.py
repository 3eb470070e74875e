"""The base of results that can be copied.  It loads the pickler late, since `--help` imports some results."""

import pickle
from typing import Self, SupportsIndex, cast

from verify_rates._support import views
from verify_rates._support.lazy_imports import later

with later():
    from verify_rates.solvers._caching import copies


class Packed(views._Packed):
    """Base of a result that holds functions or exact matrices, which ``pickle`` alone refuses."""

    def __reduce_ex__(self, protocol: SupportsIndex) -> str | tuple[object, ...]:
        try:
            return pickle.loads, (copies.packed(self),)
        except pickle.PicklingError:  # many results can do without the user's code, and leave it out themselves
            return super().__reduce_ex__(protocol)

    def __copy__(self) -> Self:
        other = object.__new__(type(self))
        vars(other).update(vars(self))
        return other

    def __deepcopy__(self, memo: object) -> Self:
        return cast(Self, copies.deep_copy(self))
