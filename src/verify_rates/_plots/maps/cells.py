"""The cells of a map."""

from collections.abc import Sequence

from matplotlib.axes import Axes
from matplotlib.colors import Colormap, LogNorm
from matplotlib.patches import Rectangle
from matplotlib.typing import ColorType

from verify_rates._plots import canvas

LEAST_RANGE = 2  # of the colours, so that ties look alike
TINT = 0.4  # of a winner's colour


def shade_costs(costs: Sequence[float]) -> tuple[Colormap, LogNorm]:
    """Return the colours for these positive costs."""
    return canvas.colour_map("YlGnBu"), LogNorm(min(costs), max(*costs, LEAST_RANGE * min(costs)))


def fill_cell(axes: Axes, corner: tuple[float, float], colours: Sequence[ColorType], tint: float = TINT) -> None:
    """Several colours share the cell in stripes."""
    for stripe, colour in enumerate(colours):
        start = corner[0] + stripe / len(colours), corner[1]
        axes.add_patch(Rectangle(start, 1 / len(colours), 1, color=colour, alpha=tint, lw=0))
    if colours:
        axes.add_patch(Rectangle(corner, 1, 1, fill=False, edgecolor="white", lw=1.5, zorder=2))


def frame_cells(axes: Axes, across: float, up: float) -> None:
    """Show that many cells, without a frame or a grid."""
    axes.set(xlim=(0, across), ylim=(0, up), yticks=[], frame_on=False)
    axes.tick_params(length=0)
    axes.grid(False)
