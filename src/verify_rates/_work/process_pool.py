"""Pieces of work go to other processes, also if their methods and problems come from a notebook."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Iterator, Sequence
from functools import partial
from typing import TypeVar, cast

from verify_rates._work.fingerprints import loaded_files
from verify_rates.checks._processes import KILLED, side_by_side
from verify_rates.checks._processes import tell as tell
from verify_rates.errors import UsageError

Item = TypeVar("Item")
Answer = TypeVar("Answer")


def shared_out(
    work: Callable[[Item], Answer],
    items: Sequence[Item],
    jobs: int,
    scheduler: str | None = None,
    data: Sequence[str] = (),
    names: Iterable[str] = (),
    if_killed: Answer | None = None,
) -> Iterator[tuple[int, Answer]]:
    """The number of each item with its answer, as they finish.  What cannot be done elsewhere is done here.

    ``data`` are files that a cluster must see, and ``names`` may stand for compressors, graphs or measures of the user.
    Without an answer ``if_killed``, a killed process is an error.
    """
    numbered = list(enumerate(items))
    answers = side_by_side(partial(_on_item, work), numbered, jobs, scheduler, data, code=loaded_files(), names=names)
    for (number, _), answer in answers:
        if answer is None and if_killed is None:
            raise UsageError(f"a part of the work has failed: {KILLED}.")
        yield number, cast(Answer, if_killed if answer is None else answer)


def _on_item(work: Callable[[Item], Answer], numbered: tuple[int, Item]) -> Answer:
    return work(numbered[1])
