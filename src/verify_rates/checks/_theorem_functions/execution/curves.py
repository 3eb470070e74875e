"""Build a curve of a given class from the coordinates of a case."""

from collections.abc import Callable, Iterator
from functools import lru_cache
from math import inf

from verify_rates.checks._theorem_functions.execution.cases import (
    NONNEGATIVE,
    POSITIVE,
    SHARE,
    SIGNED,
    SIGNED_SHARE,
    Range,
    one_of,
)
from verify_rates.checks._theorem_functions.execution.functions import Curve, Piece, Skip

Bends = tuple[tuple[float, float], ...]  # curvatures with their widths, from the centre outwards


def choose_curve(
    ask: Callable[[str, Range], float], L: float | None, mu: float | None, steepest: float | None, *, quadratic: bool
) -> Curve:
    """Return a curve with curvatures from mu to L, slopes up to ``steepest``, and the least value 0."""
    centre = ask("centre", SIGNED)
    corner = 0 * centre
    if L is None:
        L = abs(mu or 0) + ask("steep", POSITIVE)
        if not quadratic:
            corner = ask("corner", NONNEGATIVE) if steepest is None else steepest * ask("corner", SHARE)
    if abs(mu or 0) > L:
        raise Skip("mu exceeds L")

    floor = max(mu or 0, 0)  # a concave tail would leave no minimum
    tail = (floor + (L - floor) * ask("tail", SHARE), inf)
    right = []
    for k in range(0 if quadratic else int(ask("bends", one_of(3)))):
        curvature = L * ask(f"bend{k}", SIGNED_SHARE) if mu is None else mu + (L - mu) * ask(f"bend{k}", SHARE)
        right.append((curvature, ask(f"width{k}", POSITIVE)))
    left = [] if right and ask("lopsided", one_of(2)) else right
    return _join_halves(centre, corner, (*left, tail), (*right, tail), steepest)


@lru_cache(maxsize=512, typed=True)
def _join_halves(centre: float, corner: float, left: Bends, right: Bends, steepest: float | None) -> Curve:
    leftwards = list(_integrate(centre, corner, left, steepest, sign=-1))
    spans = [*reversed(leftwards), *_integrate(centre, corner, right, steepest, sign=1)]
    spans = [span for k, span in enumerate(spans) if k == 0 or span[1] != spans[k - 1][1]]
    curve = Curve([start for start, _ in spans[1:]], [piece for _, piece in spans])
    least = curve.value(curve.minimise())
    return Curve(curve.knots, [(a, b, c - least) for a, b, c in curve.pieces])


def _integrate(
    x: float, slope: float, bends: Bends, steepest: float | None, sign: int
) -> Iterator[tuple[float, Piece]]:
    """Walk away from x, and yield each piece after its left end.  The slope stops at ``steepest``."""
    value = 0 * slope
    for curvature, length in bends:
        parts = [(curvature, length)]
        if steepest is not None and curvature:
            room = max(0, ((steepest if curvature > 0 else -steepest) - slope) / curvature)
            if room < length:
                parts = [(curvature, room), (0 * curvature, length - room)]
        for a, width in parts:
            if width > 0:
                piece = (a, sign * slope - a * x, value - sign * slope * x + a * x * x / 2)
                yield (x if sign > 0 else x - width), piece
            if width < inf:
                value = value + (slope + a * width / 2) * width
                slope = slope + a * width
                x = x + sign * width
