"""Fill the cells of a map, and price them anew for the sliders of a notebook.

A map is a table of the seconds to the accuracy over one or two quantities, such as the delay and the compression ratio.
To price a run is to turn its steps into seconds on some network (``Link``).

A map has a layer of cells for each method on each problem.  Each cell is an entrant: the method with that cell's
hyper-parameters.  These are tuned as in any comparison, and then joined into one study with a point for each cell.  SGD
gets a layer too, since all gains are taken over it, and so does each rival.  Their cells differ only in the network.
"""

import math
from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, replace
from functools import cached_property
from typing import NamedTuple

from verify_rates._job.compare.advice import advise
from verify_rates._job.compare.answer.comparison import Comparison
from verify_rates._job.compare.answer.doubts import join_notes
from verify_rates._job.compare.answer.result import Basis, Pending, Point, Study
from verify_rates._job.compare.answer.winner import choose_winner
from verify_rates._job.compare.deco_cell import choose_by_rule
from verify_rates._job.compare.repetition import with_experiments
from verify_rates._job.compare.work import cached_studies, compute_studies
from verify_rates._job.pricing.axes import Link
from verify_rates._job.pricing.settings import BATCHES, Choice, Settings
from verify_rates._job.tuning.caches import make_entrant
from verify_rates._job.tuning.question.grid import Grid, as_axes, fix_at_cell, list_cells
from verify_rates._job.tuning.question.open_question import OpenQuestion
from verify_rates._job.tuning.question.rivals import list_rivals
from verify_rates._job.tuning.question.scope import Scope
from verify_rates._job.tuning.runs.entrant import Entrant
from verify_rates._support.progress import is_wanted, meanwhile, shown
from verify_rates._support.threads import one_thread
from verify_rates.errors import Unsupported

_Key = tuple[str, str]  # of an entrant: the names of its problem and of its method


class _Layer(NamedTuple):
    """One method on one task.  A rival keeps its own hyper-parameters in every cell, and gets no bound."""

    entry: OpenQuestion
    is_rival: bool = False
    is_sgd: bool = False  # the baseline, which stays without a client's optimiser


class _TunedCell(NamedTuple):
    """One cell of a layer, as it was tuned on this link."""

    entrant: Entrant
    link: Link
    study: Study


@dataclass(frozen=True)
class MapMaker:
    """Makes the map.  The ``tasks`` are asked of SGD, and ``network`` is the rest of the network in words."""

    grid: Grid
    entries: Sequence[OpenQuestion]
    tasks: Sequence[OpenQuestion]
    scope: Scope
    network: str
    jobs: int
    scheduler: str | None
    has_rivals: bool

    def make(self) -> Comparison:
        """Tune every cell."""
        if self._waits_for_proofs():
            (runs,) = self._tune([self.grid], replace(self.scope, worst_case=False))
            table = self._as_comparison(self._join(runs), self.grid)._race.write_tables()
            meanwhile(f"the runs are finished.\n\n{table}\n\nThe proofs begin now")
        (layers,) = self._tune([self.grid], self.scope)
        studies = self._join(layers)
        result = self._as_comparison(studies, self.grid)
        result = replace(result, advice=_advise_on_winner(result, studies, layers), by_rule=list(self._tune_by_rule()))

        def prepare(networks: Sequence[Settings]) -> Callable[[Settings], Comparison]:
            return self._prepare_moves(studies, layers, networks)

        # A move is that of a slider.  It needs more tuning, which waits until the user asks for sliders.
        return replace(result, _prepare_moves=Pending(lambda: prepare, None))

    def _tune_by_rule(self) -> Iterator[Study]:
        """Tune the cell of DeCo's rule like any other, but at the user's batch, for which the rule has chosen it."""
        entry, *others = self.entries
        for task in () if others or self.scope.predict_only else self.tasks:
            if choices := choose_by_rule(self.grid, entry.on(task), self.scope):
                cell, for_model = choices
                scope = replace(self.scope, axes=as_axes([self.grid.link_at(cell)]), batches=self.scope.batches[:1])
                entrant = make_entrant(fix_at_cell(entry.on(task), cell), scope)
                ((study,),) = compute_studies([entrant], self.jobs, self.scheduler)
                (point,) = with_experiments(study, entrant, scope.axes[0]).points
                point = replace(point, tuned_settings={**point.tuned_settings, **cell}, rule_settings=dict(for_model))
                yield replace(study, points=[point])

    def _waits_for_proofs(self) -> bool:
        """Return whether proofs are still to come, and the runs can be shown before them without being made twice."""
        if (
            not (is_wanted() and self.scope.worst_case)
            or self.scope.predict_only
            or self.tasks[0].question.goal.is_loss
        ):
            return False
        entrants = self._make_entrants(self.grid.links, self.scope)[0].values()
        return all(entrant.cache.stamp for entrant in entrants) and not all(map(cached_studies, entrants))

    @cached_property
    def _layers(self) -> list[_Layer]:
        """The mapped methods, then SGD, and last the rivals."""
        layers = [_Layer(entry.on(task)) for task in self.tasks for entry in self.entries]
        layers += [_Layer(task, is_sgd=True) for task in self.tasks]
        for task in self.tasks if self.has_rivals else ():
            layers += [_Layer(rival.on(task), is_rival=True) for rival in list_rivals(task, self.entries)]
        return layers

    def _join(self, layers: Sequence[Sequence[_TunedCell]]) -> list[Study]:
        return [_join_cells(layer, cells) for layer, cells in zip(self._layers, layers, strict=True)]

    def _as_comparison(self, studies: list[Study], grid: Grid) -> Comparison:
        first_sgd = len(self.tasks) * len(self.entries)
        first_rival = first_sgd + len(self.tasks)
        numbers = [point.value for point in studies[0].points]
        result = Comparison("cell", numbers, self.network, studies[:first_sgd], fixed=grid.fixed, over=grid.over)
        return replace(result, baselines=studies[first_sgd:first_rival], rivals=studies[first_rival:])

    def _make_entrants(self, links: Sequence[Link], scope: Scope) -> tuple[dict[_Key, Entrant], list[list[_Key]]]:
        """Return the distinct entrants, and for each layer the keys of its cells.

        Cells that differ only in their network, or in a quantity that the method lacks, share one entrant.
        """
        entrants: dict[_Key, Entrant] = {}
        keys_by_layer = []
        for entry, is_rival, is_sgd in self._layers:
            axes = as_axes([_link_of(entry, link) for link in links])
            own_scope = replace(scope, axes=axes, worst_case=scope.worst_case and not is_rival)
            cells = list_cells(self.grid.over)
            variants = [entry if is_rival else fix_at_cell(entry, cell, of_client=not is_sgd) for cell in cells]
            keys = [(entry.problem_name, variant.label) for variant in variants]
            for key, variant in zip(keys, variants, strict=True):
                if key not in entrants:
                    entrants[key] = make_entrant(variant, own_scope)
            keys_by_layer.append(keys)
        return entrants, keys_by_layer

    def _tune(self, grids: Sequence[Grid], scope: Scope) -> list[list[list[_TunedCell]]]:
        """Return the tuned cells, indexed by grid, layer and cell.  The grids differ in their fixed network alone."""
        entrants, keys_by_layer = self._make_entrants([link for grid in grids for link in grid.links], scope)
        studies = dict(zip(entrants, compute_studies(list(entrants.values()), self.jobs, self.scheduler), strict=True))

        def look_up(key: _Key, link: Link) -> _TunedCell:
            entrant = entrants[key]
            link = _link_of(entrant, link)
            index = entrant.scope.links.index(link)
            return _TunedCell(entrant, link, with_experiments(studies[key][index], entrant, entrant.scope.axes[index]))

        return [[list(map(look_up, keys, grid.links)) for keys in keys_by_layer] for grid in grids]

    @shown("compare")
    @one_thread()
    def _prepare_moves(
        self, studies: list[Study], layers: list[list[_TunedCell]], networks: Sequence[Settings]
    ) -> Callable[[Settings], Comparison]:
        """Tune on these networks too, and return a function that gives the map on any network without a run.

        The steps of a setting do not depend on the network, but the best batch does.  With the batch of one network
        alone, SGD would be a straw man on a slower one.
        """
        for layer in layers:
            for cell in layer:
                _require_equal_steps(cell.entrant)
        others = self._tune([self._grid_on(network) for network in networks], replace(self.scope, worst_case=False))

        def move(network: Settings) -> Comparison:
            grid = self._grid_on(network)
            moved = []
            # A layer has one version for each network on which it was tuned.
            for study, *versions in zip(studies, layers, *others, strict=True):
                points = map(_fastest_on, grid.links, zip(*versions, strict=True))
                moved.append(replace(study, points=_number_cells(list(points))))
            return self._as_comparison(moved, grid)

        return move

    def _grid_on(self, network: Settings) -> Grid:
        return replace(self.grid, fixed={**self.grid.fixed, **network})


def _advise_on_winner(
    result: Comparison, studies: Sequence[Study], layers: Sequence[Sequence[_TunedCell]]
) -> list[str]:
    """Write the next step for the first problem's best cell, or for a rival that is clearly faster."""
    if (winner := choose_winner(result)) is None:
        return []
    cell = next(cells[winner.number] for study, cells in zip(studies, layers, strict=True) if study is winner.study)
    return advise(cell.entrant, cell.link, cell.study, names_problem=bool(winner.record.setting.of_task))


def _link_of(entry: OpenQuestion, link: Link) -> Link:
    """Return the link without its delta if the method does not compress, so that it is tuned once for all deltas."""
    return link if entry.compresses else link._replace(delta=None)


def _number_cells(points: Sequence[Point]) -> list[Point]:
    return [replace(point, value=number) for number, point in enumerate(points)]


def _join_cells(layer: _Layer, cells: Sequence[_TunedCell]) -> Study:
    """Return one study, with what any of the cells has to remark."""
    entry, studies = layer.entry, [cell.study for cell in cells]
    title = entry.method.title if layer.is_rival else entry.title
    reasons = [study.why_no_prediction for study in studies]
    if all(reasons):  # so the reason is about the method, and not about one cell
        reasons = [study.why_no_prediction.replace(study.title, title) for study in studies]
    # A cell that has a bound also has its description.
    with_bound = (study for study in studies if study.basis is not Basis.RUNS)
    first = next(with_bound, studies[0])
    return replace(
        join_notes(first, studies, title),
        method=entry.label,
        title=title,
        points=_number_cells([study.points[0] for study in studies]),
        # Only the cells with a delay tune an outer learning rate.
        tuning=max((study.tuning for study in studies if study.tuning), key=lambda tuning: len(tuning.settings)),
        defaults=min((study.defaults for study in studies), key=len),
        traces=[],
        arrivals=[updates for study in studies for updates in study.arrivals],
        why_no_prediction=max(reasons),
    )


def _require_equal_steps(entrant: Entrant) -> None:
    """Refuse sliders unless all steps cost the same.  Only then do a run's seconds follow from those of one step."""
    if entrant.follows_table:
        reason = "the network decides who takes part, as with an asynchronous method, and so also its steps"
    elif entrant.has_ledger or (entrant.messages and entrant.messages.is_counted):
        reason = "its messages vary in length, or its workers fall silent"
    elif entrant.costs.early_steps(entrant.mildest):
        reason = "its warm-up sends other messages than its later steps"
    elif not _has_equal_rounds(entrant):
        reason = "its rounds take different numbers of gradients"
    else:
        return
    raise Unsupported(f"sliders for {entrant.label}: {reason}; make the latency a quantity of the map instead")


def _has_equal_rounds(entrant: Entrant) -> bool:
    costs, link, choice = entrant.costs, entrant.scope.links[0], entrant.mildest
    steps = entrant.runner.steps_per_round(entrant.complete(choice))
    return math.isclose(costs.seconds(link, choice, steps), steps * costs.seconds_per_step(link, choice))


def _fastest_on(link: Link, versions: Sequence[_TunedCell]) -> Point:
    """Price the tuned versions of one cell on this link, and take the fastest run and the fastest prediction."""
    points = [_reprice(link, version) for version in versions]
    run = min(points, key=lambda point: (math.isnan(point.tuned), point.tuned))
    model = min(points, key=lambda point: (math.isnan(point.predicted), point.predicted))
    return replace(run, predicted=model.predicted, bound=points[0].bound, gamma=points[0].gamma)


def _reprice(link: Link, tuned: _TunedCell) -> Point:
    """Return the cell's point on another link.  Its steps stay, so each time scales with the seconds of a step."""
    (point,) = tuned.study.points
    costs = tuned.entrant.costs

    def slowdown(seconds: float, settings: Settings, batches: int) -> float:
        if not math.isfinite(seconds):
            return 1.0
        choice = Choice({**settings, BATCHES: batches})
        return costs.seconds_per_step(_link_of(tuned.entrant, link), choice) / costs.seconds_per_step(
            tuned.link, choice
        )

    run_slowdown = slowdown(point.tuned, point.tuned_settings, point.tuned_batches)
    bound = point.bound * slowdown(point.bound, point.settings, point.batches)
    bound_choice = Choice({**point.settings, BATCHES: point.batches})
    step_seconds_of_bound = point.pace
    if math.isfinite(bound) and step_seconds_of_bound != costs.seconds_per_step(tuned.link, bound_choice):
        bound = math.nan  # the theorem fixes a parameter that gives its steps another price
    return replace(
        point,
        tuned=run_slowdown * point.tuned,
        tuned_low=run_slowdown * point.tuned_low,
        tuned_high=run_slowdown * point.tuned_high,
        predicted=point.predicted * slowdown(point.predicted, point.predicted_settings, point.predicted_batches),
        bound=bound,
        _experiment=None,  # it has the former link
    )
