"""What a run has met, beside what its method's theorem assumes.  Estimates along one path prove nothing.

``measured_assumptions`` makes a table with a row for some steps of the run.  It has the curvature L, the noise's
variance sigma2, the heterogeneity zeta2, and the compressor's delta or omega.  The method's *law* is its theorem for
smooth nonconvex functions, as a formula in these constants.  ``_limit`` puts the estimates into its condition
``gamma <= limit``, so the table shows by which factor the run's step size lies above or below what the theorem would
allow.
"""

import math
import textwrap
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Unpack

import numpy as np
import sympy as sp

from verify_rates._job.experiment.runs import require_as_it_ran
from verify_rates._job.guarantees.assumptions import _compressors_of
from verify_rates._job.guarantees.measured.estimates import DRAWS, Estimate, along, fixed_batches
from verify_rates._job.guarantees.measured.laws import Sizes, law_for, of_sample
from verify_rates._support import views
from verify_rates._support.lazy_imports import later
from verify_rates._support.plain_data import Plain
from verify_rates._support.progress import shown
from verify_rates.errors import Unsupported, UsageError, whole
from verify_rates.solvers._engine.history import History, Setup
from verify_rates.solvers._inputs.problem_kinds import has_terms
from verify_rates.solvers._step_inspection import every_word
from verify_rates.solvers._worker_weights import require_equal_workers
from verify_rates.solvers.topologies.fixed_graphs import Topology
from verify_rates.theory._notation.result_base import Told
from verify_rates.theory._time_complexity.law import Law

with later():
    from matplotlib.figure import Figure

WIDTH = 110  # of the text
CAVEAT = (
    "These are estimates along one path. A theorem needs its constants at every point, so they give neither a bound "
    "nor a verdict."
)


@dataclass(frozen=True)
class MeasuredAssumptions(Told):
    """The constants of a run, as they were measured at some of its steps.

    Attributes
    ----------
    title : the method, and what it ran on.
    columns : the table.  It has "step", "L", "sigma2" and "zeta2".  Where they apply, it also has "delta" or "omega",
        "gamma", and the theorem's "limit" on gamma at these estimates, with the ratio "gamma/limit".
    theorem : what the theorem assumes, or why none is shown.
    notes : how the numbers were measured.
    """

    title: str
    columns: dict[str, list[float]]
    theorem: str
    notes: tuple[str, ...]

    to_dict = Plain.to_dict

    @property
    def summary(self) -> str:
        """The main finding, in one line."""
        ratios = [ratio for ratio in self.columns.get("gamma/limit", ()) if not math.isnan(ratio)]
        if ratios:
            return f"The learning rate is up to {_cell(max(ratios))} times the theorem's limit at these estimates."
        return f"The largest estimate of L is {_cell(max(self.columns['L']))}."

    def __str__(self) -> str:
        cells = [[name, *map(_cell, values)] for name, values in self.columns.items()]
        aligned = [[cell.rjust(max(map(len, column))) for cell in column] for column in cells]
        table = map("  ".join, zip(*aligned, strict=True))
        texts = [textwrap.fill(text, WIDTH) for text in (self.theorem, *self.notes)]
        return "\n".join([self.summary, "", self.title, *table, "", *texts])

    def plot(self, path: str | Path | None = None, **style: Unpack[views._Style]) -> Figure:
        """Draw the estimates, and the step size beside its limit.  With a path, also write the picture."""
        return views.figure(self, path, style=style)


def _cell(value: float) -> str:
    if math.isnan(value):
        return "-"
    if isinstance(value, int):
        return str(value)
    return f"{float(f'{value:.2g}'):g}"


@shown("assumptions")
def measured_assumptions(history: History, points: int, seconds: float) -> MeasuredAssumptions:
    """See :meth:`History.assumptions`."""
    if history.setup is None:
        raise UsageError("measured assumptions need a history that vr.simulate has made in this process.")
    setup = history.setup.as_it_ran()
    require_as_it_ran(setup)
    if has_terms(setup.problem):
        raise Unsupported("measured assumptions of a sum: its terms have classes of their own; see vr.guarantee")
    require_equal_workers(setup.problem, "measured assumptions")
    estimates = list(along(history, setup, whole(points, "points", 1)))
    if not estimates:
        raise UsageError("the gradients near the start are not finite, so nothing can be measured.")
    columns = _columns(setup, estimates)
    try:
        law = _law(setup, seconds)
        limits = [_limit(law, setup, estimate) for estimate in estimates]
    except Unsupported as why:
        theorem = f"No theorem is shown: {str(why).rstrip('.')}."
    else:
        columns["limit"] = limits
        columns["gamma/limit"] = [gamma / limit for gamma, limit in zip(columns["gamma"], limits, strict=True)]
        theorem = _conditions(law, setup)
    return MeasuredAssumptions(history.title, columns, theorem, tuple(_notes(history, setup, columns)))


def _declared(setup: Setup) -> dict[str, float]:
    """The constants of the workers' compressor, which hold for every vector."""
    compressors = _compressors_of(setup)
    return compressors[0].constants(setup.problem.d) if compressors else {}


def _columns(setup: Setup, estimates: list[Estimate]) -> dict[str, list[float]]:
    columns = {name: [getattr(estimate, name) for estimate in estimates] for name in Estimate._fields}
    lost = columns.pop("lost")
    if not np.isnan(lost).all():
        columns |= {"omega": lost} if _declared(setup).get("omega") else {"delta": [1 - share for share in lost]}
    if (gamma := setup.hyper.get("gamma")) is not None:
        columns["gamma"] = [gamma[step] if isinstance(gamma, list) else gamma for step in columns["step"]]
    return columns


def _law(setup: Setup, seconds: float) -> Law:
    """The theorem for smooth functions, at the run's other hyper-parameters."""
    method = setup.method
    if method.shapes:
        raise Unsupported(f"a theorem takes the model for one matrix, but here {method.name} acts on each tensor")
    if len(_compressors_of(setup)) > 1 or setup.options.get("delays") is not None:
        raise Unsupported("this run has two compressors or varying delays")
    fixed = {name: value for name, value in setup.hyper.items() if not isinstance(value, list)}
    for name in sorted(setup.hyper.keys() - {*fixed, "gamma"}):
        raise Unsupported(f"{name} follows a schedule")
    hyper = method.hypers(**setup.hyper)
    if "gossip" in every_word(method, hyper) and not isinstance(setup.topology, Topology):
        raise Unsupported("the graph changes or is directed")
    sampled = setup.options.get("sampled")
    sizes = Sizes(setup.problem.n, None if sampled is None else whole(sampled, "sampled"), setup.problem.d)
    try:
        law = law_for(method, "nonconvex", {name: getattr(hyper, name) for name in fixed}, seconds=seconds, sizes=sizes)
    except Unsupported as why:
        advice = "" if seconds else "; assumptions(seconds=60) searches for one"
        raise Unsupported(f"{str(why).rstrip('.')}{advice}") from None
    if law.unbiased and "omega" not in _declared(setup):
        raise Unsupported(f"that of {method.name} needs an unbiased compressor")
    return law


def _limit(law: Law, setup: Setup, estimate: Estimate) -> float:
    """The longest step that the theorem would allow if the estimates held everywhere; NaN if it would allow none."""
    values = {
        "n": setup.problem.n,
        "d": setup.problem.d,
        "L": estimate.L,
        "sigma2": estimate.sigma2,
        "zeta2_sup": estimate.zeta2,
        "delta": 1 / (1 + estimate.lost) if law.unbiased else 1 - estimate.lost,
    }
    if isinstance(setup.topology, Topology):
        values["s"] = setup.topology.second
    if (sampled := setup.options.get("sampled")) is not None:
        values |= of_sample(law.theorem, whole(sampled, "sampled"))
    letters = set(map(str, law.limit.free_symbols))
    for name in sorted(letters - values.keys()):
        raise Unsupported(f"its limit gamma <= {law.limit} needs {name}, which is not measured")
    if "delta" in letters and not values["delta"] > 0:
        return math.nan
    known = {name: value for name, value in values.items() if math.isfinite(value)}
    for condition in law.conditions:  # such as eta <= delta/32, at the run's eta
        if not condition.is_Equality and condition.subs(known) is sp.false:
            raise Unsupported(f"at this run's settings it needs {condition}, which the estimates do not meet")
    with np.errstate(all="ignore"):
        limit = float(law.limit_at(values))
    return limit if limit > 0 else math.nan


def _conditions(law: Law, setup: Setup) -> str:
    assumed = ["every worker's function is L-smooth", "the noise has a variance of at most sigma2"]
    if "zeta2_sup" in law.letters:
        assumed.append("the workers' gradients have a variance of at most zeta2")
    if "delta" in law.settings:
        kind = "unbiased with omega = 1/delta - 1" if law.unbiased else "contractive with the constant delta"
        assumed.append(f"the compressor is {kind}")
    if "s" in law.letters and isinstance(setup.topology, Topology):
        assumed.append(f"gossip shrinks the workers' differences by the factor s, here {setup.topology.second:.3g}")
    return (
        f"At this run's settings, the theorem of {setup.method.name} for nonconvex functions needs a constant "
        f"learning rate gamma <= {law.limit}. Among its assumptions are these: {'; '.join(assumed)}."
    )


def _notes(history: History, setup: Setup, columns: dict[str, list[float]]) -> Iterator[str]:
    batches = fixed_batches(setup.problem)
    data = f", on {batches * getattr(setup.problem, 'batch', 0)} fixed samples of each" if batches else ""
    yield f"L is the largest curvature of the workers' functions near the mean model{data}."
    if setup.problem.stochastic:
        also = f" So does zeta2, which cannot be told from 0 if it is far below sigma2/{DRAWS}." if batches else ""
        yield f"sigma2 comes from {DRAWS} gradients of every worker.{also}"
    for name in sorted({"delta", "omega"} & columns.keys()):
        declared = _declared(setup).get(name)
        promise = "" if declared is None else f"; for all vectors, the compressor promises {declared:.3g}"
        yield f"{name} is that of the messages from a row's step to the next row's{promise}."
    if history.growing[0]:
        yield "This run diverged."
    yield CAVEAT
