"""One choice of hyper-parameters, and its cost on a network."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from functools import cache

from verify_rates.errors import UsageError
from verify_rates.solvers.method import get_method
from verify_rates.theory._letters.told import Told
from verify_rates.theory._timeline.line import TimeLine, timeline

UNREACHED = 1e300  # steps and seconds of what never reaches the target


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
        if self.steps >= UNREACHED:
            return (
                f"{self.name}: {where}; no number of steps is proved to reach the target (a step takes "
                f"{self.seconds_per_step:.6g} s)"
            )
        cost = (
            f"{self.steps:.6g} step{'s' if self.steps > 1 else ''} of {self.seconds_per_step:.6g} s, "
            f"{self.seconds:.6g} s"
        )
        return f"{self.name}: {where}; {cost}" + (f", {1 + self.regret:.3g} times the optimum's" if self.regret else "")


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


def carried(collective: str | None, known: Mapping[str, float]) -> dict[str, str | int]:
    """The arguments ``collective`` and ``n`` for a time line."""
    if collective is None:
        return {}
    if "n" not in known:
        raise UsageError(f"the time of {collective} depends on the number of workers; give a problem or a value of n.")
    return {"collective": collective, "n": int(known["n"])}


def graphs_of(
    method: str, network: Mapping[str, float], carried: Mapping[str, str | int] = {}
) -> Callable[[Mapping[str, float]], TimeLine]:
    """A cached map from hyper-parameters to the uncompressed time line.  Compression changes only its costs."""
    fields = get_method(method).hyper
    rest = {k: 1 for k in fields._fields if k not in fields._field_defaults and k != "gamma"}

    @cache
    def made(hyper: tuple[tuple[str, float], ...]) -> TimeLine:
        return timeline(method, {**rest, **dict(hyper)}, **network, **carried, bytes_share=1.0, steps=1)

    return lambda hyper: made(tuple((k, v) for k, v in hyper.items() if k != "delta"))
