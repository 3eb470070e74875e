"""Turn experiments among the methods of a comparison into its arguments.

Each experiment fixes the values and the compressor of its own method.  All else is one question, on which the
experiments and the other arguments must agree.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping, Sequence
from contextlib import suppress
from typing import cast

import numpy as np

from verify_rates._experiment.parts import as_run, comparable
from verify_rates._experiment.record import FULL_PASS, Experiment, in_numbers
from verify_rates._experiment.runs import usual_number
from verify_rates._pricing.axes import READERS
from verify_rates._pricing.run_seconds import as_given, with_defaults, without_defaults
from verify_rates._tuning.question.entries import DELAY, MethodSpec, read_entry
from verify_rates._tuning.question.task import gradient_spread
from verify_rates.errors import UsageError
from verify_rates.problems._digest import fingerprint_of
from verify_rates.problems._gradient_accumulation import is_noisy
from verify_rates.solvers._losses import prefers_held_out
from verify_rates.solvers.oracle import Oracle

SHARED = ("sampled", "accumulate", "seeds", "seed", "target", "x0", "delays", "dtype")
UNITS = READERS | dict.fromkeys(("compute", "encode"), READERS["latency"])
MIN_SEEDS = 3  # of a comparison; one seed is the default of simulate, and gives no interval


def read_experiments(methods: Sequence[object], given: dict, arguments: Collection[str]) -> dict[str, object]:
    """Return the ``given`` arguments with those of the experiments.  ``arguments`` are all that compare has."""
    tuned = {"accumulate"} & given.keys()  # None asks for tuning, in place of an experiment's default
    given = {name: value for name, value in given.items() if value is not None}
    over = given["over"] if isinstance(given.get("over"), Mapping) else {}
    replaced = {*over, *(["target", "measure"] if given.keys() & {"loss", "budget"} else [])}
    merged = dict(given)
    for experiment in (one for one in methods if isinstance(one, Experiment)):
        for name, value in _question_of(experiment, left_to_call={*given, *tuned, *replaced}).items():
            if name in over or (value is None and name not in arguments):
                continue
            if name not in arguments or (name == "accumulate" and value == FULL_PASS):
                raise UsageError(f"compare cannot give this {name} to all methods; leave it out of the experiment.")
            if _identify(name, merged.setdefault(name, value)) != _identify(name, value):
                raise UsageError(f"the experiments and arguments differ in their {name}; a comparison needs one.")
    return merged | {"methods": [_as_method(one, over) if isinstance(one, Experiment) else one for one in methods]}


def warn_of_tuned_values(experiment: Experiment) -> Iterator[str]:
    """Name the user's values that tuning replaces."""
    values = {name: getattr(experiment, name) for name in ("steps", "every", "until")}
    values |= {"gamma": experiment.hyper.get("gamma"), "seeds": _has_few_seeds(experiment) or None}
    if names := [name for name, value in values.items() if value is not None and name not in experiment._chosen]:
        yield f"Warning: compare has chosen these settings of {experiment._method.name} anew: {', '.join(names)}"


def warn_of_defaults(experiments: Sequence[Experiment], given: Mapping[str, object]) -> Iterator[str]:
    """Name an experiment's defaults that differ from those for mere names, unless the call has ``given`` its own."""
    has_one_batch = any(
        one.accumulate == 1 and "accumulate" not in one._chosen and is_noisy(one._problem) for one in experiments
    )
    if has_one_batch and "accumulate" not in given:
        yield "Warning: a gradient has one batch, as in the experiment; with accumulate=None, another method may win"

    has_goal = any(given.get(name) is not None for name in ("target", "loss", "budget"))
    if not has_goal and all(one.target == Experiment.target for one in experiments):
        yield "Warning: the experiment's target of 10 % is loose; with target='1%', another method may win"

    if any(one.arrival != "first" for one in experiments):
        yield (
            "Warning: compare gives the time until the error first reaches the target (arrival='first'); "
            "the experiment asks when it stays there, which may be later"
        )

    varied = over if isinstance(over := given.get("over"), Mapping) else {}
    for one in experiments:
        method, own = one._method, {*(one.hyper.keys() - one._chosen), *varied, *one._method.tuned}
        defaults = {name: value for name, value in method.hyper._field_defaults.items() if name not in own}
        numbers = {name: usual_number(one, value) for name, value in method.usual.items() if name in defaults}
        for name in (name for name, value in defaults.items() if numbers.get(name, value) != value):
            usual = f"its usual {name} = {method.usual[name]}"
            yield f"Warning: compare gives {method.name} {usual}, where simulate takes {defaults[name]:g}"


def _has_few_seeds(experiment: Experiment) -> bool:
    return experiment.seeds in range(MIN_SEEDS)


def _question_of(experiment: Experiment, left_to_call: Collection[str]) -> dict[str, object]:
    """Return what it must share with its rivals.  Its mere defaults yield to the arguments of the call."""
    values = {name: getattr(experiment, name) for name in SHARED if name not in experiment._chosen}
    if experiment.seeds is None or _has_few_seeds(experiment):
        values.pop("seeds", None)
    own = {name: value for name, value in values.items() if repr(value) != repr(getattr(Experiment, name))}
    if experiment.network is not None:
        values |= {"collective": None, "encode": 0.0, "link": "fifo", "trace": None, "relative_bandwidth": None}
        values |= as_given(with_defaults(experiment.network, experiment._problem))
        own |= without_defaults(experiment.network)
    values["measure"] = "held_out_loss" if prefers_held_out(experiment._problem) else "function_gap"  # as in simulate
    if experiment.measure is not None:  # compare itself sees that a task is an allocation
        place = values if "measure" in experiment._chosen else own
        place["measure"] = None if experiment.measure is gradient_spread else experiment.measure
    if experiment.topology is not None:
        own["topology"] = as_run(experiment.topology)
    if experiment.engine != "auto":
        own["engine"] = experiment.engine
    own["problem"] = experiment.problem
    return {name: value for name, value in values.items() if name not in left_to_call} | own


def _identify(name: str, value: object) -> object:
    """Return what equal values of an argument share, however they are spelt."""
    if name == "problem" and not isinstance(value, str):
        return fingerprint_of(cast(Oracle, value)) or id(value)
    with suppress(UsageError):  # a range or a distribution
        if name in UNITS and isinstance(value, str | int | float):
            return UNITS[name](value, name)
    return comparable(value)


def _as_method(experiment: Experiment, over: Collection[str]) -> MethodSpec:
    method = experiment._method
    left_out = {"gamma", *over, *(experiment._chosen - {"lr"})}
    given = {name: value for name, value in experiment.hyper.items() if name not in left_out}
    values: dict = in_numbers(experiment, given)
    if any(map(np.ndim, values.values())):
        raise UsageError(f"compare needs constant values, and the experiment gives {method.name} a schedule.")
    # A value that the comparison would take anyway stays out of the method's name.
    usual = {**method.hyper._field_defaults, **method.usual}
    unusual = {name: value for name, value in values.items() if value != usual.get(name)}
    tuned = {setting.name for setting in read_entry((method, unusual)).settings} | {DELAY, *method.tuned}
    values = {name: value for name, value in values.items() if name in unusual or name in tuned}
    is_open = experiment.compressor is None or "compressor" in over
    return method, values if is_open else values | {"compressor": as_run(experiment.compressor)}
