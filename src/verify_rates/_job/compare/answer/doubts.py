"""Find the warnings of a comparison, and among them the doubts: those that put the order of its times in question.

A problem with a doubt keeps its times, but gets no winner and no advice.
"""

from collections.abc import Iterable, Sequence
from dataclasses import replace

from verify_rates._job.compare.answer.old_phrases import doubts_of, facts_of
from verify_rates._job.compare.answer.result import Study
from verify_rates._job.experiment.caveats import Caveat, Kind


def list_warnings(studies: Iterable[Study]) -> list[Caveat]:
    """Return each warning once."""
    warnings: dict[str, Caveat] = {}
    for study in studies:
        warnings |= {note: Caveat.of_sentence(Kind.DATA, note, is_warning=True) for note in facts_of(study).warnings}
        warnings |= {caveat.text: caveat for caveat in facts_of(study).caveats if caveat.is_warning}
    return list(warnings.values())


def join_doubts(studies: Iterable[Study]) -> list[str]:
    return list(dict.fromkeys(doubt for study in studies for doubt in doubts_of(study)))


def with_notes(study: Study, remarks: Iterable[str] = (), warnings: Iterable[str] = ()) -> Study:
    """Return the study with further remarks.  The warnings become remarks too."""
    facts = facts_of(study)
    facts = replace(facts, warnings=list(dict.fromkeys([*facts.warnings, *warnings])))
    return replace(study, remarks=list(dict.fromkeys([*study.remarks, *remarks, *facts.warnings])), facts=facts)


def warn_of_mean_time(subject: str, steps: str) -> str:
    return f"Warning: {subject} follows the trace for {steps} steps, and later ones take their mean time"


def join_notes(first: Study, studies: Sequence[Study], title: str) -> Study:
    """Return the first study with the notes of all these, which are its cells or its networks."""
    facts = [facts_of(study) for study in studies]
    caveats = (
        caveat._replace(fact=caveat.fact.replace(study.title, title))
        for study, own in zip(studies, facts, strict=True)
        for caveat in own.caveats
    )
    joined = replace(
        facts_of(first),
        caveats=list(dict.fromkeys(caveats)),
        bound_goals=list(dict.fromkeys(goal for own in facts for goal in own.bound_goals)),
        warnings=_join_remarks(studies, [own.warnings for own in facts], title),
    )
    return replace(
        first,
        remarks=_join_remarks(studies, [study.remarks for study in studies], title),
        doubts=join_doubts(studies),
        facts=joined,
        shortfall=max(study.shortfall for study in studies),  # of texts, `max` picks one that is not empty
        bound_accuracy=" or ".join(sorted({study.bound_accuracy for study in studies} - {""})),
        has_unchecked_rate=any(study.has_unchecked_rate for study in studies),
    )


def _join_remarks(studies: Sequence[Study], remarks: Sequence[Sequence[str]], title: str) -> list[str]:
    """Return each remark once.  One that all variants of the method have, such as all its delays, gets its title."""
    versions: dict[str, dict[str, str]] = {}
    for study, own in zip(studies, remarks, strict=True):
        for remark in own:
            versions.setdefault(remark.replace(study.title, title), {})[study.title] = remark
    variants = {study.title for study in studies}
    joined = []
    for general, by_variant in versions.items():
        joined += [general] if by_variant.keys() == variants else list(by_variant.values())
    return list(dict.fromkeys(joined))
