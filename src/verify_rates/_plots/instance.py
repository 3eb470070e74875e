"""A worst-case function drawn: a curve, or level sets in the plane that shows most of the points."""

from pathlib import Path

import numpy as np
from matplotlib.figure import Figure

from verify_rates._plots.canvas import legend, new_axes, save
from verify_rates._support.plain_data import no_formula
from verify_rates.theory._worst_case.instances.instance import Instance

FLAT = 1e-3  # share of the largest extent below which points lie on a line
AROUND = 0.15  # margin around the points, as share of their extent
GRID, CURVE = 41, 201  # points a side of a plane, and of a curve


def picture(instance: Instance, worker: int = 0, n: int | None = None, path: str | Path | None = None) -> Figure:
    """The figure of :meth:`Instance.plot`."""
    f = instance.function(worker, n)
    centre = f.x[0] if instance.optimum is not None else f.x.mean(axis=0)
    _, extents, axes = np.linalg.svd(f.x - centre, full_matrices=False)
    figure, axis = new_axes(4.5, 3.5)
    if len(extents) < 2 or extents[1] <= FLAT * max(extents[0], 1e-300):
        direction = axes[0] if extents[0] > 0 else np.eye(f.x.shape[1])[0]
        places = (f.x - centre) @ direction
        grid = _range(places, CURVE)
        axis.plot(grid, [f(centre + p * direction) for p in grid])
        dots = np.column_stack([places, f.f])
        axis.set(xlabel="position on the line of the points", ylabel="f")
    else:
        dots = flat = (f.x - centre) @ axes[:2].T
        across, up = _range(flat[:, 0], GRID), _range(flat[:, 1], GRID)
        heights = [[f(centre + np.array([a, b]) @ axes[:2]) for a in across] for b in up]
        figure.colorbar(axis.contourf(across, up, heights, levels=20), label="f")
        shown = float(np.sum(extents[:2] ** 2) / np.sum(extents**2))
        axis.set(xlabel="first principal axis", ylabel=f"second axis (the plane shows {shown:.0%})")
    first = int(instance.optimum is not None)
    axis.plot(*dots[first:].T, "o", color="white", markeredgecolor="black", label="evaluated points, in order")
    if first:
        axis.plot(*dots[0], "*", color="gold", markeredgecolor="black", markersize=12, label="x*")
    for k, dot in enumerate(dots[first:]):
        axis.annotate(
            str(k), dot, xytext=(-9, 7), textcoords="offset points", fontsize=8, bbox={"fc": "white", "lw": 0, "pad": 1}
        )
    legend(axis, loc="outside lower center", ncols=2, fontsize=8)
    s = instance.statement
    axis.set_title(
        f"{no_formula(s['method'])}, {s['steps']} steps, worker {worker}: worst case {instance.value:.6g}", fontsize=9
    )
    save(figure, path, s)
    return figure


def _range(places: np.ndarray, count: int) -> np.ndarray:
    room = AROUND * max(float(np.ptp(places)), 1e-12)
    return np.linspace(places.min() - room, places.max() + room, count)
