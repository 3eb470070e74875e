"""A caption's sentences on the values of each method, with which a reader can repeat its runs."""

from collections.abc import Callable, Iterator, Sequence

import numpy as np

from verify_rates._job.pricing.number_formats import format_range
from verify_rates._job.race.changed_values import (
    list_replaced_defaults,
    list_surprises_of_bound,
    list_surprises_of_tuning,
    with_title,
)
from verify_rates._job.race.layout import Layout
from verify_rates._job.race.record import Quantities, Record, Values, split
from verify_rates._support.lists import join_with_and, shared_by_all
from verify_rates.solvers._epochs import EPOCHS
from verify_rates.theory._typeset.captions import equation, format_value, symbol_of, with_symbols

Titled = Sequence[tuple[str, str]]  # names with their titles, since the alpha of one method is not that of another


def state_values(layout: Layout, *, with_bounds: bool) -> Iterator[str]:
    records, rivals = layout.records, split(layout.records, layout.rivals).values()
    shared_details = shared_by_all([record.task.details for record in records])

    def list_details_of_place(record: Record) -> list[str]:
        of_rivals = [one.task.details for one in records if one.setting.place == record.setting.place]
        return [detail for detail in shared_by_all(of_rivals) if len(of_rivals) > 1 and detail not in shared_details]

    if of_places := _by_task(records, layout, list_details_of_place):
        yield f"The runs have {of_places}."

    def list_parts(record: Record) -> list[str]:
        stated = [*shared_details, *list_details_of_place(record)]
        details = [detail for detail in record.task.details if detail not in stated]
        graph = f"{record.graph} ({record.mixing})" if record.mixing else record.graph
        parts = [*_list_fixed_values(record), record.compressor, graph, *details]
        return [part for part in parts if part and part not in layout.name(record, layout.rivals).split(", ")]

    varies_method = "method" in records[0].setting.labels
    shared = shared_by_all(list(map(list_parts, records))) if varies_method and len(rivals) > 1 else []
    if shared:
        yield f"All methods use {join_with_and(shared)}."

    def list_fixed(record: Record) -> list[str]:
        return [part for part in list_parts(record) if part not in shared]

    clauses = {}
    for own in rivals:
        fixed, tuned = (_by_task(own, layout, parts_of) for parts_of in (list_fixed, _list_tuned_values))
        uses = ", with ".join(filter(None, [fixed, tuned and f"the tuned {tuned}"]))
        of_bound = _by_task(own, layout, _list_values_of_bound) if with_bounds else ""
        if uses or of_bound or not shared:
            ending = f"; its bound has {of_bound}" if of_bound else ""
            otherwise = "only the shared values" if shared else "its defaults"
            clauses[layout.name(own[0], layout.rivals)] = own[0].title, f"uses {uses or otherwise}{ending}"

    if len(clauses) == len(rivals) and len(set(clauses.values())) == 1:
        yield f"{' '.join(next(iter(clauses.values())))}."
        return
    for name, (title, clause) in clauses.items():
        if not varies_method:
            yield f"For {name}, {title} {clause}."
        elif name.startswith(f"{title}, "):
            yield f"{title} with {name.removeprefix(f'{title}, ')} {clause}."
        elif "method" in records[0].setting.named and " " in name and not name[0].isupper():
            yield f"The setting {name} {clause}."
        else:
            yield f"{name} {clause}."


def state_surprising_values(layout: Layout, *, with_bounds: bool, is_table: bool) -> Iterator[str]:
    """A short caption has only the values that change a method, as one range over all its settings.

    Each gets its title once.  A table has those of its bounds beside them, so its caption need only name the symbols.
    """
    of_method = ("method",) if "method" in layout.varied else ()
    bounded = [one for one in layout.records if one.checked.has_bound and (with_bounds or not one.was_tuned)]
    of_tuning = _by_title(layout.records, list_surprises_of_tuning)
    yield from _state_tuned_surprises(layout, of_method, _by_title(bounded, list_surprises_of_bound))
    for own in split(bounded, of_method).values():
        of_bound, values = _by_title(own, list_surprises_of_bound), [one.checked.values for one in own]
        is_named = set(of_bound) <= set(of_tuning)
        if of_bound and not (is_named and is_table and all(one.has_comparable_bound for one in own)):
            listed = join_with_and(
                f"{name if is_named else with_title(own[0].parameter(name), name)} = {_write_range(values, name)}"
                for name, _ in of_bound
            )
            owners = "bounds" if own[0].was_tuned else "runs and the bounds"
            yield f"For {layout.name(own[0], of_method)}, the {owners} have {with_symbols(listed)}."


def _by_title(records: Sequence[Record], names_of: Callable[[Record], list[str]]) -> Titled:
    return list(dict.fromkeys((name, one.parameter(name).title) for one in records for name in names_of(one)))


def _state_tuned_surprises(layout: Layout, of_method: Quantities, of_bounds: Titled) -> Iterator[str]:
    """Each value is named once, with all methods that tune it.  The ranges of several are left to the set-up."""
    records, by_subject = layout.records, dict[str, list[str]]()
    surprises = _by_title(records, list_surprises_of_tuning)
    for name, title in surprises:
        own = [one for one in records if one.tuned and name in one.tuned.chosen and one.parameter(name).title == title]
        methods = [layout.name(first, of_method) for first, *_ in split(own, of_method).values()]
        subject = "all methods" if len(methods) == layout.count(of_method) > 1 else join_with_and(methods)
        symbol = f" {symbol_of(name)}" if (name, title) in of_bounds and name != title else ""
        values = list(map(_values_of_runs, own))
        differ = len({_write_range([one], name) for one in values}) > 1
        numbers = "" if len(surprises) > 1 and differ else f" ({_write_range(values, name)})"
        by_subject.setdefault(subject, []).append(title + symbol + numbers)
    if clauses := [f"the {join_with_and(values)} of {subject}" for subject, values in by_subject.items()]:
        yield f"Tuning includes {', and '.join(clauses)}."


def _write_range(settings: Sequence[Values], name: str) -> str:
    return format_range([float(value) for one in settings for value in np.ravel(one[name])], format_value)


def _by_task(own: Sequence[Record], layout: Layout, parts_of: Callable[[Record], list[str]]) -> str:
    """Join the parts of one rival.  If they differ between its tasks, each version names its task."""
    tasks = layout.without([*layout.rivals, *own[0].setting.of_costs])
    texts = {layout.name(record, tasks): join_with_and(parts_of(record)) for record in own}
    if len(set(texts.values())) == 1:
        return next(iter(texts.values()))
    return ", or ".join(f"{text} ({task})" for task, text in texts.items() if text)


def _values_of_runs(record: Record) -> Values:
    return (record.tuned and record.tuned.values) or record.checked.values


def _list_fixed_values(record: Record) -> Iterator[str]:
    """A schedule stays the formula that was typed.  A default that only switches a part of the step off is left out."""
    chosen = record.tuned.chosen if record.tuned else ()
    replaced = () if record.tuned and record.tuned.values else list_replaced_defaults(record)
    for name, value in _values_of_runs(record).items():
        parameter = record.parameter(name)
        is_off = value == 0 or (value == 1 and parameter.is_count) or parameter.follows_sample
        is_off |= name == "H" and EPOCHS in record.given  # it is only the largest worker's
        if name == "warm" and is_off and name not in record.given:  # readers may assume a warm one
            yield "a cold start"
        elif name not in chosen and (name in (*record.given, *replaced) or not is_off):
            typed = record.given.get(name)
            yield equation(name, typed if isinstance(typed, str) and isinstance(value, list) else value)


def _list_tuned_values(record: Record) -> list[str]:
    phrases = []
    for name in record.tuned.chosen if record.tuned else ():
        title, value = record.parameter(name).title, equation(name, _values_of_runs(record)[name])
        if name == "gamma" and record.tuned and record.tuned.schedule:
            value = equation(name, record.tuned.schedule.replace(name, format_value(record.tuned.values[name])))
        phrases.append(value if title == name else f"{title} {value}")
    return phrases


def _list_values_of_bound(record: Record) -> list[str]:
    if not (record.checked.has_bound and record.checked.measure == record.measure):
        return []
    of_runs = _values_of_runs(record)
    return [equation(name, value) for name, value in record.checked.values.items() if value != of_runs.get(name)]
