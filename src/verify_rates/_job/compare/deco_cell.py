"""The delay and the compression ratio that DeCo's rule would choose on the network of a map."""

from dataclasses import replace

from verify_rates._job.compare.trace_comparison import check_trace_options
from verify_rates._job.pricing.axes import Link
from verify_rates._job.pricing.settings import BATCHES, DELTA
from verify_rates._job.tuning.question.deco_options import BASE_METHOD, STATIC
from verify_rates._job.tuning.question.grid import Cell, Grid, as_axes
from verify_rates._job.tuning.question.listed_methods import read_method, with_compressor
from verify_rates._job.tuning.question.open_question import DELAY, OpenQuestion
from verify_rates._job.tuning.question.scope import Scope
from verify_rates._job.tuning.runs.deco_controller import StaticDeco
from verify_rates._job.tuning.runs.entrant import Entrant
from verify_rates.errors import UsageError
from verify_rates.solvers.method import get_method


def choose_by_rule(grid: Grid, entry: OpenQuestion, scope: Scope) -> tuple[Cell, Cell] | None:
    """Return its choices at the scope's first batch: for the runs, and for the timed model.

    There are none if the rule is not about this method or this network.
    """
    if grid.over.keys() != {DELAY, DELTA} or entry.method != get_method(BASE_METHOD):
        return None
    link = Link(**grid.fixed)
    scope = replace(scope, axes=as_axes([link]), network=scope.network.as_trace(link.latency, link.bandwidth))
    with_rule = with_compressor(read_method(entry.asked, STATIC).on(entry), entry.asked.compressor)
    try:
        check_trace_options([with_rule], scope)
    except UsageError:
        return None
    entrant, batches = StaticDeco.converted_from(Entrant.of(with_rule, scope)), scope.batches[0]
    chosen = entrant.complete({BATCHES: batches})
    return {name: chosen[name] for name in grid.over}, entrant.choice_for_model(batches)
