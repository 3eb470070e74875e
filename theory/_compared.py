"""What a paper's file needs to declare the comparison on its page, as arguments of ``vr.compare``."""

from __future__ import annotations

from collections.abc import Collection, Sequence

from verify_rates.theory.claims import Optimiser, Paper

Asked = dict[str, str | float | Sequence[str]]

LATENCY: Asked = {"latency": "1ms:1s:4"}
BANDWIDTH: Asked = {"bandwidth": "100Mbit/s:100Gbit/s:4", "latency": "1ms"}

# The default problems of compare, but with shuffled samples, as in a data centre.
LOGISTIC = "logistic(data=digits_squares, lam=0.0002, batch=8)"
SIGMOID = "sigmoid(data=digits_squares, lam=0.00005, batch=8)"
SHUFFLED: Asked = {"problem": (LOGISTIC, SIGMOID), "workers": 8}
BY_LABEL: Asked = {}  # the default problems themselves

RUNS_ALONE: Asked = {"worst_case": False}  # where our bound is for a variant, or the search for one takes minutes
WITH_BOUND: Asked = {"worst_case": True}


def against(
    paper: Paper, baselines: Sequence[str], over: Asked, on: Asked = SHUFFLED, tuned: Collection[str] = ()
) -> Asked:
    """The paper's optimiser first, and then its baselines.  No theorem is searched, so stored ones are drawn.

    The optimiser's own problem, graph and workers take the place of those in ``on``.
    ``tuned`` names what is chosen anew for each network: "H", "tau", or "delta" for the share of a sparsifier.

    >>> paper = Paper("A title", kind="convergence", optimiser=Optimiser("dd_ef_sgd", {"tau": 2}, "topk:10%"))
    >>> against(paper, ["gd"], LATENCY, BY_LABEL, tuned=["delta"])["methods"]
    ('dd_ef_sgd(tau=2, compressor=topk)', 'gd')
    """
    optimiser = paper.optimiser
    assert optimiser is not None
    own = {"problem": optimiser.problem, "workers": optimiser.workers, "topology": optimiser.topology}
    given = {name: value for name, value in own.items() if value}
    return {"methods": (_as_written(optimiser, tuned), *baselines), **on, **given, **over, "formula_seconds": 0}


def _as_written(optimiser: Optimiser, tuned: Collection[str]) -> str:
    options = [f"{name}={value:g}" for name, value in optimiser.hyper.items() if name not in tuned]
    compressor = optimiser.compressor.partition(":")[0] if "delta" in tuned else optimiser.compressor
    if compressor:
        options.append(f"compressor={compressor}")
    return f"{optimiser.method}({', '.join(options)})" if options else optimiser.method
