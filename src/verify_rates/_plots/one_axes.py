"""The figure of a run.  Released versions returned its axes, so it answers for them too."""

from __future__ import annotations

from typing import Any

from matplotlib import pyplot
from matplotlib.artist import Artist
from matplotlib.figure import Figure
from matplotlib.legend import Legend
from matplotlib.lines import Line2D


class FigureOfOneAxes(Figure):
    """``set_title``, ``plot``, ``legend``, ``lines`` and the like are those of its first axes."""

    def __getattr__(self, name: str) -> object:
        if name.startswith("_") or name == "axes" or not self.axes:
            raise AttributeError(name)
        return getattr(self.axes[0], name)

    def _repr_mimebundle_(self, **_: object) -> None:
        """A notebook is about to show it as a cell's result, so pyplot must not show it again when the cell ends."""
        if "inline" in pyplot.get_backend():
            pyplot.close(self)

    def legend(self, *arguments: Any, **options: Any) -> Legend:  # Any: they are passed on
        return self.axes[0].legend(*arguments, **options)

    def set(self, **properties: Any) -> list[Any]:  # Any: they are passed on
        own = {name: value for name, value in properties.items() if hasattr(Figure, f"set_{name}")}
        of_axes = {name: value for name, value in properties.items() if name not in own}
        return super().set(**own) + (self.axes[0].set(**of_axes) if of_axes else [])

    @property
    def lines(self) -> list[Line2D]:
        return list(self.axes[0].lines) if self.axes else []

    @lines.setter
    def lines(self, _: list[Line2D]) -> None:
        """A figure empties its own list when it is cleared."""

    def get_children(self) -> list[Artist]:
        return [child for child in super().get_children() if child not in self.lines]  # the axes draw those
