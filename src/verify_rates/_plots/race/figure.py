"""Choose the figure of a race's costs by its axes: a map, bars or lines."""

from collections.abc import Sequence

from matplotlib.figure import Figure

from verify_rates._job.race.cells import Block
from verify_rates._job.race.layout import Layout, Roles
from verify_rates._plots.race.bars import draw_bars
from verify_rates._plots.race.costs import draw_costs
from verify_rates._plots.race.looks import Looks
from verify_rates._plots.race.winners_map import draw_map


def draw_race(layout: Layout, blocks: Sequence[Block], asked: Roles) -> tuple[Figure, Looks]:
    """Lines between rivals without an order, such as methods, would suggest values between them."""
    if len(layout.axes) == 2:
        return draw_map(layout, blocks, asked)
    (x,), first = layout.axes, layout.records[0]
    is_unordered = x in layout.without(layout.cases) and any(one.setting.number(x) is None for one in layout.records)
    has_bars = is_unordered and not (first.leads_with_last or asked.hue or asked.style)
    return draw_bars(layout, blocks, asked) if has_bars else draw_costs(layout, blocks, asked)
