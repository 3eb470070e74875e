"""The record of an experiment.  It reads and checks what a user types, and runs nothing."""

from __future__ import annotations

import copy
import dataclasses
import re
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import KW_ONLY, dataclass, field
from functools import cached_property
from typing import TypeVar, cast

import numpy as np

from verify_rates._arguments.spellings import (
    has_values,
    read_delta,
    read_target,
    sparsifier_at,
    split_method,
    unpack_method,
)
from verify_rates._support import views
from verify_rates._support.lazy_imports import later
from verify_rates.errors import UsageError, found, nearest, whole
from verify_rates.problems import get_problem
from verify_rates.problems._gradient_accumulation import accumulated, batches_of_full_pass, is_noisy, with_full_passes
from verify_rates.problems.base import Family
from verify_rates.solvers._engine.preparation import Delays, Measures
from verify_rates.solvers._learning_rate import with_gamma
from verify_rates.solvers.method import Method, get_method
from verify_rates.solvers.oracle import Oracle

with later():
    from verify_rates._pricing import run_seconds

FULL_PASS = "full"
ARRIVALS = ("lasting", "first")
LEARNING_RATES = ("gamma", "lr")
Value = TypeVar("Value")


class Frozen(Mapping[str, Value]):
    """A dict that cannot change.  Unlike Python's own proxy, it can be copied and pickled."""

    def __init__(self, values: Mapping[str, Value]) -> None:
        self._values = dict(values)

    def __getitem__(self, name: str) -> Value:
        value = self._values[name]
        return copy.copy(value) if isinstance(value, list) else value

    def __iter__(self) -> Iterator[str]:
        return iter(self._values)

    def __len__(self) -> int:
        return len(self._values)

    def __repr__(self) -> str:
        return repr(self._values)


@dataclass(frozen=True, eq=False, repr=False)
class Experiment(views._Experiment):
    """A method on a problem and a network, as one record that cannot change.

    ``simulate``, ``guarantee``, ``rate``, ``timeline``, ``traffic`` and ``compare`` take it in place of a method.  The
    results of ``simulate``, ``guarantee`` and ``compare`` have it as ``experiment``, with all that they have chosen.

    Parameters
    ----------
    method : a method, its name, or a text such as "dd_ef_sgd(tau=2, delta=0.1)".
    problem : a problem, or a text such as "logistic(data=a9a, lam=L/10000, batch=8)".
    hyper : further hyper-parameters, such as ``{"lr": "1/L"}``.  ``guarantee`` chooses a missing learning rate.
    compressor, topology, sampled, delays, x0 : as for :func:`verify_rates.simulate`.
    workers : their number, if the problem is a text.
    accumulate : the batches in each gradient, which multiply its time.  "full" is one pass over all samples.
    steps, seeds : ``guarantee`` chooses missing steps.  There is one seed, or 8 if it chooses a setting of random runs.
    seed, every, until, engine, dtype : as for :func:`verify_rates.simulate`.
    network : a dict of ``latency``, ``bandwidth``, ``compute``, ``size`` and the other options of a network, with the
        defaults of :func:`verify_rates.compare`.  Without one, nothing is timed.
    measure : the error, by default that of ``simulate``.  Of several, the first is timed.
    target : the fraction of the first error to which runs and bounds are timed, as 0.01 or "1%".
    arrival : "lasting" counts the rounds until the runs' mean stays at the target to their end.  With "first", as in
        ``compare``, it need only stay there on average for half as long again.

    Returns
    -------
    The record, with these arguments as its attributes.  ``replace`` makes a copy with other values.

    Examples
    --------
    >>> import verify_rates as vr
    >>> e = vr.Experiment("local_sgd(H=2)", "quadratic(mu=1)", {"lr": 0.5}, steps=8, network={"latency": "1s"})
    >>> times = vr.simulate(e.replace(target="1%")).time_to()
    >>> times["simulated_steps"], round(times["simulated_seconds"], 2)
    (4, 2.12)
    """

    method: str | Method
    problem: str | Oracle
    hyper: Mapping[str, object] = field(default_factory=dict)
    _: KW_ONLY
    compressor: object = None
    topology: object = None
    workers: int | None = None
    sampled: int | None = None
    delays: Delays = None
    accumulate: int | str = 1
    x0: Sequence[float] | np.ndarray | None = None
    steps: int | None = None
    seeds: int | Sequence[int] | None = None
    seed: int = 0
    every: int | None = None
    until: float | None = None
    engine: object = "auto"
    dtype: object = None
    network: Mapping[str, object] | None = None
    measure: Measures | None = None
    target: float | str = 0.1
    arrival: str = "lasting"
    # The names whose values the tool has chosen.  It may choose them again, but never those of the user.
    _chosen: frozenset[str] = field(default=frozenset(), init=False)

    def __post_init__(self) -> None:
        read = vars(self)
        if not isinstance(self.hyper, Mapping | None):
            raise UsageError(f"hyper is a dict such as {{'lr': 0.1}}, not a {type(self.hyper).__name__}.")
        if has_values(self.method):
            unpack_method(read)
        read["method"] = method = get_method(self.method)
        hyper = {name: copy.copy(value) for name, value in with_gamma(method, self.hyper or {}).items()}
        for name in sorted(hyper.keys() - set(method.hyper._fields)):
            raise nearest(name, method.hyper._fields, f"hyper-parameter of {method.name}")
        read["hyper"] = Frozen({name: value for name, value in hyper.items() if value is not None})

        read["problem"] = _with_workers(self.problem, self.workers)
        read |= {"workers": self._problem.n, "network": read_network(self.network), "target": read_target(self.target)}
        if isinstance(self.compressor, type):  # as vr.compressor returns it
            read["compressor"] = getattr(self.compressor, "name", self.compressor)
        read_delta(read, self._problem.d)
        read["arrival"] = found(self.arrival, ARRIVALS, "arrival")
        read["steps"] = None if self.steps is None else whole(self.steps, "steps", 1)
        read |= {name: tuple(read[name]) for name in ("seeds", "measure") if isinstance(read[name], list)}
        if self.x0 is not None:
            try:
                read["x0"] = np.array(self.x0, dtype=float)
            except (TypeError, ValueError):
                raise UsageError(f"x0 must be a vector of {self._problem.d} numbers.") from None
            read["x0"].flags.writeable = False
        if self._batches > 1 and not is_noisy(self._problem):
            raise UsageError("accumulate needs noisy gradients; give the problem a batch, or leave accumulate out.")

    def replace(self, **changes: object) -> Experiment:
        """Return a copy with other values: of its attributes, hyper-parameters, network, or ``delta``.

        ``lr=None`` leaves the learning rate open again, and with it a number of steps that the tool has chosen.
        """
        attributes = [one.name for one in dataclasses.fields(self) if one.init]
        named = changes.keys() - set(self._method.hyper._fields)  # a hyper-parameter may be called `every`
        own: dict = {name: changes.pop(name) for name in attributes if name in named}
        if "method" in own and "hyper" not in own:  # only the user's values carry over, unless the text has new ones
            name, typed = split_method(own["method"]) if has_values(own["method"]) else (own["method"], {})
            dropped = self._chosen.union(with_gamma(name, typed))
            own["hyper"] = {name: value for name, value in self.hyper.items() if name not in dropped}
        if "problem" in own and (not isinstance(own["problem"], str) or re.search(r"\bn ?=", own["problem"])):
            own.setdefault("workers", None)
        other = dataclasses.replace(self, **own)

        method = other._method
        changes = with_gamma(method, changes)
        hyper = {name: changes.pop(name) for name in list(changes) if name in method.hyper._fields}
        inner: dict = {"hyper": {**other.hyper, **hyper}}
        if link := {name: changes.pop(name) for name in list(changes) if name in run_seconds.NETWORK_OPTIONS}:
            inner["network"] = {**(other.network or {}), **link}
        if "delta" in changes:
            inner["compressor"] = sparsifier_at(changes.pop("delta"), other.compressor, method, other._problem.d)
        for name in changes:
            known = [*method.hyper._fields, *attributes, "delta", "latency", "bandwidth", "compute", "size"]
            raise nearest(name, known, "setting of this experiment")

        chosen = self._chosen - {*own, *hyper, *(self.hyper if "hyper" in own else ())}
        other = dataclasses.replace(other, **inner)._with_choices(chosen)
        return other._without_chosen_length() if other._open_rate else other

    def _with_choices(self, names: frozenset[str] | set[str]) -> Experiment:
        """Note that the tool has chosen the values of these names."""
        other = copy.copy(self)
        vars(other)["_chosen"] = self._chosen | names
        return other

    def _without_chosen_length(self) -> Experiment:
        opened: dict = dict.fromkeys(self._chosen & {"steps", "every", "until"})
        return dataclasses.replace(self, **opened)._with_choices(self._chosen - set(opened))

    @property
    def _method(self) -> Method:
        return cast(Method, self.method)

    @property
    def _problem(self) -> Oracle:
        return cast(Oracle, self.problem)

    @property
    def _open_rate(self) -> str | None:
        """The name of the learning rate, if the method needs one and has none."""
        hyper = self._method.hyper
        missing = set(hyper._fields) - {*self.hyper, *hyper._field_defaults}
        return next((name for name in LEARNING_RATES if name in missing), None)

    @property
    def _batches(self) -> int:
        """The batches whose time a gradient takes."""
        if self.accumulate != FULL_PASS:
            return whole(self.accumulate, "accumulate", 1)
        if np.isinf(count := batches_of_full_pass(self._problem)):
            raise UsageError(f"{self._problem.name} draws no batches that a full pass could replace; give a number.")
        return int(count)

    @cached_property
    def _problem_as_run(self) -> Oracle:
        if self.accumulate == FULL_PASS:
            return with_full_passes(self._problem)
        return accumulated(self._problem, self._batches)

    def __repr__(self) -> str:
        shown = {"hyper": {name: _shortened(value) for name, value in self.hyper.items()}}
        for one in dataclasses.fields(self):
            value = getattr(self, one.name)
            if one.init and one.kw_only and repr(value) != repr(one.default):
                shown[one.name] = value
        values = ", ".join(f"{name}={_shortened(value)!r}" for name, value in shown.items())
        return f"<Experiment {self._method.name} on {self._problem.name}: {values}>"


def _shortened(value: object) -> object:
    return f"{len(value)} values" if isinstance(value, list | np.ndarray) else value


def _with_workers(problem: str | Oracle, workers: int | None) -> Oracle:
    """Make the problem.  One of ours that exists already is made again for another number of workers."""
    if workers is None or workers == getattr(problem, "n", None):
        # To check an object would compute its constants, which a plain run may not need.
        return problem if hasattr(problem, "grads") and not isinstance(problem, str) else get_problem(problem)
    if isinstance(problem, Family):
        return get_problem(**problem.describe() | {"n": workers})
    return get_problem(problem, n=workers)


def read_network(network: object) -> Frozen[object] | None:
    if network is None:
        return None
    if not isinstance(network, Mapping):
        raise UsageError(f"network is a dict of latency, bandwidth, compute and size, not a {type(network).__name__}.")
    for name in sorted(network.keys() - run_seconds.NETWORK_OPTIONS):
        raise nearest(name, run_seconds.NETWORK_OPTIONS, "option of a network")
    return Frozen({name: value for name, value in network.items() if value is not None})
