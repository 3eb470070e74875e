"""Measure with more seeds wherever the first place is open.

It is open if distant times have overlapping intervals, or if a contender's interval spans more than a factor of 2.  One
run after another gets twice the seeds, the most uncertain first, until the place is decided.  If that is not enough,
they get four times the seeds.  Nothing is tuned again, and the earlier seeds stay among them.

An ``Entrant`` is one method on one problem.  It has a ``Study`` for each range of networks, with a ``Point`` for
each network.  There ``tuned`` is the measured seconds, and ``tuned_low`` and ``tuned_high`` are their 95 % interval.  A
contender is a method that the runs do not show to be slower than the fastest.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from typing import NamedTuple, cast

from verify_rates._compare.answer.comparison import as_data, study_from_data
from verify_rates._compare.answer.result import Point, Study
from verify_rates._compare.work import divide_cores, run_in_processes, studies_key
from verify_rates._pricing.axes import Link
from verify_rates._support.lazy_imports import later
from verify_rates._support.progress import doing
from verify_rates._tuning.ranking import SEED_FACTORS, most_uncertain
from verify_rates._tuning.runs.entrant import Entrant

with later():
    from verify_rates._compare.study import StudyBuilder


class _Slot(NamedTuple):
    """One measured time: the index of its entrant, and its network."""

    entrant: int
    link: Link


class _Request(NamedTuple):
    """The studies of an entrant, and the networks on which they get so many seeds."""

    entrant: Entrant
    studies: list[Study]
    links: list[Link]
    seeds: int


def add_seeds_where_open(
    entrants: Sequence[Entrant], first_results: Sequence[list[Study]], jobs: int, scheduler: str | None
) -> list[list[Study]]:
    """Return the studies of each entrant, with narrower intervals where these may decide the first place."""
    results = list(first_results)
    for factor in SEED_FACTORS:
        done: set[_Slot] = set()
        while slots := _find_open_slots(entrants, results, done):
            doing("more seeds, since a first place is open")
            done.update(slots)
            requests = {}
            for index in sorted({slot.entrant for slot in slots}):
                links = [slot.link for slot in slots if slot.entrant == index]
                requests[index] = _Request(entrants[index], results[index], links, factor * entrants[index].plan.seeds)
            for index, studies in zip(requests, _serve_requests(list(requests.values()), jobs, scheduler), strict=True):
                results[index] = studies
    return results


def _find_open_slots(entrants: Sequence[Entrant], results: Sequence[list[Study]], done: set[_Slot]) -> list[_Slot]:
    """Return the times that get more seeds next.

    One run may be the best on several networks, and for several methods.
    """
    slots = []
    for task in {id(entrant.task): entrant.task for entrant in entrants}.values():
        points = {
            _Slot(index, link): point
            for index, entrant in enumerate(entrants)
            if entrant.task is task
            for axis, study in zip(entrant.plan.axes, results[index], strict=True)
            for link, point in zip(axis.links, study.points, strict=True)
        }
        # The same run gets its seeds in all its slots at once.
        runs = {_identify_run(points[slot]) for slot in _most_uncertain(points, done)}
        slots += [slot for slot in points if slot not in done and _identify_run(points[slot]) in runs]
    return slots


def _most_uncertain(points: Mapping[_Slot, Point], done: set[_Slot]) -> Iterator[_Slot]:
    """Yield the contender with the widest interval, on each network whose first place is open."""
    for link in dict.fromkeys(slot.link for slot in points):
        slots = [slot for slot in points if slot.link == link]
        rivals = [points[slot] for slot in slots]
        index = most_uncertain(rivals, done=[slots.index(slot) for slot in slots if slot in done])
        if index is not None:
            yield slots[index]


def _identify_run(point: Point) -> tuple[int, float, float]:
    """Return what tells one run from another.  Its seconds do not, since they depend on the network."""
    return point.tuned_batches, point.tuned_gamma, point.tuned_steps


def _serve_requests(requests: Sequence[_Request], jobs: int, scheduler: str | None) -> list[list[Study]]:
    """Return the new studies for each request, from the cache or from new runs in processes."""
    data = [_find_cached(request) for request in requests]
    missing = [index for index, cached in enumerate(data) if not cached]
    processes = min(jobs, len(missing))
    entrants = divide_cores([requests[index].entrant for index in missing], jobs, processes, scheduler)
    to_run = [requests[index]._replace(entrant=entrant) for index, entrant in zip(missing, entrants, strict=True)]
    for position, studies in run_in_processes(_measure_again, to_run, entrants, processes, scheduler):
        data[missing[position]] = as_data(studies)
        if key := _cache_key(to_run[position]):
            to_run[position].entrant.cache.keep(key, data[missing[position]])
    return [list(map(study_from_data, cast(list[dict[str, object]], studies))) for studies in data]


def _measure_again(request: _Request) -> list[Study]:
    plan = request.entrant.plan
    builder = StudyBuilder(replace(request.entrant, plan=replace(plan, seeds=request.seeds)))
    pairs = zip(request.studies, plan.axes, strict=True)
    return [builder.remeasure(study, axis.links, request.links) for study, axis in pairs]


def _find_cached(request: _Request) -> object | None:
    key = _cache_key(request)
    return key and request.entrant.cache.find(key)


def _cache_key(request: _Request) -> list[object] | None:
    key = studies_key(request.entrant)
    return key and [*key, "more seeds", request.seeds, as_data(request.studies), repr(request.links)]
