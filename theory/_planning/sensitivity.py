"""How the best choice of a plan changes with bandwidth, latency and compute time.

The number of steps does not depend on the network.  A step never gets faster on a slower network, so the seconds at one
point are lower bounds for the slower ones.  At each point, the choice with the best bound is priced, until the best one
has its price already.
"""

from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass
from itertools import repeat
from pathlib import Path
from typing import Unpack

import numpy as np

from verify_rates._support import views
from verify_rates._support.lazy_imports import later
from verify_rates.errors import Unsupported, UsageError
from verify_rates.theory._notation import units
from verify_rates.theory._notation.result_base import Told
from verify_rates.theory._planning.choice import UNREACHED, Choices, by_share, completed
from verify_rates.theory._planning.ranges import at_the_edge, mildest
from verify_rates.theory._time_complexity.step_price import StepPricer

with later():
    from matplotlib.figure import Figure

Values = float | str | Sequence[float | str] | None  # of one axis
Cube = list[list[list[float]]]  # by compute time, latency and bandwidth
Cell = tuple[int, ...]  # a place in a cube
AXES = ("compute", "latency", "bandwidth")
UNITS = {"compute": "s", "latency": "s", "bandwidth": "bit/s"}
SPAN, POINTS = 30.0, 13  # by default each of latency and bandwidth goes from a 30th to 30 times its value
LEAST_LATENCY = 1e-3  # the middle of the latency axis if the plan's latency is 0


@dataclass(frozen=True)
class Sensitivity(Told):
    """The best choice at every point of compute time, latency and bandwidth.

    Attributes
    ----------
    axes : values in s, s and bit/s of compute, latency and bandwidth.
    best : per hyper-parameter, nested lists (compute, latency, bandwidth).
    seconds : to accuracy at the best choice there.
    limit : what limits its pace there: "compute", "link" or "feedback loop".
    regret : how much longer the plan's own optimum takes there, relative.
    gain : the time of the synchronous, uncompressed choice over that of the best;
        None where the plan's grid has no such point.
    notes : lines on what was charged, and on ranges that end at a best choice.
    """

    method: str
    claim: str
    target: float
    network: dict[str, float]
    optimum: dict[str, float]
    axes: dict[str, list[float]]
    best: dict[str, Cube]
    seconds: Cube
    limit: list[list[list[str]]]
    regret: Cube
    gain: Cube | None
    notes: tuple[str, ...] = ()

    def __str__(self) -> str:
        kinds = {k: sorted(set(np.ravel(v).tolist())) for k, v in self.best.items()}
        shown = "; ".join(
            f"{k} from {v[0]:g} to {v[-1]:g}" if len(v) > 1 else f"{k} = {v[0]:g} everywhere" for k, v in kinds.items()
        )
        regret = np.array(self.regret)
        at = {
            k: self.axes[k][int(i)]
            for k, i in zip(AXES, np.unravel_index(int(regret.argmax()), regret.shape), strict=True)
        }
        where = ", ".join(f"{k} {v:g} {UNITS[k]}" for k, v in at.items())
        spans = ", ".join(f"{k} {v[0]:g} to {v[-1]:g} {UNITS[k]}" for k, v in self.axes.items() if len(v) > 1)
        lines = [
            f"best: {shown or 'nothing to choose'}",
            f"{self.method}, {self.claim} at {self.target:g}, over {spans}",
        ]
        lines.append(f"the plan's own choice takes {regret.max():.2%} longer than the best at worst ({where})")
        if self.gain is not None:
            gain = np.array(self.gain)
            lines.append(
                f"the best is {gain.min():.4g} to {gain.max():.4g} times as fast as the synchronous, "
                "uncompressed choice"
            )
        return "\n".join([*lines, *self.notes])

    def plot(self, path: str | Path | None = None, **style: Unpack[views._Style]) -> Figure:
        """Maps of the best choice and its seconds, one row for each compute time; also written to ``path`` if given."""
        return views.figure(self, path, style=style)


def _fastest(
    method: str, points: Sequence[Mapping[str, float]], steps: np.ndarray, networks: Mapping[Cell, StepPricer]
) -> dict[Cell, int]:
    """Return the place of the fastest point on each network.  The first one wins a tie."""
    group_of = {place: (places, settings) for places, settings in by_share(method, points) for place in places}
    bounds: dict[Cell, np.ndarray] = {}
    best = {}
    for cell in sorted(networks, key=lambda cell: (cell[0], cell[1], -cell[2])):
        compute, latency, bandwidth = cell
        faster = [
            (compute - 1, latency, bandwidth),
            (compute, latency - 1, bandwidth),
            (compute, latency, bandwidth + 1),
        ]
        seconds = np.max([bounds.get(other, np.zeros(len(points))) for other in faster], axis=0)
        is_priced = np.zeros(len(points), bool)
        while not is_priced[place := int(seconds.argmin())]:
            places, settings = group_of[place]
            seconds[places] = steps[places] * networks[cell].seconds_per_step(method, settings)
            is_priced[places] = True
        bounds[cell], best[cell] = seconds, place
    return best


def sensitivity(
    plan: Choices, *, compute: Values = None, latency: Values = None, bandwidth: Values = None
) -> Sensitivity:
    """The best choice of a plan's grid (and its optimum) at other networks; the rest as in the plan.

    Guarantee: exact over the grid at every point.  Its default ranges grow to suit the slowest network.

    Parameters
    ----------
    compute, latency, bandwidth : values, as numbers or with units;
        by default latency and bandwidth go from a 30th to 30 times theirs.

    Errors: UsageError for bad values.

    >>> from verify_rates.theory._planning.planner import plan
    >>> made = plan(compute="200ms", latency="1s", bandwidth="100Mbit/s", d=12_500_000, target=1e-2,
    ...             over={"tau": (0, 1, 2, 4)},
    ...             letters={"n": 10, "L": 1, "F0": 1, "sigma2": 0.1, "zeta2_sup": 0.1})
    >>> sensitivity(made, latency=["1ms", "10s"], bandwidth=["10Gbit/s"]).best["tau"]
    [[[0.0], [4.0]]]
    """
    given = {"compute": compute, "latency": latency, "bandwidth": bandwidth}
    axes = {name: _values(name, given[name], plan.network, all(v is None for v in given.values())) for name in AXES}
    shape = tuple(len(v) for v in axes.values())
    own = plan._priced()
    if own.has_many_transfers:
        raise Unsupported(
            "a map of a plan whose averages take so many transfers; take fewer workers or another collective"
        )
    networks = {
        cell: own.replace(**{name: float(axes[name][i]) for name, i in zip(AXES, cell, strict=True)})
        for cell in np.ndindex(shape)
    }
    tried = [(plan.optimum.hyper, plan.optimum.steps), *plan._steps_for([own, *networks.values()])]
    points, steps = zip(*(pair for pair in tried if pair[1] < UNREACHED), strict=True)
    fastest = _fastest(plan.method, points, np.array(steps), networks)
    best = [fastest[cell] for cell in networks]
    plain = next((i for i, point in enumerate(points) if point == mildest(point)), None)
    settings = [completed(plan.method, point) for point in points]

    def times(places: Iterable[int]) -> np.ndarray:
        pairs = zip(networks.values(), places, strict=False)
        return np.array([steps[i] * network.seconds_per_step(plan.method, settings[i]) for network, i in pairs])

    seconds = times(best)
    limits = [str(networks[cell].limit(plan.method, settings[fastest[cell]])) for cell in networks]
    grid = {name: sorted({point[name] for point, _ in tried}) for name in plan.grid}
    edges = {note for i, limit in zip(best, limits, strict=True) for note in at_the_edge(grid, points[i], limit)}
    return Sensitivity(
        method=plan.method,
        claim=plan.claim,
        target=plan.target,
        network=plan.network,
        optimum=plan.optimum.hyper,
        axes={k: v.tolist() for k, v in axes.items()},
        best={k: np.reshape([float(points[i][k]) for i in best], shape).tolist() for k in plan.grid},
        seconds=seconds.reshape(shape).tolist(),
        limit=np.reshape(limits, shape).tolist(),
        regret=(times(repeat(0)) / seconds - 1).reshape(shape).tolist(),
        gain=None if plain is None else (times(repeat(plain)) / seconds).reshape(shape).tolist(),
        notes=(*plan.charged, *(f"note: {note}" for note in sorted(edges))),
    )


def _values(name: str, values: Values, network: Mapping[str, float], spread: bool) -> np.ndarray:
    """The values of one axis in SI units: those given, or the plan's, or a span about the plan's."""
    here = network[name]
    if values is None:
        if not spread or name == "compute":
            return np.array([here])
        middle = here or LEAST_LATENCY
        return np.geomspace(middle / SPAN, middle * SPAN, POINTS)
    read = units.bits_per_second if name == "bandwidth" else units.seconds
    listed = [values] if isinstance(values, (str, int, float)) else list(values)
    made = np.array([read(v, f"a {name}") for v in listed])
    if not len(made) or (np.diff(made) <= 0).any():
        raise UsageError(f"the values of {name} must be at least one, and increase.")
    return made
