"""The captions of a sweep's figures and of its table.

Each says in about two sentences what is shown, and then the set-up: the rules of timing, the task, every chosen value,
the network and the caveats.  A picture has only the first part, with the warnings.
"""

import logging
import math
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from functools import partial
from typing import NamedTuple

from verify_rates._job.experiment.caveats import Caveat, Kind
from verify_rates._job.experiment.costs import UNITS
from verify_rates._job.experiment.times import format_target, name_error
from verify_rates._job.pricing.number_formats import format_range
from verify_rates._job.race import cells
from verify_rates._job.race.axes import Units, choose_shared_error, read_axes, read_units
from verify_rates._job.race.changed_values import has_bound_at_own_rate
from verify_rates._job.race.layout import Layout
from verify_rates._job.race.names import (
    STAYS,
    STD,
    Intervals,
    Labels,
    describe_values_beside_costs,
    list_last_measures,
    name_budget,
    name_goal,
    name_measures,
    name_tuned_loss,
)
from verify_rates._job.race.notes import with_brief_caveats
from verify_rates._job.race.record import (
    AVERAGED_ITERATE,
    LAST_ITERATE,
    MEAN,
    MISS,
    WEIGHTED_MEAN,
    Quantities,
    Record,
    count_last_seeds,
    count_seeds,
    has_only_given_rates,
    is_single_run,
)
from verify_rates._job.race.remarks import as_clause, as_sentence, merge_caveats, with_subjects
from verify_rates._job.race.standings import (
    group_by_case,
    list_leaders,
    unit_of_budget,
    units_of,
    units_to_print,
    why_no_winner,
)
from verify_rates._job.race.stated_values import state_surprising_values, state_values
from verify_rates._job.race.task import describe_tasks
from verify_rates._support.folders import without_folders
from verify_rates._support.lists import either, join_with_and, shared_by_all
from verify_rates.errors import UsageError, found
from verify_rates.solvers._losses import rises
from verify_rates.theory._typeset.captions import Caption, with_symbols

COSTS = {
    "steps": "steps",
    "rounds": "communication rounds",
    "bits": "bits sent by a worker",
    "seconds": "simulated seconds",
    "epochs": "epochs",
}
# A caption states each value and its error, and names the settings without a bound, so it needs no caveat on these.
ALWAYS_STATED = {Kind.INHERITED_VALUE, Kind.OTHER_MEASURE, Kind.BOUND, Kind.VALUES_OF_BOUND, Kind.SCHEDULE}
ON_SECONDS = {Kind.SECONDS, Kind.UNTUNED_BATCH}
MAP = "A cell names the best setting, and is pale if another is not clearly worse."
BOLD = "Bold: best, or not clearly worse."
UNRANKED = "In a white cell, the runs give no ranking."
PREDICTION = "Predictions use a quadratic model"
CUT = "the runs were cut before the target"
OUTPUTS = ("plot", "plot_errors", "latex", "setup")
WHICH_FIGURE = 'This caption is that of plot(). Give of="plot_errors" for that of plot_errors(), or of="plot".'


class Captioned(NamedTuple):
    """The output that a caption is of, with its options."""

    of: str
    x: Units = None
    y: str | None = None
    bounds: bool = False
    setup: bool = True
    intervals: Intervals = None

    @property
    def shows_untuned_runs(self) -> bool:
        return self.of == "plot" and self.y is None and (self.x is None or self.x in UNITS)


def choose_output(asked: Captioned, *, has_proofs: bool) -> Captioned:
    """Fill in an empty ``of``, and refuse the options that this output does not take."""
    of, x, y = asked[:3]
    is_only_of_errors = asked.bounds or not isinstance(x, str | None) or x == "epochs"
    if not (of or is_only_of_errors) and y is None and (x is None or x in UNITS):  # both figures have these axes
        if has_proofs:
            logging.getLogger("verify_rates").warning(WHICH_FIGURE)
        else:  # `plot` would show runs under bounds
            of = "plot_errors"
    of = found(of or ("plot_errors" if is_only_of_errors else "plot"), OUTPUTS, "output")
    if y is not None and of != "plot":
        raise UsageError(f"only plot takes y; leave it out with of={of!r}.")
    if of != "plot_errors" and (is_only_of_errors or (of != "plot" and x is not None)):
        raise UsageError(f"{of} takes {'one axis' if of == 'plot' else 'no axis'} and no bounds; leave the rest out.")
    if of == "setup" and not asked.setup:
        raise UsageError('setup=False shortens the caption of a figure or a table; leave it out with of="setup".')
    return asked._replace(of=of)


def write_caption(records: Sequence[Record], labels: Labels, asked: Captioned) -> Caption:
    if asked.of == "plot":
        axes = read_axes(None if asked.x is None else str(asked.x), asked.y, records[0].setting)
        return caption_of_plot(lay_out_plot(records, axes, labels), asked.y, setup=asked.setup)
    layout = Layout(records, labels)
    if asked.of == "plot_errors":
        return caption_of_errors(
            layout, read_units(asked.x, records[0].setting), bounds=asked.bounds, setup=asked.setup
        )
    if asked.of == "latex":
        return _caption_of_table(layout, setup=asked.setup, intervals=asked.intervals)
    writer = _Writer(layout, has_setup=True)
    return writer.finish(writer.on_proved_costs(), units=["seconds", "bits"], has_bounds=True)


def lay_out_plot(records: Sequence[Record], axes: Quantities, labels: Labels) -> Layout:
    """In the figure of the runs under their bounds, a list of labels may go on to the entries of the bounds."""
    if axes[0] in UNITS and not isinstance(labels, Mapping | str | None):
        labels = list(labels)[: len(records)]
    return Layout(records, labels, axes)


def caption_of_plot(layout: Layout, y: str | None, *, setup: bool = True) -> Caption:
    writer = _Writer(layout, has_setup=setup)
    if layout.axes[0] in UNITS:
        return writer.finish(
            writer.on_checked_runs(layout.axes[0]), units=layout.axes, has_bounds=False, is_timed=False
        )
    is_map = len(layout.axes) == 2
    blocks = layout.choose_blocks(None if is_map else y)
    if layout.records[0].leads_with_last:
        measures = [block.unit for block in blocks[: 1 if is_map else None]]
        opening, units = writer.on_last_values("Cells" if is_map else "Points", measures, has_intervals=not is_map), []
    else:
        units = [blocks[0].unit]
        opening = writer.on_costs(units, has_intervals=not is_map)
    has_ranks = is_map and not layout.records[0].is_only_predicted
    on_cells = [MAP] if has_ranks and layout.count(layout.without([*layout.axes, *layout.cases])) > 1 else []
    on_cells += [UNRANKED] if on_cells and any(map(why_no_winner, group_by_case(layout.records).values())) else []
    is_ranked_across = has_ranks and not on_cells and set(layout.axes) & set(layout.rivals)
    if is_ranked_across and any(
        list_leaders(race, units_of(race)[0]) for race in group_by_case(layout.records).values()
    ):
        on_cells = [BOLD]
    return writer.finish([*opening, *on_cells], units=units, has_bounds=bool(units))


def _caption_of_table(layout: Layout, *, setup: bool, intervals: Intervals) -> Caption:
    records, writer = layout.records, _Writer(layout, has_setup=setup, is_table=True)
    has_intervals = layout.has_single_cost if intervals is None else intervals is True
    has_leaders = any(list_leaders(race, units_of(records)[0]) for race in group_by_case(records).values())
    bold = BOLD if has_leaders else ""
    if records[0].leads_with_last:
        units = list(filter(None, [unit_of_budget(records)]))
        opening = [*writer.on_last_values("Entries", list_last_measures(records), has_intervals=has_intervals)]
        opening += ["After ± stands the standard deviation of the seeds."] if intervals == STD else []
        of_budget = [f"The last entries are the {COSTS[unit]} of these steps." for unit in units]
        return writer.finish([*opening, bold, *of_budget], units=units, has_bounds=False)
    units, has_gaps = (
        list(units_to_print(records)),
        not all(one.limit or math.isfinite(one.cost.size) for one in records),
    )
    dash = "A dash marks runs that have not reached the target." if has_gaps else ""
    on_values = (clause := describe_values_beside_costs(records)) and as_sentence(clause)
    opening = [*writer.on_costs(units, has_intervals=has_intervals), dash, on_values, bold]
    return writer.finish(opening, units=units, has_bounds=True)


def caption_of_errors(layout: Layout, units: Sequence[str], *, bounds: bool, setup: bool = True) -> Caption:
    writer = _Writer(layout, has_setup=setup)
    return writer.finish(writer.on_errors(units, bounds=bounds), units=units, has_bounds=bounds)


@dataclass(frozen=True)
class _Writer:
    layout: Layout
    has_setup: bool
    is_table: bool = False

    @property
    def records(self) -> Sequence[Record]:
        return self.layout.records

    @property
    def has_proofs(self) -> bool:
        """The times to an accuracy have none, even if the training objective has."""
        return any(record.checked.has_proofs for record in self.records)

    def on_errors(self, units: Sequence[str], *, bounds: bool) -> Iterator[str]:
        every = {one.setting.name: one.drawn for one in self.records}
        drawn = {name: first for name, (first, *_) in every.items()}
        errors = either(dict.fromkeys(name_measures([one.measure for one in own]) for own in every.values()))
        sizes = either(one.model_size for one in self.records) if "bits" in units else ""
        costs = join_with_and(COSTS[unit] if self.has_setup or unit == "seconds" else unit for unit in units)
        iterate = " of the last iterate," if self.has_setup or bounds else ""  # the axes of the figure say the rest
        yield f"The {errors}{iterate} against {costs}{f', for a model of {sizes}' if sizes else ''}."
        seeds = sorted({one.seeds for one in drawn.values()} - {0})
        several = [count for count in seeds if count > 1]
        bands = either(one.band for one in drawn.values())
        parts = [f"lines are means over {_count(several)} seeds, with bands {bands}"] if several else []
        parts = ["each line is a single run"] if seeds == [1] else parts
        if any(math.isfinite(one.arrival(own)) for one in self.records for own in every[one.setting.name]):
            parts.append(f"rings mark the costs to {name_goal(self.records).replace(f'a {errors} of', 'reach')}")
        yield as_sentence("; ".join(parts)) if parts else ""
        yield from self._about(_has_drift, "the consensus error is that of the last local step before each average")
        if several:
            yield from self._about(lambda one: drawn[one.setting.name].seeds == 1, "the line is a single run")
        yield from self._about(lambda one: drawn[one.setting.name].is_untuned, "the learning rate is not tuned")
        if bounds:
            measures = {name: [one.measure for one in own] for name, own in every.items()}
            bounded = either(name_error(one.checked.measure) for one in self.records if one.checked.has_bound)
            panel = f"In the panel of the {bounded}, dashed" if max(map(len, measures.values())) > 1 else "Dashed"
            opening = f"{panel} lines are proved bounds{_on_own_rates(self.records)} on"
            yield from self._on_bounds(opening, lambda one: one.checked.measure in measures[one.setting.name])

    def _on_timing(self) -> Iterator[str]:
        tuned = [one for one in self.records if one.tuned and one.tuned.chosen]
        if self.records[0].leads_with_last:
            if tuned:
                names = either(name_tuned_loss(one.last_measure) for one in tuned)
                seeds = ", with other seeds than those shown" if count_last_seeds(tuned) else ""
                yield f"The tuned values give the best last {names} in a search{seeds}."
            return
        if tuned:
            cost = "seconds" if all(one.setting.follows_network for one in tuned) else "steps"
            yield f"Tuning minimises the {cost} to {name_goal(self.records)}."
        if any(one.was_tuned for one in self.records):
            yield f"A time ends once the error of the last iterate {STAYS}."
        elif all(one.arrives_for_good for one in self.records):
            yield "Runs have reached the target once they stay there, apart from noise."

    def _on_messages(self, units: Sequence[str]) -> Iterator[str]:
        compressed = [one for one in self.records if one.compressor]
        if any(one.model_size for one in compressed) and ("bits" in units or "seconds" in units):
            yield "Messages are scaled to the model size, with the same share of entries as in the runs."
        if compressed and "bits" in units:
            yield "The bits include any indices."

    def on_checked_runs(self, unit: str) -> Iterator[str]:
        shared = choose_shared_error(self.records)
        errors = either(name_error((shared or one).checked.measure) for one in self.records)
        yield f"The {errors} against {COSTS[unit]}."
        yield "Solid lines are runs whose learning rates are not tuned, so this is no ranking."
        if shared is None:
            for measure, subject in self._with_subjects(lambda one: [one.checked.measure]):
                yield f"For {subject}, the error is the {name_error(measure)}." if subject else ""
        yield from self._on_bounds(
            "Dashed lines are their proved bounds on",
            lambda one: shared is None or one.checked.is_like(shared.checked),
        )
        if self.has_setup and len({one.target for one in self.records}) == 1 and not math.isnan(self.records[0].target):
            of_error = "" if rises(self.records[0].measure) else " of the initial error"
            yield f"The target is {format_target(self.records[0].target)}{of_error}."

    def _on_bounds(self, opening: str, has_its_error: Callable[[Record], bool]) -> Iterator[str]:
        def is_bounded(record: Record) -> bool:
            return record.checked.has_bound or record.checked.has_theorem

        def is_drawn(record: Record) -> bool:
            return is_bounded(record) and has_its_error(record)

        if shown := list(filter(is_drawn, self.records)):
            yield f"{opening} {_name_bounded(shown)}."
        if self.has_proofs:
            yield from self._about(lambda one: not (is_bounded(one) or _list_refutations(one)), "no bound was found")
        elsewhere = "the bound is on another error, and is not drawn"
        yield from self._about(lambda one: is_bounded(one) and not is_drawn(one), elsewhere)

    def on_last_values(self, marks: str, measures: Sequence[str], *, has_intervals: bool) -> Iterator[str]:
        records = self.records
        yield f"The {name_measures(measures)} of the last iterate, after {name_budget(records)}."
        intervals = ", with 95 % intervals" if has_intervals else ""
        parts = [f"means over {_count(seeds)} seeds{intervals}"] if (seeds := count_last_seeds(records)) else []
        parts += ["single runs"] if any(value.seeds == 1 for one in records for value in one.last.values()) else []
        yield f"{marks} are {', or '.join(parts)}." if parts else ""
        yield from self._about(lambda one: one.last[one.last_measure].is_untuned, "the learning rate is not tuned")

    def on_costs(self, units: Sequence[str], *, has_intervals: bool) -> Iterator[str]:
        records = self.records
        is_tuned = any(one.was_tuned for one in records)
        seeds = count_seeds(one for one in records if one.was_tuned == is_tuned)
        spread = f"{'95 % intervals over ' if has_intervals else ''}{_count(seeds)} seeds" if seeds else ""
        if records[0].is_only_predicted:
            runs = "a quadratic model, so this is no ranking"
        elif is_tuned:
            runs = "runs at the given learning rates" if has_only_given_rates(records) else "tuned runs"
            runs += f" ({spread})" if spread else ""
        else:
            remarks = "; ".join(filter(None, [either(one.checked.take for one in records), spread]))
            runs = f"runs whose learning rates are not tuned ({remarks}), so this is no ranking"
        yield as_sentence(f"{join_with_and(COSTS[unit] for unit in units)} to {name_goal(records)}, in {runs}")
        if not is_tuned:
            yield from self._about(is_single_run, "the time is that of a single run")
        for block in cells.of_predictions(records, units[0]) if not records[0].is_only_predicted else ():
            has_miss = any(cell.is_missed for cell in block.cells.values())
            yield PREDICTION + (f"; misses by over {MISS} times are marked." if has_miss else ".")
        yield from self.on_proved_costs()
        if self.has_proofs:
            yield from self._about(lambda one: not (one.has_comparable_bound or one.is_reference), "no time is proved")

    def on_proved_costs(self) -> Iterator[str]:
        proved = [one for one in self.records if one.has_comparable_bound]
        if proved and self.has_setup:
            yield f"Proved costs refer to {_name_bounded(proved)}{_on_own_rates(proved).removesuffix(',')}."
        elif proved:
            parts = ["have their own learning rates"] if _on_own_rates(proved) else []
            if takes := {one.checked.take for one in proved} - {LAST_ITERATE}:
                are_means = takes <= {MEAN, WEIGHTED_MEAN}
                parts.append("average the error" if are_means else "need not be on the last iterate")
            yield f"Bounds {', and '.join(parts)}." if parts else ""

    def finish(
        self, opening: Iterable[str], *, units: Sequence[str], has_bounds: bool, is_timed: bool = True
    ) -> Caption:
        sentences, has_seconds, layout = list(opening), "seconds" in units, self.layout
        sentences += (_write_clause(clause, subject) for clause, subject in self._with_subjects(_on_splits))
        if self.has_setup:
            sentences += [*self._on_timing(), *self._on_messages(units)] if is_timed else ()
            sentences.append(describe_tasks([record.task for record in self.records]))
            sentences += state_values(layout, with_bounds=has_bounds)
            sentences += self._on_network() if has_seconds else ()
        else:
            sentences += state_surprising_values(layout, with_bounds=has_bounds, is_table=self.is_table)
        records = self.records if self.has_setup else with_brief_caveats(self.records, has_order=True)
        facts = merge_caveats(records, partial(_list_facts, is_brief=not self.has_setup))
        for caveat, subject in with_subjects(self.records, lambda one: facts[one.setting.name], self._name):
            applies = caveat.kind not in ALWAYS_STATED and (has_seconds or caveat.kind not in ON_SECONDS)
            if applies and (self.has_setup or caveat.is_warning):
                sentences.append(_write_clause(with_symbols(caveat.fact), subject))
        sentences += self._about(lambda one: one.is_contradicted, "the check is contradicted")
        sentences += (_write_clause(fact, subject) for fact, subject in self._with_subjects(_list_refutations))
        return Caption.of(without_folders(sentences), layout.formulas)

    def _on_network(self) -> Iterator[str]:
        if not (timed := [record for record in self.records if record.network]):
            return
        shared = shared_by_all([record.network for record in timed])
        yield f"The seconds assume {join_with_and(shared)}."
        for rest, subject in self._with_subjects(
            lambda one: [join_with_and(x for x in one.network if x not in shared)]
        ):
            yield f"For {subject}, they assume {rest}." if rest else ""

    def _name(self, record: Record, quantities: Quantities) -> str:
        """A sentence needs "the ring graph" where a legend has "ring"."""
        name = self.layout.name(record, quantities)
        return record.graph if record.graph == f"the {name} graph" else name

    def _with_subjects(self, remarks_of: Callable[[Record], Sequence[str]]) -> Iterator[tuple[str, str]]:
        return with_subjects(self.records, remarks_of, self._name)

    def _about(self, applies: Callable[[Record], bool], clause: str) -> Iterator[str]:
        for _, subject in self._with_subjects(lambda record: [clause] if applies(record) else []):
            yield _write_clause(clause, subject)


def _list_facts(record: Record, *, is_brief: bool) -> list[Caveat]:
    """A caption has no advice, so caveats that differ only in that are one.  The output shows where runs were cut."""

    def fact_of(caveat: Caveat) -> str:
        if is_brief and caveat.kind is Kind.NO_TUNED_TIME and record.limit is not None:
            return CUT
        return caveat.fact.partition("; ")[0] if is_brief and caveat.kind is Kind.SECONDS else caveat.fact

    return list(dict.fromkeys(one._replace(fact=fact_of(one), advice="") for one in record.caveats))


def _has_drift(record: Record) -> bool:
    return any(one.is_before_average for one in record.drawn)


def _on_splits(record: Record) -> list[str]:
    """Intervals and bands over the seeds show the luck of the split only if each has its own."""
    seeds, splits = max([record.timed.seeds, *(one.seeds for one in record.drawn)]), record.task.splits
    if not splits or seeds < 2:
        return []
    if splits == 1:
        return ["all seeds share one split of the data"]
    return [f"{'each seed has its own split' if seeds <= splits else f'the seeds share {splits} splits'} of the data"]


def _list_refutations(record: Record) -> list[str]:
    """Return why a bound was withheld.  That names the wrong constant."""
    is_withheld = record.is_contradicted and not record.checked.has_bound
    return [caveat.fact for caveat in record.caveats if is_withheld and caveat.kind is Kind.BOUND]


def _count(seeds: Sequence[int]) -> str:
    return format_range(seeds, str)


def _on_own_rates(records: Sequence[Record]) -> str:
    """A reader would otherwise take the bounds for those of the tuned runs."""
    return ", at their own learning rates," if any(map(has_bound_at_own_rate, records)) else ""


def _name_bounded(records: Sequence[Record]) -> str:
    return either(
        f"the expected error of the {take}"
        if take in (LAST_ITERATE, AVERAGED_ITERATE)
        else f"the expected error's {take}"
        for take in (record.checked.take for record in records)
    )


def _write_clause(clause: str, subject: str) -> str:
    if not subject:
        return as_sentence(clause)
    return f"For {subject}{':' if ',' in subject else ','} {as_clause(clause)}."
