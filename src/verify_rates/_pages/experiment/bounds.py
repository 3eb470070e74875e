"""The bounds that stand beside the runs of an experiment, and what the page says about them."""

import math
from collections.abc import Iterator, Sequence

from verify_rates._job.compare.answer.result import Study
from verify_rates._job.pricing.number_formats import format_range
from verify_rates._pages.claim_markdown import prose
from verify_rates._pages.experiment.calls import with_bound
from verify_rates._pages.experiment.gains import remarks_of, rough
from verify_rates._pages.experiment.stored_results import BoundCurve, Stored
from verify_rates._support.lists import join_with_and
from verify_rates.errors import UsageError
from verify_rates.theory._experiment import Contender, PaperExperiment
from verify_rates.theory.claims import Claim, claims
from verify_rates.theory.sources import Reading

SOURCES = {  # how a bound of the paper must have been read, what the legend adds, and its source in a sentence
    Reading.PAPER: ("", "the authors' text ({source})"),
    Reading.SECOND_HAND: (" at second hand", "{source}; we have not read the paper's text"),
}
ORDER_ALONE = (
    "We have set its constants to 1, and filled in the rest as the claim says, such as the step size and the "
    "conditions. So the height of that line says nothing for or against the paper."
)
MADE_FOR_THE_BOUND = "This task is built from the bound's assumptions, but another one may be harder."
FAR = 100  # a bound that ends this many times above the error is also compared with it in steps


def papers_claim(contender: Contender) -> Claim:
    """The claim that is drawn as the paper's.  One that we recall or derive is refused."""
    claim = claims()[str(contender.asked["claim"])]
    if claim.cited.read not in SOURCES:
        raise UsageError(f"{claim.id} is not from the paper or a description of it, so it is not the paper's bound.")
    return claim


def label_of(claim: Claim) -> str:
    """In a legend.  Only a bound with the paper's own constants is called the paper's."""
    hand, _ = SOURCES[claim.cited.read]
    return f"the paper's order{hand}, with our constants" if claim.unknown_constants else f"the paper's bound{hand}"


def study_of(contender: Contender, stored: Stored) -> Study:
    (study,) = stored.comparison(with_bound(contender)).studies
    return study


def on_hard_functions(study: Study) -> list[float]:
    """The seconds on each network at the best step size for them, which are the lower edge of the worst case."""
    forced = [point.forced for point in study.points]
    return forced if any(map(math.isfinite, forced)) else []


def about_the_bounds(experiment: PaperExperiment, stored: Stored) -> str:
    """As Markdown, with a paragraph for our bound and one for the paper's."""
    ours = [_over_steps(stored.curve)] if stored.curve else []
    if contender := experiment.our_bound:
        ours.append(_in_seconds(f"Our worst-case bound for {contender.title}", study_of(contender, stored)))
    heads = ("**The bound.**", "**The bound in seconds.**")
    paragraphs = [f"{head} {prose(' '.join(part))}" for head, part in zip(heads, ours, strict=False)]
    if theirs := experiment.papers_bound:
        paragraphs.append(_dashed_line(theirs, study_of(theirs, stored), is_alone=not experiment.our_bound))
    else:
        paragraphs.append(f"No bound of the paper is drawn: {prose(experiment.not_drawn)}.")
    return "\n\n".join(paragraphs)


def _over_steps(curve: BoundCurve) -> Iterator[str]:
    yield curve.sentences
    last = curve.bound[-1]
    if last > FAR * curve.error[-1]:
        above = [place for place, error in enumerate(curve.error) if error > last]
        step = curve.steps[above[-1] + 1 if above else 0]
        yield f"The gap is smaller in steps: from step {step:,.0f} on, the curve lies below the bound's last value."
    yield MADE_FOR_THE_BOUND


def _dashed_line(contender: Contender, study: Study, is_alone: bool) -> str:
    claim = papers_claim(contender)
    source = prose(SOURCES[claim.cited.read][1].format(source=claim.source))
    named = f"[`{claim.id}`](#{claim.id}) for {prose(contender.title)}"
    if claim.unknown_constants:
        head = f"**The dashed line** is our version of {named}. Only its order comes from {source}."
        others = [ORDER_ALONE, *_on_the_measure(study), *(_on_hard(study) if is_alone else ())]
    else:
        head = f"**The dashed line** is the paper's bound {named}. It comes from {source}."
        others = list(_in_seconds("It", study))
    return f"{head} {prose(' '.join(others))}"


def _in_seconds(subject: str, study: Study) -> Iterator[str]:
    bounds = [point.upper_edge for point in study.points]
    ratios = _ratios(bounds, [point.tuned for point in study.points])
    if not ratios:
        yield f"{subject} promises no time that could be held against a run."
        return
    factor = format_range(ratios, rough)
    yield f"{subject} is {factor} times the simulated time, at the constants of the problem ({study.problem})."
    yield from _on_the_measure(study)
    yield from _on_hard(study)
    if (hard := on_hard_functions(study)) and (slack := _ratios(bounds, hard)):
        yield f"The bound is {format_range(slack, rough)} times that time, so it is loose by about that factor at most."
        yield f"The rest of the gap is due to {join_with_and(list(_causes(study)))}."
    yield from (f"{remark}." for remark in remarks_of(study))


def _causes(study: Study) -> Iterator[str]:
    """What the runs on the data have, and the hard functions have not."""
    yield "the easier data"
    if study.compressor:
        yield "the real compressor"
    if study.accuracy != study.bound_accuracy:
        yield "the other measure"


def _on_the_measure(study: Study) -> Iterator[str]:
    if not study.convex:
        yield "It is about the mean over all steps, while the runs on the data are measured at their last."
    elif study.bound_accuracy != study.accuracy:
        yield f"It gives the time until {study.bound_accuracy}, while the runs go on until {study.accuracy}."


def _on_hard(study: Study) -> Iterator[str]:
    hard = on_hard_functions(study)
    if not hard:
        yield "We have no time on a hard function, so the bound may be loose, or this task may be easy."
        return
    factor = format_range(_ratios(hard, [point.tuned for point in study.points]), rough)
    adversary = " and an adversary as the compressor" if study.compressor else ""
    where = f"On hard functions with the problem's constants{adversary}, and at the best step size for them"
    yield f"{where}, the method needs {factor} times the simulated time."


def _ratios(seconds: Sequence[float], others: Sequence[float]) -> list[float]:
    return [one / other for one, other in zip(seconds, others, strict=True) if math.isfinite(one + other)]
