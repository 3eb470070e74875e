"""The method that is nearest to one without a bound, such as DiLoCo with inner steps of SGD."""

import statistics
from dataclasses import replace
from typing import NamedTuple, cast

from verify_rates.solvers._engine.history import Setup
from verify_rates.solvers._epochs import has_epochs, steps_of_each, without_epochs
from verify_rates.solvers._specs import split_spec
from verify_rates.solvers.method import _BuiltIn, get_method
from verify_rates.solvers.methods._remarks import Remark


class Variant(NamedTuple):
    """A method whose checked bound reaches the ``target`` on the same task.  ``values`` are no defaults."""

    method: str
    values: dict[str, float]
    rate_name: str
    learning_rate: float
    measure: str = ""  # of the bound
    target: str = "the target"

    @classmethod
    def of(cls, setup: Setup, rate_name: str, learning_rate: float) -> Variant:
        values = {name: value for name, value in _beside_defaults(setup).items() if name != rate_name}
        return cls(setup.method.name, values, rate_name, learning_rate)

    @property
    def spec(self) -> str:
        """The text by which a user asks for it."""
        values = ", ".join(f"{name}={str(value).removesuffix('.0')}" for name, value in self.values.items())
        return f"{self.method}({values})" if values else self.method

    @property
    def sentence(self) -> str:
        rate = f"{self.rate_name} = {self.learning_rate:g}"
        return f"The variant {self.spec} has a bound that reaches {self.target}, at {rate}"


def nearest_variant(setup: Setup) -> Setup | None:
    """Return the same task for the variant, which takes over the values that are no defaults; None if there is none."""
    if any(isinstance(value, list) for value in setup.hyper.values()):
        return None
    if has_epochs(setup.method):  # a worker's mean number of steps
        method, _ = without_epochs(setup.method, setup.method.hypers(**setup.hyper))
        changed = {"H": round(statistics.mean(steps_of_each(setup.hyper, setup.problem)))}
        if method.name != setup.method.name and setup.hyper["p"] == 1:  # with H, SCAFFOLD needs no sampled variant
            method = get_method(setup.method.name)
    elif spec := Remark.NEAREST_VARIANT.of(setup.method):
        name, _, switches = split_spec(spec, "method")
        method, changed = get_method(_BuiltIn(name)), {key: int(text) for key, text in switches.items()}
    elif setup.hyper.get("adam") == 1:
        method, changed = setup.method, {"adam": 0}
    else:
        return None
    kept = {name: value for name, value in _beside_defaults(setup).items() if name in method.hyper._fields}
    return replace(setup, method=method, hyper=method.hypers(**kept | changed)._asdict())


def _beside_defaults(setup: Setup) -> dict[str, float]:
    defaults = setup.method.hyper._field_defaults
    return {name: cast(float, value) for name, value in setup.hyper.items() if value != defaults.get(name)}
