"""Write the sentences on an asynchronous method: its rounds, its dropped updates, and whose data weigh most.

A round takes the updates that are finished first, and their number is the buffer size.  An update's age counts the
rounds since its worker read the model.  Each sentence spans all the problems and networks that it is given.

A ``Study`` is one method on one problem.  Its ``arrivals`` have one ``Arrived`` for each network: the statistics of the
updates in the tuned run.
"""

import math
from collections.abc import Iterator, Sequence

from verify_rates._job.compare.answer.result import Arrived, Study
from verify_rates._job.pricing.number_formats import format_number, format_range, format_two_digits
from verify_rates._support.lists import grouped, join_with_and


def describe_asynchrony(studies: Sequence[Study]) -> Iterator[str]:
    """Yield the sentences on each asynchronous method, without their last full stop."""
    by_title = grouped((study for study in studies if study.arrivals), lambda study: study.title)
    for title, own_studies in by_title.items():
        yield _describe_rounds(title, [updates for study in own_studies for updates in study.arrivals])
        yield from _describe_weights(title, own_studies)


def note_missing_theory(studies: Sequence[Study]) -> Iterator[str]:
    """Say that asynchronous methods have measured times only."""
    if titles := list(dict.fromkeys(study.title for study in studies if study.arrivals)):
        names = join_with_and(titles)
        yield f"There is no prediction or bound for {names}, as neither covers the arrivals of a time line"


def _describe_rounds(title: str, chosen: Sequence[Arrived]) -> str:
    """Say how many updates a round takes, how old they are, and how many are dropped."""
    arrivals = [updates for updates in chosen if updates.buffer < updates.workers]
    if not arrivals:
        return f"The chosen runs of {title} wait for all workers, so they are synchronous"
    opening = f"A round of {title}"
    if len(arrivals) < len(chosen):
        opening = f"Some chosen runs of {title} wait for all workers. In the others, a round"
    buffers = format_range([updates.buffer for updates in arrivals], format_number)
    workers = format_range([updates.workers for updates in arrivals], format_number)
    taus = format_range([updates.tau for updates in arrivals], format_number)
    ages = format_range([updates.mean_age for updates in arrivals], format_two_digits)
    drops_any = any(updates.dropped for updates in arrivals)
    dropped = (
        f"{_format_percent_range([updates.dropped for updates in arrivals])} are" if drops_any else "next to none is"
    )
    return (
        f"{opening} takes the first {buffers} of {workers} updates, and their mean age is {ages}. "
        f"An update older than tau = {taus} rounds is paid for and dropped; {dropped}"
    )


def _describe_weights(title: str, studies: Sequence[Study]) -> Iterator[str]:
    """Say how unevenly the workers' data count, on the network where that has the largest effect.

    If worker i delivers the fraction p_i of the updates (``shares``), the method minimises ``sum_i p_i f_i``.  The
    ``shift`` is the error at that minimiser, as a fraction of the first error.
    """
    uneven = [
        (updates, study) for study in studies for updates in study.arrivals if min(updates.shares) < max(updates.shares)
    ]
    # Reweighting evens the weights out, unless some worker never delivers an update.
    uneven = [(updates, study) for updates, study in uneven if not (updates.reweighted and min(updates.shares))]
    if not uneven:
        return
    worst, study = max(uneven, key=lambda pair: _rank_effect(pair[0]))
    gives = "gives" if worst.buffer_of_shares == worst.buffer else "would give"
    sentence = (
        f"Fast workers' data weigh more in {title}: with a buffer of {worst.buffer_of_shares}, "
        f"a worker {gives} {_format_percent_range(worst.shares)} of the updates"
    )
    if min(worst.shares):
        sentence += ", which reweight=true evens out"
    if math.isnan(worst.shift):
        yield f"{sentence}. Unequal weights change the objective, but the error is measured on the true one"
    else:
        where = f" on {study.problem}" if any(other.problem != study.problem for other in studies) else ""
        shift = _format_percent_range([worst.shift])
        yield f"{sentence}. The minimiser for these weights has {shift} of the first error{where}"


def _rank_effect(updates: Arrived) -> tuple[bool, float, float]:
    """Rank the buffers that tuning chose first, then by the shift of the minimiser, then by the largest weight."""
    was_chosen = updates.buffer_of_shares == updates.buffer
    shift = -1.0 if math.isnan(updates.shift) else updates.shift
    return was_chosen, shift, max(updates.shares)


def _format_percent_range(fractions: Sequence[float]) -> str:
    return f"{format_range([100 * fraction for fraction in fractions], format_two_digits)} %"
