"""The one question that every entry point reads.  The runs, the tuner, the proofs and the prices all take it.

An ``Experiment`` is its public face, and keeps what the user has typed.  The question has the objects behind those
words, and tells the user's values from those that the tool has chosen or may still choose.
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from functools import cached_property, partial
from typing import NamedTuple

import numpy as np

from verify_rates._job.experiment.problem_changes import made_once
from verify_rates._support.lazy_imports import later
from verify_rates.errors import UsageError, whole
from verify_rates.problems._gradient_accumulation import accumulated, batches_of_full_pass, with_full_passes
from verify_rates.solvers._losses import rises
from verify_rates.solvers._start_and_rounds import possible_words
from verify_rates.solvers.method import Method
from verify_rates.solvers.oracle import Oracle

with later():
    from verify_rates._job.pricing.network import mean_seconds, rule_of
    from verify_rates._job.pricing.wire import wire_dtype_of

FULL_PASS = "full"
LEARNING_RATES = ("gamma", "lr")


class Goal(NamedTuple):
    """What is timed: the first measure, if one is named, and its target, which the user may have given."""

    measure: object
    target: float
    is_given: bool

    @property
    def is_accuracy(self) -> bool:
        return rises(self.measure)


@dataclass(frozen=True, eq=False, kw_only=True)
class Question:
    """A method on a problem, with a goal.

    Attributes
    ----------
    problem : as the package reads it, while an experiment shows the user's own object.
    values : the hyper-parameters, with their formulas such as "1/L".
    given : the names of the hyper-parameters and options that the user has set.  Their values never change.
    chosen : those that the tool has set.  It may choose them again.
    run_options : the arguments of the engine that all runs share, tuned or not.
    x0 : empty for the problem's own start.
    """

    method: Method
    problem: Oracle
    values: Mapping[str, object]
    given: frozenset[str]
    chosen: frozenset[str]
    accumulate: int | str
    goal: Goal
    run_options: Mapping[str, object]
    compressor: object
    x0: tuple[float, ...]
    seeds: int | Sequence[int] | None
    seed: int
    network: Mapping[str, object] | None

    @property
    def own_values(self) -> dict[str, object]:
        """The user's hyper-parameters."""
        return {name: value for name, value in self.values.items() if name not in self.chosen}

    @property
    def open_names(self) -> set[str]:
        """The hyper-parameters that have no value yet, beside a default."""
        return set(self.method.hyper._fields) - self.values.keys()

    @property
    def open_rate(self) -> str | None:
        """The name of the learning rate, if the method needs one and has none."""
        missing = self.open_names - self.method.hyper._field_defaults.keys()
        return next((name for name in LEARNING_RATES if name in missing), None)

    @property
    def batches(self) -> int:
        """The batches whose time a gradient takes."""
        if self.accumulate != FULL_PASS:
            return whole(self.accumulate, "accumulate", 1)
        if np.isinf(count := batches_of_full_pass(self.problem)):
            raise UsageError(f"{self.problem.name} draws no batches that a full pass could replace; give a number.")
        return int(count)

    @cached_property
    def problem_as_run(self) -> Oracle:
        if self.accumulate == FULL_PASS:
            return made_once(partial(with_full_passes, self.problem), self.problem, FULL_PASS)
        return made_once(partial(accumulated, self.problem, self.batches), self.problem, self.batches)

    def engine_options(self, method: Method, batches: int) -> dict[str, object]:
        """Return the ``run_options``, and what the network adds to them for a method with so many batches."""
        options = dict(self.run_options)
        if self.network is None:
            return options
        if wire_dtype := wire_dtype_of(self.network):
            options["wire_dtype"] = wire_dtype
        if "own_seconds" in possible_words(method):
            options["speeds"] = mean_seconds(self.network, self.problem.n, batches)
        return options

    @cached_property
    def rule(self) -> Mapping[str, object]:
        """The network's options on who takes part in a round."""
        return {} if self.network is None else rule_of(self.network)

    @property
    def speeds(self) -> object:
        """The mean seconds of each worker's gradient, if the step reads them."""
        return self.engine_options(self.method, self.batches).get("speeds", ())
