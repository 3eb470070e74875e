"""Check the arguments of a user's function before it is called."""

import inspect
from collections.abc import Callable

from verify_rates.errors import UsageError


def require_arguments(what: str, function: Callable[..., object], *names: str, by_name: bool = False) -> None:
    """Refuse a user's function that cannot be called with these arguments."""
    wanted = f"{what} must be a function of ({', '.join(names)})"
    try:
        signature = inspect.signature(function, follow_wrapped=False)  # a decorator may supply arguments
    except (TypeError, ValueError):  # compiled functions may have none
        return
    try:
        if by_name:
            signature.bind(**dict.fromkeys(names))
        else:
            signature.bind(*names)
    except TypeError:
        raise UsageError(f"{wanted}, but it takes {signature}.") from None
