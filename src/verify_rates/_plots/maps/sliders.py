"""A map in a notebook, with sliders for the network."""

import base64
import io
import logging

from verify_rates._job.pricing.axes import Range, read_values
from verify_rates._job.pricing.number_formats import format_quantity
from verify_rates._plots.canvas import NOTEBOOK_DPI
from verify_rates._support.extras import optional
from verify_rates._support.lazy_imports import later
from verify_rates.errors import UsageError

with later():
    from ipywidgets import SelectionSlider

    from verify_rates._job.compare.answer.comparison import Comparison

SHARPNESS = 2  # pixels of the picture for each one of the page, as dense screens have
FACTORS = (0.1, 0.2, 0.5, 1, 2, 5, 10)  # the usual stops of a slider, as multiples of the map's value


def with_sliders(result: Comparison, **ranges: Range | None) -> object:
    """Return a box of widgets: the sliders, and last the picture.  Without ipywidgets, return the figure."""
    prepare = result._prepare_moves.compute() if result._prepare_moves else None
    if prepare is None:
        raise UsageError("sliders need a map that vr.compare(..., over=...) has made in this process.")
    stops = _stops(result, ranges)
    try:
        widgets = optional("ipywidgets", "widgets")
    except UsageError as missing:
        logging.getLogger("verify_rates").warning("the map has no sliders: %s", missing)
        return result.plot()

    map_on = prepare(_from_fast_to_slow(stops))
    picture = widgets.Image(format="png")
    sliders: dict[str, SelectionSlider] = {}

    def redraw(_: object = None) -> None:
        figure = map_on({name: slider.value for name, slider in sliders.items()}).plot()
        png = io.BytesIO()
        figure.savefig(png, format="png", dpi=SHARPNESS * NOTEBOOK_DPI)
        # A box would stretch the picture to its own width, which blurs it.
        picture.layout.width = f"{round(figure.get_figwidth() * NOTEBOOK_DPI)}px"
        picture.value = png.getvalue()

    for name, values in stops.items():
        options = [(format_quantity(name, value), value) for value in values]
        sliders[name] = widgets.SelectionSlider(
            options=options,
            value=result.fixed[name],
            description=name,
            continuous_update=False,
            layout={"width": "32em"},
        )
        sliders[name].observe(redraw, "value")
    redraw()

    class Explorer(widgets.VBox):  # type: ignore[name-defined]  # the library is optional
        def _repr_mimebundle_(self, **options: object) -> dict[str, object]:
            """A viewer that runs no widgets shows the picture."""
            still = {"image/png": base64.b64encode(picture.value).decode(), "text/plain": "<a map with sliders>"}
            return super()._repr_mimebundle_(**options) | still

    return Explorer([*sliders.values(), picture])


def _from_fast_to_slow(stops: dict[str, list[float]]) -> list[dict[str, float]]:
    """List networks along the diagonal of the sliders.  Their best batches serve the others too."""
    ordered = {name: sorted(values, reverse=name == "bandwidth") for name, values in stops.items()}
    shares = [place / (len(FACTORS) - 1) for place in range(len(FACTORS))]
    return [{name: values[round(share * (len(values) - 1))] for name, values in ordered.items()} for share in shares]


def _stops(result: Comparison, ranges: dict[str, Range | None]) -> dict[str, list[float]]:
    """List the values of each slider.  The map's own value is among them."""
    stops = {}
    for name, given in ranges.items():
        if name not in result.over:
            own = result.fixed[name]
            values = [factor * own for factor in FACTORS] if given is None else read_values(name, given)
            stops[name] = sorted({own, *values})
        elif given is not None:
            raise UsageError(f"the map varies the {name} already, so that can have no slider.")
    if not stops:
        raise UsageError("the map varies the latency and the bandwidth already, so it needs no sliders; use plot().")
    return stops
