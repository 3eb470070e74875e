"""Say each remark once, with the names of the settings that it is about.

Remarks that differ only in their numbers count as one, in which each number becomes a range.
"""

import itertools
import re
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence

from verify_rates._job.experiment.caveats import Caveat, Kind
from verify_rates._job.race.position import Place, short_name
from verify_rates._job.race.record import Quantities, Record, split
from verify_rates._support.lists import either, grouped, join_with_and

Naming = Callable[[Record, Quantities], str]
NUMBER = re.compile(r"(?<![\w.:=(/^-])(-?\d+(?:,\d{3})*(?:\.\d+)?(?:e[-+]\d+)?)(?![\w/]|\.\d)")  # in no name or formula


def name_as_typed(record: Record, quantities: Quantities) -> str:
    return short_name(" ".join(record.setting.labels[name] for name in quantities))


def name_some(meant: Sequence[Record], records: Sequence[Record], naming: Naming = name_as_typed) -> str:
    """Name these settings by the fewest quantities that pick them out; nothing if they are all.

    So a remark that holds on all networks names no network.
    """
    names, varied = {one.setting.name for one in meant}, tuple(records[0].setting.labels)
    if not (others := [one for one in records if one.setting.name not in names]):
        return ""
    options = (some for size in range(len(varied)) for some in itertools.combinations(varied, size + 1))
    quantities = next(some for some in options if split(meant, some).keys().isdisjoint(split(others, some)))
    if len(quantities) == 1 or len(split(meant, quantities)) == 1:
        return _join_values([naming(own[0], quantities) for own in split(meant, quantities).values()], join_with_and)
    by_rest: dict[str, list[str]] = {}
    for own in split(meant, quantities[:1]).values():
        rest = _join_values([naming(one, quantities[1:]) for one in own], either)
        by_rest.setdefault(rest, []).append(naming(own[0], quantities[:1]))
    return ", and ".join(
        f"{_join_values(first, join_with_and)}{', each' if len(first) > 1 else ''} with {rest}"
        for rest, first in by_rest.items()
    )


def _join_values(names: Sequence[str], join: Callable[[Iterable[str]], str]) -> str:
    """Write "H=1 and 4" for "H=1 and H=4", and "2 or 4 workers" likewise."""
    first, *others = names = list(dict.fromkeys(names))
    if all(re.fullmatch(r"\d+ workers", name) for name in names):
        return f"{join(name.removesuffix(' workers') for name in names)} workers"
    start = re.fullmatch(r"(\S+ ?= ?)[^ =]+", first)
    return join([first, *(name.removeprefix(start[1]) if start else name for name in others)])


def with_subjects[Remark](
    records: Sequence[Record], remarks_of: Callable[[Record], Iterable[Remark]], naming: Naming = name_as_typed
) -> Iterator[tuple[Remark, str]]:
    """Yield each remark with its subject, which is empty if all settings have it."""
    remarks = [list(remarks_of(record)) for record in records]
    for remark in dict.fromkeys(one for own in remarks for one in own):
        meant = [record for record, own in zip(records, remarks, strict=True) if remark in own]
        yield remark, name_some(meant, records, naming)


def merge_numbers(texts: Iterable[str]) -> dict[str, str]:
    """Return for each text the one that stands for all of its kind.

    >>> merge_numbers(["cut at 1,200 steps", "cut at 80 steps", "top-2 fails"])["cut at 80 steps"]
    'cut at 80 to 1,200 steps'
    """
    kinds = grouped(dict.fromkeys(texts), lambda text: tuple(NUMBER.split(text)[::2]))
    merged: dict[str, str] = {}
    for words, own in kinds.items():
        columns = zip(*map(NUMBER.findall, own), strict=True)
        ends = [sorted(numbers, key=lambda number: float(number.replace(",", ""))) for numbers in columns]
        ranges = [" to ".join(dict.fromkeys([numbers[0], numbers[-1]])) for numbers in ends]
        has_range = " to " in words  # "1 to 2 to 5" would say nothing
        text = "".join(itertools.chain(*zip(words, [*ranges, ""], strict=True)))
        merged |= {one: one if has_range else text for one in own}
    return merged


def merge_caveats(
    records: Sequence[Record], caveats_of: Callable[[Record], Iterable[Caveat]]
) -> dict[str, list[Caveat]]:
    """Return the caveats of each setting, with one wording for all that differ only in their numbers."""
    own = {record.setting.name: list(caveats_of(record)) for record in records}
    merged = merge_numbers(f"{one.fact}\0{one.advice}" for caveats in own.values() for one in caveats)

    def reword(caveat: Caveat) -> Caveat:
        if caveat.kind is Kind.DATA:  # its numbers may name columns or workers
            return caveat
        fact, advice = merged[f"{caveat.fact}\0{caveat.advice}"].split("\0")
        return Caveat(caveat.kind, fact, advice, caveat.is_warning)

    return {name: list(map(reword, caveats)) for name, caveats in own.items()}


def as_sentence(clause: str) -> str:
    clause = clause.removesuffix(".")
    begins_with_symbol = re.match(r"\w+ = ", clause)
    return f"Here {clause}." if begins_with_symbol else f"{clause[0].upper()}{clause[1:]}."


def as_clause(text: str) -> str:
    """A first word such as "SGD" or "L" keeps its capitals."""
    first, space, rest = text.partition(" ")
    return f"{first.lower() if first.istitle() and first[1:] else first}{space}{rest}"


def say_once(records: Sequence[Record], clauses_of: Callable[[Record], Iterable[str]]) -> list[str]:
    return [
        f"{subject}: {clause.removesuffix('.')}." if subject else as_sentence(clause)
        for clause, subject in with_subjects(records, clauses_of)
    ]


def say_caveats(records: Sequence[Record], kinds: Iterable[Kind] = Kind, said: str = "") -> list[str]:
    """Return the caveats of these kinds as sentences, the warnings first.  One has been ``said`` already."""
    wanted, sentences = set(kinds), []
    found = with_subjects(records, lambda record: record.caveats)
    for caveat, subject in sorted(found, key=lambda pair: not pair[0].is_warning):
        if caveat.kind not in wanted or f"{caveat.text}." == said:
            continue
        opening = f"Warning for {subject}" if caveat.is_warning else subject
        fact = as_clause(caveat.fact) if caveat.kind is Kind.SECONDS else caveat.fact  # others may begin with a name
        sentences.append(f"{opening}: {fact}{caveat.advice}." if subject else as_sentence(caveat.text))
    return sentences


def in_order(groups: Mapping[Place, Sequence[Record]]) -> list[Place]:
    """Sort the places by their numbers, so that a range of them means what it says."""
    return sorted(groups, key=lambda place: [groups[place][0].setting.number(name) or 0 for name, _ in place])


def is_box(some: Collection[Place], places: Sequence[Place]) -> bool:
    """Return whether no other place is a combination of their values, so that these values name them."""
    values = {pair for place in some for pair in place}
    return all(place in some for place in places if values.issuperset(place))


def name_places(some: Collection[Place], places: Sequence[Place]) -> str:
    """Return a phrase such as " at latency=10ms to 1s"; nothing for all.  Those that form no box are only counted."""
    if len(some) == len(places):
        return ""
    if not is_box(some, places):
        return f" in {len(some)} of {len(places)} cases"
    spans = []
    for meant, every in zip(zip(*some, strict=True), zip(*places, strict=True), strict=True):
        order = list(dict.fromkeys(every))
        indices = [index for index, pair in enumerate(order) if pair in meant]
        values = [order[index][1] for index in indices]
        is_range = 2 < len(values) == indices[-1] - indices[0] + 1 and all(value[0].isdigit() for value in values)
        if len(values) < len(order):
            spans.append(f"{order[0][0]}={f'{values[0]} to {values[-1]}' if is_range else join_with_and(values)}")
    return f" at {', '.join(spans)}"
