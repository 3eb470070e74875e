"""One choice of hyper-parameters, and its cost on a network."""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from functools import partial

import numpy as np
from numpy.typing import ArrayLike

from verify_rates.errors import UsageError, nearest
from verify_rates.solvers.method import get_method
from verify_rates.theory._notation.result_base import Told
from verify_rates.theory._notation.units import ModelSize
from verify_rates.theory._time_complexity.step_price import StepPricer, sparse_message

UNREACHED = 1e300  # steps and seconds of what never reaches the target
OPTIMUM, BEST_FOR_BOUND = "optimum", "best for the bound"  # in the data, and in print: runs may favour another choice
COMPRESSORS = ("topk", "randk")


@dataclass(frozen=True)
class Choice:
    """One point of a plan, with its steps and seconds."""

    name: str  # "optimum", or the rule that picks it
    hyper: dict[str, float]
    steps: float
    gamma_share: float | None  # c of the claim's step size, where it has one
    bytes_share: float
    seconds_per_step: float
    limit: str
    seconds: float
    regret: float = 0.0  # relative to the optimum

    @property
    def settings(self) -> str:
        """The hyper-parameters in words."""
        return ", ".join(f"{k} = {v:g}" for k, v in self.hyper.items()) or "nothing to choose"

    def __str__(self) -> str:
        where = self.settings
        name = BEST_FOR_BOUND if self.name == OPTIMUM else self.name
        if self.steps >= UNREACHED:
            return (
                f"{name}: {where}; no number of steps is proved to reach the target (a step takes "
                f"{self.seconds_per_step:.6g} s)"
            )
        cost = (
            f"{self.steps:.6g} step{'s' if self.steps > 1 else ''} of {self.seconds_per_step:.6g} s, "
            f"{self.seconds:.6g} s"
        )
        return f"{name}: {where}; {cost}" + (f", {1 + self.regret:.3g} times the best bound" if self.regret else "")


@dataclass(frozen=True)
class Choices(Told):
    """All points of a plan, and its question."""

    method: str
    claim: str
    target: float
    optimum: Choice
    rules: tuple[Choice, ...]
    letters: dict[str, float]
    network: dict[str, float]
    grid: dict[str, list[float]]
    table: list[Choice] = field(repr=False)
    collective: str | None = None  # that carries out the averages among n workers; None: each is one transfer
    notes: tuple[str, ...] = ()
    compressor: str = "topk"
    dtype_bits: int = 32
    given_values: tuple[str, ...] = ()  # the quantities whose values the user has listed
    charged: tuple[str, ...] = ()  # sentences on what an exchange costs
    measure: str = ""  # the error that the target is a value of
    take: str = ""  # the iterates at which the claim bounds it

    def _priced(self) -> StepPricer:
        return priced_network(self.network, self.letters.get("n"), self.collective, self.compressor, self.dtype_bits)

    def _steps_for(self, networks: Sequence[StepPricer]) -> list[tuple[dict[str, float], float]]:
        """The settings that are worth trying on these networks, each with its steps."""
        return [(choice.hyper, choice.steps) for choice in self.table]


def priced_network(
    link: Mapping[str, float], n: float | None, collective: str | None, compressor: str, dtype_bits: int
) -> StepPricer:
    """Return the network that prices the steps.  ``link`` has the compute time, latency, bandwidth and size."""
    if compressor not in COMPRESSORS:
        raise nearest(str(compressor), COMPRESSORS, "compressor of a plan")
    size = ModelSize.of(round(8 * link["size"] / dtype_bits), dtype_bits)
    if collective and n is None:
        raise UsageError(f"the time of {collective} depends on the number of workers; give a problem or a value of n.")
    network = StepPricer(**{**link, "size": size}, collective=collective, n=None if n is None else int(n))
    return network.with_messages(partial(sparse_message, compressor))


def completed[Value](method: str, hyper: Mapping[str, Value]) -> dict[str, Value | int]:
    """Add a value for each hyper-parameter without a default.  The plan does not vary these."""
    fields = get_method(method).hyper
    return {**{k: 1 for k in fields._fields if k not in fields._field_defaults and k != "gamma"}, **hyper}


def by_share(method: str, points: Sequence[Mapping[str, float]]) -> list[tuple[list[int], dict[str, ArrayLike]]]:
    """Group the points by delta, since a network prices all H and tau at once.  Return their places and settings."""
    groups: dict[float, list[int]] = {}
    for place, point in enumerate(points):
        groups.setdefault(point.get("delta", 1.0), []).append(place)
    counts = [name for name in points[0] if name != "delta"]
    return [
        (places, {**completed(method, {k: np.array([points[i][k] for i in places]) for k in counts}), "delta": delta})
        for delta, places in groups.items()
    ]
