"""Find the chosen values that make a method another than its name suggests.

DGC with a momentum of 0 is plain error feedback, and FedAvg with a server rate of 16 extrapolates.  So a number that
rests on such a value names it, even where an output is too short to list all values.
"""

from collections.abc import Iterator

from verify_rates._job.experiment.caveats import Caveat, Kind
from verify_rates._job.experiment.question import LEARNING_RATES
from verify_rates._job.race.record import Parameter, Record
from verify_rates._support.lists import join_with_and
from verify_rates.solvers._epochs import EPOCHS
from verify_rates.theory._typeset.captions import format_value

NEUTRAL = (0, 1)  # a weight or a rate with such a value switches its part of the step off


def with_title(parameter: Parameter, name: str) -> str:
    """Return "the server learning rate alpha", since a problem may have an alpha too."""
    return name if parameter.title == name else f"the {parameter.title} {name}"


def _switches(value: object, other: object) -> bool:
    return value != other and (value in NEUTRAL or other in NEUTRAL)


def list_replaced_defaults(record: Record) -> list[str]:
    """Name the values that the search for a bound has changed, beside the learning rate."""
    return [
        name
        for name, value in record.checked.values.items()
        if name not in (*LEARNING_RATES, *record.given)
        and record.parameter(name).default not in (None, value)
        and not record.parameter(name).follows_sample
        and not (name == "H" and EPOCHS in record.given)
    ]


def list_surprises_of_bound(record: Record) -> list[str]:
    """Name the values of the bound that a reader would infer neither from the method nor from its tuned runs."""
    checked, replaced = record.bounded, list_replaced_defaults(record)
    of_runs = record.tuned.values if record.tuned else {}

    def is_surprise(name: str, value: object) -> bool:
        tuned = of_runs.get(name, value)
        return (
            name in replaced or _switches(value, tuned) or (record.parameter(name).has_usual_value and value != tuned)
        )

    values = {name: value for name, value in checked.values.items() if checked.has_bound and name in record.parameters}
    return [name for name, value in values.items() if name not in LEARNING_RATES and is_surprise(name, value)]


def has_bound_at_own_rate(record: Record) -> bool:
    """Return whether the bound is for another learning rate than the tuned runs."""
    of_runs = record.tuned.values if record.tuned else {}
    of_bound = record.bounded.values if record.bounded.has_bound else {}
    return any(of_runs[name] != of_bound[name] for name in of_runs.keys() & of_bound.keys() & set(LEARNING_RATES))


def list_surprises_of_tuning(record: Record) -> list[str]:
    """Name the tuned values that switch a part of the step on or off."""
    if (tuned := record.tuned) is None:
        return []
    defaults = {name: one.default for name, one in record.parameters.items() if one.default is not None}
    names = (name for name in tuned.chosen if name in defaults and name not in LEARNING_RATES)
    return [name for name in names if _switches(tuned.values[name], defaults[name])]


def find_in_values_of_bound(record: Record) -> Iterator[Caveat]:
    of_runs = record.tuned.values if record.tuned else {}
    phrases = []
    for name in list_surprises_of_bound(record):
        value = record.bounded.values[name]
        if of_runs.get(name, value) != value:
            other = f"tuned {format_value(of_runs[name])}"
        else:
            other = f"default {format_value(record.parameter(name).default)}"
        phrases.append(f"{with_title(record.parameter(name), name)} = {format_value(value)} (not the {other})")
    if phrases:
        subject = "the bound is" if record.was_tuned else "the runs and the bound are"
        yield Caveat(Kind.VALUES_OF_BOUND, f"{subject} for {join_with_and(phrases)}")
