"""Say each remark once, with the names of the settings that it is about."""

from __future__ import annotations

import re
from collections.abc import Callable, Iterable, Iterator, Sequence
from typing import TypeVar

from verify_rates._experiment.caveats import Kind
from verify_rates._guarantees.grid import short_name
from verify_rates._guarantees.sweep.record import Record
from verify_rates._support.lists import join_with_and

Remark = TypeVar("Remark")
Naming = Callable[[Record], str]


def name_of_rival(record: Record) -> str:
    return record.setting.name_of_rival


AS_TYPED: Sequence[Naming] = (
    name_of_rival,
    lambda record: " ".join(record.setting.labels[name] for name, _ in record.setting.place),
    lambda record: short_name(record.setting.name_of_runs),
    lambda record: short_name(record.setting.name),
)


def with_subjects(
    records: Sequence[Record], remarks_of: Callable[[Record], Iterable[Remark]], namings: Sequence[Naming] = AS_TYPED
) -> Iterator[tuple[Remark, str]]:
    """Yield each remark with its subject, which is empty if all settings have it.

    The first of the ``namings`` that picks out exactly these settings is taken.  So a remark that holds on all networks
    names no network.
    """
    remarks = [list(remarks_of(record)) for record in records]
    for remark in dict.fromkeys(one for own in remarks for one in own):
        meant = [record for record, own in zip(records, remarks, strict=True) if remark in own]
        others = [record for record, own in zip(records, remarks, strict=True) if remark not in own]
        naming = next((one for one in namings if set(map(one, meant)).isdisjoint(map(one, others))), namings[-1])
        yield remark, join_with_and(dict.fromkeys(map(naming, meant))) if others else ""


def as_sentence(clause: str) -> str:
    clause = clause.removesuffix(".")
    begins_with_symbol = re.match(r"\w+ = ", clause)
    return f"Here {clause}." if begins_with_symbol else f"{clause[0].upper()}{clause[1:]}."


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
        sentences.append(f"{opening}: {caveat.fact}{caveat.advice}." if subject else as_sentence(caveat.text))
    return sentences


def shared_by_all(lists: Sequence[Sequence[str]]) -> list[str]:
    return [item for item in lists[0] if all(item in other for other in lists)]
