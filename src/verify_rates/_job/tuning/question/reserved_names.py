"""The names that mean something to the tuner, and methods that use them for something else.

The tuner takes delta for the fraction of the entries that is sent, H for the local steps and tau for the delay.  Papers
also use these letters otherwise: FedAdam's tau, for example, is added to a root.  Such a method is tuned as a copy
with other names.
"""

from collections import namedtuple
from collections.abc import Mapping
from dataclasses import replace
from typing import get_type_hints

from verify_rates._job.pricing.settings import DELTA
from verify_rates.solvers.method import Method

COUNTS = ("H", "tau")


def find_clashes(method: Method) -> dict[str, str]:
    """Return a free name for each hyper-parameter that the tuner would misread."""
    kinds = get_type_hints(method.hyper)
    clashing = [
        name for name in method.hyper._fields if name == DELTA or (name in COUNTS and kinds.get(name, int) is not int)
    ]
    return {name: _free_name(name, method) for name in clashing}


def without_clashes(method: Method) -> Method:
    """Return the same step with the names of ``find_clashes``."""
    if not (names := find_clashes(method)):
        return method
    old = method.hyper
    fields = [names.get(name, name) for name in old._fields]
    hyper = namedtuple("hyper", fields, defaults=old._field_defaults.values())  # type: ignore[misc]
    hyper.__annotations__ = dict(zip(fields, get_type_hints(old, include_extras=True).values(), strict=True))
    return replace(
        method,
        step=lambda s, w, h, t: method.step(s, w, old(*h), t),
        hyper=hyper,
        rounds=lambda h: method.rounds(old(*h)),
        usual=rename(method.usual, names),
        tuned=rename(method.tuned, names),
        fixed=tuple(names.get(name, name) for name in method.fixed),
    )


def rename[Value](values: Mapping[str, Value], names: Mapping[str, str]) -> dict[str, Value]:
    return {names.get(name, name): value for name, value in values.items()}


def _free_name(name: str, method: Method) -> str:
    while name in method.hyper._fields:
        name += "_"
    return name
