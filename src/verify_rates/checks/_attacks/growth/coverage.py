"""What the runs of a search have and have not tested, so that a pass claims no more than they show.

The ratio of a run is measured/bound or, with unknown constants, the least constant that covers it.  A run needs a term
if that term is the largest, and the other terms alone would not cover the error.  The term is tested if such a run has
a ratio of at least ``CLOSE``.  A parameter of the term is tested if it varies widely among these runs, and one of them
would notice the loss of one power of it.  For example, sigma2/n is tested in n if runs with n = 1 and n = 100 both come
close to it.
"""

from collections.abc import Collection, Iterable
from dataclasses import asdict, dataclass, field

import numpy as np

from verify_rates._support.plain_data import plain
from verify_rates._support.significant_digits import rounded
from verify_rates.checks._attacks.faces.axes import Scale
from verify_rates.checks._attacks.growth.evaluator import Evaluator, Ratios
from verify_rates.checks._attacks.growth.formulas import symbols_used_by
from verify_rates.checks._attacks.growth.needed_constant import TOO_LARGE
from verify_rates.checks._base.arithmetic import names_in
from verify_rates.checks._base.control import damage
from verify_rates.checks._base.records import Json

CLOSE = 0.01  # of measured/bound, or of the constant that is needed
NEEDED = 1.5  # a run needs a term if it refutes the bound without that term by this factor
WIDE = 50  # a parameter is tested if it varies by this factor among the close runs
LARGER = 10  # a missing factor shows if the unknown constant must then be so many times as large
LOOSER = 10  # a limit on the step size is tested if the bound fails with steps that are so many times as long

Ranges = dict[str, tuple[float, ...]]  # the least and the largest value, or none


@dataclass(frozen=True)
class Term:
    """A term of the bound, with the highest ratio among the runs that need it.

    The ranges are those of its parameters in these runs.  An untested parameter has an empty range if it varied widely,
    but no run would notice a wrong power.
    """

    term: str
    closest: float
    is_tested: bool
    tested_letters: Ranges
    untested_letters: Ranges

    def merged(self, later: Term) -> Term:
        """Return the record of two searches.  A term, or a letter in it, is tested if one of them has tested it."""
        tested = later.tested_letters | self.tested_letters
        open_letters = (self if self.is_tested else later).untested_letters
        untested = {name: ends for name, ends in open_letters.items() if name not in tested}
        return Term(self.term, max(self.closest, later.closest), self.is_tested or later.is_tested, tested, untested)

    def in_words(self) -> str:
        ranges = _format_ranges(self.tested_letters)
        return f"{self.term} ({self.closest:.2g}; {ranges})" if ranges else f"{self.term} ({self.closest:.2g})"


@dataclass(frozen=True)
class Limit:
    """An upper limit on the step size."""

    limit: str
    is_tested: bool


@dataclass(frozen=True)
class Coverage:
    """The record that ``schema.json`` describes as ``tested``.

    Attributes
    ----------
    largest : the largest ratio of any run.
    instances : the kinds of problems that were run.
    direction : the first and last value of each parameter with which the ratio kept growing.
    notices_damage : the runs are sharp enough to refute a grossly wrong bound, this one divided by 10*N^3.
    """

    largest: float = 0.0
    terms: list[Term] = field(default_factory=list)
    ranges: Ranges = field(default_factory=dict)
    instances: list[str] = field(default_factory=list)
    not_tried: list[str] = field(default_factory=list)
    direction: Ranges = field(default_factory=dict)
    runs: int = 0
    limits: list[Limit] = field(default_factory=list)
    notices_damage: bool = False

    def to_data(self) -> Json:
        return plain(asdict(self))

    def in_words(self, what: str) -> str:
        """Name the terms that runs came close to, each with the largest ``what``, and then all that was not tested."""
        close = ", ".join(term.in_words() for term in self.terms if term.is_tested)
        far = ", ".join(term.term for term in self.terms if not term.is_tested)
        narrow = ", ".join(
            f"{term.term} (only at {_format_ranges(term.untested_letters)})"
            for term in self.terms
            if term.is_tested and any(term.untested_letters.values())
        )
        tested_limits = ", ".join(one.limit for one in self.limits if one.is_tested)
        untested_limits = ", ".join(one.limit for one in self.limits if not one.is_tested)
        longer = f"with steps up to {LOOSER} times as long"
        parts = (
            close and f"runs came close to these terms, with the largest {what} in brackets: {close}",
            far and f"not tested, because no run needed them and came within a factor of {1 / CLOSE:g}: {far}",
            narrow and f"tested in a narrow range, so that a missing factor would not show: {narrow}",
            tested_limits and f"step limits tested, because the bound fails {longer}: {tested_limits}",
            untested_limits
            and f"step limits not tested, because no run clearly broke the bound {longer}: {untested_limits}",
            f"searched: {_format_ranges(self.ranges)}" if self.ranges else "",
            f"not tried: {', '.join(self.not_tried)}" if self.not_tried else "",
        )
        return "; ".join(filter(None, parts))


def describe_unused_constant(name: str) -> str:
    """Return the entry of ``not_tried`` for a constant of an assumption that no problem has made use of."""
    return f"problems on which {name} matters"


def named_gaps(not_tried: Iterable[str]) -> list[str]:
    """Return the entries that a short answer names.  That other functions were not tried goes without saying."""
    return [text for text in not_tried if not text.startswith("functions other")]


def _format_ranges(ranges: Ranges) -> str:
    return ", ".join(_format_range(name, ends) for name, ends in ranges.items() if ends)


def _format_range(name: str, ends: tuple[float, ...]) -> str:
    low, high = (rounded(end, 10) for end in ends)
    return f"{name} = {low}" if low == high else f"{name} in {low}..{high}"


def coverage_of(evaluators: list[Evaluator], tested_powers: Collection[tuple[str, str]] = ()) -> Coverage:
    """Read from the cached runs of the evaluators what they have tested.

    An evaluator holds the runs on one family of problems.  For each N, a run has its ratio, and in ``fractions`` each
    term's fraction of the bound.  ``tested_powers`` has pairs of a term and a letter that count as tested in any case.
    """
    runs = [(evaluator, result) for evaluator in evaluators for result in evaluator.results.values() if result.ratio]
    if not runs:
        return Coverage()
    names = dict.fromkeys(name for evaluator, _ in runs for name in evaluator.parameters)
    level = TOO_LARGE if evaluators[0].claim.unknown_constants else 1.0  # the ratio that refutes
    notices_damage = any(evaluator.notices_damage for evaluator in evaluators) or any(
        (result.ratios * damage(np.array(result.steps, float)) > level).any() for _, result in runs
    )
    return Coverage(
        largest=max(result.ratio for _, result in runs),
        terms=[_judge_term(runs, index, level, tested_powers) for index in range(len(evaluators[0].terms))],
        ranges={
            name: _least_and_largest(result.point[name] for _, result in runs if name in result.point) for name in names
        },
        instances=list(dict.fromkeys(evaluator.description for evaluator, _ in runs)),
        runs=len(runs),
        notices_damage=notices_damage,
    )


def _judge_term(
    runs: list[tuple[Evaluator, Ratios]], index: int, level: float, tested_powers: Collection[tuple[str, str]]
) -> Term:
    """Decide whether the term with this index is tested, and in which of its parameters."""
    evaluator = runs[0][0]
    text = evaluator.terms[index]
    ratios = [_ratio_where_needed(result, index, level) for _, result in runs]
    close = [result for (_, result), ratio in zip(runs, ratios, strict=True) if ratio >= CLOSE]
    needing = [result for _, result in runs if result.fractions[index].max() > 1 / 2]
    in_term = symbols_used_by(evaluator.claim, [text])
    if "kappa" in in_term:  # the search moves it through mu
        in_term.add("mu")

    tested: Ranges = {}
    untested: Ranges = {}
    for name in evaluator.parameters:
        ends = _least_and_largest(result.point[name] for result in close if name in result.point)
        # A parameter such as a momentum varies widely if its odds beta/(1 - beta) do.
        sizes = [end / (1 - end) for end in ends] if evaluator.family.axes[name].scale is Scale.ODDS else ends
        is_wide = bool(ends) and sizes[1] >= WIDE * (sizes[0] or 1)
        if (text, name) in tested_powers and name in in_term:
            tested[name] = _least_and_largest(result.point[name] for result in needing if name in result.point)
        elif is_wide and name in in_term:
            if _notices_factor(close, index, name, evaluator):
                tested[name] = ends
            else:
                untested[name] = ()
        elif not is_wide and name not in evaluator.claim.domain and (name != "tau" or name in names_in(text)):
            untested[name] = ends
    closest = max(ratios)
    return Term(text, closest, closest >= CLOSE, tested, untested)


def _notices_factor(close: list[Ratios], index: int, name: str, evaluator: Evaluator) -> bool:
    """Whether some run beats the bound once the term loses one power of a parameter.

    With unknown constants, that run must need a much larger constant than any of them needs now.
    """
    level = LARGER * max(result.ratio for result in close) if evaluator.claim.unknown_constants else NEEDED
    for result in close:
        value = result.point.get(name) or 1.0
        if evaluator.family.axes[name].scale is Scale.ODDS:
            value = (1 - value) or 1.0
        fraction = result.fractions[index]
        weakened = 1 - fraction + fraction * min(value, 1 / value)  # the bound with the smaller term, over the bound
        if (result.ratios > level * weakened).any():
            return True
    return False


def _ratio_where_needed(result: Ratios, index: int, level: float) -> float:
    """Return the highest ratio at a step where the term is the largest, and the others would not cover the error."""
    fraction = result.fractions[index]
    is_needed = (
        (fraction >= result.fractions.max(axis=0)) & (fraction > 0) & (result.ratios > NEEDED * level * (1 - fraction))
    )
    return float(result.ratios[is_needed].max(initial=0.0))


def _least_and_largest(values: Iterable[float]) -> tuple[float, ...]:
    listed = list(values)
    return (min(listed), max(listed)) if listed else ()
