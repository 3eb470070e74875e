"""The bounds that stand beside the runs of an experiment, and what the page says about them."""

from __future__ import annotations

import math
from collections.abc import Iterator

from verify_rates._compare.answer.result import Study
from verify_rates._compare.answer.text import upper_edge
from verify_rates._pages.experiment.calls import with_bound
from verify_rates._pages.experiment.gains import rough
from verify_rates._pages.experiment.stored import Stored
from verify_rates._pages.words import prose
from verify_rates.errors import UsageError
from verify_rates.theory._experiment import Contender, Experiment
from verify_rates.theory.claims import Claim, claims
from verify_rates.theory.sources import Reading

OWN_BOUNDS = {  # how a bound of the paper must have been read, its name in the legend, and its source in a sentence
    Reading.PAPER: ("the paper's bound", "as its authors state it ({source})"),
    Reading.SECOND_HAND: ("the paper's bound, at second hand", "from {source}; we have not read the paper's text"),
}
ORDER_ALONE = (
    "We know only its order. We have set its constants to 1 and filled in its step size and conditions, as the claim "
    "says. So the height of that line is ours, and says nothing for or against the paper."
)


def papers_claim(contender: Contender) -> Claim:
    """The claim that is drawn as the paper's.  One that we recall or derive is refused."""
    claim = claims()[str(contender.asked["claim"])]
    if claim.cited.read not in OWN_BOUNDS:
        raise UsageError(f"{claim.id} is not from the paper or a description of it, so it is not the paper's bound.")
    return claim


def study_of(contender: Contender, stored: Stored) -> Study:
    (study,) = stored.comparison(with_bound(contender)).studies
    return study


def about_the_bounds(experiment: Experiment, stored: Stored) -> str:
    """As Markdown."""
    sentences = ["**The bound.**"]
    if stored.curve:
        sentences.append(prose(stored.curve.sentences))
    if ours := experiment.our_bound:
        sentences += map(prose, _in_seconds("Our worst-case bound", ours.title, study_of(ours, stored)))
    if not (theirs := experiment.papers_bound):
        return " ".join([*sentences, f"No bound of the paper is drawn: {prose(experiment.not_drawn)}."])
    claim = papers_claim(theirs)
    _, how = OWN_BOUNDS[claim.cited.read]
    source = prose(how.format(source=claim.source))
    sentences.append(f"The dashed line is the paper's bound [`{claim.id}`](#{claim.id}), {source}.")
    study = study_of(theirs, stored)
    sentences += [ORDER_ALONE] if claim.unknown_constants else map(prose, _in_seconds("It", "", study))
    return " ".join(sentences)


def _in_seconds(subject: str, title: str, study: Study) -> Iterator[str]:
    subject = f"{subject} for {title}" if title else subject
    ratios = [upper_edge(point) / point.tuned for point in study.points if math.isfinite(point.bound + point.tuned)]
    if not ratios:
        yield f"{subject} promises no time that could be held against a run."
        return
    span = " to ".join(dict.fromkeys(rough(end(ratios)) for end in (min, max)))
    yield f"{subject} is {span} times the measured time, at the constants of the problem ({study.problem})."
    if not study.convex:
        yield "It is about the mean over all steps, while the runs are measured at their last."
