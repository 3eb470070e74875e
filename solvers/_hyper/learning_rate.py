"""``lr`` as another name for the hyper-parameter ``gamma``."""

from collections.abc import Mapping

from verify_rates.errors import UsageError
from verify_rates.solvers.method import Method, get_method


def with_gamma[Value](method: str | Method, values: Mapping[str, Value]) -> dict[str, Value]:
    """Return the values with the key ``lr`` renamed, unless the method has an ``lr`` of its own or no ``gamma``.

    >>> with_gamma("local_sgd", {"lr": 0.1, "H": 4})
    {'gamma': 0.1, 'H': 4}
    """
    if "lr" not in values:
        return dict(values)
    fields = get_method(method).hyper._fields
    if "lr" in fields or "gamma" not in fields:
        return dict(values)
    if "gamma" in values:
        raise UsageError("lr and gamma both name the learning rate; give one of them.")
    return {"gamma" if name == "lr" else name: value for name, value in values.items()}
